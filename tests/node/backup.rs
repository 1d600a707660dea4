//! Promise: if all disks are lost, a backup restores a cluster that does not oversell.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use testkit::{Cluster, Node, TOKEN, stockraft, until_true};

use crate::mugs;

/// Runs `stockraft cluster …` with a file. Returns true if it succeeded, and its output.
fn run(verb: &str, file: &Path, node: &Node) -> (bool, String) {
    let url = format!("http://{}", node.admin().0);
    let mut command = stockraft();
    command.args(["cluster", verb]).arg(file).args(["--node", &url, "--token", TOKEN]);
    let done = command.output().unwrap();
    (done.status.success(), String::from_utf8_lossy(&done.stderr).into_owned())
}

// Since the backup the store was told of ten more mugs, which the restored ledger does not know. If the store kept
// showing them, they would be sold.
#[tokio::test(flavor = "multi_thread")]
async fn what_channels_show_is_put_right_after_a_backup_is_restored() {
    let store = mugs::store(40).await;
    let mut cluster = Cluster::start(1, |node| node.more = mugs::channel(&store)).await;
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("monday.stockraft");
    let node = &mut cluster.nodes[0];
    mugs::connect(node, &store).await;
    let (done, said) = run("backup", &file, node);
    assert!(done, "{said}");
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    // A typing mistake in the file name must not overwrite another file. Only an older backup may be replaced.
    let orders = dir.path().join("orders.csv");
    fs::write(&orders, "order,sku\n7,MUG\n").unwrap();
    let (done, said) = run("backup", &orders, node);
    assert!(!done && said.contains("is no backup"), "{said}");
    assert_eq!(fs::read_to_string(&orders).unwrap(), "order,sku\n7,MUG\n");
    let (done, said) = run("backup", &file, node);
    assert!(done, "{said}");
    mugs::receive(node, "second", 10).await;
    until_true("the store is told", async || store.available("MUG") == Some(50)).await;
    let (done, said) = run("restore", &file, node);
    assert!(!done && said.contains("already belongs to a cluster"), "{said}");

    node.kill();
    fs::remove_dir_all(&node.data_dir).unwrap();
    node.start().await;
    fs::write(dir.path().join("other"), "sku,quantity\nMUG,40\n").unwrap();
    let (done, said) = run("restore", &dir.path().join("other"), node);
    assert!(!done && said.contains("the backup cannot be used"), "{said}");
    let (done, said) = run("restore", &file, node);
    assert!(done, "{said}");
    let stock = node.get("/v1/stock/MUG").await;
    assert_eq!(stock["on_hand"], 40, "{stock}");
    until_true("the store is told what there is", async || store.available("MUG") == Some(40))
        .await;
    testkit::agree(&[node]).await;
    let verdict = node.get("/cluster/verify").await;
    assert_eq!(verdict["ok"], true, "{verdict}");
    node.stop().await;
    store.shutdown().await;
}

/// The names of the files in a directory in order, so oldest first.
fn backups(dir: &Path) -> Vec<String> {
    let names = fs::read_dir(dir).into_iter().flatten();
    let mut names: Vec<String> =
        names.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

// A useless backup would be noticed only on the day when everything else is lost.
#[tokio::test(flavor = "multi_thread")]
async fn scheduled_backups_are_encrypted_and_can_be_restored() {
    let store = mugs::store(40).await;
    let dir = tempfile::tempdir().unwrap();
    let (kept, key) = (dir.path().join("kept"), dir.path().join("key"));
    fs::write(&key, "a1".repeat(32)).unwrap();
    fs::create_dir(&kept).unwrap();
    // A file of another program whose name looks like that of an old backup.
    let other = kept.join("node1-1999.stockraft");
    fs::write(&other, "notes").unwrap();
    let settings = format!(
        "\n[backup]\nschedule = \"0 3 * * *\"\nto = {kept:?}\nkeep = 1\nkey = \"file:{}\"\n",
        key.display()
    );
    let mut cluster = Cluster::start(1, |node| node.more = mugs::channel(&store) + &settings).await;
    let node = &mut cluster.nodes[0];
    mugs::connect(node, &store).await;
    // The last backup was long ago, so the node makes one when it starts.
    let done = node.data_dir.join("backup.done");
    let old = kept.join("node1-2020-01-01T000000Z.stockraft");
    for is_second in [false, true] {
        node.kill();
        fs::write(&done, "1").unwrap();
        node.start().await;
        until_true("a backup is made", async || fs::read_to_string(&done).unwrap() != "1").await;
        assert!(!old.exists(), "an older backup stays");
        if !is_second {
            fs::copy(kept.join(backups(&kept).last().unwrap()), &old).unwrap();
        }
    }
    let names = backups(&kept);
    assert_eq!(names.len(), 2, "{names:?}");
    assert_eq!(fs::read_to_string(&other).unwrap(), "notes");
    let made = kept.join(&names[1]);
    assert_eq!(fs::metadata(&made).unwrap().permissions().mode() & 0o777, 0o600);
    assert!(!fs::read(&made).unwrap().windows(3).any(|part| part == b"MUG"));

    node.kill();
    let (safe, with_key) = (dir.path().join("safe.stockraft"), format!("file:{}", key.display()));
    fs::copy(&made, &safe).unwrap();
    let check = |file: &Path, more: &[&str]| {
        let mut command = stockraft();
        let done = command.args(["cluster", "check-backup"]).arg(file).args(more).output().unwrap();
        (done.status.success(), String::from_utf8_lossy(&done.stderr).into_owned())
    };
    let (done, said) = check(&safe, &[]);
    assert!(!done && said.contains("it is encrypted"), "{said}");
    let (done, said) = check(&safe, &["--key", &with_key]);
    assert!(done, "{said}");
    let mut cut = fs::read(&safe).unwrap();
    cut.truncate(cut.len() / 2);
    fs::write(dir.path().join("cut"), cut).unwrap();
    let (done, said) = check(&dir.path().join("cut"), &["--key", &with_key]);
    assert!(!done && said.contains("cut short"), "{said}");
    assert_eq!(backups(dir.path()), ["cut", "kept", "key", "safe.stockraft"]);

    fs::remove_dir_all(&node.data_dir).unwrap();
    node.start().await;
    let url = format!("http://{}", node.admin().0);
    let mut command = stockraft();
    command.args(["cluster", "restore"]).arg(&safe);
    command.args(["--key", &with_key, "--node", &url, "--token", TOKEN]);
    let done = command.output().unwrap();
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    let stock = node.get("/v1/stock/MUG").await;
    assert_eq!(stock["on_hand"], 40, "{stock}");
    node.stop().await;
    store.shutdown().await;
}

//! Promise: if all disks are lost, a backup restores a cluster that does not oversell.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use marketplace::fake::{Fake, FakeRequest, reply_with};
use serde_json::json;
use testkit::{Cluster, Node, stockraft, until_true};

use crate::support::command::{self, at};
use crate::support::mugs;

/// Runs `stockraft cluster …` with a file. Returns true if it succeeded, and its output.
fn run(verb: &str, file: &Path, node: &Node) -> (bool, String) {
    let ran = command::run(at(node, "cluster").arg(verb).arg(file));
    (ran.code == 0, ran.said)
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
    // The new node has the addresses of the former one, and must not take itself for a member that still lives.
    node.id = 7;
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
    // A backup that a wrong clock has named.
    let ahead = kept.join("node1-2999-01-01T000000Z.stockraft");
    fs::write(&ahead, "SRAFTBAK").unwrap();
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
            fs::copy(kept.join(&backups(&kept)[1]), &old).unwrap();
        }
    }
    let mut newest = stockraft();
    newest
        .args(["cluster", "check-backup"])
        .arg(&kept)
        .arg("--key")
        .arg(format!("file:{}", key.display()));
    command::run(&mut newest).ends(0, "is dated in the future");
    fs::remove_file(ahead).unwrap();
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
    command::run(at(node, "cluster restore").arg(&safe).args(["--key", &with_key])).ends(0, "done");
    let stock = node.get("/v1/stock/MUG").await;
    assert_eq!(stock["on_hand"], 40, "{stock}");
    node.stop().await;
    store.shutdown().await;
}

/// Starts a node again as if its last backup were long ago, and returns the reason if the next one fails.
async fn back_up_now(node: &mut Node) -> Option<String> {
    node.kill();
    let done = node.data_dir.join("backup.done");
    fs::write(&done, "1").unwrap();
    node.start().await;
    testkit::until("a backup is tried", async || {
        let failure =
            node.get("/cluster/backup-status").await["failure"].as_str().map(String::from);
        (failure.is_some() || fs::read_to_string(&done).unwrap() != "1").then_some(failure)
    })
    .await
}

// On the day of a restore, the bucket is all that is left.
#[tokio::test(flavor = "multi_thread")]
async fn a_bucket_keeps_the_newest_backups_and_restores_them() {
    let names = [
        "node1-2020-01-01T000000Z.stockraft",
        "node1-2020-01-02T000000Z.stockraft",
        "node2-2019-01-01T000000Z.stockraft",
    ];
    let objects = Arc::new(Mutex::new(BTreeMap::from(
        names.map(|name| (format!("/b/eu/{name}"), Bytes::from("old"))),
    )));
    let shared = Arc::clone(&objects);
    let bucket = Fake::start(move |asked: FakeRequest| {
        let mut objects = shared.lock().unwrap();
        std::future::ready(match asked.method.as_str() {
            "PUT" => reply_with(200, objects.insert(asked.target, asked.body).unwrap_or_default()),
            "DELETE" => reply_with(200, objects.remove(&asked.target).unwrap()),
            _ if asked.target.starts_with("/b?") => {
                let keys: Vec<_> =
                    objects.keys().map(|key| format!("<Key>{}</Key>", &key[3..])).collect();
                reply_with(200, format!("<IsTruncated>false</IsTruncated>{}", keys.concat()))
            }
            _ => reply_with(200, objects[&asked.target].clone()),
        })
    })
    .await;
    let settings = format!(
        "[backup]\nschedule = \"0 3 1 1 *\"\nto = \"{}/b/eu\"\nkeep = 2\nkey = \"{}\"\n\
         s3 = {{ region = \"eu\", access_key_id = \"AKID\", secret_access_key = \"of-the-bucket\" }}\n",
        bucket.url,
        "a1".repeat(32)
    );
    let mut cluster = Cluster::start(1, |node| node.more.clone_from(&settings)).await;
    let node = &mut cluster.nodes[0];
    mugs::receive(node, "first", 7).await;
    assert_eq!(back_up_now(node).await, None);
    let config = node.dir.join("node.toml");
    let listed =
        command::run(stockraft().args(["cluster", "list-backups", "--config"]).arg(&config))
            .ends(0, "")
            .said;
    let listed: Vec<&str> = listed.lines().collect();
    assert_eq!((listed.len(), listed[0], listed[1]), (3, names[2], names[1]));

    node.kill();
    fs::remove_dir_all(&node.data_dir).unwrap();
    node.start().await;
    let url = format!("cluster restore {}/b/eu/{}", bucket.url, listed[2]);
    command::run(at(node, &url).env_remove("AWS_ACCESS_KEY_ID")).ends(2, "AWS_ACCESS_KEY_ID");
    let keys = [("AWS_ACCESS_KEY_ID", "AKID"), ("AWS_SECRET_ACCESS_KEY", "of-the-bucket")];
    command::run(at(node, &url).envs(keys)).ends(1, "it is encrypted");
    command::run(at(node, "cluster restore --config").arg(&config)).ends(0, listed[2]);
    assert_eq!(node.get("/v1/stock/MUG").await["on_hand"], 7);
}

// A stale copy with the newest name is the one that a restore takes. A full disk ends the node that it should protect.
#[tokio::test(flavor = "multi_thread")]
async fn no_backup_is_made_of_stale_data_or_on_a_full_disk() {
    let settings = "[backup]\nschedule = \"0 3 1 1 *\"\nto = \"kept\"\n";
    let mut cluster = Cluster::start(2, |node| node.more = settings.into()).await;
    let [node, other] = &mut cluster.nodes[..] else { unreachable!() };
    node.more.push_str("[ingest]\nmin_free_disk = \"1000TiB\"\n");
    assert!(back_up_now(node).await.unwrap().contains("the disk has no room for it"));
    other.kill();
    node.more = settings.into();
    assert!(back_up_now(node).await.unwrap().contains("makes no stale backup"));
    assert!(backups(&node.dir.join("kept")).is_empty());
    let metrics = command::metrics(node).await;
    assert!(
        metrics.contains("\nstockraft_backup_failing 1\n")
            && metrics.contains("\nstockraft_backup_timestamp_seconds 0\n")
    );
    let (done, said) = run("backup", &node.dir.join("by-hand"), node);
    assert!(done && said.contains("may lack committed changes"), "{said}");
}

// Old backups would keep the disk full, or retention would leave only the damaged one.
#[tokio::test(flavor = "multi_thread")]
async fn a_filling_disk_is_announced_and_a_full_one_keeps_the_last_good_backup() {
    let settings = "[backup]\nschedule = \"0 3 1 1 *\"\nto = \"kept\"\nkeep = 1\n";
    let mut cluster = Cluster::start(1, |node| node.more = settings.into()).await;
    let node = &mut cluster.nodes[0];
    mugs::receive(node, "first", 7).await;
    let sample = |days_ago: u64| {
        let at_ms = runtime::clock::now_ms() - days_ago * state::limits::DAY_MS;
        json!({ "at_ms": at_ms, "free_bytes": days_ago << 50 })
    };
    let samples = BTreeMap::from([(node.data_dir.clone(), [4, 3, 2, 1].map(sample))]);
    fs::write(node.data_dir.join("disk-space.json"), json!(samples).to_string()).unwrap();
    assert_eq!(back_up_now(node).await, None);
    testkit::until("it warns", async || node.finding("disk_filling").await).await;

    let kept = node.dir.join("kept");
    let newest = backups(&kept).remove(0);
    let bytes = fs::read(kept.join(&newest)).unwrap();
    let [oldest, good] = [1, 2].map(|day| format!("node1-2020-01-0{day}T000000Z.stockraft"));
    fs::write(kept.join(oldest), &bytes).unwrap();
    fs::write(kept.join(&good), &bytes).unwrap();
    fs::write(kept.join(&newest), &bytes[..bytes.len() - 20]).unwrap();
    node.more.push_str("[ingest]\nmin_free_disk = \"1000TiB\"\n");
    assert!(back_up_now(node).await.unwrap().contains("the disk has no room for it"));
    assert_eq!(backups(&kept), [good, newest]);
}

// Retention follows a successful backup, so a disk that backups had filled would never get another.
#[tokio::test(flavor = "multi_thread")]
async fn a_backup_succeeds_once_the_oldest_has_made_room() {
    let Some(disk) = testkit::power::disk(16) else { return };
    let kept = disk.path().join("kept");
    let settings = format!("[backup]\nschedule = \"0 3 1 1 *\"\nto = \"{}\"\n", kept.display());
    let mut cluster = Cluster::start(1, |node| node.more.clone_from(&settings)).await;
    let node = &mut cluster.nodes[0];
    assert_eq!(back_up_now(node).await, None);
    let old = [1, 2, 3].map(|day| format!("node1-2020-01-0{day}T000000Z.stockraft"));
    let [oldest, middle, newest] = old.each_ref().map(|name| kept.join(name));
    fs::rename(kept.join(&backups(&kept)[0]), &newest).unwrap();
    fs::copy(&newest, middle).unwrap();
    let mut large = fs::read(&newest).unwrap();
    large.resize(2 << 20, 0);
    fs::write(oldest, large).unwrap();
    // A small backup would fit into the blocks that `fill` leaves.
    let mut rest = fs::File::create(disk.path().join("rest")).unwrap();
    disk.fill(0);
    while rest.write_all(&[0; 1024]).is_ok() {}

    assert_eq!(back_up_now(node).await, None);
    let mut names = backups(&kept);
    let made = kept.join(names.pop().unwrap());
    assert_eq!(names, old[1..]);
    // The check needs room beside the file.
    let copy = node.dir.join("copy");
    fs::copy(made, &copy).unwrap();
    command::run(stockraft().args(["cluster", "check-backup"]).arg(copy))
        .ends(0, "can be restored");
}

// A missing permission would show only at night. A node that must not delete backups needs no permission for that.
#[tokio::test(flavor = "multi_thread")]
async fn saving_tries_the_bucket() {
    let object = Arc::new(Mutex::new(Bytes::new()));
    let bucket = Fake::start(move |asked: FakeRequest| {
        let mut object = object.lock().unwrap();
        std::future::ready(match asked.method.as_str() {
            "PUT" => reply_with(200, std::mem::replace(&mut *object, asked.body)),
            "GET" => reply_with(200, object.clone()),
            _ => reply_with(403, Bytes::from("<Code>AccessDenied</Code>")),
        })
    })
    .await;
    let cluster = Cluster::start(1, |_| ()).await;
    let line = format!(
        "setting set backup to={}/b s3.region=eu s3.access_key_id=AKID s3.secret_access_key=of-the-bucket",
        bucket.url
    );
    for (keep, code, words) in [("keep=2", 1, "AccessDenied"), ("keep=", 0, "saved")] {
        command::run(at(&cluster.nodes[0], &line).args(["schedule=0 3 1 1 *", keep]))
            .ends(code, words);
    }
}

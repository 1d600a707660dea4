//! Promise: a backup and the recovery key restore everything.

use std::fs;

use marketplace::ShopKind;
use testkit::{Cluster, Node, until, until_true};

use crate::channels::connect;
use crate::support::command::{Ran, at, run};
use crate::support::seller::shows;

fn say(node: &Node, line: &str) -> Ran {
    run(at(node, line).current_dir(&node.dir))
}

// The owner would learn on the day of the loss that the shops' credentials and the backup's own key were on the lost disk.
#[tokio::test(flavor = "multi_thread")]
async fn a_backup_and_the_recovery_key_restore_the_shops() {
    let mut cluster = Cluster::start(1, |_| ()).await;
    let node = &mut cluster.nodes[0];
    let shop = connect::start(ShopKind::WooCommerce, "MUG", 10).await;
    connect::connect(node, "shop", &shop, "--opening shop --live --yes").await.unwrap();
    let save = |folder: &str| {
        let mut command = at(node, &format!("setting set backup key={}", "a1".repeat(32)));
        let to = format!("to={}", node.dir.join(folder).display());
        run(command.arg("schedule=0 3 1 1 *").arg(to))
    };
    save("node.toml/kept").ends(1, "backups cannot be stored there");
    save("kept").ends(0, "saved");
    let status = async || node.get("/cluster/backup-status").await;
    until_true("the first backup is made", async || status().await["made_at"].is_string()).await;

    node.call("POST", "/cluster/key/export?keep_reminder=true", None).await.unwrap();
    until("it reminds", async || node.finding("recovery_key_unsaved").await).await;
    say(node, "cluster export-key right").ends(0, "");
    until_true("it is saved", async || status().await["recovery_key_unsaved"] == false).await;
    say(node, "cluster backup manual.gz").ends(0, "");
    assert!(fs::read(node.dir.join("manual.gz")).unwrap().starts_with(&[0x1f, 0x8b]));
    say(node, "cluster check-backup manual.gz --recovery-key right").ends(0, "can be restored");

    node.kill();
    fs::remove_dir_all(&node.data_dir).unwrap();
    node.start().await;
    fs::write(node.dir.join("wrong"), format!("stockraft-key-{}", "b2".repeat(32))).unwrap();
    for (arguments, code, words) in [
        ("kept", 1, "--recovery-key"),
        ("kept --recovery-key node.toml", 2, "no key of a cluster"),
        ("kept --recovery-key wrong", 1, "does not fit"),
        ("manual.gz --recovery-key wrong", 1, "does not fit"),
        ("kept --recovery-key right", 0, "done"),
    ] {
        assert!(!node.data_dir.join("cluster.key").exists());
        say(node, &format!("cluster restore {arguments}")).ends(code, words);
    }
    say(node, "stock receive MUG 5 --id later").ends(0, "");
    shows(&shop, &[("MUG", 15)]).await;
    assert_eq!(node.get("/cluster/backup-status").await["encrypted"], true);

    // A cluster that was restored without its key makes a second one.
    node.kill();
    fs::remove_dir_all(&node.data_dir).unwrap();
    node.start().await;
    say(node, "cluster restore manual.gz --shadow").ends(0, "");
    say(node, "setting set token.scanner scopes=read").ends(0, "");
    say(node, "cluster backup mixed").ends(0, "");
    say(node, "cluster check-backup mixed --recovery-key right").ends(0, "opens only some");
}

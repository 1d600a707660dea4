//! Promise: each command in `docs/operate/runbooks.md` works, and each alert has a section there.

use testkit::{Cluster, TOKEN, path_with_program, skip, stockraft, until_true};
use tokio::process::Command;

use crate::support::mugs;

const PAGE: &str = include_str!("../../../docs/operate/runbooks.md");

// An operator who was woken by an alert has no time to find out that the syntax of a command has changed.
#[tokio::test(flavor = "multi_thread")]
async fn each_command_of_the_runbooks_works() {
    let store = mugs::store(40).await;
    let channel = mugs::channel(&store);
    let cluster = Cluster::start(3, |node| node.more.clone_from(&channel)).await;
    let node = &cluster.nodes[0];
    mugs::connect(node, &store).await;
    let dir = tempfile::tempdir().unwrap();
    for command in [&["cert", "ca"][..], &["cert", "node", "--id", "1"]] {
        let done = stockraft().args(command).arg("--dir").arg(dir.path()).output();
        assert!(done.unwrap().status.success());
    }
    let path = path_with_program();
    let blocks = PAGE.split("```sh\n").skip(1).map(|block| block.split("```").next().unwrap());
    let mut run = 0;
    for line in blocks.flat_map(str::lines) {
        let line = line.replace("shopify-eu", "south").replace("MUG-01", "MUG");
        if line.starts_with("openssl") && skip::lacks(&["openssl"]) {
            continue;
        }
        // The leader may change during a command.
        until_true(&line, async || {
            let mut command = Command::new("sh");
            command.args(["-ec", &line]).current_dir(dir.path()).env("PATH", &path);
            command.env("STOCKRAFT_TOKEN", TOKEN);
            command.env("STOCKRAFT_NODE", format!("http://127.0.0.1:{}", node.ports[1]));
            let output = command.output().await.unwrap();
            let said = String::from_utf8_lossy(&output.stderr).into_owned();
            assert_ne!(output.status.code(), Some(2), "{line}: {said}");
            if !output.status.success() {
                println!("{line}: {said}");
            }
            output.status.success()
        })
        .await;
        run += 1;
    }
    assert!(run >= 12, "the commands were not found: {run}");
    store.shutdown().await;
}

// An alert without a runbook is switched off by the operator whom it woke.
#[test]
fn each_alert_has_a_runbook() {
    let alerts = include_str!("../../../deploy/monitoring/alerts.yml").lines();
    let alerts: Vec<&str> =
        alerts.filter_map(|line| line.trim().strip_prefix("- alert: ")).collect();
    assert!(alerts.len() > 10, "{alerts:?}");
    let missing: Vec<_> =
        alerts.iter().filter(|name| !PAGE.contains(&format!("`{name}`"))).collect();
    assert!(missing.is_empty(), "{missing:?}");
}

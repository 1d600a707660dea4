//! Promise: scripts can rely on the command line's verbs, errors and reports of success.

use serde_json::Value;
use testkit::{CHANNEL, Cluster};

use crate::support::command::{at, run};

// A mistyped SKU would be created unnoticed, and a script would have to parse prose.
#[tokio::test(flavor = "multi_thread")]
async fn commands_report_new_skus_and_json_errors() {
    let cluster = Cluster::start(1, |_| ()).await;
    let command = |words: &str| run(&mut at(&cluster.nodes[0], words));
    for words in ["stock receive MUG 5", "sku set CUP --name Cup", "kit set PAIR MUG=2"] {
        command(words).ends(0, "created the SKU");
        let again = command(words).ends(0, "").said;
        assert!(!again.contains("created"), "{again}");
    }
    for words in ["stock show MUG --json", "sku list -o json", "kit show PAIR --json"] {
        command(words).ends(0, "\"sku\": \"MUG\"");
    }
    command("attention --json list").ends(0, "\"groups\"");
    command(&format!("channel show {CHANNEL}")).ends(0, CHANNEL);
    let fails = |words: &str, code: i32, kind: &str| {
        let problem: Value = serde_json::from_str(&command(words).ends(code, "").said).unwrap();
        assert!(problem["type"] == kind && problem["detail"].is_string(), "{words}: {problem}");
    };
    for group in ["stock", "kit", "queue", "drift", "user", "setting", "attention"] {
        fails(&format!("{group} show nothing --json"), 1, "not_found");
    }
    fails("stock show --json", 2, "usage");
    command("--json stock show MUG").ends(0, "\"sku\": \"MUG\"");
    let dir = tempfile::tempdir().unwrap();
    let offline = format!("cert ca --json --dir {}", dir.path().display());
    for line in command(&offline).ends(0, "ca.pem").said.lines() {
        assert!(serde_json::from_str::<Value>(line).unwrap()["message"].is_string(), "{line}");
    }
    fails(&offline, 1, "failed");
    let text = command("stock get nothing --output json").ends(1, "").said;
    assert!(text.starts_with("stockraft: "), "{text}");
}

// A script's first webhook to another member would get 503.
#[tokio::test(flavor = "multi_thread")]
async fn init_waits_for_running_members_and_names_the_others() {
    let mut cluster = Cluster::plan(3, |_| ());
    for node in &mut cluster.nodes[..2] {
        node.start().await;
    }
    let mut init = at(&cluster.nodes[0], "cluster init");
    for node in &cluster.nodes[1..] {
        let member = node.member();
        let fields = ["region", "peer", "admin"].map(|name| member[name].as_str().unwrap());
        init.arg("--member").arg(format!("{},{}", node.id, fields.join(",")));
    }
    run(&mut init).ends(0, "node 3 does not respond");
    for node in &cluster.nodes[..2] {
        assert_eq!(node.api("GET", "/readyz", &[], "").await.unwrap().status, 200);
    }
}

//! Promise: SIGHUP has a node read its config again. What can change does, and a faulty file changes nothing.

use serde_json::Value;
use testkit::{CHANNEL, Cluster, Node, READER, SECRET, orders, unique, until, until_true};

use crate::support::mugs;

const ROTATED: &str = "hush-this-is-the-next-secret-of-a-test";

async fn webhook_status(node: &Node, secret: &str) -> u16 {
    let webhook = orders::create(unique(), "MUG", 1);
    let webhook = orders::Webhook { secret: secret.into(), ..webhook };
    until("a webhook is answered", async || Some(node.webhook(&webhook).await.ok()?.status)).await
}

async fn reader_status(node: &Node, token: &str) -> u16 {
    let authorization = format!("Bearer {token}");
    let headers = [("authorization", authorization.as_str())];
    node.api("GET", "/v1/locations", &headers, "").await.unwrap().status
}

// A secret that leaked must be replaced at once, on a node that is in the middle of its work.
#[tokio::test(flavor = "multi_thread")]
async fn secrets_and_tokens_are_rotated_without_a_restart() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    assert_eq!(webhook_status(node, SECRET).await, 200);
    assert_eq!(webhook_status(node, ROTATED).await, 401);

    let config = node.config().replace(SECRET, ROTATED).replace(READER, "another-token");
    let config = config.replace("heartbeat = \"150ms\"", "heartbeat = \"200ms\"");
    node.reload(&format!("{config}\n[log]\nformat = \"json\"\n"));
    until_true("the new secret counts", async || webhook_status(node, ROTATED).await == 200).await;
    assert_eq!(webhook_status(node, SECRET).await, 401);
    assert_eq!(reader_status(node, READER).await, 401);
    assert_eq!(reader_status(node, "another-token").await, 200);
    until_true("it is said what needs a restart", async || {
        let log = node.log();
        let mut lines = log.lines().filter(|line| line.contains("need a restart"));
        lines.next().is_some_and(|line| line.contains("raft.heartbeat"))
    })
    .await;

    // Faults of two kinds: one is no config at all, and the other one names a secret that is not there.
    for (fault, said) in [("colour = \"red\"\n", "colour"), ("[node]\n", "node")] {
        node.reload(&format!("{fault}{config}"));
        until_true("the fault is said", async || {
            let log = node.log();
            let mut lines = log.lines().filter(|line| line.contains("goes on with the old one"));
            lines.any(|line| line.contains(said))
        })
        .await;
        assert_eq!(webhook_status(node, ROTATED).await, 200, "{fault}");
    }
    // Since the format was changed, each line is an object.
    let log = node.log();
    assert!(log.trim_end().ends_with('}'), "{log}");
    let objects = log.lines().filter(|line| line.starts_with('{'));
    let objects: Vec<Value> = objects.map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(!objects.is_empty(), "{log}");
    for object in objects {
        for key in ["time", "level", "module", "message"] {
            assert!(object[key].is_string(), "{key} is missing: {object}");
        }
    }
}

// Credentials of a shop are changed there first. Until each node has the new ones, nothing is pushed.
#[tokio::test(flavor = "multi_thread")]
async fn a_channel_goes_on_with_new_credentials() {
    let store = mugs::store(5).await;
    let right = mugs::channel(&store);
    let wrong = right.replace(&store.options().api_secret, "a-token-that-was-revoked");
    let cluster = Cluster::start(1, |node| node.more.clone_from(&wrong)).await;
    let node = &cluster.nodes[0];
    let renewed = async {
        let rests = async || node.get("/v1/channels/south").await["paused"].is_object();
        until_true("the old ones were refused", rests).await;
        node.reload(&node.config().replace(&wrong, &right));
    };
    tokio::join!(mugs::connect(node, &store), renewed);
    assert_eq!(webhook_status(node, SECRET).await, 200, "{CHANNEL} was not touched");
    store.shutdown().await;
}

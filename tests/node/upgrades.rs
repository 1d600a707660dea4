//! Promise: nodes of two releases form one cluster, and no node receives a command that it does not know.

use serde_json::Value;
use testkit::http::Answer;
use testkit::{Cluster, Node, TOKEN, stockraft, until_true};

/// Makes a node behave like the next release, in which the order of the locations is a newer command.
fn upgrade(node: &mut Node) {
    node.env.push(("STOCKRAFT_PLANTED_BUG".into(), "next-release".into()));
}

async fn put_locations(node: &Node, locations: &str) -> Answer {
    let authorization = format!("Bearer {TOKEN}");
    let headers = [("authorization", authorization.as_str())];
    let body = format!("{{\"locations\":[{locations}]}}");
    node.api("PUT", "/v1/locations", &headers, body).await.unwrap()
}

/// The output of `stockraft cluster status`.
async fn printed(node: &Node) -> String {
    let url = format!("http://127.0.0.1:{}", node.ports[1]);
    let mut command = stockraft();
    command.args(["cluster", "status", "--node", &url, "--token", TOKEN]);
    let output = tokio::task::spawn_blocking(move || command.output().unwrap()).await.unwrap();
    String::from_utf8(output.stdout).unwrap()
}

fn versions(status: &Value) -> Vec<u64> {
    let members = status["members"].as_array().unwrap().iter();
    members.map(|member| member["command_version"].as_u64().unwrap()).collect()
}

// A member that receives a command of a later release cannot apply it and stops. In the middle of an upgrade, that
// may be the majority.
#[tokio::test(flavor = "multi_thread")]
#[cfg_attr(not(debug_assertions), ignore = "a release cannot pretend to be the next one")]
async fn a_newer_command_waits_until_the_last_member_is_upgraded() {
    let mut cluster = Cluster::start(3, |_| ()).await;
    for n in [0, 1] {
        cluster.nodes[n].stop().await;
        upgrade(&mut cluster.nodes[n]);
        cluster.nodes[n].start().await;
    }
    until_true("the upgrades are reported", async || {
        versions(&cluster.nodes[2].get("/cluster/status").await) == [2, 2, 1]
    })
    .await;
    // This does not depend on the leader: a proposal of an upgraded node may be forwarded to the older one.
    for n in [0, 1] {
        let refused = put_locations(&cluster.nodes[n], "\"new\"").await;
        let said = refused.text();
        assert!(refused.status == 503 && said.contains("node 3 (region-3"), "{said}");
        assert!(!said.contains("node 1") && !said.contains("node 2"), "{said}");
    }
    assert_eq!(put_locations(&cluster.nodes[2], "\"old\"").await.status, 200);
    let printed = printed(&cluster.nodes[0]).await;
    let line = printed.lines().find(|line| line.starts_with("to upgrade")).unwrap();
    assert!(line.ends_with("node 3 (region-3)"), "{printed}");

    // The last report of a member counts while it is away, even for a node that has it only from a snapshot.
    cluster.nodes[2].kill();
    for node in &mut cluster.nodes[..2] {
        assert_eq!(node.post("/cluster/snapshot", &Value::Null).await.status, 200);
        node.kill();
        node.spawn();
    }
    for node in &mut cluster.nodes[..2] {
        node.answers().await.unwrap();
        let refused = put_locations(node, "\"new\"").await;
        assert!(refused.text().contains("node 3 (region-3"), "{}", refused.text());
    }

    upgrade(&mut cluster.nodes[2]);
    cluster.nodes[2].start().await;
    until_true("the newer command is taken", async || {
        put_locations(&cluster.nodes[0], "\"new\"").await.status == 200
    })
    .await;
    cluster.settle().await;
    let status = cluster.nodes[1].get("/cluster/status").await;
    assert_eq!((&status["command_version"], versions(&status)), (&2.into(), vec![2; 3]));

    // From now on, neither a member nor a new node can run the older release.
    cluster.nodes[2].kill();
    cluster.nodes[2].env.clear();
    let said = cluster.nodes[2].try_start().await.unwrap_err();
    assert!(said.contains("install the release of the other nodes"), "{said}");
    upgrade(&mut cluster.nodes[2]);
    cluster.nodes[2].start().await;
    let dir = tempfile::tempdir().unwrap();
    let mut older = Node::new(4, dir.path().join("node-4"));
    older.start().await;
    assert_eq!(cluster.nodes[0].post("/cluster/members", &older.member()).await.status, 201);
    until_true("the new node stops", async || older.has_ended()).await;
    let said = older.log();
    assert!(said.contains("install the release of the other nodes"), "{said}");
    assert_eq!(put_locations(&cluster.nodes[0], "\"newer\"").await.status, 200);
}

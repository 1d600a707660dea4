//! Promise: after `cluster rotate`, no former CA, cluster key or invitation is of use, and nothing was lost on the way.

use std::fs;
use std::time::Duration;

use marketplace::ShopKind;
use serde_json::{Value, json};
use testkit::book::{Book, Traffic};
use testkit::http::Doors;
use testkit::{Cluster, Node, agree, orders, ports, until, until_true};

use super::machine::Machine;
use crate::channels::connect;
use crate::operations::tls::cert;
use crate::support::command::{Ran, at, run};
use crate::support::seller::shows;

/// Starts nodes that each have their own copy of a CA.
async fn with_ca(count: u64, settings: impl Fn(&Node) -> String) -> Cluster {
    let ca = tempfile::tempdir().unwrap();
    cert(ca.path(), "ca");
    let cluster = Cluster::start(count, |node| {
        fs::create_dir_all(&node.dir).unwrap();
        for file in ["ca.pem", "ca.key"] {
            fs::copy(ca.path().join(file), node.dir.join(file)).unwrap();
        }
        node.more = format!("[peer_tls]\nca = \"ca.pem\"\n{}\n", settings(node));
    })
    .await;
    for node in &cluster.nodes {
        switched(node).await;
    }
    cluster
}

async fn switched(node: &Node) {
    until_true("it has switched", async || {
        node.get("/cluster/status").await["cluster_id"].is_string()
    })
    .await;
}

async fn succeeds(node: &Node, line: &str) -> Ran {
    until(line, async || Some(run(&mut at(node, line))).filter(|ran| ran.code == 0)).await
}

async fn says(node: &Node, line: &str, words: &str) -> Ran {
    until(words, async || Some(run(&mut at(node, line))).filter(|ran| ran.said.contains(words)))
        .await
}

async fn remove(node: &Node, id: u64) -> Value {
    let path = format!("/cluster/members/{id}");
    until(&path, async || node.call("DELETE", &path, None).await.ok()).await
}

async fn finished(node: &Node) {
    until_true("the rotation has finished", async || {
        node.get("/cluster/rotation").await["finished_at"].is_string()
    })
    .await;
}

fn ca_files(node: &Node) -> [String; 2] {
    ["ca.pem", "ca.key"].map(|file| fs::read_to_string(node.dir.join(file)).unwrap())
}

// A removed machine has the CA's key, and could pose as any member for 30 years.
#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_outlasts_kills_and_shuts_out_the_former_ca() {
    let mut cluster = with_ca(4, |_| "ca_key = \"ca.key\"".into()).await;
    let [one, two, three, gone] = &mut cluster.nodes[..] else { unreachable!() };
    let (book, former) = (Book::default(), ca_files(one));
    let doors = Doors::new(&[two.public()]);
    let traffic = Traffic::paced(&book, &doors, 1, Duration::from_millis(50), &two.http);
    three.kill();
    says(one, "cluster rotate --wait 0s", "the rotation has not finished").await;
    says(one, "doctor", "step 1 of 5 (distribute) waits for node 3 (it does not answer)\n").await;
    says(one, "cluster invite", "being rotated").await;

    // This node has the keys of the unfinished rotation, so they must not come into use.
    assert_eq!(remove(one, 4).await["needs_rotation"], true);
    gone.kill();
    one.kill();
    one.start().await;
    three.start().await;
    finished(one).await;
    let new = ca_files(one);
    assert!(new[0].matches("BEGIN").count() == 1 && new[1] != former[1]);
    assert!(!ca_files(gone)[0].contains(&new[0]));
    assert_eq!([&ca_files(two), &ca_files(three)], [&new; 2]);
    assert_eq!(one.get("/cluster/rotation").await["exposed_to"], json!([]));
    traffic.more(5).await;
    traffic.stop().await;
    agree(&[one, two, three]).await;
    book.check(three).await;

    // No member talks to it, and still it must stop accepting webhooks.
    gone.start().await;
    says(gone, "cluster status", "this node was removed").await;
    says(gone, "cluster status", "node 1: it refuses this node's certificate").await;
    assert_eq!(gone.webhook(&orders::create(7, "MUG", 1)).await.unwrap().status, 503);
}

// Its certificate stays valid, so it could hand in made-up orders for ever. Real ones must not vanish without a word.
#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_revokes_a_node_whose_ca_stays() {
    let mut cluster = with_ca(2, |node| {
        let id = node.id;
        cert(&node.dir, &format!("node --id {id}"));
        let ca_key = if id == 1 { "ca_key = \"ca.key\"" } else { "" };
        format!("cert = \"node-{id}.pem\"\nkey = \"node-{id}.key\"\n{ca_key}")
    })
    .await;
    let [one, gone] = &mut cluster.nodes[..] else { unreachable!() };
    succeeds(one, "cluster transfer-leader 1").await;
    succeeds(one, "cluster remove 2 --destroyed").await.ends(0, "stockraft cluster rotate");
    gone.kill();
    says(one, "doctor", "the disk of a removed server: node 2").await;
    says(one, "cluster rotate --wait 0s", "node 1 (it does not issue its own certificate").await;
    succeeds(one, "cluster rotate --keep-ca").await.ends(0, "The CA was not replaced");

    one.kill();
    gone.start().await;
    until_true("it accepts an order", async || {
        gone.webhook(&orders::create(7, "MUG", 1)).await.unwrap().status == 200
    })
    .await;
    gone.kill();
    one.start().await;
    succeeds(one, "stock receive MUG 1 --id one").await;
    gone.more.push_str("[log]\nfilter = \"info,stockraft_node::inbox=debug\"\n");
    gone.start().await;
    until_true("it is refused", async || gone.log().contains("node 2 is not a member")).await;
    says(gone, "doctor", "holds webhooks that the other servers have not recorded").await;
    succeeds(one, "stock receive MUG 1 --id two").await;
    assert_eq!(one.get("/v1/stock/MUG").await["available"], 2);
}

// An earlier invitation would fetch the new CA and the new tokens.
#[tokio::test(flavor = "multi_thread")]
async fn invitations_are_withdrawn_one_by_one_or_by_a_rotation() {
    let cluster = with_ca(1, |_| "ca_key = \"ca.key\"".into()).await;
    let node = &cluster.nodes[0];
    let machine = Machine { dir: node.dir.join("other"), ports: ports() };
    let invite = async || {
        let made = node.call("POST", "/cluster/invitations", None).await.unwrap();
        ["id", "token"].map(|field| made[field].as_str().unwrap().to_owned())
    };
    let ([first_id, first], [second_id, second]) = (invite().await, invite().await);
    run(&mut at(node, "cluster invitations")).ends(0, &first_id);
    run(&mut at(node, &format!("cluster withdraw {first_id}"))).ends(0, "done");
    run(&mut at(node, &format!("cluster withdraw {first_id}"))).ends(1, "no open invitation");
    run(&mut machine.install(&["join", &first])).ends(1, "withdrawn");
    assert!(
        !run(&mut at(node, "cluster invitations")).ends(0, &second_id).said.contains(&first_id)
    );

    succeeds(node, "cluster rotate").await;
    run(&mut machine.install(&["join", &second])).ends(1, "withdrawn");
    run(&mut machine.install(&["join", &invite().await[1]])).ends(0, "This is node 2");
    assert_eq!(node.get("/cluster/invitations").await["items"], json!([]));
}

// The former key would open each later backup, or the rotation would cost the earlier ones.
#[tokio::test(flavor = "multi_thread")]
async fn the_former_key_opens_only_former_backups() {
    let mut cluster = Cluster::start(1, |_| ()).await;
    let node = &mut cluster.nodes[0];
    switched(node).await;
    let shop = connect::start(ShopKind::Shopify, "MUG", 10).await;
    connect::connect(node, "shop", &shop, "--opening shop --live --yes").await.unwrap();
    let dir = node.dir.display().to_string();
    succeeds(node, &format!("cluster backup {dir}/old")).await;
    succeeds(node, &format!("cluster export-key {dir}/old.key")).await;
    succeeds(node, "cluster rotate").await.ends(0, "export-key");
    says(node, "doctor", "new backups need the new key").await;
    succeeds(node, &format!("cluster export-key {dir}/new.key")).await;
    assert_eq!(node.get("/cluster/rotation").await["needs_export"], false);
    succeeds(node, &format!("cluster backup {dir}/new")).await;

    // The new key alone opens the credentials, and the token that has replaced the given one.
    node.stop().await;
    let [old, both] =
        ["old", "new"].map(|name| fs::read_to_string(format!("{dir}/{name}.key")).unwrap());
    fs::write(node.data_dir.join("cluster.key"), both.replace(&old, "")).unwrap();
    shop.expire_tokens();
    node.start().await;
    succeeds(node, "stock receive MUG 5 --id later").await;
    shows(&shop, &[("MUG", 15)]).await;

    for (backup, key, code, words) in
        [("old", "new", 0, "has the key"), ("new", "old", 1, "before a rotation")]
    {
        let mut spare = Cluster::plan(1, |_| ());
        let copy = &mut spare.nodes[0];
        copy.start().await;
        run(&mut at(copy, &format!("cluster restore {dir}/{backup} --shadow"))).ends(0, "");
        says(copy, "doctor", "lacks the key").await.ends(1, "not healthy");
        run(&mut at(copy, &format!("cluster import-key {dir}/{key}.key"))).ends(code, words);
    }
}

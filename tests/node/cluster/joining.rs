//! Promise: `setup`, `cluster invite` and `join` lead from empty machines to a cluster with TLS, and `cluster recover` from
//! its last node back to one.

use std::fs;
use std::net::TcpListener;
use std::process::Stdio;

use testkit::{Cluster, WRITER, ports, stockraft, until_true};

use super::machine::Machine;
use crate::support::command::{Running, at, run};

// A token is the key to all data: one that worked twice, or for ever, would let a stranger in who finds it in a history.
#[tokio::test(flavor = "multi_thread")]
async fn three_machines_become_a_cluster_and_the_last_one_goes_on() {
    let dir = tempfile::tempdir().unwrap();
    let [eu, us, apac, late, fifth] = ["eu", "us", "apac", "late", "fifth"]
        .map(|name| Machine { dir: dir.path().join(name), ports: ports() });
    let first = eu.serve(&["setup"]);
    let token = eu.invite().await;
    run(&mut eu.install(&["setup"])).ends(1, "this machine is set up");

    // None of these uses the token up.
    let blocker = TcpListener::bind(("127.0.0.1", us.ports[2])).unwrap();
    run(&mut us.install(&["join", &token])).ends(1, "--peer-port names another port");
    drop(blocker);
    run(&mut us.install(&["join", &token[..token.len() - 3]])).ends(2, "cut short");
    let mut parts: Vec<&str> = token.split('.').collect();
    parts[3] = "9999999999999";
    run(&mut us.install(&["join", &parts.join(".")])).ends(1, "not one of this cluster");

    let second = us.serve(&["join", &format!("{}\n  {}", &token[..80], &token[80..])]);
    eu.has_voters(2).await;
    run(&mut apac.install(&["join", &token])).ends(1, "the token was used before");
    assert!(!apac.dir.join("etc/node.toml").exists());
    let _third = apac.serve(&["join", &us.invite().await]);
    eu.has_voters(3).await;
    apac.until("stockraft stock receive MUG 7 --id first").await;
    apac.until("stockraft doctor").await.ends(0, "healthy. Nodes that answered: 3, faults: 0");
    apac.shell("unset STOCKRAFT_CA; stockraft cluster status").ends(1, "not trusted");
    apac.shell(&format!("stockraft cluster status --node localhost:{}", eu.ports[1]))
        .ends(1, "use https://");
    apac.shell("stockraft cluster recover --others-destroyed").ends(1, "still runs");

    drop(first);
    let all =
        [&eu, &apac].map(|machine| format!("https://localhost:{}", machine.ports[1])).join(",");
    apac.until(&format!("stockraft stock receive MUG 2 --id second --node {all}")).await;
    apac.shell(&format!("stockraft doctor --node {all}")).ends(1, "(node 1) does not respond");

    drop(second);
    apac.shell("stockraft cluster recover --others-destroyed").ends(0, "removed: node 1, node 2");
    apac.until("stockraft stock receive MUG 1 --id third").await;
    apac.shell("stockraft stock get MUG --output json").ends(0, "\"on_hand\": 10");
    // The lost nodes come back, and elect a leader between them.
    let returned = [&eu, &us].map(|machine| {
        Running::start(
            stockraft()
                .args(["serve", "--config"])
                .arg(machine.dir.join("etc/node.toml"))
                .stderr(Stdio::null()),
        )
    });
    let is_over = |machine: &&Machine| {
        machine.shell("stockraft cluster status").said.contains("this node was removed")
    };
    let log = || fs::read_to_string(apac.dir.join("log")).unwrap();
    until_true("they are refused", async || {
        log().contains("recovered without this node") || [&eu, &us].iter().all(is_over)
    })
    .await;
    apac.shell("stockraft stock receive MUG 1 --id fourth").ends(0, "");
    drop(returned);

    let fourth = late.serve(&["join", &apac.invite().await]);
    apac.has_voters(2).await;
    late.until("stockraft cluster verify").await;
    late.shell("stockraft cluster status").ends(0, "node 4 (");
    apac.until("stockraft cluster remove 4").await;
    drop(fourth);
    run(&mut fifth.install(&["join", &apac.invite().await])).ends(0, "This is node 5 ");
}

// A token that is found after its hour is over must be worth nothing.
#[tokio::test(flavor = "multi_thread")]
async fn an_invitation_ends() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    node.reload(&node.config().replace("scopes = [\"write\"]", "scopes = [\"admin\"]"));
    until_true("a token that may not read gets none that may", async || {
        run(at(node, "cluster invite").env("STOCKRAFT_TOKEN", WRITER))
            .said
            .contains("all three scopes")
    })
    .await;
    run(&mut at(node, "cluster invite --valid-for 2d")).ends(1, "between a second and a day");
    let invited = run(&mut at(node, "cluster invite --valid-for 1s")).ends(0, "It works once");
    let token = invited.said.split(' ').nth(2).unwrap();
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    let machine = Machine { dir: node.dir.join("other"), ports: ports() };
    run(&mut machine.install(&["join", token])).ends(1, "the token has ended");
}

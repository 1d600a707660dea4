//! Promise: the node of a plain `serve` becomes three nodes with TLS, and a member's address can change.

use std::fs::{self, File};

use marketplace::ShopKind;
use marketplace::connect::shop_settings;
use testkit::{Cluster, ports, skip, stockraft, until, until_true};

use super::machine::Machine;
use crate::channels::connect;
use crate::support::command::{Running, at, run};
use crate::support::seller::shows;

/// Runs `serve` without a config, and gives the machine's shell its token.
async fn serve_plain(machine: &Machine, ports: [u16; 3]) -> Running {
    let ([public, admin, peer], dir) = (ports.map(|port| port.to_string()), &machine.dir);
    fs::create_dir_all(dir.join("etc")).unwrap();
    let mut serve = stockraft();
    serve.args(["serve", "--public-port", &public, "--admin-port", &admin, "--peer-port", &peer]);
    let node =
        Running::start(serve.current_dir(dir).stderr(File::create(dir.join("log")).unwrap()));
    let config = until("it has a config", async || {
        fs::read_to_string(dir.join("stockraft-data/config.toml")).ok()
    })
    .await;
    let token = config.split("secret = ").nth(1).unwrap().split(',').next().unwrap();
    let variables =
        format!("export STOCKRAFT_TOKEN={token} STOCKRAFT_NODE=http://127.0.0.1:{admin}");
    fs::write(dir.join("etc/client.env"), variables).unwrap();
    node
}

// A seller who began as the README says would need a restore to get a second machine.
#[tokio::test(flavor = "multi_thread")]
async fn a_plain_node_with_a_live_shop_grows_to_three() {
    if skip::lacks(&["curl"]) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let [eu, us, apac] =
        ["eu", "us", "apac"].map(|name| Machine { dir: dir.path().join(name), ports: ports() });
    let plain = serve_plain(&eu, ports()).await;
    eu.until("stockraft cluster export-key -").await;
    let shop = connect::start(ShopKind::WooCommerce, "MUG", 10).await;
    let settings: Vec<_> = shop_settings(&shop)
        .into_iter()
        .map(|(key, value)| format!("--set '{key}={value}'"))
        .collect();
    eu.until(&format!(
        "stockraft channel connect woo --kind woocommerce {} --opening shop --live --yes",
        settings.join(" ")
    ))
    .await;
    eu.shell("stockraft setup --adopt --region eu --host localhost --data-dir stockraft-data --config new.toml").ends(1, "stop the node first");
    drop(plain);
    let secret = r#"printf '[[channel]]\nname = "b"\nkind = "shopify"\nsecrets = ["file:b"]\n' >> data/config.toml"#;
    eu.shell(&format!(
        "mv stockraft-data data; mv etc/client.env former.env; echo 0123456789 > data/b; {secret}"
    ))
    .ends(0, "");
    run(&mut eu.install(&["setup"])).ends(1, "--adopt");

    let first = eu.serve(&["setup", "--adopt"]);
    let _second = us.serve(&["join", &eu.invite().await]);
    eu.has_voters(2).await;
    eu.until("stockraft doctor | grep 'two voting servers'").await;

    // Clients with the former CA go on, and a node that joins later serves them too.
    eu.shell("cp etc/ca.pem former.pem").ends(0, "");
    eu.until("stockraft cluster rotate").await.ends(0, "The CA and the cluster key are new");
    let _third = apac.serve(&["join", &eu.invite().await]);
    eu.has_voters(3).await;
    let third = format!("https://localhost:{}", apac.ports[1]);
    for ca in ["former.pem", "etc/ca.pem"] {
        eu.until(&format!("curl -sSf --noproxy '*' --cacert {ca} {third}/healthz")).await;
        eu.until(&format!(". former.env; stockraft cluster status --ca {ca} --node {third}")).await;
    }
    apac.until("stockraft doctor > said; grep 'that answered: 3' said; ! grep 'two voting' said")
        .await;
    apac.until("stockraft cluster verify").await;
    drop(first);
    apac.until("stockraft stock receive MUG 5 --id grown").await;
    shows(&shop, &[("MUG", 15)]).await;
}

// An empty ledger would take the place of the lost one, and nobody would be told.
#[tokio::test(flavor = "multi_thread")]
async fn a_plain_node_that_lost_its_log_bootstraps_no_second_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let machine = Machine { dir: dir.path().into(), ports: ports() };
    let node = serve_plain(&machine, machine.ports).await;
    machine
        .until("stockraft stock receive MUG 1 --id one; test ! -e stockraft-data/first-start")
        .await;
    drop(node);
    machine.shell("rm -r stockraft-data/raft stockraft-data/state").ends(0, "");
    let _node = serve_plain(&machine, ports()).await;
    machine.until("grep 'cluster restore' log").await;
    machine.until("stockraft cluster status").await.ends(0, "uninitialised");
}

// A node that moves would have to be removed, and to copy all data again.
#[tokio::test(flavor = "multi_thread")]
async fn a_member_moves_to_another_address() {
    let mut cluster = Cluster::start(3, |_| ()).await;
    let leader = cluster.leader().await;
    cluster.nodes.swap(0, leader);
    let [staying, _, moving] = &mut cluster.nodes[..] else { unreachable!() };
    until_true("all have switched", async || {
        staying.get("/cluster/status").await["cluster_id"].is_string()
    })
    .await;
    moving.kill();
    moving.ports = ports();
    let (id, [_, admin, peer]) = (moving.id, moving.ports.map(|port| format!("127.0.0.1:{port}")));
    let update = format!("cluster update {id} --peer {peer} --admin {admin}");
    until_true("a silent address is refused", async || {
        run(&mut at(staying, &update)).said.contains("start it there first")
    })
    .await;
    run(&mut at(staying, &format!("cluster update {id} --peer 0.0.0.0:1"))).ends(1, "host:port");
    run(&mut at(staying, &format!("cluster update 9 --peer {peer}"))).ends(1, "no member");
    run(&mut at(staying, &format!("cluster join {id},r,{peer},{admin}"))).ends(1, "cluster update");
    moving.start().await;
    for (node, line) in [(&*staying, &*update), (moving, "stock receive MUG 1 --id moved")] {
        until_true(line, async || run(&mut at(node, line)).code == 0).await;
    }
    run(&mut at(moving, "cluster status --output json")).ends(0, &peer).ends(0, &admin);
}

//! Promise: `setup` with a domain gives one address to people and shops, and a wrong address is noticed when it is saved.

use std::fs;
use std::net::TcpListener;

use config::Config;
use marketplace::ShopKind;
use testkit::{Cluster, ports, stockraft, until};

use super::machine::Machine;
use crate::channels::connect::{connect, start};
use crate::support::command::{Running, run};

// The links would name a port that is closed, and the seller would have to know the address for webhooks.
#[tokio::test(flavor = "multi_thread")]
async fn a_domain_is_all_that_setup_needs() {
    let dir = tempfile::tempdir().unwrap();
    let machine = Machine { dir: dir.path().into(), ports: ports() };
    let [public, admin, peer] = machine.ports;
    // This ACME server never responds.
    let acme = TcpListener::bind("127.0.0.1:0").unwrap();
    let directory = format!("https://{}/dir", acme.local_addr().unwrap());
    let words = format!(
        "setup --domain localhost --acme-directory {directory} --config etc/node.toml --data-dir data \
         --public-port {public} --admin-port {admin} --peer-port {peer}"
    );
    let setup = || run(stockraft().args(words.split(' ')).current_dir(&machine.dir));
    let blocker = TcpListener::bind(("127.0.0.1", public)).unwrap();
    setup().ends(1, "The domain needs port 443");
    drop(blocker);
    setup().ends(0, "The console is at https://localhost/.");

    let file = machine.dir.join("etc/node.toml");
    let config = Config::load(&file).unwrap();
    assert_eq!(config.public_tls.unwrap().acme.unwrap().directory, directory);
    let _node = Running::start(stockraft().args(["serve", "--config"]).arg(file));
    let link = until("the link is left for setup", async || {
        fs::read_to_string(machine.dir.join("data").join(server::OWNER_LINK)).ok()
    })
    .await;
    let join = "https://localhost/console/join#invitation=";
    assert!(link.starts_with(join), "{link}");
    machine.until("stockraft user invite Anna --role owner").await.ends(0, join);
}

// The console's address was accepted, and each sale then waited minutes for a poll.
#[tokio::test(flavor = "multi_thread")]
async fn a_public_address_is_tried_when_it_is_saved() {
    let cluster = Cluster::start(1, |_| {}).await;
    let node = &cluster.nodes[0];
    let shop = start(ShopKind::Shopify, "MUG", 5).await;
    let [admin, public] =
        [node.admin().0, node.public().0].map(|at| format!("--webhook-url http://{at}"));
    let said = connect(node, "shop", &shop, &admin).await.unwrap_err();
    assert!(said.contains("does not receive webhooks"), "{said}");
    assert_eq!(node.try_get("/v1/channels/shop").await, None);
    let said = connect(node, "shop", &shop, &public).await.unwrap();
    assert!(said.contains("leads to stockraft"), "{said}");
}

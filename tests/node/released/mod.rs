//! Promise: after an upgrade, the data of an earlier release give the same answers as before, on all nodes.
//!
//! `tests/released/` has a folder for each release. Its `data.tgz` holds the data directories of three nodes, and
//! `answers.json` their last answers. Their snapshots cover different log entries, and each log continues after its
//! snapshot.

mod api;
mod make;
mod merchant;
mod offered;
mod plugin;
mod team;
mod warehouse;

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use runtime::clock;
use serde_json::Value;
use testkit::clock::faketime;
use testkit::orders::Webhook;
use testkit::{Cluster, Node, TOKEN, agree, orders, stockraft, until, until_true};
use tokio::net::TcpSocket;

/// A release whose data are pinned.
#[derive(Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "each names a part of the data")]
struct Release {
    name: &'static str,
    /// True if its first node granted a seat from its quota while it was alone.
    has_quota: bool,
    /// True if its data have the changes and the connected shop of [`merchant`].
    has_merchant: bool,
    /// True if its data have the people, the token and the transfer of [`team`].
    has_team: bool,
    /// True if its data have the stocktake, the documents and the two-step sign-in of [`warehouse`].
    has_warehouse: bool,
}

const RELEASE_0_1: Release = Release {
    name: "0.1",
    has_quota: false,
    has_merchant: false,
    has_team: false,
    has_warehouse: false,
};
const RELEASE_0_2: Release = Release { name: "0.2", has_quota: true, ..RELEASE_0_1 };
const RELEASE_0_3: Release = Release { name: "0.3", has_merchant: true, ..RELEASE_0_2 };
const RELEASE_0_4: Release = Release { name: "0.4", has_team: true, ..RELEASE_0_3 };
const RELEASE_0_5: Release = Release { name: "0.5", has_warehouse: true, ..RELEASE_0_4 };
/// The releases whose API, flags, metrics and settings are pinned.
const WITH_INTERFACES: [Release; 4] = [RELEASE_0_2, RELEASE_0_3, RELEASE_0_4, RELEASE_0_5];

/// An order that one node had answered with 200 and that no other node had received.
const LEFT: u64 = 9_000;

/// A line for the last channel of [`shops`].
const OVERWRITE: &str = "edits = \"overwrite\"\n";

/// The last answers of a release.
struct KnownAnswers {
    by_path: Value,
    /// The secrets that the release handed out in [`team::begin`] and [`warehouse::begin`].
    credentials: Value,
    /// The offset in seconds that sets a clock to shortly after the answers.
    later_s: i64,
}

impl Release {
    fn file(self, name: &str) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(self.name).join(name)
    }

    fn known(self) -> KnownAnswers {
        let known = std::fs::read(self.file("answers.json")).unwrap();
        let known: Value = serde_json::from_slice(&known).unwrap();
        let later = known["clock_ms"].as_i64().unwrap() - i64::try_from(clock::now_ms()).unwrap();
        KnownAnswers {
            by_path: known["answers"].clone(),
            credentials: known["credentials"].clone(),
            later_s: later / 1000 + 5,
        }
    }
}

/// An address that refuses connections for as long as the socket lives.
fn gone_address() -> TcpSocket {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
    socket
}

fn tar(arguments: &[&str], dir: &Path) {
    let done = Command::new("tar").args(arguments).current_dir(dir).status().unwrap();
    assert!(done.success(), "tar {arguments:?}");
}

/// Three nodes at the addresses that are in their log. Only one such cluster can run on a machine at a time.
fn plan(addresses: [&str; 2], faketime: &Path) -> Cluster {
    Cluster::plan(3, |node| {
        node.address = Ipv4Addr::new(127, 80, 0, u8::try_from(node.id).unwrap());
        node.ports = [7_700, 7_701, 7_702];
        node.with_clock(faketime);
        node.more = shops(addresses);
    })
}

/// The channels of two Shopify stores.
fn shops(addresses: [&str; 2]) -> String {
    let shop = |(address, name): (&str, &str)| {
        format!(
            "\n[[channel]]\nname = \"{name}\"\nkind = \"shopify\"\nsecrets = [\"secret of {name}\"]\n\
         rate = {{ per_second = 20, burst = 10 }}\n\
         api = {{ base_url = \"http://{address}\", token = \"token of {name}\", version = \"2026-04\", \
         location_id = \"gid://shopify/Location/1\" }}\n"
        )
    };
    addresses.into_iter().zip(["south", "west"]).map(shop).collect()
}

/// Removes the fields, at any depth, for whose names `is_retained` returns false.
fn retain(response: &mut Value, is_kept: &impl Fn(&str) -> bool) {
    match response {
        Value::Object(fields) => {
            fields.retain(|name, _| is_kept(name));
            fields.values_mut().for_each(|field| retain(field, is_kept));
        }
        Value::Array(items) => items.iter_mut().for_each(|item| retain(item, is_kept)),
        _ => {}
    }
}

/// The names of the fields of an answer, at any depth.
fn field_names(response: &Value) -> BTreeSet<&str> {
    match response {
        Value::Object(fields) => {
            let inner = fields.values().flat_map(field_names);
            fields.keys().map(String::as_str).chain(inner).collect()
        }
        Value::Array(items) => items.iter().flat_map(field_names).collect(),
        _ => BTreeSet::new(),
    }
}

/// Waits for the addresses, which only one of all tests on this machine can use at a time.
async fn turn() -> TcpListener {
    loop {
        match TcpListener::bind("127.80.0.9:7700") {
            Err(error) if error.kind() == ErrorKind::AddrInUse => {
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
            bound => return bound.unwrap(),
        }
    }
}

/// Compares the answers of a node with those of a release. Fields that later releases added are left out.
async fn says(node: &Node, responses: &KnownAnswers) {
    for (path, response) in responses.by_path.as_object().unwrap() {
        let names = field_names(response);
        let mut present = node.get(path).await;
        retain(&mut present, &|name| names.contains(name));
        assert_eq!(&present, response, "{path} of node {}", node.id);
    }
}

/// Checks the modes of two shops that had `overwrite`. As a mere default, it would put a broken last unit back on sale.
async fn only_the_file_keeps_overwrite(node: &Node) {
    until_true("the file's mode is back", async || {
        node.get("/v1/channels/west").await["edits"] == "overwrite"
    })
    .await;
    let south = node.get("/v1/channels/south").await;
    assert_eq!(south["edits"], "ask", "{south}");
}

// A seller who upgrades has months of sales and counts in the ledger. If a quantity changes then, or three nodes
// disagree, nobody can say any more which number is right.
#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_of_release_0_1_are_upgraded_and_agree() {
    upgrade_three_nodes(RELEASE_0_1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_of_release_0_2_are_upgraded_and_agree() {
    upgrade_three_nodes(RELEASE_0_2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_of_release_0_3_are_upgraded_and_agree() {
    upgrade_three_nodes(RELEASE_0_3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_of_release_0_4_are_upgraded_and_agree() {
    upgrade_three_nodes(RELEASE_0_4).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_of_release_0_5_are_upgraded_and_agree() {
    upgrade_three_nodes(RELEASE_0_5).await;
}

/// Checks a node whose data lacks migrations. A 401 would lose the webhook of a shop whose secret it does not know yet.
async fn refuses_nothing_for_good(node: &Node, webhook: Webhook) {
    let unknown = Webhook { secret: "a later secret".into(), ..webhook };
    assert_eq!(node.webhook(&unknown).await.unwrap().status, 503);
    let stock = node.call("GET", "/v1/stock/MUG", None).await.unwrap_err();
    assert!(stock.contains("upgrading"), "{stock}");
}

async fn upgrade_three_nodes(release: Release) {
    let Some(faketime) = faketime() else { return };
    let _turn = turn().await;
    let (responses, gone) = (release.known(), gone_address());
    let stores = gone.local_addr().unwrap().to_string();
    let mut cluster = plan([stores.as_str(); 2], &faketime);
    for node in &mut cluster.nodes {
        node.more += OVERWRITE;
        let (packed, data) = (release.file("data.tgz"), format!("node-{}/data", node.id));
        tar(&["-xzf", packed.to_str().unwrap(), &data], node.dir.parent().unwrap());
        node.set_clock(responses.later_s);
    }
    // The first node accepts webhooks before there is a majority.
    cluster.nodes[0].start().await;
    let early = orders::create(LEFT + 100, "LEFT", 1);
    assert_eq!(cluster.nodes[0].webhook(&early).await.unwrap().status, 200);
    if release.name != RELEASE_0_5.name {
        refuses_nothing_for_good(&cluster.nodes[0], early).await;
    }
    for node in &mut cluster.nodes[1..] {
        node.start().await;
    }
    for node in &cluster.nodes {
        until_true("a node is ready", async || {
            let response = node.api("GET", "/readyz?leader", &[], "").await;
            response.is_ok_and(|response| response.status == 200)
        })
        .await;
    }
    for node in &cluster.nodes {
        says(node, &responses).await;
    }
    let nodes: Vec<&Node> = cluster.nodes.iter().collect();
    until_true("the order that was left over is committed, and the early one", async || {
        nodes[2].get("/v1/stock/LEFT").await["committed"] == 3
    })
    .await;
    if release.has_quota {
        until_true("the seat that was left over is reserved, and the earlier one", async || {
            nodes[2].get("/v1/stock/SEAT").await["reserved"] == 2
        })
        .await;
    }
    only_the_file_keeps_overwrite(nodes[0]).await;
    agree(&nodes).await;

    let sold = orders::create(LEFT + 200, "MUG", 1);
    assert_eq!(nodes[1].webhook(&sold).await.unwrap().status, 200);
    let committed = responses.by_path["/v1/stock/MUG"]["committed"].as_i64().unwrap();
    until_true("a new order is committed", async || {
        nodes[0].get("/v1/stock/MUG").await["committed"] == committed + 1
    })
    .await;
    if release.has_merchant {
        merchant::resume(nodes[0]).await;
    }
    if release.has_team {
        team::resume(nodes[0], &responses.credentials).await;
    }
    if release.has_warehouse {
        warehouse::resume(nodes[0], &responses.credentials["second_factor"], responses.later_s)
            .await;
    }
    assert_verified(&nodes).await;
}

async fn assert_verified(nodes: &[&Node]) {
    let verdict = until("all nodes report", async || {
        let verdict = nodes[0].try_get("/cluster/verify?wait_s=20").await?;
        let nodes = verdict["nodes"].as_array().unwrap();
        nodes.iter().all(|node| node["reported"] == true).then_some(verdict)
    })
    .await;
    assert_eq!(verdict["ok"], true, "{verdict}");
    for node in nodes {
        node.assert_no_damage();
    }
}

// If all disks are lost, only a backup is left, and it may be older than the program.
#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_release_0_1_is_restored() {
    restore_backup(RELEASE_0_1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_release_0_2_is_restored() {
    restore_backup(RELEASE_0_2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_release_0_3_is_restored() {
    restore_backup(RELEASE_0_3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_release_0_4_is_restored() {
    restore_backup(RELEASE_0_4).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_release_0_5_is_restored() {
    restore_backup(RELEASE_0_5).await;
}

async fn restore_backup(release: Release) {
    let Some(faketime) = faketime() else { return };
    // A restore is refused while a node responds at an address of the backup.
    let _turn = turn().await;
    let (responses, gone) = (release.known(), gone_address());
    let stores = gone.local_addr().unwrap().to_string();
    let mut cluster = Cluster::plan(1, |node| {
        node.with_clock(&faketime);
        node.set_clock(responses.later_s);
        node.more = shops([stores.as_str(); 2]) + OVERWRITE;
    });
    let node = &mut cluster.nodes[0];
    node.start().await;
    let url = format!("http://{}", node.admin().0);
    let mut restore = stockraft();
    restore.args(["cluster", "restore"]).arg(release.file("backup"));
    let done = restore.args(["--node", &url, "--token", TOKEN]).output().unwrap();
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    says(node, &responses).await;
    only_the_file_keeps_overwrite(node).await;
    let verdict = node.get("/cluster/verify").await;
    assert_eq!(verdict["ok"], true, "{verdict}");
}

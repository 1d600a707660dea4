//! Three nodes under traffic, each of which runs the old release or this build.

use std::path::PathBuf;
use std::process::Output;
use std::time::Duration;

use serde_json::{Value, json};
use testkit::book::{Book, Traffic, ledger};
use testkit::http::{Doors, Http};
use testkit::{Cluster, Node, TOKEN, until, until_true};

use crate::clerk::{Clerk, IN_QUOTAS, RECEIVED, RESERVED, RequestBook};

/// The words by which the old release names the cure when it meets newer data.
const CURE: &str = "install the release of the other nodes";
/// The words by which a node names the cure when a peer runs another release.
const SAME: &str = "install the same release on all nodes";
/// The pause between two orders of one sender.
const ORDER_PACE: Duration = Duration::from_millis(80);
/// Log entries that a node with a short log keeps behind its snapshot.
const KEEP_LOG: usize = 5;
/// More log entries than any test writes.
const WHOLE_LOG: usize = 50_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Release {
    /// The release that `tests/upgrade/run` names.
    Old,
    /// This build.
    New,
}

impl Release {
    pub(crate) fn program(self) -> PathBuf {
        match self {
            Self::Old => std::env::var_os("RELEASED").expect("run `make test-upgrade`").into(),
            Self::New => testkit::program(),
        }
    }

    /// Runs `stockraft cluster …` of this release against a node.
    pub(crate) async fn cluster_command(self, node: &Node, arguments: &[&str]) -> Output {
        let url = format!("http://{}", node.admin().0);
        let mut command = tokio::process::Command::new(self.program());
        command.arg("cluster").args(arguments).args(["--node", &url, "--token", TOKEN]);
        command.output().await.unwrap()
    }

    /// Runs `stockraft cluster verify` of this release against a node, until all nodes have reported.
    pub(crate) async fn verify(self, node: &Node) {
        until_true("all nodes report on their replicas", async || {
            let output = self.cluster_command(node, &["verify", "--output", "json"]).await;
            // There is no verdict while a leader is elected.
            let verdict: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
            for report in verdict["nodes"].as_array().into_iter().flatten() {
                let is_right = report["fault"].is_null() && report["differs"] == json!([]);
                assert!(is_right, "node {} says {verdict}", node.id);
            }
            output.status.success() && verdict["ok"] == true
        })
        .await;
    }
}

/// Gives a node the settings of these tests.
pub(crate) fn prepare(node: &mut Node, release: Release) {
    node.program = release.program();
    node.timing_ms = Some([250, 1_200]);
}

async fn set_quotas(node: &Node, units: i64) {
    let (path, body) = (format!("/v1/skus/{IN_QUOTAS}"), json!({ "escrow": { "max": units } }));
    until_true("the quotas are set", async || node.call("PUT", &path, Some(&body)).await.is_ok())
        .await;
    until_true("the quotas have their size", async || {
        node.get(&format!("/v1/stock/{IN_QUOTAS}")).await["escrowed"] == units
    })
    .await;
}

/// Posts a request that may be repeated, until it is answered 200.
async fn post(node: &Node, path: &str, body: &Value) {
    until_true(path, async || node.post(path, body).await.status == 200).await;
}

/// The senders of webhooks and of requests.
struct Senders {
    webhooks: Traffic,
    clerk: Clerk,
}

pub(crate) struct Fleet {
    pub(crate) cluster: Cluster,
    orders: Book,
    requests: RequestBook,
    senders: Option<Senders>,
}

impl Fleet {
    /// Founds a cluster of the old release, gives it stock and quotas, and starts the traffic. Its nodes always catch up
    /// by the log.
    pub(crate) async fn found() -> Self {
        Self::found_keeping(WHOLE_LOG).await
    }

    /// Like [`Self::found`], but each snapshot purges the log.
    pub(crate) async fn found_with_short_log() -> Self {
        Self::found_keeping(KEEP_LOG).await
    }

    async fn found_keeping(keep_log: usize) -> Self {
        let cluster = Cluster::start(3, |node| {
            prepare(node, Release::Old);
            node.raft = format!("keep_log = {keep_log}\n");
        })
        .await;
        let opening = [RECEIVED, RESERVED, IN_QUOTAS].map(|sku| {
            json!({ "id": sku, "kind": "receipt", "sku": sku, "quantity": 100_000, "reference": "opening" })
        });
        post(&cluster.nodes[0], "/v1/movements", &json!({ "movements": opening })).await;
        set_quotas(&cluster.nodes[0], 300).await;
        let (orders, requests) = (Book::default(), RequestBook::default());
        let public: Vec<_> = cluster.nodes.iter().map(Node::public).collect();
        let webhooks = Traffic::paced(&orders, &Doors::new(&public), 2, ORDER_PACE, &Http::new());
        let clerk = Clerk::start(&requests, cluster.nodes.iter().map(Node::admin).collect());
        let fleet = Self { cluster, orders, requests, senders: Some(Senders { webhooks, clerk }) };
        fleet.work().await;
        fleet
    }

    pub(crate) fn node(&self, n: usize) -> &Node {
        &self.cluster.nodes[n]
    }

    pub(crate) fn node_mut(&mut self, n: usize) -> &mut Node {
        &mut self.cluster.nodes[n]
    }

    pub(crate) async fn status(&self, n: usize) -> Value {
        self.node(n).get("/cluster/status").await
    }

    /// Waits until some more orders, receipts and reservations were acknowledged.
    pub(crate) async fn work(&self) {
        let Senders { webhooks, clerk } = self.senders.as_ref().expect("the traffic runs");
        tokio::join!(webhooks.more(10), clerk.more(KEEP_LOG));
    }

    /// Stops a node if it runs, and starts it with a release.
    pub(crate) async fn restart(&mut self, n: usize, release: Release) {
        let node = self.node_mut(n);
        if node.runs() {
            assert!(node.stop().await.success(), "{}", node.log());
        }
        node.program = release.program();
        node.start().await;
    }

    /// Waits until a node takes writes.
    pub(crate) async fn ready(&self, n: usize) {
        until_true("the node is ready", async || {
            let response = self.node(n).api("GET", "/readyz?leader", &[], "").await;
            response.is_ok_and(|response| response.status == 200)
        })
        .await;
    }

    /// Upgrades these nodes, which must be a majority, and lets the cluster work after the switch.
    pub(crate) async fn upgrade(&mut self, nodes: &[usize]) {
        for &n in nodes {
            self.restart(n, Release::New).await;
        }
        for &n in nodes {
            self.ready(n).await;
        }
        self.work().await;
    }

    /// Asserts that a node has no leader, names the cure in its status, and stores a webhook.
    pub(crate) async fn assert_waits(&self, n: usize) {
        let node = self.node(n);
        until_true("the node says what it waits for", async || {
            self.status(n).await["members"].to_string().contains(SAME)
        })
        .await;
        until_true("the node is not ready for writes", async || {
            node.api("GET", "/readyz?leader", &[], "").await.unwrap().status == 503
        })
        .await;
        let (book, door) = (Book::default(), Doors::new(&[node.public()]));
        let webhooks = Traffic::paced(&book, &door, 1, ORDER_PACE, &Http::new());
        webhooks.more(5).await;
        webhooks.stop().await;
        self.orders.take_in(&book);
    }

    /// Makes a node the leader.
    pub(crate) async fn lead(&self, n: usize) {
        until_true("the node leads", async || {
            let to = json!({ "to": self.node(n).id });
            let response = self.node(n).post("/cluster/transfer-leadership", &to).await;
            assert!(matches!(response.status, 200 | 409 | 503), "{}", response.text());
            self.status(n).await["role"] == "leader"
        })
        .await;
    }

    /// Has a node write a snapshot of all that it has applied. Returns the last index in it.
    pub(crate) async fn snapshot(&self, n: usize) -> u64 {
        let applied = self.status(n).await["applied"].as_u64().unwrap();
        post(self.node(n), "/cluster/snapshot", &json!({})).await;
        until("the snapshot is written", async || {
            self.status(n).await["snapshot"].as_u64().filter(|index| *index >= applied)
        })
        .await
    }

    /// Purges the short logs of the first two nodes, so that the third can only catch up by a snapshot. Returns an index
    /// that each of their snapshots covers.
    pub(crate) async fn leave_third_behind(&self) -> u64 {
        self.work().await;
        let index = self.snapshot(0).await.min(self.snapshot(1).await);
        self.work().await;
        index
    }

    /// Asks each node to verify the cluster.
    pub(crate) async fn verify(&self) {
        for node in &self.cluster.nodes {
            Release::New.verify(node).await;
        }
    }

    /// Starts the old release on a node that does not run. It must stop by itself and name the cure.
    pub(crate) async fn assert_old_release_stops(&mut self, n: usize) {
        let node = self.node_mut(n);
        let logged = node.log().len();
        node.program = Release::Old.program();
        node.spawn();
        until_true("the old release stops", async || node.has_ended()).await;
        let said = &node.log()[logged..];
        assert!(said.contains(CURE), "the old release does not say `{CURE}`, but:\n{said}");
    }

    /// Stops the traffic, takes the quotas back, and waits until all nodes have applied everything.
    pub(crate) async fn come_to_rest(&mut self) {
        if let Some(Senders { webhooks, clerk }) = self.senders.take() {
            tokio::join!(webhooks.stop(), clerk.stop());
        }
        // Quotas are refilled and returned in the background, which would change a ledger while it is read.
        set_quotas(self.node(0), 0).await;
        self.cluster.settle().await;
    }

    /// Compares the ledger of a node with the books of the senders, and returns it.
    pub(crate) async fn check_ledger(&self, node: &Node) -> Vec<Value> {
        self.orders.check(node).await;
        let lines = ledger(node).await;
        self.requests.check(&lines);
        lines
    }

    /// Ends a test: all replicas are equal, and the ledger has everything that was acknowledged exactly once. Returns
    /// the ledger of the third node, to which most happens.
    pub(crate) async fn finish(&mut self) -> Vec<Value> {
        self.work().await;
        self.come_to_rest().await;
        self.verify().await;
        self.check_ledger(self.node(2)).await
    }
}

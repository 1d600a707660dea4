//! Starts nodes that form one cluster.

use std::fmt::Write as _;
use std::ops::Deref;
use std::time::Duration;

use driver::{leader_of, try_found};
use serde_json::Value;

use super::http::Http;
use super::{Node, until, until_true};

/// Nodes of one cluster, once it is founded.
pub struct Cluster {
    /// The nodes, by id from 1.
    pub nodes: Vec<Node>,
    _dir: tempfile::TempDir,
}

impl Cluster {
    /// Plans `count` nodes without starting them; `adapt` changes each of them.
    pub fn plan(count: u64, mut adapt: impl FnMut(&mut Node)) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let nodes = (1..=count).map(|id| {
            let mut node = Node::new(id, dir.path().join(format!("node-{id}")));
            adapt(&mut node);
            node
        });
        Self { nodes: nodes.collect(), _dir: dir }
    }

    /// Starts all nodes and founds a cluster of them.
    pub async fn found(&mut self) {
        for node in &mut self.nodes {
            node.start().await;
        }
        found(&self.nodes.iter().collect::<Vec<_>>()).await;
    }

    /// Starts a cluster of `count` nodes.
    pub async fn start(count: u64, adapt: impl FnMut(&mut Node)) -> Self {
        let mut cluster = Self::plan(count, adapt);
        cluster.found().await;
        cluster
    }

    /// Starts a cluster for a benchmark: its nodes have these tables in place of the tests' channel.
    pub async fn with_tables(count: u64, tables: &str) -> Self {
        Self::start(count, |node| {
            node.timing_ms = Some([200, 800]);
            node.http = Http::patient(Duration::from_secs(30));
            node.channels = tables.into();
        })
        .await
    }

    /// The position of the leader in `nodes`, as the running nodes see it.
    pub async fn leader(&self) -> usize {
        let nodes: Vec<&driver::Node> = self.nodes.iter().map(Deref::deref).collect();
        until("some node leads", async || leader_of(&nodes).await).await
    }

    /// Waits until all inboxes are empty and all nodes are at the same index. All digests must be equal then.
    pub async fn settle(&self) {
        agree(&self.nodes.iter().collect::<Vec<_>>()).await;
    }
}

/// Timing for tests that ask only once and would fail if the leader changed: it does not change, however busy the
/// machine is.
pub fn steady(node: &mut Node) {
    node.timing_ms = Some([1_500, 6_000]);
}

/// Lets a node wait long for the bodies of webhooks: a busy machine needs time for tens of megabytes at once.
pub fn patient(node: &mut Node) {
    node.more += "[ingest]\nrequest_timeout = \"10m\"\n";
}

/// Founds a cluster of running nodes, and waits until each is ready.
pub async fn found(nodes: &[&Node]) {
    try_found(&nodes.iter().copied().map(Deref::deref).collect::<Vec<_>>()).await.unwrap();
    for node in nodes {
        until_true("a node is ready", async || {
            node.api("GET", "/readyz?leader", &[], "")
                .await
                .is_ok_and(|response| response.status == 200)
        })
        .await;
    }
}

/// Waits until nothing is on its way between the nodes. Their digests must be equal then.
pub async fn agree(nodes: &[&Node]) {
    let digests = until("all nodes are at one index with empty inboxes", async || {
        let mut statuses = Vec::new();
        for node in nodes {
            statuses.push(node.try_get("/cluster/status").await?);
        }
        let index = &statuses[0]["index"];
        let at_rest = |status: &Value| status["backlog"] == 0 && status["index"] == *index;
        statuses.iter().all(at_rest).then(|| {
            let digests = statuses.iter().map(|status| status["digest"].to_string());
            digests.collect::<Vec<_>>()
        })
    })
    .await;
    let equal = digests.iter().all(|digest| *digest == digests[0]);
    assert!(equal, "replicas differ: {digests:?}; {}", differences(nodes).await);
}

/// The differences between nodes that should be equal, to find their cause.
async fn differences(nodes: &[&Node]) -> String {
    let mut known: Vec<Vec<Value>> = Vec::new();
    for node in nodes {
        let mut lines = Vec::new();
        for mut stock in node.list("/v1/stock", 100).await {
            let path = format!("/v1/stock/{}/movements", stock["sku"].as_str().unwrap());
            stock.as_object_mut().unwrap().remove("as_of");
            lines.push(stock);
            lines.extend(node.list(&path, 1000).await.into_iter().rev());
        }
        lines.extend(node.list("/v1/topics/deliveries/dead", 100).await);
        lines.push(node.get("/cluster/status").await);
        known.push(lines);
    }
    let mut said = String::new();
    for (n, other) in known.iter().enumerate().skip(1) {
        let counts = (known[0].len(), other.len());
        writeln!(said, "\nfirst node and number {n}: {counts:?} lines").unwrap();
        for (one, other) in known[0].iter().zip(other).filter(|(one, other)| one != other).take(3) {
            writeln!(said, "  {one}\n  {other}").unwrap();
        }
    }
    said
}

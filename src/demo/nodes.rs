//! The demo's nodes: one process for each region. They are started, killed and queried as by an operator.

use std::path::Path;
use std::time::Duration;

use driver::http::Http;
use driver::{Node, Token, leader_of, try_found};
use rustix::process::Signal;
use serde_json::Value;

use super::shops::DemoShops;
use super::{BUFFER, DemoOptions, SIGNED};

/// The visitor's token.
const TOKEN: &str = "demo-token-0123456789abcdef";
/// The name and the secret of the demo's own token, which tells its changes from the visitor's.
pub(super) const SCRIPT: &str = "demo-script";
const SCRIPT_TOKEN: &str = "script-token-fedcba9876543210";
const TOKENS: [Token; 2] = [
    Token { name: SCRIPT, secret: SCRIPT_TOKEN, scopes: &["read", "write", "admin"] },
    Token { name: "demo", secret: TOKEN, scopes: &["read", "write", "admin"] },
];
/// A laptop may have little free disk. The console should soon know how fast products sell, and not ask for backups.
const SETTINGS: &str = r#"
[ingest]
min_free_disk = "64MiB"
[allocation]
measure_every = "30s"
[backup]
schedule = "0 3 * * *"
to = "backups"
"#;
/// How long a node may take to start, to answer and to end.
const PATIENCE: Duration = Duration::from_secs(30);

/// The policies in a node's config. Every shop offers all units of the signed T-shirt. All others are split.
fn policies(shops: &DemoShops) -> String {
    let each = |value: i64| {
        let sellers = shops.kinds().into_iter();
        let each = sellers.map(|(name, _)| format!("\"{name}\" = {value}"));
        each.collect::<Vec<_>>().join(", ")
    };
    format!(
        "\n[[policy]]\nsku = \"{SIGNED}\"\nmode = \"shared\"\n\
             \n[[policy]]\nsku = \"*\"\nmode = \"split\"\nweights = {{ {} }}\nbuffers = {{ {} }}\n",
        each(1),
        each(BUFFER)
    )
}

pub(super) struct Nodes {
    all: Vec<Node>,
    /// The node that was killed last.
    victim: Option<usize>,
}

impl Nodes {
    /// Starts a process for each region, and waits until all answer.
    pub(super) async fn start(
        options: &DemoOptions,
        dir: &Path,
        shops: &DemoShops,
    ) -> Result<Self, String> {
        let program = std::env::current_exe().map_err(|error| cannot_start(&error))?;
        let logging = ["STOCKRAFT_LOG", "STOCKRAFT_LOG_FORMAT"]
            .map(|name| std::env::var(name).ok().map(|value| (name.to_string(), value)));
        let mut nodes = Vec::new();
        for (n, region) in (0_u16..).zip(&options.regions) {
            let ports = [0, 1, 2].map(|offset| options.base_port.saturating_add(n * 10 + offset));
            let mut node = Node::plan(program.clone(), u64::from(n) + 1, dir.join(region), ports);
            node.region.clone_from(region);
            node.cluster = "demo";
            node.tokens = &TOKENS;
            node.timing_ms = Some([200, 800]);
            node.raft = "snapshot_every = 2000\nkeep_log = 500\n".into();
            node.channels = shops.config(&node.webhook_url(""), options);
            node.more = policies(shops) + SETTINGS;
            node.env.extend(logging.iter().flatten().cloned());
            node.patience = PATIENCE;
            node.http = Http::patient(PATIENCE);
            node.try_spawn().map_err(|error| format!("{}: {error}", node.dir.display()))?;
            nodes.push(node);
        }
        for node in &mut nodes {
            if node.wait_for_api().await.is_err() {
                let log = node.log();
                let last = log.lines().last().unwrap_or("it said nothing");
                return Err(format!("{} does not answer: {last}", node.region));
            }
        }
        Ok(Self { all: nodes, victim: None })
    }

    /// Creates a cluster of all nodes. The last one leads it, so that killing the leader spares the console of the first.
    pub(super) async fn found(&self) -> Result<(), String> {
        try_found(&self.all.iter().rev().collect::<Vec<_>>()).await
    }

    pub(super) fn count(&self) -> usize {
        self.all.len()
    }

    #[expect(clippy::indexing_slicing, reason = "n counts nodes, and there is at least one")]
    pub(super) fn node(&self, n: usize) -> &Node {
        &self.all[n]
    }

    pub(super) fn region(&self, n: usize) -> &str {
        &self.node(n).region
    }

    /// All nodes but the one that was killed last, which may be down or behind.
    pub(super) fn survivors(&self) -> impl DoubleEndedIterator<Item = &Node> {
        self.all
            .iter()
            .enumerate()
            .filter(move |(n, _)| Some(*n) != self.victim)
            .map(|(_, node)| node)
    }

    /// The node for the script's requests.
    pub(super) fn steady(&self) -> &Node {
        self.survivors().next_back().unwrap_or_else(|| self.node(0))
    }

    /// The region that was killed last.
    pub(super) fn victim(&self) -> Option<&str> {
        self.victim.map(|n| self.region(n))
    }

    /// Returns true if enough nodes run to commit a change.
    pub(super) fn has_majority(&self) -> bool {
        2 * self.all.iter().filter(|node| node.runs()).count() > self.count()
    }

    pub(super) async fn all_respond(&self) -> bool {
        for node in &self.all {
            if node.status().await.is_none() {
                return false;
            }
        }
        true
    }

    /// The URL of a node's console, with the visitor's token.
    pub(super) fn console(&self, n: usize) -> String {
        format!("http://{}/console/#token={TOKEN}", self.node(n).admin().0)
    }

    /// Sends a file to an address below `/v1/imports/`.
    pub(super) async fn import(&self, address: &str, file: &'static str) -> Result<(), String> {
        let (path, token) = (format!("/v1/imports/{address}"), format!("Bearer {SCRIPT_TOKEN}"));
        let response = self.steady().api("POST", &path, &[("authorization", &token)], file).await?;
        if response.status == 200 { Ok(()) } else { Err(format!("{path}: {}", response.text())) }
    }

    /// The environment variables for commands that talk to the first node.
    pub(super) fn exports(&self) -> String {
        let address = self.node(0).admin().0;
        format!(
            "  export STOCKRAFT_NODE=http://{address} STOCKRAFT_TOKEN={TOKEN}\n  \
             stockraft stock receive TEE-00 10"
        )
    }

    /// The status of the cluster by a node; `None` if it does not answer.
    pub(super) async fn status(&self, n: usize) -> Option<Value> {
        self.node(n).status().await
    }

    /// The nodes' reason why a shop shows less of a SKU than it should.
    pub(super) async fn why_not_raised(&self, shop: &str, sku: &str) -> Option<String> {
        let path = format!("/v1/explain/{shop}/{sku}");
        let explained = self.steady().call("GET", &path, None).await.ok()?;
        explained.get("not_raised")?.as_str().map(String::from)
    }

    /// Returns true once audits have verified every listing.
    pub(super) async fn are_listings_verified(&self) -> bool {
        let audits = self.steady().call("GET", "/v1/audits", None).await.unwrap_or_default();
        let verified = audits.pointer("/verification/verified");
        verified.is_some() && verified == audits.pointer("/verification/listings")
    }

    pub(super) async fn leader(&self) -> Option<usize> {
        leader_of(&self.all.iter().collect::<Vec<_>>()).await
    }

    /// Sends SIGKILL, so that the node cannot flush or hand over.
    pub(super) fn kill(&mut self, n: usize) {
        if let Some(node) = self.all.get_mut(n) {
            node.kill();
            self.victim = Some(n);
        }
    }

    pub(super) fn restart(&mut self, n: usize) -> Result<(), String> {
        self.all.get_mut(n).map_or(Ok(()), Node::try_spawn).map_err(|error| cannot_start(&error))
    }

    /// Sends SIGTERM to all nodes, and waits for their end. A node that does not end in time is killed.
    pub(super) async fn stop(mut self) {
        self.all.retain(|node| node.signal(Signal::TERM).is_ok());
        for node in &mut self.all {
            node.wait_for_end().await;
        }
    }
}

fn cannot_start(error: &std::io::Error) -> String {
    format!("cannot start a node: {error}")
}

/// Returns an error if the directory has the data of an earlier demo, because its shops no longer exist.
pub(super) fn refuse_earlier_demo(dir: &Path, regions: &[String]) -> Result<(), String> {
    let is_there = regions.iter().any(|region| dir.join(region).join("data").exists());
    let dir = dir.display();
    if is_there {
        return Err(format!(
            "{dir} holds an earlier demo, whose shops are gone. `rm -r {dir}` removes it; --dir names another folder."
        ));
    }
    Ok(())
}

//! The regions, and the measurements in them.

use std::time::{Duration, Instant};

use marketplace::load::{self, LoadPlan, LoadReport};
use marketplace::{ShopItem, ShopKind, ShopOptions};
use serde_json::json;
use testkit::certificates::certify;
use testkit::wan::Wan;
use testkit::{CHANNEL, Node, SECRET, found};
use tokio::runtime::Runtime;

use crate::Fallible;
use crate::probe::{Change, Probe};

/// One place for the client that queries the nodes and is close to all of them, and one for each region.
pub(crate) const PLACES: usize = 4;
/// Connections of the marketplaces of one region.
const CONNECTIONS: usize = 64;
/// Fewer than a node takes by default.
const CONNECTIONS_MAX: usize = 4_000;
/// The duration of the steady load in seconds.
const STEADY_S: usize = 10;
/// How long commits of the other regions are measured without load.
const REST: Duration = Duration::from_secs(5);
/// The timeout of each wait for the regions.
const PATIENCE: Duration = Duration::from_secs(600);

/// The results for one distance.
pub(crate) struct Measured {
    pub(crate) rows: Vec<Row>,
    /// Half of the webhooks that were committed in a second.
    pub(crate) half_load: u32,
}

pub(crate) struct Row {
    pub(crate) what: String,
    pub(crate) value: f64,
    pub(crate) unit: Unit,
}

/// The reference with which a value is compared.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unit {
    /// The time of a commit in milliseconds, compared with the round trip.
    Commit,
    /// Any other value, compared with the same value without distance.
    Other,
}

/// Runs all measurements at one distance. `half_load` sets the load of the measurement at half load. Without it, half
/// of the measured rate is used.
pub(crate) fn measure(
    wan: &Wan,
    round_trip: Duration,
    backlog: usize,
    half_load: Option<u32>,
) -> Fallible<Measured> {
    // Marketplaces run in the network of their region. A runtime must be dropped outside of any other runtime.
    let marketplaces = [1, 2].map(|region: usize| wan.places[region].runtime());
    let runtime = wan.places[0].runtime();
    wan.change(|(from, to), link| {
        link.cut = false;
        link.delay = if from == 0 || to == 0 { Duration::ZERO } else { round_trip / 2 };
    });
    std::thread::scope(|scope| {
        let inside = || {
            wan.places[0].enter();
            runtime.block_on(async {
                let mut regions = Regions::found(wan, &marketplaces).await?;
                regions.measure(backlog, half_load).await
            })
        };
        scope.spawn(inside).join().unwrap_or_else(|_| Err("the bench has ended early".into()))
    })
}

struct Regions<'a> {
    wan: &'a Wan,
    marketplaces: &'a [Runtime; 2],
    nodes: Vec<Node>,
    rows: Vec<Row>,
    /// Changes with each call, so that the webhooks of different calls differ.
    seed: u64,
    _dir: tempfile::TempDir,
}

impl<'a> Regions<'a> {
    /// Region 1 answers webhooks once they are on its disk. The others answer once they are committed, so the time of
    /// an answer is the time of the commit.
    async fn found(wan: &'a Wan, marketplaces: &'a [Runtime; 2]) -> Fallible<Self> {
        let dir = tempfile::tempdir()?;
        let certificates = dir.path().join("ca");
        certify(&certificates, &[1, 2, 3])?;
        let mut nodes = Vec::new();
        for id in 1..=3_u64 {
            let place = usize::try_from(id)?;
            let mut node = Node::new(id, dir.path().join(format!("node-{id}")));
            node.address = Wan::address(place);
            node.ports = [8080, 8081, 8082];
            node.network = Some(wan.places[place].clone());
            node.timing_ms = Some([500, 3000]);
            let path = |file: &str| certificates.join(file).display().to_string();
            node.more = format!(
                "[ingest]\nack = \"{}\"\nquorum_timeout = \"20s\"\n\
                 [peer_tls]\nca = \"{}\"\ncert = \"{}\"\nkey = \"{}\"\n",
                if id == 1 { "local" } else { "quorum" },
                path("ca.pem"),
                path(&format!("node-{id}.pem")),
                path(&format!("node-{id}.key")),
            );
            node.start().await;
            nodes.push(node);
        }
        found(&nodes.iter().collect::<Vec<_>>()).await;
        Ok(Self { wan, marketplaces, nodes, rows: Vec::new(), seed: 0, _dir: dir })
    }

    async fn measure(&mut self, backlog: usize, half_load: Option<u32>) -> Fallible<Measured> {
        let committed = self.throughput(backlog / 4).await?;
        let half_load = half_load.unwrap_or(committed / 2).max(1);
        self.steady(half_load).await?;
        self.backlog(backlog).await?;
        Ok(Measured { rows: std::mem::take(&mut self.rows), half_load })
    }

    fn row(&mut self, what: impl Into<String>, value: f64, unit: Unit) {
        self.rows.push(Row { what: what.into(), value, unit });
    }

    /// Region 1 leads and receives all webhooks.
    async fn throughput(&mut self, count: usize) -> Fallible<u32> {
        self.lead(1).await?;
        let before = self.metric(1, "applied_index").await?;
        let applied = self.applied().await?;
        let began = Instant::now();
        let plan = LoadPlan { connections: CONNECTIONS, per_second: None };
        let report = self.send(1, count, plan).await?;
        let answered = began.elapsed();
        self.all_apply(applied + float(count)).await?;
        let rate = float(count) / began.elapsed().as_secs_f64();
        let entries = self.metric(1, "applied_index").await? - before;
        self.row("webhooks answered a second", float(count) / answered.as_secs_f64(), Unit::Other);
        self.row("  p50 of the answer, ms", quantile_ms(&report, 0.5), Unit::Other);
        self.row("  p99 of the answer, ms", quantile_ms(&report, 0.99), Unit::Other);
        self.row("webhooks committed and applied everywhere a second", rate, Unit::Other);
        self.row("log entries for 1,000 of them", entries * 1000.0 / float(count), Unit::Other);
        #[expect(
            clippy::as_conversions,
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "a rate is far below the bounds"
        )]
        Ok(rate as u32)
    }

    /// Region 2 leads and receives webhooks at a steady rate. Its answers show when each was committed.
    async fn steady(&mut self, per_second: u32) -> Fallible<()> {
        self.lead(2).await?;
        let a_second = usize::try_from(per_second)?;
        // Each connection waits for a commit. With fewer connections, a slow second would delay all that follow.
        let connections = a_second.clamp(CONNECTIONS, CONNECTIONS_MAX);
        let plan = LoadPlan { connections, per_second: Some(per_second) };
        // Warm up first: the connections between the nodes are new to this leader, and slow at first.
        self.send(2, a_second * 3, plan).await?;
        let report = self.send(2, a_second * STEADY_S, plan).await?;
        let what = "a commit at half load, where the leader is";
        self.row(format!("{what}: p50, ms"), quantile_ms(&report, 0.5), Unit::Commit);
        self.row(format!("{what}: p99, ms"), quantile_ms(&report, 0.99), Unit::Commit);
        Ok(())
    }

    /// Region 1 is cut off while its marketplaces sell, and is then connected again. Region 2 leads.
    async fn backlog(&mut self, count: usize) -> Fallible<()> {
        let others = [
            ("a sale where the leader is", Change::Sale, self.nodes[1].public()),
            ("a sale in the third region", Change::Sale, self.nodes[2].public()),
            ("a command where the leader is", Change::Command, self.nodes[1].admin()),
            ("a command in the third region", Change::Command, self.nodes[2].admin()),
            ("a command in the region with the backlog", Change::Command, self.nodes[0].admin()),
        ];
        let start = || others.map(|(_, change, to)| Probe::start(change, to));
        let probes = start();
        tokio::time::sleep(REST).await;
        let mut at_rest = Vec::new();
        for probe in probes {
            at_rest.push(probe.end().await?);
        }
        self.cut(true);
        let applied = self.applied().await?;
        let plan = LoadPlan { connections: CONNECTIONS, per_second: None };
        self.send(1, count, plan).await?;
        self.cut(false);
        let began = Instant::now();
        // No command can reach the leader until the regions are connected again.
        while !self.nodes[0]
            .api("GET", "/readyz?leader", &[], "")
            .await
            .is_ok_and(|a| a.status == 200)
        {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        let probes = start();
        self.all_apply(applied + float(count)).await?;
        let took = began.elapsed().as_secs_f64();
        self.row(format!("{count} webhooks after an outage: committed in, s"), took, Unit::Other);
        for ((what, ..), (probe, rest)) in others.into_iter().zip(probes.into_iter().zip(at_rest)) {
            let busy = probe.end().await?;
            self.row(format!("{what}, at rest: p50, ms"), rest[0], Unit::Commit);
            self.row("  during the backlog: p50, ms", busy[0], Unit::Commit);
            self.row("  during the backlog: p90, ms", busy[1], Unit::Commit);
        }
        Ok(())
    }

    /// Cuts region 1 off from the others, or connects it again.
    fn cut(&self, is_cut: bool) {
        self.wan.change(|(from, to), link| {
            link.cut = is_cut && from != 0 && to != 0 && (from == 1 || to == 1);
        });
    }

    /// Lets the marketplaces of region 1 or 2 send distinct orders to its node.
    async fn send(&mut self, region: usize, count: usize, plan: LoadPlan) -> Fallible<LoadReport> {
        self.seed += 1;
        let item = |n: u64| ShopItem {
            sku: format!("TEE-{n:03}"),
            listing: 9_007_199_254_741_000 + n,
            units: 0,
        };
        let options = ShopOptions {
            secret: SECRET.into(),
            seed: self.seed,
            items: (0..100).map(item).collect(),
            ..ShopOptions::new(CHANNEL, ShopKind::Shopify)
        };
        let url = format!("http://{}:8080/webhooks/{CHANNEL}", Wan::address(region));
        let deliveries = load::prebuild(&options, count)?;
        let requests = load::sign_all(&deliveries, &url, SECRET)?;
        drop(deliveries);
        let sent = async move { load::send(&url, requests, plan).await };
        let report = self.marketplaces[region - 1].spawn(sent).await??;
        if report.accepted() != u64::try_from(count)? {
            return Err(format!("{count} were sent, and answered: {:?}", report.by_status).into());
        }
        Ok(report)
    }

    async fn lead(&self, id: u64) -> Fallible<()> {
        let began = Instant::now();
        while began.elapsed() < PATIENCE {
            let to = json!({ "to": id });
            let response = self.nodes[0].post("/cluster/transfer-leadership", &to).await;
            if response.status == 200 {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        Err(format!("node {id} does not lead").into())
    }

    /// The number of deliveries that the slowest replica has applied.
    async fn applied(&self) -> Fallible<f64> {
        let mut least = f64::MAX;
        for id in 1..=3 {
            least = least.min(self.metric(id, "deliveries_applied_total").await?);
        }
        Ok(least)
    }

    async fn all_apply(&self, count: f64) -> Fallible<()> {
        let began = Instant::now();
        while self.applied().await? < count {
            if began.elapsed() > PATIENCE {
                return Err(format!("{count} deliveries were not applied in time").into());
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(())
    }

    async fn metric(&self, id: usize, name: &str) -> Fallible<f64> {
        let response = self.nodes[id - 1].send("GET", "/metrics", None).await?;
        let text = response.text();
        let name = format!("stockraft_{name} ");
        let value = text.lines().find_map(|line| line.strip_prefix(name.as_str()));
        Ok(value.ok_or_else(|| format!("no metric {name}"))?.parse()?)
    }
}

fn quantile_ms(report: &LoadReport, quantile: f64) -> f64 {
    let us = report.latency_us.value_at_quantile(quantile);
    u32::try_from(us).map_or(f64::MAX, f64::from) / 1000.0
}

fn float(count: usize) -> f64 {
    u32::try_from(count).map_or(f64::MAX, f64::from)
}

//! Measures how a node with a large state affects its clients:
//!
//! 1. How soon is the node ready after a restart, and how much memory does it use then?
//! 2. How long do webhooks and commits wait while the node writes a snapshot?
//! 3. How much more processor time does a webhook take than on a small node?
//! 4. How long do clients wait while another node catches up by snapshot?
//!
//! Run it with `make bench-scale`. A number as argument sets how many orders the state has, and how many SKUs in each
//! of four locations. The state is made by commands through the node's own log, so its history has the real length.
//! With the argument `year`, it runs the module of that name instead.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use crate::goods::{Goods, LOCATIONS, SHOP, listing, sku};
use cluster::{Raft, codec};
use config::Config;
use marketplace::load::{self, LoadPlan, LoadReport};
use marketplace::{ShopItem, ShopKind, ShopOptions};
use runtime::clock;
use runtime::http::retry_after_ms;
use serde_json::Value;
use testkit::http::Http;
use testkit::{Node, write_private};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::{Fallible, year};

const SIZE: u64 = 20_000;
/// The SKUs of the node whose processor time is the baseline, and the webhooks of one such measurement.
const SMALL: u64 = 10_000;
const BURST: u32 = 20_000;
const SECRET: &str = "hush_bench_0123456789abcdef";
/// The number of orders in a segment while the state is made.
const SEGMENT: u64 = 2_000;
/// Webhooks a second during the measurements, which a machine can take while it also runs the nodes and the load.
const RATE: u32 = 100;
pub(crate) const PROPOSE: Duration = Duration::from_secs(60);
/// How long a client keeps trying if the node tells it to come back later.
const PATIENCE: Duration = Duration::from_secs(60);
/// How long a node may take until it is ready.
const START: Duration = Duration::from_secs(120);

pub(crate) fn main() -> Fallible<()> {
    let arguments: Vec<String> = std::env::args().collect();
    let is_year = arguments.iter().any(|argument| argument == "year");
    let size = arguments.iter().find_map(|argument| argument.parse().ok());
    let size = size.unwrap_or(if is_year { year::DAYS } else { SIZE });
    let runtime = tokio::runtime::Runtime::new()?;
    if let Some(at) = arguments.iter().position(|argument| argument == "--build") {
        let config = Path::new(arguments.get(at + 1).ok_or("--build names no file")?);
        if is_year {
            return year::build(&runtime, config, size);
        }
        let goods = Goods { skus: size, is_shipped: false };
        return runtime.block_on(build(config, async |raft: &Raft| fill(raft, goods).await));
    }
    if is_year {
        return year::run(&runtime, size);
    }
    println!("{size} SKUs in {} locations each, {size} orders, {size} keys", LOCATIONS.len());
    let dir = tempfile::tempdir()?;
    let mut first = filled(dir.path(), size)?;
    let mut small = filled(&dir.path().join("small"), SMALL)?;
    runtime.block_on(async {
        println!("\n1. a restart");
        let began = Instant::now();
        first.spawn();
        answers(&first, "/readyz").await?;
        let took = began.elapsed().as_secs_f64();
        println!("  ready after {took:.1} s with {} MiB in memory", first.memory("VmRSS") >> 10);
        println!("\n2. a snapshot under {RATE} webhooks a second");
        let (quiet, ()) = watched(&first, sleep(Duration::from_secs(10))).await?;
        println!("  without it: {quiet}");
        let (busy, took) = watched(&first, snapshot(&first)).await?;
        println!(
            "  meanwhile:  {busy}\n  built in {:.1} s, {} MiB in memory",
            took?,
            first.memory("VmRSS") >> 10
        );
        println!("\n3. processor time for a webhook, to that with {SMALL} SKUs");
        small.spawn();
        answers(&small, "/readyz").await?;
        for _ in 0..3 {
            let (large, small) = (cost(&first, size).await?, cost(&small, SMALL).await?);
            println!("  {:.2}: {large:.0} µs, {small:.0} µs", large / small);
        }
        drop(small);
        println!("\n4. a node catches up by snapshot, under {RATE} webhooks a second");
        let mut second = plan(dir.path(), 2);
        second.spawn();
        let (busy, took) = watched(&first, join(&first, &second)).await?;
        println!("  meanwhile:  {busy}\n  there after {:.1} s", took?);
        Ok(())
    })
}

/// A stopped node with so many SKUs and orders.
fn filled(dir: &Path, size: u64) -> Fallible<Node> {
    built_by_child(plan(dir, 1), &[&size.to_string()])
}

/// Runs this program with `--build` and these arguments, to make the data of a stopped node.
pub(crate) fn built_by_child(node: Node, arguments: &[&str]) -> Fallible<Node> {
    let config = node.dir.join("node.toml");
    write_private(&config, &node.config());
    // Make the state in a process of its own, so that nothing of it remains in the memory of this one.
    let mut builder = Command::new(std::env::current_exe()?);
    let built = builder.arg("--build").arg(config).args(arguments).status()?;
    if built.success() { Ok(node) } else { Err("the state was not made".into()) }
}

/// The microseconds of processor time that a node takes for an order of any of its SKUs.
async fn cost(node: &Node, skus: u64) -> Fallible<f64> {
    let (url, first) = (node.webhook_url(SHOP), clock::now_ms());
    let numbers = (first..first + u64::from(BURST)).map(|n| n * 7_919 % skus);
    let requests = load::prebuild(&store(numbers), usize::try_from(BURST)?)?;
    let requests = load::sign_all(&requests, &url, SECRET)?;
    let before = node.processor_seconds();
    load::send(&url, requests, LoadPlan { connections: 64, per_second: None }).await?;
    sleep(Duration::from_secs(1)).await;
    Ok((node.processor_seconds() - before) * 1e6 / f64::from(BURST))
}

/// Receives the goods, and places an order for each SKU.
async fn fill(raft: &Raft, goods: Goods) -> Fallible<()> {
    receive(raft, goods).await?;
    for (sequence, first) in (1..).zip((0..goods.skus).step_by(usize::try_from(SEGMENT)?)) {
        let orders = SEGMENT.min(goods.skus - first);
        let segment = goods.segment(sequence, first, orders, clock::now_ms());
        raft.propose(codec::encode(&segment), PROPOSE).await?;
    }
    Ok(())
}

pub(crate) async fn receive(raft: &Raft, goods: Goods) -> Fallible<()> {
    for command in goods.receipts() {
        raft.propose(codec::encode(&command), PROPOSE).await?;
    }
    Ok(())
}

/// Makes the state with `commit`, and writes a snapshot of it.
pub(crate) async fn build(
    path: &Path,
    commit: impl AsyncFnOnce(&Raft) -> Fallible<()>,
) -> Fallible<()> {
    let began = Instant::now();
    let config = Config::load(path)?;
    // The node runs in this process. `api` only sends requests to it.
    let mut api = Node::new(1, path.parent().ok_or("the config is in no folder")?.into());
    api.ports[1] = config.listen.admin.port();
    let node = server::Node::start(config).await?;
    let raft = node.raft().clone();
    let (stop, mut stopped) = watch::channel(());
    let running = tokio::spawn(node.run(async move {
        let _ = stopped.changed().await;
    }));
    api.call("POST", "/cluster/init", None).await?;
    answers(&api, "/readyz").await?;
    commit(&raft).await?;
    raft.snapshot().await?;
    drop(raft);
    stop.send_replace(());
    running.await??;
    println!("  made in {:.1} s", began.elapsed().as_secs_f64());
    Ok(())
}

/// Requests a snapshot and waits until it is written. Returns the seconds that this took.
async fn snapshot(node: &Node) -> Fallible<f64> {
    let began = Instant::now();
    ask(node, "/cluster/snapshot", None).await?;
    Ok(began.elapsed().as_secs_f64())
}

/// Adds an empty node and waits until it has caught up. Returns the seconds that this took.
async fn join(leader: &Node, node: &Node) -> Fallible<f64> {
    answers(node, "/healthz").await?;
    let began = Instant::now();
    ask(leader, "/cluster/members", Some(&node.member())).await?;
    answers(node, "/readyz").await?;
    Ok(began.elapsed().as_secs_f64())
}

/// Posts a request, and tries again when the node says so, as real clients do. The waiting time counts.
async fn ask(node: &Node, path: &str, body: Option<&Value>) -> Fallible<()> {
    let until = Instant::now() + PATIENCE;
    loop {
        let response = node.send("POST", path, body).await?;
        match retry_after_ms(&response.headers, clock::now_ms()) {
            _ if (200..300).contains(&response.status) => return Ok(()),
            Some(ms) if Instant::now() < until => sleep(Duration::from_millis(ms)).await,
            _ => return Err(format!("{path}: {}: {}", response.status, response.text()).into()),
        }
    }
}

/// The waiting times of the clients.
struct Waited {
    webhooks: LoadReport,
    commits: Vec<Duration>,
}

impl std::fmt::Display for Waited {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let ms = |us: u64| u32::try_from(us).map_or(f64::NAN, f64::from) / 1_000.0;
        let latency = &self.webhooks.latency_us;
        let (middle, late, slowest) =
            (latency.value_at_quantile(0.5), latency.value_at_quantile(0.99), latency.max());
        let refused = self.webhooks.by_status.values().sum::<u64>() - self.webhooks.accepted();
        let commit = self.commits.iter().max().copied().unwrap_or_default();
        write!(
            f,
            "answers p50 {:.1} ms, p99 {:.1} ms, the slowest of {} {:.0} ms, refused {refused}; \
             the slowest of {} commits {:.0} ms",
            ms(middle),
            ms(late),
            latency.len(),
            ms(slowest),
            self.commits.len(),
            commit.as_secs_f64() * 1_000.0,
        )
    }
}

/// Sends webhooks and movements to a node while `work` runs, and for one second after it.
async fn watched<T>(node: &Node, work: impl Future<Output = T>) -> Fallible<(Waited, T)> {
    let (done, over) = watch::channel(false);
    let work = async {
        let result = work.await;
        sleep(Duration::from_secs(1)).await;
        done.send_replace(true);
        result
    };
    let (webhooks, commits, result) =
        tokio::join!(webhooks(node, over.clone()), commits(node, over), work);
    Ok((Waited { webhooks: webhooks?, commits: commits? }, result))
}

async fn webhooks(node: &Node, over: watch::Receiver<bool>) -> Fallible<LoadReport> {
    let url = node.webhook_url(SHOP);
    let mut total: Option<LoadReport> = None;
    while !*over.borrow() {
        let options = store(0..100);
        let requests = load::prebuild(&options, usize::try_from(RATE)?)?;
        let requests = load::sign_all(&requests, &url, SECRET)?;
        let plan = LoadPlan { connections: 16, per_second: Some(RATE) };
        let report = load::send(&url, requests, plan).await?;
        match &mut total {
            None => total = Some(report),
            Some(total) => {
                total.latency_us.add(&report.latency_us)?;
                for (status, count) in report.by_status {
                    *total.by_status.entry(status).or_default() += count;
                }
            }
        }
    }
    total.ok_or_else(|| "nothing was sent".into())
}

/// Books one movement after the other, and returns how long each took to be applied.
async fn commits(node: &Node, over: watch::Receiver<bool>) -> Fallible<Vec<Duration>> {
    let mut took = Vec::new();
    while !*over.borrow() {
        let movement = serde_json::json!({ "movements": [{
            "id": format!("{}", clock::now_ms()), "kind": "adjustment", "sku": sku(1),
            "location": LOCATIONS[1], "quantity": 1,
        }] });
        let began = Instant::now();
        ask(node, "/v1/movements", Some(&movement)).await?;
        took.push(began.elapsed());
        sleep(Duration::from_millis(5)).await;
    }
    Ok(took)
}

fn store(numbers: impl Iterator<Item = u64>) -> ShopOptions {
    let item = |n: u64| ShopItem {
        sku: sku(n),
        listing: listing(n).parse().unwrap_or_default(),
        units: 0,
    };
    let items = numbers.map(item).collect();
    ShopOptions {
        secret: SECRET.into(),
        seed: clock::now_ms(),
        items,
        ..ShopOptions::new(SHOP, ShopKind::Shopify)
    }
}

/// A node that keeps little of its log, so that a new one must catch up by snapshot.
pub(crate) fn plan(dir: &Path, id: u64) -> Node {
    let mut node = Node::new(id, dir.join(id.to_string()));
    node.timing_ms = None;
    node.http = Http::patient(Duration::from_secs(30));
    node.raft = "keep_log = 8\n".into();
    node.channels = format!(
        "[[channel]]\nname = \"{SHOP}\"\nkind = \"shopify\"\nsecrets = [\"{SECRET}\"]\nlocation = \"{}\"\n",
        LOCATIONS[0]
    );
    node.more = "[ready]\nmax_lag = 20\n".into();
    node
}

/// Waits until a node answers a path with a success.
pub(crate) async fn answers(node: &Node, path: &str) -> Fallible<()> {
    let deadline = Instant::now() + START;
    while let Err(error) = node.call("GET", path, None).await {
        if Instant::now() > deadline {
            return Err(format!("{error}\n{}", node.log()).into());
        }
        sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}

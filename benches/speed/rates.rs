//! Answers how fast a node is, in ratios of one run, because machines differ and are noisy:
//!
//! 1. What does durability cost? The benchmark counts the webhooks a second that one node stores, syncs and answers. It compares
//!    them with a bare hyper server that verifies the HMAC and stores nothing.
//! 2. What does replication cost? It counts the webhooks a second that three nodes have applied, from the first one to the last replica.
//! 3. What do the guarantees of a queue cost? It counts messages a second that are published, and that are leased and
//!    acknowledged. It compares one node with Redis Streams, and three nodes with NATS and etcd, as far as these are installed.
//! 4. What do `stock.changed` and `orders.changed` cost? It counts applied webhooks and imported rows a second, with and without
//!    these topics. Only the argument `messages` runs this part.
//!
//! Run it with `make bench`. `webhooks` or `topics` as an argument runs one part. Each server is a process of its own. The load
//! comes from this process and shares the machine with them.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use marketplace::ShopOptions;
use marketplace::load::{self, LoadPlan, LoadReport};
use testkit::follower::TOPICS;
use testkit::{Cluster, Node, TOKEN, stockraft};

use crate::orders::{SECRET, store};
use crate::workers::{BODY_BYTES, Producer, Worker, publish, work};
use crate::{Fallible, bare, etcd, nats, ours, redis};

const CONNECTIONS: usize = 64;
const ROUNDS: u64 = 3;
const WEBHOOKS: u32 = 45_000;
const ROWS: u32 = 100_000;
const WARM_UP_BYTES: usize = 34 << 20;
/// Messages in one batch, and in a round.
const BATCHES: [(usize, usize); 2] = [(1, 10_000), (100, 50_000)];

const BARE: &str = "bare hyper with HMAC";
const ONE: &str = "stockraft, one node";
const THREE: &str = "stockraft, three nodes";
const REDIS: &str = "redis-server: one copy, synced";
const NATS: &str = "nats-server: three copies, not synced";
const ETCD: &str = "etcd by JSON: three copies, synced";
const PUBLISHING: &str = "with the topics of the ledger";
const SILENT: &str = "without them";
const ANSWERED: &str = "webhooks";

/// The systems that are compared.
const PAIRS: [(&str, &str); 6] =
    [(ONE, BARE), (THREE, BARE), (ONE, REDIS), (THREE, NATS), (THREE, ETCD), (PUBLISHING, SILENT)];

/// The rates of a system at one kind of work, by round.
struct Series {
    system: &'static str,
    work: String,
    rates: Vec<f64>,
}

#[derive(Default)]
struct Figures(Vec<Series>);

pub(crate) fn main() -> Fallible<()> {
    let (runtime, has) =
        (tokio::runtime::Runtime::new()?, |word| std::env::args().any(|of| of == word));
    if has("--bare") {
        return runtime.block_on(bare::serve());
    }
    let mut figures = Figures::default();
    for round in 1..=ROUNDS {
        eprintln!("round {round} of {ROUNDS}");
        if has("messages") {
            runtime.block_on(figures.messages(round))?;
            continue;
        }
        if !has("topics") {
            runtime.block_on(figures.webhooks(round))?;
        }
        if !has("webhooks") {
            runtime.block_on(figures.topics())?;
        }
    }
    figures.print();
    if !has("webhooks") && !has("messages") {
        for peer in [REDIS, NATS, ETCD] {
            if figures.0.iter().all(|series| series.system != peer) {
                println!("not installed: {peer}");
            }
        }
    }
    Ok(())
}

impl Figures {
    fn note(&mut self, system: &'static str, work: &str, rate: f64) {
        match self.0.iter_mut().find(|series| series.system == system && series.work == work) {
            Some(series) => series.rates.push(rate),
            None => self.0.push(Series { system, work: work.into(), rates: vec![rate] }),
        }
    }

    fn print(&self) {
        println!(
            "{CONNECTIONS} connections, messages of {BODY_BYTES} bytes: median (least to most) of {ROUNDS} rounds"
        );
        for (system, yardstick) in PAIRS {
            for series in self.0.iter().filter(|series| series.system == yardstick) {
                let Some(ours) =
                    self.0.iter().find(|it| it.system == system && it.work == series.work)
                else {
                    continue;
                };
                let ratios =
                    ours.rates.iter().zip(&series.rates).map(|(ours, theirs)| ours / theirs);
                println!(
                    "{:<24} {:<18} {system} ÷ {yardstick}",
                    spread(ratios.collect(), 3),
                    series.work
                );
            }
        }
        println!("\neach second");
        for Series { system, work, rates } in &self.0 {
            println!("{:<28} {work:<18} {system}", spread(rates.clone(), 0));
        }
    }

    async fn webhooks(&mut self, round: u64) -> Fallible<()> {
        let mut bare = Command::new(std::env::current_exe()?);
        let mut bare = bare.arg("--bare").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let stdout = bare.stdout.take().ok_or("no stdout")?;
        let address = BufReader::new(stdout).lines().next().ok_or("no address")??;
        let began = send(&[format!("http://{address}/webhooks/bench")], round).await?;
        self.note(BARE, ANSWERED, f64::from(WEBHOOKS) / began.elapsed().as_secs_f64());
        drop(bare.stdin.take());
        bare.wait()?;
        for (count, system) in [(1, ONE), (3, THREE)] {
            let cluster = warm_cluster(count, &channel()).await?;
            let urls: Vec<_> = cluster.nodes.iter().map(|node| node.webhook_url("bench")).collect();
            let began = send(&urls, round).await?;
            if count > 1 {
                for node in &cluster.nodes {
                    applied(node).await?;
                }
            }
            self.note(system, ANSWERED, f64::from(WEBHOOKS) / began.elapsed().as_secs_f64());
        }
        Ok(())
    }

    async fn messages(&mut self, round: u64) -> Fallible<()> {
        for system in [SILENT, PUBLISHING] {
            let cluster = warm_cluster(1, &channel()).await?;
            let node = &cluster.nodes[0];
            if system == SILENT {
                for topic in TOPICS {
                    node.call("DELETE", &format!("/v1/topics/{topic}"), None).await?;
                }
            }
            let began = send(&[node.webhook_url("bench")], round).await?;
            applied(node).await?;
            self.note(system, ANSWERED, f64::from(WEBHOOKS) / began.elapsed().as_secs_f64());
            self.note(system, "imported rows", f64::from(ROWS) / import(node)?.as_secs_f64());
        }
        Ok(())
    }

    async fn topics(&mut self) -> Fallible<()> {
        let dir = tempfile::tempdir()?;
        if let Some(server) = redis::Server::start(dir.path()).await? {
            self.finished(REDIS, server.connections(CONNECTIONS).await?).await?;
        }
        for (count, system) in [(1, ONE), (3, THREE)] {
            let cluster = warm_cluster(count, "").await?;
            self.finished(system, ours::connections(&cluster, "bench", CONNECTIONS).await?).await?;
        }
        if let Some((_servers, mut connections)) = nats::start(dir.path(), CONNECTIONS).await? {
            self.published(NATS, &mut connections).await?;
        }
        if let Some((_servers, mut connections)) = etcd::start(dir.path(), CONNECTIONS).await? {
            self.published(ETCD, &mut connections).await?;
        }
        Ok(())
    }

    async fn published(
        &mut self,
        system: &'static str,
        all: &mut Vec<impl Producer>,
    ) -> Fallible<()> {
        for (batch, count) in BATCHES {
            self.note(system, &format!("published by {batch}"), publish(all, batch, count).await?);
        }
        Ok(())
    }

    async fn finished(&mut self, system: &'static str, mut all: Vec<impl Worker>) -> Fallible<()> {
        self.published(system, &mut all).await?;
        for (batch, count) in BATCHES {
            self.note(system, &format!("finished by {batch}"), work(&mut all, batch, count).await?);
        }
        Ok(())
    }
}

fn channel() -> String {
    format!("[[channel]]\nname = \"bench\"\nkind = \"shopify\"\nsecrets = [\"{SECRET}\"]\n")
}

/// Imports a file of new SKUs, and returns the time of its preview and import.
fn import(node: &Node) -> Fallible<Duration> {
    let rows: Vec<String> = (0..ROWS).map(|n| format!("SKU-{n:07},{}", 1 + n % 90)).collect();
    let path = node.dir.join("levels.csv");
    std::fs::write(&path, format!("sku,on_hand\n{}\n", rows.join("\n")))?;
    let url = format!("http://127.0.0.1:{}", node.ports[1]);
    let mut command = stockraft();
    command.args(["stock", "import"]).arg(path);
    command.args(["--yes", "--token", TOKEN, "--node", &url]);
    let began = Instant::now();
    let output = command.output()?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned().into());
    }
    Ok(began.elapsed())
}

/// Starts a cluster whose memory for new bodies is full. Otherwise a short run would write none to sled.
async fn warm_cluster(nodes: u64, tables: &str) -> Fallible<Cluster> {
    let cluster = Cluster::with_tables(nodes, tables).await;
    let mut all = ours::connections(&cluster, "warm-up", cluster.nodes.len()).await?;
    publish(&mut all, 100, WARM_UP_BYTES / BODY_BYTES).await?;
    Ok(cluster)
}

fn spread(mut values: Vec<f64>, digits: usize) -> String {
    values.sort_by(f64::total_cmp);
    let [least, median, most] = [0, values.len() / 2, values.len() - 1].map(|n| values[n]);
    format!("{median:.digits$} ({least:.digits$} to {most:.digits$})")
}

/// Sends distinct signed orders, divided among some addresses. Returns when the first was sent.
async fn send(urls: &[String], round: u64) -> Fallible<Instant> {
    let mut sends = Vec::new();
    for (n, url) in (0_u64..).zip(urls) {
        let options = ShopOptions { seed: round * 1000 + n, ..store() };
        let deliveries = load::prebuild(&options, usize::try_from(WEBHOOKS)? / urls.len())?;
        let plan = LoadPlan { connections: CONNECTIONS / urls.len(), per_second: None };
        sends.push(load::send(url, load::sign_all(&deliveries, url, SECRET)?, plan));
    }
    let began = Instant::now();
    let reports = futures::future::try_join_all(sends).await?;
    let accepted: u64 = reports.iter().map(LoadReport::accepted).sum();
    if accepted == u64::from(WEBHOOKS) {
        Ok(began)
    } else {
        Err(format!("only {accepted} were accepted").into())
    }
}

/// Waits until a node has applied all webhooks, of which each publishes one message. The metrics and the status would
/// take processor time from what is measured.
async fn applied(node: &Node) -> Fallible<()> {
    let deadline = Instant::now() + Duration::from_secs(120);
    while node.call("GET", "/v1/topics/orders.created", None).await?["published"] != WEBHOOKS {
        if Instant::now() > deadline {
            return Err("the webhooks were not applied in time".into());
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}

//! Measures how much of the stock the shops offer. Three nodes push quantities to one simulated marketplace of each
//! kind, over real sockets, while customers buy for ten minutes. The oracle compares the offers with the
//! marketplaces' own orders. A plain hub serves the same customers for comparison: it sets the newest target at each
//! event and never reads.
//!
//! `cargo bench --bench offers -- [MINUTES] [SALES A SECOND ...] [none|late|limits ...]`. The rows of one hardship run
//! side by side, each with nodes of its own, for that many minutes plus two. With `late`, the webhooks of `WooCommerce`
//! wait for a queue that runs once a minute. With `limits`, shops have the call limits of the real services, and no
//! figure must be reached. By default all three run.

#![expect(clippy::indexing_slicing, reason = "a bench may end when something is not there")]

mod market;
mod shops;

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use market::Market;
use marketplace::season::{Happening, SKUS, Season, sku_name};
use oracle::{Conditions, SharingPolicy, Verdict, misses};
use serde_json::{Map, Value, json};
use shops::SERVICES;
use testkit::Cluster;
use tokio::sync::Mutex;

/// The result of a benchmark. A failure is only reported.
type Fallible<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

const LOOK: Duration = Duration::from_millis(100);
/// How long it may take until every shop shows the opening stock.
const OPENING: Duration = Duration::from_secs(90);
const SEED: u64 = 1;

/// The adverse condition of a row.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Hardship {
    None,
    LateWebhooks,
    CallLimits,
}

/// The hardships with their names on the command line.
const HARDSHIPS: [(Hardship, &str); 3] =
    [(Hardship::None, "none"), (Hardship::LateWebhooks, "late"), (Hardship::CallLimits, "limits")];

/// One row of the table, with the product and the plain hub.
struct Row {
    policy: SharingPolicy,
    sales: u32,
    seconds: u32,
    hardship: Hardship,
}

#[expect(clippy::print_stdout, reason = "a bench prints what it measured")]
fn main() -> Fallible<()> {
    let numbers: Vec<u32> = std::env::args().filter_map(|arg| arg.parse().ok()).collect();
    let seconds = numbers.first().copied().unwrap_or(10).max(1) * 60;
    let sales = numbers.get(1..).filter(|sales| !sales.is_empty()).unwrap_or(&[1, 8]);
    let kinds = SERVICES.map(|service| service.name);
    println!("{} s of selling in each row\n{}", seconds, oracle::heading(&kinds));
    let runtime = tokio::runtime::Runtime::new()?;
    let mut missed = Vec::new();
    let is_named = |name: &str| std::env::args().any(|arg| arg == name);
    let runs_all = !HARDSHIPS.iter().any(|(_, name)| is_named(name));
    for (hardship, _) in HARDSHIPS.into_iter().filter(|(_, name)| runs_all || is_named(name)) {
        let policies = [SharingPolicy::Shared, SharingPolicy::Split { low_share_ppm: 250_000 }];
        let of_policy = |policy| {
            sales.iter().map(move |sales| Row { policy, sales: *sales, seconds, hardship })
        };
        let rows: Vec<Row> = policies.into_iter().flat_map(of_policy).collect();
        let starting = Mutex::new(());
        let verdicts = runtime.block_on(try_join_all(rows.iter().map(|row| row.run(&starting))))?;
        for (row, [product, plain]) in rows.iter().zip(verdicts) {
            let name = row.name();
            println!("{}", product.row(&name, "product", &kinds));
            println!("{}", plain.row(&name, "plain", &kinds));
            if hardship != Hardship::CallLimits {
                product.late.iter().for_each(|late| println!("  late: {late}"));
                let has_faults = hardship == Hardship::LateWebhooks;
                let mut of_row = misses(&product, Conditions { policy: row.policy, has_faults });
                if has_faults {
                    of_row.extend(oracle::misses_beside(&product, &plain));
                }
                missed.extend(of_row.into_iter().map(|what| format!("{name}: {what}")));
            }
        }
    }
    if missed.is_empty() {
        println!("every figure is reached");
        return Ok(());
    }
    Err(format!("not reached:\n{}", missed.join("\n")).into())
}

impl Row {
    fn name(&self) -> String {
        let mode = if self.policy.is_split() { "split" } else { "shared" };
        let hardship = match self.hardship {
            Hardship::None => "no limits",
            Hardship::LateWebhooks => "late webhooks",
            Hardship::CallLimits => "real limits",
        };
        format!("{mode}, {}/s, {hardship}", self.sales)
    }

    fn is_limited(&self) -> bool {
        self.hardship == Hardship::CallLimits
    }

    /// Runs the row. Rows take `starting` in turn, so that their nodes do not all start at once.
    async fn run(&self, starting: &Mutex<()>) -> Fallible<[Verdict; 2]> {
        let weights = SERVICES.map(|service| service.weight);
        let season = Season::new(SEED, (self.sales.into(), self.seconds), &weights, false);
        let turn = starting.lock().await;
        let mut markets = Vec::new();
        for is_plain in [false, true] {
            let shops = shops::open(SKUS, self.hardship).await?;
            let how = (self.policy, is_plain, self.is_limited());
            markets.push(Market::new(shops, how, &season.opening));
        }
        let cluster = Cluster::with_tables(3, &self.config(&markets[0])).await;
        open(&cluster, &markets[0], &season.opening).await?;
        drop(turn);
        let began = Instant::now();
        while !markets.iter().all(Market::is_right) && began.elapsed() < OPENING {
            look(&mut markets).await?;
        }
        markets.iter_mut().for_each(Market::begin);
        sell(&cluster, &mut markets, season.events, self.seconds).await?;
        markets.iter_mut().for_each(Market::end);
        let end = Instant::now();
        for after in [30, 60].map(Duration::from_secs) {
            while end.elapsed() < after {
                look(&mut markets).await?;
            }
            for market in &mut markets {
                market.rest(after);
            }
        }
        let verdicts = [markets[0].verdict(), markets[1].verdict()];
        drop(cluster);
        for shop in markets.iter().flat_map(|market| &market.shops) {
            shop.close().await;
        }
        Ok(verdicts)
    }

    /// The part of the configuration that all nodes share.
    fn config(&self, market: &Market) -> String {
        let mode = if self.policy.is_split() { "split" } else { "shared" };
        let weights = SERVICES.map(|service| format!("{} = {}", service.name, service.weight));
        format!(
            "[allocation]\nreconcile_every = \"10m\"\n\
             [[policy]]\nsku = \"*\"\nmode = \"{mode}\"\nweights = {{ {} }}\n{}",
            weights.join(", "),
            shops::config(&market.shops, self.is_limited())
        )
    }
}

async fn look(markets: &mut [Market]) -> Fallible<()> {
    tokio::time::sleep(LOOK).await;
    markets.iter_mut().try_for_each(Market::look)
}

/// Maps every SKU, books the opening stock, and subscribes to webhooks.
async fn open(cluster: &Cluster, market: &Market, opening: &[i64]) -> Fallible<()> {
    for (n, units) in opening.iter().enumerate() {
        let sku = sku_name(n);
        let listings = market.shops.iter().zip(&SERVICES);
        let listings =
            listings.map(|(shop, service)| (service.name.to_string(), shop.listing(&sku)));
        let mapping = json!({ "listings": listings.collect::<Map<String, Value>>() });
        cluster.nodes[0].call("PUT", &format!("/v1/skus/{sku}"), Some(&mapping)).await?;
        receive(cluster, "opening", &sku, *units).await?;
    }
    for (n, shop) in market.shops.iter().enumerate() {
        shop.subscribe(cluster.nodes[n % 3].ports[0]).await?;
    }
    Ok(())
}

async fn receive(cluster: &Cluster, id: &str, sku: &str, units: i64) -> Fallible<()> {
    let receipt =
        json!({ "id": format!("{id}-{sku}"), "kind": "receipt", "sku": sku, "quantity": units });
    let body = json!({ "movements": [receipt] });
    cluster.nodes[0].call("POST", "/v1/movements", Some(&body)).await?;
    Ok(())
}

/// An order that a customer will cancel.
struct Cancellation {
    at: Instant,
    /// The index of the market.
    n: usize,
    shop: usize,
    order: u64,
    sku: String,
    units: i64,
}

/// Plays the planned events, in the same way at both markets.
async fn sell(
    cluster: &Cluster,
    markets: &mut [Market],
    events: Vec<(u64, Happening)>,
    seconds: u32,
) -> Fallible<()> {
    let began = Instant::now();
    let mut events: VecDeque<_> = events.into();
    let mut cancellations: Vec<Cancellation> = Vec::new();
    while began.elapsed() < Duration::from_secs(seconds.into()) {
        while events.front().is_some_and(|(at, _)| Duration::from_millis(*at) <= began.elapsed())
            && let Some((at, event)) = events.pop_front()
        {
            match event {
                Happening::Wants { shop, sku, units, cancelled_after_ms } => {
                    let sku = sku_name(sku);
                    for (n, market) in markets.iter_mut().enumerate() {
                        let order = market.wants(shop, &sku, units);
                        if let (Some(order), Some(after)) = (order, cancelled_after_ms) {
                            let at = Instant::now() + Duration::from_millis(after);
                            let sku = sku.clone();
                            cancellations.push(Cancellation { at, n, shop, order, sku, units });
                        }
                    }
                }
                Happening::Receipt { sku, units } => {
                    let sku = sku_name(sku);
                    for market in markets.iter_mut() {
                        market.receives(&sku, units);
                    }
                    receive(cluster, &format!("at-{at}"), &sku, units).await?;
                }
                // This benchmark injects no faults.
                Happening::Edit { .. } | Happening::Outage { .. } => {}
            }
        }
        let now = Instant::now();
        for cancellation in cancellations.extract_if(.., |cancellation| cancellation.at <= now) {
            markets[cancellation.n].cancels(
                cancellation.shop,
                cancellation.order,
                &cancellation.sku,
                cancellation.units,
            );
        }
        look(markets).await?;
    }
    Ok(())
}

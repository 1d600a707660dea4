//! Measures the processor time and the memory of an audit, and whether it delays sales. One node has a small Shopify store that
//! sells, and a large `WooCommerce` shop that shows these sales while it is audited.
//!
//! `make bench-audit` runs it for 100,000 listings, or for `SIZE`.

use std::time::{Duration, Instant};

use crate::large_shop::{QUIET_CHANNEL, Quantities, sku};
use marketplace::connect::shop_config;
use marketplace::{ShopItem, ShopKind, ShopOptions, SimulatedShop};
use serde_json::{Value, json};
use testkit::{Cluster, Node, PATIENCE};
use tokio::time::{sleep, timeout};

use crate::{Fallible, large_shop};

const UNITS: i64 = 1_000;
const PAGE: usize = 100;
/// The SKUs that sell, and the pause after each sale.
const SELLING: usize = 100;
const SALE_GAP: Duration = Duration::from_millis(200);
/// The duration of the sales without an audit.
const BASELINE: Duration = Duration::from_secs(20);
/// The target, for up to so many listings.
const LISTINGS: usize = 100_000;
const SECONDS_MAX: f64 = 60.0;
const MIB_MAX: u64 = 100;

#[tokio::main]
pub(crate) async fn main() -> Fallible<()> {
    let size = std::env::args()
        .find_map(|argument| argument.parse().ok())
        .unwrap_or(LISTINGS)
        .max(SELLING);
    let quantities = Quantities::new(vec![UNITS; size]);
    let (_large, large_table) = large_shop::start("large", quantities.clone()).await;
    let items =
        (0..SELLING).zip(1..).map(|(n, listing)| ShopItem { sku: sku(n), listing, units: UNITS });
    let options =
        ShopOptions { items: items.collect(), ..ShopOptions::new("small", ShopKind::Shopify) };
    let small = SimulatedShop::start(options).await?;
    let tables = format!(
        "[allocation]\nreconcile_every = \"1h\"\n{QUIET_CHANNEL}{}{large_table}",
        shop_config(&small, "")
    );
    let cluster = Cluster::with_tables(1, &tables).await;
    let node = &cluster.nodes[0];
    small.set_targets(&[node.webhook_url("small")])?;
    open(node, size).await?;

    let began = Instant::now();
    let alone = sell(node, &small, &quantities, async || began.elapsed() < BASELINE).await?;
    let (path, before_kib) = ("/v1/audits?channel=large", node.memory("VmRSS"));
    node.call("POST", path, None).await?;
    let is_running = async || {
        let overview = node.get(path).await;
        overview["audits"].as_array().into_iter().flatten().any(|audit| audit["requested"] == true)
    };
    let audited = sell(node, &small, &quantities, is_running).await?;

    let (audit, more_mib) =
        (&node.get(path).await["audits"][0], audited.most_kib.saturating_sub(before_kib) / 1024);
    println!("{}", audit["verification"]["text"].as_str().unwrap_or_default());
    alone.print("sales alone");
    audited.print("with an audit");
    let ratio = |percent| audited.delay(percent).div_duration_f64(alone.delay(percent));
    println!("ratio of the delays: p50 {:.2}, p90 {:.2}", ratio(50), ratio(90));
    println!("memory: {} MiB before the audit, at most {more_mib} MiB more", before_kib / 1024);
    if audit["status"] != "complete" || audit["verification"]["verified"] != size {
        return Err(format!("not all listings are verified: {audit}").into());
    }
    if size <= LISTINGS && (audited.processor_seconds >= SECONDS_MAX || more_mib >= MIB_MAX) {
        return Err(format!("the target is under {SECONDS_MAX} s and {MIB_MAX} MiB").into());
    }
    Ok(())
}

/// Books the opening stock, and waits until all listings are linked and read.
async fn open(node: &Node, size: usize) -> Fallible<()> {
    let receipt = |n| json!({ "id": sku(n), "kind": "receipt", "sku": sku(n), "quantity": UNITS });
    for first in (0..size).step_by(1_000) {
        let movements: Value = (first..size.min(first + 1_000)).map(receipt).collect();
        node.call("POST", "/v1/movements", Some(&json!({ "movements": movements }))).await?;
    }
    while node.get("/v1/audits").await["verification"]["listings"] != size + SELLING
        || node.list("/v1/channels", PAGE).await.iter().any(|channel| channel["backlog"] != 0)
    {
        sleep(Duration::from_secs(1)).await;
    }
    Ok(())
}

/// The measurements of a time with sales.
struct Phase {
    /// The times from a sale until the large shop shows it, sorted.
    delays: Vec<Duration>,
    duration: Duration,
    processor_seconds: f64,
    most_kib: u64,
}

impl Phase {
    fn delay(&self, percent: usize) -> Duration {
        self.delays[(self.delays.len() - 1) * percent / 100]
    }

    fn print(&self, name: &str) {
        let (Self { duration, processor_seconds, .. }, sales) = (self, self.delays.len());
        let [p50, p90, slowest] = [50, 90, 100].map(|percent| self.delay(percent));
        println!(
            "{name:13} {duration:.1?}, {processor_seconds:.1} s of processor time; \
             {sales} sales: p50 {p50:.1?}, p90 {p90:.1?}, slowest {slowest:.1?}"
        );
    }
}

/// Sells one unit after the other, for as long as `goes_on` says.
async fn sell(
    node: &Node,
    small: &SimulatedShop,
    large: &Quantities,
    goes_on: impl AsyncFn() -> bool,
) -> Fallible<Phase> {
    let (began, before) = (Instant::now(), node.processor_seconds());
    let (mut delays, mut most_kib, mut shown) = (Vec::new(), 0, large.subscribe());
    while delays.is_empty() || goes_on().await {
        let n = delays.len() % SELLING;
        let (left, sold) = (large.borrow()[n] - 1, Instant::now());
        small.sell_one(&sku(n), 1)?;
        timeout(PATIENCE, shown.wait_for(|all| all[n] == left)).await??;
        delays.push(sold.elapsed());
        most_kib = most_kib.max(node.memory("VmRSS"));
        sleep(SALE_GAP).await;
    }
    delays.sort_unstable();
    let processor_seconds = node.processor_seconds() - before;
    Ok(Phase { delays, duration: began.elapsed(), processor_seconds, most_kib })
}

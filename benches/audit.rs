//! Measures the processor time and the memory of an audit, and whether it delays sales. One node has a small Shopify store that
//! sells, and a large `WooCommerce` shop that shows these sales while it is audited.
//!
//! `cargo bench --bench audit -- [LISTINGS]`. The large shop is a table in this program, because the simulated one searches all
//! its items at each call.

#![expect(clippy::print_stdout, reason = "a bench prints what it measured")]
#![expect(clippy::indexing_slicing, reason = "a bench may end when something is not there")]

use std::time::{Duration, Instant};

use marketplace::connect::shop_config;
use marketplace::fake::{Fake, FakeRequest, reply_with};
use marketplace::{ShopItem, ShopKind, ShopOptions, SimulatedShop};
use serde_json::{Value, json};
use testkit::{Cluster, Node, PATIENCE, SECRET};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

type Fallible<T> = Result<T, Box<dyn std::error::Error>>;
/// The quantities of the large shop. Product `n + 1` has the SKU `n`.
type Quantities = watch::Sender<Vec<i64>>;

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

fn sku(n: usize) -> String {
    format!("TEE-{n:07}")
}

/// The response of a shop with simple products and no orders.
fn respond(quantities: &Quantities, request: &FakeRequest) -> Option<Value> {
    let (path, query) = request.target.split_once('?').unwrap_or((&request.target, ""));
    let parameter =
        |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
    let product = |id: usize| {
        let units = *quantities.borrow().get(id - 1)?;
        Some(json!({
            "id": id, "type": "simple", "status": "publish", "sku": sku(id - 1), "manage_stock": true,
            "name": format!("T-shirt of organic cotton, design {id}"), "stock_quantity": units, "backorders": "no",
            "images": [{ "src": format!("https://shop.example/uploads/{id}.jpg") }],
            "date_modified_gmt": "2026-01-01T00:00:00",
        }))
    };
    let set = |row: &Value| {
        let (id, units) =
            (usize::try_from(row["id"].as_u64()?).ok()?, row["stock_quantity"].as_i64()?);
        quantities.send_modify(|all| all[id - 1] = units);
        product(id)
    };
    match (path.strip_prefix("/wp-json/wc/v3/products")?, parameter("include")) {
        ("/batch", _) => Some(
            json!({ "update": request.json()["update"].as_array()?.iter().map(set).collect::<Value>() }),
        ),
        ("", Some(ids)) => {
            ids.replace("%2C", ",").split(',').map(|id| product(id.parse().ok()?)).collect()
        }
        ("", None) => {
            let offset: usize = parameter("offset")?.parse().ok()?;
            Some((offset + 1..=offset + PAGE).filter_map(product).collect())
        }
        (id, _) => product(id.strip_prefix('/')?.parse().ok()?),
    }
}

#[tokio::main]
async fn main() -> Fallible<()> {
    let size = std::env::args()
        .find_map(|argument| argument.parse().ok())
        .unwrap_or(LISTINGS)
        .max(SELLING);
    let quantities = Quantities::new(vec![UNITS; size]);
    let served = quantities.clone();
    let large = Fake::start(move |request| {
        let body = respond(&served, &request).unwrap_or_else(|| json!([]));
        std::future::ready(reply_with(200, body.to_string()))
    })
    .await;
    let items =
        (0..SELLING).zip(1..).map(|(n, listing)| ShopItem { sku: sku(n), listing, units: UNITS });
    let options =
        ShopOptions { items: items.collect(), ..ShopOptions::new("small", ShopKind::Shopify) };
    let small = SimulatedShop::start(options).await?;
    let channel = "[[channel]]\nrate = { per_second = 1000, burst = 1000 }\n\
                   poll = { every = \"1h\", products = \"0s\", audit = \"0s\" }\n";
    let tables = format!(
        "[allocation]\nreconcile_every = \"1h\"\n{channel}{}{channel}name = \"large\"\nkind = \"woocommerce\"\n\
         secrets = [\"{SECRET}\"]\napi = {{ base_url = \"{}\", consumer_key = \"ck_of_the_bench\", consumer_secret = \"{SECRET}\" }}\n",
        shop_config(&small, ""),
        large.url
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

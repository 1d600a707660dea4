//! Measures how long it takes until every other channel shows a sale. There are three nodes and two simulated Shopify
//! stores without call limits. Both stores show 10,000 SKUs in full, and one of them has 1,000 sales a second. The
//! time runs from the receipt of each webhook to the other store's confirmation. Then a warehouse receipt of 5,000
//! SKUs arrives while sales go on. It must not delay any sale beyond its time window.
//!
//! `cargo bench --bench speed -- window [SALES A SECOND] [SECONDS]`. Stores, load and nodes share this machine.

use std::time::Duration;

use marketplace::shopify::{API_VERSION, variant_id};
use marketplace::{Costs, ShopItem, ShopKind, ShopOptions, SimulatedShop, Warehouse};
use serde_json::{Value, json};
use testkit::Cluster;

use crate::Fallible;

const SKUS: u64 = 10_000;
const RECEIVED: u64 = 5_000;
/// Units of each SKU at the start, which are more than can be sold in the time.
const UNITS: i64 = 1_000;
const ROWS: usize = 250;
const STORES: [&str; 2] = ["north", "south"];

fn sku(n: u64) -> String {
    format!("TEE-{n:05}")
}

pub(crate) fn main() -> Fallible<()> {
    let numbers: Vec<u32> = std::env::args().filter_map(|arg| arg.parse().ok()).collect();
    let rate = numbers.first().copied().unwrap_or(1_000);
    let seconds = numbers.get(1).copied().unwrap_or(20);
    println!("{SKUS} SKUs in two stores, {rate} sales a second in one, three nodes\n");
    tokio::runtime::Runtime::new()?.block_on(run(rate, Duration::from_secs(seconds.into())))
}

async fn run(rate: u32, time: Duration) -> Fallible<()> {
    let warehouse = Warehouse::open((0..SKUS).map(|n| (sku(n), UNITS)));
    let mut stores = Vec::new();
    for (place, name) in (1..).zip(STORES) {
        let item = |n: u64| ShopItem {
            sku: sku(n),
            listing: 9_007_199_254_741_000 + place * 1_000_000 + n,
            units: UNITS,
        };
        let free =
            Costs { maximum_available: 1_000_000, restore_rate: 1_000_000, ..Costs::default() };
        let options = ShopOptions {
            items: (0..SKUS).map(item).collect(),
            line_quantity_max: 1,
            costs: free,
            warehouse: Some(warehouse.clone()),
            ..ShopOptions::new(name, ShopKind::Shopify)
        };
        stores.push(SimulatedShop::start(options).await?);
    }
    let cluster = Cluster::with_tables(3, &channels(&stores)).await;
    open(&cluster, &stores).await?;
    stores[0].set_targets(&[cluster.nodes[0].webhook_url(STORES[0])])?;

    stores[0].set_orders_per_second(rate.into());
    tokio::time::sleep(time).await;
    report(&cluster, &stores, "sales alone").await?;
    receive(&cluster).await?;
    tokio::time::sleep(time).await;
    stores[0].stop_selling();
    report(&cluster, &stores, "sales, and a receipt of 5,000 SKUs").await?;
    stores[0].drained().await;
    quiet(&cluster).await?;
    report(&cluster, &stores, "everything shown").await?;
    for store in stores {
        store.shutdown().await;
    }
    Ok(())
}

fn channels(stores: &[SimulatedShop]) -> String {
    let channel = |store: &SimulatedShop| {
        let options = store.options();
        format!(
            "[[channel]]\nname = \"{}\"\nkind = \"shopify\"\nsecrets = [\"{}\"]\nhome = 1\n\
             rate = {{ per_second = 1000, burst = 1000 }}\npoll = {{ every = \"0s\" }}\n\
             [channel.api]\nbase_url = \"http://{}\"\ntoken = \"{}\"\nversion = \"{}\"\n\
             location_id = \"gid://shopify/Location/{}\"\n",
            options.name,
            options.secret,
            store.address(),
            options.api_secret,
            API_VERSION,
            options.location_id,
        )
    };
    stores.iter().map(channel).collect()
}

/// Books the opening stock, lists everything, and waits until both stores were read and are right.
async fn open(cluster: &Cluster, stores: &[SimulatedShop]) -> Fallible<()> {
    book(cluster, "opening", 0..SKUS, UNITS).await?;
    for store in stores {
        let row = |item: &ShopItem| {
            let id = format!("gid://shopify/InventoryItem/{}", item.listing);
            json!({ "sku": item.sku, "channel": store.options().name, "id": id,
                    "variant_id": variant_id(item.listing).to_string() })
        };
        for rows in store.options().items.chunks(ROWS) {
            let body = json!({ "listings": rows.iter().map(row).collect::<Vec<_>>() });
            cluster.nodes[0].call("POST", "/v1/listings", Some(&body)).await?;
        }
    }
    quiet(cluster).await
}

async fn book(
    cluster: &Cluster,
    name: &str,
    skus: std::ops::Range<u64>,
    units: i64,
) -> Fallible<()> {
    for part in skus.collect::<Vec<u64>>().chunks(ROWS * 4) {
        let receipt = |n: &u64| json!({ "id": format!("{name}-{n}"), "kind": "receipt", "sku": sku(*n), "quantity": units });
        let body = json!({ "movements": part.iter().map(receipt).collect::<Vec<_>>() });
        cluster.nodes[0].call("POST", "/v1/movements", Some(&body)).await?;
    }
    Ok(())
}

async fn receive(cluster: &Cluster) -> Fallible<()> {
    book(cluster, "delivery", 0..RECEIVED, 100).await
}

/// Waits until no channel has pushes left.
async fn quiet(cluster: &Cluster) -> Fallible<()> {
    loop {
        let listed = cluster.nodes[0].call("GET", "/v1/channels", None).await?;
        let items = listed["items"].as_array().cloned().unwrap_or_default();
        let owed = |channel: &Value| channel["backlog"] != 0 || channel["in_flight"] != 0;
        if !items.is_empty() && !items.iter().any(owed) {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

async fn report(cluster: &Cluster, stores: &[SimulatedShop], what: &str) -> Fallible<()> {
    let orders = stores[0].stats().orders;
    println!("{what}: {orders} orders so far");
    for name in STORES {
        let channel = cluster.nodes[0].call("GET", &format!("/v1/channels/{name}"), None).await?;
        println!("  {name}: backlog {}", channel["backlog"]);
        for (class, window) in channel["classes"].as_object().into_iter().flatten() {
            println!("    {class:10} {window}");
        }
    }
    Ok(())
}

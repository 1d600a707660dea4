//! Simulated stores of every kind that sell from one warehouse, send webhooks, and receive pushes. The ledger is
//! compared with what they show and sold.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use connectors::lagging::LAG;
use marketplace::ShopKind;
use serde_json::json;
use testkit::book::lines_of;
use testkit::ledger::{by_order_line, movements};
use testkit::{Node, PATIENCE, until_true};

use crate::shops::{Shop, Units};
use crate::world::World;

const SKUS: u64 = 6;
/// The opening stock of each SKU. It is small, so that the last units are sold again and again.
const OPENING: i64 = 42;
const ORDERS_PER_SECOND: f64 = 0.8;

/// The port at which a node reaches the first store. It is on the node's loopback address, because nodes push to
/// other addresses only over TLS.
const FIRST_PORT: u16 = 9001;

/// The pause between two checks of the offers.
const LOOK: Duration = Duration::from_millis(200);

/// The timeout for exact quantities. A pusher may distrust the readings of Amazon and Walmart for [`LAG`], and reads them
/// again within a minute. It measures both on the monotonic clock, which a jump of the wall clock does not advance.
pub(crate) const EXACT_WITHIN: Duration =
    LAG.saturating_add(Duration::from_secs(60)).saturating_add(PATIENCE);

/// The SKUs that the stores sell.
pub(crate) fn skus() -> impl Iterator<Item = String> {
    (0..SKUS).map(|n| format!("TEE-{n}"))
}

/// Opens the stores without stock, and adds them to the nodes' configurations.
pub(crate) async fn open(world: &mut World, seed: u64) {
    let (skus, warehouse): (Vec<String>, _) = (skus().collect(), world.warehouse.clone());
    let seed = |n: u64| seed.wrapping_mul(1000) + n;
    for (n, name, kind) in [
        (1, "east", ShopKind::Shopify),
        (2, "west", ShopKind::Shopify),
        (3, "amazon", ShopKind::Amazon),
        (4, "woocommerce", ShopKind::WooCommerce),
        (5, "ebay", ShopKind::Ebay),
        (6, "walmart", ShopKind::Walmart),
        (7, "odoo", ShopKind::Odoo),
    ] {
        world.stores.push(Shop::open(kind, name, &skus, seed(n), &warehouse).await);
    }
    world.outlet = Some(Shop::outlet().await.into());
    for region in 0..world.nodes.len() {
        name_in_config(world, region);
        for (store, ports) in world.shops().zip(ports()) {
            for (port, address) in ports.into_iter().zip(store.addresses()) {
                world.nodes[region].network.as_ref().unwrap().forward(port, address);
            }
        }
    }
}

/// Two ports for each store.
fn ports() -> impl Iterator<Item = [u16; 2]> {
    (FIRST_PORT..).step_by(2).map(|port| [port, port + 1])
}

/// Adds the stores' channels to the configuration of a region's node, and splits their stock between them.
pub(crate) fn name_in_config(world: &mut World, region: usize) {
    let (webhooks, mut config) = (webhooks(&world.nodes[region]), String::new());
    for (store, ports) in world.shops().zip(ports()) {
        write!(
            config,
            "\n[[channel]]\n{}rate = {{ per_second = 40, burst = 40 }}\n\
             poll = {{ every = \"5s\", overlap = \"10m\" }}\n",
            store.config(&webhooks, &ports),
        )
        .unwrap();
    }
    let sellers = world.stores.iter().filter(|store| store.sells());
    let weights: Vec<String> = sellers.map(|store| format!("{} = 1", store.name())).collect();
    let weights = weights.join(", ");
    writeln!(config, "\n[[policy]]\nsku = \"TEE-*\"\nmode = \"split\"\nweights = {{ {weights} }}")
        .unwrap();
    world.nodes[region].more += &config;
}

/// The URL at which a node accepts webhooks, without the channel's name.
pub(crate) fn webhooks(node: &Node) -> String {
    format!("http://{}/webhooks/", node.public().0)
}

/// Maps all SKUs at all stores, books the opening stock, and lets customers buy.
pub(crate) async fn sell(world: &World) {
    for sku in skus() {
        let listings = world.stores.iter();
        let listings = listings.map(|store| (store.name().to_owned(), store.listing(&sku)));
        let listings: serde_json::Map<_, _> = listings.collect();
        let mapping = json!({ "listings": listings }).to_string();
        world.ask("PUT", &format!("/v1/skus/{sku}"), &mapping).await;
    }
    receive(world, "opening", OPENING).await;
    for store in world.stores.iter().filter(|store| store.sells()) {
        store.set_orders_per_second(ORDERS_PER_SECOND);
    }
}

/// Receives `units` units of each SKU.
async fn receive(world: &World, what: &str, units: i64) {
    let mut receipts = Vec::new();
    for sku in skus() {
        let id = format!("{what}-{sku}");
        receipts.push(json!({ "id": id, "kind": "receipt", "sku": sku, "quantity": units }));
        // Update the warehouse first, so that it is right before any node knows.
        world.warehouse.receive(&sku, units);
    }
    let receipts = json!({ "movements": receipts, "atomic": true }).to_string();
    world.ask("POST", "/v1/movements", &receipts).await;
}

/// Receives one more unit of each SKU for every store, so that everything is pushed once more. On a channel that
/// cannot compare quantities, a push may have overwritten a sale of the same moment. The next push finds that.
pub(crate) async fn tell_all(world: &World) {
    receive(world, "closing", i64::try_from(world.stores.len()).unwrap()).await;
}

/// Stops all sales, and waits until all webhooks have arrived or been given up.
pub(crate) async fn close(world: &World) {
    for store in &world.stores {
        store.stop_selling();
    }
    for store in &world.stores {
        store.drained().await;
    }
}

/// Units by store and by order line or SKU.
type Lines = BTreeMap<(String, String), Units>;

/// Waits until a node's ledger holds exactly what the stores sold, line by line. Polls find sales whose webhook was
/// lost.
pub(crate) async fn check_lines(world: &World, node: &Node) -> usize {
    let mut wanted = Lines::new();
    for store in &world.stores {
        let lines = store.units().into_iter();
        wanted.extend(lines.map(|(line, units)| ((store.name().to_owned(), line), units)));
    }
    wanted.retain(|_, units| *units != (0, 0));
    let mut last = Vec::new();
    let same = until_true("the ledger holds what the stores sold", async || {
        let booked = booked(world, node).await;
        let differs = |(place, units): (_, &(i64, i64))| {
            let other = wanted.get(place).copied().unwrap_or_default();
            (other != *units).then(|| format!("{place:?}: {units:?}, not {other:?}"))
        };
        let missing = wanted.keys().filter(|place| !booked.contains_key(*place));
        let missing = missing.map(|place| format!("{place:?} is missing"));
        let now: Vec<String> = booked.iter().filter_map(differs).chain(missing).collect();
        if now != last {
            println!("  {} lines of stores differ {:?}", now.len(), now.first());
            last.clone_from(&now);
        }
        now.is_empty()
    });
    same.await;
    wanted.len()
}

async fn booked(world: &World, node: &Node) -> Lines {
    let store = |channel: &str| world.stores.iter().find(|store| store.name() == channel);
    let is_by_sku = |channel: &str| store(channel).is_some_and(Shop::is_by_sku);
    let lines = by_order_line(&movements(node, skus()).await.unwrap(), is_by_sku).unwrap();
    let mut booked = Lines::new();
    for (line, units) in lines.into_iter().filter(|(line, _)| store(&line.channel).is_some()) {
        let is_of_order =
            |kind: &String| ["sale", "cancellation", "fulfilment", "return"].contains(&&**kind);
        assert!(units.0.keys().all(is_of_order), "no store books this: {line:?} {units:?}");
        booked.insert((line.channel, line.reference), (units.committed(), units.shipped()));
    }
    booked.retain(|_, units| *units != (0, 0));
    booked
}

/// Waits until each store shows the quantity in the ledger, and the ledger has the same view. Returns the units that
/// are held back. `after_all` means that no push can still be in flight. Before that, a lost push or reading may lead
/// to fewer units on sale than there should be, but never to more.
pub(crate) async fn check_shown(stores: &[&Shop], node: &Node, after_all: bool) -> i64 {
    let mut last = (Vec::new(), 0);
    let right = async {
        loop {
            last = shown_wrongly(stores, node, after_all).await;
            if last.0.is_empty() {
                return;
            }
            tokio::time::sleep(LOOK).await;
        }
    };
    let timeout = if after_all { EXACT_WITHIN } else { PATIENCE };
    if tokio::time::timeout(timeout, right).await.is_err() {
        for (store, sku, _) in &last.0 {
            tell(&[*store], sku, node).await;
        }
    }
    let wrong: Vec<&String> = last.0.iter().map(|(_, _, reason)| reason).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
    last.1
}

type Wrong<'a> = (&'a Shop, String, String);

async fn shown_wrongly<'a>(
    stores: &[&'a Shop],
    node: &Node,
    after_all: bool,
) -> (Vec<Wrong<'a>>, i64) {
    let (mut wrong, mut held_back) = (Vec::new(), 0);
    for sku in skus() {
        let stock = node.get(&format!("/v1/stock/{sku}")).await;
        for &store in stores {
            let name = store.name();
            let listing = &stock["channels"][name];
            let number = |name: &str| listing[name].as_i64();
            let (shown, desired) = (store.shown().get(&sku).copied(), number("desired"));
            let certain = shown == desired && shown == number("shown");
            if shown > desired || (after_all && !certain) {
                wrong.push((store, sku.clone(), format!("{name} shows {shown:?} of {stock}")));
            }
            held_back += desired.unwrap_or(0) - shown.unwrap_or(0);
        }
    }
    (wrong, held_back)
}

/// Prints the recent pushes for a SKU and its ledger lines, for the person who investigates a failure.
pub(crate) async fn tell(stores: &[&Shop], sku: &str, node: &Node) {
    let time = |ms: i64| runtime::clock::rfc3339(ms.try_into().unwrap());
    let pushes = stores.iter().flat_map(|store| {
        let pushes = store.pushes().into_iter().filter(|push| push.sku == sku);
        pushes.map(|push| format!("{} {}: {push:?}", time(push.at_ms), store.name()))
    });
    let lines = lines_of(node, sku).await.into_iter();
    let booked = lines.map(|line| format!("{} ledger: {line}", line["time"].as_str().unwrap()));
    let mut told: Vec<String> = pushes.chain(booked).collect();
    told.sort();
    told.iter().rev().take(30 * stores.len()).rev().for_each(|told| println!("    {told}"));
}

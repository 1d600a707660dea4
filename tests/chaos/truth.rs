//! Computes what the stores should show from the units that exist, without asking the cluster.

use std::time::Duration;

use oracle::{Judge, JudgedItem, SellingChannel, SharingPolicy, WrongOffer};
use testkit::Node;

use crate::shops::Shop;
use crate::stores;
use crate::world::World;

const LOCATION: &str = "main";
/// A share below this part of its target is low. This is the product's default.
const LOW_SHARE_PPM: u64 = 250_000;
/// The pause between two checks of the offers.
const LOOK: Duration = Duration::from_millis(200);

/// The most sold units that may be oversold. A shop can sell a unit between a reading and the push that follows. And
/// an order that arrives late after a lost answer looks like the effect of the push (docs/use/allocation.md). With `shared`
/// stock, the same faults sell three units in four twice.
const OVERSOLD_PPM: i64 = 10_000;

/// Checks how many units were sold that did not exist, and returns their number.
pub(crate) async fn check_oversold(world: &World, node: &Node) -> i64 {
    let oversells = world.warehouse.oversells();
    let stores: Vec<&Shop> = world.stores.iter().collect();
    for oversell in &oversells {
        println!("  sold twice: {oversell:?}");
        stores::tell(&stores, &oversell.sku, node).await;
    }
    let oversold = i64::try_from(world.warehouse.oversold_units()).unwrap();
    let sold: i64 = world.warehouse.bins().values().map(|bin| bin.sold).sum();
    assert!(
        oversold * 1_000_000 <= sold * OVERSOLD_PPM,
        "{oversold} of {sold} units: {oversells:?}"
    );
    oversold
}

/// Waits until every store shows the right quantities for the units that exist. Skips `still_lists`, a store that may
/// list further orders. Returns the number of offers.
pub(crate) async fn check(world: &World, still_lists: Option<&str>) -> usize {
    let mut wrong = wrong_offers(world, still_lists);
    let rest = async {
        while !wrong.is_empty() {
            tokio::time::sleep(LOOK).await;
            wrong = wrong_offers(world, still_lists);
        }
    };
    let _ = tokio::time::timeout(stores::EXACT_WITHIN, rest).await;
    let is_wrong = |sku: &String| wrong.iter().any(|wrong| wrong.contains(sku));
    if let Some(sku) = stores::skus().find(is_wrong) {
        explain(world, &sku).await;
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    stores::skus().count() * world.stores.len()
}

/// Prints what happened to a SKU, why the cluster shows what it shows, and what hinders the channels.
async fn explain(world: &World, sku: &str) {
    let node = &world.nodes[world.members[0]];
    let stores: Vec<&Shop> = world.stores.iter().collect();
    stores::tell(&stores, sku, node).await;
    for store in stores {
        let path = format!("/v1/explain/{}/{sku}", store.name());
        println!("    {}: {}", store.name(), node.get(&path).await);
    }
    for node in world.member_nodes() {
        println!("    channels by node {}: {}", node.id, node.get("/v1/channels").await);
    }
}

/// Shops share the unsold units. Odoo shows the units that were received and not shipped.
fn wrong_offers(world: &World, still_lists: Option<&str>) -> Vec<String> {
    let (sellers, erps): (Vec<_>, Vec<_>) = world.stores.iter().partition(|store| store.sells());
    let split = SharingPolicy::Split { low_share_ppm: LOW_SHARE_PPM };
    let mut wrong = wrong_of(&sellers, split, |sku| world.warehouse.units(sku));
    wrong.extend(wrong_of(&erps, SharingPolicy::Shared, |sku| on_hand(world, sku)));
    wrong.retain(|offer| Some(offer.channel.as_str()) != still_lists);
    wrong.iter().map(ToString::to_string).collect()
}

fn wrong_of(
    stores: &[&Shop],
    policy: SharingPolicy,
    units: impl Fn(&str) -> i64,
) -> Vec<WrongOffer> {
    let channel =
        |name: &str| SellingChannel { name: name.into(), kind: name.into(), weight: 1, buffer: 0 };
    let channels = stores.iter().map(|store| channel(store.name())).collect();
    let mut judge = Judge::new(policy, channels);
    let shown: Vec<_> = stores.iter().map(|store| (store.name(), store.shown())).collect();
    for sku in stores::skus() {
        let item = JudgedItem::new(&sku, LOCATION);
        judge.stock(&item, units(&sku));
        for (store, shown) in &shown {
            judge.offer(store, &item, shown.get(&sku).copied().unwrap_or(0));
        }
    }
    judge.wrong(0)
}

/// The units on the shelf: those that the warehouse received, less those that the stores shipped by their own
/// records.
fn on_hand(world: &World, sku: &str) -> i64 {
    let bin = world.warehouse.bins().get(sku).copied().unwrap_or_default();
    let shipped: i64 = world.stores.iter().map(|store| store.shipped(sku)).sum();
    bin.opening + bin.received - shipped
}

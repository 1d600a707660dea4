//! The purchases of random customers, and oversells.

use marketplace::{ShopKind, ShopOptions, SimulatedShop, Warehouse};

use super::support::{item, many_items, open, options};
use crate::common::soon;

/// A store that sells below zero would make oversells that no sync could prevent.
#[tokio::test]
async fn customers_buy_only_what_is_shown() {
    let store =
        open(ShopOptions { items: many_items(30), orders_per_second: 50_000.0, ..options() }).await;
    soon(async {
        while store.shown().values().any(|available| *available > 0) {
            tokio::task::yield_now().await;
        }
    })
    .await;
    store.stop_selling();
    assert!(store.shown().values().all(|available| *available == 0));
    let (stats, lines) = (store.stats(), store.expected_lines().len());
    assert_eq!(stats.units_sold, 600);
    assert!(stats.orders < u64::try_from(lines).unwrap(), "some orders have several lines");
    assert!(store.sell_one("SKU-1", 1).is_err());
    assert!(store.sell_one("SKU-99", 1).is_err());
}

/// Two stores both show the last unit. The second sale is the oversell, and its record shows the cause.
#[tokio::test]
async fn the_warehouse_names_what_was_oversold() {
    let warehouse = Warehouse::open([("MUG", 3)]);
    let start = async |name: &str| {
        let items = vec![item("MUG", 1, 3)];
        let warehouse = Some(warehouse.clone());
        let options = ShopOptions { items, warehouse, ..ShopOptions::new(name, ShopKind::Shopify) };
        SimulatedShop::start(options).await.unwrap()
    };
    let (north, south) = (start("north").await, start("south").await);
    let order = north.sell_one("MUG", 2).unwrap();
    let second = south.sell_one("MUG", 3).unwrap();
    assert_eq!((warehouse.units("MUG"), warehouse.oversold_units()), (-2, 2));
    let oversell = warehouse.oversells().remove(0);
    assert_eq!((oversell.store.as_str(), oversell.order_id), ("south", second));
    assert_eq!((oversell.units, oversell.shown_before, oversell.units_before), (2, 3, 1));
    north.cancel(order).unwrap();
    assert_eq!(warehouse.units("MUG"), 0);
    warehouse.receive("MUG", 1);
    south.set_available("MUG", 1).unwrap();
    south.sell_one("MUG", 1).unwrap();
    assert_eq!(warehouse.oversold_units(), 2);
}

/// The same seed must give the same baskets, or no failure can be reproduced.
#[tokio::test]
async fn the_same_seed_brings_the_same_customers() {
    let run = async |seed: u64| {
        let items = many_items(30);
        let store =
            open(ShopOptions { items, seed, orders_per_second: 20_000.0, ..options() }).await;
        soon(store.wait_until(|stats| stats.orders >= 50)).await;
        store.stop_selling();
        let sales: Vec<_> = store.expected_lines().into_iter().take(50).collect();
        soon(store.shutdown()).await;
        sales
    };
    assert_eq!(run(7).await, run(7).await);
    assert_ne!(run(7).await, run(8).await);
}

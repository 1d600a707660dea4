//! Promise: each kind of shop shows its share of the stock, and a sale comes off once.

use marketplace::ShopKind::{self, Amazon, Ebay, Generic, Shopify, Walmart, WooCommerce};
use testkit::clock::faketime;
use testkit::until_true;

use crate::support::seller::{Seller, shop, shows};

const KINDS: [ShopKind; 6] = [Shopify, WooCommerce, Amazon, Ebay, Walmart, Generic];

// A shop takes its own sale off. A node that took it off again would show 21 after the first sale.
#[tokio::test]
async fn six_sales_after_a_push_come_off_once() {
    let seller = Seller::open(KINDS.map(|kind| shop(kind, &[kind.as_str()])).into(), "").await;
    seller.book("receipt", &KINDS.map(ShopKind::as_str), 25).await;
    let sell = async |shop: &marketplace::SimulatedShop| {
        let sku = shop.options().name.as_str();
        shows(shop, &[(sku, 25)]).await;
        for left in [23, 21, 19, 17, 15, 13] {
            let reads = shop.stats().reads;
            shop.sell_one(sku, 2).unwrap();
            seller.has(sku, "available", left).await;
            until_true("the shop is read", async || shop.stats().reads > reads).await;
            shows(shop, &[(sku, left)]).await;
        }
        seller.book("receipt", &[sku], 1).await;
        shows(shop, &[(sku, 14)]).await;
    };
    futures::future::join_all(seller.shops.iter().map(sell)).await;
}

// 100 units at 40/30/20/10 % with buffers of 2/2/2/1. Each kind takes each of the four parts, with one SKU for each turn.
#[tokio::test]
async fn weights_and_buffers_give_the_same_shares_on_every_kind() {
    let skus = ["A", "B", "C", "D", "E", "F"];
    let sellers = |turn: usize| [0, 1, 2, 3].map(|n| (turn + n) % KINDS.len());
    let policies = skus.iter().enumerate().map(|(turn, sku)| {
        let [a, b, c, d] = sellers(turn).map(|n| KINDS[n].as_str());
        format!(
            "[[policy]]\nsku = {sku:?}\nmode = \"split\"\nweights = {{ {a} = 40, {b} = 30, {c} = 20, {d} = 10 }}\n\
             buffers = {{ {a} = 2, {b} = 2, {c} = 2, {d} = 1 }}\n"
        )
    });
    let shops = KINDS.iter().enumerate().map(|(n, kind)| {
        let sold = (0..skus.len()).filter(|turn| sellers(*turn).contains(&n));
        shop(*kind, &sold.map(|turn| skus[turn]).collect::<Vec<_>>())
    });
    let seller = Seller::open(shops.collect(), &policies.collect::<Vec<_>>().concat()).await;
    seller.book("receipt", &skus, 100).await;
    for (turn, sku) in skus.into_iter().enumerate() {
        for (n, units) in sellers(turn).into_iter().zip([38, 28, 18, 9]) {
            shows(&seller.shops[n], &[(sku, units)]).await;
        }
    }
}

// With fixed shares, the shop that sells most is sold out first, while the units of the other lie still.
#[tokio::test]
async fn shares_by_velocity_follow_a_change_in_sales() {
    let Some(faketime) = faketime() else { return };
    let shops = [WooCommerce, Generic].map(|kind| shop(kind, &["MUG"]));
    let seller = Seller::start(shops.into(), |node| {
        node.with_clock(&faketime);
        node.more.push_str(
            "[allocation]\nmeasure_every = \"200ms\"\nrebalance_every = \"200ms\"\n\
             [[policy]]\nsku = \"*\"\nmode = \"split\"\nweights = \"velocity\"\nhalf_life = \"10s\"\nfloor = \"20%\"\n",
        );
    })
    .await;
    seller.list(&seller.listings()).await;
    seller.book("receipt", &["MUG"], 120).await;
    let show = async |shares: [i64; 2]| {
        for (shop, units) in seller.shops.iter().zip(shares) {
            shows(shop, &[("MUG", units)]).await;
        }
    };
    show([60, 60]).await;
    // A velocity is measured over a minute at least.
    seller.node().set_clock(70);
    seller.shops[0].sell_one("MUG", 10).unwrap();
    show([88, 22]).await;
    seller.node().set_clock(200);
    until_true("the first sale has lost its weight", async || {
        let stock = seller.node().get("/v1/stock/MUG").await;
        stock["channels"]["woocommerce"]["velocity_per_hour"].as_f64().unwrap() < 1.0
    })
    .await;
    seller.shops[1].sell_one("MUG", 10).unwrap();
    show([20, 80]).await;
}

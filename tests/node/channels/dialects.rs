//! Promise: the peculiarities of each kind of channel end in the right quantity, or in a message that names the cure.

use std::time::Duration;

use marketplace::ShopKind;
use serde_json::json;

use crate::support::seller::{Seller, shop, shows};

// eBay refuses a 0 until the out-of-stock option is on, and would keep selling the last unit.
#[tokio::test]
async fn ebay_stops_at_zero_without_out_of_stock_control() {
    let mut options = shop(ShopKind::Ebay, &["MUG"]);
    options.ebay.out_of_stock_control = false;
    let seller = Seller::open(vec![options], "").await;
    seller.book("receipt", &["MUG"], 1).await;
    shows(&seller.shops[0], &[("MUG", 1)]).await;
    seller.book("adjustment", &["MUG"], -1).await;
    shows(&seller.shops[0], &[("MUG", 0)]).await;
    seller.book("receipt", &["MUG"], 4).await;
    shows(&seller.shops[0], &[("MUG", 4)]).await;
}

// No order explains the units of an unpaid purchase. They must not go on sale again, nor come off twice once it is paid.
#[tokio::test]
async fn an_unpaid_purchase_on_ebay_is_sold_nowhere_else() {
    let mut options = shop(ShopKind::Ebay, &["MUG"]);
    options.ebay.immediate_payment = false;
    let seller = Seller::open(vec![options, shop(ShopKind::WooCommerce, &["MUG"])], "").await;
    let receive = async |units, expected| {
        seller.book("receipt", &["MUG"], units).await;
        for shop in &seller.shops {
            shows(shop, &[("MUG", expected)]).await;
        }
    };
    receive(10, 10).await;
    let order = seller.shops[0].sell_one("MUG", 3).unwrap();
    receive(5, 12).await;
    seller.has("MUG", "committed", 0).await;
    seller.shops[0].pay(order).unwrap();
    seller.has("MUG", "committed", 3).await;
    receive(1, 13).await;
}

// An order has a line for a bundle and one for each part. Counted as a kit too, the parts would come off twice.
#[tokio::test]
async fn a_bundle_of_woocommerce_takes_its_parts_once() {
    let mut options = shop(ShopKind::WooCommerce, &["MUG", "TEA", "SET"]);
    options.bundles = [(3, vec![(1, 2), (2, 1)])].into();
    let seller = Seller::start(vec![options], |_| ()).await;
    seller.list(&seller.listings()[..2]).await;
    seller.book("receipt", &["MUG", "TEA"], 10).await;
    let kit =
        json!({ "components": [{ "sku": "MUG", "quantity": 2 }, { "sku": "TEA", "quantity": 1 }] });
    let put = seller.node().send("PUT", "/v1/skus/SET", Some(&kit)).await;
    assert_eq!(put.unwrap().status, 200);
    shows(&seller.shops[0], &[("SET", 5)]).await;
    seller.shops[0].sell_one("SET", 2).unwrap();
    seller.has("MUG", "committed", 4).await;
    seller.book("receipt", &["MUG", "TEA"], 1).await;
    shows(&seller.shops[0], &[("MUG", 7), ("TEA", 9), ("SET", 3)]).await;
}

// One line of 1.5 m must not void the order, and no part of a unit that was sold may go on sale again. The shop keeps the
// unsold half, because pushes are differences.
#[tokio::test]
async fn a_fraction_in_woocommerce_takes_a_whole_unit() {
    let mut options = shop(ShopKind::WooCommerce, &["MUG", "ROPE"]);
    options.in_tenths = [2].into();
    let seller = Seller::open(vec![options], "").await;
    seller.book("receipt", &["MUG", "ROPE"], 10).await;
    shows(&seller.shops[0], &[("MUG", 10), ("ROPE", 100)]).await;
    seller.shops[0].sell(&[("MUG", 2), ("ROPE", 15)]).unwrap();
    seller.has("MUG", "committed", 2).await;
    seller.book("receipt", &["MUG", "ROPE"], 1).await;
    shows(&seller.shops[0], &[("MUG", 9), ("ROPE", 95)]).await;
}

// Orders name the variation's SKU. If the sale came off that SKU, the parent would be raised by it again.
#[tokio::test]
async fn variations_of_woocommerce_sell_the_stock_of_their_parent() {
    let mut options = shop(ShopKind::WooCommerce, &["CAP", "CAP-RED", "CAP-BLUE"]);
    (options.parents, options.unmanaged) = ([(2, 1), (3, 1)].into(), [2, 3].into());
    let seller = Seller::start(vec![options], |_| ()).await;
    seller
        .list(&[json!({ "sku": "CAP", "channel": "woocommerce", "id": "1", "also": "2 3" })])
        .await;
    seller.book("receipt", &["CAP"], 28).await;
    shows(&seller.shops[0], &[("CAP-RED", 28)]).await;
    assert!(seller.shops[0].sell(&[("CAP-RED", 20), ("CAP-BLUE", 9)]).is_err());
    seller.shops[0].sell(&[("CAP-RED", 2), ("CAP-BLUE", 3)]).unwrap();
    seller.has("CAP", "committed", 5).await;
    seller.book("receipt", &["CAP"], 1).await;
    shows(&seller.shops[0], &[("CAP", 24), ("CAP-BLUE", 24)]).await;
}

// A shop lowers only the listing that sold. The other one would sell the same units again.
#[tokio::test]
async fn a_sale_lowers_the_other_listing_of_its_sku() {
    let shops = [ShopKind::Shopify, ShopKind::WooCommerce].map(|kind| shop(kind, &["MUG", "MUG"]));
    let seller = Seller::open(shops.into(), "").await;
    seller.book("receipt", &["MUG"], 10).await;
    for (left, selling) in [(10, Some(0)), (7, Some(1)), (4, None)] {
        for shop in &seller.shops {
            shows(shop, &[("MUG", left), ("MUG#2", left)]).await;
        }
        if let Some(n) = selling {
            seller.shops[n].sell_one("MUG#2", 3).unwrap();
        }
    }
}

// Units for a draft order or for manufacturing have no order. A push must neither put them on sale nor add stock for them.
#[tokio::test]
async fn units_that_are_set_aside_stay_aside() {
    let shops = [ShopKind::Shopify, ShopKind::Odoo].map(|kind| shop(kind, &["MUG"]));
    let seller = Seller::open(shops.into(), "").await;
    for (received, shown, held) in [(10, 10, 4), (1, 7, 0), (2, 13, 0)] {
        seller.book("receipt", &["MUG"], received).await;
        for shop in &seller.shops {
            shows(shop, &[("MUG", shown)]).await;
            shop.hold("MUG", held).unwrap();
        }
    }
}

// A token of a new app ends after a day. Without `read_products` pushes work, so nobody would notice that polls fail.
#[tokio::test]
async fn a_shopify_app_renews_its_token_and_names_a_missing_scope() {
    let life = Duration::from_secs(4);
    let mut options = shop(ShopKind::Shopify, &["MUG"]);
    options.token_life = Some(life);
    options.missing_scopes = ["read_products".into()].into();
    let token = format!("token = {:?}", options.api_secret);
    let app = format!("client_id = {:?}, client_secret = {:?}", options.api_id, options.secret);
    let seller =
        Seller::start(vec![options], |node| node.more = node.more.replace(&token, &app)).await;
    assert!(seller.node().config().contains("client_secret"));
    seller.list(&seller.listings()).await;
    seller.book("receipt", &["MUG"], 10).await;
    shows(&seller.shops[0], &[("MUG", 10)]).await;
    tokio::time::sleep(life).await;
    seller.book("receipt", &["MUG"], 1).await;
    shows(&seller.shops[0], &[("MUG", 11)]).await;
    seller.reports("shopify", "read_products").await;
}

// A feed that replaces the availability drops the handling time, and orders are then shipped late.
#[tokio::test]
async fn amazon_keeps_handling_times_through_a_feed() {
    let names: Vec<String> = (0..40).map(|n| format!("MUG-{n}")).collect();
    let skus: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut options = shop(ShopKind::Amazon, &skus);
    options.amazon.handling_days = Some(5);
    let seller = Seller::open(vec![options], "").await;
    let amazon = &seller.shops[0];
    // The first receipt goes by single calls, as the listings are read one after the other.
    for expected in [3, 6] {
        seller.book("receipt", &skus, 3).await;
        for sku in &skus {
            shows(amazon, &[(sku, expected)]).await;
            assert_eq!(amazon.handling_days(sku), Some(5), "{sku}");
        }
    }
    assert!(amazon.stats().feeds > 0);
}

// A count changes only one of two quants. Odoo would then have the counted units beside those of the other.
#[tokio::test]
async fn a_count_in_odoo_is_right_beside_a_second_quant() {
    let mut options = shop(ShopKind::Odoo, &["JUG"]);
    options.faults.double_quant = 1.0;
    let seller = Seller::open(vec![options], "").await;
    let odoo = &seller.shops[0];
    seller.book("receipt", &["JUG"], 30).await;
    shows(odoo, &[("JUG", 30)]).await;
    odoo.ship(odoo.sell_one("JUG", 2).unwrap()).unwrap();
    seller.has("JUG", "on_hand", 28).await;
    seller.book("receipt", &["JUG"], 1).await;
    shows(odoo, &[("JUG", 29)]).await;
    assert!(odoo.pushes().iter().all(|push| push.to <= 30), "{:?}", odoo.pushes());
}

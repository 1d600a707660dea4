//! Promise: no listing depends on a webhook or on the daily reading of its catalogue.

use marketplace::ShopKind;
use testkit::until_true;

use crate::orders::search::run;
use crate::support::seller::{Seller, shop, shows};

const SKUS: [&str; 3] = ["MUG", "TEE-S", "TEE-M"];

// A listing that was made while webhooks were lost, or while the node was down, sold 15 of 10.
#[tokio::test]
async fn new_and_edited_listings_are_found_without_webhooks() {
    let silent = |kind| {
        let mut options = shop(kind, &SKUS);
        options.faults.drop = 1.0;
        options.ebay.seller_hub = [1, 2, 3].into();
        if kind != ShopKind::Odoo {
            options.parents = [(2, 10), (3, 10)].into();
        }
        options
    };
    let kinds = [ShopKind::WooCommerce, ShopKind::Shopify, ShopKind::Odoo, ShopKind::Ebay];
    let fast = "[[channel]]\nrate = { per_second = 100, burst = 100 }\npoll = { products = \"1s\", audit = \"0s\" }";
    let mut seller = Seller::start(kinds.map(silent).into(), |node| {
        node.more = node.more.replace("[[channel]]", fast);
    })
    .await;
    // Stock that an ERP lacks before its product is linked would wait for a person's decision.
    run(seller.node(), &["channel", "catalogue", "odoo", "--read"]).await.unwrap();
    seller.book("receipt", &SKUS, 4).await;
    seller.book("adjustment", &SKUS, 1).await;
    for shop in &seller.shops {
        shows(shop, &SKUS.map(|sku| (sku, 5))).await;
    }
    // Odoo's new product would come with a count of its own.
    for shop in seller.shops.iter().filter(|shop| shop.options().kind != ShopKind::Odoo) {
        shop.remake("MUG", 99).unwrap();
        shop.remake("TEE-S", 99).unwrap();
    }
    seller.kill().await;
    for shop in &seller.shops {
        shows(shop, &SKUS.map(|sku| (sku, 5))).await;
    }
    for shop in &seller.shops[..3] {
        shop.rename("TEE-M", "TEE-MEDIUM").unwrap();
        let path = format!("/v1/channels/{}/catalogue/listings", shop.options().name);
        until_true(&path, async || {
            seller.node().get(&path).await.to_string().contains("TEE-MEDIUM")
        })
        .await;
    }
}

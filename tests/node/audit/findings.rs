//! Promise: each finding is a condition until its cause is gone, and the status says what was checked.

use marketplace::{ShopKind, ShopOptions};
use testkit::{Node, until_true};

use super::{audit, channel, connect, has_condition, pushed, silence, stock};
use crate::support::command::metrics;
use crate::support::seller::{shop, shows};

async fn sentence(node: &Node) -> String {
    node.get("/v1/attention").await["verification"]["text"].as_str().unwrap().into()
}

async fn ends(node: &Node, code: &str) {
    until_true(&format!("{code} ends"), async || !has_condition(node, code).await).await;
}

async fn gauge(node: &Node, line: &str) {
    until_true(line, async || {
        metrics(node)
            .await
            .lines()
            .any(|known| known.strip_prefix("stockraft_audit_") == Some(line))
    })
    .await;
}

fn woocommerce(skus: &[&str]) -> Vec<ShopOptions> {
    vec![shop(ShopKind::WooCommerce, skus)]
}

// A paused shop goes on selling. The audit must say so, and must not write to it.
#[tokio::test]
async fn a_paused_shop_is_not_synced_until_it_is_resumed() {
    let seller = connect(woocommerce(&["MUG", "CUP"]), |_| ()).await;
    let node = seller.node();
    stock(&seller, &["MUG", "CUP"]).await;
    assert_eq!(sentence(node).await, "0 of 2 listings verified; 2 are not checked.");
    channel(node, "pause woocommerce").await;
    seller.book("adjustment", &["MUG"], -4).await;
    let audited = audit(node, &["woocommerce"]).await;
    audited.names(&["quantity_not_updated woocommerce MUG"]);
    assert_eq!([audited.parameter("found"), audited.parameter("expected")], ["10", "6"]);
    assert_eq!(seller.shops[0].available("MUG"), Some(10));
    assert!(has_condition(node, "quantity_not_updated").await);
    assert_eq!(sentence(node).await, "1 of 2 listings verified in the last hour; 1 is not synced.");
    gauge(node, r#"listings{channel="woocommerce",result="not_synced"} 1"#).await;

    channel(node, "resume woocommerce").await;
    ends(node, "quantity_not_updated").await;
    assert_eq!(sentence(node).await, "2 of 2 listings verified in the last hour.");
    gauge(node, r#"listings{channel="woocommerce",result="verified"} 2"#).await;
}

// The sold-out shop has no failed push and no backlog, and would stay empty unnoticed.
#[tokio::test]
async fn a_listing_that_waits_for_room_is_found() {
    let shops = [ShopKind::Shopify, ShopKind::WooCommerce].map(|kind| shop(kind, &["MUG"]));
    let split =
        "[[policy]]\nsku = \"*\"\nmode = \"split\"\nweights = { shopify = 1, woocommerce = 1 }\n";
    let seller = connect(shops.into(), |node| node.more += split).await;
    seller.book("receipt", &["MUG"], 20).await;
    for shop in &seller.shops {
        shows(shop, &[("MUG", 10)]).await;
    }
    pushed(seller.node()).await;
    channel(seller.node(), "pause woocommerce").await;
    seller.shops[0].sell_one("MUG", 10).unwrap();
    seller.has("MUG", "committed", 10).await;
    let audited = audit(seller.node(), &["shopify"]).await;
    assert_eq!(audited.names(&["quantity_too_low shopify MUG"]).parameter("cause"), "awaits_room");
}

// Each of these can be sold whatever the ledger says.
#[tokio::test]
async fn listings_beyond_control_are_found() {
    let skus = ["UNTRACKED", "BACKORDER", "RELISTED", "STRANGER"];
    let seller = connect(woocommerce(&skus), |_| ()).await;
    let (node, shop) = (seller.node(), &seller.shops[0]);
    stock(&seller, &skus[..3]).await;
    silence(shop);
    shop.set_tracked("UNTRACKED", false).unwrap();
    shop.set_backorders("BACKORDER", true).unwrap();
    shop.remake("RELISTED", 99).unwrap();
    shop.rename("STRANGER", "").unwrap();
    shop.set_available("STRANGER", 5).unwrap();
    audit(node, &[]).await.names(&[
        "listing_untracked woocommerce UNTRACKED",
        "listing_sells_at_zero woocommerce BACKORDER",
        "listing_unlinked woocommerce",
    ]);
    shows(shop, &[("RELISTED", 10)]).await;
    seller.book("receipt", &["SPARE"], 5).await;
    shop.rename("STRANGER", "SPARE").unwrap();
    channel(node, "catalogue woocommerce --read").await;
    ends(node, "listing_unlinked").await;
}

// The merchant would get two items for one question.
#[tokio::test]
async fn a_link_that_the_catalogue_doubts_is_one_condition() {
    let seller = connect(woocommerce(&["MUG", "CUP"]), |_| ()).await;
    let (node, shop) = (seller.node(), &seller.shops[0]);
    stock(&seller, &["MUG", "CUP"]).await;
    for (from, into) in [("MUG", "SPARE"), ("CUP", "MUG")] {
        shop.rename(from, into).unwrap();
    }
    audit(node, &[]).await.names(&["listing_other_sku woocommerce CUP"]);
    assert!(has_condition(node, "listings_unlinked").await);
    assert!(!has_condition(node, "listing_other_sku").await);
}

// Every shop shows its target, so only the ledger itself tells that these numbers cannot be true.
#[tokio::test]
async fn impossible_levels_are_found() {
    let seller = connect(woocommerce(&["MUG", "CUP"]), |_| ()).await;
    let (node, shop) = (seller.node(), &seller.shops[0]);
    stock(&seller, &["MUG", "CUP"]).await;
    let [mugs, _] = ["MUG", "CUP"].map(|sku| shop.sell_one(sku, 3).unwrap());
    seller.has("CUP", "committed", 3).await;
    seller.book("cancellation", &["CUP"], 2).await;
    seller.book("adjustment", &["MUG"], -9).await;
    shop.ship(mugs).unwrap();
    seller.has("MUG", "on_hand", -2).await;
    pushed(node).await;
    audit(node, &[]).await.names(&["negative_on_hand MUG", "committed_differs CUP"]);
    assert!(has_condition(node, "negative_on_hand").await);
    seller.book("receipt", &["MUG"], 2).await;
    ends(node, "negative_on_hand").await;
    assert!(has_condition(node, "committed_differs").await);
}

// Few merchants will ever type the command.
#[tokio::test]
async fn audits_run_by_themselves() {
    let often = |node: &mut Node| node.more = node.more.replace("audit = \"0s\"", "audit = \"2s\"");
    let seller = connect(woocommerce(&["MUG"]), often).await;
    stock(&seller, &["MUG"]).await;
    let verified = "1 of 1 listing verified in the last hour.";
    until_true(verified, async || sentence(seller.node()).await == verified).await;
}

// The result of an old audit would stand as if it were new.
#[tokio::test]
async fn an_overdue_audit_verifies_nothing() {
    let Some(faketime) = testkit::clock::faketime() else { return };
    let seller = connect(woocommerce(&["MUG"]), |node| {
        node.more = node.more.replace(", audit = \"0s\"", "");
        node.with_clock(&faketime);
    })
    .await;
    let node = seller.node();
    stock(&seller, &["MUG"]).await;
    audit(node, &[]).await.verifies(1);
    // The node rests for a minute after an audit, whatever its clock says.
    node.set_clock(2 * 3_600);
    until_true("the audit is overdue", async || has_condition(node, "audit_overdue").await).await;
    assert_eq!(sentence(node).await, "0 of 1 listing verified; 1 is not checked.");
    gauge(node, r#"failing{channel="woocommerce"} 1"#).await;
    audit(node, &[]).await.verifies(1);
    assert!(!has_condition(node, "audit_overdue").await);
}

//! Promise: the audit alone reports bugs of pushing, linking and order intake that the engine does not notice.
//!
//! Each story runs twice. With its bug, nothing needs attention before the audit. Without it, the audit finds nothing.

use marketplace::{ShopKind, ShopOptions};
use serde_json::{Value, json};
use testkit::until_true;

use super::{Audited, UNITS, audit, channel, conditions, connect, has_condition, pushed, stock};
use crate::support::seller::{Seller, shop};

/// Plays a story after which nothing needs attention, and audits. Also returns the story's result.
async fn audit_story(
    bug: Option<&str>,
    options: ShopOptions,
    story: &impl AsyncFn(&Seller) -> String,
) -> (Seller, Audited, String) {
    let planted = bug.map(|bug| ("STOCKRAFT_PLANTED_BUG".to_string(), bug.to_string()));
    let seller = connect(vec![options], |node| node.env.extend(planted.clone())).await;
    let (node, id) = (seller.node(), story(&seller).await);
    seller.shops[0].drained().await;
    testkit::agree(&[node]).await;
    pushed(node).await;
    let mut before = conditions(node).await;
    before.retain(|condition| !(condition["channel"].is_null() && condition["sku"].is_null()));
    assert_eq!(before, [Value::Null; 0], "{bug:?}");
    let audited = audit(node, &[]).await;
    (seller, audited, id)
}

/// Runs a story with and without a bug. The story returns the id of the listing or order that the finding must name.
async fn assert_found(
    bug: &str,
    options: ShopOptions,
    finding: &str,
    story: impl AsyncFn(&Seller) -> String,
) {
    let run = async |bug: Option<&str>| {
        let (seller, audited, id) = Box::pin(audit_story(bug, options.clone(), &story)).await;
        let Some(bug) = bug else {
            audited.names(&[""; 0]);
            return;
        };
        // A wrong order also makes a quantity wrong.
        assert!(audited.named().contains(finding), "{bug}: {}", audited.0);
        let code = finding.split(' ').next().unwrap();
        let mut found = audited.findings().iter().map(|finding| &finding["condition"]);
        let condition = found.find(|condition| condition["code"] == code).unwrap();
        assert!(
            condition["order"] == id || condition["parameters"]["listing"] == id,
            "not {id}: {condition}"
        );
        // A single row escapes its bug. Other repairs fail, so the follow-up of the next seconds must not end the finding.
        if bug != "last-row-is-not-sent" {
            tokio::time::sleep(std::time::Duration::from_secs(4)).await;
            assert!(has_condition(seller.node(), code).await, "{bug}");
        }
    };
    tokio::join!(Box::pin(run(Some(bug))), Box::pin(run(None)));
}

/// A shop that shows the opening stock from the start.
fn full(kind: ShopKind, skus: &[&str]) -> ShopOptions {
    let mut options = shop(kind, skus);
    for item in &mut options.items {
        item.units = UNITS;
    }
    options
}

fn woocommerce(skus: &[&str]) -> ShopOptions {
    full(ShopKind::WooCommerce, skus)
}

#[tokio::test]
async fn bugs_in_pushing_are_found() {
    let adjust = |skus: &'static [&str], units, listing: &'static str| {
        async move |seller: &Seller| {
            stock(seller, skus).await;
            seller.book("adjustment", skus, units).await;
            listing.to_string()
        }
    };
    let (one, two): (&[&str], &[&str]) = (&["MUG"], &["CUP", "MUG"]);
    let high = "quantity_too_high woocommerce MUG";
    tokio::join!(
        assert_found("zero-is-not-sent", woocommerce(one), high, adjust(one, -UNITS, "1")),
        assert_found("last-row-is-not-sent", woocommerce(two), high, adjust(two, -3, "2")),
    );
}

// A quantity that is too low looks like a sale or an edit, so only a person may raise it.
#[tokio::test]
async fn a_bug_that_pushes_too_little_becomes_a_question() {
    const ADDED: i64 = 65_536;
    let story = async |seller: &Seller| {
        stock(seller, &["MUG"]).await;
        seller.book("adjustment", &["MUG"], ADDED).await;
        "MUG".to_string()
    };
    let run = |bug| Box::pin(audit_story(bug, woocommerce(&["MUG"]), &story));
    let ((faulty, _, sku), (sound, audited, _)) =
        tokio::join!(run(Some("quantity-wraps")), run(None));
    audited.verifies(1);
    assert_eq!(sound.node().get("/v1/drifts").await["items"], json!([]));

    let node = faulty.node();
    until_true("a person is asked", async || has_condition(node, "drift_withheld").await).await;
    let questions = node.get("/v1/drifts").await;
    let found = ["sku", "shown", "withheld", "if_rejected"].map(|key| &questions["items"][0][key]);
    assert_eq!(json!(found), json!([sku, UNITS, ADDED, UNITS + ADDED]), "{questions}");

    // The shop shows its target, which lacks the withheld units.
    let audited = audit(node, &[]).await;
    assert!(audited.named().contains("drift_withheld woocommerce MUG"), "{}", audited.0);
    assert_eq!(audited.0["verification"]["verified"], 0);
}

#[tokio::test]
async fn bugs_in_linking_are_found() {
    let skus = ["MUG", "MUG-XL"];
    let second = async |seller: &Seller| {
        stock(seller, &skus).await;
        "2".to_string()
    };
    // Beside a listing of MUG, the catalogue itself would ask about the shared SKU.
    let alone = async |seller: &Seller| {
        seller.book("receipt", &skus[..1], UNITS).await;
        stock(seller, &skus[1..]).await;
        "1".to_string()
    };
    let variation = ShopOptions { parents: [(2, 7)].into(), ..woocommerce(&skus) };
    let mut two_places = full(ShopKind::Shopify, &["MUG"]);
    two_places.add_place("2").unwrap();
    let counter = async |seller: &Seller| {
        channel(seller.node(), "place shopify 2 counter").await;
        stock(seller, &["MUG"]).await;
        let count = json!({ "id": "counter", "kind": "adjustment", "sku": "MUG", "quantity": 3, "location": "counter" });
        seller.post("/v1/movements", &json!({ "movements": [count] })).await;
        "gid://shopify/InventoryItem/1".to_string()
    };
    tokio::join!(
        assert_found(
            "variations-are-skipped",
            variation,
            "listing_unknown woocommerce MUG-XL",
            &second
        ),
        assert_found(
            "sku-suffix-is-cut",
            woocommerce(&skus[1..]),
            "listing_other_sku woocommerce MUG",
            alone
        ),
        assert_found(
            "locations-are-forgotten",
            two_places,
            "listing_other_location shopify MUG",
            counter
        ),
    );
}

#[tokio::test]
async fn bugs_in_order_intake_are_found() {
    let skus = ["CUP", "MUG"];
    // Sells each basket, and passes the last order to `then`.
    let orders = |baskets: &'static [&[(&str, u32)]],
                  then: fn(&marketplace::SimulatedShop, u64)| {
        async move |seller: &Seller| {
            stock(seller, &skus).await;
            let (shop, mut order) = (&seller.shops[0], 0);
            for basket in baskets {
                order = shop.sell(basket).unwrap();
                shop.drained().await;
            }
            then(shop, order);
            shop.order_name(order).unwrap()
        }
    };
    let found =
        |bug, finding, story| assert_found(bug, full(ShopKind::Generic, &skus), finding, story);
    let (differs, missing) = ("order_differs generic MUG", "order_missing generic MUG");
    tokio::join!(
        found("second-line-is-lost", differs, orders(&[&[("CUP", 1), ("MUG", 1)]], |_, _| ())),
        found("line-is-one-unit", differs, orders(&[&[("MUG", 3)]], |_, _| ())),
        found(
            "shipment-is-ignored",
            differs,
            orders(&[&[("MUG", 3)]], |shop, order| shop.ship(order).unwrap())
        ),
        found("delivery-keys-collide", missing, orders(&[&[("CUP", 1)], &[("MUG", 1)]], |_, _| ())),
    );
}

//! Promise: an audit reads the masters of the stock, and never passes beside a known difference from one.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use marketplace::ShopKind;
use marketplace::fake::{Fake, reply_with};
use serde_json::json;
use testkit::{until, until_true};

use super::{Audited, UNITS, audit, channel, connect, has_condition, pushed, stock};
use crate::support::command::{at, run};
use crate::support::seller::{Seller, shop, shows};

/// Asserts that the mugs differ from their master's, and that only the other listing is verified.
#[track_caller]
fn differs(audited: &Audited, expected: [&str; 4]) {
    audited.names(&["master_differs MUG"]);
    let parameters = ["master", "cause", "found", "expected"].map(|name| audited.parameter(name));
    assert_eq!(json!(parameters), json!(expected));
    assert_eq!(audited.0["verification"]["verified"], 1);
    assert_eq!(audited.0["verification"]["not_synced"], 1);
}

/// Asserts that an audit verifies nothing, because a master is in doubt.
async fn is_in_doubt(seller: &Seller, cause: &str) {
    let audited = audit(seller.node(), &[]).await;
    assert_eq!(audited.names(&["audit_awaits_master"]).parameter("cause"), cause);
    assert_eq!(audited.0["verification"]["verified"], 0);
}

/// Audits the first shop, once it shows so many mugs.
async fn audit_at(seller: &Seller, mugs: i64) -> Audited {
    shows(&seller.shops[0], &[("MUG", mugs)]).await;
    pushed(seller.node()).await;
    audit(seller.node(), &["shopify"]).await
}

// The shop offered 40 of Odoo's 30, and the audit passed.
#[tokio::test(flavor = "multi_thread")]
async fn a_rejection_of_odoos_number_fails_the_audit() {
    let skus = ["MUG", "CUP"];
    let mut shops = [ShopKind::Shopify, ShopKind::Odoo].map(|kind| shop(kind, &skus));
    for item in &mut shops[1].items {
        item.units = 30;
    }
    let seller =
        connect(shops.into(), |node| node.more = node.more.replace("push = true\n", "")).await;
    let node = seller.node();
    seller.book("receipt", &skus, 30).await;
    audit_at(&seller, 30).await.verifies(2);
    seller.book("adjustment", &["MUG"], 10).await;
    audit(node, &["odoo"]).await.verifies(0);
    let drift = until("the write is replaced", async || {
        node.list("/v1/drifts", 9).await.into_iter().find(|drift| drift["sku"] == "MUG")
    })
    .await;
    let reject = format!("/v1/drifts/{}/reject", drift["id"].as_str().unwrap());
    node.call("POST", &reject, None).await.unwrap();
    differs(&audit_at(&seller, 40).await, ["odoo", "rejected", "40", "30"]);
    assert!(!has_condition(node, "master_differs").await);
}

// The shop would count as verified for the five minutes until the next reading.
#[tokio::test(flavor = "multi_thread")]
async fn an_audit_of_a_shop_reads_fba_and_wfs() {
    for (kind, place) in [(ShopKind::Amazon, "fba-us"), (ShopKind::Walmart, "wfs")] {
        let seller =
            connect(vec![shop(ShopKind::Shopify, &["MUG"]), shop(kind, &[])], |_| ()).await;
        let (node, location) = (seller.node(), format!("{}/{place}", kind.as_str()));
        let mirrored =
            async || node.get("/v1/stock/MUG").await["locations"][&location]["on_hand"].clone();
        seller.book("receipt", &["MUG"], 1).await;
        seller.book("adjustment", &["MUG"], 1).await;
        seller.shops[1].set_warehoused("MUG", 10);
        channel(node, &format!("reconcile {}", kind.as_str())).await;
        until_true("the marketplace's stock is read", async || mirrored().await == 10).await;
        channel(node, &format!("set shopify --sells-from main,{location}")).await;
        seller.shops[1].set_warehoused("MUG", 4);
        audit_at(&seller, 12).await.names(&[""; 0]);
        assert_eq!(mirrored().await, 4);
    }
}

// Orders explain a difference from the last file. A receipt that the warehouse lacks does not.
#[tokio::test(flavor = "multi_thread")]
async fn a_write_beside_a_feed_and_a_held_file_fail_the_audit() {
    let seller = connect(vec![shop(ShopKind::Shopify, &["MUG", "CUP"])], |_| ()).await;
    stock(&seller, &["MUG", "CUP"]).await;
    let command = |words: &str| run(&mut at(seller.node(), words));
    let send = |rows: &str| {
        let file = seller.node().dir.join("levels.csv");
        std::fs::write(&file, format!("sku,on_hand\n{rows}\n")).unwrap();
        command(&format!("feed run north {}", file.display()));
    };
    command("feed set north --never-hold").ends(0, "");
    send("MUG,12");
    seller.book("sale", &["MUG"], 2).await;
    seller.book("fulfilment", &["MUG"], 2).await;
    seller.book("receipt", &["MUG", "CUP"], 5).await;
    differs(&audit_at(&seller, 15).await, ["north", "written", "15", "10"]);
    send("MUG,15");
    audit_at(&seller, 15).await.verifies(2);
    command("feed set north --location far").ends(0, "");
    // The first file for a new location is held.
    send("MUG,500");
    is_in_doubt(&seller, "held").await;
    command("feed reject north").ends(0, "");
    is_in_doubt(&seller, "rejected").await;
}

// Its next scheduled fetch is an hour away.
#[tokio::test(flavor = "multi_thread")]
async fn an_audit_fetches_a_feed() {
    let seller = connect(vec![shop(ShopKind::Shopify, &["MUG"])], |_| ()).await;
    stock(&seller, &["MUG"]).await;
    let is_down = Arc::new(AtomicBool::new(false));
    let server = Fake::start({
        let is_down = Arc::clone(&is_down);
        move |_| {
            let status = if is_down.load(Ordering::Relaxed) { 500 } else { 200 };
            ready(reply_with(status, "sku,on_hand\nMUG,11\n"))
        }
    })
    .await;
    let words = format!("feed set north --never-hold --url {}", server.url);
    run(&mut at(seller.node(), &words)).ends(0, "");
    audit_at(&seller, UNITS + 1).await.verifies(1);
    is_down.store(true, Ordering::Relaxed);
    is_in_doubt(&seller, "unreadable").await;
}

//! Promise: commands add a channel, make it live, keep units back, close it and remove it. Nobody needs curl.

use marketplace::ShopKind;
use serde_json::json;

use crate::orders::search::run;
use crate::support::api::{attention, await_attention, send};
use crate::support::seller::{Seller, shop, shows};

// Going live overwrote a shop's quantities without a word, and a shop that was paused for a holiday went on selling.
#[tokio::test]
async fn a_channel_goes_live_is_closed_and_is_removed() {
    let mut options = shop(ShopKind::Shopify, &["MUG", "CUP", "PEN"]);
    options.items.iter_mut().for_each(|item| item.units = 7);
    let in_shadow = "[[channel]]\nshadow = true";
    let seller = Seller::start(vec![options], |node| {
        node.more = node.more.replace("[[channel]]", in_shadow);
    })
    .await;
    let (node, store) = (seller.node(), &seller.shops[0]);
    let says = async |line: &str, words: &str| {
        let said = run(node, &line.split(' ').collect::<Vec<_>>())
            .await
            .unwrap_or_else(|said| format!("failed: {said}"));
        assert!(
            said.contains(words) && said.starts_with("failed") == words.starts_with("failed"),
            "{line}: {said}"
        );
    };
    says("channel set shopify --rate 100 --per-day 9000", "100.0       40     9000").await;
    says("channel set shopify --home 9", "failed").await;
    for path in [
        "/v1/channels/shopify",
        "/v1/channels/shopify/catalogue",
        "/v1/channels/shopify/places",
        "/v1/policies",
    ] {
        let mut response = node.get(path).await;
        assert_eq!(node.send("PUT", path, Some(&response)).await.unwrap().status, 200, "{path}");
        response["shadw"] = json!(true);
        assert_eq!(node.send("PUT", path, Some(&response)).await.unwrap().status, 422, "{path}");
    }
    seller.book("receipt", &["MUG", "CUP"], 9).await;
    seller.book("adjustment", &["MUG", "CUP"], 1).await;
    seller.list(&seller.listings()).await;
    says("policy set --channel shopify --keep-back 2", "the policies are set").await;
    says("policy set --sku CUP --max 3", "the policies are set").await;
    says("policy list", "CUP   shared  shopify 2     -               3").await;
    testkit::until_true("all listings are read", async || {
        node.post("/v1/channels/shopify/live?dry_run=true", &json!({}))
            .await
            .text()
            .contains("\"unread\":0")
    })
    .await;
    says("channel live shopify --dry-run", "3 listings, 1 raised, 1 lowered, 1 never counted")
        .await;
    says("channel close shopify", "failed").await;
    says("channel live shopify", "stockraft change undo").await;
    shows(store, &[("MUG", 8), ("CUP", 3), ("PEN", 7)]).await;

    says("channel close shopify --until 2999-01-07", "closed until 2999-01-07T00:00").await;
    shows(store, &[("MUG", 0), ("CUP", 0), ("PEN", 0)]).await;
    says("channel list", "closed").await;
    says("stock explain shopify MUG", "since the shop is closed").await;
    assert_warning_without_pushes(node).await;
    says("policy remove CUP", "the policies are set").await;
    says("channel open shopify", "shopify").await;
    shows(store, &[("MUG", 8), ("CUP", 8), ("PEN", 7)]).await;

    says("channel remove shopify --abandon", "shopify is removed\n").await;
    says("channel list", "stockraft channel add shopify").await;
    assert_eq!(node.get("/v1/config/channels").await["missing"], json!(["shopify"]));
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("before.csv").display().to_string();
    says(&format!("channel export shopify {file}"), "quantities").await;
    says(
        &format!("stock import {file} --dry-run"),
        "7 units added to 1 stock level, 6 units removed from 2 stock levels",
    )
    .await;
    says("channel add shopify", "shopify").await;
    says("channel list", "shadow").await;
}

/// A closed channel that gets no pushes may go on selling.
async fn assert_warning_without_pushes(node: &testkit::Node) {
    let pushes = "/v1/channels/shopify/pushes";
    send(node, "PUT", pushes, &json!({ "pushes": false })).await;
    assert_eq!(await_attention(node, "shop_warning").await["id"], "shop_warning/shopify/closed");
    send(node, "PUT", pushes, &json!({ "pushes": true })).await;
    assert_eq!(attention(node, "shop_warning").await, None);
}

// A closed shop kept selling, and a removal stood still, without a word in the attention list or the status.
#[tokio::test]
async fn a_shop_that_cannot_be_emptied_is_named() {
    let mut options = shop(ShopKind::WooCommerce, &["S&amp;P", "PEN"]);
    options.items[1].units = 3;
    let seller = Seller::start(vec![options], |_| ()).await;
    let (node, store) = (seller.node(), &seller.shops[0]);
    let name = store.options().name.clone();
    let does = async |verb| run(node, &["channel", verb, &name]).await;
    let named = async |code| super::backorders::items(node, code).await;
    let export = "ID,Type,SKU,In stock?,Stock\n1,simple,S&amp;P,1,4\n";
    crate::support::api::upload(node, "/v1/imports/stock", export).await;
    seller.has("S&P", "on_hand", 4).await;
    run(node, &["channel", "catalogue", &name, "--read"]).await.unwrap();
    shows(store, &[("S&amp;P", 4)]).await;
    assert!(named("closed_but_selling").await.is_empty());
    does("close").await.unwrap();
    assert!(named("closed_but_selling").await[0]["text"].to_string().contains("PEN"));
    shows(store, &[("S&amp;P", 0)]).await;
    does("open").await.unwrap();
    shows(store, &[("S&amp;P", 4)]).await;

    does("pause").await.unwrap();
    does("remove").await.unwrap_err();
    let status = does("status").await.unwrap();
    assert!(status.contains("is being removed, and may still sell 1 listing"), "{status}");
    assert_eq!(named("removal_stalled").await.len(), 1);
}

//! The catalogues of Amazon, Walmart, Odoo and adapters.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use std::time::Duration;

use marketplace::connect::shop_config;
use marketplace::fake::{Fake, FakeRequest, reply_with};
use marketplace::{Label, ShopItem, ShopKind, ShopOptions, SimulatedShop};
use parsing::catalogue::LookupResult;
use serde_json::json;
use types::catalogue::{CatalogueFact, CatalogueItem, Tracking};
use types::fact::Fact;

use super::channel;
use crate::settings::ChannelConfig;
use crate::{OfferAddress, OrderSource, QuantityRow};

const NAME: &str = "<b>Tasse</b>, \"groß\" 杯";
const PICTURE: &str = "https://shop.example/mug.jpg";

/// All listings, without the pauses that the channel asks for.
pub(crate) async fn read_all(source: &dyn OrderSource) -> Vec<CatalogueItem> {
    let (mut items, mut cursor) = (Vec::new(), None);
    loop {
        let page = source.catalogue(cursor.as_deref()).await.unwrap().unwrap();
        assert!(page.unreadable.is_empty() && page.products.len() <= 1_000, "{page:?}");
        tokio::time::sleep(Duration::from_millis(page.wait_ms.min(20))).await;
        items.extend(page.products.into_iter().flat_map(|product| product.items));
        cursor = page.next;
        if cursor.is_none() {
            return items;
        }
    }
}

/// A shop whose first item shows another SKU, and whose second is not tracked.
async fn untidy(kind: ShopKind, odoo_version: u16, items: u64) -> (SimulatedShop, ChannelConfig) {
    let mut options = ShopOptions::new("shop", kind);
    let item = |n| ShopItem { sku: format!("S{n}"), listing: n, units: 3 };
    options.items = (1..=items).map(item).collect();
    let (sku, barcode) = ("mug/ä 1".into(), "04012345678901".into());
    options.labels.insert(1, Label { sku, barcode, picture: PICTURE.into(), ..Label::new(NAME) });
    options.unmanaged.insert(2);
    (options.odoo_version, options.feed_after) = (odoo_version, Duration::from_millis(50));
    options.amazon.applied_after = Duration::ZERO;
    let shop = SimulatedShop::start(options).await.unwrap();
    let channel = channel(&shop_config(&shop, "http://127.0.0.1/webhooks/"));
    (shop, channel)
}

async fn found(source: &dyn OrderSource, id: &str) -> CatalogueItem {
    match source.look_up(id).await.unwrap() {
        LookupResult::Found(mut product) => product.items.remove(0),
        other => panic!("{id}: {other:?}"),
    }
}

/// Returns the first two listings, after the shop has shown that their ids work.
async fn follow(kind: ShopKind, odoo_version: u16, count: u64) -> [CatalogueItem; 2] {
    let (shop, channel) = untidy(kind, odoo_version, count).await;
    let source = channel.source().unwrap();
    let items = read_all(&*source).await;
    let ids: std::collections::BTreeSet<_> = items.iter().map(|item| &item.spec.id).collect();
    assert_eq!([ids.len(), items.len()], [usize::try_from(count).unwrap(); 2]);
    let mug = &items[0];
    for item in [mug, &found(&*source, &mug.spec.id).await] {
        assert_eq!((&item.spec, item.sku.as_deref()), (&mug.spec, Some("mug/ä 1")));
        assert_eq!(item.description.name.as_deref(), Some(NAME));
        assert_eq!(item.description.barcode.as_deref(), Some("04012345678901"));
    }
    let place = OfferAddress {
        sku: "MUG".into(),
        listing: mug.spec.id.clone(),
        location: channel.api.as_ref().unwrap().location_id.clone().unwrap_or_default(),
        settings: mug.spec.settings.clone(),
    };
    let row = QuantityRow { place, quantity: 9, from: 3, is_relative: false };
    channel.target().unwrap().set(&[row], "key").await.unwrap();
    let shown = found(&*source, &mug.spec.id).await.quantity;
    assert_eq!((shop.available("S1"), shown.unwrap_or(9)), (Some(9), 9));

    shop.delete_product("S3").unwrap();
    assert_eq!(source.look_up(&items[2].spec.id).await, Ok(LookupResult::Deleted));
    shop.remake("S3", 1).unwrap();
    shop.rename("S4", "NEW").unwrap();
    let after = read_all(&*source).await;
    let has_ids = matches!(kind, ShopKind::Odoo | ShopKind::Generic);
    let id_of = |sku| &after.iter().find(|item| item.sku.as_deref() == Some(sku)).unwrap().spec.id;
    assert_eq!(*id_of("S3") != items[2].spec.id, has_ids);
    assert_eq!(*id_of("NEW") == items[3].spec.id, has_ids);
    assert_eq!(found(&*source, id_of("NEW")).await.sku.as_deref(), Some("NEW"));
    shop.shutdown().await;
    [items[0].clone(), items[1].clone()]
}

#[tokio::test]
async fn amazons_catalogue_is_followed() {
    let [mug, fulfilled] = follow(ShopKind::Amazon, 19, 1_200).await;
    assert_eq!((mug.quantity, mug.tracking), (Some(3), Some(Tracking::Own)));
    assert_eq!((fulfilled.quantity, fulfilled.tracking), (None, Some(Tracking::Marketplace)));
}

#[tokio::test]
async fn walmarts_catalogue_is_followed() {
    let [_, fulfilled] = follow(ShopKind::Walmart, 19, 1_200).await;
    assert_eq!(fulfilled.tracking, None, "the list does not say it");
}

/// The list would leave out all items after the first 10,000.
#[tokio::test]
async fn a_large_seller_at_walmart_is_read_by_a_report() {
    let (_shop, channel) = untidy(ShopKind::Walmart, 19, 11_001).await;
    let items = read_all(&*channel.source().unwrap()).await;
    let reported = &items[1_000..];
    assert_eq!(reported.len(), 11_001);
    assert_eq!(reported[0].description.name.as_deref(), Some(NAME));
    assert_eq!(reported[0].description.picture.as_deref(), Some(PICTURE));
    assert_eq!(reported[1].tracking, Some(Tracking::Marketplace));
}

#[tokio::test]
async fn odoos_catalogue_is_followed() {
    for (version, count) in [(16, 5), (18, 5), (19, 501)] {
        let [mug, service] = follow(ShopKind::Odoo, version, count).await;
        assert!(
            mug.description.picture.unwrap().ends_with("/web/image/product.product/1/image_512")
        );
        assert_eq!(service.description.picture.as_deref(), Some(""));
        assert_eq!(
            [mug.tracking, service.tracking],
            [Tracking::Own, Tracking::Untracked].map(Some)
        );
    }
}

#[tokio::test]
async fn an_adapters_catalogue_is_followed() {
    let [mug, service] = follow(ShopKind::Generic, 19, 250).await;
    assert_eq!(mug.description.picture.as_deref(), Some(PICTURE));
    assert_eq!((mug.quantity, service.tracking), (Some(3), Some(Tracking::Untracked)));
}

/// Without its webhooks, a deleted product would be pushed to for a day. A sale must name the listing as the catalogue does.
#[tokio::test]
async fn sales_and_webhooks_name_the_listings_of_the_catalogue() {
    for kind in [ShopKind::Walmart, ShopKind::Odoo, ShopKind::Generic, ShopKind::Amazon] {
        let (shop, channel) = untidy(kind, 19, 3).await;
        let source = channel.source().unwrap();
        shop.rename("S1", "NEW").unwrap();
        let items = read_all(&*source).await;
        let order = shop.order_name(shop.sell_one("S1", 1).unwrap()).unwrap();
        let record = match kind {
            ShopKind::Generic => source.changes(0, None).await.unwrap().records.remove(0),
            _ => source.order(&order).await.unwrap().unwrap(),
        };
        let parsing::ParseResult::Facts(facts) = record.understood else { panic!("{kind:?}") };
        let mut named = facts.iter().filter_map(|fact| match fact {
            Fact::Image { lines, .. } => lines[0].listing.as_ref().or(lines[0].sku.as_ref()),
            _ => None,
        });
        assert_eq!(named.next(), Some(&items[0].spec.id), "{kind:?}");
        if kind == ShopKind::Amazon {
            // They go to its queue: one for the old SKU, and one for the new.
            let sent = shop
                .webhooks()
                .into_iter()
                .filter(|sent| sent.topic == "LISTINGS_ITEM_STATUS_CHANGE");
            assert_eq!(sent.count(), 2);
            continue;
        }
        let node = Fake::always(200, "").await;
        shop.set_targets(std::slice::from_ref(&node.url)).unwrap();
        shop.delete_product("S3").unwrap();
        shop.drained().await;
        let bodies = node.asked().into_iter().map(|sent| sent.json().to_string());
        let mut told =
            bodies.filter_map(|body| crate::reparse(&channel, "", body.as_bytes())).flatten();
        let is_told = told.any(|fact| matches!(fact,
            Fact::Catalogue(CatalogueFact::Outdated { id } | CatalogueFact::Deleted { id }) if id == items[2].spec.id));
        assert!(is_told, "{kind:?}");
    }
}

/// Adapters are older than these requests. A refusal must neither be a fault of the channel nor remove a listing.
#[tokio::test]
async fn an_adapter_need_not_have_a_catalogue() {
    let error = r#"{"error":"the type is unknown"}"#;
    let others = [
        r#"{"rows":[{"sku":"A","status":"not_found"}]}"#,
        r#"{"deleted":"B"}"#,
        "[]",
        "ok",
        "",
        error,
    ];
    let rejections = [(400, error), (404, error), (404, "<html>"), (405, ""), (501, "")];
    for (status, body) in others.map(|body| (200, body)).into_iter().chain(rejections) {
        let fake = Fake::always(status, body).await;
        let config = format!(
            "name = 'a'\nkind = 'generic'\nsecrets = ['whsec_c2ltdWxhdGVkLXNlY3JldC1vZi0yNC1ieXRlcw==']\n\
             api = {{ base_url = '{}' }}",
            fake.url
        );
        let source = channel(&config).source().unwrap();
        assert_eq!(source.catalogue(None).await, Ok(None), "{status} {body}");
        assert_eq!(source.look_up("A").await, Ok(LookupResult::Unknown), "{status} {body}");
        assert!(source.catalogue(Some("2")).await.is_err(), "a reading would seem to be whole");
    }
}

/// A product of another company is hidden from searches, and its listing must stay.
#[tokio::test]
async fn only_an_archived_or_missing_product_of_odoo_is_deleted() {
    let fake = Fake::start(|asked: FakeRequest| async move {
        match (asked.json()["ids"][0].as_u64(), asked.json()["domain"][0][2][0].as_u64()) {
            (Some(1), _) => reply_with(403, r#"{"name":"odoo.exceptions.AccessError"}"#),
            (Some(2), _) => reply_with(404, r#"{"name":"odoo.exceptions.MissingError"}"#),
            (_, Some(3)) => reply_with(200, r#"[{"id":3,"active":false}]"#),
            _ => reply_with(200, "[]"),
        }
    })
    .await;
    let source = super::sources::odoo(&fake);
    for (id, is_deleted) in [("1", false), ("2", true), ("3", true), ("MUG", false)] {
        let expected = if is_deleted { LookupResult::Deleted } else { LookupResult::Unknown };
        assert_eq!(source.look_up(id).await, Ok(expected), "{id}");
    }
}

/// Walmart's cursor lasts two minutes, and the node may pause for longer. A 404 of its gateway deletes nothing.
#[tokio::test]
async fn walmarts_list_goes_on_after_its_cursor_has_ended() {
    let fake = Fake::start(|asked: FakeRequest| async move {
        let page = |sku, total| json!({ "ItemResponse": [{ "sku": sku }], "totalItems": total, "nextCursor": "c" });
        let (status, body) = match asked.target.as_str() {
            "/v3/token" => (200, json!({ "access_token": "t" })),
            "/v3/items?nextCursor=%2A&offset=0&limit=1000" => (200, page("A", 2)),
            "/v3/items?nextCursor=c&offset=1&limit=1000" => (400, json!({})),
            "/v3/items?nextCursor=%2A&offset=1&limit=1000" => (200, page("B", 10_001)),
            "/v3/reports/reportRequests?reportType=ITEM&reportVersion=v4" => (200, json!({ "requestId": "r" })),
            "/v3/reports/reportRequests/r" => (200, json!({ "requestStatus": "READY" })),
            "/v3/reports/downloadReport?requestId=r" => {
                (200, json!({ "downloadURL": format!("http://{}/file", asked.header("host")) }))
            }
            "/file" if asked.header("wm_sec.access_token").is_empty() => return reply_with(200, "SKU\nC"),
            "/v3/items/count?productIdType=SKU" => (200, json!({ "count": 3 })),
            _ => (404, json!({ "error": [{ "code": "CONTENT_NOT_FOUND.GMP_GATEWAY_API" }] })),
        };
        reply_with(status, body.to_string())
    })
    .await;
    let config = format!(
        "name = 'a'\nkind = 'walmart'\nsecrets = ['a-secret-of-some-length']\nverify = {{ scheme = 'basic', user = 'a' }}\n\
         api = {{ base_url = '{}', client_id = 'c', client_secret = 'a-secret' }}",
        fake.url
    );
    let source = channel(&config).source().unwrap();
    let ids: Vec<String> = read_all(&*source).await.into_iter().map(|item| item.spec.id).collect();
    assert_eq!(ids, ["A", "B", "C"]);
    for sku in ["count", "A", ".."] {
        assert_eq!(source.look_up(sku).await, Ok(LookupResult::Unknown), "{sku}");
    }
}

/// A filter that is ignored lists the whole shop with each poll. A page that is left out hides new listings.
#[tokio::test]
async fn changed_products_are_listed_and_no_others() {
    use ShopKind::{Amazon, Ebay, Odoo, Shopify, WooCommerce};
    for kind in [WooCommerce, Shopify, Odoo, Ebay, Amazon] {
        let (shop, channel) = untidy(kind, 19, 70).await;
        let (source, since_ms) = (channel.source().unwrap(), runtime::clock::now_ms() - 60_000);
        (11..=70).for_each(|n| shop.set_backorders(&format!("S{n}"), n > 60).unwrap());
        let (mut found, mut cursor) = (std::collections::BTreeMap::new(), None);
        loop {
            let changes = source.changed_products(since_ms, cursor.as_deref()).await.unwrap();
            let items = changes.page.products.into_iter().flat_map(|product| product.items);
            found.extend(items.map(|item| (item.spec.id, item.sells_at_zero)));
            found.extend(changes.outlines.into_iter().map(|outline| (outline.id, None)));
            cursor = changes.page.next;
            if cursor.is_none() {
                break;
            }
        }
        let selling = found.values().filter(|sells| **sells == Some(true)).count();
        let expected = if matches!(kind, WooCommerce | Shopify) { 10 } else { 0 };
        assert_eq!((found.len(), selling), (60, expected), "{kind:?}");
    }
}

/// eBay cuts its answer off without a word.
#[tokio::test]
async fn a_full_answer_of_ebay_is_asked_for_in_halves() {
    let (shop, channel) = untidy(ShopKind::Ebay, 19, 3_001).await;
    let (source, since_ms) = (channel.source().unwrap(), runtime::clock::now_ms() - 3_600_000);
    (1..=3_001).for_each(|n| shop.set_backorders(&format!("S{n}"), false).unwrap());
    let (mut counts, mut cursor) = (Vec::new(), None);
    for _ in 0..3 {
        let changes = source.changed_products(since_ms, cursor.as_deref()).await.unwrap();
        counts.push(changes.outlines.len());
        assert_eq!(changes.quantities.is_empty(), changes.outlines.is_empty());
        cursor = changes.page.next;
    }
    assert_eq!(counts, [3_000, 0, 3_000]);
}

/// A product that begins to keep the stock of its variations does not change their times.
#[test]
fn the_outline_of_a_variable_product_says_who_keeps_its_stock() {
    for (keeps, ids) in [(false, &["17", "18"][..]), (true, &["17", "18", "16"])] {
        let row =
            json!({ "id": 16, "type": "variable", "manage_stock": keeps, "variations": [17, 18] });
        let row = crate::woocommerce::parser::catalogue::row(row.to_string().as_bytes()).unwrap();
        assert_eq!(row.outline().unwrap().listings, ids);
    }
}

// An audit asks only about the listings that a list marks.
#[test]
fn reports_mark_inactive_listings() {
    for (layout, text) in [
        (&crate::amazon::parser::catalogue::REPORT, "seller-sku\tstatus\nA\tActive\nB\tInactive\n"),
        (
            &crate::walmart::parser::catalogue::REPORT,
            "SKU,Publish Status\nA,STAGE\nB,SYSTEM_PROBLEM\n",
        ),
    ] {
        let report = parsing::report::ListingReport::open(Box::new(text.as_bytes()), layout, "");
        assert_eq!(report.unwrap().page().unwrap().inactive, ["B"]);
    }
}

// A holiday or a restock would raise an alarm for each listing.
#[test]
fn only_an_enforcement_blocks_an_amazon_listing() {
    let is_blocked = |status: &str, action: &str| {
        let issue = json!({"enforcements": {"actions": [{"action": action}]}});
        let body = json!({"summaries": [{"status": [status]}], "issues": [issue]}).to_string();
        crate::amazon::parser::catalogue::is_suppressed(body.as_bytes()).unwrap()
    };
    assert!(is_blocked("DISCOVERABLE", "LISTING_SUPPRESSED"));
    assert!(!is_blocked("DISCOVERABLE", "ATTRIBUTE_SUPPRESSED"));
    assert!(!is_blocked("BUYABLE", "LISTING_SUPPRESSED"));
}

// An item that the seller has ended would raise an alarm.
#[test]
fn only_a_system_problem_blocks_a_walmart_item() {
    use crate::walmart::parser::catalogue::{has_system_problem, items};
    for (status, lifecycle, is_blocked) in [
        ("SYSTEM_PROBLEM", "ACTIVE", true),
        ("SYSTEM_PROBLEM", "ARCHIVED", false),
        ("UNPUBLISHED", "ACTIVE", false),
    ] {
        let item = json!({"sku": "A", "publishedStatus": status, "lifecycleStatus": lifecycle});
        let body = json!({"ItemResponse": [item]}).to_string();
        assert_eq!(has_system_problem(body.as_bytes(), "A"), Ok(is_blocked));
        assert_eq!(items(body.as_bytes()).unwrap().page.inactive.len(), usize::from(is_blocked));
    }
}

// Drafts, and units that are kept for a retail location, would raise an alarm.
#[test]
fn a_merchants_choice_does_not_block_a_shopify_variant() {
    let level = |id: &str| json!({"location": {"id": id}, "quantities": [{"quantity": 3}]});
    let levels = ["gid://shopify/Location/1", "gid://shopify/Location/2"].map(level);
    let blocked = json!({
        "id": "gid://shopify/ProductVariant/1", "sellableOnlineQuantity": 0,
        "inventoryPolicy": "DENY", "requiresComponents": false,
        "product": {"id": "gid://shopify/Product/2", "status": "ACTIVE", "publishedAt": "2026-01-01T00:00:00Z"},
        "inventoryItem": {"id": "gid://shopify/InventoryItem/3", "tracked": true, "inventoryLevels": {"nodes": levels}},
    });
    let is_blocked = |variant: &serde_json::Value| {
        let body = json!({"data": {"found": {"variants": {"nodes": [variant]}}}}).to_string();
        crate::shopify::parser::catalogue::is_blocked(body.as_bytes(), Some(1)).unwrap()
    };
    assert!(is_blocked(&blocked));
    for (path, value) in [
        ("/sellableOnlineQuantity", json!(3)),
        ("/sellableOnlineQuantity", json!(null)),
        ("/inventoryPolicy", json!("CONTINUE")),
        ("/requiresComponents", json!(true)),
        ("/product/status", json!("DRAFT")),
        ("/product/publishedAt", json!(null)),
        ("/inventoryItem/tracked", json!(false)),
        ("/inventoryItem/inventoryLevels/nodes/0", level("gid://shopify/Location/3")),
        ("/inventoryItem/inventoryLevels/nodes/1/quantities/0/quantity", json!(0)),
    ] {
        let mut variant = blocked.clone();
        *variant.pointer_mut(path).unwrap() = value;
        assert!(!is_blocked(&variant), "{path}");
    }
}

// Each product of a retail location would be a finding that nothing ends.
#[tokio::test]
async fn a_shopify_location_need_not_sell_online() {
    let (shop, mut channel) = untidy(ShopKind::Shopify, 18, 4).await;
    shop.set_blocked("S3", true).unwrap();
    for (sells_online, is_blocked) in [(None, true), (Some(false), false)] {
        channel.api.as_mut().unwrap().sells_online = sells_online;
        assert_eq!(channel.source().unwrap().is_blocked("3").await, Ok(is_blocked));
    }
}

// A hold would stay unnoticed until its listing is about to renew itself.
#[tokio::test]
async fn each_round_of_searches_finds_an_ebay_listing_on_hold() {
    let (shop, channel) = untidy(ShopKind::Ebay, 18, 4).await;
    let source = channel.source().unwrap();
    shop.set_blocked("S3", true).unwrap();
    for _ in 0..2 {
        let mut found = Vec::new();
        for _ in 0..16 {
            found.extend(source.suspected_blocked().await.unwrap());
        }
        found.dedup();
        assert_eq!(found, ["3"]);
    }
}

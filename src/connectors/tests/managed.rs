//! The stock that Amazon and Walmart keep for a seller, and who fulfils a listing in several marketplaces.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use std::future::ready;

use marketplace::connect::shop_config;
use marketplace::fake::{Fake, FakeRequest, reply_with};
use marketplace::{ShopKind, ShopOptions, SimulatedShop};
use parsing::catalogue::LookupResult;
use serde_json::{Value, json};
use types::catalogue::{CatalogueItem, Tracking};

use super::catalogues::read_all;
use super::channel;
use crate::OrderSource;
use crate::api::ApiError;

const GERMANY: &str = "A1PA6795UKMFR9";
const FRANCE: &str = "A13V1IB3VIYZZH";
const BRITAIN: &str = "A1F83G8C2ARO7P";
/// The body that [`seller`] sends with a 403.
const DENIED: &str =
    r#"{"errors":[{"code":"Unauthorized","message":"Access to requested resource is denied."}]}"#;

/// A seller of a kind at a server that issues tokens, and otherwise responds by the target.
async fn seller(kind: &str, respond: fn(&FakeRequest) -> String) -> (Box<dyn OrderSource>, Fake) {
    let fake = Fake::start(move |asked: FakeRequest| {
        let is_token = asked.target == "/token";
        let body: String =
            if is_token { r#"{"access_token":"t"}"#.into() } else { respond(&asked) };
        ready(reply_with(if body == DENIED { 403 } else { 200 }, body))
    })
    .await;
    let (url, is_amazon) = (&fake.url, kind == "amazon");
    let (more, hooks) = if is_amazon {
        (
            format!(
                r#", refresh_token = "a-refresh-token", seller_id = "S", marketplaces = ["{GERMANY}", "{FRANCE}", "{BRITAIN}"]"#
            ),
            r#"sns = { topics = ["arn:aws:sns:eu-west-1:123456789012:orders"] }"#,
        )
    } else {
        (String::new(), r#"secrets = ["0123456789abcdef0123456789abcdef"]"#)
    };
    let api = format!(
        r#"base_url = "{url}", token_url = "{url}/token", client_id = "c", client_secret = "a-client-secret""#
    );
    let section = format!("name = \"shop\"\nkind = \"{kind}\"\n{hooks}\napi = {{ {api}{more} }}");
    (channel(&section).source().unwrap(), fake)
}

/// The places of a seller, each with its levels.
async fn stock(source: &dyn OrderSource) -> Vec<String> {
    let (stock, mut found) = (source.managed_stock().unwrap(), Vec::new());
    for place in stock.places().await.places {
        let levels = stock.levels(&place.name, None).await.unwrap().levels;
        let levels =
            levels.iter().map(|level| format!(" {}/{}*{}", level.listing, level.goods, level.free));
        found.push(format!("{}{}", place.name, levels.collect::<String>()));
    }
    found
}

// The last page would count as sold out.
#[tokio::test]
async fn all_pages_are_read() {
    for (kind, place) in [(ShopKind::Amazon, "fba-us"), (ShopKind::Walmart, "wfs")] {
        let shop = SimulatedShop::start(ShopOptions::new("shop", kind)).await.unwrap();
        (0..101).for_each(|n| shop.set_warehoused(&format!("S {n}"), n));
        let source = channel(&shop_config(&shop, "http://127.0.0.1/webhooks/")).source().unwrap();
        let stock = source.managed_stock().unwrap();
        assert_eq!(stock.places().await.places[0].name, place);
        let levels = stock.levels(place, None).await.unwrap().levels;
        assert_eq!(levels.iter().map(|level| level.free).sum::<i64>(), 5_050);
        let alone = stock.levels(place, Some("S 7")).await.unwrap().levels;
        assert_eq!(alone.iter().map(|level| level.free).collect::<Vec<_>>(), [7]);
    }
}

// Each country of the European Union lists the same units.
#[tokio::test]
async fn marketplaces_that_share_warehouses_are_one_place() {
    let (source, fake) = seller("amazon", |asked| {
        let units = if asked.target.contains(BRITAIN) { 2 } else { 10 };
        let row = json!({"sellerSku": "MUG", "fnSku": "X1", "totalQuantity": 99, "inventoryDetails": {"fulfillableQuantity": units}});
        json!({"payload": {"granularity": {}, "inventorySummaries": [row, {"sellerSku": "ODD"}]}}).to_string()
    })
    .await;
    assert_eq!(stock(&*source).await, ["fba-eu MUG/X1*10 MUG/X1*10", "fba-uk MUG/X1*2"]);
    let query = format!(
        "details=true&granularityType=Marketplace&granularityId={GERMANY}&marketplaceIds={GERMANY}"
    );
    assert_eq!(fake.asked()[1].target, format!("/fba/inventory/v1/summaries?{query}"));
}

// A 403 for one country discarded the stock of the others, and was blamed on the role.
#[tokio::test]
async fn a_denied_marketplace_is_named_and_the_others_are_read() {
    let (source, _fake) = seller("amazon", |asked| {
        let row = json!({"sellerSku": "MUG", "inventoryDetails": {"fulfillableQuantity": 40}});
        let list = json!({"payload": {"granularity": {}, "inventorySummaries": [row]}});
        if asked.target.contains(GERMANY) { list.to_string() } else { DENIED.into() }
    })
    .await;
    let stock = source.managed_stock().unwrap();
    let read = stock.levels("fba-eu", None).await.unwrap();
    assert_eq!(read.levels.iter().map(|level| level.free).collect::<Vec<_>>(), [40]);
    assert!(matches!(read.failure, Some(ApiError::Refused(reason)) if reason.contains(FRANCE)));
    let british = stock.levels("fba-uk", None).await;
    assert!(matches!(british, Err(ApiError::Refused(reason)) if reason.contains(BRITAIN)));

    let (source, _fake) = seller("amazon", |_| DENIED.into()).await;
    let without_role = source.managed_stock().unwrap().levels("fba-uk", None).await;
    assert!(matches!(without_role, Err(ApiError::Unauthorised(_))));
}

// An empty list would take all units off sale without a word.
#[tokio::test]
async fn a_list_in_another_format_is_an_error() {
    for kind in ["amazon", "walmart"] {
        let (source, _fake) = seller(kind, |_| {
            json!({"payload": {"inventorySummaries": [{"sku": "MUG"}], "inventory": [{"sku": "MUG"}]}}).to_string()
        })
        .await;
        let stock = source.managed_stock().unwrap();
        let place = stock.places().await.places.remove(0).name;
        assert!(matches!(stock.levels(&place, None).await, Err(ApiError::Unreadable(_))), "{kind}");
    }
}

#[tokio::test]
async fn a_ship_node_of_a_third_party_is_a_place() {
    let (source, _fake) = seller("walmart", |asked| {
        let node = |id: &str, units: i64| json!({"shipNode": id, "availToSellQty": {"unit": "EACH", "amount": units}});
        let body = match asked.target.as_str() {
            "/v3/inventories?limit=50" => {
                json!({"elements": {"inventories": [{"sku": "MUG", "nodes": [node("1", 5), node("3", 40)]}]}})
            }
            "/v3/wfs/inventory?limit=100&offset=0" => json!({"headers": {"totalCount": 0}}),
            _ => json!([{"shipNode": "1", "nodeType": "VIRTUAL"}, {"shipNode": "3", "nodeType": "3PL"}]),
        };
        body.to_string()
    })
    .await;
    assert_eq!(stock(&*source).await, ["3pl-3 MUG/MUG*40", "wfs"]);
}

/// Amazon fulfils `CUP` everywhere, and `MUG` except in Britain.
fn three_marketplaces(asked: &FakeRequest) -> String {
    let is_british = asked.target.contains(BRITAIN);
    let mug = if is_british { "DEFAULT" } else { "AMAZON_EU" };
    let item = |sku: &str, by: &str| json!({"sku": sku, "fulfillmentAvailability": [{"fulfillmentChannelCode": by}]});
    let (path, _) = asked.target.split_once('?').unwrap_or((&asked.target, ""));
    let body: Value = match path.rsplit_once('/').unwrap() {
        (_, "reports") => json!({"reportId": asked.json()["marketplaceIds"][0]}),
        ("/reports/2021-06-30/reports", id) => {
            json!({"processingStatus": "DONE", "reportDocumentId": id})
        }
        ("/reports/2021-06-30/documents", id) => {
            json!({"url": format!("http://{}/file/{id}", asked.header("host"))})
        }
        ("/file", _) => {
            return format!("seller-sku\tfulfillment-channel\nMUG\t{mug}\nCUP\tAMAZON_EU\n");
        }
        (_, "MUG") => item("MUG", mug),
        (_, "CUP") => item("CUP", "AMAZON_EU"),
        _ => json!({"items": [item("MUG", mug)]}),
    };
    body.to_string()
}

// The first marketplace decided, so Britain went on selling a product that had sold out.
#[tokio::test]
async fn who_fulfils_is_decided_for_each_marketplace() {
    let (source, _fake) = seller("amazon", three_marketplaces).await;
    let is_british = |item: &CatalogueItem| {
        item.tracking == Some(Tracking::Own) && item.spec.settings["marketplace"] == BRITAIN
    };
    let items = read_all(&*source).await;
    let [mug, cup] = &items[..] else { panic!("{items:?}") };
    assert!(is_british(mug) && cup.tracking == Some(Tracking::Marketplace), "{items:?}");
    for (sku, expected) in [("MUG", true), ("CUP", false)] {
        let LookupResult::Found(found) = source.look_up(sku).await.unwrap() else {
            panic!("{sku}")
        };
        assert_eq!(is_british(&found.items[0]), expected);
    }
    // A change in Germany alone must not end the listing.
    let changed = source.changed_products(0, None).await.unwrap();
    assert!(changed.page.products.is_empty());
    assert_eq!(changed.outlines[0].is_fulfilled, Some(true));
}

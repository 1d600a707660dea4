//! Promise: a source reports every order that it can read, and refuses responses that it cannot trust.

use std::future::ready;

use marketplace::fake::{Fake, FakeRequest, reply_with};
use parsing::poll::PolledRecord;
use parsing::time;
use serde_json::{Value, json};

use crate::OrderSource;
use crate::api::ApiError;
use crate::erp::StockSelection;
use crate::odoo::source::OdooSource;
use crate::odoo::{self, Odoo, OdooErp, OdooSettings};
use crate::shopify::source::ShopifySource;
use crate::shopify::{Access, ShopifySettings, orders};

fn shopify(fake: &Fake) -> Box<dyn OrderSource> {
    let settings = ShopifySettings {
        base_url: fake.url.clone(),
        version: "2026-04".into(),
        access: Access::Token("shpat_1".into()),
    };
    Box::new(ShopifySource(orders::ShopifyOrders::new(settings).unwrap()))
}

pub(super) fn odoo(fake: &Fake) -> Box<dyn OrderSource> {
    let (base_url, key) = (fake.url.clone(), "key".into());
    let settings = OdooSettings { base_url, key, database: None, login: None };
    let api = Odoo::of_version(settings, 19);
    let locations = [(8, "main".to_string())].into();
    let settings =
        odoo::parser::MoveSettings { locations, ..odoo::parser::MoveSettings::default() };
    Box::new(OdooSource(OdooErp::new(api, settings)))
}

/// If an existing order counted as unknown, it would be lost, and so would one that the store refuses to return.
#[tokio::test]
async fn only_null_is_an_unknown_order_of_shopify() {
    let of = |body| async move { shopify(&Fake::always(200, body).await).order("5678").await };
    assert_eq!(of(r#"{"data":{"order":null}}"#).await, Ok(None));
    assert!(matches!(of(r#"{"data":{}}"#).await, Err(ApiError::Unreadable(_))));
    let denied = r#"{"data":{"order":null},"errors":[{"message":"no","extensions":{"code":"ACCESS_DENIED"}}]}"#;
    assert!(matches!(of(denied).await, Err(ApiError::Unauthorised(_))));
    let record =
        of(r#"{"data":{"order":{"id":"gid://shopify/Order/5678"}}}"#).await.unwrap().unwrap();
    assert!(
        matches!(record.understood, parsing::ParseResult::Dead(_)),
        "kept, as it is not understood"
    );
}

const FIRST_PRODUCTS: StockSelection = StockSelection::Page { after: None, size: 200 };

/// A database with two sales, one of them incomplete, a move and two products.
async fn database() -> Fake {
    Fake::start(|asked: FakeRequest| async move {
        let body = asked.json();
        let domain = &body["domain"];
        let is_one = domain[0][0] == "id";
        let sale = |id: u64, line: u64, at: &str| {
            json!({ "id": id, "name": "S", "state": "sale",
            "client_order_ref": false, "order_line": [line], "write_date": at })
        };
        let all = [sale(7, 70, "2026-11-20 10:00:00"), sale(8, 81, "2026-11-20 10:00:05")];
        let lines = json!({ "id": 70, "order_id": [7, "S7"], "product_id": [3, "[A] A"],
            "product_uom_id": [1, "Units"], "product_uom_qty": 2.0 });
        let response = match asked.target.as_str() {
            "/json/2/sale.order/search_read" => {
                let wanted = |one: &&Value| !is_one || domain[0][2][0] == one["id"];
                json!(all.iter().filter(wanted).collect::<Vec<_>>())
            }
            "/json/2/sale.order.line/search_read" => json!([lines]),
            "/json/2/stock.move/search_read" if domain[0][0] != "state" => json!([]),
            "/json/2/stock.move/search_read" => json!([{ "id": 4, "product_id": [3, "[A] A"],
                "quantity": 1.0, "product_uom_qty": 1.0, "product_qty": 1.0, "state": "done",
                "sale_line_id": false, "location_id": [4, "V"],
                "location_dest_id": [8, "WH"], "origin": false, "date": "2026-11-20 10:00:00",
                "write_date": "2026-11-20 10:00:00" }]),
            "/json/2/product.product/search_read" => json!([{ "id": 3, "is_storable": true }]),
            "/json/2/stock.location/search_read" => json!([{ "id": 8, "complete_name": "WH",
                "usage": "internal", "active": true }]),
            "/json/2/stock.quant/search_read" => json!([{ "id": 9, "product_id": [3, "[A] A"],
                "location_id": [8, "WH"], "quantity": 5.0, "reserved_quantity": 2.0,
                "write_date": "2026-11-20 10:00:00" }]),
            other => panic!("{other}"),
        };
        reply_with(200, response.to_string())
    })
    .await
}

/// If one of the kinds of records is left out, its changes are never made good. One sale that cannot be read must
/// not block all later ones.
#[tokio::test]
async fn a_poll_of_odoo_tells_moves_sales_and_stock() {
    let fake = database().await;
    let source = odoo(&fake);
    let (mut topics, mut dead, mut page) = (Vec::new(), 0, None);
    let mut newest = None;
    for _ in 0..3 {
        let read = source.changes(1_000, page.as_deref()).await.unwrap();
        for record in read.records {
            dead += usize::from(matches!(record.understood, parsing::ParseResult::Dead(_)));
            topics.push(record.topic);
        }
        newest = newest.max(read.newest_ms);
        page = read.next;
    }
    assert_eq!(page, None);
    let stock = source.erp().unwrap().stock(&FIRST_PRODUCTS).await.unwrap();
    topics.extend(stock.records.iter().map(|record| record.topic));
    assert_eq!(topics, ["poll/stock.move", "poll/order", "poll/order", "poll/stock.quant"]);
    assert_eq!(stock.products[&3].rows[0].units.floor(), 5);
    assert_eq!((dead, newest), (1, time::utc("2026-11-20 10:00:05").ok()));
    assert!(matches!(source.changes(0, Some("others:")).await, Err(ApiError::Refused(_))));
    assert_eq!(source.order("9").await, Ok(None), "gone, and not without lines");
    assert!(matches!(source.order("8").await, Err(ApiError::Unreadable(_))));
}

/// One of fifty sales has more moves than an answer may hold. If it were always requested with the others, none of them
/// would ever be read.
#[tokio::test]
async fn a_sale_that_is_too_large_spoils_no_other() {
    let fake = Fake::start(|asked: FakeRequest| async move {
        let body = asked.json();
        let domain = body["domain"][0].clone();
        let sale = |id: u64| {
            json!({ "id": id, "state": "sale", "order_line": [],
            "write_date": "2026-11-20 10:00:00" })
        };
        let response = match (asked.target.as_str(), domain[0].as_str()) {
            ("/json/2/sale.order/search_read", Some("id")) => {
                json!([sale(domain[2][0].as_u64().unwrap())])
            }
            ("/json/2/sale.order/search_read", _) => json!([sale(7), sale(8)]),
            // It can only be read alone.
            _ if domain[2].as_array().unwrap().contains(&json!(8)) => json!({}),
            _ => json!([]),
        };
        reply_with(200, response.to_string())
    })
    .await;
    let page = odoo(&fake).changes(1_000, Some("sales:")).await.unwrap();
    let dead = |record: &PolledRecord| matches!(record.understood, parsing::ParseResult::Dead(_));
    assert_eq!(page.records.iter().map(dead).collect::<Vec<_>>(), [false, true]);
}

/// If only the list of sales can be read for a moment, fifty sales would become dead letters, and the poll would
/// continue behind them.
#[tokio::test]
async fn an_outage_is_no_fault_of_each_sale() {
    for status in [200, 503] {
        let fake = Fake::start(move |asked: FakeRequest| async move {
            let sale = |id: u64| json!({ "id": id, "state": "sale", "order_line": [] });
            if asked.target.contains("sale.order/") {
                return reply_with(200, json!([sale(7), sale(8), sale(9)]).to_string());
            }
            reply_with(status, "<html>Back soon</html>")
        })
        .await;
        assert!(odoo(&fake).changes(1_000, Some("sales:")).await.is_err(), "{status}");
    }
}

/// Each record of a page is stored and committed, so a shop must not decide how many there are.
#[tokio::test]
async fn a_page_with_more_records_than_were_asked_for_is_refused() {
    let page = |records: usize| {
        let nodes = vec![json!({}); records];
        json!({ "data": { "orders": { "nodes": nodes, "pageInfo": { "hasNextPage": false } } } })
    };
    for (records, is_taken) in [(11, true), (12, false)] {
        let fake = Fake::start(move |_| ready(reply_with(200, page(records).to_string()))).await;
        assert_eq!(shopify(&fake).changes(0, None).await.is_ok(), is_taken);
    }
    let many = json!(vec![json!({ "id": 1 }); 201]).to_string();
    let fake = Fake::start(move |_| ready(reply_with(200, many.clone()))).await;
    let refused = odoo(&fake).erp().unwrap().stock(&FIRST_PRODUCTS).await.unwrap_err();
    assert!(refused.to_string().contains("201 records"), "{refused}");
}

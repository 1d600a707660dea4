#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use marketplace::fake::{Fake, FakeRequest, reply_with};
use parsing::ParseResult;
use types::erp::ErpFact;
use types::fact::Fact;

use super::*;
use crate::odoo::OdooSettings;
use crate::odoo::parser::{MoveSettings, stock};

#[derive(Clone, Copy, PartialEq)]
enum Till {
    RealTime,
    Denied,
    /// Its session closes after this many calls for lines, orders and stock.
    ClosesAfter(usize),
}

/// A database with 5 units in its second warehouse, whose till has sold 2.
async fn database(till: Till) -> (Fake, Odoo) {
    let calls = Arc::new(AtomicUsize::new(0));
    let fake = Fake::start(move |asked: FakeRequest| {
        let is_open = || matches!(till, Till::ClosesAfter(last) if calls.fetch_add(1, Ordering::Relaxed) < last);
        let body = match asked.target.split('/').nth(3).unwrap() {
            _ if asked.target.ends_with("fields_get") => json!({ SETTING: {} }),
            "pos.session" if till == Till::Denied => return ready(reply_with(403, "{}")),
            "res.company" if till != Till::RealTime => json!([{ "id": 1 }]),
            "pos.order.line" if is_open() => json!([{ "id": 9, "order_id": 1, "product_id": 3, "qty": 2.0 }]),
            "pos.order" if is_open() => json!([{ "id": 1, "session_id": [4, "POS/4"], "config_id": 6 }]),
            "pos.config" => json!([{ "id": 6, "picking_type_id": 7 }]),
            "stock.picking.type" => json!([{ "id": 7, "default_location_src_id": 30 }]),
            "stock.quant" => {
                let units = if is_open() { 5 } else { 3 };
                json!([{ "id": 1, "product_id": 3, "location_id": 30, "quantity": units, "reserved_quantity": 0 }])
            }
            _ => json!([]),
        };
        ready(reply_with(200, body.to_string()))
    })
    .await;
    let settings =
        OdooSettings { base_url: fake.url.clone(), key: "key".into(), database: None, login: None };
    (fake, Odoo::of_version(settings, 19).with_master(Arc::new(|| true)))
}

async fn free_units(odoo: &Odoo) -> i64 {
    let locations = [(8, "main".into()), (30, "store".into())].into();
    let settings = MoveSettings { locations, ..MoveSettings::default() };
    let products = Bytes::from_static(br#"[{"id":3,"is_storable":true}]"#);
    let lists = odoo.stock_lists(&settings, products).await.unwrap();
    let last = stock::read(&lists, &settings).unwrap().records.pop().unwrap();
    let ParseResult::Facts(facts) = last.understood else { panic!("no facts") };
    let [Fact::Erp(ErpFact::OnHand { rows, .. })] = &facts[..] else { panic!("{facts:?}") };
    rows[1].free.as_ref().unwrap().units.floor()
}

// A session that closes between two calls would be deducted twice, or not at all.
#[tokio::test]
async fn a_sale_counts_once_whenever_its_session_closes() {
    for calls in 0..=3 {
        let (_fake, odoo) = database(Till::ClosesAfter(calls)).await;
        assert_eq!(free_units(&odoo).await, 3, "{calls}");
    }
    let (_fake, odoo) = database(Till::ClosesAfter(usize::MAX)).await;
    assert_eq!(free_units(&odoo.with_master(Arc::new(|| false))).await, 5);
}

// Polls ask every few seconds, so they must not read the setup each time.
#[tokio::test]
async fn only_readable_deferred_tills_cost_calls() {
    for (till, calls) in
        [(Till::RealTime, 0), (Till::Denied, 0), (Till::ClosesAfter(usize::MAX), 1)]
    {
        let (fake, odoo) = database(till).await;
        free_units(&odoo).await;
        let before = fake.asked().len();
        assert_eq!(odoo.hides_till_sales().await, Ok(till == Till::Denied));
        let lines = odoo.changed_till_lines(0).await.unwrap();
        assert_eq!(lines.as_ref().map(BTreeMap::len), (calls > 0).then_some(1));
        assert_eq!(fake.asked().len() - before, calls);
        free_units(&odoo).await;
        assert_eq!(fake.asked().len() - before, 2 + 3 * calls);
    }
}

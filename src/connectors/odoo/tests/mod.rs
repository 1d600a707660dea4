//! A merchant's week, with the requests and answers of a real Odoo 18 and 19.
//!
//! Each request must equal the recorded one, and after each poll the ledger must have what Odoo has. `ODOO_URL` and
//! `ODOO_KEY` run the week against a new database `shop` with the modules Sales, Inventory and Manufacturing, whose
//! user `admin` has that key. `recorded/` was written by a proxy in between.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use std::future::ready;
use std::sync::{Arc, Mutex};

use marketplace::fake::{Fake, FakeRequest, reply_with};
use parsing::ParseResult;
use serde_json::{Value, json};
use state::command::origin::{Lane, Origin};
use state::command::{Delivery, Segment, SkuSettings};
use state::order::OrderId;
use state::{Command, Stamp, State};
use types::channel::Definition;
use types::erp::{DeliveryReport, ErpFact};
use types::fact::Fact;
use types::order::LineImage;

use super::{Odoo, OdooErp, OdooSettings, id};
use crate::erp::{DeliveryPlan, StockSelection};
use crate::odoo::parser::MoveSettings;

/// Answers the recorded requests, in their order.
async fn replay(recorded: &str) -> Fake {
    let exchanges = recorded.lines().map(|line| serde_json::from_str(line).unwrap());
    let exchanges = Arc::new(Mutex::new(exchanges.collect::<Vec<Value>>().into_iter()));
    Fake::start(move |asked: FakeRequest| {
        let next = exchanges.lock().unwrap().next().unwrap();
        let body: Value = serde_json::from_slice(&asked.body).unwrap_or_default();
        assert_eq!((&json!(asked.target), &body), (&next["path"], &next["request"]));
        let status = next["status"].as_u64().unwrap().try_into().unwrap();
        ready(reply_with(status, next["answer"].to_string()))
    })
    .await
}

/// An Odoo, and a ledger that hears of it and of a shop.
struct Week {
    erp: OdooErp,
    state: State,
    stamp: Stamp,
    segments: u64,
}

impl Week {
    async fn call(&self, model: &str, method: &str, arguments: Value) -> Value {
        let odoo = &self.erp.odoo;
        let response = odoo.call(odoo.session().await.unwrap(), model, method, &arguments).await;
        serde_json::from_slice(&response.unwrap().success().unwrap()).unwrap()
    }

    async fn create(&self, model: &str, fields: Value) -> Value {
        let arguments = json!({ "vals_list": [fields], "context": { "inventory_mode": true } });
        self.call(model, "create", arguments).await[0].take()
    }

    async fn first(&self, model: &str, domain: Value, field: &str) -> Value {
        let asked = json!({ "domain": domain, "fields": [field], "order": "id desc", "limit": 1 });
        self.call(model, "search_read", asked).await[0][field].take()
    }

    async fn count(&self, product: &Value, units: i64) {
        let location = self.erp.settings.locations.keys().next();
        let count =
            json!({ "product_id": product, "location_id": location, "inventory_quantity": units });
        let ids = [self.create("stock.quant", count).await];
        self.call("stock.quant", "action_apply_inventory", json!({ "ids": ids })).await;
    }

    /// Confirms a sale in Odoo.
    async fn sell(&self, reference: Value, product: &Value, units: i64) {
        let lines = json!([[0, 0, { "product_id": product, "product_uom_qty": units }]]);
        let customer = self.create("res.partner", json!({ "name": "Customer" })).await;
        let sale =
            json!({ "partner_id": customer, "client_order_ref": reference, "order_line": lines });
        let ids = [self.create("sale.order", sale).await];
        self.call("sale.order", "action_confirm", json!({ "ids": ids })).await;
    }

    /// Validates the newest transfer, as the warehouse does.
    async fn ship(&self) {
        let ids = [self.first("stock.picking", json!([]), "id").await];
        self.call(
            "stock.picking",
            "button_validate",
            json!({ "ids": ids, "context": { "skip_sms": true } }),
        )
        .await;
    }

    fn apply(&mut self, command: Command) {
        self.stamp = Stamp { index: self.stamp.index + 1, now: self.stamp.now + 1 };
        self.state.apply(self.stamp, command);
    }

    fn tell(&mut self, channel: &str, facts: Vec<Fact>) {
        self.segments += 1;
        let key = u128::from(self.segments).to_be_bytes();
        let deliveries =
            vec![Delivery { key, channel: channel.into(), facts, ..Delivery::default() }];
        let (origin, sequence) = (Origin { node: 1, incarnation: 1 }, self.segments);
        self.apply(Command::Segment(Segment {
            origin,
            lane: Lane::Urgent,
            sequence,
            durable_ms: 0,
            deliveries,
        }));
    }

    /// The shop reports an order with one line.
    fn order(&mut self, order: &str, sku: &str, quantity: i64, fulfilled: i64) {
        let line = LineImage {
            id: "1".into(),
            sku: Some(sku.into()),
            quantity,
            fulfilled,
            ..LineImage::default()
        };
        let (order, version, lines) = (order.into(), self.stamp.now, vec![line]);
        self.tell("shop", vec![Fact::Image { order, version, whole: true, lines, traits: None }]);
    }

    /// Polls Odoo. Reports its quantities twice, like two polls with the same result.
    async fn poll(&mut self) {
        let mut page = Some("moves:".to_string());
        let mut records = Vec::new();
        while let Some(next) = page {
            let read = self.erp.changes(0, Some(&next)).await.unwrap();
            records.extend(read.records);
            page = read.next;
        }
        let stock = self.erp.stock(&StockSelection::Page { after: None, size: 200 }).await.unwrap();
        for record in records.into_iter().chain(stock.records) {
            let ParseResult::Facts(facts) = record.understood else { continue };
            self.tell("odoo", facts);
        }
        let rows: Vec<_> = stock.products.into_values().flat_map(|product| product.rows).collect();
        for _ in 0..2 {
            let (began, rows) = (self.stamp.now, rows.clone());
            self.tell("odoo", vec![Fact::Erp(ErpFact::OnHand { began, rows })]);
        }
        assert_eq!(self.state.data().dead.entries().len(), 0, "{:?}", self.state.data().dead);
    }

    /// Asserts the units on hand, in Odoo and in the ledger, and the available ones.
    fn has(&self, sku: &str, on_hand: i64, available: i64) {
        let level = self.state.data().level(sku, "main").unwrap();
        let in_odoo = level.compared_with("odoo").unwrap().on_hand;
        assert_eq!(
            (in_odoo, level.on_hand, level.available()),
            (on_hand, on_hand, available),
            "{sku}"
        );
    }

    /// Works on the delivery of an order twice, as after a lost answer. Returns the cups that Odoo has reserved.
    async fn deliver(&mut self, order: &str) -> Value {
        let known = self.state.data().orders.get(&OrderId::new("shop", order)).unwrap().get();
        let delivery = known.delivery.unwrap();
        let (name, origin, due) = (delivery.name, format!("shop {order}"), delivery.due);
        let plan = DeliveryPlan {
            name,
            origin,
            due: due.clone(),
            sent: delivery.sent,
            ..DeliveryPlan::default()
        };
        let plans = std::slice::from_ref(&plan);
        self.erp.deliver(plans).await.unwrap();
        let done = self.erp.deliver(plans).await.unwrap().remove(0);
        assert_eq!((&done.sent, &done.waits), (&due, &None));
        let ParseResult::Facts(mut facts) = done.record.understood else { panic!("{done:?}") };
        if let Fact::Erp(ErpFact::Copy { version, .. }) = &mut facts[0] {
            let copy = self.state.data().orders.get(&OrderId::new("odoo", plan.name));
            *version = copy.map_or(0, |copy| copy.get().version() + 1).max(*version);
        }
        let (channel, order) = ("shop".into(), order.into());
        let report = DeliveryReport { channel, order, due, sent: done.sent, waits: None };
        self.tell("odoo", [facts, vec![Fact::Erp(ErpFact::Delivered(report))]].concat());
        let cups = json!([
            ["product_id.default_code", "=", "CUP"],
            ["location_id.usage", "=", "internal"]
        ]);
        self.first("stock.quant", cups, "reserved_quantity").await
    }

    /// Creates cups, saucers and a set of both, and takes the opening count. Returns the cup and the set.
    async fn open(&mut self) -> [Value; 2] {
        let mut products = Vec::new();
        for code in ["CUP", "SAUCER", "SET"] {
            let product = json!({ "name": code, "default_code": code, "is_storable": true });
            products.push(self.create("product.product", product).await);
        }
        let [cup, saucer, set] = products.try_into().unwrap();
        let template =
            self.first("product.product", json!([["id", "=", set]]), "product_tmpl_id").await;
        let lines = [(&cup, 1), (&saucer, 2)]
            .map(|(part, n)| json!([0, 0, { "product_id": part, "product_qty": n }]));
        let bill =
            json!({ "product_tmpl_id": id(&template), "type": "phantom", "bom_line_ids": lines });
        self.create("mrp.bom", bill).await;
        self.count(&cup, 30).await;
        self.count(&saucer, 20).await;
        let now = self.first("stock.move", json!([]), "date").await;
        self.stamp.now = parsing::time::utc(now.as_str().unwrap()).unwrap();
        for (name, kind) in [("shop", "shopify"), ("odoo", "odoo")] {
            let definition = Definition { pushes: false, ..Definition::new(kind, "main") };
            self.apply(Command::PutChannel { name: name.into(), definition });
        }
        self.poll().await;
        let parts = self.erp.kits().await.unwrap().remove(0).parts.unwrap().into_iter();
        let components = Some(
            parts
                .map(|(part, units)| (part.sku.unwrap(), parsing::json::amount(units).unwrap()))
                .collect(),
        );
        self.apply(Command::Map {
            sku: "SET".into(),
            settings: SkuSettings { components, ..SkuSettings::default() },
        });
        assert_eq!(self.state.data().available("SET", "main"), 10);
        [cup, set]
    }
}

async fn week(recorded: &str, stock: u64, customers: u64) {
    let fake = replay(recorded).await;
    let base_url = std::env::var("ODOO_URL").unwrap_or_else(|_| fake.url.clone());
    let key = std::env::var("ODOO_KEY").unwrap_or_else(|_| "key".into()).as_str().into();
    let settings =
        OdooSettings { base_url, key, database: Some("shop".into()), login: Some("admin".into()) };
    let move_settings = MoveSettings {
        locations: [(stock, "main".into())].into(),
        customers: [customers].into(),
        mirrored: [("client_order_ref".into(), "SHOP-".into())].into(),
        fetches: true,
        polled: true,
        ..MoveSettings::default()
    };
    let erp = OdooErp::new(Odoo::new(settings).unwrap(), move_settings);
    let mut week =
        Week { erp, state: State::current(), stamp: Stamp { index: 0, now: 0 }, segments: 0 };
    let [cup, set] = week.open().await;

    // Odoo's own sale has no reference. A connector copies an order of sets with a mark, and one of cups without.
    week.sell(json!(false), &cup, 4).await;
    week.ship().await;
    week.order("1001", "SET", 2, 0);
    week.sell(json!("SHOP-1001"), &set, 2).await;
    week.ship().await;
    week.order("1002", "CUP", 3, 0);
    week.sell(json!("1002"), &cup, 3).await;
    week.poll().await;
    week.has("CUP", 24, 21);
    week.has("SAUCER", 16, 16);
    week.order("1001", "SET", 2, 2);
    week.order("1002", "CUP", 3, 3);
    week.ship().await;

    // A delivery is made, raised, shipped in part, and its rest is cancelled.
    week.tell("odoo", vec![Fact::Erp(ErpFact::Delivers(true))]);
    for (quantity, shipped, reserved) in [(3, 0, 3.0), (5, 0, 5.0), (5, 2, 3.0), (2, 2, 0.0)] {
        week.order("1003", "CUP", quantity, shipped);
        assert_eq!(week.deliver("1003").await, reserved, "{quantity} ordered, {shipped} shipped");
    }
    week.poll().await;
    week.has("CUP", 19, 19);
    week.count(&cup, 18).await;
    week.poll().await;
    week.has("CUP", 18, 18);
}

#[tokio::test]
async fn a_week_with_odoo_18() {
    Box::pin(week(include_str!("recorded/odoo-18.jsonl"), 8, 5)).await;
}

#[tokio::test]
async fn a_week_with_odoo_19() {
    Box::pin(week(include_str!("recorded/odoo-19.jsonl"), 5, 2)).await;
}

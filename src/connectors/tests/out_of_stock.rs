//! Promise: units that are cancelled for lack of stock stay off sale until a count.

use serde_json::json;
use state::command::origin::{Lane, Origin};
use state::command::{
    ApiRequest, Command, Delivery, MovementRequest, Movements, Segment, SkuSettings, StockCount,
};
use state::machine::invariant;
use state::{Amount, Stamp, State};
use types::channel::Definition;
use types::fact::{Fact, MirrorFact, MirroredLevel};
use types::movement::MovementKind;

use super::conformance::shops;
use super::order_ends::{
    AMAZON_NUMBER, START_MS, Told, at, marketplace, mugs, refund, sequences, store, store_order,
};
use super::payloads::facts;

/// A state whose channels sell from one location.
struct Ledger {
    state: State,
    location: &'static str,
    now: u64,
    index: u8,
    sequence: u64,
}

impl Ledger {
    fn connected(location: &'static str, now: u64) -> Self {
        let mut ledger = Self { state: State::current(), location, now, index: 0, sequence: 0 };
        for (name, kind) in [("store", "shopify"), ("amazon", "amazon")] {
            let definition = Definition::new(kind, location);
            ledger.apply(Command::PutChannel { name: name.into(), definition });
        }
        ledger.now += 3_600_000;
        ledger
    }

    fn with_mugs(units: i64) -> Self {
        let mut ledger = Self::connected("main", START_MS);
        ledger.record(MovementKind::Receipt, "MUG", units, None);
        ledger
    }

    fn apply(&mut self, command: Command) {
        self.index += 1;
        self.state.apply(Stamp { index: self.index.into(), now: self.now }, command);
        invariant::reserved_is_held(self.state.data()).unwrap();
    }

    fn record(&mut self, kind: MovementKind, sku: &str, units: i64, count: Option<StockCount>) {
        let request = MovementRequest::new([self.index; 16], "id", kind, sku, units, self.location);
        let movements = vec![MovementRequest { count, ..request }];
        let request = ApiRequest::Movements(Movements { atomic: false, movements });
        self.apply(Command::Request { idempotency: None, request, token: None });
    }

    fn count(&mut self, units: i64) {
        self.record(
            MovementKind::Adjustment,
            "MUG",
            0,
            Some(StockCount { units, index: u64::MAX }),
        );
    }

    fn hear(&mut self, events: &[&Told]) {
        for (channel, facts) in events.iter().copied() {
            self.sequence += 1;
            let delivery = Delivery {
                key: [self.index; 16],
                channel: (*channel).into(),
                facts: facts.clone(),
                ..Delivery::default()
            };
            self.apply(Command::Segment(Segment {
                origin: Origin { node: 1, incarnation: 1 },
                lane: Lane::Urgent,
                sequence: self.sequence,
                durable_ms: 0,
                deliveries: vec![delivery],
            }));
        }
    }

    /// The units on hand, the available ones, and whether a count is requested.
    fn level(&self, sku: &str) -> (i64, i64, bool) {
        let level = self.state.data().level(sku, self.location).unwrap();
        (level.on_hand, level.available(), self.state.data().needs_count(&level))
    }
}

fn placed() -> Told {
    store_order(0, &[mugs(2)], &json!({}))
}

fn refunded() -> Told {
    store("refunds/create", &refund(2, 2, "cancel"))
}

fn cancelled(reason: &str) -> Told {
    let more = json!({ "cancelled_at": at(2), "cancel_reason": reason, "refunds": [refund(2, 2, "cancel")] });
    store_order(2, &[mugs(2)], &more)
}

fn fetched(channel: &'static str, order: &str) -> Told {
    (channel, vec![Fact::Fetched { order: order.into(), asked: u64::MAX }])
}

// A refund has no reason. If it were recorded first, other shops would sell its units until the order arrives.
#[test]
fn units_stay_off_sale_in_any_order_of_arrival_until_a_count() {
    let (refunded, cancelled, fetched) =
        (refunded(), cancelled("inventory"), fetched("store", "42"));
    for sequence in sequences(&[&refunded, &cancelled, &cancelled]) {
        let mut ledger = Ledger::with_mugs(5);
        ledger.hear(&[&placed()]);
        for event in sequence.into_iter().chain([&fetched]) {
            ledger.hear(&[event]);
            assert_eq!(ledger.level("MUG").1, 3);
        }
        assert_eq!(ledger.level("MUG"), (5, 3, true));
        ledger.count(4);
        ledger.hear(&[&cancelled]);
        assert_eq!(ledger.level("MUG"), (4, 4, false));
    }
}

#[test]
fn another_reason_or_a_failed_fetch_frees_the_units() {
    for last in [cancelled("customer"), fetched("store", "42")] {
        let mut ledger = Ledger::with_mugs(5);
        ledger.hear(&[&placed(), &refunded(), &last]);
        assert_eq!(ledger.level("MUG"), (5, 5, false));
    }
}

// Amazon may report 0 as the ordered quantity of a cancelled item.
#[test]
fn units_stay_off_sale_whatever_quantity_the_response_shows() {
    let cancelled = |status: &str, [ordered, open]: [i64; 2]| -> Told {
        let line = json!({ "orderItemId": "5", "quantityOrdered": ordered, "product": { "sellerSku": "MUG" },
            "fulfillment": { "quantityFulfilled": 0, "quantityUnfulfilled": open },
            "cancellation": { "cancellationExecution": { "cancelReason": "NO_INVENTORY" } } });
        let body = json!({ "order": { "orderId": AMAZON_NUMBER, "lastUpdatedTime": at(2),
            "fulfillment": { "fulfillmentStatus": status }, "orderItems": [line] } });
        let record = crate::amazon::parser::poll::order(body.to_string().as_bytes()).unwrap();
        ("amazon", facts(record.understood))
    };
    for (status, units) in [("CANCELLED", [2, 0]), ("CANCELLED", [0, 0]), ("UNSHIPPED", [1, 1])] {
        let mut ledger = Ledger::with_mugs(5);
        let cancelled = cancelled(status, units);
        ledger.hear(&[&marketplace(0, "Unshipped", 0), &cancelled, &cancelled]);
        assert_eq!(ledger.level("MUG"), (5, 3, true), "{units:?}");
    }
    let mut never_seen_open = Ledger::with_mugs(1);
    never_seen_open.hear(&[&cancelled("CANCELLED", [0, 0])]);
    assert_eq!(never_seen_open.level("MUG"), (1, 0, true));
}

// Each would hide real units.
#[test]
fn nothing_is_held_after_an_oversell_a_later_count_or_connecting() {
    let (mut counted, mut connected) =
        (Ledger::with_mugs(5), Ledger::connected("main", START_MS + 180_000));
    counted.count(4);
    connected.record(MovementKind::Receipt, "MUG", 5, None);
    for (ledger, units) in [(&mut Ledger::with_mugs(1), 1), (&mut counted, 4), (&mut connected, 5)]
    {
        ledger.hear(&[&placed(), &cancelled("inventory")]);
        assert_eq!(ledger.level("MUG"), (units, units, false));
    }
}

#[test]
fn the_sellers_own_correction_causes_no_shortfall() {
    let mut ledger = Ledger::with_mugs(2);
    ledger.hear(&[&cancelled("inventory")]);
    assert_eq!(ledger.level("MUG"), (2, 0, true));
    ledger.record(MovementKind::Adjustment, "MUG", -2, None);
    assert_eq!(ledger.level("MUG"), (0, 0, true));
}

#[test]
fn a_bundle_holds_its_components() {
    let mut ledger = Ledger::connected("main", START_MS);
    ledger.record(MovementKind::Receipt, "CUP", 7, None);
    let components = Some(vec![("CUP".to_string(), Amount::ONE * 3)]);
    ledger.apply(Command::Map {
        sku: "MUG".into(),
        settings: SkuSettings { components, ..SkuSettings::default() },
    });
    ledger.hear(&[&placed(), &cancelled("inventory")]);
    assert_eq!(ledger.level("CUP"), (7, 1, true));
}

// The copy keeps the units committed, and is cancelled later without the reason.
#[test]
fn a_copy_does_not_free_the_units() {
    let named = json!({ "source_name": "amazon", "source_identifier": AMAZON_NUMBER });
    let mut original = marketplace(2, "Canceled", 0);
    let (order, lines) = (AMAZON_NUMBER.into(), vec![("5".into(), 2)]);
    *original.1.last_mut().unwrap() =
        Fact::OutOfStock { order, version: START_MS + 120_000, lines };
    let mut ledger = Ledger::with_mugs(5);
    ledger.hear(&[&marketplace(0, "Unshipped", 0), &store_order(1, &[mugs(2)], &named), &original]);
    assert_eq!(ledger.level("MUG").1, 3);
    ledger.hear(&[&cancelled("other")]);
    assert_eq!(ledger.level("MUG"), (5, 3, true));
}

// Nobody can change the levels of a mirror, so the request would never end.
#[test]
fn a_mirror_holds_the_units_until_a_new_quantity_or_a_confirmation() {
    let reading = |free| -> Told {
        let rows = vec![MirroredLevel { sku: "MUG".into(), free }];
        let levels =
            MirrorFact::Levels { place: "fba".into(), read_at: u64::MAX, rows, unlinked: 0 };
        ("amazon", vec![Fact::Mirror(levels)])
    };
    for units in [4, 5] {
        let mut ledger = Ledger::connected("amazon/fba", START_MS);
        ledger.hear(&[&placed(), &reading(5), &cancelled("inventory"), &reading(5)]);
        assert_eq!(ledger.level("MUG"), (5, 3, true));
        if units == 5 {
            ledger.count(units);
        } else {
            ledger.hear(&[&reading(units)]);
        }
        assert_eq!(ledger.level("MUG"), (units, units, false));
    }
}

#[tokio::test]
async fn each_kind_with_reasons_reports_only_a_lack_of_stock() {
    for (kind, channel, shop) in shops().await {
        if !matches!(kind.name(), "woocommerce" | "odoo") {
            shop.cancel(shop.sell_one("MUG", 1).unwrap()).unwrap();
            shop.cancel_out_of_stock(shop.sell_one("MUG", 2).unwrap()).unwrap();
            let source = channel.source().unwrap();
            let page = source.changes(runtime::clock::now_ms() - 3_600_000, None).await.unwrap();
            let mut units = Vec::new();
            for record in page.records {
                let mut last = facts(record.understood).pop();
                if let Some(Fact::ReasonOmitted { order, .. }) = &last {
                    let alone = source.order(order).await.unwrap().unwrap();
                    last = facts(alone.understood).pop();
                }
                if let Some(Fact::OutOfStock { lines, .. }) = last {
                    units.extend(lines.into_iter().map(|(_, units)| units));
                }
            }
            assert_eq!(units, [2], "{kind}");
        }
        shop.shutdown().await;
    }
}

//! Promise: samples of Odoo and of the generic format keep their meaning, Odoo's webhooks and polls give the same
//! facts, and no payload of either stops the node.

use parsing::{ParseResult, Parsed};
use proptest::prelude::*;
use serde_json::{Value, json};
use types::fact::Fact;

use crate::odoo::parser::stock::StockLists;
use crate::odoo::parser::tests::database::settings;
use crate::tests::common::{golden, parsed};
use crate::tests::payloads::{facts, sample, sample_json, shown};
use crate::{generic, odoo};

const WEBHOOKS: [&str; 3] =
    ["webhook_sale.order.json", "webhook_stock.move.json", "webhook_stock.quant.json"];
const MOVES: &str = "json2_stock.move_search_read_response.json";
const QUANTS: &str = "json2_stock.quant_search_read_response.json";
const NOT_PARSED: [(&str, &str); 5] = [
    ("json2_error_401.json", "an error of the API, read by whoever called it"),
    (
        "json2_sale.order_search_read_response.json",
        "its lines are another answer: odoo/parser/tests/sold.rs",
    ),
    ("json2_stock.quant_search_read_request.json", "what we ask for, not what we are told"),
    ("jsonrpc_error_http200.json", "an error of an API that is not used here"),
    ("jsonrpc_execute_kw_request.json", "a call of an API that is not used here"),
];

fn of_odoo(body: &[u8]) -> Parsed {
    parsed(|headers, body| odoo::parser::parse(headers, body, &settings()), &[], body)
}

fn of_generic(body: &[u8]) -> Parsed {
    let settings = generic::parser::SenderSettings::default();
    parsed(
        |headers, body| generic::parser::parse(headers, body, &settings),
        &[("webhook-id", "w1")],
        body,
    )
}

// An unintended change of a parser would move other stock than before.
#[test]
fn samples_mean_what_they_meant() {
    for file in WEBHOOKS {
        golden("odoo", file, &format!("{:#?}", of_odoo(&sample("odoo", file))));
    }
    // The move of a sale is reported with that sale.
    let mut moves = sample_json("odoo", MOVES);
    moves[0]["sale_line_id"] = json!(false);
    let moves =
        odoo::parser::poll::moves(moves.to_string().as_bytes(), b"[]", &settings()).unwrap();
    golden("odoo", MOVES, &shown(&moves));
    let (quants, none) = (sample("odoo", QUANTS), &b"[]"[..]);
    let lists = StockLists {
        products: none,
        quants: &quants[..],
        expired: none,
        moves: none,
        ..StockLists::default()
    };
    let quants = odoo::parser::stock::read(&lists, &settings()).unwrap();
    golden("odoo", QUANTS, &shown(&quants));
    let parsed = [&WEBHOOKS[..], &[MOVES, QUANTS]].concat();
    crate::tests::payloads::assert_all_named("odoo", &parsed, &NOT_PARSED);

    let file = "standard_webhook.json";
    golden("generic", file, &format!("{:#?}", of_generic(&sample("generic", file))));
    crate::tests::payloads::assert_all_named("generic", &[file], &[]);
}

/// One message of each type of the generic format.
fn any_generic() -> impl Strategy<Value = Value> {
    let line = json!({"id": "1", "line": "1", "sku": "TEE-M", "quantity": 2, "fulfilled": 1,
        "restock": "returned"});
    let order = json!({"order": "7", "version": 3, "lines": [line]});
    let moved = json!({"id": "m", "kind": "transfer", "sku": "A", "quantity": 3,
        "location": "main", "to_location": "berlin", "reference": "T1"});
    let shown = json!({"sku": "A", "location": "main", "available": 17, "revision": 42});
    let bodies = [
        ("stock.changed", &shown),
        ("stock.moved", &moved),
        ("listing.changed", &json!({"listing": 9, "sku": "A"})),
        ("order.created", &order),
        ("order.cancelled", &order),
        ("order.refunded", &order),
        ("order.fulfilled", &order),
    ]
    .map(|(kind, data)| json!({"type": kind, "timestamp": "2026-11-20T15:00:00Z", "data": data}));
    prop::sample::select(bodies.to_vec()).prop_flat_map(crate::tests::payloads::spoilt)
}

fn any_odoo() -> impl Strategy<Value = Value> {
    let bodies = WEBHOOKS.iter().map(|file| sample_json("odoo", file));
    let responses = [MOVES, QUANTS].map(|file| sample_json("odoo", file));
    let bodies: Vec<Value> = bodies.chain(responses).collect();
    prop::sample::select(bodies).prop_flat_map(crate::tests::payloads::spoilt)
}

proptest! {
    #![proptest_config(crate::tests::payloads::cases())]

    // Odoo sends each webhook only once, so every move is polled as well. If the two differed, stock would move
    // twice.
    #[test]
    fn both_roads_of_odoo_say_the_same(
        (id, product, units) in (1..99_u64, 1..99_u64, 1..9_i64),
        (from, to) in (prop::sample::select(vec![4, 5, 8, 9, 14, 20]), prop::sample::select(vec![4, 5, 8, 9, 14, 20])),
        state in prop::sample::select(vec!["draft", "assigned", "done", "done", "cancel"]),
        origin in prop::option::of("[A-Z]{1,4}"),
        sale in prop::sample::select(vec![json!(false), json!(81)]),
    ) {
        let origin = origin.map_or(json!(false), Value::from);
        let record = |one: &dyn Fn(u64, &str) -> Value| json!({
            "id": id, "product_id": one(product, "[TEE] Tee"), "quantity": units, "state": state,
            "product_uom_qty": units, "product_qty": units, "sale_line_id": sale,
            "location_id": one(from, "WH/Stock"), "location_dest_id": one(to, "WH/Other"),
            "origin": origin, "date": "2026-11-20 15:00:00", "write_date": "2026-11-20 15:00:01",
        });
        let mut webhook = record(&|id, _| json!(id));
        webhook["_model"] = "stock.move".into();
        let response = json!([record(&|id, name| json!([id, name]))]);
        let pushed = of_odoo(webhook.to_string().as_bytes()).understood;
        let polled = odoo::parser::poll::moves(response.to_string().as_bytes(), b"[]", &settings()).unwrap();
        let Some(polled) = polled.records.first().map(|record| record.understood.clone()) else {
            prop_assert!(sale != false && matches!(pushed, ParseResult::Facts(_)));
            return Ok(());
        };
        if let ParseResult::Facts(pushed) = pushed {
            let mut polled = facts(polled);
            let learned = Fact::Listed {
                listing: product.to_string(),
                sku: "TEE".into(),
                version: 1_795_186_800_000,
            };
            prop_assert_eq!(polled.remove(0), learned);
            prop_assert_eq!(pushed, polled);
            prop_assert!(state == "done" && from != to);
        } else {
            prop_assert_eq!(pushed, polled);
        }
    }

    // A sender who knows the secret can send any body. Neither that nor an API answer may stop the node.
    #[test]
    fn any_body_is_survived(odoo in any_odoo(), generic in any_generic(), bytes: Vec<u8>) {
        let read_all = |bytes: &[u8]| {
            of_odoo(bytes);
            of_generic(bytes);
            let _ = odoo::parser::poll::moves(bytes, bytes, &settings());
            let lists = StockLists { products: bytes, quants: bytes, expired: bytes, moves: bytes, ..StockLists::default() };
            let _ = odoo::parser::stock::read(&lists, &settings());
            let lists = odoo::parser::sales::SaleLists { orders: bytes, lines: bytes, moves: bytes, picked: bytes };
            let _ = odoo::parser::sales::read(&lists, &settings(), 0);
        };
        read_all(odoo.to_string().as_bytes());
        read_all(generic.to_string().as_bytes());
        read_all(&bytes);
    }
}

//! The writes that a delivery gets, with responses in the form of Odoo 19's.

use std::sync::Arc;

use marketplace::fake::{Fake, FakeRequest, reply_with};
use parking_lot::Mutex;

use super::*;
use crate::odoo::parser::MoveSettings;
use crate::odoo::{Odoo, OdooSettings};

const NAME: &str = "stockraft/shop/1";
const MAIN: u64 = 5;
const NORTH: u64 = 35;
/// The stock of a warehouse that the ledger lacks.
const OUTSIDE: u64 = 45;

/// A move of mugs. Its transfer has the same id.
fn moved(id: u64, from: u64, state: &str, units: f64) -> Value {
    json!({
        "id": id, "picking_id": [id, "OUT"], "product_id": [1, "[MUG] Mug"], "origin": NAME, "state": state,
        "product_qty": units, "product_uom_qty": units, "quantity": units, "sale_line_id": false,
        "location_id": [from, "Stock"], "location_dest_id": [2, "Customers"],
        "date": "2026-01-01 10:00:00", "write_date": "2026-01-01 10:00:00",
    })
}

fn line(location: &str, wanted: i64, shipped: i64) -> DeliveryLine {
    DeliveryLine {
        sku: "MUG".into(),
        location: location.into(),
        wanted: wanted.into(),
        shipped: shipped.into(),
    }
}

/// The response of an Odoo that has these moves and reservations, whatever was written.
fn respond(asked: &FakeRequest, moves: &[Value], reserved: &Value) -> Value {
    let place = |id: u64| {
        let usage = if id == 2 { "customer" } else { "internal" };
        json!({
            "id": id, "complete_name": "Stock", "usage": usage, "active": true, "parent_path": format!("{id}/"),
            "warehouse_id": [id, "WH"],
        })
    };
    let transfer = |one: &Value| {
        json!({
            "id": one["id"], "name": "OUT", "state": one["state"], "picking_type_code": "outgoing",
            "picking_type_id": one["location_id"],
        })
    };
    let named = asked.json()["domain"][0][2].clone();
    match asked.target.trim_start_matches("/json/2/").trim_end_matches("/search_read") {
        "stock.move" => json!(moves),
        "stock.move.line" => reserved.clone(),
        "stock.picking" => moves.iter().map(transfer).collect(),
        "stock.location" if asked.json()["fields"] == json!(["warehouse_id"]) => {
            json!([place(named[0].as_u64().unwrap())])
        }
        "stock.location" => [2, MAIN, NORTH, OUTSIDE].into_iter().map(place).collect(),
        "stock.warehouse" => {
            json!([{ "lot_stock_id": named, "out_type_id": named, "company_id": 1 }])
        }
        "product.product" => json!([{
            "id": 1, "default_code": "MUG", "active": false, "type": "consu", "tracking": "none", "uom_id": 1,
        }]),
        "uom.uom" => json!([{ "id": 1, "rounding": 0.01 }]),
        _ => json!({}),
    }
}

fn erp(fake: &Fake) -> OdooErp {
    let settings =
        OdooSettings { base_url: fake.url.clone(), key: "key".into(), database: None, login: None };
    let locations = [(MAIN, "main".into()), (NORTH, "north".into())].into();
    let move_settings =
        MoveSettings { locations, customers: [2].into(), ..MoveSettings::default() };
    OdooErp::new(Odoo::of_version(settings, 19), move_settings)
}

/// Works on a delivery of an archived product. Returns the changes of moves and the created ones, and why it waits.
async fn run(
    moves: Vec<Value>,
    reserved: Value,
    sent: &[DeliveryLine],
    due: &[DeliveryLine],
) -> (Vec<Value>, String) {
    let fake = Fake::start(move |asked: FakeRequest| {
        std::future::ready(reply_with(200, respond(&asked, &moves, &reserved).to_string()))
    })
    .await;
    let (name, sent, due) = (NAME.into(), sent.into(), due.into());
    let plan = DeliveryPlan { name, due, sent, ..DeliveryPlan::default() };
    let done = erp(&fake).deliver(&[plan]).await.unwrap().remove(0);
    let commands = fake.asked().into_iter().flat_map(|asked| {
        let asked = asked.json();
        let fields = if asked["vals"].is_null() { &asked["vals_list"][0] } else { &asked["vals"] };
        fields["move_ids"].as_array().cloned().unwrap_or_default()
    });
    (commands.collect(), done.waits.unwrap_or_default())
}

fn ships(id: u64, units: i64) -> Value {
    json!([1, id, { "quantity": units, "picked": true }])
}

// A second delivery from the planned warehouse would take the goods off Odoo's books twice.
#[tokio::test]
async fn an_order_ships_once_from_whichever_warehouse() {
    let (sent, due) = ([line("main", 4, 0)], [line("main", 4, 4)]);
    for from in [NORTH, OUTSIDE] {
        let done = run(vec![moved(1, from, "done", 4.0)], json!([]), &sent, &due).await;
        assert_eq!(done, (Vec::new(), String::new()));
        let open = run(vec![moved(1, from, "assigned", 4.0)], json!([]), &sent, &due).await;
        assert_eq!(open.0, [ships(1, 4)]);
    }
    let both = || vec![moved(1, MAIN, "assigned", 20.0), moved(2, NORTH, "assigned", 3.0)];
    let sent = [line("main", 20, 0), line("north", 3, 0)];
    let due = [line("main", 20, 0), line("north", 3, 3)];
    assert_eq!(run(both(), json!([]), &sent, &due).await.0, [ships(2, 3)]);
}

// An edit must neither take a transfer back from the warehouse that got it, nor ask for units that have left elsewhere.
#[tokio::test]
async fn an_edit_counts_the_units_of_all_warehouses() {
    let (sent, due) = ([line("main", -1, 0)], [line("main", 3, 0)]);
    let lowered = run(vec![moved(1, NORTH, "assigned", 4.0)], json!([]), &sent, &due).await;
    assert_eq!(lowered.0, [json!([1, 1, { "product_uom_qty": 3 }])]);
    let (raised, _) = run(vec![moved(1, NORTH, "done", 2.0)], json!([]), &sent, &due).await;
    let [new] = &raised[..] else { panic!("{raised:?}") };
    assert_eq!((&new[2]["product_uom_qty"], &new[2]["location_id"]), (&json!(1), &json!(MAIN)));
}

// Odoo takes the units that a validation lacks out of other reservations, and tells nobody.
#[tokio::test]
async fn units_that_are_reserved_for_others_stay() {
    let (sent, due) = ([line("main", 5, 0)], [line("main", 5, 5)]);
    let short = || vec![moved(1, MAIN, "partially_available", 5.0)];
    let held =
        |by: u64, units: f64| json!({ "move_id": [by, "OUT"], "quantity_product_uom": units });
    let (shipped, waits) = run(short(), json!([held(1, 2.0), held(9, 18.0)]), &sent, &due).await;
    assert_eq!(shipped, [ships(1, 2)]);
    assert!(waits.contains("reserved for others"), "{waits}");
    assert_eq!(run(short(), json!([held(9, 20.0)]), &sent, &due).await.0, Vec::<Value>::new());
    assert_eq!(run(short(), json!([held(1, 2.0)]), &sent, &due).await.0, [ships(1, 5)]);
}

// Odoo keeps two decimals. A delivery that asked for more would never be finished.
#[tokio::test]
async fn parts_of_units_are_delivered_as_odoo_keeps_them() {
    let eighth = Amount::from_ticks(Amount::TICKS / 8);
    let eighths = |shipped| {
        [DeliveryLine { wanted: eighth * 2, shipped: eighth * shipped, ..line("main", 0, 0) }]
    };
    assert_eq!(run(Vec::new(), json!([]), &[], &eighths(0)).await.0[0][2]["product_uom_qty"], 0.25);
    let (shipped, _) =
        run(vec![moved(1, MAIN, "assigned", 0.25)], json!([]), &eighths(0), &eighths(1)).await;
    assert_eq!(shipped, [json!([1, 1, { "quantity": 0.13, "picked": true }])]);
    let moves = vec![moved(1, MAIN, "done", 0.13), moved(2, MAIN, "assigned", 0.12)];
    assert_eq!(run(moves, json!([]), &eighths(0), &eighths(1)).await, (Vec::new(), String::new()));
}

/// An Odoo that creates and validates the transfers of orders for one mug. `obstacle` may give a call another status,
/// and the call then changes nothing, unless it creates transfers: another node has made those.
async fn changing(obstacle: fn(&str, &Value) -> Option<u16>) -> Fake {
    let moves = Arc::new(Mutex::new(Vec::<Value>::new()));
    Fake::start(move |asked: FakeRequest| {
        let (mut moves, body) = (moves.lock(), asked.json());
        let method = asked.target.rsplit('/').next().unwrap();
        let status = obstacle(method, &body);
        for transfer in body["vals_list"].as_array().into_iter().flatten() {
            let mut new = moved(u64::try_from(moves.len()).unwrap() + 1, MAIN, "assigned", 1.0);
            new["origin"] = transfer["name"].clone();
            moves.push(new);
        }
        if method == "button_validate" && status.is_none() {
            let ids = body["ids"].as_array().unwrap();
            for one in moves.iter_mut().filter(|one| ids.contains(&one["id"])) {
                one["state"] = json!("done");
            }
        }
        let response = respond(&asked, &moves, &json!([])).to_string();
        std::future::ready(reply_with(status.unwrap_or(200), response))
    })
    .await
}

fn plans(count: usize, sent: &[DeliveryLine], shipped: i64) -> Vec<DeliveryPlan> {
    let plan = |order: usize| DeliveryPlan {
        name: format!("stockraft/shop/{order}"),
        due: vec![line("main", 1, shipped)],
        sent: sent.into(),
        ..DeliveryPlan::default()
    };
    (1..=count).map(plan).collect()
}

// With 18 calls for each delivery, a slow Odoo falls behind at six orders a minute.
#[tokio::test]
async fn a_batch_shares_its_calls() {
    let fake = changing(|_, _| None).await;
    let (erp, shipped) = (erp(&fake), plans(20, &[line("main", 1, 0)], 1));
    erp.deliver(&plans(20, &[], 0)).await.unwrap();
    let done = erp.deliver(&shipped).await.unwrap();
    assert_eq!(done.iter().filter(|one| one.sent == [line("main", 1, 1)]).count(), 20);
    let calls = fake.asked().len();
    assert!(calls <= 3 * 20, "{calls}");
    erp.deliver(&shipped).await.unwrap();
    let reads = |asked: &FakeRequest| {
        asked.target.ends_with("search_read") || asked.target.ends_with("fields_get")
    };
    assert!(fake.asked()[calls..].iter().all(reads), "a repeated batch changes nothing");
}

// Odoo validates no transfer of a call if it refuses one, or responds with a dialog about one.
#[tokio::test]
async fn only_the_bad_orders_of_a_batch_wait() {
    for (count, expected) in [(3, vec![2]), (5, vec![2, 4])] {
        let fake = changing(|method, body| {
            let ids = body["ids"].as_array()?;
            let is_validated = |id: u64| method == "button_validate" && ids.contains(&json!(id));
            if is_validated(4) { Some(422) } else { is_validated(2).then_some(200) }
        })
        .await;
        let done = erp(&fake).deliver(&plans(count, &[], 1)).await.unwrap();
        for (order, one) in (1..).zip(done) {
            assert_eq!(one.waits.is_some(), expected.contains(&order), "{one:?}");
            assert_eq!(one.sent == [line("main", 1, 1)], one.waits.is_none(), "{one:?}");
        }
    }
}

// The refusal of a second transfer with the same name would ask a person for help.
#[tokio::test]
async fn a_delivery_that_another_node_has_just_made_stays_due() {
    let fake = changing(|method, _| (method == "create").then_some(422)).await;
    let done = erp(&fake).deliver(&plans(1, &[], 0)).await.unwrap().remove(0);
    assert_eq!((done.sent, done.waits), (Vec::new(), None));
}

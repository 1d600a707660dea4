use bytes::Bytes;
use http_body_util::Full;
use hyper::Response;
use marketplace::{ShopFaults, ShopItem, ShopKind, ShopOptions, SimulatedShop};

use super::*;
use crate::api::gate;
use crate::tests::clients::{CheckedOutcomes, assert_pushes_rise, walmart_settings};
use marketplace::fake::{Fake, FakeRequest, reply_with};

fn client(fake: &Fake) -> WalmartClient {
    let settings = walmart_settings(fake);
    let ms = Duration::from_millis;
    let feeds = FeedTimeouts { first: ms(1), max: ms(1), total: ms(100) };
    WalmartClient { feeds, ..WalmartClient::new(&settings).unwrap() }
}

fn row(sku: &str, quantity: i64) -> QuantityRow {
    let place = OfferAddress { sku: sku.into(), listing: sku.into(), ..OfferAddress::default() };
    QuantityRow { place, quantity, from: 17, is_relative: false }
}

type Said = Response<Full<Bytes>>;

async fn walmart(response: impl Fn(&str, &FakeRequest) -> Said + Clone + Send + 'static) -> Fake {
    with_nodes("[]", response).await
}

async fn with_nodes(
    nodes: &'static str,
    response: impl Fn(&str, &FakeRequest) -> Said + Clone + Send + 'static,
) -> Fake {
    Fake::start(move |asked: FakeRequest| {
        let (path, _) = asked.target.split_once('?').unwrap_or((&asked.target, ""));
        let said = match path {
            "/v3/token" => reply_with(200, r#"{"access_token":"t","expires_in":900}"#),
            "/v3/settings/shipping/shipnodes" => reply_with(200, nodes),
            path => response(&format!("{} {path}", asked.method), &asked),
        };
        async move { said }
    })
    .await
}

/// Two of its units are reserved.
const STOCK: &str = r#"{"sku":"TEE M","nodes":[{"shipNode":"36","inputQty":{"unit":"EACH","amount":19},
    "availToSellQty":{"unit":"EACH","amount":17},"reservedQty":{"unit":"EACH","amount":2}}]}"#;

/// If a push sent only the available units, Walmart would subtract open orders once more, and always show too few.
#[tokio::test]
async fn what_is_reserved_is_not_deducted_twice() {
    let fake = walmart(|what, asked| match what {
        "GET /v3/inventories/TEE%20M" => reply_with(200, STOCK),
        "PUT /v3/inventory" => reply_with(200, asked.body.clone()),
        "GET /v3/inventory" => {
            reply_with(200, r#"{"sku":"TEE M","quantity":{"unit":"EACH","amount":19}}"#)
        }
        other => panic!("{other}"),
    })
    .await;
    let mut client = client(&fake);
    let set = client.set(&[row("TEE M", 17)], "").await.unwrap();
    assert_eq!(set.value, [RowOutcome::Confirmed]);
    let put = fake.asked().pop().unwrap();
    assert_eq!(put.target, "/v3/inventory?sku=TEE%20M");
    let told = json!({ "sku": "TEE M", "quantity": { "unit": "EACH", "amount": 19 } });
    assert_eq!(put.json(), told);
    assert_eq!(client.read(&[row("TEE M", 0).place]).await.unwrap().value, [Some(17)]);
    let sold = QuantityRow { from: 18, ..row("TEE M", 9) };
    let followed = client.set(&[sold], "").await.unwrap();
    assert_eq!(followed.value, [RowOutcome::Followed { read: 17, quantity: 8 }]);
    assert_eq!(fake.asked().pop().unwrap().json()["quantity"]["amount"], 10);
    client.adds_reserved = false;
    client.set(&[QuantityRow { from: 19, ..row("TEE M", 17) }], "").await.unwrap();
    assert_eq!(fake.asked().pop().unwrap().json()["quantity"]["amount"], 17);
    assert_eq!(client.read(&[row("TEE M", 0).place]).await.unwrap().value, [Some(19)]);
}

async fn put(status: u16, body: &'static str) -> Result<RowOutcome, PushError> {
    let fake = walmart(move |what, _| match what {
        "PUT /v3/inventory" => reply_with(status, body),
        _ => reply_with(200, STOCK),
    })
    .await;
    Ok(client(&fake).set(&[row("TEE M", 17)], "").await?.value[0].clone())
}

/// A refusal that is repeated forever uses up the rate of all other calls. A row that is given up because of a
/// temporary fault is never pushed again.
#[tokio::test]
async fn each_answer_means_what_it_says() {
    let error = r#"{"errors":[{"code":"INVALID_REQUEST_PARAM.GMP_INVENTORY_API","field":"sku",
        "description":"invalid sku","severity":"ERROR","category":"DATA"}]}"#;
    let reason = "INVALID_REQUEST_PARAM.GMP_INVENTORY_API: invalid sku";
    assert_eq!(put(400, error).await, Ok(RowOutcome::Failed(reason.into())));
    assert_eq!(put(404, error).await, Ok(RowOutcome::Failed(NOT_FOUND.into())));
    assert!(matches!(put(404, "<html>").await, Err(PushError::Refused(_))));
    assert!(matches!(put(401, error).await, Err(PushError::Unauthorised(_))));
    assert!(matches!(put(429, error).await, Err(PushError::Limited { .. })));
    let other = r#"{"sku":"TEE M","quantity":{"unit":"EACH","amount":4}}"#;
    for (status, body) in [(500, error), (520, ""), (504, ""), (200, "<html>"), (200, other)] {
        assert_eq!(put(status, body).await, Ok(RowOutcome::Unknown), "{status} {body}");
    }
}

/// If the wait is not found, the next calls are refused too. A wait of an hour would stop calls long after they are
/// allowed again.
#[tokio::test]
async fn tokens_are_waited_for_under_both_spellings() {
    let soon = clock::now_ms() + 50_000;
    let late = clock::now_ms() + 3_600_000;
    for (name, at, within) in [
        ("X-Next-Replenish-Time", soon, 10_000..=50_000),
        ("x-next-replenishment-time", soon, 10_000..=50_000),
        ("x-next-replenish-time", late, 60_000..=60_000),
    ] {
        let headers =
            [(name.to_owned(), at.to_string()), ("x-current-token-count".into(), "0".into())];
        let with = |mut said: Said, headers: &[(String, String)]| {
            for (name, value) in headers {
                let name: hyper::header::HeaderName = name.parse().unwrap();
                said.headers_mut().insert(name, value.parse().unwrap());
            }
            said
        };
        let given = headers.clone();
        let fake = walmart(move |what, asked| match what {
            "PUT /v3/inventory" => with(reply_with(200, asked.body.clone()), &given),
            _ => reply_with(200, STOCK),
        })
        .await;
        let wait = client(&fake).set(&[row("TEE M", 1)], "").await.unwrap().wait;
        assert!(within.contains(&wait.as_millis().try_into().unwrap()), "{name} {wait:?}");
        let fake = walmart(move |_, _| with(reply_with(429, "{}"), &headers)).await;
        let result = client(&fake).set(&[row("TEE M", 1)], "").await;
        let Err(PushError::Limited { wait_ms }) = result else { panic!("{result:?}") };
        assert!(within.contains(&wait_ms), "{name} {wait_ms}");
    }
}

/// If there are several ship nodes, the client must not guess which one is meant.
#[tokio::test]
async fn one_of_several_nodes_must_be_named() {
    let fake = walmart(|what, asked| match what {
        "PUT /v3/inventory" => reply_with(200, asked.body.clone()),
        "GET /v3/settings/shipping/shipnodes" => reply_with(404, "{}"),
        _ => reply_with(
            200,
            r#"{"sku":"A","nodes":[{"shipNode":"1","availToSellQty":{"amount":3}},
            {"shipNode":"2","availToSellQty":{"amount":4},"reservedQty":{"amount":1}}]}"#,
        ),
    })
    .await;
    let client = client(&fake);
    let mut row = row("A", 7);
    let set = client.set(std::slice::from_ref(&row), "").await.unwrap().value;
    assert_eq!(set, [RowOutcome::Failed(NO_NODE.into())]);
    row.place.location = "2".into();
    row.from = 4;
    assert_eq!(client.read(std::slice::from_ref(&row.place)).await.unwrap().value, [Some(4)]);
    client.set(&[row], "").await.unwrap();
    let put = fake.asked().pop().unwrap();
    assert_eq!(put.target, "/v3/inventory?sku=A&shipNode=2");
    assert_eq!(put.json()["quantity"]["amount"], 8);
}

// The client read the quantity of a third party's ship node, and pushed it to the default node.
#[tokio::test]
async fn a_push_names_the_node_that_was_read_if_the_types_are_unknown() {
    let fake = with_nodes("{}", |what, asked| match what {
        "PUT /v3/inventory" => reply_with(200, asked.body.clone()),
        _ => reply_with(
            200,
            r#"{"sku":"A","nodes":[{"shipNode":"3","availToSellQty":{"amount":3}}]}"#,
        ),
    })
    .await;
    client(&fake).set(&[row("A", 7)], "").await.unwrap();
    assert_eq!(fake.asked().pop().unwrap().target, "/v3/inventory?sku=A&shipNode=3");
}

/// Runs a feed of these rows with this status and these items.
async fn fed(
    status: &'static str,
    items: Value,
    rows: &[QuantityRow],
) -> (Result<Vec<RowOutcome>, PushError>, Vec<FakeRequest>) {
    let (first, second) = (["TEE M", "A"], ["SLOW", "NOPE", "GONE"]);
    let (first, second) = (first.to_vec(), second.to_vec());
    let fake = walmart(move |what, asked| match what {
        "GET /v3/inventories" => {
            let page = if asked.target.contains("nextCursor") { &second } else { &first };
            let stock = |sku: &&str| {
                let mut stock: Value = serde_json::from_str(STOCK).unwrap();
                stock["sku"] = (*sku).into();
                stock
            };
            let listed: Vec<Value> = page.iter().map(stock).collect();
            let meta = json!({ "totalCount": 1, "nextCursor": "Nx" });
            reply_with(
                200,
                json!({ "meta": meta, "elements": { "inventories": listed } }).to_string(),
            )
        }
        "GET /v3/inventories/UNLISTED" => reply_with(200, STOCK),
        "GET /v3/inventories/NEVER" => reply_with(404, r#"{"errors":[{"code":"NOT_FOUND"}]}"#),
        "POST /v3/feeds" => reply_with(200, r#"{"feedId":"F129@AU8"}"#),
        "GET /v3/feeds/F129%40AU8" => {
            let offset: usize = asked.target.rsplit_once("offset=").unwrap().1.parse().unwrap();
            let all = items.as_array().unwrap();
            let page: Vec<&Value> = all.iter().skip(offset).take(50).collect();
            let mut body = json!({ "feedStatus": status, "itemsReceived": all.len() });
            if asked.target.contains("includeDetails=true") {
                body["itemDetails"] = json!({ "itemIngestionStatus": page });
            }
            reply_with(200, body.to_string())
        }
        other => panic!("{other}"),
    })
    .await;
    let result = client(&fake).feed(rows, "").await.map(|answered| answered.value);
    (result, fake.asked())
}

/// `PROCESSED` does not mean that any item succeeded. One bad item must not block the others, wherever it is in the
/// report.
#[tokio::test]
async fn the_report_settles_each_row() {
    let item = |sku: &str, status: &str| json!({ "sku": sku, "ingestionStatus": status });
    let mut items: Vec<Value> = (0..50).map(|n| item(&n.to_string(), "SUCCESS")).collect();
    items.push(json!({ "sku": "NOPE", "ingestionStatus": "DATA_ERROR", "ingestionErrors": {
        "ingestionError": [{ "code": "ERR_EXT_DATA_0", "description": "unknown sku" }] } }));
    items.push(item("SLOW", "TIMEOUT_ERROR"));
    items.push(item("TEE M", "SUCCESS"));
    let mut rows = ["TEE M", "NOPE", "SLOW", "GONE", "NEVER", "A"].map(|sku| row(sku, 17));
    rows[5].from = 16;
    let (result, asked) = fed("PROCESSED", items.into(), &rows).await;
    let failed = RowOutcome::Failed("ERR_EXT_DATA_0: unknown sku".into());
    let unknown = RowOutcome::Unknown;
    let missing = RowOutcome::Failed(NOT_FOUND.into());
    let all = [RowOutcome::Confirmed, failed, unknown.clone(), unknown, missing, RowOutcome::Stale];
    assert_eq!(result.unwrap(), all);
    let post = asked.iter().find(|asked| asked.method == "POST" && asked.target.contains("feeds"));
    let post = post.unwrap();
    assert_eq!(post.target, "/v3/feeds?feedType=inventory");
    assert!(post.header("content-type").starts_with("multipart/form-data; boundary="));
    let body = String::from_utf8(post.body.to_vec()).unwrap();
    let json = body.split("\r\n\r\n").nth(1).unwrap().split("\r\n").next().unwrap();
    let document: Value = serde_json::from_str(json).unwrap();
    assert_eq!(document["InventoryHeader"]["version"], "1.4");
    // Seventeen units should be shown, and two are reserved.
    assert_eq!(document["Inventory"][0]["quantity"]["amount"], 19);
}

/// The list before a feed takes minutes. Units that were sold meanwhile would be put on sale again.
#[tokio::test]
async fn a_feed_does_not_carry_what_was_sent_meanwhile() {
    let rows = ["TEE M", "A"].map(|sku| row(sku, 17));
    let (result, asked) = gate::overtaken("A", fed("PROCESSED", json!([]), &rows)).await;
    assert_eq!(result.unwrap(), [RowOutcome::Unknown, RowOutcome::Refused]);
    let post = asked.iter().find(|asked| asked.target.starts_with("/v3/feeds?")).unwrap();
    let body = String::from_utf8(post.body.to_vec()).unwrap();
    assert!(body.contains(r#""sku":"TEE M""#) && !body.contains(r#""sku":"A""#), "{body}");
}

/// A feed that is refused as a whole because of one row must be halved. One that does not end must be read back.
#[tokio::test]
async fn a_feed_that_says_nothing_of_its_rows() {
    let rows = [row("A", 1)];
    let (refused, _) = fed("ERROR", json!([]), &rows).await;
    assert!(matches!(refused, Err(PushError::Suspect(_))));
    let (late, _) = fed("INPROGRESS", json!([]), &rows).await;
    assert_eq!(late.unwrap(), [RowOutcome::Unknown]);
}

/// A seller that goes wrong in every way it can.
async fn simulated(faults: ShopFaults, feeds: FeedType) -> (SimulatedShop, WalmartClient) {
    let items = ["A", "B", "C", "D"].map(|sku| ShopItem { sku: sku.into(), listing: 1, units: 9 });
    let options = ShopOptions {
        items: items.to_vec(),
        // A feed is processed before the next call is answered, so it cannot overtake later calls.
        feed_after: Duration::ZERO,
        faults,
        ..ShopOptions::new("north", ShopKind::Walmart)
    };
    let sender = SimulatedShop::start(options).await.unwrap();
    let settings = WalmartSettings {
        base_url: sender.url(),
        token_url: format!("{}/v3/token", sender.url()),
        client_id: sender.options().api_id.clone(),
        client_secret: sender.options().api_secret.as_str().into(),
        feeds,
        adds_reserved: true,
    };
    let ms = Duration::from_millis;
    let feeds = FeedTimeouts { first: ms(10), max: ms(20), total: ms(500) };
    let client = WalmartClient { feeds, ..WalmartClient::new(&settings).unwrap() };
    (sender, client)
}

/// The outcomes that a seller reports must match what it did, whatever fails, with open orders all the time. It must
/// never get an older quantity after a newer one.
#[tokio::test]
async fn outcomes_are_true_and_in_order() {
    let faults = ShopFaults {
        row_error: 0.2,
        feed_error: 0.1,
        api_error: 0.05,
        api_answer_lost: 0.05,
        ..ShopFaults::default()
    };
    let (sender, client) = simulated(faults, FeedType::Inventory).await;
    let mut outcomes = CheckedOutcomes::default();
    for quantity in 11..=30 {
        if quantity % 4 == 0 {
            sender.sell(&[("A", 1), ("C", 2)]).unwrap();
        }
        let rows = ["A", "B", "C", "D"]
            .map(|sku| QuantityRow { from: sender.available(sku).unwrap(), ..row(sku, quantity) });
        let parts = if quantity % 3 == 0 { 4 } else { 1 };
        for rows in rows.chunks(parts) {
            let push = if rows.len() == 1 { client.set(rows, "") } else { client.feed(rows, "") };
            for (row, outcome) in rows.iter().zip(outcomes.check(&sender, rows, push).await) {
                match outcome {
                    RowOutcome::Confirmed => {
                        assert_eq!(sender.available(&row.place.sku), Some(quantity));
                    }
                    RowOutcome::Accepted | RowOutcome::AcceptedInstead { .. } => {
                        panic!("{row:?} {outcome:?}")
                    }
                    _ => {}
                }
            }
        }
    }
    assert!(outcomes.has_each_outcome(), "{outcomes:?}");
    assert_pushes_rise(&sender, &["A", "B", "C", "D"]);
    sender.shutdown().await;
}

/// A feed of the newer type that is misread, or a wrong report, must not count as done.
#[tokio::test]
async fn the_newer_feed_is_understood_and_a_lie_shows_when_read() {
    let (sender, client) = simulated(ShopFaults::default(), FeedType::MpInventory).await;
    let mut row = QuantityRow { from: 9, ..row("A", 4) };
    row.place.location = "361451354333223041".into();
    sender.sell(&[("B", 2)]).unwrap();
    let mut other = QuantityRow { from: 7, ..row.clone() };
    (other.place.sku, other.place.listing) = ("B".into(), "B".into());
    let rows = [row.clone(), other];
    let fed = client.feed(&rows, "").await.unwrap().value;
    assert_eq!(fed, [RowOutcome::Confirmed, RowOutcome::Confirmed]);
    assert_eq!((sender.available("A"), sender.available("B")), (Some(4), Some(4)));
    sender.set_faults(ShopFaults { report_lies: 1.0, ..ShopFaults::default() });
    let lie = QuantityRow { from: 4, quantity: 3, ..row.clone() };
    assert_eq!(client.feed(&[lie], "").await.unwrap().value, [RowOutcome::Confirmed]);
    assert_eq!(client.read(&[row.place]).await.unwrap().value, [Some(4)]);
    sender.shutdown().await;
}

/// Walmart's list leaves out items that exist. Such an item would get no quantity any more, not even 0. Its reports
/// have `null` in place of lists and texts, and each row would then be read alone.
#[tokio::test]
async fn an_item_that_the_list_leaves_out_is_fed_too() {
    let items = json!([
        { "sku": "UNLISTED", "ingestionStatus": "SUCCESS", "ingestionErrors": { "ingestionError": null } },
        { "sku": "A", "ingestionStatus": "DATA_ERROR",
            "ingestionErrors": { "ingestionError": [{ "code": "E1", "description": null }] } },
    ]);
    let (result, _) = fed("PROCESSED", items, &["UNLISTED", "A"].map(|sku| row(sku, 9))).await;
    assert_eq!(result.unwrap(), [RowOutcome::Confirmed, RowOutcome::Failed("E1: ".into())]);
}

/// A list whose cursor changes for ever would keep the feed from being sent.
#[tokio::test]
async fn a_list_without_an_end_is_left() {
    let fake = walmart(|what, asked| match what {
        "GET /v3/inventories" => {
            let meta = json!({ "nextCursor": "c".repeat(asked.target.len()) });
            reply_with(200, json!({ "meta": meta, "elements": null }).to_string())
        }
        _ => reply_with(404, r#"{"errors":{"error":[{"code":"NOT_FOUND"}]}}"#),
    })
    .await;
    let fed = client(&fake).feed(&["A", "B", "C"].map(|sku| row(sku, 9)), "").await.unwrap();
    assert_eq!(fed.value, vec![RowOutcome::Failed(NOT_FOUND.into()); 3]);
    let pages = fake.asked().into_iter().filter(|one| one.target.starts_with("/v3/inventories?"));
    assert_eq!(pages.count(), 3);
}

/// The reading before the second push still has the 17 from before the first. If it were believed, 83 units would count
/// as sold, and Walmart would be told 16.
#[tokio::test]
async fn a_reading_that_lags_is_not_believed() {
    let fake = walmart(|what, asked| match what {
        "PUT /v3/inventory" => reply_with(200, asked.body.clone()),
        _ => reply_with(200, STOCK),
    })
    .await;
    let client = client(&fake).lagging(crate::lagging::Delay::within(crate::lagging::LAG));
    client.set(&[row("TEE M", 100)], "").await.unwrap();
    let sold = QuantityRow { from: 100, ..row("TEE M", 99) };
    let set = client.set(std::slice::from_ref(&sold), "").await.unwrap();
    assert_eq!(set.value, [RowOutcome::Confirmed]);
    assert_eq!(fake.asked().pop().unwrap().json()["quantity"]["amount"], 99 + 2);
    assert_eq!(client.read(&[sold.place]).await.unwrap().value, [Some(99)]);
}

/// A sale takes the quantity back to the one before a raise. If that were put down to a lag, the sale would be hidden, and
/// the next push would put its unit on sale again.
#[tokio::test]
async fn a_sale_after_a_small_raise_is_not_taken_for_a_lag() {
    use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
    static SHOWN: AtomicI64 = AtomicI64::new(17);
    let fake = walmart(|what, asked| {
        if what == "PUT /v3/inventory" {
            SHOWN.store(asked.json()["quantity"]["amount"].as_i64().unwrap(), Relaxed);
        }
        reply_with(200, format!(r#"{{"quantity":{{"amount":{}}}}}"#, SHOWN.load(Relaxed)))
    })
    .await;
    let mut client = client(&fake).lagging(crate::lagging::Delay::within(crate::lagging::LAG));
    client.adds_reserved = false;
    let raise = [row("TEE M", 18)];
    assert_eq!(client.set(&raise, "").await.unwrap().value, [RowOutcome::Confirmed]);
    SHOWN.store(17, Relaxed);
    assert_eq!(client.read(&raise.map(|row| row.place)).await.unwrap().value, [Some(17)]);
}

/// Orders of a third party's ship node are not counted, so each push there would put sold units on sale again.
#[tokio::test]
async fn a_ship_node_of_a_third_party_gets_no_quantity() {
    let nodes = r#"[{"shipNode":"36","nodeType":"PHYSICAL"},{"shipNode":"37","nodeType":"3PL"}]"#;
    let fake = with_nodes(nodes, |what, asked| match what {
        "GET /v3/inventories" => reply_with(200, "{}"),
        "PUT /v3/inventory" => reply_with(200, asked.body.clone()),
        _ => reply_with(200, STOCK),
    })
    .await;
    let client = client(&fake);
    let [own, foreign] = ["36", "37"].map(|node| {
        let mut row = row("TEE M", 9);
        row.place.location = node.into();
        [row]
    });
    let refused = [RowOutcome::Failed(THIRD_PARTY.into())];
    assert_eq!(client.set(&foreign, "").await.unwrap().value, refused);
    assert_eq!(client.feed(&foreign, "").await.unwrap().value, refused);
    assert_eq!(client.set(&own, "").await.unwrap().value, [RowOutcome::Confirmed]);
    assert_eq!(fake.asked().iter().filter(|one| one.target.ends_with("shipnodes")).count(), 1);
}

/// Without a ship node, a reading has all nodes that stock the item, and a push goes to the default one.
#[tokio::test]
async fn a_reading_and_a_push_address_the_same_ship_node() {
    let response = |what: &str, asked: &FakeRequest| match what {
        "PUT /v3/inventory" => reply_with(200, asked.body.clone()),
        _ => reply_with(200, STOCK),
    };
    let place = [row("TEE M", 0).place];
    let away = r#"[{"shipNode":"35","nodeType":"VIRTUAL"},{"shipNode":"36","nodeType":"3PL"}]"#;
    let fake = with_nodes(away, response).await;
    assert_eq!(client(&fake).read(&place).await.unwrap().value, [Some(0)]);
    let own = r#"[{"shipNode":"35","nodeType":"VIRTUAL"},{"shipNode":"36","nodeType":"PHYSICAL"}]"#;
    let fake = with_nodes(own, response).await;
    assert_eq!(
        client(&fake).set(&[row("TEE M", 9)], "").await.unwrap().value,
        [RowOutcome::Confirmed]
    );
    assert_eq!(fake.asked().pop().unwrap().target, "/v3/inventory?sku=TEE%20M&shipNode=36");
}

/// With the reserved units added to 0, their shipment would put them on sale.
#[tokio::test]
async fn a_sold_out_listing_gets_a_plain_zero() {
    let (shop, mut client) = simulated(ShopFaults::default(), FeedType::Inventory).await;
    let order = shop.sell(&[("A", 9), ("B", 2)]).unwrap();
    let places = ["A", "B"].map(|sku| row(sku, 0).place);
    assert_eq!(client.read(&places).await.unwrap().value, [Some(0), Some(7)]);
    assert_eq!(places.each_ref().map(|place| client.unshipped(place)), [Some(9), Some(2)]);
    client.set(&[QuantityRow { from: 0, ..row("A", 0) }], "").await.unwrap();
    client.feed(&[QuantityRow { from: 7, ..row("B", 0) }], "").await.unwrap();
    for adds_reserved in [true, false] {
        client.adds_reserved = adds_reserved;
        assert_eq!(client.read_list(&places, None).await.unwrap(), [Some(0); 2]);
    }
    shop.ship(order).unwrap();
    assert_eq!(["A", "B"].map(|sku| shop.available(sku)), [Some(0); 2]);
    shop.shutdown().await;
}

/// A push of the same `inputQty` would seem to change nothing, so its lagging readings would count as sales.
#[test]
fn deducted_shipments_are_not_part_of_the_received_quantity() {
    let stock: Stock = serde_json::from_str(&STOCK.replace("19", "25")).unwrap();
    let types = crate::walmart::places::NodeTypes::default();
    assert_eq!(stock.at("36", &types).unwrap().read.reported, 19);
}

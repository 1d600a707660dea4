use std::collections::BTreeMap as Map;

use bytes::Bytes;
use http_body_util::Full;
use hyper::Response;
use marketplace::amazon::AmazonFaults;
use marketplace::{ShopFaults, ShopItem, ShopKind, ShopOptions, SimulatedShop};

use super::*;
use crate::api::gate;
use crate::tests::clients::{CheckedOutcomes, amazon_settings, assert_pushes_rise};
use marketplace::fake::{Fake, FakeRequest, reply_with};

mod connect;
mod own_stock;
mod sources;

/// A tenth of a second is long enough for a fake server.
fn client(fake: &Fake) -> AmazonClient {
    let settings = amazon_settings(fake);
    let ms = Duration::from_millis;
    let quick = FeedTimeouts { first: ms(1), max: ms(1), total: ms(100) };
    AmazonClient { feeds: quick, ..AmazonClient::new(&settings).unwrap() }
}

/// A row whose product type is known.
fn row(sku: &str, quantity: i64) -> QuantityRow {
    let settings = Map::from([("product_type".to_owned(), "SHIRT".to_owned())]);
    let place =
        OfferAddress { sku: sku.into(), listing: sku.into(), settings, ..OfferAddress::default() };
    QuantityRow { place, quantity, from: 0, is_relative: false }
}

type Said = Response<Full<Bytes>>;

/// A server that issues tokens, and otherwise answers by method and path.
async fn amazon(response: impl Fn(&str, &FakeRequest) -> Said + Clone + Send + 'static) -> Fake {
    Fake::start(move |asked: FakeRequest| {
        let (path, _) = asked.target.split_once('?').unwrap_or((&asked.target, ""));
        let said = match path {
            "/token" => reply_with(200, r#"{"access_token":"Atza|1","expires_in":3600}"#),
            path => response(&format!("{} {path}", asked.method), &asked),
        };
        async move { said }
    })
    .await
}

/// The answer to a search: each listing shows `shown` units.
fn shows(asked: &FakeRequest, shown: i64) -> Said {
    let item = |sku: &str| {
        json!({
            "sku": sku,
            "fulfillmentAvailability": [
                { "fulfillmentChannelCode": "DEFAULT", "quantity": shown },
            ],
            "productTypes": [{ "marketplaceId": "ATVPDKIKX0DER", "productType": "LUGGAGE" }],
        })
    };
    let (path, query) = asked.target.split_once('?').unwrap();
    let body = match query.split('&').find_map(|part| part.strip_prefix("identifiers=")) {
        Some(skus) => {
            let items: Vec<Value> = skus.split("%2C").map(item).collect();
            json!({ "numberOfResults": items.len(), "items": items })
        }
        None => item(path.rsplit('/').next().unwrap()),
    };
    reply_with(200, body.to_string())
}

async fn pushed(status: u16, body: &'static str) -> Result<RowOutcome, PushError> {
    let fake =
        amazon(
            move |what, asked| {
                if what.starts_with("PATCH") { reply_with(status, body) } else { shows(asked, 0) }
            },
        )
        .await;
    let answered = client(&fake).set(&[row("TEE-M", 17)], "").await?;
    Ok(answered.value[0].clone())
}

fn failed(outcome: RowOutcome) -> String {
    match outcome {
        RowOutcome::Failed(reason) => reason,
        other => panic!("{other:?}"),
    }
}

/// If an accepted quantity counted as shown, it would be sold twice in between. With another path or another body, it
/// would never be set.
#[tokio::test]
async fn accepted_is_not_shown() {
    let accepted = r#"{"sku":"TEE M/1","status":"ACCEPTED","submissionId":"f1","issues":[]}"#;
    let fake = amazon(move |what, asked| {
        if what.starts_with("PATCH") {
            return reply_with(200, accepted);
        }
        shows(asked, 0)
    })
    .await;
    let set = client(&fake).set(&[row("TEE M/1", 17)], "").await.unwrap();
    assert_eq!(set.value, [RowOutcome::Accepted]);
    let asked = fake.asked();
    let asked = asked.iter().find(|asked| asked.method == "PATCH").unwrap();
    let path = "/listings/2021-08-01/items/A0SELLER/TEE%20M%2F1?marketplaceIds=ATVPDKIKX0DER";
    assert_eq!((asked.method.as_str(), asked.target.as_str()), ("PATCH", path));
    assert_eq!(asked.header("x-amz-access-token"), "Atza|1");
    assert_eq!(
        asked.json(),
        json!({ "productType": "SHIRT", "patches": [{
            "op": "merge", "path": "/attributes/fulfillment_availability",
            "value": [{ "fulfillment_channel_code": "DEFAULT", "quantity": 17 }],
        }] })
    );
}

/// A refusal that is repeated forever uses up the rate of all other calls. A row that is given up because of a
/// temporary fault is never pushed again.
#[tokio::test]
async fn each_answer_means_what_it_says() {
    let invalid = r#"{"sku":"TEE-M","status":"INVALID","submissionId":"f1","issues":[
        {"code":"90220","message":"a required attribute is missing","severity":"ERROR"},
        {"code":"18027","message":"a picture is small","severity":"WARNING"}]}"#;
    let reason = failed(pushed(200, invalid).await.unwrap());
    assert_eq!(reason, "90220: a required attribute is missing");
    let error = r#"{"errors":[{"code":"InvalidInput","message":"no such type","details":""}]}"#;
    assert_eq!(failed(pushed(400, error).await.unwrap()), "InvalidInput: no such type");
    assert!(failed(pushed(404, error).await.unwrap()).contains("map the SKU"));
    // Without Amazon's own error text, something else answered.
    assert!(matches!(pushed(404, "<html>").await, Err(PushError::Refused(_))));
    assert!(matches!(pushed(400, "<html>").await, Err(PushError::Refused(_))));
    assert!(matches!(pushed(301, "").await, Err(PushError::Refused(_))));
    assert_eq!(pushed(429, error).await, Err(PushError::Limited { wait_ms: 2_000 }));
    assert!(matches!(pushed(403, error).await, Err(PushError::Unauthorised(_))));
    for (status, body) in
        [(500, error), (503, error), (502, "<html>"), (200, "<html>"), (200, "{}")]
    {
        assert_eq!(pushed(status, body).await, Ok(RowOutcome::Unknown), "{status} {body}");
    }
}

/// After a limit, a row that counts as sent is never sent. A row before it that counts as refused is sent twice.
#[tokio::test]
async fn a_limit_among_rows_stops_those_after_it() {
    let fake = amazon(|what, asked| {
        let error = r#"{"errors":[{"code":"QuotaExceeded","message":"slow"}]}"#;
        let own = what.rsplit('/').next().unwrap();
        match (asked.method.as_str(), own) {
            ("PATCH", "A") => reply_with(400, error),
            ("PATCH", "B") => reply_with(429, error),
            ("GET", _) => shows(asked, 0),
            (method, sku) => panic!("{method} {sku}"),
        }
    })
    .await;
    let rows = [row("A", 1), row("B", 2), row("C", 3)];
    let answered = client(&fake).set(&rows, "").await.unwrap();
    assert!(answered.wait >= Duration::from_secs(1), "{:?}", answered.wait);
    let RowOutcome::Failed(_) = answered.value[0] else { panic!("{answered:?}") };
    assert_eq!(answered.value[1..], [RowOutcome::Untouched, RowOutcome::Untouched]);
}

/// A SKU with a comma would be two in a list. An id that no path can hold must not block the others.
#[tokio::test]
async fn odd_ids_are_asked_for_alone() {
    let shows = |sku: &str| {
        let own = json!([{ "fulfillmentChannelCode": "DEFAULT", "quantity": 1 }]);
        json!({ "sku": sku, "fulfillmentAvailability": own })
    };
    let fake = amazon(move |what, asked| {
        let body = if asked.target.contains("identifiers=") {
            json!({ "items": [shows("A"), shows("B")] })
        } else {
            assert!(what.ends_with("/C%2CD"), "{what}");
            shows("C,D")
        };
        reply_with(200, body.to_string())
    })
    .await;
    let client = client(&fake);
    let places = ["A", "C,D", "B"].map(|sku| row(sku, 0).place);
    assert_eq!(client.read(&places).await.unwrap().value, [Some(1); 3]);
    let nowhere = [row("..", 0).place];
    assert!(matches!(client.read(&nowhere).await, Err(PushError::Suspect(_))));
    let set = client.set(&[row("..", 1)], "").await;
    assert!(matches!(set, Err(PushError::Suspect(_))), "{set:?}");
}

/// A quantity that is set over an unknown sale puts sold units on sale again. Without the right product type, Amazon
/// accepts no patch.
#[tokio::test]
async fn what_is_shown_is_looked_at_before() {
    let fake = amazon(|what, asked| match what {
        "PATCH /listings/2021-08-01/items/A0SELLER/A" => {
            assert_eq!(asked.json()["productType"], "LUGGAGE");
            reply_with(200, r#"{"status":"ACCEPTED"}"#)
        }
        "PATCH /listings/2021-08-01/items/A0SELLER/B" => {
            assert_eq!(asked.json()["patches"][0]["value"][0]["quantity"], 2);
            reply_with(200, r#"{"status":"ACCEPTED"}"#)
        }
        what => {
            assert!(what.starts_with("GET"), "{what}");
            shows(asked, 4)
        }
    })
    .await;
    let client = client(&fake);
    let mut rows = [row("A", 4), row("B", 3)];
    rows[0].place.settings.clear();
    (rows[0].from, rows[1].from) = (4, 5);
    let outcomes = client.set(&rows, "").await.unwrap().value;
    assert_eq!(
        outcomes,
        [RowOutcome::Accepted, RowOutcome::AcceptedInstead { read: 4, quantity: 2 }]
    );
}

/// A patch that changes nothing would be confirmed at once, and applied later over a sale.
#[tokio::test]
async fn a_quantity_that_is_shown_already_is_not_patched() {
    let fake = amazon(|_, asked| shows(asked, 4)).await;
    let set = client(&fake).set(&[QuantityRow { from: 3, ..row("A", 4) }], "").await.unwrap();
    assert_eq!(set.value, [RowOutcome::Followed { read: 4, quantity: 4 }]);
    assert!(fake.asked().iter().all(|asked| asked.method != "PATCH"));
}

/// An account with a higher rate would be held to five patches a second. A wrong header must not stop its pushes.
#[test]
fn the_stated_rate_sets_the_pause() {
    let gap = |rate: &str| {
        let mut response = HttpResponse {
            status: hyper::StatusCode::OK,
            headers: hyper::HeaderMap::new(),
            body: bytes::Bytes::new(),
        };
        response.headers.insert("x-amzn-ratelimit-limit", rate.parse().unwrap());
        stated_gap(&response).map(|gap| gap.as_millis())
    };
    assert_eq!(
        ["5.0", "20", "0", "NaN", "many"].map(gap),
        [Some(200), Some(50), Some(1_000), Some(1_000), None]
    );
}

/// A seller whose listings show 0, and whose feeds have this status and report.
async fn feeding(status: &'static str, report: &'static str) -> Fake {
    amazon(move |what, asked| {
        let url = format!("http://{}", asked.header("host"));
        let document = |id: &str| {
            reply_with(
                200,
                json!({ "feedDocumentId": id, "url": format!("{url}/{id}?s=1") }).to_string(),
            )
        };
        match what {
            "GET /listings/2021-08-01/items/A0SELLER" => shows(asked, 0),
            "POST /feeds/2021-06-30/documents" => document("in"),
            "GET /feeds/2021-06-30/documents/out" => document("out"),
            "PUT /in" => reply_with(200, ""),
            "GET /out" => reply_with(200, report),
            "POST /feeds/2021-06-30/feeds" => reply_with(202, r#"{"feedId":"53"}"#),
            "GET /feeds/2021-06-30/feeds/53" => reply_with(
                200,
                json!({ "processingStatus": status, "resultFeedDocumentId": "out" }).to_string(),
            ),
            other => panic!("{other}"),
        }
    })
    .await
}

/// Runs a feed of three rows with this status and report.
async fn fed(status: &'static str, report: &'static str) -> (Vec<RowOutcome>, Vec<FakeRequest>) {
    let fake = feeding(status, report).await;
    let rows = [row("A", 1), row("B", 2), row("C", 3)];
    let outcomes = client(&fake).feed(&rows, "").await.unwrap().value;
    (outcomes, fake.asked())
}

/// One bad row must not block the others, and an inconsistent report must confirm none. A token that is sent to the
/// storage could be read in its logs.
#[tokio::test]
async fn the_report_settles_each_row() {
    const REPORT: &str = r#"{"header":{"feedId":"53"},
        "issues":[{"messageId":2,"sku":"B","code":"90220","severity":"ERROR","message":"missing"},
            {"messageId":3,"sku":"C","code":"1","severity":"WARNING","message":"small"}],
        "summary":{"errors":1,"warnings":1,"messagesProcessed":3,"messagesAccepted":2,
            "messagesInvalid":1}}"#;
    let (outcomes, asked) = fed("DONE", REPORT).await;
    let invalid = RowOutcome::Failed("90220: missing".into());
    assert_eq!(outcomes, [RowOutcome::Confirmed, invalid.clone(), RowOutcome::Confirmed]);
    let upload = asked.iter().find(|asked| asked.method == "PUT").unwrap();
    assert_eq!(upload.header("x-amz-access-token"), "");
    assert_eq!(upload.header("content-type"), "application/json; charset=UTF-8");
    let message = &upload.json()["messages"][1];
    assert_eq!((&message["messageId"], &message["sku"]), (&json!(2), &json!("B")));
    let patch = &message["patches"][0];
    assert_eq!((&patch["op"], &patch["value"][0]["quantity"]), (&json!("merge"), &json!(2)));

    let two = REPORT.replace("\"messagesInvalid\":1", "\"messagesInvalid\":2");
    let fewer = REPORT.replace("\"messagesProcessed\":3", "\"messagesProcessed\":2");
    for report in [two, fewer, REPORT.replace("summary", "sum")] {
        let (outcomes, _) = fed("DONE", report.leak()).await;
        assert_eq!(outcomes, [RowOutcome::Unknown, invalid.clone(), RowOutcome::Unknown]);
    }
}

/// Some rows of a failed feed may have been accepted. If they counted as refused, the next push would overwrite them
/// without a reading.
#[tokio::test]
async fn a_feed_without_a_report_is_read_back() {
    assert_eq!(fed("FATAL", "").await.0, vec![RowOutcome::Unknown; 3]);
    assert_eq!(fed("DONE", "<html>").await.0, vec![RowOutcome::Unknown; 3]);
    assert_eq!(fed("IN_PROGRESS", "").await.0, vec![RowOutcome::Unknown; 3]);
    assert_eq!(fed("CANCELLED", "").await.0, vec![RowOutcome::Refused; 3]);
}

/// The search before a feed takes minutes. Units that were sold meanwhile would be put on sale again.
#[tokio::test]
async fn a_feed_does_not_carry_what_was_sent_meanwhile() {
    let (outcomes, asked) = gate::overtaken("B", fed("FATAL", "")).await;
    assert_eq!(outcomes, [RowOutcome::Unknown, RowOutcome::Refused, RowOutcome::Unknown]);
    let upload = asked.iter().find(|asked| asked.method == "PUT").unwrap().json();
    let messages = upload["messages"].as_array().unwrap().iter();
    assert_eq!(messages.map(|one| one["sku"].clone()).collect::<Vec<_>>(), ["A", "C"]);
}

/// A feed that is created twice may overtake itself. One that was not created must not be waited for.
#[tokio::test]
async fn a_feed_is_made_once() {
    for (status, wanted) in [
        (500, Ok(vec![RowOutcome::Unknown])),
        (429, Err(PushError::Limited { wait_ms: 60_000 })),
        (400, Err(PushError::Refused("X: no".into()))),
    ] {
        let fake = amazon(move |what, asked| match what {
            "POST /feeds/2021-06-30/documents" => {
                let url = format!("http://{}/in", asked.header("host"));
                reply_with(200, json!({ "feedDocumentId": "in", "url": url }).to_string())
            }
            "POST /feeds/2021-06-30/feeds" => {
                reply_with(status, r#"{"errors":[{"code":"X","message":"no"}]}"#)
            }
            "PUT /in" => reply_with(200, ""),
            _ => shows(asked, 0),
        })
        .await;
        let result = client(&fake).feed(&[row("A", 1)], "").await;
        assert_eq!(result.map(|reading_response| reading_response.value), wanted);
        let made = fake.asked().iter().filter(|one| one.target.ends_with("/feeds")).count();
        assert_eq!(made, 1);
    }
    // Without a document nothing was sent, and thousands of rows would be read back for nothing.
    let closed = amazon(|what, asked| match what {
        "POST /feeds/2021-06-30/documents" => reply_with(503, ""),
        _ => shows(asked, 0),
    });
    let result = client(&closed.await).feed(&[row("A", 1)], "").await;
    assert!(matches!(result, Err(PushError::Refused(_))), "{result:?}");
    let elsewhere =
        amazon(|_, _| reply_with(200, r#"{"feedDocumentId":"in","url":"https://example.com/in"}"#))
            .await;
    let result = client(&elsewhere).feed(&[row("A", 1)], "").await;
    assert!(matches!(result, Err(PushError::Refused(_))), "{result:?}");
}

/// A revoked credential must pause the channel, and not be tried forever.
#[tokio::test]
async fn a_revoked_grant_is_not_an_outage() {
    let fake =
        Fake::always(400, r#"{"error":"invalid_grant","error_description":"revoked"}"#).await;
    let client = client(&fake);
    let result = client.set(&[row("A", 1)], "").await;
    assert!(matches!(result, Err(PushError::Unauthorised(_))), "{result:?}");
    let result = client.feed(&[row("A", 1)], "").await;
    assert!(matches!(result, Err(PushError::Unauthorised(_))), "{result:?}");
}

/// A simulated seller account with these faults.
async fn simulated(faults: ShopFaults) -> (SimulatedShop, AmazonClient) {
    let items = ["A", "B", "C", "D"].map(|sku| ShopItem { sku: sku.into(), listing: 0, units: 0 });
    let mut options = ShopOptions {
        items: items.to_vec(),
        feed_after: Duration::from_millis(20),
        time_scale: 100_000.0,
        faults,
        ..ShopOptions::new("amazon", ShopKind::Amazon)
    };
    options.amazon.applied_after = Duration::from_millis(5);
    let account = SimulatedShop::start(options).await.unwrap();
    let options = account.options();
    let settings = AmazonSettings {
        base_url: account.url(),
        token_url: format!("{}/auth/o2/token", account.url()),
        client_id: options.api_id.clone(),
        client_secret: options.api_secret.as_str().into(),
        refresh_token: options.refresh_token.as_str().into(),
        marketplaces: vec![options.amazon.marketplace_id.clone()],
        seller_id: options.amazon.seller_id.clone(),
    };
    let ms = Duration::from_millis;
    let feeds = FeedTimeouts { first: ms(10), max: ms(20), total: ms(400) };
    let client = AmazonClient { feeds, ..AmazonClient::new(&settings).unwrap() };
    (account, client)
}

/// Reads until there is an answer, as the node's pusher does.
async fn shown(client: &AmazonClient, addresses: &[OfferAddress]) -> Vec<i64> {
    loop {
        if let Ok(read) = client.read(addresses).await {
            return read.value.into_iter().map(Option::unwrap).collect();
        }
    }
}

/// The outcomes that an account reports must match what it did, whatever fails. It must never get an older quantity
/// after a newer one.
#[tokio::test]
async fn outcomes_are_true_and_in_order() {
    let amazon = AmazonFaults {
        invalid: 0.1,
        row_failed: 0.1,
        fatal: 0.1,
        cancelled: 0.1,
        ..AmazonFaults::default()
    };
    let (account, client) = simulated(ShopFaults {
        amazon,
        api_throttled: 0.02,
        api_error: 0.05,
        api_answer_lost: 0.05,
        ..ShopFaults::default()
    })
    .await;
    let addresses: Vec<OfferAddress> = ["A", "B", "C", "D"].map(|sku| row(sku, 0).place).to_vec();
    let mut outcomes = CheckedOutcomes::default();
    for quantity in 1..=1_000 {
        // Which call meets a fault depends on timing, so the test goes on until it has seen each outcome.
        if quantity > 48 && outcomes.has_each_outcome() {
            break;
        }
        let from = shown(&client, &addresses).await;
        let rows: Vec<QuantityRow> = addresses
            .iter()
            .zip(from)
            .map(|(place, from)| {
                let mut place = place.clone();
                place.settings.insert("product_type".into(), "PRODUCT".into());
                QuantityRow { place, quantity, from, is_relative: false }
            })
            .collect();
        let push = if quantity % 3 == 0 { client.feed(&rows, "") } else { client.set(&rows, "") };
        outcomes.check(&account, &rows, push).await;
    }
    assert!(outcomes.has_each_outcome(), "{outcomes:?}");
    assert_pushes_rise(&account, &["A", "B", "C", "D"]);
    account.shutdown().await;
}

/// If a grant is revoked, the channel stops until a person fixes it. After an outage it continues by itself.
#[tokio::test]
async fn revoked_and_down_are_not_the_same() {
    let (account, client) = simulated(ShopFaults::default()).await;
    let places = [row("A", 0).place];
    client.read(&places).await.unwrap();
    account.set_outage(marketplace::Outage::DropAfterApply);
    assert!(matches!(client.read(&places).await, Err(PushError::Refused(_))));
    account.set_outage(marketplace::Outage::None);
    account.set_revoked(true);
    // The client does not renew a token that is this young.
    assert!(matches!(client.read(&places).await, Err(PushError::Unauthorised(_))));
    account.shutdown().await;
}

/// After a receipt, the old quantity would look like a hundred units that were sold, and they would come off every channel.
#[tokio::test]
async fn a_reading_that_lags_behind_a_feed_is_not_believed() {
    let report = r#"{"issues":null,"summary":{"messagesProcessed":2,"messagesInvalid":0}}"#;
    let fake = feeding("DONE", report).await;
    let client = client(&fake).lagging(crate::lagging::Delay::within(crate::lagging::LAG));
    let rows = [row("A", 100), row("B", 1)];
    assert_eq!(client.feed(&rows, "").await.unwrap().value, vec![RowOutcome::Confirmed; 2]);
    let read = client.read(&rows.map(|row| row.place)).await.unwrap();
    assert_eq!(read.value, [Some(100), Some(1)]);
}

/// A listing that counts as unknown gets no quantity any more, and goes on selling.
#[tokio::test]
async fn a_listing_that_a_search_leaves_out_is_asked_for_alone() {
    let fake = amazon(|what, asked| match what.rsplit('/').next().unwrap() {
        "A0SELLER" => reply_with(200, r#"{"items":null}"#),
        "A" => shows(asked, 4),
        _ => reply_with(404, r#"{"errors":[{"code":"NOT_FOUND","message":"no"}]}"#),
    })
    .await;
    let read = client(&fake).read(&["A", "B"].map(|sku| row(sku, 0).place)).await.unwrap();
    assert_eq!(read.value, [Some(4), None]);
}

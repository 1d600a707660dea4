use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use http_body_util::Full;
use hyper::Response;
use marketplace::fake::{Fake, FakeRequest, reply_with};
use parsing::ParseResult;

use super::*;
use crate::api::{ApiError, ChannelApi};
use crate::generic::AdapterOrders;

const MANUAL: &str = include_str!("../../../../docs/channels/generic.md");

fn adapter(fake: &Fake) -> Adapter {
    Adapter { api: ChannelApi::new(&fake.url).unwrap(), path: "", keys: vec![b"a key".to_vec()] }
}

fn client(fake: &Fake) -> AdapterClient {
    AdapterClient { adapter: adapter(fake), rows_max: 100, unanswered: Mutex::default() }
}

fn place(sku: &str) -> OfferAddress {
    OfferAddress { sku: sku.into(), listing: format!("id-{sku}"), ..OfferAddress::default() }
}

fn row(sku: &str, from: i64, quantity: i64) -> QuantityRow {
    QuantityRow { place: place(sku), quantity, from, is_relative: false }
}

/// A server that gives the n-th of these answers to the n-th request, and the last one to all later requests.
async fn answers(all: Vec<Value>) -> Fake {
    let next = Arc::new(AtomicUsize::new(0));
    Fake::start(move |_| {
        let n = next.fetch_add(1, Ordering::Relaxed).min(all.len() - 1);
        std::future::ready(reply_with(200, all[n].to_string()))
    })
    .await
}

async fn set(
    client: &AdapterClient,
    rows: &[QuantityRow],
    key: &str,
) -> Result<Vec<RowOutcome>, PushError> {
    client.set(rows, key).await.map(|answered| answered.value)
}

/// The result for mugs that show 5 and should show 3.
async fn mugs(response: Value) -> RowOutcome {
    let fake = answers(vec![json!({ "rows": [response] })]).await;
    set(&client(&fake), &[row("MUG", 5, 3)], "a").await.unwrap().remove(0)
}

/// The examples in a section of the manual: a request and its answer.
fn example(section: &str) -> (Value, Value) {
    let section = MANUAL.split(&format!("\n### `{section}`\n")).nth(1).unwrap();
    let mut blocks = section
        .split("```json\n")
        .skip(1)
        .map(|block| serde_json::from_str(block.split("```").next().unwrap()).unwrap());
    (blocks.next().unwrap(), blocks.next().unwrap())
}

/// The request, with the time of the manual's example.
fn asked(fake: &Fake, example: &Value) -> Value {
    let mut asked = fake.asked()[0].json();
    assert!(asked["timestamp"].as_str().unwrap().ends_with('Z'));
    asked["timestamp"] = example["timestamp"].clone();
    asked
}

// Adapters are written from the manual. A field with another name there would never be found.
#[tokio::test]
async fn the_manual_shows_what_is_asked_and_answered() {
    let named = |sku: &str, listing: &str, location: &str| OfferAddress {
        sku: sku.into(),
        listing: listing.into(),
        location: location.into(),
        ..OfferAddress::default()
    };
    let [mug, tee, cap] =
        [named("MUG-01", "1001", ""), named("TEE-M", "1002", ""), named("CAP", "1003", "berlin")];
    let (request, response) = example("quantities.set");
    let fake = answers(vec![response]).await;
    let row = |address: &OfferAddress, from, quantity| QuantityRow {
        place: address.clone(),
        quantity,
        from,
        is_relative: false,
    };
    let rows = [row(&mug, 5, 3), row(&tee, 7, 6), row(&cap, 0, 4)];
    let refused = RowOutcome::Failed("the product is archived".into());
    let expected = vec![RowOutcome::Confirmed, RowOutcome::Stale, refused];
    assert_eq!(set(&client(&fake), &rows, "a").await, Ok(expected));
    assert_eq!(asked(&fake, &request), request);
    assert_eq!(fake.asked()[0].header("webhook-id"), "a");

    let (request, response) = example("quantities.get");
    let fake = answers(vec![response]).await;
    let read = client(&fake).read(&[mug, cap]).await.unwrap().value;
    assert_eq!(read, [Some(3), None]);
    assert_eq!(asked(&fake, &request), request);

    let (request, response) = example("changes.list");
    let fake = answers(vec![response.clone()]).await;
    let orders = AdapterOrders {
        adapter: adapter(&fake),
        settings: crate::generic::parser::SenderSettings::default(),
    };
    let since = runtime::clock::parse_rfc3339(request["data"]["since"].as_str().unwrap()).unwrap();
    let page = orders.changes(since, None).await.unwrap();
    assert_eq!(asked(&fake, &request), request);
    assert_eq!(page.next.as_deref(), response["next"].as_str());
    assert!(
        matches!(&page.records[0].understood, ParseResult::Facts(facts) if facts.len() == 1),
        "{page:?}"
    );
    assert!(page.newest_ms > Some(since));
    orders.changes(since, page.next.as_deref()).await.unwrap();
    assert_eq!(fake.asked()[1].json()["data"]["page"], response["next"]);
}

// A row that counts as confirmed is not pushed again, and one that counts as refused is not read.
#[tokio::test]
async fn each_row_has_its_own_outcome() {
    let of = |status: &str, more: Value| {
        let mut row = json!({ "sku": "MUG", "status": status });
        row.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        mugs(row)
    };
    assert_eq!(of("done", json!({})).await, RowOutcome::Confirmed);
    assert_eq!(of("later", json!({})).await, RowOutcome::Refused);
    let locked = json!({ "reason": "the product is\n locked" });
    assert_eq!(of("later", locked).await, RowOutcome::Held("the product is locked".into()));
    assert_eq!(of("refused", json!({})).await, RowOutcome::Failed(NO_REASON.into()));
    assert_eq!(of("not_found", json!({})).await, RowOutcome::Failed(UNKNOWN.into()));
    assert_eq!(of("differs", json!({ "shown": "9" })).await, RowOutcome::Stale);
    for (status, more, reason) in [
        ("ok", json!({}), "unknown status \"ok\""),
        ("differs", json!({}), "does not say what is shown"),
        ("differs", json!({ "shown": null }), "does not say what is shown"),
        ("differs", json!({ "shown": 4.5 }), "no whole number"),
        ("differs", json!({ "shown": 9_007_199_254_740_993_u64 }), "out of range"),
        ("differs", json!({ "shown": 5 }), "it does not"),
    ] {
        let outcome = of(status, more).await;
        assert!(
            matches!(&outcome, RowOutcome::Unclear(said) if said.contains(reason)),
            "{outcome:?}"
        );
    }
}

// A row that is missing in the answer may have been set. If rows were found by position, it would get another row's
// result.
#[tokio::test]
async fn rows_are_found_by_their_sku() {
    let done = |sku: Value| json!({ "sku": sku, "status": "done" });
    let later = json!({ "sku": "TWO", "status": "later" });
    let rows = json!([
        null,
        done(json!("LAST")),
        done(json!(4711)),
        done(json!("TWICE")),
        done(json!("TWICE")),
        done(json!("TWO")),
        later,
        done(json!(1.234_567_890_123_456_7e19))
    ]);
    let fake = answers(vec![json!({ "rows": rows })]).await;
    let skus = ["4711", "TWICE", "TWO", "12345678901234567890", "MISSING", "LAST"];
    let outcomes = set(&client(&fake), &skus.map(|sku| row(sku, 5, 3)), "a").await.unwrap();
    let unclear = |outcome: &RowOutcome, word: &str| {
        assert!(
            matches!(outcome, RowOutcome::Unclear(reason) if reason.contains(word)),
            "{outcome:?}"
        );
    };
    let confirmed = [0, 1, 5].map(|n| outcomes[n].clone());
    assert_eq!(confirmed, [RowOutcome::Confirmed, RowOutcome::Confirmed, RowOutcome::Confirmed]);
    unclear(&outcomes[2], "contradict");
    unclear(&outcomes[3], "no row for this SKU");
    unclear(&outcomes[4], "no row for this SKU");
}

// Units that were sold a moment ago would be on sale again, or the push would never succeed.
#[tokio::test]
async fn a_quantity_is_lowered_by_what_was_sold_meanwhile() {
    let differs =
        |shown| json!({ "rows": [{ "sku": "MUG", "status": "differs", "shown": shown }] });
    let done = json!({ "rows": [{ "sku": "MUG", "status": "done" }] });
    let fake = answers(vec![differs(4), done]).await;
    let outcomes = set(&client(&fake), &[row("MUG", 5, 3)], "a").await;
    assert_eq!(outcomes, Ok(vec![RowOutcome::Followed { read: 4, quantity: 2 }]));
    let second = fake.asked()[1].json();
    let sent = &second["data"]["rows"][0];
    assert_eq!((&sent["shown"], &sent["quantity"]), (&json!(4), &json!(2)));
    assert_ne!(fake.asked()[0].header("webhook-id"), fake.asked()[1].header("webhook-id"));
    let fake = answers(vec![differs(4), differs(2)]).await;
    let outcomes = set(&client(&fake), &[row("MUG", 5, 3)], "a").await;
    assert_eq!(outcomes, Ok(vec![RowOutcome::Stale]));
}

// A request that was carried out but not answered is sent again. Its own effect is not a sale, or the quantity would be
// lowered twice.
#[tokio::test]
async fn a_repetition_finds_what_it_did() {
    for (shown, expected) in [(3, RowOutcome::Confirmed), (2, RowOutcome::Unknown)] {
        let next = Arc::new(AtomicUsize::new(0));
        let fake = Fake::start(move |_| {
            let body = json!({ "rows": [{ "sku": "MUG", "status": "differs", "shown": shown }] });
            std::future::ready(match next.fetch_add(1, Ordering::Relaxed) {
                0 => reply_with(500, "Traceback"),
                // This answer says nothing about the first request.
                1 => reply_with(429, ""),
                _ => reply_with(200, body.to_string()),
            })
        })
        .await;
        let (client, rows) = (client(&fake), [row("MUG", 5, 3)]);
        assert!(matches!(set(&client, &rows, "a").await, Err(PushError::Unknown(_))));
        assert!(matches!(set(&client, &rows, "a").await, Err(PushError::Limited { .. })));
        assert_eq!(set(&client, &rows, "a").await, Ok(vec![expected]));
        assert_eq!(fake.asked().len(), 3, "nothing was sent beside the repetitions");
    }
}

/// The errors that an operator sees when quantities are set and read, and when changes are read.
async fn faults(
    response: impl Fn() -> Response<Full<Bytes>> + Clone + Send + 'static,
) -> [String; 3] {
    let fake = Fake::start(move |_: FakeRequest| std::future::ready(response())).await;
    let settings = crate::generic::parser::SenderSettings::default();
    let orders = AdapterOrders { adapter: adapter(&fake), settings };
    let client = client(&fake);
    [
        format!("{:?}", client.set(&[row("MUG", 5, 3)], "a").await.unwrap_err()),
        format!("{:?}", client.read(&[place("MUG")]).await.unwrap_err()),
        format!("{:?}", orders.changes(0, None).await.unwrap_err()),
    ]
}

// An adapter is behind proxies, logins and frameworks. Each of their answers must be classified, and the error must say
// what it is.
#[tokio::test]
async fn an_answer_that_is_none_says_what_it_is() {
    let with = |status: u16, header: &'static str, value: &'static str, body: &'static str| {
        move || {
            let mut response = reply_with(status, body);
            response.headers_mut().insert(header, value.parse().unwrap());
            response
        }
    };
    let page = "<!doctype html><title>Log in</title>";
    let html = ["Unknown", "Refused", "Unreadable"];
    let (refused, denied) = (["Refused"; 3], ["Unauthorised"; 3]);
    for (response, classes, words) in [
        (with(200, "x-a", "b", page), html, "a web page"),
        (with(200, "x-a", "b", ""), html, "it is empty"),
        (with(200, "x-a", "b", "OK"), html, "no JSON"),
        (
            with(200, "x-a", "b", r#"{"error":"the database is down"}"#),
            html,
            "the database is down",
        ),
        (with(200, "x-a", "b", r#"{"rows":7,"deliveries":7}"#), html, "expected a sequence"),
        (
            with(302, "location", "https://a.example/login?next=hidden", page),
            refused,
            "/login: redirects",
        ),
        (with(401, "www-authenticate", "Basic", page), denied, "asks for a login"),
        (with(401, "date", "Thu, 01 Jan 2026 00:00:00 GMT", ""), denied, "minutes apart"),
        (with(401, "x-a", "b", r#"{"error":"no"}"#), denied, "the secret of this shop"),
        (with(403, "x-a", "b", page), denied, "firewall"),
        (with(429, "retry-after", "7", page), ["Limited"; 3], "7000"),
        (with(503, "retry-after", "7", page), ["Unavailable"; 3], "7000"),
        (with(503, "retry-after", "600", page), ["Unavailable"; 3], "30000"),
        (with(502, "x-a", "b", page), ["Unknown", "Refused", "Unreachable"], "502"),
        (
            with(400, "x-a", "b", r#"{"error":"the type is unknown"}"#),
            refused,
            "the type is unknown",
        ),
        (with(413, "x-a", "b", page), ["Suspect", "Suspect", "Refused"], "413"),
    ] {
        for (said, class) in faults(response).await.iter().zip(classes) {
            assert!(said.starts_with(class) && said.contains(words), "{class}, {words}: {said}");
            assert!(!said.contains("hidden"), "{said}");
        }
    }
    let missing = faults(|| reply_with(404, "")).await;
    assert!(
        missing[0].contains("nothing is found")
            && missing[2] == format!("{:?}", ApiError::NotFound(None))
    );
}

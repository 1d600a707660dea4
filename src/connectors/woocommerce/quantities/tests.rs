use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use super::*;
use marketplace::fake::{Fake, FakeRequest, reply_with};

fn client(fake: &Fake) -> WoocommerceClient {
    let (consumer_key, consumer_secret) = ("ck_1".into(), "cs_1".into());
    let settings =
        WoocommerceSettings { base_url: fake.url.clone(), consumer_key, consumer_secret };
    let api = ChannelApi::new(&fake.url).unwrap();
    let sizes = Mutex::new(Sizes::new());
    WoocommerceClient {
        api,
        settings,
        rows_max: 100,
        sizes,
        deltas: Mutex::default(),
        pending: Mutex::default(),
        is_atomic: AtomicBool::default(),
    }
}

fn row(listing: &str, parent: Option<&str>, from: i64, quantity: i64) -> QuantityRow {
    let settings = parent.map(|id| ("parent_id".to_owned(), id.to_owned())).into_iter().collect();
    let place = OfferAddress {
        sku: listing.into(),
        listing: listing.into(),
        settings,
        ..OfferAddress::default()
    };
    QuantityRow { place, quantity, from, is_relative: false }
}

/// A store that shows five units of each product, with this answer to a batch.
async fn store(status: u16, batch: Value) -> Fake {
    Fake::start(move |asked: FakeRequest| {
        let batch = batch.clone();
        async move {
            if asked.method == "POST" {
                return reply_with(status, batch.to_string());
            }
            let query = asked.target.split_once("include=").unwrap().1;
            let ids = query.split('&').next().unwrap().replace("%2C", ",");
            let shown = ids.split(',').map(|id| {
                json!({ "id": id.parse::<u64>().unwrap(), "manage_stock": true, "stock_quantity": 5 })
            });
            reply_with(200, Value::Array(shown.collect()).to_string())
        }
    })
    .await
}

async fn outcomes(
    status: u16,
    batch: Value,
    rows: &[QuantityRow],
) -> Result<Vec<RowOutcome>, PushError> {
    let fake = store(status, batch).await;
    client(&fake).set(rows, "a").await.map(|answered| answered.value)
}

fn fault(id: u64, code: &str, status: u16) -> Value {
    json!({ "id": id, "error": { "code": code, "message": "no", "data": { "status": status } } })
}

/// A batch is answered 200 whatever the results of its rows are, so each row must be checked.
#[tokio::test]
async fn each_row_of_a_batch_has_its_own_outcome() {
    let batch = json!({ "update": [
        { "id": 93, "type": "simple", "manage_stock": true, "stock_quantity": 17 },
        fault(99_999, "woocommerce_rest_product_invalid_id", 400),
        { "id": 94, "manage_stock": false, "stock_quantity": null },
        { "id": 95, "manage_stock": "parent", "stock_quantity": 3 },
        { "id": 96, "manage_stock": true, "stock_quantity": 16 },
        fault(97, "internal_server_error", 500),
    ]});
    let rows: Vec<QuantityRow> =
        ["93", "99999", "94", "95", "96", "97", "98"].map(|id| row(id, None, 5, 17)).into();
    let outcomes = outcomes(200, batch, &rows).await.unwrap();
    let [confirmed, unknown_id, unmanaged, of_parent, changed, broken, missing] = &outcomes[..]
    else {
        panic!("{outcomes:?}")
    };
    assert_eq!(*confirmed, RowOutcome::Confirmed);
    let failed = |outcome: &RowOutcome, fix: &str| {
        assert!(
            matches!(outcome, RowOutcome::Failed(reason) if reason.contains(fix)),
            "{outcome:?}"
        );
    };
    failed(unknown_id, "a product that exists");
    failed(unmanaged, "Stock management");
    failed(of_parent, "Manage stock?");
    for outcome in [changed, broken, missing] {
        assert_eq!(*outcome, RowOutcome::Unknown);
    }
}

/// A variation that is sent among products is not found, and its stock is never set.
#[tokio::test]
async fn variations_go_with_their_parent() {
    let row_of = |id| json!({ "id": id, "manage_stock": true, "stock_quantity": 6 });
    let batch = json!({ "update": [row_of(93), row_of(101), row_of(102), row_of(201)] });
    let fake = store(200, batch).await;
    let rows = [
        row("101", Some("100"), 5, 6),
        row("93", None, 5, 6),
        row("201", Some("200"), 5, 6),
        row("102", Some("100"), 5, 6),
        row("x", None, 5, 6),
        row("103", Some("y"), 5, 6),
    ];
    let outcomes = client(&fake).set(&rows, "a").await.unwrap().value;
    assert_eq!(outcomes[..4], vec![RowOutcome::Confirmed; 4]);
    assert!(outcomes[4..].iter().all(|one| matches!(one, RowOutcome::Failed(_))), "{outcomes:?}");
    let posted = fake.asked().into_iter().filter(|asked| asked.method == "POST");
    let posted: Vec<_> = posted.map(|asked| (asked.target.clone(), asked.json())).collect();
    let update =
        |id| json!({ "id": id, "manage_stock": true, "stock_quantity": 6, "_fields": FIELDS });
    let expected = [
        ("/wp-json/wc/v3/products/batch", vec![93]),
        ("/wp-json/wc/v3/products/100/variations/batch", vec![101, 102]),
        ("/wp-json/wc/v3/products/200/variations/batch", vec![201]),
    ];
    let expected = expected.map(|(path, ids)| {
        let rows: Vec<Value> = ids.into_iter().map(update).collect();
        (path.to_owned(), json!({ "update": rows }))
    });
    assert_eq!(posted, expected);
    // A sale between the reading of a parent and its batch is overwritten, so no other call is in between.
    let methods: Vec<String> = fake.asked().iter().map(|asked| asked.method.to_string()).collect();
    assert_eq!(methods, ["GET", "POST"].repeat(3));
    assert_eq!(fake.asked()[0].header("authorization"), "Basic Y2tfMTpjc18x");
}

/// The class of a failed call decides whether it is sent again, read back, or given up.
#[tokio::test]
async fn a_call_that_fails_is_taken_for_what_it_is() {
    let rows = [row("93", None, 5, 6), row("94", None, 5, 6)];
    let fault = |code: &str| json!({ "code": code, "message": "no", "data": {} });
    let of = |status, body| outcomes(status, body, &rows);
    // A site behind a proxy may not know that it is served by https. Then it gives the first of these answers, as to a
    // call without a key.
    for (status, code, cause) in [
        (401, "woocommerce_rest_cannot_view", "X-Forwarded-Proto"),
        (403, "woocommerce_rest_cannot_batch", "the REST key's user"),
        (401, "woocommerce_rest_authentication_error", "authentication_error"),
    ] {
        let denied = of(status, fault(code)).await;
        assert!(
            matches!(&denied, Err(PushError::Unauthorised(reason)) if reason.contains(cause)),
            "{denied:?}"
        );
    }
    for (status, code) in [
        (413, "woocommerce_rest_request_entity_too_large"),
        (400, "rest_invalid_param"),
        (404, "woocommerce_rest_product_invalid_id"),
    ] {
        let suspect = of(status, fault(code)).await;
        assert!(matches!(suspect, Err(PushError::Suspect(_))), "{status}: {suspect:?}");
    }
    for (status, body) in
        [(404, fault("rest_no_route")), (403, json!("a firewall")), (301, json!(""))]
    {
        let refused = of(status, body).await;
        assert!(matches!(refused, Err(PushError::Refused(_))), "{status}: {refused:?}");
    }
    // An HTML page may be returned after the store has carried out everything.
    for (status, body) in [(502, json!("bad gateway")), (500, json!({})), (200, json!("<html>"))] {
        let unknown = of(status, body).await;
        assert!(matches!(unknown, Err(PushError::Unknown(_))), "{status}: {unknown:?}");
    }
    let limited = of(429, json!("slow down")).await;
    assert_eq!(limited, Err(PushError::Limited { wait_ms: 2_000 }));
}

/// Before anything was sent, nothing can have been set.
#[tokio::test]
async fn nothing_is_set_without_a_reading() {
    for (status, body) in [(502, "<html>"), (200, "<html>"), (200, "{}")] {
        let fake = Fake::always(status, body).await;
        let refused = client(&fake).set(&[row("93", None, 5, 6)], "a").await;
        assert!(matches!(refused, Err(PushError::Refused(_))), "{refused:?}");
        assert_eq!(fake.asked().len(), 1);
    }
}

/// If one of several batches fails after another succeeded, only its own rows are uncertain.
#[tokio::test]
async fn a_second_batch_that_fails_takes_nothing_back() {
    let posts = Arc::new(AtomicU32::new(0));
    let fake = Fake::start(move |asked: FakeRequest| {
        let nth = if asked.method == "POST" { posts.fetch_add(1, Ordering::Relaxed) } else { 9 };
        async move {
            let shown =
                |id, units| json!({ "id": id, "manage_stock": true, "stock_quantity": units });
            match nth {
                0 => reply_with(200, json!({ "update": [shown(93, 6)] }).to_string()),
                1 => reply_with(504, "<html>"),
                9 => {
                    reply_with(200, json!([shown(93, 5), shown(101, 5), shown(201, 5)]).to_string())
                }
                _ => reply_with(429, "<html>"),
            }
        }
    })
    .await;
    let rows =
        [row("93", None, 5, 6), row("101", Some("100"), 5, 6), row("201", Some("200"), 5, 6)];
    let answered = client(&fake).set(&rows, "a").await.unwrap();
    let expected = [RowOutcome::Confirmed, RowOutcome::Unknown, RowOutcome::Untouched];
    assert_eq!((answered.value, answered.wait), (expected.into(), Duration::from_secs(2)));
}

/// The error for a listing that can never be set must say what to do, and not only that it is unknown.
#[tokio::test]
async fn a_reading_says_why_there_is_none() {
    let body =
        r#"[{"id":93,"manage_stock":true,"stock_quantity":-2},{"id":94,"manage_stock":false}]"#;
    let fake = Fake::always(200, body).await;
    let client = client(&fake);
    let place = |id: &str| row(id, None, 0, 0).place;
    let only_93 = Fake::always(200, r#"[{"id":93,"manage_stock":true,"stock_quantity":-2}]"#).await;
    let asked = [place("93"), place("95")];
    assert_eq!(self::client(&only_93).read(&asked).await.unwrap().value, [Some(0), None]);
    assert!(
        matches!(client.read(&asked).await, Err(PushError::Refused(reason)) if reason.contains("cache"))
    );
    let unmanaged = client.read(&[place("93"), place("94")]).await;
    assert!(matches!(unmanaged, Err(PushError::Suspect(reason)) if reason.contains("not managed")));
    // A bundle as WPC Product Bundles 8.5 shows it. The plugin silently ignores a quantity that is set on a bundle.
    let bundle = r#"[{"id":30,"type":"woosb","manage_stock":true,"stock_quantity":47}]"#;
    let bundle = self::client(&Fake::always(200, bundle).await).read(&[place("30")]).await;
    assert!(matches!(bundle, Err(PushError::Suspect(reason)) if reason.contains("its parts")));
}

/// One product without managed stock would throw a good answer away, and the reading would be halved until it is alone.
#[tokio::test]
async fn one_call_reads_each_listing_or_says_why_not() {
    let body =
        r#"[{"id":93,"manage_stock":true,"stock_quantity":4},{"id":94,"manage_stock":false}]"#;
    let fake = Fake::always(200, body).await;
    let places = ["93", "94", "95"].map(|id| row(id, None, 0, 0).place);
    let read = client(&fake).read_each(&places).await.unwrap().value;
    let [Ok(4), Err(unmanaged), Err(unknown)] = &read[..] else { panic!("{read:?}") };
    assert!(unmanaged.contains("not managed") && unknown.contains("parent_id"), "{read:?}");
    assert_eq!(fake.asked().len(), 1);
}

/// A cache that ignores `no-store` would answer each reading with the first one's quantity.
#[tokio::test]
async fn no_two_readings_have_one_url() {
    let fake = store(200, json!({})).await;
    let (client, places) = (client(&fake), [row("93", None, 0, 0).place]);
    client.read(&places).await.unwrap();
    client.read(&places).await.unwrap();
    assert_ne!(fake.asked()[0].target, fake.asked()[1].target);
}

/// A cache that ignores the query made a listing look deleted, and it got no more pushes.
#[tokio::test]
async fn a_response_about_other_products_is_retried() {
    let other = r#"[{ "id": 7, "manage_stock": true, "stock_quantity": 5 }]"#;
    let fake =
        Fake::start(move |_: FakeRequest| async move { reply_with(200, other.to_owned()) }).await;
    let outcome = client(&fake).set(&[row("93", None, 5, 4)], "a").await;
    assert!(matches!(outcome, Err(PushError::Refused(reason)) if reason == OTHER_PRODUCTS));
}

/// A store that is read at 20 units, and responds to each batch with the next of these quantities.
async fn store_with_results(results: &'static [i64]) -> Fake {
    let batches = Arc::new(AtomicU32::new(0));
    Fake::start(move |asked: FakeRequest| {
        let product = |units| json!([{ "id": 93, "manage_stock": true, "stock_quantity": units }]);
        let body = if asked.method == "POST" {
            let next = usize::try_from(batches.fetch_add(1, Ordering::Relaxed)).unwrap();
            json!({ "update": product(results[next]) })
        } else {
            product(20)
        };
        async move { reply_with(200, body.to_string()) }
    })
    .await
}

/// A sale that cancels a raise would look like an ignored difference, and be overwritten. A reused key would drop a push.
#[tokio::test]
async fn the_plugin_gets_a_key_and_a_condition() {
    let fake = Fake::start(|asked: FakeRequest| {
        let product = |id: u64| json!({ "id": id, "manage_stock": true, "stock_quantity": 5 });
        let error = json!({ "code": "stockraft_stale", "data": { "status": 409 } });
        let body = if asked.method == "POST" {
            json!({ "update": [product(93), { "id": 94, "error": error }] })
        } else {
            json!([product(93), product(94)])
        };
        let mut response = reply_with(200, body.to_string());
        response.headers_mut().insert(ATOMIC, 1_u16.into());
        std::future::ready(response)
    })
    .await;
    let rows = [QuantityRow { is_relative: true, ..row("93", None, 5, 6) }, row("94", None, 5, 3)];
    for _ in 0..2 {
        let outcomes = client(&fake).set(&rows, "a").await.unwrap().value;
        assert_eq!(outcomes, [RowOutcome::Followed { read: 4, quantity: 5 }, RowOutcome::Stale]);
    }
    let [first, second] = [1_usize, 3].map(|call| fake.asked()[call].json()["update"][1].clone());
    assert_eq!(first["stockraft_from"], 5);
    assert_ne!(first["stockraft_key"], second["stockraft_key"]);
}

/// A reverted increase is restored after its report. A number that was typed in between would then be raised too.
#[tokio::test]
async fn a_relative_row_keeps_an_increase_before_its_reading() {
    let fake = Fake::start(|asked: FakeRequest| {
        let product =
            |units: i64| json!({ "id": 93, "manage_stock": true, "stock_quantity": units });
        let body = if asked.method == "POST" {
            json!({ "update": [product(29)] })
        } else {
            json!([product(30)])
        };
        std::future::ready(reply_with(200, body.to_string()))
    })
    .await;
    let rows = [QuantityRow { is_relative: true, ..row("93", None, 5, 4) }];
    let outcomes = client(&fake).set(&rows, "a").await.unwrap().value;
    assert_eq!(fake.asked()[1].json()["update"][0]["inventory_delta"], -1);
    assert_eq!(outcomes, [RowOutcome::Followed { read: 30, quantity: 29 }]);
}

/// PHP goes on after a gateway has given up. But a listing must not wait for a call that has ended, or was never sent.
#[tokio::test]
async fn a_difference_is_pending_after_a_gateway_error() {
    let relative =
        |id: &str, parent: Option<&str>| QuantityRow { is_relative: true, ..row(id, parent, 5, 3) };
    let rows = [relative("93", None), row("94", None, 5, 3), relative("95", Some("90"))];
    for (status, is_pending) in
        [(504, true), (524, true), (502, true), (500, false), (200, false), (429, false)]
    {
        let fake = store(status, json!("<html>")).await;
        let client = client(&fake);
        client.set(&rows, "a").await.unwrap_err();
        let pending = || rows.each_ref().map(|row| client.pending_difference(&row.place).is_some());
        assert_eq!(pending(), [is_pending, false, false], "{status}");
        client.set(&[row("93", None, 5, 3)], "b").await.unwrap_err();
        assert_eq!(pending(), [false; 3], "{status}");
    }
}

/// A sale or an edit between the reading and the batch was overwritten. But a store that ignores a difference must not pass
/// for one in which somebody has typed the opposite.
#[tokio::test]
async fn a_relative_row_keeps_what_happened_since_the_reading() {
    let followed = |read, quantity| RowOutcome::Followed { read, quantity };
    let (delta, whole) = ("inventory_delta", "stock_quantity");
    for (quantities, results, last, sent) in [
        (&[19][..], &[17][..], followed(18, 17), &[(delta, -1)][..]),
        (&[19], &[43], followed(44, 43), &[(delta, -1)]),
        (&[30], &[29], followed(19, 29), &[(delta, 10)]),
        (&[0], &[0], RowOutcome::Confirmed, &[(whole, 0)]),
        (&[21], &[20, 21], RowOutcome::Confirmed, &[(delta, 1), (whole, 21)]),
        (&[19, 21], &[19, 20], followed(19, 20), &[(delta, -1), (delta, 1)]),
        (&[19, 90], &[19, 50, 50], RowOutcome::Unknown, &[(delta, -1), (delta, 70), (whole, 90)]),
    ] {
        let fake = store_with_results(results).await;
        let (client, mut outcomes) = (client(&fake), Vec::new());
        for quantity in quantities {
            let row = QuantityRow { is_relative: true, ..row("93", None, 20, *quantity) };
            outcomes = client.set(&[row], "a").await.unwrap().value;
        }
        assert_eq!(outcomes, [last]);
        let posted = fake.asked().into_iter().filter(|asked| asked.method == "POST");
        let posted: Vec<Value> = posted.map(|asked| asked.json()["update"][0].clone()).collect();
        let sent = sent
            .iter()
            .map(|(field, units)| json!({ "id": 93, "manage_stock": true, *field: units, "_fields": FIELDS }));
        assert_eq!(posted, sent.collect::<Vec<_>>());
    }
}

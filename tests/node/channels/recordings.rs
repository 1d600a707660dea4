//! Promise: the clients read the exchanges that `channel test --record` has saved. `tests/recordings/` has those of real services.

use std::sync::{Arc, Mutex};

use connectors::api::recording::{Exchange, redacted};
use connectors::connect::KeyNeed;
use connectors::settings::ChannelSettings;
use connectors::{ChannelKind, OfferAddress};
use marketplace::fake::{Fake, FakeRequest, reply_with};
use parsing::ParseResult;
use parsing::catalogue::LookupResult;
use schema::channel_test::ChannelRecording;

const TOKEN: &str = r#"{"access_token":"the token of a replay","expires_in":3600}"#;

/// The path and the names in the query.
fn shape(target: &str) -> Vec<&str> {
    target.split(['?', '&']).map(|part| part.split('=').next().unwrap()).collect()
}

/// The letters of a body, which times and counters do not change.
fn letters(body: &str) -> String {
    body.chars().filter(char::is_ascii_alphabetic).collect()
}

/// Takes the first exchange that fits a call. The last one of its sort is used again.
fn take(exchanges: &mut Vec<Exchange>, asked: &FakeRequest) -> Option<Exchange> {
    let body = letters(&redacted(&asked.body));
    let fits = |of: &Exchange| {
        of.method == asked.method.as_str()
            && shape(&of.target) == shape(if asked.target == "/" { "" } else { &asked.target })
            && of.operation.as_deref().unwrap_or_default() == asked.header("x-ebay-api-call-name")
            && letters(&of.request) == body
    };
    let first = exchanges.iter().position(fits)?;
    let is_last = exchanges.iter().filter(|of| fits(of)).count() == 1;
    Some(if is_last { exchanges[first].clone() } else { exchanges.remove(first) })
}

/// Repeats the reading steps of a recording against its responses. Each must have its recorded outcome.
pub(super) async fn replay(text: &str) {
    let recording: ChannelRecording = serde_json::from_str(text).unwrap();
    let exchanges =
        recording.exchanges.iter().map(|one| serde_json::from_value(one.clone()).unwrap());
    let exchanges = Arc::new(Mutex::new(exchanges.collect::<Vec<Exchange>>()));
    let service = Fake::start(move |asked: FakeRequest| {
        std::future::ready(match take(&mut exchanges.lock().unwrap(), &asked) {
            Some(Exchange { status: Some(status), headers, response, .. }) => {
                let mut reply = reply_with(status, response);
                for (name, value) in headers {
                    reply.headers_mut().insert(
                        hyper::header::HeaderName::try_from(name).unwrap(),
                        value.parse().unwrap(),
                    );
                }
                reply
            }
            _ if asked.target.ends_with("token") => reply_with(200, TOKEN),
            _ => reply_with(
                400,
                format!("not recorded: {} {}", asked.method, shape(&asked.target)[0]),
            ),
        })
    })
    .await;
    let kind = ChannelKind::named(&recording.kind).unwrap();
    let keys =
        kind.guide.keys.iter().filter(|of| matches!(of.need, KeyNeed::Needed | KeyNeed::ByConsent));
    let keys = keys.map(|of| of.key).chain((kind.name() == "shopify").then_some("api.token"));
    let mut settings: ChannelSettings = keys.map(|key| (key, "a credential of a replay")).collect();
    settings.values.extend(recording.settings.clone());
    settings.set("api.base_url", &service.url);
    if kind.name() == "amazon" {
        settings.set("api.token_url", format!("{}/token", service.url));
    }
    settings.set("location", "main");
    settings.set("push", "true");
    settings.set("secret", "whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNk");
    let channel = settings.channel("replay", kind).unwrap();
    let (source, listing) = (channel.source().unwrap(), recording.listing.unwrap());
    let check = |step: &str, result: Result<(), String>| {
        let outcome = recording.outcomes.get(step).map_or("skipped", String::as_str);
        let is_same = outcome == "skipped" || result.is_ok() == (outcome == "passed");
        assert!(is_same, "{kind}: {step} was {outcome}, and is {result:?}");
    };

    let page = source.changes(runtime::clock::now_ms() - 3_600_000, None).await;
    check(
        "orders",
        page.map_err(|error| error.to_string()).and_then(|page| {
            page.records.into_iter().try_for_each(|record| match record.understood {
                ParseResult::Dead(reason) => Err(reason),
                _ => Ok(()),
            })
        }),
    );
    check(
        "product",
        match source.look_up(&listing.id).await {
            Ok(LookupResult::Found(_)) => Ok(()),
            other => Err(format!("{other:?}")),
        },
    );
    let (location, settings) = (listing.location, listing.settings);
    let place = OfferAddress { sku: listing.sku, listing: listing.id, location, settings };
    let read = channel.target().unwrap().read(&[place]).await.map(|read| read.value);
    let is_same = listing.quantity.is_some() && read == Ok(vec![listing.quantity]);
    check("read", if is_same { Ok(()) } else { Err(format!("{read:?}")) });
}

#[tokio::test]
async fn the_recordings_of_real_services_are_read() {
    let files =
        std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/recordings")).unwrap();
    let texts: Vec<_> =
        files.map(|file| std::fs::read_to_string(file.unwrap().path()).unwrap()).collect();
    assert!(!texts.is_empty());
    for text in texts {
        replay(&text).await;
    }
}

//! Clients of channels' APIs. Whatever an API answers, a client must finish, report a result for each row, trust only
//! successful answers, and send its credentials to no other address.

use std::sync::Arc;

use config::ChannelConfig;
use connectors::ChannelKind;
use connectors::api::{budget::interactive, meter::measured};
use connectors::connect::{self, KeyNeed, Subscribing};
use connectors::erp::{ProbedList, StockSelection};
use connectors::kind::Role;
use connectors::settings::ChannelSettings;
use connectors::{OfferAddress, OrderSource, PushError, QuantityRow, RowOutcome, TimedResponse};
use http::{HeaderMap, HeaderValue, StatusCode};
use runtime::http::{Answer, BASE, answer as set_answers};
use serde_json::Value;
use tokio::runtime::Builder;

use crate::sent::Sent;

/// The most pages that are requested if the API always names a next one.
const PAGES: usize = 20;

/// The settings that the clients of all kinds need.
const API: &str = r#"
token = "t"
consumer_key = "k"
consumer_secret = "s"
client_id = "i"
client_secret = "s"
refresh_token = "r"
marketplaces = ["ATVPDKIKX0DER"]
seller_id = "A0SELLER"
"#;

/// Reads a kind of channel, the request and its answers. The answers are a list. Each is a body, or an object with
/// `status` and `said`, and status 0 means no answer. Any other input is a single answer.
pub(crate) fn any(input: &[u8]) {
    let sent = Sent::read(input);
    let said = |name| sent.setting(name).unwrap_or_default();
    believed(said("kind"), said("asked"), &sent.headers, &sent.body);
}

/// Returns true if the client accepts any of the answers as valid.
fn believed(kind: &str, asked: &str, headers: &HeaderMap, body: &[u8]) -> bool {
    let config = format!(
        "name = \"shop\"\nkind = {kind:?}\n[api]\nbase_url = \"http://{BASE}\"\n\
         token_url = \"http://{BASE}/token\"{API}"
    );
    let Ok(channel) = toml::from_str::<ChannelConfig>(&config) else { return false };
    let (Some(target), Some(source)) = (channel.target(), channel.source()) else {
        return false;
    };
    let responses: Vec<Answer> = match serde_json::from_slice::<Vec<Value>>(body) {
        Ok(responses) if !responses.is_empty() => {
            responses.iter().map(|said| answer(headers, said)).collect()
        }
        _ => vec![plain(headers, 200, body.to_vec())],
    };
    let is_success = |response: &Answer| response.status.is_some_and(|status| status.is_success());
    let succeeds = responses.iter().any(is_success);
    set_answers(responses);
    let runtime = Builder::new_current_thread().enable_time().start_paused(true).build();
    let runtime = runtime.expect("a runtime without sockets can be had");
    let rows = ["101", "102", "103"].map(row);
    let places = rows.clone().map(|row| row.place);
    let calls = Box::pin(async {
        match asked {
            "read" => any_of(target.read(&places).await, Option::is_some),
            "list" => any_of(
                target.read_list(&places, None).await.map(TimedResponse::now),
                Option::is_some,
            ),
            "feed" => any_of(target.feed(&rows, "a").await, is_confirmed),
            "order" => source.order("101").await.is_ok_and(|told| told.is_some()),
            "changes" => changes(&*source).await,
            "examine" => !connect::examine("shop", channel.kind, &settings(channel.kind), true)
                .await
                .has_errors(),
            "consent" => {
                let result = headers.get("pasted").map_or(body, HeaderValue::as_bytes);
                connect::consented(channel.kind, &settings(channel.kind), "a", result).await.is_ok()
            }
            "subscribe" => {
                let channel = settings(channel.kind)
                    .channel("shop", channel.kind)
                    .expect("the settings are right");
                let made = source.subscribe(&channel, Subscribing::Renew).await;
                made.is_ok_and(|all| !all.found.is_empty() || !all.made.is_empty())
            }
            _ => any_of(target.set(&rows, "a").await, is_confirmed),
        }
    });
    // The budget parses the usage that each answer reports. `interactive` bounds its waits.
    let believed = runtime.block_on(measured(Arc::default(), interactive(calls)));
    assert!(succeeds || !believed, "what no success said is believed");
    believed
}

/// The settings of a connected channel.
fn settings(kind: ChannelKind) -> ChannelSettings {
    let needed = kind.guide.keys.iter().filter(|of| of.need != KeyNeed::ForConsent);
    let keys = needed.map(|of| of.key).filter(|key| key.starts_with("api."));
    let mut settings: ChannelSettings = keys.map(|key| (key, "who@example")).collect();
    settings.set("api.base_url", format!("http://{BASE}"));
    settings.set("webhook_url", "https://hooks.example");
    settings.set("secret", "whsec_YSBzZWNyZXQgb2YgYSB0ZXN0IDAxMjM0");
    settings.set("location", "main");
    if kind == connectors::amazon::KIND {
        settings.set("api.token_url", format!("http://{BASE}/token"));
        settings.set("api.marketplaces", "ATVPDKIKX0DER");
    }
    if let Role::Erp { locations_key } = kind.role {
        settings.set(format!("{locations_key}.8"), "main");
    }
    settings
}

async fn changes(source: &dyn OrderSource) -> bool {
    let (mut page, mut told) = (None::<String>, false);
    for _ in 0..PAGES {
        let Ok(changes) = source.changes(1_795_186_800_000, page.as_deref()).await else { break };
        told |= !changes.records.is_empty();
        page = changes.next;
        if page.is_none() {
            break;
        }
    }
    if let Some(erp) = source.erp() {
        let _ = erp.stock(&StockSelection::Page { after: None, size: 200 }).await;
        if let Ok(probe) = erp.probe(ProbedList::Moves(state::erp::RecordMarks::default()), 0).await
        {
            let _ = erp.read_moves(&probe.records, 0).await;
        }
    }
    told
}

fn answer(headers: &HeaderMap, said: &Value) -> Answer {
    let status = said.get("status").and_then(Value::as_u64);
    let (status, said) = status.zip(said.get("said")).unwrap_or((200, said));
    let body = said.as_str().map_or_else(|| said.to_string(), Into::into);
    plain(headers, status, body.into())
}

fn plain(headers: &HeaderMap, status: u64, body: Vec<u8>) -> Answer {
    let status = u16::try_from(status).ok().and_then(|status| StatusCode::from_u16(status).ok());
    Answer { status, headers: headers.clone(), body: body.into() }
}

fn row(listing: &str) -> QuantityRow {
    let (listing, location) = (listing.into(), "8".into());
    QuantityRow {
        is_relative: false,
        place: OfferAddress { listing, location, ..OfferAddress::default() },
        quantity: 17,
        from: 5,
    }
}

fn any_of<T>(told: Result<TimedResponse<Vec<T>>, PushError>, is: impl Fn(&T) -> bool) -> bool {
    told.is_ok_and(|told| {
        assert_eq!(told.value.len(), 3, "something is not said of each row");
        told.value.iter().any(is)
    })
}

fn is_confirmed(outcome: &RowOutcome) -> bool {
    *outcome == RowOutcome::Confirmed
}

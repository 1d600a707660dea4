//! Promise: each kind in the registry is complete, and does what its spec declares.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use http::HeaderMap;
use marketplace::connect::{shop_config, shop_listing, shop_target};
use marketplace::fake::{Fake, FakeRequest, reply_with};
use marketplace::{SettingManner, ShopItem, ShopKind, ShopOptions, SimulatedShop};
use parsing::signature::{MissingKey, Scheme, SignatureVerdict, missing_key, verify};
use parsing::{ParseResult, SignedRequest, Verified};
use types::channel::Capabilities;
use types::fact::Fact;

use super::payloads::sample;
use crate::connect::KeyNeed;
use crate::settings::ChannelConfig;
use crate::{ChannelKind, KINDS, OfferAddress, QuantityRow};

const HERE: &str = env!("CARGO_MANIFEST_DIR");

/// A channel of each kind, connected to a simulated shop that has five mugs.
pub(super) async fn shops() -> Vec<(ChannelKind, ChannelConfig, SimulatedShop)> {
    let mut all = Vec::new();
    for &kind in KINDS {
        let simulated = ShopKind::ALL.into_iter().find(|shop| shop.as_str() == kind.name());
        let simulated = simulated.unwrap_or_else(|| panic!("{kind} has no simulated shop"));
        let mut options = ShopOptions::new("shop", simulated);
        options.items = vec![ShopItem { sku: "MUG".into(), listing: 101, units: 5 }];
        (options.amazon.applied_after, options.amazon.search_lag) =
            (Duration::ZERO, Duration::ZERO);
        options.amazon.whole_seconds = false;
        let shop = SimulatedShop::start(options).await.unwrap();
        all.push((kind, super::channel(&shop_config(&shop, "http://127.0.0.1/webhooks/")), shop));
    }
    all
}

/// A server that accepts all webhooks, and responds to the channel's challenge.
async fn receiver(channel: ChannelConfig) -> Fake {
    Fake::start(move |asked: FakeRequest| {
        let (path, query) = asked.target.split_once('?').unwrap_or_default();
        let endpoint = format!("http://{}{path}", asked.header("host"));
        let secret = channel.secrets.first().map_or("", |secret| secret.expose());
        let challenge = crate::kind::Challenge { query, secret, endpoint: &endpoint };
        let proof = channel.kind.webhooks.challenge.and_then(|respond| respond(challenge));
        let mut response = reply_with(200, proof.unwrap_or_default().to_string());
        response.headers_mut().insert("content-type", "application/json".parse().unwrap());
        std::future::ready(response)
    })
    .await
}

/// The golden files of a kind's webhooks, each with its topic and the body of its sample.
fn golden_webhooks(kind: ChannelKind) -> Vec<(PathBuf, String, Vec<u8>)> {
    let files = fs::read_dir(format!("{HERE}/{kind}/golden")).unwrap();
    let webhooks: Vec<_> = files
        .filter_map(|file| {
            let path = file.unwrap().path();
            let golden = fs::read_to_string(&path).unwrap();
            let topic = golden.split_once("\n    topic: \"")?.1.split_once('"')?.0.into();
            let body = sample(kind.name(), path.file_stem()?.to_str()?);
            // A queue's response has the notification as the text of its message.
            let response: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
            Some((path, topic, response["Messages"][0]["Body"].as_str().map_or(body, Into::into)))
        })
        .collect();
    assert!(!webhooks.is_empty(), "{kind} has no sample of a webhook");
    webhooks
}

fn understand(channel: &ChannelConfig, topic: &str, body: &[u8]) -> ParseResult {
    let webhooks = &channel.kind.webhooks;
    if let Some(parse) = webhooks.parse_queued {
        return parse(body).understood;
    }
    let header = webhooks.topic_header.map(|name| (name.parse().unwrap(), topic.parse().unwrap()));
    crate::parse(channel, &HeaderMap::from_iter(header), Verified::before(body)).understood
}

fn names_order(parse_result: &ParseResult, name: &str) -> bool {
    let ParseResult::Facts(facts) = parse_result else { return false };
    facts.iter().any(|fact| match fact {
        Fact::Image { order, .. } | Fact::Reload { order, .. } => order == name,
        _ => false,
    })
}

// Nobody can use a kind that is not registered or not explained. `make fuzz` skips a target without a corpus.
#[test]
fn each_kind_is_registered_explained_and_fuzzed() {
    let folders = fs::read_dir(HERE).unwrap().map(Result::unwrap);
    let folders = folders.filter(|folder| folder.path().join("spec.rs").exists());
    let folders: BTreeSet<_> = folders.map(|folder| folder.file_name()).collect();
    assert_eq!(folders, ChannelKind::names().iter().map(Into::into).collect());
    assert_eq!(folders.len(), KINDS.len());
    let root = Path::new(HERE).join("../..");
    for kind in KINDS {
        for path in
            ["docs/channels/KIND.md", "tests/fuzz/corpus/parse_KIND", "tests/fuzz/corpus/poll_KIND"]
        {
            let path = path.replace("KIND", kind.name());
            assert!(root.join(&path).exists(), "{path} is missing");
        }
    }
}

// A misspelt key would never be required. A capability without its other half would silently do nothing.
#[tokio::test]
async fn each_spec_agrees_with_its_clients_and_its_shop() {
    for (kind, channel, shop) in shops().await {
        let (settings, webhooks) = (&kind.settings, &kind.webhooks);
        let api_keys = channel.api.as_ref().unwrap().present().map(|(key, _)| key);
        for key in settings.api_needed.iter().chain(settings.api_optional) {
            assert!(api_keys.contains(key), "{kind}: api.{key}");
        }
        for key in settings.keys {
            assert!(channel.present().iter().any(|(known, _)| known == key), "{kind}: {key}");
        }
        assert_eq!(kind.has_key("verify"), !webhooks.schemes.is_empty(), "{kind}");
        assert_eq!(kind.has_key("sqs"), kind.has_queue(), "{kind}");
        let is_issued = matches!(channel.scheme.as_deref(), Some(Scheme::Issued(_)));
        assert_eq!(webhooks.issuer.is_some(), is_issued, "{kind}");
        let asks_consent = kind
            .guide
            .keys
            .iter()
            .any(|key| matches!(key.need, KeyNeed::ByConsent | KeyNeed::ForConsent));
        assert_eq!(kind.consent.is_some(), asks_consent, "{kind}");
        assert_eq!(kind.is_master(), channel.source().unwrap().erp().is_some(), "{kind}");
        assert_eq!(kind.is_master(), channel.meaning.erp.is_polled, "{kind}");
        let in_state = Capabilities::of(kind.name());
        assert_eq!(kind.is_master(), in_state.shows_on_hand, "{kind}");
        assert_eq!(kind.polls.lists_at_once, in_state.lists_at_once, "{kind}");
        assert_eq!(kind.resells_shipped, in_state.resells_shipped, "{kind}");
        let manner = shop.options().kind.setting_manner();
        assert_eq!(kind.compares(true), manner == SettingManner::Compares, "{kind}");
    }
}

// A spec with the wrong parser or topic header would turn webhooks into dead letters that can never be parsed again.
#[tokio::test]
async fn samples_give_their_golden_facts() {
    let dense = |text: &str| text.split_whitespace().collect::<String>();
    for (kind, mut channel, _shop) in shops().await {
        channel.meaning.odoo = crate::odoo::parser::tests::database::settings();
        for (path, topic, body) in golden_webhooks(kind) {
            let parse_result = understand(&channel, &topic, &body);
            let golden = dense(&fs::read_to_string(&path).unwrap());
            assert!(
                golden.contains(&dense(&format!("{parse_result:#?}"))),
                "{path:?}: {parse_result:?}"
            );
            if let ParseResult::Facts(facts) = parse_result {
                assert_eq!(crate::reparse(&channel, &topic, &body), Some(facts), "{path:?}");
            }
        }
    }
}

// A dead letter is stored stripped. If that changed its facts, a redrive would record another order.
#[tokio::test]
async fn stripped_samples_give_the_same_facts() {
    for (kind, mut channel, _shop) in shops().await {
        channel.meaning.odoo = crate::odoo::parser::tests::database::settings();
        for (path, topic, body) in golden_webhooks(kind) {
            let parse_result = understand(&channel, &topic, &body);
            // An erasure request consists of personal data. Its facts are stored, never its body.
            if matches!(&parse_result, ParseResult::Facts(facts) if matches!(facts[..], [Fact::Erase(_)]))
            {
                continue;
            }
            let buyer = r#"{"buyer":{"name":"Ann Private"},"#;
            let named = String::from_utf8_lossy(&body).replacen('{', buyer, 1).into_bytes();
            for body in [body, named] {
                let stripped = parsing::personal::strip(&body);
                assert!(!String::from_utf8_lossy(&stripped).contains("Ann Private"), "{path:?}");
                let [before, after] =
                    [body, stripped].map(|body| crate::reparse(&channel, &topic, &body));
                assert_eq!(before, after, "{path:?}");
            }
        }
    }
}

// A damaged order that counted as ignored would be lost without a dead letter.
#[tokio::test]
async fn a_damaged_order_is_a_dead_letter() {
    let is_order = |fact: &Fact| matches!(fact, Fact::Image { .. } | Fact::Reload { .. });
    for (kind, channel, _shop) in shops().await {
        for (path, topic, body) in golden_webhooks(kind) {
            let ParseResult::Facts(facts) = understand(&channel, &topic, &body) else { continue };
            for bad in [&body[..body.len() / 2], b"", b"null", b"[]", b"\xff", &[b'['; 10_000]] {
                let parse_result = understand(&channel, &topic, bad);
                let is_dead = matches!(parse_result, ParseResult::Dead(_));
                assert!(is_dead || !facts.iter().any(is_order), "{path:?}: {parse_result:?}");
            }
        }
    }
}

// A spec with the wrong scheme would refuse the shop, or accept anybody.
#[tokio::test]
async fn the_webhook_of_a_sale_needs_its_signature() {
    for (kind, channel, shop) in shops().await.into_iter().filter(|(kind, ..)| !kind.has_queue()) {
        let node = receiver(channel.clone()).await;
        shop.set_targets(&[shop_target(&shop, &format!("{}/webhooks/", node.url))]).unwrap();
        tokio::time::timeout(Duration::from_secs(30), shop.subscribed()).await.unwrap();
        let order = shop.order_name(shop.sell_one("MUG", 1).unwrap()).unwrap();
        shop.drained().await;
        let (scheme, mut is_reported) = (channel.scheme.as_deref().unwrap(), false);
        for sent in node.asked() {
            let (method, target, headers) = (&sent.method, &sent.target, &sent.headers);
            let now_ms = runtime::clock::now_ms();
            let request = SignedRequest { method, target, headers, body: &sent.body, now_ms };
            let mut key = None;
            if let Ok(Some(MissingKey::Issued(id))) = missing_key(scheme, &request) {
                let issuer = kind.webhooks.issuer.unwrap()(channel.api.as_ref().unwrap()).unwrap();
                key = issuer.key(&id).await.unwrap();
            }
            if let Ok(SignatureVerdict::Genuine(body)) = verify(scheme, &request, key.as_ref()) {
                is_reported |=
                    names_order(&crate::parse(&channel, headers, body).understood, &order);
            }
            let unsigned =
                SignedRequest { target: "/webhooks/shop", headers: &HeaderMap::new(), ..request };
            assert!(verify(scheme, &unsigned, key.as_ref()).is_err(), "{kind}");
        }
        assert!(is_reported, "{kind}");
    }
}

// A spec whose constructors do not reach the shop would neither push nor find a sale whose webhook was lost.
#[tokio::test]
async fn a_push_arrives_and_a_poll_finds_a_sale() {
    for (kind, channel, shop) in shops().await {
        let (listing, settings) = shop_listing(&shop, &shop.options().items[0]);
        let place = OfferAddress {
            sku: "MUG".into(),
            listing,
            location: channel.api.as_ref().unwrap().location_id.clone().unwrap_or_default(),
            settings: settings.into_iter().map(|(key, value)| (key.into(), value)).collect(),
        };
        let row = QuantityRow { place: place.clone(), quantity: 9, from: 5, is_relative: false };
        channel.target().unwrap().set(&[row], "key").await.unwrap();
        let read = channel.target().unwrap().read(&[place]).await.unwrap().value;
        assert_eq!((read, shop.available("MUG")), (vec![Some(9)], Some(9)), "{kind}");

        let order = shop.order_name(shop.sell_one("MUG", 1).unwrap()).unwrap();
        let (source, since_ms) = (channel.source().unwrap(), runtime::clock::now_ms() - 3_600_000);
        let mut page = source.changes(since_ms, None).await.unwrap();
        while !page.records.iter().any(|record| names_order(&record.understood, &order)) {
            assert!(page.next.is_some(), "{kind} does not list {order}");
            page = source.changes(since_ms, page.next.as_deref()).await.unwrap();
        }
    }
}

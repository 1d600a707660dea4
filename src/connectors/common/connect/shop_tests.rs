//! Promise: Shopify, Walmart and an adapter are connected with what a person types, and changing tokens are not lost.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use std::sync::Arc;
use std::time::Duration;

use marketplace::connect::shop_settings;
use marketplace::fake::{Fake, FakeRequest, reply_with};
use marketplace::{ShopItem, ShopKind, ShopOptions, SimulatedShop};
use parsing::signature::{SignedRequest, verify};

use super::*;
use crate::api::{ApiCall, ChannelApi};
use crate::source::LedgerView;
use crate::token::MemoryTokens;

async fn start(kind: ShopKind, change: impl FnOnce(&mut ShopOptions)) -> SimulatedShop {
    let items = vec![ShopItem { sku: "MUG".into(), listing: 11, units: 9 }];
    let mut options = ShopOptions { items, ..ShopOptions::new("shop", kind) };
    change(&mut options);
    SimulatedShop::start(options).await.unwrap()
}

/// An examination, with the settings that the node would keep.
struct Checked {
    exam: Examination,
    settings: ChannelSettings,
    kind: ChannelKind,
}

impl Checked {
    /// An empty value in `more` removes its key.
    async fn of(shop: &SimulatedShop, kind: ChannelKind, more: &[(&str, &str)]) -> Self {
        let mut settings: ChannelSettings = shop_settings(shop).into_iter().collect();
        for (key, value) in more {
            settings.set(*key, *value);
        }
        settings.values.retain(|_, value| !value.is_empty());
        let is_given = settings.get("secret").is_some();
        settings.tokens = Some(Arc::new(MemoryTokens::default()));
        settings.values.entry("secret".into()).or_insert_with(|| "ab".repeat(32));
        let exam = examine("shop", kind, &settings, is_given).await;
        settings.values.extend(exam.found.values.clone());
        settings.values.retain(|_, value| !value.is_empty());
        Self { exam, settings, kind }
    }

    fn said(&self, verdict: Verdict) -> Vec<String> {
        let findings = self.exam.findings.iter().filter(|finding| finding.verdict == verdict);
        findings.map(|finding| format!("{}. {}", finding.what, finding.cure)).collect()
    }

    #[track_caller]
    fn says(&self, verdict: Verdict, texts: &[&str]) {
        let said = self.said(verdict);
        let fits =
            said.len() == texts.len() && said.iter().zip(texts).all(|(of, text)| of.contains(text));
        assert!(fits, "{:#?}", self.exam.findings);
    }

    fn channel(&self) -> ChannelConfig {
        self.says(Verdict::Fault, &[]);
        self.settings.channel("shop", self.kind).unwrap()
    }
}

/// Sells a unit, and checks that its webhooks arrive with the channel's signature.
async fn sale_arrives(shop: &SimulatedShop, receiver: &Fake, channel: &ChannelConfig) {
    let before = receiver.asked().len();
    shop.sell_one("MUG", 1).unwrap();
    shop.drained().await;
    let asked = receiver.asked();
    assert!(asked.len() > before);
    for FakeRequest { method, target, headers, body } in &asked[before..] {
        let request = SignedRequest { method, target, headers, body, now_ms: 0 };
        assert_eq!(target, "/webhooks/shop");
        assert!(verify(channel.scheme.as_ref().unwrap(), &request, None).is_ok());
    }
}

/// Makes, keeps, repairs and ends the subscriptions. Those of another address stay.
async fn subscriptions_live(
    shop: &SimulatedShop,
    receiver: &Fake,
    channel: &ChannelConfig,
    topics: usize,
) {
    let source = channel.source().unwrap();
    let counted = async |channel, how| {
        let all = source.subscribe(channel, how).await.unwrap();
        assert_eq!(all.missing, None);
        [all.found.len(), all.made.len(), shop.subscriptions().len()]
    };
    assert_eq!(counted(channel, Subscribing::Repair).await, [0, topics, topics]);
    assert_eq!(counted(channel, Subscribing::Repair).await, [topics, 0, topics]);
    for lose in [SimulatedShop::switch_off_subscriptions, SimulatedShop::delete_subscriptions] {
        lose(shop);
        assert_eq!(counted(channel, Subscribing::Repair).await, [0, topics, topics]);
        sale_arrives(shop, receiver, channel).await;
    }
    let other = ChannelConfig { name: "other".into(), ..channel.clone() };
    assert_eq!(counted(&other, Subscribing::Repair).await, [0, topics, 2 * topics]);
    assert_eq!(counted(&other, Subscribing::End).await, [0, 0, topics]);
    counted(&other, Subscribing::Repair).await;
    assert_eq!(counted(&other, Subscribing::Leave).await, [0, 0, topics]);
    sale_arrives(shop, receiver, channel).await;
}

#[tokio::test]
async fn a_shopify_store_is_connected() {
    let (kind, receiver) = (crate::shopify::KIND, Fake::always(200, "{}").await);
    let hooks = ("webhook_url", receiver.url.as_str());
    let shop = start(ShopKind::Shopify, |options| options.add_place("7").unwrap()).await;
    let good = Checked::of(&shop, kind, &[hooks]).await;
    good.says(Verdict::Warning, &[]);
    assert_eq!(good.settings.get("api.location_id"), Some("gid://shopify/Location/24826418"));
    assert_eq!(good.exam.other_places[0].id, "gid://shopify/Location/7");
    assert_eq!(good.exam.account.as_deref(), Some("shop.myshopify.com"));
    subscriptions_live(&shop, &receiver, &good.channel(), 14).await;
    let ledger = LedgerView { has_places: Arc::new(|| true), ..LedgerView::default() };
    let placed = good.channel().source_with(ledger).unwrap();
    assert_eq!(placed.subscribe(&good.channel(), Subscribing::Repair).await.unwrap().made.len(), 2);

    let token =
        [hooks, ("api.client_id", ""), ("api.client_secret", ""), ("api.token", "shpat_simulated")];
    let token = Checked::of(&shop, kind, &token).await;
    token.says(Verdict::Warning, &["api.client_secret"]);
    assert!(token.channel().has_polls_only());
    Checked::of(&shop, kind, &[("api.client_secret", "shpss_wrong")])
        .await
        .says(Verdict::Fault, &["another organisation"]);
    Checked::of(&shop, kind, &[("api.location_id", "8")])
        .await
        .says(Verdict::Fault, &["Location/7"]);

    let lacking = ["read_orders", "write_inventory", "read_fulfillments"].map(String::from);
    let shop = start(ShopKind::Shopify, |options| options.missing_scopes = lacking.into()).await;
    let poor = Checked::of(&shop, kind, &[hooks]).await;
    poor.says(Verdict::Fault, &["read_orders", "write_inventory"]);
    poor.says(Verdict::Warning, &["read_fulfillments"]);
    let channel = poor.settings.channel("shop", kind).unwrap();
    let all = channel.source().unwrap().subscribe(&channel, Subscribing::Repair).await.unwrap();
    assert!(all.made.len() == 7 && all.missing.unwrap().contains("read_fulfillments"));
}

/// New credentials do not help a node whose address the app does not allow.
#[tokio::test]
async fn a_403_of_shopify_keeps_its_reason_and_names_the_allowlist() {
    let shop = start(ShopKind::Shopify, |_| {}).await;
    let store = Fake::always(403, r#"{"errors":"Not from here."}"#).await;
    let more = [
        ("api.base_url", store.url.as_str()),
        ("api.client_id", ""),
        ("api.client_secret", ""),
        ("api.token", "shpat_simulated"),
    ];
    let checked = Checked::of(&shop, crate::shopify::KIND, &more).await;
    checked.says(Verdict::Fault, &["IP allowlist"]);
    let target = checked.settings.channel("shop", checked.kind).unwrap().target().unwrap();
    let reason = target.read(&[crate::OfferAddress::default()]).await.unwrap_err().to_string();
    assert!(reason.contains("Not from here") && reason.contains("IP allowlist"), "{reason}");
}

#[tokio::test]
async fn a_walmart_seller_is_connected() {
    let (kind, receiver) = (crate::walmart::KIND, Fake::always(200, "{}").await);
    let shop = start(ShopKind::Walmart, |options| options.add_place("7").unwrap()).await;
    let pasted = format!("{}/v3/", shop.url());
    let mut good =
        Checked::of(&shop, kind, &[("webhook_url", &receiver.url), ("api.base_url", &pasted)])
            .await;
    good.says(Verdict::Warning, &[]);
    assert_eq!(good.settings.get("api.location_id"), Some(marketplace::walmart::SHIP_NODE));
    assert_eq!(good.exam.other_places[0].id, "7");
    subscriptions_live(&shop, &receiver, &good.channel(), 3).await;
    good.settings.set("secret", "another-password-of-webhooks");
    let channel = good.channel();
    channel.source().unwrap().subscribe(&channel, Subscribing::Renew).await.unwrap();
    sale_arrives(&shop, &receiver, &channel).await;

    Checked::of(&shop, kind, &[("api.client_secret", "a-wrong-secret")])
        .await
        .says(Verdict::Fault, &["generateKey"]);
    let lacking = ["inventory", "reports"].map(String::from);
    let shop = start(ShopKind::Walmart, |options| options.missing_scopes = lacking.into()).await;
    let poor = Checked::of(&shop, kind, &[]).await;
    poor.says(Verdict::Fault, &["Full Access to inventory"]);
    poor.says(Verdict::Warning, &["reports"]);
    assert_eq!(poor.settings.get("api.location_id"), Some(marketplace::walmart::SHIP_NODE));
}

#[tokio::test]
async fn an_adapter_is_connected() {
    let (kind, shop) = (crate::generic::KIND, start(ShopKind::Generic, |_| {}).await);
    let good = Checked::of(&shop, kind, &[("webhook_url", "https://hooks.example")]).await;
    good.says(Verdict::Good, &["signature", "https://hooks.example/webhooks/shop"]);
    assert_eq!(good.exam.findings.len(), 2);
    let other = format!("whsec_{}", "A".repeat(32));
    Checked::of(&shop, kind, &[("secret", &other)])
        .await
        .says(Verdict::Fault, &["refuses the signature"]);
    Checked::of(&shop, kind, &[("secret", "")]).await.says(Verdict::Fault, &["secret is missing"]);
    let login = Fake::always(200, "<html>Log in</html>").await;
    Checked::of(&shop, kind, &[("api.base_url", &login.url)])
        .await
        .says(Verdict::Fault, &["no JSON"]);

    let lacking = ["changes.list", "catalogue.get", "catalogue.list"].map(String::from);
    let shop = start(ShopKind::Generic, |options| options.missing_scopes = lacking.into()).await;
    let poor = Checked::of(&shop, kind, &[]).await;
    poor.says(Verdict::Warning, &["changes.list", "catalogue.list", "catalogue.get"]);
    assert_eq!(poor.channel().poll.every.unwrap().0, 0);
    let silent = Fake::start(|_: FakeRequest| async { reply_with(200, "{}") }).await;
    Checked::of(&shop, kind, &[("api.base_url", &silent.url)])
        .await
        .says(Verdict::Fault, &["rows"]);
}

/// A proxy of a shop. It responds with `status` to the calls that have `part` in their target or body.
async fn failing(shop: &SimulatedShop, part: &'static str, status: u16) -> Fake {
    let api = Arc::new(ChannelApi::new(&shop.url()).unwrap());
    Fake::start(move |FakeRequest { method, target, headers, body }: FakeRequest| {
        let fails = target.contains(part) || String::from_utf8_lossy(&body).contains(part);
        let mut call = if method == "GET" {
            ApiCall::get(&target)
        } else {
            ApiCall::post(&target).body("text/plain", body)
        };
        for (name, value) in &headers {
            call = call.header(name.as_str(), value.to_str().unwrap());
        }
        let api = Arc::clone(&api);
        async move {
            if fails {
                return reply_with(status, r#"{"message":"Out of order"}"#);
            }
            let response = api.send(call).await.unwrap();
            reply_with(response.status.as_u16(), response.body)
        }
    })
    .await
}

/// A retired or broken call that only fed a warning kept every seller from connecting.
#[tokio::test]
async fn an_optional_call_that_fails_is_a_warning() {
    for (of_shop, part, status, warning) in [
        (ShopKind::Ebay, "GetUserPreferences", 410, "out-of-stock option failed"),
        (ShopKind::Ebay, "/notification/v1/config", 500, "notifications failed"),
        (ShopKind::Amazon, "/supplySources", 500, "supply sources failed"),
        (ShopKind::WooCommerce, "/orders/totals", 500, "statuses failed"),
        (ShopKind::WooCommerce, "/v3/webhooks", 500, "webhooks failed"),
        (ShopKind::Odoo, "base.automation", 500, "rules failed"),
        (ShopKind::Odoo, "res.users.apikeys", 500, "expiry date failed"),
        (ShopKind::Generic, "catalogue.get", 500, "catalogue.get failed"),
    ] {
        let shop = start(of_shop, |_| {}).await;
        let proxy = failing(&shop, part, status).await;
        let path = if of_shop == ShopKind::Generic { "/stockraft" } else { "" };
        let url = format!("{}{path}", proxy.url);
        let more = [
            ("api.base_url", url.as_str()),
            ("webhook_url", proxy.url.as_str()),
            ("location", "main"),
            ("api.alert_email", ""),
        ];
        let checked =
            Checked::of(&shop, ChannelKind::named(of_shop.as_str()).unwrap(), &more).await;
        checked.says(Verdict::Fault, &[]);
        let warnings = checked.said(Verdict::Warning).join("\n");
        assert!(warnings.contains(warning), "{part}: {warnings}");
    }
}

/// The checks use up the given token, and each renewal the one before. A client with an old one would be locked out.
#[tokio::test]
async fn clients_share_a_refresh_token_that_changes() {
    for (of_shop, kind) in [
        (ShopKind::Shopify, crate::shopify::KIND),
        (ShopKind::Ebay, crate::ebay::KIND),
        (ShopKind::Amazon, crate::amazon::KIND),
    ] {
        let shop = start(of_shop, |options| options.rotates_tokens = true).await;
        let more = [("api.marketplaces", shop.options().amazon.marketplace_id.as_str())];
        let more = if kind == crate::amazon::KIND { &more[..] } else { &[] };
        let channel = Checked::of(&shop, kind, more).await.channel();
        let mut apart = channel.clone();
        apart.api.as_mut().unwrap().tokens = None;
        let alone = apart.source().unwrap();
        let id = shop.order_name(shop.sell_one("MUG", 1).unwrap()).unwrap();
        for _ in 0..2 {
            let [one, other] = [(); 2].map(|()| channel.source().unwrap());
            let (one, other) = tokio::join!(one.order(&id), other.order(&id));
            assert!(one.unwrap().is_some() && other.unwrap().is_some(), "{kind}");
            shop.expire_tokens();
        }
        assert!(matches!(alone.order(&id).await, Err(ApiError::Unauthorised(_))), "{kind}");
    }
}

/// A flaw that a kind cannot have would make its catalogue or its orders unreadable.
#[tokio::test]
async fn an_untidy_shop_can_be_read() {
    use ShopKind::{Amazon, Ebay, Generic, Odoo, Shopify, Walmart, WooCommerce};
    let read = async |kind| {
        let shop = start(kind, |options| {
            let item = |listing| ShopItem { sku: format!("SIM-{listing}"), listing, units: 9 };
            (options.items, options.feed_after) =
                ((1001..1011).map(item).collect(), Duration::ZERO);
            options.make_untidy();
        })
        .await;
        shop.sell_earlier().unwrap();
        assert_eq!((shop.open_orders().len(), shop.webhooks().len()), (3, 0), "{kind:?}");
        let lines = marketplace::connect::shop_config(&shop, "http://127.0.0.1:1/webhooks/");
        let source = crate::tests::channel(&lines).source().unwrap();
        let since_ms = runtime::clock::now_ms() - 4 * 86_400_000;
        assert!(source.changes(since_ms, None).await.is_ok(), "{kind:?}");
        assert!(source.catalogue(None).await.unwrap().unwrap().unreadable.is_empty(), "{kind:?}");
    };
    futures::future::join_all(
        [Shopify, WooCommerce, Amazon, Ebay, Walmart, Odoo, Generic].map(read),
    )
    .await;
}

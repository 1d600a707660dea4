#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use marketplace::fake::{Fake, FakeRequest, reply_with};
use marketplace::woocommerce::WoocommerceOptions;
use marketplace::{ShopItem, ShopKind, ShopOptions, SimulatedShop};
use parsing::signature::{SignedRequest, verify};

use super::*;
use crate::ChannelKind;
use crate::api::ChannelApi;
use crate::connect::{self, Subscribing, Verdict};
use crate::tests::catalogues::read_all;
use crate::woocommerce::KIND;
use crate::{OfferAddress, QuantityRow};

const SECRET: &str = "a-secret-that-the-node-has-chosen";

/// A simulated shop with the item `MUG`, and a node that takes its webhooks.
pub(crate) struct Trial {
    pub(crate) shop: SimulatedShop,
    pub(crate) node: Fake,
    kind: ChannelKind,
}

impl Trial {
    pub(crate) async fn start(kind: ChannelKind, change: impl FnOnce(&mut ShopOptions)) -> Self {
        let is_odoo = kind == crate::odoo::KIND;
        let mut options =
            ShopOptions::new("shop", if is_odoo { ShopKind::Odoo } else { ShopKind::WooCommerce });
        options.items = vec![ShopItem { sku: "MUG".into(), listing: 1, units: 9 }];
        change(&mut options);
        Self {
            shop: SimulatedShop::start(options).await.unwrap(),
            node: Fake::always(200, "").await,
            kind,
        }
    }

    fn settings(&self, more: &[(&str, &str)]) -> ChannelSettings {
        let (url, options) = (self.shop.url(), self.shop.options());
        let mut all = vec![
            ("api.base_url", &*url),
            ("location", "main"),
            ("secret", SECRET),
            ("webhook_url", &self.node.url),
        ];
        if self.kind == crate::odoo::KIND {
            all.extend([("api.login", &*options.api_id), ("api.token", &options.api_secret)]);
        } else {
            all.extend([
                ("api.consumer_key", &*options.api_id),
                ("api.consumer_secret", &options.api_secret),
            ]);
        }
        all.iter().chain(more).copied().collect()
    }

    pub(crate) async fn examine(&self, more: &[(&str, &str)]) -> Examination {
        connect::examine("woo", self.kind, &self.settings(more), false).await
    }

    pub(crate) async fn connect(&self, more: &[(&str, &str)]) -> ChannelConfig {
        self.examine(more).await.channel("woo", self.kind, &self.settings(more)).unwrap()
    }

    /// Sells a unit, and returns the webhooks that arrived for it.
    pub(crate) async fn sell(&self) -> Vec<FakeRequest> {
        let before = self.node.asked().len();
        self.shop.sell_one("MUG", 1).unwrap();
        self.shop.drained().await;
        self.node.asked().split_off(before)
    }
}

/// The numbers of subscriptions that were found and made.
pub(crate) async fn subscribe(channel: &ChannelConfig, how: Subscribing) -> [usize; 2] {
    let all = channel.source().unwrap().subscribe(channel, how).await.unwrap();
    assert_eq!(all.missing, None);
    [all.found.len(), all.made.len()]
}

pub(crate) async fn missing(channel: &ChannelConfig) -> String {
    let all = channel.source().unwrap().subscribe(channel, Subscribing::Repair).await;
    all.unwrap().missing.unwrap()
}

/// Checks that the findings with a verdict are these, by a part of their text or cure.
#[track_caller]
pub(crate) fn check(exam: &Examination, verdict: Verdict, parts: &[&str]) {
    let own = exam.findings.iter().filter(|finding| finding.verdict == verdict);
    let said: Vec<String> =
        own.map(|finding| format!("{}. {}", finding.what, finding.cure)).collect();
    let fits =
        said.len() == parts.len() && said.iter().zip(parts).all(|(said, part)| said.contains(part));
    assert!(fits, "{parts:?} in {:#?}", exam.findings);
}

// A webhook that stays off, or has another secret, leaves sales to the polls. A second one doubles the shop's work.
#[tokio::test]
async fn webhooks_are_made_repaired_and_ended() {
    let trial = Trial::start(KIND, |_| {}).await;
    let exam = trial.examine(&[]).await;
    assert!(exam.findings.iter().all(|finding| finding.verdict == Verdict::Good), "{exam:?}");
    assert_eq!((trial.shop.stats().pushes, trial.sell().await.len()), (0, 0));
    let signed = async |channel: &ChannelConfig| {
        let is_signed = |hook: &FakeRequest| {
            let FakeRequest { method, target, headers, body } = hook;
            let request = SignedRequest { method, target, headers, body, now_ms: 0 };
            target == "/webhooks/woo"
                && verify(channel.scheme.as_ref().unwrap(), &request, None).is_ok()
        };
        trial.sell().await.iter().map(is_signed).collect::<Vec<_>>()
    };
    let channel = trial.connect(&[]).await;
    assert_eq!(subscribe(&channel, Subscribing::Repair).await, [0, 8]);
    assert_eq!(signed(&channel).await, [true]);

    trial.shop.switch_off_subscriptions();
    let source = channel.source().unwrap();
    assert_eq!(source.silenced("/webhooks/woo").await.unwrap().len(), 8);
    assert_eq!(subscribe(&channel, Subscribing::Repair).await, [0, 8]);
    let settings = WoocommerceSettings::of(channel.api.as_ref().unwrap()).unwrap();
    let store = WoocommerceOrders::new(settings).unwrap();
    let hook =
        |url: String| json!({ "topic": "order.created", "delivery_url": url, "secret": "other" });
    let hooks =
        [hook(channel.webhook_address().unwrap()), hook(format!("{}/other", trial.node.url))];
    let call = ApiCall::post(orders::WEBHOOKS).segment("batch").json(&json!({ "create": hooks }));
    store.send(call).await.unwrap().success().unwrap();
    let renewed = trial.connect(&[("secret", "a-second-secret-of-the-node")]).await;
    assert_eq!(subscribe(&renewed, Subscribing::Renew).await, [8, 0]);
    let mut arrived = signed(&renewed).await;
    arrived.sort_unstable();
    assert_eq!(arrived, [false, true]);

    let mut by_hand = hook(renewed.webhook_address().unwrap());
    by_hand["topic"] = "customer.created".into();
    let call =
        ApiCall::post(orders::WEBHOOKS).segment("batch").json(&json!({ "create": [by_hand] }));
    store.send(call).await.unwrap().success().unwrap();
    subscribe(&renewed, Subscribing::Leave).await;
    assert_eq!(trial.shop.subscriptions().len(), 2, "a move leaves those that it cannot make");
    assert_eq!(subscribe(&renewed, Subscribing::Repair).await, [0, 8]);

    subscribe(&renewed, Subscribing::End).await;
    assert_eq!(signed(&renewed).await, [false], "the webhook of another address stays");
}

// Many shops keep the plain permalinks of a new site, where `/wp-json/` is a redirect.
#[tokio::test]
async fn plain_permalinks_work() {
    let trial = Trial::start(KIND, |options| {
        options.woocommerce.has_plain_permalinks = true;
        options.woocommerce.hold_minutes = 15;
    })
    .await;
    let pasted = format!("localhost:{}/wp-admin/admin.php?page=wc", trial.shop.address().port());
    let given = [("api.base_url", pasted.as_str())];
    assert_eq!(trial.examine(&given).await.account, trial.examine(&[]).await.account);
    let channel = trial.connect(&given).await;
    assert_eq!(channel.meaning.woocommerce.hold_ms, Some(900_000));
    assert_eq!(subscribe(&channel, Subscribing::Repair).await, [0, 8]);
    assert_eq!(channel.meaning.sites.stranger(&trial.sell().await[0].headers), None);
    let source = channel.source().unwrap();
    assert_eq!(source.changes(0, None).await.unwrap().records.len(), 1);
    let listing = read_all(&*source).await.remove(0).spec;
    let place = OfferAddress {
        sku: "MUG".into(),
        listing: listing.id,
        location: String::new(),
        settings: listing.settings,
    };
    let row = QuantityRow { place, quantity: 3, from: 8, is_relative: false };
    channel.target().unwrap().set(&[row], "key").await.unwrap();
    assert_eq!(trial.shop.available("MUG"), Some(3));
}

// A merchant who learns of one fault at a time needs a round for each.
#[tokio::test]
async fn each_missing_right_and_setting_is_named() {
    let trial = Trial::start(KIND, |options| {
        options.missing_scopes.insert("write".into());
        options.woocommerce = WoocommerceOptions {
            version: "5.7.2".into(),
            manages_stock: false,
            has_cron: false,
            statuses: ["shipped", "lost", "picked-up"].map(String::from).into(),
            ..WoocommerceOptions::default()
        };
    })
    .await;
    let exam = trial.examine(&[("orders.cancelled", "lost"), ("orders.hold", "2h")]).await;
    check(&exam, Verdict::Fault, &["Read/Write", "5.7.2 is too old", "Manage stock"]);
    check(&exam, Verdict::Warning, &["WP-Cron", "orders.hold to 60m", "plugins: picked-up."]);
    assert_eq!(exam.found.get("orders.hold"), None);
    check(&trial.examine(&[("push", "false")]).await, Verdict::Fault, &["too old"]);
    check(
        &trial.examine(&[("api.consumer_key", "ck_unknown")]).await,
        Verdict::Fault,
        &["does not know the REST key"],
    );
    assert!(missing(&trial.connect(&[]).await).await.contains("Read/Write"));

    let rights =
        |options: &mut ShopOptions| options.missing_scopes = ["manage_woocommerce".into()].into();
    let trial = Trial::start(KIND, rights).await;
    check(
        &trial.examine(&[]).await,
        Verdict::Warning,
        &["5.8", "orders.hold", "orders.shipped", "shop manager"],
    );
    assert!(missing(&trial.connect(&[]).await).await.contains("shop manager"));
}

// "Refused" alone would send the merchant looking for a fault in the key.
#[tokio::test]
async fn what_answers_in_place_of_the_api_is_named() {
    let trial = Trial::start(KIND, |_| {}).await;
    let moved = format!("{}/shop/wp-json/wc/v3/orders?a=b", trial.node.url);
    for (status, target, body, part) in [
        (301, moved.as_str(), "", format!("api.base_url to {}/shop", trial.node.url).as_str()),
        (302, "/wp-login.php", "", "A login"),
        (200, "", "<html><title>Log in</title></html>", "a login"),
        (401, "", "<html>", "a login or a firewall"),
        (404, "", r#"{"code":"rest_no_route"}"#, "WooCommerce is active"),
        (200, "", r#"[{"id":1},{"i"#, "api.base_url"),
    ] {
        let mut response = reply_with(status, body);
        response.headers_mut().insert("location", target.parse().unwrap());
        let site = Fake::start(move |_| std::future::ready(response.clone())).await;
        check(&trial.examine(&[("api.base_url", &site.url)]).await, Verdict::Fault, &[part]);
        assert!(site.asked().len() <= 2 && trial.node.asked().is_empty());
    }
}

// Anybody can post to the callback. Only the state shows that a key answers this consent.
#[tokio::test]
async fn consent_gives_the_key() {
    let trial = Trial::start(KIND, |_| {}).await;
    let (settings, callback) = (trial.settings(&[]), format!("{}/keys?a=b&c", trial.node.url));
    let page = consent_page(&settings, "state", &callback).unwrap();
    let path = page.strip_prefix(&trial.shop.url()).unwrap();
    let response = ChannelApi::new(&trial.shop.url()).unwrap().send(ApiCall::get(path)).await;
    let posted = trial.node.asked().remove(0);
    assert_eq!((response.unwrap().status.as_u16(), &*posted.target), (302, "/keys?a=b&c"));
    let key = consented("state", &posted.body).unwrap();
    assert!(
        key.values.len() == 2
            && key.values.iter().all(|(key, value)| settings.get(key) == Some(value))
    );
    assert!(consented("other", &posted.body).is_err() && consented("state", b"{}").is_err());
    let public = trial.settings(&[("api.base_url", "shop.example")]);
    assert!(consent_page(&public, "state", &callback).unwrap_err().contains("https"));
}

//! Consent, checks and subscriptions against the simulated eBay.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use marketplace::fake::{Fake, FakeRequest, reply_with};
use marketplace::{ShopItem, ShopKind, ShopOptions, SimulatedShop};

use crate::api::{ApiCall, ChannelApi};
use crate::connect::{self, Examination, Subscribing, Verdict};
use crate::ebay::KIND;
use crate::settings::ChannelSettings;
use crate::tests::clients::{findings, with};

const SECRET: &str = "0123456789abcdef0123456789abcdef";

async fn shop(change: impl FnOnce(&mut ShopOptions)) -> (SimulatedShop, ChannelSettings) {
    let mut options = ShopOptions::new("ebay", ShopKind::Ebay);
    options.items = vec![ShopItem { sku: "MUG".into(), listing: 1, units: 9 }];
    change(&mut options);
    let shop = SimulatedShop::start(options).await.unwrap();
    let options = shop.options();
    let settings = ChannelSettings::from_iter([
        ("api.base_url", shop.url().as_str()),
        ("api.client_id", &options.api_id),
        ("api.client_secret", &options.api_secret),
        ("api.refresh_token", &options.refresh_token),
        ("secret", SECRET),
    ]);
    (shop, settings)
}

async fn examined(settings: &ChannelSettings, more: &[(&str, &str)]) -> Examination {
    connect::examine("ebay", KIND, &with(settings, more), false).await
}

/// Browsers and terminals hand over the address in several forms. Another person's address would connect their account.
#[tokio::test]
async fn a_pasted_address_or_code_gives_the_refresh_token() {
    let (shop, settings) = shop(|_| {}).await;
    let settings = with(&settings, &[("api.ru_name", "Shop-app-PRD")]);
    let page = connect::consent_page(KIND, &settings, "s 1", "").unwrap();
    let api = ChannelApi::new(&shop.url()).unwrap();
    let agree = async || {
        let response =
            api.send(ApiCall::get(page.strip_prefix(&shop.url()).unwrap())).await.unwrap();
        response.headers["location"].to_str().unwrap().to_owned()
    };
    let paste =
        async |text: &str| connect::consented(KIND, &settings, "s 1", text.as_bytes()).await;
    for (is_bare, is_decoded) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut text = agree().await;
        if is_bare {
            text = text.split("code=").nth(1).unwrap().replace("&expires_in=299", "\n");
        }
        if is_decoded {
            text = percent_encoding::percent_decode_str(&text).decode_utf8_lossy().into();
        }
        let given = paste(&text).await.unwrap();
        assert_eq!(given.get("api.refresh_token"), settings.get("api.refresh_token"));
        let ends = crate::settings::Day::try_from(given.values["credential_ends"].clone()).unwrap();
        assert!((546..=547).contains(&((ends.0 - runtime::clock::now_ms()) / 86_400_000)));
        assert!(paste(&text).await.unwrap_err().contains("works once"));
    }
    let address = agree().await;
    for (text, error) in [
        (address.replace("s%201", "s2"), "another consent"),
        (address.replace("state=s%201&", ""), "another consent"),
        ("https://a.example/?error=access_denied&state=s%201".into(), "declined"),
        (page.clone(), "no code"),
        (String::new(), "no code"),
    ] {
        assert!(paste(&text).await.unwrap_err().contains(error), "{text}");
    }
    let real = with(&settings, &[("api.base_url", "API.sandbox.ebay.com/")]);
    let page = connect::consent_page(KIND, &real, "s", "").unwrap();
    assert!(page.starts_with("https://auth.sandbox.ebay.com/oauth2/authorize?"), "{page}");
}

/// A missing right would show only later, as a paused channel or as sales that come late.
#[tokio::test]
async fn the_checks_name_each_missing_right_and_setting() {
    let (good, settings) = shop(|_| {}).await;
    let result = examined(&settings, &[("api.base_url", &format!("{}/ws/", good.url()))]).await;
    assert_eq!(findings(&result, Verdict::Fault) + &findings(&result, Verdict::Warning), "");
    assert_eq!(result.account, Some(format!("simulated-seller at {}", good.url())));
    assert_eq!(good.stats().pushes, 0);
    let login = Fake::always(200, "<html>Sign in</html>").await;
    for (key, value, verdict, text) in [
        ("api.client_secret", "another-secret", Verdict::Fault, "Cert ID"),
        ("api.refresh_token", "another-token", Verdict::Fault, "let the seller consent"),
        ("api.base_url", &login.url, Verdict::Fault, "no JSON"),
        ("webhook_url", "http://hooks.example", Verdict::Warning, "public https"),
    ] {
        let result = examined(&settings, &[(key, value)]).await;
        assert!(findings(&result, verdict).contains(text), "{key}: {result:?}");
        assert_eq!(result.has_errors(), verdict == Verdict::Fault);
    }
    let scopes = ["sell.inventory", "sell.fulfillment", "commerce.notification.subscription"];
    let (_poor, settings) = shop(|options| {
        options.missing_scopes = scopes.map(String::from).into();
        options.ebay.out_of_stock_control = false;
    })
    .await;
    let result = examined(&settings, &[("webhook_url", &login.url)]).await;
    let (faults, warnings) =
        (findings(&result, Verdict::Fault), findings(&result, Verdict::Warning));
    assert!(scopes[..2].iter().all(|scope| faults.contains(scope)), "{faults}");
    assert!(faults.contains("out-of-stock"), "{faults}");
    let limits = [scopes[2], "api.alert_email"];
    assert!(limits.iter().all(|limit| warnings.contains(limit)), "{warnings}");
}

/// After an outage, eBay would never send a notification again.
#[tokio::test]
async fn the_subscription_is_made_repaired_and_ended() {
    let node = Fake::start(|asked: FakeRequest| async move {
        let (path, code) = asked.target.split_once("?challenge_code=").unwrap_or_default();
        let endpoint = format!("http://{}{path}", asked.header("host"));
        let proof = crate::ebay::parser::signature::challenge(code, SECRET, &endpoint);
        reply_with(200, format!(r#"{{"challengeResponse":"{proof}"}}"#))
    })
    .await;
    let (shop, settings) = shop(|_| {}).await;
    let settings = with(&settings, &[("webhook_url", &node.url)]);
    let subscribe = async |name, more: &[(&str, &str)], how| {
        let channel = with(&settings, more).channel(name, KIND).unwrap();
        channel.source().unwrap().subscribe(&channel, how).await.unwrap()
    };
    let missing = async |name, more: &[(&str, &str)]| {
        subscribe(name, more, Subscribing::Repair).await.missing.unwrap()
    };
    assert!(missing("ebay", &[]).await.contains("api.alert_email"));
    let wrong = [("api.alert_email", "a@shop.example"), ("secret", &SECRET.replace('0', "x"))];
    assert!(missing("ebay", &wrong).await.contains("Challenge verification failed"));
    let breaks: [fn(&SimulatedShop); 3] =
        [|_| {}, SimulatedShop::switch_off_subscriptions, SimulatedShop::delete_subscriptions];
    for (sales, harm) in (1..).zip(breaks) {
        harm(&shop);
        assert_eq!(subscribe("ebay", &[], Subscribing::Repair).await.made, ["ORDER_CONFIRMATION"]);
        assert_eq!(subscribe("ebay", &[], Subscribing::Repair).await.found, ["ORDER_CONFIRMATION"]);
        shop.sell_one("MUG", 1).unwrap();
        shop.drained().await;
        let signed = node
            .asked()
            .into_iter()
            .filter(|request| !request.header("x-ebay-signature").is_empty());
        assert_eq!(signed.count(), sales);
    }
    let challenges = node.asked().len();
    subscribe("ebay", &[], Subscribing::Renew).await;
    assert_eq!(node.asked().len(), challenges + 1);
    assert!(missing("other", &[]).await.contains("another address"));
    subscribe("other", &[], Subscribing::End).await;
    assert_eq!(shop.subscriptions().len(), 1);
    subscribe("ebay", &[], Subscribing::End).await;
    assert_eq!(shop.subscriptions(), []);
}

//! The checks and the subscription, against the simulated Amazon.

use marketplace::sqs::{QueueOptions, SimulatedQueue};

use super::*;
use crate::amazon::KIND;
use crate::connect::{Examination, Subscribing, Verdict, examine};
use crate::settings::ChannelSettings;
use crate::tests::clients::{findings, with};

async fn shop(change: impl FnOnce(&mut ShopOptions)) -> (SimulatedShop, ChannelSettings) {
    let mut options = ShopOptions::new("amazon", ShopKind::Amazon);
    let item = |sku: &str| ShopItem { sku: sku.into(), listing: 1, units: 9 };
    options.items = vec![item("MUG"), item("MUG@outlet")];
    change(&mut options);
    let shop = SimulatedShop::start(options).await.unwrap();
    let options = shop.options();
    let settings = ChannelSettings::from_iter([
        ("api.base_url", shop.url().as_str()),
        ("api.token_url", &format!("{}/auth/o2/token", shop.url())),
        ("api.client_id", &options.api_id),
        ("api.client_secret", &options.api_secret),
        ("api.refresh_token", &options.refresh_token),
        ("api.seller_id", &options.amazon.seller_id),
        ("secret", "0123456789abcdef0123456789abcdef"),
    ]);
    (shop, settings)
}

/// A region is no URL, and the config's rules would refuse it.
#[test]
fn the_regions_are_found_without_a_call() {
    let queue = "https://sqs.eu-west-1.amazonaws.com/123456789012/spapi";
    let corrected = |region, queue| {
        let mut result = Examination::default();
        let given = [("api.base_url", region), ("sqs.queue_url", queue)].into_iter().collect();
        crate::amazon::connect::correct(&given, &mut result);
        result
    };
    for region in ["EU", "sellingpartnerapi-eu.amazon.com/"] {
        let found = corrected(region, queue).found;
        assert_eq!(found.get("api.base_url"), Some("https://sellingpartnerapi-eu.amazon.com"));
        assert_eq!(
            (found.get("sqs.region"), found.get("webhook_url")),
            (Some("eu-west-1"), Some(""))
        );
    }
    assert!(findings(&corrected("europe", queue), Verdict::Fault).contains("na, eu or fe"));
    assert!(
        findings(&corrected("eu", &format!("{queue}.fifo")), Verdict::Fault).contains("standard")
    );
}

/// With a wrong merchant token or without a role, orders or quantities would fail only later.
#[tokio::test]
async fn the_checks_find_marketplaces_and_name_each_missing_role() {
    let examined = async |settings: &ChannelSettings, more: &[(&str, &str)]| {
        examine("amazon", KIND, &with(settings, more), false).await
    };
    let (good, settings) = shop(|_| {}).await;
    let mut result = examined(&settings, &[]).await;
    assert_eq!(findings(&result, Verdict::Fault), "");
    assert!(findings(&result, Verdict::Warning).contains("437568002678"));
    assert_eq!(result.account, Some(format!("A0SELLER at {}", good.url())));
    assert!(result.other_places.iter().any(|place| place.id == "outlet"));
    let channel = result.channel("amazon", KIND, &settings).unwrap();
    assert_eq!(channel.api.unwrap().marketplaces, ["ATVPDKIKX0DER"]);
    for (key, value, fix) in [
        ("api.client_secret", "another-secret", "LWA credentials"),
        ("api.refresh_token", "another-token", "Authorize"),
        ("api.seller_id", "A0OTHER", "merchant token"),
        ("api.marketplaces", "ATVPDKIKX0DER,A0OTHER", "marketplace A0OTHER"),
    ] {
        let faults = findings(&examined(&settings, &[(key, value)]).await, Verdict::Fault);
        assert!(faults.contains(fix), "{key}: {faults}");
    }
    let roles = ["Selling Partner Insights", "Product Listing", "Inventory and Order Tracking"];
    let (_poor, settings) =
        shop(|options| options.missing_scopes = roles.map(String::from).into()).await;
    assert!(findings(&examined(&settings, &[]).await, Verdict::Fault).contains(roles[0]));
    let result = examined(&settings, &[("api.marketplaces", "ATVPDKIKX0DER")]).await;
    assert_eq!(
        roles.map(|role| findings(&result, Verdict::Fault).contains(role)),
        [false, true, true]
    );
}

/// Without the subscription, sales come minutes late. Another program's subscription must go on working.
#[tokio::test]
async fn the_subscription_is_made_anew_and_ended() {
    let queue = SimulatedQueue::start(QueueOptions::new("spapi")).await.unwrap();
    let (shop, settings) = shop(|options| options.queue = Some(queue.clone())).await;
    let subscribe = async |url: &str, how| {
        let more = [
            ("api.marketplaces", "ATVPDKIKX0DER"),
            ("sqs.queue_url", url),
            ("sqs.region", "us-east-1"),
            ("sqs.access_key_id", "AKIA0000EXAMPLE"),
            ("sqs.secret_access_key", "a-secret-of-a-test"),
        ];
        let channel = with(&settings, &more).channel("amazon", KIND).unwrap();
        channel.source().unwrap().subscribe(&channel, how).await.unwrap()
    };
    let is_notified = || {
        let orders =
            || shop.webhooks().iter().filter(|webhook| webhook.topic == "ORDER_CHANGE").count();
        let before = orders();
        shop.sell_one("MUG", 1).unwrap();
        orders() > before
    };
    let (own, other) = (queue.url(), queue.url() + "-2");
    assert!(subscribe(&other, Subscribing::Repair).await.missing.unwrap().contains("policy"));
    for _ in 0..2 {
        assert_eq!(subscribe(&own, Subscribing::Repair).await.made, ["ORDER_CHANGE"]);
        assert_eq!(subscribe(&own, Subscribing::Renew).await.found, ["ORDER_CHANGE"]);
        assert!(is_notified());
        shop.delete_subscriptions();
        assert!(!is_notified());
    }
    subscribe(&own, Subscribing::Repair).await;
    let taken = subscribe(&other, Subscribing::Repair).await.missing.unwrap();
    assert!(taken.contains("another destination"));
    subscribe(&other, Subscribing::End).await;
    assert_eq!(shop.subscriptions().len(), 1);
    subscribe(&own, Subscribing::End).await;
    assert_eq!(shop.subscriptions(), []);
}

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use marketplace::ShopItem;
use marketplace::fake::{Fake, FakeRequest, reply_with};

use super::*;
use crate::connect::{Subscribing, Verdict};
use crate::odoo::KIND;
use crate::woocommerce::connect::tests::{Trial, check, missing, subscribe};

async fn start(version: u16, lacks: &[&str]) -> Trial {
    Trial::start(KIND, |options| {
        options.odoo_version = version;
        options.missing_scopes = lacks.iter().map(ToString::to_string).collect();
        options.items.push(ShopItem { sku: "MUG@30".into(), listing: 1, units: 1 });
    })
    .await
}

// With the ids of another database, or without its customers, everything is read and nothing counts.
#[tokio::test]
async fn the_database_and_its_locations_are_found() {
    for version in [15, 18, 19] {
        let trial = start(version, &[]).await;
        let url = trial.shop.url();
        let exam = trial.examine(&[("api.base_url", &format!("{url}/web#action=7"))]).await;
        let mut found = vec![
            ("api.base_url", url.as_str()),
            ("api.database", "shop"),
            ("api.location_id", "5"),
            ("odoo.customers", "2"),
            ("odoo.locations.5", "main"),
        ];
        found.extend((version == 19).then_some(("api.login", "")));
        assert_eq!(
            exam.found.values,
            found.into_iter().collect::<crate::settings::ChannelSettings>().values,
            "{exam:?}"
        );
        assert_eq!((exam.other_places.len(), &*exam.other_places[0].id), (1, "30"));
        assert_eq!(exam.credential_ends.is_some(), version >= 18);
        check(&exam, Verdict::Fault, &[]);
        check(&exam, Verdict::Warning, if version == 15 { &["version 17"] } else { &[] });

        let given = trial.examine(&[("odoo.locations.30", "main"), ("api.database", "shop")]).await;
        let found = ["api.location_id", "odoo.locations.5"].map(|key| given.found.get(key));
        assert_eq!((found, &*given.other_places[0].id), ([Some("30"), None], "5"));
        assert_eq!(given.account, exam.account);
        check(&trial.examine(&[("odoo.deliveries", "true")]).await, Verdict::Fault, &[]);
        check(&trial.examine(&[("odoo.customers", "5")]).await, Verdict::Fault, &["not customer"]);
        check(
            &trial.examine(&[("api.token", "an-ended-key")]).await,
            Verdict::Fault,
            &["add an API key"],
        );
    }
}

// A user who sees only their own sales gets empty lists, and no error.
#[tokio::test]
async fn missing_rights_are_named() {
    let lacks = ["sales_team.group_sale_salesman_all_leads", "stock.group_stock_manager"];
    let pushed = [("push", "true")];
    check(
        &start(17, &lacks).await.examine(&pushed).await,
        Verdict::Fault,
        &["All Documents", "Administrator"],
    );
    check(&start(19, &lacks).await.examine(&pushed).await, Verdict::Fault, &["All Documents"]);
    for version in [18, 19] {
        for (lacks, fix) in [("base.group_system", "by hand"), ("base_automation", "Install it")] {
            let trial = start(version, &[lacks]).await;
            check(&trial.examine(&[]).await, Verdict::Warning, &[fix]);
            assert!(missing(&trial.connect(&[]).await).await.contains(fix));
        }
    }
}

// The shops would offer the units that a till has sold, and nothing would say why.
#[tokio::test]
async fn unreadable_tills_are_named() {
    for version in [18, 19] {
        let trial = start(version, &["point_of_sale.group_pos_user"]).await;
        check(&trial.examine(&[]).await, Verdict::Warning, &["Point of Sale / User"]);
        check(&trial.examine(&[("push", "true")]).await, Verdict::Warning, &["in real time"]);
    }
}

// A guessed database could be a copy for tests.
#[tokio::test]
async fn one_of_several_databases_is_not_guessed() {
    let server = Fake::start(|asked: FakeRequest| async move {
        let versions = r#"{"version_info":[19,0]}"#;
        let databases = r#"{"jsonrpc":"2.0","result":["prod","copy"]}"#;
        reply_with(200, if asked.target == "/web/version" { versions } else { databases })
    })
    .await;
    let exam = start(19, &[]).await.examine(&[("api.base_url", &server.url)]).await;
    check(&exam, Verdict::Fault, &["prod, copy"]);
}

// A server that tells no version is taken for Odoo 19, whose API is then asked in vain.
#[tokio::test]
async fn what_answers_in_place_of_odoo_is_named() {
    let trial = start(19, &[]).await;
    let moved = format!("{}/json/2/res.users", trial.node.url);
    for (status, part) in [
        (308, format!("api.base_url to {}", trial.node.url)),
        (200, "a login".into()),
        (404, "no API of Odoo".into()),
    ] {
        let mut response = reply_with(status, "<html>");
        response.headers_mut().insert("location", moved.parse().unwrap());
        let server = Fake::start(move |_| std::future::ready(response.clone())).await;
        check(&trial.examine(&[("api.base_url", &server.url)]).await, Verdict::Fault, &[&part]);
    }
}

// Odoo's users wait for each webhook, so a second rule slows them down. A rule with an old secret is refused.
#[tokio::test]
async fn rules_are_made_repaired_and_ended() {
    for (version, rules) in [(18, 3), (19, 4)] {
        let trial = start(version, &[]).await;
        let told = async || {
            let hooks = trial.sell().await.into_iter();
            hooks.map(|hook| format!("{}{}", trial.node.url, hook.target)).collect::<Vec<_>>()
        };
        let channel = trial.connect(&[]).await;
        let address = channel.webhook_address().unwrap();
        let odoo = Odoo::new(OdooSettings::of(channel.api.as_ref().unwrap()).unwrap()).unwrap();
        let by_hand = async |name: &str, url: &str| {
            let action = json!([[0, 0, { "state": "webhook", "webhook_url": url }]]);
            let rule = json!({ "name": name, "model_id": 1, "trigger": "on_state_set", "action_server_ids": action });
            let (session, asked) = (odoo.session().await.unwrap(), json!({ "vals_list": [rule] }));
            odoo.call(session, "base.automation", "create", &asked)
                .await
                .unwrap()
                .success()
                .unwrap();
        };
        by_hand("Tell of sales", &address).await;
        assert_eq!(subscribe(&channel, Subscribing::Repair).await, [1, rules - 1]);
        assert_eq!(told().await, [&*address]);

        trial.shop.delete_subscriptions();
        assert_eq!(subscribe(&channel, Subscribing::Repair).await, [0, rules]);
        by_hand("stockraft sale.order", &address).await;
        trial.shop.switch_off_subscriptions();
        assert_eq!(subscribe(&channel, Subscribing::Repair).await, [0, rules]);
        assert_eq!(trial.shop.subscriptions().len(), rules);
        let renewed = trial.connect(&[("secret", "a-second-secret-of-the-node")]).await;
        assert_eq!(subscribe(&renewed, Subscribing::Renew).await, [0, rules]);
        assert_eq!(subscribe(&renewed, Subscribing::Repair).await, [rules, 0]);
        assert_eq!(told().await, [renewed.webhook_address().unwrap()]);

        let other = address.replace("/woo/", "/woo-2/");
        by_hand("stockraft sale.order", &other).await;
        subscribe(&renewed, Subscribing::End).await;
        assert_eq!(told().await, [other]);
    }
}

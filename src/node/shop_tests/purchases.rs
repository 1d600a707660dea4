//! eBay lists no order for an unpaid purchase. Tests the node's own pusher with the simulated seller.

use state::Command;
use state::audit::AuditEvent;
use state::command::Fact;
use state::limits::DAY_MS;
use state::listing::{Class, WaitReason};
use tokio_util::sync::CancellationToken;

use super::nodes::{Shop, founded, push};
use super::*;
use crate::fakes::FakeCluster;
use crate::replica::cluster_view::ClusterView as _;

/// Reads the listing until it rests with a count of sales, and with these units on sale and in reported purchases.
async fn reaches(log: &FakeCluster, shop: &Shop, expected: [i64; 2]) {
    let found = || {
        let shown = log.settled()?["TEE"];
        let is_shown = shop.available("TEE") == Some(shown);
        log.read_state(|state| {
            let has_count = !state.data().listing("shop", "TEE")?.needs_sold_count(shown);
            let waiting = state.waiting_units("shop");
            let reported = waiting.filter(|waiting| waiting.reason == WaitReason::ReportedSale);
            let units: i64 = reported.map(|waiting| waiting.units).sum();
            (is_shown && has_count).then_some([shown, units])
        })
    };
    let rest = async {
        while found() != Some(expected) {
            if log.settled().is_some() {
                let event = AuditEvent::Repair(vec![("TEE".into(), Class::Sale)]);
                log.apply(Command::Audit { channel: Some("shop".into()), event });
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let result = tokio::time::timeout(Duration::from_secs(60), rest).await;
    assert!(result.is_ok(), "{:?} instead of {expected:?}", found());
}

// Without the count of sales, the edit would pass for purchases, and nobody would be asked about it.
#[tokio::test]
async fn an_edit_is_asked_about_and_unpaid_purchases_wait() {
    for seller_hub in [BTreeSet::from([101]), BTreeSet::new()] {
        let needs_call = seller_hub.is_empty();
        let shop = open(ShopKind::Ebay, |options| {
            options.items = vec![ShopItem { sku: "TEE".into(), listing: 101, units: 5 }];
            options.parents.clear();
            options.ebay.seller_hub = seller_hub;
        });
        let shop = Shop(shop.await);
        let rate = "rate = { per_second = 10000, burst = 10000 }";
        let mut channel = channel(&format!("{rate}\n{}", shop.config()));
        channel.location = "main".into();
        let log = founded(&shop, &channel, &["TEE"]);
        log.adjust("TEE", 20 - 1_000);
        let shutdown = CancellationToken::new();
        let running = push(&log, &channel, &shutdown);
        reaches(&log, &shop, [20, 0]).await;

        let [paid, cancelled] = [2, 1].map(|units| shop.check_out(&[("TEE", units)]).unwrap());
        shop.set_available("TEE", 13).unwrap();
        reaches(&log, &shop, [13, 3]).await;
        log.shared().began_ms += DAY_MS;
        log.apply(Command::Tick);
        log.deliver(Fact::Looked { began: log.now() });
        reaches(&log, &shop, [13, 3]).await;
        let drift = log.read_state(|state| state.data().drifts.last());
        log.apply(Command::Decide { drift, accept: false });
        reaches(&log, &shop, [17, 3]).await;

        shop.cancel(cancelled).unwrap();
        reaches(&log, &shop, [18, 2]).await;
        shop.pay(paid).unwrap();
        super::sales::hear(&log, &shop.place("TEE").listing, 1);
        reaches(&log, &shop, [18, 0]).await;

        if needs_call {
            // No reading lacks an overwritten purchase. Only the count that follows the push reveals it.
            shop.check_out(&[("TEE", 1)]).unwrap();
            shop.set_available("TEE", 18).unwrap();
            log.adjust("TEE", 5 - 18);
            reaches(&log, &shop, [4, 1]).await;
        }
        shutdown.cancel();
        running.await.unwrap();
        shop.shutdown().await;
    }
}

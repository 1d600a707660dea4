//! The quantity that a channel shows after a shipment. Tests the node's own poller and pusher with a simulated Walmart.

use marketplace::walmart::ShippedUnits;
use state::allocation::Exposures;
use tokio_util::sync::CancellationToken;

use super::nodes::{Shop, founded, push};
use super::sales::hear;
use super::*;
use crate::fakes::FakeCluster;
use crate::poll;
use crate::replica::cluster_view::ClusterView as _;

const PATIENCE: Duration = Duration::from_secs(30);

/// A channel whose config does not state the effect of a shipment.
fn undecided(market: &Shop) -> ChannelConfig {
    let rate = "rate = { per_second = 10000, burst = 10000 }\npoll = { every = \"1s\" }\n";
    let mut channel = channel(&format!("{rate}{}", market.config()));
    channel.location = "main".into();
    channel.api.as_mut().unwrap().deducts_shipped = None;
    channel
}

/// Waits until the listing shows `wanted`, and that is its target.
async fn rests_at(log: &FakeCluster, market: &Shop, wanted: i64) {
    let rest = async {
        while log.settled().is_none_or(|targets| targets["TEE"] != wanted)
            || market.available("TEE") != Some(wanted)
        {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    let rests = tokio::time::timeout(PATIENCE, rest).await.is_ok();
    assert!(rests, "not {wanted}: {:?} {:?}", log.settled(), market.told("TEE"));
    let audited = log.read_state(|state| {
        state.data().audit_target("shop", "TEE", &mut Exposures::default()).unwrap()
    });
    assert_eq!(audited.max, wanted);
}

fn deducts(log: &FakeCluster) -> bool {
    log.read_state(|state| state.data().channels["shop"].deducts_shipped)
}

// A listing that showed all 18 available units would show 20 after the shipment. An account that deducts needs no such care.
#[tokio::test]
async fn a_listing_leaves_room_for_shipments_until_one_is_deducted() {
    for (shipped, after_shipment, after_next_sale) in
        [(ShippedUnits::Resold, 18, 14), (ShippedUnits::Deducted, 16, 16)]
    {
        let market =
            Shop(open(ShopKind::Walmart, |options| options.walmart_shipped = shipped).await);
        let channel = undecided(&market);
        let log = founded(&market, &channel, &["TEE"]);
        log.adjust("TEE", 20 - 1_000);
        let stop = CancellationToken::new();
        let pushing = push(&log, &channel, &stop);
        rests_at(&log, &market, 20).await;
        let order = market.sell(&[("TEE", 2)]).unwrap();
        log.sold("shop", "TEE", 2);
        rests_at(&log, &market, 16).await;
        market.ship(order).unwrap();
        assert_eq!(market.available("TEE"), Some(after_shipment));

        let (poller, _inbox) = log.poller(channel.clone(), channel.source().unwrap());
        let stop_polls = CancellationToken::new();
        let polling = tokio::spawn(poll::run(poller, stop_polls.clone()));
        rests_at(&log, &market, 18).await;
        stop_polls.cancel();
        polling.await.unwrap();
        assert_eq!(deducts(&log), shipped == ShippedUnits::Deducted);
        market.sell(&[("TEE", 2)]).unwrap();
        log.sold("shop", "TEE", 2);
        rests_at(&log, &market, after_next_sale).await;
        stop.cancel();
        pushing.await.unwrap();
        market.shutdown().await;
    }
}

// A cancellation raises the listing by its units, as a shipment does at an account that resells them.
#[tokio::test]
async fn a_cancellation_says_nothing_about_shipments() {
    let market = Shop(open(ShopKind::Walmart, |_| {}).await);
    let mut channel = undecided(&market);
    let log = founded(&market, &channel, &["TEE"]);
    log.adjust("TEE", 20 - 1_000);
    channel.api.as_mut().unwrap().deducts_shipped = Some(true);
    let stop = CancellationToken::new();
    let pushing = push(&log, &channel, &stop);
    rests_at(&log, &market, 20).await;
    let order = market.sell(&[("TEE", 2)]).unwrap();
    log.sold("shop", "TEE", 2);
    rests_at(&log, &market, 18).await;
    stop.cancel();
    pushing.await.unwrap();
    assert!(deducts(&log));

    market.cancel(order).unwrap();
    let sku = Some("TEE".into());
    log.apply(state::Command::PushNow { channel: "shop".into(), sku, release_through: None });
    let stop = CancellationToken::new();
    let pushing = push(&log, &undecided(&market), &stop);
    rests_at(&log, &market, 18).await;
    assert!(deducts(&log));
    stop.cancel();
    pushing.await.unwrap();
    market.shutdown().await;
}

/// Walmart sells two units, the rest of the stock goes elsewhere, and the order ships.
async fn sell_out_and_ship(shipped: ShippedUnits, stock: i64) {
    let market = Shop(open(ShopKind::Walmart, |options| options.walmart_shipped = shipped).await);
    let channel = undecided(&market);
    let log = founded(&market, &channel, &["TEE"]);
    log.adjust("TEE", stock - 1_000);
    let stop = CancellationToken::new();
    let pushing = push(&log, &channel, &stop);
    let gets = async |wanted: i64| {
        let pushed = async {
            while market.told("TEE").last() != Some(&wanted) || log.settled().is_none() {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::time::timeout(PATIENCE, pushed).await.is_ok()
    };
    assert!(gets(stock).await);
    log.shared().began_ms += 6_000;
    let order = market.sell(&[("TEE", 2)]).unwrap();
    hear(&log, &market.place("TEE").listing, 1);
    if stock > 2 {
        log.adjust("TEE", 2 - stock);
    }
    assert!(gets(0).await, "{shipped:?} {stock}");
    market.ship(order).unwrap();
    assert_eq!(market.available("TEE"), Some(0), "{shipped:?} {stock}");
    assert_eq!(log.read_state(|state| state.data().listing("shop", "TEE").unwrap().missing()), 0);
    assert!(!deducts(&log));
    log.adjust("TEE", 4);
    assert!(gets(4).await, "{shipped:?} {stock}");
    stop.cancel();
    pushing.await.unwrap();
    market.shutdown().await;
}

// If Walmart sells the last units itself, it shows its target, and would get no push before the shipment.
#[tokio::test]
async fn a_sold_out_listing_stays_sold_out_after_a_shipment() {
    for shipped in [ShippedUnits::Resold, ShippedUnits::Deducted] {
        for stock in [2, 3] {
            Box::pin(sell_out_and_ship(shipped, stock)).await;
        }
    }
}

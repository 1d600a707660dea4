use state::Command;
use state::allocation::Policy;
use state::channel::Definition;
use state::command::ListingSpec;
use state::command::origin::Lane;
use state::ledger::MovementKind;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::fakes::{CHANNEL, FakeCluster, FakeShop};

const OTHER: &str = "other";

/// Surveys a channel whose listings show their units. Another channel lists `SKU-7` too, and has no pusher.
async fn surveyed(kind: &str, listings: usize, units: i64) -> (FakeCluster, FakeShop) {
    let (node, shop) = (FakeCluster::new(1_900_000_000_000), FakeShop::with(250, 0));
    for name in [CHANNEL, OTHER] {
        let definition = Definition { home: Some(1), ..Definition::new(kind, "main") };
        node.apply(Command::PutChannel { name: name.into(), definition });
    }
    let policy = Policy { sku: "*".into(), ..Policy::default() };
    node.apply(Command::PutPolicies { policies: vec![policy], replaces: None });
    let list = |sku: &str, channel: &str| {
        let spec = ListingSpec { id: sku.into(), ..ListingSpec::default() };
        node.apply(Command::List(vec![(sku.into(), channel.into(), spec)]));
    };
    for sku in (0..listings).map(|n| format!("SKU-{n}")) {
        list(&sku, CHANNEL);
        node.record(&[node.movement(MovementKind::Receipt, &sku, units)]);
        shop.lock().stock.set(&sku, units);
    }
    list("SKU-7", OTHER);
    let channel: config::ChannelConfig =
        toml::from_str(&format!("name = \"shop\"\nkind = \"{kind}\"")).unwrap();
    tokio::spawn(node.clone().tick());
    node.start_pusher(channel.clone(), Box::new(shop.clone()), CancellationToken::new());
    let (mut poller, inbox) = node.poller(channel, Box::new(shop.clone()));
    poller.reader = Some(Box::new(shop.clone()));
    poller.surveys = Surveys::every(10 * MINUTE_MS);
    tokio::spawn(async move {
        let commit = async {
            loop {
                sleep(Duration::from_secs(1)).await;
                poller.cluster.commit(&inbox, Lane::Urgent);
                poller.cluster.commit(&inbox, Lane::Normal);
            }
        };
        tokio::join!(poller.survey(), Box::pin(poller.poll_orders()), commit);
    });
    sleep(Duration::from_secs(120)).await;
    (node, shop)
}

fn known_at(node: &FakeCluster, sku: &str) -> Millis {
    node.read_state(|state| state.data().listing(CHANNEL, sku).unwrap().known_at())
}

#[tokio::test(start_paused = true)]
async fn a_drift_check_commits_only_the_listing_that_differs() {
    let (node, shop) = surveyed("shopify", 500, 3).await;
    let (known, reads) = (known_at(&node, "SKU-8"), shop.lock().reads);
    shop.lock().stock.set("SKU-9", 50);
    sleep(Duration::from_secs(500)).await;
    assert_eq!(shop.lock().stock.shows("SKU-9"), 3);
    assert_eq!(shop.lock().reads - reads, 3, "two batches, and the pusher's reading");
    assert_eq!(known_at(&node, "SKU-8"), known);
}

// Another app writes all quantities without a webhook. Pushes find only those of the SKUs that sell elsewhere.
#[tokio::test(start_paused = true)]
async fn a_few_drifts_bring_the_drift_check_forward() {
    for (listings, written, sold, shown) in [(20, 50, 3, 9), (500, 50, 3, 9), (20, 50, 2, 50)] {
        let (node, shop) = surveyed("woocommerce", listings, 9).await;
        shop.lock().stock.compares = true;
        // A check just before the writes must not hide them.
        node.apply(Command::Reconcile { channel: CHANNEL.into(), unknown_for: 0 });
        sleep(Duration::from_secs(20)).await;
        (0..20).for_each(|n| shop.lock().stock.set(&format!("SKU-{n}"), written));
        let sale = |n| node.movement(MovementKind::Sale, &format!("SKU-{n}"), 1);
        node.record(&(0..sold).map(sale).collect::<Vec<_>>());
        sleep(Duration::from_secs(90)).await;
        assert_eq!(shop.lock().stock.shows("SKU-19"), shown, "{listings} {sold}");
        // A check that finds nothing is the last.
        sleep(Duration::from_secs(60)).await;
        let reads = shop.lock().reads;
        sleep(Duration::from_secs(200)).await;
        assert_eq!(shop.lock().reads, reads, "{listings} {sold}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_sale_of_a_last_unit_lowers_other_channels_before_its_order() {
    for (units, left) in [(3, 2), (9, 9)] {
        let (node, shop) = surveyed("amazon", 500, units).await;
        shop.lock().stock.add("SKU-7", -1);
        sleep(Duration::from_secs(60)).await;
        let other =
            node.read_state(|state| state.data().allocation(OTHER, "SKU-7").unwrap().desired);
        assert_eq!(other, left);
    }
}

// The listing would stay at 0 if Walmart ended a reservation after the readings that follow its order.
#[tokio::test(start_paused = true)]
async fn a_drift_check_finds_changed_unshipped_units() {
    let (_node, shop) = surveyed("walmart", 500, 3).await;
    for (unshipped, shown) in [(3, 0), (0, 3)] {
        shop.lock().unshipped.insert("SKU-9".into(), unshipped);
        sleep(Duration::from_secs(700)).await;
        assert_eq!(shop.lock().stock.shows("SKU-9"), shown);
    }
}

#[test]
fn low_stock_leaves_calls_to_audits_and_pushes() {
    let surveys = Surveys { low_day: Mutex::new(Some(1)), ..Surveys::default() };
    let has_calls = |day, spent| surveys.leaves_spare_calls(DailyUse { day, spent, all: 5_000 });
    assert_eq!(
        [has_calls(1, 3_000), has_calls(2, 3_000), has_calls(1, 3_750)],
        [true, false, false]
    );
}

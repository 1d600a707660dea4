mod differences;
mod feeds;
mod handover;
mod refused;
mod world;

use std::collections::BTreeSet;
use std::time::Duration;

use state::Command;
use state::channel::Definition;
use state::ledger::MovementKind;
use tokio::time::{Instant, sleep};

use crate::fakes::{CHANNEL, FakeShop};
use crate::metrics;
use crate::replica::cluster_view::ClusterView;
use connectors::{PushError, QuantityRow};
use world::{BEGAN, at_rest, definition, sku, start, world};

/// When a quantity of a SKU was sent.
fn sent_at(shop: &FakeShop, n: usize, quantity: i64) -> Option<Instant> {
    let sent = shop.sent();
    let is = |row: &QuantityRow| row.place.sku == sku(n) && row.quantity == quantity;
    sent.iter().find(|(_, _, rows, _)| rows.iter().any(is)).map(|(at, ..)| *at)
}

// A receipt of thousands of SKUs takes the channel's rate for many minutes. A sale in the middle of it would wait for
// the last of them, or the receipt would be sent faster than the channel allows.
#[tokio::test(start_paused = true)]
async fn a_receipt_of_thousands_does_not_delay_a_sale() {
    let node = world(definition(), 1, 3_000);
    let shop = FakeShop::with(10, 0);
    node.moved(MovementKind::Receipt, 2_990..3_000, 5);
    start(&node, 1, &shop);
    at_rest(&node).await;
    node.moved(MovementKind::Receipt, 0..3_000, 7);
    let began = Instant::now();
    for n in 0..20 {
        sleep(Duration::from_secs(4)).await;
        node.moved(MovementKind::Sale, std::iter::once(2_990 + n % 10), 1);
        let asked = Instant::now();
        let left = 12 - i64::try_from(n / 10).unwrap() - 1;
        while shop.shows(2_990 + n % 10) != left {
            sleep(Duration::from_millis(50)).await;
        }
        let took = asked.elapsed();
        assert!(took < Duration::from_secs(5), "the sale {n} took {took:?}");
    }
    assert!(node.read_state(|state| state.due().count(CHANNEL)) > 500, "the receipt was no load");
    at_rest(&node).await;
    assert_eq!(shop.shows(17), 7);
    let seconds = began.elapsed().as_secs();
    let calls = u64::try_from(shop.sent().iter().filter(|(at, ..)| *at >= began).count()).unwrap();
    assert!(calls <= 2 * seconds + 4, "{calls} calls in {seconds} s");
}

// While sales come as fast as they can be pushed, a receipt would never be pushed.
#[tokio::test(start_paused = true)]
async fn sales_that_do_not_end_leave_some_rounds_to_others() {
    let node = world(definition(), 1, 20);
    let shop = FakeShop::with(1, 0);
    start(&node, 1, &shop);
    node.moved(MovementKind::Receipt, 0..20, 99);
    at_rest(&node).await;
    node.moved(MovementKind::Receipt, 19..20, 1);
    for n in 0..60 {
        node.moved(MovementKind::Sale, std::iter::once(n % 19), 1);
        sleep(Duration::from_millis(400)).await;
    }
    assert!(node.read_state(|state| state.urgent().count(CHANNEL)) > 0, "the sales were no load");
    assert_eq!(shop.shows(19), 100);
}

// A channel that overwrites would set twice what is sent twice, over sales made in between: a sale lost for good.
#[tokio::test(start_paused = true)]
async fn what_is_set_plainly_is_sent_once() {
    for (compares, times) in [(true, 2), (false, 1)] {
        let node = world(Definition { compares, ..definition() }, 1, 1);
        let shop = FakeShop::with(10, 0);
        start(&node, 1, &shop);
        at_rest(&node).await;
        shop.fails(PushError::Unknown("no answer".into()));
        node.moved(MovementKind::Receipt, 0..1, 9);
        at_rest(&node).await;
        assert_eq!(shop.sent().len(), times, "compares: {compares}");
        assert_eq!(node.listing(0).range.shown(), Some(9));
    }
}

// One listing that the channel can no longer read would keep all others from being pushed, for as long as that lasts.
#[tokio::test(start_paused = true)]
async fn a_listing_that_cannot_be_read_back_holds_up_no_other() {
    let node = world(definition(), 1, 3);
    let shop = FakeShop::with(10, 0);
    start(&node, 1, &shop);
    at_rest(&node).await;
    node.moved(MovementKind::Receipt, 0..3, 9);
    at_rest(&node).await;
    shop.lock().unreadable.insert(sku(0));
    for _ in 0..3 {
        shop.fails(PushError::Unknown("500".into()));
    }
    node.moved(MovementKind::Sale, 0..1, 1);
    while !shop.lock().faults.is_empty() {
        sleep(Duration::from_millis(50)).await;
    }
    node.moved(MovementKind::Sale, 1..2, 1);
    node.moved(MovementKind::Receipt, 2..3, 5);
    sleep(Duration::from_secs(300)).await;
    assert_eq!((shop.shows(1), node.listing(1).range.shown()), (8, Some(8)));
    assert_eq!(shop.shows(2), 14);
    // It is read again and again, and pushed as soon as the channel answers.
    assert!(node.listing(0).range.must_read());
    shop.lock().unreadable.clear();
    at_rest(&node).await;
    assert_eq!((shop.shows(0), node.listing(0).range.shown()), (8, Some(8)));
}

// While somebody counts stock in the shop, a push without an answer from before the count would be sent again.
#[tokio::test(start_paused = true)]
async fn what_had_no_answer_is_not_sent_again_to_a_channel_that_is_paused() {
    let node = world(definition(), 1, 1);
    let shop = FakeShop::with(10, 0);
    start(&node, 1, &shop);
    at_rest(&node).await;
    shop.fails(PushError::Unknown("no answer".into()));
    node.moved(MovementKind::Receipt, 0..1, 9);
    while shop.sent().is_empty() {
        sleep(Duration::from_millis(10)).await;
    }
    let reason = "stocktaking".into();
    node.apply(Command::Pause { channel: CHANNEL.into(), reason, for_ms: None });
    sleep(Duration::from_secs(60)).await;
    assert_eq!(shop.sent().len(), 1);
    assert_eq!(node.listing(0).range.shown(), Some(9));
}

// Slow sellers would use up the day's calls in the morning, and in the evening a sale could not be pushed. Another node
// that takes over would start the day's count again.
#[tokio::test(start_paused = true)]
async fn a_day_is_spent_on_sales_in_the_end() {
    let per_day = 50;
    let node = world(Definition { per_day, ..definition() }, 2, 100);
    let shop = FakeShop::with(1, 0);
    node.moved(MovementKind::Receipt, 0..100, 9);
    start(&node, 1, &shop);
    sleep(Duration::from_secs(600)).await;
    let spent = node.channel().spent(BEGAN);
    assert!((39..=42).contains(&spent), "{spent} calls are spent on the tail");
    node.moved(MovementKind::Sale, 0..100, 1);
    sleep(Duration::from_secs(600)).await;
    let calls = u64::try_from(shop.sent().len()).unwrap() + shop.lock().reads;
    assert!((50..=54).contains(&calls), "{calls} calls of {per_day}");
    let spent = node.channel().spent(BEGAN);
    assert!(spent >= per_day, "{spent} were told of");
    // The next day, whichever node pushes then.
    let before = shop.sent().len();
    sleep(Duration::from_secs(86_400)).await;
    assert!(shop.sent().len() > before + 10);
}

// Refused credentials would be tried at full rate, nobody would know why nothing is pushed, and new credentials would
// not be used.
#[tokio::test(start_paused = true)]
async fn refused_credentials_pause_the_channel_until_they_are_good() {
    let node = world(definition(), 1, 3);
    let shop = FakeShop::with(10, 0);
    start(&node, 1, &shop);
    at_rest(&node).await;
    for _ in 0..2 {
        shop.fails(PushError::Unauthorised("401".into()));
    }
    node.moved(MovementKind::Receipt, 0..3, 9);
    sleep(Duration::from_secs(60)).await;
    let paused = node.channel().paused.unwrap();
    assert!(paused.reason.contains("does not accept our credentials"), "{paused:?}");
    assert_eq!(shop.sent().len(), 1);
    sleep(Duration::from_secs(400)).await;
    assert_eq!(shop.sent().len(), 2);
    // An operator has set new ones and does not want to wait.
    node.apply(Command::Resume { channel: CHANNEL.into(), owner: false });
    sleep(Duration::from_secs(20)).await;
    assert_eq!(shop.shows(2), 9);
    assert_eq!(node.channel().paused, None);
}

// A channel that an operator paused would still get pushes. One in shadow mode would get them too, or would not show
// what they would have been.
#[tokio::test(start_paused = true)]
async fn nothing_is_sent_to_a_channel_that_is_paused_or_in_shadow() {
    let node = world(Definition { shadow: true, ..definition() }, 1, 3);
    let shop = FakeShop::with(10, 0);
    start(&node, 1, &shop);
    node.moved(MovementKind::Receipt, 0..3, 9);
    at_rest(&node).await;
    assert_eq!(node.listing(1).push.shadow().map(|(quantity, _)| quantity), Some(9));
    let reason = "stocktaking".into();
    node.apply(Command::Pause { channel: CHANNEL.into(), reason, for_ms: None });
    node.apply(Command::PutChannel { name: CHANNEL.into(), definition: definition() });
    sleep(Duration::from_secs(100)).await;
    assert!(shop.sent().is_empty());
    node.apply(Command::Resume { channel: CHANNEL.into(), owner: false });
    at_rest(&node).await;
    assert_eq!(shop.shows(1), 9);
}

// Two nodes that push at once would overtake each other. A channel whose home is gone would get no more pushes. A home
// that comes back would wait forever, or would interrupt the other node in the middle of its work.
#[tokio::test(start_paused = true)]
async fn another_node_stands_in_while_the_home_is_cut_off() {
    let node = world(definition(), 3, 50);
    let shop = FakeShop::with(1, 0);
    start(&node, 1, &shop);
    start(&node, 2, &shop);
    start(&node, 3, &shop);
    at_rest(&node).await;
    let by = |from: Instant| -> BTreeSet<u64> {
        shop.sent().iter().filter(|(at, ..)| *at >= from).map(|(_, node, ..)| *node).collect()
    };
    assert_eq!(node.channel().owner.map(|owner| owner.node), Some(1));
    // Nothing is written while there is nothing to do.
    let index = node.shared().index;
    sleep(Duration::from_secs(600)).await;
    assert_eq!(node.shared().index, index);
    node.moved(MovementKind::Receipt, 0..50, 9);
    sleep(Duration::from_secs(5)).await;
    let cut = Instant::now();
    node.shared().cut.insert(1);
    node.moved(MovementKind::Sale, 0..50, 1);
    sleep(Duration::from_secs(90)).await;
    let last = shop.sent().iter().filter(|(_, node, ..)| *node == 1).map(|(at, ..)| *at).max();
    assert!(last.unwrap() < cut + Duration::from_secs(10), "it sends without a lease");
    let first = shop.sent().iter().filter(|(_, node, ..)| *node == 2).map(|(at, ..)| *at).min();
    assert!(first.unwrap() > cut + Duration::from_secs(20), "two nodes send at once");
    assert!(!by(cut).contains(&3), "the next one in line did not wait");
    at_rest(&node).await;
    assert!((0..50).all(|n| shop.shows(n) == 8));
    // The home is back, and gets the channel although there is always something to do.
    node.shared().cut.clear();
    let back = Instant::now();
    for _ in 0..20 {
        node.moved(MovementKind::Receipt, 0..50, 1);
        sleep(Duration::from_secs(3)).await;
        if node.channel().owner.map(|owner| owner.node) == Some(1) {
            break;
        }
    }
    assert!(back.elapsed() < Duration::from_secs(20), "it took {:?}", back.elapsed());
    at_rest(&node).await;
    let owners: Vec<u64> =
        shop.sent().iter().filter(|(at, ..)| *at > back).map(|(_, node, ..)| *node).collect();
    assert!(owners.is_sorted_by(|a, b| a >= b), "they take turns: {owners:?}");
}

// If cluster time stands still, a lease does not run out. The waiting nodes would claim the channel in turns, as fast
// as the log takes it: each forgets its own claim when it sees the other's.
#[tokio::test(start_paused = true)]
async fn those_who_wait_for_a_lease_do_not_fill_the_log() {
    let node = world(definition(), 3, 1);
    let shop = FakeShop::with(1, 0);
    for id in 1..=3 {
        start(&node, id, &shop);
    }
    at_rest(&node).await;
    let now = node.now();
    node.shared().frozen_at = Some(now);
    node.shared().cut.insert(1);
    node.moved(MovementKind::Receipt, 0..1, 9);
    let index = node.shared().index;
    sleep(Duration::from_secs(300)).await;
    let written = node.shared().index - index;
    assert!(written < 100, "{written} entries");
    // The channel is still taken over once time goes on.
    node.shared().frozen_at = None;
    at_rest(&node).await;
    assert_eq!(shop.shows(0), 9);
}

// During an outage every change would be kept, and sent afterwards one by one or all at once.
#[tokio::test(start_paused = true)]
async fn after_an_outage_only_the_newest_quantities_go() {
    let node = world(definition(), 1, 20);
    let shop = FakeShop::with(1, 0);
    let metrics = start(&node, 1, &shop);
    at_rest(&node).await;
    for _ in 0..100 {
        shop.fails(PushError::Refused("no connection".into()));
    }
    for _ in 0..10 {
        node.moved(MovementKind::Receipt, 0..20, 1);
        sleep(Duration::from_secs(20)).await;
    }
    assert_eq!(metrics.breaker_of(CHANNEL), Some(metrics::BreakerState::Open));
    let tried = shop.sent().len();
    // One probe every 3 seconds, after the first quick retries.
    assert!(tried < 200 / 3 + 10, "{tried} calls in 200 s of outage");
    at_rest(&node).await;
    assert!((0..20).all(|n| shop.shows(n) == 10));
    assert_eq!(shop.sent().len(), 100 + 20);
    assert!(
        shop.sent()[100..].iter().flat_map(|(_, _, rows, _)| rows).all(|row| row.quantity == 10)
    );
    assert_eq!(metrics.breaker_of(CHANNEL), Some(metrics::BreakerState::Closed));
}

// If a push of several calls counted as one, it would be throttled, or the seller's account limited. The same would
// happen to a new owner that begins with a burst, and to the rush after an outage.
#[tokio::test(start_paused = true)]
async fn no_more_calls_are_made_than_are_allowed() {
    for feed_rows in [0, 10_000] {
        let node = world(definition(), 2, 120);
        let shop = FakeShop::with(10, feed_rows);
        shop.lock().calls_before = 4;
        start(&node, 1, &shop);
        start(&node, 2, &shop);
        at_rest(&node).await;
        node.moved(MovementKind::Receipt, 0..120, 9);
        sleep(Duration::from_secs(20)).await;
        node.shared().cut.insert(1);
        node.moved(MovementKind::Sale, 0..40, 1);
        sleep(Duration::from_secs(90)).await;
        node.shared().cut.clear();
        for _ in 0..10 {
            shop.fails(PushError::Refused("no connection".into()));
        }
        for _ in 0..4 {
            node.moved(MovementKind::Receipt, 0..120, 1);
            sleep(Duration::from_secs(20)).await;
        }
        at_rest(&node).await;
        assert!((0..120).all(|n| shop.shows(n) == if n < 40 { 12 } else { 13 }));
        let arrived = shop.lock().arrived.clone();
        let nodes: BTreeSet<u64> = arrived.iter().map(|(_, node)| *node).collect();
        assert_eq!((nodes, arrived.len() > 100), ([1, 2].into(), true));
        let times: Vec<Instant> = arrived.into_iter().map(|(at, _)| at).collect();
        marketplace::fake::check_rate("the shop", &times, (2.0, 4.0), Duration::ZERO);
    }
}

// A node that is paused or waits between the calls of one push would set an old quantity over one that another node has
// set since.
#[tokio::test(start_paused = true)]
async fn a_push_does_not_outlive_the_lease_that_it_was_begun_under() {
    for feed_rows in [0, 10_000] {
        let node = world(Definition { compares: false, ..definition() }, 2, 30);
        let shop = FakeShop::with(10, feed_rows);
        shop.lock().calls_before = 1;
        start(&node, 1, &shop);
        start(&node, 2, &shop);
        at_rest(&node).await;
        node.moved(MovementKind::Receipt, 0..30, 9);
        at_rest(&node).await;
        shop.lock().pauses.insert(1, Duration::from_secs(300));
        let calls = shop.lock().arrived.len();
        node.moved(MovementKind::Receipt, 0..30, 1);
        while shop.lock().arrived.len() == calls {
            sleep(Duration::from_millis(50)).await;
        }
        let cut = Instant::now();
        node.shared().cut.insert(1);
        node.moved(MovementKind::Sale, 0..30, 5);
        at_rest(&node).await;
        assert!((0..30).all(|n| shop.shows(n) == 5), "nobody stood in");
        sleep(Duration::from_secs(600)).await;
        let late = shop.sent().into_iter().filter(|(at, by, ..)| *by == 1 && *at > cut).count();
        assert_eq!(late, 0, "something was set without a lease");
        assert!((0..30).all(|n| shop.shows(n) == 5));
    }
}

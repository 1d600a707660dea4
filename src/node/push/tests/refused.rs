//! Rows that a channel refuses, and rows that it accepts but does not show.

use std::time::Duration;

use memory_shop::OrderChange;
use state::Command;
use state::channel::Definition;
use state::ledger::MovementKind;
use tokio::time::{Instant, sleep};

use super::sent_at;
use super::world::{at_rest, definition, sku, start, world};
use crate::fakes::{CHANNEL, FakeShop};
use connectors::PushError;

// One listing that makes each of its calls fail would keep all others from being pushed: it waits longest, so it is in
// the next call again.
#[tokio::test(start_paused = true)]
async fn a_listing_that_breaks_its_calls_is_soon_alone() {
    let node = world(definition(), 1, 30);
    let shop = FakeShop::with(10, 0);
    start(&node, 1, &shop);
    node.moved(MovementKind::Receipt, 0..30, 9);
    at_rest(&node).await;
    shop.lock().unreadable.insert(sku(4));
    node.moved(MovementKind::Sale, 0..30, 1);
    sleep(Duration::from_secs(60)).await;
    let late: Vec<usize> = (0..30).filter(|n| shop.shows(*n) != 8).collect();
    assert_eq!(late, [4]);
    shop.lock().unreadable.clear();
    at_rest(&node).await;
    assert_eq!(shop.shows(4), 8);
}

// An outage has halved the calls down to single listings. Doubling them again would take longer than a sale may.
#[tokio::test(start_paused = true)]
async fn after_an_outage_the_listings_go_together_again() {
    let node = world(Definition { rate_milli: 100_000, ..definition() }, 1, 30);
    let shop = FakeShop::with(100, 0);
    start(&node, 1, &shop);
    node.moved(MovementKind::Receipt, 0..30, 9);
    at_rest(&node).await;
    let before = shop.sent().len();
    (0..60).for_each(|_| shop.fails(PushError::Refused("no connection".into())));
    node.moved(MovementKind::Sale, 0..30, 1);
    at_rest(&node).await;
    assert!((0..30).all(|n| shop.shows(n) == 8));
    assert_eq!(shop.sent().len() - before, 60 + 2);
}

// After a failed call, a listing needs a call of its own. It would never get one while a faster seller is due.
#[tokio::test(start_paused = true)]
async fn a_listing_whose_call_failed_does_not_starve() {
    let node = world(Definition { rate_milli: 100_000, ..definition() }, 1, 2);
    let shop = FakeShop::with(10, 0);
    start(&node, 1, &shop);
    node.moved(MovementKind::Receipt, 0..2, 9_999);
    at_rest(&node).await;
    for _ in 0..20 {
        node.moved(MovementKind::Sale, 0..1, 1);
        at_rest(&node).await;
    }
    shop.lock().unreadable.insert(sku(1));
    node.moved(MovementKind::Sale, 1..2, 1);
    sleep(Duration::from_secs(10)).await;
    shop.lock().unreadable.clear();
    for _ in 0..500 {
        node.moved(MovementKind::Sale, 0..1, 1);
        sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(shop.shows(1), 9_998);
}

// A listing that the channel accepts no more today is due all the time. Constant retries would use up the calls of
// others.
#[tokio::test(start_paused = true)]
async fn what_is_refused_is_tried_later_and_later() {
    let node = world(definition(), 1, 2);
    let shop = FakeShop::with(10, 0);
    start(&node, 1, &shop);
    node.moved(MovementKind::Receipt, 0..2, 9);
    at_rest(&node).await;
    shop.lock().refused.insert(sku(0));
    let before = shop.sent().len();
    node.moved(MovementKind::Sale, 0..1, 1);
    sleep(Duration::from_secs(2)).await;
    // The channel accepts other listings.
    node.moved(MovementKind::Sale, 1..2, 1);
    sleep(Duration::from_secs(3_600)).await;
    let tries = shop.sent().len() - before;
    assert!((10..40).contains(&tries), "{tries} tries in an hour");
    node.moved(MovementKind::Sale, 1..2, 1);
    sleep(Duration::from_secs(1)).await;
    assert_eq!(shop.shows(1), 7);
    shop.lock().refused.clear();
    at_rest(&node).await;
    assert_eq!(shop.shows(0), 8);
}

// A channel that is down may refuse row by row. If that counted as the listings' own fault, sold units would stay on
// sale for minutes after it is back.
#[tokio::test(start_paused = true)]
async fn after_an_outage_told_row_by_row_nothing_waits_for_long() {
    let node = world(definition(), 1, 5);
    let shop = FakeShop::with(10, 0);
    start(&node, 1, &shop);
    node.moved(MovementKind::Receipt, 0..5, 9);
    at_rest(&node).await;
    shop.lock().refused.extend((0..5).map(sku));
    node.moved(MovementKind::Sale, 0..5, 1);
    sleep(Duration::from_secs(1_200)).await;
    shop.lock().refused.clear();
    let over = Instant::now();
    at_rest(&node).await;
    assert!((0..5).all(|n| shop.shows(n) == 8));
    assert!(over.elapsed() < Duration::from_secs(35), "it took {:?}", over.elapsed());
}

// A plugin that fails after a product is saved makes each push of it look lost. If that product waited longer each
// time, its sales would be pushed minutes late, although every push is accepted.
#[tokio::test(start_paused = true)]
async fn what_is_taken_and_answered_with_an_error_is_not_held_back() {
    let node = world(definition(), 1, 1);
    let shop = FakeShop::with(10, 0);
    start(&node, 1, &shop);
    node.moved(MovementKind::Receipt, 0..1, 50);
    at_rest(&node).await;
    shop.lock().throws.insert(sku(0));
    for left in (30..50).rev() {
        node.moved(MovementKind::Sale, 0..1, 1);
        let asked = Instant::now();
        at_rest(&node).await;
        assert_eq!(shop.shows(0), left);
        assert!(asked.elapsed() < Duration::from_secs(5), "it took {:?}", asked.elapsed());
    }
}

// Accepted pushes are read as calls allow. The sale of one listing would wait until all others were read.
#[tokio::test(start_paused = true)]
async fn a_sale_of_what_was_accepted_is_looked_for_first() {
    let node = world(Definition { compares: false, ..definition() }, 1, 40);
    let mut shop = FakeShop::with(40, 0);
    shop.limits.reads_max = 1;
    start(&node, 1, &shop);
    at_rest(&node).await;
    shop.lock().forgets = true;
    let before = shop.sent().len();
    node.moved(MovementKind::Receipt, 0..40, 9);
    while shop.sent().len() == before {
        sleep(Duration::from_millis(50)).await;
    }
    // All of them are due by then.
    sleep(Duration::from_secs(3)).await;
    node.moved(MovementKind::Sale, 39..40, 1);
    let asked = Instant::now();
    while sent_at(&shop, 39, 8).is_none() {
        sleep(Duration::from_millis(50)).await;
    }
    assert!(asked.elapsed() < Duration::from_secs(5), "it took {:?}", asked.elapsed());
}

// Where readings lag, each sale would wait in vain for a reading of the push before it, and miss its window. A lowering of
// split stock must not count without a reading, or its units would be on sale twice.
#[tokio::test(start_paused = true)]
async fn a_sale_does_not_wait_for_a_reading_that_lags() {
    for mode in [state::allocation::Mode::Shared, state::allocation::Mode::Split] {
        let node = world(Definition { compares: false, ..definition() }, 1, 1);
        let policy =
            state::allocation::policy::Policy { sku: "*".into(), mode, ..Default::default() };
        node.apply(Command::PutPolicies { policies: vec![policy], replaces: None });
        let shop = FakeShop::with(10, 0);
        start(&node, 1, &shop);
        node.moved(MovementKind::Receipt, 0..1, 9);
        at_rest(&node).await;
        shop.lock().forgets = true;
        node.moved(MovementKind::Sale, 0..1, 1);
        sleep(Duration::from_secs(10)).await;
        node.moved(MovementKind::Sale, 0..1, 1);
        sleep(Duration::from_secs(1)).await;
        let exposure = if mode == state::allocation::Mode::Split { 9 } else { 8 };
        assert!(sent_at(&shop, 0, 7).is_some(), "{mode:?}");
        assert_eq!(node.listing(0).exposure(), Some(exposure), "{mode:?}");
    }
}

// An unreported restock can undo one push. If that made the whole channel lag, its readings would hide every edit.
#[tokio::test(start_paused = true)]
async fn a_channel_lags_only_once_two_listings_do() {
    let node = world(Definition { compares: false, ..definition() }, 1, 3);
    let shop = FakeShop::with(10, 0);
    start(&node, 1, &shop);
    node.moved(MovementKind::Receipt, 0..3, 9);
    at_rest(&node).await;
    shop.lock().forgets = true;
    for (n, is_presumed) in [false, false, true].into_iter().enumerate() {
        for pause in [300, 650] {
            node.moved(MovementKind::Sale, n..=n, 1);
            sleep(Duration::from_millis(pause)).await;
        }
        assert_eq!(sent_at(&shop, n, 7).is_some(), is_presumed, "{n}");
        sleep(Duration::from_secs(10)).await;
    }
}

// A push that is accepted and lost would never be repeated. Constant readings of it would take the calls of others, and
// a node whose channel is paused meanwhile would do nothing else.
#[tokio::test(start_paused = true)]
async fn what_is_accepted_and_never_shown_is_sent_again() {
    let node = world(Definition { compares: false, ..definition() }, 1, 1);
    let shop = FakeShop::with(10, 0);
    start(&node, 1, &shop);
    node.moved(MovementKind::Receipt, 0..1, 9);
    at_rest(&node).await;
    shop.lock().forgets = true;
    let (sent, read) = (shop.sent().len(), shop.lock().reads);
    node.moved(MovementKind::Receipt, 0..1, 1);
    sleep(Duration::from_secs(300)).await;
    let reason = "stocktaking".into();
    node.apply(Command::Pause { channel: CHANNEL.into(), reason, for_ms: None });
    sleep(Duration::from_secs(300)).await;
    node.apply(Command::Resume { channel: CHANNEL.into(), owner: false });
    sleep(Duration::from_secs(200)).await;
    assert_eq!(shop.sent().len() - sent, 1);
    let looks = shop.lock().reads - read;
    assert!((5..30).contains(&looks), "{looks} looks");
    shop.lock().forgets = false;
    at_rest(&node).await;
    assert_eq!((shop.shows(0), shop.sent().len() - sent), (10, 2));
}

// Accepted units may be sold as soon as they are shown, and the buyer may cancel before anybody hears of it. Then the
// pushed quantity is never seen. The units count as sold until a poll or a person rules out an order.
#[tokio::test(start_paused = true)]
async fn what_is_accepted_is_not_looked_for_once_the_channel_shows_something_else() {
    for (change, shown) in [(6, 14), (-6, 2)] {
        let node = world(Definition { compares: false, ..definition() }, 1, 1);
        let shop = FakeShop::with(10, 0);
        start(&node, 1, &shop);
        node.moved(MovementKind::Receipt, 0..1, 9);
        at_rest(&node).await;
        let (before, target) = (shop.sent().len(), shop.shows(0) + change);
        shop.lock().forgets = true;
        node.moved(MovementKind::Adjustment, 0..1, change);
        while shop.sent().len() == before {
            sleep(Duration::from_millis(50)).await;
        }
        sleep(Duration::from_secs(1)).await;
        shop.lock().forgets = false;
        shop.lock().stock.set(&sku(0), shown);
        let since = Instant::now();
        at_rest(&node).await;
        assert!(since.elapsed() < Duration::from_secs(60), "{change}: {:?}", since.elapsed());
        assert_eq!((shop.sent().len() - before, shop.shows(0)), (1, shown), "{change}");
        sleep(Duration::from_secs(1_200)).await;
        assert_eq!(shop.shows(0), shown, "the missing units may be sold");
        let release_through = Some(u64::MAX);
        node.apply(Command::PushNow { channel: CHANNEL.into(), sku: None, release_through });
        at_rest(&node).await;
        assert_eq!((shop.sent().len() - before, shop.shows(0)), (2, target), "{change}");
    }
}

// The channel applies a lowering by 2, and puts 2 cancelled units back before it is read. No reading will ever show the
// push, and the listing would keep its quantity for a quarter of an hour.
#[tokio::test(start_paused = true)]
async fn a_lowering_that_a_cancellation_hides_does_not_block_the_listing() {
    let node = world(Definition { compares: false, ..definition() }, 1, 1);
    let shop = FakeShop::with(10, 0);
    start(&node, 1, &shop);
    node.moved(MovementKind::Receipt, 0..1, 11);
    at_rest(&node).await;
    node.deliver(shop.lock().stock.sell(&sku(0), 2, node.now()));
    sleep(Duration::from_secs(60)).await;
    shop.lock().forgets = true;
    node.moved(MovementKind::Adjustment, 0..1, -2);
    // The cancellation comes before the node concludes that readings lag.
    sleep(Duration::from_millis(700)).await;
    assert!(sent_at(&shop, 0, 7).is_some(), "{:?}", shop.sent());
    shop.lock().forgets = false;
    // The forgotten lowering and the restock cancel each other out.
    let cancellation = OrderChange::Cancel { restocks: false };
    node.deliver(shop.lock().stock.change(0, cancellation, node.now()).unwrap());
    node.moved(MovementKind::Receipt, 0..1, 5);
    sleep(Duration::from_secs(120)).await;
    assert_eq!(shop.shows(0), 14);
}

// A raise that waited for seconds would be adapted and sent, although its units were sold elsewhere meanwhile.
#[tokio::test(start_paused = true)]
async fn only_a_recent_raise_is_adapted_to_a_sale() {
    for (seconds, is_adapted) in [(1, true), (4, false)] {
        let node = world(definition(), 1, 1);
        let shop = FakeShop::with(10, 0);
        start(&node, 1, &shop);
        node.moved(MovementKind::Receipt, 0..1, 5);
        at_rest(&node).await;
        sleep(Duration::from_secs(10)).await;
        shop.lock().stock.compares = true;
        shop.lock().calls_before = 1;
        shop.lock().pauses.insert(1, Duration::from_secs(seconds));
        shop.lock().stock.set(&sku(0), 3);
        node.moved(MovementKind::Receipt, 0..1, 5);
        sleep(Duration::from_millis(900)).await;
        node.moved(MovementKind::Sale, 0..1, 4);
        sleep(Duration::from_secs(30)).await;
        assert_eq!(sent_at(&shop, 0, 8).is_some(), is_adapted, "{:?}", shop.sent());
        assert_eq!(shop.shows(0), 4);
    }
}

// A committed raise may wait long for its call. It would then put units on sale that were sold elsewhere in that time.
// A raise that is still right, and a lowering, are better sent late than not at all.
#[tokio::test(start_paused = true)]
async fn a_raise_that_is_overtaken_while_it_waits_is_not_sent() {
    let node = world(definition(), 1, 4);
    let shop = FakeShop::with(1, 0);
    start(&node, 1, &shop);
    node.moved(MovementKind::Receipt, 0..4, 9);
    at_rest(&node).await;
    sleep(Duration::from_secs(10)).await;
    shop.fails(PushError::Limited { wait_ms: 20_000 });
    node.moved(MovementKind::Receipt, 2..4, 20);
    node.moved(MovementKind::Sale, 0..4, 1);
    sleep(Duration::from_secs(10)).await;
    let committed = [1, 2, 3].map(|n| node.listing(n).push.in_flight().map(|push| push.quantity));
    assert_eq!(committed, [Some(8), Some(28), Some(28)]);
    node.moved(MovementKind::Sale, 1..3, 5);
    at_rest(&node).await;
    assert_eq!([1, 2, 3].map(|n| shop.shows(n)), [8 - 5, 28 - 5, 28]);
    assert!(sent_at(&shop, 2, 28).is_none(), "sold units were put on sale");
    assert!(sent_at(&shop, 1, 8).is_some(), "a lowering was held back");
    assert!(sent_at(&shop, 3, 28) < sent_at(&shop, 2, 23), "a correct raise was held back");
}

// A lowering would miss its window by 10 seconds, and a raise would wait for a day.
#[tokio::test(start_paused = true)]
async fn a_listing_that_one_response_omits_is_pushed_in_time() {
    for (kind, is_read, shown) in [
        (MovementKind::Sale, false, 8),
        (MovementKind::Receipt, false, 10),
        (MovementKind::Receipt, true, 10),
    ] {
        let node = world(definition(), 1, 2);
        let shop = FakeShop::with(10, 0);
        start(&node, 1, &shop);
        node.moved(MovementKind::Receipt, 0..2, 9);
        at_rest(&node).await;
        shop.lock().denied.insert(sku(0), 1);
        if is_read {
            node.apply(Command::Reconcile { channel: CHANNEL.into(), unknown_for: 0 });
            sleep(Duration::from_secs(5)).await;
        }
        node.moved(kind, 0..2, 1);
        sleep(Duration::from_secs(5)).await;
        assert_eq!([0, 1].map(|n| shop.shows(n)), [shown; 2], "{kind:?} {is_read}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_deleted_listing_costs_one_further_call() {
    let node = world(definition(), 1, 1);
    let shop = FakeShop::with(10, 0);
    start(&node, 1, &shop);
    node.moved(MovementKind::Receipt, 0..1, 9);
    at_rest(&node).await;
    shop.lock().denied.insert(sku(0), 100);
    node.moved(MovementKind::Sale, 0..1, 1);
    for (seconds, calls) in [(5, 2), (15, 3)] {
        sleep(Duration::from_secs(seconds)).await;
        assert!(node.listing(0).is_refused());
        assert_eq!(100 - shop.lock().denied[&sku(0)], calls);
    }
}

//! Shopify reports the units of orders and of drafts as one number. Tests the node's own pusher with the simulated store.

use state::Command;
use state::audit::AuditEvent;
use state::command::{ApiRequest, CloseOrder, Fact};
use state::ledger::MovementKind;
use state::limits::{DAY_MS, MINUTE_MS};
use state::listing::Class;
use state::order::OrderTraits;
use state::order::{CloseAs, LineImage};
use state::skus::SkuMerge;
use state::sync::edits::EditMode;
use tokio_util::sync::CancellationToken;

use super::nodes::{Shop, founded, push};
use super::*;
use crate::fakes::FakeCluster;
use crate::replica::cluster_view::ClusterView as _;

/// A store with 10 mugs, and a node that hears only what a test delivers.
struct Store {
    shop: Shop,
    log: FakeCluster,
    /// The creation time of the only order.
    placed: u64,
}

impl Store {
    async fn start(edits: EditMode) -> Self {
        let shop = Shop::open(ShopKind::Shopify, &["MUG"]).await;
        let rate = "rate = { per_second = 10000, burst = 10000 }";
        let mut channel = channel(&format!("{rate}\n{}", shop.config()));
        (channel.location, channel.edits) = ("main".into(), edits);
        let log = founded(&shop, &channel, &["MUG"]);
        log.adjust("MUG", 10 - 1_000);
        drop(push(&log, &channel, &CancellationToken::new()));
        let store = Self { shop, placed: log.now(), log };
        store.reaches([10, 0, 0]).await;
        store
    }

    fn read(&self) {
        let event = AuditEvent::Repair(vec![("MUG".into(), Class::Sale)]);
        self.log.apply(Command::Audit { channel: Some("shop".into()), event });
    }

    fn pass(&self, time_ms: u64) {
        self.log.shared().began_ms += time_ms;
        self.log.apply(Command::Tick);
    }

    /// Ends a poll that found no order, after the wait for orders.
    fn poll(&self) {
        self.pass(4 * MINUTE_MS);
        self.log.deliver(Fact::Looked { began: self.log.now() });
    }

    /// The units that another shop would be offered.
    fn free(&self) -> i64 {
        self.log.read_state(|state| state.data().allocation("shop", "MUG").unwrap().uncapped)
    }

    /// Delivers the newest state of the only order.
    fn hear(&self, quantity: i64, fulfilled: i64) {
        self.pass(1_000);
        let sku = Some("MUG".into());
        let line = LineImage { id: "1".into(), sku, quantity, fulfilled, ..LineImage::default() };
        let (order, version, lines) = ("1".into(), self.log.now(), vec![line]);
        let traits = OrderTraits { placed: self.placed, ..OrderTraits::default() }.boxed();
        self.log.deliver(Fact::Image { order, version, whole: true, lines, traits });
    }

    /// Waits until the listing rests with these units on sale, in drafts and missing.
    async fn reaches(&self, expected: [i64; 3]) {
        let found = || {
            self.log.settled()?;
            let listing = self.log.read_state(|state| state.data().listing("shop", "MUG"))?;
            Some([self.shop.available("MUG")?, listing.range.drafts(), listing.missing()])
        };
        let rest = async {
            while found() != Some(expected) {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        let result = tokio::time::timeout(Duration::from_secs(60), rest).await;
        assert!(result.is_ok(), "{:?} instead of {expected:?}", found());
    }

    /// Adds a known order of 2 and a draft of 4. Returns the order.
    async fn order_and_draft(&self) -> u64 {
        let order = self.shop.sell_one("MUG", 2).unwrap();
        self.hear(2, 0);
        self.reaches([8, 0, 0]).await;
        self.shop.hold("MUG", 4).unwrap();
        self.read();
        self.reaches([4, 0, 4]).await;
        self.poll();
        self.reaches([4, 4, 0]).await;
        order
    }
}

// As missing units, a draft would go back on sale or be written off. Its order would then be deducted again.
#[tokio::test]
async fn a_draft_stays_off_sale_and_its_order_counts_once() {
    for edits in [EditMode::Overwrite, EditMode::Ask, EditMode::Accept] {
        let store = Store::start(edits).await;
        store.shop.hold("MUG", 4).unwrap();
        store.read();
        store.reaches([6, 0, 4]).await;
        store.poll();
        store.reaches([6, 4, 0]).await;
        store.pass(7 * DAY_MS);
        store.poll();
        store.read();
        store.reaches([6, 4, 0]).await;
        store.shop.hold("MUG", 0).unwrap();
        store.shop.sell_one("MUG", 4).unwrap();
        store.hear(4, 0);
        store.reaches([6, 0, 0]).await;
        assert_eq!(store.shop.told("MUG"), [10], "{edits:?}");
    }
}

// A sale that is read before its order arrives looks like a draft, and must not become one.
#[tokio::test]
async fn a_late_order_beside_a_draft_comes_off_once() {
    let store = Store::start(EditMode::Overwrite).await;
    store.shop.hold("MUG", 4).unwrap();
    store.shop.sell_one("MUG", 2).unwrap();
    store.read();
    store.reaches([4, 0, 6]).await;
    store.hear(2, 0);
    assert_eq!(store.free(), 4);
    store.reaches([4, 0, 4]).await;
    store.poll();
    store.reaches([4, 4, 0]).await;
    assert_eq!(store.shop.told("MUG"), [10]);
}

// An order that still counts as open hides a part of the draft, and its shipment asks for no reading.
#[tokio::test]
async fn a_late_shipment_frees_no_draft() {
    let store = Store::start(EditMode::Overwrite).await;
    store.shop.ship(store.order_and_draft().await).unwrap();
    store.read();
    store.reaches([4, 2, 2]).await;
    store.hear(2, 2);
    store.poll();
    store.reaches([4, 4, 0]).await;
    assert_eq!(store.shop.told("MUG"), [10]);
}

// The cancelled units look like a smaller draft at first. They must not go on sale a second time.
#[tokio::test]
async fn a_late_cancellation_frees_no_draft() {
    let store = Store::start(EditMode::Accept).await;
    store.shop.cancel(store.order_and_draft().await).unwrap();
    store.read();
    store.reaches([6, 2, 0]).await;
    store.hear(0, 0);
    assert_eq!(store.free(), 6);
    store.reaches([6, 4, 0]).await;
    assert_eq!(store.shop.told("MUG"), [10]);
}

// A push may come across a draft before any reading does.
#[tokio::test]
async fn a_draft_that_a_push_finds_is_set_aside() {
    let store = Store::start(EditMode::Overwrite).await;
    store.shop.hold("MUG", 4).unwrap();
    store.log.adjust("MUG", 1);
    store.reaches([7, 0, 4]).await;
    store.poll();
    store.reaches([7, 4, 0]).await;
}

// An edit that passed for a draft would never be accepted or reverted.
#[tokio::test]
async fn an_edit_beside_committed_units_is_no_draft() {
    let store = Store::start(EditMode::Overwrite).await;
    store.order_and_draft().await;
    store.shop.set_available("MUG", 1).unwrap();
    store.read();
    store.reaches([1, 4, 3]).await;
    store.poll();
    store.reaches([4, 4, 0]).await;
}

// As a surplus, the units of a deleted draft would be accepted as new stock.
#[tokio::test]
async fn a_deleted_draft_is_no_edit() {
    let store = Store::start(EditMode::Accept).await;
    store.order_and_draft().await;
    store.shop.hold("MUG", 0).unwrap();
    store.read();
    store.reaches([8, 0, 0]).await;
    store.poll();
    assert_eq!(store.free(), 8);
    assert_eq!(store.shop.told("MUG"), [10]);
}

// The store still commits the units of an order that a person closed. As drafts, they would stay off sale for ever.
#[tokio::test]
async fn a_closed_order_of_a_renamed_sku_is_no_draft() {
    let store = Store::start(EditMode::Overwrite).await;
    store.shop.sell_one("MUG", 2).unwrap();
    store.hear(2, 0);
    store.reaches([8, 0, 0]).await;
    let rename = |from: &str, into: &str| {
        ApiRequest::MergeSku(SkuMerge { from: from.into(), into: into.into(), is_rename: true })
    };
    let close = CloseOrder { channel: "shop".into(), order: "1".into(), outcome: CloseAs::Shipped };
    for request in [rename("MUG", "CUP"), ApiRequest::CloseOrder(close), rename("CUP", "MUG")] {
        store.log.apply(Command::Request { idempotency: None, request, token: None });
    }
    store.shop.set_available("MUG", 6).unwrap();
    store.read();
    store.reaches([6, 0, 2]).await;
    store.poll();
    store.reaches([8, 0, 0]).await;
}

// The poll finds no order, so the units would be offered at a location that no longer has them.
#[tokio::test]
async fn a_transfer_that_has_left_stays_off_sale_until_it_is_recorded() {
    let store = Store::start(EditMode::Overwrite).await;
    store.order_and_draft().await;
    store.shop.hold("MUG", 0).unwrap();
    store.shop.set_available("MUG", 4).unwrap();
    store.read();
    store.reaches([4, 0, 4]).await;
    store.poll();
    store.pass(7 * DAY_MS);
    store.poll();
    store.reaches([4, 0, 4]).await;
    store.log.adjust("MUG", -4);
    store.reaches([4, 0, 0]).await;
    assert_eq!(store.shop.told("MUG"), [10, 4], "the first push, and the quantity set by hand");
}

// Units that the store never stops committing would stay off sale for ever.
#[tokio::test]
async fn a_person_releases_a_draft() {
    let store = Store::start(EditMode::Overwrite).await;
    store.order_and_draft().await;
    for (through, expected) in [(1, [4, 4, 0]), (store.log.now(), [8, 0, 0])] {
        let (sku, release_through) = (Some("MUG".into()), Some(through));
        store.log.apply(Command::PushNow { channel: "shop".into(), sku, release_through });
        store.reaches(expected).await;
    }
    store.read();
    store.poll();
    store.reaches([8, 0, 0]).await;
}

// The recorded transfer may be this one or another. A guess would oversell, or deduct the units twice.
#[tokio::test]
async fn a_transfer_that_may_be_recorded_already_waits_for_a_person() {
    for edits in [EditMode::Overwrite, EditMode::Accept] {
        let store = Store::start(edits).await;
        store.order_and_draft().await;
        store.log.apply(Command::PutLocations(vec!["main".into(), "north".into()]));
        let mut transfer = store.log.movement(MovementKind::Transfer, "MUG", 3);
        transfer.to_location = Some("north".into());
        store.log.record(&[transfer]);
        store.reaches([1, 4, 0]).await;
        store.shop.hold("MUG", 1).unwrap();
        store.shop.set_available("MUG", 1).unwrap();
        store.read();
        store.reaches([1, 1, 3]).await;
        store.poll();
        store.reaches([1, 1, 3]).await;
        let (sku, release_through) = (Some("MUG".into()), Some(store.log.now()));
        store.log.apply(Command::PushNow { channel: "shop".into(), sku, release_through });
        store.reaches([5, 0, 0]).await;
    }
}

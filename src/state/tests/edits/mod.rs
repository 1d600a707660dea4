//! Promise: an edit in a shop's admin counts once, with its true size. Nothing else that changes a shop creates stock.

mod questions;
mod writes;

use memory_shop::{MemoryShop, OrderChange};
use proptest::prelude::*;
use state::allocation::policy::Each;
use state::allocation::{Mode, Policy};
use state::changes::{
    ChangeHeader, ChangeRows, ChangeStep, CountedLevel, FeedEvent, FeedSettings, FeedSource,
};
use state::channel::Definition;
use state::command::reply::PushStep;
use state::command::{Command, Fact, Outcome, Settled, StockCount};
use state::ledger::MovementKind;
use state::limits::{DAY_MS, SECOND_MS};
use state::listing::{Listing, ReadingTerms};
use state::order::OrderTraits;
use state::sync::checkout::{Cart, CartLine, CheckoutRequest, CheckoutStep, CheckoutVerdict};
use state::sync::drift::{AskReason, Question, ShopDecision};
use state::sync::edits::EditMode::{self, Accept, Ask, Overwrite};
use state::sync::held::{UnpaidLine, UnpaidOrder};
use state::{Reply, Stamp};

use crate::common::{self, Node, START, cases, image, policy, request};

const SHOPS: [&str; 2] = ["a", "b"];

/// Two shops, of `WooCommerce` by default, and their node. Actions concern the SKU `sku`.
struct Shops {
    node: Node,
    sku: String,
    skus: Vec<String>,
    stores: [MemoryShop; 2],
    /// The orders that the next poll finds.
    orders: [Vec<Fact>; 2],
}

impl Shops {
    fn with(edits: EditMode, sku_count: usize, units: i64) -> Self {
        Self::of_kind("woocommerce", edits, sku_count, units)
    }

    fn of_kind(kind: &str, edits: EditMode, sku_count: usize, units: i64) -> Self {
        let node = Node::started();
        let (sku, skus, stores, orders) = Default::default();
        let mut shops = Self { node, sku, skus, stores, orders };
        for name in SHOPS {
            let definition = Definition { edits, ..Definition::new(kind, "main") };
            shops.node.put_channel(name, definition);
            shops.node.claim(name);
        }
        for sku in (0..sku_count).map(|n| format!("P-{n}")) {
            shops.node.receive(&sku, &sku, units);
            shops.node.apply(common::counted(&sku, units));
            shops.node.apply(common::map(&sku, &SHOPS));
            for store in &mut shops.stores {
                store.set(&sku, units);
            }
            shops.skus.push(sku);
        }
        shops.each(Self::sync);
        shops.node.now += DAY_MS;
        shops
    }

    fn new(edits: EditMode) -> Self {
        Self::with(edits, 1, 10)
    }

    fn each(&mut self, act: impl Fn(&mut Self)) {
        for sku in self.skus.clone() {
            self.sku = sku;
            act(self);
        }
    }

    fn shown(&self) -> [i64; 2] {
        self.stores.each_ref().map(|shop| shop.shows(&self.sku))
    }

    /// Changes a quantity without a webhook.
    fn overwrite(&mut self, shop: usize, quantity: i64) {
        self.stores[shop].set(&self.sku, quantity);
    }

    fn deliver(&mut self, shop: usize, facts: Vec<Fact>) {
        self.node.now += 1;
        self.node.deliver(SHOPS[shop], facts);
    }

    /// Types a quantity, and has the shop report it.
    fn set(&mut self, shop: usize, quantity: i64) {
        self.overwrite(shop, quantity);
        let (listing, version) = (format!("{}/{}", SHOPS[shop], self.sku), self.node.now);
        self.deliver(
            shop,
            vec![Fact::Shown { listing, sku: None, location: None, quantity, version }],
        );
    }

    fn edit(&mut self, shop: usize, quantity: i64) {
        self.set(shop, quantity);
        self.rest();
    }

    fn sell(&mut self, shop: usize, units: i64) {
        self.node.now += 1;
        self.orders[shop].push(self.stores[shop].sell(&self.sku, units, self.node.now));
    }

    fn receive(&mut self, units: i64) {
        self.node.receive(&self.node.index.to_string(), &self.sku, units);
    }

    fn poll(&mut self, shop: usize) {
        let mut facts = std::mem::take(&mut self.orders[shop]);
        facts.push(Fact::Looked { began: self.node.now });
        self.deliver(shop, facts);
    }

    fn step(&mut self, shop: usize, sku: &str) -> bool {
        self.node.now += 1;
        self.node.push(SHOPS[shop], sku, &mut self.stores[shop])
    }

    fn sync(&mut self) {
        for sku in self.skus.clone() {
            let is_done = |_| [0, 1].map(|shop| self.step(shop, &sku)) == [false; 2];
            assert!((0..30).any(is_done), "the pushes never end");
        }
    }

    fn rest(&mut self) {
        for seconds in [1, 8, 3, 11, 11] {
            self.sync();
            self.node.apply(Command::Tick);
            self.sync();
            self.node.now += seconds * SECOND_MS;
            (0..2).for_each(|shop| self.poll(shop));
        }
        self.sync();
    }

    /// Rests for longer than any channel but eBay takes to list an order.
    fn wait(&mut self) {
        (0..8).for_each(|_| self.rest());
    }

    fn count(&mut self, units: i64) {
        let id = self.node.index.to_string();
        let mut count = request(&id, MovementKind::Adjustment, &self.sku, 0);
        count.count = Some(StockCount { units, index: u64::MAX });
        self.node.apply(common::movements(vec![count]));
    }

    fn decide(&mut self, accept: bool) {
        let through = self.node.state.data().drifts.last();
        let decision = ShopDecision { channel: "a".into(), through, accept, only: None };
        self.node.apply(Command::DecideAll(decision));
        self.rest();
    }

    /// Rests, and accepts the edits among orders. Any other question stays open.
    fn rest_and_confirm(&mut self) {
        self.rest();
        let all = self.node.state.data().drifts.by_listing.entries().iter();
        let estimated: Vec<u64> = all
            .filter(|(_, drift)| drift.edit.reason == Some(AskReason::Busy))
            .map(|(_, drift)| drift.number)
            .collect();
        for drift in estimated {
            self.node.apply(Command::Decide { drift, accept: true });
            self.rest();
        }
    }

    fn change(&mut self, step: ChangeStep) {
        self.node.apply(Command::Change { step, token: None });
    }

    /// Imports a count that confirms the stock, from this feed if there is one.
    fn import_count(&mut self, feed: Option<&str>) {
        let feed = feed.map(Into::into);
        self.change(ChangeStep::Begin(ChangeHeader { rows: 1, feed, ..ChangeHeader::default() }));
        let count = self.node.state.data().standing_count(&self.sku, "main");
        let seen = count.map_or(0, |count| count.index);
        let (id, sku, location) = ("1".into(), self.sku.clone(), "main".into());
        let row = CountedLevel { id, sku, location, difference: 0, seen, at: None };
        let rows = ChangeRows::Levels(vec![row]);
        self.change(ChangeStep::Piece { change: self.node.index, through: 1, rows });
    }

    /// Replaces the policy, and rests.
    fn follow(&mut self, policy: Policy) {
        self.node.apply(common::put_policies(vec![policy]));
        self.rest();
    }

    fn hold(&mut self, shop: usize, quantity: i64) -> Reply {
        let units = UnpaidLine { listing: None, sku: Some(self.sku.clone()), quantity };
        let cart = Cart { for_ms: DAY_MS, lines: vec![CartLine { units, is_backorder: false }] };
        let request = CheckoutRequest {
            at: self.node.now,
            step: CheckoutStep::Hold(self.node.index.to_string(), cart),
        };
        self.node.apply(Command::Checkout { channel: SHOPS[shop].into(), request }).0
    }

    /// The units that a shop's checkout would get.
    fn grantable(&mut self, shop: usize) -> i64 {
        let reply = self.hold(shop, 999);
        let Reply::Checkout(CheckoutVerdict::Refused(lacking)) = reply else { panic!("{reply:?}") };
        lacking[0].available
    }

    fn undo(&mut self) {
        let newest = *self.node.state.data().changes.by_id().keys().next_back().unwrap();
        self.change(ChangeStep::Undo(newest));
        self.rest();
    }

    fn available(&self) -> i64 {
        self.node.state.data().available(&self.sku, "main")
    }

    fn drifts(&self) -> Vec<(i64, Option<AskReason>)> {
        self.questions().iter().map(|question| (question.adjustment, question.reason)).collect()
    }

    /// The open questions, oldest first.
    fn questions(&self) -> Vec<Question> {
        let data = self.node.state.data();
        let all = data.drifts.by_listing.entries().iter();
        let mut all: Vec<_> = all.filter_map(|(id, _)| data.question(id)).collect();
        all.sort_by_key(|question| question.number);
        all
    }

    fn needs_count(&self) -> bool {
        let data = self.node.state.data();
        data.needs_count(&data.level(&self.sku, "main").unwrap())
    }

    /// Asserts that only the first shop shows `typed` until its drifts are rejected.
    #[track_caller]
    fn assert_kept(&mut self, typed: i64, units: i64, drifts: &[(i64, Option<AskReason>)]) {
        assert_eq!(
            (self.available(), self.shown(), &self.drifts()[..]),
            (units, [typed, units], drifts)
        );
        self.node.check().unwrap();
        self.decide(false);
        self.assert(units, &[]);
    }

    /// Asserts that the ledger and both shops have these units.
    #[track_caller]
    fn assert(&mut self, units: i64, drifts: &[(i64, Option<AskReason>)]) {
        assert_eq!(
            (self.available(), self.shown(), &self.drifts()[..]),
            (units, [units; 2], drifts)
        );
        self.node.check().unwrap();
    }
}

#[test]
fn an_accepted_edit_names_its_shop_and_can_be_undone() {
    for typed in [0, 9, 34] {
        let mut shops = Shops::new(Accept);
        shops.set(0, typed);
        shops.sync();
        assert_eq!(shops.shown(), [typed, typed.min(10)], "while it is judged");
        shops.rest();
        shops.assert(typed, &[]);
        assert_eq!(shops.node.movements.last().unwrap().channel.as_deref(), Some("a"));
        shops.undo();
        shops.assert(10, &[]);
    }
}

#[test]
fn an_edit_among_sales_is_asked_about_and_not_reverted() {
    for (typed, shown) in [(28, [28, 8]), (3, [3, 3])] {
        let mut shops = Shops::new(Accept);
        shops.sell(0, 2);
        shops.edit(0, typed);
        assert_eq!(shops.drifts(), [(typed - 8, Some(AskReason::Busy))]);
        assert_eq!((shops.available(), shops.shown()), (8, shown));
    }
}

// The reading shows the edit less the sale. The edit, the sale, its order and the reading come in every order.
#[test]
fn an_edit_during_a_sale_keeps_its_size() {
    for steps in ["espr", "esrp", "ersp", "sper", "srep", "serp", "srerp"] {
        for (seller, units) in [(0, 20), (0, -1), (0, -5), (1, 20), (1, -1), (1, -5)] {
            let mut shops = Shops::new(Accept);
            for step in steps.chars() {
                let shown = shops.shown()[0];
                match step {
                    'e' => shops.set(0, shown + units),
                    's' => shops.sell(seller, 2),
                    'p' => shops.poll(seller),
                    _ => shops.sync(),
                }
            }
            println!("{steps}, sold in {seller}, {units:+}");
            shops.rest_and_confirm();
            shops.assert(8 + units, &[]);
        }
    }
}

// An order without units looks like a cancelled one, which may have moved the shop's quantity. The edit was set back in silence.
#[test]
fn an_order_without_units_hides_no_earlier_edit() {
    for (typed, is_pending) in [(6, true), (14, true), (9, true), (6, false), (11, false)] {
        let mut shops = Shops::new(Accept);
        shops.set(0, typed);
        shops.sync();
        shops.node.now += 2 * SECOND_MS;
        let placed = shops.node.now;
        let mut order = image("cart", placed, &[("1", Some("P-0"), 0)]);
        let Fact::Image { traits, .. } = &mut order else { unreachable!() };
        *traits = state::order::OrderTraits { is_pending, placed, ..Default::default() }.boxed();
        shops.deliver(0, vec![order]);
        shops.rest();
        shops.assert(typed, &[]);
    }
}

#[test]
fn a_push_carries_a_raise_along() {
    let mut shops = Shops::new(Accept);
    shops.overwrite(0, 30);
    shops.sell(1, 1);
    shops.poll(1);
    shops.sync();
    assert_eq!(shops.shown(), [29, 9]);
    shops.set(0, 49);
    shops.rest_and_confirm();
    shops.assert(49, &[]);
}

// After the outage, the orders come before the reading, or with the poll that ends its wait.
#[test]
fn a_delivery_during_an_outage_is_not_lost_in_its_sales() {
    for (delivered, is_polled_first) in [(20, true), (20, false), (9, true), (9, false)] {
        let mut shops = Shops::new(Accept);
        shops.sell(0, 8);
        shops.node.now += 3_600 * SECOND_MS;
        shops.set(0, 2 + delivered);
        if !is_polled_first {
            shops.sync();
            shops.node.now += 30 * SECOND_MS;
        }
        shops.poll(0);
        shops.rest_and_confirm();
        shops.assert(2 + delivered, &[]);
    }
}

#[test]
fn only_an_earlier_order_replaces_an_accepted_edit() {
    let mut shops = Shops::new(Accept);
    shops.sell(0, 2);
    let late = std::mem::take(&mut shops.orders[0]);
    shops.edit(0, 5);
    shops.sell(0, 1);
    shops.poll(0);
    assert_eq!(shops.available(), 4);
    shops.deliver(0, late);
    shops.sync();
    assert_eq!(shops.available(), 4);
    shops.rest();
    shops.assert(4, &[]);
    shops.undo();
    shops.assert(7, &[]);
}

// Without a list of orders, each sale would pass for an edit.
#[test]
fn nothing_is_accepted_while_orders_cannot_be_read() {
    let mut shops = Shops::new(Accept);
    shops.sell(0, 4);
    shops.set(0, 6);
    shops.sync();
    shops.node.now += DAY_MS;
    shops.sync();
    assert_eq!((shops.available(), shops.shown()), (10, [6; 2]));
    shops.rest();
    shops.assert(6, &[]);
    assert!(!shops.needs_count(), "the order has explained the drift");
}

#[test]
fn the_same_number_in_two_shops_counts_once() {
    for (typed, is_reported) in [(30, true), (30, false), (4, true), (4, false), (0, true)] {
        let mut shops = Shops::new(Accept);
        shops.overwrite(1, typed);
        if is_reported {
            shops.set(1, typed);
        }
        shops.edit(0, typed);
        shops.assert(typed, &[]);
    }
}

#[test]
fn a_receipt_explains_only_a_surplus_of_its_size() {
    for (mode, is_asked) in [(Accept, false), (Ask, false), (Ask, true)] {
        let mut shops = Shops::new(mode);
        shops.set(0, 34);
        shops.sync();
        if is_asked {
            shops.rest();
        }
        shops.receive(24);
        shops.rest();
        shops.assert(34, &[]);
    }
    let mut shops = Shops::new(Accept);
    shops.set(0, 34);
    shops.sync();
    shops.receive(50);
    shops.rest();
    shops.assert(84, &[]);
}

// The second breakage would pass for a repetition of the first, although the shop was not set back in between.
#[test]
fn accepting_a_drift_keeps_an_earlier_edit_that_still_waits() {
    for mode in [Ask, Overwrite] {
        let mut shops = Shops::new(mode);
        for typed in [9, 8] {
            shops.set(0, typed);
            shops.sync();
            shops.node.now += 8 * SECOND_MS;
        }
        shops.poll(0);
        assert_eq!(shops.drifts(), [(-1, None)]);
        shops.decide(true);
        shops.decide(true);
        shops.assert(8, &[]);
    }
}

#[test]
fn a_barcode_is_never_on_sale() {
    let mut shops = Shops::new(Accept);
    shops.set(0, 40_123_455);
    shops.sync();
    assert_eq!(shops.shown(), [10; 2]);
    shops.rest();
    shops.decide(true);
    shops.assert(10, &[(40_123_445, Some(AskReason::Implausible))]);
    shops.edit(0, 12);
    shops.assert(12, &[]);
}

#[test]
fn an_echo_of_our_numbers_moves_no_stock() {
    // The app writes the number from before our push, or copies the other shop's before we do.
    for (echo, is_late) in [(10, true), (9, false)] {
        let mut shops = Shops::new(Accept);
        shops.sell(1, 1);
        shops.poll(1);
        if is_late {
            shops.rest();
        }
        shops.edit(0, echo);
        assert_eq!(shops.drifts(), [(if is_late { 1 } else { -1 }, Some(AskReason::Busy))]);
        shops.decide(false);
        shops.assert(9, &[]);
    }
}

// Each copy would deduct its sale a second time.
#[test]
fn successive_copies_on_a_busy_listing_are_questioned() {
    let mut shops = Shops::with(Accept, 1, 500);
    for is_copied in [false, false, false, true, true, true] {
        shops.sell(1, 1);
        shops.poll(1);
        if is_copied {
            shops.set(0, shops.shown()[1]);
        }
        shops.sync();
    }
    shops.rest();
    let asked: Vec<_> = shops.drifts().into_iter().map(|(_, reason)| reason).collect();
    assert_eq!((shops.available(), asked), (494, vec![Some(AskReason::Busy)]));
}

// The app writes back a number from before the delivery, which would lose all its units.
#[test]
fn an_old_number_of_a_busy_listing_is_an_echo() {
    let mut shops = Shops::with(Accept, 1, 500);
    for _ in 0..4 {
        shops.sell(1, 1);
        shops.poll(1);
        shops.sync();
    }
    shops.receive(2);
    shops.sync();
    shops.edit(0, 496);
    assert_eq!((shops.available(), shops.drifts()), (498, vec![(-2, Some(AskReason::Busy))]));
}

#[test]
fn a_loop_with_another_app_ends() {
    let mut shops = Shops::new(Accept);
    for _ in 0..6 {
        shops.edit(0, 15);
        shops.sell(0, 1);
        shops.rest();
        shops.node.now += 600 * SECOND_MS;
    }
    shops.assert(9, &[(5, Some(AskReason::Repeated))]);
}

#[test]
fn an_unreported_import_is_one_decision_and_one_change() {
    for typed in [25, 4] {
        let mut shops = Shops::with(Accept, 12, 10);
        shops.each(|shops| shops.overwrite(0, typed));
        shops.node.apply(Command::Reconcile { channel: "a".into(), unknown_for: 0 });
        shops.rest();
        assert_eq!(shops.drifts(), [(typed - 10, Some(AskReason::Many)); 12]);
        assert_eq!(shops.shown(), [typed.min(10); 2]);
        assert_eq!(shops.node.state.data().channels["a"].second_writer.seen_at, None);
        shops.decide(true);
        shops.each(|shops| shops.assert(typed, &[]));
        shops.undo();
        shops.each(|shops| assert_eq!(shops.available(), 10));
    }
}

// The push of a sale finds the first old quantity, long before the next check of all listings.
#[test]
fn a_restored_shop_creates_no_stock() {
    let mut shops = Shops::with(Accept, 4, 10);
    shops.each(|shops| shops.overwrite(0, 17));
    shops.sell(1, 1);
    shops.rest();
    shops.assert(9, &[(7, Some(AskReason::Many)); 4]);
    let mut typed = Shops::with(Accept, 12, 10);
    typed.each(|shops| shops.set(0, 17));
    typed.rest();
    typed.assert(17, &[]);
}

#[test]
fn a_listing_that_shows_a_part_is_asked_about() {
    let weights = [("a", 1), ("b", 1)];
    let mut capped = policy(Mode::Shared, &weights, &[]);
    capped.max = Each::All(5);
    for (policy, shown) in [(capped, 10), (policy(Mode::Split, &weights, &[]), 7)] {
        let mut shops = Shops::new(Accept);
        shops.follow(policy);
        shops.edit(0, 2);
        assert_eq!(shops.drifts(), [(-3, Some(AskReason::Partial))]);
        assert_eq!((shops.available(), shops.shown().iter().sum()), (10, shown));
        shops.node.check().unwrap();
        shops.decide(false);
        assert_eq!(shops.shown(), [5, 5]);
    }
}

#[test]
fn a_shelf_is_refilled_to_the_same_number_each_day() {
    let mut shops = Shops::new(Accept);
    for _ in 0..4 {
        shops.edit(0, 12);
        shops.assert(12, &[]);
        shops.sell(0, 12);
        shops.rest();
        shops.node.now += DAY_MS;
    }
}

#[test]
fn safety_stock_stays_on_top_of_any_typed_number_but_zero() {
    for is_written in [false, true] {
        let mut shops = Shops::new(Accept);
        let buffered = policy(Mode::Shared, &[("a", 1), ("b", 1)], &[("a", 2)]);
        shops.follow(buffered);
        for (typed, level) in [(0, 0), (20, 22), (5, 7)] {
            if is_written {
                shops.write(0, typed, state::command::WriteOrigin::Person);
            }
            shops.set(0, typed);
            shops.rest_and_confirm();
            assert_eq!((shops.available(), shops.shown()), (level, [typed, level]));
        }
    }
}

// The shop fell below the typed number, and a typed 0 left the safety stock for sale elsewhere.
#[test]
fn a_question_includes_the_safety_stock() {
    for (mode, sold, meanwhile) in [(Ask, 0, 0), (Accept, 2, 18)] {
        let mut shops = Shops::new(mode);
        let buffered = policy(Mode::Shared, &[("a", 1), ("b", 1)], &[("a", 2)]);
        shops.follow(buffered);
        shops.edit(0, 0);
        assert_eq!(shops.shown(), [0; 2]);
        shops.decide(true);
        shops.assert(0, &[]);
        shops.set(0, 20);
        if sold > 0 {
            shops.sell(0, sold);
        }
        shops.rest();
        assert_eq!(shops.shown(), [meanwhile, 0]);
        shops.decide(true);
        assert_eq!((shops.available(), shops.shown()), (22 - sold, [20 - sold, 22 - sold]));
    }
}

// The held units would return to sale when their buyer leaves.
#[test]
fn a_typed_zero_includes_the_holds_of_other_shops() {
    let mut shops = Shops::new(Accept);
    shops.hold(1, 2);
    shops.rest();
    assert_eq!(shops.shown()[0], 8);
    shops.set(0, 0);
    shops.rest_and_confirm();
    shops.assert(0, &[]);
}

#[test]
fn a_sale_that_is_deducted_twice_is_asked_about() {
    for is_polled_first in [false, true] {
        let mut shops = Shops::new(Accept);
        shops.sell(0, 2);
        if is_polled_first {
            shops.poll(0);
        }
        shops.edit(0, 6);
        assert_eq!(shops.drifts(), [(-2, Some(AskReason::Busy))]);
        assert_eq!((shops.available(), shops.shown()), (8, [6; 2]));
    }
}

#[test]
fn a_feed_overrules_every_answer_for_the_shop() {
    let mut shops = Shops::new(Accept);
    let settings = FeedSettings {
        source: FeedSource::Upload([0; 32]),
        every_ms: None,
        reading: String::new(),
        zeroes_missing: false,
        creates_skus: false,
        is_trusted: false,
        follows_private_redirects: false,
    };
    shops.change(ChangeStep::Feed("3pl".into(), FeedEvent::Put(settings)));
    shops.import_count(Some("3pl"));
    shops.edit(0, 30);
    shops.decide(true);
    shops.assert(10, &[(20, Some(AskReason::Managed))]);
    assert!(!shops.questions()[0].is_escalated);
    shops.edit(0, 4);
    shops.decide(true);
    assert_eq!((shops.available(), shops.shown()), (10, [4; 2]));
    assert_eq!(shops.questions()[0].if_accepted, None);
}

#[test]
fn a_number_that_is_typed_again_at_once_is_one_edit() {
    let mut shops = Shops::new(Ask);
    shops.set(0, 30);
    shops.sync();
    shops.edit(0, 30);
    shops.rest();
    shops.assert(10, &[(20, None)]);
    assert!(!shops.needs_count());
}

#[test]
fn withheld_units_return_with_the_shops_number_and_not_with_time() {
    let mut shops = Shops::new(Ask);
    shops.edit(0, 0);
    shops.node.now += 91 * DAY_MS;
    shops.rest();
    assert_eq!(shops.shown(), [0; 2]);
    shops.edit(0, 10);
    shops.assert(10, &[]);
}

// A checkout would sell broken goods, or refuse a delivery that its shop shows.
#[test]
fn checkouts_follow_edits_that_are_not_recorded_yet() {
    let mut shops = Shops::new(Ask);
    shops.edit(0, 5);
    assert_eq!(shops.grantable(0), 5);
    shops.set(0, 0);
    shops.sync();
    assert_eq!(shops.grantable(1), 0);

    let mut shops = Shops::new(Accept);
    shops.set(0, 34);
    shops.sync();
    assert_eq!([shops.grantable(0), shops.grantable(1)], [34, 10]);
    shops.node.apply(Command::RemoveChannel { channel: "b".into(), abandon: false });
    assert_eq!(shops.grantable(1), 0);
}

// The units would come off the count a second time.
#[test]
fn a_count_ends_the_withholding() {
    for units in [3, 7, 10] {
        let mut shops = Shops::new(Ask);
        shops.edit(0, 5);
        shops.count(units);
        shops.rest();
        shops.assert(units, &[]);
    }
}

// A push follows within a second, but the times show that the first sale was older than the edit.
#[test]
fn a_sale_with_an_exact_time_hides_a_part_of_an_edit() {
    let mut shops = Shops::with(Accept, 1, 500);
    shops.sell(1, 2);
    shops.sell(0, 2);
    shops.sync();
    shops.set(0, 528);
    shops.sell(0, 2);
    shops.sell(0, 2);
    shops.poll(1);
    shops.sync();
    shops.sell(0, 2);
    shops.rest_and_confirm();
    shops.assert(520, &[]);
}

// The push has read the shop before the sale, and has ended after it. Counting the sale as hidden would create its units.
#[test]
fn a_sale_during_the_push_that_finds_an_edit_hides_nothing() {
    // A push from 0 is absolute.
    let mut shops = Shops::with(Accept, 1, 500);
    shops.sell(1, 500);
    shops.rest();
    shops.receive(501);
    shops.overwrite(0, 40);
    let step = shops.node.intend("a", &shops.sku);
    let Some(PushStep::Push { quantity, revision, .. }) = step else { panic!("{step:?}") };
    shops.sell(0, 2);
    shops.overwrite(0, quantity);
    shops.node.now += 300;
    let followed = Settled::Followed { read: 40, quantity };
    shops.node.settle("a", shops.node.index, &shops.sku, revision, followed);
    shops.poll(0);
    shops.rest_and_confirm();
    assert_eq!(shops.available(), 539);
}

// The push of the accepted 120 finds the 125. Added to that raise, its surplus would offer 145.
#[test]
fn a_number_that_is_typed_before_an_answer_replaces_it() {
    for (typed, shop) in [(125, 0), (110, 0), (125, 1)] {
        let mut shops = Shops::with(Ask, 1, 100);
        shops.edit(0, 120);
        shops.overwrite(shop, typed);
        shops.decide(true);
        shops.sync();
        assert!(shops.shown().iter().all(|shown| *shown <= typed.max(120)), "{typed}, {shop}");
        shops.rest();
        let drift = shops.node.state.data().drifts.last();
        shops.node.apply(Command::Decide { drift, accept: true });
        assert_eq!(shops.available(), typed, "{shop}");
    }
}

impl Shops {
    /// Lets something happen in the first shop between the reading and the writing of its next push.
    fn during_push(&mut self, happen: impl FnOnce(&mut Self)) {
        let step = self.node.intend("a", &self.sku).unwrap();
        assert!(matches!(step, PushStep::Push { .. }), "{step:?}");
        let (intent, read) = (self.node.index, self.shown()[0]);
        happen(self);
        self.node.now += 300;
        let (revision, result) = self.stores[0].carry_out(&self.sku, &step, read);
        self.node.settle("a", intent, &self.sku, revision, result);
    }
}

// No later reading shows overwritten sales, so they looked like a hidden part of the receipt. Every shop offered two units too many.
#[test]
fn overwritten_sales_do_not_enlarge_an_edit() {
    let mut shops = Shops::of_kind("amazon", Accept, 1, 500);
    shops.set(0, 540);
    shops.sync();
    for expected in [539, 538] {
        shops.sell(1, 1);
        shops.poll(1);
        shops.during_push(|shops| shops.sell(0, 1));
        assert_eq!(shops.shown()[0], expected, "the push overwrites the sale");
    }
    (0..8).for_each(|_| shops.rest_and_confirm());
    shops.assert(536, &[]);
}

// A sale that passes for a breakage would come off twice, and a restock that passes for a receipt would create units.
#[test]
fn orders_that_cross_a_push_do_not_change_a_waiting_edit() {
    for (edit, ordered) in [(30, 2), (30, -2), (-5, 2), (-5, -2)] {
        let mut shops = Shops::with(Accept, 1, 502);
        shops.sell(0, 2);
        shops.rest();
        shops.set(0, 500 + edit);
        shops.sync();
        shops.node.now += 2 * SECOND_MS;
        shops.sell(1, 1);
        shops.poll(1);
        shops.during_push(|shops| {
            if ordered > 0 {
                return shops.sell(0, ordered);
            }
            let cancel = OrderChange::Cancel { restocks: true };
            shops.orders[0].extend(shops.stores[0].change(0, cancel, shops.node.now));
        });
        println!("edit {edit:+}, order {ordered:+}");
        shops.rest_and_confirm();
        shops.assert(499 + edit - ordered, &[]);
    }
}

// The restock opened again with the end of the push, and the next reading lacked it. So did the skipped one beside it.
#[test]
fn a_confirmed_restock_is_awaited_once_and_alone() {
    for mode in [Mode::Shared, Mode::Split] {
        for is_during_push in [true, false] {
            let mut shops = Shops::of_kind("shopify", Ask, 1, 40);
            shops.follow(policy(mode, &[("a", 1), ("b", 1)], &[]));
            (0..2).for_each(|_| shops.sell(0, 1));
            shops.rest();
            let cancel = |shops: &mut Shops, order: usize, restocks: bool| {
                let mut fact = shops.cancel(order, restocks);
                let Fact::Image { traits, .. } = &mut fact else { panic!("{fact:?}") };
                *traits = OrderTraits { is_restocked: restocks, ..Default::default() }.boxed();
                shops.deliver(0, vec![fact]);
            };
            if is_during_push {
                shops.receive(10);
                let step = shops.node.intend("a", &shops.sku).unwrap();
                let intent = shops.node.index;
                cancel(&mut shops, 0, true);
                let PushStep::Push { quantity, from, revision, .. } = step else { panic!() };
                shops.overwrite(0, quantity);
                let result = Settled::Followed { read: from + 1, quantity };
                shops.node.settle("a", intent, &shops.sku, revision, result);
            } else {
                cancel(&mut shops, 0, true);
                cancel(&mut shops, 1, false);
            }
            shops.wait();
            assert_eq!(shops.drifts(), [], "{mode:?}, {is_during_push}");
        }
    }
}

// The reading of 9 has both the sale and the restock. The restock stayed open, and the next reading lacked it.
#[test]
fn a_restock_that_a_reading_may_include_is_not_awaited() {
    let mut shops = Shops::of_kind("shopify", Ask, 1, 12);
    shops.sell(0, 2);
    shops.rest();
    shops.sell(0, 3);
    shops.poll(0);
    assert_eq!(shops.node.intend("a", &shops.sku), Some(PushStep::Observe));
    let intent = shops.node.index;
    let mut fact = shops.cancel(0, true);
    let Fact::Image { traits, .. } = &mut fact else { panic!("{fact:?}") };
    *traits = OrderTraits { is_restocked: true, ..Default::default() }.boxed();
    shops.deliver(0, vec![fact]);
    shops.node.settle("a", intent, &shops.sku, 0, Settled::Observed(9));
    shops.rest();
    shops.assert(9, &[]);
}

impl Shops {
    /// Begins a push of this difference from 10 units in the first shop, which does not add it yet. Returns its revision too.
    fn stalled(edits: EditMode, units: i64) -> (Self, u64) {
        let mut shops = Self::new(edits);
        shops.change_elsewhere(units);
        let step = shops.node.intend("a", &shops.sku);
        let Some(PushStep::Push { revision, is_relative, .. }) = step else { panic!("{step:?}") };
        assert!(is_relative);
        (shops, revision)
    }

    /// Begins the push that is due in the first shop, and returns its revision.
    fn stall(&mut self) -> u64 {
        let step = self.node.intend("a", &self.sku);
        let Some(PushStep::Push { revision, .. }) = step else { panic!("{step:?}") };
        revision
    }

    /// Receives units, or sells them in the second shop.
    fn change_elsewhere(&mut self, units: i64) {
        if units > 0 {
            self.receive(units);
        } else if units != 0 {
            self.sell(1, -units);
            self.poll(1);
        }
    }

    /// Cancels an order of the first shop, and returns its webhook.
    fn cancel(&mut self, order: usize, restocks: bool) -> Fact {
        self.stores[0].change(order, OrderChange::Cancel { restocks }, self.node.now).unwrap()
    }

    /// Cancels the first shop's first order. Returns its webhook, which states the restock.
    fn restock_first_order(&mut self) -> Fact {
        let mut fact = self.cancel(0, true);
        let Fact::Image { traits, .. } = &mut fact else { panic!("{fact:?}") };
        traits.get_or_insert_default().is_restocked = true;
        fact
    }

    /// Ends a stalled push with a reading.
    fn give_up(&mut self, revision: u64) {
        self.node.settle("a", revision, &self.sku, revision, Settled::Observed(self.shown()[0]));
        self.sync();
    }

    /// Adds units in the first shop, whose negative quantities read as 0.
    fn add(&mut self, units: i64) {
        self.edit(0, (self.shown()[0] + units).max(0));
        self.rest();
    }
}

// A difference is not idempotent. If the shop adds it after the push that replaced it, that must not pass for an edit.
#[test]
fn a_difference_that_lands_late_needs_no_person() {
    for (mode, rests) in [(Accept, 0), (Accept, 4), (Ask, 0), (Ask, 4)] {
        for (units, later) in [(24, 0), (24, -1), (24, -34), (-3, 0), (-3, 2), (-7, 0), (-3, -7)] {
            println!("{mode:?}, {rests} rests: {units:+}, then {later:+}");
            let (mut shops, revision) = Shops::stalled(mode, units);
            shops.give_up(revision);
            shops.change_elsewhere(later);
            shops.sync();
            (0..rests).for_each(|_| shops.rest());
            shops.add(units);
            shops.assert(10 + units + later, &[]);
        }
    }
}

// The reading shows both, but the sale passes for an overwritten one. The restock must not be expected a second time.
#[test]
fn a_crossed_sale_that_is_cancelled_during_a_reading_is_no_edit() {
    let mut shops = Shops::with(Ask, 1, 0);
    shops.receive(10);
    shops.sync();
    shops.sell(0, 3);
    shops.poll(0);
    assert_eq!(shops.node.intend("a", &shops.sku), Some(PushStep::Observe));
    let intent = shops.node.index;
    shops.node.now += 3 * SECOND_MS;
    let cancelled = shops.restock_first_order();
    shops.deliver(0, vec![cancelled]);
    shops.node.settle("a", intent, &shops.sku, 0, Settled::Observed(10));
    shops.rest();
    shops.assert(10, &[]);
}

// The restock would be expected again after its order, and its unit would then be missing.
#[test]
fn a_rejected_surplus_may_be_a_restock() {
    let mut shops = Shops::new(Ask);
    shops.sell(0, 1);
    shops.rest();
    let cancelled = shops.restock_first_order();
    shops.node.now += 2 * SECOND_MS;
    shops.set(0, 10);
    shops.sync();
    let drift = shops.questions()[0].number;
    shops.node.apply(Command::Decide { drift, accept: false });
    shops.deliver(0, vec![cancelled]);
    shops.rest();
    shops.assert(10, &[]);
}

// A broken unit would go back on sale without a question.
#[test]
fn a_smaller_decrease_among_orders_is_no_lost_difference() {
    let (mut shops, revision) = Shops::stalled(Ask, -3);
    shops.give_up(revision);
    shops.sell(0, 1);
    shops.poll(0);
    shops.sync();
    shops.add(-1);
    assert_eq!((shops.shown(), shops.drifts()), ([5, 5], vec![(-1, None)]));
}

// A push overwrites a sale, whose order then explains one of the three units. Only that unit may follow.
#[test]
fn a_late_difference_is_recognised_beside_an_overwritten_sale() {
    let (mut shops, revision) = Shops::stalled(Ask, -3);
    shops.give_up(revision);
    shops.sell(0, 1);
    shops.set(0, 4);
    shops.rest();
    shops.assert(6, &[]);
    shops.add(-2);
    assert_eq!(shops.shown(), [4, 4]);
}

// A sale passes for the lost push at first. The reading before the next push shows that only one of them happened.
#[test]
fn the_reading_of_a_second_lost_push_counts_for_the_first() {
    let (mut shops, first) = Shops::stalled(Ask, -1);
    shops.sell(0, 1);
    shops.poll(0);
    shops.node.settle("a", first, &shops.sku, first, Settled::Observed(9));
    shops.change_elsewhere(-2);
    let step = shops.node.intend("a", &shops.sku);
    let Some(PushStep::Push { from: 8, quantity: 6, revision, .. }) = step else {
        panic!("{step:?}")
    };
    shops.overwrite(0, 6);
    let intent = (shops.node.epoch("a"), revision);
    let mut report = common::settle("a", intent, &shops.sku, revision, Settled::Observed(6));
    let Command::Settle { outcomes, .. } = &mut report else { panic!("{report:?}") };
    let result = Settled::Adapted { read: 9, quantity: 6 };
    outcomes.insert(0, Outcome { result, ..outcomes[0].clone() });
    shops.node.apply(report);
    shops.add(-1);
    shops.assert(6, &[]);
}

// For half an hour after an unanswered push, every number that it spanned was set back without a question.
#[test]
fn only_the_quantity_of_a_lost_push_passes_for_it() {
    for typed in [10, 20, 33] {
        let (mut shops, revision) = Shops::stalled(Ask, 24);
        shops.give_up(revision);
        (0..4).for_each(|_| shops.rest());
        shops.edit(0, typed);
        assert_eq!((shops.shown(), shops.drifts()), ([typed; 2], vec![(typed - 34, None)]));
    }
}

// The raise was applied, and two units were sold. That looks like one sale without the raise.
#[test]
fn an_unanswered_raise_is_not_repeated_over_sales() {
    let (mut shops, revision) = Shops::stalled(Ask, 1);
    shops.overwrite(0, 11);
    shops.sell(0, 2);
    shops.give_up(revision);
    assert_eq!(shops.shown()[0], 9);
    shops.rest();
    shops.assert(9, &[]);
}

// The lost push would leave at most 7, so it must not hide a decrease from 27.
#[test]
fn a_lost_push_explains_no_fall_above_its_quantities() {
    for typed in [25, 9] {
        let (mut shops, revision) = Shops::stalled(Ask, -3);
        shops.give_up(revision);
        shops.receive(20);
        shops.sync();
        shops.edit(0, typed);
        assert_eq!((shops.shown(), shops.drifts()), ([typed; 2], vec![(typed - 27, None)]));
    }
}

// The last reading of an unanswered push finds a sale, which may as well be that push.
#[test]
fn doubtful_units_outlast_their_push() {
    let (mut shops, revision) = Shops::stalled(Ask, -3);
    shops.give_up(revision);
    shops.receive(3);
    shops.sync();
    shops.sell(0, 2);
    shops.node.now += 21 * SECOND_MS;
    shops.node.apply(Command::Tick);
    shops.sync();
    assert_eq!(shops.shown()[0], 8);
    shops.rest();
    shops.assert(8, &[]);
}

// The second number replaced the first, and only its last 5 units were accepted.
#[test]
fn a_surplus_includes_one_that_was_not_set_back_yet() {
    let mut shops = Shops::of_kind("shopify", Ask, 1, 100);
    shops.set(0, 120);
    shops.step(0, "P-0");
    shops.overwrite(0, 125);
    shops.rest();
    assert_eq!(shops.drifts(), [(25, None)]);
    shops.decide(true);
    shops.assert(125, &[]);
}

// The lowering that is due must not pass for the old surplus.
#[test]
fn a_surplus_excludes_one_that_was_set_back() {
    let mut shops = Shops::of_kind("shopify", Ask, 1, 10);
    shops.edit(0, 13);
    shops.change_elsewhere(-2);
    shops.set(0, 18);
    shops.rest();
    assert_eq!(shops.drifts(), [(8, None)]);
}

// The order follows a push that could have overwritten it, so only its time tells that the reading has found it.
#[test]
fn the_first_order_of_a_fast_clock_explains_its_reading() {
    let mut shops = Shops::with(Ask, 1, 0);
    shops.receive(10);
    shops.sync();
    let order = shops.stores[0].sell(&shops.sku, 1, shops.node.now + 7 * SECOND_MS);
    shops.set(0, 9);
    shops.sync();
    shops.node.now += 1_400;
    shops.deliver(0, vec![order]);
    shops.rest();
    shops.assert(9, &[]);
}

// The restock would end a part of the decrease, and its order would then put the same units on sale again.
#[test]
fn a_restock_just_after_a_decrease_leaves_it_whole() {
    let mut shops = Shops::of_kind("shopify", Ask, 1, 12);
    shops.sell(0, 2);
    shops.rest();
    shops.set(0, 6);
    shops.sync();
    let cancelled = shops.restock_first_order();
    shops.set(0, 8);
    shops.sync();
    shops.deliver(0, vec![cancelled]);
    while shops.step(1, "P-0") {}
    assert_eq!(shops.shown()[1], 8);
}

// An absolute raise from 0 would overwrite the payment.
#[test]
fn a_listing_with_an_unpaid_order_is_raised_by_a_difference() {
    let mut shops = Shops::with(Ask, 1, 1);
    shops.change_elsewhere(-1);
    shops.sync();
    let lines = vec![UnpaidLine { listing: None, sku: Some(shops.sku.clone()), quantity: 1 }];
    let order = UnpaidOrder { order: "1".into(), version: shops.node.now, for_ms: DAY_MS, lines };
    shops.deliver(0, vec![Fact::Held(order)]);
    shops.sync();
    shops.receive(5);
    let step = shops.node.intend("a", &shops.sku);
    assert!(matches!(step, Some(PushStep::Push { from: 0, is_relative: true, .. })), "{step:?}");
}

// The second push would pass for the first, whose units would be withheld when it lands.
#[test]
fn a_later_lost_push_does_not_pass_for_a_lost_difference() {
    let (mut shops, revision) = Shops::stalled(Ask, -3);
    shops.give_up(revision);
    shops.change_elsewhere(-3);
    let revision = shops.stall();
    shops.overwrite(0, 4);
    shops.give_up(revision);
    shops.add(-3);
    shops.assert(4, &[]);
}

// The raise counted as applied, so the restock's units seemed to be missing.
#[test]
fn a_restock_may_pass_for_a_lost_raise() {
    let mut shops = Shops::new(Ask);
    shops.sell(0, 1);
    shops.rest();
    shops.receive(1);
    let revision = shops.stall();
    let cancelled = shops.restock_first_order();
    shops.give_up(revision);
    shops.deliver(0, vec![cancelled]);
    shops.rest();
    shops.assert(11, &[]);
}

// The reading is above the lost quantity, so it looks like an edit until the restock's order arrives.
#[test]
fn a_restock_may_land_on_a_lost_lowering() {
    for (is_earlier, drifts) in [(true, vec![]), (false, vec![(-2, None)])] {
        let mut shops = Shops::of_kind("amazon", Ask, 1, 11);
        shops.sell(0, 1);
        shops.rest();
        shops.change_elsewhere(-3);
        let revision = shops.stall();
        let earlier = is_earlier.then(|| shops.restock_first_order());
        shops.overwrite(0, 8);
        shops.give_up(revision);
        shops.node.now += 3 * SECOND_MS;
        let cancelled = earlier.unwrap_or_else(|| shops.restock_first_order());
        shops.deliver(0, vec![cancelled]);
        shops.wait();
        assert_eq!((shops.shown(), shops.drifts()), ([if is_earlier { 8 } else { 6 }; 2], drifts));
    }
}

// The order has passed for a typed decrease. When it moves to another location, that unit is as old as its reading.
#[test]
fn a_new_sale_does_not_explain_the_units_of_an_order_that_has_moved() {
    let terms =
        ReadingTerms { timeout_ms: DAY_MS, is_first: false, has_writer: false, late_by: Some(0) };
    let at = |seconds: u64| START + seconds * SECOND_MS;
    let mut listing = Listing::default();
    listing.observe(10, 0, terms, Stamp { index: 1, now: at(0) });
    listing.moved(-1, Some(at(1)), at(2));
    listing.request(Stamp { index: 2, now: at(3) });
    listing.observe(9, 2, terms, Stamp { index: 3, now: at(4) });
    listing.retract_sale(1, Some(at(1)), Some(at(2)), terms, at(10));
    listing.moved(-1, Some(at(11)), at(12));
    assert_eq!((listing.missing(), listing.range.open().sold), (1, 1));
}

// The units of the first push still wait for a poll when the second one is lost.
#[test]
fn a_late_difference_is_recognised_after_the_next_is_lost() {
    for (added, drifts) in [(-3, vec![]), (-2, vec![(-2, None)])] {
        let (mut shops, revision) = Shops::stalled(Ask, -3);
        shops.give_up(revision);
        shops.rest();
        shops.set(0, 7 + added);
        shops.sync();
        shops.change_elsewhere(-1);
        let revision = shops.stall();
        shops.overwrite(0, 6 + added);
        shops.give_up(revision);
        shops.rest();
        assert_eq!(shops.drifts(), drifts);
    }
}

// The second push never lands, but accounts for a part of the first one's units.
#[test]
fn a_late_difference_is_recognised_beside_a_lost_quantity() {
    let (mut shops, revision) = Shops::stalled(Ask, -4);
    shops.give_up(revision);
    shops.change_elsewhere(-1);
    let revision = shops.stall();
    shops.overwrite(0, 2);
    shops.give_up(revision);
    shops.rest();
    shops.assert(5, &[]);
}

// The next owner knows nothing of the call.
#[test]
fn a_late_difference_is_recognised_in_a_new_epoch() {
    let (mut shops, _) = Shops::stalled(Accept, -3);
    shops.node.now += 120 * SECOND_MS;
    shops.node.apply(Command::Claim { channel: "a".into(), node: 2 });
    shops.rest();
    shops.add(-3);
    shops.assert(7, &[]);
}

// The push would count as applied, and its units would be withheld when it lands.
#[test]
fn a_sale_of_the_same_size_does_not_pass_for_a_lost_difference() {
    let (mut shops, revision) = Shops::stalled(Accept, -3);
    shops.sell(0, 3);
    shops.give_up(revision);
    shops.rest();
    shops.add(-3);
    shops.assert(4, &[]);
}

// Broken goods would go back on sale without a question.
#[test]
fn a_lost_difference_explains_only_its_own_units_once() {
    for (landed, edit) in [("at once", -3), ("late", -3), ("never", -2), ("never", -4)] {
        let (mut shops, revision) = Shops::stalled(Accept, -3);
        if landed == "at once" {
            shops.overwrite(0, 7);
        }
        shops.give_up(revision);
        shops.add(if landed == "late" { -3 } else { 0 });
        shops.add(edit);
        assert_eq!(shops.drifts(), [(edit, Some(AskReason::Busy))], "{landed}");
    }
}

// A slow batch sets its old quantity after the product has sold out.
#[test]
fn a_quantity_that_lands_late_needs_no_person() {
    for rests in [0, 4] {
        let (mut shops, revision) = Shops::stalled(Overwrite, 2);
        shops.give_up(revision);
        shops.change_elsewhere(-12);
        shops.sync();
        (0..rests).for_each(|_| shops.rest());
        shops.edit(0, 12);
        shops.assert(0, &[]);
    }
}

// The first order explains the reading that the second sale has lowered, so the second one stands for the hidden sale.
#[test]
fn a_hidden_sale_may_explain_a_later_reading() {
    for is_polled in [false, true] {
        let mut shops = Shops::with(Accept, 1, 500);
        shops.set(1, 530);
        shops.sell(1, 2);
        shops.sync();
        if is_polled {
            shops.poll(1);
        }
        shops.sell(1, 2);
        shops.set(1, 526);
        shops.sell(0, 2);
        shops.rest_and_confirm();
        shops.assert(524, &[]);
    }
}

// The sale and the restock cancel out in the next reading. Taking that sale for a part of the edit would create its units.
#[test]
fn a_sale_that_a_restock_hides_is_no_part_of_an_edit() {
    for (units, is_sale_first) in [(1, false), (2, false), (1, true), (2, true)] {
        let mut shops = Shops::with(Accept, 1, 500);
        shops.sell(0, units);
        shops.rest();
        shops.set(0, 530);
        shops.sync();
        shops.node.now += 3 * SECOND_MS;
        shops.sell(0, units);
        let cancelled = shops.cancel(0, true);
        let mut reports = [vec![cancelled], std::mem::take(&mut shops.orders[0])];
        reports.rotate_left(usize::from(is_sale_first));
        for facts in reports {
            shops.deliver(0, facts);
            shops.sync();
        }
        shops.rest_and_confirm();
        shops.assert(530, &[]);
    }
}

// A sale from before the edit cannot be hidden by a later restock. Counting it so would lose its units.
#[test]
fn a_skipped_restock_leaves_an_older_sale_in_the_edit() {
    let mut shops = Shops::with(Accept, 1, 500);
    shops.sell(0, 1);
    shops.rest();
    shops.sell(0, 2);
    shops.node.now += 3 * SECOND_MS;
    shops.set(0, 527);
    shops.sync();
    shops.poll(0);
    shops.sync();
    // Any sooner, the reading of the edit could include the restock.
    shops.node.now += 3 * SECOND_MS;
    let cancelled = shops.cancel(0, false);
    shops.deliver(0, vec![cancelled]);
    shops.rest_and_confirm();
    shops.assert(528, &[]);
}

// The second sale leaves the number that was about to be pushed. That looked like an echo, and the doubt passed to the edit.
#[test]
fn equal_sales_in_both_shops_are_no_echo() {
    let mut shops = Shops::with(Accept, 1, 500);
    shops.set(0, 468);
    shops.sync();
    shops.sell(1, 2);
    shops.poll(1);
    shops.sell(0, 2);
    shops.rest_and_confirm();
    shops.assert(464, &[]);
}

// The shop shows the same in both cases. An order in the trash frees its units without a restock, and must raise no alarm.
#[test]
fn a_certain_restock_that_no_reading_shows_is_an_edit() {
    for is_restocked in [true, false] {
        let mut shops = Shops::new(Accept);
        shops.sell(0, 2);
        shops.rest();
        let mut cancelled = shops.cancel(0, false);
        let Fact::Image { traits, .. } = &mut cancelled else { unreachable!() };
        *traits = OrderTraits { is_restocked, ..Default::default() }.boxed();
        shops.deliver(0, vec![cancelled]);
        shops.rest();
        assert_eq!(shops.shown(), [if is_restocked { 8 } else { 10 }; 2]);
    }
}

// The reading that finds a shop's own sale again would look like a copy of the other shop's sale.
#[test]
fn equal_sales_after_an_edit_are_no_copy() {
    let mut shops = Shops::with(Accept, 1, 500);
    shops.set(1, 468);
    shops.sync();
    shops.sell(1, 2);
    shops.sell(0, 2);
    shops.poll(1);
    shops.set(0, 466);
    shops.rest_and_confirm();
    shops.assert(464, &[]);
}

// Another app copies the other shop's number. Taken for this shop's own sale, its units would come off twice without a question.
#[test]
fn a_copied_sale_after_an_edit_is_questioned() {
    for (own, other) in [(2, 5), (5, 2)] {
        let mut shops = Shops::with(Accept, 1, 500);
        shops.set(1, 468);
        shops.sync();
        shops.sell(1, own);
        shops.sell(0, other);
        shops.poll(1);
        shops.set(0, 468 - other);
        shops.set(1, 468 - other);
        shops.rest();
        let drift = (own - other - 32, Some(AskReason::Busy));
        assert_eq!((shops.available(), shops.drifts()), (493, vec![drift]));
    }
}

proptest! {
    #![proptest_config(cases(60))]

    // Each round has one edit among sales, polls and pushes. Its size is none that these sales could hide or copy.
    #[test]
    fn the_ledger_follows_the_shelf(
        rounds in proptest::collection::vec(
            (proptest::collection::vec((0..4, 0..2usize), 0..12), 0..12usize, 0..2usize, prop_oneof![-60..-30i64, 30..60i64]),
            1..4,
        ),
    ) {
        let (mut shops, mut shelf) = (Shops::with(Accept, 1, 500), 500);
        for (mut steps, at, edited, units) in rounds {
            steps.insert(at.min(steps.len()), (4, edited));
            for (step, shop) in steps {
                let shown = shops.shown()[shop];
                match step {
                    0 => { shops.sell(shop, 2); shelf -= 2; }
                    1 => shops.poll(shop),
                    2 => shops.sync(),
                    3 => shops.set(shop, shown),
                    _ => { shops.set(shop, shown + units); shelf += units; }
                }
            }
            shops.rest_and_confirm();
            shops.assert(shelf, &[]);
            shops.node.now += 2 * DAY_MS;
        }
    }
}

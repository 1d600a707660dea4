//! Promise: late, lost, repeated and reordered events blame neither a person nor another program. Real edits and a real
//! second writer are still reported.

use memory_shop::{MemoryShop, OrderChange};
use proptest::prelude::*;
use state::allocation::Mode;
use state::channel::Definition;
use state::command::reply::PushStep;
use state::command::{Command, Fact, Settled};
use state::ledger::MovementKind;
use state::limits::SECOND_MS;
use state::order::OrderId;
use state::sync::drift::ShopDecision;
use state::sync::edits::EditMode;

use crate::common::told::drifts;
use crate::common::{self, Node, cases, policy, request};

const KINDS: [&str; 6] = ["amazon", "ebay", "generic", "shopify", "walmart", "woocommerce"];
const SHOP: &str = "shop";
const OPENING: i64 = 500;

#[derive(Clone, Copy, Debug)]
enum Event {
    Sell(i64),
    Cancel {
        order: usize,
        restocks: bool,
    },
    /// One of several units is taken out of an order, and is on sale again.
    Reduce(usize),
    Ship(usize),
    Return(usize),
    /// Any webhook that was ever sent arrives, counted from the newest.
    Hear(usize),
    Adjust(i64),
    /// The next step of a push or reading: its intent, its call, or its outcome.
    Step {
        is_answered: bool,
    },
    Reconcile,
    Poll,
    Wait(u64),
}

fn event() -> impl Strategy<Value = Event> {
    let order = || 0..3usize;
    prop_oneof![
        4 => (1..4i64).prop_map(Event::Sell),
        2 => (order(), any::<bool>()).prop_map(|(order, restocks)| Event::Cancel { order, restocks }),
        1 => order().prop_map(Event::Reduce),
        2 => order().prop_map(Event::Ship),
        1 => order().prop_map(Event::Return),
        5 => (0..5usize).prop_map(Event::Hear),
        2 => prop_oneof![-3..0i64, 1..4i64].prop_map(Event::Adjust),
        16 => proptest::bool::weighted(0.9).prop_map(|is_answered| Event::Step { is_answered }),
        2 => Just(Event::Reconcile),
        1 => Just(Event::Poll),
        1 => (1..30u64).prop_map(Event::Wait),
    ]
}

/// A push or reading that is under way, with the index of its intent.
enum Call {
    Intended(u64, PushStep),
    Made { intent: u64, revision: u64, result: Settled },
}

/// A shop and the node that syncs it. Events concern the SKU `sku`.
struct World {
    node: Node,
    kind: &'static str,
    sku: String,
    skus: Vec<String>,
    shop: MemoryShop,
    webhooks: Vec<Fact>,
    call: Option<Call>,
    /// True once a question has outlasted its wait for orders.
    was_asked: bool,
    /// Units that left an order before the node had heard of it. No event reports their sale or their restock, so either may
    /// look like an edit.
    unreported: i64,
}

impl World {
    fn new(kind: &'static str, skus: usize) -> Self {
        let node = Node::started();
        let (sku, webhooks, call) = Default::default();
        let shop = MemoryShop::new(kind == "shopify");
        let mut world = Self {
            node,
            kind,
            sku,
            skus: Vec::new(),
            shop,
            webhooks,
            call,
            was_asked: false,
            unreported: 0,
        };
        let definition = Definition::new(kind, "main");
        world.node.put_channel(SHOP, definition);
        world.node.claim(SHOP);
        for sku in (0..skus).map(|n| format!("P-{n}")) {
            world.node.receive(&sku, &sku, OPENING);
            world.node.apply(common::map(&sku, &[SHOP]));
            world.skus.push(sku);
        }
        world.sync();
        world
    }

    fn accepting_edits(kind: &'static str) -> Self {
        let mut world = Self::new(kind, 1);
        let definition = Definition { edits: EditMode::Accept, ..Definition::new(kind, "main") };
        world.node.put_channel(SHOP, definition);
        world
    }

    fn each(&mut self, mut act: impl FnMut(&mut Self)) {
        for sku in self.skus.clone() {
            self.sku = sku;
            act(self);
        }
    }

    /// Changes an order, counted from the newest.
    fn change(&mut self, order: usize, change: OrderChange) {
        let Some(id) = self.shop.orders().len().checked_sub(order + 1) else { return };
        let is_reduced = matches!(change, OrderChange::Reduce);
        let Some(webhook) = self.shop.change(id, change, self.node.now) else { return };
        if let Fact::Image { order, .. } = &webhook {
            let is_known =
                self.node.state.data().orders.get(&OrderId::new(SHOP, order.as_str())).is_some();
            self.unreported += i64::from(is_reduced && !is_known);
        }
        self.webhooks.push(webhook);
    }

    fn happens(&mut self, event: Event) {
        self.node.now += 100;
        let resells = self.kind == "walmart";
        match event {
            Event::Sell(units) => {
                self.webhooks.push(self.shop.sell(&self.sku, units, self.node.now));
            }
            Event::Cancel { order, restocks } => {
                self.change(order, OrderChange::Cancel { restocks });
            }
            Event::Reduce(order) => self.change(order, OrderChange::Reduce),
            Event::Ship(order) => self.change(order, OrderChange::Ship { resells }),
            Event::Return(order) => self.change(order, OrderChange::Return),
            Event::Hear(n) => {
                self.node
                    .deliver(SHOP, self.webhooks.iter().nth_back(n).cloned().into_iter().collect());
            }
            Event::Adjust(units) => {
                let id = format!("adjustment {}", self.node.index);
                let adjustment = request(&id, MovementKind::Adjustment, &self.sku, units);
                self.node.apply(common::movements(vec![adjustment]));
            }
            Event::Step { is_answered } => drop(self.step(is_answered)),
            Event::Reconcile => self.each(|world| {
                world
                    .node
                    .apply(Command::Read { channel: SHOP.into(), listing: world.sku.clone() });
            }),
            Event::Poll => {
                let images = self.shop.snapshots();
                self.node
                    .deliver(SHOP, images.chain([Fact::Looked { began: self.node.now }]).collect());
            }
            Event::Wait(seconds) => {
                self.sync();
                self.node.now += seconds * SECOND_MS;
            }
        }
        let mut questions = self.node.state.data().drifts.of_shop(SHOP);
        self.was_asked |= questions.any(|(_, drift)| drift.edit.units.abs() > self.unreported);
    }

    /// Returns false if nothing is due.
    fn step(&mut self, is_answered: bool) -> bool {
        let epoch = self.node.epoch(SHOP);
        match self.call.take() {
            None => {
                let step = self.node.intend(SHOP, &self.sku);
                self.call = step.map(|step| Call::Intended(self.node.index, step));
                return self.call.is_some();
            }
            Some(Call::Intended(intent, step)) => {
                let (revision, result) = self.make_call(&step, is_answered);
                self.call = Some(Call::Made { intent, revision, result });
            }
            Some(Call::Made { intent, revision, result }) => {
                let settle = common::settle(SHOP, (epoch, intent), &self.sku, revision, result);
                // Polls list every order here, so the count reports no purchase beyond them.
                self.node.apply(crate::evidence::with_sold(settle, 0));
            }
        }
        true
    }

    fn make_call(&mut self, step: &PushStep, is_answered: bool) -> (u64, Settled) {
        let (revision, result) = self.shop.carry_out(&self.sku, step, self.shop.shows(&self.sku));
        // After a lost response, the client reads the listing.
        (revision, if is_answered { result } else { Settled::Observed(self.shop.shows(&self.sku)) })
    }

    fn sync(&mut self) {
        self.each(|world| assert!((0..60).any(|_| !world.step(true)), "the pushes never end"));
    }

    fn read(&mut self) {
        self.happens(Event::Reconcile);
        self.sync();
    }

    /// Polls, pushes and reads until the wait of every difference has ended.
    fn rest(&mut self) {
        for seconds in [9, 200, 3_400, 3_700] {
            self.happens(Event::Wait(seconds));
            self.happens(Event::Poll);
            if seconds > 200 {
                self.read();
            }
        }
    }

    fn has_writer(&self) -> bool {
        self.node.state.data().channels[SHOP].second_writer.seen_at.is_some()
    }

    fn drifts(&self) -> Vec<i64> {
        self.node
            .state
            .data()
            .drifts
            .by_listing
            .entries()
            .iter()
            .map(|(_, drift)| drift.units)
            .collect()
    }

    /// Also fails for a question that has gone again. A surplus may be listed while it waits for its restock.
    #[track_caller]
    fn assert_no_alarm(&self) {
        let data = self.node.state.data();
        assert!(!self.was_asked, "{}: {}", self.kind, drifts(data));
        assert!(!self.has_writer(), "{}", self.kind);
    }
}

proptest! {
    #![proptest_config(cases(200))]

    #[test]
    fn only_an_edit_is_a_drift(
        kind in proptest::sample::select(&KINDS[..]),
        mode in proptest::sample::select(vec![Mode::Shared, Mode::Split]),
        events in proptest::collection::vec(event(), 0..80),
        edit in prop_oneof![Just(-1), Just(1)],
    ) {
        let mut world = World::new(kind, 1);
        world.node.apply(common::put_policies(vec![policy(mode, &[(SHOP, 1)], &[])]));
        for event in events {
            world.happens(event);
            world.assert_no_alarm();
        }
        world.rest();
        world.assert_no_alarm();
        if world.unreported > 0 {
            let decision = ShopDecision { channel: SHOP.into(), through: u64::MAX, accept: false, only: None };
            world.node.apply(Command::DecideAll(decision));
            world.sync();
        }
        prop_assert_eq!(world.drifts(), [0; 0]);
        prop_assert_eq!(world.shop.shows(&world.sku), world.node.state.data().available("P-0", "main"));
        world.rest();
        world.shop.add(&world.sku, edit);
        world.read();
        world.rest();
        prop_assert_eq!(world.drifts(), [edit]);
        world.node.check().map_err(TestCaseError::fail)?;
    }

    #[test]
    fn orders_are_never_accepted_as_edits(
        kind in proptest::sample::select(&KINDS[..]),
        events in proptest::collection::vec(event(), 0..80),
    ) {
        let mut world = World::accepting_edits(kind);
        for event in events {
            world.happens(event);
        }
        world.rest();
        prop_assert!(world.node.state.data().changes.by_id().is_empty());
    }
}

// The order's first snapshot is newer than the reading that found its unit missing. Only its creation time connects the two.
#[test]
fn a_sale_that_is_first_listed_as_shipped_is_no_edit() {
    for kind in KINDS {
        let mut world = World::accepting_edits(kind);
        let sale = [Event::Reconcile, Event::Sell(1), Event::Wait(10), Event::Ship(0)];
        for event in sale.into_iter().chain([Event::Adjust(1)]) {
            world.happens(event);
        }
        world.rest();
        world.assert_no_alarm();
        assert_eq!(world.node.state.data().available("P-0", "main"), OPENING, "{kind}");
        assert_eq!(world.shop.shows(&world.sku), OPENING, "{kind}");
    }
}

// The order looks later than the reading that found its unit missing, and the push might have overwritten it.
#[test]
fn a_clock_that_is_ahead_causes_no_question() {
    for ahead in [500, 8_000, 90_000] {
        let mut world = World::new("amazon", 1);
        for late in [600, 100_000] {
            world.happens(Event::Adjust(-1));
            let sale = world.shop.sell(&world.sku, 1, world.node.now + ahead);
            world.sync();
            world.node.now += late / 2;
            world.happens(Event::Adjust(-1));
            world.sync();
            world.node.now += late / 2 - 100;
            world.node.deliver(SHOP, vec![sale]);
            world.sync();
        }
        world.rest();
        world.assert_no_alarm();
        assert_eq!(world.shop.shows(&world.sku), OPENING - 6, "{ahead}");
    }
}

// The order never moves stock, so it explains none of the units that the push of the breakage found missing.
#[test]
fn a_cancellation_may_overtake_its_sale() {
    for kind in KINDS {
        for (units, restocks) in [(2, true), (2, false), (40, true), (40, false)] {
            let mut world = World::new(kind, 1);
            let cancel = Event::Cancel { order: 0, restocks };
            let sale = [Event::Sell(units), Event::Adjust(-1), Event::Wait(1)];
            for event in sale.into_iter().chain([cancel, Event::Hear(0), Event::Hear(1)]) {
                world.happens(event);
            }
            world.rest();
            world.assert_no_alarm();
            assert_eq!(world.shop.shows(&world.sku), OPENING - 1);
        }
    }
}

// The refused push expected the cancelled unit to be on sale again. It never was, so it is not gone either.
#[test]
fn a_restock_that_a_push_expected_is_no_drift() {
    let mut world = World::new("shopify", 1);
    world.happens(Event::Sell(1));
    world.rest();
    for event in [Event::Cancel { order: 0, restocks: false }, Event::Hear(0), Event::Adjust(9)] {
        world.happens(event);
    }
    world.rest();
    world.assert_no_alarm();
}

// An order of unknown size must not excuse every difference, and a known one none.
#[test]
fn an_edit_beside_a_cancelled_order_is_reported() {
    for (heard, edit) in [([1, 0], -1), ([1, 0], 1), ([0, 0], -6), ([0, 0], 6)] {
        let mut world = World::new("generic", 1);
        world.happens(Event::Sell(2));
        world.happens(Event::Cancel { order: 0, restocks: true });
        for webhook in heard {
            world.happens(Event::Hear(webhook));
        }
        world.sync();
        world.shop.add(&world.sku, edit);
        world.read();
        world.rest();
        assert_eq!(world.drifts(), [edit]);
    }
}

/// Twelve listings sell, and polls lack their orders for this long.
fn listed_late(units: i64, seconds: u64) -> World {
    let mut world = World::new("generic", 12);
    world.each(|world| world.happens(Event::Sell(units)));
    world.read();
    world.happens(Event::Wait(seconds));
    world.node.deliver(SHOP, vec![Fact::Looked { began: world.node.now }]);
    world
}

// The first poll comes long before the channel must have listed its orders.
#[test]
fn orders_that_are_listed_late_are_no_second_writer() {
    let mut world = listed_late(30, 9);
    world.assert_no_alarm();
    world.rest();
    world.assert_no_alarm();
}

// The report would stay for a day, although its evidence is gone.
#[test]
fn orders_that_are_listed_too_late_withdraw_the_alarms() {
    for mut world in [listed_late(3, 200), listed_late(OPENING, 9), listed_late(OPENING, 200)] {
        assert!(world.has_writer() || world.drifts() == [-3; 12]);
        world.rest();
        assert!(!world.has_writer() && world.drifts().is_empty());
    }
}

// Each unit that comes back raises the listing to the same number, and is taken off sale again.
#[test]
fn equal_restocks_are_no_second_writer() {
    let cancel: fn(usize) -> Event = |order| Event::Cancel { order, restocks: true };
    for (kind, restock) in [("generic", cancel), ("walmart", Event::Ship)] {
        let mut world = World::new(kind, 1);
        (0..3).for_each(|_| world.happens(Event::Sell(1)));
        world.rest();
        for order in 0..3 {
            world.happens(restock(order));
            world.read();
        }
        world.assert_no_alarm();
        world.rest();
        world.assert_no_alarm();
    }
}

// The wait for late orders must not silence the report.
#[test]
fn a_program_that_empties_a_shop_is_reported() {
    for kind in KINDS {
        let mut world = World::new(kind, 10);
        world.each(|world| world.shop.set(&world.sku, 0));
        world.read();
        world.rest();
        assert!(world.has_writer(), "{kind}");
        assert_eq!(world.drifts(), [-OPENING; 10], "{kind}");
    }
}

#[test]
fn a_program_that_repeats_a_number_is_reported() {
    for kind in KINDS {
        let mut world = World::new(kind, 1);
        for _ in 0..10 {
            world.shop.set(&world.sku, OPENING + 1);
            world.read();
            world.happens(Event::Wait(30));
        }
        assert!(world.has_writer(), "{kind}");
    }
}

// The unit that the order gave back looks like the restock of the cancelled one. An edit would look the same, so the lower number holds.
#[test]
fn an_order_that_shrinks_beside_a_skipped_restock_costs_at_most_its_unit() {
    for kind in KINDS {
        let mut world = World::new(kind, 1);
        let (cancel, step) =
            (Event::Cancel { order: 0, restocks: false }, Event::Step { is_answered: false });
        let events = [Event::Poll, cancel, Event::Sell(2), step, step, Event::Reduce(0)];
        for event in [Event::Sell(1); 3].into_iter().chain(events) {
            world.happens(event);
        }
        world.rest();
        assert!(matches!(world.drifts()[..], [] | [-1]), "{kind}");
    }
}

// The poll that brings the smaller order also ends the wait, before a reading has found the other unit back.
#[test]
fn an_order_that_shrinks_before_its_poll_is_no_drift() {
    let mut world = World::new("woocommerce", 1);
    for event in [Event::Sell(2), Event::Reconcile, Event::Wait(1), Event::Reduce(0)] {
        world.happens(event);
    }
    world.rest();
    assert_eq!(world.drifts(), [0; 0]);
}

// The reading is above both the pushed and the restocked quantity, and the rest would be blamed on a person.
#[test]
fn a_restock_on_top_of_an_unconfirmed_raise_is_no_drift() {
    let mut world = World::new("amazon", 1);
    world.happens(Event::Sell(3));
    world.rest();
    world.happens(Event::Adjust(2));
    world.step(true);
    world.step(false);
    world.happens(Event::Cancel { order: 0, restocks: true });
    world.happens(Event::Hear(0));
    let read = world.shop.shows(&world.sku);
    assert_eq!(read, OPENING + 2);
    let Some(Call::Made { result, .. }) = &mut world.call else { panic!("no push was made") };
    *result = Settled::Observed(read);
    world.rest();
    world.assert_no_alarm();
}

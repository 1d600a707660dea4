//! Promise: only evidence puts missing units back on sale, however long their orders stay away.

use memory_shop::{MemoryShop, OrderChange};
use proptest::prelude::*;
use state::allocation::{Exposures, Mode};
use state::audit::Obstacle;
use state::channel::Definition;
use state::command::{Command, Fact, Outcome, Settled};
use state::limits::{DAY_MS, DRIFTS_MAX, HOUR_MS, MINUTE_MS};
use state::listing::ListingId;
use state::listing::WaitReason::{self, OrdersUnread, PollAwaited, PossibleSale, ReportedSale};
use state::machine::restore::RestorePlan;
use state::notices::attention::AttentionEvent;
use state::order::OrderTraits;
use state::sync::drift::{Drift, Drifts, Edit};
use state::sync::edits::EditMode::{self, Accept, Ask, Overwrite};
use state::{Millis, State};

use crate::common::{self, Node, START, cases, policy};

const SHOPS: [&str; 2] = ["a", "b"];
const SKU: &str = "MUG";
const STOCK: i64 = 20;

/// Two shops and their node. Customers buy in the first shop.
struct Shops {
    node: Node,
    stores: [MemoryShop; 2],
    /// The orders that the node has not received.
    orders: Vec<Fact>,
    sold: i64,
    reports_sold: bool,
}

impl Shops {
    fn new(kind: &str, edits: EditMode, mode: Mode) -> Self {
        let mut node = Node::started();
        for (name, kind) in [("a", kind), ("b", "generic")] {
            let definition = Definition { edits, ..Definition::new(kind, "main") };
            node.put_channel(name, definition);
            node.claim(name);
        }
        node.apply(common::put_policies(vec![policy(mode, &[("a", 1), ("b", 1)], &[])]));
        let (stores, orders) = Default::default();
        let mut shops = Self { node, stores, orders, sold: 0, reports_sold: kind == "ebay" };
        shops.receive(STOCK);
        shops.node.apply(common::map(SKU, &SHOPS));
        shops.pass(HOUR_MS);
        shops
    }

    fn receive(&mut self, units: i64) {
        self.node.receive(&self.node.index.to_string(), SKU, units);
    }

    fn shown(&self) -> [i64; 2] {
        self.stores.each_ref().map(|shop| shop.shows(SKU))
    }

    fn sell(&mut self, units: i64) {
        self.node.now += MINUTE_MS;
        self.sold += units;
        self.orders.push(self.stores[0].sell(SKU, units, self.node.now));
    }

    fn step(&mut self, shop: usize) -> bool {
        self.node.now += 1;
        let Some(step) = self.node.intend(SHOPS[shop], SKU) else { return false };
        let read = self.stores[shop].shows(SKU);
        let (revision, result) = self.stores[shop].carry_out(SKU, &step, read);
        let intent = (self.node.epoch(SHOPS[shop]), self.node.index);
        let settle = common::settle(SHOPS[shop], intent, SKU, revision, result);
        let has_total = self.reports_sold && shop == 0;
        self.node.apply(if has_total { with_sold(settle, self.sold) } else { settle });
        true
    }

    /// Lets time pass, then reads and pushes both listings.
    fn pass(&mut self, time: Millis) {
        self.node.now += time;
        for name in SHOPS {
            self.node.apply(Command::Tick);
            self.node.apply(Command::Read { channel: name.into(), listing: SKU.into() });
        }
        let is_done = |_| [0, 1].map(|shop| self.step(shop)) == [false; 2];
        assert!((0..30).any(is_done), "the pushes never end");
    }

    fn deliver_orders(&mut self) {
        self.node.deliver("a", std::mem::take(&mut self.orders));
    }

    /// Cancels the first order, which had `units`. Returns it as eBay lists it for the first time.
    fn cancel_unlisted(&mut self, units: i64, restocks: bool) -> Fact {
        let cancel = OrderChange::Cancel { restocks };
        let mut order = self.stores[0].change(0, cancel, self.node.now).unwrap();
        if let Fact::Image { lines, traits, .. } = &mut order {
            let cancelled = vec![(lines[0].id.clone(), units)];
            *traits = OrderTraits { cancelled, ..OrderTraits::default() }.boxed();
        }
        order
    }

    fn end_poll(&mut self, name: &str) {
        self.node.deliver(name, vec![Fact::Looked { began: self.node.now }]);
        self.pass(1);
    }

    /// Reads the shops, and completes a poll without orders a week later.
    fn poll_after_a_week(&mut self) {
        self.pass(1);
        self.pass(7 * DAY_MS);
        self.end_poll("a");
    }

    fn push(&mut self, sku: Option<&str>, release_through: Option<Millis>) {
        let sku = sku.map(String::from);
        self.node.apply(Command::PushNow { channel: "a".into(), sku, release_through });
        self.pass(1);
    }

    fn restore(&mut self) {
        let mut data = self.node.state.data().clone();
        self.node.now += MINUTE_MS;
        data.restore(&RestorePlan {
            now: self.node.now,
            polled: SHOPS.map(String::from).into(),
            shadow: Some([].into()),
            ..RestorePlan::default()
        });
        self.node.state = State::new(data);
        self.end_poll("b");
    }

    fn waiting(&self) -> Vec<(i64, WaitReason)> {
        self.node.state.waiting_units("a").map(|waiting| (waiting.units, waiting.reason)).collect()
    }
}

/// Adds the channel's count of sales to the outcome of one listing.
pub(crate) fn with_sold(mut settle: Command, total: i64) -> Command {
    if let Command::Settle { outcomes, .. } = &mut settle {
        let sold = Outcome { revision: 0, result: Settled::Sold(total), ..outcomes[0].clone() };
        outcomes.push(sold);
    }
    settle
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Sell(i64),
    Pass(Millis),
    PushAll,
    Restore,
    NewOwner(u64),
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        6 => (1..6i64).prop_map(Event::Sell),
        6 => proptest::sample::select(vec![1, MINUTE_MS, HOUR_MS, DAY_MS]).prop_map(Event::Pass),
        1 => Just(Event::PushAll),
        1 => Just(Event::Restore),
        1 => (1..4u64).prop_map(Event::NewOwner),
    ]
}

proptest! {
    #![proptest_config(cases(100))]

    #[test]
    fn no_sold_unit_returns_to_sale_while_orders_are_cut_off(
        kind in proptest::sample::select(vec!["ebay", "generic", "shopify", "woocommerce"]),
        edits in proptest::sample::select(vec![Overwrite, Ask, Accept]),
        mode in proptest::sample::select(vec![Mode::Shared, Mode::Split]),
        events in proptest::collection::vec(event(), 1..24),
        cut in 0..12usize,
    ) {
        let mut shops = Shops::new(kind, edits, mode);
        for (n, event) in events.into_iter().chain([Event::Pass(DAY_MS); 7]).enumerate() {
            let before = shops.shown();
            match event {
                Event::Sell(units) if units <= before[0] => shops.sell(units),
                Event::Sell(_) => {}
                Event::Pass(time) => shops.pass(time),
                Event::PushAll => shops.push(None, None),
                Event::Restore => shops.restore(),
                Event::NewOwner(node) => {
                    shops.node.now += MINUTE_MS;
                    shops.node.apply(Command::Claim { channel: "a".into(), node });
                }
            }
            if n < cut {
                shops.deliver_orders();
                shops.end_poll("a");
            }
            let ([own, other], left) = (shops.shown(), STOCK - shops.sold);
            if mode == Mode::Split {
                prop_assert!(own + other <= left, "{} and {} of {}", own, other, left);
            } else {
                prop_assert!(own <= left && other <= before[1], "{} and {} of {}", own, other, left);
            }
        }
        shops.deliver_orders();
        shops.poll_after_a_week();
        prop_assert!(shops.waiting().is_empty());
        if mode == Mode::Shared {
            prop_assert_eq!(shops.shown(), [STOCK - shops.sold; 2]);
        }
        shops.node.check().map_err(TestCaseError::fail)?;
    }
}

// A raise could overwrite sales that nobody records. A timer or a poll for each pass would keep the node busy.
#[test]
fn overdue_units_stop_raises_until_a_poll_or_a_person() {
    let ends: [fn(&mut Shops); 2] =
        [|shops| shops.end_poll("a"), |shops| shops.push(None, Some(Millis::MAX))];
    for end in ends {
        let mut shops = Shops::new("generic", Overwrite, Mode::Shared);
        shops.stores[0].set(SKU, 15);
        shops.pass(1);
        shops.pass(DAY_MS);
        shops.receive(10);
        shops.push(Some(SKU), None);
        shops.push(Some(SKU), Some(START));
        assert_eq!((shops.shown(), shops.waiting()), ([15, 25], vec![(5, OrdersUnread)]));
        assert_eq!(shops.node.state.data().obstacle("a", SKU, 15), Some(Obstacle::AwaitsOrder));
        assert!(shops.node.state.has_uncertainty("a"));
        assert_eq!(shops.node.state.next_timer(), None);
        assert_eq!(shops.node.state.poll_due_at("a", shops.node.now), None);
        end(&mut shops);
        assert_eq!((shops.shown(), shops.waiting()), ([30; 2], vec![]));
    }
}

// One unreachable shop would stop all raises for good, unless its sold units were released too.
#[test]
fn a_person_ends_the_wait_of_a_restore_without_a_release() {
    let mut shops = Shops::new("ebay", Overwrite, Mode::Shared);
    shops.sell(1);
    shops.poll_after_a_week();
    shops.restore();
    shops.receive(10);
    shops.pass(DAY_MS);
    assert_eq!(shops.shown(), [19; 2]);
    shops.push(None, Some(0));
    assert_eq!((shops.shown()[1], shops.waiting()), (29, vec![(1, ReportedSale)]));
}

// The order is created at the payment, so it is later than the reading that found its unit missing.
#[test]
fn an_unpaid_purchase_waits_for_its_order_a_restock_or_a_person() {
    for edits in [Overwrite, Ask, Accept] {
        for reason in [ReportedSale, PossibleSale] {
            for (end, left) in [("paid", 19), ("restocked", 20), ("released", 20)] {
                let mut shops = Shops::new("ebay", edits, Mode::Shared);
                shops.reports_sold = reason == ReportedSale;
                shops.sell(1);
                shops.poll_after_a_week();
                shops.restore();
                shops.poll_after_a_week();
                assert_eq!((shops.shown(), shops.waiting()), ([19; 2], vec![(1, reason)]));
                let data = shops.node.state.data();
                let target = data.audit_target("b", SKU, &mut Exposures::default());
                assert_eq!(target.unwrap().excess(19), 0);
                let order = common::image("paid", shops.node.now, &[("1", Some(SKU), 1)]);
                match end {
                    "paid" => shops.node.deliver("a", vec![order]),
                    "restocked" => shops.stores[0].set(SKU, 20),
                    _ => shops.push(Some(SKU), Some(Millis::MAX)),
                }
                shops.poll_after_a_week();
                assert_eq!((shops.shown(), shops.waiting()), ([left; 2], vec![]), "{end}");
            }
        }
    }
}

// The paid order first explains a part of the edit. Found again, that part would pass for a purchase.
#[test]
fn a_fall_beyond_the_count_of_sales_is_an_edit() {
    let mut shops = Shops::new("ebay", Overwrite, Mode::Shared);
    shops.stores[0].set(SKU, 15);
    shops.pass(1);
    shops.sell(2);
    shops.deliver_orders();
    shops.sell(1);
    shops.poll_after_a_week();
    assert_eq!((shops.shown(), shops.waiting()), ([12; 2], vec![(1, ReportedSale)]));
    let questions = shops.node.state.data().drifts.of_shop("a");
    assert_eq!(questions.map(|(_, drift)| drift.units).collect::<Vec<_>>(), [-5]);
}

// The paid order first explains the purchase. Found again, that unit would pass for an edit.
#[test]
fn the_order_of_another_buyer_frees_no_possible_purchase() {
    let mut shops = Shops::new("ebay", Overwrite, Mode::Shared);
    shops.reports_sold = false;
    shops.sell(1);
    shops.orders.clear();
    shops.pass(1);
    shops.reports_sold = true;
    shops.poll_after_a_week();
    shops.sell(1);
    shops.deliver_orders();
    shops.poll_after_a_week();
    assert_eq!((shops.shown(), shops.waiting()), ([18; 2], vec![(1, PossibleSale)]));
}

// The reading comes before the cancellation, and takes its unit for that of the purchase.
#[test]
fn the_restock_of_another_order_frees_no_purchase() {
    let mut shops = Shops::new("ebay", Overwrite, Mode::Shared);
    shops.sell(1);
    shops.deliver_orders();
    shops.pass(1);
    shops.sell(1);
    shops.poll_after_a_week();
    let cancel = OrderChange::Cancel { restocks: true };
    shops.orders.clear();
    shops.orders.extend(shops.stores[0].change(0, cancel, shops.node.now));
    shops.pass(MINUTE_MS);
    shops.deliver_orders();
    shops.poll_after_a_week();
    assert_eq!((shops.shown(), shops.waiting()), ([19; 2], vec![(1, ReportedSale)]));
}

// The reading lacks two units, of which only one was sold. The other would wait as an edit for an hour.
#[test]
fn a_purchase_beside_a_skipped_restock_is_no_edit() {
    for edits in [Overwrite, Ask, Accept] {
        for restocks in [false, true] {
            let mut shops = Shops::new("ebay", edits, Mode::Shared);
            shops.sell(1);
            shops.deliver_orders();
            shops.pass(1);
            let cancel = OrderChange::Cancel { restocks };
            shops.orders.extend(shops.stores[0].change(0, cancel, shops.node.now + 1));
            shops.deliver_orders();
            shops.sell(1);
            shops.pass(1);
            assert_eq!(shops.waiting(), [(1, ReportedSale)]);
            shops.deliver_orders();
            shops.pass(MINUTE_MS);
            shops.end_poll("a");
            assert_eq!((shops.shown(), shops.waiting()), ([19; 2], vec![]), "{edits:?} {restocks}");
            shops.poll_after_a_week();
            assert_eq!(shops.shown(), [19; 2]);
            assert!(shops.node.state.data().drifts.by_listing.entries().is_empty());
        }
    }
}

// A flood of drifts would put broken goods back on sale.
#[test]
fn no_limit_drops_a_drift_that_withholds_units() {
    let (mut drifts, id) = (Drifts::default(), ListingId::parse("a", SKU));
    let edit = Edit { units: -5, withheld: 5, ..Edit::default() };
    drifts.store(&id, Drift { number: 0, units: -5, since: START, edit });
    for n in 0..=DRIFTS_MAX {
        drifts.put(&ListingId::parse("b", &n.to_string()), 1, START);
    }
    assert!(drifts.by_listing.get(&id).is_some());
}

// An operator types `channel push` in an outage, long before the sold units are overdue.
#[test]
fn a_channel_that_is_cut_off_is_not_raised() {
    let mut shops = Shops::new("generic", Overwrite, Mode::Shared);
    shops.receive(10);
    shops.node.apply(Command::Attention(AttentionEvent::CutOff(["a".to_owned()].into())));
    assert!(!shops.step(0), "the raise is still scheduled");
    shops.sell(5);
    shops.pass(1);
    shops.pass(MINUTE_MS);
    shops.node.apply(Command::Reconcile { channel: "a".into(), unknown_for: 0 });
    shops.push(Some(SKU), None);
    assert_eq!(shops.shown(), [15, 25]);
    shops.node.apply(Command::Attention(AttentionEvent::CutOff([].into())));
    assert!(shops.step(0), "the raise is not scheduled again");
    shops.pass(1);
    assert_eq!(shops.shown(), [25; 2]);
}

// The first poll after an outage would put the units of each large order back on sale.
#[test]
fn a_poll_is_no_evidence_until_its_orders_are_fetched() {
    let mut shops = Shops::new("generic", Overwrite, Mode::Shared);
    shops.sell(5);
    let named = Fact::Reload { order: "large".into(), version: shops.node.now };
    shops.node.deliver("a", vec![named]);
    shops.poll_after_a_week();
    assert_eq!(shops.shown(), [15; 2]);
    shops.node.deliver("a", vec![Fact::Fetched { order: "large".into(), asked: u64::MAX }]);
    shops.end_poll("a");
    assert_eq!(shops.shown(), [STOCK; 2]);
}

// A new address says nothing about the units that the listing has sold.
#[test]
fn missing_units_outlast_new_settings_of_their_listing() {
    let mut shops = Shops::new("generic", Overwrite, Mode::Shared);
    shops.sell(5);
    shops.pass(1);
    let mut spec = shops.node.state.data().listing("a", SKU).unwrap().spec;
    spec.settings.insert("parent".into(), "7".into());
    shops.node.apply(Command::List(vec![(SKU.into(), "a".into(), spec)]));
    shops.pass(1);
    assert_eq!(shops.shown(), [15; 2]);
}

// The shop sells exactly the units of a raise whose response is lost, so the raise seems to have failed.
#[test]
fn a_doubt_expires_only_after_a_poll() {
    for is_healthy in [true, false] {
        let mut shops = Shops::new("generic", Overwrite, Mode::Split);
        shops.node.deliver("a", vec![Fact::Polled { cursor: shops.node.now }]);
        shops.receive(STOCK);
        let (before, step) = (shops.shown()[0], shops.node.intend("a", SKU).unwrap());
        let intent = shops.node.index;
        let (revision, _) = shops.stores[0].carry_out(SKU, &step, before);
        let sold = shops.shown()[0] - before;
        shops.orders.push(shops.stores[0].sell(SKU, sold, shops.node.now));
        shops.node.settle("a", intent, SKU, revision, Settled::Observed(before));
        if is_healthy {
            shops.node.now = shops.node.state.poll_due_at("a", shops.node.now).unwrap();
        } else {
            shops.pass(DAY_MS);
            assert_eq!(shops.waiting(), [(sold, PollAwaited)]);
            assert!(shops.shown().iter().sum::<i64>() <= 2 * STOCK - sold);
        }
        shops.deliver_orders();
        shops.end_poll("a");
        shops.pass(state::limits::SETTING_KEEP_MS);
        assert_eq!(shops.node.state.data().listing("a", SKU).unwrap().doubtful(), 0);
    }
}

// The other shop's poll would end both differences.
#[test]
fn a_sale_that_equals_another_shops_edit_waits_for_its_own_poll() {
    let mut shops = Shops::new("generic", Ask, Mode::Shared);
    shops.node.deliver("a", vec![Fact::Polled { cursor: shops.node.now }]);
    shops.sell(1);
    shops.stores[1].set(SKU, STOCK - 1);
    shops.pass(1);
    shops.pass(5 * MINUTE_MS);
    shops.end_poll("b");
    shops.pass(DAY_MS);
    assert_eq!(shops.waiting(), [(1, OrdersUnread)]);
    shops.deliver_orders();
    shops.end_poll("a");
    assert_eq!((shops.shown(), shops.waiting()), ([STOCK - 2; 2], vec![]));
}

// The sold units would leave with the channel.
#[test]
fn a_stalled_removal_waits_for_a_person() {
    let mut shops = Shops::new("generic", Overwrite, Mode::Shared);
    shops.sell(5);
    shops.pass(1);
    shops.node.apply(Command::RemoveChannel { channel: "a".into(), abandon: false });
    for _ in 0..3 {
        shops.pass(DAY_MS);
    }
    assert_eq!((shops.shown()[1], shops.waiting()), (15, vec![(5, OrdersUnread)]));
    shops.node.apply(Command::RemoveChannel { channel: "a".into(), abandon: true });
    shops.node.apply(Command::Tick);
    assert!(!shops.node.state.data().channels.contains_key("a"));
}

// The cancelled order would pass for that of any waiting purchase of up to 5 units.
#[test]
fn an_order_that_arrives_cancelled_frees_only_its_own_purchase() {
    for (unpaid, restocks) in [(1, true), (0, false)] {
        let mut shops = Shops::new("ebay", Overwrite, Mode::Shared);
        shops.sell(2);
        if unpaid > 0 {
            shops.sell(unpaid);
        }
        shops.poll_after_a_week();
        let order = shops.cancel_unlisted(2, restocks);
        shops.node.deliver("a", vec![order]);
        shops.end_poll("a");
        shops.poll_after_a_week();
        assert_eq!(shops.shown(), [STOCK - unpaid; 2]);
    }
}

// The units would wait an hour for further orders, although the count of sales rules them out.
#[test]
fn a_purchase_whose_order_arrives_cancelled_ends_with_the_next_poll() {
    // With `Accept`, a person decides whether the units were an edit.
    for edits in [Overwrite, Ask] {
        for (restocks, unpaid) in [(true, 0), (false, 0), (false, 1)] {
            let mut shops = Shops::new("ebay", edits, Mode::Shared);
            // After a push, a count beyond the readings looks like an overwritten purchase.
            shops.receive(10);
            assert!(shops.step(0));
            shops.sell(3);
            let order = shops.cancel_unlisted(3, restocks);
            if unpaid > 0 {
                shops.sell(unpaid);
            }
            shops.pass(1);
            assert_eq!(shops.waiting(), [(3 + unpaid, ReportedSale)]);
            shops.node.deliver("a", vec![order]);
            shops.pass(1);
            shops.pass(5 * MINUTE_MS);
            shops.end_poll("a");
            let left = if unpaid > 0 { 30 - 3 - unpaid } else { 30 };
            assert_eq!(shops.shown(), [left; 2], "{edits:?} {restocks}");
            shops.poll_after_a_week();
            assert_eq!(shops.shown(), [left; 2]);
            assert!(shops.node.state.data().drifts.by_listing.entries().is_empty());
        }
    }
}

// The units would wait until the marketplace has surely listed all orders, although their order is known.
#[test]
fn a_marketplace_order_that_arrives_cancelled_explains_its_own_units() {
    for (kind, mode) in
        [("walmart", Mode::Shared), ("amazon", Mode::Shared), ("walmart", Mode::Split)]
    {
        for (is_read_first, restocks, unlisted) in [
            (true, false, 0),
            (false, false, 0),
            (true, true, 0),
            (true, false, 1),
            (false, false, 1),
        ] {
            let mut shops = Shops::new(kind, Overwrite, mode);
            let before = shops.shown();
            shops.sell(3);
            if unlisted > 0 {
                shops.sell(unlisted);
            }
            if is_read_first {
                shops.pass(1);
            }
            let order = shops.cancel_unlisted(3, restocks);
            shops.node.deliver("a", vec![order]);
            shops.pass(1);
            shops.pass(MINUTE_MS / 2);
            shops.end_poll("a");
            let case = format!("{kind} {mode:?} {is_read_first} {restocks} {unlisted}");
            let other = if mode == Mode::Shared { unlisted } else { 0 };
            assert_eq!(shops.shown(), [before[0] - unlisted, before[1] - other], "{case}");
        }
    }
}

#[test]
fn an_order_that_arrives_cancelled_explains_no_older_drift() {
    let mut shops = Shops::new("walmart", Overwrite, Mode::Shared);
    shops.stores[0].set(SKU, STOCK - 8);
    shops.poll_after_a_week();
    shops.sell(3);
    let order = shops.cancel_unlisted(3, true);
    shops.node.deliver("a", vec![order]);
    let drifts = shops.node.state.data().drifts.by_listing.entries();
    assert_eq!(drifts.iter().map(|(_, drift)| drift.units).collect::<Vec<_>>(), [-8]);
}

// The purchase falls between the push's reading and its write, so no reading lacks its unit.
#[test]
fn the_count_of_sales_finds_a_purchase_that_a_push_overwrote() {
    for is_counted_at_once in [true, false] {
        let mut shops = Shops::new("ebay", Overwrite, Mode::Shared);
        shops.receive(10);
        shops.sell(1);
        shops.stores[0].set(SKU, STOCK);
        shops.reports_sold = is_counted_at_once;
        assert!(shops.step(0));
        shops.reports_sold = true;
        shops.poll_after_a_week();
        assert_eq!((shops.shown(), shops.waiting()), ([29; 2], vec![(1, ReportedSale)]));
        shops.deliver_orders();
        shops.poll_after_a_week();
        assert_eq!((shops.shown(), shops.waiting()), ([29; 2], vec![]));
    }
}

#[test]
fn an_undo_takes_released_units_off_sale_again() {
    let mut shops = Shops::new("ebay", Ask, Mode::Shared);
    shops.stores[0].set(SKU, 15);
    shops.poll_after_a_week();
    shops.sell(2);
    shops.poll_after_a_week();
    let change = shops.node.index + 1;
    shops.push(Some(SKU), Some(Millis::MAX));
    assert_eq!(shops.shown(), [15; 2]);
    let step = state::changes::ChangeStep::Undo(change);
    shops.node.apply(Command::Change { step, token: None });
    shops.pass(1);
    assert_eq!(shops.shown(), [13; 2]);
}

//! Promise: a person's reported write counts at once, exactly and only once.

use proptest::prelude::RngExt as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use state::command::WriteOrigin::{self, App, Import, Order, Person, Stockraft, Unknown};
use state::command::{Command, Fact, StockWrite};
use state::limits::{DAY_MS, SECOND_MS};
use state::sync::checkout::{CheckoutRequest, CheckoutStep, PluginVersion, ShopStatus};
use state::sync::drift::AskReason;
use state::sync::edits::EditMode::{Accept, Ask, Overwrite};

use super::{SHOPS, Shops};

impl Shops {
    /// Shops that accept edits. The first has a plugin that logs its writes.
    fn paired() -> Self {
        let mut shops = Self::new(Accept);
        let plugin = PluginVersion::parse("1.1.0");
        let status = ShopStatus { is_active: true, plugin, ..ShopStatus::default() };
        let request = CheckoutRequest { at: shops.node.now, step: CheckoutStep::Status(status) };
        shops.node.apply(Command::Checkout { channel: "a".into(), request });
        shops
    }

    /// Changes a quantity, and logs the write for the next poll. Returns its report.
    fn log_write(&mut self, shop: usize, new: i64, origin: WriteOrigin) -> Fact {
        self.node.now += 1;
        let (old, at) = (self.shown()[shop], self.node.now);
        let listing = format!("{}/{}", SHOPS[shop], self.sku);
        let write = Fact::Written(StockWrite { id: at.to_string(), listing, old, new, origin, at });
        self.overwrite(shop, new);
        self.orders[shop].push(write.clone());
        write
    }

    pub(super) fn write(&mut self, shop: usize, new: i64, origin: WriteOrigin) {
        let write = self.log_write(shop, new, origin);
        self.deliver(shop, vec![write]);
    }
}

#[test]
fn a_write_counts_before_any_poll_and_can_be_undone() {
    for (typed, origin) in [(0, Person), (9, Person), (34, Person), (34, Import)] {
        let mut shops = Shops::new(Accept);
        shops.write(0, typed, origin);
        shops.sync();
        shops.assert(typed, &[]);
        shops.rest();
        shops.assert(typed, &[]);
        shops.undo();
        shops.assert(10, &[]);
    }
}

#[test]
fn a_write_for_an_order_is_no_edit() {
    for origin in [Order, Stockraft, App] {
        let mut shops = Shops::new(Accept);
        shops.sell(0, 2);
        shops.overwrite(0, 10);
        shops.write(0, 8, origin);
        shops.rest();
        shops.assert(8, &[]);
    }
}

#[test]
fn a_late_report_of_an_accepted_reading_counts_once() {
    for typed in [4, 30] {
        let mut shops = Shops::new(Accept);
        let write = shops.log_write(0, typed, Person);
        shops.orders[0].clear();
        shops.edit(0, typed);
        shops.deliver(0, vec![write]);
        shops.rest();
        shops.assert(typed, &[]);
    }
}

#[test]
fn a_delivery_among_the_sales_of_an_outage_needs_no_person() {
    let mut shops = Shops::new(Accept);
    shops.sell(0, 8);
    shops.log_write(0, 7, Person);
    shops.node.now += DAY_MS;
    shops.rest();
    shops.assert(7, &[]);
}

#[test]
fn a_twin_or_a_corrected_barcode_counts_once() {
    for (first, shop, second) in [(4, 1, 4), (30, 1, 30), (40_123_455, 0, 12)] {
        let mut shops = Shops::new(Accept);
        shops.write(0, first, Person);
        shops.write(shop, second, Person);
        shops.rest();
        shops.assert(second, &[]);
    }
}

#[test]
fn an_import_that_empties_a_shop_closes_no_other() {
    let mut shops = Shops::with(Accept, 12, 10);
    shops.each(|shops| shops.write(0, 0, Import));
    shops.rest();
    assert_eq!(shops.drifts(), [(-10, Some(AskReason::Program)); 12]);
    shops.each(|shops| assert_eq!(shops.shown(), [0, 10]));
}

#[test]
fn a_drift_names_the_reported_author() {
    for (mode, origin) in [(Ask, Person), (Overwrite, App)] {
        let mut shops = Shops::new(mode);
        shops.write(0, 30, origin);
        shops.rest();
        shops.assert(10, &[(20, None)]);
        let (_, drift) = shops.node.state.data().drifts.of_shop("a").next().unwrap();
        assert_eq!(drift.edit.origin, Some(origin));
    }
}

// Neither an evaluated write nor a smaller one may vouch for the restored units.
#[test]
fn a_single_restored_quantity_raises_no_other_shop() {
    for typed in [27, 28] {
        let mut shops = Shops::paired();
        shops.write(0, 15, Person);
        shops.write(0, 20, Person);
        shops.rest();
        shops.assert(20, &[]);
        shops.set(0, 27);
        shops.write(0, typed, App);
        shops.rest();
        shops.assert_kept(typed, 20, &[(typed - 20, Some(AskReason::Unlogged))]);
    }
}

#[test]
fn a_second_write_for_an_order_is_asked_about_however_late_it_is_read() {
    let mut shops = Shops::paired();
    shops.sell(0, 2);
    shops.rest();
    shops.write(0, 6, Order);
    shops.edit(0, 6);
    assert_eq!(shops.drifts(), [(-2, Some(AskReason::Unlogged))]);
    assert_eq!((shops.available(), shops.shown()), (8, [6; 2]));
}

#[test]
fn a_logged_increase_hides_no_unlogged_decrease() {
    for unlogged in [7, 9] {
        let mut shops = Shops::paired();
        shops.overwrite(0, unlogged);
        shops.write(0, 15, Person);
        shops.rest();
        assert_eq!(shops.drifts(), [(unlogged - 10, Some(AskReason::Unlogged))]);
        assert_eq!(shops.shown(), [15; 2]);
        shops.decide(true);
        shops.assert(15, &[]);
    }
}

// The logged delivery would hide the breakage that the log has lost.
#[test]
fn a_gap_in_the_log_creates_no_stock() {
    let mut shops = Shops::paired();
    shops.rest();
    shops.overwrite(0, 7);
    shops.node.now += 4 * DAY_MS;
    shops.log_write(0, 15, Person);
    shops.poll(0);
    shops.rest();
    shops.assert_kept(15, 10, &[(5, Some(AskReason::Unlogged))]);
}

#[test]
fn an_overflow_of_the_log_creates_no_stock() {
    let after_losing = |lost: i64| {
        let mut shops = Shops::paired();
        shops.overwrite(0, lost);
        shops.write(0, 15, Unknown);
        shops.rest();
        shops
    };
    for lost in [7, 13] {
        after_losing(lost).assert_kept(15, 10, &[(5, Some(AskReason::Unlogged))]);
    }
}

// Edits are as small as sales, so that each can hide the other. Reports overtake each other, and repeat.
#[test]
fn writes_are_exact_in_any_interleaving() {
    for seed in 0..100 {
        let mut dice = TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]);
        let (mut shops, mut shelf) = (Shops::with(Accept, 1, 500), 500);
        for _ in 0..40 {
            shops.node.now += dice.random_range(0..SECOND_MS);
            let shop: usize = dice.random_range(0..2);
            match dice.random_range(0..8) {
                0 => {
                    shops.sell(shop, 2);
                    shelf -= 2;
                }
                1 => {
                    let units: i64 = dice.random_range(-4..=6);
                    let typed = shops.shown()[0] + units;
                    shops.log_write(0, typed, Person);
                    shelf += units;
                }
                2 | 3 if !shops.orders[shop].is_empty() => {
                    let n = dice.random_range(0..shops.orders[shop].len());
                    let report = shops.orders[shop][n].clone();
                    shops.deliver(shop, vec![report]);
                }
                4 => shops.poll(shop),
                5 => {
                    let shown = shops.shown()[shop];
                    shops.set(shop, shown);
                }
                _ => {
                    shops.step(shop, "P-0");
                }
            }
        }
        println!("seed {seed}");
        shops.rest();
        shops.assert(shelf, &[]);
        assert!(!shops.needs_count());
    }
}

#[test]
fn an_app_that_restores_a_number_each_night_creates_no_stock() {
    let mut shops = Shops::paired();
    for _ in 0..4 {
        shops.write(0, 15, App);
        shops.rest();
        shops.sell(0, 1);
        shops.rest();
        shops.node.now += DAY_MS;
    }
    shops.assert_kept(14, 6, &[(8, Some(AskReason::Unlogged))]);
}

// Polls go on while the log cannot be read, so its writes can arrive after the decision.
#[test]
fn a_late_report_of_an_accepted_drift_counts_once() {
    for (typed, delay) in [(4, 0), (30, 0), (30, DAY_MS)] {
        let mut shops = Shops::paired();
        let write = shops.log_write(0, typed, Person);
        shops.orders[0].clear();
        shops.edit(0, typed);
        assert_eq!(shops.drifts(), [(typed - 10, Some(AskReason::Unlogged))]);
        shops.decide(true);
        shops.node.now += delay;
        shops.deliver(0, vec![write]);
        shops.rest();
        shops.assert(typed, &[]);
    }
}

// The sold unit passed for a skipped restock, and came off a second time until the next poll.
#[test]
fn a_sale_right_after_an_increase_lowers_the_shops_once() {
    let mut shops = Shops::paired();
    shops.write(0, 30, Person);
    shops.sell(0, 1);
    shops.sync();
    let reports = std::mem::take(&mut shops.orders[0]);
    shops.deliver(0, reports);
    shops.sync();
    shops.assert(29, &[]);
    shops.rest();
    shops.assert(29, &[]);
}

#[test]
fn an_apps_write_among_sales_is_asked_about() {
    let mut shops = Shops::paired();
    shops.sell(0, 2);
    shops.write(0, 28, App);
    shops.rest();
    assert_eq!(shops.drifts(), [(20, Some(AskReason::Unlogged))]);
    assert_eq!((shops.available(), shops.shown()), (8, [28, 8]));
}

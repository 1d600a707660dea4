//! Promise: a question holds a number, its missing units stay off sale until evidence, and accepting it is a count.

use state::Reply;
use state::allocation::policy::Each;
use state::allocation::{Exposures, Mode};
use state::command::Command;
use state::limits::{DAY_MS, MINUTE_MS, SECOND_MS};
use state::listing::ListingId;
use state::sync::drift::{AskReason, Drift, Drifts, Edit};
use state::sync::edits::EditMode::{self, Accept, Ask, Overwrite};

use super::Shops;
use crate::common::{self, policy};

impl Shops {
    fn answer(&mut self, question: usize, accept: bool) -> Reply {
        let drift = self.questions()[question].number;
        let (reply, _) = self.node.apply(Command::Decide { drift, accept });
        self.sync();
        reply
    }
}

// A broken unit went back on sale within a minute.
#[test]
fn every_decrease_stays_off_sale_by_default() {
    for kind in ["amazon", "generic", "shopify", "walmart", "woocommerce"] {
        for (units, typed, is_escalated) in
            [(10, 9, false), (10, 8, false), (10, 7, true), (2, 1, false), (1, 0, true)]
        {
            for accept in [true, false] {
                let mut shops = Shops::of_kind(kind, EditMode::default(), 1, units);
                shops.set(0, typed);
                shops.wait();
                shops.node.now += 100 * DAY_MS;
                shops.rest();
                assert_eq!((shops.available(), shops.shown()), (units, [typed; 2]), "{kind}");
                let [question] = shops.questions()[..] else { panic!("{kind}") };
                assert_eq!((question.shown, question.is_escalated), (Some(typed), is_escalated));
                assert_eq!(
                    (question.on_sale, question.if_accepted, question.if_rejected),
                    (typed, Some(typed), units)
                );
                shops.answer(0, accept);
                shops.assert(if accept { typed } else { units }, &[]);
            }
        }
    }
}

// The second shop's number included the units of the first question, and they returned to sale with its replacement.
#[test]
fn a_newer_number_keeps_the_other_shops_question() {
    let mut shops = Shops::with(Ask, 1, 10);
    for (shop, typed) in [(0, 4), (1, 2), (0, 10)] {
        shops.edit(shop, typed);
    }
    assert_eq!(shops.shown(), [2, 2]);
    let lowest = shops.questions().into_iter().find(|question| question.shown == Some(2));
    assert_eq!(lowest.unwrap().if_accepted, Some(2));
}

#[test]
fn the_undo_of_an_acceptance_keeps_newer_numbers() {
    for (first, shop, second) in
        [(7, 0, 0), (4, 0, 2), (4, 1, 2), (7, 1, 12), (20, 0, 25), (20, 1, 5)]
    {
        let mut shops = Shops::with(Ask, 1, 10);
        shops.edit(0, first);
        shops.answer(0, true);
        shops.edit(shop, second);
        shops.undo();
        let lowest = second.min(10).min(if shop == 0 { 10 } else { first });
        assert_eq!((shops.available(), shops.shown()), (10, [lowest; 2]), "{first}");
        let newest = shops.questions().into_iter().find(|question| question.shown == Some(second));
        assert_eq!(
            newest.and_then(|question| question.if_accepted),
            Some(second),
            "{first}, {shop}"
        );
    }
}

// A wrong count file ended the question, and its undo left neither.
#[test]
fn the_undo_of_a_count_brings_its_question_back() {
    let mut shops = Shops::with(Ask, 1, 10);
    shops.edit(0, 0);
    shops.import_count(None);
    shops.rest();
    shops.assert(10, &[]);
    shops.undo();
    assert_eq!((shops.shown(), shops.questions().len()), ([0, 0], 1));
}

// Release 0.5 stored 45 after 120 and 125, and added up the withheld units of two shops.
#[test]
fn upgraded_questions_hold_their_last_number_and_all_withheld_units() {
    let id = ListingId::parse("a", "P-0");
    let upgraded = |units: i64, edit: Edit| {
        let mut drifts = Drifts::default();
        drifts.store(&id, Drift { number: 0, units, since: 1, edit });
        drifts.upgrade();
        drifts.by_listing.get(&id).unwrap().edit
    };
    let surplus = upgraded(45, Edit { units: 25, shown: Some(125), ..Edit::default() });
    assert_eq!(surplus.adjustment(0), 25);
    let second = upgraded(-2, Edit { units: -2, withheld: 2, shown: Some(2), ..Edit::default() });
    assert_eq!([0, 6].map(|held| second.off_sale(held)), [2, 8]);
}

#[test]
fn another_link_returns_no_withheld_units_to_sale() {
    let mut shops = Shops::with(Ask, 1, 10);
    shops.edit(0, 0);
    let mut relinked = common::map(&shops.sku, &["a", "b"]);
    let Command::Map { settings, .. } = &mut relinked else { panic!() };
    settings.listings.as_mut().unwrap().get_mut("a").unwrap().id = "recreated".into();
    shops.node.apply(relinked);
    let target =
        |shops: &Shops| shops.node.state.data().allocation("b", &shops.sku).unwrap().desired;
    assert_eq!(target(&shops), 0);
    shops.count(10);
    assert_eq!(target(&shops), 10);
}

// The emptied shop was raised before the other one was lowered.
#[test]
fn withheld_units_are_no_room_for_a_raise() {
    let mut shops = Shops::with(Ask, 1, 10);
    shops.follow(policy(Mode::Split, &[("a", 1), ("b", 1)], &[]));
    shops.set(0, 0);
    let sku = shops.sku.clone();
    for _ in 0..5 {
        while shops.step(0, &sku) {}
        assert_eq!(shops.shown(), [0, 5]);
        shops.node.now += 11 * SECOND_MS;
        shops.poll(0);
        shops.node.apply(Command::Tick);
    }
    assert_eq!(shops.questions().len(), 1);
}

// Typing 120 and then 125 gave 145.
#[test]
fn a_newer_number_replaces_the_older_one() {
    let numbers = [[120, 125], [120, 120], [120, 90], [90, 80], [90, 95], [0, 130], [130, 0]];
    for (mode, kind) in [(Ask, "woocommerce"), (Ask, "shopify"), (Overwrite, "woocommerce")] {
        for (typed, waits) in numbers.into_iter().flat_map(|typed| [(typed, false), (typed, true)])
        {
            for second in [0, 1] {
                println!("{mode:?} {kind} {typed:?}, waits: {waits}, then in shop {second}");
                let mut shops = Shops::of_kind(kind, mode, 1, 100);
                shops.set(0, typed[0]);
                shops.sync();
                shops.node.now += 2 * SECOND_MS;
                if waits {
                    shops.wait();
                }
                shops.set(second, typed[1]);
                shops.wait();
                shops.sell(1, 1);
                shops.wait();
                let newest = shops.questions().into_iter().enumerate();
                let (newest, question) = newest.max_by_key(|(_, one)| one.found_at).unwrap();
                let left = typed[1] - 1;
                assert_eq!(
                    (question.shown, question.if_accepted),
                    (Some(typed[1]), Some(left.max(0)))
                );
                shops.answer(newest, true);
                assert_eq!((shops.available(), shops.drifts()), (left, vec![]));
            }
        }
    }
}

// Typing 20 into both shops gave 40, and typing 0 over 21 gave -21.
#[test]
fn the_same_number_in_two_shops_is_one_count() {
    for (units, typed) in [(0, 20), (10, 30), (21, 0), (10, 4)] {
        for (answered, accept) in [(0, true), (1, true), (0, false), (1, false)] {
            let mut shops = Shops::with(Ask, 1, units);
            shops.set(0, typed);
            shops.set(1, typed);
            shops.rest();
            assert_eq!(shops.shown(), [typed.min(units); 2]);
            shops.answer(answered, accept);
            shops.rest();
            shops.assert(if accept { typed } else { units }, &[]);
        }
    }
}

#[test]
fn a_newer_number_outlasts_the_answer_to_an_older_one() {
    for accept in [true, false] {
        let mut shops = Shops::new(Ask);
        shops.edit(0, 8);
        shops.edit(1, 5);
        assert_eq!(shops.shown(), [5; 2]);
        shops.answer(0, accept);
        assert_eq!((shops.shown(), shops.questions()[0].if_accepted), ([5; 2], Some(5)));
        shops.answer(0, true);
        shops.assert(5, &[]);
    }
}

// Shopify explained an increase only after three minutes, so people typed it again.
#[test]
fn a_surplus_is_set_back_and_asked_about_at_once() {
    let mut shops = Shops::of_kind("shopify", Ask, 1, 10);
    shops.set(0, 30);
    shops.sync();
    let [early] = shops.questions()[..] else { panic!() };
    assert_eq!((shops.shown(), early.shown, early.is_escalated), ([10; 2], Some(30), false));
    shops.wait();
    let [late] = shops.questions()[..] else { panic!() };
    assert_eq!((late.number, late.is_pending, late.is_escalated), (early.number, false, true));
}

#[test]
fn a_restock_withdraws_its_question() {
    let mut shops = Shops::new(Ask);
    shops.sell(0, 4);
    shops.rest();
    let cancelled = shops.cancel(0, true);
    shops.set(0, 10);
    shops.sync();
    assert_eq!(shops.drifts(), [(4, None)]);
    shops.deliver(0, vec![cancelled]);
    shops.sync();
    shops.assert(10, &[]);
}

#[test]
fn a_count_includes_earlier_orders_and_no_later_movement() {
    for (typed, arrives) in [3, 30].into_iter().flat_map(|typed| (0..3).map(move |at| (typed, at)))
    {
        println!("{typed} typed, order at step {arrives}");
        let mut shops = Shops::new(Ask);
        shops.sell(0, 2);
        let mut late = std::mem::take(&mut shops.orders[0]);
        shops.node.now += MINUTE_MS;
        shops.set(0, typed);
        for step in 0..3 {
            shops.sync();
            if step == arrives {
                shops.deliver(0, std::mem::take(&mut late));
            }
            shops.rest();
            match step {
                0 => {
                    shops.sell(1, 1);
                    shops.receive(7);
                }
                1 => drop(shops.answer(0, true)),
                _ => {}
            }
        }
        shops.assert(typed + 6, &[]);
    }
}

#[test]
fn an_undo_brings_the_question_back() {
    for (typed, accept) in [(0, true), (0, false), (30, true), (30, false)] {
        let mut shops = Shops::with(Ask, 3, 10);
        shops.each(|shops| shops.edit(0, typed));
        shops.decide(accept);
        shops.undo();
        assert_eq!(shops.drifts(), [(typed - 10, None); 3]);
        shops
            .each(|shops| assert_eq!((shops.available(), shops.shown()), (10, [typed.min(10); 2])));
    }
}

#[test]
fn a_count_answers_an_edit_that_still_waits_for_orders() {
    for (typed, counted) in [(0, 7), (0, 10), (30, 12)] {
        let mut shops = Shops::new(Ask);
        shops.set(0, typed);
        shops.sync();
        shops.node.now += SECOND_MS;
        shops.count(counted);
        shops.rest();
        shops.assert(counted, &[]);
    }
}

// Amazon lists some orders after any wait.
#[test]
fn overwrite_answers_only_where_a_poll_rules_out_a_sale() {
    for (kind, shown) in [("amazon", 4), ("shopify", 10), ("woocommerce", 10)] {
        let mut shops = Shops::of_kind(kind, Overwrite, 1, 10);
        shops.set(0, 4);
        shops.wait();
        assert_eq!((shops.shown(), shops.drifts()), ([shown; 2], vec![(-6, None)]), "{kind}");
    }
}

// Twelve last units that sold at Amazon passed for another app, and went back on sale.
#[test]
fn a_mass_fall_lowers_all_shops_unless_a_program_is_evident() {
    for mode in [Ask, Accept, Overwrite] {
        for (units, other, reason) in [(1, 0, None), (10, 10, Some(AskReason::Program))] {
            let mut shops = Shops::of_kind("amazon", mode, 12, units);
            shops.each(|shops| shops.set(0, 0));
            shops.wait();
            shops.each(|shops| assert_eq!(shops.shown(), [0, other], "{mode:?}"));
            let reason = reason.or((mode == Accept).then_some(AskReason::Many));
            assert_eq!(shops.drifts(), [(-units, reason); 12]);
            shops.decide(false);
            shops.each(|shops| shops.assert(units, &[]));
        }
    }
}

#[test]
fn a_number_that_keeps_returning_closes_no_other_shop() {
    let mut shops = Shops::new(Ask);
    for other in [0, 0, 10] {
        shops.edit(0, 0);
        assert_eq!(shops.shown(), [0, other]);
        shops.decide(false);
    }
}

#[test]
fn a_zero_ends_all_sales_of_a_capped_listing() {
    let mut shops = Shops::with(Ask, 1, 100);
    let mut capped = policy(Mode::Shared, &[("a", 1), ("b", 1)], &[]);
    capped.max = Each::All(5);
    shops.follow(capped);
    shops.edit(0, 0);
    assert_eq!(shops.shown(), [0; 2]);
    shops.decide(true);
    shops.assert(0, &[]);
}

// The other shop rose again, and sold the broken units.
#[test]
fn the_missing_units_of_a_removed_shop_wait_for_a_count() {
    for (is_asked, abandon) in [(true, true), (true, false), (false, true), (false, false)] {
        let mut shops = Shops::new(Ask);
        shops.set(0, 4);
        shops.sync();
        if is_asked {
            shops.rest();
        }
        shops.node.apply(Command::RemoveChannel { channel: "a".into(), abandon });
        for _ in 0..3 {
            shops.node.now += 20 * SECOND_MS;
            shops.node.apply(Command::Tick);
            if shops.node.state.data().channels.contains_key("a") {
                shops.step(0, "P-0");
                shops.poll(0);
            }
            shops.step(1, "P-0");
        }
        assert!(!shops.node.state.data().channels.contains_key("a"));
        assert_eq!((shops.shown()[1], shops.needs_count()), (4, true));
        shops.count(9);
        shops.step(1, "P-0");
        assert_eq!(shops.shown()[1], 9);
        shops.node.check().unwrap();
    }
}

#[test]
fn the_audit_verifies_no_surplus_that_a_shop_keeps() {
    let mut shops = Shops::new(Accept);
    shops.sell(0, 1);
    shops.rest();
    shops.edit(0, 30);
    assert_eq!(shops.shown(), [30, 9]);
    let target = shops.node.state.data().audit_target("a", "P-0", &mut Exposures::default());
    assert_eq!(target.unwrap().excess(30), 21);
}

// The accepted number had the restocked units, and the cancellation added them again.
#[test]
fn a_count_includes_an_earlier_restock() {
    for kind in ["amazon", "woocommerce"] {
        let mut shops = Shops::of_kind(kind, Ask, 1, 10);
        shops.sell(0, 4);
        shops.wait();
        let cancelled = shops.cancel(0, true);
        shops.set(0, 10);
        shops.sync();
        shops.answer(0, true);
        shops.deliver(0, vec![cancelled]);
        shops.wait();
        shops.assert(10, &[]);
    }
}

#[test]
fn rejecting_a_surplus_releases_no_other_shops_missing_units() {
    let mut shops = Shops::new(Ask);
    shops.edit(0, 0);
    shops.edit(1, 20);
    shops.answer(1, false);
    assert_eq!((shops.shown(), shops.drifts()), ([0; 2], vec![(-10, None)]));
}

// The push of a sale elsewhere lands just after the last units have sold here.
#[test]
fn a_difference_that_ends_below_zero_is_no_edit() {
    let mut shops = Shops::with(Ask, 1, 2);
    shops.sell(1, 1);
    shops.poll(1);
    shops.during_push(|shops| shops.sell(0, 2));
    shops.rest();
    assert_eq!((shops.available(), shops.drifts()), (-1, vec![]));
}

// Amazon lists the orders of a flash sale only after minutes.
#[test]
fn an_early_poll_of_a_marketplace_proves_no_other_program() {
    let mut shops = Shops::of_kind("amazon", Ask, 12, 10);
    shops.each(|shops| shops.set(0, 0));
    shops.rest();
    shops.each(|shops| assert_eq!(shops.shown(), [0; 2]));
}

// The restock looks like a newer number until its order arrives. An answer in that time lost the typed delivery.
#[test]
fn a_question_returns_if_a_restock_has_replaced_it() {
    for (is_settled, accept) in [(true, true), (true, false), (false, true), (false, false)] {
        let mut shops = Shops::of_kind("shopify", Ask, 1, 12);
        shops.sell(0, 2);
        shops.rest();
        shops.set(0, 29);
        if is_settled {
            shops.rest();
        } else {
            shops.sync();
        }
        let cancelled = shops.restock_first_order();
        shops.set(0, 12);
        shops.sync();
        assert_eq!(shops.drifts(), [(2, None)]);
        shops.answer(0, accept);
        shops.deliver(0, vec![cancelled]);
        shops.rest();
        shops.assert(12, &[(19, None)]);
        shops.answer(0, true);
        shops.assert(31, &[]);
    }
}

#[test]
fn a_corrected_number_does_not_return_after_a_restock() {
    for (is_earlier, corrected, units) in [(true, 15, 15), (false, 12, 14)] {
        let mut shops = Shops::of_kind("shopify", Ask, 1, 12);
        shops.sell(0, 2);
        shops.rest();
        shops.edit(0, 40);
        let earlier = is_earlier.then(|| shops.restock_first_order());
        shops.set(0, corrected);
        shops.sync();
        shops.answer(0, true);
        shops.node.now += 5 * SECOND_MS;
        let cancelled = earlier.unwrap_or_else(|| shops.restock_first_order());
        shops.deliver(0, vec![cancelled]);
        shops.rest();
        shops.assert(units, &[]);
    }
}

// Whole seconds cannot tell whether the restock is in the number. If it is not, the next reading must not replace that number.
#[test]
fn a_restock_just_after_a_surplus_leaves_it_whole() {
    for sold in [0, 1, 2] {
        let mut shops = Shops::of_kind("shopify", Ask, 1, 12);
        shops.sell(0, 2);
        shops.rest();
        shops.set(0, 30);
        shops.sync();
        let cancelled = shops.restock_first_order();
        shops.deliver(0, vec![cancelled]);
        if sold > 0 {
            shops.node.now += 2 * SECOND_MS;
            shops.sell(0, sold);
            shops.poll(0);
        }
        shops.wait();
        shops.assert(12 - sold, &[(20, None)]);
    }
}

// The shops were raised by the rejected units until the newer number became a question.
#[test]
fn a_rejection_raises_no_shop_above_a_newer_number() {
    for (shop, is_sale) in [(0, false), (1, false), (0, true), (1, true)] {
        let mut shops = Shops::with(Ask, 1, 20);
        shops.edit(0, 15);
        if is_sale {
            shops.sell(shop, 5);
        }
        shops.set(shop, 10);
        shops.sync();
        shops.answer(0, false);
        assert_eq!(shops.shown(), [10; 2]);
        shops.rest();
        let (units, drifts) = if is_sale { (15, vec![]) } else { (10, vec![(-10, None)]) };
        assert_eq!((shops.shown(), shops.drifts()), ([units; 2], drifts));
    }
}

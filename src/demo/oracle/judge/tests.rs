//! Short histories whose results can be computed by hand.

use super::*;
use crate::{Conditions, Webhook, misses, misses_beside, needs_baseline, percent};

const SECOND: Millis = 1_000;
const MINUTE: Millis = 60 * SECOND;
const LOW: u64 = 250_000;

/// Some channels that sell the same SKU, with the quantity that each shows at the beginning.
struct Run {
    judge: Judge,
    item: JudgedItem,
    policy: SharingPolicy,
}

impl Run {
    fn new(policy: SharingPolicy, stock: Units, offers: &[(&str, u32, Units)]) -> Self {
        let channel = |(name, weight, _): &(&str, u32, Units)| SellingChannel {
            name: (*name).into(),
            kind: format!("kind of {name}"),
            weight: *weight,
            buffer: 0,
        };
        let mut judge = Judge::new(policy, offers.iter().map(channel).collect());
        let item = JudgedItem::new("MUG", "main");
        judge.stock(&item, stock);
        for (name, _, shown) in offers {
            judge.offer(name, &item, *shown);
        }
        judge.begin(0);
        Self { judge, item, policy }
    }

    fn shared(stock: Units) -> Self {
        Self::new(SharingPolicy::Shared, stock, &[("a", 1, stock), ("b", 1, stock)])
    }

    fn take(&mut self, at: Millis, event: &StockEvent) -> &mut Self {
        self.judge.take(at, &self.item, event);
        self
    }

    fn sells(&mut self, at: Millis, channel: &str, units: Units) -> &mut Self {
        self.take(
            at,
            &StockEvent::Sold { channel: channel.into(), units, webhook: Webhook::Prompt },
        )
    }

    fn sells_untold(
        &mut self,
        at: Millis,
        channel: &str,
        units: Units,
        webhook: Webhook,
    ) -> &mut Self {
        self.take(at, &StockEvent::Sold { channel: channel.into(), units, webhook })
    }

    /// The figures that were not reached in a run with faults, a minute after the last event.
    fn missed_with_faults(&mut self, at: Millis) -> String {
        self.judge.rest(at, MINUTE);
        misses(&self.judge.verdict(at), Conditions { policy: self.policy, has_faults: true })
            .join("; ")
    }

    fn is_set(&mut self, at: Millis, channel: &str, quantity: Units) -> &mut Self {
        self.take(at, &StockEvent::Set { channel: channel.into(), quantity })
    }

    /// The figures of all channels, and the figures that were not reached in a run without faults.
    fn ends(&mut self, at: Millis) -> (Figures, String) {
        self.judge.rest(at, 30 * SECOND);
        let verdict = self.judge.verdict(at);
        let missed = misses(&verdict, Conditions { policy: self.policy, has_faults: false });
        (verdict.whole, missed.join("; "))
    }

    fn oversold(&mut self, at: Millis) -> Vec<(OversellCause, Units)> {
        self.judge.verdict(at).whole.oversold.into_iter().collect()
    }
}

// eBay reports no cancellation, so a poll finds it up to a minute later. A sale in between is pushed without it.
#[test]
fn a_sale_need_not_show_an_earlier_cancellation_before_that_is_due() {
    let late = |sold_at: Millis| {
        let mut run = Run::shared(10);
        let cancelled = StockEvent::Cancelled {
            channel: "a".into(),
            units: 1,
            is_restocked: true,
            webhook: Webhook::Prompt,
        };
        run.take(0, &cancelled).sells(sold_at, "a", 3).is_set(sold_at + SECOND, "b", 7);
        run.is_set(sold_at + 20 * SECOND, "b", 8).ends(5 * MINUTE).0.late
    };
    assert_eq!(late(10 * SECOND), 0);
    // Both the cancellation and the sale are late.
    assert_eq!(late(2 * MINUTE), 2);
}

// A hub that hears of a sale only after a receipt takes it off one share, so that the shares are not exact.
#[test]
fn shares_are_exact_after_a_receipt_unless_a_webhook_was_lost() {
    let wrong = |webhook| {
        let split = SharingPolicy::Split { low_share_ppm: LOW };
        let mut run = Run::new(split, 10, &[("a", 1, 5), ("b", 1, 5)]);
        run.take(0, &StockEvent::Sold { channel: "a".into(), units: 2, webhook });
        run.take(MINUTE, &StockEvent::Received { units: 10 });
        run.is_set(2 * MINUTE, "a", 8).is_set(2 * MINUTE, "b", 10);
        run.judge.wrong(20 * MINUTE).len()
    };
    assert_eq!([Webhook::Prompt, Webhook::Lost].map(wrong), [2, 0]);
}

// If the judge reported faults where there are none, people would stop using it.
#[test]
fn a_sale_that_is_pushed_in_time_is_no_fault() {
    let mut run = Run::shared(10);
    let (figures, missed) = run.sells(10 * SECOND, "a", 2).is_set(12 * SECOND, "b", 8).ends(MINUTE);
    assert_eq!(missed, "");
    // Both show 10 for 10 s and 8 for 50 s. For 2 s, b shows 2 too many.
    assert_eq!((figures.on_sale, figures.wanted), (1_000_000, 1_000_000));
    assert_eq!((figures.excess, figures.changes, figures.sold), (4_000, 2, 2));
}

// The product once confirmed its own wish: each shop showed half of the stock, and every check passed.
#[test]
fn a_shop_that_shows_half_is_found() {
    let mut run = Run::shared(10);
    let (figures, missed) = run.is_set(0, "b", 5).ends(MINUTE);
    assert_eq!(percent(figures.fill_ppm()), "75.00");
    assert!(missed.contains("fill of kind of b is 50.00 %"), "{missed}");
    assert!(missed.contains("1 of 2 offers are wrong after 30 s: b shows 5 of MUG"), "{missed}");
    assert!(!missed.contains("kind of a"), "{missed}");
}

#[test]
fn a_change_that_is_not_shown_is_late() {
    // The time window is 5 s for a sale, 60 s for a cancellation and 300 s for a receipt.
    let cancelled = || StockEvent::Cancelled {
        channel: "a".into(),
        units: 1,
        is_restocked: true,
        webhook: Webhook::Prompt,
    };
    let events: [(StockEvent, Millis); 2] =
        [(cancelled(), MINUTE), (StockEvent::Received { units: 1 }, 5 * MINUTE)];
    for (event, window) in events {
        for (after, late) in [(window, 0), (window + 1, 1)] {
            let mut run = Run::shared(10);
            run.take(0, &event).is_set(after, "a", 11).is_set(after, "b", 11);
            let late = if matches!(event, StockEvent::Received { .. }) { 2 * late } else { late };
            assert_eq!(run.ends(10 * MINUTE).0.late, late, "{event:?} after {after} ms");
        }
    }
    let mut run = Run::shared(10);
    let (figures, missed) = run.sells(0, "a", 1).is_set(5_001, "b", 9).ends(MINUTE);
    let expected = "1 changes were late: b showed 10 of MUG at main at 5.000, and not 9";
    assert_eq!((figures.late, missed.as_str()), (1, expected));
}

// On a busy SKU some sale has never reached the hub yet, so even a correct hub never shows the exact target.
#[test]
fn a_setting_may_lack_what_is_on_its_way() {
    let mut run = Run::shared(100);
    for n in 0..20 {
        run.sells(n * SECOND, "a", 1);
        // Set a quantity that includes the sales until one second ago.
        run.is_set(n * SECOND + 500, "b", 100 - i64::try_from(n).unwrap());
    }
    assert_eq!(run.is_set(20 * SECOND, "b", 80).ends(MINUTE).1, "");
}

// An offer that shows exactly its target lacks no change, and gives no hub a reason to set it.
#[test]
fn an_offer_that_meets_its_target_in_time_is_not_late() {
    for (met_at, late) in [(2 * SECOND, 0), (6 * SECOND, 1)] {
        let mut run = Run::shared(10);
        run.sells(0, "a", 1).is_set(SECOND, "b", 8).sells(met_at, "a", 1);
        run.sells(met_at + 2 * SECOND, "a", 1).is_set(met_at + 4 * SECOND, "b", 7);
        assert_eq!(run.ends(MINUTE).0.late, late, "{met_at}");
    }
}

#[test]
fn who_could_not_be_told_is_not_late() {
    let mut run = Run::shared(10);
    run.judge.down(SECOND, "b");
    run.sells(2 * SECOND, "a", 1);
    run.judge.up(20 * SECOND, "b");
    let figures = run.ends(MINUTE).0;
    assert_eq!((figures.late, figures.late_excused), (0, 1));
}

// In `shared`, the last unit may be sold twice within seconds. Every other oversell is a fault, and its cause must be
// named.
#[test]
fn an_oversell_has_a_cause() {
    let mut run = Run::shared(1);
    run.sells(0, "a", 1).sells(3 * SECOND, "b", 1);
    assert_eq!(run.oversold(MINUTE), [(OversellCause::SameSeconds, 1)]);
    let mut run = Run::shared(1);
    run.sells(0, "a", 1).sells(9 * SECOND, "b", 1);
    assert_eq!(run.oversold(MINUTE), [(OversellCause::Late, 1)]);
    // An offer that follows each sale in time may always be one sale behind.
    let mut run = Run::shared(2);
    run.sells(0, "a", 1).sells(3 * SECOND, "a", 1).is_set(4 * SECOND, "b", 1);
    run.sells(6 * SECOND, "b", 1);
    assert_eq!(run.oversold(MINUTE), [(OversellCause::SameSeconds, 1)]);
    let mut run = Run::shared(2);
    run.sells(0, "a", 1).sells(3 * SECOND, "a", 1).sells(6 * SECOND, "b", 1);
    assert_eq!(run.oversold(MINUTE), [(OversellCause::Late, 1)]);
    let mut run = Run::shared(3);
    run.is_set(MINUTE, "b", 7).sells(2 * MINUTE, "b", 5);
    assert_eq!(run.oversold(3 * MINUTE), [(OversellCause::RaisedAboveStock, 2)]);
    // A sale between the reading and the push, which was not corrected.
    let mut run = Run::shared(1);
    run.sells(0, "b", 1).is_set(SECOND, "b", 1).sells(MINUTE, "b", 1);
    assert_eq!(run.oversold(2 * MINUTE), [(OversellCause::SaleOverwritten, 1)]);
    let mut run = Run::shared(1);
    run.take(0, &StockEvent::Edited { channel: "b".into(), quantity: 2 }).sells(SECOND, "b", 2);
    assert_eq!(run.oversold(2 * MINUTE), [(OversellCause::Edited, 1)]);
}

/// A run in which a person has taken 2 of 5 units off `a` by mistake.
fn lowered_by_mistake() -> Run {
    let mut run = Run::shared(5);
    run.judge.writes_safely("a");
    run.take(0, &StockEvent::Lowered { channel: "a".into(), units: 2 });
    run
}

fn noticed() -> StockEvent {
    StockEvent::Noticed { channel: "a".into() }
}

// No hub can tell a mistake from a broken unit, so no timer may put it back on sale.
#[test]
fn a_decrease_is_true_from_its_reading_until_its_answer() {
    assert_eq!(lowered_by_mistake().missed_with_faults(4 * MINUTE), "");
    let missed = lowered_by_mistake().take(SECOND, &noticed()).missed_with_faults(MINUTE);
    assert!(missed.contains("b shows 5 of MUG at main, and should show 3"), "{missed}");
    let raised = |is_answered: bool| {
        let mut run = lowered_by_mistake();
        run.take(SECOND, &noticed()).is_set(2 * SECOND, "b", 3);
        if is_answered {
            run.take(90 * MINUTE, &StockEvent::Rejected { channel: "a".into() });
        }
        run.is_set(90 * MINUTE, "a", 5).is_set(90 * MINUTE, "b", 5).missed_with_faults(99 * MINUTE)
    };
    assert_eq!(raised(true), "");
    assert!(
        raised(false).contains("2 pushes raised an offer above the stock"),
        "{}",
        raised(false)
    );
}

// A restock may make up for the missing units before any reading shows them.
#[test]
fn a_hidden_decrease_leaves_both_numbers_right() {
    let missed = |quantity: Units| {
        let (mut run, channel, webhook) = (lowered_by_mistake(), "a".into(), Webhook::Prompt);
        run.take(SECOND, &StockEvent::Cancelled { channel, units: 2, is_restocked: true, webhook });
        run.take(2 * SECOND, &noticed()).is_set(3 * SECOND, "b", quantity);
        run.missed_with_faults(20 * MINUTE)
    };
    assert_eq!([5, 7].map(missed), ["", ""]);
    assert!(missed(8).contains("b shows 8"), "{}", missed(8));
}

#[test]
fn an_increase_is_excused_until_its_reading() {
    let is_missed = |is_read: bool| {
        let mut run = Run::shared(5);
        run.edits(0, "a", 9);
        if is_read {
            run.take(SECOND, &noticed());
        }
        run.missed_with_faults(MINUTE).contains("a shows 9")
    };
    assert_eq!([false, true].map(is_missed), [false, true]);
}

#[test]
fn a_lost_webhook_excuses_for_eleven_minutes() {
    let mut run = Run::shared(5);
    run.take(0, &StockEvent::Sold { channel: "a".into(), units: 1, webhook: Webhook::Lost });
    run.judge.rest(MINUTE, MINUTE);
    run.judge.rest(11 * MINUTE, 11 * MINUTE);
    let verdict = run.judge.verdict(11 * MINUTE);
    let conditions = Conditions { policy: SharingPolicy::Shared, has_faults: true };
    assert_eq!(verdict.rests[0].unexcused().count(), 0);
    assert_eq!(misses(&verdict, conditions).len(), 1, "{verdict:?}");
}

#[test]
fn who_wants_what_is_there_is_turned_away() {
    let mut run = Run::shared(5);
    let wants = |units| StockEvent::TurnedAway { channel: "b".into(), units };
    run.is_set(0, "b", 0).take(0, &wants(5)).take(0, &wants(6));
    assert_eq!(run.ends(SECOND).0.turned_away, 5);
}

// Shares are kept, so a channel that sold most of its share is right to show little.
#[test]
fn several_distributions_of_a_split_are_right() {
    let policy = SharingPolicy::Split { low_share_ppm: LOW };
    let wrong = |stock: Units, shown: [Units; 3]| {
        let offers = [("a", 2, shown[0]), ("b", 1, shown[1]), ("c", 1, shown[2])];
        let run = Run::new(policy, stock, &offers);
        let wrong = run.judge.wrong(MINUTE);
        wrong.into_iter().map(|wrong| wrong.channel).collect::<String>()
    };
    assert_eq!(wrong(40, [20, 10, 10]), "");
    assert_eq!(wrong(40, [5, 15, 20]), "");
    // a shows less than a quarter of its share.
    assert_eq!(wrong(40, [4, 16, 20]), "a");
    // In the first case a unit is missing, and in the second one is on sale twice.
    assert_eq!(wrong(40, [20, 10, 9]), "c");
    assert_eq!(wrong(40, [21, 10, 10]), "a");
    assert_eq!(wrong(0, [0, 0, 0]), "");
    assert_eq!(wrong(1, [0, 1, 0]), "");
}

#[test]
fn a_split_is_judged_by_what_offers_show_together() {
    let policy = SharingPolicy::Split { low_share_ppm: LOW };
    let mut run = Run::new(policy, 40, &[("a", 1, 20), ("b", 1, 20)]);
    run.sells(0, "a", 10);
    let (figures, missed) = run.ends(MINUTE);
    assert_eq!((figures.fill_ppm(), figures.late, missed.as_str()), (1_000_000, 0, ""));
    // After a receipt, each offer must show its exact share within five minutes.
    run.take(MINUTE, &StockEvent::Received { units: 10 });
    run.is_set(2 * MINUTE, "a", 18).is_set(2 * MINUTE, "b", 22);
    assert_eq!(run.judge.wrong(5 * MINUTE).len(), 0);
    assert_eq!(run.judge.wrong(7 * MINUTE).len(), 2);
    run.is_set(8 * MINUTE, "b", 20);
    assert_eq!(run.ends(9 * MINUTE).0.late, 0);
    run.take(9 * MINUTE, &StockEvent::Received { units: 10 });
    assert_eq!(run.ends(15 * MINUTE).0.late, 1);
}

// If one lost webhook excused its SKU, a busy SKU would never be judged in a run with faults.
#[test]
fn an_untold_sale_excuses_only_its_own_units() {
    for webhook in [Webhook::Lost, Webhook::Late(5 * MINUTE)] {
        let missed = |quantity| {
            let mut run = Run::shared(100);
            run.sells_untold(0, "a", 2, webhook).sells(10 * SECOND, "a", 3);
            run.is_set(11 * SECOND, "b", quantity).missed_with_faults(2 * MINUTE)
        };
        assert_eq!([95, 97].map(missed), ["", ""]);
        let (above, below) = (missed(98), missed(94));
        assert!(above.contains("1 changes were late") && above.contains("b shows 98"), "{above}");
        assert!(above.contains("kind of b showed 0.9"), "{above}");
        assert!(below.contains("b shows 94") && below.contains("fill of kind of b"), "{below}");
    }
}

#[test]
fn an_excuse_ends_when_the_hub_can_know() {
    let missed = |webhook, is_down| {
        let mut run = Run::shared(10);
        run.judge.polls_within(70 * SECOND);
        run.sells_untold(0, "a", 1, webhook);
        if is_down {
            run.judge.down(SECOND, "a");
            run.judge.up(MINUTE, "a");
        }
        run.missed_with_faults(2 * MINUTE).contains("b shows 10")
    };
    assert!(missed(Webhook::Late(MINUTE), false) && missed(Webhook::Lost, false));
    assert!(!missed(Webhook::Lost, true));
}

// A hub can read what a shop has sold. So a late webhook does not excuse putting those units on sale there again.
#[test]
fn an_oversell_that_a_raise_caused_fails_a_run_with_faults() {
    let late = Webhook::Late(MINUTE);
    let mut run = Run::shared(1);
    run.sells_untold(0, "a", 1, late).sells(10 * SECOND, "b", 1).is_set(11 * SECOND, "a", 0);
    assert_eq!(run.oversold(20 * SECOND), [(OversellCause::WebhookLate, 1)]);
    assert_eq!(run.missed_with_faults(2 * MINUTE), "");
    let mut run = Run::shared(1);
    run.sells_untold(0, "a", 1, late).is_set(10 * SECOND, "a", 1).sells(20 * SECOND, "a", 1);
    let missed = run.is_set(21 * SECOND, "b", 0).missed_with_faults(2 * MINUTE);
    assert!(missed.contains("a was raised from 0 to 1 of MUG"), "{missed}");
    assert!(missed.contains("1 units were oversold: raised above stock"), "{missed}");
}

// One unit was read as gone, and one order has arrived. No hub can tell that these were two sales.
#[test]
fn an_overwritten_sale_hides_an_untold_one() {
    let is_blamed = |run: &mut Run| {
        run.is_set(30 * SECOND, "a", 7).is_set(31 * SECOND, "a", 9);
        run.missed_with_faults(MINUTE).contains("a was raised from 7 to 9")
    };
    let earlier = |quantity| {
        let mut run = Run::shared(10);
        run.sells_untold(0, "a", 1, Webhook::Lost).sells(10 * SECOND, "a", 1);
        is_blamed(run.is_set(11 * SECOND, "a", quantity))
    };
    assert_eq!([9, 8].map(earlier), [false, true]);
    let later = |sold_at| {
        let mut run = Run::shared(10);
        run.sells(0, "a", 1).is_set(SECOND, "a", 10).is_set(2 * SECOND, "a", 9);
        is_blamed(run.sells_untold(sold_at, "a", 1, Webhook::Lost))
    };
    assert_eq!([3 * SECOND, 10 * SECOND].map(later), [false, true]);
}

#[test]
fn an_overwritten_sale_hides_only_as_many_units_as_it_has() {
    let is_blamed = |quantity: Units| {
        let mut run = Run::shared(10);
        run.sells_untold(0, "a", 3, Webhook::Lost).sells(10 * SECOND, "a", 1);
        run.is_set(11 * SECOND, "a", 7);
        run.is_set(30 * SECOND, "a", 5).is_set(31 * SECOND, "a", quantity);
        run.missed_with_faults(MINUTE).contains(&format!("a was raised from 5 to {quantity}"))
    };
    assert_eq!([7, 8].map(is_blamed), [false, true]);
}

// Otherwise a hub that puts sold units back would earn the excuse for its next raise.
#[test]
fn an_overwritten_sale_counts_once() {
    for webhook in [Webhook::Prompt, Webhook::Lost] {
        let mut run = Run::shared(10);
        run.sells_untold(0, "a", 3, Webhook::Lost).sells_untold(10 * SECOND, "a", 1, webhook);
        run.is_set(11 * SECOND, "a", 7).is_set(12 * SECOND, "a", 7);
        run.is_set(30 * SECOND, "a", 5).is_set(31 * SECOND, "a", 8);
        assert!(run.missed_with_faults(MINUTE).contains("a was raised from 5 to 8"), "{webhook:?}");
    }
}

// Few units are on sale before a receipt, so that the seconds of its push would decide the fill.
#[test]
fn a_receipt_is_excused_for_as_long_as_a_sale() {
    let missed = |quantity, set_at| {
        let mut run = Run::shared(3);
        run.take(0, &StockEvent::Received { units: 24 }).is_set(0, "a", 27);
        run.is_set(SECOND, "b", quantity).is_set(set_at, "b", 27);
        run.missed_with_faults(MINUTE).contains("fill of kind of b")
    };
    assert!(!missed(3, 5 * SECOND));
    assert!(missed(3, 6 * SECOND) && missed(0, 5 * SECOND));
}

// The holding shop subtracts its held units itself. All others must not sell them.
#[test]
fn held_units_are_on_sale_nowhere() {
    let webhook = Webhook::Prompt;
    let held = || {
        let mut run = Run::shared(5);
        run.take(0, &StockEvent::Held { channel: "a".into(), units: 4, webhook });
        run
    };
    assert_eq!(held().is_set(SECOND, "b", 1).missed_with_faults(MINUTE), "");
    let twice = held().is_set(SECOND, "b", 1).is_set(SECOND, "a", 1).missed_with_faults(MINUTE);
    assert!(twice.contains("a shows 0 of MUG at main, and should show 1"), "{twice}");
    assert_eq!(held().sells(MINUTE, "b", 3).oversold(MINUTE), [(OversellCause::Held, 2)]);
    for (is_paid, target) in [(true, 1), (false, 5)] {
        let ended = StockEvent::HoldEnded { channel: "a".into(), units: 4, is_paid, webhook };
        let mut run = held();
        run.is_set(SECOND, "b", 1).take(MINUTE, &ended).is_set(MINUTE, "b", target);
        assert_eq!(run.missed_with_faults(3 * MINUTE), "");
    }
}

// If a hub that ignores holds reached the figures, a run with unpaid orders would prove nothing.
#[test]
fn sold_held_units_fail_a_run() {
    let mut run = Run::shared(20);
    run.take(0, &StockEvent::Held { channel: "a".into(), units: 19, webhook: Webhook::Prompt });
    let missed = run.sells(MINUTE, "b", 10).missed_with_faults(MINUTE);
    assert!(missed.contains("9 units were oversold: held units on sale"), "{missed}");
}

#[test]
fn a_refusal_excuses_too_little_only_while_it_would_be_repeated() {
    let is_missed = |refusal: &StockEvent, units| {
        let mut run = Run::shared(5);
        run.take(0, refusal).take(0, &StockEvent::Adjusted { units }).is_set(
            SECOND,
            "a",
            5 + units,
        );
        run.missed_with_faults(10 * MINUTE).contains("b shows 5")
    };
    let limited = StockEvent::Limited { channel: "b".into(), raise_max: 3 };
    assert_eq!([100, 3, -2].map(|units| is_missed(&limited, units)), [false, true, true]);
    assert!(is_missed(&StockEvent::Refused { channel: "b".into() }, 100));
}

// Another program that empties one shop must not close the others for long.
#[test]
fn a_second_writer_excuses_other_channels_for_a_minute() {
    let missed = |raised_at| {
        let mut run = Run::shared(5);
        run.take(0, &StockEvent::Overwritten { channel: "a".into(), quantity: 0 });
        run.take(MINUTE, &StockEvent::Noticed { channel: "a".into() }).is_set(MINUTE, "b", 0);
        run.is_set(raised_at, "b", 5).missed_with_faults(9 * MINUTE)
    };
    assert_eq!(missed(2 * MINUTE), "");
    assert!(
        missed(8 * MINUTE).starts_with("fill of kind of b is 33.33 %"),
        "{}",
        missed(8 * MINUTE)
    );
}

// A hub cannot tell a lagging reading from a lowering that was not applied. It may keep just those units back, and only
// until a reading can show the lowering.
#[test]
fn an_unconfirmed_lowering_excuses_its_units_for_a_while() {
    let missed = |units: Units, at: Millis| {
        let policy = SharingPolicy::Split { low_share_ppm: LOW };
        let mut run = Run::new(policy, 10, &[("a", 1, 7), ("b", 1, 3)]);
        run.take(0, &StockEvent::Unconfirmed { channel: "a".into(), units, for_ms: MINUTE });
        run.is_set(0, "a", 5).missed_with_faults(at)
    };
    assert_eq!(missed(2, MINUTE), "");
    assert!(missed(1, MINUTE).contains("fill") && missed(2, 2 * MINUTE).contains("fill"));
}

/// Channel `a` sells from two warehouses with 2 and 7 units, and `b` from the first one.
fn in_warehouses(policy: SharingPolicy, shown: [Units; 2], ahead_ppm: u64) -> Run {
    let mut run = Run::new(policy, 0, &[("a", 1, shown[0]), ("b", 1, shown[1])]);
    let sells_from = [("a".into(), &["main", "north"][..]), ("b".into(), &["main"][..])];
    run.judge.warehouses(&run.item, &[("main", 2), ("north", 7)], &sells_from, ahead_ppm);
    run
}

#[test]
fn each_channel_has_the_target_of_its_own_warehouses() {
    let wrong = |run: &Run| {
        run.judge.wrong(MINUTE).iter().map(|offer| (offer.shown, offer.target)).collect::<Vec<_>>()
    };
    let mut run = in_warehouses(SharingPolicy::Shared, [2, 2], 500_000);
    assert_eq!(wrong(&run), [(2, 9)]);
    run.is_set(0, "a", 9).sells(SECOND, "a", 1);
    assert_eq!(wrong(&run), []);
    let committed = |channel: &str, at: &str| StockEvent::Committed {
        channel: channel.into(),
        warehouse: at.into(),
        units: 1,
    };
    assert_eq!(wrong(run.take(SECOND, &committed("a", "main"))), [(2, 1)]);
    run.take(SECOND, &StockEvent::Announced { warehouse: "main".into(), units: 5 });
    assert_eq!(wrong(&run), [(8, 10), (2, 3)]);
    assert!(
        run.take(SECOND, &committed("b", "north")).ends(MINUTE).1.contains("at a wrong warehouse")
    );
}

// The total of 9 is right in each case. Only the warehouses tell that `b` cannot ship 3.
#[test]
fn a_split_must_fit_the_warehouses() {
    let split = SharingPolicy::Split { low_share_ppm: LOW };
    assert_eq!(in_warehouses(split, [7, 2], 0).ends(MINUTE).1, "");
    let mut run = in_warehouses(split, [6, 2], 0);
    let missed = run.is_set(SECOND, "b", 3).sells(10 * SECOND, "b", 3).ends(MINUTE).1;
    assert!(
        missed.contains("raised an offer above the stock")
            && missed.contains("1 units were oversold"),
        "{missed}"
    );
}

// A raise that was right when it was sent may arrive after a write-off or a short delivery.
#[test]
fn a_loss_excuses_only_its_units_of_a_raise_on_its_way() {
    let is_blamed = |after: Millis, quantity: Units| {
        let announced = |units| StockEvent::Announced { warehouse: "main".into(), units };
        let mut run = in_warehouses(SharingPolicy::Shared, [9, 2], 500_000);
        run.take(0, &announced(6)).take(MINUTE, &announced(-6));
        let missed = run.is_set(MINUTE + after, "b", quantity).ends(2 * MINUTE).1;
        missed.contains("raised an offer above the stock")
    };
    assert!(!is_blamed(SECOND, 5));
    assert!(is_blamed(SECOND, 6) && is_blamed(6 * SECOND, 5));
}

// A till's sale is committed at the default warehouse until its location is known. A real sale has its own excuse.
#[test]
fn a_provisional_commitment_excuses_only_its_units_of_a_raise_on_its_way() {
    let is_blamed = |is_sold: bool, after: Millis, quantity: Units| {
        let mut run = in_warehouses(SharingPolicy::Shared, [9, 0], 0);
        if is_sold {
            run.sells(MINUTE, "a", 1);
        }
        let (channel, warehouse) = ("a".into(), "main".into());
        run.take(MINUTE, &StockEvent::Committed { channel, warehouse, units: 1 });
        let missed = run.is_set(MINUTE + after, "b", quantity).ends(2 * MINUTE).1;
        missed.contains("raised an offer above the stock")
    };
    assert!(!is_blamed(false, SECOND, 2));
    assert!(is_blamed(false, SECOND, 3) && is_blamed(false, 6 * SECOND, 2));
    assert!(is_blamed(true, SECOND, 3));
}

// Right after an outage, a hub is still fetching the orders of that time.
#[test]
fn a_sale_may_lack_its_location_until_the_hub_has_recovered() {
    let is_blamed = |raised_at: Millis, quantity: Units| {
        let mut run = Run::shared(10);
        run.judge.down(SECOND, "a");
        run.judge.up(31 * SECOND, "a");
        let unplaced =
            StockEvent::Unplaced { channel: "a".into(), units: -2, webhook: Webhook::Prompt };
        run.sells(32 * SECOND, "a", 2).take(32 * SECOND, &unplaced).is_set(33 * SECOND, "b", 0);
        let missed = run.is_set(raised_at, "b", quantity).ends(2 * MINUTE).1;
        missed.contains("raised an offer above the stock")
    };
    assert!(!is_blamed(40 * SECOND, 10));
    assert!(is_blamed(40 * SECOND, 11) && is_blamed(42 * SECOND, 10));
}

// A hub cannot lower an offer against the channel's will, but it must try at once, and soon again.
#[test]
fn a_refused_lowering_excuses_an_oversell_until_its_retry() {
    use OversellCause::{Late, Refused};
    for (refused, sold, cause) in [(2, 7, Refused), (2, 8, Late), (7, 9, Late)] {
        let mut run = Run::shared(1);
        run.sells(0, "a", 1).take(refused * SECOND, &StockEvent::Refused { channel: "b".into() });
        assert_eq!(run.sells(sold * SECOND, "b", 1).oversold(MINUTE), [(cause, 1)]);
    }
}

// Each unit may have an excuse, and the merchant still has to cancel all these orders.
#[test]
fn excused_faults_must_be_fewer_than_those_of_the_baseline() {
    let verdict = |sold: Units| {
        let mut run = Run::new(SharingPolicy::Shared, 1, &[("a", 1, 1)]);
        run.edits(0, "a", 5).sells(SECOND, "a", sold);
        assert_eq!(run.missed_with_faults(MINUTE), "");
        run.judge.verdict(MINUTE)
    };
    let missed = |sold, plainly| misses_beside(&verdict(sold), &verdict(plainly)).join("; ");
    assert_eq!([missed(1, 1), missed(2, 3)], ["", ""]);
    assert_eq!(missed(3, 3), "2 units were oversold after faults, and by the baseline 2");
    assert_eq!(missed(1, 5), "1 offers are above their target after 60 s, and of the baseline 0");
    assert!(needs_baseline(&verdict(1)) && needs_baseline(&verdict(5)));
    assert!(!needs_baseline(&Verdict::default()));
}

impl Run {
    /// Ends an audit of a channel, while a condition names the offer on `named`. Returns the unreported offers so far.
    fn audited(&mut self, channel: &str, is_complete: bool, named: &str) -> usize {
        self.judge.audit_ends(channel, is_complete, |name, _| name == named);
        self.judge.verdict.unreported.len()
    }

    fn edits(&mut self, at: Millis, channel: &str, quantity: Units) -> &mut Self {
        self.take(at, &StockEvent::Edited { channel: channel.into(), quantity })
    }
}

// An edit excuses the offer for minutes. If it excused the audit too, an audit that finds nothing would pass.
#[test]
fn an_offer_that_stays_wrong_through_an_audit_must_be_named() {
    let mut run = Run::shared(10);
    run.edits(0, "a", 15).judge.audit_begins(SECOND, "a");
    assert_eq!(run.audited("a", true, "a"), 0);
    run.judge.audit_begins(2 * SECOND, "a");
    assert_eq!(run.sells(3 * SECOND, "a", 1).audited("a", true, "b"), 1);
    assert!(
        run.missed_with_faults(MINUTE).contains("1 offers are wrong and unreported: a shows 14")
    );
}

// No audit can find an edit that follows its reading, nor a sale of which only another channel knows.
#[test]
fn an_audit_need_not_name_a_passing_difference() {
    let mut run = Run::shared(10);
    run.edits(0, "a", 15).judge.audit_begins(SECOND, "a");
    run.is_set(2 * SECOND, "a", 10).edits(3 * SECOND, "a", 15);
    assert_eq!(run.audited("a", true, ""), 0);
    run.sells_untold(4 * SECOND, "a", 2, Webhook::Lost).judge.audit_begins(MINUTE, "b");
    assert_eq!(run.audited("b", true, ""), 0);
    run.judge.audit_begins(20 * MINUTE, "b");
    assert_eq!(run.audited("b", true, ""), 1);
}

// Another program's zero looks like a sale until a poll, so the other shops rightly show 0 meanwhile.
#[test]
fn an_audit_need_not_name_an_unsettled_edit_of_another_channel() {
    let mut run = Run::shared(10);
    run.take(0, &StockEvent::Overwritten { channel: "a".into(), quantity: 0 });
    run.is_set(SECOND, "b", 0).judge.audit_begins(2 * SECOND, "b");
    assert_eq!(run.audited("b", true, ""), 0);
    run.judge.audit_begins(20 * MINUTE, "b");
    assert_eq!(run.audited("b", true, ""), 1);
}

// A hub could call each audit incomplete.
#[test]
fn only_an_outage_lets_an_incomplete_audit_report_an_offer() {
    let mut run = Run::shared(10);
    run.edits(0, "a", 15).judge.audit_begins(SECOND, "a");
    run.judge.down(2 * SECOND, "a");
    run.judge.up(3 * SECOND, "a");
    assert_eq!(run.audited("a", false, ""), 0);
    run.judge.audit_begins(4 * SECOND, "a");
    assert_eq!(run.audited("a", false, ""), 1);
}

// Several distributions are right, so the judge cannot tell which share is the wrong one.
#[test]
fn split_offers_are_audited_together() {
    for (named, unreported) in [("a", 0), ("", 1)] {
        let mut run =
            Run::new(SharingPolicy::Split { low_share_ppm: LOW }, 10, &[("a", 1, 9), ("b", 1, 5)]);
        run.judge.audit_begins(0, "b");
        assert_eq!(run.audited("b", true, ""), 0);
        run.judge.audit_begins(SECOND, "a");
        assert_eq!(run.audited("a", true, named), unreported);
    }
}

// An audit that names every offer would never leave one unreported.
#[test]
fn a_finding_without_a_fault_is_a_false_alarm() {
    let verdict = Verdict { findings: vec!["a shows 9".into()], ..Verdict::default() };
    let missed =
        |has_faults| misses(&verdict, Conditions { policy: SharingPolicy::Shared, has_faults });
    assert_eq!(missed(false), ["audits raised 1 false alarms: a shows 9"]);
    assert_eq!(missed(true), [""; 0]);
}

// A hub pushes a sale at once, with the receipt before it. It cannot do so before it has heard of the sale.
#[test]
fn an_untold_sale_leaves_a_receipt_its_own_window() {
    let late = |webhook, set_at| {
        let mut run = Run::shared(3);
        run.take(0, &StockEvent::Received { units: 24 }).is_set(SECOND, "a", 27);
        run.take(MINUTE, &StockEvent::Sold { channel: "a".into(), units: 1, webhook });
        run.is_set(set_at, "b", 26);
        run.judge.verdict(10 * MINUTE).whole.late
    };
    assert_eq!(late(Webhook::Late(MINUTE), 2 * MINUTE), 0);
    assert_eq!(late(Webhook::Late(MINUTE), 6 * MINUTE), 1);
    assert_eq!(late(Webhook::Prompt, 2 * MINUTE), 1);
}

#[test]
fn an_untold_cancellation_leaves_a_receipt_its_own_window() {
    let late = |webhook| {
        let mut run = Run::shared(3);
        run.take(0, &StockEvent::Received { units: 24 }).is_set(SECOND, "a", 27);
        let channel = "a".into();
        run.take(MINUTE, &StockEvent::Cancelled { channel, units: 1, is_restocked: true, webhook });
        run.is_set(4 * MINUTE, "b", 28).ends(10 * MINUTE).0.late
    };
    assert_eq!([Webhook::Lost, Webhook::Prompt].map(late), [0, 1]);
}

// Pre-ordered goods do not come, and a customer is faster than any push.
#[test]
fn a_unit_may_sell_until_a_push_can_follow_its_loss() {
    let missed = |sold_at: Millis| {
        let announced = |units| StockEvent::Announced { warehouse: "main".into(), units };
        let mut run = in_warehouses(SharingPolicy::Split { low_share_ppm: LOW }, [7, 2], 1_000_000);
        run.take(0, &announced(1)).is_set(0, "b", 3).take(MINUTE, &announced(-1));
        run.sells(MINUTE + sold_at, "b", 3).ends(2 * MINUTE).1
    };
    assert!(!missed(SECOND).contains("oversold"), "{}", missed(SECOND));
    assert!(missed(6 * SECOND).contains("1 units were oversold: lowered late"));
}

// Only a fresh reading tells whether the channel has put the unit back itself. The other channels need no reading.
#[test]
fn a_lagging_channel_may_get_a_cancelled_unit_after_its_lag() {
    let late = |own_at: Millis, other_at: Millis| {
        let mut run = Run::shared(10);
        let (units, webhook) = (1, Webhook::Prompt);
        run.take(0, &StockEvent::NotRestocked { channel: "a".into(), units, for_ms: MINUTE });
        run.take(
            0,
            &StockEvent::Cancelled { channel: "a".into(), units, is_restocked: false, webhook },
        );
        run.is_set(other_at, "b", 11).is_set(own_at, "a", 11);
        let figures = run.ends(5 * MINUTE).0;
        (figures.late, figures.short_unexcused > 0)
    };
    assert_eq!(late(2 * MINUTE, SECOND), (0, false));
    assert_eq!(late(2 * MINUTE, 2 * MINUTE), (1, true));
    assert!(late(3 * MINUTE, SECOND).1);
}

// A payment lowers the shop's quantity like a sale, between the reading and the push.
#[test]
fn only_a_service_without_a_safe_write_excuses_an_overwritten_payment() {
    let is_blamed = |is_safe: bool, after: Millis| {
        let (mut run, units, webhook) = (Run::shared(5), 2, Webhook::Prompt);
        if is_safe {
            run.judge.writes_safely("a");
        }
        run.take(0, &StockEvent::Held { channel: "a".into(), units, webhook }).is_set(0, "b", 3);
        run.take(
            MINUTE,
            &StockEvent::HoldEnded { channel: "a".into(), units, is_paid: true, webhook },
        );
        run.is_set(MINUTE + after, "a", 5).missed_with_faults(2 * MINUTE).contains("a was raised")
    };
    assert!(!is_blamed(false, SECOND));
    assert!(is_blamed(true, SECOND) && is_blamed(false, 6 * SECOND));
}

// A hub that pauses for longer after each failure must not earn a longer excuse.
#[test]
fn an_outage_excuses_only_the_window_of_a_sale_after_its_end() {
    for (after, cause) in [(4, OversellCause::ChannelDown), (6, OversellCause::Late)] {
        let mut run = Run::shared(1);
        run.judge.down(0, "b");
        run.sells(SECOND, "a", 1).judge.up(MINUTE, "b");
        assert_eq!(run.sells(MINUTE + after * SECOND, "b", 1).oversold(2 * MINUTE), [(cause, 1)]);
    }
}

// The hub cannot know that change within its window, whatever else the offer shows by then.
#[test]
fn a_sale_with_a_late_webhook_is_not_late() {
    let mut run = Run::shared(10);
    run.sells_untold(0, "a", 1, Webhook::Late(MINUTE)).is_set(SECOND, "b", 8);
    let figures = run.ends(MINUTE).0;
    assert_eq!((figures.late, figures.late_excused), (0, 1));
    assert!(figures.short_unexcused > 0);
}

// The offer was right after its own sale, so the restock that raises it again has a window of its own.
#[test]
fn an_offer_that_sells_its_last_unit_shows_an_earlier_sale() {
    let mut run = Run::shared(1);
    let (channel, webhook) = ("b".into(), Webhook::Prompt);
    run.sells(0, "a", 1).sells(SECOND, "b", 1);
    run.take(4 * SECOND, &StockEvent::Cancelled { channel, units: 1, is_restocked: true, webhook });
    assert_eq!(run.is_set(6 * SECOND, "b", 0).ends(MINUTE).0.late, 0);
}

#[test]
fn a_change_is_not_late_if_a_limit_refused_its_push() {
    for (is_pushed, late) in [(true, 0), (false, 1)] {
        let mut run = Run::new(SharingPolicy::Shared, 6, &[("a", 1, 6), ("b", 1, 0)]);
        run.sells(0, "a", 2);
        if is_pushed {
            run.take(SECOND, &StockEvent::Limited { channel: "b".into(), raise_max: 3 });
        }
        run.sells(4 * SECOND, "a", 2).is_set(6 * SECOND, "b", 2);
        assert_eq!(run.ends(MINUTE).0.late, late);
    }
}

// A restock and a sale whose webhook was lost would leave the same quantity.
#[test]
fn a_skipped_restock_during_an_outage_waits_for_a_poll() {
    let late = |is_restocked, down_at: Millis, sold_at: Millis| {
        let mut run = Run::shared(10);
        let (channel, webhook) = ("a".into(), Webhook::Prompt);
        run.judge.polls_within(MINUTE);
        if down_at == 0 {
            run.judge.down(0, "a");
        }
        run.take(0, &StockEvent::Cancelled { channel, units: 1, is_restocked, webhook });
        run.is_set(0, "a", 11).is_set(0, "b", 11).judge.down(down_at, "a");
        run.judge.up(2 * MINUTE, "a");
        run.sells(sold_at, "a", 3).is_set(sold_at, "b", 7);
        run.ends(5 * MINUTE).0.late
    };
    let soon = 150 * SECOND;
    assert_eq!([late(false, 0, soon), late(false, 10 * SECOND, soon)], [0, 0]);
    assert_eq!(
        [late(false, 0, 4 * MINUTE), late(false, MINUTE, soon), late(true, 0, soon)],
        [1; 3]
    );
}

#[test]
fn a_skipped_restock_with_a_lost_webhook_is_excused_once() {
    let late = |shown| {
        let mut run = Run::shared(10);
        let (channel, webhook) = ("a".into(), Webhook::Lost);
        run.judge.down(0, "a");
        run.take(0, &StockEvent::Cancelled { channel, units: 1, is_restocked: false, webhook });
        run.is_set(0, "b", 11).sells(2 * MINUTE, "a", 3).is_set(2 * MINUTE, "b", shown);
        run.ends(3 * MINUTE).0.late
    };
    assert_eq!([7, 6].map(late), [0, 1]);
}

// A lowering that lands after its timeout looks like a sale, so all shops must lack its units until a poll.
#[test]
fn a_misleading_fall_excuses_its_units_until_a_poll() {
    let missed = |shown, at| {
        let mut run = Run::shared(10);
        run.judge.polls_within(MINUTE);
        let (channel, webhook) = ("a".into(), Webhook::Lost);
        run.take(0, &StockEvent::Misleading { channel, units: -2, webhook });
        !run.is_set(0, "b", shown).missed_with_faults(at).is_empty()
    };
    assert!(!missed(8, MINUTE - 1));
    assert!(missed(8, MINUTE) && missed(7, SECOND) && missed(11, SECOND));
}

// A difference lands on top of the push that replaced it. A raise of another size is the hub's own.
#[test]
fn only_the_size_of_an_unanswered_raise_excuses_it() {
    for (raised_to, faults) in [(12, 0), (11, 1)] {
        let mut run = Run::shared(10);
        run.take(0, &StockEvent::Received { units: 3 });
        run.take(
            0,
            &StockEvent::Unanswered { channel: "a".into(), quantity: 13, for_ms: 20 * SECOND },
        );
        run.sells(SECOND, "b", 4).is_set(7 * SECOND, "a", 9).is_set(15 * SECOND, "a", raised_to);
        assert_eq!(run.judge.verdict(15 * SECOND).whole.raised_above_stock, faults, "{raised_to}");
    }
}

// No reading during an outage can tell whether the push has landed.
#[test]
fn an_unanswered_push_hides_a_decrease_until_its_outage_ends() {
    for (down_at, excuse) in [(10 * SECOND, Some(Excuse::Undecided)), (30 * SECOND, None)] {
        let (mut run, channel) = (Run::shared(10), || String::from("a"));
        run.take(
            0,
            &StockEvent::Unanswered { channel: channel(), quantity: 9, for_ms: 20 * SECOND },
        );
        run.judge.down(down_at, "a");
        run.take(MINUTE, &StockEvent::Lowered { channel: channel(), units: 1 });
        run.judge.up(2 * MINUTE, "a");
        run.take(2 * MINUTE, &StockEvent::Noticed { channel: channel() });
        assert_eq!(run.judge.wrong(3 * MINUTE)[0].excuse, excuse, "{down_at}");
    }
}

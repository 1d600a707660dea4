//! Random stories against a model that knows only the true events, in the order in which they happened.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use state::Millis;
use state::changes::documents::{DocumentVerb, Ending};
use state::changes::stocktakes::IfCounted;
use state::ledger::MovementKind;
use state::limits::LEVEL_COUNTS_MAX;

use super::stocktakes::opening;
use super::warehouse::{OPENING, SKUS, Warehouse};
use crate::common::{Node, cases};

type Sku = &'static str;

#[derive(Clone, Debug)]
enum Event {
    Order {
        lines: Vec<(Sku, i64)>,
        is_sale_late: bool,
    },
    Breakage(i64),
    Drift(i64),
    Count(Sku, i64),
    WrongCount {
        sku: Sku,
        units: i64,
        is_timed: bool,
    },
    WrongMovement(Sku, MovementKind, i64),
    /// A file has too many units, and another corrects it.
    Receipt {
        sku: Sku,
        units: i64,
        surplus: i64,
    },
    WrongReceipt(Sku, i64),
    /// A right receipt is lowered by mistake later, and that is undone later still.
    WrongCorrection(Sku, i64),
    /// A transfer has too many units. It is corrected, and then cancelled by mistake, which is undone.
    Transfer(Sku, i64),
    /// An order is delivered short, received in full by mistake, and closed after the undo.
    ShortOrder(Sku, i64),
    /// A stocktake has one shelf twice. It is applied, undone, corrected and applied again.
    Stocktake(Sku, i64),
    Merge(Sku, Sku),
}

fn event() -> impl Strategy<Value = Event> {
    let (sku, few, many) = (|| select(&SKUS[..3]), || 1..9i64, || 300..700i64);
    let kinds = select(vec![MovementKind::Adjustment, MovementKind::Return, MovementKind::Sale]);
    prop_oneof![
        4 => (vec((select(&SKUS[..]), few()), 1..4), any::<bool>())
            .prop_map(|(lines, is_sale_late)| Event::Order { lines, is_sale_late }),
        1 => few().prop_map(Event::Breakage),
        2 => few().prop_map(Event::Drift),
        5 => (sku(), many()).prop_map(|(sku, units)| Event::Count(sku, units)),
        4 => (sku(), many(), any::<bool>())
            .prop_map(|(sku, units, is_timed)| Event::WrongCount { sku, units, is_timed }),
        1 => (sku(), kinds, few()).prop_map(|(sku, kind, units)| Event::WrongMovement(sku, kind, units)),
        2 => (sku(), 0..9i64, few()).prop_map(|(sku, units, surplus)| Event::Receipt { sku, units, surplus }),
        1 => (sku(), few()).prop_map(|(sku, units)| Event::WrongReceipt(sku, units)),
        2 => (sku(), few()).prop_map(|(sku, units)| Event::WrongCorrection(sku, units)),
        2 => (sku(), few()).prop_map(|(sku, units)| Event::Transfer(sku, units)),
        1 => (sku(), few()).prop_map(|(sku, units)| Event::ShortOrder(sku, units)),
        3 => (sku(), many()).prop_map(|(sku, units)| Event::Stocktake(sku, units)),
        2 => select(vec![Event::Merge("MUG", "TWIN"), Event::Merge("TWIN", "MUG")]),
    ]
}

/// A true event.
#[derive(Clone, Copy)]
enum Truth {
    Moved(Sku, i64),
    Counted(Sku, i64),
    Merged,
}

/// The model: the units of `MUG`, `TWIN` and `CUP` after the true events.
fn shelves(mut truths: Vec<(Millis, Truth)>) -> [i64; 3] {
    truths.sort_by_key(|(at, _)| *at);
    let (mut units, mut shelves) = ([OPENING; 3], [0, 1, 2]);
    for (_, truth) in truths {
        let shelf = |sku| shelves[SKUS.iter().position(|known| *known == sku).unwrap()];
        match truth {
            Truth::Moved("SET", sets) => {
                units[shelf("MUG")] += 2 * sets;
                units[shelf("CUP")] += sets;
            }
            Truth::Moved(sku, moved) => units[shelf(sku)] += moved,
            Truth::Counted(sku, counted) => units[shelf(sku)] = counted,
            Truth::Merged => (units[0], shelves[1]) = (units[0] + units[1], 0),
        }
    }
    shelves.map(|shelf| units[shelf])
}

/// A report or a correction that is on its way.
type Pending = Box<dyn FnOnce(&mut Story)>;

struct Story {
    ledger: Warehouse,
    truths: Vec<(Millis, Truth)>,
    step: usize,
    /// Each has the step at which it arrives.
    pending: Vec<(usize, Pending)>,
    merged_at: Option<Millis>,
    wrong_counts: usize,
}

impl Story {
    fn after(&mut self, steps: usize, action: impl FnOnce(&mut Self) + 'static) {
        self.pending.push((self.step + steps, Box::new(action)));
    }

    fn undo_after(&mut self, steps: usize, change: u64) {
        self.after(steps, move |story| story.ledger.undo(change));
    }

    fn end_step(&mut self) {
        while let Some(due) = self.pending.iter().position(|(step, _)| *step <= self.step) {
            self.pending.remove(due).1(self);
        }
        self.step += 1;
    }

    fn upload(&mut self, sku: Sku, units: i64, at: Millis) {
        // A count from before a merge that is uploaded after it may mean one side or both.
        let is_clear = sku == "CUP" || self.merged_at.is_none_or(|merged| merged < at);
        if is_clear && self.ledger.count(sku, units, Some(at)).is_some() {
            self.truths.push((at, Truth::Counted(sku, units)));
        }
    }

    fn transfer(&mut self, at: Millis, sku: Sku, units: i64, delay: usize) {
        let reference = format!("T{at}");
        // Wrong counts can leave too few units to send.
        if self.ledger.level(sku).on_hand < 2 * units {
            return;
        }
        self.truths.push((at, Truth::Moved(sku, -units)));
        self.ledger.document(&reference, DocumentVerb::Create, &[(sku, 2 * units)]);
        self.after(delay, move |story| {
            story.ledger.document(&reference, DocumentVerb::Edit, &[(sku, units)]);
            let mistake =
                story.ledger.document(&reference, DocumentVerb::End(Ending::Cancelled), &[]);
            story.undo_after(delay, mistake);
        });
    }

    fn short_order(&mut self, at: Millis, sku: Sku, units: i64, delay: usize) {
        let reference = format!("PO{at}");
        self.truths.push((at, Truth::Moved(sku, units)));
        self.ledger.document(&reference, DocumentVerb::Create, &[(sku, 2 * units)]);
        self.ledger.document(&reference, DocumentVerb::Receive, &[(sku, units)]);
        let mistake = self.ledger.document(&reference, DocumentVerb::Receive, &[]);
        self.after(delay, move |story| {
            story.ledger.undo(mistake);
            story.ledger.document(&reference, DocumentVerb::End(Ending::Closed), &[]);
        });
    }

    fn stocktake(&mut self, at: Millis, sku: Sku, units: i64, delay: usize) {
        let name = self.ledger.node.state.data().current_sku(sku).to_owned();
        if let Err(reason) = self.ledger.ask_stocktake(opening(&[name.as_str()])) {
            assert!(reason.contains("an open stocktake"), "{reason}");
            return;
        }
        let id = self.ledger.node.index;
        let save = move |story: &mut Self, shelf: i64, if_counted: IfCounted| {
            story.ledger.count_shelves(id, at, &[(name.as_str(), shelf)], if_counted).unwrap();
        };
        save(self, units, IfCounted::Reject);
        save(self, 40, IfCounted::Add);
        let is_applied_early = self.wrong_counts + 1 < LEVEL_COUNTS_MAX;
        self.wrong_counts += usize::from(is_applied_early);
        let mistake = is_applied_early.then(|| self.ledger.apply_stocktake(id));
        let finish = move |story: &mut Self| {
            // A merge makes its SKUs uncounted.
            if sku == "CUP" || story.merged_at.is_none_or(|merged| merged < at) {
                save(story, units - 40, IfCounted::Replace);
                save(story, 40, IfCounted::Add);
                if story.ledger.count_row(sku, units, Some(at)).is_some() {
                    story.truths.push((at, Truth::Counted(sku, units)));
                }
            }
            story.ledger.apply_stocktake(id);
        };
        self.reopen_after(delay, mistake, Box::new(finish));
    }

    /// Undoes the change of a stocktake, if it has one, as soon as no other is in the way. Then finishes it.
    fn reopen_after(&mut self, steps: usize, mistake: Option<u64>, finish: Pending) {
        self.after(steps, move |story| {
            if mistake.is_none_or(|change| story.ledger.reopen_stocktake(change)) {
                finish(story);
            } else {
                story.reopen_after(1, mistake, finish);
            }
        });
    }

    fn happens(&mut self, event: Event, delay: usize) {
        let at = self.ledger.moment();
        let reference = at.to_string();
        match event {
            Event::Order { lines, is_sale_late } => {
                self.truths
                    .extend(lines.iter().map(|(sku, units)| (at, Truth::Moved(sku, -units))));
                // Only its open order tells which side of a merge a kit has taken.
                let is_late = is_sale_late && lines.iter().all(|(sku, _)| *sku != "SET");
                let sold = lines.clone();
                self.after(4 * usize::from(is_late), move |story| {
                    story.ledger.order(at, &sold, false);
                });
                self.after(delay, move |story| story.ledger.order(at, &lines, true));
            }
            Event::Breakage(units) => self.after(delay, move |story| {
                story.truths.push((at, Truth::Moved("CUP", -units)));
                story.ledger.book(MovementKind::Adjustment, "CUP", -units, Some(at));
            }),
            Event::Drift(units) => {
                self.ledger.edit_market(units);
                self.after(delay, |story| {
                    let drift = story.ledger.accept_drift();
                    story.truths.extend(drift.map(|(at, units)| (at, Truth::Moved("CUP", units))));
                });
            }
            Event::Count(sku, units) => {
                self.after(delay / 2, move |story| story.upload(sku, units, at));
            }
            Event::WrongCount { sku, units, is_timed }
                if self.wrong_counts + 1 < LEVEL_COUNTS_MAX =>
            {
                self.wrong_counts += 1;
                let change = self.ledger.count(sku, units, is_timed.then_some(at));
                self.undo_after(delay, change.unwrap());
            }
            Event::WrongMovement(sku, kind, units) => {
                let change = self.ledger.import(kind, sku, units);
                self.undo_after(delay, change);
            }
            Event::Receipt { sku, units, surplus } => {
                self.truths.push((at, Truth::Moved(sku, units)));
                self.ledger.receive(&reference, sku, units + surplus);
                self.after(delay, move |story| _ = story.ledger.receive(&reference, sku, units));
            }
            Event::WrongReceipt(sku, units) => {
                let change = self.ledger.receive(&reference, sku, units);
                self.undo_after(delay, change);
            }
            Event::WrongCorrection(sku, units) => {
                self.truths.push((at, Truth::Moved(sku, units)));
                self.ledger.receive(&reference, sku, units);
                self.after(delay, move |story| {
                    let change = story.ledger.receive(&reference, sku, units / 2);
                    story.undo_after(delay, change);
                });
            }
            Event::Transfer(sku, units) => self.transfer(at, sku, units, delay),
            Event::ShortOrder(sku, units) => self.short_order(at, sku, units, delay),
            Event::Stocktake(sku, units) => self.stocktake(at, sku, units, delay),
            Event::Merge(from, into) if self.merged_at.is_none() => {
                self.merged_at = Some(at);
                self.truths.push((at, Truth::Merged));
                self.ledger.merge(from, into);
            }
            Event::Merge(..) | Event::WrongCount { .. } => {}
        }
    }
}

proptest! {
    #![proptest_config(cases(600))]

    #[test]
    fn any_order_of_arrival_gives_the_true_stock(events in vec((event(), 0..10usize), 1..20)) {
        let (truths, step, pending, merged_at, wrong_counts) = Default::default();
        let mut story = Story { ledger: Warehouse::new(Node::default()), truths, step, pending, merged_at, wrong_counts };
        for (event, delay) in events {
            story.happens(event, delay);
            story.end_step();
        }
        while !story.pending.is_empty() {
            story.end_step();
        }
        let levels = [0, 1, 2].map(|n| story.ledger.level(SKUS[n]));
        prop_assert_eq!(levels.map(|of| (of.on_hand, of.committed)), shelves(story.truths).map(|units| (units, 0)));
        prop_assert!(!story.ledger.asks_for_count());
        prop_assert_eq!(story.ledger.node.check(), Ok(()));
    }
}

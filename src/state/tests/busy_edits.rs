//! Promise: no edit of a listing that sells every few seconds ends silently wrong. The merchant may be asked whether the shop is
//! right, and for a count if the size is uncertain. A reported write needs neither.
//!
//! The shop is a model in steps of 100 ms. Sales and cancellations fall between the reading and the writing of pushes, and their
//! webhooks are late or lost.

use std::collections::BTreeMap;

use memory_shop::{MemoryShop, OrderChange};
use proptest::prelude::RngExt as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use state::Millis;
use state::channel::Definition;
use state::command::reply::PushStep;
use state::command::{Command, Fact, Settled, StockWrite, WriteOrigin};
use state::limits::{DAY_MS, MINUTE_MS, SECOND_MS};
use state::order::OrderTraits;
use state::sync::drift::ShopDecision;
use state::sync::edits::EditMode;

use crate::common::{self, Node, image};

const STEP_MS: Millis = 100;
const POLL_MS: Millis = 5 * SECOND_MS;
const STOCK: i64 = 900;

/// A call to the shop, by what it does next.
enum Call {
    Read(PushStep),
    Write { read: i64, step: PushStep },
    Settle { revision: u64, result: Settled },
}

/// The way in which a shop reports an edit.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Report {
    Quantity,
    Write,
}

/// The events in 100 seconds.
#[derive(Clone, Copy, Debug)]
struct Pace {
    /// The sales of the shop, and as many at the till.
    sales: u32,
    cancellations: u32,
}

/// The listing `MUG` of the shop `a`, and a till `b` that sells the same stock.
struct BusyShop {
    node: Node,
    dice: TestRng,
    kind: &'static str,
    shop: MemoryShop,
    shelf: i64,
    /// The call that is under way: its next step, the time of that, and the index of its intent.
    call: Option<(Call, Millis, u64)>,
    /// The ids of the orders that may be cancelled, with their times.
    orders: Vec<(usize, Millis)>,
    webhooks: Vec<(Millis, Fact)>,
    unpolled: Vec<Fact>,
    /// The times and units of the orders that no program can tell from an edit: those that a push has overwritten, and
    /// restocks that the shop does not confirm.
    untraceable: Vec<(Millis, i64)>,
}

impl BusyShop {
    fn new(kind: &'static str, seed: u8) -> Self {
        let mut node = Node::started();
        for (name, edits) in [("a", EditMode::Accept), ("b", EditMode::Ask)] {
            let definition = Definition { edits, ..Definition::new(kind, "main") };
            node.put_channel(name, definition);
        }
        node.claim("a");
        node.receive("1", "MUG", STOCK);
        node.apply(common::counted("MUG", STOCK));
        node.apply(common::map("MUG", &["a"]));
        node.now += DAY_MS;
        let dice = TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]);
        let (call, orders, webhooks, unpolled, untraceable) = Default::default();
        // Shopify compares, but its client repeats a rejected write at once.
        let mut shop = MemoryShop::new(false);
        shop.set("MUG", STOCK);
        Self { node, dice, kind, shop, shelf: STOCK, call, orders, webhooks, unpolled, untraceable }
    }

    fn send_webhook(&mut self, fact: Fact) {
        let delay = match self.dice.random_range(0..100) {
            0..2 => return,
            2..7 => self.dice.random_range(3_000..20_000),
            _ => self.dice.random_range(500..1_500),
        };
        self.webhooks.push((self.node.now + delay, fact));
    }

    /// Reports a sale, or with negative `units` a cancellation.
    fn report(&mut self, mut fact: Fact, units: i64) {
        self.shelf -= units;
        if let (Fact::Image { traits, .. }, "shopify" | "woocommerce") = (&mut fact, self.kind) {
            let placed = traits.as_ref().map_or(0, |traits| traits.placed);
            *traits =
                OrderTraits { is_restocked: units < 0, placed, ..OrderTraits::default() }.boxed();
        }
        if units < 0 && self.kind == "amazon" {
            self.untraceable.push((self.node.now, -units));
        }
        self.unpolled.push(fact.clone());
        self.send_webhook(fact);
    }

    fn trade(&mut self, Pace { sales: rate, cancellations }: Pace) {
        let now = self.node.now;
        let second = now - now % SECOND_MS;
        if self.dice.random_range(0..1_000) < rate {
            let units = self.dice.random_range(1..=2);
            self.orders.push((self.shop.orders().len(), now));
            let sale = self.shop.sell("MUG", units, second);
            self.report(sale, units);
        }
        let is_old = self.orders.first().is_some_and(|(.., at)| at + 2 * SECOND_MS < now);
        if self.dice.random_range(0..1_000) < cancellations && is_old {
            let (id, _) = self.orders.remove(0);
            let units = self.shop.orders()[id].net_units();
            let cancellation = self.shop.change(id, OrderChange::Cancel { restocks: true }, second);
            self.report(cancellation.unwrap(), -units);
        }
        if self.dice.random_range(0..1_000) < rate {
            self.shelf -= 1;
            self.node.deliver("b", vec![image(&now.to_string(), now, &[("1", Some("MUG"), 1)])]);
        }
    }

    /// Returns the size of the edit.
    fn edit(&mut self, report: Option<Report>) -> i64 {
        let is_delivery = self.dice.random_range(0..2) == 0;
        let units = self.dice.random_range(if is_delivery { 12..50 } else { -4..0 });
        self.shop.add("MUG", units);
        self.shelf += units;
        let (listing, quantity, version) = ("a/MUG".into(), self.shop.shows("MUG"), self.node.now);
        if report == Some(Report::Write) {
            let write = Fact::Written(StockWrite {
                id: version.to_string(),
                listing: "a/MUG".into(),
                old: quantity - units,
                new: quantity,
                origin: WriteOrigin::Person,
                at: version,
            });
            self.unpolled.push(write.clone());
            self.send_webhook(write);
        }
        self.send_webhook(Fact::Shown { listing, sku: None, location: None, quantity, version });
        units
    }

    /// Does the next step of a call, or begins one.
    fn push(&mut self) {
        let next_at = self.node.now + self.dice.random_range(1..=3) * STEP_MS;
        if self.call.is_none() && self.node.state.due().count("a") > 0 {
            let step = self.node.intend("a", "MUG");
            self.call = step.map(|step| (Call::Read(step), next_at, self.node.index));
        }
        let Some((call, _, intent)) = self.call.take_if(|(_, at, _)| *at <= self.node.now) else {
            return;
        };
        let next = match call {
            Call::Read(step) if self.kind == "shopify" || step == PushStep::Observe => {
                self.write(self.shop.shows("MUG"), &step)
            }
            Call::Read(step) => Call::Write { read: self.shop.shows("MUG"), step },
            Call::Write { read, step } => self.write(read, &step),
            Call::Settle { revision, result } => {
                self.node.settle("a", intent, "MUG", revision, result);
                return;
            }
        };
        self.call = Some((next, next_at, intent));
    }

    fn write(&mut self, read: i64, step: &PushStep) -> Call {
        if self.kind == "amazon" && *step != PushStep::Observe {
            self.untraceable.push((self.node.now, (read - self.shop.shows("MUG")).abs()));
        }
        let (revision, result) = self.shop.carry_out("MUG", step, read);
        Call::Settle { revision, result }
    }

    /// Lets the webhooks arrive, and polls every five seconds.
    fn step(&mut self, step_ms: Millis) {
        self.node.now += step_ms;
        let now = self.node.now;
        for (_, fact) in self.webhooks.extract_if(.., |(at, _)| *at <= now).collect::<Vec<_>>() {
            self.node.deliver("a", vec![fact]);
        }
        if now % POLL_MS < step_ms {
            let mut facts = std::mem::take(&mut self.unpolled);
            facts.push(Fact::Looked { began: now });
            self.node.deliver("a", facts);
        }
        self.push();
    }

    fn rest(&mut self) {
        for step_ms in [[STEP_MS; 50], [SECOND_MS; 50], [10 * SECOND_MS; 50]].concat() {
            self.step(step_ms);
        }
    }
}

/// A way in which a run misses the promise, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Miss {
    /// The quantity is wrong, and nobody is asked for a count.
    SilentError,
    /// Untraceable orders hid a whole decrease. That needs a service without a safe write.
    Unknowable,
    /// The quantity is wrong, and a count is requested.
    ReportedError,
    /// A count is requested, although the quantity is right.
    NeedlessCount,
    /// The merchant had to accept a drift.
    Question,
}

/// Returns the seeds of each kind of miss.
fn play(
    kind: &'static str,
    pace: Pace,
    edits: Option<Report>,
    seeds: std::ops::Range<u8>,
) -> BTreeMap<Miss, Vec<u8>> {
    let mut misses: BTreeMap<Miss, Vec<u8>> = BTreeMap::new();
    for seed in seeds {
        let mut run = BusyShop::new(kind, seed);
        // The first reading has nothing to compare with, so no order may cross it.
        (0..20).for_each(|_| run.step(STEP_MS));
        let mut edit_at = edits.map(|_| run.node.now + 10 * SECOND_MS);
        let mut edited = (0, 0);
        for _ in 0..MINUTE_MS / STEP_MS {
            run.step(STEP_MS);
            run.trade(pace);
            // No program can know of an edit between its reading and an absolute writing.
            let is_unknowable =
                kind == "amazon" && matches!(run.call, Some((Call::Write { .. }, ..)));
            if edit_at.take_if(|at| *at <= run.node.now && !is_unknowable).is_some() {
                edited = (run.node.now, run.edit(edits));
            }
        }
        run.rest();
        let drifts = &run.node.state.data().drifts;
        let question = drifts.of_shop("a").next().map(|_| Miss::Question);
        let through = drifts.last();
        let decision = ShopDecision { channel: "a".into(), through, accept: true, only: None };
        run.node.apply(Command::DecideAll(decision));
        run.rest();
        run.node.check().unwrap();
        let data = run.node.state.data();
        let is_wrong = [data.available("MUG", "main"), run.shop.shows("MUG")] != [run.shelf; 2];
        // The orders of one poll are compared together.
        let near = run.untraceable.iter().filter(|(at, _)| at.abs_diff(edited.0) <= POLL_MS);
        let hidden: i64 = near.map(|(_, units)| units).sum();
        let is_hidden = (-hidden..0).contains(&edited.1);
        let error = match (is_wrong, data.needs_count(&data.level("MUG", "main").unwrap())) {
            (true, false) if is_hidden => Some(Miss::Unknowable),
            (true, false) => Some(Miss::SilentError),
            (true, true) => Some(Miss::ReportedError),
            (false, true) => Some(Miss::NeedlessCount),
            (false, false) => None,
        };
        for miss in error.into_iter().chain(question) {
            misses.entry(miss).or_default().push(seed);
        }
    }
    misses
}

const SALES_ONLY: Pace = Pace { sales: 10, cancellations: 0 };
const BUSY: Pace = Pace { sales: 10, cancellations: 1 };
const RUSH: Pace = Pace { sales: 50, cancellations: 5 };

/// Plays 200 edits at each pace.
#[expect(clippy::print_stdout, reason = "the manual quotes how often the merchant is asked")]
fn assert_never_silently_wrong(kind: &'static str) {
    let mut silent = Vec::new();
    for pace in [SALES_ONLY, BUSY, RUSH] {
        let misses = play(kind, pace, Some(Report::Quantity), 0..200);
        let counts: Vec<_> = misses.iter().map(|(miss, seeds)| (miss, seeds.len())).collect();
        println!("edits at {kind}, {pace:?}: {counts:?} of 200");
        silent.extend(misses.get(&Miss::SilentError).map(|seeds| (pace, seeds.clone())));
    }
    assert!(silent.is_empty(), "{kind}: {silent:?}");
}

// A request for a count without any edit would teach the merchant to ignore them.
#[test]
fn sales_alone_change_no_stock_and_ask_nothing() {
    for kind in ["shopify", "woocommerce"] {
        assert_eq!(play(kind, RUSH, None, 0..60), [].into(), "{kind}");
    }
}

// Orders around an edit changed its recorded size by one or two units, and nobody was told.
#[test]
fn edits_among_sales_at_shopify() {
    assert_never_silently_wrong("shopify");
}

#[test]
fn edits_among_sales_at_woocommerce() {
    assert_never_silently_wrong("woocommerce");
}

#[test]
fn reported_writes_among_sales_are_all_exact() {
    assert_eq!(play("woocommerce", RUSH, Some(Report::Write), 0..200), [].into());
}

// Amazon's pushes overwrite sales.
#[test]
fn edits_among_sales_at_amazon() {
    assert_never_silently_wrong("amazon");
}

//! Promise: an edit of a listing that sells every few seconds is recorded exactly, or a person is asked. Only a channel whose
//! pushes overwrite sales has exceptions.
//!
//! The shop is a model in steps of 100 ms. Sales and cancellations fall between the reading and the writing of pushes, and their
//! webhooks are late or lost.

use proptest::prelude::RngExt as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use state::channel::Definition;
use state::command::reply::PushStep;
use state::command::{Command, Fact, Settled};
use state::ledger::MovementKind;
use state::limits::{DAY_MS, MINUTE_MS, SECOND_MS};
use state::order::OrderTraits;
use state::sync::drift::ShopDecision;
use state::sync::edits::EditMode;
use state::{Millis, Reply};

use crate::common::{self, Node, START, delivery, image, request, segment};

const STEP_MS: Millis = 100;
const STOCK: i64 = 900;

/// A call to the shop, by what it does next.
enum Call {
    Read(PushStep),
    Write { read: i64, step: PushStep },
    Settle { revision: u64, result: Settled },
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
    shown: i64,
    shelf: i64,
    /// The call that is under way: its next step, the time of that, and the index of its intent.
    call: Option<(Call, Millis, u64)>,
    /// The orders that may be cancelled, with their units and times.
    orders: Vec<(String, i64, Millis)>,
    webhooks: Vec<(Millis, Fact)>,
    unpolled: Vec<Fact>,
    deliveries: u64,
}

impl BusyShop {
    fn new(kind: &'static str, seed: u8) -> Self {
        let mut node = Node { now: START, ..Node::default() };
        for (name, edits) in [("a", EditMode::Accept), ("b", EditMode::Overwrite)] {
            let definition = Definition { edits, ..Definition::new(kind, "main") };
            node.apply(Command::PutChannel { name: name.into(), definition });
        }
        node.apply(Command::Claim { channel: "a".into(), node: 1 });
        node.apply(common::movements(vec![request("1", MovementKind::Receipt, "MUG", STOCK)]));
        node.apply(common::counted("MUG", STOCK));
        node.apply(common::map("MUG", &["a"]));
        node.now += DAY_MS;
        let dice = TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]);
        let (call, orders, webhooks, unpolled, deliveries) = Default::default();
        let (shown, shelf) = (STOCK, STOCK);
        Self { node, dice, kind, shown, shelf, call, orders, webhooks, unpolled, deliveries }
    }

    fn deliver(&mut self, channel: &str, facts: Vec<Fact>) {
        self.deliveries += 1;
        let delivery = delivery(&self.deliveries.to_string(), channel, self.node.now, facts);
        self.node.apply(Command::Segment(segment(1, self.deliveries, vec![delivery])));
    }

    fn send_webhook(&mut self, fact: Fact) {
        let delay = match self.dice.random_range(0..100) {
            0..2 => return,
            2..7 => self.dice.random_range(3_000..20_000),
            _ => self.dice.random_range(500..1_500),
        };
        self.webhooks.push((self.node.now + delay, fact));
    }

    /// Changes the quantity of an order by `units`.
    fn order(&mut self, id: &str, units: i64) {
        (self.shown, self.shelf) = (self.shown - units, self.shelf - units);
        let second = self.node.now - self.node.now % SECOND_MS;
        let mut fact = image(id, second, &[("1", Some("MUG"), units.max(0))]);
        if let (Fact::Image { traits, .. }, "woocommerce") = (&mut fact, self.kind) {
            *traits = OrderTraits { is_restocked: units < 0, ..OrderTraits::default() }.boxed();
        }
        self.unpolled.push(fact.clone());
        self.send_webhook(fact);
    }

    fn trade(&mut self, Pace { sales: rate, cancellations }: Pace) {
        let (now, id) = (self.node.now, self.node.now.to_string());
        if self.dice.random_range(0..1_000) < rate {
            let units = self.dice.random_range(1..=2);
            self.order(&id, units);
            self.orders.push((id.clone(), units, now));
        }
        let is_old = self.orders.first().is_some_and(|(.., at)| at + 2 * SECOND_MS < now);
        if self.dice.random_range(0..1_000) < cancellations && is_old {
            let (id, units, _) = self.orders.remove(0);
            self.order(&id, -units);
        }
        if self.dice.random_range(0..1_000) < rate {
            self.shelf -= 1;
            self.deliver("b", vec![image(&id, now, &[("1", Some("MUG"), 1)])]);
        }
    }

    fn edit(&mut self) {
        let is_delivery = self.dice.random_range(0..2) == 0;
        let units = self.dice.random_range(if is_delivery { 12..50 } else { -4..0 });
        (self.shown, self.shelf) = (self.shown + units, self.shelf + units);
        let (listing, quantity, version) = ("a/MUG".into(), self.shown, self.node.now);
        self.send_webhook(Fact::Shown { listing, sku: None, location: None, quantity, version });
    }

    /// Does the next step of a call, or begins one.
    fn push(&mut self) {
        let epoch = self.node.state.data().channels["a"].owner.unwrap().epoch;
        let next_at = self.node.now + self.dice.random_range(1..=3) * STEP_MS;
        if self.call.is_none() && self.node.state.due().count("a") > 0 {
            let (reply, _) = self.node.apply(common::intend("a", epoch, "MUG"));
            let Reply::Intended(mut steps) = reply else { panic!("{reply:?}") };
            self.call = steps.pop().map(|of| (Call::Read(of.step), next_at, self.node.index));
        }
        let Some((call, _, intent)) = self.call.take_if(|(_, at, _)| *at <= self.node.now) else {
            return;
        };
        let next = match call {
            Call::Read(step) if self.kind == "shopify" || step == PushStep::Observe => {
                self.write(self.shown, &step)
            }
            Call::Read(step) => Call::Write { read: self.shown, step },
            Call::Write { read, step } => self.write(read, &step),
            Call::Settle { revision, result } => {
                self.node.apply(common::settle("a", (epoch, intent), "MUG", revision, result));
                return;
            }
        };
        self.call = Some((next, next_at, intent));
    }

    fn write(&mut self, read: i64, step: &PushStep) -> Call {
        let PushStep::Push { quantity, from, revision, is_relative } = *step else {
            return Call::Settle { revision: 0, result: Settled::Observed(read) };
        };
        let difference = quantity - (from - read).max(0) - read;
        let read = if is_relative { self.shown } else { read };
        self.shown = read + difference;
        let followed = Settled::Followed { read, quantity: self.shown };
        Call::Settle {
            revision,
            result: if (from, quantity) == (read, self.shown) {
                Settled::Confirmed
            } else {
                followed
            },
        }
    }

    /// Lets the webhooks arrive, and polls every five seconds.
    fn step(&mut self, step_ms: Millis) {
        self.node.now += step_ms;
        let now = self.node.now;
        for (_, fact) in self.webhooks.extract_if(.., |(at, _)| *at <= now).collect::<Vec<_>>() {
            self.deliver("a", vec![fact]);
        }
        if now % (5 * SECOND_MS) < step_ms {
            let mut facts = std::mem::take(&mut self.unpolled);
            facts.push(Fact::Looked { began: now });
            self.deliver("a", facts);
        }
        self.push();
    }

    fn rest(&mut self) {
        for step_ms in [[STEP_MS; 50], [SECOND_MS; 50], [10 * SECOND_MS; 50]].concat() {
            self.step(step_ms);
        }
    }
}

/// The outcomes of one edit in each of many runs.
#[derive(Debug, Default)]
struct Outcomes {
    /// The seeds that end with a wrong quantity, and without a request for a count.
    silently_wrong: Vec<u8>,
    /// The runs in which a count was asked for, and those of them that needed it.
    counts: u32,
    needed_counts: u32,
    /// The runs in which the merchant had to accept a drift.
    questions: u32,
}

fn play(kind: &'static str, pace: Pace, edits: bool, seeds: std::ops::Range<u8>) -> Outcomes {
    let mut outcomes = Outcomes::default();
    for seed in seeds {
        let mut shop = BusyShop::new(kind, seed);
        // The first reading has nothing to compare with, so no order may cross it.
        (0..20).for_each(|_| shop.step(STEP_MS));
        let mut edit_at = edits.then_some(shop.node.now + 10 * SECOND_MS);
        for _ in 0..MINUTE_MS / STEP_MS {
            shop.step(STEP_MS);
            shop.trade(pace);
            // No program can know of an edit between its reading and an absolute writing.
            let is_unknowable =
                kind == "amazon" && matches!(shop.call, Some((Call::Write { .. }, ..)));
            if edit_at.take_if(|at| *at <= shop.node.now && !is_unknowable).is_some() {
                shop.edit();
            }
        }
        shop.rest();
        let drifts = &shop.node.state.data().drifts;
        outcomes.questions += u32::from(!drifts.known().entries().is_empty());
        let decision = ShopDecision { channel: "a".into(), through: drifts.last(), accept: true };
        shop.node.apply(Command::DecideAll(decision));
        shop.rest();
        shop.node.check().unwrap();
        let data = shop.node.state.data();
        let is_wrong = [data.available("MUG", "main"), shop.shown] != [shop.shelf; 2];
        if data.needs_count(&data.level("MUG", "main").unwrap()) {
            outcomes.counts += 1;
            outcomes.needed_counts += u32::from(is_wrong);
        } else if is_wrong {
            outcomes.silently_wrong.push(seed);
        }
    }
    outcomes
}

// A request for a count without any edit would teach the merchant to ignore them.
#[test]
fn sales_alone_change_no_stock_and_ask_nothing() {
    for kind in ["shopify", "woocommerce"] {
        let outcomes = play(kind, Pace { sales: 50, cancellations: 5 }, false, 0..60);
        let Outcomes { silently_wrong, counts, questions, .. } = outcomes;
        assert_eq!((silently_wrong, counts, questions), (vec![], 0, 0), "{kind}");
    }
}

// Orders around an edit changed its recorded size by one or two units, and nobody was told. At a marketplace some runs stay
// ambiguous: see the limits in docs/channels/edits.md, whose figures this test prints.
#[test]
fn an_edit_among_sales_is_exact_or_asks_for_a_count() {
    let mut missed = Vec::new();
    for (kind, sales, cancellations, [wrong_max, off_max, counts_max, questions_max]) in [
        ("shopify", 10, 0, [0, 0, 0, 5]),
        ("shopify", 10, 1, [0, 7, 7, 20]),
        ("shopify", 50, 5, [0, 53, 53, 70]),
        ("woocommerce", 10, 0, [0, 0, 0, 5]),
        ("woocommerce", 10, 1, [0, 7, 7, 10]),
        ("woocommerce", 50, 5, [0, 54, 54, 50]),
        ("amazon", 10, 1, [1, 8, 26, 20]),
        ("amazon", 50, 5, [15, 66, 157, 85]),
    ] {
        let pace = Pace { sales, cancellations };
        let outcomes = play(kind, pace, true, 0..200);
        println!("{kind}, {pace:?}: {outcomes:?}");
        if outcomes.silently_wrong.len() > usize::try_from(wrong_max).unwrap()
            || outcomes.needed_counts > off_max
            || outcomes.counts > counts_max
            || kind != "amazon" && outcomes.counts > outcomes.needed_counts
            || outcomes.questions > questions_max
        {
            missed.push((kind, pace));
        }
    }
    assert!(missed.is_empty(), "{missed:?}");
}

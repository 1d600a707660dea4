//! Promise: whatever happens to an order, and however it is reported (late, twice, out of order, by webhook or from
//! the API), the ledger ends with the same quantities, for every kind of channel.

mod database;
mod kinds;
mod life;

use std::collections::BTreeMap;

use hyper::{HeaderMap, Method};
use node::inbox::delivery::{WebhookAction, deliver};
use node::queue::route::Router;
use parsing::poll::PolledRecord;
use parsing::signature::{self, Scheme, SignatureVerdict, SignedRequest};
use parsing::{Parsed, Verified};
use proptest::prelude::*;
use proptest::test_runner::{TestCaseError, TestRunner};
use state::channel::Definition;
use state::command::origin::{Lane, Origin};
use state::command::{Command, Delivery, ListingSpec, Segment};
use state::ledger::Movement;
use state::machine::invariant;
use state::{Stamp, State};

use kinds::{KINDS, Kind, Webhook};
use life::{Order, SKUS, START_MS, STEP_MS, Step, truth};

/// The lines of an order, and the steps that are tried with it.
type Life = (Vec<(usize, i64)>, Vec<Step>);

/// The most steps for one order. Shopify's API returns fewer than five refunds or shipments in one answer.
const STEPS_MAX: usize = 4;

fn lives() -> impl Strategy<Value = Vec<Life>> {
    let line = (0..SKUS.len(), 1..6i64);
    let place = (0..3usize, 1..4i64);
    let step = prop_oneof![
        2 => place.clone().prop_map(|(line, units)| Step::Cancel { line, units }),
        1 => place.clone().prop_map(|(line, units)| Step::Edit { line, units }),
        4 => place.clone().prop_map(|(line, units)| Step::Ship { line, units }),
        3 => (place.clone(), any::<bool>())
            .prop_map(|((line, units), restock)| Step::Return { line, units, restock }),
        1 => place.prop_map(|(line, units)| Step::Exchange { line, units }),
        1 => Just(Step::Recall),
        1 => Just(Step::CancelRest),
        1 => Just(Step::Trash),
    ];
    let lines = proptest::collection::vec(line, 1..4);
    let steps = proptest::collection::vec(step, 0..=STEPS_MAX);
    proptest::collection::vec((lines, steps), 1..3)
}

/// The order after each step that this kind of channel allows.
fn moments(kind: &Kind, id: u64, (lines, steps): &Life) -> Vec<Order> {
    let mut moments = vec![Order::place(id, lines)];
    for step in steps {
        moments.extend(moments[moments.len() - 1].after(*step, kind.manner));
    }
    moments
}

fn verified(webhook: &Webhook, parse: impl Fn(&HeaderMap, Verified<'_>) -> Parsed) -> Parsed {
    const SECRET: &str = "a-secret-of-some-length";
    let mut headers = HeaderMap::new();
    for (name, value) in &webhook.headers {
        headers.insert(*name, value.parse().unwrap());
    }
    let (target, body) = (format!("/{SECRET}"), webhook.body.to_string());
    let (method, body) = (&Method::POST, body.as_bytes());
    let request = SignedRequest { method, target: &target, headers: &headers, body, now_ms: 0 };
    // The parser does not depend on the scheme that verified the body.
    let scheme = Scheme::path_secret(&[SECRET]).unwrap();
    match signature::verify(&scheme, &request, None).unwrap() {
        SignatureVerdict::Genuine(verified) => parse(&headers, verified),
        SignatureVerdict::Ping => panic!("a ping has no body to parse"),
    }
}

/// The delivery for the ledger. `None` if it changes nothing. A dead letter fails the test.
fn heard(kind: &Kind, parsed: Parsed, raw: &[u8]) -> Option<Delivery> {
    match deliver(&Router::default(), kind.name, parsed, raw, START_MS) {
        WebhookAction::Delivery(delivery, None) => Some(*delivery),
        WebhookAction::Delivery(_, Some(reason)) => {
            panic!("{}: {reason}: {}", kind.name, String::from_utf8_lossy(raw))
        }
        WebhookAction::Ignored(_) => None,
        WebhookAction::Confirm(url) => panic!("{url}"),
    }
}

/// Random choices that a failing test can repeat.
struct Choices(u64);

impl Choices {
    fn below(&mut self, below: usize) -> usize {
        usize::try_from(testkit::random(&mut self.0, u64::try_from(below).unwrap())).unwrap()
    }
}

/// The deliveries for an order. Some changes arrive by webhook, some from the API, and some both ways. A change may
/// not arrive at all if a later API answer makes up for it.
fn arrivals(kind: &Kind, moments: &[Order], choices: &mut Choices) -> Vec<Delivery> {
    let webhooks = |order: &Order| -> Vec<Delivery> {
        let all = (kind.webhooks)(order);
        let read = |webhook: &Webhook| {
            heard(kind, verified(webhook, kind.parse), webhook.body.to_string().as_bytes())
        };
        all.iter().filter_map(read).collect()
    };
    let polled = |order: &Order| -> Vec<Delivery> {
        let told = kind.polled.map(|polled| polled(order, START_MS)).unwrap_or_default();
        let read = |PolledRecord { topic, raw, understood }: PolledRecord| {
            heard(kind, Parsed::new(topic, understood), &raw)
        };
        told.into_iter().filter_map(read).collect()
    };
    let mut all = Vec::new();
    let lossy = kind.polled.is_some() && choices.below(3) == 0;
    for (n, order) in moments.iter().enumerate() {
        let last = n + 1 == moments.len();
        let way = if kind.polled.is_none() { 0 } else { choices.below(4) };
        if way != 1 {
            let mut told = webhooks(order);
            told.retain(|_| !lossy || choices.below(2) == 0);
            all.extend(told);
        }
        if way == 1 || way == 2 || !(kind.tells)(order) || lossy && last {
            all.extend(polled(order));
        }
    }
    // Repeat some deliveries, and shuffle all of them.
    for _ in 0..choices.below(all.len() + 1) {
        all.push(all[choices.below(all.len())].clone());
    }
    for n in (1..all.len()).rev() {
        all.swap(n, choices.below(n + 1));
    }
    all
}

/// A time after all steps of an order.
const LATER_MS: u64 = START_MS + 100 * STEP_MS;

struct Ledger {
    state: State,
    index: u64,
    movements: Vec<Movement>,
}

impl Ledger {
    /// A ledger that has known the channel since this time.
    fn of(kind: &Kind, since: u64) -> Self {
        let mut ledger = Self { state: State::current(), index: 0, movements: Vec::new() };
        let definition = Definition { pushes: false, ..Definition::new(kind.name, "main") };
        ledger.apply_at(since, Command::PutChannel { name: kind.name.into(), definition });
        ledger
    }

    fn apply(&mut self, command: Command) {
        self.apply_at(LATER_MS + self.index, command);
    }

    fn deliver(&mut self, sequence: u64, delivery: Delivery) {
        // A cancellation without a reason waits for a fetch, which finds nothing new here.
        let fetched = match delivery.facts.last() {
            Some(state::command::Fact::ReasonOmitted { order, .. }) => Some(Delivery {
                key: delivery.key.map(|byte| !byte),
                facts: vec![state::command::Fact::Fetched {
                    order: order.clone(),
                    asked: u64::MAX,
                }],
                ..delivery.clone()
            }),
            _ => None,
        };
        self.apply(Command::Segment(Segment {
            origin: Origin { node: 1, incarnation: 1 },
            lane: Lane::Urgent,
            sequence,
            durable_ms: 0,
            deliveries: std::iter::once(delivery).chain(fetched).collect(),
        }));
    }

    fn apply_at(&mut self, now: u64, command: Command) {
        self.index += 1;
        let (_, effects) = self.state.apply(Stamp { index: self.index, now }, command);
        self.movements.extend(effects.movements);
    }

    /// Committed units and units on hand by SKU.
    fn levels(&self) -> BTreeMap<String, (i64, i64)> {
        let stock = self.state.data().stock.iter();
        let levels = stock.filter_map(|(sku, stock)| {
            let level = stock.levels.get("main")?;
            Some((sku.to_string(), (level.committed, level.on_hand)))
        });
        levels.filter(|(_, level)| *level != (0, 0)).collect()
    }
}

/// Maps the channel's listings to their SKUs, as a person would.
fn mapping(kind: &Kind) -> Command {
    let rows = SKUS.iter().enumerate().map(|(item, sku)| {
        let spec = ListingSpec { id: (kind.listing)(item), settings: BTreeMap::new() };
        ((*sku).to_string(), kind.name.to_string(), spec)
    });
    Command::List(rows.collect())
}

fn check(kind: &Kind, lives: &[Life], seed: u64) -> Result<(), TestCaseError> {
    let mut choices = Choices(seed);
    let mut ledger = Ledger::of(kind, START_MS);
    let mut expected = Vec::new();
    let mut all = Vec::new();
    for (id, life) in (1..).zip(lives) {
        let moments = moments(kind, 5_000 + id, life);
        all.extend(arrivals(kind, &moments, &mut choices));
        expected.extend(moments.last().cloned());
    }
    // Mix the orders of the channel, and map its listings at a random moment.
    for n in (1..all.len()).rev() {
        all.swap(n, choices.below(n + 1));
    }
    let mapped_at = choices.below(all.len() + 1);
    let mapping = mapping(kind);
    for (n, delivery) in all.iter().enumerate() {
        if n == mapped_at {
            ledger.apply(mapping.clone());
        }
        ledger.deliver(u64::try_from(n).unwrap() + 1, delivery.clone());
    }
    if mapped_at == all.len() {
        ledger.apply(mapping);
    }
    let data = ledger.state.data();
    let dead: Vec<_> = data.dead.entries().iter().map(|(_, letter)| &letter.reason).collect();
    prop_assert_eq!(dead, Vec::<&String>::new(), "{}: {:#?}", kind.name, all);
    prop_assert_eq!(ledger.levels(), truth(kind.manner, &expected), "{}: {:#?}", kind.name, all);
    let sums = invariant::levels_are_sums(data, ledger.movements.iter().collect());
    prop_assert_eq!(
        sums.and_then(|()| invariant::orders_are_settled(data)),
        Ok(()),
        "{}",
        kind.name
    );
    Ok(())
}

/// The settings of property tests. `PROPTEST_CASES` asks for more cases. A failure prints its input, so no file is
/// written beside the tests.
fn config() -> ProptestConfig {
    ProptestConfig { failure_persistence: None, ..ProptestConfig::default() }
}

// Two different readings of one order, a version that is compared with another clock's, or a change that counts once
// by webhook and once by poll: each of these sells a unit twice or hides one for ever.
#[test]
fn an_orders_life_comes_to_the_same_however_it_is_heard() {
    let failure = |kind: &Kind| {
        let mut runner = TestRunner::new(config());
        let outcome =
            runner.run(&(lives(), any::<u64>()), |(lives, seed)| check(kind, &lives, seed));
        outcome.err().map(|error| format!("{}: {error}", kind.name))
    };
    let failures: Vec<String> = KINDS.iter().filter_map(failure).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

// A channel may have sold before it was connected. Units that had left by then must not be taken from the shelf
// again, and units that are still to be shipped must not be sold again.
#[test]
fn of_what_was_before_only_what_is_owed_counts() {
    let check = |kind: &Kind, lives: &[Life]| {
        let mut ledger = Ledger::of(kind, LATER_MS);
        ledger.apply(mapping(kind));
        let (mut owed, mut sequence) = (BTreeMap::new(), 0);
        for (id, life) in (1..).zip(lives) {
            let order = moments(kind, 5_000 + id, life).pop().unwrap();
            for PolledRecord { topic, raw, understood } in kind.polled.unwrap()(&order, LATER_MS) {
                if let Some(told) = heard(kind, Parsed::new(topic, understood), &raw) {
                    sequence += 1;
                    ledger.deliver(sequence, told);
                }
            }
            for line in order.lines.iter().filter(|line| line.open() > 0) {
                owed.entry(line.sku().to_string()).or_insert((0, 0)).0 += line.open();
            }
        }
        prop_assert_eq!(ledger.levels(), owed, "{}", kind.name);
        Ok(())
    };
    for kind in KINDS.iter().filter(|kind| kind.polled.is_some()) {
        let outcome = TestRunner::new(config()).run(&lives(), |lives| check(kind, &lives));
        assert!(outcome.is_ok(), "{}: {}", kind.name, outcome.unwrap_err());
    }
}

// A property test of orders to which nothing happens would prove nothing.
#[test]
fn lives_have_everything_in_them() {
    for kind in &KINDS {
        let place = |line| (line, 3);
        let life = (
            vec![place(0), place(1), place(2)],
            vec![
                Step::Cancel { line: 0, units: 1 },
                Step::Edit { line: 1, units: 1 },
                Step::Ship { line: 2, units: 2 },
                Step::Return { line: 2, units: 1, restock: true },
                Step::CancelRest,
            ],
        );
        let moments = self::moments(kind, 1, &life);
        let manner = kind.manner;
        let steps = [
            true,
            manner.edits,
            manner.returns != life::Returns::Never,
            manner.late_cancel,
            manner.cancel != life::Part::Nothing,
        ];
        let known = steps.iter().filter(|known| **known).count();
        assert_eq!(moments.len(), 1 + known, "{}: {moments:#?}", kind.name);
        assert_ne!(truth(manner, moments.last()), truth(manner, moments.first()), "{}", kind.name);
        let exchange = Step::Exchange { line: 0, units: 1 };
        for (step, known) in [
            (exchange, manner.exchanges),
            (Step::Recall, manner.recalls),
            (Step::Trash, manner.trash),
        ] {
            let life = (vec![place(0)], vec![Step::Ship { line: 0, units: 2 }, step]);
            let moments = self::moments(kind, 1, &life);
            assert_eq!(moments.len(), 2 + usize::from(known), "{}: {step:?}", kind.name);
        }
    }
}

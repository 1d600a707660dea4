//! Connecting a channel that has sold before: units that had left by then are on no shelf that is counted later.

use proptest::prelude::*;
use state::Millis;
use state::command::{Command, Fact, ListingSpec};
use state::limits::{DAY_MS, HOUR_MS};
use state::machine::invariant;
use state::order::{LineImage, Removal};

use crate::common::{Node, START, cases, definition, delivery, image, image_of, refund, segment};

/// A node that was connected to a shop at the beginning.
fn shop() -> Node {
    let mut node = Node::started();
    node.put_channel("shop", definition("main"));
    node
}

/// Delivers facts one by one, each as a delivery of its own.
fn hear(node: &mut Node, facts: impl IntoIterator<Item = Fact>) {
    for fact in facts {
        let sequence = node.index;
        let delivery = delivery(&format!("d{sequence}"), "shop", node.now, vec![fact]);
        node.apply(Command::Segment(segment(1, sequence, vec![delivery])));
    }
}

/// Events of an order with one line, an hour apart.
#[derive(Clone, Copy, Debug)]
enum Step {
    Ship(i64),
    Return(i64),
    /// An edit takes out units that were not shipped.
    Edit(i64),
    /// The whole order is cancelled, and shipped units come back.
    Cancel,
}

/// An order, and how it is reported: by images that count shipped and returned units, by an event for each, or by both.
/// The shop is connected before the step with the number `connected`; step 0 is the order itself.
#[derive(Clone, Debug)]
struct Life {
    ordered: i64,
    steps: Vec<Step>,
    connected: usize,
    counts: bool,
    events: bool,
    whole: bool,
}

fn lives() -> impl Strategy<Value = Life> {
    let step = prop_oneof![
        3 => (1..4i64).prop_map(Step::Ship),
        2 => (1..3i64).prop_map(Step::Return),
        1 => (1..3i64).prop_map(Step::Edit),
        1 => Just(Step::Cancel),
    ];
    let told = prop_oneof![Just((true, false)), Just((false, true)), Just((true, true))];
    (1..6i64, proptest::collection::vec(step, 0..7), 0..9usize, told, any::<bool>()).prop_map(
        |(ordered, steps, connected, (counts, events), whole)| Life {
            ordered,
            steps,
            connected,
            counts,
            events,
            whole,
        },
    )
}

impl Life {
    fn time(&self, step: usize) -> Millis {
        let hours = |steps: usize| u64::try_from(steps).unwrap() * HOUR_MS;
        START + HOUR_MS / 2 + hours(step) - hours(self.connected)
    }

    /// All facts that are reported, the units that are owed at the end, and the change of the units on hand since they
    /// are counted.
    fn facts(&self) -> (Vec<Fact>, i64, i64) {
        let (mut ordered, mut shipped, mut returned) = (self.ordered, 0, 0);
        let mut on_hand = 0;
        let mut facts = vec![self.image(0, Some((ordered, shipped, returned)))];
        for (n, step) in (1..).zip(&self.steps) {
            let open = ordered - shipped;
            let (moved, removal) = match *step {
                Step::Ship(units) => (-units.min(open), Some(Removal::Fulfilled)),
                Step::Return(units) => (units.min(shipped - returned), Some(Removal::Returned)),
                Step::Edit(units) => {
                    ordered -= units.min(open);
                    (0, None)
                }
                Step::Cancel => (shipped - returned, None),
            };
            on_hand += if n < self.connected { 0 } else { moved };
            match removal {
                Some(Removal::Fulfilled) => shipped -= moved,
                Some(_) => returned += moved,
                None => {}
            }
            if self.events
                && let Some(removal) = removal
            {
                let (id, at) = (format!("{removal:?} {n}"), self.time(n));
                facts.push(refund("1", at, (&id, "1", Some("MUG")), moved.abs(), removal));
            }
            if matches!(step, Step::Cancel) {
                facts.push(self.image(n, (!self.whole).then_some((0, shipped, returned))));
                return (facts, 0, on_hand);
            }
            facts.push(self.image(n, Some((ordered, shipped, returned))));
        }
        (facts, ordered - shipped, on_hand)
    }

    fn image(&self, step: usize, line: Option<(i64, i64, i64)>) -> Fact {
        let line = line.map(|(quantity, shipped, returned)| LineImage {
            id: "1".into(),
            listing: None,
            sku: Some("MUG".into()),
            quantity,
            fulfilled: if self.counts { shipped } else { 0 },
            returned: if self.counts { returned } else { 0 },
        });
        image_of("1", self.time(step), self.whole, line.into_iter().collect())
    }
}

/// Facts as they may arrive: in any order, and some of them twice.
fn arrivals(facts: Vec<Fact>) -> impl Strategy<Value = Vec<Fact>> {
    let again = proptest::collection::vec(0..facts.len(), 0..4);
    let all = again.prop_map(move |again| {
        let again = again.into_iter().map(|n| facts[n].clone());
        facts.iter().cloned().chain(again).collect::<Vec<_>>()
    });
    all.prop_shuffle()
}

proptest! {
    #![proptest_config(cases(400))]

    // If units were taken off twice, by a shipment from before and by the order itself, they would be on sale again
    // while a customer waits for them. If a return from before counted again, it would add a unit that is not there.
    #[test]
    fn what_had_left_before_counts_once_whichever_way_it_is_told(
        (life, arrived) in lives()
            .prop_flat_map(|life| (Just(life.clone()), arrivals(life.facts().0)))
    ) {
        let mut node = shop();
        node.now += DAY_MS;
        hear(&mut node, arrived);
        node.check().map_err(TestCaseError::fail)?;
        invariant::committed_is_orders(node.state.data()).map_err(TestCaseError::fail)?;
        let (_, committed, on_hand) = life.facts();
        let stock = node.state.data().stock.get("MUG");
        let level = stock.map(|stock| stock.levels.get("main").unwrap()).unwrap_or_default();
        prop_assert_eq!((level.committed, level.on_hand), (committed, on_hand));
    }
}

#[test]
fn what_owes_nothing_leaves_the_room_to_what_does() {
    // Only a limited number of lines without a SKU can wait. If a newly connected shop filled that with closed orders,
    // open ones would not be booked once their mapping exists, and their units would be sold again.
    let mut node = shop();
    let line = |quantity, fulfilled| LineImage {
        id: "1".into(),
        listing: Some("v-1".into()),
        quantity,
        fulfilled,
        ..LineImage::default()
    };
    let before = START - DAY_MS;
    let waiting = |node: &Node| {
        let waiting = node.state.data().names.waiting().iter();
        waiting.map(|(_, waiting)| waiting.len()).sum::<usize>()
    };
    hear(&mut node, [image_of("closed", before, true, vec![line(2, 2)])]);
    assert_eq!(waiting(&node), 0);
    // An order that does not say what was shipped is open until its shipments are reported.
    hear(&mut node, [image_of("shipped", before, true, vec![line(2, 0)])]);
    assert_eq!(waiting(&node), 1);
    hear(&mut node, [refund("shipped", before, ("f-1", "1", None), 2, Removal::Fulfilled)]);
    assert_eq!(waiting(&node), 0);
    // An order is also closed when it is cancelled later, or when its SKU is named later.
    hear(&mut node, [image_of("cancelled", START, true, vec![line(2, 0)])]);
    hear(&mut node, [image_of("named", START, true, vec![line(2, 0)])]);
    assert_eq!(waiting(&node), 2);
    hear(&mut node, [image_of("cancelled", START + 1, true, vec![line(0, 0)])]);
    hear(&mut node, [image("named", START + 1, &[("1", Some("MUG"), 2)])]);
    assert_eq!(waiting(&node), 0);
    hear(&mut node, [image_of("open", START, true, vec![line(3, 0)])]);
    assert_eq!(waiting(&node), 1);
    let spec = ListingSpec { id: "v-1".into(), ..ListingSpec::default() };
    node.apply(Command::List(vec![("CUP".into(), "shop".into(), spec)]));
    assert_eq!(waiting(&node), 0);
    // The open order that was booked under the SKU in its payload moves too.
    assert_eq!(
        node.state.data().stock.get("CUP").unwrap().levels.get("main").unwrap().committed,
        3 + 2
    );
    node.check().unwrap();
}

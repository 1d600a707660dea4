//! A full table forgets nothing that changes a quantity. A state whose tables have no room is compared with one that keeps
//! everything.

use proptest::prelude::*;
use state::command::reply::RequestOutcome;
use state::command::{Command, Fact, StockMove};
use state::ledger::MovementKind;
use state::limits::{DAY_MS, HOUR_MS};
use state::order::{LineImage, OrderTraits, Removal};
use state::{MovementOutcome, Reply};

use crate::common::{
    Node, START, cases, definition, delivery, image_of, movements, refund, request, segment,
};

/// A node with a shop.
struct Seller {
    node: Node,
    sent: u64,
}

impl Seller {
    fn new(has_room: bool, sells_from: &[&str]) -> Self {
        let mut node = Node::started();
        if !has_room {
            node.state.shrink_tables(0);
        }
        node.apply(Command::PutLocations(vec!["main".into(), "north".into()]));
        let mut definition = definition("main");
        definition.sells_from = sells_from.iter().map(ToString::to_string).collect();
        node.put_channel("shop", definition);
        Self { node, sent: 0 }
    }

    /// Delivers facts, and lets a day pass.
    fn tell(&mut self, facts: Vec<Fact>) {
        self.sent += 1;
        let delivery = delivery(&self.sent.to_string(), "shop", self.node.now, facts);
        self.node.apply(Command::Segment(segment(1, self.sent, vec![delivery])));
        self.node.now += DAY_MS;
        // The first tick moves a changed order to the end of its table.
        self.node.apply(Command::Tick);
        self.node.apply(Command::Tick);
    }

    /// The units on hand and the committed units of both SKUs.
    fn levels(&self) -> [[i64; 2]; 2] {
        ["A", "B"].map(|sku| {
            let levels = self
                .node
                .state
                .data()
                .stock
                .get(sku)
                .into_iter()
                .flat_map(|stock| stock.levels.values());
            levels.fold([0, 0], |[on_hand, committed], level| {
                [on_hand + level.on_hand, committed + level.committed]
            })
        })
    }

    fn entries(&self, table: &str) -> usize {
        self.node.state.tables().iter().find(|table_use| table_use.name == table).unwrap().entries
    }
}

/// A step in the life of an order.
#[derive(Clone, Copy, Debug)]
enum Step {
    /// Ships its open lines, and says so in the image or by removals.
    Ship,
    Cancel,
    /// Orders the second line, or a cancelled first one again.
    Add(i64),
    /// Takes one shipped unit of the first line back.
    Return,
    /// Tells the order as it is, with a new version.
    Edit,
    /// Tells again what it told so many steps ago.
    Repeat(usize),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        3 => Just(Step::Ship),
        1 => Just(Step::Cancel),
        1 => (1..4_i64).prop_map(Step::Add),
        1 => Just(Step::Return),
        2 => Just(Step::Edit),
        3 => (0..8_usize).prop_map(Step::Repeat),
    ]
}

fn line(sku: &str, quantity: i64, fulfilled: i64) -> LineImage {
    LineImage { id: sku.into(), sku: Some(sku.into()), quantity, fulfilled, ..LineImage::default() }
}

/// The deliveries of an order's steps, one a day.
fn story(units: i64, ships_by_removals: bool, steps: &[Step]) -> Vec<Vec<Fact>> {
    let (mut lines, mut removals, mut returned) = (vec![line("A", units, 0)], Vec::new(), 0);
    let mut told: Vec<Vec<Fact>> = Vec::new();
    for (day, step) in (0..).zip([Step::Edit].iter().chain(steps)) {
        let (version, id) = (START + day * DAY_MS, day.to_string());
        let first = lines.first().cloned().unwrap();
        match *step {
            Step::Ship => {
                for line in lines.iter_mut().filter(|line| line.quantity > line.fulfilled) {
                    let names = (&*format!("{id}/{}", line.id), &*line.id, line.sku.as_deref());
                    let shipment = refund("7", version, names, line.quantity, Removal::Fulfilled);
                    removals.extend(ships_by_removals.then_some(shipment));
                    line.fulfilled = line.quantity;
                }
            }
            Step::Cancel => lines.iter_mut().for_each(|line| line.quantity = 0),
            Step::Add(units) if first.quantity + first.fulfilled == 0 => {
                lines.first_mut().unwrap().quantity = units;
            }
            Step::Add(units) if lines.len() == 1 => lines.push(line("B", units, 0)),
            Step::Return if returned < first.fulfilled.min(first.quantity) => {
                returned += 1;
                let refund = refund("7", version, (&id, "A", Some("A")), 1, Removal::Returned);
                removals.push(refund.clone());
                told.push(vec![refund]);
                continue;
            }
            Step::Repeat(ago) => {
                told.push(told.iter().rev().cycle().nth(ago).cloned().unwrap());
                continue;
            }
            Step::Add(_) | Step::Return | Step::Edit => {}
        }
        let shown = |line: &LineImage| LineImage {
            fulfilled: if ships_by_removals { 0 } else { line.fulfilled },
            ..line.clone()
        };
        let image = image_of("7", version, true, lines.iter().map(shown).collect());
        told.push([image].into_iter().chain(removals.clone()).collect());
    }
    told
}

proptest! {
    #![proptest_config(cases(200))]

    // A forgotten order would be booked again by its next webhook, and its return would be lost.
    #[test]
    fn an_order_counts_the_same_without_room_or_a_person_is_told(
        units in 1..4_i64,
        ships_by_removals: bool,
        is_sum: bool,
        steps in prop::collection::vec(step(), 1..9),
    ) {
        let sum: &[&str] = if is_sum { &["north", "main"] } else { &[] };
        let [mut roomy, mut full] = [true, false].map(|has_room| Seller::new(has_room, sum));
        for (n, facts) in story(units, ships_by_removals, &steps).into_iter().enumerate() {
            roomy.tell(facts.clone());
            full.tell(facts);
            full.node.check().unwrap();
            if full.entries("dead_letters") > 0 {
                let is_odd = |step: &Step| matches!(step, Step::Return | Step::Cancel);
                let before = steps.iter().take(n.saturating_sub(1));
                prop_assert!(before.clone().any(is_odd), "a dead letter about a plain order");
                break;
            }
            prop_assert_eq!(full.levels(), roomy.levels(), "after step {}", n);
            let is_open = full.levels().iter().any(|[_, committed]| *committed > 0);
            prop_assert_eq!(full.entries("orders"), usize::from(is_open));
        }
    }
}

// A person who followed the dead letter would book the return twice.
#[test]
fn a_repeated_refund_is_no_dead_letter() {
    let mut seller = Seller::new(false, &[]);
    for facts in story(2, false, &[Step::Ship, Step::Return, Step::Repeat(0)]) {
        seller.tell(facts);
    }
    assert_eq!((seller.levels(), seller.entries("dead_letters")), ([[-1, 0], [0, 0]], 0));
}

// The line with the older summary would count as taken out, and its units as returned.
#[test]
fn lines_with_summaries_of_different_ages_stay_shipped() {
    let mut seller = Seller::new(false, &[]);
    let both = image_of("7", START, true, vec![line("A", 1, 1), line("B", 2, 2)]);
    seller.tell(vec![both.clone()]);
    seller.tell(vec![image_of("7", START + DAY_MS, false, vec![line("A", 1, 1)])]);
    seller.tell(vec![both]);
    assert_eq!(seller.levels(), [[-1, 0], [-2, 0]]);
}

// A shop that was restored would sell under a number that counts as shipped.
#[test]
fn a_number_that_is_given_out_again_is_a_new_order() {
    let mut seller = Seller::new(false, &[]);
    seller.tell(vec![image_of("7", START, true, vec![line("A", 2, 2)])]);
    let version = START + HOUR_MS;
    let traits = Some(Box::new(OrderTraits { placed: version, ..OrderTraits::default() }));
    let lines = vec![line("A", 2, 0)];
    seller.tell(vec![Fact::Image { order: "7".into(), version, whole: true, lines, traits }]);
    assert_eq!(seller.levels(), [[-2, 2], [0, 0]]);
}

// A receipt that is sent again after two million others would count twice.
#[test]
fn the_ids_of_movements_count_for_their_whole_time() {
    let mut seller = Seller::new(false, &[]);
    let receive = |seller: &mut Seller, units| {
        let receipt = request("po-7", MovementKind::Receipt, "A", units);
        let (reply, _) = seller.node.apply(movements(vec![receipt]));
        let Reply::Answered { answer: RequestOutcome::Movements(outcomes), .. } = reply else {
            panic!("no outcomes")
        };
        outcomes.into_iter().next().unwrap()
    };
    let reported = Fact::Moved(StockMove {
        sku: Some("B".into()),
        id: "m-1".into(),
        kind: MovementKind::Receipt,
        listing: None,
        quantity: 5,
        location: None,
        to_location: None,
        reference: None,
        own_order: false,
        version: START,
        is_count: false,
    });
    assert_eq!(receive(&mut seller, 10), MovementOutcome::Applied);
    seller.tell(vec![reported.clone()]);
    assert_eq!(
        ["movement_ids", "channel_movements", "summaries"].map(|of| seller.entries(of)),
        [0, 0, 2]
    );
    seller.node.now = START + 89 * DAY_MS;
    seller.tell(vec![reported]);
    assert_eq!(receive(&mut seller, 10), MovementOutcome::Duplicate);
    assert_eq!(receive(&mut seller, 11), MovementOutcome::Conflict);
    assert_eq!(seller.levels(), [[10, 0], [5, 0]]);
    seller.node.now += DAY_MS;
    assert_eq!(receive(&mut seller, 10), MovementOutcome::Applied);
}

// Summaries that stayed for good would fill their table.
#[test]
fn old_summaries_go() {
    let mut seller = Seller::new(false, &[]);
    for round in 0..2 {
        let now = seller.node.now;
        for part in 0..10 {
            let shipped =
                |n| image_of(&format!("{round}/{part}/{n}"), now, true, vec![line("A", 1, 1)]);
            seller.tell((0..1_000).map(shipped).collect());
        }
        seller.node.now += 180 * DAY_MS;
    }
    // A bucket that got no new summary keeps its old ones.
    assert!(
        (10_000..11_500).contains(&seller.entries("summaries")),
        "{}",
        seller.entries("summaries")
    );
}

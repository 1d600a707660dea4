//! Promise: in `split`, the shops together never show more than can be shipped to them, whichever warehouses each sells
//! from. The judge tries every way to ship, and knows nothing of shares.

use std::collections::{BTreeSet, VecDeque};

use memory_shop::MemoryShop;
use proptest::prelude::*;
use state::allocation::policy::{Each, Preorders, WHOLE_PPM};
use state::allocation::{Mode, Policy};
use state::channel::Definition;
use state::command::{Command, MovementRequest, SkuSettings};
use state::ledger::MovementKind;

use crate::common::{
    self, Node, START, cases, definition, delivery, image, policy, request, segment,
};

const WAREHOUSES: [&str; 3] = ["main", "north", "south"];
const SHOPS: [&str; 3] = ["amazon", "ebay", "woo"];
/// The last one is a kit.
const SKUS: [&str; 3] = ["CUP", "MUG", "SET"];
/// The cups and the mugs in one unit of each SKU.
const TAKES: [[i64; 2]; 3] = [[1, 0], [0, 1], [1, 2]];

/// Cups and mugs by warehouse.
type Shelves = [[i64; 2]; 3];

#[derive(Clone, Copy, Debug)]
enum Event {
    Sell {
        shop: usize,
        sku: usize,
        units: i64,
    },
    /// The oldest webhook of a shop arrives.
    Hear {
        shop: usize,
    },
    /// A shop's listing is read or set.
    Push {
        shop: usize,
        sku: usize,
    },
    Supply {
        kind: MovementKind,
        warehouse: usize,
        part: usize,
        units: i64,
    },
    Weigh([u32; 3]),
}

fn event() -> impl Strategy<Value = Event> {
    let kind = prop_oneof![3 => Just(MovementKind::Receipt), 1 => Just(MovementKind::Incoming)];
    prop_oneof![
        4 => (0..3usize, 0..3usize, 1..4i64).prop_map(|(shop, sku, units)| Event::Sell { shop, sku, units }),
        4 => (0..3usize).prop_map(|shop| Event::Hear { shop }),
        12 => (0..3usize, 0..3usize).prop_map(|(shop, sku)| Event::Push { shop, sku }),
        1 => (kind, 0..3usize, 0..2usize, 1..5i64)
            .prop_map(|(kind, warehouse, part, units)| Event::Supply { kind, warehouse, part, units }),
        1 => [0..4u32, 0..4u32, 1..4u32].prop_map(Event::Weigh),
    ]
}

/// The warehouses of a shop, in any order.
fn sum() -> impl Strategy<Value = Vec<usize>> {
    proptest::sample::subsequence(vec![0, 1, 2], 1..=3).prop_shuffle()
}

struct World {
    node: Node,
    sells_from: [Vec<usize>; 3],
    /// By shop and SKU.
    is_listed: [[bool; 3]; 3],
    /// True for the shops that take the parts of a sold kit off sale.
    deducts: [bool; 3],
    stores: [MemoryShop; 3],
    sold: [[i64; 3]; 3],
    /// All units that have come or will come.
    supplied: Shelves,
    webhooks: [VecDeque<(usize, i64)>; 3],
    deliveries: u64,
}

impl World {
    fn new(sells_from: [Vec<usize>; 3], is_listed: [[bool; 3]; 3], opening: Shelves) -> Self {
        let node = Node::started();
        let (deducts, stores, sold, supplied, webhooks) = Default::default();
        let mut world = Self {
            node,
            sells_from,
            is_listed,
            deducts,
            stores,
            sold,
            supplied,
            webhooks,
            deliveries: 0,
        };
        for (name, sum) in SHOPS.into_iter().zip(&world.sells_from) {
            // A shop with one warehouse has no sum.
            let sells_from =
                sum.iter().filter(|_| sum.len() > 1).map(|n| WAREHOUSES[*n].into()).collect();
            let definition = Definition { sells_from, ..definition(WAREHOUSES[sum[0]]) };
            world.node.put_channel(name, definition);
            world.node.claim(name);
        }
        world.happens(Event::Weigh([1; 3]));
        for (warehouse, part) in (0..3).flat_map(|warehouse| [(warehouse, 0), (warehouse, 1)]) {
            world.happens(Event::Supply {
                kind: MovementKind::Receipt,
                warehouse,
                part,
                units: opening[warehouse][part],
            });
        }
        for sku in 0..3 {
            let shops: Vec<&str> =
                (0..3).filter(|shop| is_listed[*shop][sku]).map(|shop| SHOPS[shop]).collect();
            world.node.apply(common::map(SKUS[sku], &shops));
        }
        let components = Some(vec![("CUP".into(), 1.into()), ("MUG".into(), 2.into())]);
        world.node.apply(Command::Map {
            sku: "SET".into(),
            settings: SkuSettings { components, ..SkuSettings::default() },
        });
        world.rest();
        world
    }

    fn happens(&mut self, event: Event) {
        match event {
            Event::Sell { shop, sku, units } if self.shows(shop, sku) >= units => {
                self.stores[shop].add(SKUS[sku], -units);
                self.sold[shop][sku] += units;
                if sku == 2 && self.deducts[shop] {
                    for (part, each) in TAKES[sku].into_iter().enumerate() {
                        let left = (self.shows(shop, part) - units * each).max(0);
                        self.stores[shop].set(SKUS[part], left);
                    }
                }
                self.webhooks[shop].push_back((sku, units));
            }
            Event::Sell { .. } => {}
            Event::Hear { shop } => {
                let Some((sku, units)) = self.webhooks[shop].pop_front() else { return };
                self.deliveries += 1;
                let id = self.deliveries.to_string();
                let order = image(&id, START, &[("1", Some(SKUS[sku]), units)]);
                let deliveries = vec![delivery(&id, SHOPS[shop], START, vec![order])];
                self.node.apply(Command::Segment(segment(1, self.deliveries, deliveries)));
            }
            Event::Push { shop, sku } => drop(self.push(shop, sku)),
            Event::Supply { kind, warehouse, part, units } => {
                self.supplied[warehouse][part] += units;
                let id = format!("supply {}", self.node.index);
                let (location, reference) = (WAREHOUSES[warehouse].into(), Some(id.clone()));
                let supply = MovementRequest {
                    location,
                    reference,
                    ..request(&id, kind, SKUS[part], units)
                };
                self.node.apply(common::movements(vec![supply]));
            }
            Event::Weigh(weights) => {
                let weights: Vec<_> = SHOPS.into_iter().zip(weights).collect();
                let preorders = Each::All(Preorders::Incoming(WHOLE_PPM));
                self.node.apply(common::put_policies(vec![Policy {
                    preorders,
                    ..policy(Mode::Split, &weights, &[])
                }]));
            }
        }
    }

    fn shows(&self, shop: usize, sku: usize) -> i64 {
        self.stores[shop].shows(SKUS[sku])
    }

    /// Reads or sets a listing, and keeps the sales since its last reading off. Returns false if nothing was due.
    fn push(&mut self, shop: usize, sku: usize) -> bool {
        self.node.push(SHOPS[shop], SKUS[sku], &mut self.stores[shop])
    }

    /// Lets all webhooks arrive, and all pushes be done.
    fn rest(&mut self) {
        for shop in 0..3 {
            while !self.webhooks[shop].is_empty() {
                self.happens(Event::Hear { shop });
            }
        }
        let is_at_rest = |_| (0..9).filter(|n| self.push(n / 3, n % 3)).count() == 0;
        assert!((0..30).any(is_at_rest), "the pushes never end");
    }

    /// Returns true if all that was sold and all that is shown can be shipped, each unit from one warehouse of its shop.
    fn can_ship(&self) -> bool {
        let mut ways = BTreeSet::from([self.supplied]);
        for (shop, sku) in (0..9).map(|n| (n / 3, n % 3)) {
            for _ in 0..self.sold[shop][sku] + self.shows(shop, sku) {
                let ship = |mut left: Shelves, warehouse: usize| {
                    left[warehouse] = [0, 1].map(|part| left[warehouse][part] - TAKES[sku][part]);
                    left[warehouse].iter().all(|units| *units >= 0).then_some(left)
                };
                let sum = &self.sells_from[shop];
                ways = ways
                    .iter()
                    .flat_map(|left| sum.iter().filter_map(|at| ship(*left, *at)))
                    .collect();
            }
        }
        !ways.is_empty()
    }
}

proptest! {
    #![proptest_config(cases(150))]

    #[test]
    fn shops_never_show_more_than_can_be_shipped(
        sells_from in [sum(), sum(), sum()],
        is_listed in any::<[[bool; 3]; 3]>(),
        deducts in any::<[bool; 3]>(),
        opening in [[0..4i64, 1..6i64], [1..4i64, 0..6i64], [0..4i64, 0..6i64]],
        events in proptest::collection::vec(event(), 0..80),
    ) {
        let mut world = World { deducts, ..World::new(sells_from, is_listed, opening) };
        for (n, event) in events.into_iter().enumerate() {
            world.happens(event);
            prop_assert!(world.can_ship(), "after event {n}: {:?} sold, {:?}", world.sold, world.stores);
        }
        world.happens(Event::Weigh([1; 3]));
        world.rest();
        prop_assert!(world.can_ship());
        world.node.check().map_err(TestCaseError::fail)?;
        let data = world.node.state.data();
        state::machine::invariant::committed_is_orders(data).map_err(TestCaseError::fail)?;
        for (sku, stock) in data.stock.iter() {
            prop_assert!(data.shortfalls(sku, stock).is_empty(), "{sku} is short");
        }
        // Without kits, each unit that a listing could sell is on sale.
        for part in (0..2).filter(|_| world.is_listed.iter().all(|listed| !listed[2])) {
            let shops = (0..3).filter(|shop| world.is_listed[*shop][part]);
            let sold_from: BTreeSet<usize> = shops.clone().flat_map(|shop| world.sells_from[shop].clone()).collect();
            let offered: i64 = shops.map(|shop| world.sold[shop][part] + world.shows(shop, part)).sum();
            prop_assert_eq!(offered, sold_from.iter().map(|at| world.supplied[*at][part]).sum::<i64>());
        }
    }
}

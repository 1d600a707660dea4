//! The cost of a large catalogue: its intake, searches and sorted pages among 100,000 SKUs with two listings each, and a
//! rename. The yardstick of the intake is a mapping of the same listings.
//!
//! `make bench-catalogue`; a number as argument is the count of SKUs.

use std::time::Instant;

use state::allocation::velocity::Measured;
use state::channel::Definition;
use state::command::origin::{Lane, Origin};
use state::command::{
    ApiRequest, Delivery, Fact, ListingSpec, MovementRequest, Movements, Segment,
};
use state::ledger::MovementKind;
use state::limits::DAY_MS;
use state::links::catalogue::{CatalogueFact, CatalogueItem, Description, Product};
use state::skus::{SkuMerge, SkuOrder, SkuSearch};
use state::{Command, Stamp, State};

const SKUS: u32 = 100_000;
const CHANNELS: [&str; 2] = ["ebay", "shop"];
const NAMES: [&str; 4] = [
    "Stoneware mug with a handle, matt blue",
    "Кружка керамическая с ручкой, синяя",
    "Große Teekanne aus Gusseisen, schwarz",
    "陶器のマグカップ 取っ手付き 青",
];

pub(crate) fn main() {
    let skus = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(SKUS);
    println!("{skus} SKUs with two listings each");
    let mut bench = Bench::stocked(skus);
    let (mut mapped, began) = (bench.clone(), Instant::now());
    pages(skus).for_each(|(channel, page)| mapped.map(channel, &page));
    let yardstick = began.elapsed().as_secs_f64();
    println!("  a mapping: {yardstick:.1} s");
    drop(mapped);
    let began = Instant::now();
    pages(skus).for_each(|(channel, page)| bench.report(channel, CatalogueFact::Page(page)));
    for channel in CHANNELS {
        bench.report(channel, CatalogueFact::Read { began: 1 });
    }
    while bench.state.wakes_at().is_some_and(|at| at <= bench.state.data().now) {
        bench.apply(Command::Tick);
    }
    let (seconds, linked) = (began.elapsed().as_secs_f64(), bench.state.counts("shop").listed);
    println!(
        "  both catalogues: {seconds:.1} s, {:.1} times the mapping; {linked} linked in each",
        seconds / yardstick
    );
    (0..skus).for_each(|n| bench.measure(n));
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    status.lines().filter(|line| line.starts_with("VmHWM")).for_each(|line| println!("  {line}"));
    for (text, order) in [
        ("nowhere", SkuOrder::Sku),
        ("КРУЖКА синяя", SkuOrder::Sku),
        (&barcode(skus / 2), SkuOrder::Sku),
        ("", SkuOrder::Quantity),
        ("", SkuOrder::Sales),
        ("", SkuOrder::DaysLeft),
        ("mug", SkuOrder::DaysLeft),
    ] {
        let (search, began) =
            (SkuSearch { text, order, limit: 100, ..SkuSearch::default() }, Instant::now());
        let found = bench.state.data().search(&search, |_| true).len();
        println!("  {text:?} by {order:?}: {found} found in {:.1?}", began.elapsed());
    }
    let (rename, began) =
        (SkuMerge { from: sku(0), into: "NEW".into(), is_rename: true }, Instant::now());
    bench.ask(ApiRequest::MergeSku(rename));
    println!("  a rename: {:.1?}", began.elapsed());
}

fn sku(n: u32) -> String {
    format!("SKU-{n:07}")
}

fn barcode(n: u32) -> String {
    format!("400{n:010}")
}

/// The catalogue of each channel, in the pieces in which a node commits it. A product has four variants.
fn pages(skus: u32) -> impl Iterator<Item = (&'static str, Vec<Product>)> {
    let item = |(n, name)| CatalogueItem {
        spec: ListingSpec {
            id: format!("gid://shopify/InventoryItem/{n}"),
            settings: [("variant_id".into(), format!("gid://shopify/ProductVariant/{n}"))].into(),
        },
        sku: Some(sku(n)),
        description: Description {
            name: Some(format!("{name} {n}")),
            barcode: Some(barcode(n)),
            picture: Some(format!("https://cdn.example.com/files/products/{n}/large.jpg")),
        },
        ..CatalogueItem::default()
    };
    let product = move |n: u32| Product {
        id: Some(format!("gid://shopify/Product/{n}")),
        items: (n..skus).zip(NAMES).map(item).collect(),
        ..Product::default()
    };
    let page = move |first: u32| (first..skus.min(first + 248)).step_by(4).map(product).collect();
    CHANNELS
        .into_iter()
        .flat_map(move |channel| (0..skus).step_by(248).map(move |first| (channel, page(first))))
}

#[derive(Clone)]
struct Bench {
    state: State,
    index: u64,
}

impl Bench {
    fn apply(&mut self, command: Command) {
        self.index += 1;
        self.state.apply(Stamp { index: self.index, now: 1_000 * DAY_MS + self.index }, command);
    }

    fn ask(&mut self, request: ApiRequest) {
        self.apply(Command::Request { idempotency: None, request, token: None });
    }

    /// A ledger with so many SKUs, and two channels.
    fn stocked(skus: u32) -> Self {
        let mut bench = Self { state: State::current(), index: 0 };
        let channels =
            CHANNELS.map(|name| (name.into(), Definition::new("generic", "main"))).into();
        bench.apply(Command::Seed { channels, policies: Vec::new(), locations: Vec::new() });
        for n in 0..skus {
            let (key, units) = (u128::from(n).to_be_bytes(), i64::from(n % 997) + 1);
            let receipt =
                MovementRequest::new(key, sku(n), MovementKind::Receipt, sku(n), units, "main");
            bench.ask(ApiRequest::Movements(Movements { atomic: false, movements: vec![receipt] }));
        }
        bench
    }

    fn map(&mut self, channel: &str, page: &[Product]) {
        let row = |item: &CatalogueItem| {
            (item.sku.clone().unwrap_or_default(), channel.into(), item.spec.clone())
        };
        self.apply(Command::List(
            page.iter().flat_map(|product| &product.items).map(row).collect(),
        ));
    }

    fn report(&mut self, channel: &str, fact: CatalogueFact) {
        let (origin, lane) = (Origin { node: 1, incarnation: 1 }, Lane::Normal);
        let (key, facts) = (u128::from(self.index).to_be_bytes(), vec![Fact::Catalogue(fact)]);
        let deliveries =
            vec![Delivery { key, channel: channel.into(), facts, ..Delivery::default() }];
        let sequence = self.state.data().origins.last(origin, lane) + 1;
        self.apply(Command::Segment(Segment { origin, lane, sequence, durable_ms: 0, deliveries }));
    }

    /// Lets the listings of a SKU sell.
    fn measure(&mut self, n: u32) {
        let (velocity, at) = (u64::from(n % 89) * 10_000, 1_000 * DAY_MS);
        let measured = |name: &str| Measured {
            channel: name.into(),
            sku: sku(n),
            velocity,
            at,
            until: 0,
            buffer: 0,
        };
        self.apply(Command::Measured(CHANNELS.map(measured).into()));
    }
}

//! The cost of a large catalogue: searches and sorted pages among 100,000 SKUs with two listings each, and a rename.
//!
//! `cargo bench -p stockraft-state --bench catalogue`; a number as argument is the count of SKUs.

#![expect(clippy::print_stdout, reason = "a bench prints what it measured")]

use std::time::Instant;

use state::catalogue::Description;
use state::channel::Definition;
use state::command::{ApiRequest, ListingSpec, MovementRequest, Movements, SkuSettings};
use state::ledger::MovementKind;
use state::limits::DAY_MS;
use state::skus::{SkuEdit, SkuMerge, SkuOrder, SkuSearch};
use state::velocity::Measured;
use state::{Command, Stamp, State};

const SKUS: u32 = 100_000;
const CHANNELS: [&str; 2] = ["ebay", "shop"];
const NAMES: [&str; 4] = [
    "Stoneware mug with a handle, matt blue",
    "Кружка керамическая с ручкой, синяя",
    "Große Teekanne aus Gusseisen, schwarz",
    "陶器のマグカップ 取っ手付き 青",
];

fn main() {
    let skus = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(SKUS);
    let mut bench = Bench::default();
    bench.apply(Command::UseVersion(state::versions::KNOWN));
    let channels = CHANNELS.map(|name| (name.into(), Definition::new("generic", "main"))).into();
    bench.apply(Command::Seed { channels, policies: Vec::new(), locations: Vec::new() });
    (0..skus).zip(NAMES.iter().cycle()).for_each(|(n, name)| bench.add(n, name));
    println!("{skus} SKUs with two listings each");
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

#[derive(Default)]
struct Bench {
    state: State,
    index: u64,
}

impl Bench {
    fn apply(&mut self, command: Command) {
        self.index += 1;
        self.state.apply(Stamp { index: self.index, now: 1_000 * DAY_MS + self.index }, command);
    }

    fn ask(&mut self, asked: ApiRequest) {
        self.apply(Command::Request { idempotency: None, asked, token: None });
    }

    /// Adds a SKU with texts, stock and listings that sell.
    fn add(&mut self, n: u32, name: &str) {
        let description = Description {
            name: Some(format!("{name} {n}")),
            barcode: Some(barcode(n)),
            picture: Some(format!("https://cdn.example.com/files/products/{n}/large.jpg")),
        };
        let spec = ListingSpec { id: n.to_string(), ..ListingSpec::default() };
        let listings = Some(CHANNELS.map(|name| (name.into(), spec.clone())).into());
        let edit = SkuEdit { description, ..SkuEdit::default() };
        self.apply(Command::Map {
            sku: sku(n),
            settings: SkuSettings { listings, edit, ..SkuSettings::default() },
        });

        let (key, units) = (u128::from(n).to_be_bytes(), i64::from(n % 997) + 1);
        let receipt =
            MovementRequest::new(key, sku(n), MovementKind::Receipt, sku(n), units, "main");
        self.ask(ApiRequest::Movements(Movements { atomic: false, movements: vec![receipt] }));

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

//! How much data fits, and how long it takes: a million SKUs at four locations each, a million open orders with one or
//! two lines, the keys of their deliveries, and two listings for each SKU.
//!
//! 1. How much memory does each kind take?
//! 2. How much does a snapshot disturb other commands: the clone, the slowest command while it is written, and the
//!    memory that is copied meanwhile?
//! 3. How long does a restart take to restore the state, and how large is it then?
//!
//! With the argument `days` it answers another question: how much memory do 100,000 orders a day take for 180 days, and is the
//! first of them still recognised?
//!
//! `make bench-scale`; a number as argument is the size, so that a small one runs in seconds. Everything is built by
//! commands, as on a node. `benches/scale/node.rs` shows what a node adds.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufReader, BufWriter, Write};
use std::path::Path;
use std::process::Command as Process;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::goods::{Goods, LOCATIONS, SHOP, listing, sku};
use state::channel::Definition;
use state::command::origin::Lane;
use state::command::reply::{Intended, PushStep};
use state::command::{Command, ListingSpec, Outcome, Settled};
use state::limits::{self, DAY_MS};
use state::order::OrderIndex;
use state::{Data, Reply, Stamp, State};

use crate::{Fallible, codec, rss};

const SIZE: u64 = 20_000;
const CHANNELS: [&str; 2] = [SHOP, "outlet"];
/// Deliveries in a segment: as many as an inbox collects between two flushes.
const SEGMENT: u64 = 50;
const ORDERS_A_DAY: u64 = 100_000;

pub(crate) fn main() -> Fallible<()> {
    let arguments: Vec<String> = std::env::args().collect();
    if let Some(at) = arguments.iter().position(|argument| argument == "--read") {
        return read(Path::new(arguments.get(at + 1).ok_or("--read names no file")?));
    }
    let size = arguments.iter().find_map(|argument| argument.parse().ok()).unwrap_or(SIZE);
    let has_days = arguments.iter().any(|argument| argument == "days");
    let mut bench = Bench {
        state: State::current(),
        goods: Goods { skus: size, is_shipped: has_days },
        index: 0,
        now: 1_000 * DAY_MS,
        segments: 0,
        orders: 0,
    };
    if has_days {
        return bench.days();
    }
    println!("{size} SKUs in {} locations each, {size} orders, {size} keys", LOCATIONS.len());
    println!("\n1. memory, MiB in all and bytes for each");
    let mut before = rss()?;
    bench.seed();
    let builds: [(&str, Build); 3] = [
        ("SKUs", Bench::receive),
        ("orders, and keys of their deliveries", |bench| bench.sell(bench.goods.skus)),
        ("listings, two a SKU", Bench::list),
    ];
    for (what, build) in builds {
        let began = Instant::now();
        build(&mut bench);
        let after = rss()?;
        let each = after.saturating_sub(before) / size;
        let took = began.elapsed().as_secs_f64();
        println!("  {what:<38}{:>8}{each:>9}   built in {took:.1} s", mib(after));
        before = after;
    }
    let file = std::env::temp_dir().join(format!("stockraft-scale-{}", std::process::id()));
    let outcome = bench.snapshot(&file).and_then(|()| {
        println!("\n3. after a restart");
        let child = Process::new(std::env::current_exe()?).arg("--read").arg(&file).status()?;
        if child.success() { Ok(()) } else { Err("what was written cannot be read".into()) }
    });
    std::fs::remove_file(&file)?;
    outcome
}

/// Adds one kind of data.
type Build = fn(&mut Bench);

/// A state that grows.
struct Bench {
    state: State,
    goods: Goods,
    index: u64,
    now: u64,
    segments: u64,
    orders: u64,
}

impl Bench {
    fn apply(&mut self, command: Command) -> Reply {
        self.index += 1;
        self.state.apply(Stamp { index: self.index, now: self.now }, command).0
    }

    fn seed(&mut self) {
        let definition = Definition::new("shopify", LOCATIONS[0]);
        let channels = CHANNELS.map(|name| (name.to_string(), definition.clone())).into();
        self.apply(Command::Seed { channels, policies: Vec::new(), locations: Vec::new() });
    }

    /// Sells for 180 days, and then repeats the first orders.
    fn days(&mut self) -> Fallible<()> {
        self.seed();
        self.receive();
        let first = self.now;
        println!(
            "{ORDERS_A_DAY} orders a day, each of two lines\n  day   orders  summaries    MiB  µs an order"
        );
        for day in 1..=180 {
            let began = Instant::now();
            while self.orders < day * ORDERS_A_DAY {
                let segment = self.segment();
                self.apply(segment);
                self.now += DAY_MS * SEGMENT / ORDERS_A_DAY;
            }
            let [orders, _, _, summaries, ..] = self.state.tables().map(|table| table.entries);
            let each = began.elapsed().as_micros() / u128::from(ORDERS_A_DAY);
            if day % 20 == 0 {
                println!("  {day:>3}{orders:>9}{summaries:>11}{:>7}{each:>13}", mib(rss()?));
            }
        }
        let again = self.goods.segment(self.segments + 1, 0, SEGMENT, first);
        let (_, effects) = self.state.apply(Stamp { index: self.index + 1, now: self.now }, again);
        let (booked, dead) = (effects.movements.len(), self.state.data().dead.entries().len());
        println!("  the first {SEGMENT} orders again: {booked} movements, {dead} dead letters");
        Ok(())
    }

    /// Receives units of every SKU at every location, and lets the ids of these movements expire.
    fn receive(&mut self) {
        for (command, n) in self.goods.receipts().zip(1_u64..) {
            self.apply(command);
            // A full table would keep summaries of them.
            if n % 100 == 0 {
                self.forget_movements();
            }
        }
        self.forget_movements();
    }

    fn forget_movements(&mut self) {
        self.now += limits::MOVEMENT_ID_KEEP_MS + DAY_MS;
        while !self.state.data().recorded_movements.entries().is_empty() {
            self.apply(Command::Tick);
        }
    }

    /// Adds orders up to this number, spread over six days.
    fn sell(&mut self, orders: u64) {
        while self.orders < orders {
            self.now += 6 * DAY_MS * SEGMENT / self.goods.skus;
            let segment = self.segment();
            self.apply(segment);
        }
    }

    fn segment(&mut self) -> Command {
        self.segments += 1;
        let segment = self.goods.segment(self.segments, self.orders, SEGMENT, self.now);
        self.orders += SEGMENT;
        segment
    }

    /// Lists every SKU on every channel, and lets the channels show their targets.
    fn list(&mut self) {
        let epochs = CHANNELS.map(|channel| {
            let claim = Command::Claim { channel: channel.into(), node: 1 };
            match self.apply(claim) {
                Reply::Claimed { epoch } => (channel, epoch),
                _ => (channel, 0),
            }
        });
        let most = u64::try_from(limits::INTENT_SKUS_MAX).unwrap_or(1);
        for first in (0..self.goods.skus).step_by(limits::INTENT_SKUS_MAX) {
            let numbers = first..(first + most).min(self.goods.skus);
            for (channel, epoch) in epochs {
                let spec = |n| ListingSpec { id: listing(n), settings: BTreeMap::new() };
                let rows = numbers.clone().map(|n| (sku(n), channel.to_string(), spec(n)));
                self.apply(Command::List(rows.collect()));
                // The first intent reads, the second one pushes.
                for _ in 0..2 {
                    let (channel, skus) = (channel.to_string(), numbers.clone().map(sku).collect());
                    let lane = Lane::Urgent;
                    let asks = Command::Intend { channel: channel.clone(), epoch, lane, skus };
                    let reply = self.apply(asks);
                    let Reply::Intended(intended) = reply else { return };
                    let outcomes = intended.into_iter().map(settled).collect();
                    let intent = self.index;
                    let calls = 1;
                    self.apply(Command::Settle { channel, epoch, lane, intent, calls, outcomes });
                }
            }
        }
    }

    /// Writes the state while orders go on, and compares their times with those when nothing is written.
    fn snapshot(&mut self, file: &Path) -> Fallible<()> {
        println!("\n2. a snapshot, and segments of {SEGMENT} orders applied meanwhile");
        let quiet = self.paced(|_, elapsed| elapsed > Duration::from_secs(3));
        println!("  without it: {}", shown(&quiet));
        let before = rss()?;
        let began = Instant::now();
        let data = self.state.data().clone();
        println!("  the clone: {:.2} ms", began.elapsed().as_secs_f64() * 1_000.0);
        let (done, path) = (Arc::new(AtomicBool::new(false)), file.to_path_buf());
        let writer = std::thread::spawn({
            let done = Arc::clone(&done);
            move || {
                let began = Instant::now();
                let written = write(&data, &path);
                let took = began.elapsed();
                drop(data);
                done.store(true, Ordering::Release);
                written.map(|bytes| (bytes, took)).map_err(|error| error.to_string())
            }
        });
        let mut most = before;
        let busy = self.paced(|n, _| {
            if n % 16 == 0 {
                most = most.max(rss().unwrap_or(0));
            }
            done.load(Ordering::Acquire)
        });
        let (bytes, took) = writer.join().map_err(|_| "the writer ended early")??;
        println!("  while it is written: {}", shown(&busy));
        let took = took.as_secs_f64();
        println!(
            "  written in {took:.1} s: {} MiB; copied meanwhile: {} MiB",
            mib(bytes),
            mib(most - before)
        );
        Ok(())
    }

    /// Applies one segment a millisecond until enough were measured. Returns the elapsed time and the CPU time of each.
    /// The machine causes the difference.
    fn paced(
        &mut self,
        mut enough: impl FnMut(usize, Duration) -> bool,
    ) -> Vec<(Duration, Duration)> {
        let (began, mut took) = (Instant::now(), Vec::new());
        while !enough(took.len(), began.elapsed()) {
            let segment = self.segment();
            let (start, ran) = (Instant::now(), on_processor());
            self.apply(segment);
            took.push((start.elapsed(), on_processor().saturating_sub(ran)));
            std::thread::sleep(Duration::from_millis(1));
        }
        took
    }
}

/// The time for which this thread has run.
fn on_processor() -> Duration {
    let stat = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    let nanos = stat.split(' ').next().and_then(|nanos| nanos.parse().ok());
    Duration::from_nanos(nanos.unwrap_or(0))
}

fn settled(Intended { sku, step }: Intended) -> Outcome {
    let number = sku.get(4..).and_then(|n| n.parse().ok()).unwrap_or_default();
    let (revision, result) = match step {
        PushStep::Observe => (0, Settled::Observed(0)),
        PushStep::Push { revision, .. } => (revision, Settled::Confirmed),
    };
    Outcome { sku, listing: listing(number), revision, result }
}

fn shown(took: &[(Duration, Duration)]) -> String {
    let mut sorted = took.to_vec();
    sorted.sort_unstable();
    let ms = |took: Duration| took.as_secs_f64() * 1_000.0;
    let (middle, _) = sorted.get(sorted.len() / 2).copied().unwrap_or_default();
    let (slowest, ran) = sorted.last().copied().unwrap_or_default();
    format!(
        "{} segments, the middle one {:.2} ms, the slowest {:.1} ms, of which it ran for {:.1} ms",
        sorted.len(),
        ms(middle),
        ms(slowest),
        ms(ran)
    )
}

/// Writes the state in the encoding of a node's snapshots.
fn write(data: &Data, file: &Path) -> Fallible<u64> {
    let mut to = BufWriter::new(File::create(file)?);
    codec::encode_into(&data.without_chunks(), &mut to)?;
    codec::encode_chunks(data.chunks(), &mut to)?;
    to.flush()?;
    Ok(to.get_ref().metadata()?.len())
}

fn read(file: &Path) -> Fallible<()> {
    let began = Instant::now();
    let mut from = BufReader::new(File::open(file)?);
    let data: Mutex<Data> = Mutex::new(codec::decode_from(&mut from)?);
    let add = |chunk| data.lock().unwrap_or_else(PoisonError::into_inner).add(chunk);
    codec::decode_chunks(&mut from, add)?;
    let data = data.into_inner()?;
    let read = began.elapsed().as_secs_f64();
    let orders = data.orders.entries().clone();
    let index = std::thread::spawn(move || OrderIndex::of(&orders));
    let state = State::with_order_index(data, || index.join().expect("the index is derived"));
    let ready = began.elapsed().as_secs_f64();
    println!("  read in {read:.1} s, ready after {ready:.1} s: {} MiB", mib(rss()?));
    if state.data().stock.is_empty() { Err("nothing was read".into()) } else { Ok(()) }
}

fn mib(bytes: u64) -> u64 {
    bytes >> 20
}

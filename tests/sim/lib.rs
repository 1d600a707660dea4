//! The simulator: one seed, one thread, one clock. It runs the product above the consensus library (the inbox, the
//! submitter, the topics, the state, pushes and polls) on simulated disks, networks, clocks, marketplaces and a
//! simulated consensus. It breaks all of them, and compares the result with what really happened.
//!
//! | modules | hold |
//! | --- | --- |
//! | `world` | everything that is simulated, with its time and random numbers |
//! | `node`, `replica`, `disk`, `consensus`, `follow` | nodes: the product's own code on a simulated disk and log |
//! | `shop`, `market`, `call`, `feeds`, `senders` | shops of the crate `marketplace`, and calls, feeds and webhooks on their way |
//! | `customers`, `clients`, `workers`, `operators`, `heaps`, `escrow` | everybody who uses the shops and the cluster |
//! | `nemesis`, `faults`, `backlog` | what fails |
//! | `truth`, `book`, `jobs` | what really happened: sales, answers to clients, messages |
//! | `prompt`, `check` | deadlines during a run, and the checks at its end |
//! | `report`, `names`, `shrink` | options and output, and the search for a shorter run that fails |
//! | `offers` | runs that judge only the quantities that shops show |
//!
//! The time is tokio's paused clock: it advances when nothing else can run. All random numbers come from one generator.
//! So the same options give exactly the same run, which the digest at its end confirms.
#![forbid(unsafe_code)]

mod actors;
mod check;
mod faults;
mod market;
mod names;
mod nemesis;
mod node;
mod offers;
mod report;
mod shrink;
mod world;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cluster::codec;
use marketplace::random::Random;
use state::Command;
use state::channel::Definition;
use state::command::SkuSettings;
use tokio::time::{sleep, sleep_until};

use config::Config;
use faults::{Kinds, RunCounts};
use market::shop::Market;
use runtime::task;
use world::{BrokenInvariant, NODES, Sim};

pub use offers::judge_baseline;
pub use report::{SimOptions, run};

const LOCATION: &str = "main";
/// The SKUs of the marketplaces.
const SKUS: [&str; 6] = ["CUP", "HAT", "MUG", "PEN", "TEE", "S-BAG"];
/// The listed SKUs: those above, and a kit of two of them.
const LISTED: [&str; 7] = ["CUP", "HAT", "MUG", "PEN", "TEE", "S-BAG", "SET"];
/// A SKU that only reservations take, and a kit of it.
const RESERVED_SKU: &str = "SEAT";
const RESERVED_KIT: &str = "ROW";
const KITS: [(&str, &[(&str, i64)]); 2] =
    [("SET", &[("CUP", 1), ("HAT", 2)]), (RESERVED_KIT, &[(RESERVED_SKU, 2)])];
const MARKETS: [&str; 3] = ["east", "north", "west"];
/// The marketplace that overwrites quantities, with calls of few rows and with feeds.
const PLAIN: &str = "west";
/// Channels without an API. The first gets a 200 once a delivery is on a node's disk, the second once it is committed.
const TILLS: [&str; 2] = ["till", "desk"];
/// Units of each SKU at the start.
const OPENING: i64 = 12;
/// The longest time until everything must be at rest after the faults have stopped.
const CALM_MAX: Duration = Duration::from_secs(5 * 3_600);
/// The shortest time until then, in which late calls and webhooks arrive.
const CALM_MIN: Duration = Duration::from_secs(1_800);
const LOOK: Duration = Duration::from_secs(60);

/// The nodes' config: three marketplaces with an API, each with another home, and tills.
const CONFIG: &str = r#"
node = { id = 1, region = "sim", data_dir = "sim" }
allocation = { reconcile_every = "3h" }
channel = [
    { name = "east", kind = "shopify", location = "main", home = 1, api = { base_url = "https://east.invalid", location_id = "gid://shopify/Location/1" } },
    { name = "north", kind = "shopify", location = "main", home = 2, api = { base_url = "https://north.invalid", location_id = "gid://shopify/Location/1" } },
    { name = "west", kind = "shopify", location = "main", home = 3, api = { base_url = "https://west.invalid", location_id = "gid://shopify/Location/1" }, rate = { per_second = 0.4, burst = 4 } },
    { name = "till", kind = "generic", location = "main" },
    { name = "desk", kind = "generic", location = "main" },
]
policy = [
    { sku = "S-*", mode = "shared" },
    { sku = "CUP", mode = "split", buffers = { east = 1, north = 1, west = 1 } },
    { sku = "HAT", mode = "split", buffers = { east = 2, north = 2, west = 2 } },
    { sku = "PEN", mode = "split", weights = "velocity", floor = "10%", buffers = "auto" },
    { sku = "*", mode = "split" },
]
"#;

/// The SKUs that one unit takes out of stock: itself, or the parts of a kit.
fn parts(sku: &str) -> Vec<(&str, i64)> {
    let kit = KITS.iter().find(|(kit, _)| *kit == sku);
    kit.map_or_else(|| vec![(sku, 1)], |(_, parts)| parts.to_vec())
}

fn is_plain(channel: &str) -> bool {
    channel == PLAIN
}

fn is_till(channel: &str) -> bool {
    TILLS.contains(&channel)
}

fn is_shared(sku: &str) -> bool {
    sku.starts_with("S-")
}

/// The input of a run. The same plan gives the same run.
#[derive(Clone, Debug, PartialEq, Eq)]
struct SimPlan {
    seed: u64,
    events: u64,
    hours: u64,
    kinds: Kinds,
    /// Milliseconds of a round trip between two nodes.
    distance_ms: u64,
    /// Sales in a region during each cut.
    backlog: u64,
    /// Events that are left out.
    without: BTreeSet<u64>,
    /// True if the events are written down.
    telling: bool,
}

impl SimPlan {
    /// When an event happens.
    fn at(&self, event: u64) -> Duration {
        let span = self.hours * 3_600_000;
        let gap = span / self.events.max(1);
        let jitter = Random::new(self.seed ^ !event).below(gap.max(1));
        Duration::from_millis(gap.saturating_mul(event - 1) + jitter)
    }
}

struct RunResult {
    plan: SimPlan,
    broken: Option<BrokenInvariant>,
    tally: RunCounts,
    /// Equal for equal runs.
    digest: u64,
    virtual_time: Duration,
    /// Processor time, because other processes may have used the processor too.
    real_time: Duration,
    entries: u64,
    oversold: Vec<(&'static str, i64)>,
    /// The events in words, if the plan asks for them.
    story: Vec<String>,
}

/// Runs a plan on this thread.
fn simulate(plan: &SimPlan) -> Result<RunResult, String> {
    simulate_with_progress(plan, &|_| {})
}

/// The same, and calls `progress` with the number of each event.
fn simulate_with_progress(plan: &SimPlan, progress: &dyn Fn(u64)) -> Result<RunResult, String> {
    let mut config: Config = toml::from_str(CONFIG).map_err(|error| error.to_string())?;
    for channel in &mut config.channels {
        channel.scheme = Some(Arc::new(market::senders::scheme(&channel.name)?));
    }
    let markets = MARKETS.into_iter().map(Market::new).collect::<Result<_, _>>()?;
    let (mut outcome, real_time) =
        in_virtual_time(async || whole(plan, config, markets, progress).await)?;
    outcome.real_time = real_time;
    Ok(outcome)
}

/// Runs something on this thread with a paused clock. Also returns the processor time that it took.
fn in_virtual_time<T>(run: impl AsyncFnOnce() -> T) -> Result<(T, Duration), String> {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build();
    let runtime = runtime.map_err(|error| error.to_string())?;
    let began = processor_time();
    // A node's warnings are expected here.
    let quiet = tracing::subscriber::NoSubscriber::new();
    let result = tracing::subscriber::with_default(quiet, || runtime.block_on(run()));
    Ok((result, processor_time().saturating_sub(began)))
}

/// How long this thread has run, if the system reports it; else the time of day.
fn processor_time() -> Duration {
    let told = std::fs::read_to_string("/proc/thread-self/schedstat").ok();
    let nanoseconds = told.and_then(|told| told.split_whitespace().next()?.parse().ok());
    let of_day = || Duration::from_millis(runtime::clock::now_ms());
    nanoseconds.map_or_else(of_day, Duration::from_nanos)
}

async fn whole(
    plan: &SimPlan,
    config: Config,
    markets: Vec<Market>,
    progress: &dyn Fn(u64),
) -> RunResult {
    let sim = Sim::new(plan.seed, plan.kinds.clone(), config, markets);
    sim.with(|world| {
        world.story = plan.telling.then(Vec::new);
        world.distance = Duration::from_millis(plan.distance_ms);
    });
    open(&sim).await;
    task::spawn(nemesis::run(sim.clone()));
    if plan.backlog > 0 {
        task::spawn(actors::backlog::run(sim.clone(), plan.seed, plan.backlog));
    }
    task::spawn(actors::operators::run(sim.clone(), plan.seed));
    task::spawn(market::feeds::mend(sim.clone()));
    task::spawn(check::prompt::run(sim.clone()));
    actors::workers::start(&sim);
    let began = tokio::time::Instant::now();
    let is_broken = || sim.with(|world| world.broken.is_some());
    for event in (1..=plan.events).filter(|event| !plan.without.contains(event)) {
        sleep_until(began + plan.at(event)).await;
        if is_broken() {
            break;
        }
        actors::customers::act(&sim, plan.seed, event);
        actors::workers::act(&sim, plan.seed, event);
        progress(event);
    }
    if !is_broken() {
        sleep_until(began + Duration::from_secs(plan.hours * 3_600)).await;
        sim.with(nemesis::calm);
        come_to_rest(&sim).await;
    }
    sim.with(|world| RunResult {
        plan: plan.clone(),
        broken: world.broken.clone(),
        tally: world.tally.clone(),
        digest: world.trace(),
        virtual_time: world.elapsed(),
        real_time: Duration::ZERO,
        entries: world.log.last(),
        story: world.story.take().unwrap_or_default(),
        oversold: world.log.truth.oversold.iter().map(|(cause, units)| (*cause, *units)).collect(),
    })
}

/// Starts the cluster, and gives it stock to sell.
async fn open(sim: &Sim) {
    for n in 0..NODES {
        node::start(sim, n);
    }
    while !sim.with(|world| world.log.head.state.data().seeded) {
        sleep(Duration::from_millis(100)).await;
    }
    sim.with(|world| {
        let mut commands: Vec<Vec<u8>> =
            SKUS.iter().map(|sku| actors::clients::opening(sku, LOCATION, OPENING)).collect();
        commands.push(actors::clients::opening(RESERVED_SKU, LOCATION, OPENING));
        for (kit, parts) in KITS {
            let parts = parts.iter().map(|(part, each)| ((*part).to_string(), (*each).into()));
            let settings = SkuSettings { components: Some(parts.collect()), ..Default::default() };
            commands.push(codec::encode(&Command::Map { sku: kit.into(), settings }));
        }
        let rows = LISTED.iter().flat_map(|sku| {
            let spec = move |(m, name): (usize, &&str)| {
                ((*sku).to_string(), (*name).to_string(), market::shop::spec(m, sku))
            };
            MARKETS.iter().enumerate().map(spec)
        });
        commands.push(codec::encode(&Command::List(rows.collect())));
        commands.push(actors::escrow::opening());
        if let Some(channel) = world.log.head.state.data().channels.get(PLAIN) {
            let definition = Definition { compares: false, ..channel.definition.clone() };
            let command = Command::PutChannel { name: PLAIN.into(), definition };
            commands.push(codec::encode(&command));
        }
        commands.push(check::jobs::opening());
        world.book.received = OPENING;
        for command in commands {
            let at_ms = world.now;
            world.commit(at_ms, command);
        }
    });
}

/// Faults have stopped: everything must come to rest after a while, and all invariants must hold. A drift check then
/// finds changes that no channel reported in time, and the operators answer the open questions.
async fn come_to_rest(sim: &Sim) {
    sleep(CALM_MIN).await;
    if !settle(sim).await {
        return;
    }
    sim.with(|world| {
        let at_ms = world.now;
        for channel in MARKETS {
            let command = Command::Reconcile { channel: channel.into(), unknown_for: 0 };
            world.commit(at_ms, codec::encode(&command));
        }
    });
    if !settle(sim).await {
        return;
    }
    sim.with(|world| {
        let caused = check::questions(world);
        world.holds("I8", caused);
        actors::operators::reject_all(world);
    });
    if settle(sim).await {
        sim.with(check::everything);
    }
}

/// Waits until nothing is in progress. Returns true if that was reached, and no invariant was broken.
async fn settle(sim: &Sim) -> bool {
    let until = tokio::time::Instant::now() + CALM_MAX;
    loop {
        match sim.with(check::quiet) {
            Ok(()) => return true,
            Err(what) if tokio::time::Instant::now() > until => {
                sim.with(|world| world.breaks("I8", format!("it never comes to rest: {what}")));
                return false;
            }
            Err(_) => sleep(LOOK).await,
        }
        if sim.with(|world| world.broken.is_some()) {
            return false;
        }
    }
}

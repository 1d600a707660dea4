//! The world of a run: one clock, one source of random numbers, and everything that is simulated.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use marketplace::random::Random;
use tokio::time::Instant;

use super::faults::{FaultKind, Kinds, RunCounts};
use super::node::SimNode;
use super::offers::Storefronts;
use crate::actors::escrow::GrantedAlone;
use crate::actors::operators::OperatorsView;
use crate::check::book::SimJournal;
use crate::check::jobs::Jobs;
use crate::check::prompt::Clear;
use crate::market::shop::Market;
use crate::node::consensus::SimLog;
use config::Config;
use runtime::task;

/// True time at the start, in milliseconds since the Unix epoch.
const BEGIN_MS: u64 = 1_900_000_000_000;
pub(super) const NODES: usize = 3;
/// The largest allowed difference between a leader's clock and the median of the voters' clocks.
pub(super) const SKEW_MAX: i64 = 5_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct BrokenInvariant {
    pub(super) invariant: &'static str,
    /// The violation in words.
    pub(super) how: String,
    /// Virtual time since the start.
    pub(super) at: Duration,
    /// Number of events until then.
    pub(super) events: u64,
}

/// A handle on the world. Cheap to clone.
#[derive(Clone)]
pub(super) struct Sim(Arc<WorldInner>);

struct WorldInner {
    began: Instant,
    world: Mutex<World>,
    config: Arc<Config>,
    seed: u64,
    /// A copy of each node's `clock_ahead`, which can be read while the world is locked.
    clocks_ahead: [AtomicI64; NODES],
}

/// Everything that is simulated.
pub(super) struct World {
    /// True time.
    pub(super) now: u64,
    pub(super) dice: Random,
    kinds: Kinds,
    /// The round trip between two nodes; zero if they are near to each other.
    pub(super) distance: Duration,
    /// True while faults happen, in the first phase of a run.
    pub(super) faulty: bool,
    pub(super) tally: RunCounts,
    pub(super) log: SimLog,
    nodes: Vec<SimNode>,
    pub(super) markets: Vec<Market>,
    /// The marketplaces of a run that judges offers. Such a run has no others.
    pub(super) storefronts: Option<Storefronts>,
    pub(super) book: SimJournal,
    pub(super) jobs: Jobs,
    pub(super) desk: OperatorsView,
    /// Reservations that single nodes granted.
    pub(super) granted: GrantedAlone,
    /// Minutes without an obstacle.
    pub(super) clear: Clear,
    /// True time at which most nodes' clocks were last far off.
    pub(super) most_off: u64,
    pub(super) broken: Option<BrokenInvariant>,
    /// Events so far.
    pub(super) events: u64,
    /// Tasks that a run waits for: webhooks on their way, and requests without an answer.
    pub(super) busy: u64,
    /// A hash of all events. Equal for equal runs.
    trace: u64,
    /// The events in words, if somebody wants to read them.
    pub(super) story: Option<Vec<String>>,
}

impl Sim {
    pub(super) fn new(seed: u64, kinds: Kinds, config: Config, markets: Vec<Market>) -> Self {
        let nodes = (0..NODES).map(|_| SimNode::default()).collect();
        let world = World {
            now: BEGIN_MS,
            dice: Random::new(seed),
            kinds,
            distance: Duration::ZERO,
            faulty: true,
            tally: RunCounts::default(),
            log: SimLog::default(),
            nodes,
            markets,
            storefronts: None,
            book: SimJournal::default(),
            jobs: Jobs::default(),
            desk: OperatorsView::default(),
            granted: GrantedAlone::default(),
            clear: Clear::default(),
            most_off: 0,
            broken: None,
            events: 0,
            busy: 0,
            trace: seed,
            story: None,
        };
        let (began, world, config) = (Instant::now(), Mutex::new(world), Arc::new(config));
        let clocks_ahead = Default::default();
        Self(Arc::new(WorldInner { began, world, config, seed, clocks_ahead }))
    }

    pub(super) fn config(&self) -> Arc<Config> {
        Arc::clone(&self.0.config)
    }

    pub(super) fn seed(&self) -> u64 {
        self.0.seed
    }

    /// How long the run has lasted.
    pub(super) fn elapsed(&self) -> Duration {
        self.0.began.elapsed()
    }

    /// True time.
    fn now(&self) -> u64 {
        BEGIN_MS + u64::try_from(self.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// The time that a node's clock shows. It takes no lock, because a node may read it while it looks at its replica.
    pub(super) fn clock(&self, n: usize) -> u64 {
        let ahead = self.0.clocks_ahead.get(n).map_or(0, |ahead| ahead.load(Ordering::Relaxed));
        self.now().saturating_add_signed(ahead)
    }

    /// Reads and changes the world at one moment.
    pub(super) fn with<T>(&self, change: impl FnOnce(&mut World) -> T) -> T {
        let now = self.now();
        let mut world = self.0.world.lock().unwrap_or_else(PoisonError::into_inner);
        if world.now != now {
            world.now = now;
            // Random numbers depend only on the time. So if an event is left out, the others stay the same.
            world.dice = Random::new(self.0.seed ^ now.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        }
        let result = change(&mut world);
        for (copy, node) in self.0.clocks_ahead.iter().zip(&world.nodes) {
            copy.store(node.clock_ahead, Ordering::Relaxed);
        }
        result
    }

    /// Reads the world without advancing its time, which is much cheaper than [`Self::with`].
    pub(super) fn peek<T>(&self, read: impl FnOnce(&World) -> T) -> T {
        read(&self.0.world.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Runs a task that the run waits for.
    pub(super) fn busy(&self, work: impl Future<Output = ()> + Send + 'static) {
        self.with(|world| world.busy += 1);
        let sim = self.clone();
        task::spawn(async move {
            work.await;
            sim.with(|world| world.busy -= 1);
        });
    }
}

impl World {
    #[expect(clippy::indexing_slicing, reason = "there are as many nodes as numbers for them")]
    pub(super) fn node(&mut self, n: usize) -> &mut SimNode {
        &mut self.nodes[n % NODES]
    }

    #[expect(clippy::indexing_slicing, reason = "there are as many nodes as numbers for them")]
    pub(super) fn node_ref(&self, n: usize) -> &SimNode {
        &self.nodes[n % NODES]
    }

    pub(super) fn nodes(&self) -> &[SimNode] {
        &self.nodes
    }

    #[expect(clippy::indexing_slicing, reason = "markets are numbered, and never go")]
    pub(super) fn market(&mut self, m: usize) -> &mut Market {
        let count = self.markets.len();
        &mut self.markets[m % count]
    }

    /// How long the run has lasted.
    pub(super) const fn elapsed(&self) -> Duration {
        Duration::from_millis(self.now - BEGIN_MS)
    }

    /// Returns true if a fault happens now. A random number is drawn in any case, so that leaving out a kind of fault
    /// changes as little as possible.
    pub(super) fn happens(&mut self, fault: FaultKind) -> bool {
        let drawn = self.dice.below(1000) < fault.per_mille();
        let happens = drawn && self.may(fault);
        if happens {
            self.count(fault);
        }
        happens
    }

    /// Returns true if a kind of fault may happen now.
    pub(super) fn may(&self, fault: FaultKind) -> bool {
        self.faulty && self.kinds.has(fault)
    }

    pub(super) fn count(&mut self, fault: FaultKind) {
        *self.tally.faults.entry(fault).or_default() += 1;
        self.note(fault.name().as_bytes());
        if fault.strikes_topics() && self.is_leased() {
            self.tally.reach(&format!("{} under a lease", fault.name()));
        }
        self.tell(|| format!("fault: {}", fault.name()));
    }

    /// Adds an event to the story, if there is one.
    pub(super) fn tell(&mut self, what: impl FnOnce() -> String) {
        let at = self.elapsed().as_secs_f64();
        if let Some(story) = &mut self.story {
            story.push(format!("{at:>10.3}  {}", what()));
        }
    }

    /// A random time between two, in milliseconds.
    pub(super) fn between(&mut self, least: u64, most: u64) -> Duration {
        Duration::from_millis(least + self.dice.below(most - least + 1))
    }

    pub(super) fn any(&mut self, of: usize) -> usize {
        let of = u64::try_from(of).unwrap_or(1);
        usize::try_from(self.dice.below(of)).unwrap_or(0)
    }

    /// Adds an event to the trace.
    pub(super) fn note(&mut self, what: &[u8]) {
        let mut hash = self.trace ^ self.now.rotate_left(32);
        for byte in what {
            hash = (hash ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3);
        }
        self.trace = hash.rotate_left(17) ^ (hash >> 31);
    }

    pub(super) const fn trace(&self) -> u64 {
        self.trace
    }

    /// Records a broken invariant. Only the first counts.
    pub(super) fn breaks(&mut self, invariant: &'static str, how: impl Into<String>) {
        if self.broken.is_none() {
            let (at, events) = (self.elapsed(), self.events);
            self.broken = Some(BrokenInvariant { invariant, how: how.into(), at, events });
        }
    }

    /// Records a failed check as a broken invariant.
    pub(super) fn holds(&mut self, invariant: &'static str, checked: Result<(), String>) {
        if let Err(how) = checked {
            self.breaks(invariant, how);
        }
    }
}

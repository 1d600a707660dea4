//! `stockraft-sim`: its options and its output.

use std::io::Write as _;
use std::time::Duration;

use super::faults::Kinds;
use super::shrink::{ranges, shrink};
use super::{LISTED, NODES, RunResult, SimPlan, offers, parts, simulate, simulate_with_progress};
use crate::market::shop;

/// Runs a deterministic simulation of a cluster.
///
/// Nodes, disks, networks, clocks and marketplaces fail in virtual time, as the seed decides.
#[derive(Clone, Debug, clap::Parser)]
#[command(name = "stockraft-sim")]
pub struct SimOptions {
    /// The seed. Without it, a random one is used and printed.
    #[arg(long)]
    seed: Option<u64>,
    /// Number of runs, with this seed and the following ones.
    #[arg(long, default_value_t = 1)]
    seeds: u64,
    /// Number of actions of customers and clients.
    #[arg(long, default_value_t = 2_000)]
    events: u64,
    /// Virtual hours of fault injection. A calm phase follows.
    #[arg(long, default_value_t = 48)]
    hours: u64,
    /// Milliseconds of a round trip between two nodes.
    #[arg(long, default_value_t = 0, conflicts_with = "offers",
        value_parser = clap::value_parser!(u64).range(..=2_000))]
    distance: u64,
    /// Every twenty minutes, cut off a region for this number of sales, and let it come back with that backlog.
    #[arg(long, default_value_t = 0, conflicts_with = "offers",
        value_parser = clap::value_parser!(u64).range(..=2_000))]
    backlog: u64,
    /// Failures to inject, by name or prefix. All by default; `none` for none.
    #[arg(long, value_delimiter = ',', value_parser = super::faults::known)]
    faults: Vec<String>,
    /// Events to leave out, in the form that a replay prints: 3,10-20.
    #[arg(long, value_delimiter = ',', value_parser = range)]
    without: Vec<(u64, u64)>,
    /// Do not search for a shorter history after a failure.
    #[arg(long)]
    as_is: bool,
    /// Seconds of processor time for which a shorter history is searched.
    #[arg(long, default_value_t = 120)]
    patience: u64,
    #[command(flatten)]
    offers: offers::OfferOptions,
}

/// The events between two lines of progress.
const PROGRESS_EVENTS: u64 = 200;
/// Most lines of a history that are printed.
const STORY_LINES: usize = 80;

/// The invariants that a run checks against what really happened.
const INVARIANTS: [(&str, &str); 9] = [
    ("I1", "each delivery answered 200 is applied once"),
    ("I2", "levels are the sums of their movements"),
    ("I3", "what is granted is there"),
    ("I4", "no raise causes an oversell"),
    ("I6", "replicas are equal"),
    (
        "I7",
        "a message comes until it is finished, in its key's order, or is dead after exactly so many attempts",
    ),
    ("I8", "every listing shows what the ledger says, never an older value after a newer"),
    ("I10", "what is forged is refused"),
    ("I11", "a snapshot and the log after it are the whole log"),
];

/// Runs a simulation and prints its result. The error says which invariant was broken.
pub fn run(options: &SimOptions, say: impl Fn(&str)) -> Result<(), String> {
    let first = options.plan();
    if options.offers.offers {
        let is_calm = first.kinds.iter().next().is_none();
        return offers::run(&options.offers, (first.seed, options.seeds), is_calm, &say);
    }
    let (events, hours) = (first.events, first.hours);
    say(&format!("seed {}: {events} events in {hours} h, three nodes", first.seed));
    let run = |plan: &SimPlan| {
        simulate_with_progress(plan, &|event| {
            if event.is_multiple_of(PROGRESS_EVENTS) {
                // A closed stream must not end the run.
                let _ =
                    writeln!(std::io::stderr(), "seed {}: {event} of {events} events", plan.seed);
            }
        })
    };
    let mut outcome = run(&first)?;
    for n in 1..options.seeds {
        if outcome.broken.is_some() {
            break;
        }
        outcome.add(run(&SimPlan { seed: first.seed.wrapping_add(n), ..first.clone() })?);
    }
    outcome.print(&say);
    let Some(broken) = outcome.broken.clone() else { return Ok(()) };
    let shortest = if options.as_is {
        outcome.plan
    } else {
        say("looking for a shorter history …");
        let before = outcome.plan.size();
        let shortest = shrink(outcome, Duration::from_secs(options.patience));
        say(&format!("{before}: shortened to {}", shortest.size()));
        shortest
    };
    say(&format!("replay: {}", shortest.command()));
    let shortest = simulate(&SimPlan { telling: true, ..shortest })?;
    shortest.tell(&say);
    Err(format!("{} was not kept: {}", broken.invariant, broken.how))
}

impl SimOptions {
    fn plan(&self) -> SimPlan {
        let seed = self.seed.unwrap_or_else(|| {
            let mut bytes = [0; 4];
            // Without randomness, the seed is always the same, which still works.
            let _ = getrandom::fill(&mut bytes);
            u64::from(u32::from_le_bytes(bytes))
        });
        let without = self.without.iter().flat_map(|(first, last)| *first..=*last).collect();
        let kinds = Kinds::named(&self.faults);
        SimPlan {
            seed,
            events: self.events,
            hours: self.hours.max(1),
            kinds,
            distance_ms: self.distance,
            backlog: self.backlog,
            without,
            telling: false,
        }
    }
}

/// Parses numbers as a replay prints them: `7`, `10-20`.
fn range(text: &str) -> Result<(u64, u64), String> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let number = |text: &str| text.parse().map_err(|_| format!("{text:?} is no number"));
    Ok((number(first)?, number(last)?))
}

impl SimPlan {
    /// The size of the run in words.
    fn size(&self) -> String {
        let events = self.events - u64::try_from(self.without.len()).unwrap_or(0);
        format!("{events} events, {} kinds of fault, {} h", self.kinds.iter().count(), self.hours)
    }

    /// The command that repeats this plan.
    fn command(&self) -> String {
        let mut command = format!(
            "stockraft-sim --seed {} --events {} --hours {}",
            self.seed, self.events, self.hours
        );
        for (option, value) in [("distance", self.distance_ms), ("backlog", self.backlog)] {
            if value > 0 {
                command.extend([" --", option, " ", &value.to_string()]);
            }
        }
        for (option, values) in
            [("faults", self.kinds.names()), ("without", ranges(self.without.iter().copied()))]
        {
            if !values.is_empty() {
                command.extend([" --", option, " ", &values.join(",")]);
            }
        }
        command
    }
}

impl RunResult {
    /// Adds the counts of another run. The plan is replaced by that of the last run.
    fn add(&mut self, other: Self) {
        for (fault, count) in other.tally.faults {
            *self.tally.faults.entry(fault).or_default() += count;
        }
        for (name, count) in other.tally.reached {
            *self.tally.reached.entry(name).or_default() += count;
        }
        for (cause, units) in other.oversold {
            match self.oversold.iter_mut().find(|(known, _)| *known == cause) {
                Some((_, sum)) => *sum += units,
                None => self.oversold.push((cause, units)),
            }
        }
        self.virtual_time += other.virtual_time;
        self.real_time += other.real_time;
        self.entries += other.entries;
        self.digest = self.digest.rotate_left(1) ^ other.digest;
        (self.plan, self.broken, self.story) = (other.plan, other.broken, other.story);
    }

    /// Prints the end of the history, and its events about the SKU that went wrong, alone and in kits.
    fn tell(&self, say: &impl Fn(&str)) {
        let Some(broken) = &self.broken else { return };
        let about = LISTED.iter().filter(|sku| {
            parts(sku).iter().chain(&[(**sku, 1)]).any(|(name, _)| broken.how.contains(name))
        });
        let about: Vec<_> = about.flat_map(|sku| shop::names(sku)).collect();
        let is_about =
            |line: &&String| about.is_empty() || about.iter().any(|name| line.contains(name));
        let lines: Vec<&String> = self.story.iter().filter(is_about).collect();
        lines.iter().skip(lines.len().saturating_sub(STORY_LINES)).for_each(|line| say(line));
        say(&format!("{} at {:?}: {}", broken.invariant, broken.at, broken.how));
    }

    fn print(&self, say: &impl Fn(&str)) {
        let columns = |rows: Vec<(String, u64)>| {
            let cells: Vec<String> =
                rows.into_iter().map(|(name, count)| format!("{name} {count}")).collect();
            cells.chunks(5).for_each(|row| say(&format!("  {}", row.join(" · "))));
        };
        say("faults");
        let faults = self.tally.faults.iter();
        columns(faults.map(|(fault, count)| (fault.name().to_string(), *count)).collect());
        say("reached");
        columns(self.tally.reached.iter().map(|(name, count)| (name.clone(), *count)).collect());
        for (cause, units) in &self.oversold {
            say(&format!("oversold by {cause}: {units} units"));
        }
        let hours = self.virtual_time.as_secs_f64() / 3_600.0;
        let nodes = u32::try_from(NODES).unwrap_or(1);
        let real = self.real_time.as_secs_f64();
        say(&format!(
            "{hours:.1} virtual hours of {nodes} nodes in {real:.1} s of processor time \
             ({:.0} cluster-hours a minute), {} log entries",
            hours * 60.0 / real.max(0.001),
            self.entries
        ));
        for (name, promise) in INVARIANTS {
            let broken = self.broken.as_ref().filter(|broken| broken.invariant == name);
            say(&match broken {
                Some(broken) => format!("{name} BROKEN at {:?}: {}", broken.at, broken.how),
                None => format!("{name} kept: {promise}"),
            });
        }
        say(&format!("digest {:016x}", self.digest));
    }
}

//! The options and the output of a run for the judge.

use std::time::Duration;

use oracle::{Conditions, Verdict, misses};
use state::versions::{FIRST, KNOWN, release};

use super::kinds::KINDS;
use super::{Scene, policy, simulate};

pub(super) const SHARED: &str = "shared";
pub(super) const SPLIT: &str = "split";
const CALM: &str = "calm";
const FAULTS: &str = "faults";

/// Options for runs in which shops are judged by their own orders.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct OfferOptions {
    /// Judge what shops show while customers buy, instead of breaking everything.
    #[arg(long)]
    pub(crate) offers: bool,
    /// With --offers: sales a second, with a run for each.
    #[arg(long, value_delimiter = ',', default_values_t = [1, 8], requires = "offers")]
    sales: Vec<u32>,
    /// With --offers: minutes of sales.
    #[arg(long, default_value_t = 10, requires = "offers")]
    minutes: u32,
    /// With --offers: how stock is shared, with a run for each.
    #[arg(long, value_delimiter = ',', default_values_t = [SHARED.to_string(), SPLIT.to_string()],
          value_parser = [SHARED, SPLIT], requires = "offers")]
    modes: Vec<String>,
    /// With --offers: what goes wrong, with a run for each.
    #[arg(long, value_delimiter = ',', default_values = [CALM, FAULTS], value_parser = [CALM, FAULTS],
          requires = "offers")]
    troubles: Vec<String>,
    /// With --offers: the release whose rules the nodes follow, such as 0.2. By default this one.
    #[arg(long = "rules", value_name = "RELEASE", value_parser = version_of, requires = "offers")]
    version: Option<u32>,
    /// With --offers: print the events of a SKU, and of its offer on a channel: `SKU-03`, `SKU-03,ebay`.
    #[arg(long, value_delimiter = ',', requires = "offers")]
    story: Vec<String>,
    /// With --offers: leave out the yardstick, a simple hub that sets the newest target at each event.
    #[arg(long, requires = "offers")]
    no_yardstick: bool,
}

/// The version of commands of a release.
fn version_of(name: &str) -> Result<u32, String> {
    (FIRST..=KNOWN).find(|version| release(*version) == Some(name)).ok_or_else(|| {
        let known: Vec<&str> = (FIRST..=KNOWN).filter_map(release).collect();
        format!("known are {}", known.join(", "))
    })
}

/// Runs every combination, and prints a row for each. The error names the figures that were not reached.
pub(crate) fn run(
    options: &OfferOptions,
    (seed, seeds): (u64, u64),
    is_calm: bool,
    say: &impl Fn(&str),
) -> Result<(), String> {
    let minutes = options.minutes.max(1);
    let (channels, last) = (KINDS.len(), seed.wrapping_add(seeds.max(1) - 1));
    say(&format!("seeds {seed} to {last}: {minutes} min of selling on {channels} marketplaces"));
    say(&oracle::heading(&KINDS.map(|kind| kind.name)));
    let (mut missed, mut time) = (Vec::new(), Duration::ZERO);
    for mode in &options.modes {
        let is_split = mode == SPLIT;
        for sales in &options.sales {
            for has_faults in options.troubles.iter().map(|trouble| trouble == FAULTS) {
                if has_faults && is_calm {
                    continue;
                }
                for is_plain in [false, true] {
                    if is_plain && options.no_yardstick {
                        continue;
                    }
                    let conditions = Conditions { policy: policy(is_split), has_faults };
                    let (seconds, version) = (minutes * 60, options.version.unwrap_or(KNOWN));
                    let scene =
                        Scene { seed, sales: *sales, seconds, conditions, version, is_plain };
                    let mut verdict = Verdict::default();
                    for n in 0..seeds.max(1) {
                        let is_telling = !options.story.is_empty() && !is_plain;
                        let scene = Scene { seed: seed.wrapping_add(n), ..scene };
                        let found = simulate(scene, is_telling)?;
                        let is_about = |line: &&String| {
                            options.story.iter().all(|word| line.contains(word.as_str()))
                        };
                        let late = found.verdict.late.iter().filter(|_| is_telling);
                        let late: Vec<String> = late.map(|late| format!("late: {late}")).collect();
                        let lines = found.story.iter().chain(&late);
                        lines.filter(is_about).for_each(|line| say(line));
                        verdict.add(found.verdict);
                        time += found.processor_time;
                    }
                    let hub = if is_plain { "plain" } else { "product" };
                    say(&verdict.row(&name(&scene), hub, &KINDS.map(|kind| kind.name)));
                    if !is_plain {
                        let of_scene = misses(&verdict, conditions).into_iter();
                        missed.extend(of_scene.map(|what| format!("{}: {what}", name(&scene))));
                    }
                }
            }
        }
    }
    say(&format!("{:.1} s of processor time", time.as_secs_f64()));
    if missed.is_empty() {
        say("every figure is reached");
        return Ok(());
    }
    for what in &missed {
        say(&format!("missed: {what}"));
    }
    Err(format!("{} figures are not reached", missed.len()))
}

fn name(scene: &Scene) -> String {
    let Scene { sales, conditions, .. } = scene;
    let mode = if conditions.policy.is_split() { SPLIT } else { SHARED };
    let faults = if conditions.has_faults { FAULTS } else { CALM };
    format!("{mode}, {sales}/s, {faults}")
}

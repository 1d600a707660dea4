//! The options and the output of a run that judges offers.

use std::time::Duration;

use oracle::{Verdict, misses, misses_beside, needs_baseline};

use super::kinds::KINDS;
use super::troubles::Troubles;
use super::warehouses::Layout;
use super::{Scene, policy, simulate};

pub(super) const SHARED: &str = "shared";
pub(super) const SPLIT: &str = "split";

/// Options for runs in which shops are judged by their own orders.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct OfferOptions {
    /// Measure the quantities that shops show while customers buy, instead of running the fault injection test.
    #[arg(long)]
    pub(crate) offers: bool,
    /// With --offers: sales per second, with a run for each.
    #[arg(long, value_delimiter = ',', default_values_t = [1, 8], requires = "offers")]
    sales: Vec<u32>,
    /// With --offers: minutes of sales.
    #[arg(long, default_value_t = 10, requires = "offers")]
    minutes: u32,
    /// With --offers: how stock is shared, with a run for each.
    #[arg(long, value_delimiter = ',', default_values_t = [SHARED.to_string(), SPLIT.to_string()],
          value_parser = [SHARED, SPLIT], requires = "offers")]
    modes: Vec<String>,
    /// With --offers: what goes wrong, with a run for each: calm, faults, scarce, queue, unpaid, restock, limit,
    /// omitted, lag, writer, copies, flash or edits. Join several with + for one run: `queue+unpaid`.
    #[arg(long, value_delimiter = ',', default_values = ["calm", "faults"],
          value_parser = Troubles::parse, requires = "offers")]
    troubles: Vec<Troubles>,
    #[command(flatten)]
    layout: Layout,
    /// With --offers: the seconds between two scheduled audits. Each run also ends with a requested one.
    #[arg(long, value_name = "SECONDS", default_value_t = 3_600, requires = "offers")]
    audit_every: u32,
    /// With --offers: print the events of a SKU, and of its offer on a channel: `SKU-03`, `SKU-03,ebay`.
    #[arg(long, value_delimiter = ',', requires = "offers")]
    story: Vec<String>,
    /// With --offers: omit the baseline, a simple hub that sets the newest target at each event. With troubles and several
    /// seeds, it still runs if units were oversold or offers stayed too high.
    #[arg(long, requires = "offers")]
    no_yardstick: bool,
}

impl OfferOptions {
    /// One scene for each combination of the options. `is_calm` leaves out those with troubles.
    fn scenes(&self, seed: u64, is_calm: bool) -> Vec<Scene> {
        let seconds = self.minutes.max(1) * 60;
        let mut scenes = Vec::new();
        for policy in self.modes.iter().map(|mode| policy(mode == SPLIT)) {
            for &sales in &self.sales {
                for &troubles in
                    self.troubles.iter().filter(|troubles| troubles.is_calm() || !is_calm)
                {
                    scenes.push(Scene {
                        seed,
                        sales,
                        seconds,
                        policy,
                        troubles,
                        layout: self.layout,
                        audit_every: self.audit_every,
                        is_plain: false,
                    });
                }
            }
        }
        scenes
    }

    /// Runs a scene with so many seeds, and prints the row of their sum. Also adds up the processor time.
    fn pool(
        &self,
        scene: Scene,
        seeds: u64,
        time: &mut Duration,
        say: &impl Fn(&str),
    ) -> Result<Verdict, String> {
        let mut verdict = Verdict::default();
        let is_telling = !self.story.is_empty() && !scene.is_plain;
        for n in 0..seeds.max(1) {
            let found = simulate(Scene { seed: scene.seed.wrapping_add(n), ..scene }, is_telling)?;
            if is_telling {
                let late = found.verdict.late.iter().map(|late| format!("late: {late}"));
                let faults = found.verdict.faults.iter().map(|fault| format!("fault: {fault}"));
                let findings =
                    found.verdict.findings.iter().map(|finding| format!("finding: {finding}"));
                let needless =
                    found.verdict.needless.iter().map(|question| format!("needless: {question}"));
                let is_about = |line: &String| self.story.iter().all(|word| line.contains(word));
                let lines = found.story.into_iter().chain(late).chain(faults).chain(findings);
                lines.chain(needless).filter(is_about).for_each(|line| say(&line));
            }
            verdict.add(found.verdict);
            *time += found.processor_time;
        }
        let hub = if scene.is_plain { "plain" } else { "product" };
        say(&verdict.row(&name(&scene), hub, &KINDS.map(|kind| kind.name)));
        if !scene.is_plain && !verdict.coincidences.is_empty() {
            let counts = verdict.coincidences.iter().map(|(what, count)| format!("{count} {what}"));
            say(&format!("  with {}", counts.collect::<Vec<_>>().join(", ")));
        }
        Ok(verdict)
    }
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
    for scene in options.scenes(seed, is_calm) {
        let mut verdict = options.pool(scene, seeds, &mut time, say)?;
        if scene.layout.preorders {
            // The ERP shows the stock on hand, most of which arrives in one second of such a run. Its changes must still be in time.
            verdict.kinds.remove("odoo");
        }
        let mut of_scene = misses(&verdict, scene.conditions());
        let verdict = of_shops(verdict);
        // A single run has too few faults for a comparison.
        let is_compared = scene.conditions().has_faults && seeds > 1 && needs_baseline(&verdict);
        // The baseline hub supports only one warehouse, and no pre-orders.
        if scene.layout == Layout::default() && (is_compared || !options.no_yardstick) {
            let baseline =
                options.pool(Scene { is_plain: true, ..scene }, seeds, &mut time, say)?;
            if is_compared {
                of_scene.extend(misses_beside(&verdict, &of_shops(baseline)));
            }
        }
        missed.extend(of_scene.into_iter().map(|what| format!("{}: {what}", name(&scene))));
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

/// Drops the ERP's wrong quantities. They are no offers, and the baseline rewrites them at each sale without a need.
fn of_shops(mut verdict: Verdict) -> Verdict {
    for rest in &mut verdict.rests {
        rest.wrong.retain(|wrong| {
            KINDS.iter().any(|kind| kind.name == wrong.kind && !kind.shows_on_hand())
        });
    }
    verdict
}

fn name(scene: &Scene) -> String {
    let Scene { sales, policy, troubles, layout, .. } = scene;
    let mode = if policy.is_split() { SPLIT } else { SHARED };
    format!("{mode}, {sales}/s, {troubles}{layout}")
}

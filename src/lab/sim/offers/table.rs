//! The options and the output of a run for the judge.

use std::time::Duration;

use oracle::{Verdict, misses};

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
    /// With --offers: omit the baseline, a simple hub that sets the newest target at each event.
    #[arg(long, requires = "offers")]
    no_yardstick: bool,
}

impl OfferOptions {
    /// One scene for each row. `is_calm` leaves out those with troubles.
    fn scenes(&self, seed: u64, is_calm: bool) -> Vec<Scene> {
        let seconds = self.minutes.max(1) * 60;
        // The yardstick knows one warehouse, and no pre-orders.
        let has_yardstick = !self.no_yardstick && self.layout == Layout::default();
        let mut scenes = Vec::new();
        for policy in self.modes.iter().map(|mode| policy(mode == SPLIT)) {
            for &sales in &self.sales {
                for &troubles in
                    self.troubles.iter().filter(|troubles| troubles.is_calm() || !is_calm)
                {
                    let scene = Scene {
                        seed,
                        sales,
                        seconds,
                        policy,
                        troubles,
                        layout: self.layout,
                        audit_every: self.audit_every,
                        is_plain: false,
                    };
                    scenes.push(scene);
                    scenes.extend(has_yardstick.then_some(Scene { is_plain: true, ..scene }));
                }
            }
        }
        scenes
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
        let mut verdict = Verdict::default();
        let is_telling = !options.story.is_empty() && !scene.is_plain;
        for n in 0..seeds.max(1) {
            let found = simulate(Scene { seed: seed.wrapping_add(n), ..scene }, is_telling)?;
            if is_telling {
                let late = found.verdict.late.iter().map(|late| format!("late: {late}"));
                let faults = found.verdict.faults.iter().map(|fault| format!("fault: {fault}"));
                let findings =
                    found.verdict.findings.iter().map(|finding| format!("finding: {finding}"));
                let is_about = |line: &String| options.story.iter().all(|word| line.contains(word));
                let lines = found.story.into_iter().chain(late).chain(faults).chain(findings);
                lines.filter(is_about).for_each(|line| say(&line));
            }
            verdict.add(found.verdict);
            time += found.processor_time;
        }
        let hub = if scene.is_plain { "plain" } else { "product" };
        say(&verdict.row(&name(&scene), hub, &KINDS.map(|kind| kind.name)));
        if scene.layout.preorders {
            // The ERP shows the stock on hand, most of which arrives in one second of such a run. Its changes must still be in time.
            verdict.kinds.remove("odoo");
        }
        if !scene.is_plain {
            let of_scene = misses(&verdict, scene.conditions()).into_iter();
            missed.extend(of_scene.map(|what| format!("{}: {what}", name(&scene))));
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
    let Scene { sales, policy, troubles, layout, .. } = scene;
    let mode = if policy.is_split() { SPLIT } else { SHARED };
    format!("{mode}, {sales}/s, {troubles}{layout}")
}

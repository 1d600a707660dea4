//! The figures of a run, beside their targets.

use std::collections::{BTreeMap, BTreeSet};

use marketplace::SimulatedShop;
use oracle::{Conditions, Millis, SharingPolicy, Units, Verdict, percent};

use crate::feeds::{CORRECTED_WITHIN, OverwrittenSales};
use crate::merchant::{Alerts, Audits};
use crate::offers::{SENT_WITHIN, SaleDelay};
use crate::plan::{DAY, HOUR, MINUTE, Plan, Setup};
use crate::story::Outcome;

const CONNECTING_MAX: Millis = 10 * MINUTE;
const LAST_UNITS: Units = 3;

pub(crate) struct Report {
    setup: Setup,
    length: Millis,
    lines: Vec<String>,
    misses: Vec<String>,
}

impl Report {
    pub(crate) fn new(plan: &Plan) -> Self {
        let Plan { setup, seed, length, stock } = plan;
        let heading = format!("{setup}: SEED={seed} HOURS={} SKUS={}", length / HOUR, stock.len());
        Self { setup: *setup, length: *length, lines: vec![heading], misses: Vec::new() }
    }

    fn target(&mut self, is_reached: bool, text: String) {
        self.lines.push(format!("{:6} {text}", if is_reached { "ok" } else { "MISSED" }));
        self.misses.extend((!is_reached).then_some(text));
    }

    fn detail(&mut self, text: &str) {
        self.lines.push(format!("         {text}"));
    }

    pub(crate) fn connecting(&mut self, shop: &SimulatedShop, took: Millis) {
        let (name, seconds, max) = (&shop.options().name, took / 1_000, CONNECTING_MAX / 1_000);
        self.target(
            took <= CONNECTING_MAX,
            format!("connecting {name}: {seconds} s (target {max})"),
        );
    }

    pub(crate) fn delays(&mut self, delays: &[SaleDelay]) {
        let (what, target, in_time): (_, _, Vec<bool>) = match self.setup {
            Setup::Webhooks => (
                "sales sent to all shops in 5 s",
                99,
                delays.iter().map(|sale| sale.took <= SENT_WITHIN).collect(),
            ),
            Setup::Polls => {
                let last = delays.iter().filter(|sale| sale.stock <= LAST_UNITS);
                let in_time = last.map(|sale| sale.took <= MINUTE + sale.lag).collect();
                ("sales of the last three units sent in 60 s plus the shop's lag", 95, in_time)
            }
        };
        let (prompt, all) = (in_time.iter().filter(|is| **is).count(), in_time.len());
        self.target(
            all > 0 && prompt * 100 >= all * target,
            format!("{what}: {prompt} of {all} (target {target} %)"),
        );
        let mut by_kind = BTreeMap::<&str, Vec<Millis>>::new();
        for sale in delays {
            by_kind.entry(sale.kind.as_str()).or_default().push(sale.took.div_ceil(1_000));
        }
        for (kind, mut seconds) in by_kind {
            seconds.sort_unstable();
            let count = seconds.len();
            let (median, longest) = (seconds[count / 2], seconds[count - 1]);
            self.detail(&format!(
                "all {count} sales at {kind}: median {median} s, longest {longest} s"
            ));
        }
    }

    pub(crate) fn feeds(&mut self, OverwrittenSales { count, late, .. }: &OverwrittenSales) {
        let (seconds, prompt) = (CORRECTED_WITHIN / 1_000, count - late.len());
        self.target(
            late.is_empty(),
            format!("sales that a feed overwrote, corrected in {seconds} s: {prompt} of {count}"),
        );
        for offer in late {
            self.detail(offer);
        }
    }

    /// To the oracle, a webhook that never comes is a fault.
    pub(crate) fn verdict(&mut self, span: &str, verdict: &Verdict, has_faults: bool) {
        let misses =
            oracle::misses(verdict, Conditions { policy: SharingPolicy::Shared, has_faults });
        let whole = &verdict.whole;
        let (fill, oversold, sold) =
            (percent(whole.fill_ppm()), whole.oversold_units(), whole.sold);
        self.target(
            misses.is_empty(),
            format!("oracle, {span}: fill {fill} %, {oversold} of {sold} units oversold"),
        );
        for miss in misses {
            self.detail(&miss);
        }
    }

    /// Counts the alerts of real oversells apart. They are failures, and the oracle judges their causes.
    pub(crate) fn oversells(&mut self, alerts: &mut Alerts, skus: &BTreeSet<String>) {
        let alerted =
            skus.iter().filter_map(|sku| alerts.remove(&format!("oversold/{sku}"))).count();
        self.detail(&format!("oversold SKUs: {}, and their alerts: {alerted}", skus.len()));
    }

    pub(crate) fn alerts(&mut self, with: &str, alerts: &Alerts, expected: &[String]) {
        let target = expected.len();
        self.target(
            alerts.keys().eq(expected),
            format!("alerts with {with}: {} (target {target})", alerts.len()),
        );
        for (key, text) in alerts.iter().take(20) {
            self.detail(&format!("{key} {text}"));
        }
    }

    pub(crate) fn incidents(
        &mut self,
        shops: &[SimulatedShop],
        outcomes: &[Outcome],
        alerts: &Alerts,
    ) {
        let names: Vec<&str> = shops.iter().map(|shop| shop.options().name.as_str()).collect();
        self.lines.push(format!("incidents, with the quantities of {}", names.join("/")));
        let mut expected = Vec::new();
        for outcome in outcomes {
            let text = format!("{}: {}", outcome.sku, outcome.steps.join(", "));
            self.target(outcome.misses.is_empty(), text);
            for miss in &outcome.misses {
                self.detail(miss);
            }
            expected.extend_from_slice(&outcome.alerts);
        }
        expected.sort_unstable();
        self.alerts("the incidents", alerts, &expected);
    }

    pub(crate) fn audits(&mut self, shops: &[SimulatedShop], audits: &Audits) {
        for name in shops.iter().map(|shop| shop.options().name.as_str()).chain(["ledger"]) {
            let own = audits.iter().filter(|((channel, _), _)| channel == name);
            let complete = own.clone().filter(|(_, audit)| audit["status"] == "complete").count();
            let found =
                own.clone().filter(|(_, audit)| audit["open"] != 0 || audit["repaired"] != 0);
            let (all, found) = (own.count(), found.count());
            // Audits are hourly, unless a daily quota stretches that to a day.
            let due =
                usize::try_from(self.length / if name == "ebay" { DAY } else { HOUR }).unwrap();
            self.target(
                all >= due.max(1) && complete == all,
                format!("audits of {name} completed: {complete} of {all}, {found} with findings"),
            );
        }
    }

    pub(crate) fn quotas(&mut self, shops: &[SimulatedShop]) {
        for shop in shops {
            let (name, quotas) = (&shop.options().name, shop.quota_use());
            let calls: u64 = quotas.values().map(|used| used.calls).sum();
            let refused: u64 = quotas.values().map(|used| used.refused).sum();
            self.target(
                refused == 0,
                format!("calls that {name} refused for a rate limit: {refused} of {calls}"),
            );
            tracing::info!(name, ?quotas);
            for (quota, used) in quotas.iter().filter(|(_, used)| used.refused > 0) {
                self.detail(&format!("{quota}: {} of {}", used.refused, used.calls));
            }
        }
    }

    /// Prints all figures, and returns those that miss their target.
    pub(crate) fn print(self) -> Vec<String> {
        println!("\n{}", self.lines.join("\n"));
        self.misses
    }
}

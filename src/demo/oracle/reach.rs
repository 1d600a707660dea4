//! The figures that a run must reach.

use crate::policy::WHOLE_PPM;
use crate::stock::FOUND_MS;
use crate::{Excuse, Figures, Millis, OversellCause, SharingPolicy, Verdict, WrongOffer, percent};

/// The least part of the target quantities that must be on sale: for each kind of channel in `shared`, and for all
/// offers of a SKU together in `split`. The rest also bounds the units above the target. With faults, both bounds
/// hold for the units that have no excuse.
const FILL_SHARED_PPM: u64 = 997_000;
const FILL_SPLIT_PPM: u64 = 990_000;
/// The most units that may be oversold in `shared`, where the last unit may be sold twice within seconds.
const OVERSOLD_SHARED_PPM: u64 = 1_500;
/// The most units that may be turned away in `shared`.
const TURNED_AWAY_SHARED_PPM: u64 = 1_000;
/// After this time without events, polls and readings have found everything that needs no person.
const ALL_FOUND_MS: Millis = FOUND_MS;
/// After this time without events, an offer may only be wrong because of an event that was never reported to the hub.
const ALL_TOLD_MS: Millis = 60_000;
/// Like [`ALL_TOLD_MS`], for runs without faults.
const CALM_MS: Millis = 30_000;

/// The number of examples that are printed for one fault.
const EXAMPLES: usize = 3;

/// The conditions of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Conditions {
    /// How stock was divided.
    pub policy: SharingPolicy,
    /// True if there were faults: lost webhooks, failed calls, channels that were down, or edits by hand.
    pub has_faults: bool,
}

/// Describes each figure that the run did not reach.
#[must_use]
pub fn misses(verdict: &Verdict, conditions: Conditions) -> Vec<String> {
    let mut misses = at_rest(verdict, conditions.has_faults);
    misses.extend(on_the_way(verdict, conditions));
    let Verdict { unreported, findings, .. } = verdict;
    if !unreported.is_empty() {
        misses.push(format!(
            "{} offers are wrong and unreported: {}",
            unreported.len(),
            examples(unreported)
        ));
    }
    if !conditions.has_faults && !findings.is_empty() {
        misses.push(format!(
            "audits raised {} false alarms: {}",
            findings.len(),
            examples(findings)
        ));
    }
    if conditions.policy.is_split() {
        misses.extend(fill("all shops", &verdict.whole, FILL_SPLIT_PPM, conditions.has_faults));
    } else {
        for (kind, figures) in &verdict.kinds {
            misses.extend(fill(kind, figures, FILL_SHARED_PPM, conditions.has_faults));
        }
    }
    misses
}

/// Returns true if only a baseline can tell whether a run with faults is good enough.
#[must_use]
pub fn needs_baseline(verdict: &Verdict) -> bool {
    verdict.whole.avoidably_oversold() > 0 || verdict.rests.iter().any(|rest| rest.above() > 0)
}

/// Describes each figure in which a hub does not beat a baseline that had the same customers and faults. An excuse does not
/// help here: the merchant must cancel each oversold order. Both verdicts should be the sums of several runs.
#[must_use]
pub fn misses_beside(verdict: &Verdict, baseline: &Verdict) -> Vec<String> {
    let (oversold, plainly) =
        (verdict.whole.avoidably_oversold(), baseline.whole.avoidably_oversold());
    let mut misses = Vec::new();
    if oversold > 0 && oversold >= plainly {
        misses.push(format!(
            "{oversold} units were oversold after faults, and by the baseline {plainly}"
        ));
    }
    for (rest, plain) in verdict.rests.iter().zip(&baseline.rests) {
        let (above, plainly, seconds) = (rest.above(), plain.above(), rest.after_ms / 1_000);
        if above > plainly {
            misses.push(format!(
                "{above} offers are above their target after {seconds} s, and of the baseline {plainly}"
            ));
        }
    }
    misses
}

/// The misses among late changes, raises and sales.
fn on_the_way(verdict: &Verdict, conditions: Conditions) -> Vec<String> {
    let (whole, mut misses) = (&verdict.whole, Vec::new());
    if whole.late > 0 {
        misses.push(format!("{} changes were late: {}", whole.late, examples(&verdict.late)));
    }
    if whole.raised_above_stock > 0 {
        let (count, examples) = (whole.raised_above_stock, examples(&verdict.faults));
        misses.push(format!("{count} pushes raised an offer above the stock: {examples}"));
    }
    if whole.misplaced > 0 {
        misses.push(format!(
            "{} units were at a wrong warehouse: {}",
            whole.misplaced,
            examples(&verdict.faults)
        ));
    }
    for (cause, units) in &whole.oversold {
        let is_allowed = if conditions.has_faults {
            !cause.is_hubs_fault()
        } else {
            *cause == OversellCause::JustLost
                || !conditions.policy.is_split() && *cause == OversellCause::SameSeconds
        };
        if !is_allowed {
            misses.push(format!("{units} units were oversold: {cause}"));
        }
    }
    if conditions.has_faults || conditions.policy.is_split() {
        return misses;
    }
    if whole.oversold_ppm() > OVERSOLD_SHARED_PPM {
        let (oversold, sold) = (whole.oversold_units(), whole.sold);
        misses.push(format!("{oversold} of {sold} units were oversold, more than 1.5 per 1,000"));
    }
    if whole.turned_away_ppm() > TURNED_AWAY_SHARED_PPM {
        misses.push(format!("{} of {} units were turned away", whole.turned_away, whole.sold));
    }
    misses
}

/// The misses among the units below and above the target.
fn fill(who: &str, figures: &Figures, least_ppm: u64, has_faults: bool) -> Vec<String> {
    let (mut misses, most_ppm) = (Vec::new(), WHOLE_PPM - least_ppm);
    let fill =
        if has_faults { WHOLE_PPM - figures.short_unexcused_ppm() } else { figures.fill_ppm() };
    if fill < least_ppm {
        let counted = if has_faults { " with the excused units" } else { "" };
        let (fill, least) = (percent(fill), percent(least_ppm));
        misses.push(format!("fill of {who} is {fill} %{counted}, not {least} %"));
    }
    if figures.excess_unexcused_ppm() > most_ppm {
        let (excess, most) = (percent(figures.excess_unexcused_ppm()), percent(most_ppm));
        misses.push(format!("{who} showed {excess} % above the target, more than {most} %"));
    }
    misses
}

fn examples(all: &[impl ToString]) -> String {
    all.iter().take(EXAMPLES).map(ToString::to_string).collect::<Vec<_>>().join("; ")
}

fn at_rest(verdict: &Verdict, has_faults: bool) -> Vec<String> {
    let wrong = verdict.rests.iter().filter_map(|rest| {
        let is_all_found = !has_faults && rest.after_ms >= CALM_MS || rest.after_ms >= ALL_FOUND_MS;
        let wrong: Vec<&WrongOffer> = if is_all_found {
            let lasts = |excuse| matches!(excuse, Excuse::Limited | Excuse::Undecided);
            rest.wrong.iter().filter(|offer| !offer.excuse.is_some_and(lasts)).collect()
        } else if rest.after_ms >= ALL_TOLD_MS {
            rest.unexcused().collect()
        } else {
            Vec::new()
        };
        let (count, seconds) = (wrong.len(), rest.after_ms / 1_000);
        (count > 0).then(|| {
            let (examples, offers) = (examples(&wrong), rest.offers);
            format!("{count} of {offers} offers are wrong after {seconds} s: {examples}")
        })
    });
    wrong.collect()
}

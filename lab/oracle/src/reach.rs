//! The figures that a run must reach.

use crate::policy::WHOLE_PPM;
use crate::stock::FOUND_MS;
use crate::{Excuse, Millis, OversellCause, SharingPolicy, Verdict, WrongOffer, percent};

/// The least part of the target quantities that must be on sale: for each kind of channel in `shared`, and for all
/// offers of a SKU together in `split`.
const FILL_SHARED_PPM: u64 = 997_000;
const FILL_SPLIT_PPM: u64 = 990_000;
/// The most units that may be oversold in `shared`, where the last unit may be sold twice within seconds.
const OVERSOLD_SHARED_PPM: u64 = 1_500;
/// The most units that may be turned away in `shared`.
const TURNED_AWAY_SHARED_PPM: u64 = 1_000;
/// The most changes that may be late in a run without faults. Amazon applies a push after it has answered, and its own
/// sales of a busy SKU can hide that.
const LATE_PPM: u64 = 200;
/// After this time without events, polls and readings have found everything but what a channel may still list.
const ALL_FOUND_MS: Millis = FOUND_MS;
/// After this time without events, only offers may be wrong about which the hub was never told.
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
pub fn misses(verdict: &Verdict, of: Conditions) -> Vec<String> {
    let mut misses = at_rest(verdict, of.has_faults);
    if of.has_faults {
        return misses;
    }
    let whole = &verdict.whole;
    let mut must = |is_reached: bool, what: String| {
        if !is_reached {
            misses.push(what);
        }
    };
    let late: Vec<String> = verdict.late.iter().take(EXAMPLES).map(ToString::to_string).collect();
    let is_rare = whole.late * WHOLE_PPM <= whole.changes * LATE_PPM;
    must(is_rare, format!("{} changes were late: {}", whole.late, late.join("; ")));
    let oversold = whole.oversold_units();
    if of.policy.is_split() {
        let fill = whole.fill_ppm();
        must(
            fill >= FILL_SPLIT_PPM,
            format!("fill is {} %, not {} %", percent(fill), percent(FILL_SPLIT_PPM)),
        );
        must(oversold == 0, format!("{oversold} units were oversold"));
        return misses;
    }
    for (kind, figures) in &verdict.kinds {
        let fill = figures.fill_ppm();
        must(
            fill >= FILL_SHARED_PPM,
            format!("fill of {kind} is {} %, not {} %", percent(fill), percent(FILL_SHARED_PPM)),
        );
    }
    for (cause, units) in &whole.oversold {
        must(*cause == OversellCause::SameSeconds, format!("{units} units were oversold: {cause}"));
    }
    let ppm = whole.oversold_ppm();
    must(
        ppm <= OVERSOLD_SHARED_PPM,
        format!("{oversold} of {} units were oversold, more than 1.5 per 1,000", whole.sold),
    );
    must(
        whole.turned_away_ppm() <= TURNED_AWAY_SHARED_PPM,
        format!("{} of {} units were turned away", whole.turned_away, whole.sold),
    );
    misses
}

fn at_rest(verdict: &Verdict, has_faults: bool) -> Vec<String> {
    let wrong = verdict.rests.iter().filter_map(|rest| {
        let wrong: Vec<&WrongOffer> = if !has_faults && rest.after_ms >= CALM_MS
            || rest.after_ms >= ALL_FOUND_MS
        {
            rest.wrong.iter().filter(|offer| offer.excuse != Some(Excuse::PerhapsSold)).collect()
        } else if rest.after_ms >= ALL_TOLD_MS {
            rest.unexcused().collect()
        } else {
            Vec::new()
        };
        let (count, seconds) = (wrong.len(), rest.after_ms / 1_000);
        let examples: Vec<String> =
            wrong.into_iter().take(EXAMPLES).map(ToString::to_string).collect();
        (count > 0).then(|| {
            let (examples, offers) = (examples.join("; "), rest.offers);
            format!("{count} of {offers} offers are wrong after {seconds} s: {examples}")
        })
    });
    wrong.collect()
}

//! Finds a shorter history that breaks the same invariant: fewer events, fewer kinds of fault.

use std::time::Duration;

use super::{RunResult, SimPlan, simulate};

/// Searches for a shorter history that breaks the same invariant, for a limited time.
pub(super) fn shrink(found: RunResult, timeout: Duration) -> SimPlan {
    let until = super::processor_time() + timeout;
    let mut shortest = found;
    if let Some(broken) = &shortest.broken {
        // Events after the failure are not needed.
        let mut plan = shortest.plan.clone();
        plan.without.extend(broken.events + 1..=plan.events);
        shortest = better(&plan, shortest, until);
    }
    while let Some(half) = half(&shortest.plan) {
        let before = shortest.plan.hours;
        shortest = better(&half, shortest, until);
        if shortest.plan.hours == before {
            break;
        }
    }
    let mut chunks = 2;
    while chunks <= 128 && super::processor_time() < until {
        shortest = without_chunks(shortest, chunks, until);
        chunks *= 2;
    }
    shortest.plan
}

/// A plan of half the length. Its events keep their times.
fn half(plan: &SimPlan) -> Option<SimPlan> {
    let halves = plan.hours.is_multiple_of(2) && plan.events.is_multiple_of(2);
    let (hours, events) = (plan.hours / 2, plan.events / 2);
    let without = plan.without.iter().copied().filter(|event| *event <= events).collect();
    halves.then(|| SimPlan { events, hours, without, ..plan.clone() })
}

/// Leaves out one piece after another, first of the kinds of fault, then of the events.
fn without_chunks(mut shortest: RunResult, chunks: usize, until: Duration) -> RunResult {
    let kinds: Vec<_> = shortest.plan.kinds.iter().collect();
    for chunk in kinds.chunks(kinds.len().div_ceil(chunks).max(1)) {
        let mut plan = shortest.plan.clone();
        for kind in chunk {
            plan.kinds = plan.kinds.without(*kind);
        }
        shortest = better(&plan, shortest, until);
    }
    let events: Vec<u64> = left(&shortest.plan).collect();
    for chunk in events.chunks(events.len().div_ceil(chunks).max(1)) {
        let mut plan = shortest.plan.clone();
        plan.without.extend(chunk);
        shortest = better(&plan, shortest, until);
    }
    shortest
}

fn left(plan: &SimPlan) -> impl Iterator<Item = u64> + '_ {
    (1..=plan.events).filter(|event| !plan.without.contains(event))
}

/// The result of a plan if it breaks the same invariant, else the earlier result.
fn better(plan: &SimPlan, than: RunResult, until: Duration) -> RunResult {
    if *plan == than.plan || super::processor_time() >= until {
        return than;
    }
    let invariant = |outcome: &RunResult| outcome.broken.as_ref().map(|broken| broken.invariant);
    match simulate(plan) {
        Ok(outcome) if invariant(&outcome) == invariant(&than) => outcome,
        _ => than,
    }
}

/// Numbers in the form of the command line: `3,10-20`.
pub(super) fn ranges(numbers: impl IntoIterator<Item = u64>) -> Vec<String> {
    let mut ranges: Vec<(u64, u64)> = Vec::new();
    for number in numbers {
        match ranges.last_mut() {
            Some((_, end)) if *end + 1 == number => *end = number,
            _ => ranges.push((number, number)),
        }
    }
    let written = ranges.into_iter().map(|(first, last)| {
        if first == last { first.to_string() } else { format!("{first}-{last}") }
    });
    written.collect()
}

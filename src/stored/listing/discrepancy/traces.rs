//! Traces: the recent events of a listing.
//!
//! They distinguish an edit (a quantity that a person typed in the shop) from an echo (a pushed
//! quantity that another program writes back) and from a repeated edit. A channel that overwrites
//! edits records only reported writes.

use alloc::vec::Vec;
use core::mem::discriminant;

use serde::{Deserialize, Serialize};
use types::fact::WriteOrigin;

use crate::Millis;
use crate::limits::{
    ECHO_WITHIN_MS, LEVEL_MAX, SAME_DELIVERY_WITHIN_MS, TRACES_MAX, TYPED_KEEP_MS,
};

/// An event of a listing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the names say it")]
pub enum Trace {
    /// A push began to replace `from` by `quantity`. With `overwrites`, the push erases the
    /// deduction of an order between its read and its write.
    Pushed { from: i64, quantity: i64, overwrites: bool },
    /// The channel reported a quantity that its orders did not explain.
    Reported,
    /// Open sales arrived long after they happened.
    LateSales,
    /// An edit to this quantity was evaluated.
    Typed { quantity: i64, is_raise: bool },
    /// A receipt or an edit of another listing added these units.
    Received(i64),
    /// An edit was recorded.
    Accepted(AcceptedEdit),
    /// An order happened that a push may have overwritten.
    Crossed,
    /// The shop put the units of an order back on sale.
    Restocked,
    /// The shop reported writes that are left to a reading. No evaluated edit accounts for these `units` yet.
    Written { origin: WriteOrigin, is_raise: bool, units: i64 },
    /// An order took these units, at this time of the shop's clock.
    Sold { units: i64, at: Millis },
}

/// An edit that the ledger has recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedEdit {
    /// The id of the change that holds the adjustment.
    pub change: u64,
    /// The units that no late order or receipt has replaced; below zero for a lowering.
    pub units: i64,
    /// When a reading found the edit.
    pub found_at: Millis,
    /// True if the shop reported the write itself, so that no order can replace it.
    #[serde(with = "formats::since_5")]
    pub is_exact: bool,
}

/// The events of a listing, oldest first, each with its time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListingTraces(Vec<(Trace, Millis)>);

impl Trace {
    const fn keep_ms(self) -> Millis {
        match self {
            Self::Pushed { .. }
            | Self::Reported
            | Self::LateSales
            | Self::Crossed
            | Self::Sold { .. }
            | Self::Written { .. }
            | Self::Restocked => ECHO_WITHIN_MS,
            Self::Received(_) | Self::Accepted(_) => SAME_DELIVERY_WITHIN_MS,
            Self::Typed { .. } => TYPED_KEEP_MS,
        }
    }
}

impl ListingTraces {
    /// Adds an event in place of any equal one. Each variant keeps its newest [`TRACES_MAX`]
    /// events.
    pub fn add(&mut self, trace: Trace, now: Millis) {
        self.forget(now, |candidate| candidate == trace);
        let all = self.0.iter().enumerate();
        let mut alike =
            all.filter(|(_, (candidate, _))| discriminant(candidate) == discriminant(&trace));
        if let Some((oldest, _)) = alike.nth_back(TRACES_MAX - 1) {
            self.0.remove(oldest);
        }
        self.0.push((trace, now));
    }

    /// Drops the events that match `is_meant`, and the expired ones.
    pub fn forget(&mut self, now: Millis, is_meant: impl Fn(Trace) -> bool) {
        self.0.retain(|(trace, at)| now < at + trace.keep_ms() && !is_meant(*trace));
    }

    /// The unexpired events with their times, oldest first.
    pub fn recent(&self, now: Millis) -> impl Iterator<Item = (Trace, Millis)> {
        self.0.iter().copied().filter(move |(trace, at)| now < at + trace.keep_ms())
    }

    /// The time of a recent event.
    #[must_use]
    pub fn time_of(&self, trace: Trace, now: Millis) -> Option<Millis> {
        self.recent(now).find(|(candidate, _)| *candidate == trace).map(|(_, at)| at)
    }

    /// Adds a reported write. It takes over the units of earlier writes in its direction.
    pub fn add_written(&mut self, origin: WriteOrigin, size: i64, now: Millis) {
        let units = self.take_written(size.signum() * LEVEL_MAX, now) + size.abs();
        self.add(Trace::Written { origin, is_raise: size > 0, units }, now);
    }

    /// Uses up reported writes for an edit of `size`. Returns the number of units that they cover.
    pub fn take_written(&mut self, size: i64, now: Millis) -> i64 {
        self.forget(now, |_| false);
        let mut covered = 0;
        for (trace, _) in &mut self.0 {
            if let Trace::Written { is_raise, units, .. } = trace
                && *is_raise == (size > 0)
            {
                let taken = (size.abs() - covered).min(*units);
                *units -= taken;
                covered += taken;
            }
        }
        covered
    }

    /// The author of the last reported write with the sign of `units`.
    #[must_use]
    pub fn author_of(&self, units: i64, now: Millis) -> Option<WriteOrigin> {
        let authors = self.recent(now).filter_map(|(trace, _)| match trace {
            Trace::Written { origin, is_raise, .. } if is_raise == (units > 0) => Some(origin),
            _ => None,
        });
        authors.last()
    }

    /// Drops expired events, and returns the recorded edits that remain.
    pub fn accepted_mut(&mut self, now: Millis) -> impl Iterator<Item = &mut AcceptedEdit> {
        self.forget(now, |_| false);
        self.0.iter_mut().filter_map(|(trace, _)| match trace {
            Trace::Accepted(edit) => Some(edit),
            _ => None,
        })
    }
}

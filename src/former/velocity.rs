//! Measurements: how fast a listing sells, how late its channel hears of changes, and the buffer that follows from
//! both.
//!
//! The node computes them, because a velocity takes more than integers. The state counts sold units, and keeps the last
//! measurement with its time. So a new leader continues the same decaying average, and needs no memory of its own.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::machine::{StateV1, WorkV1};
use crate::{Millis, NodeId, ReplyV1, limits};

/// How fast a listing sells.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaceV1 {
    /// When the listing was mapped; 0 if that was before sales were counted.
    pub since: Millis,
    /// Units sold there, as far as known. It only grows.
    pub sold: u64,
    /// The velocity that was measured last, in millionths of a unit an hour.
    pub velocity: u64,
    /// When it was measured.
    pub at: Millis,
    /// The value of `sold` at that time.
    pub until: u64,
    /// The buffer that follows, for policies that say `auto`.
    pub buffer: i64,
}

/// A measurement of one listing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MeasuredV1 {
    /// The channel.
    pub channel: String,
    /// The SKU.
    pub sku: String,
    /// The velocity, in millionths of a unit an hour.
    pub velocity: u64,
    /// When the measured time ends.
    pub at: Millis,
    /// The value of `sold` at that time.
    pub until: u64,
    /// The buffer that follows.
    pub buffer: i64,
}

/// How late a channel hears of changes elsewhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LagV1 {
    /// From the receipt of a change to its confirmation: the 99th percentile.
    pub p99_ms: Millis,
    /// The number of changes that were measured.
    pub cases: u64,
    /// When it was measured.
    pub at: Millis,
}

impl StateV1 {
    /// Applies measurements of listings. Outdated ones are ignored.
    pub(crate) fn measured(&mut self, work: &mut WorkV1, rows: Vec<MeasuredV1>) -> ReplyV1 {
        if rows.len() > limits::MEASURED_MAX {
            return ReplyV1::Rejected("too many measurements in one request".into());
        }
        for row in rows {
            let place = (row.channel.as_str().into(), row.sku.as_str().into());
            let now = work.stamp.now;
            let known = self.change_listing(&place, |listing| {
                let known = &mut listing.pace;
                if row.at <= known.at || row.at > now || row.until > known.sold {
                    return false;
                }
                known.velocity = row.velocity;
                (known.at, known.until) = (row.at, row.until);
                known.buffer = row.buffer.clamp(0, limits::QUANTITY_MAX);
                true
            });
            if known == Some(true) {
                work.touch(&row.sku, None);
            }
        }
        ReplyV1::Done
    }

    /// Applies lags, as the owners of channels measured them.
    pub(crate) fn lagged(
        &mut self,
        work: &WorkV1,
        node: NodeId,
        lags: BTreeMap<String, (Millis, u64)>,
    ) -> ReplyV1 {
        for (name, (p99_ms, cases)) in lags {
            let Some(channel) = self.data.channels.get_mut(&name) else { continue };
            // The measurement of a former owner is outdated.
            if channel.owner.is_some_and(|owner| owner.node == node) {
                channel.lag = Some(LagV1 { p99_ms, cases, at: work.stamp.now });
            }
        }
        ReplyV1::Done
    }
}

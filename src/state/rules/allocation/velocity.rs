//! Measurements: how fast a listing sells, how late its channel shows changes that were made elsewhere, and the buffer
//! that follows from both: the units that the channel does not show, for safety.
//!
//! The node computes them, because that needs floating-point numbers. The state counts sold units, and keeps the last
//! measurement with its time. So a new leader continues the same decaying average, and needs no memory of its own.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use crate::engine::{Engine, Work};
use crate::listing::ListingId;
use crate::{Millis, NodeId, Reply, limits};

pub use records::allocation::{Lag, Measured, SalesVelocity};

impl Engine {
    /// Stores measurements of listings. Ignores those that are outdated, or that cannot be true by this state.
    pub fn measured(&mut self, work: &mut Work, rows: Vec<Measured>) -> Reply {
        if rows.len() > limits::MEASURED_MAX {
            return Reply::Rejected("too many measurements in one request".into());
        }
        for row in rows {
            let id = ListingId::parse(&row.channel, &row.sku);
            let now = work.stamp.now;
            let updated = self.change_listing(&id, |listing| {
                let velocity = &mut listing.velocity;
                if row.at <= velocity.at || row.at > now || row.until > velocity.sold {
                    return false;
                }
                velocity.velocity = row.velocity;
                (velocity.at, velocity.until) = (row.at, row.until);
                velocity.buffer = row.buffer.clamp(0, limits::QUANTITY_MAX);
                true
            });
            if updated == Some(true) {
                work.touch(&id.sku, None);
            }
        }
        Reply::Done
    }

    /// Applies lags, as the owners of channels measured them.
    pub fn lagged(
        &mut self,
        work: &Work,
        node: NodeId,
        lags: BTreeMap<String, (Millis, u64)>,
    ) -> Reply {
        for (name, (p99_ms, cases)) in lags {
            let Some(channel) = self.data.channel_mut(&name) else { continue };
            // The measurement of a former owner is outdated.
            if channel.owner.is_some_and(|owner| owner.node == node) {
                channel.lag = Some(Lag { p99_ms, cases, at: work.stamp.now });
            }
        }
        Reply::Done
    }
}

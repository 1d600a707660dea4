//! Handles the orders that a shop took before it was connected, so that each is deducted once.
//!
//! Connecting a shop ends when a person chooses the *opening count*: the stock to start from, which
//! may be the shop's own quantities. Until then, the units of its earlier orders are its *backlog*.
//! They are committed but lower no other shop, because the ledger's count may lack them already.

use crate::channel::Channel;
use crate::channel::connections::Stage;
use crate::engine::{Engine, Work};
use crate::ledger::MovementKind;
use crate::limits::BACKLOG_LEVELS_MAX;
use crate::stock::booking::NewMovement;

impl Engine {
    /// Ends the last stage of a connection. `change` is set if the shop gave the opening count.
    pub(super) fn open_connection(&mut self, work: &mut Work, channel: &str, change: Option<u64>) {
        let opened = self.data.now;
        let locations = self.data.channels.get(channel).into_iter().flat_map(Channel::locations);
        let mirrors = locations.filter(|at| self.data.location_kinds.mirrors.contains_key(*at));
        let mirrors = mirrors.cloned().collect();
        let Some(connection) = self.data.connections_mut().by_channel.get_mut(channel) else {
            return;
        };
        let is_repeated = connection.stage == Stage::Done && change.is_some();
        if !is_repeated {
            connection.opening_mirrors = mirrors;
        }
        (connection.stage, connection.opened) = (Stage::Done, opened);
        connection.opening_change =
            connection.opening_change.filter(|id| is_repeated && *id > 0).or(change);
        if !core::mem::take(&mut connection.backlog).is_empty() {
            self.walk(work);
        }
        if let Some(channel) = self.data.channel_mut(channel).filter(|_| change.is_some()) {
            channel.counted_at = opened;
        }
    }

    /// Keeps the units of a connecting shop's earlier orders on sale. The ledger's count may lack them already.
    pub(crate) fn record_backlog(&mut self, movement: &NewMovement<'_>) {
        if !movement.is_reported {
            return;
        }
        let Some(channel) = movement.channel else { return };
        let Some(since) = self.data.connecting_since(channel) else { return };
        let sign = match movement.kind {
            MovementKind::Sale if movement.occurred.is_some_and(|at| at < since) => 1,
            MovementKind::Cancellation => -1,
            _ => return,
        };
        for (sku, units) in movement.amounts() {
            let has_stock = self.data.stock.get(sku).is_some_and(|stock| !stock.is_blank());
            let Some(connection) = self.data.connections_mut().by_channel.get_mut(channel) else {
                return;
            };
            let level = (sku.into(), movement.location.into());
            let units = connection.backlog.remove(&level).unwrap_or_default() + units * sign;

            if units > 0 && has_stock && connection.backlog.len() < BACKLOG_LEVELS_MAX {
                connection.backlog.insert(level, units);
            }
        }
    }
}

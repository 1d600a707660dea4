//! Handles the orders that a shop took before it was connected, so that each is deducted once.
//!
//! Connecting a shop ends when a person chooses the *opening count*: the stock to start from, which
//! may be the shop's own quantities. Until then, the units of its earlier orders are its *backlog*.
//! They are committed but lower no other shop, because the ledger's count may lack them already.

use crate::channel::Channel;
use crate::channel::connections::Stage;
use crate::ledger::MovementKind;
use crate::limits::{BACKLOG_LEVELS_MAX, LATE_MS};
use crate::machine::{Engine, Work};
use crate::stock::booking::NewMovement;
use crate::{Amount, Data, Millis};

impl Data {
    /// Returns true for a connected shop that has not gone live. Its listings take no share, and hold no units.
    #[must_use]
    pub fn is_on_trial(&self, name: &str) -> bool {
        self.connections.by_channel.contains_key(name)
            && self.channels.get(name).is_some_and(|channel| {
                channel.definition.shadow && channel.pushed.is_none() && channel.leaving.is_none()
            })
    }

    /// When a shop was connected, while its opening count is to be chosen.
    fn connecting_since(&self, name: &str) -> Option<Millis> {
        let is_connecting = self.connections.stage(name) < Stage::Done && self.is_on_trial(name);
        is_connecting.then(|| self.channels.get(name)).flatten().map(|channel| channel.since)
    }

    /// The committed units of a level that stay on sale until an opening count is chosen.
    #[must_use]
    pub fn backlog(&self, sku: &str, location: &str) -> Amount {
        let all = self.connections.by_channel.iter();
        let all = all
            .filter(|(name, connection)| !connection.backlog.is_empty() && self.is_on_trial(name));
        all.filter_map(|(_, connection)| connection.backlog.get(&(sku.into(), location.into())))
            .copied()
            .sum()
    }

    /// The least [`Order::since`](crate::order::Order::since) of an order that is first seen with this version. While a shop is being connected, no
    /// allowance is made for its clock: the opening count follows.
    pub(crate) fn history_ends(&self, channel: &str, version: Millis) -> Millis {
        let since = self.connecting_since(channel).filter(|_| !self.shows_on_hand(channel));
        since.map_or(0, |since| since.min(version.saturating_add(1)) + LATE_MS)
    }
}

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

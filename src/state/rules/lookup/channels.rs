//! Looks up the stage and the settings of a channel.
//!
//! A *sum* is a list of locations that a channel shows as one quantity. The *backlog* of a new shop is the units of the orders that it
//! took before it was connected: see `channel::opening`.

use alloc::string::String;

use records::channel::Channel;
use records::channel::connections::Stage;
use records::machine::identity::Restored;

use crate::engine::data::Data;
use crate::limits::LATE_MS;
use crate::{Amount, Millis};

impl Data {
    /// Returns true if a channel shows the stock on hand, as an ERP does.
    #[must_use]
    pub fn shows_on_hand(&self, channel: &str) -> bool {
        self.channels.get(channel).is_some_and(|channel| channel.definition.shows_on_hand())
    }

    /// Returns true if the listings of a SKU on a channel are read and pushed. An ERP adds up a kit from its components
    /// by itself.
    #[must_use]
    pub fn is_pushed(&self, channel: &str, sku: &str) -> bool {
        let is_pushed = self.channels.get(channel).is_some_and(|channel| channel.definition.pushes);
        is_pushed
            && !(self.shows_on_hand(channel) && self.kits.components(sku).is_some())
            && !self.takes_no_stock(sku)
    }

    /// The sums of all channels.
    pub(crate) fn sums(&self) -> impl Iterator<Item = &[String]> {
        self.channels.values().flat_map(Channel::sums).map(|(_, sum)| sum)
    }

    /// Returns true if one of these locations is in some sum.
    pub(crate) fn is_summed(&self, locations: &[String]) -> bool {
        self.sums().flatten().any(|summed| locations.contains(summed))
    }

    /// Returns true for a connected shop that has not gone live. Its listings take no share, and hold no units.
    #[must_use]
    pub fn is_on_trial(&self, name: &str) -> bool {
        self.connections.by_channel.contains_key(name)
            && self.channels.get(name).is_some_and(|channel| {
                channel.definition.shadow && channel.pushed.is_none() && channel.leaving.is_none()
            })
    }

    /// When a shop was connected, while its opening count is to be chosen.
    pub(crate) fn connecting_since(&self, name: &str) -> Option<Millis> {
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

    /// A time of a channel by the cluster's clock.
    pub(crate) fn own_time(&self, channel: &str, at: Option<Millis>) -> Option<Millis> {
        at.zip(self.channels.get(channel)).map(|(at, channel)| channel.clock.correct(at))
    }

    /// When a channel was last resynchronised; 0 if never.
    pub(crate) fn resynced(&self, channel: &str) -> Millis {
        self.channels.get(channel).map_or(0, |channel| channel.erp.database.resynced)
    }

    /// The restore, while raises wait for the orders since its backup.
    #[must_use]
    pub fn awaits_orders(&self) -> Option<&Restored> {
        self.restored.as_ref().filter(|restored| !restored.awaited.is_empty())
    }
}

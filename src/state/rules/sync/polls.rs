//! Decides when a channel's orders must be polled to explain its differences.
//!
//! A *difference* arises when a reading (a quantity fetched from the channel) is not what the known
//! orders predict. Units that are gone are *missing*. A poll finds their order, or shows that there
//! is none.

use alloc::string::String;

use records::channel::Channel;
use records::channel::connections::Stage;

use crate::engine::Engine;
use crate::listing::Difference;
use crate::listings::expecting::lists_within_ms;
use crate::order::OrderId;
use crate::{Millis, limits};

impl Engine {
    /// Returns true if the end of a poll matters: the channel has listings with unexplained units or a lost push, or a
    /// restore or an opening count waits for it.
    #[must_use]
    pub fn has_uncertainty(&self, channel: &str) -> bool {
        let is_opening =
            self.data.channels.get(channel).is_some_and(|channel| channel.erp.opening.is_some());
        let is_opening =
            is_opening || matches!(self.data.connections.stage(channel), Stage::LateOrders(_));
        self.dues.wakes.count(channel) > 0
            || self.awaiting_poll(channel).next().is_some()
            || self.restored_at(channel).is_some()
            || is_opening
    }

    /// Returns true if an order from up to `through` is known only by its number. A poll only names
    /// large orders, and rules out no sale until they are fetched.
    pub(super) fn awaits_fetch(&self, channel: &str, through: Millis) -> bool {
        // An unpaid order cannot be fetched, and its units wait as a purchase.
        let lists_when_paid = |state: &Channel| state.definition.capabilities().lists_when_paid;
        if self.data.channels.get(channel).is_some_and(lists_when_paid) {
            return false;
        }
        let reloads = self.data.reloads.range((String::from(channel), String::new())..);
        reloads
            .take_while(|((name, _), _)| name == channel)
            .filter(|(_, reload)| (1..=through).contains(&reload.version))
            .map(|((_, order), _)| self.order(&OrderId::new(channel, order.as_str())))
            .any(|order| order.is_none_or(|order| order.complete_version == 0))
    }

    /// The time of the restore that waits for a channel's orders.
    fn restored_at(&self, channel: &str) -> Option<Millis> {
        let restored = self.data.awaits_orders()?;
        restored.awaited.contains(channel).then_some(restored.at)
    }

    /// When to poll a channel's orders because of unexplained units: soon after they were found, and again when the
    /// channel has surely listed all earlier orders. A count in an ERP needs polls too. `requested_at` is the time of the last poll.
    #[must_use]
    pub fn poll_due_at(&self, channel: &str, requested_at: Millis) -> Option<Millis> {
        let channel_state = self.data.channels.get(channel)?;
        let (listed, max) = (lists_within_ms(channel_state), channel_state.lists_most_within_ms());
        // Before its opening count, each listing of a new shop differs. No order would explain that.
        let is_counted = self.data.connections.stage(channel) == Stage::Done
            || channel_state.definition.receives_pushes();
        let listings = self.checked_by_poll(channel).take(if is_counted {
            limits::LOOKED_AT_ONCE_MAX
        } else {
            0
        });
        let listings = listings.filter_map(|name| self.data.listing(channel, name));
        let times = listings.flat_map(|listing| {
            let (known_at, found) =
                (listing.known_at(), listing.discrepancy.unexplained().found().to_vec());
            found.into_iter().flat_map(move |Difference { since, origin, .. }| {
                let first = if origin.is_hidden() { max } else { limits::ASKED_AFTER_MS };
                // A poll does not end a difference that awaits a reading, so another poll follows
                // the reading.
                [since + first, since + listed, known_at.max(since + listed)]
            })
        });
        let times = times.chain(self.restored_at(channel)).chain([channel_state.erp.poll_at]);
        times
            .chain(self.data.connections.polls_at(channel))
            .filter(|time| requested_at < *time)
            .min()
    }

    /// When the oldest missing units of a channel were found. Checks only the listings that the next
    /// poll checks.
    #[must_use]
    pub fn missing_since(&self, channel: &str) -> Option<Millis> {
        let listings = self.checked_by_poll(channel);
        let listings = listings.filter_map(|name| self.data.listing(channel, name));
        listings.filter_map(|listing| listing.discrepancy.unexplained().missing_since()).min()
    }
}

//! Closes and reopens a channel, as for a holiday. While it is closed, its listings show 0, and the
//! other channels get its share of the stock.
//!
//! Its listings, links and orders go on as before. Units that it may still sell limit the others
//! until it has confirmed the 0. A *walk*, a pass over all SKUs, recomputes the quantities.
//!
//! An *uncounted* listing shows stock that the ledger never counted. It stores its quantity as a
//! difference from the available units, and shows it again when the channel opens.

use alloc::format;
use alloc::vec::Vec;

use crate::engine::{Engine, Work};
use crate::listing::ListingId;
use crate::{Millis, Reply};

pub use records::channel::Closure;

impl Engine {
    /// Closes a channel, or gives its closure another end.
    pub fn close_channel(&mut self, work: &mut Work, name: &str, until: Option<Millis>) -> Reply {
        let now = work.stamp.now;
        let Some(channel) = self.data.channels_mut().get_mut(name) else {
            return Reply::Rejected(format!("there is no channel {name:?}"));
        };
        let reason = if channel.definition.shows_on_hand() {
            "it is an ERP, and 0 would write off its stock. Close the shops instead".into()
        } else if channel.leaving.is_some() {
            "it is being removed".into()
        } else if !channel.definition.pushes {
            "nothing is pushed to it, so it would go on selling. End its listings there".into()
        } else if channel.definition.shadow {
            types::errors::close_in_shadow_mode(name)
        } else if until.is_some_and(|until| until <= now) {
            "the time until which it is to be closed is over".into()
        } else {
            let since = channel.closed.map_or(now, |closure| closure.since);
            channel.closed = Some(Closure { since, until });
            self.walk(work);
            return Reply::Done;
        };
        Reply::Rejected(format!("{name:?} cannot be closed: {reason}"))
    }

    /// Reopens a closed channel, and begins a walk that updates the targets.
    pub fn open_channel(&mut self, work: &mut Work, name: &str) -> Reply {
        let Some(channel) = self.data.channels_mut().get_mut(name) else {
            return Reply::Rejected(format!("there is no channel {name:?}"));
        };
        if channel.closed.take().is_some() {
            self.walk(work);
        }
        Reply::Done
    }

    /// When the next channel opens by itself.
    pub(crate) fn opens_at(&self) -> Option<Millis> {
        self.data.channels.values().filter_map(|channel| channel.closed?.until).min()
    }

    /// Opens the channels whose time has come.
    pub(crate) fn end_closures(&mut self, work: &mut Work) {
        let now = work.stamp.now;
        if self.opens_at().is_none_or(|at| now < at) {
            return;
        }
        for channel in self.data.channels_mut().values_mut() {
            channel.closed.take_if(|closure| closure.until.is_some_and(|until| until <= now));
        }
        self.walk(work);
    }

    /// Notes the own quantity of each uncounted listing of a SKU before a closure or a removal lowers it. Forgets that quantity once
    /// the listing shows it again.
    pub(crate) fn keep_uncounted_units(&mut self, sku: &str) {
        let Some(stock) = self.data.stock.get(sku) else { return };
        let mut changes = Vec::new();
        for (key, listing) in
            stock.listings.packed().filter(|(key, _)| self.counts(key.channel()).uncounted > 0)
        {
            let Some(channel) = self.data.channels.get(key.channel()) else { continue };
            let listing = listing.get();
            let Some(shown) = listing.shown_min() else { continue };
            if !listing.discrepancy.is_uncounted() {
                continue;
            }
            let sources = channel.sources_of(&listing);
            let units = if channel.is_emptied() {
                listing
                    .discrepancy
                    .uncounted_units()
                    .or_else(|| Some(shown - self.data.available_in(sku, sources)))
            } else {
                let is_certain =
                    listing.push.in_flight().is_none() && listing.range.unanswered().is_none();
                let is_back = is_certain && shown == self.data.own_quantity(sku, sources, &listing);
                if is_back { None } else { listing.discrepancy.uncounted_units() }
            };
            changes
                .extend((units != listing.discrepancy.uncounted_units()).then_some((key, units)));
        }
        for (key, units) in changes {
            self.change_listing(&ListingId { key, sku: sku.into() }, |listing| {
                listing.discrepancy.set_uncounted_units(units);
            });
        }
    }
}

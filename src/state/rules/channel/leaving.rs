//! Removing a channel or a listing. It must not vanish while it still shows something, because that can be sold.
//!
//! The other listings get its share, and its own quantity is lowered to 0. Units that may still be sold from it still
//! limit what the others show. A listing is removed once nothing can be sold from it any more, and a channel with its
//! last listing. With `abandon` it is removed at once, whatever it shows, and limits the others no longer. Only a person
//! abandons a shop, because it may go on selling.
//!
//! The [catalogue](crate::links::catalogue) keeps the links of a removed channel for a time.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use records::notices::NoticeEvent;

use crate::channel::Leaving;
use crate::engine::{Engine, Work};
use crate::limits::{CHANNELS_MAX, WALKED_SKUS_MAX};
use crate::listing::{Class, ListingId};
use crate::{Millis, Reply};

impl Engine {
    /// Begins to remove a channel.
    pub fn remove_channel(&mut self, work: &mut Work, name: &str, abandon: bool) -> Reply {
        let Some(channel) = self.data.channels.get(name) else {
            return Reply::Rejected(alloc::format!("there is no channel {name:?}"));
        };
        let now = work.stamp.now;
        let since = channel.leaving.map_or(now, |leaving| leaving.since);
        let is_abandoned = abandon || channel.leaving.is_some_and(|leaving| leaving.is_abandoned);
        // A channel that shows the stock on hand, such as an ERP, sells nothing by those quantities.
        let sells = !channel.definition.shows_on_hand();
        let open = if sells { self.counts(name).open } else { 0 };
        if open > 0 && !is_abandoned && !channel.definition.receives_pushes() {
            return Reply::Rejected(alloc::format!(
                "{name:?} may still show something of {open} SKUs, and nothing is pushed to it: end its listings \
                 there, then repeat this with abandon=true"
            ));
        }
        if let Some(channel) = self.data.channels_mut().get_mut(name) {
            channel.leaving = Some(Leaving { since, is_abandoned, progressed: Some(now) });
        }
        self.retry_failed_now(work, name);
        self.walk(work);
        self.forget_if_gone(name);
        Reply::Done
    }

    /// Retries the failed listings of a channel that is being removed. They would otherwise wait for up to a day.
    fn retry_failed_now(&mut self, work: &mut Work, channel: &str) {
        let failed = self.failures().of(channel).take(WALKED_SKUS_MAX);
        for id in failed.map(|(_, listing)| ListingId::parse(channel, listing)).collect::<Vec<_>>()
        {
            self.resync_listing(work, &id, Class::Return);
        }
    }

    /// The earliest deadline of a removal, and its channel.
    #[must_use]
    pub fn next_removal_deadline(&self) -> Option<(Millis, &String)> {
        let channels = self.data.channels.iter();
        channels.filter_map(|(name, channel)| Some((channel.removal_deadline()?, name))).min()
    }

    /// Abandons the channel with that deadline.
    pub fn end_stalled_removal(&mut self, work: &mut Work) {
        let Some(channel) = self.next_removal_deadline().map(|(_, name)| name.clone()) else {
            return;
        };
        let reason = alloc::format!(
            "it is removed, although {} of its listings could not be set to 0: end them in the shop",
            self.counts(&channel).listed
        );
        self.remove_channel(work, &channel, true);
        work.notices.push((String::new(), NoticeEvent::Connection { channel, reason }));
    }

    /// Keeps a channel that was being removed, because it was defined again. Returns the reason if it cannot stay.
    pub(crate) fn stay(&mut self, work: &mut Work, name: &str) -> Option<&'static str> {
        let channel = self.data.channels_mut().get_mut(name)?;
        let leaving = channel.leaving?;
        if leaving.is_abandoned {
            return Some("it is being removed; what it shows was given up already");
        }
        channel.leaving = None;
        self.resume_catalogue(name);
        self.walk(work);
        None
    }

    /// Removes those listings of a SKU that are leaving and from which nothing can be sold any more.
    pub(crate) fn remove_leaving_listings(&mut self, work: &mut Work, sku: &str) {
        let leaving = |name: &str| self.data.channels.get(name)?.leaving;
        let of_channels = self.data.channels.values().any(|channel| channel.leaving.is_some());
        if self.dues.leaving == 0 && !of_channels {
            return;
        }
        let Some(stock) = self.data.stock.get(sku) else { return };
        let mut gone = Vec::new();
        for (key, listing) in stock.listings.iter() {
            let leaving = leaving(key.channel());
            let removing = listing.removing || leaving.is_some();
            let may_sell = listing.is_open() && !self.data.shows_on_hand(key.channel());
            let may_sell = may_sell && !self.data.takes_no_stock(sku);
            if leaving.is_some_and(|leaving| leaving.is_abandoned) || removing && !may_sell {
                gone.push(ListingId { key, sku: sku.into() });
            }
        }
        for id in gone {
            let channel = self.data.channels_mut().get_mut(id.channel());
            if let Some(at) =
                channel.and_then(|channel| channel.leaving.as_mut()?.progressed.as_mut())
            {
                *at = work.stamp.now;
            }
            self.hold_for_count(work, &id);
            self.keep_link(&id);
            self.drop_listing(&id);
            self.forget_if_gone(id.channel());
        }
    }

    pub(crate) fn forget_if_gone(&mut self, name: &str) {
        let leaving = self.data.channels.get(name).and_then(|channel| channel.leaving);
        if leaving.is_some() && self.counts(name).listed == 0 {
            if let Some(gone) = self.data.channels_mut().remove(name) {
                self.keep_catalogue(name, &gone.definition);
            }
            self.data.connections_mut().forget(name);
            self.data.forget_audits(name);
            if self.data.removed_channels.len() < CHANNELS_MAX {
                self.data.removed_channels_mut().insert(name.to_string());
            }
            self.data.forget_reloads(name);
            self.forget_held_lines(name);
        }
    }
}

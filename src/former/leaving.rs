//! Removing a channel or a listing. It must not vanish while it still shows something, because that can be sold.
//!
//! The other listings get its share, and its own quantity is lowered to 0. Units that may still be sold from it go on
//! counting. A listing is removed once nothing can be sold from it any more, and a channel with its last listing. With
//! `abandon` it is removed at once, whatever it shows, and counts no more from that command on.
//!
//! If a channel's own id stands for another SKU by now, its sales are sales of that SKU. The listing that had the id
//! before is removed at once, and nothing is lowered.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::channel::LeavingV1;
use crate::command::ListingSpecV1;
use crate::dues::TimesV1;
use crate::limits::CHANNELS_MAX;
use crate::listing::{ListingV1, Place};
use crate::machine::{StateV1, WorkV1};
use crate::{Id, ReplyV1};

impl StateV1 {
    /// Begins to remove a channel.
    pub(crate) fn remove_channel(
        &mut self,
        work: &mut WorkV1,
        name: &str,
        abandon: bool,
    ) -> ReplyV1 {
        let Some(channel) = self.data.channels.get(name) else {
            return ReplyV1::Rejected(alloc::format!("there is no channel {name:?}"));
        };
        let now = work.stamp.now;
        let since = channel.leaving.map_or(now, |leaving| leaving.since);
        let is_abandoned = abandon || channel.leaving.is_some_and(|leaving| leaving.is_abandoned);
        let open = self.counts(name).open;
        if open > 0 && !is_abandoned && !channel.definition.is_told() {
            return ReplyV1::Rejected(alloc::format!(
                "{name:?} may still show something of {open} SKUs, and nothing is pushed to it: end its listings \
                 there, then repeat this with abandon=true"
            ));
        }
        if let Some(channel) = self.data.channels.get_mut(name) {
            channel.leaving = Some(LeavingV1 { since, is_abandoned });
        }
        self.walk(work);
        self.forget_if_gone(name);
        ReplyV1::Done
    }

    /// Keeps a channel that was being removed, because it was defined again. Returns the reason if it cannot stay.
    pub(crate) fn stay(&mut self, work: &mut WorkV1, name: &str) -> Option<&'static str> {
        let channel = self.data.channels.get_mut(name)?;
        let leaving = channel.leaving?;
        if leaving.is_abandoned {
            return Some("it is being removed; what it shows was given up already");
        }
        channel.leaving = None;
        self.walk(work);
        None
    }

    /// Why a listing cannot be taken out of its SKU's, if it cannot: what it may still show would count no more, or
    /// for ever.
    pub(crate) fn is_still_shown(&self, channel: &str, sku: &str) -> Option<String> {
        let known = self.data.channels.get(channel)?;
        let listing = self.data.listing(channel, sku)?;
        let leaves = listing.leaves || known.leaving.is_some();
        if leaves || known.definition.is_told() || !listing.is_open() {
            return None;
        }
        let is_its_own = self.data.names.is_of(channel, &listing.spec.id, sku);
        is_its_own.then(|| {
            alloc::format!(
                "{channel:?} may still show {sku:?}, and nothing is pushed to it: end the listing there, then repeat \
                 this with abandon=true"
            )
        })
    }

    /// Takes a listing out of its SKU's: it goes once nothing can be sold from it any more, or at once where that
    /// does not matter.
    pub(crate) fn unlist(&mut self, index: u64, place: &Place, abandon: bool) {
        let (channel, sku) = place;
        let id = self.change_listing(place, |listing| {
            // Units may have been put back on sale that were not heard of: it is read before it may go.
            (listing.leaves, listing.unsure, listing.fault) = (true, true, None);
            listing.read_after = index;
            listing.spec.id.clone()
        });
        let is_its_own = id.is_some_and(|id| self.data.names.is_of(channel, &id, sku));
        if abandon || !is_its_own {
            self.drop_listing(place);
            self.forget_if_gone(channel);
        }
    }

    /// An id of a channel's stands for another SKU by now: the listing that was pushed to by it is gone. One that has it
    /// beside its own stays, unless it leaves.
    pub(crate) fn pass_on(&mut self, work: &mut WorkV1, (id, to): (&str, &str), from: &Place) {
        let Some(mut former) = self.data.listing(&from.0, &from.1) else { return };
        if !former.leaves && former.spec.id != id {
            return;
        }
        self.unlist(work.stamp.index, from, false);
        // Its share goes to the others.
        work.shares.full.insert(from.1.clone());
        work.touch(&from.1, None);
        // Sales there and pushes to it that are on their way come all the same.
        former.abandon(work.stamp.now);
        self.change_listing(&(from.0.clone(), to.into()), |listing| {
            if listing.spec.id == former.spec.id {
                (listing.unheard, listing.unresolved) = (former.unheard, former.unresolved);
                listing.lands_until = former.lands_until;
                listing.uncertain_until = former.uncertain_until;
            }
        });
    }

    /// Removes those listings of a SKU that are leaving and from which nothing can be sold any more.
    pub(crate) fn part_with(&mut self, sku: &str) {
        let leaving = |name: &str| self.data.channels.get(name)?.leaving;
        let of_channels = self.data.channels.values().any(|channel| channel.leaving.is_some());
        if self.dues.leaving == 0 && !of_channels {
            return;
        }
        let Some(stock) = self.data.stock.get(sku) else { return };
        let (mut gone, mut unread) = (Vec::new(), Vec::new());
        for (name, listing) in &stock.listings {
            let (leaving, listing) = (leaving(name), listing.get());
            let leaves = listing.leaves || leaving.is_some();
            let place = (name.clone(), Id::from(sku));
            if leaving.is_some_and(|known| known.is_abandoned) {
                gone.push(place);
            } else if leaves && !listing.is_open() {
                let list = if listing.inferred { &mut unread } else { &mut gone };
                list.push(place);
            }
        }
        for place in unread {
            self.change_listing(&place, |listing| listing.unsure = true);
        }
        for place in gone {
            self.drop_listing(&place);
            self.forget_if_gone(&place.0);
        }
    }

    /// Removes a listing.
    pub(crate) fn drop_listing(&mut self, place: &Place) {
        let mut old = ListingSpecV1::default();
        self.change_listing(place, |listing| old = core::mem::take(listing).spec);
        self.data.drifts.forget(place);
        let (channel, sku) = place;
        old.ids().for_each(|id| self.data.names.unset(&(channel.clone(), id.into()), sku));
        if self.stock_mut(sku).listings.remove(channel).is_some() {
            self.dues.change(place, TimesV1::of(&ListingV1::default()), TimesV1::default());
        }
    }

    pub(crate) fn forget_if_gone(&mut self, name: &str) {
        let leaving = self.data.channels.get(name).and_then(|channel| channel.leaving);
        if leaving.is_some() && self.counts(name).listed == 0 {
            self.data.channels.remove(name);
            if self.data.former.len() < CHANNELS_MAX {
                self.data.former.insert(name.to_string());
            }
            let first = (name.to_string(), alloc::string::String::new());
            let orders = self.data.reloads.range(first..).take_while(|((of, _), _)| of == name);
            for place in orders.map(|(place, _)| place.clone()).collect::<Vec<_>>() {
                self.data.reloads.remove(&place);
            }
        }
    }
}

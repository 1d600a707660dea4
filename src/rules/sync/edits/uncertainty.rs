//! The reasons to ask a person about an edit (a manual change in a shop) instead of accepting it.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::EditMode;
use crate::Millis;
use crate::channel::Channel;
use crate::command::WriteOrigin;
use crate::ledger::MovementKind;
use crate::limits::{EQUAL_RAISES_MAX, FALLS_TOGETHER_MIN, MINUTE_MS, UNREPORTED_TOGETHER_MIN};
use crate::listing::{
    Edit, EditUncertainty, InFlight, Listing, ListingId, Trace, UNKNOWN_UNITS_MAX,
};
use crate::machine::Engine;
use crate::machine::data::Data;
use crate::stock::booking::NewMovement;

pub use stored::sync::edits::RecentEdits;

/// After this many recent decreases by pushes, no app is assumed to copy sales into a listing first.
const UNCOPIED_PUSHES_MIN: usize = 3;

/// The reason to think that the channel itself changed a listing by `units`.
fn channel_cause(channel: &Channel, listing: &Listing, units: i64) -> Option<EditUncertainty> {
    let capabilities = channel.definition.capabilities();
    if units > 0 && capabilities.resells_shipped {
        return Some(EditUncertainty::Orders);
    }
    let lost = listing.range.lost_push_units()?;
    (capabilities.adds_differences && units.abs() <= lost + UNKNOWN_UNITS_MAX)
        .then_some(EditUncertainty::LatePush)
}

/// Returns true if an edit may be an echo, which another program wrote back: it has the quantity of
/// a recent push, or raises the listing to the quantity before that push. An `ignored` push does not count.
pub(super) fn is_echo(
    listing: &Listing,
    edit: Edit,
    ignored: Option<InFlight>,
    now: Millis,
) -> bool {
    listing.discrepancy.traces().recent(now).any(|(trace, _)| {
        let Trace::Pushed { from, quantity, .. } = trace else { return false };
        ignored.is_none_or(|push| (push.from, push.quantity) != (from, quantity))
            && (edit.marks.typed == Some(quantity)
                || edit.marks.typed == Some(from) && edit.units > 0)
    })
}

/// Counts the `times` within 30 seconds of `at`. `times` must be sorted.
fn count_around(times: &[Millis], at: Millis) -> usize {
    times.partition_point(|time| *time <= at + MINUTE_MS / 2)
        - times.partition_point(|time| time + MINUTE_MS / 2 < at)
}

impl Data {
    /// Returns true if a level follows a stock feed (an imported file), or an ERP that gets no
    /// pushes.
    pub(crate) fn is_managed(&self, sku: &str, location: &str) -> bool {
        let compared = self.level(sku, location).and_then(|level| level.compared);
        let erp = compared.and_then(|compared| self.channels.get(compared.channel.as_str()));
        let counts = self.counts(sku, location);
        let mut feeds = counts.iter().filter_map(|retained| self.feed_of(retained.count.index));
        erp.is_some_and(|erp| !erp.definition.receives_pushes())
            || feeds.any(|feed| self.changes.feeds().contains_key(feed))
    }
}

impl Engine {
    /// The first reason not to accept an edit, without regard to the edits of other listings.
    pub(super) fn uncertainty_of(
        &self,
        id: &ListingId,
        listing: &Listing,
        edit: Edit,
    ) -> Option<EditUncertainty> {
        let (data, units) = (&self.data, edit.size());
        let channel = data.channels.get(id.channel())?;
        let has = |trace| listing.discrepancy.traces().time_of(trace, data.now).is_some();
        let [location] = channel.sources_of(listing) else { return Some(EditUncertainty::Partial) };
        Some(if edit.is_implausible() {
            EditUncertainty::Implausible
        } else if data.safety_stock_change(id, listing, units).is_none() {
            EditUncertainty::Partial
        } else if data.is_managed(&id.sku, location) {
            EditUncertainty::Managed
        } else if data.has_standing_edit(id) {
            // This edit may reverse the edit that waits for a decision.
            data.drifts.by_listing.get(id)?.edits.uncertainty.unwrap_or(EditUncertainty::Partial)
        } else if has(Trace::Received(units)) {
            EditUncertainty::Received
        } else if self.is_loop(id, listing, edit) {
            EditUncertainty::Repeated
        } else {
            return channel_cause(channel, listing, units);
        })
    }

    fn allows_chance(&self, id: &ListingId) -> bool {
        self.data.edit_mode(id.channel()) == EditMode::Accept
    }

    /// Returns true if a listing's waiting edits are all decreases to another shop's number.
    pub(super) fn has_waiting_copy(&self, id: &ListingId, listing: &Listing) -> bool {
        let mut edits = listing.discrepancy.unexplained().edits().peekable();
        edits.peek().is_some()
            && edits.all(|found| found.units < 0 && found.marks.has_twin)
            && self.allows_chance(id)
    }

    /// Returns true if a decrease to another shop's number is believed, although an app may have copied it.
    ///
    /// On a busy SKU, a typed decrease often equals a sale elsewhere by chance. The evidence is
    /// that recent sales had to be pushed. A second decrease suggests an app.
    pub(super) fn may_be_chance(&self, id: &ListingId, listing: &Listing, edit: Edit) -> bool {
        let traces = || listing.discrepancy.traces().recent(self.data.now).map(|(trace, _)| trace);
        let is_lowering = |trace: &Trace| matches!(trace, Trace::Pushed { from, quantity, .. } if quantity < from);
        edit.units < 0
            && self.allows_chance(id)
            && traces().filter(is_lowering).count() >= UNCOPIED_PUSHES_MIN
            && !traces().any(|trace| matches!(trace, Trace::Typed { is_raise: false, .. }))
            && !self.has_waiting_copy(id, listing)
    }

    /// Returns true if an edit recurs too often for a person who refills a shelf.
    fn is_loop(&self, id: &ListingId, listing: &Listing, edit: Edit) -> bool {
        let (traces, now) = (listing.discrepancy.traces(), self.data.now);
        let is_retyped = edit.trace().is_some_and(|typed| traces.time_of(typed, now).is_some());
        let is_app = traces.author_of(edit.size(), now) == Some(WriteOrigin::App);
        let is_asked = self.data.drifts.by_listing.get(id).is_some();
        if is_retyped && (is_asked || is_app) {
            return true;
        }
        let is_alike = |units: i64| units > 0 && (is_retyped || units == edit.size());
        let raises = traces
            .recent(now)
            .filter(|(trace, _)| matches!(trace, Trace::Accepted(old) if is_alike(old.units)));
        edit.size() > 0 && raises.count() >= EQUAL_RAISES_MAX
    }

    /// Returns true if the shop may keep a typed number while a person is asked about it.
    pub(super) fn may_stand(&self, id: &ListingId, listing: &Listing, edit: Edit) -> bool {
        let Some(channel) = self.data.channels.get(id.channel()) else { return false };
        channel.definition.edit_mode() == EditMode::Accept
            && !edit.is_implausible()
            && channel_cause(channel, listing, edit.size()).is_none()
            && (edit.size() < 0 || !self.data.takes_split_stock(&id.sku))
    }

    /// Returns true if a program has just emptied a shop. That must not close the other shops.
    pub(super) fn is_emptied(&self, channel: &str, now: Millis) -> bool {
        let channel = self.data.channels.get(channel);
        channel.is_some_and(|channel| {
            channel.second_writer.fell_within(channel.order_timeout_ms(), now)
        })
    }

    /// Remembers a sale in a shop whose plugins can deduct it a second time.
    pub(crate) fn trace_sale(&mut self, id: &ListingId, movement: &NewMovement<'_>) {
        if movement.kind != MovementKind::Sale {
            return;
        }
        let channel = self.data.channels.get(id.channel());
        if channel.is_some_and(|channel| channel.definition.capabilities().adds_differences)
            && let Some(at) = movement.occurred
        {
            self.trace(id, Trace::Sold { units: movement.quantity, at });
        }
    }

    /// Marks the `ended` edits as uncertain if many listings of the channel were emptied at once, or changed unreported.
    /// Differences of `waiting` listings count too if they were found by `requested_by`, because
    /// most orders of that time have arrived.
    pub(crate) fn mark_many_uncertain(
        &mut self,
        channel: &str,
        ended: &mut [(ListingId, Edit)],
        waiting: &[ListingId],
        requested_by: Millis,
    ) {
        let channel_state = if ended.is_empty() { None } else { self.data.channels.get(channel) };
        let Some(channel_state) = channel_state else { return };
        if self.data.edit_mode(channel) != EditMode::Accept {
            return;
        }
        let counted = |id: &ListingId| {
            self.data.listing_at(id).filter(|listing| !listing.discrepancy.is_uncounted())
        };
        let mut recent = channel_state.edits.clone();
        // One time for each changed listing, from recent edits, waiting differences and the edits that end now.
        let mut found: BTreeMap<ListingId, Millis> =
            recent.found.iter().map(|(at, id)| (id.clone(), *at)).collect();
        found.extend(waiting.iter().filter_map(|id| {
            let since = counted(id)?.discrepancy.unexplained().edits().next()?.since;
            (since <= requested_by).then(|| (id.clone(), since))
        }));
        let mut edits: Vec<_> = ended
            .iter_mut()
            .filter(|(id, edit)| edit.units != 0 && counted(id).is_some())
            .collect();
        found.extend(edits.iter().map(|(id, edit)| (id.clone(), edit.found_at)));
        // Such a shop reports each edit in its admin, but not a restore of its database.
        let reports = channel_state.definition.capabilities().lists_at_once;
        let is_unreported = |id: &ListingId| {
            counted(id).is_some_and(|listing| {
                listing.discrepancy.traces().time_of(Trace::Reported, self.data.now).is_none()
            })
        };
        let is_empty = |listing: Listing| listing.range.shown() <= Some(0);
        found.retain(|id, _| is_unreported(id) || counted(id).is_some_and(is_empty));
        let mut all: Vec<Millis> = found.values().copied().collect();
        found.retain(|id, _| reports && is_unreported(id));
        let mut unreported: Vec<Millis> = found.into_values().collect();
        all.sort_unstable();
        unreported.sort_unstable();
        edits.sort_by_key(|(_, edit)| edit.found_at);
        for (id, edit) in edits {
            let at = edit.found_at;
            if count_around(&all, at) >= FALLS_TOGETHER_MIN
                || count_around(&unreported, at) >= UNREPORTED_TOGETHER_MIN
            {
                recent.many_at = Some(at);
            }
            // Edits found up to a minute after a mass change count as part of it.
            let is_many = recent.many_at.is_some_and(|last| at <= last + MINUTE_MS);
            *edit = edit.doubted(is_many.then_some(EditUncertainty::Many));
            // Nobody typed the quantities of a restore, and their units may be sold.
            edit.marks.is_carried &= !(is_many && reports && is_unreported(id));
            recent.found.push((at, id.clone()));
        }
        // Keep only as many edits as the threshold needs.
        recent.found.drain(..recent.found.len().saturating_sub(FALLS_TOGETHER_MIN));
        if let Some(channel) = self.data.channel_mut(channel) {
            channel.edits = recent;
        }
    }
}

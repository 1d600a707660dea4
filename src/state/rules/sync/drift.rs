//! The questions about listings as a person sees them, and the adjustments that their answers make.
//!
//! `listings::questions` stores them, and derives the units that they keep off sale.

use alloc::vec::Vec;

use crate::Millis;
use crate::allocation::sums::spread;
use crate::command::WriteOrigin;
use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::limits::DRIFT_MIN;
use crate::listing::ListingId;

pub use records::sync::drift::{Answered, AskReason, Drift, Drifts, Edit, ShopDecision};

/// A question as a person sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Question {
    /// See [`Drift::number`].
    pub number: u64,
    /// The number that the shop showed. An ERP's question has none.
    pub shown: Option<i64>,
    /// When a reading found it.
    pub found_at: Millis,
    /// The change of the stock if the shop is right.
    pub adjustment: i64,
    /// The units that it keeps off sale in all shops, beyond those of older questions.
    pub withheld: i64,
    /// The units on sale at the listing's locations, before policies.
    pub on_sale: i64,
    /// The same if the shop is right; `None` if that answer is refused.
    pub if_accepted: Option<i64>,
    /// The same if the stock is right.
    pub if_rejected: i64,
    /// True for a surplus that a restock may still explain.
    pub is_pending: bool,
    /// True if it needs an alert.
    pub is_escalated: bool,
    /// The reason why a person must answer.
    pub reason: Option<AskReason>,
    /// The author, if the shop reported one.
    pub origin: Option<WriteOrigin>,
}

impl Data {
    /// Converts the questions and opening counts of earlier formats.
    pub fn upgrade_questions(&mut self) {
        self.drifts.upgrade();
        for (name, connection) in &self.connections.by_channel {
            if let Some(channel) = self.channels.get_mut(name) {
                channel.counted_at = connection.opened;
            }
        }
    }

    /// The locations of an adjustment. Missing units come off them as an order's would, and a surplus goes to the first.
    pub(super) fn spread_adjustment(&self, id: &ListingId, units: i64) -> Vec<(&str, i64)> {
        let listing = self.listing_at(id).unwrap_or_default();
        let has = |at: &str| if units < 0 { self.available(&id.sku, at) } else { i64::MAX };
        let parts = spread(self.sources_at(id, &listing), units.saturating_abs(), has);
        parts.into_iter().map(|(at, part)| (at.as_str(), part * units.signum())).collect()
    }

    /// Returns true if an ERP, a feed or a marketplace would take an adjustment back.
    pub(super) fn is_beside_master(&self, id: &ListingId, units: i64) -> bool {
        let parts = self.stocked_parts(&id.sku);
        let is_managed = |at: &str| parts.iter().any(|(sku, _)| self.is_managed(sku, at));
        !self.shows_on_hand(id.channel())
            && self.spread_adjustment(id, units).iter().any(|(at, _)| is_managed(at))
    }

    /// Returns true if a level follows a feed, a marketplace's warehouse, or an ERP that gets no pushes.
    pub(crate) fn is_managed(&self, sku: &str, location: &str) -> bool {
        let compared = self.level(sku, location).and_then(|level| level.compared);
        let erp = compared.and_then(|compared| self.channels.get(compared.channel.as_str()));
        let counts = self.counts(sku, location);
        let mut feeds = counts.iter().filter_map(|retained| self.feed_of(retained.count.index));
        erp.is_some_and(|erp| !erp.definition.receives_pushes())
            || feeds.any(|feed| self.changes.feeds().contains_key(feed))
            || self.check_writable(location).is_err()
    }

    /// The question about a listing, or about a level of an ERP.
    #[must_use]
    pub fn question(&self, id: &ListingId) -> Option<Question> {
        let drift = self.drifts.by_listing.get(id)?;
        let (settled, edit) = (drift.edit, self.asked_edit(id, drift.edit));
        let adjustment = edit.adjustment(self.held_before(id, edit));
        let found_at = edit.found_at.unwrap_or(drift.since);
        let question = Question {
            number: drift.number,
            found_at,
            adjustment,
            is_escalated: true,
            ..Question::default()
        };
        let Some(listing) = self.listing_at(id) else { return Some(question) };
        let unsold = self.unsold(&id.sku, id.channel(), self.sources_at(id, &listing));
        let after = |accept: bool| {
            let left = self.after_answer(id, edit, accept).into_iter();
            let held = left.map(|(_, edit)| edit.off_sale(0)).max().unwrap_or(0);
            let change = if accept { adjustment } else { 0 };
            (unsold + self.withheld_of_stock(id) - held + change).max(0)
        };
        let is_managed = self.is_beside_master(id, adjustment);
        let is_refused = is_managed || adjustment > 0 && self.kits.components(&id.sku).is_some();
        let size = settled.adjustment(self.held_before(id, settled));
        let took_last = size < 0 && (unsold <= 0 || settled.shown.is_some_and(|shown| shown <= 0));
        let needs_person = size.abs() >= DRIFT_MIN || took_last || !self.is_edited(id, &listing);
        let reason = if edit.is_implausible() {
            Some(AskReason::Implausible)
        } else if edit.kept < 0 {
            Some(AskReason::Program)
        } else if is_managed {
            Some(AskReason::Managed)
        } else {
            edit.reason
        };
        Some(Question {
            shown: edit.shown,
            withheld: self.withheld(&id.key, &id.sku),
            on_sale: unsold.max(0),
            if_accepted: (!is_refused).then(|| after(true)),
            if_rejected: after(false),
            is_pending: edit != settled,
            is_escalated: needs_person && !(size > 0 && is_managed),
            reason,
            origin: listing.author(found_at).or(edit.origin),
            ..question
        })
    }

    /// The settled edits about the stock of a listing once its question is answered. An answer also ends the older questions
    /// and those with the same number. The others keep their numbers.
    pub(super) fn after_answer(
        &self,
        id: &ListingId,
        answered: Edit,
        accept: bool,
    ) -> Vec<(ListingId, Edit)> {
        let adjustment = answered.adjustment(self.held_before(id, answered));
        let change = if accept { adjustment } else { 0 };
        let rebase = |other: ListingId| {
            let edit = self.settled_edit(&other);
            let held = self.held_before(&other, edit);
            let own = edit.adjustment(held);
            if other != *id && !accept && answered.withheld == 0 && edit.withheld > 0 {
                // The rejection of a surplus says nothing about missing units.
                return (other, edit);
            } else if other == *id || edit.found_at <= answered.found_at || own == adjustment {
                return (other, Edit::default());
            }
            let units = own - change - edit.offset;
            let kept = edit.kept.clamp(units.min(0), units.max(0));
            let withheld = if edit.withheld > 0 { (kept - units).max(0) } else { 0 };
            (other, Edit { units, withheld, kept, lowered: 0, ..edit })
        };
        self.same_stock(id).into_iter().map(rebase).collect()
    }
}

impl Engine {
    /// Changes the questions about the stock of a listing that are newer than a time. `change` also gets the units that
    /// older questions withhold.
    pub(super) fn change_newer(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        than: Option<Millis>,
        change: impl Fn(Edit, i64) -> Edit,
    ) {
        for other in self.data.same_stock(id) {
            let edit = self.data.settled_edit(&other);
            if edit.found_at > than {
                self.put_edit(work, &other, change(edit, self.data.held_before(&other, edit)));
            }
        }
    }
}

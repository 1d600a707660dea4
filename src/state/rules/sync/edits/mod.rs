//! Edits: quantities that somebody changed in a shop's admin.
//!
//! When a reading finds a difference, `review_reading` relates its number to the stock. When the channel has listed its
//! orders, `ask` makes a [question](super::drift) of the rest. The channel's [`EditMode`] only says who answers.
//!
//! | module | job |
//! | --- | --- |
//! | `level` | derives the stock level from a shown quantity |
//! | `rule` | decides whether a channel that accepts edits answers by itself |
//! | `writes` | takes the edits that a shop reports with their author, without a reading |

mod level;
mod rule;
mod writes;

use alloc::string::ToString;

use records::notices::NoticeEvent;

use crate::Millis;
use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::listing::{Difference, Listing, ListingId, Unexplained};
use crate::order::OrderLine;
use crate::sync::decisions::Answer;
use crate::sync::drift::{AskReason, Edit};

pub use types::channel::EditMode;

impl Data {
    /// The edit mode in effect for a channel; the default mode for an unknown channel.
    #[must_use]
    pub fn edit_mode(&self, channel: &str) -> EditMode {
        self.channels.get(channel).map(|channel| channel.definition.edit_mode()).unwrap_or_default()
    }
}

impl Engine {
    /// Records that a shop has restocked the freed units of an order line. If no reading shows the
    /// restock, an edit removed the same number of units.
    pub(crate) fn record_restocked(
        &mut self,
        channel: &str,
        line: &OrderLine,
        complete_version: u64,
    ) {
        let Some(sku) = line.sku.as_ref() else { return };
        let available = |(committed, on_hand): (i64, i64)| on_hand - committed;
        let units = available(line.implied(complete_version).net()) - available(line.moved.net());
        if units <= 0 {
            return;
        }
        if let [id] = &self.meant(channel, sku, &line.location, line.listing.as_deref())[..] {
            self.change_listing(id, |listing| listing.range.confirm_restock(units));
        }
    }

    /// Records a quantity that the channel reported by itself.
    pub(crate) fn record_reported(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        quantity: i64,
        version: Millis,
    ) {
        if self.change_listing(id, |listing| listing.record_reported(quantity, version))
            == Some(false)
        {
            work.touch(&id.sku, None);
        }
    }

    /// Relates the difference that a reading has just found to the stock. `before` is the listing without that reading.
    pub(super) fn review_reading(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        listing: &Listing,
        before: &Listing,
    ) {
        let now = work.stamp.now;
        let is_new = |found: &Difference| {
            let mut earlier = before.discrepancy.unexplained().edits();
            found.since == now
                && !earlier.any(|old| (old.since, old.note.shown) == (now, found.note.shown))
        };
        let waiting = listing.discrepancy.unexplained();
        let found = waiting.edits().find(|found| is_new(found)).copied();
        let Some(mut found) = found.filter(|_| self.data.is_edited(id, listing)) else { return };
        let earlier = waiting.edits().filter(|found| !is_new(found));
        let earlier = earlier.fold(self.data.settled_edit(id), Edit::then);
        let (units, pushed_at) = (found.units, before.push.confirmed().map(|(_, at)| at));
        self.data.relate_to_stock(id, listing, earlier, pushed_at, &mut found);
        found.note.is_kept = self.keeps_surplus(id, listing, earlier.then(&found));
        self.change_listing(id, |listing| {
            let waiting = listing.discrepancy.unexplained_mut();
            for own in waiting.edits_mut().filter(|found| is_new(found)) {
                (own.units, own.note) = (own.units + found.units - units, found.note);
            }
            if found.units != units {
                waiting.forget_surplus(now - 1);
            }
        });
        if found.note.is_kept && !found.note.is_reported {
            self.seek_restore(work, id.channel());
        }
    }

    /// Makes a question of the differences of a listing that no order explained in time, and lets its channel answer.
    /// `is_many` is true if many of the channel's listings have changed together.
    pub(crate) fn ask(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        mut ended: Unexplained,
        is_many: bool,
    ) {
        if ended.found().is_empty() {
            return;
        }
        let mode = self.data.edit_mode(id.channel());
        self.change_listing(id, |listing| {
            listing.hold_transferred(&mut ended, mode == EditMode::Accept);
            listing.excuse_ended(&mut ended, work.stamp.now);
        });
        let channel = self.data.channels.get(id.channel());
        let Some((channel, listing)) = channel.zip(self.data.listing_at(id)) else { return };
        let is_edited = self.data.is_edited(id, &listing);
        if is_edited {
            ended.retain(|found| !self.data.is_counted_since(id, Some(found.since + 1), None));
        }
        let is_leaving = listing.removing || channel.leaving.is_some();
        if ended.found().is_empty()
            || !channel.definition.receives_pushes()
            || is_leaving && !is_edited
            || self.data.is_outdated(&listing)
            || self.data.awaits_first_count(id, &listing)
        {
            return;
        }
        let proves_no_sale = !channel.definition.capabilities().lists_late;
        let (before, units) = (self.data.settled_edit(id), ended.drifting());
        let mut edit = ended.edits().fold(before, Edit::then);
        if is_edited {
            edit.origin = edit.found_at.and_then(|at| listing.author(at));
            edit.reason = self.reason_to_ask(id, &listing, edit, is_many);
            if matches!(edit.reason, Some(AskReason::Many | AskReason::Repeated)) {
                edit.kept = edit.kept.min(0);
            }
        } else {
            // An uncounted listing is never set back. An ERP's difference of the other sign has brought units back.
            let adds = listing.discrepancy.is_uncounted() || (before.units < 0) != (units < 0);
            let units = units + if adds { before.units } else { 0 };
            edit = Edit { units, found_at: edit.found_at, shown: edit.shown, ..Edit::default() };
        }
        self.confirm_writer(id.channel(), &listing);
        if before.withheld > 0 {
            // The numbers of newer questions include the units of the question that is replaced.
            self.change_newer(work, id, before.found_at, |newer, held| {
                let told = newer.lowered.min(held);
                Edit { lowered: newer.lowered - told, offset: newer.offset - told, ..newer }
            });
        }
        self.put_edit(work, id, edit);
        if is_edited && mode == EditMode::Overwrite && proves_no_sale {
            self.overwrite(work, id, edit);
        }
        let is_believed =
            mode == EditMode::Accept && edit.reason.is_none() && is_edited && !is_leaving;
        if is_believed && self.answer(work, id, Answer::ByChannel).is_ok() {
            return;
        }
        if edit.adjustment(0) != 0 && edit.units != before.units {
            let event = NoticeEvent::Drift { channel: id.channel().to_string(), units: edit.units };
            work.notices.push((id.sku.to_string(), event));
        }
    }
}

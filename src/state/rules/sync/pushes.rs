//! Decides pushes, which set a channel's quantities, and applies their outcomes.
//!
//! 1. The channel's owner (the node that calls it) commits an *intent*, which names listings.
//! 2. `intend` chooses a push or a *reading*, which fetches the quantity, for each listing.
//! 3. The owner makes the calls, and `settle` applies their outcomes.
//!
//! An owner has two *lanes*, so that a sale never waits for bulk work. The urgent lane makes single
//! calls and readings. The normal lane sends *feeds*: bulk uploads that take minutes. An order's
//! units are *open* until a reading shows whether the channel has counted them.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::cell::Cell;

use records::channel::Channel;
use types::channel::Capabilities;

use crate::command::origin::Lane;
use crate::command::reply::{Confirmed, Intended, PushStep};
use crate::command::{Outcome, Settled};
use crate::engine::{Engine, Work, shortened};
use crate::listing::{Class, InFlight, Listing, ListingId, PendingChange, sku_of};
use crate::sync::remarks::Remarks;
use crate::{Reply, limits};

impl Engine {
    /// Decides the next pushes, with the quantities at this position of the log.
    pub fn intend(
        &mut self,
        work: &mut Work,
        channel: &str,
        (epoch, lane): (u64, Lane),
        skus: Vec<String>,
    ) -> Reply {
        self.share_out_early(work, &skus);
        let stamp = work.stamp;
        let Some(owner) = self.owner(channel, epoch) else { return Reply::Fenced };
        owner.renew(stamp.now);
        let Some(channel_state) = self.data.channels.get(channel) else { return Reply::Fenced };
        if channel_state.is_paused(stamp.now) {
            return Reply::Rejected("the channel is paused".into());
        } else if channel_state.is_left_alone() {
            return Reply::Intended(Vec::new());
        }
        let (shadow, shows_on_hand) =
            (channel_state.definition.shadow, channel_state.definition.shows_on_hand());
        let Capabilities { sets_atomically, adds_differences, .. } =
            channel_state.definition.capabilities();
        let mut intended = Vec::new();
        for name in skus.into_iter().take(limits::INTENT_SKUS_MAX) {
            let Some(allocation) = self.data.allocation(channel, &name) else { continue };
            let id = ListingId::parse(channel, &name);
            let Some(listing) = self.data.listing_at(&id) else { continue };
            let Some(stale) = listing.push.stale() else { continue };
            if !listing.is_due() {
                continue;
            }
            if listing.push.in_flight().is_some() {
                if lane == Lane::Urgent {
                    self.change_listing(&id, |listing| {
                        listing.mark_push_lost(stamp.now);
                        listing.request(stamp);
                    });
                    work.touch(&id.sku, None);
                    intended.push(Intended { sku: name, step: PushStep::Observe });
                }
                continue;
            }
            let (quantity, shadow) =
                (allocation.desired, shadow && listing.push.test_push().is_none());
            let fed = lane == Lane::Normal;
            // A sale goes by single call, which reads by itself, so it does not wait for a reading. Any other change
            // may go by feed, and the listing is read before that.
            let may_be_fed = fed || stale.class != Class::Sale;
            let is_outdated = self.data.is_outdated(&listing);
            let unread = listing.range.must_read()
                || is_outdated
                || may_be_fed && self.is_read_too_long_ago(&id.sku, &listing);
            // A single call compares the old quantity by itself, so a guess from open orders is enough. If the guess
            // needs no push, the listing is read. A forced push uses any guess.
            let guess = guess_shown(&listing, stale, shows_on_hand)
                .filter(|guess| *guess != quantity || listing.push.must_push())
                // In shadow mode, no call checks the guess.
                .filter(|_| !fed && !is_outdated && !shadow);
            let step = match if unread { guess } else { listing.range.shown() } {
                // Only the urgent lane reads, so that no reading is reported after a later one.
                None if fed => continue,
                None => {
                    self.change_listing(&id, |listing| listing.request(stamp));
                    PushStep::Observe
                }
                Some(_) if shadow => {
                    self.change_listing(&id, |listing| {
                        listing.push.record_shadow(quantity, stamp.now);
                    });
                    continue;
                }
                Some(from) => {
                    let revision = stamp.index;
                    let is_relative =
                        adds_differences && self.may_be_relative(&id, &listing, from, quantity);
                    let push = InFlight { quantity, from, revision, stale, fed, is_relative };
                    self.begin_push(&id, &listing, push, sets_atomically || is_relative);
                    // Other listings may no longer be raised by the units that this one may sell.
                    work.touch(&id.sku, None);
                    PushStep::Push { quantity, from, revision, is_relative }
                }
            };
            intended.push(Intended { sku: name, step });
        }
        Reply::Intended(intended)
    }

    /// Returns true if the push that follows a lagging reading can start from the quantity that the open units predict.
    fn pushes_after_lag(&self, channel: &Channel, listing: &Listing) -> bool {
        listing.push.in_flight().is_none()
            && listing.by_orders().is_some()
            && !channel.definition.shadow
            && !channel.definition.shows_on_hand()
            && !self.data.is_outdated(listing)
    }

    /// Returns true if a push can be sent as a difference, which overwrites no sale.
    ///
    /// A lost difference may be added on top of a later push. So pushes are absolute while a lost one may still land, and so
    /// are raises of split stock, which must never show too much. The exception is a listing with an unpaid order. That can be
    /// paid even at 0, and an absolute raise would overwrite the payment.
    fn may_be_relative(&self, id: &ListingId, listing: &Listing, from: i64, quantity: i64) -> bool {
        let has_no_debt = listing.push.confirmed().is_some() && !listing.push.must_push();
        let awaits_payment = listing.range.unpaid() > 0 && has_no_debt;
        let is_plain = from > 0 && (quantity < from || !self.data.takes_split_stock(&id.sku));
        quantity > 0 && listing.range.unanswered().is_none() && (is_plain || awaits_payment)
    }

    fn begin_push(&mut self, id: &ListingId, before: &Listing, push: InFlight, is_safe: bool) {
        let now = self.data.now;
        if push.fed && before.range.unanswered().is_some_and(|lost| lost.has_feed()) {
            // The end of this feed will say nothing about the lost one.
            self.change_listing(id, |listing| listing.range.remember_feed());
        }
        self.change_listing(id, |listing| listing.intend(push, is_safe, now));
    }

    /// Returns true if a listing must be read before a feed may set it.
    #[must_use]
    pub fn must_be_read(&self, name: &str, listing: &Listing) -> bool {
        let sku = sku_of(name);
        listing.range.shown().is_none()
            || listing.range.must_read()
            || self.data.is_outdated(listing)
            || self.is_read_too_long_ago(sku, listing)
    }

    /// Returns true if a listing of a split SKU was last read or set too long ago for a feed to set
    /// it.
    fn is_read_too_long_ago(&self, sku: &str, listing: &Listing) -> bool {
        let now = self.data.now;
        listing.known_at() + limits::READING_KEEP_MS <= now && self.data.is_split(sku)
    }

    /// Applies the outcomes of an intent's pushes and readings, once.
    pub fn settle(
        &mut self,
        work: &mut Work,
        channel: &str,
        report: PushReport,
        outcomes: Vec<Outcome>,
    ) -> Reply {
        let now = work.stamp.now;
        let PushReport { epoch, lane, intent, calls } = report;
        let Some(owner) = self.owner(channel, epoch) else { return Reply::Fenced };
        owner.renew(now);
        // These outcomes were applied before. Events since then are newer than their readings.
        if !owner.settled.advance(lane, intent) {
            return Reply::Done;
        }
        self.spend(now, channel, calls);
        let remarks = Remarks::by_listing(&outcomes);
        for outcome in outcomes {
            let remarks = remarks.get(&outcome.sku).copied().unwrap_or_default();
            self.settle_one(work, channel, intent, outcome, remarks);
        }
        Reply::Done
    }

    /// Applies the outcome of one push or reading.
    #[expect(clippy::too_many_lines, reason = "one arm for each kind of outcome")]
    fn settle_one(
        &mut self,
        work: &mut Work,
        channel: &str,
        intent: u64,
        outcome: Outcome,
        remarks: Remarks,
    ) {
        let Outcome { sku: name, listing: id, revision, result } = outcome;
        let (stamp, listing_id) = (work.stamp, ListingId::parse(channel, &name));
        // If a feed (a batch of pushes) ends after its push was given up, only a new reading tells the quantity.
        let ended = |listing: &mut Listing| listing.feed_ended(revision, stamp);
        if self.change_listing(&listing_id, ended) == Some(true) {
            self.change_listing(&listing_id, |listing| listing.range.remember_feed());
            work.touch(&listing_id.sku, Some(PendingChange::new(Class::Sale, stamp.now)));
            return;
        }
        work.touch(&listing_id.sku, None);
        // Ignore the outcome if the listing was removed or mapped to another id since the request.
        let before = self.data.listing_at(&listing_id).filter(|listing| listing.spec.id == id);
        let (Some(before), Some(channel_state)) = (before, self.data.channels.get(channel)) else {
            return;
        };

        let terms = self.reading_terms(channel_state, &before);
        let all_leave = channel_state.leaving.is_some();
        let is_shadow_test = channel_state.definition.shadow && before.push.test_push().is_some();
        let doubts_lowering = self.may_hold_lowered_units(channel_state, &listing_id.sku);
        let is_complete = terms.is_shop() && !self.data.takes_split_stock(&listing_id.sku);
        let may_skip_reading = self.pushes_after_lag(channel_state, &before);
        // A reading from before the newest request is discarded, and so is its count of sales.
        let finds_purchases = terms.is_shop()
            && channel_state.definition.capabilities().lists_when_paid
            && before.range.requested() <= intent;
        let included = Cell::new(0);
        // Compares the result with what pushes and orders predict.
        let balance = |listing: &mut Listing, read: i64, pushed: Option<i64>| {
            if terms.is_shop() && !terms.is_first {
                included.set(listing.balance(&before, read, pushed, intent, stamp.now));
            }
            if finds_purchases {
                listing.record_purchases(&before, remarks.sold, terms, stamp.now);
            }
        };
        let confirm = |listing: &mut Listing, push: InFlight| {
            if doubts_lowering {
                listing
                    .discrepancy
                    .unexplained_mut()
                    .add_uncertain_lowering(push.from - push.quantity, stamp.now);
            }
            // The quantity that the push replaced counts as a reading.
            listing.record_replaced(push, terms, stamp.now);
            let restocked = listing.range.open().restocked.min(before.range.open().restocked);
            listing.confirm(push, stamp);
            if is_complete {
                // A restock that is accounted for must not open again. It would hide an edit of its size.
                listing.close_units((listing.range.open().restocked - restocked).max(0));
            }
            balance(listing, push.from, Some(push.quantity - push.from));
            push
        };
        let push = before.push.in_flight().filter(|push| push.revision == revision);
        let confirmed = match (result, push) {
            (Settled::Confirmed, Some(push)) => {
                self.change_listing(&listing_id, |listing| confirm(listing, push))
            }
            // The channel showed an unexpected quantity just before the write: apply that reading, then the push.
            (Settled::Followed { read, quantity }, Some(push)) => {
                self.change_listing(&listing_id, |listing| {
                    let debt = quantity.clamp(-limits::LEVEL_MAX, 0).abs();
                    let [from, quantity] = [read, quantity].map(|n| n.clamp(0, limits::LEVEL_MAX));
                    listing.observe_before_write(read, intent, terms, stamp);
                    let push = confirm(listing, InFlight { quantity, from, ..push });
                    // A difference that lands after a sale can end below 0, which a reading may show.
                    listing.record_absorbed(debt, stamp.now, stamp.now);
                    push
                })
            }
            // The open units stay open, and the forced push expects them.
            (Settled::Observed(_), None) if remarks.is_lagged && may_skip_reading => None,
            (Settled::Observed(quantity), _) if push.is_some() || before.may_be_read_by(intent) => {
                let uncounted = self.uncounted(&listing_id);
                let adapted = push.and_then(|push| remarks.sent_instead(push));
                self.change_listing(&listing_id, |listing| {
                    if let Some(adapted) = adapted {
                        listing.adapt_push(adapted, intent, terms, stamp);
                    }
                    listing.observe(quantity, intent, terms, stamp);
                    listing.range.feed_was_read(revision, stamp.now);
                    listing.record_uncounted(uncounted, terms, stamp.now);
                    balance(listing, quantity, None);
                });
                self.clear_hidden_debt(&listing_id, &before, quantity);
                self.read_for_count(work, &listing_id, &before);
                // A reading that finds the pushed quantity is reported as a confirmed push.
                adapted.or(push).filter(|push| push.quantity == quantity)
            }
            (Settled::Refused, Some(_)) => {
                self.change_listing(&listing_id, |listing| listing.push.abort());
                None
            }
            // The outcome of another push says nothing about the one in flight.
            (Settled::Failed(reason), _) if push.is_some() || before.push.in_flight().is_none() => {
                let refused = self.failed_target(channel, &name, push);
                self.change_listing(&listing_id, |listing| {
                    if let Some(target) = refused {
                        listing.record_refused(target, stamp.now);
                    }
                    listing.fail(shortened(reason), all_leave, stamp.now);
                });
                self.want_refused(channel, &before);
                None
            }
            (Settled::Committed(reading), _) => {
                self.record_committed(work, &listing_id, intent, reading);
                None
            }
            (Settled::SetAside(units), _) => {
                self.change_held(work, &listing_id, |listing| {
                    listing.range.record_set_aside(units);
                });
                None
            }
            (Settled::Unshipped(units), _) => {
                self.record_unshipped(work, &listing_id, units);
                None
            }
            (Settled::DeductsShipped(deducts), _) => {
                self.record_deducts_shipped(work, channel, deducts);
                None
            }
            // The reading lags and does not prove what the channel shows, so push in any case.
            (Settled::Lagged, _) => {
                self.change_listing(&listing_id, |listing| listing.push.require_push());
                None
            }
            _ => None,
        };
        self.include_sales(work, &listing_id, included.get());
        self.doubt_count(work, &listing_id, before.discrepancy.earlier_sales - included.get());
        // A test push in shadow mode does not count as a live push of the channel.
        self.record_settled(
            work,
            &listing_id,
            if is_shadow_test { None } else { confirmed },
            &before,
        );
    }

    /// The target of a failed call. It is stored because a very different target justifies a retry.
    fn failed_target(&self, channel: &str, name: &str, push: Option<InFlight>) -> Option<i64> {
        push.map(|push| push.quantity)
            .or_else(|| Some(self.data.allocation(channel, name)?.desired))
    }

    /// Returns true if an unpaid order may hold the units that a push takes off sale. Only a poll frees them for other channels.
    fn may_hold_lowered_units(&self, channel: &Channel, sku: &str) -> bool {
        channel.definition.capabilities().holds_unpaid
            && channel.definition.fetches
            && self.data.is_split(sku)
    }

    /// Forces a push to a listing that reads as 0 but may be negative, because it sold more than it
    /// showed. That happens when a push of 0 lands during a checkout. The listing stays negative
    /// only if the ledger's available quantity is negative too.
    fn clear_hidden_debt(&mut self, id: &ListingId, before: &Listing, read: i64) {
        let is_hidden = |channel: &Channel| {
            channel.definition.capabilities().reads_debt_as_zero
                && channel.definition.receives_pushes()
                && self.data.available_in(&id.sku, channel.sources_of(before)) >= 0
        };
        if read == 0
            && before.shown_min().is_some_and(|min| min < 0)
            && self.data.channels.get(id.channel()).is_some_and(is_hidden)
        {
            self.change_listing(id, |listing| listing.push.require_push());
        }
    }

    /// Reviews a new difference of a listing, and records a confirmed push on its channel.
    fn record_settled(
        &mut self,
        work: &mut Work,
        id: &ListingId,
        confirmed: Option<InFlight>,
        before: &Listing,
    ) {
        let (now, channel) = (work.stamp.now, id.channel());
        if let Some(listing) = self.data.listing_at(id) {
            self.confirm_writer(channel, &listing);
            self.review_reading(work, id, &listing, before);
        }
        let Some(channel_state) = self.data.channel_mut(channel) else { return };
        if let Some(InFlight {
            stale: PendingChange { since, deadline, class }, revision, ..
        }) = confirmed
        {
            channel_state.pushed = Some(now);
            let (channel, sku) = (channel.to_string(), id.sku.to_string());
            work.effects.confirmed.push(Confirmed {
                channel,
                sku,
                revision,
                since,
                deadline,
                class,
            });
        }
    }

    /// The ledger's quantity of a SKU that nobody counted, less drafts, if its listing was never read; otherwise `None`.
    pub(super) fn uncounted(&self, id: &ListingId) -> Option<i64> {
        let ListingId { key, sku } = id;
        let listing = self.data.listing_at(id)?;
        let sources = self.data.channels.get(key.channel())?.sources_of(&listing);
        let is_new = listing.range.shown().is_none() && !listing.removing;
        let is_uncounted = is_new && !self.data.is_counted_in(sku, sources);
        let known_units = if self.data.shows_on_hand(key.channel()) {
            self.data.on_hand(sku, sources.first()?)
        } else {
            self.data.available_in(sku, sources)
        };
        is_uncounted.then_some(known_units - listing.range.drafts())
    }
}

/// The quantity that a listing shows if its channel has counted all known orders.
fn guess_shown(listing: &Listing, change: PendingChange, shows_on_hand: bool) -> Option<i64> {
    if !shows_on_hand {
        return listing.by_orders();
    }
    listing.by_orders().filter(|_| listing.range.unanswered().is_none())?;
    // A channel that shows stock on hand shows its last reading until it learns of a movement.
    let was_read = listing.range.observed().is_some_and(|(_, at)| at > change.since);
    if was_read { listing.range.shown() } else { None }
}

/// Identifies the intent whose outcomes an owner reports.
#[derive(Clone, Copy)]
pub struct PushReport {
    /// The log index of the owner's claim. A report from an earlier owner is rejected.
    pub epoch: u64,
    /// Each lane settles its intents in order, so a repeated report is ignored.
    pub lane: Lane,
    /// The log index of the intent.
    pub intent: u64,
    /// The API calls since the last report.
    pub calls: u64,
}

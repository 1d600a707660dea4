//! Pushes: how they are decided, and how their outcomes are applied.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::ReplyV1;
use crate::allocation::{ModeV1, policy_of};
use crate::command::{OutcomeV1, SettledV1};
use crate::limits;
use crate::listing::{ClassV1, InFlightV1, ListingV1, StaleV1};
use crate::machine::{StateV1, WorkV1};
use crate::origin::LaneV1;
use crate::owners::shortened;
use crate::reply::{ConfirmedV1, IntendedV1, StepV1};

impl StateV1 {
    /// Decides the next pushes, with the quantities at this position of the log.
    pub(crate) fn intend(
        &mut self,
        work: &mut WorkV1,
        channel: &str,
        (epoch, lane): (u64, LaneV1),
        skus: Vec<String>,
    ) -> ReplyV1 {
        self.share_out_early(work, &skus);
        let stamp = work.stamp;
        let Some(owner) = self.owner(channel, epoch) else { return ReplyV1::Fenced };
        owner.renew(stamp.now);
        let Some(known) = self.data.channels.get(channel) else { return ReplyV1::Fenced };
        if known.is_paused(stamp.now) {
            return ReplyV1::Rejected("the channel is paused".into());
        }
        let (plain, shadow) = (!known.definition.compares, known.definition.shadow);
        let mut intended = Vec::new();
        for sku in skus.into_iter().take(limits::INTENT_SKUS_MAX) {
            let Some(allocation) = self.data.allocation(channel, &sku) else { continue };
            let Some(listing) = self.data.listing(channel, &sku) else { continue };
            let Some(stale) = listing.stale.filter(|_| listing.is_due()) else { continue };
            if listing.in_flight.is_some() {
                if lane == LaneV1::Urgent {
                    let place = (channel.into(), sku.as_str().into());
                    self.change_listing(&place, |listing| listing.overtake(stamp.now));
                    work.touch(&sku, None);
                    intended.push(IntendedV1 { sku, step: StepV1::Observe });
                }
                continue;
            }
            let quantity = allocation.desired;
            let is_raise = |shown: i64| quantity > shown;
            let old =
                plain && listing.shown.is_some_and(is_raise) && self.is_guarded(&sku, &listing);
            let step = match listing.shown.filter(|_| !listing.unsure && !old) {
                // One lane reads, so that no reading is told after a later one.
                None if lane == LaneV1::Normal => continue,
                None => StepV1::Observe,
                Some(_) if shadow => {
                    let place = (channel.into(), sku.as_str().into());
                    self.change_listing(&place, |listing| {
                        (listing.shadow, listing.stale) = (Some((quantity, stamp.now)), None);
                        // Whoever tells the channel meanwhile does not tell us.
                        listing.tally.begin_anew();
                    });
                    continue;
                }
                Some(shown) => {
                    let revision = stamp.index;
                    let fed = lane == LaneV1::Normal;
                    let push = InFlightV1 { quantity, from: shown, revision, stale, plain, fed };
                    let place = (channel.into(), sku.as_str().into());
                    self.change_listing(&place, |listing| listing.intend(push, stamp.now));
                    // What this one may sell, others may not be raised to any more.
                    work.touch(&sku, None);
                    StepV1::Push { quantity, from: shown, revision: stamp.index }
                }
            };
            intended.push(IntendedV1 { sku, step });
        }
        ReplyV1::Intended(intended)
    }

    /// Whether a listing beside others' shares was not looked at for long: a plain set must not raise it then.
    fn is_guarded(&self, sku: &str, listing: &ListingV1) -> bool {
        let now = self.data.now;
        listing.known_at() + limits::BELIEF_KEEP_MS <= now
            && policy_of(&self.data.policies, sku)
                .is_some_and(|policy| policy.mode == ModeV1::Split)
    }

    /// Applies the outcomes of an intent's pushes and readings, once.
    pub(crate) fn settle(
        &mut self,
        work: &mut WorkV1,
        channel: &str,
        told: ToldV1,
        outcomes: Vec<OutcomeV1>,
    ) -> ReplyV1 {
        let now = work.stamp.now;
        let ToldV1 { epoch, lane, intent, calls } = told;
        let Some(owner) = self.owner(channel, epoch) else { return ReplyV1::Fenced };
        let is_late = owner.lease_until < now;
        owner.renew(now);
        // These outcomes were applied before. Events since then are newer than their readings.
        if !owner.settled.advance(lane, intent) {
            return ReplyV1::Done;
        }
        self.spend(now, channel, calls);
        let all_leave = self.data.channels.get(channel).is_some_and(|of| of.leaving.is_some());
        for OutcomeV1 { sku, listing: id, revision, result } in outcomes {
            let place = (channel.into(), sku.as_str().into());
            let ended = |listing: &mut ListingV1| listing.feed_ended(revision, work.stamp);
            if self.change_listing(&place, ended) == Some(true) {
                work.touch(&sku, Some(StaleV1::new(ClassV1::Sale, now)));
                continue;
            }
            let mut odd = None;
            let is_read = matches!(result, SettledV1::Observed(_));
            let wanted = is_read.then(|| self.data.allocation(channel, &sku)).flatten();
            let wanted = wanted.map(|allocation| allocation.desired);
            let confirmed = self.change_listing(&place, |listing| {
                if listing.spec.id != id {
                    return None;
                }
                let push = listing.in_flight.filter(|push| push.revision == revision);
                match (result, push) {
                    (SettledV1::Confirmed, Some(push)) => {
                        listing.confirm(push, work.stamp);
                        return Some(push.stale);
                    }
                    (SettledV1::Observed(quantity), _)
                        if push.is_some() || listing.in_flight.is_none() =>
                    {
                        let stale = push.filter(|push| push.quantity == quantity);
                        if wanted == Some(quantity) {
                            listing.tally.agree(quantity);
                        }
                        odd = listing.observe(quantity, intent, work.stamp);
                        return stale.map(|push| push.stale);
                    }
                    (SettledV1::Refused, Some(push)) => listing.refuse(push),
                    // The outcome of another push says nothing about the one in flight.
                    (SettledV1::Failed(reason), _)
                        if push.is_some() || listing.in_flight.is_none() =>
                    {
                        listing.fail(shortened(reason), all_leave, now);
                    }
                    _ => {}
                }
                None
            });
            if let Some(odd) = odd {
                self.note_drift(work, &place, odd);
            }
            // What was sold since it was read or set may pass for sold before.
            if is_late {
                self.change_listing(&place, |listing| listing.tally.begin_anew());
            }
            if let Some(StaleV1 { since, deadline, class }) = confirmed.flatten() {
                if let Some(known) = self.data.channels.get_mut(channel) {
                    known.pushed = Some(now);
                }
                let (channel, sku) = (channel.to_string(), sku.clone());
                let confirmed = ConfirmedV1 { channel, sku, since, deadline, class };
                work.effects.confirmed.push(confirmed);
            }
            work.touch(&sku, None);
        }
        ReplyV1::Done
    }
}

/// The intent that reported outcomes belong to.
#[derive(Clone, Copy)]
pub(crate) struct ToldV1 {
    pub(crate) epoch: u64,
    pub(crate) lane: LaneV1,
    pub(crate) intent: u64,
    pub(crate) calls: u64,
}

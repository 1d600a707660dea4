//! One SKU at one location: its available stock, and the offers that sell it.

use std::collections::{BTreeMap, VecDeque};

use crate::change::{ADJUSTMENT_MS, PendingChange, RETURN_MS, SALE_MS};
use crate::leeway::{Leeway, Reach, Untold, UntoldEvents};
use crate::policy::{SellingChannel, WHOLE_PPM};
use crate::warehouses::Warehouses;
use crate::{Excuse, Millis, OversellCause, SharingPolicy, Units};

/// The time within which polls and readings find a lost webhook or an edit by hand.
pub(crate) const FOUND_MS: Millis = 660_000;

/// One SKU at one location.
#[derive(Debug, Default)]
pub(crate) struct TrueStock {
    /// The units that can be sold. Negative if more were sold than there were.
    pub(crate) available: Units,
    /// Set if its stock lies in several warehouses, or may be sold before it is there. `available` is their total.
    pub(crate) warehouses: Option<Warehouses>,
    /// The time up to which the figures are complete.
    pub(crate) counted_until: Millis,
    pub(crate) offers: BTreeMap<String, Offer>,
    /// Changes of the total that the offers should show, in `split`.
    pub(crate) changes: Vec<PendingChange>,
    /// Sales that may not have reached the hub yet.
    on_the_way: VecDeque<(Millis, String, Units)>,
    /// Cancellations that offers need not show yet, with their times.
    cancellations: VecDeque<(Millis, Units)>,
    /// Units that recent write-offs and short deliveries took, with their times.
    losses: Vec<(Millis, Units)>,
    /// Units that recent receipts added, with their times.
    gains: Vec<(Millis, Units)>,
    pub(crate) untold: UntoldEvents,
    /// The units that were taken off each channel by mistake. `available` lacks them until a person answers.
    pub(crate) mistaken: BTreeMap<String, Units>,
    /// The time at which stock was last received, if the hub can have heard of no sale since.
    pub(crate) received: Option<Millis>,
}

/// The offer of one channel.
#[derive(Debug, Default)]
pub(crate) struct Offer {
    /// The units that customers can buy: its quantity less the held units. Negative if it holds more than its quantity.
    pub(crate) free: Units,
    /// The units that it holds for unpaid orders.
    pub(crate) held: Units,
    /// The time at which the marketplace last refused a push, if it has applied none since.
    pub(crate) refused_at: Option<Millis>,
    /// The largest raise that the marketplace takes, if it refused a larger one and has applied no push since.
    pub(crate) raise_max: Option<Units>,
    /// Changes of the offer's target, in `shared`.
    pub(crate) changes: Vec<PendingChange>,
    /// The time since when more units are on sale than there are.
    pub(crate) above_since: Option<Millis>,
    /// The cause of that, if it was a push or an edit.
    pub(crate) above_cause: Option<OversellCause>,
    /// The times and units of recent payments that a push can overwrite, because the service has no safe write.
    pub(crate) payments: Vec<(Millis, Units)>,
    /// The times and units of recent cancellations that it did not restock.
    pub(crate) skipped_restocks: Vec<(Millis, Units)>,
    /// The time until which a cancellation, or an unanswered push before an outage, may have changed it without the hub's knowledge.
    pub(crate) uncertain_until: Millis,
    /// The times at which pushes overwrote sales, with the units.
    overwritten: Vec<(Millis, Units)>,
    /// The recent pushes that got no answer, oldest first: the end of each one's excuse, its quantity, and its change.
    unanswered: Vec<(Millis, Units, Units)>,
    /// The change that the last push made.
    pub(crate) pushed_by: Units,
    /// True if a raise got no answer, and no push was applied since.
    pub(crate) has_unanswered_raise: bool,
    /// Set if it has been wrong ever since an audit began.
    pub(crate) audited: Option<AuditedOffer>,
}

/// An offer that was wrong when an audit began.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AuditedOffer {
    /// 1 if it shows too much, and -1 if too little.
    pub(crate) side: Units,
    /// True once that audit has ended.
    pub(crate) has_ended: bool,
}

impl Offer {
    pub(crate) fn new(shown: Units) -> Self {
        Self { free: shown, ..Self::default() }
    }

    /// The units that it has on sale.
    pub(crate) fn shown(&self) -> Units {
        self.free.max(0)
    }

    /// Records a quantity that a person or another program has set.
    pub(crate) const fn edited(&mut self, quantity: Units) {
        if quantity - self.held > self.free {
            self.above_cause = Some(OversellCause::Edited);
        }
        self.free = quantity - self.held;
    }

    /// The time until which a push that got no answer may still be applied, and be corrected.
    pub(crate) fn unanswered_until(&self) -> Millis {
        self.unanswered.last().map_or(0, |(until, ..)| *until)
    }

    pub(crate) fn unanswered(&mut self, at: Millis, quantity: Units, for_ms: Millis) {
        self.unanswered.retain(|(until, ..)| at < *until);
        let change = quantity - self.held - self.free;
        self.has_unanswered_raise |= change > 0;
        self.unanswered.push((at + for_ms + SALE_MS, quantity, change));
        self.excuse_changes();
    }

    pub(crate) fn refused(&mut self, at: Millis) {
        self.refused_at = Some(at);
        self.excuse_changes();
    }

    /// Records a raise that a selling limit refused.
    pub(crate) fn limited(&mut self, raise_max: Units) {
        self.raise_max = Some(raise_max);
        self.excuse_changes();
    }

    fn excuse_changes(&mut self) {
        self.changes.iter_mut().for_each(|change| change.is_excused = true);
    }

    /// The units of sales since a time that no reading can show. When a push overwrites a sale, that sale's order seems
    /// to explain the missing units of another sale: an earlier one, or one before the next reading.
    pub(crate) fn hidden_since(&self, since: Millis) -> Units {
        let pushes = self.overwritten.iter().filter(|(at, _)| since <= at + SALE_MS);
        pushes.map(|(_, units)| units).sum()
    }

    /// Returns true if its quantity may be that of a push that got no answer. A difference that is added late lands on top
    /// of the sales and pushes since.
    fn shows_unanswered(&self, at: Millis) -> bool {
        let quantity = self.free + self.held;
        let mut recent = self.unanswered.iter().filter(|(until, ..)| at < *until);
        recent
            .any(|(_, sent, change)| *sent == quantity || *change > 0 && *change == self.pushed_by)
    }
}

impl TrueStock {
    /// The units that are left to sell for a channel.
    pub(crate) fn available_to(&self, channel: &str) -> Units {
        self.warehouses.as_ref().map_or(self.available, |all| all.available(channel))
    }

    /// The target of each channel's offer.
    pub(crate) fn targets(
        &self,
        policy: SharingPolicy,
        channels: &[&SellingChannel],
    ) -> Vec<Units> {
        let Some(warehouses) = &self.warehouses else {
            return policy.targets(self.available, channels);
        };
        let own = || channels.iter().map(|channel| warehouses.available(&channel.name)).collect();
        let shares = if policy.is_split() { warehouses.shares(channels) } else { own() };
        shares
            .into_iter()
            .zip(channels)
            .map(|(share, channel)| (share - channel.buffer).max(0))
            .collect()
    }

    /// How many units of a sale cannot be shipped.
    pub(crate) fn beyond(&self, channel: &str, units: Units) -> Units {
        let of_one = || (units - self.available.max(0)).clamp(0, units);
        self.warehouses.as_ref().map_or_else(of_one, |all| {
            all.unshippable(|name| if name == channel { units } else { 0 })
        })
    }

    /// Changes the units that can be sold: by an order of a channel, or else by stock that came or went.
    pub(crate) fn add(&mut self, channel: Option<&str>, units: Units) {
        self.available += units;
        let sellers = self.warehouses.as_mut().map(|all| &mut all.sellers);
        if let Some(seller) = sellers.zip(channel).and_then(|(sellers, name)| sellers.get_mut(name))
        {
            seller.sold -= units;
        }
    }

    /// The total that all offers show.
    pub(crate) fn shown(&self) -> Units {
        self.offers.values().map(Offer::shown).sum()
    }

    /// The offer of a channel, or all offers for `None`.
    pub(crate) fn offers_of<'a>(
        &'a self,
        channel: Option<&'a str>,
    ) -> impl Iterator<Item = (&'a String, &'a Offer)> {
        self.offers.iter().filter(move |(name, _)| channel.is_none_or(|channel| channel == *name))
    }

    /// Why a channel's offer may differ from its target by `difference`. `None` stands for all offers together.
    pub(crate) fn excuse(
        &self,
        at: Millis,
        channel: Option<&str>,
        difference: Units,
    ) -> Option<Excuse> {
        if self.is_limited(channel, difference) {
            Some(Excuse::Limited)
        } else if difference <= 0 && at < self.refused_until(channel) {
            Some(Excuse::Refused)
        } else {
            self.untold.excuse(at, channel, difference)
        }
    }

    /// Returns true if a marketplace's refusal explains a difference.
    pub(crate) fn is_rejected(&self, at: Millis, channel: Option<&str>, difference: Units) -> bool {
        matches!(self.excuse(at, channel, difference), Some(Excuse::Limited | Excuse::Refused))
    }

    /// Returns true if a marketplace would still refuse the raise that ends a difference. With a difference of 0 in
    /// `split`, other offers have the units that it refused.
    fn is_limited(&self, channel: Option<&str>, difference: Units) -> bool {
        let mut limits = self.offers_of(channel).filter_map(|(_, offer)| offer.raise_max);
        limits.any(|raise_max| difference == 0 || -difference > raise_max)
    }

    /// The time by which a refused raise must have been repeated.
    fn refused_until(&self, channel: Option<&str>) -> Millis {
        let refusals = self.offers_of(channel).filter_map(|(_, offer)| offer.refused_at);
        refusals.max().map_or(0, |refused| refused + RETURN_MS)
    }

    /// The units of a difference that have no excuse, times the milliseconds between two times.
    pub(crate) fn unexcused(
        &self,
        (mut from, to): (Millis, Millis),
        channel: Option<&str>,
        difference: Units,
    ) -> u128 {
        if difference == 0 || self.is_limited(channel, difference) {
            return 0;
        } else if difference < 0 {
            from = from.max(self.refused_until(channel));
        }
        let mut sum = 0;
        while from < to {
            let untold =
                self.untold.reaching(from, channel).map(|event| (event.until, event.leeway));
            let gains =
                self.gains.iter().map(|(at, units)| (at + SALE_MS, Leeway::of_change(*units)));
            let (mut next, mut leeway) = (to, Leeway::default());
            let all = self.due().chain(gains).chain(untold);
            for (until, units) in all.filter(|(until, _)| from < *until) {
                (next, leeway) = (next.min(until), leeway.plus(units));
            }
            let units = difference.abs() - leeway.excused(difference);
            sum += u128::from(units.unsigned_abs()) * u128::from(next - from);
            from = next;
        }
        sum
    }

    /// The recent sales and cancellations, each with the end of its time window.
    fn due(&self) -> impl Iterator<Item = (Millis, Leeway)> {
        let sales = self.on_the_way.iter().map(|(at, _, units)| (at + SALE_MS, -units));
        let returns = self.cancellations.iter().map(|(at, units)| (at + RETURN_MS, *units));
        sales.chain(returns).map(|(until, units)| (until, Leeway::of_change(units)))
    }

    /// The units that an audit of a channel cannot find: orders and confirmations that may still be on their way to the
    /// hub, another channel's unsettled edit, and a decrease of which both numbers are right.
    pub(crate) fn in_transit(&self, at: Millis, channel: &str) -> Leeway {
        let due = self.due().filter(|(until, _)| at < *until).map(|(_, leeway)| leeway);
        let is_unseen_edit =
            |event: &Untold| event.excuse == Excuse::Undecided || event.channel != channel;
        let untold = self.untold.at(at).filter(|event| {
            event.excuse >= Excuse::WebhookLost
                || event.reach == Reach::All && is_unseen_edit(event)
        });
        due.chain(untold.map(|event| event.leeway)).fold(Leeway::default(), Leeway::plus)
    }

    pub(crate) fn sold(&mut self, at: Millis, channel: &str, units: Units) {
        self.on_the_way.push_back((at, channel.into(), units));
        while self.on_the_way.front().is_some_and(|(sold, ..)| sold + SALE_MS < at) {
            self.on_the_way.pop_front();
        }
    }

    pub(crate) fn cancelled(&mut self, at: Millis, units: Units) {
        self.cancellations.push_back((at, units));
    }

    /// Records units that are gone without a sale. A push that is on its way cannot be called back for them.
    pub(crate) fn lost(&mut self, at: Millis, units: Units) {
        self.losses.retain(|(lost, _)| lost + SALE_MS >= at);
        self.losses.push((at, units));
    }

    /// Records newly committed units as lost if the channel has not sold them here. Such units belong to a sale whose
    /// location is not known yet.
    pub(crate) fn committed(&mut self, at: Millis, channel: &str, units: Units) {
        let seller = self.warehouses.as_ref().and_then(|all| all.sellers.get(channel));
        let unsold = seller.map_or(0, |of| of.committed.values().sum::<Units>() - of.sold);
        if units.min(unsold) > 0 {
            self.lost(at, units.min(unsold));
        }
    }

    /// Records units that came without a cancellation. Their push takes as long as that of a sale.
    pub(crate) fn gained(&mut self, at: Millis, units: Units) {
        self.gains.retain(|(gained, _)| gained + SALE_MS >= at);
        self.gains.push((at, units));
    }

    /// The units that were lost within the time that a push may take.
    pub(crate) fn lost_lately(&self, at: Millis) -> Units {
        self.losses.iter().filter(|(lost, _)| lost + SALE_MS >= at).map(|(_, units)| units).sum()
    }

    /// The cancelled units that offers need not show yet.
    pub(crate) fn cancelled_lately(&mut self, at: Millis) -> Units {
        self.cancellations.retain(|(cancelled, _)| cancelled + RETURN_MS >= at);
        self.cancellations.iter().map(|(_, units)| units).sum()
    }

    /// The units sold within the last seconds: on other channels, and on this one.
    pub(crate) fn sold_lately(&self, at: Millis, channel: &str) -> (Units, Units) {
        let lately = self.on_the_way.iter().filter(|(sold, ..)| sold + SALE_MS >= at);
        lately.fold((0, 0), |(elsewhere, here), (_, by, units)| {
            if by == channel { (elsewhere, here + units) } else { (elsewhere + units, here) }
        })
    }

    /// How many more units are on sale than there are. In `shared`, only this channel's offer counts.
    fn above(&self, policy: SharingPolicy, channel: &str) -> Units {
        let shown = |name: &str| self.offers.get(name).map_or(0, Offer::shown);
        match &self.warehouses {
            _ if !policy.is_split() => shown(channel) - self.available_to(channel).max(0),
            // Offers of other warehouses may lack their units whatever this one shows.
            Some(warehouses) => {
                let others = |name: &str| if name == channel { 0 } else { shown(name) };
                warehouses.unshippable(shown) - warehouses.unshippable(others)
            }
            None => self.shown() - self.available.max(0),
        }
    }

    /// Records the units of the last seconds' sales that a push has put on sale again. Each counts once, however many
    /// pushes follow. Untold ones are left out, because no order of theirs can explain other units.
    pub(crate) fn note_overwritten(&mut self, at: Millis, policy: SharingPolicy, channel: &str) {
        let lately = self.untold.at(at).filter(|event| event.since + SALE_MS >= at);
        let untold: Units =
            lately.filter(|event| event.channel == channel).map(|event| event.leeway.more).sum();
        let overwritten = self.sold_lately(at, channel).1.min(self.above(policy, channel));
        let Some(offer) = self.offers.get_mut(channel) else { return };
        let units = overwritten - untold - offer.hidden_since(at);
        if units > 0 {
            offer.overwritten.push((at, units));
            // The hub takes the orders of these sales for the cause of a decrease that it read just before.
            let edits = self.untold.of_channel(at, channel);
            edits.filter(|event| event.is_mistake).for_each(Untold::wait_for_answer);
        }
    }

    /// The reason why a push leaves more units on sale than there are; `None` if the hub cannot know of the sales or
    /// losses that took them.
    ///
    /// A hub reads an offer before it sets it. So a sale at that channel is no excuse, however late its webhook is,
    /// unless something hides it: an untold restock, or a push that overwrote it.
    pub(crate) fn cause_of_setting(
        &self,
        at: Millis,
        policy: SharingPolicy,
        channel: &str,
    ) -> Option<OversellCause> {
        let (elsewhere, here) = self.sold_lately(at, channel);
        let payments = self.offers.get(channel).into_iter().flat_map(|offer| &offer.payments);
        let paid = payments.filter(|(paid, _)| paid + SALE_MS >= at).map(|(_, units)| units);
        let here = here + paid.sum::<Units>();
        let (mut unknown, mut readable, mut hiding) = (elsewhere + self.lost_lately(at), 0, 0);
        let mut readable_since = at;
        for event in self.untold.reaching(at, (!policy.is_split()).then_some(channel)) {
            if event.channel == channel && event.is_readable {
                readable += event.leeway.more;
                readable_since = readable_since.min(event.since);
            } else {
                unknown += event.leeway.more;
                // A restock hides nothing once its webhook has come.
                let is_told = event.excuse == Excuse::WebhookLate && event.until <= at + RETURN_MS;
                if event.channel == channel && !is_told {
                    hiding += event.leeway.fewer;
                }
            }
        }
        hiding += self.offers.get(channel).map_or(0, |offer| offer.hidden_since(readable_since));
        let above = self.above(policy, channel) - unknown - readable.min(hiding);
        let is_unanswered = |(name, offer): (&String, &Offer)| {
            if name == channel {
                offer.shows_unanswered(at)
            } else {
                policy.is_split() && offer.above_cause == Some(OversellCause::Unanswered)
            }
        };
        if above <= 0 {
            None
        } else if above <= here {
            Some(OversellCause::SaleOverwritten)
        } else if self.offers.iter().any(is_unanswered) {
            Some(OversellCause::Unanswered)
        } else if above <= here + self.held() {
            Some(OversellCause::Held)
        } else {
            Some(OversellCause::RaisedAboveStock)
        }
    }

    /// The units that all offers hold for unpaid orders.
    fn held(&self) -> Units {
        self.offers.values().map(|offer| offer.held).sum()
    }

    /// Records since when offers have more units on sale than there are.
    pub(crate) fn note_above(&mut self, at: Millis, policy: SharingPolicy) {
        let names: Vec<String> = self.offers.keys().cloned().collect();
        for name in names {
            let is_above = self.above(policy, &name) > 0;
            let Some(offer) = self.offers.get_mut(&name) else { continue };
            offer.above_since = is_above.then_some(offer.above_since.unwrap_or(at));
            if !is_above {
                offer.above_cause = None;
            }
        }
    }

    /// The reason why a channel could sell units that do not exist. `is_down` is true if the channel's API did not
    /// answer.
    pub(crate) fn cause_of_oversell(
        &self,
        at: Millis,
        policy: SharingPolicy,
        channel: &str,
        is_down: bool,
    ) -> OversellCause {
        let offer = self.offers.get(channel);
        let since = offer.and_then(|offer| offer.above_since).unwrap_or(at);
        let own = offer.and_then(|offer| offer.above_cause);
        let above = self.above(policy, channel) - self.sold_lately(at, channel).0;
        // The offer of a busy SKU can stay above the stock for long, although each sale is still within its time
        // window.
        let is_recent = at <= since + SALE_MS || above <= 0;
        let judged = (!policy.is_split()).then_some(channel);
        let untold = self.untold.leeway(at, judged).more;
        // In `split`, one offer that shows too much lets any other sell the unit that does not exist.
        let of_others = || self.offers_of(judged).find_map(|(_, offer)| offer.above_cause);
        let mut rejections = self.offers_of(judged).filter_map(|(_, offer)| offer.refused_at);
        let is_refused = rejections
            .any(|refused| (since..=since + SALE_MS).contains(&refused) && at <= refused + SALE_MS);
        match own.or_else(of_others) {
            None | Some(OversellCause::SaleOverwritten) if is_recent => OversellCause::SameSeconds,
            Some(cause) => cause,
            None if is_down => OversellCause::ChannelDown,
            None if is_refused => OversellCause::Refused,
            None => match self.untold.excuse(at, judged, above) {
                Some(Excuse::WebhookLost) => OversellCause::WebhookLost,
                Some(Excuse::WebhookLate) => OversellCause::WebhookLate,
                Some(_) => OversellCause::Edited,
                None if self.offers_of(judged).any(|(_, offer)| at < offer.unanswered_until()) => {
                    OversellCause::Unanswered
                }
                None if above <= untold + self.held() => OversellCause::Held,
                None => OversellCause::Late,
            },
        }
    }

    /// Returns for each of `channels` whether its offer of a SKU with `split` stock is wrong at rest.
    ///
    /// Shares are kept after sales, so several distributions are right. But the offers together must show the
    /// available units less the buffers. No offer may be low while another has more than its share. And after a
    /// receipt, each must show its exact share.
    pub(crate) fn wrong_shares(
        &self,
        at: Millis,
        (channels, targets): (&[&SellingChannel], &[Units]),
        low_share_ppm: u64,
    ) -> Vec<bool> {
        let available = i128::from(self.available.max(0));
        let total = channels.iter().map(|channel| i128::from(channel.weight)).sum::<i128>().max(1);
        let shares: Vec<Share> = channels
            .iter()
            .zip(targets)
            .map(|(channel, target)| {
                let shown = self.offers.get(&channel.name).map_or(0, Offer::shown);
                let product = available * i128::from(channel.weight);
                let share = i128::from(shown.max(0) + channel.buffer);
                // Each set of warehouses rounds by itself.
                let of_warehouses =
                    self.warehouses.as_ref().map(|_| i128::from(target + channel.buffer));
                Share {
                    // An offer that shows nothing may have any share up to its buffer.
                    least: if shown > 0 { share } else { 0 },
                    most: share,
                    is_below_target: shown < *target,
                    is_above_target: shown > *target,
                    part: of_warehouses
                        .map_or((product / total, (product + total - 1) / total), |part| {
                            (part - 1, part + 1)
                        }),
                }
            })
            .collect();
        let least: i128 = shares.iter().map(|share| share.least).sum();
        let most: i128 = shares.iter().map(|share| share.most).sum();
        let (too_few, too_many) = (most < available, least > available);
        let shown = |name: &str| self.offers.get(name).map_or(0, Offer::shown);
        let too_many =
            too_many || self.warehouses.as_ref().is_some_and(|all| all.unshippable(shown) > 0);
        let is_fresh = self.received.is_some_and(|received| at >= received + ADJUSTMENT_MS);
        let is_generous = shares.iter().any(|share| share.least > share.part.1);
        let is_wrong = |share: &Share| {
            let (below, above) = (share.most < share.part.0, share.least > share.part.1);
            let is_low =
                share.most * i128::from(WHOLE_PPM) < share.part.0 * i128::from(low_share_ppm);
            too_few && share.is_below_target
                || too_many && share.is_above_target
                || is_low && is_generous
                || is_fresh && (below || above)
        };
        shares.iter().map(is_wrong).collect()
    }
}

/// The possible share of a channel, and its share by weight, rounded down and up.
struct Share {
    least: i128,
    most: i128,
    is_below_target: bool,
    is_above_target: bool,
    part: (i128, i128),
}

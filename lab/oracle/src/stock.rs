//! One SKU at one location: its available stock, and the offers that sell it.

use std::collections::{BTreeMap, VecDeque};

use crate::change::{ADJUSTMENT_MS, PendingChange, RETURN_MS, SALE_MS};
use crate::policy::{SellingChannel, WHOLE_PPM};
use crate::{Excuse, Millis, OversellCause, SharingPolicy, Units};

/// The time within which polls and readings find a lost webhook or an edit by hand.
pub(crate) const FOUND_MS: Millis = 660_000;
/// How long a push that got no answer may still be applied.
const UNANSWERED_MS: Millis = 60_000;

/// One SKU at one location.
#[derive(Debug, Default)]
pub(crate) struct TrueStock {
    /// The units that can be sold. Negative if more were sold than there were.
    pub(crate) available: Units,
    /// The time up to which the figures are complete.
    pub(crate) counted_until: Millis,
    pub(crate) offers: BTreeMap<String, Offer>,
    /// Changes of the total that the offers should show, in `split`.
    pub(crate) changes: Vec<PendingChange>,
    /// Sales that may not have reached the hub yet.
    on_the_way: VecDeque<(Millis, String, Units)>,
    /// Cancellations that offers need not show yet, with their times.
    cancellations: VecDeque<(Millis, Units)>,
    /// The last event without a webhook.
    pub(crate) untold: Option<(Millis, Excuse)>,
    /// The time until which an edit by hand may be an order or a receipt that is not listed yet.
    pub(crate) perhaps_sold_until: Millis,
    /// The time at which stock was last received, if the hub can have heard of no sale since.
    pub(crate) received: Option<Millis>,
}

/// The offer of one channel.
#[derive(Debug, Default)]
pub(crate) struct Offer {
    pub(crate) shown: Units,
    /// Changes of the offer's target, in `shared`.
    pub(crate) changes: Vec<PendingChange>,
    /// The time since when more units are on sale than there are.
    pub(crate) above_since: Option<Millis>,
    /// The cause of that, if it was a push or an edit.
    pub(crate) above_cause: Option<OversellCause>,
    /// The time of the last push that got no answer.
    pub(crate) unanswered: Option<Millis>,
}

impl Offer {
    pub(crate) fn is_unanswered(&self, at: Millis) -> bool {
        self.unanswered.is_some_and(|since| at < since + UNANSWERED_MS)
    }

    pub(crate) fn unanswered(&mut self, at: Millis) {
        self.unanswered = Some(at);
        self.changes.iter_mut().for_each(|change| change.is_excused = true);
    }
}

impl TrueStock {
    /// The total that all offers show.
    pub(crate) fn shown(&self) -> Units {
        self.offers.values().map(|offer| offer.shown).sum()
    }

    /// Why the hub may not know the available units yet.
    pub(crate) fn excuse(&self, at: Millis) -> Option<Excuse> {
        let recent = self.untold.filter(|(since, _)| at < since + FOUND_MS);
        let perhaps_sold = (at < self.perhaps_sold_until).then_some(Excuse::PerhapsSold);
        recent.map(|(_, excuse)| excuse).or(perhaps_sold)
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

    /// The cancelled units that offers need not show yet.
    pub(crate) fn cancelled_lately(&mut self, at: Millis) -> Units {
        self.cancellations.retain(|(cancelled, _)| cancelled + RETURN_MS >= at);
        self.cancellations.iter().map(|(_, units)| units).sum()
    }

    /// The units sold within the last seconds: on other channels, and on this one.
    fn sold_lately(&self, at: Millis, channel: &str) -> (Units, Units) {
        let lately = self.on_the_way.iter().filter(|(sold, ..)| sold + SALE_MS >= at);
        lately.fold((0, 0), |(elsewhere, here), (_, by, units)| {
            if by == channel { (elsewhere, here + units) } else { (elsewhere + units, here) }
        })
    }

    /// How many more units are on sale than there are. In `shared`, only this channel's offer counts.
    fn above(&self, policy: SharingPolicy, channel: &str) -> Units {
        let shown = || self.offers.get(channel).map_or(0, |offer| offer.shown);
        let on_sale = if policy.is_split() { self.shown() } else { shown() };
        on_sale - self.available.max(0)
    }

    /// The reason why a new push puts more units on sale than there are.
    pub(crate) fn cause_of_setting(
        &self,
        at: Millis,
        policy: SharingPolicy,
        channel: &str,
    ) -> Option<OversellCause> {
        let above = self.above(policy, channel);
        let (elsewhere, here) = self.sold_lately(at, channel);
        if above <= elsewhere {
            None
        } else if above <= elsewhere + here {
            Some(OversellCause::SaleOverwritten)
        } else if self.excuse(at) == Some(Excuse::WebhookLost) {
            Some(OversellCause::WebhookLost)
        } else {
            Some(OversellCause::RaisedAboveStock)
        }
    }

    /// Records since when offers have more units on sale than there are.
    pub(crate) fn note_above(&mut self, at: Millis, policy: SharingPolicy) {
        let names: Vec<String> = self.offers.keys().cloned().collect();
        for name in names {
            let is_above = self.above(policy, &name) > 0;
            let Some(offer) = self.offers.get_mut(&name) else { continue };
            offer.above_since = offer.above_since.filter(|_| is_above).or(is_above.then_some(at));
            offer.above_cause = offer.above_cause.filter(|_| is_above);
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
        // The offer of a busy SKU is above the stock for long, and yet no sale is older than its time window.
        let is_recent =
            at <= since + SALE_MS || self.above(policy, channel) <= self.sold_lately(at, channel).0;
        match own {
            None | Some(OversellCause::SaleOverwritten) if is_recent => OversellCause::SameSeconds,
            Some(cause) => cause,
            None if is_down => OversellCause::ChannelDown,
            None if self.excuse(at) == Some(Excuse::WebhookLost) => OversellCause::WebhookLost,
            None if offer.is_some_and(|offer| offer.is_unanswered(at)) => OversellCause::Unanswered,
            None => OversellCause::Late,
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
                let shown = self.offers.get(&channel.name).map_or(0, |offer| offer.shown);
                let product = available * i128::from(channel.weight);
                let share = i128::from(shown.max(0) + channel.buffer);
                Share {
                    // An offer that shows nothing may have any share up to its buffer.
                    least: if shown > 0 { share } else { 0 },
                    most: share,
                    is_below_target: shown < *target,
                    is_above_target: shown > *target,
                    part: (product / total, (product + total - 1) / total),
                }
            })
            .collect();
        let least: i128 = shares.iter().map(|share| share.least).sum();
        let most: i128 = shares.iter().map(|share| share.most).sum();
        let (too_few, too_many) = (most < available, least > available);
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

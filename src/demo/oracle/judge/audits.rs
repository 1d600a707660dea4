//! Finds offers that stay wrong throughout an audit of the hub, and that the hub does not report in a condition.
//!
//! An edit, a refusal or a stalled push is no excuse here, because an audit must report these. The only excuse is an
//! order that is still on its way to the hub. In `split`, the offers of an item are judged together, once each of their
//! channels was audited.

use super::Judge;
use crate::stock::{AuditedOffer, Offer, TrueStock};
use crate::{JudgedItem, Millis, Units, WrongOffer};

impl Judge {
    /// Records that the hub begins to audit a channel.
    pub fn audit_begins(&mut self, at: Millis, channel: &str) {
        if !self.down.contains(channel) {
            self.down_in_audit.remove(channel);
        }
        for item in self.items_of(channel) {
            let side = self.wrong_side(at, &item, channel);
            self.with_offer(&item, channel, |offer| {
                offer.audited =
                    offer.audited.or(side.map(|side| AuditedOffer { side, has_ended: false }));
            });
        }
    }

    /// Records the end of an audit. `is_named` tells whether a condition names an item's offer on a channel. An incomplete
    /// audit is a condition about all offers, but only if the channel was down.
    pub fn audit_ends(
        &mut self,
        channel: &str,
        is_complete: bool,
        is_named: impl Fn(&str, &JudgedItem) -> bool,
    ) {
        let is_outage_named = !is_complete && self.down_in_audit.contains(channel);
        let judged = (!self.policy.is_split()).then_some(channel);
        for item in self.items_of(channel) {
            self.with_offer(&item, channel, |offer| {
                let audited = if is_outage_named { None } else { offer.audited };
                offer.audited = audited.map(|audited| AuditedOffer { has_ended: true, ..audited });
            });
            let Some(stock) = self.stocks.get(&item) else { continue };
            if !stock
                .offers_of(judged)
                .all(|(_, offer)| offer.audited.is_some_and(|offer| offer.has_ended))
            {
                continue;
            }
            let names: Vec<String> =
                stock.offers_of(judged).map(|(name, _)| name.clone()).collect();
            if names.iter().any(|name| is_named(name, &item)) {
                self.verdict.reported += 1;
            } else {
                let (shown, target) = self.shown_and_target(stock, channel);
                let kind = judged.and_then(|name| Some(self.channels.get(name)?.kind.clone()));
                self.verdict.unreported.push(WrongOffer {
                    channel: judged.unwrap_or("the sum of all shops").into(),
                    kind: kind.unwrap_or_default(),
                    item: item.clone(),
                    shown,
                    target,
                    excuse: None,
                });
            }
            for name in names {
                self.with_offer(&item, &name, |offer| offer.audited = None);
            }
        }
    }

    /// Forgets the audited offers of an item that are no longer wrong in the same direction.
    pub(super) fn follow_audited(&mut self, at: Millis, item: &JudgedItem) {
        let offers = self.stocks.get(item).into_iter().flat_map(|stock| &stock.offers);
        let changed = offers.filter(|(name, offer)| {
            offer
                .audited
                .is_some_and(|audited| Some(audited.side) != self.wrong_side(at, item, name))
        });
        for name in changed.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            self.with_offer(item, &name, |offer| offer.audited = None);
        }
    }

    fn items_of(&self, channel: &str) -> Vec<JudgedItem> {
        let offered = self.stocks.iter().filter(|(_, stock)| stock.offers.contains_key(channel));
        offered.map(|(item, _)| item.clone()).collect()
    }

    /// The sign of an offer's difference from its target; `None` if orders on their way explain all of it.
    fn wrong_side(&self, at: Millis, item: &JudgedItem, channel: &str) -> Option<Units> {
        let stock = self.stocks.get(item)?;
        let (shown, target) = self.shown_and_target(stock, channel);
        let difference = shown - target;
        (stock.in_transit(at, channel).excused(difference) < difference.abs())
            .then_some(difference.signum())
    }

    fn shown_and_target(&self, stock: &TrueStock, channel: &str) -> (Units, Units) {
        if self.policy.is_split() {
            return (stock.shown(), self.total(stock));
        }
        let channels = self.channels_of(stock);
        let mut targets = channels.iter().zip(stock.targets(self.policy, &channels));
        let target = targets
            .find(|(selling_channel, _)| selling_channel.name == channel)
            .map_or(0, |(_, target)| target);
        (stock.offers.get(channel).map_or(0, Offer::shown), target)
    }
}

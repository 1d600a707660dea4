//! Edits at the marketplaces. A reading ends the excuse of an edit, and a person's answer reverts a mistaken one.

use super::{Cut, Judge};
use crate::change::{ADJUSTMENT_MS, RETURN_MS, SALE_MS};
use crate::leeway::{Reach, UnreadEdit, Untold};
use crate::{Excuse, JudgedItem, Millis, Units};

impl Judge {
    /// Records a change of the stock that a person has typed into an offer.
    pub(super) fn typed(&mut self, at: Millis, item: &JudgedItem, channel: &str, units: Units) {
        let cut = Cut { by: Some(channel), window: ADJUSTMENT_MS };
        self.change(at, item, units, &cut, |stock| {
            stock.add(None, units);
            stock.received = None;
        });
    }

    /// Records a decrease that counts as true until a person rejects it.
    pub(super) fn lowered(&mut self, at: Millis, item: &JudgedItem, channel: &str, units: Units) {
        self.typed(at, item, channel, -units);
        if let Some(stock) = self.stocks.get_mut(item) {
            *stock.mistaken.entry(channel.into()).or_default() += units;
        }
    }

    /// Starts the time window of each edit that this reading shows. A restock or an unanswered push can hide any edit, and
    /// a sale that is on its way can hide a raise from this reading.
    pub(super) fn noticed(&mut self, at: Millis, item: &JudgedItem, channel: &str) {
        let Some(stock) = self.stocks.get_mut(item) else { return };
        let is_untold_sale = |event: &Untold| event.channel == channel && event.is_readable;
        let is_selling =
            stock.sold_lately(at, channel).1 > 0 || stock.untold.at(at).any(is_untold_sale);
        let offer = stock.offers.get(channel);
        for event in stock.untold.of_channel(at, channel) {
            let is_hidden = offer.is_some_and(|offer| {
                event.since < offer.uncertain_until.max(offer.unanswered_until())
                    || offer.hidden_since(event.since) > 0
            });
            let window = match event.unread {
                Some(UnreadEdit::Mistake) if is_hidden => {
                    event.wait_for_answer();
                    continue;
                }
                Some(UnreadEdit::Mistake) => SALE_MS,
                Some(UnreadEdit::Fall(window)) if !is_hidden => window,
                Some(UnreadEdit::Raise(window)) if !is_hidden && !is_selling => window,
                _ => continue,
            };
            (event.until, event.unread) = (event.until.min(at + window), None);
        }
    }

    /// Sets the time until which a channel's unanswered pushes can hide an edit. No reading resolves them during an outage.
    pub(super) fn prolong_uncertainty(&mut self, at: Millis, channel: &str, until: Millis) {
        for offer in self.stocks.values_mut().filter_map(|stock| stock.offers.get_mut(channel)) {
            if offer.uncertain_until == Millis::MAX || at < offer.unanswered_until() {
                offer.uncertain_until = until;
            }
        }
    }

    /// Records a push that may have overwritten an unread decrease.
    pub(super) fn note_blind_push(&mut self, at: Millis, item: &JudgedItem, channel: &str) {
        let Some(stock) = self.stocks.get_mut(item) else { return };
        let events = stock.untold.of_channel(at, channel);
        events
            .filter(|event| event.unread == Some(UnreadEdit::Mistake))
            .for_each(Untold::wait_for_answer);
    }

    /// Ends the mistakes at an offer. Their units return to sale like those of a cancellation.
    pub(super) fn rejected(&mut self, at: Millis, item: &JudgedItem, channel: &str) {
        let Some(stock) = self.stocks.get_mut(item) else { return };
        let events = stock.untold.of_channel(at, channel);
        for decided in events.filter(|event| event.excuse == Excuse::Undecided) {
            let is_in_stock = decided.reach == Reach::All && decided.leeway.more > 0;
            decided.until = decided.until.min(if is_in_stock { at } else { at + RETURN_MS });
        }
        let Some(units) = stock.mistaken.remove(channel) else { return };
        stock.cancelled(at, units);
        self.change(at, item, units, &Cut { by: None, window: RETURN_MS }, |stock| {
            stock.add(None, units);
            stock.received = None;
        });
    }
}

impl Untold {
    pub(crate) const fn wait_for_answer(&mut self) {
        (self.excuse, self.until, self.unread) = (Excuse::Undecided, Millis::MAX, None);
    }
}

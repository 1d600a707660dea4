//! Counts coincidences: pairs of events at one offer, of which one can hide the other.

use super::Judge;
use crate::leeway::Untold;
use crate::{Coincidence, Excuse, JudgedItem, Millis, StockEvent};

impl Judge {
    /// Counts the coincidences that an event completes. The event is not applied yet.
    pub(super) fn note_coincidences(&mut self, at: Millis, item: &JudgedItem, event: &StockEvent) {
        let Some((stock, channel)) = self.stocks.get(item).zip(event.channel()) else { return };
        let Some(offer) = stock.offers.get(channel) else { return };
        let mut untold = stock.untold.at(at).filter(|event| event.channel == channel);
        let is_untold_return = |event: &Untold| {
            matches!(event.excuse, Excuse::WebhookLost | Excuse::WebhookLate)
                && event.leeway.fewer > 0
        };
        let coincidence = match event {
            StockEvent::Sold { .. } if at < offer.unanswered_until() => {
                Coincidence::SaleAtUnansweredPush
            }
            StockEvent::Sold { .. }
                if at < offer.uncertain_until && untold.any(is_untold_return) =>
            {
                Coincidence::SaleAtUntoldRestock
            }
            StockEvent::Cancelled { is_restocked: true, .. } if stock.available_to(channel) < 0 => {
                Coincidence::RestockWithoutStock
            }
            StockEvent::Cancelled { is_restocked: true, .. }
                if untold.any(|event| event.excuse == Excuse::Unconfirmed) =>
            {
                Coincidence::RestockAtUnconfirmedLowering
            }
            _ => return,
        };
        *self.verdict.coincidences.entry(coincidence).or_default() += 1;
    }
}

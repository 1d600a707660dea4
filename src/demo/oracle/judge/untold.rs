//! The excuse that each event gives a hub: how many units, for which offers, and for how long.

use std::mem::take;

use super::Judge;
use crate::change::{ADJUSTMENT_MS, RETURN_MS, SALE_MS};
use crate::leeway::{Leeway, Reach, UnreadEdit, Untold};
use crate::stock::FOUND_MS;
use crate::{Excuse, JudgedItem, Millis, StockEvent, Units, Webhook};

impl Judge {
    /// Records the excuse that an event gives. The event is not applied yet.
    pub(super) fn note_untold(&mut self, at: Millis, item: &JudgedItem, event: &StockEvent) {
        let Some(channel) = event.channel() else { return };
        let events = self.untold_of(at, item, channel, event);
        let Some(stock) = self.stocks.get_mut(item) else { return };
        for event in events {
            let offers = stock.offers.iter_mut();
            let offers = offers.filter(|(name, _)| event.reach == Reach::All || *name == channel);
            let changes = offers.flat_map(|(_, offer)| &mut offer.changes);
            changes.chain(&mut stock.changes).for_each(|change| change.allow(event.leeway));
            stock.untold.add(event);
        }
    }

    #[expect(clippy::too_many_lines, reason = "one arm for each kind of event")]
    fn untold_of(
        &self,
        at: Millis,
        item: &JudgedItem,
        channel: &str,
        event: &StockEvent,
    ) -> Vec<Untold> {
        let untold = |excuse, leeway, reach, until| Untold {
            channel: channel.into(),
            excuse,
            leeway,
            reach,
            since: at,
            until,
            is_readable: matches!(event, StockEvent::Sold { .. }),
            is_mistake: matches!(event, StockEvent::Lowered { .. }),
            unread: None,
        };
        let of_edit = |leeway, reach, edit| Untold {
            unread: Some(edit),
            ..untold(Excuse::Edited, leeway, reach, at + FOUND_MS)
        };
        let of_order = |webhook: Webhook, leeway: Leeway, window: Millis| {
            let (excuse, until) = match webhook {
                Webhook::Prompt => (Excuse::WebhookLate, at + window),
                Webhook::Late(after) => (Excuse::WebhookLate, at + after + window),
                Webhook::Lost if self.down.contains(channel) => (Excuse::WebhookLost, Millis::MAX),
                Webhook::Lost => (Excuse::WebhookLost, at + self.polled_within),
            };
            untold(excuse, leeway, Reach::All, until)
        };
        let edited_by = |quantity: Units| {
            let offer = self.stocks.get(item).and_then(|stock| stock.offers.get(channel));
            offer.map_or(0, |offer| quantity - offer.held - offer.free)
        };
        match *event {
            // The offers may still hold the units, and the channel may have taken them off too.
            StockEvent::HoldEnded { units, is_paid: true, webhook, .. } => {
                let mut events = vec![of_order(webhook, Leeway { fewer: units, more: 0 }, SALE_MS)];
                // A plain write can overwrite the payment like a sale.
                if !self.with_safe_writes.contains(channel) {
                    let payment = of_order(webhook, Leeway::of_change(-units), SALE_MS);
                    events.push(Untold { reach: Reach::Own, is_readable: true, ..payment });
                }
                events
            }
            // Until the hub knows that it is a copy, it looks like a sale.
            StockEvent::Copied { units, webhook, .. } => {
                vec![of_order(webhook, Leeway::of_change(units), SALE_MS)]
            }
            StockEvent::Misleading { units, webhook, .. } => {
                vec![of_order(webhook, Leeway::of_change(-units), SALE_MS)]
            }
            // Only a call tells the place, so it is unknown until the hub has recovered from an outage.
            StockEvent::Unplaced { units, webhook, .. } => {
                let recovered = self.recovered_by.get(channel).copied().unwrap_or(0);
                let until = match webhook {
                    Webhook::Lost => return Vec::new(),
                    _ if self.down.contains(channel) => Millis::MAX,
                    Webhook::Prompt => recovered.max(at) + SALE_MS,
                    Webhook::Late(after) => recovered.max(at + after) + SALE_MS,
                };
                vec![untold(Excuse::WebhookLost, Leeway::of_change(units), Reach::All, until)]
            }
            StockEvent::Unconfirmed { units, for_ms, .. } if self.policy.is_split() => {
                let leeway = Leeway { fewer: units, more: 0 };
                vec![untold(Excuse::Unconfirmed, leeway, Reach::All, at + for_ms + SALE_MS)]
            }
            StockEvent::NotRestocked { units, for_ms, .. } => {
                let until = at + for_ms + RETURN_MS;
                vec![untold(Excuse::Unconfirmed, Leeway::of_change(units), Reach::Own, until)]
            }
            // The time window of a change covers a prompt webhook.
            StockEvent::Sold { webhook: Webhook::Prompt, .. }
            | StockEvent::Held { webhook: Webhook::Prompt, .. }
            | StockEvent::Cancelled { webhook: Webhook::Prompt, .. }
            | StockEvent::HoldEnded { webhook: Webhook::Prompt, .. }
            | StockEvent::Received { .. }
            | StockEvent::Adjusted { .. }
            | StockEvent::Stored { .. }
            | StockEvent::Announced { .. }
            | StockEvent::Committed { .. }
            | StockEvent::Set { .. }
            | StockEvent::Unconfirmed { .. }
            | StockEvent::Noticed { .. }
            | StockEvent::Rejected { .. }
            | StockEvent::Refused { .. }
            | StockEvent::Limited { .. }
            | StockEvent::Unanswered { .. }
            | StockEvent::TurnedAway { .. } => Vec::new(),
            StockEvent::Sold { units, webhook, .. } | StockEvent::Held { units, webhook, .. } => {
                // A hub that finds the units gone must guess their warehouse.
                let is_guessed =
                    self.stocks.get(item).is_some_and(|stock| stock.warehouses.is_some());
                vec![of_order(
                    webhook,
                    Leeway { fewer: if is_guessed { units } else { 0 }, more: units },
                    SALE_MS,
                )]
            }
            StockEvent::Cancelled { units, webhook, .. }
            | StockEvent::HoldEnded { units, webhook, .. } => {
                vec![of_order(webhook, Leeway::of_change(units), RETURN_MS)]
            }
            // The first such offer looks like a loss. The units of the other channels return once the hub has seen more.
            StockEvent::Overwritten { quantity, .. } if edited_by(quantity) < 0 => {
                let leeway = Leeway::of_change(-edited_by(quantity));
                vec![
                    // No shop is raised for such a fall until a person has answered.
                    untold(Excuse::Undecided, leeway, Reach::Own, Millis::MAX),
                    of_edit(leeway, Reach::All, UnreadEdit::Fall(RETURN_MS)),
                ]
            }
            StockEvent::Edited { quantity, .. } | StockEvent::Overwritten { quantity, .. } => {
                let leeway = Leeway::of_change(-edited_by(quantity));
                vec![of_edit(leeway, Reach::Own, UnreadEdit::Raise(SALE_MS))]
            }
            StockEvent::Lowered { units, .. } => {
                vec![of_edit(Leeway::of_change(-units), Reach::All, UnreadEdit::Mistake)]
            }
            StockEvent::Doubted { units, .. } => {
                vec![untold(Excuse::Undecided, Leeway::of_change(units), Reach::All, Millis::MAX)]
            }
            // Missing units go off sale without a person's answer. A delivery waits for it, and so does the stock on hand,
            // whose judge does not have the edited channel.
            StockEvent::Typed { units, .. } => {
                let edit = match units {
                    1.. => UnreadEdit::Raise(ADJUSTMENT_MS),
                    _ if self.channels.contains_key(channel) => UnreadEdit::Fall(SALE_MS),
                    _ => UnreadEdit::Fall(ADJUSTMENT_MS),
                };
                vec![of_edit(Leeway::of_change(units), Reach::All, edit)]
            }
        }
    }

    /// Excuses a channel's recent cancellations without a restock, because the channel is down. Only a poll can tell their
    /// units from a sale.
    pub(super) fn note_skipped_restocks(&mut self, at: Millis, channel: &str) {
        for stock in self.stocks.values_mut() {
            let skipped =
                stock.offers.get_mut(channel).map(|offer| take(&mut offer.skipped_restocks));
            for (_, units) in
                skipped.into_iter().flatten().filter(|(since, _)| at < since + RETURN_MS)
            {
                stock.untold.add(Untold {
                    channel: channel.into(),
                    excuse: Excuse::WebhookLost,
                    leeway: Leeway::of_change(units),
                    reach: Reach::All,
                    since: at,
                    until: Millis::MAX,
                    is_readable: false,
                    is_mistake: false,
                    unread: None,
                });
            }
        }
    }

    /// Gives the hub its whole time again to find a channel's lost webhooks, counted from `from`.
    pub(super) fn poll_from(&mut self, at: Millis, channel: &str, from: Millis) {
        for stock in self.stocks.values_mut() {
            let events = stock.untold.of_channel(at, channel);
            for lost in events.filter(|event| event.excuse == Excuse::WebhookLost) {
                lost.until = from.saturating_add(self.polled_within);
            }
        }
    }
}

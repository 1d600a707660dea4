//! The judge's input: stock that was received, and what the marketplaces did.

use std::fmt;

use crate::{Millis, Units};

/// One SKU at one location of the ledger, with its own stock. That may lie in [several warehouses](crate::Judge::warehouses).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct JudgedItem {
    pub sku: String,
    /// The location in the ledger.
    pub location: String,
}

impl JudgedItem {
    #[must_use]
    pub fn new(sku: &str, location: &str) -> Self {
        Self { sku: sku.into(), location: location.into() }
    }
}

impl fmt::Display for JudgedItem {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "{} at {}", self.sku, self.location)
    }
}

/// The fate of the webhook about an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Webhook {
    /// It reaches the hub within about a second.
    Prompt,
    /// It reaches the hub after this time.
    Late(Millis),
    /// It never reaches the hub.
    Lost,
}

/// An event for one item. Channels have the names that were given to [`Judge::new`](crate::Judge::new).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StockEvent {
    /// Stock was received.
    Received { units: Units },
    /// Stock was received in one of the item's warehouses.
    Stored { warehouse: String, units: Units },
    /// Goods are on their way to a warehouse.
    Announced {
        warehouse: String,
        /// The number of units. Negative if they have arrived, or will not.
        units: Units,
    },
    /// The hub has told a warehouse to ship units of a channel's orders.
    Committed {
        channel: String,
        warehouse: String,
        /// The number of units. Negative if it takes them back.
        units: Units,
    },
    /// Stock was counted or corrected.
    Adjusted {
        /// The difference in units. Negative if there are fewer.
        units: Units,
    },
    /// A marketplace accepted an order and lowered its own offer.
    Sold { channel: String, units: Units, webhook: Webhook },
    /// An order was cancelled before it was shipped, or was returned.
    Cancelled {
        channel: String,
        units: Units,
        /// True if the marketplace raised its own offer.
        is_restocked: bool,
        webhook: Webhook,
    },
    /// A marketplace holds units for an unpaid order. It does not sell them again, and does not lower its quantity.
    Held { channel: String, units: Units, webhook: Webhook },
    /// A hold ended. If the order was paid, the marketplace lowered its quantity. Otherwise the units are on sale again.
    HoldEnded { channel: String, units: Units, is_paid: bool, webhook: Webhook },
    /// A shop got a copy of another channel's order, and changed its own offer by it. The stock does not change.
    Copied {
        /// The shop with the copy.
        channel: String,
        /// The units that the shop took off its offer.
        units: Units,
        webhook: Webhook,
    },
    /// The webhook of a sale does not say from which location it is shipped. A hub takes its units off the channel's
    /// default location until the marketplace's API has told it.
    Unplaced {
        channel: String,
        /// The units that the hub lacks here until then. Negative at the sale's true location.
        units: Units,
        webhook: Webhook,
    },
    /// An apparent change of the stock, which the channel's orders later disprove.
    Misleading {
        channel: String,
        /// The units by which the stock seems to have changed.
        units: Units,
        /// The webhook that disproves the change. If it is lost, a poll does.
        webhook: Webhook,
    },
    /// The marketplace changed an offer on request of an API client.
    Set {
        channel: String,
        /// Its new quantity, held units included.
        quantity: Units,
    },
    /// A push lowered an offer, and the hub cannot know it yet: the marketplace answers before it applies a push, and its
    /// readings lag. To the hub these units may still be on sale, so in `split` no other offer may have them.
    Unconfirmed {
        channel: String,
        /// The units that the push took off sale.
        units: Units,
        /// The time until a reading can prove it.
        for_ms: Millis,
    },
    /// The marketplace is about to cancel an order without a restock. It does not report that, and its readings lag, so
    /// a raise of its offer could put the units on sale twice.
    NotRestocked {
        channel: String,
        units: Units,
        /// The time by which readings lag.
        for_ms: Millis,
    },
    /// A person lowered an offer by mistake. There is no webhook about it. No hub can tell that from a loss, so the units
    /// count as gone until the edit is [rejected](Self::Rejected).
    Lowered {
        channel: String,
        /// The units that were taken off.
        units: Units,
    },
    /// Like [`Lowered`](Self::Lowered), but offers may show either number: they show the stock on hand, or the hub must
    /// guess the warehouse.
    Doubted {
        channel: String,
        /// The units that were taken off.
        units: Units,
    },
    /// A person raised an offer by mistake. There is no webhook about it.
    Edited {
        channel: String,
        /// Its new quantity, held units included.
        quantity: Units,
    },
    /// Stock was delivered or broke, and a person changed one offer by as many units. Nothing else tells the hub.
    Typed {
        channel: String,
        /// The number of units. Negative if they are gone.
        units: Units,
    },
    /// Another program changed this offer along with many others of its channel. There is no webhook about it.
    Overwritten {
        channel: String,
        /// Its new quantity, held units included.
        quantity: Units,
    },
    /// The hub read the true quantity of an offer that a person or another program has changed.
    Noticed { channel: String },
    /// A person answered that the hub's stock is right, and not the changed offer.
    Rejected { channel: String },
    /// The marketplace refused a push, or denied that it has the offer. It would take the next one.
    Refused { channel: String },
    /// The marketplace refused a raise, and will refuse each one that is as large. It still takes lowerings.
    Limited {
        channel: String,
        /// The largest raise that it takes.
        raise_max: Units,
    },
    /// A push gets no answer. The marketplace may apply it, now or later.
    Unanswered {
        channel: String,
        /// The quantity in the push.
        quantity: Units,
        /// The longest time after which this marketplace applies such a push.
        for_ms: Millis,
    },
    /// A customer wanted more units than the offer showed, and bought none.
    TurnedAway {
        channel: String,
        /// The units that the customer wanted.
        units: Units,
    },
}

impl StockEvent {
    /// The channel at which it happened, if any.
    #[must_use]
    pub fn channel(&self) -> Option<&str> {
        match self {
            Self::Received { .. }
            | Self::Adjusted { .. }
            | Self::Stored { .. }
            | Self::Announced { .. } => None,
            Self::Sold { channel, .. }
            | Self::Committed { channel, .. }
            | Self::Cancelled { channel, .. }
            | Self::Held { channel, .. }
            | Self::HoldEnded { channel, .. }
            | Self::Copied { channel, .. }
            | Self::Unplaced { channel, .. }
            | Self::Misleading { channel, .. }
            | Self::Set { channel, .. }
            | Self::Unconfirmed { channel, .. }
            | Self::NotRestocked { channel, .. }
            | Self::Lowered { channel, .. }
            | Self::Doubted { channel, .. }
            | Self::Edited { channel, .. }
            | Self::Typed { channel, .. }
            | Self::Overwritten { channel, .. }
            | Self::Noticed { channel }
            | Self::Rejected { channel }
            | Self::Refused { channel }
            | Self::Limited { channel, .. }
            | Self::Unanswered { channel, .. }
            | Self::TurnedAway { channel, .. } => Some(channel),
        }
    }
}

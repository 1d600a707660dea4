//! Results of commands: a reply for the proposer, and effects for the node to carry out.
//!
//! A *segment* is a numbered batch of *deliveries*: webhooks or polled records. A *dead letter* is
//! a delivery that could not be applied. A channel's *owner* is the node that *pushes* (sends)
//! quantities to it. The owner first commits an *intent*, whose reply says what to send.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use queue::repeat::GrantedLeases;
use queue::request::QueueResponse;
use queue::{BodyRef, BodyStore};
use serde::{Deserialize, Serialize};
use types::fact::Fact;
use types::movement::Class;

use crate::ledger::Movement;
use crate::messages::LedgerMessage;
use crate::notices::Notice;
use crate::stock::reservation::{Reservation, ReservationStatus};
use crate::sync::checkout::CheckoutVerdict;
use crate::{Key, Millis};

/// The answer to a command. Appended only, like the commands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The command was carried out.
    Done,
    /// The segment was applied, by this command or an earlier one.
    Applied,
    /// An earlier segment is missing. Propose again from this number.
    Gap {
        /// The number of the first missing segment, counted from 1.
        expected: u64,
    },
    /// The answer to a request, and the log index at which it was given first.
    Answered {
        /// The log index.
        index: u64,
        answer: RequestOutcome,
    },
    /// Another request had the same `Idempotency-Key`.
    KeyReused,
    /// The node owns the channel now.
    Claimed {
        /// The new epoch, which every intent must name.
        epoch: u64,
    },
    /// The epoch is not the newest: another owner has taken over.
    Fenced,
    /// The next step for each listing. Listings that need nothing are left out.
    Intended(Vec<Intended>),
    /// The request cannot be carried out, for this reason.
    Rejected(String),
    /// Every node will report on its replica at this entry.
    Checkpoint {
        /// Its log index.
        index: u64,
    },
    /// The answers to requests to topics, in their order.
    Queue(Vec<QueueResponse>),
    /// The policies were changed since the version that the request names.
    Superseded {
        /// The current version.
        version: u64,
    },
    /// A change is begun.
    Begun {
        /// Its id.
        change: u64,
    },
    /// The verdict on a checkout.
    Checkout(CheckoutVerdict),
}

/// The answer to a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestOutcome {
    /// The outcome of each requested movement.
    Movements(Vec<MovementOutcome>),
    /// The current state of a reservation, with its id.
    Reservation(String, Reservation),
    /// The request is refused.
    Refused(RequestRejection),
    /// The answer of a topic.
    Queue(QueueResponse),
    /// Leases, in the form that is kept under an idempotency key.
    Granted(GrantedLeases),
    /// The change was made, or the reason why not.
    Changed(Result<(), String>),
}

/// Why a request is refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestRejection {
    /// The request is invalid, for this reason.
    Invalid(String),
    /// The SKU does not exist.
    UnknownSku(String),
    /// There are not enough units for these lines.
    Insufficient(Vec<Lacking>),
    /// There are too many reservations.
    TooMany,
    /// The reservation does not exist, or not any more.
    UnknownReservation,
    /// The reservation has ended.
    Ended(ReservationStatus),
    /// More units would be sold than are held.
    MoreThanHeld { sku: String, held: i64 },
    /// A request about people is refused.
    People(crate::people::PeopleRejection),
}

/// A line for which there are not enough units.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lacking {
    pub sku: String,
    /// The location with the most units, among those that were tried.
    pub location: Option<String>,
    pub requested: i64,
    /// Units that could be granted there, besides the other lines of the request.
    pub available: i64,
}

/// The outcome of one requested movement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MovementOutcome {
    /// It was booked.
    Applied,
    /// It was booked before.
    Duplicate,
    /// Another movement has the same id.
    Conflict,
    /// It is refused, for this reason.
    Rejected(String),
}

/// One listing's next step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Intended {
    /// The listing's [name](crate::listing::ListingKey::name): its SKU, for the first listing of the SKU.
    pub sku: String,
    pub step: PushStep,
}

/// A step that the owner of a channel does for one listing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PushStep {
    /// Send this quantity.
    Push {
        /// The new quantity.
        quantity: i64,
        /// The quantity that the channel is believed to show now, for compare-and-set.
        from: i64,
        /// Identifies this push when its outcome is reported.
        revision: u64,
        /// True if the channel is sent the difference, so that the push overwrites no sale and no edit.
        #[serde(with = "formats::since_4")]
        is_relative: bool,
    },
    /// Read the listing first: its quantity is unknown, or an earlier push has an unknown outcome.
    Observe,
}

/// Results of a command that the node stores or measures.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Effects {
    /// New lines of the ledger.
    pub movements: Vec<Movement>,
    /// Bodies to keep, in their order.
    pub bodies: Vec<BodyToKeep>,
    /// Pushes that were confirmed.
    pub confirmed: Vec<Confirmed>,
    /// Positions of bodies that are not needed any more: log index and number.
    pub dropped: Vec<(u64, u32)>,
    /// Keys of the applied deliveries, and when each was received.
    pub arrived: Vec<(Key, Millis)>,
    /// When the segment was made durable, by the clock of the node that accepted it.
    pub durable_ms: Millis,
    /// Repeated deliveries.
    pub duplicates: u64,
    /// Applied deliveries.
    pub applied: u64,
}

/// The body of a dead letter, or of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BodyToKeep {
    /// Its number within the log entry.
    pub n: u32,
    /// The content.
    pub kept: StoredContent,
}

/// The stored content of a dead letter, or of a message. Appended only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StoredContent {
    /// The body, as it was received.
    Body(#[serde(with = "crate::collections::bytes")] Vec<u8>),
    /// The parsed facts, if they cannot be applied.
    Facts(Vec<Fact>),
    /// A message as it was published.
    Message {
        key: Option<String>,
        #[serde(with = "crate::collections::bytes")]
        body: Vec<u8>,
    },
    /// A notice, as a message.
    Notice(Notice),
    /// A message about a changed SKU or order.
    Ledger(Box<LedgerMessage>),
}

impl StoredContent {
    /// Its size in bytes, as it counts against the limits of a topic.
    #[must_use]
    pub fn len(&self) -> usize {
        match self {
            Self::Body(body) => body.len(),
            Self::Message { key, body } => key.as_ref().map_or(0, String::len) + body.len(),
            Self::Facts(_) | Self::Notice(_) => 256,
            Self::Ledger(message) => message.change.bytes(),
        }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// A confirmed push: from now on the channel shows the ledger's quantity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Confirmed {
    pub channel: String,
    pub sku: String,
    /// The log index of the push's intent.
    pub revision: u64,
    /// When the change that made it stale was received.
    pub since: Millis,
    /// When the channel had to show it.
    pub deadline: Millis,
    /// How urgent the change was.
    pub class: Class,
}

impl Effects {
    /// The reference that `content` gets if it is the next body of this command.
    #[must_use]
    pub fn next_body(&self, content: &StoredContent) -> BodyRef {
        BodyRef { n: u32::try_from(self.bodies.len()).unwrap_or(u32::MAX), bytes: content.len() }
    }
}

impl BodyStore for Effects {
    fn store(&mut self, key: Option<String>, body: Vec<u8>) -> BodyRef {
        let content = StoredContent::Message { key, body };
        let stored = self.next_body(&content);
        self.bodies.push(BodyToKeep { n: stored.n, kept: content });
        stored
    }

    fn release(&mut self, index: u64, n: u32) {
        self.dropped.push((index, n));
    }
}

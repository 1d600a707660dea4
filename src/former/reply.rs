//! Results of commands: a reply for the proposer, and effects for the node to carry out.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::command::FactV1;
use crate::ledger::MovementV1;
use crate::listing::ClassV1;
use crate::notices::NoticeV1;
use crate::queue::again::GrantedV1;
use crate::queue::ask::AnswerV1;
use crate::reservation::{ReservationV1, StatusV1};
use crate::{Key, Millis};

/// The answer to a command. Appended only, like the commands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplyV1 {
    /// The command was carried out.
    Done,
    /// The segment is in the state, by this command or an earlier one.
    Applied,
    /// An earlier segment is missing. Propose again from this number.
    Gap {
        /// The number that comes next.
        expected: u64,
    },
    /// The answer to a request, and the log index at which it was given first.
    Answered {
        /// The log index.
        index: u64,
        /// The answer.
        answer: AnsweredV1,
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
    Intended(Vec<IntendedV1>),
    /// The request cannot be carried out, for this reason.
    Rejected(String),
    /// Every node will report on its replica at this entry.
    Checkpoint {
        /// Its log index.
        index: u64,
    },
    /// The answers to requests to topics, in their order.
    Queue(Vec<AnswerV1>),
    /// It was changed since the version that the request names.
    Superseded {
        /// The current version.
        version: u64,
    },
}

/// The answer to a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AnsweredV1 {
    /// The outcome of each requested movement.
    Movements(Vec<MovementOutcomeV1>),
    /// The current state of a reservation, with its id.
    Reservation(String, ReservationV1),
    /// The request is refused.
    Refused(RefusedV1),
    /// The answer of a topic.
    Queue(AnswerV1),
    /// Leases, in the form that is kept under an idempotency key.
    Granted(GrantedV1),
    /// The change was made, or the reason why not.
    Changed(Result<(), String>),
}

/// Why a request is refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RefusedV1 {
    /// The request is invalid, for this reason.
    Invalid(String),
    /// The SKU does not exist.
    UnknownSku(String),
    /// There are not enough units for these lines.
    Insufficient(Vec<LackingV1>),
    /// There are too many reservations.
    TooMany,
    /// The reservation does not exist, or not any more.
    UnknownReservation,
    /// The reservation has ended.
    Ended(StatusV1),
    /// More units would be sold than are held.
    MoreThanHeld {
        /// The SKU.
        sku: String,
        /// The held units.
        held: i64,
    },
}

/// A line for which there are not enough units.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LackingV1 {
    /// The SKU.
    pub sku: String,
    /// The location with the most units, among those that were tried.
    pub location: Option<String>,
    /// Requested units.
    pub requested: i64,
    /// Units that could be granted there, besides the other lines of the request.
    pub available: i64,
}

/// The outcome of one requested movement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MovementOutcomeV1 {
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
pub struct IntendedV1 {
    /// The SKU.
    pub sku: String,
    /// The step.
    pub step: StepV1,
}

/// A step that the owner of a channel does for one listing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StepV1 {
    /// Send this quantity.
    Push {
        /// The new quantity.
        quantity: i64,
        /// The quantity that the channel is believed to show now, for compare-and-set.
        from: i64,
        /// Identifies this push when its outcome is reported.
        revision: u64,
    },
    /// Read the listing first: its quantity is unknown, or an earlier push has an unknown outcome.
    Observe,
}

/// Results of a command that the node stores or measures.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EffectsV1 {
    /// New lines of the ledger.
    pub movements: Vec<MovementV1>,
    /// Bodies to keep, in their order.
    pub bodies: Vec<BodyV1>,
    /// Pushes that were confirmed.
    pub confirmed: Vec<ConfirmedV1>,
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
pub struct BodyV1 {
    /// Its number within the log entry.
    pub n: u32,
    /// The content.
    pub kept: KeptV1,
}

/// The stored content of a dead letter, or of a message. Appended only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeptV1 {
    /// The body, as it was received.
    Body(#[serde(with = "crate::bytes")] Vec<u8>),
    /// The parsed facts, if they cannot be applied.
    Facts(Vec<FactV1>),
    /// A message as it was published.
    Message {
        /// Its key.
        key: Option<String>,
        /// Its body.
        #[serde(with = "crate::bytes")]
        body: Vec<u8>,
    },
    /// A notice, as a message.
    Notice(NoticeV1),
}

impl KeptV1 {
    /// Its size in bytes, as it counts against the limits of a topic.
    #[must_use]
    pub fn len(&self) -> usize {
        match self {
            Self::Body(body) => body.len(),
            Self::Message { key, body } => key.as_ref().map_or(0, String::len) + body.len(),
            Self::Facts(_) | Self::Notice(_) => 256,
        }
    }
}

/// A confirmed push: from now on the channel shows the ledger's quantity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfirmedV1 {
    /// The channel.
    pub channel: String,
    /// The SKU.
    pub sku: String,
    /// When the change that made it stale was received.
    pub since: Millis,
    /// When the channel had to show it.
    pub deadline: Millis,
    /// How urgent the change was.
    pub class: ClassV1,
}

//! The parts that the parsers of all kinds of channel share: signatures, bounded JSON, times, and the types of their
//! results. All functions are pure. The same bytes at the same time give the same result, and no socket, file or clock is
//! used. A kind's own parsers are in the crate `connectors`, in `<kind>::parser`.
//!
//! The path of a request:
//!
//! ```text
//! Request ── signature::verify ──► Verified ── parser::parse ──► Parsed ──► facts for `state`
//! ```
//!
//! Only `signature` can create a [`Verified`], and the `parse` function for webhooks of every channel requires one.
//! Answers of a channel's API were fetched over TLS and are trusted for that reason. `parser::poll` parses them.

pub mod catalogue;
pub mod checkout;
pub mod json;
pub mod kits;
pub mod lines;
pub mod listings;
pub mod managed;
pub mod originals;
pub mod personal;
pub mod poll;
pub mod reasons;
pub mod report;
pub mod signature;
pub mod site;
pub mod stage;
pub mod time;

use types::fact::{Fact, MirrorFact};

pub use signature::{BadSignature, SignedRequest, Verified};

/// An authentic delivery, parsed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parsed {
    /// The sender's id of the delivery. It is set only if repetitions of the delivery have the same id and other
    /// deliveries do not.
    pub id: Option<String>,
    /// The sender's name for this kind of delivery, at most [`types::limits::NAME_LEN_MAX`] characters.
    pub topic: String,
    /// The part of the body that identifies the event, if repetitions of a delivery differ in the rest, such as a
    /// count of attempts or the envelope. It is hashed instead of the body to tell a repetition from a conflict.
    /// `None` if repetitions have the same body.
    pub essence: Option<Vec<u8>>,
    /// The meaning of the delivery.
    pub understood: ParseResult,
}

/// The meaning of an authentic delivery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ParseResult {
    /// Facts about stock, orders or listings.
    Facts(Vec<Fact>),
    /// The delivery changes nothing here, for this reason.
    Ignored(String),
    /// The delivery cannot be understood, for this reason. It is kept with its body as a dead letter.
    Dead(String),
    /// A request to confirm a subscription by fetching this URL, which was checked.
    Confirm(String),
}

impl ParseResult {
    /// An order that the marketplace ships from stock which the seller does not run.
    #[must_use]
    pub fn fulfilled(order: String) -> Self {
        Self::Facts(vec![Fact::Mirror(MirrorFact::Fulfilled(order))])
    }
}

impl Parsed {
    /// A delivery of this topic that has no id of its own.
    #[must_use]
    pub fn new(topic: &str, understood: ParseResult) -> Self {
        let topic = topic.chars().take(types::limits::NAME_LEN_MAX).collect();
        Self { id: None, topic, essence: None, understood }
    }
}

/// Returns a sender's id if it is usable: printable, without spaces, and at most 128 bytes long.
#[must_use]
pub fn plain_id(id: &str) -> Option<String> {
    let plain = |c: char| c.is_ascii_graphic();
    (!id.is_empty() && id.len() <= 128 && id.chars().all(plain)).then(|| id.to_string())
}

//! Segments that are read in place: the ids and SKUs of their orders are borrowed from the log entry.
//!
//! A *segment* is a batch of parsed webhooks and other events that a node proposes as one command.
//!
//! Each node applies every webhook, and most of these texts are only looked up. Parsers make the same types with `String`. Both
//! forms have one encoding, and one set of rules applies them.

use serde::Deserialize;

use crate::command::Segment;

/// The first variant of [`Command`](super::Command), read in place. Other commands fail to decode as this type.
#[derive(Debug, Deserialize)]
pub enum InPlace<'a> {
    /// The segment, for `State::apply_in_place`.
    #[serde(borrow)]
    Segment(Segment<&'a str>),
}

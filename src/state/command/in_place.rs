//! Segments that are read in place: the ids and SKUs of their orders are borrowed from the log entry.
//!
//! Each node applies every webhook, and most of these texts are only looked up. Parsers make the same types with `String`. Both
//! forms have one encoding, and one set of rules applies them.

use core::ops::Deref;

use serde::{Deserialize, Serialize};

use super::{Fact, Segment};

/// A text in a delivery: `String`, or `&str` if it is read in place.
pub trait Text: Deref<Target = str> + Serialize {}

impl<T: Deref<Target = str> + Serialize> Text for T {}

/// The first variant of [`Command`](super::Command), read in place. Other commands fail to decode as this type.
#[derive(Debug, Deserialize)]
pub enum InPlace<'a> {
    /// The segment, for [`State::apply_in_place`](crate::State::apply_in_place).
    #[serde(borrow)]
    Segment(Segment<&'a str>),
}

impl<T: Text> Fact<T> {
    /// A copy that outlives the log entry, for a dead letter.
    pub(crate) fn owned(&self) -> Fact {
        crate::collections::packed::convert(self)
    }
}

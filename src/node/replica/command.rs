//! Reads the command of a log entry.

use cluster::codec::{self, CodecError};
use state::command::{InPlace, Segment};
use state::{Command, Effects, Reply, Stamp, State};

/// A command as a replica applies it.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "it is applied at once, and never stored")]
pub enum LoggedCommand<'a> {
    /// A segment, which borrows from the entry.
    Segment(Segment<&'a str>),
    /// A command that owns its texts. [`read`](Self::read) gives this for all but segments.
    Other(Command),
}

impl<'a> LoggedCommand<'a> {
    /// Reads an encoded [`Command`].
    pub fn read(bytes: &'a [u8]) -> Result<Self, CodecError> {
        match codec::decode(bytes) {
            Ok(InPlace::Segment(segment)) => Ok(Self::Segment(segment)),
            Err(_) => codec::decode(bytes).map(Self::Other),
        }
    }

    /// Applies the command to a state.
    pub fn apply(self, state: &mut State, stamp: Stamp) -> (Reply, Effects) {
        match self {
            Self::Segment(segment) => state.apply_in_place(stamp, segment),
            Self::Other(command) => state.apply(stamp, command),
        }
    }
}

//! The state as a snapshot holds it: the data without its large maps, and then these in pieces.
//!
//! In formats 3 to 5, an empty state of format 2 comes first, which names the version. Format 2 has the data as one value.
//! Only a [`sealed`] module reads format 1.

use std::io::{BufReader, Read, Write};
use std::panic::resume_unwind;

use cluster::Halt;
use cluster::codec::{self, CodecError};
use parking_lot::Mutex;
use state::machine::chunks::StateChunk;
use state::machine::versions::Versions;
use state::order::OrderIndex;
use state::{Data, State};

/// The codec reads a few bytes at a time. Without a buffer, each would pass all layers of the stream and its checksum.
const BUFFER_BYTES: usize = 64 << 10;

/// Returns the first byte of a state, and the whole stream.
pub(super) fn peek_format(from: &mut dyn Read) -> Result<(u8, impl Read), Halt> {
    let mut first = [0];
    from.read_exact(&mut first).map_err(|error| unreadable(&error.into()))?;
    let format = codec::format_of(&first).map_err(|error| unreadable(&error))?;
    Ok((format, std::io::Cursor::new(first).chain(from)))
}

/// Reads a state, which must be the last part of the stream, and passes the pieces of its large maps to `add_chunk`.
/// Returns the format of the release whose rules it had.
pub(super) fn read(
    from: &mut dyn Read,
    add_chunk: fn(&mut Data, StateChunk),
) -> Result<(Data, u8), Halt> {
    let mut from = BufReader::with_capacity(BUFFER_BYTES, from);
    let mut next = || {
        let (format, mut value) = peek_format(&mut from)?;
        let data: Data = codec::decode_from(&mut value).map_err(|error| unreadable(&error))?;
        Ok::<_, Halt>((data, format))
    };
    let (mut data, mut format) = next()?;
    if format == 2 && data.versions.in_use > 1 {
        (data, format) = next()?;
    }
    let data = Mutex::new(data);
    if format > 2 {
        let add = |chunk| add_chunk(&mut data.lock(), chunk);
        codec::decode_chunks(&mut from, add).map_err(|error| unreadable(&error))?;
    }
    let mut data = data.into_inner();
    if format < codec::FORMAT {
        upgrade(&mut data);
    }
    Ok((data, format))
}

/// Converts the data of an earlier release where the defaults of new fields are not enough. The result depends only on the data.
fn upgrade(data: &mut Data) {
    data.versions = Versions::default();
    // Values have grown by their new fields. A sum of old sizes would fall below zero when they are removed.
    data.changes.recount_bytes();
    data.responses.recount_bytes();
    crate::leader::chores::ask_instead_of_overwrite(data);
    data.upgrade_questions();
}

pub(super) fn write(data: &Data, to: &mut dyn Write) -> Result<(), CodecError> {
    codec::encode_into(&data.without_chunks(), to)?;
    codec::encode_chunks(data.chunks(), to)
}

/// Derives the lists of a state, on two threads.
pub(super) fn derive(data: Data) -> State {
    let orders = data.orders.entries().clone();
    let index = std::thread::spawn(move || OrderIndex::of(&orders));
    State::with_order_index(data, || index.join().unwrap_or_else(|panic| resume_unwind(panic)))
}

pub(super) fn unreadable(error: &CodecError) -> Halt {
    Halt(format!("the snapshot: {error}"))
}

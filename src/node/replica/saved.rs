//! The state as a snapshot holds it.
//!
//! | the cluster uses | the snapshot has |
//! | --- | --- |
//! | the rules of release 0.1 | the state in format 1 |
//! | the first version | the state in format 2 |
//! | a later version | an empty state in format 2 that only names the version, then the state in that version's format, with its large maps in pieces at the end |
//!
//! Release 0.2 and all later ones read the version in the empty state. So one that is too old tells the operator which
//! release to install, and not that the snapshot is damaged.

use std::io::{BufReader, Read, Write};
use std::panic::resume_unwind;

use cluster::Halt;
use cluster::codec::{self, CodecError};
use parking_lot::Mutex;
use state::machine::chunks::StateChunk;
use state::machine::versions::{FIRST, format_of};
use state::order::OrderIndex;
use state::{Data, State};

use super::versions;

/// The codec reads a few bytes at a time. Without a buffer, each would pass all layers of the stream and its checksum.
const BUFFER_BYTES: usize = 64 << 10;

/// The state in a snapshot, of release 0.1 or of a later one.
pub(super) enum SavedState {
    Former(Box<former::DataV1>),
    Current(Box<Data>),
}

impl SavedState {
    /// Reads the state, which must be the last part of the stream.
    pub(super) fn read(from: &mut dyn Read) -> Result<Self, Halt> {
        Self::read_with(from, Data::add)
    }

    /// Reads the state, and passes the pieces of its large maps to `add_chunk`.
    pub(super) fn read_with(
        from: &mut dyn Read,
        add_chunk: fn(&mut Data, StateChunk),
    ) -> Result<Self, Halt> {
        let mut format = [0];
        from.read_exact(&mut format).map_err(|error| unreadable(&error.into()))?;
        let mut whole = BufReader::with_capacity(BUFFER_BYTES, format.as_slice().chain(from));
        if format == [codec::LEGACY_FORMAT] {
            return codec::decode_from(&mut whole).map(Self::Former).map_err(|e| unreadable(&e));
        }
        let mut read = || {
            let data: Box<Data> = codec::decode_from(&mut whole).map_err(|e| unreadable(&e))?;
            versions::check_known(data.versions.in_use()).map_err(Halt)?;
            Ok::<_, Halt>(data)
        };
        let first = read()?;
        if first.versions.in_use() <= FIRST {
            return Ok(Self::Current(first));
        }
        let data = Mutex::new(read()?);
        let add = |chunk| add_chunk(&mut data.lock(), chunk);
        codec::decode_chunks(&mut whole, add).map_err(|e| unreadable(&e))?;
        Ok(Self::Current(data.into_inner()))
    }

    pub(super) fn write(&self, to: &mut dyn Write) -> Result<(), CodecError> {
        let data = match self {
            Self::Former(data) => return codec::encode_legacy(data, to),
            Self::Current(data) => data,
        };
        if data.versions.in_use() <= FIRST {
            return codec::encode_into(data, to);
        }
        let format = format_of(data.versions.in_use());
        codec::encode_into(&Data { versions: data.versions.clone(), ..Data::default() }, to)?;
        codec::encode_as(format, &data.without_chunks(), to)?;
        codec::encode_chunks(format, data.chunks(), to)
    }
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

//! Data on disk and from peers. Any bytes give an error, or a value that is written as it was read.

use cluster::fuzzing::read;
use state::command::reply::StoredContent;
use state::{Data, State};

use product::history;

#[path = "../../../src/node/replica"]
#[allow(
    dead_code,
    unreachable_pub,
    unused_imports,
    reason = "the files themselves, without the node around them"
)]
mod product {
    pub(super) mod history;
}

#[path = "../../../src/node/inbox/record.rs"]
#[allow(dead_code, reason = "the file itself, without the node around it")]
mod record;

/// A frame from a peer.
pub(crate) fn frame(input: &[u8]) {
    cluster::fuzzing::frame(input);
}

/// A record of the log, or the header of a snapshot.
pub(crate) fn stored(input: &[u8]) {
    cluster::fuzzing::stored(input);
}

/// A segment of an inbox: its key and its value.
pub(crate) fn inbox(input: &[u8]) {
    if let Some(id) = record::id(input) {
        assert_eq!(record::segment_key(id), input, "a segment is another one");
    }
    assert_eq!(record::read(input).is_ok(), read::<record::SegmentRecord>(input).is_some());
}

/// A record of the history: movements, their offsets, the body of a dead letter, or arrivals. Also a record in transfer to a peer.
pub(crate) fn history(input: &[u8]) {
    read::<history::Lines>(input);
    // The first row gets the hash of the empty SKU, which a search would rarely guess.
    let rows = [&0x811c_9dc5_u32.to_be_bytes(), input].concat();
    let ranges = history::offsets::ranges(&rows, "").unwrap_or_default();
    assert!(ranges.iter().all(|range| range.start < range.end), "a movement has no bytes");
    read::<history::Arrivals>(input);
    read::<StoredContent>(input);
    read::<Option<(Vec<u8>, Vec<u8>)>>(input);
}

/// A state from a peer. If it is accepted, it must be readable, and must stay the same when it is sent on.
pub(crate) fn snapshot(input: &[u8]) {
    let Some(data) = read::<Data>(input) else { return };
    let state = State::new(data);
    let again = cluster::codec::encode(state.data());
    let again = read::<Data>(&again).map(State::new);
    assert!(again.is_some_and(|again| again.data() == state.data()), "it is another state");
}

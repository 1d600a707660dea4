//! Entry points for fuzz targets that feed arbitrary bytes to the decoders of disk and peer data. Such bytes must
//! give an error, or a value that survives encoding and decoding. Built only with the feature `fuzzing`.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::codec;
use crate::durable::chunk::{self, Joiner};
use crate::form::{LogEntryForm, LogId, MembersAt, MembersForm, PayloadForm, Vote};
use crate::log::decode_entry;
use crate::machine::files::{BACKUP, SnapshotHeader};
use crate::transport::message::{
    Append, Appended, Ballot, CallResponse, Hello, Hint, Install, Lead, LeaderRejection, Led,
    MemberChange, PROTOCOL, PeerCall, PeerReply, PeerRequest, Purpose, SnapshotChunk, Welcome,
};
use crate::transport::snapshot;
use crate::types::{Member, StoredMembership};

/// Decodes a value, if the bytes are one. Decoding from a slice and from a stream must agree, and the value must stay
/// the same when it is encoded and decoded again.
///
/// # Panics
/// If one of these does not hold.
pub fn read<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let mut rest = bytes;
    let streamed = codec::decode_from::<T>(&mut rest).ok();
    let streamed = if rest.is_empty() { streamed } else { None };
    let value = codec::decode::<T>(bytes).ok();
    assert_eq!(value.is_some(), streamed.is_some(), "a stream is read as something else");
    let (value, streamed) = value.zip(streamed)?;
    let written = codec::encode(&value);
    assert!(codec::encode(&streamed) == written, "a stream is read as something else");
    let again: T = codec::decode(&written).expect("what was written can be read");
    assert!(codec::encode(&again) == written, "what was written is read as something else");
    Some(value)
}

/// Decodes arbitrary bytes as a frame of each kind of connection, and runs the checks that a node makes before it
/// passes the content to Raft.
///
/// # Panics
/// If a node would panic, or would take the frame for something other than what was sent.
pub fn frame(bytes: &[u8]) {
    read::<Hello>(bytes);
    read::<Welcome>(bytes);
    read::<Install>(bytes);
    read::<CallResponse>(bytes);
    if let Some(append) = read::<Append>(bytes) {
        sound(append);
    }
    if let Some(PeerCall { request, .. }) = read(bytes) {
        match request {
            PeerRequest::Heartbeat(append) => sound(append),
            PeerRequest::Vote(ballot) | PeerRequest::PreVote(ballot) => {
                ballot.is_of(ballot.vote.node);
            }
            _ => {}
        }
    }
    if let Some(appended) = read::<Appended>(bytes) {
        appended.is_response_to(None, Some(LogId { term: 1, index: 1 }));
    }
    if let Some(SnapshotChunk::Begin { vote, header }) = read(bytes)
        && snapshot::check(vote, &header, vote.node).is_ok()
    {
        members(&header);
    }
}

/// Checks that Raft receives the same entries that were sent.
fn sound(append: Append) {
    let sent = codec::encode(&append);
    let last = append.last();
    let Ok(request) = append.into_raft() else { return };
    let again = Append::from(request);
    assert_eq!(again.last(), last, "raft is given other entries");
    // Entries with memberships are skipped here: Raft may write an equal membership in another way.
    let same = |entry: &LogEntryForm| !matches!(entry.payload, PayloadForm::Members(_));
    assert!(!again.entries.iter().all(same) || codec::encode(&again) == sent);
}

fn members(header: &SnapshotHeader) {
    let Ok(meta) = header.meta() else { return };
    let stored: StoredMembership = meta.last_membership;
    let read = StoredMembership::try_from(MembersAt::from(stored.clone()));
    assert_eq!(read.ok(), Some(stored), "a membership is read as another");
}

/// Decodes arbitrary bytes as a log record, as the header of a snapshot or a backup, as chunks of a value, and as a journal's file.
///
/// # Panics
/// If a node would panic, or would take the data for something other than what was stored.
pub fn stored(bytes: &[u8]) {
    read::<LogId>(bytes);
    read::<Vote>(bytes);
    read::<u64>(bytes);
    if let Some(header) = read::<SnapshotHeader>(bytes) {
        members(&header);
    }
    if let Some(entry) = read::<LogEntryForm>(bytes)
        && let Ok(entry) = decode_entry(&codec::encode(&entry))
    {
        let again = codec::encode(&LogEntryForm::from(entry.clone()));
        assert_eq!(decode_entry(&again).ok(), Some(entry), "an entry is read as another");
    }
    let _ = codec::decode_chunks::<SnapshotHeader>(&mut &*bytes, drop);
    let _ = crate::Backup::read(&mut [&BACKUP[..], bytes].concat().as_slice(), |_| Ok(()));
    chunks(bytes);
    crate::durable::journal::read_any(bytes);
    crate::durable::Mark::<2>::parse(bytes);
}

/// Splits and joins a value in chunks. The first byte gives the largest size of a record.
fn chunks(bytes: &[u8]) {
    let Some((size, value)) = bytes.split_first() else { return };
    let mut joiner = Joiner::default();
    for (number, part) in (0..).zip(value.chunks(usize::from(*size).max(1))) {
        if !matches!(joiner.push(number, part), Ok(None)) {
            break;
        }
    }
    let Some(records) = chunk::split(b"key", value, usize::from(*size)) else { return };
    let (mut joiner, mut whole) = (Joiner::default(), None);
    for (row, part) in records {
        assert!(row.len() + part.len() <= usize::from(*size), "a record is too large");
        let (key, number) = chunk::split_row(&row).expect("a row was made here");
        assert!(key == b"key" && whole.is_none());
        whole = joiner.push(number, &part).expect("a chunk was made here");
    }
    assert!(whole.as_deref() == Some(value), "a value is not what it was");
}

/// One frame of each kind.
#[must_use]
pub fn frames() -> Vec<Vec<u8>> {
    let vote = Vote { term: 4, node: 2, committed: true };
    let id = LogId { term: 4, index: 9 };
    let append = || {
        let entries = entries(id).into();
        Append { vote, previous: Some(LogId { term: 3, index: 8 }), entries, committed: Some(id) }
    };
    let ballot = Ballot { vote, last: Some(id), transfer_from: Some(vote) };
    let propose = Lead::Propose { command: b"command".to_vec().into(), timeout_ms: 1_000 };
    let change = |change| Lead::Change { change, timeout_ms: 1_000 };
    let requests = [
        PeerRequest::Ping,
        PeerRequest::Vote(ballot.clone()),
        PeerRequest::PreVote(ballot),
        PeerRequest::Heartbeat(append()),
        PeerRequest::TakeOver { from: vote, to: 3, last: Some(id) },
        PeerRequest::Lead(propose),
        PeerRequest::Lead(Lead::Barrier { timeout_ms: 1_000 }),
        PeerRequest::Lead(change(MemberChange::AddLearner(member(3)))),
        PeerRequest::Lead(change(MemberChange::Transfer(3))),
        PeerRequest::Lead(change(MemberChange::Update(member(3)))),
        PeerRequest::Membership,
        PeerRequest::Stopping,
    ];
    let led = Led::Proposed { index: 9, bytes: b"reply".to_vec().into() };
    let replies = [
        PeerReply::Pong { at_ms: 1_795_186_800_000, is_replaying: false },
        PeerReply::Voted { vote, granted: true, last: Some(id) },
        PeerReply::Appended(Appended::Conflict { at: id, hint: Some(Hint(vec![id])) }),
        PeerReply::TakesOver(Err("no".into())),
        PeerReply::Led(Ok(led)),
        PeerReply::Led(Err(LeaderRejection::Unknown("lost".into()))),
        PeerReply::Failed("stopped".into()),
        PeerReply::NeededThrough(Some(9)),
        PeerReply::Membership { committed: Some(id), yours: true, leader: Some(member(2)) },
    ];
    let calls = requests.into_iter().map(|request| codec::encode(&PeerCall { id: 7, request }));
    let responses = replies.into_iter().map(|reply| codec::encode(&CallResponse { id: 7, reply }));
    let purpose = Purpose::Append;
    let others = [
        codec::encode(&Hello { protocol: PROTOCOL, from: 2, to: 3, purpose }),
        codec::encode(&Welcome::No("who are you".into())),
        codec::encode(&append()),
        codec::encode(&Appended::Matched(Some(id))),
        codec::encode(&Appended::HigherVote(vote)),
        codec::encode(&SnapshotChunk::Begin { vote, header: header(id) }),
        codec::encode(&SnapshotChunk::Bytes(b"piece".to_vec().into())),
        codec::encode(&SnapshotChunk::End { bytes: 5, crc: 1 }),
        codec::encode(&Install::Done { vote }),
        codec::encode(&Install::Failed("full".into())),
    ];
    calls.chain(responses).chain(others).collect()
}

/// One record of each kind, and a value in chunks.
#[must_use]
pub fn records() -> Vec<Vec<u8>> {
    let id = LogId { term: 4, index: 9 };
    let chunks = chunk::split(b"key", &[b'v'; 90], 50).unwrap_or_default();
    let chunks = chunks.into_iter().flat_map(|(_, part)| part);
    let vote = Vote { term: 4, node: 2, committed: true };
    let others = [
        codec::encode(&id),
        codec::encode(&vote),
        codec::encode(&header(id)),
        std::iter::once(43).chain(chunks).collect(),
    ];
    entries(id).iter().map(codec::encode).chain(others).collect()
}

fn member(id: u64) -> Member {
    let (peer, admin) = (format!("10.0.0.{id}:7700"), format!("https://10.0.0.{id}"));
    Member { id, region: "eu".into(), peer, admin }
}

fn joint() -> MembersForm {
    let voters = vec![BTreeSet::from([1, 2, 3]), BTreeSet::from([2, 3, 4])];
    MembersForm { voters, members: (1..=4).map(|id| (id, member(id))).collect::<BTreeMap<_, _>>() }
}

fn entries(first: LogId) -> [LogEntryForm; 3] {
    let command = PayloadForm::Command { at_ms: 1_000, bytes: b"command".to_vec().into() };
    let mut index = first.index;
    [PayloadForm::Blank, command, PayloadForm::Members(joint())].map(|payload| {
        let id = LogId { index, ..first };
        index += 1;
        LogEntryForm { id, payload }
    })
}

fn header(last: LogId) -> SnapshotHeader {
    let members = MembersAt { at: Some(LogId { term: 1, index: 3 }), members: joint() };
    SnapshotHeader { last: Some(last), members, at_ms: 1_000 }
}

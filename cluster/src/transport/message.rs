//! The messages between peers. Nodes of different releases refuse each other, so a release may change them. Only the
//! greeting keeps its layout: [`Hello`], [`Purpose`] and [`Welcome`].

use std::fmt;
use std::marker::PhantomData;

use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, ConflictHint, TransferLeaderRequest,
    VoteRequest, VoteResponse,
};
use serde::de::{self, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use crate::config::ENTRIES_MAX;
use crate::form::{Invalid, LogEntryForm, LogId, Vote};
use crate::machine::files::SnapshotHeader;
use crate::types::{Blob, Member, TypeConfig};

/// Names a release to its peers. It is the release's format, and was 2 up to release 0.5.
#[expect(clippy::as_conversions, reason = "`From` is not available in a constant")]
pub(crate) const PROTOCOL: u32 = formats::CURRENT as u32;

/// The most entries that a [`Hint`] may name. openraft names up to 8.
const HINT_IDS_MAX: u64 = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Purpose {
    /// Votes, heartbeats and clock readings, which are small and urgent.
    Control,
    /// Log entries in order, with many requests in flight.
    Append,
    /// One snapshot.
    Snapshot,
    /// Calls that only the leader can answer.
    Forward,
    /// The data beside the state, for a peer whose own is damaged.
    Repair,
}

/// The first frame of the node that opens the connection.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Hello {
    pub(crate) protocol: u32,
    pub(crate) from: u64,
    pub(crate) to: u64,
    pub(crate) purpose: Purpose,
}

/// The first frame of the node that accepts the connection.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Welcome {
    Yes,
    No(String),
}

/// Entries for a follower.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Append {
    pub(crate) vote: Vote,
    pub(crate) previous: Option<LogId>,
    #[serde(deserialize_with = "few::<_, _, ENTRIES_MAX>")]
    pub(crate) entries: Vec<LogEntryForm>,
    pub(crate) committed: Option<LogId>,
}

/// Reads at most `MAX` items. Without a limit, a frame could hold millions of empty ones.
fn few<'de, D: Deserializer<'de>, T: Deserialize<'de>, const MAX: u64>(
    from: D,
) -> Result<Vec<T>, D::Error> {
    struct Few<T, const MAX: u64>(PhantomData<T>);
    impl<'de, T: Deserialize<'de>, const MAX: u64> Visitor<'de> for Few<T, MAX> {
        type Value = Vec<T>;
        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(f, "up to {MAX} entries")
        }
        fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Vec<T>, A::Error> {
            let mut entries = Vec::new();
            for index in 0..=MAX {
                match items.next_element()? {
                    Some(entry) if index < MAX => entries.push(entry),
                    Some(_) => break,
                    None => return Ok(entries),
                }
            }
            Err(de::Error::invalid_length(entries.len(), &self))
        }
    }
    from.deserialize_seq(Few::<T, MAX>(PhantomData))
}

/// A follower's answer to [`Append`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Appended {
    Matched(Option<LogId>),
    Conflict { at: LogId, hint: Option<Hint> },
    HigherVote(Vote),
}

/// Some entries of a follower's log, which end with its last. They shorten the leader's search for the common part.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Hint(
    #[serde(deserialize_with = "few::<_, _, HINT_IDS_MAX>")] pub(crate) Vec<LogId>,
);

impl Hint {
    fn is_possible(&self) -> bool {
        self.0.iter().all(|id| id.is_possible())
            && self.0.is_sorted_by(|a, b| a.index < b.index && a.term <= b.term)
    }
}

/// A call on a control or forward connection. Answers carry the call's id and may arrive in any order.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct PeerCall {
    pub(crate) id: u64,
    pub(crate) request: PeerRequest,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct CallResponse {
    pub(crate) id: u64,
    pub(crate) reply: PeerReply,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Ballot {
    pub(crate) vote: Vote,
    pub(crate) last: Option<LogId>,
    /// The vote of the leader that has asked the candidate to take over.
    pub(crate) transfer_from: Option<Vote>,
}

impl Ballot {
    /// Returns true if node `from` can have sent this ballot for itself.
    pub(crate) fn is_of(&self, from: u64) -> bool {
        let last = self.last.is_none_or(LogId::is_possible);
        let transfer = self.transfer_from.is_none_or(Vote::is_possible);
        self.vote.node == from && self.vote.is_possible() && last && transfer
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum PeerRequest {
    Ping,
    Vote(Ballot),
    PreVote(Ballot),
    Heartbeat(Append),
    TakeOver {
        from: Vote,
        to: u64,
        last: Option<LogId>,
    },
    Lead(Lead),
    /// Asks whether the calling node belongs to the newest membership.
    Membership,
    /// The caller's keys, in exchange for the peer's.
    Keys(Blob),
    /// The caller drains its log, and then stops.
    Stopping,
}

/// A request that only the leader can carry out.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Lead {
    Propose { command: Blob, timeout_ms: u64 },
    Barrier { timeout_ms: u64 },
    Change { change: MemberChange, timeout_ms: u64 },
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum MemberChange {
    AddLearner(Member),
    Promote(u64),
    Demote(u64),
    Remove(u64),
    Transfer(u64),
    Update(Member),
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum PeerReply {
    Pong {
        at_ms: u64,
        is_replaying: bool,
    },
    Voted {
        vote: Vote,
        granted: bool,
        last: Option<LogId>,
    },
    Appended(Appended),
    TakesOver(Result<(), String>),
    Led(Result<Led, LeaderRejection>),
    /// The peer cannot answer, for instance because its Raft has stopped.
    Failed(String),
    /// The log position of the newest membership if it is committed, whether the calling node belongs to it, and the
    /// current leader.
    Membership {
        committed: Option<LogId>,
        yours: bool,
        leader: Option<Member>,
    },
    /// The peer's keys. It has kept the caller's.
    Keys(Blob),
    /// The last index of the peer's log, if it leads and needs the stopping caller to commit that.
    NeededThrough(Option<u64>),
}

/// The result of a request to the leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Led {
    Proposed { index: u64, bytes: Blob },
    Barrier { index: u64 },
    Changed,
}

/// Why the leader did not carry out a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum LeaderRejection {
    /// Certainly not done. Another node leads, or none does.
    NotLeader,
    /// Certainly not done.
    Unavailable(String),
    /// Certainly not done, because the request is invalid.
    Refused(String),
    /// Possibly done.
    Unknown(String),
}

/// Part of a snapshot in transfer.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum SnapshotChunk {
    Begin { vote: Vote, header: SnapshotHeader },
    Bytes(Blob),
    End { bytes: u64, crc: u32 },
}

/// The receiver's progress with a snapshot.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Install {
    /// The snapshot is being received or installed. Sent regularly, so that silence means that the connection is
    /// lost.
    Working,
    Done {
        vote: Vote,
    },
    Failed(String),
}

impl From<AppendEntriesRequest<TypeConfig>> for Append {
    fn from(request: AppendEntriesRequest<TypeConfig>) -> Self {
        Self {
            vote: request.vote.into(),
            previous: request.prev_log_id.map(Into::into),
            entries: request.entries.into_iter().map(Into::into).collect(),
            committed: request.leader_commit.map(Into::into),
        }
    }
}

impl Append {
    /// Returns true if a leader can have sent this: the entries follow on each other, and nothing is later than the
    /// leader's vote. Raft assumes this without a check, and ends the node if it is not so.
    fn is_sound(&self) -> bool {
        let term = self.vote.term;
        let possible = |id: &LogId| id.term <= term && id.is_possible();
        let mut before = self.previous;
        let follows = self.entries.iter().all(|entry| {
            let (index, min) = before.map_or((0, 0), |id| (id.index + 1, id.term));
            before = Some(entry.id);
            possible(&entry.id) && entry.id.index == index && entry.id.term >= min
        });
        let ends = [self.previous, self.committed];
        self.vote.committed
            && self.vote.is_possible()
            && ends.iter().flatten().all(possible)
            && follows
    }

    pub(crate) fn into_raft(self) -> Result<AppendEntriesRequest<TypeConfig>, Invalid> {
        if !self.is_sound() {
            return Err(Invalid("entries that no leader can have sent".to_owned()));
        }
        let entries =
            self.entries.into_iter().map(LogEntryForm::into_raft).collect::<Result<_, _>>()?;
        Ok(AppendEntriesRequest {
            vote: self.vote.into(),
            prev_log_id: self.previous.map(Into::into),
            entries,
            leader_commit: self.committed.map(Into::into),
        })
    }

    /// The last entry that a follower has after it has accepted these entries.
    pub(crate) fn last(&self) -> Option<LogId> {
        self.entries.last().map(|entry| entry.id).or(self.previous)
    }
}

impl Appended {
    /// Returns true if this can be the answer to a request with entries from `previous` to `last`. A follower accepts
    /// all entries or none, and reports a conflict only at `previous`.
    pub(crate) fn is_response_to(&self, previous: Option<LogId>, last: Option<LogId>) -> bool {
        match self {
            Self::Matched(matched) => *matched == last,
            Self::Conflict { at, hint } => {
                Some(*at) == previous && hint.as_ref().is_none_or(Hint::is_possible)
            }
            Self::HigherVote(vote) => vote.is_possible(),
        }
    }
}

impl From<AppendResult<TypeConfig>> for Appended {
    fn from(result: AppendResult<TypeConfig>) -> Self {
        match result {
            Ok(matched) => Self::Matched(matched.map(Into::into)),
            Err(AppendError::Conflict { log_id, hint }) => Self::Conflict {
                at: log_id.into(),
                hint: hint.map(|hint| Hint(hint.log_ids.into_iter().map(Into::into).collect())),
            },
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote.into()),
        }
    }
}

impl From<Appended> for AppendResult<TypeConfig> {
    fn from(appended: Appended) -> Self {
        match appended {
            Appended::Matched(matched) => Ok(matched.map(Into::into)),
            Appended::Conflict { at, hint } => Err(AppendError::Conflict {
                log_id: at.into(),
                hint: hint
                    .map(|Hint(ids)| ConflictHint::new(ids.into_iter().map(Into::into).collect())),
            }),
            Appended::HigherVote(vote) => Err(AppendError::HigherVote(vote.into())),
        }
    }
}

impl From<VoteRequest<TypeConfig>> for Ballot {
    fn from(request: VoteRequest<TypeConfig>) -> Self {
        Self {
            vote: request.vote.into(),
            last: request.last_log_id.map(Into::into),
            transfer_from: request.leadership_transfer_from.map(Into::into),
        }
    }
}

impl From<Ballot> for VoteRequest<TypeConfig> {
    fn from(ballot: Ballot) -> Self {
        Self {
            vote: ballot.vote.into(),
            last_log_id: ballot.last.map(Into::into),
            leadership_transfer_from: ballot.transfer_from.map(Into::into),
        }
    }
}

impl From<VoteResponse<TypeConfig>> for PeerReply {
    fn from(response: VoteResponse<TypeConfig>) -> Self {
        Self::Voted {
            vote: response.vote.into(),
            granted: response.vote_granted,
            last: response.last_log_id.map(Into::into),
        }
    }
}

impl From<TransferLeaderRequest<TypeConfig>> for PeerRequest {
    fn from(request: TransferLeaderRequest<TypeConfig>) -> Self {
        Self::TakeOver {
            from: (*request.from_leader()).into(),
            to: *request.to_node_id(),
            last: request.last_log_id().copied().map(Into::into),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::{decode, encode};

    // A node of another release must be able to read why it is refused.
    #[test]
    fn the_greeting_keeps_its_layout() {
        let hello = Hello { protocol: PROTOCOL, from: 2, to: 3, purpose: Purpose::Forward };
        assert_eq!(encode(&hello), [6, 6, 2, 3, 3]);
        assert_eq!(encode(&Welcome::No("x".to_owned())), [6, 1, 1, b'x']);
    }

    // Without the leader's vote, voters refuse its heir until their leases end. Without the hint, a leader needs many
    // round trips to find where a follower's log ends.
    #[test]
    fn a_handover_and_a_hint_reach_the_peer() {
        let leader = Vote { term: 4, node: 2, committed: true };
        let id = |index| LogId { term: 4, index }.into();
        let request = VoteRequest::<TypeConfig> {
            vote: Vote { term: 5, node: 3, committed: false }.into(),
            last_log_id: Some(id(9)),
            leadership_transfer_from: Some(leader.into()),
        };
        let ballot: Ballot = decode(&encode(&Ballot::from(request.clone()))).unwrap();
        assert_eq!(VoteRequest::from(ballot), request);

        let conflict =
            |ids| Err(AppendError::Conflict { log_id: id(99), hint: Some(ConflictHint::new(ids)) });
        let received = |ids| decode::<Appended>(&encode(&Appended::from(conflict(ids))));
        assert_eq!(
            AppendResult::from(received(vec![id(3), id(7)]).unwrap()),
            conflict(vec![id(3), id(7)])
        );
        let previous = Some(LogId { term: 4, index: 99 });
        assert!(received(vec![id(3), id(7)]).unwrap().is_response_to(previous, previous));
        assert!(!received(vec![id(7), id(3)]).unwrap().is_response_to(previous, previous));
        assert!(!received(vec![id(u64::MAX)]).unwrap().is_response_to(previous, previous));
        assert!(received((0..=HINT_IDS_MAX).map(id).collect()).is_err());
    }
}

//! The structs in which Raft's own data is written to disk and sent to peers.
//!
//! They are defined here, so that a cluster's files do not depend on how a release of openraft lays out its structs.
//! A new field or variant needs a mark of its format: see [`formats`].

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::types::{self, Blob, Member, Membership, StampedCommand, StoredMembership};

/// The position of an entry in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct LogId {
    pub(crate) term: u64,
    pub(crate) index: u64,
}

/// No real term or index exceeds this: at a million a second it would take a hundred thousand years. So arithmetic on
/// values up to this bound does not overflow.
const POSSIBLE_MAX: u64 = 1 << 62;

impl LogId {
    /// Returns true if a real log can reach this position.
    pub(crate) const fn is_possible(self) -> bool {
        self.term <= POSSIBLE_MAX && self.index <= POSSIBLE_MAX
    }
}

impl From<types::LogId> for LogId {
    fn from(id: types::LogId) -> Self {
        Self { term: id.leader_id.term, index: id.index }
    }
}

impl From<LogId> for types::LogId {
    fn from(id: LogId) -> Self {
        Self::new(id.term.into(), id.index)
    }
}

/// The node that this node votes for or follows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Vote {
    pub(crate) term: u64,
    pub(crate) node: u64,
    pub(crate) committed: bool,
}

impl Vote {
    /// Returns true if real elections can reach this term.
    pub(crate) const fn is_possible(self) -> bool {
        self.term <= POSSIBLE_MAX
    }
}

impl From<types::Vote> for Vote {
    fn from(vote: types::Vote) -> Self {
        Self {
            term: vote.leader_id.term,
            node: vote.leader_id.voted_for,
            committed: vote.committed,
        }
    }
}

impl From<Vote> for types::Vote {
    fn from(vote: Vote) -> Self {
        if vote.committed {
            Self::new_committed(vote.term, vote.node)
        } else {
            Self::new(vote.term, vote.node)
        }
    }
}

/// One entry of the log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogEntryForm {
    pub(crate) id: LogId,
    pub(crate) payload: PayloadForm,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum PayloadForm {
    Blank,
    Command { at_ms: u64, bytes: Blob },
    Members(MembersForm),
}

impl From<types::Entry> for LogEntryForm {
    fn from(entry: types::Entry) -> Self {
        let payload = match entry.payload {
            types::Payload::Blank => PayloadForm::Blank,
            types::Payload::Normal(StampedCommand { at_ms, bytes }) => {
                PayloadForm::Command { at_ms, bytes }
            }
            types::Payload::Membership(membership) => PayloadForm::Members(membership.into()),
        };
        Self { id: entry.log_id.into(), payload }
    }
}

impl LogEntryForm {
    /// Converts the entry to openraft's type. This is not a `TryFrom` because the compiler finds that ambiguous here.
    pub(crate) fn into_raft(self) -> Result<types::Entry, Invalid> {
        let payload = match self.payload {
            PayloadForm::Blank => types::Payload::Blank,
            PayloadForm::Command { at_ms, bytes } => {
                types::Payload::Normal(StampedCommand { at_ms, bytes })
            }
            PayloadForm::Members(members) => types::Payload::Membership(members.try_into()?),
        };
        Ok(types::Entry { log_id: self.id.into(), payload })
    }
}

/// The members of the cluster, and which of them vote. There is one set of voters, or two during a change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MembersForm {
    pub(crate) voters: Vec<BTreeSet<u64>>,
    pub(crate) members: BTreeMap<u64, Member>,
}

impl From<Membership> for MembersForm {
    fn from(membership: Membership) -> Self {
        Self {
            voters: membership.get_joint_config().clone(),
            members: membership.nodes().map(|(id, member)| (*id, member.clone())).collect(),
        }
    }
}

impl TryFrom<MembersForm> for Membership {
    type Error = Invalid;

    fn try_from(members: MembersForm) -> Result<Self, Invalid> {
        Self::new(members.voters, members.members)
            .map_err(|error| Invalid(format!("an impossible membership: {error}")))
    }
}

/// A membership, and the log entry that set it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MembersAt {
    pub(crate) at: Option<LogId>,
    pub(crate) members: MembersForm,
}

impl From<StoredMembership> for MembersAt {
    fn from(stored: StoredMembership) -> Self {
        Self { at: stored.log_id().map(Into::into), members: stored.membership().clone().into() }
    }
}

impl TryFrom<MembersAt> for StoredMembership {
    type Error = Invalid;

    fn try_from(stored: MembersAt) -> Result<Self, Invalid> {
        Ok(Self::new(stored.at.map(Into::into), stored.members.try_into()?))
    }
}

/// A value that no cluster can have, for instance a voter that is not a member.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Invalid(pub(crate) String);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec;

    fn member(id: u64) -> Member {
        let peer = format!("10.0.0.{id}:7700");
        Member { id, region: "eu".to_owned(), peer, admin: String::new() }
    }

    // Every later release must read what the first release wrote, byte for byte. Only the format byte changed.
    #[test]
    fn golden_bytes_of_an_entry_do_not_change() {
        let id = LogId { term: 3, index: 300 };
        let payload = PayloadForm::Command { at_ms: 1_000, bytes: b"ab".to_vec().into() };
        let bytes = codec::encode(&LogEntryForm { id, payload });
        assert_eq!(bytes, [codec::FORMAT, 3, 251, 44, 1, 1, 251, 232, 3, 2, 97, 98]);
        let bytes = codec::encode(&Vote { term: 7, node: 2, committed: true });
        assert_eq!(bytes, [codec::FORMAT, 7, 2, 1]);
        assert_eq!(codec::decode::<Vote>(&[1, 7, 2, 1]).unwrap().term, 7);
        let members = MembersForm {
            voters: vec![BTreeSet::from([1])],
            members: BTreeMap::from([(1, member(1))]),
        };
        let bytes = codec::encode(&LogEntryForm { id, payload: PayloadForm::Members(members) });
        let mut golden = vec![codec::FORMAT, 3, 251, 44, 1, 2, 1, 1, 1, 1, 1, 1, 2];
        golden.extend_from_slice(b"eu");
        golden.push(13);
        golden.extend_from_slice(b"10.0.0.1:7700");
        golden.push(0);
        assert_eq!(bytes, golden);
    }

    // If votes were counted among nodes that are not members, an election could never be won, or always.
    #[test]
    fn an_impossible_membership_is_refused() {
        let members = MembersForm { voters: vec![BTreeSet::from([1])], members: BTreeMap::new() };
        assert!(Membership::try_from(members).is_err());
    }

    // If a membership lost a learner or the second of its two voter sets on its way through the log, a minority could
    // decide.
    #[test]
    fn a_membership_in_change_survives_the_round_trip() {
        let voters = vec![BTreeSet::from([1, 2, 3]), BTreeSet::from([2, 3, 4])];
        let members = MembersForm { voters, members: (1..=5).map(|id| (id, member(id))).collect() };
        let stored = MembersAt { at: Some(LogId { term: 1, index: 9 }), members };
        let through: StoredMembership = stored.clone().try_into().unwrap();
        assert_eq!(MembersAt::from(through), stored);
    }
}

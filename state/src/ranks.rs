//! An index of sets, which lists the members of each by their [ranks](crate::buckets::Buckets::ranked).
//!
//! An entry takes 16 bytes. Entries lie in sorted chunks, because the nodes of a tree would be a third empty.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::buckets::make_room;

/// A chunk with so many entries is split.
const CHUNK_ENTRIES_MAX: usize = 128;

/// One member of one set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Member {
    /// The hash of the set.
    pub(crate) set: u64,
    pub(crate) rank: u64,
}

/// The chunks, each under the least entry that it may have.
#[derive(Clone, Debug, Default)]
pub(crate) struct RankIndex(BTreeMap<Member, Vec<Member>>);

impl RankIndex {
    /// The ranks in a set, in ascending order, after a rank.
    pub(crate) fn ranks(&self, set: u64, after: Option<u64>) -> impl Iterator<Item = u64> {
        let from = Member { set, rank: after.unwrap_or(0) };
        let first = self.0.range(..=from).next_back().into_iter().flat_map(move |(_, chunk)| {
            chunk.iter().skip(chunk.partition_point(|known| *known < from))
        });
        // Most sets end in their first chunk, and need no second search.
        let later = core::iter::once(from).flat_map(|from| {
            self.0.range(from..).filter(move |(least, _)| **least > from).flat_map(|(_, of)| of)
        });
        let members = first.chain(later).take_while(move |member| member.set == set);
        members.map(|member| member.rank).filter(move |rank| Some(*rank) != after)
    }

    pub(crate) fn insert(&mut self, member: Member) {
        let Some((_, chunk)) = self.0.range_mut(..=member).next_back() else {
            self.0.insert(Member::default(), alloc::vec![member]);
            return;
        };
        let Err(at) = chunk.binary_search(&member) else { return };
        make_room(chunk);
        chunk.insert(at, member);
        if let Some(&middle) = chunk.get(CHUNK_ENTRIES_MAX / 2)
            && chunk.len() >= CHUNK_ENTRIES_MAX
        {
            // The allocator would leave a block that is halved in place.
            let (lower, upper) = chunk.split_at(CHUNK_ENTRIES_MAX / 2);
            let upper = upper.to_vec();
            *chunk = lower.to_vec();
            self.0.insert(middle, upper);
        }
    }

    pub(crate) fn remove(&mut self, member: Member) {
        let Some((&least, chunk)) = self.0.range_mut(..=member).next_back() else { return };
        let Ok(at) = chunk.binary_search(&member) else { return };
        chunk.remove(at);
        if chunk.is_empty() {
            self.0.remove(&least);
        } else if chunk.len() < chunk.capacity() / 2 {
            chunk.shrink_to_fit();
        }
    }
}

impl FromIterator<Member> for RankIndex {
    fn from_iter<I: IntoIterator<Item = Member>>(members: I) -> Self {
        let mut members: Vec<_> = members.into_iter().collect();
        members.sort_unstable();
        members.dedup();
        let chunks = members.chunks(CHUNK_ENTRIES_MAX * 3 / 4);
        Self(chunks.filter_map(|chunk| Some((*chunk.first()?, chunk.to_vec()))).collect())
    }
}

impl PartialEq for RankIndex {
    fn eq(&self, other: &Self) -> bool {
        self.0.values().flatten().eq(other.0.values().flatten())
    }
}

impl Eq for RankIndex {}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn member() -> impl Strategy<Value = Member> {
        (0..3_u64, 0..300_u64).prop_map(|(set, rank)| Member { set, rank })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        // An order that the index misses keeps its units off sale, unseen.
        #[test]
        fn it_lists_what_a_set_would(
            first in vec(member(), 0..400),
            steps in vec((member(), 1..200_u64, any::<bool>()), 0..30),
        ) {
            let mut index: RankIndex = first.iter().copied().collect();
            let mut wanted: BTreeSet<Member> = first.into_iter().collect();
            for (Member { set, rank }, count, adds) in steps {
                for member in (rank..rank + count).map(|rank| Member { set, rank }) {
                    if adds {
                        index.insert(member);
                        wanted.insert(member);
                    } else {
                        index.remove(member);
                        wanted.remove(&member);
                    }
                }
                for after in [None, Some(0), Some(rank), Some(rank + count / 2)] {
                    let listed = wanted.iter().filter(|of| of.set == set && Some(of.rank) > after);
                    prop_assert!(index.ranks(set, after).eq(listed.map(|of| of.rank)));
                }
            }
            prop_assert_eq!(index, wanted.into_iter().collect());
        }
    }
}

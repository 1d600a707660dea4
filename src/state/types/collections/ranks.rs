//! An index of sets, which lists the members of each by their [ranks](crate::collections::buckets::Buckets::ranked).
//!
//! A member takes 8 bytes, and a set 9. They lie in sorted chunks, because the nodes of a tree would be a third empty.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::Range;

use crate::collections::buckets::make_room;

/// A chunk with so many members is split.
const CHUNK_MEMBERS_MAX: usize = 240;
// A chunk stores and adds the sizes of its sets as `u8`.
const _: () = assert!(CHUNK_MEMBERS_MAX < 256);

/// One member of one set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Member {
    /// The hash of the set.
    pub set: u64,
    /// Its position within the set.
    pub rank: u64,
}

/// The chunks, each under the least member that it may have.
#[derive(Clone, Debug, Default)]
pub struct RankIndex(BTreeMap<Member, Chunk>);

/// Members in ascending order, with each set stored once.
#[derive(Clone, Debug, Default)]
struct Chunk {
    sets: Vec<u64>,
    /// The number of ranks in each set.
    counts: Vec<u8>,
    ranks: Vec<u64>,
}

/// The position of a set in a chunk. For a missing set, it is the position at which to insert it.
struct SetPosition {
    index: usize,
    ranks: Range<usize>,
}

impl Chunk {
    /// A chunk of sorted members, with no spare room.
    fn of(members: &[Member]) -> Self {
        let runs: Vec<_> = members.chunk_by(|one, other| one.set == other.set).collect();
        let count = |run: &&[Member]| u8::try_from(run.len()).expect("chunks are small");
        Self {
            sets: runs.iter().map(|run| run.first().map_or(0, |member| member.set)).collect(),
            counts: runs.iter().map(count).collect(),
            ranks: members.iter().map(|member| member.rank).collect(),
        }
    }

    fn members(&self) -> impl Iterator<Item = Member> {
        let runs = self.sets.iter().zip(&self.counts);
        let sets = runs.flat_map(|(set, count)| core::iter::repeat_n(*set, usize::from(*count)));
        sets.zip(&self.ranks).map(|(set, &rank)| Member { set, rank })
    }

    fn position(&self, set: u64) -> SetPosition {
        let index = self.sets.partition_point(|candidate| *candidate < set);
        let start =
            self.counts.iter().take(index).fold(0, |sum: u8, count| sum.wrapping_add(*count));
        let count = if self.sets.get(index) == Some(&set) { self.counts.get(index) } else { None };
        let (start, count) = (usize::from(start), count.map_or(0, |count| usize::from(*count)));
        SetPosition { index, ranks: start..start + count }
    }

    fn ranks(&self, position: &SetPosition) -> &[u64] {
        self.ranks.get(position.ranks.clone()).unwrap_or_default()
    }

    fn insert(&mut self, Member { set, rank }: Member) {
        let position = self.position(set);
        let Err(at) = self.ranks(&position).binary_search(&rank) else { return };
        make_room(&mut self.ranks);
        self.ranks.insert(position.ranks.start + at, rank);
        if position.ranks.is_empty() {
            make_room(&mut self.sets);
            make_room(&mut self.counts);
            self.sets.insert(position.index, set);
            self.counts.insert(position.index, 1);
        } else if let Some(count) = self.counts.get_mut(position.index) {
            *count += 1;
        }
    }

    fn remove(&mut self, Member { set, rank }: Member) {
        let position = self.position(set);
        let Ok(at) = self.ranks(&position).binary_search(&rank) else { return };
        self.ranks.remove(position.ranks.start + at);
        if position.ranks.len() == 1 {
            self.sets.remove(position.index);
            self.counts.remove(position.index);
        } else if let Some(count) = self.counts.get_mut(position.index) {
            *count -= 1;
        }
        if self.ranks.len() < self.ranks.capacity() / 2 {
            *self = Self::of(&self.members().collect::<Vec<_>>());
        }
    }
}

impl RankIndex {
    /// The ranks in a set, in ascending order, after a rank.
    pub fn ranks(&self, set: u64, after: Option<u64>) -> impl Iterator<Item = u64> {
        let from = Member { set, rank: after.unwrap_or(0) };
        let first = self.0.range(..=from).next_back();
        // Most sets end in their first chunk, and need no second search.
        let goes_on = first.is_none_or(|(_, chunk)| chunk.sets.last() <= Some(&set));
        let later = goes_on.then(|| self.0.range(from..=Member { set, rank: u64::MAX }));
        let later = later.into_iter().flatten().filter(move |(min, _)| **min > from);
        let ranks = first
            .into_iter()
            .chain(later)
            .flat_map(move |(_, chunk)| chunk.ranks(&chunk.position(set)));
        ranks.copied().skip_while(move |rank| Some(*rank) <= after)
    }

    pub fn insert(&mut self, member: Member) {
        let Some((_, chunk)) = self.0.range_mut(..=member).next_back() else {
            self.0.insert(Member::default(), Chunk::of(&[member]));
            return;
        };
        chunk.insert(member);
        if chunk.ranks.len() >= CHUNK_MEMBERS_MAX {
            // Both halves are copied: the allocator would leave a block that is halved in place.
            let members: Vec<_> = chunk.members().collect();
            let (lower, upper) = members.split_at(CHUNK_MEMBERS_MAX / 2);
            *chunk = Chunk::of(lower);
            self.0.extend(upper.first().map(|min| (*min, Chunk::of(upper))));
        }
    }

    /// Removes a member from its set, if it is there.
    pub fn remove(&mut self, member: Member) {
        let Some((&min, chunk)) = self.0.range_mut(..=member).next_back() else { return };
        chunk.remove(member);
        if chunk.ranks.is_empty() {
            self.0.remove(&min);
        }
    }
}

impl FromIterator<Member> for RankIndex {
    fn from_iter<I: IntoIterator<Item = Member>>(members: I) -> Self {
        let mut members: Vec<_> = members.into_iter().collect();
        members.sort_unstable();
        members.dedup();
        let chunks = members.chunks(CHUNK_MEMBERS_MAX * 3 / 4);
        Self(chunks.filter_map(|chunk| Some((*chunk.first()?, Chunk::of(chunk)))).collect())
    }
}

impl PartialEq for RankIndex {
    fn eq(&self, other: &Self) -> bool {
        self.0.values().flat_map(Chunk::members).eq(other.0.values().flat_map(Chunk::members))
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
        // A few large sets, and many small ones.
        (prop_oneof![0..3_u64, 0..200_u64], 0..300_u64).prop_map(|(set, rank)| Member { set, rank })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        // An order that the index misses keeps its units off sale, unseen.
        #[test]
        fn it_lists_what_a_set_would(
            first in vec(member(), 0..1_000),
            steps in vec((member(), 1..400_u64, any::<bool>()), 0..30),
        ) {
            let mut index: RankIndex = first.iter().copied().collect();
            let mut wanted: BTreeSet<Member> = first.into_iter().collect();
            for (Member { set, rank }, count, adds) in steps {
                // Half of the steps begin at rank 0, so that removals can empty a small set.
                let rank = if count % 2 == 0 { 0 } else { rank };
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

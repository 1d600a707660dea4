//! Decides whether the operations that clients saw could have happened one after the other.
//!
//! The search is that of Wing and Gong ("Testing and Verifying Concurrent Objects", 1993), with the memory of Lowe's
//! version. It is enough to remember which operations were placed, as the state follows from them.

use std::collections::HashSet;

/// The operation of a client, and what it saw.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seen {
    /// These units were held.
    Held(i64),
    /// A request for so many units was refused.
    Refused(i64),
    /// These units were released.
    LetGo(i64),
    /// So many units were available.
    Available(i64),
}

/// One operation. It happened at some moment between `from` and `to`.
#[derive(Clone, Copy, Debug)]
pub struct Operation {
    /// The moment before the request was sent.
    pub from: u64,
    /// The moment after the answer arrived.
    pub to: u64,
    /// What the answer said.
    pub seen: Seen,
}

impl Seen {
    /// The available units after this operation, or `None` if it is impossible with so many before.
    fn after(self, available: i64) -> Option<i64> {
        match self {
            Self::Held(units) if units <= available => Some(available - units),
            Self::Refused(units) if units > available => Some(available),
            Self::LetGo(units) => Some(available + units),
            Self::Available(units) if units == available => Some(available),
            _ => None,
        }
    }
}

/// An order of all operations that respects their times and explains what was seen, or `None` if there is none.
pub fn explain(operations: &[Operation], available: i64) -> Option<Vec<usize>> {
    let mut search =
        Search { operations, placed: vec![false; operations.len()], seen: HashSet::new() };
    let mut order = Vec::new();
    search.place(available, &mut order).then_some(order)
}

struct Search<'a> {
    operations: &'a [Operation],
    placed: Vec<bool>,
    seen: HashSet<Vec<bool>>,
}

impl Search<'_> {
    fn place(&mut self, available: i64, order: &mut Vec<usize>) -> bool {
        if order.len() == self.operations.len() {
            return true;
        }
        if !self.seen.insert(self.placed.clone()) {
            return false;
        }
        let left = |(n, _): &(usize, &Operation)| !self.placed[*n];
        let all = self.operations.iter().enumerate();
        // An operation that begins after another has ended also comes after it.
        let first_end = all.clone().filter(left).map(|(_, op)| op.to).min().unwrap_or(u64::MAX);
        let next: Vec<usize> =
            all.filter(left).filter(|(_, op)| op.from <= first_end).map(|(n, _)| n).collect();
        for n in next {
            let Some(after) = self.operations[n].seen.after(available) else { continue };
            self.placed[n] = true;
            order.push(n);
            if self.place(after, order) {
                return true;
            }
            order.pop();
            self.placed[n] = false;
        }
        false
    }
}

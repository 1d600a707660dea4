//! Origin sequences: a segment that is proposed twice applies once, at no cost per delivery.
//!
//! A *segment* is a batch of *deliveries* (webhooks or polled records) from a node's durable
//! *inbox*, its *origin*. An inbox has two *lanes*, numbered separately, so that sales can overtake
//! other events.
//!
//! An inbox numbers its segments from 1 within one process start (an *incarnation*, a random number that is never
//! persisted). Only the successor of the last applied number is applied. After a change of leader, a later segment can
//! be committed before an earlier one. If any higher number were applied, the earlier segment would be lost. So a gap
//! is refused, and the origin proposes again from there.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::{NodeId, limits};

pub use queue::lane::Lane;

/// The inbox that numbered a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Origin {
    pub node: NodeId,
    /// A random number, drawn at each process start.
    pub incarnation: u64,
}

/// The last applied number of each lane.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sequences {
    urgent: u64,
    normal: u64,
}

impl Sequences {
    /// The last applied number of a lane; 0 before the first.
    #[must_use]
    pub const fn last(&self, lane: Lane) -> u64 {
        match lane {
            Lane::Urgent => self.urgent,
            Lane::Normal => self.normal,
        }
    }
}

/// The verdict of the sequence rule on a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SequenceVerdict {
    /// It is the next one.
    Next,
    /// It was applied before.
    Past,
    /// A segment before it is missing; this number comes next.
    Gap(u64),
}

/// The sequences of all nodes, with the latest incarnations of each.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origins(BTreeMap<NodeId, Vec<(u64, Sequences)>>);

impl Origins {
    /// The highest id of a node that has ever handed in a delivery.
    #[must_use]
    pub fn highest_node(&self) -> Option<NodeId> {
        self.0.keys().next_back().copied()
    }

    /// The last applied number of a lane of an origin.
    #[must_use]
    pub fn last(&self, origin: Origin, lane: Lane) -> u64 {
        let incarnations = self.0.get(&origin.node).map_or(&[][..], Vec::as_slice);
        let found = incarnations.iter().find(|(incarnation, _)| *incarnation == origin.incarnation);
        found.map_or(0, |(_, sequences)| sequences.last(lane))
    }

    /// Checks the number of a segment. If it is the next one, records it as applied.
    pub fn take(&mut self, origin: Origin, lane: Lane, sequence: u64) -> SequenceVerdict {
        let last = self.last(origin, lane);
        if sequence <= last {
            return SequenceVerdict::Past;
        }
        if sequence != last + 1 {
            return SequenceVerdict::Gap(last + 1);
        }
        let incarnations = self.0.entry(origin.node).or_default();
        let position =
            incarnations.iter().position(|(candidate, _)| *candidate == origin.incarnation);
        let sequences = if let Some((_, sequences)) =
            position.and_then(|position| incarnations.get_mut(position))
        {
            sequences
        } else {
            if incarnations.len() >= limits::INCARNATIONS_MAX {
                incarnations.remove(0);
            }
            incarnations.push((origin.incarnation, Sequences::default()));
            let Some((_, sequences)) = incarnations.last_mut() else {
                return SequenceVerdict::Past;
            };
            sequences
        };
        match lane {
            Lane::Urgent => sequences.urgent = sequence,
            Lane::Normal => sequences.normal = sequence,
        }
        SequenceVerdict::Next
    }
}

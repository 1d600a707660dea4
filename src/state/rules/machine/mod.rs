//! The rules that span all areas, and those about the cluster itself.
//!
//! | module | holds |
//! | --- | --- |
//! | `steps` | the timers and derived updates around each command |
//! | `load` | derives the indexes from a snapshot |
//! | `tables`, `summaries` | how full the tables are, and what remains of evicted entries |
//! | `restore` | the changes that a restore from a backup makes |
//! | `identity` | the id of the cluster, and the mark of a copy |
//! | `trust` | invitations, removed nodes, and the rotation of keys |
//! | `invariant` | the invariants, as functions |

pub mod identity;
pub mod invariant;
mod load;
mod owned;
pub mod restore;
mod steps;
pub mod summaries;
pub mod tables;
pub mod trust;

use alloc::collections::BTreeMap;

use crate::command::CheckReport;
use crate::engine::Engine;
use crate::{NodeId, Reply, Stamp, limits};

pub use records::machine::versions;

pub use crate::engine::{Work, chunks, data};
pub use records::machine::answers;

impl Engine {
    /// Starts a checkpoint, for which every node reports on its replica. Only the last few checkpoints are kept.
    pub fn checkpoint(&mut self, stamp: Stamp) -> Reply {
        let checkpoints = self.data.checkpoints_mut();
        checkpoints.insert(stamp.index, BTreeMap::new());
        while checkpoints.len() > limits::CHECKPOINTS_MAX {
            checkpoints.pop_first();
        }
        Reply::Checkpoint { index: stamp.index }
    }

    /// Stores a node's report on a checkpoint. Only its first report counts.
    pub fn report(&mut self, checkpoint: u64, node: NodeId, report: CheckReport) -> Reply {
        match self.data.checkpoints_mut().get_mut(&checkpoint) {
            Some(reports) if reports.len() < limits::REPORTS_MAX => {
                reports.entry(node).or_insert(report);
                Reply::Done
            }
            _ => Reply::Rejected("nobody waits for this report".into()),
        }
    }
}

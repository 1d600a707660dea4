//! The identity of an ERP's database, and the progress of a resync after its restore.
//!
//! An ERP that was restored from a backup lacks records, and reuses their ids. *Marks* of its
//! newest records detect that. A *resync* then reads the known orders again, recreates lost
//! *deliveries* (delivery orders), and takes the ERP's quantities as a new *opening count* of the
//! ledger. An *image* is a reported state of an order's lines.

use alloc::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use types::erp::{DatabaseStage, RecordMarks};
use types::order::{LineImage, OrderTraits};

use crate::Millis;
use crate::erp::ErpChannel;
use crate::order::Order;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErpDatabase {
    /// The records by which a restore is noticed.
    pub marks: RecordMarks,
    /// When the last resync was requested; 0 without one. Its count includes all earlier movements, and the ids of later
    /// ones count as new.
    pub resynced: Millis,
    pub stage: DatabaseStage,
}

impl ErpDatabase {
    /// Returns true while a resync reads orders or makes deliveries.
    #[must_use]
    pub const fn is_resyncing(&self) -> bool {
        matches!(self.stage, DatabaseStage::Orders | DatabaseStage::Deliveries)
    }

    /// Returns true if its changes may be reported.
    #[must_use]
    pub const fn is_followed(&self) -> bool {
        matches!(self.stage, DatabaseStage::Intact | DatabaseStage::Counted(_))
    }
}

impl ErpChannel {
    /// Returns true if the opening count also takes the stock that was counted before.
    #[must_use]
    pub fn counts_all(&self) -> bool {
        self.opening.is_some_and(|at| self.database.stage == DatabaseStage::Counted(at))
    }
}

impl Order {
    /// Returns true if an ERP's image matches the stored order: it is no newer, and has the same goods, locations and
    /// shipments.
    #[must_use]
    pub fn agrees_with(&self, version: u64, lines: &[LineImage], traits: &OrderTraits) -> bool {
        let Some(erp) = &traits.erp else { return false };
        let current = self.lines.iter().filter(|(_, line)| line.version >= self.complete_version);
        let goods = current.map(|(id, line)| (id, &line.listing, line.quantity));
        let removals = self.lines.values().flat_map(|line| &line.removals);
        let moves = erp.moves.iter().map(|moved| (&moved.id, moved.quantity));
        version <= self.version()
            && goods.collect::<BTreeSet<_>>()
                == lines.iter().map(|line| (&line.id, &line.listing, line.quantity)).collect()
            && removals.map(|(id, (_, units))| (id, *units)).collect::<BTreeSet<_>>()
                == moves.collect()
            && erp.locations.iter().all(|location| {
                self.lines
                    .get(&location.line)
                    .is_some_and(|line| line.location == location.location)
            })
    }
}

//! Breaks down the units that an ERP blocks in a level (a SKU at a location), and computes the
//! level's incoming units from the ERP's.
//!
//! Units are *blocked* if the ERP does not report them as free, although no order in the ledger
//! commits them. They count as reserved, so no channel offers them.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use types::erp::FreeStock;

use crate::Amount;
use crate::ledger::{ErpLevel, Level};
use crate::limits::LEVEL_MAX;

/// The reason for blocked units.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlockReason<'a> {
    /// They are reserved for this document, or promised to it.
    Reserved(&'a str),
    /// Their lots are expired.
    Expired,
    /// See [`FreeStock::other`].
    Other,
    /// The product is archived.
    Archived,
    /// The ERP has fewer units, or an order that the ledger does not count.
    Unexplained,
}

impl ErpLevel {
    /// Units that are blocked for an unknown reason.
    #[must_use]
    pub fn unexplained(&self) -> i64 {
        let explained = self.free.taken() + self.free.archived + self.free.promised_units();
        (self.blocked - explained).floor().max(0)
    }

    /// Adds the level of a SKU that is merged into this one.
    pub fn add(&mut self, more: &Self) {
        self.free.add(&more.free);
        self.blocked += more.blocked;
    }
}

impl Level {
    /// The part of its reserved units that an ERP does not report as free.
    #[must_use]
    pub fn blocked(&self) -> Amount {
        self.erp.as_ref().map_or(Amount::ZERO, |erp| erp.blocked)
    }

    /// The blocked units by reason. A unit that is free only in part counts as [`BlockReason::Other`].
    #[must_use]
    pub fn block_reasons(&self) -> Vec<(BlockReason<'_>, i64)> {
        let Some(erp) = self.erp.as_deref() else { return Vec::new() };
        let FreeStock { reservations, promised, expired, archived, .. } = &erp.free;
        let [reserved, promised] = [reservations, promised].map(|moves| {
            moves.iter().map(|one| (BlockReason::Reserved(&one.reference), one.units))
        });
        let reserved = reserved.chain([(BlockReason::Expired, expired.floor())]).chain(promised);
        let others = [
            (BlockReason::Archived, (erp.blocked - erp.free.taken()).min(*archived).floor()),
            (BlockReason::Unexplained, erp.unexplained()),
            (BlockReason::Other, i64::MAX),
        ];
        let mut rest = self.reserved - (self.exact_reserved() - erp.blocked).ceil();
        let parts = reserved.chain(others).filter_map(|(reason, units)| {
            let units = units.min(rest);
            (units > 0).then(|| {
                rest -= units;
                (reason, units)
            })
        });
        parts.collect()
    }

    /// The changes of its incoming units that make them follow an ERP, by reference. Other references stay.
    #[must_use]
    pub fn incoming_changes<'a>(&'a self, next: Option<&'a ErpLevel>) -> Vec<(&'a str, i64)> {
        let ended = self.erp.iter().flat_map(|erp| &erp.free.incoming);
        let mut desired: BTreeMap<&str, i64> =
            ended.map(|open_move| (open_move.reference.as_str(), 0)).collect();
        for one in next.iter().flat_map(|erp| &erp.free.incoming) {
            let units = desired.entry(&one.reference).or_default();
            *units = units.saturating_add(one.units).clamp(0, LEVEL_MAX);
        }
        let changes = desired.into_iter().map(|(reference, units)| {
            (reference, units - self.incoming.get(reference).copied().unwrap_or(0))
        });
        changes.filter(|(_, units)| *units != 0).collect()
    }

    /// Returns true if storing `next` would change neither the ERP's level nor the incoming units.
    #[must_use]
    pub fn follows(&self, next: Option<&ErpLevel>) -> bool {
        self.erp.as_deref() == next && self.incoming_changes(next).is_empty()
    }
}

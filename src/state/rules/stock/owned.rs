//! The tables that `stock` owns, and the changes that other areas may make to them.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use records::order::OrderId;

use crate::collections::buckets::Buckets;
use crate::collections::dedup::{Expiring, Seen};
use crate::engine::ownership::{GuardedData, owns};
use crate::limits::ORDER_KEEP_MS;
use crate::stock::Stock;
use crate::stock::escrow::Quotas;
use crate::stock::kits::{Kits, Parts};
use crate::stock::reservation::Reservation;
use crate::stock::returns::SaleReturns;
use crate::{Id, Key, Millis};

owns! {
    stock_mut => stock: Buckets<Id, Arc<Stock>>,
    kits_mut => kits: Kits,
    recorded_movements_mut => recorded_movements: Expiring<Key, Seen>,
    returns_mut => returns: Expiring<OrderId, SaleReturns>,
    reservations_mut => reservations: Expiring<String, Reservation>,
    escrow_mut => escrow: Quotas,
    stock_moves_mut => stock_moves: Expiring<(Id, Id), bool>,
}

impl GuardedData {
    /// Forgets the ids of old movements, whether reported or requested.
    pub(crate) fn expire_movement_ids(&mut self, now: Millis) {
        self.stock_moves_mut().expire(now, |_| 0);
        self.recorded_movements_mut().expire(now, |_| 0);
    }

    /// Forgets the returns of old orders.
    pub(crate) fn expire_returns(&mut self, now: Millis) {
        self.returns_mut().expire(now, |returns| returns.retained_until);
    }

    /// Forgets reservations that ended long ago.
    pub(crate) fn expire_reservations(&mut self, now: Millis) {
        self.reservations_mut().expire(now, |reservation| reservation.retained_until(now));
    }

    /// Replaces all recipes by those that a merge of SKUs has rewritten.
    pub(crate) fn replace_kits(&mut self, kits: Kits) {
        *self.kits_mut() = kits;
    }

    /// Removes a SKU that was merged into another.
    pub(crate) fn remove_sku(&mut self, sku: &str) -> Option<Arc<Stock>> {
        self.stock_mut().remove(sku)
    }

    pub(crate) fn put_kit(&mut self, kit: &str, components: Parts) -> Result<(), String> {
        self.kits_mut().put(kit, components)
    }

    /// Applies the renames after log index `since` to the lines of a reservation.
    pub(crate) fn rename_reserved_skus(&mut self, id: &str, since: u64) {
        let Some(mut lines) = self.reservations.get(id).map(|held| held.lines.clone()) else {
            return;
        };
        for line in &mut lines {
            self.names.renames.follow(&mut line.sku, since);
            self.names.renames.follow_parts(&mut line.parts, since);
        }
        if let Some(reservation) = self.reservations_mut().get_mut(id) {
            reservation.lines = lines;
        }
    }

    /// Removes and returns the oldest ids of requested movements beyond `ids_max`.
    pub(crate) fn evict_movement_ids(&mut self, ids_max: usize) -> Vec<(Key, Seen)> {
        self.recorded_movements_mut().take_surplus(ids_max, |_, _| None)
    }

    /// Lets the id of a requested movement be booked again.
    pub(crate) fn forget_movement(&mut self, key: &Key) {
        self.recorded_movements_mut().remove(key);
        self.forget_movement_summary(key);
    }

    /// Removes and returns the oldest ids of recorded stock moves beyond `moves_max`.
    pub(crate) fn evict_stock_moves(
        &mut self,
        moves_max: usize,
        now: Millis,
    ) -> Vec<((Id, Id), bool)> {
        let waits = |is_recorded: &bool, _| (!is_recorded).then_some(now + ORDER_KEEP_MS);
        self.stock_moves_mut().take_surplus(moves_max, waits)
    }
}

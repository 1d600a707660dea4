//! Derives the indexes of the [`Engine`] from a snapshot.

use alloc::vec::Vec;

use crate::engine::Engine;
use crate::engine::catalogue_index::CatalogueIndex;
use crate::engine::data::Data;
use crate::engine::dues::IndexEntries;
use crate::engine::journal::HoldEnds;
use crate::engine::order_index::OrderIndex;
use crate::listing::ListingId;
use crate::queue::lists::QueueLists;
use crate::skus::Barcodes;
use crate::stock::reservation::ReservationStatus;

impl Engine {
    /// Derives the lists of a snapshot. The caller may derive the [index of the orders](OrderIndex::of) on another thread meanwhile.
    #[must_use]
    pub fn new(mut data: Data, order_index: impl FnOnce() -> OrderIndex) -> Self {
        data.kits.derive();
        let mut state = Self::without_indexes(data);
        state.lists = QueueLists::of(&state.data.queue);
        state.catalogue = CatalogueIndex::of(&state.data);
        for (id, reservation) in state.data.reservations.entries().iter() {
            match (reservation.status, reservation.escrow) {
                (ReservationStatus::Held, None) => {
                    state.holds.insert((reservation.expires, id.clone()));
                }
                (ReservationStatus::Held, Some(escrow)) => {
                    state.escrowed.insert((escrow.holder, id.clone()));
                }
                _ => {}
            }
        }
        let held = state.data.held.iter();
        state.held_ends =
            HoldEnds::new(held.map(|(order, hold)| (hold.until, order.clone())).collect());
        state.derive_from_stock();
        state.order_index = order_index();
        state
    }

    /// Derives the lists of SKUs and listings, the index of barcodes, and the velocities of SKUs.
    fn derive_from_stock(&mut self) {
        let mut barcodes = Barcodes::default();
        let mut outdated = Vec::new();
        for (sku, stock) in self.data.stock.iter() {
            barcodes.change(sku, "", stock.texts().barcode.text);
            if stock.owes() {
                self.short.insert(sku.clone());
            }
            self.overlaps.change(0, stock.overlap);
            let mut velocity = 0_u64;
            for (key, listing) in stock.listings.iter() {
                velocity = velocity.wrapping_add(listing.velocity.forecast());
                self.dues.change(
                    &ListingId { key, sku: sku.clone() },
                    IndexEntries::default(),
                    IndexEntries::of(&listing),
                );
            }
            outdated.extend((velocity != stock.velocity).then(|| (sku.clone(), velocity)));
        }
        self.data.load_barcodes(barcodes);
        for (sku, velocity) in outdated {
            self.data.sku_entry(sku).velocity = velocity;
        }
    }
}

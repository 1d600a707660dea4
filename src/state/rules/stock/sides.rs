//! Tracks the *sides* of a merge: the two SKUs as they were just before they became one.
//!
//! Each side keeps its own stock counts. A movement that a channel reports late may be included in
//! a count, so it must find the side whose units it moved. For that, a side stores the ids of its
//! listings and of its open order lines.

use alloc::vec::Vec;

use crate::engine::Engine;
use crate::engine::order_index::OrderSet;
use crate::ledger::{Level, RetainedCount, SkuAt};
use crate::limits::SIDE_SOURCES_MAX;
use crate::stock::Stock;
use crate::stock::booking::NewMovement;
use crate::{Data, Id};

pub(super) use records::skus::sides::MergeSide;

impl Data {
    /// The side of a merged SKU that a report concerns, or else the SKU at this log index.
    pub(super) fn side_of(&self, sku: &str, movement: &NewMovement<'_>, index: u64) -> SkuAt {
        let merges = self
            .names
            .renames
            .previous_names(sku)
            .iter()
            .filter_map(|previous| previous.sides.as_deref());
        let sides = merges.filter_map(|sides| {
            let mut sellers = sides.iter().filter(|side| {
                side.has_sold(movement.channel, movement.reference.as_deref(), movement.listing)
            });
            let seller = sellers.next()?;
            sellers.next().is_none().then_some(seller)
        });
        let first = sides.min_by_key(|side| side.sku.index);
        first.map_or_else(|| SkuAt { name: sku.into(), index }, |side| side.sku.clone())
    }
}

impl Engine {
    /// Describes a SKU that is merged in this log entry.
    pub(crate) fn merge_side(&self, sku: &Id, stock: &Stock, index: u64) -> MergeSide {
        let (mut listings, mut lines) = (Vec::new(), Vec::new());
        for (key, listing) in stock.listings.iter() {
            listings.extend(listing.spec.ids().map(|id| (key.channel().into(), id.into())));
        }
        for (order_id, _) in self.orders_in(OrderSet::OpenOf(sku)).take(SIDE_SOURCES_MAX) {
            for (id, line) in self.order(order_id).iter().flat_map(|order| &order.lines) {
                if line.sku.as_deref() == Some(sku)
                    || line.parts.iter().any(|(part, _)| part == sku)
                {
                    lines.push((
                        order_id.channel.clone(),
                        alloc::format!("{}/{id}", order_id.id).into(),
                    ));
                }
            }
        }
        listings.truncate(SIDE_SOURCES_MAX);
        lines.truncate(SIDE_SOURCES_MAX);
        let sku = SkuAt { name: sku.clone(), index: index.saturating_sub(1) };
        MergeSide { sku, listings, lines }
    }
}

/// The counts of a merged level.
pub(crate) fn merged_counts(
    [from, into]: &[MergeSide; 2],
    source: &Level,
    target: &Level,
) -> Vec<RetainedCount> {
    [from.counts(source, target), into.counts(target, source)].concat()
}

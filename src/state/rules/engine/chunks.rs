//! The large maps of the data in pieces, so that a snapshot can be read on several cores.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::hash::Hash;
use core::mem::take;

use records::links::catalogue::entry::CatalogueEntry;
use records::links::names::{ItemId, NamedSku};
use records::machine::summaries::Summary;
use records::order::{Order, OrderId};
use records::stock::Stock;
use serde::{Deserialize, Serialize};

use crate::collections::buckets::Buckets;
use crate::collections::dedup::Seen;
use crate::{Data, Id, Key, Packed};

/// One bucket of a large map.
#[derive(Debug, Serialize, Deserialize)]
pub enum StateChunk {
    /// Entries of [`Data::stock`].
    Stock(Vec<(Id, Arc<Stock>)>),
    /// Entries of [`Data::orders`].
    Orders(Vec<(OrderId, Packed<Order>)>),
    /// Entries of [`Data::seen`].
    Seen(Vec<(Key, Seen)>),
    /// Entries of [`Data::recorded_movements`].
    Booked(Vec<(Key, Seen)>),
    /// Entries of [`Data::names`].
    Names(Vec<(ItemId, NamedSku)>),
    /// Entries of [`Data::catalogues`].
    Catalogue(Vec<(ItemId, Packed<CatalogueEntry>)>),
    /// Entries of [`Data::summaries`].
    Summaries(Vec<(u64, Summary)>),
}

fn chunks_of<K: Ord + Hash + Clone, V: Clone>(
    map: &Buckets<K, V>,
    chunk: fn(Vec<(K, V)>) -> StateChunk,
) -> impl Iterator<Item = StateChunk> {
    map.buckets().map(move |(.., entries)| chunk(entries.to_vec()))
}

impl Data {
    /// The pieces of the large maps.
    pub fn chunks(&self) -> impl Iterator<Item = StateChunk> {
        let names =
            self.names.table.buckets().map(|(_, bucket)| StateChunk::Names(bucket.sorted()));
        chunks_of(&self.stock, StateChunk::Stock)
            .chain(chunks_of(&self.orders.entries, StateChunk::Orders))
            .chain(chunks_of(&self.seen.entries, StateChunk::Seen))
            .chain(chunks_of(&self.recorded_movements.entries, StateChunk::Booked))
            .chain(names)
            .chain(chunks_of(&self.catalogues.entries, StateChunk::Catalogue))
            .chain(chunks_of(&self.summaries.entries, StateChunk::Summaries))
    }

    /// The data without its [pieces](Self::chunks).
    #[must_use]
    pub fn without_chunks(&self) -> Self {
        let mut rest = self.clone();
        take(&mut rest.stock);
        take(&mut rest.orders.entries);
        take(&mut rest.seen.entries);
        take(&mut rest.recorded_movements.entries);
        take(&mut rest.names.table);
        take(&mut rest.catalogues.entries);
        take(&mut rest.summaries.entries);
        rest
    }

    /// Adds a piece. Their sequence does not matter.
    pub fn add(&mut self, chunk: StateChunk) {
        match chunk {
            StateChunk::Stock(entries) => self.stock.fill(entries),
            StateChunk::Orders(entries) => self.orders.entries.fill(entries),
            StateChunk::Seen(entries) => self.seen.entries.fill(entries),
            StateChunk::Booked(entries) => self.recorded_movements.entries.fill(entries),
            StateChunk::Names(entries) => {
                for (listed, name) in &entries {
                    self.names.table.put(listed, Some(name));
                }
            }
            StateChunk::Catalogue(entries) => self.catalogues.entries.fill(entries),
            StateChunk::Summaries(entries) => self.summaries.entries.fill(entries),
        }
    }
}

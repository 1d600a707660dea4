//! How full the tables are that forget their oldest entry when they are full.

use core::hash::Hash;

use crate::data::Data;
use crate::dedup::Expiring;
use crate::limits;

/// The use of one table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TableUse {
    /// The table's name in metrics.
    pub name: &'static str,
    /// The effect of an entry that was forgotten early, as a sentence.
    pub effect: &'static str,
    /// The entries that it has.
    pub entries: usize,
    /// The number of entries at which it begins to forget.
    pub entries_max: usize,
    /// The entries that it has forgotten early since the cluster was founded.
    pub forgotten: u64,
}

impl TableUse {
    pub(crate) const fn of<K: Ord + Hash + Clone, V: Clone>(
        name: &'static str,
        table: &Expiring<K, V>,
        entries_max: usize,
        effect: &'static str,
    ) -> Self {
        let (entries, forgotten) = (table.entries().len(), table.evicted());
        Self { name, effect, entries, entries_max, forgotten }
    }

    /// Returns true from nine tenths of the limit on.
    #[must_use]
    pub const fn is_nearly_full(&self) -> bool {
        self.entries >= self.entries_max / 10 * 9
    }
}

impl Data {
    /// The tables in which a forgotten entry can make a quantity wrong, or hide a fault.
    #[must_use]
    pub fn tables(&self) -> [TableUse; 10] {
        let twice = "A repetition of a forgotten one counts twice.";
        let unseen = "Nobody hears of a forgotten one.";
        let [requests, topics] = self.answers.tables(twice);
        [
            TableUse::of(
                "orders",
                &self.orders,
                limits::ORDERS_MAX,
                "A forgotten order is booked again when it changes.",
            ),
            TableUse::of("delivery_keys", &self.seen, limits::DELIVERY_KEYS_MAX, twice),
            TableUse::of("movement_ids", &self.booked, limits::MOVEMENT_IDS_MAX, twice),
            TableUse::of("channel_movements", &self.stock_moves, limits::MOVED_MAX, twice),
            TableUse::of("dedup_ids", &self.queue.dedup, limits::DEDUP_IDS_MAX, twice),
            TableUse::of("dead_letters", &self.dead, limits::DEAD_LETTERS_MAX, unseen),
            TableUse::of("drifts", &self.drifts.known, limits::DRIFTS_MAX, unseen),
            TableUse::of("receipts", &self.changes.receipts, limits::RECEIPTS_MAX, twice),
            requests,
            topics,
        ]
    }
}

//! Receipts and purchase orders: the units that are expected, and those that have arrived.
//!
//! A *reference* names a purchase order, and a *delivery* is a named partial receipt of it.
//! Imported files state each delivery's totals. *Singles* are units received outside any file: by
//! single movements, or in an ERP. They are stored apart, and added to a line when it is read.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::changes::Changes;
use crate::ledger::{LevelCount, Occurrence};
use crate::limits::{ARRIVAL_BATCHES_MAX, RECEIPT_KEEP_MS, RECEIPTS_MAX};
use crate::skus::renames::Renames;
use crate::{Id, Millis, Packed};

/// The delivery of the units that single movements have received.
const SINGLE: &str = "without a file";

/// The delivery of the units that an ERP has received beyond those of files.
pub const IN_ERP: &str = "received in the ERP";

/// The details of a purchase order besides its lines.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PurchaseTerms {
    /// The name of the supplier.
    pub supplier: Option<String>,
    /// The day on which they are due, as `2027-01-31`.
    pub due: Option<String>,
}

/// The goods of one reference.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// The newest change of it.
    pub change: u64,
    /// When it is forgotten.
    pub retained_until: Millis,
    /// Lines by SKU and location.
    pub lines: BTreeMap<(String, String), ReceiptLine>,
    /// Log index of the last rename that its SKUs have followed.
    renamed: u64,
}

impl Receipt {
    /// Brings its SKUs up to date. The lines of SKUs that were merged are added up.
    pub fn follow(&mut self, renames: &Renames) {
        let index = core::mem::replace(&mut self.renamed, renames.last());
        if index == self.renamed {
            return;
        }
        for ((mut sku, location), line) in core::mem::take(&mut self.lines) {
            renames.follow(&mut sku, index);
            let sum = self.lines.entry((sku, location)).or_default();
            sum.expected =
                sum.expected.into_iter().chain(line.expected).reduce(i64::saturating_add);
            for (delivery, more) in line.arrived {
                let arrival = sum.arrived.entry(delivery).or_default();
                arrival.units = arrival.units.saturating_add(more.units);
                arrival.uncounted = arrival.uncounted.saturating_add(more.uncounted);
                (arrival.at, arrival.change) =
                    (arrival.at.max(more.at), arrival.change.max(more.change));
                arrival.add_batches(more.batches);
            }
        }
    }
}

/// The units of a SKU at a location.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReceiptLine {
    /// The units that were ordered, if that is known.
    pub expected: Option<i64>,
    /// The units that have arrived, by the name of their delivery.
    pub arrived: BTreeMap<String, Arrival>,
}

/// The units of a line in one delivery.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Arrival {
    pub units: i64,
    /// When the last of them were booked.
    pub at: Millis,
    /// Those of them that release 0.3 booked after the count which the level had then.
    pub uncounted: i64,
    /// The change of the last file that had them.
    pub change: u64,
    /// The units by the file that added them, oldest first. Those of release 0.3 are missing until the total changes.
    #[serde(with = "formats::since_4")]
    pub batches: Vec<ArrivedBatch>,
}

/// Units by which one file raised the total of a delivery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArrivedBatch {
    pub units: i64,
    pub occurrence: Occurrence,
}

impl Arrival {
    /// Adds batches in log order. Beyond the limit, the oldest ones are merged.
    pub fn add_batches(&mut self, more: impl IntoIterator<Item = ArrivedBatch>) {
        self.batches.extend(more.into_iter().filter(|batch| batch.units > 0));
        self.batches.sort_by_key(|batch| batch.occurrence.index);
        while self.batches.len() > ARRIVAL_BATCHES_MAX {
            let oldest = self.batches.remove(0);
            if let Some(next) = self.batches.first_mut() {
                next.units = next.units.saturating_add(oldest.units);
            }
        }
    }

    /// Adds batches for the units of release 0.3: those that the level's count includes, and the others.
    pub fn complete_batches(&mut self, today: &Occurrence, count: Option<LevelCount>) {
        let missing =
            self.batches.iter().fold(self.units, |left, batch| left.saturating_sub(batch.units));
        let (counted, at) = match count {
            Some(count) if count.at < self.at => ((missing - self.uncounted).max(0), count.at),
            Some(_) => (missing, self.at),
            None => (0, self.at),
        };
        let batch = |units, at, index| ArrivedBatch {
            units,
            occurrence: Occurrence { at, index, ..today.clone() },
        };
        self.add_batches([batch(counted, at, 0), batch(missing - counted, self.at, self.change)]);
    }
}

/// The units that single movements have received of a SKU at a location, under one reference.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SingleReceipts {
    pub units: i64,
    /// The cluster time at which the entry expires.
    pub retained_until: Millis,
    /// The units that an ERP has received. They are no part of `units`.
    #[serde(with = "formats::since_4")]
    pub in_erp: i64,
}

impl SingleReceipts {
    const fn add(&mut self, more: Self) {
        self.units = self.units.saturating_add(more.units);
        self.in_erp = self.in_erp.saturating_add(more.in_erp);
    }
}

/// The key of [`SingleReceipts`]. It ignores the reference's case and the spaces around it.
#[must_use]
pub fn single_key([reference, sku, location]: [&str; 3]) -> Id {
    alloc::format!("{:?}", (reference.trim().to_lowercase(), sku, location)).into()
}

/// A line of a file. `None` leaves a total as it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReceivedLine {
    /// The SKU, which may be new.
    pub sku: String,
    pub location: String,
    /// The units that were ordered.
    pub expected: Option<i64>,
    /// The units of this delivery.
    pub arrived: Option<i64>,
}

impl ReceiptLine {
    /// The units of all deliveries.
    #[must_use]
    pub fn total(&self) -> i64 {
        self.arrived.values().map(|arrival| arrival.units).fold(0, i64::saturating_add)
    }

    /// The units that files have received.
    #[must_use]
    pub fn of_files(&self) -> i64 {
        self.total() - self.units(SINGLE) - self.only_in_erp()
    }

    /// The units that an ERP has received, and no file has yet.
    #[must_use]
    pub fn only_in_erp(&self) -> i64 {
        self.units(IN_ERP)
    }

    /// The units of one delivery.
    #[must_use]
    pub fn units(&self, delivery: &str) -> i64 {
        self.arrived.get(delivery).map_or(0, |arrival| arrival.units)
    }
}

impl Changes {
    /// The goods of a reference, as its last file left them.
    pub fn receipt(&self, reference: &str) -> Option<Receipt> {
        self.receipts.get(reference).map(Packed::get)
    }

    /// Returns true if files say what is expected under a reference.
    #[must_use]
    pub fn has_receipt(&self, reference: &str) -> bool {
        self.receipts.get(reference).is_some()
    }

    /// Notes units that a single movement has received under a reference, for a SKU at a location.
    pub fn record_single(&mut self, now: Millis, key: [&str; 3], units: i64) {
        let retained_until = now + RECEIPT_KEEP_MS;
        self.add_single(single_key(key), SingleReceipts { units, retained_until, in_erp: 0 });
    }

    /// Adds to the receipts under a [`single_key`], and renews their expiry.
    pub fn add_single(&mut self, key: Id, more: SingleReceipts) {
        if let Some(receipts) = self.singles.get_mut(&key) {
            receipts.add(more);
            receipts.retained_until = more.retained_until;
        } else if more.units > 0 || more.in_erp > 0 {
            self.singles.insert(key, more, more.retained_until, RECEIPTS_MAX);
        }
    }

    /// Moves the singles of the SKU `from` to the SKU `into`.
    pub fn merge_singles(&mut self, from: &str, into: &str) {
        // Quotes within a text of the key are escaped, so only its SKU stands between these commas.
        let [from, into] = [from, into].map(|sku| alloc::format!("\", {sku:?}, \""));
        let keys = self.singles.entries().iter().filter(|(key, _)| key.contains(&from));
        for key in keys.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            let Some(moved) = self.singles.remove(&key) else { continue };
            let key = Id::from(key.replacen(&from, &into, 1));
            match self.singles.get_mut(&key) {
                Some(receipts) => receipts.add(moved),
                None => drop(self.singles.insert(key, moved, moved.retained_until, RECEIPTS_MAX)),
            }
        }
    }

    /// Adds the singles of a reference, SKU and location to their line. An ERP and a file may
    /// report the same goods, so only the ERP's units beyond those of files are added.
    pub fn add_singles(&self, key: [&str; 3], line: &mut ReceiptLine) {
        let singles = self.singles.get(&single_key(key)).copied().unwrap_or_default();
        line.arrived.insert(SINGLE.into(), Arrival { units: singles.units, ..Arrival::default() });
        if singles.in_erp > 0 {
            let units = singles.in_erp.saturating_sub(line.of_files());
            line.arrived.insert(IN_ERP.into(), Arrival { units, ..Arrival::default() });
        }
        line.arrived.retain(|_, arrival| arrival.units > 0);
    }

    /// Stores or replaces the receipt of a reference.
    pub fn put_receipt(&mut self, reference: &str, receipt: &Receipt) {
        if let Some(existing) = self.receipts.get_mut(reference) {
            *existing = Packed::new(receipt);
        } else {
            let packed = Packed::new(receipt);
            self.receipts.insert(reference.into(), packed, receipt.retained_until, RECEIPTS_MAX);
        }
    }
}

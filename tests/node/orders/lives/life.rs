//! Orders as a merchant sees them: what may happen to an order step by step, and what the ledger must then contain.

use std::collections::BTreeMap;

/// The SKUs on sale. The listings of the last one name no SKU.
pub(crate) const SKUS: [&str; 3] = ["MUG", "TEE", "CUP"];
/// The time of the first event. Each step takes a minute.
pub(crate) const START_MS: u64 = 1_795_186_800_000;
pub(crate) const STEP_MS: u64 = 60_000;

/// The events that are possible for an order on a kind of channel.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a question of its own")]
pub(crate) struct Manner {
    /// The smallest part of an order that can be cancelled.
    pub(crate) cancel: Part,
    /// The smallest part of an order that can be shipped.
    pub(crate) ship: Part,
    /// True if an edit can remove units from a line without a refund.
    pub(crate) edits: bool,
    /// True if such units are written off, because the channel reports each restock as a refund.
    pub(crate) writes_off_edits: bool,
    /// The treatment of shipped units that come back.
    pub(crate) returns: Returns,
    /// True if the channel does not say which units remain, so that a refund without a restock is of open units first.
    pub(crate) ends_open_units: bool,
    /// True if the rest of an order can be cancelled after a part was shipped.
    pub(crate) late_cancel: bool,
    /// True if shipped units can be returned without a refund, for instance in an exchange.
    pub(crate) exchanges: bool,
    /// True if a shipment can be cancelled after it was reported.
    pub(crate) recalls: bool,
    /// True if an order can be moved to the trash, where it does not change any more.
    pub(crate) trash: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Nothing,
    Units,
    Lines,
    Order,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Returns {
    Never,
    /// Returned units are put back on the shelf.
    Restocked,
    /// Returned units may also stay off the shelf.
    Either,
}

/// A wanted change. It is applied as far as possible.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Step {
    Cancel { line: usize, units: i64 },
    Edit { line: usize, units: i64 },
    Ship { line: usize, units: i64 },
    Return { line: usize, units: i64, restock: bool },
    Exchange { line: usize, units: i64 },
    Recall,
    CancelRest,
    Trash,
}

/// The change that happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Done {
    Placed,
    Edited,
    Refunded,
    Shipped,
    Exchanged,
    Recalled,
    Void,
    Trashed,
}

#[derive(Clone, Debug)]
pub(crate) struct Line {
    pub(crate) id: u64,
    /// The index in [`SKUS`].
    pub(crate) item: usize,
    pub(crate) ordered: i64,
    pub(crate) edited: i64,
    pub(crate) cancelled: i64,
    pub(crate) shipped: i64,
    pub(crate) returned: i64,
    /// Units that were refunded after they were shipped, and not put back.
    pub(crate) kept: i64,
    /// Units that were returned without a refund. Nothing says that they were put back.
    pub(crate) exchanged: i64,
    /// The time of the last change to the line.
    pub(crate) at_ms: u64,
}

impl Line {
    /// The units that are still owed to the customer.
    pub(crate) fn open(&self) -> i64 {
        self.ordered - self.edited - self.cancelled - self.shipped
    }

    /// The units that the customer has.
    pub(crate) fn with_customer(&self) -> i64 {
        self.shipped - self.returned - self.kept - self.exchanged
    }

    fn count(&mut self, done: Done, fate: Option<Fate>) -> &mut i64 {
        match fate {
            Some(Fate::Cancelled) => &mut self.cancelled,
            Some(Fate::Returned) => &mut self.returned,
            Some(Fate::Kept) => &mut self.kept,
            None if done == Done::Edited => &mut self.edited,
            None if done == Done::Exchanged => &mut self.exchanged,
            None => &mut self.shipped,
        }
    }

    pub(crate) fn sku(&self) -> &'static str {
        SKUS[self.item]
    }

    /// The SKU as it appears in payloads.
    pub(crate) fn named_sku(&self) -> Option<&'static str> {
        (self.item < 2).then(|| self.sku())
    }
}

/// What happens to refunded units.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Cancelled,
    Returned,
    Kept,
}

/// Units that were refunded or shipped together, by the index of their line.
#[derive(Clone, Debug)]
pub(crate) struct Parcel {
    pub(crate) id: u64,
    pub(crate) at_ms: u64,
    /// `None` for a shipment.
    pub(crate) fate: Option<Fate>,
    /// True if this is a shipment that was cancelled.
    pub(crate) recalled: bool,
    pub(crate) rows: Vec<(usize, i64)>,
}

/// An order at one moment.
#[derive(Clone, Debug)]
pub(crate) struct Order {
    pub(crate) id: u64,
    pub(crate) at_ms: u64,
    pub(crate) done: Done,
    pub(crate) void: bool,
    pub(crate) lines: Vec<Line>,
    /// Refunds and shipments, oldest first.
    pub(crate) parcels: Vec<Parcel>,
}

/// The change, what happens to refunded units, and the most units of each line.
type Wanted = (Done, Option<Fate>, Vec<(usize, i64)>);

impl Order {
    pub(crate) fn place(id: u64, lines: &[(usize, i64)]) -> Self {
        let line = |(n, (item, ordered)): (u64, &(usize, i64))| Line {
            id: id * 10 + n,
            item: *item,
            ordered: *ordered,
            edited: 0,
            cancelled: 0,
            shipped: 0,
            returned: 0,
            kept: 0,
            exchanged: 0,
            at_ms: START_MS,
        };
        let lines = (1..).zip(lines).map(line).collect();
        let (done, parcels) = (Done::Placed, Vec::new());
        Self { id, at_ms: START_MS, done, void: false, lines, parcels }
    }

    pub(crate) fn any_shipped(&self) -> bool {
        self.lines.iter().any(|line| line.shipped > 0)
    }

    /// The order after a step. `None` if this kind of channel does not allow the step, or if it comes too late.
    pub(crate) fn after(&self, step: Step, manner: Manner) -> Option<Self> {
        match step {
            _ if self.done == Done::Trashed => return None,
            Step::Recall => {
                return if manner.recalls && !self.void { self.recalled() } else { None };
            }
            Step::Trash => return manner.trash.then(|| self.trashed()),
            _ => {}
        }
        let (done, fate, wanted) = self.wanted(step, manner)?;
        let mut next = self.clone();
        next.at_ms += STEP_MS;
        (next.done, next.void) = (done, self.void || done == Done::Void);
        let mut rows = Vec::new();
        for (place, wanted) in wanted {
            let line = &mut next.lines[place];
            let back = done == Done::Exchanged || matches!(fate, Some(Fate::Returned | Fate::Kept));
            let units = wanted.min(if back { line.with_customer() } else { line.open() });
            if units > 0 {
                *line.count(done, fate) += units;
                line.at_ms = next.at_ms;
                rows.push((place, units));
            }
        }
        if rows.is_empty() {
            return None;
        }
        if !matches!(done, Done::Edited | Done::Exchanged) {
            let n = u64::try_from(next.parcels.len()).unwrap();
            let (id, at_ms) = (self.id * 100 + n, next.at_ms);
            next.parcels.push(Parcel { id, at_ms, fate, recalled: false, rows });
        }
        Some(next)
    }

    /// The order after its last shipment was cancelled, so that its units are owed again. `None` if some of them came
    /// back.
    fn recalled(&self) -> Option<Self> {
        let mut next = self.clone();
        (next.at_ms, next.done) = (self.at_ms + STEP_MS, Done::Recalled);
        let parcel =
            next.parcels.iter_mut().rfind(|parcel| parcel.fate.is_none() && !parcel.recalled)?;
        parcel.recalled = true;
        for (place, units) in &parcel.rows {
            let line = &mut next.lines[*place];
            if line.with_customer() < *units {
                return None;
            }
            line.shipped -= units;
        }
        Some(next)
    }

    /// The order in the trash. Units that were not shipped are no longer owed.
    fn trashed(&self) -> Self {
        let mut next = self.clone();
        (next.at_ms, next.done) = (self.at_ms + STEP_MS, Done::Trashed);
        for line in &mut next.lines {
            line.cancelled += line.open();
        }
        next
    }

    /// The changes that a step causes.
    fn wanted(&self, step: Step, manner: Manner) -> Option<Wanted> {
        const ALL: i64 = i64::MAX;
        let count = self.lines.len();
        let whole = || (0..count).map(|line| (line, ALL)).collect();
        // On a channel that ships only whole orders, a shipped order changes only through returns.
        let closed = self.void || manner.ship == Part::Order && self.any_shipped();
        let fate = |restock: bool| match manner.returns {
            Returns::Never => None,
            Returns::Either if !restock => Some(Fate::Kept),
            _ => Some(Fate::Returned),
        };
        match step {
            Step::Return { line, restock: false, .. }
                if manner.ends_open_units && self.lines[line % count].open() > 0 =>
            {
                None
            }
            Step::Return { line, units, restock } => {
                Some((Done::Refunded, Some(fate(restock)?), vec![(line % count, units)]))
            }
            Step::Exchange { line, units } => {
                manner.exchanges.then(|| (Done::Exchanged, None, vec![(line % count, units)]))
            }
            _ if closed => None,
            Step::Cancel { line, units } => {
                let untouched = |line: &Line| line.open() == line.ordered;
                let units = match manner.cancel {
                    Part::Units => units,
                    Part::Lines if untouched(&self.lines[line % count]) => ALL,
                    _ => return None,
                };
                Some((Done::Refunded, Some(Fate::Cancelled), vec![(line % count, units)]))
            }
            Step::Edit { line, units } => {
                manner.edits.then(|| (Done::Edited, None, vec![(line % count, units)]))
            }
            Step::Ship { line, units } => {
                let parcel = match manner.ship {
                    Part::Units => vec![(line % count, units)],
                    Part::Lines => vec![(line % count, ALL)],
                    Part::Order | Part::Nothing => whole(),
                };
                Some((Done::Shipped, None, parcel))
            }
            Step::Recall | Step::Trash => None,
            Step::CancelRest => {
                let may = manner.late_cancel || !self.any_shipped();
                may.then(|| (Done::Void, Some(Fate::Cancelled), whole()))
            }
        }
    }

    /// Refunds, oldest first.
    pub(crate) fn refunds(&self) -> impl Iterator<Item = (&Parcel, Fate)> {
        self.parcels.iter().filter_map(|parcel| Some((parcel, parcel.fate?)))
    }

    /// Shipments, oldest first.
    pub(crate) fn shipments(&self) -> impl Iterator<Item = &Parcel> {
        self.parcels.iter().filter(|parcel| parcel.fate.is_none())
    }
}

/// Committed units and units on hand by SKU, once all changes are known.
pub(crate) fn truth<'a>(
    manner: Manner,
    orders: impl IntoIterator<Item = &'a Order>,
) -> BTreeMap<String, (i64, i64)> {
    let mut levels: BTreeMap<String, (i64, i64)> = BTreeMap::new();
    for line in orders.into_iter().flat_map(|order| &order.lines) {
        let level = levels.entry(line.sku().into()).or_default();
        level.0 += line.open();
        level.1 +=
            line.returned - line.shipped - if manner.writes_off_edits { line.edited } else { 0 };
    }
    levels.retain(|_, level| *level != (0, 0));
    levels
}

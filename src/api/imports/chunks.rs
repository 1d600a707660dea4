//! The checked rows of a change, and the commands for them.
//!
//! A count becomes a difference right before it is sent: the counted units, and those that moved after the count, less
//! the units on hand. So all that moves during an import is kept.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use sheets::{LineError, Reading};
use state::allocation::policy::Policy;
use state::changes::stocktakes::StocktakeApproval;
use state::changes::{
    ChangeHeader, ChangeKind, ChangeRows, ChangeStep, CountedLevel, PurchaseTerms, ReceivedLine,
    SkuListings, SkuRow, is_count,
};
use state::command::MovementRequest;
use state::ledger::{MovementKind, Occurrence};
use state::{Data, Key, Millis};

use context::Problem;
use context::http::view::count;
use node::replica::history::{History, HistoryError};
use runtime::clock::rfc3339;
use schema::changes::NewName;

/// The most rows of a chunk, so that no command is slow. A chunk of listings or SKUs also ends at `CHUNK_BYTES`.
const CHUNK_ROWS: usize = 1_000;
const CHUNK_BYTES: usize = 1 << 20;

/// A row with its line in the file; 0 for one that the file lacks.
pub(crate) struct Lined<T> {
    pub(super) line: u64,
    pub(super) row: T,
}

/// A count.
pub(crate) struct PlannedLevel {
    pub(super) sku: String,
    pub(super) location: String,
    pub(super) units: i64,
    pub(super) at: Option<Millis>,
}

pub(crate) enum PlannedRows {
    /// `id` is the prefix of the movements' ids. `is_available` is true if the quantities exclude committed and
    /// reserved units.
    Levels {
        rows: Vec<Lined<PlannedLevel>>,
        is_available: bool,
        id: String,
    },
    Movements(Vec<Lined<MovementRequest>>),
    Receipt {
        reference: String,
        delivery: String,
        lines: Vec<Lined<ReceivedLine>>,
    },
    Listings(Vec<Lined<SkuListings>>),
    Skus(ChangeKind, Vec<Lined<SkuRow>>),
    Policies {
        policies: Vec<Policy>,
        replaces: Option<u64>,
    },
}

/// A change that is checked, and not begun.
pub(crate) struct Plan {
    pub(super) rows: PlannedRows,
    pub(crate) digest: Key,
    /// The stocktake that it applies.
    pub(super) stocktake: Option<StocktakeApproval>,
    pub(super) reading: Reading,
    pub(super) new_locations: Vec<NewName>,
    /// The references under which it receives goods.
    pub(super) references: Vec<String>,
    pub(super) terms: PurchaseTerms,
    /// True if its quantities are computed from the state, so that they have all movements up to then.
    pub(super) is_of_state: bool,
    /// The lines that a person has edited in this cluster's export, in ascending order.
    pub(super) edited: Vec<u64>,
    /// The details of SKUs that are set after its rows.
    pub(super) details: Vec<Lined<SkuRow>>,
}

impl Plan {
    pub(super) fn new(rows: PlannedRows, digest: Key) -> Self {
        Self {
            rows,
            digest,
            stocktake: None,
            reading: Reading::default(),
            new_locations: Vec::new(),
            references: Vec::new(),
            terms: PurchaseTerms::default(),
            is_of_state: false,
            edited: Vec::new(),
            details: Vec::new(),
        }
    }

    pub(super) const fn len(&self) -> usize {
        self.len_before_details() + self.details.len()
    }

    const fn len_before_details(&self) -> usize {
        match &self.rows {
            PlannedRows::Levels { rows, .. } => rows.len(),
            PlannedRows::Movements(rows) => rows.len(),
            PlannedRows::Receipt { lines, .. } => lines.len(),
            PlannedRows::Listings(rows) => rows.len(),
            PlannedRows::Skus(_, rows) => rows.len(),
            PlannedRows::Policies { .. } => 1,
        }
    }

    pub(super) const fn kind(&self) -> ChangeKind {
        match &self.rows {
            PlannedRows::Levels { .. } => ChangeKind::Levels,
            PlannedRows::Movements(_) => ChangeKind::Movements,
            PlannedRows::Receipt { .. } => ChangeKind::Receipt,
            PlannedRows::Listings(_) => ChangeKind::Listings,
            PlannedRows::Skus(kind, _) => *kind,
            PlannedRows::Policies { .. } => ChangeKind::Policies,
        }
    }

    /// The step that begins its change.
    pub(super) fn begin(&self, header: ChangeHeader) -> ChangeStep {
        match self.stocktake {
            Some(approval) => ChangeStep::ApplyStocktake(approval, header),
            None => ChangeStep::Begin(header),
        }
    }
}

/// The next step of a change.
pub(super) struct Chunk {
    pub(super) step: ChangeStep,
    /// The line of each of its rows.
    pub(super) lines: Vec<u64>,
    /// The rows that it leaves out, because the ledger would refuse them.
    pub(super) refused: Vec<LineError>,
}

/// A movement that may have come after a count.
struct LaterMovement {
    index: u64,
    /// See [`Occurrence`].
    happened: Millis,
    units: i64,
}

/// Splits a plan into chunks, one at a time.
pub(super) struct Chunks {
    plan: Arc<Plan>,
    change: u64,
    /// The log index at which the file came. A level without a time was counted then.
    came: u64,
    /// The number of rows that earlier chunks have covered.
    done: usize,
    /// The log index from which the history is still to be read; `None` before the first chunk.
    unread: Option<u64>,
    /// The hashes of the plan's SKUs.
    skus: HashSet<u64>,
    hasher: RandomState,
    later: HashMap<(String, String), Vec<LaterMovement>>,
}

/// The direction in which a movement changes the available units, or else those on hand; 0 if it leaves them.
pub(super) fn sign_of(kind: MovementKind, is_available: bool) -> i64 {
    use MovementKind::{Cancellation, Fulfilment, Grant, Hold, Release, Sale, Surrender};
    match kind {
        Sale | Hold | Grant if is_available => -1,
        Cancellation | Release | Surrender if is_available => 1,
        Fulfilment if is_available => 0,
        _ => kind.on_hand_sign().unwrap_or(0),
    }
}

fn copied<T: Clone>(rows: &[Lined<T>]) -> (Vec<T>, Vec<u64>) {
    rows.iter().map(|lined| (lined.row.clone(), lined.line)).unzip()
}

/// Copies the first rows, until they reach `CHUNK_BYTES`.
fn fitting<T: Clone + serde::Serialize>(rows: &[Lined<T>]) -> (Vec<T>, Vec<u64>) {
    let mut bytes = 0;
    let fit = rows.iter().take_while(|lined| {
        let has_room = bytes < CHUNK_BYTES;
        bytes += cluster::codec::encode(&lined.row).len();
        has_room
    });
    copied(rows.get(..fit.count()).unwrap_or_default())
}

impl Chunks {
    pub(super) fn new(plan: Arc<Plan>, change: u64, came: u64) -> Self {
        let (skus, hasher, later) = Default::default();
        Self { plan, change, came: came.min(change), done: 0, unread: None, skus, hasher, later }
    }

    /// The next chunk, for the data at a log index.
    pub(super) fn next(
        &mut self,
        data: &Data,
        history: &History,
        index: u64,
    ) -> Result<Option<Chunk>, Problem> {
        let (plan, first) = (Arc::clone(&self.plan), self.done);
        if first >= plan.len() {
            return Ok(None);
        }
        let end = plan.len_before_details();
        let (range, mut refused) = (first..end.min(first + CHUNK_ROWS), Vec::new());
        let (rows, lines) = match &plan.rows {
            _ if first >= end => {
                let rest = plan.details.get(first - end..).unwrap_or_default();
                let (rows, lines) = fitting(rest.get(..CHUNK_ROWS).unwrap_or(rest));
                (ChangeRows::Skus(rows), lines)
            }
            PlannedRows::Levels { rows, is_available, id } => {
                let read = self.read_history(data, rows, *is_available, history, index);
                read.map_err(|error| Problem::internal(error.to_string()))?;
                let (mut levels, mut lines) = (Vec::new(), Vec::new());
                for Lined { line, row } in rows.get(range).unwrap_or_default() {
                    match self.level(data, row, *is_available, format!("{id}:{line}")) {
                        Ok(level) => {
                            levels.push(level);
                            lines.push(*line);
                        }
                        Err(reason) => refused.push(LineError::new(*line, reason)),
                    }
                }
                (ChangeRows::Levels(levels), lines)
            }
            PlannedRows::Movements(rows) => {
                let (rows, lines) = copied(rows.get(range).unwrap_or_default());
                (ChangeRows::Movements(rows), lines)
            }
            PlannedRows::Receipt { reference, delivery, lines } => {
                let (rows, lines) = copied(lines);
                let (reference, delivery) = (reference.clone(), delivery.clone());
                (ChangeRows::Receipt { reference, delivery, lines: rows }, lines)
            }
            PlannedRows::Listings(rows) => {
                let (rows, lines) = fitting(rows.get(range).unwrap_or_default());
                (ChangeRows::Listings(rows), lines)
            }
            PlannedRows::Skus(_, rows) => {
                let (rows, lines) = fitting(rows.get(range).unwrap_or_default());
                (ChangeRows::Skus(rows), lines)
            }
            PlannedRows::Policies { policies, replaces } => {
                (ChangeRows::Policies { policies: policies.clone(), replaces: *replaces }, vec![1])
            }
        };
        self.done += lines.len() + refused.len();
        let step = ChangeStep::Piece { change: self.change, through: count(self.done), rows };
        Ok(Some(Chunk { step, lines, refused }))
    }

    /// Notes the movements of the plan's SKUs from the earliest count up to a log index.
    fn read_history(
        &mut self,
        data: &Data,
        rows: &[Lined<PlannedLevel>],
        is_available: bool,
        history: &History,
        index: u64,
    ) -> Result<(), HistoryError> {
        let from = if let Some(from) = self.unread {
            from
        } else {
            self.skus = rows.iter().map(|lined| self.hasher.hash_one(&lined.row.sku)).collect();
            let earliest = rows.iter().filter_map(|lined| lined.row.at).min();
            let first = earliest.map(|at| history.first_after(at, index)).transpose()?;
            first.unwrap_or(u64::MAX).min(self.came + 1)
        };
        for line in history.between(from, index) {
            let (index, mut movement, _) = line?;
            // Under today's name, the two sides of a rename cancel each other out.
            movement.sku = data.names.renames.since(&movement.sku, index.saturating_sub(1)).into();
            let sign = sign_of(movement.kind, is_available);
            if sign != 0
                && !is_count(&movement)
                && self.skus.contains(&self.hasher.hash_one(&movement.sku))
            {
                let Occurrence { at: happened, index, .. } = movement.occurrence(index);
                let units = sign * movement.quantity;
                let later = self.later.entry((movement.sku, movement.location)).or_default();
                later.push(LaterMovement { index, happened, units });
            }
        }
        self.unread = Some(from.max(index + 1));
        Ok(())
    }

    fn level(
        &self,
        data: &Data,
        row: &PlannedLevel,
        is_available: bool,
        id: String,
    ) -> Result<CountedLevel, String> {
        let PlannedLevel { sku, location, units, at } = row;
        let level = data.level(sku, location);
        let counted = level
            .as_ref()
            .and_then(|_| data.standing_count(sku, location))
            .filter(|count| count.index != self.change);
        if let Some(count) =
            counted.filter(|count| at.map_or(count.index > self.came, |at| count.at > at))
        {
            let is_change = data.changes.by_id().contains_key(&count.index);
            let fix = if is_change {
                format!("; to overrule that, undo change {}", count.index)
            } else {
                String::new()
            };
            let past = if at.is_some() { "; past stock values omit this count too" } else { "" };
            let time = rfc3339(count.at);
            return Err(format!("stale: {sku:?} was counted later, at {time}{fix}{past}"));
        }
        let key = (sku.clone(), location.clone());
        let is_later = |movement: &&LaterMovement| {
            at.map_or(movement.index > self.came, |at| movement.happened > at)
        };
        let later = self.later.get(&key).into_iter().flatten().filter(is_later);
        let later = later.map(|movement| movement.units).fold(0, i64::saturating_add);
        let (on_hand, unavailable) = level
            .as_ref()
            .map_or((0, 0), |level| (level.on_hand, level.on_hand - level.available()));
        let now = if is_available {
            units.saturating_add(later).saturating_add(unavailable).max(0)
        } else {
            later.saturating_add(*units.max(&0))
        };
        let seen = level.and_then(|level| level.count).map_or(0, |count| count.index);
        // A shipment that is reported late changes no available units, so it is not taken back.
        let at = if is_available { None } else { *at };
        Ok(CountedLevel {
            id,
            sku: key.0,
            location: key.1,
            difference: now.saturating_sub(on_hand),
            seen,
            at,
        })
    }
}

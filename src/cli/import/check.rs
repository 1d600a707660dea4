//! Checks the rows of a file before any of them is sent.

use std::collections::HashSet;
use std::hash::{BuildHasher as _, RandomState};
use std::num::IntErrorKind;

use state::ledger::{MovementKind as Movement, is_quantity};
use state::limits::QUANTITY_MAX;

use crate::cli::rows::FileRow;
use api::export::{LEVEL_COLUMNS, MOVEMENT_COLUMNS};
use config::nearest;
use model::movements::MovementInput;

const LEVEL_TAKEN: [&str; 3] = ["sku", "location", "on_hand"];
const MOVEMENT_TAKEN: [&str; 10] = [
    "id",
    "kind",
    "sku",
    "quantity",
    "location",
    "to_location",
    "channel",
    "reference",
    "reason",
    "occurred_at",
];

/// The content of a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FileKind {
    /// Quantities.
    Levels,
    /// Movements.
    Movements,
}

impl FileKind {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Levels => "levels",
            Self::Movements => "movements",
        }
    }

    /// The columns that are used. Further columns of an export are ignored.
    fn taken(self) -> &'static [&'static str] {
        match self {
            Self::Levels => &LEVEL_TAKEN,
            Self::Movements => &MOVEMENT_TAKEN,
        }
    }

    fn exported(self) -> &'static [&'static str] {
        match self {
            Self::Levels => &LEVEL_COLUMNS,
            Self::Movements => &MOVEMENT_COLUMNS,
        }
    }

    fn required(self) -> &'static [&'static str] {
        match self {
            Self::Levels => &["sku", "on_hand"],
            Self::Movements => &["kind", "sku", "quantity"],
        }
    }

    fn unknown(self, column: &str) -> Option<String> {
        let known = || self.taken().iter().chain(self.exported()).copied();
        if column.is_empty() || known().any(|name| name == column) {
            return None;
        }
        let near = nearest(column, known()).map(|name| format!("; is {name:?} meant?"));
        Some(format!("{} have no column {column:?}{}", self.name(), near.unwrap_or_default()))
    }
}

/// The meaning of a valid row.
pub(super) enum RowMeaning {
    /// A movement to book. Its `id` is empty if the row has none, and a count has no `as_of` yet.
    Row(Box<MovementInput>),
    /// Units that were reserved or released. A reservation cannot be imported.
    Nothing,
}

/// Checks rows one after the other.
pub(super) struct Checker {
    kind: FileKind,
    /// The location of rows that name none.
    main: String,
    /// Hashes of rows that may occur only once. Each takes eight bytes. Of files with a hundred million rows, one in
    /// four thousand would be refused for two different rows with the same hash.
    seen: HashSet<u64>,
    hasher: RandomState,
}

impl Checker {
    /// Creates a checker for a file with these columns.
    pub(super) fn new(columns: &[&str], main: &str) -> Result<Self, String> {
        let has = |name: &str| columns.contains(&name);
        let kind = match (has("kind"), has("on_hand")) {
            (true, _) => FileKind::Movements,
            (false, true) => FileKind::Levels,
            _ => {
                let why =
                    "levels need the columns sku and on_hand, movements kind, sku and quantity";
                return Err(format!("{why}; these are {}", columns.join(", ")));
            }
        };
        if let Some(unknown) = columns.iter().find_map(|column| kind.unknown(column)) {
            return Err(unknown);
        }
        if let Some(missing) = kind.required().iter().find(|name| !has(name)) {
            return Err(format!("{} need a column {missing}", kind.name()));
        }
        let (seen, hasher) = (HashSet::new(), RandomState::new());
        Ok(Self { kind, main: main.into(), seen, hasher })
    }

    pub(super) const fn kind(&self) -> FileKind {
        self.kind
    }

    /// The meaning of a row, or why it cannot be imported.
    pub(super) fn check(&mut self, row: &FileRow) -> Result<RowMeaning, String> {
        if let Some(unknown) = row.cells.iter().find_map(|(name, _)| self.kind.unknown(name)) {
            return Err(unknown);
        }
        if let Some(empty) = self.kind.required().iter().find(|name| row.get(name).is_none()) {
            return Err(format!("{empty}: nothing stands here"));
        }
        let movement = match self.kind {
            FileKind::Levels => level(row)?,
            FileKind::Movements
                if matches!(row.get("kind"), Some("hold" | "release" | "grant" | "surrender")) =>
            {
                return Ok(RowMeaning::Nothing);
            }
            FileKind::Movements => movement(row)?,
        };
        // Errors that the node would find in the row's form are reported here, with its line.
        let mut complete = movement.clone();
        if complete.id.is_empty() {
            complete.id = "import".into();
        }
        complete.as_of = complete.count.map(|_| 0);
        api::movements::check(complete, &self.main)?;
        self.once(row)?;
        Ok(RowMeaning::Row(Box::new(movement)))
    }

    fn once(&mut self, row: &FileRow) -> Result<(), String> {
        let (what, hash) = match (self.kind, row.get("id")) {
            (FileKind::Levels, _) => {
                let location = row.get("location").unwrap_or(&self.main);
                let hash = self.hasher.hash_one((row.get("sku"), location));
                ("this SKU at this location", hash)
            }
            (FileKind::Movements, Some(id)) => ("this id", self.hasher.hash_one(id)),
            (FileKind::Movements, None) => return Ok(()),
        };
        if self.seen.insert(hash) {
            return Ok(());
        }
        Err(format!("{what} stands in an earlier row too"))
    }
}

/// A level as a count of the stock on hand.
fn level(row: &FileRow) -> Result<MovementInput, String> {
    let on_hand = whole(row, "on_hand")?;
    if on_hand < 0 {
        return Err("on_hand: nothing below zero can be counted; import 0, or an adjustment".into());
    }
    if on_hand > QUANTITY_MAX {
        return Err(format!("on_hand: {QUANTITY_MAX} at the most"));
    }
    Ok(MovementInput {
        kind: Movement::Adjustment.name().into(),
        sku: text(row, "sku").unwrap_or_default(),
        location: text(row, "location"),
        count: Some(on_hand),
        reason: Some("import".into()),
        ..MovementInput::default()
    })
}

fn movement(row: &FileRow) -> Result<MovementInput, String> {
    let quantity = whole(row, "quantity")?;
    let kind = Movement::NAMES.iter().find(|(name, _)| row.get("kind") == Some(*name));
    if let Some((name, kind)) = kind.filter(|(_, kind)| !is_quantity(*kind, quantity)) {
        return Err(match quantity {
            0 => "quantity: zero moves nothing; leave the row out".into(),
            n if n < 0 && *kind != Movement::Adjustment => {
                format!(
                    "quantity: negative; a {name} is positive, only an adjustment may be negative"
                )
            }
            _ => format!("quantity: {QUANTITY_MAX} at the most"),
        });
    }
    let to = row.get("to_location");
    if row.get("kind") == Some("transfer") && (to.is_none() || to == row.get("location")) {
        return Err("to_location: a transfer needs one that differs from location".into());
    }
    Ok(MovementInput {
        id: text(row, "id").unwrap_or_default(),
        kind: text(row, "kind").unwrap_or_default(),
        sku: text(row, "sku").unwrap_or_default(),
        quantity: Some(quantity),
        count: None,
        as_of: None,
        location: text(row, "location"),
        channel: text(row, "channel"),
        to_location: text(row, "to_location"),
        reference: text(row, "reference"),
        reason: text(row, "reason"),
        // An exported movement without a time of its own happened when it was committed.
        occurred_at: text(row, "occurred_at").or_else(|| text(row, "time")),
    })
}

fn text(row: &FileRow, column: &str) -> Option<String> {
    row.get(column).map(Into::into)
}

/// A whole number, as people and spreadsheets write it without separators.
fn whole(row: &FileRow, column: &str) -> Result<i64, String> {
    let text = row.get(column).unwrap_or_default();
    text.parse::<i64>().map_err(|error| match error.kind() {
        IntErrorKind::PosOverflow | IntErrorKind::NegOverflow => {
            format!("{column}: {text} is too large")
        }
        _ => format!("{column}: {text:?} is not a whole number; write 1234, not 1,234 or 1234.0"),
    })
}

//! The plan for a file of levels or of movements.

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap, HashSet};

use sha2::{Digest as _, Sha256};
use sheets::name::{is_long, is_rounded};
use sheets::stock::{LevelRow, Levels, MovementRow, StockRows, check_units};
use sheets::time::Times;
use sheets::{Document, FileOptions, Hint, LineError, Reading};
use state::Data;
use state::changes::FeedSettings;
use state::command::MovementRequest;
use state::ledger::{MovementKind, is_quantity};
use state::limits::{CHANGE_KEEP_MS, CLOCKS_APART_MS, QUANTITY_MAX};
use state::links::names::{composed, trimmed};

use super::chunks::{Lined, Plan, PlannedLevel, PlannedRows};
use super::edits;
use super::names::{self, Locations};
use super::upload::Upload;
use context::Problem;
use context::http::view::count;
use inventory::stock::details::checksum;
use inventory::stock::movements;
use runtime::clock::{now_ms, rfc3339};
use schema::changes::{LocationQuery, StockImportQuery};
use schema::movements::MovementInput;

/// References that a change remembers.
const REFERENCES_MAX: usize = 16;
const ELSEWHERE: &str = "of locations that are left out";

/// The beginning of the ids of a file's rows.
#[must_use]
fn file_id(bytes: &[u8]) -> String {
    format!("import:{}", hex::encode(Sha256::digest(bytes)).get(..12).unwrap_or_default())
}

/// The request for a row. Its id is made of [`file_id`] and its line, unless it has its own.
#[must_use]
fn movement_input(file: &str, row: MovementRow) -> MovementInput {
    MovementInput {
        id: row.id.unwrap_or_else(|| format!("{file}:{}", row.line)),
        kind: row.kind.as_str().into(),
        sku: row.sku,
        quantity: Some(row.quantity),
        count: None,
        as_of: None,
        location: row.location,
        channel: row.channel,
        to_location: row.to_location,
        reference: row.reference,
        reason: row.reason,
        occurred_at: row.occurred_at,
    }
}

/// Reads and checks a file. `feed` has the settings of the feed that sent it.
pub(crate) fn plan(
    data: &Data,
    file: &Upload,
    location_query: &LocationQuery,
    options: &StockImportQuery,
    feed: Option<&FeedSettings>,
) -> Result<Plan, Problem> {
    let mut reading = Reading::default();
    let file_error = |reason: String| file.rejection(&LineError::new(1, reason));
    let is_sku = |sku: &str| data.stock.get(sku).is_some();
    let mut locations = Locations::new(data, location_query, &mut reading)?;
    let is_location = locations.matcher();
    let form =
        FileOptions { is_sku: Some(&is_sku), is_location: Some(&is_location), ..file.options() };
    let rows = sheets::stock::read(file.document(), form, &mut reading);
    let rows = rows.map_err(|error| file.rejection(&error))?;
    let counted_at = stated_time(file, options, &mut reading)?;
    let id = file_id(file.bytes());
    let mut edited = Vec::new();
    let rows = match rows {
        StockRows::Levels(mut levels) => {
            levels.has_lots |= options.list && reading.shop.is_none();
            check_locations(&levels, file, location_query, &mut locations, &mut reading)?;
            let is_available = levels.is_available;
            let mut plan = LevelPlan {
                data,
                feed,
                counted_at,
                is_available,
                edited: &mut edited,
                rows: Vec::new(),
                positions: HashMap::new(),
                names: HashSet::new(),
            };
            plan.add_all(levels, &mut locations, &mut reading);
            if is_available {
                reading.assume("its quantities are the available ones: units that are sold and not shipped come on top".into());
            }
            PlannedRows::Levels { rows: plan.rows, is_available, id }
        }
        StockRows::Movements(_) if feed.is_some() || counted_at.is_some() => {
            return Err(file_error("these are movements, and levels are expected".into()));
        }
        StockRows::Movements(rows) => {
            PlannedRows::Movements(requests(data, &id, rows, &mut locations, &mut reading))
        }
    };
    // An interrupted import resumes by its row number. So the edited lines are part of the digest: with other
    // conflicts, it is another import.
    let meaning = (location_query, counted_at);
    let digest =
        if edited.is_empty() { file.digest(&meaning) } else { file.digest(&(meaning, &edited)) };
    let mut plan = Plan { is_of_state: !edited.is_empty(), edited, ..Plan::new(rows, digest) };
    // A feed whose form has changed must not go on with the few rows that still fit.
    if !options.skip_bad || feed.is_some() && reading.bad * 4 > count(plan.len()) {
        reading.hints.extend(feed.is_none().then_some(Hint::SkipBad));
        file.check(&mut reading, plan.len(), if feed.is_some() { "" } else { "; correct them" })?;
    }
    let needs_rows = feed.is_some() || !reading.unread.is_empty() && !file.is_product_sheet;
    if plan.len() == 0 && reading.bad == 0 && needs_rows {
        return Err(file_error(format!(
            "no row has a quantity of a SKU. {}",
            reading.notes().join("; ")
        )));
    }
    if feed.is_some_and(|feed| feed.zeroes_missing) {
        add_missing(data, &mut plan.rows, &locations.default_location, counted_at, &mut reading);
    }
    let references = references(&plan.rows);
    Ok(Plan { reading, references, new_locations: locations.new, ..plan })
}

/// The time of the count, if the request states it.
fn stated_time(
    file: &Upload,
    options: &StockImportQuery,
    reading: &mut Reading,
) -> Result<Option<u64>, Problem> {
    let Some(text) = &options.counted_at else { return Ok(None) };
    let time = Times::new(file.options().time_zone).read("counted_at", text, reading);
    time.and_then(checked_time)
        .map(Some)
        .map_err(|reason| Problem::unprocessable("invalid", reason).with_named_field())
}

/// Refuses a file whose locations are in doubt.
fn check_locations(
    levels: &Levels,
    file: &Upload,
    location_query: &LocationQuery,
    locations: &mut Locations,
    reading: &mut Reading,
) -> Result<(), Problem> {
    if reading.shop.is_some() {
        let outer = |name| if levels.has_paths { warehouse_of(name) } else { name };
        let all = levels.rows.iter().filter_map(|row| row.location.as_deref()).map(outer).collect();
        locations
            .of_shop(&all, location_query.location.is_some(), reading)
            .map_err(|error| file.rejection(&error))?;
    }
    if location_query.location.is_none() {
        check_ditto(levels, file, &locations.default_location, reading)?;
    }
    Ok(())
}

/// The first references under which movements receive goods.
fn references(rows: &PlannedRows) -> Vec<String> {
    let PlannedRows::Movements(rows) = rows else { return Vec::new() };
    let received = rows.iter().filter(|row| row.row.kind == MovementKind::Receipt);
    let references: BTreeSet<&String> =
        received.filter_map(|lined| lined.row.reference.as_ref()).collect();
    references.into_iter().take(REFERENCES_MAX).cloned().collect()
}

/// An empty location among named ones may mean the one above it, as a merged cell of a workbook does.
fn check_ditto(
    levels: &Levels,
    file: &Upload,
    default_location: &str,
    reading: &mut Reading,
) -> Result<(), Problem> {
    let is_default =
        |row: &&LevelRow| row.location.as_ref().is_none_or(|own| own == default_location);
    let Some(row) = levels.rows.iter().skip_while(is_default).find(|row| row.location.is_none())
    else {
        return Ok(());
    };
    if matches!(file.document(), Document::Sheets(_)) {
        let reason = "location: nothing stands here, or the cell is merged; fill it in, or name the location of such rows";
        return Err(file.rejection(&LineError::new(row.line, reason).with(Hint::Location)));
    }
    reading.assume(format!(
        "rows without a location are at {default_location:?}, such as line {}",
        row.line
    ));
    Ok(())
}

/// The stock of a warehouse in Odoo, without its shelves: `WH/Stock`.
fn warehouse_of(path: &str) -> &str {
    path.match_indices('/').nth(1).and_then(|(end, _)| path.get(..end)).unwrap_or(path)
}

fn checked_time(at: u64) -> Result<u64, String> {
    let now = now_ms();
    if at > now + CLOCKS_APART_MS {
        Err(format!("counted_at: {} has not come yet; is its time zone right?", rfc3339(at)))
    } else if at + CHANGE_KEEP_MS < now {
        Err(format!("counted_at: {} is more than 90 days ago", rfc3339(at)))
    } else {
        Ok(at.min(now))
    }
}

/// The levels of a file so far.
struct LevelPlan<'a> {
    data: &'a Data,
    feed: Option<&'a FeedSettings>,
    counted_at: Option<u64>,
    is_available: bool,
    /// The lines of this cluster's export that were edited, and have no conflict.
    edited: &'a mut Vec<u64>,
    rows: Vec<Lined<PlannedLevel>>,
    /// The index of each row, and the file's name of its location.
    positions: HashMap<(String, String), (usize, Option<String>)>,
    /// The names and locations under which rows have named SKUs that have former names.
    names: HashSet<(String, String)>,
}

impl LevelPlan<'_> {
    fn add_all(&mut self, levels: Levels, locations: &mut Locations, reading: &mut Reading) {
        for row in levels.rows {
            if let Err(reason) = self.add(&row, levels.has_lots, locations, reading) {
                reading.add_error(row.line, reason);
                reading.unread.push(row.sku);
            }
        }
        if levels.has_lots && reading.bad > 0 {
            let unread: HashSet<&str> =
                reading.unread.iter().map(|sku| self.data.sku_named(sku)).collect();
            // The sum of the other lots would be too small.
            self.rows.retain(|lined| !unread.contains(lined.row.sku.as_str()));
        }
    }

    /// The units that a row sets; `None` if it is of this cluster's export, and was not edited.
    fn units(
        &mut self,
        row: &LevelRow,
        level: &PlannedLevel,
        reading: &mut Reading,
    ) -> Result<Option<i64>, String> {
        let Some(exported) = &row.exported else { return Ok(Some(row.units)) };
        let is_own = self.feed.is_none()
            && exported.original.checksum == checksum(self.data, &row.sku, &level.location)
            && self.data.level(&level.sku, &level.location).is_some();
        if !is_own {
            reading.assume(
                "rows that were exported for another installation or level are set as they stand"
                    .into(),
            );
            return check_units("quantity", row.units, false).map(|()| Some(row.units));
        }
        let units = edits::edited_units(self.data, level, exported, self.is_available)?;
        if units.is_some() {
            self.edited.push(row.line);
        } else {
            reading.leave_out(row.line, "with the exported on_hand and available");
        }
        Ok(units)
    }

    fn add(
        &mut self,
        row: &LevelRow,
        has_lots: bool,
        locations: &mut Locations,
        reading: &mut Reading,
    ) -> Result<(), String> {
        let sku = names::sku(self.data, &row.sku, reading)?;
        let is_unknown = self.feed.is_some_and(|feed| !feed.creates_skus)
            && self.data.stock.get(sku.as_str()).is_none();
        let is_complete_list = self.feed.is_some() || reading.shop.is_some();
        let is_kit = is_complete_list && self.data.kits.components(&sku).is_some();
        let is_stockless = is_complete_list && self.data.check_may_have_stock(&sku).is_err();
        let location = locations.of_row(row.location.as_deref(), reading)?;
        let location = if !is_unknown && !is_kit && !is_stockless { location } else { None };
        let Some(location) = location else {
            let what = if is_kit {
                "of bundles"
            } else if is_stockless {
                "of SKUs without stock"
            } else if is_unknown {
                "of unknown SKUs"
            } else {
                ELSEWHERE
            };
            reading.leave_out(row.line, what);
            reading.unread.extend(is_unknown.then_some(sku));
            return Ok(());
        };
        if self.data.check_writable(&location).is_err() {
            reading.leave_out(row.line, "of read-only locations");
            return Ok(());
        }
        let at = row.counted_at.map(checked_time).transpose()?.or(self.counted_at);
        // A warehouse may still count SKUs apart that were merged.
        let is_other_name = reading.shop.is_none()
            && !self.data.names.renames.previous_names(&sku).is_empty()
            && self.names.insert((trimmed(&row.sku).into(), location.clone()));
        let new = PlannedLevel { sku, location, units: row.units, at };
        let Some(units) = self.units(row, &new, reading)? else { return Ok(()) };
        // A new SKU may stand in the file in two spellings.
        let is_plain = new.sku.is_ascii() || self.data.stock.get(new.sku.as_str()).is_some();
        let name = if is_plain { new.sku.clone() } else { composed(&new.sku).into() };
        match self.positions.entry((name, new.location.clone())) {
            Entry::Vacant(entry) => {
                entry.insert((
                    self.rows.len(),
                    row.location.clone().filter(|own| *own != new.location),
                ));
                let level = PlannedLevel { units, ..new };
                self.rows.push(Lined { line: row.line, row: level });
            }
            Entry::Occupied(entry) => {
                let (n, called) = entry.get();
                let Some(Lined { line, row: level }) = self.rows.get_mut(*n) else { return Ok(()) };
                let is_other_place = called
                    .as_ref()
                    .zip(row.location.as_ref())
                    .is_some_and(|(one, other)| one != other);
                // A shop names a SKU with each of its listings.
                if has_lots || is_other_place || is_other_name {
                    level.units = level.units.saturating_add(units).min(QUANTITY_MAX);
                    reading.assume("rows of one SKU and location were added up".into());
                } else if reading.shop.is_none() || level.units != units {
                    return Err(format!(
                        "this SKU at this location stands in an earlier row too: line {line}"
                    ));
                }
            }
        }
        Ok(())
    }
}

/// Adds a row of 0 for each level with stock that a feed's file lacks, at the locations of the file.
fn add_missing(
    data: &Data,
    rows: &mut PlannedRows,
    default_location: &str,
    at: Option<u64>,
    reading: &mut Reading,
) {
    let PlannedRows::Levels { rows, .. } = rows else { return };
    let reported: HashSet<(&str, &str)> =
        rows.iter().map(|lined| (lined.row.sku.as_str(), lined.row.location.as_str())).collect();
    let mut locations: BTreeSet<&str> = reported.iter().map(|(_, location)| *location).collect();
    locations.extend(locations.is_empty().then_some(default_location));
    let unread: HashSet<&str> = reading.unread.iter().map(|sku| data.sku_named(sku)).collect();
    let alike: HashMap<String, &str> = unread.iter().map(|sku| (names::loose(sku), *sku)).collect();
    let rounded = unread.iter().find(|sku| is_rounded(sku));
    let (mut missing, mut warnings) = (Vec::new(), Vec::new());
    for (sku, stock) in data.stock.iter().filter(|(sku, _)| !unread.contains(sku.as_str())) {
        let stocked = stock
            .levels
            .packed()
            .filter(|(at, level)| locations.contains(at.as_str()) && level.get().on_hand > 0);
        for (location, _) in
            stocked.filter(|(at, _)| !reported.contains(&(sku.as_str(), at.as_str())))
        {
            if let Some(cell) = alike.get(&names::loose(sku)).or(rounded.filter(|_| is_long(sku))) {
                warnings.push(format!("it lacks {sku:?} and has {cell:?}, so that level stays"));
            } else {
                let (sku, location) = (sku.to_string(), location.to_string());
                missing.push(Lined { line: 0, row: PlannedLevel { sku, location, units: 0, at } });
            }
        }
    }
    for reason in warnings {
        reading.add_error(0, reason);
    }
    if !missing.is_empty() {
        reading.assume(format!("levels that it lacks are 0: {}", missing.len()));
    }
    rows.append(&mut missing);
}

fn requests(
    data: &Data,
    file: &str,
    rows: Vec<MovementRow>,
    locations: &mut Locations,
    reading: &mut Reading,
) -> Vec<Lined<MovementRequest>> {
    let (mut requests, mut ids) = (Vec::new(), HashSet::new());
    for row in rows {
        let line = row.line;
        match request(data, movement_input(file, row), locations, reading) {
            Ok(Some(row)) if ids.insert(row.key) => requests.push(Lined { line, row }),
            Ok(Some(_)) => reading.add_error(line, "this id stands in an earlier row too"),
            Ok(None) => reading.leave_out(line, ELSEWHERE),
            Err(reason) => reading.add_error(line, reason),
        }
    }
    requests
}

fn request(
    data: &Data,
    input: MovementInput,
    locations: &mut Locations,
    reading: &mut Reading,
) -> Result<Option<MovementRequest>, String> {
    let (from, to) = (input.location.clone(), input.to_location.clone());
    let request = movements::check(input, &locations.default_location, data)?;
    names::sku(data, &request.sku, reading)?;
    let Some(location) = locations.of_row(from.as_deref(), reading)? else { return Ok(None) };
    let to_location = to.map(|to| locations.of_row(Some(&to), reading)).transpose()?.flatten();
    let (kind, quantity) = (request.kind, request.quantity);
    let signed = if kind == MovementKind::Incoming { MovementKind::Adjustment } else { kind };
    if !is_quantity(signed, quantity) {
        return Err(match quantity {
            0 => "quantity: zero moves nothing; leave the row out".into(),
            n if n < 0 && signed != MovementKind::Adjustment => {
                format!(
                    "quantity: negative; a {} is positive, an adjustment may be negative",
                    kind.name()
                )
            }
            _ => format!("quantity: {QUANTITY_MAX} at the most"),
        });
    }
    if kind == MovementKind::Transfer && to_location.as_ref().is_none_or(|to| *to == location) {
        return Err("to_location: a transfer needs one that differs from location".into());
    }
    Ok(Some(MovementRequest { location, to_location, ..request }))
}

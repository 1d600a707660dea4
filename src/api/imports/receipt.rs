//! The plan for a file of goods that are received against a reference.

use std::collections::{BTreeMap, BTreeSet};

use sheets::name::folded;
use sheets::receipt::ReceiptRow;
use sheets::{FileOptions, Hint, LineError, Reading};
use state::Data;
use state::changes::{ChangeKind, PurchaseTerms, Receipt, ReceiptLine, ReceivedLine};
use state::limits::{NAME_LEN_MAX, RECEIPT_LINES_MAX};

use super::chunks::{Lined, Plan, PlannedRows};
use super::incoming::{self, Destinations};
use super::names::{self, Locations};
use super::upload::Upload;
use context::Problem;
use context::http::view::{count, nearest};
use context::wording::counted;
use runtime::clock::rfc3339;
use schema::changes::{
    LocationQuery, ReceiptDetails, ReceiptLineDetails, ReceiptQuery, ReceiptSummary,
};

/// Unknown SKUs for which the nearest known one is looked for.
const NEAREST_MAX: u64 = 10;

type Lines = BTreeMap<(String, String), Lined<ReceivedLine>>;

pub(super) fn plan(
    data: &Data,
    file: &Upload,
    places: &LocationQuery,
    options: &ReceiptQuery,
) -> Result<Plan, Problem> {
    let reference = incoming::spelling(data, &options.reference);
    let (reference, delivery) =
        (reference.as_str(), options.delivery.as_deref().unwrap_or_default().trim());
    if reference.is_empty() || reference.len().max(delivery.len()) > NAME_LEN_MAX {
        let reason =
            format!("a reference has 1 to {NAME_LEN_MAX} bytes, and so has the name of a delivery");
        return Err(Problem::unprocessable("invalid", reason));
    }
    let mut reading = Reading::default();
    let whole = |reason: String| file.rejection(&LineError::new(1, reason));
    let is_sku = |sku: &str| data.stock.get(sku).is_some();
    let form = FileOptions { is_sku: Some(&is_sku), ..file.options() };
    let rows = sheets::receipt::read(file.document(), form, reference, &mut reading);
    let rows = rows.map_err(|fault| file.rejection(&fault))?;
    let mut locations = Locations::new(data, places, &mut reading)?;
    let mut lines = Lines::new();
    let receipt = data.receipt(reference).unwrap_or_default();
    let ordered = places.location.is_none().then(|| Destinations::of(data, reference, &receipt));
    for row in &rows {
        if let Err(reason) = add(
            data,
            row,
            options.new_skus,
            ordered.as_ref(),
            &mut lines,
            &mut locations,
            &mut reading,
        ) {
            reading.add_error(row.line, reason);
        }
    }
    let mut named = receipt.lines.values().flat_map(|line| line.arrived.keys());
    let delivery =
        named.find(|name| folded(name).eq(folded(delivery))).map_or(delivery, String::as_str);
    for (place @ (sku, location), Lined { line, row }) in &mut lines {
        let mut receipt_line = receipt.lines.get(place).cloned().unwrap_or_default();
        data.changes.add_singles([reference, sku, location], &mut receipt_line);
        if let Err(reason) =
            compare(data, &receipt_line, row, delivery, options.replace, &mut reading)
        {
            reading.add_error(*line, reason);
        }
    }
    file.check(&mut reading, lines.len(), "; correct them")?;
    if lines.is_empty() || lines.len() > RECEIPT_LINES_MAX {
        return Err(whole(format!("a receipt has 1 to {RECEIPT_LINES_MAX} lines with a quantity")));
    }
    let digest = file.digest(&(places, options));
    let last = data.changes.by_id().get(&receipt.change);
    let unread: BTreeSet<&str> = reading.unread.iter().map(|sku| data.sku_named(sku)).collect();
    let lacking = if last.is_some_and(|last| last.header.digest == digest) {
        Vec::new()
    } else {
        lacking(&receipt, &lines, &unread, delivery, options.replace)
            .map_err(|reason| file.rejection(&LineError::new(1, reason).with(Hint::Delivery)))?
    };
    if !lacking.is_empty() {
        reading.assume(format!(
            "it lacks {} of the last file, now taken back",
            counted(count(lacking.len()), "line")
        ));
    }
    let mut lines: Vec<_> = lines.into_values().collect();
    lines.sort_by_key(|line| line.line);
    lines.extend(lacking.into_iter().map(|row| Lined { line: 0, row }));
    let rows =
        PlannedRows::Receipt { reference: reference.into(), delivery: delivery.into(), lines };
    let plan =
        Plan { terms: incoming::new_terms(data, reference, options)?, ..Plan::new(rows, digest) };
    Ok(Plan { reading, new_locations: locations.new, references: vec![reference.into()], ..plan })
}

/// A reference, in the letter case of its earlier files.
pub(super) fn known_as<'a>(data: &'a Data, reference: &'a str) -> &'a str {
    let headers = data.changes.by_id().values().map(|change| &change.header);
    let mut references = headers
        .filter(|header| header.kind == ChangeKind::Receipt)
        .flat_map(|header| &header.references);
    let reference = reference.trim();
    references
        .find(|candidate| folded(candidate).eq(folded(reference)))
        .map_or(reference, String::as_str)
}

/// Converts a running total of received units into the units of the unnamed partial receipt. Adds a note if the stock
/// was counted since they arrived.
fn compare(
    data: &Data,
    line: &ReceiptLine,
    row: &mut ReceivedLine,
    delivery: &str,
    replaces: bool,
    reading: &mut Reading,
) -> Result<(), String> {
    let ReceivedLine { sku, location, arrived: Some(units), .. } = row else { return Ok(()) };
    let (own, total) = (line.units(delivery), line.total() - line.only_in_erp());
    let others = total - own;
    if delivery.is_empty() && others > 0 {
        let so_far =
            format!("{total} of {sku:?} have arrived so far, {others} of them in other deliveries");
        if *units >= total || replaces && *units >= others {
            *units -= others;
        } else if *units == own && !replaces {
            reading.assume(format!("{so_far}; its line repeats the others, and changes nothing"));
        } else {
            reading.hints.insert(Hint::Delivery);
            return Err(format!(
                "{so_far}. Say whether this is another partial receipt, or the corrected total, which cannot be below {others}"
            ));
        }
    }
    let arrival = if *units == own { None } else { line.arrived.get(delivery) };
    if arrival.is_some_and(|arrival| data.has_counted(sku, location, arrival)) {
        let effect = if *units < own {
            "its correction moves no units"
        } else {
            "the further units come on top; if that count had them, count again"
        };
        reading.assume(format!("{sku:?} was counted since it arrived, so {effect}"));
    }
    Ok(())
}

/// Adds a row to its line. A SKU may stand in several rows.
fn add(
    data: &Data,
    row: &ReceiptRow,
    creates: bool,
    ordered: Option<&Destinations<'_>>,
    lines: &mut Lines,
    locations: &mut Locations,
    reading: &mut Reading,
) -> Result<(), String> {
    let sku = names::sku(data, &row.sku, reading)?;
    if !creates && data.stock.get(sku.as_str()).is_none() {
        let suggestion = || nearest(&sku, data.stock.iter().map(|(sku, _)| sku.as_str()));
        let near = (reading.bad < NEAREST_MAX)
            .then(suggestion)
            .flatten()
            .map(|near| format!("; is {near:?} meant?"));
        reading.hints.insert(Hint::NewSkus);
        return Err(format!("there is no SKU {sku:?}{}", near.unwrap_or_default()));
    }
    let location = match ordered {
        Some(ordered) if row.location.is_none() => Some(ordered.of_sku(&sku, reading)?),
        _ => locations.of_row(row.location.as_deref(), reading)?,
    };
    let Some(location) = location else {
        reading.leave_out(row.line, "of locations that are left out");
        return Ok(());
    };
    let empty = ReceivedLine {
        sku: sku.clone(),
        location: location.clone(),
        expected: None,
        arrived: None,
    };
    let line =
        &mut lines.entry((sku, location)).or_insert(Lined { line: row.line, row: empty }).row;
    for (sum, units) in [(&mut line.expected, row.expected), (&mut line.arrived, row.arrived)] {
        *sum = sum.iter().copied().chain(units).reduce(i64::saturating_add);
    }
    Ok(())
}

/// The lines that revert the rows which the last file of a partial receipt had and this file lacks. A file with fewer
/// lines is either a correction or a further partial receipt. If it could be both, a person must say which.
fn lacking(
    receipt: &Receipt,
    lines: &Lines,
    unread: &BTreeSet<&str>,
    delivery: &str,
    replaces: bool,
) -> Result<Vec<ReceivedLine>, String> {
    let has_arrived = lines.values().any(|line| line.row.arrived.is_some());
    let has_expected =
        delivery.is_empty() && lines.values().any(|line| line.row.expected.is_some());
    let (mut lacking, mut same) = (Vec::new(), 0);
    let last =
        receipt.lines.values().filter_map(|line| Some(line.arrived.get(delivery)?.change)).max();
    for (key @ (sku, location), line) in &receipt.lines {
        let arrival = line.arrived.get(delivery);
        let arrived = if has_arrived { arrival.map(|arrival| arrival.units) } else { None };
        let expected = if has_expected { line.expected } else { None };
        if let Some(Lined { row, .. }) = lines.get(key) {
            let is_same = if has_arrived && arrived.is_some() {
                row.arrived == arrived
            } else {
                row.expected == expected
            };
            // An equal quantity is no sign of a repeated line while units are open: the rest may be as large as the
            // first part.
            let may_be_rest = !has_expected && line.expected > Some(line.total());
            same += usize::from(is_same && !may_be_rest && arrived.or(expected).is_some());
        } else if arrived.or(expected).is_some()
            && !unread.contains(sku.as_str())
            && (replaces || arrival.is_none_or(|arrival| Some(arrival.change) == last))
        {
            let [expected, arrived] = [expected, arrived].map(|units| units.map(|_| 0));
            lacking.push(ReceivedLine {
                sku: sku.clone(),
                location: location.clone(),
                expected,
                arrived,
            });
        }
    }
    let is_awaited = |key| receipt.lines.get(key).is_some_and(|line| line.total() == 0);
    if replaces || lacking.is_empty() {
        Ok(lacking)
    } else if has_arrived && lines.keys().all(is_awaited) {
        Ok(Vec::new())
    } else if same > lacking.len() {
        Ok(lacking)
    } else {
        Err(format!(
            "it lacks {} of the last file. Say whether it is another partial receipt, or corrects that file",
            counted(count(lacking.len()), "line")
        ))
    }
}

fn line_details(
    data: &Data,
    (sku, location): &(String, String),
    line: &ReceiptLine,
    booked: Option<i64>,
) -> ReceiptLineDetails {
    let (expected, arrived) = (line.expected, line.total());
    let open = expected.map(|expected| expected - arrived);
    ReceiptLineDetails {
        sku: sku.clone(),
        name: data.description(sku).name,
        location: location.clone(),
        expected,
        arrived,
        open,
        booked,
    }
}

/// The lines of a reference after a file, each with its difference from before.
pub(super) fn recorded_lines(
    data: &Data,
    before: &Receipt,
    after: &Receipt,
) -> Vec<ReceiptLineDetails> {
    let keys: BTreeSet<_> = before.lines.keys().chain(after.lines.keys()).collect();
    let line = |key: &(String, String)| {
        let line = after.lines.get(key).cloned().unwrap_or_default();
        line_details(
            data,
            key,
            &line,
            Some(line.of_files() - before.lines.get(key).map_or(0, ReceiptLine::of_files)),
        )
    };
    keys.into_iter().map(line).collect()
}

pub(super) fn details(data: &Data, reference: &str) -> Option<ReceiptDetails> {
    let reference = known_as(data, reference);
    let receipt = data.receipt(reference).filter(|receipt| !receipt.lines.is_empty())?;
    let names: BTreeSet<&String> =
        receipt.lines.values().flat_map(|line| line.arrived.keys()).collect();
    let PurchaseTerms { supplier, due } = incoming::terms(data, reference);
    Some(ReceiptDetails {
        supplier,
        due,
        reference: reference.into(),
        deliveries: names.into_iter().filter(|name| !name.is_empty()).cloned().collect(),
        lines: receipt
            .lines
            .iter()
            .map(|(key, line)| line_details(data, key, line, None))
            .collect(),
    })
}

/// The references of the changes before an id, newest first, each with the id of its last file.
pub(super) fn summaries(data: &Data, before: u64) -> impl Iterator<Item = (u64, ReceiptSummary)> {
    let mut seen = BTreeSet::new();
    data.changes.by_id().iter().rev().filter_map(move |(id, change)| {
        let is_receipt = change.header.kind == ChangeKind::Receipt;
        if !is_receipt {
            return None;
        }
        let reference = change.header.references.first()?;
        if !seen.insert(reference) || *id >= before {
            return None;
        }
        let lines = data.receipt(reference).filter(|receipt| !receipt.lines.is_empty())?.lines;
        let open = |line: &ReceiptLine| (line.expected.unwrap_or(0) - line.total()).max(0);
        let summary = ReceiptSummary {
            reference: reference.clone(),
            time: rfc3339(change.at),
            lines: lines.len(),
            arrived: lines.values().map(ReceiptLine::total).sum(),
            open: lines.values().map(open).sum(),
        };
        Some((*id, summary))
    })
}

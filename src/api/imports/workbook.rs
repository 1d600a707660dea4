//! Turns a workbook into text, for a node that has got one. It runs as a process of its own, with limits on its memory and
//! its time: see [`WORKBOOK_COMMAND`](super::WORKBOOK_COMMAND).
//!
//! A workbook can unpack to gigabytes, or make the library panic.

use std::io::{self, Cursor, Read as _, Write as _};

use calamine::{Data, Range, Reader as _, SheetType, SheetVisible, Sheets};
use rustix::process::{Resource, Rlimit, setrlimit};

use super::FILE_BYTES_MAX;

/// Bytes that a workbook may unpack to: a million rows of an export of movements.
const UNPACKED_MAX: u128 = 1 << 30;
const MEMORY_MAX: u64 = 3 << 30;
const SECONDS_MAX: u64 = 120;

type Workbook<'a> = Sheets<Cursor<&'a [u8]>>;

/// Converts standard input to standard output.
pub fn run() -> Result<(), String> {
    for (resource, max) in
        [(Resource::Data, MEMORY_MAX), (Resource::Cpu, SECONDS_MAX), (Resource::Core, 0)]
    {
        // It fails only if the limit is lower already.
        let _ = setrlimit(resource, Rlimit { current: Some(max), maximum: Some(max) });
    }
    // A small server runs out of memory below that limit. Linux must then kill this process instead of the node.
    let _ = std::fs::write("/proc/self/oom_score_adj", "1000");
    let mut bytes = Vec::new();
    io::stdin().read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    let mut workbook = open(&bytes)?;
    let sheets = workbook.sheets_metadata().iter();
    let shown = sheets.filter(|sheet| {
        sheet.visible == SheetVisible::Visible && sheet.typ == SheetType::WorkSheet
    });
    let mut text = Vec::new();
    for name in shown.map(|sheet| sheet.name.clone()).collect::<Vec<_>>() {
        let damaged =
            |error| format!("the sheet {name:?} cannot be read: {error}; save the table as CSV");
        let mut values = workbook.worksheet_range(&name).map_err(damaged)?;
        let has_gaps = values.cells().any(|(.., value)| is_nothing(value)) || values.width() < 2;
        let formulas =
            has_gaps.then(|| workbook.worksheet_formula(&name).ok()).flatten().unwrap_or_default();
        drop_placeholders(&mut values, &formulas);
        text.extend(name.replace('\0', "").bytes().chain([0]));
        write_sheet(&values, &formulas, &mut text).map_err(|error| error.to_string())?;
        text.push(0);
    }
    io::stdout().write_all(&text).map_err(|error| error.to_string())
}

fn is_nothing(value: &Data) -> bool {
    matches!(value, Data::Empty | Data::Int(0) | Data::Float(0.0))
}

/// A program that does not calculate may store 0 as the value of every formula.
fn drop_placeholders(values: &mut Range<Data>, formulas: &Range<String>) {
    let (top, left) = formulas.start().unwrap_or_default();
    let position = |(row, column, _)| {
        Some((top + u32::try_from(row).ok()?, left + u32::try_from(column).ok()?))
    };
    let positions = formulas.used_cells().filter_map(position);
    let positions: Vec<_> =
        positions.filter(|position| values.get_value(*position).is_some()).collect();
    if positions.iter().filter_map(|position| values.get_value(*position)).all(is_nothing) {
        for position in positions {
            values.set_value(position, Data::Empty);
        }
    }
}

fn open(bytes: &[u8]) -> Result<Workbook<'_>, String> {
    let unpacked =
        zip::ZipArchive::new(Cursor::new(bytes)).ok().and_then(|zip| zip.decompressed_size());
    if let Some(size) = unpacked.filter(|size| *size > UNPACKED_MAX) {
        return Err(format!(
            "this workbook unpacks to {} MiB, and the most is {}; save the table as CSV",
            size >> 20,
            UNPACKED_MAX >> 20
        ));
    }
    calamine::open_workbook_auto_from_rs(Cursor::new(bytes)).map_err(|_| {
        "this is no workbook that can be read: it is damaged, has a password, or is another document or an archive. Save \
         the table as xlsx or CSV"
            .into()
    })
}

/// Writes all rows from the first on, so that their numbers stay.
fn write_sheet(
    values: &Range<Data>,
    formulas: &Range<String>,
    text: &mut Vec<u8>,
) -> csv::Result<()> {
    let ends = || values.end().into_iter().chain(formulas.end());
    let Some((rows, columns)) = ends().map(|end| end.0).max().zip(ends().map(|end| end.1).max())
    else {
        return Ok(());
    };
    let mut writer = csv::Writer::from_writer(text);
    for row in 0..=rows {
        writer.write_record((0..=columns).map(|column| {
            let formula =
                || formulas.get_value((row, column)).filter(|formula| !formula.is_empty());
            match values.get_value((row, column)).unwrap_or(&Data::Empty) {
                // A program that writes a formula may leave its value out.
                Data::Empty => formula().map(|formula| format!("={formula}")).unwrap_or_default(),
                Data::Float(number) => sheets::decimal(*number),
                Data::DateTime(time) if time.is_datetime() => {
                    let (year, month, day, hour, minute, second, _) = time.to_ymd_hms_milli();
                    let date = format!("{year}-{month:02}-{day:02}");
                    let is_day = (hour, minute, second) == (0, 0, 0);
                    if is_day { date } else { format!("{date} {hour:02}:{minute:02}:{second:02}") }
                }
                other => other.to_string().replace('\0', "\u{fffd}"),
            }
        }))?;
        if writer.get_ref().len() > FILE_BYTES_MAX {
            return Err(io::Error::other(
                "this workbook has too many cells; save the table as CSV",
            )
            .into());
        }
    }
    Ok(writer.flush()?)
}

//! Reads a marketplace's report of listings: a table in a text file, which may have gigabytes. Only one page of it is in
//! memory at a time.

use std::collections::BTreeMap;
use std::io::{BufRead, Read as _, Take};

use state::links::catalogue::CatalogueItem;

use crate::catalogue::CataloguePage;
use crate::listings::{alone, named_by_sku};

/// Most rows of a page.
const PAGE: usize = 1_000;
/// Most bytes of a row.
const ROW_BYTES_MAX: u64 = 256 << 10;
/// Most bytes of a report: a million rows with long descriptions.
const BYTES_MAX: u64 = 4 << 30;
/// The characters of Windows-1252 from 0x80 to 0x9F. All others are those of Unicode.
const WINDOWS_1252: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";

/// The form of one marketplace's report.
pub struct ReportLayout {
    /// Separates cells. With a comma, cells may be quoted.
    pub separator: u8,
    /// The headings that the column of SKUs may have, in lower case.
    pub sku: &'static [&'static str],
    /// Completes the listing of a row; `None` leaves it out.
    pub complete: fn(&ReportRow<'_>, CatalogueItem) -> Option<CatalogueItem>,
}

/// The encoding of cells that are not UTF-8.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Charset {
    /// None is declared, or UTF-8. Such cells are read as Windows-1252.
    Unicode,
    Windows1252,
    /// Such as Shift JIS. These cells are not read.
    Other,
}

/// A report that is being read.
pub struct ListingReport {
    source: Take<Box<dyn BufRead + Send>>,
    layout: &'static ReportLayout,
    charset: Charset,
    /// The position of each column, by its heading in lower case.
    columns: BTreeMap<String, usize>,
    width: usize,
    lines: u64,
    is_done: bool,
}

/// One row of a report.
pub struct ReportRow<'a> {
    report: &'a ListingReport,
    cells: &'a [Vec<u8>],
}

impl ReportRow<'_> {
    /// The cell under one of these headings; `None` if there is no such column, or the text cannot be decoded.
    #[must_use]
    pub fn text(&self, headings: &[&str]) -> Option<String> {
        self.report.decode(self.cells.get(self.report.column(headings)?)?)
    }
}

impl ListingReport {
    /// Reads the headings. `content_type` is that of the download.
    pub fn open(
        source: Box<dyn BufRead + Send>,
        layout: &'static ReportLayout,
        content_type: &str,
    ) -> Result<Self, String> {
        let charset = match content_type.to_ascii_lowercase().split_once("charset=") {
            Some((_, name)) if name.contains("1252") || name.contains("8859-1") => {
                Charset::Windows1252
            }
            Some((_, name)) if !name.contains("utf") => Charset::Other,
            _ => Charset::Unicode,
        };
        let (source, columns) = (source.take(BYTES_MAX), BTreeMap::new());
        let mut report =
            Self { source, layout, charset, columns, width: 0, lines: 0, is_done: false };
        let headings = report.cells()?;
        report.width = headings.len();
        for (position, heading) in headings.iter().enumerate() {
            let heading = report.decode(heading).unwrap_or_default().to_lowercase();
            // Some languages follow the English heading in brackets.
            let heading = heading.split(" (").next().unwrap_or_default();
            report.columns.entry(state::links::names::trimmed(heading).into()).or_insert(position);
        }
        if report.column(layout.sku).is_none() && !report.is_done {
            return Err("the report has no column of SKUs".into());
        }
        Ok(report)
    }

    /// Returns true once the last page was read.
    #[must_use]
    pub const fn is_done(&self) -> bool {
        self.is_done
    }

    /// The next page, without a cursor. The error says why the rest of the file cannot be read.
    pub fn page(&mut self) -> Result<CataloguePage, String> {
        let mut page = CataloguePage::default();
        for _ in 0..PAGE {
            let cells = self.cells()?;
            if self.is_done {
                break;
            }
            match self.listing(&cells) {
                Ok(item) => page.products.extend(item.map(alone)),
                Err(why) => page.unreadable.push(format!("line {}: {why}", self.lines)),
            }
        }
        Ok(page)
    }

    fn listing(&self, cells: &[Vec<u8>]) -> Result<Option<CatalogueItem>, String> {
        if matches!(cells, [only] if only.is_empty()) {
            return Ok(None);
        }
        // A separator or a line break in a description moves the other cells, and a price would become the SKU.
        if cells.len() < self.width || cells.iter().skip(self.width).any(|cell| !cell.is_empty()) {
            return Err(format!("it has {} cells, and not {}", cells.len(), self.width));
        }
        let row = ReportRow { report: self, cells };
        // A character that the encoding lacks is written as a question mark.
        let is_intact = |sku: &String| self.charset == Charset::Unicode || !sku.contains('?');
        let sku = row.text(self.layout.sku).filter(is_intact);
        let item = named_by_sku(&sku.ok_or("its SKU is lost in the encoding of the report")?)?;
        Ok((self.layout.complete)(&row, item))
    }

    /// The cells of the next row; none at the end of the file, or if the row is too long.
    fn cells(&mut self) -> Result<Vec<Vec<u8>>, String> {
        let broken = |error| format!("the report is damaged: {error}");
        let (mut cells, mut cell, mut line) = (Vec::new(), Vec::new(), Vec::new());
        let (mut room, mut is_quoted, mut is_open) = (ROW_BYTES_MAX, false, false);
        loop {
            line.clear();
            let mut limited = (&mut self.source).take(room);
            limited.read_until(b'\n', &mut line).map_err(broken)?;
            let is_first = room == ROW_BYTES_MAX;
            room = limited.limit();
            self.lines += 1;
            if self.source.limit() == 0 {
                return Err(format!("the report is longer than {BYTES_MAX} bytes"));
            }
            if room == 0 && !line.ends_with(b"\n") {
                self.source.skip_until(b'\n').map_err(broken)?;
            }
            if room == 0 || line.is_empty() {
                self.is_done |= is_first && line.is_empty();
                return Ok(Vec::new());
            }
            for &byte in line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&line) {
                match byte {
                    b'"' if is_open => is_open = false,
                    b'"' if self.layout.separator == b',' && (is_quoted || cell.is_empty()) => {
                        // Within quotes, two of them stand for one.
                        cell.extend(is_quoted.then_some(byte));
                        (is_quoted, is_open) = (true, true);
                    }
                    _ if is_open => cell.push(byte),
                    b'\r' | b'\n' => {}
                    _ if byte == self.layout.separator => {
                        cells.push(std::mem::take(&mut cell));
                        is_quoted = false;
                    }
                    _ => cell.push(byte),
                }
            }
            if !is_open {
                cells.push(cell);
                return Ok(cells);
            }
        }
    }

    fn column(&self, headings: &[&str]) -> Option<usize> {
        headings.iter().find_map(|heading| self.columns.get(*heading)).copied()
    }

    fn decode(&self, cell: &[u8]) -> Option<String> {
        let letter = |byte: &u8| match byte {
            0x80..=0x9f => WINDOWS_1252.chars().nth(usize::from(byte - 0x80)),
            _ => Some(char::from(*byte)),
        };
        match std::str::from_utf8(cell) {
            Ok(text) => Some(text.into()),
            Err(_) if self.charset == Charset::Other => None,
            Err(_) => cell.iter().map(letter).collect(),
        }
    }
}

//! Reads a marketplace's report of listings: a table in a text file, which may have gigabytes. Only one page of it is in
//! memory at a time.

use std::collections::BTreeMap;
use std::io::{BufRead, Read as _, Take};

use csv_core::{ReadFieldResult, Terminator};
use encoding_rs::{Encoding, GBK, SHIFT_JIS, UTF_8, WINDOWS_1252};
use types::catalogue::CatalogueItem;

use crate::catalogue::CataloguePage;
use crate::listings::{alone, named_by_sku};

/// Most rows of a page.
const PAGE: usize = 1_000;
/// Most bytes of a row.
const ROW_BYTES_MAX: u64 = 256 << 10;
/// Most bytes of a report: a million rows with long descriptions.
const BYTES_MAX: u64 = 4 << 30;

/// The form of one marketplace's report.
pub struct ReportLayout {
    /// Separates cells. With a comma, cells may be quoted.
    pub separator: u8,
    /// The headings that the column of SKUs may have, in lower case.
    pub sku: &'static [&'static str],
    /// Completes the listing of a row; `None` leaves it out.
    pub complete: fn(&ReportRow<'_>, CatalogueItem) -> Option<CatalogueItem>,
    /// Returns true if the listing of a row is [inactive](CataloguePage::inactive).
    pub is_inactive: fn(&ReportRow<'_>) -> bool,
}

/// A report that is being read.
pub struct ListingReport {
    source: Take<Box<dyn BufRead + Send>>,
    layout: &'static ReportLayout,
    /// `csv::Reader` would keep a row of any length in memory, so its parser gets the lines one by one.
    parser: csv_core::Reader,
    /// The encoding of cells that are not UTF-8; `None` if it is unknown. A report that declares UTF-8, or nothing, may have
    /// cells in Windows-1252.
    charset: Option<&'static Encoding>,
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
        let content_type = content_type.to_ascii_lowercase();
        let name = content_type.split_once("charset=").map_or("utf-8", |(_, name)| name);
        let name = name.split(';').next().unwrap_or_default().trim_matches([' ', '"']);
        // Amazon uses Java's names.
        let name = if matches!(name, "cp932" | "cp943c") { "shift_jis" } else { name };
        let charset =
            Encoding::for_label(name.as_bytes()).filter(|encoding| encoding.is_ascii_compatible());
        let (source, columns) = (source.take(BYTES_MAX), BTreeMap::new());
        let parser = csv_core::ReaderBuilder::new()
            .delimiter(layout.separator)
            .quoting(layout.separator == b',')
            .terminator(Terminator::Any(b'\n'))
            .build();
        let mut report =
            Self { source, layout, parser, charset, columns, width: 0, lines: 0, is_done: false };
        let headings = report.cells()?;
        report.width = headings.len();
        // A cached report may be in the language of its marketplace, whatever its download declares.
        for charset in [charset, Some(SHIFT_JIS), Some(GBK)] {
            report.charset = charset;
            report.read_headings(&headings);
            if report.column(layout.sku).is_some() || report.is_done {
                return Ok(report);
            }
        }
        Err("the report has no column of SKUs".into())
    }

    fn read_headings(&mut self, headings: &[Vec<u8>]) {
        self.columns.clear();
        for (position, heading) in headings.iter().enumerate() {
            let heading = self.decode(heading).unwrap_or_default().to_lowercase();
            // Some languages follow the English heading in brackets.
            let heading = heading.split(" (").next().unwrap_or_default();
            self.columns.entry(types::text::trimmed(heading).into()).or_insert(position);
        }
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
                Ok(None) => {}
                Ok(Some(item)) => {
                    if (self.layout.is_inactive)(&ReportRow { report: self, cells: &cells }) {
                        page.inactive.push(item.spec.id.clone());
                    }
                    page.products.push(alone(item));
                }
                Err(reason) => page.unreadable.push(format!("line {}: {reason}", self.lines)),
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
        let is_intact = |sku: &String| self.charset == Some(UTF_8) || !sku.contains('?');
        let sku = row.text(self.layout.sku).filter(is_intact);
        let item = named_by_sku(&sku.ok_or("its SKU is lost in the encoding of the report")?)?;
        Ok((self.layout.complete)(&row, item))
    }

    /// The cells of the next row; none at the end of the file, or if the row is too long.
    fn cells(&mut self) -> Result<Vec<Vec<u8>>, String> {
        let (mut cells, mut cell, mut room) = (Vec::new(), Vec::new(), ROW_BYTES_MAX);
        let (mut output, mut is_quoted) = ([0; 1024], false);
        self.parser.reset();
        while let Some(line) = self.line(&mut room)? {
            // The parser skips a blank line, and would go on with the next row.
            if line == b"\n" && cells.is_empty() && !is_quoted {
                return Ok(vec![Vec::new()]);
            }
            let mut input = line.as_slice();
            while !input.is_empty() {
                is_quoted |=
                    self.layout.separator == b',' && cell.is_empty() && input.starts_with(b"\"");
                let (result, read, written) = self.parser.read_field(input, &mut output);
                input = input.get(read..).unwrap_or_default();
                cell.extend(output.iter().take(written));
                let ReadFieldResult::Field { record_end } = result else { continue };
                if !std::mem::take(&mut is_quoted) {
                    cell.retain(|byte| *byte != b'\r');
                }
                cells.push(std::mem::take(&mut cell));
                if record_end {
                    return Ok(cells);
                }
            }
        }
        Ok(Vec::new())
    }

    /// The next line, without a byte order mark and with `\n` as its end; `None` at the end of the file, or if the line
    /// uses up `room`, the bytes that its row has left.
    fn line(&mut self, room: &mut u64) -> Result<Option<Vec<u8>>, String> {
        let broken = |error| format!("the report is damaged: {error}");
        let (is_first, mut line) = (*room == ROW_BYTES_MAX, Vec::new());
        let mut limited = (&mut self.source).take(*room);
        limited.read_until(b'\n', &mut line).map_err(broken)?;
        *room = limited.limit();
        self.lines += 1;
        if self.source.limit() == 0 {
            return Err(format!("the report is longer than {BYTES_MAX} bytes"));
        }
        if *room == 0 && !line.ends_with(b"\n") {
            self.source.skip_until(b'\n').map_err(broken)?;
        }
        if *room == 0 || line.is_empty() {
            self.is_done |= is_first && line.is_empty();
            return Ok(None);
        }
        while line.pop_if(|byte| matches!(byte, b'\r' | b'\n')).is_some() {}
        let text = line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&line);
        Ok(Some([text, b"\n"].concat()))
    }

    fn column(&self, headings: &[&str]) -> Option<usize> {
        headings.iter().find_map(|heading| self.columns.get(*heading)).copied()
    }

    fn decode(&self, cell: &[u8]) -> Option<String> {
        let declared = || {
            let charset = self
                .charset
                .map(|encoding| if encoding == UTF_8 { WINDOWS_1252 } else { encoding })?;
            charset.decode_without_bom_handling_and_without_replacement(cell)
        };
        std::str::from_utf8(cell).ok().map(Into::into).or_else(|| declared().map(Into::into))
    }
}

//! Finds the separator and the header of a table, and reads its rows.

use std::borrow::Cow;

use csv::StringRecord;
use serde_json::{Map, Value};
use types::text::trimmed;

use crate::columns::{ColumnRequest, Columns, Field, key};
use crate::number::Numbers;
use crate::shops::{AMAZON, WOOCOMMERCE};
use crate::{
    Document, FileOptions, Hint, LineError, ROWS_MAX, Reading, decimal, name, quoted, text,
};

const SEPARATORS: [u8; 4] = *b",;\t|";
/// Rows in which the header is looked for.
const TITLE_ROWS_MAX: usize = 50;
/// Columns of a table: as many as a sheet has.
const COLUMNS_MAX: usize = 16_384;
/// Different names in a file of JSON objects.
const NAMES_MAX: usize = 200;
const ROW_BYTES_MAX: usize = 1 << 20;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Separated(u8),
    /// Tabs between the cells, and a quote is a character like any other. Amazon writes so.
    Unquoted,
    /// A sheet of a workbook. Its rows count, not its lines.
    Sheet,
    Json,
}

/// A table whose header is found.
pub(crate) struct Table<'a> {
    text: Cow<'a, str>,
    form: Form,
    pub(crate) columns: Columns,
}

/// A row that is not empty.
pub(crate) struct Row<'a> {
    pub(crate) line: u64,
    cells: &'a StringRecord,
    pub(crate) columns: &'a Columns,
    form: Form,
}

/// The rows of a text with separators, each with its line.
struct Records<'a> {
    text: &'a [u8],
    reader: csv::Reader<&'a [u8]>,
    form: Form,
    separator: u8,
    /// The line of the byte `counted`.
    line: u64,
    counted: usize,
}

impl<'a> Records<'a> {
    fn new(text: &'a str, form: Form) -> Self {
        let separator = match form {
            Form::Separated(separator) => separator,
            Form::Unquoted => b'\t',
            Form::Sheet | Form::Json => b',',
        };
        let mut builder = csv::ReaderBuilder::new();
        builder
            .has_headers(false)
            .flexible(true)
            .delimiter(separator)
            .quoting(form != Form::Unquoted);
        let (text, line) = (text.as_bytes(), u64::from(form != Form::Sheet));
        Self { text, reader: builder.from_reader(text), form, separator, line, counted: 0 }
    }

    /// Reads the next row, and returns its line.
    fn next(&mut self, cells: &mut StringRecord) -> Result<Option<u64>, LineError> {
        let position =
            |reader: &csv::Reader<_>| usize::try_from(reader.position().byte()).unwrap_or(0);
        let before = position(&self.reader);
        let read = self.reader.read_record(cells);
        let raw = self.text.get(before..position(&self.reader)).unwrap_or_default();
        let blank = raw.iter().take_while(|byte| matches!(byte, b'\r' | b'\n')).count();
        if self.form == Form::Sheet {
            self.line += 1;
        } else {
            let is_end = |at: &usize| match self.text.get(*at) {
                Some(b'\r') => self.text.get(at + 1) != Some(&b'\n'),
                other => other == Some(&b'\n'),
            };
            self.line += (self.counted..before + blank).filter(is_end).map(|_| 1).sum::<u64>();
            self.counted = before + blank;
        }
        let has_break = || cells.as_slice().contains(['\r', '\n']);
        if raw.len() > ROW_BYTES_MAX || has_break() && !is_quoted_well(raw, self.separator) {
            return Err(LineError::new(self.line, "the row does not end; is a quote not closed?"));
        }
        let is_row = read.map_err(|error| LineError::new(self.line, error.to_string()))?;
        Ok(is_row.then_some(self.line))
    }
}

/// Returns true if each cell that begins with a quote ends with one. A stray quote takes the next rows into its cell.
fn is_quoted_well(row: &[u8], separator: u8) -> bool {
    let is_end = |byte: u8| byte == separator || matches!(byte, b'\r' | b'\n');
    let (mut bytes, mut begins, mut is_open) = (row.iter().copied().peekable(), true, false);
    while let Some(byte) = bytes.next() {
        if byte == b'"' && is_open && bytes.next_if_eq(&b'"').is_none() {
            is_open = false;
            if bytes.peek().is_some_and(|next| !is_end(*next) && *next != b' ') {
                return false;
            }
        } else if byte == b'"' && begins {
            is_open = true;
        }
        begins = !is_open && is_end(byte);
    }
    !is_open
}

/// The first row that looks like a header, or else the widest one.
fn header(text: &str, form: Form, requested: &ColumnRequest<'_>) -> Columns {
    let (mut records, mut cells) = (Records::new(text, form), StringRecord::new());
    let mut best = Columns::default();
    for _ in 0..TITLE_ROWS_MAX {
        let Ok(Some(line)) = records.next(&mut cells) else { break };
        let names = cells.iter().take(COLUMNS_MAX).map(|cell| bare(cell).into()).collect();
        let found = Columns::find(line, names, requested);
        if found.is_header() {
            return found;
        } else if found.rank() > best.rank() {
            best = found;
        }
    }
    best
}

/// A cell without the spaces around it, and without the quotes that follow a space.
fn bare(cell: &str) -> &str {
    let text = trimmed(cell);
    let inner = text.strip_prefix('"').and_then(|text| text.strip_suffix('"'));
    match inner {
        Some(inner) if cell.starts_with(' ') => trimmed(inner),
        _ => text,
    }
}

fn json_lines(text: &str) -> impl Iterator<Item = (u64, Result<Map<String, Value>, String>)> {
    let lines = (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty());
    lines.map(|(n, line)| {
        let read = (line.len() <= ROW_BYTES_MAX).then(|| serde_json::from_str(line));
        let read = read.ok_or(format!("a row of more than {ROW_BYTES_MAX} bytes"));
        (n, read.and_then(|read| read.map_err(|error| format!("no JSON object: {error}"))))
    })
}

impl<'a> Table<'a> {
    /// Finds the table in a document. It has the `fields`, or some of them.
    pub(crate) fn open(
        document: Document<'a>,
        options: FileOptions<'_>,
        fields: &'static [Field],
        reading: &mut Reading,
    ) -> Result<Self, LineError> {
        let requested = ColumnRequest::new(fields, options.columns)
            .map_err(|reason| LineError::new(1, reason))?;
        let table = Self::of_document(document, options, &requested, reading)?;
        if table.columns.names.iter().all(String::is_empty) {
            // A broken row hides those after it.
            Records::new(&table.text, table.form).next(&mut StringRecord::new())?;
            return Err(LineError::new(1, "nothing is in this file"));
        }
        table.columns.check(&requested)?;
        reading.shop = table.columns.shop.map(|shop| shop.name);
        Ok(table)
    }

    /// Like [`open`](Self::open), without the checks of the header.
    pub(crate) fn find(
        document: Document<'a>,
        options: FileOptions<'_>,
        fields: &'static [Field],
    ) -> Result<Self, LineError> {
        let requested = ColumnRequest::new(fields, options.columns)
            .map_err(|reason| LineError::new(1, reason))?;
        Self::of_document(document, options, &requested, &mut Reading::default())
    }

    fn of_document(
        document: Document<'a>,
        options: FileOptions<'_>,
        requested: &ColumnRequest<'_>,
        reading: &mut Reading,
    ) -> Result<Self, LineError> {
        match document {
            Document::Text(bytes) => {
                Self::of_text(text::decode(bytes, options.encoding, reading)?, requested)
            }
            Document::Sheets(sheets) => Self::of_sheets(sheets, options.sheet, requested, reading),
        }
    }

    fn of_text(text: Cow<'a, str>, requested: &ColumnRequest<'_>) -> Result<Self, LineError> {
        let begin = trimmed(&text);
        if begin.starts_with('{') {
            let mut names: Vec<String> = Vec::new();
            for (name, _) in json_lines(&text).filter_map(|(_, row)| row.ok()).flatten() {
                if names.len() < NAMES_MAX && !names.contains(&name) {
                    names.push(name);
                }
            }
            if let Some((line, Err(reason))) = json_lines(&text).next()
                && names.is_empty()
            {
                return Err(LineError::new(line, format!("{reason}; write one object a line")));
            }
            return Ok(Self {
                columns: Columns::find(1, names, requested),
                text,
                form: Form::Json,
            });
        }
        let forms = SEPARATORS.map(Form::Separated).into_iter().rev();
        let found = forms.map(|form| (header(&text, form, requested), form));
        let found = found.max_by_key(|(columns, _)| columns.rank());
        let (columns, form) = found.unwrap_or((Columns::default(), Form::Sheet));
        let is_amazons = columns.shop.is_some_and(|shop| shop.name == AMAZON);
        let is_unquoted = is_amazons && form == Form::Separated(b'\t') && !begin.starts_with('"');
        let form = if is_unquoted { Form::Unquoted } else { form };
        let reason = match begin.chars().next() {
            Some('[') if !columns.is_header() => "this is a JSON array; write one object a line",
            Some('<') if !columns.is_header() => {
                "this is a web page or XML. If a spreadsheet opens it, save it there as xlsx or CSV"
            }
            _ => return Ok(Self { text, form, columns }),
        };
        Err(LineError::new(1, reason))
    }

    fn of_sheets(
        sheets: &'a [crate::Sheet],
        named: Option<&str>,
        requested: &ColumnRequest<'_>,
        reading: &mut Reading,
    ) -> Result<Self, LineError> {
        let meant =
            sheets.iter().filter(|sheet| named.is_none_or(|name| key(name) == key(&sheet.name)));
        let mut found: Vec<_> =
            meant.map(|sheet| (sheet, header(&sheet.csv, Form::Sheet, requested))).collect();
        found.sort_by_key(|(_, columns)| std::cmp::Reverse(columns.rank()));
        let listed = |sheets: &mut dyn Iterator<Item = &crate::Sheet>| {
            sheets.map(|sheet| quoted(&sheet.name)).collect::<Vec<_>>().join(", ")
        };
        let tables =
            || found.iter().filter(|(_, columns)| columns.is_header()).map(|(sheet, _)| *sheet);
        if tables().count() > 1 {
            let reason =
                format!("the sheets {} could each be meant: name one", listed(&mut tables()));
            return Err(LineError::new(1, reason).with(Hint::Sheet));
        }
        let Some((sheet, columns)) = found.into_iter().next() else {
            let reason =
                format!("sheet: there is no such sheet; it has {}", listed(&mut sheets.iter()));
            return Err(LineError::new(1, reason));
        };
        if sheets.len() > 1 && named.is_none() {
            reading.assume(format!("of its sheets, {} was read", quoted(&sheet.name)));
        }
        Ok(Self { text: Cow::Borrowed(&sheet.csv), form: Form::Sheet, columns })
    }

    /// Passes each row below the header to `take`. A row that it or the table refuses becomes a fault of the reading.
    pub(crate) fn rows(
        &self,
        reading: &mut Reading,
        mut take: impl FnMut(&Row<'_>, &mut Reading) -> Result<(), String>,
    ) -> Result<(), LineError> {
        let (columns, form, mut count) = (&self.columns, self.form, 0);
        let mut pass = |line: u64, cells: &StringRecord, reading: &mut Reading| {
            let row = Row { line, cells, columns, form };
            if cells.iter().all(|cell| bare(cell).is_empty()) || row.repeats_header() {
                return Ok(());
            }
            count += 1;
            if let Err(reason) = row.check_width().and_then(|()| take(&row, reading)) {
                reading.unread.extend(row.text(Field::Sku).map(Into::into));
                reading.add_error(line, reason);
            }
            let reason = || {
                format!("more than {ROWS_MAX} rows; split the file, and import one after the other")
            };
            if count > ROWS_MAX { Err(LineError::new(line, reason())) } else { Ok(()) }
        };
        if form == Form::Json {
            for (line, object) in json_lines(&self.text) {
                match object.and_then(|object| self.cells_of(&object)) {
                    Ok(cells) => pass(line, &cells, reading)?,
                    Err(reason) => reading.add_error(line, reason),
                }
            }
            return Ok(());
        }
        let (mut records, mut cells) = (Records::new(&self.text, form), StringRecord::new());
        while let Some(line) = records.next(&mut cells)? {
            if line > columns.line {
                pass(line, &cells, reading)?;
            }
        }
        Ok(())
    }

    /// The first rows below the header, as far as they can be read.
    pub(crate) fn first_rows(&self, max: usize) -> Vec<StringRecord> {
        if self.form == Form::Json {
            let rows = json_lines(&self.text).take(max);
            return rows.filter_map(|(_, row)| self.cells_of(&row.ok()?).ok()).collect();
        }
        let (mut records, mut cells) = (Records::new(&self.text, self.form), StringRecord::new());
        let rows = std::iter::from_fn(|| Some((records.next(&mut cells).ok()??, cells.clone())));
        rows.filter(|(line, _)| *line > self.columns.line).map(|(_, row)| row).take(max).collect()
    }

    /// Passes the cells of some fields to `see`, so that one cell can tell how the others are written.
    pub(crate) fn survey(&self, fields: &[Field], see: impl FnMut(&str)) {
        self.survey_columns(&self.columns_of(fields), see);
    }

    fn columns_of(&self, fields: &[Field]) -> Vec<usize> {
        fields.iter().filter_map(|field| self.columns.of(*field)).collect()
    }

    fn survey_columns(&self, columns: &[usize], mut see: impl FnMut(&str)) {
        if !columns.is_empty() {
            // The pass that reads the rows reports their errors.
            let _ = self.rows(&mut Reading::default(), |row, _| {
                columns.iter().filter_map(|column| row.at(*column)).for_each(&mut see);
                Ok(())
            });
        }
    }

    /// Finds out how the numbers of some fields are written.
    pub(crate) fn numbers(&self, fields: &[Field], reading: &mut Reading) -> Numbers {
        self.numbers_in(&self.columns_of(fields), reading)
    }

    pub(crate) fn numbers_in(&self, columns: &[usize], reading: &mut Reading) -> Numbers {
        let (mut numbers, mut doubtful) = (Numbers::default(), None);
        self.survey_columns(columns, |cell| {
            if numbers.see(cell) && doubtful.is_none() {
                doubtful = Some(cell.to_owned());
            }
        });
        if let Some((cell, Ok(units))) =
            doubtful.as_ref().map(|cell| (cell, numbers.integer("", cell)))
        {
            reading.assume(format!("{} is read as {units}", quoted(cell)));
        }
        numbers
    }

    fn cells_of(&self, object: &Map<String, Value>) -> Result<StringRecord, String> {
        let cell = |(n, name): (usize, &String)| match object.get(name) {
            Some(Value::String(text)) => Ok(text.clone()),
            Some(Value::Number(number)) if number.is_f64() => {
                Ok(number.as_f64().map(decimal).unwrap_or_default())
            }
            Some(Value::Number(number)) => Ok(number.to_string()),
            Some(Value::Bool(value)) if self.columns.of(Field::Discontinued) == Some(n) => {
                Ok(value.to_string())
            }
            Some(other) if !other.is_null() && self.columns.is_used(n) => {
                Err(format!("{name}: neither a text nor a number"))
            }
            _ => Ok(String::new()),
        };
        self.columns.names.iter().enumerate().map(cell).collect()
    }
}

impl Row<'_> {
    /// The cell in a column, unless it is empty.
    pub(crate) fn at(&self, column: usize) -> Option<&str> {
        self.cells.get(column).map(bare).filter(|cell| !cell.is_empty())
    }

    /// The cell of a field, unless it is empty.
    pub(crate) fn text(&self, field: Field) -> Option<&str> {
        self.at(self.columns.of(field)?)
    }

    /// The cell under a heading, by its [`key`].
    pub(crate) fn under(&self, heading: &str) -> Option<&str> {
        self.at(self.columns.keyed(heading)?)
    }

    /// The cells that are not empty.
    pub(crate) fn filled(&self) -> impl Iterator<Item = &str> {
        (0..self.cells.len()).filter_map(|column| self.at(column))
    }

    /// The text of a field without the guard that keeps a spreadsheet from converting it. In JSON, a sheet or a guarded
    /// cell, the surrounding spaces are kept, because they may be intended.
    pub(crate) fn exact(&self, field: Field) -> Option<&str> {
        let (text, raw) = (self.text(field)?, self.cells.get(self.columns.of(field)?)?);
        Some(match self.form {
            Form::Json => raw,
            Form::Sheet => name::unguarded(raw).unwrap_or(raw),
            // A spreadsheet that saves such a file again quotes some cells.
            Form::Unquoted if text.len() > 2 && text.starts_with('"') && text.ends_with('"') => {
                text.trim_matches('"')
            }
            Form::Separated(_) | Form::Unquoted => {
                name::unguarded(raw).or(name::unguarded(text)).unwrap_or(text)
            }
        })
    }

    /// Like `exact`, but trimmed and decoded.
    pub(crate) fn word(&self, field: Field) -> Option<String> {
        self.exact(field).map(|text| self.decoded(trimmed(text)))
    }

    /// `WooCommerce` exports its texts as they are stored, which may be with HTML entities.
    fn decoded(&self, text: &str) -> String {
        let is_encoded = self.columns.shop.is_some_and(|shop| shop.name == WOOCOMMERCE);
        if is_encoded { types::text::decoded(text) } else { text.into() }
    }

    /// The row's SKU. It is checked for damage by a spreadsheet, unless it comes from JSON, a guarded cell or our own
    /// workbook.
    pub(crate) fn sku(&self) -> Result<Option<String>, String> {
        let Some(sku) = self.exact(Field::Sku) else {
            return Ok(self.columns.shop.and_then(|shop| (shop.sku)(self)));
        };
        let is_sheet = self.form == Form::Sheet;
        let is_meant = self.form == Form::Json || is_sheet && self.columns.are_ours();
        if !is_meant && self.text(Field::Sku) == Some(trimmed(sku)) {
            name::check("sku", trimmed(sku))?;
            if is_sheet {
                name::check_is_text("sku", sku)?;
            }
        }
        Ok(Some(self.decoded(sku)))
    }

    /// Files that were put together have their header again.
    fn repeats_header(&self) -> bool {
        let names = self.columns.names.iter().enumerate();
        self.form != Form::Json
            && names.into_iter().all(|(n, name)| self.at(n).unwrap_or("") == name)
    }

    fn check_width(&self) -> Result<(), String> {
        let mut beyond = (self.columns.names.len()..self.cells.len()).filter_map(|n| self.at(n));
        match beyond.next() {
            Some(cell) if self.form != Form::Sheet => {
                Err(format!("{} stands under no column; is a separator not quoted?", quoted(cell)))
            }
            _ => Ok(()),
        }
    }
}

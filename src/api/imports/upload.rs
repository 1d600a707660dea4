//! The bytes of a file, and the cells of a workbook.
//!
//! A process of its own reads a workbook. A small one can unpack to gigabytes, and a damaged one can make the library
//! panic. Neither may end the node.

use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use axum::body::Bytes;
use sha2::{Digest as _, Sha256};
use sheets::layout::FileKind;
use sheets::{Document, FileOptions, LineError, Reading, Sheet};
use state::Key;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use tokio::time::timeout;

use context::Problem;
use context::http::view::count;
use context::wording::counted;
use runtime::text::grouped;
use schema::changes::{FieldColumn, FileLayout, FileQuery, LayoutKind};

/// Most bytes of a file, and of the cells of a workbook: a million movements of an export as JSON.
pub const FILE_BYTES_MAX: usize = 512 << 20;
/// The command of this program that reads a workbook from standard input. It writes the name and the CSV of each sheet,
/// each followed by a zero byte.
pub const WORKBOOK_COMMAND: &str = "read-workbook";
/// How long a workbook may take.
const WORKBOOK_TIMEOUT: Duration = Duration::from_secs(120);

/// A file that has arrived.
pub(crate) struct Upload {
    pub(crate) name: String,
    bytes: Bytes,
    sheets: Option<Vec<Sheet>>,
    query: FileQuery,
    /// True if the details of its products are imported with its stock.
    pub(super) is_product_sheet: bool,
}

async fn sheets(bytes: &[u8]) -> Result<Vec<Sheet>, String> {
    // The file of this program may have been replaced since it was started.
    let own = PathBuf::from("/proc/self/exe");
    let program = if own.exists() { Ok(own) } else { std::env::current_exe() };
    let converted = async {
        let mut command = Command::new(program?);
        command.arg(WORKBOOK_COMMAND).env_clear().kill_on_drop(true);
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        if let Some(mut input) = child.stdin.take() {
            input.write_all(bytes).await?;
        }
        child.wait_with_output().await
    };
    let fix = "save the table as CSV";
    let output = timeout(WORKBOOK_TIMEOUT, converted).await;
    let output = output.map_err(|_| format!("this workbook takes too long to read; {fix}"))?;
    let output =
        output.map_err(|error| format!("this server cannot read workbooks: {error}; {fix}"))?;
    match output.status.code() {
        Some(0) => {}
        Some(_) => return Err(String::from_utf8_lossy(&output.stderr).trim().into()),
        None => return Err(format!("this workbook is damaged, or needs too much memory; {fix}")),
    }
    let mut parts = output
        .stdout
        .split(|byte| *byte == 0)
        .map(|part| String::from_utf8_lossy(part).into_owned());
    Ok(std::iter::from_fn(|| Some(Sheet { name: parts.next()?, csv: parts.next()? })).collect())
}

impl Upload {
    pub(crate) async fn open(
        name: String,
        bytes: Bytes,
        query: FileQuery,
    ) -> Result<Self, Problem> {
        let mut upload = Self { name, bytes, sheets: None, query, is_product_sheet: false };
        if sheets::is_workbook(&upload.bytes) {
            let read = sheets(&upload.bytes).await;
            upload.sheets =
                Some(read.map_err(|reason| upload.rejection(&LineError::new(1, reason)))?);
        }
        Ok(upload)
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(super) fn document(&self) -> Document<'_> {
        self.sheets.as_deref().map_or(Document::Text(&self.bytes), Document::Sheets)
    }

    pub(super) fn options(&self) -> FileOptions<'_> {
        let FileQuery { columns, sheet, encoding, time_zone } = &self.query;
        let [columns, sheet, encoding, time_zone] =
            [columns, sheet, encoding, time_zone].map(Option::as_deref);
        FileOptions {
            columns,
            sheet,
            encoding,
            time_zone,
            is_product_sheet: self.is_product_sheet,
            ..FileOptions::default()
        }
    }

    /// The same file with another content, whose columns have their usual names.
    pub(super) fn replaced(self, bytes: Vec<u8>) -> Self {
        let query = FileQuery { time_zone: self.query.time_zone, ..FileQuery::default() };
        Self { name: self.name, bytes: bytes.into(), sheets: None, query, is_product_sheet: false }
    }

    /// Its beginning, as a file of this kind.
    pub(super) fn layout(&self, kind: Option<LayoutKind>) -> Result<FileLayout, Problem> {
        let kind = match kind {
            Some(LayoutKind::Stock) => FileKind::Stock,
            Some(LayoutKind::Receipt) => FileKind::Receipt,
            Some(LayoutKind::Listings) => FileKind::Listings,
            Some(LayoutKind::Skus) => FileKind::Skus,
            Some(LayoutKind::Kits) => FileKind::Kits,
            Some(LayoutKind::Products) => FileKind::Products,
            None => {
                return Err(Problem::invalid_field(
                    "kind",
                    "stock, receipt, listings, skus, kits or products",
                ));
            }
        };
        let sheets: Vec<String> =
            self.sheets.iter().flatten().map(|sheet| sheet.name.clone()).collect();
        let layout = match sheets::layout::read(self.document(), self.options(), kind) {
            Ok(layout) => layout,
            Err(_) if sheets.len() > 1 => {
                return Ok(FileLayout { sheets, ..FileLayout::default() });
            }
            Err(error) => return Err(self.rejection(&error)),
        };
        let sheets::layout::Layout { has_header, headings, rows, fields } = layout;
        let fields = fields
            .into_iter()
            .map(|column| FieldColumn { field: column.field.into(), heading: column.heading });
        Ok(FileLayout { sheets, has_header, headings, rows, fields: fields.collect() })
    }

    /// Hash of the file and of all options that affect how it is read.
    pub(super) fn digest(&self, options: &impl std::fmt::Debug) -> Key {
        let FileQuery { columns, sheet, encoding, .. } = &self.query;
        let options = format!("{:?}", (columns, sheet, encoding, options));
        connectors::key(&Sha256::new().chain_update(&self.bytes).chain_update(options).finalize())
    }

    /// The error for a file that cannot be read.
    pub(super) fn rejection(&self, error: &LineError) -> Problem {
        let problem = Problem::unprocessable("bad_file", named(&self.name, error));
        // An error of the whole file has its first line.
        let problem = problem.with_error(Some(error.line).filter(|line| *line > 1), &error.reason);
        error.hint.iter().fold(problem, Problem::with_hint)
    }

    /// Refuses a file with wrong rows. `rows` are its valid ones.
    pub(super) fn check(
        &self,
        reading: &mut Reading,
        rows: usize,
        fix: &str,
    ) -> Result<(), Problem> {
        reading.errors.sort_by_key(|error| error.line);
        if reading.bad == 0 {
            return Ok(());
        }
        let all = counted(reading.bad + count(rows), "row");
        let verdict = (reading.bad > 1 || !fix.is_empty()).then(|| {
            format!("{} of {all} are wrong: nothing was imported{fix}", grouped(reading.bad))
        });
        let lines: Vec<_> = reading
            .errors
            .iter()
            .map(|error| named(&self.name, error))
            .chain(verdict.clone())
            .collect();
        let mut problem = Problem::unprocessable("bad_rows", lines.join("\n"));
        for error in &reading.errors {
            problem = problem.with_error(Some(error.line), &error.reason);
        }
        if let Some(verdict) = verdict {
            problem = problem.with_error(None, &verdict);
        }
        Err(reading.hints.iter().fold(problem, Problem::with_hint))
    }
}

/// An error with its place: `FILE:LINE: reason`. Line 0 is a row that the file lacks.
pub(super) fn named(name: &str, LineError { line, reason, .. }: &LineError) -> String {
    format!("{name}:{line}: {reason}")
}

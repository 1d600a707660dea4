//! `stockraft stock export`: all data as of one log index, as a file.

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use cluster::durable;
use serde::Serialize;
use tokio::fs::File;
use tokio::io::{AsyncWrite, AsyncWriteExt as _};

use crate::cli::ask::client;
use crate::cli::output::{progress, show};
use crate::cli::{CommandError, NodeAddress};
use client::{Download, calls};
use runtime::terminal::print_line;
use schema::export::{ExportFormat, ExportKind, ExportQuery};

#[derive(Args)]
pub(crate) struct Export {
    /// The file to write, or - for standard output. The file appears only when it is complete.
    file: PathBuf,
    /// The data to export.
    #[arg(long, value_enum, default_value_t = ExportedData::Levels)]
    what: ExportedData,
    /// The file format. Defaults to the file's extension.
    #[arg(long, value_enum)]
    format: Option<ExportedFormat>,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Clone, Copy, ValueEnum)]
enum ExportedData {
    /// Quantities by SKU and location.
    Levels,
    /// Every movement of the ledger.
    Movements,
    /// The levels of all products that are not archived, and a row for each one without stock.
    Products,
}

#[derive(Clone, Copy, ValueEnum)]
pub(crate) enum ExportedFormat {
    /// One JSON object per line.
    Jsonl,
    /// RFC 4180, with a header. A text that a spreadsheet would change has an apostrophe before it.
    Csv,
    /// The same without these apostrophes, for programs.
    PlainCsv,
    /// An Excel workbook.
    Xlsx,
}

impl ExportedFormat {
    /// The format that the name of a file says.
    pub(crate) fn of(path: &Path) -> Option<Self> {
        Self::from_str(path.extension()?.to_str()?, true).ok()
    }
}

impl From<ExportedFormat> for ExportFormat {
    fn from(format: ExportedFormat) -> Self {
        match format {
            ExportedFormat::Jsonl => Self::Jsonl,
            ExportedFormat::Csv => Self::Csv,
            ExportedFormat::PlainCsv => Self::PlainCsv,
            ExportedFormat::Xlsx => Self::Xlsx,
        }
    }
}

pub(crate) async fn run(export: Export) -> Result<(), CommandError> {
    let Export { file, what, format, target } = export;
    let (what, name) = match what {
        ExportedData::Levels => (ExportKind::Levels, "levels"),
        ExportedData::Movements => (ExportKind::Movements, "movements"),
        ExportedData::Products => (ExportKind::Products, "products"),
    };
    let format =
        format.or_else(|| ExportedFormat::of(&file)).map_or(ExportFormat::Jsonl, Into::into);
    let call = calls::export().query(&ExportQuery { what, format });
    let download = client(&target)?.download(&call).await?;
    save(&target, download, &file, name, SHARED).await
}

/// A file that was written, for `--output json`.
#[derive(Serialize)]
struct SavedFile<'a> {
    file: &'a str,
    what: &'a str,
    index: Option<u64>,
    bytes: u64,
}

/// Modes of a file that the umask restricts, and of one that only its owner may read.
pub(crate) const SHARED: u32 = 0o666;
pub(crate) const PRIVATE: u32 = 0o600;

/// Saves a download to a file, or to standard output. The file appears only when it is complete.
pub(crate) async fn save(
    target: &NodeAddress,
    download: Download,
    file: &Path,
    what: &str,
    mode: u32,
) -> Result<(), CommandError> {
    let index = download.header("x-stockraft-index").unwrap_or_default().to_string();
    if file.as_os_str() == "-" {
        if std::io::stdout().is_terminal() {
            return to_terminal(download).await;
        }
        write(download, tokio::io::stdout(), "standard output").await?;
        return Ok(());
    }
    let name = file.display().to_string();
    let failed = |error: std::io::Error| CommandError::Operation(format!("{name}: {error}"));
    // An incomplete file would be taken for a complete one.
    let mut part = file.to_path_buf().into_os_string();
    part.push(".part");
    let mut new = File::options();
    let open = new.write(true).create(true).truncate(true).mode(mode).open(&part);
    let mut to = open.await.map_err(failed)?;
    let bytes = match write(download, &mut to, &name).await {
        Ok(bytes) => bytes,
        Err(failure) => {
            let _ = tokio::fs::remove_file(&part).await;
            return Err(failure);
        }
    };
    // Sync first: once the file is reported as written, somebody may delete the original.
    to.sync_all().await.map_err(failed)?;
    tokio::fs::rename(&part, file).await.map_err(failed)?;
    let dir = file.parent().filter(|dir| !dir.as_os_str().is_empty());
    durable::sync_dir(dir.unwrap_or(Path::new("."))).map_err(failed)?;
    let saved = SavedFile { file: &name, what, index: index.parse().ok(), bytes };
    show(target, &saved, |_| {
        let as_of =
            saved.index.map(|index| format!(" as of log index {index}")).unwrap_or_default();
        vec![vec![format!("{name}: {what}{as_of}, {bytes} bytes")]]
    });
    Ok(())
}

/// Shows a download line by line, without the characters that a terminal would obey.
async fn to_terminal(mut from: Download) -> Result<(), CommandError> {
    let mut rest = Vec::new();
    while let Some(chunk) = from.next().await? {
        rest.extend_from_slice(&chunk);
        let whole = rest.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        String::from_utf8_lossy(rest.drain(..whole).as_slice()).lines().for_each(print_line);
    }
    String::from_utf8_lossy(&rest).lines().for_each(print_line);
    Ok(())
}

/// Writes a download. Returns its number of bytes.
async fn write(
    mut from: Download,
    mut to: impl AsyncWrite + Unpin,
    name: &str,
) -> Result<u64, CommandError> {
    let failed = |error: std::io::Error| CommandError::Operation(format!("{name}: {error}"));
    let bar = progress(0);
    let mut bytes = 0;
    while let Some(chunk) = from.next().await? {
        to.write_all(&chunk).await.map_err(failed)?;
        bytes += u64::try_from(chunk.len()).unwrap_or(0);
        bar.set_message(format!("{bytes} bytes"));
        bar.tick();
    }
    to.flush().await.map_err(failed)?;
    bar.finish_and_clear();
    Ok(bytes)
}

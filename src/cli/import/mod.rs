//! `stockraft stock import`: imports a file of levels or movements. The whole file is checked (by `check`) before any
//! row moves stock.
//!
//! Every row has an id made from the file's SHA-256 and its line, unless it brings its own. So a file that was
//! imported, in part or as a whole, can be imported again, and no row counts twice.
//!
//! The file is read twice: once to check every row, and once to send them. A level is sent as a count as of the newest
//! log index at the start, so a movement in between is noticed and not overwritten.

mod check;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use futures::{StreamExt as _, TryStreamExt as _};
use hyper::Method;
use indicatif::ProgressBar;
use serde_json::{Value, json};

use super::ask::{client, encode, progress, show};
use super::rows::{FileRows, RowError};
use super::{CommandError, NodeAddress};
use base::terminal::say_error;
use check::{Checker, FileKind, RowMeaning};
use client::{ApiClient, ClientError};
use connectors::hex;

/// Most rows and bytes of one request.
const BATCH_ROWS: usize = 1_000;
const BATCH_BYTES: usize = 256 * 1024;
/// Most rows of one file: half of the ids that the cluster remembers, because others book movements meanwhile. The
/// first rows of a larger file would count again if it were imported again.
const ROWS_MAX: usize = state::limits::MOVEMENT_IDS_MAX / 2;
/// Most rows whose errors are shown one by one.
const PRINTED_MAX: u64 = 50;
/// SKUs that are created at once.
const CREATING: usize = 16;
/// How often a request without an answer is sent, and the pause before the next try.
const TRIES: u32 = 6;
const PAUSE: Duration = Duration::from_millis(500);

#[derive(Args)]
pub(super) struct Import {
    /// The file: CSV with a header, or a JSON object a line. Levels have the columns sku, location and `on_hand`;
    /// movements kind, sku, quantity and, if known, id, location, `to_location`, channel, reference, reason,
    /// `occurred_at`.
    file: PathBuf,
    /// Import the valid rows of a file that also has invalid ones.
    #[arg(long)]
    skip_bad: bool,
    /// Check the file only, and change nothing.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    target: NodeAddress,
}

/// Prints the first errors, and counts all.
#[derive(Default)]
struct ErrorPrinter {
    count: u64,
}

impl ErrorPrinter {
    fn tell(&mut self, file: &std::path::Path, line: u64, why: &str) {
        self.count += 1;
        if self.count <= PRINTED_MAX {
            say_error(&format!("{}:{line}: {why}", file.display()));
        } else if self.count == PRINTED_MAX + 1 {
            say_error("and more: only the first are told");
        }
    }
}

pub(super) async fn run(import: Import) -> Result<(), CommandError> {
    let api = PatientApi { client: client(&import.target)? };
    let locations = api.call(Method::GET, "/v1/locations", None).await?;
    let main = locations.pointer("/locations/0").and_then(Value::as_str).unwrap_or("main");
    let survey = survey(&import, main)?;
    let Survey { rows, passed, bad, .. } = survey;
    if bad > 0 && !import.skip_bad {
        let nothing = "nothing was imported; correct them, or import the others with --skip-bad";
        return Err(CommandError::Operation(format!(
            "{bad} of {} rows are wrong: {nothing}",
            rows + bad
        )));
    }
    if usize::try_from(rows).is_ok_and(|rows| rows > ROWS_MAX) {
        return Err(CommandError::Operation(format!(
            "{rows} rows are more than {ROWS_MAX}: nothing was imported; split the file, and import one after the other"
        )));
    }
    let (kind, mut done) = (survey.kind, SentRows::default());
    if !import.dry_run {
        done = send(&import, api, main, &survey).await?;
    }
    let answer = json!({
        "kind": kind.name(), "rows": rows, "bad": bad, "passed_over": passed, "dry_run": import.dry_run,
        "imported": done.imported, "repeated": done.repeated, "refused": done.refused,
    });
    let summary = if import.dry_run {
        format!("{rows} {} could be imported, {bad} rows are wrong", kind.name())
    } else {
        let SentRows { imported, repeated, refused } = done;
        format!(
            "{imported} {} imported, {repeated} were before, {refused} refused, {bad} rows are wrong",
            kind.name()
        )
    };
    let holds = (passed > 0)
        .then(|| vec![format!("{passed} lines of reservations and escrow passed over")]);
    show(&import.target, &answer, |_| {
        std::iter::once(vec![summary.clone()]).chain(holds.clone()).collect()
    });
    match done.refused {
        0 => Ok(()),
        refused => {
            Err(CommandError::Operation(format!("{refused} rows were refused by the cluster")))
        }
    }
}

/// The result of the first reading of the file.
struct Survey {
    kind: FileKind,
    /// The first twelve digits of its SHA-256.
    hash: String,
    rows: u64,
    /// Valid rows without an effect.
    passed: u64,
    bad: u64,
}

/// The results of the rows that were sent.
#[derive(Default)]
struct SentRows {
    imported: u64,
    repeated: u64,
    refused: u64,
}

/// Reads the whole file and reports every error.
fn survey(import: &Import, main: &str) -> Result<Survey, CommandError> {
    let size = std::fs::metadata(&import.file).map_or(0, |file| file.len());
    let bar = progress(size);
    let (mut reader, mut errors, mut rows, mut passed) =
        (Reader::open(import, main)?, ErrorPrinter::default(), 0, 0);
    while let Some((line, checked)) = reader.next()? {
        bar.set_position(reader.rows.bytes());
        match checked {
            Ok(RowMeaning::Row(_)) => rows += 1,
            Ok(RowMeaning::Nothing) => passed += 1,
            Err(why) => bar.suspend(|| errors.tell(&import.file, line, &why)),
        }
    }
    bar.finish_and_clear();
    let hash = hex(&reader.rows.hash()).chars().take(12).collect();
    let kind = reader.checker.as_ref().map_or(FileKind::Levels, Checker::kind);
    Ok(Survey { kind, hash, rows, passed, bad: errors.count })
}

/// The rows of the file, each with its meaning or its error.
struct Reader<'a> {
    import: &'a Import,
    main: &'a str,
    rows: FileRows,
    /// Set from the first row on.
    checker: Option<Checker>,
}

type Read = (u64, Result<RowMeaning, String>);

impl<'a> Reader<'a> {
    fn open(import: &'a Import, main: &'a str) -> Result<Self, CommandError> {
        let rows = FileRows::open(&import.file).map_err(CommandError::Operation)?;
        let mut reader = Self { import, main, rows, checker: None };
        if let Some(columns) = reader.rows.columns() {
            let columns: Vec<&str> = columns.iter().map(String::as_str).collect();
            reader.checker = Some(reader.checker_of(&columns, 1)?);
        }
        Ok(reader)
    }

    fn checker_of(&self, columns: &[&str], line: u64) -> Result<Checker, CommandError> {
        let checker = Checker::new(columns, self.main);
        let name = self.import.file.display();
        checker.map_err(|why| CommandError::Operation(format!("{name}:{line}: {why}")))
    }

    fn next(&mut self) -> Result<Option<Read>, CommandError> {
        let row = match self.rows.next() {
            None => return Ok(None),
            Some(Err(RowError { line, why, fatal: true })) => {
                let name = self.import.file.display();
                return Err(CommandError::Operation(format!("{name}:{line}: {why}")));
            }
            Some(Err(RowError { line, why, .. })) => return Ok(Some((line, Err(why)))),
            Some(Ok(row)) => row,
        };
        let mut rules = if let Some(known) = self.checker.take() {
            known
        } else {
            let columns: Vec<&str> = row.cells.iter().map(|(name, _)| name.as_str()).collect();
            self.checker_of(&columns, row.line)?
        };
        let checked = rules.check(&row);
        self.checker = Some(rules);
        Ok(Some((row.line, checked)))
    }
}

/// Reads the file again and sends its valid rows in batches.
async fn send(
    import: &Import,
    api: PatientApi,
    main: &str,
    survey: &Survey,
) -> Result<SentRows, CommandError> {
    let bar = progress(survey.rows);
    let begin = api.call(Method::GET, "/v1/stock?limit=1", None).await?;
    // An empty ledger has no reading. With index 0, any movement from now on makes a count outdated.
    let index = begin.pointer("/items/0/as_of/index").and_then(Value::as_u64).unwrap_or(0);
    let mut sender = RowSender {
        import,
        api,
        index,
        bar,
        kind: survey.kind,
        done: SentRows::default(),
        errors: ErrorPrinter::default(),
    };
    let mut reader = Reader::open(import, main)?;
    let (mut batch, mut bytes) = (Vec::new(), 0);
    while let Some((line, checked)) = reader.next()? {
        let Ok(RowMeaning::Row(mut movement)) = checked else { continue };
        if let Some(fields) = movement.as_object_mut() {
            let id = json!(format!("import:{}:{line}", survey.hash));
            fields.entry("id").or_insert(id);
        }
        bytes += movement.to_string().len();
        batch.push((line, movement));
        if batch.len() >= BATCH_ROWS || bytes >= BATCH_BYTES {
            sender.send(std::mem::take(&mut batch)).await?;
            bytes = 0;
        }
    }
    sender.send(batch).await?;
    sender.bar.finish_and_clear();
    Ok(sender.done)
}

/// Sends rows to the node.
struct RowSender<'a> {
    import: &'a Import,
    api: PatientApi,
    /// Log index before the first row. If a SKU was moved since, its count is refused.
    index: u64,
    bar: ProgressBar,
    kind: FileKind,
    done: SentRows,
    errors: ErrorPrinter,
}

/// Movements with their lines.
type Batch = Vec<(u64, Value)>;

impl RowSender<'_> {
    async fn send(&mut self, batch: Batch) -> Result<(), CommandError> {
        if batch.is_empty() {
            return Ok(());
        }
        let count = u64::try_from(batch.len()).unwrap_or(0);
        let sent = async {
            let mut refused = self.post(batch).await?;
            if self.kind == FileKind::Levels && !refused.is_empty() {
                // A SKU may be new. Create it and try again. SKUs that were moved meanwhile are refused again.
                self.create(&refused).await?;
                let again = refused.into_iter().map(|(row, _)| row).collect();
                refused = self.post(again).await?;
            }
            Ok(refused)
        };
        let refused = sent.await.map_err(|failure| self.explain(failure))?;
        for ((line, _), why) in refused {
            self.done.refused += 1;
            let (errors, file) = (&mut self.errors, &self.import.file);
            self.bar.suspend(|| errors.tell(file, line, &why));
        }
        self.bar.inc(count);
        Ok(())
    }

    /// Books movements. Returns those that were refused, with the reason.
    async fn post(&mut self, batch: Batch) -> Result<Vec<((u64, Value), String)>, CommandError> {
        let mut rows: Batch = batch;
        for (_, row) in &mut rows {
            if let Some(fields) = row.as_object_mut().filter(|row| row.contains_key("count")) {
                fields.insert("as_of".into(), json!(self.index));
            }
        }
        let movements: Vec<&Value> = rows.iter().map(|(_, movement)| movement).collect();
        let body = json!({ "movements": movements });
        let answer = self.api.call(Method::POST, "/v1/movements", Some(&body)).await?;
        let results = answer.get("results").and_then(Value::as_array).cloned().unwrap_or_default();
        let mut refused = Vec::new();
        for (row, result) in rows.into_iter().zip(results) {
            match (result.get("outcome").and_then(Value::as_str), self.kind) {
                (Some("applied"), _) => self.done.imported += 1,
                // On the first import, the level was counted against another index under the same id.
                (Some("duplicate"), _) | (Some("conflict"), FileKind::Levels) => {
                    self.done.repeated += 1;
                }
                _ => {
                    let why = result.get("why").and_then(Value::as_str).unwrap_or("refused");
                    refused.push((row, why.to_string()));
                }
            }
        }
        Ok(refused)
    }

    /// Creates SKUs without stock, if they are new.
    async fn create(&self, rows: &[((u64, Value), String)]) -> Result<(), CommandError> {
        let skus = rows.iter().filter_map(|((_, row), _)| row.get("sku")?.as_str());
        let skus: std::collections::BTreeSet<&str> = skus.collect();
        let created = futures::stream::iter(skus).map(|sku| async move {
            let path = format!("/v1/skus/{}", encode(sku));
            self.api.call(Method::PUT, &path, Some(&json!({}))).await.map(drop)
        });
        created.buffer_unordered(CREATING).try_collect::<()>().await
    }

    fn explain(&self, failure: CommandError) -> CommandError {
        let SentRows { imported, repeated, .. } = self.done;
        match failure {
            CommandError::Operation(why) => CommandError::Operation(format!(
                "{why} ({} rows are imported; the same file can be imported again)",
                imported + repeated
            )),
            usage @ CommandError::Usage(_) => usage,
        }
    }
}

/// A node that may be busy, or electing a leader. Requests are repeated, since no row counts twice.
struct PatientApi {
    client: ApiClient,
}

impl PatientApi {
    async fn call(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Value, CommandError> {
        let mut tries = 1;
        loop {
            match self.client.call(method.clone(), path, body).await {
                Ok(answer) => return Ok(answer),
                Err(error) if tries < TRIES && is_passing(&error) => {
                    tokio::time::sleep(PAUSE * tries).await;
                    tries += 1;
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
}

fn is_passing(error: &ClientError) -> bool {
    match error {
        ClientError::Unreachable { .. } => true,
        ClientError::Refused { status, .. } => *status == hyper::StatusCode::SERVICE_UNAVAILABLE,
        ClientError::Setup(_) => false,
    }
}

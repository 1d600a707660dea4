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
use indicatif::ProgressBar;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::ask::client;
use super::output::{progress, show};
use super::rows::{FileRows, RowError};
use super::{CommandError, NodeAddress, order};
use base::terminal::say_error;
use check::{Checker, FileKind, RowMeaning};
use client::{ApiCall, ApiClient, ClientError};
use connectors::hex;
use model::mapping::SkuDefinition;
use model::movements::{MovementInput, MovementResult, MovementResults, MovementsRequest};
use model::page::{ListPage, Paging};
use model::stock::{Locations, StockDetails};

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
    /// The file: CSV with a header, or a JSON object a line. Levels have the columns sku, location and on_hand;
    /// movements kind, sku, quantity and, if known, id, location, to_location, channel, reference, reason,
    /// occurred_at.
    #[expect(clippy::doc_markdown, reason = "the help prints backticks as they are")]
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
    let Locations { locations } = api.fetch(ApiCall::get(&["v1", "locations"])).await?;
    let main = locations.first().map_or("main", String::as_str);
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
    let report = ImportReport {
        kind: kind.name(),
        rows,
        bad,
        passed_over: passed,
        dry_run: import.dry_run,
        sent: done,
    };
    let summary = if import.dry_run {
        format!("{rows} {} could be imported, {bad} rows are wrong", kind.name())
    } else {
        let SentRows { imported, repeated, refused, .. } = done;
        format!(
            "{imported} {} imported, {repeated} were before, {refused} refused, {bad} rows are wrong",
            kind.name()
        )
    };
    let open = (done.with_open_orders > 0).then(|| {
        vec![format!(
            "{} levels have open orders. {}",
            done.with_open_orders,
            order::COUNTED_ADVICE
        )]
    });
    let holds = (passed > 0)
        .then(|| vec![format!("{passed} lines of reservations and escrow passed over")]);
    show(&import.target, &report, |_| {
        std::iter::once(vec![summary]).chain(holds).chain(open).collect()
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

/// The result of an import, for `--output json`.
#[derive(Serialize)]
struct ImportReport {
    kind: &'static str,
    rows: u64,
    bad: u64,
    passed_over: u64,
    dry_run: bool,
    #[serde(flatten)]
    sent: SentRows,
}

/// The results of the rows that were sent.
#[derive(Clone, Copy, Default, Serialize)]
struct SentRows {
    imported: u64,
    repeated: u64,
    refused: u64,
    /// Levels at which units are committed.
    #[serde(skip_serializing_if = "is_zero")]
    with_open_orders: u64,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
const fn is_zero(count: &u64) -> bool {
    *count == 0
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
    let call = ApiCall::get(&["v1", "stock"]).query(&Paging { limit: Some(1), cursor: None });
    let first: ListPage<StockDetails> = api.fetch(call).await?;
    // An empty ledger has no reading. With index 0, any movement from now on makes a count outdated.
    let index = first.items.first().map_or(0, |stock| stock.as_of.index);
    let mut sender = RowSender {
        import,
        api,
        bar,
        kind: survey.kind,
        done: SentRows::default(),
        errors: ErrorPrinter::default(),
    };
    let mut reader = Reader::open(import, main)?;
    let (mut batch, mut bytes) = (Vec::new(), 0);
    while let Some((line, checked)) = reader.next()? {
        let Ok(RowMeaning::Row(mut movement)) = checked else { continue };
        if movement.id.is_empty() {
            movement.id = format!("import:{}:{line}", survey.hash);
        }
        // A count is refused if its SKU was moved since the import began.
        movement.as_of = movement.count.map(|_| index);
        bytes += serde_json::to_vec(&movement).map_or(0, |json| json.len());
        batch.push(MovementRow { line, movement: *movement });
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
    bar: ProgressBar,
    kind: FileKind,
    done: SentRows,
    errors: ErrorPrinter,
}

/// A movement, and its line in the file.
struct MovementRow {
    line: u64,
    movement: MovementInput,
}

/// A row that the cluster refused.
struct RefusedRow {
    row: MovementRow,
    why: String,
}

impl RowSender<'_> {
    async fn send(&mut self, batch: Vec<MovementRow>) -> Result<(), CommandError> {
        if batch.is_empty() {
            return Ok(());
        }
        let count = u64::try_from(batch.len()).unwrap_or(0);
        let sent = async {
            let mut refused = self.post(batch).await?;
            if self.kind == FileKind::Levels && !refused.is_empty() {
                // A SKU may be new. Create it and try again. SKUs that were moved meanwhile are refused again.
                self.create(&refused).await?;
                let again = refused.into_iter().map(|refused| refused.row).collect();
                refused = self.post(again).await?;
            }
            Ok(refused)
        };
        let refused = sent.await.map_err(|failure| self.explain(failure))?;
        for RefusedRow { row, why } in refused {
            self.done.refused += 1;
            let (errors, file) = (&mut self.errors, &self.import.file);
            self.bar.suspend(|| errors.tell(file, row.line, &why));
        }
        self.bar.inc(count);
        Ok(())
    }

    /// Books movements. Returns those that were refused, with the reason.
    async fn post(&mut self, batch: Vec<MovementRow>) -> Result<Vec<RefusedRow>, CommandError> {
        let movements = batch.iter().map(|row| row.movement.clone()).collect();
        let request = MovementsRequest { movements, atomic: false };
        let answer: MovementResults =
            self.api.fetch(ApiCall::post(&["v1", "movements"]).body(&request)).await?;
        let mut refused = Vec::new();
        for (row, result) in batch.into_iter().zip(answer.results) {
            if let Some(open) = &result.open_orders {
                self.done.with_open_orders += 1;
                if self.done.with_open_orders <= PRINTED_MAX {
                    self.bar.suspend(|| say_error(&order::counted(&row.movement.sku, open)));
                }
            }
            match (result.outcome.as_str(), self.kind) {
                (MovementResult::APPLIED, _) => self.done.imported += 1,
                // On the first import, the level was counted against another index under the same id.
                (MovementResult::DUPLICATE, _) | (MovementResult::CONFLICT, FileKind::Levels) => {
                    self.done.repeated += 1;
                }
                _ => {
                    let why = result.why.unwrap_or_else(|| "refused".into());
                    refused.push(RefusedRow { row, why });
                }
            }
        }
        Ok(refused)
    }

    /// Creates SKUs without stock, if they are new.
    async fn create(&self, rows: &[RefusedRow]) -> Result<(), CommandError> {
        let skus = rows.iter().map(|refused| refused.row.movement.sku.as_str());
        let skus: std::collections::BTreeSet<&str> = skus.collect();
        let created = futures::stream::iter(skus).map(|sku| async move {
            let call = ApiCall::put(&["v1", "skus", sku]).body(&SkuDefinition::default());
            self.api.fetch::<SkuDefinition>(call).await.map(drop)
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
    async fn fetch<T: DeserializeOwned>(&self, call: ApiCall) -> Result<T, CommandError> {
        let mut tries = 1;
        loop {
            match self.client.fetch(&call).await {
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
        ClientError::Unreadable { .. } | ClientError::Setup(_) => false,
    }
}

//! `stockraft stock import`, `stock receive --file`, `channel map`, `sku import` and `kit import`: they send a file to the
//! node, which reads it.

pub(crate) mod change;
pub(crate) mod feed;

use std::io::{Cursor, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use hyper::StatusCode;
use serde::de::DeserializeOwned;

use super::ask::{client, patiently};
use super::output::{Rows, line, progress, show, table};
use super::{CommandError, NodeAddress, order};
use crate::cli::import::change::Consent;
use crate::cli::one_of;
use api::imports::FILE_BYTES_MAX;
use client::{ApiCall, ApiClient, ApiRequest, ApiResponse, ClientError, calls};
use runtime::terminal::print_error;
use schema::OpenEnum;
use schema::catalogue::Links;
use schema::changes::{
    ChangeDetails, ChangeStatus, ChangeType, FileQuery, ImportQuery, Imported, LocationQuery,
    MappingQuery, ReceiptLineDetails, ReceiptQuery, ReceiptUnits, StockImportQuery,
};
use schema::page::{ListPage, Paging};

/// How much longer than other requests a file may take.
const EXTRA_TIMEOUT: Duration = Duration::from_secs(3_600);
/// The pause between two looks at the progress.
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// How long a file that was just written must stay as it is, and for how long it counts as just written.
const SETTLE: Duration = Duration::from_millis(150);
const FRESH: Duration = Duration::from_secs(2);

/// How a file is read.
#[derive(Args)]
pub(super) struct FileArgs {
    /// Map fields to columns with non-standard headings, as in sku=Item,location=Store. An empty value leaves a field
    /// unmapped.
    #[arg(long)]
    columns: Option<String>,
    /// The sheet of a workbook that has several tables.
    #[arg(long)]
    sheet: Option<String>,
    /// The encoding of a text that is not UTF-8 or UTF-16, such as windows-1250. By default it is guessed.
    #[arg(long)]
    encoding: Option<String>,
    /// The time zone for times without one, such as Europe/Berlin or +01:00. Defaults to this machine's.
    #[arg(long, allow_hyphen_values = true)]
    time_zone: Option<String>,
}

/// Where the stock of a file lies.
#[derive(Args)]
pub(super) struct LocationArgs {
    /// The location for rows without one. Defaults to the first configured location.
    #[arg(long)]
    pub(super) location: Option<String>,
    /// Map the file's locations to the ledger's, as in WH/Stock=main,Shop=outlet. An empty value skips those rows.
    #[arg(long)]
    locations: Option<String>,
}

#[derive(Args)]
pub(super) struct Import {
    /// A file of levels or movements, or a shop's export: CSV, TSV, xlsx, xls, ods or JSON Lines.
    file: PathBuf,
    /// When the stock was counted. Later movements are applied on top, and earlier ones are not deducted again.
    #[arg(long)]
    counted_at: Option<String>,
    /// Import the valid rows of a file that also has invalid ones.
    #[arg(long)]
    skip_bad: bool,
    /// Also accept a scanner's list: no header, and one SKU or barcode per line, with an optional quantity (default 1).
    #[arg(long)]
    list: bool,
    /// Also import names, barcodes, pictures, costs, reorder points and `discontinued`. Implied if the file has only these.
    #[arg(long, conflicts_with = "list")]
    details: bool,
    #[command(flatten)]
    places: LocationArgs,
    #[command(flatten)]
    reading: FileArgs,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Args)]
pub(super) struct Mapping {
    /// The file, in any format that `stock import` reads. Nothing is mapped if any row is invalid.
    file: PathBuf,
    /// The channel for rows without one.
    #[arg(long)]
    channel: Option<String>,
    #[command(flatten)]
    reading: FileArgs,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Args)]
pub(super) struct SkuFile {
    /// The file, in any format that `stock import` reads.
    file: PathBuf,
    #[command(flatten)]
    reading: FileArgs,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    target: NodeAddress,
}

/// The options of `stock receive` that are for a file.
#[derive(Args)]
#[group(requires = "file")]
pub(super) struct ReceiptArgs {
    /// A file with the units of each SKU that are expected, that have arrived so far, or both.
    #[arg(long, requires = "reference", conflicts_with_all = ["sku", "quantity", "id", "reason"])]
    pub(super) file: Option<PathBuf>,
    /// The name of a partial receipt. Its file has only the units of that shipment.
    #[arg(long)]
    delivery: Option<String>,
    /// Reverse the lines of the previous file that are missing from this one.
    #[arg(long)]
    replace: bool,
    /// Create unknown SKUs.
    #[arg(long)]
    new_skus: bool,
    /// Also accept a scanner's list: no header, and one SKU or barcode per line, with an optional quantity (default 1).
    #[arg(long, num_args = 0..=1, default_missing_value = "arrived", value_parser = one_of::<ReceiptUnits>())]
    list: Option<OpenEnum<ReceiptUnits>>,
    /// The supplier of this purchase order.
    #[arg(long)]
    supplier: Option<String>,
    /// The expected arrival date, such as 2027-01-31.
    #[arg(long)]
    due: Option<String>,
}

/// This computer's time zone: its name, or else its offset.
pub(super) fn own_zone() -> Option<String> {
    let zone = jiff::tz::TimeZone::try_system().ok()?;
    let now = jiff::Timestamp::from_millisecond(runtime::clock::now_ms().try_into().ok()?).ok()?;
    Some(zone.iana_name().map_or_else(|| zone.to_offset(now).to_string(), String::from))
}

impl FileArgs {
    pub(super) fn query(&self) -> FileQuery {
        let [columns, sheet, encoding] =
            [&self.columns, &self.sheet, &self.encoding].map(Clone::clone);
        FileQuery { columns, sheet, encoding, time_zone: self.time_zone.clone().or_else(own_zone) }
    }
}

impl LocationArgs {
    pub(super) fn query(&self) -> LocationQuery {
        LocationQuery { location: self.location.clone(), locations: self.locations.clone() }
    }
}

/// A file in memory, so that its preview and its import are of the same bytes.
pub(super) struct File {
    name: String,
    bytes: Arc<[u8]>,
}

impl File {
    /// Reads a file. Refuses one that is being saved, because its end may be missing.
    pub(super) async fn read(path: &Path) -> Result<Self, String> {
        let name = path.display().to_string();
        let state = || {
            let file = std::fs::metadata(path).ok().filter(std::fs::Metadata::is_file)?;
            Some((file.len(), file.modified().ok()?))
        };
        let (before, mut bytes) = (state(), Vec::new());
        let max = u64::try_from(FILE_BYTES_MAX).unwrap_or(u64::MAX) + 1;
        let read =
            std::fs::File::open(path).and_then(|file| file.take(max).read_to_end(&mut bytes));
        if read.map_err(|error| format!("{name}: {error}"))? > FILE_BYTES_MAX {
            return Err(format!(
                "{name}: a file has at most {} MiB; split it",
                FILE_BYTES_MAX >> 20
            ));
        }
        let now = std::time::UNIX_EPOCH + Duration::from_millis(runtime::clock::now_ms());
        if before.is_some_and(|(_, changed)| now < changed + FRESH) {
            // A text that ends within a line may be cut off.
            let is_whole = bytes.ends_with(b"\n") || sheets::is_workbook(&bytes);
            tokio::time::sleep(if is_whole { SETTLE } else { FRESH }).await;
        }
        if state() != before {
            return Err(format!(
                "{name}: it was saved while it was read, and nothing was imported; try again"
            ));
        }
        Ok(Self { name, bytes: bytes.into() })
    }

    /// Sends it to the node, and shows the progress of its change.
    pub(super) async fn send<T: DeserializeOwned>(
        &self,
        api: &ApiClient,
        call: &ApiCall<T>,
    ) -> Result<ApiResponse<T>, ClientError> {
        api.json_response(self.upload(api, call).await?)
    }

    async fn upload(
        &self,
        api: &ApiClient,
        call: &ApiRequest,
    ) -> Result<serde_json::Value, ClientError> {
        let (patient, bar) = (api.clone().patient(EXTRA_TIMEOUT), progress(0));
        bar.set_message("reading the file, and trying it out");
        let watch = async {
            loop {
                tokio::time::sleep(POLL_INTERVAL).await;
                bar.tick();
                let newest = if bar.is_hidden() { None } else { newest(api).await.ok() };
                let mut running = newest
                    .iter()
                    .flat_map(|page| &page.items)
                    .filter(|details| details.status == ChangeStatus::Running);
                if let Some(change) = running.find(|change| self.name.ends_with(&change.name)) {
                    bar.set_style(indicatif::ProgressStyle::default_bar());
                    bar.set_length(change.rows);
                    bar.set_position(change.rows_done);
                }
            }
        };
        let sent =
            patiently(async || patient.upload(call, Cursor::new(Arc::clone(&self.bytes))).await);
        let response = tokio::select! { response = sent => response, never = watch => never };
        bar.finish_and_clear();
        response
    }
}

async fn newest(api: &ApiClient) -> Result<ListPage<ChangeDetails>, ClientError> {
    api.fetch(&calls::list_changes().query(&Paging { limit: Some(5), cursor: None })).await
}

/// A file on its way to becoming a change.
struct Sending<'a> {
    file: File,
    call: ApiCall<Imported>,
    consent: Consent,
    target: &'a NodeAddress,
    /// Makes the error for a wrong file.
    wrong: fn(String) -> CommandError,
}

impl Sending<'_> {
    async fn send(
        &self,
        api: &ApiClient,
        unless_large: bool,
    ) -> Result<ApiResponse<Imported>, CommandError> {
        let query = ImportQuery {
            name: Some(self.file.name.clone()),
            dry_run: self.consent.dry_run,
            unless_large,
            differences: None,
        };
        self.file.send(api, &self.call.clone().query(&query)).await.map_err(|error| match error {
            ClientError::Refused {
                status: status @ (StatusCode::UNPROCESSABLE_ENTITY | StatusCode::CONFLICT),
                detail,
                ..
            } => {
                // The last line is the verdict, and the others name rows.
                let (rows, last) = detail.rsplit_once('\n').unwrap_or(("", &detail));
                rows.lines().for_each(|row| print_error(&line(row)));
                let error = if status == StatusCode::CONFLICT {
                    CommandError::Operation
                } else {
                    self.wrong
                };
                error(line(last))
            }
            other => other.into(),
        })
    }

    async fn run(&self, api: &ApiClient) -> Result<(), CommandError> {
        let mut response = self.send(api, self.consent.is_interactive()).await?;
        if response.dry_run && !self.consent.dry_run {
            change::confirm(
                &[notes(&response), details(&response)].concat(),
                "This is a large change. Go ahead?",
            )?;
            response = self.send(api, false).await?;
        }
        print(self.target, &response)
    }
}

pub(super) fn notes(response: &Imported) -> Rows {
    response.faults.iter().chain(&response.notes).map(|note| vec![line(note)]).collect()
}

pub(super) fn receipt_lines(lines: &[ReceiptLineDetails]) -> Rows {
    table!(lines, [sku, location, expected, arrived, open])
}

/// The lines of a receipt, and the preview.
pub(super) fn details(response: &Imported) -> Rows {
    let mut rows = Rows::new();
    if !response.lines.is_empty() {
        rows.push(Vec::new());
        rows.extend(table!(&response.lines, [sku, location, expected, arrived, open, booked]));
    }
    if response.dry_run {
        rows.extend(response.preview.iter().flat_map(change::preview));
    }
    rows
}

/// Prints the result. Standard output has its first line and what was asked for, and all remarks go to standard error.
fn print(target: &NodeAddress, response: &ApiResponse<Imported>) -> Result<(), CommandError> {
    let Imported { rows, bad, imported, repeated, refused, .. } = **response;
    let has_details = response.preview.as_ref().is_some_and(|preview| !preview.fields.is_empty());
    let what = match response.kind.known() {
        Some(ChangeType::Levels) if has_details => "levels and product details",
        Some(ChangeType::Receipt) => "lines",
        Some(ChangeType::Skus) => "SKUs",
        _ => response.kind.name(),
    };
    notes(response).iter().flatten().for_each(|note| print_error(note));
    let first = match (response.listings, response.dry_run) {
        (Some(_), true) => format!("{rows} listings could be mapped"),
        (Some(_), false) => format!("{rows} listings mapped"),
        (None, true) => {
            format!("{} {what} could be imported, {bad} rows are wrong", rows - refused)
        }
        (None, false) => format!(
            "{imported} {what} imported, {repeated} were before, {refused} refused, {bad} rows are wrong"
        ),
    };
    for counted in &response.open_orders {
        print_error(&order::counted(&counted.sku, &counted.open));
    }
    let open = response.with_open_orders;
    let open = (open > 0)
        .then(|| vec![format!("{open} levels have open orders. {}", order::COUNTED_ADVICE)]);
    show(target, response, |_| {
        std::iter::once(vec![first]).chain(open).chain(details(response)).collect()
    });
    if let Some((id, preview)) = response.change.zip(response.preview.as_ref()) {
        change::print_done(id, preview);
    }
    if refused > 0 && !response.dry_run {
        return Err(CommandError::Operation(format!("{refused} rows were refused by the cluster")));
    }
    Ok(())
}

/// Returns true if each column has SKUs or their details. An unknown column may have quantities, and must be reported.
async fn has_only_details(api: &ApiClient, file: &File, reading: &FileQuery) -> bool {
    let call = calls::read_layout().query(&[("kind", "skus")]).query(reading);
    let Ok(layout) = file.send(api, &call).await else { return false };
    let known = layout.fields.iter().filter(|field| field.heading.is_some()).count();
    layout.has_header
        && layout.headings.iter().filter(|heading| !heading.is_empty()).count() == known
}

pub(super) async fn stock(import: Import) -> Result<(), CommandError> {
    let (target, api) = (&import.target, client(&import.target)?);
    let file = File::read(&import.file).await.map_err(CommandError::Operation)?;
    let Import { counted_at, skip_bad, list, .. } = import;
    let options = StockImportQuery { counted_at, skip_bad, list };
    let (reading, places) = (import.reading.query(), import.places.query());
    let [stock, products] = [calls::import_stock(), calls::import_products()]
        .map(|call| call.query(&reading).query(&places).query(&options));
    let call = if import.details { products.clone() } else { stock };
    let sending =
        Sending { file, call, consent: import.consent, target, wrong: CommandError::Operation };
    let result = sending.run(&api).await;
    let may_lack_stock =
        !import.details && !list && matches!(result, Err(CommandError::Operation(_)));
    if may_lack_stock && has_only_details(&api, &sending.file, &reading).await {
        return Sending { call: products, ..sending }.run(&api).await;
    }
    result
}

pub(super) async fn listings(mapping: Mapping) -> Result<(), CommandError> {
    let file = File::read(&mapping.file).await.map_err(CommandError::Usage)?;
    let (target, api) = (&mapping.target, client(&mapping.target)?);
    let call = calls::import_listings().query(&mapping.reading.query());
    let call = call.query(&MappingQuery { channel: mapping.channel });
    Sending { file, call, consent: mapping.consent, target, wrong: CommandError::Usage }
        .run(&api)
        .await
}

/// Sends links as a change.
pub(super) async fn links(
    call: ApiCall<Imported>,
    links: &Links,
    consent: Consent,
    target: &NodeAddress,
) -> Result<(), CommandError> {
    let file =
        File { name: "links".into(), bytes: serde_json::to_vec(links).unwrap_or_default().into() };
    Sending { file, call, consent, target, wrong: CommandError::Usage }.run(&client(target)?).await
}

/// Imports a file of SKUs or of kits.
pub(super) async fn skus(call: ApiCall<Imported>, args: SkuFile) -> Result<(), CommandError> {
    let file = File::read(&args.file).await.map_err(CommandError::Operation)?;
    let call = call.query(&args.reading.query());
    Sending {
        file,
        call,
        consent: args.consent,
        target: &args.target,
        wrong: CommandError::Operation,
    }
    .run(&client(&args.target)?)
    .await
}

pub(super) async fn receipt(
    path: &Path,
    receive: &super::stock::ReceiveArgs,
) -> Result<(), CommandError> {
    let super::stock::ReceiveArgs { reference, places, receipt, reading, consent, target, .. } =
        receive;
    let options = ReceiptQuery {
        list: receipt.list.clone(),
        supplier: receipt.supplier.clone(),
        due: receipt.due.clone(),
        reference: reference.clone().unwrap_or_default(),
        delivery: receipt.delivery.clone(),
        replace: receipt.replace,
        new_skus: receipt.new_skus,
    };
    let call = calls::import_receipt().query(&reading.query());
    let call = call.query(&places.query()).query(&options);
    let file = File::read(path).await.map_err(CommandError::Operation)?;
    Sending { file, call, consent: *consent, target, wrong: CommandError::Operation }
        .run(&client(target)?)
        .await
}

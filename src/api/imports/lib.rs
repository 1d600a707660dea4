//! `/v1/imports`: files of stock, of goods that arrive, of listings, SKUs and kits. Each becomes a [change](state::changes).
//!
//! | module | holds |
//! | --- | --- |
//! | `spool` | a file while it arrives |
//! | `upload`, `workbook` | the bytes of a file; the child process that reads the cells of a workbook |
//! | `list` | lists that were typed or scanned |
//! | `names` | the ledger's SKUs and locations for the names in a file |
//! | `stock`, `receipt`, `listings`, `skus` | the plan for each kind of file: its checked rows |
//! | `products` | the plan for a file of both stock and SKUs |
//! | `edits`, `outdated` | the edited rows of our own export; rows of other files that recent movements have overtaken |
//! | `incoming` | purchase orders and transfers that are on their way |
//! | `links` | the plan for links to listings of a catalogue |
//! | `stocktakes` | counts that a team collects, and the plan that applies them |
//! | `chunks` | the commands for a plan |
//! | `run` | previews a plan, and carries it out |
//! | `opening` | a channel's quantities as the opening count |
//! | `feeds` | files of levels that arrive regularly |
#![forbid(unsafe_code)]

mod chunks;
pub(crate) mod edits;
pub mod feeds;
pub(crate) mod incoming;
mod links;
mod list;
mod listings;
pub(crate) mod names;
pub mod opening;
mod outdated;
mod products;
mod receipt;
pub(crate) mod run;
mod skus;
pub(crate) mod spool;
pub(crate) mod stock;
pub mod stocktakes;
pub(crate) mod upload;
pub mod workbook;

use axum::body::Body;
use axum::extract::State;
use axum::http::HeaderMap;
use state::allocation::policy::Policy;

use chunks::{Plan, PlannedRows};
use context::http::extract::{Json, Path, Query};
use context::http::route::{Route, routes};
use context::http::view;
use context::{AdminApi, Problem, changes};
use run::Import;
use schema::catalogue::Links;
use schema::changes::{
    FileLayout, FileQuery, ImportQuery, Imported, LayoutQuery, LocationQuery, MappingQuery,
    ReceiptDetails, ReceiptQuery, ReceiptSummary, StockImportQuery,
};
use schema::page::{ListPage, Paging};
use schema::{Named as _, OpenEnum};
pub use spool::spooled;
pub use upload::{FILE_BYTES_MAX, WORKBOOK_COMMAND};

pub const ROUTES: &[Route] = routes! {
    Read: receipt, receipts, incoming::list, list::look_up;
    Stock: layout, stock, receive, incoming::arrived;
    Write: products, skus, kits, link, listings;
};

/// Imports levels or movements.
///
/// The body is the file: CSV or TSV, xlsx, xls, ods, or a JSON object a line. Nothing is imported if a row is wrong. A
/// file that broke off is finished by sending it again.
#[utoipa::path(post, path = "/v1/imports/stock", operation_id = "import_stock", tag = "changes",
    params(ImportQuery, FileQuery, LocationQuery, StockImportQuery),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses((status = 200, body = Imported),
        (status = 409, description = "A transfer would create units, and nothing was recorded", body = Problem),
        (status = 422, description = "The file is wrong: one line for each error", body = Problem)))]
async fn stock(
    State(admin): State<AdminApi>,
    Query(query): Query<ImportQuery>,
    Query(file): Query<FileQuery>,
    Query(location_query): Query<LocationQuery>,
    Query(options): Query<StockImportQuery>,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<Imported>, Problem> {
    let import = Import::new(&admin, query, changes::token(&headers)?).await?;
    let file = import.receive(body, file).await?;
    let plan = move |data: &state::Data| {
        let file = if options.list { list::as_table(data, file, "on_hand", None)? } else { file };
        stock::plan(data, &file, &location_query, &options, None)
    };
    import.run(plan).await.map(Json)
}

/// Imports a product sheet: `sku` with any columns of a file of stock and of a file of SKUs, as one change.
///
/// Empty cells, and cells of an export that were not edited, change nothing.
#[utoipa::path(post, path = "/v1/imports/products", operation_id = "import_products", tag = "changes",
    params(ImportQuery, FileQuery, LocationQuery, StockImportQuery),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses((status = 200, body = Imported),
        (status = 409, description = "The ledger refuses a row, and nothing was changed", body = Problem),
        (status = 422, description = "The file is wrong: one line for each error", body = Problem)))]
async fn products(
    State(admin): State<AdminApi>,
    Query(query): Query<ImportQuery>,
    Query(file): Query<FileQuery>,
    Query(location_query): Query<LocationQuery>,
    Query(options): Query<StockImportQuery>,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<Imported>, Problem> {
    let import = Import::new(&admin, query, changes::token(&headers)?).await?;
    let file = import.receive(body, file).await?;
    let plan = move |data: &state::Data| {
        let file = if options.list { list::as_table(data, file, "on_hand", None)? } else { file };
        products::plan(data, file, &location_query, &options)
    };
    import.run(plan).await.map(Json)
}

/// Receives goods against a reference, such as a purchase order.
///
/// The file has the units that are expected, those that have arrived so far, or both. Only their difference from the last
/// file of the reference is applied. Units that are expected and have not arrived are incoming.
#[utoipa::path(post, path = "/v1/imports/receipt", operation_id = "import_receipt", tag = "changes",
    params(ImportQuery, FileQuery, LocationQuery, ReceiptQuery),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses((status = 200, body = Imported),
        (status = 409, description = "The ledger refuses a line, and nothing was recorded", body = Problem),
        (status = 422, description = "The file is wrong: one line for each error", body = Problem)))]
async fn receive(
    State(admin): State<AdminApi>,
    Query(query): Query<ImportQuery>,
    Query(file): Query<FileQuery>,
    Query(location_query): Query<LocationQuery>,
    Query(options): Query<ReceiptQuery>,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<Imported>, Problem> {
    let import = Import::new(&admin, query, changes::token(&headers)?).await?;
    let file = import.receive(body, file).await?;
    let plan = move |data: &state::Data| {
        let file = match &options.list {
            None => file,
            Some(OpenEnum::Known(units)) => {
                list::as_table(data, file, units.name(), Some(options.new_skus))?
            }
            Some(OpenEnum::Unknown(_)) => {
                return Err(Problem::invalid_field("list", "arrived or expected"));
            }
        };
        receipt::plan(data, &file, &location_query, &options)
    };
    import.run(plan).await.map(Json)
}

/// Maps listings to SKUs. Listings that the file does not name stay.
#[utoipa::path(post, path = "/v1/imports/listings", operation_id = "import_listings", tag = "changes",
    params(ImportQuery, FileQuery, MappingQuery),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses((status = 200, body = Imported),
        (status = 409, description = "The ledger refuses a listing, and nothing was mapped", body = Problem),
        (status = 422, description = "The file is wrong: one line for each error", body = Problem)))]
async fn listings(
    State(admin): State<AdminApi>,
    Query(query): Query<ImportQuery>,
    Query(file): Query<FileQuery>,
    Query(options): Query<MappingQuery>,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<Imported>, Problem> {
    let import = Import::new(&admin, query, changes::token(&headers)?).await?;
    let file = import.receive(body, file).await?;
    import.run(move |data| listings::plan(data, &file, &options)).await.map(Json)
}

/// Links listings of a channel's catalogue to SKUs, all or none. Other listings of these SKUs stay.
#[utoipa::path(post, path = "/v1/channels/{channel}/links", operation_id = "link_listings", tag = "mapping",
    params(("channel" = String, Path), ImportQuery), request_body = Links,
    responses((status = 200, body = Imported), (status = 404, body = Problem),
        (status = 409, description = "The ledger refuses a listing", body = Problem), (status = 422, body = Problem)))]
async fn link(
    State(admin): State<AdminApi>,
    Path(channel): Path<String>,
    Query(query): Query<ImportQuery>,
    headers: HeaderMap,
    Json(request): Json<Links>,
) -> Result<Json<Imported>, Problem> {
    let query = ImportQuery { name: Some(format!("links of {channel}")), ..query };
    let import = Import::new(&admin, query, changes::token(&headers)?).await?;
    import.run_on(move |state| links::plan(state, &channel, &request)).await.map(Json)
}

/// Sets the names, barcodes, pictures, reorder points and costs of SKUs. An empty cell leaves a value as it is. New SKUs are created.
#[utoipa::path(post, path = "/v1/imports/skus", operation_id = "import_skus", tag = "changes",
    params(ImportQuery, FileQuery),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses((status = 200, body = Imported),
        (status = 409, description = "The ledger refuses a row, and nothing was changed", body = Problem),
        (status = 422, description = "The file is wrong: one line for each error", body = Problem)))]
async fn skus(
    State(admin): State<AdminApi>,
    Query(query): Query<ImportQuery>,
    Query(file): Query<FileQuery>,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<Imported>, Problem> {
    let import = Import::new(&admin, query, changes::token(&headers)?).await?;
    let file = import.receive(body, file).await?;
    import.run(move |data| skus::texts(data, &file)).await.map(Json)
}

/// Sets the components of the kits that a file names, by the columns `kit`, `component` and `quantity`.
#[utoipa::path(post, path = "/v1/imports/kits", operation_id = "import_kits", tag = "changes",
    params(ImportQuery, FileQuery),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses((status = 200, body = Imported),
        (status = 409, description = "The ledger refuses a kit, and nothing was changed", body = Problem),
        (status = 422, description = "The file is wrong: one line for each error", body = Problem)))]
async fn kits(
    State(admin): State<AdminApi>,
    Query(query): Query<ImportQuery>,
    Query(file): Query<FileQuery>,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<Imported>, Problem> {
    let import = Import::new(&admin, query, changes::token(&headers)?).await?;
    let file = import.receive(body, file).await?;
    import.run(move |data| skus::kits(data, &file)).await.map(Json)
}

/// The headings and first rows of a file, and the columns that an import would read. It changes nothing.
#[utoipa::path(post, path = "/v1/imports/layout", operation_id = "read_layout", tag = "changes",
    params(LayoutQuery, FileQuery),
    request_body(content = Vec<u8>, content_type = "application/octet-stream"),
    responses((status = 200, body = FileLayout), (status = 422, description = "It is no table", body = Problem)))]
async fn layout(
    State(admin): State<AdminApi>,
    Query(LayoutQuery { kind }): Query<LayoutQuery>,
    Query(file): Query<FileQuery>,
    body: Body,
) -> Result<Json<FileLayout>, Problem> {
    let import = Import::new(&admin, ImportQuery::default(), None).await?;
    let file = import.receive(body, file).await?;
    admin.read_state(move |_, _| file.layout(kind.known())).await.map(Json)
}

/// The references against which files were received in the last 90 days, newest first.
#[utoipa::path(get, path = "/v1/receipts", operation_id = "list_receipts", tag = "changes", params(Paging),
    responses((status = 200, body = ListPage<ReceiptSummary>)))]
async fn receipts(
    State(admin): State<AdminApi>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<ReceiptSummary>>, Problem> {
    let before = paging.cursor.as_deref().map_or(Ok(u64::MAX), str::parse);
    let before = before.map_err(|_| view::no_cursor())?;
    let page = admin.read_state(move |frozen, _| {
        let mut all = receipt::summaries(&frozen.data, before);
        let (ids, items): (Vec<u64>, _) = all.by_ref().take(paging.limit()).unzip();
        Ok(ListPage { items, next: all.next().and(ids.last()).map(ToString::to_string) })
    });
    page.await.map(Json)
}

/// The goods that are expected and have arrived under a reference, by the files that were received against it.
#[utoipa::path(get, path = "/v1/receipts/{reference}", operation_id = "get_receipt", tag = "changes",
    params(("reference" = String, Path)),
    responses((status = 200, body = ReceiptDetails), (status = 404, body = Problem)))]
async fn receipt(
    State(admin): State<AdminApi>,
    Path(reference): Path<String>,
) -> Result<Json<ReceiptDetails>, Problem> {
    let found = receipt::details(admin.read().state().data(), reference.trim());
    found
        .map(Json)
        .ok_or_else(|| Problem::missing(format!("no file was received against {reference:?}")))
}

/// Replaces the policies, as a change.
pub async fn policies(
    admin: &AdminApi,
    headers: &HeaderMap,
    policies: Vec<Policy>,
    replaces: Option<u64>,
    dry_run: bool,
) -> Result<Imported, Problem> {
    let query = ImportQuery { name: Some("policies".into()), dry_run, ..ImportQuery::default() };
    let import = Import::without_file(admin, query, changes::token(headers)?).await?;
    let content = format!("{policies:?}");
    let rows = PlannedRows::Policies { policies, replaces };
    import.run(move |_| Ok(Plan::new(rows, connectors::key(content.as_bytes())))).await
}

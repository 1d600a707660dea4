//! `stockraft stock …`

mod documents;
pub(crate) mod export;
mod incoming;
pub(crate) mod locations;
pub(crate) mod reorder;
pub(crate) mod reservation;
pub(crate) mod sku;
pub(crate) mod stocktake;

use clap::{Args, Subcommand};
use hyper::StatusCode;

use super::ask::{client, fetch, fetch_all, fetch_at_most, show_all};
use super::channel::drift::question_rows;
use super::channel::push::off_sale_rows;
use super::import::{FileArgs, LocationArgs, ReceiptArgs};
use super::output::{Rows, cell, headings, show, table};
use super::{CommandError, NodeAddress, import, one_of};
use crate::cli::import::change::Consent;
use client::{ApiCall, ApiResponse, ClientError, calls};
use runtime::terminal::print_error;
use schema::OpenEnum;
use schema::explain::{At, ExplainQuery, Explained};
use schema::movements::{
    MovementDetails, MovementInput, MovementResult, MovementResults, MovementStatus, MovementType,
    MovementsQuery, MovementsRequest,
};
use schema::stock::{
    Consistency, DaysQuery, PreorderQueue, Shortfall, SkuFilters, StockCondition, StockDetails,
    StockQuery, UnitsByKind,
};

#[derive(Subcommand)]
pub(super) enum StockCommand {
    /// Shows the stock levels of one SKU.
    #[command(after_help = "Example:\n  stockraft stock get MUG-01 --at 2026-11-20T10:00:00+01:00")]
    #[command(visible_alias = "show")]
    Get {
        /// The SKU.
        sku: String,
        /// Show the quantities at this past time (RFC 3339).
        #[arg(long)]
        at: Option<String>,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Lists SKUs.
    #[command(
        after_help = "Example:\n  stockraft stock list --sku 'TEE-*' --location main --below 5\n  \
        stockraft stock list --search 'blue mug' --sort days --limit 20\n  stockraft stock list --only off_sale"
    )]
    List(StockFilterArgs),
    /// Shows a SKU's movements, newest first, with who recorded each, its reference and its reason.
    #[command(after_help = "Example:\n  stockraft stock movements MUG-01 --limit 500")]
    Movements {
        /// The SKU.
        sku: String,
        /// Maximum number of movements to show.
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
        limit: u64,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Shows the stock and the sales of a SKU by day.
    #[command(after_help = "Example:\n  stockraft stock days MUG-01 --days 90")]
    Days {
        /// The SKU.
        sku: String,
        /// The number of days, today included.
        #[arg(long, default_value_t = 30)]
        days: u32,
        /// The time zone for day boundaries, such as Europe/Berlin. Defaults to this machine's.
        #[arg(long, allow_hyphen_values = true)]
        time_zone: Option<String>,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Lists the SKUs that run out next, and how many units to order.
    #[command(after_help = "Example:\n  stockraft stock reorder --limit 10\n  \
        stockraft stock reorder --days 60 --export po.csv")]
    Reorder(reorder::ReorderArgs),
    /// Lists the locations, or sets the kind of one: your own stock, a supplier's, or not for sale.
    #[command(
        after_help = "Example:\n  stockraft stock locations\n  stockraft stock locations damaged --kind not_for_sale"
    )]
    Locations(locations::LocationsArgs),
    /// Records received goods, from a file or for one SKU, which is created if it is new.
    #[command(after_help = "Example:\n  stockraft stock receive MUG-01 100 --reference PO-7\n  \
        stockraft stock receive --file po.csv --reference PO-101\n\nsku,expected,arrived\nMUG-01,24,24\nTEE-M,50,20")]
    Receive(Box<ReceiveArgs>),
    /// Shows the expected and received units of a purchase order that was imported from files.
    #[command(after_help = "Example:\n  stockraft stock receipt PO-101")]
    Receipt {
        /// The purchase order. Without one, those of the last 90 days are listed.
        reference: Option<String>,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Creates, edits, receives, closes and cancels purchase orders and transfers.
    #[command(subcommand, after_help = "Example:\n  stockraft stock document list")]
    Document(documents::DocumentCommand),
    /// Lists incoming purchase orders and transfers, or receives one in full.
    #[command(
        after_help = "Example:\n  stockraft stock incoming\n  stockraft stock incoming --arrived PO-101"
    )]
    Incoming(incoming::IncomingArgs),
    /// Corrects the stock on hand, up or down.
    #[command(
        after_help = "Example:\n  stockraft stock adjust MUG-01 -2 --reason broken",
        allow_negative_numbers = true
    )]
    Adjust(StockChangeArgs),
    /// Transfers units to another location. They are in transit until you receive them there with the same reference.
    #[command(
        after_help = "Example:\n  stockraft stock transfer MUG-01 20 --to outlet --reference T-9\n  \
                      stockraft stock receive MUG-01 20 --location outlet --reference T-9"
    )]
    Transfer {
        #[command(flatten)]
        change: StockChangeArgs,
        /// The destination.
        #[arg(long)]
        to: String,
    },
    /// Sets the stock on hand to a counted quantity, and lists the open orders there. Fails if the stock on hand has
    /// changed since --as-of.
    #[command(
        after_help = "Example:\n  stockraft stock count MUG-01 97 --location outlet --as-of 4711"
    )]
    Count {
        #[command(flatten)]
        change: StockChangeArgs,
        /// The log index (`as_of`) of the stock level that you counted against. Defaults to the newest.
        #[arg(long)]
        as_of: Option<u64>,
    },
    /// Lists oversold units, and the orders that wait for them.
    #[command(after_help = "Example:\n  stockraft stock shortfalls")]
    Shortfalls {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Lists pre-orders, in the order in which receipts will fill them.
    #[command(after_help = "Example:\n  stockraft stock preorders")]
    Preorders {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Explains how the quantity that a channel shows is computed.
    #[command(after_help = "Example:\n  stockraft stock explain shopify-eu MUG-01")]
    Explain {
        /// The channel.
        channel: String,
        /// The SKU.
        sku: String,
        /// The channel's own id, if the SKU has several listings there. Defaults to the first one.
        #[arg(long)]
        listing: Option<String>,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Writes all levels or all movements to a file, as of one moment.
    #[command(after_help = "Example:\n  stockraft stock export levels.csv\n  \
                      stockraft stock export - --what movements --format jsonl")]
    Export(export::Export),
    /// Imports levels or movements from a file. Nothing is imported if any row is invalid.
    #[command(after_help = "Example:\n  stockraft stock import levels.csv --dry-run\n\n\
        sku,location,on_hand\nMUG-01,main,97\nTEE-M,outlet,12")]
    Import(Box<import::Import>),
}

#[derive(Args)]
pub(super) struct StockFilterArgs {
    /// SKUs that match this pattern: * matches any characters, and ? matches one.
    #[arg(long)]
    sku: Option<String>,
    /// SKUs that have stock at this location, had some, or expect some.
    #[arg(long)]
    location: Option<String>,
    /// SKUs with fewer available units than this, at the location if one is given.
    #[arg(long, allow_negative_numbers = true)]
    below: Option<i64>,
    /// Oversold SKUs.
    #[arg(long)]
    shortfall: bool,
    /// Only SKUs that are sold out, low on stock, oversold, without a listing and in no bundle, or with units off
    /// sale. The last of these also lists the units with their reasons.
    #[arg(long, value_parser = one_of::<StockCondition>())]
    only: Option<OpenEnum<StockCondition>>,
    /// Words that must all be in the SKU, its name or its barcode, in any letter case.
    #[arg(long)]
    search: Option<String>,
    /// Sort by SKU, name, available units, daily sales, or days of stock left. A leading - sorts in descending order.
    #[arg(long, allow_hyphen_values = true, value_parser = ["sku", "-sku", "name", "-name", "quantity", "-quantity", "sales", "-sales", "days", "-days"])]
    sort: Option<String>,
    /// Include archived SKUs.
    #[arg(long)]
    archived: bool,
    /// Maximum number of SKUs to show. Defaults to all.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Args)]
pub(super) struct StockChangeArgs {
    /// The SKU.
    sku: String,
    /// Whole units.
    quantity: i64,
    /// The location. Defaults to the first configured one.
    #[arg(long)]
    location: Option<String>,
    /// An idempotency key: the same id is recorded only once. Defaults to a random one.
    #[arg(long)]
    id: Option<String>,
    /// Your reference, such as a purchase order.
    #[arg(long)]
    reference: Option<String>,
    /// The reason.
    #[arg(long)]
    reason: Option<String>,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Args)]
pub(super) struct ReceiveArgs {
    /// The SKU.
    #[arg(required_unless_present = "file", conflicts_with_all = ["dry_run", "locations", "FileArgs"])]
    sku: Option<String>,
    /// Whole units.
    #[arg(required_unless_present = "file")]
    quantity: Option<i64>,
    /// An idempotency key: the same id is recorded only once. Defaults to a random one.
    #[arg(long)]
    id: Option<String>,
    /// Your reference, such as a purchase order.
    #[arg(long)]
    pub(super) reference: Option<String>,
    /// The reason.
    #[arg(long)]
    reason: Option<String>,
    #[command(flatten)]
    pub(super) places: LocationArgs,
    #[command(flatten)]
    pub(super) receipt: ReceiptArgs,
    #[command(flatten)]
    pub(super) reading: FileArgs,
    #[command(flatten)]
    pub(super) consent: Consent,
    #[command(flatten)]
    pub(super) target: NodeAddress,
}

async fn receive(args: ReceiveArgs) -> Result<(), CommandError> {
    if let Some(file) = &args.receipt.file {
        return import::receipt(file, &args).await;
    }
    let ReceiveArgs { sku, quantity, id, reference, reason, places, target, .. } = args;
    let (sku, quantity, location) =
        (sku.unwrap_or_default(), quantity.unwrap_or(0), places.location);
    let change = StockChangeArgs { sku, quantity, location, id, reference, reason, target };
    record(&change.target, change.movement(MovementType::Receipt)?).await
}

async fn list(args: StockFilterArgs) -> Result<(), CommandError> {
    let StockFilterArgs {
        sku,
        location,
        below,
        shortfall,
        only,
        search,
        sort,
        archived,
        limit,
        target,
    } = args;
    let filters = SkuFilters {
        sku,
        location,
        below,
        shortfall,
        only,
        search,
        sort,
        archived,
        ..SkuFilters::default()
    };
    let call = calls::list_stock().query(&filters);
    if filters.only.is_some_and(|only| only == StockCondition::OffSale) {
        let page = fetch_at_most(&target, call, limit.unwrap_or(u64::MAX)).await?;
        show(&target, &page, |page| {
            let units: Vec<_> =
                page.items.iter().flat_map(|stock| stock.off_sale.clone()).collect();
            off_sale_rows(&units).into_iter().skip(1).collect()
        });
        return Ok(());
    }
    let Some(limit) = limit else { return show_all(&target, call, described_levels).await };
    show(&target, &fetch_at_most(&target, call, limit).await?, |page| {
        described_levels(&page.items)
    });
    Ok(())
}

async fn by_day(
    target: &NodeAddress,
    sku: &str,
    days: u32,
    time_zone: Option<String>,
) -> Result<(), CommandError> {
    let query = DaysQuery { days: Some(days), time_zone: time_zone.or_else(import::own_zone) };
    let response = fetch(target, calls::get_stock_days(sku).query(&query)).await?;
    show(target, &response, |response| table!(&response.days, [day, on_hand, available, sold]));
    if !response.complete {
        print_error(
            "earlier days are missing, because too much was recorded since: see `stock export`",
        );
    }
    Ok(())
}

pub(super) async fn run(command: StockCommand) -> Result<(), CommandError> {
    match command {
        StockCommand::Get { sku, at, target } => {
            let query = StockQuery { at, ..StockQuery::default() };
            let stock = fetch(&target, calls::get_stock(&sku).query(&query)).await?;
            show(&target, &stock, |stock| {
                let (units, drifts) =
                    (off_sale_rows(&stock.off_sale), question_rows(&stock.drifts));
                [with_blocked(stock), units, drifts, locations::of_sku(stock)].concat()
            });
        }
        StockCommand::Explain { channel, sku, listing, target } => {
            let call = calls::explain(&channel, &sku).query(&ExplainQuery { listing });
            show(&target, &fetch(&target, call).await?, |response| explained(response));
        }
        StockCommand::List(args) => list(args).await?,
        StockCommand::Movements { sku, limit, target } => {
            let page = fetch_at_most(&target, calls::list_movements(&sku), limit).await?;
            show(&target, &page, |page| movements_with_origin(&page.items));
            if page.next.is_some() {
                print_error(&format!("there are more than these {limit}: see --limit"));
            }
        }
        StockCommand::Days { sku, days, time_zone, target } => {
            by_day(&target, &sku, days, time_zone).await?;
        }
        StockCommand::Reorder(args) => reorder::run(args).await?,
        StockCommand::Document(command) => Box::pin(documents::run(command)).await?,
        StockCommand::Incoming(args) => incoming::run(args).await?,
        StockCommand::Locations(args) => locations::run(args).await?,
        StockCommand::Receive(args) => Box::pin(receive(*args)).await?,
        StockCommand::Receipt { reference: None, target } => {
            let all = fetch_all(&target, calls::list_receipts()).await?;
            show(&target, &all, |all| table!(&all.items, [reference, time, lines, arrived, open]));
        }
        StockCommand::Receipt { reference: Some(reference), target } => {
            let receipt = fetch(&target, calls::get_receipt(&reference)).await?;
            show(&target, &receipt, |receipt| import::receipt_lines(&receipt.lines));
        }
        StockCommand::Adjust(change) => {
            record(&change.target, change.movement(MovementType::Adjustment)?).await?;
        }
        StockCommand::Transfer { change, to } => {
            let transfer = change.movement(MovementType::Transfer)?;
            record(&change.target, MovementInput { to_location: Some(to), ..transfer }).await?;
        }
        StockCommand::Count { change, as_of } => {
            let index = if let Some(index) = as_of { index } else { newest(&change).await? };
            let count = MovementInput {
                quantity: None,
                count: Some(change.quantity),
                as_of: Some(index),
                ..change.movement(MovementType::Adjustment)?
            };
            record(&change.target, count).await?;
        }
        StockCommand::Shortfalls { target } => {
            let all = fetch_all(&target, calls::list_shortfalls()).await?;
            show(&target, &all, |all| shortfalls(&all.items));
        }
        StockCommand::Preorders { target } => {
            let all = fetch_all(&target, calls::list_preorders()).await?;
            show(&target, &all, |all| preorders(&all.items));
        }
        StockCommand::Export(export) => export::run(export).await?,
        StockCommand::Import(import) => Box::pin(import::stock(*import)).await?,
    }
    Ok(())
}

impl StockChangeArgs {
    /// The change as a movement of its quantity.
    fn movement(&self, kind: MovementType) -> Result<MovementInput, CommandError> {
        Ok(MovementInput {
            id: self.id.clone().map_or_else(random_id, Ok)?,
            kind: kind.into(),
            sku: self.sku.clone(),
            quantity: Some(self.quantity),
            location: self.location.clone(),
            reference: self.reference.clone(),
            reason: self.reason.clone(),
            ..MovementInput::default()
        })
    }
}

fn random_id() -> Result<String, CommandError> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| CommandError::Operation(error.to_string()))?;
    Ok(hex::encode(bytes))
}

/// The log index of a new reading.
async fn newest(change: &StockChangeArgs) -> Result<u64, CommandError> {
    let query = StockQuery { consistency: Consistency::Linearizable, at: None };
    Ok(fetch(&change.target, calls::get_stock(&change.sku).query(&query)).await?.as_of.index)
}

/// Warns if a location is not configured, since it may be a typing error.
async fn warn_of_unknown_location(target: &NodeAddress, location: &String) {
    let Ok(response) = fetch(target, calls::get_locations()).await else {
        return;
    };
    let locations: Vec<String> = response.locations.iter().map(cell).collect();
    if !locations.is_empty()
        && !locations.contains(location)
        && !locations::has_kind(target, location).await
    {
        let locations = locations.join(", ");
        print_error(&format!("{location:?} is none of the configured locations: {locations}"));
    }
}

/// Sends movements, and warns if they are implausible. It never asks, because scripts use these commands in terminals too.
async fn send_checked(
    target: &NodeAddress,
    call: ApiCall<MovementResults>,
) -> Result<ApiResponse<MovementResults>, CommandError> {
    let client = client(target)?;
    match client.send_request(&call.clone().query(&MovementsQuery { unless_large: true })).await {
        Err(ClientError::Refused { status: StatusCode::UNPROCESSABLE_ENTITY, detail, .. }) => {
            print_error(&format!("check this: {}", cell(&detail)));
        }
        response => return Ok(response?),
    }
    fetch(target, call).await
}

/// Books one movement.
async fn record(target: &NodeAddress, movement: MovementInput) -> Result<(), CommandError> {
    if let Some(location) = &movement.location {
        warn_of_unknown_location(target, location).await;
    }
    let (id, sku) = (movement.id.clone(), movement.sku.clone());
    let is_new =
        movement.kind == MovementType::Receipt && Box::pin(sku::is_unknown(target, &sku)).await;
    let request = MovementsRequest { movements: vec![movement], atomic: false };
    let response = send_checked(target, calls::book_movements(&request)).await?;
    let Some(MovementResult { outcome, why, open_orders, warning, .. }) = response.results.first()
    else {
        let reason =
            format!("the node's response has no result: send the movement again with --id {id}");
        return Err(CommandError::Operation(reason));
    };
    let orders = open_orders.iter().flat_map(|open| {
        [vec![], vec![super::order::counted(&sku, open)], vec![super::order::COUNTED_ADVICE.into()]]
    });
    show(target, &response, |_| std::iter::once(vec![cell(outcome), id]).chain(orders).collect());
    if is_new && *outcome == MovementStatus::Applied {
        sku::print_created(&sku);
    }
    if let Some(warning) = warning {
        print_error(&cell(warning));
    }
    match outcome.known() {
        Some(MovementStatus::Applied | MovementStatus::Duplicate) => Ok(()),
        Some(MovementStatus::Conflict | MovementStatus::Rejected) | None => {
            Err(CommandError::Operation(format!("{}: {}", cell(outcome), cell(why))))
        }
    }
}

fn levels(skus: &[ApiResponse<StockDetails>]) -> Rows {
    table!(
        skus,
        [
            sku,
            total.on_hand,
            total.committed,
            total.reserved,
            total.escrowed,
            total.available,
            shortfall
        ]
    )
}

/// The same table of one SKU, and below it the units that an ERP does not call free.
fn with_blocked(stock: &ApiResponse<StockDetails>) -> Rows {
    let mut rows = levels(std::slice::from_ref(stock));
    if !stock.blocked.is_empty() {
        rows.push(Vec::new());
        rows.extend(table!(&stock.blocked, [location, channel, units, reason, reference]));
    }
    rows
}

/// The same table, with the pace and the texts of each SKU. The name comes last, because it has spaces.
fn described_levels(skus: &[ApiResponse<StockDetails>]) -> Rows {
    let texts = table!(skus, [sales_per_day, days_left, sellable, barcode, name]);
    levels(skus).into_iter().zip(texts).map(|(row, texts)| [row, texts].concat()).collect()
}

fn movements<'a>(movements: impl Iterator<Item = &'a MovementDetails>) -> Rows {
    table!(movements, [time, kind, quantity, location, on_hand, available, delivery])
}

/// The same table, with who booked each movement and why.
fn movements_with_origin(items: &[ApiResponse<MovementDetails>]) -> Rows {
    let origins = items.iter().map(|movement| {
        let booker = movement.booked_by.as_ref().map(ToString::to_string);
        vec![cell(&booker), cell(&movement.reference), cell(&movement.reason)]
    });
    let origins = std::iter::once(headings(&["booked_by", "reference", "reason"])).chain(origins);
    let rows = movements(items.iter().map(|movement| &**movement));
    rows.into_iter().zip(origins).map(|(row, origin)| [row, origin].concat()).collect()
}

/// One row for each waiting order, and one for units without a known order.
fn shortfalls(shortfalls: &[ApiResponse<Shortfall>]) -> Rows {
    let mut rows =
        vec![headings(&["sku", "location", "short", "channel", "order", "missing", "time"])];
    for short in shortfalls {
        let key = [cell(&short.sku), cell(&short.location), cell(&short.units)];
        for owed in &short.orders {
            let names = [&owed.order, &owed.reservation, &owed.reference];
            let name = names.into_iter().flatten().next().unwrap_or(&owed.delivery);
            let order = [cell(&owed.channel), cell(name), cell(&owed.missing), cell(&owed.time)];
            rows.push([&key[..], &order].concat());
        }
        if short.untraced != 0 {
            let untraced = ["-".into(), "-".into(), cell(&short.untraced), "-".into()];
            rows.push([&key[..], &untraced].concat());
        }
    }
    rows
}

/// One row for each order that waits.
fn preorders(queues: &[ApiResponse<PreorderQueue>]) -> Rows {
    let mut rows = vec![headings(&[
        "sku", "location", "incoming", "channel", "order", "waiting", "lacking", "placed",
    ])];
    for queue in queues {
        let place = [cell(&queue.sku), cell(&queue.location), cell(&queue.incoming)];
        rows.extend(queue.orders.iter().map(|preorder| {
            let order = [
                cell(&preorder.channel),
                cell(&preorder.order),
                cell(&preorder.waiting),
                cell(&preorder.lacking),
                cell(&preorder.placed),
            ];
            [&place[..], &order].concat()
        }));
    }
    rows
}

/// The computation, what was pushed to the channel, and why it is not raised.
fn explained(response: &Explained) -> Rows {
    let line = |name: &str, units: Option<i64>, reason: Option<&String>| {
        vec![name.into(), cell(&units), cell(&reason)]
    };
    let timed =
        |name: &str, at: Option<&At>| line(name, at.map(|at| at.quantity), at.map(|at| &at.time));
    let mut rows = Rows::new();
    for part in &response.parts {
        let UnitsByKind { on_hand, committed, reserved, escrowed, available, .. } = part.quantities;
        let counts = format!(
            "{on_hand} on hand, {committed} committed, {reserved} reserved, {escrowed} escrowed, {available} available"
        );
        rows.push(vec![cell(&part.sku), format!("{} of each", part.each), counts]);
    }
    rows.push(Vec::new());
    for step in &response.steps {
        rows.push(line(&cell(&step.what).replace('_', " "), step.units, Some(&step.why)));
    }
    rows.extend([
        Vec::new(),
        line("shown", response.shown, None),
        line("sent", response.sent, None),
        timed("confirmed", response.confirmed.as_ref()),
        timed("observed", response.observed.as_ref()),
        timed("told", response.told.as_ref()),
        line("exposure", response.exposure, None),
        Vec::new(),
    ]);
    let policy = response.policy.as_ref().map_or_else(
        || "none: shared".into(),
        |matched| {
            format!(
                "policies[{}] of version {}: {}",
                matched.place, matched.version, matched.policy
            )
        },
    );
    rows.push(vec!["policy".into(), policy]);
    let remarks = [
        ("not raised", &response.not_raised),
        ("not lowered", &response.not_lowered),
        ("stale since", &response.stale_since),
        ("deadline", &response.deadline),
        ("fault", &response.fault),
    ];
    for (name, remark) in remarks {
        rows.extend(remark.as_ref().map(|remark| vec![name.into(), cell(remark)]));
    }
    rows.extend(off_sale_rows(&response.off_sale));
    rows.push(Vec::new());
    rows.extend(movements(response.movements.iter()));
    rows
}

//! `stockraft stock …`
#![expect(clippy::indexing_slicing, reason = "JSON indexed by name is null where nothing is")]

use clap::{Args, Subcommand};
use hyper::Method;
use serde_json::{Value, json};

use super::ask::{ask, ask_all, cell, encode, show, table};
use super::{CommandError, NodeAddress, export, import};
use base::terminal::say_error;

#[derive(Subcommand)]
pub(super) enum StockCommand {
    /// Shows one SKU.
    #[command(after_help = "Example:\n  stockraft stock get MUG-01 --at 2026-11-20T10:00:00+01:00")]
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
        after_help = "Example:\n  stockraft stock list --sku 'TEE-*' --location main --below 5"
    )]
    List(StockFilterArgs),
    /// Shows the movements of a SKU, newest first.
    #[command(after_help = "Example:\n  stockraft stock movements MUG-01 --limit 500")]
    Movements {
        /// The SKU.
        sku: String,
        /// The most movements to show.
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
        limit: u64,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Books received goods. Creates the SKU if it is new.
    #[command(after_help = "Example:\n  stockraft stock receive MUG-01 100 --reference PO-7")]
    Receive(StockChangeArgs),
    /// Corrects the stock on hand, up or down.
    #[command(
        after_help = "Example:\n  stockraft stock adjust MUG-01 -2 --reason broken",
        allow_negative_numbers = true
    )]
    Adjust(StockChangeArgs),
    /// Sends units to another location. They are on their way until you receive them there with the same reference.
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
    /// Sets the stock on hand to a counted quantity. Refused if anything was shipped, received or corrected there
    /// since.
    #[command(
        after_help = "Example:\n  stockraft stock count MUG-01 97 --location outlet --as-of 4711"
    )]
    Count {
        #[command(flatten)]
        change: StockChangeArgs,
        /// The log index (`as_of`) of the reading at which you counted; the newest if not given.
        #[arg(long)]
        as_of: Option<u64>,
    },
    /// Lists units that were sold and are not there, and the orders that wait for them.
    #[command(after_help = "Example:\n  stockraft stock shortfalls")]
    Shortfalls {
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
        /// The channel's own id, if the SKU has several listings there; the first one if not given.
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
    Import(import::Import),
}

#[derive(Args)]
pub(super) struct StockFilterArgs {
    /// SKUs that match: * stands for any characters, ? for one.
    #[arg(long)]
    sku: Option<String>,
    /// SKUs that have stock at this location, had some, or expect some.
    #[arg(long)]
    location: Option<String>,
    /// SKUs with fewer available units than this, at the location if one is given.
    #[arg(long, allow_negative_numbers = true)]
    below: Option<i64>,
    /// SKUs of which more was sold than is there.
    #[arg(long)]
    shortfall: bool,
    #[command(flatten)]
    target: NodeAddress,
}

impl StockFilterArgs {
    fn path(&self) -> String {
        let text = |name: &str, value: &String| format!("{name}={}&", encode(value));
        let parts = [
            self.sku.as_ref().map(|sku| text("sku", sku)),
            self.location.as_ref().map(|location| text("location", location)),
            self.below.map(|below| format!("below={below}&")),
            self.shortfall.then(|| "shortfall=true&".into()),
        ];
        format!("/v1/stock?{}", parts.into_iter().flatten().collect::<String>())
    }
}

#[derive(Args)]
pub(super) struct StockChangeArgs {
    /// The SKU.
    sku: String,
    /// Whole units.
    quantity: i64,
    /// The location; the first configured one if not given.
    #[arg(long)]
    location: Option<String>,
    /// Your own id. The same id is booked only once. Random if not given.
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

pub(super) async fn run(command: StockCommand) -> Result<(), CommandError> {
    match command {
        StockCommand::Get { sku, at, target } => {
            let at = at.map(|at| format!("?at={}", encode(&at))).unwrap_or_default();
            let path = format!("/v1/stock/{}{at}", encode(&sku));
            let answer = ask(&target, Method::GET, &path, None).await?;
            show(&target, &answer, |stock| vec![header(), row(stock)]);
        }
        StockCommand::Explain { channel, sku, listing, target } => {
            let listing = listing.map(|id| format!("?listing={}", encode(&id))).unwrap_or_default();
            let path = format!("/v1/explain/{}/{}{listing}", encode(&channel), encode(&sku));
            let answer = ask(&target, Method::GET, &path, None).await?;
            show(&target, &answer, explained);
        }
        StockCommand::List(filter) => {
            let answer = ask_all(&filter.target, &filter.path(), u64::MAX).await?;
            show(&filter.target, &answer, |answer| table(answer, &COLUMNS));
        }
        StockCommand::Movements { sku, limit, target } => {
            let path = format!("/v1/stock/{}/movements", encode(&sku));
            let answer = ask_all(&target, &path, limit).await?;
            let columns =
                ["time", "kind", "quantity", "location", "on_hand", "available", "delivery"];
            show(&target, &answer, |answer| table(answer, &columns));
            if !answer["next"].is_null() {
                say_error(&format!("there are more than these {limit}: see --limit"));
            }
        }
        StockCommand::Receive(change) => book("receipt", change, json!({})).await?,
        StockCommand::Adjust(change) => book("adjustment", change, json!({})).await?,
        StockCommand::Transfer { change, to } => {
            book("transfer", change, json!({ "to_location": to })).await?;
        }
        StockCommand::Count { change, as_of } => {
            let units = change.quantity;
            let as_of = match as_of {
                Some(index) => index,
                None => newest(&change).await?,
            };
            let count = json!({ "quantity": null, "count": units, "as_of": as_of });
            book("adjustment", change, count).await?;
        }
        StockCommand::Shortfalls { target } => {
            let answer = ask_all(&target, "/v1/shortfalls", u64::MAX).await?;
            show(&target, &answer, shortfalls);
        }
        StockCommand::Export(export) => export::run(export).await?,
        StockCommand::Import(import) => Box::pin(import::run(import)).await?,
    }
    Ok(())
}

/// The log index of a new reading.
async fn newest(change: &StockChangeArgs) -> Result<u64, CommandError> {
    let path = format!("/v1/stock/{}?consistency=linearizable", encode(&change.sku));
    let stock = ask(&change.target, Method::GET, &path, None).await?;
    Ok(stock["as_of"]["index"].as_u64().unwrap_or(0))
}

/// One row for each waiting order, and one for units without a known order.
fn shortfalls(answer: &Value) -> Vec<Vec<String>> {
    let columns = ["sku", "location", "short", "channel", "order", "missing", "time"];
    let mut rows = vec![columns.map(Into::into).to_vec()];
    for short in answer["items"].as_array().into_iter().flatten() {
        let place = ["sku", "location", "units"].map(|name| cell(&short[name]));
        let orders = short["orders"].as_array().into_iter().flatten();
        rows.extend(orders.map(|order| {
            let names = ["order", "reservation", "reference", "delivery"];
            let name = names.into_iter().find(|name| !order[*name].is_null());
            let who = [&order["channel"], &order[name.unwrap_or_default()]];
            let rest = who.into_iter().chain([&order["missing"], &order["time"]]).map(cell);
            place.iter().cloned().chain(rest).collect()
        }));
        if short["untraced"] != 0 {
            let rest = ["-".into(), "-".into(), cell(&short["untraced"]), "-".into()];
            rows.push(place.iter().cloned().chain(rest).collect());
        }
    }
    rows
}

/// The computation, what was pushed to the channel, and why it is not raised.
fn explained(answer: &Value) -> Vec<Vec<String>> {
    let line = |name: &str, units: &Value, why: &Value| vec![name.into(), cell(units), cell(why)];
    let mut rows: Vec<Vec<String>> = Vec::new();
    for part in answer["parts"].as_array().into_iter().flatten() {
        let counts = ["on_hand", "committed", "reserved", "escrowed", "available"];
        let counts = counts.map(|name| format!("{} {}", cell(&part[name]), name.replace('_', " ")));
        let each = format!("{} of each", cell(&part["each"]));
        rows.push(vec![cell(&part["sku"]), each, counts.join(", ")]);
    }
    rows.push(Vec::new());
    for step in answer["steps"].as_array().into_iter().flatten() {
        rows.push(line(&cell(&step["what"]).replace('_', " "), &step["units"], &step["why"]));
    }
    rows.push(Vec::new());
    for name in ["shown", "sent"] {
        rows.push(line(name, &answer[name], &Value::Null));
    }
    for name in ["confirmed", "observed", "told"] {
        rows.push(line(name, &answer[name]["quantity"], &answer[name]["time"]));
    }
    rows.push(line("exposure", &answer["exposure"], &Value::Null));
    rows.push(Vec::new());
    let policy = match answer["policy"]["place"].as_u64() {
        None => "none: shared".into(),
        Some(place) => {
            let version = cell(&answer["policy"]["version"]);
            format!("policies[{place}] of version {version}: {}", answer["policy"]["policy"])
        }
    };
    rows.push(vec!["policy".into(), policy]);
    for name in ["not_raised", "stale_since", "deadline", "fault"] {
        if !answer[name].is_null() {
            rows.push(vec![name.replace('_', " "), cell(&answer[name])]);
        }
    }
    rows.push(Vec::new());
    let columns = ["time", "kind", "quantity", "location", "on_hand", "available", "delivery"];
    rows.extend(table(&json!({ "items": answer["movements"] }), &columns));
    rows
}

const COLUMNS: [&str; 7] =
    ["sku", "on_hand", "committed", "reserved", "escrowed", "available", "shortfall"];

fn header() -> Vec<String> {
    COLUMNS.map(Into::into).into()
}

fn row(stock: &Value) -> Vec<String> {
    COLUMNS.iter().map(|name| cell(&stock[name])).collect()
}

/// Warns if a location is not configured, since it may be a typing error.
async fn warn_of_unknown_location(change: &StockChangeArgs) {
    let Some(location) = &change.location else { return };
    let Ok(answer) = ask(&change.target, Method::GET, "/v1/locations", None).await else { return };
    let known: Vec<String> =
        answer["locations"].as_array().into_iter().flatten().map(cell).collect();
    if !known.is_empty() && !known.contains(location) {
        let known = known.join(", ");
        say_error(&format!("{location:?} is none of the configured locations: {known}"));
    }
}

/// Books one movement. `more` adds fields to the common ones, or replaces them.
async fn book(kind: &str, change: StockChangeArgs, more: Value) -> Result<(), CommandError> {
    warn_of_unknown_location(&change).await;
    let random = || {
        let mut bytes = [0; 16];
        getrandom::fill(&mut bytes).map(|()| connectors::hex(&bytes))
    };
    let id = match change.id {
        Some(id) => id,
        None => random().map_err(|error| CommandError::Operation(error.to_string()))?,
    };
    let mut movement = json!({
        "id": id, "kind": kind, "sku": change.sku, "quantity": change.quantity,
        "location": change.location, "reference": change.reference, "reason": change.reason,
    });
    if let (Some(movement), Value::Object(more)) = (movement.as_object_mut(), more) {
        movement.extend(more);
    }
    let body = json!({ "movements": [movement] });
    let answer = ask(&change.target, Method::POST, "/v1/movements", Some(&body)).await?;
    let result = &answer["results"][0];
    show(&change.target, &answer, |_| vec![vec![cell(&result["outcome"]), id.clone()]]);
    match result["outcome"].as_str() {
        Some("applied" | "duplicate") => Ok(()),
        _ => Err(CommandError::Operation(format!(
            "{}: {}",
            cell(&result["outcome"]),
            cell(&result["why"])
        ))),
    }
}

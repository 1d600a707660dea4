//! `stockraft sim-marketplace`: one simulated marketplace for tests of a set-up.

mod orders;
mod running;

use std::fs;
use std::io::IsTerminal as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use tokio::io::{AsyncBufReadExt as _, BufReader};

use super::CommandError;
use orders::ShopInstruction;
use running::{Running, SimulatedKind};
use runtime::terminal::{StopSignals, print_error, print_line};

/// The opening quantity of an untidy shop, and of a `generic` one, which receives no quantities without an adapter.
const UNITS: i64 = 100;
/// The shortest time between two reports of what happened.
const EVERY: Duration = Duration::from_secs(5);
/// The longest time in an option, in seconds.
const DAY_S: u64 = 86_400;

/// What is simulated, and how.
#[derive(Args)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent flags")]
pub(super) struct SimulateArgs {
    /// The kind of marketplace.
    #[arg(long, value_enum)]
    kind: SimulatedKind,
    /// The channel's name. Defaults to that of the kind.
    #[arg(long)]
    name: Option<String>,
    /// The address of its API; port 0 takes a free one.
    #[arg(long, default_value = "127.0.0.1:0")]
    listen: SocketAddr,
    /// URL of a node's webhooks, without the channel's name. With several, a retry goes to the next.
    #[arg(long = "target", value_name = "URL", default_value = "http://127.0.0.1:8080/webhooks/")]
    targets: Vec<String>,
    /// Send webhooks only to the subscriptions that a node makes, as a real shop does.
    #[arg(long)]
    no_target: bool,
    /// Give the catalogue the flaws of a real one, and the shop some open and shipped orders from before.
    #[arg(long)]
    untidy: bool,
    /// A scope that the credentials lack, by the marketplace's name for it. May be repeated.
    #[arg(long, value_name = "RIGHT")]
    lacks: Vec<String>,
    /// Each use of the refresh token replaces it (Shopify, Amazon, eBay).
    #[arg(long)]
    rotates_tokens: bool,
    /// The quantity that includes the units of `hold` (Shopify). Draft orders were `reserved` before August 2026.
    #[arg(long, value_name = "NAME", default_value = "committed", value_parser = ["committed", "reserved"])]
    held_as: String,
    /// The secret of its webhooks' signatures. The default is not secret.
    #[arg(long)]
    secret: Option<String>,
    /// The SKUs that it sells: their number, or a file with the columns sku and, optionally, quantity and parent (the
    /// product that the variation belongs to).
    #[arg(long, value_name = "FILE|N", default_value = "10")]
    items: String,
    /// The opening quantity of each SKU without one in the file. Defaults to 100 in a generic or untidy shop, and 0 in
    /// others until a node sets a quantity.
    #[arg(long)]
    quantity: Option<i64>,
    /// An additional channel location that stocks each SKU, such as a retail store. May be repeated. Shopify and Odoo
    /// locations are numbers. Stock there is named SKU@ID. Amazon then sells only from these locations.
    #[arg(long = "place", value_name = "ID")]
    places: Vec<String>,
    /// Average orders per second.
    #[arg(long, value_name = "N", default_value_t = 0.0)]
    orders_per_second: f64,
    /// Write the listings to this file instead of printing them.
    #[arg(long, value_name = "FILE")]
    listings: Option<PathBuf>,
    /// Inject a fault with a probability between 0 and 1: `--fault row-error=0.1`. `help` lists the faults.
    #[arg(long = "fault", value_name = "NAME=CHANCE")]
    faults: Vec<String>,
    /// The outage of its API at the start: slow=MS, error=STATUS, limit=SECONDS, timeout, drop or down.
    #[arg(long)]
    outage: Option<String>,
    /// Queue webhooks, and send them at this interval in seconds. A real WooCommerce defaults to 60.
    #[expect(clippy::doc_markdown, reason = "it is a help text")]
    #[arg(long, value_name = "SECONDS", default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=DAY_S))]
    webhook_queue: u64,
    /// Seconds for which Amazon and Walmart still report the old quantity after an update.
    #[arg(long, value_name = "SECONDS", default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=DAY_S))]
    reading_lag: u64,
    /// Walmart puts shipped units back on sale instead of deducting them.
    #[arg(long)]
    resells_shipped: bool,
    /// eBay refuses to raise a listing above this quantity.
    #[arg(long, value_name = "UNITS")]
    selling_limit: Option<u32>,
    /// Simulate another program that sets every quantity to 0 at this interval in seconds.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=DAY_S))]
    second_writer: Option<u64>,
    /// The rate limit of its API, in calls per second.
    #[arg(long, value_name = "N")]
    calls_per_second: Option<u32>,
    /// The release of Odoo. 15 to 18 have JSON-RPC, and 19 and later have JSON-2.
    #[arg(long, value_name = "N", default_value_t = 19, value_parser = clap::value_parser!(u16).range(15..=21))]
    odoo_version: u16,
    /// The seed of customers and faults.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// How many times faster than a real marketplace it retries a failed webhook: with 1000, a pause of five hours
    /// takes 18 seconds. Amazon's rate limits and the delay of its order search speed up too.
    #[arg(long, default_value_t = 1.0)]
    time_scale: f64,
}

/// One item that it sells.
pub(super) struct ItemArgument {
    sku: String,
    units: i64,
    parent: Option<u64>,
}

pub(super) async fn run(options: SimulateArgs) -> Result<(), CommandError> {
    let usage = |reason: String| CommandError::Usage(format!("stockraft: {reason}"));
    let mut orders = Vec::new();
    for fault in &options.faults {
        orders.push(
            ShopInstruction::parse(&format!("fault {}", fault.replace('=', " "))).map_err(usage)?,
        );
    }
    if let Some(outage) = &options.outage {
        orders.push(
            ShopInstruction::parse(&format!("outage {}", outage.replace('=', " ")))
                .map_err(usage)?,
        );
    }
    let shop = running::set_up(&options, items(&options).map_err(usage)?).map_err(usage)?;
    let running = Running::start(&options, shop).await.map_err(CommandError::Operation)?;
    let signals = StopSignals::catch().with_hangup();
    introduce(&options, &running).map_err(CommandError::Operation)?;
    for order in orders {
        running.obey(order).map_err(usage)?;
    }
    serve(&running, options.second_writer.map(Duration::from_secs), signals).await;
    print_line(&running.summary());
    running.shutdown().await;
    Ok(())
}

/// Follows instructions on standard input, and reports what happened, until it is stopped. A second program
/// writes once in `writes_every`.
async fn serve(running: &Running, writes_every: Option<Duration>, mut signals: StopSignals) {
    let pause = writes_every.unwrap_or(EVERY);
    let mut writes = tokio::time::interval_at(tokio::time::Instant::now() + pause, pause);
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    let mut listens = true;
    let mut every = tokio::time::interval(EVERY);
    let mut printed = running.summary();
    loop {
        tokio::select! {
            () = signals.received() => return,
            line = lines.next_line(), if listens => match line {
                Ok(Some(line)) => {
                    let done = ShopInstruction::parse(&line).and_then(|order| running.obey(order));
                    match done {
                        Ok(responses) => responses.iter().for_each(|line| print_line(line)),
                        Err(reason) => print_error(&reason),
                    }
                }
                // The parent process has closed standard input.
                _ => listens = false,
            },
            _ = writes.tick(), if writes_every.is_some() => {
                if let Err(reason) = running.obey(ShopInstruction::Overwrite(0)) {
                    print_error(&reason);
                }
            }
            _ = every.tick() => {
                let summary = running.summary();
                if summary != printed {
                    print_line(&summary);
                    printed = summary;
                }
            }
        }
    }
}

/// Prints what a node needs to connect to it.
fn introduce(options: &SimulateArgs, running: &Running) -> Result<(), String> {
    let name = running.name();
    print_line(&format!("# A simulated {} at {}", options.kind.name(), running.url()));
    if options.no_target {
        print_line("# sends its webhooks only to subscriptions. To connect it:\n");
    } else {
        for target in running.targets(&options.targets) {
            print_line(&format!("# sends its webhooks to {target}"));
        }
        print_line("# and to subscriptions; with --no-target, only to those. To connect it:\n");
    }
    print_line(&running.connect_lines(options.targets.first().map_or("", String::as_str)));
    print_line(
        "# Or in the config of each node, which must be a file that only its owner can read:\n",
    );
    print_line(&format!(
        "[[channel]]\n{}",
        running.config(options.targets.first().map_or("", String::as_str))
    ));
    for place in running.places() {
        print_line(&format!(
            "# Where its place {place} is: stockraft channel place {name} {place} LOCATION\n"
        ));
    }
    let listings = running.listings();
    match &options.listings {
        Some(path) => {
            let failed = |error| format!("{}: {error}", path.display());
            fs::write(path, listings).map_err(failed)?;
            print_line(&format!("# Its listings: stockraft channel map {}\n", path.display()));
        }
        None => print_line(&format!(
            "# Its listings; in a file {name}.csv: stockraft channel map {name}.csv\n\n{listings}"
        )),
    }
    if std::io::stdin().is_terminal() {
        print_line(&format!("# Ctrl-C ends it. Commands on standard input: {}", orders::ALL));
    }
    Ok(())
}

fn items(options: &SimulateArgs) -> Result<Vec<ItemArgument>, String> {
    let is_stocked = options.untidy || options.kind == SimulatedKind::Generic;
    let units = options.quantity.unwrap_or(if is_stocked { UNITS } else { 0 });
    let file = Path::new(&options.items);
    if let (Ok(count), false) = (options.items.parse::<u64>(), file.is_file()) {
        let sku = |n| format!("SIM-{n:03}");
        let items = (1..=count).map(|n| ItemArgument { sku: sku(n), units, parent: None });
        return Ok(items.collect());
    }
    let bytes = std::fs::read(file).map_err(|error| format!("{}: {error}", options.items))?;
    let rows = sheets::items::read(&bytes);
    let rows =
        rows.map_err(|fault| format!("{}:{}: {}", options.items, fault.line, fault.reason))?;
    let item = |row: sheets::items::ItemRow| ItemArgument {
        sku: row.sku,
        units: row.quantity.unwrap_or(units),
        parent: row.parent,
    };
    Ok(rows.into_iter().map(item).collect())
}

//! `stockraft demo`: a whole cluster on loopback with one process for each region, and simulated shops that send signed
//! webhooks and receive quantities. The last unit of a product is sold, and the leader is killed.
//!
//! | modules | job |
//! | --- | --- |
//! | `nodes`, `shops`, `goods`, `supplier` | the cluster, the shops and their stock |
//! | `drama`, `signed`, `checkouts` | the events besides orders |
//! | `page`, `story`, `summary` | the web page and the terminal |
//! | `rest`, `busy` | the wait before the verdict |
//! | `verdict`, `books`, `offers`, `alarms`, `visitor` | the checks |
#![forbid(unsafe_code)]

mod alarms;
mod books;
mod busy;
mod checkouts;
mod drama;
mod goods;
mod nodes;
mod offers;
mod page;
mod rest;
mod shops;
mod signed;
mod story;
mod summary;
mod supplier;
mod verdict;
mod visitor;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use serde_json::json;
use tokio::time::MissedTickBehavior;

use alarms::FalseAlarms;
use busy::LatenessMeter;
use drama::Drama;
use nodes::Nodes;
use offers::Offers;
use page::DemoPage;
use runtime::terminal::{StopSignals, print_line};
use shops::DemoShops;
use story::Story;
use visitor::{Influence, VisitorMovements};

/// The least opening stock of each SKU.
const UNITS_MIN: i32 = 1000;
/// A long run has one unit of each SKU for this many orders. Customers buy about half of these units.
const ORDERS_PER_UNIT: f64 = 1.5;
/// The buffer of each SKU in every shop. On a busy machine, two shops would sell the last unit before either receives
/// the new quantity.
const BUFFER: i64 = 5;
/// The SKU that random customers do not buy, and its number: [`signed`].
const SIGNED: &str = "TEE-SIGNED";
const SIGNED_NUMBER: u64 = 99;
/// The time between two updates of the events and the page.
const FRAME: Duration = Duration::from_millis(100);

/// The options of the demo.
#[derive(Args)]
pub struct DemoOptions {
    /// Regions, one node each.
    #[arg(long, value_delimiter = ',', default_value = "eu,us,apac")]
    regions: Vec<String>,
    /// Kinds of channels: a Shopify store in each region, and one seller of each other kind.
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "shopify,woocommerce,amazon,ebay,walmart,odoo,generic"
    )]
    channels: Vec<String>,
    /// Products that customers buy, 6 to 24. With 20 or more, Amazon and Walmart also get feeds, which are slower.
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u64).range(6..=24))]
    products: u64,
    /// Orders per second, across all channels.
    #[arg(long, default_value_t = 5.0)]
    rate: f64,
    /// Stops after this time; by default at Ctrl-C.
    #[arg(long)]
    seconds: Option<u64>,
    /// The directory of the nodes' data; by default a temporary one.
    #[arg(long)]
    dir: Option<PathBuf>,
    /// The first port. Each node uses three, and the demo's page one.
    #[arg(long, default_value_t = 18080)]
    base_port: u16,
    /// Does not kill any node.
    #[arg(long)]
    calm: bool,
    /// Every shop loses 10 % of its webhooks, and delays 30 % by up to 20 s.
    #[arg(long)]
    late_webhooks: bool,
    /// Prints the counters of each node and each channel.
    #[arg(long)]
    details: bool,
    /// The seed of the customers.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

impl DemoOptions {
    /// The opening stock of each SKU. It lasts until the end, if there is one.
    fn units(&self) -> i64 {
        let orders = self.rate * Duration::from_secs(self.seconds.unwrap_or(0)).as_secs_f64();
        let mut units = UNITS_MIN;
        while f64::from(units) * ORDERS_PER_UNIT < orders && units < 1000 * UNITS_MIN {
            units += UNITS_MIN;
        }
        units.into()
    }
}

/// Runs the demo. Returns an error if a promise was broken.
pub async fn run(options: DemoOptions) -> Result<(), String> {
    if options.regions.is_empty() || options.regions.len() > 9 {
        return Err("--regions: name one to nine".into());
    }
    let (dir, temporary) = match &options.dir {
        Some(dir) => (dir.clone(), false),
        None => (std::env::temp_dir().join(format!("stockraft-demo-{}", std::process::id())), true),
    };
    nodes::refuse_earlier_demo(&dir, &options.regions)?;
    let page = DemoPage::serve(options.base_port.saturating_add(3)).await?;
    let shops = DemoShops::open(&options).await?;
    let mut story = Story::new(options.details);
    story::begin(shops.count(), &options);
    let mut nodes = Nodes::start(&options, &dir, &shops).await?;
    let outcome = Box::pin(act(&options, &mut nodes, &shops, &mut story, page)).await;
    nodes.stop().await;
    shops.close().await;
    if temporary && outcome.is_ok() {
        // If this fails, a few megabytes stay in a temporary directory.
        let _ = std::fs::remove_dir_all(&dir);
    } else {
        print_line(&format!("data and logs are in {}", dir.display()));
    }
    outcome
}

async fn act(
    options: &DemoOptions,
    nodes: &mut Nodes,
    shops: &DemoShops,
    story: &mut Story,
    mut page: DemoPage,
) -> Result<(), String> {
    nodes.found().await?;
    stock_up(nodes, shops, options.units()).await?;
    goods::add_further(nodes).await?;
    let mut offers = Offers::new(shops, options.units());
    let mut alarms = FalseAlarms::default();
    shops.subscribe(nodes)?;
    shops.subscribed().await;
    let machine = LatenessMeter::watch();
    let mut signals = StopSignals::catch().with_hangup();
    story.open(nodes, options, &page.url);
    let mut drama = Drama::new(options, shops);
    let (mut movements, mut failed_events) = (VisitorMovements::default(), Vec::new());
    let [mut frames, mut seconds] = [FRAME, Duration::from_secs(1)].map(tokio::time::interval);
    frames.set_missed_tick_behavior(MissedTickBehavior::Delay);
    seconds.set_missed_tick_behavior(MissedTickBehavior::Delay);
    while !drama.is_over() {
        let outcome = tokio::select! {
            () = signals.received() => break,
            _ = frames.tick() => drama.play(nodes, &offers, story).await,
            Some(action) = page.actions.recv(), if drama.is_open() => drama.act(action, nodes, story).await,
            _ = seconds.tick(), if nodes.has_majority() => {
                offers.look(shops);
                movements.follow(nodes, shops, &mut offers).await;
                // If this check fails, the next one repeats it.
                let _ = alarms.look(nodes, shops).await;
                story.go_on(nodes, shops, &mut offers).await;
                supplier::restock(nodes, shops, &mut offers, options.units()).await
            }
        };
        if let Err(error) = outcome {
            story.tell(&format!("Error: {error}"));
            failed_events.push(error);
        }
        page.show(nodes, shops, story, drama.is_open());
    }
    drop(page);
    drama.restart(nodes, story)?;
    if Influence::find(nodes) == Influence::Members {
        story.tell("There is no verdict, because you removed a server that it would compare.");
        return Ok(());
    }
    story.close();
    movements.follow(nodes, shops, &mut offers).await;
    let unsettled = rest::settle(nodes, shops, &mut offers, &machine, options.late_webhooks).await;
    let influence = Influence::find(nodes);
    let findings =
        verdict::find(nodes, shops, &mut offers, alarms, failed_events, influence).await?;
    if machine.is_busy() {
        print_line(
            "This machine was busy with other work. On an idle one everything takes less time.",
        );
    }
    findings.print(story.has_details(), nodes.victim());
    if let Some(awaited) = unsettled {
        return Err(format!("this was judged while something was still on its way: {awaited}"));
    }
    findings.judge()?;
    print_line(findings.conclusion());
    Ok(())
}

/// Maps every SKU to every shop, and books the opening stock.
async fn stock_up(nodes: &Nodes, shops: &DemoShops, units: i64) -> Result<(), String> {
    let node = nodes.steady();
    for n in numbers(shops.products) {
        let name = sku(n);
        let mapping = json!({ "listings": shops.listings(n), "name": goods::name(n), "barcode": goods::barcode(n), "cost": goods::cost(n) });
        node.call("PUT", &format!("/v1/skus/{name}"), Some(&mapping)).await?;
    }
    let opening: Vec<_> = (0..shops.products).map(|n| (sku(n), units)).collect();
    supplier::record(nodes, shops, &opening).await
}

/// The numbers of the T-shirts that customers buy, and then that of the signed one.
fn numbers(products: u64) -> impl Iterator<Item = u64> {
    (0..products).chain([SIGNED_NUMBER])
}

fn sku(n: u64) -> String {
    if n == SIGNED_NUMBER { SIGNED.into() } else { format!("TEE-{n:02}") }
}

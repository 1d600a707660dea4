//! `stockraft channel …`

pub(crate) mod backorders;
pub(crate) mod catalogue;
pub(crate) mod checkout;
pub(crate) mod connect;
pub(crate) mod drift;
pub(crate) mod erp;
pub(crate) mod live;
pub(crate) mod manage;
pub(crate) mod plan;
pub(crate) mod policy;
pub(crate) mod push;
pub(crate) mod test;

use std::collections::BTreeMap;

use clap::Subcommand;
use serde::Serialize;

use super::ask::{fetch, fetch_all, show_all};
use super::output::{Rows, cell, headings, show, table};
use super::{CommandError, NodeAddress, import};
use crate::cli::import::change::Consent;
use client::{ApiCall, ApiResponse, calls};
use runtime::terminal::print_error;
use schema::attention::{AttentionItem, AttentionQuery};
use schema::channels::{
    ChannelDetails, ChannelPlaces, PauseRequestBody, PlacesQuery, Polls, PushSwitch, RefusedListing,
};
use schema::conditions::Code;
use schema::mapping::ListingsQuery;

#[derive(Subcommand)]
pub(super) enum ChannelCommand {
    /// Connects a shop for the whole cluster, or changes its settings. On a terminal, it prompts for missing values.
    #[command(after_help = "Example:\n  stockraft channel connect woo --kind woocommerce\n  \
        stockraft channel connect woo --kind woocommerce --api base_url=https://shop.example \\\n    \
        --api consumer_key=env:WOO_KEY --api consumer_secret=file:woo.secret \\\n    \
        --webhook-url https://hooks.example --opening shop --live --yes")]
    Connect(connect::ConnectArgs),
    /// Tests a channel against its service, and prints how long each step took.
    ///
    /// It checks the settings, and reads orders, a product and its quantity. With your consent it lowers that listing by one
    /// unit, reads it back, waits for the webhook, and restores it. That also works before the channel is live.
    #[command(after_help = "Example:\n  stockraft channel test woo\n  \
        stockraft channel test woo --sku MUG --yes --record woo.json")]
    Test(test::TestArgs),
    /// Lists the channels and their state: live, shadow, paused, closed or leaving.
    #[command(after_help = "Example:\n  stockraft channel list")]
    List {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Shows a channel's owner node, pending listings and rejected pushes.
    #[command(after_help = "Example:\n  stockraft channel status shopify-eu")]
    #[command(visible_alias = "show")]
    Status {
        /// The channel.
        channel: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Adds a channel from the node's config file to the cluster, or cancels a removal in progress.
    #[command(after_help = "Example:\n  stockraft channel add ebay")]
    Add {
        /// The channel.
        channel: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Changes the given settings of a channel.
    #[command(after_help = "Example:\n  stockraft channel set ebay --rate 0.5 --per-day 5000")]
    Set(manage::SetArgs),
    /// Removes a channel, and either sets its listings to 0 or leaves them. This cannot be undone.
    #[command(after_help = "Example:\n  stockraft channel remove ebay")]
    Remove(manage::RemoveArgs),
    /// Stops selling on a channel: its listings go to 0, and the other channels get its share.
    #[command(after_help = "Example:\n  stockraft channel close ebay --until 2027-01-07")]
    Close(manage::CloseArgs),
    /// Opens a closed channel: its listings get their quantities again.
    #[command(after_help = "Example:\n  stockraft channel open ebay")]
    Open {
        /// The channel.
        channel: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Pauses pushes to a channel. It keeps selling the quantities that it shows; use `close` to stop sales.
    #[command(after_help = "Example:\n  stockraft channel pause shopify-eu --why stocktaking")]
    Pause {
        /// The channel.
        channel: String,
        /// The reason, which is shown with the channel.
        #[arg(long)]
        why: Option<String>,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Resumes pushes to a channel.
    #[command(after_help = "Example:\n  stockraft channel resume shopify-eu")]
    Resume {
        /// The channel.
        channel: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Ends a channel's shadow mode after a preview, and starts updating its quantities.
    #[command(after_help = "Example:\n  stockraft channel live shopify-eu --dry-run")]
    Live {
        /// The channel.
        channel: String,
        #[command(flatten)]
        consent: Consent,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Gives a channel the average weight in each split policy that has none for it.
    #[command(after_help = "Example:\n  stockraft channel share shopify-eu")]
    Share {
        /// The channel.
        channel: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Writes the quantities that a channel showed before it went live, in a form that `stock import` reads.
    #[command(after_help = "Example:\n  stockraft channel export shopify-eu before.csv")]
    Export(live::ExportArgs),
    /// Puts a channel into shadow mode: it is read and polled, and nothing is sent to it.
    #[command(after_help = "Example:\n  stockraft channel shadow shopify-eu")]
    Shadow {
        /// The channel.
        channel: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Reads a channel's quantities and corrects wrong ones: one SKU immediately, or all within the rate limit.
    #[command(after_help = "Example:\n  stockraft channel push shopify-eu MUG-01\n  \
        stockraft channel push shopify-eu --all\n  stockraft channel push ebay MUG-01 --release")]
    Push(push::PushArgs),
    /// Checks a channel for drift now: polls for changed orders, and reads all quantities.
    #[command(after_help = "Example:\n  stockraft channel reconcile shopify-eu")]
    Reconcile {
        /// The channel.
        channel: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Switches the pushes to a channel on or off. For an ERP it first lists the quantities that they would overwrite.
    #[command(after_help = "Example:\n  stockraft channel pushes odoo on\n  \
        stockraft channel pushes odoo on --overwrite")]
    Pushes {
        /// The channel.
        channel: String,
        /// Whether quantities are pushed.
        #[arg(value_parser = ["on", "off"])]
        switch: String,
        /// Overwrite the quantities in an ERP that differ from the ledger's.
        #[arg(long)]
        overwrite: bool,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Lists the stock on hand that differs between an ERP and the ledger, with the likely causes.
    #[command(after_help = "Example:\n  stockraft channel compare odoo")]
    Compare {
        /// The ERP.
        channel: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Uses an ERP's quantities as the opening count of all SKUs that were never counted.
    #[command(after_help = "Example:\n  stockraft channel count odoo")]
    Count {
        /// The ERP.
        channel: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Resynchronises with an ERP that was restored from a backup: reads its orders again, recreates lost delivery orders,
    /// and replaces the stock on hand with its quantities.
    #[command(after_help = "Example:\n  stockraft channel resync odoo")]
    Resync {
        /// The ERP.
        channel: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Maps a channel location, such as a retail store, to the stock locations that fill its orders.
    #[command(after_help = "Example:\n  stockraft channel place shopify-eu 70002 counter\n  \
        stockraft channel place shopify-eu 70003 north main\n  \
        stockraft channel place shopify-eu 70002 --close")]
    Place {
        /// The channel.
        channel: String,
        /// The channel's own id for the location.
        place: String,
        /// The location in the ledger, or several for their sum.
        #[arg(required_unless_present = "close", conflicts_with = "close")]
        location: Vec<String>,
        /// Close the channel location, which sets its listings to 0.
        #[arg(long)]
        close: bool,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Lists a channel's locations and the stock locations that they map to.
    #[command(after_help = "Example:\n  stockraft channel places shopify-eu --from-channel")]
    Places {
        /// The channel.
        channel: String,
        /// Fetch the locations from the channel: Shopify's locations, Walmart's ship nodes, Amazon's supply sources, or
        /// Odoo's stock locations.
        #[arg(long)]
        from_channel: bool,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Lists a channel's listing ids and their SKUs.
    #[command(after_help = "Example:\n  stockraft channel listings shopify-eu\n  \
        stockraft channel listings --unlinked")]
    Listings {
        /// The channel. Defaults to all.
        channel: Option<String>,
        /// Show unlinked and doubtful listings instead, with reasons and suggestions.
        #[arg(long)]
        unlinked: bool,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Shows or refreshes a channel's catalogue, or sets its automatic linking mode.
    #[command(after_help = "Example:\n  stockraft channel catalogue shopify-eu --read --list\n  \
        stockraft channel catalogue shopify-eu --linking create")]
    Catalogue(catalogue::CatalogueArgs),
    /// Links listings of a channel's catalogue to SKUs, or corrects their links.
    #[command(after_help = "Example:\n  stockraft channel link woo 101=TEE-M 102=TEE-L\n  \
        stockraft channel link woo --suggested --dry-run")]
    Link(catalogue::LinkArgs),
    /// Unlinks listings, and sets them to 0. They are not linked again automatically.
    #[command(after_help = "Example:\n  stockraft channel unlink woo 101 --abandon")]
    Unlink(catalogue::UnlinkArgs),
    /// Lists the listings that allow backorders, or marks that as intended or unintended.
    #[command(
        after_help = "Example:\n  stockraft channel backorders woo\n  stockraft channel backorders woo intended --all\n  stockraft channel backorders woo unintended 101"
    )]
    Backorders(backorders::BackordersArgs),
    /// Shows or sets up checkout protection, which refuses the second buyer of the last unit.
    #[command(
        after_help = "Example:\n  stockraft channel checkout woo --plugin stockraft.zip\n  stockraft channel checkout woo --pair\n  stockraft channel checkout woo"
    )]
    Checkout(checkout::CheckoutArgs),
    /// Maps listings to SKUs from a file with sku, channel, id, and any setting of a listing. Rows with the same SKU and
    /// channel are several listings there.
    #[command(after_help = "Example:\n  stockraft channel map listings.csv\n\n\
        sku,channel,id,variant_id\n\
        TEE-M,shopify-eu,271878346596884015,40001\n\
        TEE-M,amazon-us,TEE-M-AMZ,")]
    Map(import::Mapping),
}

pub(super) async fn run(command: ChannelCommand) -> Result<(), CommandError> {
    match command {
        ChannelCommand::List { target } => manage::list(&target).await?,
        ChannelCommand::Add { channel, target } => {
            operate(&target, calls::add_channel(&channel)).await?;
        }
        ChannelCommand::Set(args) => manage::set(args).await?,
        ChannelCommand::Remove(args) => Box::pin(manage::remove(args)).await?,
        ChannelCommand::Close(args) => manage::close(args).await?,
        ChannelCommand::Open { channel, target } => {
            operate(&target, calls::open_channel(&channel)).await?;
        }
        ChannelCommand::Share { channel, target } => live::share(&target, &channel).await?,
        ChannelCommand::Export(args) => Box::pin(live::export(args)).await?,
        ChannelCommand::Status { channel, target } => status(&target, &channel).await?,
        ChannelCommand::Pause { channel, why, target } => {
            operate(&target, calls::pause_channel(&channel, &PauseRequestBody { why })).await?;
            print_error(&format!(
                "{channel} goes on selling what it shows. To stop that, resume it and run `stockraft channel close {channel}`"
            ));
        }
        ChannelCommand::Resume { channel, target } => {
            operate(&target, calls::resume_channel(&channel)).await?;
        }
        ChannelCommand::Live { channel, consent, target } => {
            Box::pin(live::go_live(&target, &channel, &consent)).await?;
        }
        ChannelCommand::Shadow { channel, target } => {
            operate(&target, calls::shadow_channel(&channel)).await?;
        }
        ChannelCommand::Push(args) => Box::pin(push::run(args)).await?,
        ChannelCommand::Reconcile { channel, target } => {
            operate(&target, calls::reconcile_channel(&channel)).await?;
        }
        ChannelCommand::Pushes { channel, switch, overwrite, target } => {
            let switch = PushSwitch { pushes: switch == "on", overwrite };
            erp::check_overwritten(&target, &channel, &switch).await?;
            operate(&target, calls::switch_pushes(&channel, &switch)).await?;
        }
        ChannelCommand::Compare { channel, target } => erp::compare(&target, &channel).await?,
        ChannelCommand::Count { channel, target } => erp::count(&target, &channel).await?,
        ChannelCommand::Resync { channel, target } => erp::resync(&target, &channel).await?,
        ChannelCommand::Place { channel, place, location, close: _, target } => {
            let places = [(place, location)].into();
            show(&target, &put_places(&target, &channel, places).await?, |answer| mapped(answer));
        }
        ChannelCommand::Places { channel, from_channel, target } => {
            let query = PlacesQuery { listed: from_channel };
            let call = calls::get_places(&channel).query(&query);
            show(&target, &fetch(&target, call).await?, |answer| places(answer, &channel));
        }
        ChannelCommand::Test(args) => Box::pin(test::run(args)).await?,
        ChannelCommand::Connect(args) => Box::pin(connect::run(args)).await?,
        ChannelCommand::Catalogue(args) => catalogue::catalogue(args).await?,
        ChannelCommand::Link(args) => Box::pin(catalogue::link(args)).await?,
        ChannelCommand::Backorders(args) => Box::pin(backorders::run(args)).await?,
        ChannelCommand::Checkout(args) => Box::pin(checkout::run(args)).await?,
        ChannelCommand::Unlink(args) => catalogue::unlink(args).await?,
        ChannelCommand::Listings { channel, unlinked: true, target } => {
            catalogue::unlinked(&target, channel).await?;
        }
        ChannelCommand::Listings { channel, unlinked: false, target } => {
            let query = ListingsQuery { channel, ..ListingsQuery::default() };
            let call = calls::list_listings().query(&query);
            show_all(&target, call, |names| table!(names, [channel, id, sku, source])).await?;
        }
        ChannelCommand::Map(mapping) => Box::pin(import::listings(mapping)).await?,
    }
    Ok(())
}

/// The locations in an argument, which commas divide.
pub(super) fn locations(text: &str) -> Vec<String> {
    connectors::settings::ChannelSettings::items(text).map(Into::into).collect()
}

/// Sets the locations of some places. A place without any is closed.
pub(super) async fn put_places(
    target: &NodeAddress,
    channel: &str,
    places: BTreeMap<String, Vec<String>>,
) -> Result<ApiResponse<ChannelPlaces>, CommandError> {
    let (response, mut request) =
        (fetch(target, calls::get_places(channel)).await?, ChannelPlaces::default());
    for (place, locations) in places {
        request.places.insert(place.clone(), locations.first().cloned());
        // This field refuses a new location, so it is sent only to set or end a sum.
        if locations.len() > 1 || !response.sells_from.is_empty() {
            request.sells_from.insert(place, locations);
        }
    }
    fetch(target, calls::put_places(channel, &request)).await
}

/// The locations of a place, if it has any.
fn sources(response: &ChannelPlaces, place: &str, first: Option<&String>) -> Option<String> {
    response.sells_from.get(place).map(|sum| sum.join(",")).or_else(|| first.cloned())
}

/// The places of a channel that the ledger knows.
fn mapped(response: &ChannelPlaces) -> Rows {
    let row = |(place, at): (&String, &Option<String>)| {
        vec![
            place.clone(),
            sources(response, place, at.as_ref()).unwrap_or_else(|| "(closed)".into()),
        ]
    };
    response.places.iter().map(row).collect()
}

/// The same, with the places that the channel lists.
fn places(response: &ChannelPlaces, channel: &str) -> Rows {
    let Some(listed) = &response.listed else { return mapped(response) };
    let mut rows = vec![headings(&["place", "name", "location"])];
    let mut missing = None;
    for place in listed {
        let is_off = place.active == Some(false);
        let is_closed = response.places.get(&place.id).is_some_and(Option::is_none);
        let location = match (sources(response, &place.id, place.location.as_ref()), is_closed) {
            (Some(location), _) => location,
            (None, true) => "(closed)".into(),
            (None, false) => {
                missing = missing.or_else(|| (!is_off).then(|| cell(&place.id)));
                "(none)".into()
            }
        };
        let note = if is_off { " (not in use)" } else { "" };
        rows.push(vec![cell(&place.id), cell(&place.name) + note, location]);
    }
    if let Some(place) = missing {
        let hint =
            format!("say where a place is: stockraft channel place {channel} {place} LOCATION");
        rows.extend([Vec::new(), vec![hint]]);
    }
    rows
}

/// A channel, with the listings whose pushes it refuses.
#[derive(Serialize)]
struct ChannelStatus {
    #[serde(flatten)]
    channel: ApiResponse<ChannelDetails>,
    failures: Vec<ApiResponse<RefusedListing>>,
    /// The further items about it, such as oversells, drifts and dead letters.
    attention: Vec<AttentionItem>,
}

async fn status(target: &NodeAddress, name: &str) -> Result<(), CommandError> {
    let channel = fetch(target, calls::get_channel(name)).await?;
    let query = AttentionQuery { channel: Some(name.into()), ..AttentionQuery::default() };
    let call = calls::list_attention().query(&query);
    // The list fails if the history is damaged, and the rest of the status is still of use.
    let list = fetch(target, call).await;
    let attention = list.map(|list| list.further_items(&channel)).unwrap_or_default();
    let failures = fetch_all(target, calls::list_failures(name)).await?.items;
    show(target, &ChannelStatus { channel, failures, attention }, status_rows);
    Ok(())
}

fn status_rows(ChannelStatus { channel, failures, attention }: &ChannelStatus) -> Rows {
    let mut rows = line(channel);
    rows.push(Vec::new());
    for class in ["sale", "return", "adjustment"] {
        let Some(window) = channel.classes.get(class) else { continue };
        let in_time = window.in_time.map_or_else(|| "null".into(), |share| cell(&share));
        rows.push(vec![format!(
            "{class}: {} pushes, p50 {} ms, p99 {} ms, in time {in_time}",
            window.count, window.p50_ms, window.p99_ms
        )]);
    }
    rows.extend(channel.polls.iter().flat_map(poll_lines).map(|line| vec![line]));
    if let Some(erp) = channel.erp.as_ref().filter(|erp| erp.deliveries) {
        let (due, waiting) = (erp.deliveries_due, erp.deliveries_waiting);
        rows.push(vec![format!("deliveries: {due} due, {waiting} wait for a person")]);
    }
    let catalogue = channel
        .catalogue
        .iter()
        .filter(|details| details.listings > 0 || details.read_at.is_some());
    rows.extend(catalogue.map(|details| vec![catalogue::summary(&channel.name, details)]));
    if let Some(paused) = &channel.paused {
        rows.push(vec![format!("paused: {}", cell(&paused.why))]);
    }
    // All refused listings follow below.
    let conditions = channel.conditions.iter().filter(|item| item.code != Code::PushRefused);
    rows.extend(
        conditions.chain(attention).map(|item| vec![crate::cli::output::line(&item.note())]),
    );
    for failure in failures {
        let [sku, reason, fix] = [&failure.sku, &failure.reason, &failure.cure].map(cell);
        rows.push(vec![format!("{sku}: {reason} ({fix})")]);
    }
    for pending in &channel.unconfirmed {
        let (sku, quantity, shown) = (cell(&pending.sku), pending.quantity, pending.shown);
        rows.push(vec![format!("{sku}: the channel accepted {quantity}, and last showed {shown}")]);
    }
    rows.extend(push::off_sale_rows(&channel.off_sale));
    rows
}

/// How late the webhooks are, and how often the channel is polled.
fn poll_lines(polls: &Polls) -> Vec<String> {
    let seconds = |ms: u64| format!("{}.{} s", ms / 1_000, ms % 1_000 / 100);
    let delay = polls.webhook_delay_ms.map(|ms| format!("{} late (median)", seconds(ms)));
    let every = (polls.every_ms > 0).then(|| format!("every {}", seconds(polls.every_ms)));
    let mut lines = vec![
        format!("webhooks: {}", delay.as_deref().unwrap_or("no delay measured")),
        format!("polls: {} ({})", every.as_deref().unwrap_or("none"), cell(&polls.reason)),
    ];
    if polls.unreadable_webhooks > 0 {
        let count = polls.unreadable_webhooks;
        lines.push(format!("unreadable webhooks: {count} (stockraft queue dlq deliveries)"));
    }
    lines
}

/// One channel as a table.
pub(super) fn line(channel: &ChannelDetails) -> Rows {
    table!(
        [channel],
        [
            name,
            owner,
            backlog,
            urgent,
            in_flight,
            failing,
            uncounted,
            missing,
            held,
            breaker,
            calls_today,
            pushed,
            last_push
        ]
    )
}

/// Sends an operation on a channel, and shows the channel.
async fn operate(target: &NodeAddress, call: ApiCall<ChannelDetails>) -> Result<(), CommandError> {
    show(target, &fetch(target, call).await?, |response| line(response));
    Ok(())
}

//! The commands of `stockraft channel` that concern its catalogue.

use std::time::Duration;

use clap::Args;

use crate::cli::ask::{fetch, fetch_all, show_all};
use crate::cli::import::change::Consent;
use crate::cli::output::{Rows, cell, headings, progress, show};
use crate::cli::{CommandError, NodeAddress, import, one_of};
use client::{ApiCall, ApiResponse, calls};
use runtime::terminal::print_error;
use schema::OpenEnum;
use schema::catalogue::{
    CatalogueDetails, CatalogueListing, CatalogueQuery, CatalogueSettings, Link, Linking, Links,
    Unlinks,
};
use schema::conditions::Code;
use schema::page::ListPage;

/// The pause between two looks at a reading.
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// The most polls that wait for automatic linking.
const RELINK_POLLS_MAX: u32 = 200;
/// How many looks a reading may take to begin, or to say how far it is.
const SILENT_POLLS_MAX: u32 = 200;

#[derive(Args)]
pub(crate) struct CatalogueArgs {
    /// The channel.
    channel: String,
    /// Refresh the catalogue now, and wait until that is done.
    #[arg(long)]
    read: bool,
    /// Automatic linking: disabled, to existing SKUs only, or also by creating SKUs.
    #[arg(long, value_parser = one_of::<Linking>())]
    linking: Option<OpenEnum<Linking>>,
    /// List all its listings.
    #[arg(long)]
    list: bool,
    /// List only those that have this text in their id, SKU, name or barcode.
    #[arg(long, requires = "list")]
    search: Option<String>,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Args)]
pub(crate) struct LinkArgs {
    /// The channel.
    channel: String,
    /// Listings and their SKUs, each as ID=SKU.
    #[arg(value_parser = link_of, required_unless_present_any = ["suggested", "new_skus"])]
    links: Vec<Link>,
    /// Also link each unlinked listing that has exactly one suggestion.
    #[arg(long)]
    suggested: bool,
    /// Create a SKU for each unlinked listing without a suggestion. With ID=SKU, only allow those SKUs to be new.
    #[arg(long)]
    new_skus: bool,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Args)]
pub(crate) struct UnlinkArgs {
    /// The channel.
    channel: String,
    /// The ids of the listings.
    #[arg(required = true)]
    ids: Vec<String>,
    /// Leave their quantities unchanged instead of setting them to 0.
    #[arg(long)]
    abandon: bool,
    #[command(flatten)]
    target: NodeAddress,
}

fn link_of(text: &str) -> Result<Link, &'static str> {
    let (id, sku) = text.split_once('=').ok_or("write it as ID=SKU")?;
    Ok(Link { id: id.into(), sku: sku.into() })
}

/// The state of a catalogue in one line.
pub(crate) fn summary(channel: &str, catalogue: &CatalogueDetails) -> String {
    let CatalogueDetails { listings, unlinked, .. } = catalogue;
    let read =
        catalogue.read_at.as_ref().map_or("never read".into(), |at| format!("read {}", cell(at)));
    let line =
        format!("catalogue: {listings} listings, {read}, linking: {}", cell(&catalogue.linking));
    if *unlinked == 0 {
        return line;
    }
    format!(
        "{line}; {unlinked} are not linked, or in doubt: stockraft channel listings {channel} --unlinked"
    )
}

pub(crate) async fn catalogue(args: CatalogueArgs) -> Result<(), CommandError> {
    let CatalogueArgs { channel, read: is_read, linking, list, search, target } = args;
    let may_link = is_read || linking.is_some();
    let created_before = if may_link { created_skus(&target, &channel).await } else { 0 };
    if let Some(linking) = linking {
        fetch(&target, calls::put_catalogue(&channel, &CatalogueSettings { linking })).await?;
    }
    if is_read {
        read(&target, &channel).await?;
    }
    if may_link {
        report_created_skus(&target, &channel, created_before).await;
    }
    if list {
        return show_all(&target, listings(&channel, false, search), rows).await;
    }
    let response = fetch(&target, calls::get_catalogue(&channel)).await?;
    show(&target, &response, |response| vec![vec![summary(&channel, response)]]);
    Ok(())
}

/// The number of SKUs that a channel's listings have created; 0 for a new channel.
pub(super) async fn created_skus(target: &NodeAddress, channel: &str) -> u64 {
    fetch(target, calls::get_catalogue(channel)).await.map_or(0, |details| details.created_skus)
}

/// Waits for automatic linking, and reports the SKUs that it has created beyond an earlier count.
pub(super) async fn report_created_skus(target: &NodeAddress, channel: &str, before: u64) {
    let mut created = 0;
    for _ in 0..RELINK_POLLS_MAX {
        // The command's change is made, so a failed report must not fail it.
        let Ok(details) = fetch(target, calls::get_catalogue(channel)).await else { break };
        created = details.created_skus.saturating_sub(before);
        if !details.is_relinking || details.linking != Linking::Create {
            break;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    if created > 0 {
        let skus = runtime::text::counted(created, "SKU");
        print_error(&format!("created {skus}: see `stockraft channel listings {channel}`"));
    }
}

async fn read(target: &NodeAddress, channel: &str) -> Result<(), CommandError> {
    fetch(target, calls::read_catalogue(channel)).await?;
    let (bar, mut silent, mut failed) = (progress(0), 0, 0);
    let outcome = loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let response = fetch(target, calls::get_channel(channel)).await?;
        let condition = |code| response.conditions.iter().find(|item| item.code == code);
        let reading = condition(Code::CatalogueReading);
        let failure = condition(Code::CatalogueFailing).or(condition(Code::CatalogueUnsupported));
        let (note, is_failed) = (
            reading.or(failure).map(schema::attention::AttentionItem::note),
            reading.is_none() && failure.is_some(),
        );
        // The note may be that of an earlier reading.
        failed = if is_failed { failed + 1 } else { 0 };
        silent = if note.is_some() { 0 } else { silent + 1 };
        bar.set_message(note.as_ref().map(cell).unwrap_or_default());
        if response.catalogue.as_ref().is_none_or(|details| !details.requested) {
            break Ok(());
        } else if let Some(note) = note
            && failed > SILENT_POLLS_MAX / 10
        {
            break Err(cell(&note));
        } else if silent > SILENT_POLLS_MAX {
            break Err(format!(
                "it is not read yet: ask the channel's owner with `stockraft channel status {channel}`"
            ));
        }
    };
    bar.finish_and_clear();
    outcome.map_err(CommandError::Operation)
}

fn listings(
    channel: &str,
    unlinked: bool,
    search: Option<String>,
) -> ApiCall<ListPage<CatalogueListing>> {
    calls::list_catalogue(channel).query(&CatalogueQuery { unlinked, backorders: false, search })
}

fn rows(listings: &[ApiResponse<CatalogueListing>]) -> Rows {
    let row = |response: &ApiResponse<CatalogueListing>| {
        let suggested = Some(response.suggestions.join(", ")).filter(|all| !all.is_empty());
        let [channel, id, status] =
            [cell(&response.channel), cell(&response.listed.id), cell(&response.status)];
        let [text, name, sku, suggested, reason] =
            [&response.channel_sku, &response.name, &response.sku, &suggested, &response.reason]
                .map(cell);
        vec![channel, id, text, name, cell(&response.quantity), status, sku, suggested, reason]
    };
    let header = [
        "channel",
        "id",
        "channel_sku",
        "name",
        "quantity",
        "status",
        "sku",
        "suggestions",
        "reason",
    ];
    std::iter::once(headings(&header)).chain(listings.iter().map(row)).collect()
}

/// Prints the listings of one channel, or of all, that need a person.
pub(crate) async fn unlinked(
    target: &NodeAddress,
    channel: Option<String>,
) -> Result<(), CommandError> {
    let channels = if let Some(channel) = channel {
        vec![channel]
    } else {
        let all = fetch_all(target, calls::list_channels()).await?;
        all.items.iter().map(|response| response.name.clone()).collect()
    };
    let mut items: Vec<ApiResponse<CatalogueListing>> = Vec::new();
    for channel in channels {
        items.extend(fetch_all(target, listings(&channel, true, None)).await?.items);
    }
    items.sort_by_cached_key(|response| {
        (response.channel.clone(), response.channel_sku.clone(), response.listed.id.clone())
    });
    show(target, &ListPage { items, next: None }, |all| rows(&all.items));
    Ok(())
}

pub(crate) async fn link(args: LinkArgs) -> Result<(), CommandError> {
    let LinkArgs { channel, links, suggested, new_skus, consent, target } = args;
    let call = calls::link_listings(&channel, None);
    if new_skus && links.is_empty() {
        print_error(&format!(
            "only a listing with a SKU of its own in the shop gets a new SKU: `stockraft channel listings {channel} --unlinked` has the reasons for the others"
        ));
    }
    import::links(call, &Links { links, suggested, new_skus }, consent, &target).await
}

pub(crate) async fn unlink(args: UnlinkArgs) -> Result<(), CommandError> {
    let UnlinkArgs { channel, ids, abandon, target } = args;
    let count = ids.len();
    let response =
        fetch(&target, calls::unlink_listings(&channel, &Unlinks { ids, abandon })).await?;
    show(&target, &response, |_| vec![vec![format!("{count} listings unlinked")]]);
    Ok(())
}

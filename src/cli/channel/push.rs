//! `stockraft channel push`, and the release of waiting units.

use clap::Args;

use crate::cli::ask::fetch;
use crate::cli::import::change::Consent;
use crate::cli::output::{Rows, cell, headings};
use crate::cli::{CommandError, NodeAddress};
use client::calls;
use runtime::terminal::print_error;
use schema::channels::PushRequest;
use schema::off_sale::{OffSaleUnits, releases};

#[derive(Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct PushArgs {
    /// The channel.
    channel: String,
    /// The SKU.
    #[arg(required_unless_present_any = ["all", "end_restore_wait"], conflicts_with = "all")]
    sku: Option<String>,
    /// All listings of the channel.
    #[arg(long)]
    all: bool,
    /// Put units that wait for an order back on sale, after a preview. Check first that they are not sold.
    #[arg(long)]
    release: bool,
    /// Release only the units that were missing by this time, as `stock explain` shows it.
    #[arg(long, value_name = "TIME", requires = "release")]
    through: Option<String>,
    /// After a restore, stop waiting for this channel's orders. Units that it sold since the backup may be oversold.
    #[arg(long, conflicts_with_all = ["sku", "all", "release"])]
    end_restore_wait: bool,
    /// Skip the confirmation prompt of a release.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    target: NodeAddress,
}

pub(super) async fn run(args: PushArgs) -> Result<(), CommandError> {
    if args.release {
        return release(&args).await;
    }
    let sku = if args.all { None } else { args.sku };
    let request =
        PushRequest { sku, release_through: None, end_restore_wait: args.end_restore_wait };
    super::operate(&args.target, calls::push_channel(&args.channel, &request)).await
}

async fn release(args: &PushArgs) -> Result<(), CommandError> {
    let PushArgs { channel, target, .. } = args;
    let through = args.through.as_deref().map(runtime::clock::parse_rfc3339).transpose();
    // Times in the API's format sort as text.
    let through = through.map_err(CommandError::Usage)?.map(runtime::clock::rfc3339);
    let mut waiting = match &args.sku {
        Some(sku) => fetch(target, calls::get_stock(sku)).await?.off_sale.clone(),
        None => fetch(target, calls::get_channel(channel)).await?.off_sale.clone(),
    };
    waiting.retain(|entry| {
        entry.place() == channel.as_str()
            && entry.drift.is_none()
            && (through.is_none() || entry.since <= through)
    });
    let times = releases(&waiting);
    if times.is_empty() {
        return Err(CommandError::Operation(format!("no such units wait at {channel}")));
    }
    let is_freed = |entry: &&OffSaleUnits| {
        entry.since.is_some() && entry.since.as_deref() <= times.get(entry.sku.as_str()).copied()
    };
    let freed: Vec<_> = waiting.iter().filter(is_freed).cloned().collect();
    let consent = Consent { dry_run: false, yes: args.yes };
    consent.require(&off_sale_rows(&freed), "Put these units back on sale?")?;
    for (sku, time) in times {
        let call = calls::push_channel(channel, &PushRequest::release(sku, time));
        if let Some(change) = fetch(target, call).await?.change {
            print_error(&format!("to undo the release of {sku:?}: stockraft change undo {change}"));
        }
    }
    super::operate(target, calls::get_channel(channel)).await
}

/// A further table of units that are off sale, if there are any.
pub(in crate::cli) fn off_sale_rows(entries: &[OffSaleUnits]) -> Rows {
    if entries.is_empty() {
        return Rows::new();
    }
    let mut rows = vec![Vec::new(), headings(&["sku", "off_sale", "at", "since", "why"])];
    rows.extend(entries.iter().map(|entry| {
        vec![
            cell(&entry.sku),
            cell(&entry.units),
            cell(&entry.place()),
            cell(&entry.since),
            cell(&entry.why()),
        ]
    }));
    rows
}

//! `stockraft channel live` and `channel export`: going live as a change, and the quantities from before.

use std::path::PathBuf;

use clap::Args;

use crate::cli::ask::{client, fetch_with_timeout};
use crate::cli::import::change::{Consent, EXTRA_TIMEOUT, confirm};
use crate::cli::output::{Rows, line, lines, show, table};
use crate::cli::stock::export::{self, ExportedFormat};
use crate::cli::{CommandError, NodeAddress, channel};
use client::{ApiResponse, calls};
use runtime::terminal::print_error;
use schema::changes::DryRun;
use schema::manage::{ChannelExportQuery, LiveChannel, LivePreview};

#[derive(Args)]
pub(crate) struct ExportArgs {
    /// The channel.
    channel: String,
    /// The file to write, or - for standard output. The file appears only when it is complete.
    #[arg(default_value = "-")]
    file: PathBuf,
    /// The change that made it live. Defaults to the newest one.
    #[arg(long)]
    change: Option<u64>,
    /// The file format. Defaults to the file's extension, or else CSV.
    #[arg(long, value_enum)]
    format: Option<ExportedFormat>,
    #[command(flatten)]
    target: NodeAddress,
}

pub(crate) async fn export(args: ExportArgs) -> Result<(), CommandError> {
    let ExportArgs { channel, file, change, format, target } = args;
    let format = format.or_else(|| ExportedFormat::of(&file)).map(Into::into);
    let call = calls::export_channel(&channel).query(&ChannelExportQuery { change, format });
    let download = client(&target)?.download(&call).await?;
    export::save(&target, download, &file, "quantities", export::SHARED).await
}

fn preview_rows(channel: &str, preview: Option<&LivePreview>) -> Rows {
    let Some(preview) = preview else { return vec![vec![format!("{channel} is live already")]] };
    let large = preview.large.iter().map(|reason| format!("large: {reason}"));
    let age = preview.oldest_reading.iter().map(|time| {
        format!("the oldest reading is of {time}; `stockraft channel reconcile {channel}` reads all listings again")
    });
    let unshared = preview.without_share.iter().map(|sku| {
        format!("the split policy for {sku:?} gives {channel} no share, so it shows 0: `stockraft channel share {channel}` gives it one")
    });
    let sentences = [preview.summary.clone()].into_iter().chain(large).chain(unshared).chain(age);
    let mut rows: Rows = sentences.map(|sentence| vec![line(&sentence)]).collect();
    if !preview.largest.is_empty() {
        rows.push(Vec::new());
        rows.extend(table!(&preview.largest, [sku, name, listing, before, after]));
    }
    rows
}

/// Gives a channel a weight in the split policies that lack one.
pub(crate) async fn share(target: &NodeAddress, channel: &str) -> Result<(), CommandError> {
    let done =
        fetch_with_timeout(target, calls::give_channel_share(channel), EXTRA_TIMEOUT).await?;
    show(target, &done, |done| {
        vec![vec![done.change.map_or_else(
            || format!("no split policy leaves out {channel}"),
            |id| format!("{channel} has a share. To take it back: stockraft change undo {id}"),
        )]]
    });
    Ok(())
}

/// Prints the preview, asks on a terminal, and ends the shadow mode of a channel.
pub(crate) async fn go_live(
    target: &NodeAddress,
    channel: &str,
    consent: &Consent,
) -> Result<(), CommandError> {
    if let Some(done) = make_live(target, channel, *consent).await? {
        show(target, &done, |done| channel::line(&done.channel));
    }
    Ok(())
}

/// Like `go_live`, without printing the channel's table. Returns `None` after a dry run.
pub(crate) async fn make_live(
    target: &NodeAddress,
    channel: &str,
    consent: Consent,
) -> Result<Option<ApiResponse<LiveChannel>>, CommandError> {
    let call = calls::make_channel_live(channel);
    let mut is_shown = false;
    if consent.dry_run || consent.is_interactive() {
        let dry_run = call.clone().query(&DryRun { dry_run: true });
        let planned = client(target)?.patient(EXTRA_TIMEOUT).send_request(&dry_run).await?;
        let rows = preview_rows(channel, planned.preview.as_ref());
        if consent.dry_run {
            show(target, &planned, |_| rows);
            return Ok(None);
        } else if let Some(preview) = &planned.preview {
            if !preview.without_share.is_empty()
                && confirm(&rows, "Give it an average share?").is_ok()
            {
                share(target, channel).await?;
                return Box::pin(make_live(target, channel, consent)).await;
            }
            confirm(&rows, "Go live?")?;
            is_shown = true;
        }
    }
    let done = fetch_with_timeout(target, call, EXTRA_TIMEOUT).await?;
    if done.preview.is_some() && !is_shown {
        print_error(&(lines(&preview_rows(channel, done.preview.as_ref())).join("\n") + "\n"));
    }
    if let Some(id) = done.change {
        print_error(&format!(
            "change {id}: {channel} is live. Its quantities from before: stockraft channel export {channel} FILE"
        ));
        print_error(&format!("to put it back into shadow mode: stockraft change undo {id}"));
    }
    Ok(Some(done))
}

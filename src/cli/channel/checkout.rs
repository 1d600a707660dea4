//! `stockraft channel checkout`: the protection of a shop's checkout.

use std::path::PathBuf;

use clap::Args;

use crate::cli::ask::{client, fetch};
use crate::cli::output::{cell, headings, line, show};
use crate::cli::stock::export::{SHARED, save};
use crate::cli::{CommandError, NodeAddress};
use client::calls;

#[derive(Args)]
pub(crate) struct CheckoutArgs {
    /// The channel.
    channel: String,
    /// Save the shop's plugin as this zip file.
    #[arg(long, value_name = "FILE", conflicts_with = "pair")]
    plugin: Option<PathBuf>,
    /// Print the secret pairing code, to paste into the plugin.
    #[arg(long)]
    pair: bool,
    #[command(flatten)]
    target: NodeAddress,
}

pub(crate) async fn run(args: CheckoutArgs) -> Result<(), CommandError> {
    let CheckoutArgs { channel, plugin, pair, target } = args;
    if let Some(file) = plugin {
        let download = client(&target)?.download(&calls::get_checkout_plugin(&channel)).await?;
        save(&target, download, &file, "the plugin", SHARED).await?;
    } else if pair {
        let pairing = fetch(&target, calls::pair_checkout(&channel)).await?;
        show(&target, &pairing, |response| vec![vec![line(&response.code)]]);
    } else {
        let details = fetch(&target, calls::get_checkout(&channel)).await?;
        show(&target, &details, |response| {
            vec![
                headings(&[
                    "checkout",
                    "last heard",
                    "oversells prevented",
                    "unchecked",
                    "plugin",
                    "update",
                ]),
                vec![
                    cell(&response.status),
                    cell(&response.heard_at),
                    cell(&response.oversells_prevented),
                    cell(&response.unchecked),
                    cell(&response.plugin_version),
                    cell(&response.plugin_update),
                ],
            ]
        });
    }
    Ok(())
}

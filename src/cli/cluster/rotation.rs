//! `stockraft cluster rotate` and `rotation`.

use std::time::{Duration, Instant};

use clap::Args;

use crate::cli::ask::{client, fetch, patiently};
use crate::cli::output::{Rows, line, show};
use crate::cli::{CommandError, NodeAddress};
use client::calls;
use runtime::terminal::print_error;
use schema::rotation::{RotationRequest, RotationStatus};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Args)]
pub(crate) struct RotateArgs {
    /// Leave the CA as it is, because you replace its files yourself.
    #[arg(long)]
    keep_ca: bool,
    /// How long to wait for the members. The rotation continues after that, and the exit code is 1.
    #[arg(long, default_value = "2m", value_parser = humantime::parse_duration)]
    wait: Duration,
    #[command(flatten)]
    target: NodeAddress,
}

pub(super) async fn rotate(
    RotateArgs { keep_ca, wait, target }: RotateArgs,
) -> Result<(), CommandError> {
    let mut status = fetch(&target, calls::rotate_keys(Some(&RotationRequest { keep_ca }))).await?;
    let (client, began) = (client(&target)?, Instant::now());
    let (mut message, mut replaces_ca) = (None, false);
    while let Some(progress) = &status.running {
        let summary = line(&progress.summary());
        let failures: Vec<_> =
            progress.waits_for.iter().filter_map(|member| member.failure.clone()).collect();
        let news = Some((progress.step.name().to_owned(), failures));
        if began.elapsed() >= wait {
            return Err(CommandError::Operation(format!(
                "the rotation has not finished: {summary}. It continues by itself, and `stockraft cluster rotation` shows it"
            )));
        } else if news != message {
            print_error(&summary);
        }
        (message, replaces_ca) = (news, progress.replaces_ca);
        tokio::time::sleep(POLL_INTERVAL).await;
        status = patiently(async || client.send_request(&calls::rotation_status()).await).await?;
    }
    show(&target, &status, |status| rows(status));
    print_error(if replaces_ca {
        "The CA and the cluster key are new, and all invitations are withdrawn. Copy a node's new ca.pem to the API's clients."
    } else {
        "The cluster key is new, and all invitations are withdrawn. The CA was not replaced."
    });
    print_error(
        "API tokens and the shops' credentials are unchanged. If a machine was lost, replace those too.",
    );
    Ok(())
}

pub(super) async fn status(target: &NodeAddress) -> Result<(), CommandError> {
    show(target, &fetch(target, calls::rotation_status()).await?, |status| rows(status));
    Ok(())
}

fn rows(status: &RotationStatus) -> Rows {
    let row = |label: &str, text: String| vec![label.into(), line(&text)];
    let mut rows =
        vec![row("last rotation", status.finished_at.clone().unwrap_or_else(|| "never".into()))];
    rows.extend(status.running.iter().map(|progress| row("running", progress.summary())));
    rows.extend(
        status
            .exposed_to
            .iter()
            .map(|id| row("needed", format!("node {id} was removed, and holds the keys"))),
    );
    if status.needs_export {
        rows.push(row(
            "next",
            "stockraft cluster export-key FILE, since new backups need the new key".into(),
        ));
    }
    rows
}

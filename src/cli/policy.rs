//! `stockraft policy …`

use std::path::PathBuf;

use clap::Subcommand;
use serde::Deserialize;
use serde_json::Value;

use super::ask::{ask, ask_patiently};
use super::change::{self, Consent, PATIENCE};
use super::output::{line, show};
use super::{CommandError, NodeAddress};
use base::terminal::{say, say_error};
use client::ApiCall;
use model::changes::{DryRun, Preview};

#[derive(Subcommand)]
pub(super) enum PolicyCommand {
    /// Prints the allocation policies as JSON.
    #[command(after_help = "Example:\n  stockraft policy get > policies.json")]
    Get {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Replaces the allocation policies.
    #[command(after_help = "Example:\n  stockraft policy set policies.json --dry-run")]
    Set {
        /// A file in the form that `policy get` prints.
        file: PathBuf,
        #[command(flatten)]
        consent: Consent,
        #[command(flatten)]
        target: NodeAddress,
    },
}

/// The part of the answer that is not the policies themselves.
#[derive(Deserialize)]
struct PoliciesSet {
    #[serde(default)]
    warnings: Vec<String>,
    change: Option<u64>,
    preview: Option<Preview>,
}

pub(super) async fn run(command: PolicyCommand) -> Result<(), CommandError> {
    let (file, consent, target) = match command {
        PolicyCommand::Get { target } => {
            say(&format!("{:#}", *ask::<Value>(&target, ApiCall::get(&["v1", "policies"])).await?));
            return Ok(());
        }
        PolicyCommand::Set { file, consent, target } => (file, consent, target),
    };
    let wrong = |why: String| CommandError::Usage(format!("{}: {why}", file.display()));
    let text = std::fs::read_to_string(&file).map_err(|error| wrong(error.to_string()))?;
    let body: Value = serde_json::from_str(text.trim_start_matches('\u{feff}'))
        .map_err(|error| wrong(error.to_string()))?;
    let call = ApiCall::put(&["v1", "policies"]).body(&body);
    if consent.dry_run || consent.asks() {
        let planned = ask_patiently::<PoliciesSet>(
            &target,
            call.clone().query(&DryRun { dry_run: true }),
            PATIENCE,
        )
        .await?;
        let rows = planned.preview.iter().flat_map(change::preview).skip(1).collect();
        if consent.dry_run {
            show(&target, &planned, |_| rows);
            return Ok(());
        } else if planned.preview.as_ref().is_some_and(|preview| !preview.large.is_empty()) {
            change::confirm(&rows, "This is a large change. Go ahead?")?;
        }
    }
    let done = ask_patiently::<PoliciesSet>(&target, call, PATIENCE).await?;
    show(&target, &done, |_| vec![vec!["the policies are set".into()]]);
    done.warnings.iter().for_each(|warning| say_error(&line(warning)));
    if let Some((id, preview)) = done.change.zip(done.preview.as_ref()) {
        change::say_done(id, preview);
    }
    Ok(())
}

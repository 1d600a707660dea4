//! `stockraft policy …`

mod edit;
mod list;

use std::path::PathBuf;

use clap::Subcommand;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use state::allocation::policy::Policy;

use crate::cli::ask::{fetch, fetch_all, fetch_with_timeout};
use crate::cli::import::change::{self, Consent, EXTRA_TIMEOUT};
use crate::cli::output::{line, lines, show};
use crate::cli::{CommandError, NodeAddress};
use client::{ApiCall, ApiResponse, calls};
use config::PolicyConfig;
use runtime::terminal::{print_error, print_line};
use schema::changes::{DryRun, Preview};

#[derive(Subcommand)]
pub(crate) enum PolicyCommand {
    /// Lists the allocation policies. The first one that matches a SKU applies.
    #[command(after_help = "Example:\n  stockraft policy list")]
    List {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Prints the allocation policies as JSON.
    #[command(after_help = "Example:\n  stockraft policy get > policies.json")]
    #[command(visible_alias = "show")]
    Get {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Changes settings of some SKUs, or replaces all policies by those of a file.
    #[command(after_help = "Example:\n  stockraft policy set --channel ebay --keep-back 2\n  \
        stockraft policy set --sku 'TEE-*' --max none\n  stockraft policy set policies.json --dry-run")]
    Set {
        /// A file in the form that `policy get` prints.
        file: Option<PathBuf>,
        #[command(flatten)]
        edit: Box<edit::PolicyEdit>,
        #[command(flatten)]
        consent: Consent,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Removes a policy. Its SKUs get the next one that matches.
    #[command(after_help = "Example:\n  stockraft policy remove 'TEE-*'")]
    Remove {
        /// Its SKUs, as `policy list` shows them.
        pattern: String,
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

/// The policies with their version, so that nobody overwrites a change that they have not seen.
#[derive(Deserialize, Serialize)]
struct Policies {
    version: u64,
    policies: Vec<PolicyConfig>,
}

impl Policies {
    async fn read(target: &NodeAddress) -> Result<ApiResponse<Self>, CommandError> {
        fetch(target, calls::get_policies().read_as()).await
    }

    fn rules(&self) -> Vec<Policy> {
        self.policies.iter().map(Into::into).collect()
    }

    /// Replaces them by these rules, and shows the rules.
    async fn replace(
        &self,
        target: &NodeAddress,
        rules: &[Policy],
        consent: Consent,
    ) -> Result<(), CommandError> {
        let body = Self { version: self.version, policies: rules.iter().map(Into::into).collect() };
        print_error(&(lines(&list::table(rules)).join("\n") + "\n"));
        put(target, calls::put_policies(&body), consent).await
    }
}

pub(crate) async fn run(command: PolicyCommand) -> Result<(), CommandError> {
    match command {
        PolicyCommand::List { target } => {
            show(&target, &Policies::read(&target).await?, |response| {
                list::table(&response.rules())
            });
        }
        PolicyCommand::Get { target } => {
            print_line(&format!("{:#}", *fetch(&target, calls::get_policies()).await?));
        }
        PolicyCommand::Set { file: Some(file), consent, target, .. } => {
            let wrong =
                |reason: String| CommandError::Usage(format!("{}: {reason}", file.display()));
            let text = std::fs::read_to_string(&file).map_err(|error| wrong(error.to_string()))?;
            let body: Value = serde_json::from_str(text.trim_start_matches('\u{feff}'))
                .map_err(|error| wrong(error.to_string()))?;
            put(&target, calls::put_policies(&body), consent).await?;
        }
        PolicyCommand::Set { file: None, edit, consent, target } => {
            let channels = fetch_all(&target, calls::list_channels()).await?;
            let channels: Vec<String> =
                channels.items.iter().map(|response| response.name.clone()).collect();
            let response = Policies::read(&target).await?;
            let mut rules = response.rules();
            let notes = edit.apply(&mut rules, &channels).map_err(CommandError::Usage)?;
            for note in &notes {
                print_error(&line(note));
            }
            response.replace(&target, &rules, consent).await?;
        }
        PolicyCommand::Remove { pattern, consent, target } => {
            let response = Policies::read(&target).await?;
            let mut rules = response.rules();
            let pattern = edit::spelling(&rules, &pattern);
            rules.retain(|policy| policy.sku != pattern);
            if rules.len() == response.policies.len() {
                let reason = format!("there is no policy {pattern:?}: see `stockraft policy list`");
                return Err(CommandError::Operation(reason));
            }
            response.replace(&target, &rules, consent).await?;
        }
    }
    Ok(())
}

/// Sends new policies, after a preview if one is wanted.
async fn put(
    target: &NodeAddress,
    call: ApiCall<Value>,
    consent: Consent,
) -> Result<(), CommandError> {
    let call = call.read_as::<PoliciesSet>();
    if consent.dry_run || consent.is_interactive() {
        let planned = fetch_with_timeout(
            target,
            call.clone().query(&DryRun { dry_run: true }),
            EXTRA_TIMEOUT,
        )
        .await?;
        let rows = planned.preview.iter().flat_map(change::preview).skip(1).collect();
        if consent.dry_run {
            show(target, &planned, |_| rows);
            return Ok(());
        } else if planned.preview.as_ref().is_some_and(|preview| !preview.large.is_empty()) {
            change::confirm(&rows, "This is a large change. Go ahead?")?;
        }
    }
    let done = fetch_with_timeout(target, call, EXTRA_TIMEOUT).await?;
    show(target, &done, |_| vec![vec!["the policies are set".into()]]);
    done.warnings.iter().for_each(|warning| print_error(&line(warning)));
    if let Some((id, preview)) = done.change.zip(done.preview.as_ref()) {
        change::print_done(id, preview);
    }
    Ok(())
}

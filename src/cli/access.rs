//! `stockraft access …`

use clap::{Args, Subcommand};

use super::ask::fetch;
use super::output::{Rows, line, print_warning, show, show_found, table};
use super::{CommandError, NodeAddress};
use client::calls;
use schema::credentials::AccessEntry;

#[derive(Args)]
pub(super) struct AccessArgs {
    #[command(subcommand)]
    command: AccessCommand,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Subcommand)]
enum AccessCommand {
    /// Lists all sessions, tokens, invitations, pairing codes and upload addresses.
    #[command(after_help = "Example:\n  stockraft access list")]
    List,
    /// Shows the creator and the last use of a credential.
    #[command(after_help = "Example:\n  stockraft access show token.scanner")]
    Show {
        /// The id from `access list`.
        id: String,
    },
    /// Revokes a credential, and the open invitations of its holder.
    #[command(after_help = "Example:\n  stockraft access revoke token.scanner")]
    Revoke {
        /// The id from `access list`.
        id: String,
    },
}

pub(super) async fn run(AccessArgs { command, target }: AccessArgs) -> Result<(), CommandError> {
    match command {
        AccessCommand::List => {
            show(&target, &fetch(&target, calls::list_access()).await?, |all| rows(&all.items));
        }
        AccessCommand::Show { id } => {
            let all = fetch(&target, calls::list_access()).await?;
            let entry = all.items.iter().find(|entry| entry.id == id);
            show_found(&target, &format!("access {id:?}"), entry, rows)?;
        }
        AccessCommand::Revoke { id } => {
            let done = fetch(&target, calls::revoke_access(&id)).await?;
            show(&target, &done, |_| vec![vec![line("revoked")]]);
        }
    }
    Ok(())
}

fn rows(entries: &[AccessEntry]) -> Rows {
    table!(entries, [id, name, created_by, created_at, last_used_at, expires_at, in_file])
}

/// Names the access that a restore has brought back. The restore is done, so an error here does not fail it.
pub(super) async fn warn_of_restored(target: &NodeAddress) {
    let names = restored(target).await.unwrap_or_else(|_| vec!["all that it contains".into()]);
    if !names.is_empty() {
        print_warning(Some(&format!(
            "the backup brings back access, even if it was revoked since: {}. Review `stockraft access list` and `stockraft user list`",
            line(&names.join(", "))
        )));
    }
}

async fn restored(target: &NodeAddress) -> Result<Vec<String>, CommandError> {
    let entries = fetch(target, calls::list_access()).await?;
    let users = fetch(target, calls::list_users()).await?;
    let stored = entries.items.iter().filter(|entry| !entry.in_file).map(|entry| entry.id.clone());
    let joined = users.items.iter().filter(|user| user.signed_in_at.is_some());
    let logins = joined.map(|user| format!("the login of {} ({})", user.name, user.role));
    Ok(stored.chain(logins).collect())
}

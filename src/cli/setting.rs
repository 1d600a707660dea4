//! `stockraft setting …`

use clap::{Args, Subcommand};

use super::ask::fetch;
use super::output::{Rows, line, show, show_found, table};
use super::{CommandError, NodeAddress};
use client::calls;
use connectors::settings::named_text;
use schema::settings::{SettingDetails, SettingEdit};

#[derive(Args)]
pub(super) struct SettingArgs {
    #[command(subcommand)]
    command: SettingCommand,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Subcommand)]
enum SettingCommand {
    /// Lists the settings of the cluster and of the node's config file, without secrets.
    #[command(after_help = "Example:\n  stockraft setting list")]
    List,
    /// Shows one setting, without secrets.
    #[command(after_help = "Example:\n  stockraft setting show mail")]
    Show {
        /// The setting.
        name: String,
    },
    /// Creates or changes a setting. For a new token or endpoint, it prints the secret.
    #[command(after_help = "Example:\n  stockraft setting set token.scanner scopes=read,stock")]
    Set {
        /// mail, backup, pictures, chat.NAME, endpoint.NAME or token.NAME.
        name: String,
        /// Its changed values. An empty one removes the key. `env:NAME` and `file:PATH` are read on this computer.
        #[arg(required = true, value_name = "KEY=VALUE", value_parser = pair)]
        values: Vec<(String, String)>,
    },
    /// Sends a signed test message to an outgoing webhook.
    #[command(after_help = "Example:\n  stockraft setting test endpoint.shipping")]
    Test {
        /// The setting, as endpoint.NAME.
        name: String,
    },
    /// Removes a setting.
    #[command(after_help = "Example:\n  stockraft setting remove token.scanner")]
    Remove {
        /// The setting.
        name: String,
    },
}

fn pair(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("write KEY=VALUE")?;
    Ok((key.into(), named_text(value).unwrap_or_else(|| Ok(value.into()))?))
}

fn rows(settings: &[SettingDetails]) -> Rows {
    table!(settings, [name, in_file, secrets, fault, values])
}

pub(super) async fn run(SettingArgs { command, target }: SettingArgs) -> Result<(), CommandError> {
    match command {
        SettingCommand::List => {
            let all = fetch(&target, calls::list_settings()).await?;
            show(&target, &all, |all| rows(&all.items));
        }
        SettingCommand::Show { name } => {
            let all = fetch(&target, calls::list_settings()).await?;
            let setting = all.items.iter().find(|setting| setting.name == name);
            show_found(&target, &format!("setting {name:?}"), setting, rows)?;
        }
        SettingCommand::Set { name, values } => {
            let edit = SettingEdit { values: values.into_iter().collect() };
            let saved = fetch(&target, calls::put_setting(&name, &edit)).await?;
            show(&target, &saved, |saved| {
                vec![vec![line(saved.token.as_deref().unwrap_or("saved"))]]
            });
        }
        SettingCommand::Test { name } => {
            // An endpoint's own timeout is at most this long.
            let timeout = std::time::Duration::from_secs(300);
            let tested =
                super::ask::fetch_with_timeout(&target, calls::test_endpoint(&name), timeout)
                    .await?;
            if let Some(reason) = &tested.failure {
                return Err(CommandError::Operation(format!(
                    "the test of {name} failed: {reason}"
                )));
            }
            show(&target, &tested, |_| vec![vec!["accepted".into()]]);
        }
        SettingCommand::Remove { name } => {
            let done = fetch(&target, calls::remove_setting(&name)).await?;
            show(&target, &done, |_| vec![vec!["removed".into()]]);
        }
    }
    Ok(())
}

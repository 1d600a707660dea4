//! `stockraft user …`

use clap::{Args, Subcommand};

use super::ask::{client, fetch};
use super::output::{Rows, line, show, show_found, table};
use super::{CommandError, NodeAddress, one_of};
use client::{ApiCall, calls};
use schema::OpenEnum;
use schema::access::{NewUser, UserDetails, UserEdit, UserInvitation, UserRole};

#[derive(Args)]
pub(super) struct UserArgs {
    #[command(subcommand)]
    command: UserCommand,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Subcommand)]
enum UserCommand {
    /// Lists the users and their roles.
    #[command(after_help = "Example:\n  stockraft user list")]
    List,
    /// Shows a user's role and last sign-in.
    #[command(after_help = "Example:\n  stockraft user show NAME")]
    Show {
        /// The user's name.
        name: String,
    },
    /// Adds a user, and prints the link with which they set their password.
    #[command(after_help = "Example:\n  stockraft user invite NAME --role warehouse")]
    Invite(NameAndRole),
    /// Changes a user's role.
    #[command(after_help = "Example:\n  stockraft user set NAME --role manager")]
    Set(NameAndRole),
    /// Ends a user's password and sessions, and prints a link that sets a new password.
    #[command(after_help = "Example:\n  stockraft user reset NAME")]
    Reset {
        /// The user's name.
        name: String,
    },
    /// Turns off two-step sign-in for a user who has lost their phone, and signs them out everywhere.
    #[command(after_help = "Example:\n  stockraft user reset-totp NAME")]
    ResetTotp {
        /// The user's name.
        name: String,
    },
    /// Removes a user, and signs them out everywhere.
    #[command(after_help = "Example:\n  stockraft user remove NAME")]
    Remove {
        /// The user's name.
        name: String,
    },
}

#[derive(Args)]
struct NameAndRole {
    /// The name with which the user signs in.
    name: String,
    /// The role, which sets the user's permissions.
    #[arg(long, value_parser = one_of::<UserRole>())]
    role: OpenEnum<UserRole>,
}

pub(super) async fn run(UserArgs { command, target }: UserArgs) -> Result<(), CommandError> {
    let change = match command {
        UserCommand::List => None,
        UserCommand::Show { name } => {
            let all = fetch(&target, calls::list_users()).await?;
            let user =
                all.items.iter().find(|user| user.name.to_lowercase() == name.to_lowercase());
            return show_found(&target, &format!("user {name:?}"), user, rows);
        }
        UserCommand::Invite(NameAndRole { name, role }) => {
            return invite(&target, calls::invite_user(&NewUser { name, role })).await;
        }
        UserCommand::Reset { name } => {
            return invite(&target, calls::reset_user(&name)).await;
        }
        UserCommand::Set(NameAndRole { name, role }) => {
            Some(calls::put_user(&name, &UserEdit { role }))
        }
        UserCommand::ResetTotp { name } => Some(calls::reset_totp(&name)),
        UserCommand::Remove { name } => Some(calls::remove_user(&name)),
    };
    if let Some(call) = change {
        fetch(&target, call).await?;
    }
    let all = fetch(&target, calls::list_users()).await?;
    show(&target, &all, |all| rows(&all.items));
    Ok(())
}

fn rows(users: &[UserDetails]) -> Rows {
    table!(users, [role, signed_in_at, invited_until, has_totp, name])
}

async fn invite(target: &NodeAddress, call: ApiCall<UserInvitation>) -> Result<(), CommandError> {
    let invitation = fetch(target, call).await?;
    let link = match &invitation.console_url {
        Some(console) => format!("{console}{}", invitation.path),
        None => format!("{}{}", client(target)?.node(), invitation.path),
    };
    let note =
        format!("This link sets the password. It works once, until {}.", invitation.expires_at);
    show(target, &invitation, |_| vec![vec![line(&link)], vec![line(&note)]]);
    Ok(())
}

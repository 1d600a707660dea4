//! The page `people`: an owner invites and removes people, and each person changes their password.

use askama::Template;
use serde::Deserialize;

use super::{Route, totp};
use crate::filters::{self, isolated};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::visit::{Visit, header};
use client::{ApiCall, calls};
use schema::access::{NewUser, UserDetails, UserEdit, UserInvitation};
use schema::totp::TotpStatus;

pub(super) const ROUTES: &[Route] = routes![
    page "people" => page,
    action "people/invite" => invite,
    action "people/reset" => reset,
    action "people/role" => set_role,
    action "people/remove" => remove,
    action "people/totp/prepare" => totp::prepare,
    action "people/totp/enable" => totp::enable,
    action "people/totp/disable" => totp::disable,
    action "people/totp/reset" => totp::reset,
];

/// The roles, with their labels and what each adds to the one before.
const ROLES: [(&str, &str, &str); 4] = [
    ("viewer", "Viewer", "sees everything, changes nothing"),
    ("warehouse", "Warehouse", "also counts, receives, transfers and takes returns"),
    ("manager", "Manager", "also edits products and rules, and stops or disconnects shops"),
    ("owner", "Owner", "also connects shops, and manages people and servers"),
];

#[derive(Template)]
#[template(path = "people/list.html")]
struct PeoplePage<'a> {
    visit: &'a Visit,
    people: Vec<UserDetails>,
    totp: TotpStatus,
}

#[derive(Template)]
#[template(path = "people/link.html")]
struct LinkPart<'a> {
    name: &'a str,
    origin: &'a str,
    invitation: UserInvitation,
}

#[derive(Deserialize)]
pub(super) struct Chosen {
    pub(super) name: String,
    #[serde(default)]
    pub(super) sure: bool,
}

async fn page(visit: &Visit) -> Outcome {
    let people = if visit.token.allows_all() {
        visit.fetch(calls::list_users()).await?.items
    } else {
        Vec::new()
    };
    let totp = visit.fetch(calls::get_totp()).await?;
    reply::page("People", &PeoplePage { visit, people, totp })
}

async fn link(visit: &Visit, name: &str, call: ApiCall<UserInvitation>) -> Outcome {
    let origin = header(&visit.parts.headers, "origin").unwrap_or_default();
    reply::parts(&LinkPart { name, origin, invitation: visit.fetch(call).await? })
}

async fn invite(visit: &Visit) -> Outcome {
    let new: NewUser = visit.input()?;
    link(visit, &new.name, calls::invite_user(&new)).await
}

async fn reset(visit: &Visit) -> Outcome {
    let Chosen { name, .. } = visit.input()?;
    link(visit, &name, calls::reset_user(&name)).await
}

async fn set_role(visit: &Visit) -> Outcome {
    let NewUser { name, role } = visit.input()?;
    visit.call(calls::put_user(&name, &UserEdit { role })).await?;
    Ok(Done::new(format!("The role of {} is saved.", isolated(&name))).into())
}

async fn remove(visit: &Visit) -> Outcome {
    let Chosen { name, sure } = visit.input()?;
    if !sure {
        let question =
            format!("{} will be signed out at once. The history keeps the name.", isolated(&name));
        return Err(Rejection::new(question).offer("Remove the login", visit.repeat_url("sure")));
    }
    visit.call(calls::remove_user(&name)).await?;
    Ok(Done::new(format!("{} can no longer sign in.", isolated(&name))).into())
}

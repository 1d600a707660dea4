//! The page `people/access`: all sessions, tokens, invitations, pairing codes and upload addresses.

use askama::Template;
use serde::Deserialize;

use super::Route;
use crate::filters;
use crate::reply::{self, Done, Outcome, Rejection};
use crate::visit::Visit;
use client::calls;
use schema::credentials::{AccessEntry, AccessKind};

pub(super) const ROUTES: &[Route] = routes![
    page "people/access" => page,
    action "people/revoke" => revoke,
];

#[derive(Template)]
#[template(path = "people/access.html")]
struct AccessPage {
    entries: Vec<AccessEntry>,
}

#[derive(Deserialize)]
struct Chosen {
    id: String,
    #[serde(default)]
    sure: bool,
}

fn label(entry: &AccessEntry) -> &str {
    match entry.kind.known() {
        Some(AccessKind::Session) => "Session",
        Some(AccessKind::Token) => "API token",
        Some(AccessKind::Invitation) => "Password link",
        Some(AccessKind::NodeInvitation) => "Server invitation",
        Some(AccessKind::Pairing) => "Pairing code",
        Some(AccessKind::Feed) => "Feed upload address",
        None => entry.kind.name(),
    }
}

fn consequence(entry: &AccessEntry) -> &'static str {
    match entry.kind.known() {
        Some(AccessKind::Session) => {
            "This signs the browser out, and ends that person's open invitations. The password still works."
        }
        Some(AccessKind::Token) => "Programs that use this token stop working at once.",
        Some(AccessKind::Pairing) => {
            "The shop's checkout is unprotected until you pair it with a new code."
        }
        Some(AccessKind::Feed) => {
            "The feed receives no uploads until you set it up again. Its stock stays."
        }
        _ => "It stops working at once.",
    }
}

async fn page(visit: &Visit) -> Outcome {
    let entries = visit.fetch(calls::list_access()).await?.items;
    reply::page("All access", &AccessPage { entries })
}

async fn revoke(visit: &Visit) -> Outcome {
    let Chosen { id, sure } = visit.input()?;
    if !sure {
        let entries = visit.fetch(calls::list_access()).await?.items;
        let entry = entries.iter().find(|entry| entry.id == id);
        let entry = entry.ok_or_else(|| Rejection::new("This access has already ended."))?;
        return Err(Rejection::new(consequence(entry)).offer("Revoke it", visit.repeat_url("sure")));
    }
    visit.call(calls::revoke_access(&id)).await?;
    Ok(Done::new("The access is revoked.").into())
}

//! `/v1/access`: one list of all sessions, tokens, invitations, pairing codes and upload addresses, and their revocation.
//!
//! | module | holds |
//! | --- | --- |
//! | `entries` | collects the list |
//! | `invitations` | ends an invitation with the config file's token that made it |

mod entries;
pub(crate) mod invitations;

use std::time::Duration;

use axum::Extension;
use axum::extract::State;
use state::people::AccessRequest;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::Api;
use context::access::{commit, uses};
use context::http::access::check_allows_all;
use context::http::extract::{Json, Path};
use context::http::route::{Route, routes};
use context::http::view;
use context::{AdminApi, Problem};
use schema::access::TokenDetails;
use schema::cluster::Confirmation;
use schema::credentials::AccessEntry;
use schema::page::ListPage;

pub(crate) const ROUTES: &[Route] = routes! {
    Admin: list, revoke;
};

/// The time between two searches for invitations whose token has ended.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The time between two commits of a node's last uses.
const USES_INTERVAL: Duration = Duration::from_secs(5 * 60);

/// Commits last uses, and ends the invitations of tokens that have left the config file.
pub async fn upkeep(api: watch::Receiver<Api>) {
    let mut uses_committed = Instant::now();
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let admin = api.borrow().admin.clone();
        if !admin.raft.status().reaches_leader() {
            continue;
        }
        let mut outcome = invitations::end_orphans(&admin).await;
        if uses_committed.elapsed() >= USES_INTERVAL {
            uses_committed = Instant::now();
            outcome = outcome.and(uses::commit(&admin).await);
        }
        if let Err(problem) = outcome {
            tracing::debug!(?problem, "the list of access was not updated");
        }
    }
}

/// All sessions, tokens, invitations, pairing codes and upload addresses, without their secrets.
///
/// The tokens in the config files of other nodes are not included.
#[utoipa::path(get, path = "/v1/access", operation_id = "list_access", tag = "people",
    responses((status = 200, body = ListPage<AccessEntry>)))]
async fn list(State(admin): State<AdminApi>) -> Json<ListPage<AccessEntry>> {
    let items = entries::all(&admin).into_iter().map(|(_, entry)| entry).collect();
    Json(ListPage { items, next: None })
}

/// Revokes a credential. The invitations of a session's person or of a token end too.
///
/// This needs the scopes `read` and `write` too.
#[utoipa::path(delete, path = "/v1/access/{id}", operation_id = "revoke_access", tag = "people",
    params(("id" = String, Path)),
    responses((status = 200, body = Confirmation), (status = 409, description = "The config file has the token", body = Problem)))]
async fn revoke(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    Path(id): Path<String>,
) -> Result<Json<Confirmation>, Problem> {
    check_allows_all(&asker)?;
    admin.barrier().await?;
    let found = entries::all(&admin).into_iter().find(|(_, entry)| entry.id == id);
    let (credential, entry) =
        found.ok_or_else(|| Problem::missing("no access has this id: it may have ended".into()))?;
    if entry.in_file {
        let reason = "the config file has this token: remove it there, on each server";
        return Err(Problem::conflict("set_in_file", reason.into()));
    }
    context::changes::history::rename(
        "Revoked access of",
        entry.name.as_deref().unwrap_or("an invitee"),
    );
    commit(&admin, Some(&asker.name), AccessRequest::Revoke(credential)).await?;
    Ok(view::DONE)
}

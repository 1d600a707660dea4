//! `/v1/audits`: comparisons of each channel's own lists with the ledger. The crate `node` audits the channels.
//!
//! | module | holds |
//! | --- | --- |
//! | `overview` | the state of each audit, and the numbers of verified listings |
//! | `conditions` | findings as conditions |
//! | `ledger` | the audit of the ledger's own levels |
//! | `masters` | the listings that the master of their stock does not confirm |
//! | `feeds` | the levels that differ from their feed |
//! | `withheld` | the questions that keep many units off sale |

pub(crate) mod conditions;
mod feeds;
pub(crate) mod ledger;
mod masters;
pub mod overview;
mod withheld;

use axum::extract::State;
use state::Command;
use state::audit::AuditEvent;

use crate::items::item;
use context::http::extract::{Json, Query};
use context::http::route::{Route, routes};
use context::http::view;
use context::{AdminApi, Problem};
use overview::{AuditView, overview, views};
use schema::audits::{AuditFinding, AuditOverview, AuditQuery, AuditStatus};
use schema::page::{ListPage, Paging};

pub const ROUTES: &[Route] = routes! {
    Read: list, findings;
    Write: start;
};

fn selected(admin: &AdminApi, query: &AuditQuery) -> Result<Vec<AuditView>, Problem> {
    query.channel.as_deref().map_or(Ok(()), |name| admin.check_channel(name))?;
    let mut all = views(admin, admin.read().state());
    all.retain(|audit_view| {
        query.channel.is_none()
            || audit_view.channel.is_none()
            || audit_view.channel == query.channel
    });
    Ok(all)
}

/// How many listings are verified, and the state of each audit.
#[utoipa::path(get, path = "/v1/audits", operation_id = "list_audits", tag = "channels", params(AuditQuery),
    responses((status = 200, body = AuditOverview), (status = 404, body = Problem)))]
async fn list(
    State(admin): State<AdminApi>,
    Query(query): Query<AuditQuery>,
) -> Result<Json<AuditOverview>, Problem> {
    Ok(Json(overview(&selected(&admin, &query)?)))
}

/// Starts audits now. Each is `requested` until it has ended.
///
/// An audit reads the masters of the stock again, records the orders that it finds missing, and has wrong quantities corrected.
#[utoipa::path(post, path = "/v1/audits", operation_id = "start_audits", tag = "channels", params(AuditQuery),
    responses((status = 200, body = AuditOverview), (status = 404, body = Problem),
        (status = 409, description = "The channel has no API", body = Problem)))]
async fn start(
    State(admin): State<AdminApi>,
    Query(query): Query<AuditQuery>,
) -> Result<Json<AuditOverview>, Problem> {
    let mut audits = selected(&admin, &query)?;
    audits.retain(|audit| audit.status != AuditStatus::NoApi);
    if let Some(name) = &query.channel
        && audits.iter().all(|audit| audit.channel.is_none())
    {
        return Err(Problem::conflict(
            "no_api",
            format!("{name:?} has no API, so it cannot be audited"),
        ));
    }
    // The ledger's request goes first, because the others wait for the readings that it starts.
    for AuditView { channel, .. } in audits.into_iter().rev() {
        admin.change(&Command::Audit { channel, event: AuditEvent::Requested }).await?;
    }
    Ok(Json(overview(&selected(&admin, &query)?)))
}

/// The findings of the last audits: first the reasons why one is incomplete or overdue, then the open ones, then the repaired.
#[utoipa::path(get, path = "/v1/audits/findings", operation_id = "list_audit_findings", tag = "channels",
    params(AuditQuery, Paging),
    responses((status = 200, body = ListPage<AuditFinding>), (status = 404, body = Problem)))]
async fn findings(
    State(admin): State<AdminApi>,
    Query(query): Query<AuditQuery>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<AuditFinding>>, Problem> {
    let cursor = paging.cursor.as_deref().map(str::parse::<usize>).transpose();
    let (first, views) =
        (cursor.map_err(|_| view::no_cursor())?.unwrap_or(0), selected(&admin, &query)?);
    let page = admin.read_state(move |frozen, _| {
        let mut errors: Vec<_> = views.iter().flat_map(conditions::shortcomings).collect();
        errors.extend(withheld::conditions(&frozen.data));
        let mut found: Vec<_> = views.iter().flat_map(conditions::located).collect();
        found.sort_by_cached_key(|finding| {
            (finding.finding.is_repaired, finding.code().spec().severity)
        });
        let (end, total) = (first.saturating_add(paging.limit()), errors.len() + found.len());
        let found = found.iter().skip(first.saturating_sub(errors.len()));
        let found =
            found.map(|finding| (finding.finding.is_repaired, finding.condition(&frozen.data)));
        let all = errors.into_iter().skip(first).map(|error| (false, error)).chain(found);
        let items =
            all.map(|(repaired, condition)| AuditFinding { repaired, condition: item(condition) });
        Ok(ListPage {
            items: items.take(paging.limit()).collect(),
            next: (end < total).then(|| end.to_string()),
        })
    });
    page.await.map(Json)
}

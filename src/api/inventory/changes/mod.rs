//! `/v1/changes`: the changes of the last 90 days, and their undo. `preview` says what one would do.

pub mod preview;

use axum::Extension;
use axum::extract::State;
use axum::http::HeaderMap;
use state::changes::{Change, ChangeKind, ChangeStep, Permanence};
use state::limits::CHANGE_KEEP_MS;
use state::{Command, Data};

use crate::stock::documents::transit::may_return_units;
use context::changes::{hashed, token};
use context::http::extract::{Json, Path, Query};
use context::http::route::{Route, routes};
use context::http::view;
use context::{AdminApi, Problem};
use runtime::clock::{now_ms, rfc3339};
use schema::access::{TokenDetails, TokenScope};
use schema::changes::{
    ChangeDetails, ChangeStatus, ChangeType, DryRun, NoUndo, UndoDetails, Undone,
};
use schema::errors::decode_each;
use schema::page::{ListPage, Paging};

pub const ROUTES: &[Route] = routes! {
    Read: list, get;
    Stock: undo;
};

/// How long a change may get no piece before it counts as broken off.
const RUNNING_MS: u64 = 30_000;

#[must_use]
pub const fn change_type(kind: ChangeKind) -> ChangeType {
    match kind {
        ChangeKind::Levels => ChangeType::Levels,
        ChangeKind::Movements => ChangeType::Movements,
        ChangeKind::Receipt => ChangeType::Receipt,
        ChangeKind::Listings => ChangeType::Listings,
        ChangeKind::Policies => ChangeType::Policies,
        ChangeKind::Skus => ChangeType::Skus,
        ChangeKind::Kits => ChangeType::Kits,
        ChangeKind::Live => ChangeType::Live,
        ChangeKind::Settings => ChangeType::Settings,
        ChangeKind::Administration => ChangeType::Administration,
    }
}

/// The reason why a final change cannot be undone.
const fn no_undo(permanence: Option<Permanence>) -> NoUndo {
    match permanence {
        Some(Permanence::Credentials) => NoUndo::Credentials,
        Some(Permanence::People) => NoUndo::People,
        Some(Permanence::Removed) => NoUndo::Removed,
        Some(Permanence::Merged) => NoUndo::Merged,
        Some(Permanence::OrderClosed) => NoUndo::OrderClosed,
        Some(Permanence::Performed) => NoUndo::Performed,
        Some(Permanence::Manual) => NoUndo::Manual,
        None => NoUndo::Displaced,
    }
}

/// Returns true if a change lacks rows, and no more are coming.
#[must_use]
pub fn is_broken_off(change: &Change) -> bool {
    change.undo.is_none() && !change.is_finished() && now_ms() >= change.touched + RUNNING_MS
}

#[must_use]
pub fn details(id: u64, change: &Change) -> ChangeDetails {
    let status = match &change.undo {
        Some(_) if change.chunks > 0 => ChangeStatus::Undoing,
        Some(_) => ChangeStatus::Undone,
        None if change.is_finished() => ChangeStatus::Done,
        None if is_broken_off(change) => ChangeStatus::Unfinished,
        None => ChangeStatus::Running,
    };
    let header = &change.header;
    let can_undo = change.undo.is_none() && !change.is_final;
    ChangeDetails {
        id,
        kind: change_type(header.kind).into(),
        name: header.name.clone(),
        is_action: header.action.is_some(),
        by: change.by.clone(),
        feed: header.feed.clone(),
        time: rfc3339(change.at),
        status: status.into(),
        rows: header.rows,
        rows_done: change.through,
        refused: change.refused,
        summary: header.summary.clone(),
        new_skus: header.new_skus,
        large: header.large.clone(),
        undo_until: can_undo.then(|| rfc3339(change.at + CHANGE_KEEP_MS)),
        no_undo: (change.undo.is_none() && change.is_final)
            .then(|| no_undo(change.permanence).into()),
        undo: change.undo.as_ref().map(|undo| {
            let reasons = [&undo.stays.reasons[..], &undo.waits.reasons].concat();
            UndoDetails {
                by: undo.by.clone(),
                time: rfc3339(undo.at),
                parts_left: change.chunks,
                kept: undo.stays.rows + undo.waits.rows,
                reasons_codes: decode_each(&reasons),
                reasons,
            }
        }),
    }
}

/// A change by its id or a token's change key, or the newest one. That is never a feed's file that changed nothing.
pub(crate) fn find(data: &Data, id: &str, token: Option<&str>) -> Result<ChangeDetails, Problem> {
    let changes = data.changes.by_id();
    let by_number = || changes.get_key_value(&id.parse().ok()?);
    let is_idle = |change: &Change| change.header.feed.is_some() && change.header.is_idle;
    // Scripts rely on `last` to skip single commands. Actions on documents are receipts, which it includes.
    let is_single = |change: &Change| {
        change.header.action.is_some() && change.header.kind != ChangeKind::Receipt
    };
    let found = if id == "last" {
        changes.iter().rfind(|(_, change)| !is_idle(change) && !is_single(change))
    } else if let Some(key) = id.strip_prefix("key:") {
        data.changes.of_action(&hashed(token, key))
    } else {
        by_number()
    };
    found.map(|(id, change)| details(*id, change)).ok_or_else(|| no_change(id))
}

fn no_change(id: &str) -> Problem {
    Problem::missing(format!(
        "there is no change {id:?} of the last 90 days: see the list of changes"
    ))
}

/// Like [`find`], but only among the changes that the asker may see.
fn find_for(admin: &AdminApi, id: &str, asker: &TokenDetails) -> Result<ChangeDetails, Problem> {
    let change = find(admin.read().state().data(), id, Some(&asker.name))?;
    let is_hidden = change.kind == ChangeType::Administration && !asker.allows(TokenScope::Admin);
    if is_hidden { Err(no_change(id)) } else { Ok(change) }
}

/// The changes of the last 90 days, newest first. Those of the kind `administration` need the scope `admin`.
#[utoipa::path(get, path = "/v1/changes", operation_id = "list_changes", tag = "changes", params(Paging),
    responses((status = 200, body = ListPage<ChangeDetails>)))]
pub(super) async fn list(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<ChangeDetails>>, Problem> {
    let before = paging.cursor.as_deref().map_or(Ok(u64::MAX), str::parse);
    let before = before.map_err(|_| view::no_cursor())?;
    let replica = admin.read();
    let is_admin = asker.allows(TokenScope::Admin);
    let all = replica.state().data().changes.by_id().range(..before).rev();
    let mut older = all
        .filter(|(_, change)| is_admin || change.header.kind != ChangeKind::Administration)
        .peekable();
    let page = older.by_ref().take(paging.limit());
    let items: Vec<ChangeDetails> = page.map(|(id, change)| details(*id, change)).collect();
    let next = older.peek().and(items.last()).map(|last| last.id.to_string());
    Ok(Json(ListPage { items, next }))
}

/// One change.
#[utoipa::path(get, path = "/v1/changes/{change}", operation_id = "get_change", tag = "changes",
    params(("change" = String, Path, description = "Its id, `last`, or `key:` and your `Change-Key`")),
    responses((status = 200, body = ChangeDetails), (status = 404, body = Problem)))]
pub(super) async fn get(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    Path(id): Path<String>,
) -> Result<Json<ChangeDetails>, Problem> {
    find_for(&admin, &id, &asker).map(Json)
}

/// Undoes a change: records its opposite. Sales, shipments and receipts since then stay.
///
/// A level that was counted since stays too, and so do new SKUs. The cluster finishes a large undo by itself, and the
/// change's `status` says when. A second request changes nothing.
#[utoipa::path(post, path = "/v1/changes/{change}/undo", operation_id = "undo_change", tag = "changes",
    params(("change" = String, Path, description = "Its id, `last`, or `key:` and your `Change-Key`"), DryRun),
    responses((status = 200, body = Undone), (status = 404, body = Problem),
        (status = 422, description = "It cannot be undone", body = Problem)))]
pub(super) async fn undo(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    Path(id): Path<String>,
    Query(DryRun { dry_run }): Query<DryRun>,
    headers: HeaderMap,
) -> Result<Json<Undone>, Problem> {
    admin.barrier().await?;
    let token = token(&headers)?;
    let change = find_for(&admin, &id, &asker)?;
    if !asker.may_undo(&change) {
        return Err(Problem::forbidden("this needs the scope write".into()));
    }
    if let Some(reason) = change.no_undo.as_ref().and_then(schema::OpenEnum::known)
        && reason != NoUndo::Displaced
    {
        let text = format!("change {} cannot be undone. {}", change.id, reason.advice());
        return Err(Problem::unprocessable("rejected", text));
    }
    let (id, repeated) = (change.id, change.undo.is_some());
    let mut undone = Undone { change, dry_run, repeated, preview: None, warning: None };
    // Only a rehearsal shows which levels the undo changes.
    let has_master =
        |state: &state::State| state.data().channels.keys().any(|name| state.is_master(name));
    let may_return = may_return_units(admin.read().state().data(), id);
    let is_rehearsed = dry_run || may_return || has_master(admin.read().state());
    if !repeated && is_rehearsed {
        let command = Command::Change { step: ChangeStep::Undo(id), token: token.clone() };
        let rehearsed = preview::rehearse(&admin, move |rehearsal| {
            rehearsal.apply(command)?;
            let preview = rehearsal.preview();
            if may_return {
                rehearsal.change().check_returns()?;
            }
            Ok((preview, find(rehearsal.data(), &id.to_string(), None)?.undo))
        });
        let (preview, undo) = rehearsed.await?;
        undone.warning.clone_from(&preview.warning);
        (undone.change.undo, undone.preview) = (undo, dry_run.then_some(preview));
    }
    if !repeated && !dry_run {
        admin.step(ChangeStep::Undo(id), token).await?;
        undone.change = find(admin.read().state().data(), &id.to_string(), None)?;
    }
    Ok(Json(undone))
}

#[cfg(test)]
mod tests {
    use super::*;

    // The button would disappear without a word once the undo data is full.
    #[test]
    fn a_change_that_lost_its_undo_has_a_reason() {
        let advice = |is_final| details(1, &Change { is_final, ..Change::default() }).advice();
        assert_eq!([advice(false), advice(true)], [None, Some(NoUndo::Displaced.advice())]);
    }
}

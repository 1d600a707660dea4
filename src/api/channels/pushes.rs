//! `/v1/channels/{channel}/…`: operations on a channel's pushes.

use std::cmp::Reverse;

use axum::extract::State;
use axum::http::HeaderMap;
use state::channel::{Channel, Definition};
use state::command::RequestedChange;
use state::limits::NAME_LEN_MAX;
use state::listing::sku_of;
use state::{Command, Data, Id, Millis};

use crate::channels;
use context::http::extract::{Json, Path, Query, RequestBody};
use context::{AdminApi, Problem};
use node::metrics::notes::ListingNote;
use runtime::clock::{parse_rfc3339, rfc3339};
use schema::channels::{
    ChannelDetails, PauseRequestBody, PushRequest, PushSwitch, RefusedListing, UnconfirmedPush,
};
use schema::errors::decode;
use schema::page::{ListPage, Paging};

/// Unconfirmed pushes that a channel lists.
const UNCONFIRMED_MAX: usize = 20;

/// The oldest pushes that a channel accepted but does not show yet. They raise no alert before the channel's deadline.
pub(super) fn unconfirmed(admin: &AdminApi, data: &Data, name: &str) -> Vec<UnconfirmedPush> {
    let mut all = Vec::new();
    for (known_as, note) in admin.metrics.notes.of_listings(name) {
        let ListingNote::NotShown { revision, shown, age } = note else { continue };
        let Some(listing) = data.listing(name, &known_as) else { continue };
        let in_flight = listing.push.in_flight().filter(|sent| sent.revision == revision);
        let Some(quantity) = in_flight.map(|sent| sent.quantity) else { continue };
        let sku = sku_of(&known_as).to_string();
        all.push((age, UnconfirmedPush { sku, listing: listing.spec.id, quantity, shown }));
    }
    all.sort_by_key(|(age, _)| Reverse(*age));
    all.into_iter().take(UNCONFIRMED_MAX).map(|(_, pending)| pending).collect()
}

/// A channel as the response to an operation on it.
pub(crate) fn shown(admin: &AdminApi, name: &str) -> Result<Json<ChannelDetails>, Problem> {
    let channel = channels::view(admin, &admin.read(), name);
    channel.map(Json).ok_or_else(|| admin.no_channel(name))
}

/// Stops pushes to a channel until it is resumed. Calls in progress are finished.
///
/// The channel goes on selling what it shows. `…/close` stops that.
#[utoipa::path(post, path = "/v1/channels/{channel}/pause", operation_id = "pause_channel",
    tag = "channels", params(("channel" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = Option<PauseRequestBody>,
    responses((status = 200, body = ChannelDetails), (status = 404, body = Problem)))]
pub(crate) async fn pause(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<ChannelDetails>, Problem> {
    admin.check_channel(&name)?;
    let PauseRequestBody { why } = body.json_or_default()?;
    let reason = why.unwrap_or_else(|| "paused by hand".into());
    let change = RequestedChange::Pause { channel: name.clone(), reason };
    admin.change_once(&headers, &[b"pause", name.as_bytes(), &body.0], change).await?;
    shown(&admin, &name)
}

/// Resumes pushes to a channel, whatever paused it.
#[utoipa::path(post, path = "/v1/channels/{channel}/resume", operation_id = "resume_channel",
    tag = "channels", params(("channel" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = ChannelDetails), (status = 404, body = Problem)))]
pub(crate) async fn resume(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    headers: HeaderMap,
) -> Result<Json<ChannelDetails>, Problem> {
    admin.check_channel(&name)?;
    let change = RequestedChange::Resume(name.clone());
    admin.change_once(&headers, &[b"resume", name.as_bytes()], change).await?;
    shown(&admin, &name)
}

/// Puts a channel into shadow mode: it is read and polled, and nothing is sent to it.
#[utoipa::path(post, path = "/v1/channels/{channel}/shadow", operation_id = "shadow_channel",
    tag = "channels", params(("channel" = String, Path)),
    responses((status = 200, body = ChannelDetails), (status = 404, body = Problem), (status = 409, body = Problem)))]
pub(crate) async fn shadow(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<ChannelDetails>, Problem> {
    redefine(&admin, &name, |definition| definition.shadow = true).await?;
    shown(&admin, &name)
}

/// Switches the pushes to a channel on or off.
///
/// In an ERP, quantities that differ from the ledger's stay as they are until their drifts are decided on, unless
/// `overwrite` is set. `…/differences` lists them.
#[utoipa::path(put, path = "/v1/channels/{channel}/pushes", operation_id = "switch_pushes",
    tag = "channels", params(("channel" = String, Path)), request_body = PushSwitch,
    responses((status = 200, body = ChannelDetails), (status = 404, body = Problem), (status = 409, body = Problem),
        (status = 422, body = Problem)))]
pub(crate) async fn switch(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Json(PushSwitch { pushes, overwrite }): Json<PushSwitch>,
) -> Result<Json<ChannelDetails>, Problem> {
    admin.check_channel(&name)?;
    if pushes && admin.config.channel(&name).is_none_or(|channel| channel.api.is_none()) {
        return Err(Problem::unprocessable(
            "no_api",
            "the config file of this server names no api for it",
        ));
    }
    let switch = |definition: &mut Definition| {
        let kind = connectors::ChannelKind::named(&definition.kind);
        (definition.pushes, definition.compares) =
            (pushes, kind.is_some_and(|kind| kind.compares(pushes)));
    };
    let verb = if pushes { "Turned on updates to" } else { "Turned off updates to" };
    context::changes::history::rename(verb, &name);
    redefine(&admin, &name, switch).await?;
    if pushes && overwrite {
        admin.change(&Command::Overrule { channel: name.clone() }).await?;
    }
    shown(&admin, &name)
}

/// A channel whose definition may be changed, as it is committed now.
pub(crate) async fn changeable(admin: &AdminApi, name: &str) -> Result<Channel, Problem> {
    admin.barrier().await?;
    let channel = admin.read().state().data().channels.get(name).cloned();
    let channel = channel.ok_or_else(|| admin.no_channel(name))?;
    if channel.leaving.is_some() {
        // A new definition would take the removal back.
        return Err(Problem::conflict("leaving", format!("{name:?} is being removed")));
    }
    Ok(channel)
}

/// Changes a part of a channel's definition.
pub(crate) async fn redefine(
    admin: &AdminApi,
    name: &str,
    change: impl FnOnce(&mut Definition),
) -> Result<(), Problem> {
    let mut channel = changeable(admin, name).await?;
    change(&mut channel.definition);
    admin
        .change(&Command::PutChannel { name: name.into(), definition: channel.definition })
        .await?;
    Ok(())
}

/// Reads what the channel shows, and pushes wrong quantities again.
///
/// This includes listings whose pushes the channel refused. Units that wait without a time limit stay off sale, unless
/// `release_through` covers them. A release is a change, which can be undone.
#[utoipa::path(post, path = "/v1/channels/{channel}/push", operation_id = "push_channel",
    tag = "channels", params(("channel" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = Option<PushRequest>,
    responses((status = 200, body = ChannelDetails), (status = 404, body = Problem), (status = 422, body = Problem)))]
pub(crate) async fn push(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<ChannelDetails>, Problem> {
    admin.check_channel(&name)?;
    let request: PushRequest = body.json_or_default()?;
    let release_through = release_time(&request)?;
    if let Some(through) = release_through {
        check_release(&admin, through).await?;
    }
    let sku = request.sku.map(|sku| admin.sku(&sku));
    if sku.as_ref().is_some_and(|sku| sku.len() > NAME_LEN_MAX) {
        let reason = format!("at most {NAME_LEN_MAX} bytes");
        return Err(Problem::unprocessable("too_long", reason).at("sku"));
    }
    if let Some(sku) = &sku {
        let replica = admin.read();
        if replica.state().data().listed_on(&name, sku).next().is_none() {
            return Err(Problem::missing(format!("{sku:?} has no listing on {name:?}")));
        }
    }
    if let (Some(sku), Some(_)) = (&sku, release_through) {
        context::changes::history::rename("Released missing units of", &format!("{sku} in {name}"));
    }
    let push = RequestedChange::Push { channel: name.clone(), sku, release_through };
    let change =
        admin.change_with_undo(&headers, &[b"push", name.as_bytes(), &body.0], push).await?;
    shown(&admin, &name).map(|Json(channel)| Json(ChannelDetails { change, ..channel }))
}

/// The time through which a request releases units. It must name their SKU: other listings may have begun to wait unseen.
fn release_time(request: &PushRequest) -> Result<Option<Millis>, Problem> {
    let wrong = |field, reason: &str| Problem::unprocessable("invalid_body", reason).at(field);
    match (&request.sku, &request.release_through, request.end_restore_wait) {
        (_, None, false) => Ok(None),
        // No units have waited since time 0, so this ends the wait after a restore and releases nothing.
        (None, None, true) => Ok(Some(0)),
        (_, _, true) => Err(wrong("end_restore_wait", "send no other field with it")),
        (None, Some(_), false) => Err(wrong("release_through", "name the sku too")),
        (Some(_), Some(time), false) => {
            parse_rfc3339(time).map(Some).map_err(|reason| wrong("release_through", &reason))
        }
    }
}

/// Refuses a release that covers units which nobody has seen yet.
async fn check_release(admin: &AdminApi, through: Millis) -> Result<(), Problem> {
    admin.barrier().await?;
    if through > admin.read().state().data().now {
        let reason = "this is later than any reading. Send `since` of an entry in `off_sale`";
        return Err(Problem::unprocessable("invalid_body", reason).at("release_through"));
    }
    Ok(())
}

/// Checks a channel for drift now.
///
/// The node asks for changed orders and reads all quantities, as the channel's rate allows. A listing that differs from
/// the ledger gets the ledger's quantity again, and failed listings are tried again. A difference that no order explains
/// is a drift. `reconcile_every` repeats this check regularly.
#[utoipa::path(post, path = "/v1/channels/{channel}/reconcile", operation_id = "reconcile_channel",
    tag = "channels", params(("channel" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = ChannelDetails), (status = 404, body = Problem)))]
pub(crate) async fn reconcile(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    headers: HeaderMap,
) -> Result<Json<ChannelDetails>, Problem> {
    admin.check_channel(&name)?;
    let change = RequestedChange::Reconcile(name.clone());
    admin.change_once(&headers, &[b"reconcile", name.as_bytes()], change).await?;
    shown(&admin, &name)
}

/// Listings whose pushes a channel refuses, by the time of the last refusal.
///
/// A listing is tried again when its target falls below what it shows or changes much, when the channel tells anything
/// about it, when its mapping is set, when you request a push or a check for drift, and once a day.
#[utoipa::path(get, path = "/v1/channels/{channel}/failures", operation_id = "list_failures",
    tag = "channels", params(("channel" = String, Path), Paging),
    responses((status = 200, body = ListPage<RefusedListing>), (status = 404, body = Problem)))]
pub(crate) async fn failures(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<RefusedListing>>, Problem> {
    admin.check_channel(&name)?;
    let after: Option<(Millis, Id)> = match paging.cursor.as_deref() {
        None => None,
        Some(cursor) => {
            let position = cursor
                .split_once('.')
                .and_then(|(time, sku)| Some((time.parse().ok()?, sku.into())));
            Some(position.ok_or_else(|| {
                Problem::bad_request("send `next` of the page before").at("cursor")
            })?)
        }
    };
    let limit = paging.limit();
    let replica = admin.read();
    let state = replica.state();
    let listed = state.failures().of(&name);
    let listed = listed.filter(|(time, sku)| {
        after.as_ref().is_none_or(|after| (*time, *sku) > (after.0, after.1.as_str()))
    });
    let mut positions: Vec<(Millis, &str)> = listed.take(limit + 1).collect();
    let more = positions.len() > limit;
    positions.truncate(limit);
    let next =
        if more { positions.last().map(|(time, sku)| format!("{time}.{sku}")) } else { None };
    let items = positions.into_iter().filter_map(|(time, known_as)| {
        let listing = state.data().listing(name.as_str(), known_as)?;
        let sku = sku_of(known_as);
        let reason = listing.push.error().map(String::from)?;
        let cure = if listing.removing {
            format!(
                "it was taken out and cannot be lowered: end the listing there, then `stockraft channel unlink {name} {} \
                 --abandon`", listing.spec.id
            )
        } else {
            format!(
                "fix the listing there, or its mapping (`stockraft channel link`); then `stockraft channel push \
                 {name} {sku}`"
            )
        };
        let (sku, since) = (sku.to_string(), rfc3339(time));
        let (reason_codes, leaving) = (decode(&reason), listing.removing);
        Some(RefusedListing { sku, listing: listing.spec.id, reason, reason_codes, leaving, cure, since })
    });
    let items = items.collect();
    Ok(Json(ListPage { items, next }))
}

//! `/v1/channels/{channel}/…`: adds a channel of the config file, changes its settings, and closes it.

use axum::extract::State;
use sheets::Reading;
use sheets::time::Times;
use state::Command;

use super::pushes::{redefine, shown};
use super::wrong_definition;
use crate::channels;
use connectors::settings::CallLimits;
use context::http::extract::{Json, Path, RequestBody};
use context::{AdminApi, Problem};
use inventory::stock::locations;
use node::leader::chores::missing_channels;
use schema::channels::ChannelDetails;
use schema::manage::{ChannelEdit, CloseRequest, MissingChannels};
use types::errors;

/// The channels of this node's config file that the cluster lacks.
#[utoipa::path(get, path = "/v1/config/channels", operation_id = "list_missing_channels", tag = "channels",
    responses((status = 200, body = MissingChannels)))]
pub(crate) async fn missing(State(admin): State<AdminApi>) -> Json<MissingChannels> {
    Json(MissingChannels { missing: missing_channels(&admin.config, admin.read().state().data()) })
}

/// Adds a channel as this node's config file defines it.
///
/// A channel that the cluster has keeps its definition. If it is being removed, it stays after all.
#[utoipa::path(post, path = "/v1/channels/{channel}/add", operation_id = "add_channel",
    tag = "channels", params(("channel" = String, Path)),
    responses((status = 200, body = ChannelDetails), (status = 404, body = Problem), (status = 422, body = Problem)))]
pub(crate) async fn add(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<ChannelDetails>, Problem> {
    admin.barrier().await?;
    let existing =
        admin.read().state().data().channels.get(&name).map(|channel| channel.definition.clone());
    let definition = existing
        .or_else(|| admin.config.definitions().remove(&name))
        .ok_or_else(|| Problem::missing(errors::not_in_config(&name)))?;
    admin.change(&Command::PutChannel { name: name.clone(), definition }).await?;
    shown(&admin, &name)
}

/// Changes the named settings of a channel. The others stay as they are.
#[utoipa::path(post, path = "/v1/channels/{channel}/settings", operation_id = "edit_channel",
    tag = "channels", params(("channel" = String, Path)), request_body = ChannelEdit,
    responses((status = 200, body = ChannelDetails), (status = 404, body = Problem), (status = 409, body = Problem),
        (status = 422, body = Problem)))]
pub(crate) async fn edit(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Json(edit): Json<ChannelEdit>,
) -> Result<Json<ChannelDetails>, Problem> {
    admin.check_channel(&name)?;
    let rate = edit.per_second.map(|per_second| {
        let milli = CallLimits { per_second, ..CallLimits::default() }.milli();
        milli.ok_or_else(|| wrong_definition("rate", "between 0.001 and 1000000 calls a second"))
    });
    let rate = rate.transpose()?;
    channels::check_limits(edit.burst, edit.dedup_window_ms)?;
    let members = admin.raft.status().members;
    if let Some(home) =
        edit.home.filter(|home| members.iter().all(|status| status.member.id != *home))
    {
        return Err(wrong_definition(
            "home",
            format!("node {home} is no member: see `stockraft cluster status`"),
        ));
    }
    if edit.fetches == Some(true)
        && admin.config.channel(&name).is_none_or(|channel| channel.api.is_none())
    {
        return Err(wrong_definition(
            "fetches",
            "the config file of this server names no api for it",
        ));
    }
    locations::check_sum(&admin, edit.sells_from.as_deref().unwrap_or_default()).await?;
    let edits = edit.edits.as_ref().map(channels::drifts::mode).transpose()?;
    redefine(&admin, &name, |definition| {
        if let Some(sum) = &edit.sells_from {
            definition.sells_from.clone_from(sum);
        }
        definition.rate_milli = rate.unwrap_or(definition.rate_milli);
        if let Some(edits) = edits {
            definition.edits = edits;
            definition.was_overwriting = false;
        }
        definition.burst = edit.burst.unwrap_or(definition.burst);
        definition.per_day = edit.per_day.unwrap_or(definition.per_day);
        definition.home = edit.home.or(if edit.no_home { None } else { definition.home });
        definition.dedup_window_ms = edit.dedup_window_ms.unwrap_or(definition.dedup_window_ms);
        definition.fetches = edit.fetches.unwrap_or(definition.fetches);
    })
    .await?;
    shown(&admin, &name)
}

/// Closes a channel: its listings go to 0, and the other channels get its share.
///
/// Its orders still count, and its links stay. A second request replaces the end.
#[utoipa::path(post, path = "/v1/channels/{channel}/close", operation_id = "close_channel",
    tag = "channels", params(("channel" = String, Path)), request_body = Option<CloseRequest>,
    responses((status = 200, body = ChannelDetails), (status = 404, body = Problem),
        (status = 422, description = "Nothing is sent to it, it is an ERP, or the time is wrong", body = Problem)))]
pub(crate) async fn close(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    body: RequestBody,
) -> Result<Json<ChannelDetails>, Problem> {
    admin.check_channel(&name)?;
    let CloseRequest { until, time_zone } = body.json_or_default()?;
    let read = |text: String| {
        Times::new(time_zone.as_deref()).read("until", &text, &mut Reading::default())
    };
    let until = until
        .map(read)
        .transpose()
        .map_err(|reason| Problem::unprocessable("invalid", reason).with_named_field())?;
    admin.change(&Command::CloseChannel { channel: name.clone(), until }).await?;
    shown(&admin, &name)
}

/// Opens a closed channel: its listings get their quantities again.
#[utoipa::path(post, path = "/v1/channels/{channel}/open", operation_id = "open_channel",
    tag = "channels", params(("channel" = String, Path)),
    responses((status = 200, body = ChannelDetails), (status = 404, body = Problem)))]
pub(crate) async fn open(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<ChannelDetails>, Problem> {
    admin.check_channel(&name)?;
    admin.change(&Command::OpenChannel { channel: name.clone() }).await?;
    shown(&admin, &name)
}

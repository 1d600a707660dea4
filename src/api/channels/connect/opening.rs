//! `/v1/channels/{channel}/opening`: where a channel and the ledger differ, and which of them gives the opening count.

use std::cmp::Reverse;
use std::sync::Arc;

use axum::extract::State;
use axum::http::HeaderMap;
use schema::changes::{ChangeType, DryRun, Imported};
use schema::connect::{OpeningChoice, OpeningDetails, OpeningSource};
use state::channel::Channel;
use state::channel::connections::{ConnectionEvent, Stage};
use state::stock::Stock;
use state::{Command, Data, Id};

use context::http::extract::{Json, Path, Query};
use context::http::view::count;
use context::{AdminApi, Problem};
use imports::opening::{shop_levels, shown, shows_ledger};

/// Differences that a response lists.
const LISTED_MAX: usize = 1_000;
/// SKUs without a quantity that it names.
const NAMED_MAX: usize = 10;

/// The SKUs of a channel that have no count, and get none from it.
fn unknown<'a>(
    data: &'a Data,
    name: &'a str,
    channel: &'a Channel,
) -> impl Iterator<Item = &'a Id> {
    let is_unknown = move |(sku, stock): &(&Id, &Arc<Stock>)| {
        let is_stocked = data.kits.components(sku).is_none() && !data.takes_no_stock(sku);
        let is_counted = stock.levels.iter().any(|(_, level)| level.is_counted);
        is_stocked
            && !is_counted
            && data.listed_on(name, sku).next().is_some()
            && shown(data, name, channel, sku, stock).is_empty()
    };
    data.stock.iter().filter(is_unknown).map(|(sku, _)| sku)
}

/// The channel, once its orders and quantities are read.
pub(crate) fn ready(admin: &AdminApi, name: &str) -> Result<Channel, Problem> {
    let replica = admin.read();
    let data = replica.state().data();
    let channel = data
        .channels
        .get(name)
        .ok_or_else(|| Problem::missing(format!("there is no channel {name:?}")))?;
    if data.connections.stage(name) < Stage::Opening {
        let reason = format!(
            "its orders and quantities are still being read: try again when the connection of {name} has finished these steps"
        );
        return Err(Problem::conflict("connecting", reason));
    }
    Ok(channel.clone())
}

/// Returns true for an ERP whose quantities replace the ledger's once it is connected.
fn becomes_master(channel: &Channel) -> bool {
    channel.definition.shows_on_hand() && !channel.definition.pushes
}

/// The differences between a channel and the ledger.
#[utoipa::path(get, path = "/v1/channels/{channel}/opening", operation_id = "get_opening", tag = "channels",
    params(("channel" = String, Path)),
    responses((status = 200, body = OpeningDetails), (status = 404, body = Problem),
        (status = 409, description = "It is still being read", body = Problem)))]
pub(super) async fn get(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<OpeningDetails>, Problem> {
    let channel = ready(&admin, &name)?;
    let is_master = becomes_master(&channel);
    let live = admin.clone();
    let details = admin.read_state(move |frozen, _| {
        let shows_ledger = shows_ledger(&frozen.data, &name, &channel);
        let mut details = OpeningDetails { shows_ledger, ..OpeningDetails::default() };
        for level in shop_levels(&frozen.data, &name) {
            match level.ledger {
                None => details.uncounted += 1,
                Some(ledger) if ledger == level.shop => details.same += 1,
                Some(_) => details.differences.push(level),
            }
        }
        let mut unknown = unknown(&frozen.data, &name, &channel);
        details.unknown_skus = unknown.by_ref().take(NAMED_MAX).map(ToString::to_string).collect();
        details.unknown = count(details.unknown_skus.len() + unknown.count());
        details.different = count(details.differences.len());
        let changes = details
            .differences
            .iter()
            .filter_map(|row| live.read().state().first_reading_change(&row.sku, &row.location));
        let replaced = is_master.then(|| count(changes.count()));
        details.replaced = replaced;
        details.differences.sort_by_cached_key(|level| {
            (Reverse(level.ledger.map(|ledger| ledger.abs_diff(level.shop))), level.sku.clone())
        });
        details.differences.truncate(LISTED_MAX);
        Ok(details)
    });
    details.await.map(Json)
}

/// Chooses the opening count.
///
/// A shop's quantity becomes the available one, so the units of open orders come on top. That is a change, which can be
/// undone. The polls of an ERP take its quantities for the levels that were never counted. After `shop` and `new`, a shop
/// also gives the first count of each new product. An ERP without pushes replaces counted levels too, unless `ledger` rejects
/// its present differences.
#[utoipa::path(post, path = "/v1/channels/{channel}/opening", operation_id = "choose_opening", tag = "channels",
    params(("channel" = String, Path), DryRun), request_body = OpeningChoice,
    responses((status = 200, body = Imported), (status = 404, body = Problem), (status = 422, body = Problem),
        (status = 409, description = "It is still being read, or shows the ledger's quantities already", body = Problem)))]
pub(crate) async fn post(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Query(DryRun { dry_run }): Query<DryRun>,
    headers: HeaderMap,
    Json(OpeningChoice { source }): Json<OpeningChoice>,
) -> Result<Json<Imported>, Problem> {
    admin.barrier().await?;
    let channel = ready(&admin, &name)?;
    let shows_target = shows_ledger(admin.read().state().data(), &name, &channel);
    let response = match source.known() {
        Some(OpeningSource::Ledger) => {
            Imported { kind: ChangeType::Levels.into(), dry_run, ..Imported::default() }
        }
        Some(OpeningSource::Shop) if shows_target => {
            let reason = format!(
                "{name:?} is or was live, so it shows the quantities that were sent to it: count the stock instead"
            );
            return Err(Problem::conflict("live", reason));
        }
        Some(OpeningSource::Shop | OpeningSource::New) if channel.closed.is_some() => {
            return Err(Problem::conflict(
                "closed",
                format!("{name:?} is closed, so it shows 0: open it first"),
            ));
        }
        Some(OpeningSource::Shop | OpeningSource::New) => {
            imports::opening::take(
                &admin,
                &headers,
                name.clone(),
                source == OpeningSource::New,
                dry_run,
            )
            .await?
        }
        None => {
            return Err(
                Problem::unprocessable("source", "\"shop\", \"ledger\" or \"new\"").at("source")
            );
        }
    };
    if !dry_run {
        if channel.definition.shows_on_hand() && source != OpeningSource::Ledger {
            admin.change(&Command::TakeOpening { channel: name.clone() }).await?;
        } else if becomes_master(&channel) {
            admin.change(&Command::Overrule { channel: name.clone() }).await?;
        }
        let gives_counts = source != OpeningSource::Ledger && !channel.definition.shows_on_hand();
        let event = if gives_counts {
            ConnectionEvent::OpenedByShop(response.change.unwrap_or(0))
        } else {
            ConnectionEvent::Opened
        };
        admin.change(&Command::Connection { channel: name, event }).await?;
        if let Some(change) = response.change {
            admin.observe_change(change);
        }
    }
    Ok(Json(response))
}

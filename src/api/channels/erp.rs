//! `/v1/channels/{channel}/…`: the stock of an ERP beside the ledger's.

use std::time::Duration;

use axum::extract::State;
use state::ledger::{Comparison, Level};
use state::links::catalogue::CatalogueRequest;
use state::listing::{ListingId, ListingKey};
use state::{Command, Data};

use super::pushes;
use context::http::extract::{Json, Path, Query};
use context::http::view;
use context::{AdminApi, Problem};
use inventory::erp::{cause, config};
use runtime::clock::rfc3339;
use schema::channels::{ChannelDetails, DifferenceStatus, ErpPage, ErpPageQuery, StockDifference};
use schema::page::{ListPage, Paging};

/// SKUs that one page examines.
const SCANNED_MAX: usize = 50_000;
/// How long two polls may take after a drift was accepted.
const TAKEN_WITHIN: Duration = Duration::from_secs(25);

/// The change of a level when an ERP becomes its master, unless that is none.
/// Only the live state has the index that finds its pending shipments.
fn first_reading_change(admin: &AdminApi, sku: &str, location: &str, level: &Level) -> Option<i64> {
    level.compared.as_ref().filter(|compared| compared.difference() != 0)?;
    admin.read().state().first_reading_change(sku, location)
}

/// Refuses a channel that is no ERP.
fn check(admin: &AdminApi, name: &str) -> Result<(), Problem> {
    let replica = admin.read();
    match replica.state().data().channels.get(name) {
        None => Err(admin.no_channel(name)),
        Some(channel) if channel.definition.shows_on_hand() && channel.definition.fetches => Ok(()),
        Some(_) => Err(Problem::unprocessable("no_erp", format!("{name:?} is no ERP with an API"))),
    }
}

/// The address of a page in an ERP.
///
/// It is that of the document if the ERP finds one, or else of the product, or else of the inventory.
#[utoipa::path(get, path = "/v1/channels/{channel}/page", operation_id = "get_erp_page",
    tag = "channels", params(("channel" = String, Path), ErpPageQuery),
    responses((status = 200, body = ErpPage), (status = 404, body = Problem),
        (status = 422, description = "it is no ERP, or this node lacks its settings", body = Problem)))]
pub(crate) async fn page(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Query(ErpPageQuery { reference, sku }): Query<ErpPageQuery>,
) -> Result<Json<ErpPage>, Problem> {
    check(&admin, &name)?;
    let no_api = || Problem::unprocessable("no_api", "this server lacks the address of the ERP");
    let settings = admin.config.channel(&name).ok_or_else(no_api)?;
    let (source, api) = settings.source().zip(settings.api.as_ref()).ok_or_else(no_api)?;
    let product = sku.and_then(|sku| {
        let replica = admin.read();
        let data = replica.state().data();
        data.listed_on(&name, data.sku_named(&sku)).next().map(|(_, listing)| listing.get().spec.id)
    });
    let erp = source.erp().ok_or_else(no_api)?;
    let path = erp.page(reference.as_deref(), product.as_deref()).await;
    Ok(Json(ErpPage { url: format!("{}{path}", api.base_url.trim_end_matches('/')) }))
}

/// The stock on hand, or the free stock, that differs between an ERP and the ledger, as of the last poll.
///
/// A difference may be a movement that is still to be reported. With pushes, one that lasts for 3 minutes is a drift. A page
/// examines a bounded number of SKUs, so it may be short or empty and still have a `next`.
#[utoipa::path(get, path = "/v1/channels/{channel}/differences", operation_id = "list_differences",
    tag = "channels", params(("channel" = String, Path), Paging),
    responses((status = 200, body = ListPage<StockDifference>), (status = 404, body = Problem),
        (status = 422, description = "it is no ERP", body = Problem)))]
pub(crate) async fn differences(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<StockDifference>>, Problem> {
    check(&admin, &name)?;
    let after = paging.cursor.as_deref().map(str::parse::<u64>).transpose();
    let (after, limit) = (after.map_err(|_| view::no_cursor())?, paging.limit());
    let live = admin.clone();
    let page = admin.read_state(move |frozen, _| {
        let mut items = Vec::new();
        for (examined, (rank, sku, stock)) in (1..).zip(frozen.data.stock.ranked(after)) {
            let levels = stock.levels.iter();
            items.extend(levels.filter_map(|(at, level)| {
                difference(&live, &frozen.data, &name, sku, &at, &level)
            }));
            if items.len() >= limit || examined == SCANNED_MAX {
                return Ok(ListPage { items, next: Some(rank.to_string()) });
            }
        }
        Ok(ListPage { items, next: None })
    });
    page.await.map(Json)
}

fn difference(
    admin: &AdminApi,
    data: &Data,
    channel: &str,
    sku: &str,
    location: &str,
    level: &Level,
) -> Option<StockDifference> {
    let compared = level.compared_with(channel)?;
    let row = |status: DifferenceStatus, since: state::Millis, cause: String| {
        let id = ListingId { key: ListingKey::of_location(channel, location), sku: sku.into() };
        StockDifference {
            sku: sku.into(),
            location: location.into(),
            ledger: level.on_hand,
            erp: compared.on_hand,
            since: rfc3339(since),
            status: status.into(),
            cause,
            change: first_reading_change(admin, sku, location, level),
            drift: data.drifts.by_listing.get(&id).map(|drift| drift.number.to_string()),
        }
    };
    let is_rejected = compared.followed.is_some_and(|followed| followed.kept != 0);
    let is_same = compared.on_hand == level.on_hand && !is_rejected;
    if is_same
        && let Some(erp) = level.erp.as_deref().filter(|erp| erp.channel == channel)
        && let Some(since) = erp.unexplained_since
        && erp.unexplained() > 0
    {
        let cause = format!(
            "the ERP has {} free, {} fewer than the known orders leave, and these are off sale: look at its reservations",
            erp.free.units,
            erp.unexplained()
        );
        return Some(row(DifferenceStatus::Reserved, since, cause));
    }
    let status = match compared {
        Comparison { counted: Some(_), .. } => DifferenceStatus::Counting,
        _ if is_same => return None,
        _ if is_rejected => DifferenceStatus::Overruled,
        Comparison { followed: Some(_), others, .. } if !others.is_empty() => {
            DifferenceStatus::Shipped
        }
        Comparison { followed: None, is_disputed: false, units, .. } if *units != 0 => {
            DifferenceStatus::Overruled
        }
        _ => DifferenceStatus::Undecided,
    };
    Some(row(status, compared.since, cause(level, compared)))
}

/// Takes the quantities of an ERP as the opening count.
///
/// Each SKU that the ledger knows and never counted gets the ERP's quantity, at each of its locations, within the next
/// polls. Stock that was counted stays as it is. `erp.opening` of the channel and its differences show the progress.
#[utoipa::path(post, path = "/v1/channels/{channel}/count", operation_id = "take_opening_count",
    tag = "channels", params(("channel" = String, Path)),
    responses((status = 200, body = ChannelDetails), (status = 404, body = Problem),
        (status = 422, description = "it is no ERP, or is not polled", body = Problem)))]
pub(crate) async fn count(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<ChannelDetails>, Problem> {
    check_polled(&admin, &name)?;
    admin.change(&Command::TakeOpening { channel: name.clone() }).await?;
    pushes::shown(&admin, &name)
}

/// Refuses a channel that is no ERP, or is not polled.
fn check_polled(admin: &AdminApi, name: &str) -> Result<(), Problem> {
    check(admin, name)?;
    if config(admin, name).is_some_and(|channel| !channel.meaning.erp.is_polled) {
        return Err(Problem::unprocessable(
            "not_polled",
            "only polls read its quantities: set poll.every",
        ));
    }
    Ok(())
}

/// Resynchronises the ledger with an ERP whose database was restored.
///
/// Its products and orders are read again, lost deliveries are recreated, and then its quantities replace the stock on hand
/// of all its locations. `erp.resyncing`, then `erp.opening` of the channel and its differences show the progress.
#[utoipa::path(post, path = "/v1/channels/{channel}/resync", operation_id = "resync_channel",
    tag = "channels", params(("channel" = String, Path)),
    responses((status = 200, body = ChannelDetails), (status = 404, body = Problem),
        (status = 422, description = "it is no ERP, or is not polled", body = Problem)))]
pub(crate) async fn resync(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<ChannelDetails>, Problem> {
    check_polled(&admin, &name)?;
    admin.change(&Command::Resync { channel: name.clone() }).await?;
    let request = CatalogueRequest::Read;
    admin.change(&Command::Catalogue { channel: name.clone(), request }).await?;
    pushes::shown(&admin, &name)
}

/// Waits until the ledger has taken the quantity of an ERP.
pub(crate) async fn taken(
    admin: &AdminApi,
    channel: &str,
    sku: &str,
    location: &str,
) -> Result<(), Problem> {
    let waits = |data: &Data| {
        let level = data.level(sku, location);
        let compared = level.as_ref().and_then(|level| level.compared_with(channel));
        compared.is_some_and(|compared| compared.counted.is_some())
    };
    let mut changed = admin.read().watch();
    let taken = async {
        while waits(admin.read().state().data()) {
            changed.changed().await.ok()?;
        }
        Some(())
    };
    tokio::time::timeout(TAKEN_WITHIN, taken).await.ok().flatten().ok_or_else(|| {
        Problem::unavailable(format!(
            "the difference is accepted, and the stock here takes the quantity of {channel} once that is read again"
        ))
    })
}

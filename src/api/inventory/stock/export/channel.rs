//! `/v1/channels/{channel}/export`: the quantities that a channel showed before it went live.

use std::cmp::Reverse;
use std::io;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use state::changes::{ChangeKind, PreviousQuantity, QuantityMeaning};

use super::rows::{Cell, RowWriter};
use super::{ExportChunks, body, headers, turn};
use context::http::extract::{Path, Query};
use context::{AdminApi, Problem};
use schema::export::ExportFormat;
use schema::manage::ChannelExportQuery;

/// One listing. An import reads `available` or `on_hand`, so only one listing of a level has that.
#[derive(Serialize)]
struct QuantityRow<'a> {
    sku: &'a str,
    location: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    available: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    on_hand: Option<i64>,
    listing: &'a str,
    shown: Option<i64>,
}

/// Streams the quantities that a channel showed before it went live, in a form that an import of stock reads.
///
/// They are kept with that change for 90 days, also after its undo and after the removal of the channel.
#[utoipa::path(get, path = "/v1/channels/{channel}/export", operation_id = "export_channel", tag = "channels",
    params(("channel" = String, Path), ChannelExportQuery),
    responses((status = 200, content((String = "text/csv"), (String = "application/x-ndjson"),
        (Vec<u8> = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet")),
        headers(("X-Stockraft-Index" = u64, description = "The id of the change"))),
        (status = 404, body = Problem), (status = 503, description = "Too many exports go on", body = Problem)))]
pub(crate) async fn export(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Query(request): Query<ChannelExportQuery>,
) -> Result<Response, Problem> {
    let changes = admin.read().state().data().changes.clone();
    let found = changes.by_id().iter().rfind(|(id, change)| {
        let is_meant = change.header.kind == ChangeKind::Live && change.header.name == name;
        is_meant
            && change.is_finished()
            && !change.is_final
            && request.change.is_none_or(|change_id| change_id == **id)
    });
    let id = found.map(|(id, _)| *id).ok_or_else(|| {
        let which = request.change.map(|id| format!(" with change {id}")).unwrap_or_default();
        Problem::missing(format!(
            "no quantities of {name:?} are kept{which}. Going live keeps them for 90 days: see the list of changes"
        ))
    })?;
    let format = request.format.unwrap_or(ExportFormat::Csv);
    let body =
        body(turn()?, move |out| write(changes.previous_quantities(id).collect(), format, out));
    Ok((headers(format, id), body).into_response())
}

fn write(
    mut all: Vec<PreviousQuantity>,
    format: ExportFormat,
    out: &mut ExportChunks,
) -> io::Result<()> {
    all.sort_by(|a, b| {
        (&a.sku, &a.location, Reverse(a.shown)).cmp(&(&b.sku, &b.location, Reverse(b.shown)))
    });
    let is_on_hand = all.iter().any(|quantity| quantity.meaning == QuantityMeaning::OnHand);
    let columns = if is_on_hand {
        &["sku", "location", "on_hand", "listing", "shown"]
    } else {
        &["sku", "location", "available", "listing", "shown"]
    };
    let (mut rows, mut last) = (RowWriter::new(format, columns, out)?, None);
    for PreviousQuantity { sku, location, listing, shown, meaning } in &all {
        let is_first = last.replace((sku, location)) != Some((sku, location));
        let is_level = is_first && *meaning != QuantityMeaning::Nothing && !location.is_empty();
        let level = if is_level { shown.map(|units| units.max(0)) } else { None };
        let (on_hand, available) = if is_on_hand { (level, None) } else { (None, level) };
        let number =
            |units: Option<i64>| units.map_or(Cell::Own(""), |units| Cell::Number(units.into()));
        let cells = [
            Cell::Name(sku),
            Cell::Name(location),
            number(level),
            Cell::Name(listing),
            number(*shown),
        ];
        rows.put(
            &QuantityRow { sku, location, available, on_hand, listing, shown: *shown },
            &cells,
        )?;
    }
    rows.finish()
}

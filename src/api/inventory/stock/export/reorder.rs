//! `/v1/reorder/export`: a purchase order for the SKUs that run out.

use std::io;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use state::Data;

use super::rows::{Cell, RowWriter};
use super::{ExportChunks, body, headers, turn};
use crate::stock::reorder::{Forecast, Need};
use context::http::extract::Query;
use context::{AdminApi, Problem};
use schema::export::ExportFormat;
use schema::reorder::ReorderExportQuery;

/// A receipt reads `sku` and `expected`, which has the units to order.
const COLUMNS: [&str; 7] =
    ["sku", "name", "expected", "available", "incoming", "sales_per_day", "runs_out"];

/// Streams the SKUs that must be ordered, in a form that a receipt reads: the column `expected` has the units to order.
///
/// `jsonl` has the items of `GET /v1/reorder`.
#[utoipa::path(get, path = "/v1/reorder/export", operation_id = "export_reorder", tag = "stock",
    params(ReorderExportQuery),
    responses((status = 200, content((String = "text/csv"), (String = "application/x-ndjson"),
        (Vec<u8> = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet")),
        headers(("X-Stockraft-Index" = u64, description = "Log index of the newest command that counts"))),
        (status = 422, description = "too many days, or an unknown zone", body = Problem),
        (status = 503, description = "Too many exports go on", body = Problem)))]
pub(crate) async fn export(
    State(admin): State<AdminApi>,
    Query(request): Query<ReorderExportQuery>,
) -> Result<Response, Problem> {
    let forecast = Forecast::new(&admin, request.days, request.time_zone.as_deref())?;
    let (turn, frozen) = (turn()?, admin.read().freeze());
    let format = request.format.unwrap_or(ExportFormat::Csv);
    let headers = headers(format, frozen.index);
    Ok((headers, body(turn, move |out| write(&frozen.data, &forecast, format, out)))
        .into_response())
}

fn write(
    data: &Data,
    forecast: &Forecast,
    format: ExportFormat,
    out: &mut ExportChunks,
) -> io::Result<()> {
    let mut needs: Vec<_> = forecast.needs(data).filter(|need| need.to_order > 0).collect();
    needs.sort_unstable_by_key(Need::position);
    let mut rows = RowWriter::new(format, &COLUMNS, out)?;
    for line in needs.iter().map(|need| forecast.line(data, need)) {
        let sales = line.sales_per_day.to_string();
        let cells = [
            Cell::Name(&line.sku),
            Cell::Name(line.name.as_deref().unwrap_or_default()),
            Cell::Number(line.to_order.into()),
            Cell::Number(line.available.into()),
            Cell::Number(line.incoming.into()),
            Cell::Own(&sales),
            Cell::Own(line.runs_out.as_deref().unwrap_or_default()),
        ];
        rows.put(&line, &cells)?;
    }
    rows.finish()
}

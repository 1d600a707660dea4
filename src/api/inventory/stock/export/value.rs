//! `/v1/report/value/export`: the value of each level.

use axum::extract::State;
use axum::response::{IntoResponse, Response};

use super::rows::{Cell, RowWriter};
use super::{body, headers, turn};
use crate::stock::value::{amount, valued_levels};
use context::http::extract::Query;
use context::{AdminApi, Problem};
use schema::export::ExportFormat;
use schema::report::ValueQuery;

const COLUMNS: [&str; 6] = ["sku", "name", "location", "units", "cost", "value"];

/// Streams the levels behind the value of the stock, with the names and the costs of their SKUs.
#[utoipa::path(get, path = "/v1/report/value/export", operation_id = "export_value", tag = "stock", params(ValueQuery),
    responses((status = 200, content((String = "text/csv"))), (status = 422, body = Problem)))]
pub(crate) async fn export(
    State(admin): State<AdminApi>,
    Query(query): Query<ValueQuery>,
) -> Result<Response, Problem> {
    let turn = turn()?;
    let read = admin.read_state(move |frozen, history| {
        let mut levels = valued_levels(frozen, history, &query)?;
        levels.sort_unstable_by(|a, b| (&a.sku, &a.location).cmp(&(&b.sku, &b.location)));
        Ok((levels, Box::new(frozen.data.clone()), frozen.index))
    });
    let (levels, data, index) = read.await?;
    let rows = body(turn, move |out| {
        let mut rows = RowWriter::new(ExportFormat::Csv, &COLUMNS, out)?;
        for level in levels {
            let name = data.description(&level.sku).name.unwrap_or_default();
            let cost = level.cost.map(|cost| format!("{}.{:04}", cost / 10_000, cost % 10_000));
            let [cost, value] = [cost, level.value().map(amount)].map(Option::unwrap_or_default);
            let names = [level.sku.as_str(), &name, &level.location].map(Cell::Name);
            let numbers = [Cell::Number(level.units.into()), Cell::Own(&cost), Cell::Own(&value)];
            rows.put(&(), &[names, numbers].concat())?;
        }
        rows.finish()
    });
    Ok((headers(ExportFormat::Csv, index), rows).into_response())
}

//! Lists that were typed or scanned. They become a table, so that all rules of files apply to them.

use std::collections::BTreeMap;

use axum::extract::State;
use serde::{Deserialize, Serialize};
use serde_json::json;
use sheets::list::ListLine;
use sheets::{Hint, Reading};
use state::Data;
use utoipa::{IntoParams, ToSchema};

use super::upload::Upload;
use context::http::extract::{Json, Query};
use context::http::view::nearest;
use context::{AdminApi, Problem};
use schema::changes::LayoutKind;
use schema::page::{ListPage, PAGE_MAX};

/// Unknown codes for which the nearest SKU is looked for.
const NEAREST_MAX: u64 = 10;

/// The SKU that a code is, or else those with that barcode.
pub(super) fn skus_of(data: &Data, code: &str) -> Vec<String> {
    match data.sku_named(code) {
        sku if data.stock.get(sku).is_some() => vec![sku.into()],
        _ => data.skus_with_barcode(code).iter().map(ToString::to_string).collect(),
    }
}

/// The lines to look up.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct ScanQuery {
    /// Up to 1,000 lines of a list, with a line feed between two.
    lines: String,
}

/// The meaning of a line of a list.
#[derive(Default, Serialize, ToSchema)]
pub(super) struct ScannedLine {
    /// Its SKU. Empty for an unknown code or a wrong quantity, and two SKUs if several have the barcode.
    skus: Vec<String>,
    name: Option<String>,
    units: i64,
}

/// The product and the units of each scanned or typed line, as an import reads it.
#[utoipa::path(get, path = "/v1/scans", operation_id = "look_up_scans", tag = "changes", params(ScanQuery),
    responses((status = 200, body = ListPage<ScannedLine>)))]
pub(super) async fn look_up(
    State(admin): State<AdminApi>,
    Query(ScanQuery { lines }): Query<ScanQuery>,
) -> Result<Json<ListPage<ScannedLine>>, Problem> {
    if lines.lines().count() > PAGE_MAX {
        return Err(Problem::bad_request(format!("at most {PAGE_MAX}")).at("lines"));
    }
    let read = |line: &str| {
        let replica = admin.read();
        let data = replica.state().data();
        let is_code = |code: &str| !skus_of(data, code).is_empty();
        let line =
            sheets::list::read(line.as_bytes(), &is_code, &mut Reading::default()).ok()?.pop()?;
        let skus: Vec<_> = skus_of(data, &line.code).into_iter().take(2).collect();
        Some(ScannedLine { name: data.description(skus.first()?).name, skus, units: line.units })
    };
    Ok(Json(ListPage {
        items: lines.lines().map(|line| read(line).unwrap_or_default()).collect(),
        next: None,
    }))
}

/// The file as a table of SKUs and `field`. A file that has a header stays as it is.
///
/// `new_skus` says whether an unknown code becomes a SKU; `None` if the import has no such option. In a count it would most
/// often be a barcode that no SKU has.
pub(super) fn as_table(
    data: &Data,
    file: Upload,
    field: &str,
    new_skus: Option<bool>,
) -> Result<Upload, Problem> {
    let is_count = field == "on_hand";
    let kind = if is_count { LayoutKind::Stock } else { LayoutKind::Receipt };
    if sheets::is_workbook(file.bytes())
        || file.layout(Some(kind)).is_ok_and(|table| table.has_header)
    {
        return Ok(file);
    }
    let is_code = |code: &str| !skus_of(data, code).is_empty();
    let mut reading = Reading::default();
    let lines = sheets::list::read(file.bytes(), &is_code, &mut reading);
    let mut sums: BTreeMap<String, ListLine> = BTreeMap::new();
    for line in lines.map_err(|error| file.rejection(&error))? {
        let code = &line.code;
        let sku = match skus_of(data, code).as_slice() {
            [sku] => Ok(sku.clone()),
            [one, other, ..] => {
                Err(format!("{one:?} and {other:?} both have the barcode {code:?}; write the SKU"))
            }
            [] if new_skus == Some(true) => Ok(code.clone()),
            [] => {
                let suggestion = || nearest(code, data.stock.iter().map(|(sku, _)| sku.as_str()));
                let near = (reading.bad < NEAREST_MAX).then(suggestion).flatten();
                let near = near.map(|near| format!("; is {near:?} meant?")).unwrap_or_default();
                reading.hints.extend(new_skus.map(|_| Hint::NewSkus));
                Err(format!("there is no SKU or barcode {code:?}{near}"))
            }
        };
        match sku {
            Ok(sku) => {
                let units = line.units;
                let sum = sums.entry(sku).or_insert(ListLine { units: 0, ..line });
                sum.units = sum.units.saturating_add(units);
            }
            Err(reason) => reading.add_error(line.line, reason),
        }
    }
    file.check(&mut reading, sums.len(), "; correct them")?;
    // Each sum stands in the first line of its SKU, so that a later error names the line that a person sees.
    let mut rows: Vec<_> = sums.into_iter().collect();
    rows.sort_by_key(|(_, sum)| sum.line);
    let (mut table, mut written) = (String::new(), 1);
    for (sku, sum) in rows {
        table.extend((written..sum.line).map(|_| '\n'));
        let row = match sum.counted_at {
            Some(at) if is_count => {
                json!({ "sku": sku, field: sum.units, "counted_at": at.to_string() })
            }
            _ => json!({ "sku": sku, field: sum.units }),
        };
        table.push_str(&row.to_string());
        written = sum.line;
    }
    Ok(file.replaced(table.into_bytes()))
}

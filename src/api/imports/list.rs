//! Lists that were typed or scanned. They become a table, so that all rules of files apply to them.

use std::collections::BTreeMap;

use serde_json::json;
use sheets::list::ListLine;
use sheets::{Hint, Reading};
use state::Data;

use super::upload::Upload;
use crate::Problem;
use crate::http::view::nearest;
use model::changes::LayoutKind;

/// Unknown codes for which the nearest SKU is looked for.
const NEAREST_MAX: u64 = 10;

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
    let is_sku = |code: &str| data.stock.get(data.sku_named(code)).is_some();
    let is_code = |code: &str| is_sku(code) || !data.skus_with_barcode(code).is_empty();
    let mut reading = Reading::default();
    let lines = sheets::list::read(file.bytes(), &is_code, &mut reading);
    let mut sums: BTreeMap<String, ListLine> = BTreeMap::new();
    for line in lines.map_err(|fault| file.refusal(&fault))? {
        let code = &line.code;
        let sku = match data.skus_with_barcode(code).as_slice() {
            _ if is_sku(code) => Ok(data.sku_named(code).to_string()),
            [sku] => Ok(sku.to_string()),
            [one, other, ..] => {
                Err(format!("{one:?} and {other:?} both have the barcode {code:?}; write the SKU"))
            }
            [] if new_skus == Some(true) => Ok(code.clone()),
            [] => {
                let known = || nearest(code, data.stock.iter().map(|(sku, _)| sku.as_str()));
                let near = (reading.bad < NEAREST_MAX).then(known).flatten();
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
            Err(why) => reading.fault(line.line, why),
        }
    }
    file.check(&mut reading, sums.len(), "; correct them")?;
    // Each sum stands in the first line of its SKU, so that a later error names the line that a person sees.
    let mut rows: Vec<_> = sums.into_iter().collect();
    rows.sort_by_key(|(_, sum)| sum.line);
    let (mut table, mut written) = (String::new(), 1);
    for (sku, sum) in rows {
        table.extend((written..sum.line).map(|_| '\n'));
        let row = match sum.counted_at.filter(|_| is_count) {
            Some(at) => json!({ "sku": sku, field: sum.units, "counted_at": at.to_string() }),
            None => json!({ "sku": sku, field: sum.units }),
        };
        table.push_str(&row.to_string());
        written = sum.line;
    }
    Ok(file.replaced(table.into_bytes()))
}

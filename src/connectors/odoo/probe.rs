//! Asks cheaply which records changed.
//!
//! Odoo has no search over several models: a product does not refer to its till lines. So each list takes a call.

use std::collections::BTreeSet;

use parsing::time;
use serde_json::{Value, json};
use types::Millis;
use types::erp::{OrderDelivery, RecordMarks};
use types::limits::SECOND_MS;

use super::records::{id, move_fields, records, since};
use super::{OdooErp, restore};
use crate::api::ApiError;
use crate::erp::{ChangedRecord, Probe, ProbedList};

/// Records on one page.
const PAGE: usize = 2_000;
/// Pages of one probe. Full polls find the changes beyond them.
const PAGES_MAX: usize = 10;

impl OdooErp {
    /// The records of a list that changed since a time.
    pub(super) async fn probe(
        &self,
        list: ProbedList,
        since_ms: Millis,
    ) -> Result<Probe, ApiError> {
        self.odoo.check_locations(&self.settings).await?;
        let recent = json!(["write_date", ">=", since(since_ms)]);
        let version = self.odoo.session().await?.version;
        let (found, product_field, marks) = match list {
            ProbedList::Moves(marks) => {
                let marked = json!(["id", "in", [marks.planned.id, marks.finished.id]]);
                let mut fields = move_fields(version);
                fields.push("create_date");
                let found =
                    self.all_pages("stock.move", &[json!("|"), recent, marked], &fields).await?;
                let marks = restore::confirmed(marks, &found);
                (found, "product_id", marks)
            }
            ProbedList::Quantities => {
                let fields = ["product_id", "quantity", "reserved_quantity", "write_date"];
                (self.all_pages("stock.quant", &[recent], &fields).await?, "product_id", None)
            }
            ProbedList::Products => {
                let fields = ["default_code", "active", version.storable(), "write_date"];
                (self.all_pages("product.product", &[recent], &fields).await?, "id", None)
            }
            ProbedList::TillSales => {
                let lines = self.odoo.changed_till_lines(since_ms).await?;
                let is_used = lines.is_some();
                let line =
                    |(id, products)| ChangedRecord { id, products, ..ChangedRecord::default() };
                let records = lines.into_iter().flatten().map(line).collect();
                return Ok(Probe { records, marks: None, is_used });
            }
        };
        let all = found.into_iter().filter_map(|record| changed(record, product_field));
        // The search also returns the marked moves, however old they are. Keep only the changed ones.
        let all = all.filter(|record| record.written.is_some_and(|at| at + SECOND_MS > since_ms));
        Ok(Probe { records: all.collect(), marks, is_used: true })
    }

    /// Completes the marks of a probe. Sales need a check of their own, if some of the changed moves have one.
    pub(super) async fn check_probed(
        &self,
        marks: RecordMarks,
        moves: &[ChangedRecord],
    ) -> Result<Option<RecordMarks>, ApiError> {
        if sale_lines(moves).is_empty() {
            return Ok(Some(marks));
        }
        let sale = self.odoo.newest("sale.order", marks.sale).await?;
        Ok(sale.map(|sale| RecordMarks { sale, ..marks }))
    }

    async fn all_pages(
        &self,
        model: &str,
        domain: &[Value],
        fields: &[&str],
    ) -> Result<Vec<Value>, ApiError> {
        let (mut all, mut after) = (Vec::new(), None::<String>);
        for _ in 0..PAGES_MAX {
            let page = self.odoo.page(model, domain, fields, after.as_deref(), PAGE).await?;
            all.extend(records(&page.body)?);
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        Ok(all)
    }
}

/// The ids of the sale lines of some moves.
pub(super) fn sale_lines(moves: &[ChangedRecord]) -> BTreeSet<u64> {
    moves.iter().filter_map(|one| id(one.fields.get("sale_line_id")?)).collect()
}

fn changed(mut fields: Value, product_field: &str) -> Option<ChangedRecord> {
    // A move must have the same bytes as in a full poll, or it would publish a second message.
    fields.as_object_mut()?.retain(|name, _| name != "create_date");
    let origin = fields.get("origin").and_then(Value::as_str);
    Some(ChangedRecord {
        id: id(fields.get("id")?)?,
        written: time::utc(fields.get("write_date")?.as_str()?).ok(),
        products: fields.get(product_field).and_then(id).into_iter().collect(),
        is_delivery: origin.and_then(OrderDelivery::order_of).is_some(),
        is_finished: fields.get("state").and_then(Value::as_str) == Some("done"),
        fields,
    })
}

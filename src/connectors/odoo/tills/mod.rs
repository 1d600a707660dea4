//! Reads the sales of Point of Sale whose stock Odoo has not moved yet.
//!
//! A company can update its stock when a till's session closes. A paid order of such a session is *pending* until then,
//! unless it ships later or has a transfer of its own, as an invoiced one may. An order that settles a sales order is
//! pending too, because Odoo lowers the demand of that sale at once.
//!
//! Source: the modules `point_of_sale` and `pos_sale` of Odoo 18.0 and 19.0.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde_json::{Value, json};

use super::Odoo;
use super::records::{id, named, records, since};
use super::setup::permitted;
use crate::api::ApiError;
use crate::odoo::parser::tills::{TillLists, parts};

/// The field of a company that says when its tills update stock.
const SETTING: &str = "point_of_sale_update_stock_quantities";
/// The states of a session before it is closed.
const OPEN: [&str; 3] = ["opening_control", "opened", "closing_control"];

/// The tills of a database. The default describes one without Point of Sale.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct TillSetup {
    /// True if some update stock only when their session closes.
    pub(super) is_deferred: bool,
    /// True if the key may not read them.
    pub(super) is_denied: bool,
}

impl Odoo {
    /// The cached setup of the tills.
    pub(super) async fn till_setup(&self) -> Result<TillSetup, ApiError> {
        match self.fields("res.company", &[SETTING]).await {
            Ok(fields) if !fields.is_empty() => {}
            Ok(_) | Err(ApiError::NotFound(_)) => return Ok(TillSetup::default()),
            Err(error) => return Err(error),
        }
        let company = self.has_any("res.company", json!([[SETTING, "=", "closing"]])).await?;
        // A session keeps the setting with which it was opened.
        let deferred = json!([["state", "in", OPEN], ["update_stock_at_closing", "=", true]]);
        let session = self.has_any("pos.session", deferred).await?;
        let is_deferred = company == Some(true) || session == Some(true);
        Ok(TillSetup { is_deferred, is_denied: session.is_none() })
    }

    /// Returns true if tills make sales that should count, and that the key may not read.
    pub(super) async fn hides_till_sales(&self) -> Result<bool, ApiError> {
        let hidden = TillSetup { is_deferred: true, is_denied: true };
        Ok((self.is_master)() && self.till_setup().await? == hidden)
    }

    async fn reads_tills(&self) -> Result<bool, ApiError> {
        let readable = TillSetup { is_deferred: true, is_denied: false };
        Ok((self.is_master)() && self.till_setup().await? == readable)
    }

    /// The products whose stock each pending line takes, by the line's id, for the orders that changed since a time.
    ///
    /// A paid line does not change, so only a new id is news. This takes one call. Returns `None` without one if no
    /// readable till defers its stock.
    pub(super) async fn changed_till_lines(
        &self,
        since_ms: u64,
    ) -> Result<Option<BTreeMap<u64, BTreeSet<u64>>>, ApiError> {
        if !self.reads_tills().await? {
            return Ok(None);
        }
        // A payment changes the order, and not always its lines.
        let changed = json!(["order_id.write_date", ">=", since(since_ms)]);
        let lines = records(&self.pending_lines(changed).await?)?;
        if lines.is_empty() {
            return Ok(Some(BTreeMap::new()));
        }
        let kits = self.cached_kits().await?;
        let products = |line: &Value| {
            let taken = parts(id(line.get("product_id")?)?, &kits);
            Some((id(line.get("id")?)?, taken.into_keys().collect::<BTreeSet<u64>>()))
        };
        Ok(Some(lines.iter().filter_map(products).collect()))
    }

    /// The pending lines that sell some products, or kits that contain them.
    pub(super) async fn till_lines(&self, products: &BTreeSet<u64>) -> Result<Bytes, ApiError> {
        if !self.reads_tills().await? {
            return Ok(no_records());
        }
        let mut sold = products.clone();
        for kit in self.cached_kits().await?.iter() {
            let mut components = kit.parts.iter().flat_map(BTreeMap::keys);
            if components
                .any(|part| part.listing.parse().is_ok_and(|id: u64| products.contains(&id)))
            {
                sold.extend(kit.product.listing.parse::<u64>().ok());
            }
        }
        self.pending_lines(json!(["product_id", "in", sold])).await
    }

    /// All records that are needed to parse some lines. Orders that are no longer pending are left out.
    pub(super) async fn till_lists(&self, lines: Bytes) -> Result<TillLists<Bytes>, ApiError> {
        let domain = self.pending("", json!(["id", "in", named(&lines, "order_id")?])).await?;
        let orders = self.find("pos.order", domain, &["session_id", "config_id"]).await?;
        let ids = named(&orders, "config_id")?;
        let tills = self.cached_field("pos.config", &ids, "picking_type_id").await?;
        let ids = named(&tills, "picking_type_id")?;
        let operations =
            self.cached_field("stock.picking.type", &ids, "default_location_src_id").await?;
        Ok(TillLists { lines, orders, tills, operations })
    }

    async fn pending_lines(&self, term: Value) -> Result<Bytes, ApiError> {
        let domain = self.pending("order_id.", term).await?;
        let lines = self.find("pos.order.line", domain, &["order_id", "product_id", "qty"]).await;
        if matches!(
            lines,
            Err(ApiError::Unauthorised(_) | ApiError::NotFound(_) | ApiError::Refused(_))
        ) {
            // The permission or the module may be gone.
            self.setup.clear();
        }
        Ok(permitted(lines)?.unwrap_or_else(no_records))
    }

    /// The domain of pending orders, with one more term. `path` leads from the searched model to the order.
    async fn pending(&self, path: &str, term: Value) -> Result<Value, ApiError> {
        // Older versions mark an order that ships later with the second field.
        let later = self.fields("pos.order", &["shipping_date", "to_ship"]).await?;
        let mut domain = vec![
            term,
            json!([format!("{path}state"), "in", ["paid", "invoiced", "done"]]),
            json!([format!("{path}session_id.state"), "in", OPEN]),
            json!([format!("{path}session_id.update_stock_at_closing"), "=", true]),
        ];
        let empty = later.into_iter().chain(["picking_ids"]);
        domain.extend(empty.map(|field| json!([format!("{path}{field}"), "=", false])));
        Ok(domain.into())
    }

    /// Returns true if a domain has a record, by a cached response; `None` if the key may not read the model.
    async fn has_any(&self, model: &str, domain: Value) -> Result<Option<bool>, ApiError> {
        let request = json!({ "domain": domain, "fields": ["id"], "limit": 1 });
        let body = self.cached(model, "search_read", &request).await?;
        body.map(|body| records(&body).map(|found| !found.is_empty())).transpose()
    }

    /// One field of some records, by a cached response.
    async fn cached_field(
        &self,
        model: &str,
        ids: &BTreeSet<u64>,
        field: &str,
    ) -> Result<Bytes, ApiError> {
        if ids.is_empty() {
            return Ok(no_records());
        }
        let request = json!({
            "domain": [["id", "in", ids]], "fields": [field], "context": { "active_test": false },
        });
        Ok(self.cached(model, "search_read", &request).await?.unwrap_or_else(no_records))
    }
}

fn no_records() -> Bytes {
    Bytes::from_static(b"[]")
}

#[cfg(test)]
mod tests;

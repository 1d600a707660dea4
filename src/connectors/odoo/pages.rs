//! The paths of pages in Odoo's web client.
//!
//! They have the form `/web#...` of Odoo 17 and earlier. The router of later versions converts it.

use async_trait::async_trait;
use serde_json::json;

use super::source::OdooSource;
use super::{Odoo, named};
use crate::erp::ErpPages;

const INVENTORY: &str = "/web#action=stock.stock_picking_type_action";

fn form(model: &str, id: u64) -> String {
    format!("/web#model={model}&id={id}&view_type=form")
}

/// The transfer with this name, or else the oldest open one with this source document.
async fn transfer(odoo: &Odoo, name: &str) -> Option<u64> {
    let open = json!([["origin", "=", name], ["state", "not in", ["draft", "done", "cancel"]]]);
    for domain in [json!([["name", "=", name]]), open] {
        // After a failed call, a more general page is still of use.
        let found = odoo.find("stock.picking", domain, &["name"]).await.ok()?;
        if let Some(id) = named(&found, "id").ok()?.pop_first() {
            return Some(id);
        }
    }
    None
}

#[async_trait]
impl ErpPages for OdooSource {
    async fn page(&self, document: Option<&str>, product: Option<&str>) -> String {
        if let Some(name) = document
            && let Some(id) = transfer(&self.0.odoo, name).await
        {
            return form("stock.picking", id);
        }
        let product = product.and_then(|id| id.parse::<u64>().ok());
        product.map_or_else(|| INVENTORY.into(), |id| form("product.product", id))
    }
}

//! Reads the lists that describe the stock of products.

use std::collections::BTreeSet;

use bytes::Bytes;
use runtime::clock;
use serde_json::json;

use super::Odoo;
use super::records::{id, named, records, since};
use crate::api::ApiError;
use crate::odoo::parser::stock::{Deduction, StockLists};
use crate::odoo::parser::{MoveSettings, tills};

/// The fields of an open `stock.move` that all versions have.
const OPEN_MOVE: [&str; 10] = [
    "product_id",
    "product_uom_qty",
    "product_qty",
    "location_id",
    "location_dest_id",
    "move_dest_ids",
    "sale_line_id",
    "origin",
    "reference",
    "origin_returned_move_id",
];

impl Odoo {
    /// All records that are needed to parse the stock of some products.
    ///
    /// Till lines are read before the stock, and their orders after it. If Odoo has moved the stock of one in between, the stock
    /// is read again, so that the sale counts once.
    pub(super) async fn stock_lists(
        &self,
        settings: &MoveSettings,
        products: Bytes,
    ) -> Result<StockLists<Bytes>, ApiError> {
        if !(self.is_master)() {
            return self.inventory(settings, products).await;
        }
        let lines = self.till_lines(&named(&products, "id")?).await?;
        let orders = named(&lines, "order_id")?;
        let mut lists = self.inventory(settings, products.clone()).await?;
        let mut sales = Vec::new();
        if !orders.is_empty() {
            let pending = self.till_lists(lines).await?;
            if !orders.is_subset(&named(&pending.orders, "id")?) {
                lists = self.inventory(settings, products).await?;
            }
            let kits = self.cached_kits().await?;
            sales = tills::read(&pending, &kits).map_err(ApiError::Unreadable)?;
        }
        Ok(StockLists { deduction: Deduction::Demand(sales), ..lists })
    }

    /// The quants and the open moves of some products. Inventory / User may read them all.
    async fn inventory(
        &self,
        settings: &MoveSettings,
        products: Bytes,
    ) -> Result<StockLists<Bytes>, ApiError> {
        let quants = self.quants(settings, &products).await?;
        let expired = self.expired(&quants).await?;
        let domain = json!([
            ["product_id", "in", named(&products, "id")?],
            ["state", "in", ["waiting", "confirmed", "partially_available", "assigned"]],
            "|",
            ["location_id.usage", "in", ["internal", "supplier", "transit"]],
            ["location_id", "in", settings.locations.keys().collect::<Vec<_>>()],
        ]);
        let version = self.session().await?.version;
        let fields: Vec<&str> = OPEN_MOVE
            .into_iter()
            .chain([version.reserved_units()])
            .chain(version.last_location())
            .collect();
        let request = json!({ "domain": domain, "fields": fields, "order": "id" });
        let moves = self.search("stock.move", &request).await?;
        Ok(StockLists { products, quants, expired, moves, deduction: Deduction::Reserved })
    }

    /// Those of some quants whose lots are past their removal date or their expiration date.
    async fn expired(&self, quants: &[u8]) -> Result<Bytes, ApiError> {
        let quants = records(quants)?;
        let of_lots = quants.iter().filter(|quant| quant.get("lot_id").and_then(id).is_some());
        let products: BTreeSet<u64> =
            of_lots.filter_map(|value| id(value.get("product_id")?)).collect();
        // The module Expiration Dates adds the fields. Older versions have only the first.
        let dates = ["removal_date", "expiration_date"];
        let dates = if products.is_empty() {
            Vec::new()
        } else {
            self.fields("stock.quant", &dates).await?
        };
        if dates.is_empty() {
            return Ok(Bytes::from_static(b"[]"));
        }
        let mut domain = vec![json!(["product_id", "in", products])];
        domain.extend(dates.iter().skip(1).map(|_| json!("|")));
        domain.extend(dates.iter().map(|date| json!([date, "<=", since(clock::now_ms())])));
        self.search("stock.quant", &json!({ "domain": domain, "fields": ["id"] })).await
    }

    /// The whole stock of some products, as `stock.quant`s. Stock that is gone has no record.
    pub(super) async fn quants(
        &self,
        settings: &MoveSettings,
        products: &[u8],
    ) -> Result<Bytes, ApiError> {
        // The config may name locations for goods in transit or in production.
        let named_ones: Vec<&u64> = settings.locations.keys().collect();
        let request = json!({
            "domain": [
                ["product_id", "in", named(products, "id")?],
                "|", ["location_id.usage", "=", "internal"], ["location_id", "in", named_ones],
            ],
            "fields": ["product_id", "location_id", "lot_id", "quantity", "reserved_quantity", "write_date"],
            "order": "id",
        });
        self.search("stock.quant", &request).await
    }
}

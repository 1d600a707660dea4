//! Products and variations as the REST API lists them.
//!
//! The parent of variations need not be an item. It is then a variable product without SKU and stock.
//!
//! Source: answers of `WooCommerce` 10.5 and webhooks of 11.0.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::payload;
use crate::{Label, clock::Millis, shop::book::OrderBook};

/// The products and variations that exist.
pub(super) struct Posts<'a> {
    book: &'a OrderBook,
    /// The item of each id.
    pub(super) items: BTreeMap<u64, Option<usize>>,
    pub(super) variable: BTreeSet<u64>,
}

impl<'a> Posts<'a> {
    /// Those among `wanted` with their parents, or all if it is empty.
    pub(super) fn of(book: &'a OrderBook, wanted: &[u64]) -> Self {
        let parents = &book.catalogue.parents;
        let named: BTreeSet<&u64> =
            wanted.iter().chain(wanted.iter().filter_map(|id| parents.get(id))).collect();
        let is_named = |id: &u64| named.is_empty() || named.contains(id);
        let variable: BTreeSet<u64> = parents.values().copied().filter(is_named).collect();
        let listed = book.listed().filter(|(_, item, _)| is_named(&item.listing));
        let listed = listed.map(|(index, item, _)| (item.listing, Some(index)));
        Self {
            book,
            items: variable.iter().map(|id| (*id, None)).chain(listed).collect(),
            variable,
        }
    }

    /// When a product or variation last changed. A new quantity is a change too.
    pub(super) fn modified_ms(&self, id: u64) -> Millis {
        self.items.get(&id).copied().flatten().map_or(0, |index| self.book.modified_ms(index))
    }

    /// The fields of a product or variation; `None` if it does not exist.
    pub(super) fn document(&self, id: u64) -> Option<Value> {
        let (book, index) = (self.book, *self.items.get(&id)?);
        let product = index.and_then(|index| book.product(index));
        let unnamed = Label { name: format!("Product {id}"), ..Label::default() };
        let label = product.map_or(&unnamed, |product| &product.label);
        let parent = book.catalogue.parents.get(&id).copied();
        let managed = product.is_some_and(|product| product.is_tracked);
        // Source: `WC_Product_Variation::get_manage_stock` and `get_stock_quantity`, which fall back on the parent.
        let by_parent = index.is_some_and(|index| book.catalogue.stock_of(index) != index);
        let units = index.map_or(0, |index| book.on_sale(index) + book.unpaid(index));
        let quantity = payload::quantity(units, book.catalogue.in_tenths.contains(&id));
        let kind = match parent {
            Some(_) => "variation",
            None if index.is_some_and(|index| book.catalogue.is_bundle(index)) => "bundle",
            None if self.variable.contains(&id) => "variable",
            None => "simple",
        };
        let image = (!label.picture.is_empty()).then(|| json!({"id": id, "src": label.picture}));
        let (key, pictures) = if parent.is_some() {
            ("image", json!(image))
        } else {
            ("images", json!(image.as_slice()))
        };
        let mut document = json!({
            "id": id,
            "name": label.name,
            "slug": label.name.to_lowercase(),
            "type": kind,
            "status": "publish",
            "date_modified_gmt": payload::time(self.modified_ms(id), 0),
            "sku": index.map_or("", |index| book.sku_text_or_parents(index)),
            "global_unique_id": label.barcode,
            "manage_stock": if by_parent { json!("parent") } else { json!(managed) },
            "stock_quantity": (managed || by_parent).then_some(quantity),
            "backorders": if index.is_some_and(|index| book.allows_backorders(index)) { "notify" } else { "no" },
            "stock_status": if units > 0 { "instock" } else { "outofstock" },
            "parent_id": parent.unwrap_or(0),
            key: pictures,
            "meta_data": [],
        });
        // Source: `CogsAwareRestControllerTrait`. A store without that feature has no such field.
        if let Ok(cost) = label.cost.parse::<f64>() {
            let values = json!([{"defined_value": cost, "effective_value": cost}]);
            let field = json!({"values": values, "total_value": cost});
            document.as_object_mut()?.insert("cost_of_goods_sold".into(), field);
        }
        Some(document)
    }
}

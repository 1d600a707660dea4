//! Products and variations as the REST API lists them.
//!
//! The parent of variations need not be an item. It is then a variable product without SKU and stock.
//!
//! Source: answers of `WooCommerce` 10.5 and webhooks of 11.0.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::payload;
use crate::{Label, clock::Millis, shop::book::OrderBook};

/// The products and variations that exist.
pub(super) struct Posts<'a> {
    book: &'a OrderBook,
}

impl<'a> Posts<'a> {
    pub(super) const fn of(book: &'a OrderBook) -> Self {
        Self { book }
    }

    /// The item with this id.
    pub(super) fn item(&self, id: u64) -> Option<usize> {
        self.book.items_by_listing(id).find(|item| !self.book.is_deleted(*item))
    }

    pub(super) fn is_variable(&self, id: u64) -> bool {
        self.book.variations_of(id).next().is_some()
    }

    pub(super) fn exists(&self, id: u64) -> bool {
        self.item(id).is_some() || self.is_variable(id)
    }

    /// The ids of all variations, or of all products, in their order.
    pub(super) fn ids(&self, of_variations: bool) -> &'a [u64] {
        let book = self.book;
        let (lists, parents) = (&book.index.lists, &book.catalogue.parents);
        let list = if of_variations { &lists.variations } else { &lists.products };
        let ids = list.get_or_init(|| {
            let listed = book.listed().map(|(_, item, _)| item.listing);
            let all: BTreeSet<u64> = listed.chain(parents.values().copied()).collect();
            all.into_iter().filter(|id| parents.contains_key(id) == of_variations).collect()
        });
        ids.as_slice()
    }

    /// When a product or variation last changed. A new quantity is a change too.
    pub(super) fn modified_ms(&self, id: u64) -> Millis {
        self.item(id).map_or(0, |index| self.book.modified_ms(index))
    }

    /// The fields of a product or variation; `None` if it does not exist.
    pub(super) fn document(&self, id: u64) -> Option<Value> {
        if !self.exists(id) {
            return None;
        }
        let (book, index) = (self.book, self.item(id));
        let product = index.and_then(|index| book.product(index));
        let unnamed = Label { name: format!("Product {id}"), ..Label::default() };
        let label = product.map_or(&unnamed, |product| &product.label);
        let parent = book.catalogue.parents.get(&id).copied();
        let managed = product.is_some_and(|product| product.is_tracked);
        // Source: `WC_Product_Variation::get_manage_stock` and `get_stock_quantity`, which fall back on the parent.
        let by_parent = index.is_some_and(|index| book.catalogue.stock_of(index) != index);
        let units = index.map_or(0, |index| book.on_sale(index) + book.unpaid(index));
        let quantity = payload::quantity(units, book.catalogue.in_tenths.contains(&id));
        let extra = index.and_then(|index| book.extras.get(index));
        let is_marked = extra.is_some_and(|extra| extra.is_marked_out_of_stock);
        let kind = match parent {
            Some(_) => "variation",
            None if index.is_some_and(|index| book.catalogue.is_bundle(index)) => "bundle",
            None if self.is_variable(id) => "variable",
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
            "stock_status": if units > 0 && !is_marked { "instock" } else { "outofstock" },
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

//! Parses products and variations of the REST API v3 as listings.
//!
//! A variation without a SKU shows that of its parent. No two products may have one SKU or one barcode, so a variation
//! that shows its parent's has none. Only the parent tells which case it is.
//!
//! Source: answers of `WooCommerce` 10.5.

use parsing::catalogue::{ProductOutline, description, unit_cost};
use parsing::json::{self, Scalar};
use parsing::time;
use serde::Deserialize;
use serde_json::Value;
use types::catalogue::{CatalogueFact, CatalogueItem, Description, ListingSpec, Product, Tracking};

use super::product::shown_units;
use super::{is_bundle_type, refuse_error};

/// The fields of [`ProductRow`], for `_fields`.
pub const FIELDS: &str = "id,parent_id,type,status,name,sku,global_unique_id,manage_stock,stock_quantity,\
    stock_status,backorders,variations,images,image,date_modified_gmt,cost_of_goods_sold";

/// A product or a variation.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct ProductRow {
    pub id: u64,
    #[serde(default, deserialize_with = "json::or_default")]
    parent_id: u64,
    #[serde(rename = "type")]
    kind: Option<String>,
    status: Option<String>,
    name: Option<String>,
    sku: Option<String>,
    global_unique_id: Option<String>,
    /// `true`, `false`, or `"parent"`.
    #[serde(deserialize_with = "Value::deserialize")]
    manage_stock: Value,
    #[serde(default)]
    stock_quantity: Value,
    #[serde(default)]
    stock_status: Value,
    /// `no`, `notify` or `yes`. A variation that sells its parent's stock shows the parent's.
    #[serde(default)]
    backorders: Value,
    #[serde(default)]
    variations: Value,
    /// The pictures of a product.
    images: Option<Value>,
    /// The picture of a variation.
    #[serde(default)]
    image: Value,
    date_modified_gmt: Option<String>,
    /// Absent unless the store has enabled the feature. A variation's `total_value` includes the cost that it inherits.
    #[serde(default)]
    cost_of_goods_sold: Value,
}

/// The answer to a request for a list.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ProductRows {
    /// The usable rows.
    pub rows: Vec<ProductRow>,
    /// Why each of the others was left out.
    pub unreadable: Vec<String>,
}

/// Parses a list of products or variations. The error says why the answer is no list.
pub fn rows(body: &[u8]) -> Result<ProductRows, String> {
    let response: Value = json::read(body)?;
    refuse_error(&response)?;
    let mut list = ProductRows::default();
    for row in response.as_array().ok_or("unexpected shape: no list of products")? {
        let id = row.get("id").and_then(Value::as_u64).unwrap_or(0);
        match ProductRow::of(row) {
            Ok(row) => list.rows.push(row),
            Err(reason) => {
                list.unreadable.push(format!("product {id}: {}", json::shortened(&reason)));
            }
        }
    }
    Ok(list)
}

/// Parses one product or variation that was requested by id.
pub fn row(body: &[u8]) -> Result<ProductRow, String> {
    let response: Value = json::read(body)?;
    refuse_error(&response)?;
    ProductRow::of(&response)
}

/// Parses the product settings, and returns the quantity up to which the store calls a product out of stock.
///
/// Source: `WC_Product::validate_props`.
pub fn out_of_stock_threshold(body: &[u8]) -> Result<i64, String> {
    let settings: Vec<Value> = json::read(body)?;
    let setting = settings.iter().find(|setting| {
        setting.get("id").is_some_and(|id| id == "woocommerce_notify_no_stock_amount")
    });
    let value = setting.and_then(|setting| setting.get("value"));
    let units = value.and_then(|value| value.as_i64().or_else(|| value.as_str()?.parse().ok()));
    Ok(units.map_or(0, i64::saturating_abs))
}

impl ProductRow {
    pub(super) fn of(value: &Value) -> Result<Self, String> {
        let mut row: Self = json::shaped(value)?;
        row.sku =
            row.sku.map(|text| super::sku(Some(&text))).transpose()?.map(Option::unwrap_or_default);
        row.name = row.name.as_deref().map(super::decoded);
        Ok(row)
    }

    /// The id of its product, if it is a variation. Other products can have a parent in `WordPress` too.
    #[must_use]
    pub fn parent(&self) -> Option<u64> {
        let is_variation = self.kind.as_ref().is_none_or(|kind| kind.ends_with("variation"));
        (is_variation && self.parent_id != 0).then_some(self.parent_id)
    }

    /// Returns true if it is sold by its variations.
    #[must_use]
    pub fn is_variable(&self) -> bool {
        self.kind.as_ref().is_some_and(|kind| kind.starts_with("variable"))
            || self.variations.as_array().is_some_and(|ids| !ids.is_empty())
    }

    #[must_use]
    pub fn is_trashed(&self) -> bool {
        self.status.as_deref() == Some("trash")
    }

    /// Returns true if customers can see it. A disabled variation is private.
    #[must_use]
    pub fn is_published(&self) -> bool {
        self.status.as_deref() == Some("publish")
    }

    /// Its units, if it is published and has some, but its status is out of stock. The status of a variable product may
    /// follow its variations instead.
    #[must_use]
    pub fn units_off_sale(&self) -> Option<i64> {
        if self.stock_status != "outofstock" || !self.is_published() || self.is_variable() {
            return None;
        }
        self.listing(self.parent())?.quantity.filter(|units| *units > 0)
    }

    /// The product with these of its variations.
    #[must_use]
    pub fn with(&self, variations: &[Self]) -> Product {
        let variations =
            variations.iter().filter(|row| row.parent().is_none_or(|id| id == self.id));
        let listings = variations.clone().filter_map(|variation| variation.listing_of(self));
        Product {
            id: Some(self.id.to_string()),
            version: variations.map(Self::version).fold(self.version(), u64::max),
            is_whole: !self.is_variable(),
            items: self.listing(None).into_iter().chain(listings).collect(),
        }
    }

    /// The ids of a variable product's listings. They show changes that leave the times of its variations as they are:
    /// a variation is deleted, or the product begins or ceases to keep their stock.
    #[must_use]
    pub fn outline(&self) -> Option<ProductOutline> {
        let variations = self.variations.as_array()?;
        if !self.is_variable() {
            return None;
        }
        let ids =
            variations.iter().filter_map(Value::as_u64).chain(self.listing(None).map(|_| self.id));
        Some(ProductOutline {
            is_fulfilled: None,
            id: self.id.to_string(),
            listings: ids.map(|id| id.to_string()).collect(),
            is_draft: self.is_draft(),
        })
    }

    /// The catalogue facts in a webhook. A variation's texts may be its parent's, and a parent's change may change its
    /// variations. So the whole product is fetched.
    pub(super) fn news(&self) -> Vec<CatalogueFact> {
        if self.is_trashed() {
            return vec![CatalogueFact::Deleted { id: self.id.to_string() }];
        }
        let id = self.parent().unwrap_or(self.id).to_string();
        let product = self.parent().map_or_else(
            || self.with(&[]),
            |parent| {
                let silent =
                    |item| CatalogueItem { sku: None, description: Description::default(), ..item };
                let items = self.listing(Some(parent)).map(silent).into_iter().collect();
                Product { id: Some(id.clone()), version: self.version(), is_whole: false, items }
            },
        );
        let outdated = (!product.is_whole).then_some(CatalogueFact::Outdated { id });
        let changed = (!product.items.is_empty()).then_some(CatalogueFact::Changed(product));
        changed.into_iter().chain(outdated).collect()
    }

    fn is_draft(&self) -> bool {
        matches!(self.status.as_deref(), Some("draft" | "pending"))
    }

    fn version(&self) -> u64 {
        self.date_modified_gmt.as_ref().and_then(|at| time::utc(at).ok()).unwrap_or(0)
    }

    fn picture(&self) -> Option<&str> {
        let image = self.images.as_ref().map_or(Some(&self.image), |images| images.get(0));
        let address = image.and_then(|image| image.get("src")?.as_str());
        address.or(self.images.as_ref().map(|_| ""))
    }

    /// Its listing; `None` if it neither has stock nor is sold by itself, or is only a placeholder.
    fn listing(&self, parent: Option<u64>) -> Option<CatalogueItem> {
        let kind = self.kind.as_deref().unwrap_or_default();
        let is_placeholder =
            matches!(self.status.as_deref(), Some("trash" | "auto-draft" | "importing"));
        if is_placeholder || matches!(kind, "grouped" | "external") || is_bundle_type(kind) {
            return None;
        }
        let tracking = match (&self.manage_stock, parent) {
            (Value::Bool(true), _) => Some(Tracking::Own),
            (_, None) if self.is_variable() => return None,
            (Value::Bool(false), _) => Some(Tracking::Untracked),
            (by, Some(parent)) if by == "parent" => Some(Tracking::Parent(parent.to_string())),
            _ => None,
        };
        // An opening count needs the units that were sold on backorder.
        let units =
            |shown: Scalar| shown.whole().and_then(json::level).or_else(|_| shown_units(&shown));
        let shown = json::shaped::<Scalar>(&self.stock_quantity).and_then(units);
        let settings = parent.map(|id| ("parent_id".to_string(), id.to_string()));
        Some(CatalogueItem {
            spec: ListingSpec { id: self.id.to_string(), settings: settings.into_iter().collect() },
            sku: self.sku.clone(),
            description: description(
                self.name.as_deref(),
                self.global_unique_id.as_deref(),
                self.picture(),
            ),
            places: Vec::new(),
            quantity: if tracking == Some(Tracking::Own) { shown.ok() } else { None },
            sells_at_zero: self.backorders.as_str().map(|allowed| {
                matches!(allowed, "yes" | "notify") && tracking == Some(Tracking::Own)
            }),
            tracking,
            is_draft: parent.is_none().then(|| self.is_draft()),
            cost: self.cost_of_goods_sold.get("total_value").and_then(unit_cost),
        })
    }

    /// The listing of a variation. Lists of variations name only its options, and others its product too.
    fn listing_of(&self, parent: &Self) -> Option<CatalogueItem> {
        let own = |text: Option<&String>, parents: Option<&String>| {
            text.map(|text| if Some(text) == parents { String::new() } else { text.clone() })
        };
        let name = parent.name.as_ref().map(|product| match self.name.as_deref() {
            Some(name) if name.starts_with(&format!("{product} - ")) => name.to_string(),
            Some(options) if !options.is_empty() && options != product => {
                format!("{product} - {options}")
            }
            _ => product.clone(),
        });
        let barcode = own(self.global_unique_id.as_ref(), parent.global_unique_id.as_ref());
        let picture = self.picture().filter(|own| !own.is_empty()).or(parent.picture());
        Some(CatalogueItem {
            sku: own(self.sku.as_ref(), parent.sku.as_ref()),
            description: description(name.as_deref(), barcode.as_deref(), picture),
            is_draft: Some(parent.is_draft()),
            ..self.listing(Some(parent.id))?
        })
    }
}

//! The queries for a store's catalogue, and the parsers of their answers.
//!
//! The whole catalogue is the result of a bulk operation: a file with one JSON object a line. A nested connection has
//! lines of its own, which name their variant in `__parentId` and follow it directly (`groupObjects`).
//!
//! Source: the schema of the GraphQL Admin API, version 2026-04.

use parsing::catalogue::{CataloguePage, LookupResult, description, unit_cost};
use parsing::{json, time};
use serde::Deserialize;
use serde_json::Value;
use types::catalogue::{CatalogueItem, ListingSpec, Product, Tracking};

use super::poll::data;
use super::{gid, id_of};

/// Most listings on one page.
const PAGE_LISTINGS_MAX: usize = 1_000;

/// The fields of a variant, with further ones of its product and of its inventory item.
macro_rules! variant {
    ($product:literal, $item:literal) => {
        concat!(
            "id sku barcode title updatedAt inventoryQuantity inventoryPolicy requiresComponents ",
            concat!("product { id title updatedAt", $product, " } "),
            concat!("inventoryItem { id tracked updatedAt", $item, " }"),
        )
    };
    (whole) => {
        concat!(
            variant!(
                " featuredMedia { preview { image { url } } }",
                " unitCost { amount } inventoryLevels(first: 50) { nodes { location { id } } pageInfo { hasNextPage } }"
            ),
            " media(first: 1) { nodes { preview { image { url } } } }"
        )
    };
}

/// The query of the bulk operation.
pub const BULK_QUERY: &str = concat!(
    "{ productVariants { edges { node { sellableOnlineQuantity ",
    variant!(
        " status publishedAt featuredMedia { preview { image { url } } }",
        " unitCost { amount } inventoryLevels { edges { node { id location { id } quantities(names: [\"available\"]) { quantity } } } }"
    ),
    " media { edges { node { id preview { image { url } } } } } } } } }"
);

/// Starts a bulk operation with the variable `query`.
pub const START_MUTATION: &str = "mutation Start($query: String!) { bulkOperationRunQuery(query: $query, \
    groupObjects: true) { bulkOperation { id } userErrors { code message } } }";

/// The progress of the bulk operation `id`.
pub const PROGRESS_QUERY: &str =
    "query Progress($id: ID!) { bulkOperation(id: $id) { status errorCode url } }";

/// The variant `id`. Costs about 120 points.
const VARIANT_QUERY: &str =
    concat!("query Variant($id: ID!) { found: productVariant(id: $id) { ", variant!(whole), " } }");

/// The variant of the inventory item `id`.
const ITEM_QUERY: &str = concat!(
    "query Item($id: ID!) { found: inventoryItem(id: $id) { variants(first: 1) { nodes { ",
    variant!(whole),
    " } } } }"
);

/// The fields for [`is_blocked`] of the inventory item `id`. Costs up to 158 points.
pub const SELLABLE_QUERY: &str = concat!(
    "query Sellable($id: ID!) { found: inventoryItem(id: $id) { variants(first: 1) { nodes { sellableOnlineQuantity ",
    variant!(
        " status publishedAt",
        " inventoryLevels(first: 50) { nodes { location { id } quantities(names: [\"available\"]) { quantity } } }"
    ),
    " } } } }"
);

/// One page of the variants of the product `id`, from `after`. Costs 303 points, so it lacks places, pictures and unit costs.
const PRODUCT_QUERY: &str = concat!(
    "query Product($id: ID!, $after: String) { found: product(id: $id) { ",
    "variants(first: 100, after: $after) { nodes { ",
    variant!("", ""),
    " } pageInfo { hasNextPage endCursor } } } }"
);

/// One page of the variants that match the search `query`, from `after`. Costs up to 152 points.
pub const CHANGED_VARIANTS_QUERY: &str = concat!(
    "query ChangedVariants($query: String!, $after: String) { ",
    "found: productVariants(first: 50, after: $after, query: $query) { nodes { ",
    variant!("", ""),
    " } pageInfo { hasNextPage endCursor } } }"
);

/// The same for inventory items, which have the SKU, the tracking, the unit cost, and a time of their own.
pub const CHANGED_ITEMS_QUERY: &str = concat!(
    "query ChangedItems($query: String!, $after: String) { ",
    "found: inventoryItems(first: 25, after: $after, query: $query) { nodes { variants(first: 1) { nodes { ",
    variant!("", " unitCost { amount }"),
    " } } } pageInfo { hasNextPage endCursor } } }"
);

/// The query for a variant, an inventory item or a product, by its global id.
#[must_use]
pub fn query_for(id: &str) -> Option<&'static str> {
    let queries = [
        ("ProductVariant", VARIANT_QUERY),
        ("InventoryItem", ITEM_QUERY),
        ("Product", PRODUCT_QUERY),
    ];
    queries.into_iter().find(|(kind, _)| id_of(kind, id).is_ok()).map(|(_, query)| query)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Variant {
    id: String,
    sku: Option<String>,
    barcode: Option<String>,
    title: Option<String>,
    updated_at: Option<String>,
    inventory_quantity: Option<i64>,
    sellable_online_quantity: Option<i64>,
    inventory_policy: Option<String>,
    /// True for a bundle, whose quantity follows from those of its parts.
    #[serde(default)]
    requires_components: bool,
    product: Parent,
    inventory_item: InventoryItem,
    #[serde(default)]
    media: Connection<Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
#[expect(clippy::option_option, reason = "absent, null and present are three things")]
struct Parent {
    id: String,
    title: Option<String>,
    updated_at: Option<String>,
    status: Option<String>,
    /// `None` if it is not published to the online store.
    published_at: Option<String>,
    #[serde(default, deserialize_with = "json::present")]
    featured_media: Option<Option<Value>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct InventoryItem {
    id: String,
    tracked: bool,
    updated_at: Option<String>,
    #[serde(default)]
    inventory_levels: Connection<Value>,
    #[serde(default)]
    unit_cost: Value,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Connection<T> {
    nodes: Vec<T>,
    #[serde(default)]
    page_info: PageInfo,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct PageInfo {
    has_next_page: bool,
    end_cursor: Option<String>,
}

/// The ids of a listing, as a mapping stores them.
pub(super) fn spec(item: u64, variant: Option<u64>) -> ListingSpec {
    let variant = variant.map(|id| ("variant_id".to_string(), gid("ProductVariant", id)));
    ListingSpec { id: gid("InventoryItem", item), settings: variant.into_iter().collect() }
}

/// The name of a variant. The only variant of a product without options is called "Default Title".
pub(super) fn name(product: Option<&str>, variant: Option<&str>) -> Option<String> {
    Some(match variant.filter(|title| !matches!(*title, "" | "Default Title")) {
        Some(variant) => format!("{} - {variant}", product?),
        None => product?.to_string(),
    })
}

pub(super) fn tracking(is_tracked: bool) -> Tracking {
    if is_tracked { Tracking::Own } else { Tracking::Untracked }
}

/// Reads an inventory policy. The API writes it in capitals, and webhooks do not.
pub(super) fn sells_at_zero(policy: &str) -> bool {
    policy.eq_ignore_ascii_case("continue")
}

/// The location of an inventory level.
fn place(level: &Value) -> Option<u64> {
    id_of("Location", level.pointer("/location/id")?.as_str()?).ok()
}

impl Variant {
    /// Returns true if it is published with units at the channel's main location, and none can be sold online.
    ///
    /// A merchant may keep units for a retail location on purpose. So no location may be sold out: that could be the online one.
    fn is_blocked(&self, main_location: Option<u64>) -> bool {
        let levels = &self.inventory_item.inventory_levels.nodes;
        let has_units = |level: &Value| {
            level.pointer("/quantities/0/quantity").and_then(Value::as_i64) > Some(0)
        };
        let is_published =
            self.product.status.as_deref() == Some("ACTIVE") && self.product.published_at.is_some();
        let needs_units = self.inventory_item.tracked
            && !self.requires_components
            && self.inventory_policy.as_deref().is_some_and(|policy| !sells_at_zero(policy));
        is_published
            && needs_units
            && self.sellable_online_quantity.is_some_and(|units| units <= 0)
            && levels.iter().filter_map(place).any(|id| Some(id) == main_location)
            && levels.iter().all(has_units)
    }

    /// Adds the listing to the last product if it belongs to it, else to a new one.
    fn add_to(&self, products: &mut Vec<Product>) -> Result<(), String> {
        let (product, item) = (&self.product, &self.inventory_item);
        let id = Some(gid("Product", id_of("Product", &product.id)?));
        let times = [&self.updated_at, &product.updated_at, &item.updated_at];
        let times = times.into_iter().flatten().filter_map(|at| time::rfc3339(at).ok());
        let version = times.max().unwrap_or(0);
        let picture = product.featured_media.as_ref().map(|featured| {
            let mut media = self.media.nodes.iter().chain(featured);
            media.find_map(|one| one.pointer("/preview/image/url")?.as_str()).unwrap_or_default()
        });
        // Drop an incomplete list of locations, which would be mistaken for the full one.
        let levels = &item.inventory_levels;
        let levels = if levels.page_info.has_next_page { [].iter() } else { levels.nodes.iter() };
        let is_tracked = item.tracked && !self.requires_components;
        let name = name(product.title.as_deref(), self.title.as_deref());
        let barcode = self.barcode.as_deref().unwrap_or_default();
        let listing = CatalogueItem {
            spec: spec(id_of("InventoryItem", &item.id)?, Some(id_of("ProductVariant", &self.id)?)),
            sku: Some(json::sku(self.sku.as_deref())?.unwrap_or_default()),
            description: description(name.as_deref(), Some(barcode), picture),
            places: levels.filter_map(place).map(|id| gid("Location", id)).collect(),
            quantity: self
                .inventory_quantity
                .filter(|units| is_tracked && json::level(*units).is_ok()),
            tracking: Some(tracking(is_tracked)),
            sells_at_zero: self.inventory_policy.as_deref().map(sells_at_zero),
            is_draft: None,
            cost: item.unit_cost.get("amount").and_then(unit_cost),
        };
        match products.last_mut().filter(|last| last.id == id) {
            Some(last) => {
                last.version = last.version.max(version);
                last.items.push(listing);
            }
            None => products.push(Product { id, version, is_whole: false, items: vec![listing] }),
        }
        Ok(())
    }
}

/// Parses the first variants in a part of the file, and returns them with the number of bytes that they took.
///
/// Unless the part is the file's end, its last variant is left for the next page, because more lines of it may follow.
#[must_use]
pub fn lines(part: &[u8], is_end: bool, main_location: Option<u64>) -> (CataloguePage, usize) {
    let mut variants: Vec<Result<Variant, String>> = Vec::new();
    let (mut taken, mut last_start) = (0, 0);
    let mut is_last_complete = is_end;
    let lines = part.split_inclusive(|byte| *byte == b'\n');
    for line in lines.filter(|line| is_end || line.ends_with(b"\n")) {
        let row: Result<Value, String> = json::read(line);
        match row {
            _ if line.trim_ascii().is_empty() => {}
            Ok(row) if row.get("__parentId").is_some() => {
                let variant = variants.last_mut().and_then(|last| last.as_mut().ok());
                let is_parent = |variant: &&mut Variant| {
                    row.get("__parentId").is_some_and(|id| *id == variant.id)
                };
                match variant.filter(is_parent) {
                    Some(variant) if row.get("location").is_some() => {
                        variant.inventory_item.inventory_levels.nodes.push(row);
                    }
                    Some(variant) => variant.media.nodes.push(row),
                    None => {}
                }
            }
            _ if variants.len() == PAGE_LISTINGS_MAX => {
                is_last_complete = true;
                break;
            }
            row => {
                variants.push(row.and_then(|row| json::shaped(&row)));
                last_start = taken;
            }
        }
        taken += line.len();
    }
    if !is_last_complete && variants.len() > 1 {
        variants.pop();
        taken = last_start;
    }
    let mut page = CataloguePage::default();
    for variant in variants {
        let named = |variant: Variant| {
            let added = variant.add_to(&mut page.products);
            if added.is_ok() && variant.is_blocked(main_location) {
                page.inactive.push(variant.inventory_item.id.clone());
            }
            added.map_err(|reason| format!("{}: {reason}", json::shortened(&variant.id)))
        };
        page.unreadable.extend(variant.and_then(named).err());
    }
    (page, taken)
}

/// Parses the answer to [`SELLABLE_QUERY`]. A deleted item is not blocked.
///
/// # Errors
/// If the answer reports errors instead of data.
pub fn is_blocked(body: &[u8], main_location: Option<u64>) -> Result<bool, String> {
    let response: Value = data(body)?;
    let Some(variant) = response.pointer("/found/variants/nodes/0") else { return Ok(false) };
    Ok(json::shaped::<Variant>(variant)?.is_blocked(main_location))
}

/// Parses the answer to [`CHANGED_VARIANTS_QUERY`] or [`CHANGED_ITEMS_QUERY`].
///
/// # Errors
/// If the answer reports errors instead of data.
pub fn changed(body: &[u8]) -> Result<CataloguePage, String> {
    #[derive(Deserialize)]
    struct Data {
        found: Connection<Value>,
    }
    let Data { found: Connection { nodes, page_info } } = data(body)?;
    let next = page_info.end_cursor.filter(|cursor| page_info.has_next_page && !cursor.is_empty());
    let mut page = CataloguePage { next, ..CataloguePage::default() };
    for node in &nodes {
        let variant = json::shaped::<Variant>(node.pointer("/variants/nodes/0").unwrap_or(node));
        page.unreadable
            .extend(variant.and_then(|variant| variant.add_to(&mut page.products)).err());
    }
    Ok(page)
}

/// The answer to a query of [`query_for`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoundVariants {
    /// The variants. A product is not marked as whole.
    pub found: LookupResult,
    /// The variable `after` for the next variants of a product.
    pub next: Option<String>,
}

/// Parses the answer to a query of [`query_for`]. An odd variant is left out if there are others.
///
/// # Errors
/// If the answer reports errors instead of data, or has no usable variant.
pub fn found(body: &[u8]) -> Result<FoundVariants, String> {
    #[derive(Deserialize)]
    struct Data {
        #[serde(deserialize_with = "Value::deserialize")]
        found: Value,
    }
    let Data { found } = data(body)?;
    let variants: Connection<Value> = match found.get("variants") {
        None if found.is_null() => {
            return Ok(FoundVariants { found: LookupResult::Deleted, next: None });
        }
        Some(variants) => json::shaped(variants)?,
        None => Connection { nodes: vec![found], ..Connection::default() },
    };
    let mut products = Vec::new();
    let add = |node| json::shaped::<Variant>(node)?.add_to(&mut products);
    let reason = variants.nodes.iter().map(add).filter_map(Result::err).reduce(|first, _| first);
    let product = products.into_iter().next();
    let product = product.ok_or_else(|| reason.unwrap_or_else(|| "it has no variant".into()))?;
    let PageInfo { has_next_page, end_cursor } = variants.page_info;
    Ok(FoundVariants {
        found: LookupResult::Found(product),
        next: if has_next_page { end_cursor } else { None },
    })
}

//! Parses the webhooks of products and inventory items. A subscription may leave out any field.

use parsing::catalogue::description;
use parsing::{ParseResult, json, time};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use types::catalogue::{CatalogueFact, CatalogueItem, Product};
use types::fact::Fact;

use super::catalogue::{name, sells_at_zero, spec, tracking};
use super::gid;
use super::parse::{check, reported_at};

/// The most variants that a product may have. This is Shopify's own limit (shopify.dev, "Shopify API limits").
const PRODUCT_VARIANTS_MAX: usize = 2_048;

#[derive(Deserialize)]
struct ProductBody {
    id: Option<u64>,
    admin_graphql_api_id: Option<String>,
    updated_at: Option<String>,
    title: Option<String>,
    variants: Vec<VariantBody>,
    /// All variants. `variants` has only the first hundred.
    #[serde(default)]
    variant_gids: Vec<IgnoredAny>,
    /// The first is the product's own picture.
    images: Option<Vec<Value>>,
}

#[derive(Deserialize)]
#[expect(clippy::option_option, reason = "absent, null and present are three things")]
struct VariantBody {
    id: u64,
    inventory_item_id: Option<u64>,
    updated_at: Option<String>,
    title: Option<String>,
    #[serde(default, deserialize_with = "json::present")]
    sku: Option<Option<String>>,
    #[serde(default, deserialize_with = "json::present")]
    barcode: Option<Option<String>>,
    /// The service that keeps the stock, or `null` if none does.
    #[serde(default, deserialize_with = "json::present")]
    inventory_management: Option<Option<String>>,
    /// A sum over all places, so it cannot be used as the quantity of any place.
    inventory_quantity: Option<i64>,
    inventory_policy: Option<String>,
    image_id: Option<u64>,
}

/// A product with its variants.
pub(super) fn product(body: &[u8]) -> Result<ParseResult, String> {
    let body: ProductBody = json::read(body)?;
    check("Product", body.admin_graphql_api_id.as_deref())?;
    if body.variants.len() > PRODUCT_VARIANTS_MAX {
        return Err(format!("the product has more than {PRODUCT_VARIANTS_MAX} variants"));
    }
    let version = reported_at("updated_at", body.updated_at.as_deref())?;
    let (mut facts, mut items) = (Vec::new(), Vec::new());
    for variant in &body.variants {
        let sku = json::sku(variant.sku.as_ref().and_then(Option::as_deref))?;
        let item = variant.inventory_item_id.map(|item| gid("InventoryItem", item));
        for listing in [Some(gid("ProductVariant", variant.id)), item].into_iter().flatten() {
            facts.extend(sku.clone().map(|sku| Fact::Listed { listing, sku, version }));
        }
        items.extend(variant.listing(&body, sku));
    }
    let id = body.id.map(|id| gid("Product", id));
    let is_complete = items.len() >= body.variants.len().max(body.variant_gids.len()).max(1);
    if !items.is_empty() {
        let times =
            body.variants.iter().filter_map(|one| time::rfc3339(one.updated_at.as_ref()?).ok());
        let version = times.fold(version, u64::max);
        let product = Product { id: id.clone(), version, is_whole: is_complete, items };
        facts.push(Fact::Catalogue(CatalogueFact::Changed(product)));
    }
    if !is_complete {
        facts.extend(id.map(|id| Fact::Catalogue(CatalogueFact::Outdated { id })));
    }
    if facts.is_empty() {
        return Ok(ParseResult::Ignored("a product without ids and SKUs".into()));
    }
    Ok(ParseResult::Facts(facts))
}

impl VariantBody {
    /// The listing; `None` if the body lacks the id that a push needs.
    fn listing(&self, product: &ProductBody, sku: Option<String>) -> Option<CatalogueItem> {
        let picture = product.images.as_ref().map(|images| {
            let is_own = |image: &&Value| image.get("id").and_then(Value::as_u64) == self.image_id;
            let image = images.iter().find(is_own).or(images.first());
            image.and_then(|image| image.get("src")?.as_str()).unwrap_or_default()
        });
        let name = name(product.title.as_deref(), self.title.as_deref());
        let barcode = self.barcode.as_ref().map(|code| code.as_deref().unwrap_or_default());
        Some(CatalogueItem {
            spec: spec(self.inventory_item_id?, Some(self.id)),
            sku: self.sku.as_ref().map(|_| sku.unwrap_or_default()),
            description: description(name.as_deref(), barcode, picture),
            places: Vec::new(),
            quantity: self.inventory_quantity.filter(|units| json::level(*units).is_ok()),
            tracking: self.inventory_management.as_ref().map(|by| tracking(by.is_some())),
            sells_at_zero: self.inventory_policy.as_deref().map(sells_at_zero),
            is_draft: None,
            cost: None,
        })
    }
}

/// An inventory item. The body names neither its variant nor its product, so a new item is also fetched.
pub(super) fn item(body: &[u8], is_new: bool) -> Result<ParseResult, String> {
    #[derive(Deserialize)]
    #[expect(clippy::option_option, reason = "absent, null and present are three things")]
    struct Body {
        id: u64,
        admin_graphql_api_id: Option<String>,
        /// `null` if the item has no SKU. Other resources with an id and a time do not have this member at all.
        #[serde(default, deserialize_with = "json::present")]
        sku: Option<Option<String>>,
        tracked: Option<bool>,
        updated_at: Option<String>,
    }
    let body: Body = json::read(body)?;
    check("InventoryItem", body.admin_graphql_api_id.as_deref())?;
    let sku = json::sku(body.sku.ok_or("the body names no SKU, not even none")?.as_deref())?;
    let version = reported_at("updated_at", body.updated_at.as_deref())?;
    let id = gid("InventoryItem", body.id);
    let listed = sku.clone().map(|sku| Fact::Listed { listing: id.clone(), sku, version });
    let items = vec![CatalogueItem {
        spec: spec(body.id, None),
        sku: Some(sku.unwrap_or_default()),
        tracking: body.tracked.map(tracking),
        ..CatalogueItem::default()
    }];
    let changed = CatalogueFact::Changed(Product { version, items, ..Product::default() });
    let news = [changed].into_iter().chain(is_new.then_some(CatalogueFact::Outdated { id }));
    Ok(ParseResult::Facts(listed.into_iter().chain(news.map(Fact::Catalogue)).collect()))
}

/// A deleted object of this kind. The topic is not signed, so the body of an object that exists is refused.
pub(super) fn deleted(kind: &str, body: &[u8]) -> Result<ParseResult, String> {
    #[derive(Deserialize)]
    struct Body {
        id: u64,
        admin_graphql_api_id: Option<String>,
    }
    let body: Value = json::read(body)?;
    let Body { id, admin_graphql_api_id } = json::shaped(&body)?;
    check(kind, admin_graphql_api_id.as_deref())?;
    if ["created_at", "updated_at", "variants", "sku", "name"]
        .iter()
        .any(|field| body.get(field).is_some())
    {
        return Err("the body does not belong to the topic".into());
    }
    Ok(ParseResult::Facts(vec![Fact::Catalogue(CatalogueFact::Deleted { id: gid(kind, id) })]))
}

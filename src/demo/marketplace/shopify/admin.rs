//! The Admin API. It parses one call, charges its cost, carries it out, and returns the selected fields.

use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::{
    access::AppAccess,
    bucket::CostBucket,
    bulk::BulkOperation,
    graphql::{self, Field, Operation},
    inventory::{self, AnsweredMutations},
    locations::fulfillment_orders,
    orders,
    payload::{gid, level_gid, parse_gid},
    products,
    schema::{self, FieldType},
    select::{Selected, select},
    stock::StoreStock,
    webhooks,
};
use crate::{clock::Millis, options::Costs, shop::ShopOptions};

/// The state of the API between calls.
pub(crate) struct ShopifyDesk {
    pub(super) access: AppAccess,
    name: String,
    costs: Costs,
    bucket: CostBucket,
    keys: AnsweredMutations,
    pub(super) bulk: BulkOperation,
    /// The time that a bulk operation takes.
    bulk_ms: Millis,
}

#[derive(Deserialize)]
struct GraphqlCall {
    query: String,
    #[serde(default)]
    variables: Option<Map<String, Value>>,
}

impl ShopifyDesk {
    pub(crate) fn new(options: &ShopOptions) -> Self {
        let (access, costs) = (AppAccess::new(options), options.costs.clone());
        let bucket = CostBucket::full(&costs);
        let bulk_ms = Millis::try_from(options.feed_after.as_millis()).unwrap_or(Millis::MAX);
        Self {
            access,
            name: options.name.clone(),
            costs,
            bucket,
            keys: AnsweredMutations::default(),
            bulk: BulkOperation::default(),
            bulk_ms,
        }
    }

    /// Answers one call. `None` if the body is not a call.
    pub(crate) fn answer(
        &mut self,
        body: &[u8],
        stock: &mut StoreStock<'_>,
        now: Millis,
    ) -> Option<Value> {
        let call: GraphqlCall = serde_json::from_slice(body).ok()?;
        let variables = call.variables.unwrap_or_default();
        let operation = match graphql::parse(&call.query, &variables) {
            Ok(operation) => operation,
            Err(message) => return Some(json!({"errors": [{"message": message}]})),
        };
        if let Err(error) = schema::validate(&operation) {
            return Some(json!({"errors": [error]}));
        }
        if let Some(error) = self.access.denied(&operation.fields) {
            return Some(json!({"data": null, "errors": [error]}));
        }
        let cost = self.cost(&operation);
        if cost > self.costs.call_max {
            let message =
                format!("Query cost is {cost}, above the limit of {}", self.costs.call_max);
            return Some(self.refuse("MAX_COST_EXCEEDED", &message, cost));
        }
        if !self.bucket.take(&self.costs, cost, now) {
            stock.book.push_log.counts.throttled += 1;
            return Some(self.refuse("THROTTLED", "Throttled", cost));
        }
        let mut data = Map::new();
        let mut errors = Vec::new();
        let mut spent = 0_u32;
        for field in &operation.fields {
            match self.resolve(&operation, field, stock, now) {
                Ok((value, cost)) => {
                    data.insert(field.key.clone(), value);
                    spent = spent.saturating_add(cost);
                }
                Err(error) => errors.push(error),
            }
        }
        if errors.is_empty() {
            // Missing records cost nothing.
            self.bucket.put_back(&self.costs, cost.saturating_sub(spent));
            let extensions = self.bucket.extensions(&self.costs, cost, Some(spent));
            return Some(json!({"data": data, "extensions": extensions}));
        }
        let extensions = self.bucket.extensions(&self.costs, cost, Some(cost));
        Some(json!({"data": null, "errors": errors, "extensions": extensions}))
    }

    fn refuse(&self, code: &str, message: &str, cost: u32) -> Value {
        json!({
            "errors": [{"message": message, "extensions": {"code": code}}],
            "extensions": self.bucket.extensions(&self.costs, cost, None),
        })
    }

    /// The highest possible cost of a call. Calls about inventory have fixed costs.
    fn cost(&self, operation: &Operation) -> u32 {
        let root = schema::root(operation);
        let costs = operation.fields.iter().map(|field| {
            self.flat(field).unwrap_or_else(|| {
                let cost = root.field(&field.name).map_or(0, |(kind, _)| schema::cost(kind, field));
                u32::try_from(cost).unwrap_or(u32::MAX)
            })
        });
        costs.fold(0, u32::saturating_add)
    }

    fn flat(&self, field: &Field) -> Option<u32> {
        match field.name.as_str() {
            "nodes" => {
                let ids = field.arguments.get("ids").and_then(Value::as_array).map_or(1, Vec::len);
                let ids = u32::try_from(ids).unwrap_or(u32::MAX);
                Some(self.costs.item_read.saturating_mul(ids))
            }
            "inventoryItem" if !has_variants(field) => Some(self.costs.item_read),
            "inventorySetQuantities"
            | "bulkOperationRunQuery"
            | "webhookSubscriptionCreate"
            | "webhookSubscriptionDelete" => Some(self.costs.mutation),
            _ => None,
        }
    }

    /// The value of one field of the operation, and its cost.
    fn resolve(
        &mut self,
        operation: &Operation,
        field: &Field,
        stock: &mut StoreStock<'_>,
        now: Millis,
    ) -> Result<(Value, u32), Value> {
        let root = schema::root(operation);
        let Some((kind, arguments)) = root.field(&field.name) else {
            // `__typename`. The schema allows no other name here.
            return Ok((json!(root.name()), 0));
        };
        let (value, cost) = if field.name == "bulkOperationRunQuery" {
            select(&self.bulk.start(field, stock, now.saturating_add(self.bulk_ms)), kind, field)?
        } else if field.name == "bulkOperation" {
            select(&self.bulk.document(id_in(field), stock.origin, now), kind, field)?
        } else if field.name.starts_with("webhookSubscription") {
            select(&webhooks::resolve(field, stock.book, &self.access), kind, field)?
        } else if field.name == "shop" {
            select(
                &json!({"name": self.name, "myshopifyDomain": super::domain(&self.name)}),
                kind,
                field,
            )?
        } else if field.name == "currentAppInstallation" {
            let scopes: Value =
                self.access.scopes().map(|scope| json!({"handle": scope})).collect();
            select(&json!({"accessScopes": scopes}), kind, field)?
        } else if operation.mutation {
            let payload = inventory::set_quantities(field, stock, &mut self.keys, now)?;
            select(&payload, kind, field)?
        } else {
            stock.book.push_log.counts.reads += 1;
            // The first argument of each query is required. For `orders`, the schema checks that.
            let owed = arguments.split(',').next().filter(|name| *name != "first");
            let missing = owed.filter(|name| !field.arguments.contains_key(*name));
            if let Some(name) = missing {
                let message =
                    format!("Field '{}' is missing required arguments: {name}", field.name);
                return Err(schema::refusal("missingRequiredArguments", &message, field));
            }
            read(field, kind, stock)?
        };
        let spent = u32::try_from(cost).unwrap_or(u32::MAX);
        Ok((value, self.flat(field).unwrap_or(spent)))
    }
}

fn read(field: &Field, kind: FieldType, stock: &StoreStock<'_>) -> Selected {
    match field.name.as_str() {
        "order" => orders::order(field, kind, stock),
        "orders" => orders::orders(field, kind, stock),
        "refund" | "fulfillment" | "fulfillmentOrder" => orders::part(field, kind, stock),
        "locations" => select(&stock.locations.list(), kind, field),
        "productVariants" | "inventoryItems" => {
            select(&products::search(field, stock)?, kind, field)
        }
        "productVariant" => {
            select(products::by_id(id_in(field), stock).get(0).unwrap_or(&Value::Null), kind, field)
        }
        "product" | "inventoryItem" if has_variants(field) => {
            let variants = products::by_id(id_in(field), stock);
            let found = variants
                .get(0)
                .is_some()
                .then(|| json!({"id": id_in(field), "variants": variants}));
            select(&found.unwrap_or_default(), kind, field)
        }
        "inventoryItem" => {
            let id = field.arguments.get("id").unwrap_or(&Value::Null);
            select(&item_by_id(id, field, stock), kind, field)
        }
        _ => {
            let ids = field.arguments.get("ids").and_then(Value::as_array);
            let node =
                |id: &Value| order_by_id(id, stock).unwrap_or_else(|| item_by_id(id, field, stock));
            let nodes = ids.into_iter().flatten().map(node).collect();
            select(&nodes, kind, field)
        }
    }
}

fn id_in(field: &Field) -> &str {
    field.arguments.get("id").and_then(Value::as_str).unwrap_or_default()
}

fn has_variants(field: &Field) -> bool {
    field.fields.iter().any(|inner| inner.name == "variants")
}

/// The fulfillment orders of an order, if the id is that of an order.
fn order_by_id(id: &Value, stock: &StoreStock<'_>) -> Option<Value> {
    let order = stock.book.orders.get(&parse_gid("Order", id.as_str()?)?)?;
    Some(json!({"id": id, "fulfillmentOrders": fulfillment_orders(order, stock)}))
}

/// One inventory item, or null if the store has none with this id. Its level is that of the requested location, if the
/// item is stocked there.
fn item_by_id(id: &Value, field: &Field, stock: &StoreStock<'_>) -> Value {
    let id = id.as_str().and_then(|id| parse_gid("InventoryItem", id));
    let level = field.fields.iter().find(|inner| inner.name == "inventoryLevel");
    let location = level.and_then(|level| level.arguments.get("locationId")?.as_str());
    let location = location.and_then(|location| parse_gid("Location", location));
    let item = id.and_then(|id| {
        let there = location.and_then(|location| stock.locations.item_at(id, location));
        there.or_else(|| stock.locations.item_of(id))
    });
    item.map_or(Value::Null, |place| item_document(place, stock))
}

/// All fields of an inventory item.
pub(super) fn item_document(place: usize, stock: &StoreStock<'_>) -> Value {
    let Some(item) = stock.book.items.get(place) else { return Value::Null };
    let location = stock.locations.of(&item.sku);
    let quantities = ["available", "committed", "reserved", "on_hand"]
        .map(|name| json!({"name": name, "quantity": stock.quantity(place, name)}));
    json!({
        "id": gid("InventoryItem", item.listing),
        "sku": products::some(stock.book.sku_text(place)),
        "tracked": stock.book.product(place).map(|product| product.is_tracked),
        "inventoryLevel": {
            "id": level_gid(item.listing, location),
            "location": {"id": gid("Location", location)},
            "quantities": quantities,
        },
    })
}

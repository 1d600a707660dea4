//! The supported part of the Admin API's schema: fields, their arguments and their cost. Like the real API, the store
//! refuses unknown fields.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde_json::{Value, json};

use super::graphql::{Field, Operation};

/// Most elements of one page.
pub(super) const FIRST_MAX: u64 = 250;
/// The assumed length of a list without `first`, for its cost.
const LIST_USUAL: u64 = 10;

/// Types and their fields: `name(arguments):Type`. A field without a type is a scalar, `[Type]` is a list, and a
/// `TypeConnection` has pages.
const SCHEMA: [(&str, &str); 35] = [
    (
        "QueryRoot",
        "inventoryItem(id):InventoryItem nodes(ids):[Node] order(id):Order \
         orders(first,after,sortKey,reverse,query):OrderConnection \
         locations(first,after,includeInactive,includeLegacy):LocationConnection \
         product(id):Product productVariant(id):ProductVariant bulkOperation(id):BulkOperation \
         productVariants(first,after,query):ProductVariantConnection \
         inventoryItems(first,after,query):InventoryItemConnection \
         refund(id):Refund fulfillment(id):Fulfillment fulfillmentOrder(id):FulfillmentOrder \
         shop:Shop currentAppInstallation:AppInstallation \
         webhookSubscriptions(first,after,uri):WebhookSubscriptionConnection",
    ),
    (
        "Mutation",
        "inventorySetQuantities(input):InventorySetQuantitiesPayload \
         bulkOperationRunQuery(query,groupObjects):BulkOperationRunQueryPayload \
         webhookSubscriptionCreate(topic,webhookSubscription):WebhookSubscriptionPayload \
         webhookSubscriptionDelete(id):WebhookSubscriptionPayload",
    ),
    ("Shop", "name myshopifyDomain"),
    ("AppInstallation", "accessScopes:[AccessScope]"),
    ("AccessScope", "handle"),
    ("WebhookSubscription", "id topic uri"),
    ("WebhookSubscriptionPayload", "userErrors:[UserError]"),
    ("BulkOperationRunQueryPayload", "bulkOperation:BulkOperation userErrors:[UserError]"),
    ("BulkOperation", "id status errorCode url"),
    (
        "Product",
        "id title status publishedAt updatedAt featuredMedia:Media variants(first,after):ProductVariantConnection",
    ),
    ("Media", "id preview:MediaPreviewImage"),
    ("MediaPreviewImage", "image:Image"),
    ("Image", "url"),
    (
        "InventorySetQuantitiesPayload",
        "inventoryAdjustmentGroup:InventoryAdjustmentGroup userErrors:[UserError]",
    ),
    ("UserError", "code field message"),
    (
        "InventoryAdjustmentGroup",
        "id createdAt reason referenceDocumentUri changes:[InventoryChange]",
    ),
    (
        "InventoryChange",
        "name delta quantityAfterChange ledgerDocumentUri item:Reference location:Reference",
    ),
    ("Reference", "id"),
    ("Location", "id name isActive fulfillsOnlineOrders"),
    // An item or an order, with the fields that fragments select.
    (
        "Node",
        "id sku tracked inventoryLevel(locationId):InventoryLevel \
         fulfillmentOrders(first):FulfillmentOrderConnection",
    ),
    (
        "FulfillmentOrder",
        "id status assignedLocation:AssignedLocation \
         order:Reference lineItems(first,after):FulfillmentOrderLineItemConnection",
    ),
    ("AssignedLocation", "location:Reference"),
    ("FulfillmentOrderLineItem", "id totalQuantity remainingQuantity lineItem:Reference"),
    (
        "InventoryItem",
        "id sku tracked updatedAt unitCost:MoneyV2 inventoryLevel(locationId):InventoryLevel \
         inventoryLevels(first):InventoryLevelConnection variants(first):ProductVariantConnection",
    ),
    ("InventoryLevel", "id location:Reference quantities(names):[InventoryQuantity]"),
    ("InventoryQuantity", "name quantity"),
    ("MoneyV2", "amount"),
    ("Attribute", "key value"),
    (
        "Order",
        "id name createdAt processedAt updatedAt cancelledAt cancelReason closedAt confirmed edited \
         test currencyCode sourceName sourceIdentifier tags customAttributes:[Attribute] \
         displayFinancialStatus displayFulfillmentStatus \
         retailLocation:Reference lineItems(first,after):LineItemConnection \
         refunds(first):[Refund] fulfillmentOrders(first,after):FulfillmentOrderConnection \
         fulfillments(first):[Fulfillment]",
    ),
    (
        "LineItem",
        "id name title sku quantity currentQuantity unfulfilledQuantity isGiftCard requiresShipping \
         variant:ProductVariant",
    ),
    (
        "ProductVariant",
        "id sku barcode title updatedAt inventoryQuantity inventoryPolicy requiresComponents product:Product \
         sellableOnlineQuantity media(first):MediaConnection inventoryItem:InventoryItem",
    ),
    ("Refund", "id createdAt updatedAt note refundLineItems(first,after):RefundLineItemConnection"),
    ("RefundLineItem", "id quantity restockType restocked lineItem:LineItem location:Reference"),
    (
        "Fulfillment",
        "id name createdAt updatedAt status totalQuantity location:Reference \
         fulfillmentLineItems(first,after):FulfillmentLineItemConnection",
    ),
    ("FulfillmentLineItem", "id quantity lineItem:LineItem"),
];

/// The type and the arguments of each field, by its name.
type Fields = BTreeMap<&'static str, (FieldType, &'static str)>;

/// [`SCHEMA`], parsed once.
static FIELDS: LazyLock<BTreeMap<&str, Fields>> = LazyLock::new(|| {
    let parse = |field: &'static str| {
        let (field, kind) = match field.split_once(':') {
            Some((field, kind)) => (field, FieldType::read(kind)),
            None => (field, FieldType::Scalar),
        };
        let (name, arguments) = field.split_once('(').unwrap_or((field, ""));
        (name, (kind, arguments.trim_end_matches(')')))
    };
    SCHEMA.map(|(name, fields)| (name, fields.split_whitespace().map(parse).collect())).into()
});

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FieldType {
    Scalar,
    Object(&'static str),
    List(&'static str),
    /// Elements with cursors, in pages.
    Connection(&'static str),
    Edge(&'static str),
    PageInfo,
}

impl FieldType {
    fn read(text: &'static str) -> Self {
        let list = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
        match (list, text.strip_suffix("Connection")) {
            (Some(of), _) => Self::List(of),
            (None, Some(of)) => Self::Connection(of),
            (None, None) => Self::Object(text),
        }
    }

    /// The type of the field with this name, and its arguments.
    pub(super) fn field(self, name: &str) -> Option<(Self, &'static str)> {
        match (self, name) {
            (Self::Object(parent) | Self::List(parent), _) => {
                FIELDS.get(parent)?.get(name).copied()
            }
            (Self::Connection(element), "nodes") => Some((Self::List(element), "")),
            (Self::Connection(element), "edges") => Some((Self::Edge(element), "")),
            (Self::Connection(_), "pageInfo") => Some((Self::PageInfo, "")),
            (Self::Edge(element), "node") => Some((Self::Object(element), "")),
            (Self::Edge(_), "cursor")
            | (Self::PageInfo, "hasNextPage" | "hasPreviousPage" | "startCursor" | "endCursor") => {
                Some((Self::Scalar, ""))
            }
            _ => None,
        }
    }

    /// The name of the type, as in `__typename`.
    pub(super) fn name(self) -> String {
        match self {
            Self::Scalar => String::new(),
            Self::Object(of) | Self::List(of) => of.to_owned(),
            Self::Connection(of) => format!("{of}Connection"),
            Self::Edge(of) => format!("{of}Edge"),
            Self::PageInfo => "PageInfo".to_owned(),
        }
    }
}

/// The type of the operation's own fields.
pub(super) fn root(operation: &Operation) -> FieldType {
    FieldType::Object(if operation.mutation { "Mutation" } else { "QueryRoot" })
}

/// Refuses anything that the schema does not have. The error is an entry of the answer's `errors`.
pub(super) fn validate(operation: &Operation) -> Result<(), Value> {
    let root = root(operation);
    operation.fields.iter().try_for_each(|field| check(root, field))
}

fn check(parent: FieldType, field: &Field) -> Result<(), Value> {
    if field.name == "__typename" {
        return Ok(());
    }
    let Some((kind, arguments)) = parent.field(&field.name) else {
        return Err(undefined(&field.name, &parent.name()));
    };
    let known = |name: &String| arguments.split(',').any(|argument| argument == name);
    if let Some(name) = field.arguments.keys().find(|name| !known(name)) {
        let message = format!("Field '{}' doesn't accept argument '{name}'", field.name);
        return Err(refusal("argumentNotAccepted", &message, field));
    }
    if (kind == FieldType::Scalar) != field.fields.is_empty() {
        let message = format!(
            "Selections and type do not match (field '{}' returns '{}')",
            field.name,
            kind.name()
        );
        return Err(refusal("selectionMismatch", &message, field));
    }
    if let FieldType::Connection(_) = kind {
        match field.arguments.get("first").and_then(Value::as_u64) {
            None => {
                let message = "you must provide one of first or last";
                return Err(refusal("BAD_REQUEST", message, field));
            }
            Some(first) if first > FIRST_MAX => {
                let message = format!("first cannot exceed {FIRST_MAX}");
                return Err(refusal("BAD_REQUEST", &message, field));
            }
            Some(_) => {}
        }
    }
    field.fields.iter().try_for_each(|inner| check(kind, inner))
}

fn undefined(field: &str, kind: &str) -> Value {
    json!({
        "message": format!("Field '{field}' doesn't exist on type '{kind}'"),
        "extensions": {"code": "undefinedField", "typeName": kind, "fieldName": field},
    })
}

/// An entry of the answer's `errors` about one field.
pub(super) fn refusal(code: &str, message: &str, field: &Field) -> Value {
    json!({"message": message, "path": [field.key], "extensions": {"code": code}})
}

/// The number of elements that a field requests.
pub(super) fn size(field: &Field) -> u64 {
    field.arguments.get("first").and_then(Value::as_u64).unwrap_or(LIST_USUAL)
}

/// The cost of a list without its elements.
pub(super) fn list_cost(field: &Field) -> u64 {
    if field.arguments.contains_key("first") { 2 } else { 0 }
}

/// The highest cost of a field of this type. An object costs one point and a scalar nothing. A connection, and a list
/// with `first`, cost two points and their elements.
pub(super) fn cost(kind: FieldType, field: &Field) -> u64 {
    let below = |kind: FieldType, field: &Field| -> u64 {
        let costs = field.fields.iter().filter_map(|inner| {
            let (kind, _) = kind.field(&inner.name)?;
            Some(cost(kind, inner))
        });
        costs.fold(0, u64::saturating_add)
    };
    match kind {
        FieldType::Scalar | FieldType::PageInfo => 0,
        FieldType::Object(_) => below(kind, field).saturating_add(1),
        // A list without pagination costs as much as one object.
        FieldType::List(_) if list_cost(field) == 0 => below(kind, field).saturating_add(1),
        FieldType::List(_) => size(field)
            .saturating_mul(below(kind, field).saturating_add(1))
            .saturating_add(list_cost(field)),
        FieldType::Edge(_) => below(kind, field),
        FieldType::Connection(of) => {
            let element = field.fields.iter().map(|inner| match inner.name.as_str() {
                "nodes" => cost(FieldType::Object(of), inner),
                "edges" => cost(FieldType::Edge(of), inner),
                _ => 0,
            });
            let element = element.fold(0, u64::saturating_add);
            size(field).saturating_mul(element).saturating_add(2)
        }
    }
}

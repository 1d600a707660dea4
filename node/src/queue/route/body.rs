//! The bodies of messages that deliveries publish: JSON, described in `docs/use/messages.md`.

use serde_json::{Map, Value, json};
use state::command::{Delivery, Fact};
use state::limits::MESSAGE_BYTES_MAX;
use state::order::{LineImage, Removal, RemovalLine};

use super::{DraftMessage, MessageContent};
use base::clock::rfc3339;

/// Writes a message. If it does not fit, the payload is left out first, then the lines, and `truncated` says so.
pub(super) fn write(
    draft: &DraftMessage<'_>,
    delivery: &Delivery,
    payload: Option<&[u8]>,
    room: usize,
) -> Vec<u8> {
    let bound = MESSAGE_BYTES_MAX.min(room);
    let mut fields = Map::new();
    fields.insert("type".into(), draft.event.name().into());
    fields.insert("channel".into(), delivery.channel.as_str().into());
    fields.insert("topic".into(), delivery.topic.as_str().into());
    fields.insert("delivery".into(), delivery.id.as_str().into());
    fields.insert("received_at".into(), rfc3339(delivery.received_ms).into());
    let bare = fields.clone();
    fields.extend(about(&draft.about));
    if let Some(raw) = payload {
        let with = Map::from_iter([("payload".to_string(), parsed(raw))]);
        let whole = Value::Object(fields.clone().into_iter().chain(with).collect()).to_string();
        if whole.len() <= bound {
            return whole.into_bytes();
        }
        fields.insert("truncated".into(), true.into());
    }
    let facts = Value::Object(fields).to_string();
    if facts.len() <= bound {
        return facts.into_bytes();
    }
    let mut least = bare;
    if let MessageContent::Order(order, _) | MessageContent::Refund(order, _) = draft.about {
        least.insert("order".into(), order.into());
    }
    least.insert("truncated".into(), true.into());
    Value::Object(least).to_string().into_bytes()
}

fn about(about: &MessageContent<'_>) -> Map<String, Value> {
    let value = match about {
        MessageContent::Order(order, lines) => {
            json!({ "order": order, "lines": lines.iter().map(|line| image(line)).collect::<Vec<_>>() })
        }
        MessageContent::Refund(order, lines) => {
            json!({ "order": order, "lines": lines.iter().map(|line| removed(line)).collect::<Vec<_>>() })
        }
        MessageContent::Shown(Fact::Shown { listing, sku, location, quantity, version }) => json!({
            "stock": { "sku": sku, "listing": listing, "location": location, "shown": quantity,
                "at": rfc3339(*version) },
        }),
        MessageContent::Moved(moved) => json!({
            "stock": { "sku": moved.sku, "listing": moved.listing, "location": moved.location,
                "to_location": moved.to_location, "movement": moved.id, "kind": moved.kind.name(),
                "quantity": moved.quantity, "reference": moved.reference,
                "at": rfc3339(moved.version) },
        }),
        MessageContent::Listed(listed) => {
            let each =
                listed.iter().map(|(listing, sku)| json!({ "listing": listing, "sku": sku }));
            json!({ "listings": each.collect::<Vec<_>>() })
        }
        MessageContent::Shown(_) | MessageContent::Nothing => json!({}),
    };
    match value {
        Value::Object(object) => object,
        _ => Map::new(),
    }
}

fn image(line: &LineImage) -> Value {
    json!({ "id": line.id, "sku": line.sku, "listing": line.listing, "quantity": line.quantity,
        "fulfilled": line.fulfilled, "returned": line.returned })
}

fn removed(line: &RemovalLine) -> Value {
    let restock = match line.removal {
        Removal::Cancelled => "cancelled",
        Removal::Returned => "returned",
        Removal::NoRestock => "none",
        Removal::Fulfilled => "fulfilled",
    };
    json!({ "id": line.id, "line": line.line, "sku": line.sku, "listing": line.listing,
        "quantity": line.quantity, "restock": restock })
}

/// A body as JSON if it is JSON, else as text.
fn parsed(raw: &[u8]) -> Value {
    channels::json::read(raw).unwrap_or_else(|_| String::from_utf8_lossy(raw).into())
}

/// Returns true if the body shows that an order without units is still open: at `WooCommerce` it may wait for its
/// payment, and Odoo may ship it from another location than the ledger's.
pub(super) fn is_alive(raw: &[u8]) -> bool {
    let order: Value = channels::json::read(raw).unwrap_or_default();
    let text = |at| order.pointer(at).and_then(Value::as_str);
    matches!(text("/status"), Some("pending" | "checkout-draft" | "auto-draft"))
        || text("/order/state").is_some_and(|state| state != "cancel")
}

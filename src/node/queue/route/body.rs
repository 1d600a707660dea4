//! The bodies of messages that deliveries publish: JSON, described in `docs/use/messages.md`.

use serde::Serialize;
use serde_json::Value;
use state::command::{Delivery, Fact};
use state::limits::MESSAGE_BYTES_MAX;
use state::order::{LineImage, Removal, RemovalLine};

use super::{DraftMessage, MessageContent, SkuLookup};
use runtime::clock::rfc3339;

/// Room for the body of an order of one line.
const TYPICAL_BYTES: usize = 384;

/// The body of a message. Here and below, the members are in alphabetical order.
#[derive(Serialize)]
struct Body<'a> {
    channel: &'a str,
    delivery: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    lines: Option<Vec<Line<'a>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    listings: Option<Vec<Listed<'a>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    order: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    payload: Option<Value>,
    received_at: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    stock: Option<StockEvent<'a>>,
    topic: &'a str,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    truncated: bool,
    r#type: &'static str,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Line<'a> {
    Ordered {
        fulfilled: i64,
        id: &'a str,
        #[serde(skip_serializing_if = "Option::is_none")]
        linked_sku: Option<String>,
        listing: Option<&'a str>,
        quantity: i64,
        returned: i64,
        sku: Option<&'a str>,
    },
    Removed {
        id: &'a str,
        line: &'a str,
        #[serde(skip_serializing_if = "Option::is_none")]
        linked_sku: Option<String>,
        listing: Option<&'a str>,
        quantity: i64,
        restock: &'static str,
        sku: Option<&'a str>,
    },
}

#[derive(Serialize)]
struct Listed<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    linked_sku: Option<String>,
    listing: &'a str,
    sku: &'a str,
}

#[derive(Serialize)]
#[serde(untagged)]
enum StockEvent<'a> {
    Shown {
        at: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        linked_sku: Option<String>,
        listing: &'a str,
        location: Option<&'a str>,
        shown: i64,
        sku: Option<&'a str>,
    },
    Moved {
        at: String,
        kind: &'static str,
        #[serde(skip_serializing_if = "Option::is_none")]
        linked_sku: Option<String>,
        listing: Option<&'a str>,
        location: Option<&'a str>,
        movement: &'a str,
        quantity: i64,
        reference: Option<&'a str>,
        sku: Option<&'a str>,
        to_location: Option<&'a str>,
    },
}

/// The links of one channel.
struct Links<'a> {
    channel: &'a str,
    lookup: &'a SkuLookup,
}

impl Links<'_> {
    fn sku(&self, listing: Option<&str>, own_sku: Option<&str>) -> Option<String> {
        (self.lookup)(self.channel, listing, own_sku)
    }
}

/// Writes a message. If it does not fit, the payload is left out first, then the lines, and `truncated` says so.
pub(super) fn write(
    draft: &DraftMessage<'_>,
    delivery: &Delivery,
    payload: Option<&[u8]>,
    room: usize,
    lookup: &SkuLookup,
) -> Vec<u8> {
    let bound = MESSAGE_BYTES_MAX.min(room);
    let mut body = Body {
        channel: &delivery.channel,
        delivery: &delivery.id,
        lines: None,
        listings: None,
        order: None,
        payload: payload.map(parsed),
        received_at: rfc3339(delivery.received_ms),
        stock: None,
        topic: &delivery.topic,
        truncated: false,
        r#type: draft.event.name(),
    };
    body.fill(&draft.about, &Links { channel: &delivery.channel, lookup });
    let mut bytes = body.to_bytes();
    if bytes.len() > bound && body.payload.take().is_some() {
        body.truncated = true;
        bytes = body.to_bytes();
    }
    if bytes.len() <= bound {
        return bytes;
    }
    Body { lines: None, listings: None, stock: None, truncated: true, ..body }.to_bytes()
}

impl<'a> Body<'a> {
    fn fill(&mut self, about: &'a MessageContent<'a>, channel_links: &Links<'_>) {
        match about {
            MessageContent::Order(order, lines) => {
                self.order = Some(order);
                self.lines = Some(lines.iter().map(|line| ordered(line, channel_links)).collect());
            }
            MessageContent::Refund(order, lines) => {
                self.order = Some(order);
                self.lines = Some(lines.iter().map(|line| removed(line, channel_links)).collect());
            }
            MessageContent::Shown(Fact::Shown { listing, sku, location, quantity, version }) => {
                self.stock = Some(StockEvent::Shown {
                    at: rfc3339(*version),
                    linked_sku: channel_links.sku(Some(listing.as_str()), sku.as_deref()),
                    listing,
                    location: location.as_deref(),
                    shown: *quantity,
                    sku: sku.as_deref(),
                });
            }
            MessageContent::Moved(moved) => {
                self.stock = Some(StockEvent::Moved {
                    at: rfc3339(moved.version),
                    kind: moved.kind.name(),
                    linked_sku: channel_links.sku(moved.listing.as_deref(), moved.sku.as_deref()),
                    listing: moved.listing.as_deref(),
                    location: moved.location.as_deref(),
                    movement: &moved.id,
                    quantity: moved.quantity,
                    reference: moved.reference.as_deref(),
                    sku: moved.sku.as_deref(),
                    to_location: moved.to_location.as_deref(),
                });
            }
            MessageContent::Listed(listed) => {
                let each = listed.iter().map(|&(listing, sku)| Listed {
                    linked_sku: channel_links.sku(Some(listing), Some(sku)),
                    listing,
                    sku,
                });
                self.listings = Some(each.collect());
            }
            MessageContent::Shown(_) | MessageContent::Nothing => {}
        }
    }

    fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(TYPICAL_BYTES);
        // Texts and numbers can always be written to memory.
        let _ = serde_json::to_writer(&mut bytes, self);
        bytes
    }
}

fn ordered<'a>(line: &'a LineImage, channel_links: &Links<'_>) -> Line<'a> {
    Line::Ordered {
        fulfilled: line.fulfilled,
        id: &line.id,
        linked_sku: channel_links.sku(line.listing.as_deref(), line.sku.as_deref()),
        listing: line.listing.as_deref(),
        quantity: line.quantity,
        returned: line.returned,
        sku: line.sku.as_deref(),
    }
}

fn removed<'a>(line: &'a RemovalLine, channel_links: &Links<'_>) -> Line<'a> {
    let restock = match line.removal {
        Removal::Cancelled => "cancelled",
        Removal::Returned => "returned",
        Removal::NoRestock => "none",
        Removal::Fulfilled => "fulfilled",
    };
    Line::Removed {
        id: &line.id,
        line: &line.line,
        linked_sku: channel_links.sku(line.listing.as_deref(), line.sku.as_deref()),
        listing: line.listing.as_deref(),
        quantity: line.quantity,
        restock,
        sku: line.sku.as_deref(),
    }
}

/// A body as JSON if it is JSON, else as text.
fn parsed(raw: &[u8]) -> Value {
    parsing::json::read(raw).unwrap_or_else(|_| String::from_utf8_lossy(raw).into())
}

/// Returns true if the body shows that an order without units is still open: at `WooCommerce` it may wait for its
/// payment, and Odoo may ship it from another location than the ledger's.
pub(super) fn is_alive(raw: &[u8]) -> bool {
    let order: Value = parsing::json::read(raw).unwrap_or_default();
    let text = |at| order.pointer(at).and_then(Value::as_str);
    matches!(text("/status"), Some("pending" | "checkout-draft" | "auto-draft"))
        || text("/order/state").is_some_and(|state| state != "cancel")
}

//! The body that each kind of channel sends for a sale, as text. So a test can insert values that no library writes.

use runtime::clock;

use super::senders::{Sender, named};

/// One line of an order, with its values as JSON text.
#[derive(Clone, Debug)]
pub struct Line {
    /// The line has no id if this is `None`.
    pub id: Option<String>,
    /// The SKU, with its quotes.
    pub sku: String,
    /// The quantity, which need not be a number.
    pub quantity: String,
}

impl Line {
    /// A line with an id and an ordinary SKU.
    pub fn new(id: u64, sku: &str, quantity: &str) -> Self {
        Self { id: Some(id.to_string()), sku: format!("\"{sku}\""), quantity: quantity.into() }
    }
}

/// The webhook with which a kind of channel reports a sale.
#[derive(Clone, Copy, Debug)]
pub struct Carrier {
    /// The name of its sender.
    pub sender: &'static str,
    /// The header with the topic, and its value.
    pub topic: Option<(&'static str, &'static str)>,
    /// The header with the delivery's id.
    pub id_header: Option<&'static str>,
    /// True if an order can have several lines with their SKUs.
    pub lines: bool,
    /// True if the webhook contains quantities.
    pub counts: bool,
    /// The text of a line, with places for the values of a test.
    line: &'static str,
    /// The text of a line's id, or of the id that is there instead.
    line_id: &'static str,
    order: &'static str,
}

const BARE: Carrier = Carrier {
    sender: "",
    topic: None,
    id_header: None,
    lines: true,
    counts: true,
    line: r#"{<line_id>"sku":<sku>,"quantity":<quantity>}"#,
    line_id: r#""id":<id>,"#,
    order: "",
};

/// One carrier for each kind. Amazon's deliveries come through its queue.
pub const CARRIERS: [Carrier; 7] = [
    Carrier {
        sender: "north",
        topic: Some(("x-shopify-topic", "orders/create")),
        id_header: Some("x-shopify-webhook-id"),
        order: r#"{"id":<order>,"updated_at":"<now>","line_items":[<lines>]}"#,
        ..BARE
    },
    Carrier {
        sender: "woo",
        topic: Some(("x-wc-webhook-topic", "order.created")),
        order: r#"{"id":<order>,"status":"processing","date_modified_gmt":"<naive>",
            "line_items":[<lines>]}"#,
        ..BARE
    },
    Carrier {
        sender: "amazon",
        line: r#"{<line_id>"SellerSKU":<sku>,"Quantity":<quantity>}"#,
        line_id: r#""OrderItemId":<id>,"#,
        order: r#"{"NotificationType":"ORDER_CHANGE","EventTime":"<now>",
            "NotificationMetadata":{"NotificationId":"<delivery>"},
            "Payload":{"OrderChangeNotification":{"AmazonOrderId":"<order>",
            "Summary":{"OrderStatus":"Unshipped","OrderItems":[<lines>]}}}}"#,
        ..BARE
    },
    Carrier {
        sender: "ebay",
        lines: false,
        counts: false,
        line: "<line_id>",
        line_id: r#""orderId":"<order>""#,
        order: r#"{"metadata":{"topic":"ORDER_CONFIRMATION"},"notification":
            {"notificationId":"<delivery>","eventDate":"<now>","data":{<lines>}}}"#,
        ..BARE
    },
    Carrier {
        sender: "walmart",
        line: r#"{<line_id>"sku":<sku>,"quantity":{"measurementValue":<quantity>},"status":"CREATED"}"#,
        line_id: r#""lineNumber":<id>,"#,
        order: r#"{"source":{"eventType":"PO_CREATED","eventTime":"<now>","eventId":"<delivery>"},
            "payload":{"purchaseOrderId":"<order>","orderLines":[<lines>]}}"#,
        ..BARE
    },
    Carrier {
        sender: "odoo",
        lines: false,
        line: r#"<line_id>"quantity":<quantity>,"product_uom_qty":<quantity>,"product_qty":<quantity>,"#,
        line_id: r#""_id":<order>,"#,
        order: r#"{<lines>"_model":"stock.move","state":"done","product_id":33,"location_id":8,
            "location_dest_id":5,"sale_line_id":1,"date":"<naive>"}"#,
        ..BARE
    },
    Carrier {
        sender: "wms",
        id_header: Some("webhook-id"),
        order: r#"{"type":"order.created","timestamp":"<now>",
            "data":{"order":"<order>","lines":[<lines>]}}"#,
        ..BARE
    },
];

impl Carrier {
    /// The sender that signs it.
    pub fn sender(&self) -> Sender {
        named(self.sender)
    }

    /// The body of an order with these lines. Only one line is allowed if the kind does not support several.
    /// `delivery` is the delivery's id, for kinds that send it in the body.
    pub fn body(&self, delivery: &str, order: u64, lines: &[Line]) -> String {
        let now = clock::rfc3339(clock::now_ms());
        let line = |line: &Line| {
            let id = line.id.as_ref().map(|id| self.line_id.replace("<id>", id));
            let filled = self.line.replace("<line_id>", &id.unwrap_or_default());
            filled.replace("<quantity>", &line.quantity).replace("<sku>", &line.sku)
        };
        let lines: Vec<String> = lines.iter().map(line).collect();
        self.order
            .replace("<naive>", now.get(..19).unwrap_or_default())
            .replace("<now>", &now)
            .replace("<delivery>", delivery)
            .replace("<lines>", &lines.join(","))
            .replace("<order>", &order.to_string())
    }

    /// The headers of a delivery with this id.
    pub fn headers<'a>(&self, delivery: &'a str) -> Vec<(&'static str, &'a str)> {
        let topic = self.topic.into_iter();
        topic.chain(self.id_header.map(|name| (name, delivery))).collect()
    }
}

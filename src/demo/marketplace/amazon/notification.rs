//! Notifications and their envelopes in Amazon's shapes.
//!
//! Sources: the JSON schemas of `ORDER_CHANGE` 1.0, `LISTINGS_ITEM_MFN_QUANTITY_CHANGE` 1.0 and
//! `FEED_PROCESSING_FINISHED` 2020-09-04 in Amazon's published models.

use serde_json::{Value, json};

use super::{options::AmazonOptions, order_id};
use crate::{
    clock::{self, Millis},
    random::Random,
    shop::{
        book::{ShopChange, ShopOrder, ShopOrderLine, ShopOrderStatus},
        dialect::WebhookDraft,
        places::split,
        seller_skus::SkuStatus,
    },
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotificationKind {
    /// A change of an order, or of one item in it.
    OrderChange,
    /// The quantity that a listing shows. Updates by the seller are reported as well.
    QuantityChange,
    /// A feed was processed.
    FeedFinished,
    /// A listing was made or deleted, or its status changed.
    StatusChange,
}

impl NotificationKind {
    /// Amazon's name of the kind.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OrderChange => "ORDER_CHANGE",
            Self::QuantityChange => "LISTINGS_ITEM_MFN_QUANTITY_CHANGE",
            Self::FeedFinished => "FEED_PROCESSING_FINISHED",
            Self::StatusChange => "LISTINGS_ITEM_STATUS_CHANGE",
        }
    }
}

/// The status of an order in the spelling of notifications.
pub(super) fn status(order: &ShopOrder) -> &'static str {
    let shipped = order.lines.iter().any(|line| line.fulfilled > 0);
    match order.status {
        ShopOrderStatus::Cancelled => "Canceled",
        ShopOrderStatus::Shipped => "Shipped",
        ShopOrderStatus::Open if shipped => "PartiallyShipped",
        ShopOrderStatus::Open if order.paid => "Unshipped",
        ShopOrderStatus::Open => "Pending",
    }
}

/// The payload of an `ORDER_CHANGE`, with all lines of the order or with a single item.
pub(super) fn order_change(
    options: &AmazonOptions,
    order: &ShopOrder,
    change: ShopChange,
    line: Option<usize>,
) -> Value {
    let (kind, reason) = match change {
        ShopChange::CancelRequested { .. } => ("BuyerRequestedChange", "Buyer Requested Cancel"),
        _ => ("OrderStatusChange", "Order Status Change"),
    };
    let level = if line.is_some() { "OrderItemLevel" } else { "OrderLevel" };
    json!({"OrderChangeNotification": {
        "NotificationLevel": level,
        "SellerId": options.seller_id,
        "AmazonOrderId": order_id(order.id),
        "OrderChangeType": kind,
        "OrderChangeTrigger": {
            "TimeOfOrderChange": clock::utc_time(order.modified_ms),
            "ChangeReason": reason,
        },
        "Summary": summary(options, order, line),
    }})
}

fn summary(options: &AmazonOptions, order: &ShopOrder, line: Option<usize>) -> Value {
    let shipped: i64 = order.lines.iter().map(|line| line.fulfilled).sum();
    let unshipped: i64 = order.lines.iter().map(ShopOrderLine::unshipped).sum();
    let lines = order.lines.iter().enumerate();
    let lines = lines.filter(|(index, _)| line.is_none_or(|line| line == *index));
    let items = lines.map(|(_, line)| {
        let mut item = json!({
            "OrderItemId": line.id.to_string(),
            "SellerSKU": line.sku_text,
            "SupplySourceId": split(&line.sku).1,
            "Quantity": line.ordered,
            "QuantityShipped": line.fulfilled,
        });
        if let (Some(item), true) = (item.as_object_mut(), order.cancel_requested) {
            item.insert("IsBuyerRequestedCancel".to_owned(), true.into());
        }
        item
    });
    json!({
        "MarketplaceId": options.marketplace_id,
        "OrderStatus": status(order),
        "PurchaseDate": clock::utc_time(order.created_ms),
        "DestinationPostalCode": null,
        "FulfillmentType": if order.by_marketplace { "AFN" } else { "MFN" },
        "OrderType": "StandardOrder",
        "NumberOfItemsShipped": shipped,
        "NumberOfItemsUnshipped": unshipped,
        "OrderItems": items.collect::<Vec<_>>(),
    })
}

/// The payload of a `FEED_PROCESSING_FINISHED`. Only this kind is in camel case.
pub(super) fn feed_finished(options: &AmazonOptions, feed_id: &str, status: &str) -> Value {
    let seller = &options.seller_id;
    let mut finished = json!({
        "sellerId": seller,
        "accountId": format!("amzn1.merchant.o.{seller}"),
        "feedId": feed_id,
        "feedType": "JSON_LISTINGS_FEED",
        "processingStatus": status,
    });
    // A feed that was cancelled or failed may have no report.
    if let (Some(finished), "DONE") = (finished.as_object_mut(), status) {
        let document = format!("amzn1.tortuga.4.na.{feed_id}");
        finished.insert("resultFeedDocumentId".to_owned(), document.into());
    }
    json!({"feedProcessingFinishedNotification": finished})
}

/// The payload of a `LISTINGS_ITEM_STATUS_CHANGE`.
pub(super) fn status_change(options: &AmazonOptions, changed: &SkuStatus) -> Value {
    let status: &[&str] =
        if changed.is_listed { &["BUYABLE", "DISCOVERABLE"] } else { &["DELETED"] };
    json!({"SellerId": options.seller_id, "MarketplaceId": options.marketplace_id,
        "Sku": changed.sku, "Status": status})
}

/// The application and the subscription that notifications are sent for.
pub(super) struct NotificationWriter<'a> {
    pub(super) options: &'a AmazonOptions,
    pub(super) id: &'a str,
    pub(super) published_ms: Millis,
}

impl NotificationWriter<'_> {
    /// A notification in its envelope, if its kind has one.
    pub(super) fn write(&self, notice: &WebhookDraft, random: &mut Random) -> Value {
        let (at, payload) = (notice.at_ms, &notice.data);
        let bridged = [NotificationKind::QuantityChange, NotificationKind::StatusChange];
        match bridged.into_iter().find(|kind| kind.as_str() == notice.topic) {
            Some(kind) => self.event_bridge(kind, &random.uuid(), &self.pascal(kind, at, payload)),
            None if notice.topic == NotificationKind::FeedFinished.as_str() => {
                self.camel(at, payload)
            }
            None => self.pascal(NotificationKind::OrderChange, at, payload),
        }
    }

    fn camel(&self, at: Millis, payload: &Value) -> Value {
        json!({
            "notificationVersion": "2020-09-04",
            "notificationType": NotificationKind::FeedFinished.as_str(),
            "payloadVersion": "2020-09-04",
            "eventTime": clock::utc_time(at),
            "payload": payload,
            "notificationMetadata": {
                "applicationId": self.options.application_id,
                "subscriptionId": subscription(NotificationKind::FeedFinished),
                "publishTime": clock::utc_time(self.published_ms),
                "notificationId": self.id,
            },
        })
    }

    fn pascal(&self, kind: NotificationKind, at: Millis, payload: &Value) -> Value {
        json!({
            "NotificationVersion": "1.0",
            "NotificationType": kind.as_str(),
            "PayloadVersion": "1.0",
            "EventTime": clock::utc_time(at),
            "Payload": payload,
            "NotificationMetadata": {
                "ApplicationId": self.options.application_id,
                "SubscriptionId": subscription(kind),
                "PublishTime": clock::utc_time(self.published_ms),
                "NotificationId": self.id,
            },
        })
    }

    /// The envelope of `EventBridge`. Some kinds only come by it.
    fn event_bridge(&self, kind: NotificationKind, event_id: &str, detail: &Value) -> Value {
        let account = "123456789012";
        let application = &self.options.application_id;
        json!({
            "version": "0",
            "id": event_id,
            "detail-type": kind.as_str(),
            "source": format!("aws.partner/sellingpartnerapi.amazon.com/{account}/{application}"),
            "account": account,
            "time": clock::utc_seconds(self.published_ms),
            "region": "us-east-1",
            "resources": [],
            "detail": detail,
        })
    }
}

fn subscription(kind: NotificationKind) -> &'static str {
    match kind {
        NotificationKind::OrderChange => "5b7c1b1e-6d0a-4b7e-9f9b-000000000001",
        NotificationKind::QuantityChange => "5b7c1b1e-6d0a-4b7e-9f9b-000000000002",
        NotificationKind::FeedFinished => "5b7c1b1e-6d0a-4b7e-9f9b-000000000003",
        NotificationKind::StatusChange => "5b7c1b1e-6d0a-4b7e-9f9b-000000000004",
    }
}

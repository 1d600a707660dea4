//! Notices as JSON, for the API and for messages.

use serde::Serialize;
use state::command::reply::StoredContent;
use state::notices::{self, NoticeEvent};
use utoipa::ToSchema;

use runtime::clock::rfc3339;

/// An event that an operator should know, such as a shortage that begins or ends.
#[derive(Serialize, ToSchema)]
pub struct OperatorNotice {
    /// Its position in the log. The newest notice has the greatest id.
    id: String,
    time: String,
    /// `shortfall`: more was sold from a location than is there. `covered`: that shortfall has ended. `low`: the
    /// available units of all locations fell to the SKU's `low_at`. `drift`: a channel showed a quantity that nothing
    /// explains. `large_change`: a large change was made. `feed`: a feed's file is held, or cannot be had. `twin`: the SKU
    /// differs from another only by spaces around it. `relabelled`: a listing of the SKU got the text or the barcode
    /// of another SKU. `connection`: a channel's webhooks were made anew or cannot be made, or its credential ends.
    /// `recount`: the ledger cannot tell whether a count includes a late movement.
    event: &'static str,
    /// Empty for a large change, a feed and a connection.
    sku: String,
    /// For a shortfall, its end and a recount: the location.
    location: Option<String>,
    /// For a drift, a relabelled listing and a connection: the channel.
    #[serde(skip_serializing_if = "Option::is_none")]
    channel: Option<String>,
    /// For a shortfall: the units that were missing when it began. For a drift: how many units too many the channel
    /// showed; below zero, too few.
    units: Option<i64>,
    /// For low stock: the units available, over all locations.
    available: Option<i64>,
    /// For low stock: the quantity at which the SKU counts as low.
    low_at: Option<i64>,
    /// For a large change: its id.
    #[serde(skip_serializing_if = "Option::is_none")]
    change: Option<u64>,
    /// For a feed: its name.
    #[serde(skip_serializing_if = "Option::is_none")]
    feed: Option<String>,
    /// For a large change, a feed, a twin, a relabelled listing and a connection: the cause and the cure.
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<String>,
}

impl OperatorNotice {
    /// The fields that all events have.
    fn bare(id: String, notice: &notices::Notice) -> Self {
        let (time, sku) = (rfc3339(notice.time), notice.sku.clone());
        Self {
            id,
            time,
            event: "covered",
            sku,
            location: None,
            channel: None,
            units: None,
            available: None,
            low_at: None,
            change: None,
            feed: None,
            detail: None,
        }
    }

    #[must_use]
    pub fn new(id: String, notice: &notices::Notice) -> Self {
        let empty = Self::bare(id, notice);
        match &notice.event {
            NoticeEvent::Covered { location } => Self { location: Some(location.clone()), ..empty },
            NoticeEvent::Shortfall { location, units } => Self {
                event: "shortfall",
                location: Some(location.clone()),
                units: Some(*units),
                ..empty
            },
            NoticeEvent::Drift { channel, units } => Self {
                event: "drift",
                channel: Some(channel.clone()),
                units: Some(*units),
                ..empty
            },
            NoticeEvent::Low { available, low_at } => {
                Self { event: "low", available: Some(*available), low_at: Some(*low_at), ..empty }
            }
            NoticeEvent::LargeChange { change, reason } => Self {
                event: "large_change",
                change: Some(*change),
                detail: Some(format!("{reason}. `stockraft change undo {change}` undoes it")),
                ..empty
            },
            NoticeEvent::Feed { feed, reason } => Self {
                event: "feed",
                feed: Some(feed.clone()),
                detail: Some(format!("{reason}. `stockraft feed show {feed}` says more")),
                ..empty
            },
            NoticeEvent::Relabelled { channel, listing, other, is_moved } => {
                let (outcome, sku) = if *is_moved {
                    ("is linked to that SKU now", &notice.sku)
                } else {
                    ("stays linked to this one, because that SKU has a listing there", other)
                };
                let detail = format!(
                    "listing {listing} got the SKU or barcode of {other:?}, and {outcome}. If that is wrong: \
                     `stockraft channel link {channel} {listing}={sku}`"
                );
                Self {
                    event: "relabelled",
                    channel: Some(channel.clone()),
                    detail: Some(detail),
                    ..empty
                }
            }
            NoticeEvent::Connection { channel, reason } => Self {
                event: "connection",
                channel: Some(channel.clone()),
                detail: Some(reason.clone()),
                ..empty
            },
            NoticeEvent::Recount { location } => Self {
                event: "recount",
                location: Some(location.clone()),
                detail: Some(
                    "an order was cancelled as out of stock, or an event could not be recorded exactly: count it".into(),
                ),
                ..empty
            },
            NoticeEvent::Twin(other) => {
                let detail = format!(
                    "{other:?} is the same name: merge this SKU into it with `stockraft sku merge`"
                );
                Self { event: "twin", detail: Some(detail), ..empty }
            }
        }
    }
}

/// The body of a message by its log index and number: as it was published or, for those of the ledger, as JSON. `None` if the
/// record is no message.
#[must_use]
pub fn body_of(content: StoredContent, (index, n): (u64, u32)) -> Option<Vec<u8>> {
    match content {
        StoredContent::Message { body, .. } => Some(body),
        StoredContent::Notice(notice) => {
            serde_json::to_vec(&OperatorNotice::new(format!("{index}.{n}"), &notice)).ok()
        }
        StoredContent::Ledger(message) => super::changes::render(*message, index).ok(),
        StoredContent::Body(_) | StoredContent::Facts(_) => None,
    }
}

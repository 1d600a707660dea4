//! Parses an adapter's answer to `changes.list`: the deliveries that it would send by webhook, in pages.

use parsing::json::{self, Scalar};
use parsing::poll::{PolledRecord, RecordsPage};
use serde::Deserialize;
use serde_json::Value;

use super::{Envelope, SenderSettings};

/// The topics of known deliveries, which are the same as for webhooks.
const TOPICS: [&str; 10] = [
    "order.created",
    "order.updated",
    "order.cancelled",
    "order.refunded",
    "order.fulfilled",
    "stock.moved",
    "stock.changed",
    "listing.changed",
    "product.changed",
    "product.deleted",
];
/// The topic of deliveries of unknown types.
const OTHER: &str = "poll/delivery";

/// Parses one page: `{"deliveries": […], "next": …}`. Its newest change is the latest `timestamp`, even if that
/// delivery cannot be understood.
///
/// The error says why the answer is not a page.
pub fn deliveries(body: &[u8], settings: &SenderSettings) -> Result<RecordsPage, String> {
    #[derive(Deserialize)]
    struct Answer {
        deliveries: Vec<Value>,
        next: Option<Scalar>,
    }
    let Answer { deliveries, next } = json::read(body)?;
    let next = next.filter(|next| !next.text().is_empty());
    let mut page = RecordsPage {
        next: next.map(|next| next.id("next")).transpose()?,
        ..RecordsPage::default()
    };
    for delivery in &deliveries {
        let (topic, understood) = match json::shaped::<Envelope>(delivery) {
            Ok(envelope) => {
                page.newest_ms = page.newest_ms.max(envelope.sent_ms().ok().flatten());
                let topic = TOPICS.into_iter().find(|topic| *topic == envelope.kind);
                (topic.unwrap_or(OTHER), envelope.parse_result(settings))
            }
            Err(reason) => (OTHER, json::dead(&reason)),
        };
        page.records.push(PolledRecord {
            topic,
            raw: delivery.to_string().into_bytes(),
            understood,
        });
    }
    Ok(page)
}

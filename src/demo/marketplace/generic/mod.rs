//! Any other shop, which sends webhooks by the Standard Webhooks specification.
//!
//! All tries of a webhook have the same id, and each has its own timestamp. The signature covers id, timestamp and
//! body. There are ten tries in three days. The status 410 ends the subscription.
//!
//! An adapter at `/stockraft` sets and reads quantities, and lists changes and listings. The id of a listing is the SKU
//! that it had at the start. Payloads name it only if it is not the SKU any more.
//!
//! Bodies are `{"type": …, "timestamp": RFC 3339, "data": …}`:
//!
//! | type | data |
//! | --- | --- |
//! | `order.created`, `.updated`, `.cancelled`, `.fulfilled` | `{order, version, whole: true, lines: [{id, sku, quantity, fulfilled}]}` |
//! | `stock.moved` | `{id, kind: "receipt", sku, quantity}` |
//! | `stock.changed` | `{sku, available, revision}` |
//! | `product.changed`, `.deleted` | `{listing, sku, name, barcode, picture, quantity, tracked, sells_at_zero}`, `{listing}` |
//!
//! `version` is in milliseconds and grows with each change of an order. `revision` grows with each change of a SKU.
//!
//! Source: the Standard Webhooks specification and its reference libraries.

mod api;

use std::{collections::BTreeSet, time::Duration};

use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use serde_json::{Value, json};
use sha2::Sha256;

use crate::{
    ShopError,
    clock::{Millis, utc_time},
    shop::{
        MoveKind, ShopItem, ShopOptions,
        book::{OrderBook, ShopChange, ShopOrder},
        call::{Answer, ShopCall},
        dialect::{Dialect, Partial, SendingRules, Try, WebhookDraft, WireMessage},
    },
};

const fn hours(hours: u64) -> Duration {
    Duration::from_secs(hours * 60 * 60)
}

const MANNER: SendingRules = SendingRules {
    answer_max: Duration::from_secs(15),
    accepted: 200..=299,
    waits: &[
        Duration::from_secs(5),
        Duration::from_secs(5 * 60),
        Duration::from_secs(30 * 60),
        hours(2),
        hours(5),
        hours(10),
        hours(14),
        hours(20),
        hours(24),
    ],
    failures_max: None,
    gone_disables: true,
    coalesces: false,
    partial: Partial::Units,
    moves: &[MoveKind::Receipt],
};

pub(crate) struct GenericShop {
    /// The types of requests that the adapter lacks.
    unknown: std::collections::BTreeSet<String>,
    key: Vec<u8>,
    /// The revision of each item.
    revisions: Vec<u32>,
    /// The items at the start, with the ids that they got: their SKU, or an empty text if that was taken.
    firsts: Vec<ShopItem>,
}

impl GenericShop {
    /// Fails if the secret is not `whsec_` and base64.
    pub(crate) fn new(options: &ShopOptions) -> Result<Self, ShopError> {
        let encoded = options.secret.strip_prefix("whsec_");
        let key = encoded.and_then(|encoded| STANDARD.decode(encoded).ok());
        let key = key.filter(|key| !key.is_empty()).ok_or_else(|| ShopError::Options {
            field: "secret",
            reason: "must be whsec_ and base64".to_owned(),
        })?;
        let mut known = BTreeSet::new();
        let firsts = options.items.iter().map(|item| {
            let sku = Some(options.label_of(item).sku).filter(|sku| known.insert(sku.clone()));
            ShopItem { sku: sku.unwrap_or_default(), ..item.clone() }
        });
        Ok(Self {
            unknown: options.missing_scopes.clone(),
            key,
            revisions: vec![0; options.items.len()],
            firsts: firsts.collect(),
        })
    }

    /// The id of a listing in payloads.
    fn id(&self, item: usize, listing: u64) -> String {
        let first =
            self.firsts.get(item).filter(|first| first.listing == listing && !first.sku.is_empty());
        first.map_or_else(|| format!("P{listing}"), |first| first.sku.clone())
    }

    /// Adds the SKU to an object, and the id of the listing if that is another text.
    fn named(&self, mut data: Value, item: usize, listing: u64, sku: &str) -> Value {
        if let Some(members) = data.as_object_mut() {
            members.insert("sku".to_owned(), sku.into());
            let id = Some(self.id(item, listing)).filter(|id| id != sku);
            members.extend(id.map(|id| ("listing".to_owned(), id.into())));
        }
        data
    }

    /// An item as the catalogue shows it.
    fn listing(&self, book: &OrderBook, index: usize) -> Option<Value> {
        let (item, product) = book.items.get(index).zip(book.product(index))?;
        let label = &product.label;
        Some(json!({"listing": self.id(index, item.listing), "sku": label.sku, "name": label.name,
            "barcode": label.barcode, "picture": label.picture, "tracked": product.is_tracked,
            "quantity": product.is_tracked.then_some(item.units.max(0)),
            "sells_at_zero": product.allows_backorders, "changed_at": utc_time(product.changed_ms)}))
    }

    /// The webhook of a changed or deleted product.
    fn product(&self, book: &OrderBook, index: usize) -> Option<WebhookDraft> {
        let (item, product) = book.items.get(index).zip(book.product(index))?;
        let (topic, data) = if product.is_deleted {
            ("product.deleted", json!({"listing": self.id(index, item.listing)}))
        } else {
            ("product.changed", self.listing(book, index)?)
        };
        Some(notice(topic, item.listing, product.version, product.changed_ms, &data))
    }

    /// A webhook with the shown quantity of an item.
    fn shown(&mut self, book: &OrderBook, item: usize, at: Millis) -> Option<WebhookDraft> {
        let revision = self.revisions.get_mut(item)?;
        *revision += 1;
        let shown = book.items.get(item)?;
        let data = json!({"available": shown.units, "revision": *revision});
        let (revision, product) = (*revision, book.product(item).filter(|own| !own.is_deleted)?);
        let data = self.named(data, item, shown.listing, &product.label.sku);
        let listing = u64::try_from(item).unwrap_or(0);
        let mut notice = notice("stock.changed", listing, revision, at, &data);
        notice.reference.clone_from(&shown.sku);
        Some(notice)
    }
}

impl Dialect for GenericShop {
    fn manner(&self) -> &SendingRules {
        &MANNER
    }

    fn tell(&mut self, book: &OrderBook, change: ShopChange, _now: Millis) -> Vec<WebhookDraft> {
        let (topic, id) = match change {
            ShopChange::Placed { order } => ("order.created", order),
            ShopChange::Cancelled { order } => ("order.cancelled", order),
            ShopChange::Reduced { order, .. } | ShopChange::Edited { order } => {
                ("order.updated", order)
            }
            ShopChange::Shipped { order } => ("order.fulfilled", order),
            ShopChange::Trashed { .. }
            | ShopChange::Paid { .. }
            | ShopChange::CancelRequested { .. }
            | ShopChange::QuantitiesSet => return Vec::new(),
            ShopChange::Moved { id } => return moved(self, book, id).into_iter().collect(),
            ShopChange::Product { item, .. } => {
                return self.product(book, item).into_iter().collect();
            }
        };
        let Some(order) = book.orders.get(&id) else { return Vec::new() };
        let at = order.modified_ms;
        let mut notices = vec![notice(topic, id, order.version, at, &image(self, order))];
        if !matches!(change, ShopChange::Shipped { .. }) {
            let items = order.lines.iter().map(|line| line.item);
            notices.extend(items.filter_map(|item| self.shown(book, item, at)));
        }
        notices
    }

    fn compose(&mut self, _book: &OrderBook, notice: &WebhookDraft, try_: &Try<'_>) -> WireMessage {
        let body = Bytes::from(notice.data.to_string());
        let timestamp = try_.now.div_euclid(1000).to_string();
        let id = format!("msg_{}", notice.id);
        let signature = code(&self.key, &id, &timestamp, &body);
        WireMessage::json(
            &[
                ("webhook-id", &id),
                ("webhook-timestamp", &timestamp),
                ("webhook-signature", &signature),
            ],
            body,
        )
    }

    fn answer(&mut self, book: &mut OrderBook, call: &ShopCall, now: Millis) -> Answer {
        api::answer(self, book, call, now)
    }
}

/// The value of `webhook-signature`: `v1,` and the base64 of HMAC-SHA256 over id, timestamp and body, joined by dots.
/// The key is the part of the secret after `whsec_`. If that is not base64, the key is empty.
#[must_use]
pub fn signature(secret: &str, id: &str, timestamp: &str, body: &[u8]) -> String {
    code(&STANDARD.decode(secret).unwrap_or_default(), id, timestamp, body)
}

fn code(key: &[u8], id: &str, timestamp: &str, body: &[u8]) -> String {
    let mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes a key of any length");
    let mac = mac.chain_update(format!("{id}.{timestamp}.")).chain_update(body);
    format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes()))
}

fn notice(
    topic: &'static str,
    subject: u64,
    version: u32,
    at: Millis,
    data: &Value,
) -> WebhookDraft {
    let mut notice = WebhookDraft::new(topic, subject, version, at);
    notice.data = json!({"type": topic, "timestamp": utc_time(at), "data": data});
    notice
}

fn image(shop: &GenericShop, order: &ShopOrder) -> Value {
    let line = |line: &crate::shop::book::ShopOrderLine| {
        let quantity = if order.out_of_stock { line.cancelled } else { line.wanted() };
        let image =
            json!({"id": line.id.to_string(), "quantity": quantity, "fulfilled": line.fulfilled});
        shop.named(image, line.item, line.listing, &line.sku_text)
    };
    let lines: Vec<Value> = order.lines.iter().map(line).collect();
    let id = order.id.to_string();
    let mut image = json!({"order": id, "version": order.modified_ms, "placed_at": utc_time(order.created_ms),
            "whole": true, "lines": lines});
    if order.out_of_stock
        && let Some(fields) = image.as_object_mut()
    {
        fields.insert("reason".to_owned(), "out_of_stock".into());
    }
    image
}

fn moved(shop: &GenericShop, book: &OrderBook, id: u64) -> Option<WebhookDraft> {
    let receipt = book.moves.get(&id)?;
    let listing = book.items.get(receipt.item)?.listing;
    let (id_text, quantity) = (id.to_string(), receipt.quantity);
    let data = json!({"id": id_text, "kind": receipt.kind, "quantity": quantity});
    let data = shop.named(data, receipt.item, listing, book.sku_text(receipt.item));
    Some(notice("stock.moved", id, 1, receipt.at_ms, &data))
}

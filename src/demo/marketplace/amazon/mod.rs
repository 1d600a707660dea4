//! Amazon: a seller account that sends notifications to a queue ([`crate::sqs`]). It shows accepted quantities some
//! time later.
//!
//! - An order goes from `Pending` to `Unshipped`, then to `PartiallyShipped` and `Shipped`, or to `Canceled`.
//! - Every change is sent as a notification: for the whole order or for each item, and in one of two envelopes.
//! - The API answers within its usage plans: Login with Amazon issues access tokens, and `searchOrders` and `getOrder`
//!   of the orders API 2026-01-01 list the orders.
//! - Quantities are set by patches of listings and by feeds.
//! - A report lists the listings. Amazon fulfils those that are not tracked.
//!
//! Source: Amazon's published models of these APIs and notifications.

mod api;
mod feeds;
mod listings;
mod notification;
mod options;
mod quotas;
mod reports;
mod sources;
mod subscriptions;

use std::time::Duration;

use hyper::header::HeaderName;
use serde_json::{Value, json};

use self::{
    api::{AmazonDesk, Visit},
    notification::NotificationWriter,
};
pub use self::{
    notification::NotificationKind,
    options::{AmazonFaults, AmazonOptions, UsagePlan, UsagePlans},
};
use crate::{
    clock::Millis,
    door::CallRefusal,
    random::{Random, name_hash},
    shop::{
        ShopFaults, ShopOptions,
        book::{BookRules, OrderBook, ShopChange, ShopOrder},
        call::{Answer, ShopCall},
        dialect::{Dialect, LevelsTold, Partial, SendingRules, Try, WebhookDraft, WireMessage},
        quotas::{CallQuota, CallsLeft},
        seller_skus::SkusTold,
    },
};

const REQUEST_ID: HeaderName = HeaderName::from_static("x-amzn-requestid");

/// Client id and secret of Login with Amazon, and the refresh token.
pub(crate) const CREDENTIALS: (&str, &str, &str) =
    ("amzn1.application-oa2-client.simulated", "amzn1.oa2-cs.v1.simulated", "Atzr|simulated");

pub(crate) const BOOK_RULES: BookRules = BookRules {
    // Order numbers have seventeen digits.
    id_min: 11_400_000_000_000_000,
    tick_ms: 1,
    refund_ends_units: false,
    paid_later: true,
    relists: false,
};

const MANNER: SendingRules = SendingRules {
    // The queue accepts at once.
    answer_max: Duration::from_secs(1),
    accepted: 200..=299,
    waits: &[],
    failures_max: None,
    gone_disables: false,
    coalesces: false,
    partial: Partial::Payments,
    moves: &[],
};

/// Formats the number of an order as Amazon does: `114-1234567-1234567`.
#[must_use]
pub fn order_id(number: u64) -> String {
    let (front, back) = (number / 10_000_000, number % 10_000_000);
    format!("{:03}-{:07}-{back:07}", front / 10_000_000, front % 10_000_000)
}

/// Parses the id of an order.
fn order_number(id: &str) -> Option<u64> {
    let number = id.replace('-', "").parse().ok()?;
    (order_id(number) == id).then_some(number)
}

pub(crate) struct AmazonDialect {
    options: ShopOptions,
    faults: ShopFaults,
    desk: AmazonDesk,
    levels: LevelsTold,
    skus: SkusTold,
    /// Chooses the faults of calls.
    calls: Random,
    /// Chooses the envelopes of notifications.
    envelopes: Random,
    notified: u64,
}

impl AmazonDialect {
    pub(crate) fn new(options: &ShopOptions) -> Self {
        let stream = |of| Random::new(options.seed ^ name_hash(&options.name) ^ name_hash(of));
        Self {
            faults: options.faults.clone(),
            desk: AmazonDesk::new(options),
            levels: LevelsTold::new(&options.items),
            skus: SkusTold::new(options),
            calls: stream("calls"),
            envelopes: stream("envelopes"),
            notified: 0,
            options: options.clone(),
        }
    }

    /// Returns the notifications of a change: one for the whole order, or one for each changed line.
    fn order_changes(&mut self, order: &ShopOrder, change: ShopChange) -> Vec<WebhookDraft> {
        let lines: Vec<usize> = match (change, order.shipments.last()) {
            (ShopChange::Shipped { .. }, Some(last)) => {
                let shipped = order.shipments.iter().filter(|row| row.id == last.id);
                shipped.map(|row| row.line).collect()
            }
            _ => (0..order.lines.len()).collect(),
        };
        let by_line = self.envelopes.chance(self.faults.amazon.item_level);
        let lines = if by_line { lines.into_iter().map(Some).collect() } else { vec![None] };
        let payloads = lines
            .into_iter()
            .map(|line| notification::order_change(&self.options.amazon, order, change, line));
        let payloads: Vec<Value> = payloads.collect();
        let notices = payloads.into_iter().map(|payload| {
            self.notice(NotificationKind::OrderChange, order.id, order.modified_ms, payload)
        });
        notices.collect()
    }

    fn notice(
        &mut self,
        kind: NotificationKind,
        subject: u64,
        at: Millis,
        data: Value,
    ) -> WebhookDraft {
        self.notified += 1;
        let key = format!("notification {}", self.notified);
        WebhookDraft { key, data, ..WebhookDraft::new(kind.as_str(), subject, 0, at) }
    }
}

impl Dialect for AmazonDialect {
    fn manner(&self) -> &SendingRules {
        &MANNER
    }

    fn tell(&mut self, book: &OrderBook, change: ShopChange, now: Millis) -> Vec<WebhookDraft> {
        let order = match change {
            ShopChange::Placed { order }
            | ShopChange::Paid { order }
            | ShopChange::CancelRequested { order }
            | ShopChange::Cancelled { order }
            | ShopChange::Shipped { order } => book.orders.get(&order),
            _ => None,
        };
        let mut notices = Vec::new();
        if let Some(order) = order
            && self.desk.destinations.sends_orders(book)
        {
            notices = self.order_changes(order, change);
        }
        if let ShopChange::Product { item, .. } = change {
            for changed in self.skus.changed(book, item) {
                let payload = notification::status_change(&self.options.amazon, &changed);
                notices.push(self.notice(NotificationKind::StatusChange, 0, now, payload));
            }
        }
        for item in self.levels.changed(book) {
            let mut places =
                book.items_by_listing(item.listing).filter_map(|at| book.listed_at(at));
            let listed = places.find(|(_, listed, _)| *listed == item);
            let Some((.., product)) = listed else { continue };
            let payload = json!({
                "SellerId": self.options.amazon.seller_id,
                "FulfillmentChannelCode": sources::code(&item.sku),
                "Sku": product.label.sku,
                "Quantity": item.units,
            });
            notices.push(self.notice(NotificationKind::QuantityChange, item.listing, now, payload));
        }
        let mut feeds = self.desk.feeds.finished(now);
        let is_new = matches!(change, ShopChange::Placed { .. });
        if is_new
            && let Some(order) = order
            && self.envelopes.chance(self.faults.amazon.feed)
        {
            // This feed has nothing to do with the order.
            feeds.push((order.id.to_string(), "DONE"));
        }
        for (feed, status) in feeds {
            let payload = notification::feed_finished(&self.options.amazon, &feed, status);
            notices.push(self.notice(NotificationKind::FeedFinished, 0, now, payload));
        }
        notices
    }

    fn compose(&mut self, _book: &OrderBook, notice: &WebhookDraft, try_: &Try<'_>) -> WireMessage {
        let writer = NotificationWriter {
            options: &self.options.amazon,
            id: &notice.id,
            published_ms: try_.now,
        };
        let body = writer.write(notice, &mut self.envelopes).to_string();
        WireMessage { body: body.into(), ..WireMessage::default() }
    }

    fn quota(&self, call: &ShopCall) -> CallQuota {
        quotas::of(call)
    }

    fn report_limit(&self, response: &mut Answer, left: CallsLeft) {
        let headers = response.headers_mut();
        let plan =
            headers.get(api::RATE_LIMIT).and_then(|rate| rate.to_str().ok()?.parse::<f64>().ok());
        let rate = plan.map_or(left.per_second, |plan| plan.min(left.per_second));
        if let Ok(rate) = rate.to_string().parse() {
            headers.insert(api::RATE_LIMIT, rate);
        }
    }

    fn answer(&mut self, book: &mut OrderBook, call: &ShopCall, now: Millis) -> Answer {
        let Self { options, faults, desk, calls: random, .. } = self;
        let id = random.uuid();
        let mut response =
            desk.answer(&mut Visit { options, call, book, faults, random, now }).into_answer();
        if let Ok(id) = id.parse() {
            response.headers_mut().insert(REQUEST_ID, id);
        }
        response
    }

    fn refused(&self, rejection: CallRefusal) -> Answer {
        let reply = match rejection {
            CallRefusal::Throttled { .. } => api::over_quota(),
            CallRefusal::ServerError(status) => {
                let code = if status == 503 { "ServiceUnavailable" } else { "InternalFailure" };
                let message = "We encountered an internal error. Please try again.";
                api::refusal(status, code, message, "")
            }
        };
        reply.into_answer()
    }

    fn expire_tokens(&mut self) {
        self.desk.expire_tokens();
    }

    fn set_revoked(&mut self, revoked: bool) {
        self.desk.revoked = revoked;
    }

    fn set_faults(&mut self, faults: &ShopFaults) {
        self.faults = faults.clone();
    }

    /// A feed of 25,000 rows has several megabytes.
    fn body_bytes_max(&self) -> usize {
        16 * 1024 * 1024
    }

    fn order_name(&self, order: &ShopOrder) -> String {
        order_id(order.id)
    }
}

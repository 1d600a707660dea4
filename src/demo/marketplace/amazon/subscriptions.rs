//! The Notifications API, and the seller's marketplaces. Shapes follow Amazon's models of both.
//!
//! The queue of the options gets all notifications. Once a client has made a destination, it gets `ORDER_CHANGE` only
//! while that is subscribed. Amazon switches no subscription off, so one that is off counts as deleted.

use hyper::Method;
use serde_json::{Value, json};

use super::api::{AmazonReply, Visit, refusal};
use crate::shop::{ShopOptions, book::OrderBook};

pub(super) const PATH: &str = "/notifications/v1/";
pub(super) const PARTICIPATIONS: &str = "/sellers/v1/marketplaceParticipations";
/// The scope of the calls that need no seller.
pub(super) const SCOPE: &str = "sellingpartnerapi::notifications";

/// The seller's marketplace, after one that has no listings.
pub(super) fn participations(options: &ShopOptions) -> AmazonReply {
    let all = [
        ("A2ZV50J4W1RKNI", "Non-Amazon", "sim1.stores.amazon.com"),
        (&options.amazon.marketplace_id, "Amazon.com", "www.amazon.com"),
    ];
    let failing = options.amazon.failing_marketplace.as_deref();
    let all = all.into_iter().chain(failing.map(|id| (id, "Amazon.ca", "www.amazon.ca")));
    let all = all.map(|(id, name, domain)| {
        json!({"marketplace": {"id": id, "name": name, "countryCode": "US", "domainName": domain},
            "participation": {"isParticipating": true, "hasSuspendedListings": false}})
    });
    payload(&all.collect())
}

/// Returns true if a call needs the application's own token, and not the seller's.
pub(super) fn is_grantless(path: &str) -> bool {
    path.strip_prefix(PATH).is_some_and(|rest| {
        !matches!(rest.split('/').collect::<Vec<_>>()[..], ["subscriptions", _])
    })
}

fn payload(payload: &Value) -> AmazonReply {
    AmazonReply::new(200, json!({"payload": payload}))
}

/// The destinations of the application.
#[derive(Default)]
pub(super) struct Destinations {
    all: Vec<Destination>,
    made: u64,
}

struct Destination {
    id: String,
    name: String,
    arn: String,
}

impl Destination {
    fn wire(&self) -> Value {
        let resource = json!({"sqs": {"arn": self.arn}, "eventBridge": null});
        json!({"destinationId": self.id, "name": self.name, "resource": resource})
    }
}

impl Destinations {
    /// Returns true if the queue gets the notifications of orders.
    pub(super) fn sends_orders(&self, book: &OrderBook) -> bool {
        self.made == 0 || book.subscriptions.wants("ORDER_CHANGE")
    }

    /// Answers a call with a valid token. The address of a subscription is the id of its destination.
    pub(super) fn answer(&mut self, visit: &mut Visit<'_>) -> AmazonReply {
        let (call, subscriptions) = (visit.call, &mut visit.book.subscriptions);
        subscriptions.all.retain(|subscription| subscription.is_on);
        let body: Value = serde_json::from_slice(&call.body).unwrap_or_default();
        let text = |at| body.pointer(at).and_then(Value::as_str).unwrap_or_default().to_owned();
        let missing = || refusal(404, "NotFound", "The resource specified does not exist.", "");
        let conflict = || refusal(409, "Conflict", "The resource exists, or is in use.", "");
        let invalid = |reason| refusal(400, "InvalidInput", reason, "");
        let done = || AmazonReply::new(200, json!({}));
        let wire = |id: u64, to: &str| {
            payload(
                &json!({"subscriptionId": id.to_string(), "payloadVersion": "1.0", "destinationId": to}),
            )
        };
        let path: Vec<&str> = call.path.trim_start_matches(PATH).split('/').collect();
        match (&call.method, &path[..]) {
            (&Method::GET, ["destinations"]) => {
                payload(&self.all.iter().map(Destination::wire).collect())
            }
            (&Method::POST, ["destinations"]) => {
                let (name, arn) = (text("/name"), text("/resourceSpecification/sqs/arn"));
                let own = visit.options.queue.as_ref().map(|queue| queue.options().arn());
                if name.is_empty() || own.as_ref() != Some(&arn) {
                    return invalid("The queue does not exist, or its policy lacks a permission.");
                }
                if self
                    .all
                    .iter()
                    .any(|destination| destination.name == name || destination.arn == arn)
                {
                    return conflict();
                }
                self.made += 1;
                let made = Destination { id: format!("destination-{}", self.made), name, arn };
                let reply = payload(&made.wire());
                self.all.push(made);
                reply
            }
            (&Method::DELETE, ["destinations", id]) => {
                if subscriptions.all.iter().any(|subscription| subscription.address == *id) {
                    return conflict();
                }
                self.all.retain(|destination| destination.id != *id);
                done()
            }
            (&Method::GET, ["subscriptions", topic]) => subscriptions
                .of_topic(topic)
                .next()
                .map_or_else(missing, |subscription| wire(subscription.id, &subscription.address)),
            (&Method::POST, ["subscriptions", topic]) if subscriptions.wants(topic) => conflict(),
            (&Method::POST, ["subscriptions", topic]) => {
                let to = text("/destinationId");
                if text("/payloadVersion") != "1.0"
                    || self.all.iter().all(|destination| destination.id != to)
                {
                    return invalid("Request has missing or invalid parameters.");
                }
                wire(subscriptions.add(topic, &to, ""), &to)
            }
            (&Method::DELETE, ["subscriptions", _, id]) => id
                .parse()
                .ok()
                .and_then(|id| subscriptions.remove(id))
                .map_or_else(missing, |_| done()),
            _ => missing(),
        }
    }
}

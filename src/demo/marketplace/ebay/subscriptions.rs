//! The Notification API: the address for alerts, destinations and subscriptions.
//!
//! A subscription that the shop switches off is `DISABLED`, and its destination is `MARKED_DOWN` until it is updated.

use hyper::{Method, Response, StatusCode};
use serde_json::{Value, json};

use super::{
    EbaySeller,
    api::nothing,
    token::{self, SellerGrant},
};
use crate::{
    clock::Millis,
    shop::{
        book::OrderBook,
        call::{self, Answer, ShopCall},
        dialect::Handshake,
    },
};

pub(super) const BASE: &str = "/commerce/notification/v1/";

/// The settings of the application.
#[derive(Default)]
pub(super) struct NotificationSettings {
    alert_email: Option<String>,
    /// The id of one is its index. A deleted one is `None`.
    destinations: Vec<Option<Destination>>,
}

struct Destination {
    endpoint: String,
    /// It was updated after its subscription was switched off.
    is_revived: bool,
}

impl Destination {
    fn is_down(&self, book: &OrderBook) -> bool {
        let mut all = book.subscriptions.all.iter();
        !self.is_revived
            && all.any(|subscription| !subscription.is_on && subscription.address == self.endpoint)
    }
}

fn text(call: &ShopCall, pointer: &str) -> String {
    let body: Value = serde_json::from_slice(&call.body).unwrap_or_default();
    body.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_owned()
}

fn empty(status: StatusCode) -> Answer {
    let mut response = Response::default();
    *response.status_mut() = status;
    response
}

fn error(status: u16, id: u32, message: &str) -> Answer {
    token::error(status, id, "API_NOTIFICATION", message)
}

/// The challenge for the endpoint that a call registers.
pub(super) fn challenge(seller: &EbaySeller, call: &ShopCall, now: Millis) -> Option<Handshake> {
    call.path.strip_prefix(BASE).filter(|rest| rest.starts_with("destination"))?;
    if token::refused(seller, SellerGrant::Application, call, now).is_some() {
        return None;
    }
    let endpoint = text(call, "/deliveryConfig/endpoint");
    let token = text(call, "/deliveryConfig/verificationToken");
    let target = crate::shopify::sign::target(&endpoint).ok()?;
    super::challenge(&target, &now.to_string(), &token, &endpoint)
}

pub(super) fn answer(
    seller: &mut EbaySeller,
    book: &mut OrderBook,
    call: &ShopCall,
    now: Millis,
) -> Answer {
    let path: Vec<&str> = call.path.trim_start_matches(BASE).split('/').collect();
    let is_sellers = path.first() == Some(&"subscription");
    let wanted = if is_sellers { SellerGrant::Seller } else { SellerGrant::Application };
    if let Some(refused) = token::refused(seller, wanted, call, now) {
        return refused;
    }
    let settings = &mut seller.notifications;
    match (&call.method, &path[..]) {
        (&Method::GET, ["config"]) => settings.alert_email.as_ref().map_or_else(
            || error(404, 195_026, "Configuration Not Found."),
            |email| call::json(200, &json!({"alertEmail": email})),
        ),
        (&Method::PUT, ["config"]) if text(call, "/alertEmail").contains('@') => {
            settings.alert_email = Some(text(call, "/alertEmail"));
            empty(StatusCode::NO_CONTENT)
        }
        (&Method::PUT, ["config"]) => error(400, 195_025, "Invalid or missing email."),
        (&Method::GET, ["destination" | "subscription"]) => settings.list(book, is_sellers),
        (&Method::POST, _) if settings.alert_email.is_none() => {
            error(409, 195_003, "Please provide configurations required for notifications.")
        }
        (&Method::POST, ["destination"]) => settings.register(book, call, None),
        (&Method::PUT, ["destination", id]) => settings.register(book, call, Some(id)),
        (&Method::DELETE, ["destination", id]) => settings.delete(book, id),
        (&Method::POST, ["subscription"]) => settings.subscribe(book, call),
        (&Method::POST, ["subscription", id, "enable"]) => settings.enable(book, id),
        (&Method::DELETE, ["subscription", id]) => {
            let removed = id.parse().ok().and_then(|id| book.subscriptions.remove(id));
            removed.map_or_else(no_subscription, |_| empty(StatusCode::NO_CONTENT))
        }
        _ => nothing(),
    }
}

fn no_subscription() -> Answer {
    error(404, 195_013, "Invalid subscription Id.")
}

fn no_destination() -> Answer {
    error(404, 195_022, "Invalid or missing destination id.")
}

impl NotificationSettings {
    fn id_of(&self, endpoint: &str) -> Option<String> {
        let has_it = |destination: &Option<Destination>| {
            destination.as_ref().is_some_and(|destination| destination.endpoint == endpoint)
        };
        self.destinations.iter().position(has_it).map(|id| id.to_string())
    }

    /// The place of a destination that exists.
    fn slot(&mut self, id: &str) -> Option<&mut Option<Destination>> {
        self.destinations
            .get_mut(id.parse::<usize>().ok()?)
            .filter(|destination| destination.is_some())
    }

    fn list(&self, book: &OrderBook, is_sellers: bool) -> Answer {
        let (name, all): (_, Vec<Value>) = if is_sellers {
            let all = book.subscriptions.all.iter().map(|subscription| {
                json!({"subscriptionId": subscription.id.to_string(), "topicId": subscription.topic,
                    "status": if subscription.is_on { "ENABLED" } else { "DISABLED" },
                    "destinationId": self.id_of(&subscription.address)})
            });
            ("subscriptions", all.collect())
        } else {
            let all = self.destinations.iter().flatten().map(|destination| {
                json!({"destinationId": self.id_of(&destination.endpoint),
                    "status": if destination.is_down(book) { "MARKED_DOWN" } else { "ENABLED" },
                    "deliveryConfig": {"endpoint": destination.endpoint}})
            });
            ("destinations", all.collect())
        };
        call::json(200, &json!({"total": all.len(), "limit": 100, name: all}))
    }

    /// Creates a destination, or updates the one with this id.
    fn register(&mut self, book: &OrderBook, call: &ShopCall, id: Option<&str>) -> Answer {
        let endpoint = text(call, "/deliveryConfig/endpoint");
        if text(call, "/status") != "ENABLED" {
            return error(400, 195_018, "Invalid or missing destination status.");
        }
        if !(32..=80).contains(&text(call, "/deliveryConfig/verificationToken").len()) {
            return error(400, 195_019, "Invalid or missing verification token for this endpoint.");
        }
        if self.id_of(&endpoint).is_some_and(|other| Some(&*other) != id) {
            return error(409, 195_021, "Destination exists for this endpoint");
        }
        if !call.is_proven {
            return error(409, 195_020, "Challenge verification failed for requested endpoint");
        }
        let is_revived = book.subscriptions.all.iter().any(|subscription| !subscription.is_on);
        let destination = Some(Destination { endpoint, is_revived });
        let Some(id) = id else {
            self.destinations.push(destination);
            return empty(StatusCode::CREATED);
        };
        let Some(slot) = self.slot(id) else { return no_destination() };
        *slot = destination;
        empty(StatusCode::NO_CONTENT)
    }

    fn delete(&mut self, book: &OrderBook, id: &str) -> Answer {
        if book
            .subscriptions
            .all
            .iter()
            .any(|subscription| self.id_of(&subscription.address).as_deref() == Some(id))
        {
            return error(409, 195_024, "Destination is in use and cannot be deleted.");
        }
        self.slot(id)
            .and_then(Option::take)
            .map_or_else(no_destination, |_| empty(StatusCode::NO_CONTENT))
    }

    fn subscribe(&mut self, book: &mut OrderBook, call: &ShopCall) -> Answer {
        let topic = text(call, "/topicId");
        let fields =
            ["/status", "/payload/format", "/payload/schemaVersion", "/payload/deliveryProtocol"];
        if fields.map(|field| text(call, field)) != ["ENABLED", "JSON", "1.0", "HTTPS"] {
            return error(400, 195_008, "Invalid or missing status or payload.");
        }
        if book.subscriptions.all.iter().any(|subscription| subscription.topic == topic) {
            return error(409, 195_012, "Subscription already exists");
        }
        let Some(Some(destination)) = self.slot(&text(call, "/destinationId")) else {
            return error(400, 195_007, "Invalid or missing destination id.");
        };
        book.subscriptions.add(&topic, &destination.endpoint, "");
        empty(StatusCode::CREATED)
    }

    fn enable(&mut self, book: &mut OrderBook, id: &str) -> Answer {
        if self.destinations.iter().flatten().any(|destination| destination.is_down(book)) {
            return error(409, 195_015, "The destination is not enabled.");
        }
        let Some(own) = id.parse().ok().and_then(|id| book.subscriptions.get_mut(id)) else {
            return no_subscription();
        };
        own.is_on = true;
        self.destinations
            .iter_mut()
            .flatten()
            .for_each(|destination| destination.is_revived = false);
        empty(StatusCode::NO_CONTENT)
    }
}

//! Decides what messages a delivery publishes: their topics, keys and bodies. `docs/use/messages.md` is the manual.
//!
//! Pure but for two lookups in this node's replica: a listing's SKU, and whether an order is known already, so that it is created once,
//! however often its channel reports it. The replica may be behind. Then the dedup id makes one message of two.
//!
//! `body` writes the bodies.

mod body;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use state::allocation::matches;
use state::command::origin::Lane;
use state::command::{Delivery, Fact, StockMove};
use state::ledger::MovementKind;
use state::limits::NAME_LEN_MAX;
use state::order::{LineImage, Order, OrderId, Removal, RemovalLine};
use state::queue::request::Publish;

use config::{Builtin, Config, Route};
use connectors::key;

/// Most bytes of all message bodies of one delivery. They share a log entry with it.
const BODIES_BYTES_MAX: usize = 1 << 20;

/// Looks up an order by its place and the id of one of its lines.
type OrderLookup = dyn Fn(&OrderId, &str) -> Option<Order> + Send + Sync;

/// Looks up the ledger's SKU by a channel, its id of a listing, and its own SKU.
type SkuLookup = dyn Fn(&str, Option<&str>, Option<&str>) -> Option<String> + Send + Sync;

/// Decides what deliveries publish. Cheap to clone.
#[derive(Clone)]
pub struct Router {
    routes: Arc<[Route]>,
    builtin: bool,
    /// True if dead letters keep personal data.
    pub(crate) keeps_raw: bool,
    order_lookup: Arc<OrderLookup>,
    sku_lookup: Arc<SkuLookup>,
}

impl fmt::Debug for Router {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Router").field("routes", &self.routes).finish_non_exhaustive()
    }
}

impl Default for Router {
    /// A router that publishes nothing.
    fn default() -> Self {
        Self {
            routes: Arc::new([]),
            builtin: false,
            keeps_raw: false,
            order_lookup: Arc::new(|_, _| None),
            sku_lookup: Arc::new(|_, _, _| None),
        }
    }
}

/// An event. Its name is the topic that it goes to, unless a route names another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RoutedEvent {
    Created,
    Cancelled,
    Refunded,
    /// Any other change of an order. Only routes publish it.
    Updated,
    Stock,
    Product,
    Price,
    /// An event without a meaning here. Only routes publish it.
    Other,
}

impl RoutedEvent {
    const fn name(self) -> &'static str {
        match self {
            Self::Created => "orders.created",
            Self::Cancelled => "orders.cancelled",
            Self::Refunded => "refunds.created",
            Self::Updated => "orders.updated",
            Self::Stock => "inventory.updates",
            Self::Product => "products.updated",
            Self::Price => "products.price_updated",
            Self::Other => "delivery",
        }
    }
}

/// The topics of the events that need no route.
pub(crate) fn builtin_topics() -> [&'static str; 6] {
    use RoutedEvent::{Cancelled, Created, Price, Product, Refunded, Stock};
    [Created, Cancelled, Refunded, Stock, Product, Price].map(RoutedEvent::name)
}

/// A message before its body is written.
struct DraftMessage<'a> {
    event: RoutedEvent,
    lane: Lane,
    /// Messages with the same key are worked on in order.
    key: Option<&'a str>,
    /// Identifies the message together with topic, channel and event: two with the same id are one.
    id: String,
    about: MessageContent<'a>,
}

/// The content of a message beyond its delivery.
enum MessageContent<'a> {
    Order(&'a str, Vec<&'a LineImage>),
    Refund(&'a str, Vec<&'a RemovalLine>),
    Shown(&'a Fact),
    Moved(&'a StockMove),
    Listed(Vec<(&'a str, &'a str)>),
    Nothing,
}

impl Router {
    /// Creates the router that the config describes. `order_lookup` looks up an order in this node's replica; see
    /// [`state::Data::recognised_order`].
    #[must_use]
    pub fn new(
        config: &Config,
        order_lookup: impl Fn(&OrderId, &str) -> Option<Order> + Send + Sync + 'static,
    ) -> Self {
        let builtin = config.queue.routes == Builtin::Default;
        Self {
            routes: config.routes.clone().into(),
            builtin,
            keeps_raw: config.ingest.keep_raw,
            order_lookup: Arc::new(order_lookup),
            ..Self::default()
        }
    }

    /// Lets messages name the ledger's SKUs. `lookup` gets a channel, its id of a listing, and its own SKU.
    #[must_use]
    pub fn with_links(
        self,
        lookup: impl Fn(&str, Option<&str>, Option<&str>) -> Option<String> + Send + Sync + 'static,
    ) -> Self {
        Self { sku_lookup: Arc::new(lookup), ..self }
    }

    /// The messages that a delivery publishes, by topic. `raw` is the body as it was received.
    #[must_use]
    pub fn publish(&self, delivery: &Delivery, raw: &[u8]) -> Vec<(String, Publish)> {
        let matching = |route: &&Route| {
            matches(&route.channel, &delivery.channel) && matches(&route.topic, &delivery.topic)
        };
        let route = self.routes.iter().find(matching);
        if route.is_none() && !self.builtin {
            return Vec::new();
        }
        let mut drafts = self.drafts(delivery, raw);
        if route.is_none() {
            drafts
                .retain(|draft| !matches!(draft.event, RoutedEvent::Updated | RoutedEvent::Other));
        }
        let mut room = BODIES_BYTES_MAX;
        let written = drafts.into_iter().map(|draft| {
            let (topic, payload) = match route {
                Some(route) => (route.to.as_str(), route.payload),
                // A product's message is useless without the payload. Orders hold personal data.
                None => (
                    draft.event.name(),
                    matches!(draft.event, RoutedEvent::Product | RoutedEvent::Price),
                ),
            };
            // A custom route gets every version of an order, also while the order is new on this node.
            let is_followed = route.is_some() && draft.event == RoutedEvent::Created;
            let version = is_followed.then(|| version(delivery).to_string());
            let key_parts = [topic, &delivery.channel, draft.event.name(), &draft.id];
            let id = key_parts.into_iter().chain(version.as_deref()).collect::<Vec<_>>().join("\0");
            let body =
                body::write(&draft, delivery, payload.then_some(raw), room, &*self.sku_lookup);
            room = room.saturating_sub(body.len());
            let key = draft.key.filter(|key| (1..=NAME_LEN_MAX).contains(&key.len()));
            let dedup = Some(key_of(&id));
            let key = key.map(Into::into);
            (topic.into(), Publish { lane: draft.lane, key, delay_ms: 0, dedup, body })
        });
        written.collect()
    }

    /// The events of a delivery: first by its facts, then by the sender's topic. Never empty.
    fn drafts<'a>(&self, delivery: &'a Delivery, raw: &[u8]) -> Vec<DraftMessage<'a>> {
        let mut drafts = Vec::new();
        for (order, (images, removals)) in orders(&delivery.facts) {
            let line = images.first().map_or("", |(_, line)| &line.id);
            let stored_order =
                (self.order_lookup)(&OrderId::new(delivery.channel.as_str(), order), line);
            drafts.extend(about_order(
                order,
                &images,
                &removals,
                stored_order.as_ref(),
                delivery,
                raw,
            ));
        }
        drafts.extend(delivery.facts.iter().filter_map(about_stock));
        let listed: Vec<_> = delivery.facts.iter().filter_map(listed).collect();
        let event = product_event(&delivery.topic);
        if let Some(event) = event.or((!listed.is_empty()).then_some(RoutedEvent::Product)) {
            let skus: BTreeSet<&str> = listed.iter().map(|(_, sku)| *sku).collect();
            let key = if skus.len() == 1 { skus.first().copied() } else { None };
            let about = MessageContent::Listed(listed);
            drafts.push(DraftMessage {
                event,
                lane: Lane::Normal,
                key,
                id: delivery.id.clone(),
                about,
            });
        }
        if drafts.is_empty() {
            let id = delivery.id.clone();
            let (event, lane, about) = (RoutedEvent::Other, Lane::Normal, MessageContent::Nothing);
            drafts.push(DraftMessage { event, lane, key: None, id, about });
        }
        drafts
    }
}

/// The newest version of an order in a delivery.
fn version(delivery: &Delivery) -> u64 {
    let versions = delivery.facts.iter().map(|fact| match fact {
        Fact::Image { version, .. } => *version,
        _ => 0,
    });
    versions.max().unwrap_or(0)
}

/// The images and removals of one order.
type OfOrder<'a> = (Vec<(u64, &'a LineImage)>, Vec<&'a [RemovalLine]>);

fn orders(facts: &[Fact]) -> BTreeMap<&str, OfOrder<'_>> {
    let mut orders: BTreeMap<&str, OfOrder<'_>> = BTreeMap::new();
    for fact in facts {
        match fact {
            Fact::Image { order, version, lines, .. } => {
                let images = &mut orders.entry(order).or_default().0;
                images.extend(lines.iter().map(|line| (*version, line)));
            }
            Fact::Removals { order, lines, .. } => orders.entry(order).or_default().1.push(lines),
            _ => {}
        }
    }
    orders
}

fn about_order<'a>(
    order: &'a str,
    images: &[(u64, &'a LineImage)],
    removals: &[&'a [RemovalLine]],
    stored_order: Option<&Order>,
    delivery: &'a Delivery,
    raw: &[u8],
) -> Vec<DraftMessage<'a>> {
    let lines: Vec<_> = images.iter().map(|(_, line)| *line).collect();
    let is_image =
        |fact: &Fact| matches!(fact, Fact::Image { order: key_parts, .. } if key_parts == order);
    let is_shown = delivery.facts.iter().any(is_image);
    let is_known = stored_order.is_some_and(|order| {
        order.complete_version > 0 || order.lines.values().any(|l| l.version > 0)
    });
    let message =
        |event, lane, id, about| DraftMessage { event, lane, key: Some(order), id, about };
    let whole = |event, lane| {
        message(event, lane, order.into(), MessageContent::Order(order, lines.clone()))
    };
    let mut drafts = Vec::new();
    if is_shown && !is_known {
        drafts.push(whole(RoutedEvent::Created, Lane::Urgent));
    }
    if is_cancelled(&delivery.topic, images, stored_order, raw) {
        drafts.push(whole(RoutedEvent::Cancelled, Lane::Normal));
    }
    for lines in removals {
        let refunded: Vec<_> =
            lines.iter().filter(|line| is_new_refund(line, stored_order)).collect();
        // A refund's id consists of the ids of its lines, so that webhook and poll give it the same one.
        if !refunded.is_empty() {
            let ids: Vec<&str> = refunded.iter().map(|line| line.id.as_str()).collect();
            let id = format!("{order}\0{}", ids.join("\0"));
            drafts.push(message(
                RoutedEvent::Refunded,
                Lane::Normal,
                id,
                MessageContent::Refund(order, refunded),
            ));
        }
    }
    let returned: Vec<_> = images
        .iter()
        .filter(|(_, line)| is_returned(line, stored_order))
        .map(|(_, line)| *line)
        .collect();
    if !returned.is_empty() {
        let count = |line: &&LineImage| format!("\0{}\0{}", line.id, line.returned);
        let id = format!("{order}{}", returned.iter().map(count).collect::<String>());
        let about = MessageContent::Order(order, returned);
        drafts.push(message(RoutedEvent::Refunded, Lane::Normal, id, about));
    }
    if drafts.is_empty() {
        let about = MessageContent::Order(order, lines.clone());
        let lane = if is_shown { Lane::Urgent } else { Lane::Normal };
        drafts.push(message(RoutedEvent::Updated, lane, delivery.id.clone(), about));
    }
    drafts
}

/// Returns true if the line was refunded and the replica does not know that yet.
fn is_new_refund(removed: &RemovalLine, order: Option<&Order>) -> bool {
    let line = order.and_then(|order| order.lines.get(&removed.line));
    removed.removal != Removal::Fulfilled
        && line.is_none_or(|line| !line.removals.contains_key(&removed.id))
}

/// Returns true if the order's own count of returned units has grown.
fn is_returned(image: &LineImage, order: Option<&Order>) -> bool {
    let line = order.and_then(|order| order.lines.get(&image.id));
    image.returned > line.map_or(0, |line| line.returned)
}

/// Returns true if an order now has no units, and had some before or was unknown. Shopify's cancelled orders keep their
/// quantities, and `WooCommerce`'s have none before they are paid.
fn is_cancelled(
    topic: &str,
    images: &[(u64, &LineImage)],
    order: Option<&Order>,
    raw: &[u8],
) -> bool {
    if matches!(topic, "orders/cancelled" | "order.cancelled") {
        return true;
    }
    let mut requested: BTreeMap<&str, i64> = BTreeMap::new();
    let shown = order.into_iter().flat_map(|order| &order.lines).filter(|(_, l)| l.version > 0);
    requested.extend(shown.map(|(id, line)| (id.as_str(), line.quantity)));
    let before: i64 = requested.values().sum();
    let was_known = !requested.is_empty();
    requested.extend(images.iter().map(|(_, line)| (line.id.as_str(), line.quantity)));
    let nothing = !images.is_empty() && requested.values().all(|units| *units == 0);
    nothing && (!was_known || before > 0) && !body::is_alive(raw)
}

fn about_stock(fact: &Fact) -> Option<DraftMessage<'_>> {
    let (lane, key, id, about) = match fact {
        Fact::Shown { listing, sku, location, quantity, version } => {
            let place = location.as_deref().unwrap_or_default();
            let id = format!("{listing}\0{place}\0{version}\0{quantity}");
            let key = sku.as_deref().unwrap_or(listing);
            (Lane::Normal, Some(key), id, MessageContent::Shown(fact))
        }
        // The sale of a move only prepares its shipment, which is the next fact. One move is one message.
        Fact::Moved(moved) if moved.kind != MovementKind::Sale => {
            let lane = if takes(moved) { Lane::Urgent } else { Lane::Normal };
            let key = moved.sku.as_deref().or(moved.listing.as_deref());
            (lane, key, moved.id.clone(), MessageContent::Moved(moved))
        }
        _ => return None,
    };
    Some(DraftMessage { event: RoutedEvent::Stock, lane, key, id, about })
}

/// Returns true if a movement lowers what is available at some location.
fn takes(moved: &StockMove) -> bool {
    match moved.kind {
        MovementKind::Fulfilment | MovementKind::Transfer => true,
        _ => moved.quantity < 0,
    }
}

fn listed(fact: &Fact) -> Option<(&str, &str)> {
    match fact {
        Fact::Listed { listing, sku, .. } => Some((listing, sku)),
        _ => None,
    }
}

/// The event that a sender's topic stands for, if it concerns a product or its price.
fn product_event(topic: &str) -> Option<RoutedEvent> {
    match topic {
        "ANY_OFFER_CHANGED"
        | "B2B_ANY_OFFER_CHANGED"
        | "PRICING_HEALTH"
        | "BUY_BOX_CHANGED"
        | "product.price_updated"
        | "price.updated" => Some(RoutedEvent::Price),
        "BRANDED_ITEM_CONTENT_CHANGE"
        | "ITEM_PRODUCT_TYPE_CHANGE"
        | "LISTINGS_ITEM_ISSUES_CHANGE"
        | "LISTINGS_ITEM_STATUS_CHANGE" => Some(RoutedEvent::Product),
        _ if ["products/", "product.", "OFFER_", "ITEM_"].iter().any(|p| topic.starts_with(p)) => {
            // Amazon's counts of sales and stock are about its own warehouses.
            let counts = matches!(topic, "ITEM_INVENTORY_EVENT_CHANGE" | "ITEM_SALES_EVENT_CHANGE");
            (!counts && topic != "ITEM_AVAILABILITY").then_some(RoutedEvent::Product)
        }
        _ => None,
    }
}

fn key_of(id: &str) -> state::Key {
    key(id.as_bytes())
}

#[cfg(test)]
mod tests;

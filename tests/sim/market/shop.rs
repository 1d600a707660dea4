//! The marketplaces of a run in which everything fails. Each is a simulated Shopify store, with the records that the checks
//! need of it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use connectors::shopify::parser::poll::{self, ORDER_QUERY, ORDERS_MAX, ORDERS_QUERY};
use hyper::Request;
use marketplace::shopify::payload::gid;
use marketplace::shopify::sign::WebhookTopic;
use marketplace::shopify::{API_VERSION, variant_id};
use marketplace::{Costs, ShopChange, ShopItem, ShopKind, ShopOptions, VirtualShop, WebhookDraft};
use parsing::poll::{PolledRecord, RecordsPage};
use serde_json::{Value, json};
use state::command::ListingSpec;

use super::feeds::SimFeeds;
use crate::{LISTED, MARKETS};
use runtime::clock;

/// Ids above 2^53. A parser that converts them to floats would change them.
const ID_BASE: u64 = 9_007_199_254_740_993;
/// The marketplace whose payloads name no SKUs.
const WITHOUT_SKUS: usize = 2;
const TOKEN: &str = "shpat_simulator";

/// A body and its topic.
pub(crate) type Body = (WebhookTopic, Bytes);

pub(crate) struct Market {
    pub(crate) name: String,
    number: usize,
    /// The shop. Its items are those of `LISTED`, in the same order.
    pub(crate) shop: VirtualShop,
    /// True if it overwrites quantities without comparing.
    pub(crate) plain: bool,
    /// The newest push of each SKU.
    pub(crate) sent: BTreeMap<String, u64>,
    pub(crate) feeds: SimFeeds,
    pub(crate) down_until: u64,
    /// SKUs that a person edited, and that no node has read or set since.
    pub(crate) edited: BTreeSet<String>,
    /// SKUs that a person edited, and that no node has set since.
    pub(crate) unset: BTreeSet<String>,
}

impl Market {
    pub(crate) fn new(name: &str) -> Result<Self, String> {
        let number = number(name);
        let item = |sku: &str| ShopItem {
            sku: sku.into(),
            listing: inventory_item(number, sku),
            units: 0,
        };
        let options = ShopOptions {
            items: LISTED.map(item).into(),
            api_secret: TOKEN.into(),
            location_id: 1,
            topics: WebhookTopic::ALL.into(),
            // The faults of the run decide which calls are limited.
            costs: Costs {
                maximum_available: 1_000_000,
                restore_rate: 1_000_000,
                ..Costs::default()
            },
            ..ShopOptions::new(name, ShopKind::Shopify)
        };
        Ok(Self {
            name: name.into(),
            number,
            shop: VirtualShop::new(&options).map_err(|error| error.to_string())?,
            plain: crate::is_plain(name),
            sent: BTreeMap::new(),
            feeds: SimFeeds::default(),
            down_until: 0,
            edited: BTreeSet::new(),
            unset: BTreeSet::new(),
        })
    }

    pub(crate) fn shows(&self, sku: &str) -> i64 {
        self.shop.book.on_sale(item(sku))
    }

    pub(crate) fn show(&mut self, sku: &str, quantity: i64, now: u64) {
        self.shop.book.set(item(sku), quantity, now.cast_signed());
    }

    /// The SKU of a listing.
    pub(crate) fn sku(&self, id: &str) -> Option<&'static str> {
        LISTED.into_iter().find(|sku| listing(self.number, sku) == id)
    }

    /// Records that a person edits a listing.
    pub(crate) fn edit(&mut self, sku: &str) {
        self.edited.insert(sku.into());
        self.unset.insert(sku.into());
    }

    /// The reported time of the newest change of an order.
    pub(crate) fn changed(&self) -> u64 {
        self.shop
            .book
            .by_modified()
            .next_back()
            .map_or(0, |order| order.modified_ms.cast_unsigned())
    }

    /// One of the webhooks about a change of an order: the one about the change alone, or the one with the whole order.
    /// Either must be enough for a node.
    pub(crate) fn order_webhook(
        &mut self,
        change: ShopChange,
        is_alone: bool,
        now: u64,
    ) -> Option<Body> {
        let mut webhooks = self.shop.webhooks(change, now.cast_signed());
        webhooks.retain(|webhook| webhook.topic != WebhookTopic::InventoryLevelsUpdate.as_str());
        self.body(if is_alone { webhooks.first() } else { webhooks.last() }?, now)
    }

    /// The webhooks about all quantities that have changed since the shop last had any webhook.
    pub(crate) fn level_webhooks(&mut self, now: u64) -> Vec<Body> {
        let webhooks = self.shop.webhooks(ShopChange::QuantitiesSet, now.cast_signed());
        webhooks.iter().filter_map(|webhook| self.body(webhook, now)).collect()
    }

    fn body(&mut self, webhook: &WebhookDraft, now: u64) -> Option<Body> {
        let topic = WebhookTopic::ALL.into_iter().find(|topic| topic.as_str() == webhook.topic)?;
        let body = self.shop.body(webhook, now.cast_signed());
        Some((topic, self.as_sent(body)))
    }

    /// One order, by the query and the parser of a node.
    pub(crate) fn order(&mut self, id: &str, now: u64) -> Result<Option<PolledRecord>, String> {
        let variables = json!({ "id": format!("gid://shopify/Order/{id}") });
        poll::order(&self.ask(ORDER_QUERY, &variables, now)?)
    }

    /// One page of changed orders, by the query and the parser of a node.
    pub(crate) fn changes(
        &mut self,
        since: u64,
        page: Option<&str>,
        now: u64,
    ) -> Result<RecordsPage, String> {
        let search = format!("updated_at:>='{}'", clock::rfc3339(since));
        let variables = json!({ "first": ORDERS_MAX, "after": page, "query": search });
        poll::orders(&self.ask(ORDERS_QUERY, &variables, now)?)
    }

    fn ask(&mut self, query: &str, variables: &Value, now: u64) -> Result<Bytes, String> {
        let request = Request::post(format!("/admin/api/{API_VERSION}/graphql.json"))
            .header("x-shopify-access-token", TOKEN)
            .body(json!({ "query": query, "variables": variables }).to_string().into());
        let response =
            self.shop.answer(request.map_err(|error| error.to_string())?, now.cast_signed());
        Ok(self.as_sent(response))
    }

    /// Empties the SKUs in a payload, if this marketplace names none.
    fn as_sent(&self, body: Bytes) -> Bytes {
        if self.number != WITHOUT_SKUS {
            return body;
        }
        let emptied =
            |text: String, sku: &&str| text.replace(&format!(r#""sku":"{sku}""#), r#""sku":"""#);
        LISTED.iter().fold(String::from_utf8_lossy(&body).into_owned(), emptied).into()
    }
}

/// The index of a SKU among the items of each marketplace.
pub(crate) fn item(sku: &str) -> usize {
    LISTED.iter().position(|known| *known == sku).unwrap_or(LISTED.len())
}

/// The number of a SKU's inventory item at a marketplace.
fn inventory_item(market: usize, sku: &str) -> u64 {
    ID_BASE + u64::try_from(100 * market + item(sku)).unwrap_or(0)
}

/// The id of a SKU's listing at a marketplace.
fn listing(market: usize, sku: &str) -> String {
    gid("InventoryItem", inventory_item(market, sku))
}

/// The mapping of a SKU's listing.
pub(crate) fn spec(market: usize, sku: &str) -> ListingSpec {
    let variant = gid("ProductVariant", variant_id(inventory_item(market, sku)));
    let settings = [("variant_id".to_string(), variant)].into();
    ListingSpec { id: listing(market, sku), settings }
}

/// A SKU, and all its names at the marketplaces.
pub(crate) fn names(sku: &str) -> Vec<String> {
    let of_market = |m| spec(m, sku).ids().map(ToString::to_string).collect::<Vec<_>>();
    [sku.to_string()].into_iter().chain((0..MARKETS.len()).flat_map(of_market)).collect()
}

/// The number of a marketplace.
pub(crate) fn number(name: &str) -> usize {
    MARKETS.iter().position(|known| *known == name).unwrap_or(MARKETS.len())
}

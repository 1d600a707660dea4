//! A channel's API as a source of orders: one order by its id, or all changes since a time.

use std::future::ready;
use std::sync::Arc;

use bytes::Bytes;
use channels::poll::{PolledRecord, RecordsPage};
use channels::{amazon, ebay, odoo, shopify, time, walmart, woocommerce};
use serde_json::Value;
use state::limits::ORDER_KEEP_MS;
use state::{Millis, State};

use super::api::{ApiError, check_page};
use super::ebay::Ebay;
use super::odoo::Odoo;
use super::shopify::orders::HasPlaces;
use config::{ChannelConfig, ChannelKind};

/// A channel's API as a source of orders.
pub trait OrderSource: Send + Sync + 'static {
    /// One order; `None` if the channel does not know it.
    fn order(
        &self,
        id: &str,
    ) -> impl Future<Output = Result<Option<PolledRecord>, ApiError>> + Send;

    /// One page of the changes since a time, which is included. `page` is `next` of the previous page.
    fn changes(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> impl Future<Output = Result<RecordsPage, ApiError>> + Send;

    /// Like [`changes`](Self::changes), with as few calls as possible. It may leave out changes that sell nothing.
    fn recent_changes(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> impl Future<Output = Result<RecordsPage, ApiError>> + Send {
        self.changes(since_ms, page)
    }

    /// Returns true if an order that the channel no longer knows was deleted. Other channels hide some existing orders:
    /// old ones, or unpaid ones.
    fn deletes(&self) -> bool {
        false
    }

    /// Those of at most a hundred orders that the channel no longer lists. Only called for channels that delete orders.
    fn unlisted(
        &self,
        _ids: &[String],
    ) -> impl Future<Output = Result<Vec<String>, ApiError>> + Send {
        ready(Ok(Vec::new()))
    }

    /// Topics of the webhooks that the channel has switched off, among those whose address ends like this.
    fn silenced(
        &self,
        _address_end: &str,
    ) -> impl Future<Output = Result<Vec<String>, ApiError>> + Send {
        ready(Ok(Vec::new()))
    }

    /// Learns what must be known to understand webhooks, also where another node polls.
    fn prepare(&self) -> impl Future<Output = Result<(), ApiError>> + Send {
        ready(Ok(()))
    }

    /// A note for `channel status`: the names of the locations whose ids are in the config, or why the channel does not
    /// say from which places it ships.
    fn locations(&self) -> Option<String> {
        None
    }
}

/// Returns the time since which the ledger counts movements: for an order, by the channel's id, or in general.
pub type Since = Arc<dyn Fn(Option<&str>) -> Millis + Send + Sync>;

/// Parses an order.
type Read = fn(&[u8]) -> Result<PolledRecord, String>;

/// The API of each kind of channel that has one.
pub enum ChannelSource {
    /// A Shopify store.
    Shopify(super::shopify::orders::ShopifyOrders),
    /// A `WooCommerce` store, and the meaning of its orders.
    WooCommerce(super::woocommerce::WoocommerceOrders, woocommerce::OrderSettings),
    /// An Amazon seller.
    Amazon(Box<super::amazon::orders::AmazonOrders>),
    /// An eBay seller.
    Ebay(Box<Ebay>),
    /// A seller on Walmart's marketplace.
    Walmart(Box<super::walmart::orders::WalmartOrders>),
    /// An Odoo database, its settings, and since when the ledger counts. Its sales do not say when they were shipped.
    Odoo(Odoo, odoo::MoveSettings, Since),
    /// Any other shop, by an adapter.
    Generic(Box<super::generic::AdapterOrders>),
}

impl ChannelSource {
    /// The API of a channel in the config; `None` if it has none, or one that cannot be used.
    #[must_use]
    pub fn new(channel: &ChannelConfig) -> Option<Self> {
        use super::{amazon, ebay, generic, odoo, shopify, walmart, woocommerce};
        let api = channel.api.as_ref()?;
        let source = match channel.kind {
            ChannelKind::Shopify => {
                let settings = shopify::ShopifySettings::of(api)?;
                shopify::orders::ShopifyOrders::new(settings).map(Self::Shopify)
            }
            ChannelKind::Woocommerce => {
                let settings = woocommerce::WoocommerceSettings::of(api)?;
                let orders = woocommerce::WoocommerceOrders::new(settings);
                orders.map(|orders| Self::WooCommerce(orders, channel.meaning.woocommerce.clone()))
            }
            ChannelKind::Amazon => {
                amazon::orders::AmazonOrders::new(&amazon::AmazonSettings::of(api)?)
                    .map(Box::new)
                    .map(Self::Amazon)
            }
            ChannelKind::Ebay => {
                Ebay::new(&ebay::EbaySettings::of(api)?).map(Box::new).map(Self::Ebay)
            }
            ChannelKind::Walmart => {
                walmart::orders::WalmartOrders::new(&walmart::WalmartSettings::of(api)?)
                    .map(Box::new)
                    .map(Self::Walmart)
            }
            ChannelKind::Odoo => {
                let known = channel.meaning.odoo.clone();
                let since: Since = Arc::new(|_| 0);
                Odoo::new(odoo::OdooSettings::of(api)?).map(|odoo| Self::Odoo(odoo, known, since))
            }
            ChannelKind::Generic => {
                return generic::AdapterOrders::new(channel).map(Box::new).map(Self::Generic);
            }
        };
        source.ok()
    }

    /// Sets since when the ledger counts what a channel reports, if the kind needs it.
    #[must_use]
    pub fn counting(self, since: Since) -> Self {
        let Self::Odoo(odoo, known, _) = self else { return self };
        Self::Odoo(odoo, known, since)
    }

    /// Sets how the client learns whether the channel has several places. Only Shopify's client needs it.
    #[must_use]
    pub fn placed(self, has_places: HasPlaces) -> Self {
        let Self::Shopify(orders) = self else { return self };
        Self::Shopify(orders.placed(has_places))
    }
}

impl OrderSource for ChannelSource {
    async fn order(&self, id: &str) -> Result<Option<PolledRecord>, ApiError> {
        let (body, read): (_, Read) = match self {
            Self::Shopify(orders) => {
                return shopify::poll::order(&orders.order(id).await?)
                    .map_err(ApiError::Unreadable);
            }
            Self::WooCommerce(orders, meaning) => {
                let read = |body: Bytes| woocommerce::poll::order(&body, meaning);
                return orders.order(id).await?.map(read).transpose().map_err(ApiError::Unreadable);
            }
            Self::Amazon(orders) => (orders.order(id).await?, amazon::poll::order),
            Self::Ebay(orders) => (orders.order(id).await?, ebay::poll::order),
            Self::Walmart(orders) => (orders.order(id).await?, walmart::poll::order),
            Self::Odoo(odoo, known, since) => {
                odoo.check_locations(known).await?;
                return sale(odoo, (known, since), id).await;
            }
            Self::Generic(_) => {
                let why = "an adapter tells whole orders, and cannot be asked for one";
                return Err(ApiError::Refused(why.into()));
            }
        };
        body.map(|body| read(&body)).transpose().map_err(ApiError::Unreadable)
    }

    async fn changes(&self, since_ms: u64, page: Option<&str>) -> Result<RecordsPage, ApiError> {
        let read = match self {
            Self::Shopify(orders) => {
                let page = shopify::poll::orders(&orders.changes(since_ms, page).await?);
                return within(page, shopify::poll::ORDERS_MAX.try_into().unwrap_or(0));
            }
            Self::WooCommerce(orders, meaning) => {
                let listed = orders.changes(since_ms, page).await?;
                let page = woocommerce::poll::orders(&listed.body, meaning);
                page.map(|page| RecordsPage { next: listed.next, ..page })
            }
            Self::Amazon(orders) => {
                let page = amazon::poll::orders(&orders.changes(since_ms, page).await?);
                return within(page, super::amazon::orders::PAGE);
            }
            Self::Ebay(orders) => {
                let listed = orders.changes(since_ms, page).await?;
                let page = within(ebay::poll::orders(&listed.body), super::ebay::PAGE)?;
                Ok(RecordsPage { next: listed.next, ..page })
            }
            Self::Walmart(orders) => {
                let listed = orders.changes(since_ms, page).await?;
                let empty = listed.body.is_empty();
                let page = if empty {
                    Ok(RecordsPage::default())
                } else {
                    walmart::poll::orders(&listed.body)
                };
                Ok(RecordsPage { next: listed.next, ..within(page, super::walmart::orders::PAGE)? })
            }
            Self::Odoo(odoo, known, since) => {
                return changes(odoo, (known, since), since_ms, page).await;
            }
            Self::Generic(orders) => return orders.changes(since_ms, page).await,
        };
        read.map_err(ApiError::Unreadable)
    }

    async fn recent_changes(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<RecordsPage, ApiError> {
        let mut page = self.changes(since_ms, page).await?;
        if matches!(self, Self::WooCommerce(..)) {
            page.next.take_if(|next| super::woocommerce::is_in_trash(next));
        }
        Ok(page)
    }

    fn deletes(&self) -> bool {
        matches!(self, Self::WooCommerce(..))
    }

    async fn unlisted(&self, ids: &[String]) -> Result<Vec<String>, ApiError> {
        match self {
            Self::WooCommerce(orders, _) => orders.unlisted(ids).await,
            _ => Ok(Vec::new()),
        }
    }

    async fn silenced(&self, address_end: &str) -> Result<Vec<String>, ApiError> {
        match self {
            Self::WooCommerce(orders, _) => orders.silenced(address_end).await,
            _ => Ok(Vec::new()),
        }
    }

    async fn prepare(&self) -> Result<(), ApiError> {
        match self {
            Self::Odoo(odoo, known, _) => odoo.read_locations(known).await,
            _ => Ok(()),
        }
    }

    fn locations(&self) -> Option<String> {
        match self {
            Self::Odoo(odoo, ..) => odoo.locations(),
            Self::Shopify(orders) => orders.unplaced(),
            _ => None,
        }
    }
}

/// A parsed page, unless it has more records than were asked for.
fn within(page: Result<RecordsPage, String>, asked: usize) -> Result<RecordsPage, ApiError> {
    let page = page.map_err(ApiError::Unreadable)?;
    check_page(page.records.len(), asked)?;
    Ok(page)
}

/// Since when the ledger counts an order's movements. For a new order: since when it would.
#[must_use]
pub fn since(state: &State, channel: &str, order: Option<&str>) -> Millis {
    let data = state.data();
    let order = order.and_then(|order| data.orders.get(&(channel.into(), order.into())));
    if let Some(order) = order {
        return order.get().since;
    }
    let since = data.channels.get(channel).map_or(0, |known| known.since);
    since.max(data.now.saturating_sub(ORDER_KEEP_MS))
}

type Known<'a> = (&'a odoo::MoveSettings, &'a Since);

async fn sale(odoo: &Odoo, known: Known<'_>, id: &str) -> Result<Option<PolledRecord>, ApiError> {
    let order = odoo.sale(known.0, id).await?;
    read(odoo, known, order).await?.pop().transpose().map_err(ApiError::Unreadable)
}

async fn read(
    odoo: &Odoo,
    (known, since): Known<'_>,
    orders: Bytes,
) -> Result<Vec<Result<PolledRecord, String>>, ApiError> {
    let lists = odoo.lists(orders).await?;
    let since = |order: &str| since(Some(order));
    odoo::sales::read(&lists, known, since).map_err(ApiError::Unreadable)
}

/// One page of Odoo's changes: first finished moves, then sales, then the stock of each product. `page` names the part,
/// and the record before the page.
async fn changes(
    odoo: &Odoo,
    of: Known<'_>,
    since_ms: u64,
    page: Option<&str>,
) -> Result<RecordsPage, ApiError> {
    let (known, since) = of;
    let (what, after) = page.and_then(|page| page.split_once(':')).unwrap_or(("moves", ""));
    let after = Some(after).filter(|after| !after.is_empty());
    let (read, next, then) = match what {
        "moves" => {
            // New locations can be created at any time.
            if after.is_none() {
                odoo.read_locations(known).await?;
            }
            let listed = odoo.moves(known, (since_ms, since(None)), after).await?;
            let picked = odoo.picked(&listed.body).await?;
            (odoo::poll::moves(&listed.body, &picked, known), listed.next, Some("sales:"))
        }
        "sales" => {
            let listed = odoo.sales(known, since_ms, after).await?;
            (Ok(sales(odoo, of, listed.body).await?), listed.next, Some("quants:"))
        }
        "quants" => {
            let listed = odoo.quants(after).await?;
            (odoo::poll::quants(&listed.body, known), listed.next, None)
        }
        _ => return Err(ApiError::Refused("no such page".into())),
    };
    let next = next.map(|after| format!("{what}:{after}")).or(then.map(Into::into));
    Ok(RecordsPage { next, ..read.map_err(ApiError::Unreadable)? })
}

/// Reads the sales of a list. A sale that cannot be read even alone becomes a dead letter, and does not block the
/// others.
async fn sales(odoo: &Odoo, of: Known<'_>, listed: Bytes) -> Result<RecordsPage, ApiError> {
    let orders: Vec<Value> =
        serde_json::from_slice(&listed).map_err(|error| ApiError::Unreadable(error.to_string()))?;
    let (mut all, mut parts, mut unread) = (Vec::new(), vec![orders.as_slice()], 0);
    while let Some(part) = parts.pop() {
        match read(odoo, of, Value::from(part).to_string().into()).await {
            // A sale that is too large may make the whole list fail, or take too long, and so may one that changes
            // meanwhile.
            Err(ApiError::Unreadable(_) | ApiError::Unreachable(_)) if part.len() > 1 => {
                let (first, rest) = part.split_at(part.len() / 2);
                parts.extend([rest, first]);
            }
            Err(ApiError::Unreadable(why)) => {
                unread += 1;
                if unread == orders.len() && unread > 1 {
                    // No single sale is at fault for that.
                    return Err(ApiError::Unreadable(why));
                }
                all.push(Err(why));
            }
            record => all.extend(record?),
        }
    }
    let mut page = RecordsPage::default();
    for (order, record) in orders.iter().zip(all) {
        let record = if let Ok(record) = record {
            Some(record)
        } else {
            // The sale's lines may have changed after it was read.
            let id = order.get("id").map(ToString::to_string).unwrap_or_default();
            match sale(odoo, of, &id).await {
                Err(ApiError::Unreadable(why)) => Some(PolledRecord::order(order, Err(why))),
                record => record?,
            }
        };
        page.records.extend(record);
        let changed = order.get("write_date").and_then(Value::as_str);
        page.newest_ms = page.newest_ms.max(changed.and_then(|at| time::utc(at).ok()));
    }
    Ok(page)
}

#[cfg(test)]
mod tests;

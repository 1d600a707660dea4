//! A channel's API as a source of orders: one order by its id, or all changes since a time.

use std::future::ready;

use bytes::Bytes;
use channels::catalogue::{CataloguePage, LookedUp};
use channels::poll::{PolledRecord, RecordsPage};
use channels::{amazon, ebay, shopify, walmart, woocommerce};
use state::limits::ORDER_KEEP_MS;
use state::{Millis, State};

use super::api::{ApiError, check_page};
use super::connect::{Subscribing, Subscriptions};
use super::ebay::Ebay;
use super::odoo::{CountedSince, Erp, Odoo};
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

    /// Brings the subscriptions of the channel's webhooks into order.
    fn subscribe(
        &self,
        _channel: &ChannelConfig,
        _how: Subscribing,
    ) -> impl Future<Output = Result<Subscriptions, ApiError>> + Send {
        ready(Ok(Subscriptions::default()))
    }

    /// One page of the catalogue; `None` if the channel offers none. `page` is `next` of the previous page.
    fn catalogue(
        &self,
        _page: Option<&str>,
    ) -> impl Future<Output = Result<Option<CataloguePage>, ApiError>> + Send {
        ready(Ok(None))
    }

    /// One listing or product, by any id that an order line, a webhook or the catalogue names.
    fn look_up(&self, _id: &str) -> impl Future<Output = Result<LookedUp, ApiError>> + Send {
        ready(Ok(LookedUp::Unknown))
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

    /// The channel as an ERP, if it is one.
    fn erp(&self) -> Option<&Erp> {
        None
    }
}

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
    /// An Odoo database.
    Odoo(Box<Erp>),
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
                let odoo = Odoo::new(odoo::OdooSettings::of(api)?);
                odoo.map(|odoo| Self::Odoo(Erp::new(odoo, known).into()))
            }
            ChannelKind::Generic => {
                return generic::AdapterOrders::new(channel).map(Box::new).map(Self::Generic);
            }
        };
        source.ok()
    }

    /// Sets since when the ledger counts what a channel reports, if the kind needs it.
    #[must_use]
    pub fn counting(mut self, since: CountedSince) -> Self {
        if let Self::Odoo(erp) = &mut self {
            erp.counted_since = since;
        }
        self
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
            Self::Odoo(erp) => return erp.order(id).await,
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
            Self::Odoo(erp) => return erp.changes(since_ms, page).await,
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

    async fn subscribe(
        &self,
        channel: &ChannelConfig,
        how: Subscribing,
    ) -> Result<Subscriptions, ApiError> {
        self.subscriptions(channel, how).await
    }

    async fn catalogue(&self, page: Option<&str>) -> Result<Option<CataloguePage>, ApiError> {
        Box::pin(self.catalogue_page(page)).await
    }

    async fn look_up(&self, id: &str) -> Result<LookedUp, ApiError> {
        Box::pin(self.catalogue_item(id)).await
    }

    async fn prepare(&self) -> Result<(), ApiError> {
        match self {
            Self::Odoo(erp) => erp.prepare().await,
            _ => Ok(()),
        }
    }

    fn locations(&self) -> Option<String> {
        match self {
            Self::Odoo(erp) => erp.locations(),
            Self::Shopify(orders) => orders.unplaced(),
            _ => None,
        }
    }

    fn erp(&self) -> Option<&Erp> {
        let Self::Odoo(erp) = self else { return None };
        Some(erp)
    }
}

/// A parsed page, unless it has more records than were asked for.
fn within(page: Result<RecordsPage, String>, asked: usize) -> Result<RecordsPage, ApiError> {
    let page = page.map_err(ApiError::Unreadable)?;
    check_page(page.records.len(), asked)?;
    Ok(page)
}

/// The time since which the ledger counts the movements of a channel.
#[must_use]
pub fn since(state: &State, channel: &str) -> Millis {
    let data = state.data();
    let since = data.channels.get(channel).map_or(0, |known| known.since);
    since.max(data.now.saturating_sub(ORDER_KEEP_MS))
}

#[cfg(test)]
pub(crate) mod listing_tests;
#[cfg(test)]
pub(crate) mod shop_catalogues;
#[cfg(test)]
mod tests;

//! A channel's API for setting and reading quantities: the client of each kind.

use super::amazon::quantities::AmazonClient as Amazon;
use super::ebay::quantities::EbayClient as Ebay;
use super::generic::quantities::AdapterClient as Generic;
use super::odoo::quantities::OdooStockClient as Odoo;
use super::outcome::{
    Calls, ListingReading, OfferAddress, PushError, QuantityApi, QuantityRow, RowOutcome,
    TimedAnswer, read_plainly,
};
use super::shopify::client::ShopifyClient as Shopify;
use super::walmart::quantities::WalmartClient as Walmart;
use super::woocommerce::quantities::WoocommerceClient as WooCommerce;
use super::{amazon, walmart};
use config::{ChannelConfig, ChannelKind};

/// Returns true if quantities are pushed to channels of this kind.
#[must_use]
pub fn is_pushed(kind: &str) -> bool {
    ChannelKind::named(kind).is_some()
}

/// The API of each kind of channel that gets pushes.
pub enum PushTarget {
    /// A Shopify store.
    Shopify(Shopify),
    /// An Amazon seller.
    Amazon(Box<Amazon>),
    /// A seller on Walmart's marketplace.
    Walmart(Box<Walmart>),
    /// A `WooCommerce` store.
    WooCommerce(WooCommerce),
    /// An eBay seller.
    Ebay(Box<Ebay>),
    /// An Odoo database.
    Odoo(Odoo),
    /// Any other shop, by an adapter.
    Generic(Generic),
}

impl PushTarget {
    /// The API of a channel in the config; `None` if it has none, or one that cannot be used.
    #[must_use]
    pub fn new(channel: &ChannelConfig) -> Option<Self> {
        let lag = channel.api.as_ref().and_then(|api| api.applied_within);
        let lag = lag.map_or(crate::lagging::LAG, config::Millis::duration);
        match channel.kind {
            ChannelKind::Shopify => Shopify::new(channel).map(Self::Shopify),
            ChannelKind::Amazon => {
                let settings = amazon::AmazonSettings::of(channel.api.as_ref()?)?;
                Some(Self::Amazon(Box::new(Amazon::new(&settings).ok()?.lagging(lag))))
            }
            ChannelKind::Walmart => {
                let settings = walmart::WalmartSettings::of(channel.api.as_ref()?)?;
                Some(Self::Walmart(Box::new(Walmart::new(&settings).ok()?.lagging(lag))))
            }
            ChannelKind::Woocommerce => WooCommerce::new(channel).map(Self::WooCommerce),
            ChannelKind::Ebay => Ebay::new(channel).map(Box::new).map(Self::Ebay),
            ChannelKind::Odoo => Odoo::new(channel).map(Self::Odoo),
            ChannelKind::Generic => Generic::new(channel).map(Self::Generic),
        }
    }
}

impl QuantityApi for PushTarget {
    fn calls(&self) -> Calls {
        match self {
            Self::Shopify(client) => client.calls(),
            Self::Amazon(client) => client.calls(),
            Self::Walmart(client) => client.calls(),
            Self::WooCommerce(client) => client.calls(),
            Self::Ebay(client) => client.calls(),
            Self::Odoo(client) => client.calls(),
            Self::Generic(client) => client.calls(),
        }
    }

    async fn set(
        &self,
        rows: &[QuantityRow],
        key: &str,
    ) -> Result<TimedAnswer<Vec<RowOutcome>>, PushError> {
        match self {
            Self::Shopify(client) => client.set(rows, key).await,
            Self::Amazon(client) => client.set(rows, key).await,
            Self::Walmart(client) => client.set(rows, key).await,
            Self::WooCommerce(client) => client.set(rows, key).await,
            Self::Ebay(client) => client.set(rows, key).await,
            Self::Odoo(client) => client.set(rows, key).await,
            Self::Generic(client) => client.set(rows, key).await,
        }
    }

    async fn read(
        &self,
        places: &[OfferAddress],
    ) -> Result<TimedAnswer<Vec<Option<i64>>>, PushError> {
        match self {
            Self::Shopify(client) => client.read(places).await,
            Self::Amazon(client) => client.read(places).await,
            Self::Walmart(client) => client.read(places).await,
            Self::WooCommerce(client) => client.read(places).await,
            Self::Ebay(client) => client.read(places).await,
            Self::Odoo(client) => client.read(places).await,
            Self::Generic(client) => client.read(places).await,
        }
    }

    fn set_aside(&self, place: &OfferAddress) -> Option<i64> {
        match self {
            Self::Shopify(client) => client.set_aside(place),
            _ => None,
        }
    }

    fn presume(&self, row: &QuantityRow) {
        if let Self::Amazon(client) = self {
            client.presume(row);
        }
    }

    fn lags(&self, place: &OfferAddress) -> bool {
        match self {
            Self::Amazon(client) => client.lags(place),
            Self::Walmart(client) => client.lags(place),
            _ => false,
        }
    }

    async fn read_each(
        &self,
        places: &[OfferAddress],
    ) -> Result<TimedAnswer<Vec<ListingReading>>, PushError> {
        match self {
            Self::WooCommerce(client) => client.read_each(places).await,
            _ => read_plainly(self, places).await,
        }
    }

    async fn feed(
        &self,
        rows: &[QuantityRow],
        key: &str,
    ) -> Result<TimedAnswer<Vec<RowOutcome>>, PushError> {
        match self {
            Self::Shopify(client) => client.feed(rows, key).await,
            Self::Amazon(client) => client.feed(rows, key).await,
            Self::Walmart(client) => client.feed(rows, key).await,
            Self::WooCommerce(client) => client.feed(rows, key).await,
            Self::Ebay(client) => client.feed(rows, key).await,
            Self::Odoo(client) => client.feed(rows, key).await,
            Self::Generic(client) => client.feed(rows, key).await,
        }
    }
}

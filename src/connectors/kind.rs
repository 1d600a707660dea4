//! Kinds of sales channel. No `match` over them has an arm for the rest, so that the compiler lists what a new kind lacks.

use std::fmt;

use serde::Deserialize;
use state::limits::DAY_MS;

/// A kind of sales channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ChannelKind {
    /// A Shopify store.
    Shopify,
    /// A `WooCommerce` store.
    Woocommerce,
    /// An Amazon seller.
    Amazon,
    /// An eBay seller.
    Ebay,
    /// A seller on Walmart's marketplace.
    Walmart,
    /// An Odoo database.
    Odoo,
    /// Any other shop, by webhooks and an adapter.
    Generic,
}

impl ChannelKind {
    /// All of them.
    pub const ALL: [Self; 7] = [
        Self::Shopify,
        Self::Woocommerce,
        Self::Amazon,
        Self::Ebay,
        Self::Walmart,
        Self::Odoo,
        Self::Generic,
    ];

    /// The name in config files, in the API and in the agreed state.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Shopify => "shopify",
            Self::Woocommerce => "woocommerce",
            Self::Amazon => "amazon",
            Self::Ebay => "ebay",
            Self::Walmart => "walmart",
            Self::Odoo => "odoo",
            Self::Generic => "generic",
        }
    }

    /// The kind of this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// The kind of this name, or an error that names the nearest one.
    pub fn parse(name: &str) -> Result<Self, String> {
        Self::named(name).ok_or_else(|| {
            let near = super::faults::nearest(name, Self::ALL.into_iter().map(Self::name));
            let hint = near.map(|near| format!("; did you mean {near:?}?")).unwrap_or_default();
            format!("there is no kind {name:?}{hint}")
        })
    }

    /// True for an ERP, which is the master of its own stock: a new one is read, and not pushed to until somebody asks for it.
    #[must_use]
    pub const fn is_master(self) -> bool {
        match self {
            Self::Odoo => true,
            Self::Shopify
            | Self::Woocommerce
            | Self::Amazon
            | Self::Ebay
            | Self::Walmart
            | Self::Generic => false,
        }
    }

    /// True if a push names the quantity that it replaces, and the channel refuses it when it shows another one. A `generic`
    /// channel that is not pushed to has no adapter.
    #[must_use]
    pub const fn compares(self, pushes: bool) -> bool {
        match self {
            Self::Shopify => true,
            Self::Generic => pushes,
            Self::Woocommerce | Self::Amazon | Self::Ebay | Self::Walmart | Self::Odoo => false,
        }
    }

    /// True if the channel puts units back on sale when they are shipped, until it is told a quantity again.
    #[must_use]
    pub const fn resells_shipped(self) -> bool {
        match self {
            Self::Walmart => true,
            Self::Shopify
            | Self::Woocommerce
            | Self::Amazon
            | Self::Ebay
            | Self::Odoo
            | Self::Generic => false,
        }
    }

    /// For how long a sender may repeat a delivery, where that is longer than `ingest.dedup_window`: SQS keeps a message for
    /// up to 14 days, eBay names no limit.
    pub(super) const fn repeats_for_ms(self) -> u64 {
        match self {
            Self::Amazon => 15 * DAY_MS,
            Self::Ebay => 30 * DAY_MS,
            Self::Shopify | Self::Woocommerce | Self::Walmart | Self::Odoo | Self::Generic => 0,
        }
    }
}

impl fmt::Display for ChannelKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

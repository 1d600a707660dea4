//! A channel's API as a source of its catalogue.

use channels::catalogue::{CataloguePage, LookedUp};

use super::api::ApiError;
use super::source::ChannelSource;

impl ChannelSource {
    /// One page of the catalogue; `None` if the channel offers none. `page` is `next` of the previous page.
    pub(crate) async fn catalogue_page(
        &self,
        page: Option<&str>,
    ) -> Result<Option<CataloguePage>, ApiError> {
        match self {
            Self::Shopify(store) => store.catalogue_page(page).await.map(Some),
            Self::WooCommerce(store, _) => store.catalogue_page(page).await.map(Some),

            Self::Ebay(ebay) => ebay.catalogue_page(page).await.map(Some),

            Self::Amazon(orders) => orders.catalogue(page).await.map(Some),
            Self::Walmart(orders) => orders.catalogue(page).await.map(Some),
            Self::Odoo(erp) => erp.odoo.catalogue(page).await.map(Some),
            Self::Generic(orders) => orders.catalogue(page).await,
        }
    }

    /// One listing or product, by any id that an order line, a webhook or the catalogue names.
    pub(crate) async fn catalogue_item(&self, id: &str) -> Result<LookedUp, ApiError> {
        match self {
            Self::Shopify(store) => store.catalogue_item(id).await,
            Self::WooCommerce(store, _) => store.catalogue_item(id).await,

            Self::Ebay(ebay) => ebay.catalogue_item(id).await,

            Self::Amazon(orders) => orders.listing(id).await,
            Self::Walmart(orders) => orders.listing(id).await,
            Self::Odoo(erp) => erp.odoo.listing(id).await,
            Self::Generic(orders) => orders.listing(id).await,
        }
    }
}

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

            Self::Ebay(_) => Ok(None),

            Self::Amazon(_) | Self::Walmart(_) | Self::Odoo(_) | Self::Generic(_) => Ok(None),
        }
    }

    /// One listing or product, by any id that an order line, a webhook or the catalogue names.
    pub(crate) async fn catalogue_item(&self, id: &str) -> Result<LookedUp, ApiError> {
        match self {
            Self::Shopify(store) => store.catalogue_item(id).await,
            Self::WooCommerce(store, _) => store.catalogue_item(id).await,

            Self::Ebay(_) => Ok(LookedUp::Unknown),

            Self::Amazon(_) | Self::Walmart(_) | Self::Odoo(_) | Self::Generic(_) => {
                Ok(LookedUp::Unknown)
            }
        }
    }
}

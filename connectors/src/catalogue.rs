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
        let _ = page;
        match self {
            Self::Shopify(_) | Self::WooCommerce(..) => Ok(None),

            Self::Ebay(ebay) => ebay.catalogue_page(page).await.map(Some),

            Self::Amazon(_) | Self::Walmart(_) | Self::Odoo(_) | Self::Generic(_) => Ok(None),
        }
    }

    /// One listing or product, by any id that an order line, a webhook or the catalogue names.
    pub(crate) async fn catalogue_item(&self, id: &str) -> Result<LookedUp, ApiError> {
        let _ = id;
        match self {
            Self::Shopify(_) | Self::WooCommerce(..) => Ok(LookedUp::Unknown),

            Self::Ebay(ebay) => ebay.catalogue_item(id).await,

            Self::Amazon(_) | Self::Walmart(_) | Self::Odoo(_) | Self::Generic(_) => {
                Ok(LookedUp::Unknown)
            }
        }
    }
}

//! The products of an Odoo database, in the order of their ids.

use std::collections::BTreeSet;

use channels::catalogue::{CataloguePage, ChangedProducts, LookedUp};
use hyper::StatusCode;
use serde_json::json;

use super::client::fault;
use super::records::{records, since};
use super::{Odoo, named};
use crate::api::ApiError;
use crate::odoo::parser::catalogue::{FIELDS, products};

const MODEL: &str = "product.product";
/// Products on one page.
const PAGE: usize = 500;

impl Odoo {
    /// One page of the products that are not archived.
    pub(crate) async fn catalogue(&self, page: Option<&str>) -> Result<CataloguePage, ApiError> {
        let (domain, fields) = ([json!(["active", "=", true])], self.product_fields().await?);
        let listed = self.page(MODEL, &domain, &fields, page, PAGE).await?;
        Ok(CataloguePage { next: listed.next, ..self.with_pictures(&listed.body).await? })
    }

    /// One page of those that changed since a time. The name and the type belong to a product's template.
    pub(crate) async fn changed_products(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<ChangedProducts, ApiError> {
        let domain = [
            json!(["active", "=", true]),
            json!("|"),
            json!(["write_date", ">=", since(since_ms)]),
            json!(["product_tmpl_id.write_date", ">=", since(since_ms)]),
        ];
        let listed = self.page(MODEL, &domain, &self.product_fields().await?, page, PAGE).await?;
        if records(&listed.body)?.is_empty() {
            return Ok(ChangedProducts::default());
        }
        Ok(CataloguePage { next: listed.next, ..self.with_pictures(&listed.body).await? }.into())
    }

    /// One product by its id.
    pub(crate) async fn listing(&self, id: &str) -> Result<LookedUp, ApiError> {
        let Ok(id) = id.parse::<u32>().map(u64::from) else { return Ok(LookedUp::Unknown) };
        let body = self.by_id(MODEL, &[id].into(), &self.product_fields().await?).await?;
        if records(&body)?.is_empty() {
            return self.absent(id).await;
        }
        let mut page = self.with_pictures(&body).await?;
        match page.unreadable.pop() {
            Some(why) => Err(ApiError::Unreadable(why)),
            None => Ok(page.products.pop().map_or(LookedUp::Deleted, LookedUp::Found)),
        }
    }

    /// Judges a product that a search does not find. A search also hides those of other companies, but `read` refuses them.
    async fn absent(&self, id: u64) -> Result<LookedUp, ApiError> {
        let asked = json!({ "ids": [id], "fields": ["active"] });
        let answer = self.call(self.session().await?, MODEL, "read", &asked).await?;
        let is_deleted = fault(&answer).0.ends_with("MissingError")
            || (answer.status != StatusCode::FORBIDDEN && records(&answer.success()?)?.is_empty());
        Ok(if is_deleted { LookedUp::Deleted } else { LookedUp::Unknown })
    }

    async fn product_fields(&self) -> Result<Vec<&'static str>, ApiError> {
        Ok(FIELDS.into_iter().chain([self.session().await?.version.storable()]).collect())
    }

    /// Parses products. Those with a picture are found by a search, because the field of a picture holds its bytes.
    async fn with_pictures(&self, body: &[u8]) -> Result<CataloguePage, ApiError> {
        let domain = json!([
            ["id", "in", named(body, "id")?],
            "|",
            ["image_variant_1920", "!=", false],
            ["product_tmpl_id.image_1920", "!=", false],
        ]);
        let pictured: Option<BTreeSet<u64>> = match self.find(MODEL, domain, &["id"]).await {
            Ok(found) => Some(named(&found, "id")?),
            Err(error @ ApiError::Limited { .. }) => return Err(error),
            // The known pictures stay.
            Err(_) => None,
        };
        let base_url = self.settings.base_url.trim_end_matches('/');
        let picture = |id| {
            let url = || format!("{base_url}/web/image/{MODEL}/{id}/image_512");
            Some(if pictured.as_ref()?.contains(&id) { url() } else { String::new() })
        };
        products(body, picture).map_err(ApiError::Unreadable)
    }
}

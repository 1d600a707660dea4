//! The products of an Odoo database, in the order of their ids.

use std::collections::BTreeSet;

use hyper::StatusCode;
use parsing::catalogue::{CataloguePage, ChangedProducts, LookupResult};
use serde_json::{Value, json};

use super::client::exception;
use super::records::{records, since};
use super::{Odoo, named};
use crate::api::{ApiError, ChangesPage};
use crate::odoo::parser::catalogue::{COST, FIELDS, products};

const MODEL: &str = "product.product";
/// Products on one page.
const PAGE: usize = 500;

impl Odoo {
    /// One page of the products that are not archived.
    pub(crate) async fn catalogue(&self, page: Option<&str>) -> Result<CataloguePage, ApiError> {
        let listed = self.product_page(&[json!(["active", "=", true])], page).await?;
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
        let listed = self.product_page(&domain, page).await?;
        if records(&listed.body)?.is_empty() {
            return Ok(ChangedProducts::default());
        }
        Ok(CataloguePage { next: listed.next, ..self.with_pictures(&listed.body).await? }.into())
    }

    /// One product by its id.
    pub(crate) async fn listing(&self, id: &str) -> Result<LookupResult, ApiError> {
        let Ok(id) = id.parse::<u32>().map(u64::from) else { return Ok(LookupResult::Unknown) };
        let body = self.product_page(&[json!(["id", "in", [id]])], None).await?.body;
        if records(&body)?.is_empty() {
            return self.absent(id).await;
        }
        let mut page = self.with_pictures(&body).await?;
        match page.unreadable.pop() {
            Some(reason) => Err(ApiError::Unreadable(reason)),
            None => Ok(page.products.pop().map_or(LookupResult::Deleted, LookupResult::Found)),
        }
    }

    /// Decides whether a product that a search does not find is deleted. A search also hides the products of other
    /// companies, but `read` refuses those with an error.
    async fn absent(&self, id: u64) -> Result<LookupResult, ApiError> {
        let request = json!({ "ids": [id], "fields": ["active"] });
        let response = self.call(self.session().await?, MODEL, "read", &request).await?;
        let is_deleted = exception(&response).0.ends_with("MissingError")
            || (response.status != StatusCode::FORBIDDEN
                && records(&response.success()?)?.is_empty());
        Ok(if is_deleted { LookupResult::Deleted } else { LookupResult::Unknown })
    }

    /// One page of the products in a domain. Odoo refuses the whole call if the user may not read costs, so it is then
    /// repeated without them.
    async fn product_page(
        &self,
        domain: &[Value],
        page: Option<&str>,
    ) -> Result<ChangesPage, ApiError> {
        let storable = self.session().await?.version.storable();
        let mut fields: Vec<&str> = FIELDS.into_iter().chain([storable, COST]).collect();
        match self.page(MODEL, domain, &fields, page, PAGE).await {
            Err(ApiError::Unauthorised(denial)) if denial.status == Some(StatusCode::FORBIDDEN) => {
            }
            listed => return listed,
        }
        fields.pop();
        self.page(MODEL, domain, &fields, page, PAGE).await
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

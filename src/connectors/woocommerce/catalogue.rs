//! The catalogue of a `WooCommerce` store: first its products, then all variations with their parents.
//!
//! Lists are sorted by id, and a page is found by counting from the front. A deletion moves all later rows forward. So
//! each page begins with the last row of the previous one. If that row is missing, the reading steps back.

use parsing::catalogue::{CataloguePage, ChangedProducts, LookupResult, SkippedPart};
use serde::{Deserialize, Serialize};
use types::catalogue::Product;

use super::{WoocommerceOrders, modified_since};
use crate::api::{ApiCall, ApiError, HttpResponse, check_page};
use crate::paging::read_cursor;
use crate::woocommerce::parser::catalogue::{self, FIELDS, ProductRow, ProductRows};

const PRODUCTS: &str = "/wp-json/wc/v3/products";
/// The variations of all products, since `WooCommerce` 10.3.
const VARIATIONS: &str = "/wp-json/wc/v3/variations";
const SETTINGS: &str = "/wp-json/wc/v3/settings/products";
/// Most rows on one page, as the API allows.
const PAGE: usize = 100;
/// Most variations that are read of one product.
const VARIATIONS_MAX: usize = 5_000;

#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
enum CatalogueList {
    #[default]
    Products,
    Variations,
    /// Variable products, each with a call for its variations. Only for stores without [`VARIATIONS`].
    Parents,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
struct CatalogueCursor {
    list: CatalogueList,
    offset: usize,
    /// The greatest id that was reported.
    last_id: u64,
    /// True if the previous page had nothing new. A row that a plugin hides must not make the reading step back forever.
    has_returned: bool,
}

struct ListPage {
    list: ProductRows,
    is_last: bool,
}

impl CatalogueList {
    const fn page_size(self) -> usize {
        if matches!(self, Self::Parents) { PAGE / 10 } else { PAGE }
    }
}

/// Leaves out one page, as when a plugin fails on one of its products.
pub(super) fn skip_part(page: Option<&str>) -> SkippedPart {
    let at: CatalogueCursor = read_cursor(page).unwrap_or_default();
    let offset = at.offset + at.list.page_size();
    let rows = if at.list == CatalogueList::Variations { "variations" } else { "products" };
    let name = format!("up to {} {rows} after the id {}", at.list.page_size(), at.last_id);
    let next = leading_to(Some(CatalogueCursor { offset, has_returned: true, ..at })).next;
    SkippedPart { name, next }
}

impl WoocommerceOrders {
    /// One page of the catalogue. `cursor` is `next` of the previous page.
    pub async fn catalogue_page(&self, cursor: Option<&str>) -> Result<CataloguePage, ApiError> {
        let mut page = self.products_page(None, cursor).await?.page;
        // One call here saves the audit two calls for each product at the threshold. After an error, the audit fetches
        // the threshold itself.
        if !page.inactive.is_empty()
            && let Ok(threshold) = Box::pin(self.out_of_stock_threshold()).await
        {
            page.inactive.retain(|id| {
                let mut items = page.products.iter().flat_map(|product| &product.items);
                items.any(|item| item.spec.id == *id && item.quantity > Some(threshold))
            });
        }
        Ok(page)
    }

    /// Returns true if a published listing is out of stock by its status, with more units than the store's threshold.
    pub(crate) async fn is_blocked(&self, id: &str) -> Result<bool, ApiError> {
        let Ok(id) = id.parse() else { return Ok(false) };
        let Some(row) = self.product_row(id).await? else { return Ok(false) };
        let Some(units) = row.units_off_sale() else { return Ok(false) };
        if let Some(parent) = row.parent()
            && !self.product_row(parent).await?.as_ref().is_some_and(ProductRow::is_published)
        {
            return Ok(false);
        }
        Ok(units > self.out_of_stock_threshold().await?)
    }

    /// The store's threshold. If the store hides its settings from this key, any quantity may be below it.
    async fn out_of_stock_threshold(&self) -> Result<i64, ApiError> {
        let response = self.send(ApiCall::get(SETTINGS).query("_fields", "id,value")).await;
        match response.and_then(HttpResponse::success) {
            Ok(body) => catalogue::out_of_stock_threshold(&body).map_err(ApiError::Unreadable),
            Err(ApiError::Unauthorised(_) | ApiError::NotFound(_)) => Ok(i64::MAX),
            Err(error) => Err(error),
        }
    }

    /// One page of the products and variations that changed since a time. A restore from the trash is a change, and so is
    /// a new quantity. The change of a variation also changes its product.
    pub(super) async fn changed_products(
        &self,
        since_ms: u64,
        cursor: Option<&str>,
    ) -> Result<ChangedProducts, ApiError> {
        self.products_page(Some(since_ms), cursor).await
    }

    async fn products_page(
        &self,
        since_ms: Option<u64>,
        cursor: Option<&str>,
    ) -> Result<ChangedProducts, ApiError> {
        let at: CatalogueCursor = read_cursor(cursor)?;
        let start_of = |list| CatalogueCursor { list, ..CatalogueCursor::default() };
        let size = at.list.page_size();
        let mut call = match at.list {
            CatalogueList::Products => ApiCall::get(PRODUCTS),
            CatalogueList::Variations => ApiCall::get(VARIATIONS),
            CatalogueList::Parents => ApiCall::get(PRODUCTS).query("type", "variable"),
        };
        if let Some(since_ms) = since_ms {
            call = modified_since(call, since_ms);
        }
        let ListPage { list, is_last } = match self.list(call, at.offset, size).await {
            Err(ApiError::NotFound(_)) if at.list == CatalogueList::Variations => {
                return Ok(leading_to(Some(start_of(CatalogueList::Parents))).into());
            }
            page => page?,
        };
        let ProductRows { mut rows, unreadable } = list;
        let is_joined = rows.first().is_some_and(|first| first.id <= at.last_id);
        if at.offset > 0 && !is_joined && !at.has_returned && unreadable.is_empty() {
            let offset = at.offset.saturating_sub(size - 1);
            return Ok(leading_to(Some(CatalogueCursor { offset, ..at })).into());
        }
        rows.retain(|row| row.id > at.last_id);
        let last_id = rows.iter().map(|row| row.id).max();
        if is_joined && last_id.is_none() && at.has_returned && !is_last {
            return Err(ApiError::Unusable(
                "the store repeats a page of products. A plugin or a cache may ignore the page offset"
                    .into(),
            ));
        }
        let outlines = rows.iter().filter_map(ProductRow::outline).collect();
        let mut page =
            CataloguePage { unreadable, inactive: inactive(&rows), ..CataloguePage::default() };
        let mut products = Vec::new();
        match at.list {
            CatalogueList::Products => products.extend(rows.iter().map(|row| row.with(&[]))),
            CatalogueList::Variations => products = self.with_parents(rows).await?,
            CatalogueList::Parents => {
                for row in &rows {
                    products.push(self.with_variations(row, &mut page).await?);
                }
            }
        }
        products.retain(|product| !product.items.is_empty());
        let next = if is_last {
            (at.list == CatalogueList::Products).then(|| start_of(CatalogueList::Variations))
        } else {
            let (offset, has_returned) = (at.offset + size - 1, last_id.is_none());
            Some(CatalogueCursor {
                offset,
                last_id: last_id.unwrap_or(at.last_id),
                has_returned,
                ..at
            })
        };
        let page = CataloguePage { products, next: leading_to(next).next, ..page };
        Ok(ChangedProducts { outlines, ..page.into() })
    }

    /// One product or variation; `None` if it is deleted.
    async fn product_row(&self, id: u64) -> Result<Option<ProductRow>, ApiError> {
        let call = ApiCall::get(PRODUCTS).segment(&id.to_string()).query("_fields", FIELDS);
        let response = self.send(call).await?;
        // Any other 404 means that the API itself is missing.
        let error: serde_json::Value = serde_json::from_slice(&response.body).unwrap_or_default();
        if error.get("code").is_some_and(|code| code == "woocommerce_rest_product_invalid_id") {
            return Ok(None);
        }
        catalogue::row(&response.success()?).map(Some).map_err(ApiError::Unreadable)
    }

    /// A product with its variations, or a variation with its parent.
    pub async fn catalogue_item(&self, id: &str) -> Result<LookupResult, ApiError> {
        let Ok(id) = id.parse() else { return Ok(LookupResult::Unknown) };
        let Some(row) = self.product_row(id).await? else { return Ok(LookupResult::Deleted) };
        Ok(if row.is_trashed() {
            LookupResult::Deleted
        } else if row.parent().is_some() {
            self.with_parents(vec![row])
                .await?
                .pop()
                .map_or(LookupResult::Unknown, LookupResult::Found)
        } else if row.is_variable() {
            LookupResult::Found(self.with_variations(&row, &mut CataloguePage::default()).await?)
        } else {
            LookupResult::Found(row.with(&[]))
        })
    }

    /// The products of these variations. One whose parent is gone is left out.
    async fn with_parents(&self, mut rows: Vec<ProductRow>) -> Result<Vec<Product>, ApiError> {
        rows.sort_by_key(ProductRow::parent);
        let families = || rows.chunk_by(|one, next| one.parent() == next.parent());
        let ids: Vec<String> =
            families().filter_map(|family| Some(family.first()?.parent()?.to_string())).collect();
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        let call = ApiCall::get(PRODUCTS).query("include", &ids.join(","));
        let parents = self.list(call, 0, PAGE).await?.list.rows;
        let product = |variations: &[ProductRow]| {
            let id = variations.first()?.parent()?;
            Some(parents.iter().find(|parent| parent.id == id)?.with(variations))
        };
        Ok(families().filter_map(product).collect())
    }

    /// A product with all its variations. Adds the unreadable and the inactive ones to `notes`.
    async fn with_variations(
        &self,
        parent: &ProductRow,
        notes: &mut CataloguePage,
    ) -> Result<Product, ApiError> {
        let (mut rows, mut is_complete) = (Vec::new(), false);
        for offset in (0..VARIATIONS_MAX).step_by(PAGE) {
            let call = ApiCall::get(PRODUCTS).segment(&parent.id.to_string()).segment("variations");
            let mut page = self.list(call, offset, PAGE).await?;
            rows.append(&mut page.list.rows);
            notes.unreadable.append(&mut page.list.unreadable);
            is_complete = page.is_last;
            if is_complete {
                break;
            }
        }
        notes.inactive.extend(inactive(&rows));
        Ok(Product { is_whole: is_complete, ..parent.with(&rows) })
    }

    /// Rows of any status but the trash. A plugin may hide some, so a short page is the last only if no total is named.
    async fn list(&self, call: ApiCall, offset: usize, size: usize) -> Result<ListPage, ApiError> {
        let call = call
            .query("status", "any")
            .query("orderby", "id")
            .query("order", "asc")
            .query("per_page", &size.to_string())
            .query("offset", &offset.to_string())
            .query("_fields", FIELDS);
        let response = self.send(call).await?;
        let total = response.headers.get("x-wp-total");
        let total: Option<usize> = total.and_then(|total| total.to_str().ok()?.parse().ok());
        let list = catalogue::rows(&response.success()?).map_err(ApiError::Unreadable)?;
        let count = list.rows.len() + list.unreadable.len();
        check_page(count, size)?;
        Ok(ListPage { list, is_last: total.map_or(count < size, |total| offset + size >= total) })
    }
}

fn inactive(rows: &[ProductRow]) -> Vec<String> {
    rows.iter().filter(|row| row.units_off_sale().is_some()).map(|row| row.id.to_string()).collect()
}

fn leading_to(next: Option<CatalogueCursor>) -> CataloguePage {
    let next = next.and_then(|next| serde_json::to_string(&next).ok());
    CataloguePage { next, ..CataloguePage::default() }
}

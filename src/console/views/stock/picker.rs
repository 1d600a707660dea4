//! The suggestions of the product picker, which `products.js` shows below a field.

use askama::Template;

use super::{DEFAULT_ORDER, PageParams, given};
use crate::filters;
use crate::reply::{self, Outcome};
use crate::visit::Visit;
use client::calls;
use schema::stock::{SkuFilters, StockDetails};

const SUGGESTIONS_MAX: usize = 8;

#[derive(Template)]
#[template(path = "stock/picker.html")]
struct PickerPart {
    products: Vec<StockDetails>,
}

pub(super) async fn suggest(visit: &Visit) -> Outcome {
    let PageParams { search, .. } = visit.input()?;
    let query = SkuFilters {
        search: given(&search),
        sort: Some(DEFAULT_ORDER.into()),
        limit: Some(SUGGESTIONS_MAX),
        ..SkuFilters::default()
    };
    let products = visit.fetch(calls::list_stock().query(&query)).await?.items;
    reply::parts(&PickerPart { products })
}

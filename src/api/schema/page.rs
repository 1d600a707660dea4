//! Lists, which come in pages.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// Most items on one page.
pub const PAGE_MAX: usize = 1000;
/// Items on one page if the request names no number.
const PAGE_DEFAULT: usize = 100;

/// One page of a list.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ListPage<T> {
    /// The items.
    pub items: Vec<T>,
    /// Send this as `cursor` to get the next page. Null on the last page.
    pub next: Option<String>,
}

/// Which page of a list.
#[derive(Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct Paging {
    /// Items a page: 100 if not given, at most 1000.
    pub limit: Option<usize>,
    /// `next` of the previous page.
    pub cursor: Option<String>,
}

impl Paging {
    /// The number of items on the page.
    #[must_use]
    pub fn limit(&self) -> usize {
        page_size(self.limit)
    }
}

/// The number of items on a page, for the requested number.
#[must_use]
pub fn page_size(requested: Option<usize>) -> usize {
    requested.unwrap_or(PAGE_DEFAULT).clamp(1, PAGE_MAX)
}

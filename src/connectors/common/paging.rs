//! The cursors of lists that the node reads page by page. A cursor is `next` of the previous page.

use parsing::catalogue::CataloguePage;
use parsing::poll::RecordsPage;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::api::ApiError;

/// Begins the cursors of a first poll's recent changes.
const RECENT: &str = "recent ";

/// The error for a cursor that no page has given.
pub(crate) fn no_such_page() -> ApiError {
    ApiError::Refused("no such page".into())
}

/// Parses a cursor that [`with_cursor`] has written. Without one, the list starts at its first page.
pub(crate) fn read_cursor<T: DeserializeOwned + Default>(
    page: Option<&str>,
) -> Result<T, ApiError> {
    page.map_or_else(|| Ok(T::default()), serde_json::from_str).map_err(|_| no_such_page())
}

/// Sets the cursor of a page.
pub(crate) fn with_cursor(page: CataloguePage, next: Option<impl Serialize>) -> CataloguePage {
    CataloguePage { next: next.and_then(|next| serde_json::to_string(&next).ok()), ..page }
}

/// A page of a first poll that lists the open orders, and then all recent changes. An order that ships in between is on the
/// second list. Each variant has the channel's own cursor.
#[derive(Clone, Copy)]
pub(crate) enum FirstPoll<'a> {
    OpenOrders(Option<&'a str>),
    RecentChanges(Option<&'a str>),
}

impl<'a> FirstPoll<'a> {
    pub(crate) fn at(page: Option<&'a str>) -> Self {
        match page.and_then(|page| page.strip_prefix(RECENT)) {
            None => Self::OpenOrders(page),
            Some(cursor) => Self::RecentChanges((!cursor.is_empty()).then_some(cursor)),
        }
    }

    /// Replaces the channel's cursor in this page with one that also names the list.
    pub(crate) fn continued(self, page: RecordsPage) -> RecordsPage {
        let next = match self {
            Self::OpenOrders(_) => page.next.or_else(|| Some(RECENT.into())),
            Self::RecentChanges(_) => page.next.map(|next| format!("{RECENT}{next}")),
        };
        RecordsPage { next, ..page }
    }
}

//! Places that a channel lists by itself, such as its warehouses and shops.

use serde_json::Value;

use super::api::ApiError;

/// Most pages of a list of places.
const PAGES_MAX: usize = 200;
/// Places after which no further page is read: ten times as many as a channel may have in the ledger.
const PLACES_MAX: usize = 10 * types::limits::PLACES_MAX;

/// A place from which a channel sells or ships, as the channel lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedPlace {
    /// The channel's own id of it.
    pub id: String,
    pub name: String,
    /// Whether it is in use; `None` if the channel does not say.
    pub is_active: Option<bool>,
}

/// Parses a list of places. `read` returns `None` for a place of another shape, which makes the whole answer an error.
pub(crate) fn listed<T>(
    places: Option<&Value>,
    read: impl Fn(&Value) -> Option<T>,
) -> Result<Vec<T>, ApiError> {
    if places.is_some_and(Value::is_null) {
        return Ok(Vec::new());
    }
    let places = places.and_then(Value::as_array);
    let places = places.and_then(|places| places.iter().map(read).collect());
    places.ok_or_else(|| ApiError::Unreadable("it is no list of places".into()))
}

pub(crate) struct PlacesPage {
    pub(crate) places: Vec<ListedPlace>,
    pub(crate) next: Option<String>,
}

/// Reads the pages of a list of places one after another. `read` gets `next` of the previous page.
pub(crate) async fn all_places<F: Future<Output = Result<PlacesPage, ApiError>>>(
    read: impl Fn(Option<String>) -> F,
) -> Result<Vec<ListedPlace>, ApiError> {
    let (mut places, mut next) = (Vec::new(), None);
    for _ in 0..PAGES_MAX {
        let page = read(next).await?;
        places.extend(page.places);
        next = page.next;
        if next.is_none() {
            return Ok(places);
        }
        if places.len() > PLACES_MAX {
            break;
        }
    }
    Err(ApiError::Unusable(format!(
        "the list of places has more than {PAGES_MAX} pages or {PLACES_MAX} places"
    )))
}

/// A text field of a place.
pub(crate) fn text(place: &Value, name: &str) -> Option<String> {
    place.get(name)?.as_str().map(Into::into)
}

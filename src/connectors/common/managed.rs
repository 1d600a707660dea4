//! Stock that a channel keeps for the seller in its own warehouses, or in those of a fulfilment service. It is only read.

use std::time::Duration;

use async_trait::async_trait;
use parsing::managed::{ManagedLevel, ManagedPage};
use tokio::time::sleep;
use types::limits::CATALOGUE_ENTRIES_MAX;

use crate::api::ApiError;

/// Most pages of one list.
const PAGES_MAX: usize = 20_000;
/// Tries of one page.
const TRIES_MAX: u32 = 4;

/// The calls of a channel that ships from warehouses which the seller does not run.
#[async_trait]
pub trait ManagedStock: Send + Sync {
    /// All places where the seller may have such stock.
    async fn places(&self) -> ManagedPlaces;

    /// All levels of a place, or those of one listing. The whole list may leave out a listing that exists.
    async fn levels(&self, place: &str, listing: Option<&str>) -> Result<ManagedLevels, ApiError>;

    /// The permission that these calls need, as advice.
    fn permission(&self) -> &'static str;
}

/// The places of a seller, as far as they can be listed.
#[derive(Debug)]
pub struct ManagedPlaces {
    /// The known ones.
    pub places: Vec<ManagedPlace>,
    /// Set if there may be others.
    pub failure: Option<ApiError>,
}

/// The levels of a place, as far as they can be read.
#[derive(Debug, Default)]
pub struct ManagedLevels {
    /// The known ones.
    pub levels: Vec<ManagedLevel>,
    /// Set if there may be others. A person must be told.
    pub failure: Option<ApiError>,
}

/// A place that the seller does not run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManagedPlace {
    /// Its name, which becomes a part of its location's.
    pub name: String,
    /// True if the channel says that the seller uses it. Otherwise only its levels tell.
    pub is_used: bool,
}

/// Reads the pages of a list one after another. `read` gets `next` of the previous page.
pub(crate) async fn all_pages<F: Future<Output = Result<ManagedPage, ApiError>>>(
    pause: Duration,
    read: impl Fn(Option<String>) -> F,
) -> Result<Vec<ManagedLevel>, ApiError> {
    let (mut levels, mut next, mut tries) = (Vec::new(), None, 1);
    for _ in 0..PAGES_MAX {
        let page = match read(next.clone()).await {
            Err(ApiError::Limited { wait_ms }) if tries < TRIES_MAX => {
                tries += 1;
                sleep(Duration::from_millis(wait_ms)).await;
                continue;
            }
            page => page?,
        };
        levels.extend(page.levels);
        if page.next.is_none() {
            return Ok(levels);
        } else if page.next == next || levels.len() > CATALOGUE_ENTRIES_MAX {
            break;
        }
        (next, tries) = (page.next, 1);
        sleep(pause).await;
    }
    Err(ApiError::Unusable("the pages of its list of stock do not end".into()))
}

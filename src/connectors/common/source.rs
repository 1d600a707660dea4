//! A channel's API as a source of orders: one order by its id, or all changes since a time.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use parsing::catalogue::{CataloguePage, ChangedProducts, LookupResult, SkippedPart};
use parsing::poll::{PolledRecord, RecordsPage};
use types::Millis;

use crate::api::{ApiError, check_page};
use crate::connect::{Subscribing, Subscriptions};
use crate::erp::Erp;
use crate::managed::ManagedStock;
use crate::places::ListedPlace;
use crate::settings::ChannelConfig;

/// Returns the time since which the ledger counts the movements of a channel.
pub type CountedSince = Arc<dyn Fn() -> Millis + Send + Sync>;

/// Returns true if the ledger has several places for the channel.
pub type HasPlaces = Arc<dyn Fn() -> bool + Send + Sync>;

/// Returns true if the ledger follows the stock of the channel.
pub type IsMaster = Arc<dyn Fn() -> bool + Send + Sync>;

/// The questions that a source can ask the ledger about its channel.
pub struct LedgerView {
    /// The time since which the ledger records the channel's movements.
    pub counted_since: CountedSince,
    /// With several places, an order must say from which one it ships.
    pub has_places: HasPlaces,
    /// A master's free stock leaves out all its demand, and not only its reservations.
    pub is_master: IsMaster,
}

/// A ledger that counts everything, at one place.
impl Default for LedgerView {
    fn default() -> Self {
        Self {
            counted_since: Arc::new(|| 0),
            has_places: Arc::new(|| false),
            is_master: Arc::new(|| false),
        }
    }
}

/// A channel's API as a source of orders.
#[async_trait]
pub trait OrderSource: Send + Sync + 'static {
    /// One order; `None` if the channel does not know it.
    async fn order(&self, id: &str) -> Result<Option<PolledRecord>, ApiError>;

    /// One page of the changes since a time, which is included. `page` is `next` of the previous page.
    async fn changes(&self, since_ms: u64, page: Option<&str>) -> Result<RecordsPage, ApiError>;

    /// Like [`changes`](Self::changes), with as few calls as possible. It may leave out changes that sell nothing.
    async fn recent_changes(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<RecordsPage, ApiError> {
        self.changes(since_ms, page).await
    }

    /// Like [`changes`](Self::changes), for the first poll of a channel that was connected at `connected_ms`. It may leave out
    /// orders that were finished by then, if their later changes date each shipment or are marked as
    /// [history](types::order::History).
    async fn first_changes(
        &self,
        since_ms: u64,
        _connected_ms: u64,
        page: Option<&str>,
    ) -> Result<RecordsPage, ApiError> {
        self.changes(since_ms, page).await
    }

    /// Returns true if [`changes`](Self::changes) omits an order for a while after each of its changes.
    fn hides_changed_orders(&self) -> bool {
        false
    }

    /// One page that includes the orders placed since a time, even if they have just changed.
    async fn placed(&self, since_ms: u64, page: Option<&str>) -> Result<RecordsPage, ApiError> {
        self.changes(since_ms, page).await
    }

    /// One page of the stock writes that the shop's plugin has logged since a time. `newest_ms` is the shop's current time.
    async fn stock_writes(
        &self,
        _since_ms: u64,
        _page: Option<&str>,
    ) -> Result<RecordsPage, ApiError> {
        Ok(RecordsPage::default())
    }

    /// Returns true if the polls alone use most of the pages of changes that the channel allows.
    fn has_scarce_pages(&self) -> bool {
        false
    }

    /// Returns true if an order that the channel no longer knows was deleted. Other channels hide some existing orders:
    /// old ones, or unpaid ones.
    fn deletes(&self) -> bool {
        false
    }

    /// Those of at most a hundred orders that the channel no longer lists. Only called for channels that delete orders.
    async fn unlisted(&self, _ids: &[String]) -> Result<Vec<String>, ApiError> {
        Ok(Vec::new())
    }

    /// Topics of the webhooks that the channel has switched off, among those whose address ends like this.
    async fn silenced(&self, _address_end: &str) -> Result<Vec<String>, ApiError> {
        Ok(Vec::new())
    }

    /// Creates, repairs or deletes the subscriptions of the channel's webhooks, or of its queue. Subscriptions for
    /// other addresses stay as they are. The call is idempotent.
    async fn subscribe(
        &self,
        _channel: &ChannelConfig,
        _how: Subscribing,
    ) -> Result<Subscriptions, ApiError> {
        Ok(Subscriptions::default())
    }

    /// One page of the catalogue; `None` if the channel offers none. `page` is `next` of the previous page.
    async fn catalogue(&self, _page: Option<&str>) -> Result<Option<CataloguePage>, ApiError> {
        Ok(None)
    }

    /// Names the part of the catalogue to which a page belongs, and returns the cursor that skips that part.
    fn skip_catalogue_part(&self, _page: Option<&str>) -> SkippedPart {
        SkippedPart { name: "the rest".into(), next: None }
    }

    /// One page of the products that changed since a time. Only called for kinds with [product
    /// polls](crate::kind::PollSpec::products).
    async fn changed_products(
        &self,
        _since_ms: u64,
        _page: Option<&str>,
    ) -> Result<ChangedProducts, ApiError> {
        Ok(ChangedProducts::default())
    }

    /// One listing or product, by any id that an order line, a webhook or the catalogue names.
    async fn look_up(&self, _id: &str) -> Result<LookupResult, ApiError> {
        Ok(LookupResult::Unknown)
    }

    /// Listings that may be blocked although the catalogue does not mark them, by any of their ids. It takes one call at most,
    /// so each request may cover another part of the channel.
    async fn suspected_blocked(&self) -> Result<Vec<String>, ApiError> {
        Ok(Vec::new())
    }

    /// Returns true if a fault keeps customers from buying a listing. The seller's own choice, such as a draft, is no
    /// fault. Neither is a status that only follows the quantity.
    async fn is_blocked(&self, _id: &str) -> Result<bool, ApiError> {
        Ok(false)
    }

    /// The places that the channel lists.
    async fn places(&self) -> Result<Vec<ListedPlace>, ApiError> {
        Err(ApiError::Refused("shops of this kind have one location".into()))
    }

    /// The id that orders name for the place which pushes reach without `api.location_id`; `None` if the account does not say.
    async fn default_place(&self) -> Result<Option<String>, ApiError> {
        Ok(None)
    }

    /// Learns what must be known to understand webhooks, also where another node polls.
    async fn prepare(&self) -> Result<(), ApiError> {
        Ok(())
    }

    /// A note for `channel status`: the names of the locations whose ids are in the config, or why the channel does not
    /// say from which places it ships.
    fn locations(&self) -> Option<String> {
        None
    }

    /// The stock that the channel keeps for the seller, if it has warehouses.
    fn managed_stock(&self) -> Option<&dyn ManagedStock> {
        None
    }

    /// The channel as an ERP, if it is one.
    fn erp(&self) -> Option<&dyn Erp> {
        None
    }
}

/// Parses an order, if the channel has returned one.
pub(crate) fn parsed_order(
    body: Option<Bytes>,
    parse: impl Fn(&[u8]) -> Result<PolledRecord, String>,
) -> Result<Option<PolledRecord>, ApiError> {
    body.map(|body| parse(&body)).transpose().map_err(ApiError::Unreadable)
}

/// A parsed page, unless it has more records than were asked for.
pub(crate) fn within(
    page: Result<RecordsPage, String>,
    requested: usize,
) -> Result<RecordsPage, ApiError> {
    let page = page.map_err(ApiError::Unreadable)?;
    check_page(page.records.len(), requested)?;
    Ok(page)
}

//! The in-memory shop behind the interfaces of a connector, with faults that a test sets.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use connectors::api::{ApiError, gate};
use connectors::compared::UNKNOWN;
use connectors::pushed::FEED_ROWS_MIN;
use connectors::{
    Calls, OfferAddress, OrderSource, PushError, QuantityApi, QuantityRow, RowOutcome,
    TimedResponse,
};
use memory_shop::MemoryShop;
use parking_lot::{Mutex, MutexGuard};
use parsing::ParseResult;
use parsing::catalogue::{CataloguePage, ChangedProducts, LookupResult};
use parsing::poll::{PolledRecord, RecordsPage};
use state::NodeId;
use tokio::time::{Instant, sleep};

use super::FakeCatalogue;

const CALL_TIME: Duration = Duration::from_millis(100);
const FEED_TIME: Duration = Duration::from_secs(120);

/// A write: its time, its node, its rows, and whether it was a feed.
pub(crate) type Sent = (Instant, NodeId, Vec<QuantityRow>, bool);
type Outcomes = Result<TimedResponse<Vec<RowOutcome>>, PushError>;

/// The shop as one node calls it.
#[derive(Clone)]
pub(crate) struct FakeShop {
    pub(crate) node: NodeId,
    pub(crate) limits: Calls,
    state: Arc<Mutex<ShopState>>,
}

#[derive(Default)]
pub(crate) struct ShopState {
    pub(crate) stock: MemoryShop,
    pub(crate) catalogue: Option<FakeCatalogue>,
    pub(crate) clock_behind_ms: u64,
    /// The units that open orders reserve, by SKU.
    pub(crate) unshipped: BTreeMap<String, i64>,

    pub(crate) sent: Vec<Sent>,
    pub(crate) reads: u64,
    /// The time of each call about quantities, and its node.
    pub(crate) arrived: Vec<(Instant, NodeId)>,
    /// SKUs that make every call with them fail.
    pub(crate) unreadable: BTreeSet<String>,
    /// SKUs whose quantity the shop rejects.
    pub(crate) refused: BTreeSet<String>,
    /// The number of further calls in which the shop denies that it has a SKU.
    pub(crate) denied: BTreeMap<String, u32>,
    /// SKUs whose quantity the shop accepts, although it responds with an error.
    pub(crate) throws: BTreeSet<String>,
    /// True if the shop accepts quantities and never shows them.
    pub(crate) forgets: bool,
    /// Further calls that each write needs first.
    pub(crate) calls_before: usize,
    /// The pause of each node between those calls.
    pub(crate) pauses: BTreeMap<NodeId, Duration>,
    /// The responses to the next writes.
    pub(crate) faults: Vec<PushError>,
    /// True if the next write gets no response, and is left in `stalled` for the test to apply.
    pub(crate) stalls: bool,
    pub(crate) stalled: Vec<QuantityRow>,

    pub(crate) poll_time: Duration,
    /// The response to each poll of orders or products.
    pub(crate) poll_error: Option<ApiError>,
    /// If set, the shop deletes orders without a webhook, and gives this response to a search for them.
    pub(crate) unlisted: Option<Result<Vec<String>, ApiError>>,
    /// Names the next page by the number of the call.
    pub(crate) next_page: Option<fn(usize) -> usize>,
    /// Pages of orders that were requested.
    pub(crate) pages: usize,
    /// The first pages among them.
    pub(crate) first_pages: usize,
    /// Orders that were listed on them.
    pub(crate) listed: usize,
}

impl ShopState {
    /// Returns true if this call denies that the shop has a SKU.
    fn denies(&mut self, sku: &str) -> bool {
        let calls = self.denied.get_mut(sku).filter(|calls| **calls > 0);
        calls.map(|calls| *calls -= 1).is_some()
    }
}

impl FakeShop {
    /// An empty shop with these limits on the rows of a call and of a feed.
    pub(crate) fn with(rows_max: usize, feed_rows_max: usize) -> Self {
        let limits = Calls {
            rows_max,
            calls_a_set: 1,
            reads_max: 250,
            feed_rows_max,
            feed_rows_min: FEED_ROWS_MIN,
            located: false,
        };
        Self { node: 1, limits, state: Arc::default() }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, ShopState> {
        self.state.lock()
    }

    pub(crate) fn fails(&self, fault: PushError) {
        self.lock().faults.push(fault);
    }

    pub(crate) fn sent(&self) -> Vec<Sent> {
        self.lock().sent.clone()
    }

    /// Makes a call, as soon as the permit allows it.
    async fn call(&self) -> Result<(), PushError> {
        gate::pass().await?;
        self.lock().arrived.push((Instant::now(), self.node));
        Ok(())
    }

    async fn write(&self, rows: &[QuantityRow], is_feed: bool) -> Outcomes {
        let calls_before = self.lock().calls_before;
        for _ in 0..calls_before {
            self.call().await?;
            let pause = self.lock().pauses.get(&self.node).copied();
            sleep(pause.unwrap_or(Duration::from_millis(20))).await;
        }
        let outcomes: Vec<RowOutcome> = rows.iter().map(|row| self.outcome(row)).collect();
        let (mut rows, mut next) = (rows.to_vec(), outcomes.iter());
        rows.retain(|_| matches!(next.next(), Some(RowOutcome::Confirmed | RowOutcome::Unknown)));
        self.call().await?;
        self.lock().sent.push((Instant::now(), self.node, rows.clone(), is_feed));
        sleep(if is_feed { FEED_TIME } else { CALL_TIME }).await;
        let mut shop = self.lock();
        if std::mem::take(&mut shop.stalls) {
            shop.stalled = rows;
            return Err(PushError::Unknown("504".into()));
        }
        let fault = shop.faults.pop();
        // A lost response belongs to a call that was carried out.
        if let Some(fault) = fault.clone().filter(|fault| !matches!(fault, PushError::Unknown(_))) {
            return Err(fault);
        }
        if fault.is_none() && rows.iter().any(|row| shop.unreadable.contains(&row.place.sku)) {
            return Err(PushError::Refused("500".into()));
        }
        if shop.forgets {
            return Ok(TimedResponse::now(vec![RowOutcome::Accepted; rows.len()]));
        }
        if rows.iter().any(|row| shop.refused.contains(&row.place.sku)) {
            return Ok(TimedResponse::now(vec![RowOutcome::Refused; rows.len()]));
        }
        for row in rows {
            shop.stock.set(&row.place.sku, row.quantity);
        }
        fault.map_or(Ok(TimedResponse::now(outcomes)), Err)
    }

    /// The result of a row, if its call succeeds.
    fn outcome(&self, row: &QuantityRow) -> RowOutcome {
        let mut shop = self.lock();
        if !gate::is_newest(row) {
            RowOutcome::Refused
        } else if shop.denies(&row.place.sku) {
            RowOutcome::Failed(UNKNOWN.into())
        } else if !shop.stock.accepts(&row.place.sku, row.from) {
            RowOutcome::Stale
        } else if shop.throws.contains(&row.place.sku) {
            RowOutcome::Unknown
        } else {
            RowOutcome::Confirmed
        }
    }

    fn read_catalogue<T>(
        &self,
        read: impl FnOnce(&mut FakeCatalogue) -> T,
    ) -> Result<Option<T>, ApiError> {
        let mut shop = self.lock();
        shop.poll_error.clone().map_or(Ok(()), Err)?;
        Ok(shop.catalogue.as_mut().map(read))
    }
}

#[async_trait]
impl QuantityApi for FakeShop {
    fn calls(&self) -> Calls {
        self.limits
    }

    async fn set(&self, rows: &[QuantityRow], _: &str) -> Outcomes {
        self.write(rows, false).await
    }

    fn pending_difference(&self, place: &OfferAddress) -> Option<QuantityRow> {
        self.lock().stalled.iter().find(|row| row.is_relative && row.place == *place).cloned()
    }

    fn unshipped(&self, place: &OfferAddress) -> Option<i64> {
        self.lock().unshipped.get(&place.sku).copied()
    }

    async fn feed(&self, rows: &[QuantityRow], _: &str) -> Outcomes {
        self.write(rows, true).await
    }

    async fn read(
        &self,
        offers: &[OfferAddress],
    ) -> Result<TimedResponse<Vec<Option<i64>>>, PushError> {
        self.call().await?;
        self.lock().reads += 1;
        sleep(CALL_TIME).await;
        let mut shop = self.lock();
        if offers.iter().any(|offer| shop.unreadable.contains(&offer.sku)) {
            return Err(PushError::Unknown("500".into()));
        }
        let shown =
            |offer: &OfferAddress| (!shop.denies(&offer.sku)).then(|| shop.stock.shows(&offer.sku));
        Ok(TimedResponse::now(offers.iter().map(shown).collect()))
    }
}

#[async_trait]
impl OrderSource for FakeShop {
    async fn order(&self, _: &str) -> Result<Option<PolledRecord>, ApiError> {
        unreachable!("orders are listed whole")
    }

    async fn changes(&self, since_ms: u64, page: Option<&str>) -> Result<RecordsPage, ApiError> {
        let poll_time = self.lock().poll_time;
        sleep(poll_time).await;
        let mut shop = self.lock();
        shop.pages += 1;
        shop.first_pages += usize::from(page.is_none());
        shop.poll_error.clone().map_or(Ok(()), Err)?;
        let (mut records, mut newest_ms) = (Vec::new(), None);
        for (order, snapshot) in shop.stock.orders().iter().zip(shop.stock.snapshots()) {
            if order.version >= since_ms {
                newest_ms = newest_ms.max(Some(order.version));
                records.push(PolledRecord {
                    topic: "poll/order",
                    raw: format!("{snapshot:?}").into_bytes(),
                    understood: ParseResult::Facts(vec![snapshot]),
                });
            }
        }
        shop.listed += records.len();
        let next = shop.next_page.map(|next| next(shop.pages).to_string());
        Ok(RecordsPage { records, next, newest_ms })
    }

    fn deletes(&self) -> bool {
        self.lock().unlisted.is_some()
    }

    async fn unlisted(&self, _: &[String]) -> Result<Vec<String>, ApiError> {
        self.lock().unlisted.clone().unwrap_or(Ok(Vec::new()))
    }

    async fn catalogue(&self, _: Option<&str>) -> Result<Option<CataloguePage>, ApiError> {
        self.read_catalogue(FakeCatalogue::full_page)
    }

    async fn changed_products(
        &self,
        since_ms: u64,
        _: Option<&str>,
    ) -> Result<ChangedProducts, ApiError> {
        self.read_catalogue(|all| all.changed(since_ms)).map(Option::unwrap)
    }

    async fn look_up(&self, id: &str) -> Result<LookupResult, ApiError> {
        Ok(self.read_catalogue(|all| all.look_up(id))?.unwrap_or(LookupResult::Unknown))
    }
}

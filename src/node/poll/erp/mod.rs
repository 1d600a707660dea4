//! Polls an ERP. Each poll takes the same steps:
//!
//! 1. A *probe* asks which stock movements changed. An idle poll ends here, and commits nothing.
//! 2. The changed movements and their orders are stored together, so that no shop sees a receipt long before its sales.
//! 3. The stock of their products is read. A second probe finds those that moved meanwhile.
//! 4. The rows that differ from the state go to the log.
//!
//! A full poll is the safety net. It also lists the orders since the cursor, and step 3 reads the next page of all
//! products. It reads all pages after a start, on request, and if `poll.every` is set.
//!
//! Changes do not wait for that. After a restart, a list of the products' codes tells which of them share a SKU.
//!
//! | module | job |
//! | --- | --- |
//! | `window` | the overlap of probes, and the changes that are known |
//! | `stock` | the last reading of each product; holds stock that vanishes |
//! | `kits` | follows the bills of materials |

mod kits;
mod stock;
mod window;

use std::collections::BTreeSet;
use std::time::Duration;

use connectors::api::ApiError;
use connectors::erp::{ChangedRecord, Erp, ProbedList, StockSelection};
use futures::future::try_join_all;
use parsing::poll::PolledRecord;
use state::Millis;
use state::channel::connections::Stage;
use state::command::Fact;
use state::erp::{ErpFact, OnHand, RecordMarks};
use state::limits::{MINUTE_MS, SECOND_MS};
use tokio::time::Instant;

use super::round::PollRound;
use super::{PROPOSE_TIMEOUT, PollPause, Poller};
use crate::inbox::RecordStore;
use crate::inbox::accept::AcceptError;
use crate::metrics::notes::{ChannelWork, NoteKind};
use crate::replica::cluster_view::ClusterView;
use stock::StockCache;
use window::ProbeWindow;

/// Quantities and open moves of one fact.
const ROWS_MAX: usize = 1_000;
/// Records that are stored at once.
const STORED_MAX: usize = 2_000;
/// Bounds of the products whose stock is read at once. A response that is too large or too slow halves the number.
const PAGE_MAX: usize = 2_000;
const PAGE_MIN: usize = 125;
/// Time between two batches of the changes that this cluster caused: its deliveries, and movements in the ledger.
const BATCH_EVERY: Duration = Duration::from_secs(10);
/// The lists that change without a stock movement, each with the time between its probes. Each poll probes tills that
/// are in use.
const SIDE_LISTS: [(ProbedList, Millis); 3] = [
    (ProbedList::TillSales, 30 * SECOND_MS),
    (ProbedList::Products, MINUTE_MS),
    (ProbedList::Quantities, MINUTE_MS),
];
/// The time without a change after which an ERP is idle.
const IDLE_AFTER: Duration = Duration::from_secs(60);
/// Time between the polls of an idle ERP with tills, which take two calls each. It keeps all calls within 40 a minute,
/// and the first sale within 5 seconds.
const IDLE_WITH_TILLS: Duration = Duration::from_millis(4_100);

/// The progress of listing the codes of all products.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CodeListing {
    /// The channel is new. Its stock must wait for the old orders, which only a full poll reads.
    Skipped,
    /// The next page begins after this product.
    After(Option<u64>),
    Done,
}

/// The conditions under which readings were made. A change makes them all void.
#[derive(Clone, Copy, PartialEq, Eq)]
struct ReadingBasis {
    resynced: Millis,
    is_master: bool,
}

/// The memory of an ERP's polls, while this node makes them.
pub(super) struct ErpPolls {
    basis: ReadingBasis,
    moves: ProbeWindow,
    /// True if the last probe found the marked movements. One that was deleted stays missing.
    had_marks: bool,
    /// The windows of [`SIDE_LISTS`].
    sides: [ProbeWindow; 3],
    stock: StockCache,
    codes: CodeListing,
    /// The product after which full polls go on.
    after: Option<u64>,
    page_size: usize,
    /// True if the next full poll must read all products.
    pub(super) is_all_requested: bool,
    batch_at: Instant,
    /// True unless the last probe of the tills had none to read.
    has_tills: bool,
    /// The time of the last probe that found a movement or a till sale.
    changed_at: Instant,
    /// Cluster time at the last comparison of the readings with the state.
    checked_at: Millis,
    /// The ledger's SKUs and the catalogue's listings at the last probe of products.
    sizes: (usize, u64),
}

impl ErpPolls {
    /// Movements and till sales are probed from `since`, and the other lists from `began`.
    fn new(
        basis: ReadingBasis,
        codes: CodeListing,
        since: Millis,
        began: Millis,
        overlap: Millis,
    ) -> Self {
        Self {
            basis,
            moves: ProbeWindow::new(since, overlap),
            had_marks: true,
            sides: SIDE_LISTS.map(|(list, _)| {
                ProbeWindow::new(if list == ProbedList::TillSales { since } else { began }, overlap)
            }),
            stock: StockCache::default(),
            codes,
            after: None,
            page_size: PAGE_MAX,
            is_all_requested: false,
            batch_at: Instant::now(),
            has_tills: true,
            changed_at: Instant::now(),
            checked_at: 0,
            sizes: (0, 0),
        }
    }

    /// Returns true until all products were read once.
    pub(super) const fn needs_full_poll(&self) -> bool {
        !self.stock.is_complete
    }

    /// Returns true if the products of each SKU are known, so that their sum can be reported.
    fn knows_products(&self) -> bool {
        self.stock.is_complete || self.codes == CodeListing::Done
    }

    /// The least time between quick polls.
    pub(super) fn interval_min(&self) -> Duration {
        let is_idle = self.changed_at.elapsed() >= IDLE_AFTER;
        if self.has_tills && is_idle { IDLE_WITH_TILLS } else { Duration::ZERO }
    }

    /// Halves the pages after a response that may have been too large.
    fn fit_pages(&mut self, error: &ApiError) {
        if matches!(error, ApiError::Unreadable(_) | ApiError::Unreachable(_)) {
            self.page_size = PAGE_MIN.max(self.page_size / 2);
        }
    }
}

/// The stock that a full poll reads after the orders.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StockSweep {
    OnePage,
    AllPages,
}

/// Takes the rows of one fact.
fn next_rows(rows: &mut impl Iterator<Item = OnHand>) -> Vec<OnHand> {
    let (mut some, mut size) = (Vec::new(), 0);
    while size < ROWS_MAX
        && let Some(row) = rows.next()
    {
        size += 1 + row.free.as_ref().map_or(0, |stock| {
            stock.reservations.len() + stock.promised.len() + stock.incoming.len()
        });
        some.push(row);
    }
    some
}

/// The products of the records that a window does not know.
fn changed_products(window: &ProbeWindow, records: &[ChangedRecord]) -> BTreeSet<u64> {
    let news = records.iter().filter(|record| window.is_news(record));
    news.flat_map(|record| &record.products).copied().collect()
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Creates the memory of an ERP's polls, or replaces one that is void.
    pub(super) fn prepare_erp(&self, polls: &mut Option<ErpPolls>) {
        if self.source.erp().is_none() {
            return;
        }
        let (name, overlap) = (&self.channel.name, self.channel.poll.overlap.0);
        let is_master = self.cluster.read_state(|state| state.is_master(name));
        let basis = ReadingBasis { resynced: self.database().resynced, is_master };
        if polls.as_ref().is_some_and(|polls| polls.basis == basis) {
            return;
        }
        let PollRound { since, began, is_first, .. } = self.begin(0);
        let is_new = is_first || self.stage() != Stage::Done;
        let codes = if is_new { CodeListing::Skipped } else { CodeListing::After(None) };
        *polls = Some(ErpPolls::new(basis, codes, since, began, overlap));
    }

    /// Makes a quick poll. `round` gets the duration of the probe, and the time of its newest change.
    pub(super) async fn poll_erp(
        &self,
        erp: &dyn Erp,
        polls: &mut ErpPolls,
        round: &mut PollRound,
    ) -> Result<(), PollPause> {
        let is_batch_due = polls.batch_at <= Instant::now();
        if is_batch_due {
            polls.batch_at = Instant::now() + BATCH_EVERY;
            self.recheck(polls);
        }
        self.probe_sides(erp, polls).await?;
        let may_wait = !is_batch_due && polls.stock.stale.is_empty();
        (round.took, round.newest) = self.follow_moves(erp, polls, may_wait).await?;
        self.follow_stock(erp, polls, round.committed).await
    }

    /// Reads and reports the stock of the products that have changed.
    async fn follow_stock(
        &self,
        erp: &dyn Erp,
        polls: &mut ErpPolls,
        poll_began: Millis,
    ) -> Result<(), PollPause> {
        while let CodeListing::After(after) = polls.codes
            && !polls.stock.is_complete
            && !polls.stock.stale.is_empty()
        {
            let listed = erp.codes(after, polls.page_size).await;
            let page = listed.inspect_err(|error| polls.fit_pages(error))?;
            polls.codes = page.next.map_or(CodeListing::Done, |id| CodeListing::After(Some(id)));
            polls.stock.add_unread(page.products);
        }
        if polls.knows_products() && !polls.stock.stale.is_empty() {
            let products = polls.stock.stale.iter().take(polls.page_size).copied().collect();
            let selection = StockSelection::Products(products);
            self.read_stock(erp, polls, &selection, poll_began).await?;
        }
        Ok(self.report_stock(polls).await?)
    }

    /// Reads one page of a full poll. Returns true if it was the last.
    pub(super) async fn next_erp_page(
        &self,
        erp: &dyn Erp,
        polls: &mut ErpPolls,
        round: &mut PollRound,
    ) -> Result<bool, PollPause> {
        if round.pages.is_first() {
            polls.moves.widen();
            if polls.needs_full_poll() && polls.codes != CodeListing::Skipped {
                self.probe_sides(erp, polls).await?;
            }
        }
        if round.pages.is_first() || round.delays > 0 || round.sweep.is_some() {
            self.follow_moves(erp, polls, false).await?;
            if polls.basis.is_master {
                Box::pin(self.follow_stock(erp, polls, round.committed)).await?;
            }
        }
        let Some(sweep) = round.sweep else {
            let page = self.source.changes(round.from, round.pages.page()).await;
            if self.keep_page(round, page).await? {
                (round.sweep, round.delays) = (Some(self.begin_sweep(polls)), 0);
            }
            return Ok(false);
        };
        let page = StockSelection::Page { after: polls.after, size: polls.page_size };
        let next = self.read_stock(erp, polls, &page, round.committed).await?;
        polls.stock.is_complete |= next.is_none();
        self.report_stock(polls).await?;
        (polls.after, round.delays) = (next, 0);
        if next.is_none() {
            polls.page_size = PAGE_MAX.min(polls.page_size * 2);
            self.report_missing(&polls.stock).await?;
        } else if sweep == StockSweep::AllPages || polls.needs_full_poll() {
            return Ok(false);
        }
        self.finish(round).await?;
        polls.is_all_requested = false;
        Ok(true)
    }

    fn begin_sweep(&self, polls: &mut ErpPolls) -> StockSweep {
        let is_routine = !polls.is_all_requested
            && self.channel.poll.every.is_none()
            && self.stage() == Stage::Done
            && !self.is_counting();
        if is_routine {
            return StockSweep::OnePage;
        }
        polls.after = None;
        StockSweep::AllPages
    }

    /// Returns true if a person has asked to take the ERP's quantities.
    fn is_counting(&self) -> bool {
        self.read_channel(|channel| channel.erp.opening.is_some()) == Some(true)
    }

    /// Finds the products whose levels have left their master's last reading.
    fn recheck(&self, polls: &mut ErpPolls) {
        if !polls.basis.is_master || !polls.knows_products() {
            return;
        }
        let name = &self.channel.name;
        let data = self.cluster.read_state(|state| state.data().clone());
        if std::mem::replace(&mut polls.checked_at, data.now) != data.now {
            polls.stock.recheck(&data, name, |row| {
                self.cluster.read_state(|state| state.is_stock_news(name, row, state.data().now))
            });
        }
    }

    /// Probes those of [`SIDE_LISTS`] that are due.
    async fn probe_sides(&self, erp: &dyn Erp, polls: &mut ErpPolls) -> Result<(), ApiError> {
        let sizes = self.cluster.read_state(|state| {
            (state.data().stock.len(), state.catalogue_counts(&self.channel.name).listings)
        });
        for ((list, rest_ms), window) in SIDE_LISTS.into_iter().zip(&mut polls.sides) {
            let now = (self.clock)();
            let is_urgent = match list {
                ProbedList::TillSales => polls.has_tills,
                ProbedList::Products => sizes != polls.sizes,
                ProbedList::Moves(_) | ProbedList::Quantities => false,
            };
            if !is_urgent && !window.has_rested(now, rest_ms) {
                continue;
            }
            let (records, is_used) = match erp.probe(list, window.since(now)).await {
                Ok(probe) => (probe.records, probe.is_used),
                Err(error) if error.passes() => return Err(error),
                // Sales must still be read. The next full poll reads the same models, and reports the error.
                Err(_) => (Vec::new(), false),
            };
            let products = changed_products(window, &records);
            if list == ProbedList::TillSales {
                polls.has_tills = is_used;
                if !products.is_empty() {
                    polls.changed_at = Instant::now();
                }
            } else if list == ProbedList::Quantities {
                // Fixing a permission changes no record, so no probe finds it. Read one held product again, as a sample
                // of all.
                polls.stock.stale.extend(polls.stock.held.first());
            }
            polls.stock.stale.extend(products);
            window.advance(now, &records);
        }
        polls.sizes = sizes;
        Ok(())
    }

    /// Stores the changed movements and their orders. With `may_wait`, changes of deliveries alone are left to a later
    /// poll. Returns the duration of the probe, and the time of the newest change.
    async fn follow_moves(
        &self,
        erp: &dyn Erp,
        polls: &mut ErpPolls,
        may_wait: bool,
    ) -> Result<(Duration, Option<Millis>), PollPause> {
        let (now, requested_at) = ((self.clock)(), Instant::now());
        let since = polls.moves.since(now);
        let probe = erp.probe(ProbedList::Moves(self.database().marks), since).await?;
        let took = requested_at.elapsed();
        let news: Vec<ChangedRecord> =
            probe.records.iter().filter(|record| polls.moves.is_news(record)).cloned().collect();
        let newest = news.iter().filter_map(|record| record.written).max();
        if !news.is_empty() {
            polls.changed_at = requested_at;
            if may_wait && news.iter().all(|record| record.is_delivery) {
                return Ok((took, newest));
            }
            let records = erp.read_moves(&news, since).await?;
            self.check_probed(erp, polls.basis, probe.marks, &news).await?;
            self.record_new_sales(&records);
            self.keep_together(records).await?;
            polls.stock.stale.extend(news.iter().flat_map(|record| &record.products));
        } else if polls.had_marks && probe.marks.is_none() {
            self.check_database().await?;
        }
        polls.had_marks = probe.marks.is_some();
        polls.moves.advance(now, &probe.records);
        Ok((took, newest))
    }

    /// Fails unless the database's changes may be reported. It saves the calls for the marks that a probe has confirmed.
    async fn check_probed(
        &self,
        erp: &dyn Erp,
        basis: ReadingBasis,
        confirmed: Option<RecordMarks>,
        moves: &[ChangedRecord],
    ) -> Result<(), PollPause> {
        let marks = match confirmed {
            Some(marks) => erp.check_probed(marks, moves).await?,
            None => None,
        };
        let database = self.database();
        if database.resynced != basis.resynced {
            return Err(PollPause::Restored);
        }
        if marks.is_some() && database.is_followed() {
            return self.record_marks(&database, marks).await;
        }
        self.check_database().await
    }

    async fn keep_together(&self, records: Vec<PolledRecord>) -> Result<(), AcceptError> {
        let mut rest = records.into_iter().peekable();
        while rest.peek().is_some() {
            let some: Vec<PolledRecord> = rest.by_ref().take(STORED_MAX).collect();
            try_join_all(some.into_iter().map(|record| self.keep_record(record))).await?;
        }
        Ok(())
    }

    /// Reads stock into the cache. Returns the product after which the next page begins.
    async fn read_stock(
        &self,
        erp: &dyn Erp,
        polls: &mut ErpPolls,
        selection: &StockSelection,
        poll_began: Millis,
    ) -> Result<Option<u64>, PollPause> {
        let committed = tokio::time::timeout(PROPOSE_TIMEOUT, self.intake.wait_committed()).await;
        committed.map_err(|_| AcceptError::NotAgreed)?;
        let began = if polls.basis.is_master {
            self.cluster.read_state(|state| state.data().now).max(poll_began)
        } else {
            poll_began
        };
        let page = erp.stock(selection).await.inspect_err(|error| polls.fit_pages(error))?;
        let since = polls.moves.since((self.clock)());
        let probe = erp.probe(ProbedList::Moves(self.database().marks), since).await?;
        self.check_probed(erp, polls.basis, probe.marks, &[]).await?;
        self.keep_together(page.records).await?;
        let (mut changed, next) = (probe.records, page.next);
        changed.retain(|record| polls.moves.is_news(record));
        let was_requested = |id: u64| match selection {
            StockSelection::Products(ids) => ids.contains(&id),
            StockSelection::Page { after, .. } => {
                Some(id) > *after && next.is_none_or(|last| id <= last)
            }
        };
        polls.stock.replace(was_requested, page.products, began, &changed);
        Ok(next)
    }

    /// Stores the fresh readings that can change the ledger.
    async fn report_stock(&self, polls: &mut ErpPolls) -> Result<(), AcceptError> {
        if !polls.knows_products() || polls.stock.fresh.is_empty() {
            return Ok(());
        }
        let name = &self.channel.name;
        let data = self.cluster.read_state(|state| state.data().clone());
        for (began, all) in polls.stock.fresh_rows(&data, name, polls.basis.is_master) {
            let mut all = all.into_iter().peekable();
            while all.peek().is_some() {
                let mut rows = next_rows(&mut all);
                self.cluster
                    .read_state(|state| rows.retain(|row| state.is_stock_news(name, row, began)));
                let Some(first) = rows.first() else { continue };
                let id = format!("on-hand:{}@{}:{}", first.listing, first.location, (self.clock)());
                self.record(id, Fact::Erp(ErpFact::OnHand { began, rows })).await?;
            }
        }
        polls.stock.mark_reported();
        self.note_vanished(polls.stock.held.len());
        Ok(())
    }

    /// Reports the levels whose products are gone, unless a permission may hide them.
    async fn report_missing(&self, stock: &StockCache) -> Result<(), AcceptError> {
        let data = self.cluster.read_state(|state| state.data().clone());
        let mut levels = stock.unreported(&data, &self.channel.name);
        let vanished = if stock.is_empty() && !self.is_counting() {
            levels.iter().map(|(sku, _)| sku).collect::<BTreeSet<_>>().len()
        } else {
            stock.held.len()
        };
        self.note_vanished(vanished);
        if vanished > 0 || levels.is_empty() {
            return Ok(());
        }
        levels.truncate(ROWS_MAX);
        let id = format!("unreported:{}", (self.clock)());
        self.record(id, Fact::Erp(ErpFact::Unreported(levels))).await
    }

    pub(super) fn note_vanished(&self, products: usize) {
        let note = (products > 0).then(|| NoteKind::StockVanished(products).into());
        self.note(ChannelWork::Stock, note);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Two calls in each poll of a quiet day would exceed 40 calls a minute.
    #[tokio::test(start_paused = true)]
    async fn only_an_idle_erp_with_tills_is_polled_less_often() {
        let basis = ReadingBasis { resynced: 0, is_master: true };
        let mut polls = ErpPolls::new(basis, CodeListing::Done, 0, 0, 0);
        assert_eq!(polls.interval_min(), Duration::ZERO);
        tokio::time::advance(IDLE_AFTER).await;
        assert!((4_000..5_000).contains(&polls.interval_min().as_millis()));
        polls.has_tills = false;
        assert_eq!(polls.interval_min(), Duration::ZERO);
        (polls.has_tills, polls.changed_at) = (true, Instant::now());
        assert_eq!(polls.interval_min(), Duration::ZERO);
    }
}

//! Compares the pages of a catalogue reading with the ledger. The audit makes no calls of its own for them.
//!
//! A list can show that a quantity is right, but not that it is wrong: each difference is read again. The list is
//! itself checked against those readings, because it may end early or come from a cache.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use connectors::api::ApiError;
use connectors::api::budget::Priority;
use connectors::api::gate::{Gate, through};
use parking_lot::Mutex;
use parsing::catalogue::{CataloguePage, LookupResult};
use state::allocation::Exposures;
use state::audit::{
    AuditEvent, AuditGap, AuditStep, Defect, Finding, FindingSubject, TargetRange, Uncontrolled,
};
use state::limits::{FINDINGS_MAX, MINUTE_MS};
use state::links::catalogue::{CatalogueItem, Catalogues, Presence};
use state::links::names::ItemId;
use state::{Id, Millis, State};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::{Instant, sleep, timeout};

use super::quantities::{AT_ONCE_MAX, SALE_WINDOW};
use super::run::AuditRun;
use super::suspect::{Suspect, Suspects};
use super::{Auditor, Occasion, count};
use crate::inbox::RecordStore;
use crate::poll::CHECK_INTERVAL;
use crate::poll::survey::is_surveyed;
use crate::replica::cluster_view::ClusterView;

/// The longest wait for a page. Only a scheduled audit under a daily rate limit waits longer.
const PAGE_WAIT_MAX: Duration = Duration::from_secs(600);
/// The longest wait for the links of a list.
const LINK_WAIT_MAX: Duration = Duration::from_secs(120);
/// Listings that are fetched one by one, to check the list.
const FETCHED_MAX: usize = 20;
/// Listings that are read although the list has verified them.
const SAMPLE_MAX: usize = 10;
/// A report may lack one in this many listings, because they are newer than it.
const NEWER_PARTS: usize = 10;

/// The audit's request for a catalogue reading, until the reader takes it.
pub(in crate::poll) type ListRequests = Mutex<Option<ListTap>>;

/// Passes the pages of one catalogue reading to an audit.
pub(in crate::poll) struct ListTap {
    /// `None` if the channel has no catalogue.
    pages: UnboundedSender<Result<Option<CataloguePage>, String>>,
    budget: Arc<dyn Gate>,
    pub(in crate::poll) priority: Priority,
}

impl ListTap {
    /// Makes the request for a page on the audit's account, and passes the page on.
    pub(in crate::poll) async fn read(
        &self,
        request: impl Future<Output = Result<Option<CataloguePage>, ApiError>>,
    ) -> Result<Option<CataloguePage>, ApiError> {
        let page = through(Arc::clone(&self.budget), request).await?;
        // The audit may have been interrupted.
        let _ = self.pages.send(Ok(page.clone()));
        Ok(page)
    }

    /// Reports that the reading was given up.
    pub(in crate::poll) fn fail(&self, reason: &dyn std::fmt::Display) {
        let _ = self.pages.send(Err(reason.to_string()));
    }
}

/// The results of a list that need a second look.
#[derive(Default)]
pub(super) struct ListResult {
    /// The catalogues before the reading.
    before: Catalogues,
    /// The log index before the reading.
    index: u64,
    /// True if the last page has come.
    is_complete: bool,
    /// The ids of all listed items.
    listed: BTreeSet<Id>,
    /// The listings with another quantity in the list than this target, by name.
    differing: BTreeMap<Id, TargetRange>,
    /// The items that the ledger did not control, each with the finding that stands if it does by the end.
    uncontrolled: Vec<(CatalogueItem, Option<Finding>)>,
    /// Further such items, for which there was no room.
    surplus: u64,
    /// The ids of listings that the list leaves out, although they have units on sale.
    omitted: BTreeSet<Id>,
    /// The names of the linked listings that the list marks as not for sale.
    pub(super) inactive: BTreeSet<Id>,
}

impl ListResult {
    fn was_listed(&self, channel: &str, id: &str) -> bool {
        let entry = self.before.entries.get(&ItemId::new(channel, id));
        entry.is_some_and(|entry| entry.get().presence == Presence::Listed)
    }
}

impl<A: ClusterView, S: RecordStore> Auditor<'_, A, S> {
    /// Has the catalogue read, and compares each page. Returns once its new listings are linked.
    pub(super) async fn read_list(&self, run: &mut AuditRun) -> ListResult {
        let (before, counts) = self.read_state(|state| {
            (state.data().catalogues.clone(), state.catalogue_counts(self.name))
        });
        let index = *self.poller.cluster.watch().borrow();
        let mut list = ListResult { before, index, ..ListResult::default() };
        let is_off =
            self.poller.channel.poll.catalogue().0 == 0 && run.occasion == Occasion::Schedule;
        // Skip a channel that is down, because the catalogue reader would retry it for minutes.
        if is_off || self.budget.is_down() {
            return list;
        }
        self.begin_step(AuditStep::List, usize::try_from(counts.listings).unwrap_or(0));
        if let Err(gap) = self.read_pages(run, &mut list).await {
            run.record_gap(gap);
        }
        let latest = Instant::now() + LINK_WAIT_MAX;
        while list.is_complete
            && Instant::now() < latest
            && !self.read_state(|state| state.has_linked_since(self.name, run.report.began))
        {
            sleep(CHECK_INTERVAL).await;
        }
        list
    }

    async fn read_pages(&self, run: &mut AuditRun, list: &mut ListResult) -> Result<(), AuditGap> {
        self.afford(run.occasion).await?;
        let suspected = self.suspected_blocked().await;
        let (sender, mut pages) = unbounded_channel();
        *self.lists.lock() = Some(ListTap {
            pages: sender,
            budget: self.budget.clone(),
            priority: run.occasion.priority(),
        });
        // Any change of the state wakes the reader.
        let progress = *self.progress.lock();
        self.commit(AuditEvent::Progress(progress)).await;
        while !list.is_complete {
            let page = match timeout(PAGE_WAIT_MAX, pages.recv()).await {
                Ok(page) => page.unwrap_or_else(|| Err(String::new())),
                Err(_) if self.poller.allowed_calls().per_day == 0 => {
                    Err("no page came for 10 minutes".into())
                }
                Err(_) if run.occasion == Occasion::Request => return Err(AuditGap::RateLimit),
                Err(_) => continue,
            };
            let page = page.map_err(|reason| AuditGap::List(self.reason(&reason)))?;
            let Some(CataloguePage { products, unreadable, inactive, next, .. }) = page else {
                break;
            };
            if let Some(reason) = unreadable.first() {
                run.record_gap(AuditGap::List(self.reason(reason)));
            }
            let items = products
                .iter()
                .flat_map(|product| product.items.iter().map(|item| (item, product.version)));
            let items: Vec<_> = items.collect();
            for some in items.chunks(AT_ONCE_MAX) {
                self.read_state(|state| {
                    let exposures = &mut Exposures::default();
                    for (item, version) in some {
                        list.listed.insert(Id::from(&item.spec.id));
                        self.check_control(state, run, list, item, *version);
                        self.check_quantity(state, run, list, item, exposures);
                        let mut ids = item.spec.settings.values().chain([&item.spec.id]);
                        if inactive.contains(&item.spec.id) || ids.any(|id| suspected.contains(id))
                        {
                            let linked = state.data().linked_listings(self.name, &item.spec);
                            list.inactive.extend(linked.into_iter().map(|(name, _)| name));
                        }
                    }
                });
                self.advance(some.len());
                tokio::task::yield_now().await;
            }
            list.is_complete = next.is_none();
        }
        Ok(())
    }

    /// Verifies the listings of a large channel from its list of quantities, if its catalogue has none.
    pub(super) async fn verify_by_quantity_list(&self, run: &mut AuditRun, list: &ListResult) {
        let Some(reader) = self.poller.reader.as_deref() else { return };
        if !reader.has_list()
            || self.poller.channel.kind.polls.lists_current_quantities
            || !self.read_state(|state| is_surveyed(state, self.name))
            || self.afford(run.occasion).await.is_err()
        {
            return;
        }
        let mut addresses = self.poller.addresses(|_| true).await;
        addresses.retain(|address| list.listed.contains(address.listing.as_str()));
        // After an error, the single readings say what it means.
        let request = async || {
            Ok::<_, ApiError>(reader.read_list(&addresses, None).await.unwrap_or_default())
        };
        let listed = self.call(|| Box::pin(request())).await.unwrap_or_default();
        for (address, shown) in addresses.iter().zip(listed) {
            if self.target(&address.sku).zip(shown).is_some_and(|(target, shown)| {
                target.excess(shown) == 0 && !self.is_inconclusive(&address.sku, shown, target)
            }) {
                run.verify(Id::from(&address.sku));
            }
            tokio::task::coop::consume_budget().await;
        }
    }

    fn check_control(
        &self,
        state: &State,
        run: &AuditRun,
        list: &mut ListResult,
        item: &CatalogueItem,
        changed: Millis,
    ) {
        // This reading may have linked the item already. A product that changed in the last minute is not overlooked:
        // its webhook or poll may still come.
        let was_overlooked = item.quantity > Some(0)
            && changed + MINUTE_MS < run.report.began
            && !list.was_listed(self.name, &item.spec.id)
            && list.before.of(self.name).read.is_some()
            && state
                .data()
                .channels
                .get(self.name)
                .is_some_and(|channel| !channel.definition.shows_on_hand());
        if !was_overlooked && state.audit_control(self.name, item).is_none() {
            return;
        }
        let repaired = was_overlooked.then(|| Finding {
            sku: item.sku.as_deref().filter(|sku| !sku.is_empty()).map(Id::from),
            label: Id::from(&item.spec.id),
            found: item.quantity.unwrap_or(0),
            is_repaired: true,
            ..Finding::new(Defect::Uncontrolled(Uncontrolled::Unknown), run.report.began)
        });
        if list.uncontrolled.len() < 2 * FINDINGS_MAX {
            list.uncontrolled.push((item.clone(), repaired));
        } else {
            list.surplus += 1;
        }
    }

    fn check_quantity(
        &self,
        state: &State,
        run: &mut AuditRun,
        list: &mut ListResult,
        item: &CatalogueItem,
        exposures: &mut Exposures,
    ) -> Option<()> {
        let (channel, data) = (&self.poller.channel, state.data());
        if !channel.kind.polls.lists_current_quantities {
            return None;
        }
        let shown = item.quantity?;
        let [(name, listing)] = data.linked_listings(self.name, &item.spec).try_into().ok()?;
        let address = crate::push::address(channel, &name, listing.spec);
        // The list has the sum of all channel locations.
        if address.listing != item.spec.id || item.places.iter().any(|at| *at != address.location) {
            return None;
        }
        let target = data.audit_target(self.name, &name, exposures)?;
        // One item may be listed several times, such as once for each site.
        if target.excess(shown) != 0 {
            run.compared.remove(&name);
            list.differing.insert(name, target);
        } else if !list.differing.contains_key(&name) {
            run.verify(name);
        }
        Some(())
    }

    /// Records a listing that has units on sale, and that only this list leaves out.
    pub(super) fn record_omitted(&self, list: &mut ListResult, name: &str, read: &Suspect) {
        let sells = read.last.as_ref().is_some_and(|reading| matches!(reading.shown, Ok(1..)));
        if sells
            && list.is_complete
            && let Some(listing) = self.read_state(|state| state.data().listing(self.name, name))
            && !list.listed.contains(listing.spec.id.as_str())
            && list.was_listed(self.name, &listing.spec.id)
        {
            list.omitted.insert(listing.spec.id.into());
        }
    }

    /// Returns true if a listing still has this target, and has had neither a push nor a movement since the list began.
    fn is_unchanged(
        &self,
        run: &AuditRun,
        list: &ListResult,
        name: &str,
        target: TargetRange,
    ) -> bool {
        let listing = self.read_state(|state| state.data().listing(self.name, name));
        let is_quiet = listing.is_some_and(|listing| {
            listing.push.in_flight().is_none()
                && listing.push.stale().is_none()
                && listing.push.confirmed().is_none_or(|(_, at)| at < run.report.began)
        });
        let has_moved = self.read_state(|state| {
            let data = state.data();
            let parts = data.stocked_parts(state::listing::sku_of(name));
            parts
                .iter()
                .filter_map(|(sku, _)| data.stock.get(sku.as_str()))
                .any(|stock| stock.newest > list.index)
        });
        is_quiet && !has_moved && self.target(name) == Some(target)
    }

    /// Takes some listings out of those that the list has verified, so that they are read too. Each audit takes others.
    pub(super) fn take_sample(&self, run: &mut AuditRun) -> Vec<(Id, TargetRange)> {
        let first = run.report.began.checked_rem(count(run.compared.len()));
        let first = first.and_then(|first| usize::try_from(first).ok()).unwrap_or(0);
        let names =
            run.compared.iter().cycle().skip(first).take(SAMPLE_MAX.min(run.compared.len()));
        let sample: Vec<_> =
            names.filter_map(|name| Some((name.clone(), self.target(name)?))).collect();
        for (name, _) in &sample {
            run.compared.remove(name);
        }
        sample
    }

    /// Returns true if the list had the target of a listing whose readings are wrong, with no change in between.
    pub(super) fn is_refuted(
        &self,
        run: &AuditRun,
        list: &ListResult,
        sample: &[(Id, TargetRange)],
    ) -> bool {
        sample.iter().any(|(name, target)| {
            let finding = run.findings.get(&FindingSubject::Quantity(name.clone()));
            finding.is_some_and(|finding| matches!(finding.defect, Defect::Quantity(_)))
                && self.is_unchanged(run, list, name, *target)
        })
    }

    /// Fetches listings that were wrong in the list and right when read, with no change in between. Returns true if the list
    /// was wrong. Otherwise the pusher reads another quantity than customers see, and these listings are suspects.
    pub(super) async fn is_outdated(
        &self,
        run: &mut AuditRun,
        list: &ListResult,
        suspects: &mut Suspects,
    ) -> bool {
        let is_contradicted = |(name, target): &(&Id, &TargetRange)| {
            run.compared.contains(*name) && self.is_unchanged(run, list, name, **target)
        };
        let names: Vec<_> =
            list.differing.iter().filter(is_contradicted).map(|entry| entry.0).collect();
        for some in names.chunks(FETCHED_MAX) {
            let mut fetched: Suspects =
                some.iter().map(|name| (Id::clone(name), Suspect::by_list())).collect();
            for name in some {
                run.compared.remove(*name);
            }
            self.read(run, &mut fetched).await;
            if fetched.values().any(Suspect::is_right) {
                return true;
            }
            suspects.append(&mut fetched);
        }
        false
    }

    /// Looks again at the items that the ledger did not control, and at the completeness of the list.
    pub(super) async fn confirm_list(&self, run: &mut AuditRun, list: ListResult) {
        let is_current = self.poller.channel.kind.polls.lists_current_quantities;
        let ends_early =
            list.omitted.len() > if is_current { 0 } else { list.listed.len() / NEWER_PARTS };
        if ends_early {
            run.record_gap(AuditGap::ListEndsEarly(count(list.omitted.len())));
        }
        if list.surplus > 0 {
            run.record_gap(AuditGap::TooManyFindings(list.surplus));
        }
        let is_examined = |id: &Id| list.is_complete && !ends_early || list.listed.contains(id);
        run.findings.retain(
            |subject, _| !matches!(subject, FindingSubject::Listing(id) if is_examined(id)),
        );
        if !list.uncontrolled.is_empty() {
            self.begin_step(AuditStep::SecondLook, list.uncontrolled.len());
            sleep(SALE_WINDOW).await;
        }
        let mut fetched = 0;
        for (item, repaired) in list.uncontrolled {
            let id = item.spec.id.as_str();
            let finding = self.read_state(|state| state.audit_control(self.name, &item));
            let unknown = Defect::Uncontrolled(Uncontrolled::Unknown);
            // An old list has listings that were deleted since.
            if finding.as_ref().is_some_and(|finding| finding.defect == unknown)
                && fetched < FETCHED_MAX
            {
                match self.call(|| self.poller.source.look_up(id)).await {
                    Ok(LookupResult::Deleted) => continue,
                    _ => fetched += 1,
                }
            }
            let subject = FindingSubject::Listing(id.into());
            run.findings.extend(finding.or(repaired).map(|finding| (subject, finding)));
            self.advance(1);
            tokio::task::coop::consume_budget().await;
        }
    }
}

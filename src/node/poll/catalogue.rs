//! Reads a channel's catalogue, and fetches the listings that the state wants. Only news go to the log.
//!
//! Sales come first: a call waits while sales wait to be pushed, and all calls together take a small part of the
//! channel's rate. Only a listing for which an order line waits is fetched at once.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use connectors::api::budget::{Priority, with_priority};
use parsing::catalogue::{CataloguePage, LookupResult};
use parsing::{ParseResult, Parsed};
use runtime::Backoff;
use state::channel::connections::Stage;
use state::command::Fact;
use state::links::catalogue::{CatalogueFact, ChannelCatalogue, Presence, Product};
use state::links::names::ItemId;
use state::{Id, State};
use tokio::time::Instant;

use super::audit::list::{ListRequests, ListTap};
use super::quantities::ProductCall;
use super::schedule::{Job, Next};
use super::skipped::{SkippedParts, may_concern_part};
use super::{CHECK_INTERVAL, IDLE, PollPause, Poller};
use crate::inbox::RecordStore;
use crate::inbox::accept::AcceptError;
use crate::inbox::delivery::{WebhookAction, deliver};
use crate::metrics::notes::{ChannelWork, Note, NoteKind};
use crate::queue::route::Router;
use crate::replica::cluster_view::ClusterView;

/// Listings of one fact.
const ITEMS_MAX: usize = 250;
/// Listings that are fetched after one reading, because it left them out.
const LEFT_OUT_MAX: usize = 1_000;
/// Calls in a row that bring no listing which the reading had not seen.
const IDLE_PAGES_MAX: u32 = 2_000;
/// Tries of one page, or of one listing.
const TRIES_MAX: u32 = 5;
/// The pause after a failure. Each further one doubles it, up to about an hour.
const PAUSE: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(4_096);
/// The longest pause before a reading that has skipped parts is repeated.
const REPEAT_MAX: Duration = Duration::from_secs(86_400);
/// The longest time that a call yields to sales, so that a channel that accepts no pushes is still read.
const GIVES_WAY: Duration = Duration::from_secs(10);
/// The least time between two fetches of one product, if its kind has `rests_after_look_up`.
const FETCHED_REST: Duration = Duration::from_secs(20);
/// Catalogue calls use 1/n of the calls per second that the channel allows.
const RATE_PARTS: u32 = 4;

/// A reading of the whole catalogue.
struct Reading {
    /// When it began, in cluster time.
    began: u64,
    page: Option<String>,
    seen: BTreeSet<Id>,
    /// The pages that had new listings.
    pages: u32,
    /// The pages since the last new listing.
    idle_pages: u32,
    /// How many rows could not be read, and why the first could not.
    unreadable: Option<(usize, String)>,
    skipped: SkippedParts,
    /// True if it has come to its end without a listing, because all its parts were skipped.
    has_ended: bool,
    priority: Priority,
    /// Set if an audit has asked for it.
    tap: Option<ListTap>,
}

struct Progress<'a> {
    audit: &'a ListRequests,
    /// When this turn began.
    turn_at: Instant,
    /// True if sales wait to be pushed, and the last time when none did or a call was made.
    has_sales: bool,
    quiet_at: Instant,
    reading: Option<Reading>,
    /// The audit that waits for the next reading.
    tap: Option<ListTap>,
    /// When the last reading that this node has ended or given up began, in cluster time.
    began: Option<u64>,
    /// True if that reading was given up, or has skipped parts.
    has_failed: bool,
    /// True if the last reading that ended has skipped parts. Its note stays during the next one.
    is_partial: bool,
    page_at: Instant,
    page_failures: u32,
    /// The tries of readings that were given up midway, since the last one that ended.
    given_up: u32,
    /// Listings that the last reading left out.
    left_out: Vec<Id>,
    /// Ids that were fetched lately, and when.
    fetched: BTreeMap<Id, Instant>,
    fetch_at: Instant,
    fetch_failures: u32,
    /// When the rate allows the next call.
    call_at: Instant,
    serial: u64,
}

fn backoff(failures: u32) -> Duration {
    Backoff::new(PAUSE, PAUSE_MAX).delay(failures.saturating_sub(1))
}

/// Drops the listings that the state already has unchanged, and divides the others into batches, one for each fact.
pub(super) fn news(state: &State, channel: &str, products: Vec<Product>) -> Vec<Vec<Product>> {
    let data = state.data();
    let (mut facts, mut room) = (Vec::<Vec<Product>>::new(), 0);
    for mut product in products {
        let mut items = std::mem::take(&mut product.items);
        items.retain(|item| {
            let entry = data.catalogues.entries.get(&ItemId::new(channel, item.spec.id.as_str()));
            entry.map(state::Packed::get).is_none_or(|entry| entry.merged(&product, item) != entry)
        });
        for some in items.chunks(ITEMS_MAX) {
            if some.len() > room {
                facts.push(Vec::new());
                room = ITEMS_MAX;
            }
            room -= some.len();
            let part = Product { is_whole: false, items: some.to_vec(), ..product.clone() };
            facts.last_mut().into_iter().for_each(|last| last.push(part.clone()));
        }
    }
    facts
}

impl<A: ClusterView, S: RecordStore> Job<A, S> for Progress<'_> {
    fn observe(&mut self, poller: &Poller<A, S>) {
        (self.turn_at, self.has_sales) = (Instant::now(), poller.has_waiting_sales());
        if !self.has_sales {
            self.quiet_at = self.turn_at;
        }
        if let Some(tap) = self.audit.lock().take() {
            // An audit needs all pages, and waits neither for another reading nor for the listings that the last one left out.
            (self.reading, self.page_failures) = (None, 0);
            (self.tap, self.left_out) = (Some(tap), Vec::new());
        }
    }

    async fn step(&mut self, poller: &Poller<A, S>) -> Next {
        let is_quiet = !self.has_sales || self.quiet_at + GIVES_WAY <= self.turn_at;
        if !poller.call_next(self, is_quiet).await {
            return self.rest();
        }
        self.quiet_at = Instant::now();
        Next::Now
    }

    async fn stand_by(&mut self, poller: &Poller<A, S>) -> Next {
        (self.reading, self.tap) = (None, None);
        poller.note(ChannelWork::Catalogue, None);
        self.rest()
    }
}

impl Progress<'_> {
    /// Rests until a pause ends, or the state has changed.
    fn rest(&self) -> Next {
        let now = self.turn_at;
        let times = [self.call_at, self.page_at, self.fetch_at, self.quiet_at + GIVES_WAY];
        let latest = times.into_iter().filter(|at| *at > now).fold(now + IDLE, Instant::min);
        Next::OnChangeBetween { earliest: Some(latest.min(now + CHECK_INTERVAL)), latest }
    }
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    pub(super) async fn follow_catalogue(&self, audit: &ListRequests) {
        let now = Instant::now();
        let mut progress = Progress {
            audit,
            turn_at: now,
            has_sales: false,
            quiet_at: now,
            reading: None,
            tap: None,
            began: None,
            has_failed: false,
            is_partial: false,
            page_at: now,
            page_failures: 0,
            given_up: 0,
            left_out: Vec::new(),
            fetched: BTreeMap::new(),
            fetch_at: now,
            fetch_failures: 0,
            call_at: now,
            serial: 0,
        };
        self.schedule(&mut progress).await;
    }

    /// The state's record of the channel's catalogue.
    pub(super) fn catalogue(&self) -> ChannelCatalogue {
        self.cluster.read_state(|state| state.data().catalogues.of(&self.channel.name))
    }

    /// Makes the most urgent call that is due. Returns false if there is none.
    async fn call_next(&self, progress: &mut Progress<'_>, is_quiet: bool) -> bool {
        let (name, now) = (self.channel.name.as_str(), Instant::now());
        let allowed = self.allowed_calls();
        let may_call = is_quiet && progress.call_at <= now && self.has_spare_calls();
        progress.fetched.retain(|_, at| now < *at + FETCHED_REST);
        let (awaited, requested) = self.cluster.read_state(|state| {
            let (catalogues, first) = (&state.data().catalogues, ItemId::new(name, ""));
            let own = |key: &ItemId| (key.channel == name).then(|| key.id.clone());
            let mut awaited = catalogues.awaited.range(&first..).map(|(key, _)| key);
            let awaited = awaited.find(|key| catalogues.requested.contains(*key)).and_then(own);
            let mut requested = catalogues.requested.range(&first..);
            (awaited, requested.find(|key| !progress.fetched.contains_key(&key.id)).and_then(own))
        });
        let id = if may_call {
            awaited.or(requested).or(progress.left_out.last().cloned())
        } else {
            awaited
        };
        if progress.fetch_at <= now
            && let Some(id) = id
        {
            self.fetch_listing(progress, &id).await;
        } else if may_call && self.begin_reading(progress) {
            self.read_page(progress).await;
        } else {
            return false;
        }
        // The pause after a call also covers the time that the call took, to spare a slow shop.
        let interval = Duration::from_millis(1_000_000 / allowed.rate_milli.max(1));
        // While a channel is being connected, nothing else calls it.
        let is_alone = self.stage() == Stage::Catalogue;
        progress.call_at =
            now + if is_alone { interval } else { (RATE_PARTS * interval).max(2 * now.elapsed()) };
        true
    }

    /// Begins a reading if one is due. Returns true if the next page of a reading is due.
    fn begin_reading(&self, progress: &mut Progress<'_>) -> bool {
        let (catalogue, now) = self
            .cluster
            .read_state(|state| (state.data().catalogues.of(&self.channel.name), state.data().now));
        let (last, every) = (catalogue.read.max(progress.began), self.channel.poll.catalogue().0);
        let is_requested = catalogue.requested_at > last.unwrap_or(0) || progress.tap.is_some();
        let is_old = last.is_none_or(|last| last.saturating_add(every) <= now.max((self.clock)()));
        let may_go_on = progress.page_at <= Instant::now();
        if progress.reading.is_none()
            && (is_requested || every > 0 && may_go_on && (is_old || progress.has_failed))
        {
            let began = now.max(catalogue.requested_at);
            let priority = if last.is_none_or(|last| catalogue.requested_at > last) {
                Priority::Normal
            } else {
                progress.tap.as_ref().map_or(Priority::Spare, |tap| tap.priority)
            };
            progress.reading = Some(Reading {
                priority,
                began,
                page: None,
                seen: BTreeSet::new(),
                pages: 0,
                idle_pages: 0,
                unreadable: None,
                skipped: SkippedParts::default(),
                has_ended: false,
                tap: progress.tap.take(),
            });
            return true;
        }
        progress.reading.is_some() && may_go_on
    }

    async fn read_page(&self, progress: &mut Progress<'_>) {
        let Some(mut reading) = progress.reading.take() else { return };
        let baseline = self.baseline(ProductCall::Catalogue);
        let request =
            with_priority(reading.priority, self.source.catalogue(reading.page.as_deref()));
        let page = match &reading.tap {
            Some(tap) => tap.read(request).await,
            None => request.await,
        };
        // Do not compare for a requested audit: it must see a difference to report it, and repairs it seconds later. A
        // scheduled audit takes minutes, so the repair does not wait for it.
        if let Ok(Some(page)) = &page
            && reading.tap.as_ref().is_none_or(|tap| matches!(tap.priority, Priority::Spare))
        {
            self.compare_quantities(&baseline, &page.products).await;
        }
        let outcome = match page {
            Ok(Some(page)) => self.keep_catalogue_page(progress, &mut reading, page).await,
            Ok(None) if self.stage() == Stage::Catalogue => {
                self.keep_catalogue_page(progress, &mut reading, CataloguePage::default()).await
            }
            Ok(None) => {
                (progress.began, progress.has_failed) = (Some(reading.began), false);
                let is_requested = self.catalogue().requested_at > 0;
                let note = is_requested.then(|| NoteKind::CatalogueUnsupported.into());
                return self.record_reading(note);
            }
            Err(error) => Err(error.into()),
        };
        match outcome {
            Ok(true) => self.end_reading(progress, reading),
            Ok(false) => {
                if !progress.is_partial {
                    self.record_reading(Some(
                        NoteKind::CatalogueReading(reading.seen.len()).into(),
                    ));
                }
                progress.reading = Some(reading);
                progress.page_failures *= u32::from(progress.has_failed);
            }
            Err(reason) => self.fail_page(progress, reading, &reason).await,
        }
    }

    fn record_reading(&self, note: Option<Note>) {
        self.note(ChannelWork::Catalogue, note);
    }

    /// Ends a reading that has come to its last page. One with skipped parts is repeated after a while.
    fn end_reading(&self, progress: &mut Progress<'_>, reading: Reading) {
        let skipped = reading.skipped.reason();
        (progress.began, progress.page_failures) = (Some(reading.began), 0);
        (progress.has_failed, progress.is_partial) = (skipped.is_some(), skipped.is_some());
        progress.given_up = if skipped.is_some() { progress.given_up + TRIES_MAX } else { 0 };
        if skipped.is_some() {
            // The repetitions take a small part of the channel's calls.
            let paid = (self.allowed_calls().interval_min() * reading.pages).min(REPEAT_MAX);
            progress.page_at = Instant::now() + backoff(progress.given_up).max(paid);
        }
        let rows = reading
            .unreadable
            .map(|(rows, reason)| NoteKind::CatalogueRowsUnreadable(rows).with(reason));
        self.record_reading(skipped.map(|reason| NoteKind::CataloguePartial.with(reason)).or(rows));
    }

    /// Tries a page again, goes around it, or gives the reading up.
    async fn fail_page(
        &self,
        progress: &mut Progress<'_>,
        mut reading: Reading,
        cause: &PollPause,
    ) {
        let name = self.channel.name.as_str();
        tracing::warn!(channel = name, why = %cause, "the catalogue cannot be read, and is tried again later");
        progress.page_failures += 1;
        progress.page_at = Instant::now() + cause.pause(backoff(progress.page_failures));
        if cause.passes() && !reading.has_ended && !progress.page_failures.is_multiple_of(TRIES_MAX)
        {
            progress.reading = Some(reading);
            return;
        }
        if let Some(tap) = reading.tap.take() {
            tap.fail(cause);
        }
        let error = if let PollPause::Api(error) = cause { Some(error) } else { None };
        let is_denied = matches!(error, Some(connectors::api::ApiError::Unauthorised(_)));
        let kind = if is_denied { NoteKind::CatalogueDenied } else { NoteKind::CatalogueFailing };
        let failing = kind(cause.suggested_fix(self.channel.kind));
        let mut reason = cause.to_string();
        if let Some(error) = error.filter(|error| !reading.has_ended && may_concern_part(error)) {
            let part = self.source.skip_catalogue_part(reading.page.as_deref());
            if let Some(next) = reading.skipped.add(part, error) {
                if reading.seen.is_empty() {
                    self.record_reading(reading.skipped.reason().map(|cause| failing.with(cause)));
                }
                // Otherwise each further part would wait longer.
                progress.page_failures *= u32::from(progress.has_failed);
                (reading.page, progress.page_at) = (Some(next), Instant::now());
                progress.reading = Some(reading);
                return;
            }
            let last = self.keep_catalogue_page(progress, &mut reading, CataloguePage::default());
            if last.await.is_ok() {
                return self.end_reading(progress, reading);
            }
        } else if reading.has_ended {
            reason = reading.skipped.reason().unwrap_or(reason);
        }
        if reading.page.is_some() {
            // A page that always fails must not have those before it read again and again.
            progress.page_at = progress.page_at.max(Instant::now() + backoff(progress.given_up));
            progress.given_up += TRIES_MAX;
        }
        (progress.began, progress.has_failed) = (Some(reading.began), true);
        self.record_reading(Some(failing.with(reason)));
    }

    /// Stores the news of a page. Returns true if it was the last.
    async fn keep_catalogue_page(
        &self,
        progress: &mut Progress<'_>,
        reading: &mut Reading,
        page: CataloguePage,
    ) -> Result<bool, PollPause> {
        let CataloguePage { mut products, unreadable, next, wait_ms, .. } = page;
        let (name, before) = (self.channel.name.as_str(), reading.seen.len());
        let items = products.iter().flat_map(|product| &product.items);
        reading.seen.extend(items.map(|item| Id::from(&item.spec.id)));
        reading.idle_pages = if reading.seen.len() > before { 0 } else { reading.idle_pages + 1 };
        if reading.idle_pages > IDLE_PAGES_MAX
            || reading.seen.len() > state::limits::CATALOGUE_ENTRIES_MAX
        {
            return Err(PollPause::Endless("its pages do not end".into()));
        }
        if reading.seen.len() > before {
            reading.pages += 1;
            reading.skipped.interrupt();
        }
        self.cluster.read_state(|state| reading.skipped.keep_tracking(state, name, &mut products));
        for products in self.cluster.read_state(|state| news(state, name, products)) {
            self.record_catalogue(progress, vec![CatalogueFact::Page(products)]).await?;
        }
        if let Some(first) = unreadable.first() {
            reading.unreadable.get_or_insert_with(|| (0, first.clone())).0 += unreadable.len();
        }
        progress.page_at = Instant::now() + Duration::from_millis(wait_ms);
        if next.is_some() {
            reading.page = next;
            return Ok(false);
        }
        let error = reading.skipped.first_error().cloned();
        if reading.seen.is_empty()
            && let Some(error) = error.clone()
        {
            reading.has_ended = true;
            return Err(error.into());
        }
        self.record_catalogue(progress, vec![CatalogueFact::Read { began: reading.began }]).await?;
        if error.is_some() {
            // The listings of the skipped parts are missing too, and each would be fetched.
            return Ok(true);
        }
        let entries = self.cluster.read_state(|state| state.data().catalogues.entries.clone());
        let left_out = entries.iter().filter(|(ItemId { channel, id }, entry)| {
            channel == name
                && !reading.seen.contains(id)
                && entry.get().presence == Presence::Listed
        });
        progress.left_out =
            left_out.map(|(ItemId { id, .. }, _)| id.clone()).take(LEFT_OUT_MAX).collect();
        Ok(true)
    }

    async fn fetch_listing(&self, progress: &mut Progress<'_>, id: &Id) {
        let is_on = self.channel.poll.catalogue().0 > 0;
        let baseline = self.baseline(ProductCall::LookUp);
        let response =
            if is_on { self.source.look_up(id).await } else { Ok(LookupResult::Unknown) };
        let fact = match response {
            Ok(LookupResult::Found(product)) => {
                // A requested audit reports the difference first, and then repairs it.
                let name = Some(self.channel.name.as_str());
                if !self.cluster.read_state(|state| state.data().audits.of(name).is_requested()) {
                    self.compare_quantities(&baseline, std::slice::from_ref(&product)).await;
                }
                // Only a fetch by the product's own id counts as complete. Otherwise two listings that their product
                // omits would trigger fetches of each other forever.
                let is_whole = product.is_whole && product.id.as_deref() == Some(id);
                Some(CatalogueFact::Fetched(Product { is_whole, ..product }))
            }
            Ok(LookupResult::Deleted) => Some(CatalogueFact::Deleted { id: id.to_string() }),
            Ok(LookupResult::Unknown) => None,
            Err(error) => {
                tracing::warn!(channel = self.channel.name, %id, %error, "a listing cannot be fetched");
                progress.fetch_failures += 1;
                if error.passes() && progress.fetch_failures < TRIES_MAX {
                    progress.fetch_at = Instant::now()
                        + PollPause::Api(error).pause(backoff(progress.fetch_failures));
                    return;
                }
                // The next reading makes up for it. After an outage it begins at once, unless it would only ask again.
                progress.has_failed |= error.may_be_outage() && !progress.left_out.contains(id);
                None
            }
        };
        progress.fetch_failures = 0;
        if matches!(fact, Some(CatalogueFact::Fetched(_)))
            && self.channel.kind.polls.rests_after_look_up
        {
            progress.fetched.insert(id.clone(), Instant::now());
        }
        progress.left_out.retain(|candidate| candidate != id);
        let facts = fact.into_iter().chain([CatalogueFact::Asked(vec![id.to_string()])]).collect();
        // If it is not stored, the id is still wanted.
        let _ = self.record_catalogue(progress, facts).await;
        let (mut changed, key) =
            (self.cluster.watch(), ItemId::new(self.channel.name.as_str(), id.clone()));
        let is_applied =
            || !self.cluster.read_state(|state| state.data().catalogues.requested.contains(&key));
        let applied = async { while !is_applied() && changed.changed().await.is_ok() {} };
        // Until the answer is applied, the same id would be fetched again.
        let _ = tokio::time::timeout(IDLE, applied).await;
    }

    /// Stores facts behind those of sales. They keep their order.
    async fn record_catalogue(
        &self,
        progress: &mut Progress<'_>,
        facts: Vec<CatalogueFact>,
    ) -> Result<(), AcceptError> {
        progress.serial += 1;
        let facts: Vec<_> = facts.into_iter().map(Fact::Catalogue).collect();
        self.keep_catalogue_facts(&format!("catalogue:{}", progress.serial), facts).await
    }

    /// `name` tells these facts from the others that this node stores in the same millisecond.
    pub(super) async fn keep_catalogue_facts(
        &self,
        name: &str,
        facts: Vec<Fact>,
    ) -> Result<(), AcceptError> {
        let now = (self.clock)();
        let id = Some(format!("{name}:{}:{now}", self.node));
        let facts = ParseResult::Facts(facts);
        let parsed = Parsed { id, ..Parsed::new("poll/catalogue", facts) };
        match deliver(&Router::default(), &self.channel.name, parsed, &[], now) {
            WebhookAction::Delivery(delivery, _) => self.intake.keep(*delivery).await,
            _ => Ok(()),
        }
    }
}

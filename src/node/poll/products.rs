//! Polls the products that changed, so that no listing depends on a webhook, and searches for the successors of deleted
//! listings.
//!
//! Each sale and each push changes a product's time too. So a quantity is news only if it is unexpected, and most polls
//! overlap by seconds only. Their start follows the channel's clock: each product proves that this clock has reached its time. Now and
//! then a *wide* poll overlaps by the whole `poll.overlap`, for changes that were listed late. The cluster keeps the start
//! of the last wide poll, from which the next node or process goes on.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use connectors::api::budget::{Priority, with_priority};
use parsing::catalogue::{ChangedProducts, ProductOutline};
use parsing::listings::alone;
use state::channel::connections::Stage;
use state::command::Fact;
use state::limits::{DAY_MS, WANTED_LISTINGS_MAX};
use state::links::catalogue::{
    CatalogueEntry, CatalogueFact, CatalogueItem, CatalogueRequest, ChannelCatalogue, EntrySet,
    Presence, Product, Tracking,
};
use state::links::names::ItemId;
use state::sync::edits::EditMode;
use state::{Command, Key, Millis, State};
use tokio::time::Instant;

use super::catalogue::news;
use super::quantities::ProductCall;
use super::quick::lists_within_ms;
use super::round::PollRound;
use super::schedule::{Job, Next, Retries};
use super::{IDLE, PROPOSE_TIMEOUT, PollPause, Poller, RETRY_DELAY_MAX};
use crate::inbox::RecordStore;
use crate::metrics::notes::{ChannelWork, NoteKind};
use crate::replica::cluster_view::ClusterView;

/// How often the schedule is checked.
const TICK: Duration = Duration::from_secs(1);
/// Retries of one page, after which its poll is given up.
const RETRIES_MAX: u32 = 8;
/// The time between wide polls.
const WIDE_EVERY_MS: Millis = 10 * 60_000;
/// How long after a deletion its successor is searched for, and the least time between two searches.
const SEARCH_FOR_MS: Millis = 15 * 60_000;
const SEARCH_REST: Duration = Duration::from_secs(300);
/// A search that reads the whole catalogue adds one `SEARCH_REST` to its pause for every this many listings.
const LISTINGS_A_REST: u64 = 1_000;
/// A poll fetches up to this many products, or one for each [`LISTINGS_A_FETCH`] listings. Beyond that, reading the
/// whole catalogue costs less.
const FETCHES_MAX: u64 = 20;
const LISTINGS_A_FETCH: u64 = 200;

/// The schedule of a channel's product polls, while this node makes them. Times in milliseconds are by its clock.
struct ProductPolls {
    /// The poll in progress.
    round: Option<PollRound>,
    /// The products that it wants fetched, each with a hash of the reason.
    outdated: BTreeMap<String, Key>,
    /// A day, and the products that polls fetched on it. A fetch that resolves nothing is not repeated at each sale.
    fetched: (u64, BTreeMap<String, Key>),
    /// When the next page is requested.
    due: Instant,
    /// No search for successors begins before this time.
    search_at: Instant,
    /// When the last finished poll began, and the last wide one; 0 before the first.
    read_until: Millis,
    wide_until: Millis,
    /// The channel's clock is at most so far behind this node's.
    behind_ms: Millis,
    /// Polls in a row that were given up.
    given_up: Retries,
    serial: u64,
    /// The last check for drift that a poll has followed.
    reconciled: Millis,
}

impl ProductPolls {
    /// Schedules the first poll. `age` is the time since the changes were last read.
    fn new(every: Duration, age: Duration) -> Self {
        Self {
            round: None,
            outdated: BTreeMap::new(),
            fetched: (0, BTreeMap::new()),
            due: Instant::now() + every.saturating_sub(age),
            search_at: Instant::now(),
            read_until: 0,
            wide_until: 0,
            behind_ms: 0,
            given_up: Retries::new(every, RETRY_DELAY_MAX),
            serial: 0,
            reconciled: 0,
        }
    }

    /// Returns true if no poll is in progress, or waits to be repeated.
    const fn is_idle(&self) -> bool {
        self.round.is_none() && self.given_up.failures == 0
    }

    /// Returns true if a poll that begins at this time is wide. So is the first after the clock was set back.
    fn is_wide(&self, began: Millis) -> bool {
        !(self.read_until..self.wide_until + WIDE_EVERY_MS).contains(&began)
    }

    /// Notes the products that must be fetched, and returns the listings with news.
    fn sort_out(&mut self, state: &State, channel: &str, changes: ChangedProducts) -> Vec<Product> {
        let ChangedProducts { page, is_brief, mut outlines, .. } = changes;
        let mut products = Vec::new();
        for mut product in page.products {
            for item in std::mem::take(&mut product.items) {
                let entry = listed(state, channel, &item.spec.id);
                if is_brief {
                    outlines.push(ProductOutline::of_listing(&item.spec.id));
                }
                let is_news = entry.map_or(!is_brief, |entry| {
                    let mut merged = entry.merged(&product, &item);
                    merged.item.quantity = entry.item.quantity;
                    merged != entry
                });
                product.items.extend(is_news.then_some(item));
            }
            products.push(product);
        }
        for outline in outlines {
            let reason = connectors::key(format!("{outline:?}").as_bytes());
            if is_known(state, channel, &outline) {
                self.fetched.1.remove(&outline.id);
            } else if self.fetched.1.get(&outline.id) != Some(&reason)
                && self.outdated.len() < WANTED_LISTINGS_MAX
            {
                self.outdated.insert(outline.id, reason);
            }
        }
        products
    }
}

fn listed(state: &State, channel: &str, id: &str) -> Option<CatalogueEntry> {
    state.entry_named(channel, id).filter(|entry| entry.presence == Presence::Listed)
}

/// Returns true if the state has just the listings of an outline, and knows that they are published.
fn is_known(state: &State, channel: &str, outline: &ProductOutline) -> bool {
    let own_id = |id: &String| {
        let item = listed(state, channel, id)?.item;
        let is_fulfilled = item.tracking == Some(Tracking::Marketplace);
        let is_same = outline.is_fulfilled.is_none_or(|reported| reported == is_fulfilled);
        (is_same && (outline.is_draft || item.is_draft.is_none())).then_some(item.spec.id)
    };
    outline.listings.iter().map(own_id).collect::<Option<BTreeSet<_>>>().is_some_and(|reported| {
        state.entries_in(EntrySet::Below(channel, &outline.id), None).all(
            |(ItemId { id, .. }, entry)| {
                reported.contains(id.as_str()) || entry.get().presence != Presence::Listed
            },
        )
    })
}

/// The known listings among these ids, with these quantities.
fn with_quantities(state: &State, channel: &str, quantities: &[(String, i64)]) -> Vec<Product> {
    let products = quantities.iter().filter_map(|(id, quantity)| {
        let item = listed(state, channel, id)?.item;
        Some(alone(CatalogueItem { quantity: Some(*quantity), ..item }))
    });
    products.collect()
}

/// The cluster has the changes before this time.
fn known_until(catalogue: &ChannelCatalogue) -> Millis {
    catalogue.polled.max(catalogue.read.unwrap_or(0))
}

struct ProductJob {
    /// The time between polls; `None` if the job only searches for successors.
    every: Option<Duration>,
    /// `None` while this node stands by.
    polls: Option<ProductPolls>,
}

impl<A: ClusterView, S: RecordStore> Job<A, S> for ProductJob {
    fn runs_here(&self, poller: &Poller<A, S>) -> bool {
        poller.catalogue().read.is_some() && poller.stage() != Stage::Catalogue && poller.is_mine()
    }

    async fn step(&mut self, poller: &Poller<A, S>) -> Next {
        let (name, catalogue) = (poller.channel.name.as_str(), poller.catalogue());
        let polls = self.polls.get_or_insert_with(|| {
            let age_ms = (poller.clock)().saturating_sub(known_until(&catalogue));
            ProductPolls::new(self.every.unwrap_or_default(), Duration::from_millis(age_ms))
        });
        poller.seek_successors(polls, &catalogue, self.every.is_some()).await;
        // A check for drift may find edits first. Without a report, several of them look like a restore.
        let reconciled = poller.reconciled();
        if std::mem::replace(&mut polls.reconciled, reconciled) < reconciled
            && polls.is_idle()
            && poller.cluster.read_state(|state| state.data().edit_mode(name)) == EditMode::Accept
        {
            polls.due = Instant::now();
        }
        // A shop that reports its changes needs only the wide polls.
        let rests = poller.channel.poll.products.is_none()
            && polls.round.is_none()
            && !polls.is_wide((poller.clock)())
            && poller.webhooks().has_events;
        if let Some(every) = self.every
            && !rests
            && polls.due <= Instant::now()
            && poller.has_spare_calls()
        {
            poller.poll_products_page(polls, &catalogue, every).await;
        }
        Next::After(TICK)
    }

    async fn stand_by(&mut self, poller: &Poller<A, S>) -> Next {
        if self.polls.take().is_some() {
            poller.note(ChannelWork::Products, None);
        }
        Next::After(IDLE)
    }
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    pub(super) async fn poll_products(&self) {
        let poll = &self.channel.poll;
        if poll.every().0 == 0 || poll.catalogue().0 == 0 {
            return;
        }
        let default_interval = self.channel.kind.polls.products;
        let every = default_interval.map(|default_interval| {
            poll.products.map_or(default_interval, config::Millis::duration)
        });
        let every = every.filter(|every| !every.is_zero());
        tokio::time::sleep(IDLE).await;
        self.schedule(&mut ProductJob { every, polls: None }).await;
    }

    /// After a deletion, brings the next poll forward. Without polls, has the catalogue read.
    async fn seek_successors(
        &self,
        polls: &mut ProductPolls,
        catalogue: &ChannelCatalogue,
        has_polls: bool,
    ) {
        // Regular polls find a successor that comes later.
        let until = catalogue.last_deletion + if has_polls { 0 } else { SEARCH_FOR_MS };
        let (now, looked) = (
            Instant::now(),
            known_until(catalogue).max(catalogue.requested_at).max(polls.read_until),
        );
        if catalogue.last_deletion == 0 || looked >= until || now < polls.search_at {
            return;
        }
        if !has_polls {
            let rests = u32::try_from(1 + self.listing_count() / LISTINGS_A_REST).unwrap_or(1);
            if self.request_reading().await {
                polls.search_at = now + SEARCH_REST * rests;
            }
        } else if polls.is_idle() {
            (polls.due, polls.search_at) = (now, now + SEARCH_REST);
        }
    }

    fn listing_count(&self) -> u64 {
        self.cluster.read_state(|state| state.catalogue_counts(&self.channel.name).listings)
    }

    /// Returns true if the request is committed.
    async fn request_reading(&self) -> bool {
        let (channel, request) = (self.channel.name.clone(), CatalogueRequest::Read);
        self.cluster
            .propose(&Command::Catalogue { channel, request }, PROPOSE_TIMEOUT)
            .await
            .is_ok()
    }

    fn begin_product_poll(&self, polls: &ProductPolls, catalogue: &ChannelCatalogue) -> PollRound {
        let now = (self.clock)();
        if polls.is_wide(now) {
            let since = polls.wide_until.max(known_until(catalogue)).min(now);
            let is_first = catalogue.polled == 0 && polls.wide_until == 0;
            let age =
                if is_first { self.channel.kind.polls.catalogue_age_max } else { Duration::ZERO };
            let since = since.saturating_sub(u64::try_from(age.as_millis()).unwrap_or(0));
            return PollRound::new(since, self.channel.poll.overlap.0, now);
        }
        let since = polls.read_until.saturating_sub(polls.behind_ms);
        PollRound::new(since, lists_within_ms(self.channel.kind), now)
    }

    /// Reads one page, and schedules the next.
    async fn poll_products_page(
        &self,
        polls: &mut ProductPolls,
        catalogue: &ChannelCatalogue,
        every: Duration,
    ) {
        let requested_at = Instant::now();
        let mut round =
            polls.round.take().unwrap_or_else(|| self.begin_product_poll(polls, catalogue));
        let outcome = self.keep_changed_products(polls, &mut round).await;
        // Pause at least as long as the call took, to spare a slow shop.
        let rest = self.allowed_calls().interval_min().max(requested_at.elapsed());
        let pause = match outcome {
            Ok(Some(wait)) => wait.max(rest).max(polls.round.insert(round).pause()),
            Ok(None) => {
                polls.given_up.reset();
                self.note(ChannelWork::Products, None);
                every.max(rest)
            }
            Err(reason) => {
                self.failed(&reason, "a poll of products broke off, and is tried again later");
                if reason.passes() && round.delays < RETRIES_MAX {
                    polls.round.insert(round.put_off(&reason, RETRY_DELAY_MAX)).pause()
                } else {
                    let failing =
                        NoteKind::ProductPollsFailing(reason.suggested_fix(self.channel.kind));
                    self.note(ChannelWork::Products, Some(failing.with(&reason)));
                    let pause = reason.pause(polls.given_up.failed());
                    if reason.passes() { pause } else { pause.max(every) }
                }
            }
        };
        polls.due = Instant::now() + pause;
    }

    /// Stores the news of the next page. Unless that is the last, returns the pause that the channel asks for.
    async fn keep_changed_products(
        &self,
        polls: &mut ProductPolls,
        round: &mut PollRound,
    ) -> Result<Option<Duration>, PollPause> {
        let name = self.channel.name.as_str();
        let baseline = self.baseline(ProductCall::Changes);
        let request = self.source.changed_products(round.from, round.pages.page());
        let mut changes = with_priority(Priority::Spare, request).await?;
        let (next, wait_ms) = (changes.page.next.take(), changes.page.wait_ms);
        // A product that is scheduled for later may have that time, which says nothing of the clock.
        let latest = (self.clock)().saturating_add(self.channel.poll.overlap.0);
        let products = changes.page.products.iter();
        let newest =
            products.clone().map(|product| product.version).filter(|at| *at <= latest).max();
        let ids = products.flat_map(|product| &product.items).map(|item| item.spec.id.as_str());
        let ids: String =
            ids.chain(changes.outlines.iter().map(|outline| outline.id.as_str())).collect();
        let outlined =
            self.cluster.read_state(|state| with_quantities(state, name, &changes.quantities));
        self.compare_quantities(&baseline, &outlined).await;
        self.compare_quantities(&baseline, &changes.page.products).await;
        let parts = self
            .cluster
            .read_state(|state| news(state, name, polls.sort_out(state, name, changes)));
        for products in parts {
            self.record_products(polls, products.into_iter().map(CatalogueFact::Changed).collect())
                .await?;
        }
        if !round.record_stored(Some(connectors::key(ids.as_bytes())), newest, next)? {
            return Ok(Some(Duration::from_millis(wait_ms)));
        }
        self.end_product_poll(polls, round).await.map(|()| None)
    }

    async fn end_product_poll(
        &self,
        polls: &mut ProductPolls,
        round: &PollRound,
    ) -> Result<(), PollPause> {
        let fetches_max = FETCHES_MAX.max(self.listing_count() / LISTINGS_A_FETCH);
        let fetches_max =
            usize::try_from(fetches_max).unwrap_or(usize::MAX).min(WANTED_LISTINGS_MAX / 10);
        let is_read = polls.outdated.len() > fetches_max && self.request_reading().await;
        let ids = polls.outdated.keys().take(if is_read { 0 } else { fetches_max }).cloned();
        let mut facts: Vec<_> = ids.map(|id| CatalogueFact::Outdated { id }).collect();
        let is_wide = polls.is_wide(round.began);
        if is_wide {
            facts.push(CatalogueFact::Polled { began: round.began });
        }
        self.record_products(polls, facts).await?;
        let now = (self.clock)();
        if polls.fetched.0 != now / DAY_MS || polls.fetched.1.len() > WANTED_LISTINGS_MAX {
            polls.fetched = (now / DAY_MS, BTreeMap::new());
        }
        let reported = std::iter::from_fn(|| polls.outdated.pop_first());
        polls.fetched.1.extend(reported.take(if is_read { usize::MAX } else { fetches_max }));
        if is_wide {
            (polls.wide_until, polls.behind_ms) = (round.began, self.channel.poll.overlap.0);
        }
        polls.behind_ms = polls.behind_ms.min(now.saturating_sub(round.newest.unwrap_or(0)));
        polls.read_until = round.began;
        Ok(())
    }

    async fn record_products(
        &self,
        polls: &mut ProductPolls,
        facts: Vec<CatalogueFact>,
    ) -> Result<(), PollPause> {
        if !facts.is_empty() {
            polls.serial += 1;
            let facts = facts.into_iter().map(Fact::Catalogue).collect();
            self.keep_catalogue_facts(&format!("products:{}", polls.serial), facts).await?;
        }
        Ok(())
    }
}

//! Reads the stock that a channel keeps for the seller, and reports the levels that differ from the ledger's.
//!
//! Only a whole list is reported. A listing that the list leaves out is asked for alone, and has no units unless that finds some.
//! If the channel denies some of a place's lists, the reading counts as failed. The others are still reported if they have
//! every listing with known units.
//!
//! FBA and WFS also lose and find units, so their stock is mirrored, and their orders are not recorded.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use connectors::api::ApiError;
use connectors::managed::{ManagedLevels, ManagedPlace, ManagedPlaces, ManagedStock};
use parsing::managed::ManagedLevel;
use state::channel::connections::Stage;
use state::command::Fact;
use state::links::catalogue::{CatalogueEntry, LinkState, Presence, Tracking};
use state::links::names::ItemId;
use state::locations::{MirrorFact, MirroredLevel, mirror_location};
use state::{Data, Millis};
use tokio::time::{Instant, sleep};

use super::schedule::{Job, Next, Retries};
use super::{IDLE, PollPause, Poller};
use crate::inbox::RecordStore;
use crate::metrics::notes::{ChannelWork, NoteKind};
use crate::replica::cluster_view::ClusterView;

/// The time between two readings, and the longest one after a slow reading.
const EVERY: Duration = Duration::from_secs(300);
const EVERY_MAX: Duration = Duration::from_secs(900);
/// The pause after a failure. Each further one doubles it.
const PAUSE: Duration = Duration::from_secs(10);
/// Failures in a row after which an outage is reported.
const FAILURES_MAX: u32 = 3;
/// Listings that are asked for alone after one list, and the pause before each.
const OMITTED_MAX: usize = 50;
const OMITTED_PAUSE: Duration = Duration::from_millis(500);
/// Levels of one fact.
const ROWS_MAX: usize = 1_000;

/// The listings that had units at the last reading, by place.
type StockedListings = BTreeMap<String, BTreeSet<String>>;

/// The ledger's SKU of a listing, if that can have a level at a mirror.
fn sku_of(data: &Data, channel: &str, listing: &str) -> Option<String> {
    let entry = data.catalogues.entries.get(&ItemId::new(channel, listing));
    if entry.is_some_and(|entry| entry.get().link == LinkState::Excluded) {
        return None;
    }
    let sku = data.names.resolve(channel, Some(listing), Some(listing.trim()))?;
    Some(String::from(data.current_sku(&sku))).filter(|sku| data.can_mirror(sku))
}

/// Merges the levels that several marketplaces report of one listing. Some of them may not name its goods.
fn once_per_listing(levels: &[ManagedLevel]) -> impl Iterator<Item = ManagedLevel> {
    let mut merged = BTreeMap::new();
    for level in levels {
        let managed_level = merged.entry(&level.listing).or_insert_with(|| level.clone());
        managed_level.free = managed_level.free.max(level.free);
        if managed_level.goods == managed_level.listing {
            managed_level.goods.clone_from(&level.goods);
        }
    }
    merged.into_values()
}

/// The free units by SKU, and the number of listings that have units and no SKU. Goods that several marketplaces or
/// listings repeat count once.
fn by_sku(data: &Data, channel: &str, levels: &[ManagedLevel]) -> (BTreeMap<String, i64>, u64) {
    let (mut goods, mut unlinked) = (BTreeMap::<_, i64>::new(), BTreeSet::new());
    for level in once_per_listing(levels) {
        if let Some(sku) = sku_of(data, channel, &level.listing) {
            let free = goods.entry((sku, level.goods)).or_default();
            *free = level.free.max(*free);
        } else if level.free > 0 {
            unlinked.insert(level.listing);
        }
    }
    let mut sums = BTreeMap::<String, i64>::new();
    for ((sku, _), free) in goods {
        *sums.entry(sku).or_default() += free;
    }
    (sums, u64::try_from(unlinked.len()).unwrap_or(u64::MAX))
}

/// The levels that change the ledger. If a shop sells only from the mirror, its uncounted SKUs are included even with 0
/// units, as their first count.
fn news(data: &Data, location: &str, free: &BTreeMap<String, i64>) -> Vec<MirroredLevel> {
    let mut shops: Vec<_> = data.shops_at(location).collect();
    shops.retain(|shop| {
        data.channels.get(*shop).is_some_and(|channel| channel.sources_at(None) == [location])
    });
    let rows = data.stock.iter().filter_map(|(sku, _)| {
        let free = free.get(sku.as_str()).copied().unwrap_or(0);
        let is_listed = shops.iter().any(|shop| data.listed_on(shop, sku).next().is_some());
        let is_news = data.is_mirror_news(sku, location, free)
            || is_listed && !data.is_counted(sku, location);
        (is_news && data.can_mirror(sku)).then(|| MirroredLevel { sku: sku.to_string(), free })
    });
    rows.collect()
}

struct MirrorReadings<'a> {
    stock: &'a dyn ManagedStock,
    stocked: StockedListings,
    due: Instant,
    /// The last catalogue, drift check and requested audit that a reading has followed.
    occasion: Option<(Option<Millis>, u64, Millis)>,
    retries: Retries,
}

impl<A: ClusterView, S: RecordStore> Job<A, S> for MirrorReadings<'_> {
    fn runs_here(&self, poller: &Poller<A, S>) -> bool {
        poller.is_mine() && poller.stage() != Stage::Catalogue
    }

    async fn step(&mut self, poller: &Poller<A, S>) -> Next {
        let name = poller.channel.name.as_str();
        let catalogue_read =
            poller.cluster.read_state(|state| state.data().catalogues.of(name).read);
        let requested_at = poller.reading_requested_at();
        // A new catalogue may link further listings. A check for drift and a requested audit cover all quantities.
        let newest = (catalogue_read, poller.reconciled(), requested_at);
        if self.occasion.replace(newest) == Some(newest) && Instant::now() < self.due {
            return Next::OnChange(IDLE);
        }
        let began = Instant::now();
        let failure = poller.read_mirrors(self.stock, &mut self.stocked).await.err();
        poller.report_reading(requested_at, failure.as_ref().map(ToString::to_string)).await;
        let pause = if let Some(reason) = &failure {
            reason.pause(self.retries.failed())
        } else {
            self.retries.reset();
            (began.elapsed() * 2).clamp(EVERY, EVERY_MAX)
        };
        self.due = Instant::now() + pause;
        let is_lasting = self.retries.failures >= FAILURES_MAX;
        let note = failure.filter(|reason| !reason.passes() || is_lasting).map(|reason| {
            let fix = match &reason {
                PollPause::Api(ApiError::Unauthorised(_)) => self.stock.permission(),
                other => other.suggested_fix(poller.channel.kind),
            };
            NoteKind::MirrorsFailing(fix).with(reason)
        });
        poller.note(ChannelWork::Mirrors, note);
        Next::OnChange(IDLE)
    }

    async fn stand_by(&mut self, poller: &Poller<A, S>) -> Next {
        poller.note(ChannelWork::Mirrors, None);
        Next::OnChange(IDLE)
    }
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    pub(super) async fn mirror_stock(&self) {
        let Some(stock) = self.source.managed_stock() else { return };
        let mut readings = MirrorReadings {
            stock,
            stocked: StockedListings::new(),
            due: Instant::now(),
            occasion: None,
            retries: Retries::new(PAUSE, EVERY),
        };
        self.schedule(&mut readings).await;
    }

    /// Reads all places. A seller who uses none may lack the permission, so only the failure of a used place counts.
    async fn read_mirrors(
        &self,
        stock: &dyn ManagedStock,
        stocked: &mut StockedListings,
    ) -> Result<(), PollPause> {
        let ManagedPlaces { places, failure } = stock.places().await;
        // Without the permission, a third party's stock would pass for the seller's own.
        let matters = |error: &ApiError| {
            matches!(error, ApiError::Unauthorised(_)) || self.has_managed_stock()
        };
        let mut outcome = failure.filter(matters).map_or(Ok(()), |error| Err(error.into()));
        for place in places {
            let listings = stocked.entry(place.name.clone()).or_default();
            let Err(reason) = self.read_mirror(stock, &place, listings).await else { continue };
            if self.is_in_use(&place) || self.has_fulfilled_listings() {
                self.failed(&reason, "the stock that the shop keeps cannot be read");
                outcome = Err(reason);
            }
        }
        outcome
    }

    fn is_in_use(&self, place: &ManagedPlace) -> bool {
        let location = mirror_location(&self.channel.name, &place.name);
        place.is_used
            || self.cluster.read_state(|state| state.data().check_writable(&location).is_err())
    }

    fn has_managed_stock(&self) -> bool {
        let name = &self.channel.name;
        self.cluster.read_state(|state| {
            state.data().location_kinds.mirrors.values().any(|mirror| mirror.channel == *name)
        })
    }

    fn has_fulfilled_listings(&self) -> bool {
        let entries = self.cluster.read_state(|state| state.data().catalogues.entries.clone());
        let is_fulfilled = |entry: CatalogueEntry| {
            entry.presence == Presence::Listed && entry.item.tracking == Some(Tracking::Marketplace)
        };
        entries.iter().any(|(ItemId { channel, .. }, entry)| {
            *channel == self.channel.name && is_fulfilled(entry.get())
        })
    }

    async fn read_mirror(
        &self,
        stock: &dyn ManagedStock,
        place: &ManagedPlace,
        stocked: &mut BTreeSet<String>,
    ) -> Result<(), PollPause> {
        let name = self.channel.name.as_str();
        let location = mirror_location(name, &place.name);
        let ManagedLevels { mut levels, failure } = stock.levels(&place.name, None).await?;
        if !self.is_in_use(place) && levels.iter().all(|level| level.free == 0) {
            return failure.map_or(Ok(()), |error| Err(error.into()));
        }
        for listing in self.omitted(&location, &levels, stocked) {
            sleep(OMITTED_PAUSE).await;
            let found = stock.levels(&place.name, Some(&listing)).await?;
            // Its units may be on a denied list, and a temporary denial must not set them to 0.
            if let Some(error) = found.failure.or_else(|| failure.clone()) {
                return Err(error.into());
            }
            levels.extend(found.levels.into_iter().filter(|level| level.listing == listing));
        }
        let data = self.cluster.read_state(|state| state.data().clone());
        let (read_at, (free, unlinked)) =
            (data.now.max((self.clock)()), by_sku(&data, name, &levels));
        let news = news(&data, &location, &free);
        drop(data);
        *stocked =
            levels.into_iter().filter(|level| level.free > 0).map(|level| level.listing).collect();
        let mut parts: Vec<_> = news.chunks(ROWS_MAX).map(<[_]>::to_vec).collect();
        // A reading without news still says that the levels are current.
        parts.extend(news.is_empty().then(Vec::new));
        for (n, rows) in parts.into_iter().enumerate() {
            let fact = MirrorFact::Levels { place: place.name.clone(), read_at, rows, unlinked };
            let id = format!("mirror:{}:{n}:{}@{read_at}", place.name, self.node);
            self.record(id, Fact::Mirror(fact)).await?;
        }
        failure.map_or(Ok(()), |error| Err(error.into()))
    }

    /// The listings with units that a list leaves out. After a restart, only the ledger's SKUs tell of them.
    fn omitted(
        &self,
        location: &str,
        levels: &[ManagedLevel],
        stocked: &BTreeSet<String>,
    ) -> Vec<String> {
        let mut missing = stocked.clone();
        if missing.is_empty() {
            let data = self.cluster.read_state(|state| state.data().clone());
            let (listed, _) = by_sku(&data, &self.channel.name, levels);
            let skus = data.stock.iter().map(|(sku, _)| sku.as_str());
            let is_lost = |sku: &&str| {
                data.mirror_difference(sku, location, 0) < 0 && !listed.contains_key(*sku)
            };
            missing.extend(skus.filter(is_lost).map(String::from));
        }
        for level in levels {
            missing.remove(&level.listing);
        }
        missing.into_iter().take(OMITTED_MAX).collect()
    }
}

#[cfg(test)]
mod tests {
    use state::ledger::MovementKind;

    use super::*;
    use crate::poll::tests::bench;

    /// A place of which one list is denied. The other has these units.
    struct PartlyDenied(&'static [(&'static str, i64)]);

    #[async_trait::async_trait]
    impl ManagedStock for PartlyDenied {
        async fn places(&self) -> ManagedPlaces {
            let places = vec![ManagedPlace { name: "eu".into(), is_used: true }];
            ManagedPlaces { places, failure: None }
        }

        async fn levels(&self, _: &str, _: Option<&str>) -> Result<ManagedLevels, ApiError> {
            let levels = self
                .0
                .iter()
                .filter_map(|(sku, free)| ManagedLevel::new(Some(*sku), None, Some(*free)));
            Ok(ManagedLevels {
                levels: levels.collect(),
                failure: Some(ApiError::Refused("denied".into())),
            })
        }

        fn permission(&self) -> &'static str {
            ""
        }
    }

    // One denied country discarded the stock of the others. Units that only it lists must not go off sale either.
    #[tokio::test]
    async fn a_denied_list_is_reported_and_sets_nothing_to_zero() {
        let (bench, mut stocked) = (bench(), StockedListings::new());
        let (cluster, skus) = (&bench.poller.cluster, ["CAP", "MUG"]);
        cluster.record(&skus.map(|sku| cluster.movement(MovementKind::Receipt, sku, 1)));
        for stock in [PartlyDenied(&[("CAP", 7), ("MUG", 40)]), PartlyDenied(&[("MUG", 40)])] {
            let later = cluster.now() + 1_000;
            cluster.shared().frozen_at = Some(later);
            assert!(bench.poller.read_mirrors(&stock, &mut stocked).await.is_err());
            cluster.commit(&bench.inbox, state::command::origin::Lane::Urgent);
            let on_hand = cluster.read_state(|state| {
                skus.map(|sku| state.data().level(sku, "shop/eu").unwrap().on_hand)
            });
            assert_eq!(on_hand, [7, 40]);
        }
    }

    // A country whose row had no FNSKU doubled the stock.
    #[test]
    fn a_listing_counts_once_whatever_its_rows_call_the_goods() {
        let row = |(goods, free)| ManagedLevel::new(Some("MUG"), goods, Some(free));
        let rows = [(None, 9), (Some("X1"), 10), (Some("X2"), 8)];
        let rows: Vec<_> = rows.into_iter().filter_map(row).collect();
        assert_eq!(once_per_listing(&rows).collect::<Vec<_>>(), row((Some("X1"), 10)).as_slice());
    }
}

//! The progress of a sale at the other channels.

use std::collections::{BTreeMap, BTreeSet};

use state::Millis;
use state::channel::Channel;
use state::limits::HOUR_MS;
use state::listing::Listing;

use super::delivery_status::{concerned, shown_since};
use node::replica::Frozen;
use node::replica::history::{History, HistoryError};
use runtime::clock::rfc3339;
use schema::errors::decode_optional;
use schema::orders::{ToldChannel, UpdateStatus};

/// Confirmed pushes of all SKUs that are read from the sale on.
const PUSHES_MAX: usize = 50_000;

/// The first sale of an order.
pub(super) struct RecordedSale<'a> {
    pub(super) channel: &'a str,
    pub(super) skus: BTreeSet<&'a str>,
    /// Its log index.
    pub(super) index: u64,
    pub(super) time: Millis,
}

/// A listing that shows the sold stock.
struct ListingUpdate {
    channel: String,
    sku: String,
    progress: Progress,
}

impl RecordedSale<'_> {
    /// The progress at each other channel, the finished ones first.
    pub(super) fn updates(
        &self,
        frozen: &Frozen,
        history: &History,
    ) -> Result<Vec<ToldChannel>, HistoryError> {
        let data = &frozen.data;
        let (mut updates, mut pushed) = (Vec::new(), Vec::new());
        for sku in concerned(data, self.skus.iter().copied()) {
            let stock = data.stock.get(sku.as_str());
            for (key, listing) in stock.into_iter().flat_map(|stock| stock.listings.iter()) {
                let name = key.channel();
                if self.channel == name {
                    continue;
                }
                let Some(channel) = data.channels.get(name) else { continue };
                let may_be_pushed = channel.definition.pushes
                    && !channel.definition.shadow
                    && !listing.discrepancy.is_uncounted()
                    && listing.known_at() >= self.time;
                let list = if may_be_pushed { &mut pushed } else { &mut updates };
                let progress = Progress::of(channel, &listing, self.time, data.now);
                list.push(ListingUpdate { channel: name.into(), sku: sku.clone(), progress });
            }
        }
        updates.extend(self.with_first_pushes(pushed, frozen, history)?);
        let mut slowest: BTreeMap<String, Progress> = BTreeMap::new();
        for ListingUpdate { channel, progress, .. } in updates {
            let existing = slowest.entry(channel).or_insert(Progress::Unchanged);
            *existing = progress.max(existing.clone());
        }
        let mut channels: Vec<_> = slowest.into_iter().collect();
        channels.sort_by(|(_, one), (_, other)| one.cmp(other));
        let told = |(channel, progress): (String, Progress)| progress.channel_update(&channel);
        Ok(channels.into_iter().map(told).collect())
    }

    /// Replaces the present state of listings by the push that brought them the sale, where the history has it.
    fn with_first_pushes(
        &self,
        mut open: Vec<ListingUpdate>,
        frozen: &Frozen,
        history: &History,
    ) -> Result<Vec<ListingUpdate>, HistoryError> {
        // A record names no listing. Of several with one SKU, those with a confirmed push take the records.
        open.sort_by_key(|update| !matches!(update.progress, Progress::Shown(_)));
        let (mut found, mut read) = (Vec::new(), 0);
        for pushes in history.confirmations(self.index, frozen.index) {
            if open.is_empty() || read >= PUSHES_MAX {
                break;
            }
            let pushes = pushes?;
            read += pushes.len();
            if pushes.first().is_some_and(|push| push.time > self.time + HOUR_MS) {
                // These needed no push, so no record would end the search.
                found.extend(open.extract_if(.., |update| update.progress == Progress::Unchanged));
            }
            for push in
                pushes.iter().filter(|push| push.revision > self.index && push.since <= self.time)
            {
                let sku = frozen.data.names.renames.since(&push.sku, push.revision);
                if let Some(at) = open
                    .iter()
                    .position(|update| update.channel == push.channel && update.sku == sku)
                {
                    found.push(ListingUpdate {
                        progress: Progress::Confirmed(push.time),
                        ..open.remove(at)
                    });
                }
            }
        }
        found.append(&mut open);
        Ok(found)
    }
}

/// The progress of a sale at one listing. A later variant is further behind.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Progress {
    Unchanged,
    /// The time of the push that brought the sale.
    Confirmed(Millis),
    /// The time of the listing's newest push, because the history lacks the first one.
    Shown(Millis),
    Waiting,
    Uncounted,
    Refused(String),
    Paused(String),
    Shadow,
    NotPushed,
}

impl Progress {
    fn of(channel: &Channel, listing: &Listing, sold_at: Millis, now: Millis) -> Self {
        let pause = if channel.is_paused(now) { channel.paused.as_ref() } else { None };
        let is_pushed_since = listing.push.confirmed().is_some_and(|(_, time)| time >= sold_at);
        match (shown_since(listing, sold_at), listing.push.error(), pause) {
            _ if !channel.definition.pushes => Self::NotPushed,
            _ if channel.definition.shadow => Self::Shadow,
            _ if listing.discrepancy.is_uncounted() => Self::Uncounted,
            (Some(time), ..) if is_pushed_since => Self::Shown(time),
            (Some(_), ..) => Self::Unchanged,
            (None, Some(reason), _) => Self::Refused(reason.into()),
            (None, None, Some(pause)) => Self::Paused(pause.reason.clone()),
            (None, None, None) => Self::Waiting,
        }
    }

    fn channel_update(self, channel: &str) -> ToldChannel {
        let moved_again = matches!(self, Self::Shown(_));
        let (status, shown_by, reason) = match self {
            Self::Unchanged => (UpdateStatus::Unchanged, None, None),
            Self::Confirmed(time) | Self::Shown(time) => {
                (UpdateStatus::Shown, Some(rfc3339(time)), None)
            }
            Self::Waiting => (UpdateStatus::Waiting, None, None),
            Self::Uncounted => (UpdateStatus::Uncounted, None, None),
            Self::Refused(reason) => (UpdateStatus::Refused, None, Some(reason)),
            Self::Paused(reason) => (UpdateStatus::Paused, None, Some(reason)),
            Self::Shadow => (UpdateStatus::Shadow, None, None),
            Self::NotPushed => (UpdateStatus::NotPushed, None, None),
        };
        let why_codes = decode_optional(reason.as_deref());
        ToldChannel {
            channel: channel.into(),
            status: status.into(),
            shown_by,
            moved_again,
            why: reason,
            why_codes,
        }
    }
}

//! Has listings read after a shipment, at a channel that may put shipped units back on sale.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use parsing::ParseResult;
use parsing::poll::PolledRecord;
use state::command::Fact;
use state::limits::MINUTE_MS;
use state::listing::{Class, Listing};
use state::{Command, Id};

use super::{PROPOSE_TIMEOUT, PollPause, Poller};
use crate::inbox::RecordStore;
use crate::inbox::accept::AcceptError;
use crate::replica::cluster_view::ClusterView;

/// A reading so soon after a shipment may not show it yet.
const SHOWN_WITHIN_MS: u64 = MINUTE_MS;

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// The SKUs that a page reports as shipped, and when, if their listings need a new push.
    pub(super) fn shipped(&self, records: &[PolledRecord]) -> BTreeSet<(String, u64)> {
        if !self.channel.kind.resells_shipped {
            return BTreeSet::new();
        }
        let facts = records.iter().filter_map(|record| match &record.understood {
            ParseResult::Facts(facts) => Some(facts),
            _ => None,
        });
        let lines = facts.flatten().filter_map(|fact| match fact {
            Fact::Image { version, lines, .. } => Some(lines.iter().map(|line| (line, *version))),
            _ => None,
        });
        let shipped = lines.flatten().filter(|(line, _)| line.fulfilled > 0);
        let name = self.channel.name.as_str();
        self.cluster.read_state(|state| {
            let names = &state.data().names;
            let sku = |listing: Option<&str>, sku: Option<&str>| names.resolve(name, listing, sku);
            shipped
                .filter_map(|(line, at)| {
                    Some((sku(line.listing.as_deref(), line.sku.as_deref())?, at))
                })
                .collect()
        })
    }

    /// Marks these listings to be read, and pushed if they show a wrong quantity, unless that was done since the
    /// shipment. Polls overlap, so a failure is repeated after the next one.
    pub(super) async fn resync_listings(
        &self,
        shipped: BTreeSet<(String, u64)>,
    ) -> Result<(), PollPause> {
        let name = self.channel.name.as_str();
        let (mut skus, mut readings) = (BTreeSet::new(), BTreeMap::new());
        self.cluster.read_state(|state| {
            for (sku, at) in shipped {
                let id = Id::from(sku.as_str());
                for (key, listing) in state.data().listed_on(name, &sku) {
                    let listing = listing.get();
                    let Some(class) = urgency(&listing, at) else { continue };
                    skus.insert(sku.clone());
                    if !is_awaiting_call(&listing, class) {
                        let known = readings.entry(key.name(&id)).or_insert(class);
                        *known = class.min(*known);
                    }
                }
            }
        });
        self.metrics.shipments.record(name, skus.iter());
        let (urgent, others): (Vec<_>, Vec<_>) =
            readings.into_iter().partition(|(_, class)| *class == Class::Sale);
        self.request_readings(&others).await;
        let report = async |(listing, _): (Id, Class)| {
            let command = Command::Read { channel: name.into(), listing: listing.to_string() };
            let committed = self.cluster.propose(&command, PROPOSE_TIMEOUT).await;
            committed.map(drop).map_err(|_| AcceptError::NotAgreed)
        };
        try_join_all(urgent.into_iter().map(report)).await?;
        Ok(())
    }
}

/// Returns true if a listing already waits for a call of this class, which reads it. A further request would make it read
/// again before its push, and frequent polls would keep that push from ever being sent.
fn is_awaiting_call(listing: &Listing, class: Class) -> bool {
    listing.is_due() && listing.push.stale().is_some_and(|change| change.class <= class)
}

/// The class of the reading that a listing needs because of units that were shipped at this time.
fn urgency(listing: &Listing, shipped_at: u64) -> Option<Class> {
    // A listing that was never read will be read anyway.
    let known = [listing.range.observed(), listing.push.confirmed()].into_iter().flatten();
    let latest = known.map(|(_, time)| time).max()?;
    // One with missing units is left alone: its order may be on its way, and a reading would give the units up.
    let is_due = latest < shipped_at + SHOWN_WITHIN_MS && listing.missing() == 0;
    // A pickup has many parcels, and sales must not wait for those that the listings were prepared for.
    let is_prepared = listing.range.unshipped() > 0 || latest >= shipped_at;
    is_due.then_some(if is_prepared { Class::Return } else { Class::Sale })
}

#[cfg(test)]
mod tests {
    use state::listing::{ListingRecord, PendingChange};

    use super::*;

    #[test]
    fn only_an_unexpected_shipment_is_as_urgent_as_a_sale() {
        let class = |unshipped, read_at| {
            let observed = Some((6, read_at));
            let record = ListingRecord { observed, unshipped, ..ListingRecord::default() };
            urgency(&Listing::from(record), 1_000)
        };
        assert_eq!([class(0, 0), class(2, 0)], [Some(Class::Sale), Some(Class::Return)]);
        assert_eq!([class(0, 2_000), class(0, 61_000)], [Some(Class::Return), None]);
    }

    #[test]
    fn a_waiting_listing_is_only_requested_again_to_hurry_it() {
        let is_awaiting = |waits, class| {
            let stale = Option::map(waits, |class| PendingChange::new(class, 0));
            let record = ListingRecord { stale, ..ListingRecord::default() };
            is_awaiting_call(&Listing::from(record), class)
        };
        assert!(is_awaiting(Some(Class::Sale), Class::Sale));
        assert!(is_awaiting(Some(Class::Sale), Class::Return));
        assert!(!is_awaiting(Some(Class::Return), Class::Sale));
        assert!(!is_awaiting(None, Class::Return));
    }
}

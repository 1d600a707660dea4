//! Has listings read after a shipment, at a channel that may put shipped units back on sale.

use std::collections::BTreeSet;

use channels::ParseResult;
use channels::poll::PolledRecord;
use futures::future::try_join_all;
use state::Command;
use state::command::Fact;
use state::limits::MINUTE_MS;
use state::listing::{Class, Listing};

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
        let (mut urgent, mut others) = (BTreeSet::new(), BTreeSet::new());
        self.cluster.read_state(|state| {
            for (sku, at) in shipped {
                // An urgent request covers all ship nodes of a SKU.
                let may_wait =
                    !state.before_0_5() && state.data().listed_on(name, &sku).count() == 1;
                match state.data().listing(name, &sku).and_then(|listing| urgency(&listing, at)) {
                    Some(Class::Return) if may_wait => others.insert(sku),
                    Some(_) => urgent.insert(sku),
                    None => continue,
                };
            }
        });
        self.metrics.shipments.record(name, urgent.union(&others));
        let others = others.iter().map(|sku| (sku.as_str().into(), Class::Return));
        self.request_readings(&others.collect::<Vec<_>>()).await;
        let report = async |sku| {
            let command =
                Command::PushNow { channel: name.into(), sku: Some(sku), release_through: None };
            let committed = self.cluster.propose(&command, PROPOSE_TIMEOUT).await;
            committed.map(drop).map_err(|_| AcceptError::NotAgreed)
        };
        try_join_all(urgent.into_iter().map(report)).await?;
        Ok(())
    }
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
    use state::listing::ListingRecord;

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
}

//! Reports the units that a channel reserves for unshipped orders, and decides whether it deducts them when they ship.
//!
//! The evidence is a reading with fewer reserved units than the last reading or push. If the listing shows as much as
//! before, the channel deducts. If it rose by these units, the channel resells. A cancellation can look like either, so a
//! poll must have found the shipment first.

use state::command::{Outcome, Settled};
use state::listing::{Listing, sku_of};

use super::Pusher;
use crate::replica::cluster_view::ClusterView;

impl<A: ClusterView> Pusher<A> {
    /// The changed unshipped units of these outcomes' listings, and a changed decision for the channel.
    pub(super) fn shipment_remarks(&self, outcomes: &[Outcome]) -> Vec<Outcome> {
        let (name, mut remarks) = (&self.channel.name, Vec::new());
        if !self.channel.kind.resells_shipped {
            return remarks;
        }
        let committed =
            self.cluster.read_state(|state| Some(state.data().channels.get(name)?.deducts_shipped));
        let Some(mut deducts) = committed else { return remarks };
        let configured = self.channel.api.as_ref().and_then(|api| api.deducts_shipped);
        for Outcome { sku, result, .. } in outcomes {
            let task = || self.listing_task(sku, 0);
            let place = task().place;
            let shown = match result {
                Settled::Observed(shown) if !self.client.lags(&place) => Some(*shown),
                Settled::Observed(_) | Settled::Confirmed | Settled::Followed { .. } => None,
                _ => continue,
            };
            let shown = shown.filter(|_| self.metrics.shipments.contains(name, sku_of(sku)));
            let listing = self.cluster.read_state(|state| state.data().listing(name, sku));
            let Some((listing, units)) = listing.zip(self.client.unshipped(&place)) else {
                continue;
            };
            if configured.or_else(|| was_deducted(&listing, shown?, units)) == Some(!deducts) {
                deducts = !deducts;
                tracing::info!(
                    channel = self.channel.name,
                    deducts,
                    "the effect of shipments is decided"
                );
                remarks.push(task().became(Settled::DeductsShipped(deducts)));
            }
            if units != listing.range.unshipped() {
                remarks.push(task().became(Settled::Unshipped(units)));
            }
        }
        remarks
    }
}

/// Returns true if the units that are no longer reserved stayed off sale; `None` if the reading is inconclusive.
fn was_deducted(listing: &Listing, shown: i64, unshipped: i64) -> Option<bool> {
    let range = &listing.range;
    let (before, released) = (range.shown()?, range.unshipped() - unshipped);
    let is_quiet = listing.push.in_flight().is_none()
        && range.unanswered().is_none()
        && range.open().is_empty();
    let rise = shown.saturating_sub(before);
    // A listing that was set to 0 stays there in both cases.
    (is_quiet && released > 0 && shown > 0 && (rise == 0 || rise == released)).then_some(rise == 0)
}

#[cfg(test)]
mod tests {
    use state::listing::{ListingRecord, OpenUnits};

    use super::*;

    fn with_open_order(shown: i64, restocked: i64) -> Listing {
        let open = OpenUnits { sold: 0, restocked };
        Listing::from(ListingRecord {
            shown: Some(shown),
            open,
            unshipped: 2,
            ..ListingRecord::default()
        })
    }

    // An edit, a cancellation or a sold-out listing would decide for the whole channel.
    #[test]
    fn only_a_clear_shipment_decides() {
        let listing = with_open_order(6, 0);
        let decisions = [5, 6, 7, 8].map(|shown| was_deducted(&listing, shown, 0));
        assert_eq!(decisions, [None, Some(true), None, Some(false)]);
        assert_eq!(was_deducted(&listing, 6, 2), None);
        assert_eq!(was_deducted(&with_open_order(6, 2), 6, 0), None);
        assert_eq!(was_deducted(&with_open_order(0, 0), 0, 0), None);
    }
}

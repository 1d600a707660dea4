//! Compares the quantities that come with products against the state: those of polls, catalogue pages and single fetches.
//!
//! Such a quantity may be outdated, or a sum over locations, so it decides nothing. If it differs, the pusher reads the
//! listing. A quantity that the state expected before or after the call is an echo, and costs neither a call nor a commit.

use std::sync::Arc;
use std::time::Duration;

use state::audit::AuditEvent;
use state::collections::buckets::Buckets;
use state::command::Fact;
use state::limits::AUDIT_BATCH_MAX;
use state::links::catalogue::{CatalogueItem, Product, Tracking};
use state::listing::{Class, Listing, ListingKey, is_expected_total, sku_of};
use state::stock::Stock;
use state::sync::edits::EditMode;
use state::{Command, Id, Millis, State};
use tokio::time::Instant;

use super::{PROPOSE_TIMEOUT, Poller};
use crate::inbox::RecordStore;
use crate::inbox::accept::AcceptError;
use crate::replica::cluster_view::ClusterView;

/// The call that fetches products.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ProductCall {
    Changes,
    Catalogue,
    LookUp,
}

/// The listings as they were before a call. Its response may predate the pushes that end meanwhile.
pub(super) struct Baseline {
    call: ProductCall,
    stock: Buckets<Id, Arc<Stock>>,
    at: Instant,
}

/// The listings that must be read.
#[derive(Default)]
struct Differences {
    /// Changes that the channel has dated, as webhooks would report them. Unreported edits look like a restore.
    reports: Vec<Fact>,
    /// The names of the others.
    unreported: Vec<(Id, Class)>,
}

/// Returns true if a listing has an unexplained change that may be accepted as an edit or as a first count. The state
/// decides that by the channel's report of the quantity, so one is sent even if the quantity is as expected.
fn awaits_report(state: &State, channel: &str, name: &str, listing: &Listing) -> bool {
    let data = state.data();
    listing.discrepancy.unexplained().edits().next().is_some()
        && (data.edit_mode(channel) != EditMode::Overwrite
            || listing.discrepancy.is_uncounted()
            || data.stock.get(sku_of(name)).is_some_and(|stock| stock.is_blank()))
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Call this right before products are requested.
    pub(super) fn baseline(&self, call: ProductCall) -> Baseline {
        let stock = self.cluster.read_state(|state| state.data().stock.clone());
        Baseline { call, stock, at: Instant::now() }
    }

    /// Has the pusher read each listing of these products whose quantity may be wrong.
    pub(super) async fn compare_quantities(&self, baseline: &Baseline, products: &[Product]) {
        let mut found = Differences::default();
        for Product { version, items, .. } in products {
            for item in items {
                self.cluster.read_state(|state| {
                    self.compare_item(state, baseline, item, *version, &mut found);
                });
            }
            tokio::task::coop::consume_budget().await;
        }
        if let Err(error) = self.keep_reports(&found.reports).await {
            tracing::debug!(%error, "a later poll or drift check finds the differences again");
        }
        self.request_readings(&found.unreported).await;
    }

    async fn keep_reports(&self, reports: &[Fact]) -> Result<(), AcceptError> {
        for some in reports.chunks(AUDIT_BATCH_MAX) {
            let name = format!("quantities:{:?}", connectors::key(format!("{some:?}").as_bytes()));
            self.keep_catalogue_facts(&name, some.to_vec()).await?;
        }
        Ok(())
    }

    /// Has the pusher read these listings, and correct those that are wrong.
    pub(super) async fn request_readings(&self, names: &[(Id, Class)]) {
        for some in names.chunks(AUDIT_BATCH_MAX) {
            let channel = Some(self.channel.name.as_str().into());
            let command = Command::Audit { channel, event: AuditEvent::Repair(some.to_vec()) };
            if let Err(error) = self.cluster.propose(&command, PROPOSE_TIMEOUT).await {
                tracing::debug!(%error, "a later poll or drift check finds the differences again");
                return;
            }
        }
    }

    /// `version` is the time of the item's last change, or 0.
    fn compare_item(
        &self,
        state: &State,
        baseline: &Baseline,
        item: &CatalogueItem,
        version: Millis,
        found: &mut Differences,
    ) {
        let (channel, data) = (self.channel.name.as_str(), state.data());
        let Some(quantity) = item.quantity else { return };
        let mut listings = data.linked_listings(channel, &item.spec);
        listings.retain(|(name, listing)| {
            listing.range.shown().is_some() && data.is_pushed(channel, sku_of(name))
        });
        if listings.is_empty() || item.tracking == Some(Tracking::Marketplace) {
            return;
        }
        let places = match item.places.len() {
            0 => state.entry_named(channel, &item.spec.id).map_or(0, |one| one.item.places.len()),
            places => places,
        };
        let has_changed = listings.iter().all(|(_, listing)| listing.known_at() < version);
        // A sum that includes an unlinked location always differs, so compare it only if its time shows a change.
        let differs = (places <= listings.len() || has_changed)
            && !self.is_echo(baseline, &listings, quantity);
        let is_change = baseline.call == ProductCall::Changes
            || has_changed && self.channel.kind.polls.lists_current_quantities;
        // The state ignores a report that is older than the last one. So one from the future would silence webhooks.
        let latest = (self.clock)().saturating_add(self.channel.poll.overlap.0);
        if let [(name, listing)] = listings.as_slice()
            && places <= 1
            && is_change
            && (1..=latest).contains(&version)
            && listing.range.reported().is_none_or(|(units, at)| (at, units) < (version, quantity))
            && (differs || awaits_report(state, channel, name, listing))
        {
            let listing = item.spec.id.clone();
            let report = Fact::Shown { listing, sku: None, location: None, quantity, version };
            found.reports.push(report);
        } else if differs {
            listings.retain(|(_, listing)| listing.is_trusted());
            let names = listings.into_iter().map(|(name, _)| (name, Class::Adjustment));
            found.unreported.extend(names);
        }
    }

    /// Returns true if the total quantity of an item's listings is as expected, or may predate a push.
    fn is_echo(&self, baseline: &Baseline, listings: &[(Id, Listing)], quantity: i64) -> bool {
        if is_expected_total(listings.iter().map(|(_, listing)| listing), quantity) {
            return true;
        }
        let (channel, now) = (self.channel.name.as_str(), (self.clock)());
        let before = listings.iter().map(|(name, _)| {
            let (key, sku) = ListingKey::parse(channel, name);
            baseline.stock.get(sku)?.listings.get(&key)
        });
        let before: Option<Vec<Listing>> = before.collect();
        let is_after_list = |(_, at): (i64, Millis)| {
            baseline.call == ProductCall::Catalogue
                && Duration::from_millis(now.saturating_sub(at))
                    < self.channel.kind.polls.catalogue_age_max
        };
        before.is_some_and(|before| is_expected_total(before.iter(), quantity))
            || listings.iter().any(|(name, listing)| {
                listing.push.confirmed().is_some_and(is_after_list)
                    || self.metrics.sent.explains(channel, name, quantity, baseline.at)
            })
    }
}

//! Bugs that tests plant in the product, to see whether they would be caught. A release has none, because a build
//! without debug assertions never checks for one. They need no cargo feature, so the tested source is the released one,
//! and is linted once.

use std::sync::OnceLock;

use connectors::QuantityRow;
use state::command::{Delivery, Fact};
use state::links::catalogue::{CatalogueFact, Product};

/// A bug that can be planted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bug {
    /// The inbox answers before its data are durable.
    SkipFlush,
    /// The inbox continues after a failed sync.
    SyncErrorIgnored,
    /// The inbox uses the same incarnation at each start.
    SameIncarnation,
    /// A segment that was refused because of a gap counts as committed.
    GapIsApplied,
    /// An answer that must wait for the commit is sent before it.
    AnsweredBeforeAgreed,
    /// A push without an answer counts as refused.
    UnknownIsRefused,
    /// A row that a channel found stale is sent again with its old quantity, although units were sold in between.
    SoldIsPutBack,
    /// An intent that may have been committed is forgotten.
    IntentForgotten,
    /// An ack is answered before it is committed.
    AckIsEarly,
    /// Units that a node granted count as left of its quota while its replica lacks the event.
    SpentIsLeft,
    /// A failed proposal is retried an hour later.
    RetryIsLate,
    /// A quantity of 0 counts as none, so the listing keeps its old one.
    ZeroIsNotSent,
    /// A pushed quantity is cut to 16 bits.
    QuantityWraps,
    /// The last of several rows keeps its old quantity.
    LastRowIsNotSent,
    /// The catalogue takes no variations in.
    VariationsAreSkipped,
    /// A listing's SKU ends at its first hyphen, so it is linked to another product.
    SkuSuffixIsCut,
    /// A listing is linked at the channel's first location only.
    LocationsAreForgotten,
    /// Only the first line of an order is booked.
    SecondLineIsLost,
    /// Each order line takes one unit.
    LineIsOneUnit,
    /// Shipped units stay committed.
    ShipmentIsIgnored,
    /// All orders of a channel have one key, so the later ones count as repetitions.
    DeliveryKeysCollide,
    /// An audit commits none of its findings.
    FindingsAreDropped,
    /// A log entry with a movement of the SKU `POISON` panics.
    EntryPanics,
    /// No bug: only 1,000 bytes of an earlier release can be replayed.
    SmallReplay,
}

static PLANTED: OnceLock<Bug> = OnceLock::new();

const NAMES: [(&str, Bug); 24] = [
    ("skip-flush", Bug::SkipFlush),
    ("sync-error-ignored", Bug::SyncErrorIgnored),
    ("same-incarnation", Bug::SameIncarnation),
    ("gap-is-applied", Bug::GapIsApplied),
    ("answered-before-agreed", Bug::AnsweredBeforeAgreed),
    ("unknown-is-refused", Bug::UnknownIsRefused),
    ("sold-is-put-back", Bug::SoldIsPutBack),
    ("intent-forgotten", Bug::IntentForgotten),
    ("ack-is-early", Bug::AckIsEarly),
    ("spent-is-left", Bug::SpentIsLeft),
    ("retry-is-late", Bug::RetryIsLate),
    ("zero-is-not-sent", Bug::ZeroIsNotSent),
    ("quantity-wraps", Bug::QuantityWraps),
    ("last-row-is-not-sent", Bug::LastRowIsNotSent),
    ("variations-are-skipped", Bug::VariationsAreSkipped),
    ("sku-suffix-is-cut", Bug::SkuSuffixIsCut),
    ("locations-are-forgotten", Bug::LocationsAreForgotten),
    ("second-line-is-lost", Bug::SecondLineIsLost),
    ("line-is-one-unit", Bug::LineIsOneUnit),
    ("shipment-is-ignored", Bug::ShipmentIsIgnored),
    ("delivery-keys-collide", Bug::DeliveryKeysCollide),
    ("findings-are-dropped", Bug::FindingsAreDropped),
    ("entry-panics", Bug::EntryPanics),
    ("small-replay", Bug::SmallReplay),
];

/// Plants a bug in this process. Returns true if there is one of this name.
#[must_use]
pub fn plant(name: &str) -> bool {
    let found = NAMES.iter().find(|(candidate, _)| *candidate == name);
    found.is_some_and(|(_, bug)| PLANTED.set(*bug).is_ok())
}

/// Returns true if this bug is planted. Always false in a release, where the check costs nothing.
pub(crate) fn has(bug: Bug) -> bool {
    planted() == Some(bug)
}

fn planted() -> Option<Bug> {
    if cfg!(debug_assertions) { PLANTED.get().copied() } else { None }
}

/// Applies the planted bug to the movements of a log entry.
pub(crate) fn spoil_entry(movements: &[state::ledger::Movement]) {
    let panics = has(Bug::EntryPanics) && movements.iter().any(|movement| movement.sku == "POISON");
    assert!(!panics, "a planted bug");
}

/// Applies the planted bug to the rows of a push. The pusher takes the response for that of the right rows.
pub(crate) fn spoil_rows(rows: &mut [QuantityRow]) {
    let count = rows.len();
    for (n, row) in rows.iter_mut().enumerate() {
        match planted() {
            Some(Bug::ZeroIsNotSent) if row.quantity == 0 => row.quantity = row.from,
            Some(Bug::LastRowIsNotSent) if n > 0 && n + 1 == count => row.quantity = row.from,
            Some(Bug::QuantityWraps) => row.quantity &= i64::from(u16::MAX),
            _ => {}
        }
    }
}

/// Applies the planted bug to a delivery: to those of webhooks, polls and an audit's repairs alike.
pub(crate) fn spoil_delivery(delivery: &mut Delivery) {
    let Some(bug) = planted() else { return };
    for fact in &mut delivery.facts {
        match (bug, fact) {
            (Bug::SecondLineIsLost, Fact::Image { lines, .. }) => lines.truncate(1),
            (Bug::LineIsOneUnit, Fact::Image { lines, .. }) => {
                for line in lines {
                    line.quantity = line.quantity.min(1);
                }
            }
            (Bug::ShipmentIsIgnored, Fact::Image { lines, .. }) => {
                for line in lines {
                    line.fulfilled = 0;
                }
            }
            (Bug::ShipmentIsIgnored, Fact::Removals { lines, .. }) => lines.clear(),
            (Bug::DeliveryKeysCollide, Fact::Image { .. }) => {
                let key = connectors::key(delivery.channel.as_bytes());
                (delivery.key, delivery.body) = (key, key);
            }
            (_, Fact::Catalogue(CatalogueFact::Page(products))) => {
                products.iter_mut().for_each(spoil_product);
            }
            (
                _,
                Fact::Catalogue(CatalogueFact::Changed(product) | CatalogueFact::Fetched(product)),
            ) => spoil_product(product),
            _ => {}
        }
    }
}

fn spoil_product(product: &mut Product) {
    product.items.retain(|item| {
        !(has(Bug::VariationsAreSkipped) && item.spec.settings.contains_key("parent_id"))
    });
    for item in &mut product.items {
        match (planted(), &mut item.sku) {
            (Some(Bug::SkuSuffixIsCut), Some(sku)) => {
                sku.truncate(sku.find('-').unwrap_or(sku.len()));
            }
            (Some(Bug::LocationsAreForgotten), _) => item.places.clear(),
            _ => {}
        }
    }
}

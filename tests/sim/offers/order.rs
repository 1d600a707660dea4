//! An order of a simulated marketplace as a hub learns of it.

use marketplace::{OriginalOrder, ShopOrder};
use oracle::JudgedItem;
use serde_json::{Value, json};
use state::command::{AssignedUnits, Fact};
use state::order::{LineImage, OrderTraits, OriginalNumber};
use state::sync::held::{UnpaidLine, UnpaidOrder};

use super::kinds::{StorefrontKind, judged_as, listing_of, place_of};

/// How long `WooCommerce` holds the units of an unpaid order by default.
const HELD_FOR_MS: u64 = 3_600_000;

/// One version of an order with one line.
#[derive(Clone, Debug)]
pub(super) struct StorefrontOrder {
    pub(super) id: u64,
    /// The sold item.
    pub(super) item: JudgedItem,
    /// The offer that sold it.
    pub(super) offer: String,
    /// The place that ships it, if the marketplace has several.
    ships_from: Option<&'static str>,
    pub(super) units: i64,
    is_cancelled: bool,
    /// True if the marketplace says that it has put the units back on sale.
    is_restocked: bool,
    /// True if the marketplace holds its units until it is paid.
    is_unpaid: bool,
    copy_of: Option<OriginalOrder>,
    /// Time of its creation by the marketplace's clock.
    placed: u64,
    /// Time of the last change by the marketplace's clock.
    changed: u64,
}

impl StorefrontOrder {
    /// The current version of an order in a marketplace's book.
    pub(super) fn of(kind: &StorefrontKind, order: &ShopOrder, placed: u64) -> Option<Self> {
        let line = order.lines.first()?;
        Some(Self {
            id: order.id,
            item: judged_as(kind, &line.sku).0,
            offer: line.sku.clone(),
            ships_from: place_of(kind, &line.sku),
            units: line.ordered,
            is_cancelled: line.wanted() == 0,
            is_restocked: line.wanted() == 0 && kind.restocks,
            is_unpaid: order.holds_units(),
            copy_of: order.copy_of.clone(),
            placed,
            changed: order.modified_ms.cast_unsigned(),
        })
    }

    /// The position after which the next page begins.
    pub(super) const fn place(&self) -> (u64, u64) {
        (self.changed, self.id)
    }

    /// The body of its webhook. It does not name the place that ships the order.
    pub(super) fn body(&self) -> Vec<u8> {
        self.json().to_string().into_bytes()
    }

    /// The body of an answer of the API.
    pub(super) fn body_with_place(&self) -> Vec<u8> {
        let mut order = self.json();
        if let (Some(place), Some(order)) = (self.ships_from, order.as_object_mut()) {
            order.insert("ships_from".into(), place.into());
        }
        order.to_string().into_bytes()
    }

    fn json(&self) -> Value {
        let Self { id, item, units, is_cancelled, is_unpaid, changed, .. } = self;
        let copy_of = self.copy_of.as_ref().map(|original| &original.number);
        json!({
            "id": id, "sku": item.sku, "quantity": units, "cancelled": is_cancelled, "changed": changed,
            "unpaid": is_unpaid, "copy_of": copy_of,
        })
    }

    /// The facts in the body of its webhook. If it leaves out from which of several places the order is shipped, a node
    /// must ask the API.
    pub(super) fn facts(&self) -> Vec<Fact> {
        let order = self.id.to_string();
        let unplaced = self.ships_from.map(|_| Fact::Unplaced { order });
        [self.image()].into_iter().chain(self.hold()).chain(unplaced).collect()
    }

    /// The facts in the body of an answer of the API.
    pub(super) fn facts_with_place(&self) -> Vec<Fact> {
        let (order, version, units) = (self.id.to_string(), self.changed, self.owed());
        let assigned = self.ships_from.map(|place| {
            let units = vec![AssignedUnits { line: "1".into(), place: place.into(), units }];
            Fact::Assigned { order, version, units }
        });
        [self.image()].into_iter().chain(self.hold()).chain(assigned).collect()
    }

    /// The fact that the marketplace holds its units, if it does.
    fn hold(&self) -> Option<Fact> {
        self.is_unpaid.then(|| {
            let (listing, sku) =
                (Some(listing_of(&self.offer).into()), Some(self.item.sku.clone()));
            let lines = vec![UnpaidLine { listing, sku, quantity: self.units }];
            let (order, version) = (self.id.to_string(), self.changed);
            Fact::Held(UnpaidOrder { order, version, for_ms: HELD_FOR_MS, lines })
        })
    }

    fn image(&self) -> Fact {
        let line = LineImage {
            id: "1".into(),
            listing: Some(listing_of(&self.offer).into()),
            sku: Some(self.item.sku.clone()),
            quantity: self.owed(),
            ..LineImage::default()
        };
        let originals = self.copy_of.iter().map(|original| OriginalNumber {
            number: original.number.clone(),
            source: original.source.as_str().into(),
        });
        let cancelled = if self.is_cancelled { vec![("1".into(), self.units)] } else { Vec::new() };
        Fact::Image {
            order: self.id.to_string(),
            version: self.changed,
            whole: true,
            lines: vec![line],
            traits: OrderTraits {
                placed: self.placed,
                originals: originals.collect(),
                cancelled,
                is_restocked: self.is_restocked,
                ..OrderTraits::default()
            }
            .boxed(),
        }
    }

    /// Units that are paid and still ordered.
    pub(super) const fn owed(&self) -> i64 {
        if self.is_cancelled || self.is_unpaid { 0 } else { self.units }
    }
}

//! Stock at a location of Odoo, and the counts that change it.
//!
//! A product has a quant for each lot, package and owner. A quant has the units that lie there, and how many of them
//! are reserved. The sum of the units is compared with the ledger's stock on hand. Reserved units are never removed.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::{Value, json};

use super::id;

/// Odoo stores quantities as floats. Two that differ by less than this count as equal.
const UNITS_APART: f64 = 1e-6;

/// The ids of a product and of a `stock.location`.
pub(super) type At = (u64, u64);

/// Stock by product and location. There is no entry where no stock lies.
pub(super) type Shelves = BTreeMap<At, QuantShelf>;

/// All quants of a product at a location.
#[derive(Clone, Debug, Default)]
pub(super) struct QuantShelf(pub(super) Vec<Quant>);

/// A `stock.quant`: the units of a product at a location that share lot, package and owner.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Quant {
    id: u64,
    pub(super) product_id: Value,
    location_id: Value,
    #[serde(default)]
    lot_id: Value,
    #[serde(default)]
    package_id: Value,
    #[serde(default)]
    owner_id: Value,
    /// The product's tracking by lots or serial numbers.
    #[serde(default)]
    tracking: Tracking,
    quantity: f64,
    #[serde(default)]
    reserved_quantity: f64,
    /// The counted units.
    #[serde(default)]
    inventory_quantity: f64,
    /// True if the count waits to be applied.
    #[serde(default)]
    inventory_quantity_set: bool,
    /// The user who counted.
    #[serde(default)]
    user_id: Value,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Tracking {
    Lot,
    /// Each unit has its own number.
    Serial,
    #[default]
    #[serde(other)]
    None,
}

/// Why the stock of a product at a location cannot be changed as wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Hindrance {
    /// Reserved units would be removed.
    Reserved,
    /// New units would need a lot or a serial number.
    Lot,
}

/// A new quantity for a quant. Odoo calls this an inventory adjustment.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct QuantCount {
    /// The quant; `None` if there is none yet.
    pub(super) quant: Option<u64>,
    /// The arguments of `create`, which finds the quant by its lot, package and owner.
    pub(super) fields: Value,
}

/// The fields of a [`Quant`].
pub(super) const FIELDS: [&str; 11] = [
    "product_id",
    "location_id",
    "tracking",
    "lot_id",
    "package_id",
    "owner_id",
    "quantity",
    "reserved_quantity",
    "inventory_quantity",
    "inventory_quantity_set",
    "user_id",
];

impl QuantShelf {
    /// Units in stock, reserved or not.
    pub(super) fn on_hand(&self) -> f64 {
        self.0.iter().map(|quant| quant.quantity).sum()
    }

    pub(super) fn reserved(&self) -> f64 {
        self.0.iter().map(|quant| quant.reserved_quantity).sum()
    }

    /// Returns true if both have the same number of units in stock.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        (self.on_hand() - other.on_hand()).abs() < UNITS_APART
    }

    /// Returns true if several quants have the same lot, package and owner. Odoo leaves such duplicates when deliveries
    /// end at the same time, and a count would change any of them.
    pub(super) fn has_doubles(&self) -> bool {
        let mut seen = BTreeSet::new();
        let own = |quant: &Quant| {
            [&quant.location_id, &quant.lot_id, &quant.package_id, &quant.owner_id].map(id)
        };
        !self.0.iter().all(|quant| seen.insert(own(quant)))
    }

    /// Counts that were entered and not applied: the user and the units of each.
    pub(super) fn typed(&self) -> impl Iterator<Item = (Option<u64>, f64)> {
        let typed = self.0.iter().filter(|quant| quant.inventory_quantity_set);
        typed.map(|quant| (id(&quant.user_id), quant.inventory_quantity))
    }

    /// Returns true if one of these counts adds units without a lot to a tracked product.
    pub(super) fn adds_without_lot(&self, ids: &[u64]) -> bool {
        self.0.iter().any(|quant| {
            ids.contains(&quant.id)
                && quant.tracking != Tracking::None
                && id(&quant.lot_id).is_none()
                && quant.inventory_quantity > quant.quantity
        })
    }

    /// The counts that change the stock to `on_hand` units. Additional units go to the location's plain quant or, if
    /// the product is tracked by lot, to the first lot. Missing units are taken from plain quants at the location
    /// first, and then from the others.
    pub(super) fn counts(&self, at: At, on_hand: f64) -> Result<Vec<QuantCount>, Hindrance> {
        let mut change = on_hand - self.on_hand();
        if change.abs() < UNITS_APART {
            return Ok(Vec::new());
        }
        let mut order: Vec<&Quant> = self.0.iter().collect();
        order.sort_by_key(|quant| (quant.location() != Some(at.1), !quant.is_plain()));
        if change > 0.0 {
            let fits = |quant: &&&Quant| match quant.tracking {
                Tracking::None => quant.location() == Some(at.1),
                Tracking::Lot => id(&quant.lot_id).is_some(),
                Tracking::Serial => false,
            };
            let is_tracked = order.iter().any(|quant| quant.tracking != Tracking::None);
            return match order.iter().find(fits) {
                Some(quant) => Ok(vec![quant.count(at, quant.quantity + change)]),
                None if is_tracked => Err(Hindrance::Lot),
                None => Ok(vec![QuantCount { quant: None, fields: fields(at, change) }]),
            };
        }
        let mut counted: Vec<(&Quant, f64)> = Vec::new();
        for quant in order {
            let taken = (quant.quantity - quant.reserved_quantity).max(0.0).min(-change);
            if taken > 0.0 {
                counted.push((quant, quant.quantity - taken));
                change += taken;
            }
        }
        let counts = counted.into_iter().map(|(quant, quantity)| quant.count(at, quantity));
        if change > -UNITS_APART { Ok(counts.collect()) } else { Err(Hindrance::Reserved) }
    }
}

impl Quant {
    /// The `stock.location` of the quant.
    pub(super) fn location(&self) -> Option<u64> {
        id(&self.location_id)
    }

    fn is_plain(&self) -> bool {
        [&self.lot_id, &self.package_id, &self.owner_id]
            .into_iter()
            .all(|field| id(field).is_none())
    }

    fn count(&self, (product, location): At, quantity: f64) -> QuantCount {
        let mut fields = fields((product, self.location().unwrap_or(location)), quantity);
        let own = [
            ("lot_id", &self.lot_id),
            ("package_id", &self.package_id),
            ("owner_id", &self.owner_id),
        ];
        if let Some(fields) = fields.as_object_mut() {
            let own = own.into_iter().filter_map(|(name, value)| Some((name, id(value)?)));
            fields.extend(own.map(|(name, id)| (name.to_owned(), json!(id))));
        }
        QuantCount { quant: Some(self.id), fields }
    }
}

fn fields((product, location): At, quantity: f64) -> Value {
    json!({ "product_id": product, "location_id": location, "inventory_quantity": quantity })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn quant(lot: Option<u64>, quantity: f64, reserved: f64) -> Quant {
        let lot = lot.map_or(json!(false), |lot| json!([lot, "LOT"]));
        let quant = json!({ "id": 900, "product_id": [33, "[TEE] Tee"], "location_id": [8, "WH/Stock"],
            "lot_id": lot, "quantity": quantity, "reserved_quantity": reserved });
        serde_json::from_value(quant).unwrap()
    }

    /// Missing units are taken from plain quants first, and never from reserved ones.
    #[test]
    fn counts_add_up() {
        let at = (33, 8);
        let lots = [quant(Some(1), 4.0, 1.0), quant(None, 2.0, 0.0), quant(Some(2), 3.0, 2.0)];
        let counts = |quants: &[Quant], on_hand: f64| {
            let counts = QuantShelf(quants.to_vec()).counts(at, on_hand)?;
            Ok(counts.into_iter().map(|count| count.fields).collect::<Vec<_>>())
        };
        let plain =
            |units: f64| json!({ "product_id": 33, "location_id": 8, "inventory_quantity": units });
        let lot = |lot: u64, units: f64| json!({ "product_id": 33, "location_id": 8, "inventory_quantity": units, "lot_id": lot });
        // Nine units are there, and three of them are reserved.
        assert_eq!(counts(&lots, 9.0), Ok(vec![]));
        assert_eq!(counts(&lots, 12.0), Ok(vec![plain(5.0)]));
        assert_eq!(counts(&lots, 8.0), Ok(vec![plain(1.0)]));
        assert_eq!(counts(&lots, 5.0), Ok(vec![plain(0.0), lot(1, 2.0)]));
        assert_eq!(counts(&lots, 3.0), Ok(vec![plain(0.0), lot(1, 1.0), lot(2, 2.0)]));
        assert_eq!(counts(&lots, 2.0), Err(Hindrance::Reserved));
        assert_eq!(counts(&[], 4.0), Ok(vec![plain(4.0)]));
        assert_eq!(counts(&lots[..1], 6.0), Ok(vec![lot(1, 6.0)]));
    }

    /// A tracked product cannot be delivered without a lot, but Odoo 19 creates such units without an error.
    #[test]
    fn new_units_of_a_tracked_product_need_a_lot() {
        let tracked = |lot, tracking: &str| {
            let mut one = quant(lot, 4.0, 0.0);
            one.tracking = serde_json::from_value(json!(tracking)).unwrap();
            one
        };
        let more = |quants: &[Quant]| {
            let counts = QuantShelf(quants.to_vec()).counts((33, 8), 9.0 + 4.0)?;
            Ok(counts[0].fields.get("lot_id").cloned())
        };
        assert_eq!(more(&[tracked(None, "lot"), tracked(Some(1), "lot")]), Ok(Some(json!(1))));
        assert_eq!(more(&[tracked(None, "lot")]), Err(Hindrance::Lot));
        assert_eq!(
            more(&[tracked(Some(1), "serial")]),
            Err(Hindrance::Lot),
            "a number is of one unit"
        );
        assert_eq!(more(&[tracked(None, "none")]), Ok(None));
    }

    /// Odoo puts goods on shelves below a location. If they were counted again beside them, they would exist twice.
    #[test]
    fn what_lies_on_a_shelf_is_there_already() {
        let mut shelf = quant(None, 10.0, 4.0);
        shelf.location_id = json!([18, "WH/Stock/Shelf 1"]);
        let counts = |quants: &[Quant], on_hand: f64| {
            let counts = QuantShelf(quants.to_vec()).counts((33, 8), on_hand)?;
            let place = |count: QuantCount| {
                (count.fields["location_id"].clone(), count.fields["inventory_quantity"].clone())
            };
            Ok(counts.into_iter().map(place).collect::<Vec<_>>())
        };
        assert_eq!(counts(&[shelf.clone()], 10.0), Ok(vec![]));
        assert_eq!(counts(&[shelf.clone()], 12.0), Ok(vec![(json!(8), json!(2.0))]));
        assert_eq!(counts(&[shelf.clone()], 7.0), Ok(vec![(json!(18), json!(7.0))]));
        assert_eq!(counts(&[shelf.clone()], 3.0), Err(Hindrance::Reserved));
        assert_eq!(
            counts(&[shelf, quant(None, 2.0, 0.0)], 9.0),
            Ok(vec![(json!(8), json!(0.0)), (json!(18), json!(9.0))])
        );
    }
}

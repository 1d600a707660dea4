//! Kits: SKUs that consist of others when they are sold.
//!
//! A kit has no stock of its own. It is available as often as its scarcest component allows, and its movements move all
//! components together. Kits may contain kits. A line of an order keeps the composition of the day of its sale
//! ([`OrderLine::parts`](crate::order::OrderLine::parts)).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::collections::buckets::Buckets;
use crate::limits::{KIT_COMPONENTS_MAX, KIT_DEPTH_MAX, KIT_UNITS_MAX, KITS_OF_SKU_MAX};
use crate::skus::renames::change_parts;
use crate::{Amount, Id};

pub use types::kit::Parts;

/// The amount of a stocked SKU in one unit of the goods `sold`, which have these components if they are a kit.
#[must_use]
pub fn amount_in(sold: Option<&str>, parts: &Parts, sku: &str) -> Amount {
    let own = || i64::from(parts.is_empty() && sold == Some(sku)).into();
    parts.iter().find(|(part, _)| part == sku).map_or_else(own, |(_, each)| *each)
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Kits {
    /// The direct components of each kit.
    recipes: Buckets<String, Parts>,
    /// The open units of each kit that were sold without an order.
    #[serde(with = "formats::since_4")]
    pub sold: Buckets<String, Vec<SoldKits>>,
    /// The units of each split kit that has listings.
    #[serde(with = "formats::since_4")]
    pub shares: Buckets<String, KitUnits>,
    /// The kits of which a SKU is a direct component. Derived.
    #[serde(skip)]
    parents: Arc<BTreeMap<String, BTreeSet<String>>>,
    /// The stock that each kit takes. Derived, because kits of kits lead to the same SKU in a million ways.
    #[serde(skip)]
    flattened: Buckets<String, FlatKit>,
}

/// A kit with all nested kits expanded into their components.
#[derive(Clone, Debug, PartialEq)]
struct FlatKit {
    /// Units by SKU, sorted by SKU.
    parts: Parts,
    /// How many kits are nested in one another, itself included.
    depth: usize,
}

impl Kits {
    /// The direct components of each kit.
    #[must_use]
    pub const fn recipes(&self) -> &Buckets<String, Parts> {
        &self.recipes
    }

    /// The direct components of a kit; `None` if the SKU is no kit.
    #[must_use]
    pub fn components(&self, sku: &str) -> Option<&Parts> {
        self.recipes.get(sku)
    }

    /// The stock that one unit of a SKU takes, by SKU: itself, unless it is a kit. Components that occur several times
    /// are added up.
    #[must_use]
    pub fn parts(&self, sku: &str) -> Parts {
        let own = || alloc::vec![(sku.to_string(), Amount::ONE)];
        self.flattened.get(sku).map_or_else(own, |whole| whole.parts.clone())
    }

    /// The stock that one unit of a kit takes; empty if the SKU is no kit.
    #[must_use]
    pub fn recipe(&self, sku: &str) -> Parts {
        self.flattened.get(sku).map(|whole| whole.parts.clone()).unwrap_or_default()
    }

    /// Units of one SKU that one unit of another takes out of stock.
    #[must_use]
    pub fn units_of(&self, sku: &str, part: &str) -> Amount {
        let Some(FlatKit { parts, .. }) = self.flattened.get(sku) else {
            return i64::from(sku == part).into();
        };
        let found = parts.binary_search_by(|(candidate, _)| candidate.as_str().cmp(part)).ok();
        found.and_then(|at| parts.get(at)).map_or(Amount::ZERO, |(_, units)| *units)
    }

    /// Computes the stock that a kit takes from that of its components.
    fn add_up(&mut self, kit: &str, level: usize) -> Result<(), &'static str> {
        const DEEP: &str = types::errors::ErrorCode::BundlesNested.text();
        if self.flattened.get(kit).is_some() {
            return Ok(());
        }
        let Some(components) = self.components(kit).cloned() else { return Ok(()) };
        if level > KIT_DEPTH_MAX {
            return Err(DEEP);
        }
        let (mut sums, mut depth) = (BTreeMap::<String, Amount>::new(), 1);
        for (component, quantity) in components {
            self.add_up(&component, level + 1)?;
            depth = depth.max(1 + self.flattened.get(&component).map_or(0, |whole| whole.depth));
            for (part, units) in self.parts(&component) {
                *sums.entry(part).or_default() += units.times(quantity);
            }
        }
        if depth > KIT_DEPTH_MAX {
            return Err(DEEP);
        }
        if sums.len() > KIT_COMPONENTS_MAX || sums.values().any(|sum| *sum > KIT_UNITS_MAX) {
            return Err("it takes too many units or SKUs");
        }
        self.flattened
            .insert(kit.to_string(), FlatKit { parts: sums.into_iter().collect(), depth });
        Ok(())
    }

    /// Computes that again for all of these kits. Returns which one is not possible, and why.
    fn add_up_all(&mut self, kits: &BTreeSet<String>) -> Result<(), String> {
        for kit in kits {
            self.flattened.remove(kit);
        }
        let reason = |kit: &String, reason: &str| alloc::format!("{kit:?}: {reason}");
        kits.iter().try_for_each(|kit| self.add_up(kit, 1).map_err(|found| reason(kit, found)))
    }

    /// Returns true if a SKU is a component of some kit.
    #[must_use]
    pub fn is_component(&self, sku: &str) -> bool {
        self.parents.contains_key(sku)
    }

    /// All kits that take this SKU out of stock, however deep.
    #[must_use]
    pub fn containing(&self, sku: &str) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        let mut open = alloc::vec![sku.to_string()];
        while let Some(sku) = open.pop() {
            for parent in self.parents.get(&sku).into_iter().flatten() {
                if found.insert(parent.clone()) {
                    open.push(parent.clone());
                }
            }
        }
        found
    }

    /// The SKUs whose availability or exposure depends on this one's, itself included.
    #[must_use]
    pub fn related(&self, sku: &str) -> BTreeSet<String> {
        let mut found = BTreeSet::from([sku.to_string()]);
        if self.recipes.is_empty() {
            return found;
        }
        for (part, _) in self.parts(sku) {
            found.extend(self.containing(&part));
            found.insert(part);
        }
        found
    }

    /// Sets the components of a kit; without any it is an ordinary SKU. Changes nothing if they are not possible.
    pub fn put(&mut self, kit: &str, components: Parts) -> Result<(), String> {
        let before = self.replace(kit, components);
        let mut changed = self.containing(kit);
        changed.insert(kit.to_string());
        let done = self.add_up_all(&changed).and_then(|()| self.check_kits_of_parts(kit));
        if done.is_err() {
            self.replace(kit, before);
            // The previous components were valid, so this cannot fail.
            let _ = self.add_up_all(&changed);
        }
        done
    }

    fn check_kits_of_parts(&self, sku: &str) -> Result<(), String> {
        let mut parts = self.parts(sku).into_iter().map(|(part, _)| part);
        let part = parts.find(|part| self.containing(part).len() > KITS_OF_SKU_MAX);
        part.map_or(Ok(()), |part| Err(types::errors::too_many_bundles(&part, KITS_OF_SKU_MAX)))
    }

    /// Puts one SKU in the place of another, as a component and as a kit. If both are kits, `into` keeps its components.
    /// After an error, the kits must not be used.
    pub fn merge(&mut self, from: &str, into: &str) -> Result<(), String> {
        let components = self.replace(from, Parts::new());
        if self.components(into).is_none() {
            self.replace(into, components);
        }
        for kit in self.parents.get(from).cloned().unwrap_or_default() {
            let mut components = self.components(&kit).cloned().unwrap_or_default();
            replace_part(&mut components, from, into);
            self.replace(&kit, components);
        }
        self.merge_sold(from, into);
        let mut changed = self.containing(into);
        changed.extend([from.into(), into.into()]);
        self.add_up_all(&changed).and_then(|()| self.check_kits_of_parts(into))
    }

    fn merge_sold(&mut self, from: &str, into: &str) {
        if self.sold.is_empty() {
            return;
        }
        if let Some(sales) = self.sold.remove(&from.to_string()) {
            self.sold.entry(into.into()).extend(sales);
        }
        let has_part = |sale: &SoldKits| sale.parts.iter().any(|(part, _)| part == from);
        let kits = self.sold.iter().filter(|(_, sales)| sales.iter().any(has_part));
        for kit in kits.map(|(kit, _)| kit.clone()).collect::<Vec<_>>() {
            for sale in self.sold.entry(kit) {
                replace_part(&mut sale.parts, from, into);
                sale.parts.sort();
            }
        }
    }

    /// Replaces the components of a kit, and returns the old ones.
    fn replace(&mut self, kit: &str, components: Parts) -> Parts {
        let kit = kit.to_string();
        let parents = Arc::make_mut(&mut self.parents);
        let before = self.recipes.remove(&kit).unwrap_or_default();
        for (component, _) in &before {
            if let Some(kits) = parents.get_mut(component) {
                kits.remove(&kit);
                if kits.is_empty() {
                    parents.remove(component);
                }
            }
        }
        for (component, _) in &components {
            parents.entry(component.clone()).or_default().insert(kit.clone());
        }
        if !components.is_empty() {
            self.recipes.insert(kit, components);
        }
        before
    }

    /// Computes the derived fields.
    pub fn derive(&mut self) {
        let mut parents: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for (kit, components) in self.recipes.iter() {
            for (component, _) in components {
                parents.entry(component.clone()).or_default().insert(kit.clone());
            }
        }
        self.parents = Arc::new(parents);
        self.flattened = Buckets::default();
        let kits: Vec<String> = self.recipes.iter().map(|(kit, _)| kit.clone()).collect();
        for kit in kits {
            // Compositions beyond the bounds are never accepted.
            let _ = self.add_up(&kit, 1);
        }
    }
}

fn replace_part(parts: &mut Parts, from: &str, into: &str) {
    change_parts(parts, |part| {
        if part == from {
            *part = into.into();
        }
    });
}

/// Open units of a kit that were sold with the same components.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SoldKits {
    pub location: String,
    pub parts: Parts,
    pub units: i64,
}

/// The units of a kit that its listings share, by location.
pub type KitUnits = BTreeMap<Id, i64>;

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(list: &[(&str, i64)]) -> Parts {
        list.iter().map(|(sku, units)| ((*sku).to_string(), (*units).into())).collect()
    }

    #[test]
    fn shared_components_are_added_up() {
        // If they were counted separately, a set that needs three cups would be sold when there are two.
        let mut kits = Kits::default();
        kits.put("PAIR", parts(&[("CUP", 2)])).unwrap();
        kits.put("SET", parts(&[("PAIR", 1), ("CUP", 1), ("POT", 1)])).unwrap();
        assert_eq!(kits.parts("SET"), parts(&[("CUP", 3), ("POT", 1)]));
        assert_eq!(kits.parts("POT"), parts(&[("POT", 1)]));
        assert_eq!((kits.related("SET").len(), kits.related("POT").len()), (4, 2));
        let mut again: Kits = Kits { recipes: kits.recipes.clone(), ..Kits::default() };
        again.derive();
        assert_eq!(again, kits);
    }

    #[test]
    fn kits_of_kits_of_kits_are_counted_once_each() {
        // If kits were followed along every path, each sale of a cup would visit it a million times.
        let mut kits = Kits::default();
        let cups: Vec<String> =
            (0..KIT_COMPONENTS_MAX).map(|n| alloc::format!("cup {n}")).collect();
        let mut below = cups.clone();
        for (level, units) in [("A", 21), ("B", 21), ("C", 21), ("D", 1)] {
            let of: Parts = below.iter().map(|sku| (sku.clone(), Amount::ONE)).collect();
            below = (0..units).map(|n| alloc::format!("{level}{n}")).collect();
            for kit in &below {
                kits.put(kit, of.clone()).unwrap();
            }
        }
        let mut all: Parts = cups.iter().map(|cup| (cup.clone(), (21 * 21 * 21).into())).collect();
        all.sort();
        assert_eq!(kits.parts("D0"), all);
        for _ in 0..1_000 {
            assert_eq!(kits.parts("D0").len(), KIT_COMPONENTS_MAX);
        }
    }

    #[test]
    fn what_has_no_end_is_refused() {
        // Every node would follow a circle of kits forever, also one that the change of another kit closes.
        let mut kits = Kits::default();
        assert!(kits.put("A", parts(&[("A", 1)])).is_err());
        kits.put("A", parts(&[("B", 1)])).unwrap();
        kits.put("B", parts(&[("C", 1)])).unwrap();
        let before = kits.clone();
        assert!(kits.put("C", parts(&[("A", 1)])).is_err());
        assert_eq!(kits, before);
        // Each movement of a component looks at all kits that contain it.
        let mut kits = Kits::default();
        for n in 0..KITS_OF_SKU_MAX {
            kits.put(&alloc::format!("{n}"), parts(&[("BOX", 1)])).unwrap();
        }
        assert!(kits.put("one more", parts(&[("BOX", 1)])).is_err());
        assert_eq!(kits.recipes().len(), KITS_OF_SKU_MAX);
        // Depth and units count from the outermost kit.
        let mut kits = Kits::default();
        for depth in 0..KIT_DEPTH_MAX {
            let (kit, part) = (alloc::format!("{depth}"), alloc::format!("{}", depth + 1));
            kits.put(&kit, parts(&[(&part, 1)])).unwrap();
        }
        let last = alloc::format!("{KIT_DEPTH_MAX}");
        assert!(kits.put(&last, parts(&[("X", 1)])).is_err());
        assert!(kits.put("0", parts(&[("X", KIT_UNITS_MAX + 1)])).is_err());
        kits.put("0", Parts::new()).unwrap();
        kits.put(&last, parts(&[("X", 1)])).unwrap();
    }
}

//! Parses kits: bills of materials of the type `phantom`.

use std::collections::{BTreeMap, BTreeSet};

use parsing::json;
use parsing::kits::{Kit, Product};
use serde_json::Value;
use types::limits::{KIT_COMPONENTS_MAX, KIT_DEPTH_MAX};

use super::order::{all, grouped};
use super::{id, is_storable, many2one, number, renamed, required, text};
use types::errors::ErrorCode;

/// The field of a bill's line that limits it to some variants.
pub const LINE_VARIANTS: &str = "bom_product_template_attribute_value_ids";
/// The field of a product with the values that make it a variant.
pub const VARIANT: &str = "product_template_attribute_value_ids";

/// The lists that describe all kits.
#[derive(Clone, Debug, Default)]
pub struct KitLists<T> {
    /// `mrp.bom`, in the order in which Odoo chooses among them: `product_tmpl_id`, `product_id`, `product_qty`,
    /// `product_uom_id`.
    pub bills: T,
    /// Their `mrp.bom.line`s: `bom_id`, `product_id`, `product_qty`, `product_uom_id`, [`LINE_VARIANTS`].
    pub lines: T,
    /// The `product.product`s of bills and lines: `default_code`, `product_tmpl_id`, `uom_id`, `is_storable` (`type`
    /// until Odoo 17), [`VARIANT`].
    pub products: T,
    /// The `product.template.attribute.value`s that lines name: `attribute_id`.
    pub values: T,
    /// The `uom.uom`s of [`mixed_units`]: `factor_inv` until Odoo 18, then `factor`. Both are the size of the unit.
    pub units: T,
}

/// The ids of all units of measure in some lists, if a bill may need a conversion between them.
pub fn mixed_units(lists: [&[u8]; 3]) -> Result<BTreeSet<u64>, String> {
    let mut ids = BTreeSet::new();
    for (list, field) in lists.into_iter().zip(["product_uom_id", "product_uom_id", "uom_id"]) {
        for record in all(list)? {
            ids.extend(many2one(&record, field)?);
        }
    }
    Ok(if ids.len() > 1 { ids } else { BTreeSet::new() })
}

/// Parses all kits. Kits within kits are taken apart.
pub fn read<T: AsRef<[u8]>>(lists: &KitLists<T>) -> Result<Vec<Kit>, String> {
    let by_id = |body: &T| -> Result<BTreeMap<u64, Value>, String> {
        all(body.as_ref())?.into_iter().map(|record| Ok((id(&record)?, record))).collect()
    };
    let records = KitRecords {
        bills: grouped(lists.bills.as_ref(), "product_tmpl_id")?,
        lines: grouped(lists.lines.as_ref(), "bom_id")?,
        products: by_id(&lists.products)?,
        values: by_id(&lists.values)?,
        units: by_id(&lists.units)?,
    };
    let mut cache = BTreeMap::new();
    let kits = records.products.iter().filter(|(_, product)| records.bill_of(product).is_some());
    let kit = |(id, product): (&u64, &Value)| Kit {
        product: named(*id, product),
        parts: records.parts(*id, &mut cache, 0),
    };
    Ok(kits.map(kit).collect())
}

fn named(id: u64, product: &Value) -> Product {
    let sku = json::sku(text(product, "default_code")).ok().flatten();
    Product { listing: id.to_string(), sku }
}

fn ids(record: &Value, field: &str) -> BTreeSet<u64> {
    record
        .get(field)
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .filter_map(Value::as_u64)
        .collect()
}

type Parts = Result<BTreeMap<Product, f64>, String>;

struct KitRecords {
    /// Bills by the id of their product's template.
    bills: BTreeMap<u64, Vec<Value>>,
    /// Lines by the id of their bill.
    lines: BTreeMap<u64, Vec<Value>>,
    products: BTreeMap<u64, Value>,
    values: BTreeMap<u64, Value>,
    units: BTreeMap<u64, Value>,
}

impl KitRecords {
    /// The first bill of a product, or of all variants of its template.
    fn bill_of(&self, product: &Value) -> Option<&Value> {
        let bills = self.bills.get(&many2one(product, "product_tmpl_id").ok()??)?;
        let own = id(product).ok();
        bills.iter().find(|bill| {
            many2one(bill, "product_id").is_ok_and(|variant| variant.is_none() || variant == own)
        })
    }

    /// Returns true if a bill's line applies to a variant. For each attribute that the line names, the variant must
    /// have one of the line's values.
    fn applies(&self, line: &Value, product: &Value) -> bool {
        let (requested, own) = (ids(line, LINE_VARIANTS), ids(product, VARIANT));
        let attribute = |value| many2one(self.values.get(value)?, "attribute_id").ok()?;
        let attributes: BTreeSet<Option<u64>> = requested.iter().map(attribute).collect();
        requested.intersection(&own).count() == attributes.len()
    }

    /// The stock that one unit of a product takes. `cache` keeps the results, because kits of kits lead to the same
    /// product in many ways.
    fn parts(&self, product: u64, cache: &mut BTreeMap<u64, Parts>, depth: usize) -> Parts {
        if let Some(parts) = cache.get(&product) {
            return parts.clone();
        }
        let record = required(self.products.get(&product), "a component")?;
        let parts = match self.bill_of(record) {
            None => {
                Ok(is_storable(record).then(|| (named(product, record), 1.0)).into_iter().collect())
            }
            Some(_) if depth >= KIT_DEPTH_MAX => Err(ErrorCode::BundlesNested.text().into()),
            Some(bill) => self.add_up(bill, record, cache, depth),
        };
        cache.insert(product, parts.clone());
        parts
    }

    /// The quantity of a bill or a line, in its product's unit of measure.
    fn quantity(&self, record: &Value, product: &Value) -> Result<f64, String> {
        let (from, to) = (many2one(record, "product_uom_id")?, many2one(product, "uom_id")?);
        let size = |unit: Option<u64>| {
            let unit = required(unit.and_then(|id| self.units.get(&id)), "a unit of measure")?;
            number(unit, renamed(unit, &["factor_inv", "factor"]))
        };
        let factor = if from == to { 1.0 } else { size(from)? / size(to)? };
        Ok(number(record, "product_qty")? * factor)
    }

    fn add_up(
        &self,
        bill: &Value,
        kit: &Value,
        cache: &mut BTreeMap<u64, Parts>,
        depth: usize,
    ) -> Parts {
        let mut sums: BTreeMap<Product, f64> = BTreeMap::new();
        let lines = self.lines.get(&id(bill)?).into_iter().flatten();
        for line in lines.filter(|line| self.applies(line, kit)) {
            let part = required(many2one(line, "product_id")?, "product_id")?;
            let parts = self.parts(part, cache, depth + 1)?;
            if parts.is_empty() {
                continue;
            }
            let Some(product) = self.products.get(&part) else { continue };
            let each = self.quantity(line, product)? / self.quantity(bill, kit)?;
            if !each.is_finite() {
                return Err("its bill makes no unit".into());
            }
            for (part, units) in parts.into_iter().filter(|(_, units)| units * each > 0.0) {
                *sums.entry(part).or_default() += units * each;
            }
            if sums.len() > KIT_COMPONENTS_MAX {
                return Err(format!("it has more than {KIT_COMPONENTS_MAX} components"));
            }
        }
        Ok(sums)
    }
}

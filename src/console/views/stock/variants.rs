//! The groups of variants in the list. SKUs have no parent, so a group follows from their names.

use schema::stock::StockDetails;

/// A SKU, the group that begins with it, and its name within its group.
pub(super) type Row<'a> = (&'a StockDetails, Option<VariantGroup<'a>>, Option<&'a str>);

/// Adjacent variants of one product. The sums leave out bundles, whose units belong to their parts.
pub(super) struct VariantGroup<'a> {
    pub(super) title: &'a str,
    pub(super) variants: usize,
    pub(super) on_hand: i64,
    pub(super) available: i64,
    /// False if no variant has stock of its own.
    pub(super) has_stock: bool,
    /// True if it may continue on another page.
    pub(super) may_be_cut: bool,
}

impl<'a> VariantGroup<'a> {
    fn new(title: &'a str, variants: &[StockDetails]) -> Self {
        let stocked = || variants.iter().filter(|stock| !stock.is_kit && !stock.no_stock);
        Self {
            title,
            variants: variants.len(),
            on_hand: stocked().map(StockDetails::own_on_hand).sum(),
            available: stocked().map(StockDetails::for_sale).sum(),
            has_stock: stocked().next().is_some(),
            may_be_cut: false,
        }
    }
}

/// Splits `Tee - Small` or `Tee (Small)` into the product and the variant.
fn split(stock: &StockDetails) -> Option<(&str, &str)> {
    let name = stock.name.as_deref()?;
    name.rsplit_once(" - ").or_else(|| name.strip_suffix(')')?.rsplit_once(" ("))
}

fn title(stock: &StockDetails) -> Option<&str> {
    split(stock).map(|(product, _)| product)
}

pub(super) fn rows(skus: &[StockDetails], is_grouped: bool) -> Vec<Row<'_>> {
    let mut rows = Vec::new();
    for run in skus.chunk_by(|one, next| is_grouped && title(one) == title(next)) {
        for (index, stock) in run.iter().enumerate() {
            rows.push(match split(stock) {
                Some((product, variant)) if run.len() > 1 => {
                    (stock, (index == 0).then(|| VariantGroup::new(product, run)), Some(variant))
                }
                _ => (stock, None, None),
            });
        }
    }
    rows
}

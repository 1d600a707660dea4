//! The products of the fake shop, and the number of calls for them.

use std::collections::BTreeMap;

use parsing::catalogue::{CataloguePage, ChangedProducts, LookupResult, ProductOutline};
use state::links::catalogue::Product;

#[derive(Default)]
pub(crate) struct FakeCatalogue {
    pub(crate) products: BTreeMap<String, Product>,
    /// True if changes have only ids.
    pub(crate) has_outlines: bool,
    /// True if a look-up finds nothing.
    pub(crate) is_mute: bool,
    pub(crate) readings: usize,
    pub(crate) look_ups: usize,
    /// Products that polls have listed.
    pub(crate) listed: usize,
}

impl FakeCatalogue {
    pub(super) fn full_page(&mut self) -> CataloguePage {
        self.readings += 1;
        CataloguePage { products: self.products.values().cloned().collect(), ..Default::default() }
    }

    pub(super) fn changed(&mut self, since_ms: u64) -> ChangedProducts {
        let mut changes = ChangedProducts::default();
        for (id, product) in self.products.iter().filter(|(_, product)| product.version >= since_ms)
        {
            self.listed += 1;
            if self.has_outlines {
                changes.outlines.push(ProductOutline::of_listing(id));
                let quantities = product.items.iter().filter_map(|item| item.quantity);
                changes.quantities.extend(quantities.map(|units| (id.clone(), units)));
            } else {
                changes.page.products.push(product.clone());
            }
        }
        changes
    }

    pub(super) fn look_up(&mut self, id: &str) -> LookupResult {
        self.look_ups += 1;
        let found =
            self.products.get(id).cloned().map_or(LookupResult::Deleted, LookupResult::Found);
        if self.is_mute { LookupResult::Unknown } else { found }
    }
}

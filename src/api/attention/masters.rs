//! The stock of ERPs that are its master. Each condition stands for all levels of one ERP.

use std::collections::BTreeMap;

use state::limits::DAY_MS;
use state::listing::ListingId;
use state::{Data, Id, State};

use super::findings::Findings;
use super::items::{examples, product};
use schema::conditions::Condition;

/// The SKU of each affected level, by ERP.
type Levels<'a> = BTreeMap<Id, Vec<&'a Id>>;

/// Notes the drifts of a master, which need no decision.
pub(super) fn drifts(found: &mut Findings, state: &State, name: &str) {
    if state.is_master(name) {
        let drifts = state.data().drifts.by_listing.entries().iter();
        let levels = drifts.filter(|(id, _)| id.key.channel() == name).count();
        if levels > 0 {
            found.add(Condition::erp_replaced(name, levels));
        }
    }
}

/// Lists the ERPs that lack shipments after a day. Late delivery orders have conditions of their own.
pub(super) fn unrecorded_shipments(found: &mut Findings, data: &Data) {
    let lacking = |id: &ListingId, units: i64| -> Option<Id> {
        let location = id.key.location()?;
        let erp = data.master_of(&id.sku, location)?;
        let compared = data.level(&id.sku, location)?.compared?;
        let is_overdue = compared.pending_through(data.now.saturating_sub(DAY_MS)) > 0;
        // The drift has these shipments unless they await delivery orders.
        let is_listed = compared.is_listed && units != (-compared.followed?.kept).floor();
        (is_overdue && is_listed).then_some(erp)
    };
    let mut levels = Levels::new();
    for (id, drift) in data.drifts.by_listing.entries().iter() {
        if let Some(erp) = lacking(id, drift.units) {
            levels.entry(erp).or_default().push(&id.sku);
        }
    }
    for (erp, skus) in levels {
        // The products go into the reason. As a parameter, each further product would end a dismissal.
        let products = examples(skus.iter().map(|sku| product(data, sku)));
        found.add(Condition::erp_lacks_shipments(erp).reason(products));
    }
}

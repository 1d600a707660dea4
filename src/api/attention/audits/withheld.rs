//! Finds the questions that keep an audit from verifying listings.
//!
//! A target lacks the units that a question keeps off sale. So a listing that shows its target may be far below the stock.
//! Small differences need no person, and are left out.

use state::Data;
use state::limits::DRIFT_MIN;
use state::listing::ListingId;

use super::masters::TRACED_MAX;
use crate::drift_condition;
use schema::conditions::Condition;

/// The listings whose questions keep many units off sale, or the last ones.
fn questions(data: &Data) -> impl Iterator<Item = &ListingId> {
    let all = data.drifts.by_listing.entries().iter();
    let large = all.filter(|(_, drift)| {
        let is_sold_out = drift.edit.shown.is_some_and(|shown| shown <= 0);
        drift.edit.withheld >= if is_sold_out { 1 } else { DRIFT_MIN }
    });
    large.map(|(id, _)| id).filter(move |id| data.withheld(&id.key, &id.sku) > 0)
}

/// The stocked SKUs and the locations of their units.
pub(super) fn levels(data: &Data) -> impl Iterator<Item = (String, String)> {
    questions(data).flat_map(move |id| {
        let stock = data.stock.get(id.sku.as_str()).into_iter();
        let listings = stock.flat_map(|stock| stock.listings.packed());
        let mut levels: Vec<(String, String)> = Vec::new();
        for (key, listing) in listings.filter(|(key, _)| *key == id.key) {
            for (part, _) in data.stocked_parts(&id.sku) {
                let sources = data.sources_of(&key, &listing).iter();
                levels.extend(sources.map(|at| (part.clone(), at.clone())));
            }
        }
        levels
    })
}

/// The questions as findings.
pub(super) fn conditions(data: &Data) -> impl Iterator<Item = Condition> {
    questions(data).take(TRACED_MAX).filter_map(move |id| drift_condition(data, id))
}

//! Changes the unit cost of a SKU, and keeps the earlier ones, so that a past stock value stays the same.

use alloc::vec::Vec;

use records::stock::{Margins, PastCost};

use crate::Packed;
use crate::engine::Engine;
use crate::limits::PAST_COSTS_MAX;

impl Engine {
    /// Changes the own cost or the shop's cost from now on.
    pub(crate) fn change_cost(&mut self, sku: &str, change: impl FnOnce(&mut Margins)) {
        let until = self.data.now;
        let stock = self.stock_mut(sku);
        let previous = stock.margins.get().unit_cost();
        stock.margins.change(change);
        if previous == stock.margins.get().unit_cost() {
            return;
        }
        let Some(amount) = previous else { return };
        let mut past: Vec<PastCost> =
            stock.past_costs.as_ref().map(Packed::get).unwrap_or_default();
        past.push(PastCost { amount, until });
        if past.len() > PAST_COSTS_MAX {
            let pairs = past.iter().zip(past.iter().skip(1));
            let spans = pairs.map(|(earlier, cost)| cost.until.saturating_sub(earlier.until));
            let shortest = spans.zip(1_usize..).min().map_or(0, |(_, position)| position);
            past.remove(shortest);
        }
        stock.past_costs = Some(Packed::new(&past));
    }

    /// Puts an own cost back. The undone cost was a mistake, so past days lose it too.
    pub(crate) fn restore_cost(&mut self, sku: &str, cost: Option<i64>) {
        let stock = self.stock_mut(sku);
        stock.margins.change(|own| own.cost = cost);
        let restored = stock.margins.get().unit_cost();
        let mut past: Vec<PastCost> =
            stock.past_costs.as_ref().map(Packed::get).unwrap_or_default();
        past.pop_if(|last| Some(last.amount) == restored);
        stock.past_costs = (!past.is_empty()).then(|| Packed::new(&past));
    }
}

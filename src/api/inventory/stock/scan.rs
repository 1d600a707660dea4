//! A pass over all SKUs.

use std::hint::black_box;

use state::stock::Stock;
use state::{Data, Id};

/// The SKUs that are loaded into the processor's cache together.
const BATCH: usize = 64;

/// All SKUs, for a pass that reads their levels or margins.
///
/// These lie in separate allocations, so a plain pass waits for three cache misses per SKU, one after the other. A short
/// loop over a batch lets the misses overlap.
pub fn prefetched(data: &Data) -> impl Iterator<Item = (&Id, &Stock)> {
    let mut rest = data.stock.iter().map(|(sku, stock)| (sku, &**stock));
    let batches = std::iter::from_fn(move || {
        let batch: Vec<_> = rest.by_ref().take(BATCH).collect();
        for (_, stock) in &batch {
            black_box((stock.levels.len(), stock.margins.get().low_at));
        }
        (!batch.is_empty()).then_some(batch)
    });
    batches.flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_sku_is_lost_between_batches() {
        for count in [0, 1, BATCH, 2 * BATCH + 1] {
            let mut data = Data::default();
            for n in 0..count {
                data.stock.insert(format!("SKU-{n}").into(), Stock::default().into());
            }
            let all = data.stock.iter().map(|(sku, _)| sku);
            assert!(prefetched(&data).map(|(sku, _)| sku).eq(all), "{count}");
        }
    }
}

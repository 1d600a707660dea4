//! The leaky bucket of query cost. It counts in thousandths of a point, because floats would drift.

use serde_json::{Value, json};

use crate::{clock::Millis, options::Costs};

pub(crate) struct CostBucket {
    level_milli: u64,
    /// The time of the last call; `None` before the first.
    at: Option<Millis>,
}

impl CostBucket {
    pub(crate) fn full(costs: &Costs) -> Self {
        Self { level_milli: u64::from(costs.maximum_available) * 1000, at: None }
    }

    /// Takes the cost out. If there are too few points, it takes nothing.
    pub(crate) fn take(&mut self, costs: &Costs, cost: u32, now: Millis) -> bool {
        self.restore(costs, now);
        match self.level_milli.checked_sub(u64::from(cost) * 1000) {
            Some(left) => {
                self.level_milli = left;
                true
            }
            None => false,
        }
    }

    /// Returns points that were not used.
    pub(crate) fn put_back(&mut self, costs: &Costs, unspent: u32) {
        self.level_milli = self
            .level_milli
            .saturating_add(u64::from(unspent) * 1000)
            .min(u64::from(costs.maximum_available) * 1000);
    }

    /// The `extensions` of an answer. A refused call has no actual cost.
    pub(crate) fn extensions(&self, costs: &Costs, requested: u32, actual: Option<u32>) -> Value {
        json!({"cost": {
            "requestedQueryCost": requested,
            "actualQueryCost": actual,
            "throttleStatus": {
                "maximumAvailable": f64::from(costs.maximum_available),
                "currentlyAvailable": self.level_milli / 1000,
                "restoreRate": f64::from(costs.restore_rate),
            }
        }})
    }

    fn restore(&mut self, costs: &Costs, now: Millis) {
        let last = self.at.unwrap_or(now);
        let passed_ms = u64::try_from(now - last).unwrap_or(0);
        self.at = Some(now.max(last));
        self.level_milli = self
            .level_milli
            .saturating_add(passed_ms.saturating_mul(u64::from(costs.restore_rate)))
            .min(u64::from(costs.maximum_available) * 1000);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A bucket that never refills, overfills, or is drained by refused calls would test the client with a wrong rate.
    #[test]
    fn it_empties_refuses_and_refills() {
        let costs = Costs { maximum_available: 30, restore_rate: 10, ..Costs::default() };
        let start = 1_795_186_800_000;
        let mut bucket = CostBucket::full(&costs);
        assert!(bucket.take(&costs, 25, start));
        assert!(!bucket.take(&costs, 10, start));
        assert!(bucket.take(&costs, 10, start + 500));
        assert!(bucket.take(&costs, 30, start + 60_000));
        assert!(!bucket.take(&costs, 1, start + 60_000));
    }
}

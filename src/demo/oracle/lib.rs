//! Judges the quantities that shops show. The judge knows the stock that was received, the policy, and the orders
//! that the marketplaces accepted. It computes the target of each offer from these, and compares it with the quantity
//! that the marketplace shows.
//!
//! It shares no code with the product, so an error of the product cannot hide here.
//!
//! | file | holds |
//! | --- | --- |
//! | `event` | the input: stock, orders, cancellations, quantities |
//! | `policy` | channels, and the target of each offer |
//! | `stock` | one SKU at one location, with its offers |
//! | `warehouses` | stock that lies in several warehouses, or is on its way |
//! | `change` | changes of a target that an offer must show within a time window |
//! | `leeway` | events that a hub cannot know yet, and the units that they excuse |
//! | `judge` | takes events in the order of time |
//! | `verdict` | the figures, by kind of channel |
//! | `table` | a verdict as a row |
//! | `reach` | the figures that a run must reach |

mod change;
mod event;
mod judge;
mod leeway;
mod policy;
mod reach;
mod stock;
mod table;
mod verdict;
mod warehouses;

pub use event::{JudgedItem, StockEvent, Webhook};
pub use judge::Judge;
pub use policy::{SellingChannel, SharingPolicy, WHOLE_PPM};
pub use reach::{Conditions, misses, misses_beside, needs_baseline};
pub use table::heading;
pub use verdict::{
    Coincidence, Excuse, Figures, LateChange, OversellCause, Verdict, WrongAtRest, WrongOffer,
    percent,
};

/// Milliseconds, by one clock for all events.
pub type Millis = u64;
/// Units of a SKU.
pub type Units = i64;

#[cfg(test)]
mod tests {
    // An error in shared code would be in both the judge and the product, and nobody would notice it.
    #[test]
    fn the_judge_depends_on_nothing() {
        let manifest = include_str!("Cargo.toml");
        let tables: Vec<&str> = manifest.lines().filter(|line| line.starts_with('[')).collect();
        assert_eq!(tables, ["[package]", "[lib]", "[lints]"], "a table of dependencies was added");
    }
}

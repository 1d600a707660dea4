//! Promise: shops show the stock that is there. The judge knows the stock that was put in and the marketplaces' own
//! orders, but nothing of the product's state.

use crate::sim;

// A shop that shows too little loses sales; one that shows too much loses trust. If the product were judged by its
// own targets, neither would be noticed.
#[test]
fn shops_show_what_there_is() {
    let (is_reached, said) = sim("--offers --seed 1 --minutes 3 --no-yardstick");
    assert!(is_reached, "{said}");
}

// A wrong offer that cannot be reproduced cannot be fixed.
#[test]
fn the_same_seed_is_the_same_run() {
    let figures = |seed: u64| {
        let (_, said) = sim(&format!("--offers --seed {seed} --minutes 1 --sales 2"));
        let rows = said.lines().filter(|line| line.contains("/s, ")).map(ToString::to_string);
        rows.collect::<Vec<_>>()
    };
    let first = figures(3);
    assert!(first.len() >= 8, "{first:?}");
    assert_eq!(first, figures(3));
    assert_ne!(first, figures(4));
}

// Shopify refuses a whole batch for one stale row, and Amazon's own sales hide whether it has applied a push. If either
// held up the next push, a SKU that sells every second would miss its window again and again.
#[test]
fn busy_skus_are_pushed_in_time() {
    let options = "--sales 8 --modes shared --faults none --no-yardstick";
    let (is_reached, said) = sim(&format!("--offers --seed 2 --minutes 3 {options}"));
    assert!(is_reached, "{said}");
}

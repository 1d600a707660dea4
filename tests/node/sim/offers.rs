//! Promise: shops show the stock that is there. The judge knows the stock that was put in and the marketplaces' own
//! orders, but nothing of the product's state.

use super::sim;

// A shop that shows too little loses sales; one that shows too much loses trust. If the product were judged by its
// own targets, neither would be noticed.
#[test]
fn shops_show_what_there_is() {
    for rows in ["--sales 1", "--sales 2 --troubles scarce+lag"] {
        let (is_reached, said) =
            sim(&format!("--offers --seed 1 --minutes 3 --no-yardstick {rows}"));
        assert!(is_reached, "{said}");
    }
}

// A wrong offer that cannot be reproduced cannot be fixed.
#[test]
fn the_same_seed_is_the_same_run() {
    let figures = |seed: u64| {
        let options = "--minutes 1 --sales 2 --modes split --troubles faults+unpaid+flash";
        let (_, said) = sim(&format!("--offers --seed {seed} {options}"));
        let rows = said.lines().filter(|line| line.contains("/s, ")).map(ToString::to_string);
        rows.collect::<Vec<_>>()
    };
    let first = figures(3);
    assert_eq!(first.len(), 2, "{first:?}");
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

// A refused raise, an omitted offer, lost webhooks of a flash sale, a second writer and copied orders each left shops
// wrong for minutes, or for good.
#[test]
fn one_shops_mistakes_do_not_last() {
    let options = "--offers --seed 1 --minutes 3 --sales 2 --modes shared --no-yardstick";
    let (is_reached, said) =
        sim(&format!("{options} --troubles scarce+limit+omitted+flash,writer+copies"));
    assert!(is_reached, "{said}");
}

// Real shops tell sales a minute late, hold units for unpaid orders, and sell restocked units before either is told.
// The rules of 0.2 offer such units elsewhere. If the judge did not notice that, its verdict would mean nothing.
#[test]
fn held_and_restocked_units_are_not_sold_twice() {
    let options = "--offers --seed 1 --minutes 3 --sales 2 --modes shared --no-yardstick \
                   --troubles scarce+queue+unpaid+restock";
    let (is_reached, said) = sim(options);
    assert!(is_reached, "{said}");
    let (is_reached, said) = sim(&format!("{options} --rules 0.2"));
    assert!(!is_reached && said.contains("held units on sale"), "{said}");
}

// Marketplaces sell from some of three warehouses, and ahead of goods that come short or to another warehouse.
#[test]
fn shops_show_their_warehouses_and_the_goods_on_their_way() {
    for rows in ["--modes shared", "--modes split --preorders"] {
        let options = "--offers --seed 1 --minutes 3 --sales 1 --faults none --no-yardstick";
        let (is_reached, said) = sim(&format!("{options} --warehouses {rows}"));
        assert!(is_reached, "{said}");
    }
}

//! Promise: shops show the stock that is there. The judge knows the stock that was put in and the marketplaces' own
//! orders, but nothing of the product's state.

use oracle::Coincidence;

use super::{has_fresh_seeds, seed, sim};

/// The runs whose figures are added up before they are judged. Fresh seeds get more, so that chance decides less.
fn pool_size() -> u64 {
    if has_fresh_seeds() { 8 } else { 2 }
}

/// Sells for three minutes with each of so many seeds. Returns true if their sum reaches every figure, and the output.
fn sell(seeds: u64, rows: &str) -> (bool, String) {
    sim(&format!("--offers --seed {} --seeds {seeds} --minutes 3 --no-yardstick {rows}", seed(1)))
}

fn assert_reached(rows: &str) {
    let (is_reached, said) = sell(pool_size(), rows);
    assert!(is_reached, "{said}");
}

// A shop that shows too little loses sales; one that shows too much loses trust. If the product were judged by its
// own targets, neither would be noticed.
#[test]
fn shops_show_what_there_is() {
    assert_reached("--sales 1 --troubles calm --modes shared");
}

#[test]
fn shops_show_their_shares() {
    assert_reached("--sales 1 --troubles calm --modes split");
}

#[test]
fn shops_recover_from_faults() {
    assert_reached("--sales 1,8 --troubles faults");
}

#[test]
fn lagging_readings_do_not_empty_shops() {
    assert_reached("--sales 2 --troubles scarce+lag");
}

// Each of these once left an offer wrong. A seed can stop producing its event when code changes, and would then prove nothing.
#[test]
fn rare_coincidences_do_not_hide_sales_or_restocks() {
    let runs: [(Coincidence, &[u64], &str); 4] = [
        (
            Coincidence::SaleAtUnansweredPush,
            &[1010, 1040, 1041, 1_799_092_712],
            "--sales 8 --troubles faults --modes shared",
        ),
        (
            Coincidence::RestockAtUnconfirmedLowering,
            &[1032, 5031, 5109],
            "--sales 2 --troubles scarce+lag --modes split",
        ),
        (
            Coincidence::RestockWithoutStock,
            &[5010],
            "--sales 1 --faults none --warehouses --preorders --modes split",
        ),
        (Coincidence::SaleAtUntoldRestock, &[5039], "--sales 8 --troubles edits --modes shared"),
    ];
    for (coincidence, seeds, row) in runs {
        for seed in seeds {
            let (is_reached, said) =
                sim(&format!("--offers --seed {seed} --minutes 3 --no-yardstick {row}"));
            assert!(said.contains(&coincidence.to_string()), "no {coincidence}: {said}");
            assert!(is_reached, "{said}");
        }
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
    let first = figures(seed(3));
    assert_eq!(first.len(), 2, "{first:?}");
    assert_eq!(first, figures(seed(3)));
    assert_ne!(first, figures(seed(4)));
}

// Shopify refuses a whole batch for one stale row, and Amazon's own sales hide whether it has applied a push. If either
// held up the next push, a SKU that sells every second would miss its window again and again.
#[test]
fn busy_skus_are_pushed_in_time() {
    assert_reached("--sales 8 --troubles calm");
}

// A refused raise, an omitted offer, lost webhooks of a flash sale, a second writer and copied orders each left shops
// wrong for minutes, or for good.
#[test]
fn one_shops_mistakes_do_not_last() {
    assert_reached("--sales 2 --modes shared --troubles scarce+limit+omitted+flash,writer+copies");
}

// Real shops tell sales a minute late, hold units for unpaid orders, and sell restocked units before either is told.
#[test]
fn held_and_restocked_units_are_not_sold_twice() {
    // With so few units, single runs scatter widely around the bounds.
    let (is_reached, said) =
        sell(8, "--sales 2 --modes shared --troubles scarce+queue+unpaid+restock");
    assert!(is_reached, "{said}");
}

// Marketplaces sell from some of three warehouses, and ahead of goods that come short or to another warehouse.
#[test]
fn shops_show_their_warehouses_and_the_goods_on_their_way() {
    for rows in ["--modes shared", "--modes split --preorders"] {
        assert_reached(&format!("--sales 1 --faults none --warehouses {rows}"));
    }
}

// If the judge counted a correct wait as a fault, runs would fail by chance. With two minutes of sales, the last check
// falls into the first periodic rebalance, whatever the seed.
#[test]
fn raises_may_wait_for_the_lowerings_of_a_rebalance() {
    let row = "--minutes 2 --sales 1 --troubles calm --modes split --no-yardstick";
    let (is_reached, said) =
        sim(&format!("--offers --seed {} --seeds {} {row}", seed(1), pool_size()));
    assert!(is_reached, "{said}");
}

// Hourly audits meet no customer in a short run. Sales must neither hide a wrong offer from an audit, nor alarm it.
#[test]
fn audits_among_sales_report_the_wrong_offers_and_no_others() {
    let troubles = "calm,queue+unpaid+limit+omitted+lag+writer+copies+flash";
    assert_reached(&format!("--sales 1 --audit-every 100 --troubles {troubles}"));
}

// A sale that is mistaken for a breakage is deducted twice. A sale that hides a part of a delivery loses units for
// good.
#[test]
fn accepted_edits_create_and_lose_no_unit() {
    assert_reached("--sales 1,8 --modes shared --troubles edits");
}

// If no hub can satisfy a judge, its verdict on the product means nothing.
#[test]
fn the_baseline_misses_only_by_its_raises() {
    for is_split in [false, true] {
        let (verdict, conditions) = stockraft_sim::judge_baseline(is_split).unwrap();
        assert!(verdict.whole.sold > 500, "next to nothing was sold");
        // It never reads, so it sets quantities over sales that it has not heard of yet.
        let mut missed = oracle::misses(&verdict, conditions);
        missed.retain(|miss| !miss.contains("raised an offer above the stock"));
        assert_eq!(missed, Vec::<String>::new());
    }
}

//! Promise: an ordinary day at default settings is quick, and raises no false alarm.
//!
//! A whole node and five simulated shops with their documented quotas run in one process, on a fast clock.
//! docs/develop/soak.md describes the seller and the targets. `HOURS`, `SKUS` and `SEED` vary a run.
//!
//! | module | job |
//! | --- | --- |
//! | `clock` | skips the time in which nothing computes |
//! | `plan` | the seller's stock, and the events of a run |
//! | `shops`, `merchant` | start the shops; start the node and use its API |
//! | `trade` | carries out the events |
//! | `offers` | follows the shops' quantities for the oracle, and times each sale |
//! | `feeds` | follows the sales that a feed overwrites |
//! | `incidents`, `story` | play the events that could put sold units on sale; check their steps |
//! | `report` | prints the figures beside their targets |
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]
#![expect(clippy::print_stdout, reason = "a run prints its progress and its figures")]

mod clock;
mod feeds;
mod incidents;
mod merchant;
mod offers;
mod plan;
mod report;
mod shops;
mod story;
mod trade;

use std::process::Command;

use merchant::Merchant;
use plan::{Plan, Setup};
use report::Report;
use trade::Trade;

/// Set in the process that runs one soak.
const CHILD: &str = "SOAK_CHILD";

#[test]
fn with_webhooks() {
    soak("with_webhooks", Setup::Webhooks);
}

#[test]
fn without_webhooks() {
    soak("without_webhooks", Setup::Polls);
}

fn soak(test: &str, setup: Setup) {
    if !cfg!(target_os = "linux") {
        testkit::skip::skipped("the soak's clock needs Linux");
    } else if std::env::var_os(CHILD).is_none() {
        // The clock belongs to the whole process.
        let mut child = Command::new(std::env::current_exe().unwrap());
        let status = child.args(["--exact", test, "--nocapture"]).env(CHILD, "1").status();
        assert!(status.unwrap().success(), "the soak has failed");
    } else {
        let misses = clock::run(Box::pin(run(Plan::from_env(setup))));
        assert!(misses.is_empty(), "missed targets:\n{}", misses.join("\n"));
    }
}

async fn run(plan: Plan) -> Vec<String> {
    let shops = shops::open(&plan).await;
    let merchant = Merchant::start().await;
    let mut report = Report::new(&plan);
    for shop in &shops {
        let took = merchant.connect(shop, plan.setup).await;
        println!("{}: {} is live after {} s", plan.setup, shop.options().name, took / 1_000);
        report.connecting(shop, took);
    }
    let mut trade = Trade::new(&plan, &shops, &merchant);
    trade.ordinary_days().await;
    report.delays(&trade.offers.delays());
    report.verdict("ordinary days", &trade.offers.verdict(), plan.setup == Setup::Polls);
    let mut alerts = merchant.take_alerts();
    report.oversells(&mut alerts, &trade.offers.oversold);
    report.alerts("no failure", &alerts, &[]);
    report.audits(&shops, &merchant.audits());
    let failed = trade.outage().await;
    report.verdict("with the outage", &trade.offers.verdict(), true);
    report.feeds(&trade.offers.overwritten);
    let cause = format!("shop_down/{failed}/shop_failing");
    report.alerts(&format!("an outage of {failed}"), &merchant.take_alerts(), &[cause]);
    merchant.look().await;
    report.alerts("the outage over", &merchant.take_alerts(), &[]);
    let outcomes = Box::pin(incidents::play_all(&shops, &merchant, plan.setup)).await;
    report.incidents(&shops, &outcomes, &merchant.take_alerts());
    merchant.look().await;
    report.alerts("the incidents over", &merchant.take_alerts(), &[]);
    report.quotas(&shops);
    merchant.stop().await;
    report.print()
}

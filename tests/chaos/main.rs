//! Promise: whatever fails, and in whatever order, all guarantees hold.
//!
//! Three regions, each a real process with its own network and its own disk, accept signed webhooks, hold
//! reservations and push to simulated stores. Meanwhile a plan of faults is carried out. The seed determines the
//! plan, but not the exact timing of machines and networks.
//!
//! `make chaos MINUTES=5` runs longer, and `make chaos SEED=7` runs that plan. It needs root.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]
#![expect(clippy::print_stdout, reason = "what was done when is told as it happens")]

mod clients;
mod faults;
mod following;
mod jobs;
mod merchant;
mod plan;
mod shops;
mod stores;
mod truth;
mod verdict;
mod watch;
mod world;

use std::time::Duration;

use plan::Plan;
use testkit::book::{Book, Traffic};
use testkit::holders::Holders;
use testkit::http::Http;
use testkit::skip::skipped;
use tokio::time::Instant;
use world::World;

/// The default duration of the faults. It is short because this is one of many tests.
const DEFAULT_DURATION: Duration = Duration::from_secs(80);
/// Timeout for everything before and after the faults.
const SETUP_AND_CHECK_TIMEOUT: Duration =
    Duration::from_secs(240).saturating_add(stores::EXACT_WITHIN);
/// The timeout of a sender, which is Shopify's.
const PATIENCE: Duration = Duration::from_secs(5);
/// The pause between two orders of one sender.
const PACE: Duration = Duration::from_millis(120);
/// The pause between two faults.
const CALM: Duration = Duration::from_secs(1);
const SENDERS: u64 = 4;
const HOLDERS: u64 = 5;
/// The units of each SKU for reservations, and the number of operations on it.
const UNITS: i64 = 9;
const OPERATIONS: usize = 150;

fn number(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok().filter(|text| !text.is_empty())?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name}={text} is no number")))
}

#[test]
fn every_promise_is_kept_whatever_fails() {
    let seed = number("SEED").unwrap_or(9);
    let lasts =
        number("MINUTES").map_or(DEFAULT_DURATION, |minutes| Duration::from_secs(60 * minutes));
    println!("the plan of SEED={seed}, for {lasts:?}");
    let world = match World::new(seed) {
        Ok(world) => world,
        Err(reason) => {
            return skipped(&format!("regions need root, `ip` and loop devices: {reason}"));
        }
    };
    // Clients and stores also run in a network of their own.
    let here = world.wan.places[0].clone();
    here.run(|| {
        let all = async {
            tokio::time::timeout(lasts + SETUP_AND_CHECK_TIMEOUT, chaos(world, seed, lasts)).await
        };
        let kept = here.runtime().block_on(all);
        let broken = kept.expect("it must end in time");
        assert!(broken.is_empty(), "SEED={seed}: {broken:#?}");
    });
}

/// Runs the plan and returns the guarantees that were broken.
async fn chaos(mut world: World, seed: u64, lasts: Duration) -> Vec<String> {
    let skus: Vec<String> = (0..4 + lasts.as_secs() / 8).map(|n| format!("CUP-{n}")).collect();
    stores::open(&mut world, seed).await;
    world.found().await;
    clients::receive(&world, &skus, UNITS).await;
    stores::sell(&world).await;

    let (book, http) = (Book::default(), Http::patient(PATIENCE));
    let traffic = Traffic::paced(&book, &world.webhooks, SENDERS, PACE, &http);
    let holders = Holders::start(HOLDERS, &skus, OPERATIONS, &world.apis, &http);
    let movers = clients::Movers::start(&world, seed, &http);
    let jobs = jobs::Jobs::start(&world, &http).await;
    let following = following::Following::start(&world, &http).await;
    let merchant = merchant::Merchant::start(&world, &http).await;
    let intruder = clients::Intruder::start(&world, &http).await;
    let watch = watch::Watch::start(&world, &http);
    traffic.more(40).await;
    world.say("traffic flows; now the plan");

    let ends = Instant::now() + lasts;
    let mut plan = Plan::new(seed);
    while Instant::now() < ends || plan.lacks_first() {
        world.carry_out(plan.next().unwrap()).await;
        tokio::time::sleep(CALM).await;
        let told = (book.promised(), holders.done());
        world.say(&format!("  {} orders taken, {} operations done", told.0, told.1));
    }

    world.calm();
    world.say("no more faults; everything comes to rest");
    stores::close(&world).await;
    traffic.stop().await;
    let all = verdict::Seen {
        book,
        following,
        held: holders.stop().await,
        moved: movers.stop().await,
        jobs: jobs.stop().await,
        count: merchant.stop().await,
        intruder: intruder.stop().await,
        watched: watch.stop().await,
    };
    verdict::give(&world, &all).await
}

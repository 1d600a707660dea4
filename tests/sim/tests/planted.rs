//! Promise: the simulator finds the faults for which it exists.

use std::collections::BTreeMap;
use std::sync::Mutex;

use super::run;

/// The number of seeds within which the simulator must find a bug.
const SEEDS_MAX: u64 = 24;

/// Like [`run`], but the simulator must find the bug.
fn simulated(bug: &str, options: &str) -> String {
    let (code, said) = run(Some(bug), options);
    assert_eq!(code, Some(1), "{bug} was not caught: {said}");
    said
}

// Each of these bugs is one harmless-looking line in the product, and loses, sells or does something twice without a
// trace. After other changes in the product, another seed may find it.
#[test]
#[ignore = "`make test-planted` runs it"]
fn the_simulator_names_the_invariant_that_a_bug_breaks() {
    let all = "--hours 1 --events 300";
    let bugs = [
        ("skip-flush", "I1", 6, all),
        ("sync-error-ignored", "I1", 2, all),
        ("same-incarnation", "I1", 2, all),
        ("gap-is-applied", "I1", 2, all),
        ("answered-before-agreed", "I1", 2, all),
        ("unknown-is-refused", "I8", 2, "--hours 1 --events 300 --faults call"),
        ("intent-forgotten", "I8", 5, all),
        ("ack-is-early", "I7", 2, all),
        ("retry-is-late", "I1", 2, all),
        ("spent-is-left", "I3", 2, all),
    ];
    // A seed that fails without the bug proves nothing. Most bugs are found with the same seed.
    let known = Mutex::new(BTreeMap::new());
    let is_sound = |options: String| {
        let mut known = known.lock().unwrap();
        *known.entry(options).or_insert_with_key(|options| run(None, options).0 == Some(0))
    };
    let find = |(bug, invariant, seed, options): (&str, &str, u64, &str)| {
        let broken = format!("{invariant} BROKEN");
        let is_caught = |seed| {
            let options = format!("--as-is --seed {seed} {options}");
            run(Some(bug), &options).1.contains(&broken) && is_sound(options)
        };
        let found = (seed..seed + SEEDS_MAX).find(|seed| is_caught(*seed));
        println!("{bug}: seed {:?}", found.unwrap_or_else(|| panic!("{bug} was not caught")));
    };
    // Each simulation has a process and a clock of its own.
    std::thread::scope(|scope| {
        let find = &find;
        for bug in bugs {
            scope.spawn(move || find(bug));
        }
    });
}

// Nobody reads a history of hundreds of events. A shortened history that does not fail again, or fails in another
// way, misleads its reader.
#[test]
#[ignore = "`make test-planted` runs it"]
fn a_shortened_history_fails_again_and_is_much_shorter() {
    let bug = "gap-is-applied";
    let found = simulated(bug, "--seed 2 --hours 1 --events 300 --patience 20");
    let size = found.lines().find_map(|line| line.split_once(": shortened to ")).unwrap();
    let events = |size: &str| size.split(' ').next().unwrap().parse::<u64>().unwrap();
    assert!(events(size.1) * 5 < events(size.0), "{} to {}", size.0, size.1);
    let replay =
        found.lines().find_map(|line| line.strip_prefix("replay: stockraft-sim ")).unwrap();
    let again = simulated(bug, &format!("--as-is {replay}"));
    let broken = |said: &str| {
        let line = said.lines().find(|line| line.contains(" BROKEN "));
        line.unwrap().split(' ').next().unwrap().to_string()
    };
    assert_eq!(broken(&again), broken(&found));
    // The printed end is that of the shortened history itself.
    assert_eq!(again.lines().last(), found.lines().last());
}

// With prompt webhooks, a sold unit that is put back on sale is taken off again within seconds, and the final
// quantities are right in any case. Only a judge that checks each push during faults can find this bug.
#[test]
#[ignore = "`make test-planted` runs it"]
fn the_oracle_finds_a_raise_over_sales_whose_webhooks_are_lost() {
    // About one seed in three has a sale during such a raise.
    let options = "--offers --seed 1 --seeds 6 --minutes 1 --modes shared --sales 4 \
                   --troubles scarce+flash --no-yardstick";
    let said = simulated("sold-is-put-back", options);
    assert!(
        said.contains("raised an offer above the stock") && !said.contains("wrong after"),
        "{said}"
    );
    let (code, said) = run(None, options);
    assert_eq!(code, Some(0), "{said}");
}

// eBay's selling limit keeps offers too low for good. That is excused, so only this figure misses a silent audit.
#[test]
#[ignore = "`make test-planted` runs it"]
fn the_oracle_finds_wrong_offers_that_no_finding_names() {
    let options =
        "--offers --seed 1 --minutes 3 --sales 1 --modes shared --troubles limit --no-yardstick";
    let said = simulated("findings-are-dropped", options);
    assert!(said.contains("wrong and unreported: ebay shows"), "{said}");
    let (code, said) = run(None, options);
    assert_eq!(code, Some(0), "{said}");
}

//! Promise: every invariant holds, whatever fails above the consensus library and whenever, and a run can be repeated
//! exactly.

use super::{has_fresh_seeds, seed, sim};

fn count(said: &str, name: &str) -> u64 {
    let found = said.split(['·', '\n']).find_map(|cell| cell.trim().strip_prefix(name));
    found.and_then(|rest| rest.trim().parse().ok()).unwrap_or(0)
}

// A node that dies between its disk and its 200, a leader that is lost with proposals in its log, a push without an
// answer, a clock that is hours off: each of these is easy alone, but in production they happen together. A run
// without faults or without sales would prove nothing.
#[test]
fn every_invariant_holds_while_everything_fails() {
    let (mut faults, mut under_leases, mut stood_in, mut heaps) = (0, 0, 0, 0);
    let (mut feeds, mut ahead, mut late) = (0, 0, 0);
    for seed in [4, 5, 6, 10].map(seed) {
        let (kept, said) = sim(&format!("--seed {seed} --hours 3 --events 300"));
        assert!(kept, "{said}");
        if has_fresh_seeds() {
            continue;
        }
        assert!(count(&said, "sale") > 40 && count(&said, "raise taken") > 20, "{said}");
        assert!(count(&said, "webhook answered 200") > 40, "{said}");
        assert!(count(&said, "ack done") > 40 && count(&said, "ack gone") > 10, "{said}");
        assert!(count(&said, "worker died with leases") > 10, "{said}");
        heaps += ["deleted", "without its group", "begun again", "left behind", "grown old"]
            .map(|how| count(&said, &format!("heap {how}")))
            .iter()
            .sum::<u64>();
        assert!(count(&said, "command measured") > 3, "{said}");
        assert!(count(&said, "command rebalance") > 0, "{said}");
        feeds += count(&said, "feed made");
        ahead += count(&said, "sale went ahead of a feed");
        late += count(&said, "feed row set over a newer push");
        faults += count(&said, "node-killed") + count(&said, "power-lost");
        let given_up = count(&said, "message given up") + count(&said, "redrive done");
        assert!(given_up > 0, "{said}");
        stood_in += count(&said, "another node stood in");
        under_leases += count(&said, "node-killed under a lease");
        under_leases += count(&said, "power-lost under a lease");
    }
    if has_fresh_seeds() {
        return;
    }
    assert!(faults > 14, "{faults} nodes died");
    assert!(stood_in > 3, "no channel was pushed to by another node than its home");
    assert!(under_leases > 0, "no node died while a worker had a lease");
    assert!(feeds > 14, "{feeds} feeds");
    assert!(
        ahead > 3 && late > 0,
        "{ahead} sales went ahead of a feed, {late} were set over by one"
    );
    assert!(heaps > 6, "{heaps} topics with much in them were taken back");
}

// A region that comes back has many segments on their way over a long distance. If a node dies, loses power or is cut
// off then, some of them are committed, and others arrive after a gap. None may be lost, and none booked twice.
#[test]
fn a_backlog_over_a_distance_survives_faults() {
    let (kept, said) =
        sim(&format!("--seed {} --hours 2 --events 60 --distance 200 --backlog 300", seed(5)));
    assert!(kept, "{said}");
    if has_fresh_seeds() {
        return;
    }
    assert!(count(&said, "fault during a backlog") > 2, "{said}");
    assert!(count(&said, "reply gap") > 0, "{said}");
}

// If one random number did not come from the seed, or the order of one map depended on addresses, no failure could be
// reproduced.
#[test]
fn the_same_seed_is_the_same_run() {
    let digest = |seed: u64| {
        let (kept, said) = sim(&format!("--seed {seed} --hours 1 --events 150"));
        assert!(kept, "{said}");
        let digest = said.lines().find_map(|line| line.strip_prefix("digest ")).unwrap();
        digest.to_string()
    };
    let first = digest(seed(11));
    assert_eq!(first, digest(seed(11)));
    assert_ne!(first, digest(seed(12)));
}

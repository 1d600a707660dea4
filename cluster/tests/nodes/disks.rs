//! Promise: a node whose disk fails stops, with a line that says why, before it reports anything as stored that is
//! not. The other nodes go on, and the node recovers from what its disk really kept. A slow disk only causes delays.
//!
//! Two nodes run in this process and one in a process of its own, where `common/disk.rs` makes system calls fail. A
//! seed decides which call fails and how, but not how threads interleave.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use crate::common::client::{Dice, Told, client, collect};
use crate::common::disk::{
    FAIL, GOOD, LOSE, OnBadDisk, Plan, SOON, SYNC, TEAR, WRITE, be_the_node, last_words,
};
use crate::common::{Node, PATIENCE, Root, Seat, assert_equal, found, heavy, seats};
use cluster::Timing;
use cluster::durable::HALT_EXIT_CODE;

// This is not a test. It runs the node of the other process.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "a process that `OnBadDisk` starts"]
async fn node_on_a_bad_disk() {
    be_the_node().await;
}

/// Starts three nodes, and moves the last of them to a process of its own.
async fn two_and_one(seats: &[Seat], root: &Root) -> (Vec<Node>, OnBadDisk) {
    let mut nodes = found(seats).await;
    let seat = nodes.pop().unwrap().stop().await;
    let other = OnBadDisk::start(&seat, root.path(), GOOD);
    (nodes, other)
}

/// Makes the node in the other process the leader if `leads` is true, otherwise node 1.
async fn lead(nodes: &[Node], leads: bool) {
    let id = 3;
    let wanted = if leads { id } else { 1 };
    let reached = |status: &cluster::NodeStatus| status.members.iter().all(|m| m.reachable);
    nodes[0].until("all reached", reached).await;
    let led = async {
        while nodes[0].raft.status().leader != Some(wanted) {
            // A node that is asked while it still starts never takes over, so it is asked again.
            let asked = nodes[0].raft.transfer_leadership(wanted);
            let _ = tokio::time::timeout(Duration::from_secs(1), asked).await;
        }
    };
    tokio::time::timeout(PATIENCE, led).await.unwrap();
}

// The kernel may drop pages that it could not write, and then report success. A node that tries again after a failed
// sync, or that acknowledges a failed write, loses data that it reported as stored.
#[tokio::test(flavor = "multi_thread")]
async fn a_failed_write_or_sync_ends_the_node_and_loses_nothing() {
    let seed = std::env::var("DISKS_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(11);
    let mut dice = Dice(seed);
    let root = Root::new();
    let seats = seats(3, root.path());
    let (mut nodes, mut other) = two_and_one(&seats, &root).await;
    let ids = Arc::new(AtomicU64::new(0));
    let mut all = Told::default();
    let mut plans = format!("run again with DISKS_SEED={seed}; the plans were");
    for (leads, calls, how) in [
        (true, SYNC, FAIL),
        (true, WRITE, TEAR),
        (false, SYNC, LOSE),
        (false, WRITE, FAIL),
        (true, SYNC, LOSE),
        (false, WRITE, TEAR),
    ] {
        lead(&nodes, leads).await;
        let skip = u32::try_from(dice.roll(40)).unwrap();
        // Fail only once, so that a node that wrongly tries again would succeed.
        let plan = Plan { calls, how, skip, times: 1, delay_ms: 0, path: "/log/journal/" };
        plans = format!("{plans} {leads}:{plan:?}");
        let stop = Arc::new(AtomicBool::new(false));
        let clients: Vec<_> =
            nodes.iter().map(|node| client(node, Arc::clone(&ids), Arc::clone(&stop))).collect();
        other.set(plan);
        let Some(ended) = other.ended(SOON).await else {
            let (status, said) = (nodes[0].raft.status(), other.said());
            panic!("it went on after {} hits; {plans}; {status:#?}; it said: {said}", other.hits());
        };
        assert_eq!(ended.code, Some(HALT_EXIT_CODE), "{plans}: {}", ended.said);
        assert!(last_words(&ended).contains("raft log"), "{plans}: {}", ended.said);

        // The two other nodes must work without it.
        nodes[1].until("another leads", |status| status.leader.is_some_and(|id| id != 3)).await;
        for id in 0..5 {
            nodes[usize::try_from(id % 2).unwrap()].propose(1_000_000 + skip_id(&ids) + id).await;
        }
        stop.store(true, Ordering::SeqCst);
        all.add(collect(clients).await);

        // The data on its disk must be readable, and must be part of what was committed.
        let back = seats[2].try_start().await.unwrap_or_else(|error| panic!("{error}; {plans}"));
        nodes.push(back);
        let counter = assert_equal(&nodes).await;
        let mut applied = counter.applied.clone();
        applied.retain(|id, _| *id < 1_000_000);
        all.check(&applied, &plans);
        let seat = nodes.pop().unwrap().stop().await;
        other = OnBadDisk::start(&seat, root.path(), GOOD);
    }
    assert!(!all.ok.is_empty());
    drop(other);
    root.end(nodes).await;
}

fn skip_id(ids: &AtomicU64) -> u64 {
    10 * ids.fetch_add(1, Ordering::SeqCst)
}

// The slowest of three disks must not set the pace, because two nodes are a majority. If the leader has the slow
// disk, everything takes longer, but still nothing is refused and the leader is not deposed.
#[tokio::test(flavor = "multi_thread")]
async fn a_slow_disk_delays_its_own_node_and_no_other() {
    const LATE: Duration = Duration::from_millis(300);
    const VERY_LATE: Duration = Duration::from_secs(2);
    const PROPOSALS: u64 = 20;
    const SOME: u64 = 8;
    let root = Root::new();
    let mut seats = seats(3, root.path());
    for seat in &mut seats {
        // Long timeouts, because a busy machine can be slower than any disk.
        seat.timing = Timing { heartbeat_ms: 200, election_ms_min: 1_500, election_ms_max: 3_000 };
    }
    let (nodes, other) = two_and_one(&seats, &root).await;
    let slow = |delay: Duration| {
        let delay_ms = u32::try_from(delay.as_millis()).unwrap();
        Plan { calls: SYNC, how: 0, skip: 0, times: 0, delay_ms, path: "/log/journal/" }
    };
    let every_one_late = VERY_LATE * u32::try_from(PROPOSALS).unwrap();

    lead(&nodes, false).await;
    other.set(slow(VERY_LATE));
    let began = Instant::now();
    for id in 0..PROPOSALS {
        nodes[1].propose(id).await;
    }
    let took = began.elapsed();
    assert!(took < every_one_late / 2, "a follower's slow disk cost {took:?}");

    // On a busy machine an election may happen without a cause, but not each time.
    let (mut rounds, mut deposed) = (1, true);
    while deposed {
        assert!(rounds < 5, "a slow leader was deposed");
        other.set(GOOD);
        lead(&nodes, true).await;
        // The node may have been asked to lead twice. It then begins another term, which must happen before the term
        // is read.
        nodes[1].propose(100 * rounds + SOME).await;
        let term = nodes[0].raft.status().term;
        other.set(slow(LATE));
        for id in 0..SOME {
            nodes[1].propose(100 * rounds + id).await;
        }
        let status = nodes[0].raft.status();
        deposed = (status.leader, status.term) != (Some(3), term);
        println!("asked to lead in term {term}; {:?} leads in {}", status.leader, status.term);
        rounds += 1;
    }
    other.set(GOOD);
    let counter = assert_equal(&nodes).await;
    assert!(counter.applied.values().all(|times| *times == 1));
    assert_eq!(
        counter.applied.len(),
        usize::try_from(PROPOSALS + (rounds - 1) * (SOME + 1)).unwrap()
    );
    drop(other);
    root.end(nodes).await;
}

// If a snapshot cannot be written completely, the state that it was to replace must stay. Otherwise the node would
// have half a state or none, and so have lost everything.
#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_installed_on_a_failing_disk_leaves_the_old_state() {
    let root = Root::new();
    let mut seats = seats(3, root.path());
    for seat in &mut seats {
        (seat.snapshot_every, seat.keep_log) = (40, 5);
    }
    let mut nodes = found(&seats).await;
    let mut round = 0;
    for (calls, how, path) in [
        (WRITE, TEAR, "/snapshots"),
        (SYNC, LOSE, "/snapshots"),
        (WRITE, FAIL, "/log/journal/"),
        (SYNC, FAIL, "/snapshots"),
    ] {
        round += 1;
        for id in 0..20 {
            nodes[0].propose(round * 1_000 + id).await;
        }
        let old = assert_equal(&nodes).await;
        let seat = nodes.pop().unwrap().stop().await;
        for id in 100..200 {
            let id = round * 1_000 + id;
            nodes[0].agree(id, heavy(id, 10_000)).await;
        }
        let newest = nodes[0].raft.status().last_log;
        for node in &nodes {
            let purged = |s: &cluster::NodeStatus| s.purged.map(|at| at + 60) >= newest;
            node.until("the log is purged", purged).await;
        }
        // Fail all calls, until the disk is replaced.
        let plan = Plan { calls, how, skip: 0, times: 1_000_000, delay_ms: 0, path };
        let mut other = OnBadDisk::start(&seat, root.path(), plan);
        let began = Instant::now();
        while other.hits() == 0 && began.elapsed() < PATIENCE {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        if let Some(ended) = other.ended(Duration::from_secs(3)).await {
            last_words(&ended);
        }
        assert!(other.hits() > 0, "{plan:?}: nothing failed: {}", other.said());
        other.kill();

        // Start the node without connections to its peers, so that it knows only what its own disk holds.
        let alone = Seat { routes: [(1, nowhere()), (2, nowhere())].into(), ..seat.clone() };
        let alone = alone.try_start().await.unwrap_or_else(|error| panic!("{plan:?}: {error}"));
        let found = alone.counter();
        assert!(
            old.applied.iter().all(|(id, times)| found.applied.get(id) == Some(times)),
            "{plan:?}: {} of {} are left",
            found.applied.len(),
            old.applied.len()
        );
        alone.stop().await;
        nodes.push(seat.start().await);
        let counter = assert_equal(&nodes).await;
        assert!(counter.applied.values().all(|times| *times == 1), "{plan:?}");
    }
    root.end(nodes).await;
}

fn nowhere() -> String {
    "127.0.0.1:1".to_owned()
}

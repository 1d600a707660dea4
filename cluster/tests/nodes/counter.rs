//! Promise: each command is applied once, in the same order on all nodes, whichever node it was proposed on.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::common::{
    FIRST_MS, Node, PATIENCE, Root, Seat, assert_equal, command, found, heavy, seats,
};
use cluster::{ChangeError, InitError, ProposeError, Role};
use futures::StreamExt;
use futures::stream::FuturesUnordered;

// If a node could not forward proposals, its clients would have to find the leader themselves.
#[tokio::test(flavor = "multi_thread")]
async fn proposals_on_any_node_are_applied_on_all() {
    let dir = Root::new();
    let nodes = found(&seats(3, dir.path())).await;
    for id in 0..30 {
        let node = &nodes[usize::try_from(id % 3).unwrap()];
        let reply = node.propose(id).await;
        let total: usize = cluster::codec::decode(&reply.bytes).unwrap();
        assert_eq!(total, usize::try_from(id).unwrap() + 1, "each sees those before it");
    }
    let counter = assert_equal(&nodes).await;
    assert!(counter.applied.len() == 30 && counter.applied.values().all(|times| *times == 1));

    let members = nodes.iter().map(|node| node.seat.member.clone()).collect();
    let again = nodes[1].raft.init(members).await;
    assert!(matches!(again, Err(InitError::AlreadyInitialised)), "{again:?}");
    let large = nodes[0].raft.propose(vec![0; 9 * 1024 * 1024], PATIENCE).await;
    assert!(matches!(large, Err(ProposeError::TooLarge { .. })), "{large:?}");
    let large = heavy(99, 7 * 1024 * 1024);
    nodes[2].raft.propose(large, PATIENCE).await.unwrap();
    assert_equal(&nodes).await;
    dir.end(nodes).await;
}

// The inbox proposes its deliveries in their order of arrival. If that order were lost on the way, nearly all of them
// would have to be proposed again, one round trip later.
#[tokio::test(flavor = "multi_thread")]
async fn proposals_that_are_made_together_keep_their_order() {
    const TOGETHER: u64 = 1_000;
    let dir = Root::new();
    let nodes = found(&seats(3, dir.path())).await;
    nodes[0].propose(0).await;
    for (node, first) in nodes.iter().zip((1..).step_by(1_000)) {
        let proposals = (first..first + TOGETHER).map(|id| async move {
            (id, node.raft.propose(command(id), PATIENCE).await.unwrap().index)
        });
        let proposals: FuturesUnordered<_> = proposals.collect();
        let mut indexes: Vec<(u64, u64)> = proposals.collect().await;
        indexes.sort_unstable();
        let is_in_order = indexes.is_sorted_by_key(|(_, index)| *index);
        assert!(is_in_order, "node {} of leader {}: {indexes:?}", node.id(), node.leader().await);
    }
    dir.end(nodes).await;
}

// After a barrier, a read must see an earlier write on another node.
#[tokio::test(flavor = "multi_thread")]
async fn a_barrier_shows_what_was_answered_elsewhere() {
    let dir = Root::new();
    let nodes = found(&seats(3, dir.path())).await;
    for id in 0..60 {
        let at = usize::try_from(id).unwrap();
        nodes[at % 3].propose(id).await;
        let reader = &nodes[(at + 1) % 3];
        reader.raft.barrier(PATIENCE).await.unwrap();
        assert!(reader.counter().applied.contains_key(&id), "a stale read after a barrier");
    }
    dir.end(nodes).await;
}

// A leader that stops must be replaced, its followers must keep what it committed, and it must recover from its own
// disk.
#[tokio::test(flavor = "multi_thread")]
async fn a_lost_leader_is_replaced_and_comes_back() {
    let dir = Root::new();
    let mut nodes = found(&seats(3, dir.path())).await;
    for round in 0..3_u64 {
        for id in 0..20 {
            nodes[0].propose(round * 100 + id).await;
        }
        let leader = nodes[0].leader().await;
        let at = nodes.iter().position(|node| node.id() == leader).unwrap();
        let gone = nodes.remove(at).stop().await;
        nodes[1].propose(round * 100 + 50).await;
        assert_ne!(nodes[0].leader().await, leader);
        nodes.push(gone.start().await);
    }
    let counter = assert_equal(&nodes).await;
    assert_eq!(counter.applied.len(), 63);
    assert!(counter.applied.values().all(|times| *times == 1));
    dir.end(nodes).await;
}

// If all nodes lose power at once, committed entries must be on their disks.
#[tokio::test(flavor = "multi_thread")]
async fn a_restart_of_all_nodes_forgets_nothing() {
    let dir = Root::new();
    let mut seats = seats(3, dir.path());
    for seat in &mut seats {
        (seat.snapshot_every, seat.keep_log) = (25, 5);
    }
    let mut nodes = found(&seats).await;
    for id in 0..60 {
        nodes[0].propose(id).await;
    }
    let before = assert_equal(&nodes).await;
    let snapshot = nodes[1].raft.snapshot().await.unwrap();
    assert!(snapshot >= 60, "a snapshot of what is applied now, not of {snapshot}");
    for node in nodes.drain(..) {
        node.stop().await;
    }
    for seat in &seats {
        // A clock that was set back by an hour must not turn cluster time back.
        seat.clock_off_ms.store(-3_600_000, Ordering::SeqCst);
        nodes.push(seat.start().await);
    }
    let after = assert_equal(&nodes).await;
    assert_eq!(after.applied, before.applied);
    nodes[2].propose(1_000).await;
    let after = assert_equal(&nodes).await;
    assert!(after.at_ms >= before.at_ms && !after.time_went_back);
    dir.end(nodes).await;
}

// A new node cannot get a log that was purged. While it fetches the snapshot instead, the others must go on, and the
// entries that they commit meanwhile must not be lost.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_member_catches_up_by_snapshot_while_traffic_goes_on() {
    let dir = Root::new();
    let mut seats = seats(3, dir.path());
    for seat in &mut seats {
        (seat.snapshot_every, seat.keep_log) = (50, 10);
    }
    let nodes = Arc::new(found(&seats).await);
    for id in 0..120 {
        nodes[0].agree(id, heavy(id, 50_000)).await;
    }
    nodes[0].until("purged", |status| status.purged >= Some(50)).await;
    nodes[1].until("purged", |status| status.purged >= Some(50)).await;
    nodes[2].until("purged", |status| status.purged >= Some(50)).await;

    let stop = Arc::new(AtomicBool::new(false));
    let (traffic, stopped) = (Arc::clone(&nodes), Arc::clone(&stop));
    let traffic = tokio::spawn(async move {
        let mut sent = 0;
        while !stopped.load(Ordering::SeqCst) {
            traffic[1].propose(10_000 + sent).await;
            sent += 1;
        }
        sent
    });
    let fourth = Seat { snapshot_every: 50, keep_log: 10, ..Seat::new(4, dir.path()) };
    let fourth = fourth.start().await;
    assert_eq!(fourth.raft.status().role, Role::Uninitialised);
    nodes[2].raft.add_learner(fourth.seat.member.clone()).await.unwrap();
    fourth.until("a snapshot", |status| status.snapshot >= Some(50)).await;
    let promoted = async {
        while let Err(error) = fourth.raft.promote(4).await {
            assert!(!matches!(error, ChangeError::Unknown(_)), "{error}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(PATIENCE, promoted).await.unwrap();
    stop.store(true, Ordering::SeqCst);
    let sent = traffic.await.unwrap();

    let mut nodes = Arc::into_inner(nodes).unwrap();
    nodes.push(fourth);
    let counter = assert_equal(&nodes).await;
    assert_eq!(counter.applied.len(), 120 + usize::try_from(sent).unwrap());
    assert!(counter.applied.values().all(|times| *times == 1));
    assert_eq!(counter.ballast, 120 * 50_000);
    dir.end(nodes).await;
}

// A node that returns with an empty disk under its old id has forgotten what it acknowledged. The leader must send it
// everything again, and must not stop because of it.
#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_lost_its_disk_is_brought_up_to_date() {
    let dir = Root::new();
    let mut seats = seats(3, dir.path());
    for seat in &mut seats {
        (seat.snapshot_every, seat.keep_log) = (30, 5);
    }
    let mut nodes = found(&seats).await;
    for id in 0..80 {
        nodes[0].propose(id).await;
    }
    assert_equal(&nodes).await;
    let leader = nodes[0].leader().await;
    let at = nodes.iter().position(|node| node.id() != leader).unwrap();
    let seat = nodes.remove(at).stop().await;
    std::fs::remove_dir_all(&seat.dir).unwrap();
    nodes[0].propose(100).await;
    nodes.push(seat.start().await);
    nodes[2].propose(101).await;
    let counter = assert_equal(&nodes).await;
    assert_eq!(counter.applied.len(), 82);
    assert!(counter.applied.values().all(|times| *times == 1));
    dir.end(nodes).await;
}

// A quorum is counted from the members, so a change that is lost or applied twice could split the cluster.
#[tokio::test(flavor = "multi_thread")]
async fn members_come_and_go() {
    let dir = Root::new();
    let mut nodes = found(&seats(3, dir.path())).await;
    let fourth = Seat::new(4, dir.path()).start().await;
    let unknown = nodes[0].raft.promote(4).await;
    assert!(matches!(unknown, Err(ChangeError::Refused(_))), "{unknown:?}");
    nodes[1].raft.add_learner(fourth.seat.member.clone()).await.unwrap();
    nodes.push(fourth);
    assert_equal(&nodes).await;
    nodes[2].raft.promote(4).await.unwrap();
    nodes[3].until("a vote", |status| status.members.len() == 4).await;
    nodes[3].raft.transfer_leadership(4).await.unwrap();
    let leads = |status: &cluster::NodeStatus| {
        status.role == Role::Leader
            && status.members.iter().all(|member| member.voter && member.matched.is_some())
    };
    nodes[3].until("leading four voters", leads).await;
    let reachable =
        |status: &cluster::NodeStatus| status.members.iter().all(|member| member.reachable);
    nodes[0].until("all reachable", reachable).await;

    nodes[0].raft.demote(1).await.unwrap();
    let is_learner = |status: &cluster::NodeStatus| !status.members[0].voter;
    nodes[0].until("demoted", is_learner).await;
    nodes[0].raft.remove(1).await.unwrap();
    let gone = nodes.remove(0);
    nodes[0].until("removed", |status| status.members.len() == 3).await;
    gone.stop().await;
    nodes[1].propose(7).await;
    assert_equal(&nodes).await;
    // Remove the leader itself.
    nodes[0].raft.remove(4).await.unwrap();
    nodes.pop().unwrap().stop().await;
    nodes[1].propose(8).await;
    assert_eq!(assert_equal(&nodes).await.applied.len(), 2);
    dir.end(nodes).await;
}

// Unreachable voters count for the quorum. With too many of them nothing is committed any more, and the change that
// caused this cannot be taken back.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_would_leave_no_quorum_is_refused() {
    let dir = Root::new();
    let mut nodes = found(&seats(1, dir.path())).await;
    let all = |status: &cluster::NodeStatus| status.members.iter().all(|member| member.reachable);
    for id in 2..=3 {
        // The node catches up and is then stopped.
        let node = Seat::new(id, dir.path()).start().await;
        nodes[0].raft.add_learner(node.seat.member.clone()).await.unwrap();
        nodes.push(node);
        assert_equal(&nodes).await;
        let has_all =
            |status: &cluster::NodeStatus| status.members.iter().all(|m| m.lag == Some(0));
        nodes[0].until("it has all, and the leader knows", has_all).await;
        let away = nodes.pop().unwrap().stop().await;
        nodes[0].until("one is away", |status| !all(status)).await;
        let promoted = nodes[0].raft.promote(id).await;
        let quorum_is_left = id == 3;
        assert_eq!(promoted.is_ok(), quorum_is_left, "{promoted:?}");
        assert!(quorum_is_left || matches!(promoted, Err(ChangeError::Refused(_))));
        nodes[0].propose(id).await;
        nodes.push(away.start().await);
        nodes[0].raft.promote(id).await.unwrap();
    }
    nodes[0].raft.transfer_leadership(1).await.unwrap();
    nodes.pop().unwrap().stop().await;
    nodes[0].until("one is away", |status| !all(status)).await;
    let removed = nodes[0].raft.remove(2).await;
    assert!(matches!(removed, Err(ChangeError::Refused(_))), "{removed:?}");
    // The lost node can be removed, and after it any other.
    nodes[0].raft.remove(3).await.unwrap();
    nodes[0].raft.remove(2).await.unwrap();
    nodes.pop().unwrap().stop().await;
    nodes[0].propose(9).await;
    assert_eq!(assert_equal(&nodes).await.applied.len(), 3);
    dir.end(nodes).await;
}

// A command that cannot be applied must stop the node. If one node skipped it and another applied it, their states
// would differ from then on.
#[tokio::test(flavor = "multi_thread")]
async fn a_machine_that_halts_ends_raft() {
    let dir = Root::new();
    let nodes = found(&seats(1, dir.path())).await;
    nodes[0].propose(1).await;
    let fatal = nodes[0].raft.fatal();
    let response = nodes[0].raft.propose(b"halt".to_vec(), Duration::from_secs(5)).await;
    assert!(matches!(response, Err(ProposeError::Unknown(_))), "{response:?}");
    let reason = tokio::time::timeout(PATIENCE, fatal).await.unwrap();
    assert!(reason.contains("asked to halt"), "{reason}");
    let after = nodes[0].raft.propose(command(2), Duration::from_secs(1)).await;
    assert!(after.is_err());
    dir.end(nodes).await;
}

// A handle may be dropped by a panic. This must not leave a node running that still votes and holds its directory.
#[tokio::test(flavor = "multi_thread")]
async fn dropping_the_handle_stops_the_node() {
    let dir = Root::new();
    let seat = Seat::new(1, dir.path());
    let node = found(std::slice::from_ref(&seat)).await.remove(0);
    node.propose(1).await;
    drop(node);
    let reopened = async {
        loop {
            match seat.try_start().await {
                Ok(node) => return node,
                Err(_) => tokio::time::sleep(Duration::from_millis(20)).await,
            }
        }
    };
    let node = tokio::time::timeout(PATIENCE, reopened).await.unwrap();
    node.propose(2).await;
    let nodes = vec![node];
    assert_eq!(assert_equal(&nodes).await.applied.len(), 2);
    dir.end(nodes).await;
}

// Without a quorum nothing can be committed. The error must still arrive in time.
#[tokio::test(flavor = "multi_thread")]
async fn without_a_quorum_nothing_is_promised() {
    let dir = Root::new();
    let mut nodes = found(&seats(3, dir.path())).await;
    nodes[0].propose(1).await;
    nodes.pop().unwrap().stop().await;
    nodes.pop().unwrap().stop().await;
    let short = Duration::from_millis(1_500);
    for _ in 0..3 {
        let asked = async {
            nodes[0].raft.propose(command(2), short).await.unwrap_err();
            nodes[0].raft.barrier(short).await.unwrap_err();
        };
        tokio::time::timeout(PATIENCE, asked).await.unwrap();
    }
    dir.end(nodes).await;
}

// A leader whose clock is ahead would move cluster time ahead, and that cannot be undone.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_a_wrong_clock_gives_up() {
    wrong_clock(false).await;
}

// If two clocks differ, neither shows which is off. The clock of the third node was read before it stopped, and
// decides.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_a_wrong_clock_gives_up_also_while_another_node_is_away() {
    wrong_clock(true).await;
}

async fn wrong_clock(one_is_away: bool) {
    let dir = Root::new();
    let mut nodes = found(&seats(3, dir.path())).await;
    let leader = nodes[0].leader().await;
    let of = |nodes: &[Node]| nodes.iter().position(|node| node.id() == leader).unwrap();
    let reachable =
        |status: &cluster::NodeStatus| status.members.iter().all(|member| member.reachable);
    nodes[of(&nodes)].until("all reachable", reachable).await;
    if one_is_away {
        let away = (of(&nodes) + 1) % 3;
        nodes.remove(away).stop().await;
        nodes[of(&nodes)].until("one is away", |status| !reachable(status)).await;
    }
    let (wrong, count) = (of(&nodes), nodes.len());
    // Set the clock while the node leads. Its earlier readings of other clocks must still be valid.
    nodes[wrong].seat.clock_off_ms.store(3_600_000, Ordering::SeqCst);
    let replaced = async {
        let mut id = 0;
        while nodes[(wrong + 1) % count].raft.status().leader == Some(leader) {
            id += 1;
            let _ = nodes[wrong].raft.propose(command(id), Duration::from_millis(200)).await;
        }
    };
    tokio::time::timeout(PATIENCE, replaced).await.unwrap();
    nodes[wrong].propose(1_000).await;
    assert_ne!(nodes[wrong].leader().await, leader);
    let counter = assert_equal(&nodes).await;
    assert!(counter.at_ms < FIRST_MS + 3_600_000, "agreed time went with it");
    dir.end(nodes).await;
}

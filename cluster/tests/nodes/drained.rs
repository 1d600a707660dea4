//! Promise: a node that drains before its last snapshot leaves no entry after that snapshot, whatever the other nodes do
//! meanwhile. Nothing that was acknowledged is lost, and the other nodes go on.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use cluster::{ProposeError, Timing};
use futures::future::join_all;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use crate::common::client::{Told, client, collect};
use crate::common::{Node, PATIENCE, Root, Seat, assert_equal, command, found, seats};

/// Ids from here on belong to single proposals, and not to clients.
const SINGLE: u64 = 1 << 40;

/// Founds a cluster in which a busy machine causes no elections.
async fn steady(count: u64, root: &Root) -> Vec<Node> {
    let mut seats = seats(count, root.path());
    for seat in &mut seats {
        seat.timing = Timing { heartbeat_ms: 200, election_ms_min: 1_000, election_ms_max: 1_500 };
    }
    found(&seats).await
}

/// Clients that propose to all nodes.
struct Traffic {
    stop: Arc<AtomicBool>,
    clients: Vec<JoinHandle<Told>>,
}

impl Traffic {
    async fn start(nodes: &[Node], ids: &Arc<AtomicU64>) -> Self {
        for node in nodes {
            node.until("all reached", |status| status.members.iter().all(|m| m.reachable)).await;
        }
        let (stop, before) = (Arc::default(), nodes[0].barrier().await);
        let each = nodes.iter().flat_map(|node| [node; 4]);
        let clients = each.map(|node| client(node, Arc::clone(ids), Arc::clone(&stop))).collect();
        nodes[0].until("traffic", |status| status.applied > Some(before + 30)).await;
        Self { stop, clients }
    }

    async fn end(self) -> Told {
        self.stop.store(true, SeqCst);
        collect(self.clients).await
    }
}

/// Stops a node as the server does, and asserts that its snapshot covers its log.
async fn stop_cleanly(node: Node, what: &str) -> Seat {
    let began = Instant::now();
    node.raft.drain(PATIENCE).await;
    assert!(began.elapsed() < PATIENCE / 2, "{what}: the drain took {:?}", began.elapsed());
    let snapshot = node.raft.snapshot().await.unwrap();
    // Entries that are on their way get the time to arrive.
    sleep(Duration::from_millis(100)).await;
    let raft = node.raft.clone();
    let seat = node.stop().await;
    assert_eq!(raft.status().last_log, Some(snapshot), "{what}: entries follow the snapshot");
    seat
}

async fn assert_nothing_lost(nodes: &[Node], told: &Told) {
    let mut applied = assert_equal(nodes).await.applied;
    applied.retain(|id, _| *id < SINGLE);
    told.check(&applied, "");
}

// A former leader learns from its successor which of its entries are committed. A leader that has not handed over must make
// way, or the others would wait for it during its whole snapshot.
#[tokio::test(flavor = "multi_thread")]
async fn one_of_three_nodes_stops_under_traffic_without_a_tail() {
    let root = Root::new();
    let mut nodes = steady(3, &root).await;
    let (ids, mut told) = (Arc::default(), Told::default());
    for (round, role) in (0..).zip(["follower", "former leader", "leader"].repeat(3)) {
        let traffic = Traffic::start(&nodes, &ids).await;
        let leader = nodes[0].leader().await;
        let place = nodes.iter().position(|node| (node.id() == leader) == (role != "follower"));
        let node = nodes.remove(place.unwrap());
        if role == "former leader" {
            // Like the server, the test goes on if the handover fails.
            let _ = node.raft.transfer_leadership(nodes[0].id()).await;
        }
        let seat = stop_cleanly(node, role).await;
        nodes[0].propose(SINGLE + round).await;
        nodes.push(seat.start().await);
        told.add(traffic.end().await);
    }
    assert_nothing_lost(&nodes, &told).await;
    root.end(nodes).await;
}

// The leader's last entries need a follower that is stopping too, and the followers need its last commit index.
#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_stop_under_traffic_without_a_tail() {
    for (count, rounds) in [(1, 2), (3, 9)] {
        let root = Root::new();
        let mut nodes = steady(count, &root).await;
        let (ids, mut told) = (Arc::default(), Told::default());
        for round in 0..rounds {
            let traffic = Traffic::start(&nodes, &ids).await;
            let leader = nodes[0].leader().await;
            // All stop at once, or the followers first, or the leader first.
            let stops = nodes.into_iter().map(async |node| {
                if round % 3 == 1 + u64::from(node.id() != leader) {
                    sleep(Duration::from_millis(if round < 6 { 2 } else { 400 })).await;
                }
                let what = format!("round {round}, node {} of {count}, leader {leader}", node.id());
                stop_cleanly(node, &what).await
            });
            let seats = join_all(stops).await;
            told.add(traffic.end().await);
            nodes = join_all(seats.iter().map(Seat::start)).await;
        }
        assert_nothing_lost(&nodes, &told).await;
        root.end(nodes).await;
    }
}

// A drained node may take long for its snapshot. It must neither hold up the others nor become their leader.
#[tokio::test(flavor = "multi_thread")]
async fn the_others_go_on_beside_a_drained_leader() {
    let root = Root::new();
    let mut nodes = steady(3, &root).await;
    Traffic::start(&nodes, &Arc::default()).await.end().await;
    let leader = nodes[0].leader().await;
    let drained = nodes.remove(nodes.iter().position(|node| node.id() == leader).unwrap());
    drained.raft.drain(PATIENCE).await;
    let last = drained.raft.status().last_log;
    let refused = drained.raft.propose(command(SINGLE), PATIENCE).await;
    assert!(matches!(refused, Err(ProposeError::Unavailable(_))), "{refused:?}");
    nodes[0].propose(SINGLE + 1).await;
    nodes[0].raft.transfer_leadership(leader).await.unwrap_err();
    nodes[1].propose(SINGLE + 2).await;
    assert_eq!(drained.raft.status().last_log, last);
    nodes.push(drained.stop().await.start().await);
    assert_equal(&nodes).await;
    root.end(nodes).await;
}

// A stop must end although the entries of a leader without followers can never be committed.
#[tokio::test(flavor = "multi_thread")]
async fn a_drain_without_a_majority_ends_at_its_timeout() {
    let root = Root::new();
    let mut nodes = steady(3, &root).await;
    nodes[0].propose(0).await;
    let leader = nodes[0].leader().await;
    let alone = nodes.remove(nodes.iter().position(|node| node.id() == leader).unwrap());
    join_all(nodes.into_iter().map(Node::stop)).await;
    let short = Duration::from_millis(200);
    alone.raft.propose(command(1), short).await.unwrap_err();
    tokio::time::timeout(PATIENCE, alone.raft.drain(short)).await.unwrap();
    root.end(vec![alone]).await;
}

//! Promise: a cluster that has lost all its disks can be restored to the state of its backup, and no surviving node
//! undoes that.

use std::io;
use std::net::TcpListener;

use bytes::Bytes;
use cluster::{Raft, RestoreAs, RestoreError, Role, codec};
use futures::stream;

use crate::common::{FIRST_MS, Node, Root, Seat, assert_equal, found, heavy, seats};
use crate::stored::{move_to_sled, put};

const COMMANDS: u64 = 30;

async fn backup(node: &Node) -> Vec<u8> {
    let backup = node.raft.backup().await.unwrap();
    let mut bytes = Vec::new();
    backup.write(&mut bytes).unwrap();
    bytes
}

async fn restore(raft: &Raft, backup: &[u8]) -> Result<(), RestoreError> {
    let chunks = backup.chunks(1000).map(|chunk| Ok::<_, io::Error>(Bytes::copy_from_slice(chunk)));
    raft.restore(stream::iter(chunks.collect::<Vec<_>>()), RestoreAs::Successor, |_| Vec::new())
        .await
}

/// Starts the node again with an empty disk.
async fn empty(seat: &Seat) -> Node {
    std::fs::remove_dir_all(&seat.dir).unwrap();
    seat.start().await
}

// A backup is worth nothing if it cannot be restored. The restored cluster must go on with the old time and log, also
// after a restart and with new members.
#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_is_lost_comes_back_as_its_backup_has_it() {
    let root = Root::new();
    let mut nodes = found(&seats(3, root.path())).await;
    for id in 0..COMMANDS {
        nodes[0].agree(id, heavy(id, 5000)).await;
    }
    let counter = assert_equal(&nodes).await;
    let bytes = backup(&nodes[1]).await;
    nodes[0].propose(COMMANDS).await;
    let term = nodes[0].raft.status().term;
    let mut stopped = Vec::new();
    for node in nodes.drain(..) {
        stopped.push(node.stop().await);
    }

    let first = empty(&stopped[0]).await;
    for damage in [0, 20, bytes.len() / 2, bytes.len() - 1] {
        let mut damaged = bytes.clone();
        damaged[damage] ^= 1;
        let refused = restore(&first.raft, &damaged).await;
        assert!(matches!(refused, Err(RestoreError::Unusable(_))), "byte {damage}: {refused:?}");
        let refused = restore(&first.raft, &bytes[..damage]).await;
        assert!(matches!(refused, Err(RestoreError::Unusable(_))), "cut at {damage}: {refused:?}");
    }
    assert_eq!(first.raft.status().role, Role::Uninitialised);
    // A node that was killed during a restore may have stored its vote and nothing else.
    let seat = first.stop().await;
    let vote = (term + 5, 0_u64, true);
    move_to_sled(&seat);
    put(&seat, b"mv", &codec::encode(&vote));
    let first = seat.start().await;
    restore(&first.raft, &bytes).await.unwrap();
    assert_eq!(first.counter(), counter);
    let status = first.raft.status();
    assert!(status.term > term + 5, "an old leader would still be believed");
    assert!(status.last_log > Some(FIRST_MS), "what the lost cluster did has its places");
    assert_eq!(restore(&first.raft, &bytes).await, Err(RestoreError::AlreadyInitialised));

    first.propose(COMMANDS + 1).await;
    let first = first.stop().await.start().await;
    first.leader().await;
    let second = empty(&stopped[1]).await;
    first.raft.add_learner(second.seat.member.clone()).await.unwrap();
    first.raft.promote(second.id()).await.unwrap();
    second.propose(COMMANDS + 2).await;
    let nodes = vec![first, second];
    let counter = assert_equal(&nodes).await;
    let ids: Vec<u64> = counter.applied.into_keys().collect();
    let expected: Vec<u64> = (0..COMMANDS + 3).filter(|id| *id != COMMANDS).collect();
    assert_eq!(ids, expected);
    root.end(nodes).await;
}

// Two clusters would sell the same stock. And an old node that takes the restored node for its peer would make it
// follow the old log, so that entries of the new cluster vanish silently.
#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_restored_beside_what_still_lives() {
    let root = Root::new();
    let mut seats = seats(4, root.path());
    let stranger = seats.pop().unwrap().start().await;
    let mut nodes = found(&seats).await;
    nodes[0].propose(1).await;
    let bytes = backup(&nodes[0]).await;
    let refused = restore(&stranger.raft, &bytes).await;
    assert!(matches!(refused, Err(RestoreError::StillThere(1..=3))), "{refused:?}");

    // A former member with an empty disk must be refused too, whether or not it has heard from its cluster yet.
    let seat = nodes.pop().unwrap().stop().await;
    let third = empty(&seat).await;
    let refused = restore(&third.raft, &bytes).await;
    let is_refused =
        matches!(refused, Err(RestoreError::StillThere(1 | 2) | RestoreError::AlreadyInitialised));
    assert!(is_refused, "{refused:?}");
    nodes.push(third);
    nodes[0].propose(2).await;
    assert_equal(&nodes).await;

    let mut stopped = Vec::new();
    for node in nodes.drain(..) {
        stopped.push(node.stop().await);
    }
    // A node that is starting listens long before it has read its log and can answer.
    let starts = TcpListener::bind(&stopped[1].member.peer).unwrap();
    let refused = restore(&stranger.raft, &bytes).await;
    assert!(matches!(refused, Err(RestoreError::StillThere(2))), "{refused:?}");
    drop(starts);
    restore(&stranger.raft, &bytes).await.unwrap();
    assert_eq!(stranger.counter().applied.into_keys().collect::<Vec<_>>(), [1]);
    root.end(vec![stranger]).await;
}

//! A node whose machine needs long for its own log starts all the same, and ends in the same state.

use std::io::Read;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, RwLock, mpsc};
use std::time::Duration;

use cluster::{
    CommittedCommand, Halt, NodeStatus, Raft, Snapshot, SnapshotTransfer, StateMachine, Swap,
};

use crate::common::{Counter, PATIENCE, Root, command, found, seats};

/// A counter that applies nothing until the sender of `gate` is dropped.
struct Slow {
    counter: Counter,
    gate: Mutex<mpsc::Receiver<()>>,
    /// The number of applied commands at each empty batch.
    ends: Vec<usize>,
}

impl StateMachine for Slow {
    fn is_slow(&self, _: &[u8]) -> bool {
        true
    }

    fn prepare(&self, _: &[CommittedCommand<'_>]) -> Result<(), Halt> {
        let _ = self.gate.lock().unwrap().recv();
        Ok(())
    }

    fn apply(&mut self, entries: &[CommittedCommand<'_>]) -> Result<Vec<Vec<u8>>, Halt> {
        self.ends.extend(entries.is_empty().then_some(self.counter.applied.len()));
        self.counter.apply(entries)
    }

    fn snapshot(&self) -> Box<dyn Snapshot> {
        self.counter.snapshot()
    }

    fn restore(&self, _: &mut dyn Read) -> Result<Swap<Self>, Halt> {
        Err(Halt("it starts from the log".to_owned()))
    }

    fn transfer(&self) -> Arc<dyn SnapshotTransfer> {
        self.counter.transfer()
    }
}

// A replay of an earlier release's log may take an hour, in which the node must store webhooks. But a read or a snapshot that
// overtook it would lack committed entries.
#[tokio::test(flavor = "multi_thread")]
async fn a_slow_replay_holds_back_reads_and_snapshots_but_not_the_start() {
    let root = Root::new();
    let node = found(&seats(1, root.path())).await.remove(0);
    for id in 0..200 {
        node.propose(id).await;
    }
    let seat = node.stop().await;
    let (open, gate) = mpsc::channel();
    let slow = Slow { counter: Counter::default(), gate: Mutex::new(gate), ends: Vec::new() };
    let machine = Arc::new(RwLock::new(slow));
    let start = Raft::start(seat.config(), Arc::clone(&machine));
    let raft = tokio::time::timeout(PATIENCE, start).await.unwrap().unwrap();
    assert!(machine.try_read().unwrap().counter.applied.is_empty());
    assert!(raft.barrier(Duration::from_secs(2)).await.is_err());

    let (snapshot, proposal, ()) =
        tokio::join!(raft.snapshot(), raft.propose(command(200), PATIENCE), async {
            tokio::time::sleep(Duration::from_millis(300)).await;
            drop(open);
        });
    snapshot.unwrap();
    proposal.unwrap();
    let (counter, ends) = {
        let slow = machine.read().unwrap();
        (slow.counter.clone(), slow.ends.clone())
    };
    assert_eq!(counter.applied, (0..=200).map(|id| (id, 1)).collect());
    assert_eq!(ends, [200]);
    raft.shutdown().await;

    let node = seat.start().await;
    node.barrier().await;
    assert_eq!(node.counter(), counter);
    root.end(vec![node]).await;
}

// A replaying member is reachable but does no work. If its peers did not know that, nobody would poll its shops.
#[tokio::test(flavor = "multi_thread")]
async fn peers_know_while_a_member_replays() {
    let root = Root::new();
    let mut nodes = found(&seats(3, root.path())).await;
    let config = nodes.pop().unwrap().stop().await.config();
    let is_replaying = Arc::clone(&config.is_replaying);
    is_replaying.store(true, Relaxed);
    let raft = Raft::start(config, Arc::new(RwLock::new(Counter::default()))).await.unwrap();
    let replays = |now: &NodeStatus| now.members[2].reachable && !now.members[2].is_working();
    nodes[0].until("the third node replays", replays).await;
    is_replaying.store(false, Relaxed);
    nodes[0].until("the third node works", |now| now.members[2].is_working()).await;
    raft.shutdown().await;
    root.end(nodes).await;
}

//! Promise: a node dials a peer that is gone, or that refuses it, only a few times a second. A peer that returns still
//! catches up at once.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use cluster::codec;
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::common::impostor::{call, frame, upgrade};
use crate::common::stranger::framed;
use crate::common::{FIRST_MS, Root, assert_equal, found, seats};

/// After this time, the pauses between attempts are 0.5 to 1 s.
const WARM_UP: Duration = Duration::from_secs(2);
const WINDOW: Duration = Duration::from_secs(4);
/// The most attempts of one connection in the window.
const ATTEMPTS_MAX: u64 = 10;

/// How the stand-in for a peer treats a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Refusal {
    HangsUp,
    RefusesGreeting,
    HangsUpAfterGreeting,
    AnswersOnlyPings,
}

async fn refuse(mut tcp: TcpStream, refusal: Refusal) -> io::Result<()> {
    if refusal == Refusal::HangsUp {
        return Ok(());
    }
    upgrade(&mut tcp).await?;
    let is_control = frame(&mut tcp).await?.last() == Some(&0);
    if refusal == Refusal::RefusesGreeting {
        return tcp.write_all(&framed(&codec::encode(&(1_u32, "another release")))).await;
    }
    tcp.write_all(&framed(&codec::encode(&0_u32))).await?;
    if refusal == Refusal::HangsUpAfterGreeting || !is_control {
        return Ok(());
    }
    loop {
        if let (id, 0) = call(&frame(&mut tcp).await?) {
            tcp.write_all(&framed(&codec::encode(&(id, 0_u32, FIRST_MS, false)))).await?;
        }
    }
}

/// Replaces one of three nodes by a stand-in, and counts the attempts of as many `connections` as are redialled.
async fn count_attempts(refusal: Refusal, needs_snapshot: bool, connections: u64) {
    let root = Root::new();
    let mut seats = seats(3, root.path());
    if needs_snapshot {
        for seat in &mut seats {
            (seat.snapshot_every, seat.keep_log) = (10, 1);
        }
    }
    let mut nodes = found(&seats).await;
    let seat = nodes.pop().unwrap().stop().await;
    for id in 0..40 {
        nodes[0].propose(id).await;
    }
    let listener = TcpListener::bind(&seat.member.peer).await.unwrap();
    let attempts = Arc::new(AtomicU64::new(0));
    let counted = Arc::clone(&attempts);
    let stand_in = tokio::spawn(async move {
        let mut served = JoinSet::new();
        while let Ok((tcp, _)) = listener.accept().await {
            counted.fetch_add(1, SeqCst);
            served.spawn(refuse(tcp, refusal));
        }
    });
    sleep(WARM_UP).await;
    let (before, began) = (attempts.load(SeqCst), tokio::time::Instant::now());
    sleep(WINDOW).await;
    let attempts = attempts.load(SeqCst) - before;
    // A busy machine may have slept longer.
    let max = connections * (ATTEMPTS_MAX + 2 * (began.elapsed().as_secs() - WINDOW.as_secs()));
    assert!((1..=max).contains(&attempts), "{refusal:?}: {attempts} attempts in {WINDOW:?}");

    stand_in.abort();
    let _ = stand_in.await;
    let last = nodes[0].propose(40).await.index;
    nodes.push(seat.start().await);
    timeout(Duration::from_secs(10), nodes[2].raft.applied(last)).await.unwrap();
    assert_equal(&nodes).await;
    root.end(nodes).await;
}

// A node of another release refuses the greeting for days. Only the control connection of each other node asks it.
#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_refuses_every_connection_is_rarely_dialled() {
    tokio::join!(
        count_attempts(Refusal::HangsUp, false, 2),
        count_attempts(Refusal::RefusesGreeting, false, 2),
        count_attempts(Refusal::RefusesGreeting, true, 2),
    );
}

// A connection that is accepted is not yet one that works.
#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_hangs_up_after_the_greeting_is_rarely_dialled() {
    count_attempts(Refusal::HangsUpAfterGreeting, false, 2).await;
}

// A peer with a full disk answers, and yet takes neither entries nor a snapshot.
#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_takes_no_data_is_rarely_dialled() {
    tokio::join!(
        count_attempts(Refusal::AnswersOnlyPings, false, 1),
        count_attempts(Refusal::AnswersOnlyPings, true, 1),
    );
}

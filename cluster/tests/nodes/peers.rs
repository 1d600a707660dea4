//! Promise: only members can talk to members. A client that cannot prove which node it is can neither join nor
//! append. Anything else that arrives on the port is answered or dropped, and costs little.

use std::time::Duration;

use crate::common::authority::Authority;
use crate::common::stranger::{CONTROL, Stranger};
use crate::common::{PATIENCE, Root, Seat, assert_equal, command, found, seats};
use cluster::{NodeStartError, PeerTls, Raft};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

fn secured(count: u64, root: &Root, authority: &Authority) -> Vec<Seat> {
    let mut seats = seats(count, root.path());
    for seat in &mut seats {
        seat.tls = Some(authority.issue(seat.member.id));
    }
    seats
}

/// Timeout within which a node that is let in is certainly reached.
const SOON: Duration = Duration::from_secs(2);

/// Adds `seat` as a learner. Returns true if the cluster reaches it in time.
async fn joins(cluster: &Raft, seat: &Seat, within: Duration) -> bool {
    let node = seat.start().await;
    cluster.add_learner(seat.member.clone()).await.unwrap();
    let mut status = node.raft.watch();
    let met = status.wait_for(|status| !status.members.is_empty());
    let joined = tokio::time::timeout(within, met).await.is_ok();
    node.stop().await;
    joined
}

// A cluster must work in the same way when everything is encrypted, including forwarding and snapshots.
#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_over_tls_replicates_and_transfers_snapshots() {
    let root = Root::new();
    let authority = Authority::new();
    let mut seats = secured(3, &root, &authority);
    for seat in &mut seats {
        (seat.snapshot_every, seat.keep_log) = (20, 5);
    }
    let mut nodes = found(&seats).await;
    for id in 0..60 {
        nodes[usize::try_from(id % 3).unwrap()].propose(id).await;
    }
    for node in &nodes {
        node.until("purged", |status| status.purged >= Some(20)).await;
    }
    let mut fourth = Seat::new(4, root.path());
    fourth.tls = Some(authority.issue(4));
    let fourth = fourth.start().await;
    nodes[1].raft.add_learner(fourth.seat.member.clone()).await.unwrap();
    nodes.push(fourth);
    assert_eq!(assert_equal(&nodes).await.applied.len(), 60);
    root.end(nodes).await;
}

// A stolen address must not be enough to join, and neither must a certificate of another authority or of another
// node.
#[tokio::test(flavor = "multi_thread")]
async fn whoever_is_not_who_it_says_stays_outside() {
    let root = Root::new();
    let authority = Authority::new();
    let nodes = found(&secured(1, &root, &authority)).await;
    nodes[0].propose(1).await;

    let mut of_another = Seat::new(5, root.path());
    of_another.tls =
        Some(PeerTls { ca: authority.pem.clone().into_bytes(), ..Authority::new().issue(5) });
    assert!(!joins(&nodes[0].raft, &of_another, SOON).await, "a certificate of another authority");
    let mut plain = Seat::new(6, root.path());
    plain.tls = None;
    assert!(!joins(&nodes[0].raft, &plain, SOON).await, "no certificate at all");
    let mut member = Seat::new(7, root.path());
    member.tls = Some(authority.issue(7));
    assert!(joins(&nodes[0].raft, &member, PATIENCE).await, "this one should have been let in");

    // The certificate is valid, but for node 7 and not for node 8.
    let mut impostor = Seat::new(8, root.path());
    impostor.tls = Some(authority.issue(7));
    let Err(error) = impostor.try_start().await else { panic!("it started") };
    assert!(error.to_string().contains("node-8.stockraft"), "{error}");

    nodes[0].propose(2).await;
    root.end(nodes).await;
}

// Certificates expire at inconvenient times, and restarting a node for each renewal is a risk of its own.
#[tokio::test(flavor = "multi_thread")]
async fn renewed_certificates_count_without_a_restart() {
    let root = Root::new();
    let (old, new) = (Authority::new(), Authority::new());
    let nodes = found(&secured(1, &root, &old)).await;
    let newcomer = |id| Seat { tls: Some(new.issue(id)), ..Seat::new(id, root.path()) };
    assert!(!joins(&nodes[0].raft, &newcomer(5), SOON).await, "its authority is not known yet");
    let useless = PeerTls { ca: b"no pem".to_vec(), ..new.issue(1) };
    for refused in [useless, new.issue(2)] {
        assert!(nodes[0].raft.renew_certificates(&refused).is_err());
    }
    nodes[0].raft.renew_certificates(&new.issue(1)).unwrap();
    assert!(joins(&nodes[0].raft, &newcomer(6), PATIENCE).await, "this one should be let in");
    root.end(nodes).await;
}

// A removed machine would keep the connection that it had opened before its CA was dropped.
#[tokio::test(flavor = "multi_thread")]
async fn a_connection_ends_when_its_ca_is_dropped() {
    let root = Root::new();
    let (old, new) = (Authority::new(), Authority::new());
    let nodes = found(&secured(1, &root, &old)).await;
    let (raft, address) = (&nodes[0].raft, &nodes[0].seat.member.peer);
    let peer = Stranger::connect(address, 1, Some(&old.issue(2))).await.unwrap();
    let mut peer = peer.greet(2, 1, CONTROL).await.unwrap();
    raft.reconnect();
    let ping = (1_u64, 0_u32);
    peer.send(&ping).await.unwrap();
    peer.frame().await.unwrap();
    raft.renew_certificates(&new.issue(1)).unwrap();
    raft.reconnect();
    assert!(peer.is_cut_off().await);
    root.end(nodes).await;
}

// A member listed under the address of another must be refused, not fed the other's entries.
#[tokio::test(flavor = "multi_thread")]
async fn the_wrong_node_at_an_address_is_refused() {
    let root = Root::new();
    let nodes = found(&seats(1, root.path())).await;
    let stranger = Seat::new(2, root.path()).start().await;
    let mut wrong = Seat::new(3, root.path()).member;
    wrong.peer.clone_from(&stranger.seat.member.peer);
    nodes[0].raft.add_learner(wrong).await.unwrap();
    nodes[0].propose(1).await;
    // Once a member that was added later has its entries, the leader has also tried to reach the wrong one.
    let rightful = Seat::new(4, root.path()).start().await;
    nodes[0].raft.add_learner(rightful.seat.member.clone()).await.unwrap();
    rightful.until("its entries", |status| !status.members.is_empty()).await;
    assert!(stranger.raft.status().members.is_empty(), "node 2 took what was meant for node 3");
    stranger.stop().await;
    rightful.stop().await;
    root.end(nodes).await;
}

// Without certificates, anyone who reaches the port could append entries. So only loopback is allowed then.
#[tokio::test(flavor = "multi_thread")]
async fn without_certificates_only_loopback_is_spoken_to() {
    let root = Root::new();
    let mut seat = Seat::new(1, root.path());
    seat.member.peer = "0.0.0.0:0".to_owned();
    let Err(error) = seat.try_start().await else { panic!("it listens on all addresses") };
    assert!(matches!(error, NodeStartError::NotLoopback(_)), "{error}");

    let mut seat = Seat::new(1, root.path());
    seat.tls = Some(PeerTls { ca: b"no pem".to_vec(), cert: Vec::new(), key: Vec::new() });
    let Err(error) = seat.try_start().await else { panic!("it starts with an empty authority") };
    assert!(matches!(error, NodeStartError::Tls(_)), "{error}");
}

// The most frequent mistakes of operators must be reported in one line.
#[tokio::test(flavor = "multi_thread")]
async fn mistakes_of_the_operator_are_named() {
    let root = Root::new();
    let seat = Seat::new(1, root.path());
    let node = seat.start().await;

    let Err(error) = seat.try_start().await else { panic!("two nodes on one port") };
    assert!(matches!(error, NodeStartError::Listen { .. }), "{error}");
    let mut other = Seat::new(1, root.path());
    other.dir.clone_from(&seat.dir);
    let Err(error) = other.try_start().await else { panic!("two nodes in one directory") };
    assert!(error.to_string().contains("in use by another process"), "{error}");
    node.stop().await;
    let mut other = Seat::new(2, root.path());
    other.dir.clone_from(&seat.dir);
    let Err(error) = other.try_start().await else { panic!("node 2 started as node 1") };
    assert!(matches!(error, NodeStartError::OtherNode { found: 1, requested: 2, .. }), "{error}");
}

async fn say(address: &str, bytes: &[u8]) -> Vec<u8> {
    let mut tcp = TcpStream::connect(address).await.unwrap();
    tcp.write_all(bytes).await.unwrap();
    let mut response = Vec::new();
    let _ = tokio::time::timeout(PATIENCE, tcp.read_to_end(&mut response)).await.unwrap();
    response
}

// The port is reachable by more than peers: health checks, scanners, and worse.
#[tokio::test(flavor = "multi_thread")]
async fn the_port_answers_health_checks_and_survives_noise() {
    const UPGRADE: &str = "GET /peer HTTP/1.1\r\nhost: x\r\nconnection: upgrade\r\n\
                           upgrade: stockraft-peer\r\n\r\n";
    let root = Root::new();
    let nodes = found(&seats(1, root.path())).await;
    let address = nodes[0].seat.member.peer.clone();

    let healthy =
        say(&address, b"GET /healthz HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").await;
    assert!(healthy.starts_with(b"HTTP/1.1 200 OK"));
    let plain = say(&address, b"GET /peer HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").await;
    assert!(plain.starts_with(b"HTTP/1.1 426"));
    say(&address, &[0xff; 4096]).await;
    // A frame that claims 4 GiB, a frame of garbage, and a greeting from node 0 to node 0.
    for frame in [vec![0xff; 4], vec![0, 0, 0, 3, 9, 9, 9], vec![0, 0, 0, 5, 1, 1, 0, 0, 0]] {
        let response = say(&address, &[UPGRADE.as_bytes(), &frame].concat()).await;
        assert!(response.starts_with(b"HTTP/1.1 101"));
        assert!(response.len() < 1024, "it was served: {} bytes", response.len());
    }
    nodes[0].propose(1).await;
    let reply = nodes[0].raft.propose(command(2), PATIENCE).await.unwrap();
    assert!(reply.index > 0);
    root.end(nodes).await;
}

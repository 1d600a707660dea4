//! Promise: whatever a peer sends, with a valid certificate or over loopback, a node refuses impossible messages and
//! logs them. It keeps its memory, its state and its other connections, and goes on.
//!
//! Raft does not protect against a member that lies within the protocol. These tests send bytes that no node of any
//! release would send.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

mod common;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Instant;

use cluster::{Member, codec};
use common::impostor::{Answer, Impostor, call};
use common::stranger::{APPEND, Attacked, CONTROL, FORWARD, LATE, SNAPSHOT, Stranger, WHO, framed};
use common::{Node, PATIENCE, Root};

type LogId = (u64, u64);
type Vote = (u64, u64, bool);
/// An empty log entry.
type Blank = (LogId, u32);
type Append = (Vote, Option<LogId>, Vec<Blank>, Option<LogId>);

const VOTE: Vote = (LATE, WHO, true);

fn blank(term: u64, index: u64) -> Blank {
    ((term, index), 0)
}

fn append(previous: Option<LogId>, entries: &[Blank]) -> Append {
    (VOTE, previous, entries.to_vec(), None)
}

type Members = (Vec<BTreeSet<u64>>, BTreeMap<u64, Member>);
/// The header of a snapshot: its last entry, the members with their log position, and the cluster time.
type Header = (Option<LogId>, (Option<LogId>, Members), u64);

/// Frames after which a node closes any connection.
fn malformed() -> Vec<(&'static str, Vec<u8>)> {
    let whole = codec::encode(&append(None, &[]));
    let mut newer = whole.clone();
    newer[0] = codec::FORMAT + 1;
    vec![
        ("a frame of 4 GiB", vec![0xff; 4]),
        ("a frame just above the limit", (16_u32 * 1024 * 1024 + 1).to_be_bytes().to_vec()),
        ("an empty frame", framed(&[])),
        ("noise", framed(&[0x5a; 300])),
        ("a format of a later release", framed(&newer)),
        ("a message cut short", framed(&whole[..whole.len() - 1])),
        ("a message with more behind it", framed(&[&whole[..], b"more"].concat())),
        ("a claim of 2^60 entries", {
            let mut bytes = codec::encode(&(VOTE, None::<LogId>));
            bytes.push(253);
            bytes.extend_from_slice(&(1_u64 << 60).to_le_bytes());
            framed(&bytes)
        }),
    ]
}

/// Entries that no leader can have sent.
fn impossible() -> Vec<(&'static str, Append)> {
    let big = u64::MAX;
    vec![
        ("another node's vote", ((LATE, 1, true), None, Vec::new(), None)),
        ("a vote that nobody won", ((LATE, WHO, false), None, Vec::new(), None)),
        ("the last of all terms", ((big, WHO, true), None, Vec::new(), None)),
        ("the last of all indexes before", append(Some((1, big)), &[])),
        ("a gap", append(None, &[blank(1, 0), blank(1, 2)])),
        ("entries that begin late", append(Some((1, 1)), &[blank(1, 3)])),
        ("entries that begin again", append(Some((1, 1)), &[blank(1, 1)])),
        ("terms that fall", append(None, &[blank(2, 0), blank(1, 1)])),
        ("a later term than its vote", append(None, &[blank(LATE + 1, 0)])),
        ("agreed on beyond all", (VOTE, None, Vec::new(), Some((1, big)))),
        ("agreed on in a later term", (VOTE, None, Vec::new(), Some((LATE + 1, 1)))),
        ("entries without end", append(None, &vec![blank(1, 1); 200_000])),
    ]
}

/// Captures log lines of level warning and above.
fn said() -> Arc<Mutex<Vec<u8>>> {
    static SAID: OnceLock<Arc<Mutex<Vec<u8>>>> = OnceLock::new();
    let said = SAID.get_or_init(|| {
        let said: Arc<Mutex<Vec<u8>>> = Arc::default();
        let (to, level) = (Arc::clone(&said), tracing::Level::WARN);
        let to = move || To(Arc::clone(&to));
        tracing_subscriber::fmt().with_ansi(false).with_max_level(level).with_writer(to).init();
        said
    });
    Arc::clone(said)
}

struct To(Arc<Mutex<Vec<u8>>>);

impl std::io::Write for To {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

async fn attack(secure: bool) {
    let (said, began) = (said(), Instant::now());
    let root = Root::new();
    let mut attacked = Attacked::begin(&root, secure).await;
    for victim in 0..2 {
        for purpose in [CONTROL, APPEND, SNAPSHOT, FORWARD] {
            for (name, bytes) in malformed() {
                let mut stranger = attacked.connect(&attacked.nodes[victim], purpose).await;
                stranger.raw(&bytes).await;
                assert!(stranger.is_cut_off().await, "{name}, for {purpose}: it is still served");
            }
        }
        for (name, append) in impossible() {
            let mut stranger = attacked.connect(&attacked.nodes[victim], APPEND).await;
            stranger.raw(&framed(&codec::encode(&append))).await;
            assert!(stranger.is_cut_off().await, "{name}: it is still served");
            // As a heartbeat, the message must get an answer and have no effect.
            let mut stranger = attacked.connect(&attacked.nodes[victim], CONTROL).await;
            stranger.raw(&framed(&codec::encode(&(1_u64, 3_u32, append)))).await;
            stranger.send(&(2_u64, 0_u32)).await.unwrap_or(());
            let _ = tokio::time::timeout(PATIENCE, stranger.frame()).await.unwrap();
        }
        attacked.is_unharmed("malformed messages").await;
    }
    // The operator must read which node it was and what was wrong, but not a line for each of hundreds of messages.
    let said = String::from_utf8(said.lock().unwrap().clone()).unwrap();
    let told: Vec<_> =
        said.lines().filter(|line| line.contains("node 3 was cut off error=")).collect();
    // Each node logs at most one line a second. Other tests of this program may cause lines at the same time.
    let most = 20 + 6 * usize::try_from(began.elapsed().as_secs()).unwrap();
    assert!((1..most).contains(&told.len()), "{} lines: {said}", told.len());
    root.end(attacked.nodes).await;
}

// A panic in Raft, a term that was never reached, an entry out of nothing: a node with a valid certificate and faulty
// memory can cause each of these with a single frame.
#[tokio::test(flavor = "multi_thread")]
async fn malformed_messages_harm_nobody_over_tls() {
    attack(true).await;
}

// On loopback, any process can connect.
#[tokio::test(flavor = "multi_thread")]
async fn malformed_messages_harm_nobody_on_loopback() {
    attack(false).await;
}

// A node that was left out of an upgrade applies log entries by other rules. Its operator must be told, in the format
// that the old node can read.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_of_an_earlier_release_is_refused_and_told_why() {
    let root = Root::new();
    let attacked = Attacked::begin(&root, false).await;
    let node = &attacked.nodes[0];
    let to = node.id();
    for protocol in [1, 2] {
        let mut former = Stranger::connect(&node.seat.member.peer, to, None).await.unwrap();
        let hello = [codec::FIRST_FORMAT, protocol, 3, u8::try_from(to).unwrap(), 0];
        former.raw(&framed(&hello)).await;
        let rejection = former.frame().await.unwrap();
        assert_eq!(codec::format_of(&rejection).unwrap(), codec::FIRST_FORMAT);
        let (variant, reason): (u32, String) = codec::decode(&rejection).unwrap();
        assert!(variant == 1 && reason.contains("install the same release"), "{reason}");
        assert!(former.is_cut_off().await);
    }
    root.end(attacked.nodes).await;
}

/// A snapshot as the test's state machine sends it, with one fault.
struct Sent {
    vote: Vote,
    header: Header,
    body: Vec<u8>,
    /// Numbers that are added to the byte count and the checksum at the end.
    off: (u64, u32),
    ends: bool,
}

impl Sent {
    fn good(node: &Node) -> Self {
        let members = node.raft.status().members;
        let members: BTreeMap<_, _> =
            members.into_iter().map(|status| (status.member.id, status.member)).collect();
        let voters = vec![members.keys().copied().collect()];
        let last = Some((LATE, 1_000_000));
        let header = (last, (Some((1, 0)), (voters, members)), 1);
        Self { vote: VOTE, header, body: Self::state(&[]), off: (0, 0), ends: true }
    }

    /// Converts a state to the transfer form by inverting its bits.
    fn state(local: &[u8]) -> Vec<u8> {
        codec::encode(&local.iter().map(|byte| !byte).collect::<Vec<u8>>())
    }

    async fn send(&self, stranger: &mut Stranger) {
        let Self { vote, header, body, off, ends } = self;
        stranger.raw(&framed(&codec::encode(&(0_u32, vote, header)))).await;
        for chunk in body.chunks(100_000) {
            stranger.raw(&framed(&codec::encode(&(1_u32, chunk)))).await;
        }
        if *ends {
            let bytes = u64::try_from(body.len()).unwrap() + off.0;
            let crc = crc32fast::hash(body).wrapping_add(off.1);
            stranger.raw(&framed(&codec::encode(&(2_u32, bytes, crc)))).await;
        } else {
            stranger.raw(&[0, 0, 1]).await;
            let _ = tokio::io::AsyncWriteExt::shutdown(&mut stranger.0).await;
        }
    }
}

/// A value that claims to be 2^40 bytes long.
fn huge() -> Vec<u8> {
    let mut bytes = vec![codec::FORMAT, 253];
    bytes.extend_from_slice(&(1_u64 << 40).to_le_bytes());
    bytes
}

fn snapshots(node: &Node) -> Vec<(&'static str, Sent)> {
    let good = || Sent::good(node);
    let (last, at, time) = good().header;
    let (place, (voters, members)) = at;
    let with = |header| Sent { header, ..good() };
    let nobody = (vec![BTreeSet::from([99])], members.clone());
    let agreed = node.raft.status().committed.unwrap();
    // A state in local form: a map of counts, the time, whether the time went back, and the ballast.
    let claims = [&[codec::FORMAT, 252][..], &(1_u32 << 31).to_le_bytes()].concat();
    vec![
        ("cut short", Sent { ends: false, ..good() }),
        ("a wrong checksum", Sent { off: (0, 1), ..good() }),
        ("fewer bytes than told", Sent { off: (1, 0), ..good() }),
        ("another node's vote", Sent { vote: (LATE, 1, true), ..good() }),
        ("a vote that nobody won", Sent { vote: (LATE, WHO, false), ..good() }),
        ("later than its vote", Sent { vote: (LATE - 1, WHO, true), ..good() }),
        (
            "beyond all indexes",
            with((Some((1, u64::MAX)), (place, (voters.clone(), members.clone())), 1)),
        ),
        ("members that are none", with((last, (place, nobody), time))),
        (
            "members of later",
            with((last, (Some((LATE, 2_000_000)), (voters.clone(), members.clone())), 1)),
        ),
        (
            "another past than what was agreed on",
            with((Some((LATE, agreed.saturating_sub(1))), (place, (voters, members)), 1)),
        ),
        ("nothing in it", Sent { body: Vec::new(), ..good() }),
        ("noise in it", Sent { body: vec![0x5a; 400_000], ..good() }),
        ("a claim of 2^40 bytes", Sent { body: huge(), ..good() }),
        ("a state that is none", Sent { body: Sent::state(&[0x5a; 300]), ..good() }),
        ("a state that claims 2^31 counts", Sent { body: Sent::state(&claims), ..good() }),
        ("a state of a later release", Sent { body: Sent::state(&[codec::FORMAT + 1]), ..good() }),
    ]
}

// A snapshot replaces all data of a node. If it proves unreadable only when the old state is gone, or when Raft
// already relies on it, the node ends, now and at each later start.
#[tokio::test(flavor = "multi_thread")]
async fn a_hostile_snapshot_is_refused_before_anything_is_replaced() {
    let root = Root::new();
    let mut attacked = Attacked::begin(&root, true).await;
    for victim in 0..2 {
        for (name, sent) in snapshots(&attacked.nodes[victim]) {
            let mut stranger = attacked.connect(&attacked.nodes[victim], SNAPSHOT).await;
            sent.send(&mut stranger).await;
            let rest = stranger.rest(PATIENCE).await.expect("it hangs up");
            // Byte 5 is the variant: 1 would be `Done`.
            assert_ne!(rest.get(5), Some(&1), "{name}: it was installed");
        }
        attacked.is_unharmed("hostile snapshots").await;
    }
    for node in &attacked.nodes {
        let left = std::fs::read_dir(node.seat.dir.join("snapshots")).unwrap().count();
        assert_eq!(left, 0, "what was received is still there");
    }
    // A valid snapshot must be installed. This proves that the others were refused for their faults.
    let machine = codec::encode(&(BTreeMap::<u64, u64>::new(), 1_u64, false, 0_usize));
    let mut good = Sent::good(&attacked.nodes[0]);
    good.body = Sent::state(&machine);
    let mut stranger = attacked.connect(&attacked.nodes[0], SNAPSHOT).await;
    good.send(&mut stranger).await;
    attacked.nodes[0].until("installed", |status| status.snapshot == Some(1_000_000)).await;
    root.end(attacked.nodes).await;
}

// A command above the size limit would stand in the log and never fit into a frame to a follower. And a peer must get
// nothing that it may not ask for.
#[tokio::test(flavor = "multi_thread")]
async fn what_is_not_a_peers_to_ask_is_not_done() {
    let root = Root::new();
    let mut attacked = Attacked::begin(&root, true).await;
    for victim in 0..2 {
        let node = &attacked.nodes[victim];
        let command = vec![7_u8; 12 * 1024 * 1024];
        let mut stranger = attacked.connect(node, FORWARD).await;
        stranger.send(&(1_u64, 5_u32, 0_u32, command, 1_000_u64)).await.unwrap();
        let response = stranger.frame().await.unwrap();
        // A successful answer to call 1 is `Led`, which here holds an error.
        assert_eq!(response[..4], [codec::FORMAT, 1, 4, 1], "{response:?}");
        let mut stranger = attacked.connect(node, CONTROL).await;
        let big = u64::MAX;
        stranger
            .send(&(1_u64, 1_u32, (big, WHO, false), None::<LogId>, None::<Vote>))
            .await
            .unwrap();
        stranger
            .send(&(2_u64, 2_u32, (LATE, 1_u64, false), None::<LogId>, None::<Vote>))
            .await
            .unwrap();
        stranger.send(&(3_u64, 4_u32, (LATE, 1, true), WHO, None::<LogId>)).await.unwrap();
        stranger.send(&(4_u64, 4_u32, (big, WHO, true), WHO, None::<LogId>)).await.unwrap();
        // A request to the leader, on a connection for another purpose.
        stranger.send(&(5_u64, 5_u32, 1_u32, 1_000_u64)).await.unwrap();
        for _ in 0..5 {
            let response = stranger.frame().await.unwrap();
            // Variant 5 is `Failed`.
            assert_eq!(response[2], 5, "{response:?}");
        }
    }
    attacked.is_unharmed("asking too much").await;
    root.end(attacked.nodes).await;
}

/// The impostor's answers to entries and heartbeats, with the lie that each tells.
fn lies() -> [(&'static str, Answer); 5] {
    /// Answers pings correctly, because only a peer that counts as reachable is sent entries.
    fn unless_ping(purpose: u8, frame: &[u8], lie: Vec<u8>) -> Vec<u8> {
        match (purpose, call(frame)) {
            (0, (id, 0)) => framed(&codec::encode(&(id, 0_u32, 1_700_000_000_000_u64, false))),
            _ => lie,
        }
    }
    fn on_control(frame: &[u8], appended: &impl serde::Serialize) -> Vec<u8> {
        unless_ping(0, frame, framed(&codec::encode(&(call(frame).0, 2_u32, appended))))
    }
    [
        ("it has more than was sent", |purpose, frame| {
            let matched = (0_u32, Some((1_u64, 1_u64 << 40)));
            if purpose == 1 {
                framed(&codec::encode(&matched))
            } else {
                on_control(frame, &matched)
            }
        }),
        ("it misses what was never sent", |purpose, frame| {
            let conflict = (1_u32, (7_u64, 7_u64), None::<Vec<LogId>>);
            if purpose == 1 {
                framed(&codec::encode(&conflict))
            } else {
                on_control(frame, &conflict)
            }
        }),
        ("it has voted in the last of all terms", |purpose, frame| {
            let higher = (2_u32, (u64::MAX, 2_u64, false));
            if purpose == 1 { framed(&codec::encode(&higher)) } else { on_control(frame, &higher) }
        }),
        ("it answers what nobody asked", |purpose, frame| {
            let response =
                |id: u64| framed(&codec::encode(&(id, 2_u32, 0_u32, Some((1_u64, 5_u64)))));
            unless_ping(purpose, frame, [response(1 << 50), response(u64::MAX)].concat())
        }),
        ("it answers noise", |purpose, frame| unless_ping(purpose, frame, vec![0xff; 64])),
    ]
}

// A leader counts what its followers report. If it believed a follower that claims more than it was sent, entries
// without a majority would be committed. And Raft ends the node over an answer that it considers impossible.
#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_answers_wrongly_is_not_believed() {
    let tried = lies().into_iter().map(|(lie, response)| async move {
        let root = Root::new();
        let mut attacked = Attacked::begin(&root, false).await;
        let mut impostor = Impostor::start(&attacked.seat.member.peer, response).await;
        for round in 1..=2 {
            attacked.is_unharmed(lie).await;
            impostor.has_answered(round).await;
        }
        impostor.stop().await;
        // The real node can still take its place.
        attacked.nodes.push(attacked.seat.start().await);
        attacked.is_unharmed(lie).await;
        root.end(attacked.nodes).await;
    });
    futures::future::join_all(tried).await;
}

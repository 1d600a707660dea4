//! Replays logs of earlier releases, and compares the results with those that the release itself gave.
//!
//! A failure here means that this build would differ from a node of that release in the same cluster, or from its own
//! earlier self after a restart. Never pin the logs again to mend it: make the change depend on the version in use.

mod make;
mod pinned;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::mem::discriminant;
use std::path::Path;

use cluster::{StateMachine, codec};
use state::changes::ChangeStep;
use state::command::reply::RequestOutcome;
use state::command::{ApiRequest, Fact};
use state::notices::attention::AttentionEvent;
use state::queue::request::{QueueRequestKind, QueueResponse};
use state::{Command, Reply};

use pinned::{PinnedEntry, PinnedLog, Player};

/// The most restarts of a replica within one log, and the fewest entries between two of them.
const RESTARTS_MAX: usize = 8;
const RESTART_EVERY_MIN: usize = 32;

fn logs(release: &str) -> Vec<PinnedLog> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/released").join(release);
    let mut gzip = std::process::Command::new("gzip");
    let unpacked = gzip.arg("-dc").arg(folder.join("logs.gz")).output().unwrap();
    assert!(unpacked.status.success(), "{}", String::from_utf8_lossy(&unpacked.stderr));
    pinned::parse(str::from_utf8(&unpacked.stdout).unwrap())
}

/// Applies an entry, and compares the pinned results for which `is_enabled` returns true.
fn replay(
    player: &mut Player,
    log: &PinnedLog,
    entry: &PinnedEntry,
    is_requested: fn(&str) -> bool,
) {
    player.apply(entry);
    for (name, hash) in entry.results.iter().filter(|(name, _)| is_requested(name)) {
        assert!(
            player.result(name) == *hash,
            "`{name}` differs at entry {} of the log `{}`\ncommand: {:?}\nreply: {:?}",
            entry.index,
            log.name,
            codec::decode::<Command>(&entry.command),
            codec::decode::<Reply>(&player.reply),
        );
    }
}

fn restore(player: &mut Player, mut snapshot: &[u8]) {
    let swap = player.replica.restore(&mut snapshot).unwrap();
    swap(&mut player.replica);
}

/// Starts a replica again from its own snapshot.
fn restart(player: &mut Player, log: &PinnedLog) {
    let running = player.replica.freeze();
    restore(player, &player.snapshot());
    let is_same = player.replica.freeze().data == running.data;
    assert!(is_same, "the snapshot loses data at entry {} of `{}`", running.index, log.name);
}

/// A new replica that has installed the snapshot of `sender`.
fn joined(sender: &Player, log: &PinnedLog) -> Player {
    let mut receiver = Player::new();
    let mut local = Vec::new();
    receiver.replica.transfer().import(&mut sender.export().as_slice(), &mut local).unwrap();
    restore(&mut receiver, &local);
    let is_same = receiver.replica.freeze().data == sender.replica.freeze().data;
    assert!(is_same, "the snapshot in the middle of `{}` loses data", log.name);
    receiver
}

// During an upgrade, nodes of both releases apply the same entries. One other byte, and they differ for good.
#[test]
fn logs_of_release_0_2_give_the_same_replies_digests_and_snapshots() {
    replay_all("0.2");
}

#[test]
fn logs_of_release_0_3_give_the_same_replies_digests_and_snapshots() {
    replay_all("0.3");
}

#[test]
fn logs_of_release_0_4_give_the_same_replies_digests_and_snapshots() {
    replay_all("0.4");
}

fn replay_all(release: &str) {
    for log in logs(release) {
        let mut player = Player::new();
        for entry in &log.entries {
            replay(&mut player, &log, entry, |_| true);
        }
    }
}

// An old format has no room for a new field. If a rule sets one before the cluster uses the new version, a node that
// restarts loses it, and no digest shows that.
#[test]
fn snapshots_within_logs_of_release_0_2_lose_nothing() {
    replay_with_restarts("0.2");
}

#[test]
fn snapshots_within_logs_of_release_0_3_lose_nothing() {
    replay_with_restarts("0.3");
}

#[test]
fn snapshots_within_logs_of_release_0_4_lose_nothing() {
    replay_with_restarts("0.4");
}

fn replay_with_restarts(release: &str) {
    // The bytes of a snapshot name the generation of the history, which grows with an installation.
    let is_requested = |name: &str| !matches!(name, "snapshot" | "export");
    for log in logs(release) {
        let mut player = Player::new();
        let restart_every = RESTART_EVERY_MIN.max(log.entries.len() / RESTARTS_MAX);
        for (n, entry) in (1..).zip(&log.entries) {
            replay(&mut player, &log, entry, is_requested);
            if n == log.entries.len() / 2 {
                player = joined(&player, &log);
            } else if n % restart_every == 0 || n == log.entries.len() {
                restart(&mut player, &log);
            }
        }
    }
}

/// The variants that occurred, by the name of their enum.
#[derive(Default)]
struct Variants {
    hasher: RandomState,
    found: HashMap<&'static str, HashSet<u64>>,
}

impl Variants {
    fn record<T>(&mut self, name: &'static str, value: &T) {
        self.found.entry(name).or_default().insert(self.hasher.hash_one(discriminant(value)));
    }

    fn record_fact(&mut self, fact: &Fact) {
        self.record("facts", fact);
        match fact {
            Fact::Escrow(event) => self.record("quota events", &event.what),
            Fact::Erp(fact) => self.record("ERP facts", fact),
            Fact::Catalogue(fact) => self.record("catalogue facts", fact),
            Fact::Erase(request) => self.record("erasure requests", request),
            Fact::Mirror(fact) => self.record("mirror facts", fact),
            _ => {}
        }
    }

    /// Notes a command and its parts, unless the command was refused.
    fn record_command(&mut self, command: &Command, reply: &Reply) {
        match reply {
            Reply::Rejected(_) | Reply::Fenced | Reply::Gap { .. } | Reply::KeyReused => return,
            Reply::Answered { answer, .. } => {
                if matches!(answer, RequestOutcome::Refused(_) | RequestOutcome::Changed(Err(_))) {
                    return;
                }
            }
            _ => {}
        }
        self.record("commands", command);
        match (command, reply) {
            (Command::Segment(segment), _) => {
                for fact in segment.deliveries.iter().flat_map(|delivery| &delivery.facts) {
                    self.record_fact(fact);
                }
            }
            (Command::Request { request, .. }, _) => {
                self.record("requests", request);
                match request {
                    ApiRequest::Change(change) => self.record("changes", change),
                    ApiRequest::People(request) => self.record("requests about people", request),
                    _ => {}
                }
            }
            (Command::Audit { event, .. }, _) => self.record("audit events", event),
            (Command::Checkout { request, .. }, _) => self.record("checkout steps", &request.step),
            (Command::Identity(event), _) => self.record("identity events", event),
            (Command::Trust(event), _) => self.record("trust events", event),
            (Command::Change { step, .. }, _) => {
                self.record("steps of changes", step);
                match step {
                    ChangeStep::Begin(header) => self.record("kinds of change", &header.kind),
                    ChangeStep::Piece { rows, .. } => self.record("rows of changes", rows),
                    ChangeStep::Feed(_, event) => self.record("feed events", event),
                    ChangeStep::Undo(_)
                    | ChangeStep::ApplyStocktake(..)
                    | ChangeStep::Document(_)
                    | ChangeStep::ClassifyDocument(..) => {}
                }
            }
            (Command::Catalogue { request, .. }, _) => self.record("catalogue requests", request),
            (Command::Connection { event, .. }, _) => self.record("connection events", event),
            (Command::Attention(event), _) => {
                self.record("attention events", event);
                if let AttentionEvent::Recipient { event, .. } = event {
                    self.record("recipient events", event);
                }
            }
            (Command::Settle { outcomes, .. }, _) => {
                for outcome in outcomes {
                    self.record("outcomes", &outcome.result);
                }
            }
            (Command::Queue(requests), Reply::Queue(responses)) => {
                let pairs = requests.iter().zip(responses);
                for (request, _) in pairs.filter(|(_, to)| !matches!(to, QueueResponse::Refused(_)))
                {
                    self.record("queue requests", &request.what);
                    if let QueueRequestKind::Begin { from, .. } = &request.what {
                        self.record("starts of groups", from);
                    }
                }
            }
            _ => {}
        }
    }
}

/// The number of variants of each enum in the logs of a release.
fn count_variants(release: &str) -> BTreeMap<&'static str, usize> {
    let mut variants = Variants::default();
    for log in logs(release) {
        let mut state = state::State::for_replay();
        for entry in &log.entries {
            let command: Command = codec::decode(&entry.command).unwrap();
            let stamp = state::Stamp { index: entry.index, now: entry.at_ms };
            let (reply, effects) = state.apply(stamp, command.clone());
            variants.record_command(&command, &reply);
            for movement in &effects.movements {
                variants.record("kinds of movement", &movement.kind);
            }
        }
    }
    variants.found.iter().map(|(name, found)| (*name, found.len())).collect()
}

// A command that no log has, or that is always refused, could change unnoticed.
#[test]
fn logs_of_each_release_have_every_command_and_fact() {
    let enums = [
        ("commands", [31, 41, 48]),
        ("facts", [14, 18, 20]),
        ("quota events", [7, 7, 7]),
        ("requests", [7, 9, 12]),
        ("changes", [8, 8, 9]),
        ("outcomes", [5, 7, 7]),
        ("queue requests", [18, 18, 18]),
        ("starts of groups", [4, 4, 4]),
        ("kinds of movement", [12, 12, 12]),
        ("ERP facts", [0, 4, 7]),
        ("catalogue facts", [0, 7, 8]),
        ("catalogue requests", [0, 3, 4]),
        ("steps of changes", [0, 4, 4]),
        ("kinds of change", [0, 8, 8]),
        ("rows of changes", [0, 8, 8]),
        ("feed events", [0, 7, 9]),
        ("connection events", [0, 6, 9]),
        ("attention events", [0, 2, 4]),
        ("recipient events", [0, 5, 6]),
        ("audit events", [0, 0, 5]),
        ("checkout steps", [0, 0, 3]),
        ("identity events", [0, 0, 2]),
        ("trust events", [0, 0, 9]),
        ("requests about people", [0, 0, 7]),
        ("erasure requests", [0, 0, 3]),
        ("mirror facts", [0, 0, 2]),
    ];
    for (n, release) in ["0.2", "0.3", "0.4"].into_iter().enumerate() {
        let mut expected = BTreeMap::from(enums.map(|(name, counts)| (name, counts[n])));
        expected.retain(|_, count| *count > 0);
        assert_eq!(count_variants(release), expected, "release {release}");
    }
}

#[test]
#[ignore = "it pins a new release"]
fn pin_recorded_logs() {
    let path = |name| std::env::var_os(name).expect("see tests/released/README.md");
    make::pin(path("RECORDED").as_ref(), path("PINNED").as_ref());
}

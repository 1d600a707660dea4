//! Replays logs of earlier releases, and compares the results with those that the release itself gave.
//!
//! A failure here means that a module differs from its release, or that this build misreads what a module returns. Never
//! pin the logs again to fix it.

mod make;
mod pinned;

use std::path::Path;

use cluster::StateMachine;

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

/// Compares the pinned results of the last entry, except those with these names.
fn compare(player: &Player, log: &PinnedLog, entry: &PinnedEntry, except: &[&str]) {
    for (name, hash) in entry.results.iter().filter(|(name, _)| !except.contains(&name.as_str())) {
        let (index, log) = (entry.index, &log.name);
        assert!(
            player.result(name) == *hash,
            "`{name}` differs at entry {index} of the log `{log}`"
        );
    }
}

fn restore(player: &mut Player, mut snapshot: &[u8]) {
    let swap = player.replica.restore(&mut snapshot).unwrap();
    swap(&mut player.replica);
}

/// Starts a replica again from its own snapshot.
fn restart(player: &mut Player) {
    restore(player, &player.snapshot());
}

/// A new replica that has installed the snapshot of `sender`.
fn joined(sender: &Player) -> Player {
    let mut receiver = Player::new();
    let mut local = Vec::new();
    receiver.replica.transfer().import(&mut sender.export().as_slice(), &mut local).unwrap();
    restore(&mut receiver, &local);
    receiver
}

/// Replays each log on two replicas. One has only the log, and the other restarts from snapshots. After the switch they
/// must be equal. Returns their digests before it.
fn replay_all(release: &str) -> Vec<u8> {
    let mut digests = Vec::new();
    for log in logs(release) {
        let (mut from_log, mut restarted) = (Player::new(), Player::new());
        for entry in &log.entries {
            from_log.replay(entry);
            // An export has the records of the history, which this release writes in its own format.
            compare(&from_log, &log, entry, &["export"]);
        }
        let batches = log.entries.chunks(RESTART_EVERY_MIN.max(log.entries.len() / RESTARTS_MAX));
        let middle = (batches.len() - 1) / 2;
        for (n, batch) in batches.enumerate() {
            restarted.apply(batch);
            // The bytes of a snapshot name the generation of the history, which grows with an installation.
            compare(&restarted, &log, batch.last().unwrap(), &["export", "snapshot"]);
            if n == middle {
                restarted = joined(&restarted);
            } else {
                restart(&mut restarted);
            }
        }
        digests.extend(from_log.digest());
        let at_ms = log.entries.last().unwrap().at_ms;
        from_log.switch(at_ms);
        restarted.switch(at_ms);
        let is_same = from_log.replica.freeze().data == restarted.replica.freeze().data;
        assert!(
            is_same && from_log.digest() == restarted.digest(),
            "`{}` ends in two states",
            log.name
        );
    }
    digests
}

// After an upgrade, each node replays another part of the old log. One other byte, and they differ for good.
#[test]
fn logs_of_release_0_1_give_the_states_that_release_0_2_made_of_them() {
    let hash = hex::encode(connectors::key(&replay_all("0.1")));
    assert_eq!(hash, "311caef43b818c2af220a5c47e0d0442");
}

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

#[test]
fn logs_of_release_0_5_give_the_same_replies_digests_and_snapshots() {
    replay_all("0.5");
}

// The module takes 20 times as long as native code, and most upgrades follow a clean stop.
#[test]
fn a_snapshot_of_the_last_release_needs_no_module() {
    let (log, mut player) = (logs("0.5").remove(0), Player::new());
    player.apply(&log.entries);
    assert!(player.replica.is_replaying());
    restart(&mut player);
    assert!(player.replica.awaits_switch() && !player.replica.is_replaying());
    let mut old = player.replica.old.as_ref().unwrap().lock();
    assert!(old.migrate(u64::MAX).unwrap().is_none() && old.changed_data().unwrap().is_none());
    assert!(!old.has_module());
}

#[test]
#[ignore = "it pins a new release"]
fn pin_recorded_logs() {
    let path = |name| std::env::var_os(name).expect("see tests/released/README.md");
    make::pin(path("RECORDED").as_ref(), path("PINNED").as_ref());
}

//! Pins the logs of a release. `tests/released/README.md` has the steps.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use cluster::codec;
use state::{Command, Reply};

use super::pinned::{self, PinnedLog, Player};

/// Logs that are taken from each test in any case. A property makes hundreds.
const LOGS_PER_TEST: usize = 2;
/// Entries between two digests.
const DIGEST_EVERY: usize = 8;

/// Reads the commands that were recorded in `recorded`, applies them, and writes them with their results to `file`.
pub(super) fn pin(recorded: &Path, file: &Path) {
    let files = fs::read_dir(recorded).unwrap().map(|file| file.unwrap().path());
    let mut seen = BTreeSet::new();
    let mut text = String::new();
    for path in files.collect::<BTreeSet<_>>() {
        for (n, mut log) in
            pinned::parse(&fs::read_to_string(path).unwrap()).into_iter().enumerate()
        {
            put_in_order(&mut log);
            let before = seen.len();
            seen.extend(variants(&log));
            if n < LOGS_PER_TEST || seen.len() > before {
                log.name = format!("{} {}", log.name, n + 1);
                add_results(&mut log);
                text += &log.to_string();
            }
        }
    }
    fs::write(file, text).unwrap();
}

/// Gives a log the order that Raft guarantees. A test may go back to an earlier state, or set its clock back.
fn put_in_order(log: &mut PinnedLog) {
    let (mut index, mut now) = (None, 0);
    log.entries.retain_mut(|entry| {
        let is_next = Some(entry.index) > index;
        (index, now) = (index.max(Some(entry.index)), now.max(entry.at_ms));
        entry.at_ms = now;
        is_next
    });
}

/// The names of the variants and types in the commands and replies of a log.
fn variants(log: &PinnedLog) -> BTreeSet<String> {
    let mut state = state::State::current();
    let mut names = BTreeSet::new();
    for entry in &log.entries {
        let command: Command = codec::decode(&entry.command).unwrap();
        let stamp = state::Stamp { index: entry.index, now: entry.at_ms };
        let reply: Reply = state.apply(stamp, command.clone()).0;
        let text = format!("{command:?} {reply:?}").replace("\\\\", "").replace("\\\"", "");
        let outside_quotes = text.split('"').step_by(2);
        let words = outside_quotes.flat_map(|part| part.split(|c: char| !c.is_alphanumeric()));
        names.extend(words.filter(|word| word.starts_with(char::is_uppercase)).map(String::from));
    }
    names
}

fn add_results(log: &mut PinnedLog) {
    let mut player = Player::new();
    let count = log.entries.len();
    for (n, entry) in (1..).zip(&mut log.entries) {
        player.apply(std::slice::from_ref(entry));
        let names: &[&str] = if n == count || n == count / 2 {
            &["reply", "chain", "digest", "snapshot", "verify"]
        } else if n % DIGEST_EVERY == 0 {
            &["reply", "chain", "digest"]
        } else {
            &["reply"]
        };
        entry.results = names.iter().map(|name| ((*name).into(), player.result(name))).collect();
    }
}

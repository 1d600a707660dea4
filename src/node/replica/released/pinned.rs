//! Logs with the results that a release gave for them, and their text form.
//!
//! A line `log NAME` begins a log. Each further line is an entry: its index, its time, the command in hexadecimal, and
//! the results as `name=hash`. The form does not depend on the codec, because the codec is under test.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use cluster::{CommittedCommand, StateMachine, codec};
use sealed::Call;
use sha2::{Digest, Sha256};
use state::Command;
use tempfile::{TempDir, tempdir};

use crate::metrics::NodeMetrics;
use crate::replica::history::Hash;
use crate::replica::switch::writer_of;
use crate::replica::{Records, Replica, audit, digest};

/// Short hashes of what a replica gave, by the name of the result.
pub(super) type Results = BTreeMap<String, String>;

pub(super) struct PinnedLog {
    /// The test or the run of the simulator that made the commands.
    pub(super) name: String,
    pub(super) entries: Vec<PinnedEntry>,
}

#[derive(Clone)]
pub(super) struct PinnedEntry {
    pub(super) index: u64,
    pub(super) at_ms: u64,
    pub(super) command: Vec<u8>,
    pub(super) results: Results,
}

pub(super) fn parse(text: &str) -> Vec<PinnedLog> {
    let mut logs: Vec<PinnedLog> = Vec::new();
    for line in text.lines() {
        match line.strip_prefix("log ") {
            Some(name) => logs.push(PinnedLog { name: name.into(), entries: Vec::new() }),
            None => logs.last_mut().unwrap().entries.push(PinnedEntry::parse(line)),
        }
    }
    logs
}

impl PinnedEntry {
    fn committed(&self) -> CommittedCommand<'_> {
        CommittedCommand { index: self.index, at_ms: self.at_ms, command: &self.command }
    }

    fn parse(line: &str) -> Self {
        let mut words = line.split(' ');
        let [index, at_ms, command] = [(); 3].map(|()| words.next().unwrap());
        let byte = |at| u8::from_str_radix(&command[at..at + 2], 16).unwrap();
        let results = words.map(|word| word.split_once('=').unwrap());
        Self {
            index: index.parse().unwrap(),
            at_ms: at_ms.parse().unwrap(),
            command: (0..command.len()).step_by(2).map(byte).collect(),
            results: results.map(|(name, hash)| (name.into(), hash.into())).collect(),
        }
    }
}

impl fmt::Display for PinnedLog {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(to, "log {}", self.name)?;
        for PinnedEntry { index, at_ms, command, results } in &self.entries {
            write!(to, "{index} {at_ms} {}", hex::encode(command))?;
            for (name, hash) in results {
                write!(to, " {name}={hash}")?;
            }
            writeln!(to)?;
        }
        Ok(())
    }
}

/// The first 48 bits of a hash. They are enough to notice a change, and whole hashes would fill megabytes.
fn short(hash: &[u8]) -> String {
    hex::encode(&hash[..6])
}

/// A replica in a temporary directory.
pub(super) struct Player {
    pub(super) replica: Replica,
    /// The reply to the last entry of this release.
    reply: Vec<u8>,
    _dir: TempDir,
}

impl Player {
    pub(super) fn new() -> Self {
        let dir = tempdir().unwrap();
        let replica = Replica::open(dir.path(), Arc::new(NodeMetrics::new())).unwrap();
        Self { replica, reply: Vec::new(), _dir: dir }
    }

    /// Applies a batch, as a node does.
    pub(super) fn apply(&mut self, entries: &[PinnedEntry]) {
        let entries: Vec<_> = entries.iter().map(PinnedEntry::committed).collect();
        self.reply = self.replica.apply(&entries).unwrap().pop().unwrap();
    }

    /// Replays one old entry without the outline that ends a batch, which takes longer than most entries.
    pub(super) fn replay(&mut self, entry: &PinnedEntry) {
        let (mut steps, mut records) = (Vec::new(), Records::default());
        let (release, old) =
            (writer_of(&entry.command).unwrap(), self.replica.old.as_mut().unwrap());
        old.get_mut().apply(release, &entry.committed(), &mut steps).unwrap();
        self.replica.keep(steps.remove(0), &mut records);
        records.write(&self.replica.history()).unwrap();
    }

    /// The snapshot that the replica writes to its own disk.
    pub(super) fn snapshot(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.replica.snapshot().write(&mut bytes).unwrap();
        bytes
    }

    /// The snapshot that the replica sends to a peer or writes to a backup. It includes the history.
    pub(super) fn export(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.replica.transfer().export(&mut self.snapshot().as_slice(), &mut bytes).unwrap();
        bytes
    }

    /// Applies a command of this release, as a new leader's first one.
    pub(super) fn switch(&mut self, at_ms: u64) {
        let index = self.replica.index() + 2;
        let command = codec::encode(&Command::Tick);
        self.apply(&[PinnedEntry { index, at_ms, command, results: Results::new() }]);
        assert!(!self.replica.awaits_switch() && !self.replica.is_replaying());
        assert_eq!(audit::audit(&self.replica.freeze(), &self.replica.history()).error, None);
    }

    /// Calls the module that has replayed the last entry; `None` if this release has applied it.
    fn ask(&self, call: Call, input: &[u8]) -> Option<Vec<u8>> {
        Some(self.replica.old.as_ref()?.lock().replayer().unwrap().ask(call, input).unwrap())
    }

    pub(super) fn digest(&self) -> Vec<u8> {
        let own = || self.replica.freeze().digest(&self.replica.digester()).to_vec();
        self.ask(Call::Digest, &self.replica.chain).unwrap_or_else(own)
    }

    /// Computes one result for the present state.
    pub(super) fn result(&self, name: &str) -> String {
        match name {
            "reply" => {
                short(&Sha256::digest(self.ask(Call::Reply, &[]).unwrap_or(self.reply.clone())))
            }
            "chain" => short(&self.replica.chain),
            "digest" => short(&self.digest()),
            "snapshot" => {
                // The header has one layout in all formats, and was pinned under format 2.
                let hash = Sha256::new().chain_update([2]).chain_update(&self.snapshot()[1..]);
                short(&hash.finalize())
            }
            // `cluster verify` compares these values between nodes.
            "verify" => {
                let parts: BTreeMap<String, Hash> = match self.ask(Call::Parts, &[]) {
                    Some(bytes) => codec::decode(&bytes).unwrap(),
                    None => digest::of_parts(self.replica.state().data()),
                };
                let chain = self.replica.history().follow_chain(self.replica.index());
                chain.ends_with(&self.replica.chain).unwrap();
                let mut sum = Sha256::new().chain_update(chain.movements.to_le_bytes());
                for (part, digest) in &parts {
                    sum.update(part);
                    sum.update(digest);
                }
                short(&sum.finalize())
            }
            _ => panic!("no result is called {name}"),
        }
    }
}

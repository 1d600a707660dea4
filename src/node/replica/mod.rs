//! This node's replica of the committed log: the state in memory, and its history on disk.
//!
//! The replica connects the crates. `cluster` passes the commands in order, and `state` decides what they mean. The
//! effects are written to the [`History`] and counted in the metrics.
//!
//! `replay` and `switch` are for the data of earlier releases.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use cluster::durable::{self, WriteBatch, sync_dir};
use cluster::{
    Afterwards, CommittedCommand, Halt, Snapshot, SnapshotTransfer, StateMachine, Swap, codec,
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use state::channel::connections::Sealed;
use state::{Command, Data, Effects, Stamp, State};
use tokio::sync::{Notify, watch};

use crate::metrics::NodeMetrics;
use command::LoggedCommand;
use digest::Digester;
use history::{Arrivals, Hash, History};
use replay::{OldState, Step};
use switch::Replayed;

pub mod audit;
pub mod cluster_view;
pub mod command;
pub mod digest;
pub mod history;
pub mod lull;
pub(crate) mod repair;
pub mod replay;
mod saved;
mod switch;
mod trail;

/// Prefixes of the directories of histories, and of those that are about to be removed.
const HISTORY: &str = "history.";
const GONE: &str = "gone.";

thread_local! {
    static APPLYING: Cell<Option<u64>> = const { Cell::new(None) };
}

/// The index of the log entry that this thread is applying, for the report of a panic.
#[must_use]
pub fn entry_in_progress() -> Option<u64> {
    APPLYING.get()
}

/// The settings that the cluster keeps.
pub type SealedSettingsByName = Arc<BTreeMap<String, Sealed>>;

/// The replica, shared by the parts of a node.
pub type Shared = Arc<RwLock<Replica>>;

/// Locks a replica for reading. This is the standard library's lock, because its poisoning halts Raft after a panic in
/// the middle of a batch. Readers go on until the node has stopped.
pub fn read(replica: &Shared) -> RwLockReadGuard<'_, Replica> {
    replica.read().unwrap_or_else(PoisonError::into_inner)
}

/// State and history of one node.
pub struct Replica {
    /// The current state. Before the switch, it is the last export of `old`.
    state: State,
    /// The state until the log has the first entry of this release.
    old: Option<Mutex<OldState>>,
    /// The result of `prepare`, until `apply` takes it.
    prepared: Mutex<Option<Replayed>>,
    /// The small part of `old`, while `state` is behind it.
    outline: Option<Box<Data>>,
    is_replaying: Arc<AtomicBool>,
    /// The hash of the newest movement.
    chain: Hash,
    /// Log index of the last command.
    index: u64,
    switch_index: Option<u64>,
    /// How often the state was replaced by a snapshot, or the history by a repair.
    restores: u64,
    shelf: Arc<HistoryFolders>,
    digester: Arc<Mutex<Digester>>,
    metrics: Arc<NodeMetrics>,
    changed: watch::Sender<u64>,
    /// Notified when the lock is free again after `apply`.
    unlocked: Arc<Notify>,
    known_channels: watch::Sender<KnownChannels>,
    settings: watch::Sender<SealedSettingsByName>,
    checkpoint: watch::Sender<Option<Arc<Frozen>>>,
}

/// The channels; `None` before this node knows any cluster.
pub type KnownChannels = Option<Arc<Channels>>;

/// The names of all channels, and of those that were removed.
#[derive(Debug)]
pub struct Channels {
    pub(crate) there: BTreeSet<String>,
    pub(crate) removed: BTreeSet<String>,
}

/// The directories of histories, one for each generation. The newest snapshot names the valid one.
struct HistoryFolders {
    dir: PathBuf,
    current: Mutex<(u64, History)>,
    /// True if the first generation was not on the disk when the replica was opened.
    is_first_new: bool,
}

/// The first part of a snapshot, before the state.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct StateHeader {
    generation: u64,
    chain: Hash,
    index: u64,
}

/// A state that no longer changes. Freezing takes no time.
#[derive(Clone)]
pub struct Frozen {
    /// The committed data.
    pub data: Data,
    /// The hash of the newest movement.
    pub chain: Hash,
    /// Log index of the last command.
    pub index: u64,
    /// How often the state had been replaced by a snapshot.
    pub restores: u64,
}

impl Frozen {
    /// The digest of this state.
    #[must_use]
    pub fn digest(&self, digester: &Mutex<Digester>) -> Hash {
        let mut digester = digester.lock();
        digester.digest(&self.data, &self.chain, self.restores)
    }
}

impl Replica {
    /// Creates an empty replica that keeps its history below `dir`. `cluster` restores it from a snapshot and the log.
    pub fn open(dir: &Path, metrics: Arc<NodeMetrics>) -> Result<Self, history::HistoryError> {
        let is_first_new = !generation_dir(dir, 1).exists();
        let history = History::open(&generation_dir(dir, 1))?;
        let shelf = HistoryFolders {
            dir: dir.to_path_buf(),
            current: Mutex::new((1, history)),
            is_first_new,
        };
        if let Err(error) = shelf.remove_gone() {
            tracing::warn!(%error, "an old history cannot be removed");
        }
        Ok(Self {
            state: State::current(),
            old: Some(Mutex::new(OldState::empty(dir))),
            prepared: Mutex::new(None),
            outline: None,
            is_replaying: Arc::default(),
            chain: Hash::default(),
            index: 0,
            switch_index: None,
            restores: 0,
            shelf: Arc::new(shelf),
            digester: Arc::default(),
            metrics,
            changed: watch::Sender::new(0),
            unlocked: Arc::default(),
            known_channels: watch::Sender::new(None),
            settings: watch::Sender::new(Arc::default()),
            checkpoint: watch::Sender::new(None),
        })
    }

    /// The state as this node knows it.
    #[must_use]
    pub const fn state(&self) -> &State {
        &self.state
    }

    /// Log index of the last command.
    #[must_use]
    pub const fn index(&self) -> u64 {
        self.index
    }

    /// Changes whenever something was applied.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    /// The channels, which can be read without waiting for the lock.
    #[must_use]
    pub fn known_channels(&self) -> watch::Receiver<KnownChannels> {
        self.known_channels.subscribe()
    }

    /// The cluster's settings, which can be read without waiting for the lock.
    #[must_use]
    pub fn settings(&self) -> watch::Receiver<SealedSettingsByName> {
        self.settings.subscribe()
    }

    /// The state at the newest checkpoint that this process has applied, until it is taken.
    #[must_use]
    pub fn checkpoint(&self) -> watch::Receiver<Option<Arc<Frozen>>> {
        self.checkpoint.subscribe()
    }

    /// Takes the state of the newest checkpoint, and wakes no watcher. If it stayed, later writes would make it a second copy of all data.
    fn take_checkpoint(&self) -> Option<Arc<Frozen>> {
        let mut taken = None;
        self.checkpoint.send_if_modified(|frozen| {
            taken = frozen.take();
            false
        });
        taken
    }

    /// The history that belongs to this state.
    #[must_use]
    pub fn history(&self) -> History {
        self.shelf.current().1
    }

    /// Freezes the current state. This only copies pointers.
    #[must_use]
    pub fn freeze(&self) -> Frozen {
        let data = self.state().data().clone();
        Frozen { data, chain: self.chain, index: self.index, restores: self.restores }
    }

    /// Computes the digests of frozen states.
    #[must_use]
    pub fn digester(&self) -> Arc<Mutex<Digester>> {
        Arc::clone(&self.digester)
    }

    /// Notifies tasks that wait for a change, and publishes the channels for readers that must not wait for the lock.
    fn announce(&self) {
        self.metrics.applied_index.set(self.index);
        self.metrics.evicted_keys.set(self.state.data().seen.evicted());
        self.metrics.evicted_movements.set(self.state.data().recorded_movements.evicted());
        let data = self.outline();
        self.publish_channels(data);
        if **self.settings.borrow() != data.settings {
            self.settings.send_replace(Arc::new(data.settings.clone()));
        }
        self.changed.send_replace(self.index);
    }

    fn publish_channels(&self, data: &Data) {
        let (names, removed) = (data.channels.keys(), &data.removed_channels);
        let is_known = self.known_channels.borrow().as_ref().is_some_and(|channels| {
            channels.there.iter().eq(names.clone()) && channels.removed == *removed
        });
        if data.seeded && !is_known {
            let channels = Channels { there: names.cloned().collect(), removed: removed.clone() };
            self.known_channels.send_replace(Some(Arc::new(channels)));
        }
    }

    fn keep(&mut self, step: Step, records: &mut Records) {
        self.metrics.applied(&step.effects, step.now);
        self.index = step.index;
        records.add(&self.history(), &mut self.chain, step);
    }
}

/// The changes that a batch of entries makes to the history.
#[derive(Default)]
struct Records {
    batch: WriteBatch,
    dropped: Vec<(u64, u32)>,
}

impl Records {
    fn add(&mut self, history: &History, chain: &mut Hash, Step { index, now, effects }: Step) {
        let Effects { bodies, movements, arrived, durable_ms, confirmed, dropped, .. } = effects;
        history.put_bodies(index, bodies);
        history::put_arrivals(&mut self.batch, index, &Arrivals { durable_ms, received: arrived });
        history::put_confirmations(&mut self.batch, index, now, confirmed);
        history::put_movements(&mut self.batch, chain, index, movements);
        self.dropped.extend(dropped);
    }

    fn write(self, history: &History) -> Result<(), history::HistoryError> {
        history.write(self.batch).and_then(|()| history.drop_bodies(self.dropped))
    }
}

fn unreadable(entry: &CommittedCommand<'_>, error: &codec::CodecError) -> Halt {
    Halt(format!("log entry {} cannot be read by this release: {error}", entry.index))
}

/// Drops a value on another thread, because freeing millions of entries takes a while.
fn drop_aside<T: Send + 'static>(old: T) {
    std::thread::spawn(move || drop(old));
}

impl StateMachine for Replica {
    fn is_slow(&self, command: &[u8]) -> bool {
        self.old.is_some() && (self.is_replaying() || switch::writer_of(command).is_some())
    }

    fn prepare(&self, entries: &[CommittedCommand<'_>]) -> Result<(), Halt> {
        if let (Some(old), prepared @ None) = (&self.old, &mut *self.prepared.lock()) {
            *prepared = Some(self.replay(&mut old.lock(), entries)?);
        }
        Ok(())
    }

    fn apply(&mut self, entries: &[CommittedCommand<'_>]) -> Result<Vec<Vec<u8>>, Halt> {
        self.prepare(entries)?;
        let mut records = Records::default();
        let mut replies = Vec::with_capacity(entries.len());
        if let Some(mut replayed) = self.prepared.get_mut().take() {
            replies.resize(replayed.count, Vec::new());
            for step in std::mem::take(&mut replayed.steps) {
                self.keep(step, &mut records);
            }
            self.show(replayed, entries.get(replies.len()));
        }
        let mut checkpoint = None;
        let (has_trail, mut confirmed) = (trail::is_enabled(), Vec::new());
        for entry in entries.iter().skip(replies.len()) {
            APPLYING.set(Some(entry.index));
            if switch::writer_of(entry.command).is_some() {
                let index = entry.index;
                return Err(Halt(format!(
                    "log entry {index} is of an earlier release, and those before it are not"
                )));
            }
            let command = LoggedCommand::read(entry.command).map_err(|e| unreadable(entry, &e))?;
            if let LoggedCommand::Segment(segment) = &command {
                self.metrics.webhook_delays.committed(&segment.deliveries);
            }
            let stamp = Stamp { index: entry.index, now: entry.at_ms };
            let is_checkpoint = matches!(command, LoggedCommand::Other(Command::Checkpoint));
            let (reply, effects) = command.apply(&mut self.state, stamp);
            crate::planted::spoil_entry(&effects.movements);
            replies.push(codec::encode(&reply));
            if has_trail {
                trail::applied(entry.index, &effects);
                confirmed.extend(effects.confirmed.iter().cloned());
            }
            self.keep(
                Step { index: entry.index, now: self.state.data().now, effects },
                &mut records,
            );
            if is_checkpoint {
                checkpoint = Some(Arc::new(self.freeze()));
            }
        }
        APPLYING.set(None);
        let history = self.history();
        records.write(&history).map_err(|error| Halt(error.to_string()))?;
        trail::shown(self.state.data(), &history, &confirmed);
        self.announce();
        // The history of the checkpoint was written above.
        if checkpoint.is_some() {
            self.checkpoint.send_replace(checkpoint);
        }
        Ok(replies)
    }

    fn afterwards(&self) -> Option<Afterwards> {
        let (history, unlocked) = (self.history(), Arc::clone(&self.unlocked));
        Some(Box::new(move || {
            unlocked.notify_waiters();
            history.catch_up().map_err(|error| Halt(error.to_string()))
        }))
    }

    fn snapshot(&self) -> Box<dyn Snapshot> {
        let (generation, history) = self.shelf.current();
        let header = StateHeader { generation, chain: self.chain, index: self.index };
        let old = self.old.as_ref().map(Mutex::lock).filter(|old| !old.is_empty());
        let data = match old {
            Some(mut old) => SavedState::Old(old.save()),
            None => SavedState::Current(Box::new(self.state.data().clone())),
        };
        Box::new(Local { header, history, data, shelf: Arc::clone(&self.shelf) })
    }

    fn restore(&self, local: &mut dyn Read) -> Result<Swap<Self>, Halt> {
        let StateHeader { generation, chain, index } =
            codec::decode_from(local).map_err(|error| saved::unreadable(&error))?;
        let (mut old, data) = self.shelf.read_state(local)?;
        if index == 0 && old.is_none() && !data.seeded {
            // No command says yet which release began the log.
            old = Some(OldState::empty(&self.shelf.dir));
        }
        let state = saved::derive(data);
        let is_gone = !generation_dir(&self.shelf.dir, generation).exists()
            || (generation == 1 && self.shelf.is_first_new && index > self.index);
        let history = self.shelf.take(generation).map_err(|error| Halt(error.to_string()))?;
        if is_gone {
            history.record_damage("its directory is missing");
        }
        history.check_end(index, &chain);
        Ok(Box::new(move |replica: &mut Self| {
            replica.is_replaying.store(old.as_ref().is_some_and(|old| !old.is_ready()), Relaxed);
            let old = std::mem::replace(&mut replica.old, old.map(Mutex::new));
            let old = (old, std::mem::replace(&mut replica.state, state), replica.outline.take());
            (replica.chain, replica.index) = (chain, index);
            replica.restores += 1;
            replica.shelf.switch(generation, history);
            replica.announce();
            drop_aside(old);
        }))
    }

    fn transfer(&self) -> Arc<dyn SnapshotTransfer> {
        self.shelf.clone()
    }
}

/// A snapshot to be written. It is small, because the history has a store of its own.
struct Local {
    header: StateHeader,
    history: History,
    data: SavedState,
    shelf: Arc<HistoryFolders>,
}

enum SavedState {
    /// A file with the state in the format of its release.
    Old(Result<File, Halt>),
    Current(Box<Data>),
}

impl Snapshot for Local {
    fn write(self: Box<Self>, to: &mut dyn Write) -> Result<(), Halt> {
        // Sync the history first. The log is purged behind a snapshot, so a replay could not write the history again.
        let durable = self.history.make_durable();
        // If a newer snapshot was installed in the meantime, this one is not used, and its history may be gone.
        // A damaged one is replaced, and stays marked until then.
        if self.shelf.current().0 == self.header.generation && self.history.damage().is_none() {
            durable.map_err(|error| Halt(error.to_string()))?;
        }
        let header = codec::encode_into(&self.header, to);
        let written = match self.data {
            SavedState::Old(file) => {
                let mut file = file?;
                header.and_then(|()| Ok(std::io::copy(&mut file, to).map(drop)?))
            }
            SavedState::Current(data) => header.and_then(|()| saved::write(&data, to)),
        };
        written.map_err(|error| Halt(format!("cannot write the snapshot: {error}")))
    }
}

impl HistoryFolders {
    fn current(&self) -> (u64, History) {
        self.current.lock().clone()
    }

    /// Reads the state in a snapshot. One of an earlier release is returned in both forms.
    fn read_state(&self, from: &mut dyn Read) -> Result<(Option<OldState>, Data), Halt> {
        let (format, mut from) = saved::peek_format(from)?;
        if format == codec::FORMAT {
            return Ok((None, saved::read(&mut from, Data::add)?.0));
        }
        OldState::read(&self.dir, format, &mut from).map(|(old, data)| (Some(old), data))
    }

    /// Opens a generation, unless it is the one in use.
    fn take(&self, generation: u64) -> Result<History, history::HistoryError> {
        let (current, history) = self.current();
        if current == generation {
            return Ok(history);
        }
        History::open(&generation_dir(&self.dir, generation))
    }

    /// Makes a generation the valid one, and removes all others.
    fn switch(&self, generation: u64, history: History) {
        *self.current.lock() = (generation, history);
        if let Err(error) = self.remove_all_but(generation) {
            // The next start tries again.
            tracing::warn!(%error, "an old history cannot be removed");
        }
    }

    /// Stores the history of a snapshot as the next generation, and returns it with the header that names it. The state follows.
    /// A history with a hole is marked as damaged.
    fn import_history(
        &self,
        from: &mut dyn Read,
    ) -> Result<(History, StateHeader), history::HistoryError> {
        let header: StateHeader = codec::decode_from(from)?;
        // Remove what a failed import left behind. There is only one import at a time.
        let (current, _) = self.current();
        self.remove_all_but(current)?;
        let generation = current + 1;
        let history = History::open(&generation_dir(&self.dir, generation))?;
        history.record_chain(&history.import(from)?, &header.chain);
        Ok((history, StateHeader { generation, ..header }))
    }

    fn remove_all_but(&self, generation: u64) -> Result<(), std::io::Error> {
        self.remove_gone()?;
        for other in self.numbers(HISTORY)?.into_iter().filter(|other| *other != generation) {
            // Rename first: a partly removed history under its own name would keep the node from starting.
            std::fs::rename(
                generation_dir(&self.dir, other),
                self.dir.join(format!("{GONE}{other}")),
            )?;
        }
        sync_dir(&self.dir)?;
        self.remove_gone()
    }

    fn remove_gone(&self) -> Result<(), std::io::Error> {
        let mut gone = self.numbers(GONE)?.into_iter();
        gone.try_for_each(|number| {
            std::fs::remove_dir_all(self.dir.join(format!("{GONE}{number}")))
        })
    }

    /// The numbers of the directories with this prefix.
    fn numbers(&self, prefix: &str) -> Result<Vec<u64>, std::io::Error> {
        let mut found = Vec::new();
        for entry in std::fs::read_dir(&self.dir)? {
            let name = entry?.file_name();
            let number = name.to_string_lossy().strip_prefix(prefix).map(str::parse::<u64>);
            found.extend(number.and_then(Result::ok));
        }
        Ok(found)
    }
}

impl SnapshotTransfer for HistoryFolders {
    fn export(&self, local: &mut dyn Read, to: &mut dyn Write) -> Result<(), Halt> {
        let export =
            |local: &mut dyn Read, to: &mut dyn Write| -> Result<(), history::HistoryError> {
                let header: StateHeader = codec::decode_from(local)?;
                codec::encode_into(&header, to)?;
                let (_, history) = self.current();
                history.record_chain(&history.export(header.index, to)?, &header.chain);
                history.check_complete()?;
                std::io::copy(local, to)?;
                Ok(())
            };
        export(local, to).map_err(|error| Halt(format!("cannot send a snapshot: {error}")))
    }

    fn check_complete(&self) -> Result<(), Halt> {
        self.current().1.check_complete().map_err(|error| Halt(error.to_string()))
    }

    fn export_beside(&self, through: u64, to: &mut dyn Write) -> Result<(), Halt> {
        let (generation, history) = self.current();
        let stored = history.make_durable().inspect_err(|error| {
            if self.current().0 == generation && history.damage().is_none() {
                durable::halt("the history cannot be written", error);
            }
        });
        let sent = stored.and_then(|()| history.export(through, to));
        sent.map(drop).map_err(|error| Halt(error.to_string()))
    }

    fn import(&self, from: &mut dyn Read, local: &mut dyn Write) -> Result<(), Halt> {
        let (history, header) = self.import_history(from).map_err(not_taken_in)?;
        history.check_complete().map_err(not_taken_in)?;
        codec::encode_into(&header, local).map_err(not_taken_in)?;
        std::io::copy(from, local).map(drop).map_err(not_taken_in)
    }

    fn found(&self, from: &mut dyn Read, local: &mut dyn Write, plan: &[u8]) -> Result<(), Halt> {
        let plan = codec::decode(plan).map_err(not_taken_in)?;
        // A backup with a hole may be the only one. The node then reports the damage.
        let (history, mut header) = self.import_history(from).map_err(not_taken_in)?;
        let (old, mut data) = self.read_state(from)?;
        if let Some(mut old) = old {
            // The new log begins at a later index.
            if let Some(step) = old.migrate(header.index + 1)? {
                let mut records = Records::default();
                header.index = step.index;
                records.add(&history, &mut header.chain, step);
                records
                    .write(&history)
                    .and_then(|()| history.make_durable())
                    .map_err(not_taken_in)?;
            }
            data = old.changed_data()?.unwrap_or(data);
        }
        data.restore(&plan);
        codec::encode_into(&header, local)
            .and_then(|()| saved::write(&data, local))
            .map_err(not_taken_in)
    }
}

/// Decodes a snapshot in transfer form, and checks its chain. It holds only a few records at a time, so the returned state lacks
/// its large maps. The state of release 0.1 is not returned.
pub(crate) fn scan(from: &mut dyn Read) -> Result<Option<Box<Data>>, Halt> {
    let header: StateHeader =
        codec::decode_from(from).map_err(|error| saved::unreadable(&error))?;
    let checked = history::scan(from).and_then(|chain| chain.ends_with(&header.chain));
    checked.map_err(|error| Halt(error.to_string()))?;
    let (format, mut from) = saved::peek_format(from)?;
    if format == codec::FIRST_FORMAT {
        return replay::check_first_format(&mut from).map(|()| None);
    }
    Ok(Some(Box::new(saved::read(&mut from, |_, _| ())?.0)))
}

fn not_taken_in(error: impl std::fmt::Display) -> Halt {
    Halt(format!("cannot take a snapshot in: {error}"))
}

fn generation_dir(dir: &Path, generation: u64) -> PathBuf {
    dir.join(format!("{HISTORY}{generation}"))
}

#[cfg(test)]
mod released;
#[cfg(test)]
mod tests;

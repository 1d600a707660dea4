//! A simulated node's replica: the product's state and chain of movements, without a disk.

use std::sync::{Arc, OnceLock};

use cluster::codec;
use state::{Data, Effects, Reply, Stamp, State};

use node::replica::command::LoggedCommand;
use node::replica::digest::Digester;
use node::replica::history::{self, Hash};

/// One committed command, and its result where it was first applied.
#[derive(Clone, Debug)]
pub(crate) struct SimEntry {
    pub(crate) index: u64,
    pub(crate) at_ms: u64,
    pub(crate) command: Arc<[u8]>,
    /// True time of its commit.
    pub(crate) agreed: u64,
    pub(crate) reply: Arc<[u8]>,
    /// The chain of movements after it.
    pub(crate) chain: Hash,
}

/// A written state.
#[derive(Clone, Debug)]
pub(crate) struct SimSnapshot {
    pub(crate) index: u64,
    pub(crate) chain: Hash,
    pub(crate) bytes: Arc<[u8]>,
    /// Its content, once a node has read it. Another reading would give the same.
    read: Arc<OnceLock<(State, Digester)>>,
}

pub(crate) struct SimReplica {
    pub(crate) state: State,
    pub(crate) chain: Hash,
    pub(crate) index: u64,
    digester: Digester,
    restores: u64,
}

impl Default for SimReplica {
    fn default() -> Self {
        let (state, digester) = (State::current(), Digester::default());
        Self { state, chain: Hash::default(), index: 0, digester, restores: 0 }
    }
}

impl SimReplica {
    pub(crate) fn apply(&mut self, stamp: Stamp, command: LoggedCommand<'_>) -> (Reply, Effects) {
        let (reply, effects) = command.apply(&mut self.state, stamp);
        for movement in &effects.movements {
            self.chain = history::link(&self.chain, movement);
        }
        self.index = stamp.index;
        (reply, effects)
    }

    /// Applies an entry that was applied elsewhere before. The error says how the result differs.
    pub(crate) fn follow(&mut self, entry: &SimEntry) -> Result<(), String> {
        let command = LoggedCommand::read(&entry.command).map_err(|error| error.to_string())?;
        let (reply, _) = self.apply(Stamp { index: entry.index, now: entry.at_ms }, command);
        if codec::encode(&reply) != *entry.reply {
            return Err(format!("entry {} was answered {reply:?}", entry.index));
        }
        if self.chain != entry.chain {
            return Err(format!("entry {} moved something else", entry.index));
        }
        Ok(())
    }

    pub(crate) fn digest(&mut self) -> Hash {
        self.digester.digest(self.state.data(), &self.chain, self.restores)
    }

    pub(crate) fn freeze(&self) -> SimFrozen {
        SimFrozen { data: self.state.data().clone(), index: self.index, chain: self.chain }
    }

    pub(crate) fn restore(snapshot: &SimSnapshot) -> Result<Self, String> {
        let SimSnapshot { index, chain, bytes, read } = snapshot;
        let (state, digester) = if let Some(content) = read.get() {
            content.clone()
        } else {
            let mut from = &**bytes;
            let data: Data = codec::decode_from(&mut from).map_err(|error| error.to_string())?;
            let mut digester = Digester::default();
            digester.digest(&data, chain, 0);
            read.get_or_init(|| (State::new(data), digester)).clone()
        };
        Ok(Self { state, chain: *chain, index: *index, digester, restores: 0 })
    }
}

/// A frozen state, which is written down while further commands are applied.
pub(crate) struct SimFrozen {
    data: Data,
    pub(crate) index: u64,
    pub(crate) chain: Hash,
}

impl SimFrozen {
    pub(crate) fn write(&self) -> SimSnapshot {
        let bytes = codec::encode(&self.data).into();
        SimSnapshot { index: self.index, chain: self.chain, bytes, read: Arc::default() }
    }
}

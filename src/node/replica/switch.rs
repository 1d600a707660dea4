//! A replica before the switch: its [old state](OldState) applies the entries, and readers see the last export of it.
//!
//! So readers have a whole state that is behind. A module works outside the replica's lock, and webhooks go on meanwhile.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use cluster::{CommittedCommand, Halt, codec};
use sealed::Release;
use state::{Data, State};

use super::replay::{OldState, Step};
use super::{Replica, drop_aside, saved, unreadable};

/// The work of the old state on a batch of entries.
#[derive(Default)]
pub(super) struct Replayed {
    /// The number of old entries. The next one is the switch.
    pub(super) count: usize,
    pub(super) steps: Vec<Step>,
    /// The new state for readers, at the switch and at the end of a start's replay.
    state: Option<State>,
    /// Set if readers keep an outdated state.
    outline: Option<Box<Data>>,
}

/// The sealed release that wrote a command; `None` for this release.
pub(super) fn writer_of(command: &[u8]) -> Option<&'static Release> {
    codec::format_of(command).ok().and_then(Release::of_format)
}

impl Replica {
    /// Returns true if the data is of an earlier release, and the log has no entry of this one yet.
    #[must_use]
    pub fn awaits_switch(&self) -> bool {
        self.old.is_some() && (self.index > 0 || self.is_replaying())
    }

    /// Log index of the switch, if this process has applied it.
    #[must_use]
    pub const fn switch_index(&self) -> Option<u64> {
        self.switch_index
    }

    /// Returns true while the [state](Self::state) lacks entries or migrations of an earlier release.
    #[must_use]
    pub fn is_replaying(&self) -> bool {
        self.is_replaying.load(Relaxed)
    }

    /// [`is_replaying`](Self::is_replaying), for readers that must not wait for the lock.
    #[must_use]
    pub fn replay_flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.is_replaying)
    }

    /// Data whose cluster id, trust, settings, people and channels follow each batch of a replay.
    #[must_use]
    pub fn outline(&self) -> &Data {
        self.outline.as_deref().unwrap_or(self.state.data())
    }

    /// Passes a batch to the old state. This may be slow.
    pub(super) fn replay(
        &self,
        old: &mut OldState,
        entries: &[CommittedCommand<'_>],
    ) -> Result<Replayed, Halt> {
        let (mut done, mut previous) = (Replayed::default(), self.index);
        for entry in entries {
            let Some(release) = writer_of(entry.command) else { break };
            self.is_replaying.store(true, Relaxed);
            old.apply(release, entry, &mut done.steps)?;
            (done.count, previous) = (done.count + 1, entry.index);
        }
        if let Some(switch) = entries.get(done.count) {
            codec::format_of(switch.command).map_err(|error| unreadable(switch, &error))?;
            // The leader that appended it began its term with an entry of Raft's own, so the index before it is free.
            let step = old.migrate(switch.index.saturating_sub(1))?;
            if step.as_ref().is_some_and(|step| step.index <= previous) {
                return Err(Halt(format!(
                    "log entry {} follows one of another release",
                    switch.index
                )));
            }
            done.steps.extend(step);
        } else if !entries.is_empty() {
            done.outline = Some(Box::new(old.outline()?));
            return Ok(done);
        }
        done.state = old.changed_data()?.map(saved::derive);
        Ok(done)
    }

    /// Shows readers the result of [`replay`](Self::replay), and makes the switch if the batch has it.
    pub(super) fn show(&mut self, done: Replayed, switch: Option<&CommittedCommand<'_>>) {
        self.outline = done.outline;
        if let Some(state) = done.state {
            drop_aside(std::mem::replace(&mut self.state, state));
            self.restores += 1;
        }
        if let Some(CommittedCommand { index, .. }) = switch
            && let Some(old) = self.old.take().filter(|old| !old.lock().is_empty())
        {
            drop_aside(old);
            self.switch_index = Some(*index);
            tracing::info!(index, "the data is upgraded: this release's rules apply from here on");
        }
        let is_ready = self.old.as_ref().is_none_or(|old| old.lock().is_ready());
        self.is_replaying.store(!is_ready, Relaxed);
    }
}

//! Deferred jobs: work that is too large for one command. Each tick runs one step of the first job that is due.

use super::restore::Restored;
use super::{State, Work};
use crate::{Millis, Reply};

struct Job {
    /// When its next step is due; `None` if it has no work.
    due_at: fn(&State) -> Option<Millis>,
    /// Does a bounded part of the work.
    step: fn(&mut State, &mut Work),
}

/// All jobs, by priority. Old logs replay only with this order.
const JOBS: [Job; 8] = [
    Job {
        due_at: |state| state.now_if(state.data.escrow.is_coming_back()),
        step: State::return_quotas,
    },
    Job {
        due_at: |state| state.now_if(!state.data.moving.is_empty()),
        step: State::continue_moving,
    },
    Job {
        due_at: |state| state.now_if(state.data.changes.is_undoing()),
        step: State::continue_undo,
    },
    Job { due_at: |state| state.now_if(state.data.walk.is_some()), step: State::continue_sku_walk },
    Job { due_at: |state| state.data.catalogues.sweeps_at(), step: State::continue_sweep },
    Job {
        due_at: |state| state.now_if(state.goes_on_reading().is_some()),
        step: State::continue_reading,
    },
    Job {
        due_at: |state| state.next_removal_deadline().map(|(at, _)| at),
        step: State::end_stalled_removal,
    },
    Job {
        due_at: |state| state.data.next_outdated().map(|(at, _)| at),
        step: State::outdate_location,
    },
];

impl State {
    fn now_if(&self, is_due: bool) -> Option<Millis> {
        is_due.then_some(self.data.now)
    }

    /// Applies a tick.
    pub(super) fn go_on(&mut self, work: &mut Work) -> Reply {
        let is_due = |job: &&Job| (job.due_at)(self).is_some_and(|at| at <= work.stamp.now);
        if let Some(job) = JOBS.iter().find(is_due) {
            (job.step)(self, work);
        }
        Reply::Done
    }

    /// When a [tick](crate::Command::Tick) must be proposed if no other command is: the next job or timer.
    #[must_use]
    pub fn wakes_at(&self) -> Option<Millis> {
        let data = &self.data;
        let jobs = JOBS.iter().map(|job| (job.due_at)(self));
        // Every command runs the timers that are due.
        let timers = [
            self.now_if(!data.names.ready().is_empty()),
            self.dues.wakes.first().map(|(time, ..)| time),
            self.holds.first().map(|(time, _)| *time),
            self.held_ends.first().map(|(time, _)| *time),
            data.awaits_orders().map(Restored::waits_until),
            self.next_retry().map(|(time, _)| time),
            data.catalogues.awaits_until(),
            self.opens_at(),
            self.lists.wakes_at(),
        ];
        let paused = data.channels.iter().map(|(name, channel)| {
            let waits = self.dues.due.count(name) + self.dues.flights.count(name) > 0;
            channel.goes_on_at(data.now).filter(|_| waits)
        });
        jobs.chain(timers).chain(paused).flatten().min()
    }
}

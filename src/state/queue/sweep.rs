//! Clean-up that is too much for one command, and is continued by the next ones: messages of groups that were deleted
//! or moved, keys whose limits were changed, the rest of deleted topics, and old messages.
//!
//! Until then the rest does no harm. Messages that a group holds after its offsets are void, and so are their leases.
//! The group leases nothing until they are cleaned up, because it will reach the same messages again.

use alloc::vec::Vec;

use types::limits::{SWEPT_AT_ONCE_MAX, SWEPT_PER_COMMAND_MAX, WALKED_PER_COMMAND_MAX};

use super::lane::Lane;
use super::lists::Timer;
use super::settings::LeaseLimit;
use super::topic_work::{GroupWork, TopicWork};
use super::{Group, MessageId, StartedState};

/// The work that one command may still do to clean up.
pub(super) struct Budget {
    /// Messages to drop, each of them from the disk as well.
    pub(super) drops: usize,
    /// Steps in memory.
    pub(super) steps: usize,
}

impl Budget {
    /// The budget of a command.
    pub(super) const fn full() -> Self {
        Self { drops: WALKED_PER_COMMAND_MAX, steps: SWEPT_PER_COMMAND_MAX }
    }

    /// The budget of one request in a command, so that a small clean-up is finished when the request is answered.
    const fn at_once() -> Self {
        Self { drops: SWEPT_AT_ONCE_MAX, steps: SWEPT_AT_ONCE_MAX }
    }

    pub(super) const fn is_spent(&self) -> bool {
        self.drops == 0 || self.steps == 0
    }

    const fn step(&mut self, dropped: bool) {
        self.steps = self.steps.saturating_sub(1);
        if dropped {
            self.drops = self.drops.saturating_sub(1);
        }
    }
}

impl TopicWork<'_> {
    /// Begins the clean-up after a request, and schedules the rest.
    pub(super) fn sweep_at_once(&mut self) {
        self.sweep(&mut Budget::at_once());
        self.time_walk();
    }

    fn sweep(&mut self, budget: &mut Budget) {
        let swept = self.topic.groups.values().filter(|group| group.is_swept());
        let leaving = self.topic.leaving.values();
        let numbers: Vec<u32> = swept.chain(leaving).map(|group| group.number).collect();
        for number in numbers {
            let Some(mut work) = self.take_group_by_number(number) else { continue };
            self.sweep_group(&mut work, budget);
            let gone = work.name.is_empty() && work.group.is_empty();
            self.put_group_back(work);
            if gone {
                self.topic.leaving.remove(&number);
                self.lists.forget_group(self.topic.number, number);
            }
        }
    }

    fn sweep_group(&mut self, work: &mut GroupWork, budget: &mut Budget) {
        // Begin at the end, so that parked messages are removed before the ones that they wait for.
        while !budget.is_spent()
            && let Some(id) = work.group.last_void()
        {
            let dropped = self.sweep_out(work, id);
            budget.step(dropped);
        }
        let removing = work.name.is_empty();
        while removing
            && !budget.is_spent()
            && let Some((key, until)) = work.group.closed_keys.pop_first()
        {
            let (topic, group) = (self.topic.number, work.group.number);
            self.lists.stop(until, Timer::Key { topic, group, key });
            budget.step(false);
        }
        self.review(work, budget);
    }

    /// Removes a void message from those that a group has started or given up. Returns true if the message itself was
    /// dropped with it.
    pub(super) fn sweep_out(&mut self, work: &mut GroupWork, id: MessageId) -> bool {
        let key = self.key_of(id);
        match self.take(work, id) {
            Some(held) if held.state != StartedState::Parked && !work.name.is_empty() => {
                self.unpark(work, key);
            }
            Some(_) => {}
            None => drop(self.forget(work, id)),
        }
        self.settle(id)
    }

    /// Checks keys whose limits were changed, from where the last command stopped.
    fn review(&mut self, work: &mut GroupWork, budget: &mut Budget) {
        while !budget.is_spent()
            && let Some(from) = work.group.review
        {
            let waiting = work.derived.keys.range(from..).next().map(|(key, _)| *key);
            let closed = work.group.closed_keys.range(from..).next().map(|(key, _)| *key);
            let next = waiting.into_iter().chain(closed).min();
            work.group.review = next.and_then(|key| key.checked_add(1));
            let Some(key) = next else { return };
            self.reopen(work, key);
            let moved = self.unpark(work, key) + self.hold_back(work, key);
            budget.steps = budget.steps.saturating_sub(1 + moved);
        }
    }

    /// Parks ready messages of a key that exceed its limit, the last ones first, and returns how many. If there are
    /// very many, the rest is left to a review.
    fn hold_back(&mut self, work: &mut GroupWork, key: u64) -> usize {
        let mut parked = 0;
        while let Some(of_key) = work.derived.keys.get(&key)
            && of_key.active > self.topic.settings.key_concurrency
            && let Some(id) = of_key.ready.last().copied()
        {
            if parked == SWEPT_AT_ONCE_MAX {
                work.group.recheck_from(key);
                break;
            }
            self.put_aside(work, id);
            parked += 1;
        }
        parked
    }

    /// Opens a key that is closed for longer than its rate would close it now.
    fn reopen(&mut self, work: &mut GroupWork, key: u64) {
        let interval = self.topic.settings.key_rate.map_or(0, LeaseLimit::interval_ms);
        let latest = self.stamp.now + interval;
        let Some(until) = work.group.closed_keys.get(&key).filter(|until| **until > latest) else {
            return;
        };
        let (topic, group) = (self.topic.number, work.group.number);
        self.lists.stop(*until, Timer::Key { topic, group, key });
        work.group.closed_keys.remove(&key);
    }

    /// Drops messages that were kept long enough. A group that has not reached a message in that time gives it up.
    pub(super) fn walk(&mut self, budget: &mut Budget) {
        self.sweep(budget);
        for lane in [Lane::Urgent, Lane::Normal] {
            while let Some((id, message)) = self.topic.oldest(lane)
                && message.time + self.topic.keeps(id) <= self.stamp.now
                && !budget.is_spent()
            {
                budget.step(true);
                let behind = self.topic.groups.values().filter(|g| g.at(lane) < id.position());
                for number in behind.map(|group| group.number).collect::<Vec<_>>() {
                    let Some(mut work) = self.take_group_by_number(number) else { continue };
                    self.give_up(&mut work, id, 0, "nobody came to it within the retention");
                    self.put_group_back(work);
                }
                self.pass_by(id);
            }
        }
        self.time_walk();
    }

    /// Drops a bounded part of a deleted topic. Returns true if there is more.
    pub(super) fn clear(&mut self, budget: &mut Budget) -> bool {
        self.sweep(budget);
        if !self.topic.leaving.is_empty() {
            return true;
        }
        for lane in [Lane::Urgent, Lane::Normal] {
            let of_lane = self.topic.lane(lane).messages.iter();
            let ids: Vec<u64> = of_lane.map(|(id, _)| id).take(budget.drops).collect();
            for id in ids {
                let dropped = self.drop_message(MessageId(id));
                budget.step(dropped);
            }
        }
        let delayed = self.topic.delayed.iter().map(|(number, _)| number);
        for number in delayed.take(budget.drops).collect::<Vec<_>>() {
            self.drop_delayed(number);
            budget.step(true);
        }
        self.topic.depth() > 0
    }
}

impl Group {
    /// Returns true if something is left to clean up.
    pub(super) fn is_swept(&self) -> bool {
        self.review.is_some() || self.has_void()
    }

    /// Schedules a check of this key and of all later keys.
    pub(super) fn recheck_from(&mut self, key: u64) {
        self.review = Some(self.review.map_or(key, |from| from.min(key)));
    }

    /// Returns true if a message is after the group's offset. The group may have started it or given it up before it
    /// was moved back, but that is void.
    pub(super) const fn is_void(&self, id: MessageId) -> bool {
        id.position() > self.at(id.lane())
    }

    /// Returns true if the group holds void messages.
    pub(super) fn has_void(&self) -> bool {
        self.last_void().is_some()
    }

    fn last_void(&self) -> Option<MessageId> {
        [Lane::Normal, Lane::Urgent].into_iter().find_map(|lane| {
            let from = MessageId::new(lane, self.at(lane) + 1).0;
            let to = MessageId::new(lane, u64::MAX).0;
            let held = self.held.last_within(from, to);
            held.or_else(|| self.dead.last_within(from, to)).map(MessageId)
        })
    }

    fn is_empty(&self) -> bool {
        self.held.is_empty() && self.dead.is_empty() && self.closed_keys.is_empty()
    }

    /// Makes everything in the group void, because the group was deleted.
    pub(super) fn leave(mut self) -> Self {
        (self.urgent, self.normal, self.review) = (0, 0, None);
        self
    }
}

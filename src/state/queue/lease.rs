//! Leases: which worker gets which message, and what becomes of it.

use alloc::vec::Vec;

use types::limits::{
    CLOSED_KEYS_MAX, DELAY_MAX_MS, GROUPS_MAX, HELD_MAX, LEASE_BYTES_MAX, LEASE_MAX_MS,
    LEASE_MESSAGES_MAX, LEASE_MIN_MS, NAME_LEN_MAX, SWEPT_AT_ONCE_MAX,
};
use types::{Id, Millis};

use super::lane::Lane;
use super::lists::Timer;
use super::repeat::Runs;
use super::request::{LeaseId, Leased, QueueRejection};
use super::topic_work::{GroupWork, TopicWork, may_scan};
use super::{Group, MessageId, StartedMessage, StartedState};

/// Urgent messages that are leased before a normal one, while both wait.
const URGENT_RUN: u32 = 8;

impl TopicWork<'_> {
    /// Leases messages to a worker of a group. With `once` the response must be repeatable, so it is limited to as many
    /// runs of consecutive messages as can be stored.
    pub(super) fn lease(
        &mut self,
        group: &str,
        max: u32,
        lease_ms: Millis,
        once: bool,
    ) -> Result<Vec<Leased>, QueueRejection> {
        if !(1..=LEASE_MESSAGES_MAX).contains(&max) {
            return Err(QueueRejection::Invalid(alloc::format!("max: 1 to {LEASE_MESSAGES_MAX}")));
        }
        let until = self.stamp.now + lease_time(lease_ms)?;
        if !self.topic.groups.contains_key(group) {
            self.begin(group)?;
        }
        let Some(mut work) = self.take_group(group) else { return Ok(Vec::new()) };
        let mut leased: Vec<Leased> = Vec::new();
        let mut runs = Runs::default();
        let maximum = usize::try_from(max).unwrap_or(usize::MAX);
        let (mut scans_left, mut bytes) = (maximum, 0);
        while leased.len() < maximum && self.may_lease(&work) {
            let Some(id) = self.next(&mut work, &mut scans_left) else { break };
            let attempts = work.group.held.get(id.0).map_or(0, |held| held.attempts) + 1;
            bytes += self.topic.message(id).map_or(0, |message| u64::from(message.bytes));
            let is_too_large = bytes > LEASE_BYTES_MAX && !leased.is_empty();
            if is_too_large || (once && !runs.fits(id, attempts)) {
                break;
            }
            runs.push(id, attempts);
            leased.extend(self.grant(&mut work, id, until));
        }
        self.put_group_back(work);
        self.time_walk();
        Ok(leased)
    }

    /// Creates a group that begins before all messages that are kept.
    pub(super) fn begin(&mut self, name: &str) -> Result<(), QueueRejection> {
        if !super::is_name(name) {
            return Err(QueueRejection::Invalid(super::name_rule("group")));
        }
        if self.topic.all_groups().count() >= GROUPS_MAX {
            return Err(QueueRejection::TooMany(alloc::format!("{GROUPS_MAX} groups")));
        }
        self.topic.groups_made += 1;
        let number = self.topic.groups_made;
        let (urgent, normal) = (self.topic.urgent.floor, self.topic.normal.floor);
        let group = Group { number, urgent, normal, ..Group::default() };
        self.lists.add_group(name.into(), self.topic, &group);
        self.topic.groups.insert(Id::from(name), group);
        Ok(())
    }

    fn may_lease(&self, work: &GroupWork) -> bool {
        !self.topic.paused
            && work.group.begun < self.stamp.index
            && !work.group.has_void()
            && work.group.closed_keys.len() < CLOSED_KEYS_MAX
            && work.derived.leased < self.topic.settings.concurrency
            && work.group.opens_at_us(&self.topic.settings) <= self.stamp.now * 1_000
    }

    /// The next message that is ready. Scans a bounded number of messages that are not.
    fn next(&mut self, work: &mut GroupWork, scans_left: &mut usize) -> Option<MessageId> {
        let lanes = if work.group.urgent_run >= URGENT_RUN {
            [Lane::Normal, Lane::Urgent]
        } else {
            [Lane::Urgent, Lane::Normal]
        };
        lanes.into_iter().find_map(|lane| self.next_of(work, lane, scans_left))
    }

    fn next_of(
        &mut self,
        work: &mut GroupWork,
        lane: Lane,
        scans_left: &mut usize,
    ) -> Option<MessageId> {
        loop {
            let first = MessageId::new(lane, 0);
            let last = MessageId::new(lane, u64::MAX);
            if let Some(id) = work.derived.ready.range(first..=last).next().copied() {
                if !self.is_closed(work, self.key_of(id)) {
                    return Some(id);
                }
                // The key had more ready messages than one command puts aside.
                if !may_scan(scans_left, self.scans_left) {
                    return None;
                }
                self.put_aside(work, id);
                continue;
            }
            if !work.group.may_begin() {
                return None;
            }
            let of_lane = self.topic.lane(lane);
            let at = work.group.at_mut(lane);
            let beyond = MessageId::new(lane, *at + 1);
            let Some((id, _)) = of_lane.messages.from(beyond.0).next() else {
                *at = of_lane.published;
                return None;
            };
            if !may_scan(scans_left, self.scans_left) {
                return None;
            }
            *at = MessageId(id).position();
            self.enqueue(work, MessageId(id), 0);
        }
    }

    fn grant(&mut self, work: &mut GroupWork, id: MessageId, until: Millis) -> Option<Leased> {
        let message = *self.topic.message(id)?;
        let attempts = work.group.held.get(id.0)?.attempts + 1;
        let (token, now) = (self.stamp.index, self.stamp.now);
        self.put(
            work,
            id,
            StartedMessage { attempts, state: StartedState::Leased { token, until } },
        );
        work.group.urgent_run = match id.lane() {
            Lane::Urgent => work.group.urgent_run.saturating_add(1),
            Lane::Normal => 0,
        };
        if let Some(rate) = self.topic.settings.rate {
            let spent = work.group.spent_until_us.max(now * 1_000);
            work.group.spent_until_us = spent + rate.interval_us();
        }
        if message.key != 0
            && let Some(rate) = self.topic.settings.key_rate
        {
            self.close(work, message.key, now + rate.interval_ms());
        }
        let lease = LeaseId { group: work.group.number, message: id, token };
        Some(Leased { lease, attempts, until, message })
    }

    /// Stops leasing the messages of a key until `until`. Its ready messages are parked.
    fn close(&mut self, work: &mut GroupWork, key: u64, until: Millis) {
        let timer = Timer::Key { topic: self.topic.number, group: work.group.number, key };
        if let Some(before) = work.group.closed_keys.insert(key, until) {
            self.lists.stop(before, timer);
        }
        self.lists.start(until, timer);
        // If only one message may be active, it is the one that was just leased.
        if self.topic.settings.key_concurrency > 1 {
            self.park(work, key);
        }
    }

    /// Parks the ready messages of a key. If there are very many, the rest is parked when it is reached.
    pub(super) fn park(&mut self, work: &mut GroupWork, key: u64) {
        let Some(of_key) = work.derived.keys.get(&key) else { return };
        for id in of_key.ready.iter().copied().take(SWEPT_AT_ONCE_MAX).collect::<Vec<_>>() {
            self.put_aside(work, id);
        }
    }

    pub(super) fn put_aside(&mut self, work: &mut GroupWork, id: MessageId) {
        let attempts = work.group.held.get(id.0).map_or(0, |held| held.attempts);
        self.put(work, id, StartedMessage { attempts, state: StartedState::Parked });
    }

    /// Opens a key again, because its rate allows one more lease.
    pub(super) fn open(&mut self, work: &mut GroupWork, key: u64) {
        work.group.closed_keys.remove(&key);
        self.unpark(work, key);
    }

    /// Calls `with` for each message whose lease is still valid. Returns for each lease whether it was.
    pub(super) fn with_leases(
        &mut self,
        leases: &[LeaseId],
        mut with: impl FnMut(&mut Self, &mut GroupWork, MessageId, StartedMessage),
    ) -> Vec<bool> {
        let mut done = Vec::with_capacity(leases.len());
        for lease in leases {
            let Some(mut work) = self.take_group_by_number(lease.group) else {
                done.push(false);
                continue;
            };
            let held = work.group.held.get(lease.message.0).copied();
            let held = if work.group.is_void(lease.message) { None } else { held };
            let is_it = |held: &StartedMessage| matches!(held.state, StartedState::Leased { token, .. } if token == lease.token);
            let current = held.filter(is_it);
            if let Some(held) = current {
                with(self, &mut work, lease.message, held);
            }
            done.push(current.is_some());
            self.put_group_back(work);
        }
        done
    }

    /// Finishes messages.
    pub(super) fn ack(&mut self, leases: &[LeaseId]) -> Vec<bool> {
        self.with_leases(leases, |topic_work, work, id, _| {
            topic_work.finish(work, id);
            work.group.finished += 1;
        })
    }

    /// Records failed attempts.
    pub(super) fn nack(
        &mut self,
        leases: &[LeaseId],
        delay_ms: Option<Millis>,
        reason: &str,
    ) -> Result<Vec<bool>, QueueRejection> {
        if delay_ms.is_some_and(|delay| delay > DELAY_MAX_MS) {
            let max = DELAY_MAX_MS / 1_000;
            return Err(QueueRejection::Invalid(alloc::format!("delay_s: {max} at the most")));
        }
        let end = (0..=NAME_LEN_MAX).rev().find(|end| reason.is_char_boundary(*end));
        let reason = reason.get(..end.unwrap_or(0)).unwrap_or_default();
        Ok(self.with_leases(leases, |topic_work, work, id, held| {
            let seed = id.0 ^ (u64::from(held.attempts) << 32);
            let backoff = || topic_work.topic.settings.backoff(held.attempts, seed);
            let delay = delay_ms.unwrap_or_else(backoff);
            topic_work.fail(work, id, (held.attempts, delay), reason);
        }))
    }

    pub(super) fn extend(
        &mut self,
        leases: &[LeaseId],
        lease_ms: Millis,
    ) -> Result<Vec<bool>, QueueRejection> {
        let until = self.stamp.now + lease_time(lease_ms)?;
        Ok(self.with_leases(leases, |topic_work, work, id, held| {
            let StartedState::Leased { token, .. } = held.state else { return };
            topic_work.put(
                work,
                id,
                StartedMessage { state: StartedState::Leased { token, until }, ..held },
            );
        }))
    }

    /// Ends an attempt that failed: the message is tried again after the delay, or given up.
    fn fail(
        &mut self,
        work: &mut GroupWork,
        id: MessageId,
        (attempts, delay): (u32, Millis),
        reason: &str,
    ) {
        if attempts >= self.topic.settings.attempts {
            self.give_up(work, id, attempts, reason);
        } else if delay == 0 {
            self.enqueue(work, id, attempts);
        } else {
            let state = StartedState::Retry { at: self.stamp.now + delay };
            self.put(work, id, StartedMessage { attempts, state });
        }
    }

    /// Handles the timer of a message: its lease expires, it is tried again, or it is forgotten.
    pub(super) fn wake(&mut self, work: &mut GroupWork, id: MessageId) {
        if work.group.is_void(id) {
            self.sweep_out(work, id);
            return;
        }
        match work.group.held.get(id.0).copied() {
            // The worker is gone, so another one may begin at once.
            Some(StartedMessage { attempts, state: StartedState::Leased { .. } }) => {
                self.fail(work, id, (attempts, 0), "the lease ran out");
            }
            Some(held) => self.enqueue(work, id, held.attempts),
            None => drop(self.forget(work, id)),
        }
    }
}

impl Group {
    /// Returns true if it may start further messages.
    pub(super) fn may_begin(&self) -> bool {
        self.held.len() < HELD_MAX
    }

    /// When the next lease is within the rate, in microseconds. `count` leases may come at once, and then one after
    /// each interval (the generic cell rate algorithm).
    #[must_use]
    pub fn opens_at_us(&self, settings: &super::settings::TopicSettings) -> u64 {
        let Some(rate) = settings.rate else { return 0 };
        let burst = rate.interval_us() * u64::from(rate.count.saturating_sub(1));
        self.spent_until_us.saturating_sub(burst)
    }
}

fn lease_time(lease_ms: Millis) -> Result<Millis, QueueRejection> {
    if (LEASE_MIN_MS..=LEASE_MAX_MS).contains(&lease_ms) {
        return Ok(lease_ms);
    }
    let (min, max) = (LEASE_MIN_MS / 1_000, LEASE_MAX_MS / 1_000);
    Err(QueueRejection::Invalid(alloc::format!("lease_s: {min} to {max}")))
}

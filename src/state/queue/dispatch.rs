//! Passes requests to their topics, and runs timers and clean-up.

use alloc::sync::Arc;
use alloc::vec::Vec;

use types::limits::{EXPIRED_PER_COMMAND_MAX, TOPICS_MAX};
use types::{Id, Millis, Stamp};

use super::lists::{QueueLists, Timer};
use super::request::{Leased, Publish, QueueRejection, QueueRequestKind, QueueResponse};
use super::settings::TopicSettings;
use super::sweep::Budget;
use super::topic_work::TopicWork;
use super::{BodyRef, BodyStore, Queue, Schedule, Topic};

/// All topics, while a command changes them.
pub struct QueueWork<'a> {
    pub queue: &'a mut Queue,
    /// The indexes that are derived from them.
    pub lists: &'a mut QueueLists,
    /// The store for the bodies of messages.
    pub bodies: &'a mut dyn BodyStore,
    /// The number of messages that the requests of this command may still scan together.
    pub scans_left: &'a mut usize,
    /// The log index and time of the command.
    pub stamp: Stamp,
}

impl QueueWork<'_> {
    /// Carries out one request.
    pub fn handle_request(
        &mut self,
        name: &str,
        what: QueueRequestKind,
    ) -> Result<QueueResponse, QueueRejection> {
        match what {
            QueueRequestKind::Publish(_) => self.make_topic(name, TopicSettings::default())?,
            QueueRequestKind::Put(settings) => {
                settings.check().map_err(QueueRejection::Invalid)?;
                self.make_topic(name, settings.clone())?;
                self.topic_work(name).ok_or(QueueRejection::UnknownTopic)?.change(settings);
                return Ok(QueueResponse::Count(1));
            }
            QueueRequestKind::Delete => return self.delete_topic(name),
            QueueRequestKind::Seed(settings) => return self.seed_topic(name, settings),
            _ => {}
        }
        let mut topic_work = self.topic_work(name).ok_or(QueueRejection::UnknownTopic)?;
        topic_work.handle_request(what)
    }

    /// Leases only as many messages as fit into [`GrantedLeases`](super::repeat::GrantedLeases).
    pub fn lease_repeatably(
        &mut self,
        name: &str,
        group: &str,
        max: u32,
        lease_ms: Millis,
    ) -> Result<Vec<Leased>, QueueRejection> {
        self.topic_work(name).ok_or(QueueRejection::UnknownTopic)?.lease(group, max, lease_ms, true)
    }

    /// Publishes a message that no client requested. Returns true if it was accepted: the caller then stores `body`.
    pub fn offer(&mut self, topic: &str, message: &Publish, body: BodyRef) -> bool {
        let settings = TopicSettings { drop_oldest: true, ..TopicSettings::default() };
        self.make_topic(topic, settings).is_ok()
            && self.topic_work(topic).is_some_and(|mut topic_work| topic_work.offer(message, body))
    }

    /// Creates a topic, if there is none of this name.
    fn make_topic(&mut self, name: &str, settings: TopicSettings) -> Result<(), QueueRejection> {
        let queue = &mut *self.queue;
        if queue.topics.contains_key(name) {
            return Ok(());
        }
        if !super::is_name(name) {
            return Err(QueueRejection::Invalid(super::name_rule("topic")));
        }
        if queue.topics.len() + queue.leaving.len() >= TOPICS_MAX {
            return Err(QueueRejection::TooMany(alloc::format!("{TOPICS_MAX} topics")));
        }
        queue.made += 1;
        let topic = Topic::new(queue.made, settings);
        self.lists.add_topic(name.into(), &topic);
        queue.topics.insert(Id::from(name), Arc::new(topic));
        Ok(())
    }

    /// Creates a topic that a config file names, unless that was done before.
    fn seed_topic(
        &mut self,
        name: &str,
        settings: TopicSettings,
    ) -> Result<QueueResponse, QueueRejection> {
        settings.check().map_err(QueueRejection::Invalid)?;
        if self.queue.seeded.contains(name) {
            return Ok(QueueResponse::Count(0));
        }
        if self.queue.seeded.len() >= TOPICS_MAX {
            return Err(QueueRejection::TooMany(alloc::format!("{TOPICS_MAX} topics of files")));
        }
        self.make_topic(name, settings)?;
        self.queue.seeded.insert(name.into());
        Ok(QueueResponse::Count(1))
    }

    /// Deletes a topic. Its messages are dropped a few at a time.
    fn delete_topic(&mut self, name: &str) -> Result<QueueResponse, QueueRejection> {
        let queue = &mut *self.queue;
        let mut topic = queue.topics.remove(name).ok_or(QueueRejection::UnknownTopic)?;
        self.lists.unname_topic(&topic);
        let left = Arc::make_mut(&mut topic);
        let groups = core::mem::take(&mut left.groups).into_values();
        left.leaving.extend(groups.map(|group| (group.number, group.leave())));
        let messages = topic.depth();
        queue.leaving.insert(topic.number, topic);
        Ok(QueueResponse::Count(messages))
    }

    fn topic_work(&mut self, name: &str) -> Option<TopicWork<'_>> {
        let Self { queue: Queue { topics, dedup, messages, .. }, lists, scans_left, .. } = self;
        let topic = topics.get_mut(name).map(Arc::make_mut)?;
        let (bodies, stamp) = (&mut *self.bodies, self.stamp);
        Some(TopicWork { topic, lists, dedup, messages, bodies, scans_left, stamp, leaving: false })
    }

    /// Opens a topic by its number, also a deleted one.
    fn topic_work_by_number(&mut self, number: u32) -> Option<TopicWork<'_>> {
        if !self.queue.leaving.contains_key(&number) {
            let name = self.lists.name_of(number)?;
            return self.topic_work(&name);
        }
        let Self { queue: Queue { leaving, dedup, messages, .. }, lists, scans_left, .. } = self;
        let topic = leaving.get_mut(&number).map(Arc::make_mut)?;
        let (bodies, stamp) = (&mut *self.bodies, self.stamp);
        Some(TopicWork { topic, lists, dedup, messages, bodies, scans_left, stamp, leaving: true })
    }

    /// Runs the timers and the clean-up that are due, up to a limit. The next command continues.
    pub fn wake(&mut self) {
        let now = self.stamp.now;
        self.queue.dedup.expire(now, |_| 0);
        for _ in 0..EXPIRED_PER_COMMAND_MAX {
            let Some(timer) = self.lists.due(now) else { break };
            let (Timer::Message { topic, .. }
            | Timer::Delayed { topic, .. }
            | Timer::Key { topic, .. }) = timer;
            let Some(mut topic_work) = self.topic_work_by_number(topic) else { continue };
            topic_work.wake_up(timer);
        }
        let mut budget = Budget::full();
        while !budget.is_spent()
            && let Some(number) = self.lists.due_walk(now)
        {
            let Some(mut topic_work) = self.topic_work_by_number(number) else { break };
            if !topic_work.leaving {
                topic_work.walk(&mut budget);
            } else if !topic_work.clear(&mut budget)
                && let Some(topic) = self.queue.leaving.remove(&number)
            {
                self.lists.forget_topic(&topic);
            }
        }
    }
}

impl TopicWork<'_> {
    fn handle_request(&mut self, what: QueueRequestKind) -> Result<QueueResponse, QueueRejection> {
        let done = |()| QueueResponse::Count(1);
        match what {
            QueueRequestKind::Publish(messages) => {
                self.publish(messages).map(QueueResponse::Published)
            }
            QueueRequestKind::Lease { group, max, lease_ms } => {
                self.lease(&group, max, lease_ms, false).map(QueueResponse::Leased)
            }
            QueueRequestKind::Ack(leases) => Ok(QueueResponse::Done(self.ack(&leases))),
            QueueRequestKind::Nack { leases, delay_ms, reason } => {
                self.nack(&leases, delay_ms, &reason).map(QueueResponse::Done)
            }
            QueueRequestKind::Extend { leases, lease_ms } => {
                self.extend(&leases, lease_ms).map(QueueResponse::Done)
            }
            QueueRequestKind::Begin { group, from } => self.begin_from(&group, from).map(done),
            QueueRequestKind::Disband(group) => self.disband(&group).map(done),
            QueueRequestKind::Pause(key) => self.pause(key).map(done),
            QueueRequestKind::Resume(key) => {
                self.resume(key);
                Ok(done(()))
            }
            QueueRequestKind::Redrive { group, messages } => {
                self.redrive(&group, &messages).map(QueueResponse::Count)
            }
            QueueRequestKind::Forget { group, messages } => {
                self.forget_all(&group, &messages).map(QueueResponse::Count)
            }
            QueueRequestKind::Remove(messages) => self.remove(&messages).map(QueueResponse::Count),
            QueueRequestKind::Schedule { name, cron, next, message } => {
                self.schedule(name, Schedule { cron, next, message }).map(done)
            }
            QueueRequestKind::Unschedule(name) => {
                let schedule = self.topic.schedules.remove(&name);
                schedule.map(|_| done(())).ok_or(QueueRejection::UnknownSchedule(name))
            }
            QueueRequestKind::Fire { name, at, next } => {
                self.fire(&name, (at, next)).map(QueueResponse::Published)
            }
            // These were answered before, because they do not need an existing topic.
            QueueRequestKind::Put(_) | QueueRequestKind::Delete | QueueRequestKind::Seed(_) => {
                Err(QueueRejection::UnknownTopic)
            }
        }
    }

    fn wake_up(&mut self, timer: Timer) {
        match timer {
            Timer::Message { group, message, .. } => {
                let Some(mut work) = self.take_group_by_number(group) else { return };
                self.wake(&mut work, message);
                self.put_group_back(work);
                self.time_walk();
            }
            Timer::Key { group, key, .. } => {
                let Some(mut work) = self.take_group_by_number(group) else { return };
                self.open(&mut work, key);
                self.put_group_back(work);
            }
            Timer::Delayed { number, .. } if self.leaving => self.drop_delayed(number),
            Timer::Delayed { number, .. } => self.appear(number),
        }
    }
}

impl Topic {
    fn new(number: u32, settings: TopicSettings) -> Self {
        Self {
            number,
            settings,
            paused: false,
            paused_keys: alloc::collections::BTreeSet::new(),
            urgent: super::MessageLane::default(),
            normal: super::MessageLane::default(),
            delayed: super::pages::Pages::default(),
            delays: 0,
            schedules: alloc::collections::BTreeMap::new(),
            groups: alloc::collections::BTreeMap::new(),
            leaving: alloc::collections::BTreeMap::new(),
            groups_made: 0,
            bytes: 0,
            dropped: 0,
        }
    }
}

//! Passes requests to their topics, and runs timers and clean-up.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::ask::{Publish, QueueAnswer, QueueRefusal, QueueRequest, QueueRequestKind};
use super::desk::TopicWork;
use super::lists::Timer;
use super::settings::TopicSettings;
use super::sweep::Budget;
use super::{Schedule, Topic};
use crate::command::reply::{AnsweredRequest, StoredContent};
use crate::limits::{EXPIRED_PER_COMMAND_MAX, TOPICS_MAX};
use crate::machine::answers::Of;
use crate::machine::{State, Work};
use crate::{Id, Reply};

impl State {
    /// Answers requests that were committed together, one after the other.
    pub(crate) fn ask_queue(&mut self, work: &mut Work, asks: Vec<QueueRequest>) -> Reply {
        let answers = asks.into_iter().map(|ask| {
            let QueueRequest { idempotency, topic, what } = ask;
            if let (Some(once), QueueRequestKind::Lease { group, max, lease_ms }) =
                (idempotency, &what)
            {
                return self.lease_once(work, once, &topic, (group, *max, *lease_ms));
            }
            let reply = self.once(work, Of::what(&what), idempotency, |state, work| {
                let answer =
                    state.ask_topic(work, &topic, what).unwrap_or_else(QueueAnswer::Refused);
                AnsweredRequest::Queue(answer)
            });
            match reply {
                Reply::Answered { answer: AnsweredRequest::Queue(answer), .. } => answer,
                _ => QueueAnswer::Refused(QueueRefusal::KeyReused),
            }
        });
        Reply::Queue(answers.collect())
    }

    fn ask_topic(
        &mut self,
        work: &mut Work,
        name: &str,
        what: QueueRequestKind,
    ) -> Result<QueueAnswer, QueueRefusal> {
        match what {
            QueueRequestKind::Publish(_) => self.make_topic(name, TopicSettings::default())?,
            QueueRequestKind::Put(settings) => {
                settings.check().map_err(QueueRefusal::Invalid)?;
                self.make_topic(name, settings.clone())?;
                self.desk(work, name).ok_or(QueueRefusal::UnknownTopic)?.change(settings);
                return Ok(QueueAnswer::Count(1));
            }
            QueueRequestKind::Delete => return self.delete_topic(name),
            QueueRequestKind::Seed(settings) => return self.seed_topic(name, settings),
            _ => {}
        }
        let mut desk = self.desk(work, name).ok_or(QueueRefusal::UnknownTopic)?;
        desk.ask(what)
    }

    /// Publishes a message of a delivery or of the state itself, in the same step.
    pub(crate) fn offer(
        &mut self,
        work: &mut Work,
        topic: &str,
        message: &Publish,
        kept: StoredContent,
    ) {
        let settings = TopicSettings { drop_oldest: true, ..TopicSettings::default() };
        if self.make_topic(topic, settings).is_ok()
            && let Some(mut desk) = self.desk(work, topic)
        {
            desk.offer(message, kept);
        }
    }

    /// Creates a topic, if there is none of this name.
    fn make_topic(&mut self, name: &str, settings: TopicSettings) -> Result<(), QueueRefusal> {
        let queue = &mut self.data.queue;
        if queue.topics.contains_key(name) {
            return Ok(());
        }
        if !super::is_name(name) {
            return Err(QueueRefusal::Invalid(super::name_rule("topic")));
        }
        if queue.topics.len() + queue.leaving.len() >= TOPICS_MAX {
            return Err(QueueRefusal::TooMany(alloc::format!("{TOPICS_MAX} topics")));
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
    ) -> Result<QueueAnswer, QueueRefusal> {
        settings.check().map_err(QueueRefusal::Invalid)?;
        if self.data.queue.seeded.contains(name) {
            return Ok(QueueAnswer::Count(0));
        }
        if self.data.queue.seeded.len() >= TOPICS_MAX {
            return Err(QueueRefusal::TooMany(alloc::format!("{TOPICS_MAX} topics of files")));
        }
        self.make_topic(name, settings)?;
        self.data.queue.seeded.insert(name.into());
        Ok(QueueAnswer::Count(1))
    }

    /// Deletes a topic. Its messages are dropped a few at a time.
    fn delete_topic(&mut self, name: &str) -> Result<QueueAnswer, QueueRefusal> {
        let queue = &mut self.data.queue;
        let mut topic = queue.topics.remove(name).ok_or(QueueRefusal::UnknownTopic)?;
        self.lists.unname_topic(&topic);
        let left = Arc::make_mut(&mut topic);
        let groups = core::mem::take(&mut left.groups).into_values();
        left.leaving.extend(groups.map(|group| (group.number, group.leave())));
        let messages = topic.depth();
        queue.leaving.insert(topic.number, topic);
        Ok(QueueAnswer::Count(messages))
    }

    pub(super) fn desk<'a>(&'a mut self, work: &'a mut Work, name: &str) -> Option<TopicWork<'a>> {
        let topic = self.data.queue.topics.get_mut(name).map(Arc::make_mut)?;
        let (dedup, messages) = (&mut self.data.queue.dedup, &mut self.data.queue.messages);
        let Work { effects, looks, stamp, .. } = work;
        let lists = &mut self.lists;
        Some(TopicWork {
            topic,
            lists,
            dedup,
            messages,
            effects,
            looks,
            stamp: *stamp,
            leaving: false,
        })
    }

    /// The desk of a topic by its number, also of a deleted one.
    fn desk_at<'a>(&'a mut self, work: &'a mut Work, number: u32) -> Option<TopicWork<'a>> {
        if !self.data.queue.leaving.contains_key(&number) {
            let name = self.lists.name_of(number)?;
            return self.desk(work, &name);
        }
        let queue = &mut self.data.queue;
        let topic = queue.leaving.get_mut(&number).map(Arc::make_mut)?;
        let (dedup, messages) = (&mut queue.dedup, &mut queue.messages);
        let Work { effects, looks, stamp, .. } = work;
        let lists = &mut self.lists;
        Some(TopicWork {
            topic,
            lists,
            dedup,
            messages,
            effects,
            looks,
            stamp: *stamp,
            leaving: true,
        })
    }

    /// Runs the timers and the clean-up that are due, up to a limit. The next command continues.
    pub(crate) fn wake_queue(&mut self, work: &mut Work) {
        let now = work.stamp.now;
        self.data.queue.dedup.expire(now, |_| 0);
        for _ in 0..EXPIRED_PER_COMMAND_MAX {
            let Some(timer) = self.lists.due(now) else { break };
            let (Timer::Message { topic, .. }
            | Timer::Delayed { topic, .. }
            | Timer::Key { topic, .. }) = timer;
            let Some(mut desk) = self.desk_at(work, topic) else { continue };
            desk.wake_up(timer);
        }
        let mut budget = Budget::whole();
        while !budget.is_spent()
            && let Some(number) = self.lists.due_walk(now)
        {
            let Some(mut desk) = self.desk_at(work, number) else { break };
            if !desk.leaving {
                desk.walk(&mut budget);
            } else if !desk.clear(&mut budget)
                && let Some(topic) = self.data.queue.leaving.remove(&number)
            {
                self.lists.forget_topic(&topic);
            }
        }
    }
}

impl TopicWork<'_> {
    fn ask(&mut self, what: QueueRequestKind) -> Result<QueueAnswer, QueueRefusal> {
        let done = |()| QueueAnswer::Count(1);
        match what {
            QueueRequestKind::Publish(messages) => {
                self.publish(messages).map(QueueAnswer::Published)
            }
            QueueRequestKind::Lease { group, max, lease_ms } => {
                self.lease(&group, max, lease_ms, false).map(QueueAnswer::Leased)
            }
            QueueRequestKind::Ack(leases) => Ok(QueueAnswer::Done(self.ack(&leases))),
            QueueRequestKind::Nack { leases, delay_ms, reason } => {
                self.nack(&leases, delay_ms, &reason).map(QueueAnswer::Done)
            }
            QueueRequestKind::Extend { leases, lease_ms } => {
                self.extend(&leases, lease_ms).map(QueueAnswer::Done)
            }
            QueueRequestKind::Begin { group, from } => self.begin_from(&group, from).map(done),
            QueueRequestKind::Disband(group) => self.disband(&group).map(done),
            QueueRequestKind::Pause(key) => self.pause(key).map(done),
            QueueRequestKind::Resume(key) => {
                self.resume(key);
                Ok(done(()))
            }
            QueueRequestKind::Redrive { group, messages } => {
                self.redrive(&group, &messages).map(QueueAnswer::Count)
            }
            QueueRequestKind::Forget { group, messages } => {
                self.forget_all(&group, &messages).map(QueueAnswer::Count)
            }
            QueueRequestKind::Remove(messages) => self.remove(&messages).map(QueueAnswer::Count),
            QueueRequestKind::Schedule { name, cron, next, message } => {
                self.schedule(name, Schedule { cron, next, message }).map(done)
            }
            QueueRequestKind::Unschedule(name) => {
                let known = self.topic.schedules.remove(&name);
                known.map(|_| done(())).ok_or(QueueRefusal::UnknownSchedule(name))
            }
            QueueRequestKind::Fire { name, at, next } => {
                self.fire(&name, (at, next)).map(QueueAnswer::Published)
            }
            // These were answered before, because they do not need an existing topic.
            QueueRequestKind::Put(_) | QueueRequestKind::Delete | QueueRequestKind::Seed(_) => {
                Err(QueueRefusal::UnknownTopic)
            }
        }
    }

    fn wake_up(&mut self, timer: Timer) {
        match timer {
            Timer::Message { group, message, .. } => {
                let Some(mut seat) = self.sit_at(group) else { return };
                self.wake(&mut seat, message);
                self.rise(seat);
                self.time_walk();
            }
            Timer::Key { group, key, .. } => {
                let Some(mut seat) = self.sit_at(group) else { return };
                self.open(&mut seat, key);
                self.rise(seat);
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

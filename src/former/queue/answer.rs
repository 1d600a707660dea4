//! Passes requests on to topics, and does what is due.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::ask::{AnswerV1, AskV1, PublishV1, RefusedV1, WhatV1};
use super::desk::DeskV1;
use super::lists::TimerV1;
use super::settings::SettingsV1;
use super::sweep::BudgetV1;
use super::{ScheduleV1, TopicV1};
use crate::answers::OfV1;
use crate::limits::{EXPIRED_PER_COMMAND_MAX, TOPICS_MAX};
use crate::machine::{StateV1, WorkV1};
use crate::reply::{AnsweredV1, KeptV1};
use crate::{Id, ReplyV1};

impl StateV1 {
    /// Answers requests that were committed together, one after the other.
    pub(crate) fn ask_queue(&mut self, work: &mut WorkV1, asks: Vec<AskV1>) -> ReplyV1 {
        let answers = asks.into_iter().map(|ask| {
            let AskV1 { idempotency, topic, what } = ask;
            if let (Some(once), WhatV1::Lease { group, max, lease_ms }) = (idempotency, &what) {
                return self.lease_once(work, once, &topic, (group, *max, *lease_ms));
            }
            let reply = self.once(work, OfV1::what(&what), idempotency, |state, work| {
                let answer = state.ask_topic(work, &topic, what).unwrap_or_else(AnswerV1::Refused);
                AnsweredV1::Queue(answer)
            });
            match reply {
                ReplyV1::Answered { answer: AnsweredV1::Queue(answer), .. } => answer,
                _ => AnswerV1::Refused(RefusedV1::KeyReused),
            }
        });
        ReplyV1::Queue(answers.collect())
    }

    fn ask_topic(
        &mut self,
        work: &mut WorkV1,
        name: &str,
        what: WhatV1,
    ) -> Result<AnswerV1, RefusedV1> {
        match what {
            WhatV1::Publish(_) => self.make_topic(name, SettingsV1::default())?,
            WhatV1::Put(settings) => {
                settings.check().map_err(RefusedV1::Invalid)?;
                self.make_topic(name, settings.clone())?;
                self.desk(work, name).ok_or(RefusedV1::UnknownTopic)?.change(settings);
                return Ok(AnswerV1::Count(1));
            }
            WhatV1::Delete => return self.delete_topic(name),
            WhatV1::Seed(settings) => return self.seed_topic(name, settings),
            _ => {}
        }
        let mut desk = self.desk(work, name).ok_or(RefusedV1::UnknownTopic)?;
        desk.ask(what)
    }

    /// Publishes a message of a delivery or of the state itself, in the same step.
    pub(crate) fn offer(
        &mut self,
        work: &mut WorkV1,
        topic: &str,
        message: &PublishV1,
        kept: KeptV1,
    ) {
        let settings = SettingsV1 { drop_oldest: true, ..SettingsV1::default() };
        if self.make_topic(topic, settings).is_ok()
            && let Some(mut desk) = self.desk(work, topic)
        {
            desk.offer(message, kept);
        }
    }

    /// Creates a topic, if there is none of this name.
    fn make_topic(&mut self, name: &str, settings: SettingsV1) -> Result<(), RefusedV1> {
        let queue = &mut self.data.queue;
        if queue.topics.contains_key(name) {
            return Ok(());
        }
        if !super::is_name(name) {
            return Err(RefusedV1::Invalid(super::name_rule("topic")));
        }
        if queue.topics.len() + queue.leaving.len() >= TOPICS_MAX {
            return Err(RefusedV1::TooMany(alloc::format!("{TOPICS_MAX} topics")));
        }
        queue.made += 1;
        let topic = TopicV1::new(queue.made, settings);
        self.lists.add_topic(name.into(), &topic);
        queue.topics.insert(Id::from(name), Arc::new(topic));
        Ok(())
    }

    /// Creates a topic that a config file names, unless that was done before.
    fn seed_topic(&mut self, name: &str, settings: SettingsV1) -> Result<AnswerV1, RefusedV1> {
        settings.check().map_err(RefusedV1::Invalid)?;
        if self.data.queue.seeded.contains(name) {
            return Ok(AnswerV1::Count(0));
        }
        if self.data.queue.seeded.len() >= TOPICS_MAX {
            return Err(RefusedV1::TooMany(alloc::format!("{TOPICS_MAX} topics of files")));
        }
        self.make_topic(name, settings)?;
        self.data.queue.seeded.insert(name.into());
        Ok(AnswerV1::Count(1))
    }

    /// Deletes a topic. Its messages are dropped a few at a time.
    fn delete_topic(&mut self, name: &str) -> Result<AnswerV1, RefusedV1> {
        let queue = &mut self.data.queue;
        let mut topic = queue.topics.remove(name).ok_or(RefusedV1::UnknownTopic)?;
        self.lists.unname_topic(&topic);
        let left = Arc::make_mut(&mut topic);
        let groups = core::mem::take(&mut left.groups).into_values();
        left.leaving.extend(groups.map(|group| (group.number, group.leave())));
        let messages = topic.depth();
        queue.leaving.insert(topic.number, topic);
        Ok(AnswerV1::Count(messages))
    }

    pub(super) fn desk<'a>(&'a mut self, work: &'a mut WorkV1, name: &str) -> Option<DeskV1<'a>> {
        let topic = self.data.queue.topics.get_mut(name).map(Arc::make_mut)?;
        let (dedup, messages) = (&mut self.data.queue.dedup, &mut self.data.queue.messages);
        let WorkV1 { effects, looks, stamp, .. } = work;
        let lists = &mut self.lists;
        Some(DeskV1 {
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
    fn desk_at<'a>(&'a mut self, work: &'a mut WorkV1, number: u32) -> Option<DeskV1<'a>> {
        if !self.data.queue.leaving.contains_key(&number) {
            let name = self.lists.name_of(number)?;
            return self.desk(work, &name);
        }
        let queue = &mut self.data.queue;
        let topic = queue.leaving.get_mut(&number).map(Arc::make_mut)?;
        let (dedup, messages) = (&mut queue.dedup, &mut queue.messages);
        let WorkV1 { effects, looks, stamp, .. } = work;
        let lists = &mut self.lists;
        Some(DeskV1 { topic, lists, dedup, messages, effects, looks, stamp: *stamp, leaving: true })
    }

    /// Does what is due by itself, a bounded number of things.
    pub(crate) fn wake_queue(&mut self, work: &mut WorkV1) {
        let now = work.stamp.now;
        self.data.queue.dedup.expire(now, |_| 0);
        for _ in 0..EXPIRED_PER_COMMAND_MAX {
            let Some(timer) = self.lists.due(now) else { break };
            let (TimerV1::Message { topic, .. }
            | TimerV1::Delayed { topic, .. }
            | TimerV1::Key { topic, .. }) = timer;
            let Some(mut desk) = self.desk_at(work, topic) else { continue };
            desk.wake_up(timer);
        }
        let mut budget = BudgetV1::whole();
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

impl DeskV1<'_> {
    fn ask(&mut self, what: WhatV1) -> Result<AnswerV1, RefusedV1> {
        let done = |()| AnswerV1::Count(1);
        match what {
            WhatV1::Publish(messages) => self.publish(messages).map(AnswerV1::Published),
            WhatV1::Lease { group, max, lease_ms } => {
                self.lease(&group, max, lease_ms, false).map(AnswerV1::Leased)
            }
            WhatV1::Ack(leases) => Ok(AnswerV1::Done(self.ack(&leases))),
            WhatV1::Nack { leases, delay_ms, reason } => {
                self.nack(&leases, delay_ms, &reason).map(AnswerV1::Done)
            }
            WhatV1::Extend { leases, lease_ms } => {
                self.extend(&leases, lease_ms).map(AnswerV1::Done)
            }
            WhatV1::Begin { group, from } => self.begin_from(&group, from).map(done),
            WhatV1::Disband(group) => self.disband(&group).map(done),
            WhatV1::Pause(key) => self.pause(key).map(done),
            WhatV1::Resume(key) => {
                self.resume(key);
                Ok(done(()))
            }
            WhatV1::Redrive { group, messages } => {
                self.redrive(&group, &messages).map(AnswerV1::Count)
            }
            WhatV1::Forget { group, messages } => {
                self.forget_all(&group, &messages).map(AnswerV1::Count)
            }
            WhatV1::Remove(messages) => self.remove(&messages).map(AnswerV1::Count),
            WhatV1::Schedule { name, cron, next, message } => {
                self.schedule(name, ScheduleV1 { cron, next, message }).map(done)
            }
            WhatV1::Unschedule(name) => {
                let known = self.topic.schedules.remove(&name);
                known.map(|_| done(())).ok_or(RefusedV1::UnknownSchedule(name))
            }
            WhatV1::Fire { name, at, next } => {
                self.fire(&name, (at, next)).map(AnswerV1::Published)
            }
            // These were answered before, because they do not need an existing topic.
            WhatV1::Put(_) | WhatV1::Delete | WhatV1::Seed(_) => Err(RefusedV1::UnknownTopic),
        }
    }

    fn wake_up(&mut self, timer: TimerV1) {
        match timer {
            TimerV1::Message { group, message, .. } => {
                let Some(mut seat) = self.sit_at(group) else { return };
                self.wake(&mut seat, message);
                self.rise(seat);
                self.time_walk();
            }
            TimerV1::Key { group, key, .. } => {
                let Some(mut seat) = self.sit_at(group) else { return };
                self.open(&mut seat, key);
                self.rise(seat);
            }
            TimerV1::Delayed { number, .. } if self.leaving => self.drop_delayed(number),
            TimerV1::Delayed { number, .. } => self.appear(number),
        }
    }
}

impl TopicV1 {
    fn new(number: u32, settings: SettingsV1) -> Self {
        Self {
            number,
            settings,
            paused: false,
            paused_keys: alloc::collections::BTreeSet::new(),
            urgent: super::MessagesV1::default(),
            normal: super::MessagesV1::default(),
            delayed: super::pages::PagesV1::default(),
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

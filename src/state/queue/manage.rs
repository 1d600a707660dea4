//! An operator's actions on a topic.

use alloc::string::String;
use alloc::vec::Vec;

use types::Millis;
use types::limits::{NAME_LEN_MAX, PAUSED_KEYS_MAX, REQUEST_MESSAGES_MAX, SCHEDULES_MAX};

use super::lane::Lane;
use super::request::{From, Publish, Published, QueueRejection};
use super::settings::TopicSettings;
use super::topic_work::{GroupWork, TopicWork};
use super::{MessageId, Schedule};

impl TopicWork<'_> {
    pub(super) fn change(&mut self, settings: TopicSettings) {
        let before = core::mem::replace(&mut self.topic.settings, settings);
        let rate_changed = before.rate != self.topic.settings.rate;
        let of_keys = |settings: &TopicSettings| (settings.key_rate, settings.key_concurrency);
        let keys_changed = of_keys(&before) != of_keys(&self.topic.settings);
        for group in self.topic.groups.values_mut() {
            if rate_changed {
                group.spent_until_us = 0;
            }
            if keys_changed {
                group.review = Some(0);
            }
        }
        self.sweep_at_once();
    }

    /// Pauses the topic, or one key.
    pub(super) fn pause(&mut self, key: Option<u64>) -> Result<(), QueueRejection> {
        let Some(key) = key else {
            self.topic.paused = true;
            return Ok(());
        };
        let exists = self.topic.paused_keys.contains(&key);
        if !exists && self.topic.paused_keys.len() >= PAUSED_KEYS_MAX {
            return Err(QueueRejection::TooMany(alloc::format!("{PAUSED_KEYS_MAX} paused keys")));
        }
        self.topic.paused_keys.insert(key);
        self.for_each_group(|topic_work, work| topic_work.park(work, key));
        Ok(())
    }

    /// Undoes [`pause`](Self::pause).
    pub(super) fn resume(&mut self, key: Option<u64>) {
        let Some(key) = key else {
            self.topic.paused = false;
            return;
        };
        self.topic.paused_keys.remove(&key);
        self.for_each_group(|topic_work, work| {
            topic_work.unpark(work, key);
        });
    }

    fn for_each_group(&mut self, mut with: impl FnMut(&mut Self, &mut GroupWork)) {
        let numbers: Vec<u32> = self.topic.all_groups().map(|group| group.number).collect();
        for number in numbers {
            if let Some(mut work) = self.take_group_by_number(number) {
                with(self, &mut work);
                self.put_group_back(work);
            }
        }
    }

    /// Creates a group at a position, or moves an existing one there. Messages after the position are delivered again,
    /// even if the group had started them or given them up. Messages before it that the group had not reached are
    /// skipped.
    pub(super) fn begin_from(&mut self, name: &str, from: From) -> Result<(), QueueRejection> {
        if !self.topic.groups.contains_key(name) {
            self.begin(name)?;
        }
        let before = [Lane::Urgent, Lane::Normal].map(|lane| (lane, self.before(lane, from)));
        let index = self.stamp.index;
        let Some(group) = self.topic.groups.get_mut(name) else { return Ok(()) };
        group.begun = index;
        for (lane, before) in before {
            *group.at_mut(lane) = before;
        }
        self.sweep_at_once();
        Ok(())
    }

    /// The place in a lane right before a position.
    fn before(&self, lane: Lane, from: From) -> u64 {
        let of_lane = self.topic.lane(lane);
        // Messages below this are kept only because a group holds them.
        let above = MessageId::new(lane, of_lane.floor + 1).0;
        let first = match from {
            From::Earliest => return of_lane.floor,
            From::Latest => return of_lane.published,
            From::Time(time) => of_lane.messages.first_where(above, |message| message.time >= time),
            // A delayed message came in an earlier command than the messages before it, so log indexes are not in
            // order.
            From::Index(index) => of_lane.messages.first_ranked(above, index),
        };
        first.map_or(of_lane.published, |id| MessageId(id).position() - 1)
    }

    /// Deletes a group. Messages that only it held are dropped.
    pub(super) fn disband(&mut self, name: &str) -> Result<(), QueueRejection> {
        let Some(group) = self.topic.groups.remove(name) else {
            return Err(QueueRejection::UnknownGroup(name.into()));
        };
        self.lists.unname_group(self.topic.number, group.number);
        self.topic.leaving.insert(group.number, group.leave());
        self.sweep_at_once();
        Ok(())
    }

    /// Tries messages again that a group has given up. Returns how many there were.
    pub(super) fn redrive(
        &mut self,
        group: &str,
        ids: &[MessageId],
    ) -> Result<u64, QueueRejection> {
        self.with_dead(group, ids, |topic_work, work, id| {
            let exists = work.group.dead.get(id.0).is_some() && !work.group.is_void(id);
            if exists {
                // The message stays held, so it is not dropped.
                topic_work.requeue(work, id);
            }
            exists
        })
    }

    /// Forgets messages that a group has given up. Returns how many there were.
    pub(super) fn forget_all(
        &mut self,
        group: &str,
        ids: &[MessageId],
    ) -> Result<u64, QueueRejection> {
        self.with_dead(group, ids, Self::forget)
    }

    fn with_dead(
        &mut self,
        group: &str,
        ids: &[MessageId],
        mut with: impl FnMut(&mut Self, &mut GroupWork, MessageId) -> bool,
    ) -> Result<u64, QueueRejection> {
        not_too_many(ids)?;
        let Some(mut work) = self.take_group(group) else {
            return Err(QueueRejection::UnknownGroup(group.into()));
        };
        let mut concerned = 0;
        for id in ids {
            concerned += u64::from(with(self, &mut work, *id));
        }
        self.put_group_back(work);
        Ok(concerned)
    }

    fn requeue(&mut self, work: &mut GroupWork, id: MessageId) {
        self.forget(work, id);
        self.enqueue(work, id, 0);
    }

    /// Deletes messages for all groups. Returns how many there were.
    pub(super) fn remove(&mut self, ids: &[MessageId]) -> Result<u64, QueueRejection> {
        not_too_many(ids)?;
        let mut removed = 0;
        for id in ids {
            if self.topic.message(*id).is_none() {
                continue;
            }
            self.for_each_group(|topic_work, work| {
                topic_work.finish(work, *id);
                topic_work.forget(work, *id);
            });
            self.drop_message(*id);
            removed += 1;
        }
        self.time_walk();
        Ok(removed)
    }

    /// Creates a recurring message, or changes it.
    pub(super) fn schedule(
        &mut self,
        name: String,
        schedule: Schedule,
    ) -> Result<(), QueueRejection> {
        let exists = self.topic.schedules.contains_key(&name);
        if !exists && self.topic.schedules.len() >= SCHEDULES_MAX {
            return Err(QueueRejection::TooMany(alloc::format!("{SCHEDULES_MAX} schedules")));
        }
        if !super::is_name(&name) || schedule.cron.len() > NAME_LEN_MAX {
            return Err(QueueRejection::Invalid(super::name_rule("schedule")));
        }
        super::publish::check(&schedule.message)?;
        self.topic.schedules.insert(name, schedule);
        Ok(())
    }

    /// Publishes a recurring message that is due. Another node may have done so before.
    pub(super) fn fire(
        &mut self,
        name: &str,
        (at, next): (Millis, Millis),
    ) -> Result<Vec<Published>, QueueRejection> {
        let unknown = || QueueRejection::UnknownSchedule(name.into());
        let schedule = self.topic.schedules.get_mut(name).ok_or_else(unknown)?;
        if schedule.next != at || next <= at {
            return Ok(Vec::new());
        }
        schedule.next = next;
        let message: Publish = schedule.message.clone();
        let published = self.publish(alloc::vec![message]);
        self.topic.dropped += u64::from(published.is_err());
        published
    }
}

fn not_too_many(ids: &[MessageId]) -> Result<(), QueueRejection> {
    if ids.len() <= REQUEST_MESSAGES_MAX {
        return Ok(());
    }
    Err(QueueRejection::Invalid(alloc::format!("messages: {REQUEST_MESSAGES_MAX} at the most")))
}

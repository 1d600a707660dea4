//! How many messages of a topic each group still has to handle, and since when.

use crate::lane::Lane::{Normal, Urgent};
use crate::lists::QueueLists;
use crate::{Group, MessageId, Topic};

/// The messages of a group, by status.
#[derive(Clone, Copy, Debug, Default)]
pub struct GroupBacklog {
    /// Ready for the next worker.
    pub ready: u64,
    /// To be retried later.
    pub delayed: u64,
    /// Leased by a worker.
    pub leased: u64,
    pub dead: u64,
    /// When the oldest unfinished message was published.
    pub since: Option<u64>,
}

impl GroupBacklog {
    /// Counts the messages of one group.
    #[must_use]
    pub fn of(lists: &QueueLists, topic: &Topic, group: &Group) -> Self {
        let [ready, leased, retried, parked] = lists.held(topic, group);
        Self {
            ready: count(topic.ahead(group) + ready + parked),
            delayed: count(retried),
            leased: count(leased),
            dead: count(group.dead.len()),
            since: oldest(topic, group),
        }
    }
}

fn count(n: usize) -> u64 {
    u64::try_from(n).unwrap_or(u64::MAX)
}

/// When the oldest message was published that a group has not finished.
fn oldest(topic: &Topic, group: &Group) -> Option<u64> {
    let waiting = [Urgent, Normal].into_iter().flat_map(|lane| {
        let first = MessageId::new(lane, 0);
        let beyond = MessageId::new(lane, group.at(lane) + 1);
        let held = group.held.from(first.0).next().map(|(id, _)| MessageId(id));
        let held = held.filter(|id| id.lane() == lane).and_then(|id| topic.message(id));
        let ahead = topic.lane(lane).messages.from(beyond.0).next().map(|(_, message)| message);
        [held, ahead]
    });
    waiting.flatten().map(|message| message.time).min()
}

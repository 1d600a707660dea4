//! Finds the levels that differ from their feed's last number by more than orders explain.
//!
//! The state does not keep that number. The difference is the sum of the other movements since the feed's count.

use std::collections::BTreeMap;

use state::changes::{is_count, later_than};
use state::ledger::{Level, LevelCount, Movement, MovementKind};
use state::limits::LEVEL_COUNTS_MAX;
use state::locations::Manager;
use state::{Data, Id, Stamp};

use inventory::feeds::last_change;
use inventory::stock::shortfalls::order_line;
use node::replica::history::{History, HistoryError};

/// A level that a feed has counted.
pub(super) struct FeedLevel {
    pub(super) feed: Id,
    pub(super) sku: Id,
    pub(super) location: Id,
    /// The units on hand beyond the feed's number, after shipments and returns.
    pub(super) surplus: i64,
    count: LevelCount,
}

impl FeedLevel {
    /// The units that the movement at a log index adds to the surplus.
    fn surplus_of(&self, data: &Data, index: u64, movement: &Movement) -> i64 {
        let count = self.count;
        let is_later = if is_count(movement) {
            index > count.index && movement.reference != Some(format!("change {}", count.index))
        } else if count.is_timed {
            later_than(movement.occurred, movement.time) > count.at
        } else {
            index > count.index
        };
        let sign = match movement.kind {
            MovementKind::Fulfilment | MovementKind::Return => 0,
            kind => kind.on_hand_sign().unwrap_or(0),
        };
        let counts = sign != 0 && is_later && movement.location == self.location.as_str();
        if counts && order_line(data, movement).is_none() { sign * movement.quantity } else { 0 }
    }
}

/// The feed's newest count of a level. If other counts have displaced it, the feed's last file stands for it.
fn last_count(data: &Data, feed: &str, level: &Level) -> Option<LevelCount> {
    let counts = || level.earlier_counts.iter().map(|retained| retained.count).chain(level.count);
    let is_of_feed = |count: &LevelCount| {
        let change = data.changes.by_id().get(&count.index);
        change.is_some_and(|change| change.header.feed.as_deref() == Some(feed))
    };
    let own = counts().rfind(is_of_feed);
    if own.is_some() || counts().count() < LEVEL_COUNTS_MAX {
        return own;
    }
    let (index, change) = last_change(data, feed)?;
    let file = LevelCount::single(Stamp { index, now: change.at });
    counts().all(|count| count.index > index).then_some(file)
}

/// The levels that feeds have counted, by the log index of their newest change.
fn counted_levels(data: &Data) -> BTreeMap<u64, Vec<FeedLevel>> {
    let mut levels = BTreeMap::<u64, Vec<FeedLevel>>::new();
    if data.changes.feeds().is_empty() {
        return levels;
    }
    for (sku, stock) in data.stock.iter() {
        for (location, level) in stock.levels.iter() {
            if let Some(Manager::Feed(feed)) = data.manager_of(&location)
                && let Some(count) = last_count(data, &feed, &level)
            {
                let (feed, sku) = (Id::from(feed), sku.clone());
                let counted = FeedLevel { feed, sku, location, surplus: 0, count };
                levels.entry(level.counted).or_default().push(counted);
            }
        }
    }
    levels
}

/// The levels with a surplus or a shortage. All walk back through the history together, because one log entry can hold a
/// thousand of them.
pub(super) fn differing(data: &Data, history: &History) -> Result<Vec<FeedLevel>, HistoryError> {
    let (mut waiting, mut found) = (counted_levels(data), Vec::new());
    while let Some((index, levels)) = waiting.pop_last() {
        let lines = if index == 0 { None } else { history.lines(index)? };
        let mut by_sku = BTreeMap::<&str, Vec<&Movement>>::new();
        for (movement, _) in lines.iter().flat_map(|lines| &lines.0) {
            by_sku.entry(movement.sku.as_str()).or_default().push(movement);
        }
        for mut level in levels {
            let movements = by_sku.get(level.sku.as_str()).map(Vec::as_slice).unwrap_or_default();
            for movement in movements {
                level.surplus += level.surplus_of(data, index, movement);
            }
            // Only the first movement of an entry points to an earlier entry.
            if let Some(first) = movements.first()
                && first.previous < index
                && (index > level.count.index || first.time > level.count.at)
            {
                waiting.entry(first.previous).or_default().push(level);
            } else if level.surplus != 0 {
                found.push(level);
            }
        }
    }
    Ok(found)
}

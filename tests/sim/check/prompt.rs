//! Deadlines. A node that is up, connected and has a leader must be prompt. Deadlines count only *clear minutes*:
//! minutes in which no fault blocks the task.

use std::time::Duration;

use tokio::time::sleep;

use super::book::SimMoment;
use crate::node::SimNode;
use crate::world::{NODES, SKEW_MAX, Sim, World};
use crate::{MARKETS, PLAIN};
use connectors::key;

/// Clear minutes within which a delivery that was answered 200 must be committed.
const AGREED_WITHIN: u64 = 10;
/// Clear minutes within which a channel must show a lowered quantity. A channel with feeds needs more.
const TOLD_WITHIN: u64 = 20;
const TOLD_BY_FEED_WITHIN: u64 = 60;

/// The clear minutes so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clear {
    /// For each node: minutes in which it was up and always had a leader.
    nodes: [u64; NODES],
    /// The process and the leader that each node had a minute ago.
    seen: [Option<(u64, u64)>; NODES],
    /// Deliveries that are not committed yet: the node that answered them, and its clear minute after which they are
    /// late.
    waiting: Vec<(String, usize, u64)>,
}

/// Checks every minute, as long as a run lasts.
pub(crate) async fn run(sim: Sim) {
    loop {
        sleep(Duration::from_secs(60)).await;
        sim.with(World::minute);
    }
}

impl World {
    fn minute(&mut self) {
        let (led, now, term) = (self.leader().is_some(), self.now, self.log.term());
        let mut all = true;
        for n in 0..NODES {
            let node = self.node(n);
            let fine = node.up && !node.cut && node.lags_until < now && !node.disk.is_hindered();
            let seen = (led && fine).then_some((node.boot, term));
            let clear = &mut self.clear;
            let same = seen.is_some() && clear.seen.get(n) == Some(&seen);
            if let (Some(minutes), Some(known)) = (clear.nodes.get_mut(n), clear.seen.get_mut(n)) {
                (*minutes, *known) = (*minutes + u64::from(same), seen);
            }
            all &= same;
        }
        for (m, name) in MARKETS.iter().enumerate() {
            let open = self.market(m).down_until < now && !self.is_bound(name);
            if let Some(minutes) = self.log.truth.clear.get_mut(m) {
                *minutes += u64::from(all && open);
            }
        }
        self.late_deliveries();
    }

    /// The current moment, in cluster time and in true time.
    pub(crate) fn moment(&self) -> SimMoment {
        SimMoment { agreed: self.agreed_now(), truly: self.now }
    }

    fn most_are_off(&self) -> bool {
        let off = |node: &&SimNode| node.clock_ahead.abs() > SKEW_MAX;
        self.nodes().iter().filter(off).count() * 2 > NODES
    }

    /// Notes that most clocks are far off, so that no time can be relied on.
    pub(crate) fn mind_clocks(&mut self) {
        if self.most_are_off() {
            self.most_off = self.now;
            self.book.held.values_mut().for_each(|held| held.least = 0);
        }
    }

    /// True time until which units must be held, for a request that was sent at `asked_at`.
    pub(crate) fn held_until(&self, asked_at: u64, ttl_ms: u64) -> u64 {
        let unknown = self.most_are_off() || self.most_off >= asked_at;
        // Clocks may differ this much in one direction at the start and in the other at the end.
        if unknown { 0 } else { (asked_at + ttl_ms).saturating_add_signed(-2 * SKEW_MAX) }
    }

    /// Records that one node answered a delivery with 200.
    pub(crate) fn promised(&mut self, id: &str, n: usize) {
        let due = self.clear.nodes.get(n).copied().unwrap_or(0) + AGREED_WITHIN;
        self.clear.waiting.push((id.into(), n, due));
    }

    fn late_deliveries(&mut self) {
        let mut waiting = std::mem::take(&mut self.clear.waiting);
        let seen = &self.log.head.state.data().seen;
        waiting.retain(|(id, ..)| {
            let promised = self.book.sent.get(id).is_some_and(|sent| sent.promised);
            promised && seen.get(&key(id.as_bytes())).is_none()
        });
        let minutes = self.clear.nodes;
        let late = |(_, n, due): &&(String, usize, u64)| minutes.get(*n) > Some(due);
        let late = waiting.iter().find(late).map(|(id, n, _)| {
            format!("{id} was answered 200 by node {}, and is not agreed on long after", n + 1)
        });
        self.clear.waiting = waiting;
        self.holds("I1", late.map_or(Ok(()), Err));
    }
}

/// Clear minutes of each channel: all nodes were up and had a leader, and nothing blocked pushes.
pub(crate) type Told = [u64; MARKETS.len()];

/// Returns true if a channel may not show an event yet that happened at `then`.
pub(crate) fn is_untold(now: Told, then: Told) -> bool {
    now.iter().zip(then).zip(MARKETS).any(|((now, then), name)| {
        let within = if name == PLAIN { TOLD_BY_FEED_WITHIN } else { TOLD_WITHIN };
        now - then <= within
    })
}

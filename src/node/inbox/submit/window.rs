//! Limits the bytes of segments that wait for a commit, and spreads their proposals over a round trip.
//!
//! A small window leaves a distant cluster idle for most of the time. A large one only fills queues, and delays the commands
//! and the sales of other regions in them. The time by which a commit exceeds the shortest one shows which part of the window
//! stands in queues. As in TCP Vegas, the window keeps that part at a fixed number of bytes, so that regions with backlogs get
//! equal rates. An eighth of the window is allowed on top, because disks and processors delay commits at any load. So a backlog
//! delays others by about a fifth of a round trip.

use std::time::Duration;

use tokio::time::Instant;

/// The bytes that one region may have in the cluster's queues. This is also the smallest window.
const QUEUED_BYTES: u64 = 64 << 10;
/// This part (1/n) of the outstanding bytes may be in queues too.
const QUEUED_PART: u64 = 8;
/// The first window.
const BYTES_FIRST: u64 = 256 << 10;
/// The largest window. The leader keeps this many bytes of each region in memory.
const BYTES_MAX: u64 = 16 << 20;
/// The round trip is measured again when none was as short for this long.
const TRIP_AGE_MAX: Duration = Duration::from_secs(10);
/// After full queues, the window grows slowly for this many round trips. A busy cluster has empty ones for moments too.
const CALM_TRIPS: u64 = 4;
/// Proposals are gathered into this many groups for each round trip.
const GROUPS: u32 = 32;
/// The least time between two groups of a busy inbox. Each group costs a sync of the log and some fifteen wake-ups, on each node.
const GROUP_TIME_MIN: Duration = Duration::from_millis(4);
/// Above this rate, some 1,500 orders a second, the time between two groups grows up to its limit.
const CROWDED_BYTES_PER_MS: u64 = 1_200;
const GROUP_TIME_MAX: Duration = Duration::from_millis(12);
/// An inbox is busy after a group of so many bytes: about ten orders.
const BUSY_BYTES: u64 = 8 << 10;

pub(super) struct ProposalWindow {
    /// Bytes that wait for a commit.
    outstanding: u64,
    /// Bytes of the last group of proposals.
    grouped: u64,
    trip: Option<Trip>,
    /// The size of the window: `QUEUED_BYTES <= bytes <= BYTES_MAX`.
    bytes: u64,
    /// The time of the next proposal, if proposals are spread evenly.
    paced_until: Option<Instant>,
    /// When a commit last showed too many bytes in queues.
    queued_at: Option<Instant>,
}

/// The shortest time from a proposal to its commit.
#[derive(Clone, Copy)]
struct Trip {
    time: Duration,
    measured: Instant,
    /// Set while the trip is measured again with half a window. Proposals made since then have met no queue.
    clear_from: Option<Instant>,
}

/// The window's record of a proposal.
#[derive(Clone, Copy)]
pub(super) struct Proposed {
    bytes: u64,
    /// Bytes that waited for a commit then, with its own.
    outstanding: u64,
    at: Instant,
}

impl ProposalWindow {
    pub(super) const fn new() -> Self {
        Self {
            outstanding: 0,
            grouped: 0,
            trip: None,
            bytes: BYTES_FIRST,
            paced_until: None,
            queued_at: None,
        }
    }

    /// Returns true if another segment may be proposed.
    pub(super) fn has_room(&self, now: Instant) -> bool {
        self.outstanding < self.bytes_max() && self.paced_until.is_none_or(|until| until <= now)
    }

    /// Returns true if it pays to gather segments. Otherwise a sale is proposed at once.
    pub(super) const fn is_busy(&self) -> bool {
        self.outstanding > 0 || self.grouped >= BUSY_BYTES || self.paced_until.is_some()
    }

    pub(super) const fn begin_group(&mut self) {
        self.grouped = 0;
    }

    /// Until when to gather segments after a proposal, so that they are proposed together.
    pub(super) fn gathers_until(&self, now: Instant) -> Instant {
        // A backlog is not held back.
        let by_size = if self.has_room(now) { self.grouped / CROWDED_BYTES_PER_MS } else { 0 };
        let pause = Duration::from_millis(by_size).clamp(GROUP_TIME_MIN, GROUP_TIME_MAX);
        (now + self.pause().max(pause)).max(self.paced_until.unwrap_or(now))
    }

    /// The time between two groups of proposals: a small part of the time of a commit. Zero if the trip itself is short.
    fn pause(&self) -> Duration {
        let pause = self.trip.map_or(Duration::ZERO, |trip| trip.time / GROUPS);
        // Timers have a resolution of one millisecond.
        if pause < Duration::from_millis(1) { Duration::ZERO } else { pause }
    }

    /// Records a proposal of `bytes` bytes.
    pub(super) fn propose(&mut self, bytes: u64, now: Instant) -> Proposed {
        self.outstanding += bytes;
        self.grouped += bytes;
        let is_paced = self.outstanding > QUEUED_BYTES && !self.pause().is_zero();
        self.paced_until = if is_paced {
            self.trip.map(|trip| {
                // A late timer may catch up by two groups.
                let earliest = now.checked_sub(2 * self.pause()).unwrap_or(now);
                // The window is spread over two thirds of the trip, so that a short burst does not wait for its turn.
                let spread = micros(trip.time) * 2 / 3;
                let share = Duration::from_micros(spread.saturating_mul(bytes) / self.bytes);
                self.paced_until.unwrap_or(earliest).max(earliest) + share.min(trip.time)
            })
        } else {
            None
        };
        Proposed { bytes, outstanding: self.outstanding, at: now }
    }

    /// Records the commit of a proposal.
    pub(super) fn committed(&mut self, proposed: Proposed, now: Instant) {
        self.outstanding -= proposed.bytes;
        let trip = micros(self.measure_trip(proposed.at, now));
        let took = micros(now.saturating_duration_since(proposed.at));
        let queued = proposed.outstanding.saturating_mul(took.saturating_sub(trip)) / took;
        let allowed = QUEUED_BYTES + proposed.outstanding / QUEUED_PART + proposed.bytes;
        // The commits of one round trip together correct half of the difference.
        let step = queued.abs_diff(allowed) * proposed.bytes / (2 * proposed.outstanding).max(1);
        if queued > allowed {
            self.bytes = self.bytes.saturating_sub(step).max(QUEUED_BYTES);
            self.queued_at = Some(now);
        } else if proposed.outstanding >= self.bytes / 2 {
            // While the queues stay empty, the window doubles in a round trip.
            let is_calm = self.queued_at.is_none_or(|at| micros(now - at) > CALM_TRIPS * trip);
            let leap = if is_calm { proposed.bytes * (allowed - queued) / allowed } else { 0 };
            self.bytes = (self.bytes + step + leap).min(BYTES_MAX);
        }
    }

    /// Records that a proposal was not needed.
    pub(super) fn withdrawn(&mut self, proposed: Proposed) {
        self.outstanding -= proposed.bytes;
    }

    /// Records a failed proposal, and measures anew: another node may lead now, at another distance.
    pub(super) fn failed(&mut self, proposed: Proposed) {
        *self = Self { outstanding: self.outstanding - proposed.bytes, ..Self::new() };
    }

    fn bytes_max(&self) -> u64 {
        let is_measuring = self.trip.is_some_and(|trip| trip.clear_from.is_some());
        if is_measuring { self.bytes / 2 } else { self.bytes }
    }

    /// Records the time of a commit, and returns the shortest one.
    fn measure_trip(&mut self, began: Instant, now: Instant) -> Duration {
        let time = now.saturating_duration_since(began);
        let measured = Trip { time, measured: now, clear_from: None };
        let trip = self.trip.get_or_insert(measured);
        let is_clear = trip.clear_from.is_some_and(|from| began >= from);
        if time <= trip.time || is_clear {
            *trip = measured;
        } else if trip.clear_from.is_none()
            && now.saturating_duration_since(trip.measured) > TRIP_AGE_MAX
        {
            trip.clear_from = Some(now + time);
        }
        trip.time
    }
}

/// Microseconds, at least 1, so that they can be a divisor.
fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX).max(1)
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use marketplace::random::Random;

    use super::*;

    const SEGMENT: u64 = 4_000;
    const STEP: Duration = Duration::from_millis(1);

    /// A cluster that commits `rate` bytes a second on average, one segment after the other, at a distance.
    struct Cluster {
        now: Instant,
        rate: u64,
        /// By how many percent its rate varies from one tenth of a second to the next.
        varies: u64,
        distance: Duration,
        /// The most milliseconds that disks and processors add to a commit, at any load.
        jitter_ms: u64,
        /// When the earlier segments have been committed.
        free_at: Instant,
        /// The windows of regions that always have more to propose.
        windows: Vec<ProposalWindow>,
        waiting: VecDeque<(Instant, usize, Proposed)>,
    }

    impl Cluster {
        fn new(rate: u64, distance_ms: u64, regions: usize) -> Self {
            let (now, distance) = (Instant::now(), Duration::from_millis(distance_ms));
            let windows = (0..regions).map(|_| ProposalWindow::new()).collect();
            let waiting = VecDeque::new();
            Self { now, rate, varies: 0, distance, jitter_ms: 0, free_at: now, windows, waiting }
        }

        /// Returns the bytes a second that each region commits, and the median time that a sale would wait behind them.
        fn run(&mut self, seconds: u64) -> (Vec<u64>, Duration) {
            let (mut committed, mut waits) = (vec![0; self.windows.len()], Vec::new());
            for ms in 0..seconds * 1_000 {
                self.now += STEP;
                while let Some((_, region, proposed)) =
                    self.waiting.front().copied().filter(|of| of.0 <= self.now)
                {
                    self.waiting.pop_front();
                    self.windows[region].committed(proposed, self.now);
                    committed[region] += SEGMENT;
                }
                let percent = 100 - self.varies + Random::new(ms / 100).below(2 * self.varies + 1);
                let service = Duration::from_micros(SEGMENT * 10_000 * percent / self.rate);
                let jitter = Duration::from_millis(Random::new(ms / 10).below(self.jitter_ms + 1));
                let trip = self.distance + jitter;
                for (region, window) in self.windows.iter_mut().enumerate() {
                    while window.has_room(self.now) {
                        self.free_at = self.free_at.max(self.now) + service;
                        let proposed = window.propose(SEGMENT, self.now);
                        self.waiting.push_back((self.free_at + trip, region, proposed));
                    }
                }
                waits.push(self.free_at.saturating_duration_since(self.now));
            }
            waits.sort_unstable();
            (committed.iter().map(|bytes| bytes / seconds).collect(), waits[waits.len() / 2])
        }

        /// The time in which it commits the bytes that its regions may have in queues.
        fn allowed_wait(&self) -> Duration {
            let fixed = Duration::from_micros(QUEUED_BYTES * 1_000_000 / self.rate);
            fixed * u32::try_from(self.windows.len()).unwrap() + self.distance / 8
        }
    }

    // With a fixed count of segments, a distant cluster is idle, or its queues are full and all other proposals wait
    // too.
    #[test]
    fn a_backlog_uses_the_whole_rate_and_leaves_short_queues() {
        for (rate, distance_ms) in [(1 << 20, 200), (8 << 20, 400), (20 << 20, 200), (8 << 20, 20)]
        {
            let mut cluster = Cluster::new(rate, distance_ms, 1);
            cluster.run(5);
            for _ in 0..6 {
                let (reached, wait) = cluster.run(10);
                assert!(reached[0] > rate / 10 * 9, "{reached:?} of {rate} at {distance_ms} ms");
                let wait_max = cluster.allowed_wait() * 3 / 2;
                assert!(wait <= wait_max, "{wait:?} at {distance_ms} ms");
            }
        }
    }

    // Commits take different times even where nothing is queued. A window that takes this for queues stays small: a burst
    // then needs many seconds, and steady traffic waits in the inbox.
    #[test]
    fn commits_that_vary_do_not_keep_the_window_small() {
        let mut cluster = Cluster { jitter_ms: 25, ..Cluster::new(12 << 20, 200, 1) };
        cluster.run(2);
        let (reached, _) = cluster.run(2);
        assert!(reached[0] > cluster.rate / 10 * 9, "{reached:?}");
    }

    // A window that follows the highest rate fills queues whenever the rate is lower, and more so with several regions.
    #[test]
    fn regions_share_a_rate_that_varies() {
        for regions in [1, 3] {
            let mut cluster = Cluster { varies: 40, ..Cluster::new(4 << 20, 400, regions) };
            cluster.run(10);
            let (reached, wait) = cluster.run(60);
            let all: u64 = reached.iter().sum();
            assert!(all > cluster.rate / 10 * 8, "{reached:?}");
            assert!(reached.iter().all(|one| *one > all / 5), "{reached:?}");
            assert!(wait <= cluster.allowed_wait() * 2, "{wait:?} with {regions} regions");
        }
    }

    // The round trip may grow while nothing fails. With the old, shorter trip the window would stay too small forever.
    #[test]
    fn a_longer_way_is_noticed() {
        let mut cluster = Cluster::new(8 << 20, 50, 1);
        cluster.run(20);
        cluster.distance = Duration::from_millis(400);
        cluster.run(20);
        let (reached, _) = cluster.run(20);
        assert!(reached[0] > (8 << 20) / 10 * 9, "{reached:?}");
    }

    // A sale must not wait longer at usual rates, and a backlog must not be slowed.
    #[test]
    fn only_a_crowd_is_gathered_for_longer() {
        let now = Instant::now();
        for (bytes, time) in
            [(4_000, GROUP_TIME_MIN), (30_000, GROUP_TIME_MAX), (BYTES_FIRST, GROUP_TIME_MIN)]
        {
            let mut window = ProposalWindow::new();
            window.propose(bytes, now);
            assert_eq!(window.gathers_until(now) - now, time, "{bytes}");
        }
    }

    // Measurements from before a failure may be those of another leader.
    #[test]
    fn a_failure_begins_anew_and_forgets_no_proposal() {
        let mut cluster = Cluster::new(8 << 20, 200, 1);
        cluster.run(10);
        let window = &mut cluster.windows[0];
        assert!(window.bytes_max() > BYTES_FIRST);
        for (.., proposed) in cluster.waiting.drain(..) {
            window.failed(proposed);
        }
        assert_eq!((window.bytes_max(), window.outstanding), (BYTES_FIRST, 0));
    }
}

//! Decides when a node follows a [jump](runtime::clock) of its machine's clock. `docs/operate/clocks.md` has the rules.
//!
//! Cluster time cannot go back: it is stored in most tables, and expired entries are gone. So a jump is doubted before it
//! is used, and is not repaired afterwards.

mod mark;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use cluster::Role;
use parking_lot::Mutex;
use runtime::clock::{self, ClockJump, STEP_MS_MAX, rfc3339};
use state::Command;
use state::limits::{DAY_MS, MINUTE_MS};

use crate::replica::cluster_view::{ClusterMember, ClusterView as _};
use mark::{ClockMark, Uptime};

const FILE: &str = "clock.json";
/// With the value 1, a node follows every jump.
const TRUST: &str = "STOCKRAFT_TRUST_CLOCK";
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The age at which the mark is written again.
const MARK_EVERY_MS: u64 = 5 * MINUTE_MS;
/// The largest jump that needs no confirmation. Cluster time recovers from it within half an hour.
const SMALL_MS_MAX: u64 = 15 * MINUTE_MS;
/// The longest downtime of the machine that needs no confirmation.
const DOWNTIME_MS_MAX: u64 = 7 * DAY_MS;
/// The time in which NTP can take such a jump back.
const SETTLE: Duration = Duration::from_secs(120);

/// How long a jump must last until it is followed; `None` if it needs a confirmation.
fn follow_delay(jump: ClockJump, lacks_downtime: bool) -> Option<Duration> {
    let size_ms = jump.machine_ms.abs_diff(jump.retained_ms);
    let may_be_downtime = lacks_downtime && jump.machine_ms > jump.retained_ms;
    if may_be_downtime && size_ms <= SMALL_MS_MAX {
        return Some(Duration::ZERO);
    }
    let size_ms_max = if may_be_downtime { DOWNTIME_MS_MAX } else { SMALL_MS_MAX };
    (size_ms <= size_ms_max && !jump.is_disputed).then_some(SETTLE)
}

/// Watches the clock of this process.
pub struct ClockWatch {
    file: PathBuf,
    lacks_downtime: AtomicBool,
    /// Locked while the file is written.
    seen: Mutex<SeenClock>,
}

struct SeenClock {
    /// The time at the last look.
    last: ClockMark,
    /// The content of the file.
    written: Option<ClockMark>,
    /// The size of the current jump, and when it was first seen.
    jump: Option<(i128, Instant)>,
}

impl ClockWatch {
    /// Guards the time of this process. Call it before a store is opened. Without a mark, the machine's clock counts.
    #[must_use]
    pub fn open(data_dir: &Path) -> Arc<Self> {
        let file = data_dir.join(FILE);
        let written = ClockMark::read(&file);
        let last = match &written {
            Some(mark) => mark.at(Uptime::read()),
            None => ClockMark {
                time_ms: clock::machine_ms(),
                uptime: Uptime::read(),
                lacks_downtime: false,
            },
        };
        if !std::env::var(TRUST).is_ok_and(|value| value == "1") {
            clock::guard(last.time_ms);
        }
        let lacks_downtime = last.lacks_downtime.into();
        let this = Self {
            file,
            lacks_downtime,
            seen: Mutex::new(SeenClock { last, written, jump: None }),
        };
        this.check_clock(|_| false);
        Arc::new(this)
    }

    /// The jump that waits for a person's confirmation, if there is one.
    #[must_use]
    pub fn doubted(&self) -> Option<ClockJump> {
        clock::read()
            .err()
            .filter(|jump| follow_delay(*jump, self.lacks_downtime.load(Relaxed)).is_none())
    }

    /// Follows the machine's clock. This may wait for the disk.
    pub fn confirm(&self) {
        self.check_clock(|_| true);
    }

    /// Compares the clock with those of the peers, and lets cluster time pass while it is ahead. Never returns.
    pub async fn run(self: Arc<Self>, cluster: ClusterMember) {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let (this, raft) = (Arc::clone(&self), cluster.raft.clone());
            // A node without data follows any jump: it has nothing to lose, and no reason to prefer its earlier time.
            let is_empty = raft.status().role == Role::Uninitialised
                && cluster.read_state(|state| state.data().now == 0);
            let is_safe = move |jump: ClockJump| {
                is_empty || raft.peer_clocks().into_iter().any(|time| jump.agrees_with(time))
            };
            // After a failure of either step, the next round tries again.
            let _ = tokio::task::spawn_blocking(move || this.check_clock(is_safe)).await;
            // Cluster time is ahead of the clock, so tick here. The leader's other tasks wait by the clock, and would
            // reach their deadlines too late.
            if cluster.status().role == Role::Leader
                && cluster.read_state(|state| state.data().now) > clock::now_ms() + STEP_MS_MAX
            {
                let _ = cluster.propose(&Command::Tick, CHECK_INTERVAL).await;
            }
        }
    }

    /// Follows the machine's clock if that is safe, and keeps the mark current.
    fn check_clock(&self, is_confirmed: impl FnOnce(ClockJump) -> bool) {
        let mut seen = self.seen.lock();
        // The monotonic clock stands still while the machine sleeps.
        let by_uptime = seen.last.at(Uptime::read()).time_ms;
        if clock::read()
            .is_err_and(|jump| by_uptime.min(jump.machine_ms) > jump.retained_ms + STEP_MS_MAX / 2)
        {
            clock::confirm(by_uptime);
        }
        let followed = clock::read().or_else(|jump| {
            let lasts = seen.age_of(jump);
            let has_settled = follow_delay(jump, self.lacks_downtime.load(Relaxed))
                .is_some_and(|time| lasts >= time);
            if has_settled || is_confirmed(jump) { Ok(jump.machine_ms) } else { Err(jump) }
        });
        if let Ok(time_ms) = followed {
            clock::confirm(time_ms);
            self.lacks_downtime.store(false, Relaxed);
            if seen.jump.take().is_some() {
                tracing::info!("this node follows the machine's clock again");
            }
        }
        let lacks_downtime = self.lacks_downtime.load(Relaxed);
        seen.last = ClockMark { time_ms: clock::now_ms(), uptime: Uptime::read(), lacks_downtime };
        // A full disk has a condition of its own, and the next look tries again.
        if seen.is_file_outdated() && seen.last.write(&self.file).is_ok() {
            seen.written = Some(seen.last.clone());
        }
    }
}

impl SeenClock {
    /// How long a jump of this size has lasted. A new one is logged.
    fn age_of(&mut self, jump: ClockJump) -> Duration {
        let size_ms = i128::from(jump.machine_ms) - i128::from(jump.retained_ms);
        self.jump.take_if(|(known_ms, _)| known_ms.abs_diff(size_ms) > STEP_MS_MAX.into());
        let (_, since) = self.jump.get_or_insert_with(|| {
            tracing::info!(
                machine = rfc3339(jump.machine_ms),
                "the machine's clock differs from this node's time"
            );
            (size_ms, Instant::now())
        });
        since.elapsed()
    }

    fn is_file_outdated(&self) -> bool {
        let (Some(written), last) = (&self.written, &self.last) else { return true };
        let expected = written.at(last.uptime.clone());
        let misleads = expected.time_ms.abs_diff(last.time_ms) > STEP_MS_MAX / 2
            || expected.lacks_downtime != last.lacks_downtime;
        written.time_ms.abs_diff(last.time_ms) >= MARK_EVERY_MS || misleads && last.uptime.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A reboot or a weekend would need a person, or a clock that is a year off would be followed.
    #[test]
    fn only_small_jumps_and_short_downtimes_need_no_confirmation() {
        let retained_ms = 20_000 * DAY_MS;
        for (machine_ms, while_up, after_boot) in [
            (retained_ms + MINUTE_MS, Some(SETTLE), Some(Duration::ZERO)),
            (retained_ms - MINUTE_MS, Some(SETTLE), Some(SETTLE)),
            (retained_ms + 3 * DAY_MS, None, Some(SETTLE)),
            (retained_ms - DAY_MS, None, None),
            (retained_ms + 365 * DAY_MS, None, None),
        ] {
            let jump = ClockJump { machine_ms, retained_ms, is_disputed: false };
            assert_eq!(
                (follow_delay(jump, false), follow_delay(jump, true)),
                (while_up, after_boot)
            );
            assert_ne!(follow_delay(ClockJump { is_disputed: true, ..jump }, true), Some(SETTLE));
            assert!(jump.agrees_with(machine_ms + 2_000) && !jump.agrees_with(retained_ms + 2_000));
        }
    }
}

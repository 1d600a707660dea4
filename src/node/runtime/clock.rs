//! The only file that reads the wall clock.
//!
//! A time that is far ahead ends reservations and deletes keys and orders for good. So a node [guards](guard) its time:
//! after a jump of the machine's clock it keeps counting by the monotonic clock, until the jump is [confirmed](confirm).

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// The largest step of the machine's clock that is no jump.
pub const STEP_MS_MAX: u64 = 5_000;
/// The largest difference at which another machine's clock agrees with this one.
const AGREES_MS_MAX: u64 = 120_000;

static GUARD: OnceLock<ClockGuard> = OnceLock::new();
/// The time that replaces the machine's clock; 0 if there is none.
static SIMULATED_MS: AtomicU64 = AtomicU64::new(0);

struct ClockGuard {
    began: Instant,
    /// The time at `began`.
    began_ms: AtomicU64,
    is_disputed: AtomicBool,
}

impl ClockGuard {
    fn elapsed_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(0)
    }
}

/// A jump of the machine's clock that this process does not follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockJump {
    /// The time by the machine's clock.
    pub machine_ms: u64,
    /// The time that this process uses instead.
    pub retained_ms: u64,
    /// True if a server has contradicted the machine's clock.
    pub is_disputed: bool,
}

impl ClockJump {
    /// Returns true if another machine's time confirms the jump.
    #[must_use]
    pub fn agrees_with(self, other_ms: u64) -> bool {
        other_ms.abs_diff(self.machine_ms) < other_ms.abs_diff(self.retained_ms).min(AGREES_MS_MAX)
    }
}

/// Replaces the machine's clock for this whole process, for tests that run a node on a fast clock.
pub fn simulate(time_ms: u64) {
    SIMULATED_MS.store(time_ms, Relaxed);
}

/// Guards the time of this process from now on, beginning at `time_ms`.
pub fn guard(time_ms: u64) {
    GUARD.get_or_init(|| ClockGuard {
        began: Instant::now(),
        began_ms: time_ms.into(),
        is_disputed: false.into(),
    });
}

/// Returns the machine's time, unless it has jumped.
pub fn read() -> Result<u64, ClockJump> {
    let Some(guard) = GUARD.get().filter(|_| SIMULATED_MS.load(Relaxed) == 0) else {
        return Ok(machine_ms());
    };
    let retained_ms = guard.began_ms.load(Relaxed).saturating_add(guard.elapsed_ms());
    let machine_ms = machine_ms();
    if machine_ms.abs_diff(retained_ms) <= STEP_MS_MAX {
        return Ok(machine_ms);
    }
    Err(ClockJump { machine_ms, retained_ms, is_disputed: guard.is_disputed.load(Relaxed) })
}

/// Takes a time as the right one.
pub fn confirm(time_ms: u64) {
    if let Some(guard) = GUARD.get() {
        guard.began_ms.store(time_ms.saturating_sub(guard.elapsed_ms()), Relaxed);
        guard.is_disputed.store(false, Relaxed);
    }
}

/// Notes that a server has contradicted the machine's clock.
pub fn dispute() {
    if let Some(guard) = GUARD.get() {
        guard.is_disputed.store(true, Relaxed);
    }
}

/// Milliseconds since the Unix epoch, without unconfirmed jumps. Cluster time comes from the leader; see `cluster`.
#[must_use]
pub fn now_ms() -> u64 {
    read().unwrap_or_else(|jump| jump.retained_ms)
}

/// The same with all jumps. Only for checks that store nothing, and that must work after a long downtime: those of
/// certificates and signatures.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "this is the file that reads it")]
pub fn machine_ms() -> u64 {
    if let simulated @ 1.. = SIMULATED_MS.load(Relaxed) {
        return simulated;
    }
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// A time as the API writes it: RFC 3339 in UTC with milliseconds.
#[must_use]
pub fn rfc3339(ms: u64) -> String {
    let ms = i64::try_from(ms).unwrap_or(i64::MAX);
    let timestamp = jiff::Timestamp::from_millisecond(ms).unwrap_or(jiff::Timestamp::MAX);
    format!("{timestamp:.3}")
}

/// Reads an RFC 3339 time with any offset, as milliseconds since the Unix epoch. Times before it are 0.
pub fn parse_rfc3339(text: &str) -> Result<u64, String> {
    let timestamp: jiff::Timestamp =
        text.parse().map_err(|_| format!("{text:?} is no RFC 3339 time"))?;
    Ok(u64::try_from(timestamp.as_millisecond()).unwrap_or(0))
}

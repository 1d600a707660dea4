//! The file with which a node judges the machine's clock at its next start.

use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};

/// The time since the machine has booted. Nobody can set it, and it runs while the machine sleeps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Uptime {
    pub(super) boot_id: String,
    pub(super) seconds: u64,
}

impl Uptime {
    /// Returns `None` on a system without Linux's `/proc`.
    pub(super) fn read() -> Option<Self> {
        let boot_id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
        let seconds =
            std::fs::read_to_string("/proc/uptime").ok()?.split('.').next()?.parse().ok()?;
        Some(Self { boot_id, seconds })
    }
}

/// A node's time at one moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ClockMark {
    pub(super) time_ms: u64,
    pub(super) uptime: Option<Uptime>,
    /// True if `time_ms` lacks a downtime of unknown length.
    pub(super) lacks_downtime: bool,
}

impl ClockMark {
    /// Returns `None` for a missing or damaged file. The file has the mark twice, so that damage gives no other time.
    pub(super) fn read(file: &Path) -> Option<Self> {
        let [mark, again]: [Self; 2] = serde_json::from_slice(&std::fs::read(file).ok()?).ok()?;
        (mark == again).then_some(mark)
    }

    pub(super) fn write(&self, file: &Path) -> io::Result<()> {
        cluster::durable::write_private(file, &serde_json::to_vec(&[self, self])?)
    }

    /// Advances the mark by the uptime that has passed. After a reboot that time is unknown, and `lacks_downtime` is
    /// set.
    pub(super) fn at(&self, uptime: Option<Uptime>) -> Self {
        let both = self.uptime.as_ref().zip(uptime.as_ref());
        let same_boot = both.filter(|(then, now)| then.boot_id == now.boot_id);
        let passed_s = same_boot.and_then(|(then, now)| now.seconds.checked_sub(then.seconds));
        Self {
            time_ms: self.time_ms.saturating_add(passed_s.unwrap_or(0).saturating_mul(1_000)),
            lacks_downtime: self.lacks_downtime || passed_s.is_none(),
            uptime,
        }
    }
}

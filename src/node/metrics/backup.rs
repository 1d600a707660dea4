//! Metrics of scheduled backups.

use std::sync::atomic::AtomicU64;

use parking_lot::{Mutex, MutexGuard};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;

use super::registry::MetricRegistry;

/// When the newest backup was made, and how often one failed.
#[derive(Default)]
pub struct Backups {
    made_at: Gauge<u64, AtomicU64>,
    expected_at: Gauge<u64, AtomicU64>,
    failing: Gauge,
    /// Backups that failed.
    pub failures: Counter,
    progress: Mutex<BackupProgress>,
}

/// The state of the schedule. Times are milliseconds since the Unix epoch.
#[derive(Clone, Default)]
pub struct BackupProgress {
    /// The time of the newest backup.
    pub made_at: Option<u64>,
    /// The time of the next try.
    pub due_at: Option<u64>,
    /// The time and the reason of the newest failure since the process started.
    pub failure: Option<(u64, String)>,
    /// True if the next schedule begins with a backup, because a person has changed it.
    pub is_requested: bool,
}

impl Backups {
    /// Sets the time of the newest backup in milliseconds since the Unix epoch, if there is one.
    pub fn made_at(&self, time: Option<u64>) {
        self.made_at.set(time.unwrap_or(0) / 1000);
        self.progress().made_at = time;
        self.failing.set(0);
    }

    /// Sets the time for which the schedule has the backup after the newest one; `None` without a schedule.
    pub fn expected_at(&self, time: Option<u64>) {
        self.expected_at.set(time.unwrap_or(0) / 1000);
        self.progress().due_at = time;
    }

    pub fn failed(&self, now: u64, reason: String) {
        self.failures.inc();
        self.failing.set(1);
        self.progress().failure = Some((now, reason));
    }

    /// The reason why the last backup failed, unless one was made since.
    #[must_use]
    pub fn last_error(&self) -> Option<String> {
        let BackupProgress { made_at, failure, .. } = self.progress().clone();
        failure.filter(|(at, _)| made_at.is_none_or(|made| made <= *at)).map(|(_, reason)| reason)
    }

    /// Locks the state of the schedule.
    pub fn progress(&self) -> MutexGuard<'_, BackupProgress> {
        self.progress.lock()
    }

    pub(super) fn register(&self, to: &mut MetricRegistry) {
        let help = "When this node made its newest backup; 0 if there is none";
        to.register("backup_timestamp_seconds", help, self.made_at.clone());
        let help = "When the next backup is or was due; 0 without a schedule";
        to.register("backup_due_timestamp_seconds", help, self.expected_at.clone());
        to.register("backup_failing", "Whether the last backup failed", self.failing.clone());
        to.register("backup_failures", "Backups that failed", self.failures.clone());
    }
}

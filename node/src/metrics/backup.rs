//! Metrics of scheduled backups.

use std::sync::atomic::AtomicU64;
use std::sync::{Mutex, PoisonError};

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

/// When the newest backup was made, and how often one failed.
#[derive(Default)]
pub struct Backups {
    made_at: Gauge<u64, AtomicU64>,
    failures: Counter,
    /// The reason why the last backup failed.
    fault: Mutex<Option<String>>,
}

impl Backups {
    /// Sets the time of the newest backup in milliseconds since the Unix epoch, if there is one.
    pub fn made_at(&self, time: Option<u64>) {
        self.made_at.set(time.unwrap_or(0) / 1000);
        *self.fault.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }

    /// Counts a backup that failed, and keeps its reason until one is made.
    pub fn failed(&self, why: String) {
        self.failures.inc();
        *self.fault.lock().unwrap_or_else(PoisonError::into_inner) = Some(why);
    }

    /// The reason why the last backup failed, if it did.
    #[must_use]
    pub fn fault(&self) -> Option<String> {
        self.fault.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn register(&self, to: &mut Registry) {
        let help = "When this node made its newest backup; 0 if there is none";
        to.register("backup_timestamp_seconds", help, self.made_at.clone());
        to.register("backup_failures", "Backups that failed", self.failures.clone());
    }
}

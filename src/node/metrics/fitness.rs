//! Gauges that say whether this node can do its work: its readiness, its config, its certificates and its disk.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use state::limits::SECOND_MS;

use super::Scrape;
use super::registry::MetricRegistry;

#[derive(Clone, Debug, Default, Hash, PartialEq, Eq, EncodeLabelSet)]
struct OfCertificate {
    certificate: &'static str,
}

#[derive(Clone, Debug, Default, Hash, PartialEq, Eq, EncodeLabelSet)]
struct OfKind {
    kind: String,
}

/// The labels of the gauge of conditions.
#[derive(Clone, Debug, Default, Hash, PartialEq, Eq, EncodeLabelSet)]
pub struct ConditionLabels {
    pub code: String,
    pub severity: String,
    /// True for those that are snoozed or dismissed.
    pub hidden: bool,
}

/// The numbers of conditions.
pub struct ConditionCounts {
    /// Those that wait for a person, by kind.
    pub kinds: Vec<(String, usize)>,
    /// All of them.
    pub codes: Vec<(ConditionLabels, usize)>,
}

type Count = Gauge<u64, AtomicU64>;

/// How long a slow sync, and a webhook with a wrong signature, count as recent.
const RECENT: Duration = Duration::from_secs(600);
/// The newest sync has a weight of 1/n in the moving average.
const SYNC_WEIGHT: u32 = 16;

/// The recent syncs of one store.
#[derive(Default)]
pub(super) struct StoreSyncs(Mutex<SyncTimes>);

#[derive(Clone, Copy, Default)]
struct SyncTimes {
    /// When the newest one began.
    began: Option<Instant>,
    is_running: bool,
    average: Duration,
}

impl StoreSyncs {
    /// Notes the beginning of a sync, or its duration.
    pub(super) fn record(&self, took: Option<Duration>) {
        let mut times = self.0.lock();
        times.is_running = took.is_none();
        match took {
            None => times.began = Some(Instant::now()),
            Some(took) => times.average = (times.average * (SYNC_WEIGHT - 1) + took) / SYNC_WEIGHT,
        }
    }
}

/// The gauges, and the reason why the config file was not taken over.
#[derive(Default)]
pub struct Fitness {
    /// The damage in this node's files.
    pub damage: Mutex<super::damage::DamageReport>,
    audits: super::audits::AuditMetrics,
    ready: Gauge,
    reload_failed: Gauge,
    reload_failure: Mutex<Option<String>>,
    tls_failing: Gauge,
    certificate_start: Family<OfCertificate, Count>,
    certificate_end: Family<OfCertificate, Count>,
    attention: Family<OfKind, Count>,
    conditions: Family<ConditionLabels, Count>,
    sync_unfinished: Count,
    stores: Mutex<Vec<Arc<StoreSyncs>>>,
    /// When each channel's last webhook with a wrong signature came.
    wrong_signatures: Mutex<BTreeMap<String, Instant>>,
}

impl Fitness {
    pub(super) fn watch_syncs(&self) -> Arc<StoreSyncs> {
        let syncs = Arc::default();
        self.stores.lock().push(Arc::clone(&syncs));
        syncs
    }

    /// The maximum of `time` over all stores. `time` gets a store's sync times, and the time since its newest sync
    /// began.
    fn longest(&self, time: fn(SyncTimes, Duration) -> Option<Duration>) -> Duration {
        let stores = self.stores.lock();
        let all = stores.iter().map(|store| *store.0.lock());
        all.filter_map(|times| time(times, times.began?.elapsed())).max().unwrap_or_default()
    }

    /// How long the oldest sync that has not ended has taken so far.
    #[must_use]
    pub fn unfinished_sync(&self) -> Duration {
        self.longest(|times, since| times.is_running.then_some(since))
    }

    /// The average time of the recent syncs of the slowest store.
    #[must_use]
    pub fn average_sync(&self) -> Duration {
        self.longest(|times, since| (since < RECENT).then_some(times.average))
    }

    pub(super) fn record_wrong_signature(&self, channel: &str) {
        self.wrong_signatures.lock().insert(channel.into(), Instant::now());
    }

    /// The channels that got a webhook with a wrong signature recently.
    #[must_use]
    pub fn wrongly_signed(&self) -> Vec<String> {
        let mut all = self.wrong_signatures.lock();
        all.retain(|_, at| at.elapsed() < RECENT);
        all.keys().cloned().collect()
    }

    /// Records the outcome of a reload: its fault, or `None`.
    pub fn reloaded(&self, failure: Option<String>) {
        self.reload_failed.set(i64::from(failure.is_some()));
        *self.reload_failure.lock() = failure;
    }

    /// The fault of the last reload.
    #[must_use]
    pub fn reload_failure(&self) -> Option<String> {
        self.reload_failure.lock().clone()
    }

    pub(super) fn count(&self, scrape: &Scrape<'_>) {
        self.ready.set(i64::from(scrape.is_ready));
        self.tls_failing.set(i64::from(scrape.tls.is_failing()));
        self.sync_unfinished.set(self.unfinished_sync().as_secs());
        self.certificate_start.clear();
        self.certificate_end.clear();
        for status in scrape.tls.statuses() {
            let Some(validity) = status.validity else { continue };
            let label = OfCertificate { certificate: status.purpose.name() };
            self.certificate_start.get_or_create(&label).set(validity.begins / SECOND_MS);
            self.certificate_end.get_or_create(&label).set(validity.ends / SECOND_MS);
        }
        self.audits.set(&scrape.audits);
        if let Some(ConditionCounts { kinds, codes }) = &scrape.attention {
            self.conditions.clear();
            for (labels, count) in codes {
                self.conditions
                    .get_or_create(labels)
                    .set(u64::try_from(*count).unwrap_or(u64::MAX));
            }
            self.attention.clear();
            for (kind, items) in kinds {
                let items = u64::try_from(*items).unwrap_or(u64::MAX);
                self.attention.get_or_create(&OfKind { kind: kind.clone() }).set(items);
            }
        }
    }

    pub(super) fn register(&self, to: &mut MetricRegistry) {
        self.audits.register(to);
        for (name, help, gauge) in [
            ("ready", "Whether /readyz returns 200", &self.ready),
            (
                "config_reload_failed",
                "Whether the last config reload was rejected",
                &self.reload_failed,
            ),
            (
                "tls_failing",
                "Whether a certificate of this node cannot be read or ordered",
                &self.tls_failing,
            ),
        ] {
            to.register(name, help, gauge.clone());
        }
        let help = "Age of the oldest unfinished disk sync; from 30 s on, the node is not ready";
        to.register("sync_unfinished_seconds", help, self.sync_unfinished.clone());
        let help = "When a certificate of this node became valid";
        to.register("certificate_start_timestamp_seconds", help, self.certificate_start.clone());
        let help = "When a certificate expires: peer, admin, public or authority (the CA)";
        to.register("certificate_end_timestamp_seconds", help, self.certificate_end.clone());
        to.register("conditions", "Conditions, by code and severity", self.conditions.clone());
        to.register(
            "attention_items",
            "Items that need attention, by kind",
            self.attention.clone(),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A histogram counts only syncs that end, so a disk that hangs would look idle.
    #[test]
    fn a_sync_counts_while_it_hangs() {
        let fitness = Fitness::default();
        let (log, inbox) = (fitness.watch_syncs(), fitness.watch_syncs());
        for _ in 0..50 {
            inbox.record(None);
            inbox.record(Some(Duration::from_millis(400)));
        }
        assert_eq!(fitness.unfinished_sync(), Duration::ZERO);
        assert!((380..=400).contains(&fitness.average_sync().as_millis()));
        log.record(None);
        std::thread::sleep(Duration::from_millis(2));
        assert!(fitness.unfinished_sync() > Duration::ZERO);
    }
}

//! Gauges that say whether this node can do its work: its readiness, its config, and its certificates.

use std::sync::atomic::AtomicU64;
use std::sync::{Mutex, PoisonError};

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use state::limits::SECOND_MS;

use super::Scrape;

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct OfCertificate {
    certificate: &'static str,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq, EncodeLabelSet)]
struct OfKind {
    kind: String,
}

type Count = Gauge<u64, AtomicU64>;

/// The gauges, and the reason why the config file was not taken over.
#[derive(Default)]
pub struct Fitness {
    ready: Gauge,
    reload_failed: Gauge,
    reload_failure: Mutex<Option<String>>,
    tls_failing: Gauge,
    certificate_start: Family<OfCertificate, Count>,
    certificate_end: Family<OfCertificate, Count>,
    attention: Family<OfKind, Count>,
}

impl Fitness {
    /// Records the outcome of a reload: its fault, or `None`.
    pub fn reloaded(&self, failure: Option<String>) {
        self.reload_failed.set(i64::from(failure.is_some()));
        *self.reload_failure.lock().unwrap_or_else(PoisonError::into_inner) = failure;
    }

    /// The fault of the last reload.
    #[must_use]
    pub fn reload_failure(&self) -> Option<String> {
        self.reload_failure.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn count(&self, scrape: &Scrape<'_>) {
        self.ready.set(i64::from(scrape.is_ready));
        self.tls_failing.set(i64::from(scrape.tls.is_failing()));
        self.certificate_start.clear();
        self.certificate_end.clear();
        for status in scrape.tls.statuses() {
            let Some(validity) = status.validity else { continue };
            let label = OfCertificate { certificate: status.purpose.name() };
            self.certificate_start.get_or_create(&label).set(validity.begins / SECOND_MS);
            self.certificate_end.get_or_create(&label).set(validity.ends / SECOND_MS);
        }
        if let Some(kinds) = &scrape.attention {
            self.attention.clear();
            for (kind, items) in kinds {
                let items = u64::try_from(*items).unwrap_or(u64::MAX);
                self.attention.get_or_create(&OfKind { kind: kind.clone() }).set(items);
            }
        }
    }

    pub(super) fn register(&self, to: &mut Registry) {
        for (name, help, gauge) in [
            ("ready", "Whether /readyz answers 200", &self.ready),
            (
                "config_reload_failed",
                "Whether the config file was refused at the last reload",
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
        let help = "When a certificate of this node became valid";
        to.register("certificate_start_timestamp_seconds", help, self.certificate_start.clone());
        let help = "When a certificate of this node ends";
        to.register("certificate_end_timestamp_seconds", help, self.certificate_end.clone());
        to.register(
            "attention_items",
            "Things that wait for a person, by kind",
            self.attention.clone(),
        );
    }
}

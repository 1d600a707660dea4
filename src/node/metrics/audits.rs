//! The gauges of audits. Each node has the same values.

use std::sync::atomic::AtomicU64;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use state::Millis;
use state::limits::SECOND_MS;

use super::registry::MetricRegistry;
use super::{OfChannel, of};

/// The result of a channel's audits.
pub struct AuditCounts {
    pub channel: String,
    /// Its listings that showed their targets.
    pub verified: u64,
    /// Those with an open finding.
    pub not_synced: u64,
    /// The others.
    pub not_checked: u64,
    /// When its last audit ended; 0 before the first.
    pub ended: Millis,
    /// True if its audit is overdue or incomplete.
    pub is_failing: bool,
}

#[derive(Clone, Debug, Default, Hash, PartialEq, Eq, EncodeLabelSet)]
struct OfResult {
    channel: String,
    result: &'static str,
}

#[derive(Default)]
pub(super) struct AuditMetrics {
    listings: Family<OfResult, Gauge<u64, AtomicU64>>,
    ended: Family<OfChannel, Gauge<u64, AtomicU64>>,
    failing: Family<OfChannel, Gauge<u64, AtomicU64>>,
}

impl AuditMetrics {
    pub(super) fn set(&self, channels: &[AuditCounts]) {
        self.listings.clear();
        self.ended.clear();
        self.failing.clear();
        for counts @ AuditCounts { channel, .. } in channels {
            for (result, count) in [
                ("verified", counts.verified),
                ("not_synced", counts.not_synced),
                ("not_checked", counts.not_checked),
            ] {
                self.listings
                    .get_or_create(&OfResult { channel: channel.clone(), result })
                    .set(count);
            }
            self.ended.get_or_create(&of(channel)).set(counts.ended / SECOND_MS);
            self.failing.get_or_create(&of(channel)).set(counts.is_failing.into());
        }
    }

    pub(super) fn register(&self, to: &mut MetricRegistry) {
        to.register(
            "audit_listings",
            "Listings by audit result: verified, not_synced or not_checked",
            self.listings.clone(),
        );
        to.register("audit_timestamp_seconds", "When the last audit ended", self.ended.clone());
        to.register(
            "audit_failing",
            "Whether the audit is overdue or incomplete",
            self.failing.clone(),
        );
    }
}

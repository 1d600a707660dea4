//! Gauges of the queue's topics.

use std::sync::atomic::AtomicU64;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use state::State;

use runtime::clock;
use state::queue::backlog::GroupBacklog;

use super::registry::MetricRegistry;

/// A group of workers as labels.
#[derive(Clone, Debug, Default, Hash, PartialEq, Eq, EncodeLabelSet)]
struct GroupLabels {
    topic: String,
    group: String,
}

type Gauges = Family<GroupLabels, Gauge<u64, AtomicU64>>;

/// The messages that each group of workers has to handle.
#[derive(Default)]
pub(super) struct TopicMetrics {
    ready: Gauges,
    delayed: Gauges,
    leased: Gauges,
    dead: Gauges,
    oldest: Gauges,
}

impl TopicMetrics {
    pub(super) fn count(&self, state: &State) {
        // Deleted topics and groups must no longer be shown.
        for gauges in [&self.ready, &self.delayed, &self.leased, &self.dead, &self.oldest] {
            gauges.clear();
        }
        let now = clock::now_ms();
        for (name, topic) in &state.data().queue.topics {
            for (group, group_state) in &topic.groups {
                let waiting = GroupBacklog::of(state.queue(), topic, group_state);
                let label = GroupLabels { topic: name.to_string(), group: group.to_string() };
                let age_s = waiting.since.map_or(0, |since| now.saturating_sub(since) / 1000);
                for (gauges, value) in [
                    (&self.ready, waiting.ready),
                    (&self.delayed, waiting.delayed),
                    (&self.leased, waiting.leased),
                    (&self.dead, waiting.dead),
                    (&self.oldest, age_s),
                ] {
                    gauges.get_or_create(&label).set(value);
                }
            }
        }
    }

    pub(super) fn register(&self, to: &mut MetricRegistry) {
        for (name, help, gauges) in [
            ("topic_ready", "Messages ready to be leased", &self.ready),
            ("topic_delayed", "Messages waiting for a retry", &self.delayed),
            ("topic_leased", "Messages leased to a worker", &self.leased),
            ("topic_dead", "Dead letters of a group", &self.dead),
            ("topic_oldest_seconds", "Age of the oldest unfinished message", &self.oldest),
        ] {
            to.register(name, help, gauges.clone());
        }
    }
}

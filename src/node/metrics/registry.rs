//! The registry of a node's metrics. A scrape shows no labels of a family without samples, so the registry can add blank
//! samples for the reference.

use std::hash::Hash;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Metric, Registry, Unit};

pub(super) trait BlankSample {
    /// Adds a sample with default label values. A metric without labels always has a sample.
    fn add_blank_sample(&self) {}
}

impl<N, A> BlankSample for Counter<N, A> {}
impl<N, A> BlankSample for Gauge<N, A> {}
impl BlankSample for Histogram {}

impl<S: Clone + Default + Eq + Hash, M> BlankSample for Family<S, M> {
    fn add_blank_sample(&self) {
        drop(self.get_or_create(&S::default()));
    }
}

pub(super) struct MetricRegistry {
    pub(super) inner: Registry,
    adds_blank_samples: bool,
}

impl MetricRegistry {
    pub(super) fn new() -> Self {
        Self { inner: Registry::with_prefix("stockraft"), adds_blank_samples: false }
    }

    pub(super) fn with_blank_samples() -> Self {
        Self { adds_blank_samples: true, ..Self::new() }
    }

    pub(super) fn register(&mut self, name: &str, help: &str, metric: impl Metric + BlankSample) {
        if self.adds_blank_samples {
            metric.add_blank_sample();
        }
        self.inner.register(name, help, metric);
    }

    pub(super) fn register_with_unit(
        &mut self,
        name: &str,
        help: &str,
        unit: Unit,
        metric: impl Metric + BlankSample,
    ) {
        if self.adds_blank_samples {
            metric.add_blank_sample();
        }
        self.inner.register_with_unit(name, help, unit, metric);
    }
}

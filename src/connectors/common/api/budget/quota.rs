//! The quotas of a service, as its kind declares them.

use crate::api::{ApiCall, HttpResponse};

/// Work that must not wait long for a quota.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work {
    /// Lists changed orders.
    Polls,
    /// Fetches single orders.
    Fetches,
    /// Reads and sets quantities by single calls.
    Pushes,
    /// Submits a feed. Its quantities would grow old during a wait, so the call is put off instead.
    Feeds,
}

/// One token bucket of a service.
pub(crate) struct QuotaSpec {
    /// The method and path of its calls. `*` is any one segment, and a query names one parameter that they must have.
    pub(super) route: &'static str,
    pub(super) per_second: f64,
    pub(super) burst: f64,
    pub(super) serves: &'static [Work],
}

impl QuotaSpec {
    pub(crate) const fn new(route: &'static str, per_second: f64, burst: f64) -> Self {
        Self { route, per_second, burst, serves: &[] }
    }

    pub(crate) const fn per_minute(route: &'static str, calls: f64) -> Self {
        Self::new(route, calls / 60.0, calls)
    }

    pub(crate) const fn per_hour(route: &'static str, calls: f64) -> Self {
        Self::new(route, calls / 3_600.0, calls)
    }

    pub(crate) const fn serving(self, serves: &'static [Work]) -> Self {
        Self { serves, ..self }
    }

    pub(super) fn covers(&self, call: &ApiCall) -> bool {
        let (method, target) = self.route.split_once(' ').unwrap_or_default();
        let (path, parameter) = target.split_once('?').unwrap_or((target, ""));
        let mut segments = call.path().split('/');
        method == call.method.as_str()
            && path.split('/').all(|own| segments.next().is_some_and(|it| own == "*" || own == it))
            && segments.next().is_none()
            && (parameter.is_empty() || call.target.split(['?', '&']).any(|it| it == parameter))
    }
}

/// All quotas of a service. A call that none covers never waits.
pub(crate) struct ServiceQuotas {
    pub(crate) quotas: &'static [QuotaSpec],
    /// Most tokens that one call takes.
    pub(crate) cost_max: f64,
    pub(crate) usage: fn(&HttpResponse) -> QuotaUsage,
}

/// The facts that a response reports about its quota.
#[derive(Default)]
pub(crate) struct QuotaUsage {
    pub(crate) per_second: Option<f64>,
    pub(crate) burst: Option<f64>,
    /// Tokens after the call.
    pub(crate) left: Option<f64>,
    /// No tokens are added for this time.
    pub(crate) refills_in_ms: Option<u64>,
    /// Tokens that the call needed to be accepted.
    pub(crate) cost: Option<f64>,
}

/// The size of a call to a service that computes a cost for each. Any other call takes one token.
#[derive(Clone, Copy)]
pub(crate) struct CallWeight {
    /// Calls of one shape have the same cost for each unit.
    pub(crate) shape: u64,
    /// At least 1.
    pub(crate) units: f64,
    /// The cost of a unit until the service has reported one.
    pub(crate) estimate: f64,
}

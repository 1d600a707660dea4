//! The calls of one channel on this node, whichever task makes them: their number against the daily quota, the version of the API
//! that responds, and their copies during a recording.

use std::sync::Arc;

use hyper::HeaderMap;
use parking_lot::Mutex;

use super::ApiCall;
use super::budget::ChannelBudget;
use super::recording::{Exchange, OpenExchange};

/// Most bytes of the bodies in a recording.
const RECORDED_BYTES_MAX: usize = 8 << 20;
/// Most exchanges in a recording.
const RECORDED_MAX: usize = 500;

/// The quota that a call is taken from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Quota {
    /// The one that `rate.per_day` describes.
    #[default]
    Daily,
    /// Another quota of the service. Its calls do not count against `rate.per_day`.
    Separate,
}

/// A response in another version of the API than the call asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OtherVersion {
    /// The version of the call.
    pub requested: String,
    /// The version of the response.
    pub served: String,
}

/// The measurements of one channel.
#[derive(Default)]
pub struct CallMeter(Mutex<Measurements>, Arc<ChannelBudget>);

#[derive(Default)]
struct Measurements {
    /// The day of the quota that `unreported` belongs to.
    day: Option<u64>,
    /// Calls of the daily quota that the cluster does not know of yet.
    unreported: u64,
    /// True if the last call got no response. Reading it resets it to `None`.
    unanswered: Option<bool>,
    other_version: Option<OtherVersion>,
    recording: Option<Vec<Exchange>>,
}

impl CallMeter {
    /// The budgets that the measured calls share.
    pub fn budget(&self) -> &ChannelBudget {
        &self.1
    }

    /// The calls of a day that are not reported yet. Those of earlier days are dropped.
    pub fn unreported(&self, day: u64) -> u64 {
        let mut all = self.0.lock();
        if all.day.replace(day).is_some_and(|candidate| candidate != day) {
            all.unreported = 0;
        }
        all.unreported
    }

    /// Takes the unreported calls, for a report.
    pub fn take(&self) -> u64 {
        std::mem::take(&mut self.0.lock().unreported)
    }

    /// Adds calls to the unreported ones.
    pub fn add(&self, calls: u64) {
        self.0.lock().unreported += calls;
    }

    pub fn set_unanswered(&self, is_unanswered: bool) {
        self.0.lock().unanswered = Some(is_unanswered);
    }

    /// Returns whether the last call got no response; `None` if no call has ended since this was last asked.
    pub fn take_unanswered(&self) -> Option<bool> {
        self.0.lock().unanswered.take()
    }

    /// The versions of the last call, if they differed.
    pub fn other_version(&self) -> Option<OtherVersion> {
        self.0.lock().other_version.clone()
    }

    /// Begins to keep copies of the exchanges.
    pub fn begin_recording(&self) {
        self.0.lock().recording = Some(Vec::new());
    }

    /// Ends the recording, and returns its exchanges.
    pub fn end_recording(&self) -> Vec<Exchange> {
        self.0.lock().recording.take().unwrap_or_default()
    }
}

tokio::task_local! {
    static METER: Arc<CallMeter>;
    static QUOTA: Quota;
}

/// Runs the calls of a channel.
pub async fn measured<F: Future>(meter: Arc<CallMeter>, calls: F) -> F::Output {
    METER.scope(meter, calls).await
}

/// Runs calls that find sales. The daily quota must not stop them, so they do not count against it.
pub async fn outside_budget<F: Future>(calls: F) -> F::Output {
    QUOTA.scope(Quota::Separate, calls).await
}

pub(super) fn budget() -> Option<Arc<ChannelBudget>> {
    METER.try_with(|meter| Arc::clone(&meter.1)).ok()
}

fn with<T>(change: impl FnOnce(&mut Measurements) -> T) -> Option<T> {
    METER.try_with(|meter| change(&mut meter.0.lock())).ok()
}

pub(super) fn count(quota: Quota) {
    if quota == Quota::Daily && QUOTA.try_get().unwrap_or_default() == Quota::Daily {
        with(|all| all.unreported += 1);
    }
}

pub(super) fn record_unanswered(is_unanswered: bool) {
    with(|all| all.unanswered = Some(is_unanswered));
}

/// Compares the version that a call has `expected` in a header with that of its response.
pub(super) fn record_version(expected: Option<(&'static str, String)>, headers: &HeaderMap) {
    let Some((header, requested)) = expected else { return };
    if let Some(served) = headers.get(header).and_then(|value| value.to_str().ok()) {
        let other = (served != requested)
            .then(|| OtherVersion { requested, served: super::quoted(served) });
        with(|all| all.other_version = other);
    }
}

/// The copy of a call, if one is wanted.
pub(super) fn begin(call: &ApiCall) -> Option<OpenExchange> {
    let has_room = with(|all| Some(all.recording.as_ref()?.len() < RECORDED_MAX))??;
    (has_room && !call.is_secret).then(|| OpenExchange::of(call))
}

pub(super) fn record(exchange: Exchange) {
    with(|all| {
        let recording = all.recording.as_mut()?;
        let sizes = recording
            .iter()
            .chain([&exchange])
            .map(|exchange| exchange.request.len() + exchange.response.len());
        (sizes.sum::<usize>() <= RECORDED_BYTES_MAX).then(|| recording.push(exchange))
    });
}

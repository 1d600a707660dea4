//! The check before each call. It is in one place, so that no client can forget it, however many calls it makes for one
//! push.
//!
//! On most channels a push is several calls: a reading, a document, an upload, a feed and status checks. If the rate
//! and the lease were checked only at the start, a process that was paused between two calls would continue after
//! another node has claimed the channel. Each call names the epoch of its owner (`stockraft-epoch`). No channel needs
//! it, but a record of calls then shows that no call of a former owner came after one of the next.
//!
//! A restored copy of a cluster must change nothing outside. So each call that is no `GET` and is not
//! [marked as harmless](super::ApiCall::harmless_if) needs the consent of [`restrict_effects`].

use std::sync::{Arc, OnceLock};

use futures::future::BoxFuture;

use super::NoResponse;
use super::meter::{self, Quota};
use crate::QuantityRow;

type EffectsCheck = Box<dyn Fn() -> Result<(), &'static str> + Send + Sync>;

static EFFECTS: OnceLock<EffectsCheck> = OnceLock::new();

/// Sets the check for all calls of this process that may change something. Its error says why none may be made.
pub fn restrict_effects(check: EffectsCheck) {
    EFFECTS.get_or_init(|| check);
}

/// Returns an error while this process must change nothing outside.
pub(super) fn allow_effect() -> Result<(), NoResponse> {
    EFFECTS
        .get()
        .map_or(Ok(()), |check| check())
        .map_err(|reason| NoResponse::Unsent(reason.into()))
}

/// Allows calls one by one.
pub trait Gate: Send + Sync {
    /// Returns once a call may be made. For a push, it returns the epoch of the owner. An error says why the call must
    /// not be made at all.
    fn pass(&self) -> BoxFuture<'_, Result<Option<u64>, String>>;

    /// Returns true if a row is still the newest push of its SKU.
    fn is_newest(&self, _: &QuantityRow) -> bool {
        true
    }

    /// Records the row that is about to be sent in place of the intended one.
    fn record_adapted(&self, _: &QuantityRow) {}
}

tokio::task_local! {
    static GATE: Arc<dyn Gate>;
}

/// Runs calls that must all pass a gate.
pub async fn through<F: Future>(gate: Arc<dyn Gate>, calls: F) -> F::Output {
    GATE.scope(gate, calls).await
}

/// Waits until a call may be made, if there is a gate.
pub async fn pass() -> Result<Option<u64>, NoResponse> {
    pass_for(Quota::Daily).await
}

/// Waits until the gate, if there is one, allows a call. Counts the call against `quota`.
pub(super) async fn pass_for(quota: Quota) -> Result<Option<u64>, NoResponse> {
    let epoch = match GATE.try_with(Arc::clone) {
        Ok(gate) => gate.pass().await.map_err(NoResponse::Unsent)?,
        Err(_) => None,
    };
    meter::count(quota);
    Ok(epoch)
}

/// Returns true if a row is still the newest push of its SKU. A client that makes calls for minutes before it submits
/// quantities checks this right before.
#[must_use]
pub fn is_newest(row: &QuantityRow) -> bool {
    GATE.try_with(|gate| gate.is_newest(row)).unwrap_or(true)
}

/// Tells the pusher which row is about to be sent. A call without a response could not return that.
pub(crate) fn record_adapted(row: &QuantityRow) {
    GATE.try_with(|gate| gate.record_adapted(row)).unwrap_or_default();
}

/// Runs calls while a SKU gets a newer push.
#[cfg(test)]
pub(crate) async fn overtaken<F: Future>(sku: &'static str, calls: F) -> F::Output {
    struct Overtaken(&'static str);

    impl Gate for Overtaken {
        fn pass(&self) -> BoxFuture<'_, Result<Option<u64>, String>> {
            Box::pin(std::future::ready(Ok(None)))
        }

        fn is_newest(&self, row: &QuantityRow) -> bool {
            row.place.sku != self.0
        }
    }

    through(Arc::new(Overtaken(sku)), calls).await
}

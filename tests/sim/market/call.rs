//! A call on its way from a node to a simulated marketplace, and back.

use std::time::Duration;

use marketplace::SetResult;
use tokio::sync::oneshot;
use tokio::time::sleep;

use crate::world::{Sim, World};
use connectors::api::ApiError;
use connectors::{PushError, RowOutcome};
use runtime::task;

/// The fate of a call.
#[derive(Clone)]
pub(crate) enum CallFate {
    Answered,
    /// It is answered with this error, and not carried out.
    Refused(PushError),
    /// It never arrives.
    Lost,
    /// It is carried out, and the answer is lost.
    Unanswered,
    /// It is held up for this time, which is longer than the caller waits.
    Late(Duration),
}

impl CallFate {
    /// The fate of all calls to a marketplace that is down.
    pub(crate) fn down() -> Self {
        Self::Refused(PushError::Refused("no connection".into()))
    }
}

/// The course of one call.
pub(crate) struct CallPlan {
    pub(crate) fate: CallFate,
    pub(crate) there: Duration,
    pub(crate) back: Duration,
    /// How long the caller waits for an answer.
    pub(crate) timeout: Duration,
    /// The time after which it arrives a second time, if it does.
    pub(crate) repeated_after: Option<Duration>,
}

impl CallPlan {
    /// Makes the call. It is carried out even if the caller is gone by then.
    pub(crate) async fn run<T: Send + 'static>(
        self,
        sim: &Sim,
        mut carry_out: impl FnMut(&mut World) -> T + Send + 'static,
    ) -> Result<T, PushError> {
        let Self { fate, there, back, timeout, repeated_after } = self;
        let arrives_after = match fate {
            CallFate::Refused(error) => {
                sleep(there + back).await;
                return Err(error);
            }
            CallFate::Lost => None,
            CallFate::Answered | CallFate::Unanswered => Some(there),
            CallFate::Late(wait) => Some(there + wait),
        };
        let (sim, (done, response)) = (sim.clone(), oneshot::channel());
        task::spawn(async move {
            let Some(there) = arrives_after else { return };
            sleep(there).await;
            let result = sim.with(&mut carry_out);
            sleep(back).await;
            let _ = done.send(result);
            if let Some(later) = repeated_after {
                sleep(later).await;
                sim.with(carry_out);
            }
        });
        if matches!(fate, CallFate::Answered)
            && let Ok(result) = response.await
        {
            return Ok(result);
        }
        sleep(timeout).await;
        Err(PushError::Unknown("no answer".into()))
    }
}

/// The outcome of each row of a call that sets all rows or none.
pub(crate) fn outcomes(result: &SetResult) -> Vec<RowOutcome> {
    let other =
        if result.stale.contains(&true) { RowOutcome::Untouched } else { RowOutcome::Confirmed };
    result
        .stale
        .iter()
        .map(|is_stale| if *is_stale { RowOutcome::Stale } else { other.clone() })
        .collect()
}

/// The error of a call that reads orders.
pub(crate) fn api_error(error: PushError) -> ApiError {
    match error {
        PushError::Limited { wait_ms } => ApiError::Limited { wait_ms },
        other => ApiError::Unreachable(other.to_string()),
    }
}

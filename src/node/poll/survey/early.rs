//! Starts a drift check early when several listings of a channel drift together.
//!
//! An app, an import or a restore changes many quantities at once, often without a webhook. Pushes find only those of the
//! SKUs that sell. The others would stay wrong until the scheduled check.

use state::limits::MINUTE_MS;
use state::{Millis, State};
use tokio::time::sleep;

use super::Survey;
use crate::inbox::RecordStore;
use crate::poll::{IDLE, Poller};
use crate::replica::cluster_view::ClusterView;

/// Drifts within a minute that suggest a common cause.
const TOGETHER_MIN: usize = 3;
/// Drifts that are found this soon after a check are its own results.
const OWN_RESULTS_MS: Millis = MINUTE_MS;

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Returns once several new drifts were found together, and a survey may run. Call it at the end of a survey.
    pub(super) async fn drifts_spread(&self, survey: Survey) {
        let (name, surveyed_at) = (self.channel.name.as_str(), (self.clock)());
        loop {
            sleep(IDLE).await;
            if self.may_survey(survey)
                && self.cluster.read_state(|state| have_spread(state, name, surveyed_at))
            {
                return;
            }
        }
    }
}

/// Returns true if several drifts of a channel were found within a minute, and after its last survey, audit or check.
fn have_spread(state: &State, name: &str, surveyed_at: Millis) -> bool {
    let Some(channel) = state.data().channels.get(name) else { return false };
    let after = surveyed_at.max(channel.reconciled) + OWN_RESULTS_MS;
    let drifts = state.data().drifts.by_listing().entries().iter();
    let drifts = drifts.filter(|(id, _)| id.channel() == name);
    let mut found: Vec<Millis> =
        drifts.filter_map(|(_, drift)| drift.edits.found_at).filter(|at| *at > after).collect();
    found.sort_unstable();
    let later = found.iter().skip(TOGETHER_MIN - 1);
    found.iter().zip(later).any(|(first, last)| *last <= first + MINUTE_MS)
}

//! Starts a drift check early when several listings of a channel drift together.
//!
//! An app, an import or a restore changes many quantities at once, often without a webhook. Pushes find only those of the
//! SKUs that sell. The others would stay wrong until the scheduled check.

use state::limits::MINUTE_MS;
use state::{Millis, State};
use tokio::time::{Duration, sleep};

use super::Survey;
use crate::inbox::RecordStore;
use crate::poll::{IDLE, Poller};
use crate::replica::cluster_view::ClusterView;

/// Drifts within a minute that suggest a common cause.
const TOGETHER_MIN: usize = 3;
/// The shortest pause before an early check.
const PAUSE: Duration = Duration::from_secs(60);

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Returns once several drifts were found together after `surveyed_at`, and a survey may run. Those that the last survey
    /// found count too, because the writer may not have finished.
    pub(super) async fn drifts_spread(&self, survey: Survey, surveyed_at: Millis) {
        sleep(PAUSE).await;
        let is_due = |state: &State| have_spread(state, &self.channel.name, surveyed_at);
        while !(self.may_survey(survey) && self.cluster.read_state(is_due)) {
            sleep(IDLE).await;
        }
    }
}

/// Returns true if several drifts of a channel were found within a minute, and `after` a time.
fn have_spread(state: &State, name: &str, after: Millis) -> bool {
    let drifts = state.data().drifts.by_listing.entries().iter();
    let drifts = drifts.filter(|(id, _)| id.channel() == name);
    let mut found: Vec<Millis> =
        drifts.filter_map(|(_, drift)| drift.edit.found_at).filter(|at| *at > after).collect();
    found.sort_unstable();
    let later = found.iter().skip(TOGETHER_MIN - 1);
    found.iter().zip(later).any(|(first, last)| *last <= first + MINUTE_MS)
}

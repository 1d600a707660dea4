//! Decides when this node may stand for election.
//!
//! openraft's timeouts are fixed when a node starts, and are short enough to replace a killed leader fast. But a
//! healthy leader that is far away may be late with several heartbeats, because a lost packet is sent again only after
//! one or two round trips. So its followers wait longer, by the measured round trip.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use crate::log::Recovery;
use crate::removal::LeaderContact;
use crate::transport::peers::Peers;
use crate::types::Core;

/// A leader is given up after this many round trips of silence, if openraft's own timeout is over too.
const ROUND_TRIPS: u32 = 15;
/// Most random round trips that are added. If followers stood for election together, they would split the votes.
const ROUND_TRIPS_MORE: u32 = 10;

/// Prevents the node from standing for election until it has all committed entries, and after that while the silence of
/// its leader can be explained by the distance. A node that founds a cluster can stand at once, and one that drains
/// never stands again.
pub(crate) fn run(
    core: Core,
    recovery: Recovery,
    peers: Arc<Peers>,
    leader_contact: &LeaderContact,
    pause: Duration,
    draining: CancellationToken,
) -> impl Future<Output = ()> + Send + use<> {
    core.runtime_config().elect(recovery.is_complete());
    let mut leader_contact = leader_contact.last();
    let settings = core.clone();
    let follow = async move {
        while !recovery.is_complete() {
            tokio::time::sleep(pause).await;
        }
        let metrics = core.metrics();
        loop {
            let last = *leader_contact.borrow_and_update();
            let leader = metrics.borrow_watched().current_leader;
            let round_trip = leader.and_then(|leader| peers.health(leader).round_trip);
            let until = last + silence_timeout(round_trip.unwrap_or_default());
            core.runtime_config().elect(until <= Instant::now());
            if timeout_at(until, leader_contact.changed()).await.is_err() {
                core.runtime_config().elect(true);
                if leader_contact.changed().await.is_err() {
                    return;
                }
            }
        }
    };
    async move {
        draining.run_until_cancelled(follow).await;
        settings.runtime_config().elect(false);
    }
}

/// How long a leader at this distance may be silent.
fn silence_timeout(round_trip: Duration) -> Duration {
    let more = round_trip * ROUND_TRIPS_MORE;
    round_trip * ROUND_TRIPS
        + more.mul_f64(f64::from(getrandom::u32().unwrap_or_default()) / f64::from(u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    // With the same time for all distances, a leader nearby would be replaced late, or a leader on another continent
    // again and again.
    #[test]
    fn patience_grows_with_the_distance() {
        for _ in 0..100 {
            assert!(silence_timeout(Duration::from_millis(1)) <= Duration::from_millis(25));
            let far = silence_timeout(Duration::from_millis(200));
            assert!((3_000..=5_000).contains(&far.as_millis()), "{far:?}");
        }
    }
}

//! Channels of a node's config file that the cluster lacks. The file defines channels only when the cluster is founded.

use state::Data;

use super::CHECK_INTERVAL;
use crate::replica::cluster_view::ClusterView;
use config::Config;
use types::errors;

/// The names of these channels. Before the cluster is founded there are none.
#[must_use]
pub fn missing_channels(config: &Config, data: &Data) -> Vec<String> {
    let names =
        config.channels.iter().filter(|channel| !channel.is_connected).map(|channel| &channel.name);
    names.filter(|name| data.seeded && !data.channels.contains_key(*name)).cloned().collect()
}

/// The suggested fix for a channel that the cluster lacks.
#[must_use]
pub fn missing_channel_hint(name: &str) -> String {
    errors::only_in_config(name)
}

/// Warns of each such channel, once this node has caught up with the log.
pub(super) async fn warn(config: &Config, cluster: &impl ClusterView) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let status = cluster.status();
        let is_caught_up = status.leader.is_some() && status.applied >= status.committed;
        if is_caught_up && cluster.read_state(|state| state.data().seeded) {
            break;
        }
    }
    for channel in cluster.read_state(|state| missing_channels(config, state.data())) {
        tracing::warn!(channel, "{}", missing_channel_hint(&channel));
    }
}

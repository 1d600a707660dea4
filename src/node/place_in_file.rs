//! Tells the cluster that this node's config file names another default place, so that the former one is set to 0.
//!
//! Files differ while they are changed one by one. Quantities go where the file of the channel's owner says, so only that counts.

use std::time::Duration;

use config::ChannelConfig;
use state::channel::connections::{ConnectionEvent, PlaceInFile};
use state::{Command, NodeId};

use crate::replica::cluster_view::{ClusterMember, ClusterView as _};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs while this node has the channel's settings. Returns at once unless its file names a default place.
pub async fn run(channel: ChannelConfig, node: NodeId, cluster: ClusterMember) {
    let Some(api) = channel.api.as_ref().filter(|_| !channel.is_connected) else { return };
    let Some(place) = &api.location_id else { return };
    loop {
        let has_moved = cluster.read_state(|state| {
            state.data().channels.get(&channel.name).is_some_and(|stored| {
                stored.sells()
                    && stored.owner.is_some_and(|owner| owner.node == node)
                    && stored.places.pushed_to.as_ref() != Some(place)
            })
        });
        if has_moved {
            let in_file =
                PlaceInFile { node, place: place.clone(), base_url: api.base_url.clone() };
            let event = ConnectionEvent::Moved(in_file);
            let command = Command::Connection { channel: channel.name.clone(), event };
            if let Err(error) = cluster.propose(&command, PROPOSE_TIMEOUT).await {
                tracing::debug!(%error, "the new default location has to wait");
            }
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

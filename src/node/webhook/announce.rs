//! Tells the cluster at which addresses this node receives a channel's webhooks and checkouts, and that it sends webhooks.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cluster::Role;
use config::ChannelConfig;
use state::Command;
use state::channel::connections::ConnectionEvent;
use state::channel::webhook_route::RouteEvent;

use crate::metrics::NodeMetrics;
use crate::replica::cluster_view::{ClusterMember, ClusterView as _};

/// The time between two looks until the cluster has this node's addresses, and afterwards.
const RETRY: Duration = Duration::from_secs(1);
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs while this node has the channel's settings. So no subscription moves to a node that never had its secret.
pub async fn run(
    channel: ChannelConfig,
    urls: BTreeSet<String>,
    cluster: ClusterMember,
    metrics: Arc<NodeMetrics>,
) {
    let name = &channel.name;
    let mut has_rested = false;
    let needs_urls = || {
        channel.webhook_url.is_some()
            || cluster.read_state(|state| state.data().protection(name).is_active)
    };
    loop {
        let status = cluster.status();
        let route = cluster.read_state(|state| {
            let data = state.data();
            let route = data.connections.watches.get(name).map(|watch| watch.route.clone());
            data.channels.contains_key(name).then(|| route.unwrap_or_default())
        });
        let route = if status.reaches_leader() && !status.removed { route } else { None };
        let Some(route) = route else {
            tokio::time::sleep(RETRY).await;
            continue;
        };
        let is_observed = has_rested && metrics.webhook_delays.last_received_ms(name).is_some();
        let is_needed = needs_urls();
        let event = if is_needed && route.addresses_of(status.id).ne(&urls) {
            let members = status.members.iter().map(|peer| peer.member.id).collect();
            RouteEvent::Addresses { node: status.id, urls: urls.clone(), members }
        } else if is_observed && !route.was_observed && status.role == Role::Leader {
            RouteEvent::Heard
        } else {
            let paired = async {
                while is_needed || !needs_urls() {
                    tokio::time::sleep(RETRY).await;
                }
            };
            has_rested |= tokio::time::timeout(CHECK_INTERVAL, paired).await.is_err();
            continue;
        };
        let command =
            Command::Connection { channel: name.clone(), event: ConnectionEvent::Route(event) };
        let is_committed = cluster.propose(&command, PROPOSE_TIMEOUT).await.is_ok();
        tokio::time::sleep(if is_committed { CHECK_INTERVAL } else { RETRY }).await;
    }
}

//! Finds webhooks that a channel has switched off. `WooCommerce` does so after several failures in a row, and leaves
//! them off. Polls continue, but they cost the shop more than webhooks, and find sales later.

use std::time::Duration;

use tokio::time::Instant;

use super::Poller;
use crate::inbox::RecordStore;
use crate::metrics::notes::{ChannelWork, NoteKind};
use crate::replica::cluster_view::ClusterView;

/// Time between two checks while all webhooks are on.
const EVERY: Duration = Duration::from_secs(3_600);
/// The same while some are off, so that the note ends soon after they are switched on.
const EVERY_WHILE_OFF: Duration = Duration::from_secs(60);

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Shows operators which webhooks the channel no longer sends, if the check is `due`.
    pub(super) async fn record_silenced(&self, due: &mut Instant) {
        if Instant::now() < *due || self.channel.webhook_url.is_some() {
            return;
        }
        *due = Instant::now() + EVERY;
        let name = &self.channel.name;
        let topics = match self.source.silenced(&format!("/webhooks/{name}")).await {
            Ok(topics) => topics,
            // The key may have no right to read webhooks, and needs none.
            Err(error) => {
                tracing::debug!(channel = name, %error, "its webhooks cannot be looked at");
                return;
            }
        };
        let reason =
            (!topics.is_empty()).then(|| NoteKind::WebhooksDisabled.with(topics.join(", ")));
        if reason.is_some() {
            *due = Instant::now() + EVERY_WHILE_OFF;
        }
        self.note(ChannelWork::Webhooks, reason);
    }
}

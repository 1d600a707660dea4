//! Finds webhooks that a channel has switched off. `WooCommerce` does so after several failures in a row, and leaves
//! them off. Polls continue, but sales arrive minutes later than before.

use super::Poller;
use crate::inbox::RecordStore;
use crate::replica::agreed::ClusterView;
use connectors::OrderSource;

impl<O: OrderSource, A: ClusterView, S: RecordStore> Poller<O, A, S> {
    /// Shows operators which webhooks the channel no longer sends.
    pub(super) async fn note_silenced(&self) {
        let name = &self.channel.name;
        let topics = match self.source.silenced(&format!("/webhooks/{name}")).await {
            Ok(topics) => topics,
            // The key may have no right to read webhooks, and needs none.
            Err(error) => {
                tracing::debug!(channel = name, %error, "its webhooks cannot be looked at");
                return;
            }
        };
        let why = (!topics.is_empty()).then(|| {
            let topics = topics.join(", ");
            format!("the channel switched off {topics} after failures. Switch them on again there")
        });
        self.measures.notes.listing(name, "webhooks", why.as_deref());
    }
}

//! Asks for the place that pushes reach without `api.location_id`. Orders at that place need no mapping.
//!
//! Every node asks, because every node lists the channel's conditions.

use std::time::Duration;

use runtime::Backoff;
use tokio::time::sleep;

use super::{Poller, RETRY_DELAY, RETRY_DELAY_MAX};
use crate::inbox::RecordStore;
use crate::metrics::notes::DefaultPlace;
use crate::replica::cluster_view::ClusterView;

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Returns once the channel has responded. A new config asks again.
    pub(super) async fn find_default_place(&self) {
        if self.channel.api.as_ref().is_none_or(|api| api.location_id.is_some()) {
            return;
        }
        let (name, notes) = (self.channel.name.as_str(), &self.metrics.notes);
        notes.set_default_place(name, DefaultPlace::Requested);
        let mut pause = Duration::ZERO;
        let place = loop {
            match self.source.default_place().await {
                Err(error) if error.passes() => {
                    pause = Backoff::new(RETRY_DELAY, RETRY_DELAY_MAX).after(pause);
                    sleep(pause.max(Duration::from_millis(error.wait_ms()))).await;
                }
                response => break response.ok().flatten(),
            }
        };
        notes.set_default_place(name, place.map_or(DefaultPlace::Unknown, DefaultPlace::Listed));
    }
}

//! Lets raises wait after a restore, until the orders since the backup are polled. `machine::restore` begins that wait.

use alloc::collections::BTreeSet;
use alloc::string::String;

use records::machine::identity::Restored;

use crate::engine::{Engine, Work};

impl Engine {
    /// Stops waiting for the orders of channels that were removed.
    pub(crate) fn expire_restore(&mut self, work: &mut Work) {
        let Some(restored) = self.data.awaits_orders() else { return };
        let removed =
            restored.awaited.iter().filter(|name| !self.data.channels.contains_key(*name));
        let removed: BTreeSet<String> = removed.cloned().collect();
        self.stop_awaiting(work, |_, name| removed.contains(name));
    }

    /// Stops waiting for the channels that `is_over` picks. After the last one, all listings get their targets.
    pub(super) fn stop_awaiting(
        &mut self,
        work: &mut Work,
        is_over: impl Fn(&Restored, &str) -> bool,
    ) {
        let Some(mut restored) = self.data.awaits_orders().cloned() else { return };
        let left = restored.awaited.iter().filter(|name| !is_over(&restored, name));
        restored.awaited = left.cloned().collect();
        let is_complete = restored.awaited.is_empty();
        *self.data.restored_mut() = Some(restored);
        if is_complete {
            self.walk(work);
        }
    }
}

//! The tables that `audit` owns, and the changes that other areas may make to them.

use crate::Millis;
use crate::audit::Audits;
use crate::engine::ownership::{GuardedData, owns};

owns! {
    audits_mut => audits: Audits,
}

impl GuardedData {
    /// Sets the time from which audits are expected, unless it is set.
    pub(crate) const fn begin_audits(&mut self, now: Millis) {
        let audits = self.audits_mut();
        if audits.since == 0 {
            audits.since = now;
        }
    }

    /// Drops the audits of a removed channel.
    pub(crate) fn forget_audits(&mut self, channel: &str) {
        self.audits_mut().channels.remove(channel);
    }
}

//! Looks up a channel's checkout protection: whether its shop requests a hold before each sale.

use super::PluginVersion;
use crate::Data;

pub use records::sync::checkout::protection::CheckoutProtection;

impl Data {
    /// The heartbeat and counters of a channel's checkout; inactive if the shop never sent a
    /// request.
    #[must_use]
    pub fn protection(&self, channel: &str) -> CheckoutProtection {
        self.connections.watches.get(channel).map(|watch| watch.checkout).unwrap_or_default()
    }

    /// Returns true if a shop is paired, and has reported neither this version of its plugin nor a later one.
    #[must_use]
    pub fn has_plugin_before(&self, channel: &str, version: PluginVersion) -> bool {
        let protection = self.protection(channel);
        protection.is_active && protection.plugin() < Some(version)
    }
}

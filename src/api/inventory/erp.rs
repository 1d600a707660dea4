//! The work of an ERP, and the causes of its differences from the ledger.

use std::collections::BTreeMap;

use config::ChannelConfig;
use state::channel::Channel;
use state::erp::{DatabaseStage, DifferenceCause};
use state::ledger::{Comparison, Level};
use state::order::OrderSet;

use context::AdminApi;
use schema::channels::ErpDetails;
use types::errors;

/// Deliveries that the status counts.
const COUNTED_MAX: usize = 10_000;

/// The work of a channel, if it is an ERP.
#[must_use]
pub fn details(state: &state::State, name: &str, channel: &Channel) -> Option<ErpDetails> {
    let count = |set| state.order_index().ranks(set, None).take(COUNTED_MAX).count();
    let count = |set| if channel.erp.delivers { count(set) } else { 0 };
    channel.definition.shows_on_hand().then(|| ErpDetails {
        deliveries: channel.erp.delivers,
        deliveries_due: count(OrderSet::Undelivered),
        deliveries_waiting: count(OrderSet::DeliveryWaits),
        opening: channel.erp.opening.is_some(),
        restored: matches!(channel.erp.database.stage, DatabaseStage::Restored(_)),
        resyncing: channel.erp.database.is_resyncing(),
        master: state.is_master(name),
    })
}

/// The likely cause of the difference between a level and an ERP, with its fix.
#[must_use]
pub fn cause(level: &Level, compared: &Comparison) -> String {
    let channel = &compared.channel;
    if let Some(followed) = compared.followed {
        if followed.kept != 0 {
            return format!(
                "the ERP's quantity was rejected, so the stock here differs by {:+}: to end that, accept the difference or count there",
                followed.kept.floor()
            );
        } else if compared.others.is_empty() {
            return "the next reading of the ERP sets the stock here".into();
        }
    }
    match level.difference_cause() {
        DifferenceCause::Uncounted => errors::never_counted(channel),
        DifferenceCause::OnlyInLedger(units) => format!(
            "the ERP lacks movements made in shops or here, {units:+} in all: record them there, or count there"
        ),
        DifferenceCause::Unknown if compared.on_hand > level.on_hand => {
            "the ERP has more units, and no recorded movement explains them: count there. If it has an open delivery \
             whose goods have left, validate that first"
                .into()
        }
        DifferenceCause::Unknown => {
            "the ERP has fewer units, and no recorded movement explains that: count there. First check for an unrecorded message, \
             a return that only a shop has restocked, and a marked copy without a known original"
                .into()
        }
    }
}

/// The cause of a level's drift of so many units.
pub(super) fn drift_cause(level: &Level, compared: &Comparison, units: i64) -> String {
    if compared.followed.is_some() && !compared.is_listed {
        format!(
            "the ERP's quantity has changed the stock here by {units:+}: to take that back, reject the difference"
        )
    } else {
        cause(level, compared)
    }
}

/// The newest settings of a channel. A changed connection reaches this node's running config only a moment later.
#[must_use]
pub fn config(admin: &AdminApi, name: &str) -> Option<ChannelConfig> {
    let running = admin.config.channel(name);
    let in_file = running.filter(|channel| !channel.is_connected).cloned();
    in_file.or_else(|| admin.vault.channel(name).ok()).or_else(|| running.cloned())
}

/// The ledger's locations that warehouses are mapped to, by ERP. An ERP is left out if this node lacks its settings.
pub type Warehouses = BTreeMap<String, Vec<String>>;

#[must_use]
pub fn warehouses(admin: &AdminApi) -> Warehouses {
    let mut erps = admin.read().state().data().channels.clone();
    erps.retain(|_, channel| channel.definition.shows_on_hand());
    let configs = erps.keys().filter_map(|name| config(admin, name));
    configs
        .map(|channel| (channel.name.clone(), channel.erp_locations().cloned().collect()))
        .collect()
}

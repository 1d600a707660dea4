//! Decides which listings the *master* of their stock does not confirm: an ERP, a marketplace's warehouse or a feed.
//!
//! A channel's audit compares its listings with the ledger. That verifies them only if the ledger agrees with the master.

use std::collections::{BTreeMap, BTreeSet};

use state::audit::FindingSubject;
use state::changes::StockFeed;
use state::channel::Channel;
use state::locations::Manager;
use state::{Data, Id, State};

use super::withheld;
use crate::channel_faults;
use crate::items::named;
use context::AdminApi;
use inventory::feeds;
use schema::conditions::{Code, Condition};

/// The differing levels whose listings are counted one by one. Beyond that, no listing counts as verified.
pub(super) const TRACED_MAX: usize = 1_000;

/// The reason why the ledger may lack a master's current numbers.
#[derive(Clone, Copy)]
enum Doubt {
    Restored,
    Held,
    Rejected,
    Unreadable,
    Outdated,
}

impl Doubt {
    /// The name in the API, and the advice.
    const fn advice(self) -> (&'static str, &'static str) {
        match self {
            Self::Restored => ("restored", "Its database was restored. Resynchronise it."),
            Self::Held => ("held", "Its newest numbers are held back. See Needs attention."),
            Self::Rejected => ("rejected", "Its last file was rejected or undone. Get a new one."),
            Self::Unreadable => ("unreadable", "Its stock cannot be read. Check its connection."),
            Self::Outdated => ("outdated", "Its numbers are old. Check it, and audit again."),
        }
    }
}

/// A master whose current numbers the ledger may lack.
pub(super) struct DoubtedMaster {
    master: Manager,
    doubt: Doubt,
    error: Option<String>,
}

impl DoubtedMaster {
    pub(super) fn name(&self) -> &str {
        let (Manager::Channel(name) | Manager::Feed(name)) = &self.master;
        name
    }

    /// Returns true if a channel sells from one of its locations.
    pub(super) fn supplies(&self, data: &Data, channel: &Channel) -> bool {
        channel.locations().any(|at| data.manager_of(at).as_ref() == Some(&self.master))
    }

    pub(super) fn condition(&self) -> Condition {
        let (cause, advice) = self.doubt.advice();
        let condition =
            Condition::audit_awaits_master(named(self.name()), cause, advice).keyed(self.name());
        match &self.error {
            Some(error) => condition.reason(error.clone()),
            None => condition,
        }
    }
}

/// The masters in doubt. `lacking_orders` are the channels whose polls fail. Cheap.
pub(super) fn doubted(
    admin: &AdminApi,
    state: &State,
    lacking_orders: &[&str],
) -> Vec<DoubtedMaster> {
    let data = state.data();
    let channels = data
        .channels
        .keys()
        .filter_map(|name| of_channel(admin, state, name, lacking_orders.contains(&name.as_str())));
    let feeds = data.changes.feeds().iter().filter_map(|(name, feed)| of_feed(data, name, feed));
    let mut all: Vec<DoubtedMaster> = channels.chain(feeds).collect();
    let outdated = data.location_kinds.mirrors.iter().filter_map(|(at, mirror)| {
        let matters = mirror.is_outdated && data.shops_at(at).next().is_some();
        matters.then(|| Manager::Channel(mirror.channel.clone()))
    });
    let unread =
        if data.audits.ledger.is_requested() { Vec::new() } else { state.unread_masters() };
    for master in outdated.chain(unread) {
        if all.iter().all(|known| known.master != master) {
            all.push(DoubtedMaster { master, doubt: Doubt::Outdated, error: None });
        }
    }
    all
}

fn of_channel(
    admin: &AdminApi,
    state: &State,
    name: &str,
    lacks_orders: bool,
) -> Option<DoubtedMaster> {
    let (data, master) = (state.data(), Manager::Channel(name.into()));
    if !data.channels.get(name)?.erp.database.is_followed() {
        return Some(DoubtedMaster { master, doubt: Doubt::Restored, error: None });
    }
    if !state.is_polled_master(name) {
        return None;
    }
    let reported = channel_faults(admin, data, name).iter().find_map(|fault| match fault.code {
        Code::ErpStockVanished => Some(Doubt::Held),
        Code::ManagedStockFailing => Some(Doubt::Unreadable),
        _ => None,
    });
    let error = data.audits.of(Some(name)).reading.error;
    let is_failing = error.is_some() || lacks_orders && state.is_master(name);
    let doubt = reported.or(is_failing.then_some(Doubt::Unreadable))?;
    Some(DoubtedMaster { master, doubt, error })
}

fn of_feed(data: &Data, name: &str, feed: &StockFeed) -> Option<DoubtedMaster> {
    let error = feeds::last_error(name, feed);
    let is_undone = feeds::last_change(data, name).is_some_and(|(_, last)| last.undo.is_some());
    let doubt = if feed.held.is_some() {
        Doubt::Held
    } else if error.is_some() {
        Doubt::Unreadable
    } else if feed.digest.is_some() || is_undone {
        Doubt::Rejected
    } else if feeds::is_late(feed) {
        Doubt::Outdated
    } else {
        return None;
    };
    Some(DoubtedMaster { master: Manager::Feed(name.into()), doubt, error })
}

/// The listings that sell a level which differs from its master's, or has [withheld] units, by channel; `None` if there are too
/// many such levels.
pub(super) fn differing_listings(data: &Data) -> Option<BTreeMap<String, BTreeSet<Id>>> {
    let levels = data.audits.ledger.open().filter_map(|(subject, _)| match subject {
        FindingSubject::Master(sku, location) => Some((sku.to_string(), location.to_string())),
        _ => None,
    });
    let levels: Vec<(String, String)> =
        levels.chain(withheld::levels(data)).take(TRACED_MAX + 1).collect();
    if levels.len() > TRACED_MAX {
        return None;
    }
    let mut listings = BTreeMap::<String, BTreeSet<Id>>::new();
    for (part, location) in levels {
        let kits = data.kits.containing(&part).into_iter().map(Id::from);
        for sku in kits.chain([Id::from(part.as_str())]) {
            let Some(stock) = data.stock.get(sku.as_str()) else { continue };
            for (key, listing) in stock.listings.packed() {
                if data.sources_of(&key, &listing).contains(&location) {
                    listings.entry(key.channel().into()).or_default().insert(key.name(&sku));
                }
            }
        }
    }
    Some(listings)
}

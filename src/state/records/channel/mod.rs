//! Channels: their definition, their owner, and the progress of work on them.
//!
//! A *channel* is a shop, marketplace or ERP. One node, its *owner*, *pushes* (sends) quantities to
//! it, and first commits an *intent* to the log. Single calls use the urgent *lane*, and bulk
//! uploads the normal one.
//!
//! A *place* is a channel's own id for somewhere it sells from, such as a warehouse. It maps to one
//! location of the ledger or to a *sum*: several locations shown as one quantity.
//!
//! | module | holds |
//! | --- | --- |
//! | `clock` | how far a channel's clock is ahead |
//! | `connections` | stored settings and encrypted credentials |
//! | `sources` | the locations from which listings sell |
//! | `webhook_route` | the addresses that receive webhooks |
//! | `erasures` | requests to erase buyers' data |

pub mod clock;
pub mod connections;
pub mod erasures;
pub mod sources;
pub mod webhook_route;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use formats::Retired;
use queue::lane::Lane;
use serde::{Deserialize, Serialize};
use types::channel::Definition;
use types::movement::Class;

use crate::allocation::Lag;
use crate::erp::ErpChannel;
use crate::limits::DAY_MS;
use crate::listing::Listing;
use crate::sync::writers::SecondWriter;
use crate::{Millis, NodeId, limits, retired};

/// The owner of a channel: the node that may push to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    /// The node that claimed the channel last.
    pub node: NodeId,
    /// Log index of the claim, so it grows with each claim. An intent under an older epoch is refused.
    pub epoch: u64,
    /// Log index of the last intent of each lane whose outcomes were reported; 0 before the first.
    pub settled: Lanes,
    /// Until when no other node may claim the channel.
    pub lease_until: Millis,
    /// The node that asked for the channel while the lease ran.
    pub requested_by: Option<NodeId>,
}

/// A log index for each lane.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lanes {
    urgent: u64,
    normal: u64,
}

impl Lanes {
    /// Notes the index of a lane. Returns false if it is not newer than all before.
    pub const fn advance(&mut self, lane: Lane, index: u64) -> bool {
        let last = match lane {
            Lane::Urgent => &mut self.urgent,
            Lane::Normal => &mut self.normal,
        };
        if index <= *last {
            return false;
        }
        *last = index;
        true
    }
}

impl Owner {
    /// Renews the lease.
    pub const fn renew(&mut self, now: Millis) {
        self.lease_until = now + limits::CLAIM_AFTER_MS;
    }
}

/// A pause of the pushes to a channel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Paused {
    pub since: Millis,
    /// When pushes are tried again; `None` if a person must resume them.
    pub until: Option<Millis>,
    pub reason: String,
}

/// Calls made to a channel today.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spent {
    /// The day of the quota, since the Unix epoch.
    pub day: u64,
    /// The calls, as far as they were reported.
    pub calls: u64,
    /// The time after midnight UTC at which that day begins.
    #[serde(with = "formats::since_4")]
    pub day_begins_ms: Millis,
}

/// A channel in the replicated state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Channel {
    pub definition: Definition,
    /// Its owner, once a node has claimed it.
    pub owner: Option<Owner>,
    /// When it became known. Of earlier orders, only units that are still owed move stock.
    pub since: Millis,
    /// Where the next poll begins, by the channel's clock. It never goes back.
    pub cursor: Option<Millis>,
    /// How late it shows changes that were made elsewhere, once that was measured.
    pub lag: Option<Lag>,
    /// Set while it is being removed.
    pub leaving: Option<Leaving>,
    /// Set while pushes are paused.
    pub paused: Option<Paused>,
    /// API calls made today, which count towards the daily limit.
    pub spent: Spent,
    /// Set while all its listings are being read, some with each command.
    pub reading: Option<Reading>,
    /// When it was last checked for drift.
    pub reconciled: Millis,
    /// When it last took a quantity.
    pub pushed: Option<Millis>,
    /// The locations of its places.
    pub places: Places,
    /// Signs of another program that writes its quantities.
    #[serde(with = "formats::since_3")]
    pub second_writer: SecondWriter,
    #[doc(hidden)]
    #[serde(with = "formats::since_4")]
    pub retired: Retired<retired::RecentEdits>,
    /// The state that only an ERP has.
    #[serde(with = "formats::since_3")]
    pub erp: ErpChannel,
    /// Set while it is closed.
    #[serde(with = "formats::since_3")]
    pub closed: Option<Closure>,
    /// True if a shipment is known not to put its units back on sale.
    #[serde(with = "formats::since_5")]
    pub deducts_shipped: bool,
    /// True while no node can record its orders, or missing units are overdue. No listing is raised meanwhile.
    #[serde(with = "formats::since_5")]
    pub lacks_orders: bool,
    /// The time up to which a complete poll has covered its sales. Polls report it only while units wait.
    #[serde(with = "formats::since_5")]
    pub polled_through: Millis,
    /// The time of the newest reading that became a count. Later orders need not be compared with any.
    #[serde(with = "formats::since_6")]
    pub counted_at: Millis,
    /// How far its clock is ahead.
    #[serde(with = "formats::since_6")]
    pub clock: clock::ClockLead,
}

/// The places from which a channel sells, such as a warehouse and a shop. In the ledger they are locations.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Places {
    /// Locations by the channel's own ids of places. A closed place has an empty one.
    pub locations: BTreeMap<String, String>,
    /// Places in orders that are closed, or have no location. Their sales are booked at the channel's own location.
    pub unknown: BTreeSet<String>,
    /// The locations of the places that show a sum. `locations` has the first of each.
    #[serde(with = "formats::since_3")]
    pub sums: BTreeMap<String, Vec<String>>,
    /// Locations that were in one of the channel's sums before a change. Open orders may have units there.
    #[serde(with = "formats::since_3")]
    pub previous: BTreeSet<String>,
    /// Former default places, until each listing has a leaving one there that sets the quantity to 0.
    #[serde(with = "formats::since_6")]
    pub former: BTreeSet<String>,
    /// The default place that quantities go to. The definition does not tell: a `PUT` changes only that, and earlier releases
    /// left it as it was when a config file changed. `None` if it is unknown.
    #[serde(with = "formats::since_6")]
    pub pushed_to: Option<String>,
}

impl Places {
    /// The location of a place that an order names. `None` if the order is booked at the channel's own location,
    /// because it names the channel's own place, a closed one or an unknown one. Notes unknown places.
    pub fn find(&mut self, place: &str, own: Option<&str>) -> Option<&str> {
        let found = self.locations.get(place).filter(|location| !location.is_empty());
        let is_recorded = found.is_some() || own == Some(place) || self.locations.is_empty();
        if !is_recorded && self.unknown.len() < limits::PLACES_MAX {
            self.unknown.insert(place.into());
        }
        found.map(String::as_str)
    }

    /// Notes a place in an order of a channel of which no place was entered yet, unless it is the channel's own.
    pub fn record_first(&mut self, place: &str, own: Option<&str>) {
        if own != Some(place) && self.unknown.len() < limits::PLACES_MAX {
            self.unknown.insert(place.into());
        }
    }
}

/// How far a reading of all listings of a channel has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reading {
    /// The next bucket in the map of all SKUs.
    pub bucket: usize,
    /// Listings that were read or set after this time are left out, and so are those that take no push. `None` if a
    /// person asked for a push of all.
    pub known_by: Option<Millis>,
}

/// A channel that is being removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leaving {
    pub since: Millis,
    /// True if it is removed at once, whatever its listings show.
    pub is_abandoned: bool,
    /// When the removal was last requested, or a listing last left; `None` if release 0.3 began it.
    #[serde(with = "formats::since_4")]
    pub progressed: Option<Millis>,
}

impl Channel {
    /// A channel that becomes known now.
    #[must_use]
    pub fn new(definition: Definition, since: Millis) -> Self {
        let spent = Spent { day: 0, calls: 0, day_begins_ms: 0 };
        let pushed_to = definition.settings.get("location_id").cloned();
        Self {
            definition,
            owner: None,
            since,
            cursor: None,
            lag: None,
            leaving: None,
            paused: None,
            spent,
            reading: None,
            reconciled: since,
            pushed: None,
            places: Places { pushed_to, ..Places::default() },
            second_writer: SecondWriter::default(),
            retired: Retired::default(),
            erp: ErpChannel::default(),
            closed: None,
            deducts_shipped: false,
            lacks_orders: false,
            polled_through: 0,
            counted_at: 0,
            clock: clock::ClockLead::default(),
        }
    }

    /// The time from which its sales may be unrecorded. A channel that was never polled relies on its webhooks.
    #[must_use]
    pub const fn unrecorded_from(&self) -> Millis {
        if self.lacks_orders {
            0
        } else if self.cursor.is_some() {
            self.polled_through.saturating_add(1)
        } else {
            Millis::MAX
        }
    }

    /// Returns true if customers may buy there by its quantities.
    #[must_use]
    pub fn sells(&self) -> bool {
        !self.definition.shows_on_hand() && self.leaving.is_none_or(|leaving| !leaving.is_abandoned)
    }

    /// The location of a listing's place, or else of the channel. A [sum](Self::sources_of) takes precedence over it.
    #[must_use]
    pub fn location_of(&self, listing: &Listing) -> &str {
        let place = listing.spec.settings.get("location_id");
        let location = place.and_then(|place| self.places.locations.get(place));
        location.unwrap_or(&self.definition.location)
    }

    /// The place of listings that name none.
    pub fn own_place(&self) -> Option<&str> {
        self.definition.settings.get("location_id").map(String::as_str)
    }

    /// Returns true if an event happened before the channel became known, by the channel's clock. Every reading since
    /// then includes it.
    #[must_use]
    pub const fn is_before(&self, at: Millis) -> bool {
        at.saturating_add(limits::LATE_MS) < self.since
    }

    /// The longest time that the channel takes to list an order after it took the order's units off sale.
    #[must_use]
    pub fn lists_within_ms(&self) -> Millis {
        if self.definition.capabilities().lists_when_paid {
            limits::PAID_WITHIN_MS
        } else {
            limits::LISTED_WITHIN_MS
        }
    }

    /// The time within which the channel lists most orders.
    #[must_use]
    pub fn lists_most_within_ms(&self) -> Millis {
        if self.definition.capabilities().lists_at_once {
            limits::SECOND_MS
        } else {
            limits::ASKED_AFTER_MS
        }
    }

    /// The time after which missing units are overdue, if the channel's orders cannot be polled.
    #[must_use]
    pub fn order_timeout_ms(&self) -> Millis {
        limits::UNEXPLAINED_KEEP_MS.max(self.lists_within_ms() + limits::UNEXPLAINED_KEEP_MS / 3)
    }

    /// Returns true while pushes are paused.
    #[must_use]
    pub fn is_paused(&self, now: Millis) -> bool {
        self.paused.as_ref().is_some_and(|paused| paused.until.is_none_or(|until| now < until))
    }

    /// The day of its quota at a time.
    #[must_use]
    pub const fn quota_day(&self, now: Millis) -> u64 {
        now.saturating_sub(self.spent.day_begins_ms) / DAY_MS
    }

    /// Calls made on the day of this time.
    #[must_use]
    pub const fn spent(&self, now: Millis) -> u64 {
        if self.spent.day == self.quota_day(now) { self.spent.calls } else { 0 }
    }

    /// Returns true if today's calls allow a push of this class. The last ones are kept for sales.
    #[must_use]
    pub const fn has_calls_for(&self, class: Class, now: Millis) -> bool {
        self.definition.allows(class, self.spent(now))
    }

    /// When pushes can go on, if they only wait for time: after a pause, or on the next day.
    #[must_use]
    pub fn goes_on_at(&self, now: Millis) -> Option<Millis> {
        let rest =
            self.paused.as_ref().and_then(|paused| paused.until).filter(|until| now < *until);
        let bounded = self.definition.per_day > 0 && self.spent(now) > 0;
        let day = bounded
            .then_some((self.spent.day + 1).saturating_mul(DAY_MS) + self.spent.day_begins_ms);
        rest.into_iter().chain(day).min()
    }

    /// Adds to the API calls of the current day, which begins `day_begins_ms` after midnight UTC.
    pub const fn spend(&mut self, calls: u64, now: Millis, day_begins_ms: Millis) {
        let calls = self.spent(now).saturating_add(calls);
        self.spent =
            Spent { day: now.saturating_sub(day_begins_ms) / DAY_MS, calls, day_begins_ms };
    }
}

impl Leaving {
    /// The time at which a removal with a time limit ends, unless another listing leaves. A used-up limit of calls ends before that.
    #[must_use]
    pub fn deadline(self) -> Option<Millis> {
        if self.is_abandoned { None } else { self.progressed.map(|at| at + DAY_MS) }
    }
}

impl Channel {
    /// Returns true if even its uncounted listings must show 0.
    pub fn is_emptied(&self) -> bool {
        self.closed.is_some() || self.sells() && self.leaving.and_then(Leaving::deadline).is_some()
    }

    /// Returns true if it must keep its quantities until the walk has removed its listings.
    #[must_use]
    pub fn is_left_alone(&self) -> bool {
        self.leaving.is_some_and(|leaving| leaving.is_abandoned && leaving.progressed.is_some())
    }

    /// The time at which a stalled removal ends. That of a shop never does, because its units would go on sale elsewhere.
    #[must_use]
    pub fn removal_deadline(&self) -> Option<Millis> {
        if self.keeps_missing() { None } else { self.leaving?.deadline() }
    }

    /// Returns true if its missing units end only by evidence. Nobody buys from an ERP.
    #[must_use]
    pub fn keeps_missing(&self) -> bool {
        !self.definition.shows_on_hand()
    }
}

/// The time for which a channel sells nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Closure {
    pub since: Millis,
    /// When the channel opens by itself; `None` if a person must open it.
    pub until: Option<Millis>,
}

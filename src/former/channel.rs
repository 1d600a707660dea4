//! Channels as the cluster knows them, without their secrets.

use alloc::collections::BTreeMap;
use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::limits::{self, DAY_MS};
use crate::origin::LaneV1;
use crate::velocity::LagV1;
use crate::{Millis, NodeId};

/// The definition of a channel. Seeded from a node's config file at `init`, and changed through the API after that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is a question of its own")]
pub struct DefinitionV1 {
    /// The kind of marketplace. It decides how deliveries are signed and parsed.
    pub kind: String,
    /// The location that its orders draw from.
    pub location: String,
    /// The node that pushes to it while that node lives; `None` for the voter with the lowest id.
    pub home: Option<NodeId>,
    /// True if quantities are pushed to it; false if no API is configured.
    pub pushes: bool,
    /// True if its orders can be fetched; false if no API is configured.
    pub fetches: bool,
    /// How long the keys of its deliveries are kept.
    pub dedup_window_ms: Millis,
    /// Allowed rate, in thousandths of a call a second.
    pub rate_milli: u64,
    /// Calls allowed at once after a pause.
    pub burst: u64,
    /// Calls allowed a day; 0 for no limit.
    pub per_day: u64,
    /// True if the channel takes a quantity only together with the one that it replaces.
    pub compares: bool,
    /// True for shadow mode: pushes are noted, and nothing is sent.
    pub shadow: bool,
    /// Settings of its kind that are no secrets, `base_url` among them.
    pub settings: BTreeMap<String, String>,
}

impl DefinitionV1 {
    /// Returns true if quantities are really sent to it: not in shadow mode.
    #[must_use]
    pub const fn is_told(&self) -> bool {
        self.pushes && !self.shadow
    }
}

/// The owner of a channel: the node that may push to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnerV1 {
    /// The node that claimed the channel last.
    pub node: NodeId,
    /// Grows with each claim. An intent under an older epoch is refused.
    pub epoch: u64,
    /// Log index of the last intent of each lane whose outcomes were reported; 0 before the first.
    pub settled: LanesV1,
    /// Until when no other node may claim the channel.
    pub lease_until: Millis,
    /// The node that asked for the channel while the lease ran.
    pub wanted_by: Option<NodeId>,
}

/// A log index for each lane.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LanesV1 {
    urgent: u64,
    normal: u64,
}

impl LanesV1 {
    /// Notes the index of a lane. Returns false if it is not newer than all before.
    pub(crate) const fn advance(&mut self, lane: LaneV1, index: u64) -> bool {
        let last = match lane {
            LaneV1::Urgent => &mut self.urgent,
            LaneV1::Normal => &mut self.normal,
        };
        if index <= *last {
            return false;
        }
        *last = index;
        true
    }
}

impl OwnerV1 {
    /// Renews the lease.
    pub(crate) const fn renew(&mut self, now: Millis) {
        self.lease_until = now + limits::CLAIM_AFTER_MS;
    }
}

/// A pause of the pushes to a channel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PausedV1 {
    /// When it began.
    pub since: Millis,
    /// When pushes are tried again; `None` if a person must resume them.
    pub until: Option<Millis>,
    /// The reason.
    pub why: String,
}

/// Calls made to a channel today.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SpentV1 {
    /// The day, in UTC: days since the Unix epoch.
    pub day: u64,
    /// The calls, as far as they were reported.
    pub calls: u64,
}

/// A channel in the replicated state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChannelV1 {
    /// Its definition.
    pub definition: DefinitionV1,
    /// Its owner, once a node has claimed it.
    pub owner: Option<OwnerV1>,
    /// When it became known. Of earlier orders, only units that are still owed move stock.
    pub since: Millis,
    /// Where the next poll begins, by the channel's clock. It never goes back.
    pub cursor: Option<Millis>,
    /// How late it hears of changes elsewhere, once that was measured.
    pub lag: Option<LagV1>,
    /// Set while it is being removed.
    pub leaving: Option<LeavingV1>,
    /// Set while pushes are paused.
    pub paused: Option<PausedV1>,
    /// The used part of its daily limit.
    pub spent: SpentV1,
    /// Set while all its listings are being read, some with each command.
    pub reading: Option<ReadingV1>,
    /// When it was last checked for drift.
    pub reconciled: Millis,
    /// When it last took a quantity.
    pub pushed: Option<Millis>,
}

/// How far a reading of all listings of a channel has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadingV1 {
    /// The next bucket in the map of all SKUs.
    pub bucket: usize,
    /// Listings that were read or set after this time are left out, and so are those that take no push. `None` if a
    /// person asked for a push of all.
    pub known_by: Option<Millis>,
}

/// A channel that is being removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeavingV1 {
    /// When the removal began.
    pub since: Millis,
    /// True if it is removed at once, whatever its listings show.
    pub is_abandoned: bool,
}

impl ChannelV1 {
    /// A channel that becomes known now.
    pub(crate) const fn new(definition: DefinitionV1, since: Millis) -> Self {
        let spent = SpentV1 { day: 0, calls: 0 };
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
        }
    }

    /// Returns true if an event happened before the channel became known, by the channel's clock. Every reading since
    /// then includes it.
    pub(crate) const fn is_before(&self, at: Millis) -> bool {
        at.saturating_add(limits::LATE_MS) < self.since
    }

    /// Returns true while pushes are paused.
    #[must_use]
    pub fn is_paused(&self, now: Millis) -> bool {
        self.paused.as_ref().is_some_and(|paused| paused.until.is_none_or(|until| now < until))
    }

    /// Calls made on the day of this time.
    #[must_use]
    pub const fn spent(&self, now: Millis) -> u64 {
        if self.spent.day == now / DAY_MS { self.spent.calls } else { 0 }
    }

    pub(crate) const fn spend(&mut self, calls: u64, now: Millis) {
        let calls = self.spent(now).saturating_add(calls);
        self.spent = SpentV1 { day: now / DAY_MS, calls };
    }
}

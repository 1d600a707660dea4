//! The replicated data: everything that the state machine keeps.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::allocation::PolicyV1;
use crate::answers::AnswersV1;
use crate::buckets::BucketsV1;
use crate::channel::ChannelV1;
use crate::command::ReportV1;
use crate::dedup::{ExpiringV1, SeenV1};
use crate::drift::DriftsV1;
use crate::escrow::EscrowV1;
use crate::kits::KitsV1;
use crate::ledger::StockV1;
use crate::listing::ListingV1;
use crate::names::NamesV1;
use crate::notices::NoticeV1;
use crate::order::OrderV1;
use crate::origin::OriginsV1;
use crate::queue::QueueV1;
use crate::reservation::ReservationV1;
use crate::shares::WalkV1;
use crate::{Id, Key, Millis, NodeId, PackedV1};

/// The replicated data: a snapshot holds all of it, and a digest covers all of it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct DataV1 {
    /// Cluster time of the last command.
    pub now: Millis,
    /// Stock and listings by SKU.
    pub stock: BucketsV1<Id, Arc<StockV1>>,
    /// Orders by channel and by the channel's id of the order.
    pub orders: ExpiringV1<(Id, Id), PackedV1<OrderV1>>,
    /// Deliveries that were applied, by key.
    pub seen: ExpiringV1<Key, SeenV1>,
    /// Movements that were requested and booked, by the caller's id.
    pub booked: ExpiringV1<Key, SeenV1>,
    /// Answers to requests with an idempotency key, for repeated requests.
    pub answers: AnswersV1,
    /// Dead letters by log index and number in the entry.
    pub dead: ExpiringV1<(u64, u32), DeadLetterV1>,
    /// Stock movements that channels reported, by channel and by the channel's id. True if booked, false while one
    /// waits for a mapping.
    pub told: ExpiringV1<(Id, Id), bool>,
    /// The SKUs behind the channels' own ids.
    pub names: NamesV1,
    /// Orders that must be fetched, by channel and by the channel's id.
    pub reloads: BTreeMap<(String, String), ReloadV1>,
    /// Last segment of each inbox lane.
    pub origins: OriginsV1,
    /// Channels by name.
    pub channels: BTreeMap<String, ChannelV1>,
    /// Allocation policies. The first match counts.
    pub policies: Vec<PolicyV1>,
    /// Log index of the command that set the policies; 0 before the first.
    pub policies_version: u64,
    /// A walk over all SKUs. Each command does a part of it.
    pub walk: Option<WalkV1>,
    /// When a rebalance of all shares was last requested.
    pub rebalanced: Millis,
    /// Components of kits.
    pub kits: KitsV1,
    /// Reservations by id.
    pub reservations: ExpiringV1<String, ReservationV1>,
    /// Notices by log index and number in the entry.
    pub notices: ExpiringV1<(u64, u32), NoticeV1>,
    /// Differences between channel and ledger that no order explained.
    pub drifts: DriftsV1,
    /// Topics.
    pub queue: QueueV1,
    /// Locations in the order in which reservations draw from them, unless the request or its channel names one.
    pub locations: Vec<String>,
    /// Reports of the nodes about their replicas at the newest checkpoints, by log index.
    pub checkpoints: BTreeMap<u64, BTreeMap<NodeId, ReportV1>>,
    /// True once channels and policies were seeded.
    pub seeded: bool,
    /// Quotas: units from which nodes grant reservations by themselves.
    pub escrow: EscrowV1,
    /// Names of removed channels. Their deliveries are refused for good, while those of unknown channels may come
    /// again.
    pub former: BTreeSet<String>,
}

/// An order that must be fetched.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReloadV1 {
    /// Log index of the newest delivery that asked for it.
    pub asked: u64,
    /// When the order changed, by the channel's clock; 0 if unknown.
    pub version: Millis,
    /// When it was first requested.
    pub since: Millis,
}

/// A delivery that could not be applied. It stays in the list until somebody looks at it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadLetterV1 {
    /// The reason.
    pub reason: String,
    /// The channel.
    pub channel: String,
    /// The sender's name for the kind of delivery.
    pub topic: String,
    /// The delivery's id.
    pub delivery: String,
    /// When a node received it.
    pub received: Millis,
    /// When it became a dead letter.
    pub time: Millis,
    /// How many times it was tried.
    pub attempts: u32,
}

impl DataV1 {
    /// What is known of a SKU on a channel, if it is listed there.
    #[must_use]
    pub fn listing(&self, channel: &str, sku: &str) -> Option<ListingV1> {
        Some(self.stock.get(sku)?.listings.get(channel)?.get())
    }
}

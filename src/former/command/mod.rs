//! The commands of the log. Variants are only ever appended, because their order is their encoding.

mod change;
mod movements;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::allocation::PolicyV1;
use crate::channel::DefinitionV1;
use crate::escrow::told::ToldV1;
use crate::escrow::{GrantV1, SizeV1};
use crate::kits::Parts;
use crate::order::{LineImageV1, RemovalLineV1};
use crate::origin::{LaneV1, OriginV1};
use crate::queue::ask::{AskV1, PublishV1};
use crate::velocity::MeasuredV1;
use crate::{Key, Millis, NodeId};

pub use change::ChangeV1;
pub use movements::{CountV1, MovedV1, MovementRequestV1, MovementsV1};

/// One entry of the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum CommandV1 {
    /// Deliveries that one inbox accepted together.
    Segment(SegmentV1),
    /// A request through the API: judged, and answered once.
    Request {
        /// Hashes of the `Idempotency-Key` and of the request, if it has a key.
        idempotency: Option<(Key, Key)>,
        /// The request.
        asked: AskedV1,
    },
    /// The channels and policies from the config file of the node that initialised the cluster. Only the first seed
    /// counts.
    Seed {
        /// Channels by name.
        channels: BTreeMap<String, DefinitionV1>,
        /// Policies. The first match counts.
        policies: Vec<PolicyV1>,
        /// Locations in the order in which reservations draw from them.
        locations: Vec<String>,
    },
    /// Adds or changes a channel.
    PutChannel {
        /// Its name.
        name: String,
        /// Its new definition.
        definition: DefinitionV1,
    },
    /// Replaces the policies.
    PutPolicies {
        /// The new policies. The first match counts.
        policies: Vec<PolicyV1>,
        /// The version that they replace; `None` replaces any version.
        replaces: Option<u64>,
    },
    /// Changes the settings of a SKU. A new SKU is created without stock.
    Map {
        /// The SKU.
        sku: String,
        /// The settings.
        settings: SkuSettingsV1,
    },
    /// Makes a node the owner of a channel, so that it does the pushes.
    Claim {
        /// The channel.
        channel: String,
        /// The new owner.
        node: NodeId,
    },
    /// Announces that the owner is about to push the current quantities of these listings.
    Intend {
        /// The channel.
        channel: String,
        /// The owner's epoch.
        epoch: u64,
        /// The lane of the owner. Only the urgent lane reads listings.
        lane: LaneV1,
        /// Listings by SKU.
        skus: Vec<String>,
    },
    /// Reports the outcomes of pushes and readings.
    Settle {
        /// The channel.
        channel: String,
        /// The owner's epoch.
        epoch: u64,
        /// The lane of their intent.
        lane: LaneV1,
        /// Log index of the intent. Nothing was read before it. One command reports all its outcomes: a repeated
        /// report, or one after a later intent of the same lane, is ignored.
        intent: u64,
        /// API calls made for it.
        calls: u64,
        /// The outcomes.
        outcomes: Vec<OutcomeV1>,
    },
    /// Only advances the time. Proposed when something is due and no other command is proposed.
    Tick,
    /// Adds or changes listings: SKU, channel, listing. Others stay as they are.
    List(Vec<(String, String, ListingSpecV1)>),
    /// Replaces the order in which reservations draw from locations.
    PutLocations(Vec<String>),
    /// Asks every node to report on its replica at this entry.
    Checkpoint,
    /// A node's report on its replica at a checkpoint.
    Report {
        /// Log index of the checkpoint.
        checkpoint: u64,
        /// The node.
        node: NodeId,
        /// The report.
        report: ReportV1,
    },
    /// Requests to topics, from many callers at once.
    Queue(Vec<AskV1>),
    /// Brings the shares of these SKUs, or of all, to their targets.
    Rebalance(Option<Vec<String>>),
    /// Removes a channel: at once, or as soon as it shows nothing.
    RemoveChannel {
        /// The channel.
        channel: String,
        /// True to remove it at once, whatever it shows.
        abandon: bool,
    },
    /// Reports how fast listings sell.
    Measured(Vec<MeasuredV1>),
    /// Reports how late channels hear of changes.
    Lagged {
        /// The node that measured. Its values count for the channels that it owns.
        node: NodeId,
        /// By channel: the lag in milliseconds, and the number of changes that it was measured from.
        lags: BTreeMap<String, (Millis, u64)>,
    },
    /// Sets units aside in quotas, from which nodes grant reservations by themselves.
    Grant(Vec<GrantV1>),
    /// Records an operator's statement that a node's disk is destroyed.
    Destroyed {
        /// The node.
        node: NodeId,
        /// The journal of quotas on the node's current disk, if the node goes on with another one. This journal and
        /// later ones are kept.
        keeping: Option<u64>,
    },
    /// Renews the lease of an owner that has nothing else to propose.
    Renew {
        /// The channel.
        channel: String,
        /// The owner's epoch.
        epoch: u64,
        /// API calls made that were not reported yet.
        calls: u64,
    },
    /// The owner gives the channel up. All its pushes have an outcome.
    Release {
        /// The channel.
        channel: String,
        /// The owner's epoch.
        epoch: u64,
    },
    /// Pauses the pushes to a channel.
    Pause {
        /// The channel.
        channel: String,
        /// The reason.
        why: String,
        /// The duration, if the owner pauses the channel. `None` if a person does: only a person ends that pause.
        for_ms: Option<Millis>,
    },
    /// Resumes the pushes to a channel.
    Resume {
        /// The channel.
        channel: String,
        /// True if the owner resumes, because its calls are accepted again. That does not end a person's pause.
        owner: bool,
    },
    /// Reads listings, failed ones too, and pushes to those that show a wrong quantity.
    PushNow {
        /// The channel.
        channel: String,
        /// One SKU, at once; `None` for all, as the channel's rate allows.
        sku: Option<String>,
    },
    /// Checks a channel for drift: polls its orders, and reads its listings.
    Reconcile {
        /// The channel.
        channel: String,
        /// Only listings whose last reading or push is at least this old are read.
        unknown_for: Millis,
    },
    /// Records a person's decision on a drift.
    Decide {
        /// Its number.
        drift: u64,
        /// True if the channel is right, so that the ledger follows it.
        accept: bool,
    },
}

/// A dead letter by its log index and number, and the facts to apply now; `None` forgets the letter.
pub type Letter = ((u64, u32), Option<Vec<FactV1>>);

/// A request through the API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AskedV1 {
    /// Movements.
    Movements(MovementsV1),
    /// Reserves units.
    Hold(HoldV1),
    /// Sells reserved units.
    Confirm(ConfirmV1),
    /// Releases a reservation, by its id.
    Release(String),
    /// Lets a reservation last this long from now.
    Extend(String, Millis),
    /// Changes something else.
    Change(ChangeV1),
    /// Applies dead letters again, by the facts that were parsed from them, or forgets those without facts.
    Letters(Vec<Letter>),
}

/// Units to reserve: all of them, or none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldV1 {
    /// The reservation's id, made by the node that received the request. An id that exists is not reserved again.
    pub id: String,
    /// The units by SKU.
    pub lines: Vec<HoldLineV1>,
    /// The channel that will sell them.
    pub channel: Option<String>,
    /// How long they are reserved.
    pub ttl_ms: Millis,
    /// The caller's own reference.
    pub reference: Option<String>,
}

/// Units of one SKU to reserve.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldLineV1 {
    /// The SKU.
    pub sku: String,
    /// Units.
    pub quantity: i64,
    /// The location; `None` finds one that has enough.
    pub location: Option<String>,
}

/// The part of a reservation that is sold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfirmV1 {
    /// The reservation.
    pub id: String,
    /// SKUs and units; `None` for all that is reserved.
    pub lines: Option<Vec<(String, i64)>>,
    /// The caller's new reference.
    pub reference: Option<String>,
}

/// Settings of a SKU. `None` leaves a setting as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkuSettingsV1 {
    /// Its listings by channel, all of them.
    pub listings: Option<BTreeMap<String, ListingSpecV1>>,
    /// The components of a kit; empty for a SKU that is no kit.
    pub components: Option<Parts>,
    /// How far below zero requests may take its available units.
    pub backorder: Option<i64>,
    /// A notice is given when its available units fall to this. Below zero there are no notices.
    pub low_at: Option<i64>,
    /// How much of it may lie in quotas, at each location.
    pub escrow: Option<SizeV1>,
    /// True if former listings may be removed at once, whatever they still show.
    pub abandon: bool,
}

/// A node's findings after it checked its whole replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportV1 {
    /// SHA-256 of each part of the state, by name.
    pub digests: BTreeMap<String, [u8; 32]>,
    /// Hash of the newest movement.
    pub chain: [u8; 32],
    /// Movements whose hashes were recomputed.
    pub movements: u64,
    /// The first fault that was found in the history, in words.
    pub fault: Option<String>,
}

/// Deliveries that were made durable together, in the order of their acceptance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SegmentV1 {
    /// The inbox.
    pub origin: OriginV1,
    /// Its lane.
    pub lane: LaneV1,
    /// Its number in that lane: 1, 2, 3 …
    pub sequence: u64,
    /// When it was made durable, by the clock of the node.
    pub durable_ms: Millis,
    /// The deliveries.
    pub deliveries: Vec<DeliveryV1>,
}

/// One authentic delivery, parsed: a webhook, a message of a channel's queue, or an answer to a poll.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryV1 {
    /// Hash of `id`.
    pub key: Key,
    /// Hash of the content. The same key with other content is a conflict.
    pub body: Key,
    /// `{channel}:{sender's id}`, the name under which people find it.
    pub id: String,
    /// The channel that it came from.
    pub channel: String,
    /// The sender's name for its kind.
    pub topic: String,
    /// When the accepting node received it, by that node's clock.
    pub received_ms: Millis,
    /// The facts in it.
    pub facts: Vec<FactV1>,
    /// The body as it was received, if a line in it may have to wait for a mapping; otherwise empty.
    #[serde(with = "crate::bytes")]
    pub raw: Vec<u8>,
    /// Messages to publish in the same step, by topic.
    pub publish: Vec<(String, PublishV1)>,
}

/// An event that a channel reports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FactV1 {
    /// Lines of an order as the channel shows them.
    Image {
        /// The channel's id of the order.
        order: String,
        /// Grows with each change of the order: the channel's own time of change, in milliseconds.
        version: u64,
        /// True if these are all lines of the order. Lines that are not named were taken out.
        whole: bool,
        /// Its lines that stand for stock.
        lines: Vec<LineImageV1>,
    },
    /// Units of an order that were fulfilled, returned or cancelled. Removals have ids of their own, and are only ever
    /// added.
    Removals {
        /// The channel's id of the order.
        order: String,
        /// When, by the channel's clock.
        version: u64,
        /// The removals.
        lines: Vec<RemovalLineV1>,
    },
    /// An authentic delivery that could not be parsed. It is kept with its body, so that nothing is lost.
    Dead {
        /// Why it could not be parsed.
        reason: String,
        /// The body as it was received.
        #[serde(with = "crate::bytes")]
        body: Vec<u8>,
    },
    /// The channel's id of an item belongs to this SKU. Learned from a payload that names both.
    Listed {
        /// The channel's id.
        listing: String,
        /// The SKU, as the channel spells it.
        sku: String,
        /// When, by the channel's clock. The newest counts.
        version: u64,
    },
    /// The quantity that the channel shows. An observation: it never moves stock.
    Shown {
        /// The channel's id of the item.
        listing: String,
        /// The SKU, where the payload names one.
        sku: Option<String>,
        /// The channel's id of the place, if it has several.
        location: Option<String>,
        /// The quantity.
        quantity: i64,
        /// When, by the channel's clock. The newest counts.
        version: u64,
    },
    /// Stock that moved outside of any order: a receipt, a transfer, a shipment of a warehouse.
    Moved(MovedV1),
    /// The order changed, and the delivery does not say how. The order must be fetched.
    Reload {
        /// The channel's id of the order.
        order: String,
        /// When, by the channel's clock.
        version: u64,
    },
    /// The order was fetched. That answers all requests for it up to `asked`.
    Fetched {
        /// The channel's id of the order.
        order: String,
        /// Log index of the newest [`Fact::Reload`] that this answers.
        asked: u64,
    },
    /// The orders were polled up to `cursor`. What the poll found is in earlier deliveries.
    Polled {
        /// Where the next poll begins, by the channel's clock. Two nodes may poll at once: the furthest cursor counts.
        cursor: u64,
    },
    /// An event of a node's quotas. It does not come from a channel.
    Escrow(ToldV1),
    /// A poll found all changes that the channel lists. They are in earlier deliveries.
    Looked {
        /// When the poll began.
        began: Millis,
    },
}

/// The ids of a listing, from its mapping.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListingSpecV1 {
    /// The channel's id of the item whose quantity is pushed.
    pub id: String,
    /// Further settings that this kind of channel needs to address it.
    pub settings: BTreeMap<String, String>,
}

impl ListingSpecV1 {
    /// The ids by which the channel's payloads may name the listing: its own, and settings with the id of something
    /// that is sold, such as a variant or a product. Ids of places, and of a parent of several variants, are left out.
    pub fn ids(&self) -> impl Iterator<Item = &str> {
        let is_id = |(key, _): &(&String, &String)| {
            key.ends_with("_id") && !matches!(key.as_str(), "location_id" | "parent_id")
        };
        let others = self.settings.iter().filter(is_id).map(|(_, id)| id.as_str());
        core::iter::once(self.id.as_str()).chain(others).filter(|id| !id.is_empty())
    }
}

/// The outcome of one push or reading.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutcomeV1 {
    /// The SKU.
    pub sku: String,
    /// The channel's id of what was pushed or read. If the SKU has another listing by now, the outcome is ignored.
    pub listing: String,
    /// The revision of the push that it answers; 0 of a read-back without a push.
    pub revision: u64,
    /// The result.
    pub result: SettledV1,
}

/// A channel's answer to a push or a reading.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SettledV1 {
    /// It shows the pushed quantity.
    Confirmed,
    /// The listing was read, and shows this quantity.
    Observed(i64),
    /// The channel certainly did not take the push. A retry may succeed.
    Refused,
    /// The channel certainly did not take the push, and never will until the mapping changes.
    Failed(String),
}

//! The commands of the log. Variants are only ever appended, because their order is their encoding. A new field or
//! variant needs a mark of its format: see [`formats`].
//!
//! A *delivery* is a webhook or a polled record, parsed into *facts*. A node stores deliveries in
//! its durable *inbox*, and proposes them in batches called *segments*. A channel's *owner* is the
//! node that *pushes* (sets) and *reads* its quantities. The owner's *epoch* is the log index of
//! its claim, and fences off earlier owners. A *drift* is a difference between a channel and the
//! ledger that waits for a person's decision.
//!
//! | module | holds |
//! | --- | --- |
//! | `movements`, `change` | movements of stock; other changes that a client requests |
//! | `origin`, `in_place` | sequence numbers of segments; decoding of segments without copies |
//! | `reply` | replies and effects |

mod change;
mod in_place;
pub(crate) mod movements;
pub mod origin;
pub mod reply;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use queue::lane::Lane;
use queue::request::{Publish, QueueRequest};
use serde::{Deserialize, Serialize};
use types::channel::Definition;
use types::checkout::CheckoutRequest;
use types::kit::Parts;
use types::policy::Policy;

use crate::allocation::Measured;
use crate::audit::AuditEvent;
use crate::changes::ChangeStep;
use crate::channel::connections::ConnectionEvent;
use crate::command::origin::Origin;
use crate::links::catalogue::CatalogueRequest;
use crate::locations::LocationKind;
use crate::machine::identity::IdentityEvent;
use crate::machine::trust::TrustEvent;
use crate::notices::attention::AttentionEvent;
use crate::order::ending::CloseAs;
use crate::skus::{SkuEdit, SkuMerge};
use crate::stock::escrow::{QuotaGrant, Size};
use crate::{Key, Millis, NodeId};

pub use types::catalogue::ListingSpec;
pub use types::fact::{Fact, StockWrite, Text, WriteOrigin};
pub use types::movement::StockMove;
pub use types::order::AssignedUnits;

pub use crate::command::change::RequestedChange;
pub use crate::command::in_place::InPlace;
pub use crate::command::movements::{MovementRequest, Movements, StockCount};

/// One entry of the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Deliveries that one inbox accepted together.
    Segment(Segment),
    /// A request through the API, which may be refused. A retry with the same `Idempotency-Key` gets the first answer.
    Request {
        /// Hashes of the `Idempotency-Key` and of the request, if it has a key.
        idempotency: Option<(Key, Key)>,
        request: ApiRequest,
        /// The name of the token that it was sent with.
        #[serde(with = "formats::since_3")]
        token: Option<String>,
    },
    /// The channels and policies from the config file of the node that initialised the cluster. Only the first seed has
    /// an effect.
    Seed {
        /// Channels by name.
        channels: BTreeMap<String, Definition>,
        /// Policies. The first match wins.
        policies: Vec<Policy>,
        /// Locations in the order in which reservations draw from them.
        locations: Vec<String>,
    },
    /// Adds or changes a channel.
    PutChannel { name: String, definition: Definition },
    /// Replaces the policies.
    PutPolicies {
        /// The new policies. The first match wins.
        policies: Vec<Policy>,
        /// The version that they replace; `None` replaces any version.
        replaces: Option<u64>,
    },
    /// Changes the settings of a SKU. A new SKU is created without stock.
    Map { sku: String, settings: SkuSettings },
    /// Makes a node the owner of a channel, so that it does the pushes.
    Claim {
        channel: String,
        /// The new owner.
        node: NodeId,
    },
    /// Announces that the owner is about to push the current quantities of these listings.
    Intend {
        channel: String,
        /// The owner's epoch.
        epoch: u64,
        /// [`Lane::Urgent`] for single calls and readings, [`Lane::Normal`] for a feed.
        lane: Lane,
        /// Listings by [name](crate::listing::ListingKey::name).
        skus: Vec<String>,
    },
    /// Reports the outcomes of pushes and readings.
    Settle {
        channel: String,
        /// The owner's epoch.
        epoch: u64,
        /// The lane of the intent.
        lane: Lane,
        /// Log index of the intent that these outcomes belong to. Its readings were made after it. One command reports
        /// all its outcomes: a repeated report, or one that follows the report of a later intent in the same lane, is
        /// ignored.
        intent: u64,
        /// API calls made for it.
        calls: u64,
        outcomes: Vec<Outcome>,
    },
    /// Only advances the time. Proposed when something is due and no other command is proposed.
    Tick,
    /// Adds or changes listings: SKU, channel, listing. Others stay as they are.
    List(Vec<(String, String, ListingSpec)>),
    /// Replaces the order in which reservations draw from locations.
    PutLocations(Vec<String>),
    /// Asks every node to report on its replica at this entry.
    Checkpoint,
    /// A node's report on its replica at a checkpoint.
    Report {
        /// Log index of the checkpoint.
        checkpoint: u64,
        node: NodeId,
        report: CheckReport,
    },
    /// Requests to topics, from many callers at once.
    Queue(Vec<QueueRequest>),
    /// Brings the shares of these SKUs, or of all, to their targets.
    Rebalance(Option<Vec<String>>),
    /// Removes a channel: at once, or as soon as it shows nothing.
    RemoveChannel {
        channel: String,
        /// True to remove it at once, whatever it shows.
        abandon: bool,
    },
    /// Reports how fast listings sell.
    Measured(Vec<Measured>),
    /// Reports how late channels show changes that were made elsewhere.
    Lagged {
        /// The node that measured. Its values count for the channels that it owns.
        node: NodeId,
        /// By channel: the lag in milliseconds, and the number of changes that it was measured from.
        lags: BTreeMap<String, (Millis, u64)>,
    },
    /// Sets units aside in quotas, from which nodes grant reservations by themselves.
    Grant(Vec<QuotaGrant>),
    /// Records an operator's statement that a node's disk is destroyed.
    Destroyed {
        node: NodeId,
        /// The quota journal on the node's current disk, if the node runs on with a new disk: this journal and later
        /// ones stay valid. `None` if all its disks are destroyed.
        keeping: Option<u64>,
    },
    /// Renews the lease of an owner that has nothing else to propose.
    Renew {
        channel: String,
        /// The owner's epoch.
        epoch: u64,
        /// API calls made that were not reported yet.
        calls: u64,
    },
    /// The owner gives the channel up. All its pushes have an outcome.
    Release {
        channel: String,
        /// The owner's epoch.
        epoch: u64,
    },
    /// Pauses the pushes to a channel.
    Pause {
        channel: String,
        reason: String,
        /// The duration, if the owner pauses the channel. `None` if a person does: only a person ends that pause.
        for_ms: Option<Millis>,
    },
    /// Resumes the pushes to a channel.
    Resume {
        channel: String,
        /// True if the owner resumes, because its calls are accepted again. That does not end a person's pause.
        owner: bool,
    },
    /// Reads listings, failed ones too, and pushes to those that show a wrong quantity.
    PushNow {
        channel: String,
        /// One SKU, at once; `None` for all, as the channel's rate allows.
        sku: Option<String>,
        /// A person returns the units that went missing up to this time to sale.
        #[serde(with = "formats::since_5")]
        release_through: Option<Millis>,
    },
    /// Checks a channel for drift: polls its orders, and reads its listings.
    Reconcile {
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
    /// Assigns places of a channel to locations of the ledger. Other places stay as they are.
    PutPlaces {
        channel: String,
        /// Locations of the ledger by the channel's own ids of its places; `None` closes a place.
        places: BTreeMap<String, Option<String>>,
        /// The locations of those of these places that show a sum.
        #[serde(with = "formats::since_3")]
        sums: BTreeMap<String, Vec<String>>,
    },
    /// Reads one listing at once.
    Read {
        channel: String,
        /// The listing's [name](crate::listing::ListingKey::name).
        listing: String,
    },
    /// Takes the quantities of an ERP as the count of all stock that the ledger never counted.
    TakeOpening {
        /// The ERP.
        channel: String,
    },
    /// Lets pushes overwrite the quantities of an ERP that differ from the ledger's now.
    Overrule {
        /// The ERP.
        channel: String,
    },
    /// A step of a [change](crate::changes) or of a feed.
    Change {
        step: ChangeStep,
        /// The name of the token that asked for it.
        token: Option<String>,
    },
    /// A person's request about a channel's catalogue.
    Catalogue { channel: String, request: CatalogueRequest },
    /// Closes a channel.
    CloseChannel {
        channel: String,
        /// When it opens by itself.
        until: Option<Millis>,
    },
    /// Opens a closed channel.
    OpenChannel { channel: String },
    /// An event of a channel's [connection](crate::channel::connections).
    Connection { channel: String, event: ConnectionEvent },
    /// The faults of a node, or news of mail or a chat: see [`attention`](crate::notices::attention).
    Attention(AttentionEvent),
    /// Notes that a node has or had this id.
    NodeIdUsed(NodeId),
    /// An event of an [audit](crate::audit).
    Audit {
        /// The channel; `None` for the ledger.
        channel: Option<String>,
        event: AuditEvent,
    },
    /// A request of a shop's [checkout](crate::sync::checkout).
    Checkout { channel: String, request: CheckoutRequest },
    /// A change of the cluster's [identity](crate::machine::identity).
    Identity(IdentityEvent),
    /// An invitation, a removal, or a step of a rotation: see [`trust`](crate::machine::trust).
    Trust(TrustEvent),
    /// Records a person's decision on the drifts of a shop.
    DecideAll(crate::sync::drift::ShopDecision),
    /// Sets the kind of a location.
    PutLocationKind {
        location: String,
        /// `None` lets the kind follow from the location's manager.
        kind: Option<LocationKind>,
    },
    /// Has the orders and the stock of an ERP read again, because its database was restored.
    Resync {
        /// The ERP.
        channel: String,
    },
}

/// A dead letter by its log index and number, and the facts to apply now; `None` forgets the letter.
pub type Letter = ((u64, u32), Option<Vec<Fact>>);

/// A request through the API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ApiRequest {
    Movements(Movements),
    /// Reserves units.
    Hold(UnitsToHold),
    /// Sells reserved units.
    Confirm(Confirm),
    /// Releases a reservation, by its id.
    Release(String),
    /// Lets a reservation last this long from now.
    Extend(String, Millis),
    /// Changes something else.
    Change(RequestedChange),
    /// Applies dead letters again, by the facts that were parsed from them, or forgets those without facts.
    Letters(Vec<Letter>),
    /// Ends the open units of an order.
    CloseOrder(CloseOrder),
    /// Renames a SKU, or merges it into another.
    MergeSku(SkuMerge),
    /// Changes the people who sign in.
    People(crate::people::PeopleRequest),
    /// Takes goods back from an order.
    Return(crate::order::OrderId, crate::stock::returns::ReturnedGoods),
    /// Replaces or removes one of the settings.
    Setting(String, Option<crate::channel::connections::Sealed>),
    /// A request that is kept as a change, together with others that have the same key.
    Action(Key, crate::changes::actions::ActionRequest),
    /// Records or revokes credentials.
    Access(crate::access::AccessRequest),
    /// A person ends the hold of a checkout.
    ReleaseCheckout(crate::order::OrderId),
    /// Opens, fills or cancels a stocktake.
    Stocktake(crate::changes::stocktakes::StocktakeRequest),
}

/// An order that a person closes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CloseOrder {
    pub channel: String,
    /// The channel's id of the order.
    pub order: String,
    /// The outcome of its open units.
    pub outcome: CloseAs,
}

/// Units to reserve: all of them, or none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitsToHold {
    /// The reservation's id, made by the node that received the request. An id that exists is not reserved again.
    pub id: String,
    /// The units by SKU.
    pub lines: Vec<HoldLine>,
    /// The channel that will sell them.
    pub channel: Option<String>,
    /// How long they are reserved.
    pub ttl_ms: Millis,
    /// The caller's own reference.
    pub reference: Option<String>,
}

/// Units of one SKU to reserve.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldLine {
    pub sku: String,
    pub quantity: i64,
    /// The location; `None` finds one that has enough.
    pub location: Option<String>,
}

/// The part of a reservation that is sold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Confirm {
    /// The reservation.
    pub id: String,
    /// SKUs and units; `None` for all that is reserved.
    pub lines: Option<Vec<(String, i64)>>,
    /// The caller's new reference.
    pub reference: Option<String>,
}

/// Settings of a SKU. `None` leaves a setting as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkuSettings {
    /// Its first listing on each channel. On channels that are not named it has none any more.
    pub listings: Option<BTreeMap<String, ListingSpec>>,
    /// Its further listings by channel, all of them.
    pub more: Option<BTreeMap<String, Vec<ListingSpec>>>,
    /// The components of a kit; empty for a SKU that is no kit.
    pub components: Option<Parts>,
    /// How far below zero requests may take its available units.
    pub backorder: Option<i64>,
    /// A notice is given when its available units fall to this or below. A negative number turns the notices off.
    pub low_at: Option<i64>,
    /// How much of it may lie in quotas, at each location.
    pub escrow: Option<Size>,
    /// True if former listings may be removed at once, whatever they still show.
    pub abandon: bool,
    /// Its texts, and whether it is sold and has stock.
    #[serde(with = "formats::since_3")]
    pub edit: SkuEdit,
}

/// A node's findings after it checked its whole replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckReport {
    /// SHA-256 of each part of the state, by name.
    pub digests: BTreeMap<String, [u8; 32]>,
    /// Hash of the newest movement.
    pub chain: [u8; 32],
    /// Movements whose hashes were recomputed.
    pub movements: u64,
    /// The first fault that was found in the history, in words.
    pub error: Option<String>,
}

/// Deliveries that were made durable together, in the order of their acceptance. `T` is the type of their [`Text`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Segment<T = String> {
    /// The inbox.
    pub origin: Origin,
    pub lane: Lane,
    /// Its number in that lane: 1, 2, 3 …
    pub sequence: u64,
    /// When it was made durable, by the clock of the node.
    pub durable_ms: Millis,
    pub deliveries: Vec<Delivery<T>>,
}

/// One authentic delivery, parsed: a webhook, a message of a channel's queue, or an answer to a poll.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery<T = String> {
    /// Hash of `id`.
    pub key: Key,
    /// Hash of the content. The same key with other content is a conflict.
    pub body: Key,
    /// `{channel}:{sender's id}`, the name under which people find it.
    pub id: T,
    /// The channel that it came from.
    pub channel: T,
    /// The sender's name for its kind.
    pub topic: T,
    /// When the accepting node received it, by that node's clock.
    pub received_ms: Millis,
    /// The facts in it.
    pub facts: Vec<Fact<T>>,
    /// The body as it was received, if a line in it may have to wait for a mapping; otherwise empty.
    #[serde(with = "crate::collections::bytes")]
    pub raw: Vec<u8>,
    /// Messages to publish in the same step, by topic.
    pub publish: Vec<(T, Publish)>,
}

/// The outcome of one push or reading.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// The listing's [name](crate::listing::ListingKey::name): its SKU, for the first listing of the SKU.
    pub sku: String,
    /// The channel's id of what was pushed or read. If the SKU has another listing by now, the outcome is ignored.
    pub listing: String,
    /// Revision of the push; 0 for a reading without a push, and for one after a feed whose end is unknown.
    pub revision: u64,
    pub result: Settled,
}

/// A channel's answer to a push or a reading.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Settled {
    /// It shows the pushed quantity.
    Confirmed,
    /// The listing was read, and shows this quantity.
    Observed(i64),
    /// The channel certainly did not take the push. A retry may succeed.
    Refused,
    /// The channel certainly did not take the push, and a repetition would not help.
    Failed(String),
    /// The channel showed another quantity than expected. If that was less, the new quantity was lowered by as many units.
    Followed {
        /// The quantity right before the push.
        read: i64,
        /// The quantity now.
        quantity: i64,
    },
    /// So many of the units that the listing shows are set aside at the channel, which does not sell them.
    SetAside(i64),
    /// The reading beside this outcome lags, so it does not show the fate of open units or of a push.
    Lagged,
    /// The channel reserves so many units for unshipped orders. The listing does not show them.
    Unshipped(i64),
    /// True if shipped units stay off sale, on all listings of the channel.
    DeductsShipped(bool),
    /// The committed units of the reading that follows this outcome.
    Committed(crate::listing::CommittedReading),
    /// The channel's count of all units that the listing has sold, paid or not, as of the reading or push beside this outcome.
    Sold(i64),
    /// The push that the reading beside this outcome settles was adapted as in [`Followed`](Self::Followed).
    Adapted {
        /// The quantity right before the push.
        read: i64,
        /// The quantity that was sent.
        quantity: i64,
    },
}

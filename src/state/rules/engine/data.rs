//! The replicated data: everything that the state machine keeps.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use records::access::CredentialRecords;
use records::allocation::SkuWalk;
use records::audit::Audits;
use records::changes::Changes;
use records::channel::Channel;
use records::channel::connections::{Connections, Sealed};
use records::channel::erasures::Erasures;
use records::links::catalogue::Catalogues;
use records::links::names::Names;
use records::locations::LocationKinds;
use records::machine::answers::StoredResponses;
use records::machine::identity::{ClusterIdentity, Restored};
use records::machine::summaries::Summaries;
use records::machine::trust::ClusterTrust;
use records::machine::versions::Versions;
use records::messages::Sequences;
use records::notices::Notice;
use records::notices::attention::Attention;
use records::order::{Order, OrderId};
use records::people::People;
use records::skus::texts::Barcodes;
use records::stock::Stock;
use records::stock::escrow::Quotas;
use records::stock::kits::Kits;
use records::stock::reservation::Reservation;
use records::stock::returns::SaleReturns;
use records::sync::checkout::{ChannelHold, Checkout};
use records::sync::drift::Drifts;
use serde::{Deserialize, Serialize};
use types::policy::Policy;

use crate::collections::Visitor;
use crate::collections::buckets::Buckets;
use crate::collections::dedup::{Expiring, Seen};
use crate::command::CheckReport;
use crate::command::origin::Origins;
use crate::limits::ORDER_KEEP_MS;
use crate::listing::{Listing, ListingId, ListingKey};
use crate::queue::Queue;
use crate::{Id, Key, Millis, NodeId, Packed, PackedRef};

pub use records::deliveries::{DeadLetter, Reload};

/// The replicated data: a snapshot holds all of it, and a digest covers all of it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Data {
    /// Cluster time of the last command.
    pub now: Millis,
    /// Stock and listings by SKU.
    pub stock: Buckets<Id, Arc<Stock>>,
    /// SKUs by barcode. Derived.
    #[serde(skip)]
    pub barcodes: Barcodes,
    /// Orders by channel and by the channel's id of the order.
    pub orders: Expiring<OrderId, Packed<Order>>,
    /// Deliveries that were applied, by key.
    pub seen: Expiring<Key, Seen>,
    /// Movements that were requested and booked, by the caller's id.
    pub recorded_movements: Expiring<Key, Seen>,
    /// Answers to requests with an idempotency key, for repeated requests.
    pub responses: StoredResponses,
    /// Dead letters by log index and number in the entry.
    pub dead: Expiring<(u64, u32), DeadLetter>,
    /// Stock movements that channels reported, by channel and by the channel's id. True if booked, false while one
    /// waits for a mapping.
    pub stock_moves: Expiring<(Id, Id), bool>,
    /// The SKUs behind the channels' own ids.
    pub names: Names,
    /// Orders that must be fetched, by channel and by the channel's id.
    pub reloads: BTreeMap<(String, String), Reload>,
    /// Last segment of each inbox lane.
    pub origins: Origins,
    /// Channels by name.
    pub channels: BTreeMap<String, Channel>,
    /// Allocation policies. The first match wins.
    pub policies: Vec<Policy>,
    /// Log index of the command that set the policies; 0 before the first.
    pub policies_version: u64,
    /// Set during a walk over all SKUs, of which each command does a part.
    pub walk: Option<SkuWalk>,
    /// When a rebalance of all shares was last requested.
    pub rebalanced: Millis,
    /// Components of kits.
    pub kits: Kits,
    /// Reservations by id.
    pub reservations: Expiring<String, Reservation>,
    /// Notices by log index and number in the entry.
    pub notices: Expiring<(u64, u32), Notice>,
    /// Differences between channel and ledger that no order explained.
    pub drifts: Drifts,
    /// Topics.
    pub queue: Queue,
    /// Locations in the order in which reservations draw from them, unless the request or its channel names one.
    pub locations: Vec<String>,
    /// Reports of the nodes about their replicas at the newest checkpoints, by log index.
    pub checkpoints: BTreeMap<u64, BTreeMap<NodeId, CheckReport>>,
    /// True once channels and policies were seeded.
    pub seeded: bool,
    /// Quotas: units from which nodes grant reservations by themselves.
    pub escrow: Quotas,
    /// Names of removed channels. Their deliveries are refused for good, while those of unknown channels may come
    /// again.
    pub removed_channels: BTreeSet<String>,
    /// The version of the rules that wrote this data.
    pub versions: Versions,
    /// Units that channels hold for unpaid orders, by channel and by the channel's id of the order.
    #[serde(with = "formats::since_3")]
    pub held: Buckets<OrderId, ChannelHold>,
    /// The last restore from a backup.
    #[serde(with = "formats::since_3")]
    pub restored: Option<Restored>,
    /// Changes that can be undone, receipts and feeds.
    #[serde(with = "formats::since_3")]
    pub changes: Changes,
    /// The listings that channels have.
    #[serde(with = "formats::since_3")]
    pub catalogues: Catalogues,
    /// The settings and sealed credentials of the channels that the cluster keeps.
    #[serde(with = "formats::since_3")]
    pub connections: Connections,
    /// The faults that nodes have reported, and the items that were sent by mail or chat.
    #[serde(with = "formats::since_3")]
    pub attention: Attention,
    /// The highest id of a node that has joined or was removed, so that no invited node gets a former one's.
    #[serde(with = "formats::since_3")]
    pub highest_node: NodeId,
    /// SKUs of which more orders must move to another location than one command could move.
    #[serde(with = "formats::since_3")]
    pub moving: BTreeSet<Id>,
    /// Summaries of the orders and movements for which their tables had no room.
    #[serde(with = "formats::since_3")]
    pub summaries: Summaries,
    /// Requests to erase buyers' data.
    #[serde(with = "formats::since_4")]
    pub erasures: Erasures,
    /// The last checkout of each order, by channel and by the channel's id of the order.
    #[serde(with = "formats::since_4")]
    pub checkouts: Expiring<OrderId, Checkout>,
    /// The returns that people have taken, by channel and by the channel's id of the order.
    #[serde(with = "formats::since_4")]
    pub returns: Expiring<OrderId, SaleReturns>,
    /// The results of audits.
    #[serde(with = "formats::since_4")]
    pub audits: Audits,
    /// The identity of the cluster.
    #[serde(with = "formats::since_4")]
    pub identity: ClusterIdentity,
    /// Invitations, removed nodes, and the rotation of keys.
    #[serde(with = "formats::since_4")]
    pub trust: ClusterTrust,
    /// The people who sign in.
    #[serde(with = "formats::since_4")]
    pub people: People,
    /// The settings that were made through the API, by name. Only nodes can read them.
    #[serde(with = "formats::since_4")]
    pub settings: BTreeMap<String, Sealed>,
    /// The kinds and the managers of locations.
    #[serde(with = "formats::since_4")]
    pub location_kinds: LocationKinds,
    /// The numbers of the last messages about levels and orders.
    #[serde(with = "formats::since_5")]
    pub sequences: Sequences,
    /// The creators and last uses of sessions, tokens, invitations and pairing codes.
    #[serde(with = "formats::since_5")]
    pub credentials: CredentialRecords,
}

impl Data {
    /// The time since which the ledger counts the movements of a channel.
    #[must_use]
    pub fn recorded_since(&self, channel: &str) -> Millis {
        let since = self.channels.get(channel).map_or(0, |channel| channel.since);
        since.max(self.now.saturating_sub(ORDER_KEEP_MS))
    }

    /// The listing that a channel calls by this [name](ListingKey::name): the SKU, for the first listing of the SKU
    /// there.
    #[must_use]
    pub fn listing(&self, channel: &str, name: &str) -> Option<Listing> {
        let (key, sku) = ListingKey::parse(channel, name);
        self.stock.get(sku)?.listings.get(&key)
    }

    /// The listing with this key and SKU.
    pub(crate) fn listing_at(&self, ListingId { key, sku }: &ListingId) -> Option<Listing> {
        self.stock.get(sku)?.listings.get(key)
    }

    /// The listings of a SKU on a channel, the first one first.
    pub fn listed_on<'a>(
        &'a self,
        channel: &'a str,
        sku: &str,
    ) -> impl Iterator<Item = (ListingKey, PackedRef<'a, Listing>)> {
        let listings = self.stock.get(sku).into_iter().flat_map(|stock| stock.listings.packed());
        listings.filter(move |(key, _)| key.channel() == channel)
    }

    /// Passes all data to a visitor, part by part.
    pub fn visit(&self, visitor: &mut impl Visitor) {
        for (n, writes, entries) in self.stock.buckets() {
            visitor.bucket("stock", n, writes, &entries);
        }
        for (n, writes, entries) in self.orders.entries().buckets() {
            visitor.bucket("orders", n, writes, &entries);
        }
        for (n, writes, entries) in self.seen.entries().buckets() {
            visitor.bucket("seen", n, writes, &entries);
        }
        for (n, writes, entries) in self.recorded_movements.entries().buckets() {
            visitor.bucket("booked", n, writes, &entries);
        }
        self.responses.visit(visitor);
        for (n, writes, entries) in self.dead.entries().buckets() {
            visitor.bucket("dead", n, writes, &entries);
        }
        for (n, writes, entries) in self.stock_moves.entries().buckets() {
            visitor.bucket("told", n, writes, &entries);
        }
        for (n, bucket) in self.names.names().buckets() {
            visitor.bucket("names", n, bucket.writes, bucket);
        }
        for (n, writes, entries) in self.names.waiting().buckets() {
            visitor.bucket("waiting", n, writes, &entries);
        }
        visitor.part("ready", self.names.ready());
        self.names.renames.visit(visitor);
        visitor.part("reloads", &self.reloads);
        visitor.part("now", &self.now);
        visitor.part("origins", &self.origins);
        visitor.part("channels", &(&self.channels, &self.removed_channels));
        let walk = (&self.walk, self.rebalanced);
        visitor.part("policies", &(&self.policies, self.policies_version, walk));
        for (n, writes, entries) in self.kits.recipes().buckets() {
            visitor.bucket("kits", n, writes, &entries);
        }
        for (n, writes, entries) in self.reservations.entries().buckets() {
            visitor.bucket("reservations", n, writes, &entries);
        }
        for (n, writes, entries) in self.notices.entries().buckets() {
            visitor.bucket("notices", n, writes, &entries);
        }
        for (n, writes, entries) in self.drifts.by_listing.entries().buckets() {
            visitor.bucket("drifts", n, writes, &entries);
        }
        for (n, writes, entries) in self.drifts.answered.entries().buckets() {
            visitor.bucket("answered", n, writes, &entries);
        }
        visitor.part("drift", &self.drifts.last());
        self.queue.visit(visitor);
        visitor.part("locations", &self.locations);
        visitor.part("checkpoints", &self.checkpoints);
        visitor.part("seeded", &self.seeded);
        visitor.part("versions", &self.versions);
        for (n, writes, entries) in self.escrow.skus().buckets() {
            visitor.bucket("escrow", n, writes, &entries);
        }
        visitor.part("holders", &(self.escrow.holders(), self.escrow.comes_back));
        for (n, writes, entries) in self.held.buckets().filter(|(.., held)| !held.is_empty()) {
            visitor.bucket("held", n, writes, &entries);
        }
        self.visit_newer(visitor);
    }

    /// Passes the parts that format 2 lacks. They are left out while they are empty.
    fn visit_newer(&self, visitor: &mut impl Visitor) {
        if let Some(restored) = &self.restored {
            visitor.part("restored", restored);
        }
        self.changes.visit(visitor);
        self.catalogues.visit(visitor);
        self.erasures.visit(visitor);
        for (n, writes, entries) in
            self.checkouts.entries().buckets().filter(|(.., all)| !all.is_empty())
        {
            visitor.bucket("checkouts", n, writes, &entries);
        }
        for (n, writes, entries) in
            self.returns.entries().buckets().filter(|(.., all)| !all.is_empty())
        {
            visitor.bucket("returns", n, writes, &entries);
        }
        if self.connections != Connections::default() {
            visitor.part("connections", &self.connections);
        }
        if self.attention != Attention::default() {
            visitor.part("attention", &self.attention);
        }
        if self.highest_node > 0 {
            visitor.part("highest_node", &self.highest_node);
        }
        if !self.moving.is_empty() {
            visitor.part("moving", &self.moving);
        }
        for (n, writes, entries) in self.summaries.entries.buckets() {
            visitor.bucket("summaries", n, writes, &entries);
        }
        for (n, writes, entries) in self.kits.sold.buckets() {
            visitor.bucket("sold kits", n, writes, &entries);
        }
        for (n, writes, entries) in self.kits.shares.buckets() {
            visitor.bucket("kit shares", n, writes, &entries);
        }
        for (part, spellings) in
            [("SKU spellings", &self.names.skus), ("location spellings", &self.names.locations)]
        {
            for (n, writes, entries) in spellings.0.buckets() {
                visitor.bucket(part, n, writes, &entries);
            }
        }
        if !self.names.spaced().is_empty() {
            visitor.part("spaced", self.names.spaced());
        }
        if self.location_kinds != LocationKinds::default() {
            visitor.part("location kinds", &self.location_kinds);
        }
        self.visit_access(visitor);
        if self.identity != ClusterIdentity::default() {
            visitor.part("identity", &self.identity);
        }
        if self.sequences != Sequences::default() {
            visitor.part("sequences", &self.sequences);
        }
        if self.audits != Audits::default() {
            visitor.part("audits", &self.audits);
        }
    }

    /// Passes the parts about people, secrets and keys, unless they are empty.
    fn visit_access(&self, visitor: &mut impl Visitor) {
        if self.people != People::default() {
            visitor.part("people", &self.people);
        }
        if !self.credentials.is_empty() {
            visitor.part("credentials", &self.credentials);
        }
        if !self.settings.is_empty() {
            visitor.part("settings", &self.settings);
        }
        if self.trust != ClusterTrust::default() {
            visitor.part("trust", &self.trust);
        }
    }
}

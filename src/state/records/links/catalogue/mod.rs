//! Catalogues: the items that channels list, and the progress of reading them.
//!
//! A *reading* fetches a channel's whole catalogue. A listing is *linked* if its ids stand for a
//! SKU of the ledger, and *links itself* when it is matched automatically. A *sweep* checks the
//! links of all of a channel's entries again, over several commands.

pub mod entry;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::channel::Definition;

use crate::collections::buckets::Buckets;
use crate::links::catalogue::entry::CatalogueEntry;
use crate::links::names::ItemId;
use crate::{Millis, Packed, Visitor};

/// The catalogues of all channels.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Catalogues {
    /// Entries by channel and by the listing's own id.
    pub entries: Buckets<ItemId, Packed<CatalogueEntry>>,
    /// The state of each channel's catalogue, also of removed channels whose links are kept.
    pub channels: BTreeMap<String, ChannelCatalogue>,
    /// Ids that must be fetched.
    pub requested: BTreeSet<ItemId>,
    /// Those of them for which order lines wait.
    pub awaited: BTreeMap<ItemId, AwaitedName>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChannelCatalogue {
    /// How far its listings link themselves.
    pub mode: LinkMode,
    /// When the last complete reading began.
    pub read: Option<Millis>,
    /// When a reading was last requested.
    pub requested_at: Millis,
    /// The pass over all entries, while one is in progress.
    pub sweep: Option<Sweep>,
    /// The shop of a removed channel.
    pub previous: Option<ShopIdentity>,
    /// Product polls have read the changes before this time.
    #[serde(with = "formats::since_4")]
    pub polled: Millis,
    /// When a listing was last found deleted; 0 if none was.
    #[serde(with = "formats::since_4")]
    pub last_deletion: Millis,
    /// A person's answer to whether its listings are meant to sell at 0. It covers later listings too.
    #[serde(with = "formats::since_4")]
    pub backorders_intended: Option<bool>,
    /// The number of SKUs that its listings have created.
    #[serde(with = "formats::since_5")]
    pub created_skus: u64,
}

/// How far the listings of a channel link themselves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum LinkMode {
    /// Only a person links them.
    Manual,
    /// They link to SKUs that exist.
    #[default]
    Match,
    /// They also create their SKUs.
    Create,
}

/// A person's request about a catalogue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CatalogueRequest {
    /// Sets how far listings link themselves.
    Mode(LinkMode),
    /// Has the catalogue read now.
    Read,
    /// Ends links, and keeps these listings from linking themselves.
    Unlink {
        /// Any id of each listing.
        ids: Vec<String>,
        /// True if they keep the quantities that they show. Otherwise they are lowered to 0 first.
        abandon: bool,
    },
    /// Answers whether listings are meant to sell at 0.
    Backorders {
        /// Any id of each listing. Without ids, the answer is for the channel.
        ids: Vec<String>,
        /// `None` withdraws the answer.
        intended: Option<bool>,
    },
}

impl Catalogues {
    /// The state of a channel's catalogue.
    #[must_use]
    pub fn of(&self, channel: &str) -> ChannelCatalogue {
        self.channels.get(channel).cloned().unwrap_or_default()
    }

    /// Returns true once the reading that was last requested has ended, and its listings are linked.
    #[must_use]
    pub fn is_linked(&self, channel: &str) -> bool {
        self.channels.get(channel).is_some_and(|catalogue| {
            catalogue.read >= Some(catalogue.requested_at) && catalogue.sweep.is_none()
        })
    }

    /// When the next sweep is due.
    #[must_use]
    pub fn sweeps_at(&self) -> Option<Millis> {
        self.channels.values().filter_map(|catalogue| Some(catalogue.sweep?.at)).min()
    }

    /// When the first wait for a listing ends.
    #[must_use]
    pub fn awaits_until(&self) -> Option<Millis> {
        self.awaited.values().map(|awaited| awaited.until).min()
    }

    /// Passes the catalogues to a visitor, for the digest of the state.
    pub fn visit(&self, visitor: &mut impl Visitor) {
        for (n, writes, entries) in self.entries.buckets() {
            visitor.bucket("catalogue", n, writes, &entries);
        }
        if !(self.channels.is_empty() && self.requested.is_empty() && self.awaited.is_empty()) {
            visitor.part("catalogues", &(&self.channels, &self.requested, &self.awaited));
        }
    }
}

/// A sweep that waits or runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sweep {
    /// When it begins.
    pub at: Millis,
    /// The next bucket of the entries.
    pub bucket: usize,
}

/// The settings that tell one shop from another. In another shop, the same ids stand for other goods.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShopIdentity {
    kind: String,
    /// The setting `base_url`, if the channel has one.
    pub address: Option<String>,
}

impl ShopIdentity {
    /// The shop that a channel's definition points to.
    #[must_use]
    pub fn of(definition: &Definition) -> Self {
        Self {
            kind: definition.kind.clone(),
            address: definition.settings.get("base_url").cloned(),
        }
    }

    /// Returns true if the kinds differ, or if both addresses are known and differ.
    #[must_use]
    pub fn is_not(&self, other: &Self) -> bool {
        let addresses = self.address.as_ref().zip(other.address.as_ref());
        self.kind != other.kind || addresses.is_some_and(|(one, other)| one != other)
    }
}

/// An id for whose SKU order lines wait.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AwaitedName {
    /// The SKU in the first line. It counts if the listing links to no other.
    pub text: String,
    /// When the lines stop waiting.
    pub until: Millis,
}

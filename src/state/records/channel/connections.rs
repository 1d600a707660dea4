//! Channels that were connected through the API: their settings, encrypted credentials and progress.
//!
//! A *connection* stands in for a channel's section of the config file. A new one passes through
//! stages, which end when a person chooses the *opening count*: the stock that the ledger starts
//! from. A *reading* fetches a listing's quantity. *Subscriptions* are the webhooks registered at a
//! channel.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::channel::Definition;

use crate::channel::webhook_route::{RouteEvent, WebhookRoute};
use crate::links::catalogue::LinkMode;
use crate::listing::TestStep;
use crate::stock::Stock;
use crate::sync::checkout::protection::CheckoutProtection;
use crate::{Amount, Id, Key, Millis, NodeId};

/// The connections, and what belongs to them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connections {
    /// Connections by channel.
    pub by_channel: BTreeMap<String, Connection>,
    /// Settings that wait for a seller's consent, or have got it, by the name of the coming channel.
    pub drafts: BTreeMap<String, Draft>,
    /// Tokens that have replaced a refresh token, by channel and by the hash of the one that a person gave.
    pub tokens: BTreeMap<(String, Key), Sealed>,
    /// The checks of subscriptions and credentials by channel, also of channels in config files.
    pub watches: BTreeMap<String, ChannelWatch>,
}

/// Encrypted bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sealed {
    /// The id of the key.
    pub key: u64,
    /// The nonce and the ciphertext.
    #[serde(with = "crate::collections::bytes")]
    pub bytes: Vec<u8>,
}

/// The keys of a channel, as a config file would have them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedSettings {
    /// The values that are no credentials.
    pub open: BTreeMap<String, String>,
    /// The keys of the credentials.
    pub credential_keys: Vec<String>,
    /// Their values.
    pub credentials: Sealed,
}

/// A channel that the cluster keeps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connection {
    /// Its keys.
    pub settings: SealedSettings,
    /// The shop behind it. No two connections have the same.
    pub account: String,
    /// True if its orders are polled.
    pub is_polled: bool,
    /// True if a person chose the secret of its webhooks.
    pub is_secret_given: bool,
    /// Log index at which the settings were set.
    pub version: u64,
    pub stage: Stage,
    /// When it reached its last stage; 0 if that is unknown. No audit was due before.
    #[serde(with = "formats::since_4")]
    pub opened: Millis,
    /// Set if the shop gave the opening count: the id of that change, or 0 if nothing was counted.
    #[serde(with = "formats::since_4")]
    pub opening_change: Option<u64>,
    /// The units of its orders from before the connection, by SKU and location, until the opening count is chosen.
    #[serde(with = "formats::since_4")]
    pub backlog: BTreeMap<(Id, Id), Amount>,
    /// The read-only locations whose units the opening count left out, because the shop sold from them then.
    #[serde(with = "formats::since_4")]
    pub opening_mirrors: Vec<String>,
}

/// The stages of a new connection, in order. The order keeps a sale from counting twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Stage {
    /// The catalogue is read and linked. No order is asked for yet, so each finds its link.
    Catalogue,
    /// The first poll takes over the open orders.
    Orders,
    /// Each listing is read.
    Readings,
    /// The readings lack units whose orders may be unknown. A poll that begins after this time brings them.
    LateOrders(Millis),
    /// That poll has ended, and the orders that it named are fetched.
    Fetching,
    /// A person must choose the opening count.
    Opening,
    /// The opening count is chosen.
    Done,
}

/// Settings that are not a connection yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Draft {
    pub kind: String,
    /// Its keys.
    pub settings: SealedSettings,
    /// The hash of the text that the result of the consent must repeat; `None` once it has come.
    pub awaits: Option<Key>,
    /// The time at which it expires.
    pub until: Millis,
}

/// The last checks of a channel's subscriptions and credentials.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChannelWatch {
    /// The last check of the subscriptions whose result was news.
    pub subscriptions: Option<SubscriptionCheck>,
    /// When subscriptions were last recreated. A poll fills the gap.
    pub repaired: Millis,
    /// The end of a credential that was announced.
    pub announced: Option<Millis>,
    /// The addresses of its webhooks.
    #[serde(with = "formats::since_4")]
    pub route: WebhookRoute,
    /// The protection of its checkout.
    #[serde(with = "formats::since_4")]
    pub checkout: CheckoutProtection,
}

/// The result of a check of subscriptions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubscriptionCheck {
    /// The version of the connection whose secret they have; 0 for a channel of a config file.
    pub version: u64,
    /// The number of those that work.
    pub working: u32,
    /// Why the other subscriptions do not work, and the fix.
    pub trouble: Option<String>,
}

/// A new connection, or new settings of one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewConnection {
    /// The channel's definition. Whether it is in shadow mode is decided here.
    pub definition: Definition,
    /// Its keys.
    pub settings: SealedSettings,
    /// The shop behind it.
    pub account: String,
    /// True if its orders are polled.
    pub is_polled: bool,
    /// True if a person chose the secret of its webhooks.
    pub is_secret_given: bool,
    /// The hash of its refresh token, if it has one.
    pub refresh_token: Option<Key>,
    /// How far its listings link themselves, if that is to be set.
    pub linking: Option<LinkMode>,
    /// True if the node has recognised the channel's shop at a new address.
    #[serde(with = "formats::since_5")]
    pub is_moved: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConnectionEvent {
    /// Connects it, or replaces its settings.
    Connect(Box<NewConnection>),
    /// Replaces its draft.
    Draft(Box<Draft>),
    /// A refresh token was replaced.
    Tokens(Key, Sealed),
    /// A person has chosen the opening count.
    Opened,
    /// Its subscriptions were checked.
    Subscribed {
        check: SubscriptionCheck,
        /// The topics that were made or switched on.
        made: Vec<String>,
    },
    /// A credential ends soon.
    Ends {
        at: Millis,
        /// The words for a person.
        reason: String,
    },
    /// The addresses of its webhooks change.
    Route(RouteEvent),
    /// A person has chosen the shop's quantities as the opening count: see [`Connection::opening_change`].
    OpenedByShop(u64),
    /// The test of a listing, by its name, takes a step.
    Test(String, TestStep),
    /// A node's config file names another default place.
    Moved(PlaceInFile),
}

/// The default place of a channel in a node's config file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlaceInFile {
    /// The node. Its file counts only while it owns the channel.
    pub node: NodeId,
    /// The file's `api.location_id`.
    pub place: String,
    /// The file's `api.base_url`.
    pub base_url: String,
}

impl Connections {
    /// The stage of a channel's connection. A channel of a config file is always `Done`.
    #[must_use]
    pub fn stage(&self, channel: &str) -> Stage {
        self.by_channel.get(channel).map_or(Stage::Done, |connection| connection.stage)
    }

    /// Returns true if a coming opening count may include a SKU. A queue brings orders before their listings are known.
    #[must_use]
    pub fn may_count(&self, stock: &Stock) -> bool {
        self.by_channel.values().any(|connection| connection.stage == Stage::Catalogue)
            || stock.listings.keys().any(|key| self.stage(key.channel()) < Stage::Done)
    }

    /// The times after which a poll of a channel must begin.
    pub fn polls_at(&self, channel: &str) -> impl Iterator<Item = Millis> {
        let late = if let Stage::LateOrders(at) = self.stage(channel) { Some(at) } else { None };
        late.into_iter().chain(self.watches.get(channel).map(|watch| watch.repaired))
    }

    /// Notes that a poll has ended, which began at this time.
    pub fn record_poll_end(&mut self, channel: &str, began: Millis) {
        if let Some(connection) = self.by_channel.get_mut(channel)
            && matches!(connection.stage, Stage::LateOrders(at) if at <= began)
        {
            connection.stage = Stage::Fetching;
        }
    }

    /// Forgets a channel that is removed.
    pub fn forget(&mut self, channel: &str) {
        self.by_channel.remove(channel);
        self.watches.remove(channel);
        self.tokens.retain(|(owner, _), _| owner != channel);
    }
}

impl Connections {
    /// Returns true if a channel gives the first counts of new products.
    #[must_use]
    pub fn gives_counts(&self, channel: &str) -> bool {
        self.by_channel.get(channel).is_some_and(|connection| connection.opening_change.is_some())
    }

    /// Ends the backlogs of a level, because it is counted. Returns true if it had one.
    pub fn end_backlogs(&mut self, sku: &str, location: &str) -> bool {
        let mut had_backlog = false;
        for connection in
            self.by_channel.values_mut().filter(|connection| !connection.backlog.is_empty())
        {
            had_backlog |= connection.backlog.remove(&(sku.into(), location.into())).is_some();
        }
        had_backlog
    }
}

//! The shared memory behind the list of things that wait for a person.
//!
//! The list itself is derived, and is not stored. Three things cannot be derived: faults that only one node sees, such as
//! a shop that does not answer its calls, the items that were sent by mail or chat, and those that people have hidden. They
//! are committed, so that each node shows the same list, and a new leader sends nothing twice.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::command::reply::Reply;
use crate::limits::{
    CONDITION_BYTES_MAX, FAULT_LEN_MAX, HIDDEN_ITEMS_MAX, NODE_FAULTS_MAX, RECIPIENTS_MAX,
    REPORTS_MAX, SENT_ITEMS_MAX,
};
use crate::{Millis, NodeId};

/// The faults that nodes have reported, and the items that were sent or hidden.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attention {
    /// The current faults of each node that has any.
    pub errors: BTreeMap<NodeId, Vec<ReportedError>>,
    /// Mail and chats, by name.
    pub recipients: BTreeMap<String, Recipient>,
    /// The items that are snoozed or dismissed.
    #[serde(with = "formats::since_4")]
    pub hidden: BTreeMap<ItemKey, HiddenUntil>,
    /// The channels whose orders no node can record, by the leader's decision.
    #[serde(with = "formats::since_5")]
    pub cut_off: BTreeSet<String>,
}

/// An item of the list.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ItemKey {
    /// The name of its code.
    pub code: String,
    pub id: String,
}

/// The event at which a hidden item is listed again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HiddenUntil {
    /// This time.
    Time(Millis),
    /// Its parameters have another hash than this.
    Changed(u64),
}

/// The part of a node's work that fails.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum NodeErrorSubject {
    /// The calls of a channel's API.
    Calls(String),
    /// Other work for a channel, such as reading its catalogue.
    Channel(String),
    /// Pushes to a channel, which were confirmed after their deadline.
    LatePushes(String),
    /// Scheduled backups.
    Backup,
    /// Accepting webhooks, and applying the log.
    Node,
    /// Its certificates, or reading its config file again.
    Setup,
    /// All work for a channel. The other nodes act on this entry, and it is not listed.
    Handover(String, HandoverSignal),
    /// A channel's orders, which neither polls nor webhooks bring. The leader acts on this entry, and it is not listed.
    Orders(String),
}

/// A node's statement about its work for one channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum HandoverSignal {
    /// It cannot store orders.
    InboxRefuses,
    /// The shop does not respond to it.
    NoRoute,
    /// Its fault ended lately, and may return.
    Recovering,
    /// It offers to do the work.
    StandsIn,
}

/// A fault that only one node sees.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedError {
    /// The work that fails.
    pub subject: NodeErrorSubject,
    pub reason: String,
    /// When the node first saw it.
    pub since: Millis,
    /// `None` if it is not listed, or if release 0.3 reported it.
    #[serde(with = "formats::since_4")]
    pub code: Option<NodeErrorCode>,
}

/// The exact cause of a fault. No rule reads it, so codes are stored by name, and a new one needs no new format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeErrorCode {
    /// The code's name in the API.
    pub name: String,
    /// Tells it from other faults of this code.
    pub key: String,
    /// Set if it is about a listing.
    pub sku: Option<String>,
    /// The values for its sentences.
    pub parameters: BTreeMap<String, String>,
}

impl NodeErrorCode {
    fn fits(&self) -> bool {
        let texts = [&self.name, &self.key].into_iter().chain(&self.sku);
        let texts = texts.chain(self.parameters.keys()).chain(self.parameters.values());
        texts.map(String::len).sum::<usize>() <= CONDITION_BYTES_MAX
    }
}

/// The mail addresses of the config, or one of its chats.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recipient {
    /// The items that it was sent, by the hashes of their ids.
    pub sent: BTreeMap<u64, SentItem>,
    /// When it took its last message.
    pub sent_at: Option<Millis>,
    /// Set from a failed send until one succeeds.
    pub failure: Option<SendFailure>,
    /// When its last digest of low stock was made.
    #[serde(with = "formats::since_4")]
    pub digest_at: Option<Millis>,
}

/// An item that a recipient was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentItem {
    /// When it was sent.
    pub at: Millis,
    /// True if it has left the list since. It may be back by now.
    pub has_ended: bool,
}

/// The reason why a recipient takes no messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SendFailure {
    /// The time of the first failed send.
    pub since: Millis,
    /// The reason of the last one.
    pub reason: String,
}

/// A change of [`Attention`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AttentionEvent {
    /// Replaces the faults of a node.
    Faults {
        node: NodeId,
        /// All its faults.
        errors: Vec<ReportedError>,
    },
    /// An event of a recipient.
    Recipient { name: String, event: RecipientEvent },
    /// Snoozes or dismisses an item.
    Hide {
        item: ItemKey,
        /// When it is listed again.
        until: HiddenUntil,
    },
    /// Lists items again.
    Unhide(Vec<ItemKey>),
    /// Replaces the channels whose orders no node can record.
    CutOff(BTreeSet<String>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecipientEvent {
    /// It took a message with these items.
    Sent(Vec<u64>),
    /// It took no message, for this reason.
    Failed(String),
    /// These items have left the list.
    Ended(Vec<u64>),
    /// These items are sent again when they are on the list.
    Forgotten(Vec<u64>),
    /// The config no longer names it.
    Removed,
    /// It took the digest of low stock, or nothing was low.
    Digest,
}

/// The beginning of a reason that is too long to keep.
#[must_use]
pub fn shortened(reason: &str) -> String {
    reason.chars().take(FAULT_LEN_MAX).collect()
}

impl Attention {
    /// Records a node's errors, a change of a recipient, or a hidden item.
    pub fn apply(&mut self, now: Millis, event: AttentionEvent) -> Reply {
        match event {
            AttentionEvent::Faults { node, errors } if errors.is_empty() => {
                self.errors.remove(&node);
            }
            AttentionEvent::Faults { node, errors } => {
                if self.errors.len() >= REPORTS_MAX && !self.errors.contains_key(&node) {
                    return Reply::Rejected("too many nodes have reported faults".into());
                }
                let retained = errors.into_iter().take(NODE_FAULTS_MAX);
                let retained = retained.map(|error| ReportedError {
                    reason: shortened(&error.reason),
                    code: error.code.filter(NodeErrorCode::fits),
                    ..error
                });
                self.errors.insert(node, retained.collect());
            }
            AttentionEvent::Recipient { name, event } => {
                if self.recipients.len() >= RECIPIENTS_MAX && !self.recipients.contains_key(&name) {
                    return Reply::Rejected("too many recipients are known".into());
                }
                let mut recipient = self.recipients.remove(&name).unwrap_or_default();
                recipient.apply(now, event);
                if recipient != Recipient::default() {
                    self.recipients.insert(name, recipient);
                }
            }
            AttentionEvent::Hide { item, until } => {
                if self.hidden.len() >= HIDDEN_ITEMS_MAX && !self.hidden.contains_key(&item) {
                    return Reply::Rejected(
                        "too many items are hidden: list some of them again".into(),
                    );
                } else if item.code.len() + item.id.len() > CONDITION_BYTES_MAX {
                    return Reply::Rejected("the id of the item is too long".into());
                }
                self.hidden.insert(item, until);
            }
            AttentionEvent::CutOff(channels) => self.cut_off = channels,
            AttentionEvent::Unhide(items) => {
                for item in &items {
                    self.hidden.remove(item);
                }
            }
        }
        Reply::Done
    }
}

impl Recipient {
    fn apply(&mut self, now: Millis, event: RecipientEvent) {
        match event {
            RecipientEvent::Sent(items) => {
                let sent = SentItem { at: now, has_ended: false };
                self.sent.extend(items.into_iter().map(|item| (item, sent)));
                if self.sent.len() > SENT_ITEMS_MAX {
                    self.sent.retain(|_, item| !item.has_ended);
                }
                while self.sent.len() > SENT_ITEMS_MAX {
                    self.sent.pop_first();
                }
                (self.sent_at, self.failure) = (Some(now), None);
            }
            RecipientEvent::Failed(reason) => {
                let since = self.failure.as_ref().map_or(now, |failure| failure.since);
                self.failure = Some(SendFailure { since, reason: shortened(&reason) });
            }
            RecipientEvent::Ended(items) => {
                for item in items {
                    self.sent.entry(item).and_modify(|sent| sent.has_ended = true);
                }
            }
            RecipientEvent::Forgotten(items) => {
                for item in items {
                    self.sent.remove(&item);
                }
            }
            RecipientEvent::Digest => self.digest_at = Some(now),
            RecipientEvent::Removed => *self = Self::default(),
        }
    }
}

//! The addresses at which the nodes receive a channel's webhooks, and the one that its subscriptions have moved to.
//!
//! A move is committed before the channel is called. So any node can finish it, and no subscription is forgotten.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::NodeId;
use crate::channel::connections::ChannelWatch;
use crate::command::reply::Reply;

/// Most addresses of one channel.
const ADDRESSES_MAX: usize = 256;

/// The way of a channel's webhooks into the cluster. Each address has the form of a `webhook_url`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookRoute {
    /// The nodes behind each address. An address outlives its nodes, which tells it from a load balancer's.
    pub addresses: BTreeMap<String, BTreeSet<NodeId>>,
    /// The address that stands in for the configured one.
    pub moved: Option<WebhookMove>,
    /// The addresses whose subscriptions must still be deleted.
    pub left: BTreeSet<String>,
    /// True if the channel has ever sent a webhook about an order.
    pub was_observed: bool,
}

/// A move of subscriptions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookMove {
    /// The channel's `webhook_url`. The move is void once that changes.
    pub configured: String,
    /// The new address. A move to `configured` is the way back.
    pub to: String,
}

/// A change of a [`WebhookRoute`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RouteEvent {
    /// Replaces the addresses of a node.
    Addresses {
        node: NodeId,
        urls: BTreeSet<String>,
        /// All members. Other nodes are forgotten.
        members: BTreeSet<NodeId>,
    },
    /// Begins a move.
    Move(WebhookMove),
    /// The subscriptions at these addresses are deleted.
    Left(BTreeSet<String>),
    /// A webhook about an order has arrived.
    Heard,
}

impl WebhookRoute {
    /// The address at which a channel with this `webhook_url` is to be subscribed.
    #[must_use]
    pub fn current<'a>(&'a self, configured: &'a str) -> &'a str {
        let moved = self.moved.as_ref().filter(|moved| moved.configured == configured);
        moved.map_or(configured, |moved| &moved.to)
    }

    /// The addresses of a node, in order.
    pub fn addresses_of(&self, node: NodeId) -> impl Iterator<Item = &String> {
        self.addresses.iter().filter(move |(_, nodes)| nodes.contains(&node)).map(|(url, _)| url)
    }

    fn set_addresses(
        &mut self,
        node: NodeId,
        urls: BTreeSet<String>,
        members: &BTreeSet<NodeId>,
    ) -> Reply {
        let mut all = self.addresses.clone();
        for nodes in all.values_mut() {
            nodes.retain(|candidate| *candidate != node && members.contains(candidate));
        }
        for url in urls {
            all.entry(url).or_default().insert(node);
        }
        if all.len() > ADDRESSES_MAX {
            all.retain(|_, nodes| !nodes.is_empty());
        }
        if all.len() > ADDRESSES_MAX {
            return Reply::Rejected("the nodes have too many public addresses".into());
        }
        self.addresses = all;
        Reply::Done
    }

    fn begin(&mut self, next: WebhookMove) {
        let previous = self.moved.take().map_or_else(|| next.configured.clone(), |moved| moved.to);
        // A backup lacks the moves that came after it, so each former node may have subscriptions.
        let gone = self.addresses.iter().filter(|(_, nodes)| nodes.is_empty());
        self.left.extend(gone.map(|(url, _)| url.clone()));
        while self.left.len() >= ADDRESSES_MAX {
            self.left.pop_first();
        }
        self.left.insert(previous);
        self.left.remove(&next.to);
        self.moved = (next.to != next.configured).then_some(next);
    }
}

impl ChannelWatch {
    /// Returns true from the beginning of a move until a subscription works at the new address.
    #[must_use]
    pub fn is_moving(&self) -> bool {
        (self.route.moved.is_some() || !self.route.left.is_empty())
            && self.subscriptions.as_ref().is_none_or(|check| check.working == 0)
    }

    pub fn route_event(&mut self, event: RouteEvent) -> Reply {
        match event {
            RouteEvent::Addresses { node, urls, members } => {
                return self.route.set_addresses(node, urls, &members);
            }
            RouteEvent::Move(next) => {
                self.route.begin(next);
                self.subscriptions = None;
            }
            RouteEvent::Left(urls) => self.route.left.retain(|url| !urls.contains(url)),
            RouteEvent::Heard => self.route.was_observed = true,
        }
        Reply::Done
    }
}

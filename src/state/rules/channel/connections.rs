//! Connections: the settings and credentials of channels that the cluster keeps, in place of each node's config file.
//!
//! Nodes seal the credentials with a key that is never in the state. A new connection goes through [stages](Stage) by
//! itself, so that it does not depend on the node or the person that began it.
//!
//! The stages link the shop's catalogue, poll its open orders, read its quantities, and fetch the
//! orders placed meanwhile. Then a person chooses the *opening count*: the stock to start from.
//!
//! A connection has the keys of a section of the config, and each node adds them to those of its file. So no client
//! knows where its settings come from.

use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};

use records::notices::NoticeEvent;

use super::former_places;
use crate::Reply;
use crate::channel::{Definition, Reading};
use crate::engine::{Engine, Work};
use crate::limits::CHANNELS_MAX;
use crate::links::catalogue::{CatalogueRequest, LinkMode};

pub use records::channel::connections::{
    ChannelWatch, Connection, ConnectionEvent, Connections, Draft, NewConnection, PlaceInFile,
    Sealed, SealedSettings, Stage, SubscriptionCheck,
};

impl Engine {
    /// Applies a change to the stored connection of a channel.
    pub fn connection_event(
        &mut self,
        work: &mut Work,
        channel: &str,
        event: ConnectionEvent,
    ) -> Reply {
        let exists = self.data.channels.contains_key(channel);
        let (now, all) = (work.stamp.now, self.data.connections_mut());
        let mut notices = Vec::new();
        match event {
            ConnectionEvent::Connect(new) => return self.connect(work, channel, *new),
            ConnectionEvent::Draft(draft) => {
                all.drafts.retain(|owner, draft| now < draft.until && owner != channel);
                if all.drafts.len() >= CHANNELS_MAX {
                    return Reply::Rejected(
                        "too many consents are open: try again in an hour".into(),
                    );
                }
                all.drafts.insert(channel.into(), *draft);
            }
            ConnectionEvent::Tokens(given, tokens) => {
                if all.tokens.len() >= 4 * CHANNELS_MAX {
                    all.tokens.retain(|(owner, _), _| all.by_channel.contains_key(owner));
                }
                all.tokens.insert((channel.into(), given), tokens);
            }
            _ if !exists => {
                return Reply::Rejected(format!("there is no channel {channel:?}"));
            }
            ConnectionEvent::Opened => self.open_connection(work, channel, None),
            ConnectionEvent::OpenedByShop(id) => self.open_connection(work, channel, Some(id)),
            ConnectionEvent::Test(name, step) => return self.test_push(work, channel, &name, step),
            ConnectionEvent::Moved(in_file) => self.follow_file(work, channel, in_file),
            ConnectionEvent::Subscribed { check, made } => {
                notices = self.subscribed(work, channel, check, &made);
            }
            ConnectionEvent::Route(event) => {
                return all.watches.entry(channel.into()).or_default().route_event(event);
            }
            ConnectionEvent::Ends { at, reason } => {
                let watch = all.watches.entry(channel.into()).or_default();
                notices.extend((watch.announced.replace(at) != Some(at)).then_some(reason));
            }
        }
        let notice =
            |reason| (String::new(), NoticeEvent::Connection { channel: channel.into(), reason });
        work.notices.extend(notices.into_iter().map(notice));
        Reply::Done
    }

    /// Stores a connection, and defines its channel.
    ///
    /// The same shop keeps its stage and mode. A new or different shop begins in *shadow mode*, in
    /// which no quantities are sent to it. Rejects a shop that is connected under another name, and
    /// a change of the channel's kind.
    fn connect(&mut self, work: &mut Work, channel: &str, new: NewConnection) -> Reply {
        let NewConnection {
            mut definition,
            settings,
            account,
            is_polled,
            is_secret_given,
            refresh_token,
            linking,
            is_moved,
        } = new;
        let (all, former) = (&self.data.connections, self.data.channels.get(channel));
        let mut others = all.by_channel.iter().filter(|(name, _)| *name != channel);
        if let Some((other, _)) = others.find(|(_, connection)| connection.account == account) {
            return Reply::Rejected(types::errors::already_connected(other));
        } else if let Some(kind) =
            former.map(|channel| &channel.definition.kind).filter(|of| **of != definition.kind)
        {
            return Reply::Rejected(format!(
                "{channel:?} is of kind {kind:?}: choose another name"
            ));
        }
        let known = all.by_channel.get(channel);
        let url = definition.settings.get("base_url");
        let is_at = |other: &Definition| other.settings.get("base_url") == url;
        let is_same_url = former.is_some_and(|channel| is_at(&channel.definition));
        let is_same_shop = known.map_or(is_same_url, |old| is_moved || old.account == account);
        definition.shadow = !is_same_shop || former.is_none_or(|channel| channel.definition.shadow);
        // A channel that only sends events has no catalogue, orders or quantities to read.
        definition.shadow &= definition.fetches || definition.pushes;
        let first = if definition.shadow { Stage::Catalogue } else { Stage::Done };
        let stage = known.filter(|_| is_same_shop).map_or(first, |old| old.stage);
        let opened = known.map_or(0, |old| old.opened);
        let opening_change =
            if is_same_shop { known.and_then(|old| old.opening_change) } else { None };
        let opening_mirrors = known.map(|old| old.opening_mirrors.clone()).unwrap_or_default();
        let backlog = known.map(|old| old.backlog.clone()).unwrap_or_default();
        let linking = linking.or(former.is_none().then_some(LinkMode::Create));
        let pushed_at = former.filter(|_| is_same_shop).and_then(former_places::pushed_place);
        if let Reply::Rejected(reason) = self.put_channel(work, channel, definition) {
            return Reply::Rejected(reason);
        }
        self.leave_place(work, channel, pushed_at);
        let read = (stage == Stage::Catalogue).then_some(CatalogueRequest::Read);
        for request in linking.map(CatalogueRequest::Mode).into_iter().chain(read) {
            self.catalogue_request(work, channel, request);
        }
        // Refused credentials pause a channel for a time. A person's pause has no end, and stays.
        if let Some(channel) = self.data.channels_mut().get_mut(channel) {
            channel.paused.take_if(|paused| paused.until.is_some());
            if !is_same_shop {
                // Its open orders and its quantities are read anew.
                channel.cursor = None;
                channel.reading =
                    (channel.definition.pushes && channel.pushed.is_some()).then(Reading::default);
            }
        }
        let all = self.data.connections_mut();
        all.drafts.remove(channel);
        all.tokens.retain(|(of, given), _| of != channel || Some(*given) == refresh_token);
        let connection = Connection {
            settings,
            account,
            is_polled,
            is_secret_given,
            version: work.stamp.index,
            stage,
            opened,
            opening_change,
            backlog,
            opening_mirrors,
        };
        all.by_channel.insert(channel.into(), connection);
        Reply::Done
    }

    /// Records a check of a channel's webhook subscriptions, and returns the notices for a person.
    /// `made` names the subscriptions that the check had to create.
    fn subscribed(
        &mut self,
        work: &mut Work,
        channel: &str,
        check: SubscriptionCheck,
        made: &[String],
    ) -> Vec<String> {
        let watch = self.data.connections_mut().watches.entry(channel.into()).or_default();
        let is_move = watch.is_moving() || !watch.route.left.is_empty();
        let previous = watch.subscriptions.replace(check.clone());
        let is_news = |reason: &String| {
            previous.as_ref().is_none_or(|old| old.trouble.as_ref() != Some(reason))
        };
        let mut notices = vec![check.trouble.filter(is_news)];
        if !made.is_empty() {
            watch.repaired = work.stamp.now;
        }
        if !made.is_empty() && is_move {
            self.catalogue_request(work, channel, CatalogueRequest::Read);
        } else if !made.is_empty()
            && previous.is_some_and(|old| old.version == check.version && old.working > 0)
        {
            self.catalogue_request(work, channel, CatalogueRequest::Read);
            notices.push(Some(format!(
                "the channel had switched off or deleted its webhooks for {}. They are made anew, and a poll finds the \
                 sales in between. If this recurs, check that the channel can reach the nodes",
                made.join(", ")
            )));
        }
        notices.into_iter().flatten().collect()
    }

    /// Moves new connections to their next stages.
    pub(crate) fn follow_connections(&mut self) {
        let unfinished = self
            .data
            .connections
            .by_channel
            .iter()
            .filter(|(_, connection)| connection.stage < Stage::Opening);
        for name in unfinished.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            while let Some(next) = self.next_stage(&name)
                && let Some(connection) = self.data.connections_mut().by_channel.get_mut(&name)
            {
                connection.stage = next;
            }
        }
    }

    fn next_stage(&self, name: &str) -> Option<Stage> {
        let (data, channel) = (&self.data, self.data.channels.get(name)?);
        let is_fetched = || {
            let waiting = data.reloads.range((name.into(), String::new())..);
            let mut waiting = waiting.filter(|(_, reload)| !reload.is_guess);
            waiting.next().is_none_or(|((key, _), _)| key != name)
        };
        let must_read =
            |sku: &str| data.listing(name, sku).is_some_and(|listing| listing.range.must_read());
        let connection = data.connections.by_channel.get(name)?;
        match connection.stage {
            Stage::Orders if !connection.is_polled => Some(Stage::Readings),
            Stage::LateOrders(_) if !connection.is_polled => Some(Stage::Fetching),
            Stage::Catalogue => data.catalogues.is_linked(name).then_some(Stage::Orders),
            Stage::Orders => channel.cursor.map(|_| Stage::Readings),
            Stage::Readings => {
                // A channel that was live before has older readings, which do not count.
                let waiting = if channel.pushed.is_some() {
                    self.due().count(name) > 0
                } else {
                    self.counts(name).unread > 0
                };
                let is_read = !waiting && data.walk.is_none() && channel.reading.is_none();
                is_read.then(|| Stage::LateOrders(data.now + channel.lists_most_within_ms()))
            }
            // Listings with orders are read again.
            Stage::Fetching
                if data.is_on_trial(name)
                    && self.urgent().of(name).any(|(_, key)| must_read(key)) =>
            {
                None
            }
            Stage::Fetching => is_fetched().then_some(Stage::Opening),
            Stage::LateOrders(_) | Stage::Opening | Stage::Done => None,
        }
    }
}

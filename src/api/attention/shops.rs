//! The conditions of one channel and of its listings. They are also the notes in its status.

use std::collections::BTreeSet;

use cluster::NodeStatus;
use connectors::ChannelKind;
use state::State;
use state::channel::Channel;
use state::channel::connections::Stage;
use state::erp::DatabaseStage;
use state::limits::{DAY_MS, MINUTE_MS};
use state::links::catalogue::{EntrySet, Hindrance, LinkState};
use state::order::OrderSet;
use state::{Data, Millis};

use super::findings::Findings;
use super::items::{self, examples, named};
use super::{faults, local, pushes};
use context::AdminApi;
use inventory::erp;
use inventory::stock::locations::previous_places;
use runtime::clock::rfc3339;
use schema::attention::AttentionKind;
use schema::conditions::{Code, Condition};
use state::links::names::ItemId;

/// Listings that sell at 0 and are counted for one condition.
const BACKORDERS_COUNTED_MAX: usize = 1_000;
/// Unlinked listings of a closed channel that are examined.
const UNLINKED_EXAMINED_MAX: usize = 1_000;
/// The time without progress after which a removal needs attention. Feeds and unpaid orders end by themselves before that.
const REMOVAL_STALLED_MS: state::Millis = 75 * MINUTE_MS;

/// One channel, and the list that its conditions go to.
pub(super) struct ShopCheck<'a> {
    pub(super) found: &'a mut Findings,
    pub(super) state: &'a State,
    pub(super) name: &'a str,
    pub(super) channel: &'a Channel,
}

/// Lists the conditions of a channel. The replica is locked meanwhile, so this must not read all listings.
pub(super) fn list(
    found: &mut Findings,
    admin: &AdminApi,
    status: &NodeStatus,
    state: &State,
    name: &str,
) {
    let data = state.data();
    let Some(channel) = data.channels.get(name) else { return };
    let standing = local::standing_of_channel(admin, data, name);
    let mut reported = faults::reported(admin, status, data, Some(name), standing);
    // A node's report outlasts going live by some seconds.
    reported.retain(|one| one.code != Code::DeliveriesInShadow || channel.definition.shadow);
    let mut check = ShopCheck { found, state, name, channel };
    if !check.is_paused() && channel.definition.receives_pushes() {
        check.overdue(status, &mut reported, pushes::deadline(admin, data, name));
    }
    check.reported(reported);
    check.refused();
    check.listings();
    check.backorders();
    check.settings();
    check.removal();
    check.locations(admin);
    check.erp();
    super::masters::drifts(found, state, name);
    super::waiting::list(found, data, name, state.waiting_units(name));
    for condition in checkout_conditions(data, name, found.now) {
        found.add(condition);
    }
    if let Some(restored) = data.awaits_orders() {
        let shops: Vec<&str> = restored.awaited.iter().map(String::as_str).collect();
        let awaited = shops.first().copied().unwrap_or_default();
        let condition = Condition::restored(shops.join(", "), awaited);
        found.add(condition.keyed("/restored").since(restored.at));
    }
}

impl ShopCheck<'_> {
    /// Lists a pause, and returns true if there is one.
    fn is_paused(&mut self) -> bool {
        // The pause for refused credentials ends for each new try. The item stays meanwhile.
        let recently = self.found.now.saturating_sub(MINUTE_MS);
        let paused =
            if self.channel.is_paused(recently) { self.channel.paused.as_ref() } else { None };
        let Some(paused) = paused else { return false };
        let cause =
            if paused.until.is_some() { Condition::credentials_refused } else { Condition::paused };
        self.found.add(
            cause(self.name).keyed(self.name).since(paused.since).reason(paused.reason.clone()),
        );
        true
    }

    fn reported(&mut self, mut reported: Vec<Condition>) {
        // Refused credentials have a condition of their own.
        if self.channel.paused.as_ref().and_then(|paused| paused.until) > Some(self.found.now) {
            reported.retain(|condition| condition.code.spec().kind != AttentionKind::ShopDown);
        }
        for mut condition in reported {
            if pushes::explains_backlog(&condition) {
                condition = condition.with("products", self.products(self.overdue_listings()));
            }
            self.found.add(condition);
        }
    }

    fn listings(&mut self) {
        let (name, stage) = (self.name, self.state.data().connections.stage(self.name));
        let unlinked = self.state.catalogue_counts(name).unlinked;
        if unlinked > 0 && stage > Stage::Catalogue {
            let entries = self.state.entries_in(EntrySet::Unlinked(name), None);
            let products = examples(entries.map(|(_, entry)| items::listing(&entry.get())));
            self.found.add(Condition::listings_unlinked(name, unlinked, products).keyed(name));
        }
        let uncounted = self.state.listings_to_count(name);
        if uncounted > 0 && stage == Stage::Done {
            self.found.add(Condition::listings_uncounted(name, uncounted).keyed(name));
        }
        if let Some(at) = second_writer_at(self.channel, self.found.now) {
            self.found.add(Condition::second_writer(name, rfc3339(at)).keyed(name).since(at));
        }
    }

    fn backorders(&mut self) {
        let (name, state) = (self.name, self.state);
        let kind = ChannelKind::named(&self.channel.definition.kind);
        for intent in [None, Some(false)] {
            let entries = || state.selling_at_zero(name, intent).map(|(_, entry)| entry);
            let count = entries().take(BACKORDERS_COUNTED_MAX).count();
            if count == 0 {
                continue;
            }
            let more = if count == BACKORDERS_COUNTED_MAX { "or more" } else { "" };
            let products = examples(entries().take(count).map(|entry| items::listing(&entry)));
            self.found.add(if intent.is_none() {
                Condition::backorders_undecided(name, count, more, products).keyed(name)
            } else {
                let advice = kind.map_or("", |kind| kind.backorders_advice);
                Condition::backorders_unintended(name, count, more, products, advice)
                    .keyed(format!("{name}/unintended"))
            });
        }
    }

    fn settings(&mut self) {
        let (name, Channel { definition, closed, .. }) = (self.name, self.channel);
        let is_connected = self.state.data().connections.stage(name) == Stage::Done;
        match (definition.shadow, definition.pushes, is_connected) {
            (true, true, true) => self.found.add(Condition::watching(name).keyed(name)),
            (true, true, false) => self.found.add(Condition::connecting(name).keyed(name)),
            (true, false, false) => self.found.add(Condition::connection_unfinished(name)),
            _ => {}
        }
        let Some(closure) = closed else { return };
        let selling = [
            self.state.catalogue_counts(name).unlinked,
            context::http::view::count(self.state.failures().count(name)),
        ];
        let [unlinked, refused] =
            selling.map(|count| if count > 0 { count.to_string() } else { String::new() });
        let until = closure.until.map(rfc3339).unwrap_or_default();
        self.found
            .add(Condition::channel_closed(name, until, unlinked, refused).since(closure.since));
        if !definition.pushes {
            let condition = Condition::closed_without_pushes(name).since(closure.since);
            self.found.add(condition.keyed(format!("{name}/closed")));
            return;
        }
        let entries =
            self.state.entries_in(EntrySet::Unlinked(name), None).take(UNLINKED_EXAMINED_MAX);
        let products = examples(entries.filter_map(|(ItemId { id, .. }, entry)| {
            let (entry, is_linked) =
                (entry.get(), self.state.data().names.firm(name, id).is_some());
            let sells = !is_linked && entry.item.quantity.is_none_or(|units| units > 0);
            (sells || entry.link == LinkState::Open(Hindrance::Untracked))
                .then(|| items::listing(&entry))
        }));
        if !products.is_empty() {
            let condition = Condition::closed_but_selling(name, products).since(closure.since);
            self.found.add(condition.keyed(format!("{name}/closed")));
        }
    }

    fn removal(&mut self) {
        let Some(leaving) = self.channel.leaving else { return };
        let (name, listings) = (self.name, self.state.counts(self.name).listed);
        let is_stalled = self.channel.is_paused(self.found.now)
            || leaving.progressed.unwrap_or(leaving.since) + REMOVAL_STALLED_MS < self.found.now;
        let condition = if is_stalled && !leaving.is_abandoned {
            Condition::removal_stalled(
                name,
                listings,
                self.channel.removal_deadline().map(rfc3339).unwrap_or_default(),
            )
        } else {
            Condition::channel_leaving(name, listings)
        };
        self.found.add(condition.keyed(format!("{name}/leaving")).since(leaving.since));
    }

    fn locations(&mut self, admin: &AdminApi) {
        let (channel, channel_state, places) = (self.name, self.channel, &self.channel.places);
        let needs_mapping = |place: &str| {
            let is_listed = || admin.metrics.notes.may_be_default_place(channel, place);
            let is_default = channel_state.own_place().map_or_else(is_listed, |own| own == place);
            !is_default || places.locations.contains_key(place)
        };
        for place in places.unknown.iter().filter(|place| needs_mapping(place)) {
            self.found.add(
                Condition::place_unknown(channel, named(place))
                    .keyed(format!("{channel}/place/{place}")),
            );
        }
        // The audit checks a place that is mapped again.
        let is_unmapped = |place: &&str| places.locations.get(*place).is_none_or(String::is_empty);
        for place in previous_places(&self.channel.definition).filter(is_unmapped) {
            let condition = Condition::place_abandoned(channel, named(place));
            self.found.add(condition.keyed(format!("{channel}/former/{place}")));
        }
        let sold: BTreeSet<&String> = self.channel.locations().collect();
        for location in places.previous.iter().filter(|location| !sold.contains(location)) {
            let orders = self
                .state
                .order_index()
                .ranks(OrderSet::DrawnFrom { channel, location }, None)
                .count();
            if orders > 0 {
                self.found.add(
                    Condition::location_left(channel, named(location), orders).location(location),
                );
            }
        }
    }

    fn erp(&mut self) {
        let (name, Channel { definition, erp, .. }) = (self.name, self.channel);
        if ChannelKind::named(&definition.kind).is_some_and(ChannelKind::is_master) {
            self.found.add(match (definition.pushes, erp.delivers) {
                (true, _) => Condition::erp_pushed(name),
                (false, true) => Condition::erp_delivers(name),
                (false, false) => Condition::erp_compared(name),
            });
        }
        if let DatabaseStage::Restored(since) = erp.database.stage {
            self.found
                .add(Condition::erp_restored(name).keyed(format!("{name}/restored")).since(since));
        } else if erp.database.is_resyncing() {
            self.found.add(Condition::erp_resyncing(name));
        }
        let waiting =
            erp::details(self.state, name, self.channel).map_or(0, |erp| erp.deliveries_waiting);
        let first =
            if waiting > 0 { self.state.orders_in(OrderSet::DeliveryWaits).next() } else { None };
        if let Some(first) = first.and_then(|(_, order)| order.get().delivery) {
            self.found.add(
                Condition::deliveries_waiting(name, waiting, named(&first.name))
                    .reason(first.waits),
            );
        }
    }
}

/// When a second program last wrote to the channel; `None` once that is a day ago and no longer an alert.
pub(super) fn second_writer_at(channel: &state::channel::Channel, now: u64) -> Option<u64> {
    channel.second_writer.seen_at.filter(|at| now < at + DAY_MS)
}

/// The conditions of a shop that has sold without a check.
fn checkout_conditions(data: &Data, name: &str, now: Millis) -> impl Iterator<Item = Condition> {
    let protection = data.protection(name);
    let unchecked = protection
        .unchecked(now)
        .map(|(count, at)| Condition::checkouts_unchecked(name, count).since(at));
    let bypassed =
        protection.bypassed_since(now).map(|at| Condition::checkout_silent(name).since(at));
    unchecked.into_iter().chain(bypassed)
}

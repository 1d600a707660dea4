//! Shops that show wrong quantities, as far as the committed state tells.

use cluster::NodeStatus;
use state::channel::Channel;
use state::channel::connections::Stage;
use state::limits::{DAY_MS, MINUTE_MS};
use state::listing::{Class, sku_of};
use state::{Millis, State};

use super::findings::{Findings, item, named, product};
use base::text::counted;
use model::attention::{AttentionItem, AttentionKind};

/// How long a push may be overdue, and a shop may confirm nothing, before the shop counts as stuck.
const STUCK_MS: Millis = 10_000;
/// How long a push may be overdue while the shop confirms others.
const BEHIND_MS: Millis = 30_000;

/// One channel, and the list that its items go to.
struct ShopCheck<'a> {
    found: &'a mut Findings,
    state: &'a State,
    name: &'a str,
    channel: &'a Channel,
}

pub(super) fn list(found: &mut Findings, status: &NodeStatus, state: &State) {
    for (name, channel) in &state.data().channels {
        let mut check = ShopCheck { found, state, name, channel };
        if !check.is_paused() && channel.definition.is_told() {
            check.overdue(status);
        }
        check.refused();
        check.listings();
        check.settings();
    }
    if let Some(restored) = state.data().awaits_orders() {
        let shops: Vec<&str> = restored.awaited.iter().map(String::as_str).collect();
        let text = format!(
            "A backup was restored. No quantity is raised until the orders of {} are read again.",
            shops.join(", ")
        );
        let cure = "Check that these shops can be reached.";
        found.add(AttentionKind::ShopWarning, item("/restored", Some(restored.at), text, cure));
    }
}

impl ShopCheck<'_> {
    /// An item about this channel. `fault` follows the channel's name, and `aspect` ends the id.
    fn item(&self, aspect: &str, since: Option<Millis>, fault: &str, cure: &str) -> AttentionItem {
        let (id, text) = (format!("{}{aspect}", self.name), format!("{} {fault}.", self.name));
        AttentionItem { channel: Some(self.name.into()), ..item(&id, since, text, cure) }
    }

    /// Lists a pause, and returns true if there is one.
    fn is_paused(&mut self) -> bool {
        // The pause for refused credentials ends for each new try. The item stays meanwhile.
        let recently = self.found.now.saturating_sub(MINUTE_MS);
        let paused = self.channel.paused.as_ref().filter(|_| self.channel.is_paused(recently));
        let Some(paused) = paused else { return false };
        let (kind, fault, cure) = if paused.until.is_some() {
            let fault = "refuses the credentials. It is not updated, and keeps selling";
            (AttentionKind::Credentials, fault, "Enter new credentials.")
        } else {
            let cure = "Update it again. For a holiday, stop selling there as well.";
            (AttentionKind::NotUpdated, "is not updated, and keeps selling", cure)
        };
        let item = self.item("", Some(paused.since), fault, cure);
        self.found.add(kind, AttentionItem { reason: Some(paused.why.clone()), ..item });
        true
    }

    /// Lists pushes that are overdue. Each node sees that, also if the owner cannot report its faults.
    fn overdue(&mut self, status: &NodeStatus) {
        let lists = [self.state.due(), self.state.flights()];
        let first = lists.iter().filter_map(|list| list.of(self.name).next()).min();
        let now = self.found.now;
        let Some((deadline, _)) = first.filter(|(deadline, _)| deadline + STUCK_MS < now) else {
            return;
        };
        let waiting: usize = lists.iter().map(|list| list.count(self.name)).sum();
        let listings = counted(u64::try_from(waiting).unwrap_or(u64::MAX), "listing");
        let owner = self.channel.owner.map(|owner| owner.node);
        let is_served = status.members.iter().any(|of| of.reachable && Some(of.member.id) == owner);
        if self.channel.pushed.is_none_or(|pushed| pushed + STUCK_MS < now) {
            let (fault, cure) = if !self.channel.has_calls_for(Class::Return, now) {
                (
                    "has used up its calls of today",
                    "Raise its calls a day if the shop allows more, or wait for midnight UTC.",
                )
            } else if is_served {
                ("takes no quantities", "Check that the shop is up. It is tried again by itself.")
            } else {
                (
                    "is updated by no server",
                    "Start the server that updates it, or give another one its settings.",
                )
            };
            let fault = format!("{fault}, and keeps selling. It is out of date in {listings}");
            self.found.add(AttentionKind::ShopDown, self.item("", Some(deadline), &fault, cure));
        } else if deadline + BEHIND_MS < now {
            let fault = format!("does not keep up, and is out of date in {listings}");
            let cure = "If the shop allows more calls, raise its rate.";
            self.found.add(
                AttentionKind::ShopWarning,
                self.item("/behind", Some(deadline), &fault, cure),
            );
        }
    }

    fn refused(&mut self) {
        let (data, name, failures) = (self.state.data(), self.name, self.state.failures());
        let items = failures.of(name).filter_map(|(since, known_as)| {
            let (listing, sku) = (data.listing(name, known_as)?, sku_of(known_as));
            let text = format!("{name} refuses the quantity of {}.", product(data, sku));
            let cure = if listing.leaves {
                "End the listing in the shop. Then remove its link."
            } else {
                "Mend the listing in the shop, or its link. Then try again."
            };
            let item = item(&format!("{name}/{known_as}"), Some(since), text, cure);
            let (channel, sku) = (Some(name.into()), Some(sku.into()));
            Some(AttentionItem { reason: listing.fault, channel, sku, ..item })
        });
        self.found.add_first(AttentionKind::Refused, failures.count(name), items);
    }

    fn listings(&mut self) {
        let stage = self.state.data().connections.stage(self.name);
        let unlinked = self.state.catalogue_counts(self.name).unlinked;
        if unlinked > 0 && stage > Stage::Catalogue {
            let fault = format!("has {} without a link to a SKU", counted(unlinked, "listing"));
            let cure = "Until a listing is linked, it is not updated and its sales are not booked.";
            self.found.add(AttentionKind::Unlinked, self.item("", None, &fault, cure));
        }
        let uncounted = self.state.counts(self.name).uncounted;
        if uncounted > 0 && stage == Stage::Done {
            let fault =
                format!("has {} whose stock was never counted", counted(uncounted, "listing"));
            let cure =
                "Count the stock, or import it. Until then, the shop keeps its own quantity.";
            self.found.add(AttentionKind::Uncounted, self.item("", None, &fault, cure));
        }
        let seen_at = self.channel.second_writer.seen_at;
        if seen_at.is_some_and(|at| self.found.now < at + DAY_MS) {
            let fault = "gets quantities from another program, which are set back each time";
            let cure = "Switch off the stock sync of other apps there. This item goes a day after the last write.";
            self.found.add(AttentionKind::SecondWriter, self.item("", seen_at, fault, cure));
        }
    }

    fn settings(&mut self) {
        let Channel { definition, closed, places, .. } = self.channel;
        if definition.pushes && definition.shadow {
            let is_ready = self.state.data().connections.stage(self.name) == Stage::Done;
            let cure = if is_ready {
                "See what would change, and go live."
            } else {
                "Finish connecting it."
            };
            let fault = "is only watched. It is not updated, and keeps selling";
            self.found.add(AttentionKind::Watching, self.item("", None, fault, cure));
        }
        if let Some(closure) = closed.filter(|_| !definition.pushes) {
            let fault = "should have stopped selling, but gets no quantities";
            let item =
                self.item("/closed", Some(closure.since), fault, "Stop the sales in the shop.");
            self.found.add(AttentionKind::ShopWarning, item);
        }
        for place in &places.unknown {
            let fault =
                format!("has orders at its place {}, which has no location here", named(place));
            let cure = "Give the place a location. Until then, they are booked at the shop's own.";
            self.found.add(
                AttentionKind::ShopWarning,
                self.item(&format!("/place/{place}"), None, &fault, cure),
            );
        }
    }
}

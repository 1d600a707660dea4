//! Pushes that are refused or overdue, with the products and the cause.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::NodeStatus;
use connectors::ChannelKind;
use state::limits::FEED_KEEP_MS;
use state::listing::{Class, sku_of};
use state::{Data, Millis};

use super::items::{examples, product};
use super::shops::ShopCheck;
use context::AdminApi;
use schema::conditions::{Code, Condition};
use state::sync::DueListings;

/// How long a push may be overdue, and a shop may confirm nothing, before the shop counts as stuck.
const STUCK_MS: Millis = 10_000;
/// How long a sale may be overdue while the shop confirms others.
const BEHIND_MS: Millis = 30_000;
/// How long other pushes may be overdue, beyond the service's deadline. By then, the owner has reported those that the shop accepted.
const SENT_MS: Millis = 5 * state::limits::MINUTE_MS;
/// Overdue listings that are examined, of those that were sent and of those that were not.
const EXAMINED_MAX: usize = 1_000;

/// A listing by the time from which it waits, and its name.
type Waiting<'a> = (Millis, &'a str);

/// How long a channel may take to show a quantity. A node that lacks the channel's settings goes by its kind.
pub(super) fn deadline(admin: &AdminApi, data: &Data, name: &str) -> Duration {
    let set = admin.config.channel(name).and_then(|channel| Some(channel.delay()?.deadline));
    set.or_else(|| ChannelKind::named(&data.channels.get(name)?.definition.kind)?.applied_within)
        .unwrap_or_default()
}

/// Returns true if a condition says why no push succeeds.
pub(super) const fn explains_backlog(condition: &Condition) -> bool {
    matches!(condition.code, Code::PushesFailing | Code::PushesLimited | Code::SomePushesFailing)
}

impl<'a> ShopCheck<'a> {
    fn late(
        &self,
        list: &'a DueListings,
        by_ms: Millis,
    ) -> impl Iterator<Item = Waiting<'a>> + use<'a> {
        let now = self.found.now;
        list.of(self.name).take_while(move |(deadline, _)| deadline + by_ms < now)
    }

    /// The overdue listings, the earliest first within those that were sent and those that were not.
    pub(super) fn overdue_listings(&self) -> impl Iterator<Item = Waiting<'a>> + use<'a> {
        let all =
            self.late(self.state.flights(), STUCK_MS).chain(self.late(self.state.due(), STUCK_MS));
        let mut seen = BTreeSet::new();
        all.filter(move |(_, listing)| seen.insert(*listing))
    }

    pub(super) fn products(&self, listings: impl Iterator<Item = Waiting<'a>>) -> String {
        examples(listings.map(|(_, listing)| product(self.state.data(), sku_of(listing))))
    }

    /// Lists the overdue pushes that no `reported` condition explains. Each node sees them, also if the owner is gone.
    /// Drops the report of a rate limit that holds up nothing urgent.
    pub(super) fn overdue(
        &mut self,
        status: &NodeStatus,
        reported: &mut Vec<Condition>,
        deadline: Duration,
    ) {
        let delay_ms = Millis::try_from(deadline.as_millis()).unwrap_or(0);
        reported.retain(|condition| {
            condition.code != Code::PushesLimited || !self.held_up(STUCK_MS, delay_ms).is_empty()
        });
        let Some((since, _)) = self.overdue_listings().next() else { return };
        if reported.iter().any(explains_backlog) {
            return;
        }
        let (name, now, owner) =
            (self.name, self.found.now, self.channel.owner.map(|owner| owner.node));
        let is_served =
            status.members.iter().any(|peer| peer.reachable && Some(peer.member.id) == owner);
        let is_stuck = self.channel.pushed.is_none_or(|pushed| pushed + STUCK_MS < now);
        let has_calls = self.channel.has_calls_for(Class::Return, now);
        if !is_stuck || is_served && has_calls {
            // A service with a delay takes quantities long before it confirms them.
            let is_applying = delay_ms > 0
                && self.state.flights().of(name).any(|(due, _)| now < due.saturating_add(delay_ms));
            return self.backlog(is_stuck && !is_applying, reported, delay_ms);
        }
        let listings = self.state.due().count(name) + self.state.flights().count(name);
        let products = self.products(self.overdue_listings());
        let cause = if has_calls { Condition::no_owner } else { Condition::calls_used_up };
        self.found.add(cause(name, listings, products).keyed(name).since(since));
    }

    /// The sales that are unsent `by_ms` after their time or stay unconfirmed, and other changes if the shop has long confirmed
    /// nothing. A listing that waits only for a reading is not out of date.
    fn held_up(&self, by_ms: Millis, delay_ms: Millis) -> Vec<Waiting<'a>> {
        let (state, name, now) = (self.state, self.name, self.found.now);
        let (data, patience_ms) = (state.data(), SENT_MS + delay_ms);
        let flight = |known_as: &str| data.listing(name, known_as)?.push.in_flight();
        let is_in_feed = |&(due, known_as): &Waiting<'_>| {
            now < due + FEED_KEEP_MS && flight(known_as).is_some_and(|push| push.fed)
        };
        let is_idle = self.channel.pushed.is_none_or(|pushed| pushed + patience_ms < now)
            && !state.flights().of(name).take(EXAMINED_MAX).any(|sent| is_in_feed(&sent));
        let sent = self.late(state.flights(), patience_ms).take(EXAMINED_MAX).filter(|sent| {
            !is_in_feed(sent)
                && (is_idle || flight(sent.1).is_some_and(|push| push.stale.class == Class::Sale))
        });
        let excess = |known_as: &str| {
            let shown = data.listing(name, known_as)?.range.shown()?;
            Some(shown - data.allocation(name, known_as)?.desired)
        };
        let sales = self.late(state.urgent(), by_ms).take(EXAMINED_MAX).filter(|&(_, known_as)| {
            // A push that a reading has just ended is due again for a moment.
            data.listing(name, known_as).is_some_and(|listing| {
                listing.push.in_flight().is_none()
                    && (delay_ms == 0 || listing.known_at() + STUCK_MS < now)
            })
        });
        // Shipments request many urgent readings at once, which take as long as the quota allows.
        let sales = sales.filter(|&(due, known_as)| {
            due + patience_ms < now || excess(known_as).is_none_or(|units| units > 0)
        });
        let others =
            self.late(state.due(), patience_ms).take(if is_idle { EXAMINED_MAX } else { 0 });
        let others =
            others.filter(|&(_, known_as)| excess(known_as).is_some_and(|units| units != 0));
        let mut seen = BTreeSet::new();
        sent.chain(sales).chain(others).filter(|(_, known_as)| seen.insert(*known_as)).collect()
    }

    /// Lists the backlog. A listing that waits for its earlier push, or that the shop defers, says nothing about the others.
    fn backlog(&mut self, is_stuck: bool, reported: &[Condition], delay_ms: Millis) {
        let name = self.name;
        let deferred: BTreeSet<_> =
            reported.iter().filter_map(|condition| condition.subject.sku.as_deref()).collect();
        let more = reported.iter().find(|condition| condition.code == Code::MorePushesDeferred);
        let more: usize =
            more.and_then(|more| more.parameters.get("listings")?.parse().ok()).unwrap_or(0);
        let mut waiting = self.held_up(if is_stuck { STUCK_MS } else { BEHIND_MS }, delay_ms);
        waiting.retain(|(_, listing)| !deferred.contains(sku_of(listing)));
        let Some(&(since, _)) = waiting.get(more) else { return };
        let (listings, products) = (waiting.len(), self.products(waiting.into_iter()));
        let condition = if is_stuck {
            Condition::pushes_stalled(name, listings, products).keyed(name)
        } else {
            Condition::pushes_behind(name, listings, products).keyed(format!("{name}/behind"))
        };
        self.found.add(condition.since(since));
    }

    pub(super) fn refused(&mut self) {
        let (data, name, failures) = (self.state.data(), self.name, self.state.failures());
        let key = |(_, known_as): &Waiting<'_>| format!("{name}/{known_as}");
        let make = |(since, known_as): Waiting<'_>| {
            let (listing, sku) = (data.listing(name, known_as)?, sku_of(known_as));
            let title = product(data, sku);
            let (leaving, leaving_name) = if listing.removing {
                (listing.spec.id.as_str(), title.as_str())
            } else {
                ("", "")
            };
            let refused = Condition::push_refused(name, &title, leaving, leaving_name);
            Some(refused.sku(sku).since(since).reason(listing.push.error().map(String::from)))
        };
        self.found.add_many(Code::PushRefused, failures.count(name), failures.of(name), key, make);
    }
}

#[cfg(test)]
mod tests {
    use state::channel::Definition;
    use state::command::origin::Lane;
    use state::command::{
        ApiRequest, ListingSpec, MovementRequest, Movements, Outcome, Settled, StockCount,
    };
    use state::ledger::MovementKind;
    use state::limits::{DAY_MS, HOUR_MS, MINUTE_MS};
    use state::{Command, Reply, Stamp, State};

    use super::super::findings::Findings;
    use super::*;

    fn apply(state: &mut State, index: u64, command: Command) -> Reply {
        state.apply(Stamp { index, now: DAY_MS + index }, command).0
    }

    /// Five mugs, whose listing was never read.
    fn listed() -> State {
        let mut state = State::current();
        let channels = [("shop".to_owned(), Definition::new("generic", "main"))].into();
        apply(
            &mut state,
            1,
            Command::Seed { channels, policies: Vec::new(), locations: Vec::new() },
        );
        let receipt = MovementRequest::new([1; 16], "r", MovementKind::Receipt, "MUG", 5, "main");
        let adjustment =
            MovementRequest::new([2; 16], "c", MovementKind::Adjustment, "MUG", 0, "main");
        let count = Some(StockCount { units: 5, index: u64::MAX });
        let movements = vec![receipt, MovementRequest { count, ..adjustment }];
        let request = ApiRequest::Movements(Movements { atomic: false, movements });
        apply(&mut state, 2, Command::Request { idempotency: None, request, token: None });
        let spec = ListingSpec { id: "MUG".into(), ..ListingSpec::default() };
        apply(&mut state, 3, Command::List(vec![("MUG".into(), "shop".into(), spec)]));
        state
    }

    fn held_up(state: &State, after_ms: Millis, delay_ms: Millis) -> usize {
        let mut found = Findings::new(1, state.data());
        found.now = DAY_MS + after_ms;
        let channel = state.data().channels.get("shop").unwrap();
        let check = ShopCheck { found: &mut found, state, name: "shop", channel };
        check.held_up(STUCK_MS, delay_ms).len()
    }

    // A large new shop and a slow service must raise no alert, but a shop that takes nothing must.
    #[test]
    fn a_change_is_held_up_after_the_deadline_and_a_first_reading_never() {
        let mut state = listed();
        assert_eq!((state.due().count("shop"), held_up(&state, HOUR_MS, 0)), (1, 0));
        let claim = Command::Claim { channel: "shop".into(), node: 1 };
        let Reply::Claimed { epoch } = apply(&mut state, 4, claim) else { unreachable!() };
        let lane = Lane::Urgent;
        let intend =
            || Command::Intend { channel: "shop".into(), epoch, lane, skus: vec!["MUG".into()] };
        let waits = |state: &State| {
            [(MINUTE_MS, 0), (HOUR_MS, HOUR_MS), (HOUR_MS, 0)]
                .map(|(after_ms, delay_ms)| held_up(state, after_ms, delay_ms))
        };
        apply(&mut state, 5, intend());
        let result = Settled::Observed(0);
        let outcomes =
            vec![Outcome { listing: "MUG".into(), sku: "MUG".into(), revision: 0, result }];
        let channel = "shop".into();
        apply(
            &mut state,
            6,
            Command::Settle { channel, epoch, lane, intent: 5, calls: 1, outcomes },
        );
        assert_eq!(waits(&state), [0, 0, 1]);
        apply(&mut state, 7, intend());
        assert_eq!((state.flights().count("shop"), waits(&state)), (1, [0, 0, 1]));
    }

    // Each pickup of fifty parcels would raise an alert.
    #[test]
    fn an_urgent_reading_is_held_up_at_once_only_if_the_listing_shows_too_much() {
        for (shown, at_once) in [(4, 0), (5, 0), (6, 1)] {
            let (mut state, channel) = (listed(), || "shop".to_owned());
            let claim = Command::Claim { channel: channel(), node: 1 };
            let Reply::Claimed { epoch } = apply(&mut state, 4, claim) else { unreachable!() };
            let lane = Lane::Urgent;
            apply(
                &mut state,
                5,
                Command::Intend { channel: channel(), epoch, lane, skus: vec!["MUG".into()] },
            );
            let result = Settled::Observed(shown);
            let outcomes =
                vec![Outcome { listing: "MUG".into(), sku: "MUG".into(), revision: 0, result }];
            let settle =
                Command::Settle { channel: channel(), epoch, lane, intent: 5, calls: 1, outcomes };
            apply(&mut state, 6, settle);
            let read = Command::PushNow {
                channel: channel(),
                sku: Some("MUG".into()),
                release_through: None,
            };
            apply(&mut state, 7, read);
            let held = [MINUTE_MS, HOUR_MS].map(|after_ms| held_up(&state, after_ms, 0));
            assert_eq!(held, [at_once, 1], "it shows {shown} of 5");
        }
    }

    // The service's delay is no excuse for a sale that was not even sent.
    #[test]
    fn an_urgent_push_is_held_up_within_seconds() {
        let mut state = listed();
        apply(
            &mut state,
            4,
            Command::PushNow {
                channel: "shop".into(),
                sku: Some("MUG".into()),
                release_through: None,
            },
        );
        assert_eq!(held_up(&state, STUCK_MS, 0), 0);
        assert_eq!(held_up(&state, 2 * STUCK_MS, HOUR_MS), 1);
    }
}

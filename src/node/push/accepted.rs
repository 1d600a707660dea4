//! Pushes that a channel accepted but does not show yet. The node reads them and does not send them again, because each
//! repetition would overwrite sales made since. A sale of the same listing waits a while for such a push. Pushed at once, it
//! would find another quantity than it expects as soon as the channel shows the accepted one.
//!
//! On a channel whose readings lag, every sale would wait in vain. There a push that a newer change waits for is presumed
//! to be applied, and the client corrects the readings that lack it. The newest push still needs a reading. So does a lowering
//! of split stock: a reading that lags looks like a push that was not applied, and other channels would get units that are
//! still on sale.
//!
//! A *pending difference* is a relative raise without a response. Added on top of a later push, it would offer units that
//! do not exist. So it stays in flight for a while, unless the listing must be lowered. A lost lowering is replaced at once:
//! if it lands twice, nothing is oversold. The state recognises a difference that lands after its replacement.

use std::time::Duration;

use state::State;
use state::command::{Outcome, Settled};
use state::limits::UNEXPLAINED_KEEP_MS;
use state::listing::{Class, Listing, sku_of};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use super::Pusher;
use super::rate_limit::Urgency;
use super::send::ListingTask;
use crate::metrics::notes::ListingNote;
use crate::replica::cluster_view::ClusterView;
use connectors::QuantityRow;
use connectors::lagging::LAG;
use connectors::settings::ApiConfig;

/// The first reading comes soon, and each further one later.
const READ_INTERVAL_MIN: Duration = Duration::from_millis(500);
const READ_INTERVAL_MAX: Duration = Duration::from_secs(60);
/// The shortest time for which a sale waits for an accepted push.
const SALE_WAITS_MIN: Duration = Duration::from_secs(1);
/// If a sale was not reported by then, it was also cancelled, and will never be reported.
const REPORTED_WITHIN: Duration = Duration::from_secs(30);
/// The longest pause between readings of a lowering that frees units for other channels. It applies while the push is
/// younger than `LAG`.
const READ_INTERVAL_FOR_ROOM: Duration = Duration::from_secs(3);
/// How long a listing waits for a pending difference. If the call never arrived, the listing offers too little for this long.
const DIFFERENCE_WAIT: Duration = Duration::from_secs(30);
/// The longest pause between readings of a pending difference.
const READ_INTERVAL_FOR_DIFFERENCE: Duration = Duration::from_secs(5);

/// The longest time for which readings have lately lacked an accepted push.
pub(super) struct ReadingLag {
    longest: Duration,
    /// The listing, while only one has lagged. An unreported restock may have undone its push.
    only: Option<String>,
    /// When a reading last lacked a push.
    found_at: Instant,
}

/// A push that the channel accepted, or a pending difference.
#[expect(clippy::struct_excessive_bools, reason = "each is a question of its own")]
pub(super) struct AcceptedPush {
    row: QuantityRow,
    revision: u64,
    /// When the channel accepted it.
    since: Instant,
    /// When to read the listing next.
    next: Instant,
    /// The quantity that the channel would show without this push, by the sales reported up to the last reading.
    without: i64,
    /// The units of the listing's own orders that arrived since the push was decided.
    moved: i64,
    /// The units among them that the channel may have put back on sale.
    restocked: i64,
    /// True if a sale waits for the end of this push.
    is_awaited: bool,
    /// True if the pushed quantity differs from the intended one, because units were sold in between.
    follows: bool,
    /// True if it lowers split stock, so that other channels may wait for its units.
    makes_room: bool,
    /// True if it counts as applied at the next reading, whatever that shows.
    is_presumed: bool,
    /// True for a pending difference.
    is_difference: bool,
}

impl AcceptedPush {
    fn new(row: QuantityRow, revision: u64) -> Self {
        let since = Instant::now();
        Self {
            without: row.from,
            row,
            revision,
            since,
            next: since + READ_INTERVAL_MIN,
            moved: 0,
            restocked: 0,
            is_awaited: false,
            follows: false,
            makes_room: false,
            is_presumed: false,
            is_difference: false,
        }
    }

    /// Returns true if a reading has moved by the difference, beyond the reported orders. Unreported sales may hide a part
    /// of a raise.
    fn is_added_in(&self, shown: i64) -> bool {
        let (before, units) = (self.without + self.restocked, self.row.quantity - self.row.from);
        shown > before + units / 2
    }

    /// Returns true if a sale waits, and the listing's own orders since the last reading may have decided the push.
    fn has_news(&self, listing: &Listing) -> bool {
        let orders = listing.range.since_request();
        self.is_awaited && orders.sold + orders.restocked != self.moved
    }

    fn is_in_flight(&self, listing: &Listing) -> bool {
        listing.push.in_flight().is_some_and(|push| push.revision == self.revision)
    }

    /// The result of the push once the channel shows it.
    fn taken(&self) -> Settled {
        let QuantityRow { from: read, quantity, .. } = self.row;
        if self.follows { Settled::Followed { read, quantity } } else { Settled::Confirmed }
    }

    /// Returns true if this reading proves that the push was carried out.
    fn is_seen_in(&self, shown: i64) -> bool {
        let QuantityRow { quantity, from, .. } = self.row;
        // A restock alone would not have raised the listing so far.
        let is_raised_twice = quantity > from && shown == quantity + self.restocked;
        // The reported sales since then may have come out of the pushed quantity.
        is_raised_twice || [quantity, quantity + (self.without - from).min(0)].contains(&shown)
    }

    /// Returns true if a reading has the pushed quantity, or is 0 after more sales than the old quantity allowed. Distrusting that
    /// reading would leave the listing sold out for minutes.
    fn is_certain_in(&self, shown: i64) -> bool {
        let is_sold_out = shown == 0 && self.without < 0 && self.restocked == 0;
        shown == self.row.quantity || is_sold_out && self.is_seen_in(shown)
    }

    /// Returns true if the push was probably carried out and unreported sales followed it. That explanation leaves
    /// fewer units unexplained than the other.
    fn explains(&self, shown: i64) -> bool {
        let sold = self.row.quantity - shown;
        sold > 0 && sold < (self.without - shown).abs()
    }

    /// Returns true if a sale waits, and the listing has moved by as many units as the push changes, or has fallen at least halfway
    /// without an order. Further readings will hardly tell whether it was carried out.
    fn is_hidden_in(&self, shown: i64) -> bool {
        // An earlier push may have overwritten the sales that `without` allows for.
        let moved = (self.moved + (shown - self.without).abs()).max(self.row.from - shown);
        let is_halfway = (1..=self.without - shown).contains(&(shown - self.row.quantity));
        self.is_awaited && (is_halfway || (self.row.quantity - self.row.from).abs() <= moved)
    }

    /// Returns true if the channel shows neither the old nor the accepted quantity, and no sale explains that. Restocked
    /// units may also have turned the accepted quantity into the old one, which no later reading would change. If they undo
    /// only a part of a lowering, each reading passes for an old one, so the wait ends once readings usually catch up.
    fn is_overtaken_by(&self, shown: i64) -> bool {
        let (lowered, age) = (self.row.from - self.row.quantity, self.since.elapsed());
        let is_restocked = (1..=self.restocked).contains(&lowered)
            || (1..lowered).contains(&self.restocked) && age > LAG;
        (shown != self.without || is_restocked) && age > REPORTED_WITHIN
    }

    /// The pause until the next reading.
    fn pause(&self) -> Duration {
        let age = self.since.elapsed();
        let max = if self.is_difference {
            READ_INTERVAL_FOR_DIFFERENCE
        } else if self.makes_room && age < LAG {
            READ_INTERVAL_FOR_ROOM
        } else {
            READ_INTERVAL_MAX
        };
        if self.is_awaited { READ_INTERVAL_MIN } else { (age / 2).clamp(READ_INTERVAL_MIN, max) }
    }
}

impl<A: ClusterView> Pusher<A> {
    /// How long a sale waits for an accepted push of its listing.
    fn sale_waits(&self) -> Duration {
        self.channel.api.as_ref().map_or(Duration::ZERO, ApiConfig::sale_waits).max(SALE_WAITS_MIN)
    }

    /// How long an accepted push may take. If the kind does not say, it may take as long as the ledger waits for an order.
    fn deadline(&self) -> Duration {
        self.channel
            .delay()
            .map_or(Duration::from_millis(UNEXPLAINED_KEEP_MS), |delay| delay.deadline)
    }

    /// Tells the audit which old quantities the channel may still show.
    pub(super) fn record_sent(&self, rows: &[QuantityRow]) {
        if let Some(delay) = self.channel.delay() {
            self.metrics.sent.record(&self.channel.name, rows, delay.deadline);
        }
    }

    /// How long the readings of a push lag at least; `None` if they have not lagged lately.
    fn lag(&self, one: &AcceptedPush) -> Option<Duration> {
        let lag = self.lag.lock();
        let lag = lag.as_ref().filter(|lag| lag.found_at.elapsed() < self.deadline())?;
        lag.only.as_ref().is_none_or(|sku| *sku == one.row.place.sku).then_some(lag.longest)
    }

    /// Records a lag if a reading still shows the quantity from before a push, and the push is older than the time that
    /// a sale waits for it.
    fn record_lag(&self, one: &AcceptedPush, shown: i64) {
        let age = one.since.elapsed();
        let is_old = shown == one.row.from && one.moved == 0 && !self.client.lags(&one.row.place);
        if is_old && age >= self.sale_waits() {
            let (mut lag, sku) = (self.lag.lock(), &one.row.place.sku);
            let (longest, only) = match lag.take() {
                Some(last) if last.found_at.elapsed() < self.deadline() => {
                    (age.max(last.longest), last.only.filter(|only| only == sku))
                }
                _ => (age, Some(sku.clone())),
            };
            *lag = Some(ReadingLag { longest, only, found_at: Instant::now() });
        }
    }

    /// Returns true if a sale waits for this push to end. A lowering of split stock may stay open for minutes if
    /// readings lag. It counts as awaited exactly when the listing has a new target.
    fn is_awaited(&self, state: &State, one: &AcceptedPush, listing: &Listing) -> bool {
        let Some(change) = listing.push.stale() else { return false };
        let allocation = || state.data().allocation(&self.channel.name, &one.row.place.sku);
        if one.is_difference {
            let offered = listing.shown_min().unwrap_or(0).max(1);
            return allocation().is_some_and(|allocation| allocation.desired < offered);
        }
        if one.makes_room && self.lag(one).is_some() {
            return allocation().is_some_and(|allocation| allocation.desired != one.row.quantity);
        }
        change.class == Class::Sale
    }

    /// Returns true if a change of the listing need not wait until a reading shows this push.
    fn may_presume(&self, state: &State, one: &AcceptedPush, listing: &Listing) -> bool {
        let (name, QuantityRow { place, from, quantity, .. }) = (&self.channel.name, &one.row);
        // A mere request for a reading must not pass off an ignored push as applied.
        let may_be_ignored = || {
            self.metrics.notes.not_shown_for(name, &place.sku, *from) >= LAG
                && state
                    .data()
                    .allocation(name, &place.sku)
                    .is_some_and(|to| to.desired == *quantity)
        };
        self.lag(one).is_some()
            && listing.push.stale().is_some()
            && !one.makes_room
            && one.since.elapsed() >= READ_INTERVAL_MIN
            && !may_be_ignored()
    }

    /// Records a push that the channel accepted.
    pub(super) fn accept(&self, row: QuantityRow, revision: u64, follows: bool) {
        let makes_room = row.quantity < row.from
            && self
                .cluster
                .read_state(|state| state.data().takes_split_stock(sku_of(&row.place.sku)));
        let is_late_sale = self.cluster.read_state(|state| {
            let listing = state.data().listing(&self.channel.name, &row.place.sku);
            let push = listing.and_then(|listing| listing.push.in_flight());
            push.is_some_and(|push| {
                push.stale.class == Class::Sale && push.stale.deadline < state.data().now
            })
        });
        self.metrics.sent.count_accepted(&self.channel.name, is_late_sale);
        let push = AcceptedPush { follows, makes_room, ..AcceptedPush::new(row, revision) };
        self.accepted.lock().push(push);
    }

    /// Keeps an unanswered push in flight until a reading shows it, if it is a pending difference. Returns true if so.
    pub(super) fn await_difference(&self, intended: &QuantityRow, revision: u64) -> bool {
        let pending = self.client.pending_difference(&intended.place);
        let Some(sent) = pending.filter(|sent| sent.quantity > sent.from) else { return false };
        let follows = sent.from != intended.from;
        let push =
            AcceptedPush { is_difference: true, follows, ..AcceptedPush::new(sent, revision) };
        self.accepted.lock().push(push);
        true
    }

    /// Returns true if this push was accepted and is not seen on the channel yet.
    pub(super) fn is_accepted(&self, revision: u64, sku: &str) -> bool {
        let is = |one: &AcceptedPush| one.revision == revision && one.row.place.sku == sku;
        self.accepted.lock().iter().any(is)
    }

    /// Forgets all accepted pushes. A new epoch has no pushes in flight.
    pub(super) fn forget_accepted(&self) {
        self.accepted.lock().clear();
    }

    /// When to read next. An overdue push found no room in the last reading, or may not be read now.
    pub(super) fn next_read_at(&self) -> Option<Instant> {
        let now = Instant::now();
        let next =
            |one: &AcceptedPush| if one.next > now { one.next } else { now + READ_INTERVAL_MIN };
        self.accepted.lock().iter().map(next).min()
    }

    /// Returns true if an accepted listing was sold since, so that it is read at once.
    pub(super) fn accepted_is_sold(&self, state: &State) -> bool {
        self.accepted.lock().iter().any(|one| {
            let listing = state.data().listing(&self.channel.name, &one.row.place.sku);
            let listing = listing.filter(|listing| one.is_in_flight(listing));
            listing.filter(|listing| self.is_awaited(state, one, listing)).is_some_and(|listing| {
                one.since.elapsed() >= self.sale_waits()
                    || one.has_news(&listing)
                    || self.may_presume(state, one, &listing)
            }) && !self.retries.rests(&one.row.place.sku)
        })
    }

    /// Keeps pushes for a later reading.
    pub(super) fn put_back(&self, to_read: Vec<(AcceptedPush, bool)>) {
        self.accepted.lock().extend(to_read.into_iter().map(|(one, _)| one));
    }

    /// Reads the accepted pushes that are due. If the rate has room, it then reads those that become due before the other
    /// calls of the round have `ended`, so that their listings do not wait for a further round.
    pub(super) async fn read_due(
        &self,
        due: Vec<(AcceptedPush, bool)>,
        ended: &CancellationToken,
    ) -> Vec<Outcome> {
        let mut outcomes = self.read_accepted(due).await;
        let Some(next) = self.accepted.lock().iter().map(|one| one.next).min() else {
            return outcomes;
        };
        tokio::select! {
            biased;
            () = ended.cancelled() => {}
            () = sleep_until(next) => {
                if self.rate_limiter.has_spare_calls() {
                    outcomes.extend(self.read_accepted(self.take_due()).await);
                }
            }
        }
        outcomes
    }

    /// Reads accepted pushes. Returns the outcomes of those that have ended, and keeps the others.
    async fn read_accepted(&self, to_read: Vec<(AcceptedPush, bool)>) -> Vec<Outcome> {
        let tasks = to_read.iter().map(|(one, _)| ListingTask::of(&one.row, one.revision));
        let read = self.read_back(tasks.collect(), Urgency::Quick).await;
        let (now, mut outcomes) = (Instant::now(), Vec::new());
        for (mut one, is_last) in to_read {
            let outcome = read.iter().find(|outcome| {
                outcome.revision == one.revision && outcome.sku == one.row.place.sku
            });
            let results = match outcome.map(|outcome| outcome.result.clone()) {
                Some(Settled::Observed(shown)) => self.evaluate(&one, shown, is_last),
                result => result.map(|result| (result, None)),
            };
            if let Some(read) = outcome
                && !one.is_difference
            {
                self.record_not_shown(
                    &one,
                    &read.result,
                    results.as_ref().map(|(result, _)| result),
                );
            }
            if let Some((result, reading)) = results {
                let task = ListingTask::of(&one.row, one.revision);
                if one.follows && matches!(result, Settled::Observed(_)) {
                    let QuantityRow { from: read, quantity, .. } = one.row;
                    outcomes.push(task.clone().became(Settled::Adapted { read, quantity }));
                }
                outcomes.push(task.became(result));
                // The push is over, so this counts as a reading without a push.
                outcomes.extend(reading.map(|read| ListingTask::of(&one.row, 0).became(read)));
            } else {
                one.next = now + one.pause();
                self.accepted.lock().push(one);
            }
        }
        outcomes
    }

    /// Shows operators a push that a reading still lacks. One that misses its deadline passes its age on to its repetition.
    fn record_not_shown(&self, one: &AcceptedPush, read: &Settled, result: Option<&Settled>) {
        let (notes, name, sku) = (&self.metrics.notes, &self.channel.name, &one.row.place.sku);
        let note = if let Settled::Observed(shown) = *read {
            let age = one.since.elapsed().max(notes.not_shown_for(name, sku, shown));
            let is_missing = result.is_none_or(|result| result == read && age >= self.deadline());
            is_missing.then_some(ListingNote::NotShown { revision: one.revision, shown, age })
        } else {
            None
        };
        notes.set_listing(name, sku, note);
    }

    /// The result of a push by a reading, and that reading if it tells more. `None` if the push has not ended.
    fn evaluate(
        &self,
        one: &AcceptedPush,
        shown: i64,
        is_last: bool,
    ) -> Option<(Settled, Option<Settled>)> {
        if one.is_difference {
            let is_added = one.is_added_in(shown);
            if is_added {
                self.retries.took(std::iter::once(one.row.place.sku.as_str()));
            }
            // An unreported restock looks like a raise, so the state gets the reading and no confirmation.
            return (is_added || is_last).then_some((Settled::Observed(shown), None));
        }
        self.record_lag(one, shown);
        // So early, even a reading that fits the push may be an old one.
        let is_early = self.lag(one).is_some_and(|lag| one.since.elapsed() < lag);
        let is_seen = one.is_seen_in(shown);
        // This very reading may be the first that lags. If the push were given up, its quantity would later look like a sale.
        let lags =
            shown == one.row.from && (self.lag(one).is_some() || self.client.lags(&one.row.place));
        let may_presume = one.is_presumed || is_last && one.is_awaited && !one.makes_room && lags;
        if may_presume || is_seen || one.explains(shown) {
            let is_presumed = is_early || may_presume && !one.is_certain_in(shown);
            if is_presumed {
                self.client.presume(&one.row);
            }
            if is_early && shown == one.row.quantity {
                self.mark_readings_uncertain(one, shown);
            }
            let tells_more = !(is_presumed || is_seen);
            return Some((one.taken(), tells_more.then_some(Settled::Observed(shown))));
        }
        if !(is_last || one.is_hidden_in(shown) || one.is_overtaken_by(shown)) {
            return None;
        }
        if self.lag(one).is_some() {
            // The push is given up. Later readings may still show it, or the sales that followed it.
            self.mark_readings_uncertain(one, shown);
        }
        Some((Settled::Observed(shown), None))
    }

    /// Makes the client presume for a while that the listing shows `shown`. Even a reading of that quantity does not
    /// end this.
    fn mark_readings_uncertain(&self, one: &AcceptedPush, shown: i64) {
        let place = one.row.place.clone();
        self.client.presume(&QuantityRow {
            place,
            quantity: shown,
            from: shown,
            is_relative: false,
        });
    }

    /// Takes as many accepted pushes as one call can read. The flag is true for the last reading of a push.
    pub(super) fn take_due(&self) -> Vec<(AcceptedPush, bool)> {
        let (now, max) = (Instant::now(), self.client.calls().reads_max.max(1));
        let (mut known, mut found) = (Vec::new(), Vec::new());
        self.cluster.read_state(|state| {
            if self.left_today(state).is_none() {
                return;
            }
            let mut accepted = self.accepted.lock();
            for mut one in std::mem::take(&mut *accepted) {
                let listing = state.data().listing(&self.channel.name, &one.row.place.sku);
                let Some(listing) = listing.filter(|listing| one.is_in_flight(listing)) else {
                    continue;
                };
                if one.has_news(&listing) {
                    one.next = one.next.min(now.max(one.since + READ_INTERVAL_MIN));
                }
                // The last reading before the push may already include sales that were reported after the intent.
                one.without = listing.shown_min().unwrap_or(one.row.from).min(one.row.from);
                one.moved =
                    listing.range.since_request().sold + listing.range.since_request().restocked;
                one.restocked = listing.range.since_request().restocked;
                if one.is_difference
                    && let Some(min) = listing.shown_min()
                {
                    // The difference is added on top of the restocks before the intent too.
                    let earlier = listing.range.open().restocked - one.restocked;
                    one.without = (min + earlier).min(one.row.from);
                }
                one.is_awaited = self.is_awaited(state, &one, &listing);
                one.is_presumed = self.may_presume(state, &one, &listing);
                known.push(one);
            }
            // Listings with a sale go first: other channels may still offer units that are gone.
            known.sort_by_key(|one| !one.is_awaited);
            for one in known {
                let waits = if one.is_awaited {
                    self.sale_waits()
                } else if one.is_difference {
                    DIFFERENCE_WAIT
                } else {
                    self.deadline()
                };
                let is_last = one.is_presumed || now >= one.since + waits;
                let is_due =
                    (is_last || now >= one.next) && !self.retries.rests(&one.row.place.sku);
                if is_due && found.len() < max {
                    found.push((one, is_last));
                } else {
                    accepted.push(one);
                }
            }
        });
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A lowering from 148 to 146 and a later sale leave 145, and so do three sales without it. The next sale would wait in vain.
    #[test]
    fn overwritten_sales_hide_a_lowering() {
        let place = connectors::OfferAddress::default();
        let row = QuantityRow { place, quantity: 146, from: 148, is_relative: false };
        let push =
            AcceptedPush { without: 145, moved: 1, is_awaited: true, ..AcceptedPush::new(row, 1) };
        assert!(push.is_hidden_in(145));
        assert!(!AcceptedPush { without: 147, ..push }.is_hidden_in(147));
    }

    // A lowering from 204 to 201 and an unreported restock leave 202, which no further reading changes.
    #[test]
    fn a_restock_hides_a_lowering() {
        let place = connectors::OfferAddress::default();
        let row = QuantityRow { place, quantity: 201, from: 204, is_relative: false };
        let push = AcceptedPush { is_awaited: true, ..AcceptedPush::new(row, 1) };
        assert_eq!([202, 203].map(|shown| push.is_hidden_in(shown)), [true, false]);
    }
}

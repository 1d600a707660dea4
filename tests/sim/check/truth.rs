//! The real events, independent of the ledger: the lines of all orders, the sales of the channels, and how much of it
//! the log contains.

use std::collections::{BTreeMap, VecDeque};

use state::command::ApiRequest;
use state::command::origin::Lane;
use state::command::reply::{PushStep, RequestOutcome};
use state::ledger::{Movement, MovementKind};
use state::limits::{FEED_KEEP_MS, MINUTE_MS, SETTING_KEEP_MS, UNEXPLAINED_KEEP_MS};
use state::{Command, Reply};

use super::prompt::{Told, is_untold};
use crate::world::World;
use crate::{LISTED, parts};
use connectors::QuantityRow;

/// For this long after a late event, an oversell may be caused by it, because committed pushes are still carried out.
const FAULT_MS: u64 = UNEXPLAINED_KEEP_MS;
/// The name of a raise that was misled by readings.
const MISLED: &str = "raise misled by a reading";
/// Intents that are remembered for one listing.
const INTENTS_MAX: usize = 64;

/// Channel, order and line as movements name them, and the SKU, which distinguishes a kit from its parts.
pub(crate) type LineId = (String, String, String);

/// Units of one order line: the real ones, or those that the ledger moved.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TrueUnits {
    pub(crate) sold: i64,
    pub(crate) cancelled: i64,
    pub(crate) fulfilled: i64,
    pub(crate) returned: i64,
}

impl TrueUnits {
    /// Committed units, and the change of the stock on hand.
    pub(crate) const fn net(self) -> (i64, i64) {
        (self.sold - self.cancelled - self.fulfilled, self.returned - self.fulfilled)
    }
}

/// One SKU's part of one order line.
#[derive(Clone, Debug, Default)]
pub(crate) struct TrueLine {
    pub(crate) real: TrueUnits,
    pub(crate) heard: TrueUnits,
    /// Cluster time of the first change that was not completely reported.
    pub(crate) since: u64,
}

impl TrueLine {
    /// A new line.
    pub(crate) fn placed(sold: i64, now: u64) -> Self {
        let real = TrueUnits { sold, ..TrueUnits::default() };
        Self { real, heard: TrueUnits::default(), since: now }
    }

    /// Changes the line.
    pub(crate) fn change(&mut self, now: u64, change: impl FnOnce(&mut TrueUnits)) {
        if self.real.net() == self.heard.net() {
            self.since = now;
        }
        change(&mut self.real);
    }

    /// Returns true if a part of the line is reported later than the ledger expects. A lost push may look like a sale,
    /// and the ledger no longer waits for its order.
    const fn is_late(&self, now: u64) -> bool {
        now > self.since + SETTING_KEEP_MS
    }
}

/// A committed push.
#[derive(Clone, Debug)]
pub(crate) struct Intent {
    pub(crate) revision: u64,
    quantity: i64,
    from: i64,
    /// The SKUs that it takes out of stock, and the units that other events had taken from each by then.
    lowered: Vec<(String, i64)>,
    /// Cluster time after which the push counts as late.
    late_after: u64,
}

/// The real state of one SKU.
#[derive(Clone, Debug, Default)]
pub(crate) struct TrueSku {
    /// The units that channels can sell, and those that they sold.
    pub(crate) kept: i64,
    pub(crate) out: i64,
    /// Units that other events have taken: counts, reservations, other sales.
    lowered: i64,
    /// The clear minutes of each channel at the last such event.
    lowered_at: Told,
    /// The value of `lowered` when the last accepted raise was committed.
    pub(crate) lowered_at_raise: i64,
    /// Cluster time of the last event that was too late.
    pub(crate) late: Option<u64>,
    /// Cluster time of the last report about restocked units that seemed to be in a reading, but were not.
    misdated: Option<u64>,
}

impl TrueSku {
    /// Records that an event took units, which channels must show.
    pub(crate) const fn lower(&mut self, units: i64, clear: Told) {
        if units > 0 {
            (self.lowered, self.lowered_at) = (self.lowered + units, clear);
        }
    }
}

#[derive(Default)]
pub(crate) struct Truth {
    pub(crate) lines: BTreeMap<LineId, TrueLine>,
    pub(crate) skus: BTreeMap<String, TrueSku>,
    /// The movements in the ledger for each client request, by its id: SKU and units.
    pub(crate) asked: BTreeMap<String, Vec<(String, i64)>>,
    intents: BTreeMap<(String, String), VecDeque<Intent>>,
    /// True time of the last reading or push of a listing.
    settled: BTreeMap<(String, String), u64>,
    /// Clear minutes of each channel so far.
    pub(crate) clear: Told,
    /// Oversold units, by cause.
    pub(crate) oversold: BTreeMap<&'static str, i64>,
}

impl Truth {
    pub(crate) fn sku(&mut self, sku: &str) -> &mut TrueSku {
        if !self.skus.contains_key(sku) {
            self.skus.insert(sku.into(), TrueSku::default());
        }
        self.skus.entry(sku.into()).or_default()
    }

    /// Records a movement of the ledger.
    pub(crate) fn moved(&mut self, movement: &Movement, now: u64) {
        let quantity = movement.quantity;
        // An accepted edit refers to its change. It is neither an order line nor a client's request.
        let is_edit = movement.cause.starts_with("edit:");
        if !is_edit
            && let (Some(channel), Some(reference)) = (&movement.channel, &movement.reference)
        {
            let place = (channel.clone(), reference.clone(), movement.sku.clone());
            let line = self.lines.entry(place).or_default();
            match movement.kind {
                MovementKind::Sale => line.heard.sold += quantity,
                MovementKind::Cancellation => line.heard.cancelled += quantity,
                MovementKind::Fulfilment => line.heard.fulfilled += quantity,
                MovementKind::Return => line.heard.returned += quantity,
                _ => {}
            }
            if !crate::is_till(channel) {
                if line.is_late(now) {
                    self.sku(&movement.sku).late = Some(now);
                }
                return;
            }
        }
        if !is_edit && matches!(movement.kind, MovementKind::Receipt | MovementKind::Adjustment) {
            let moved = (movement.sku.clone(), quantity);
            self.asked.entry(movement.cause.clone()).or_default().push(moved);
        }
        let clear = self.clear;
        let sku = self.sku(&movement.sku);
        let change = match movement.kind {
            MovementKind::Receipt
            | MovementKind::Return
            | MovementKind::Adjustment
            | MovementKind::Cancellation
            | MovementKind::Release
            | MovementKind::Surrender => quantity,
            MovementKind::Sale
            | MovementKind::Hold
            | MovementKind::Grant
            | MovementKind::Transfer => -quantity,
            MovementKind::Fulfilment | MovementKind::Incoming => 0,
        };
        sku.kept += change;
        sku.lower((-change).max(0), clear);
    }

    /// Records an event that the ledger does not expect, which counts for a while.
    pub(crate) fn late(&mut self, sku: &str, now: u64) {
        self.sku(sku).late = Some(now);
    }

    /// Records such an event for a SKU and its parts.
    pub(crate) fn late_all(&mut self, sku: &str, now: u64) {
        self.late(sku, now);
        for (part, _) in parts(sku) {
            self.late(part, now);
        }
    }

    /// The newest committed push with these quantities.
    pub(crate) fn intent(
        &self,
        channel: &str,
        sku: &str,
        (quantity, from): (i64, i64),
    ) -> Option<&Intent> {
        let intents = self.intents.get(&(channel.into(), sku.into()))?;
        let same = |intent: &&Intent| (intent.quantity, intent.from) == (quantity, from);
        intents.iter().rev().find(same)
    }

    /// Counts a row as the push `revision`, if it is that push less the units that the listing has sold since.
    pub(crate) fn follow(&mut self, channel: &str, row: &QuantityRow, revision: u64) {
        let sku = &row.place.sku;
        let known = self.intent(channel, sku, (row.quantity, row.from));
        if known.is_some_and(|intent| intent.revision >= revision) {
            return;
        }
        let intents = self.intents.entry((channel.into(), sku.clone())).or_default();
        let Some(first) = intents.iter().find(|intent| intent.revision == revision) else { return };
        if row.quantity == (first.quantity - (first.from - row.from).max(0)).max(0) {
            intents.push_back(Intent { quantity: row.quantity, from: row.from, ..first.clone() });
        }
    }

    /// Returns true if a late or missing report explains an oversell.
    fn came_late(&self, name: &str, now: u64) -> bool {
        let sku = self.skus.get(name);
        let late = sku.and_then(|sku| sku.late).map(|late| late + FAULT_MS);
        // The listing is read again once no push can be on its way.
        let misdated = sku.and_then(|sku| sku.misdated).map(|time| time + 2 * UNEXPLAINED_KEEP_MS);
        let unheard = |((channel, _, sku), line): (&LineId, &TrueLine)| {
            let late = line.is_late(now) && !crate::is_till(channel);
            late && sku == name && line.real.net() != line.heard.net()
        };
        late.max(misdated).is_some_and(|until| now < until) || self.lines.iter().any(unheard)
    }
}

impl World {
    /// Cluster time.
    pub(crate) fn agreed_now(&self) -> u64 {
        self.log.head.state.data().now
    }

    /// Remembers committed commands for later checks.
    pub(crate) fn remember(&mut self, command: &Command, reply: &Reply, index: u64) {
        let now = self.agreed_now();
        match (command, reply) {
            (Command::Intend { channel, lane, .. }, Reply::Intended(intended)) => {
                self.goes_ahead(channel, intended);
                let feed = *lane == Lane::Normal;
                let late_after =
                    now + if feed { FEED_KEEP_MS - MINUTE_MS } else { SETTING_KEEP_MS };
                let pushes = intended.iter().any(|next| matches!(next.step, PushStep::Push { .. }));
                self.in_shadow(channel, pushes);
                for next in intended {
                    let PushStep::Push { quantity, from, revision, .. } = next.step else {
                        continue;
                    };
                    let parts = parts(&next.sku);
                    let lowered = parts
                        .into_iter()
                        .map(|(part, _)| (part.to_string(), self.log.truth.sku(part).lowered));
                    let lowered = lowered.collect();
                    let place = (channel.clone(), next.sku.clone());
                    let intents = self.log.truth.intents.entry(place).or_default();
                    intents.push_back(Intent { revision, quantity, from, lowered, late_after });
                    while intents.len() > INTENTS_MAX {
                        intents.pop_front();
                    }
                }
            }
            (
                Command::Request { request: ApiRequest::Hold(_), .. },
                Reply::Answered { index: at, answer: RequestOutcome::Reservation(id, held) },
            ) if *at == index => {
                let data = self.log.head.state.data();
                let short = held.lines.iter().find(|line| {
                    let parts = parts(&line.sku);
                    parts.iter().any(|(part, _)| data.available(part, &line.location) < 0)
                });
                if let Some(line) = short {
                    let how = format!("{id} was granted, and {} is short then", line.sku);
                    self.breaks("I3", how);
                }
            }
            (Command::Settle { channel, outcomes, .. }, Reply::Done) => {
                self.feed_ended(channel, outcomes);
                for outcome in outcomes {
                    let place = (channel.clone(), outcome.sku.clone());
                    self.log.truth.settled.insert(place, self.now);
                }
            }
            _ => {}
        }
    }

    /// Records restocked units that seem to be older than the last reading, although they are newer, because cluster
    /// time was ahead. They may be mistaken for surplus units in the reading.
    pub(crate) fn misdated(&mut self, movement: &Movement) {
        let back = matches!(movement.kind, MovementKind::Cancellation | MovementKind::Return);
        let (Some(channel), Some(happened)) = (&movement.channel, movement.occurred) else {
            return;
        };
        let sku = movement.kit.as_ref().map_or(&movement.sku, |(kit, _)| kit);
        let listing = self.log.head.state.data().listing(channel, sku);
        let last = |of: Option<(i64, u64)>| of.map_or(0, |(_, time)| time);
        let believed = listing.map_or(0, |listing| {
            last(listing.range.observed()).max(last(listing.push.confirmed()))
        });
        let settled = self.log.truth.settled.get(&(channel.clone(), sku.clone())).copied();
        if back && happened < believed && settled.is_some_and(|settled| settled <= happened) {
            self.tally.reach("put back after a reading that seems later");
            let now = self.agreed_now();
            self.log.truth.sku(&movement.sku).misdated = Some(now);
        }
    }

    /// Returns true if the product could not know this in time.
    fn excused(&self, part: &str, now: u64) -> bool {
        let by_hand = |sku: &String| parts(sku).iter().any(|(known, _)| *known == part);
        let edited = self.markets.iter().any(|market| {
            // A difference that was noticed cannot be corrected while operators block pushes.
            market.edited.iter().any(by_hand)
                || self.is_bound(&market.name) && market.unset.iter().any(by_hand)
        });
        edited || self.log.truth.came_late(part, now)
    }

    /// Returns true if operators limit or block pushes to a channel.
    pub(crate) fn is_bound(&self, channel: &str) -> bool {
        let channel = self.log.head.state.data().channels.get(channel);
        channel.is_some_and(|channel| channel.definition.shadow || channel.definition.per_day > 0)
    }

    /// The units of a SKU that channels can still sell, alone and in kits, plus those that they have sold.
    fn reach(&self, part: &str) -> i64 {
        let each = |sku: &str| parts(sku).iter().find(|(known, _)| *known == part).map(|of| of.1);
        let holders = LISTED.iter().filter_map(|sku| Some((sku, each(sku)?)));
        let shown = holders.map(|(sku, each)| {
            each * self.markets.iter().map(|market| market.shows(sku)).sum::<i64>()
        });
        shown.sum::<i64>() + self.log.truth.skus.get(part).map_or(0, |sku| sku.out)
    }

    /// Adds the ledger's view of a SKU to the story, beside the real one.
    fn tell_beliefs(&mut self, part: &str) {
        let data = self.log.head.state.data();
        let mut lines: Vec<String> = Vec::new();
        if let Some(truth) = self.log.truth.skus.get(part) {
            lines.push(format!("of {part} {} are kept and {} out", truth.kept, truth.out));
        }
        lines.push(format!(
            "{part} is believed to be {:?}",
            data.stock.get(part).map(|of| &of.levels)
        ));
        for sku in LISTED.iter().filter(|sku| parts(sku).iter().any(|(known, _)| *known == part)) {
            for market in &self.markets {
                let (name, shows) = (&market.name, market.shows(sku));
                let listing = data.listing(name, sku);
                lines.push(format!("{name} shows {shows} of {sku}, and {listing:?} is believed"));
            }
        }
        for line in lines {
            self.tell(|| line);
        }
    }

    /// A channel accepted a raise. Together, channels must not be able to sell more than there is.
    pub(crate) fn raised(&mut self, sku: &str, intent: &Intent) {
        let now = self.agreed_now();
        for (part, lowered) in &intent.lowered {
            if now > intent.late_after {
                self.log.truth.late(part, now);
            }
            let reach = self.reach(part);
            let true_sku = self.log.truth.sku(part);
            true_sku.lowered_at_raise = *lowered;
            let most = true_sku.kept + true_sku.lowered - lowered;
            if reach > most && !self.excused(part, now) && self.is_often_misled(part) {
                let revision = intent.revision;
                let how =
                    format!("raise {revision} of {sku}: {reach} {part} can be sold of {most}");
                self.breaks("I4", how);
                self.tell_beliefs(part);
            }
        }
    }

    /// A lost push that looks like a sale, or a unit that was restocked over a sale on its way, can mislead a raise.
    /// Returns true if that happened more often than allowed: once, plus one in a hundred raises.
    fn is_often_misled(&mut self, part: &str) -> bool {
        let now = self.agreed_now();
        self.tally.reach(MISLED);
        let reached = |what: &str| self.tally.reached.get(what).copied().unwrap_or(0);
        let is_often = reached(MISLED) > 1 + reached("raise taken") / 100;
        self.log.truth.late(part, now);
        is_often
    }

    /// A channel sold units. An oversell must have a cause that the product could not know.
    pub(crate) fn sold(&mut self, sku: &str, quantity: i64) {
        let (now, clear) = (self.agreed_now(), self.log.truth.clear);
        let true_sku = self.log.truth.sku(sku);
        let before = (true_sku.out - true_sku.kept).max(0);
        true_sku.out += quantity;
        let units = (true_sku.out - true_sku.kept).max(0) - before;
        if units <= 0 {
            return;
        }
        let cause = if crate::is_shared(sku) {
            "shared by policy"
        } else if true_sku.lowered > true_sku.lowered_at_raise
            && is_untold(clear, true_sku.lowered_at)
        {
            "a fact that lowered stock"
        } else if self.excused(sku, now) {
            "news that came too late"
        } else {
            self.breaks("I4", format!("{units} of {sku} were sold twice, and nothing explains it"));
            "unexplained"
        };
        *self.log.truth.oversold.entry(cause).or_default() += units;
        self.tally.reach("oversell");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_nobody_heard_of_is_not_news_because_more_happened() {
        // Otherwise, an order that was partly cancelled just now, and whose sale was reported an hour too late, would
        // count as a fault of the product.
        let (sold, later) = (1_000, 1_000 + SETTING_KEEP_MS + 1);
        let mut line = TrueLine::placed(3, sold);
        line.change(later, |real| real.cancelled += 1);
        assert!(line.is_late(later));
        // Once everything was reported, the next change starts a new period.
        line.heard = line.real;
        line.change(later, |real| real.fulfilled += 1);
        assert!(!line.is_late(later));
    }
}

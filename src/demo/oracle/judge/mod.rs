//! Takes events in order of time, and compares the offers with their targets.

mod audits;
mod coincidences;
mod edits;
mod untold;
mod warehouses;

use std::collections::{BTreeMap, BTreeSet};

use crate::change::{ADJUSTMENT_MS, PendingChange, RETURN_MS, SALE_MS};
use crate::stock::{FOUND_MS, Offer, TrueStock};
use crate::{
    Excuse, Figures, JudgedItem, LateChange, Millis, OversellCause, SellingChannel, SharingPolicy,
    StockEvent, Units, Verdict, WrongAtRest, WrongOffer,
};

/// The judge of one run.
#[derive(Debug)]
pub struct Judge {
    policy: SharingPolicy,
    channels: BTreeMap<String, SellingChannel>,
    /// Channels whose API does not answer at the moment.
    down: BTreeSet<String>,
    /// Channels that were down since their last audit began.
    down_in_audit: BTreeSet<String>,
    /// The time until which the hub cannot push to each channel: a call hangs, or an outage has just ended.
    stalled_until: BTreeMap<String, Millis>,
    /// The deadline for recovering from the last outage of each channel.
    recovered_by: BTreeMap<String, Millis>,
    /// The time within which polls find the order of a lost webhook, while its channel is up.
    polled_within: Millis,
    /// Channels whose service can compare and set, or add a difference.
    with_safe_writes: BTreeSet<String>,
    stocks: BTreeMap<JudgedItem, TrueStock>,
    /// True while time counts for the fill.
    is_measuring: bool,
    verdict: Verdict,
}

/// The cause of a changed target.
struct Cut<'a> {
    /// The marketplace that changed its own offer.
    by: Option<&'a str>,
    /// The time within which the other offers must show the change.
    window: Millis,
}

impl Judge {
    /// Creates a judge of these channels. Time counts from [`begin`](Self::begin) on.
    #[must_use]
    pub fn new(policy: SharingPolicy, channels: Vec<SellingChannel>) -> Self {
        let channels = channels.into_iter().map(|channel| (channel.name.clone(), channel));
        Self {
            policy,
            channels: channels.collect(),
            down: BTreeSet::new(),
            down_in_audit: BTreeSet::new(),
            stalled_until: BTreeMap::new(),
            recovered_by: BTreeMap::new(),
            polled_within: FOUND_MS,
            with_safe_writes: BTreeSet::new(),
            stocks: BTreeMap::new(),
            is_measuring: false,
            verdict: Verdict::default(),
        }
    }

    /// Adds stock that exists from the beginning.
    pub fn stock(&mut self, item: &JudgedItem, units: Units) {
        self.stocks.entry(item.clone()).or_default().available = units;
    }

    /// The units of an item that can truly be sold.
    #[must_use]
    pub fn available(&self, item: &JudgedItem) -> Units {
        self.stocks.get(item).map_or(0, |stock| stock.available)
    }

    /// Adds an offer, with the quantity that it shows at the beginning.
    pub fn offer(&mut self, channel: &str, item: &JudgedItem, shown: Units) {
        let offer = Offer::new(shown);
        self.stocks.entry(item.clone()).or_default().offers.insert(channel.into(), offer);
    }

    /// Says that a channel's service can compare and set, or add a difference. A push then need not overwrite anything.
    pub fn writes_safely(&mut self, channel: &str) {
        self.with_safe_writes.insert(channel.into());
    }

    /// Says within which time polls find the order of a lost webhook, while its channel is up. By default 11 minutes.
    pub const fn polls_within(&mut self, within: Millis) {
        self.polled_within = within;
    }

    /// Starts to count time.
    pub fn begin(&mut self, at: Millis) {
        self.count_all(at);
        self.is_measuring = true;
    }

    /// Stops counting time. Changes that are not shown yet can still be late.
    pub fn end(&mut self, at: Millis) {
        self.count_all(at);
        self.is_measuring = false;
    }

    /// Records that a channel's API stops answering. Its customers go on buying.
    pub fn down(&mut self, at: Millis, channel: &str) {
        self.count_all(at);
        self.down.insert(channel.into());
        self.down_in_audit.insert(channel.into());
        self.excuse_changes(channel);
        self.note_skipped_restocks(at, channel);
        self.poll_from(at, channel, Millis::MAX);
        self.prolong_uncertainty(at, channel, Millis::MAX);
    }

    /// Records that a channel's API answers again. The hub has the time window of a sale to catch up.
    pub fn up(&mut self, at: Millis, channel: &str) {
        self.count_all(at);
        if !self.down.remove(channel) {
            return;
        }
        let noticed = at + SALE_MS;
        self.stalls(channel, noticed);
        self.recovered_by.insert(channel.into(), noticed);
        self.poll_from(at, channel, at);
        self.prolong_uncertainty(at, channel, noticed);
    }

    /// Records that the hub cannot push to a channel until a time, because it waits for the answer to a call.
    pub fn stalls(&mut self, channel: &str, until: Millis) {
        let known = self.stalled_until.entry(channel.into()).or_default();
        *known = until.max(*known);
        self.excuse_changes(channel);
    }

    /// Excuses all changes that wait for a channel.
    fn excuse_changes(&mut self, channel: &str) {
        for stock in self.stocks.values_mut() {
            let Some(offer) = stock.offers.get_mut(channel) else { continue };
            let all = stock.changes.iter_mut().chain(&mut offer.changes);
            all.for_each(|change| change.is_excused = true);
        }
    }

    /// The time until which the hub cannot push to a channel; `None` stands for any channel of the item.
    fn blocked_until(&self, stock: &TrueStock, channel: Option<&str>) -> Millis {
        let until = stock.offers_of(channel).map(|(name, offer)| {
            let stalled = self.stalled_until.get(name).copied().unwrap_or(0);
            let down = if self.down.contains(name) { Millis::MAX } else { 0 };
            down.max(stalled).max(offer.unanswered_until())
        });
        until.max().unwrap_or(0)
    }

    /// Takes one event. Events must be in order of time.
    pub fn take(&mut self, at: Millis, item: &JudgedItem, event: &StockEvent) {
        self.count(at, item);
        self.note_coincidences(at, item, event);
        self.note_untold(at, item, event);
        let adjusted = Cut { by: None, window: ADJUSTMENT_MS };
        match event {
            StockEvent::Received { units } => {
                self.change(at, item, *units, &adjusted, |stock| stock.add(None, *units));
                self.note_receipt(at, item);
            }
            StockEvent::Adjusted { units } => {
                self.change(at, item, *units, &adjusted, |stock| stock.add(None, *units));
            }
            StockEvent::Typed { channel, units } => self.typed(at, item, channel, *units),
            StockEvent::Lowered { channel, units } => self.lowered(at, item, channel, *units),
            StockEvent::Noticed { channel } => self.noticed(at, item, channel),
            StockEvent::Rejected { channel } => self.rejected(at, item, channel),
            StockEvent::Stored { .. }
            | StockEvent::Announced { .. }
            | StockEvent::Committed { .. } => {
                self.in_warehouse(at, item, event);
            }
            StockEvent::Sold { channel, units, .. } => self.sold(at, item, channel, *units),
            StockEvent::Held { channel, units, .. } => {
                self.sold(at, item, channel, *units);
                self.with_offer(item, channel, |offer| offer.held += units);
            }
            StockEvent::HoldEnded { channel, units, is_paid, .. } => {
                self.hold_ended(at, item, channel, *is_paid, *units);
            }
            StockEvent::Cancelled { channel, units, is_restocked, .. } => {
                self.cancelled(at, item, channel, *is_restocked, *units);
            }
            StockEvent::Copied { channel, units, .. } | StockEvent::Doubted { channel, units } => {
                self.with_offer(item, channel, |offer| offer.free -= units);
            }
            StockEvent::Set { channel, quantity } => self.set(at, item, channel, *quantity),
            StockEvent::Edited { channel, quantity }
            | StockEvent::Overwritten { channel, quantity } => {
                self.with_offer(item, channel, |offer| offer.edited(*quantity));
            }
            // A hub may deduct the sale from a single share.
            StockEvent::Unplaced { .. } => {
                self.stocks.entry(item.clone()).or_default().received = None;
            }
            StockEvent::Misleading { .. }
            | StockEvent::NotRestocked { .. }
            | StockEvent::Unconfirmed { .. } => {}
            StockEvent::Refused { channel } => {
                self.with_offer(item, channel, |offer| offer.refused(at));
            }
            StockEvent::Limited { channel, raise_max } => {
                self.with_offer(item, channel, |offer| offer.limited(*raise_max));
            }
            StockEvent::Unanswered { channel, quantity, for_ms } => {
                self.with_offer(item, channel, |offer| offer.unanswered(at, *quantity, *for_ms));
            }
            StockEvent::TurnedAway { channel, units } => {
                let stock = self.stocks.get(item).map_or(0, |stock| stock.available_to(channel));
                if stock >= *units {
                    self.note(channel, |figures| figures.turned_away += units);
                }
            }
        }
        if let Some(stock) = self.stocks.get_mut(item) {
            stock.note_above(at, self.policy);
        }
        self.follow_audited(at, item);
    }

    fn note_receipt(&mut self, at: Millis, item: &JudgedItem) {
        let stock = self.stocks.entry(item.clone()).or_default();
        // The hub learns of an unreported sale only after the receipt, and deducts it from a single share.
        let is_told = stock.untold.at(at).all(|event| event.excuse < Excuse::WebhookLost);
        stock.received = is_told.then_some(at);
    }

    fn with_offer(&mut self, item: &JudgedItem, channel: &str, change: impl FnOnce(&mut Offer)) {
        let stock = self.stocks.get_mut(item);
        if let Some(offer) = stock.and_then(|stock| stock.offers.get_mut(channel)) {
            change(offer);
        }
    }

    /// Compares all offers some time after the last event.
    pub fn rest(&mut self, at: Millis, after_ms: Millis) {
        self.count_all(at);
        let wrong = self.wrong(at);
        let offers = self.stocks.values().map(|stock| stock.offers.len()).sum();
        self.verdict.rests.push(WrongAtRest { after_ms, offers, wrong });
    }

    /// The offers that show another quantity than their target.
    #[must_use]
    pub fn wrong(&self, at: Millis) -> Vec<WrongOffer> {
        let mut wrong = Vec::new();
        for (item, stock) in &self.stocks {
            let channels = self.channels_of(stock);
            let targets = stock.targets(self.policy, &channels);
            let shown =
                |channel: &SellingChannel| stock.offers.get(&channel.name).map_or(0, Offer::shown);
            let are_wrong = match self.policy {
                SharingPolicy::Shared => {
                    let both = channels.iter().zip(&targets);
                    both.map(|(channel, target)| shown(channel) != *target).collect()
                }
                SharingPolicy::Split { low_share_ppm } => {
                    stock.wrong_shares(at, (&channels, &targets), low_share_ppm)
                }
            };
            for ((channel, target), is_wrong) in channels.iter().zip(targets).zip(are_wrong) {
                if is_wrong {
                    let excuse = if self.policy.is_split() {
                        stock.excuse(at, None, stock.shown() - self.total(stock))
                    } else {
                        stock.excuse(at, Some(&channel.name), shown(channel) - target)
                    };
                    wrong.push(WrongOffer {
                        channel: channel.name.clone(),
                        kind: channel.kind.clone(),
                        item: item.clone(),
                        shown: shown(channel),
                        target,
                        excuse,
                    });
                }
            }
        }
        wrong
    }

    /// The results so far.
    #[must_use]
    pub fn verdict(&mut self, at: Millis) -> Verdict {
        self.count_all(at);
        self.verdict.clone()
    }

    fn channels_of(&self, stock: &TrueStock) -> Vec<&SellingChannel> {
        stock.offers.keys().filter_map(|name| self.channels.get(name)).collect()
    }

    /// The total that the offers of a SKU should show, in `split`.
    fn total(&self, stock: &TrueStock) -> Units {
        let buffers: Units = self.channels_of(stock).iter().map(|channel| channel.buffer).sum();
        (stock.available - buffers).max(0)
    }

    /// Changes the figures of the channel's kind, and those of all channels.
    fn note(&mut self, channel: &str, change: impl Fn(&mut Figures)) {
        if let Some(channel) = self.channels.get(channel) {
            change(self.verdict.kinds.entry(channel.kind.clone()).or_default());
        }
        change(&mut self.verdict.whole);
    }

    fn count_all(&mut self, at: Millis) {
        let items: Vec<JudgedItem> = self.stocks.keys().cloned().collect();
        for item in &items {
            self.count(at, item);
        }
    }

    /// Counts the time since an item's last event, in which nothing changed.
    fn count(&mut self, at: Millis, item: &JudgedItem) {
        let Some(mut stock) = self.stocks.remove(item) else { return };
        let span = (std::mem::replace(&mut stock.counted_until, at), at);
        let channels = self.channels_of(&stock);
        let targets = stock.targets(self.policy, &channels);
        let names: Vec<String> = channels.iter().map(|channel| channel.name.clone()).collect();
        let is_split = self.policy.is_split();
        for (name, target) in names.iter().zip(targets) {
            let Some(offer) = stock.offers.get_mut(name) else { continue };
            let (shown, expired) = (offer.shown(), expired(&mut offer.changes, at));
            if self.is_measuring && !self.down.contains(name) {
                let mut fill = Figures::of_offer(span, shown, target);
                if !is_split {
                    self.judge_fill(&mut fill, &stock, span, Some(name), shown - target);
                    self.verdict.whole.add(&fill);
                }
                let kind = self.channels.get(name).map(|channel| channel.kind.clone());
                self.verdict.kinds.entry(kind.unwrap_or_default()).or_default().add(&fill);
            }
            if shown != target {
                for mut change in expired {
                    change.excuse_by(shown, 0);
                    change.is_excused |= stock.is_rejected(change.due, Some(name), shown - target);
                    self.note(name, |figures| figures.missed(&change));
                    self.note_late(&change, Some(name), item, (shown, target));
                }
            }
        }
        if is_split {
            let (shown, total) = (stock.shown(), self.total(&stock));
            if self.is_measuring {
                let mut fill = Figures::of_offer(span, shown, total);
                self.judge_fill(&mut fill, &stock, span, None, shown - total);
                self.verdict.whole.add(&fill);
            }
            for mut change in expired(&mut stock.changes, at).into_iter().filter(|_| shown != total)
            {
                change.excuse_by(shown, 0);
                change.is_excused |= stock.is_rejected(change.due, None, shown - total);
                self.verdict.whole.missed(&change);
                self.note_late(&change, None, item, (shown, total));
            }
        }
        self.stocks.insert(item.clone(), stock);
    }

    /// Adds the units of a difference from the target that have no excuse. `None` stands for all offers together.
    fn judge_fill(
        &self,
        fill: &mut Figures,
        stock: &TrueStock,
        (from, to): (Millis, Millis),
        channel: Option<&str>,
        difference: Units,
    ) {
        if difference == 0 {
            return;
        }
        let from = from.max(self.blocked_until(stock, channel));
        let figure =
            if difference < 0 { &mut fill.short_unexcused } else { &mut fill.excess_unexcused };
        *figure += stock.unexcused((from, to), channel, difference);
    }

    /// Keeps a late change as an example, unless it is excused.
    fn note_late(
        &mut self,
        change: &PendingChange,
        channel: Option<&String>,
        item: &JudgedItem,
        (shown, target): (Units, Units),
    ) {
        if !change.is_excused {
            let (channel, item) = (channel.cloned(), item.clone());
            let late = LateChange { due: change.due, channel, item, shown, target };
            self.verdict.note_late(late);
        }
    }

    fn sold(&mut self, at: Millis, item: &JudgedItem, channel: &str, units: Units) {
        let is_stalled = |name: &String| {
            self.down.contains(name)
                || self.stalled_until.get(name).is_some_and(|until| at < *until)
        };
        let is_down = self.stocks.get(item).is_some_and(|stock| {
            let judged = (!self.policy.is_split()).then_some(channel);
            stock.offers_of(judged).any(|(name, _)| is_stalled(name))
        });
        let stock = self.stocks.entry(item.clone()).or_default();
        let beyond = stock.beyond(channel, units);
        let cause = match stock.cause_of_oversell(at, self.policy, channel, is_down) {
            OversellCause::SameSeconds if beyond <= stock.lost_lately(at) => {
                OversellCause::JustLost
            }
            cause => cause,
        };
        stock.sold(at, channel, units);
        stock.received = None;
        self.note(channel, |figures| {
            figures.sold += units;
            if beyond > 0 {
                *figures.oversold.entry(cause).or_default() += beyond;
            }
        });
        if beyond > 0 && cause.is_hubs_fault() {
            self.verdict.note_fault(at, &format!("{channel} oversold {item} ({cause})"));
        }
        self.change(at, item, -units, &Cut { by: Some(channel), window: SALE_MS }, |stock| {
            stock.add(Some(channel), -units);
        });
    }

    fn hold_ended(
        &mut self,
        at: Millis,
        item: &JudgedItem,
        channel: &str,
        is_paid: bool,
        units: Units,
    ) {
        let can_be_overwritten = is_paid && !self.with_safe_writes.contains(channel);
        self.with_offer(item, channel, |offer| {
            offer.held -= units;
            offer.payments.retain(|(paid, _)| paid + SALE_MS >= at);
            offer.payments.extend(can_be_overwritten.then_some((at, units)));
        });
        if !is_paid {
            self.cancelled(at, item, channel, true, units);
        }
    }

    /// Records units that can be sold again. The marketplace may have raised its own offer by them.
    fn cancelled(
        &mut self,
        at: Millis,
        item: &JudgedItem,
        channel: &str,
        is_restocked: bool,
        units: Units,
    ) {
        let cut = Cut { by: is_restocked.then_some(channel), window: RETURN_MS };
        self.change(at, item, units, &cut, |stock| stock.add(Some(channel), units));
        let stock = self.stocks.entry(item.clone()).or_default();
        stock.cancelled(at, units);
        let untold = || stock.untold.at(at).filter(|it| it.since == at && it.channel == channel);
        let told_by = untold().map(|event| event.until).fold(at + RETURN_MS, Millis::max);
        // A lost webhook excuses the same units already.
        let is_lost = untold().any(|event| event.excuse == Excuse::WebhookLost);
        if let Some(offer) = stock.offers.get_mut(channel) {
            offer.uncertain_until = offer.uncertain_until.max(told_by.min(at + FOUND_MS));
            offer.skipped_restocks.retain(|(skipped, _)| at < skipped + RETURN_MS);
            offer.skipped_restocks.extend((!is_restocked && !is_lost).then_some((at, units)));
        }
        if self.down.contains(channel) {
            self.note_skipped_restocks(at, channel);
        }
    }

    /// Changes the available stock, and with it the targets of all offers.
    fn change(
        &mut self,
        at: Millis,
        item: &JudgedItem,
        units: Units,
        cut: &Cut,
        apply: impl FnOnce(&mut TrueStock),
    ) {
        let Some(mut stock) = self.stocks.remove(item) else { return };
        let channels = self.channels_of(&stock);
        let (targets, total) = (stock.targets(self.policy, &channels), self.total(&stock));
        let available = stock.available;
        apply(&mut stock);
        match stock.available - available {
            units @ ..=-1 if cut.window == ADJUSTMENT_MS => stock.lost(at, -units),
            units @ 1.. if cut.window == ADJUSTMENT_MS => stock.gained(at, units),
            _ => {}
        }
        let (targets_now, total_now) = (stock.targets(self.policy, &channels), self.total(&stock));
        let names: Vec<String> = channels.iter().map(|channel| channel.name.clone()).collect();
        // A sale has a shorter window than a cancellation before it, so an offer may show the sale alone.
        let not_due = if units < 0 { stock.cancelled_lately(at) } else { 0 };
        // The excuse of a late or lost webhook has its own window, by which the fill is judged.
        let is_untold = stock.untold.at(at).any(|event| {
            let is_order = matches!(event.excuse, Excuse::WebhookLost | Excuse::WebhookLate);
            is_order
                && event.since == at
                && cut.by == Some(event.channel.as_str())
                && event.leeway.more > 0
        });
        let pending = |judge: &Self, stock: &TrueStock, channel: Option<&str>, target| {
            let is_excused = is_untold || at < judge.blocked_until(stock, channel);
            let mut change = PendingChange::new(at + cut.window, target, is_excused);
            change.then(-not_due);
            change.allow(stock.untold.leeway(at, channel));
            change
        };
        for (name, (before, now)) in names.iter().zip(targets.into_iter().zip(targets_now)) {
            let is_own = cut.by == Some(name.as_str());
            let is_changed = !self.policy.is_split() && now != before;
            let mut change =
                (is_changed && !is_own).then(|| pending(self, &stock, Some(name), now));
            let Some(offer) = stock.offers.get_mut(name) else { continue };
            if let Some(change) = change.as_mut().filter(|_| !offer.changes.is_empty()) {
                change.follows_increase(before - offer.shown(), offer.has_unanswered_raise);
            }
            if is_own {
                offer.free += units;
            }
            if is_changed {
                offer.changes.iter_mut().for_each(|change| change.then(now - before));
                self.note(name, |figures| figures.changes += 1);
            }
            if offer.shown() == now {
                offer.changes.clear();
            } else {
                offer.changes.extend(change);
            }
        }
        if self.policy.is_split() && total_now != total {
            stock.changes.iter_mut().for_each(|change| change.then(total_now - total));
            self.verdict.whole.changes += 1;
            if cut.by.is_none() && stock.shown() != total_now {
                stock.changes.push(pending(self, &stock, None, total_now));
            }
        }
        self.stocks.insert(item.clone(), stock);
    }

    /// Records a quantity that was set through the API.
    fn set(&mut self, at: Millis, item: &JudgedItem, channel: &str, quantity: Units) {
        if !self.with_safe_writes.contains(channel) {
            self.note_blind_push(at, item, channel);
        }
        let policy = self.policy;
        let Some(stock) = self.stocks.get_mut(item) else { return };
        let Some(offer) = stock.offers.get_mut(channel) else { return };
        let before = offer.shown();
        offer.pushed_by = quantity - offer.held - offer.free;
        (offer.free, offer.refused_at, offer.raise_max) = (quantity - offer.held, None, None);
        let (shown, is_raised) = (offer.shown(), offer.shown() > before);
        offer.changes.retain(|change| !change.is_in(shown, 0));
        offer.changes.iter_mut().for_each(|change| change.excuse_by(shown, 0));
        let cause = stock.cause_of_setting(at, policy, channel);
        stock.note_overwritten(at, policy, channel);
        if let Some(offer) = stock.offers.get_mut(channel) {
            offer.above_cause = if is_raised { cause } else { cause.and(offer.above_cause) };
            offer.has_unanswered_raise = false;
        }
        let is_blind = cause == Some(OversellCause::Unanswered);
        for sale in stock.untold.of_channel(at, channel) {
            sale.is_readable &= !is_blind && sale.since + SALE_MS < at;
        }
        let total = stock.shown();
        let empty =
            stock.offers.iter().filter(|(_, offer)| offer.shown() == 0).map(|(name, _)| name);
        let held_back = empty.filter_map(|name| Some(self.channels.get(name)?.buffer)).sum();
        stock.changes.retain(|change| !change.is_in(total, held_back));
        stock.changes.iter_mut().for_each(|change| change.excuse_by(total, held_back));
        if let Some(cause) = cause.filter(|cause| is_raised && cause.is_hubs_fault()) {
            let what = format!("{channel} was raised from {before} to {shown} of {item} ({cause})");
            self.verdict.note_fault(at, &what);
            self.note(channel, |figures| figures.raised_above_stock += 1);
        }
    }
}

impl Figures {
    /// The fill of an offer between two times.
    fn of_offer((from, to): (Millis, Millis), shown: Units, target: Units) -> Self {
        let passed = u128::from(to.saturating_sub(from));
        let over_time = |units: Units| u128::try_from(units).unwrap_or(0) * passed;
        Self {
            on_sale: over_time(shown.min(target)),
            wanted: over_time(target),
            excess: over_time(shown - target),
            ..Self::default()
        }
    }

    fn missed(&mut self, change: &PendingChange) {
        if change.is_excused { self.late_excused += 1 } else { self.late += 1 }
    }
}

/// Removes and returns the changes whose time window is over.
fn expired(changes: &mut Vec<PendingChange>, at: Millis) -> Vec<PendingChange> {
    let (over, left) = std::mem::take(changes).into_iter().partition(|change| change.due < at);
    *changes = left;
    over
}

#[cfg(test)]
mod tests;

//! Takes events in order of time, and compares the offers with their targets.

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
    /// The time that each channel may take to list an order.
    listed_within: BTreeMap<String, Millis>,
    /// Channels that also list receipts.
    with_receipts: BTreeSet<String>,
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
    /// True if the hub cannot know of the change.
    is_untold: bool,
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
            listed_within: BTreeMap::new(),
            with_receipts: BTreeSet::new(),
            stocks: BTreeMap::new(),
            is_measuring: false,
            verdict: Verdict::default(),
        }
    }

    /// Adds stock that exists from the beginning.
    pub fn stock(&mut self, item: &JudgedItem, units: Units) {
        self.stocks.entry(item.clone()).or_default().available = units;
    }

    /// Adds an offer, with the quantity that it shows at the beginning.
    pub fn offer(&mut self, channel: &str, item: &JudgedItem, shown: Units) {
        let offer = Offer { shown, ..Offer::default() };
        self.stocks.entry(item.clone()).or_default().offers.insert(channel.into(), offer);
    }

    /// Says how long a channel may take to list an order. For this time, units that are missing there may be sold.
    pub fn lists_within(&mut self, channel: &str, within: Millis) {
        self.listed_within.insert(channel.into(), within);
    }

    /// Says that a channel also lists receipts, as an ERP does. Until it can have, additional units there may be real.
    pub fn lists_receipts(&mut self, channel: &str) {
        self.with_receipts.insert(channel.into());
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
        for stock in self.stocks.values_mut() {
            let of_channel = stock.offers.get_mut(channel).map(|offer| &mut offer.changes);
            let all = stock.changes.iter_mut().chain(of_channel.into_iter().flatten());
            all.for_each(|change| change.is_excused = true);
        }
    }

    /// Records that a channel's API answers again.
    pub fn up(&mut self, at: Millis, channel: &str) {
        self.count_all(at);
        self.down.remove(channel);
    }

    /// Takes one event. Events must be in order of time.
    pub fn take(&mut self, at: Millis, item: &JudgedItem, event: &StockEvent) {
        self.count(at, item);
        let adjusted = Cut { by: None, window: ADJUSTMENT_MS, is_untold: false };
        match event {
            StockEvent::Received { units } => {
                self.change(at, item, *units, &adjusted);
                let stock = self.stocks.entry(item.clone()).or_default();
                // The hub hears of a sale with a lost webhook after the receipt, and takes it off one share.
                stock.received = (stock.excuse(at) != Some(Excuse::WebhookLost)).then_some(at);
            }
            StockEvent::Adjusted { units } => self.change(at, item, *units, &adjusted),
            StockEvent::Sold { channel, units, is_told } => {
                self.sold(at, item, (channel, *units));
                let cut = Cut { by: Some(channel), window: SALE_MS, is_untold: !is_told };
                self.change(at, item, -units, &cut);
            }
            StockEvent::Cancelled { channel, units, is_restocked, is_told } => {
                let by = is_restocked.then_some(channel.as_str());
                self.change(at, item, *units, &Cut { by, window: RETURN_MS, is_untold: !is_told });
                self.stocks.entry(item.clone()).or_default().cancelled(at, *units);
            }
            StockEvent::Set { channel, quantity } => self.set(at, item, channel, *quantity),
            StockEvent::Edited { channel, quantity } => self.edited(at, item, channel, *quantity),
            StockEvent::Unanswered { channel } => {
                let stock = self.stocks.get_mut(item);
                if let Some(offer) = stock.and_then(|stock| stock.offers.get_mut(channel)) {
                    offer.unanswered(at);
                }
            }
            StockEvent::TurnedAway { channel, units } => {
                let stock = self.stocks.get(item).map_or(0, |stock| stock.available);
                if stock >= *units {
                    self.note(channel, |figures| figures.turned_away += units);
                }
            }
        }
        if let Some(stock) = self.stocks.get_mut(item) {
            stock.note_above(at, self.policy);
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
            let targets = self.policy.targets(stock.available, &channels);
            let shown =
                |channel: &SellingChannel| stock.offers.get(&channel.name).map_or(0, |of| of.shown);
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
                    wrong.push(WrongOffer {
                        channel: channel.name.clone(),
                        kind: channel.kind.clone(),
                        item: item.clone(),
                        shown: shown(channel),
                        target,
                        excuse: stock.excuse(at),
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
        let passed = u128::from(at.saturating_sub(stock.counted_until));
        stock.counted_until = at;
        let channels = self.channels_of(&stock);
        let targets = self.policy.targets(stock.available, &channels);
        let names: Vec<String> = channels.iter().map(|channel| channel.name.clone()).collect();
        let unsigned = |units: Units| u128::try_from(units).unwrap_or(0);
        let fill = |figures: &mut Figures, shown: Units, target: Units| {
            figures.on_sale += unsigned(shown.min(target)) * passed;
            figures.wanted += unsigned(target) * passed;
            figures.excess += unsigned(shown - target) * passed;
        };
        let is_split = self.policy.is_split();
        for (name, target) in names.iter().zip(targets) {
            let Some(offer) = stock.offers.get_mut(name) else { continue };
            let shown = offer.shown;
            if self.is_measuring && !self.down.contains(name) {
                let kind = self.channels.get(name).map(|channel| channel.kind.clone());
                fill(
                    self.verdict.kinds.entry(kind.unwrap_or_default()).or_default(),
                    shown,
                    target,
                );
                if !is_split {
                    fill(&mut self.verdict.whole, shown, target);
                }
            }
            for change in expired(&mut offer.changes, at) {
                if shown != target {
                    self.note(name, |figures| figures.missed(&change));
                    self.note_late(&change, Some(name), item, (shown, target));
                }
            }
        }
        if is_split {
            let (shown, total) = (stock.shown(), self.total(&stock));
            if self.is_measuring {
                fill(&mut self.verdict.whole, shown, total);
            }
            for change in expired(&mut stock.changes, at) {
                if shown != total {
                    self.verdict.whole.missed(&change);
                    self.note_late(&change, None, item, (shown, total));
                }
            }
        }
        self.stocks.insert(item.clone(), stock);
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

    fn sold(&mut self, at: Millis, item: &JudgedItem, (channel, units): (&str, Units)) {
        let is_down = self.down.contains(channel);
        let stock = self.stocks.entry(item.clone()).or_default();
        let beyond = (units - stock.available.max(0)).clamp(0, units);
        let cause = stock.cause_of_oversell(at, self.policy, channel, is_down);
        stock.sold(at, channel, units);
        stock.received = None;
        self.note(channel, |figures| {
            figures.sold += units;
            if beyond > 0 {
                *figures.oversold.entry(cause).or_default() += beyond;
            }
        });
    }

    /// Changes the available stock, and with it the targets of all offers.
    fn change(&mut self, at: Millis, item: &JudgedItem, units: Units, cut: &Cut) {
        let Some(mut stock) = self.stocks.remove(item) else { return };
        if cut.is_untold {
            stock.untold = Some((at, Excuse::WebhookLost));
        }
        let is_unknown = stock.excuse(at).is_some();
        let channels = self.channels_of(&stock);
        let (targets, total) =
            (self.policy.targets(stock.available, &channels), self.total(&stock));
        stock.available += units;
        let (targets_now, total_now) =
            (self.policy.targets(stock.available, &channels), self.total(&stock));
        let names: Vec<String> = channels.iter().map(|channel| channel.name.clone()).collect();
        // A sale has a shorter window than a cancellation before it, so an offer may show the sale alone.
        let not_due = if units < 0 { stock.cancelled_lately(at) } else { 0 };
        let pending = |target, is_excused| {
            let mut change = PendingChange::new(at + cut.window, target, is_excused);
            change.then(-not_due);
            change
        };
        for (name, (before, now)) in names.iter().zip(targets.into_iter().zip(targets_now)) {
            let Some(offer) = stock.offers.get_mut(name) else { continue };
            let is_own = cut.by == Some(name.as_str());
            if is_own {
                offer.shown += units;
            }
            if self.policy.is_split() || now == before {
                continue;
            }
            offer.changes.iter_mut().for_each(|change| change.then(now - before));
            self.note(name, |figures| figures.changes += 1);
            let is_excused = is_unknown || self.down.contains(name) || offer.is_unanswered(at);
            if offer.shown == now {
                offer.changes.clear();
            } else if !is_own {
                offer.changes.push(pending(now, is_excused));
            }
        }
        if self.policy.is_split() && total_now != total {
            stock.changes.iter_mut().for_each(|change| change.then(total_now - total));
            self.verdict.whole.changes += 1;
            let is_excused = is_unknown
                || !self.down.is_empty()
                || stock.offers.values().any(|offer| offer.is_unanswered(at));
            if cut.by.is_none() && stock.shown() != total_now {
                stock.changes.push(pending(total_now, is_excused));
            }
        }
        self.stocks.insert(item.clone(), stock);
    }

    /// Records a quantity that was set through the API.
    fn set(&mut self, at: Millis, item: &JudgedItem, channel: &str, quantity: Units) {
        let policy = self.policy;
        let Some(stock) = self.stocks.get_mut(item) else { return };
        let Some(offer) = stock.offers.get_mut(channel) else { return };
        let is_raised = quantity > offer.shown;
        offer.shown = quantity;
        offer.changes.retain(|change| !change.is_in(quantity, 0));
        let cause = stock.cause_of_setting(at, policy, channel).filter(|_| is_raised);
        if let Some(offer) = stock.offers.get_mut(channel) {
            offer.above_cause = cause.or(offer.above_cause.filter(|_| !is_raised));
        }
        let shown = stock.shown();
        let empty = stock.offers.iter().filter(|(_, offer)| offer.shown == 0).map(|(name, _)| name);
        let held_back = empty.filter_map(|name| Some(self.channels.get(name)?.buffer)).sum();
        stock.changes.retain(|change| !change.is_in(shown, held_back));
    }

    fn edited(&mut self, at: Millis, item: &JudgedItem, channel: &str, quantity: Units) {
        let Some(stock) = self.stocks.get_mut(item) else { return };
        stock.untold = Some((at, Excuse::Edited));
        let Some(offer) = stock.offers.get_mut(channel) else { return };
        let is_raised = quantity > offer.shown;
        offer.shown = quantity;
        if is_raised {
            offer.above_cause = Some(OversellCause::Edited);
        }
        let may_be_listed = !is_raised || self.with_receipts.contains(channel);
        if let Some(within) = self.listed_within.get(channel).filter(|_| may_be_listed) {
            stock.perhaps_sold_until = stock.perhaps_sold_until.max(at + within + FOUND_MS);
        }
    }
}

impl Figures {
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

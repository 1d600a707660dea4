//! The state machine: the state, and the one way to change it.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::allocation::ExposuresV1;
use crate::command::{CommandV1, ReportV1};
use crate::data::DataV1;
use crate::dues::{CountsV1, DuesV1, TimesV1};
use crate::escrow::HolderV1;
use crate::ledger::StockV1;
use crate::limits;
use crate::listing::{ClassV1, DueV1, ListingV1, Place, StaleV1};
use crate::notices::{BeforeV1, EventV1, shortfalls};
use crate::pushes::ToldV1;
use crate::queue::lists::ListsV1;
use crate::reservation::StatusV1;
use crate::shares::{OverlapsV1, PendingV1};
use crate::{EffectsV1, Id, Millis, NodeId, PackedV1, ReplyV1};

/// The position of a command in the log, and its cluster time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StampV1 {
    /// Log index.
    pub index: u64,
    /// Cluster time.
    pub now: Millis,
}

/// The replicated data with the lists derived from it.
#[derive(Clone, Debug, Default)]
pub struct StateV1 {
    pub(crate) data: DataV1,
    pub(crate) dues: DuesV1,
    /// SKUs with a shortfall at some location.
    pub(crate) short: BTreeSet<Id>,
    /// Reservations by the time at which they expire.
    pub(crate) holds: BTreeSet<(Millis, String)>,
    /// Reservations from quotas, by the holder that releases them.
    pub(crate) escrowed: BTreeSet<(HolderV1, String)>,
    pub(crate) lists: ListsV1,
    pub(crate) overlaps: OverlapsV1,
}

/// A command that is being applied: its stamp, and its results so far.
pub(crate) struct WorkV1 {
    pub(crate) stamp: StampV1,
    pub(crate) effects: EffectsV1,
    /// The changed SKUs, each with the change that its channels have to show.
    touched: BTreeMap<String, Option<StaleV1>>,
    /// The changed SKUs as they were before the command.
    pub(crate) before: BTreeMap<String, BeforeV1>,
    /// Changes that concern shares.
    pub(crate) shares: PendingV1,
    /// True if the command finished a walk over all SKUs.
    pub(crate) walked: bool,
    /// Notices that do not follow from a comparison with `before`.
    pub(crate) noted: Vec<(String, EventV1)>,
    /// How many messages of topics may still be scanned, besides those that the requests are about.
    pub(crate) looks: usize,
}

impl WorkV1 {
    /// Notes that a SKU changed. The most urgent of its causes counts.
    pub(crate) fn touch(&mut self, sku: &str, cause: Option<StaleV1>) {
        let known = self.touched.entry(sku.to_string()).or_default();
        *known = match (*known, cause) {
            (Some(known), Some(cause)) => Some(known.and(cause)),
            (known, cause) => known.or(cause),
        };
    }
}

impl StateV1 {
    /// Restores a state from a snapshot.
    #[must_use]
    pub fn new(data: DataV1) -> Self {
        let mut state = Self { data, ..Self::default() };
        state.data.kits.derive();
        state.lists = ListsV1::of(&state.data.queue);
        for (id, reservation) in state.data.reservations.entries().iter() {
            match (reservation.status, reservation.escrow) {
                (StatusV1::Held, None) => {
                    state.holds.insert((reservation.expires, id.clone()));
                }
                (StatusV1::Held, Some(escrow)) => {
                    state.escrowed.insert((escrow.holder, id.clone()));
                }
                _ => {}
            }
        }
        for (sku, stock) in state.data.stock.iter() {
            if !shortfalls(stock).is_empty() {
                state.short.insert(sku.clone());
            }
            state.overlaps.change(0, stock.overlap);
            for (channel, listing) in &stock.listings {
                let (place, listing) = ((channel.clone(), sku.clone()), listing.get());
                state.dues.change(&place, TimesV1::default(), TimesV1::of(&listing));
            }
        }
        state
    }

    /// The replicated data.
    #[must_use]
    pub const fn data(&self) -> &DataV1 {
        &self.data
    }

    /// Listings that wait to be pushed.
    #[must_use]
    pub const fn due(&self) -> &DueV1 {
        &self.dues.due
    }

    /// Listings with a push in flight.
    #[must_use]
    pub const fn flights(&self) -> &DueV1 {
        &self.dues.flights
    }

    /// Counts of a channel's listings.
    #[must_use]
    pub fn counts(&self, channel: &str) -> CountsV1 {
        self.dues.counts(channel)
    }

    /// Listings by the time at which they must be looked at again.
    pub(crate) const fn wakes(&self) -> &DueV1 {
        &self.dues.wakes
    }

    /// Applies a command. The same commands with the same stamps give the same state everywhere.
    pub fn apply(&mut self, stamp: StampV1, command: CommandV1) -> (ReplyV1, EffectsV1) {
        let now = stamp.now.max(self.data.now).min(limits::TIME_MAX);
        let stamp = StampV1 { now, ..stamp };
        self.data.now = now;
        let mut work = WorkV1 {
            stamp,
            effects: EffectsV1::default(),
            touched: BTreeMap::new(),
            before: BTreeMap::new(),
            shares: PendingV1::default(),
            walked: false,
            noted: Vec::new(),
            looks: limits::LOOKED_AT_MAX,
        };
        self.expire(&mut work);
        let reply = self.carry_out(&mut work, command);
        self.settle_what_follows(&mut work);
        (reply, work.effects)
    }

    pub(crate) fn carry_out(&mut self, work: &mut WorkV1, command: CommandV1) -> ReplyV1 {
        let now = work.stamp.now;
        match command {
            CommandV1::Segment(segment) => self.segment(work, segment),
            CommandV1::Request { idempotency, asked } => self.request(work, idempotency, asked),
            CommandV1::Seed { channels, policies, locations } => {
                self.seed(work, channels, policies, locations)
            }
            CommandV1::PutChannel { name, definition } => self.put_channel(work, name, definition),
            CommandV1::PutPolicies { policies, replaces } => {
                self.put_policies(work, policies, replaces)
            }
            CommandV1::Map { sku, settings } => self.map(work, &sku, settings),
            CommandV1::List(rows) => self.list(work, rows),
            CommandV1::Claim { channel, node } => self.claim(work, &channel, node),
            CommandV1::Intend { channel, epoch, lane, skus } => {
                self.intend(work, &channel, (epoch, lane), skus)
            }
            CommandV1::Settle { channel, epoch, lane, intent, calls, outcomes } => {
                let told = ToldV1 { epoch, lane, intent, calls };
                self.settle(work, &channel, told, outcomes)
            }
            CommandV1::Tick => {
                self.go_on(work);
                ReplyV1::Done
            }
            CommandV1::PutLocations(locations) => self.put_locations(locations),
            CommandV1::Checkpoint => self.checkpoint(work.stamp),
            CommandV1::Report { checkpoint, node, report } => self.report(checkpoint, node, report),
            CommandV1::Queue(asks) => self.ask_queue(work, asks),
            CommandV1::Rebalance(skus) => self.rebalance(work, skus),
            CommandV1::RemoveChannel { channel, abandon } => {
                self.remove_channel(work, &channel, abandon)
            }
            CommandV1::Measured(rows) => self.measured(work, rows),
            CommandV1::Lagged { node, lags } => self.lagged(work, node, lags),
            CommandV1::Grant(grants) => self.grant(work, grants),
            CommandV1::Destroyed { node, keeping } => self.destroyed(work, node, keeping),
            CommandV1::Renew { channel, epoch, calls } => self.renew(now, &channel, epoch, calls),
            CommandV1::Release { channel, epoch } => self.give_back(now, &channel, epoch),
            CommandV1::Pause { channel, why, for_ms } => self.pause(now, &channel, why, for_ms),
            CommandV1::Resume { channel, owner } => self.resume(&channel, owner),
            CommandV1::PushNow { channel, sku } => self.push_now(work, &channel, sku),
            CommandV1::Reconcile { channel, unknown_for } => {
                self.reconcile(work, &channel, unknown_for)
            }
            CommandV1::Decide { drift, accept } => self.decide(work, drift, accept),
        }
    }

    /// Continues work that was too much for one command: one piece of it with each tick.
    fn go_on(&mut self, work: &mut WorkV1) {
        let _ = self.come_back(work) || self.walk_on(work) || self.read_on(work);
    }

    /// Updates what depends on the changed SKUs: shares, stale listings and notices.
    fn settle_what_follows(&mut self, work: &mut WorkV1) {
        self.work_off_named(work);
        self.touch_related(work);
        let touched = core::mem::take(&mut work.touched);
        for sku in touched.keys() {
            self.part_with(sku);
            self.share_out(work, sku);
        }
        // Nothing below changes exposures, so they are summed up once. The quantities of kits depend on overlaps, so
        // these come first.
        let mut exposures = ExposuresV1::default();
        for sku in touched.keys() {
            self.note_overlap(sku, &mut exposures);
        }
        for (sku, cause) in touched {
            self.refresh(&sku, cause, &mut exposures);
        }
        if work.walked {
            self.data.walk = None;
        }
        self.give_notices(work);
    }

    /// Touches the kits and components of changed SKUs: what they may show depends on each other.
    fn touch_related(&self, work: &mut WorkV1) {
        if self.data.kits.recipes().is_empty() {
            return;
        }
        for (sku, cause) in work.touched.clone() {
            for related in self.data.kits.related(&sku) {
                work.touch(&related, cause);
            }
        }
    }

    /// Starts a checkpoint, for which every node reports on its replica. Only the last few checkpoints are kept.
    fn checkpoint(&mut self, stamp: StampV1) -> ReplyV1 {
        let checkpoints = &mut self.data.checkpoints;
        checkpoints.insert(stamp.index, BTreeMap::new());
        while checkpoints.len() > limits::CHECKPOINTS_MAX {
            checkpoints.pop_first();
        }
        ReplyV1::Checkpoint { index: stamp.index }
    }

    fn report(&mut self, checkpoint: u64, node: NodeId, report: ReportV1) -> ReplyV1 {
        match self.data.checkpoints.get_mut(&checkpoint) {
            Some(reports) if reports.len() < limits::REPORTS_MAX => {
                reports.entry(node).or_insert(report);
                ReplyV1::Done
            }
            _ => ReplyV1::Rejected("nobody waits for this report".into()),
        }
    }

    fn expire(&mut self, work: &mut WorkV1) {
        let now = work.stamp.now;
        // These entries got their time of expiry when they were inserted, and it does not change.
        self.data.seen.expire(now, |_| 0);
        self.data.booked.expire(now, |_| 0);
        self.data.answers.expire(now);
        let forgotten = self.data.dead.expire(now, |_| 0);
        work.effects.dropped.extend(forgotten.into_iter().map(|(place, _)| place));
        self.data.told.expire(now, |_| 0);
        self.data.notices.expire(now, |_| 0);
        self.data.drifts.expire(now);
        self.expire_holds(work);
        self.wake_queue(work);
        self.data.reservations.expire(now, |known| known.kept_until(now));
        let orders =
            self.data.orders.expire(now, |order| order.get().touched + limits::ORDER_KEEP_MS);
        for (place, order) in &orders {
            self.data.names.forget(place, &order.get());
        }
        for _ in 0..limits::EXPIRED_PER_COMMAND_MAX {
            let first = self.dues.wakes.first().filter(|(time, ..)| *time <= now);
            let Some((_, channel, sku)) = first else { break };
            let place = (channel.into(), sku.into());
            self.change_listing(&place, |listing| listing.wake(now));
            work.touch(&place.1, None);
        }
    }

    /// The stock of a SKU, to be changed. Creates the SKU if it is new.
    pub(crate) fn stock_mut(&mut self, sku: &str) -> &mut StockV1 {
        Arc::make_mut(self.data.stock.entry(sku.into()))
    }

    /// Changes a listing, if it exists, and updates the derived lists.
    pub(crate) fn change_listing<T>(
        &mut self,
        place: &Place,
        change: impl FnOnce(&mut ListingV1) -> T,
    ) -> Option<T> {
        // If there is no such listing, nothing may be copied or written.
        self.data.stock.get(&place.1)?.listings.get(&place.0)?;
        let stock = Arc::make_mut(self.data.stock.get_mut(&place.1)?);
        let packed = stock.listings.get_mut(&place.0)?;
        let mut listing = packed.get();
        let before = TimesV1::of(&listing);
        let result = change(&mut listing);
        let after = TimesV1::of(&listing);
        *packed = PackedV1::new(&listing);
        self.dues.change(place, before, after);
        Some(result)
    }

    /// Compares what each listing of a SKU shows with what it should, and marks those that differ as stale.
    fn refresh(&mut self, sku: &str, cause: Option<StaleV1>, exposures: &mut ExposuresV1) {
        let now = self.data.now;
        let cause = cause.unwrap_or(StaleV1::new(ClassV1::Return, now));
        let Some(stock) = self.data.stock.get(sku) else { return };
        let mut changes = Vec::new();
        for (name, listing) in &stock.listings {
            let listing = listing.get();
            let channel = self.data.channels.get(name.as_str());
            let pushes = channel.is_some_and(|channel| channel.definition.pushes);
            let shadow = channel.is_some_and(|channel| channel.definition.shadow);
            let allocation = self.data.allocation_of(name, sku, &listing, exposures);
            let desired = allocation.map(|allocation| allocation.desired);
            let noted = listing.shadow.map(|(quantity, _)| quantity);
            let told = if shadow { noted } else { listing.expected() };
            let differs = listing.unsure || told != desired;
            let wanted = pushes && listing.fault.is_none() && differs;
            let stale = wanted.then(|| listing.stale.map_or(cause, |stale| stale.and(cause)));
            if stale != listing.stale {
                changes.push((name.clone(), stale));
            }
        }
        for (channel, stale) in changes {
            self.change_listing(&(channel, sku.into()), |listing| listing.stale = stale);
        }
    }
}

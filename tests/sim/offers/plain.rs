//! The baseline: a simple hub that sets the newest target at each event, and never reads.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use oracle::JudgedItem;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::api::StorefrontApi;
use super::kinds::{KINDS, StorefrontKind, offers};
use super::order::StorefrontOrder;
use crate::world::Sim;
use connectors::PushError;
use runtime::task;

/// Time from an event to its push: what three regions need for a commit.
const AGREED_AFTER: Duration = Duration::from_millis(150);
const POLL_EVERY: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_secs(1);

/// The hub's ledger, and the quantities that it has to set.
pub(super) struct PlainHub {
    is_split: bool,
    ledger: BTreeMap<JudgedItem, i64>,
    on_hand: BTreeMap<JudgedItem, i64>,
    /// Units counted for each order, by marketplace and id, with the time of the newest change.
    counted: BTreeMap<(usize, u64), (u64, i64)>,
    due: Vec<BTreeSet<JudgedItem>>,
    changed: Vec<Arc<Notify>>,
}

impl PlainHub {
    pub(super) fn new(is_split: bool) -> Self {
        Self {
            is_split,
            ledger: BTreeMap::new(),
            on_hand: BTreeMap::new(),
            counted: BTreeMap::new(),
            due: KINDS.iter().map(|_| BTreeSet::new()).collect(),
            changed: KINDS.iter().map(|_| Arc::default()).collect(),
        }
    }

    /// Records received stock.
    pub(super) fn received(&mut self, item: &JudgedItem, units: i64) {
        *self.on_hand.entry(item.clone()).or_default() += units;
        self.change(item, units);
    }

    /// Changes the units that can be sold.
    fn change(&mut self, item: &JudgedItem, units: i64) {
        *self.ledger.entry(item.clone()).or_default() += units;
        for due in &mut self.due {
            due.insert(item.clone());
        }
        for changed in &self.changed {
            changed.notify_one();
        }
    }

    /// Records a new or cancelled order. Only its newest change counts.
    pub(super) fn hear(&mut self, shop: usize, order: &StorefrontOrder) {
        let (changed, _) = order.place();
        let counted = self.counted.entry((shop, order.id)).or_default();
        if changed > counted.0 {
            let before = std::mem::replace(counted, (changed, order.owed()));
            self.change(&order.item, before.1 - order.owed());
        }
    }

    /// The target of each offer of an item. With split stock, they share the marketplace's part.
    fn targets(&self, shop: usize, item: &JudgedItem) -> Vec<(String, i64)> {
        let whole = self.target(shop, item);
        let ids = KINDS.get(shop).map(|kind| offers(kind, item)).unwrap_or_default();
        let second = if self.is_split && ids.len() > 1 { whole / 2 } else { whole };
        let first = if self.is_split && ids.len() > 1 { whole - second } else { whole };
        ids.into_iter().zip([first, second]).collect()
    }

    fn target(&self, shop: usize, item: &JudgedItem) -> i64 {
        if KINDS.get(shop).is_some_and(StorefrontKind::shows_on_hand) {
            return self.on_hand.get(item).copied().unwrap_or(0);
        }
        let available = self.ledger.get(item).copied().unwrap_or(0).max(0);
        if !self.is_split {
            return available;
        }
        // Cumulative parts that are rounded down add up to the whole.
        let until = |count: usize| -> i64 {
            let sellers = KINDS.iter().take(count).filter(|kind| !offers(kind, item).is_empty());
            sellers.map(|kind| i64::from(kind.weight)).sum()
        };
        let all = until(KINDS.len());
        available * until(shop + 1) / all - available * until(shop) / all
    }
}

/// Starts the pusher and the poller of each marketplace.
pub(super) fn start(sim: &Sim) {
    for shop in 0..KINDS.len() {
        task::spawn(push(sim.clone(), shop));
        task::spawn(poll(sim.clone(), shop));
    }
}

async fn push(sim: Sim, shop: usize) {
    let api = StorefrontApi::new(&sim, shop);
    loop {
        let changed = sim.with(|world| world.fronts().plain.as_ref()?.changed.get(shop).cloned());
        let Some(changed) = changed else { return };
        // Both a change and the timeout lead to another look.
        let _ = timeout(Duration::from_secs(60), changed.notified()).await;
        sleep(AGREED_AFTER).await;
        let (items, rows): (BTreeSet<JudgedItem>, Vec<(String, i64)>) = sim.with(|world| {
            let Some(plain) = &mut world.fronts().plain else { return Default::default() };
            let due = plain.due.get_mut(shop).map(std::mem::take).unwrap_or_default();
            let rows = due.iter().flat_map(|item| plain.targets(shop, item)).collect();
            (due, rows)
        });
        if rows.is_empty() {
            continue;
        }
        if let Err(error) = api.set_plainly(rows.clone()).await {
            sim.with(|world| {
                let due = world.fronts().plain.as_mut().and_then(|plain| plain.due.get_mut(shop));
                if let Some(due) = due {
                    due.extend(items);
                }
            });
            if matches!(error, PushError::Refused(_)) {
                sleep(PAUSE).await;
            }
            changed.notify_one();
        }
    }
}

async fn poll(sim: Sim, shop: usize) {
    loop {
        sleep(POLL_EVERY).await;
        sim.with(|world| {
            let now = world.now;
            let fronts = world.fronts();
            if fronts.shop(shop).down_until > now {
                return;
            }
            let orders: Vec<StorefrontOrder> = fronts.shop(shop).changes(now, 0, None).collect();
            if let Some(plain) = &mut fronts.plain {
                for order in &orders {
                    plain.hear(shop, order);
                }
            }
        });
    }
}

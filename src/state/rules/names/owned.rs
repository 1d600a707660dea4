//! The tables that `names` owns, and the changes that other areas may make to them.

use records::links::names::NameSource;
use records::order::{Order, OrderId, OrderLine};
use records::skus::renames::PreviousSku;
use records::stock::{PastCost, Stock};

use crate::engine::ownership::{GuardedData, owns};
use crate::names::{ItemId, Names, Waiter};
use crate::{Id, Millis};

owns! {
    names_mut => names: Names,
}

impl GuardedData {
    /// Lets a channel's id stand for a SKU.
    pub(crate) fn link_id(&mut self, listed: &ItemId, sku: &str, source: NameSource) {
        self.names_mut().set(listed, sku, source);
    }

    /// Forgets that a channel's id stands for a SKU.
    pub(crate) fn unlink_id(&mut self, listed: &ItemId, sku: &str) {
        self.names_mut().unset(listed, sku);
    }

    /// Records the SKU that a channel gives for one of its ids.
    pub(crate) fn learn_name(&mut self, listed: &ItemId, sku: &str, version: Millis) {
        self.names_mut().learn(listed, sku, version);
    }

    /// Lets an event wait until a channel's id has a SKU. Returns false if too many wait.
    pub(crate) fn await_name(&mut self, listed: ItemId, waiter: Waiter) -> bool {
        self.names_mut().wait(listed, waiter)
    }

    /// Updates whether an order line waits for its SKU.
    pub(crate) fn track_line_name(
        &mut self,
        order_id: &OrderId,
        line: &mut OrderLine,
        moves: bool,
    ) {
        self.names_mut().record(order_id, line, moves);
    }

    /// Queues all events that wait for a channel's id.
    pub(crate) fn wake_waiters(&mut self, listed: &ItemId) {
        self.names_mut().wake(listed);
    }

    /// Queues events for a retry, because their id has another SKU now.
    pub(crate) fn retry_waiters(&mut self, listed: &ItemId, waiters: impl Iterator<Item = Waiter>) {
        self.names_mut().make_ready(listed, waiters);
    }

    /// Stops a forgotten order from waiting for SKUs.
    pub(crate) fn forget_waiting_order(&mut self, order_id: &OrderId, order: &Order) {
        self.names_mut().forget(order_id, order);
    }

    /// Takes the next event whose id has got a SKU.
    pub(crate) fn next_ready_waiter(&mut self) -> Option<(ItemId, Waiter)> {
        self.names_mut().next_ready()
    }

    /// Lets a merged SKU's name and all its channel ids stand for `into`.
    pub(crate) fn rename_sku(&mut self, index: u64, previous: PreviousSku, into: &Id) {
        let (names, from) = (self.names_mut(), previous.name.clone());
        names.renames.add(index, previous, into);
        names.merge(&from, into);
    }

    /// Keeps the costs of a merged SKU, at which its units are valued on earlier days.
    pub(crate) fn keep_merged_costs(&mut self, index: u64, sku: &Id, stock: &Stock) {
        let past = stock.past_costs.iter().flat_map(crate::Packed::get);
        let last =
            stock.margins.get().unit_cost().map(|amount| PastCost { amount, until: self.now });
        self.names_mut().renames.keep_costs(sku, index, past.chain(last).collect());
    }
}

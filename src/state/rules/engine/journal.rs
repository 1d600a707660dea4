//! Collects the changes of a command that its movements do not show.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::ops::Deref;

use super::{ORDERS_TOPIC, OrderCause, OrderState};
use crate::machine::{Engine, Work};
use crate::order::{Order, OrderId};
use crate::{Id, Millis};

/// The changes of the current command. It is empty between two commands.
#[derive(Clone, Debug, Default)]
pub(crate) struct ChangeJournal {
    /// The cause of the writes that follow.
    pub(crate) cause: OrderCause,
    /// Both SKUs of each rename or merge. One without stock has no movement.
    pub(crate) merged: Vec<Id>,
    pub(super) orders: BTreeMap<OrderId, WrittenOrder>,
}

/// An order before its first write in the command, and after its last one. Both ignore its hold.
#[derive(Clone, Debug)]
pub(super) struct WrittenOrder {
    pub(super) before: Option<OrderState>,
    pub(super) after: Option<OrderState>,
    pub(super) cause: OrderCause,
}

impl Engine {
    /// Makes the current request the cause of the writes that follow.
    pub fn attribute_to_request(&mut self, work: &Work) {
        self.journal.cause = OrderCause::Request(work.token.as_deref().map(Id::from));
    }

    /// Updates the index and the journal for an order that was added, changed or removed.
    pub(crate) fn track_order(
        &mut self,
        id: &OrderId,
        before: Option<&Order>,
        after: Option<&Order>,
    ) {
        self.order_index.change(id, before, after);
        if !self.publishes(ORDERS_TOPIC) {
            return;
        }
        let ChangeJournal { cause, orders, .. } = &mut self.journal;
        let after = after.and_then(OrderState::of);
        if let Some(written) = orders.get_mut(id) {
            if written.after != after {
                written.after = after;
                written.cause.clone_from(cause);
            }
        } else {
            let before = before.and_then(OrderState::of);
            orders.insert(id.clone(), WrittenOrder { before, after, cause: cause.clone() });
        }
    }
}

/// Unpaid orders that hold units, by the time at which that ends. It notes its changes, because a hold changes an order's status.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct HoldEnds {
    ends: BTreeSet<(Millis, OrderId)>,
    /// The orders whose hold the current command changed, with true if they had one before.
    pub(super) changed: BTreeMap<OrderId, bool>,
}

impl HoldEnds {
    pub(crate) const fn new(ends: BTreeSet<(Millis, OrderId)>) -> Self {
        Self { ends, changed: BTreeMap::new() }
    }

    pub(crate) fn insert(&mut self, end: (Millis, OrderId)) {
        self.changed.entry(end.1.clone()).or_insert(false);
        self.ends.insert(end);
    }

    pub(crate) fn remove(&mut self, end: &(Millis, OrderId)) {
        self.changed.entry(end.1.clone()).or_insert(true);
        self.ends.remove(end);
    }
}

impl Deref for HoldEnds {
    type Target = BTreeSet<(Millis, OrderId)>;

    fn deref(&self) -> &Self::Target {
        &self.ends
    }
}

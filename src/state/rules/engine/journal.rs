//! Collects the changes of a command that its movements do not show.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::ops::Deref;

use records::messages::{OrderCause, OrderState};
use records::order::OrderId;

use crate::engine::{Engine, Work};
use crate::{Id, Millis};

/// The changes of the current command. It is empty between two commands.
#[derive(Clone, Debug, Default)]
pub(crate) struct ChangeJournal {
    /// The cause of the writes that follow.
    pub(crate) cause: OrderCause,
    /// Both SKUs of each rename or merge. One without stock has no movement.
    pub(crate) merged: Vec<Id>,
    pub(crate) orders: BTreeMap<OrderId, WrittenOrder>,
}

/// An order before its first write in the command, and after its last one. Both ignore its hold.
#[derive(Clone, Debug)]
pub(crate) struct WrittenOrder {
    pub(crate) before: Option<OrderState>,
    pub(crate) after: Option<OrderState>,
    pub(crate) cause: OrderCause,
}

impl Engine {
    /// Makes the current request the cause of the writes that follow.
    pub fn attribute_to_request(&mut self, work: &Work) {
        self.journal.cause = OrderCause::Request(work.token.as_deref().map(Id::from));
    }
}

/// Unpaid orders that hold units, by the time at which that ends. It notes its changes, because a hold changes an order's status.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct HoldEnds {
    ends: BTreeSet<(Millis, OrderId)>,
    /// The orders whose hold the current command changed, with true if they had one before.
    pub(crate) changed: BTreeMap<OrderId, bool>,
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

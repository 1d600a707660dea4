//! The messages that the ledger publishes about its own changes. A node renders one as JSON only when it is read.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::ledger::{Level, Movement, MovementKind};
use crate::order::{Order, OrderId, OrderLine};
use crate::{Id, Millis};

/// The topic of changed levels.
pub const STOCK_TOPIC: &str = "stock.changed";
/// The topic of changed orders.
pub const ORDERS_TOPIC: &str = "orders.changed";

/// The last sequence number of each topic. A message that its topic rejects uses one too, and so leaves a gap.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sequences {
    pub stock: u64,
    pub orders: u64,
}

/// The state of a SKU or an order after a command that changed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LedgerMessage {
    /// Its number in its topic, counted from 1 over both lanes.
    pub sequence: u64,
    pub time: Millis,
    pub change: LedgerChange,
}

/// The subject of a message. Appended only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LedgerChange {
    Stock(StockChange),
    Order(OrderChange),
}

/// A changed SKU.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StockChange {
    pub sku: Id,
    /// The SKU that replaces it after a rename or a merge.
    pub merged_into: Option<Id>,
    pub levels: Vec<LevelState>,
    /// The first movements of the SKU in the command.
    pub causes: Vec<MovementCause>,
    /// True if the command has further ones.
    pub has_more_causes: bool,
}

/// The quantities of a [`Level`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LevelState {
    pub location: Id,
    pub on_hand: i64,
    pub committed: i64,
    pub reserved: i64,
    pub escrowed: i64,
    pub incoming: i64,
    pub available: i64,
}

/// The fields of a [`Movement`] that explain a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovementCause {
    pub kind: MovementKind,
    pub quantity: i64,
    pub location: Id,
    pub channel: Option<Id>,
    pub reference: Option<Id>,
    pub reason: Option<Id>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderChange {
    pub id: OrderId,
    pub cause: OrderCause,
    /// `None` if the ledger no longer has an order with this id.
    pub state: Option<OrderState>,
}

/// The origin of a change to an order. Appended only.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum OrderCause {
    /// A timer, or the consequence of another change, such as a new link.
    #[default]
    Ledger,
    /// A webhook or a polled record, by its id.
    Event(Id),
    /// A request to the API, by the name of its token.
    Request(Option<Id>),
}

/// The published part of an [`Order`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderState {
    pub number: Option<Id>,
    pub stage: OrderStage,
    /// True if it is not open, and its channel holds units for it.
    pub is_unpaid: bool,
    pub placed: Millis,
    pub lines: Vec<LineState>,
}

/// The published part of an [`OrderLine`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineState {
    pub id: Id,
    pub sku: Option<Id>,
    pub quantity: i64,
    pub cancelled: i64,
    pub fulfilled: i64,
    pub returned: i64,
    pub open: i64,
}

/// The status that follows from an order alone. Appended only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OrderStage {
    Open,
    History,
    Closed,
    SameSale,
    WrittenOff,
    Shipped,
    Cancelled,
}

impl LedgerChange {
    /// The key of its message: the SKU, or the channel's id of the order.
    #[must_use]
    pub fn key(&self) -> &str {
        match self {
            Self::Stock(stock) => stock.sku.as_str(),
            Self::Order(order) => order.id.id.as_str(),
        }
    }

    /// Its estimated bytes in memory. They count against the limit of its topic, so they must not depend on the platform.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let parts = match self {
            Self::Stock(stock) => stock.levels.len() + stock.causes.len(),
            Self::Order(order) => order.state.as_ref().map_or(0, |state| state.lines.len()),
        };
        160 + 96 * parts
    }
}

impl LevelState {
    #[must_use]
    pub fn of(location: Id, level: &Level) -> Self {
        let Level { on_hand, committed, reserved, escrowed, .. } = *level;
        let (incoming, available) = (level.incoming(), level.available());
        Self { location, on_hand, committed, reserved, escrowed, incoming, available }
    }
}

impl MovementCause {
    #[must_use]
    pub fn of(movement: &Movement) -> Self {
        Self {
            kind: movement.kind,
            quantity: movement.quantity,
            location: movement.location.as_str().into(),
            channel: movement.channel.as_deref().map(Id::from),
            reference: movement.reference.as_deref().map(Id::from),
            reason: movement.reason.as_deref().map(Id::from),
        }
    }
}

impl OrderState {
    /// Returns `None` while only a refund or a shipment of the order is known, because it would look cancelled.
    #[must_use]
    pub fn of(order: &Order) -> Option<Self> {
        let stage = OrderStage::of(order);
        if stage != OrderStage::Open && order.version() == 0 {
            return None;
        }
        let lines = order.lines.iter().map(|(id, line)| {
            let units = line.decided(order.complete_version);
            LineState {
                id: id.as_str().into(),
                sku: line.sku.as_deref().map(Id::from),
                quantity: units.sold,
                cancelled: units.cancelled,
                fulfilled: units.fulfilled,
                returned: units.returned,
                open: line.open(order.complete_version),
            }
        });
        Some(Self {
            number: order.name.as_deref().or(order.previous_number.as_deref()).map(Id::from),
            stage,
            is_unpaid: false,
            placed: order.placed_at(),
            lines: lines.collect(),
        })
    }

    /// The same order, with or without a hold of its channel.
    #[must_use]
    pub fn with_hold(self, is_held: bool) -> Self {
        Self { is_unpaid: is_held && self.stage != OrderStage::Open, ..self }
    }

    /// Returns true if it is neither open nor unpaid.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.stage != OrderStage::Open && !self.is_unpaid
    }

    /// The open units of all lines.
    #[must_use]
    pub fn open(&self) -> i64 {
        self.lines.iter().map(|line| line.open).sum()
    }
}

impl OrderStage {
    #[must_use]
    pub fn of(order: &Order) -> Self {
        let any = |is: &dyn Fn(&OrderLine) -> bool| order.lines.values().any(is);
        let complete_version = order.complete_version;
        let is_elsewhere = |line: &OrderLine| {
            let (own, due) = (line.decided(complete_version), line.due(complete_version));
            own.sold - own.cancelled > due.sold - due.cancelled
        };
        if order.open() > 0 {
            Self::Open
        } else if order.is_history {
            Self::History
        } else if any(&|line| line.part.as_ref().is_some_and(|part| !part.closings.is_empty())) {
            Self::Closed
        } else if any(&is_elsewhere) {
            Self::SameSale
        } else if any(&|line| line.written_off(complete_version) > 0) {
            Self::WrittenOff
        } else if any(&|line| {
            line.due(complete_version).fulfilled > 0
                || line.before.fulfilled > 0
                || !line.early.is_empty()
        }) {
            Self::Shipped
        } else {
            Self::Cancelled
        }
    }
}

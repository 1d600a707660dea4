//! The messages of `stock.changed` and `orders.changed` as JSON.

use std::collections::BTreeMap;

use serde::Serialize;
use state::messages::{
    LedgerChange, LedgerMessage, LevelState, LineState, MovementCause, OrderCause, OrderChange,
    OrderStage, OrderState, StockChange,
};
use utoipa::ToSchema;

use runtime::clock::rfc3339;

/// A message of `stock.changed`: all levels of a SKU after a change.
#[derive(Serialize, ToSchema)]
pub struct StockChanged {
    /// Always `stock.changed`.
    r#type: &'static str,
    /// Its number in the topic, without gaps. The message of a SKU with the highest number is current.
    sequence: u64,
    /// The log index of the change.
    index: u64,
    #[schema(format = DateTime)]
    time: String,
    sku: String,
    /// The SKU that replaces this one after a rename or a merge.
    merged_into: Option<String>,
    /// The quantities by location. Any other location has none.
    locations: BTreeMap<String, ChangedLevel>,
    /// The first eight movements of the change.
    causes: Vec<StockChangeCause>,
    /// True if `GET /v1/movements` has further movements of the SKU at this `index`.
    more_causes: bool,
}

/// The quantities of a SKU at a location, in whole units.
#[derive(Serialize, ToSchema)]
pub struct ChangedLevel {
    on_hand: i64,
    committed: i64,
    reserved: i64,
    escrowed: i64,
    incoming: i64,
    available: i64,
}

/// A movement behind a change of stock. Its fields are those of `GET /v1/movements`.
#[derive(Serialize, ToSchema)]
pub struct StockChangeCause {
    kind: &'static str,
    quantity: i64,
    location: String,
    channel: Option<String>,
    reference: Option<String>,
    reason: Option<String>,
}

/// A message of `orders.changed`: a whole order after a change.
#[derive(Serialize, ToSchema)]
pub struct OrderChanged {
    /// Always `orders.changed`.
    r#type: &'static str,
    /// Its number in the topic, without gaps. The message of an order with the highest number is current.
    sequence: u64,
    /// The log index of the change.
    index: u64,
    #[schema(format = DateTime)]
    time: String,
    channel: String,
    /// The channel's id of the order.
    order: String,
    /// The number that customers see, if that is not `order`.
    number: Option<String>,
    status: ChangedOrderStatus,
    /// Null for a removed order.
    #[schema(format = DateTime)]
    placed: Option<String>,
    /// The open units of all lines.
    open: i64,
    lines: Vec<ChangedOrderLine>,
    cause: OrderChangeCause,
}

/// The status as in `GET /v1/orders`, or `removed` if the ledger no longer has an unfinished order under this id.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum ChangedOrderStatus {
    Open,
    Unpaid,
    Shipped,
    Cancelled,
    WrittenOff,
    Closed,
    History,
    SameSale,
    Removed,
}

/// A line of an order. Units that left before its channel was connected are not counted.
#[derive(Serialize, ToSchema)]
pub struct ChangedOrderLine {
    id: String,
    /// The ledger's SKU. Null while the listing has no link.
    sku: Option<String>,
    /// The ordered units, including `cancelled`. It is 0 while the order is unpaid.
    quantity: i64,
    cancelled: i64,
    /// The units that were shipped or written off.
    fulfilled: i64,
    returned: i64,
    /// The units that are still to be shipped. It is 0 if another order of the same sale holds them.
    open: i64,
}

/// The origin of a change to an order.
#[derive(Serialize, ToSchema)]
pub struct OrderChangeCause {
    /// `event` of a channel, `request` to the API, or `ledger`: a timer, or the consequence of another change.
    kind: &'static str,
    /// The id of the event.
    delivery: Option<String>,
    /// The name of the request's token.
    token: Option<String>,
}

/// The fields that both messages have.
#[derive(Clone, Copy)]
struct Position {
    sequence: u64,
    index: u64,
    time: u64,
}

/// Renders the message of a log index.
pub(super) fn render(message: LedgerMessage, index: u64) -> serde_json::Result<Vec<u8>> {
    let position = Position { sequence: message.sequence, index, time: message.time };
    match message.change {
        LedgerChange::Stock(change) => serde_json::to_vec(&stock(position, change)),
        LedgerChange::Order(change) => serde_json::to_vec(&order(position, change)),
    }
}

fn stock(Position { sequence, index, time }: Position, change: StockChange) -> StockChanged {
    let level = |level: LevelState| {
        let LevelState { location, on_hand, committed, reserved, escrowed, incoming, available } =
            level;
        let units = ChangedLevel { on_hand, committed, reserved, escrowed, incoming, available };
        (String::from(location), units)
    };
    let cause = |cause: MovementCause| StockChangeCause {
        kind: cause.kind.name(),
        quantity: cause.quantity,
        location: cause.location.into(),
        channel: cause.channel.map(String::from),
        reference: cause.reference.map(String::from),
        reason: cause.reason.map(String::from),
    };
    StockChanged {
        r#type: state::messages::STOCK_TOPIC,
        sequence,
        index,
        time: rfc3339(time),
        sku: change.sku.into(),
        merged_into: change.merged_into.map(String::from),
        locations: change.levels.into_iter().map(level).collect(),
        causes: change.causes.into_iter().map(cause).collect(),
        more_causes: change.has_more_causes,
    }
}

fn order(Position { sequence, index, time }: Position, change: OrderChange) -> OrderChanged {
    let line = |line: &LineState| ChangedOrderLine {
        id: line.id.to_string(),
        sku: line.sku.as_deref().map(String::from),
        quantity: line.quantity,
        cancelled: line.cancelled,
        fulfilled: line.fulfilled,
        returned: line.returned,
        open: line.open,
    };
    let (kind, delivery, token) = match change.cause {
        OrderCause::Ledger => ("ledger", None, None),
        OrderCause::Event(id) => ("event", Some(String::from(id)), None),
        OrderCause::Request(token) => ("request", None, token.map(String::from)),
    };
    let current = change.state.as_ref();
    OrderChanged {
        r#type: state::messages::ORDERS_TOPIC,
        sequence,
        index,
        time: rfc3339(time),
        channel: change.id.channel.into(),
        order: change.id.id.into(),
        number: current.and_then(|order| order.number.as_deref()).map(String::from),
        status: current.map_or(ChangedOrderStatus::Removed, status),
        placed: current.map(|order| rfc3339(order.placed)),
        open: current.map_or(0, OrderState::open),
        lines: current.into_iter().flat_map(|order| &order.lines).map(line).collect(),
        cause: OrderChangeCause { kind, delivery, token },
    }
}

const fn status(order: &OrderState) -> ChangedOrderStatus {
    match order.stage {
        _ if order.is_unpaid => ChangedOrderStatus::Unpaid,
        OrderStage::Open => ChangedOrderStatus::Open,
        OrderStage::History => ChangedOrderStatus::History,
        OrderStage::Closed => ChangedOrderStatus::Closed,
        OrderStage::SameSale => ChangedOrderStatus::SameSale,
        OrderStage::WrittenOff => ChangedOrderStatus::WrittenOff,
        OrderStage::Shipped => ChangedOrderStatus::Shipped,
        OrderStage::Cancelled => ChangedOrderStatus::Cancelled,
    }
}

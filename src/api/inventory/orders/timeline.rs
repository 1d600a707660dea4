//! `/v1/orders/{channel}/{order}/way`: an order from its sale to the last channel that was updated.
//!
//! The order's movements are found in the history of its SKUs.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::State;
use state::ledger::{Movement, MovementKind};
use state::limits::MINUTE_MS;
use state::order::{Order, OrderId, OrderSet};
use state::{Data, Millis};

use super::updates::RecordedSale;
use crate::orders;
use crate::stock::preorders;
use context::http::extract::{Json, Path};
use context::http::view;
use context::{AdminApi, Problem};
use node::replica::Frozen;
use node::replica::history::{History, HistoryError};
use runtime::clock::rfc3339;
use schema::movements::MovementDetails;
use schema::orders::{OrderEvent, OrderWay};

/// Movements of the order's SKUs that are read, newest first. Each costs the reading of a whole log entry.
const WALKED_MAX: usize = 1_000;
/// Movements of all SKUs that are read from the order's time on, if those did not reach its sale.
const SCANNED_MAX: usize = 20_000;
/// How far a channel's clock may be ahead of the cluster's.
const CLOCK_AHEAD_MS: Millis = MINUTE_MS;

/// The timeline of an order: when it was received and recorded, and when the other channels showed the new quantities.
#[utoipa::path(get, path = "/v1/orders/{channel}/{order}/way", operation_id = "get_order_way",
    tag = "deliveries", params(("channel" = String, Path),
        ("order" = String, Path, description = "Its id, the number that customers see, or a movement's `reference`")),
    responses((status = 200, body = OrderWay), (status = 404, body = Problem)))]
pub(crate) async fn get(
    State(admin): State<AdminApi>,
    Path((channel, text)): Path<(String, String)>,
) -> Result<Json<OrderWay>, Problem> {
    let (order_id, order) = named_order(&admin, &channel, &text)?;
    let way = admin.read_state(move |frozen, history| {
        let delivery = order.delivery.as_ref().and_then(|delivery| {
            let OrderId { channel: erp, id } =
                order.same_sale.iter().find(|OrderId { id, .. }| *id == delivery.name)?;
            by_id(&frozen.data, erp, id)
        });
        let search =
            MovementSearch { frozen, history, order_id: &order_id, order: &order, delivery };
        search.way().map_err(|error| Problem::internal(error.to_string()))
    });
    let mut way = way.await?;
    preorders::mark(&admin, std::slice::from_mut(&mut way.summary)).await?;
    Ok(Json(way))
}

/// The order with an id or a number.
pub(super) fn named_order(
    admin: &AdminApi,
    channel: &str,
    text: &str,
) -> Result<(OrderId, Order), Problem> {
    let missing =
        || format!("nothing was heard of an order {text:?} of {channel:?}, or it is forgotten");
    find(admin.read().state(), channel, text).ok_or_else(|| Problem::missing(missing()))
}

/// The order that a text names.
fn find(state: &state::State, channel: &str, text: &str) -> Option<(OrderId, Order)> {
    let number = text.strip_prefix('#').unwrap_or(text);
    let by_number = || {
        let named = state
            .orders_in(OrderSet::Naming(number))
            .filter(|(order_id, _)| order_id.channel == channel);
        let mut named = named.map(|(order_id, order)| (order_id.clone(), order.get()));
        named.find(|(_, order)| order.name.as_deref() == Some(number))
    };
    let data = state.data();
    by_id(data, channel, text)
        .or_else(by_number)
        .or_else(|| by_id(data, channel, number))
        .or_else(|| by_reference(data, channel, text))
}

fn by_id(data: &Data, channel: &str, id: &str) -> Option<(OrderId, Order)> {
    let order_id: OrderId = OrderId::new(channel, id);
    let order = data.orders.get(&order_id)?.get();
    Some((order_id, order))
}

/// A reference consists of the ids of an order and its line. Either may contain a slash.
fn by_reference(data: &Data, channel: &str, reference: &str) -> Option<(OrderId, Order)> {
    let ids = reference.match_indices('/').filter_map(|(at, _)| reference.get(..at));
    let mut orders = ids.filter_map(|id| by_id(data, channel, id));
    orders.find(|(order_id, order)| is_line(order_id, order, reference))
}

fn is_line(OrderId { id, .. }: &OrderId, order: &Order, reference: &str) -> bool {
    let line = reference.strip_prefix(id.as_str()).and_then(|rest| rest.strip_prefix('/'));
    line.is_some_and(|line| order.lines.contains_key(line))
}

/// Adds the id and the number of its order to a movement.
pub(crate) fn with_order(data: &Data, mut movement: MovementDetails) -> MovementDetails {
    let named = movement.channel.as_deref().zip(movement.reference.as_deref());
    if let Some((OrderId { id, .. }, order)) =
        named.and_then(|(channel, reference)| by_reference(data, channel, reference))
    {
        movement.order_number = Some(order.name.unwrap_or_else(|| id.to_string()));
        movement.order = Some(id.to_string());
    }
    movement
}

/// Leaves out the units that only pass between an order and its delivery, or between their locations.
fn drop_handovers(movements: &mut Vec<Movement>) {
    use MovementKind::{Adjustment, Cancellation, Fulfilment, Return, Sale};
    let mut retained: Vec<Movement> = Vec::new();
    for mut one in movements.drain(..) {
        for other in retained.iter_mut().filter(|other| other.sku == one.sku) {
            let is_opposite = match (one.kind, other.kind) {
                (Sale, Cancellation)
                | (Cancellation, Sale)
                | (Fulfilment, Return)
                | (Return, Fulfilment) => true,
                (Adjustment, Adjustment) => one.quantity.signum() != other.quantity.signum(),
                _ => false,
            };
            let units = if is_opposite { one.quantity.abs().min(other.quantity.abs()) } else { 0 };
            one.quantity -= units * one.quantity.signum();
            other.quantity -= units * other.quantity.signum();
        }
        retained.push(one);
    }
    movements.extend(retained.into_iter().filter(|one| one.quantity != 0));
}

/// A search of the history for the bookings of one order.
struct MovementSearch<'a> {
    frozen: &'a Frozen,
    history: &'a History,
    order_id: &'a OrderId,
    order: &'a Order,
    /// Its delivery in an ERP, which may book its units.
    delivery: Option<(OrderId, Order)>,
}

impl MovementSearch<'_> {
    fn way(&self) -> Result<OrderWay, HistoryError> {
        let (data, mut entries) = (&self.frozen.data, BTreeSet::new());
        let complete = self.walk_back(&mut entries)?;
        if !complete {
            entries.extend(self.first_entry()?);
        }
        let (mut events, mut sold_at) = (Vec::new(), None);
        for index in entries {
            let lines = self.history.lines(index)?.into_iter().flat_map(|lines| lines.0);
            let mut own: Vec<Movement> =
                lines.map(|(movement, _)| movement).filter(|one| self.is_own(one)).collect();
            if self.delivery.is_some() {
                drop_handovers(&mut own);
            }
            let sale = own.iter().find(|movement| movement.kind == MovementKind::Sale);
            sold_at = sold_at.or(sale.map(|sale| (index, sale.time)));
            events.extend(self.events(index, own)?);
        }
        let channels = sold_at.map(|(index, time)| {
            let (channel, skus) = (self.order_id.channel.as_str(), self.skus());
            let sale = RecordedSale { channel, skus, index, time };
            sale.updates(self.frozen, self.history)
        });
        let channels = channels.transpose()?.unwrap_or_default();
        Ok(OrderWay {
            summary: orders::summary(data, self.order_id, self.order),
            events,
            complete,
            channels,
        })
    }

    fn is_own(&self, Movement { channel, reference, .. }: &Movement) -> bool {
        let delivery = self.delivery.iter().map(|(order_id, order)| (order_id, order));
        delivery.chain([(self.order_id, self.order)]).any(|(order_id, order)| {
            channel.as_deref() == Some(order_id.channel.as_str())
                && reference.as_ref().is_some_and(|reference| is_line(order_id, order, reference))
        })
    }

    /// The order's SKUs, by their names of today.
    fn skus(&self) -> BTreeSet<&str> {
        let renames = &self.frozen.data.names.renames;
        orders::stored_skus(self.order).map(|sku| renames.since(sku, self.order.renamed)).collect()
    }

    fn earliest(&self) -> Millis {
        self.order.placed_at().min(self.order.touched).saturating_sub(CLOCK_AHEAD_MS)
    }

    /// Collects the log entries with the order's movements. Returns false if it has given up.
    fn walk_back(&self, entries: &mut BTreeSet<u64>) -> Result<bool, HistoryError> {
        let (mut walked, earliest) = (0, self.earliest());
        for sku in self.skus() {
            let (names, mut is_sold) = (self.frozen.data.history_names(sku), false);
            for line in self.history.of_names(&names) {
                let (index, movement, _) = line?;
                if is_sold && movement.time < earliest {
                    break;
                }
                if self.is_own(&movement) {
                    is_sold |= movement.kind == MovementKind::Sale;
                    entries.insert(index);
                }
                walked += 1;
                if walked == WALKED_MAX {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// The first log entry with a movement of the order, if that came soon after it was placed.
    fn first_entry(&self) -> Result<Option<u64>, HistoryError> {
        let first = self.history.first_after(self.earliest(), self.frozen.index)?;
        for line in self.history.between(first, self.frozen.index).take(SCANNED_MAX) {
            let (index, movement, _) = line?;
            if self.is_own(&movement) {
                return Ok(Some(index));
            }
        }
        Ok(None)
    }

    /// The order's movements of one log entry, joined by their kind.
    fn events(
        &self,
        index: u64,
        movements: Vec<Movement>,
    ) -> Result<Vec<OrderEvent>, HistoryError> {
        let arrivals =
            self.history.arrivals(index)?.map(|arrivals| arrivals.received).unwrap_or_default();
        let mut events: Vec<OrderEvent> = Vec::new();
        for Movement { kind, time, sku, quantity, cause, reason, recorded_by, .. } in movements {
            if let Some(event) = events.iter_mut().find(|event| event.kind.name() == kind.name()) {
                *event.units.entry(sku).or_default() += quantity;
                continue;
            }
            let key = connectors::key(cause.as_bytes());
            let received = arrivals.iter().find(|(candidate, _)| *candidate == key);
            events.push(OrderEvent {
                kind: kind.name().into(),
                received: received.map(|(_, time)| rfc3339(*time)),
                time: rfc3339(time),
                units: BTreeMap::from([(sku, quantity)]),
                delivery: cause,
                reason,
                booked_by: recorded_by.map(view::booked_by),
            });
        }
        Ok(events)
    }
}

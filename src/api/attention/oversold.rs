//! SKUs that are oversold, and those that were, with the orders that caused it.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use state::ledger::MovementKind;
use state::notices::NoticeEvent;
use state::stock::Stock;
use state::{Data, Id, Millis};

use super::findings::Findings;
use super::items::{self, examples, named, product};
use super::orders::order_name;
use context::AdminApi;
use inventory::stock::shortfalls::{order_line, traced};
use node::replica::history::{History, HistoryError};
use runtime::clock::parse_rfc3339;
use schema::attention::AttentionItem;
use schema::conditions::{Code, Condition};
use state::order::OrderId;

/// Covered oversells that are listed, and the movements that are read for each.
const COVERED_MAX: usize = 20;
const COVERED_LINES_MAX: usize = 100;

/// The items of oversold SKUs, each with the log index of the SKU's newest movement or of newer policies, and its
/// oversold units. The search for the orders reads the history, so it is repeated only when one of these changes.
#[derive(Default)]
pub(super) struct TracedSkus(BTreeMap<Id, ((u64, i64), Condition)>);

/// The channel and the id of an order.
type OrderKey = (String, String);

impl TracedSkus {
    /// Lists the oversold ones among SKUs with a shortfall, the latest first.
    pub(super) fn list(
        &mut self,
        found: &mut Findings,
        admin: &AdminApi,
        data: &Data,
        history: &History,
        short: &[Id],
    ) -> Result<(), HistoryError> {
        self.0.retain(|sku, _| short.binary_search(sku).is_ok());
        let stocks = short.iter().filter_map(|sku| Some((sku, data.stock.get(sku)?)));
        let oversold = stocks.filter(|(sku, stock)| is_oversold(admin, sku, stock));
        let mut oversold: Vec<_> = oversold.map(|(sku, stock)| (stock.newest, sku)).collect();
        oversold.sort_unstable_by_key(|(newest, sku)| (Reverse(*newest), *sku));
        let mut outcome = Ok(());
        let make = |(newest, sku): (u64, &Id)| {
            let units = admin.read().state().oversold(sku);
            let changed = (data.policies_version.max(newest), units.values().sum::<i64>());
            if units.is_empty() {
                return None;
            }
            if self.0.get(sku).is_none_or(|(cached, _)| *cached != changed) {
                let traced = condition(admin, data, history, sku, &units)
                    .map_err(|error| outcome = Err(error));
                self.0.insert(sku.clone(), (changed, traced.ok()?));
            }
            Some(self.0.get(sku)?.1.clone())
        };
        found.add_many(Code::Oversold, oversold.len(), oversold, |(_, sku)| sku.to_string(), make);
        outcome
    }
}

/// Returns false for allowed backorders, and for the open orders of a new shop or product, which come before its first count.
fn is_oversold(admin: &AdminApi, sku: &str, stock: &Stock) -> bool {
    let replica = admin.read();
    let (state, backorder) = (replica.state(), stock.margins.get().backorder);
    !state.awaits_count(sku) && state.oversold(sku).values().any(|units| *units > backorder)
}

/// Returns true if the listing of an order line allows backorders.
fn is_backorder(admin: &AdminApi, channel: &str, order: &str, line: &str) -> bool {
    let replica = admin.read();
    let order = replica.state().data().orders.get(&OrderId::new(channel, order));
    order.map(state::Packed::get).is_some_and(|order| {
        let line = order.lines.get(line);
        line.is_some_and(|line| replica.state().may_backorder(channel, line, order.placed_at()))
    })
}

fn condition(
    admin: &AdminApi,
    data: &Data,
    history: &History,
    sku: &str,
    oversold: &BTreeMap<Id, i64>,
) -> Result<Condition, HistoryError> {
    // The list must also be there while the history is damaged, because it reports that.
    let mut short = match traced(data, history, sku) {
        Err(_) if history.damage().is_some() => Vec::new(),
        short => short?,
    };
    short.retain(|at| oversold.contains_key(at.location.as_str()));
    for at in &mut short {
        at.orders.retain(|owed| match (&owed.channel, &owed.order, &owed.line) {
            (Some(channel), Some(order), Some(line)) => !is_backorder(admin, channel, order, line),
            _ => true,
        });
    }
    let units: i64 = oversold.values().sum();
    let owed = || short.iter().flat_map(|at| &at.orders);
    let orders = owed().filter_map(|owed| owed.channel.clone().zip(owed.order.clone())).collect();
    let has_locations = data.stock.get(sku).is_some_and(|stock| stock.levels.len() > 1);
    let locations: Vec<_> = short.iter().map(|at| named(&at.location)).collect();
    let at = if has_locations { locations.join(" and ") } else { String::new() };
    let preorders = data.preorders(sku).map(|_| units.to_string()).unwrap_or_default();
    let since = owed().filter_map(|owed| parse_rfc3339(&owed.time).ok()).min();
    let condition = Condition::oversold(product(data, sku), units, at, "", preorders);
    Ok(with_orders(data, condition.sku(sku).since(since), orders))
}

/// Names the orders of a shortfall, of which the first is the newest.
fn with_orders(data: &Data, condition: Condition, mut orders: Vec<OrderKey>) -> Condition {
    orders.dedup();
    let Some((channel, newest)) = orders.first() else { return condition };
    let names = examples(orders.iter().map(|(channel, order)| order_name(data, channel, order)));
    let noun = if orders.len() == 1 { "order" } else { "orders" };
    condition.order(channel, newest).with("orders", format!("{noun} {names}"))
}

/// A shortfall that has ended, by the log indices of its two notices.
struct Episode<'a> {
    sku: &'a str,
    location: &'a str,
    units: i64,
    since: Millis,
    began: u64,
    ended: u64,
}

/// The newest shortfalls of which the cluster still has both notices.
pub(super) fn covered(
    admin: &AdminApi,
    data: &Data,
    history: &History,
) -> Result<Vec<AttentionItem>, HistoryError> {
    if history.damage().is_some() {
        return Ok(Vec::new());
    }
    let mut notices: Vec<_> = data.notices.entries().iter().collect();
    notices.retain(|(_, notice)| {
        matches!(notice.event, NoticeEvent::Shortfall { .. } | NoticeEvent::Covered { .. })
    });
    notices.sort_unstable_by_key(|(place, _)| Reverse(**place));
    let (mut ends, mut items) = (BTreeMap::new(), Vec::new());
    for ((index, _), notice) in notices {
        let current = data.current_sku(&notice.sku);
        match &notice.event {
            NoticeEvent::Covered { location } => {
                ends.insert((current, location), (*index, notice.sku.as_str()));
            }
            NoticeEvent::Shortfall { location, units } => {
                let Some((ended, sku)) = ends.remove(&(current, location)) else { continue };
                let (units, since, began) = (*units, notice.time, *index);
                let episode = Episode { sku, location, units, since, began, ended };
                items.extend(episode.item(admin, data, history)?);
            }
            _ => {}
        }
        if items.len() == COVERED_MAX {
            break;
        }
    }
    Ok(items)
}

impl Episode<'_> {
    /// The item, unless the shortfall was an allowed backorder.
    fn item(
        &self,
        admin: &AdminApi,
        data: &Data,
        history: &History,
    ) -> Result<Option<AttentionItem>, HistoryError> {
        let (mut orders, mut units) = (Vec::new(), self.units);
        // The units that other sales took below 0, and whether any was a backorder.
        let (mut oversold, mut has_backorders) = (0, false);
        let mut newer = None;
        for line in history.of_sku(self.sku, self.ended).take(COVERED_LINES_MAX) {
            let (index, movement, _) = line?;
            if index < self.began {
                break;
            }
            if movement.location != self.location {
                continue;
            }
            // Units that pass from an order to its copy are committed twice within one command.
            let ends_command = newer.replace(index) != Some(index);
            if movement.available >= 0 {
                continue;
            }
            // Pre-orders took it below zero before the shortfall began.
            if ends_command && data.preorders(self.sku).is_none() {
                units = units.max(-movement.available);
            }
            if movement.kind == MovementKind::Sale {
                let sold = movement.channel.clone().zip(order_line(data, &movement));
                if sold
                    .as_ref()
                    .is_some_and(|(by, line)| is_backorder(admin, by, line.order, line.id))
                {
                    has_backorders = true;
                } else {
                    oversold += movement.quantity.min(-movement.available);
                    orders.extend(sold.map(|(channel, line)| (channel, line.order.to_string())));
                }
            }
        }
        if has_backorders {
            units = units.min(oversold);
        }
        let sku = data.current_sku(self.sku);
        if data.stock.get(sku).is_some_and(|stock| units <= stock.margins.get().backorder) {
            return Ok(None);
        }
        let id = format!("covered/{}/{}/{sku}", self.began, self.location);
        let covered =
            Condition::oversell_covered(product(data, sku), units, "").sku(sku).since(self.since);
        Ok(Some(AttentionItem { id, ..items::item(with_orders(data, covered, orders)) }))
    }
}

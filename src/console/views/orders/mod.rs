//! The page `orders`: the list, and one order.

mod holds;
mod way;

use askama::Template;
use serde::Deserialize;

use super::Route;
use crate::filters::{self, address, isolated};
use crate::reply::{self, Done, Outcome};
use crate::visit::Visit;
use client::calls;
use schema::channels::ChannelDetails;
use schema::orders::{
    ClosingOutcome, OrderClosing, OrderDetails, OrderFilters, OrderSort, OrderStatus, OrderSummary,
    OrderWay, ReturnDetails, ReturnRequest,
};
use schema::page::{ListPage, Paging};
use schema::{Named as _, OpenEnum};

pub(super) const ROUTES: &[Route] = routes![
    page "orders" => list,
    page "orders/order" => order,
    page "orders/holds" => holds::page,
    action "orders/release" => holds::release,
    action "orders/close" => close,
    action "orders/return" => take_return,
];

const PAGE_ORDERS: usize = 50;
/// Lines of an order that are shown. It may have a thousand.
const LINES_MAX: usize = 200;

/// A status of the API in a merchant's words.
#[derive(Clone, Copy)]
struct StatusLabel<'a> {
    name: &'a str,
    label: &'a str,
    tone: &'a str,
}

fn label<'a>(status: OrderStatus) -> StatusLabel<'a> {
    let (label, tone) = match status {
        OrderStatus::Open => ("Not shipped", "warn"),
        OrderStatus::Unpaid => ("Unpaid", "warn"),
        OrderStatus::Shipped => ("Shipped", "good"),
        OrderStatus::Cancelled => ("Cancelled", ""),
        OrderStatus::WrittenOff => ("Written off", ""),
        OrderStatus::Closed => ("Closed by hand", ""),
        OrderStatus::History => ("Imported", ""),
        OrderStatus::SameSale => ("Copy", ""),
    };
    StatusLabel { name: status.name(), label, tone }
}

fn statuses() -> impl Iterator<Item = StatusLabel<'static>> {
    OrderStatus::ALL.iter().copied().map(label)
}

fn status(order: &OrderSummary) -> StatusLabel<'_> {
    let name = order.status.name();
    // The API also calls an order of services cancelled, because it has no units.
    if order.status == OrderStatus::Cancelled && order.skus.is_empty() {
        return StatusLabel { name, label: "Nothing to ship", tone: "" };
    }
    if order.waits_for_goods > 0 {
        return StatusLabel { name, label: "Waits for goods", tone: "" };
    }
    order.status.known().map_or(StatusLabel { name, label: name, tone: "" }, label)
}

/// The number that the shop shows.
fn number(order: &OrderSummary) -> String {
    format!("#{}", order.number.as_deref().unwrap_or(&order.order).trim_start_matches('#'))
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ListInput {
    search: String,
    channel: String,
    status: String,
    cursor: String,
}

impl ListInput {
    /// The address of the same list from a cursor on.
    fn page(&self, cursor: &str) -> String {
        let Self { search, channel, status, .. } = self;
        address(
            "orders",
            &[("search", search), ("channel", channel), ("status", status), ("cursor", cursor)],
        )
    }

    const fn is_filtered(&self) -> bool {
        !(self.search.is_empty() && self.channel.is_empty() && self.status.is_empty())
    }
}

#[derive(Template)]
#[template(path = "orders/list.html")]
struct OrdersPage {
    input: ListInput,
    shops: Vec<ChannelDetails>,
    orders: ListPage<OrderSummary>,
}

async fn list(visit: &Visit) -> Outcome {
    let input: ListInput = visit.input()?;
    let given = |text: &str| Some(text.trim().to_string()).filter(|text| !text.is_empty());
    let filters = OrderFilters {
        search: given(&input.search),
        channel: given(&input.channel),
        status: given(&input.status).or_else(|| given("all")),
        sort: Some(OrderSort::Newest.into()),
        ..OrderFilters::default()
    };
    let paging = Paging { limit: Some(PAGE_ORDERS), cursor: given(&input.cursor) };
    let orders = visit.fetch(calls::list_orders().query(&filters).query(&paging)).await?;
    let shops = super::channels::in_use(visit).await?;
    reply::page("Orders", &OrdersPage { input, shops, orders })
}

#[derive(Deserialize)]
struct OrderInput {
    channel: String,
    order: String,
}

#[derive(Template)]
#[template(path = "orders/order.html")]
struct OrderPage<'a> {
    way: &'a OrderWay,
    order: &'a OrderSummary,
    details: OrderDetails,
    steps: Vec<way::Step>,
    /// The SKUs of which units were shipped.
    returns: Vec<ReturnDetails>,
    visit: &'a Visit,
}

async fn order(visit: &Visit) -> Outcome {
    let OrderInput { channel, order } = visit.input()?;
    let way = visit.fetch(calls::get_order_way(&channel, &order)).await?;
    let order = &way.summary;
    let details = visit.fetch(calls::get_order(&channel, &order.order)).await?;
    let call = calls::list_returns(&channel, &order.order);
    let (steps, all) = (way::steps(&way), visit.fetch(call).await?.items);
    let returns = all.into_iter().filter(|details| details.shipped > 0).take(LINES_MAX).collect();
    let title = format!("Order {}", isolated(&number(order)));
    reply::page(title, &OrderPage { way: &way, order, details, steps, returns, visit })
}

#[derive(Deserialize)]
struct CloseInput {
    channel: String,
    order: String,
    outcome: OpenEnum<ClosingOutcome>,
}

async fn close(visit: &Visit) -> Outcome {
    let CloseInput { channel, order, outcome } = visit.input()?;
    let call = calls::close_order(&channel, &order, &OrderClosing { outcome });
    let closed = visit.fetch(call).await?;
    Ok(Done::new(format!("Order {} is closed.", isolated(&number(&closed)))).into())
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ReturnInput {
    sku: String,
    sellable: u32,
    damaged: u32,
}

async fn take_return(visit: &Visit) -> Outcome {
    let (OrderInput { channel, order }, ReturnInput { sku, sellable, damaged }) =
        (visit.input()?, visit.input()?);
    let call = calls::take_return(&channel, &order, &ReturnRequest { sku, sellable, damaged });
    visit.call(call).await?;
    Ok(Done::new(format!("Returned: {sellable} sellable, {damaged} damaged.")).into())
}

//! `stockraft order …`

use clap::{Args, Subcommand};

use super::ask::{fetch, fetch_all, fetch_at_most};
use super::output::{Rows, cell, headings, print_warning, show, table};
use super::{CommandError, NodeAddress, one_of};
use client::{ApiResponse, calls};
use runtime::terminal::print_error;
use schema::OpenEnum;
use schema::orders::{
    ClosingOutcome, CountedOrders, OrderClosing, OrderFilters, OrderSort, OrderSummary, OrderWay,
    ReturnRequest,
};
use schema::page::ListPage;

/// Most SKUs or orders that one cell or sentence names.
const NAMED_MAX: usize = 5;

#[derive(Subcommand)]
pub(super) enum OrderCommand {
    /// Lists orders, oldest first: the open ones, unless a number, a search or a status is given.
    #[command(after_help = "Example:\n  stockraft order list --sku MUG-01 --older-than 14d\n  \
                            stockraft order list --number 1042")]
    List(OrderFilterArgs),
    /// Shows an order's timeline: when it was received and recorded, and whether the other channels were updated.
    #[command(after_help = "Example:\n  stockraft order show shopify 1042")]
    Show {
        /// The channel.
        channel: String,
        /// The order's id, or the number that customers see.
        number: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Records a return from a shipped order. If the shop also restocks the units, they count once.
    #[command(
        after_help = "Example:\n  stockraft order return shopify 1042 MUG-01 --sellable 2 --damaged 1"
    )]
    Return {
        /// The channel.
        channel: String,
        /// The order's id, or the number that customers see.
        number: String,
        /// The SKU.
        sku: String,
        /// Units that go back on sale.
        #[arg(long, default_value_t = 0)]
        sellable: u32,
        /// Units that go to the location `damaged`.
        #[arg(long, default_value_t = 0)]
        damaged: u32,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Lists the units that checkouts hold, with or without an order.
    #[command(after_help = "Example:\n  stockraft order holds")]
    Holds {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Returns the units of a checkout to sale. If the buyer still pays, they may be oversold.
    #[command(after_help = "Example:\n  stockraft order release woo 1042")]
    Release {
        /// The channel.
        channel: String,
        /// The order's id from `order holds`.
        order: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Closes orders that their channel will never close, and records the outcome of their open units.
    #[command(after_help = "Example:\n  stockraft order close woo 1042 1043 --as shipped")]
    Close {
        /// The channel.
        channel: String,
        /// The channel's numbers of the orders.
        #[arg(required = true)]
        numbers: Vec<String>,
        /// The outcome. shipped: deduct the units from the stock on hand now. cancelled: put them back on sale. counted:
        /// they have left, and a count already deducted them. booked: a movement already released them.
        #[arg(long = "as", value_parser = one_of::<ClosingOutcome>())]
        outcome: OpenEnum<ClosingOutcome>,
        #[command(flatten)]
        target: NodeAddress,
    },
}

#[derive(Args)]
pub(super) struct OrderFilterArgs {
    /// Orders of this channel.
    #[arg(long)]
    channel: Option<String>,
    /// Orders with this number, and their copies on other channels.
    #[arg(long)]
    number: Option<String>,
    /// Orders with a line of this SKU, or of a bundle that contains it.
    #[arg(long)]
    sku: Option<String>,
    /// Orders with this number or this SKU, in any letter case.
    #[arg(long)]
    search: Option<String>,
    /// Sort all orders by their time before --limit takes the first ones.
    #[arg(long, value_parser = one_of::<OrderSort>())]
    sort: Option<OpenEnum<OrderSort>>,
    /// Orders with this status: open, unpaid, shipped, cancelled, written-off, closed, history, same-sale, or all.
    #[arg(long)]
    status: Option<String>,
    /// Orders whose delivery order in Odoo needs attention, with any status.
    #[arg(long)]
    waiting: bool,
    /// Orders that were shipped or cancelled only in Odoo, or cancelled only in their shop, with any status.
    #[arg(long)]
    one_sided: bool,
    /// Orders that were placed at least this long ago, such as 14d.
    #[arg(long)]
    older_than: Option<humantime::Duration>,
    /// Orders that were placed at most this long ago.
    #[arg(long)]
    newer_than: Option<humantime::Duration>,
    /// Maximum number of orders to show.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..))]
    limit: u64,
    #[command(flatten)]
    target: NodeAddress,
}

pub(super) async fn run(command: OrderCommand) -> Result<(), CommandError> {
    match command {
        OrderCommand::List(filters) => list(filters).await,
        OrderCommand::Show { channel, number, target } => {
            let call = calls::get_order_way(&channel, &number);
            show(&target, &fetch(&target, call).await?, |way| way_rows(way));
            Ok(())
        }
        OrderCommand::Return { channel, number, sku, sellable, damaged, target } => {
            let call =
                calls::take_return(&channel, &number, &ReturnRequest { sku, sellable, damaged });
            let all = fetch(&target, call).await?;
            show(&target, &all, |all| {
                table!(&all.items, [sku, shipped, restocked, sellable, damaged])
            });
            print_warning(all.items.iter().find_map(|item| item.warning.as_deref()));
            Ok(())
        }
        OrderCommand::Holds { target } => holds(&target).await,
        OrderCommand::Release { channel, order, target } => {
            let done = fetch(&target, calls::release_checkout_hold(&channel, &order)).await?;
            show(&target, &done, |_| vec![vec!["released".into()]]);
            Ok(())
        }
        OrderCommand::Close { channel, numbers, outcome, target } => {
            close(&target, &channel, &numbers, &OrderClosing { outcome }).await
        }
    }
}

async fn holds(target: &NodeAddress) -> Result<(), CommandError> {
    let all = fetch_all(target, calls::list_checkout_holds()).await?;
    show(target, &all, |all| {
        let mut rows = vec![headings(&["channel", "order", "sku", "quantity", "expires_at"])];
        for hold in &all.items {
            for line in &hold.lines {
                rows.push(vec![
                    cell(&hold.channel),
                    cell(&hold.order),
                    cell(&line.sku),
                    cell(&line.quantity),
                    cell(&hold.expires_at),
                ]);
            }
        }
        rows
    });
    Ok(())
}

async fn list(request: OrderFilterArgs) -> Result<(), CommandError> {
    let OrderFilterArgs {
        channel,
        number,
        sku,
        search,
        sort,
        status,
        waiting,
        one_sided,
        older_than,
        newer_than,
        limit,
        target,
    } = request;
    let filters = OrderFilters {
        channel,
        number,
        sku,
        search,
        sort,
        status: status.map(|status| status.replace('-', "_")),
        waiting,
        one_sided,
        older_than_s: older_than.map(|age| age.as_secs()),
        newer_than_s: newer_than.map(|age| age.as_secs()),
    };
    let mut page = fetch_at_most(&target, calls::list_orders().query(&filters), limit).await?;
    if filters.sort.is_none() {
        page.items.sort_by(|one, other| one.placed.cmp(&other.placed));
    }
    show(&target, &page, |page| orders(&page.items));
    if page.next.is_some() && filters.sort.is_some() {
        print_error(&format!("there may be more than these {limit}: see --limit"));
    } else if page.next.is_some() {
        print_error(&format!(
            "there may be more than these {limit}, and older ones: see --limit and --older-than"
        ));
    }
    Ok(())
}

/// Closes each order, also after one was refused.
async fn close(
    target: &NodeAddress,
    channel: &str,
    numbers: &[String],
    closing: &OrderClosing,
) -> Result<(), CommandError> {
    let (mut items, mut rejections) = (Vec::new(), Vec::new());
    for number in numbers {
        match fetch(target, calls::close_order(channel, number, closing)).await {
            Ok(order) => items.push(order),
            Err(CommandError::Operation(reason) | CommandError::Request { reason, .. }) => {
                rejections.push(format!("{}: {reason}", cell(number)));
            }
            Err(usage) => return Err(usage),
        }
    }
    if !items.is_empty() {
        show(target, &ListPage { items, next: None }, |page| orders(&page.items));
    }
    if rejections.is_empty() { Ok(()) } else { Err(CommandError::Operation(rejections.join("\n"))) }
}

fn orders(orders: &[ApiResponse<OrderSummary>]) -> Rows {
    let row = |summary: &ApiResponse<OrderSummary>| {
        let OrderSummary {
            channel,
            order,
            status,
            placed,
            open,
            skus,
            same_sale,
            note,
            number,
            ..
        } = &**summary;
        let same_sale: Vec<String> = same_sale.iter().map(ToString::to_string).collect();
        let (skus, same_sale) = (some_of(skus), some_of(&same_sale));
        vec![
            cell(channel),
            cell(order),
            cell(number),
            cell(status),
            cell(placed),
            cell(open),
            skus,
            same_sale,
            cell(&note.clone().or_else(|| waits(summary))),
        ]
    };
    let header = headings(&[
        "channel",
        "order",
        "number",
        "status",
        "placed",
        "open",
        "skus",
        "same_sale",
        "note",
    ]);
    std::iter::once(header).chain(orders.iter().map(row)).collect()
}

/// The note of an order that was sold ahead of stock.
fn waits(order: &OrderSummary) -> Option<String> {
    (order.waits_for_goods > 0).then(|| format!("waits for goods: {}", order.waits_for_goods))
}

fn way_rows(way: &OrderWay) -> Rows {
    let mut order = table!([&way.summary], [channel, order, number, status, placed, open, note]);
    order.extend(waits(&way.summary).map(|note| vec![note]));
    let mut events = table!(&way.events, [kind, received, time, units, delivery, reason]);
    if !way.complete {
        events.extend([
            vec![],
            vec!["its SKUs have moved so often since that movements may be left out".into()],
        ]);
    }
    let channels = table!(&way.channels, [channel, status, shown_by, why, moved_again]);
    [order, events, channels].join(&Vec::new())
}

/// The first names of a list as one cell.
fn some_of(names: &[String]) -> String {
    let first: Vec<String> = names.iter().take(NAMED_MAX).map(cell).collect();
    match names.len().saturating_sub(NAMED_MAX) {
        _ if names.is_empty() => "-".into(),
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

/// Says which open orders a count of a SKU took into account.
pub(super) fn counted(sku: &str, counted: &CountedOrders) -> String {
    let each = counted.orders.iter().map(|order| {
        let day = order.placed.split('T').next().unwrap_or_default();
        format!("{} {} ({} since {day})", order.channel, order.order, order.units)
    });
    let orders = some_of(&each.collect::<Vec<_>>());
    let orders = if counted.orders.is_empty() { String::new() } else { format!(": {orders}") };
    format!(
        "{}: {} sold units count as not shipped, and are not on sale{orders}",
        cell(&sku),
        counted.committed
    )
}

/// What to do about the orders that [`counted`] names.
pub(super) const COUNTED_ADVICE: &str =
    "If such an order had left before the count: stockraft order close CHANNEL NUMBER --as counted";

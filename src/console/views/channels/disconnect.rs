//! Disconnecting a shop: the choices for its quantities and its open orders.

use askama::Template;

use super::{Named, named};
use crate::filters::{self, address, counted};
use crate::reply::{self, Done, Outcome};
use crate::visit::Visit;
use client::calls;
use schema::channels::ChannelDetails;
use schema::manage::{ChannelRemoval, RemovalProgress};
use schema::orders::OrderSummary;
use schema::page::{ListPage, Paging};

const ORDERS_MAX: usize = 20;

#[derive(Template)]
#[template(path = "channels/disconnect.html")]
struct DisconnectPage<'a> {
    visit: &'a Visit,
    shop: &'a ChannelDetails,
    orders: ListPage<OrderSummary>,
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let shop = named(visit).await?;
    let call = calls::list_orders()
        .query(&[("channel", shop.name.as_str()), ("sort", "oldest")])
        .query(&Paging { limit: Some(ORDERS_MAX), cursor: None });
    let orders = visit.fetch(call).await?;
    reply::page("Disconnect", &DisconnectPage { visit, shop: &shop, orders })
}

pub(super) async fn disconnect(visit: &Visit) -> Outcome {
    let (Named { channel }, removal) = (visit.input()?, visit.input::<ChannelRemoval>()?);
    let call = calls::delete_channel(&channel).query(&removal);
    let RemovalProgress { orders_left, .. } = visit.fetch(call).await?;
    let effect = if removal.abandon {
        ", and keeps its quantities"
    } else {
        " once all its listings show 0"
    };
    let left = orders_left.filter(|left| *left > 0);
    let left = left.map(|left| format!(" {} could not be closed.", counted(left, "order")));
    let done = Done::new(format!("{channel} is disconnected{effect}.{}", left.unwrap_or_default()));
    Ok(done.then(address("channels", &[])).into())
}

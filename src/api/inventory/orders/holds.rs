//! `/v1/checkout-holds`: the units that checkouts hold, with or without an order.

use axum::extract::State;
use axum::http::HeaderMap;
use state::command::ApiRequest;
use state::command::reply::RequestOutcome;
use state::order::OrderId;
use state::sync::held::ChannelHold;

use context::http::extract::{Json, Path, Query};
use context::http::view;
use context::{AdminApi, Problem};
use runtime::clock::rfc3339;
use schema::checkout::{CheckoutHold, CheckoutHoldLine};
use schema::cluster::Confirmation;
use schema::page::{ListPage, Paging};

fn details(order: &OrderId, hold: &ChannelHold) -> CheckoutHold {
    let lines = hold.units.iter().map(|(listing, units)| CheckoutHoldLine {
        sku: listing.sku.as_str().into(),
        quantity: *units,
    });
    CheckoutHold {
        channel: order.channel.as_str().into(),
        order: order.id.as_str().into(),
        lines: lines.collect(),
        expires_at: rfc3339(hold.until),
    }
}

/// The holds of all checkouts, by channel and order.
#[utoipa::path(get, path = "/v1/checkout-holds", operation_id = "list_checkout_holds", tag = "channels",
    params(Paging), responses((status = 200, body = ListPage<CheckoutHold>)))]
pub(super) async fn list(
    State(admin): State<AdminApi>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<CheckoutHold>>, Problem> {
    let cursor =
        paging.cursor.as_deref().map(|text| text.split_once(':').ok_or_else(view::no_cursor));
    let after = cursor.transpose()?.map(|(channel, order)| OrderId::new(channel, order));
    let limit = paging.limit();
    let page = admin.read_state(move |frozen, _| {
        let data = &frozen.data;
        let orders = data.held.iter().map(|(order, _)| order);
        let orders = orders.filter(|order| data.checkout_hold(order).is_some());
        let (first, has_more) = view::first(orders, after.as_ref(), limit);
        let items: Vec<_> = first
            .into_iter()
            .filter_map(|order| Some(details(order, data.checkout_hold(order)?)))
            .collect();
        let last = if has_more { items.last() } else { None };
        let next = last.map(|hold| format!("{}:{}", hold.channel, hold.order));
        Ok(ListPage { items, next })
    });
    page.await.map(Json)
}

/// Returns the units of a checkout to sale. The shop is not informed, so a buyer who still pays may cause an oversell.
#[utoipa::path(delete, path = "/v1/checkout-holds/{channel}/{order}", operation_id = "release_checkout_hold",
    tag = "channels", params(("channel" = String, Path), ("order" = String, Path)),
    responses((status = 200, body = Confirmation), (status = 422, body = Problem)))]
pub(super) async fn release(
    State(admin): State<AdminApi>,
    Path((channel, order)): Path<(String, String)>,
    headers: HeaderMap,
) -> Result<Json<Confirmation>, Problem> {
    let content = format!("release checkout {channel}\0{order}");
    let request = ApiRequest::ReleaseCheckout(OrderId::new(channel.as_str(), order.as_str()));
    match admin.submit(&headers, content.as_bytes(), request).await?.1 {
        RequestOutcome::Changed(Err(reason)) => Err(Problem::missing(reason)),
        _ => Ok(view::DONE),
    }
}

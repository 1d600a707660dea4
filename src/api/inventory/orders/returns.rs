//! `/v1/orders/…/returns`: goods that a person takes back from an order.

use axum::extract::State;
use axum::http::HeaderMap;
use state::Data;
use state::command::ApiRequest;
use state::command::reply::RequestOutcome;
use state::order::Order;
use state::stock::returns::{ReturnTotals, ReturnedGoods};

use super::timeline::named_order;
use crate::stock::location_kinds::{master, master_warning};
use context::http::extract::{Json, Path};
use context::{AdminApi, Problem};
use schema::orders::{ReturnDetails, ReturnRequest};
use schema::page::ListPage;

/// The ERP that is the master of the stock from which an order took a SKU.
fn master_of_goods(data: &Data, order: &Order, sku: &str) -> Option<String> {
    let is_same = |own: &String| data.sku_named(own) == sku;
    let lines = order.lines.iter().filter(|(_, line)| line.sku.as_ref().is_some_and(is_same));
    for (id, line) in lines {
        for (location, _) in order.places.get(id).cloned().unwrap_or_default().by_location(line) {
            if let Some(erp) = master(data, sku, &location) {
                return Some(erp);
            }
        }
    }
    None
}

/// The shipped and the returned units of each SKU of an order.
#[utoipa::path(get, path = "/v1/orders/{channel}/{order}/returns", operation_id = "list_returns", tag = "deliveries",
    params(("channel" = String, Path), ("order" = String, Path)), responses((status = 200, body = ListPage<ReturnDetails>)))]
pub(super) async fn list(
    State(admin): State<AdminApi>,
    Path((channel, order)): Path<(String, String)>,
) -> Result<Json<ListPage<ReturnDetails>>, Problem> {
    let (order_id, order) = named_order(&admin, &channel, &order)?;
    let replica = admin.read();
    let data = replica.state().data();
    let items = data.return_totals(&order_id, &order).into_iter().map(|(sku, totals)| {
        let ReturnTotals { shipped, restocked, sellable, damaged } = totals;
        ReturnDetails {
            name: data.description(&sku).name,
            master: master_of_goods(data, &order, &sku),
            warning: None,
            document: order.delivery.as_ref().map(|delivery| delivery.name.clone()),
            sku,
            shipped,
            restocked,
            sellable,
            damaged,
        }
    });
    Ok(Json(ListPage { items: items.collect(), next: None }))
}

/// Takes goods back from an order. If its channel restocks them too, earlier or later, they count once.
#[utoipa::path(post, path = "/v1/orders/{channel}/{order}/returns", operation_id = "take_return", tag = "deliveries",
    request_body = ReturnRequest,
    params(("channel" = String, Path), ("order" = String, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = ListPage<ReturnDetails>), (status = 422, description = "More than was shipped", body = Problem)))]
pub(super) async fn take(
    State(admin): State<AdminApi>,
    Path((channel, order)): Path<(String, String)>,
    headers: HeaderMap,
    Json(request): Json<ReturnRequest>,
) -> Result<Json<ListPage<ReturnDetails>>, Problem> {
    admin.barrier().await?;
    let (order_id, _) = named_order(&admin, &channel, &order)?;
    crate::stock::skus::check(&request.sku, [])
        .map_err(|reason| Problem::unprocessable("too_long", reason))?;
    let content = serde_json::to_vec(&(&channel, &order, &request)).unwrap_or_default();
    let sku = admin.sku(&request.sku);
    let goods = ReturnedGoods {
        sku: sku.clone(),
        sellable: request.sellable.into(),
        damaged: request.damaged.into(),
    };
    let (_, outcome) =
        admin.submit(&headers, &content, ApiRequest::Return(order_id, goods)).await?;
    if let RequestOutcome::Changed(Err(reason)) = outcome {
        return Err(Problem::unprocessable("rejected", reason));
    }
    let Json(mut page) = list(State(admin), Path((channel, order))).await?;
    for taken in page.items.iter_mut().filter(|item| item.sku == sku) {
        taken.warning = taken.master.as_deref().map(master_warning);
    }
    Ok(Json(page))
}

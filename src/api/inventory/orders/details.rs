//! An order as the ledger knows it.

use std::collections::BTreeMap;

use axum::extract::State;
use state::allocation::sums::is_sum;
use state::order::{OrderId, Removal};

use context::http::extract::{Json, Path};
use context::{AdminApi, Problem};
use runtime::clock::rfc3339;
use schema::orders::{OrderDetails, OrderLineDetails};

/// An order as the ledger knows it, line by line.
#[utoipa::path(get, path = "/v1/orders/{channel}/{order}", operation_id = "get_order",
    tag = "deliveries",     params(("channel" = String, Path), ("order" = String, Path)),
    responses((status = 200, body = OrderDetails), (status = 404, body = Problem)))]
pub(crate) async fn order(
    State(admin): State<AdminApi>,
    Path((channel, order)): Path<(String, String)>,
) -> Result<Json<OrderDetails>, Problem> {
    let replica = admin.read();
    let order_id = OrderId::new(channel.as_str(), order.as_str());
    let stored_order = replica.state().data().orders.get(&order_id).ok_or_else(|| {
        Problem::missing(format!("nothing was heard of an order {order:?} of {channel:?}"))
    })?;
    let (stored_order, data) = (stored_order.get(), replica.state().data());
    let lines = stored_order.lines.iter().map(|(id, line)| {
        let implied = line.decided(stored_order.complete_version);
        let not_restocked = line.removals.values().filter(|(kind, _)| *kind == Removal::NoRestock);
        let sku =
            line.sku.as_deref().map(|sku| data.names.renames.since(sku, stored_order.renamed));
        let units =
            stored_order.places.get(id).cloned().unwrap_or_default().by_location(line).into_iter();
        let locations: BTreeMap<_, _> = units
            .map(|(at, line_units)| (at, line_units.sold()))
            .filter(|(_, units)| *units > 0)
            .collect();
        let location = if is_sum(&line.location) {
            let max = locations.iter().max_by_key(|(_, units)| **units).map(|(at, _)| at);
            let first = || data.channels.get(&channel)?.sources_of_site(&line.location).first();
            max.or_else(first).cloned().unwrap_or_default()
        } else {
            line.location.clone()
        };
        let listed_name = || {
            replica.state().entry_named(&channel, line.listing.as_deref()?)?.item.description.name
        };
        let name = sku.map_or_else(listed_name, |sku| data.description(sku).name);
        let line = OrderLineDetails {
            sku: sku.map(Into::into),
            name,
            location,
            locations,
            listing: line.listing.clone(),
            ordered: implied.sold,
            cancelled: implied.cancelled,
            fulfilled: implied.fulfilled,
            returned: implied.returned,
            not_restocked: not_restocked.map(|(_, quantity)| quantity).sum(),
            written_off: line.written_off(stored_order.complete_version),
            committed: line.moved.net().0,
        };
        (id.clone(), line)
    });
    let touched = rfc3339(stored_order.touched);
    Ok(Json(OrderDetails { lines: lines.collect(), touched, channel, id: order }))
}

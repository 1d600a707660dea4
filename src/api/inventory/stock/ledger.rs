//! `GET /v1/movements`: the whole ledger, for programs that follow it.

use axum::extract::State;

use crate::orders::timeline;
use context::http::extract::{Json, Query};
use context::http::view;
use context::{AdminApi, Problem};
use node::replica::Frozen;
use node::replica::history::History;
use schema::movements::{LedgerPage, LedgerQuery};
use schema::page::page_size;

/// The movements of all SKUs, oldest first. Each has the `sku` of its time.
///
/// To catch up later, send the `index` of the last page as `after`. Every node gives the same pages.
#[utoipa::path(get, path = "/v1/movements", operation_id = "list_all_movements",
    tag = "stock", params(LedgerQuery),
    responses((status = 200, body = LedgerPage), (status = 503, body = Problem)))]
pub(crate) async fn list(
    State(admin): State<AdminApi>,
    Query(query): Query<LedgerQuery>,
) -> Result<Json<LedgerPage>, Problem> {
    // A cursor has a log index, and the number of its movements that were already shown.
    let start: (u64, usize) = match &query.cursor {
        Some(cursor) => view::parse_position(cursor)?,
        None => (query.after.unwrap_or(0).saturating_add(1), 0),
    };
    let limit = page_size(query.limit);
    // The previous page may have come from a node that is ahead of this one.
    admin.barrier().await?;
    let read = move |frozen: &Frozen, history: &History| {
        let (mut items, mut position) = (Vec::new(), (0_u64, 0_usize));
        for line in history.between(start.0, frozen.index) {
            let (index, movement, hash) =
                line.map_err(|error| Problem::internal(error.to_string()))?;
            position = (index, if index == position.0 { position.1 + 1 } else { 0 });
            if items.len() == limit {
                let next = Some(format!("{index}.{}", position.1));
                return Ok(LedgerPage { items, next, index: index.saturating_sub(1) });
            }
            if position >= start {
                items.push(timeline::with_order(
                    &frozen.data,
                    view::movement(index, movement, &hash),
                ));
            }
        }
        Ok(LedgerPage { items, next: None, index: frozen.index })
    };
    admin.read_state(read).await.map(Json)
}

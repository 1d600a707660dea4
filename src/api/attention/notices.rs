//! `/v1/notices`: events that an operator wants to know.

use axum::extract::State;

use context::http::extract::{Json, Query};
use context::http::view;
use context::{AdminApi, Problem};
use inventory::stock::shortfalls::is_premature;
use node::queue::notice::OperatorNotice;
use schema::page::{ListPage, Paging};

/// Notices of the last seven days, in the order of the log.
///
/// Use the id of the last notice that you read as `cursor` to get those after it.
#[utoipa::path(get, path = "/v1/notices", operation_id = "list_notices",
    tag = "stock", params(Paging),
    responses((status = 200, body = ListPage<OperatorNotice>)))]
pub(crate) async fn list(
    State(admin): State<AdminApi>,
    Query(paging): Query<Paging>,
) -> Result<Json<ListPage<OperatorNotice>>, Problem> {
    let after: Option<(u64, u32)> =
        paging.cursor.as_deref().map(view::parse_position).transpose()?;
    let live = admin.clone();
    let page = admin.read_state(move |frozen, _| {
        let notices = frozen.data.notices.entries();
        let shown = notices.iter().filter(|(_, notice)| !is_premature(&live, notice));
        let positions = shown.map(|(position, _)| position);
        let (positions, more) = view::first(positions, after.as_ref(), paging.limit());
        let id = |(index, n): &(u64, u32)| format!("{index}.{n}");
        let next = if more { positions.last().map(|position| id(position)) } else { None };
        let items = positions.iter().filter_map(|position| {
            Some(OperatorNotice::new(id(position), notices.get(*position)?))
        });
        Ok(ListPage { items: items.collect(), next })
    });
    page.await.map(Json)
}

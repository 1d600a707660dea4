//! `/cluster/confirm-clock`: a person says that a jump of the machine's clock is right.

use std::sync::Arc;

use axum::extract::State;

use context::http::extract::Json;
use context::http::view::DONE;
use context::{AdminApi, Problem};
use schema::cluster::Confirmation;

/// Has this node follow its machine's clock after a jump or a long downtime.
///
/// Members whose clocks agree with it follow by themselves. Check `machine_time` in `/cluster/status` first: cluster time
/// cannot go back.
#[utoipa::path(post, path = "/cluster/confirm-clock", operation_id = "confirm_clock", tag = "cluster",
    responses((status = 200, body = Confirmation)))]
pub(crate) async fn confirm(State(admin): State<AdminApi>) -> Result<Json<Confirmation>, Problem> {
    let watch = Arc::clone(&admin.clock_watch);
    runtime::task::blocking(move || watch.confirm()).await?;
    Ok(DONE)
}

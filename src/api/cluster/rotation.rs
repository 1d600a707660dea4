//! `/cluster/rotation`: replaces the keys that removed nodes still hold.

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use state::Command;
use state::machine::trust::TrustEvent;

use context::http::extract::{Json, RequestBody};
use context::keys::rotation_status;
use context::{AdminApi, Problem};
use node::rotation::exposed_to;
use schema::rotation::{RotationRequest, RotationStatus};

fn current(admin: &AdminApi) -> Json<RotationStatus> {
    Json(rotation_status(&admin.config, &admin.raft.status(), admin.read().state().data()))
}

/// The progress of a key rotation, and the removed nodes that make one necessary.
#[utoipa::path(get, path = "/cluster/rotation", operation_id = "rotation_status", tag = "cluster",
    responses((status = 200, body = RotationStatus)))]
pub(crate) async fn status(State(admin): State<AdminApi>) -> Json<RotationStatus> {
    current(&admin)
}

/// Withdraws all invitations, and begins to replace the CA and the cluster key.
///
/// The members finish it by themselves, once all of them run. An unfinished rotation with the same settings continues.
#[utoipa::path(post, path = "/cluster/rotation", operation_id = "rotate_keys", tag = "cluster",
    params(("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body(content = Option<RotationRequest>, description = "May be empty"),
    responses((status = 202, body = RotationStatus), (status = 503, body = Problem)))]
pub(crate) async fn rotate(
    State(admin): State<AdminApi>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<(StatusCode, Json<RotationStatus>), Problem> {
    let RotationRequest { keep_ca } = body.json_or_default()?;
    let replaces_ca =
        !keep_ca && admin.config.peer_tls.as_ref().is_some_and(|tls| tls.ca_key.is_some());
    let begin = async {
        admin.barrier().await?;
        let trust = admin.read().state().data().trust.clone();
        if trust.rotation.as_ref().is_some_and(|running| running.replaces_ca == replaces_ca) {
            return Ok(());
        }
        let shuts_out = exposed_to(&trust, &admin.raft.status());
        admin.change(&Command::Trust(TrustEvent::Rotate { replaces_ca, shuts_out })).await
    };
    admin.done_once(&headers, &[b"rotate", &body.0], begin).await?;
    Ok((StatusCode::ACCEPTED, current(&admin)))
}

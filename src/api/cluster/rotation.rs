//! `/cluster/rotation`: replaces the keys that removed nodes still hold.

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use cluster::NodeStatus;
use state::machine::trust::{Rotation, RotationStep, TrustEvent};
use state::{Command, Data};

use crate::http::extract::{Json, RequestBody};
use crate::{AdminApi, Problem};
use config::Config;
use node::credentials::all_sealed;
use node::rotation::exposed_to;
use runtime::clock::rfc3339;
use schema::rotation::{
    AwaitedMember, RotationProgress, RotationRequest, RotationStage, RotationStatus,
};

/// Returns true if a member's disk has a key that protects something.
pub(super) fn has_keys(config: &Config, data: &Data) -> bool {
    config.peer_tls.is_some() || all_sealed(data).next().is_some()
}

fn progress(rotation: &Rotation, status: &NodeStatus) -> RotationProgress {
    let step = match rotation.step {
        RotationStep::Distribute => RotationStage::Distribute,
        RotationStep::Reissue => RotationStage::Reissue,
        RotationStep::Retire => RotationStage::Retire,
        RotationStep::AddKey => RotationStage::AddKey,
        RotationStep::Reseal => RotationStage::Reseal,
    };
    let awaited = status.members.iter().filter_map(|peer| {
        let failure = match rotation.outcomes.get(&peer.member.id) {
            Some(Ok(())) => return None,
            _ if !peer.reachable => Some("it does not answer".into()),
            Some(Err(reason)) => Some(reason.clone()),
            None => None,
        };
        Some(AwaitedMember { id: peer.member.id, failure })
    });
    RotationProgress {
        began_at: rfc3339(rotation.began),
        replaces_ca: rotation.replaces_ca,
        step: step.into(),
        waits_for: awaited.collect(),
    }
}

pub(crate) fn view(config: &Config, status: &NodeStatus, data: &Data) -> RotationStatus {
    let trust = &data.trust;
    RotationStatus {
        running: trust.rotation.as_ref().map(|rotation| progress(rotation, status)),
        finished_at: trust.rotated.map(rfc3339),
        exposed_to: if has_keys(config, data) {
            exposed_to(trust, status).into_iter().collect()
        } else {
            Vec::new()
        },
        needs_export: trust.awaits_export && all_sealed(data).next().is_some(),
    }
}

fn current(admin: &AdminApi) -> Json<RotationStatus> {
    Json(view(&admin.config, &admin.raft.status(), admin.read().state().data()))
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

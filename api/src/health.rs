//! Probes and metrics.

use std::sync::atomic::Ordering::Relaxed;

use axum::Json;
use axum::extract::{RawQuery, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use cluster::Role;
use serde::Serialize;
use utoipa::ToSchema;

use super::{AdminApi, Problem};

/// The state of the process.
#[derive(Serialize, ToSchema)]
pub(super) struct ProcessHealth {
    ok: bool,
}

/// The readiness of this node, with the reasons if it is not ready.
#[derive(Serialize, ToSchema)]
pub(super) struct Readiness {
    ready: bool,
    reasons: Vec<String>,
}

/// Answers while the process runs.
#[utoipa::path(get, path = "/healthz", operation_id = "healthz",
    tag = "probes", security(()),
    responses((status = 200, body = ProcessHealth)))]
pub(super) async fn healthz() -> Json<ProcessHealth> {
    Json(ProcessHealth { ok: true })
}

/// Says whether this node is ready to work.
///
/// It is ready if it is a member, can make webhooks durable, and its replica is not far behind. With `?leader` it must
/// also reach the leader and a majority of the voters.
#[utoipa::path(get, path = "/readyz", operation_id = "readyz",
    tag = "probes", security(()),
    params(("leader" = Option<bool>, Query,
        description = "Asks for a leader and a majority in reach, too; needs no value")),
    responses((status = 200, body = Readiness), (status = 503, body = Readiness)))]
pub(super) async fn readyz(State(admin): State<AdminApi>, RawQuery(query): RawQuery) -> Response {
    let names = query.iter().flat_map(|query| query.split('&'));
    let asks = names.filter_map(|pair| pair.split('=').next()).any(|name| name == "leader");
    let reasons = not_ready(&admin, asks);
    let ready = reasons.is_empty();
    let code = if ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (code, Json(Readiness { ready, reasons })).into_response()
}

/// The reasons why this node is not ready.
pub(super) fn not_ready(admin: &AdminApi, needs_leader: bool) -> Vec<String> {
    let mut reasons = Vec::new();
    if let Err(busy) = admin.inbox.ready() {
        reasons.push(busy.to_string());
    }
    let status = admin.raft.status();
    if status.role == Role::Uninitialised || !admin.read().state().data().seeded {
        reasons.push("this node is not part of a cluster yet".into());
    }
    if status.removed {
        reasons.push("this node was removed from the cluster".into());
    }
    let behind = status.committed.unwrap_or(0).saturating_sub(status.applied.unwrap_or(0));
    if behind > admin.config.ready.max_lag {
        reasons.push(format!("the replica is {behind} log entries behind"));
    }
    if needs_leader && !status.has_majority() {
        let (reached, voters) = status.voters_reached();
        reasons.push(format!("no majority: {reached} of {voters} voters can be reached"));
    }
    if needs_leader && !status.reaches_leader() {
        reasons.push(match status.leader {
            Some(leader) => format!("the leader, node {leader}, does not answer"),
            None => "no leader is known".into(),
        });
    }
    if admin.is_stopping.load(Relaxed) {
        reasons.push("this node is about to stop".into());
    }
    reasons
}

/// Metrics in Prometheus' text format.
#[utoipa::path(get, path = "/metrics", operation_id = "metrics",
    tag = "probes",     responses((status = 200, body = String, content_type = "application/openmetrics-text")))]
pub(super) async fn metrics(State(admin): State<AdminApi>) -> Result<Response, Problem> {
    admin.measures.held.count(admin.read().state());
    admin.measures.process.look(&admin.config.node.data_dir);
    let text = admin.measures.render().map_err(|error| Problem::internal(error.to_string()))?;
    let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    Ok(([(header::CONTENT_TYPE, kind)], text).into_response())
}

//! Probes and metrics.

use std::time::Duration;

use axum::Json;
use axum::extract::{RawQuery, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use utoipa::ToSchema;

use context::readiness::{not_ready, obstacles};
use context::{AdminApi, Problem};
use node::metrics::{ConditionCounts, ConditionLabels, Scrape};
use schema::attention::AttentionList;

/// How long a scrape waits for the list of things that wait for a person.
const LIST_TIMEOUT: Duration = Duration::from_secs(2);

/// The state of the process.
#[derive(Serialize, ToSchema)]
pub(crate) struct ProcessHealth {
    ok: bool,
}

/// The readiness of this node, with the reasons if it is not ready.
#[derive(Serialize, ToSchema)]
pub(crate) struct Readiness {
    ready: bool,
    reasons: Vec<String>,
}

/// Responds while the process runs.
#[utoipa::path(get, path = "/healthz", operation_id = "healthz",
    tag = "probes", security(()),
    responses((status = 200, body = ProcessHealth)))]
pub(crate) async fn healthz() -> Json<ProcessHealth> {
    Json(ProcessHealth { ok: true })
}

/// Says whether this node is ready to work.
///
/// It is ready if it is a member, can make webhooks durable, and its replica is not far behind the leader's. With
/// `?leader`, and under `ack = "quorum"`, it must also reach the leader and a majority of the voters.
#[utoipa::path(get, path = "/readyz", operation_id = "readyz",
    tag = "probes", security(()),
    params(("leader" = Option<bool>, Query,
        description = "Asks for a leader and a majority in reach, too; needs no value")),
    responses((status = 200, body = Readiness), (status = 503, body = Readiness)))]
pub(crate) async fn readyz(State(admin): State<AdminApi>, RawQuery(query): RawQuery) -> Response {
    let names = query.iter().flat_map(|query| query.split('&'));
    let asks = names.filter_map(|pair| pair.split('=').next()).any(|name| name == "leader");
    let reasons = not_ready(&admin, asks);
    let ready = reasons.is_empty();
    let code = if ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (code, Json(Readiness { ready, reasons })).into_response()
}

fn condition_counts(list: &AttentionList) -> ConditionCounts {
    let codes = list.counts.iter().flat_map(|count| {
        [(false, count.total), (true, count.hidden)].map(|(hidden, number)| {
            let (code, severity) = (count.code.to_string(), count.severity.to_string());
            (ConditionLabels { code, severity, hidden }, number)
        })
    });
    let kinds = list.groups.iter().map(|group| (group.kind.to_string(), list.conditions_in(group)));
    ConditionCounts { kinds: kinds.collect(), codes: codes.collect() }
}

/// Metrics in Prometheus' text format, or as `OpenMetrics` if `Accept` names that.
#[utoipa::path(get, path = "/metrics", operation_id = "metrics", tag = "probes",
    responses((status = 200, content((String = "text/plain"), (String = "application/openmetrics-text")))))]
pub(crate) async fn metrics(
    State(admin): State<AdminApi>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    admin.metrics.process.refresh(&admin.config.node.data_dir);
    // A scrape that waited behind long exports would make a busy node look dead.
    let listed = tokio::time::timeout(
        LIST_TIMEOUT,
        attention::shared(&admin, attention::ITEMS_DEFAULT, true),
    )
    .await;
    let audits = attention::audits::overview::views(&admin, admin.read().state());
    let scrape = Scrape {
        audits: audits.iter().filter_map(attention::audits::overview::AuditView::counts).collect(),
        status: admin.raft.status(),
        tls: &admin.tls,
        is_ready: obstacles(&admin, false).is_empty(),
        inbox: admin.inbox.limit(),
        attention: listed.ok().and_then(Result::ok).as_ref().map(condition_counts),
    };
    let text = admin.metrics.render(&scrape, |count| count(admin.read().state()));
    let text = text.map_err(|error| Problem::internal(error.to_string()))?;
    let accepted = headers.get(header::ACCEPT).and_then(|accepted| accepted.to_str().ok());
    let (kind, text) =
        if accepted.is_some_and(|accepted| accepted.contains("application/openmetrics-text")) {
            ("application/openmetrics-text; version=1.0.0; charset=utf-8", text)
        } else {
            ("text/plain; version=0.0.4; charset=utf-8", as_plain_text(&text))
        };
    Ok(([(header::CONTENT_TYPE, kind)], text).into_response())
}

/// Converts `OpenMetrics` to Prometheus' older format, whose comments have the whole name of a metric, and which has no
/// type `info`. The samples are the same.
fn as_plain_text(open: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    for line in open.lines() {
        let typed = line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' '));
        let (name, suffix, kind) = match typed {
            Some((name, "counter")) => (name, "_total", "counter"),
            Some((name, "info")) => (name, "_info", "gauge"),
            _ => {
                lines.push(line.into());
                continue;
            }
        };
        if let Some(help) = lines.last_mut() {
            *help = help.replacen(name, &format!("{name}{suffix}"), 1);
        }
        lines.push(format!("# TYPE {name}{suffix} {kind}"));
    }
    lines.join("\n") + "\n"
}

//! Probes and metrics.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use axum::Json;
use axum::extract::{RawQuery, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use cluster::Role;
use serde::Serialize;
use utoipa::ToSchema;

use super::members::release_obstacle;
use crate::{AdminApi, Problem, attention};
use config::Ack;
use node::metrics::{ConditionCounts, ConditionLabels, Scrape};
use schema::attention::AttentionList;

/// How long a scrape waits for the list of things that wait for a person.
const LIST_TIMEOUT: Duration = Duration::from_secs(2);

/// The time after which a sync counts as hanging. `deploy/monitoring/alerts.yml` has the same.
const SYNC_HANGS: Duration = Duration::from_secs(30);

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

/// A reason why this node is not ready.
pub(crate) struct Obstacle {
    pub(crate) reason: String,
    pub(crate) cause: ObstacleCause,
}

/// The part of a node that keeps it from being ready.
pub(crate) enum ObstacleCause {
    Inbox,
    /// It is no member, reaches no majority or no leader, or awaits the commit index of a new leader.
    Cluster,
    Behind,
    Certificate,
    Disk,
    Stopping,
}

impl AdminApi {
    /// The reasons why this node cannot take webhooks and writes now.
    #[must_use]
    pub fn unready_reasons(&self) -> Vec<String> {
        not_ready(self, true)
    }
}

/// The reasons why this node is not ready, in words.
pub(crate) fn not_ready(admin: &AdminApi, needs_leader: bool) -> Vec<String> {
    obstacles(admin, needs_leader).into_iter().map(|obstacle| obstacle.reason).collect()
}

/// The reasons why this node is not ready.
pub(crate) fn obstacles(admin: &AdminApi, needs_leader: bool) -> Vec<Obstacle> {
    let mut all = Vec::new();
    let mut add = |cause, reason: String| all.push(Obstacle { reason, cause });
    if let Err(busy) = admin.inbox.ready() {
        add(ObstacleCause::Inbox, busy.to_string());
    }
    let status = admin.raft.status();
    if status.role == Role::Uninitialised || !admin.read().outline().seeded {
        add(ObstacleCause::Cluster, "this node is not part of a cluster yet".into());
    }
    if status.removed {
        add(ObstacleCause::Cluster, "this node was removed from the cluster".into());
    }
    if status.behind() > admin.config.ready.max_lag {
        add(
            ObstacleCause::Behind,
            format!("the replica is {} log entries behind", status.behind()),
        );
    }
    // Under "quorum" a webhook is answered only once it is committed.
    if needs_leader || admin.config.ingest.ack == Ack::Quorum {
        if !status.has_majority() {
            let (reached, voters) = status.voters_reached();
            add(
                ObstacleCause::Cluster,
                format!("no majority: {reached} of {voters} voters can be reached"),
            );
        }
        match status.leader {
            None => add(ObstacleCause::Cluster, "no leader is known".into()),
            Some(leader) if !status.reaches_leader() => {
                add(ObstacleCause::Cluster, format!("the leader, node {leader}, does not answer"));
            }
            Some(leader) if status.leader_committed.is_none() => {
                add(
                    ObstacleCause::Cluster,
                    format!("node {leader} has not said yet how far the log is committed"),
                );
            }
            Some(_) => {}
        }
        if admin.read().awaits_switch() {
            add(ObstacleCause::Cluster, node::identity::IS_REPLAYING.into());
        }
        if let Some(reason) = release_obstacle(&status) {
            add(ObstacleCause::Cluster, reason);
        }
    }
    if let Some(status) = admin.tls.public_status().filter(|status| status.is_refused) {
        add(ObstacleCause::Certificate, status.error.unwrap_or_default());
    }
    let unfinished = admin.metrics.fitness.unfinished_sync();
    if unfinished >= SYNC_HANGS {
        add(
            ObstacleCause::Disk,
            format!("its disk has not finished a sync for {} s", unfinished.as_secs()),
        );
    }
    if admin.is_stopping.load(Relaxed) {
        add(ObstacleCause::Stopping, "this node is about to stop".into());
    }
    all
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
    let audits = crate::audits::overview::views(&admin, admin.read().state());
    let scrape = Scrape {
        audits: audits.iter().filter_map(crate::audits::overview::AuditView::counts).collect(),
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

//! `/cluster/health`: one verdict, made of this node's readiness, its certificates, and the things that wait for a person.

use axum::extract::State;
use cluster::durable::free_bytes;
use state::limits::MINUTE_MS;
use state::queue::backlog::GroupBacklog;

use super::health;
use crate::http::extract::Json;
use crate::{AdminApi, Problem, attention};
use base::clock::now_ms;
use model::attention::{AttentionGroup, AttentionKind};
use model::cluster::{HealthFinding, MemberSpec, NodeHealth};

/// Items of each kind that are named.
const ITEMS_MAX: usize = 3;
/// The free disk, the time of a sync, and the age of an unfinished message that give a warning. `deploy/monitoring/alerts.yml` has
/// the same.
const SYNC_SLOW_MS: u128 = 250;
const DISK_LOW_BYTES: u64 = 1 << 30;
const STUCK_MS: u64 = 15 * MINUTE_MS;

/// The health of this node, and of the cluster as it sees it, with a cure for each finding.
///
/// The status is 200 whatever the verdict is. `stockraft doctor` asks each member.
#[utoipa::path(get, path = "/cluster/health", operation_id = "cluster_health", tag = "cluster",
    responses((status = 200, body = NodeHealth)))]
pub(crate) async fn health(State(admin): State<AdminApi>) -> Result<Json<NodeHealth>, Problem> {
    let mut findings = of_node(&admin);
    findings.extend(of_topics(admin.read().state()));
    let groups = attention::make(&admin, ITEMS_MAX).await?.groups;
    // This node's own findings have these, and without a delay.
    let others = groups.iter().filter(|group| {
        !matches!(group.kind.known(), Some(AttentionKind::NoMajority | AttentionKind::Setup))
    });
    findings.extend(others.flat_map(|group| of_group(group, admin.config.node.id)));
    findings.sort_by_key(|finding| !finding.is_fault);
    let status = admin.raft.status();
    let members = status.members.into_iter().map(|known| known.member);
    Ok(Json(NodeHealth {
        id: status.id,
        region: status.region,
        healthy: !findings.iter().any(|finding| finding.is_fault),
        findings,
        makes_backups: admin.config.backup.is_some(),
        members: members
            .map(|one| MemberSpec {
                id: one.id,
                region: one.region,
                peer: one.peer,
                admin: one.admin,
            })
            .collect(),
    }))
}

fn of_node(admin: &AdminApi) -> Vec<HealthFinding> {
    let (node, mut all) = (&admin.config.node, Vec::<HealthFinding>::new());
    let mut add = |is_fault, why: &str, cure: &str| {
        let text = format!("Node {} ({}): {why}.", node.id, node.region);
        if all.iter().all(|known| known.text != text) {
            all.push(HealthFinding {
                id: format!("node/{}/{}", node.id, all.len()),
                is_fault,
                text,
                cure: cure.into(),
            });
        }
    };
    for obstacle in health::obstacles(admin, true) {
        add(true, &obstacle.why, obstacle.cure);
    }
    for fault in admin.tls.faults() {
        add(fault.is_refused, &fault.text, fault.cure);
    }
    if let Some(why) = admin.measures.fitness.reload_failure() {
        add(true, &format!("its config file was refused: {why}"), health::RELOAD_CURE);
    }
    let free = free_bytes(&node.data_dir);
    if free < DISK_LOW_BYTES {
        add(false, &format!("its disk has {} MiB left", free >> 20), "Make the disk larger.");
    }
    let usual = admin.measures.fitness.usual_sync().as_millis();
    if usual > SYNC_SLOW_MS {
        add(
            false,
            &format!("its disk needs {usual} ms for a sync"),
            "Stop what else writes to it, or use a faster one.",
        );
    }
    for channel in admin.measures.fitness.wrongly_signed() {
        let why = format!(
            "it has refused a webhook for {channel} with a wrong signature in the last 10 minutes"
        );
        add(false, &why, "If the shop sent it, give both the same secret.");
    }
    let versions = admin.read().state().data().versions.clone();
    if versions.of(node.id) > versions.in_use() {
        add(
            false,
            "other members run an earlier release",
            "Upgrade those that `stockraft cluster status` names.",
        );
    }
    for note in admin.config.notes() {
        add(false, &note, "Change its config file, and have it reload.");
    }
    all
}

/// The groups of workers that stand still, or have given messages up.
fn of_topics(state: &state::State) -> Vec<HealthFinding> {
    let mut all = Vec::new();
    for (name, topic) in &state.data().queue.topics {
        for (group, known) in &topic.groups {
            let GroupBacklog { dead, since, .. } = GroupBacklog::of(state.queue(), topic, known);
            let (text, cure) = if since.is_some_and(|since| since + STUCK_MS < now_ms()) {
                (
                    format!("The workers {group} leave a message of {name} unfinished."),
                    "Start them again. See `stockraft queue topics`.",
                )
            } else if dead > 0 {
                (
                    format!("The workers {group} have given up messages of {name}: {dead}."),
                    "See `stockraft queue dlq TOPIC`.",
                )
            } else {
                continue;
            };
            all.push(HealthFinding {
                id: format!("topic/{name}/{group}"),
                is_fault: false,
                text,
                cure: cure.into(),
            });
        }
    }
    all
}

fn of_group(group: &AttentionGroup, node: u64) -> Vec<HealthFinding> {
    let is_fault = group.urgent
        || matches!(group.kind.known(), Some(AttentionKind::Server | AttentionKind::Backup));
    // A node that is cut off sees all others fail.
    let seen = if group.kind == AttentionKind::Server {
        format!(" Node {node} reports this.")
    } else {
        String::new()
    };
    let named = group.items.iter().map(|item| HealthFinding {
        id: item.id.clone(),
        is_fault,
        text: item.reason.iter().fold(format!("{}{seen}", item.text), |text, reason| {
            format!("{text} Reason: {reason}")
        }),
        cure: format!("{} See `{}`.", item.cure, group.command),
    });
    let more =
        Some(group.total.saturating_sub(group.items.len())).filter(|more| *more > 0).map(|more| {
            HealthFinding {
                id: format!("{}/more", group.kind),
                is_fault,
                text: format!("{}: {more} more.", group.title),
                cure: "`stockraft attention` lists them.".into(),
            }
        });
    named.chain(more).collect()
}

//! `/cluster/health`: the list of conditions as one verdict.

use axum::extract::State;

use context::http::extract::Json;
use context::{AdminApi, Problem};
use schema::attention::{AttentionItem, AttentionKind, AttentionList};
use schema::cluster::{HealthFinding, MemberSpec, NodeHealth};
use schema::conditions::{Code, Severity};

/// Items of each code that are named.
const ITEMS_MAX: usize = 3;

/// The health of this node, and of the cluster as it sees it, with a fix for each finding.
///
/// The status is 200 whatever the verdict is. `stockraft doctor` asks each member.
#[utoipa::path(get, path = "/cluster/health", operation_id = "cluster_health", tag = "cluster",
    responses((status = 200, body = NodeHealth)))]
pub(crate) async fn health(State(admin): State<AdminApi>) -> Result<Json<NodeHealth>, Problem> {
    let list = attention::make(&admin, attention::ITEMS_DEFAULT, None).await?;
    let mut findings = findings(&list, admin.config.node.id);
    findings.sort_by_key(|finding| !finding.is_fault);
    let status = admin.raft.status();
    let members = status.members.into_iter().map(|peer| peer.member);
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

/// Hiding or folding an item does not change the verdict: a hidden error stays one, and a hidden warning is a note.
fn finding(item: &AttentionItem, node: u64) -> HealthFinding {
    let severity = item.code.known().map(|code| code.spec().severity);
    let is_error = matches!(severity, Some(Severity::Critical | Severity::Error));
    let mut text = vec![item.text.clone()];
    // A node that is cut off sees all others fail.
    if item.is_of(AttentionKind::Server) || item.is_of(AttentionKind::NoMajority) {
        text.push(format!("Node {node} reports this."));
    }
    text.extend(item.hidden.iter().map(|hiding| format!("{hiding}.")));
    text.extend(item.reason.iter().map(|reason| format!("Reason: {reason}")));
    HealthFinding {
        id: item.id.clone(),
        code: Some(item.code.clone()),
        is_note: !is_error && item.hidden.is_some(),
        is_fault: is_error,
        text: text.join(" "),
        cure: item.advice(),
    }
}

fn findings(list: &AttentionList, node: u64) -> Vec<HealthFinding> {
    let named = |items: &[AttentionItem]| -> Vec<_> {
        let codes = items.chunk_by(|one, next| one.code == next.code);
        codes
            .flat_map(|items| items.iter().take(ITEMS_MAX))
            .filter(|item| item.code != Code::ShopFailing)
            .map(|item| finding(item, node))
            .collect()
    };
    let mut all = Vec::new();
    for group in &list.groups {
        let first = named(&group.items);
        let more = list.conditions_in(group).saturating_sub(first.len());
        let rest = (more > 0).then(|| HealthFinding {
            id: format!("{}/more", group.kind),
            code: None,
            is_note: false,
            is_fault: group.urgent || first.iter().any(|finding| finding.is_fault),
            text: format!("{}: {more} more.", group.title),
            cure: "`stockraft attention` lists them.".into(),
        });
        all.extend(first.into_iter().chain(rest));
    }
    all.extend(named(&list.hidden));
    all
}

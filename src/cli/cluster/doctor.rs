//! `stockraft doctor`: the findings of all nodes, and one verdict.

use std::time::Duration;

use futures::future::join_all;
use hyper::StatusCode;
use serde::Serialize;

use crate::cli::ask::{client, member_client};
use crate::cli::output::{Rows, line, show};
use crate::cli::{CommandError, NodeAddress};
use client::{ApiClient, ClientError, calls};
use schema::cluster::{HealthFinding, MemberSpec, NodeHealth};

/// How long a node may take to answer.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The result, for `--output json` too.
#[derive(Serialize)]
struct Diagnosis {
    healthy: bool,
    /// The ids of the nodes that answered.
    nodes: Vec<u64>,
    findings: Vec<HealthFinding>,
}

async fn fetch_health(client: &ApiClient) -> Result<NodeHealth, String> {
    let response =
        tokio::time::timeout(TIMEOUT, async { client.fetch(&calls::cluster_health()).await }).await;
    match response
        .map_err(|_| format!("{}: no response in {} s", client.node(), TIMEOUT.as_secs()))?
    {
        Err(ClientError::Refused { node, status: StatusCode::NOT_FOUND, .. }) => {
            Err(format!("{node}: it is no admin listener"))
        }
        reply => reply.map_err(|error| error.to_string()),
    }
}

fn finding(id: String, is_fault: bool, text: String, fix: &str) -> HealthFinding {
    HealthFinding { id, code: None, is_note: false, is_fault, text, cure: fix.into() }
}

pub(crate) async fn run(target: &NodeAddress) -> Result<(), CommandError> {
    let named: Result<Vec<_>, _> =
        client(target)?.nodes().iter().map(|url| member_client(target, url)).collect();
    let named = named?;
    let mut responses = join_all(named.iter().map(fetch_health)).await;
    let reached = |responses: &[Result<NodeHealth, String>], id| {
        responses.iter().flatten().any(|health| health.id == id)
    };
    let members: Vec<MemberSpec> =
        responses.iter().flatten().next().map(|first| first.members.clone()).unwrap_or_default();
    let others = members.iter().filter(|member| !reached(&responses, member.id));
    let mut others =
        others.map(|member| member_client(target, &member.admin)).collect::<Result<Vec<_>, _>>()?;
    others.retain(|other| named.iter().all(|request| !other.nodes().contains(&request.node())));
    responses.extend(join_all(others.iter().map(fetch_health)).await);

    let diagnosis = diagnose(&responses);
    show(target, &diagnosis, rows);
    if diagnosis.healthy {
        Ok(())
    } else {
        Err(CommandError::Operation("the cluster is not healthy".into()))
    }
}

fn diagnose(responses: &[Result<NodeHealth, String>]) -> Diagnosis {
    let nodes: Vec<&NodeHealth> = responses.iter().flatten().collect();
    let mut findings: Vec<HealthFinding> = Vec::new();
    for found in nodes.iter().flat_map(|health| &health.findings) {
        if findings.iter().all(|finding| finding.id != found.id) {
            findings.push(found.clone());
        }
    }
    // Only the members can tell that a node is down. This machine may be the only one that cannot reach it.
    for (n, reason) in responses.iter().filter_map(|response| response.as_ref().err()).enumerate() {
        let fix = "See that it runs, and check --node, --token and --ca.";
        findings.push(finding(
            format!("unasked/{n}"),
            nodes.is_empty(),
            format!("A node cannot be asked: {reason}"),
            fix,
        ));
    }
    let ids =
        |health: &NodeHealth| health.members.iter().map(|member| member.id).collect::<Vec<_>>();
    if let Some(first) = nodes.first() {
        if let Some(other) = nodes.iter().find(|other| ids(other) != ids(first)) {
            let text = format!(
                "Node {} has the members {:?}, and node {} has {:?}.",
                first.id,
                ids(first),
                other.id,
                ids(other)
            );
            findings.push(finding(
                "members".into(),
                true,
                text,
                "Unless the members are just changing, stop the node that does not belong.",
            ));
        }
        if responses.len() == nodes.len() && !nodes.iter().any(|health| health.makes_backups) {
            let fix = "Add [backup] to the config of one node or two.";
            let advice = finding("no_backups".into(), false, "No node makes backups.".into(), fix);
            findings.push(HealthFinding { is_note: true, ..advice });
        }
    }
    findings.sort_by_key(|finding| (!finding.is_fault, finding.is_note));
    let mut ids: Vec<u64> = nodes.iter().map(|health| health.id).collect();
    ids.sort_unstable();
    ids.dedup();
    Diagnosis { healthy: !findings.iter().any(|finding| finding.is_fault), nodes: ids, findings }
}

fn rows(diagnosis: &Diagnosis) -> Rows {
    let errors = diagnosis.findings.iter().filter(|finding| finding.is_fault).count();
    let (verdict, warnings) = (
        if diagnosis.healthy { "healthy" } else { "not healthy" },
        diagnosis.findings.iter().filter(|finding| !finding.is_note).count().saturating_sub(errors),
    );
    let mut rows = vec![vec![format!(
        "{verdict}. Nodes that answered: {}, faults: {errors}, warnings: {warnings}",
        diagnosis.nodes.len()
    )]];
    for finding in &diagnosis.findings {
        let label = if finding.is_fault {
            "fault  "
        } else if finding.is_note {
            "note"
        } else {
            "warning"
        };
        rows.extend([
            vec![],
            vec![label.into(), line(&finding.text)],
            vec![String::new(), line(&finding.cure)],
        ]);
    }
    rows
}

//! `/cluster`: creates, shows and changes the cluster itself.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use cluster::{InitError, Member, MemberStatus, Role};
use state::Command;
use state::machine::trust::TrustEvent;
use state::machine::versions;

use super::joining::host_of;
use super::joining::record_id;
use context::http::extract::{Json, Path, Query, RequestBody};
use context::http::view::DONE;
use context::keys::has_keys;
use context::readiness::{not_ready, runs_other_release};
use context::{AGREEMENT, AdminApi, Problem};
use node::tls::CertificateStatus;
use runtime::clock::rfc3339;
use schema::cluster::{
    AddressChange, Addresses, CertificateDetails, ClusterStatus, Confirmation, Founding,
    LeadershipTransfer, MemberSpec, MemberView, NodeRemoval, NodeRole, Recovered, Recovery,
    RemovedMember,
};

/// The release of this program, such as `0.6`.
const RELEASE: &str =
    concat!(env!("CARGO_PKG_VERSION_MAJOR"), ".", env!("CARGO_PKG_VERSION_MINOR"));

fn member_view(peer: MemberStatus) -> MemberView {
    let is_same_release = !runs_other_release(&peer);
    MemberView {
        id: peer.member.id,
        region: peer.member.region,
        voter: peer.voter,
        addresses: Addresses { peer: peer.member.peer, admin: peer.member.admin },
        matched: peer.matched,
        lag: peer.lag,
        reachable: peer.reachable,
        failure: peer.failure.map(|failure| failure.reason),
        command_version: if is_same_release { versions::CURRENT } else { 0 },
        release: peer.reachable.then(|| RELEASE.into()),
    }
}

const fn node_role(role: Role) -> NodeRole {
    match role {
        Role::Leader => NodeRole::Leader,
        Role::Follower => NodeRole::Follower,
        Role::Candidate => NodeRole::Candidate,
        Role::Learner => NodeRole::Learner,
        Role::Uninitialised => NodeRole::Uninitialised,
    }
}

/// This node's view of the cluster.
#[utoipa::path(get, path = "/cluster/status", operation_id = "cluster_status",
    tag = "cluster",     responses((status = 200, body = ClusterStatus)))]
pub(crate) async fn status(State(admin): State<AdminApi>) -> Result<Json<ClusterStatus>, Problem> {
    let digester = admin.read().digester();
    let read = admin.read_state(move |frozen, _| Ok((frozen.index, frozen.digest(&digester))));
    let (index, digest) = read.await?;
    let dead_deliveries = admin.read().state().data().dead.entries().len();
    let identity = admin.read().state().data().identity.clone();
    let status = admin.raft.status();
    Ok(Json(ClusterStatus {
        id: status.id,
        region: status.region,
        cluster_id: identity.id.map(hex::encode),
        restored_from: identity.restored_from.map(hex::encode),
        is_copy: identity.copy_of.is_some(),
        machine_time: Some(rfc3339(runtime::clock::machine_ms())),
        role: node_role(status.role).into(),
        leader: status.leader,
        term: status.term,
        last_log: status.last_log,
        committed: status.committed,
        applied: status.applied,
        snapshot: status.snapshot,
        version: Some(env!("CARGO_PKG_VERSION").into()),
        command_version: versions::CURRENT,
        members: status.members.into_iter().map(member_view).collect(),
        index,
        digest: hex::encode(digest),
        accepted: admin.metrics.accepted.get(),
        backlog: admin.metrics.backlog.get(),
        deliveries: admin.metrics.applied.get(),
        dead_deliveries,
        not_ready: not_ready(&admin, true),
        certificates: admin.tls.statuses().into_iter().map(certificate).collect(),
    }))
}

fn certificate(status: CertificateStatus) -> CertificateDetails {
    CertificateDetails {
        purpose: status.purpose.name().into(),
        ends_at: status.validity.map(|validity| rfc3339(validity.ends)),
        renews: status.renews,
        fault: status.error,
    }
}

fn member(spec: MemberSpec) -> Member {
    Member { id: spec.id, region: spec.region, peer: spec.peer, admin: spec.admin }
}

/// Creates a cluster from this node alone, or with the nodes named.
///
/// The channels and policies in the config file of the first leader become the cluster's.
#[utoipa::path(post, path = "/cluster/init", operation_id = "init_cluster",
    tag = "cluster", params(("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body(content = Option<Founding>, description = "May be empty"),
    responses((status = 200, body = Confirmation), (status = 409, body = Problem)))]
pub(crate) async fn init(
    State(admin): State<AdminApi>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<Confirmation>, Problem> {
    let founding: Founding = body.json_or_default()?;
    let mut members: Vec<Member> = founding.members.into_iter().map(member).collect();
    let this = admin.config.member();
    members.retain(|member| member.id != this.id);
    members.insert(0, this);
    let founded = async {
        // One at a time, so that a repeated request finds the result of the first one under its key.
        let turn = Arc::clone(&admin.turns.founding).lock_owned().await;
        // Run to the end, even if the client disconnects, since it will retry.
        let founded = runtime::task::detached(async move {
            let _turn = turn;
            let founded = found(&admin, members);
            admin.done_once(&headers, &[b"init", &body.0], founded).await
        });
        founded.await.map_err(|error| Problem::internal(error.to_string()))?
    };
    let late = |_| {
        Problem::unavailable("the cluster has no leader yet, or somebody else founds it".into())
    };
    tokio::time::timeout(2 * AGREEMENT, founded).await.map_err(late)??;
    Ok(DONE)
}

async fn found(admin: &AdminApi, members: Vec<Member>) -> Result<(), Problem> {
    admin.raft.init(members).await.map_err(|error| match error {
        InitError::AlreadyInitialised => Problem::conflict("initialised", error.to_string()),
        InitError::Members(_) => Problem::unprocessable("members", error.to_string()),
        InitError::Stopped(_) => Problem::unavailable(error.to_string()),
    })?;
    wait_for_seed(admin).await;
    Ok(())
}

/// Waits until the leader has created the channels. Before that, the cluster is of no use.
async fn wait_for_seed(admin: &AdminApi) {
    let mut changed = admin.read().watch();
    while !admin.read().state().data().seeded {
        if changed.changed().await.is_err() {
            return;
        }
    }
}

/// Adds a node. It copies the log and does not vote yet.
#[utoipa::path(post, path = "/cluster/members", operation_id = "add_member",
    tag = "cluster", params(("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = MemberSpec,
    responses((status = 201, body = Confirmation), (status = 409, body = Problem)))]
pub(crate) async fn add(
    State(admin): State<AdminApi>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<(StatusCode, Json<Confirmation>), Problem> {
    let spec: MemberSpec = body.json()?;
    let added = async {
        if let Some(Member { id, peer, .. }) =
            find_member(&admin, spec.id).filter(|member| member.peer != spec.peer)
        {
            let reason = format!(
                "node {id} is a member already, at {peer}; `stockraft cluster update` changes its address"
            );
            return Err(Problem::conflict("refused", reason));
        }
        Ok(admin.raft.add_learner(member(spec)).await?)
    };
    admin.done_once(&headers, &[b"add", &body.0], added).await?;
    Ok((StatusCode::CREATED, DONE))
}

fn find_member(admin: &AdminApi, id: u64) -> Option<Member> {
    admin
        .raft
        .status()
        .members
        .into_iter()
        .map(|status| status.member)
        .find(|member| member.id == id)
}

/// Changes the addresses of a member. It must already run at the new peer address.
#[utoipa::path(put, path = "/cluster/members/{id}/addresses", operation_id = "update_member", tag = "cluster",
    params(("id" = u64, Path)), request_body = AddressChange,
    responses((status = 200, body = Confirmation), (status = 404, body = Problem), (status = 409, body = Problem),
        (status = 422, body = Problem), (status = 503, body = Problem)))]
pub(crate) async fn update(
    State(admin): State<AdminApi>,
    Path(id): Path<u64>,
    Json(change): Json<AddressChange>,
) -> Result<Json<Confirmation>, Problem> {
    if change.peer.iter().chain(&change.admin).any(|address| host_of(address).is_none()) {
        return Err(Problem::unprocessable(
            "invalid_body",
            "peer and admin are host:port, as others reach the node",
        ));
    }
    let mut member = find_member(&admin, id)
        .ok_or_else(|| Problem::missing(format!("node {id} is no member")))?;
    member.peer = change.peer.unwrap_or(member.peer);
    member.admin = change.admin.unwrap_or(member.admin);
    admin.raft.update(member).await?;
    Ok(DONE)
}

/// Records that a node is being removed: its id stays used, and it still holds the current keys.
async fn record_leaving(admin: &AdminApi, id: u64) -> Result<(), Problem> {
    record_id(admin, id).await?;
    admin.change(&Command::Trust(TrustEvent::Leave(id))).await
}

/// Makes a learner a voter.
#[utoipa::path(post, path = "/cluster/members/{id}/promote", operation_id = "promote_member",
    tag = "cluster", params(("id" = u64, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = Confirmation), (status = 409, body = Problem)))]
pub(crate) async fn promote(
    State(admin): State<AdminApi>,
    Path(id): Path<u64>,
    headers: HeaderMap,
) -> Result<Json<Confirmation>, Problem> {
    let done = async { Ok(admin.raft.promote(id).await?) };
    admin.done_once(&headers, &[b"promote", &id.to_be_bytes()], done).await?;
    Ok(DONE)
}

/// Makes a voter a learner.
#[utoipa::path(post, path = "/cluster/members/{id}/demote", operation_id = "demote_member",
    tag = "cluster", params(("id" = u64, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = Confirmation), (status = 409, body = Problem)))]
pub(crate) async fn demote(
    State(admin): State<AdminApi>,
    Path(id): Path<u64>,
    headers: HeaderMap,
) -> Result<Json<Confirmation>, Problem> {
    let done = async { Ok(admin.raft.demote(id).await?) };
    admin.done_once(&headers, &[b"demote", &id.to_be_bytes()], done).await?;
    Ok(DONE)
}

/// Removes a node permanently. Its id is never used again.
#[utoipa::path(delete, path = "/cluster/members/{id}", operation_id = "remove_member",
    tag = "cluster",     params(("id" = u64, Path), NodeRemoval),
    responses((status = 200, body = RemovedMember), (status = 409, body = Problem),
        (status = 503, body = Problem)))]
pub(crate) async fn remove(
    State(admin): State<AdminApi>,
    Path(id): Path<u64>,
    Query(NodeRemoval { destroyed }): Query<NodeRemoval>,
) -> Result<Json<RemovedMember>, Problem> {
    let is_member = find_member(&admin, id).is_some();
    if is_member {
        record_leaving(&admin, id).await?;
    }
    if !destroyed || is_member {
        admin.raft.remove(id).await?;
    }
    if destroyed {
        admin.change(&Command::Destroyed { node: id, keeping: None }).await?;
    }
    let replica = admin.read();
    let data = replica.state().data();
    let needs_rotation =
        (is_member || data.trust.leaving.contains(&id)) && has_keys(&admin.config, data);
    Ok(Json(RemovedMember { ok: true, needs_rotation }))
}

/// Makes a cluster of this node alone, after the disks of all others were lost.
///
/// It needs no majority, and keeps all that this node's log holds. The other members must never run with their data
/// again. Refused while one of them responds.
#[utoipa::path(post, path = "/cluster/recover", operation_id = "recover_cluster", tag = "cluster", request_body = Recovery,
    responses((status = 200, body = Recovered), (status = 409, body = Problem)))]
pub(crate) async fn recover(
    State(admin): State<AdminApi>,
    Json(recovery): Json<Recovery>,
) -> Result<Json<Recovered>, Problem> {
    if !recovery.others_destroyed {
        return Err(Problem::unprocessable(
            "invalid_body",
            "this is only for a cluster whose other disks are destroyed",
        ));
    }
    // Run to the end, even if the client disconnects.
    let recovered = runtime::task::detached(async move {
        let _turn = Arc::clone(&admin.turns.founding).lock_owned().await;
        let removed = admin.raft.go_on_alone().await?;
        tracing::warn!(?removed, "this node is the cluster's only member now");
        admin.barrier().await?;
        for id in &removed {
            record_leaving(&admin, *id).await?;
        }
        // All holders, and not only `removed`: a repeated request must finish one that broke off.
        let holders: BTreeSet<u64> = {
            let replica = admin.read();
            let open =
                replica.state().data().escrow.holders().iter().filter(|(_, status)| !status.closed);
            open.map(|(holder, _)| holder.node)
                .filter(|node| *node != admin.config.node.id)
                .collect()
        };
        for node in holders {
            admin.change(&Command::Destroyed { node, keeping: None }).await?;
        }
        Ok(Json(Recovered { removed }))
    });
    recovered.await.map_err(|error| Problem::internal(error.to_string()))?
}

/// Reports that the disk that a node used before its current one is destroyed.
///
/// The quotas on that disk become available to all again. If the node itself is gone, report that when you remove it.
#[utoipa::path(post, path = "/cluster/members/{id}/former-disk-destroyed",
    operation_id = "former_disk_destroyed", tag = "cluster", params(("id" = u64, Path),
        ("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = Confirmation),
        (status = 409, description = "The cluster has not heard of the new disk yet", body = Problem),
        (status = 503, body = Problem)))]
pub(crate) async fn former_disk_destroyed(
    State(admin): State<AdminApi>,
    Path(id): Path<u64>,
    headers: HeaderMap,
) -> Result<Json<Confirmation>, Problem> {
    let request_parts: &[&[u8]] = &[b"former-disk-destroyed", &id.to_be_bytes()];
    admin.done_once(&headers, request_parts, give_up_previous(&admin, id)).await?;
    Ok(DONE)
}

async fn give_up_previous(admin: &AdminApi, id: u64) -> Result<(), Problem> {
    admin.barrier().await?;
    let (current, previous) = {
        let replica = admin.read();
        let escrow = &replica.state().data().escrow;
        let current = escrow.current(id);
        let open =
            escrow.holders().iter().filter(|(holder, status)| holder.node == id && !status.closed);
        (current, open.filter(|(holder, _)| current != Some(**holder)).count())
    };
    let Some(current) = current else {
        let reason = format!("node {id} has no disk that anything was granted to");
        return Err(Problem::conflict("no_escrow", reason));
    };
    // The newest known disk must be the node's current one. Otherwise the wrong disk would be given up, or none.
    let origin = admin.inbox.origin().node;
    let is_known =
        if origin == id { admin.inbox.journal_id() == current.book } else { previous > 0 };
    if !is_known {
        let reason = format!(
            "the cluster knows one disk of node {id} that is not given up, and no newer one: wait until the node runs \
             with its new disk and has reached the others, which it tells them within seconds, then repeat this; \
             the node itself answers 200 once that is so"
        );
        return Err(Problem::conflict("new_disk_unknown", reason));
    }
    admin.change(&Command::Destroyed { node: id, keeping: Some(current.book) }).await
}

/// Asks the leader to hand over to this voter.
#[utoipa::path(post, path = "/cluster/transfer-leadership", operation_id = "transfer_leadership",
    tag = "cluster", params(("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    request_body = LeadershipTransfer,
    responses((status = 200, body = Confirmation), (status = 409, body = Problem)))]
pub(crate) async fn transfer(
    State(admin): State<AdminApi>,
    headers: HeaderMap,
    body: RequestBody,
) -> Result<Json<Confirmation>, Problem> {
    let transfer: LeadershipTransfer = body.json()?;
    let done = async { Ok(admin.raft.transfer_leadership(transfer.to).await?) };
    admin.done_once(&headers, &[b"transfer", &body.0], done).await?;
    Ok(DONE)
}

/// Builds a snapshot on this node now.
#[utoipa::path(post, path = "/cluster/snapshot", operation_id = "build_snapshot",
    tag = "cluster", params(("Idempotency-Key" = Option<String>, Header, description = "Yours, up to 256 characters")),
    responses((status = 200, body = Confirmation),
        (status = 503, description = "Nothing was applied yet, or the disk has no room for it", body = Problem)))]
pub(crate) async fn snapshot(
    State(admin): State<AdminApi>,
    headers: HeaderMap,
) -> Result<Json<Confirmation>, Problem> {
    let built = async {
        let built = admin.raft.snapshot().await;
        built.map(drop).map_err(|error| Problem::unavailable(error.to_string()))
    };
    let node = admin.config.node.id.to_be_bytes();
    admin.done_once(&headers, &[b"snapshot", &node], built).await?;
    Ok(DONE)
}

#[cfg(test)]
mod tests {
    use cluster::{NodeStatus, PeerFailure};

    use super::*;
    use context::readiness::release_obstacle;

    /// The view of node 1 of three voters, which follows `leader`.
    fn view(leader: Option<u64>, of_other_release: &[u64]) -> NodeStatus {
        let member = |id| {
            let failure = of_other_release.contains(&id).then(|| PeerFailure {
                reason: "it runs another release".into(),
                is_certificate: false,
                is_other_release: true,
            });
            let member =
                Member { id, region: String::new(), peer: String::new(), admin: String::new() };
            let reachable = failure.is_none();
            MemberStatus {
                member,
                voter: true,
                matched: None,
                lag: None,
                reachable,
                is_replaying: false,
                failure,
            }
        };
        NodeStatus {
            id: 1,
            region: String::new(),
            role: Role::Follower,
            leader,
            term: 1,
            last_log: None,
            committed: None,
            leader_committed: None,
            applied: None,
            snapshot: None,
            purged: None,
            removed: false,
            members: (1..=3).map(member).collect(),
        }
    }

    // An operator would look for a network fault. But the side with the majority is ready, and must say so.
    #[test]
    fn only_the_side_without_a_leader_waits_for_the_other_release() {
        let reason = release_obstacle(&view(None, &[2, 3])).unwrap();
        assert!(reason.contains("runs on node 2, node 3: install"), "{reason}");
        assert_eq!(release_obstacle(&view(Some(2), &[3])), None);
        assert_eq!(release_obstacle(&view(None, &[])), None);
    }

    #[test]
    fn a_member_of_another_release_has_no_known_version() {
        let members = view(Some(2), &[3]).members.into_iter().map(member_view);
        let shown: Vec<_> = members.map(|one| (one.command_version, one.release)).collect();
        assert_eq!(shown[1..], [(versions::CURRENT, Some(RELEASE.into())), (0, None)]);
    }
}

//! `/cluster/invitations` and `/cluster/join`: a new node gets its id and its keys for a token that works once.
//!
//! The use of an invitation is recorded as the answer to an idempotency key, which the cluster keeps for a day. So two nodes
//! that use one token at once are told apart by the log, and the state holds only hashes of the token.

use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::extract::State;
use axum::http::StatusCode;
use cluster::Member;
use state::command::{ApiRequest, RequestedChange};
use state::limits::{ANSWER_KEEP_MS, HOUR_MS, NAME_LEN_MAX, SECOND_MS};
use state::machine::trust::{OpenInvitation, TrustEvent};
use state::people::CredentialId;
use state::{Command, Key, Reply};

use crate::access::invitations;
use config::Invitation;
use connectors::key;
use connectors::settings::is_host;
use context::http::access;
use context::http::extract::{Json, Path, RequestBody};
use context::http::view::DONE;
use context::{AdminApi, Problem};
use node::tls::authority_of;
use runtime::clock::{now_ms, rfc3339};
use runtime::http::{Caller, is_loopback};
use schema::Named as _;
use schema::access::TokenDetails;
use schema::cluster::Confirmation;
use schema::joining::{
    AuthorityFiles, GrantedToken, InvitationDetails, InvitationList, InvitationRequest,
    JoinRequest, NewInvitation, NodeGrant,
};

/// The sections of a config file that a new node does not get, and should have.
const SHARED_SECTIONS: [&str; 9] =
    ["channel", "console", "endpoint", "ingest", "notify", "outgoing", "queue", "raft", "route"];
/// How long a join waits until this node sees the new member.
const MEMBER_SEEN_TIMEOUT: Duration = Duration::from_secs(5);
const ANOTHER: &str = "`stockraft cluster invite` makes another";

/// The key under which an invitation is recorded as `made` or as `used`. It includes the expiry, so nobody can extend
/// that.
fn record(invitation: &Invitation, what: &str) -> Key {
    key(format!("invitation {what} {} {}", invitation.ends, invitation.secret).as_bytes())
}

/// The id by which people name an invitation.
pub(crate) fn id_of(key: &Key) -> String {
    hex::encode(key).chars().take(12).collect()
}

/// The host of `host:port`, if others can connect to it.
pub(super) fn host_of(address: &str) -> Option<&str> {
    let (host, port) = address.rsplit_once(':')?;
    let is_any = matches!(host, "0.0.0.0" | "[::]");
    (is_host(host) && !is_any && port.parse::<u16>().is_ok() && address.len() <= NAME_LEN_MAX)
        .then_some(host)
}

fn spent() -> Problem {
    Problem::forbidden(format!("the token was used before, and works once; {ANOTHER}"))
}

/// Commits a record. Returns false if its key has one with another content.
async fn record_once(admin: &AdminApi, record: Key, content: Key) -> Result<bool, Problem> {
    let request = ApiRequest::Change(RequestedChange::Noted);
    let (index, reply) = admin
        .propose(&Command::Request { idempotency: Some((record, content)), request, token: None })
        .await?;
    admin.caught_up(index).await?;
    Ok(!matches!(reply, Reply::KeyReused))
}

/// Marks a node id as used, so that no invited node gets it.
pub(crate) async fn record_id(admin: &AdminApi, id: u64) -> Result<(), Problem> {
    let is_new = admin.read().state().data().highest_node < id;
    if is_new { admin.change(&Command::NodeIdUsed(id)).await } else { Ok(()) }
}

/// Records an invitation, and returns its id.
async fn open_invitation(
    admin: &AdminApi,
    invitation: &Invitation,
    made_by: &str,
) -> Result<String, Problem> {
    let (key, open) = (
        record(invitation, "used"),
        OpenInvitation { ends: invitation.ends, made_by: made_by.into() },
    );
    admin.change(&Command::Trust(TrustEvent::Invite(key, open))).await?;
    invitations::bind(admin, made_by, CredentialId::NodeInvitation(key)).await?;
    Ok(id_of(&key))
}

/// Refuses an invitation that this cluster has not made, or has withdrawn.
///
/// Data of release 0.3 has unlisted invitations, which only a rotation withdraws.
fn check_invitation(admin: &AdminApi, invitation: &Invitation) -> Result<(), Problem> {
    let (used, is_unlisted) =
        (record(invitation, "used"), recorded(admin, &record(invitation, "made")).is_some());
    let replica = admin.read();
    let data = replica.state().data();
    if data.trust.invitations.contains_key(&used) || (is_unlisted && data.trust.rotations == 0) {
        Ok(())
    } else if data.responses.get(&used).is_some() {
        Err(spent())
    } else {
        Err(Problem::forbidden(format!(
            "the token is not one of this cluster, or was withdrawn; {ANOTHER}"
        )))
    }
}

/// The invitations that can still be used.
pub(crate) fn usable_invitations(admin: &AdminApi) -> Vec<(Key, OpenInvitation)> {
    let all = admin.read().state().data().trust.invitations.clone();
    all.into_iter()
        .filter(|(key, open)| now_ms() <= open.ends && recorded(admin, key).is_none())
        .collect()
}

fn recorded(admin: &AdminApi, record: &Key) -> Option<Key> {
    admin.read().state().data().responses.get(record).map(|response| response.body)
}

/// Makes a token with which one new node can join.
///
/// The token must have all scopes. The node must have the CA's key (`peer_tls.ca_key`), and TLS on its admin listener, unless all nodes are on
/// loopback.
#[utoipa::path(post, path = "/cluster/invitations", operation_id = "invite_node", tag = "cluster",
    request_body(content = Option<InvitationRequest>, description = "May be empty"),
    responses((status = 201, body = NewInvitation),
        (status = 409, description = "This node's config does not allow it", body = Problem)))]
pub(crate) async fn invite(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    body: RequestBody,
) -> Result<(StatusCode, Json<NewInvitation>), Problem> {
    if !asker.allows_all() {
        return Err(Problem::forbidden(
            "this needs all three scopes, because a new node gets all tokens".into(),
        ));
    }
    let request: InvitationRequest = body.json_or_default()?;
    let valid_ms = request.valid_s.map_or(HOUR_MS, |seconds| seconds.saturating_mul(SECOND_MS));
    if !(1..=ANSWER_KEEP_MS).contains(&valid_ms) {
        return Err(Problem::unprocessable(
            "invalid_body",
            "an invitation is valid for between a second and a day",
        ));
    }
    let (config, address) = (&admin.config, admin.config.member().admin);
    let lacks = |what: &str| {
        Problem::conflict(
            "cannot_invite",
            format!("this node cannot invite: its config lacks {what}"),
        )
    };
    let host = host_of(&address)
        .ok_or_else(|| lacks("listen.admin_advertised, the address at which others reach it"))?;
    if config.admin_tls.is_none() && !is_loopback(host) {
        return Err(lacks("[admin_tls], and the cluster's keys would travel in plain"));
    }
    let authority = config.peer_tls.as_ref().map(|tls| {
        authority_of(tls)
            .map_err(Problem::internal)?
            .ok_or_else(|| lacks("peer_tls.ca_key, the key of the authority"))
    });
    let mut secret = [0; 16];
    getrandom::fill(&mut secret).map_err(|error| Problem::internal(error.to_string()))?;
    let invitation = Invitation {
        node: format!("{}://{address}", if config.admin_tls.is_some() { "https" } else { "http" }),
        authority: authority.transpose()?.map(|authority| authority.der).unwrap_or_default(),
        ends: now_ms() + valid_ms,
        secret: hex::encode(secret),
    };
    let id = Some(open_invitation(&admin, &invitation, &asker.name).await?);
    Ok((
        StatusCode::CREATED,
        Json(NewInvitation {
            id,
            token: invitation.to_string(),
            ends_at: rfc3339(invitation.ends),
        }),
    ))
}

/// The invitations that can still be used, without their tokens.
#[utoipa::path(get, path = "/cluster/invitations", operation_id = "list_invitations", tag = "cluster",
    responses((status = 200, body = InvitationList)))]
pub(crate) async fn list(State(admin): State<AdminApi>) -> Json<InvitationList> {
    let mut all = usable_invitations(&admin);
    all.sort_by_key(|(_, open)| open.ends);
    let items = all.into_iter().map(|(key, open)| InvitationDetails {
        id: id_of(&key),
        made_by: open.made_by,
        ends_at: rfc3339(open.ends),
    });
    Json(InvitationList { items: items.collect() })
}

/// Withdraws an invitation.
#[utoipa::path(delete, path = "/cluster/invitations/{id}", operation_id = "withdraw_invitation", tag = "cluster",
    params(("id" = String, Path)),
    responses((status = 200, body = Confirmation), (status = 404, body = Problem), (status = 503, body = Problem)))]
pub(crate) async fn withdraw(
    State(admin): State<AdminApi>,
    Path(id): Path<String>,
) -> Result<Json<Confirmation>, Problem> {
    admin.barrier().await?;
    let Some((key, _)) = usable_invitations(&admin).into_iter().find(|(key, _)| id_of(key) == id)
    else {
        return Err(Problem::missing(
            "no open invitation has this id: `stockraft cluster invitations` lists them".into(),
        ));
    };
    admin.change(&Command::Trust(TrustEvent::Withdraw(key))).await?;
    Ok(DONE)
}

/// Uses an invitation: adds a node as a learner, and gives it its id, the cluster's CA and the tokens.
///
/// `stockraft join` calls this. The invitation stands in for a token of the API.
#[utoipa::path(post, path = "/cluster/join", operation_id = "join_cluster", tag = "cluster", security(()),
    request_body = JoinRequest,
    responses((status = 201, body = NodeGrant), (status = 400, body = Problem), (status = 408, body = Problem),
        (status = 403, description = "The invitation is unknown, has ended, or was used or withdrawn", body = Problem),
        (status = 409, description = "A member has the node's address", body = Problem),
        (status = 413, body = Problem), (status = 422, body = Problem), (status = 500, body = Problem),
        (status = 503, body = Problem)))]
pub(crate) async fn join(
    State(admin): State<AdminApi>,
    caller: Option<Extension<Caller>>,
    body: RequestBody,
) -> Result<(StatusCode, Json<NodeGrant>), Problem> {
    let request: JoinRequest = body.json()?;
    let invitation = Invitation::parse(&request.token)
        .map_err(|reason| Problem::unprocessable("token", reason))?;
    if invitation.ends < now_ms() {
        return Err(Problem::forbidden(format!("the token has ended; {ANOTHER}")));
    } else if let Err(rejection) = check_invitation(&admin, &invitation) {
        access::failed_login(caller.map(|caller| caller.address), "/cluster/join", None).await;
        return Err(rejection);
    }
    // All that can fail is tried before the token is used up.
    check_addresses(&admin, &request)?;
    let grant = grant(&admin)?;
    let _turn = Arc::clone(&admin.turns.founding).lock_owned().await;
    admin.barrier().await?;
    invitations::end_orphans(&admin).await?;
    check_invitation(&admin, &invitation)?;
    let (used, content) = (record(&invitation, "used"), key(&body.0));
    let at_address = || {
        admin.raft.status().members.into_iter().find(|status| status.member.peer == request.peer)
    };
    match (recorded(&admin, &used), at_address()) {
        (Some(before), _) if before != content => return Err(spent()),
        (Some(_), Some(status)) => {
            return Ok((StatusCode::CREATED, Json(NodeGrant { id: status.member.id, ..grant })));
        }
        (None, Some(status)) => {
            let id = status.member.id;
            let reason = format!(
                "node {id} has the address {}. If it is gone, `stockraft cluster remove {id}` first",
                request.peer
            );
            return Err(Problem::conflict("address_taken", reason));
        }
        (_, None) => {}
    }
    if !record_once(&admin, used, content).await? {
        return Err(spent());
    }
    let member = Member {
        id: next_id(&admin),
        region: request.region.clone(),
        peer: request.peer.clone(),
        admin: request.admin.clone(),
    };
    record_id(&admin, member.id).await?;
    admin.raft.add_learner(member.clone()).await?;
    // Another node may have given the same id away meanwhile. A repeated request then gets the next one.
    let mut status = admin.raft.watch();
    let seen = status.wait_for(|status| status.members.iter().any(|peer| peer.member == member));
    if !matches!(tokio::time::timeout(MEMBER_SEEN_TIMEOUT, seen).await, Ok(Ok(_))) {
        return Err(Problem::unavailable("the node was not added yet".into()));
    }
    tracing::info!(
        node = member.id,
        region = member.region,
        peer = member.peer,
        "a node has used an invitation"
    );
    Ok((StatusCode::CREATED, Json(NodeGrant { id: member.id, ..grant })))
}

fn check_addresses(admin: &AdminApi, request: &JoinRequest) -> Result<(), Problem> {
    let reason = match host_of(&request.peer).zip(host_of(&request.admin)) {
        None => "peer and admin are host:port, as other nodes reach the new one",
        Some((host, _)) if admin.config.peer_tls.is_none() && !is_loopback(host) => {
            "this cluster has no [peer_tls], so its nodes must be on loopback"
        }
        _ if !(1..=NAME_LEN_MAX).contains(&request.region.len()) => {
            "the region has no name, or a very long one"
        }
        _ => return Ok(()),
    };
    Err(Problem::unprocessable("invalid_body", reason))
}

/// An id above those of all members, and of all former nodes. Those that release 0.2 has removed are known by their traces.
fn next_id(admin: &AdminApi) -> u64 {
    let members = admin.raft.status().members.into_iter().map(|status| status.member.id);
    let replica = admin.read();
    let data = replica.state().data();
    let holders = data.escrow.holders().keys().map(|holder| holder.node);
    members
        .chain(holders)
        .chain(data.origins.highest_node())
        .fold(data.highest_node, u64::max)
        .saturating_add(1)
}

/// The grant for a new node, without its id.
fn grant(admin: &AdminApi) -> Result<NodeGrant, Problem> {
    let config = &admin.config;
    let read = |file: &std::path::Path| {
        std::fs::read_to_string(file)
            .map_err(|error| Problem::internal(format!("{}: {error}", file.display())))
    };
    let authority = config.peer_tls.as_ref().map(|tls| {
        let gone = || {
            Problem::conflict(
                "cannot_invite",
                "the inviting node has no peer_tls.ca_key any more".into(),
            )
        };
        Ok::<_, Problem>(AuthorityFiles {
            certificate: read(&tls.ca)?,
            key: read(tls.ca_key.as_ref().ok_or_else(gone)?)?,
        })
    });
    // In the new node's file, a token of the cluster could no longer be revoked.
    let tokens = config.file_tokens().map(|token| GrantedToken {
        name: token.name.clone(),
        secret: token.secret.expose().into(),
        scopes: access::scopes(token).map(|scope| scope.name().into()).collect(),
    });
    // Connected channels are part of the config too, and reach a new node by themselves.
    let of_file = config.channels.iter().any(|channel| channel.connection_version == 0);
    let is_written =
        |section: &&str| if *section == "channel" { of_file } else { config.written.has(section) };
    Ok(NodeGrant {
        id: 0,
        cluster: config.node.cluster.clone(),
        authority: authority.transpose()?,
        tokens: tokens.collect(),
        sections_to_copy: SHARED_SECTIONS.into_iter().filter(is_written).map(Into::into).collect(),
    })
}

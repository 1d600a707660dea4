//! `/cluster/backup` and `/cluster/restore`: the whole cluster as one file, and a new cluster from it.

use std::io;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use cluster::{Member, RestoreAs, codec};
use config::ChannelConfig;
use futures::StreamExt as _;
use state::Command;
use state::machine::identity::IdentityEvent;
use state::machine::restore::RestorePlan;

use context::http::extract::{Json, Query};
use context::http::view::DONE;
use context::keys::has_unsaved_key;
use context::{AdminApi, Problem};
use inventory::stock::export;
use node::backup::{BackupKeys, BackupLayers};
use runtime::clock::rfc3339;
use schema::cluster::{Activation, BackupQuery, BackupStatus, Confirmation, RestoreQuery};

/// The scheduled backups of this node: the newest one, the next one, and the last failure.
#[utoipa::path(get, path = "/cluster/backup-status", operation_id = "backup_status", tag = "cluster",
    responses((status = 200, body = BackupStatus)))]
pub(crate) async fn status(State(admin): State<AdminApi>) -> Json<BackupStatus> {
    let (settings, progress) =
        (admin.config.backup.as_ref(), admin.metrics.backup.progress().clone());
    let (failed_at, failure) = progress.failure.unzip();
    let recovery_key_unsaved = has_unsaved_key(&admin, admin.read().state());
    Json(BackupStatus {
        schedule: settings.map(|settings| settings.schedule.clone()),
        to: settings.map(|settings| settings.to.clone()),
        encrypted: settings.is_some_and(|settings| settings.key.is_some()),
        made_at: progress.made_at.map(rfc3339),
        due_at: progress.due_at.map(rfc3339),
        failures: admin.metrics.backup.failures.get(),
        failed_at: failed_at.map(rfc3339),
        failure,
        recovery_key_unsaved,
    })
}

/// Streams all data that this node has applied: ledger, orders, queue, channels and history.
///
/// The file holds names and addresses of customers if webhooks did. An incomplete response is not a backup, and a restore
/// refuses it.
#[utoipa::path(get, path = "/cluster/backup", operation_id = "backup", tag = "cluster", params(BackupQuery),
    responses((status = 200, content((Vec<u8> = "application/octet-stream")),
        headers(("X-Stockraft-Index" = u64, description = "Log index of the last entry that it holds"),
            ("X-Stockraft-Current" = bool, description = "False if the node reaches no leader, and may lack committed changes"))),
        (status = 503, description = "Nothing was agreed on yet, or too many exports go on", body = Problem)))]
pub(crate) async fn backup(
    State(admin): State<AdminApi>,
    Query(BackupQuery { compress }): Query<BackupQuery>,
) -> Result<Response, Problem> {
    let turn = export::turn()?;
    let status = admin.raft.status();
    let is_current =
        status.has_majority() && status.reaches_leader() && admin.barrier().await.is_ok();
    let layers = if compress {
        BackupLayers::new(&BackupKeys::default(), admin.read().state())
    } else {
        BackupLayers::default()
    };
    let backup = admin.raft.backup().await;
    let backup = backup.map_err(|error| Problem::unavailable(error.to_string()))?;
    let headers = [
        (CONTENT_TYPE.as_str(), "application/octet-stream".to_string()),
        ("x-stockraft-index", backup.index().to_string()),
        ("x-stockraft-current", is_current.to_string()),
    ];
    let body = export::body(turn, move |out| {
        layers.write(out, |to| backup.write(to).map_err(io::Error::other))
    });
    Ok((headers, body).into_response())
}

/// Creates a cluster of this node alone from a backup, and reads all channels.
///
/// The backup lacks everything that was sold, set or counted after it. No listing is raised until the channels have
/// listed their orders. Channels with `shadow = true` in this node's config file begin in shadow mode. All nodes of the
/// old cluster must be gone, with their data directories, unless `shadow` makes the new one a copy.
#[utoipa::path(post, path = "/cluster/restore", operation_id = "restore", tag = "cluster", params(RestoreQuery),
    request_body(content = Vec<u8>, content_type = "application/octet-stream",
        description = "What `GET /cluster/backup` gave"),
    responses((status = 200, body = Confirmation),
        (status = 409, description = "This node belongs to a cluster, or another of the backup's cluster still runs",
            body = Problem),
        (status = 422, description = "It is no backup, or a damaged one", body = Problem),
        (status = 503, body = Problem)))]
pub(crate) async fn restore(
    State(admin): State<AdminApi>,
    Query(RestoreQuery { shadow }): Query<RestoreQuery>,
    body: Body,
) -> Result<Json<Confirmation>, Problem> {
    let turn = Arc::clone(&admin.turns.founding).try_lock_owned().map_err(|_| {
        Problem::conflict("founding", "somebody founds or restores a cluster here just now".into())
    })?;
    // Run to the end, even if the client disconnects.
    let restored = runtime::task::detached(async move {
        let _turn = turn;
        let chunks = body.into_data_stream().map(|chunk| chunk.map_err(io::Error::other));
        let role = if shadow { RestoreAs::Copy } else { RestoreAs::Successor };
        let plan = |members: &[Member]| codec::encode(&restore_plan(&admin, shadow, members));
        admin.raft.restore(chunks, role, plan).await
    });
    restored.await.map_err(|error| Problem::internal(error.to_string()))??;
    Ok(DONE)
}

/// Lets a restored copy take the place of its original.
///
/// It then reads queues, keeps subscriptions, sends messages and makes backups. Its channels stay in shadow mode. Nothing
/// changes in a cluster that is no copy.
#[utoipa::path(post, path = "/cluster/activate", operation_id = "activate_cluster", tag = "cluster", params(Activation),
    responses((status = 200, body = Confirmation),
        (status = 409, description = "A node of the original still runs", body = Problem),
        (status = 503, body = Problem)))]
pub(crate) async fn activate(
    State(admin): State<AdminApi>,
    Query(activation): Query<Activation>,
) -> Result<Json<Confirmation>, Problem> {
    admin.barrier().await?;
    activate_copy(&admin, activation).await?;
    Ok(DONE)
}

/// Lifts the limits of a copy, unless its original responds.
pub(crate) async fn activate_copy(admin: &AdminApi, activation: Activation) -> Result<(), Problem> {
    let original = admin.read().state().data().identity.copy_of.clone();
    let Some(original) = original else { return Ok(()) };
    let member = |(id, peer)| Member { id, peer, region: String::new(), admin: String::new() };
    let members: Vec<_> = original.members.into_iter().map(member).collect();
    if !activation.original_destroyed
        && let Some(id) = Box::pin(admin.raft.still_running(&members)).await
    {
        let reason = format!(
            "this cluster is a restored copy, and node {id} of its original still answers. Both would sell the same \
             stock: stop all nodes of the original first"
        );
        return Err(Problem::conflict("still_there", reason));
    }
    admin.change(&Command::Identity(IdentityEvent::Activated)).await
}

/// The plan for a restore, by this node's config file.
fn restore_plan(admin: &AdminApi, shadow: bool, members: &[Member]) -> RestorePlan {
    let named = |is_meant: fn(&ChannelConfig) -> bool| {
        let meant = admin.config.channels.iter().filter(|channel| is_meant(channel));
        meant.map(|channel| channel.name.clone()).collect()
    };
    RestorePlan {
        id: node::identity::new_id(),
        copy_of: shadow
            .then(|| members.iter().map(|member| (member.id, member.peer.clone())).collect()),
        now: runtime::clock::now_ms(),
        polled: named(|channel| channel.api.is_some() && channel.poll.every().0 > 0),
        shadow: (!shadow).then(|| named(|channel| channel.shadow)),
    }
}

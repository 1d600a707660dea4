//! `/cluster/key`: the key that seals credentials and settings. No backup has it. Its export is the recovery key.

use std::collections::BTreeSet;

use axum::extract::State;
use schema::cluster::{Confirmation, KeyExportQuery};
use schema::connect::ClusterKey;
use state::Command;
use state::machine::trust::TrustEvent;

use context::http::extract::{Json, Query};
use context::http::view::DONE;
use context::{AdminApi, Problem};

/// Gives the recovery key. Keep it apart from the backups: with both, the credentials of all channels can be read.
#[utoipa::path(post, path = "/cluster/key/export", operation_id = "export_key", tag = "cluster", params(KeyExportQuery),
    responses((status = 200, body = ClusterKey), (status = 503, body = Problem)))]
pub(super) async fn export(
    State(admin): State<AdminApi>,
    Query(KeyExportQuery { keep_reminder }): Query<KeyExportQuery>,
) -> Result<Json<ClusterKey>, Problem> {
    admin.check_is_set_up()?;
    admin.vault.prepare().await.map_err(Problem::not_begun)?;
    let ids = if keep_reminder { BTreeSet::new() } else { unsaved_ids(&admin) };
    for id in ids {
        admin.change(&Command::Trust(TrustEvent::Exported(id))).await?;
    }
    Ok(Json(ClusterKey { key: admin.vault.keys.export() }))
}

/// The keys that an export marks as saved.
fn unsaved_ids(admin: &AdminApi) -> BTreeSet<u64> {
    let (replica, keys) = (admin.read(), &admin.vault.keys);
    let data = replica.state().data();
    let (mut ids, trust) = (keys.unsaved(data), &data.trust);
    ids.extend(trust.sealing_key.filter(|id| trust.awaits_export && keys.has(*id)));
    ids
}

/// Adds the key of the cluster from which a backup was made, before or after its restore. The other members get it from
/// this node.
#[utoipa::path(put, path = "/cluster/key", operation_id = "import_key", tag = "cluster", request_body = ClusterKey,
    responses((status = 200, body = Confirmation), (status = 422, body = Problem)))]
pub(super) async fn import(
    State(admin): State<AdminApi>,
    Json(ClusterKey { key }): Json<ClusterKey>,
) -> Result<Json<Confirmation>, Problem> {
    let wrong = |reason: String| Problem::unprocessable("key", reason);
    if key.trim().is_empty() {
        return Err(wrong("it is empty".into()));
    }
    admin.vault.keys.import(&key).map_err(|error| wrong(error.to_string()))?;
    let replica = admin.read();
    let mut connections = replica.state().data().connections.by_channel.iter();
    match connections
        .find(|(_, connection)| !admin.vault.keys.fits(&connection.settings.credentials))
    {
        Some((name, _)) => Err(wrong(format!(
            "it is not the key of the credentials of {name:?}: is it of another cluster, or from before a rotation?"
        ))),
        None => Ok(DONE),
    }
}

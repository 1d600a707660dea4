//! `/v1/settings`: mail, chats, backups, endpoints and tokens that the cluster keeps. `config::stored` has their keys and checks.

use axum::Extension;
use axum::extract::State;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use state::channel::connections::Sealed;
use state::command::ApiRequest;
use state::people::PeopleRejection;

use crate::queue::endpoints::EndpointGroup;
use config::Config;
use config::stored::{SECRET_KEYS, SettingName, SettingValues};
use connectors::settings::without_secrets;
use context::http::extract::{Json, Path};
use context::http::route::{Route, routes};
use context::http::{access, view};
use context::{AGREEMENT, AdminApi, Problem, random_id};
use node::escrow::Requester;
use node::queue::endpoint::send_test;
use runtime::clock::now_ms;
use schema::access::TokenDetails;
use schema::cluster::Confirmation;
use schema::page::ListPage;
use schema::settings::{EndpointTest, SavedSetting, SettingDetails, SettingEdit};

pub(crate) const ROUTES: &[Route] = routes! {
    Admin: list, put, remove, test_endpoint;
};

/// The settings of this node's config file, and those of the cluster that the file does not have.
#[utoipa::path(get, path = "/v1/settings", operation_id = "list_settings", tag = "cluster",
    responses((status = 200, body = ListPage<SettingDetails>)))]
async fn list(State(admin): State<AdminApi>) -> Json<ListPage<SettingDetails>> {
    let (of_file, mut all) = (admin.config.file_settings(), admin.vault.settings());
    all.extend(of_file.iter().map(|(name, values)| (name.clone(), Some(values.clone()))));
    let items = all.into_iter().map(|(name, values)| {
        let (secrets, values): (SettingValues, _) =
            values.into_iter().flatten().partition(|(key, _)| SECRET_KEYS.contains(&key.as_str()));
        SettingDetails {
            in_file: of_file.contains_key(&name),
            fault: admin.config.stored.errors.get(&name).cloned(),
            name,
            values,
            secrets: secrets.into_keys().collect(),
        }
    });
    Json(ListPage { items: items.collect(), next: None })
}

/// Creates or changes a setting for all nodes. It is stored encrypted. A new token or endpoint gets a random secret.
///
/// Mail and backups are tried first, and a failure gives 422. This needs the scopes `read` and `write` too.
#[utoipa::path(put, path = "/v1/settings/{name}", operation_id = "put_setting", tag = "cluster",
    params(("name" = String, Path)), request_body = SettingEdit,
    responses((status = 200, body = SavedSetting), (status = 409, description = "The config file has it", body = Problem)))]
async fn put(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    Path(name): Path<String>,
    Json(SettingEdit { values: edits }): Json<SettingEdit>,
) -> Result<Json<SavedSetting>, Problem> {
    access::check_allows_all(&asker)?;
    let wrong = |reason: String| Problem::unprocessable("invalid", reason).with_named_field();
    let setting = SettingName::parse(&name).map_err(wrong)?;
    check_not_in_file(&admin, &name)?;
    admin.barrier().await?;
    admin.vault.prepare().await.map_err(Problem::not_begun)?;
    let previous = admin.vault.settings().remove(&name).flatten().unwrap_or_default();
    let mut values = previous.clone();
    // A stored password must not be sent to another server.
    if edits.get("server").is_some_and(|server| values.get("server") != Some(server)) {
        values.remove("password");
    }
    for (secret, user) in [("password", "user"), ("s3.secret_access_key", "s3.access_key_id")] {
        if edits.get(user).is_some_and(String::is_empty) {
            values.remove(secret);
        }
    }
    values.extend(edits);
    values.retain(|_, value| !value.is_empty());
    let mut token = None;
    if let SettingName::Token(own) = setting {
        if admin.read().state().data().people.named(own).is_some() {
            return Err(PeopleRejection::NameTaken.into());
        } else if !values.contains_key("secret") {
            values.insert("secret".into(), token.insert(random_id()?).clone());
        }
    } else if matches!(setting, SettingName::Endpoint(_)) && !values.contains_key("secret") {
        values.insert("secret".into(), token.insert(signing_secret()?).clone());
    }
    let mut config = Box::new(Config::clone(&admin.config));
    config.put_stored(&name, &values).map_err(wrong)?;
    Box::pin(try_out(&admin, setting, &config)).await.map_err(wrong)?;
    if setting == SettingName::Backup && values != previous {
        admin.metrics.backup.progress().is_requested = true;
    }
    let sealed = admin.vault.seal_setting(&name, &values);
    let sealed =
        sealed.ok_or_else(|| Problem::internal("the setting cannot be encrypted".into()))?;
    let creator = (values.get("secret") != previous.get("secret")).then_some(asker.name.as_str());
    commit(&admin, creator, name, Some(sealed)).await?;
    Ok(Json(SavedSetting { token }))
}

/// Sends a test mail, or writes a test file. A restored copy may do neither.
async fn try_out(
    admin: &AdminApi,
    setting: SettingName<'_>,
    config: &Config,
) -> Result<(), String> {
    if admin.read().state().is_copy() {
        return Ok(());
    }
    match (setting, &config.backup) {
        (SettingName::Mail, _) => {
            let sent = attention::try_mail(admin, &config.notify).await;
            sent.map_err(|reason| format!("the test mail failed, so nothing was saved: {reason}"))
        }
        (SettingName::Backup, Some(backup)) => {
            let written = node::backup::try_target(backup).await;
            written.map_err(|reason| {
                format!("backups cannot be stored there: {}", without_secrets(&reason))
            })
        }
        _ => Ok(()),
    }
}

/// Removes a setting of the cluster.
#[utoipa::path(delete, path = "/v1/settings/{name}", operation_id = "remove_setting", tag = "cluster",
    params(("name" = String, Path)),
    responses((status = 200, body = Confirmation), (status = 409, description = "Only the config file has it", body = Problem)))]
async fn remove(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    Path(name): Path<String>,
) -> Result<Json<Confirmation>, Problem> {
    access::check_allows_all(&asker)?;
    admin.barrier().await?;
    if !admin.read().state().data().settings.contains_key(&name) {
        check_not_in_file(&admin, &name)?;
        return Err(Problem::missing("there is no such setting".into()));
    }
    commit(&admin, None, name, None).await.map(|()| view::DONE)
}

/// Posts a signed test message to an endpoint, from this node. Its `type` is `test`.
#[utoipa::path(post, path = "/v1/settings/{name}/test", operation_id = "test_endpoint", tag = "cluster",
    params(("name" = String, Path, description = "`endpoint.NAME`")),
    responses((status = 200, body = EndpointTest)))]
async fn test_endpoint(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<EndpointTest>, Problem> {
    let own = name.strip_prefix("endpoint.");
    let found = admin.config.endpoints.iter().find(|endpoint| own == Some(endpoint.name.as_str()));
    let endpoint = found.ok_or_else(|| {
        Problem::missing("there is no such endpoint: name one as endpoint.NAME".into())
    })?;
    let id = format!("test_{}", random_id()?);
    let failure = Box::pin(send_test(endpoint, &id, now_ms())).await.err();
    Ok(Json(EndpointTest { failure }))
}

/// A random secret in the format of Standard Webhooks.
fn signing_secret() -> Result<String, Problem> {
    let mut key = [0_u8; 32];
    getrandom::fill(&mut key).map_err(|error| Problem::internal(error.to_string()))?;
    Ok(format!("whsec_{}", STANDARD.encode(key)))
}

fn check_not_in_file(admin: &AdminApi, name: &str) -> Result<(), Problem> {
    if admin.config.file_settings().contains_key(name) {
        return Err(Problem::conflict(
            "set_in_file",
            "the config file has this setting: change it there".into(),
        ));
    }
    Ok(())
}

/// Commits a setting, and waits until this node uses it. Only a new secret has a `creator`.
async fn commit(
    admin: &AdminApi,
    creator: Option<&str>,
    name: String,
    sealed: Option<Sealed>,
) -> Result<(), Problem> {
    let former_group = EndpointGroup::owned_by(admin, &name);
    let requester = Requester { idempotency: None, token: creator };
    let ((index, _), _) = admin.submit_as(requester, ApiRequest::Setting(name, sealed)).await?;
    let mut applied = admin.settings_applied.subscribe();
    // It is stored in any case, and an error would lose the secret of a new token.
    let _ = tokio::time::timeout(AGREEMENT, applied.wait_for(|at| *at >= index)).await;
    if let Some(group) = former_group {
        Box::pin(group.release(admin)).await;
    }
    Ok(())
}

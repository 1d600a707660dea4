//! `/v1/channels/{channel}/challenge`: a service checks the public address before it enables the credentials that connect a channel.
//!
//! The draft of the channel keeps the address and the secret, so that every node can respond.

use axum::extract::State;
use connectors::ChannelKind;
use connectors::kind::Challenge;
use connectors::settings::is_on_loopback;
use hyper::{Method, Request, StatusCode};
use node::listen::ClientBody;
use schema::connect::{ChallengeDetails, ConnectRequest};
use serde_json::{Value, json};
use state::Command;
use state::channel::connections::{ConnectionEvent, Draft};
use state::limits::DAY_MS;

use super::consent::draft;
use super::settings::RequestedConnection;
use context::http::extract::{Json, Path};
use context::{AdminApi, Problem};

/// How long the nodes respond without a channel.
const DRAFT_MS: u64 = 7 * DAY_MS;

fn endpoint(public: &str, name: &str) -> String {
    format!("{public}/webhooks/{name}")
}

/// Lets the nodes respond to a service's challenge before the channel exists.
///
/// eBay enables a new keyset only after that. The request needs `kind` and the setting `webhook_url`. A repetition returns the same
/// token.
#[utoipa::path(post, path = "/v1/channels/{channel}/challenge", operation_id = "begin_challenge", tag = "channels",
    params(("channel" = String, Path)), request_body = ConnectRequest,
    responses((status = 200, body = ChallengeDetails), (status = 409, description = "The channel exists", body = Problem),
        (status = 422, body = Problem)))]
pub(super) async fn begin(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Json(request): Json<ConnectRequest>,
) -> Result<Json<ChallengeDetails>, Problem> {
    let mut requested = RequestedConnection::of(&admin, &name, request).await?;
    let (kind, wrong) =
        (requested.kind, |reason: &str| Problem::unprocessable("challenge", reason));
    if admin.check_channel(&name).is_ok() {
        let reason = format!("{name:?} exists, and responds to challenges with its own secret");
        return Err(Problem::conflict("exists", reason));
    } else if kind.webhooks.challenge.is_none() {
        return Err(wrong(&format!("{} sends no challenge", kind.label)));
    }
    let public = requested.settings.get("webhook_url");
    let public =
        public.ok_or_else(|| wrong("webhook_url: give the public address of stockraft"))?;
    if !public.starts_with("https://") && !is_on_loopback(public) {
        return Err(wrong("webhook_url: the service sends only to an https address"));
    }
    let endpoint = endpoint(public, &name);
    let token = requested.secret()?;
    let until = runtime::clock::now_ms() + DRAFT_MS;
    let draft =
        Draft { kind: kind.name().into(), settings: requested.seal(&admin)?, awaits: None, until };
    let event = ConnectionEvent::Draft(draft.into());
    admin.change(&Command::Connection { channel: name, event }).await?;
    Ok(Json(ChallengeDetails { endpoint, token, until: runtime::clock::rfc3339(until) }))
}

/// Responds at the address of a drafted channel. A notification needs no work, because nothing of the account is stored yet.
pub(crate) async fn respond(admin: AdminApi, request: Request<ClientBody>) -> (StatusCode, Value) {
    let name = request.uri().path().trim_end_matches('/').rsplit('/').next().unwrap_or_default();
    let nothing =
        (StatusCode::NOT_FOUND, json!({ "accepted": false, "error": "there is nothing here" }));
    let Ok(draft) = draft(&admin, name) else { return nothing };
    if request.method() == Method::POST {
        return (
            StatusCode::OK,
            json!({ "accepted": true, "ignored": "the channel is not connected yet" }),
        );
    }
    let response = || {
        let settings = admin.vault.open(name, &draft.settings)?;
        let (secret, endpoint) =
            (settings.get("secret")?, endpoint(settings.get("webhook_url")?, name));
        let challenge = Challenge { query: request.uri().query()?, secret, endpoint: &endpoint };
        ChannelKind::named(&draft.kind)?.webhooks.challenge?(challenge)
    };
    if !admin.vault.keys.fits(&draft.settings.credentials) {
        admin.vault.exchange_keys().await;
    }
    response().map_or(nothing, |body| (StatusCode::OK, body))
}

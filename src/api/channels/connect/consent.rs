//! `/v1/channels/{channel}/consent`: credentials that a seller grants on the service's own page.
//!
//! The cluster keeps the request as a draft, because the result may come to any node. The result must repeat a random
//! text, of which the draft has the hash. It counts once.

use std::time::Duration;

use axum::extract::State;
use connectors::ChannelKind;
use connectors::connect::{self, ConsentReturn};
use connectors::settings::ChannelSettings;
use http_body_util::{BodyExt as _, Limited};
use hyper::{Method, Request, StatusCode};
use node::listen::ClientBody;
use node::webhook::CONSENTS;
use schema::connect::{ConnectRequest, ConsentPage, ConsentState, PastedConsent};
use serde_json::{Value, json};
use state::Command;
use state::channel::connections::{ConnectionEvent, Draft};
use state::limits::MINUTE_MS;

use super::settings::{RequestedConnection, random};
use context::http::extract::{Json, Path};
use context::{AdminApi, Problem};

/// How long a consent may take, and how long its result waits for its connection.
const DRAFT_MS: u64 = 60 * MINUTE_MS;
/// Bounds of a posted result.
const BODY_BYTES_MAX: usize = 16 << 10;
const BODY_TIMEOUT: Duration = Duration::from_secs(10);
/// The key under which a draft keeps the random text. As a credential it is sealed.
const STATE: &str = "consent";

fn wrong(reason: String) -> Problem {
    Problem::unprocessable("consent", reason)
}

/// Begins a consent, for the kinds that have a page for it. Send the seller to that page.
#[utoipa::path(post, path = "/v1/channels/{channel}/consent", operation_id = "begin_consent", tag = "channels",
    params(("channel" = String, Path)), request_body = ConnectRequest,
    responses((status = 200, body = ConsentPage), (status = 409, body = Problem), (status = 422, body = Problem)))]
pub(super) async fn begin(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Json(request): Json<ConnectRequest>,
) -> Result<Json<ConsentPage>, Problem> {
    let mut requested = RequestedConnection::of(&admin, &name, request).await?;
    let (kind, state, public) =
        (requested.kind, hex::encode(random()?), requested.settings.get("webhook_url"));
    if public.is_none()
        && kind.consent.map(|consent| consent.returns) == Some(ConsentReturn::Posted)
    {
        return Err(wrong("the shop sends its key to the public address of stockraft. Enter that address as webhook_url, or the key itself".into()));
    }
    let callback = format!("{}{CONSENTS}{name}/{state}", public.unwrap_or_default());
    let url = connect::consent_page(kind, &requested.settings, &state, &callback).map_err(wrong)?;
    let awaits = Some(connectors::key(state.as_bytes()));
    requested.settings.set(STATE, state);
    let (settings, until) = (requested.seal(&admin)?, runtime::clock::now_ms() + DRAFT_MS);
    let event =
        ConnectionEvent::Draft(Draft { kind: kind.name().into(), settings, awaits, until }.into());
    admin.change(&Command::Connection { channel: name, event }).await?;
    Ok(Json(ConsentPage { url }))
}

pub(super) fn draft(admin: &AdminApi, name: &str) -> Result<Draft, Problem> {
    let draft = admin.read().state().data().connections.drafts.get(name).cloned();
    let draft = draft.filter(|draft| runtime::clock::now_ms() < draft.until);
    draft.ok_or_else(|| {
        Problem::missing(format!("no consent for {name:?} was begun in the last hour"))
    })
}

/// The state of a seller's consent.
#[utoipa::path(get, path = "/v1/channels/{channel}/consent", operation_id = "get_consent", tag = "channels",
    params(("channel" = String, Path)), responses((status = 200, body = ConsentState), (status = 404, body = Problem)))]
pub(super) async fn get(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<ConsentState>, Problem> {
    Ok(Json(ConsentState { granted: draft(&admin, &name)?.awaits.is_none() }))
}

/// Completes a consent with the address that the seller has pasted.
#[utoipa::path(put, path = "/v1/channels/{channel}/consent", operation_id = "end_consent", tag = "channels",
    params(("channel" = String, Path)), request_body = PastedConsent,
    responses((status = 200, body = ConsentState), (status = 404, body = Problem), (status = 422, body = Problem)))]
pub(super) async fn pasted(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Json(PastedConsent { address }): Json<PastedConsent>,
) -> Result<Json<ConsentState>, Problem> {
    admin.barrier().await?;
    let draft = draft(&admin, &name)?;
    if draft.awaits.is_some() {
        finish(&admin, name, draft, address.as_bytes()).await?;
    }
    Ok(Json(ConsentState { granted: true }))
}

/// Takes the result that a shop posts to the public listener.
pub(crate) async fn posted(admin: AdminApi, request: Request<ClientBody>) -> (StatusCode, Value) {
    let path = request.uri().path().strip_prefix(CONSENTS).and_then(|rest| rest.split_once('/'));
    let awaited = if request.method() == Method::POST {
        path.and_then(|(name, state)| {
            let draft = draft(&admin, name).ok()?;
            (draft.awaits == Some(connectors::key(state.as_bytes())))
                .then(|| (name.to_owned(), draft))
        })
    } else {
        None
    };
    let rejection = |status, reason: &str| (status, json!({ "accepted": false, "error": reason }));
    let Some((name, draft)) = awaited else {
        return rejection(StatusCode::NOT_FOUND, "no consent is awaited here");
    };
    let body = tokio::time::timeout(
        BODY_TIMEOUT,
        Limited::new(request.into_body(), BODY_BYTES_MAX).collect(),
    )
    .await;
    let Ok(Ok(body)) = body else {
        return rejection(StatusCode::BAD_REQUEST, "the body is too large or too slow");
    };
    match finish(&admin, name, draft, &body.to_bytes()).await {
        Ok(()) => (StatusCode::OK, json!({ "accepted": true })),
        Err(problem) if problem.is_passing() => {
            rejection(StatusCode::SERVICE_UNAVAILABLE, problem.detail())
        }
        Err(problem) => rejection(StatusCode::UNPROCESSABLE_ENTITY, problem.detail()),
    }
}

/// Adds the credentials of a result to the draft.
async fn finish(
    admin: &AdminApi,
    name: String,
    draft: Draft,
    result: &[u8],
) -> Result<(), Problem> {
    admin.vault.prepare().await.map_err(Problem::not_begun)?;
    let failed =
        || Problem::unavailable("this server lacks the key of the consent: begin it again".into());
    let mut settings: ChannelSettings =
        admin.vault.open(&name, &draft.settings).ok_or_else(failed)?;
    let (kind, state) = (
        ChannelKind::parse(&draft.kind).map_err(wrong)?,
        settings.values.remove(STATE).unwrap_or_default(),
    );
    let granted = connect::consented(kind, &settings, &state, result).await;
    settings
        .values
        .extend(granted.map_err(|reason| wrong(settings.without_credentials(&reason)))?.values);
    let settings = admin.vault.seal(&name, &settings).ok_or_else(failed)?;
    let event = ConnectionEvent::Draft(Draft { settings, awaits: None, ..draft }.into());
    admin.change(&Command::Connection { channel: name, event }).await
}

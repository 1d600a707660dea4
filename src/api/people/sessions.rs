//! `/v1/session`: signing in and out. The cluster keeps the sessions, so they work on each node and outlast a restart.

use std::net::SocketAddr;

use axum::Extension;
use axum::extract::{DefaultBodyLimit, FromRequest as _, Request, State};
use axum::http::HeaderMap;
use state::limits::PERSON_SESSION_MS;
use state::people::{OneTimeCode, PeopleRequest, Person, Proof, SignIn};

use super::passwords::Passwords;
use super::throttle::Throttle;
use super::{check_name, commit, totp};
use connectors::key;
use context::access::sessions::PREFIX;
use context::http::extract::Json;
use context::http::{access, view};
use context::{AdminApi, Problem, random_id};
use runtime::clock::{now_ms, rfc3339};
use runtime::http::Caller;
use schema::access::{NewSession, SessionRequest, TokenDetails};
use schema::cluster::Confirmation;

/// Most bytes of a sign-in, which anybody may send.
const SIGN_IN_BYTES_MAX: usize = 8 << 10;

/// Signs a person in, and may set their password.
#[utoipa::path(post, path = "/v1/session", operation_id = "sign_in", tag = "people", security(()),
    request_body = SessionRequest,
    responses((status = 200, body = NewSession), (status = 400, body = Problem),
        (status = 401, description = "The name or the password is wrong, or a valid code is required", body = Problem), (status = 408, body = Problem),
        (status = 409, description = "The invitation was used or has expired", body = Problem),
        (status = 413, body = Problem), (status = 422, body = Problem),
        (status = 429, description = "Too many wrong passwords or codes", body = Problem), (status = 503, body = Problem)))]
pub(super) async fn begin(
    State(admin): State<AdminApi>,
    Extension(Caller { address: from, .. }): Extension<Caller>,
    mut request: Request,
) -> Result<Json<NewSession>, Problem> {
    DefaultBodyLimit::max(SIGN_IN_BYTES_MAX).apply(&mut request);
    let Json(requested) = Json::<SessionRequest>::from_request(request, &()).await?;
    admin.barrier().await?;
    let person = admin.read().state().data().people.named(&requested.name).cloned();
    let sent = requested.code.as_deref().unwrap_or_default();
    let proven = match (prove(&admin, &requested, from).await, &person) {
        (Ok(proof), Some(Person { name, second_factor: Some(factor), .. })) => {
            if sent.is_empty() {
                return Err(Problem::code_required(
                    "enter the code from your authenticator app, or a recovery code",
                ));
            }
            totp::verify(&admin, name, factor, sent).map(|code| (proof, Some(code)))
        }
        (proof, _) => proof.map(|proof| (proof, None)),
    };
    if proven.is_err() {
        // An unknown name is not logged: it may be a password in the wrong field.
        let name = person.as_ref().map(|person| person.name.as_str());
        access::failed_login(Some(from), "/v1/session", name).await;
    }
    let (proof, code) = proven?;
    let new_password = match &requested.new_password {
        Some(password) => Some(admin.local::<Passwords>().hash(&requested.name, password).await?),
        None => None,
    };
    let token = format!("{PREFIX}{}", random_id()?);
    let sign_in = SignIn {
        name: requested.name.clone(),
        proof,
        new_password,
        session: key(token.as_bytes()),
        code,
    };
    commit(&admin, None, PeopleRequest::SignIn(sign_in)).await?;
    if requested.new_password.is_some() {
        context::changes::history::note_password(&admin, &requested.name).await;
    }
    let by_recovery_code = matches!(code, Some(OneTimeCode::Recovery(_)));
    tracing::info!(person = requested.name, %from, by_recovery_code, "a person signed in");
    Ok(Json(NewSession { token, expires_at: rfc3339(now_ms() + PERSON_SESSION_MS) }))
}

/// Checks a password within the limits on guesses. Returns `None` if it is wrong.
pub(super) async fn check_password(
    admin: &AdminApi,
    name: &str,
    password: &str,
    from: SocketAddr,
) -> Result<Option<Proof>, Problem> {
    let attempt = admin.local::<Throttle>().password(name, from.ip(), now_ms())?;
    let hash =
        admin.read().state().data().people.named(name).and_then(|person| person.password.clone());
    if !admin.local::<Passwords>().matches(password, hash.as_deref()).await? {
        return Ok(None);
    }
    admin.local::<Throttle>().forgive(attempt);
    Ok(hash.map(Proof::Password))
}

/// Checks a password or an invitation on this node, so that a guess adds nothing to the log.
async fn prove(
    admin: &AdminApi,
    request: &SessionRequest,
    from: SocketAddr,
) -> Result<Proof, Problem> {
    match (&request.password, &request.invitation, &request.new_password) {
        (Some(password), None, _) => check_password(admin, &request.name, password, from)
            .await?
            .ok_or_else(Problem::wrong_login),
        (None, Some(invitation), Some(_)) => {
            let proof = Proof::Invitation(key(invitation.as_bytes()));
            let people = admin.read().state().data().people.clone();
            people.check(&request.name, &proof, now_ms())?;
            if people.named(&request.name).is_none() {
                check_name(admin, &request.name)?;
            }
            Ok(proof)
        }
        _ => Err(Problem::unprocessable(
            "invalid",
            "send either a password, or an invitation and a new password",
        )),
    }
}

/// Signs out the session that sends this request.
#[utoipa::path(delete, path = "/v1/session", operation_id = "sign_out", tag = "people",
    responses((status = 200, body = Confirmation), (status = 404, description = "The token is no session", body = Problem)))]
pub(super) async fn end(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    headers: HeaderMap,
) -> Result<Json<Confirmation>, Problem> {
    asker.role.ok_or_else(|| {
        Problem::missing("this token is no session: remove it from the config".into())
    })?;
    commit(&admin, None, PeopleRequest::SignOut(key(access::bearer(&headers).as_bytes()))).await?;
    Ok(view::DONE)
}

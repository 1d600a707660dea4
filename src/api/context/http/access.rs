//! Access control: bearer tokens with scopes, compared in constant time. The session of a person is a token too.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Extension;
use axum::extract::{Request, State};
use axum::http::header::{AUTHORIZATION, CONNECTION};
use axum::http::{HeaderMap, HeaderValue, Method, Uri};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use parking_lot::Mutex;
use state::people::CredentialId;

use super::extract::Json;
use super::parameters;
use crate::access::{sessions, tokens};
use crate::{AdminApi, Problem};
use config::{AdminToken, Scope};
use runtime::http::Caller;
use schema::Named as _;
use schema::access::{TokenDetails, TokenScope};

/// Delay of the response to a wrong token. The connection is closed afterwards. Requests with a valid token are never
/// delayed, however many wrong ones come.
const FAILED_LOGIN_DELAY: Duration = Duration::from_millis(100);
/// Failed logins that are logged in one window. Further ones are only counted, so that guesses cannot fill the disk.
const FAILURES_LOGGED_MAX: u64 = 60;
const FAILURES_WINDOW: Duration = Duration::from_secs(60);
/// The one read that is logged, since it gives away all data.
const BACKUP_PATH: &str = "/cluster/backup";

/// The failed logins of this process.
struct FailedLogins {
    window_began: Option<Instant>,
    in_window: u64,
    total: u64,
}

/// Replaces the address of a trusted proxy with that of its client, for this request.
pub fn identify_client<B>(admin: &AdminApi, request: &mut Request<B>) {
    let Some(peer) = request.extensions().get::<Caller>() else { return };
    let client = admin.config.listen.trusted_proxies.client(peer.address, request.headers());
    if let Some(caller) = request.extensions_mut().get_mut::<Caller>() {
        caller.address = client;
    }
}

/// Logs a wrong credential, never with its text, and delays the response.
pub async fn failed_login(from: Option<SocketAddr>, path: &str, person: Option<&str>) {
    static FAILED: Mutex<FailedLogins> =
        Mutex::new(FailedLogins { window_began: None, in_window: 0, total: 0 });
    {
        let mut failed = FAILED.lock();
        if failed.window_began.is_none_or(|began| began.elapsed() >= FAILURES_WINDOW) {
            (failed.window_began, failed.in_window) = (Some(Instant::now()), 0);
        }
        failed.in_window += 1;
        failed.total += 1;
        if failed.in_window <= FAILURES_LOGGED_MAX {
            let (from, path) = (from.map(tracing::field::display), parsing::json::shortened(path));
            tracing::warn!(from, path, person, total = failed.total, "a login failed");
        }
    }
    tokio::time::sleep(FAILED_LOGIN_DELAY).await;
}

/// An internal header with the name of the request's token. A value from the client is overwritten.
pub(crate) const ASKER: &str = "stockraft-token";

/// The secret that a request was sent with; empty without one.
pub fn bearer(headers: &HeaderMap) -> &str {
    let header = headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok());
    let sent = header.and_then(|value| value.split_once(' '));
    let sent = sent.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
    sent.map_or("", |(_, token)| token.trim())
}

/// The token or the person that sent a request.
async fn asker(
    admin: &AdminApi,
    scope: Scope,
    method: &Method,
    headers: &HeaderMap,
) -> Result<Option<TokenDetails>, Problem> {
    let secret = bearer(headers);
    if let Some(token) = tokens::find_current(admin, secret, scope).await {
        return Ok(Some(token));
    }
    let person = sessions::person(admin, secret, !method.is_safe()).await?;
    if person.is_some() {
        admin.access.uses.record(CredentialId::Session(connectors::key(secret.as_bytes())));
    }
    Ok(person)
}

/// Rejects a caller without all scopes. By creating a login or a token, they could grant more permissions than they
/// have.
pub fn check_allows_all(asker: &TokenDetails) -> Result<(), Problem> {
    let reason = "this needs the scopes read, write and admin";
    if asker.allows_all() { Ok(()) } else { Err(Problem::forbidden(reason.into())) }
}

/// The name and the scopes of the request's token.
#[utoipa::path(get, path = "/v1/token", operation_id = "get_token", tag = "cluster",
    responses((status = 200, body = TokenDetails)))]
pub(crate) async fn token(Extension(asker): Extension<TokenDetails>) -> Json<TokenDetails> {
    Json(asker)
}

pub fn scopes(token: &AdminToken) -> impl Iterator<Item = TokenScope> {
    token.scopes.iter().copied().map(token_scope)
}

#[must_use]
pub const fn token_scope(scope: Scope) -> TokenScope {
    match scope {
        Scope::Read => TokenScope::Read,
        Scope::Stock => TokenScope::Stock,
        Scope::Queue => TokenScope::Queue,
        Scope::Write => TokenScope::Write,
        Scope::Admin => TokenScope::Admin,
    }
}

/// The scope and the parameters of a group of operations, against which its requests are checked.
pub struct Guard {
    pub admin: AdminApi,
    pub scope: Scope,
    pub parameters: parameters::QueryParameters,
}

/// Lets a request through if its token has the scope, and its operation has all of its parameters.
pub async fn check(State(guard): State<Arc<Guard>>, mut request: Request, next: Next) -> Response {
    let Guard { admin, scope, parameters } = &*guard;
    let guesses = request.headers().contains_key(AUTHORIZATION);
    let found = match asker(admin, *scope, request.method(), request.headers()).await {
        Ok(found) => found,
        Err(problem) => return problem.into_response(),
    };
    let Some(asker) = found else {
        let mut refused = Problem::unauthorised().into_response();
        if guesses {
            let from = request.extensions().get::<Caller>().map(|caller| caller.address);
            let target = request.uri().clone();
            failed_login(from, target.path(), None).await;
        }
        refused.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        return refused;
    };
    admit(&asker.name, &mut request);
    request.extensions_mut().insert(asker.clone());
    let mut record = AccessRecord::new(&asker.name, &request);
    let response = if asker.allows(token_scope(*scope)) {
        match parameters::misspelt(parameters, &request) {
            Ok(()) => next.run(request).await,
            Err(problem) => problem.into_response(),
        }
    } else {
        let wider = if token_scope(*scope).is_part_of_write() { "write or " } else { "" };
        let lacks = format!("this needs the scope {wider}{}", token_scope(*scope).name());
        Problem::forbidden(lacks).into_response()
    };
    if let Some(record) = &mut record {
        record.status = Some(response.status().as_u16());
    }
    response
}

/// Marks a request as one of the token or the person with this name.
pub fn admit<B>(name: &str, request: &mut Request<B>) {
    Caller::prove(request.extensions());
    let name = HeaderValue::from_bytes(name.as_bytes());
    request.headers_mut().insert(ASKER, name.unwrap_or(HeaderValue::from_static("?")));
}

/// A request that changes something, or downloads a backup. It is logged once it is handled, or once its client has left.
struct AccessRecord<'a> {
    token: &'a str,
    method: Method,
    target: Uri,
    from: Option<SocketAddr>,
    status: Option<u16>,
}

impl<'a> AccessRecord<'a> {
    fn new(token: &'a str, request: &Request) -> Option<Self> {
        let (method, target) = (request.method().clone(), request.uri().clone());
        if (method.is_safe() && target.path() != BACKUP_PATH) || is_work(target.path()) {
            return None;
        }
        let from = request.extensions().get::<Caller>().map(|caller| caller.address);
        Some(Self { token, method, target, from, status: None })
    }
}

impl Drop for AccessRecord<'_> {
    fn drop(&mut self) {
        let Self { token, method, target, from, status } = self;
        let from = from.map(tracing::field::display);
        let what =
            if method.is_safe() { "a backup was requested" } else { "a change was asked for" };
        let request_id = super::request_id::current();
        tracing::info!(token, %method, %target, status, from, request_id, "{what}");
    }
}

/// Returns true for the regular requests of producers and workers. The topic's metrics count them.
fn is_work(path: &str) -> bool {
    let verb = path.strip_prefix("/v1/topics/").and_then(|path| path.split_once('/'));
    verb.is_some_and(|(_, verb)| matches!(verb, "messages" | "lease" | "ack" | "nack" | "extend"))
}

//! The way of a request to its view: the check against other sites, the session, and actions that count once.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody as _};
use axum::extract::Request;
use axum::http::header::{COOKIE, HOST, ORIGIN, SET_COOKIE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use futures::StreamExt as _;
use serde::Deserialize;

use crate::filters::grouped;
use crate::reply::{self, Outcome, Refusal, Reply};
use crate::sessions::SESSION_MS;
use crate::visit::{ApiAccess, Visit, header};
use crate::{Console, HOME, views};
use base::clock::now_ms;
use client::ApiCall;
use model::access::{TokenDetails, TokenScope};

/// Most bytes of the form that signs in, and of any other form.
const SIGN_IN_BYTES_MAX: usize = 8 << 10;
const FORM_BYTES_MAX: usize = 16 << 20;
/// How long a body may stall while it arrives.
const STALL: Duration = Duration::from_secs(60);

/// Answers a request for a path below `/console/`.
pub(crate) async fn answer(console: Arc<Console>, path: &str, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let is_action = !matches!(parts.method, Method::GET | Method::HEAD);
    if is_action && !is_from_own_page(&parts.headers) {
        let why = "This request did not come from a page of the console, so nothing was done.";
        return Refusal::with(StatusCode::FORBIDDEN, why).message();
    }
    if is_action && path == "sign-in" {
        return sign_in(&console, &parts, body).await.unwrap_or_else(Refusal::message);
    }
    let cookie = cookie(&console, &parts.headers).unwrap_or_default().to_string();
    if is_action && path == "sign-out" {
        console.sessions.end(&cookie);
        return ([(SET_COOKIE, set_cookie(&console, &parts, "", 0))], Redirect::to(HOME))
            .into_response();
    }
    let Some(session) = console.sessions.find(&cookie, now_ms()) else {
        return reply::sign_in_page();
    };
    // The token may have been removed or replaced since.
    let api = ApiAccess::new(&console, &parts, &session.token);
    let Ok(token) = api.fetch(ApiCall::get(&["v1", "token"]), None).await else {
        console.sessions.end(&cookie);
        return reply::sign_in_page();
    };
    let visit = match Visit::new(console, api, session, token, parts) {
        Ok(visit) => visit,
        Err(refusal) => return refusal.message(),
    };
    let outcome = match views::route(is_action, path) {
        None => Err(Refusal::with(StatusCode::NOT_FOUND, "There is no such page.")),
        Some(view) if is_action => return act(visit, view, body).await,
        Some(view) => view(&visit).await,
    };
    reply::respond(&visit, outcome)
}

/// Runs an action to its end, even if the browser leaves. A repetition gets the result of the first time.
async fn act(mut visit: Visit, view: views::View, body: Body) -> Response {
    let task = base::task::detached(async move {
        let outcome: Outcome = async {
            if visit.file_name().is_some() {
                *visit.file.lock() = Some(body);
            } else {
                visit.form = read(body, FORM_BYTES_MAX).await?;
            }
            let result = visit.session.action(visit.once());
            let mut result = result.lock().await;
            if let Some(done) = result.clone() {
                return Ok(Reply::Done(done));
            }
            let reply = view(&visit).await?;
            if let Reply::Done(done) = &reply {
                *result = Some(done.clone());
            }
            Ok(reply)
        }
        .await;
        reply::respond(&visit, outcome)
    });
    task.await.unwrap_or_else(|error| Refusal::internal(&error).message())
}

pub(crate) fn too_large(bytes: usize) -> Refusal {
    let why =
        format!("This is more than {} kB. Split it into several files.", grouped(bytes / 1000));
    Refusal::with(StatusCode::PAYLOAD_TOO_LARGE, why)
}

async fn read(body: Body, bytes_max: usize) -> Result<Bytes, Refusal> {
    if usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX) > bytes_max {
        return Err(too_large(bytes_max));
    }
    let (mut pieces, mut bytes) = (body.into_data_stream(), Vec::new());
    let broken = || Refusal::with(StatusCode::REQUEST_TIMEOUT, "The upload broke off. Try again.");
    while let Some(piece) =
        tokio::time::timeout(STALL, pieces.next()).await.map_err(|_| broken())?
    {
        let piece = piece.map_err(|_| broken())?;
        bytes.try_reserve(piece.len()).map_err(|_| too_large(bytes.len()))?;
        bytes.extend_from_slice(&piece);
        if bytes.len() > bytes_max {
            return Err(too_large(bytes_max));
        }
    }
    Ok(bytes.into())
}

/// Returns true if the browser says that a page of this listener sent the request. Browsers send `Sec-Fetch-Site` only
/// over HTTPS and to loopback.
fn is_from_own_page(headers: &HeaderMap) -> bool {
    if let Some(site) = header(headers, "sec-fetch-site") {
        return site == "same-origin";
    }
    let origin = header(headers, ORIGIN.as_str()).and_then(|origin| origin.split_once("://"));
    origin.is_some_and(|(_, host)| Some(host) == header(headers, HOST.as_str()))
}

#[derive(Deserialize)]
struct SignIn {
    token: String,
    zone: Option<String>,
    /// The minutes by which the browser's clock is ahead of UTC.
    #[serde(default)]
    offset: i16,
}

async fn sign_in(console: &Console, parts: &Parts, body: Body) -> Result<Response, Refusal> {
    let form = read(body, SIGN_IN_BYTES_MAX).await?;
    let SignIn { token, zone, offset } =
        serde_urlencoded::from_bytes(&form).map_err(|_| Refusal::new("Enter a token."))?;
    let token = token.trim().to_string();
    let api = ApiAccess::new(console, parts, &token);
    let known = api.fetch::<TokenDetails>(ApiCall::get(&["v1", "token"]), None).await;
    let known = known.map_err(|_| {
        Refusal::new("This node does not know that token. Copy it whole, or ask for a new one.")
    })?;
    if !known.scopes.contains(&TokenScope::Read.into()) {
        return Err(Refusal::new(
            "This token may not look at anything: it lacks the scope “read”.",
        ));
    }
    // This machine may lack the zone, or all zones.
    let zone = zone.filter(|zone| jiff::tz::TimeZone::get(zone).is_ok());
    let (sign, minutes) = (if offset < 0 { '-' } else { '+' }, offset.unsigned_abs());
    let zone = zone.unwrap_or_else(|| format!("{sign}{:02}:{:02}", minutes / 60, minutes % 60));
    let cookie = random()?;
    console.sessions.begin(&cookie, token, zone, now_ms());
    tracing::info!(token = known.name, "a session of the console began");
    let cookie = set_cookie(console, parts, &cookie, SESSION_MS / 1000);
    Ok(([(SET_COOKIE, cookie)], StatusCode::NO_CONTENT).into_response())
}

/// 128 random bits as text.
pub(crate) fn random() -> Result<String, Refusal> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| Refusal::internal(&error))?;
    Ok(format!("{:032x}", u128::from_be_bytes(bytes)))
}

/// Browsers send a cookie to all ports of a host, so each node of one machine needs a name of its own.
fn cookie_name(console: &Console) -> String {
    format!("stockraft_{}_{}", console.config.node.id, console.config.listen.admin.port())
}

fn cookie<'a>(console: &Console, headers: &'a HeaderMap) -> Option<&'a str> {
    let name = cookie_name(console);
    let lines = headers.get_all(COOKIE).iter().map(HeaderValue::as_bytes);
    let pairs = lines.flat_map(|line| line.split(|byte| *byte == b';'));
    let mut pairs = pairs.filter_map(|pair| str::from_utf8(pair).ok()?.trim().split_once('='));
    pairs.find(|(key, _)| *key == name).map(|(_, value)| value)
}

/// `SameSite=Lax` lets a link in a mail open a page. No page changes anything.
fn set_cookie(console: &Console, parts: &Parts, value: &str, seconds: u64) -> String {
    let mut line = cookie_name(console);
    let _ = write!(line, "={value}; Path=/console; Max-Age={seconds}; HttpOnly; SameSite=Lax");
    if header(&parts.headers, ORIGIN.as_str()).is_some_and(|origin| origin.starts_with("https:")) {
        line.push_str("; Secure");
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    // A page on another port of the same host is sent the cookie too.
    #[test]
    fn only_the_own_pages_may_act() {
        for (site, origin, is_own) in [
            (Some("same-origin"), Some("https://behind-a-proxy.example"), true),
            (Some("same-site"), Some("http://eu:8081"), false),
            (Some("cross-site"), None, false),
            (None, Some("http://eu:8081"), true),
            (None, Some("http://eu:3000"), false),
            (None, Some("null"), false),
            (None, None, false),
        ] {
            let sent = [("host", Some("eu:8081")), ("sec-fetch-site", site), ("origin", origin)];
            let mut headers = HeaderMap::new();
            for (name, value) in sent {
                value.map(|value| headers.insert(name, value.parse().unwrap()));
            }
            assert_eq!(is_from_own_page(&headers), is_own, "{site:?} {origin:?}");
        }
    }
}

//! Signing in and out, and the cookies.
//!
//! The cluster keeps the session of a person, and its cookie has the session's token and the time zone. The secret of an API
//! token must stay out of cookies, so its session exists only on one node.

use std::sync::Arc;

use axum::body::Body;
use axum::http::header::{COOKIE, ORIGIN, SET_COOKIE};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode};
use axum::response::{AppendHeaders, IntoResponse, Redirect, Response};
use serde::Deserialize;
use types::limits::PERSON_SESSION_MS;

use crate::reply::Rejection;
use crate::sessions::{SESSION_MS, Session};
use crate::visit::{ApiAccess, header};
use crate::{Console, HOME, access};
use client::calls;
use runtime::clock::now_ms;
use schema::access::{NewSession, SessionRequest, TokenDetails};

/// Most bytes of the form that signs in.
const SIGN_IN_BYTES_MAX: usize = 8 << 10;
/// All nodes use this name, so that they can stand behind one address.
const PERSON_COOKIE: &str = "stockraft_session";

#[derive(Default, Deserialize)]
#[serde(default)]
struct SignIn {
    token: Option<String>,
    name: String,
    password: Option<String>,
    invitation: Option<String>,
    new_password: Option<String>,
    code: Option<String>,
    zone: Option<String>,
    /// The minutes by which the browser's clock is ahead of UTC.
    offset: i16,
}

/// The owner of a token; `None` if it is unknown, or may not read.
async fn details(
    console: &Console,
    parts: &Parts,
    token: &str,
) -> Result<Option<TokenDetails>, Rejection> {
    match ApiAccess::new(console, parts, token).fetch(calls::get_token(), None).await {
        Err(rejection) if rejection.status.is_client_error() => Ok(None),
        found => found.map(Some),
    }
}

/// The session of a request. The API is asked each time, since a person or a token may have been removed.
pub(crate) async fn session(
    console: &Console,
    parts: &Parts,
) -> Result<Option<(Arc<Session>, TokenDetails)>, Rejection> {
    let of_token = cookie(parts, &token_cookie(console));
    if let Some(session) = console.sessions.find(of_token, now_ms()) {
        if let Some(token) = details(console, parts, &session.token).await? {
            return Ok(Some((session, token)));
        }
        console.sessions.end(of_token);
    }
    let of_person = cookie(parts, PERSON_COOKIE);
    let Some((token, zone)) = of_person.split_once('~') else { return Ok(None) };
    let begin = || console.sessions.begin(of_person, token.into(), zone.into(), now_ms());
    let person = details(console, parts, token).await?;
    Ok(person
        .map(|person| (console.sessions.find(of_person, now_ms()).unwrap_or_else(begin), person)))
}

pub(crate) async fn sign_in(
    console: &Console,
    parts: &Parts,
    body: Body,
) -> Result<Response, Rejection> {
    let form = access::read(body, SIGN_IN_BYTES_MAX).await?;
    let SignIn { token, name, password, invitation, new_password, code, zone, offset } =
        serde_urlencoded::from_bytes(&form).map_err(|_| Rejection::new("Fill in the form."))?;
    // This machine may lack the zone, or all zones.
    let zone = zone.filter(|zone| jiff::tz::TimeZone::get(zone).is_ok());
    let (sign, minutes) = (if offset < 0 { '-' } else { '+' }, offset.unsigned_abs());
    let zone = zone.unwrap_or_else(|| format!("{sign}{:02}:{:02}", minutes / 60, minutes % 60));
    let line = if let Some(token) = token.as_deref().map(str::trim) {
        let unknown = "This server does not know that token, or it lacks the scope “read”.";
        let identity =
            details(console, parts, token).await?.ok_or_else(|| Rejection::new(unknown))?;
        let value = access::random()?;
        console.sessions.begin(&value, token.into(), zone, now_ms());
        tracing::info!(token = identity.name, "a session of the console began");
        set_cookie(parts, &token_cookie(console), &value, SESSION_MS)
    } else {
        let request = SessionRequest { name, password, invitation, new_password, code };
        let call = calls::sign_in(&request);
        let session = ApiAccess::new(console, parts, "").fetch(call, None).await;
        let NewSession { token, .. } = match session {
            Err(rejection) if rejection.needs_code => {
                return Ok(([("console-needs-code", "1")], rejection.message()).into_response());
            }
            other => other?,
        };
        console.sessions.end(cookie(parts, &token_cookie(console)));
        set_cookie(parts, PERSON_COOKIE, &format!("{token}~{zone}"), PERSON_SESSION_MS)
    };
    Ok(([(SET_COOKIE, line)], StatusCode::NO_CONTENT).into_response())
}

pub(crate) async fn sign_out(console: &Console, parts: &Parts) -> Result<Response, Rejection> {
    if let Some((token, _)) = cookie(parts, PERSON_COOKIE).split_once('~') {
        let api = ApiAccess::new(console, parts, token);
        match api.fetch(calls::sign_out(), None).await {
            Err(rejection) if rejection.status.is_server_error() => return Err(rejection),
            _ => {}
        }
    }
    let ended = [&token_cookie(console), PERSON_COOKIE].map(|name| {
        console.sessions.end(cookie(parts, name));
        (SET_COOKIE, set_cookie(parts, name, "", 0))
    });
    Ok((AppendHeaders(ended), Redirect::to(HOME)).into_response())
}

/// Browsers send a cookie to all ports of a host, so each node of one machine needs a name of its own.
fn token_cookie(console: &Console) -> String {
    format!("stockraft_{}_{}", console.config.node.id, console.config.listen.admin.port())
}

/// The value of a cookie; empty without one.
fn cookie<'a>(parts: &'a Parts, name: &str) -> &'a str {
    let lines = parts.headers.get_all(COOKIE).iter().map(HeaderValue::as_bytes);
    let pairs = lines.flat_map(|line| line.split(|byte| *byte == b';'));
    let mut pairs = pairs.filter_map(|pair| str::from_utf8(pair).ok()?.trim().split_once('='));
    pairs.find(|(key, _)| *key == name).map_or("", |(_, value)| value)
}

/// `SameSite=Lax` lets a link in a mail open a page. No page changes anything.
fn set_cookie(parts: &Parts, name: &str, value: &str, lasts_ms: u64) -> String {
    let origin = header(&parts.headers, ORIGIN.as_str()).unwrap_or_default();
    let (seconds, secure) =
        (lasts_ms / 1000, if origin.starts_with("https:") { "; Secure" } else { "" });
    format!("{name}={value}; Path=/console; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}")
}

//! Routes a request to its view: checks against cross-site requests, finds the session, and makes actions idempotent.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody as _};
use axum::extract::Request;
use axum::http::header::{HOST, ORIGIN};
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::Response;
use futures::StreamExt as _;

use crate::filters::grouped;
use crate::reply::{self, Outcome, Rejection, Reply};
use crate::visit::{ApiAccess, Visit, header};
use crate::{Console, form, login, views};

/// Most bytes of a form.
const FORM_BYTES_MAX: usize = 16 << 20;
/// The same for a viewer, whose forms have no lists.
const VIEWER_FORM_BYTES_MAX: usize = 64 << 10;
/// How long a body may stall while it arrives.
const STALL: Duration = Duration::from_secs(60);

/// Answers a request for a path below `/console/`.
pub(crate) async fn handle(console: Arc<Console>, path: &str, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let is_action = !matches!(parts.method, Method::GET | Method::HEAD);
    if is_action && !is_from_own_page(&parts.headers) {
        let reason = "This request did not come from a page of the console, so nothing was done.";
        return Rejection::with(StatusCode::FORBIDDEN, reason).message();
    }
    match (is_action, path) {
        (true, "sign-in") => {
            return login::sign_in(&console, &parts, body).await.unwrap_or_else(Rejection::message);
        }
        (true, "sign-out") => {
            return login::sign_out(&console, &parts).await.unwrap_or_else(Rejection::message);
        }
        (false, "join") => return reply::join_page(),
        _ => {}
    }
    let (session, token) = match login::session(&console, &parts).await {
        Ok(Some(found)) => found,
        Ok(None) => return reply::sign_in_page(),
        Err(rejection) => return rejection.message(),
    };
    let api = ApiAccess::new(&console, &parts, &session.token);
    let visit = match Visit::new(console, api, session, token, parts) {
        Ok(visit) => visit,
        Err(rejection) => return rejection.message(),
    };
    let outcome = match views::route(is_action, path) {
        None => Err(Rejection::with(StatusCode::NOT_FOUND, "There is no such page.")),
        Some(view) if is_action => return act(visit, view, body).await,
        Some(view) => views::with_tabs(&visit, path, view(&visit).await).await,
    };
    reply::respond(&visit, outcome)
}

/// Runs an action to its end, even if the browser leaves. A repetition gets the result of the first time.
async fn act(mut visit: Visit, view: views::View, body: Body) -> Response {
    let task = runtime::task::detached(async move {
        let outcome: Outcome = async {
            if visit.file_name().is_some() {
                *visit.file.lock() = Some(body);
            } else {
                read_form(&mut visit, body).await?;
            }
            let result = visit.session.action(visit.once());
            let mut result = result.lock().await;
            if let Some(done) = result.clone() {
                return Ok(Reply::Done(done));
            }
            let reply = views::with_undo(&visit, view(&visit).await?).await;
            if let Reply::Done(done) = &reply {
                *result = Some(done.clone());
            }
            Ok(reply)
        }
        .await;
        reply::respond(&visit, outcome)
    });
    task.await.unwrap_or_else(|error| Rejection::internal(&error).message())
}

/// Adds the fields of an action's form to its visit.
async fn read_form(visit: &mut Visit, body: Body) -> Result<(), Rejection> {
    let is_viewer = !visit.may_move_stock() && !visit.is_admin();
    let encoded =
        read(body, if is_viewer { VIEWER_FORM_BYTES_MAX } else { FORM_BYTES_MAX }).await?;
    // The threads of the runtime also serve webhooks.
    let fields = runtime::task::blocking(move || form::decode(&encoded)).await;
    visit.fields.extend(fields.map_err(|error| Rejection::internal(&error))??);
    Ok(())
}

/// Receives an encoded form.
pub(crate) async fn read(body: Body, bytes_max: usize) -> Result<Bytes, Rejection> {
    let too_large = |bytes: usize| form::too_large(&format!("{} kB", grouped(bytes / 1000)));
    if usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX) > bytes_max {
        return Err(too_large(bytes_max));
    }
    let (mut chunks, mut bytes) = (body.into_data_stream(), Vec::new());
    let broken =
        || Rejection::with(StatusCode::REQUEST_TIMEOUT, "The upload broke off. Try again.");
    while let Some(chunk) =
        tokio::time::timeout(STALL, chunks.next()).await.map_err(|_| broken())?
    {
        let chunk = chunk.map_err(|_| broken())?;
        bytes.try_reserve(chunk.len()).map_err(|_| too_large(bytes.len()))?;
        bytes.extend_from_slice(&chunk);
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

/// 128 random bits as text.
pub(crate) fn random() -> Result<String, Rejection> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| Rejection::internal(&error))?;
    Ok(format!("{:032x}", u128::from_be_bytes(bytes)))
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

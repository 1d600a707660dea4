//! The console: the pages under `/console/`, in which a merchant works.
//!
//! The console decides nothing. A page reads the admin API, and a button calls it, with the token of the session. The
//! calls stay in this process.
//!
//! Pages are rendered on the server. A script merges new HTML into the open page with idiomorph, so that focus and
//! scrolling stay.
//!
//! | module or folder | holds |
//! | --- | --- |
//! | `views`, `templates/` | one file or folder for each page, and the table of addresses |
//! | `visit` | one request as a view sees it: its input, and the API |
//! | `form` | decoding the fields of a query and a form |
//! | `reply` | the answers of a view, and the frame around a page |
//! | `menu` | the entries of the menu, by role |
//! | `login`, `access`, `sessions` | signing in, the check against other sites, and actions that count once |
//! | `filters` | numbers, times, names and addresses in templates |
//! | `wording` | a merchant's words for stored refusals and reasons |
//! | `guide` | the merchant's guide, which **Help** shows |
//! | `assets`, `static/` | the style and the script. `console.js` lists the attributes that templates can use |
#![forbid(unsafe_code)]

mod access;
mod assets;
mod filters;
mod form;
mod guide;
mod login;
mod menu;
mod reply;
mod sessions;
mod views;
mod visit;
mod wording;
#[cfg(test)]
mod wording_tests;

use std::sync::Arc;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::any;
use futures::future::BoxFuture;
use tokio::sync::{Notify, Semaphore};

use config::Config;
pub use sessions::Sessions;

/// The address of the home page.
const HOME: &str = "/console/overview";

/// Files that are in memory at once. Further ones wait.
const FILES_MAX: usize = 2;

/// Receives a file on disk, within the limits of the config. An error is a response of the API.
pub type Spool = fn(Arc<Config>, Body) -> BoxFuture<'static, Result<Bytes, Response>>;

/// The console under one config.
struct Console {
    api: Router,
    config: Arc<Config>,
    sessions: Sessions,
    spool: Spool,
    /// Notified for each request for a page.
    visited: Arc<Notify>,
    /// Room for files in memory.
    files: Semaphore,
    /// The `Content-Security-Policy` of each answer.
    policy: HeaderValue,
}

/// Adds the console to the routes of the admin API.
pub fn beside(
    api: Router,
    config: Arc<Config>,
    sessions: Sessions,
    spool: Spool,
    visited: Arc<Notify>,
) -> Router {
    let policy = |pictures: &str| {
        HeaderValue::try_from(format!(
            "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; form-action 'self'; \
             frame-ancestors 'none'; base-uri 'none'; img-src 'self' {pictures}"
        ))
    };
    let policy = policy(&config.console.pictures.join(" "));
    let policy = policy.unwrap_or(HeaderValue::from_static("default-src 'none'"));
    let console = Arc::new(Console {
        api: api.clone(),
        config,
        sessions,
        spool,
        visited,
        files: Semaphore::new(FILES_MAX),
        policy,
    });
    let paths = ["/console", "/console/", "/console/{*page}"];
    let pages = paths.into_iter().fold(Router::new(), |all, path| all.route(path, any(handle)));
    api.merge(pages.with_state(console))
}

async fn handle(State(console): State<Arc<Console>>, request: Request) -> Response {
    let path = request.uri().path().trim_start_matches("/console").trim_matches('/').to_string();
    let mut response = if path.is_empty() {
        Redirect::to(HOME).into_response()
    } else if let Some(asset) = assets::get(&path) {
        asset
    } else {
        console.visited.notify_one();
        Box::pin(access::handle(Arc::clone(&console), &path, request)).await
    };
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_SECURITY_POLICY, console.policy.clone());
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(header::REFERRER_POLICY, HeaderValue::from_static("same-origin"));
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

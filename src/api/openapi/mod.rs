//! The reference of the API as a page and as an `OpenAPI` document, and the way to the console.

mod constraints;
pub(crate) mod describe;
mod examples;
mod publish;
pub(crate) mod recorded;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use axum::Extension;
use axum::http::{HeaderMap, header};
use axum::response::{Html, IntoResponse, Redirect, Response};

use context::http::extract::Json;
use context::http::route::{Route, routes};

pub(crate) const ROUTES: &[Route] = routes! {
    Open: openapi, docs, dashboard;
};

/// No page may load anything from another site, or be embedded in one.
const POLICY: &str = "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; \
                      connect-src 'self'; img-src data:; frame-ancestors 'none'; base-uri 'none'";

fn page(html: &'static str) -> Response {
    let headers =
        [(header::CONTENT_SECURITY_POLICY, POLICY), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
    (headers, Html(html)).into_response()
}

/// The description of this API, for programs.
#[utoipa::path(get, path = "/openapi.json", operation_id = "openapi",
    tag = "pages", security(()),
    responses((status = 200, content_type = "application/json")))]
pub(super) async fn openapi(
    Extension(api): Extension<Arc<utoipa::openapi::OpenApi>>,
) -> impl IntoResponse {
    Json(publish::document(&api))
}

/// The description of this API as a page.
#[utoipa::path(get, path = "/docs", operation_id = "docs",
    tag = "pages", security(()),
    responses((status = 200, content_type = "text/html")))]
pub(super) async fn docs() -> Response {
    page(include_str!("docs.html"))
}

/// Leads a browser to the console. Other clients, such as health checks, get a page with a link to it.
#[utoipa::path(get, path = "/", operation_id = "dashboard",
    tag = "pages", security(()),
    responses((status = 200, content_type = "text/html"), (status = 303, description = "To `/console/`")))]
pub(super) async fn dashboard(headers: HeaderMap) -> Response {
    let accepted = headers.get(header::ACCEPT).and_then(|accepted| accepted.to_str().ok());
    if accepted.is_some_and(|accepted| accepted.contains("text/html")) {
        return Redirect::to("/console/").into_response();
    }
    page(
        "<!doctype html><html lang=\"en\"><title>stockraft</title><a href=\"/console/\">The console</a></html>",
    )
}

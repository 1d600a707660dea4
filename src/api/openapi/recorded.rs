//! Writes down each answer of a test's nodes, so that `tests/openapi/check.js` can compare them with the `OpenAPI`
//! document. A release has no such directory.

use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::middleware::{self, Next};
use axum::response::Response;
use utoipa::openapi::OpenApi;

/// The file to which this process writes its responses.
#[derive(Clone)]
pub(crate) struct Recording(Arc<Path>);

/// Adds the recording to an API, if the environment asks for it.
pub(crate) fn around(api: Router, document: &OpenApi) -> Router {
    let Some(recording) = Recording::from_environment() else { return api };
    if let Ok(mut file) = File::create_new(recording.0.with_file_name("openapi.json")) {
        let _ = file.write_all(super::publish::document(document).to_string().as_bytes());
    }
    api.layer(middleware::from_fn_with_state(recording, record))
}

async fn record(State(recording): State<Recording>, request: Request, next: Next) -> Response {
    let requested = method_and_path(&request);
    recording.record(&requested, next.run(request).await).await
}

/// The method and the path of a request.
pub(crate) fn method_and_path<B>(request: &Request<B>) -> String {
    format!("{} {}", request.method(), request.uri().path())
}

impl Recording {
    /// The recording that the environment asks for.
    pub(crate) fn from_environment() -> Option<Self> {
        let dir = PathBuf::from(config::responses_dir()?);
        Some(Self(dir.join(format!("{}.log", std::process::id())).into()))
    }

    /// Appends a record: method, path, status, type of the content, and the body if it is JSON.
    pub(crate) async fn record(&self, request: &str, response: Response) -> Response {
        let (head, mut body) = response.into_parts();
        let kind = head
            .headers
            .get(CONTENT_TYPE)
            .and_then(|kind| kind.to_str().ok()?.split(';').next())
            .unwrap_or("-");
        let mut line = format!("{request} {} {kind} ", head.status.as_u16()).into_bytes();
        if matches!(kind, "application/json" | "application/problem+json") {
            let bytes = axum::body::to_bytes(body, usize::MAX).await.unwrap_or_default();
            line.extend_from_slice(&bytes);
            body = Body::from(bytes);
        }
        // A body that a user has sent may have line feeds, so a record ends with the character that JSON never has.
        line.push(0);
        let _ = File::options()
            .create(true)
            .append(true)
            .open(&self.0)
            .and_then(|mut file| file.write_all(&line));
        Response::from_parts(head, body)
    }
}

//! The id of a request, which connects its response with the node's log.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};

use axum::http::{HeaderName, HeaderValue};
use axum::response::Response;
use futures::TryFutureExt as _;

pub const HEADER: &str = "request-id";

tokio::task_local! {
    static CURRENT: u64;
}

/// Gives a request an id while it is handled, and adds the id to its response.
pub fn identified<E>(
    handler: impl Future<Output = Result<Response, E>>,
) -> impl Future<Output = Result<Response, E>> {
    // A random start keeps the ids of nodes and restarts apart.
    static NEXT: LazyLock<AtomicU64> =
        LazyLock::new(|| AtomicU64::new(getrandom::u64().unwrap_or_default()));
    let id = NEXT.fetch_add(1, Ordering::Relaxed);
    CURRENT.scope(id, handler).map_ok(move |mut response: Response| {
        if let Ok(value) = HeaderValue::try_from(text(id)) {
            response.headers_mut().insert(HeaderName::from_static(HEADER), value);
        }
        response
    })
}

/// The id of the request that this task handles.
pub(crate) fn current() -> Option<String> {
    CURRENT.try_with(|id| text(*id)).ok()
}

fn text(id: u64) -> String {
    format!("req_{id:016x}")
}

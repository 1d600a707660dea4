//! Connections, errors and `Retry-After` for all HTTP clients of this process, and the [`Caller`] of its listeners.
//!
//! | module | decides |
//! | --- | --- |
//! | `handshake` | what a failed TLS handshake means |
//! | `headers` | which headers every request has |
//! | `date` | whether a response confirms a jump of the clock |
//! | `route` | whether a request goes through a proxy |
//! | `trust` | which authorities are trusted |

mod caller;
mod date;
mod handshake;
mod headers;
mod retry_after;
mod route;
mod trust;

use bytes::Bytes;
use futures::TryFutureExt as _;
use http_body_util::Full;
use hyper::body::{Body, Incoming};
use hyper::{Request, Response};
use hyper_util::client::legacy::{Client, Error};
use hyper_util::rt::TokioExecutor;

pub use caller::Caller;
pub use handshake::{is_untrusted, untrusted_ca};
pub use retry_after::{millis, retry_after_ms, retry_after_within_ms};
pub use route::is_loopback;
pub use trust::{Authorities, trusted};

/// The HTTP client for all requests of this process: HTTPS, or HTTP if the URL says so. Clones share connections.
#[derive(Clone, Debug)]
pub struct Https<B = Full<Bytes>>(Client<route::Connector, B>);

#[must_use]
pub fn https<B: Body<Data: Send> + Send>() -> Https<B> {
    Https(Client::builder(TokioExecutor::new()).build(route::Connector))
}

impl<B> Https<B>
where
    B: Body<Data: Send> + Send + Unpin + 'static,
    B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    /// Sends a request. No redirect is followed.
    pub fn request(
        &self,
        mut request: Request<B>,
    ) -> impl Future<Output = Result<Response<Incoming>, Error>> + Send + use<B> {
        headers::complete(&mut request);
        route::authorise(&mut request);
        self.0.request(request).inspect_ok(date::compare)
    }
}

/// The innermost error, which says what the system reported.
pub fn root(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), root)
}

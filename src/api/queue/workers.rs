//! Passes the regular requests of producers and workers to their handlers without the router and its layers.
//! All other requests go to the router, and so does each one that may be refused.

use axum::Extension;
use axum::body::Body;
use axum::extract::{DefaultBodyLimit, FromRequest as _, Request, State};
use axum::http::Method;
use axum::response::{IntoResponse as _, Response};

use super::messages;
use context::access::tokens;
use context::http::access;
use context::http::extract::{Path, RequestBody};
use context::{AdminApi, BODY_BYTES_MAX};
use node::listen::ClientBody;
use runtime::http::Caller;
use schema::access::TokenScope;

/// A request that may be carried out.
pub(crate) struct WorkRequest {
    topic: String,
    verb: Verb,
    caller: Caller,
}

enum Verb {
    Publish,
    Lease,
    Ack,
}

impl WorkRequest {
    /// Admits a request to publish, lease or ack, if it has a plain address and a token for queue work.
    pub(crate) fn admit(admin: &AdminApi, request: &mut Request<ClientBody>) -> Option<Self> {
        let (topic, verb) = request.uri().path().strip_prefix("/v1/topics/")?.split_once('/')?;
        let verb = match verb {
            "messages" => Verb::Publish,
            "lease" => Verb::Lease,
            "ack" => Verb::Ack,
            _ => return None,
        };
        let is_plain = !topic.is_empty() && !topic.contains('%') && request.uri().query().is_none();
        if !is_plain || request.method() != Method::POST {
            return None;
        }
        let asker = tokens::find(admin, access::bearer(request.headers()));
        let asker = asker.filter(|asker| asker.allows(TokenScope::Queue))?;
        let (topic, caller) = (topic.to_owned(), request.extensions().get::<Caller>()?.clone());
        access::admit(&asker.name, request);
        Some(Self { topic, verb, caller })
    }

    /// Handles the request as its route does.
    pub(crate) async fn handle(self, admin: AdminApi, request: Request<ClientBody>) -> Response {
        let mut request = request.map(Body::new);
        let headers = std::mem::take(request.headers_mut());
        DefaultBodyLimit::max(BODY_BYTES_MAX).apply(&mut request);
        let body = match RequestBody::from_request(request, &()).await {
            Ok(body) => body,
            Err(problem) => return problem.into_response(),
        };
        let (admin, topic) = (State(admin), Path(self.topic));
        match self.verb {
            Verb::Publish => messages::publish(admin, topic, headers, body).await.into_response(),
            Verb::Lease => {
                let caller = Extension(self.caller);
                messages::lease(admin, caller, topic, headers, body).await.into_response()
            }
            Verb::Ack => messages::ack(admin, topic, headers, body).await.into_response(),
        }
    }
}

//! The public listener. It bounds, verifies and parses each webhook, stores it on disk, and answers.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Instant;

use bytes::Bytes;
use futures::future::BoxFuture;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Body;
use hyper::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderValue, RETRY_AFTER};
use hyper::http::request::Parts;
use hyper::service::service_fn;
use hyper::{HeaderMap, Method, Request, Response, StatusCode, Uri};
use parsing::signature::{self, Scheme, SignatureVerdict};
use parsing::{Parsed, site};
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::identity::IS_REPLAYING;
use crate::inbox::accept::Intake;
use crate::inbox::delivery::{WebhookAction, deliver};
use crate::listen;
use crate::listen::ClientBody;
use crate::metrics::NodeMetrics;
use crate::metrics::notes::{ChannelWork, NoteKind};
use crate::replica::cluster_view::ClusterMember;
use crate::replica::lull::Lull;
use crate::replica::{self, KnownChannels};
use crate::webhook::issuers::Issuers;
use crate::webhook::keyring::KeyLookup;
use config::{ChannelConfig, Config};
use connectors::ChannelKind;
use connectors::kind::Challenge;
use runtime::clock;
use runtime::http::Caller;

pub mod announce;
mod body;
pub mod checkout;
pub mod issuers;
pub mod keyring;
pub mod probe;

/// The header of an answer that names the delivery.
const DELIVERY: &str = "stockraft-delivery";
/// The `Retry-After` for a sender that must retry, in seconds.
const RETRY_AFTER_S: &str = "5";

/// The state of the public listener.
pub struct WebhookServer {
    /// The node's config, with the secrets of its channels.
    pub config: Arc<Config>,
    /// Makes deliveries durable.
    pub intake: Intake,
    /// Waits until the router can read the replica without blocking.
    pub lull: Lull,
    /// The channels that the cluster knows.
    pub known_channels: watch::Receiver<KnownChannels>,
    /// True while these channels and their secrets may be outdated.
    pub is_replaying: Arc<AtomicBool>,
    /// The cluster, which decides checkouts and knows where subscriptions have moved.
    pub cluster: ClusterMember,
    /// Fetches and caches the public keys that some channels sign with.
    pub issuers: Arc<Issuers>,
    pub metrics: Arc<NodeMetrics>,
}

/// Answers the requests below [`FEEDS`] and [`CONSENTS`], and the challenges for channels that do not exist yet.
pub type FeedUploads =
    Arc<dyn Fn(Request<ClientBody>) -> BoxFuture<'static, (StatusCode, Value)> + Send + Sync>;
/// A response of the public listener. The console streams its downloads.
pub type PublicResponse = Response<UnsyncBoxBody<Bytes, io::Error>>;
/// Handles the requests for the console, under `listen.public_console`.
pub type ConsolePages =
    Arc<dyn Fn(Request<ClientBody>) -> BoxFuture<'static, PublicResponse> + Send + Sync>;
/// The beginning of the addresses to which feeds send their files.
pub const FEEDS: &str = "/feeds/";
/// The beginning of the addresses to which shops post the keys that a seller has granted.
pub const CONSENTS: &str = "/webhooks/~consent/";

/// Serves webhooks until `stop`, then finishes what is in progress. Each is answered by the newest `server`.
///
/// The future is boxed so that it is compiled in this crate, which is fully optimised, and not in the caller's.
#[must_use]
pub fn serve(
    listener: listen::Listener,
    server: watch::Receiver<Arc<WebhookServer>>,
    feeds: FeedUploads,
    console: ConsolePages,
    stop: CancellationToken,
) -> BoxFuture<'static, ()> {
    let configured = server.borrow().config.ingest.max_connections;
    let connections_max = listen::room("webhooks", configured, 2);
    let service = service_fn(move |request: Request<ClientBody>| {
        let server = Arc::clone(&server.borrow());
        let is_other =
            [FEEDS, CONSENTS].iter().any(|start| request.uri().path().starts_with(start));
        let feeds = Arc::clone(&feeds);
        let is_page = server.config.listen.public_console && is_console(request.uri().path());
        let console = is_page.then(|| Arc::clone(&console));
        async move {
            Ok::<_, Infallible>(if let Some(console) = console {
                console(request).await
            } else if probe::is_probe(&request) && channel_name(request.uri()).is_some() {
                server.lull.wait().await;
                respond(probe::response(&server.cluster.replica))
            } else if is_other || server.is_drafted(request.uri()).await {
                respond(feeds(request).await)
            } else {
                server.handle(request).await
            })
        }
    });
    Box::pin(listen::serve("webhooks", listener, connections_max, service, stop))
}

fn is_console(path: &str) -> bool {
    matches!(path, "/" | "/console") || path.starts_with("/console/")
}

/// An answer to a webhook's sender.
type WebhookResponse = (StatusCode, Value);

impl WebhookServer {
    async fn handle(&self, request: Request<ClientBody>) -> PublicResponse {
        let began = Instant::now();
        if request.uri().path() == "/healthz" {
            return respond((StatusCode::OK, json!({ "ok": true })));
        }
        let is_replaying = self.is_replaying.load(Relaxed);
        if request.uri().path().starts_with(checkout::PREFIX) {
            if is_replaying {
                return respond(retry_later(IS_REPLAYING));
            }
            return respond(
                Box::pin(self.checkout(request)).await.unwrap_or_else(|rejection| rejection),
            );
        }
        let config = channel_name(request.uri()).and_then(|name| self.config.channel(name));
        let label = config.map_or("unknown", |channel| &channel.name).to_string();
        let is_from_sns = config.is_some_and(|channel| channel.kind.has_key("sns"));
        let response = match self.webhook(request).await {
            // The rest of the log may have the channel or its secret.
            Err((StatusCode::NOT_FOUND | StatusCode::UNAUTHORIZED, _)) if is_replaying => {
                retry_later(IS_REPLAYING)
            }
            Ok(response) | Err(response) => response,
        };
        let response = if is_from_sns { for_sns(response) } else { response };
        self.metrics.count_response(&label, response.0.as_u16());
        if response.0 == StatusCode::OK {
            self.metrics.ack_seconds.observe(began.elapsed().as_secs_f64());
        }
        respond(response)
    }

    /// Checks a webhook. Senders may rely on the order of the checks.
    async fn webhook(
        &self,
        request: Request<ClientBody>,
    ) -> Result<WebhookResponse, WebhookResponse> {
        let received_ms = clock::now_ms();
        let nothing = || refuse(StatusCode::NOT_FOUND, "there is nothing here");
        let name = channel_name(request.uri()).ok_or_else(nothing)?.to_string();
        if request.method() == Method::GET
            && let Some(response) = self.challenge(&name, request.uri()).await
        {
            return Ok(response);
        }
        if request.method() != Method::POST {
            return Err(refuse(StatusCode::METHOD_NOT_ALLOWED, "webhooks are sent by POST"));
        }
        let channel = self.channel(&name)?;
        let (head, body) = request.into_parts();
        let complete = self.body(&head, body).await?;
        let body = &complete.bytes;
        let parsed = match self.verify(channel, &signed(&head, body)).await? {
            SignatureVerdict::Ping => return Ok(ignored("an activation ping")),
            SignatureVerdict::Genuine(verified) => {
                Caller::prove(&head.extensions);
                self.believed(
                    channel,
                    &head.headers,
                    connectors::parse(channel, &head.headers, verified),
                )
            }
        };
        // The headers share the connection's buffer, which is used again only once they are gone.
        drop(head);
        self.store(channel, parsed, body, received_ms).await
    }

    /// Makes an authentic webhook durable.
    async fn store(
        &self,
        channel: &ChannelConfig,
        parsed: Parsed,
        body: &[u8],
        received_ms: u64,
    ) -> Result<WebhookResponse, WebhookResponse> {
        self.lull.wait().await;
        let router = self.intake.router();
        match deliver(router, &channel.name, parsed, body, received_ms) {
            WebhookAction::Ignored(reason) => Ok(ignored(&reason)),
            WebhookAction::Confirm(url) => self.confirm(&channel.name, &url).await,
            WebhookAction::Delivery(delivery, dead) => {
                let id = delivery.id.clone();
                self.intake.keep(*delivery).await.map_err(|later| {
                    tracing::warn!(%later, "a webhook was sent back");
                    retry_later(&later.to_string())
                })?;
                tracing::debug!(delivery = id, dead, "a webhook was taken");
                Ok(accepted(&id, dead))
            }
        }
    }

    /// Returns the parsed webhook unchanged, unless it comes from another site than the channel's. Such a webhook is
    /// noted, and its content is not trusted.
    fn believed(&self, channel: &ChannelConfig, headers: &HeaderMap, parsed: Parsed) -> Parsed {
        let Some(site) = channel.meaning.sites.stranger(headers) else { return parsed };
        self.metrics.notes.set(
            &channel.name,
            ChannelWork::Sender,
            Some(NoteKind::ForeignSite.with(site)),
        );
        site::distrust(parsed, channel.api.is_some())
    }

    /// Reads the body. Refuses one that is too large, too slow or compressed.
    async fn body(
        &self,
        head: &Parts,
        body: ClientBody,
    ) -> Result<body::CompleteBody, WebhookResponse> {
        let max_body = self.config.ingest.max_body.as_len();
        let too_large =
            || refuse(StatusCode::PAYLOAD_TOO_LARGE, &format!("the limit is {max_body} bytes"));
        if body.size_hint().lower() > self.config.ingest.max_body.0 {
            return Err(too_large());
        }
        let mut encodings = head.headers.get_all(CONTENT_ENCODING).iter();
        if encodings.any(|encoding| !encoding.as_bytes().eq_ignore_ascii_case(b"identity")) {
            let message = "send the body as it was signed, without content-encoding";
            return Err(refuse(StatusCode::UNSUPPORTED_MEDIA_TYPE, message));
        }
        let limit = self.config.ingest.request_timeout.duration();
        let read = tokio::time::timeout(limit, body::read(body, max_body)).await;
        let late = |_| refuse(StatusCode::REQUEST_TIMEOUT, "the body took too long");
        read.map_err(late)?.map_err(|error| match error {
            body::BodyError::TooLarge => too_large(),
            body::BodyError::BrokeOff => refuse(StatusCode::BAD_REQUEST, "the body broke off"),
            body::BodyError::NoRoom => retry_later("there are too many bodies at once"),
        })
    }

    /// Verifies the signature. This may first fetch the issuer's public key.
    async fn verify<'a>(
        &self,
        channel: &ChannelConfig,
        request: &parsing::SignedRequest<'a>,
    ) -> Result<SignatureVerdict<'a>, WebhookResponse> {
        let refused =
            |refused: parsing::BadSignature| refuse(StatusCode::UNAUTHORIZED, &refused.to_string());
        let scheme: &Scheme =
            channel.scheme.as_deref().ok_or(parsing::BadSignature).map_err(refused)?;
        let missing_key = signature::missing_key(scheme, request).map_err(refused)?;
        let key = match missing_key {
            None => None,
            Some(missing_key) => match self.issuers.find(&channel.name, &missing_key).await {
                KeyLookup::Known(key) => Some(key),
                KeyLookup::Unknown => return Err(refused(parsing::BadSignature)),
                KeyLookup::Unavailable => {
                    return Err(retry_later("the signer's key cannot be had now"));
                }
            },
        };
        signature::verify(scheme, request, key.as_deref()).map_err(refused)
    }

    /// Answers the challenge with which some senders check that the endpoint is ours.
    async fn challenge(&self, name: &str, uri: &Uri) -> Option<WebhookResponse> {
        let channel = self.config.channel(name)?;
        let (respond, query) = (channel.kind.webhooks.challenge?, uri.query()?);
        self.lull.wait().await;
        // The response covers the address, which is this node's own after a move.
        let moved = channel.webhook_url.as_deref().and_then(|configured| {
            let replica = replica::read(&self.cluster.replica);
            let url =
                replica.state().data().connections.watches.get(name)?.route.current(configured);
            self.config.public_urls().contains(url).then(|| channel.at_address(url))
        });
        let channel = moved.as_ref().unwrap_or(channel);
        let (secret, endpoint) = (channel.secrets.first()?.expose(), channel.endpoint.as_deref()?);
        Some((StatusCode::OK, respond(Challenge { query, secret, endpoint })?))
    }

    /// Returns true for the address of a channel that does not exist yet, and whose sender checks it first.
    async fn is_drafted(&self, uri: &Uri) -> bool {
        let Some(name) = channel_name(uri).filter(|name| self.config.channel(name).is_none())
        else {
            return false;
        };
        self.lull.wait().await;
        let replica = replica::read(&self.cluster.replica);
        let data = replica.state().data();
        let kind =
            data.connections.drafts.get(name).and_then(|draft| ChannelKind::named(&draft.kind));
        !data.channels.contains_key(name)
            && kind.is_some_and(|kind| kind.webhooks.challenge.is_some())
    }

    /// Confirms a subscription to an allowed SNS topic by a request to its URL.
    async fn confirm(&self, channel: &str, url: &str) -> Result<WebhookResponse, WebhookResponse> {
        self.issuers.confirm(url).await.map_err(|reason| {
            tracing::warn!(channel, why = reason, "a subscription could not be confirmed");
            retry_later("the subscription could not be confirmed now")
        })?;
        tracing::info!(channel, "a subscription was confirmed");
        Ok(ignored("a subscription that is confirmed now"))
    }

    /// Returns the channel with its secrets, if the cluster knows it and this node can verify it.
    fn channel(&self, name: &str) -> Result<&ChannelConfig, WebhookResponse> {
        let channels = self.known_channels.borrow().clone();
        let Some(channels) = channels else {
            return Err(retry_later("this node is not part of a cluster yet"));
        };
        match (channels.there.contains(name), self.config.channel(name)) {
            (true, Some(channel)) => Ok(channel),
            (true, None) => Err(retry_later("this node has no secret of this channel")),
            // The config file may name a channel before the cluster knows it, and after its removal.
            (false, Some(_)) if !channels.removed.contains(name) => {
                Err(retry_later("the cluster does not know this channel yet"))
            }
            (false, _) => Err(refuse(StatusCode::NOT_FOUND, "there is no such channel")),
        }
    }
}

fn signed<'a>(head: &'a Parts, body: &'a [u8]) -> parsing::SignedRequest<'a> {
    parsing::SignedRequest {
        method: &head.method,
        target: head.uri.path_and_query().map_or("/", |target| target.as_str()),
        headers: &head.headers,
        body,
        now_ms: clock::machine_ms(),
    }
}

/// The channel that a path names: `/webhooks/{channel}`, with or without a slash or a secret after it.
fn channel_name(uri: &Uri) -> Option<&str> {
    let rest = uri.path().strip_prefix("/webhooks/")?;
    Some(rest.split_once('/').map_or(rest, |(name, _)| name))
}

/// Turns transient errors into a 503. SNS treats any 4xx as final and drops the message.
fn for_sns((status, body): WebhookResponse) -> WebhookResponse {
    match status {
        StatusCode::REQUEST_TIMEOUT | StatusCode::BAD_REQUEST => {
            (StatusCode::SERVICE_UNAVAILABLE, body)
        }
        status => (status, body),
    }
}

fn accepted(id: &str, dead: Option<String>) -> WebhookResponse {
    match dead {
        None => (StatusCode::OK, json!({ "accepted": true, "id": id })),
        Some(reason) => {
            (StatusCode::ACCEPTED, json!({ "accepted": true, "id": id, "dead_letter": reason }))
        }
    }
}

fn ignored(reason: &str) -> WebhookResponse {
    (StatusCode::OK, json!({ "accepted": true, "ignored": reason }))
}

fn refuse(status: StatusCode, message: &str) -> WebhookResponse {
    (status, json!({ "accepted": false, "error": message }))
}

fn retry_later(message: &str) -> WebhookResponse {
    refuse(StatusCode::SERVICE_UNAVAILABLE, message)
}

fn respond((status, body): WebhookResponse) -> PublicResponse {
    let mut response = Response::builder().status(status).header(CONTENT_TYPE, "application/json");
    if status == StatusCode::SERVICE_UNAVAILABLE {
        response = response.header(RETRY_AFTER, RETRY_AFTER_S);
    }
    // Senders often log the headers of an answer and not its body.
    if let Some(Ok(id)) = body.get("id").and_then(Value::as_str).map(HeaderValue::from_str) {
        response = response.header(DELIVERY, id);
    }
    let json = Full::<Bytes>::from(serde_json::to_vec(&body).unwrap_or_default());
    response.body(json.map_err(io::Error::other).boxed_unsync()).unwrap_or_default()
}

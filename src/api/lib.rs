//! The admin listener: the API under `/v1` and `/cluster`, metrics, probes, and the reference.
//!
//! Each area lists its handlers in `ROUTES`, in its `mod.rs` or `lib.rs`. This crate assembles them. Four folders are crates of
//! their own, so that they compile in parallel:
//!
//! | crate | holds | uses |
//! | --- | --- | --- |
//! | [`context`] | the node behind a request; tokens, routes, parsing, proposals and errors | |
//! | [`inventory`] | stock, orders, previews and undo | `context` |
//! | [`imports`] | files of stock, receipts and listings; stocktakes; feeds | `context`, `inventory` |
//! | [`attention`] | everything that waits for a person; notifications; audits | `context`, `inventory` |
//!
//! | module | holds |
//! | --- | --- |
//! | `channels` | connections, catalogues, listings, policies, pushes, drifts, and going live |
//! | `queue` | topics, messages, dead letters and schedules |
//! | `people` | people, their invitations, passwords, second factors and sessions |
//! | `access` | the list of all credentials, and their revocation |
//! | `settings` | mail, chats, backups, endpoints and tokens that the cluster keeps |
//! | `cluster` | members, backups, probes and metrics |
//! | `openapi` | the `OpenAPI` document, its examples, and the reference page |
#![forbid(unsafe_code)]

pub mod access;
mod caches;
mod channels;
mod cluster;
mod openapi;
#[cfg(test)]
mod operations_tests;
pub mod people;
mod queue;
mod settings;

use std::convert::Infallible;
use std::sync::Arc;

use axum::Router;
use axum::middleware;
use axum::response::Response;
use http_body_util::BodyExt as _;
use hyper::header::{HeaderValue, STRICT_TRANSPORT_SECURITY};
use hyper::service::{Service as _, service_fn};
use hyper::{Method, Request, Uri};
use hyper_util::service::TowerToHyperService;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use utoipa_axum::router::OpenApiRouter;

use config::Scope;
pub use context::access::AccessCache;
pub use context::{AdminApi, AdminParts, Turns};
use context::{BODY_BYTES_MAX, http};
pub use imports;
use node::listen::{self, ClientBody};
use node::webhook::{CONSENTS, ConsolePages, FEEDS, FeedUploads, PublicResponse};

/// Most connections at once. Further ones wait.
const CONNECTIONS_MAX: usize = 512;

const ROUTES: &[&[http::route::Route]] = &[
    access::ROUTES,
    attention::ROUTES,
    attention::audits::ROUTES,
    inventory::changes::ROUTES,
    channels::live::ROUTES,
    channels::ROUTES,
    channels::connect::ROUTES,
    cluster::ROUTES,
    imports::feeds::ROUTES,
    http::ROUTES,
    imports::ROUTES,
    imports::stocktakes::ROUTES,
    openapi::ROUTES,
    inventory::orders::ROUTES,
    people::ROUTES,
    queue::ROUTES,
    settings::ROUTES,
    inventory::stock::ROUTES,
];

/// The operations, by the scope that they need.
fn routes() -> [(OpenApiRouter<AdminApi>, Option<Scope>); 6] {
    use Scope::{Admin, Queue, Read, Stock, Write};
    [Some(Read), Some(Stock), Some(Queue), Some(Write), Some(Admin), None].map(|scope| {
        let routes = ROUTES.iter().copied().flatten().filter(|route| route.scope == scope);
        (routes.fold(OpenApiRouter::new(), |group, route| group.routes(route.described())), scope)
    })
}

fn router(admin: &AdminApi) -> (Router<AdminApi>, utoipa::openapi::OpenApi) {
    let mut all = OpenApiRouter::with_openapi(openapi::describe::base());
    for (mut group, scope) in routes() {
        openapi::describe::complete(group.get_openapi_mut(), scope);
        if let Some(scope) = scope {
            let parameters = http::parameters::of(group.get_openapi());
            let state = Arc::new(http::access::Guard { admin: admin.clone(), scope, parameters });
            group = group.layer(middleware::from_fn_with_state(state, http::access::check));
        }
        all = all.merge(group);
    }
    all.split_for_parts()
}

/// Handles requests by one config. Cheap to clone.
#[derive(Clone)]
pub struct Api {
    admin: AdminApi,
    router: Router,
    recording: Option<openapi::recorded::Recording>,
}

impl Api {
    /// The API of a node. `router` has the [routes](routed) of `admin`, and may have more.
    #[must_use]
    pub fn new(admin: AdminApi, mut router: Router) -> Self {
        if admin.config.console_has_public_certificate() {
            router = router.layer(middleware::map_response(require_https));
        }
        Self { admin, router, recording: openapi::recorded::Recording::from_environment() }
    }

    async fn handle(self, mut request: Request<ClientBody>) -> Result<Response, Infallible> {
        http::access::identify_client(&self.admin, &mut request);
        let Some(work) = queue::workers::WorkRequest::admit(&self.admin, &mut request) else {
            return TowerToHyperService::new(self.router).call(request).await;
        };
        let recording =
            self.recording.map(|file| (file, openapi::recorded::method_and_path(&request)));
        let response = work.handle(self.admin, request).await;
        Ok(match recording {
            Some((file, requested)) => file.record(&requested, response).await,
            None => response,
        })
    }
}

/// Adds HSTS for a year. It leaves out subdomains, which may belong to other servers.
async fn require_https(mut response: Response) -> Response {
    response
        .headers_mut()
        .insert(STRICT_TRANSPORT_SECURITY, HeaderValue::from_static("max-age=31536000"));
    response
}

/// The routes of the API.
pub fn routed(admin: AdminApi) -> Router {
    let (router, api) = router(&admin);
    let api = Arc::new(api);
    let router = router
        .fallback(async |uri: Uri| http::problem::not_found(&uri))
        .method_not_allowed_fallback(async |method: Method| {
            http::problem::method_not_allowed(&method)
        })
        .layer(axum::Extension(Arc::clone(&api)))
        .layer(axum::extract::DefaultBodyLimit::max(BODY_BYTES_MAX))
        .with_state(admin);
    openapi::recorded::around(router, &api)
}

/// Handles the requests to the public listener that are no webhooks.
#[must_use]
pub fn public(api: watch::Receiver<Api>) -> FeedUploads {
    Arc::new(move |request| {
        let admin = api.borrow().admin.clone();
        if request.uri().path().starts_with(CONSENTS) {
            Box::pin(channels::connect::consent::posted(admin, request))
        } else if request.uri().path().starts_with(FEEDS) {
            Box::pin(imports::feeds::uploaded(admin, request))
        } else {
            Box::pin(channels::connect::challenge::respond(admin, request))
        }
    })
}

/// Handles the requests that the public listener has for the console.
#[must_use]
pub fn public_console(api: watch::Receiver<Api>) -> ConsolePages {
    Arc::new(move |request| {
        let newest = api.borrow().clone();
        Box::pin(console_page(newest, request))
    })
}

async fn console_page(api: Api, request: Request<ClientBody>) -> PublicResponse {
    let Ok(response) = Box::pin(http::request_id::identified(api.handle(request))).await;
    response.map(|body| body.map_err(std::io::Error::other).boxed_unsync())
}

/// Serves until `stop`, then finishes what is in progress. Each request is handled by the newest `api`.
pub async fn serve(listener: listen::Listener, api: watch::Receiver<Api>, stop: CancellationToken) {
    let service = service_fn(move |request| {
        http::request_id::identified(api.borrow().clone().handle(request))
    });
    let connections_max = listen::room("the API", CONNECTIONS_MAX, 4);
    listen::serve("the API", listener, connections_max, service, stop).await;
}

/// Runs the tasks that belong to one config, until `stop`: those of [`attention::run`], the warming of caches, and the
/// classification of old references.
pub async fn run_tasks(admin: AdminApi, stop: CancellationToken) {
    tokio::join!(
        Box::pin(attention::run(admin.clone(), stop.clone())),
        stop.run_until_cancelled(Box::pin(caches::keep_warm(&admin))),
        stop.run_until_cancelled(Box::pin(inventory::stock::documents::origins::run(&admin))),
    );
}

/// Fetches the files of feeds when they are due. Each is handled by the newest `api`.
pub async fn fetch_feeds(api: watch::Receiver<Api>) {
    imports::feeds::fetch_due(move || api.borrow().admin.clone()).await;
}

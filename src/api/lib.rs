//! The admin listener: the API under `/v1` and `/cluster`, metrics, probes, and the reference.
//!
//! Each area lists its handlers in `ROUTES`, in its `mod.rs`.
//!
//! | folder | holds |
//! | --- | --- |
//! | `stock` | levels, movements, SKUs, locations, reservations, forecasts and exports |
//! | `orders` | orders, their timelines, and the events behind them |
//! | `channels` | connections, catalogues, listings, policies, pushes and drifts |
//! | `imports` | files of stock, receipts and listings |
//! | `changes` | previews, undo, and going live |
//! | `feeds` | files of levels that arrive regularly |
//! | `attention` | everything that waits for a person, and when to send a notification |
//! | `audits` | checks of the channels and of the ledger |
//! | `queue` | topics, messages, dead letters and schedules |
//! | `people` | people, their invitations, passwords, second factors and sessions |
//! | `access` | the list of all credentials, their last use and their revocation |
//! | `settings` | mail, chats, backups, endpoints and tokens that the cluster keeps |
//! | `cluster` | members, backups, probes and metrics |
//! | `openapi` | the `OpenAPI` document, its examples, and the reference page |
//! | `wording` | counts and stored reasons in texts for people |
//! | `http` | shared: tokens, routes, parsing, proposals, views and errors |
#![forbid(unsafe_code)]

pub mod access;
pub mod attention;
mod audits;
mod caches;
mod changes;
mod channels;
mod cluster;
pub mod feeds;
mod http;
pub mod imports;
mod openapi;
mod orders;
pub mod people;
mod queue;
mod settings;
mod stock;
mod wording;

use std::convert::Infallible;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, RwLockReadGuard};
use std::time::Duration;

use ::cluster::{Raft, codec};
use axum::Router;
use axum::middleware;
use axum::response::Response;
use http_body_util::BodyExt as _;
use hyper::Request;
use hyper::header::{HeaderValue, STRICT_TRANSPORT_SECURITY};
use hyper::service::{Service as _, service_fn};
use hyper_util::service::TowerToHyperService;
use state::{Command, Reply};
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore, watch};
use tokio_util::sync::CancellationToken;
use utoipa_axum::router::OpenApiRouter;

pub use caches::PageCaches;
pub use channels::connect::test::ChannelTests;
use config::{Config, Scope};
use http::problem::Problem;
use node::clock::ClockWatch;
use node::credentials::Vault;
use node::escrow::Escrow;
use node::inbox::Inbox;
use node::listen::{self, ClientBody};
use node::metrics::NodeMetrics;
use node::queue::client::TopicsClient;
use node::replica::cluster_view::{ClusterMember, ClusterView as _};
use node::replica::history::History;
use node::replica::{Frozen, Replica, Shared};
use node::tls::NodeTls;
use node::webhook::{CONSENTS, ConsolePages, FEEDS, FeedUploads, PublicResponse};

/// Timeout of a commit that a request waits for.
const AGREEMENT: Duration = Duration::from_secs(5);
/// Most connections at once. Further ones wait.
const CONNECTIONS_MAX: usize = 512;
/// Requests that read the whole state at once. Further ones wait, so that they do not take the processors from
/// webhooks.
const STATE_READS_MAX: usize = 4;
/// Files that are in memory at once. Further ones wait.
const IMPORTS_MAX: usize = 2;
/// Most bytes of a request's body.
const BODY_BYTES_MAX: usize = 4 << 20;

/// The state of the admin listener. It is one pointer, because the router clones it several times for each request.
#[derive(Clone)]
pub struct AdminApi(Arc<AdminParts>);

impl From<AdminParts> for AdminApi {
    fn from(parts: AdminParts) -> Self {
        Self(Arc::new(parts))
    }
}

impl std::ops::Deref for AdminApi {
    type Target = AdminParts;

    fn deref(&self) -> &AdminParts {
        &self.0
    }
}

/// The parts of a node that the API uses.
#[derive(Clone)]
pub struct AdminParts {
    /// The node's config.
    pub config: Arc<Config>,
    /// This node's replica.
    pub replica: Shared,
    /// The log index of the replica, which can be read without waiting for its lock.
    pub applied: watch::Receiver<u64>,
    /// The log index up to which this node uses the cluster's settings.
    pub settings_applied: watch::Sender<u64>,
    /// Commits changes.
    pub raft: Raft,
    /// The inbox, which says whether webhooks can be made durable.
    pub inbox: Inbox,
    /// This node's quotas and reservations.
    pub escrow: Escrow,
    /// The node's metrics.
    pub metrics: Arc<NodeMetrics>,
    /// The client of the topics.
    pub topics: TopicsClient,
    /// The credentials of connected channels.
    pub vault: Vault,
    /// The node's certificates.
    pub tls: NodeTls,
    /// Judges jumps of the machine's clock.
    pub clock_watch: Arc<ClockWatch>,
    /// Limits on requests that run at once.
    pub turns: Turns,
    /// Stored tokens and last uses.
    pub access: Arc<access::AccessCache>,
    /// The caches of order lists and reports.
    pub caches: Arc<PageCaches>,
    /// The results that are kept between two lists of what waits for a person.
    pub attention: attention::AttentionCache,
    /// The newest test of each channel on this node.
    pub channel_tests: ChannelTests,
    /// Set a while before this node stops.
    pub is_stopping: Arc<AtomicBool>,
}

/// Limits on requests that run at once.
#[derive(Clone)]
pub struct Turns {
    /// Requests that read the whole state.
    state_reads: Arc<Semaphore>,
    /// Files that are read and imported.
    imports: Arc<Semaphore>,
    /// Requests that create the cluster.
    founding: Arc<Mutex<()>>,
    /// Passwords that are tried.
    passwords: Arc<people::passwords::Passwords>,
    /// Recent attempts to sign in.
    sign_ins: Arc<people::throttle::Throttle>,
}

impl Default for Turns {
    fn default() -> Self {
        let [state_reads, imports] =
            [STATE_READS_MAX, IMPORTS_MAX].map(|max| Arc::new(Semaphore::new(max)));
        Self {
            state_reads,
            imports,
            founding: Arc::default(),
            passwords: Arc::default(),
            sign_ins: Arc::default(),
        }
    }
}

impl AdminApi {
    /// The same API under another config.
    #[must_use]
    pub fn with_config(&self, config: Arc<Config>) -> Self {
        AdminParts { config, ..AdminParts::clone(self) }.into()
    }

    /// Locks this node's replica for reading.
    pub fn read(&self) -> RwLockReadGuard<'_, Replica> {
        node::replica::read(&self.replica)
    }

    /// Reads the current state on a thread of its own, which may take long: commands are applied meanwhile.
    async fn read_state<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Frozen, &History) -> Result<T, Problem> + Send + 'static,
    ) -> Result<T, Problem> {
        let (turn, frozen, history) = self.begin_state_read().await;
        let done = runtime::task::blocking(move || {
            // Keep the permit to the end of the work, even if the client has left.
            let _turn = turn;
            work(&frozen, &history)
        });
        done.await?
    }

    /// The part of [`read_state`](Self::read_state) that is compiled once.
    async fn begin_state_read(&self) -> (Option<OwnedSemaphorePermit>, Frozen, History) {
        let turn = Arc::clone(&self.turns.state_reads).acquire_owned().await.ok();
        let replica = self.read();
        (turn, replica.freeze(), replica.history())
    }

    /// The SKU that a text in a request names: see [`state::Data::sku_named`].
    fn sku(&self, text: &str) -> String {
        self.read().state().data().sku_named(text).into()
    }

    /// This node as a member of its cluster.
    #[must_use]
    pub fn member(&self) -> ClusterMember {
        ClusterMember {
            raft: self.raft.clone(),
            replica: Arc::clone(&self.replica),
            commit_seconds: self.metrics.commit_seconds.clone(),
        }
    }

    /// Proposes a command and waits for the reply.
    async fn propose(&self, command: &Command) -> Result<(u64, Reply), Problem> {
        self.check_replay()?;
        let reply = self.member().propose(command, AGREEMENT).await;
        let reply = reply.map_err(|error| self.raft_problem(error))?;
        let decoded = codec::decode(&reply.bytes)
            .map_err(|error| Problem::internal(format!("the reply cannot be read: {error}")))?;
        Ok((reply.index, decoded))
    }

    /// Proposes a change that has no result except success or rejection.
    async fn change(&self, command: &Command) -> Result<(), Problem> {
        if let Some(committed) = self.change_in_action(command) {
            return committed.await;
        }
        let (index, reply) = self.propose(command).await?;
        match reply {
            Reply::Done => self.caught_up(index).await,
            Reply::Rejected(reason) => Err(Problem::unprocessable("rejected", reason)),
            other => Err(Problem::internal(format!("unexpected reply {other:?}"))),
        }
    }

    /// Waits until this node's replica has applied an entry, so that the next request here sees the change.
    async fn caught_up(&self, index: u64) -> Result<(), Problem> {
        let mut applied = self.applied.clone();
        let come = tokio::time::timeout(AGREEMENT, applied.wait_for(|at| *at >= index)).await;
        match come {
            Ok(Ok(_)) => Ok(()),
            _ => Err(Problem::unavailable("the change is agreed on, not here yet".into())),
        }
    }

    /// Waits until this node's replica has applied everything that was committed before now.
    async fn barrier(&self) -> Result<(), Problem> {
        self.raft.barrier(AGREEMENT).await.map_err(|error| self.raft_problem(error))?;
        Ok(())
    }

    /// The problem of a failed proposal or barrier. It names the members of another release if they may be the cause.
    fn raft_problem(&self, error: impl Into<Problem>) -> Problem {
        let problem = error.into();
        match cluster::members::release_obstacle(&self.raft.status()) {
            Some(cause) if problem.is_passing() => problem.with_cause(&cause),
            _ => problem,
        }
    }

    /// Refuses work on the state while it lacks entries or migrations of an earlier release.
    fn check_replay(&self) -> Result<(), Problem> {
        if self.read().is_replaying() {
            return Err(Problem::not_begun(node::identity::IS_REPLAYING.into()));
        }
        Ok(())
    }

    /// Refuses a request that needs the channels and locations with which a cluster begins.
    fn check_is_set_up(&self) -> Result<(), Problem> {
        if self.read().state().data().seeded {
            Ok(())
        } else {
            Err(Problem::not_begun("this server is not set up yet".into()))
        }
    }
}

/// A random id (UUID version 4).
fn random_id() -> Result<String, Problem> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| Problem::internal(error.to_string()))?;
    Ok(uuid::Builder::from_random_bytes(bytes).into_uuid().to_string())
}

const ROUTES: &[&[http::route::Route]] = &[
    access::ROUTES,
    attention::ROUTES,
    audits::ROUTES,
    changes::ROUTES,
    channels::ROUTES,
    channels::connect::ROUTES,
    cluster::ROUTES,
    feeds::ROUTES,
    http::ROUTES,
    imports::ROUTES,
    imports::stocktakes::ROUTES,
    openapi::ROUTES,
    orders::ROUTES,
    people::ROUTES,
    queue::ROUTES,
    settings::ROUTES,
    stock::ROUTES,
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
        .fallback(http::problem::not_found)
        .method_not_allowed_fallback(http::problem::method_not_allowed)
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
            Box::pin(feeds::uploaded(admin, request))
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

//! The admin listener: the API under `/v1` and `/cluster`, metrics, probes, and the reference.
//!
//! | modules | hold |
//! | --- | --- |
//! | `stock`, `stock_at`, `movements`, `skus`, `lifecycle`, `locations`, `reservations`, `shortfalls`, `preorders` | stock |
//! | `stock_search`, `stock_days`, `reorder` | sorted lists of SKUs, a SKU by day, and the SKUs that run out next |
//! | `channels`, `manage`, `places`, `listings`, `allocation`, `pushes`, `drifts`, `explain` | channels and what they show |
//! | `attention` | everything that waits for a person; mail and chat |
//! | `connect` | the steps that connect a channel, and the cluster's key |
//! | `imports`, `changes`, `feeds` | files, their previews and their undo |
//! | `topics`, `messages`, `workers`, `bodies`, `dead_letters`, `schedules` | the queue |
//! | `orders`, `order_directory`, `order_way` | orders: the search, sorted lists, the way of one |
//! | `deliveries`, `delivery_status`, `notices` | lines of orders and dead letters, the way of one delivery, notices |
//! | `cluster_api`, `joining`, `verify`, `backup`, `export` | the cluster, new nodes, all data as files |
//! | `health`, `doctor` | probes and metrics; one verdict |
//! | `pages`, `describe`, `examples`, `recorded` | the reference, the `OpenAPI` document, and its check |
//! | `access`, `route`, `parameters`, `extract`, `calendar` | shared: tokens, routes, parsing |
//! | `propose`, `view`, `problem` | shared: proposals, JSON, errors |
#![forbid(unsafe_code)]

pub mod attention;
mod changes;
mod channels;
mod cluster;
pub mod feeds;
mod http;
pub mod imports;
mod openapi;
mod orders;
mod queue;
mod stock;

use std::convert::Infallible;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, RwLockReadGuard};
use std::time::Duration;

use ::cluster::{Raft, codec};
use axum::Router;
use axum::middleware;
use axum::response::Response;
use hyper::Request;
use hyper::service::{Service as _, service_fn};
use hyper_util::service::TowerToHyperService;
use state::{Command, Reply};
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore, watch};
use tokio_util::sync::CancellationToken;
use utoipa_axum::router::OpenApiRouter;

use self::http::route::routes;
use config::{Config, Scope};
use http::problem::Problem;
use node::credentials::Vault;
use node::escrow::Escrow;
use node::inbox::Inbox;
use node::listen::{self, ClientBody};
use node::metrics::NodeMetrics;
use node::queue::client::TopicsClient;
use node::replica::agreed::{ClusterMember, ClusterView as _};
use node::replica::history::History;
use node::replica::{Frozen, Replica, Shared};
use node::tls::NodeTls;
use node::webhook::{CONSENTS, FeedUploads};
pub use orders::directory::OrderDirectory;

/// Timeout of a commit that a request waits for.
const AGREEMENT: Duration = Duration::from_secs(5);
/// Most connections at once. Further ones wait.
const CONNECTIONS_MAX: usize = 512;
/// Requests that read the whole state at once. Further ones wait, so that they do not take the processors from
/// webhooks.
const LOOKS_MAX: usize = 4;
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
    /// Commits changes.
    pub raft: Raft,
    /// The inbox, which says whether webhooks can be made durable.
    pub inbox: Inbox,
    /// This node's quotas and reservations.
    pub escrow: Escrow,
    /// The node's metrics.
    pub measures: Arc<NodeMetrics>,
    /// The client of the topics.
    pub topics: TopicsClient,
    /// The credentials of connected channels.
    pub vault: Vault,
    /// The node's certificates.
    pub tls: NodeTls,
    /// Limits on requests that run at once.
    pub turns: Turns,
    /// The means to sort orders.
    pub order_directory: Arc<OrderDirectory>,
    /// The results that are kept between two lists of what waits for a person.
    pub attention: attention::AttentionCache,
    /// Set a while before this node stops.
    pub is_stopping: Arc<AtomicBool>,
}

/// Limits on requests that run at once.
#[derive(Clone)]
pub struct Turns {
    /// Requests that read the whole state.
    looks: Arc<Semaphore>,
    /// Files that are read and imported.
    imports: Arc<Semaphore>,
    /// Requests that create the cluster.
    founding: Arc<Mutex<()>>,
}

impl Default for Turns {
    fn default() -> Self {
        let [looks, imports] = [LOOKS_MAX, IMPORTS_MAX].map(|most| Arc::new(Semaphore::new(most)));
        Self { looks, imports, founding: Arc::default() }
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
    async fn look<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Frozen, &History) -> Result<T, Problem> + Send + 'static,
    ) -> Result<T, Problem> {
        let (turn, frozen, history) = self.begin_look().await;
        let done = base::task::blocking(move || {
            // Keep the permit to the end of the work, even if the client has left.
            let _turn = turn;
            work(&frozen, &history)
        });
        done.await?
    }

    /// The part of [`look`](Self::look) that is compiled once.
    async fn begin_look(&self) -> (Option<OwnedSemaphorePermit>, Frozen, History) {
        let turn = Arc::clone(&self.turns.looks).acquire_owned().await.ok();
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
            commit_seconds: self.measures.commit_seconds.clone(),
        }
    }

    /// Proposes a command and waits for the reply.
    async fn propose(&self, command: &Command) -> Result<(u64, Reply), Problem> {
        let reply = self.member().propose(command, AGREEMENT).await?;
        let decoded = codec::decode(&reply.bytes)
            .map_err(|error| Problem::internal(format!("the reply cannot be read: {error}")))?;
        Ok((reply.index, decoded))
    }

    /// Proposes a change that has no result except success or rejection.
    async fn change(&self, command: &Command) -> Result<(), Problem> {
        let (index, reply) = self.propose(command).await?;
        match reply {
            Reply::Done => self.caught_up(index).await,
            Reply::Rejected(why) => Err(Problem::unprocessable("rejected", why)),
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
        self.raft.barrier(AGREEMENT).await?;
        Ok(())
    }
}

/// A random id (UUID version 4).
fn random_id() -> Result<String, Problem> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| Problem::internal(error.to_string()))?;
    Ok(uuid::Builder::from_random_bytes(bytes).into_uuid().to_string())
}

/// The operations, by the scope that they need.
fn routes() -> [(OpenApiRouter<AdminApi>, Option<Scope>); 4] {
    [
        (reading(), Some(Scope::Read)),
        (writing(), Some(Scope::Write)),
        (operating(), Some(Scope::Admin)),
        (open(), None),
    ]
}

fn reading() -> OpenApiRouter<AdminApi> {
    OpenApiRouter::new()
        .routes(routes!(stock::get))
        .routes(routes!(stock::list))
        .routes(routes!(stock::movements))
        .routes(routes!(stock::days::get))
        .routes(routes!(stock::reorder::list))
        .routes(routes!(stock::export::reorder::export))
        .routes(routes!(stock::shortfalls::list))
        .routes(routes!(stock::preorders::list))
        .routes(routes!(attention::notices::list))
        .routes(routes!(attention::list))
        .routes(routes!(stock::locations::get))
        .routes(routes!(stock::export::export))
        .routes(routes!(orders::list))
        .routes(routes!(orders::deliveries::order))
        .routes(routes!(orders::timeline::get))
        .routes(routes!(orders::delivery_status::get))
        .routes(routes!(queue::topics::list))
        .routes(routes!(queue::topics::get))
        .routes(routes!(queue::dead_letters::messages))
        .routes(routes!(queue::dead_letters::dead))
        .merge(channels::pushes::questions())
        .merge(channels::drifts::questions())
        .merge(channels::allocation::reads())
        .routes(routes!(changes::list))
        .routes(routes!(changes::get))
        .routes(routes!(imports::receipt))
        .routes(routes!(imports::receipts))
        .routes(routes!(feeds::list))
        .routes(routes!(feeds::get))
        .routes(routes!(stock::skus::get))
        .routes(routes!(stock::lifecycle::kits))
        .routes(routes!(channels::places::get))
        .routes(routes!(stock::reservations::get))
        .routes(routes!(stock::reservations::list))
        .routes(routes!(channels::listings::list))
        .routes(routes!(channels::catalogue::get))
        .routes(routes!(channels::catalogue::list))
        .merge(channels::connect::reading())
        .routes(routes!(http::access::token))
        .routes(routes!(cluster::members::status))
        .routes(routes!(cluster::doctor::health))
        .routes(routes!(cluster::backup::status))
        .routes(routes!(cluster::health::metrics))
}

fn writing() -> OpenApiRouter<AdminApi> {
    OpenApiRouter::new()
        .routes(routes!(stock::movements::post))
        .routes(routes!(orders::close))
        .routes(routes!(stock::reservations::post))
        .routes(routes!(stock::reservations::confirm))
        .routes(routes!(stock::reservations::release))
        .routes(routes!(stock::reservations::extend))
        .routes(routes!(queue::messages::publish))
        .routes(routes!(queue::messages::lease))
        .routes(routes!(queue::messages::ack))
        .routes(routes!(queue::messages::nack))
        .routes(routes!(queue::messages::extend))
        .routes(routes!(queue::dead_letters::redrive))
        .routes(routes!(queue::dead_letters::forget))
        .routes(routes!(queue::dead_letters::remove))
        .routes(routes!(queue::topics::pause))
        .routes(routes!(queue::topics::resume))
        .routes(routes!(queue::topics::begin))
        .routes(routes!(queue::schedules::put))
        .routes(routes!(queue::schedules::delete))
        .routes(routes!(stock::skus::put))
        .routes(routes!(stock::lifecycle::rename))
        .routes(routes!(stock::lifecycle::merge))
        .routes(routes!(stock::lifecycle::archive))
        .routes(routes!(stock::lifecycle::unarchive))
        .routes(routes!(imports::skus))
        .routes(routes!(imports::kits))
        .routes(routes!(stock::locations::put))
        .routes(routes!(channels::places::put))
        .routes(routes!(channels::listings::post))
        .routes(routes!(channels::catalogue::put))
        .routes(routes!(channels::catalogue::read))
        .routes(routes!(channels::catalogue::unlink))
        .routes(routes!(imports::link))
        .merge(channels::pushes::operations())
        .merge(channels::drifts::operations())
        .merge(channels::allocation::writes())
        .routes(routes!(imports::layout))
        .routes(routes!(imports::stock))
        .routes(routes!(imports::receive))
        .routes(routes!(imports::listings))
        .routes(routes!(channels::connect::opening::post))
        .routes(routes!(changes::undo))
        .routes(routes!(feeds::send))
        .routes(routes!(feeds::accept))
        .routes(routes!(feeds::reject))
        .routes(routes!(attention::test))
}

fn operating() -> OpenApiRouter<AdminApi> {
    OpenApiRouter::new()
        .routes(routes!(queue::topics::put))
        .routes(routes!(queue::topics::delete))
        .routes(routes!(queue::topics::disband))
        .routes(routes!(feeds::put))
        .routes(routes!(feeds::delete))
        .merge(channels::connect::operating())
        .routes(routes!(cluster::verify::verify))
        .routes(routes!(cluster::members::init))
        .routes(routes!(cluster::members::add))
        .routes(routes!(cluster::joining::invite))
        .routes(routes!(cluster::members::recover))
        .routes(routes!(cluster::members::promote))
        .routes(routes!(cluster::members::demote))
        .routes(routes!(cluster::members::remove))
        .routes(routes!(cluster::members::former_disk_destroyed))
        .routes(routes!(cluster::members::transfer))
        .routes(routes!(cluster::members::snapshot))
        .routes(routes!(cluster::backup::backup))
        .routes(routes!(cluster::backup::restore))
}

/// The operations that need no token.
fn open() -> OpenApiRouter<AdminApi> {
    OpenApiRouter::new()
        .routes(routes!(cluster::health::healthz))
        .routes(routes!(cluster::health::readyz))
        .routes(routes!(cluster::joining::join))
        .routes(routes!(openapi::openapi))
        .routes(routes!(openapi::docs))
        .routes(routes!(openapi::dashboard))
}

fn router(admin: &AdminApi) -> (Router<AdminApi>, utoipa::openapi::OpenApi) {
    let mut all = OpenApiRouter::with_openapi(openapi::describe::base());
    for (mut group, scope) in routes() {
        openapi::describe::complete(group.get_openapi_mut(), scope);
        if let Some(scope) = scope {
            let known = http::parameters::of(group.get_openapi());
            let state = Arc::new(http::access::Guard { admin: admin.clone(), scope, known });
            group = group.layer(middleware::from_fn_with_state(state, http::access::check));
        }
        all = all.merge(group);
    }
    all.split_for_parts()
}

/// Answers requests by one config. Cheap to clone.
#[derive(Clone)]
pub struct Api {
    admin: AdminApi,
    router: Router,
    recording: Option<openapi::recorded::Recording>,
}

impl Api {
    /// The API of a node. `router` has the [routes](routed) of `admin`, and may have more.
    #[must_use]
    pub fn new(admin: AdminApi, router: Router) -> Self {
        Self { admin, router, recording: openapi::recorded::Recording::wanted() }
    }

    async fn answer(self, mut request: Request<ClientBody>) -> Result<Response, Infallible> {
        let Some(work) = queue::workers::WorkRequest::admit(&self.admin, &mut request) else {
            return TowerToHyperService::new(self.router).call(request).await;
        };
        let recording = self.recording.map(|file| (file, openapi::recorded::asked(&request)));
        let answer = work.answer(self.admin, request).await;
        Ok(match recording {
            Some((file, asked)) => file.note(&asked, answer).await,
            None => answer,
        })
    }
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

/// Answers the requests to the public listener that are no webhooks.
#[must_use]
pub fn public(admin: AdminApi) -> FeedUploads {
    let uploads = feeds::uploads(admin.clone());
    Arc::new(move |request| {
        if request.uri().path().starts_with(CONSENTS) {
            Box::pin(channels::connect::consent::posted(admin.clone(), request))
        } else {
            uploads(request)
        }
    })
}

/// Serves until `stop`, then finishes what is in progress. Each request is answered by the newest `api`.
pub async fn serve(listener: listen::Listener, api: watch::Receiver<Api>, stop: CancellationToken) {
    let service = service_fn(move |request| api.borrow().clone().answer(request));
    let connections_max = listen::room("the API", CONNECTIONS_MAX, 4);
    listen::serve("the API", listener, connections_max, service, stop).await;
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::Value;

    use super::*;

    fn description() -> Value {
        let mut all = OpenApiRouter::<AdminApi>::with_openapi(openapi::describe::base());
        for (mut group, scope) in routes() {
            openapi::describe::complete(group.get_openapi_mut(), scope);
            all = all.merge(group);
        }
        serde_json::to_value(openapi::examples::added(all.into_openapi())).unwrap()
    }

    fn references<'a>(value: &'a Value, found: &mut Vec<&'a str>) {
        match value {
            Value::Object(fields) => {
                found.extend(fields.get("$ref").and_then(Value::as_str));
                fields.values().for_each(|value| references(value, found));
            }
            Value::Array(items) => items.iter().for_each(|value| references(value, found)),
            _ => {}
        }
    }

    /// Returns true if a value has the types, the words and the required fields of a schema.
    fn fits(api: &Value, schema: &Value, value: &Value) -> bool {
        if let Some(reference) = schema["$ref"].as_str() {
            return fits(api, api.pointer(&reference[1..]).unwrap(), value);
        }
        let all = |key: &str| schema[key].as_array().cloned().unwrap_or_default();
        let has_type = |name: &Value| match name.as_str().unwrap() {
            "null" => value.is_null(),
            "boolean" => value.is_boolean(),
            "integer" => value.is_u64() || value.is_i64() && schema["minimum"].is_null(),
            "number" => value.is_number(),
            "string" => value.is_string(),
            "array" => value.is_array(),
            _ => value.is_object(),
        };
        let field_fits = |(name, field): (&String, &Value)| {
            fits(
                api,
                schema["properties"].get(name).unwrap_or(&schema["additionalProperties"]),
                field,
            )
        };
        schema.get("type").is_none_or(|one| {
            if one.is_array() { all("type").iter().any(has_type) } else { has_type(one) }
        }) && all("allOf").iter().all(|part| fits(api, part, value))
            && (schema["oneOf"].is_null() || all("oneOf").iter().any(|one| fits(api, one, value)))
            && (schema["enum"].is_null() || all("enum").contains(value))
            && all("required").iter().all(|name| value.get(name.as_str().unwrap()).is_some())
            && value.as_object().into_iter().flatten().all(field_fits)
            && value.as_array().into_iter().flatten().all(|item| fits(api, &schema["items"], item))
    }

    // A generator of clients fails on each of these, and a reader who copies a wrong example.
    #[test]
    fn the_description_is_whole() {
        let api = description();
        let mut found = Vec::new();
        references(&api, &mut found);
        for reference in found {
            let place = reference.trim_start_matches('#');
            assert!(api.pointer(place).is_some(), "{reference} leads nowhere");
        }
        let mut ids = BTreeSet::new();
        for (path, item) in api["paths"].as_object().unwrap() {
            for (method, operation) in item.as_object().unwrap() {
                let id = operation["operationId"].as_str().unwrap();
                assert!(ids.insert(id.to_string()), "{id} is there twice");
                let answers = operation["responses"].as_object().unwrap();
                let scope = operation["security"][0]["token"][0].as_str();
                let guarded = matches!(scope, Some("read" | "write" | "admin"));
                let refused = ["401", "403"].iter().all(|status| answers.contains_key(*status));
                assert_eq!(guarded, refused, "{method} {path}");
                for (status, answer) in answers {
                    let said = answer["description"].as_str().is_some_and(|said| !said.is_empty());
                    assert!(said, "{method} {path} {status} has no description");
                    let plain = answer["content"]["application/json"]["schema"]["$ref"].as_str();
                    assert_ne!(plain, Some("#/components/schemas/Problem"), "{method} {path}");
                    let json = &answer["content"]["application/json"];
                    if status.starts_with('2') && json["schema"].is_object() {
                        let example = &json["example"];
                        assert!(!example.is_null(), "{method} {path} {status} has no example");
                        assert!(fits(&api, &json["schema"], example), "{method} {path}: {example}");
                    }
                }
            }
        }
        let close = &api["paths"]["/v1/orders/{channel}/{order}/close"]["post"];
        assert_eq!(close["security"][0]["token"][0], "write");
        let order = &close["responses"]["200"]["content"]["application/json"]["example"];
        assert_eq!([&order["status"], &order["skus"][0]], ["closed", "MUG-01"], "{order}");
        let body = &api["paths"]["/cluster/init"]["post"]["requestBody"];
        assert_ne!(body["required"], true, "{body}");
        let leader = &api["paths"]["/readyz"]["get"]["parameters"][0];
        assert_eq!(leader["name"], "leader", "{leader}");
    }
}

//! The `OpenAPI` document: the handlers' descriptions, and what is common to all of them.

use utoipa::OpenApi;
use utoipa::openapi::path::{Operation, Parameter, ParameterBuilder, ParameterIn, PathItem};
use utoipa::openapi::response::{Response, Responses};
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{Content, Object, Ref, RefOr, Required, Schema, Type};

use config::Scope;
use context::changes::operations::takes_change_key;
use context::http::access::token_scope;
use node::queue::changes::{OrderChanged, StockChanged};
use schema::Named as _;

const JSON: &str = "application/json";
const PROBLEM: &str = "application/problem+json";
const PROBLEM_SCHEMA: &str = "#/components/schemas/Problem";

#[derive(OpenApi)]
#[openapi(
    info(
        title = "stockraft",
        description = "Operates one cluster: the ledger, its channels, and the nodes themselves. \
                       Every node responds; changes are forwarded to the leader. Errors are RFC 9457 \
                       problem documents. Quantities are whole units, times are RFC 3339 in UTC.",
        license(name = "Apache-2.0", identifier = "Apache-2.0"),
    ),
    security(("token" = [])),
    components(schemas(StockChanged, OrderChanged)),
)]
struct ApiDescription;

/// The parts of the document that concern the whole API.
pub(crate) fn base() -> utoipa::openapi::OpenApi {
    let mut api = ApiDescription::openapi();
    let scheme = SecurityScheme::Http(HttpBuilder::new().scheme(HttpAuthScheme::Bearer).build());
    api.components.get_or_insert_default().security_schemes.insert("token".into(), scheme.into());
    api
}

/// Adds the parts that the handlers do not list themselves: the scope, the responses of the token check and of the
/// request's parsing, the header `Change-Key`, and a text for every status.
pub(crate) fn complete(api: &mut utoipa::openapi::OpenApi, scope: Option<Scope>) {
    for operation in api.paths.paths.values_mut().flat_map(operations) {
        if let Some(scope) = scope {
            // Any one of the requirements suffices.
            let wider = token_scope(scope).is_part_of_write().then_some(Scope::Write);
            let scopes = wider.into_iter().chain([scope]);
            let required = |scope| SecurityRequirement::new("token", [token_scope(scope).name()]);
            operation.security = Some(scopes.map(required).collect());
        }
        if operation.operation_id.as_deref().is_some_and(takes_change_key) {
            operation.parameters.get_or_insert_default().push(RefOr::T(change_key()));
        }
        for status in implied(operation, scope) {
            let responses = &mut operation.responses.responses;
            responses.entry(status.into()).or_insert_with(|| RefOr::T(problem()));
        }
        describe(&mut operation.responses);
    }
}

fn change_key() -> Parameter {
    ParameterBuilder::new()
        .name("Change-Key")
        .parameter_in(ParameterIn::Header)
        .required(Required::False)
        .description(Some("Lists the request as a change. Undoable requests with one key share it"))
        .schema(Some(Object::with_type(Type::String)))
        .build()
}

/// The operations of a path.
pub(crate) fn operations(item: &mut PathItem) -> impl Iterator<Item = &mut Operation> {
    let PathItem { get, put, post, delete, .. } = item;
    [get, put, post, delete].into_iter().flatten()
}

/// Statuses that an operation may return whatever its handler does.
fn implied(operation: &Operation, scope: Option<Scope>) -> Vec<&'static str> {
    if scope.is_none() {
        return Vec::new();
    }
    // An unknown parameter is refused by each operation.
    let mut statuses = vec!["400", "401", "403", "500"];
    if operation.request_body.is_some() {
        statuses.extend(["408", "413", "422"]);
    }
    let mut parameters = operation.parameters.iter().flatten();
    if parameters.any(|one| matches!(one, RefOr::T(one) if one.name == "Idempotency-Key")) {
        statuses.push("422");
    }
    let mut parameters = operation.parameters.iter().flatten();
    if parameters.any(|one| matches!(one, RefOr::T(one) if one.parameter_in == ParameterIn::Path)) {
        statuses.push("404");
    }
    // Every change needs a commit of the cluster, and a reading may wait for one.
    statuses.push("503");
    statuses
}

fn problem() -> Response {
    let mut response = Response::new("");
    let content = Content::new(Some(Ref::new(PROBLEM_SCHEMA)));
    response.content.insert(PROBLEM.into(), RefOr::T(content));
    response
}

fn describe(responses: &mut Responses) {
    for (status, response) in &mut responses.responses {
        let RefOr::T(response) = response else { continue };
        if response.description.is_empty() {
            response.description = words(status).into();
        }
        if response.content.get(JSON).is_some_and(is_problem) {
            let content = response.content.swap_remove(JSON);
            response.content.extend(content.map(|content| (PROBLEM.to_string(), content)));
        }
    }
}

fn is_problem(content: &RefOr<Content>) -> bool {
    let RefOr::T(Content { schema: Some(RefOr::<Schema>::Ref(schema)), .. }) = content else {
        return false;
    };
    schema.ref_location == PROBLEM_SCHEMA
}

fn words(status: &str) -> &'static str {
    match status {
        "200" => "Done; what was asked for",
        "201" => "Created",
        "400" => "The request cannot be understood",
        "401" => "No valid token",
        "403" => "The token lacks the scope",
        "404" => "There is no such thing",
        "408" => "The body did not arrive in time",
        "409" => "It cannot be done as things are",
        "413" => "The body is too large",
        "422" => "The request is understood and wrong",
        "503" => "Not now: try again",
        _ => "This node failed",
    }
}

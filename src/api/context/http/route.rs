//! The tables of routes, one for each area.
//!
//! All handlers get one type here. Axum would otherwise compile its services again for each of them.

use axum::extract::Request;
use axum::handler::Handler;
use axum::response::{IntoResponse as _, Response};
use axum::routing::{MethodFilter, MethodRouter};
use futures::future::BoxFuture;
use utoipa::openapi::path::{HttpMethod, Operation, Paths};
use utoipa::openapi::{RefOr, Schema};
use utoipa_axum::PathItemExt;
use utoipa_axum::router::UtoipaMethodRouter;

use crate::AdminApi;
use crate::changes::history;
use config::Scope;
use schema::changes::CHANGE_KEY;

type NamedSchemas = Vec<(String, RefOr<Schema>)>;

/// A handler, and the functions that `#[utoipa::path]` generates for it.
pub struct Route {
    /// `None` if the route needs no token.
    pub scope: Option<Scope>,
    pub handler: fn(Request, AdminApi) -> BoxFuture<'static, Response>,
    pub path: fn() -> String,
    pub methods: fn() -> Vec<HttpMethod>,
    pub operation: fn() -> Operation,
    pub tags: fn() -> Vec<&'static str>,
    pub schemas: fn(&mut NamedSchemas),
}

impl Handler<(), AdminApi> for &'static Route {
    type Future = BoxFuture<'static, Response>;

    fn call(self, request: Request, admin: AdminApi) -> Self::Future {
        // Probes, metrics and the cluster's routes work during a replay.
        if request.uri().path().starts_with("/v1/")
            && let Err(problem) = admin.check_replay()
        {
            return Box::pin(std::future::ready(problem.into_response()));
        }
        if !request.method().is_safe() && request.headers().contains_key(CHANGE_KEY) {
            return Box::pin(history::handle(self, request, admin));
        }
        (self.handler)(request, admin)
    }
}

impl Route {
    /// The route with its description, for `OpenApiRouter::routes`.
    ///
    /// # Panics
    /// If the operation has no method.
    pub fn described(&'static self) -> UtoipaMethodRouter<AdminApi> {
        let (methods, mut operation) = ((self.methods)(), (self.operation)());
        for tag in (self.tags)() {
            operation.tags.get_or_insert_default().push(tag.into());
        }
        let filter = methods.iter().map(PathItemExt::to_method_filter).reduce(MethodFilter::or);
        let (mut schemas, mut paths) = (Vec::new(), Paths::new());
        (self.schemas)(&mut schemas);
        paths.add_path_operation((self.path)(), methods, operation);
        (schemas, paths, MethodRouter::new().on(filter.expect("an operation has a method"), self))
    }
}

/// A table of handlers by the scope that they need: `routes! { Read: get, list; Write: skus::put; }`. `Open` needs no token.
#[macro_export]
macro_rules! routes {
    (@scope Open) => { None };
    (@scope $scope:ident) => { Some(config::Scope::$scope) };
    ($($scope:ident: $($($handler:ident)::+),+;)+) => {
        &[$($($crate::http::route::Route {
            scope: routes!(@scope $scope),
            handler: |request, admin| axum::handler::Handler::call($($handler)::+, request, admin),
            path: utoipa_axum::routes!(@path [path] of $($handler)::+),
            methods: utoipa_axum::routes!(@path [methods] of $($handler)::+),
            operation: utoipa_axum::routes!(@path [operation] of $($handler)::+),
            tags: utoipa_axum::routes!(@path [tags] of $($handler)::+),
            schemas: utoipa_axum::routes!(@path [schemas] of $($handler)::+),
        },)+)+]
    };
}
pub use routes;

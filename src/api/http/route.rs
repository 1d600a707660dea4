//! Routes whose handlers all have one type.
//!
//! Axum makes services of their own for each type of handler. For the routes of this API that took the compiler a tenth of
//! its time for the node.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter};

use crate::AdminApi;

type Answer = Pin<Box<dyn Future<Output = Response> + Send>>;

/// A handler of any type.
#[derive(Clone)]
struct AnyHandler(Arc<dyn Fn(Request, AdminApi) -> Answer + Send + Sync>);

impl Handler<(), AdminApi> for AnyHandler {
    type Future = Answer;

    fn call(self, request: Request, admin: AdminApi) -> Answer {
        (self.0)(request, admin)
    }
}

/// A router that passes requests of these methods to the handler. See [`routes`].
pub(crate) fn on<H, T>(methods: MethodFilter, handler: H) -> MethodRouter<AdminApi>
where
    H: Handler<T, AdminApi, Future = Answer> + Sync,
{
    let call = move |request, admin| handler.clone().call(request, admin);
    on_any(methods, AnyHandler(Arc::new(call)))
}

fn on_any(methods: MethodFilter, handler: AnyHandler) -> MethodRouter<AdminApi> {
    MethodRouter::new().on(methods, handler)
}

/// The route of a handler with its description, for `OpenApiRouter::routes`.
macro_rules! routes {
    ($handler:path) => {{
        use utoipa_axum::PathItemExt as _;
        let mut schemas = Vec::new();
        let (path, operation, methods) = utoipa_axum::routes!(@resolve_types $handler : schemas);
        let filter = methods.iter().map(|method| method.to_method_filter());
        let filter = filter.reduce(|all, one| all.or(one)).expect("an operation has a method");
        let mut paths = utoipa::openapi::path::Paths::new();
        paths.add_path_operation(&path, methods, operation);
        (schemas, paths, $crate::http::route::on(filter, $handler))
    }};
}
pub(crate) use routes;

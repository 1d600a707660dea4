//! Refuses unknown query parameters: a misspelt filter would otherwise match everything.

use std::collections::BTreeMap;

use axum::extract::{Query, Request};
use axum::http::Method;
use utoipa::openapi::path::{ParameterIn, PathItem};
use utoipa::openapi::{OpenApi, RefOr};

use crate::Problem;

/// The query parameters of each operation, by method and path.
pub type QueryParameters = BTreeMap<(&'static str, String), Vec<String>>;

/// Reads the parameters from the `OpenAPI` document of a group of operations.
#[must_use]
pub fn of(api: &OpenApi) -> QueryParameters {
    let mut parameters = BTreeMap::new();
    for (path, item) in &api.paths.paths {
        let PathItem { get, put, post, delete, .. } = item;
        for (method, operation) in [("GET", get), ("PUT", put), ("POST", post), ("DELETE", delete)]
        {
            let Some(operation) = operation else { continue };
            let all = operation.parameters.iter().flatten();
            let requested = all.filter_map(|one| match one {
                RefOr::T(one) => (one.parameter_in == ParameterIn::Query).then(|| one.name.clone()),
                RefOr::Ref(_) => None,
            });
            parameters.insert((method, path.clone()), requested.collect());
        }
    }
    parameters
}

/// Returns an error if the operation of a request lacks one of its parameters.
pub(crate) fn misspelt(parameters: &QueryParameters, request: &Request) -> Result<(), Problem> {
    if request.uri().query().is_none() {
        return Ok(());
    }
    let method = match *request.method() {
        Method::GET | Method::HEAD => "GET",
        Method::PUT => "PUT",
        Method::POST => "POST",
        _ => "DELETE",
    };
    // In this order, a literal path comes before one with a placeholder.
    let path = request.uri().path();
    let mut parameters = parameters
        .iter()
        .filter(|((route_method, at), _)| *route_method == method && leads_to(at, path));
    let Some((_, parameters)) = parameters.next() else { return Ok(()) };
    let pairs = Query::<Vec<(String, String)>>::try_from_uri(request.uri());
    let pairs =
        pairs.map_err(|reason| Problem::bad_request(reason.body_text()).with_named_field())?.0;
    let Some((name, _)) = pairs.iter().find(|(name, _)| !parameters.contains(name)) else {
        return Ok(());
    };
    let taken = if parameters.is_empty() {
        "this takes none".to_string()
    } else {
        format!("this takes {}", parameters.join(", "))
    };
    Err(Problem::bad_request(format!("unknown parameter {name:?}: {taken}")).with_field(name))
}

/// Returns true if a path matches an operation's: `{…}` stands for any one part of it.
fn leads_to(operation: &str, path: &str) -> bool {
    let (mut requested, mut found) = (operation.split('/'), path.split('/'));
    loop {
        match (requested.next(), found.next()) {
            (None, None) => return true,
            (Some(requested), Some(found)) if requested == found || requested.starts_with('{') => {}
            _ => return false,
        }
    }
}

#[cfg(test)]
mod tests {
    use axum::body::Body;

    use super::*;

    // A misspelt filter would show everything, or delete it.
    #[test]
    fn what_is_misspelt_is_named_with_what_there_is() {
        let operation = |method, path: &str, names: &[&str]| {
            let names = names.iter().map(ToString::to_string).collect::<Vec<_>>();
            ((method, path.to_string()), names)
        };
        let known: QueryParameters = BTreeMap::from([
            operation("GET", "/v1/topics/{topic}/dead", &["limit", "reason"]),
            operation("GET", "/v1/topics/all/dead", &["limit"]),
            operation("DELETE", "/v1/topics/{topic}/dead", &[]),
        ]);
        for (method, uri, reason) in [
            ("GET", "/v1/topics/t/dead", None),
            ("HEAD", "/v1/topics/t/dead?reason=x&limit=1", None),
            ("GET", "/v1/topics/t/dead?raeson=x", Some("\"raeson\": this takes limit, reason")),
            ("GET", "/v1/topics/t%2Fu/dead?limit=1&a%20b", Some("\"a b\"")),
            ("GET", "/v1/topics/all/dead?reason=x", Some("\"reason\": this takes limit")),
            ("DELETE", "/v1/topics/t/dead?limit=1", Some("this takes none")),
            ("GET", "/nowhere?raeson=x", None),
        ] {
            let request = Request::builder().method(method).uri(uri).body(Body::empty()).unwrap();
            let pairs = misspelt(&known, &request).err();
            let as_wanted = match (&pairs, reason) {
                (Some(pairs), Some(reason)) => pairs.detail().contains(reason),
                (pairs, reason) => pairs.is_none() && reason.is_none(),
            };
            assert!(as_wanted, "{method} {uri}: {pairs:?}");
        }
    }
}

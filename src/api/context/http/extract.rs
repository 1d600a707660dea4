//! Reads requests. If one cannot be used, the answer is a problem document that says why.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::RequestPartsExt as _;
use axum::body::Bytes;
use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderValue, StatusCode, request::Parts};
use axum::response::{IntoResponse, Response};
use parsing::json::{AnyJson, VALUES_MAX, check_values};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use utoipa::PartialSchema;
use utoipa::openapi::{RefOr, Schema};

use super::problem::named_field;
use crate::{BODY_BYTES_MAX, Problem};

/// How long a request's body may take to arrive.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// A body of JSON, whatever its content type says: `curl -d` calls it a form.
pub struct Json<T>(pub T);

/// A complete body.
pub struct RequestBody(pub Bytes);

pub struct Path<T>(pub T);

pub struct Query<T>(pub T);

impl<S: Send + Sync> FromRequest<S> for RequestBody {
    type Rejection = Problem;

    async fn from_request(request: Request, state: &S) -> Result<Self, Problem> {
        let body = tokio::time::timeout(BODY_TIMEOUT, Bytes::from_request(request, state)).await;
        let body = body.map_err(|_| Problem::timeout("the body did not arrive in time"))?;
        body.map(Self).map_err(|rejection| match rejection.status() {
            StatusCode::PAYLOAD_TOO_LARGE => {
                Problem::too_large(format!("a body has at most {BODY_BYTES_MAX} bytes"))
            }
            _ => Problem::bad_request(rejection.body_text()),
        })
    }
}

impl RequestBody {
    /// The body as JSON.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, Problem> {
        check_values(&self.0, VALUES_MAX)
            .map_err(|reason| Problem::too_large(format!("the body is too large: {reason}")))?;
        self.parse()
    }

    /// Like `json`, for a type with raw JSON fields. Those fields are validated as if they were parsed.
    pub fn json_with_raw<T: DeserializeOwned>(&self) -> Result<T, Problem> {
        self.json::<AnyJson>().and_then(|AnyJson| self.parse())
    }

    fn parse<T: DeserializeOwned>(&self) -> Result<T, Problem> {
        let error = match serde_json::from_slice(&self.0) {
            Ok(parsed) => return Ok(parsed),
            Err(error) => error,
        };
        if !error.is_data() {
            return Err(Problem::bad_request(format!("the body is no JSON: {error}")));
        }
        if let Some(body) = self.with_integers() {
            return body.parse();
        }
        // Tracking the path allocates for each key, so only a wrong body pays for it.
        let mut parser = serde_json::Deserializer::from_slice(&self.0);
        let tracked = serde_path_to_error::deserialize::<_, T>(&mut parser).err();
        Err(invalid_body(&error, tracked.as_ref().map(serde_path_to_error::Error::path)))
    }

    /// The body with `2` for each `2.0`, if it has any. Both are integers in JSON Schema.
    fn with_integers(&self) -> Option<Self> {
        let mut body: Value = serde_json::from_slice(&self.0).ok()?;
        (convert_whole_numbers(&mut body) > 0).then(|| Self(body.to_string().into()))
    }

    /// The body as JSON; the default value if the body is empty or null.
    pub fn json_or_default<T: Default + DeserializeOwned>(&self) -> Result<T, Problem> {
        if self.0.is_empty() || self.0.trim_ascii() == b"null" {
            Ok(T::default())
        } else {
            self.json()
        }
    }

    /// The body as JSON, which may be the response `A` of a `GET`. The members that only that response has are ignored, and
    /// all other unknown ones are refused.
    pub fn json_of_response<T: DeserializeOwned + PartialSchema, A: PartialSchema>(
        &self,
    ) -> Result<T, Problem> {
        let mut sent: serde_json::Map<String, Value> = self.json()?;
        let (own, response_fields) = (members(T::schema()), members(A::schema()));
        sent.retain(|member, _| own.contains(member) || !response_fields.contains(member));
        if let Some(member) = sent.keys().find(|member| !own.contains(*member)) {
            let fields =
                own.iter().map(|field| format!("`{field}`")).collect::<Vec<_>>().join(", ");
            return Err(Problem::unprocessable(
                "invalid_body",
                format!("unknown field `{member}`, expected one of {fields}"),
            )
            .with_field(member));
        }
        Self(Value::Object(sent).to_string().into()).parse()
    }

    /// The body as JSON, which may only have these members. For types with flattened parts, which would ignore an
    /// unknown member: a misspelt filter would match everything.
    pub fn json_of<T: DeserializeOwned>(&self, members: &[&str]) -> Result<T, Problem> {
        let sent: BTreeMap<String, Value> = self.json()?;
        match sent.keys().find(|member| !members.contains(&member.as_str())) {
            None => self.json(),
            Some(member) => {
                let fields = members.join(", ");
                let reason = format!("unknown field `{member}`, expected one of {fields}");
                Err(Problem::unprocessable("invalid_body", reason).with_field(member))
            }
        }
    }
}

fn invalid_body(error: &serde_json::Error, path: Option<&serde_path_to_error::Path>) -> Problem {
    // The parser has no accessor for its message without the position.
    let position = format!(" at line {} column {}", error.line(), error.column());
    let text = error.to_string();
    let reason = text.trim_end_matches(&position);
    let problem = Problem::unprocessable("invalid_body", reason).with_error(None, reason);
    let Some(path) = path.filter(|path| path.iter().next().is_some()) else {
        return problem.with_named_field();
    };
    let located = problem.at(&path.to_string());
    // The path of a missing field ends at its parent, and only the message has its name.
    match named_field(reason) {
        Some(name) if reason.starts_with("missing field") => {
            located.with_field(&format!("{path}.{name}"))
        }
        _ => located,
    }
}

/// Replaces each float without a fraction by an integer, and returns their number.
fn convert_whole_numbers(value: &mut Value) -> usize {
    /// Larger floats may have been rounded.
    const EXACT_MAX: f64 = 1e15;
    match value {
        Value::Array(items) => items.iter_mut().map(convert_whole_numbers).sum(),
        Value::Object(fields) => fields.values_mut().map(convert_whole_numbers).sum(),
        Value::Number(number) if number.is_f64() => {
            let exact = number.as_f64().filter(|float| float.abs() <= EXACT_MAX);
            let Some(Ok(whole)) = exact.map(|float| float.to_string().parse::<i64>()) else {
                return 0;
            };
            *number = whole.into();
            1
        }
        _ => 0,
    }
}

/// The members of an object, without those of its flattened parts.
fn members(schema: RefOr<Schema>) -> Vec<String> {
    match schema {
        RefOr::T(Schema::Object(object)) => object.properties.into_keys().collect(),
        RefOr::T(Schema::AllOf(parts)) => parts.items.into_iter().flat_map(members).collect(),
        _ => Vec::new(),
    }
}

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Json<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, state: &S) -> Result<Self, Problem> {
        RequestBody::from_request(request, state).await?.json().map(Self)
    }
}

impl<T: Serialize> IntoResponse for Json<T> {
    fn into_response(self) -> Response {
        json_response(serde_json::to_vec(&self.0))
    }
}

fn json_response(body: serde_json::Result<Vec<u8>>) -> Response {
    match body {
        Ok(body) => {
            ([(CONTENT_TYPE, HeaderValue::from_static("application/json"))], body).into_response()
        }
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

impl<T: DeserializeOwned + Send + 'static, S: Send + Sync> FromRequestParts<S> for Path<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let path = parts.extract::<axum::extract::Path<T>>().await;
        path.map(|path| Self(path.0)).map_err(|reason| Problem::bad_request(reason.body_text()))
    }
}

impl<T: DeserializeOwned + Send + 'static, S: Send + Sync> FromRequestParts<S> for Query<T> {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let query = axum::extract::Query::<T>::try_from_uri(&parts.uri);
        query
            .map(|query| Self(query.0))
            .map_err(|reason| Problem::bad_request(reason.body_text()).with_named_field())
    }
}

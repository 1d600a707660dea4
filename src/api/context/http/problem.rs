//! Errors of the API: RFC 9457 problem documents.

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use cluster::ProposeError;
use schema::errors::{CodedError, decode};
use schema::problem::{InputError, ProblemParameters, RequestOption};
use serde::Serialize;
use sheets::Hint;
use tokio::task::JoinError;
use utoipa::ToSchema;

use super::request_id;

/// The error, and what to do about it.
#[derive(Clone, Debug, Serialize, ToSchema)]
pub struct Problem {
    /// The code: a fixed name for the kind of problem. Branch on this, and never on `detail`.
    #[serde(rename = "type")]
    kind: &'static str,
    /// The kind in words.
    title: &'static str,
    /// The HTTP status.
    status: u16,
    /// The error in this case, in words.
    detail: String,
    /// The codes of `detail`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    detail_codes: Vec<CodedError>,
    /// Set for errors in a file or a body.
    #[serde(skip_serializing_if = "Option::is_none")]
    parameters: Option<Box<ProblemParameters>>,
    /// The field or parameter that is wrong.
    #[serde(skip)]
    field: Option<Box<str>>,
    /// True if nothing was begun, because no leader could be reached.
    #[serde(skip)]
    not_begun: bool,
}

/// A problem as it is sent. `openapi/additions.json` describes the further members, and lists the codes.
#[derive(Serialize)]
struct ProblemResponse<'a> {
    #[serde(flatten)]
    problem: &'a Problem,
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    request_id: Option<String>,
}

/// The field in an error that exists only as text, such as a stored reply. Checks write `path: reason`, and serde quotes a missing
/// or unknown name. Handlers use [`Problem::at`] instead.
#[must_use]
pub fn named_field(error: &str) -> Option<String> {
    let error = error.trim_start_matches("Failed to deserialize query string: ");
    let is_path = |path: &str| {
        path.starts_with(char::is_lowercase)
            && path.chars().all(|c| c.is_alphanumeric() || "_-.[]".contains(c))
    };
    let quoted = |text: &str, start: &str| {
        text.strip_prefix(start)?.split(['`', '"']).nth(1).map(String::from)
    };
    let Some((path, reason)) = error.split_once(": ").filter(|(path, _)| is_path(path)) else {
        let starts = ["missing field", "unknown field"];
        return starts.into_iter().find_map(|start| quoted(error, start));
    };
    let missing = quoted(reason, "missing field");
    Some(missing.map_or_else(|| path.to_owned(), |name| format!("{path}.{name}")))
}

impl Problem {
    fn new(status: StatusCode, kind: &'static str, title: &'static str, detail: String) -> Self {
        Self {
            kind,
            title,
            status: status.as_u16(),
            detail,
            detail_codes: Vec::new(),
            parameters: None,
            field: None,
            not_begun: false,
        }
    }

    /// Sets the field that is wrong.
    #[must_use]
    pub fn with_field(self, field: &str) -> Self {
        Self { field: Some(field.into()), ..self }
    }

    /// Sets the field that `detail` names, if any. This is for a text of the state, the config, a file's reader or a library.
    #[must_use]
    pub fn with_named_field(self) -> Self {
        Self { field: named_field(&self.detail).map(Into::into), ..self }
    }

    /// Sets the field that is wrong, and begins `detail` with it. A field that is set already becomes its member.
    #[must_use]
    pub fn at(self, field: &str) -> Self {
        let (path, detail) = match &self.field {
            Some(member) => (format!("{field}.{member}"), format!("{field}.{}", self.detail)),
            None => (field.to_owned(), format!("{field}: {}", self.detail)),
        };
        Self { field: Some(path.into()), detail, ..self }
    }

    /// An error for a value that is not allowed.
    pub fn invalid_field(field: &str, reason: impl Into<String>) -> Self {
        Self::unprocessable("invalid", reason).at(field)
    }

    /// Adds one of the errors that `detail` names.
    #[must_use]
    pub fn with_error(mut self, line: Option<u64>, reason: &str) -> Self {
        self.parameters.get_or_insert_default().errors.push(InputError {
            line,
            reason: reason.into(),
            reason_codes: decode(reason),
        });
        self
    }

    /// Adds an option that may fix the errors. `detail` names its flag.
    #[must_use]
    pub fn with_hint(mut self, hint: &Hint) -> Self {
        let option = match hint {
            Hint::Columns(_) => RequestOption::Columns,
            Hint::Sheet => RequestOption::Sheet,
            Hint::Location => RequestOption::Location,
            Hint::Locations(_) => RequestOption::Locations,
            Hint::NewSkus => RequestOption::NewSkus,
            Hint::SkipBad => RequestOption::SkipBad,
            Hint::Delivery => RequestOption::Delivery,
        };
        self.parameters.get_or_insert_default().options.push(option.into());
        Self { detail: format!("{} ({hint})", self.detail), ..self }
    }

    /// Adds a cause to the error's words.
    #[must_use]
    pub fn with_cause(self, cause: &str) -> Self {
        Self { detail: format!("{}; {cause}", self.detail), ..self }
    }

    /// The refusal of a request that is carried out without `unless_large`.
    #[must_use]
    pub fn implausible(warnings: &[String]) -> Self {
        let mut problem = Self::unprocessable("implausible", warnings.join("; "));
        problem.parameters.get_or_insert_default().options.push(RequestOption::UnlessLarge.into());
        problem
    }

    #[must_use]
    pub fn detail(&self) -> &str {
        &self.detail
    }

    /// Returns true if the error is transient, so that a retry may succeed.
    #[must_use]
    pub const fn is_passing(&self) -> bool {
        self.status == StatusCode::SERVICE_UNAVAILABLE.as_u16()
    }

    /// Returns true if nothing was begun, because no leader could be reached.
    #[must_use]
    pub const fn is_not_begun(&self) -> bool {
        self.not_begun
    }

    /// Returns true if the request may have been carried out, or may still be.
    #[must_use]
    pub const fn is_unknown(&self) -> bool {
        self.status == StatusCode::SERVICE_UNAVAILABLE.as_u16() && !self.not_begun
    }

    /// An error for a request that cannot be done now and certainly was not.
    #[must_use]
    pub fn not_begun(detail: String) -> Self {
        Self { not_begun: true, ..Self::unavailable(detail) }
    }

    pub fn bad_request(detail: impl Into<String>) -> Self {
        let title = "The request cannot be understood";
        Self::new(StatusCode::BAD_REQUEST, "bad_request", title, detail.into())
    }

    #[must_use]
    pub fn unauthorised() -> Self {
        let detail = "send a token of this cluster: `Authorization: Bearer …`".into();
        Self::new(StatusCode::UNAUTHORIZED, "unauthorised", "No valid token", detail)
    }

    #[must_use]
    pub fn wrong_login() -> Self {
        let detail = "the name or the password is wrong".into();
        Self::new(StatusCode::UNAUTHORIZED, "wrong_login", "No valid login", detail)
    }

    #[must_use]
    pub fn code_required(detail: &str) -> Self {
        Self::new(StatusCode::UNAUTHORIZED, "code_required", "No valid code", detail.into())
    }

    #[must_use]
    pub fn throttled(detail: String) -> Self {
        Self::new(StatusCode::TOO_MANY_REQUESTS, "throttled", "Too many attempts", detail)
    }

    #[must_use]
    pub fn forbidden(detail: String) -> Self {
        Self::new(StatusCode::FORBIDDEN, "forbidden", "The token lacks the scope", detail)
    }

    #[must_use]
    pub fn missing(detail: String) -> Self {
        Self::new(StatusCode::NOT_FOUND, "not_found", "There is no such thing", detail)
    }

    #[must_use]
    pub fn timeout(detail: &str) -> Self {
        let title = "The request took too long";
        Self::new(StatusCode::REQUEST_TIMEOUT, "timeout", title, detail.into())
    }

    #[must_use]
    pub fn conflict(kind: &'static str, detail: String) -> Self {
        Self::new(StatusCode::CONFLICT, kind, "It cannot be done as things are", detail)
    }

    #[must_use]
    pub fn too_large(detail: String) -> Self {
        Self::new(StatusCode::PAYLOAD_TOO_LARGE, "too_large", "The request is too large", detail)
    }

    pub fn unprocessable(kind: &'static str, detail: impl Into<String>) -> Self {
        let title = "The request is understood and wrong";
        Self::new(StatusCode::UNPROCESSABLE_ENTITY, kind, title, detail.into())
    }

    #[must_use]
    pub fn key_reused() -> Self {
        let reason = "this Idempotency-Key was used with another request in the last 24 hours";
        Self::unprocessable("idempotency_key_reused", reason)
    }

    #[must_use]
    pub fn unavailable(detail: String) -> Self {
        let title = "The cluster does not agree right now";
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", title, detail)
    }

    pub fn internal(detail: String) -> Self {
        tracing::error!(detail, request_id = request_id::current(), "a request failed");
        let title = "This node failed";
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, "internal", title, detail)
    }
}

impl From<ProposeError> for Problem {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::TooLarge { .. } => Self::too_large(error.to_string()),
            ProposeError::Unavailable(_) => Self::not_begun(error.to_string()),
            ProposeError::Unknown(_) => Self::unavailable(error.to_string()),
        }
    }
}

impl From<JoinError> for Problem {
    fn from(error: JoinError) -> Self {
        Self::internal(error.to_string())
    }
}

impl IntoResponse for Problem {
    fn into_response(mut self) -> Response {
        self.detail_codes = decode(&self.detail);
        let status = StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let field = self.field.take().map(String::from);
        let sent = ProblemResponse { problem: &self, field, request_id: request_id::current() };
        let body = serde_json::to_string(&sent).unwrap_or_default();
        let mut response = (status, body).into_response();
        let headers = response.headers_mut();
        let problem = header::HeaderValue::from_static("application/problem+json");
        headers.insert(header::CONTENT_TYPE, problem);
        if status == StatusCode::UNAUTHORIZED {
            let bearer = header::HeaderValue::from_static("Bearer");
            headers.insert(header::WWW_AUTHENTICATE, bearer);
        }
        if status == StatusCode::SERVICE_UNAVAILABLE {
            headers.insert(header::RETRY_AFTER, header::HeaderValue::from_static("1"));
        }
        response
    }
}

/// The problem of a path without a route.
#[must_use]
pub fn not_found(uri: &axum::http::Uri) -> Problem {
    Problem::missing(format!("there is nothing at {}; see /openapi.json", uri.path()))
}

/// The problem of a method that its path does not have.
#[must_use]
pub fn method_not_allowed(method: &axum::http::Method) -> Problem {
    let status = StatusCode::METHOD_NOT_ALLOWED;
    let detail = format!("{method} is not allowed here; see /openapi.json");
    Problem::new(status, "method_not_allowed", "The method is not allowed", detail)
}

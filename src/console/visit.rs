//! One request of a signed-in person, as a view sees it: its input, and the API.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use axum::Router;
use axum::body::{Body, Bytes, HttpBody as _};
use axum::http::header::{AUTHORIZATION, CONTENT_DISPOSITION, REFERER};
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, Request, StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::sync::SemaphorePermit;

use crate::filters::grouped;
use crate::form::{self, Field};
use crate::reply::{Outcome, Rejection, Reply};
use crate::sessions::Session;
use crate::{Console, HOME, access};
use client::{ApiCall, ApiRequest};
use runtime::http::Caller;
use schema::access::{TokenDetails, TokenScope};
use schema::errors::{CodedError, ErrorCode, worded};
use schema::problem::ProblemParameters;

/// Most bytes of a file. The command line takes larger ones.
const FILE_BYTES_MAX: usize = 256 << 20;
/// The longest key of an action that a browser may choose.
const ONCE_LEN_MAX: usize = 64;

/// A header as text.
pub(crate) fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

/// Reads a whole number in any usual form: `1,250`, `12 pcs`. `label` names its field.
pub(crate) fn whole(label: &str, text: &str) -> Result<i64, Rejection> {
    sheets::typed(label, text).map_err(|reason| Rejection::new(format!("{reason}.")))
}

/// The API, with a token.
pub(crate) struct ApiAccess {
    api: TowerToHyperService<Router>,
    authorization: String,
    /// The browser's connection, which the log names with a change.
    caller: Option<Caller>,
    /// The key that makes the writes of an action one change.
    change_key: Option<String>,
}

/// The parts of a problem document that a person reads.
#[derive(Default, Deserialize)]
struct Problem {
    #[serde(default, rename = "type")]
    kind: String,
    detail: String,
    #[serde(default)]
    detail_codes: Vec<CodedError>,
    parameters: Option<ProblemParameters>,
}

impl ApiAccess {
    pub(crate) fn new(console: &Console, parts: &Parts, token: &str) -> Self {
        Self {
            api: TowerToHyperService::new(console.api.clone()),
            authorization: format!("Bearer {token}"),
            caller: parts.extensions.get().cloned(),
            change_key: None,
        }
    }

    /// Sends a call. An answer that is no success becomes a refusal.
    async fn send(
        &self,
        call: &ApiRequest,
        key: Option<String>,
        file: Option<Body>,
    ) -> Result<Response, Rejection> {
        let target = call.target().map_err(|error| Rejection::internal(&error))?;
        let mut request = Request::builder().method(call.method()).uri(target);
        request = request.header(AUTHORIZATION, &self.authorization);
        if let Some(key) = key {
            request = request.header("idempotency-key", key);
        }
        if let Some(key) = &self.change_key {
            request = request.header(schema::changes::CHANGE_KEY, key);
        }
        if let Some(caller) = self.caller.clone() {
            request = request.extension(caller);
        }
        let json = || call.json().map(ToString::to_string).unwrap_or_default().into();
        let request = request.body(file.unwrap_or_else(json));
        let request =
            request.map_err(|error| Rejection::new(format!("This is too long: {error}.")))?;
        let Ok(response) = self.api.call(request).await;
        // Movements that are refused together have a result each, and no problem document.
        let has_results = response.status() == StatusCode::CONFLICT
            && header(response.headers(), "content-type") == Some("application/json");
        if response.status().is_success() || has_results {
            Ok(response)
        } else {
            Err(rejection(response).await)
        }
    }

    /// Sends a call, and returns the response's JSON.
    async fn json(
        &self,
        call: &ApiRequest,
        key: Option<String>,
        file: Option<Body>,
    ) -> Result<Value, Rejection> {
        parse(&bytes(self.send(call, key, file).await?).await?)
    }

    pub(crate) async fn fetch<T: DeserializeOwned>(
        &self,
        call: ApiCall<T>,
        key: Option<String>,
    ) -> Result<T, Rejection> {
        decode(&self.json(&call, key, None).await?)
    }
}

/// The refusal for an error of the API.
async fn rejection(response: Response) -> Rejection {
    let status = response.status();
    let problem = serde_json::from_slice::<Problem>(&bytes(response).await.unwrap_or_default());
    let Problem { kind, detail, detail_codes, parameters } =
        problem.unwrap_or_else(|_| Problem { detail: status.to_string(), ..Problem::default() });
    let mut rejection =
        Rejection::of_api(status, &worded(&detail, &detail_codes), &parameters.unwrap_or_default());
    rejection.needs_code = kind == "code_required";
    rejection.is_outdated = detail_codes.iter().any(|error| error.code == ErrorCode::DriftOutdated);
    rejection
}

fn file_too_large(bytes: usize) -> Rejection {
    let reason =
        format!("This is more than {} kB. Split it into several files.", grouped(bytes / 1000));
    Rejection::with(StatusCode::PAYLOAD_TOO_LARGE, reason)
}

async fn bytes(response: Response) -> Result<Bytes, Rejection> {
    let read = axum::body::to_bytes(response.into_body(), usize::MAX).await;
    read.map_err(|error| Rejection::internal(&error))
}

fn parse<T: DeserializeOwned>(json: &[u8]) -> Result<T, Rejection> {
    serde_json::from_slice(json).map_err(|error| Rejection::internal(&error))
}

/// Needs much less code for each type than [`parse`].
fn decode<T: DeserializeOwned>(json: &Value) -> Result<T, Rejection> {
    client::read(json).map_err(|error| Rejection::internal(&error))
}

/// One request of a signed-in person.
pub(crate) struct Visit {
    console: Arc<Console>,
    api: ApiAccess,
    pub(crate) session: Arc<Session>,
    /// The name and the scopes of the session's token.
    pub(crate) token: TokenDetails,
    pub(crate) parts: Parts,
    /// The fields of the query, and then those of an action's form. With a file, all are in the query.
    pub(crate) fields: Vec<Field>,
    pub(crate) file: Mutex<Option<Body>>,
    once: String,
    /// The changes that this request has asked the API for.
    changes: AtomicU32,
}

pub(crate) struct ChosenFile<'a> {
    pub(crate) name: String,
    pub(crate) bytes: Bytes,
    _turn: Option<SemaphorePermit<'a>>,
}

impl Visit {
    pub(crate) fn new(
        console: Arc<Console>,
        mut api: ApiAccess,
        session: Arc<Session>,
        token: TokenDetails,
        parts: Parts,
    ) -> Result<Self, Rejection> {
        let once = header(&parts.headers, "idempotency-key");
        let once = once.filter(|once| (1..=ONCE_LEN_MAX).contains(&once.len()));
        let once = once.map_or_else(access::random, |once| Ok(once.into()))?;
        api.change_key = Some(once.clone());
        let fields = form::decode(parts.uri.query().unwrap_or_default().as_bytes())?;
        let (file, changes) = (Mutex::default(), AtomicU32::default());
        Ok(Self { console, api, session, token, parts, fields, file, once, changes })
    }

    /// All values of a field, in order.
    pub(crate) fn values(&self, name: &str) -> Vec<String> {
        self.fields.iter().filter(|(key, _)| key == name).map(|(_, value)| value.clone()).collect()
    }

    /// The rows of a form's table: the first values of these fields, the second values, and so on.
    pub(crate) fn rows<const N: usize>(&self, names: [&str; N]) -> Vec<[String; N]> {
        let mut columns = names.map(|name| self.values(name).into_iter());
        let rows = columns.iter().map(ExactSizeIterator::len).min().unwrap_or(0);
        (0..rows)
            .map(|_| columns.each_mut().map(|column| column.next().unwrap_or_default()))
            .collect()
    }

    /// Returns true if the action is repeated with a flag: see [`repeat_url`](Self::repeat_url).
    pub(crate) fn has(&self, flag: &str) -> bool {
        self.fields.iter().any(|(name, _)| name == flag)
    }

    /// A suggestion for a reference, from the browser's time.
    pub(crate) fn new_reference(&self, prefix: &str) -> String {
        let now = i64::try_from(runtime::clock::now_ms()).unwrap_or_default();
        let zone = jiff::tz::TimeZone::get(self.zone()).unwrap_or(jiff::tz::TimeZone::UTC);
        let now = jiff::Timestamp::from_millisecond(now).unwrap_or_default().to_zoned(zone);
        format!("{prefix}-{}", now.strftime("%y%m%d-%H%M%S"))
    }

    /// The fields as a `T`. An empty field counts as missing. `T` must leave out the fields that a form repeats: read those with
    /// [`values`](Self::values) or [`rows`](Self::rows).
    pub(crate) fn input<T: DeserializeOwned>(&self) -> Result<T, Rejection> {
        form::typed(&self.fields)
    }

    /// The address that repeats this action, with a flag that answers its refusal.
    pub(crate) fn repeat_url(&self, flag: &str) -> String {
        let fields = serde_urlencoded::to_string(&self.fields).unwrap_or_default();
        format!("{}?{fields}&{flag}=true", self.parts.uri.path())
    }

    pub(crate) fn file_name(&self) -> Option<String> {
        let name = header(&self.parts.headers, "console-file")?;
        Some(percent_decode_str(name).decode_utf8_lossy().into())
    }

    /// Reads the file of the form, if one was chosen.
    pub(crate) async fn read_file(&self) -> Result<Option<ChosenFile<'_>>, Rejection> {
        let body = self.file.lock().take();
        let Some((name, body)) = self.file_name().zip(body) else { return Ok(None) };
        if !self.may_move_stock() {
            return Err(Rejection::of_api(
                StatusCode::FORBIDDEN,
                "this needs the scope write or stock",
                &ProblemParameters::default(),
            ));
        }
        let turn = self.console.files.acquire().await.ok();
        let bytes_max = FILE_BYTES_MAX.min(self.console.config.ingest.max_file.as_len());
        if usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX) > bytes_max {
            return Err(file_too_large(bytes_max));
        }
        match (self.console.spool)(Arc::clone(&self.console.config), body).await {
            Ok(bytes) if bytes.len() > bytes_max => Err(file_too_large(bytes_max)),
            Ok(bytes) => Ok(Some(ChosenFile { name, bytes, _turn: turn })),
            Err(response) => Err(rejection(response).await),
        }
    }

    /// A text that is the same if this action is repeated, and differs for each other action.
    pub(crate) fn once(&self) -> &str {
        &self.once
    }

    /// The browser's time zone, as the API takes it.
    pub(crate) fn zone(&self) -> &str {
        &self.session.zone
    }

    /// Returns true if the token may write. The API checks that; a page only hides the buttons that would be refused.
    pub(crate) fn may_write(&self) -> bool {
        self.token.allows(TokenScope::Write)
    }

    pub(crate) fn may_move_stock(&self) -> bool {
        self.token.allows(TokenScope::Stock)
    }

    pub(crate) fn is_admin(&self) -> bool {
        self.token.allows(TokenScope::Admin)
    }

    /// The address of a picture, if the operator allows its site.
    pub(crate) fn picture(&self, address: Option<&str>) -> Option<String> {
        address.filter(|address| self.console.config.console.allows(address)).map(Into::into)
    }

    /// The address of this node's public listener; empty if it is unknown.
    pub(crate) fn public_url(&self) -> String {
        self.console.config.public_urls().pop_first().unwrap_or_default()
    }

    /// Returns true if the console is on the public listener, which serves no other page.
    pub(crate) fn is_console_public(&self) -> bool {
        self.console.config.listen.public_console
    }

    /// The address of the page that sent this action.
    pub(crate) fn back(&self) -> String {
        let page = header(&self.parts.headers, REFERER.as_str());
        let page = page.and_then(|page| page.parse::<Uri>().ok());
        let page = page.as_ref().and_then(Uri::path_and_query).map(ToString::to_string);
        page.filter(|page| page.starts_with("/console/")).unwrap_or_else(|| HOME.into())
    }

    /// Each change of an action has a key of its own, so that the cluster makes it once if the action is repeated.
    fn key(&self, call: &ApiRequest) -> Option<String> {
        let number = || self.changes.fetch_add(1, Ordering::Relaxed);
        (call.method() != Method::GET).then(|| format!("console-{}-{}", self.once, number()))
    }

    /// The number of keyed writes that this request has sent.
    pub(crate) fn writes(&self) -> u32 {
        self.changes.load(Ordering::Relaxed)
    }

    /// Calls the API.
    pub(crate) fn fetch<T: DeserializeOwned>(
        &self,
        call: ApiCall<T>,
    ) -> impl Future<Output = Result<T, Rejection>> {
        let key = self.key(&call);
        self.api.fetch(call, key)
    }

    /// Reads a response whose raw JSON fields must keep their text, such as the bodies of messages.
    pub(crate) async fn fetch_verbatim<T: DeserializeOwned>(
        &self,
        call: ApiCall<T>,
    ) -> Result<T, Rejection> {
        parse(&bytes(self.api.send(&call, None, None).await?).await?)
    }

    /// Calls the API without an idempotency key, for a write that the view itself makes idempotent.
    pub(crate) async fn fetch_without_key<T: DeserializeOwned>(
        &self,
        call: ApiCall<T>,
    ) -> Result<T, Rejection> {
        self.api.fetch(call, None).await
    }

    /// Calls the API for a thing that may not exist.
    pub(crate) async fn find<T: DeserializeOwned>(
        &self,
        call: ApiCall<T>,
    ) -> Result<Option<T>, Rejection> {
        match self.fetch(call).await {
            Err(rejection) if rejection.status == StatusCode::NOT_FOUND => Ok(None),
            found => found.map(Some),
        }
    }

    /// Calls the API, and ignores the content of a success.
    pub(crate) fn call<T>(&self, call: ApiCall<T>) -> impl Future<Output = Result<(), Rejection>> {
        self.send(call.into())
    }

    async fn send(&self, call: ApiRequest) -> Result<(), Rejection> {
        self.api.send(&call, self.key(&call), None).await.map(drop)
    }

    /// Calls the API with a file as the body.
    pub(crate) async fn upload<T: DeserializeOwned>(
        &self,
        call: ApiCall<T>,
        file: Bytes,
    ) -> Result<T, Rejection> {
        decode(&self.api.json(&call, None, Some(file.into())).await?)
    }

    /// Passes a file of the API on to the browser.
    pub(crate) async fn download(&self, call: impl Into<ApiRequest>, name: &str) -> Outcome {
        let saved = [(CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\""))];
        Ok(Reply::File((saved, self.api.send(&call.into(), None, None).await?).into_response()))
    }
}

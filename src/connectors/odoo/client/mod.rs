//! Calls to an Odoo database, in the protocol of its version.
//!
//! Odoo 19 and later use JSON-2: arguments have names, and an error has a status. Odoo 15 to 18 use JSON-RPC: a key is
//! valid only with the login of its user, and each error has status 200. This client converts all answers to the form
//! of JSON-2.
//!
//! The client reads the server's version before the first call, and again after an error that an upgrade would explain.

use std::sync::Arc;

use bytes::Bytes;
use hyper::header::LOCATION;
use hyper::{HeaderMap, StatusCode};
use parking_lot::Mutex;
use serde_json::{Map, Value, json};

use super::locations::KnownLocations;
use super::setup::SetupCache;
use super::version::Version;
use crate::api::{ApiCall, ApiError, ChannelApi, Credential, HttpResponse, NoResponse, quoted};
use crate::source::IsMaster;

/// The error for a server that answers neither protocol.
pub(super) const NO_API: &str = "no API of Odoo responds there. Odoo 19 and later have /json/2, and Odoo 15 to 18 have /jsonrpc: look at \
    api.base_url, and set api.database if the host has several";
/// Names of the argument that JSON-RPC takes first and without a name.
const FIRST: [&str; 2] = ["ids", "vals_list"];

/// The address and credentials of a database.
#[derive(Clone, Debug)]
pub struct OdooSettings {
    /// `https://{host}`.
    pub base_url: String,
    /// The API key. In Odoo 19 it is valid for three months at most.
    pub key: Credential,
    /// The database, if a host has several. JSON-RPC always needs it.
    pub database: Option<String>,
    /// The login of the key's user, which JSON-RPC needs.
    pub login: Option<String>,
}

impl OdooSettings {
    /// Reads the settings from the config; `None` if some are missing.
    #[must_use]
    pub fn of(api: &crate::settings::ApiConfig) -> Option<Self> {
        Some(Self {
            base_url: api.base_url.clone(),
            key: api.token.as_ref()?.into(),
            database: api.database.clone(),
            login: api.login.clone(),
        })
    }
}

pub struct Odoo {
    api: ChannelApi,
    pub(super) settings: OdooSettings,
    session: Mutex<Option<OdooSession>>,
    pub(super) checked: KnownLocations,
    pub(super) setup: SetupCache,
    /// Only the stock of a master is read with its demand and its till sales.
    pub(super) is_master: IsMaster,
}

/// The version of the database, and the user for its calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct OdooSession {
    pub(super) version: Version,
    /// The key's user. Each call of JSON-RPC names it; JSON-2 finds it by the key.
    pub(super) user: Option<u64>,
}

impl Odoo {
    /// Creates the client without a call. The error says what is wrong with the URL.
    pub fn new(settings: OdooSettings) -> Result<Self, String> {
        let api = ChannelApi::of_json(&settings.base_url)?;
        Ok(Self {
            api,
            settings,
            session: Mutex::default(),
            checked: KnownLocations::default(),
            setup: SetupCache::default(),
            is_master: Arc::new(|| false),
        })
    }

    /// Sets the function that says whether the ledger follows the database's stock.
    pub(super) fn with_master(self, is_master: IsMaster) -> Self {
        Self { is_master, ..self }
    }

    /// Creates a client for a known version, which it does not ask the server for.
    #[cfg(test)]
    pub(crate) fn of_version(settings: OdooSettings, major: u16) -> Self {
        let version = Version::new(major, 0);
        let user = (!version.has_json2()).then_some(7);
        let odoo = Self::new(settings).unwrap();
        odoo.keep(Some(OdooSession { version, user }));
        odoo
    }

    /// The session with the database. Asks the server if there is none yet.
    pub(super) async fn session(&self) -> Result<OdooSession, ApiError> {
        let session = *self.session.lock();
        if let Some(session) = session {
            return Ok(session);
        }
        self.open(self.version().await?).await
    }

    /// Begins a session with a server of this version.
    pub(super) async fn open(&self, version: Version) -> Result<OdooSession, ApiError> {
        let user = if version.has_json2() { None } else { Some(self.user_of_key(version).await?) };
        let session = OdooSession { version, user };
        tracing::info!(%version, "an Odoo is spoken to");
        self.keep(Some(session));
        Ok(session)
    }

    fn keep(&self, session: Option<OdooSession>) {
        *self.session.lock() = session;
    }

    /// The server's version. Odoo 19 and later have a page for it. JSON-RPC has a call, which ends with Odoo 22.
    pub(super) async fn version(&self) -> Result<Version, ApiError> {
        let response = or_page(self.api.send(self.named(ApiCall::get("/web/version"))).await)?;
        let info = body(&response).pointer("/version_info").and_then(Version::of);
        if let Some(version) = info {
            return Ok(version);
        }
        if response.status.is_server_error() || response.status == StatusCode::TOO_MANY_REQUESTS {
            response.success()?;
        }
        let response = or_page(self.rpc("common", "version", &json!([])).await)?;
        let info = body(&response).pointer("/server_version_info").and_then(Version::of);
        match info {
            Some(version) if version < Version::FIRST => Err(ApiError::Unusable(format!(
                "this is Odoo {version}, and Odoo 15 or later is needed"
            ))),
            Some(version) => Ok(version),
            // The server may block everything but the API itself.
            None => Ok(Version::JSON2),
        }
    }

    /// The databases at this address; none if the server hides them.
    pub(super) async fn databases(&self) -> Result<Vec<String>, ApiError> {
        let call =
            ApiCall::post("/web/database/list").harmless_if(true).json(&json!({ "params": {} }));
        let response = unwrapped(or_page(self.api.send(call).await)?);
        Ok(serde_json::from_slice(&response.body).unwrap_or_default())
    }

    /// The id of the key's user, found by the login.
    async fn user_of_key(&self, version: Version) -> Result<u64, ApiError> {
        let settings = &self.settings;
        let (Some(login), Some(database)) = (&settings.login, &settings.database) else {
            let missing = [
                ("api.login", settings.login.is_none()),
                ("api.database", settings.database.is_none()),
            ];
            let missing: Vec<&str> = missing
                .into_iter()
                .filter_map(|(key, is_missing)| is_missing.then_some(key))
                .collect();
            return Err(ApiError::Unusable(format!(
                "this is Odoo {version}, which wants to know the login of the key's user and the database: set {}",
                missing.join(" and ")
            )));
        };
        let request = json!([database, login, settings.key.expose(), {}]);
        let response = self.rpc("common", "authenticate", &request).await?;
        if let Some(reason) = no_database(&response) {
            return Err(ApiError::Unusable(format!("api.database: {reason}")));
        }
        let user: Value = serde_json::from_slice(&response.success()?)
            .map_err(|_| ApiError::Unreadable("it is no user".into()))?;
        user.as_u64().ok_or_else(|| {
            ApiError::unauthorised(format!(
                "api.token is no API key of the user {login:?} of api.login"
            ))
        })
    }

    /// The records of a model. They always have the field `id`.
    pub(super) async fn search(&self, model: &str, request: &Value) -> Result<Bytes, ApiError> {
        let session = self.session().await?;
        let response = self.call(session, model, "search_read", request).await?;
        if is_missing(&response) {
            return Err(ApiError::Unusable(NO_API.into()));
        }
        match misfit(&response) {
            Some(reason) => Err(ApiError::Unusable(format!("Odoo {}: {reason}", session.version))),
            None => response.success(),
        }
    }

    /// Calls a method of a model with named arguments.
    pub(super) async fn call(
        &self,
        session: OdooSession,
        model: &str,
        method: &str,
        arguments: &Value,
    ) -> Result<HttpResponse, NoResponse> {
        let settings = &self.settings;
        let response = if let Some(user) = session.user {
            let (first, named) = positional(arguments);
            let request = json!([
                settings.database,
                user,
                settings.key.expose(),
                model,
                method,
                first,
                named
            ]);
            self.rpc("object", "execute_kw", &request).await?
        } else {
            let call = ApiCall::post("/json/2")
                .segment(model)
                .segment(method)
                .harmless_if(only_reads(method));
            let call = self.named(call.bearer(settings.key.expose()).json(arguments));
            self.api.send(call).await?
        };
        // The server may have been upgraded, or the key's user renamed.
        if is_missing(&response)
            || misfit(&response).is_some()
            || response.status == StatusCode::UNAUTHORIZED
        {
            self.keep(None);
            self.setup.clear();
        }
        Ok(response)
    }

    /// Adds the database's name to a call, if the config has one.
    fn named(&self, call: ApiCall) -> ApiCall {
        let named = |call: ApiCall, name: &String| call.header("X-Odoo-Database", name);
        self.settings.database.iter().fold(call, named)
    }

    async fn rpc(
        &self,
        service: &str,
        method: &str,
        request: &Value,
    ) -> Result<HttpResponse, NoResponse> {
        // The fifth argument of `execute_kw` is the method of the model.
        let reads =
            service == "common" || request.get(4).and_then(Value::as_str).is_some_and(only_reads);
        let params = json!({ "service": service, "method": method, "args": request });
        let request = json!({ "jsonrpc": "2.0", "method": "call", "id": 1, "params": params });
        Ok(unwrapped(
            self.api.send(ApiCall::post("/jsonrpc").harmless_if(reads).json(&request)).await?,
        ))
    }
}

/// Returns true for a method of a model that changes nothing.
fn only_reads(method: &str) -> bool {
    matches!(method, "search_read" | "read" | "fields_get" | "context_get" | "has_group")
}

/// Turns a web page into an empty answer. A site may show one at each path that its version does not have.
fn or_page(response: Result<HttpResponse, NoResponse>) -> Result<HttpResponse, NoResponse> {
    let Err(NoResponse::NoJson(_)) = response else { return response };
    Ok(HttpResponse { status: StatusCode::OK, headers: HeaderMap::new(), body: Bytes::new() })
}

/// The arguments in the form of JSON-RPC: the first without a name, and the others with their names.
fn positional(arguments: &Value) -> (Vec<Value>, Map<String, Value>) {
    let mut named = arguments.as_object().cloned().unwrap_or_default();
    let first = FIRST.iter().find_map(|name| named.remove(*name));
    (first.into_iter().collect(), named)
}

/// Converts an answer of JSON-RPC to JSON-2: only the result, or the error with its status in JSON-2.
fn unwrapped(response: HttpResponse) -> HttpResponse {
    let Ok(Value::Object(mut message)) = serde_json::from_slice(&response.body) else {
        return response;
    };
    if !response.status.is_success() || !message.contains_key("jsonrpc") {
        return response;
    }
    let (status, body) = match message.remove("error") {
        Some(mut error) => {
            let error = error.get_mut("data").map(Value::take).unwrap_or(error);
            (status_of(&error), error)
        }
        // A method that returns nothing has no result.
        None => (response.status, message.remove("result").unwrap_or_default()),
    };
    HttpResponse { status, headers: response.headers, body: body.to_string().into() }
}

fn status_of(error: &Value) -> StatusCode {
    let name = error.get("name").and_then(Value::as_str).unwrap_or_default();
    match name.rsplit('.').next().unwrap_or_default() {
        "AccessDenied" => StatusCode::UNAUTHORIZED,
        "AccessError" => StatusCode::FORBIDDEN,
        "MissingError" => StatusCode::NOT_FOUND,
        "UserError" | "ValidationError" | "RedirectWarning" => StatusCode::UNPROCESSABLE_ENTITY,
        "OperationalError" | "SerializationFailure" | "LockNotAvailable" | "DeadlockDetected" => {
            StatusCode::SERVICE_UNAVAILABLE
        }
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

/// The body as JSON; null if it is none.
fn body(response: &HttpResponse) -> Value {
    serde_json::from_slice(&response.body).unwrap_or_default()
}

/// The exception's name and text in an error.
pub(super) fn exception(response: &HttpResponse) -> (String, String) {
    let message = body(response);
    let text = |field| message.get(field).and_then(Value::as_str).unwrap_or_default();
    (text("name").into(), quoted(text("message")))
}

/// The error text if there is no database with the name in `api.database`.
fn no_database(response: &HttpResponse) -> Option<String> {
    let (name, words) =
        if response.status.is_success() { return None } else { exception(response) };
    (name.ends_with("OperationalError") && words.contains("does not exist")).then_some(words)
}

/// The error text if the database lacks a field. Later versions renamed some.
fn misfit(response: &HttpResponse) -> Option<String> {
    if response.status != StatusCode::INTERNAL_SERVER_ERROR {
        return None;
    }
    let (_, words) = exception(response);
    words.starts_with("Invalid field").then_some(words)
}

/// Returns true if there is no JSON-2 API at the address. Odoo 18 redirects to its login, and 16 shows a page that says
/// that nothing was found. So does a later version if it does not know which database is meant.
pub(super) fn is_missing(response: &HttpResponse) -> bool {
    let target = response.headers.get(LOCATION).and_then(|target| target.to_str().ok());
    let to_login = target.is_some_and(|target| target.contains("/web/login"));
    let is_json = serde_json::from_slice::<Value>(&response.body).is_ok();
    response.status.is_redirection() && to_login
        || response.status == StatusCode::NOT_FOUND && !is_json
}

#[cfg(test)]
mod tests;

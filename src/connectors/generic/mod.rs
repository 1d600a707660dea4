//! Any other shop, by an adapter: a page at one URL, which the shop's owner writes. `docs/channels/generic.md` has the protocol.
//!
//! | request | what it does |
//! | --- | --- |
//! | `quantities.set` | sets quantities, each only if the shop still shows the expected one |
//! | `quantities.get` | reads the quantities that the shop shows |
//! | `changes.list` | lists what changed since a time: deliveries, as the shop would send them by webhook |
//! | `catalogue.list`, `catalogue.get` | optional: lists all listings, or one |
//!
//! `quantities`, `orders` and `catalogue` send them. Each request is a POST that is signed with the channel's own secrets.
//! Adapters run behind proxies, logins and frameworks that print warnings. So the error for an answer without the
//! expected JSON names what came instead.

mod catalogue;
mod connect;
mod orders;
pub mod parser;
pub mod quantities;
mod source;
mod spec;

use hyper::StatusCode;
use hyper::header::{DATE, LOCATION, WWW_AUTHENTICATE};
use jiff::fmt::rfc2822::DateTimeParser;
use runtime::clock;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::api::{ApiCall, ApiError, ChannelApi, HttpResponse, NoResponse, quoted};

pub use orders::AdapterOrders;
pub use spec::KIND;

/// The version of the protocol. New fields may be added within a version.
const VERSION: u32 = 1;
/// Most bytes of an answer.
const RESPONSE_BYTES_MAX: usize = 4 << 20;
/// How old a signature may be, or how far in the future, by the specification of Standard Webhooks.
const CLOCK_OFF_MS_MAX: u64 = 300_000;

pub struct Adapter {
    api: ChannelApi,
    /// The end of its URL, if that is a slash.
    path: &'static str,
    keys: Vec<Vec<u8>>,
}

impl Adapter {
    /// The adapter that the config names; `None` if it names none.
    #[must_use]
    pub fn new(channel: &crate::settings::ChannelConfig) -> Option<Self> {
        let url = &channel.api.as_ref()?.base_url;
        let api = ChannelApi::of_json(url).ok()?.bounded(RESPONSE_BYTES_MAX);
        let path = if url.ends_with('/') { "/" } else { "" };
        Some(Self { api, path, keys: channel.signing_keys() })
    }

    /// Sends a request. A repetition has the `id` of the first request.
    async fn send_request(
        &self,
        kind: &str,
        id: &str,
        data: Value,
    ) -> Result<HttpResponse, NoResponse> {
        let now_ms = clock::now_ms();
        let at = clock::rfc3339(now_ms);
        let body = json!({ "type": kind, "version": VERSION, "timestamp": at, "data": data });
        let reads = matches!(kind.rsplit_once('.'), Some((_, "get" | "list")));
        self.api
            .send(
                ApiCall::post(self.path)
                    .harmless_if(reads)
                    .json(&body)
                    .signed(&self.keys, id, now_ms),
            )
            .await
    }
}

/// An id that no other request has.
fn new_id() -> String {
    let mut random = [0; 16];
    // If there is no randomness, the id is not new. An adapter accepts that for a request that changes nothing.
    let _ = getrandom::fill(&mut random);
    uuid::Builder::from_random_bytes(random).into_uuid().to_string()
}

/// The error for a status that needs an explanation for the operator.
fn rejection(response: &HttpResponse) -> Option<ApiError> {
    let status = response.status;
    if status.is_redirection() {
        let to =
            response.headers.get(LOCATION).and_then(|to| to.to_str().ok()).unwrap_or("nowhere");
        let to = quoted(to.split('?').next().unwrap_or_default());
        return Some(ApiError::Refused(format!(
            "{status} to {to}: redirects are not followed. api.base_url must be the adapter's own URL, and need no login"
        )));
    }
    let reason = match status {
        StatusCode::UNAUTHORIZED if response.headers.contains_key(WWW_AUTHENTICATE) => {
            "a server in front of the adapter asks for a login".into()
        }
        StatusCode::UNAUTHORIZED => {
            let clock = clock_error(response).unwrap_or_default();
            format!("the adapter refuses the signature. It needs the secret of this shop{clock}")
        }
        StatusCode::FORBIDDEN => {
            "the adapter refuses the request, or a firewall in front of it".into()
        }
        _ => return None,
    };
    Some(ApiError::unauthorised(format!("{}: {reason}", response.complaint())))
}

/// The difference between the adapter's clock and this node's, if it alone makes signatures invalid.
fn clock_error(response: &HttpResponse) -> Option<String> {
    let date = response.headers.get(DATE)?.to_str().ok()?;
    let date = DateTimeParser::new().relaxed_weekday(true).parse_timestamp(date).ok()?;
    let off_ms = u64::try_from(date.as_millisecond()).ok()?.abs_diff(clock::now_ms());
    let minutes = off_ms / 60_000;
    (off_ms > CLOCK_OFF_MS_MAX)
        .then(|| format!(". Its clock and this server's are {minutes} minutes apart"))
}

/// Parses an answer, or says what it is instead.
fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, String> {
    let decoded: Value = parsing::json::read(body)
        .map_err(|_| format!("no JSON: {}", crate::api::described(body)))?;
    let error = decoded.get("error").filter(|error| !error.is_null());
    if let Some(error) = error {
        let words = error.as_str().map_or_else(|| error.to_string(), Into::into);
        return Err(format!("it says {:?}", quoted(&words)));
    }
    parsing::json::shaped(&decoded)
}

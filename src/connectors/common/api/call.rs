//! One call before it is sent. External values (ids, cursors, times) are encoded.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use hmac::{Hmac, KeyInit as _, Mac as _};
use http_body_util::Full;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderName, HeaderValue};
use hyper::{HeaderMap, Method, Request};
use runtime::text::url_encoded;
use serde_json::Value;
use sha2::Sha256;

use super::NoResponse;
use super::budget::{CallWeight, ServiceQuotas};
use super::meter::Quota;

/// The body of a request.
pub(super) type Body = Full<Bytes>;

/// Longest query with a cursor.
const QUERY_LEN_MAX: usize = 8192;

/// A request to an API, without the API's address. An invalid part is reported when the call is sent.
#[derive(Clone)]
pub struct ApiCall {
    pub(super) method: Method,
    pub(super) target: String,
    pub(super) headers: HeaderMap,
    pub(super) body: Bytes,
    error: Option<&'static str>,
    pub(super) is_harmless: bool,
    pub(super) quota: Quota,
    pub(super) quotas: Option<&'static ServiceQuotas>,
    pub(super) weight: Option<CallWeight>,
    pub(super) is_secret: bool,
    /// The header of the response that names the API's version, and the version that the call asks for.
    pub(super) version: Option<(&'static str, String)>,
}

impl ApiCall {
    /// A GET of a path that is already encoded.
    #[must_use]
    pub fn get(path: &str) -> Self {
        Self::new(Method::GET, path)
    }

    /// A POST to a path that is already encoded.
    #[must_use]
    pub fn post(path: &str) -> Self {
        Self::new(Method::POST, path)
    }

    /// A PUT to a path that is already encoded.
    #[must_use]
    pub fn put(path: &str) -> Self {
        Self::new(Method::PUT, path)
    }

    /// A PATCH of a path that is already encoded.
    #[must_use]
    pub fn patch(path: &str) -> Self {
        Self::new(Method::PATCH, path)
    }

    /// A DELETE of a path that is already encoded.
    #[must_use]
    pub fn delete(path: &str) -> Self {
        Self::new(Method::DELETE, path)
    }

    fn new(method: Method, path: &str) -> Self {
        let (headers, body) = (HeaderMap::new(), Bytes::new());
        let is_harmless = method == Method::GET;
        let (target, quota, error, version) = (path.into(), Quota::Daily, None, None);
        Self {
            method,
            target,
            headers,
            body,
            error,
            is_harmless,
            quota,
            quotas: None,
            weight: None,
            is_secret: false,
            version,
        }
    }

    /// Makes the call wait for the one of these quotas that covers it.
    pub(crate) fn limited_by(self, quotas: &'static ServiceQuotas) -> Self {
        Self { quotas: Some(quotas), ..self }
    }

    /// Sets the size from which the cost of the call is estimated.
    pub(crate) fn weighing(self, weight: CallWeight) -> Self {
        Self { weight: Some(weight), ..self }
    }

    /// Marks a call to an API that has a quota of its own.
    #[must_use]
    pub fn outside_daily_quota(self) -> Self {
        Self { quota: Quota::Separate, ..self }
    }

    /// Marks a call for a token. It is never recorded, and issuers have their own quotas.
    #[must_use]
    pub fn for_token(self) -> Self {
        Self { is_secret: true, ..self.outside_daily_quota() }.header("Accept", "application/json")
    }

    /// Names the version that the call asks for, and the header in which the service names the one that it has used.
    #[must_use]
    pub fn in_version(self, header: &'static str, version: &str) -> Self {
        Self { version: Some((header, version.into())), ..self }
    }

    /// Marks a call that changes nothing although it is no `GET`. A copy of a cluster makes only such calls.
    #[must_use]
    pub fn harmless_if(self, is_harmless: bool) -> Self {
        Self { is_harmless, ..self }
    }

    /// The path, as it is encoded.
    #[must_use]
    pub fn path(&self) -> &str {
        self.target.split('?').next().unwrap_or_default()
    }

    /// Adds one part to the path. An empty part, or one of dots, would name another resource and is refused.
    #[must_use]
    pub fn segment(mut self, part: &str) -> Self {
        if matches!(part, "" | "." | "..") {
            self.error = Some("an id that cannot stand in a path");
        }
        self.target.push('/');
        self.target.extend(url_encoded(part));
        self
    }

    #[must_use]
    pub fn query(mut self, name: &str, value: &str) -> Self {
        self.target.push(if self.target.contains('?') { '&' } else { '?' });
        self.target.extend(url_encoded(name));
        self.target.push('=');
        self.target.extend(url_encoded(value));
        self
    }

    /// Adds a parameter to the query if it has a value, such as the cursor of a next page.
    #[must_use]
    pub fn optional_query(self, name: &str, value: Option<&str>) -> Self {
        match value {
            Some(value) => self.query(name, value),
            None => self,
        }
    }

    /// Sets the whole query, as the API itself wrote it for a next page.
    #[must_use]
    pub fn ready_query(mut self, query: &str) -> Self {
        let fits = |c: u8| c.is_ascii_graphic() && !b"#\"<>\\^`{|}".contains(&c);
        if query.len() > QUERY_LEN_MAX || !query.bytes().all(fits) {
            self.error = Some("a next page that cannot stand in a URL");
        } else {
            self.target.push('?');
            self.target.push_str(query);
        }
        self
    }

    /// Sets a header, and replaces an earlier one with this name.
    #[must_use]
    pub fn header(mut self, name: &str, value: &str) -> Self {
        match (HeaderName::from_bytes(name.as_bytes()), HeaderValue::from_str(value)) {
            (Ok(name), Ok(mut value)) => {
                value.set_sensitive(true);
                self.headers.insert(name, value);
            }
            _ => self.error = Some("a value that cannot stand in a header"),
        }
        self
    }

    #[must_use]
    pub fn bearer(self, token: &str) -> Self {
        self.header(AUTHORIZATION.as_str(), &format!("Bearer {token}"))
    }

    /// Sets a name and a password.
    #[must_use]
    pub fn basic(self, name: &str, password: &str) -> Self {
        let pair = STANDARD.encode(format!("{name}:{password}"));
        self.header(AUTHORIZATION.as_str(), &format!("Basic {pair}"))
    }

    #[must_use]
    pub fn json(self, value: &Value) -> Self {
        self.body("application/json", value.to_string())
    }

    #[must_use]
    pub fn form(self, fields: &[(&str, &str)]) -> Self {
        let fields: Vec<String> = fields
            .iter()
            .map(|(name, value)| format!("{}={}", url_encoded(name), url_encoded(value)))
            .collect();
        self.body("application/x-www-form-urlencoded", fields.join("&"))
    }

    #[must_use]
    pub fn body(mut self, content_type: &str, body: impl Into<Bytes>) -> Self {
        self.body = body.into();
        self.header(CONTENT_TYPE.as_str(), content_type)
    }

    /// Signs the call with each of these keys, as Standard Webhooks specify: over an id, the time and the body, which
    /// must be set before. A receiver that knows one of the keys accepts the call, so a key can be replaced.
    ///
    /// Source: the specification of standard-webhooks/standard-webhooks.
    #[must_use]
    pub fn signed(mut self, keys: &[Vec<u8>], id: &str, now_ms: u64) -> Self {
        let seconds = (now_ms / 1_000).to_string();
        let codes = keys.iter().map(|key| sign(key, [id, &seconds], &self.body));
        let codes: Vec<String> = codes.collect::<Option<_>>().unwrap_or_default();
        if codes.is_empty() {
            self.error = Some("there is no key that signs it");
        }
        self.header("webhook-id", id)
            .header("webhook-timestamp", &seconds)
            .header("webhook-signature", &codes.join(" "))
    }

    pub(super) fn request(self, base: &str) -> Result<Request<Body>, NoResponse> {
        if let Some(error) = self.error {
            return Err(NoResponse::Invalid(error.into()));
        }
        let request = Request::builder().method(self.method).uri(format!("{base}{}", self.target));
        let mut request = request
            .body(Full::new(self.body))
            .map_err(|error| NoResponse::Invalid(error.to_string()))?;
        *request.headers_mut() = self.headers;
        Ok(request)
    }
}

/// One signature for `webhook-signature`: version 1, HMAC-SHA256 over id, timestamp and body.
fn sign(key: &[u8], head: [&str; 2], body: &[u8]) -> Option<String> {
    let mut mac = Hmac::<Sha256>::new_from_slice(key).ok()?;
    for part in head {
        mac.update(part.as_bytes());
        mac.update(b".");
    }
    mac.update(body);
    Some(format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes())))
}

#[cfg(test)]
mod tests {
    use parsing::signature::{Scheme, SignedRequest, verify};

    use super::*;

    // A receiver that follows the specification would refuse every call. The verification used here was tested with the
    // specification's own vectors.
    #[test]
    fn what_signs_agrees_with_what_verifies() {
        let keys = [b"0123456789abcdef0123456789abcdef", b"fedcba9876543210fedcba9876543210"];
        let keys = keys.map(|key| key.to_vec());
        let signed = ApiCall::post("").body("application/json", "{\"type\":\"t\"}").signed(
            &keys,
            "msg_1_a",
            1_700_000_000_500,
        );
        let request = signed.request("https://a.example").unwrap();
        let judged = |key: &[u8], body: &[u8], id: &str| {
            let secret = format!("whsec_{}", STANDARD.encode(key));
            let scheme = Scheme::standard_webhooks(&[secret]).unwrap();
            let mut headers = request.headers().clone();
            headers.insert("webhook-id", id.parse().unwrap());
            let (method, headers, now_ms) = (request.method(), &headers, 1_700_000_001_000);
            verify(&scheme, &SignedRequest { method, target: "/", headers, body, now_ms }, None)
                .is_ok()
        };
        let body = br#"{"type":"t"}"#;
        assert!(keys.iter().all(|key| judged(key, body, "msg_1_a")));
        assert!(!judged(b"another-key-of-thirty-two-bytes!", body, "msg_1_a"));
        assert!(!judged(&keys[0], br#"{"type":"u"}"#, "msg_1_a"));
        assert!(!judged(&keys[0], body, "msg_1_b"));
        assert!(ApiCall::post("").signed(&[], "msg_1_a", 1).request("https://a.example").is_err());
    }
}

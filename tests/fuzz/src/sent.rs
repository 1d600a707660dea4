//! Reads an input as a request: lines with settings and headers, an empty line, and the body.
//!
//! ```text
//! :scheme: shopify
//! :secret: hush
//! x-shopify-topic: orders/create
//!
//! {"id":1}
//! ```

use std::borrow::Cow;

use http::{HeaderMap, HeaderName, HeaderValue, Method};
use parsing::signature::{self, Scheme, SignatureVerdict, SignedRequest};
use parsing::{BadSignature, Verified};

/// A run of this many opening brackets stands for [`DEPTH`] brackets. A body that could overflow the stack would be
/// longer than an input may be.
const RUN: usize = 48;

/// More levels than any stack can hold if each level is a function call.
const DEPTH: usize = 100_000;

/// The default arrival time of a request: 2026-11-20.
const NOW_MS: u64 = 1_795_186_800_000;

/// A request, with the settings in its input.
#[derive(Clone, Debug)]
pub struct Sent<'a> {
    pub(crate) settings: Vec<(&'a str, &'a str)>,
    /// The method, POST by default.
    pub method: Method,
    /// Path and query.
    pub target: Cow<'a, str>,
    /// All headers, without those that HTTP does not allow.
    pub headers: HeaderMap,
    pub body: Cow<'a, [u8]>,
    /// The arrival time in milliseconds since the Unix epoch. Never after the year 9999.
    pub now_ms: u64,
}

impl<'a> Sent<'a> {
    /// Reads an input. Any input is valid.
    #[must_use]
    pub fn read(input: &'a [u8]) -> Self {
        let (mut settings, mut headers, body) = (Vec::new(), HeaderMap::new(), body(input));
        let head = input.get(..input.len() - body.len()).unwrap_or_default();
        for line in head.split(|byte| *byte == b'\n') {
            if let Some(setting) = setting(line) {
                settings.push(setting);
            } else if let Some((name, value)) = header(line) {
                headers.append(name, value);
            }
        }
        let said = |name: &str| {
            settings.iter().find(|(setting, _)| *setting == name).map(|(_, value)| *value)
        };
        let now_ms = said("now").and_then(|now| now.parse().ok()).unwrap_or(NOW_MS);
        Self {
            method: said("method").and_then(|name| name.parse().ok()).unwrap_or(Method::POST),
            target: said("target").unwrap_or("/webhooks/x").into(),
            headers,
            body: stretched(body),
            now_ms: now_ms.min(state::limits::TIME_MAX),
            settings,
        }
    }

    /// The first setting of this name.
    #[must_use]
    pub fn setting(&self, name: &str) -> Option<&'a str> {
        self.settings(name).first().copied()
    }

    /// All settings of this name.
    #[must_use]
    pub fn settings(&self, name: &str) -> Vec<&'a str> {
        let named = self.settings.iter().filter(|(setting, _)| *setting == name);
        named.map(|(_, value)| *value).collect()
    }

    /// Replaces all headers of this name by one. Returns false if HTTP does not allow the value.
    pub fn set(&mut self, name: &str, value: &str) -> bool {
        let (Ok(name), Ok(value)) = (name.parse::<HeaderName>(), HeaderValue::from_str(value))
        else {
            return false;
        };
        self.headers.insert(name, value);
        true
    }

    /// Borrows the parts in the form that signature checks take.
    #[must_use]
    pub fn request(&self) -> SignedRequest<'_> {
        SignedRequest {
            method: &self.method,
            target: &self.target,
            headers: &self.headers,
            body: &self.body,
            now_ms: self.now_ms,
        }
    }

    /// Verifies the request with a scheme.
    ///
    /// # Errors
    /// If the request is refused.
    pub fn judged(
        &self,
        scheme: &Scheme,
        key: Option<&signature::Key>,
    ) -> Result<SignatureVerdict<'_>, BadSignature> {
        signature::verify(scheme, &self.request(), key)
    }

    /// Parses the request. A parser does not depend on the scheme that verified the body. This uses a secret in the
    /// path, which accepts any body.
    pub fn parsed<T>(&self, parse: impl FnOnce(&HeaderMap, Verified<'_>) -> T) -> T {
        const SECRET: &str = "a-secret-of-some-length";
        let scheme = Scheme::path_secret(&[SECRET]).expect("it is long enough");
        let request =
            SignedRequest { target: "/webhooks/x/a-secret-of-some-length", ..self.request() };
        match signature::verify(&scheme, &request, None) {
            Ok(SignatureVerdict::Genuine(verified)) => parse(&self.headers, verified),
            other => panic!("the secret is in the path: {other:?}"),
        }
    }

    /// The size of the headers and the body. The size of a parser's output is compared with it.
    #[must_use]
    pub fn len(&self) -> usize {
        let headers = self.headers.iter().map(|(name, value)| name.as_str().len() + value.len());
        headers.sum::<usize>() + self.body.len()
    }

    /// Returns true if headers and body are empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// The body, which follows the first empty line. Without an empty line it is empty.
#[must_use]
pub fn body(input: &[u8]) -> &[u8] {
    if let Some(body) = input.strip_prefix(b"\n") {
        return body;
    }
    let end = input.windows(2).position(|pair| pair == b"\n\n");
    end.and_then(|end| input.get(end + 2..)).unwrap_or_default()
}

fn setting(line: &[u8]) -> Option<(&str, &str)> {
    str::from_utf8(line).ok()?.strip_prefix(':')?.split_once(": ")
}

fn header(line: &[u8]) -> Option<(HeaderName, HeaderValue)> {
    let colon = line.windows(2).position(|pair| pair == b": ")?;
    let name = HeaderName::from_bytes(line.get(..colon)?).ok()?;
    Some((name, HeaderValue::from_bytes(line.get(colon + 2..)?).ok()?))
}

/// The body, with its first long run of opening brackets made much longer.
#[must_use]
pub fn stretched(body: &[u8]) -> Cow<'_, [u8]> {
    let run = body.windows(RUN).position(|run| run.iter().all(|byte| *byte == b'['));
    match run.and_then(|at| body.split_at_checked(at)) {
        Some((before, after)) => [before, &vec![b'['; DEPTH], after].concat().into(),
        None => body.into(),
    }
}

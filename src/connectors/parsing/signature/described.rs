//! A signature scheme that the configuration describes: HMAC-SHA256 over parts of the request.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::HeaderName;
use sha2::{Digest, Sha256};

use super::claim::{self, ENTRIES_MAX, base64_mac, fresh, header, hex_mac, number};
use super::keys::{self, MacKeys};
use super::{BadSignature, SignedRequest};

/// The description of a scheme, as an operator writes it.
#[derive(Clone, Debug)]
pub struct Description {
    /// The header that carries the signature.
    pub header: String,
    /// The text before each signature, such as `sha256=`, or nothing.
    pub prefix: String,
    /// The encoding of the signature.
    pub encoding: Encoding,
    /// The encoding of the secrets.
    pub key: KeyForm,
    /// A template of the signed text, with `{body}`, `{body_sha256}` (lower-case hex), `{timestamp}`, `{id}`,
    /// `{method}`, `{path}` (with its query) and `\n`. It must contain the body.
    pub signed: String,
    /// The text between several signatures in the header, if there may be several.
    pub separator: Option<String>,
    /// The header with the time of signing. If it is set, `signed` must contain the timestamp.
    pub timestamp: Option<Timestamp>,
    /// The header with the delivery's id.
    pub id_header: Option<String>,
}

/// The header with the time of signing.
#[derive(Clone, Debug)]
pub struct Timestamp {
    pub header: String,
    /// The unit in which it counts the time since the Unix epoch.
    pub unit: Unit,
    /// The most milliseconds that it may differ from now, in either direction.
    pub tolerance_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    S,
    Ms,
}

/// The encoding of a signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// 64 hex digits, all in lower case or all in upper case.
    Hex,
    /// Standard base64 with padding.
    Base64,
}

/// The encoding of a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyForm {
    /// The text itself is the key.
    Text,
    /// The text is the key in hex.
    Hex,
    /// The text is the key in standard base64.
    Base64,
}

/// A checked description with its keys.
#[derive(Clone, Debug)]
pub struct Described {
    header: HeaderName,
    prefix: String,
    encoding: Encoding,
    separator: Option<String>,
    timestamp: Option<(HeaderName, Unit, u64)>,
    id: Option<HeaderName>,
    parts: Vec<SignedPart>,
    keys: MacKeys,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum SignedPart {
    Text(String),
    Body,
    BodySha256,
    Timestamp,
    Id,
    Method,
    Path,
}

impl Described {
    /// Checks a description. The error is a sentence for the person who wrote it, and shows no secret.
    pub(super) fn new<S: AsRef<str>>(
        description: &Description,
        secrets: &[S],
    ) -> Result<Self, String> {
        let name = |header: &String| {
            header.parse::<HeaderName>().map_err(|_| format!("{header:?} is no name of a header"))
        };
        let parts = template(&description.signed)?;
        let has = |part: &SignedPart| parts.contains(part);
        if !has(&SignedPart::Body) && !has(&SignedPart::BodySha256) {
            return Err("what is signed must have {body} or {body_sha256}".into());
        }
        if has(&SignedPart::Timestamp) != description.timestamp.is_some() {
            return Err("{timestamp} in what is signed, and a header for it, go together".into());
        }
        if has(&SignedPart::Id) && description.id_header.is_none() {
            return Err("{id} in what is signed needs the header of the id".into());
        }
        if description.separator.as_ref().is_some_and(String::is_empty) {
            return Err("a separator of signatures is not empty".into());
        }
        let timestamp = description.timestamp.as_ref();
        let timestamp =
            timestamp.map(|t| Ok::<_, String>((name(&t.header)?, t.unit, t.tolerance_ms)));
        Ok(Self {
            header: name(&description.header)?,
            prefix: description.prefix.clone(),
            encoding: description.encoding,
            separator: description.separator.clone(),
            timestamp: timestamp.transpose()?,
            id: description.id_header.as_ref().map(name).transpose()?,
            parts,
            keys: keys_of(description.key, secrets)?,
        })
    }

    pub(super) fn verify(&self, request: &SignedRequest<'_>) -> Result<(), BadSignature> {
        let claim = claim::text(request.headers, &[self.header.as_str()])?;
        let codes = self.codes(claim)?;
        let timestamp = self.timestamp(request)?;
        let id = match &self.id {
            Some(name) if self.parts.contains(&SignedPart::Id) => {
                claim::id(request.headers, name.as_str())?
            }
            _ => "",
        };
        // The end of the id must be unambiguous. Otherwise the same signed text would also fit another id.
        let ends_early = |pair: &[SignedPart]| match pair {
            [SignedPart::Id, SignedPart::Text(next)] => id.contains(next.as_str()),
            _ => false,
        };
        if self.parts.windows(2).any(ends_early) {
            return Err(BadSignature);
        }
        let digest = if self.parts.contains(&SignedPart::BodySha256) {
            hex::encode(Sha256::digest(request.body))
        } else {
            String::new()
        };
        let message = self.parts.iter().map(|part| match part {
            SignedPart::Text(text) => text.as_bytes(),
            SignedPart::Body => request.body,
            SignedPart::BodySha256 => digest.as_bytes(),
            SignedPart::Timestamp => timestamp,
            SignedPart::Id => id.as_bytes(),
            SignedPart::Method => request.method.as_str().as_bytes(),
            SignedPart::Path => request.target.as_bytes(),
        });
        self.keys.verify(&message.collect::<Vec<_>>(), &codes)
    }

    /// The value of the timestamp's header, if the time is recent enough.
    fn timestamp<'a>(&self, request: &SignedRequest<'a>) -> Result<&'a [u8], BadSignature> {
        let Some((name, unit, tolerance_ms)) = &self.timestamp else { return Ok(b"") };
        let sent = header(request.headers, &[name.as_str()])?;
        let at_ms = match unit {
            Unit::S => claim::seconds(sent)?,
            Unit::Ms => number(sent, 15)?,
        };
        fresh(request.now_ms, at_ms, *tolerance_ms).map(|()| sent)
    }

    /// The codes in a header. If there may be several, malformed ones are skipped.
    fn codes(&self, claim: &str) -> Result<Vec<[u8; 32]>, BadSignature> {
        let entries: Vec<&str> = match &self.separator {
            Some(separator) => claim.split(separator.as_str()).take(ENTRIES_MAX + 1).collect(),
            None => vec![claim],
        };
        if entries.len() > ENTRIES_MAX {
            return Err(BadSignature);
        }
        let code = |entry: &&str| {
            let code = entry.strip_prefix(self.prefix.as_str())?;
            let lower = |c: u8| c.is_ascii_lowercase();
            match self.encoding {
                Encoding::Base64 => base64_mac(code.as_bytes()).ok(),
                // Some senders write upper case. No sender mixes the two.
                Encoding::Hex if code.bytes().any(lower) => hex_mac(code.as_bytes()).ok(),
                Encoding::Hex => hex_mac(code.to_ascii_lowercase().as_bytes()).ok(),
            }
        };
        Ok(entries.iter().filter_map(code).collect())
    }
}

fn keys_of<S: AsRef<str>>(form: KeyForm, secrets: &[S]) -> Result<MacKeys, String> {
    let key = |secret: &str| match form {
        KeyForm::Text => Ok(secret.as_bytes().to_vec()),
        KeyForm::Hex => hex::decode(secret).map_err(|_| "a secret is not hex"),
        KeyForm::Base64 => STANDARD.decode(secret).map_err(|_| "a secret is not base64"),
    };
    let keys: Result<Vec<_>, &str> = keys::texts(secrets)?.into_iter().map(key).collect();
    MacKeys::of_bytes(keys?)
}

/// Splits a template into text and variables in braces.
fn template(signed: &str) -> Result<Vec<SignedPart>, String> {
    let mut parts = Vec::new();
    let mut rest = signed;
    while !rest.is_empty() {
        let (text, after) = rest.split_once('{').map_or((rest, None), |(t, a)| (t, Some(a)));
        if text.contains('}') {
            return Err("what is signed has a } without its {".into());
        }
        if !text.is_empty() {
            parts.push(SignedPart::Text(text.replace("\\n", "\n")));
        }
        let Some(after) = after else { break };
        let (variable, after) =
            after.split_once('}').ok_or("what is signed has a { without its }")?;
        parts.push(match variable {
            "body" => SignedPart::Body,
            "body_sha256" => SignedPart::BodySha256,
            "timestamp" => SignedPart::Timestamp,
            "id" => SignedPart::Id,
            "method" => SignedPart::Method,
            "path" => SignedPart::Path,
            _ => return Err(format!("{{{variable}}} is no variable of what is signed")),
        });
        rest = after;
    }
    Ok(parts)
}

//! Copies of exchanges for a bug report, without secrets or personal data.
//!
//! A service may put a customer's data anywhere. So a text is kept only if its field is of a harmless sort, such as an id, a
//! status or a time, and is not inside a field about a person. The structure stays, so that parsers can read the copy.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{ApiCall, HttpResponse, NoResponse};

/// The text in place of one that is left out.
const BLANK: &str = "-";
/// Endings of the names of harmless fields, in lower case and without separators.
const HARMLESS: &[&str] = &[
    "ack",
    "amount",
    "classification",
    "code",
    "createdat",
    "date",
    "fulfilledby",
    "gmt",
    "handle",
    "id",
    "ids",
    "linenumber",
    "managestock",
    "method",
    "model",
    "parentpath",
    "quantity",
    "query",
    "shipnode",
    "site",
    "sku",
    "sold",
    "state",
    "status",
    "time",
    "topic",
    "type",
    "typename",
    "updatedat",
    "usage",
    "version",
];
/// Parts of the names of fields in which all texts are harmless: errors, and the options of a product.
const HARMLESS_WITHIN: [&str; 5] =
    ["backorders", "error", "quantities", "variationaspects", "variationspecifics"];
/// Parts of the names of fields that concern a person or a secret.
const PRIVATE: [&str; 20] = [
    "address",
    "billing",
    "buyer",
    "contact",
    "coupon",
    "customer",
    "debug",
    "email",
    "note",
    "partner",
    "password",
    "phone",
    "postal",
    "postcode",
    "recipient",
    "secret",
    "tax",
    "transaction",
    "user",
    "zip",
];
/// Whole names of such fields, and of those with the unit costs of the seller.
const PRIVATE_NAMES: [&str; 7] = [
    "arguments",
    "costofgoodssold",
    "shipping",
    "shippinginfo",
    "shipto",
    "standardprice",
    "unitcost",
];
/// Lists in which extensions keep any data under any names. They are emptied.
const FREE_FORM: [&str; 4] = ["customAttributes", "meta_data", "note_attributes", "properties"];
/// The headers of a response that clients read.
const HEADERS: [&str; 7] = [
    "content-type",
    "retry-after",
    "x-amzn-ratelimit-limit",
    "x-current-token-count",
    "x-shopify-api-version",
    "x-wp-total",
    "x-wp-totalpages",
];
/// The header that names the operation of an API with a single path.
const OPERATION: &str = "x-ebay-api-call-name";

/// One call and its response.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchange {
    pub method: String,
    /// The path below the API's address, and the query.
    pub target: String,
    /// The operation, if a header names it.
    pub operation: Option<String>,
    /// The body of the request.
    pub request: String,
    /// The status; `None` if no response came.
    pub status: Option<u16>,
    /// Some headers of the response.
    pub headers: BTreeMap<String, String>,
    /// The body of the response, or why none came.
    pub response: String,
    /// The time that the service took.
    pub took_ms: u64,
}

/// An exchange whose response is awaited.
pub(super) struct OpenExchange(Exchange);

impl OpenExchange {
    pub(super) fn of(call: &ApiCall) -> Self {
        let operation = call.headers.get(OPERATION).and_then(|value| value.to_str().ok());
        Self(Exchange {
            method: call.method.to_string(),
            target: target(&call.target),
            operation: operation.map(Into::into),
            request: redacted(&call.body),
            ..Exchange::default()
        })
    }

    pub(super) fn ended(
        self,
        response: &Result<HttpResponse, NoResponse>,
        took: Duration,
    ) -> Exchange {
        let took_ms = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
        let HttpResponse { status, headers, body } = match response {
            Ok(response) => response,
            Err(reason) => {
                // The description of a body that is no JSON quotes its start.
                let is_quoting = matches!(reason, NoResponse::NoJson(_));
                let reason =
                    if is_quoting { NoResponse::NoJson(BLANK.into()) } else { reason.clone() };
                return Exchange {
                    response: without_secrets(&reason.to_string()),
                    took_ms,
                    ..self.0
                };
            }
        };
        let header =
            |name: &&str| Some(((*name).into(), headers.get(*name)?.to_str().ok()?.into()));
        Exchange {
            status: Some(status.as_u16()),
            headers: HEADERS.iter().filter_map(header).collect(),
            response: if status.is_success() { redacted(body) } else { redacted_error(body) },
            took_ms,
            ..self.0
        }
    }
}

/// The treatment of a field's texts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Privacy {
    /// The field's texts are redacted. Nested fields are classified by their own names.
    Unknown,
    /// The field's texts are kept. Nested fields are classified by their own names.
    Harmless,
    /// The field's texts are kept, and so are those of nested fields that are not private.
    HarmlessWithin,
    /// Nothing inside is kept.
    Private,
}

impl Privacy {
    /// Classifies a nested field by its name.
    fn of(self, name: &str) -> Self {
        let name: String = name.chars().filter(char::is_ascii_alphanumeric).collect();
        let name = name.to_ascii_lowercase();
        let has = |parts: &[&str]| parts.iter().any(|part| name.contains(part));
        let is_private = has(&PRIVATE) || PRIVATE_NAMES.contains(&name.as_str());
        if self == Self::Private || is_private && name != "usererrors" {
            Self::Private
        } else if self == Self::HarmlessWithin || has(&HARMLESS_WITHIN) {
            Self::HarmlessWithin
        } else if HARMLESS.iter().any(|ending| name.ends_with(ending)) {
            Self::Harmless
        } else {
            Self::Unknown
        }
    }

    fn keeps(self, text: &str) -> bool {
        match self {
            Self::Harmless | Self::HarmlessWithin => true,
            Self::Unknown => matches!(text.trim(), "" | "true" | "false") || is_time(text),
            Self::Private => text.is_empty(),
        }
    }
}

fn without_secrets(text: &str) -> String {
    crate::settings::without_secrets(text).into_owned()
}

fn is_time(text: &str) -> bool {
    parsing::time::rfc3339(text).is_ok() || parsing::time::utc(text).is_ok()
}

/// The path with the harmless values of its query.
fn target(target: &str) -> String {
    let Some((path, query)) = target.split_once('?') else { return without_secrets(target) };
    let pairs = query.split('&').map(|pair| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        let is_number = value.len() <= 20 && value.bytes().all(|byte| byte.is_ascii_digit());
        let privacy = Privacy::Unknown.of(name);
        let is_retained =
            privacy.keeps(&value.replace("%3A", ":")) || privacy == Privacy::Unknown && is_number;
        format!("{name}={}", if is_retained { value } else { BLANK })
    });
    without_secrets(&format!("{path}?{}", pairs.collect::<Vec<_>>().join("&")))
}

/// The copy of a body. Only JSON and XML have one.
#[must_use]
pub fn redacted(body: &[u8]) -> String {
    without_secrets(&match serde_json::from_slice::<Value>(body) {
        Ok(mut value) => {
            blank(&mut value, Privacy::Unknown);
            value.to_string()
        }
        Err(_) if body.starts_with(b"<?xml") => redacted_xml(&String::from_utf8_lossy(body)),
        Err(_) => String::new(),
    })
}

/// The redacted copy of an error's body, with the service's reason.
fn redacted_error(body: &[u8]) -> String {
    let (copy, reason) = (redacted(body), super::reason::reason(body));
    match (serde_json::from_str(&copy), reason) {
        (Ok(Value::Object(mut fields)), Some(reason)) if fields.contains_key("message") => {
            fields.insert("message".into(), reason.into());
            Value::Object(fields).to_string()
        }
        (_, Some(reason)) if copy.is_empty() => reason,
        _ => copy,
    }
}

fn blank(value: &mut Value, privacy: Privacy) {
    match value {
        Value::String(text) if !privacy.keeps(text) => *text = BLANK.into(),
        Value::Number(_) if privacy == Privacy::Private => *value = 0.into(),
        Value::Array(items) => {
            // Odoo writes a reference as an id and a name, which may be a person's.
            let is_reference =
                items.first().is_some_and(Value::is_number) && privacy == Privacy::Harmless;
            for item in items {
                blank(item, if is_reference { Privacy::Unknown } else { privacy });
            }
        }
        Value::Object(fields) => {
            fields.retain(|name, _| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_'));
            for name in FREE_FORM {
                fields.entry(name).and_modify(|list| *list = Value::Array(Vec::new()));
            }
            fields.iter_mut().for_each(|(name, field)| blank(field, privacy.of(name)));
        }
        _ => {}
    }
}

/// Keeps the elements without their attributes, and the harmless texts.
fn redacted_xml(body: &str) -> String {
    let (mut copy, mut open) = (String::from("<?xml version=\"1.0\"?>"), Vec::new());
    for (tag, text) in body.split('<').filter_map(|part| part.split_once('>')) {
        let name = tag.trim_matches('/').split(char::is_whitespace).next().unwrap_or_default();
        if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || c == ':') {
            continue;
        }
        if tag.starts_with('/') {
            open.pop();
            copy.extend(["</", name, ">"]);
        } else if tag.ends_with('/') {
            copy.extend(["<", name, "/>"]);
        } else {
            // The root has the name of the operation.
            let privacy = open.last().map_or(Privacy::Unknown, |outer: &Privacy| outer.of(name));
            open.push(privacy);
            let text = text.trim();
            copy.extend(["<", name, ">", if privacy.keeps(text) { text } else { BLANK }]);
        }
    }
    copy
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    // A recording goes into a public bug report.
    #[test]
    fn only_harmless_fields_are_kept() {
        let order = json!({
            "id": 7, "status": "processing", "date_modified_gmt": "2026-01-02T03:04:05", "order_key": "wc_Ann",
            "billing": { "state": "Ann", "id": 4711 }, "shipping": { "postcode": "Ann" }, "gift_message": "Ann",
            "buyer": { "username": "Ann" }, "create_uid": [2, "Ann"], "Ann@example.com": 1,
            "meta_data": [{ "id": 1, "value": { "vat_id": "Ann", "pin": 4711 } }],
            "line_items": [{ "sku": "MUG", "quantity": 2, "name": "For Ann" }],
        });
        let copy = redacted(order.to_string().as_bytes());
        assert!(!copy.contains("Ann") && !copy.contains("4711"), "{copy}");
        let copy: Value = serde_json::from_str(&copy).unwrap();
        assert_eq!(copy["line_items"], json!([{ "sku": "MUG", "quantity": 2, "name": "-" }]));
        assert_eq!(copy["date_modified_gmt"], order["date_modified_gmt"]);
        let xml = "<?xml version=\"1.0\"?><R a=\"Ann\"><Seller><UserID>Ann</UserID></Seller><![CDATA[Ann]]><SKU>MUG</SKU></R>";
        let kept =
            "<?xml version=\"1.0\"?><R><Seller><UserID>-</UserID></Seller><SKU>MUG</SKU></R>";
        assert_eq!(redacted(xml.as_bytes()), kept);
        assert_eq!(redacted(b"sku\tname\nMUG\tAnn"), "");
        assert_eq!(
            target("/a?sku=MUG&limit=5&consumer_secret=1&s=x"),
            "/a?sku=MUG&limit=5&consumer_secret=-&s=-"
        );
    }
}

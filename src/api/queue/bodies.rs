//! The bodies of messages: read, shown and searched.

use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};
use state::command::reply::StoredContent;
use state::machine::data::DeadLetter;
use state::queue::Message;

use context::Problem;
use node::queue::notice::body_of;
use node::replica::history::Bodies;
use schema::queue::MessageFilters;

/// The key and the body of a message; `None` if the body is gone.
pub(crate) fn read(
    bodies: &mut Bodies,
    message: &Message,
) -> Result<Option<(Option<String>, Value)>, Problem> {
    Ok(stored(bodies, message)?.map(|stored| parsed(stored, message)))
}

/// Like `read`, with the body as the text of a response. A published body is JSON already, and is only checked.
pub(crate) fn read_text(
    bodies: &mut Bodies,
    message: &Message,
) -> Option<(Option<String>, Box<RawValue>)> {
    let stored = stored(bodies, message).ok()??;
    if let StoredContent::Message { key, body } = &stored
        && let Ok(text) = serde_json::from_slice(body)
    {
        return Some((key.clone(), text));
    }
    let (key, body) = parsed(stored, message);
    Some((key, written(&body)))
}

fn stored(bodies: &mut Bodies, message: &Message) -> Result<Option<StoredContent>, Problem> {
    bodies.get(message.index, message.n).map_err(|error| Problem::internal(error.to_string()))
}

fn parsed(content: StoredContent, message: &Message) -> (Option<String>, Value) {
    match content {
        StoredContent::Message { key, body } => (key, shown(&body)),
        StoredContent::Notice(notice) => {
            let sku = notice.sku.clone();
            let body = body_of(StoredContent::Notice(notice), (message.index, message.n));
            (Some(sku), shown(&body.unwrap_or_default()))
        }
        StoredContent::Ledger(ledger) => {
            let key = ledger.change.key().to_owned();
            let body = body_of(StoredContent::Ledger(ledger), (message.index, message.n));
            (Some(key), shown(&body.unwrap_or_default()))
        }
        StoredContent::Body(body) => (None, shown(&body)),
        StoredContent::Facts(facts) => (None, Value::String(format!("{facts:?}"))),
    }
}

/// JSON as it is, anything else as text.
fn shown(body: &[u8]) -> Value {
    parsing::json::read(body)
        .unwrap_or_else(|_| Value::String(String::from_utf8_lossy(body).into_owned()))
}

/// A body as the text of a response. The trees of a whole page of bodies could take a hundred times their bytes.
pub(crate) fn written(body: &Value) -> Box<RawValue> {
    to_raw_value(body).unwrap_or_default()
}

/// Returns true if a dead letter matches. Only its channel and its delivery are known here.
pub(crate) fn takes_letter(filter: &MessageFilters, letter: &DeadLetter) -> bool {
    let MessageFilters { text, order, sku, channel, delivery, key } = filter;
    [text, order, sku, key].iter().all(|requested| requested.is_none())
        && channel.as_ref().is_none_or(|channel| letter.channel == *channel)
        && delivery.as_ref().is_none_or(|delivery| letter.delivery == *delivery)
}

/// Returns true if a message with this key and body matches.
pub(crate) fn takes(filter: &MessageFilters, key: Option<&str>, body: &Value) -> bool {
    let MessageFilters { text, order, sku, channel, delivery, key: requested } = filter;
    let members = [("order", order), ("sku", sku), ("channel", channel), ("delivery", delivery)];
    let member = |(name, requested): &(&str, &Option<String>)| {
        requested.as_ref().is_none_or(|w| has_field_value(body, name, w))
    };
    requested.as_deref().is_none_or(|requested| key == Some(requested))
        && members.iter().all(member)
        && text.as_ref().is_none_or(|text| body.to_string().contains(text))
}

/// Returns true if a field with this name has this value, at any depth. The JSON parser limits the depth, and so the
/// stack.
fn has_field_value(body: &Value, name: &str, requested: &str) -> bool {
    match body {
        Value::Object(members) => members.iter().any(|(member, value)| {
            let is_here = match value {
                Value::String(text) => text == requested,
                Value::Number(number) => number.to_string() == requested,
                _ => false,
            };
            (member == name && is_here) || has_field_value(value, name, requested)
        }),
        Value::Array(items) => items.iter().any(|item| has_field_value(item, name, requested)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    // An operator who searches for an order must find it, and no other.
    #[test]
    fn a_filter_takes_what_says_so() {
        let body = json!({"order": 450, "lines": [{"sku": "MUG"}, {"sku": "TEE"}]});
        let filter =
            |query: &str| -> MessageFilters { serde_json::from_str(query).unwrap_or_default() };
        for (query, taken) in [
            ("{}", true),
            (r#"{"order":"450"}"#, true),
            (r#"{"order":"45"}"#, false),
            (r#"{"order":"450","sku":"TEE"}"#, true),
            (r#"{"sku":"450"}"#, false),
            (r#"{"text":"MUG"}"#, true),
            (r#"{"text":"CUP"}"#, false),
            (r#"{"key":"k"}"#, true),
            (r#"{"key":"l"}"#, false),
        ] {
            assert_eq!(takes(&filter(query), Some("k"), &body), taken, "{query}");
        }
    }
}

//! Requests to a node's API, and the output of its answers.

use std::io::IsTerminal as _;
use std::time::Duration;

use hyper::Method;
use indicatif::ProgressBar;
use serde_json::{Value, json};

use super::{CommandError, NodeAddress, Output};
use base::terminal::say;
use client::{ApiClient, ClientError};

/// A client for the node of a command.
pub(super) fn client(target: &NodeAddress) -> Result<ApiClient, CommandError> {
    let token = target.token.as_deref().ok_or_else(|| {
        let how = "an admin token is needed: --token or the environment's STOCKRAFT_TOKEN";
        CommandError::Usage(how.into())
    })?;
    Ok(ApiClient::new(&target.node, token)?)
}

impl From<ClientError> for CommandError {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Setup(why) => Self::Usage(why),
            other => Self::Operation(other.to_string()),
        }
    }
}

/// Sends a request to the node. Returns the answer's JSON if it succeeded.
pub(super) async fn ask(
    target: &NodeAddress,
    method: Method,
    path: &str,
    body: Option<&Value>,
) -> Result<Value, CommandError> {
    ask_patiently(target, method, path, body, Duration::ZERO).await
}

/// Like [`ask`], with a timeout that is longer by `longer`.
pub(super) async fn ask_patiently(
    target: &NodeAddress,
    method: Method,
    path: &str,
    body: Option<&Value>,
    longer: Duration,
) -> Result<Value, CommandError> {
    Ok(client(target)?.patient(longer).call(method, path, body).await?)
}

/// A progress bar for long work, shown only on a terminal. A `length` of 0 is unknown.
pub(super) fn progress(length: u64) -> ProgressBar {
    match (std::io::stderr().is_terminal(), length) {
        (false, _) => ProgressBar::hidden(),
        (true, 0) => ProgressBar::new_spinner(),
        (true, length) => ProgressBar::new(length),
    }
}

/// Items on one page, the most that a node returns.
const PAGE_MAX: u64 = 1000;

/// Requests a list page by page, to its end or until there are `most` items. The answer is one page. Its `next` is null
/// if the list is complete.
pub(super) async fn ask_all(
    target: &NodeAddress,
    path: &str,
    most: u64,
) -> Result<Value, CommandError> {
    let mut items = Vec::new();
    let mut left = most;
    let mut cursor = String::new();
    loop {
        let limit = left.min(PAGE_MAX);
        let query = if path.contains('?') { "" } else { "?" };
        let page = format!("{path}{query}limit={limit}{cursor}");
        let mut answer = ask(target, Method::GET, &page, None).await?;
        let some = answer.get_mut("items").and_then(Value::as_array_mut);
        let some = some.map(std::mem::take).unwrap_or_default();
        left = left.saturating_sub(u64::try_from(some.len()).unwrap_or(u64::MAX));
        items.extend(some);
        match answer.get("next").and_then(Value::as_str) {
            Some(next) if left > 0 => cursor = format!("&cursor={}", encode(next)),
            next => return Ok(json!({ "items": items, "next": next })),
        }
    }
}

/// Encodes a part of a URL: everything but unreserved characters is percent-encoded (RFC 3986).
pub(super) fn encode(text: &str) -> String {
    let unreserved = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    let part = |byte: u8| {
        if unreserved(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") }
    };
    text.bytes().map(part).collect()
}

/// Prints an answer as JSON, or as the lines that `table` makes of it.
pub(super) fn show(
    target: &NodeAddress,
    answer: &Value,
    table: impl Fn(&Value) -> Vec<Vec<String>>,
) {
    if target.output == Output::Json {
        say(&serde_json::to_string_pretty(answer).unwrap_or_default());
        return;
    }
    // An empty row ends a table. The next one has its own column widths.
    for (n, part) in table(answer).split(Vec::is_empty).enumerate() {
        if n > 0 {
            say("");
        }
        for line in align(part) {
            say(&line);
        }
    }
}

/// The items of an answer under a header.
pub(super) fn table(answer: &Value, columns: &[&str]) -> Vec<Vec<String>> {
    let items = answer.get("items").and_then(Value::as_array).cloned().unwrap_or_default();
    let cells = |item: &Value| {
        columns.iter().map(|name| cell(item.get(*name).unwrap_or(&Value::Null))).collect()
    };
    let header = columns.iter().map(|name| (*name).to_string()).collect();
    std::iter::once(header).chain(items.iter().map(cells)).collect()
}

/// A value as a cell. Control characters are replaced, because a terminal would obey those in a channel's name.
pub(super) fn cell(value: &Value) -> String {
    match value {
        Value::Null => "-".into(),
        Value::String(text) => text.replace(char::is_control, "\u{fffd}"),
        other => other.to_string(),
    }
}

fn align(rows: &[Vec<String>]) -> Vec<String> {
    let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let width = |n: usize| {
        rows.iter().filter_map(|row| row.get(n)).map(|cell| cell.chars().count()).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..columns).map(width).collect();
    let line = |row: &Vec<String>| {
        let cells = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}"));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_string()
    };
    rows.iter().map(line).collect()
}

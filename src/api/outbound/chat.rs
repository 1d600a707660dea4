//! Sending to the incoming webhook of a chat. Foreign text stays text there: it formats, links and mentions nothing.

use connectors::api::HttpResponse;
use http_body_util::{BodyExt as _, Collected, Full, Limited};
use hyper::Request;
use hyper::body::Bytes;
use hyper::header::CONTENT_TYPE;
use serde_json::{Value, json};

use crate::message::Message;
use config::{ChatConfig, ChatKind};
use runtime::http::{https, root};

/// Bytes of a message's lines. Discord refuses more than 2,000 characters.
const TEXT_LEN_MAX: usize = 1_900;

/// Most bytes of a refusal that are read.
const REASON_BYTES_MAX: usize = 64 << 10;

/// Sends a message. The error does not contain the URL, which is a secret.
pub async fn send(config: &ChatConfig, message: &Message<'_>) -> Result<(), String> {
    let body = Full::new(Bytes::from(body(config.kind, message).to_string()));
    let request = Request::post(config.url.expose());
    let request = request.header(CONTENT_TYPE, "application/json");
    let request = request.body(body).map_err(|_| "its webhook URL is not valid")?;
    let response = https().request(request).await.map_err(|error| root(&error))?;
    let (head, body) = response.into_parts();
    if head.status.is_success() {
        return Ok(());
    }
    let body = Limited::new(body, REASON_BYTES_MAX).collect().await;
    let body = body.map(Collected::to_bytes).unwrap_or_default();
    let reply = HttpResponse { status: head.status, headers: head.headers, body };
    Err(format!("its webhook responds with {}", reply.complaint()))
}

fn body(kind: ChatKind, message: &Message<'_>) -> Value {
    let mut lines = vec![message.subject.clone(), String::new()];
    let mut length = message.subject.len() + message.ending.len();
    for line in message.lines(false) {
        let line = escaped(kind, &line);
        length += line.len() + 1;
        if length > TEXT_LEN_MAX {
            lines.push("…".into());
            break;
        }
        lines.push(line);
    }
    lines.push(message.ending.clone());
    let text = lines.join("\n");
    match kind {
        ChatKind::Slack => json!({ "text": text, "mrkdwn": false, "unfurl_links": false }),
        ChatKind::Mattermost => json!({ "text": text }),
        ChatKind::Discord => json!({ "content": text, "allowed_mentions": { "parse": [] } }),
        ChatKind::Teams => card(&lines),
    }
}

/// An Adaptive Card. Its text runs have no markup.
fn card(lines: &[String]) -> Value {
    let block =
        |line| json!({ "type": "RichTextBlock", "inlines": [{ "type": "TextRun", "text": line }] });
    let blocks: Vec<Value> = lines.iter().filter(|line| !line.is_empty()).map(block).collect();
    let card = json!({ "type": "AdaptiveCard", "version": "1.2", "body": blocks });
    let attachment =
        json!({ "contentType": "application/vnd.microsoft.card.adaptive", "content": card });
    json!({ "type": "message", "attachments": [attachment] })
}

fn escaped(kind: ChatKind, line: &str) -> String {
    let is_markdown = matches!(kind, ChatKind::Mattermost | ChatKind::Discord);
    let mut text = String::new();
    // A space without width breaks links and mentions, and nobody sees it.
    for c in line.replace("://", ":\u{200b}//").replace("www.", "www\u{200b}.").chars() {
        match c {
            '@' => text.push_str("@\u{200b}"),
            '&' if kind == ChatKind::Slack => text.push_str("&amp;"),
            '<' if kind == ChatKind::Slack => text.push_str("&lt;"),
            '>' if kind == ChatKind::Slack => text.push_str("&gt;"),
            // Mattermost replaces Slack's `<!channel>` before it reads the markdown.
            '<' => text.push_str("<\u{200b}"),
            '\\' | '`' | '*' | '_' | '~' | '[' | ']' | '|' | '&' if is_markdown => {
                text.extend(['\\', c]);
            }
            _ => text.push(c),
        }
    }
    text
}

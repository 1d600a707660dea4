//! A client of Amazon SQS in its AWS JSON 1.0 protocol. Each request is signed with Signature Version 4.
//!
//! Source: docs.aws.amazon.com, Amazon SQS API Reference (`ReceiveMessage`, `DeleteMessageBatch`,
//! `ChangeMessageVisibilityBatch`) and Developer Guide ("Interpreting Amazon SQS JSON API responses").

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use aws_credential_types::Credentials;
use aws_sigv4::http_request::SigningSettings;
use bytes::Bytes;
use hyper::Uri;
use serde::Deserialize;
use serde_json::{Value, json};

use super::SqsSettings;
use crate::sigv4::{self, Signer};
use connectors::api::{ApiCall, ApiError, ChannelApi, HttpResponse, quoted};
use runtime::clock;

/// Most messages of one receive or one batch, as SQS allows.
const BATCH_MAX: usize = 10;
/// How long a receive may take beyond the time for which it waits for messages.
const SLACK: Duration = Duration::from_secs(10);
/// Most bytes of a receive: ten messages of a megabyte, and room for escaped characters in JSON.
const RECEIVED_BYTES_MAX: usize = 24 << 20;
const CONTENT_TYPE: &str = "application/x-amz-json-1.0";

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ReceivedMessage {
    /// The handle by which this receipt is deleted or hidden for longer.
    pub(super) receipt_handle: String,
    pub(super) body: String,
}

/// The results of a batch, by position of the message.
#[derive(Default)]
pub(super) struct BatchResult {
    /// Messages whose change succeeded.
    pub(super) done: BTreeSet<usize>,
    /// Messages whose receipt is no longer valid, with the reason. Retries are useless.
    pub(super) lost: BTreeMap<usize, String>,
}

pub(super) struct SqsQueue {
    /// For receives, which wait long.
    polled: ChannelApi,
    api: ChannelApi,
    origin: String,
    url: String,
    signer: Signer,
    wait: Duration,
    visibility: Duration,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ReceiveAnswer {
    messages: Option<Vec<ReceivedMessage>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SqsBatch {
    successful: Option<Vec<DoneEntry>>,
    failed: Option<Vec<FailedEntry>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DoneEntry {
    id: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct FailedEntry {
    id: String,
    code: Option<String>,
    #[serde(default)]
    sender_fault: bool,
}

impl SqsQueue {
    pub(super) fn new(settings: &SqsSettings) -> Result<Self, String> {
        let uri: Uri = settings.queue_url.parse().map_err(|_| "the queue's URL is none")?;
        let (Some(scheme), Some(authority)) = (uri.scheme_str(), uri.authority()) else {
            return Err("the queue's URL names no host".into());
        };
        let origin = format!("{scheme}://{authority}");
        if settings.region.is_empty() {
            return Err("the queue's region is missing".into());
        }
        let token = settings.session_token.as_ref().map(|token| token.expose().to_string());
        let secret = settings.secret_access_key.expose();
        let id = settings.access_key_id.as_str();
        Ok(Self {
            polled: ChannelApi::of_json(&origin)?
                .bounded(RECEIVED_BYTES_MAX)
                .lasting(settings.wait + SLACK),
            api: ChannelApi::of_json(&origin)?,
            origin,
            url: settings.queue_url.clone(),
            signer: Signer {
                credentials: Credentials::new(id, secret, token, None, "config"),
                region: settings.region.clone(),
                service: "sqs",
                settings: SigningSettings::default,
            },
            wait: settings.wait,
            visibility: settings.visibility,
        })
    }

    /// Waits for messages. They are hidden from others until their visibility ends.
    pub(super) async fn receive(&self) -> Result<Vec<ReceivedMessage>, ApiError> {
        let body = json!({
            "QueueUrl": self.url,
            "MaxNumberOfMessages": BATCH_MAX,
            "WaitTimeSeconds": self.wait.as_secs(),
            "VisibilityTimeout": self.visibility.as_secs(),
        });
        let response = self.call(&self.polled, "ReceiveMessage", &body).await?;
        let received: ReceiveAnswer = read(&response)?;
        Ok(received.messages.unwrap_or_default())
    }

    /// Deletes messages, at most ten.
    pub(super) async fn delete(
        &self,
        messages: &[(usize, &ReceivedMessage)],
    ) -> Result<BatchResult, ApiError> {
        let entry = |(at, message): &(usize, &ReceivedMessage)| json!({ "Id": at.to_string(), "ReceiptHandle": message.receipt_handle });
        self.batch("DeleteMessageBatch", messages.iter().map(entry).collect()).await
    }

    /// Hides messages, at most ten, for the whole visibility time from now on.
    pub(super) async fn hide(
        &self,
        messages: &[(usize, &ReceivedMessage)],
    ) -> Result<BatchResult, ApiError> {
        let entry = |(at, message): &(usize, &ReceivedMessage)| {
            json!({
                "Id": at.to_string(),
                "ReceiptHandle": message.receipt_handle,
                "VisibilityTimeout": self.visibility.as_secs(),
            })
        };
        self.batch("ChangeMessageVisibilityBatch", messages.iter().map(entry).collect()).await
    }

    async fn batch(&self, action: &str, entries: Vec<Value>) -> Result<BatchResult, ApiError> {
        let body = json!({ "QueueUrl": self.url, "Entries": entries });
        let batch: SqsBatch = read(&self.call(&self.api, action, &body).await?)?;
        let position = |id: &str| id.parse().ok();
        let done = batch.successful.unwrap_or_default();
        let failed = batch.failed.unwrap_or_default().into_iter().filter(|one| one.sender_fault);
        Ok(BatchResult {
            done: done.iter().filter_map(|one| position(&one.id)).collect(),
            lost: failed
                .filter_map(|one| Some((position(&one.id)?, one.code.unwrap_or_default())))
                .collect(),
        })
    }

    async fn call(&self, api: &ChannelApi, action: &str, body: &Value) -> Result<Bytes, ApiError> {
        let call = self.signed(action, &body.to_string(), clock::now_ms());
        let call =
            call.map_err(|reason| ApiError::Refused(format!("cannot be signed: {reason}")))?;
        body_or_error(api.send(call).await?)
    }

    /// A request, signed for this time.
    fn signed(&self, action: &str, body: &str, now_ms: u64) -> Result<ApiCall, String> {
        let target = format!("AmazonSQS.{action}");
        let request = sigv4::RequestToSign {
            method: "POST",
            url: &format!("{}/", self.origin),
            headers: &[("content-type", CONTENT_TYPE), ("x-amz-target", &target)],
            body: body.as_bytes(),
        };
        let call = ApiCall::post("/").header("x-amz-target", &target);
        self.signer.sign(call.body(CONTENT_TYPE, body.to_owned()), &request, now_ms)
    }
}

fn read<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, ApiError> {
    parsing::json::read(body).map_err(ApiError::Unreadable)
}

/// The body of a successful response, or the error that its error name stands for. The name takes precedence over the
/// status, because SQS returns 400 for many errors that the request did not cause.
fn body_or_error(response: HttpResponse) -> Result<Bytes, ApiError> {
    if response.status.is_success() {
        return Ok(response.body);
    }
    let Some(name) = error_name(&response) else { return response.success() };
    let is = |parts: &[&str]| parts.iter().any(|part| name.contains(part));
    if is(&["Throttl", "OverLimit", "TooManyRequests"]) {
        return Err(ApiError::Limited { wait_ms: response.wait_ms() });
    }
    let details: Value = serde_json::from_slice(&response.body).unwrap_or_default();
    let words = details.get("message").or_else(|| details.get("Message")).and_then(Value::as_str);
    let reason = match words {
        Some(words) => format!("{name}: {}", quoted(words)),
        None => name.clone(),
    };
    let denied = is(&["AccessDenied", "Token", "Signature", "UnrecognizedClient", "OptInRequired"]);
    if denied || matches!(response.status.as_u16(), 401 | 403) {
        Err(ApiError::unauthorised(reason))
    } else if response.status.is_client_error() {
        Err(ApiError::Refused(reason))
    } else {
        Err(ApiError::Unreachable(reason))
    }
}

/// The error's name: `QueueDoesNotExist` of `com.amazonaws.sqs#QueueDoesNotExist`.
fn error_name(response: &HttpResponse) -> Option<String> {
    let body: Value = serde_json::from_slice(&response.body).ok()?;
    let name = body.get("__type")?.as_str()?;
    Some(name.rsplit('#').next()?.chars().take(100).collect())
}

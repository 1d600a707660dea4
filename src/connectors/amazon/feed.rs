//! Sets many quantities with one `JSON_LISTINGS_FEED` of the Feeds API, version 2021-06-30. The client requests a
//! document, uploads the rows to it, creates a feed from it, waits for the feed and reads its report.
//!
//! `DONE` only means that the feed was processed: the report lists the refused rows. `FATAL` says nothing about any
//! row. The URLs of documents are signed, so no credential is sent there, and they must belong to Amazon's storage
//! ([`split_url`]).

use std::collections::BTreeMap;
use std::io::Read as _;
use std::time::Duration;

use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use serde::Deserialize;
use serde_json::{Value, json};

use super::quantities::{AmazonClient, availability, complaint, taken};
use crate::api::{ApiCall, ChannelApi, HttpResponse, gate};
use crate::compared::unset;
use crate::lagging::ReadStock;
use crate::outcome::{PushError, QuantityRow, RowOutcome, TimedResponse};
use crate::pushed::{read, wait_of};

const FEEDS: &str = "/feeds/2021-06-30/feeds";
const DOCUMENTS: &str = "/feeds/2021-06-30/documents";
const CONTENT_TYPE: &str = "application/json; charset=UTF-8";
/// Timeout of an upload or a download.
const TRANSFER: Duration = Duration::from_secs(120);
/// Most bytes of an unpacked report: enough for 25,000 rows with some issues each.
const REPORT_BYTES_MAX: u64 = 64 << 20;
/// Most JSON values of a report. More than other answers may have, since no tree is built of it.
const REPORT_VALUES_MAX: usize = 4_000_000;
/// The wait after a rate limit. One feed is allowed every two minutes, after a burst.
const LIMITED_MS: u64 = 60_000;
/// How often a missing report is requested.
const TRIES: u32 = 4;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Document {
    feed_document_id: String,
    url: String,
    compression_algorithm: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Created {
    feed_id: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Feed {
    processing_status: String,
    result_feed_document_id: Option<String>,
}

#[derive(Deserialize)]
struct Report {
    #[serde(default, deserialize_with = "parsing::json::or_default")]
    issues: Vec<Issue>,
    summary: Option<Summary>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Issue {
    message_id: Option<usize>,
    #[serde(default, deserialize_with = "parsing::json::or_default")]
    code: String,
    #[serde(default, deserialize_with = "parsing::json::or_default")]
    severity: String,
    #[serde(default, deserialize_with = "crate::api::foreign_text")]
    message: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Summary {
    messages_processed: usize,
    messages_invalid: usize,
}

impl AmazonClient {
    /// Sets many quantities with one feed.
    pub(super) async fn run_feed(
        &self,
        rows: &[QuantityRow],
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        // A feed belongs to one marketplace. Rows of other marketplaces go into the next feeds.
        let marketplace = rows.first().map_or("", |row| self.marketplace(&row.place));
        let (own, others): (Vec<QuantityRow>, Vec<QuantityRow>) =
            rows.iter().cloned().partition(|row| self.marketplace(&row.place) == marketplace);
        if !others.is_empty() {
            let results = Box::pin(self.run_feed(&own)).await?;
            let mut became = results.value.into_iter();
            let value = rows.iter().map(|row| {
                let is_own = self.marketplace(&row.place) == marketplace;
                let became = if is_own { became.next() } else { None };
                became.unwrap_or(RowOutcome::Refused)
            });
            return Ok(TimedResponse { value: value.collect(), wait: results.wait });
        }
        let types = rows.iter().zip(self.look_up(rows).await?).map(|(row, found)| {
            let listing = found?;
            if listing.shown == row.from {
                Ok(listing.product_type)
            } else {
                Err(RowOutcome::Stale)
            }
        });
        let mut types: Vec<Result<String, RowOutcome>> = types.collect();
        let request = json!({ "contentType": CONTENT_TYPE });
        // A document changes nothing until a feed is created from it.
        let document = self.send_request(ApiCall::post(DOCUMENTS).json(&request)).await;
        let document: Document = document.map_err(unset)?;
        // That may have taken minutes. Leave out rows with a newer push.
        for (row, product_type) in rows.iter().zip(&mut types) {
            if !gate::is_newest(row) {
                *product_type = Err(RowOutcome::Refused);
            }
        }
        let messages: Vec<Value> = (1_usize..)
            .zip(rows.iter().zip(&types))
            .filter_map(|(id, (row, product_type))| {
                Some(message(id, row, product_type.as_ref().ok()?))
            })
            .collect();
        let sent = messages.len();
        let became = if sent == 0 {
            FeedResult::Nothing
        } else {
            self.submit(marketplace, document, messages).await?
        };
        let value = (1_usize..).zip(types).map(|(id, product_type)| match product_type {
            Ok(_) => became.of(id, sent),
            Err(outcome) => outcome,
        });
        let value: Vec<RowOutcome> = value.collect();
        for (row, _) in
            rows.iter().zip(&value).filter(|(_, outcome)| **outcome == RowOutcome::Confirmed)
        {
            self.recent.record(&row.place, ReadStock::plain(row.from), row.quantity);
        }
        Ok(TimedResponse { value, wait: Duration::ZERO })
    }

    /// Uploads messages, creates a feed from them, and waits for its report. Returns an error only if nothing was done:
    /// a feed that may exist is not created again.
    async fn submit(
        &self,
        marketplace: &str,
        document: Document,
        messages: Vec<Value>,
    ) -> Result<FeedResult, PushError> {
        let header = json!({ "sellerId": self.seller_id, "version": "2.0" });
        let body = json!({ "header": header, "messages": messages }).to_string();
        self.upload(&document.url, body).await?;
        let request = json!({
            "feedType": "JSON_LISTINGS_FEED",
            "marketplaceIds": [marketplace],
            "inputFeedDocumentId": document.feed_document_id,
        });
        let created: Created = match self.send_request(ApiCall::post(FEEDS).json(&request)).await {
            Err(PushError::Unknown(reason)) => {
                tracing::warn!(why = reason, "nobody knows whether a feed was made");
                return Ok(FeedResult::Unknown);
            }
            Err(PushError::Limited { wait_ms }) => {
                return Err(PushError::Limited { wait_ms: wait_ms.max(LIMITED_MS) });
            }
            created => created?,
        };
        Ok(self.finished(&created.feed_id).await)
    }

    /// Waits for a feed.
    async fn finished(&self, id: &str) -> FeedResult {
        let request = || async {
            let feed: Feed = self.send_request(ApiCall::get(FEEDS).segment(id)).await?;
            Ok(Some(TimedResponse::now(feed)))
        };
        let is_final =
            |feed: &Feed| matches!(feed.processing_status.as_str(), "DONE" | "CANCELLED" | "FATAL");
        let Some(feed) = self.feeds.final_status(id, request, is_final).await else {
            tracing::warn!(feed = id, "a feed is not worked through in time");
            return FeedResult::Unknown;
        };
        match (feed.processing_status.as_str(), feed.result_feed_document_id) {
            ("DONE", Some(document)) => self.report(id, &document).await,
            // It was cancelled before it began.
            ("CANCELLED", _) => FeedResult::Nothing,
            (status, _) => {
                tracing::warn!(feed = id, status, "a feed does not say what became of its rows");
                FeedResult::Unknown
            }
        }
    }

    async fn report(&self, feed: &str, document: &str) -> FeedResult {
        let (mut pauses, mut wait) = (self.feeds.begin(), Duration::ZERO);
        for _ in 0..TRIES {
            match self.download(document).await {
                Ok(report) => return FeedResult::Reported(report.into()),
                Err(error) => {
                    tracing::warn!(feed, %error, "the report of a feed cannot be read");
                    wait = wait.max(wait_of(&error));
                }
            }
            if !pauses.pause(wait).await {
                break;
            }
        }
        FeedResult::Unknown
    }

    async fn download(&self, document: &str) -> Result<Report, PushError> {
        let document: Document =
            self.send_request(ApiCall::get(DOCUMENTS).segment(document)).await?;
        let (storage, target) = self.storage(&document.url)?;
        let body = taken(storage.send(ApiCall::get(&target)).await?)?;
        let body = match document.compression_algorithm.as_deref() {
            None => body,
            Some("GZIP") => unpacked(&body).map_err(PushError::Unknown)?,
            Some(other) => return Err(PushError::Unknown(format!("{other:?} is not spoken"))),
        };
        parsing::json::check_values(&body, REPORT_VALUES_MAX).map_err(PushError::Unknown)?;
        serde_json::from_slice(&body).map_err(|error| PushError::Unknown(error.to_string()))
    }

    /// Uploads a document. This changes nothing until a feed is created from it.
    async fn upload(&self, url: &str, body: String) -> Result<(), PushError> {
        let (storage, target) = self.storage(url)?;
        let call = ApiCall::put(&target).body(CONTENT_TYPE, body);
        let response = storage.send(call).await;
        let taken = response.map_err(PushError::from).and_then(taken);
        taken.map(drop).map_err(|error| PushError::Refused(format!("the upload failed: {error}")))
    }

    fn storage(&self, url: &str) -> Result<(ChannelApi, String), PushError> {
        let (origin, target) = split_url(url, &self.base_url).map_err(PushError::Refused)?;
        let api = ChannelApi::unchecked(&origin);
        Ok((api.lasting(TRANSFER), target))
    }

    /// The parsed answer to a call, if it succeeded.
    async fn send_request<T: serde::de::DeserializeOwned>(
        &self,
        call: ApiCall,
    ) -> Result<T, PushError> {
        let response: HttpResponse = self.account.change(call).await?;
        if response.status.is_client_error()
            && !matches!(response.status.as_u16(), 401 | 403 | 408 | 425 | 429)
            && let Some(reason) = complaint(&response)
        {
            return Err(PushError::Refused(reason));
        }
        read(&taken(response)?)
    }
}

enum FeedResult {
    /// Nothing was done.
    Nothing,
    /// It is unknown what was done.
    Unknown,
    Reported(RowsReport),
}

/// A report, by message.
struct RowsReport {
    /// Why messages were refused.
    invalid: BTreeMap<usize, String>,
    /// How many messages the report covers; `None` if its counts do not match its list.
    processed: Option<usize>,
}

impl From<Report> for RowsReport {
    fn from(report: Report) -> Self {
        let errors: Vec<Issue> =
            report.issues.into_iter().filter(|issue| issue.severity == "ERROR").collect();
        // An error of the whole feed says nothing about a single row.
        let nameless = errors.iter().any(|issue| issue.message_id.is_none());
        let mut invalid = BTreeMap::<usize, String>::new();
        for issue in errors {
            let Some(id) = issue.message_id else { continue };
            let text = format!("{}: {}", issue.code, issue.message);
            let texts = invalid.entry(id).or_default();
            if !texts.is_empty() {
                texts.push_str("; ");
            }
            texts.push_str(&text);
        }
        let counted = report.summary.filter(|summary| summary.messages_invalid == invalid.len());
        let processed =
            if nameless { None } else { counted.map(|summary| summary.messages_processed) };
        Self { invalid, processed }
    }
}

impl FeedResult {
    /// The result of one of `sent` messages. The report lists only refused messages. If it covers all messages, the
    /// others were accepted.
    fn of(&self, id: usize, sent: usize) -> RowOutcome {
        match self {
            Self::Nothing => RowOutcome::Refused,
            Self::Unknown => RowOutcome::Unknown,
            Self::Reported(refused) => match refused.invalid.get(&id) {
                Some(reason) => RowOutcome::Failed(reason.clone()),
                None if refused.processed == Some(sent) => RowOutcome::Confirmed,
                None => RowOutcome::Unknown,
            },
        }
    }
}

/// The message of one row. Like a single call it merges, so that handling times and restock dates stay. Feeds support
/// `merge` since June 2025: <https://github.com/amzn/selling-partner-api-models>,
/// `schemas/feeds/listings-feed-message-schema-v2.json`.
fn message(id: usize, row: &QuantityRow, product_type: &str) -> Value {
    let path = "/attributes/fulfillment_availability";
    json!({
        "messageId": id,
        "sku": row.place.listing,
        "operationType": "PATCH",
        "productType": product_type,
        "patches": [{ "op": "merge", "path": path, "value": availability(row) }],
    })
}

/// Splits a document's URL, which must be one of Amazon's storage.
fn split_url(url: &str, base_url: &str) -> Result<(String, String), String> {
    crate::report::split_url(url, base_url, super::STORAGE)
}

/// Unpacks a gzip file, up to a limit.
fn unpacked(body: &[u8]) -> Result<Bytes, String> {
    let mut unpacked = Vec::new();
    let read = MultiGzDecoder::new(body).take(REPORT_BYTES_MAX + 1).read_to_end(&mut unpacked);
    read.map_err(|error| format!("the report is no gzip file: {error}"))?;
    if u64::try_from(unpacked.len()).is_ok_and(|len| len > REPORT_BYTES_MAX) {
        return Err(format!("the report is longer than {REPORT_BYTES_MAX} bytes"));
    }
    Ok(unpacked.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// If the node followed any URL in an answer, the answer could make it call any host.
    #[test]
    fn documents_are_only_in_amazons_storage() {
        let amazon = "https://sellingpartnerapi-na.amazon.com";
        let url = "https://tortuga-prod-na.s3-external-1.amazonaws.com/a%2Fb?X-Amz-Signature=1";
        let (origin, target) = split_url(url, amazon).unwrap();
        assert_eq!(origin, "https://tortuga-prod-na.s3-external-1.amazonaws.com");
        assert_eq!(target, "/a%2Fb?X-Amz-Signature=1");
        for url in [
            "http://tortuga.s3.amazonaws.com/a",
            "https://amazonaws.com.example/a",
            "https://evilamazonaws.com/a",
            "https://s3.amazonaws.com:8443/a",
            "https://user@s3.amazonaws.com/a",
            "http://127.0.0.1/a",
            "http://169.254.169.254/latest/meta-data",
            "/a",
            "",
        ] {
            assert!(split_url(url, amazon).is_err(), "{url}");
        }
        assert!(split_url("http://127.0.0.1:7/upload/1?s=2", "http://127.0.0.1:9").is_ok());
        assert!(split_url("http://10.0.0.1:7/upload/1", "http://127.0.0.1:9").is_err());
    }

    /// A few bytes that unpack to gigabytes would take the node's memory.
    #[test]
    fn a_report_is_unpacked_within_its_bound() {
        use std::io::Write as _;
        let packed = |bytes: &[u8]| {
            let level = flate2::Compression::fast();
            let mut encoder = flate2::write::GzEncoder::new(Vec::new(), level);
            encoder.write_all(bytes).unwrap();
            encoder.finish().unwrap()
        };
        assert_eq!(unpacked(&packed(b"{}")).unwrap(), "{}");
        let most = usize::try_from(REPORT_BYTES_MAX).unwrap();
        assert!(unpacked(&packed(&vec![b' '; most + 1])).is_err());
        assert!(unpacked(b"{}").is_err());
    }
}

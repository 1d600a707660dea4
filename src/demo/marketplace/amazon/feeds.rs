//! The Feeds API of version 2021-06-30 with the feed type `JSON_LISTINGS_FEED`. Documents are uploaded and downloaded
//! at signed URLs. A feed is processed some time after it was created.
//!
//! Shapes follow Amazon's published models of feeds, and of listings feeds 2.0.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Write as _,
};

use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use hyper::Method;
use serde_json::{Value, json};

use super::{
    api::{AmazonReply, UsageBucket, Visit, over_quota, refusal},
    sources::{PatchedItem, quantities},
};
use crate::{clock::Millis, shop::ShopOptions};

const FEEDS: &str = "/feeds/2021-06-30/feeds";
const DOCUMENTS: &str = "/feeds/2021-06-30/documents";
/// The path of uploads and downloads. They need no token.
const STORAGE: &str = "/storage/";
const MESSAGES_MAX: usize = 25_000;
/// How long the URL of a document is valid.
const URL_LIFE_MS: Millis = 5 * 60 * 1000;

/// All feeds and their documents.
pub(super) struct AmazonFeeds {
    plans: [UsageBucket; 4],
    documents: BTreeMap<String, FeedDocument>,
    made: BTreeMap<u64, AmazonFeed>,
    last: u64,
}

struct FeedDocument {
    content_type: String,
    signature: String,
    until: Millis,
    body: Option<Bytes>,
}

struct AmazonFeed {
    begins_at: Millis,
    /// `None` for a feed that is stuck.
    ends_at: Option<Millis>,
    /// The final status.
    ends: &'static str,
    report: Value,
    is_announced: bool,
}

/// One message of a feed, checked.
struct FeedMessage {
    id: u64,
    sku: String,
    /// The items and their new quantities, or the error code with its text.
    judged: Result<Vec<PatchedItem>, (&'static str, String)>,
}

impl AmazonFeeds {
    pub(super) fn new(options: &ShopOptions) -> Self {
        let plans = &options.amazon.plans;
        let plans = [plans.document, plans.feed, plans.feed_read, plans.document_read];
        Self {
            plans: plans.map(|rate| UsageBucket::full(rate, options.time_scale)),
            documents: BTreeMap::new(),
            made: BTreeMap::new(),
            last: 53_347_018_000,
        }
    }

    pub(super) fn is_storage(path: &str) -> bool {
        path.starts_with(STORAGE)
    }

    pub(super) fn is_feeds(path: &str) -> bool {
        path.starts_with(FEEDS) || path.starts_with(DOCUMENTS)
    }

    /// Answers a call with a valid token.
    pub(super) fn answer(&mut self, visit: &mut Visit<'_>) -> AmazonReply {
        let path = visit.call.path.clone();
        let (of_feeds, rest) = match path.strip_prefix(FEEDS) {
            Some(rest) => (true, rest),
            None => (false, path.strip_prefix(DOCUMENTS).unwrap_or_default()),
        };
        let post = visit.call.method == Method::POST;
        let [document, feed, feed_read, document_read] = &mut self.plans;
        let plan = match (of_feeds, post) {
            (false, true) => document,
            (true, true) => feed,
            (true, false) => feed_read,
            (false, false) => document_read,
        };
        if !plan.take(visit.now) {
            visit.book.push_log.counts.throttled += 1;
            return over_quota();
        }
        let rate = Some(plan.per_second());
        let reply = match (of_feeds, post, rest.strip_prefix('/')) {
            (false, true, None) => self.create_document(visit),
            (true, true, None) => self.create(visit),
            (true, false, Some(id)) => self.show(visit, id),
            (false, false, Some(id)) => self.report(visit, id),
            _ => refusal(404, "NotFound", "The resource specified does not exist.", ""),
        };
        AmazonReply { rate, ..reply }
    }

    fn create_document(&mut self, visit: &mut Visit<'_>) -> AmazonReply {
        let body: Value = serde_json::from_slice(&visit.call.body).unwrap_or_default();
        let Some(content_type) = body.get("contentType").and_then(Value::as_str) else {
            return refusal(400, "InvalidInput", "contentType is missing.", "");
        };
        self.last += 1;
        let id = format!("amzn1.tortuga.4.na.in-{}", self.last);
        let (url, signature) = url_of(visit, &id);
        let until = visit.now + URL_LIFE_MS;
        let content_type = content_type.to_owned();
        let document = FeedDocument { content_type, signature, until, body: None };
        self.documents.insert(id.clone(), document);
        AmazonReply::new(201, json!({"feedDocumentId": id, "url": url}))
    }

    /// The storage: anyone who knows the URL can use it until it expires.
    pub(super) fn storage(&mut self, visit: &Visit<'_>) -> AmazonReply {
        let call = visit.call;
        let id = call.path.strip_prefix(STORAGE).unwrap_or_default();
        let feed_document = self.documents.get_mut(id).filter(|document| {
            call.param("X-Amz-Signature") == Some(document.signature.as_str())
                && visit.now < document.until
        });
        let Some(document) = feed_document else {
            return storage_fault(403, "AccessDenied");
        };
        if call.header("authorization").is_some() || call.header("x-amz-access-token").is_some() {
            return storage_fault(400, "InvalidArgument");
        }
        match (&call.method, &document.body) {
            (&Method::PUT, None) => {
                if call.header("content-type") != Some(document.content_type.as_str()) {
                    return storage_fault(403, "SignatureDoesNotMatch");
                }
                document.body = Some(call.body.clone());
                AmazonReply::raw(200, Bytes::new())
            }
            (&Method::GET, Some(body)) => AmazonReply {
                content_type: document.content_type.parse().ok().map(Box::new),
                ..AmazonReply::raw(200, body.clone())
            },
            _ => storage_fault(405, "MethodNotAllowed"),
        }
    }

    fn create(&mut self, visit: &mut Visit<'_>) -> AmazonReply {
        let invalid = |text| refusal(400, "InvalidInput", text, "");
        let asked: Value = serde_json::from_slice(&visit.call.body).unwrap_or_default();
        if asked.get("feedType").and_then(Value::as_str) != Some("JSON_LISTINGS_FEED") {
            return invalid("feedType is not known here.");
        }
        let marketplaces = asked.get("marketplaceIds").and_then(Value::as_array);
        let own = Value::from(visit.options.amazon.marketplace_id.as_str());
        if !marketplaces.is_some_and(|ids| ids.contains(&own)) {
            return invalid("marketplaceIds is missing or names a marketplace of somebody else.");
        }
        let document = asked.get("inputFeedDocumentId").and_then(Value::as_str);
        let document = document.and_then(|id| self.documents.get(id)?.body.clone());
        let Some(document) = document else { return invalid("No such document was uploaded.") };
        self.last += 1;
        let feed = work(visit, self.last, &document);
        visit.book.push_log.counts.feeds += 1;
        if let Some(at) = feed.ends_at {
            visit.book.wake(at, None);
        }
        self.made.insert(self.last, feed);
        AmazonReply::new(202, json!({"feedId": self.last.to_string()}))
    }

    fn show(&self, visit: &Visit<'_>, id: &str) -> AmazonReply {
        let now = visit.now;
        let Some(feed) = id.parse().ok().and_then(|id: u64| self.made.get(&id)) else {
            return refusal(404, "NotFound", "There is no such feed.", "");
        };
        let status = match feed.ends_at {
            Some(at) if now >= at => feed.ends,
            _ if now >= feed.begins_at => "IN_PROGRESS",
            _ => "IN_QUEUE",
        };
        let mut body = json!({
            "feedId": id,
            "feedType": "JSON_LISTINGS_FEED",
            "createdTime": crate::clock::utc_seconds(feed.begins_at),
            "processingStatus": status,
        });
        if let (Some(body), "DONE") = (body.as_object_mut(), status) {
            body.insert("resultFeedDocumentId".to_owned(), report_id(id).into());
        }
        AmazonReply::new(200, body)
    }

    /// Returns the download URL of a feed's report, a gzip file.
    fn report(&mut self, visit: &mut Visit<'_>, document: &str) -> AmazonReply {
        let missing = || refusal(404, "NotFound", "There is no such document.", "");
        let id = document.rsplit('.').next().and_then(|id| id.parse::<u64>().ok());
        let done = id
            .and_then(|id| self.made.get(&id))
            .filter(|feed| feed.ends == "DONE" && feed.ends_at.is_some_and(|at| visit.now >= at));
        let Some(feed) = done else { return missing() };
        let text = feed.report.to_string();
        let Some(url) = self.offer(visit, document, &text, encoding_rs::UTF_8) else {
            return missing();
        };
        let body = json!({"feedDocumentId": document, "url": url, "compressionAlgorithm": "GZIP"});
        AmazonReply::new(200, body)
    }

    /// Puts a text into the storage as a gzip file, and returns its URL.
    pub(super) fn offer(
        &mut self,
        visit: &mut Visit<'_>,
        document: &str,
        text: &str,
        charset: &'static encoding_rs::Encoding,
    ) -> Option<String> {
        let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
        let body = packed.write_all(&charset.encode(text).0).and_then(|()| packed.finish()).ok()?;
        let (url, signature) = url_of(visit, document);
        let until = visit.now + URL_LIFE_MS;
        let content_type = format!("text/plain;charset={}", charset.name());
        let feed_document =
            FeedDocument { content_type, signature, until, body: Some(body.into()) };
        self.documents.insert(document.to_owned(), feed_document);
        Some(url)
    }

    /// Returns feeds that are done and not reported yet, with their status.
    pub(super) fn finished(&mut self, now: Millis) -> Vec<(String, &'static str)> {
        let ended = self
            .made
            .iter_mut()
            .filter(|(_, feed)| !feed.is_announced && feed.ends_at.is_some_and(|at| now >= at));
        let tell = |(id, feed): (&u64, &mut AmazonFeed)| {
            feed.is_announced = true;
            (id.to_string(), feed.ends)
        };
        ended.map(tell).collect()
    }
}

fn report_id(feed: &str) -> String {
    format!("amzn1.tortuga.4.na.{feed}")
}

fn url_of(visit: &mut Visit<'_>, id: &str) -> (String, String) {
    let signature = visit.random.uuid();
    let url = format!("{}{STORAGE}{id}?X-Amz-Signature={signature}", visit.call.origin);
    (url, signature)
}

fn storage_fault(status: u16, code: &str) -> AmazonReply {
    AmazonReply::raw(status, format!("<Error><Code>{code}</Code></Error>"))
}

/// Processes a feed when it is created. The result becomes visible later.
fn work(visit: &mut Visit<'_>, id: u64, document: &[u8]) -> AmazonFeed {
    let now = visit.now;
    let half = Millis::try_from(visit.options.feed_after.as_millis() / 2).unwrap_or(Millis::MAX);
    let (begins_at, at) = (now.saturating_add(half), now.saturating_add(half).saturating_add(half));
    let feed = |ends, report| AmazonFeed {
        begins_at,
        ends_at: Some(at),
        ends,
        report,
        is_announced: false,
    };
    let Some(rows) = messages(visit, document) else { return feed("FATAL", Value::Null) };
    let (random, faults) = (&mut *visit.random, visit.faults);
    let (cancelled, fatal) =
        (random.chance(faults.amazon.cancelled), random.chance(faults.amazon.fatal));
    let stuck = random.chance(faults.amazon.stuck);
    let (count, mut issues) = (rows.len(), Vec::new());
    for (nth, row) in rows.into_iter().enumerate() {
        let lies = visit.random.chance(visit.faults.report_lies);
        let fails = visit.random.chance(visit.faults.amazon.row_failed);
        let undone = cancelled || stuck || fatal && nth >= count / 2;
        let judged = row.judged.and_then(|set| {
            let failed = || ("90220", "'batteries_required' is required but not supplied.".into());
            if !fails {
                return Ok(set);
            }
            for item in set {
                visit.book.refuse(item.index, item.quantity, now);
            }
            Err(failed())
        });
        match judged {
            Ok(set) => {
                for item in set {
                    if lies || undone {
                        visit.book.refuse(item.index, item.quantity, now);
                    } else {
                        item.accept(visit.book, now, at);
                    }
                }
            }
            Err((code, text)) => issues.push(json!({
                "messageId": row.id, "sku": row.sku, "code": code, "severity": "ERROR",
                "message": text,
            })),
        }
    }
    let invalid = issues.len();
    let report = json!({
        "header": {
            "sellerId": visit.options.amazon.seller_id, "version": "2.0", "feedId": id.to_string(),
        },
        "issues": issues,
        "summary": {
            "errors": invalid, "warnings": 0, "messagesProcessed": count,
            "messagesAccepted": count - invalid, "messagesInvalid": invalid,
        },
    });
    let ends = if cancelled {
        "CANCELLED"
    } else if fatal {
        "FATAL"
    } else {
        "DONE"
    };
    let feed = feed(ends, report);
    if stuck { AmazonFeed { ends_at: None, ..feed } } else { feed }
}

/// The messages of a document; `None` if the document is invalid.
fn messages(visit: &Visit<'_>, document: &[u8]) -> Option<Vec<FeedMessage>> {
    let document: Value = serde_json::from_slice(document).ok()?;
    let header = document.get("header")?;
    let own = header.get("sellerId")?.as_str()? == visit.options.amazon.seller_id;
    let messages = document.get("messages")?.as_array()?;
    let fits = own && header.get("version")? == "2.0";
    if !fits || messages.is_empty() || messages.len() > MESSAGES_MAX {
        return None;
    }
    let mut ids = BTreeSet::new();
    let rows = messages.iter().map(|message| {
        let id = message.get("messageId")?.as_u64().filter(|id| *id > 0 && ids.insert(*id))?;
        let sku = message.get("sku")?.as_str()?.to_owned();
        let judged = judge(visit, message, &sku);
        Some(FeedMessage { id, sku, judged })
    });
    rows.collect()
}

fn judge(
    visit: &Visit<'_>,
    message: &Value,
    sku: &str,
) -> Result<Vec<PatchedItem>, (&'static str, String)> {
    let wrong = |text: &str| ("90041", text.to_owned());
    if visit.book.item_by_text(sku, None).is_none() {
        return Err(("13013", format!("SKU '{sku}' does not exist.")));
    }
    if message.get("productType").and_then(Value::as_str)
        != Some(&visit.options.amazon.product_type)
    {
        return Err(wrong("The product type is not that of the listing."));
    }
    let value = match message.get("operationType").and_then(Value::as_str) {
        Some("PATCH") => {
            let patch = message.pointer("/patches/0").ok_or_else(|| wrong("There is no patch."))?;
            let op = patch.get("op").and_then(Value::as_str);
            let known = matches!(op, Some("add" | "replace" | "merge"));
            let at = patch.get("path").and_then(Value::as_str);
            if !known || at != Some("/attributes/fulfillment_availability") {
                return Err(wrong("The operation or the path of the patch is not known here."));
            }
            patch.clone()
        }
        Some("PARTIAL_UPDATE") => {
            json!({"value": message.pointer("/attributes/fulfillment_availability")})
        }
        _ => return Err(wrong("The operation would replace or delete the listing.")),
    };
    quantities(visit.book, sku, &value).map_err(|text| ("90244", text.to_owned()))
}

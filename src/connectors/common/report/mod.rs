//! Reads a catalogue from a report: the channel is asked for one, prepares it, and offers it at a signed URL.
//!
//! Each step is one page of the reading, and its cursor names the next step. The download stays packed in memory, and is
//! unpacked page by page. A cursor that does not continue the open download has it fetched again.

use std::io::{BufRead, BufReader, Cursor};
use std::time::Duration;

use bytes::Bytes;
use flate2::bufread::{DeflateDecoder, MultiGzDecoder};
use hyper::Uri;
use hyper::header::CONTENT_TYPE;
use parking_lot::Mutex;
use parsing::catalogue::CataloguePage;
use parsing::report::{ListingReport, ReportLayout};
use serde::{Deserialize, Serialize};

use crate::api::{ApiCall, ApiError, ChannelApi, HttpResponse};

/// Most bytes of a download.
const DOWNLOAD_BYTES_MAX: usize = 512 << 20;
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(600);
/// How long a channel may prepare a report.
const REPORT_TIMEOUT_MS: u64 = 4 * 3_600_000;

/// A channel's calls for reports.
pub(crate) trait ReportApi: Sync {
    /// The pause before the status is asked for, in milliseconds, after so long a wait.
    fn pause_ms(waited_ms: u64) -> u64;

    /// Asks for a report, and returns its id.
    fn request(&self) -> impl Future<Output = Result<String, ApiError>> + Send;

    /// Asks how far a report is.
    fn status(&self, report: &str) -> impl Future<Output = Result<ReportStatus, ApiError>> + Send;

    /// Downloads a document.
    fn open(&self, document: &str) -> impl Future<Output = Result<ListingReport, ApiError>> + Send;
}

/// How far a report is.
pub(crate) enum ReportStatus {
    Pending,
    /// There is nothing to report.
    Empty,
    /// The document with this id can be downloaded.
    Ready(String),
    Failed,
}

/// What to do next.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ReportStep {
    #[default]
    Request,
    Wait {
        report: String,
        waited_ms: u64,
    },
    Read {
        document: String,
        page: u64,
    },
}

#[derive(Default)]
pub(crate) struct ReportProgress {
    /// The listings and the pause, without a cursor.
    pub(crate) page: CataloguePage,
    pub(crate) next: Option<ReportStep>,
}

/// The download that is being read, if there is one.
#[derive(Default)]
pub(crate) struct ReportReader(Mutex<Option<OpenReport>>);

struct OpenReport {
    /// The step that continues it.
    step: ReportStep,
    report: ListingReport,
}

impl ReportReader {
    /// Takes one step.
    pub(crate) async fn advance<A: ReportApi>(
        &self,
        api: &A,
        step: &ReportStep,
    ) -> Result<ReportProgress, ApiError> {
        let open = self.0.lock().take();
        let wait = |report, waited_ms: u64| {
            let wait_ms = A::pause_ms(waited_ms);
            let next = Some(ReportStep::Wait { report, waited_ms: waited_ms + wait_ms });
            ReportProgress { page: CataloguePage { wait_ms, ..CataloguePage::default() }, next }
        };
        let (document, number) = match step {
            ReportStep::Request => return Ok(wait(api.request().await?, 0)),
            ReportStep::Wait { report, waited_ms } => match api.status(report).await? {
                ReportStatus::Pending if *waited_ms < REPORT_TIMEOUT_MS => {
                    return Ok(wait(report.clone(), *waited_ms));
                }
                ReportStatus::Pending | ReportStatus::Failed => {
                    let reason = "the shop did not finish the report of listings";
                    return Err(ApiError::Refused(reason.into()));
                }
                ReportStatus::Empty => return Ok(ReportProgress::default()),
                ReportStatus::Ready(document) => {
                    let next = Some(ReportStep::Read { document, page: 0 });
                    return Ok(ReportProgress { next, ..ReportProgress::default() });
                }
            },
            ReportStep::Read { document, page } => (document, *page),
        };
        let mut report = if let Some(open) = open.filter(|open| open.step == *step) {
            open.report
        } else {
            let mut report = api.open(document).await?;
            for _ in 0..number {
                report.page().map_err(ApiError::Unreadable)?;
                tokio::task::yield_now().await;
            }
            report
        };
        let page = report.page().map_err(ApiError::Unreadable)?;
        let next = ReportStep::Read { document: document.clone(), page: number + 1 };
        let next = (!report.is_done()).then_some(next);
        let open = next.clone().map(|step| OpenReport { step, report });
        *self.0.lock() = open;
        Ok(ReportProgress { page, next })
    }
}

/// Downloads a report from a URL that [`split_url`] accepts, without credentials.
pub(crate) async fn download(
    url: &str,
    base_url: &str,
    domain: &str,
    layout: &'static ReportLayout,
) -> Result<ListingReport, ApiError> {
    let (origin, target) = split_url(url, base_url, domain).map_err(ApiError::Refused)?;
    let storage = ChannelApi::unchecked(&origin);
    let storage = storage.bounded(DOWNLOAD_BYTES_MAX).lasting(DOWNLOAD_TIMEOUT);
    let HttpResponse { status, headers, body } = storage.send(ApiCall::get(&target)).await?;
    // A 403 is about the URL and not about the channel's credentials. The next try gets a new URL.
    if !status.is_success() {
        return Err(ApiError::Unreachable(format!("the download of a report: {status}")));
    }
    let content_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let source = unpack(body).ok_or("the report's zip file cannot be unpacked".to_string());
    source
        .and_then(|source| ListingReport::open(source, layout, content_type.unwrap_or_default()))
        .map_err(ApiError::Unreadable)
}

/// The content of a gzip file, of the first entry of a zip file, or of a file that is not packed.
fn unpack(body: Bytes) -> Option<Box<dyn BufRead + Send>> {
    if body.starts_with(&[0x1f, 0x8b]) {
        return Some(Box::new(BufReader::new(MultiGzDecoder::new(Cursor::new(body)))));
    }
    if !body.starts_with(b"PK\x03\x04") {
        return Some(Box::new(Cursor::new(body)));
    }
    // The entry's header has its method at byte 8, its size at 18, and the lengths of two texts at 26 and 28.
    let number = |at: usize| Some(usize::from(u16::from_le_bytes(*body.get(at..)?.first_chunk()?)));
    let start = 30 + number(26)? + number(28)?;
    let data = body.slice_ref(body.get(start..)?);
    match number(8)? {
        0 => {
            let size = number(18)? | (number(20)? << 16);
            let stored = data.get(..size).filter(|stored| !stored.is_empty())?;
            Some(Box::new(Cursor::new(data.slice_ref(stored))))
        }
        8 => Some(Box::new(BufReader::new(DeflateDecoder::new(Cursor::new(data))))),
        _ => None,
    }
}

/// Splits a document's URL into its origin and its path with query. It must be a host below `domain` by https or, for an
/// API on loopback, the same host. Errors do not contain the URL, since it is a credential.
pub(crate) fn split_url(
    url: &str,
    base_url: &str,
    domain: &str,
) -> Result<(String, String), String> {
    let foreign = || format!("a document's URL is outside the shop's storage (*{domain})");
    let uri: Uri = url.parse().map_err(|_| foreign())?;
    let base: Uri = base_url.parse().map_err(|_| foreign())?;
    let (scheme, authority) = (uri.scheme_str(), uri.authority().ok_or_else(foreign)?);
    let is_storage = scheme == Some("https")
        && authority.port().is_none()
        && authority.host().to_ascii_lowercase().ends_with(domain);
    // An API without TLS is simulated, or on an internal network. Only its own host may serve its files over plain
    // HTTP.
    let is_own = base.scheme_str() == Some("http")
        && scheme == Some("http")
        && base.host() == Some(authority.host());
    if authority.as_str().contains('@') || !(is_storage || is_own) {
        return Err(foreign());
    }
    let target = uri.path_and_query().map_or("/", |target| target.as_str());
    Ok((format!("{}://{authority}", scheme.unwrap_or("https")), target.into()))
}

#[cfg(test)]
mod tests;

//! The download of a bulk operation's file, part by part.
//!
//! The file is on another host, which gets no token. Its address is signed, so no error repeats it. The connection stays
//! open between two parts. A new one requests a range, and skips the start itself if the host sends the whole file.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt as _, Full};
use hyper::header::RANGE;
use hyper::{Request, StatusCode};
use runtime::http::{https, root};

use crate::api::{ApiError, HttpResponse};

/// The least size of a part that is not the file's end.
const PART_BYTES: usize = 1 << 20;
/// The largest file. A variant takes about 1 KiB.
const FILE_BYTES_MAX: usize = 0xffff_ffff;
/// The longest wait for the next bytes.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// A file of which the start has been taken.
pub(super) struct Download {
    /// The rest of the file; `None` after its end.
    body: Option<BoxBody<Bytes, io::Error>>,
    /// Bytes at the start of `body` that were taken before.
    skipped_bytes: usize,
    /// Bytes that have arrived and were not taken.
    pub(super) part: Vec<u8>,
    /// The position of `part` in the file.
    pub(super) offset: usize,
}

impl Download {
    /// Requests a file from a position. The address must have https, or with `allows_loopback` http on loopback.
    pub(super) async fn open(
        url: &str,
        offset: usize,
        allows_loopback: bool,
    ) -> Result<Self, ApiError> {
        let refused = || ApiError::Refused("the catalogue's file has no https address".into());
        let is_sound =
            crate::settings::check_base_url(url.split('?').next().unwrap_or_default()).is_ok();
        if !(is_sound && (allows_loopback || url.starts_with("https://"))) {
            return Err(refused());
        }
        let mut request = Request::get(url);
        if offset > 0 {
            request = request.header(RANGE, format!("bytes={offset}-"));
        }
        let request = request.body(Full::<Bytes>::default()).map_err(|_| refused())?;
        let response = timely(https().request(request)).await?;
        let (head, body) =
            response.map_err(|error| ApiError::Unreachable(root(&error)))?.into_parts();
        let (status, part) = (head.status, Vec::new());
        if status == StatusCode::RANGE_NOT_SATISFIABLE {
            return Ok(Self { body: None, skipped_bytes: 0, part, offset });
        }
        // A refusal of this host says nothing about the store's token or address.
        HttpResponse { status, headers: head.headers, body: Bytes::new() }.success().map_err(
            |error| match error {
                ApiError::Unauthorised(_) | ApiError::NotFound(_) => {
                    ApiError::Refused(format!("the catalogue's file returns {status}"))
                }
                other => other,
            },
        )?;
        let skipped_bytes = if status == StatusCode::PARTIAL_CONTENT { 0 } else { offset };
        Ok(Self { body: Some(body.map_err(io::Error::other).boxed()), skipped_bytes, part, offset })
    }

    /// Fills the part. Returns true if it is the file's end.
    pub(super) async fn fill(&mut self) -> Result<bool, ApiError> {
        if self.offset > FILE_BYTES_MAX - PART_BYTES {
            return Err(ApiError::Unreadable("the catalogue's file is larger than 4 GiB".into()));
        }
        while self.part.len() < PART_BYTES
            && let Some(body) = self.body.as_mut()
        {
            let Some(frame) = timely(body.frame()).await? else {
                self.body = None;
                break;
            };
            let frame = frame.map_err(|error| ApiError::Unreachable(root(&error)))?;
            let chunk = frame.into_data().unwrap_or_default();
            self.part.extend_from_slice(chunk.get(self.skipped_bytes..).unwrap_or_default());
            self.skipped_bytes = self.skipped_bytes.saturating_sub(chunk.len());
        }
        Ok(self.body.is_none())
    }

    /// Drops the first bytes of the part.
    pub(super) fn take(&mut self, bytes: usize) {
        self.part.drain(..bytes.min(self.part.len()));
        self.offset += bytes;
    }
}

async fn timely<F: Future>(step: F) -> Result<F::Output, ApiError> {
    let late = |_| ApiError::Unreachable("the download of the catalogue has stalled".into());
    tokio::time::timeout(SILENCE_MAX, step).await.map_err(late)
}

#[cfg(test)]
mod tests {
    use super::*;
    use marketplace::fake::Fake;

    /// The answer of a store on the internet could otherwise make the node call its own machine.
    #[tokio::test]
    async fn only_a_store_on_loopback_may_name_a_file_without_https() {
        let fake = Fake::always(403, "").await;
        let url = format!("{}/file?Signature=secret", fake.url);
        for (allows_loopback, calls) in [(false, 0), (true, 1)] {
            let error = Download::open(&url, 0, allows_loopback).await.err().unwrap();
            assert!(
                matches!(&error, ApiError::Refused(reason) if !reason.contains("secret")),
                "{error}"
            );
            assert_eq!(fake.asked().len(), calls);
        }
    }
}

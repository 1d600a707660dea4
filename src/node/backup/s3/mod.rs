//! An S3 bucket, of Amazon or any compatible service.
//!
//! Source: docs.aws.amazon.com, Amazon S3 API Reference (`PutObject`, `CreateMultipartUpload`, `UploadPart`,
//! `CompleteMultipartUpload`, `AbortMultipartUpload`, `GetObject`, `ListObjectsV2`, `DeleteObject`) and "Signature
//! Calculations for the Authorization Header".

mod credentials;

use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use aws_sigv4::http_request::{
    PayloadChecksumKind, PercentEncodingMode, SigningSettings, UriPathNormalizationMode,
};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use md5::{Digest as _, Md5};
use percent_encoding::percent_decode_str;

use super::BackupName;
use crate::sigv4::{self, Signer};
use config::S3;
use connectors::api::{ApiCall, ApiError, ChannelApi, HttpResponse, NoResponse, quoted};
use credentials::CredentialSource;
use runtime::{Backoff, clock};

use runtime::text::url_encoded;

/// Bytes of one request. S3 accepts 10,000 parts, and each except the last has at least 5 MiB.
const PART_BYTES: u64 = 16 << 20;
const PARTS_MAX: u64 = 10_000;
const PART_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// The most pages of a listing. Each has a thousand names.
const PAGES_MAX: usize = 1_000;
/// How often a request is made before the backup fails.
const TRIES: u32 = 5;
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(8));

/// A bucket and a prefix in it.
pub struct S3Bucket {
    api: ChannelApi,
    /// The scheme and the host.
    origin: String,
    /// The path of the URL, without a slash at its end.
    path: String,
    region: String,
    credentials: CredentialSource,
}

/// A request before it is signed.
struct S3Request<'a> {
    method: &'static str,
    /// The path and the query.
    target: String,
    body: Bytes,
    range: Option<&'a str>,
}

impl S3Bucket {
    /// The bucket at a URL. Its name is the first part of the host or of the path.
    pub fn new(url: &str, s3: &S3) -> Result<Self, String> {
        connectors::settings::check_base_url(url)?;
        let url = url.trim_end_matches('/');
        let (origin, path) =
            url.split_at(url.match_indices('/').nth(2).map_or(url.len(), |(at, _)| at));
        Ok(Self {
            api: ChannelApi::new(origin)?.bounded(2 * part_len()).lasting(PART_TIMEOUT),
            origin: origin.into(),
            path: path.into(),
            region: s3.region.clone(),
            credentials: CredentialSource::of(s3),
        })
    }

    /// Uploads a file, and reads it back to check that it is complete.
    pub(super) async fn put(&self, name: &str, file: &File) -> Result<(), String> {
        let length = file.metadata().map_err(|error| error.to_string())?.len();
        if length > PART_BYTES * PARTS_MAX {
            return Err(format!("it has {length} bytes, and S3 takes {PARTS_MAX} parts of 16 MiB"));
        }
        if length <= PART_BYTES {
            self.send("PUT", name, "", part(file, 0, length)?).await?;
        } else {
            let begun = self.send("POST", name, "?uploads=", Bytes::new()).await?;
            let id = url_encoded(
                &element(&begun.body, "UploadId").ok_or("the bucket names no UploadId")?,
            )
            .to_string();
            if let Err(reason) = self.upload(name, &id, file, length).await {
                // S3 bills the parts of an upload until it is aborted.
                let _ = self.send("DELETE", name, &format!("?uploadId={id}"), Bytes::new()).await;
                return Err(reason);
            }
        }
        for from in (0..length).step_by(part_len()) {
            if self.read(name, from).await?.body != part(file, from, length)? {
                return Err(format!("the bucket's copy differs after byte {from}"));
            }
        }
        Ok(())
    }

    /// Writes, reads and deletes a small object. Only retention needs the permissions to list and to delete.
    pub(super) async fn try_out(
        &self,
        name: &'static str,
        has_retention: bool,
    ) -> Result<(), String> {
        let content = Bytes::from(name);
        self.send("PUT", name, "", content.clone()).await?;
        if self.read(name, 0).await?.body != content {
            return Err("the bucket's copy of a test file differs".into());
        }
        let deleted = self.delete(name).await;
        if has_retention {
            deleted?;
            self.backups().await?;
        }
        Ok(())
    }

    async fn upload(&self, name: &str, id: &str, file: &File, length: u64) -> Result<(), String> {
        let mut parts = Vec::new();
        for (number, from) in (1_u32..).zip((0..length).step_by(part_len())) {
            let query = format!("?partNumber={number}&uploadId={id}");
            let response = self.send("PUT", name, &query, part(file, from, length)?).await?;
            let tag = response.headers.get("etag").and_then(|tag| tag.to_str().ok());
            let tag = quick_xml::escape::escape(tag.ok_or("the bucket names no ETag of a part")?);
            parts.push(format!("<Part><PartNumber>{number}</PartNumber><ETag>{tag}</ETag></Part>"));
        }
        let whole =
            format!("<CompleteMultipartUpload>{}</CompleteMultipartUpload>", parts.concat());
        self.send("POST", name, &format!("?uploadId={id}"), whole.into()).await.map(drop)
    }

    /// Downloads an object. `progress` gets the bytes so far, and those of the whole.
    pub async fn get(
        &self,
        name: &str,
        mut to: &File,
        progress: impl Fn(u64, u64),
    ) -> Result<(), String> {
        let mut from = 0;
        loop {
            let response = self.read(name, from).await?;
            to.write_all(&response.body)
                .map_err(|error| format!("the download cannot be written: {error}"))?;
            from += u64::try_from(response.body.len()).unwrap_or(0);
            let range = response.headers.get("content-range").and_then(|range| range.to_str().ok());
            let length =
                range.and_then(|range| range.rsplit('/').next()?.parse().ok()).unwrap_or(from);
            progress(from, length);
            if from >= length || response.body.is_empty() {
                return Ok(());
            }
        }
    }

    pub(super) async fn delete(&self, name: &str) -> Result<(), String> {
        self.send("DELETE", name, "", Bytes::new()).await.map(drop)
    }

    /// The scheduled backups under the prefix, the oldest first.
    pub async fn backups(&self) -> Result<Vec<BackupName>, String> {
        let path = self.path.trim_start_matches('/');
        let (first, rest) = path.split_once('/').unwrap_or((path, ""));
        // A URL does not say whether its host or its path names the bucket. The wrong guess finds no listing.
        let by_path =
            if first.is_empty() { Err(String::new()) } else { self.list(first, rest).await };
        let listed = match by_path {
            Ok(listed) => listed,
            Err(reason) => self.list("", path).await.map_err(|by_host| {
                if reason.is_empty() || reason.contains("NoSuchKey") { by_host } else { reason }
            })?,
        };
        let mut all: Vec<_> =
            listed.iter().filter_map(|key| BackupName::parse(key.rsplit('/').next()?)).collect();
        all.sort();
        Ok(all)
    }

    /// The keys in one folder of a bucket.
    async fn list(&self, bucket: &str, folder: &str) -> Result<Vec<String>, String> {
        let folder = percent_decode_str(folder).decode_utf8_lossy();
        let prefix = url_encoded(format!("{folder}/node").trim_start_matches('/')).to_string();
        let (mut keys, mut next) = (Vec::new(), String::new());
        for _ in 0..PAGES_MAX {
            let target = format!("/{bucket}?{next}delimiter=%2F&list-type=2&prefix={prefix}");
            let page = self
                .patiently(&S3Request { method: "GET", target, body: Bytes::new(), range: None })
                .await?
                .body;
            element(&page, "IsTruncated").ok_or("the answer is no listing of a bucket")?;
            keys.extend(elements(&page, "Key"));
            match element(&page, "NextContinuationToken").filter(|token| !token.is_empty()) {
                Some(token) => next = format!("continuation-token={}&", url_encoded(&token)),
                None => return Ok(keys),
            }
        }
        Err(format!("the listing has more than {PAGES_MAX} pages"))
    }

    /// Reads one part of an object.
    async fn read(&self, name: &str, from: u64) -> Result<HttpResponse, String> {
        let (target, range) =
            (format!("{}/{name}", self.path), format!("bytes={from}-{}", from + PART_BYTES - 1));
        self.patiently(&S3Request {
            method: "GET",
            target,
            body: Bytes::new(),
            range: Some(&range),
        })
        .await
    }

    async fn send(
        &self,
        method: &'static str,
        name: &str,
        query: &str,
        body: Bytes,
    ) -> Result<HttpResponse, String> {
        self.patiently(&S3Request {
            method,
            target: format!("{}/{name}{query}", self.path),
            body,
            range: None,
        })
        .await
    }

    /// Makes a request, with further tries if the bucket does not answer. S3's requests can be repeated.
    async fn patiently(&self, request: &S3Request<'_>) -> Result<HttpResponse, String> {
        for retries in 0..TRIES - 1 {
            match self.send_request(request).await {
                Err(ApiError::Unreachable(_)) => {
                    tokio::time::sleep(BACKOFF.delay(retries)).await;
                }
                done => return done.map_err(|error| error.to_string()),
            }
        }
        self.send_request(request).await.map_err(|error| error.to_string())
    }

    async fn send_request(&self, request: &S3Request<'_>) -> Result<HttpResponse, ApiError> {
        let response =
            self.api.send(self.signed(request).await?).await.map_err(|error| match error {
                // A retry would meet the same certificate.
                NoResponse::Untrusted(reason) => ApiError::Unusable(reason),
                error => error.into(),
            })?;
        let (status, code) = (response.status, || element(&response.body, "Code"));
        // The end of an upload may fail after its status 200 was sent.
        if status.is_success() && (request.method != "POST" || code().is_none()) {
            return Ok(response);
        }
        let details = ["Code", "Message"].iter().filter_map(|name| element(&response.body, name));
        let reason = details
            .fold(status.to_string(), |reason, details| format!("{reason}: {}", quoted(&details)));
        let passes = matches!(
            code().as_deref(),
            Some("RequestTimeout" | "InternalError" | "SlowDown" | "ServiceUnavailable")
        );
        if passes || status.is_server_error() || status.as_u16() == 429 {
            Err(ApiError::Unreachable(reason))
        } else {
            Err(ApiError::Refused(reason))
        }
    }

    /// A request with Signature Version 4, which covers the body.
    async fn signed(&self, request: &S3Request<'_>) -> Result<ApiCall, ApiError> {
        let S3Request { method, target, body, range } = request;
        let mut call = match *method {
            "GET" => ApiCall::get(target),
            "DELETE" => ApiCall::delete(target),
            "PUT" => ApiCall::put(target).body("application/octet-stream", body.clone()),
            _ => ApiCall::post(target).body("application/xml", body.clone()),
        };
        // A bucket with Object Lock takes nothing without this digest.
        let digest = (*method == "PUT").then(|| STANDARD.encode(Md5::digest(body)));
        let headers = [("content-md5", digest.as_deref()), ("range", *range)];
        let headers: Vec<_> =
            headers.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
        for (name, value) in &headers {
            call = call.header(name, value);
        }
        let credentials = self.credentials.current(&self.region).await?;
        let signer =
            Signer { credentials, region: self.region.clone(), service: "s3", settings: signing };
        let url = format!("{}{target}", self.origin);
        let request = sigv4::RequestToSign { method, url: &url, headers: &headers, body };
        signer.sign(call, &request, clock::now_ms()).map_err(ApiError::Refused)
    }
}

/// The settings that differ for S3: paths are signed unchanged, and a header has the digest of the body.
fn signing() -> SigningSettings {
    let mut settings = SigningSettings::default();
    settings.percent_encoding_mode = PercentEncodingMode::Single;
    settings.payload_checksum_kind = PayloadChecksumKind::XAmzSha256;
    settings.uri_path_normalization_mode = UriPathNormalizationMode::Disabled;
    settings
}

fn part_len() -> usize {
    usize::try_from(PART_BYTES).unwrap_or(usize::MAX)
}

/// The part of a file that begins at `from`.
fn part(file: &File, from: u64, length: u64) -> Result<Bytes, String> {
    let read = || -> io::Result<Bytes> {
        let bytes = PART_BYTES.min(length - from);
        let mut part = vec![0; usize::try_from(bytes).map_err(io::Error::other)?];
        file.read_exact_at(&mut part, from)?;
        Ok(part.into())
    };
    read().map_err(|error| error.to_string())
}

/// The texts of the XML elements with this name. The elements that are read here have no attributes.
fn elements(body: &[u8], name: &str) -> Vec<String> {
    let (body, end) = (String::from_utf8_lossy(body), format!("</{name}>"));
    let text =
        |rest: &str| Some(quick_xml::escape::unescape(rest.split_once(&end)?.0).ok()?.into_owned());
    body.split(&format!("<{name}>")).skip(1).filter_map(text).collect()
}

fn element(body: &[u8], name: &str) -> Option<String> {
    elements(body, name).into_iter().next()
}

#[cfg(test)]
mod tests;

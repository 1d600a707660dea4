//! An S3 bucket, of Amazon or any compatible service.
//!
//! Source: docs.aws.amazon.com, Amazon S3 API Reference (`PutObject`, `CreateMultipartUpload`, `UploadPart`,
//! `CompleteMultipartUpload`, `GetObject`) and "Signature Calculations for the Authorization Header".

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use aws_credential_types::Credentials;
use aws_sigv4::http_request::{
    PayloadChecksumKind, PercentEncodingMode, SigningSettings, UriPathNormalizationMode,
};
use bytes::Bytes;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::sigv4::{self, Signer};
use base::clock;
use config::S3;
use connectors::api::{ApiAnswer, ApiCall, ApiError, ChannelApi, quoted};

/// Bytes of one request. S3 accepts 10,000 parts, and each except the last has at least 5 MiB.
const PART_BYTES: u64 = 16 << 20;
const PARTS_MAX: u64 = 10_000;
const PART_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// How often a request is made before the backup fails, and the first pause. Each failure doubles it.
const TRIES: u32 = 5;
const PAUSE: Duration = Duration::from_secs(1);

/// A bucket and a prefix in it.
pub(super) struct S3Bucket {
    api: ChannelApi,
    url: String,
    signer: Signer,
}

impl S3Bucket {
    pub(super) fn new(url: &str, s3: &S3) -> Result<Self, String> {
        let url = url.trim_end_matches('/');
        let answer_bytes_max = usize::try_from(2 * PART_BYTES).unwrap_or(usize::MAX);
        let secret = s3.secret_access_key.expose();
        Ok(Self {
            api: ChannelApi::new(url)?.bounded(answer_bytes_max).lasting(PART_TIMEOUT),
            url: url.into(),
            signer: Signer {
                credentials: Credentials::new(&s3.access_key_id, secret, None, None, "config"),
                region: s3.region.clone(),
                service: "s3",
                settings: signing,
            },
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
            self.upload(name, file, length).await?;
        }
        self.compare(name, file, length).await
    }

    async fn upload(&self, name: &str, file: &File, length: u64) -> Result<(), String> {
        let begun = self.send("POST", name, "uploads=", Bytes::new()).await?;
        let id = element(&begun.body, "UploadId").ok_or("the bucket names no UploadId")?;
        let id = utf8_percent_encode(&id, NON_ALPHANUMERIC).to_string();
        let mut parts = Vec::new();
        for (number, from) in (1_u32..).zip((0..length).step_by(part_len())) {
            let body = part(file, from, length)?;
            let query = format!("partNumber={number}&uploadId={id}");
            let answer = self.send("PUT", name, &query, body).await?;
            let tag = answer.headers.get("etag").and_then(|tag| tag.to_str().ok());
            let tag = tag.ok_or("the bucket names no ETag of a part")?.replace('"', "&quot;");
            parts.push(format!("<Part><PartNumber>{number}</PartNumber><ETag>{tag}</ETag></Part>"));
        }
        let parts = parts.concat();
        let whole = format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>");
        let ended = self.send("POST", name, &format!("uploadId={id}"), whole.into()).await?;
        // The upload may fail after the status 200 was sent.
        element(&ended.body, "Code").map_or(Ok(()), |code| Err(format!("the bucket says {code}")))
    }

    async fn compare(&self, name: &str, file: &File, length: u64) -> Result<(), String> {
        for from in (0..length).step_by(part_len()) {
            let expected = part(file, from, length)?;
            let found = self.read(name, from, (from + PART_BYTES).min(length) - 1).await?;
            if found != expected {
                return Err(format!("the bucket's copy differs after byte {from}"));
            }
        }
        Ok(())
    }

    async fn read(&self, name: &str, from: u64, to: u64) -> Result<Bytes, String> {
        let range = format!("bytes={from}-{to}");
        let ask = || {
            let call = self.signed("GET", name, "", &Bytes::new())?;
            Ok(call.header("range", &range))
        };
        Ok(self.patiently(ask).await?.body)
    }

    async fn send(
        &self,
        method: &str,
        name: &str,
        query: &str,
        body: Bytes,
    ) -> Result<ApiAnswer, String> {
        self.patiently(|| self.signed(method, name, query, &body)).await
    }

    /// Makes a request, with further tries if the bucket does not answer. S3's requests can be repeated.
    async fn patiently(
        &self,
        call: impl Fn() -> Result<ApiCall, String>,
    ) -> Result<ApiAnswer, String> {
        let mut pause = PAUSE;
        for _ in 1..TRIES {
            match self.ask(call()?).await {
                Err(ApiError::Unreachable(_)) => tokio::time::sleep(pause).await,
                Err(ApiError::Limited { wait_ms }) => {
                    tokio::time::sleep(pause.max(Duration::from_millis(wait_ms))).await;
                }
                done => return done.map_err(|error| error.to_string()),
            }
            pause *= 2;
        }
        self.ask(call()?).await.map_err(|error| error.to_string())
    }

    async fn ask(&self, call: ApiCall) -> Result<ApiAnswer, ApiError> {
        let answer = self.api.send(call).await?;
        if answer.status.is_success() {
            return Ok(answer);
        }
        let status = answer.status;
        let details = ["Code", "Message"].iter().filter_map(|name| element(&answer.body, name));
        let why =
            details.fold(status.to_string(), |why, details| format!("{why}: {}", quoted(&details)));
        if status.is_server_error() || status.as_u16() == 429 {
            Err(ApiError::Unreachable(why))
        } else {
            Err(ApiError::Refused(why))
        }
    }

    /// A request with Signature Version 4, which covers the body.
    fn signed(
        &self,
        method: &str,
        name: &str,
        query: &str,
        body: &Bytes,
    ) -> Result<ApiCall, String> {
        let target = if query.is_empty() { format!("/{name}") } else { format!("/{name}?{query}") };
        let call = match method {
            "GET" => ApiCall::get(&target),
            "PUT" => ApiCall::put(&target).body("application/octet-stream", body.clone()),
            _ => ApiCall::post(&target).body("application/xml", body.clone()),
        };
        let url = format!("{}{target}", self.url);
        let request = sigv4::RequestToSign { method, url: &url, headers: &[], body };
        self.signer.sign(call, &request, clock::now_ms())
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

/// The text of the first XML element with this name. The elements that are read here have no attributes or entities.
fn element(body: &[u8], name: &str) -> Option<String> {
    let body = str::from_utf8(body).ok()?;
    let (_, rest) = body.split_once(&format!("<{name}>"))?;
    let (text, _) = rest.split_once(&format!("</{name}>"))?;
    Some(text.into())
}

#[cfg(test)]
mod tests;

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::{Arc, Mutex};

use http_body_util::Full;
use hyper::{Request, Response};
use marketplace::sqs::{Credentials, is_signed};

use super::*;
use config::named_secret;
use marketplace::fake::{Fake, FakeRequest, reply_with};

const REGION: &str = "eu-central-1";
const SECRET: &str = "the-secret-of-a-bucket";

/// A bucket in memory.
#[derive(Default)]
struct Objects {
    whole: BTreeMap<String, Vec<u8>>,
    /// Parts of an unfinished upload.
    parts: BTreeMap<usize, Vec<u8>>,
    /// How many further requests are answered 503.
    busy: usize,
    /// True if the last byte of an object is lost.
    loses: bool,
}

impl Objects {
    fn answer(&mut self, asked: &FakeRequest) -> Response<Full<Bytes>> {
        let mut request = Request::new(asked.body.clone());
        (*request.method_mut(), *request.uri_mut()) =
            (asked.method.clone(), asked.target.parse().unwrap());
        *request.headers_mut() = asked.headers.clone();
        let credentials = Credentials {
            access_key_id: "AKID".into(),
            secret_access_key: SECRET.into(),
            session_token: None,
        };
        if !is_signed(&credentials, (REGION, "s3"), &request) {
            return reply_with(403, "<Error><Code>SignatureDoesNotMatch</Code></Error>");
        }
        if self.busy > 0 {
            self.busy -= 1;
            return reply_with(503, "<Error><Code>SlowDown</Code></Error>");
        }
        let (name, query) = asked.target.split_once('?').unwrap_or((&asked.target, ""));
        let number = query.strip_prefix("partNumber=").and_then(|rest| rest.split('&').next());
        match (asked.method.as_str(), query) {
            ("GET", _) => {
                let range = asked.header("range").strip_prefix("bytes=").unwrap();
                let (from, to) = range.split_once('-').unwrap();
                let object = &self.whole[name];
                let end = object.len() - usize::from(self.loses);
                let to = (to.parse::<usize>().unwrap() + 1).min(end);
                reply_with(206, object[from.parse().unwrap()..to].to_vec())
            }
            ("POST", "uploads=") => reply_with(200, "<X><UploadId>a+b/c</UploadId></X>"),
            ("POST", query) => {
                assert_eq!(query, "uploadId=a%2Bb%2Fc");
                let parts = std::mem::take(&mut self.parts).into_values();
                self.whole.insert(name.into(), parts.collect::<Vec<_>>().concat());
                reply_with(200, "<CompleteMultipartUploadResult/>")
            }
            _ => {
                if let Some(number) = number {
                    self.parts.insert(number.parse().unwrap(), asked.body.to_vec());
                } else {
                    self.whole.insert(name.into(), asked.body.to_vec());
                }
                let etag = Response::builder().header("etag", "\"0123\"");
                etag.body(Full::default()).unwrap()
            }
        }
    }
}

async fn put(objects: &Arc<Mutex<Objects>>, bytes: &[u8], secret: &str) -> Result<(), String> {
    let shared = Arc::clone(objects);
    let fake =
        Fake::start(move |asked| std::future::ready(shared.lock().unwrap().answer(&asked))).await;
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(secret.as_bytes()).unwrap();
    let secret_access_key = named_secret(&format!("file:{}", file.path().display())).unwrap();
    let s3 = S3 { region: REGION.into(), access_key_id: "AKID".into(), secret_access_key };
    let bucket = S3Bucket::new(&format!("{}/backups/eu", fake.url), &s3).unwrap();
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(bytes).unwrap();
    bucket.put("monday.stockraft", &file).await
}

// A bucket may hold only a part of a backup, or its parts in the wrong order. That must not be noticed only when the
// backup is needed.
#[tokio::test]
async fn small_and_large_files_arrive_whole() {
    let objects = Arc::new(Mutex::new(Objects { busy: 1, ..Objects::default() }));
    let large: Vec<u8> = (0..part_len() + 70_000).map(|n| u8::try_from(n % 251).unwrap()).collect();
    for bytes in [&large[..9], &large] {
        put(&objects, bytes, SECRET).await.unwrap();
        assert!(objects.lock().unwrap().whole["/backups/eu/monday.stockraft"] == bytes);
    }
}

#[tokio::test]
async fn a_wrong_secret_and_a_damaged_copy_are_errors() {
    let objects = Arc::new(Mutex::new(Objects::default()));
    let why = put(&objects, b"backup", "another-secret").await.unwrap_err();
    assert!(why.contains("SignatureDoesNotMatch"), "{why}");
    objects.lock().unwrap().loses = true;
    let why = put(&objects, b"backup", SECRET).await.unwrap_err();
    assert!(why.contains("differs"), "{why}");
}

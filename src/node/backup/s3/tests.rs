#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use http_body_util::Full;
use hyper::{Request, Response};
use marketplace::sqs::{Credentials, is_signed};

use super::*;
use connectors::settings::named_secret;
use marketplace::fake::{Fake, FakeRequest, reply_with};

const REGION: &str = "eu-central-1";
const SECRET: &str = "the-secret-of-a-bucket";
const SESSION: &str = "the-token-of-a-session";

/// A bucket in memory.
#[derive(Default)]
struct Objects {
    whole: BTreeMap<String, Vec<u8>>,
    /// Parts of an unfinished upload.
    parts: BTreeMap<usize, Vec<u8>>,
    /// How many further requests get a transient error.
    busy: usize,
    /// True if the last byte of an object is lost.
    loses: bool,
    /// Errors for the next requests that end an upload. They come with the status 200.
    late_errors: Vec<&'static str>,
    /// True if the host names the bucket, and the whole path is the key.
    is_by_host: bool,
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
            session_token: Some(SESSION.into()),
        };
        if !is_signed(&credentials, (REGION, "s3"), &request) {
            return reply_with(403, "<Error><Code>SignatureDoesNotMatch</Code></Error>");
        }
        if self.busy > 0 {
            self.busy -= 1;
            return reply_with(400, "<Error><Code>RequestTimeout</Code></Error>");
        }
        let (name, query) = asked.target.split_once('?').unwrap_or((&asked.target, ""));
        let number = query.strip_prefix("partNumber=").and_then(|rest| rest.split('&').next());
        match (asked.method.as_str(), query) {
            ("GET", query) if query.contains("list-type=2") => self.list(name, query),
            ("DELETE", query) => {
                if query.is_empty() {
                    self.whole.remove(name);
                } else {
                    self.parts.clear();
                }
                reply_with(204, "")
            }
            ("POST", query) if query != "uploads=" && !self.late_errors.is_empty() => reply_with(
                200,
                format!("<Error><Code>{}</Code></Error>", self.late_errors.remove(0)),
            ),
            ("PUT", _)
                if asked.header("content-md5") != STANDARD.encode(Md5::digest(&asked.body)) =>
            {
                reply_with(400, "<Error><Code>InvalidRequest</Code></Error>")
            }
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

    /// Lists one key on each page.
    fn list(&self, path: &str, query: &str) -> Response<Full<Bytes>> {
        if self.is_by_host != (path == "/") {
            return reply_with(404, "<Error><Code>NoSuchKey</Code></Error>");
        }
        let value = |name: &str| {
            let value =
                query.split('&').find_map(|pair| pair.strip_prefix(name)).unwrap_or_default();
            percent_decode_str(value).decode_utf8_lossy().into_owned()
        };
        let (prefix, after) = (value("prefix="), value("continuation-token="));
        let keys = self
            .whole
            .keys()
            .filter_map(|name| Some(name.strip_prefix(path)?.trim_start_matches('/')));
        let page = keys.filter(|key| key.starts_with(&prefix)).find(|key| *key > after.as_str());
        let page = page.map(|key| {
            format!("<Key>{key}</Key><NextContinuationToken>{key}</NextContinuationToken>")
        });
        reply_with(
            200,
            format!("<IsTruncated>{}</IsTruncated>{}", page.is_some(), page.unwrap_or_default()),
        )
    }
}

async fn bucket(objects: &Arc<Mutex<Objects>>, secret: &str) -> (S3Bucket, Fake) {
    let shared = Arc::clone(objects);
    let fake =
        Fake::start(move |asked| std::future::ready(shared.lock().unwrap().answer(&asked))).await;
    let named = |secret: &str| {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(secret.as_bytes()).unwrap();
        Some(named_secret(&format!("file:{}", file.path().display())).unwrap())
    };
    let (secret_access_key, session_token) = (named(secret), named(SESSION));
    let s3 = S3 {
        region: REGION.into(),
        access_key_id: Some("AKID".into()),
        secret_access_key,
        session_token,
        role: false,
    };
    (S3Bucket::new(&format!("{}/backups/eu", fake.url), &s3).unwrap(), fake)
}

async fn put(objects: &Arc<Mutex<Objects>>, bytes: &[u8], secret: &str) -> Result<(), String> {
    let (bucket, _fake) = bucket(objects, secret).await;
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(bytes).unwrap();
    bucket.put("monday.stockraft", &file).await
}

// A bucket may hold only a part of a backup, or its parts in the wrong order. That must not be noticed only when the
// backup is needed.
#[tokio::test]
async fn small_and_large_files_arrive_whole() {
    let objects = Arc::new(Mutex::new(Objects {
        busy: 1,
        late_errors: vec!["InternalError"],
        ..Objects::default()
    }));
    let large: Vec<u8> = (0..part_len() + 70_000).map(|n| u8::try_from(n % 251).unwrap()).collect();
    for bytes in [&large[..9], &large] {
        put(&objects, bytes, SECRET).await.unwrap();
        assert!(objects.lock().unwrap().whole["/backups/eu/monday.stockraft"] == bytes);
    }
    // The parts of an upload that has failed are billed until somebody removes them.
    objects.lock().unwrap().late_errors = vec!["InvalidPart"];
    assert!(put(&objects, &large, SECRET).await.unwrap_err().contains("InvalidPart"));
    assert!(objects.lock().unwrap().parts.is_empty());
}

// A restore takes the last of this list, and retention deletes the first. A file of another program is neither.
#[tokio::test]
async fn backups_are_listed_by_time_wherever_the_url_names_the_bucket() {
    let names = ["node2-2026-01-01T030000Z.stockraft", "node1-2026-01-02T030000Z.stockraft"];
    for is_by_host in [false, true] {
        let keys = names
            .iter()
            .chain(&["node1-notes.stockraft", "other"])
            .map(|name| format!("/backups/eu/{name}"));
        let whole = keys.map(|key| (key, Vec::new())).collect();
        let objects = Arc::new(Mutex::new(Objects { whole, is_by_host, ..Objects::default() }));
        let (bucket, _fake) = bucket(&objects, SECRET).await;
        let listed = bucket.backups().await.unwrap();
        assert_eq!(listed.iter().map(|backup| &backup.name).collect::<Vec<_>>(), names);
    }
}

// A machine with a role has no key to write down, and the credentials that it gets end within hours.
#[tokio::test]
async fn a_role_gives_credentials_in_each_of_its_ways() {
    let fake = Fake::start(|asked: FakeRequest| {
        let json = r#"{"AccessKeyId":"ASIA","SecretAccessKey":"of-the-role","Token":"of-the-session"}"#;
        let xml = "<AccessKeyId>ASIA</AccessKeyId><SecretAccessKey>of-the-role</SecretAccessKey><SessionToken>of-the-session</SessionToken>";
        let has_token = asked.header("x-aws-ec2-metadata-token") == "imds";
        std::future::ready(match (asked.method.as_str(), asked.target.as_str()) {
            ("POST", "/") if asked.body.ends_with(b"WebIdentityToken=identity") => reply_with(200, xml),
            ("GET", "/task") if asked.header("authorization") == "identity" => reply_with(200, json),
            ("PUT", "/latest/api/token") => reply_with(200, "imds"),
            ("GET", "/latest/meta-data/iam/security-credentials/") if has_token => reply_with(200, "backups\n"),
            ("GET", "/latest/meta-data/iam/security-credentials/backups") if has_token => reply_with(200, json),
            _ => reply_with(403, ""),
        })
    })
    .await;
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(b"identity\n").unwrap();
    let (file, url, task) =
        (file.path().to_str().unwrap(), fake.url.as_str(), format!("{}/task", fake.url));
    let ways: [&[(&str, &str)]; 3] = [
        &[("WEB_IDENTITY_TOKEN_FILE", file), ("ROLE_ARN", "arn"), ("ENDPOINT_URL_STS", url)],
        &[("CONTAINER_CREDENTIALS_FULL_URI", &task), ("CONTAINER_AUTHORIZATION_TOKEN_FILE", file)],
        &[],
    ];
    for (way, calls) in ways.into_iter().zip([1, 2, 5]) {
        // Point every case at the mock, so that none calls the metadata service of a real instance.
        let all = [way, &[("EC2_METADATA_SERVICE_ENDPOINT", url)]].concat();
        let variable = |name: &str| {
            all.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).into())
        };
        let key = credentials::of_role(REGION, &variable).await.unwrap();
        let given = CredentialSource::Fixed(key).current(REGION).await.unwrap();
        assert_eq!(
            (given.secret_access_key(), given.session_token()),
            ("of-the-role", Some("of-the-session"))
        );
        assert_eq!(fake.asked().len(), calls);
    }
}

#[tokio::test]
async fn a_wrong_secret_and_a_damaged_copy_are_errors() {
    let objects = Arc::new(Mutex::new(Objects::default()));
    let reason = put(&objects, b"backup", "another-secret").await.unwrap_err();
    assert!(reason.contains("SignatureDoesNotMatch"), "{reason}");
    objects.lock().unwrap().loses = true;
    let reason = put(&objects, b"backup", SECRET).await.unwrap_err();
    assert!(reason.contains("differs"), "{reason}");
}

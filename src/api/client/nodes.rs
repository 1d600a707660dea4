//! The choice among several nodes. It is made before a request is sent, so that none is sent twice.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesOrdered;
use http_body_util::Full;
use hyper::{Request, StatusCode};

use runtime::http::{Https, root};

/// How long a node may take to say whether it is ready.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Nodes {
    /// At least one.
    pub(crate) urls: Vec<String>,
    current: AtomicUsize,
    is_chosen: AtomicBool,
}

impl Nodes {
    pub(crate) fn new(given: &[impl AsRef<str>]) -> Option<Self> {
        let url = |node: &str| {
            let scheme = if node.contains("://") { "" } else { "http://" };
            format!("{scheme}{}", node.trim_end_matches('/'))
        };
        let urls: Vec<_> =
            given.iter().flat_map(|text| text.as_ref().split_whitespace()).map(url).collect();
        (!urls.is_empty()).then(|| Self { urls, current: 0.into(), is_chosen: false.into() })
    }

    pub(crate) fn current(&self) -> &str {
        self.urls.get(self.current.load(Relaxed)).map_or("", String::as_str)
    }

    pub(crate) fn forget(&self) {
        self.is_chosen.store(false, Relaxed);
    }

    /// Takes the first node that reaches a leader, or else the first that answers.
    pub(crate) async fn choose(&self, http: &Https) -> Result<(), String> {
        if self.urls.len() == 1 || self.is_chosen.load(Relaxed) {
            return Ok(());
        }
        let probes: FuturesOrdered<_> = self.urls.iter().map(|url| probe(http, url)).collect();
        let (mut probes, mut best, mut failures) = (probes.enumerate(), None, Vec::new());
        while let Some((at, outcome)) = probes.next().await {
            match outcome {
                Ok(StatusCode::OK) => {
                    best = Some(at);
                    break;
                }
                Ok(_) => best = best.or(Some(at)),
                Err(reason) => failures.push(reason),
            }
        }
        self.current.store(
            best.ok_or_else(|| format!("no node answers: {}", failures.join("; ")))?,
            Relaxed,
        );
        self.is_chosen.store(true, Relaxed);
        Ok(())
    }
}

async fn probe(http: &Https, url: &str) -> Result<StatusCode, String> {
    let request = Request::get(format!("{url}/readyz?leader"))
        .body(Full::default())
        .map_err(|error| error.to_string())?;
    let response = tokio::time::timeout(PROBE_TIMEOUT, http.request(request))
        .await
        .map_err(|_| "no answer in time")?;
    response.map(|response| response.status()).map_err(|error| root(&error))
}

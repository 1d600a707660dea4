//! Makes small changes in a region at a steady rate, and measures how long each takes until it is committed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use serde_json::json;
use testkit::http::{Door, Http};
use testkit::{TOKEN, orders, unique};
use tokio::task::JoinSet;

use crate::Fallible;

/// The time between two changes of a probe.
const EVERY: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    /// A webhook to a node that answers once the webhook is committed.
    Sale,
    /// A movement, as a person books it.
    Command,
}

/// A probe that runs until its results are requested.
pub(crate) struct Probe {
    stop: Arc<AtomicBool>,
    measured: tokio::task::JoinHandle<Vec<f64>>,
}

impl Probe {
    pub(crate) fn start(change: Change, to: Door) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let measured = tokio::spawn(run(change, to, Arc::clone(&stop)));
        Self { stop, measured }
    }

    /// Stops the probe. Returns the median and the 90th percentile in milliseconds.
    pub(crate) async fn end(self) -> Fallible<[f64; 2]> {
        self.stop.store(true, Ordering::Relaxed);
        let mut measured = self.measured.await?;
        measured.sort_by(f64::total_cmp);
        let at = |tenths| measured.get(measured.len() * tenths / 10).copied();
        at(5).zip(at(9)).map(|(p50, p90)| [p50, p90]).ok_or_else(|| "no change was taken".into())
    }
}

async fn run(change: Change, to: Door, stop: Arc<AtomicBool>) -> Vec<f64> {
    let http = Http::new();
    let mut under_way = JoinSet::new();
    while !stop.load(Ordering::Relaxed) {
        let http = http.clone();
        under_way.spawn(async move {
            let began = Instant::now();
            let taken = match change {
                Change::Sale => sell(&http, to).await,
                Change::Command => book(&http, to).await,
            };
            taken.then(|| began.elapsed().as_secs_f64() * 1000.0)
        });
        tokio::time::sleep(EVERY).await;
    }
    under_way.join_all().await.into_iter().flatten().collect()
}

async fn sell(http: &Http, to: Door) -> bool {
    let sale = orders::create((1 << 40) + 2 * unique(), "CUP", 1);
    sale.send(http, to).await.is_ok_and(|response| response.status == 200)
}

async fn book(http: &Http, to: Door) -> bool {
    let receipt = json!({ "id": format!("probe-{}", unique()), "kind": "receipt", "sku": "MUG", "quantity": 1 });
    let body = json!({ "movements": [receipt] }).to_string();
    let authorization = format!("Bearer {TOKEN}");
    let headers = [("authorization", authorization.as_str()), ("content-type", "application/json")];
    let response = http.request(to, "POST", "/v1/movements", &headers, body.into()).await;
    response.is_ok_and(|response| response.status == 200)
}

//! Observes cluster time and digests during the whole test.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use runtime::clock;
use serde_json::Value;
use testkit::TOKEN;
use testkit::http::{Doors, Http};
use tokio::task::JoinHandle;

use crate::world::{OPENED, World};

const PACE: Duration = Duration::from_millis(100);
/// The most that the stamping clock may be off, and the longest time that an answer may take to arrive.
const AHEAD_MS_MAX: u64 = cluster::CLOCK_SKEW_MS_MAX;

pub(crate) struct Watch {
    stop: Arc<AtomicBool>,
    watcher: JoinHandle<Watched>,
}

/// The cluster time and the digest at each log index.
#[derive(Default)]
pub(crate) struct Watched {
    times: BTreeMap<u64, u64>,
    digests: BTreeMap<u64, String>,
    /// Contradictions between two nodes at one index, and answers that no node may give.
    faults: Vec<String>,
    /// The number of answers that were compared.
    compared: usize,
}

impl Watch {
    pub(crate) fn start(world: &World, http: &Http) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let watcher = watch(world.apis.clone(), http.clone(), Arc::clone(&stop));
        Self { stop, watcher: tokio::spawn(watcher) }
    }

    pub(crate) async fn stop(self) -> Watched {
        self.stop.store(true, Ordering::Relaxed);
        self.watcher.await.unwrap()
    }
}

async fn watch(apis: Doors, http: Http, stop: Arc<AtomicBool>) -> Watched {
    let (mut watched, mut random) = (Watched::default(), 1);
    let authorization = format!("Bearer {TOKEN}");
    let headers = [("authorization", authorization.as_str())];
    while !stop.load(Ordering::Relaxed) {
        for path in [&format!("/v1/stock/{OPENED}"), "/cluster/status"] {
            let door = *apis.one(&mut random).await;
            let response = http.request(door, "GET", path, &headers, Bytes::new()).await;
            if let Some(response) = response.ok().filter(|response| response.status == 200) {
                watched.note(&response.json());
            }
        }
        tokio::time::sleep(PACE).await;
    }
    watched
}

impl Watched {
    fn note(&mut self, response: &Value) {
        if let Some(digest) = response["digest"].as_str() {
            let index = response["index"].as_u64().unwrap();
            let known = self.digests.entry(index).or_insert_with(|| digest.into());
            self.compared += 1;
            if known != digest {
                self.faults.push(format!("two digests at index {index}: {response}"));
            }
        }
        if let Some(time) = response["as_of"]["time"].as_str() {
            let (index, now) = (response["as_of"]["index"].as_u64().unwrap(), clock::now_ms());
            let time = clock::parse_rfc3339(time).unwrap();
            if *self.times.entry(index).or_insert(time) != time {
                self.faults.push(format!("two times at index {index}: {response}"));
            }
            if time > now + AHEAD_MS_MAX {
                self.faults.push(format!("agreed time is {} ms ahead: {response}", time - now));
            }
        }
    }

    /// Asserts that each index has one digest and one time, and that time never goes back.
    pub(crate) fn check(&self) -> String {
        let first: Vec<&String> = self.faults.iter().take(3).collect();
        assert!(first.is_empty(), "{} faults, such as {first:#?}", self.faults.len());
        for ((one, before), (other, after)) in self.times.iter().zip(self.times.iter().skip(1)) {
            assert!(before <= after, "agreed time goes back from {one} to {other}");
        }
        let again = self.compared - self.digests.len();
        format!("{} times in order, {again} digests compared on the way", self.times.len())
    }
}

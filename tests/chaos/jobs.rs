//! Queue traffic: a client publishes messages, and workers lease and finish them, or are killed with their leases.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use testkit::http::{Doors, Http};
use testkit::told::Told;
use testkit::{TOKEN, random};
use tokio::task::JoinHandle;

use crate::world::World;

const TOPIC: &str = "/v1/topics/jobs";
const PACE: Duration = Duration::from_millis(100);

/// The running clients.
pub(crate) struct Jobs {
    stop: Arc<AtomicBool>,
    publisher: JoinHandle<u64>,
    worker: JoinHandle<Told>,
}

/// The number of published messages, and the answers that workers received.
pub(crate) struct Done {
    count: u64,
    told: Told,
}

impl Jobs {
    pub(crate) async fn start(world: &World, http: &Http) -> Self {
        // Allow many attempts, so that no message is given up because nodes and workers fail.
        let settings = json!({ "attempts": 100, "backoff_ms": 0 }).to_string();
        world.ask("PUT", TOPIC, &settings).await;
        let stop = Arc::new(AtomicBool::new(false));
        let caller = |random| Caller::new(world, http, random);
        let publisher = tokio::spawn(publish(caller(3), Arc::clone(&stop)));
        let worker = tokio::spawn(work(caller(4), Arc::clone(&stop)));
        Self { stop, publisher, worker }
    }

    /// Stops publishing, and returns once all messages are finished.
    pub(crate) async fn stop(self) -> Done {
        self.stop.store(true, Ordering::Relaxed);
        Done { count: self.publisher.await.unwrap(), told: self.worker.await.unwrap() }
    }
}

impl Done {
    pub(crate) fn check(&self) -> String {
        self.told.check(self.count);
        let unsure = self.told.unsure.difference(&self.told.finished).count();
        format!("{} messages, of {unsure} nobody heard that they are done", self.count)
    }
}

/// A client that asks any member.
pub(crate) struct Caller {
    apis: Doors,
    http: Http,
    random: u64,
}

impl Caller {
    pub(crate) fn new(world: &World, http: &Http, random: u64) -> Self {
        Self { apis: world.apis.clone(), http: http.clone(), random }
    }

    /// Sends a request to some node. Returns `None` unless it succeeded.
    pub(crate) async fn ask(&mut self, method: &str, path: &str, body: &Value) -> Option<Value> {
        let authorization = format!("Bearer {TOKEN}");
        let headers = [("authorization", authorization.as_str())];
        let door = *self.apis.one(&mut self.random).await;
        let body = body.to_string().into();
        let response = self.http.request(door, method, path, &headers, body).await;
        response.ok().filter(|response| response.status == 200).map(|response| response.json())
    }
}

/// Publishes one message after the other, each until a node confirms it.
async fn publish(mut caller: Caller, stop: Arc<AtomicBool>) -> u64 {
    let mut count = 0;
    while !stop.load(Ordering::Relaxed) {
        let body = json!({ "messages": [Told::message(count)] });
        while caller.ask("POST", &format!("{TOPIC}/messages"), &body).await.is_none() {
            tokio::time::sleep(PACE).await;
        }
        count += 1;
        tokio::time::sleep(PACE).await;
    }
    count
}

/// Processes messages until none are left.
async fn work(mut caller: Caller, stop: Arc<AtomicBool>) -> Told {
    let mut told = Told::default();
    loop {
        let ending = stop.load(Ordering::Relaxed);
        let wanted = json!({ "consumer": "w", "max": 9, "lease_s": 3, "wait_s": 1 });
        let leased = caller.ask("POST", &format!("{TOPIC}/lease"), &wanted).await;
        let numbers = leased.as_ref().map(|leased| told.leased(leased)).unwrap_or_default();
        // Every fifth worker dies and leaves its messages unfinished.
        let dies = random(&mut caller.random, 5) == 0;
        if !numbers.is_empty()
            && !dies
            && let Some(leased) = leased
        {
            let messages = leased["messages"].as_array().unwrap().iter();
            let ack = json!({ "leases": messages.map(|m| m["lease"].clone()).collect::<Vec<_>>() });
            let response = caller.ask("POST", &format!("{TOPIC}/ack"), &ack).await;
            told.acked(&numbers, response.as_ref());
        }
        if ending && numbers.is_empty() {
            let topic = caller.ask("GET", TOPIC, &Value::Null).await;
            let empty = json!({ "ready": 0, "delayed": 0, "leased": 0, "dead": 0 });
            if topic.is_some_and(|topic| topic["groups"]["default"]["depth"] == empty) {
                return told;
            }
        }
    }
}

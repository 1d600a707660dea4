//! Workers that rebuild the levels and open orders from messages alone.

use std::time::Duration;

use serde_json::{Value, json};
use testkit::follower::{Follower, TOPICS};
use testkit::http::Http;
use testkit::{Node, random};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use crate::jobs::Caller;
use crate::world::World;

const PACE: Duration = Duration::from_secs(1);
/// The timeout for the last messages.
const CATCH_UP: Duration = Duration::from_secs(45);

/// One worker for each topic, and their common copy.
pub(crate) struct Following {
    copy: watch::Sender<Follower>,
    workers: Vec<JoinHandle<()>>,
}

impl Following {
    pub(crate) async fn start(world: &World, http: &Http) -> Self {
        let (copy, mut workers) = (watch::Sender::new(Follower::default()), Vec::new());
        // The messages of a key overtake each other, so only their sequence numbers order them.
        let settings = json!({ "attempts": 100, "key_concurrency": 1000 }).to_string();
        for topic in TOPICS {
            let path = format!("/v1/topics/{topic}");
            world.ask("PUT", &path, &settings).await;
            workers.push(tokio::spawn(work(Caller::new(world, http, 5), path, copy.clone())));
        }
        Self { copy, workers }
    }

    /// Waits until the copy equals the API, and stops the workers.
    pub(crate) async fn check(&self, node: &Node) -> String {
        let deadline = Instant::now() + CATCH_UP;
        loop {
            let copy = self.copy.borrow().clone();
            let compared = copy.compare(node).await;
            if compared.is_ok() || Instant::now() > deadline {
                self.workers.iter().for_each(JoinHandle::abort);
                return format!("{} levels and open orders", compared.unwrap());
            }
            sleep(PACE).await;
        }
    }
}

async fn work(mut caller: Caller, path: String, copy: watch::Sender<Follower>) {
    let (wanted, mut chance) = (json!({ "max": 500, "lease_s": 4 }), 7);
    loop {
        sleep(PACE).await;
        let Some(response) = caller.ask("POST", &format!("{path}/lease"), &wanted).await else {
            continue;
        };
        let messages = response["messages"].as_array().unwrap();
        // Every eighth worker dies, so its messages arrive after newer ones.
        if messages.is_empty() || random(&mut chance, 8) == 0 {
            continue;
        }
        for message in messages {
            copy.send_modify(|follower| follower.receive(&message["body"]));
        }
        let leases: Vec<&Value> = messages.iter().map(|message| &message["lease"]).collect();
        let ack = json!({ "leases": leases });
        caller.ask("POST", &format!("{path}/ack"), &ack).await;
    }
}

//! Delivers the facts that an earlier release has set aside.
//!
//! In a cluster of mixed releases, a fact that not all members knew was stored as a dead letter. Such data may still have one.

use std::time::Duration;

use cluster::{Role, codec};
use connectors::key;
use state::Command;
use state::command::origin::Lane;
use state::command::reply::StoredContent;
use state::command::{ApiRequest, Delivery, Fact};
use state::machine::data::DeadLetter;
use tokio_util::sync::CancellationToken;

use super::Inbox;
use crate::replica::cluster_view::{ClusterMember, ClusterView as _};

/// The reason of the dead letter, by which it is found again. It is stored, so it never changes.
pub(crate) const REASON: &str =
    "waits for the upgrade: it is booked by itself once all nodes have the newer release";
/// How often the leader searches the dead letters.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Dead letters that are delivered again at once.
const LETTERS_MAX: usize = 500;
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Delivers waiting facts again while this node leads. Runs until `stop`.
pub async fn run(inbox: Inbox, cluster: ClusterMember, stop: CancellationToken) {
    let work = async {
        loop {
            match redeliver(&inbox, &cluster).await {
                Ok(0) => {}
                Ok(letters) => {
                    tracing::info!(letters, "deliveries that waited for the upgrade are booked");
                    continue;
                }
                Err(error) => tracing::warn!(%error, "deliveries still wait after the upgrade"),
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    };
    stop.run_until_cancelled(work).await;
}

/// Delivers the facts of some dead letters, and then deletes these. Returns how many. If it is cut short, it is
/// repeated under the same keys, so each fact counts once.
async fn redeliver(
    inbox: &Inbox,
    cluster: &ClusterMember,
) -> Result<usize, Box<dyn std::error::Error + Send + Sync>> {
    if cluster.status().role != Role::Leader {
        return Ok(0);
    }
    let (dead, history) = {
        let replica = crate::replica::read(&cluster.replica);
        (replica.state().data().dead.clone(), replica.history())
    };
    let (mut bodies, mut letters, mut written) = (history.bodies(), Vec::new(), Vec::new());
    for (position, letter) in dead.entries().iter().filter(|(_, letter)| letter.reason == REASON) {
        let Some(StoredContent::Body(body)) = bodies.get(position.0, position.1)? else { continue };
        // The number is the version of commands that they waited for.
        let Ok((_, facts)) = codec::decode::<(u32, Vec<Fact>)>(&body) else { continue };
        written.push(inbox.put(Lane::Normal, &delivery(letter, facts, &body))?);
        letters.push((*position, None));
        if letters.len() == LETTERS_MAX {
            break;
        }
    }
    for durable in written {
        inbox.wait_committed(durable.await??).await;
    }
    let count = letters.len();
    if count > 0 {
        let request = ApiRequest::Letters(letters);
        let delete = Command::Request { idempotency: None, request, token: None };
        cluster.applied(cluster.propose(&delete, PROPOSE_TIMEOUT).await?.index).await;
    }
    Ok(count)
}

/// The delivery of facts that waited. The ledger has seen the key of the first one, so it has a key of its own.
fn delivery(letter: &DeadLetter, facts: Vec<Fact>, encoded: &[u8]) -> Delivery {
    Delivery {
        key: key(&[letter.delivery.as_bytes(), encoded].join(&0)),
        body: key(encoded),
        id: letter.delivery.clone(),
        channel: letter.channel.clone(),
        topic: letter.topic.clone(),
        received_ms: letter.received,
        facts,
        ..Delivery::default()
    }
}

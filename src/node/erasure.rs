//! Erases personal data from the bodies in this node's history.
//!
//! New dead letters are stripped before they are stored. This task strips those of earlier releases, and the raw payloads
//! that an [erasure request](state::channel::erasures) concerns. It keeps no progress on disk: a replay of the log stores
//! raw bodies again, so each start repeats the pass.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parsing::personal;
use runtime::task::blocking;
use serde::Deserialize;
use serde::de::IgnoredAny;
use state::channel::erasures::Erasures;
use state::collections::dedup::Expiring;
use state::command::reply::StoredContent;
use state::machine::data::DeadLetter;

use crate::inbox::deferred;
use crate::replica::cluster_view::ClusterMember;
use crate::replica::{self, Frozen, Replica};

/// How often the task looks for a reason to begin a pass.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// eBay sends a request for each account that anybody closes. So a pass is followed by a pause for each step that it took.
const PAUSE_PER_STEP: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(3_600);
const BARRIER_TIMEOUT: Duration = Duration::from_secs(5);

/// The parts of the state that decide which bodies are stripped.
struct ErasureRules {
    erasures: Erasures,
    dead: Expiring<(u64, u32), DeadLetter>,
    keeps_raw: bool,
}

/// A message that a route has published with its payload.
#[derive(Deserialize)]
struct RoutedMessage {
    channel: String,
    #[serde(rename = "payload")]
    _payload: IgnoredAny,
}

/// Makes a pass at the start, and after each request or installed snapshot. `keeps_raw` is `ingest.keep_raw`.
pub async fn run(cluster: ClusterMember, keeps_raw: bool) {
    let mut done = None;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let requested = reasons(&replica::read(&cluster.replica));
        // The barrier waits for the end of the replay.
        if requested.is_none()
            || requested == done
            || cluster.raft.barrier(BARRIER_TIMEOUT).await.is_err()
        {
            continue;
        }
        let began = Instant::now();
        match pass(&cluster, keeps_raw).await {
            Ok(steps) => {
                tracing::debug!(took = ?began.elapsed(), "stored bodies were checked for personal data");
                done = requested;
                tokio::time::sleep((PAUSE_PER_STEP * steps).min(PAUSE_MAX)).await;
            }
            Err(error) => {
                tracing::warn!(%error, "personal data cannot be erased now");
                tokio::time::sleep(30 * CHECK_INTERVAL).await;
            }
        }
    }
}

/// Values that change whenever a pass is due; `None` while there is nothing to erase.
fn reasons(replica: &Replica) -> Option<(u64, u64)> {
    let data = replica.state().data();
    let is_idle = data.erasures.is_empty() && data.dead.entries().is_empty();
    (!is_idle).then(|| (data.erasures.requests, replica.freeze().restores))
}

/// Checks all stored bodies. Returns the number of steps that had any.
async fn pass(
    cluster: &ClusterMember,
    keeps_raw: bool,
) -> Result<u32, Box<dyn std::error::Error + Send + Sync>> {
    let (rules, through) = {
        let Frozen { data, index, .. } = replica::read(&cluster.replica).freeze();
        (Arc::new(ErasureRules { erasures: data.erasures, dead: data.dead, keeps_raw }), index)
    };
    let history = || replica::read(&cluster.replica).history();
    let sync = || {
        let history = history();
        blocking(move || history.make_durable())
    };
    sync().await??;
    let (mut from, mut steps) = ((0, 0), 0);
    loop {
        let (history, rules) = (history(), Arc::clone(&rules));
        let step = move || {
            history.rewrite_bodies(from, through, |position, body| rules.strip(position, body))
        };
        let Some(next) = blocking(step).await?? else { break };
        (from, steps) = (next, steps + 1);
    }
    sync().await??;
    Ok(steps)
}

impl ErasureRules {
    /// Strips a body unless it may stay raw. Returns true if that has changed it.
    fn strip(&self, position: (u64, u32), content: &mut StoredContent) -> bool {
        let is_requested = |channel: &str, body: &[u8]| {
            self.erasures.cover(channel, position, personal::subjects(body))
        };
        let (is_due, body) = match content {
            StoredContent::Body(body) => {
                // The body of a deferred letter is no payload, but encoded facts.
                let is_due = |letter: &DeadLetter| {
                    letter.reason != deferred::REASON
                        && (!self.keeps_raw || is_requested(&letter.channel, body))
                };
                (self.dead.get(&position).is_none_or(is_due), body)
            }
            StoredContent::Message { body, .. } if !self.erasures.is_empty() => {
                let routed = serde_json::from_slice::<RoutedMessage>(body);
                (routed.is_ok_and(|message| is_requested(&message.channel, body)), body)
            }
            _ => return false,
        };
        let stripped = is_due.then(|| personal::strip(body)).filter(|stripped| stripped != body);
        stripped.map(|stripped| *body = stripped).is_some()
    }
}

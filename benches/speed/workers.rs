//! Producers and workers, which share a number of messages among their connections.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use tokio::task::JoinSet;

use crate::Fallible;

pub(crate) const BODY_BYTES: usize = 1_024;

/// A connection that stores messages.
pub(crate) trait Producer: Send + 'static {
    /// Publishes `count` messages in one batch.
    fn publish(&mut self, count: usize) -> impl Future<Output = Fallible<()>> + Send;
}

/// A connection that also finishes them.
pub(crate) trait Worker: Producer {
    /// Leases up to `most` messages and acknowledges them. Returns how many.
    fn work(&mut self, most: usize) -> impl Future<Output = Fallible<usize>> + Send;
}

/// Publishes `count` messages. Returns how many a second.
pub(crate) async fn publish<Q: Producer>(
    queues: &mut Vec<Q>,
    batch: usize,
    count: usize,
) -> Fallible<f64> {
    let all = |mut queue: Q, left: Arc<AtomicUsize>| async move {
        while let Some(claimed) = claim(&left, batch) {
            queue.publish(claimed).await?;
        }
        Ok(queue)
    };
    per_second(queues, count, all).await
}

/// Finishes `count` messages. Returns how many a second.
pub(crate) async fn work<Q: Worker>(
    queues: &mut Vec<Q>,
    batch: usize,
    count: usize,
) -> Fallible<f64> {
    let all = |mut queue: Q, left: Arc<AtomicUsize>| async move {
        while let Some(claimed) = claim(&left, batch) {
            let done = queue.work(claimed).await?;
            left.fetch_add(claimed - done, Ordering::Relaxed);
        }
        Ok(queue)
    };
    per_second(queues, count, all).await
}

/// The rate at which all connections together process `count` messages.
async fn per_second<Q: Producer, F: Future<Output = Fallible<Q>> + Send + 'static>(
    queues: &mut Vec<Q>,
    count: usize,
    all: impl Fn(Q, Arc<AtomicUsize>) -> F,
) -> Fallible<f64> {
    let left = Arc::new(AtomicUsize::new(count));
    let began = Instant::now();
    let mut workers = JoinSet::new();
    for queue in queues.drain(..) {
        workers.spawn(all(queue, Arc::clone(&left)));
    }
    while let Some(queue) = workers.join_next().await {
        queues.push(queue??);
    }
    Ok(f64::from(u32::try_from(count)?) / began.elapsed().as_secs_f64())
}

/// Takes up to `batch` of the remaining messages. Returns `None` if none remain.
fn claim(left: &AtomicUsize, batch: usize) -> Option<usize> {
    let taken = left.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| {
        (left > 0).then(|| left.saturating_sub(batch))
    });
    taken.ok().map(|left| left.min(batch))
}

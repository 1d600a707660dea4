//! Wakes tasks in a fixed order when their node applies a log entry.
//!
//! The receivers of one `watch` channel wake in a random order, which no seed decides. So each gets its own channel.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;

/// Behaves like a `watch::Sender` of the applied index, but wakes the oldest subscription first.
#[derive(Clone, Default)]
pub(crate) struct Watchers(Arc<Mutex<Subscriptions>>);

#[derive(Default)]
struct Subscriptions {
    index: u64,
    senders: Vec<watch::Sender<u64>>,
}

impl Watchers {
    fn lock(&self) -> MutexGuard<'_, Subscriptions> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<u64> {
        let mut subscriptions = self.lock();
        let (sender, receiver) = watch::channel(subscriptions.index);
        subscriptions.senders.push(sender);
        receiver
    }

    pub(super) fn send(&self, index: u64) {
        let mut subscriptions = self.lock();
        subscriptions.index = index;
        subscriptions.senders.retain(|sender| sender.send(index).is_ok());
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    // With one channel for all, the same seed would give different runs.
    #[tokio::test]
    async fn tasks_wake_in_the_order_of_their_subscriptions() {
        let (watchers, (woken, mut order)) = (Watchers::default(), mpsc::unbounded_channel());
        for task in 0..20 {
            let (mut applied, woken) = (watchers.subscribe(), woken.clone());
            tokio::spawn(async move {
                applied.changed().await.unwrap();
                woken.send(task).unwrap();
            });
        }
        tokio::task::yield_now().await;
        watchers.send(7);
        for task in 0..20 {
            assert_eq!(order.recv().await, Some(task));
        }
        assert_eq!(*watchers.subscribe().borrow(), 7);
    }
}

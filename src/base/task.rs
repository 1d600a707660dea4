//! Starts tasks. The compiler builds tokio's part of a task again for each type of future. So all tasks that end with the
//! same type of value have one type here.

use std::future::Future;

use futures::FutureExt as _;
use tokio::task::JoinHandle;
use tokio_util::task::TaskTracker;

/// Like `tokio::spawn`.
pub fn spawn<F>(task: F) -> JoinHandle<F::Output>
where
    F: Future<Output: Send + 'static> + Send + 'static,
{
    tokio::spawn(task.boxed())
}

/// Like [`TaskTracker::spawn`].
pub fn spawn_in<F>(tasks: &TaskTracker, task: F) -> JoinHandle<F::Output>
where
    F: Future<Output: Send + 'static> + Send + 'static,
{
    tasks.spawn(task.boxed())
}

//! Starts tasks. The compiler builds tokio's part of a task again for each type of future. So all tasks that end with the
//! same type of value have one type here. [`detached`] and [`blocking`] also share one type between all values.

use std::any::Any;
use std::future::Future;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use tokio::task::{JoinError, JoinHandle};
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

type AnyValue = Box<dyn Any + Send>;

/// The value of a running task. The task continues if this is dropped.
pub struct TaskOutput<T>(JoinHandle<AnyValue>, PhantomData<fn() -> T>);

impl<T: 'static> Future for TaskOutput<T> {
    type Output = Result<T, JoinError>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let value = ready!(self.get_mut().0.poll_unpin(context))?;
        Poll::Ready(Ok(*value.downcast().expect("the task was started with this type")))
    }
}

/// Like `tokio::spawn`, for a task that is never aborted.
pub fn detached<T: Send + 'static>(
    task: impl Future<Output = T> + Send + 'static,
) -> TaskOutput<T> {
    fn start(task: BoxFuture<'static, AnyValue>) -> JoinHandle<AnyValue> {
        tokio::spawn(task)
    }
    TaskOutput(start(Box::pin(task.map(|value| -> AnyValue { Box::new(value) }))), PhantomData)
}

/// Like `tokio::task::spawn_blocking`.
pub fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> TaskOutput<T> {
    fn start(work: Box<dyn FnOnce() -> AnyValue + Send>) -> JoinHandle<AnyValue> {
        tokio::task::spawn_blocking(work)
    }
    TaskOutput(start(Box::new(|| Box::new(work()))), PhantomData)
}

//! A queue with the API of Amazon SQS, over real HTTP on this machine.
//!
//! It is a standard queue: messages are delivered at least once, in any order, and stay until they are deleted with
//! their newest handle. Calls use the AWS JSON protocol 1.0 and must be signed. `sigv4` computes each signature again
//! by AWS's published steps.
//!
//! The simulation has long polls, visibility timeouts, stale handles, batches that fail in part, limits, throttling,
//! lost answers and outages. It has no dead letter queues, FIFO queues, message attributes or policies.
//!
//! `messages` has the state and reads no clock, `action` translates calls, and `server` waits and answers.

mod action;
mod error;
mod history;
mod messages;
mod options;
mod server;
mod sigv4;

use std::{
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::{net::TcpListener, sync::watch, time::sleep_until};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use self::messages::QueueMessages;
pub use self::{
    history::{MessageEvent, MessageEventKind, QueueCounts},
    options::{Credentials, QueueFaults, QueueOptions},
};
use crate::{
    Outage, ShopError,
    clock::{self, BothClocks},
    door::{ReceivedCalls, ServicePort},
    random::{Random, name_hash},
};

/// Whether a request was signed with these credentials just now, for a service in a region. The check follows AWS's
/// published steps and does not use AWS's code.
#[must_use]
pub fn is_signed(
    credentials: &Credentials,
    (region, service): (&str, &str),
    request: &hyper::Request<bytes::Bytes>,
) -> bool {
    let signed = sigv4::RequestToCheck {
        method: request.method().as_str(),
        uri: request.uri(),
        headers: request.headers(),
        body: request.body(),
    };
    let verifier = sigv4::Verifier { credentials, region, service };
    verifier.verify(&signed, clock::now_ms()).is_ok()
}

/// A handle on one running queue. Cheap to clone; all clones are one queue.
///
/// The queue runs until [`SimulatedQueue::shutdown`], or until its runtime ends: dropping the handles does not
/// stop it.
#[derive(Clone)]
pub struct SimulatedQueue {
    inner: Arc<QueueInner>,
}

impl std::fmt::Debug for SimulatedQueue {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Queue").field(&self.url()).finish()
    }
}

impl SimulatedQueue {
    /// Starts the queue.
    ///
    /// Fails if an option is invalid or the address is taken.
    pub async fn start(options: QueueOptions) -> Result<Self, ShopError> {
        options.check()?;
        let listen = |source| ShopError::Listen { address: options.listen, source };
        let listener = TcpListener::bind(options.listen).await.map_err(listen)?;
        let address = listener.local_addr().map_err(listen)?;
        let stream = |of| Random::new(options.seed ^ name_hash(&options.name) ^ name_hash(of));
        let state = QueueState {
            messages: QueueMessages::new(options.scaled(options.retention), stream("messages")),
            counts: QueueCounts::default(),
            history: Vec::new(),
            faults: options.faults.clone(),
            mishaps: stream("mishaps"),
        };
        let outage = watch::Sender::new(Outage::None);
        let door = ServicePort {
            address,
            outage: outage.subscribe(),
            stop: CancellationToken::new(),
            tasks: TaskTracker::new(),
            arrivals: ReceivedCalls::default(),
        };
        let inner = Arc::new(QueueInner {
            state: Mutex::new(state),
            changed: watch::Sender::new(()),
            outage,
            door,
            options,
        });
        inner.door.tasks.spawn(server::serve(Arc::clone(&inner), listener));
        Ok(Self { inner })
    }

    /// The local address at which the queue listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.inner.door.address
    }

    /// The queue's URL, which every call contains. Calls go to this URL or to the root of its host.
    #[must_use]
    pub fn url(&self) -> String {
        let QueueOptions { account, name, .. } = &self.inner.options;
        format!("http://{}/{account}/{name}", self.inner.door.address)
    }

    #[must_use]
    pub fn options(&self) -> &QueueOptions {
        &self.inner.options
    }

    /// Adds a message, even during an outage. Returns its id.
    #[expect(clippy::must_use_candidate, reason = "few follow one message by its id")]
    pub fn send(&self, body: &str) -> String {
        self.send_later(body, Duration::ZERO)
    }

    /// Adds a message that becomes visible after `delay`, which is not scaled. Returns its id.
    #[expect(clippy::must_use_candidate, reason = "few follow one message by its id")]
    pub fn send_later(&self, body: &str, delay: Duration) -> String {
        self.inner.act(|state| state.put(body, delay, BothClocks::read()).0)
    }

    #[must_use]
    pub fn counts(&self) -> QueueCounts {
        self.inner.lock().count(BothClocks::read())
    }

    /// A copy of all events, oldest first. Its size grows with the length of the run.
    #[must_use]
    pub fn history(&self) -> Vec<MessageEvent> {
        self.inner.lock().history.clone()
    }

    /// Sets the outage of the API. The port is closed or opened a moment later.
    pub fn set_outage(&self, outage: Outage) {
        self.inner.outage.send_replace(outage);
    }

    pub fn set_faults(&self, faults: QueueFaults) {
        self.inner.act(|state| state.faults = faults);
    }

    /// Waits until the counters satisfy `condition`.
    pub async fn wait_until(&self, condition: impl Fn(&QueueCounts) -> bool) {
        let mut changed = self.inner.changed.subscribe();
        loop {
            let (counts, next) = {
                let mut state = self.inner.lock();
                (state.count(BothClocks::read()), state.messages.next_visible())
            };
            if condition(&counts) {
                return;
            }
            tokio::select! {
                // An error means that the sender is gone, but it lives in `inner`.
                _ = changed.changed() => {}
                () = async {
                    match next {
                        Some(next) => sleep_until(next).await,
                        None => std::future::pending().await,
                    }
                } => {}
            }
        }
    }

    /// Waits until no message is left.
    pub async fn drained(&self) {
        self.wait_until(QueueCounts::is_empty).await;
    }

    /// Stops the queue and closes its connections. The history stays readable.
    pub async fn shutdown(&self) {
        self.inner.door.close().await;
    }
}

struct QueueInner {
    options: QueueOptions,
    /// A plain lock, because no holder of it waits.
    state: Mutex<QueueState>,
    /// Notified after each change of the state.
    changed: watch::Sender<()>,
    outage: watch::Sender<Outage>,
    door: ServicePort,
}

struct QueueState {
    messages: QueueMessages,
    /// Counters that only grow. The others come from the messages.
    counts: QueueCounts,
    history: Vec<MessageEvent>,
    faults: QueueFaults,
    mishaps: Random,
}

impl QueueInner {
    fn lock(&self) -> MutexGuard<'_, QueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn act<T>(&self, change: impl FnOnce(&mut QueueState) -> T) -> T {
        let result = change(&mut self.lock());
        self.changed.send_replace(());
        result
    }
}

impl QueueState {
    fn count(&mut self, now: BothClocks) -> QueueCounts {
        self.messages.turn(now.instant);
        QueueCounts {
            visible: self.messages.visible(),
            in_flight: self.messages.in_flight(),
            delayed: self.messages.delayed(),
            expired: self.messages.expired(),
            ..self.counts
        }
    }
}

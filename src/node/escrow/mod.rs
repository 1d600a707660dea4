//! Grants reservations on this node alone, from quotas that the cluster assigned to it, and continues them. Both work
//! while no other node can be reached.
//!
//! Each action is written to this node's own inbox before the client is answered, as a fact that the cluster learns
//! later. What is left of a quota is what this replica knows, less the events that the replica does not contain yet
//! (`book`). Nothing is stored beside the inbox that could differ from it after a crash.
//!
//! ```text
//!  a request ─► book: is enough left? ─► inbox ═disk═► 201 … ─► log ─► replica ─► book: known by now
//! ```
//!
//! The replica may be behind: only this node's own facts lower its quota, so an old replica never shows more than is
//! left. Released units count again only once the cluster has committed the release, because somebody else may have
//! sold them meanwhile. A quota belongs to a disk, not to a node's id: a new disk does not know what the former one
//! granted.
//!
//! `book` is this node's quota journal. `grants` is the leader's part: it grants the quotas.

mod book;
pub mod grants;

use std::sync::Arc;
use std::time::Duration;

use cluster::durable::Db;
use cluster::{Clock, Role, codec};
use parking_lot::Mutex;
use state::command::origin::Lane;
use state::command::reply::{Lacking, RequestOutcome, RequestRejection};
use state::command::{Confirm, Delivery, Fact, UnitsToHold};
use state::limits::{RESERVATION_TTL_MAX_MS, RESERVATION_TTL_MIN_MS};
use state::stock::escrow::events::{QuotaEvent, QuotaEventKind, QuotaReservation};
use state::stock::escrow::{Holder, QuotaVerdict};
use state::stock::reservation::{Reservation, ReservationStatus};
use state::{Key, Millis, NodeId, Reply, State};
use tokio::sync::{Notify, oneshot, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::inbox::{Inbox, InboxError, RecordStore};
use crate::metrics::NodeMetrics;
use crate::replica::cluster_view::{ClusterMember, ClusterView};
use book::QuotaJournal;
use connectors::key;
use runtime::task;

/// Shortest pause between two checks for expired reservations and idle quotas.
const PAUSE: Duration = Duration::from_secs(1);

/// This node's quotas and reservations. Cheap to clone.
pub struct Escrow<A = ClusterMember, S = Db>(Arc<EscrowInner<A, S>>);

impl<A, S> Clone for Escrow<A, S> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

struct EscrowInner<A, S> {
    holder: Holder,
    cluster: A,
    inbox: Inbox<S>,
    clock: Clock,
    removed: watch::Receiver<bool>,
    metrics: Arc<NodeMetrics>,
    journal: Mutex<QuotaJournal>,
    /// Wakes the loop, because a reservation now ends before all others.
    woken: Notify,
}

/// This node's own answer to a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LocalResponse {
    /// Done, and durable on this node. Holds the id and the reservation as it is now.
    Reservation(String, Box<Reservation>),
    /// The request cannot be carried out, for this reason.
    Refused(RequestRejection),
    /// The SKUs use quotas, and too little is left of this node's.
    Beyond(Vec<Lacking>),
    /// The `Idempotency-Key` was used before with another request.
    KeyReused,
    /// This node cannot decide alone. The cluster must answer.
    Elsewhere,
}

/// A change of an existing reservation.
#[derive(Clone, Debug)]
pub enum ReservationChange {
    /// Sells all or a part of the held units.
    Confirm(Confirm),
    /// Releases the held units.
    Release(String),
    /// Holds the units for this many milliseconds from now.
    Extend(String, Millis),
}

impl ReservationChange {
    fn id(&self) -> &str {
        match self {
            Self::Confirm(Confirm { id, .. }) | Self::Release(id) | Self::Extend(id, _) => id,
        }
    }
}

/// The sender of a request.
#[derive(Clone, Copy, Debug, Default)]
pub struct Requester<'a> {
    /// Hashes of the `Idempotency-Key` and of the request, if it has a key.
    pub idempotency: Option<(Key, Key)>,
    /// The name of its token.
    pub token: Option<&'a str>,
}

/// An answer, and when it may be sent.
enum Begun {
    Ready(LocalResponse),
    /// The answer may be sent once the receiver reports that it is durable.
    Wait(oneshot::Receiver<()>, LocalResponse),
}

impl<A: ClusterView, S: RecordStore> Escrow<A, S> {
    /// Restores this node's quotas and reservations from its inbox and its replica. Grants end once the node is
    /// `removed` from the cluster.
    #[must_use]
    pub fn new(
        cluster: A,
        inbox: Inbox<S>,
        clock: Clock,
        removed: watch::Receiver<bool>,
        metrics: Arc<NodeMetrics>,
    ) -> Self {
        let holder = Holder { node: inbox.origin().node, book: inbox.journal_id() };
        let (issued, events) = inbox.take_events();
        let journal = Mutex::new(QuotaJournal::new(holder, issued, events, Instant::now()));
        let woken = Notify::new();
        Self(Arc::new(EscrowInner {
            holder,
            cluster,
            inbox,
            clock,
            removed,
            metrics,
            journal,
            woken,
        }))
    }

    /// Holds units, if this node's quotas suffice. Durable when this returns.
    pub async fn hold(
        &self,
        request: &UnitsToHold,
        requester: Requester<'_>,
    ) -> Result<LocalResponse, InboxError> {
        finish(self.begin(request, requester)).await
    }

    /// Changes a reservation that this node granted and still manages.
    pub async fn change(
        &self,
        request: &ReservationChange,
        requester: Requester<'_>,
    ) -> Result<LocalResponse, InboxError> {
        finish(self.begin_change(request, requester)).await
    }

    /// A reservation that this node manages.
    #[must_use]
    pub fn get(&self, id: &str) -> Option<Reservation> {
        let mut journal = self.0.journal.lock();
        self.0.cluster.read_state(|state| {
            let open = journal.settle(state);
            journal.reservation(state, id, Instant::now()).filter(|_| open).cloned()
        })
    }

    /// Remembers that a request with this key was sent to the cluster, with an unknown result. This node must not
    /// answer the key by itself.
    pub fn sent_away(&self, key: Option<(Key, Key)>) {
        if let Some((key, _)) = key {
            self.0.journal.lock().send_away(key);
        }
    }

    fn begin(&self, request: &UnitsToHold, requester: Requester<'_>) -> Begun {
        let key = requester.idempotency;
        if *self.0.removed.borrow() {
            return Begun::Ready(LocalResponse::Elsewhere);
        }
        let at = (self.0.clock)();
        let mut journal = self.0.journal.lock();
        let evaluated = self.0.cluster.read_state(|state| {
            let open = journal.settle(state);
            if let Some(begun) = earlier_response(&mut journal, state, key) {
                return Err(begun);
            }
            if !open || journal.is_away(key) {
                return Err(Begun::Ready(LocalResponse::Elsewhere));
            }
            let taken = |sku: &str, location: &str| journal.taken(sku, location);
            Ok(state.evaluate_in_escrow(self.0.holder, request, taken))
        });
        let lines = match evaluated {
            Err(begun) => return begun,
            Ok(QuotaVerdict::Elsewhere) => return Begun::Ready(LocalResponse::Elsewhere),
            Ok(QuotaVerdict::Beyond(lacking)) => {
                self.0.metrics.escrow.beyond.inc();
                return Begun::Ready(LocalResponse::Beyond(lacking));
            }
            Ok(QuotaVerdict::Granted(lines)) => lines,
        };
        let held = QuotaReservation {
            id: request.id.clone(),
            lines,
            channel: request.channel.clone(),
            ttl_ms: request.ttl_ms,
            reference: request.reference.clone(),
        };
        let reservation = Reservation::of(self.0.holder, &held, at);
        self.record_action(&mut journal, at, requester, QuotaEventKind::Held(held), reservation)
    }

    fn begin_change(&self, request: &ReservationChange, requester: Requester<'_>) -> Begun {
        let key = requester.idempotency;
        if *self.0.removed.borrow() {
            return Begun::Ready(LocalResponse::Elsewhere);
        }
        let at = (self.0.clock)();
        let mut journal = self.0.journal.lock();
        let reservation = self.0.cluster.read_state(|state| {
            let open = journal.settle(state);
            if let Some(begun) = earlier_response(&mut journal, state, key) {
                return Err(begun);
            }
            let reservation =
                journal.reservation(state, request.id(), Instant::now()).filter(|_| open);
            reservation.cloned().ok_or(Begun::Ready(LocalResponse::Elsewhere))
        });
        let mut reservation = match reservation {
            Ok(reservation) => reservation,
            Err(begun) => return begun,
        };
        let ttl = RESERVATION_TTL_MIN_MS..=RESERVATION_TTL_MAX_MS;
        let what = match request {
            ReservationChange::Confirm(request) => reservation.to_confirm(request),
            // To release a released reservation again changes nothing.
            ReservationChange::Release(id)
                if matches!(
                    reservation.status,
                    ReservationStatus::Released | ReservationStatus::Expired
                ) =>
            {
                return Begun::Ready(LocalResponse::Reservation(id.clone(), Box::new(reservation)));
            }
            ReservationChange::Release(id) => {
                reservation.is_held().map(|()| QuotaEventKind::Released(id.clone()))
            }
            ReservationChange::Extend(_, ttl_ms) if !ttl.contains(ttl_ms) => {
                return Begun::Ready(LocalResponse::Elsewhere);
            }
            ReservationChange::Extend(id, ttl_ms) => {
                reservation.is_held().map(|()| QuotaEventKind::Extended(id.clone(), *ttl_ms))
            }
        };
        match what {
            Ok(what) => {
                reservation.apply_event(&what, at);
                self.record_action(&mut journal, at, requester, what, reservation)
            }
            Err(refused) => Begun::Ready(LocalResponse::Refused(refused)),
        }
    }

    /// Records an action and the reservation that results from it.
    fn record_action(
        &self,
        journal: &mut QuotaJournal,
        at: Millis,
        requester: Requester<'_>,
        what: QuotaEventKind,
        reservation: Reservation,
    ) -> Begun {
        let held = matches!(what, QuotaEventKind::Held(_));
        let id = what.id().map(ToString::to_string).unwrap_or_default();
        let Ok(event) = self.put(journal, at, requester, what) else {
            // The inbox accepts no writes, but the cluster may still handle the request.
            return Begun::Ready(LocalResponse::Elsewhere);
        };
        let sooner = journal.record(&id, reservation.clone(), Instant::now());
        if sooner {
            self.0.woken.notify_one();
        }
        if held {
            self.0.metrics.escrow.held.inc();
        }
        Begun::Wait(event, LocalResponse::Reservation(id, Box::new(reservation)))
    }

    /// Puts an event into the inbox, in the order of serials.
    fn put(
        &self,
        journal: &mut QuotaJournal,
        at: Millis,
        requester: Requester<'_>,
        what: QuotaEventKind,
    ) -> Result<oneshot::Receiver<()>, InboxError> {
        let serial = journal.next_serial();
        let (idempotency, token) = (requester.idempotency, requester.token.map(Into::into));
        let event = QuotaEvent { holder: self.0.holder, serial, at, idempotency, what, token };
        let written = self.0.inbox.put(Lane::Urgent, &delivery(&event))?;
        let durable = journal.push(event);
        let this = self.clone();
        // In a task of its own, because the client may hang up and retry.
        task::spawn(async move {
            let durable = matches!(written.await, Ok(Ok(_)));
            this.0.journal.lock().written(serial, durable);
        });
        Ok(durable)
    }

    /// Ends expired reservations, returns idle quotas, and opens the quota journal, until `stop`.
    pub async fn run(self, stop: CancellationToken) {
        let mut changed = self.0.cluster.watch();
        loop {
            changed.borrow_and_update();
            let next = self.work();
            let ended = async {
                match next {
                    Some(next) => tokio::time::sleep_until(next).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                () = stop.cancelled() => return,
                () = ended => {}
                () = self.0.woken.notified() => {}
                changed = changed.changed() => if changed.is_err() { return },
            }
            // Late is safe, and one turn can serve many requests.
            tokio::select! {
                biased;
                () = stop.cancelled() => return,
                () = tokio::time::sleep(PAUSE) => {}
            }
        }
    }

    /// Does what is due. Returns when the next reservation ends.
    fn work(&self) -> Option<Instant> {
        let status = self.0.cluster.status();
        if status.role == Role::Uninitialised {
            return None;
        }
        let removed = *self.0.removed.borrow();
        let (at, now) = ((self.0.clock)(), Instant::now());
        let mut journal = self.0.journal.lock();
        let nodes = status.members.iter().map(|peer| peer.member.id);
        // A removed node returns its whole quota. A node without a leader keeps its quota, because it needs it.
        let nodes: Vec<NodeId> = nodes.filter(|id| !removed || *id != status.id).collect();
        let returns = removed || status.leader.is_some();
        let due = self.0.cluster.read_state(|state| {
            if !journal.settle(state) {
                return Vec::new();
            }
            let escrow = &state.data().escrow;
            if !escrow.holders().contains_key(&self.0.holder) {
                let open = !removed && !escrow.skus().is_empty() && !journal.has_pending();
                return if open { vec![QuotaEventKind::Opened] } else { Vec::new() };
            }
            let taken = |sku: &str, location: &str| journal.taken(sku, location);
            let left = state.data().quota_of(self.0.holder) - journal.all_taken();
            self.0.metrics.escrow.quota.set(left);
            let mut due = Vec::new();
            if returns {
                let idle = state.data().idle(self.0.holder, &nodes, taken);
                let idle = idle.into_iter();
                due.extend(idle.map(|(sku, location, units)| QuotaEventKind::Returned {
                    sku,
                    location,
                    units,
                }));
            }
            journal.take_over(state, now);
            due.extend(journal.over(state, now).into_iter().map(QuotaEventKind::Expired));
            due
        });
        for what in due {
            let expired = matches!(what, QuotaEventKind::Expired(_));
            let about = what.id().and_then(|id| Some((id.to_string(), journal.held(id)?.clone())));
            if self.put(&mut journal, at, Requester::default(), what.clone()).is_err() {
                // The inbox accepts no writes now, so the work stays due.
                return Some(now + PAUSE);
            }
            if expired && let Some((id, mut reservation)) = about {
                reservation.apply_event(&what, at);
                journal.record(&id, reservation, now);
            }
        }
        journal.next_end()
    }
}

async fn finish(begun: Begun) -> Result<LocalResponse, InboxError> {
    match begun {
        Begun::Ready(local) => Ok(local),
        Begun::Wait(durable, local) => {
            durable.await.map_err(|_| InboxError::Stopping)?;
            Ok(local)
        }
    }
}

/// The earlier answer to a key, given by this node or by the cluster.
fn earlier_response(
    journal: &mut QuotaJournal,
    state: &State,
    key: Option<(Key, Key)>,
) -> Option<Begun> {
    let (key, body) = key?;
    if let Some(before) = journal.before(state, &key, Instant::now()) {
        return Some(if before.body == body {
            Begun::Wait(
                before.durable,
                LocalResponse::Reservation(before.id, Box::new(before.reservation)),
            )
        } else {
            Begun::Ready(LocalResponse::KeyReused)
        });
    }
    let response = state.data().responses.get(&key)?;
    let local = match &response.reply {
        _ if response.body != body => LocalResponse::KeyReused,
        Reply::Answered { answer: RequestOutcome::Reservation(id, reservation), .. } => {
            LocalResponse::Reservation(id.clone(), Box::new(reservation.clone()))
        }
        Reply::Answered { answer: RequestOutcome::Refused(refused), .. } => {
            LocalResponse::Refused(refused.clone())
        }
        _ => LocalResponse::Elsewhere,
    };
    Some(Begun::Ready(local))
}

/// The event as a delivery. The key covers the whole event, so two events with one serial, after the disk went back to
/// an older image, stay two.
fn delivery(event: &QuotaEvent) -> Delivery {
    let Holder { node, book } = event.holder;
    let about = event.what.id().unwrap_or_default();
    let id = format!("escrow:{node}-{book:016x}/{}/{about}", event.serial);
    let body = key(&codec::encode(event));
    Delivery {
        key: key(&[id.as_bytes(), &body].concat()),
        body,
        id,
        topic: "escrow".into(),
        received_ms: event.at,
        facts: vec![Fact::Escrow(event.clone())],
        ..Delivery::default()
    }
}

//! The known peers, and the lasting connections to them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::dial::Dialer;
use super::message::Purpose;
use super::mux::{Mux, PeerHealth, Setup};
use crate::status::PeerFailure;
use crate::types::Member;

/// One peer. Its connections end when this value is dropped.
#[derive(Debug)]
pub(crate) struct Peer {
    pub(crate) id: u64,
    pub(crate) address: String,
    pub(crate) control: Mux,
    pub(crate) forward: Mux,
    health: watch::Receiver<PeerHealth>,
    failure: watch::Sender<Option<PeerFailure>>,
    returned: watch::Sender<()>,
    stop: CancellationToken,
}

impl Peer {
    pub(crate) fn health(&self) -> PeerHealth {
        *self.health.borrow()
    }

    /// Waits until the control connection works. Returns false if it has ended for good.
    pub(super) async fn reached(&self) -> bool {
        self.health.clone().wait_for(|health| health.reachable).await.is_ok()
    }

    /// Dials the peer without a further pause, because it has connected to this node.
    pub(super) fn dial_back(&self) {
        self.returned.send_replace(());
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

pub(crate) struct Peers {
    pub(crate) dialer: Arc<Dialer>,
    heartbeat: Duration,
    pub(super) stop: CancellationToken,
    by_id: Mutex<BTreeMap<u64, Arc<Peer>>>,
    /// Counts the changes of reachability, and so wakes the tasks that watch the status.
    changes: watch::Sender<u64>,
}

impl Peers {
    pub(crate) fn new(dialer: Arc<Dialer>, heartbeat: Duration, stop: CancellationToken) -> Self {
        let (by_id, changes) = (Mutex::default(), watch::Sender::new(0));
        Self { dialer, heartbeat, stop, by_id, changes }
    }

    /// Returns an empty set of peers that uses the same dialer. Its connections end when it is dropped.
    pub(crate) fn apart(&self) -> Self {
        Self::new(Arc::clone(&self.dialer), self.heartbeat, self.stop.clone())
    }

    /// Returns the peer with this id and address. Connections to it are opened in the background.
    pub(crate) fn get(&self, member: &Member) -> Arc<Peer> {
        let mut by_id = self.by_id.lock();
        if let Some(peer) = by_id.get(&member.id).filter(|peer| peer.address == member.peer) {
            return Arc::clone(peer);
        }
        let peer = Arc::new(self.connect(member));
        if let Some(moved) = by_id.insert(member.id, Arc::clone(&peer)) {
            // If both addresses lead to the peer, their connections would keep replacing each other there.
            moved.stop.cancel();
        }
        peer
    }

    pub(crate) fn find(&self, id: u64) -> Option<Arc<Peer>> {
        self.by_id.lock().get(&id).map(Arc::clone)
    }

    /// Returns the health of a peer, or the default if it was never reached.
    pub(crate) fn health(&self, id: u64) -> PeerHealth {
        let by_id = self.by_id.lock();
        by_id.get(&id).map(|peer| peer.health()).unwrap_or_default()
    }

    /// Returns the reason why the last connection to a peer failed.
    pub(crate) fn failure(&self, id: u64) -> Option<PeerFailure> {
        self.find(id)?.failure.borrow().clone()
    }

    /// Keeps connections to these members, and closes all others.
    pub(crate) fn keep(&self, members: &BTreeMap<u64, Member>) {
        let mut by_id = self.by_id.lock();
        by_id.retain(|id, _| members.contains_key(id));
        drop(by_id);
        for member in members.values().filter(|member| member.id != self.dialer.id) {
            self.get(member);
        }
    }

    pub(crate) fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    fn connect(&self, member: &Member) -> Peer {
        let stop = self.stop.child_token();
        let (sender, health) = watch::channel(PeerHealth::default());
        let (failure, returned) = (watch::Sender::new(None), watch::Sender::new(()));
        let mux = |purpose| {
            Mux::spawn(Setup {
                dialer: Arc::clone(&self.dialer),
                to: member.id,
                address: member.peer.clone(),
                purpose,
                heartbeat: self.heartbeat,
                health: sender.clone(),
                failure: failure.clone(),
                returned: returned.subscribe(),
                stop: stop.clone(),
            })
        };
        let (control, forward) = (mux(Purpose::Control), mux(Purpose::Forward));
        let (mut evaluated, changes) = (health.clone(), self.changes.clone());
        tokio::spawn(stop.clone().run_until_cancelled_owned(async move {
            while evaluated.changed().await.is_ok() {
                changes.send_modify(|count| *count += 1);
            }
        }));
        Peer {
            id: member.id,
            address: member.peer.clone(),
            control,
            forward,
            health,
            failure,
            returned,
            stop,
        }
    }
}

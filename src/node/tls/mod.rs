//! A node's certificates: it reads them again while it runs, renews those that it can, and says which will be refused.
//!
//! | module | holds |
//! | --- | --- |
//! | `loaded` | the certificates that a config names, and their faults |
//! | `identity`, `authority` | one certificate with its key; the cluster's authority |
//! | `listener` | the handshake of the admin and the public listener |
//! | `acme` | orders from an ACME server |
//!
//! A node that has the authority's key issues its certificate in memory. So it never starts with one that has ended, and
//! needs no peer to renew it.

mod acme;
mod authority;
mod identity;
mod listener;
mod loaded;

use std::sync::Arc;
use std::time::Duration;

use cluster::{PeerTls, Raft};
use parking_lot::Mutex;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use acme::OrderFailure;
pub use authority::{Authority, PemPair};
use config::{AcmeConfig, Config};
pub use identity::Validity;
pub use listener::ListenerTls;
pub use loaded::{CertificateStatus, Certificates, Loaded, Purpose, authority_of};
use runtime::clock::{machine_ms, rfc3339};

/// The longest time between two looks at the files and the clock.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// The time after which a fault that lasts is logged again.
const REMIND: Duration = Duration::from_secs(60 * 60);
/// The first pause after a failed order, and the longest: without an answer, and after a refusal.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);
const REFUSED_PAUSE_MAX: Duration = Duration::from_secs(30 * 60);

/// The certificates that a node uses. Clones share them.
#[derive(Clone)]
pub struct NodeTls {
    pub admin: ListenerTls,
    pub public: ListenerTls,
    state: Arc<Mutex<TlsState>>,
}

#[derive(Default)]
struct TlsState {
    in_use: Certificates,
    /// Why the files cannot replace the certificates in use.
    unusable: Option<String>,
    /// Why the last order failed.
    order_failure: Option<String>,
}

/// A fault of a node's certificates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateProblem {
    /// The certificate; `None` if the files cannot be used.
    pub purpose: Option<Purpose>,
    /// The fault in words.
    pub text: String,
    /// The suggested fix.
    pub fix: &'static str,
    /// True if connections fail because of it.
    pub is_refused: bool,
}

impl NodeTls {
    /// Loads the certificates of a config. An expired one is no error: the other listeners can still work.
    pub fn open(config: &Config) -> Result<Self, String> {
        let in_use = Certificates::load(config, None, machine_ms()).complete()?;
        let this = Self {
            admin: ListenerTls::default(),
            public: ListenerTls::default(),
            state: Arc::default(),
        };
        this.show(&in_use)?;
        this.state.lock().in_use = in_use;
        Ok(this)
    }

    fn show(&self, all: &Certificates) -> Result<(), String> {
        let public = all.slots.get(&Purpose::Public);
        let admin_public = if all.admin_uses_public { public } else { None };
        let admin = self.admin.set(all.slots.get(&Purpose::Admin), admin_public);
        admin.and(self.public.set(public, None)).map_err(|error| error.to_string())
    }

    /// The certificates for connections between nodes.
    #[must_use]
    pub fn peer(&self) -> Option<PeerTls> {
        self.state.lock().in_use.peer()
    }

    /// Takes the certificates of another config, for new connections. An error changes nothing.
    pub fn reload(&self, config: &Config, raft: &Raft) -> Result<(), String> {
        let mut state = self.state.lock();
        let new = Certificates::load(config, Some(&state.in_use), machine_ms()).complete()?;
        self.switch(&mut state, new, raft)
    }

    /// Changes the files of the CA while nothing reads them, and applies them to all connections between nodes.
    pub(crate) fn change_ca(
        &self,
        config: &Config,
        raft: &Raft,
        write: impl FnOnce() -> Result<(), String>,
    ) -> Result<(), String> {
        let mut state = self.state.lock();
        write()?;
        let new = state.in_use.with_new_peer(config, machine_ms())?;
        self.switch(&mut state, new, raft)?;
        raft.reconnect();
        Ok(())
    }

    /// Takes those certificates that are new or due, and notes the files that cannot be used.
    fn refresh(&self, config: &Config, raft: &Raft) {
        let mut state = self.state.lock();
        let Loaded { certificates, mut errors } =
            Certificates::load(config, Some(&state.in_use), machine_ms());
        errors.extend(self.switch(&mut state, certificates, raft).err());
        state.unusable = (!errors.is_empty()).then(|| errors.join("; "));
    }

    fn switch(&self, state: &mut TlsState, new: Certificates, raft: &Raft) -> Result<(), String> {
        if new == state.in_use {
            return Ok(());
        }
        if let Some(peer) = new.peer() {
            raft.renew_certificates(&peer).map_err(|error| error.to_string())?;
        }
        self.show(&new)?;
        let before = std::mem::replace(&mut state.in_use, new).statuses(machine_ms());
        for CertificateStatus { purpose, validity, .. } in state.in_use.statuses(machine_ms()) {
            let is_new =
                before.iter().all(|old| (old.purpose, old.validity) != (purpose, validity));
            if is_new && let Some(validity) = validity {
                tracing::info!(
                    certificate = purpose.name(),
                    ends = rfc3339(validity.ends),
                    "a new certificate is used"
                );
            }
        }
        Ok(())
    }

    /// The state of each certificate.
    #[must_use]
    pub fn statuses(&self) -> Vec<CertificateStatus> {
        let state = self.state.lock();
        let mut all = state.in_use.statuses(machine_ms());
        let ordered =
            all.iter_mut().find(|status| status.purpose == Purpose::Public && status.renews);
        if let Some((status, reason)) = ordered.zip(state.order_failure.as_ref()) {
            let error = status.error.as_deref().unwrap_or("the public certificate is not renewed");
            status.error = Some(format!("{error}: {reason}"));
        }
        all
    }

    /// The state of the certificate that the public listener shows, which may be the one for peers.
    #[must_use]
    pub fn public_status(&self) -> Option<CertificateStatus> {
        let purpose = self.state.lock().in_use.serving(Purpose::Public)?;
        self.statuses().into_iter().find(|status| status.purpose == purpose)
    }

    /// Everything that is wrong with the certificates, or will be soon.
    #[must_use]
    pub fn errors(&self) -> Vec<CertificateProblem> {
        let error = |status: CertificateStatus| {
            Some(CertificateProblem {
                purpose: Some(status.purpose),
                fix: status.suggested_fix(),
                is_refused: status.is_refused,
                text: status.error?,
            })
        };
        let mut all: Vec<_> = self.statuses().into_iter().filter_map(error).collect();
        let fix = "Correct the file. The node goes on with its former certificate.";
        all.extend(self.state.lock().unusable.clone().map(|text| CertificateProblem {
            purpose: None,
            text,
            fix,
            is_refused: false,
        }));
        all
    }

    /// Returns true if a certificate cannot be read or ordered.
    #[must_use]
    pub fn is_failing(&self) -> bool {
        let state = self.state.lock();
        state.unusable.is_some() || state.order_failure.is_some()
    }

    /// Follows the files, renews certificates and logs their faults, until `stop`.
    pub async fn run(self, config: Arc<Config>, raft: Raft, stop: CancellationToken) {
        self.state.lock().order_failure = None;
        let order = async {
            if let Some(acme) = config.public_tls.as_ref().and_then(|tls| tls.acme.as_ref()) {
                self.order(&config, acme, &raft).await;
            }
        };
        stop.run_until_cancelled(async { tokio::join!(self.follow(&config, &raft), order) }).await;
    }

    async fn follow(&self, config: &Config, raft: &Raft) {
        let interval = config
            .peer_tls
            .as_ref()
            .map_or(CHECK_INTERVAL, |tls| CHECK_INTERVAL.min(tls.valid_for.duration() / 20));
        let (mut logged, mut logged_at) = (Vec::new(), Instant::now());
        loop {
            self.refresh(config, raft);
            if logged_at.elapsed() > REMIND {
                (logged, logged_at) = (Vec::new(), Instant::now());
            }
            let errors = self.errors();
            for CertificateProblem { text, fix, .. } in
                errors.iter().filter(|error| !logged.contains(*error))
            {
                tracing::warn!(cure = fix, "{text}");
            }
            logged = errors;
            tokio::time::sleep(interval).await;
        }
    }

    async fn order(&self, config: &Config, acme: &AcmeConfig, raft: &Raft) {
        let (dir, mut pause) = (&config.node.data_dir, PAUSE_MIN);
        let is_due = || {
            acme::stored_certificate(dir, acme)
                .is_none_or(|stored| stored.validity.is_due(machine_ms()))
        };
        loop {
            while !is_due() {
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
            let ordered = acme::order(dir, acme, &self.public.challenges).await;
            self.refresh(config, raft);
            // The server allows only a few certificates a week.
            let stale = || OrderFailure {
                reason: "the new certificate is near its end already: check the clock".into(),
                is_rejection: true,
            };
            let failure = ordered.err().or_else(|| is_due().then(stale));
            self.state.lock().order_failure =
                failure.as_ref().map(|failure| failure.reason.clone());
            pause = if let Some(OrderFailure { reason, is_rejection }) = failure {
                let longer =
                    (pause * 4).min(if is_rejection { REFUSED_PAUSE_MAX } else { PAUSE_MAX });
                tracing::warn!(
                    why = reason,
                    retry_s = longer.as_secs(),
                    "no certificate could be ordered"
                );
                longer
            } else {
                PAUSE_MIN
            };
            tokio::time::sleep(pause).await;
        }
    }
}

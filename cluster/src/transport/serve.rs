//! Accepts connections from peers.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::{CONNECTION, UPGRADE};
use hyper::service::service_fn;
use hyper::upgrade::OnUpgrade;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use rustls::pki_types::{CertificateDer, UnixTime};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::dial::{
    CLUSTER, DIAL_TIMEOUT, Dialer, NO_CLUSTER, OTHER_CLUSTER, PROTOCOL_HEADER, UPGRADE_TO,
};
use super::message::{Hello, PROTOCOL, Purpose, Welcome};
use super::room::{ConnectionSet, ConnectionSlot};
use super::session::Services;
use super::tls::{self, PeerChain, Tls};
use super::wire::{self, Io, Wire};

/// The most connections that have not said yet which node they come from.
const STRANGERS_MAX: usize = 256;
/// The most connections of known peers. A cluster needs four for each member.
const SERVED_MAX: usize = 256;
/// The pause after a failed `accept`, for instance if no file handles are left. Without it the loop would spin.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// At most one warning about faulty peers is logged in this time.
const WARN_EVERY: Duration = Duration::from_secs(1);
/// At most one warning about refused certificates is logged in this time. Such a peer retries each second, for days.
const REFUSED_EVERY: Duration = Duration::from_secs(60);

pub(crate) struct Server {
    id: u64,
    tls: Option<Tls>,
    reconnects: watch::Sender<()>,
    services: Services,
    stop: CancellationToken,
    tasks: TaskTracker,
    strangers: ConnectionSet<()>,
    /// The connections of known peers, one for each peer and purpose. A new connection replaces the old one, so that
    /// a peer that lost its side cannot pile up connections.
    served: ConnectionSet<(u64, Purpose)>,
    /// When a faulty peer, and when a refused certificate, was last logged.
    warned: Mutex<Option<Instant>>,
    refused: Mutex<Option<Instant>>,
}

/// A connection that has not said yet which node it comes from. All tasks that serve it share its place.
type Stranger = Arc<ConnectionSlot<()>>;

impl Server {
    pub(crate) fn new(
        dialer: &Dialer,
        services: Services,
        stop: CancellationToken,
        tasks: TaskTracker,
    ) -> Arc<Self> {
        let (strangers, served) =
            (ConnectionSet::new(stop.clone()), ConnectionSet::new(stop.clone()));
        let (warned, refused) = Default::default();
        let (id, tls, reconnects) = (dialer.id, dialer.tls.clone(), dialer.reconnects.clone());
        Arc::new(Self {
            id,
            tls,
            reconnects,
            services,
            stop,
            tasks,
            strangers,
            served,
            warned,
            refused,
        })
    }

    /// Accepts connections until `stop` is cancelled.
    pub(crate) fn spawn(self: &Arc<Self>, listener: TcpListener) {
        let server = Arc::clone(self);
        self.tasks.spawn(async move {
            let stop = server.stop.clone();
            stop.run_until_cancelled(server.accept(&listener)).await;
        });
    }

    async fn accept(self: &Arc<Self>, listener: &TcpListener) {
        loop {
            match listener.accept().await {
                Ok((tcp, address)) => {
                    // If there are too many such connections, the oldest is closed. So a flood of silent connections
                    // cannot keep out a peer, which says who it is within a few round trips.
                    let stranger = Arc::new(self.strangers.enter((), STRANGERS_MAX));
                    let (server, gone) = (Arc::clone(self), stranger.gone());
                    self.tasks.spawn(gone.run_until_cancelled_owned(async move {
                        if let Err(error) = Arc::clone(&server).connection(tcp, stranger).await {
                            server.ended(address, &error);
                        }
                    }));
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    async fn connection(self: Arc<Self>, tcp: TcpStream, stranger: Stranger) -> io::Result<()> {
        tcp.set_nodelay(true)?;
        let (io, certificate): (Box<dyn Io>, _) = match &self.tls {
            None => (Box::new(tcp), None),
            Some(tls) => {
                let accept = tokio::time::timeout(DIAL_TIMEOUT, tls.acceptor().accept(tcp));
                let stream = accept.await.map_err(io::Error::other)??;
                let chain = stream.get_ref().1.peer_certificates().unwrap_or_default().to_vec();
                (Box::new(stream), Some(PeerChain { chain, shown_at: UnixTime::now() }))
            }
        };
        let certificate = Arc::new(certificate);
        let service = service_fn(move |request| {
            let server = Arc::clone(&self);
            let (certificate, stranger) = (Arc::clone(&certificate), Arc::clone(&stranger));
            async move { Ok::<_, Infallible>(server.request(request, certificate, stranger)) }
        });
        hyper::server::conn::http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(DIAL_TIMEOUT)
            .max_headers(16)
            .serve_connection(TokioIo::new(io), service)
            .with_upgrades()
            .await
            .map_err(io::Error::other)
    }

    fn request(
        self: Arc<Self>,
        mut request: Request<Incoming>,
        certificate: Arc<Option<PeerChain>>,
        stranger: Stranger,
    ) -> Response<Full<Bytes>> {
        let wants = request.headers().get(UPGRADE).is_some_and(|to| to == UPGRADE_TO);
        match (request.method(), request.uri().path()) {
            (&Method::GET, "/healthz") => self.health(),
            (&Method::GET, "/peer") if self.is_foreign(&request) => {
                if is_due(&self.refused, REFUSED_EVERY) {
                    tracing::warn!(why = OTHER_CLUSTER, "a peer's connection was refused");
                }
                plain_response(StatusCode::CONFLICT, OTHER_CLUSTER)
            }
            (&Method::GET, "/peer") if wants => {
                let upgrade = hyper::upgrade::on(&mut request);
                let (tasks, stop) = (self.tasks.clone(), self.stop.clone());
                tasks.spawn(stop.run_until_cancelled_owned(async move {
                    let shown = certificate.as_ref().as_ref();
                    let greeted =
                        self.greeted(upgrade, shown.and_then(|shown| shown.chain.first()));
                    let greeted = stranger.gone().run_until_cancelled_owned(greeted).await;
                    // The peer is known now, so it gives up its place among the unknown connections.
                    drop(stranger);
                    match greeted {
                        Some(Ok((wire, hello))) => tokio::select! {
                            biased;
                            () = self.distrusted(shown) => {}
                            () = self.serve(wire, &hello) => {}
                        },
                        Some(Err(error)) => self.log_peer_error("a peer was not let in", &error),
                        None => {}
                    }
                }));
                let mut response = plain_response(StatusCode::SWITCHING_PROTOCOLS, "");
                response.headers_mut().extend([
                    (CONNECTION, hyper::header::HeaderValue::from_static("upgrade")),
                    (UPGRADE, hyper::header::HeaderValue::from_static(UPGRADE_TO)),
                ]);
                response.headers_mut().insert(PROTOCOL_HEADER, PROTOCOL.into());
                response
            }
            (&Method::GET, "/peer") => {
                plain_response(StatusCode::UPGRADE_REQUIRED, "for peers only\n")
            }
            _ => plain_response(StatusCode::NOT_FOUND, "nothing here\n"),
        }
    }

    /// Says that this node runs, and names its cluster.
    fn health(&self) -> Response<Full<Bytes>> {
        let is_vacant = self
            .services
            .core
            .metrics()
            .borrow_watched()
            .membership_config
            .nodes()
            .next()
            .is_none();
        let id = (self.services.cluster_id)().or_else(|| is_vacant.then(|| NO_CLUSTER.to_owned()));
        let mut response = plain_response(StatusCode::OK, "ok\n");
        if let Some(id) = id.and_then(|id| id.parse().ok()) {
            response.headers_mut().insert(CLUSTER, id);
        }
        response
    }

    /// Returns true if the caller names another cluster. A copy may have the certificates and node ids of its original.
    fn is_foreign(&self, request: &Request<Incoming>) -> bool {
        let both = request.headers().get(CLUSTER).zip((self.services.cluster_id)());
        both.is_some_and(|(theirs, own)| *theirs != own)
    }

    /// Reads which node has connected, and answers whether it is served.
    async fn greeted(
        &self,
        upgrade: OnUpgrade,
        certificate: Option<&CertificateDer<'static>>,
    ) -> io::Result<(Wire, Hello)> {
        let io = upgrade.await.map_err(io::Error::other)?;
        let mut wire = wire::greeting(Box::new(TokioIo::new(io)));
        let hello: Hello = wire::receive_within(&mut wire, DIAL_TIMEOUT).await?;
        if let Err(reason) = self.check(&hello, certificate) {
            wire::greet(&mut wire, &Welcome::No(reason.clone())).await?;
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, reason));
        }
        wire::greet(&mut wire, &Welcome::Yes).await?;
        Ok((wire::open(wire), hello))
    }

    /// Returns once this node has dropped the CA of a connected peer.
    async fn distrusted(&self, shown: Option<&PeerChain>) {
        let mut reconnects = self.reconnects.subscribe();
        while self.tls.as_ref().zip(shown).is_none_or(|(tls, shown)| tls.trusts(shown)) {
            // The sender lives as long as `self`.
            let _ = reconnects.changed().await;
        }
    }

    async fn serve(&self, wire: Wire, hello: &Hello) {
        let slot = self.served.replace((hello.from, hello.purpose), SERVED_MAX);
        let serve = self.services.run(wire, hello.purpose, hello.from);
        if let Some(Err(error)) = slot.gone().run_until_cancelled_owned(serve).await {
            self.log_peer_error(&format!("node {} was cut off", hello.from), &error);
        }
    }

    /// Logs a connection that failed before its greeting.
    fn ended(&self, address: SocketAddr, error: &io::Error) {
        if let Some(reason) = tls::rejection(error)
            && is_due(&self.refused, REFUSED_EVERY)
        {
            tracing::warn!(%address, why = reason, "a peer's connection was refused");
        } else {
            tracing::debug!(%address, %error, "connection ended");
        }
    }

    /// Logs one warning if a peer sent something wrong. Connections that merely ended are logged at debug level.
    fn log_peer_error(&self, what: &str, error: &io::Error) {
        if !matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::PermissionDenied) {
            tracing::debug!(%error, "peer connection ended");
            return;
        }
        if is_due(&self.warned, WARN_EVERY) {
            tracing::warn!(%error, "{what}");
        }
    }

    /// Returns an error for the peer if it may not be served.
    fn check(&self, hello: &Hello, certificate: Option<&CertificateDer<'_>>) -> Result<(), String> {
        if hello.protocol != PROTOCOL {
            return Err(format!(
                "node {} runs stockraft {} and node {} runs another release: install the same release on all nodes",
                self.id,
                env!("CARGO_PKG_VERSION"),
                hello.from
            ));
        }
        if hello.to != self.id {
            return Err(format!("this is node {}, not node {}", self.id, hello.to));
        }
        if hello.from == self.id {
            return Err(format!("this is node {} already", self.id));
        }
        if self.tls.is_some() && !certificate.is_some_and(|own| tls::is_of(own, hello.from)) {
            return Err(format!("the certificate is not that of node {}", hello.from));
        }
        Ok(())
    }
}

/// Returns true if a warning may be logged again, and records that it was.
fn is_due(warned: &Mutex<Option<Instant>>, every: Duration) -> bool {
    let mut warned = warned.lock();
    let is_due = warned.is_none_or(|warned| warned.elapsed() > every);
    if is_due {
        *warned = Some(Instant::now());
    }
    is_due
}

fn plain_response(status: StatusCode, body: &'static str) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(Bytes::from_static(body.as_bytes())));
    *response.status_mut() = status;
    response
}

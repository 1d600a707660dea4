//! Connects to a peer, up to the point where frames can be exchanged.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Empty;
use hyper::body::Incoming;
use hyper::header::{CONNECTION, HOST, UPGRADE};
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio::sync::watch;

use super::message::{Hello, PROTOCOL, Purpose, Welcome};
use super::tls::{self, Tls};
use super::wire::{self, Io, Wire};
use super::{ROTATED_NAME, dns_name};
use crate::config::ClusterId;

/// Timeout for connecting and greeting. That takes a few round trips on any link on earth.
pub(crate) const DIAL_TIMEOUT: Duration = Duration::from_secs(5);
/// The protocol that the HTTP connection is upgraded to.
pub(crate) const UPGRADE_TO: &str = "stockraft-peer";
/// The header in which the accepting side names its [`PROTOCOL`].
pub(crate) const PROTOCOL_HEADER: &str = "stockraft-protocol";
/// The header in which each side names its cluster.
pub(crate) const CLUSTER: &str = "stockraft-cluster";
/// Its value in the response of a node that belongs to no cluster.
pub(crate) const NO_CLUSTER: &str = "none";
/// The reason for the status 409.
pub(crate) const OTHER_CLUSTER: &str =
    "it belongs to another cluster, such as a restored copy or its original";

/// The reason why nodes of different releases refuse each other.
#[derive(Debug, thiserror::Error)]
#[error("it runs another release of stockraft: install the same release on all nodes")]
pub(crate) struct OtherRelease;

/// Opens connections to peers.
pub(crate) struct Dialer {
    pub(crate) id: u64,
    pub(crate) tls: Option<Tls>,
    pub(crate) routes: BTreeMap<u64, String>,
    pub(crate) cluster_id: ClusterId,
    /// Signals that open connections must follow new certificates.
    pub(crate) reconnects: watch::Sender<()>,
    /// Set when a peer with the [`ROTATED_NAME`] refuses this node's CA.
    pub(crate) is_shut_out: AtomicBool,
}

impl Dialer {
    /// Opens a connection to node `to` for one purpose, and verifies that it is that node.
    pub(crate) async fn dial(&self, to: u64, address: &str, purpose: Purpose) -> io::Result<Wire> {
        let address = self.routes.get(&to).map_or(address, String::as_str);
        tokio::time::timeout(DIAL_TIMEOUT, self.try_dial(to, address, purpose)).await.map_err(
            |_| io::Error::new(io::ErrorKind::TimedOut, format!("{address} does not answer")),
        )?
    }

    /// Asks node `to` for the id of its cluster, or [`NO_CLUSTER`]. Its other connections stay as they are.
    pub(crate) async fn cluster_at(&self, to: u64, address: &str) -> Option<String> {
        let request =
            async { send(self.secured(to, address).await?.0, Request::get("/healthz")).await };
        let response = tokio::time::timeout(DIAL_TIMEOUT, request).await.ok()?.ok()?;
        Some(response.headers().get(CLUSTER)?.to_str().ok()?.to_owned())
    }

    /// Returns a connection, and true if the peer's certificate has the [`ROTATED_NAME`].
    async fn secured(&self, to: u64, address: &str) -> io::Result<(Box<dyn Io>, bool)> {
        let tcp = self.connect(address).await?;
        tcp.set_nodelay(true)?;
        let Some(ends) = &self.tls else { return Ok((Box::new(tcp), false)) };
        let name = ServerName::try_from(dns_name(to)).map_err(io::Error::other)?;
        let stream = ends.connector().connect(name, tcp).await?;
        let own = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
        let is_rotated = own.is_some_and(|own| tls::has_name(own, ROTATED_NAME));
        Ok((Box::new(stream), is_rotated))
    }

    async fn try_dial(&self, to: u64, address: &str, purpose: Purpose) -> io::Result<Wire> {
        let (io, is_rotated) = self.secured(to, address).await?;
        let upgraded = upgrade(io, (self.cluster_id)()).await;
        if is_rotated && upgraded.as_ref().is_err_and(tls::is_ca_refused) {
            self.is_shut_out.store(true, Relaxed);
        }
        let mut wire = wire::greeting(upgraded?);
        let hello = Hello { protocol: PROTOCOL, from: self.id, to, purpose };
        wire::greet(&mut wire, &hello).await?;
        match wire::receive(&mut wire).await? {
            Welcome::Yes => Ok(wire::open(wire)),
            Welcome::No(reason) => Err(io::Error::new(io::ErrorKind::PermissionDenied, reason)),
        }
    }

    async fn connect(&self, address: &str) -> io::Result<TcpStream> {
        let mut last = io::Error::new(io::ErrorKind::NotFound, format!("{address} has no address"));
        for found in tokio::net::lookup_host(address).await? {
            if self.tls.is_none() && !found.ip().is_loopback() {
                last = refuse(found);
                continue;
            }
            match TcpStream::connect(found).await.and_then(reject_loop) {
                Ok(tcp) => return Ok(tcp),
                Err(error) => last = error,
            }
        }
        Err(last)
    }
}

/// Closes a socket that is connected to itself. That happens if nothing listens on a local port, and the system picks the
/// same port as the source. The peer could then not listen on it again.
fn reject_loop(tcp: TcpStream) -> io::Result<TcpStream> {
    if tcp.local_addr()? != tcp.peer_addr()? {
        return Ok(tcp);
    }
    // An orderly close would block the port for another minute.
    tcp.set_zero_linger()?;
    Err(io::ErrorKind::ConnectionRefused.into())
}

fn refuse(address: SocketAddr) -> io::Error {
    let reason = format!("{address} is not loopback, and there are no certificates");
    io::Error::new(io::ErrorKind::PermissionDenied, reason)
}

async fn send(
    io: Box<dyn Io>,
    request: hyper::http::request::Builder,
) -> io::Result<Response<Incoming>> {
    let (mut client, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(io)).await.map_err(io::Error::other)?;
    // This task ends by itself, with the upgrade or when the client is dropped.
    tokio::spawn(connection.with_upgrades());
    let request =
        request.header(HOST, "peer").body(Empty::<Bytes>::new()).map_err(io::Error::other)?;
    client.send_request(request).await.map_err(io::Error::other)
}

async fn upgrade(io: Box<dyn Io>, cluster_id: Option<String>) -> io::Result<Box<dyn Io>> {
    let mut request =
        Request::get("/peer").header(CONNECTION, "upgrade").header(UPGRADE, UPGRADE_TO);
    if let Some(id) = cluster_id {
        request = request.header(CLUSTER, id);
    }
    let response = send(io, request).await?;
    if response.status() == StatusCode::CONFLICT {
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, OTHER_CLUSTER));
    } else if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        return Err(io::Error::other(format!("no upgrade: {}", response.status())));
    } else if response.headers().get(PROTOCOL_HEADER) != Some(&PROTOCOL.into()) {
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, OtherRelease));
    }
    let upgraded = hyper::upgrade::on(response).await.map_err(io::Error::other)?;
    Ok(Box::new(TokioIo::new(upgraded)))
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use tokio::net::{TcpListener, TcpSocket};

    use super::*;

    #[tokio::test]
    async fn a_connection_to_itself_frees_its_port() {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let address = socket.local_addr().unwrap();
        let error = reject_loop(socket.connect(address).await.unwrap()).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::ConnectionRefused);
        TcpListener::bind(address).await.unwrap();
    }
}

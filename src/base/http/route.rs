//! Opens connections, directly or through the proxy that `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY` name.

use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::{LazyLock, Once};
use std::task::{Context, Poll};

use futures::future::BoxFuture;
use hyper::header::PROXY_AUTHORIZATION;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper::{Request, Uri};
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tower_service::Service;

use super::{handshake, root, trust};

static PROXIES: LazyLock<Matcher> = LazyLock::new(Matcher::from_env);

type Failure = Box<dyn std::error::Error + Send + Sync>;

fn address_of(host: &str) -> Option<IpAddr> {
    host.trim_start_matches('[').trim_end_matches(']').parse().ok()
}

/// Returns true if the host of a URL is this machine.
#[must_use]
pub fn is_loopback(host: &str) -> bool {
    host == "localhost" || address_of(host).is_some_and(|address| address.is_loopback())
}

/// The proxy for a URL. No proxy can reach this machine's loopback or its link, where a cloud gives out credentials.
fn proxy_for(uri: &Uri) -> Option<Intercept> {
    let host = uri.host()?;
    let is_on_link =
        matches!(address_of(host), Some(IpAddr::V4(address)) if address.is_link_local());
    let proxy = PROXIES.intercept(uri).filter(|_| !is_loopback(host) && !is_on_link)?;
    if !is_plain(proxy.uri()) {
        static WARNED: Once = Once::new();
        WARNED.call_once(|| tracing::warn!(proxy = %proxy.uri(), "this proxy is not used: its URL does not begin with http://"));
        return None;
    }
    Some(proxy)
}

fn is_plain(uri: &Uri) -> bool {
    uri.scheme_str() == Some("http")
}

/// Adds the proxy's password to a request that the proxy reads. A tunnel gets it when it is opened.
pub(super) fn authorise<B>(request: &mut Request<B>) {
    let proxy = Some(request.uri()).filter(|uri| is_plain(uri)).and_then(proxy_for);
    if let Some(password) = proxy.as_ref().and_then(Intercept::basic_auth) {
        request.headers_mut().insert(PROXY_AUTHORIZATION, password.clone());
    }
}

/// Opens a connection, with TLS if its URL says so.
#[derive(Clone, Debug)]
pub(super) struct Connector;

impl Service<Uri> for Connector {
    type Response = MaybeHttpsStream<Link>;
    type Error = Failure;
    type Future = BoxFuture<'static, Result<Self::Response, Failure>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Failure>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        Box::pin(async move {
            if is_plain(&uri) {
                return Ok(MaybeHttpsStream::Http(link(uri).await?));
            }
            let mut tls = HttpsConnector::from((Linker, trust::client_config()?));
            tls.call(uri).await.map_err(|error| handshake::explained(&*error))
        })
    }
}

/// [`link`] as a service.
#[derive(Clone)]
struct Linker;

impl Service<Uri> for Linker {
    type Response = Link;
    type Error = Failure;
    type Future = BoxFuture<'static, Result<Link, Failure>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Failure>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        Box::pin(link(uri))
    }
}

/// Opens the TCP connection for a URL.
async fn link(uri: Uri) -> Result<Link, Failure> {
    let mut direct = HttpConnector::new();
    direct.enforce_http(false);
    let Some(proxy) = proxy_for(&uri) else {
        return Ok(Link { stream: direct.call(uri).await?, is_read_by_proxy: false });
    };
    let is_read_by_proxy = is_plain(&uri);
    let stream = if is_read_by_proxy {
        direct.call(proxy.uri().clone()).await.map_err(|error| root(&error))
    } else {
        let mut tunnel = Tunnel::new(proxy.uri().clone(), direct);
        if let Some(password) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(password.clone());
        }
        let refused = "it refuses the connection; check its password and its rules";
        tunnel
            .call(uri)
            .await
            .map_err(|error| root(&error).replace("tunnel error: unsuccessful", refused))
    };
    let stream = stream.map_err(|why| format!("the proxy {}: {why}", proxy.uri()))?;
    Ok(Link { stream, is_read_by_proxy })
}

/// A TCP connection that tells hyper whether its requests need the whole URL.
pub(super) struct Link {
    stream: TokioIo<TcpStream>,
    is_read_by_proxy: bool,
}

impl Connection for Link {
    fn connected(&self) -> Connected {
        self.stream.connected().proxy(self.is_read_by_proxy)
    }
}

impl Read for Link {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, into)
    }
}

impl Write for Link {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

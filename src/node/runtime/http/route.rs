//! Opens connections, directly or through the proxy that `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY` name.

use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::{LazyLock, Once};
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::future::BoxFuture;
use http_body_util::Full;
use hyper::header::PROXY_AUTHORIZATION;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper::{Request, Uri};
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::client::legacy::{Client, ResponseFuture};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::TcpStream;
use tower_service::Service;

use super::{Https, handshake, root, trust};
use crate::reach::{self, Reach};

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
    let proxy = PROXIES.intercept(uri)?;
    if is_loopback(host) || is_on_link {
        return None;
    }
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

impl Https {
    /// Sends a request on a connection of its own, to an address within `reach`. No redirect is followed.
    pub fn request_within(reach: Reach, mut request: Request<Full<Bytes>>) -> ResponseFuture {
        super::headers::complete(&mut request);
        authorise(&mut request);
        let client = Client::builder(TokioExecutor::new());
        match reach {
            Reach::Anywhere => client.build(Connector::<false>).request(request),
            Reach::Public => client.build(Connector::<true>).request(request),
        }
    }
}

/// Opens a connection, with TLS if its URL says so.
#[derive(Clone, Debug)]
pub(super) struct Connector<const IS_PUBLIC_ONLY: bool = false>;

impl<const IS_PUBLIC_ONLY: bool> Service<Uri> for Connector<IS_PUBLIC_ONLY> {
    type Response = MaybeHttpsStream<Link>;
    type Error = Failure;
    type Future = BoxFuture<'static, Result<Self::Response, Failure>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Failure>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let reach = if IS_PUBLIC_ONLY { Reach::Public } else { Reach::Anywhere };
        Box::pin(async move {
            if is_plain(&uri) {
                return Ok(MaybeHttpsStream::Http(link(uri, reach).await?));
            }
            let mut tls = HttpsConnector::from((Linker(reach), trust::client_config()?));
            tls.call(uri).await.map_err(|error| handshake::explained(&*error))
        })
    }
}

/// [`link`] as a service.
#[derive(Clone)]
struct Linker(Reach);

impl Service<Uri> for Linker {
    type Response = Link;
    type Error = Failure;
    type Future = BoxFuture<'static, Result<Link, Failure>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Failure>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        Box::pin(link(uri, self.0))
    }
}

/// Opens the TCP connection for a URL.
async fn link(uri: Uri, reach: Reach) -> Result<Link, Failure> {
    let mut direct = HttpConnector::new();
    direct.enforce_http(false);
    let Some(proxy) = proxy_for(&uri) else {
        let stream = match reach {
            Reach::Anywhere => direct.call(uri).await?,
            Reach::Public => TokioIo::new(reach::connect(&uri).await?),
        };
        return Ok(Link { stream, is_read_by_proxy: false });
    };
    // A name that only the proxy can resolve is left to its rules.
    if reach == Reach::Public
        && let Err(error) = reach::resolve(&uri).await
        && error.kind() == io::ErrorKind::PermissionDenied
    {
        return Err(error.into());
    }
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
    let stream = stream.map_err(|reason| format!("the proxy {}: {reason}", proxy.uri()))?;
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

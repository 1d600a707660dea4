//! Stores messages in etcd, for comparison: three nodes, of which two have synced before it answers. The requests go through
//! its JSON gateway, which costs it more than gRPC would.

use std::path::Path;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

use crate::Fallible;
use crate::peer::{PeerProcess, patiently};
use crate::workers::{BODY_BYTES, Producer};

/// Starts three servers, and opens `count` connections to them. Returns `None` if etcd is not installed.
pub(crate) async fn start(
    dir: &Path,
    count: usize,
) -> Fallible<Option<(Vec<PeerProcess>, Vec<Connection>)>> {
    let (ports, url) =
        ([(); 3].map(|()| testkit::ports()), |port| format!("http://127.0.0.1:{port}"));
    let members = ports.map(|[client, peer, _]| format!("{client}={}", url(peer))).join(",");
    let servers = ports.map(|[client, peer, _]| {
        let (mut command, name) = (Command::new("etcd"), client.to_string());
        command.args(["--name", &name, "--initial-cluster", &members]);
        command.args([
            "--listen-client-urls",
            &url(client),
            "--advertise-client-urls",
            &url(client),
        ]);
        command.args([
            "--listen-peer-urls",
            &url(peer),
            "--initial-advertise-peer-urls",
            &url(peer),
        ]);
        command.arg("--data-dir").arg(dir.join(&name));
        PeerProcess::start(command)
    });
    let Some(servers) = servers.into_iter().collect() else { return Ok(None) };
    let mut connections = Vec::new();
    for (number, [port, ..]) in ports.iter().cycle().take(count).enumerate() {
        connections.push(patiently(async || Connection::open(*port, number).await).await?);
    }
    Ok(Some((servers, connections)))
}

pub(crate) struct Connection {
    sender: SendRequest<Full<Bytes>>,
    number: usize,
    /// The messages that it has stored.
    stored: usize,
    value: String,
}

impl Connection {
    async fn open(port: u16, number: usize) -> Fallible<Self> {
        let stream = TcpStream::connect(("127.0.0.1", port)).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        let value = STANDARD.encode("x".repeat(BODY_BYTES));
        let mut opened = Self { sender, number, stored: 0, value };
        opened.publish(1).await?;
        Ok(opened)
    }
}

impl Producer for Connection {
    async fn publish(&mut self, count: usize) -> Fallible<()> {
        let puts = (self.stored..self.stored + count).map(|n| {
            let key = STANDARD.encode(format!("{}/{n}", self.number));
            format!(r#"{{"request_put":{{"key":"{key}","value":"{}"}}}}"#, self.value)
        });
        let body = format!(r#"{{"success":[{}]}}"#, puts.collect::<Vec<_>>().join(","));
        self.stored += count;
        let request =
            Request::post("/v3/kv/txn").header("host", "127.0.0.1").body(Full::from(body))?;
        self.sender.ready().await?;
        let (head, body) = self.sender.send_request(request).await?.into_parts();
        let body = body.collect().await?.to_bytes();
        if head.status.is_success() { Ok(()) } else { Err(String::from_utf8_lossy(&body).into()) }
    }
}

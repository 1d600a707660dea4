//! Stores messages in NATS `JetStream`, for comparison: three nodes and three copies in files. It answers before it syncs.

use std::path::Path;
use std::process::Command;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::Fallible;
use crate::peer::{PeerProcess, patiently};
use crate::workers::{BODY_BYTES, Producer};

const STREAM: &str = r#"{"name":"bench","subjects":["bench"],"storage":"file","num_replicas":3}"#;

/// Starts three servers, and opens `count` connections to their stream. Returns `None` if NATS is not installed.
pub(crate) async fn start(
    dir: &Path,
    count: usize,
) -> Fallible<Option<(Vec<PeerProcess>, Vec<Connection>)>> {
    let ports = [(); 3].map(|()| testkit::ports());
    let routes = ports.map(|[_, route, _]| format!("nats://127.0.0.1:{route}"));
    let servers = ports.iter().zip(&routes).map(|([port, ..], route)| {
        let (mut command, name) = (Command::new("nats-server"), port.to_string());
        command.args(["--jetstream", "--addr", "127.0.0.1", "--port", &name, "--name", &name]);
        command.args([
            "--cluster_name",
            "bench",
            "--cluster",
            route,
            "--routes",
            &routes.join(","),
        ]);
        command.arg("--store_dir").arg(dir.join(&name));
        PeerProcess::start(command)
    });
    let Some(servers) = servers.collect() else { return Ok(None) };
    patiently(async || {
        let mut first = Connection::open(ports[0][0], count).await?;
        first.ask("$JS.API.STREAM.CREATE.bench", STREAM, 1).await?;
        first.publish(1).await
    })
    .await?;
    let mut connections = Vec::new();
    for (n, [port, ..]) in ports.iter().cycle().take(count).enumerate() {
        connections.push(Connection::open(*port, n).await?);
    }
    Ok(Some((servers, connections)))
}

/// A connection with the part of the protocol that this benchmark needs.
pub(crate) struct Connection {
    stream: BufReader<TcpStream>,
    /// The subject of its replies.
    inbox: String,
}

impl Producer for Connection {
    async fn publish(&mut self, count: usize) -> Fallible<()> {
        self.ask("bench", &"x".repeat(BODY_BYTES), count).await
    }
}

impl Connection {
    async fn open(port: u16, number: usize) -> Fallible<Self> {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).await?;
        stream.set_nodelay(true)?;
        let inbox = format!("replies.{number}");
        let greeting = format!("CONNECT {{\"verbose\":false}}\r\nSUB {inbox} 1\r\n");
        stream.write_all(greeting.as_bytes()).await?;
        Ok(Self { stream: BufReader::new(stream), inbox })
    }

    /// Sends a request `count` times, and waits for all replies.
    async fn ask(&mut self, subject: &str, body: &str, mut count: usize) -> Fallible<()> {
        let request = format!("PUB {subject} {} {}\r\n{body}\r\n", self.inbox, body.len());
        self.stream.write_all(request.repeat(count).as_bytes()).await?;
        while count > 0 {
            let mut line = String::new();
            self.stream.read_line(&mut line).await?;
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                ["INFO", ..] => {}
                ["PING"] => self.stream.write_all(b"PONG\r\n").await?,
                ["MSG", .., bytes] => {
                    let mut reply = vec![0; bytes.parse::<usize>()? + 2];
                    self.stream.read_exact(&mut reply).await?;
                    let reply = String::from_utf8(reply)?;
                    if reply.contains("\"error\"") {
                        return Err(reply.into());
                    }
                    count -= 1;
                }
                _ => return Err(format!("nats-server says {line:?}").into()),
            }
        }
        Ok(())
    }
}

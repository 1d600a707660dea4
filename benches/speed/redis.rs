//! Does the same work with Redis Streams, for comparison: every append is synced before it is answered.

use std::path::Path;
use std::process::Command;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::Fallible;
use crate::peer::{PeerProcess, patiently};
use crate::workers::{BODY_BYTES, Producer, Worker};

const STREAM: &str = "bench";
const GROUP: &str = "default";

/// A Redis server with its data on this machine's disk.
pub(crate) struct Server {
    _process: PeerProcess,
    port: u16,
}

impl Server {
    /// Starts a server. Returns `None` if Redis is not installed.
    pub(crate) async fn start(dir: &Path) -> Fallible<Option<Self>> {
        let port = testkit::ports()[0];
        // Rewrites of the append-only file are off, because they would slow Redis down.
        let mut command = Command::new("redis-server");
        command.args(["--port", &port.to_string(), "--bind", "127.0.0.1", "--save", ""]);
        command.args(["--appendonly", "yes", "--appendfsync", "always"]);
        command.args(["--auto-aof-rewrite-percentage", "0", "--dir"]).arg(dir);
        let Some(process) = PeerProcess::start(command) else { return Ok(None) };
        patiently(async || Ok(TcpStream::connect(("127.0.0.1", port)).await?)).await?;
        Ok(Some(Self { _process: process, port }))
    }

    /// Opens `count` connections to an empty stream.
    pub(crate) async fn connections(&self, count: usize) -> Fallible<Vec<Connection>> {
        let mut connections = Vec::new();
        for _ in 0..count {
            let stream = TcpStream::connect(("127.0.0.1", self.port)).await?;
            stream.set_nodelay(true)?;
            connections.push(Connection { stream: BufReader::new(stream) });
        }
        if let Some(first) = connections.first_mut() {
            first.ask(&["DEL", STREAM]).await?;
            first.ask(&["XGROUP", "CREATE", STREAM, GROUP, "0", "MKSTREAM"]).await?;
        }
        Ok(connections)
    }
}

/// A connection with the part of the RESP protocol that this benchmark needs.
pub(crate) struct Connection {
    stream: BufReader<TcpStream>,
}

impl Producer for Connection {
    async fn publish(&mut self, count: usize) -> Fallible<()> {
        let body = "x".repeat(BODY_BYTES);
        let one = written(&["XADD", STREAM, "*", "body", &body]);
        self.stream.write_all(&one.repeat(count)).await?;
        for _ in 0..count {
            self.reply().await?;
        }
        Ok(())
    }
}

impl Worker for Connection {
    async fn work(&mut self, most: usize) -> Fallible<usize> {
        let most = most.to_string();
        let group = ["XREADGROUP", "GROUP", GROUP, "w", "COUNT", &most, "STREAMS", STREAM, ">"];
        let read = self.ask(&group).await?;
        // The reply has the stream's name, and then an id, a field and a value for each message.
        let ids = read.iter().skip(1).step_by(3).map(String::as_str);
        let ack: Vec<&str> = ["XACK", STREAM, GROUP].into_iter().chain(ids).collect();
        if ack.len() == 3 {
            return Ok(0);
        }
        Ok(self.ask(&ack).await?[0].parse()?)
    }
}

impl Connection {
    async fn ask(&mut self, words: &[&str]) -> Fallible<Vec<String>> {
        self.stream.write_all(&written(words)).await?;
        self.reply().await
    }

    /// All strings of a reply in order, without the arrays around them.
    async fn reply(&mut self) -> Fallible<Vec<String>> {
        let mut said = Vec::new();
        let mut expected = 1_usize;
        while expected > 0 {
            expected -= 1;
            let mut line = String::new();
            self.stream.read_line(&mut line).await?;
            let (kind, rest) = line.trim_end().split_at_checked(1).ok_or("the server hung up")?;
            match (kind, rest) {
                ("$" | "*", "-1") => {}
                ("*", count) => expected += count.parse::<usize>()?,
                ("$", bytes) => {
                    let mut text = vec![0; bytes.parse::<usize>()? + 2];
                    self.stream.read_exact(&mut text).await?;
                    text.truncate(text.len() - 2);
                    said.push(String::from_utf8(text)?);
                }
                ("+" | ":", text) => said.push(text.into()),
                _ => return Err(line.into()),
            }
        }
        Ok(said)
    }
}

fn written(words: &[&str]) -> Vec<u8> {
    let word = |word: &&str| format!("${}\r\n{word}\r\n", word.len());
    let words: String =
        std::iter::once(format!("*{}\r\n", words.len())).chain(words.iter().map(word)).collect();
    words.into_bytes()
}

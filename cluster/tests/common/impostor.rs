//! A fake member of the cluster that gives wrong answers to everything.

use std::io;

use cluster::codec;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use super::PATIENCE;
use super::stranger::framed;

/// Computes the answer to a frame.
pub(crate) type Answer = fn(purpose: u8, frame: &[u8]) -> Vec<u8>;

/// Accepts connections from peers until it is dropped.
pub(crate) struct Impostor {
    answered: watch::Receiver<[u64; 2]>,
    serves: AbortOnDropHandle<()>,
}

impl Impostor {
    /// Listens on `address` and replies to each frame with `response`.
    pub(crate) async fn start(address: &str, response: Answer) -> Self {
        let listener = TcpListener::bind(address).await.unwrap();
        let (responses, answered) = watch::channel([0; 2]);
        let serves = tokio::spawn(async move {
            let mut served = tokio::task::JoinSet::new();
            loop {
                let (tcp, _) = listener.accept().await.unwrap();
                let responses = responses.clone();
                served.spawn(async move {
                    let _ = connection(tcp, response, &responses).await;
                });
            }
        });
        Self { answered, serves: AbortOnDropHandle::new(serves) }
    }

    /// Waits until it has answered `times` frames on control connections and as many on the others.
    pub(crate) async fn has_answered(&mut self, times: u64) {
        let enough = self.answered.wait_for(|answered| answered.iter().all(|all| *all >= times));
        let done = tokio::time::timeout(PATIENCE, enough).await.is_ok();
        assert!(done, "it was not asked: {:?}", *self.answered.borrow());
    }

    /// Closes all connections and frees the address.
    pub(crate) async fn stop(self) {
        self.serves.abort();
        let _ = self.serves.await;
    }
}

async fn connection(
    mut tcp: TcpStream,
    response: Answer,
    responses: &watch::Sender<[u64; 2]>,
) -> io::Result<()> {
    upgrade(&mut tcp).await?;
    let hello = frame(&mut tcp).await?;
    let purpose = *hello.last().unwrap();
    tcp.write_all(&framed(&codec::encode(&0_u32))).await?;
    loop {
        let asked = frame(&mut tcp).await?;
        tcp.write_all(&response(purpose, &asked)).await?;
        responses.send_modify(|all| all[usize::from(purpose.min(1))] += 1);
    }
}

/// Accepts the HTTP upgrade.
pub(crate) async fn upgrade(tcp: &mut TcpStream) -> io::Result<()> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(tcp.read_u8().await?);
    }
    let upgrade = "HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\n\
                   upgrade: stockraft-peer\r\n";
    let head = format!("{upgrade}stockraft-protocol: {}\r\n\r\n", cluster::codec::FORMAT);
    tcp.write_all(head.as_bytes()).await
}

pub(crate) async fn frame(tcp: &mut TcpStream) -> io::Result<Vec<u8>> {
    let length = tcp.read_u32().await?;
    let mut bytes = vec![0; usize::try_from(length).unwrap()];
    tcp.read_exact(&mut bytes).await?;
    Ok(bytes)
}

/// Returns the id of a call and the number of its variant.
pub(crate) fn call(frame: &[u8]) -> (u64, u8) {
    match frame[1] {
        251 => (u64::from(u16::from_le_bytes([frame[2], frame[3]])), frame[4]),
        id => (u64::from(id), frame[2]),
    }
}

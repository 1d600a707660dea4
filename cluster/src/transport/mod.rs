//! Connections between nodes.
//!
//! Each purpose has a lasting connection of its own to a peer: control (votes and heartbeats), entries, forwarded
//! calls, and snapshots. So a heartbeat never waits behind a megabyte of entries, and a snapshot that takes an hour
//! delays nothing else.
//!
//! Each connection is dialled again after a growing pause. Entries and snapshots also wait until the control connection
//! works, so a peer that is gone costs one or two attempts a second. A peer that connects is dialled back at once.
//!
//! ```text
//! TCP · mutual TLS 1.3 · HTTP/1.1 "GET /peer", Upgrade: stockraft-peer · frames: length u32 BE, codec bytes
//! ```
//!
//! In the first frame each side says who it is and what it wants ([`message::Hello`]). With TLS, the node's id must
//! match its certificate, in both directions. A frame's length is checked before memory is allocated for it. The HTTP
//! layer costs one round trip for each connection, and gives a port that proxies and health checks understand.

pub(crate) mod append;
mod backoff;
pub(crate) mod dial;
pub(crate) mod message;
pub(crate) mod mux;
pub(crate) mod network;
pub(crate) mod outsiders;
pub(crate) mod peers;
mod room;
pub(crate) mod serve;
pub(crate) mod session;
pub(crate) mod snapshot;
pub(crate) mod tls;
pub(crate) mod wire;

/// A further name in the certificates of a CA that all members have taken in place of another. A node whose CA such a peer
/// refuses was left out, and so knows that it is no member.
pub const ROTATED_NAME: &str = "rotated.stockraft";

/// The name that a peer's certificate must carry.
#[must_use]
pub fn dns_name(id: u64) -> String {
    format!("node-{id}.stockraft")
}

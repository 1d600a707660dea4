//! Webhooks and queued notifications, from the socket to the log.

mod answers;
mod failover;
mod gap;
mod handshakes;
mod incarnations;
mod large;
mod odd_bodies;
pub(crate) mod privacy;
mod refusals;
mod sqs;

//! The options and faults of a queue.

use std::{
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

/// An AWS access key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Credentials {
    /// `AKIA…`, or `ASIA…` with a session token.
    pub access_key_id: String,
    /// The key that signs.
    pub secret_access_key: String,
    /// The token of temporary credentials.
    pub session_token: Option<String>,
}

/// The options of one queue.
///
/// [`QueueOptions::new`] has a standard queue without faults. Use it with struct update syntax.
#[derive(Clone, Debug)]
pub struct QueueOptions {
    pub name: String,
    /// The owner's account number, twelve digits.
    pub account: String,
    /// The region in the signatures of calls.
    pub region: String,
    /// Its address. Port 0 takes a free one.
    pub listen: SocketAddr,
    /// The credentials of its clients.
    pub credentials: Credentials,
    /// The visibility timeout, if the receiver names none.
    pub visibility: Duration,
    /// The time after which a message is dropped.
    pub retention: Duration,
    /// Most messages in flight. Further receives are refused as over the limit.
    pub in_flight_max: usize,
    /// Divides all times of the protocol (visibility, waits, delays, retention): with 1000, a second becomes a
    /// millisecond. The age of a signature is not scaled.
    pub time_scale: f64,
    /// The seed of every random choice. It does not fix the time at which a choice is made.
    pub seed: u64,
    pub faults: QueueFaults,
}

impl QueueOptions {
    /// A queue with the default settings of AWS.
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            account: "123456789012".to_owned(),
            region: "us-east-1".to_owned(),
            listen: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
            credentials: Credentials {
                access_key_id: "AKIASIMULATED0000000".to_owned(),
                secret_access_key: "simulated/secret+access/key".to_owned(),
                session_token: None,
            },
            visibility: Duration::from_secs(30),
            retention: Duration::from_secs(4 * 24 * 60 * 60),
            in_flight_max: 120_000,
            time_scale: 1.0,
            seed: 1,
            faults: QueueFaults::default(),
        }
    }

    pub(crate) fn check(&self) -> Result<(), crate::ShopError> {
        let wrong = |field, reason: &str| {
            Err(crate::ShopError::Options { field, reason: reason.to_owned() })
        };
        let is_name = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
        if self.name.is_empty() || self.name.len() > 80 || !self.name.chars().all(is_name) {
            return wrong("name", "must be 1 to 80 letters, digits, hyphens and underscores");
        }
        if !(self.time_scale.is_finite() && self.time_scale > 0.0) {
            return wrong("time_scale", "must be above zero");
        }
        Ok(())
    }

    #[must_use]
    pub fn arn(&self) -> String {
        format!("arn:aws:sqs:{}:{}:{}", self.region, self.account, self.name)
    }

    /// Scales a time of the protocol.
    pub(crate) fn scaled(&self, time: Duration) -> Duration {
        Duration::try_from_secs_f64(time.as_secs_f64() / self.time_scale).unwrap_or(time)
    }
}

/// Random faults, as probabilities between 0 and 1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct QueueFaults {
    /// A message survives its first delete and is received once more. This happens on AWS if a server with a copy
    /// missed the delete.
    pub twice: f64,
    /// How many later messages may be received before an earlier one. With 0, the order is kept.
    pub shuffle: u64,
    /// An entry of a batch fails with an internal error.
    pub entry_failed: f64,
    /// A call is refused with `RequestThrottled`.
    pub throttled: f64,
    /// A call is answered with 502, and not carried out.
    pub server_error: f64,
    /// A call is carried out. Then the connection is closed without an answer.
    pub answer_lost: f64,
}

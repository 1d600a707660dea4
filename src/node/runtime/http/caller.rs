//! The client of an incoming connection.

use std::net::SocketAddr;
use std::sync::Arc;

use hyper::http::Extensions;
use tokio_util::sync::CancellationToken;

/// The client of a connection. Each of its requests has this as an extension.
#[derive(Clone)]
pub struct Caller {
    /// Tells the listener that the client has authenticated. The argument is `leave_signal`.
    pub on_proof: Arc<dyn Fn(&CancellationToken) + Send + Sync>,
    pub address: SocketAddr,
    /// Cancelled when a waiting request must be answered now: the node stops, or other clients need the place.
    pub leave_signal: CancellationToken,
}

impl Caller {
    /// Marks the client of a request as authenticated. From then on it is asked to leave, and not disconnected.
    pub fn prove(of_request: &Extensions) {
        if let Some(caller) = of_request.get::<Self>() {
            (caller.on_proof)(&caller.leave_signal);
        }
    }
}

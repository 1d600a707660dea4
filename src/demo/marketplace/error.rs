//! Errors of the simulated shops.

use std::{io, net::SocketAddr};

/// Why a call on this crate failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ShopError {
    /// The address could not be listened on.
    #[error("cannot listen on {address}")]
    Listen {
        address: SocketAddr,
        #[source]
        source: io::Error,
    },
    /// A webhook target is not an absolute `http://` URL.
    #[error("webhook target {0:?} is not an absolute http:// URL")]
    Target(String),
    /// A field of [`ShopOptions`](crate::ShopOptions) has a value that makes no sense.
    #[error("option {field}: {reason}")]
    Options {
        field: &'static str,
        /// What is wrong with it.
        reason: String,
    },
    /// A text cannot be the value of an HTTP header.
    #[error("{0:?} cannot be sent as the value of a header")]
    Header(String),
    /// The shop does not sell this SKU.
    #[error("the store does not sell {0:?}")]
    UnknownSku(String),
    /// The shop shows fewer units than the customer wants.
    #[error("{asked} of {sku} asked, and the store shows {shown}")]
    OutOfStock {
        sku: String,
        /// The wanted units.
        asked: u32,
        /// The units that the shop shows.
        shown: i64,
    },
    /// The shop has no such order.
    #[error("no order {0}")]
    UnknownOrder(u64),
    /// The order is already cancelled.
    #[error("order {0} is cancelled already")]
    Cancelled(u64),
    /// The order is not paid yet.
    #[error("order {0} is not paid yet")]
    Unpaid(u64),
    /// Units of the order have been shipped, so it cannot be cancelled.
    #[error("order {0} is shipped already")]
    Shipped(u64),
    /// The order has fewer units than asked for that can be refunded, taken out or shipped.
    #[error("order {order_id} does not hold {asked} of {sku} any more")]
    NothingLeft {
        order_id: u64,
        sku: String,
        /// The units asked for.
        asked: u32,
    },
}

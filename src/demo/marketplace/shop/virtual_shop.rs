//! A shop without sockets, tasks or a clock, for a caller that has a network and a time of its own.

use bytes::Bytes;
use hyper::Request;

use super::{
    ShopOptions,
    book::{OrderBook, ShopChange},
    call::ShopCall,
    dialect::{self, Dialect, Try, WebhookDraft},
};
use crate::{ShopError, clock::Millis};

/// The book and the dialect of a [`SimulatedShop`](super::SimulatedShop). The caller brings customers, carries webhooks
/// and calls, and decides which of them fail.
pub struct VirtualShop {
    /// Its items and orders.
    pub book: OrderBook,
    dialect: Box<dyn Dialect>,
}

impl VirtualShop {
    /// Creates a shop. Fails if an option is invalid.
    pub fn new(options: &ShopOptions) -> Result<Self, ShopError> {
        options.check()?;
        Ok(Self { book: OrderBook::new(options), dialect: dialect::of(options)? })
    }

    /// The webhooks about a change of its book.
    pub fn webhooks(&mut self, change: ShopChange, now: Millis) -> Vec<WebhookDraft> {
        self.dialect.follow(&mut self.book, change, now)
    }

    /// The body of a webhook at its first try.
    pub fn body(&mut self, webhook: &WebhookDraft, now: Millis) -> Bytes {
        let site = (std::net::Ipv4Addr::LOCALHOST, 80).into();
        let first = Try { number: 1, site, now, subscription: None };
        self.dialect.compose(&self.book, webhook, &first).body
    }

    /// Carries out a call of its API, and returns the body of the answer.
    pub fn answer(&mut self, request: Request<Bytes>, now: Millis) -> Bytes {
        let (head, body) = request.into_parts();
        let call = ShopCall::new(head.method, &head.uri, head.headers, body);
        self.dialect.answer(&mut self.book, &call, now).into_body().into_inner().unwrap_or_default()
    }
}

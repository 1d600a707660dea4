//! Spans of time, each of which is one request for changed orders.
//!
//! eBay counts orders from the front and does not document their order. An order that changes between two pages may
//! move the others, so that the next page skips one. A single page is complete. So a span with too many changes is
//! halved until it fits on one page. Orders are counted only if the span cannot be halved any more.

use parsing::time;
use serde::Deserialize;

use crate::api::ApiError;
use runtime::clock::rfc3339;

/// The shortest span in milliseconds. eBay's times are no more precise.
const SHORTEST: u64 = 1;

/// The orders that changed from one time to another, both included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Span {
    from: u64,
    /// Its length; 0 for a span without an end.
    length: u64,
    /// Spans before this time have an end. Later changes are requested at once.
    bounded: u64,
    /// How many of its orders were already read.
    pub(super) offset: usize,
}

/// The parts of an answer that say what to request next.
#[derive(Deserialize)]
struct Answer {
    #[serde(default)]
    orders: Vec<Changed>,
    next: Option<String>,
}

#[derive(Deserialize)]
struct Changed {
    #[serde(rename = "lastModifiedDate")]
    at: Option<String>,
}

impl Span {
    /// All changes since a time.
    pub(super) const fn since(from: u64) -> Self {
        Self { from, length: 0, bounded: 0, offset: 0 }
    }

    /// Parses a span that [`Self::name`] wrote.
    pub(super) fn named(name: &str) -> Option<Self> {
        let mut parts = name.split('/').map(|part| part.parse::<u64>().ok());
        let mut part = || parts.next().flatten();
        let (from, length, bounded, offset) = (part()?, part()?, part()?, part()?);
        Some(Self { from, length, bounded, offset: usize::try_from(offset).ok()? })
    }

    pub(super) fn name(&self) -> String {
        let Self { from, length, bounded, offset } = self;
        format!("{from}/{length}/{bounded}/{offset}")
    }

    /// The span as a filter of the API.
    pub(super) fn filter(&self) -> String {
        let until = if self.length > 0 { rfc3339(self.end()) } else { String::new() };
        format!("lastmodifieddate:[{}..{until}]", rfc3339(self.from))
    }

    const fn end(&self) -> u64 {
        self.from.saturating_add(self.length)
    }

    /// The span to request after this answer; `None` once everything was read.
    pub(super) fn after(self, response: &[u8]) -> Result<Option<Self>, ApiError> {
        let response: Answer = parsing::json::read(response).map_err(ApiError::Unreadable)?;
        if response.next.is_none_or(|next| next.is_empty()) {
            return Ok((self.length > 0).then(|| self.following()));
        }
        if self.length > 0 {
            return Ok(Some(self.shorter(response.orders.len())));
        }
        let changed =
            response.orders.iter().filter_map(|order| time::rfc3339(order.at.as_ref()?).ok());
        let newest = changed.max().unwrap_or(0);
        let length = newest.saturating_sub(self.from).max(SHORTEST);
        Ok(Some(Self { length, bounded: newest, ..self }.shorter(response.orders.len())))
    }

    /// The next span. It is twice as long, because this one may have held few changes.
    fn following(self) -> Self {
        let next = Self { from: self.end(), length: self.length.saturating_mul(2), ..self };
        let length = if next.end() < self.bounded { next.length } else { 0 };
        Self { length, offset: 0, ..next }
    }

    /// The first half of the span, or the rest of one that cannot be halved.
    fn shorter(self, read: usize) -> Self {
        if self.length <= SHORTEST {
            return Self { offset: self.offset.saturating_add(read), ..self };
        }
        Self { length: (self.length / 2).max(SHORTEST), ..self }
    }
}

//! Requests to erase buyers' data.
//!
//! A *subject* identifies the data to erase. A *body* is the payload of a queue message or a dead
//! letter. Each node stores and erases bodies outside the replicated state. The requests are kept
//! because a replay of the log stores the bodies again.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::collections::Visitor;
use crate::collections::dedup::Expiring;
use crate::{Id, Millis};

/// The subject that stands for all buyers of a channel.
pub const EVERYBODY: &str = "*";

/// A log index, and the number of a body in that entry.
pub type BodyPosition = (u64, u32);

/// A stored request to erase the data of one subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Erasure {
    /// Bodies before this position are erased. The request's own message is not, because its consumer must read it.
    pub before: BodyPosition,
    /// The cluster time at which the request is forgotten.
    pub expires: Millis,
}

/// The recent requests.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Erasures {
    /// By channel and subject.
    pub by_subject: Expiring<(Id, Id), Erasure>,
    /// The number of requests so far.
    pub requests: u64,
}

impl Erasures {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_subject.entries().is_empty()
    }

    /// Returns true if a request concerns a body with these subjects.
    pub fn cover(
        &self,
        channel: &str,
        position: BodyPosition,
        mut subjects: impl Iterator<Item = String>,
    ) -> bool {
        let covers = |subject: &str| {
            self.by_subject
                .get(&(channel.into(), subject.into()))
                .is_some_and(|erasure| position < erasure.before)
        };
        covers(EVERYBODY) || subjects.any(|subject| covers(&subject))
    }

    /// Forgets the requests that have expired by `now`.
    pub fn expire(&mut self, now: Millis) {
        self.by_subject.expire(now, |erasure| erasure.expires);
    }

    /// Passes the requests to a visitor, for the digest of the state.
    pub fn visit(&self, visitor: &mut impl Visitor) {
        if self.requests > 0 {
            visitor.part("erasure_requests", &self.requests);
            for (n, writes, entries) in self.by_subject.entries().buckets() {
                visitor.bucket("erasures", n, writes, &entries);
            }
        }
    }
}

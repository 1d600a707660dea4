//! Changes that a channel does not show yet, and how urgent they are.

use serde::{Deserialize, Serialize};
use types::movement::Class;

use crate::Millis;

/// A change that a channel does not show yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingChange {
    /// When the change was received.
    pub since: Millis,
    /// When the channel must show it.
    pub deadline: Millis,
    /// The class of its most urgent cause.
    pub class: Class,
}

impl PendingChange {
    /// A change that was received at `since`.
    #[must_use]
    pub const fn new(class: Class, since: Millis) -> Self {
        Self { since, deadline: since + class.window_ms(), class }
    }

    /// Merges two changes that one push covers.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self {
            since: self.since.min(other.since),
            deadline: self.deadline.min(other.deadline),
            class: self.class.min(other.class),
        }
    }
}

//! Changes that a channel does not show yet, and how urgent they are.

use serde::{Deserialize, Serialize};

use crate::ledger::MovementKind;
use crate::{Millis, limits};

/// How urgent a change is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Class {
    /// Units were sold or reserved: other channels must not sell them too.
    Sale,
    /// Units were given back, or shares changed.
    Return,
    /// Stock was received, counted or moved.
    Adjustment,
}

impl Class {
    /// All classes with their names, most urgent first.
    pub const ALL: [(Self, &'static str); 3] =
        [(Self::Sale, "sale"), (Self::Return, "return"), (Self::Adjustment, "adjustment")];

    /// How long the channels may show the old quantity.
    #[must_use]
    pub const fn window_ms(self) -> Millis {
        match self {
            Self::Sale => limits::WINDOW_SALE_MS,
            Self::Return => limits::WINDOW_RETURN_MS,
            Self::Adjustment => limits::WINDOW_ADJUSTMENT_MS,
        }
    }
}

impl MovementKind {
    /// How urgently the channels must show it.
    #[must_use]
    pub const fn class(self) -> Class {
        match self {
            Self::Sale | Self::Hold | Self::Grant => Class::Sale,
            Self::Cancellation | Self::Return | Self::Release | Self::Surrender => Class::Return,
            // A receipt may be of thousands of SKUs at once. If it is late, that costs sales, never an oversell.
            Self::Receipt
            | Self::Fulfilment
            | Self::Incoming
            | Self::Transfer
            | Self::Adjustment => Class::Adjustment,
        }
    }
}

/// A change that a channel does not show yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stale {
    /// When the change was received.
    pub since: Millis,
    /// When the channel must show it.
    pub deadline: Millis,
    /// The class of its most urgent cause.
    pub class: Class,
}

impl Stale {
    /// A change that was received at `since`.
    pub(crate) const fn new(class: Class, since: Millis) -> Self {
        Self { since, deadline: since + class.window_ms(), class }
    }

    /// Merges two changes that one push covers.
    pub(crate) fn and(self, other: Self) -> Self {
        Self {
            since: self.since.min(other.since),
            deadline: self.deadline.min(other.deadline),
            class: self.class.min(other.class),
        }
    }
}

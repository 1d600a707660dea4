//! The stage of an order, for channels that give the time of a change in whole seconds.

/// The stage of an order. It decides whether the order holds its units.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// The order holds no units yet, and may never be paid.
    Before,
    /// The order holds its units.
    Holds,
    /// The order no longer holds its units.
    After,
}

impl Stage {
    /// The version of an image from this second. If an order was placed and cancelled within one second, the
    /// cancelled image counts, whichever arrives last. An order that is revived in the second of its end holds
    /// nothing until it changes again.
    #[must_use]
    pub const fn within_second(self, second_ms: u64) -> u64 {
        let offset = match self {
            Self::Before => 0,
            Self::Holds => 1,
            Self::After => 2,
        };
        second_ms.saturating_add(offset)
    }
}

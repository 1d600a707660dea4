//! Bugs that tests plant in the product, to see whether they would be caught. A release has none, because a build
//! without debug assertions never checks for one. They need no cargo feature, so the tested source is the released one,
//! and is linted once.

use std::sync::OnceLock;

/// A bug that can be planted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Bug {
    /// The inbox answers before its data are durable.
    SkipFlush,
    /// The inbox continues after a failed sync.
    SyncErrorIgnored,
    /// The inbox uses the same incarnation at each start.
    SameIncarnation,
    /// A segment that was refused because of a gap counts as committed.
    GapIsApplied,
    /// An answer that must wait for the commit is sent before it.
    AnsweredBeforeAgreed,
    /// A push without an answer counts as refused.
    UnknownIsRefused,
    /// A row that a channel found stale is sent again with its old quantity, although units were sold in between.
    SoldIsPutBack,
    /// An intent that may have been committed is forgotten.
    IntentForgotten,
    /// An ack is answered before it is committed.
    AckIsEarly,
    /// Units that a node granted count as left of its quota while its replica lacks the event.
    SpentIsLeft,
    /// A failed proposal is retried an hour later.
    RetryIsLate,
    /// No bug: the node acts as one of the next release, with a command and a kind of fact that others lack.
    NextRelease,
}

static PLANTED: OnceLock<Bug> = OnceLock::new();

const NAMES: [(&str, Bug); 12] = [
    ("skip-flush", Bug::SkipFlush),
    ("sync-error-ignored", Bug::SyncErrorIgnored),
    ("same-incarnation", Bug::SameIncarnation),
    ("gap-is-applied", Bug::GapIsApplied),
    ("answered-before-agreed", Bug::AnsweredBeforeAgreed),
    ("unknown-is-refused", Bug::UnknownIsRefused),
    ("sold-is-put-back", Bug::SoldIsPutBack),
    ("intent-forgotten", Bug::IntentForgotten),
    ("ack-is-early", Bug::AckIsEarly),
    ("spent-is-left", Bug::SpentIsLeft),
    ("retry-is-late", Bug::RetryIsLate),
    ("next-release", Bug::NextRelease),
];

/// Plants a bug in this process. Returns true if there is one of this name.
#[must_use]
pub fn plant(name: &str) -> bool {
    let found = NAMES.iter().find(|(known, _)| *known == name);
    found.is_some_and(|(_, bug)| PLANTED.set(*bug).is_ok())
}

/// Returns true if this bug is planted. Always false in a release, where the check costs nothing.
pub(crate) fn has(bug: Bug) -> bool {
    cfg!(debug_assertions) && PLANTED.get() == Some(&bug)
}

//! The kinds of fault, how often they happen, and how often they did.

use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FaultKind {
    WebhookLost,
    WebhookLate,
    WebhookRepeated,
    WebhookNeverSent,
    WebhookForged,
    AnswerLost,
    ProposalLost,
    ProposalLate,
    ProposalDiscarded,
    ProposalUnanswered,
    FollowerLags,
    LeaderLost,
    NodeCutOff,
    NodeKilled,
    PowerLost,
    DiskError,
    DiskFull,
    DiskLost,
    ClockStepped,
    ClockFarOff,
    CallLost,
    CallUnanswered,
    CallLate,
    CallRepeated,
    CallLimited,
    CallRefused,
    ChannelDown,
    ChannelEdited,
    FeedSlow,
    FeedCancelled,
    FeedBroken,
    FeedRefused,
    FeedRowRefused,
    FeedRowUnknown,
    FeedLies,
}

/// The name, and the probability in thousandths. Planned faults have a relative weight instead.
const ALL: [(FaultKind, &str, u64); 35] = [
    (FaultKind::WebhookLost, "webhook-lost", 60),
    (FaultKind::WebhookLate, "webhook-late", 100),
    (FaultKind::WebhookRepeated, "webhook-repeated", 90),
    (FaultKind::WebhookNeverSent, "webhook-never-sent", 60),
    (FaultKind::WebhookForged, "webhook-forged", 60),
    (FaultKind::AnswerLost, "answer-lost", 50),
    (FaultKind::ProposalLost, "proposal-lost", 15),
    (FaultKind::ProposalLate, "proposal-late", 30),
    (FaultKind::ProposalDiscarded, "proposal-discarded", 15),
    (FaultKind::ProposalUnanswered, "proposal-unanswered", 25),
    (FaultKind::FollowerLags, "follower-lags", 12),
    (FaultKind::LeaderLost, "leader-lost", 12),
    (FaultKind::NodeCutOff, "node-cut-off", 12),
    (FaultKind::NodeKilled, "node-killed", 12),
    (FaultKind::PowerLost, "power-lost", 8),
    (FaultKind::DiskError, "disk-error", 12),
    (FaultKind::DiskFull, "disk-full", 10),
    (FaultKind::DiskLost, "disk-lost", 6),
    (FaultKind::ClockStepped, "clock-stepped", 10),
    (FaultKind::ClockFarOff, "clock-far-off", 8),
    (FaultKind::CallLost, "call-lost", 35),
    (FaultKind::CallUnanswered, "call-unanswered", 40),
    (FaultKind::CallLate, "call-late", 40),
    (FaultKind::CallRepeated, "call-repeated", 50),
    (FaultKind::CallLimited, "call-limited", 30),
    (FaultKind::CallRefused, "call-refused", 30),
    (FaultKind::ChannelDown, "channel-down", 8),
    (FaultKind::ChannelEdited, "channel-edited", 8),
    (FaultKind::FeedSlow, "feed-slow", 200),
    (FaultKind::FeedCancelled, "feed-cancelled", 120),
    (FaultKind::FeedBroken, "feed-broken", 150),
    (FaultKind::FeedRefused, "feed-refused", 120),
    (FaultKind::FeedRowRefused, "feed-row-refused", 150),
    (FaultKind::FeedRowUnknown, "feed-row-unknown", 200),
    (FaultKind::FeedLies, "feed-lies", 120),
];

/// Faults that are planned one after another, and not drawn by chance.
pub(super) const PLANNED: [FaultKind; 12] = [
    FaultKind::FollowerLags,
    FaultKind::LeaderLost,
    FaultKind::NodeCutOff,
    FaultKind::NodeKilled,
    FaultKind::PowerLost,
    FaultKind::DiskError,
    FaultKind::DiskFull,
    FaultKind::DiskLost,
    FaultKind::ClockStepped,
    FaultKind::ClockFarOff,
    FaultKind::ChannelDown,
    FaultKind::ChannelEdited,
];

impl FaultKind {
    pub(super) fn name(self) -> &'static str {
        ALL.iter().find(|(fault, ..)| *fault == self).map_or("", |(_, name, _)| name)
    }

    /// Returns true if workers of a topic may notice this fault.
    pub(super) fn strikes_topics(self) -> bool {
        let (of_nodes, of_channels) = (Self::AnswerLost.., Self::CallLost..);
        of_nodes.contains(&self) && !of_channels.contains(&self)
    }

    /// The probability in thousandths.
    pub(super) fn per_mille(self) -> u64 {
        ALL.iter().find(|(fault, ..)| *fault == self).map_or(0, |(.., chances)| *chances)
    }
}

/// The kinds of fault that a run may have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Kinds(BTreeSet<FaultKind>);

impl Kinds {
    /// The kinds whose names begin with one of these. An empty list means all, and `none` means none.
    pub(super) fn named(names: &[String]) -> Self {
        let all = names.is_empty();
        let asked = |known: &str| names.iter().any(|name| known.starts_with(name.as_str()));
        let kinds = ALL.iter().filter(|(_, known, _)| all || asked(known));
        Self(kinds.map(|(fault, ..)| *fault).collect())
    }

    pub(super) fn has(&self, fault: FaultKind) -> bool {
        self.0.contains(&fault)
    }

    pub(super) fn without(&self, fault: FaultKind) -> Self {
        Self(self.0.iter().copied().filter(|kind| *kind != fault).collect())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = FaultKind> {
        self.0.iter().copied()
    }

    /// Their names for the command line; empty for all.
    pub(super) fn names(&self) -> Vec<String> {
        match self.0.len() {
            0 => vec!["none".into()],
            all if all == ALL.len() => Vec::new(),
            _ => self.0.iter().map(|fault| fault.name().to_string()).collect(),
        }
    }
}

/// Checks a name on the command line: that of a kind, the common beginning of several (`webhook`, `call`), or `none`.
pub(super) fn known(name: &str) -> Result<String, String> {
    if name == "none" || ALL.iter().any(|(_, known, _)| known.starts_with(name)) {
        return Ok(name.into());
    }
    let known: Vec<&str> = ALL.iter().map(|(_, name, _)| *name).collect();
    Err(format!("known are {}", known.join(", ")))
}

/// Counts of what a run had, by name.
#[derive(Clone, Debug, Default)]
pub(super) struct RunCounts {
    pub(super) faults: BTreeMap<FaultKind, u64>,
    /// Commands, replies and transitions that were reached.
    pub(super) reached: BTreeMap<String, u64>,
}

impl RunCounts {
    pub(super) fn reach(&mut self, what: &str) {
        if let Some(count) = self.reached.get_mut(what) {
            *count += 1;
        } else {
            self.reached.insert(what.to_string(), 1);
        }
    }
}

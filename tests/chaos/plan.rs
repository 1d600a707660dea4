//! The plan of faults, which a seed determines before the test begins.

use std::time::Duration;

use testkit::random;

/// The nodes that a fault hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Whom {
    Leader,
    Follower,
    All,
}

/// The links between members that are cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cut {
    /// One node is cut off from all others and is a minority.
    Around(Whom),
    /// One node receives but cannot send.
    From(Whom),
    /// One node sends but cannot receive.
    To(Whom),
    /// Two nodes are cut off from each other, but both reach the third.
    Bridge,
    /// All nodes are cut off from each other, so there is no majority.
    All,
}

/// How the node that pushes to the stores is made unavailable for longer than its lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Loss {
    Paused,
    CutOff,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Kill(Whom),
    Freeze(Whom),
    /// The owner of the channels is unavailable, and other nodes push meanwhile.
    Owner(Loss),
    Cut(Cut),
    /// Links lose, duplicate and delay far more packets than usual.
    BadLinks,
    /// A disk fills up. At first there is too little space for webhooks, then none at all.
    FullDisk,
    PowerLoss(Whom),
    /// All clocks jump by a minute, a day or a year, and a node starts meanwhile.
    ClockJump,
    /// A clock is set ahead or back by an hour, and an operator confirms it.
    Clock {
        ahead: bool,
    },
    /// The file of a node's history is damaged while the node is down.
    Damage,
    RollingRestart,
    /// A node joins, catches up and gets a vote, and another is removed.
    Membership,
    /// A node is down for so long that the log it needs is purged.
    Snapshot,
}

/// Faults that even a short plan must contain, because no other test applies them to a whole cluster of processes.
const FIRST: [Fault; 5] = [
    Fault::PowerLoss(Whom::All),
    Fault::Membership,
    Fault::Snapshot,
    Fault::Damage,
    Fault::ClockJump,
];

/// All other kinds of fault, once for each variant.
const DECK: [Fault; 17] = [
    Fault::Kill(Whom::Leader),
    Fault::Kill(Whom::Follower),
    Fault::Kill(Whom::All),
    Fault::Freeze(Whom::Leader),
    Fault::Freeze(Whom::Follower),
    Fault::Cut(Cut::Around(Whom::Leader)),
    Fault::Cut(Cut::Around(Whom::Follower)),
    Fault::Cut(Cut::From(Whom::Leader)),
    Fault::Cut(Cut::To(Whom::Leader)),
    Fault::Cut(Cut::Bridge),
    Fault::Cut(Cut::All),
    Fault::BadLinks,
    Fault::FullDisk,
    Fault::PowerLoss(Whom::Leader),
    Fault::Clock { ahead: true },
    Fault::Clock { ahead: false },
    Fault::RollingRestart,
];

/// A fault, its duration, and a random number for all further choices.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Step {
    pub(crate) fault: Fault,
    pub(crate) lasts: Duration,
    pub(crate) choice: u64,
}

/// An endless plan: the whole list is shuffled, and then shuffled again. Each round begins with the loss of the
/// owner, which takes longest, in the other way than in the round before. The faults of [`FIRST`] follow.
pub(crate) struct Plan {
    random: u64,
    loss: Loss,
    first: std::slice::Iter<'static, Fault>,
    left: Vec<Fault>,
}

impl Plan {
    pub(crate) fn new(seed: u64) -> Self {
        let loss = if seed.is_multiple_of(2) { Loss::Paused } else { Loss::CutOff };
        Self { random: seed, loss, first: [].iter(), left: Vec::new() }
    }

    /// Returns true until the round has had each fault of [`FIRST`].
    pub(crate) fn lacks_first(&self) -> bool {
        !self.first.as_slice().is_empty()
    }

    fn fault(&mut self) -> Fault {
        if let Some(first) = self.first.next() {
            return *first;
        }
        if self.left.is_empty() {
            (self.first, self.left) = (FIRST.iter(), DECK.into());
            let next = if self.loss == Loss::Paused { Loss::CutOff } else { Loss::Paused };
            return Fault::Owner(std::mem::replace(&mut self.loss, next));
        }
        let count = u64::try_from(self.left.len()).unwrap();
        let which = usize::try_from(random(&mut self.random, count)).unwrap();
        self.left.swap_remove(which)
    }
}

impl Iterator for Plan {
    type Item = Step;

    fn next(&mut self) -> Option<Step> {
        let fault = self.fault();
        let lasts = Duration::from_millis(1_000 + random(&mut self.random, 2_000));
        Some(Step { fault, lasts, choice: random(&mut self.random, 1 << 30) })
    }
}

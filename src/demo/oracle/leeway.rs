//! Events that a hub cannot know yet. Each excuses only its own units, in its own direction, and for a limited time.

use crate::{Excuse, Millis, Units};

/// The units by which a correct hub may differ from a target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Leeway {
    /// Units below the target, 0 or more.
    pub(crate) fewer: Units,
    /// Units above the target, 0 or more.
    pub(crate) more: Units,
}

impl Leeway {
    /// The leeway of a change of the available stock by `units` that the hub does not know.
    pub(crate) fn of_change(units: Units) -> Self {
        Self { fewer: units.max(0), more: (-units).max(0) }
    }

    pub(crate) const fn plus(self, other: Self) -> Self {
        Self { fewer: self.fewer + other.fewer, more: self.more + other.more }
    }

    /// The units that it excuses of a difference, which is the shown quantity less the target.
    pub(crate) fn excused(self, difference: Units) -> Units {
        difference.clamp(-self.fewer, self.more).abs()
    }
}

/// The offers that an event may make wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reach {
    /// All offers of the item.
    All,
    /// Only the offer of the event's channel.
    Own,
}

/// An event that a hub cannot know yet.
#[derive(Clone, Debug)]
pub(crate) struct Untold {
    pub(crate) channel: String,
    pub(crate) excuse: Excuse,
    pub(crate) leeway: Leeway,
    pub(crate) reach: Reach,
    /// When it happened.
    pub(crate) since: Millis,
    /// When offers must be right again.
    pub(crate) until: Millis,
    /// True for a sale that its channel's quantity shows, because no push has overwritten it.
    pub(crate) is_readable: bool,
    /// True for a decrease by mistake.
    pub(crate) is_mistake: bool,
    /// Set for an edit that the hub has not read yet.
    pub(crate) unread: Option<UnreadEdit>,
}

/// An edit that the next reading can show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UnreadEdit {
    /// The offer was raised. Offers must be right within this time of the reading.
    Raise(Millis),
    /// The offer was lowered. Offers must be right within this time of the reading.
    Fall(Millis),
    /// The offer was lowered by mistake. If that is hidden from the hub, both numbers are right until a person answers.
    Mistake,
}

/// The events of one item that the hub cannot know yet.
#[derive(Debug, Default)]
pub(crate) struct UntoldEvents(Vec<Untold>);

impl UntoldEvents {
    pub(crate) fn add(&mut self, event: Untold) {
        self.0.retain(|untold| event.since < untold.until);
        self.0.push(event);
    }

    /// The events that still excuse something.
    pub(crate) fn at(&self, at: Millis) -> impl Iterator<Item = &Untold> {
        self.0.iter().filter(move |event| at < event.until)
    }

    /// The events at a channel that still excuse something.
    pub(crate) fn of_channel<'a>(
        &'a mut self,
        at: Millis,
        channel: &'a str,
    ) -> impl Iterator<Item = &'a mut Untold> {
        self.0.iter_mut().filter(move |event| at < event.until && event.channel == channel)
    }

    /// The events that may make a channel's offer wrong. `None` stands for all offers together.
    pub(crate) fn reaching<'a>(
        &'a self,
        at: Millis,
        channel: Option<&'a str>,
    ) -> impl Iterator<Item = &'a Untold> {
        self.at(at).filter(move |event| {
            event.reach == Reach::All || channel.is_none_or(|name| name == event.channel)
        })
    }

    /// The leeway of a channel's offer. `None` stands for all offers together.
    pub(crate) fn leeway(&self, at: Millis, channel: Option<&str>) -> Leeway {
        self.reaching(at, channel).fold(Leeway::default(), |sum, event| sum.plus(event.leeway))
    }

    /// The reason why a shown quantity may differ from its target by `difference`; `None` if the events together have
    /// too few units. With a difference of 0, any event is a reason.
    pub(crate) fn excuse(
        &self,
        at: Millis,
        channel: Option<&str>,
        difference: Units,
    ) -> Option<Excuse> {
        let fits = |event: &&Untold| difference == 0 || event.leeway.excused(difference) > 0;
        let excuse = self.reaching(at, channel).filter(fits).map(|event| event.excuse).min();
        excuse.filter(|_| self.leeway(at, channel).excused(difference) == difference.abs())
    }
}

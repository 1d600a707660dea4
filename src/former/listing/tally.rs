//! What a channel ought to show of a SKU by all that was told of it. This looks for what nothing explains; how much may
//! still be sold is [`exposure`](super::Listing::exposure), which errs the other way: where nobody can know, there is
//! no difference here.

use serde::{Deserialize, Serialize};

use crate::{Millis, limits};

/// What one listing ought to show, and what it showed otherwise.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TallyV1 {
    /// What it shows if nothing happened but what was told since it was read or set then; `None` until a reading says
    /// where to begin.
    ought: Option<(i64, Millis)>,
    /// Until when a push without a known outcome may still change what it shows.
    clear_at: Millis,
    odd: Option<OddV1>,
    /// Whether the channel was told a quantity since it was odd.
    told: bool,
}

/// Units that a channel showed too many (below zero: too few) and that nothing explains so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OddV1 {
    /// The units.
    pub units: i64,
    /// When a reading found the last of them.
    pub since: Millis,
}

impl OddV1 {
    /// How many of units that were sold (below zero) or put back on sale at a time explain it.
    pub(crate) fn explained_by(self, units: i64, happened: Option<Millis>) -> i64 {
        let is_before = happened.is_none_or(|time| time <= self.since + limits::CLOCKS_APART_MS);
        if is_before && (units < 0) == (self.units < 0) {
            units.signum() * units.abs().min(self.units.abs())
        } else {
            0
        }
    }
}

/// What is wrong with a channel that was told its quantity since it was wrong by `before` units. What is wrong again is
/// all that is wrong, unless it is the other way round: then what was missing came to light.
pub(crate) const fn wrong_again(before: i64, units: i64) -> i64 {
    if (before < 0) == (units < 0) { units } else { before + units }
}

impl TallyV1 {
    /// It was read. Gives back what it showed otherwise a while ago if it does so still, and nothing explained it.
    pub(super) fn read(&mut self, quantity: i64, now: Millis) -> Option<OddV1> {
        let known = (now >= self.clear_at).then_some((quantity, now));
        let (ought, _) = core::mem::replace(&mut self.ought, known)?;
        if quantity == ought {
            let is_old = |odd: &mut OddV1| odd.since + limits::UNCERTAIN_KEEP_MS <= now;
            return self.odd.take_if(is_old);
        }
        let (units, before) = (quantity - ought, self.odd.map_or(0, |odd| odd.units));
        let told = core::mem::take(&mut self.told);
        let units = if told { wrong_again(before, units) } else { before + units };
        self.odd = (units != 0).then_some(OddV1 { units, since: now });
        None
    }

    /// It shows just what the ledger has for it, though nobody told it: somebody did by hand, and all is well.
    pub(crate) fn agree(&mut self, quantity: i64) {
        self.ought = self.ought.map(|(_, since)| (quantity, since));
    }

    /// The channel compared and took a push that changes what it shows by `units`.
    pub(super) fn changed(&mut self, units: i64) {
        self.told = true;
        self.add(units);
    }

    fn add(&mut self, units: i64) {
        self.ought = self.ought.map(|(ought, since)| (ought + units, since));
    }

    /// The channel took a quantity whatever it showed.
    pub(super) fn set(&mut self, quantity: i64, now: Millis) {
        self.told = true;
        self.ought = (now >= self.clear_at).then_some((quantity, now));
    }

    /// What it showed was said of something else.
    pub(crate) const fn forget(&mut self) {
        (self.ought, self.odd) = (None, None);
    }

    /// Nobody knows any more what came before the last reading or push, and what after: the next reading begins anew.
    pub(crate) const fn begin_anew(&mut self) {
        self.ought = None;
    }

    /// Nobody will learn what became of a push, which may land until then.
    pub(super) fn lose(&mut self, lands_until: Millis) {
        self.begin_anew();
        self.clear_at = self.clear_at.max(lands_until);
    }

    /// Units were sold there (below zero) or put back on sale at a time. Gives back those that explain no difference.
    pub(crate) fn heard(&mut self, units: i64, happened: Option<Millis>) -> i64 {
        let rest = self.explain(units, happened);
        let Some((ought, since)) = self.ought else { return rest };
        match happened {
            Some(time) if time > since + limits::CLOCKS_APART_MS => self.add(units),
            // What was read or set then has it already.
            Some(time) if time + limits::CLOCKS_APART_MS < since => {}
            _ => self.ought = Some((ought, since)).filter(|_| rest == 0),
        }
        rest
    }

    /// Stock moved, and nobody knows whether the channel shows that already.
    pub(crate) fn doubt(&mut self, units: i64) -> i64 {
        self.begin_anew();
        self.explain(units, None)
    }

    fn explain(&mut self, units: i64, happened: Option<Millis>) -> i64 {
        let Some(odd) = &mut self.odd else { return units };
        let explained = odd.explained_by(units, happened);
        odd.units -= explained;
        self.odd = self.odd.filter(|odd| odd.units != 0);
        units - explained
    }
}

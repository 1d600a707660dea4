//! The results of a run, by kind of channel.

use std::collections::BTreeMap;
use std::fmt;

use crate::policy::WHOLE_PPM;
use crate::{JudgedItem, Millis, Units};

/// The number of late changes that are kept as examples.
const LATE_MAX: usize = 10;

/// Why more units were sold than there were.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum OversellCause {
    /// Two channels sold the last unit within seconds. No hub can be faster than its webhooks.
    SameSeconds,
    /// A push put units on sale again whose sale had not reached the hub yet, and this was not corrected within
    /// seconds.
    SaleOverwritten,
    /// A push was above the stock, and no recent sale explains it.
    RaisedAboveStock,
    /// A person raised the offer at the marketplace.
    Edited,
    /// The channel's API did not answer.
    ChannelDown,
    /// The webhook of an order was lost.
    WebhookLost,
    /// A push got no answer.
    Unanswered,
    /// The offer was not lowered in time, for an unknown reason.
    Late,
}

impl fmt::Display for OversellCause {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(match self {
            Self::SameSeconds => "the last unit sold twice within seconds",
            Self::SaleOverwritten => "a sale on its way was overwritten",
            Self::RaisedAboveStock => "raised above stock",
            Self::Edited => "edited by hand",
            Self::ChannelDown => "channel down",
            Self::WebhookLost => "webhook lost",
            Self::Unanswered => "setting not answered",
            Self::Late => "lowered late",
        })
    }
}

/// Why an offer may be wrong for a while: there was no webhook.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Excuse {
    /// A webhook of the SKU was lost.
    WebhookLost,
    /// A person changed an offer of the SKU at the marketplace.
    Edited,
    /// A person edited an offer, and the marketplace may still list an order or a receipt that explains it.
    PerhapsSold,
}

/// The results of one kind of channel, or of all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Figures {
    /// Units that offers showed of their target, times milliseconds.
    pub on_sale: u128,
    /// Units that they should have shown, times milliseconds.
    pub wanted: u128,
    /// Units that they showed above their target, times milliseconds.
    pub excess: u128,
    /// The number of changes of targets.
    pub changes: u64,
    /// The number of changes that were shown too late.
    pub late: u64,
    /// The number of changes that were late when the hub could not do better: the channel was down, a push got no
    /// answer, or a webhook was lost.
    pub late_excused: u64,
    /// Units sold.
    pub sold: Units,
    /// Units sold beyond stock.
    pub oversold: BTreeMap<OversellCause, Units>,
    /// Units that customers wanted and could not buy although there was stock.
    pub turned_away: Units,
}

impl Figures {
    /// The part of the target quantities that was on sale, in millionths.
    #[must_use]
    pub fn fill_ppm(&self) -> u64 {
        part_ppm(self.on_sale, self.wanted).unwrap_or(WHOLE_PPM)
    }

    /// The units sold beyond stock, for any cause.
    #[must_use]
    pub fn oversold_units(&self) -> Units {
        self.oversold.values().sum()
    }

    /// The part of sold units that was sold beyond stock, in millionths.
    #[must_use]
    pub fn oversold_ppm(&self) -> u64 {
        of_units(self.oversold_units(), self.sold)
    }

    /// The part of wanted units that was turned away, in millionths.
    #[must_use]
    pub fn turned_away_ppm(&self) -> u64 {
        of_units(self.turned_away, self.sold + self.turned_away)
    }

    /// Adds the figures of another run or another kind.
    pub fn add(&mut self, other: &Self) {
        self.on_sale += other.on_sale;
        self.wanted += other.wanted;
        self.excess += other.excess;
        self.changes += other.changes;
        self.late += other.late;
        self.late_excused += other.late_excused;
        self.sold += other.sold;
        self.turned_away += other.turned_away;
        for (cause, units) in &other.oversold {
            *self.oversold.entry(*cause).or_default() += units;
        }
    }
}

fn of_units(part: Units, whole: Units) -> u64 {
    let unsigned = |units: Units| u128::try_from(units).unwrap_or(0);
    part_ppm(unsigned(part), unsigned(whole)).unwrap_or(0)
}

fn part_ppm(part: u128, whole: u128) -> Option<u64> {
    u64::try_from((part * u128::from(WHOLE_PPM)).checked_div(whole)?).ok()
}

/// Formats millionths as a percentage with two decimal places, rounded down.
#[must_use]
pub fn percent(ppm: u64) -> String {
    format!("{}.{:02}", ppm / 10_000, ppm % 10_000 / 100)
}

/// An offer that shows a wrong quantity while nothing happens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrongOffer {
    /// The channel.
    pub channel: String,
    /// Its kind.
    pub kind: String,
    /// The SKU and its location.
    pub item: JudgedItem,
    /// The quantity that the marketplace shows.
    pub shown: Units,
    /// The quantity that it should show. In `split`, its share by weight.
    pub target: Units,
    /// The reason why the hub may not know yet.
    pub excuse: Option<Excuse>,
}

impl fmt::Display for WrongOffer {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { channel, item, shown, target, .. } = self;
        write!(to, "{channel} shows {shown} of {item}, and should show {target}")
    }
}

/// A change that was shown too late, without an excuse.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LateChange {
    /// The end of the time window.
    pub due: Millis,
    /// The channel. `None` in `split`, where the offers of a SKU are judged together.
    pub channel: Option<String>,
    /// The SKU and its location.
    pub item: JudgedItem,
    /// The quantity that was shown at that time.
    pub shown: Units,
    /// The quantity that should have been shown.
    pub target: Units,
}

impl fmt::Display for LateChange {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { due, channel, item, shown, target } = self;
        let who = channel.as_deref().unwrap_or("all shops together");
        let (seconds, millis) = (due / 1_000, due % 1_000);
        write!(to, "{who} showed {shown} of {item} at {seconds}.{millis:03}, and not {target}")
    }
}

/// The offers that were wrong some time after the last event.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WrongAtRest {
    /// The time since the last event.
    pub after_ms: Millis,
    /// The number of offers that were checked.
    pub offers: usize,
    /// The wrong ones.
    pub wrong: Vec<WrongOffer>,
}

impl WrongAtRest {
    /// The wrong offers about which the hub could know.
    pub fn unexcused(&self) -> impl Iterator<Item = &WrongOffer> {
        self.wrong.iter().filter(|wrong| wrong.excuse.is_none())
    }
}

/// The result of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// The figures by kind of channel.
    pub kinds: BTreeMap<String, Figures>,
    /// The figures of all channels. In `split`, fill and late changes are those of whole SKUs, with the offers of
    /// each added up.
    pub whole: Figures,
    /// The wrong offers at rest, in order of time.
    pub rests: Vec<WrongAtRest>,
    /// The first late changes.
    pub late: Vec<LateChange>,
}

impl Verdict {
    pub(crate) fn note_late(&mut self, late: LateChange) {
        if self.late.len() < LATE_MAX {
            self.late.push(late);
        }
    }

    /// Adds the results of another run with the same channels and the same checks at rest.
    pub fn add(&mut self, other: Self) {
        self.whole.add(&other.whole);
        self.late.extend(other.late);
        self.late.truncate(LATE_MAX);
        for (kind, figures) in &other.kinds {
            self.kinds.entry(kind.clone()).or_default().add(figures);
        }
        for rest in other.rests {
            match self.rests.iter_mut().find(|known| known.after_ms == rest.after_ms) {
                Some(known) => {
                    known.offers += rest.offers;
                    known.wrong.extend(rest.wrong);
                }
                None => self.rests.push(rest),
            }
        }
    }
}

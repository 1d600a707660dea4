//! The results of a run, by kind of channel.

use std::collections::BTreeMap;
use std::fmt;

use crate::policy::WHOLE_PPM;
use crate::{JudgedItem, Millis, Units};

/// The number of late changes, and of other faults, that are kept as examples.
const LATE_MAX: usize = 10;

/// Why more units were sold than there were.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum OversellCause {
    /// Two channels sold the last unit within seconds. No hub can be faster than its webhooks.
    SameSeconds,
    /// The units had just been written off, or had not come with their delivery. No push could have arrived yet.
    JustLost,
    /// A push put units on sale again whose sale had not reached the hub yet, and this was not corrected within
    /// seconds.
    SaleOverwritten,
    /// A push was above the stock, and no recent sale explains it.
    RaisedAboveStock,
    /// A person or another program raised the offer at the marketplace.
    Edited,
    /// The channel's API did not answer.
    ChannelDown,
    /// The channel had just refused a timely lowering.
    Refused,
    /// The webhook of an order was lost.
    WebhookLost,
    /// The webhook of an order was late.
    WebhookLate,
    /// A push got no answer.
    Unanswered,
    /// The units were held for an unpaid order, and were on sale all the same.
    Held,
    /// The offer was not lowered in time, for an unknown reason.
    Late,
}

impl OversellCause {
    /// Returns true if a correct hub prevents it, whatever else fails.
    #[must_use]
    pub const fn is_hubs_fault(self) -> bool {
        matches!(self, Self::RaisedAboveStock | Self::Held | Self::Late)
    }
}

impl fmt::Display for OversellCause {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(match self {
            Self::SameSeconds => "the last unit sold twice within seconds",
            Self::JustLost => "sold within seconds of their loss",
            Self::SaleOverwritten => "a sale on its way was overwritten",
            Self::RaisedAboveStock => "raised above stock",
            Self::Edited => "edited by hand",
            Self::ChannelDown => "channel down",
            Self::Refused => "lowering refused",
            Self::WebhookLost => "webhook lost",
            Self::WebhookLate => "webhook late",
            Self::Held => "held units on sale",
            Self::Unanswered => "setting not answered",
            Self::Late => "lowered late",
        })
    }
}

/// Why an offer may be wrong for a while. The excuses that last longest come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Excuse {
    /// The marketplace's selling limit forbids the raise.
    Limited,
    /// Only a person can tell the right quantity, and nobody has answered yet.
    Undecided,
    /// The marketplace has just refused a push. This excuses only an offer that shows too little.
    Refused,
    /// A person or another program changed an offer of the SKU at the marketplace.
    Edited,
    /// A webhook of the SKU was lost.
    WebhookLost,
    /// A webhook of the SKU is late.
    WebhookLate,
    /// No reading can show yet that an offer of the SKU was lowered, or was not restocked.
    Unconfirmed,
}

/// Two events at one offer, of which one can hide the other. A test that is about one must see that it occurred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Coincidence {
    /// A sale while an unanswered push may still be applied.
    SaleAtUnansweredPush,
    /// A sale after a cancellation whose webhook is late or lost.
    SaleAtUntoldRestock,
    /// A restock while no reading can show the last lowering.
    RestockAtUnconfirmedLowering,
    /// A restock at a channel that has sold more than its warehouses can ship.
    RestockWithoutStock,
}

impl fmt::Display for Coincidence {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(match self {
            Self::SaleAtUnansweredPush => "sales during an unanswered push",
            Self::SaleAtUntoldRestock => "sales after an untold restock",
            Self::RestockAtUnconfirmedLowering => "restocks during an unconfirmed lowering",
            Self::RestockWithoutStock => "restocks that cannot be shipped",
        })
    }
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
    /// Units below the target that have no excuse, times milliseconds.
    pub short_unexcused: u128,
    /// Units above the target that have no excuse, times milliseconds. A sale excuses its units for 5 s.
    pub excess_unexcused: u128,
    /// The number of pushes that raised an offer above the stock without an excuse.
    pub raised_above_stock: u64,
    /// Units of orders that were committed at a warehouse from which their channel does not sell.
    pub misplaced: Units,
    /// The number of changes of targets.
    pub changes: u64,
    /// The number of changes that were shown too late.
    pub late: u64,
    /// The number of changes that were late when the hub could not do better: the channel was down, a push got no
    /// answer or was refused, or only the units of untold events were lacking.
    pub late_excused: u64,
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

    /// The units shown above the target as a part of the target quantities, in millionths.
    #[must_use]
    pub fn excess_ppm(&self) -> u64 {
        part_ppm(self.excess, self.wanted).unwrap_or(0)
    }

    /// The units below the target that have no excuse, as a part of the target quantities, in millionths.
    #[must_use]
    pub fn short_unexcused_ppm(&self) -> u64 {
        part_ppm(self.short_unexcused, self.wanted).unwrap_or(0)
    }

    /// The units above the target that have no excuse, as a part of the target quantities, in millionths.
    #[must_use]
    pub fn excess_unexcused_ppm(&self) -> u64 {
        part_ppm(self.excess_unexcused, self.wanted).unwrap_or(0)
    }

    /// Drops the figures of fill and excess.
    pub const fn forget_fill(&mut self) {
        (self.on_sale, self.wanted, self.excess) = (0, 0, 0);
        (self.short_unexcused, self.excess_unexcused) = (0, 0);
    }

    /// The units sold beyond stock, for any cause.
    #[must_use]
    pub fn oversold_units(&self) -> Units {
        self.oversold.values().sum()
    }

    /// The oversold units without those that sold before any push could arrive. Only chance decides which hub has more of those.
    pub(crate) fn avoidably_oversold(&self) -> Units {
        let is_chance =
            |cause| matches!(cause, OversellCause::SameSeconds | OversellCause::JustLost);
        self.oversold.iter().filter(|(cause, _)| !is_chance(**cause)).map(|(_, units)| units).sum()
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
        self.short_unexcused += other.short_unexcused;
        self.excess_unexcused += other.excess_unexcused;
        self.raised_above_stock += other.raised_above_stock;
        self.misplaced += other.misplaced;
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
    pub channel: String,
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
    pub wrong: Vec<WrongOffer>,
}

impl WrongAtRest {
    /// The number of wrong offers that show more than their target, with or without an excuse.
    #[must_use]
    pub fn above(&self) -> usize {
        self.wrong.iter().filter(|wrong| wrong.shown > wrong.target).count()
    }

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
    /// The first raises above the stock, and the first oversells that are the hub's fault, in words.
    pub faults: Vec<String>,
    /// The offers that stayed wrong through an audit, and that no condition named. Each audit counts them again.
    pub unreported: Vec<WrongOffer>,
    /// The number of such offers that a condition did name.
    pub reported: usize,
    /// All findings of the hub's audits and their reasons for being incomplete, in words.
    pub findings: Vec<String>,
    /// The number of questions that the hub asked a person.
    pub questions: u64,
    /// The questions that no edit and no other program caused, in words.
    pub needless: Vec<String>,
    /// How often each coincidence occurred.
    pub coincidences: BTreeMap<Coincidence, u64>,
}

impl Verdict {
    pub(crate) fn note_late(&mut self, late: LateChange) {
        if self.late.len() < LATE_MAX {
            self.late.push(late);
        }
    }

    pub(crate) fn note_fault(&mut self, at: Millis, what: &str) {
        if self.faults.len() < LATE_MAX {
            self.faults.push(format!("{what} at {}.{:03}", at / 1_000, at % 1_000));
        }
    }

    /// Adds the results of another run with the same channels and the same checks at rest.
    pub fn add(&mut self, other: Self) {
        self.whole.add(&other.whole);
        self.late.extend(other.late);
        self.late.truncate(LATE_MAX);
        self.faults.extend(other.faults);
        self.faults.truncate(LATE_MAX);
        self.unreported.extend(other.unreported);
        self.reported += other.reported;
        self.findings.extend(other.findings);
        self.questions += other.questions;
        self.needless.extend(other.needless);
        for (coincidence, count) in other.coincidences {
            *self.coincidences.entry(coincidence).or_default() += count;
        }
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

//! The judge of the quantities that shops sell, and the one of an ERP's stock.

use oracle::{Judge, JudgedItem, SellingChannel, SharingPolicy, StockEvent, Verdict, WHOLE_PPM};

use super::kinds::{KINDS, StorefrontKind, judged_as, judged_channels, offers};
use super::warehouses::Layout;

/// The time within which a poll finds a lost webhook: a minute until the next poll, plus some seconds to list the
/// order, to poll and to push.
const POLLED_WITHIN_MS: u64 = 70_000;

/// The judges of one run.
pub(super) struct Judges {
    on_sale: Judge,
    /// Judges channels that show the stock on hand. Nothing is shipped in a run, so that is everything that was
    /// received.
    on_hand: Judge,
    pub(super) is_split: bool,
}

fn judge(
    policy: SharingPolicy,
    are_meant: fn(&StorefrontKind) -> bool,
    (opening, layout): (&[(JudgedItem, i64)], Layout),
) -> Judge {
    let kinds = || KINDS.iter().filter(|kind| are_meant(kind));
    // The listings of one marketplace share its weight.
    let channels = kinds().flat_map(|kind| {
        let names = judged_channels(kind);
        let weight = kind.weight * 2 / u32::try_from(names.len()).unwrap_or(1);
        let channel =
            move |name| SellingChannel { name, kind: kind.name.into(), weight, buffer: 0 };
        names.into_iter().map(channel)
    });
    let mut judge = Judge::new(policy, channels.collect());
    judge.polls_within(POLLED_WITHIN_MS);
    for name in kinds().filter(|kind| kind.has_safe_write()).flat_map(judged_channels) {
        judge.writes_safely(&name);
    }
    for (item, units) in opening {
        let stock = layout.opening(item, *units);
        judge.stock(item, stock.first().map_or(0, |(_, units)| *units));
        if layout.divides(item) && kinds().all(|kind| !kind.shows_on_hand()) {
            let of_kind = |kind| {
                judged_channels(kind).into_iter().map(move |name| (name, layout.sells_from(kind)))
            };
            let sells_from: Vec<_> = kinds().flat_map(of_kind).collect();
            judge.warehouses(
                item,
                &stock,
                &sells_from,
                if layout.preorders { WHOLE_PPM } else { 0 },
            );
        }
        for kind in kinds() {
            for offer in offers(kind, item) {
                judge.offer(&judged_as(kind, &offer).1, item, 0);
            }
        }
    }
    judge
}

impl Judges {
    /// Creates judges for shops that show nothing yet, and for the opening stock of each SKU.
    pub(super) fn new(policy: SharingPolicy, opening: (&[(JudgedItem, i64)], Layout)) -> Self {
        Self {
            on_sale: judge(policy, |kind| !kind.shows_on_hand(), opening),
            on_hand: judge(SharingPolicy::Shared, StorefrontKind::shows_on_hand, opening),
            is_split: policy.is_split(),
        }
    }

    /// Passes an event to the judges that it concerns.
    pub(super) fn take(&mut self, at: u64, item: &JudgedItem, event: &StockEvent) {
        if let StockEvent::Stored { warehouse, units } = event
            && *warehouse == item.location
        {
            self.on_hand.take(at, item, &StockEvent::Received { units: *units });
        }
        // Typed units are on hand too, and a reading or an answer ends the excuses of all offers.
        let channel = match event {
            StockEvent::Typed { .. } | StockEvent::Noticed { .. } | StockEvent::Rejected { .. } => {
                None
            }
            _ => event.channel(),
        };
        let is_of = |shows_on_hand: bool| {
            let is_named = |kind: &&StorefrontKind| {
                channel.is_some_and(|name| judged_channels(kind).iter().any(|known| known == name))
            };
            let kind = KINDS.iter().find(is_named);
            kind.is_none_or(|kind| kind.shows_on_hand() == shows_on_hand)
        };
        for (judge, shows_on_hand) in [(&mut self.on_sale, false), (&mut self.on_hand, true)] {
            match event {
                _ if is_of(shows_on_hand) => judge.take(at, item, event),
                // Units that are off sale may still count as on hand.
                StockEvent::Lowered { channel, units } if shows_on_hand => {
                    let event = StockEvent::Doubted { channel: channel.clone(), units: *units };
                    judge.take(at, item, &event);
                }
                StockEvent::Lowered { .. } | StockEvent::Doubted { .. } => {
                    judge.take(at, item, event);
                }
                _ => {}
            }
        }
    }

    /// The units of an item that can truly be sold.
    pub(super) fn available(&self, item: &JudgedItem) -> i64 {
        self.on_sale.available(item)
    }

    /// The units of an item that are truly on hand.
    pub(super) fn on_hand(&self, item: &JudgedItem) -> i64 {
        self.on_hand.available(item)
    }

    /// Runs `act` on each judge.
    pub(super) fn each(&mut self, act: impl Fn(&mut Judge)) {
        act(&mut self.on_sale);
        act(&mut self.on_hand);
    }

    /// The combined verdict. An ERP's stock does not count as on sale.
    pub(super) fn verdict(&mut self, at: u64) -> Verdict {
        let (mut verdict, mut on_hand) = (self.on_sale.verdict(at), self.on_hand.verdict(at));
        on_hand.whole.forget_fill();
        verdict.add(on_hand);
        verdict
    }
}

//! No raise causes an oversell. These tests run the state against marketplaces that keep their own truth.
//!
//! Three simulated marketplaces sell one SKU that is split between them, alone or in kits. At random, they sell what
//! they show, cancel, and take units back (and put them on sale again by themselves). They report that late and in any
//! order. Some of them compare and set; others overwrite whatever they show. Listings are removed, and listed again.
//! Pushes are answered, or applied with the answer lost, or lost, or applied minutes late and after later ones. Some
//! pushes go by feed, and sales overtake them. Owners are replaced in the middle of a push. Counts lower the stock.
//!
//! The tests check two promises.
//!
//! **No raise causes an oversell.** A channel's *reach* is what it shows, plus what it has sold and the state has not
//! heard of, in units of the SKU. The first promise holds under these conditions:
//! - Orders arrive and lost pushes land within `SETTING_KEEP_MS`.
//! - A channel lists its orders at once, and none arrives between a request and its answer. Listings that must be read
//!   are read at once.
//! - Nothing is cancelled, because a unit that is put back hides a sale that nobody has heard of.
//! - No push overwrites a sale between a reading and that push.
//! - Nobody takes stock out while a sale is on its way, because that explains the missing units of a channel.
//!
//! Then:
//! 1. at every moment, a listing's exposure is at least its channel's reach;
//! 2. when a channel takes a raise, the sum of all reaches is at most the available units, plus the units that facts
//!    other than sales took since the raise was decided;
//! 3. after every intent that raises, the sum of exposures is within the available units;
//! 4. a removed listing shows nothing, and orders that were on their way then do not count.
//!
//! **Everything comes to rest.** Whatever happened, with cancellations and overwritten sales too, all channels show
//! their targets in the end, and together no more than is there.

mod found;
mod pushes;

use memory_shop::{MemoryShop, ShopOrder};
use proptest::prelude::*;
use state::allocation::{Exposures, Mode};
use state::channel::Definition;
use state::command::origin::Lane;
use state::command::reply::{Intended, PushStep};
use state::command::{Command, Delivery, Fact, ListingSpec, Settled, SkuSettings};
use state::ledger::{Movement, MovementKind};
use state::limits::{LISTED_WITHIN_MS, MINUTE_MS, SECOND_MS, SETTING_KEEP_MS};
use state::listing::ListingKey;
use state::machine::invariant;
use state::order::Removal;
use state::{Millis, Reply};

use crate::common::ops::{Fate, Op, op};
use crate::common::{self, Node, definition, delivery, movements, policy, request, settle};

const SKU: &str = "MUG";
const NAMES: [&str; 3] = ["ebay", "shop", "walmart"];
/// Orders arrive within this time in the tests where anything may happen.
const LATEST_MS: Millis = 14 * MINUTE_MS;
/// A lost push lands within this time; the state relies on `SETTING_KEEP_MS`.
const LANDS_MS: Millis = SETTING_KEEP_MS - SECOND_MS;
/// A feed ends within this time; the state relies on `FEED_KEEP_MS`.
const FEED_MS: Millis = 20 * MINUTE_MS;

#[derive(Clone, Copy, Debug)]
struct Push {
    from: i64,
    to: i64,
    revision: u64,
    /// Units that facts had taken away when the push was committed.
    lowered: i64,
    sent: Millis,
    /// When it lands, if it is late.
    until: Millis,
}

/// The SKU of which one unit takes this many.
const fn sold_as(each: i64) -> &'static str {
    match each {
        1 => SKU,
        2 => "PAIR",
        _ => "TRIO",
    }
}

/// The true state of one channel.
#[derive(Default)]
struct Market {
    shop: MemoryShop,
    mail: Vec<(Millis, Delivery)>,
    late: Vec<Push>,
    /// The push that a feed will apply there, and whether it has.
    feed: Option<(Push, bool)>,
    epoch: u64,
    unanswered: Option<u64>,
    /// A push that the channel refused and that the state has not heard of yet.
    refused: Option<u64>,
    /// The answer to the last reading, and the log index before that.
    reading: Option<(u64, i64)>,
    told: Option<Command>,
    /// True if the SKU was taken off its list.
    unlisted: bool,
}

struct World {
    node: Node,
    markets: [Market; 3],
    /// Units of the SKU in one unit of what each channel sells.
    each: [i64; 3],
    lowered: i64,
    sequence: u64,
    serial: u64,
    /// True if nothing may hide a sale that nobody has heard of.
    strict: bool,
}

type Checked = Result<(), String>;

impl World {
    fn new(on_hand: i64, shown: [i64; 3], each: [i64; 3], plain: [bool; 3]) -> Self {
        let mut node = Node::started();
        let channels = NAMES.iter().zip(plain).map(|(name, plain)| {
            let compares = !plain;
            ((*name).into(), Definition { compares, ..definition("main") })
        });
        node.apply(Command::Seed {
            channels: channels.collect(),
            policies: vec![policy(Mode::Split, &[], &[])],
            locations: Vec::new(),
        });
        node.receive("opening", SKU, on_hand);
        for (name, each) in NAMES.iter().zip(each) {
            let sku = sold_as(each);
            let components = (each > 1).then(|| vec![(SKU.into(), each.into())]);
            let settings = SkuSettings { components, ..SkuSettings::default() };
            node.apply(Command::Map { sku: sku.into(), settings });
            let id = format!("{name}/{sku}");
            let listing = ListingSpec { id, ..ListingSpec::default() };
            node.apply(Command::List(vec![(sku.into(), (*name).into(), listing)]));
        }
        node.apply(common::counted(SKU, on_hand));
        let market = |at: usize| {
            let mut shop = MemoryShop::new(!plain[at]);
            shop.set(sold_as(each[at]), shown[at]);
            Market { shop, ..Market::default() }
        };
        let markets = [0, 1, 2].map(market);
        let strict = !plain.contains(&true);
        let mut world = Self { node, markets, each, lowered: 0, sequence: 0, serial: 0, strict };
        for at in 0..NAMES.len() {
            world.claim(at);
            world.read(at);
        }
        world
    }

    fn run(&mut self, op: Op) -> Checked {
        match op {
            Op::Sell { at, quantity } => self.sell(at, quantity),
            Op::TakeBack { .. } if self.strict => {}
            Op::TakeBack { at, sale, removal } => self.take_back(at, sale, removal),
            Op::Hear { at, which } => self.hear(at, which),
            Op::Push { at, fate } => self.push(at, fate)?,
            Op::Read { at } => self.read(at),
            Op::Look { at } => self.look(at),
            Op::Repeat { at } => {
                if let Some(told) = self.markets[at].told.clone() {
                    self.node.apply(told);
                }
            }
            Op::Land { at } => {
                if let Some(push) = self.markets[at].late.pop() {
                    self.take(at, push)?;
                }
            }
            Op::Claim { at } => self.claim(at),
            Op::Feed { at } => self.feed(at)?,
            Op::FeedLands { at } => self.feed_lands(at)?,
            Op::FeedEnds { at } => self.feed_ends(at),
            Op::Lower(units) => {
                // A count explains units that are missing on a channel, although they may be sold.
                self.hear_all();
                self.lowered += units;
                self.request(MovementKind::Adjustment, -units);
            }
            Op::Receive(units) => self.request(MovementKind::Receipt, units),
            Op::Weigh(weights) => {
                let weights = [0, 1, 2].map(|n| (NAMES[n], weights[n]));
                let policies = vec![policy(Mode::Split, &weights, &[])];
                self.node.apply(common::put_policies(policies));
            }
            Op::Wait(time) => self.wait(time),
            Op::Polled { at } => self.polled(at),
            Op::List { at, listed } => {
                self.markets[at].unlisted = !listed;
                self.list(at);
            }
        }
        for at in 0..NAMES.len() {
            if self.strict && self.listing(at).is_some_and(|listing| listing.range.must_read()) {
                self.feed_ends(at);
                self.push(at, Fate::Answered)?;
            }
        }
        self.check()
    }

    /// Runs the operations, and then ends all faults.
    fn run_to_rest(mut self, ops: impl IntoIterator<Item = Op>) -> Checked {
        ops.into_iter().try_for_each(|op| self.run(op))?;
        self.calm_down()
    }

    /// Sets the listings of a channel's SKU.
    fn list(&mut self, at: usize) {
        let listed = (0..NAMES.len())
            .filter(|n| self.each[*n] == self.each[at] && !self.markets[*n].unlisted);
        let names: Vec<&str> = listed.map(|n| NAMES[n]).collect();
        self.node.apply(common::map(sold_as(self.each[at]), &names));
    }

    fn request(&mut self, kind: MovementKind, quantity: i64) {
        self.serial += 1;
        let id = format!("request {}", self.serial);
        self.node.apply(movements(vec![request(&id, kind, SKU, quantity)]));
    }

    fn shows(&self, at: usize) -> i64 {
        self.markets[at].shop.shows(sold_as(self.each[at]))
    }

    fn sell(&mut self, at: usize, quantity: i64) {
        let quantity = quantity.min(self.shows(at));
        if quantity > 0 {
            let webhook =
                self.markets[at].shop.sell(sold_as(self.each[at]), quantity, self.node.now);
            self.mail(at, webhook);
        }
    }

    fn take_back(&mut self, at: usize, sale: usize, removal: Removal) {
        let Market { shop, unlisted, .. } = &mut self.markets[at];
        let sales: Vec<usize> =
            (0..shop.orders().len()).filter(|id| shop.orders()[*id].net_units() > 0).collect();
        // If nobody will read the listing any more, a unit that is put back there would never be known.
        if !sales.is_empty() && !*unlisted {
            let webhook = shop.refund(sales[sale % sales.len()], removal, self.node.now);
            self.mail(at, webhook.unwrap());
        }
    }

    fn mail(&mut self, at: usize, fact: Fact) {
        let now = self.node.now;
        self.serial += 1;
        let delivery = delivery(&format!("delivery {}", self.serial), NAMES[at], now, vec![fact]);
        self.markets[at].mail.push((now, delivery));
    }

    fn hear(&mut self, at: usize, which: usize) {
        let mail = &mut self.markets[at].mail;
        if mail.is_empty() {
            return;
        }
        let (_, delivery) = mail.remove(which % mail.len());
        if self.strict {
            // Only the next reading tells whether an answer that is on its way includes the order.
            self.feed_ends(at);
            self.read(at);
        }
        self.sequence += 1;
        self.node.apply(Command::Segment(common::segment(1, self.sequence, vec![delivery])));
    }

    fn hear_all(&mut self) {
        for at in 0..NAMES.len() {
            while self.strict && !self.markets[at].mail.is_empty() {
                self.hear(at, 0);
            }
        }
    }

    /// Polls a channel for all changes. It reports all that it lists by now.
    fn polled(&mut self, at: usize) {
        let began = self.node.now;
        // It may not list newer orders yet.
        let strict = self.strict;
        let listed = |(sent, _): &(Millis, Delivery)| strict || sent + LISTED_WITHIN_MS <= began;
        while let Some(which) = self.markets[at].mail.iter().position(listed) {
            self.hear(at, which);
        }
        self.mail(at, Fact::Looked { began });
        self.hear(at, self.markets[at].mail.len() - 1);
    }

    fn available(&self) -> i64 {
        self.node.state.data().stock.get(SKU).unwrap().levels.get("main").unwrap().available()
    }

    fn listing(&self, at: usize) -> Option<state::listing::Listing> {
        let stock = self.node.state.data().stock.get(sold_as(self.each[at])).unwrap();
        stock.listings.get(NAMES[at])
    }

    fn reach(&self, at: usize) -> i64 {
        if self.listing(at).is_none() {
            // Nobody counts orders that were on their way when the listing was removed.
            return self.shows(at) * self.each[at];
        }
        let of_channel = |m: &&Movement| m.channel.as_deref() == Some(NAMES[at]);
        let heard: i64 = (self.node.movements.iter().filter(of_channel))
            .map(|movement| match movement.kind {
                MovementKind::Sale => movement.quantity,
                _ => -movement.quantity,
            })
            .sum();
        let sold: i64 = self.markets[at].shop.orders().iter().map(ShopOrder::net_units).sum();
        (self.shows(at) + sold) * self.each[at] - heard
    }

    /// The longest time that an order takes.
    const fn latest(&self) -> Millis {
        if self.strict { LANDS_MS } else { LATEST_MS }
    }

    /// Lets time pass. Events that would come too late come just in time.
    fn wait(&mut self, time: Millis) {
        // No reading is reported as late as that.
        for at in 0..NAMES.len() {
            if self.markets[at].reading.is_some() {
                self.read(at);
            }
        }
        let until = self.node.now + time;
        for at in 0..NAMES.len() {
            if self.markets[at].feed.is_some_and(|(push, _)| push.sent + FEED_MS <= until) {
                self.feed_ends(at);
            }
        }
        while let Some((time, at)) = (0..NAMES.len())
            .flat_map(|at| self.markets[at].mail.iter().map(move |(sent, _)| (*sent, at)))
            .filter(|(sent, _)| sent + self.latest() <= until)
            .min()
        {
            self.node.now = time + self.latest();
            let which = self.markets[at].mail.iter().position(|(sent, _)| *sent == time).unwrap();
            self.hear(at, which);
        }
        self.node.now = until;
        for market in &mut self.markets {
            market.late.retain(|push| push.until > until);
        }
        self.node.apply(Command::Tick);
    }

    fn check(&self) -> Checked {
        if self.node.index.is_multiple_of(16) {
            self.node.check()?;
            invariant::committed_is_orders(self.node.state.data())?;
            self.same_together()?;
        }
        for (at, name) in NAMES.iter().enumerate() {
            let listing = self.listing(at);
            let exposure = listing.as_ref().map_or(Some(0), state::listing::Listing::exposure);
            let reach = self.reach(at);
            if self.strict && exposure.is_some_and(|exposure| reach > exposure * self.each[at]) {
                return Err(format!(
                    "{name} can sell {reach}, exposure is {exposure:?}: {listing:?}",
                ));
            }
        }
        Ok(())
    }

    /// Checks that allocations that share one cache equal those that are computed alone.
    fn same_together(&self) -> Checked {
        let (data, mut exposures) = (self.node.state.data(), Exposures::default());
        for (at, name) in NAMES.iter().enumerate() {
            let Some(listing) = self.listing(at) else { continue };
            let sku = sold_as(self.each[at]);
            let key = ListingKey::first(name);
            let asked = data.allocation_of((&key, sku), &listing, &mut exposures);
            let alone = data.allocation(name, sku);
            if asked != alone {
                return Err(format!("{name}: {asked:?} together, {alone:?} alone"));
            }
        }
        Ok(())
    }

    /// Ends all faults: everything is reported, pushed and answered, and a channel is read only where the state asks
    /// for it. Then all channels must show their targets, and together no more than is there.
    fn calm_down(&mut self) -> Checked {
        for at in 0..NAMES.len() {
            self.feed_ends(at);
        }
        for _ in 0..6 {
            self.wait(16 * MINUTE_MS);
            for at in 0..NAMES.len() {
                self.polled(at);
                if self.markets[at].unanswered.is_some() {
                    self.read(at);
                }
            }
            for _ in 0..3 {
                for at in 0..NAMES.len() {
                    self.push(at, Fate::Answered)?;
                    self.check()?;
                }
            }
        }
        for (at, name) in NAMES.iter().enumerate() {
            let sku = sold_as(self.each[at]);
            let Some(allocation) = self.node.state.data().allocation(name, sku) else {
                let (unlisted, shown) = (self.markets[at].unlisted, self.shows(at));
                if unlisted && shown == 0 {
                    continue;
                }
                return Err(format!("{name} shows {shown}, and is gone"));
            };
            if self.markets[at].unlisted {
                return Err(format!("{name} was taken out, and never goes"));
            }
            let (shows, should) = (self.shows(at), allocation.available_to_sell);
            if shows != should {
                return Err(format!("{name} shows {shows} for good, not {should}"));
            }
        }
        // If the SKU has a shortfall, nothing can cover the exposure.
        if self.available() >= 0 {
            invariant::exposure_is_covered(self.node.state.data(), SKU)?;
        }
        Ok(())
    }
}

/// The first channel sends a feed, a new owner or a sale gives it up, and it may land among other operations.
fn lost_feed() -> impl Strategy<Value = Vec<Op>> {
    let push = Op::Push { at: 0, fate: Fate::Answered };
    let change = prop_oneof![(1..4i64).prop_map(Op::Lower), (1..6i64).prop_map(Op::Receive)];
    let overtaken = (1..9i64).prop_map(move |units| {
        vec![
            Op::Lower(units),
            Op::Sell { at: 1, quantity: 1 },
            Op::Hear { at: 1, which: 0 },
            push,
            Op::Receive(units + 1),
        ]
    });
    let loss = prop_oneof![Just(vec![Op::Claim { at: 0 }, push]), overtaken];
    let later = prop_oneof![
        2 => op(NAMES.len()),
        2 => op(1),
        2 => Just(push),
        2 => Just(Op::Land { at: 0 }),
        1 => Just(Op::FeedLands { at: 0 }),
        1 => Just(Op::FeedEnds { at: 0 }),
        1 => Just(Op::Wait(MINUTE_MS)),
        1 => (1..9i64).prop_map(Op::Receive),
        3 => (1..6i64).prop_map(|quantity| Op::Sell { at: 0, quantity }),
    ];
    (change, loss, proptest::collection::vec(later, 0..9)).prop_map(move |(change, loss, later)| {
        [vec![change, Op::Feed { at: 0 }], loss, vec![Op::Wait(MINUTE_MS)], later].concat()
    })
}

proptest! {
    #![proptest_config(common::cases(500))]

    #[test]
    fn no_raise_causes_an_oversell(
        on_hand in 1..20i64,
        shown in [0..6i64, 0..6i64, 0..6i64],
        ops in proptest::collection::vec(op(NAMES.len()), 1..70),
        each in prop_oneof![Just([1; 3]), [1..4i64, 1..4i64, 1..4i64]],
    ) {
        // A lost answer, a late push, a late sale or an uncounted kit could let two channels sell one unit.
        World::new(on_hand, shown, each, [false; 3]).run_to_rest(ops).map_err(TestCaseError::fail)?;
    }

    #[test]
    fn no_late_feed_causes_an_oversell(
        on_hand in 1..12i64,
        shown in [0..3i64, 0..4i64, 0..4i64],
        feeds in proptest::collection::vec(lost_feed(), 1..4),
    ) {
        // A feed that nobody waits for may land and sell out between two readings.
        World::new(on_hand, shown, [1; 3], [false; 3]).run_to_rest(feeds.concat()).map_err(TestCaseError::fail)?;
    }

    #[test]
    fn everything_comes_to_rest(
        on_hand in 1..20i64,
        shown in [0..6i64, 0..6i64, 0..6i64],
        ops in proptest::collection::vec(op(NAMES.len()), 1..70),
        each in prop_oneof![Just([1; 3]), [1..4i64, 1..4i64, 1..4i64]],
        plain in any::<[bool; 2]>(),
    ) {
        // A unit that counted forever would leave a channel short for good.
        World::new(on_hand, shown, each, [plain[0], plain[1], true]).run_to_rest(ops).map_err(TestCaseError::fail)?;
    }
}

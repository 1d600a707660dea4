//! The marketplaces of a run for the judge, which gets all their events.

use marketplace::{ComparedRow, OrderBook, SaleWay, ShopItem, ShopOptions};
use oracle::{JudgedItem, StockEvent};

use super::judges::Judges;
use super::kinds::{COUNTER, KINDS, StorefrontKind, judged_as, offer_at, offers};
use super::order::StorefrontOrder;
use super::plain::PlainHub;
use crate::world::World;
use crate::{LOCATION, call};
use connectors::{QuantityRow, RowOutcome};

/// Marketplaces with a counter sell one order in so many there.
const COUNTER_ONE_IN: usize = 4;
/// Time until a new order appears in lists.
const LISTED_AFTER_MS: i64 = 2_000;

/// All marketplaces of a run, and their judges.
pub(crate) struct Storefronts {
    /// When the run began. The times of the judges and of the story count from then.
    pub(super) began: u64,
    pub(super) judges: Judges,
    pub(super) shops: Vec<Storefront>,
    /// The judge's events with their times, if somebody wants to read them.
    pub(super) story: Option<Vec<(u64, String)>>,
    /// True while customers buy and cancel.
    pub(super) is_selling: bool,
    /// True if calls and webhooks fail.
    pub(super) is_faulty: bool,
    /// The yardstick, if it replaces the nodes.
    pub(super) plain: Option<PlainHub>,
    orders: u64,
}

/// One marketplace.
pub(super) struct Storefront {
    pub(super) kind: &'static StorefrontKind,
    /// Its orders and quantities. It has an item for each offer.
    book: OrderBook,
    /// How far its clock is ahead.
    pub(super) clock_ahead: i64,
    pub(super) down_until: u64,
}

impl Storefront {
    fn new<'a>(kind: &'static StorefrontKind, items: impl Iterator<Item = &'a JudgedItem>) -> Self {
        let offers = items.flat_map(|item| offers(kind, item)).zip(1..);
        let items = offers.map(|(sku, listing)| ShopItem { sku, listing, units: 0 }).collect();
        let book = OrderBook::new(&ShopOptions { items, ..ShopOptions::new(kind.name, kind.shop) });
        Self { kind, book, clock_ahead: 0, down_until: 0 }
    }

    /// The time that its clock shows.
    const fn clock(&self, now: u64) -> i64 {
        now.cast_signed() + self.clock_ahead
    }

    pub(super) fn shows(&self, offer: &str) -> Option<i64> {
        self.book.item_of(offer).ok().map(|item| self.book.on_sale(item))
    }

    /// Sets the quantity of an offer. Returns false if there is no such offer.
    fn show(&mut self, offer: &str, quantity: i64, now: u64) -> bool {
        self.book.item_of(offer).map(|item| self.book.set(item, quantity, self.clock(now))).is_ok()
    }

    /// Sells units of an offer, if it shows enough.
    fn sell(&mut self, offer: &str, units: i64, now: u64) -> Option<StorefrontOrder> {
        let basket = [(self.book.item_of(offer).ok()?, u32::try_from(units).ok()?)];
        let (id, _) = self.book.place(&basket, SaleWay::Online, self.clock(now)).ok()?;
        self.order(id)
    }

    /// An order by its id.
    pub(super) fn order(&self, id: u64) -> Option<StorefrontOrder> {
        StorefrontOrder::of(self.kind, self.book.orders.get(&id)?)
    }

    /// Orders that changed since a time, by time of change, from after one of them.
    pub(super) fn changes(
        &self,
        now: u64,
        since: u64,
        after: Option<(u64, u64)>,
    ) -> impl Iterator<Item = StorefrontOrder> {
        let (changed, id) = after.map_or((since, 0), |(changed, id)| (changed, id + 1));
        let listed = self
            .book
            .modified_between((changed.cast_signed(), id), self.clock(now) - LISTED_AFTER_MS);
        listed.filter_map(|order| StorefrontOrder::of(self.kind, order))
    }
}

impl Storefronts {
    pub(super) fn new(
        began: u64,
        judges: Judges,
        opening: &[(JudgedItem, i64)],
        is_faulty: bool,
    ) -> Self {
        let shop = |kind| Storefront::new(kind, opening.iter().map(|(item, _)| item));
        let shops = KINDS.iter().map(shop).collect();
        Self {
            began,
            judges,
            shops,
            story: None,
            is_selling: true,
            is_faulty,
            plain: None,
            orders: 0,
        }
    }

    #[expect(clippy::indexing_slicing, reason = "there is one for each kind")]
    pub(super) fn shop(&mut self, shop: usize) -> &mut Storefront {
        &mut self.shops[shop % KINDS.len()]
    }

    /// Passes an event about an item to the judge.
    pub(super) fn judge(&mut self, now: u64, item: &JudgedItem, event: &StockEvent) {
        let at = now - self.began;
        self.judges.take(at, item, event);
        let Some(story) = &mut self.story else { return };
        let shown = self.shops.iter().flat_map(|shop| {
            offers(shop.kind, item).into_iter().filter_map(|offer| shop.shows(&offer))
        });
        let shown: Vec<String> = shown.map(|shown| shown.to_string()).collect();
        let JudgedItem { sku, location } = item;
        story.push((at, format!("{sku} at {location} {event:?}: shops show {}", shown.join(" "))));
    }

    /// A customer buys, if the marketplace shows enough units. Returns the order, if there is one.
    pub(super) fn sell(
        &mut self,
        (now, is_told): (u64, bool),
        shop: usize,
        sku: &str,
        units: i64,
    ) -> Option<StorefrontOrder> {
        let kind = self.shop(shop).kind;
        // Customers use all places and all listings.
        let turn = usize::try_from(self.orders).unwrap_or(0);
        let is_at_counter = kind.has_counter && turn.is_multiple_of(COUNTER_ONE_IN);
        let location = if is_at_counter { COUNTER } else { LOCATION };
        let mut found = offers(kind, &JudgedItem::new(sku, location));
        let offer = found.swap_remove(turn % found.len());
        let (item, channel) = judged_as(kind, &offer);
        let Some(order) = self.shop(shop).sell(&offer, units, now) else {
            self.judge(now, &item, &StockEvent::TurnedAway { channel, units });
            return None;
        };
        self.orders += 1;
        self.judge(now, &order.item, &StockEvent::Sold { channel, units, is_told });
        Some(order)
    }

    /// A customer cancels an order.
    pub(super) fn cancel(
        &mut self,
        (now, is_told): (u64, bool),
        shop: usize,
        id: u64,
        is_restocked: bool,
    ) -> Option<StorefrontOrder> {
        let storefront = self.shop(shop);
        storefront.book.cancel(id, is_restocked, storefront.clock(now)).ok()?;
        let order = storefront.order(id)?;
        let ((_, channel), units) = (judged_as(storefront.kind, &order.offer), order.units);
        let event = StockEvent::Cancelled { channel, units, is_restocked, is_told };
        self.judge(now, &order.item, &event);
        Some(order)
    }

    /// A client of the API sets a quantity.
    pub(super) fn set(&mut self, now: u64, shop: usize, offer: &str, quantity: i64) {
        if self.shop(shop).show(offer, quantity, now) {
            self.was_set(now, shop, offer, quantity);
        }
    }

    /// A client of the API compares and sets quantities.
    pub(super) fn compare_and_set(
        &mut self,
        now: u64,
        shop: usize,
        rows: &[QuantityRow],
        key: &str,
    ) -> Vec<RowOutcome> {
        let storefront = self.shop(shop);
        let compared = |row: &QuantityRow| {
            let item = storefront.book.item_of(&offer_at(&row.place)).ok()?;
            Some(ComparedRow { item, from: Some(row.from), quantity: row.quantity })
        };
        let Some(compared) = rows.iter().map(compared).collect::<Option<Vec<_>>>() else {
            return vec![RowOutcome::Refused; rows.len()];
        };
        let result = storefront.book.compare_and_set(&compared, key, storefront.clock(now));
        for row in rows.iter().filter(|_| result.is_applied) {
            self.was_set(now, shop, &offer_at(&row.place), row.quantity);
        }
        call::outcomes(&result)
    }

    fn was_set(&mut self, now: u64, shop: usize, offer: &str, quantity: i64) {
        let (item, channel) = judged_as(self.shop(shop).kind, offer);
        self.judge(now, &item, &StockEvent::Set { channel, quantity });
    }

    /// Records that a push to an offer got no answer.
    pub(super) fn unanswered(&mut self, now: u64, shop: usize, offer: &str) {
        let (item, channel) = judged_as(self.shop(shop).kind, offer);
        self.judge(now, &item, &StockEvent::Unanswered { channel });
    }

    /// A person edits a quantity at the marketplace.
    pub(super) fn edit(&mut self, now: u64, shop: usize, sku: &str, by: i64) {
        let storefront = self.shop(shop);
        let (item, channel) = judged_as(storefront.kind, sku);
        let quantity = (storefront.shows(sku).unwrap_or(0) + by).max(0);
        if storefront.show(sku, quantity, now) {
            self.judge(now, &item, &StockEvent::Edited { channel, quantity });
        }
    }
}

impl World {
    /// The marketplaces of a run of this kind.
    pub(super) fn fronts(&mut self) -> &mut Storefronts {
        #[expect(clippy::expect_used, reason = "only runs with them ask for them")]
        self.storefronts.as_mut().expect("the run has storefronts")
    }
}

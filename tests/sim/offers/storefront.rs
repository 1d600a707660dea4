//! The marketplaces of a run that judges offers. The judge gets all their events.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use marketplace::{
    ComparedRow, OrderBook, OriginalOrder, SaleWay, SettingManner, ShopItem, ShopKind, ShopOptions,
};
use oracle::{JudgedItem, StockEvent, Webhook};
use state::command::Fact;

use super::api::APPLIED_LATE_MS_MAX;
use super::edits::{EDITED, EditTruth};
use super::judges::Judges;
use super::kinds::{
    COUNTER, KINDS, StorefrontKind, judged_as, judged_channels, offer_at, offers, place_of,
};
use super::order::StorefrontOrder;
use super::plain::PlainHub;
use super::troubles::{Trouble, Troubles, shop_of};
use super::warehouses::Layout;
use crate::LOCATION;
use crate::market::call;
use crate::world::World;
use connectors::{QuantityRow, RowOutcome};

/// Marketplaces with a counter sell one order in so many there.
const COUNTER_ONE_IN: usize = 4;
/// Time until a new order appears in lists. `WooCommerce` has one database, and lists it at once.
const LISTED_AFTER_MS: i64 = 2_000;
/// How long readings lack a setting, where they lag.
const READING_LAG_MS: u64 = 60_000;
/// The longest lag of the service's readings. They carry no time, so no hub can tell an old one from a new one sooner.
const READING_LAG_MS_MAX: u64 = 180_000;
/// The largest raise that eBay takes from a seller at the selling limit.
const RAISE_MAX: i64 = 3;

/// A customer's wish at one offer.
pub(super) struct Purchase {
    pub(super) shop: usize,
    pub(super) offer: String,
    pub(super) units: i64,
    /// False if the customer pays later.
    pub(super) is_paid: bool,
}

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
    pub(super) troubles: Troubles,
    pub(super) layout: Layout,
    /// True once the shops had the time to get their opening stock. Until then they refuse no quantity.
    pub(super) is_stocked: bool,
    /// The baseline hub, if it replaces the nodes.
    pub(super) plain: Option<PlainHub>,
    /// The findings of the nodes' audits, in words.
    pub(super) findings: Vec<String>,
    /// The number of questions that the nodes have asked.
    pub(super) questions: u64,
    /// The questions that no edit and no other program caused, in words.
    pub(super) needless: Vec<String>,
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
    /// How long its readings lack a setting.
    lag_ms: u64,
    offers: Vec<String>,
    /// When each order was placed, by its clock.
    placed: BTreeMap<u64, u64>,
    /// The offers that a person or another program has changed.
    pub(super) edited: BTreeMap<String, EditTruth>,
    /// The offers that a person has lowered by mistake.
    pub(super) lowered: Vec<String>,
    /// The offers that no push has set since another marketplace sold them.
    outdated: BTreeSet<String>,
    /// The units that each offer had ever sold at the pusher's last reading. Only eBay reports them.
    pub(super) sold: BTreeMap<String, i64>,
    /// The recent settings of each offer, if nothing but a lagging reading confirms them.
    unconfirmed: Option<BTreeMap<String, Vec<LaggedSetting>>>,
}

/// A setting that readings show only after a while.
struct LaggedSetting {
    at: u64,
    before: i64,
    quantity: i64,
    /// True once the pusher has had a reading that can only be newer.
    is_proven: bool,
}

impl LaggedSetting {
    /// Returns true if the offer may have had this quantity around the setting, with the sales before and after it.
    fn spans(&self, quantity: i64) -> bool {
        (self.before.min(self.quantity)..=self.before.max(self.quantity)).contains(&quantity)
    }
}

impl Storefront {
    fn new(
        kind: &'static StorefrontKind,
        opening: &[(JudgedItem, i64)],
        troubles: Troubles,
    ) -> Self {
        let offers: Vec<String> = opening.iter().flat_map(|(item, _)| offers(kind, item)).collect();
        let items = offers.iter().cloned().zip(1..);
        let items = items.map(|(sku, listing)| ShopItem { sku, listing, units: 0 }).collect();
        let lags =
            troubles.has(Trouble::Lag) && matches!(kind.shop, ShopKind::Walmart | ShopKind::Amazon);
        let lag_ms = if lags { READING_LAG_MS } else { 0 };
        let reading_lag = Duration::from_millis(lag_ms);
        let options = ShopOptions { items, reading_lag, ..ShopOptions::new(kind.name, kind.shop) };
        let book = OrderBook::new(&options);
        let answers_first = kind.shop.setting_manner() == SettingManner::AppliesLater;
        let unconfirmed = (lags && answers_first).then(BTreeMap::new);
        let (edited, sold) = (BTreeMap::new(), BTreeMap::new());
        Self {
            kind,
            book,
            clock_ahead: 0,
            down_until: 0,
            lag_ms,
            offers,
            placed: BTreeMap::new(),
            lowered: Vec::new(),
            outdated: BTreeSet::new(),
            edited,
            sold,
            unconfirmed,
        }
    }

    /// Notes a setting that is about to be applied. Returns the units that it takes off sale as far as a hub can know,
    /// and the time until a reading can prove that. `None` if the hub needs no such proof.
    fn note_lowering(&mut self, offer: &str, quantity: i64, now: u64) -> Option<(i64, u64)> {
        let before = self.shows(offer)?;
        let recent = self.unconfirmed.as_mut()?.entry(offer.into()).or_default();
        recent.retain(|old| now < old.at + READING_LAG_MS_MAX);
        // A setting that no reading has proven may still be applied over the sales since.
        let unproven = recent.iter().rev().take_while(|old| !old.is_proven);
        let units = unproven.map(|old| old.quantity).fold(before, i64::max) - quantity;
        // A reading of a quantity that the offer had before may be an old one.
        let is_ambiguous = recent.iter().any(|old| old.spans(quantity));
        recent.push(LaggedSetting { at: now, before, quantity, is_proven: false });
        (units > 0)
            .then_some((units, if is_ambiguous { READING_LAG_MS_MAX } else { READING_LAG_MS }))
    }

    /// Notes that a reading proves the newest setting, unless it is early or the offer had its quantity before.
    fn note_reading(&mut self, offer: &str, read: i64, now: u64) {
        let Some(recent) = self.unconfirmed.as_mut().and_then(|all| all.get_mut(offer)) else {
            return;
        };
        let is_ambiguous = recent.iter().any(|old| old.before == read);
        if let Some(last) = recent.last_mut() {
            last.is_proven |= !is_ambiguous && last.at + READING_LAG_MS <= now;
        }
    }

    /// The time that its clock shows.
    const fn clock(&self, now: u64) -> i64 {
        now.cast_signed() + self.clock_ahead
    }

    /// The true quantity of an offer, held units included.
    fn shows(&self, offer: &str) -> Option<i64> {
        self.book.item_of(offer).ok().map(|item| self.book.on_sale(item) + self.book.unpaid(item))
    }

    /// The quantity that its API reports for an offer.
    pub(super) fn reading(&self, offer: &str, now: u64) -> Option<i64> {
        let item = self.book.item_of(offer).ok()?;
        Some(self.book.reading(item, self.clock(now)))
    }

    /// Sets the quantity of an offer. Returns false if there is no such offer.
    fn show(&mut self, offer: &str, quantity: i64, now: u64) -> bool {
        let Ok(item) = self.book.item_of(offer) else { return false };
        self.book.set(item, quantity - self.book.unpaid(item), self.clock(now));
        true
    }

    /// Sells units of an offer, if it has enough on sale.
    fn sell(&mut self, purchase: &Purchase, now: u64) -> Option<StorefrontOrder> {
        let item = self.book.item_of(&purchase.offer).ok()?;
        let way = if purchase.is_paid { SaleWay::Online } else { SaleWay::Unpaid };
        let basket = [(item, u32::try_from(purchase.units).ok()?)];
        let (id, _) = self.book.place(&basket, way, self.clock(now)).ok()?;
        self.new_order(id, now)
    }

    /// An order that has just been placed.
    fn new_order(&mut self, id: u64, now: u64) -> Option<StorefrontOrder> {
        self.placed.insert(id, self.clock(now).cast_unsigned());
        self.order(id)
    }

    pub(super) fn order(&self, id: u64) -> Option<StorefrontOrder> {
        StorefrontOrder::of(self.kind, self.book.orders.get(&id)?, *self.placed.get(&id)?)
    }

    /// Orders that changed since a time, by time of change, from after one of them.
    pub(super) fn changes(
        &self,
        now: u64,
        since: u64,
        after: Option<(u64, u64)>,
    ) -> impl Iterator<Item = StorefrontOrder> {
        let (changed, id) = after.map_or((since, 0), |(changed, id)| (changed, id + 1));
        let delay = if self.kind.shop == ShopKind::WooCommerce { 0 } else { LISTED_AFTER_MS };
        let listed =
            self.book.modified_between((changed.cast_signed(), id), self.clock(now) - delay);
        listed.filter_map(|order| self.order(order.id))
    }
}

impl Storefronts {
    pub(super) fn new(
        began: u64,
        judges: Judges,
        opening: &[(JudgedItem, i64)],
        troubles: Troubles,
    ) -> Self {
        let shop = |kind| Storefront::new(kind, opening, troubles);
        let shops = KINDS.iter().map(shop).collect();
        Self {
            began,
            judges,
            shops,
            story: None,
            is_selling: true,
            troubles,
            layout: Layout::default(),
            is_stocked: false,
            plain: None,
            findings: Vec::new(),
            questions: 0,
            needless: Vec::new(),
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

    /// Passes an event about an offer to the judge. `event` gets the name of the offer's channel.
    fn judge_offer(
        &mut self,
        now: u64,
        shop: usize,
        offer: &str,
        event: impl FnOnce(String) -> StockEvent,
    ) {
        let (item, channel) = judged_as(self.shop(shop).kind, offer);
        self.judge(now, &item, &event(channel));
    }

    /// The offer of a SKU that the next customer takes. Customers use all places and all listings.
    pub(super) fn chosen_offer(&mut self, shop: usize, sku: &str) -> String {
        let kind = self.shop(shop).kind;
        let turn = usize::try_from(self.orders).unwrap_or(0);
        let is_at_counter = kind.has_counter && turn.is_multiple_of(COUNTER_ONE_IN);
        let location = if is_at_counter { COUNTER } else { LOCATION };
        let mut found = offers(kind, &JudgedItem::new(sku, location));
        found.swap_remove(turn % found.len())
    }

    /// A customer buys, if the marketplace has enough units on sale. Returns the order, if there is one.
    pub(super) fn sell(
        &mut self,
        now: u64,
        purchase: &Purchase,
        webhook: Webhook,
    ) -> Option<StorefrontOrder> {
        let Purchase { shop, ref offer, units, is_paid } = *purchase;
        let order = self.shop(shop).sell(purchase, now);
        self.orders += u64::from(order.is_some());
        if let Some(order) = order.as_ref().filter(|order| order.item.location == LOCATION) {
            for other in (0..KINDS.len()).filter(|other| *other != shop) {
                self.shop(other).outdated.insert(order.item.sku.clone());
            }
        }
        self.judge_offer(now, shop, offer, |channel| match order {
            None => StockEvent::TurnedAway { channel, units },
            Some(_) if is_paid => StockEvent::Sold { channel, units, webhook },
            Some(_) => StockEvent::Held { channel, units, webhook },
        });
        let is_at_counter = order.as_ref().filter(|order| order.item.location == COUNTER);
        if let Some(order) = is_at_counter
            && self.troubles.loses_webhooks()
        {
            for (location, units) in [(LOCATION, units), (COUNTER, -units)] {
                let channel = self.shop(shop).kind.name.into();
                let event = StockEvent::Unplaced { channel, units, webhook };
                self.judge(now, &JudgedItem::new(&order.item.sku, location), &event);
            }
        }
        order
    }

    /// A customer cancels an order.
    pub(super) fn cancel(
        &mut self,
        now: u64,
        shop: usize,
        id: u64,
        is_restocked: bool,
        webhook: Webhook,
    ) -> Option<StorefrontOrder> {
        let storefront = self.shop(shop);
        storefront.book.cancel(id, is_restocked, storefront.clock(now)).ok()?;
        let order = storefront.order(id)?;
        let (units, for_ms) = (order.units, storefront.lag_ms);
        if !is_restocked && for_ms > 0 {
            let event = |channel| StockEvent::NotRestocked { channel, units, for_ms };
            self.judge_offer(now, shop, &order.offer, event);
        }
        let is_edited = EDITED.iter().any(|(kind, _)| shop_of(*kind) == shop);
        if is_restocked && is_edited && self.troubles.has(Trouble::Edits) {
            // A typed number includes the restock, so the stock on hand is too high until its order arrives.
            let event = |channel| StockEvent::Misleading { channel, units, webhook };
            self.judge_offer(now, shop_of(ShopKind::Odoo), &order.item.sku, event);
        }
        let event = |channel| StockEvent::Cancelled { channel, units, is_restocked, webhook };
        self.judge_offer(now, shop, &order.offer, event);
        Some(order)
    }

    /// An unpaid order is paid or cancelled.
    pub(super) fn end_hold(
        &mut self,
        now: u64,
        shop: usize,
        id: u64,
        is_paid: bool,
        webhook: Webhook,
    ) -> Option<StorefrontOrder> {
        let storefront = self.shop(shop);
        let (clock, book) = (storefront.clock(now), &mut storefront.book);
        if is_paid { book.pay(id, clock) } else { book.cancel(id, true, clock) }.ok()?;
        let order = storefront.order(id)?;
        let units = order.units;
        let event = |channel| StockEvent::HoldEnded { channel, units, is_paid, webhook };
        self.judge_offer(now, shop, &order.offer, event);
        Some(order)
    }

    /// An app copies the order of a marketplace into a shop.
    pub(super) fn copy(
        &mut self,
        now: u64,
        shop: usize,
        source: ShopKind,
        order: &StorefrontOrder,
        webhook: Webhook,
    ) -> Option<StorefrontOrder> {
        let (storefront, units) = (self.shop(shop), order.units);
        let line = (storefront.book.item_of(&order.offer).ok()?, u32::try_from(units).ok()?);
        let original = OriginalOrder { source, number: order.id.to_string() };
        let (id, _) = storefront.book.copy(original, line, storefront.clock(now)).ok()?;
        let event = |channel| StockEvent::Copied { channel, units, webhook };
        self.judge_offer(now, shop, &order.offer, event);
        self.shop(shop).new_order(id, now)
    }

    /// The pusher reads a quantity.
    pub(super) fn read(&mut self, now: u64, shop: usize, offer: &str) -> Option<i64> {
        let storefront = self.shop(shop);
        let read = storefront.reading(offer, now)?;
        if storefront.edited.contains_key(offer) && storefront.shows(offer) == Some(read) {
            self.judge_offer(now, shop, offer, |channel| StockEvent::Noticed { channel });
        }
        let storefront = self.shop(shop);
        storefront.note_reading(offer, read, now);
        if storefront.kind.shop == ShopKind::Ebay {
            let item = storefront.book.item_of(offer).ok()?;
            storefront.sold.insert(offer.into(), storefront.book.units_sold(item));
        }
        Some(read)
    }

    /// Refuses a quantity if it is above the marketplace's selling limit, and returns true then.
    pub(super) fn refuses(&mut self, now: u64, shop: usize, offer: &str, quantity: i64) -> bool {
        let has_limit = self.is_stocked && self.troubles.has(Trouble::Limit);
        let storefront = self.shop(shop);
        let is_over_limit = has_limit
            && storefront.kind.shop == ShopKind::Ebay
            && storefront.shows(offer).is_some_and(|shown| quantity > shown + RAISE_MAX);
        if is_over_limit {
            let event = |channel| StockEvent::Limited { channel, raise_max: RAISE_MAX };
            self.judge_offer(now, shop, offer, event);
        }
        is_over_limit
    }

    /// Records that a marketplace left an offer out of its answer.
    pub(super) fn refused(&mut self, now: u64, shop: usize, offer: &str) {
        self.judge_offer(now, shop, offer, |channel| StockEvent::Refused { channel });
    }

    /// Another program sets all offers of a marketplace.
    pub(super) fn overwrite(&mut self, now: u64, shop: usize, quantity: i64) {
        for offer in self.shop(shop).offers.clone() {
            self.shop(shop).show(&offer, quantity, now);
            let event = |channel| StockEvent::Overwritten { channel, quantity };
            self.judge_offer(now, shop, &offer, event);
            self.shop(shop).edited.insert(offer, EditTruth::Mistake);
        }
    }

    /// A client of the API sets a quantity.
    pub(super) fn set(&mut self, now: u64, shop: usize, offer: &str, quantity: i64) {
        if let Some((units, for_ms)) = self.shop(shop).note_lowering(offer, quantity, now) {
            let event = |channel| StockEvent::Unconfirmed { channel, units, for_ms };
            self.judge_offer(now, shop, offer, event);
        }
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
        if result.is_applied {
            for row in rows {
                self.was_set(now, shop, &offer_at(&row.place), row.quantity);
            }
        }
        call::outcomes(&result)
    }

    fn was_set(&mut self, now: u64, shop: usize, offer: &str, quantity: i64) {
        self.shop(shop).outdated.remove(offer);
        self.judge_offer(now, shop, offer, |channel| StockEvent::Set { channel, quantity });
    }

    /// Records that a push will get no answer, and that its sender waits for one until a time.
    pub(super) fn unanswered(&mut self, now: u64, shop: usize, rows: &[(String, i64)], until: u64) {
        for (offer, quantity) in rows {
            let (quantity, for_ms) = (*quantity, APPLIED_LATE_MS_MAX);
            let event = |channel| StockEvent::Unanswered { channel, quantity, for_ms };
            self.judge_offer(now, shop, offer, event);
        }
        let (names, until) = (judged_channels(self.shop(shop).kind), until - self.began);
        self.judges.each(|judge| names.iter().for_each(|name| judge.stalls(name, until)));
    }

    /// Carries out a push whose sender has given up. The units that it takes off an offer look like a sale.
    pub(super) fn land_late<T>(
        &mut self,
        now: u64,
        shop: usize,
        rows: &[(String, i64)],
        carry_out: impl FnOnce(&mut Self) -> T,
    ) -> T {
        let before: Vec<_> = rows.iter().map(|(offer, _)| self.shop(shop).shows(offer)).collect();
        let result = carry_out(self);
        let applies_later =
            self.shop(shop).kind.shop.setting_manner() == SettingManner::AppliesLater;
        for ((offer, sent), before) in rows.iter().zip(before) {
            let after = if applies_later { Some(*sent) } else { self.shop(shop).shows(offer) };
            let units = after.zip(before).map_or(0, |(new, old)| new - old);
            if units < 0 {
                let webhook = Webhook::Lost;
                let event = |channel| StockEvent::Misleading { channel, units, webhook };
                self.judge_offer(now, shop, offer, event);
            }
        }
        result
    }

    /// Returns true if an offer shows all units that can truly be sold, and was pushed since the last sale elsewhere.
    /// In `split`, it is always true.
    pub(super) fn shows_stock(&mut self, shop: usize, offer: &str) -> bool {
        let stock = self.judges.available(&JudgedItem::new(offer, LOCATION));
        let Storefront { book, outdated, .. } = self.shop(shop);
        let is_equal = book.item_of(offer).is_ok_and(|item| book.on_sale(item) == stock);
        is_equal && !outdated.contains(offer) || self.judges.is_split
    }

    /// The merchant answers that the stock is right, and not an offer's edit.
    pub(super) fn rejected(&mut self, now: u64, shop: usize, offer: &str) {
        self.judge_offer(now, shop, offer, |channel| StockEvent::Rejected { channel });
    }

    /// A person adds delivered units to an offer, or takes broken ones off. Returns the fact of its webhook.
    pub(super) fn type_in(
        &mut self,
        now: u64,
        shop: usize,
        offer: &str,
        units: i64,
    ) -> Option<Fact> {
        let storefront = self.shop(shop);
        let quantity = Some(storefront.shows(offer)? + units).filter(|quantity| *quantity >= 0)?;
        storefront.show(offer, quantity, now);
        storefront.edited.insert(offer.into(), EditTruth::Unrecorded);
        let location = place_of(storefront.kind, offer).map(Into::into);
        let version = storefront.clock(now).cast_unsigned();
        self.judge_offer(now, shop, offer, |channel| StockEvent::Typed { channel, units });
        Some(Fact::Shown { listing: offer.into(), sku: None, location, quantity, version })
    }

    /// A person edits a quantity at the marketplace by mistake.
    pub(super) fn edit(&mut self, now: u64, shop: usize, sku: &str, by: i64) {
        let storefront = self.shop(shop);
        let (item, channel) = judged_as(storefront.kind, sku);
        let Some(shown) = storefront.shows(sku) else { return };
        let quantity = (shown + by).max(0);
        storefront.show(sku, quantity, now);
        storefront.edited.insert(sku.into(), EditTruth::Mistake);
        storefront.lowered.extend((quantity < shown).then(|| sku.into()));
        // A person's adjustment in a real ERP is a reported movement. Without one, either number may be right.
        let is_erp = storefront.kind.shows_on_hand();
        let event = match shown - quantity {
            ..=0 => StockEvent::Edited { channel, quantity },
            units if is_erp || self.layout.divides(&item) => StockEvent::Doubted { channel, units },
            units => StockEvent::Lowered { channel, units },
        };
        self.judge(now, &item, &event);
    }
}

impl World {
    /// The marketplaces of a run that judges offers.
    pub(super) fn fronts(&mut self) -> &mut Storefronts {
        #[expect(clippy::expect_used, reason = "only runs with them ask for them")]
        self.storefronts.as_mut().expect("the run has storefronts")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Amazon gets 5 units and sells out. A reading of 0 may be from before the raise, so a node rightly holds those units back,
    // and the judge must not blame the raises that wait for them.
    #[test]
    fn only_a_distinct_reading_proves_a_raise() {
        for (read, excused) in [(0, Some((5, READING_LAG_MS_MAX))), (2, None)] {
            let amazon = KINDS.iter().find(|kind| kind.shop == ShopKind::Amazon).unwrap();
            let opening = [(JudgedItem::new("MUG", crate::LOCATION), 5)];
            let mut shop = Storefront::new(amazon, &opening, Troubles::parse("lag").unwrap());
            let offer = shop.offers[0].clone();
            assert_eq!(shop.note_lowering(&offer, 5, 0), None);
            shop.note_reading(&offer, read, READING_LAG_MS);
            assert_eq!(shop.note_lowering(&offer, 0, READING_LAG_MS + 1), excused);
        }
    }
}

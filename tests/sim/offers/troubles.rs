//! What goes wrong in a run: faults of calls and webhooks, and what real marketplaces do.

use std::fmt;
use std::time::Duration;

use marketplace::ShopKind;
use marketplace::season::{SKUS, sku_name};
use oracle::Webhook;
use tokio::time::sleep;

use super::kinds::KINDS;
use super::order::StorefrontOrder;
use super::storefront::Purchase;
use super::telling::{self, tell};
use crate::world::{Sim, World};
use runtime::task;

/// How many of a hundred orders of `WooCommerce` are unpaid at first, and how many of these are paid later.
const UNPAID: u64 = 30;
const PAID: u64 = 70;
/// The longest time until an unpaid order is paid or cancelled.
const HELD_MS_MAX: u64 = 90_000;
/// How many of a hundred orders of a marketplace are copied into the shop.
const COPIED: u64 = 30;
/// The webhook of a restock that hides a sale, and the webhook of that sale.
pub(super) const RESTOCK_TOLD: Webhook = Webhook::Late(8_000);
const HIDDEN_SALE_TOLD: Webhook = Webhook::Late(30_000);
/// The time between two runs of the second program.
const WRITES_EVERY: Duration = Duration::from_secs(120);
/// The orders of a flash sale, and the time between two.
const FLASH_ORDERS: usize = 3 * SKUS;
const FLASH_GAP: Duration = Duration::from_millis(150);

/// One thing that goes wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trouble {
    /// Lost and late webhooks, calls without an answer, outages, edits by hand, and clocks apart.
    Faults,
    /// A fifth of the stock, so that SKUs sell out.
    Scarce,
    /// The webhooks of `WooCommerce` wait for a queue that runs once a minute.
    Queue,
    /// `WooCommerce` holds units for unpaid orders.
    Unpaid,
    /// Restocked units are sold again before either event is told.
    Restock,
    /// eBay refuses large raises.
    Limit,
    /// Walmart's answers leave out offers.
    Omitted,
    /// The readings of Walmart and Amazon lag behind their settings.
    Lag,
    /// Another program sets all offers of `WooCommerce` to 0.
    Writer,
    /// An app copies orders of the marketplaces into Shopify.
    Copies,
    /// Flash sales whose webhooks are all lost.
    Flash,
    /// The merchant types deliveries and breakages into two shops. Webhooks are late and lost.
    Edits,
}

const NAMES: [(Trouble, &str); 12] = [
    (Trouble::Faults, "faults"),
    (Trouble::Scarce, "scarce"),
    (Trouble::Queue, "queue"),
    (Trouble::Unpaid, "unpaid"),
    (Trouble::Restock, "restock"),
    (Trouble::Limit, "limit"),
    (Trouble::Omitted, "omitted"),
    (Trouble::Lag, "lag"),
    (Trouble::Writer, "writer"),
    (Trouble::Copies, "copies"),
    (Trouble::Flash, "flash"),
    (Trouble::Edits, "edits"),
];

impl Trouble {
    #[expect(clippy::as_conversions, reason = "there are fewer than 16 variants")]
    const fn bit(self) -> u16 {
        1 << self as u16
    }
}

/// The troubles of one run, one bit each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Troubles(u16);

impl Troubles {
    /// The name of a run without any.
    const CALM: &str = "calm";

    /// Parses names that are joined by `+`.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let mut troubles = Self::default();
        for name in text.split('+').filter(|name| *name != Self::CALM) {
            let Some((trouble, _)) = NAMES.iter().find(|(_, known)| *known == name) else {
                let known = NAMES.map(|(_, name)| name).join(", ");
                return Err(format!("known are {}, {known}", Self::CALM));
            };
            troubles.0 |= trouble.bit();
        }
        Ok(troubles)
    }

    pub(super) const fn has(self, trouble: Trouble) -> bool {
        self.0 & trouble.bit() != 0
    }

    /// Returns true if some webhooks are late or lost.
    pub(super) const fn loses_webhooks(self) -> bool {
        self.has(Trouble::Faults) || self.has(Trouble::Edits)
    }

    pub(super) const fn is_calm(self) -> bool {
        self.0 == 0
    }
}

impl fmt::Display for Troubles {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = NAMES.iter().filter(|(trouble, _)| self.has(*trouble));
        let names = names.map(|(_, name)| *name).collect::<Vec<_>>().join("+");
        to.write_str(if self.is_calm() { Self::CALM } else { &names })
    }
}

/// The index of the marketplace of a kind.
pub(super) fn shop_of(kind: ShopKind) -> usize {
    KINDS.iter().position(|storefront_kind| storefront_kind.shop == kind).unwrap_or(0)
}

/// The time after the last customer within which all orders are paid or cancelled.
pub(super) const fn aftermath(troubles: Troubles) -> Duration {
    Duration::from_millis(if troubles.has(Trouble::Unpaid) { HELD_MS_MAX } else { 0 })
}

/// Starts the troubles that need no customer, for sales that last so long.
pub(super) fn start(sim: &Sim, troubles: Troubles, lasts: Duration) {
    if troubles.has(Trouble::Writer) {
        task::spawn(overwrite(sim.clone(), lasts / 4));
    }
    task::spawn(super::edits::work(sim.clone()));
    if troubles.has(Trouble::Flash) {
        task::spawn(flash_sale(sim.clone(), ShopKind::Shopify, lasts / 3));
        task::spawn(flash_sale(sim.clone(), ShopKind::WooCommerce, lasts * 2 / 3));
    }
}

/// Another program sets all offers of a shop to 0, again and again while customers buy.
async fn overwrite(sim: Sim, after: Duration) {
    sleep(after).await;
    while sim.with(|world| world.fronts().is_selling) {
        sim.with(|world| {
            let now = world.now;
            world.fronts().overwrite(now, shop_of(ShopKind::WooCommerce), 0);
        });
        sleep(WRITES_EVERY).await;
    }
}

async fn flash_sale(sim: Sim, kind: ShopKind, after: Duration) {
    sleep(after).await;
    for n in 0..FLASH_ORDERS {
        sim.with(|world| {
            let (now, fronts, shop) = (world.now, world.fronts(), shop_of(kind));
            let offer = fronts.chosen_offer(shop, &sku_name(n % SKUS));
            fronts.sell(now, &Purchase { shop, offer, units: 1, is_paid: true }, Webhook::Lost);
        });
        sleep(FLASH_GAP).await;
    }
}

/// Returns true if the customer of the next order at a marketplace pays at once.
pub(super) fn pays_at_once(world: &mut World, shop: usize) -> bool {
    let may_wait = world.fronts().troubles.has(Trouble::Unpaid);
    !(may_wait && shop == shop_of(ShopKind::WooCommerce) && world.dice.below(100) < UNPAID)
}

/// The customer of an unpaid order pays after a while, or gives up.
pub(super) async fn end_hold(sim: Sim, shop: usize, order: u64) {
    let after = sim.with(|world| world.between(10_000, HELD_MS_MAX));
    sleep(after).await;
    sim.with(|world| {
        let (now, is_paid) = (world.now, world.dice.below(100) < PAID);
        let webhook = telling::fate(world, shop);
        let order = world.fronts().end_hold(now, shop, order, is_paid, webhook);
        tell(&sim, world, shop, order, webhook);
    });
}

/// Another customer buys the units of a cancelled order.
pub(super) async fn sell_again(sim: Sim, shop: usize, cancelled: StorefrontOrder) {
    sleep(Duration::from_secs(1)).await;
    sim.with(|world| {
        let (now, StorefrontOrder { offer, units, .. }) = (world.now, cancelled);
        let purchase = Purchase { shop, offer, units, is_paid: true };
        let order = world.fronts().sell(now, &purchase, HIDDEN_SALE_TOLD);
        tell(&sim, world, shop, order, HIDDEN_SALE_TOLD);
    });
}

/// An app may copy a marketplace's order into the shop, sooner or later than the order's own webhook comes.
pub(super) fn copy_perhaps(sim: &Sim, world: &mut World, shop: usize, order: StorefrontOrder) {
    let source = world.fronts().shop(shop).kind.shop;
    let is_marketplace = matches!(source, ShopKind::Amazon | ShopKind::Ebay | ShopKind::Walmart);
    if !world.fronts().troubles.has(Trouble::Copies)
        || !is_marketplace
        || world.dice.below(100) >= COPIED
    {
        return;
    }
    let (sim, after) = (sim.clone(), world.between(0, 10_000));
    task::spawn(async move {
        sleep(after).await;
        sim.with(|world| {
            let (now, shop) = (world.now, shop_of(ShopKind::Shopify));
            let webhook = telling::fate(world, shop);
            let copy = world.fronts().copy(now, shop, source, &order, webhook);
            tell(&sim, world, shop, copy, webhook);
        });
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    // A mistyped name must not give a run in which nothing goes wrong.
    #[test]
    fn names_are_joined_and_checked() {
        let parsed = |text| Troubles::parse(text).map(|troubles| troubles.to_string());
        assert_eq!(parsed("lag+faults"), Ok("faults+lag".into()));
        assert_eq!(parsed("calm"), Ok("calm".into()));
        assert!(parsed("lag+").is_err() && parsed("lags").is_err());
    }
}

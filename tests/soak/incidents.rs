//! Events after which sold or missing units could return to sale. They run side by side, each on its own SKU.
//!
//! A shop whose orders fail is not raised. So the other incidents need no raise from [`ORDERS_FAIL_AT`] until its orders work again.

use std::time::Duration;

use futures::future::{join, join_all};
use marketplace::ShopKind::{Amazon, Ebay, Shopify, Walmart, WooCommerce};
use marketplace::walmart::ShippedUnits;
use marketplace::{ShopError, ShopFaults, ShopItem, ShopKind, SimulatedShop};
use oracle::{Millis, Units};
use runtime::clock::now_ms;

use crate::merchant::{Answer, LOOK_INTERVAL, Merchant};
use crate::plan::{MINUTE, Setup};
use crate::story::{Effect, Outcome, Story};

/// Minutes of the phase.
const ORDERS_FAIL_AT: u64 = 38;
const END: u64 = 110;
/// The time until all shops show a change that a webhook, a quick poll or a read of the last units finds.
const PROMPT: Millis = 3 * MINUTE;
/// The same for a full poll or a drift check.
const SLOW: Millis = 12 * MINUTE;

#[derive(Clone, Copy)]
enum Incident {
    /// At a shop, from a minute of the phase.
    OutOfStock(ShopKind, u64),
    UnpaidPurchase,
    ChangingOrder,
    Draft {
        is_paid: bool,
    },
    OldQuantity,
    LateUpdate,
    Blocked,
    Shipments,
    OrdersFail,
    Refill,
}

/// Each incident with its SKU, listing and stock. Multiples of 5 are listings of eBay's Inventory API.
const INCIDENTS: [(Incident, &str, u64, Units); 15] = [
    (Incident::OutOfStock(Amazon, 0), "OUT-OF-STOCK-AMAZON", 900_001, 1),
    (Incident::OutOfStock(Ebay, 1), "OUT-OF-STOCK-EBAY", 900_002, 1),
    (Incident::OutOfStock(Walmart, 2), "OUT-OF-STOCK-WALMART", 900_003, 1),
    (Incident::OutOfStock(Shopify, 3), "OUT-OF-STOCK-SHOPIFY", 900_004, 1),
    (Incident::UnpaidPurchase, "UNPAID-INVENTORY-API", 900_005, 3),
    (Incident::UnpaidPurchase, "UNPAID-SELLER-HUB", 900_006, 3),
    (Incident::Draft { is_paid: true }, "DRAFT-PAID", 900_007, 5),
    (Incident::Draft { is_paid: false }, "DRAFT-DELETED", 900_008, 5),
    (Incident::OldQuantity, "OLD-QUANTITY", 900_009, 5),
    (Incident::LateUpdate, "LATE-UPDATE", 900_010, 8),
    (Incident::Blocked, "CANNOT-BE-BOUGHT", 900_011, 8),
    (Incident::Shipments, "WALMART-SHIPMENTS", 900_012, 20),
    (Incident::OrdersFail, "ORDERS-FAIL", 900_013, 8),
    (Incident::ChangingOrder, "CHANGING-ORDER", 900_014, 3),
    (Incident::Refill, "REFILLED", 900_015, 0),
];

/// The items that only incidents use.
pub(crate) fn items() -> Vec<ShopItem> {
    INCIDENTS.map(|(_, sku, listing, units)| ShopItem { sku: sku.into(), listing, units }).into()
}

pub(crate) async fn play_all(
    shops: &[SimulatedShop],
    merchant: &Merchant,
    setup: Setup,
) -> Vec<Outcome> {
    let (items, end) = (items(), now_ms() + END * MINUTE);
    let mut stories = Vec::new();
    for ((incident, ..), item) in INCIDENTS.into_iter().zip(&items) {
        stories.push(play(incident, Story::new(shops, merchant, item), setup));
    }
    let looks = async {
        while now_ms() < end {
            merchant.look().await;
            tokio::time::sleep(Duration::from_millis(LOOK_INTERVAL)).await;
        }
    };
    let (outcomes, ()) = join(join_all(stories), looks).await;
    outcomes
}

async fn play(incident: Incident, mut story: Story<'_>, setup: Setup) -> Outcome {
    let played = match incident {
        Incident::OutOfStock(kind, from) => out_of_stock(&mut story, kind, from).await,
        Incident::UnpaidPurchase => unpaid_purchase(&mut story).await,
        Incident::ChangingOrder => changing_order(&mut story).await,
        Incident::Draft { is_paid } => draft(&mut story, is_paid, setup).await,
        Incident::OldQuantity => old_quantity(&mut story).await,
        Incident::LateUpdate => late_update(&mut story).await,
        Incident::Blocked => blocked(&mut story).await,
        Incident::Shipments => shipments(&mut story).await,
        Incident::OrdersFail => orders_fail(&mut story).await,
        Incident::Refill => refill(&mut story, setup).await,
    };
    match played {
        Ok(()) => story.rest(END).await,
        Err(error) => story.miss(&format!("the shop refuses the next event: {error}")),
    }
    story.outcome
}

/// The last unit sells, and is not on the shelf. A count later finds two elsewhere.
async fn out_of_stock(story: &mut Story<'_>, kind: ShopKind, from: u64) -> Result<(), ShopError> {
    let (shop, sku) = (story.shop(kind), story.sku());
    story.rest(from).await;
    let order = shop.sell_one(sku, 1)?;
    if shop.open_orders().iter().any(|open| open.id == order && !open.is_paid) {
        shop.pay(order)?;
    }
    story.step("sold", Effect { stock: 0, within: PROMPT, until: from + 12 }).await;
    shop.cancel_out_of_stock(order)?;
    story.step("cancelled", Effect { stock: 0, within: SLOW, until: from + 26 }).await;
    story.alert("recount").await;
    story.merchant.count(sku, 2).await;
    story.step("counted", Effect { stock: 2, within: 0, until: ORDERS_FAIL_AT }).await;
    Ok(())
}

/// The purchase outlasts the 65 minutes for which an order is awaited. Its payment takes no second unit.
async fn unpaid_purchase(story: &mut Story<'_>) -> Result<(), ShopError> {
    let shop = story.shop(Ebay);
    let order = shop.check_out(&[(story.sku(), 1)])?;
    story.step("bought", Effect { stock: 2, within: PROMPT, until: 73 }).await;
    shop.pay(order)?;
    story.step("paid", Effect { stock: 2, within: 0, until: 80 }).await;
    Ok(())
}

/// Each change hides an Amazon order from the list of changes for 2 minutes, so no poll of that list finds this one.
async fn changing_order(story: &mut Story<'_>) -> Result<(), ShopError> {
    let shop = story.shop(Amazon);
    let order = shop.sell_one(story.sku(), 1)?;
    let changes = async {
        for _ in 0..12 {
            tokio::time::sleep(Duration::from_millis(MINUTE)).await;
            shop.pay(order)?;
        }
        Ok(())
    };
    join(changes, story.step("sold", Effect { stock: 2, within: PROMPT, until: 20 })).await.0
}

async fn draft(story: &mut Story<'_>, is_paid: bool, setup: Setup) -> Result<(), ShopError> {
    let (shop, sku) = (story.shop(Shopify), story.sku());
    let within = if setup == Setup::Webhooks { PROMPT } else { SLOW };
    shop.hold(sku, 4)?;
    story.step("reserved", Effect { stock: 1, within, until: 21 }).await;
    shop.hold(sku, 0)?;
    if is_paid {
        shop.sell_one(sku, 4)?;
    }
    let (name, stock) = if is_paid { ("paid", 1) } else { ("deleted", 5) };
    story.step(name, Effect { stock, within: 0, until: ORDERS_FAIL_AT }).await;
    Ok(())
}

/// An old export is imported, without a webhook. Only a person knows that it was no receipt.
async fn old_quantity(story: &mut Story<'_>) -> Result<(), ShopError> {
    let (shop, sku) = (story.shop(WooCommerce), story.sku());
    shop.sell_one(sku, 5)?;
    story.step("sold", Effect { stock: 0, within: PROMPT, until: 20 }).await;
    shop.set_available(sku, 5)?;
    story.step("written back", Effect { stock: 0, within: MINUTE, until: 36 }).await;
    if let Some(alert) = story.alert("drift").await {
        story.merchant.answer(&alert, Answer::StockIsRight).await;
    }
    Ok(())
}

/// An update times out at the gateway, and lands after the update for the next sale. It is a difference, so it takes the
/// sold units off a second time. They must return to sale without a question.
async fn late_update(story: &mut Story<'_>) -> Result<(), ShopError> {
    let (slow, other, sku) = (story.shop(WooCommerce), story.shop(Shopify), story.sku());
    // No other incident has a push in this minute, which could share the call.
    story.rest(18).await;
    slow.delay_next_update(story.item.listing, Duration::from_millis(9 * MINUTE));
    other.sell_one(sku, 3)?;
    story.step("sold", Effect { stock: 5, within: PROMPT, until: 22 }).await;
    other.sell_one(sku, 2)?;
    story.step("sold again", Effect { stock: 3, within: PROMPT, until: 26 }).await;
    let (earlier, deadline) = (slow.pushes().len(), now_ms() + MINUTE + PROMPT);
    while !slow
        .pushes_from(earlier)
        .iter()
        .any(|push| push.sku == sku && push.applied && (push.from, push.to) == (3, 0))
    {
        if now_ms() >= deadline {
            story.miss("the late update has not landed");
            break;
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    story.step("landed", Effect { stock: 3, within: 0, until: ORDERS_FAIL_AT }).await;
    Ok(())
}

/// The merchant requests the audit, because the hourly one may come while the shop's orders fail.
async fn blocked(story: &mut Story<'_>) -> Result<(), ShopError> {
    let (shop, sku) = (story.shop(WooCommerce), story.sku());
    story.rest(5).await;
    shop.set_marked_out_of_stock(sku, true)?;
    story.merchant.request_audit(shop).await;
    story.step("blocked", Effect { stock: 8, within: 0, until: 16 }).await;
    story.alert("listing_blocked").await;
    shop.set_marked_out_of_stock(sku, false)?;
    story.step("fixed", Effect { stock: 8, within: 0, until: ORDERS_FAIL_AT }).await;
    Ok(())
}

/// No shipment raises the offer above the stock. If the account deducts shipped units, the node holds no units back
/// after the first shipment.
async fn shipments(story: &mut Story<'_>) -> Result<(), ShopError> {
    let (shop, sku) = (story.shop(Walmart), story.sku());
    let (first_room, second_room) = match shop.options().walmart_shipped {
        // The node may have stopped holding units back during the ordinary days.
        ShippedUnits::Deducted => (0..=2, 0..=0),
        ShippedUnits::Resold => (2..=2, 2..=2),
    };
    for (from, stock, room) in [(0, 18, first_room), (20, 16, second_room)] {
        let order = shop.sell_one(sku, 2)?;
        story.walmart_room = room;
        story.step("sold", Effect { stock, within: PROMPT, until: from + 8 }).await;
        shop.ship(order)?;
        story.walmart_room = 0..=0;
        story.step("shipped", Effect { stock, within: 0, until: from + 20 }).await;
    }
    Ok(())
}

/// A shop sells out, and only its quantity shows that, for longer than the 15 minutes for which an order is awaited.
async fn orders_fail(story: &mut Story<'_>) -> Result<(), ShopError> {
    let (shop, sku) = (story.shop(WooCommerce), story.sku());
    story.rest(ORDERS_FAIL_AT).await;
    shop.set_failing_path(Some("/wp-json/wc/v3/orders"));
    shop.set_faults(ShopFaults { drop: 1.0, ..shop.faults() });
    shop.sell_one(sku, 8)?;
    shop.set_faults(shop.options().faults.clone());
    story.step("sold", Effect { stock: 0, within: SLOW, until: 66 }).await;
    story.alert("shop_failing").await;
    shop.set_failing_path(None);
    story.step("orders work", Effect { stock: 0, within: 0, until: 74 }).await;
    // The 8 sold units are still on the shelf. They must count once, and raises must resume.
    story.merchant.count(sku, 10).await;
    story.step("counted", Effect { stock: 2, within: 0, until: 80 }).await;
    Ok(())
}

/// A delivery is typed into a shop that accepts edits, and sells out. The next one has the same size, like another app's write
/// of the old quantity. So it goes on sale only once the merchant confirms it.
async fn refill(story: &mut Story<'_>, setup: Setup) -> Result<(), ShopError> {
    let (shop, sku) = (story.shop(Shopify), story.sku());
    let within = if setup == Setup::Webhooks { PROMPT } else { SLOW };
    // The mode applies to the whole shop, so its other incidents must be over.
    story.rest(60).await;
    story.merchant.accept_edits(shop).await;
    story.rest(62).await;
    shop.set_available(sku, 12)?;
    story.step("typed", Effect { stock: 12, within: 0, until: 79 }).await;
    shop.sell_one(sku, 12)?;
    story.step("sold", Effect { stock: 0, within: PROMPT, until: 83 }).await;
    shop.set_available(sku, 12)?;
    story.step("typed again", Effect { stock: 0, within, until: 99 }).await;
    if let Some(alert) = story.alert("drift").await {
        story.merchant.answer(&alert, Answer::ShopIsRight).await;
    }
    story.step("confirmed", Effect { stock: 12, within: 0, until: END }).await;
    Ok(())
}

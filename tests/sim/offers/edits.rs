//! A merchant who answers the hub's questions truthfully. With `edits`, the merchant also types deliveries and breakages into
//! the shops' admins, and tells the hub nothing else.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::codec;
use marketplace::ShopKind;
use marketplace::season::{SKUS, sku_name};
use oracle::JudgedItem;
use state::Command;
use state::command::{ApiRequest, MovementRequest, Movements, StockCount};
use state::ledger::MovementKind;
use state::listing::ListingId;
use tokio::time::{Instant, sleep};

use super::kinds::{KINDS, offer_of};
use super::telling;
use super::troubles::{Trouble, shop_of};
use crate::LOCATION;
use crate::actors::clients::requested;
use crate::world::{Sim, World};
use runtime::task;

/// The shops in which the merchant works, with their settings of `edits`.
pub(super) const EDITED: [(ShopKind, &str); 2] =
    [(ShopKind::Shopify, "ask"), (ShopKind::WooCommerce, "accept")];
/// The time between two edits, and between two looks at the questions.
const ROUND: Duration = Duration::from_secs(10);
/// How often in a round the merchant looks whether a shop shows the stock.
const TRIES: u32 = 50;
/// The time that buyers at eBay have to pay, and the 5 minutes of an adjustment.
const PAID_WITHIN: Duration = Duration::from_secs(3_600 + 300);
/// The least units of a delivery, and the most of a breakage.
const DELIVERED_MIN: i64 = 12;
const BROKEN_MAX: u64 = 4;
/// The merchant does the requested counts this many rounds after the last customer, when all edits are recorded.
const ROUNDS_UNTIL_COUNT: u32 = 60;

/// The truth behind the last change of an offer that was no order and no push.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EditTruth {
    /// A person's mistake, or another program. The stock did not change.
    Mistake,
    /// The stock changed, and the ledger lacks that.
    Unrecorded,
    /// The stock changed, and the ledger has followed.
    Recorded,
}

/// An open question about an offer.
struct Question {
    listing: ListingId,
    units: i64,
    /// True for a surplus that is only listed while its restock may be on its way.
    is_pending: bool,
    /// False while further units wait for orders. An order can split one decrease over two readings.
    is_complete: bool,
    shop: usize,
    offer: String,
}

/// Looks at the questions in each round. With `faults` they stay unanswered, so that the lower numbers must hold.
pub(super) async fn work(sim: Sim) {
    let (mut seen, mut typed, mut calm_rounds) = (BTreeSet::new(), 0, 0);
    loop {
        sleep(ROUND).await;
        sim.with(|world| {
            let troubles = world.fronts().troubles;
            note_recorded(world);
            for question in questions(world)
                .iter()
                .filter(|open| !open.is_pending && !seen.contains(&open.listing))
            {
                note_question(world, question);
            }
            if !troubles.has(Trouble::Faults) || troubles.has(Trouble::Edits) {
                answer(world);
            }
            seen = questions(world)
                .into_iter()
                .filter(|open| !open.is_pending)
                .map(|open| open.listing)
                .collect();
            if !troubles.has(Trouble::Edits) {
                return;
            }
            if world.fronts().is_selling {
                task::spawn(edit(sim.clone(), sku_name(typed % SKUS)));
                typed += 1;
                return;
            }
            calm_rounds += 1;
            if calm_rounds == ROUNDS_UNTIL_COUNT {
                count_on_request(world);
            }
        });
    }
}

/// Waits for the questions about decreases at eBay, which lists a purchase only once it is paid.
pub(super) async fn await_questions(sim: &Sim) {
    let (shop, until) = (shop_of(ShopKind::Ebay), Instant::now() + PAID_WITHIN);
    let is_unasked = |world: &mut World| {
        let open = questions(world);
        let is_asked = |offer: &String| {
            open.iter().any(|it| it.shop == shop && it.offer == *offer && it.is_complete)
        };
        world.fronts().plain.is_none() && !world.fronts().shop(shop).lowered.iter().all(is_asked)
    };
    while Instant::now() < until && sim.with(is_unasked) {
        sleep(ROUND).await;
    }
}

/// Answers all questions. Each mistake ends now, so units about which the hub never asked fail the run.
pub(super) fn answer_at_last(world: &mut World) {
    answer(world);
    let (now, fronts) = (world.now, world.fronts());
    for shop in 0..KINDS.len() {
        for (offer, truth) in fronts.shop(shop).edited.clone() {
            if truth == EditTruth::Mistake {
                fronts.rejected(now, shop, &offer);
            }
        }
    }
}

/// Types a change of the stock, at a moment when the shop shows that stock. At any other, no hub could tell whether the number
/// includes the other shops' latest sales.
async fn edit(sim: Sim, sku: String) {
    let (shop, units) = sim.with(|world| {
        let shop = EDITED.get(world.any(EDITED.len())).map_or(0, |(kind, _)| shop_of(*kind));
        let units = if world.dice.below(2) == 0 {
            DELIVERED_MIN + world.dice.below(40).cast_signed()
        } else {
            -1 - world.dice.below(BROKEN_MAX).cast_signed()
        };
        (shop, units)
    });
    for _ in 0..TRIES {
        if sim.with(|world| world.fronts().shows_stock(shop, &sku)) {
            return sim.with(|world| {
                let (now, webhook) = (world.now, telling::fate(world, shop));
                if let Some(fact) = world.fronts().type_in(now, shop, &sku, units) {
                    telling::tell_quantity(&sim, world, shop, fact, webhook);
                }
            });
        }
        sleep(ROUND / TRIES).await;
    }
}

fn questions(world: &World) -> Vec<Question> {
    let data = world.log.head.state.data();
    let open = data.drifts.by_listing.entries().iter().filter_map(|(id, drift)| {
        let shop = KINDS.iter().position(|kind| kind.name == id.channel())?;
        let listing = data.listing(id.channel(), &id.key.name(&id.sku))?;
        Some(Question {
            listing: id.clone(),
            units: drift.units,
            is_pending: drift.edit.units == 0,
            is_complete: listing.missing() == 0,
            shop,
            offer: offer_of(&listing.spec),
        })
    });
    open.collect()
}

/// Notes the typed changes that the ledger has by now. A further question about them is needless.
fn note_recorded(world: &mut World) {
    for shop in EDITED.map(|(kind, _)| shop_of(kind)) {
        let edited = world.fronts().shop(shop).edited.clone();
        for (sku, _) in edited.into_iter().filter(|(_, truth)| *truth == EditTruth::Unrecorded) {
            let level = world.log.head.state.data().level(&sku, LOCATION);
            let (recorded, fronts) = (level.map(|level| level.on_hand), world.fronts());
            if recorded == Some(fronts.judges.on_hand(&JudgedItem::new(&sku, LOCATION))) {
                fronts.shop(shop).edited.insert(sku, EditTruth::Recorded);
            }
        }
    }
}

fn note_question(world: &mut World, Question { listing, units, shop, offer, .. }: &Question) {
    let (now, fronts) = (world.now, world.fronts());
    fronts.questions += 1;
    if fronts.shop(*shop).edited.get(offer).is_none_or(|truth| *truth == EditTruth::Recorded) {
        let (channel, at) = (listing.channel(), now - fronts.began);
        fronts.needless.push(format!("{channel} at {at} ms: {units:+} of {offer}"));
    }
}

/// Answers "the shop is right" where the stock has really changed, and "my stock is right" everywhere else.
fn answer(world: &mut World) {
    for Question { listing, shop, offer, .. } in questions(world) {
        // An answer may have changed or ended the other questions about the same stock.
        let Some(open) = world.log.head.state.data().drifts.by_listing.get(&listing) else {
            continue;
        };
        let number = open.number;
        let (now, fronts) = (world.now, world.fronts());
        let truth = fronts.shop(shop).edited.get(&offer).copied();
        if truth == Some(EditTruth::Mistake) {
            fronts.rejected(now, shop, &offer);
        }
        let accept = truth == Some(EditTruth::Unrecorded);
        world.commit(now, codec::encode(&Command::Decide { drift: number, accept }));
    }
}

/// Counts the SKUs for which the hub asks.
fn count_on_request(world: &mut World) {
    for sku in (0..SKUS).map(sku_name) {
        let data = world.log.head.state.data();
        let Some(level) = data.level(&sku, LOCATION).filter(|level| data.needs_count(level)) else {
            continue;
        };
        let available = world.fronts().judges.available(&JudgedItem::new(&sku, LOCATION));
        let units = available + level.on_hand - level.available();
        let id = format!("recount of {sku}");
        let count = MovementRequest {
            count: Some(StockCount { units, index: u64::MAX }),
            ..requested(&id, MovementKind::Adjustment, (&sku, LOCATION), 0)
        };
        let asked = ApiRequest::Movements(Movements { atomic: false, movements: vec![count] });
        let request = Command::Request { idempotency: None, request: asked, token: None };
        world.commit(world.now, codec::encode(&request));
        world.fronts().questions += 1;
    }
}

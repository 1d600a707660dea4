//! Checks each guarantee against the nodes and the stores.

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;

use futures::FutureExt as _;
use testkit::agree;
use testkit::book::{Book, ledger};
use testkit::holders::Report;
use testkit::wan::Link;

use crate::UNITS;
use crate::clients::{self, Intrusion, Moved};
use crate::following::Following;
use crate::jobs::Done;
use crate::merchant::Count;
use crate::shops::Shop;
use crate::stores;
use crate::truth;
use crate::watch::Watched;
use crate::world::World;

/// The time after which no push to a store can still be in flight.
const LATER_S: i64 = 31 * 60;
/// The time after which eBay can list no order any more. It has an hour, because it lists a purchase once it is paid.
const ALL_LISTED_S: i64 = 65 * 60;
const _: () = assert!(LATER_S.unsigned_abs() * 1000 > state::limits::FEED_KEEP_MS);

/// The records of clients and stores.
pub(crate) struct Seen {
    pub(crate) book: Book,
    pub(crate) following: Following,
    pub(crate) held: Report,
    pub(crate) moved: Vec<Moved>,
    pub(crate) jobs: Done,
    pub(crate) count: Count,
    pub(crate) intruder: Intrusion,
    pub(crate) watched: Watched,
}

#[derive(Default)]
struct Verdict(Vec<String>);

impl Verdict {
    /// Runs a check. Records its result, or the reason why it failed.
    async fn judge(&mut self, promise: &str, check: impl Future<Output = String>) {
        match AssertUnwindSafe(check).catch_unwind().await {
            Ok(found) => println!("  kept    {promise}: {found}"),
            Err(panic) => {
                let text = panic.downcast_ref::<String>().cloned();
                let text = text.or_else(|| Some((*panic.downcast_ref::<&str>()?).to_string()));
                let reason = format!("{promise}: {}", text.unwrap_or_default());
                println!("  BROKEN  {reason}");
                self.0.push(reason);
            }
        }
    }
}

/// Runs all checks and prints the results. Returns the guarantees that were broken.
pub(crate) async fn give(world: &World, seen: &Seen) -> Vec<String> {
    let node = &world.nodes[world.members[0]];
    // From here on only answers matter, so the links work normally.
    world.wan.change(|_, link| *link = Link::default());
    let counts = &world.wan.counts;
    println!("faults: {:?}; packets: {counts:?}", world.done);
    let mut verdict = Verdict::default();
    judge_stores(world, &mut verdict).await;
    judge_owners(world, &mut verdict).await;
    let edits = seen.count.check_ledger(world, node);
    verdict.judge("merchant: each undo, rename, merge and close counts once", edits).await;
    let rebuilt = seen.following.check(node);
    verdict.judge("messages: they rebuild each level and open order", rebuilt).await;
    verdict
        .judge("replicas: one digest at one index", async {
            agree(&world.member_nodes()).await;
            seen.watched.check()
        })
        .await;
    verdict
        .judge("replicas: verified", async {
            let verified = node.get("/cluster/verify?wait_s=60").await;
            assert_eq!(verified["ok"], true, "{verified}");
            format!("{} movements a node", verified["nodes"][0]["movements"])
        })
        .await;
    verdict
        .judge("webhooks: each 200 applied once, each 4xx never", async {
            seen.book.check(node).await;
            format!("{:?}", seen.book.totals())
        })
        .await;
    verdict
        .judge("levels: the sums of their movements", async {
            let lines = ledger(node).await.len();
            clients::check_moved(&seen.moved, node).await;
            format!("{lines} lines, {} receipts once each", seen.moved.len())
        })
        .await;
    verdict
        .judge("reservations: linearizable, and kept", async {
            assert_eq!(seen.held.is_linearizable(UNITS), Ok(()));
            seen.held.check(node, UNITS).await;
            format!("{} operations, {} asked again", seen.held.count(|_| true), seen.held.repeated)
        })
        .await;
    verdict
        .judge("topics: each message is finished once, with its body, in its key's order", async {
            seen.jobs.check()
        })
        .await;
    verdict.judge("forgery: nothing comes of it", seen.intruder.check(world, node)).await;
    judge_later(world, &seen.count, &mut verdict).await;
    verdict.0
}

/// Checks what the stores sold and show.
async fn judge_stores(world: &World, verdict: &mut Verdict) {
    let node = &world.nodes[world.members[0]];
    verdict
        .judge("stores: each order line is in the ledger, once", async {
            format!("{} lines that still count", stores::check_lines(world, node).await)
        })
        .await;
    verdict
        .judge("stores: hardly a unit is sold twice", async {
            let oversold = truth::check_oversold(world, node).await;
            let sold = world.stores.iter().map(|store| (store.name(), store.stats().orders));
            format!("{oversold} units; orders: {:?}", sold.collect::<Vec<_>>())
        })
        .await;
    let all: Vec<&Shop> = world.stores.iter().collect();
    let comparing: Vec<&Shop> = all.iter().filter(|store| store.compares()).copied().collect();
    verdict
        .judge("pushes: no store that compares shows more than the ledger says", async {
            format!("{} units held back", stores::check_shown(&comparing, node, false).await)
        })
        .await;
    stores::tell_all(world).await;
    verdict
        .judge("pushes: told once more, no store does", async {
            format!("{} units held back", stores::check_shown(&all, node, false).await)
        })
        .await;
}

/// Checks that no owner's call reached a store after a call of the next owner, so that no older quantity overwrote a
/// newer one.
async fn judge_owners(world: &World, verdict: &mut Verdict) {
    verdict
        .judge("pushes: no owner sends after the next one", async {
            let owners = world.stores.iter().map(|store| {
                let epochs = store.epochs();
                assert!(epochs.is_sorted(), "{}: {epochs:?}", store.name());
                let owners: BTreeSet<u64> = epochs.iter().copied().collect();
                assert!(owners.len() > 1, "{} had one owner alone", store.name());
                format!("{} {} by {}", store.name(), epochs.len(), owners.len())
            });
            let owners = owners.collect::<Vec<_>>().join(", ");
            check_rates(world).await;
            format!("calls by owners: {owners}")
        })
        .await;
}

/// Checks that the node that pushes to a store reports its rate, and that all nodes report the last push.
async fn check_rates(world: &World) {
    for node in world.member_nodes() {
        let channels = node.get("/v1/channels").await["items"].clone();
        for store in &world.stores {
            let known = channels.as_array().unwrap().iter();
            let known = known.clone().find(|known| known["name"] == store.name()).unwrap();
            assert!(known["last_push"].is_string(), "{known}");
            let pushes = known["owner"] == node.id;
            assert_eq!(known["rate"]["available"].is_number(), pushes, "{known}");
        }
    }
}

/// Checks what the stores show when no push can still be in flight.
async fn judge_later(world: &World, count: &Count, verdict: &mut Verdict) {
    let node = &world.nodes[world.members[0]];
    if world.faketime.is_none() {
        return;
    }
    for (later_s, still_lists) in [(LATER_S, Some("ebay")), (ALL_LISTED_S, None)] {
        verdict
            .judge("pushes: in the end each store shows just that", async {
                let moved = world.members.iter().map(|n| world.nodes[*n].move_clock(later_s));
                futures::future::join_all(moved).await;
                world.recover().await;
                let all: Vec<&Shop> = world.stores.iter().collect();
                assert_eq!(stores::check_shown(&all, node, true).await, 0);
                let offers = truth::check(world, still_lists).await;
                format!("{offers} offers, {} min later", later_s / 60)
            })
            .await;
    }
    verdict
        .judge("merchant: the outlet shows the count", count.check_outlet(&world.outlet(), node))
        .await;
}

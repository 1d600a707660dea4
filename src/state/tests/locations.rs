//! Promise: only stock that can be sold counts, a read-only location follows its channel, and the orders that a marketplace
//! ships never take the seller's own stock.

use state::Reply;
use state::changes::{
    ChangeHeader, ChangeRows, ChangeStep, CountedLevel, FeedEvent, FeedSettings, FeedSource,
};
use state::command::Command;
use state::limits::HOUR_MS;
use state::links::catalogue::Tracking;
use state::locations::LocationKind;

use crate::common::Node;
use crate::common::erp::deliveries;
use crate::scripts::continued;
use crate::shipments::story;

const FBA: &str = "amazon/fba";
const AMAZON: &str = "channel amazon main kind=amazon";
const NUMBER: &str = "111-0000001-0000001";

fn then(node: Node, commands: &[&str]) -> Node {
    continued(node, commands.iter().map(|command| command.replace(", ", "\n")))
}

fn set_kind(node: &mut Node, location: &str, kind: LocationKind) -> Reply {
    node.apply(Command::PutLocationKind { location: location.into(), kind: Some(kind) }).0
}

fn sellable(node: &Node) -> i64 {
    let data = node.state.data();
    data.sellable("A", data.stock.get("A").unwrap())
}

/// The units of `A` that are on hand and committed at a location.
fn level(node: &Node, location: &str) -> (i64, i64) {
    let level = node.state.data().level("A", location).unwrap_or_default();
    (level.on_hand, level.committed)
}

fn offered(node: &Node) -> i64 {
    node.state.data().allocation("store", "A").unwrap().desired
}

// A supplier's 500 units hid that the shops had sold out.
#[test]
fn only_stock_that_can_be_sold_counts() {
    let mut node = story("");
    assert_eq!(sellable(&node), 16);
    assert_eq!(set_kind(&mut node, "north", LocationKind::Supplier), Reply::Done);
    assert_eq!(sellable(&node), 9);
    let mut node = then(node, &["reserve R1 A*9", "reserve R2 A*1"]);
    assert_eq!(node.state.data().available("A", "north"), 7, "a reservation took a supplier's");
    node = then(node, &["release R1", "channel shop main silent from=main+north"]);
    assert_eq!(sellable(&node), 16);
    assert!(matches!(set_kind(&mut node, "north", LocationKind::NotForSale), Reply::Rejected(_)));
    node = then(node, &["channel shop main silent"]);
    assert_eq!(set_kind(&mut node, "north", LocationKind::NotForSale), Reply::Done);
    let refused =
        ["channel shop main silent from=main+north", "places shop 2=north", "reserve R3 A*1@north"];
    let node = then(node, &refused);
    assert_eq!((sellable(&node), node.state.data().available("A", "north")), (9, 7));
    assert_eq!(node.state.data().shops_at("north").count(), 0);
}

#[test]
fn an_erp_manages_its_locations_and_they_can_be_counted() {
    let node = story("channel erp north kind=odoo silent; erp: on-hand v60s A*20; file count A 8");
    let data = node.state.data();
    assert_eq!(data.location_kind("main"), LocationKind::Managed);
    assert_eq!(data.location_kind("north"), LocationKind::Managed);
    assert_eq!((level(&node, "main").0, sellable(&node)), (8, 8));
}

#[test]
fn a_mirror_follows_its_newest_reading_and_nothing_else() {
    let node = story(&format!("{AMAZON}; amazon: mirror fba v60s A*5 UNKNOWN*3"));
    assert_eq!((level(&node, FBA), node.state.data().stock.len()), ((5, 0), 2));
    let mut node = then(
        node,
        &[
            "deliver amazon old, mirror fba v30s A*8",
            "adjustment A =2 @amazon/fba as-of=99999",
            "receipt A 2 @amazon/fba",
            "transfer A 1 @amazon/fba to=main",
        ],
    );
    assert_eq!(level(&node, FBA), (5, 0));
    assert!(matches!(set_kind(&mut node, FBA, LocationKind::Own), Reply::Rejected(_)));
    let node = then(
        node,
        &["transfer A 4 to=amazon/fba ref=T", "deliver amazon new, mirror fba v61s A*8"],
    );
    let level = node.state.data().level("A", FBA).unwrap();
    assert_eq!((level.on_hand, level.incoming()), (8, 1));
}

// The last unit would look oversold once Amazon has seen its order, and the order would move to the shelf.
#[test]
fn the_orders_of_other_shops_stay_deducted_at_a_mirror() {
    let node = story(&format!(
        "{AMAZON}; amazon: mirror fba v50s A*3; channel store main from={FBA}+main; map A store; \
         store: order 1 v55s L=A*2; amazon: mirror fba v56s A*3"
    ));
    assert_eq!((level(&node, FBA), offered(&node)), ((3, 2), 10));
    let node = then(node, &["deliver amazon seen, mirror fba v57s A*0"]);
    assert_eq!((level(&node, FBA), level(&node, "main")), ((2, 2), (9, 0)));
    let cancelled = then(node.clone(), &["deliver store cancelled, order 1 v58s L=A*1"]);
    assert_eq!((level(&cancelled, FBA), offered(&cancelled)), ((1, 1), 9));
    let node = then(node, &["deliver store shipped, order 1 v58s L=A*2+shipped:2"]);
    assert_eq!((level(&node, FBA), offered(&node)), ((0, 0), 9));
}

#[test]
fn a_mirror_that_is_not_read_is_not_offered() {
    let node = story(&format!(
        "{AMAZON}; amazon: mirror fba v60s A*3; channel store main from=main+{FBA}; map A store; wait 59m"
    ));
    assert_eq!(offered(&node), 12);
    let node = then(node, &["wait 2m", "wait 1s", "wait 1s"]);
    assert_eq!((offered(&node), sellable(&node)), (9, 16));
    let mut taken_over = node.clone();
    assert_eq!(set_kind(&mut taken_over, FBA, LocationKind::Own), Reply::Done);
    assert_eq!(level(&then(taken_over, &["receipt A 1 @amazon/fba"]), FBA), (4, 0));
    let node = then(node, &["deliver amazon again, mirror fba v62m"]);
    assert_eq!(offered(&node), 12);
}

// Its own listings were told the units that it sells by itself. Those counted as sold out, because the shelf was empty.
#[test]
fn a_marketplace_sells_its_mirror_by_itself() {
    let node = story(&format!(
        "{AMAZON}; amazon: mirror fba v60s A*3; map A amazon; {AMAZON} from=main+{FBA}"
    ));
    assert_eq!((node.state.data().shops_at(FBA).count(), sellable(&node)), (0, 19));
    assert_eq!(sellable(&then(node, &["channel store main", "map A store"])), 16);
}

fn change(node: &mut Node, step: ChangeStep) {
    drop(node.apply(Command::Change { step, token: None }));
}

fn feed(node: &mut Node, event: FeedEvent) {
    change(node, ChangeStep::Feed("far".into(), event));
}

/// Adds a feed whose first file confirms the level of `A`.
fn confirm_by_feed(node: &mut Node, location: &str) {
    let settings = FeedSettings {
        source: FeedSource::Upload([0; 32]),
        every_ms: Some(HOUR_MS),
        reading: String::new(),
        zeroes_missing: false,
        creates_skus: false,
        is_trusted: false,
        follows_private_redirects: false,
    };
    feed(node, FeedEvent::Put(settings));
    let header = ChangeHeader { rows: 1, feed: Some("far".into()), ..ChangeHeader::default() };
    change(node, ChangeStep::Begin(header));
    let seen = node.state.data().standing_count("A", location).map_or(0, |count| count.index);
    let (id, sku, location) = ("1".into(), "A".into(), location.into());
    let rows =
        ChangeRows::Levels(vec![CountedLevel { id, sku, location, difference: 0, seen, at: None }]);
    let chunk = ChangeStep::Piece { change: node.index, through: 1, rows };
    change(node, chunk);
    feed(node, FeedEvent::Booked(None));
}

// The feed's next file would restore the units at the origin, while the destination kept them.
#[test]
fn opposite_edits_are_no_transfer_if_a_feed_has_one_side() {
    let script = |node, text: &str| continued(node, text.split("; ").map(String::from));
    for (has_feed, on_hand) in [(false, 7), (true, 9)] {
        let mut node = story(
            "channel store main; places store 7=north; adjustment A =9 @main as-of=99; adjustment A =7 @north as-of=99",
        );
        if has_feed {
            confirm_by_feed(&mut node, "main");
        }
        node = script(node, "claim store 1; several A store 21 21@7; sync A; push store A");
        node = script(
            node,
            "sync store A 7; push store A~2; sync store A~2 9; wait 5m; looked store 20s",
        );
        assert_eq!(level(&node, "main").0, on_hand);
    }
}

// A supplier's levels stayed on sale for weeks after its last file.
#[test]
fn a_supplier_whose_feed_is_overdue_is_not_offered() {
    let after_two_hours = |node| then(node, &["wait 2m", "wait 1s", "wait 1s"]);
    let mut node = story("channel store main from=main+north; map A store");
    confirm_by_feed(&mut node, "north");
    let mut node = then(node, &["wait 119m"]);
    assert_eq!(offered(&after_two_hours(node.clone())), 16, "the seller's own warehouse");
    assert_eq!(set_kind(&mut node, "north", LocationKind::Supplier), Reply::Done);
    feed(&mut node, FeedEvent::Failed("404".into()));
    assert_eq!(offered(&node), 16);
    let node = after_two_hours(node);
    assert_eq!((offered(&node), sellable(&node)), (9, 9));
    for event in [FeedEvent::Same, FeedEvent::Booked(None), FeedEvent::Remove] {
        let mut node = node.clone();
        feed(&mut node, event);
        assert_eq!(offered(&then(node, &["wait 1s"])), 16);
    }
}

// An app copied an FBA order into the shop, and its units left the shelf.
#[test]
fn the_copy_of_a_fulfilled_order_takes_no_stock() {
    let events = [
        format!("amazon: fulfilled {NUMBER}"),
        format!("shop: copy 7 v2s of={NUMBER} L=A*4"),
        format!("shop: copy 7 v3s of={NUMBER} L=A*4+shipped:4"),
    ];
    for sum in ["", "from=north+main"] {
        for order in [[0, 1, 2], [1, 0, 2], [1, 2, 0], [2, 0, 1]] {
            let told = order.map(|n| events[n].as_str()).join("; ");
            let erp = "channel erp main kind=odoo silent; erp: delivers";
            let node = story(&format!("{AMAZON}; {erp}; channel shop main silent {sum}; {told}"));
            assert_eq!(["main", "north"].map(|at| level(&node, at)), [(9, 0), (7, 0)], "{told}");
            let due = deliveries(node.state.data());
            assert!(!due.contains("4 A"), "{due}");
        }
    }
    // A count after the shipment is right, and must not get the units on top.
    let node = story(&format!("{AMAZON}; {}; file count A 9 30s; {}", events[2], events[0]));
    assert_eq!(level(&node, "main"), (9, 0));
}

// Polls do not list these orders.
#[test]
fn the_marketplace_is_asked_for_the_number_that_a_copy_names() {
    let asked = |copy: &str| {
        let node = story(&format!("{AMAZON}; channel ebay main kind=ebay; {copy}"));
        node.state.data().reloads.keys().cloned().collect::<Vec<_>>()
    };
    let copy = format!("shop: copy 7 v2s of={NUMBER} L=A*4");
    assert_eq!(asked(&copy), [("amazon".into(), NUMBER.into())]);
    assert_eq!(asked(&format!("amazon: order {NUMBER} v1s L=A*4; {copy}")), []);
    assert_eq!(asked("shop: copy 7 v2s of=12-34567-89012 L=A*4"), []);
}

// The listing's open orders are still the seller's, and a report from before the change must not undo it.
#[test]
fn a_listing_changes_who_fulfils_it() {
    let tracking = |node: &Node| node.state.entry_named("amazon", "A").unwrap().item.tracking;
    let node = story(&format!(
        "{AMAZON}; amazon: found A v1s A=A; amazon: order 1 v2s L=A*2; amazon: found A v3s A=A,fulfilled"
    ));
    assert_eq!((node.state.data().listing("amazon", "A"), level(&node, "main")), (None, (9, 2)));
    let node = then(
        node,
        &[
            "deliver amazon shipped, order 1 v4s L=A*2+shipped:2",
            "deliver amazon back, found A v5s A=A",
            "deliver amazon report, page A v-1000d A=A,fulfilled",
        ],
    );
    assert_eq!((tracking(&node), level(&node, "main")), (Some(Tracking::Own), (7, 0)));
    assert!(node.state.data().listing("amazon", "A").is_some());
    assert!(
        node.state
            .data()
            .catalogues
            .requested
            .contains(&state::links::names::ItemId::new("amazon", "A"))
    );
}

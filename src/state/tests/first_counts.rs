//! Promise: a new product brings its count, and the orders from before a connection are deducted once.

use crate::common::{Node, catalogue};
use crate::scripts::played;

use state::listing::ListingId;

const SHOPS: &str =
    "connect a; opened a shop; live a; claim a 1; connect b; opened b shop; live b; claim b 1";
const LISTED: &str = "wait 11s; looked a 0s; looked b 0s";

/// Plays commands with `;` between them. A `|` begins a fact of a delivery.
fn play(story: &str) -> Node {
    let story = story.replace("SHOPS", SHOPS).replace("LISTED", LISTED);
    played(story.split(';').map(|command| command.trim().replace(" | ", "\n")))
}

fn available(node: &Node) -> i64 {
    node.state.data().available("MUG", "main")
}

fn target(node: &Node, channel: &str) -> i64 {
    node.state.data().allocation(channel, "MUG").unwrap().desired
}

fn drifts(node: &Node) -> Vec<(String, i64)> {
    let known = node.state.data().drifts.by_listing.entries().iter();
    known.map(|(ListingId { key, .. }, drift)| (key.channel().into(), drift.units)).collect()
}

// A new product was set to 0, or stayed unsynced, and its first sale was an oversell.
#[test]
fn a_new_product_is_counted_without_a_person() {
    for (story, units) in [
        ("sync a MUG 10; sync b MUG 0", 10),
        ("sync a MUG 0; sync b MUG 0; LISTED; push a MUG; sync a MUG 12", 12),
        ("sync a MUG 10; push a MUG; sync a MUG 7", 7),
        ("sync a MUG 10; sync b MUG 10; SALE; sync a MUG 6", 6),
        ("sync b MUG 10; wait 1s; sync a MUG 10; SALE; LISTED; sync a MUG 6", 6),
        ("sync a MUG 6; SALE; sync a MUG 6", 6),
        ("sync a MUG 0; sync b MUG 0; SALE; sync a MUG 8", 8),
        ("SALE; sync a MUG 0; sync b MUG 0", 0),
        ("SALE; sync b MUG 0; sync a MUG 6", 6),
        ("sync a MUG 10; LISTED; SALE; sync a MUG 6; wait 5m; sync b MUG 10", 6),
        ("sync a MUG 10; receipt MUG 10", 10),
    ] {
        let story = story.replace("SALE", "deliver a 1 | order 1 v1s L1=MUG*4");
        let waiting = play(&format!("SHOPS; map MUG a b; {story}"));
        assert_eq!(waiting.state.listings_to_count("a"), 0, "{story}");
        let node = play(&format!("SHOPS; map MUG a b; {story}; LISTED"));
        assert_eq!(
            [available(&node), target(&node, "a"), target(&node, "b")],
            [units; 3],
            "{story}"
        );
        assert_eq!(
            (drifts(&node), node.state.data().notices.entries().len()),
            (vec![], 0),
            "{story}"
        );
    }
}

// The 1 that a product form suggests cut the first shop's 12 to 1, also while that count still waited for its orders.
#[test]
fn the_first_listing_gives_the_count() {
    for (first, second) in [("a", "b"), ("b", "a")] {
        for between in ["wait 1s", "LISTED"] {
            for (units, drift) in [(1, vec![]), (14, vec![(second.to_string(), 2)])] {
                let story = format!(
                    "SHOPS; map MUG {first}; sync {first} MUG 12; {between}; map MUG a b; sync {second} MUG {units}"
                );
                if between == "LISTED" {
                    assert_eq!(target(&play(&story), first), 12, "{story}");
                }
                let node = play(&format!("{story}; LISTED"));
                assert_eq!(
                    [available(&node), target(&node, "a"), target(&node, "b")],
                    [12; 3],
                    "{story}"
                );
                assert_eq!(drifts(&node), drift, "{story}");
            }
        }
    }
    let node = play("SHOPS; map MUG a b; sync b MUG 8; LISTED; sync a MUG 10; LISTED");
    assert_eq!((available(&node), drifts(&node)), (8, vec![("a".into(), 2)]));
    for between in ["wait 3h", "adjustment MUG =10 as-of=99"] {
        let story =
            format!("SHOPS; map MUG a b; sync a MUG 10; LISTED; {between}; sync b MUG 1; LISTED");
        assert_eq!(available(&play(&story)), 10, "{between}");
    }
}

// A barcode, or the quantity of the original product, would become stock.
#[test]
fn a_doubtful_quantity_is_no_count() {
    let copied = "receipt CUP 10; deliver a 1 | product 1 v1 1=CUP | product 2 v1 2=CUP; sync CUP; \
        deliver a 2 | product 2 v2 2=MUG; sync a MUG 10";
    let renamed = "deliver a 1 | product 2 v1 2=CUP-2,draft,units=10; \
        deliver a 2 | product 2 v2 2=MUG,units=10; sync a MUG 10";
    for story in [copied, renamed, "map MUG a; sync a MUG 40063813"] {
        let node = play(&format!("SHOPS; {story}; LISTED"));
        assert_eq!((available(&node), node.state.listings_to_count("a")), (0, 1), "{story}");
        let node = play(&format!("SHOPS; {story}; LISTED; push a MUG; sync a MUG 25; LISTED"));
        assert_eq!((available(&node), drifts(&node)), (25, vec![]), "{story}");
    }
}

// A sale between the first reading and its order came off twice when the shop's quantity was accepted.
#[test]
fn an_accepted_first_quantity_stays() {
    for story in [
        "sync a MUG 9; SALE",
        "intend a MUG; SALE; observe a MUG 10",
        "intend a MUG; SALE; observe a MUG 9",
    ] {
        let story = story.replace("SALE", "deliver a 1 | order 1 v1s L1=MUG*1");
        let story = format!("SHOPS; opened a ledger; map MUG a; {story}; sync a MUG 9; LISTED");
        assert_eq!(available(&play(&story)), -1, "{story}");
        assert_eq!(available(&play(&format!("{story}; decide 1 accept"))), 9, "{story}");
    }
}

// A duplicate kept its provisional SKU, and the next duplicate was merged with it.
#[test]
fn a_draft_links_itself_when_it_is_published() {
    let draft = "SHOPS; deliver a 1 | product 2 v1 2=CUP-1,draft";
    assert_eq!(play(draft).state.catalogue_counts("a").unlinked, 0);
    let node = play(&format!("{draft}; deliver a 2 | product 2 v2 2=MUG; sync a MUG 25; LISTED"));
    assert_eq!((available(&node), node.state.data().stock.len()), (25, 1));
}

// A duplicate that keeps its provisional SKU would sell the units of its original. Any other draft has its own count.
#[test]
fn only_a_duplicate_lacks_a_count() {
    for (draft, published, available) in [(10, 10, 0), (10, 25, 25), (7, 7, 7), (7, 10, 10)] {
        let node = play(&format!(
            "SHOPS; deliver a 1 | product 1 v1 1=CUP; sync a CUP 10; LISTED; \
             deliver a 2 | product 2 v1 2=CUP-1,draft,units={draft}; \
             deliver a 3 | product 2 v2 2=CUP-1,units={published}; sync a CUP-1 {published}; LISTED"
        ));
        assert_eq!(node.state.data().available("CUP-1", "main"), available);
        assert_eq!(node.state.listings_to_count("a"), u64::from(available == 0));
    }
}

// Two products with 60 and 5 units became one SKU without a word.
#[test]
fn products_that_share_only_their_sku_are_a_question() {
    for (other, questions) in
        [("name=Mug,units=60", 0), ("name=Cup,units=60", 1), ("name=Mug,units=5", 1), ("own", 1)]
    {
        let node = play(&format!(
            "SHOPS; deliver a 1 | product 1 v1 1=MUG,name=Mug,units=60 | product 2 v1 2=MUG,{other}"
        ));
        assert_eq!(node.state.catalogue_counts("a").unlinked, questions, "{other}");
        assert_eq!(node.state.counts("a").listed, 2 - questions, "{other}");
    }
}

// The successor was called doubtful, although a person had decided on its text.
#[test]
fn a_persons_link_survives_recreation() {
    let node = play(
        "SHOPS; receipt MUG 3; receipt CUP 9; deliver a 1 | product 1 v1 1=CUP; list MUG a 1; \
         deliver a 2 | deleted 1 | product 2 v2 2=CUP; wait 1s; deliver a 3 | product 3 v3 3=CUP | deleted 2",
    );
    let shown = catalogue::show(&node.state, "a");
    assert!(shown.contains("3 CUP: Linked, MUG (Set), pushed"), "{shown}");
}

// A person was asked to link the recreated listing of a product that they had archived.
#[test]
fn an_archived_product_stays_linked_unless_it_returns_with_stock() {
    for (units, questions) in [(0, 0), (4, 1)] {
        let node = play(&format!(
            "SHOPS; receipt MUG 3; deliver a 1 | product 1 v1 1=MUG; sku MUG archived=yes; \
             deliver a 2 | deleted 1 | product 2 v2 2=MUG,units={units}"
        ));
        assert_eq!(node.state.catalogue_counts("a").unlinked, questions);
    }
}

// The sales of an untracked product were lost. Those of a service must not make up a shortfall.
#[test]
fn untracked_lines_count_for_skus_with_stock() {
    let node = play(
        "SHOPS; receipt MUG 5; deliver a 1 | untracked 1 v1 L1=MUG*2 | untracked 2 v1 L1=WRAP*1",
    );
    assert_eq!((available(&node), node.state.data().stock.len()), (3, 1));
}

// An added line came off by a push, and again in the shop. Other sales must not wait for a deduction that may never come.
#[test]
fn only_an_added_line_waits_for_its_deduction() {
    let (sold, added) = ("whole 1 v1 L1=MUG?1*1", "undeducted 1 v2 L1=MUG?1*1 L2=MUG?1*3");
    let saved = "whole 1 v2 L1=MUG?1*1 L2=MUG?1*3";
    for (tracking, facts, units) in [
        ("own", format!("{sold} | {added}"), 9),
        ("own", format!("{sold} | {added} | {saved}"), 6),
        ("own", format!("{sold} | {saved} | {added}"), 6),
        ("own", format!("{sold} | undeducted 1 v2 L2=MUG?1*3"), 10),
        ("own", format!("whole 1 v1 L1=MUG?1*0 | {added}"), 9),
        ("own", added.to_string(), 9),
        ("own", format!("{added} | {saved}"), 6),
        ("own", "undeducted 1 v2 L2=MUG?1*3".to_string(), 7),
        ("untracked", format!("{sold} | {added}"), 6),
    ] {
        let node = play(&format!(
            "SHOPS; receipt MUG 10; deliver a 1 | product 1 v1 1=MUG,{tracking}; deliver a 2 | {facts}"
        ));
        assert_eq!(available(&node), units, "{tracking}: {facts}");
    }
}

// The shop may never deduct a line that a plugin adds, so other shops would sell its units again.
#[test]
fn an_undeducted_line_is_off_sale_in_other_shops() {
    let added = "undeducted 1 v2 L1=MUG?1*1 L2=MUG?1*3";
    for (next, held, offered) in [
        (added, 3, 6),
        ("whole 1 v1 L1=MUG?1*1; wait 2700000s", 3, 6),
        ("whole 1 v1 L1=MUG?1*1", 3, 6),
        ("whole 1 v2 L1=MUG?1*1 L2=MUG?1*3", 0, 6),
        ("whole 1 v3 L1=MUG?1*1", 0, 9),
    ] {
        let mut node = play(&format!(
            "SHOPS; receipt MUG 10; deliver a 1 | product 1 v1 1=MUG,own; deliver b 2 | product 1 v1 1=MUG,own; \
             sync MUG; deliver a 3 | whole 1 v1 L1=MUG?1*1 | {added}; deliver a 4 | {next}"
        ));
        assert_eq!((node.state.counts("a").held, target(&node, "b")), (held, offered), "{next}");
        for (through, left) in [(0, held), (node.now, 0)] {
            let (sku, release_through) = (Some("MUG".into()), Some(through));
            node.apply(state::Command::PushNow { channel: "a".into(), sku, release_through });
            assert_eq!(node.state.counts("a").held, left, "{next}");
        }
    }
}

// The units of a deleted order stayed off sale for good.
#[test]
fn a_held_line_ends_with_its_order_or_a_release_of_its_shop() {
    let story = "SHOPS; receipt MUG 10; deliver a 1 | product 1 v1 1=MUG,own; deliver b 2 | product 1 v1 1=MUG,own; \
                 sync MUG; deliver a 3 | undeducted 1 v2 L1=MUG?1*1 L2=MUG?1*3";
    for (outcome, needs_count) in [("cancelled", false), ("shipped", true)] {
        let node = play(&format!("{story}; close a 1 {outcome}"));
        let data = node.state.data();
        assert_eq!(node.state.counts("a").held, 0);
        assert_eq!(data.needs_count(&data.level("MUG", "main").unwrap()), needs_count);
    }
    let mut node = play(story);
    for (shop, held) in [("b", 3), ("a", 0)] {
        let release_through = Some(node.now);
        node.apply(state::Command::PushNow { channel: shop.into(), sku: None, release_through });
        assert_eq!(node.state.counts("a").held, held);
    }
}

// A shop that was only watched lowered the live one: by its orders, its holds and its share.
#[test]
fn a_connecting_shop_changes_no_other() {
    for policy in ["shared", "split"] {
        let story = format!(
            "stocked MUG 10 a; policy {policy}; connect b; claim b 1; map MUG a b; sync b MUG 7; \
             deliver b 1 | order 1 v-8m L1=MUG*3 | order 2 v-5m L1=MUG*2+shipped:2 | unpaid 3 v1 L1=MUG*1; sync b MUG 7"
        );
        let node = play(&story);
        assert_eq!((available(&node), target(&node, "a")), (7, 10), "{policy}");
        assert_eq!(node.state.data().listing("b", "MUG").unwrap().shown_min(), Some(7));
        assert_eq!(target(&play(&format!("{story}; opened b ledger")), "a"), 7, "{policy}");
        let sold = play(&format!("{story}; deliver b 2 | order 4 v2s L1=MUG*1"));
        assert_eq!(target(&sold, "a"), 9, "{policy}");
    }
}

// An order that the first poll did not reach came off a second time when it shipped. A backdated one is a new sale.
#[test]
fn an_old_open_order_is_deducted_once() {
    for (between, shown, units) in
        [("wait 1s", 20, 20), ("wait 1s", 16, 16), ("adjustment MUG =20 as-of=99", 20, 16)]
    {
        let node = play(&format!(
            "connect a; claim a 1; map MUG a; sync a MUG 20; receipt MUG 1; file count MUG 20; opened a shop; live a; {between}; \
             deliver a 1 | placed 1 v-70d v3s L1=MUG*4+shipped:4; sync a MUG {shown}"
        ));
        assert_eq!(available(&node), units, "{between}, {shown}");
    }
}

// The opening count would gain or lose the units of a shipped order that the first poll left out.
#[test]
fn an_old_shipped_order_adds_only_its_new_returns() {
    let (order, shipped) = ("placed 1 v-9d v3s L1=MUG*4", "refund 1 v-8d F1 L1=MUG*4 shipped");
    let refund = "refund 1 v3s R1 L1=MUG*1 returned";
    for (facts, units) in [
        (format!("{order} | {shipped}"), 20),
        (format!("{order} | {refund} | {shipped}"), 21),
        (format!("{refund}; deliver a 2 | {order} | {refund} | {shipped}"), 21),
    ] {
        let node = play(&format!(
            "connect a; claim a 1; map MUG a; sync a MUG 20; receipt MUG 1; file count MUG 20; opened a shop; live a; wait 3s; \
             deliver a 1 | {facts}; sync a MUG {units}"
        ));
        assert_eq!((available(&node), target(&node, "a")), (units, units), "{facts}");
    }
}

// One shop gave the first count. The other still waited for its orders, and kept its own number for good.
#[test]
fn a_master_ends_the_first_counts_of_all_shops() {
    let node = play(
        "SHOPS; channel erp main kind=odoo silent; map MUG a; wait 1s; map MUG a b; sync a MUG 12; sync b MUG 12; wait 11s; \
         looked b 0s; map MUG a b erp=MUG; deliver erp 1 | on-hand v12s MUG*7",
    );
    assert_eq!([available(&node), target(&node, "a"), target(&node, "b")], [7; 3]);
}

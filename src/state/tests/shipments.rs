//! Promise: a shipment keeps its goods, its location and its time, and each committed unit keeps an owner.

use std::collections::BTreeMap;

use state::command::Fact;
use state::machine::invariant::committed_has_owners;
use state::order::{OrderSet, OrderTraits};

use crate::common::erp::deliveries;
use crate::common::words::image_line;
use crate::common::{Node, START};
use crate::scripts::played;

/// The committed units, and the net change that orders made to the units on hand at each second.
fn outcome(node: &Node) -> String {
    let mut sums: BTreeMap<String, i64> = BTreeMap::new();
    for movement in node.movements.iter().filter(|movement| movement.channel.is_some()) {
        let Some(sign) = movement.kind.on_hand_sign() else { continue };
        let second = (movement.occurred.unwrap_or(movement.time) - START) / 1_000;
        *sums.entry(format!("{}@{} at {second}s", movement.sku, movement.location)).or_default() +=
            sign * movement.quantity;
    }
    for (sku, stock) in node.state.data().stock.iter() {
        sums.extend(
            stock
                .levels
                .iter()
                .map(|(at, level)| (format!("{sku}@{at} committed"), level.committed)),
        );
    }
    sums.retain(|_, units| *units != 0);
    sums.iter().map(|(what, units)| format!("{what} {units}")).collect::<Vec<_>>().join(", ")
}

/// Plays the commands of a script, separated by `;`. `CHANNEL: FACT, FACT` is a delivery.
pub(crate) fn story(text: &str) -> Node {
    let stock = "channel shop main silent; receipt A 9; receipt B 9; receipt A 7 @north; wait 60s";
    let commands =
        stock.split(';').chain(text.split(';')).map(str::trim).filter(|of| !of.is_empty());
    played(commands.enumerate().map(|(n, command)| {
        let delivery = command
            .split_once(": ")
            .map(|(channel, facts)| format!("deliver {channel} d{n}, {facts}"));
        delivery.as_deref().unwrap_or(command).replace(", ", "\n")
    }))
}

#[track_caller]
fn ends(text: &str, expected: &str) {
    assert_eq!(outcome(&story(text)), expected, "{text}");
}

fn in_any_order(before: &str, events: &[&str], expected: &str) {
    if events.is_empty() {
        ends(before, expected);
    }
    for n in 0..events.len() {
        let mut rest = events.to_vec();
        in_any_order(&format!("{before}; {}", rest.remove(n)), &rest, expected);
    }
}

// The old product stayed committed and was shipped, while the new one stayed on sale.
#[test]
fn a_line_changes_its_product() {
    let images = ["shop: order 1 v1s L=A?1*3", "shop: order 1 v3s L=B?2*3"];
    in_any_order("", &images, "B@main committed 3");
    in_any_order("channel shop main silent from=north+main", &images, "B@main committed 3");
    in_any_order("", &[images[0], images[1], "shop: order 1 v4s L=A?1*2"], "A@main committed 2");
    in_any_order(
        "",
        &[images[0], "shop: order 1 v3s L=?2*3", "shop: listed 2 B v1"],
        "B@main committed 3",
    );
    in_any_order("", &[images[0], "shop: order 1 v3s L=B?2*3+shipped:3"], "B@main at 3s -3");
    let events = [
        "shop: order 1 v1s L=A*3",
        "shop: refund 1 v2s S L=A*1 shipped",
        "shop: order 1 v3s L=B*3",
        "shop: refund 1 v2s T L=B*1 shipped",
    ];
    in_any_order("", &events, "A@main at 2s -1, B@main at 2s -1, B@main committed 1");
    let events = ["shop: order 1 v2s L=A?1*3+shipped:1", "shop: order 1 v2001 L=B?2*3+shipped:1"];
    in_any_order("", &events, "A@main at 2s -1, B@main committed 2");
}

// An order would move to other goods because its product was renamed or deleted.
#[test]
fn another_name_is_no_other_product() {
    ends("shop: order 1 v1s L=A?1*3; shop: order 1 v2s L=B?1*3", "A@main committed 3");
    ends(
        "shop: order 1 v1s L=A*3; shop: order 1 v2s L=NEW*3; shop: order 1 v3s L=?*3",
        "A@main committed 3",
    );
    let sold = "channel woo main kind=woocommerce; woo: order 1 v1s L=A?11*3";
    ends(&format!("{sold}; woo: order 1 v2s L=PARENT?10*3"), "A@main committed 3");
    ends(
        &format!("{sold}; woo: product 10 v1 11=A; woo: order 1 v2s L=B?10*3"),
        "A@main committed 3",
    );
    ends(&format!("{sold}; woo: order 1 v2s L=B?12*3"), "B@main committed 3");
}

// The shipment of the first product would count for the second one too.
#[test]
fn an_exchange_in_an_erp_commits_the_new_product() {
    let events = [
        "erp: sale 1 v1s L=A?1*2 out:M1=L*2 back:M2=L*2",
        "erp: sale 1 v2s L=B?2*2 L/1=A?1*2 out:M1=L/1*2 back:M2=L/1*2",
    ];
    in_any_order("channel erp main kind=odoo silent", &events, "B@main committed 2");
}

// The original, which names no location, took the shipment back to its own.
#[test]
fn a_copy_ships_from_the_location_that_it_names() {
    let events = [
        "shop: order 1234567890 v1s L=A*2",
        "store: copy 7 v2s of=1234567890 L=A*2",
        "store: places S=2, refund 7 v3s S L=A*2 shipped",
        "shop: order 1234567890 v3001 L=A*2+shipped:2",
    ];
    for sum in ["", "from=main+north"] {
        let store = format!("channel store main silent {sum}; places store 2=north");
        in_any_order(&store, &events, "A@north at 3s -2");
        let later = events[3].replace("v3001", "v9s");
        in_any_order(
            &format!("{store}; {}", events[0]),
            &[events[1], events[2], &later],
            "A@north at 3s -2",
        );
    }
}

// The copy's return and shipment cancelled out, so the original kept its shipment from the wrong location.
#[test]
fn the_return_of_a_copy_may_overtake_its_shipment() {
    for sum in ["", "from=main+north"] {
        let node = story(&format!(
            "channel store main silent {sum}; places store 2=north; shop: order 1234567890 v1s L=A*1; \
             store: copy 7 v2s of=1234567890 L=A*1; shop: order 1234567890 v3001 L=A*1+shipped:1; \
             store: places R=2, refund 7 v5s R L=A*1 returned; store: places S=2, refund 7 v3s S L=A*1 shipped"
        ));
        assert_eq!(
            ["main", "north"].map(|at| node.state.data().available("A", at)),
            [9, 7],
            "{sum}"
        );
    }
}

// A count of 0 moved the order to the north, and its earlier shipment came off both locations.
#[test]
fn a_shipment_leaves_where_its_order_was_then() {
    let sold = "channel shop main silent from=main+north; shop: order 1 v1s L=A*2; adjustment A -9; wait 60s";
    ends(sold, "A@north committed 2");
    ends(&format!("{sold}; shop: order 1 v5s L=A*2+shipped:2"), "A@main at 5s -2");
    ends(
        &format!("{sold}; shop: order 1 v5s L=A*2+shipped:1"),
        "A@main at 5s -1, A@north committed 1",
    );
    ends(&format!("{sold}; shop: order 1 v61s L=A*2+shipped:2"), "A@north at 61s -2");
}

// The copy could have been shipped from the north, and main was called oversold.
#[test]
fn a_copy_at_a_sum_takes_over_from_a_short_location() {
    let store = "channel store main silent from=main+north";
    let events = [
        "shop: order 1234567890 v1s L=A*2",
        "store: copy 7 v2s of=1234567890 L=A*2",
        "adjustment A -9",
    ];
    in_any_order(store, &events, "A@north committed 2");
    let moved = format!("{store}; {}; wait 60s", events.join("; "));
    ends(&format!("{moved}; receipt A 9"), "A@north committed 2");
    let shipped = [
        "shop: order 1234567890 v99s L=A*2+shipped:2",
        "store: copy 7 v99s of=1234567890 L=A*2+shipped:2",
    ];
    in_any_order(&moved, &shipped, "A@north at 99s -2");
    let cancelled = ["shop: order 1234567890 v99s L=A*0", "store: copy 7 v99s of=1234567890 L=A*0"];
    in_any_order(&moved, &cancelled, "");
    // Without units elsewhere, the original keeps its place.
    in_any_order(&format!("{store}; adjustment A -7 @north"), &events, "A@main committed 2");
}

// A copy that arrived after the decision committed the units again, for good.
#[test]
fn a_late_copy_is_cancelled_with_its_original() {
    let sold = "channel store main silent; shop: order 1234567890 v1s L=A*2";
    let (copy, close) =
        ("store: copy 7 v2s of=1234567890 L=A*2", "close shop 1234567890 cancelled");
    in_any_order(sold, &[copy, close], "");
    let shipped = "store: copy 7 v90s of=1234567890 L=A*2+shipped:2";
    ends(&format!("{sold}; {close}; {copy}; wait 60s; {shipped}"), "A@main at 90s -2");
    let later = copy.replace("v2s", "v90s");
    ends(&format!("{sold}; {close}; wait 60s; {later}"), "A@main committed 2");
}

// Today's recipe decided which orders could move, so this one stayed at a location without its component.
#[test]
fn a_sold_kit_moves_by_the_components_that_it_was_sold_with() {
    let sold = "channel shop main silent from=main+north; kit K A*2; shop: order 1 v1s L=K*2";
    for recipe in ["B*1", "A*1 B*1", "A*2"] {
        ends(&format!("{sold}; kit K {recipe}; adjustment A -9"), "A@north committed 4");
    }
}

// A return during a wrong link stayed on the wrong SKU.
#[test]
fn a_return_is_of_the_goods_that_were_shipped() {
    let linked = "shop: order 1 v1s L=A?1*2+shipped:1; list B shop 1";
    let returned = "shop: order 1 v2s L=A?1*2+shipped:1+returned:1";
    in_any_order(
        linked,
        &[returned, "list A shop 1"],
        "A@main at 1s -1, A@main at 2s 1, A@main committed 1",
    );
    ends(
        &format!("{linked}; rename A C; {returned}"),
        "A@main at 1s -1, B@main committed 1, C@main at 2s 1",
    );
}

// A corrected link, or a copy, gave a sold kit today's components.
#[test]
fn an_ordered_kit_keeps_its_components() {
    let sold = "kit K A*2; shop: order 1234567890 v1s L=K?1*1; kit K A*1 B*1";
    ends(&format!("{sold}; list B shop 1; list K shop 1"), "A@main committed 2");
    ends(
        &format!("{sold}; channel store north; store: copy 7 v2s of=1234567890 L=K*1"),
        "A@north committed 2",
    );
}

// Its shipment took today's components, and left a unit committed for nobody.
#[test]
fn a_kit_without_an_order_keeps_its_components() {
    for sale in ["sale K 1", "reserve r K*1; sell r"] {
        let after = |rest: &str, expected| {
            ends(&format!("kit K A*2; {sale}; kit K A*1 B*1; {rest}"), expected);
        };
        after("fulfilment K 1", "");
        after("rename A C; rename K L; cancellation L 1", "");
        after("sale K 1; atomic, fulfilment K 1, fulfilment K 1", "");
        after("sale K 1; fulfilment K 2", "A@main committed 3, B@main committed 1");
        after(
            "shop: order 1 v1s L=A*5; fulfilment A 2; sale K 1; fulfilment K 1",
            "A@main committed 5",
        );
    }
}

// The text won over a person's link, and sales came off other goods.
#[test]
fn a_product_that_is_recreated_twice_keeps_its_link() {
    ends(
        "shop: product P1 v1 1=A; shop: deleted 1; shop: product P2 v2 2=A; list B shop 2; wait 1s; shop: deleted 2; \
         shop: product P3 v3 3=A; shop: order 1 v4 L=A?3*1",
        "B@main committed 1",
    );
}

// Both names committed the order, and the first one's units stayed committed for good.
#[test]
fn a_shop_keeps_its_orders_under_another_name() {
    let again = |address: &str, facts: &str, expected| {
        let removed = "channel old main url=a; old: product P v1 1=A, order 1 v1s L=A?1*3; remove old abandon";
        ends(&format!("{removed}; channel new main {address}; new: {facts}"), expected);
    };
    again("url=a", "order 1 v2s L=A?1*3", "A@main committed 3");
    again("url=a", "refund 1 v2s S L=A*3 shipped", "A@main at 2s -3");
    again("", "order 1 v1s L=A?1*3", "A@main committed 3");
    again("", "order 1 v2s L=A?1*3", "A@main committed 6");
    again("url=b", "order 1 v2s L=A?1*3", "A@main committed 6");
}

/// The units of a SKU on hand at `main`, and true if they need a count.
fn shelf(text: &str, sku: &str) -> (i64, bool) {
    let node = story(text);
    let level = node.state.data().level(sku, "main").unwrap();
    (level.on_hand, node.state.data().needs_count(&level))
}

// Both shipments got the later time, so a count between them lost the first one's units twice.
#[test]
fn each_partial_shipment_keeps_its_time() {
    let events = [
        "shop: order 1234567890 v1s L=A*3",
        "shop: refund 1234567890 v2s S L=A*1 shipped",
        "shop: refund 1234567890 v8s T L=A*2 shipped",
    ];
    for before in ["", "channel shop main silent from=main+north"] {
        in_any_order(before, &events, "A@main at 2s -1, A@main at 8s -2");
    }
    let returned = [events[0], events[1], "shop: refund 1234567890 v8s R L=A*1 returned"];
    in_any_order(events[1], &returned, "A@main at 2s -1, A@main at 8s 1, A@main committed 2");
    let copied = "channel store north; store: copy 7 v9s of=1234567890 L=A*3+shipped:3";
    ends(&format!("{}; {copied}", events.join("; ")), "A@north at 2s -1, A@north at 8s -2");
    ends(&format!("{}; {copied}", events[..2].join("; ")), "A@north at 2s -1, A@north at 9s -2");
}

// An image has only the sum of its shipments. An older report that came after it was ignored.
#[test]
fn a_late_report_dates_a_shipment_back() {
    let all = "file count A 8 5s; shop: order 1 v8s L=A*3+shipped:3";
    for late in ["shop: order 1 v2s L=A*3+shipped:1", "shop: refund 1 v2s S L=A*1 shipped"] {
        assert_eq!(shelf(&format!("{all}; {late}; {late}"), "A"), (6, false));
        assert_eq!(shelf(&format!("{all}; {late}; undo"), "A"), (6, false));
    }
}

// A line does not know which of its times belongs to which location.
#[test]
fn shipments_that_cannot_be_placed_ask_for_a_count() {
    let (before, order) = ("places shop 2=north; file count A 9 5s", "shop: order 1 v1s L=A*2");
    let both = "shop: places S=2, refund 1 v2s S L=A*1 shipped; shop: refund 1 v8s T L=A*1 shipped";
    assert_eq!(shelf(&format!("{before}; {order}; {both}"), "A"), (8, false));
    assert!(shelf(&format!("{before}; {both}; {order}"), "A").1);
}

// Both products were committed and shipped, and nobody was told.
#[test]
fn copies_with_other_products_are_found() {
    let sold = "channel store main silent; shop: order 1234567890 v1s L=A?1*2 F=FEE*1";
    let copy = |lines: &str| format!("{sold}; store: copy 7 v2s of=1234567890 {lines}");
    let differing = |text: &str| story(text).state.orders_in(OrderSet::Differing).count();
    for alike in ["L=A*2", "L=A*1", "L=A*2 GIFT=B*1"] {
        assert_eq!(differing(&copy(alike)), 0, "{alike}");
    }
    let changed = copy("L=A?1*2; store: order 7 v3s L=B?2*2");
    assert_eq!(differing(&changed), 1);
    assert_eq!(differing(&format!("{changed}; shop: order 1234567890 v4s L=B?2*2")), 0);
    let one = format!("{changed}; store: order 7 v4s L=B?2*2+shipped:2");
    assert_eq!((differing(&one), shelf(&one, "B")), (1, (7, false)));
    let both = format!("{one}; shop: order 1234567890 v5s L=A?1*2+shipped:2 F=FEE*1+shipped:1");
    assert_eq!((differing(&both), shelf(&both, "A")), (0, (7, true)));
    let counted = format!("{both}; file count A 9");
    assert_eq!(shelf(&counted, "A"), (9, false));
    assert_eq!(shelf(&format!("{counted}; undo"), "A"), (7, true));
    assert_eq!(shelf(&format!("{counted}; merge B A"), "A"), (16, true));
}

// The warehouse was asked to ship the unit that had left once more, as the new product.
#[test]
fn a_delivery_keeps_the_product_that_was_shipped() {
    let reported = |version, lines| {
        format!("erp: sale stockraft/shop/1 {version} delivery of=1 from=shop {lines} out:M1=L1*1")
    };
    let changed = format!(
        "channel erp main kind=odoo silent; erp: delivers; shop: order 1 v1s L=A?1*3; \
         shop: order 1 v2s L=A?1*3+shipped:1; {}; shop: order 1 v4s L=B?2*3+shipped:1",
        reported("v3s", "L1=A*3")
    );
    for more in ["", "shop: order 1 v5s L=B?2*3+shipped:1+returned:1"] {
        let node = story(&format!("{changed}; {more}"));
        assert_eq!(
            deliveries(node.state.data()),
            "stockraft/shop/1: 1 A, 1 shipped; 2 B, 0 shipped;\n"
        );
        assert_eq!(node.state.orders_in(OrderSet::Differing).count(), 0);
    }
    let followed = format!("{changed}; {}", reported("v5s", "L1=A*1 L2=B*2"));
    ends(&followed, "A@main at 2s -1, B@main committed 2");
    let shipped = reported("v6s", "L1=A*1 L2=B*2 out:M2=L2*2");
    let done = format!("{followed}; {shipped}; shop: order 1 v7s L=B?2*3+shipped:3");
    ends(&done, "A@main at 2s -1, B@main at 6s -2");
    assert_eq!(shelf(&done, "B"), (7, false));
}

// Every other test relies on this check.
#[test]
fn a_unit_without_an_owner_is_found() {
    for text in [
        "sale A 1",
        "kit K A*0.5; sale K 1; shop: order 1 v1s L=K*1",
        "shop: order 1 v1s L=A*3; list A shop 7; shop: moved M1 fulfilment 7 2 v2s; rename A C; rename B A",
    ] {
        // The story itself passes the check with its direct changes.
        assert!(committed_has_owners(&story(text).state, &[]).is_err(), "{text}");
    }
}

// The count may or may not have had the parcel, so the return can leave the stock one unit off.
#[test]
fn a_count_between_a_restock_and_its_parcel_asks_for_another() {
    let restock = "deliver shop w1\norder 1 v2h L1=MUG*1+shipped:1+returned:1";
    for (steps, is_asked) in [
        (["file count MUG 10", "wait 3h", restock], false),
        (["wait 3h", restock, "file count MUG 10"], true),
    ] {
        let all = ["channel shop main silent", "receipt MUG 11"].into_iter().chain(steps);
        let node =
            crate::scripts::played(all.chain(["take-back shop 1 MUG damaged=1"]).map(Into::into));
        let data = node.state.data();
        assert_eq!(data.needs_count(&data.level("MUG", "main").unwrap()), is_asked);
    }
}

// A count that included the parcel would get its units a second time.
#[test]
fn a_count_between_a_shipment_and_its_void_asks_for_another() {
    for (counted, is_asked) in [("", false), ("file count A 7 5s", true)] {
        let mut node = story(&format!("shop: order 1 v1s L=A*2+shipped:2; {counted}"));
        let mut exact = OrderTraits::default();
        exact.precision.exact_fulfilled = true;
        let (version, lines, traits) = (START + 8_000, vec![image_line("L=A*2")], exact.boxed());
        node.deliver(
            "shop",
            vec![Fact::Image { order: "1".into(), version, whole: true, lines, traits }],
        );
        let data = node.state.data();
        let level = data.level("A", "main").unwrap();
        assert_eq!((level.on_hand, level.committed, data.needs_count(&level)), (9, 2, is_asked));
    }
}

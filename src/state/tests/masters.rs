//! Promise: shops sell the stock of an ERP without pushes, less its demand, less the shop orders that it does not have yet.

use proptest::prelude::*;

use crate::common::erp::one_sided;
use crate::common::{cases, counted};
use crate::free_stock::{MASTER, Warehouse};

const DELIVERY: &str = "sale stockraft/shop/1 NOW delivery of=1 from=shop L1=MUG*3";
const COPY: &str = "sale S1 NOW marked of=1 ordered:MUG*3 L1=MUG*3";

impl Warehouse {
    #[track_caller]
    fn lists(&mut self, units: &[i64]) -> &mut Self {
        let drifts = self.0.state.data().drifts.by_listing.entries();
        assert_eq!(drifts.iter().map(|(_, drift)| drift.units).collect::<Vec<_>>(), units);
        self
    }

    /// Asserts the wanted and the shipped units of all deliveries.
    #[track_caller]
    fn delivers(&mut self, units: &[[i64; 2]]) -> &mut Self {
        let orders = self.0.state.data().orders.entries();
        let deliveries = orders.iter().filter_map(|(_, order)| order.get().delivery);
        let lines = deliveries.flat_map(|delivery| delivery.due);
        let due: Vec<_> = lines.map(|line| [line.wanted.floor(), line.shipped.floor()]).collect();
        assert_eq!(due, units);
        self
    }

    fn decide(&mut self, decision: &str) -> &mut Self {
        let drifts = self.0.state.data().drifts.by_listing.entries();
        let number = drifts.iter().next().unwrap().1.number;
        self.play(&format!("decide {number} {decision}"))
    }
}

#[test]
fn a_corrected_receipt_needs_no_decision() {
    let mut erp = Warehouse::new();
    erp.moved("M1", "receipt", 10, "").has(30, 30).poll("MUG*36 free=36").has(36, 36).lists(&[]);
}

#[test]
fn a_new_product_is_counted_at_any_quantity() {
    for units in [12, 0, -2] {
        let mut erp = Warehouse::new();
        erp.play("map CUP erp=CUP").poll(&format!("CUP*{units} free={}", units.max(0))).lists(&[]);
        let level = erp.0.state.data().level("CUP", "main").unwrap();
        assert_eq!((level.on_hand, level.is_counted), (units, true));
    }
}

#[test]
fn a_number_that_is_entered_here_is_replaced_each_time() {
    let mut erp = Warehouse::new();
    for _ in 0..2 {
        erp.play("receipt MUG 10").has(30, 30).poll("MUG*20 free=20").has(20, 20).lists(&[-10]);
    }
    erp.0.apply(counted("MUG", 5));
    erp.poll("MUG*20 free=20").has(20, 20).lists(&[15]).decide("accept").has(20, 20).lists(&[]);
}

#[test]
fn a_rejection_holds_and_stays_listed_until_it_is_ended() {
    let rejected = || {
        let mut erp = Warehouse::new();
        erp.play("receipt MUG 10").poll("MUG*20 free=20").decide("reject").has(30, 30);
        erp.moved("M1", "receipt", 2, "").poll("MUG*22 free=22").has(32, 32).lists(&[-10]);
        erp
    };
    rejected().decide("reject").poll("MUG*22 free=22").has(32, 32).lists(&[-10]);
    rejected().decide("accept").has(22, 22).poll("MUG*22 free=22").has(22, 22).lists(&[]);
    rejected().moved("C", "adjustment", 1, "count").poll("MUG*23 free=23").has(23, 23).lists(&[]);
    rejected().poll("MUG*32 free=32").has(32, 32).lists(&[]);
}

#[test]
fn promised_units_are_off_sale_and_take_receipts_first() {
    let mut erp = Warehouse::new();
    erp.poll("MUG*20 free=0 promised:M1=OUT1*25").has(20, 0);
    erp.moved("M2", "receipt", 10, "").has(30, 5).moved("M1", "adjustment", -25, "").has(5, 5);
}

// The maximum of both would leave the shop's units on sale.
#[test]
fn an_unknown_order_and_one_that_the_erp_lacks_add_up() {
    let mut erp = Warehouse::new();
    erp.tell("shop", "order 1 NOW L1=MUG*2").poll("MUG*20 free=15").has(20, 13);
}

#[test]
fn a_copy_that_precedes_its_original_is_no_oversell() {
    let mut erp = Warehouse::new();
    erp.tell("erp", "sale S1 NOW marked of=1 ordered:MUG*20 L1=MUG*20")
        .poll("MUG*20 free=0")
        .has(20, 0);
    erp.tell("shop", "order 1 NOW L1=MUG*20").has(20, 0).poll("MUG*20 free=0").has(20, 0);
}

#[test]
fn a_reading_that_crossed_a_movement_only_lowers_offers() {
    let mut erp = Warehouse::new();
    erp.poll("MUG*30 free=30 changing").has(20, 20).moved("M1", "receipt", 10, "").has(30, 30);
    erp.moved("M2", "adjustment", -5, "").tell("erp", "free v1s MUG*30 free=30").has(25, 25);
    erp.poll("MUG*21 free=21 changing").has(25, 21).moved("M3", "adjustment", -4, "").has(21, 21);
    erp.poll("MUG*21 free=21").has(21, 21);
}

#[test]
fn a_purchase_order_stays_incoming_until_its_receipt() {
    let mut erp = Warehouse::new();
    erp.poll("MUG*20 free=20 due:M1=PO*30").poll("MUG*50 free=50 changing").expects(30);
    erp.moved("M1", "receipt", 30, "ref=PO").poll("MUG*50 free=50").has(50, 50).expects(0);
}

#[test]
fn a_level_has_no_master_once_its_product_is_gone() {
    let mut erp = Warehouse::new();
    assert!(erp.0.state.data().master_of("MUG", "main").is_some());
    erp.tell("erp", "unreported MUG").has(20, 20);
    assert_eq!(erp.0.state.data().master_of("MUG", "main"), None);
}

#[test]
fn a_pending_delivery_stays_deducted_through_a_count() {
    let mut erp = Warehouse::new();
    erp.tell("erp", "delivers").tell("shop", "order 1 NOW L1=MUG*3+shipped:3").play("wait 10m");
    erp.moved("C", "adjustment", 5, "count").poll("MUG*25 free=25").has(22, 22);
    erp.play("wait 25h").tell("erp", DELIVERY).poll("MUG*25 free=22").has(22, 22).lists(&[]);
    erp.tell("erp", &format!("{DELIVERY} out:M1=L1*3")).poll("MUG*22 free=22").has(22, 22);
}

// The ERP shipped the refunded units, and its lower quantity then replaced the restock.
#[test]
fn units_that_are_restocked_before_their_shipment_leave_the_delivery() {
    let ordered = || {
        let mut erp = Warehouse::new();
        erp.tell("erp", "delivers").tell("shop", "order 1 NOW L1=MUG*3").tell("erp", DELIVERY);
        erp
    };
    let [one, all] = [1, 3].map(|n| format!("unshipped 1 NOW L1=MUG*3+shipped:{n}+returned:{n}"));
    ordered().tell("shop", &all).delivers(&[]);
    for recorded in ["shipped:3", "shipped:3+returned:3"] {
        let earlier = format!("order 1 NOW L1=MUG*3+{recorded}");
        ordered().tell("shop", &earlier).tell("shop", &all).delivers(&[[3, 3]]);
    }
    let (mut erp, rest) = (ordered(), DELIVERY.replace("*3", "*2"));
    erp.tell("shop", &one).tell("shop", &one).delivers(&[[2, 0]]).tell("erp", &rest).has(20, 18);
    erp.tell("shop", "order 1 NOW L1=MUG*3+shipped:3+returned:1").delivers(&[[2, 2]]).has(18, 18);
    erp.tell("erp", &format!("{rest} out:M1=L1*2")).has(18, 18);
    erp.poll("MUG*18 free=18").has(18, 18).lists(&[]);
    assert_eq!(one_sided(erp.0.state.data()), "none\n");
}

#[test]
fn a_shipment_that_never_reaches_the_erp_ends_with_a_count_or_a_decision() {
    let shipped = || {
        let mut erp = Warehouse::new();
        erp.tell("shop", "order 1 NOW L1=MUG*3+shipped:3").poll("MUG*20 free=20").lists(&[]);
        erp.play("wait 25h").poll("MUG*20 free=20").has(17, 17).lists(&[3]);
        erp
    };
    shipped().moved("C", "adjustment", -3, "count").poll("MUG*17 free=17").has(17, 17).lists(&[]);
    shipped().decide("accept").poll("MUG*20 free=20").has(20, 20).lists(&[]);
}

#[test]
fn a_new_master_keeps_rejections_and_shipments_and_lists_what_it_replaces() {
    let disputed = |commands: &[&str]| {
        let mut erp = Warehouse::compared();
        for command in commands {
            erp.play(command);
        }
        erp.poll("MUG*20 free=20").play("wait 4m").poll("MUG*20 free=20");
        erp
    };
    let (row, received) = ("MUG*20 free=20", ["receipt MUG 5"]);
    disputed(&received).play(MASTER).poll(row).has(20, 20).lists(&[-5]);
    disputed(&received).decide("reject").play(MASTER).poll(row).has(25, 25).lists(&[-5]);
    disputed(&["sale MUG 3", "fulfilment MUG 3"]).play(MASTER).poll(row).has(17, 17).lists(&[]);
    let came_back = ["wait 1m", "sale MUG 3", "fulfilment MUG 3", "receipt MUG 3"];
    disputed(&came_back).play(MASTER).poll(row).has(20, 20).lists(&[]);
}

// They went back on sale until their delivery existed, or stayed deducted after the ERP had shipped them too.
#[test]
fn a_shipment_that_is_pending_when_an_erp_becomes_master_counts_once() {
    for (copy, delivers) in [(DELIVERY, true), (COPY, false)] {
        // The ERP gets the order before the shipment, before it becomes the master, after that, or only as a shipped one.
        for arrival in 0..4 {
            let mut erp = Warehouse::compared();
            if delivers {
                erp.tell("erp", "delivers");
            }
            let step = |erp: &mut Warehouse, n: i32| {
                if n == arrival {
                    erp.tell("erp", copy);
                }
                erp.poll(if n < arrival { "MUG*20 free=20" } else { "MUG*20 free=17" });
            };
            step(erp.tell("shop", "order 1 NOW L1=MUG*3"), 0);
            step(erp.tell("shop", "order 1 NOW L1=MUG*3+shipped:3"), 1);
            erp.play(MASTER).poll(if arrival > 1 { "MUG*20 free=20" } else { "MUG*20 free=17" });
            step(erp.has(17, 17).lists(&[]), 2);
            erp.has(17, 17).tell("erp", &format!("{copy} out:M1=L1*3"));
            erp.poll("MUG*17 free=17").has(17, 17).lists(&[]);
        }
    }
}

// A pending shipment hid a decrease, or a part of it.
#[test]
fn a_new_master_makes_the_previewed_change_beside_a_pending_shipment() {
    for (in_erp, change) in [(20_i64, None), (22, Some(2_i64)), (18, Some(-2)), (15, Some(-5))] {
        for (fact, demand) in [("delivers", 0_i64), (COPY, 3)] {
            let mut erp = Warehouse::compared();
            let row = format!("MUG*{in_erp} free={}", in_erp - demand);
            if demand == 0 {
                erp.tell("erp", fact).tell("shop", "order 1 NOW L1=MUG*3");
            } else {
                erp.tell("shop", "order 1 NOW L1=MUG*3").tell("erp", fact);
            }
            erp.tell("shop", "order 1 NOW L1=MUG*3+shipped:3").poll(&row).play(MASTER);
            assert_eq!(erp.0.state.first_reading_change("MUG", "main"), change, "{fact}: {row}");
            let units = 17 + change.unwrap_or(0);
            erp.poll(&row).has(units, units);
            assert_eq!(erp.0.state.first_reading_change("MUG", "main"), None);
        }
    }
}

#[test]
fn shipments_stay_pending_while_their_product_is_gone() {
    let mut erp = Warehouse::new();
    erp.tell("erp", "delivers").tell("shop", "order 1 NOW L1=MUG*3+shipped:3");
    erp.tell("erp", "unreported MUG").tell("shop", "order 2 NOW L1=MUG*2+shipped:2");
    erp.play("sale MUG 1").play("fulfilment MUG 1").poll("MUG*20 free=20").has(14, 14).lists(&[]);
    assert!(erp.0.state.data().master_of("MUG", "main").is_some());
    erp.tell("erp", &format!("{DELIVERY} out:M1=L1*3")).poll("MUG*17 free=17").has(14, 14);
}

// No backlog reports a shipment that gets no delivery order.
#[test]
fn a_shipment_without_a_delivery_order_becomes_overdue() {
    let mut erp = Warehouse::new();
    erp.tell("erp", "delivers").play("sale MUG 2").play("fulfilment MUG 2").play("wait 1m");
    erp.tell("shop", "order 1 NOW L1=MUG*3+shipped:3").play("wait 25h");
    erp.poll("MUG*20 free=20").has(15, 15).lists(&[2]).decide("accept").has(17, 17).lists(&[]);
}

#[test]
fn closing_a_till_session_changes_no_offer() {
    let shipped = || {
        let mut erp = Warehouse::new();
        erp.poll("MUG*20 free=13 held:pos.session/4=POS*5 held:M9=MO1*2").has(20, 13);
        erp.moved("M1/sale", "sale", 5, "").moved("M1", "fulfilment", 5, "").has(15, 13);
        erp
    };
    shipped().poll("MUG*15 free=13 held:M9=MO1*2").has(15, 13);
    // It was another shipment, and the session is still open.
    shipped().poll("MUG*15 free=8 held:pos.session/4=POS*5 held:M9=MO1*2").has(15, 8);
}

#[test]
fn an_order_that_both_sides_cancel_after_picking_is_not_one_sided() {
    let (mut erp, picked) = (Warehouse::new(), format!("{COPY} out:M1=L1*3"));
    erp.tell("shop", "order 1 NOW L1=MUG*3")
        .tell("erp", &picked)
        .tell("shop", "order 1 NOW L1=MUG*0");
    assert_eq!(one_sided(erp.0.state.data()), "shop 1: CancelledInShop 3\n");
    erp.tell("erp", &format!("{picked} stopped"));
    assert_eq!(one_sided(erp.0.state.data()), "none\n");
}

// The movement of reserved units and the reading that misses their reservation come in either order.
#[test]
fn reserved_units_that_leave_change_no_offer() {
    let reserved = "MUG*20 free=5 held:M1=MO1*15";
    let mut erp = Warehouse::new();
    erp.poll(reserved).moved("M1", "adjustment", -15, "").has(5, 5);
    erp.tell("erp", &format!("free v1s {reserved}")).has(5, 5);
    let mut erp = Warehouse::new();
    erp.poll(reserved).poll("MUG*5 free=5 changing").has(20, 5);
    erp.moved("M1", "adjustment", -15, "").has(5, 5).poll("MUG*5 free=5").has(5, 5);
}

#[test]
fn an_order_that_crossed_a_reading_counts_once_and_an_unknown_one_is_named() {
    let mut erp = Warehouse::new();
    erp.poll("MUG*20 free=5 changing").has(20, 5).tell("erp", "sale S1 NOW L1=MUG*15").has(20, 5);
    erp.poll("MUG*20 free=5").has(20, 5).poll("MUG*20 free=1").has(20, 1);
    assert_eq!(erp.0.state.data().level("MUG", "main").unwrap().erp.unwrap().unexplained(), 4);
}

// Two moves of 2.5 take 4 whole units and one more, beside a pending shipment.
#[test]
fn readings_add_the_parts_of_units() {
    let mut erp = Warehouse::new();
    erp.play("sale MUG 3").play("fulfilment MUG 3");
    for (id, left, units) in [("M1", "17.5", 14), ("M2", "15", 12)] {
        erp.moved(id, "adjustment", -2, "").tell("erp", &format!("rounded {id}/r MUG"));
        erp.poll(&format!("MUG*{left} free={left}")).has(units, units).lists(&[]);
    }
}

#[test]
fn a_purchase_order_arrives_in_parts_and_is_not_announced_again() {
    let ordered = "MUG*20 free=20 due:M1=PO*30";
    let mut erp = Warehouse::new();
    erp.play("incoming MUG 7").poll(ordered).expects(37).moved("M1", "receipt", 20, "ref=PO");
    erp.has(40, 40).expects(17).poll("MUG*40 free=40 due:M2=PO*10").expects(17);
    erp.poll("MUG*40 free=40").expects(7);
    for late in [format!("free v1s {ordered}"), "free NOW MUG*50 free=50 changing".into()] {
        let mut erp = Warehouse::new();
        erp.poll(ordered).moved("M1", "receipt", 30, "ref=PO").tell("erp", &late).expects(0);
        erp.poll("MUG*50 free=50").has(50, 50).expects(0);
    }
}

#[test]
fn a_count_keeps_a_later_shipment_and_takes_a_crossing_receipt_once() {
    let mut erp = Warehouse::new();
    erp.tell("shop", "order 1 NOW L1=MUG*5+shipped:5").play("wait 1m");
    erp.moved("C", "adjustment", -8, "count").play("wait 1m");
    erp.tell("shop", "order 2 NOW L1=MUG*1+shipped:1").poll("MUG*22 free=22 changing").has(14, 14);
    erp.moved("M1", "receipt", 10, "").poll("MUG*22 free=22").has(21, 21).lists(&[]);
}

#[test]
fn with_pushes_a_difference_is_compared_and_waits_for_a_person() {
    let disputed = || {
        let mut erp = Warehouse::new();
        erp.tell("shop", "order 1 NOW L1=MUG*3+shipped:3").poll("MUG*20 free=20");
        erp.play("channel erp main kind=odoo").play("wait 4m");
        erp.poll("MUG*20 free=20").has(17, 17).lists(&[3]);
        erp
    };
    disputed().play("overrule erp").poll("MUG*20 free=20").has(17, 17).lists(&[]);
    disputed()
        .decide("accept")
        .poll("MUG*20 free=20")
        .poll("MUG*20 free=20")
        .has(20, 20)
        .lists(&[]);
}

#[test]
fn a_sku_that_becomes_a_kit_loses_its_drift() {
    let mut erp = Warehouse::new();
    erp.play("map SET erp=SET").poll("SET*0 free=0").play("receipt SET 1");
    erp.poll("SET*0 free=0").lists(&[-1]).play("kit SET MUG*2").poll("SET*1 free=1").lists(&[]);
    assert_eq!(erp.0.state.data().master_of("SET", "main"), None);
}

proptest! {
    #![proptest_config(cases(16))]

    // Each of 12 orders takes one unit. The shop and the ERP learn of it and ship it in any sequence.
    #[test]
    fn each_order_is_deducted_once(
        steps in proptest::collection::vec((0..12usize, 0..6), 1..60),
        delivers: bool,
    ) {
        let (mut erp, mut stages, mut received) = (Warehouse::new(), [[0; 2]; 12], 20);
        if delivers {
            erp.tell("erp", "delivers");
        }
        for (n, step) in steps {
            let [in_shop, in_erp] = &mut stages[n];
            let number = 1001 + n;
            match step {
                0..=2 => {
                    *in_shop = (*in_shop + 1 + step / 2).min(2);
                    erp.tell("shop", &format!("order {number} NOW L1=MUG*1+shipped:{}", *in_shop - 1));
                }
                3 | 4 if *in_shop > 0 || !delivers => {
                    *in_erp = (*in_erp + 1).min(2);
                    let out = if *in_erp == 2 { format!("out:M{n}=L1*1") } else { String::new() };
                    let (name, origin) = if delivers { ("stockraft/shop/", "delivery") } else { ("S", "marked") };
                    erp.tell("erp", &format!("sale {name}{number} NOW {origin} of={number} from=shop ordered:MUG*1 L1=MUG*1 {out}"));
                }
                _ => {
                    received += 1;
                    erp.play("receipt MUG 7");
                }
            }
            let less = |is_gone: fn(&[i32; 2]) -> bool| received - stages.iter().map(is_gone).map(i64::from).sum::<i64>();
            erp.poll(&format!("MUG*{} free={}", less(|order| order[1] == 2), less(|order| order[1] > 0)));
            erp.has(less(|order| order.contains(&2)), less(|order| *order != [0; 2]));
        }
    }
}

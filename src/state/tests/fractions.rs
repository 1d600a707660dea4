//! Promise: a kit that takes a part of a unit is offered as often as its components allow, and no part is lost or taken twice.

use proptest::prelude::*;

use crate::common::{
    cases, counted,
    erp::{deliveries, one_sided},
};
use crate::free_stock::Warehouse;
use crate::scripts::played;

impl Warehouse {
    /// A ledger with 20 units, of which a bag takes 0.25 and a sack 2.5.
    fn with_kits() -> Self {
        let mut erp = Self::new();
        erp.play("kit BAG MUG*0.25").play("kit SACK MUG*2.5").offers([20, 80, 8]);
        erp
    }

    #[track_caller]
    fn offers(&mut self, units: [i64; 3]) -> &mut Self {
        let data = self.0.state.data();
        let found = ["MUG", "BAG", "SACK"].map(|sku| data.available(sku, "main"));
        assert_eq!(found, units, "{:?}", data.level("MUG", "main"));
        self
    }

    /// Asserts the offers after each of three equal polls.
    #[track_caller]
    fn keeps(&mut self, row: &str, units: [i64; 3]) -> &mut Self {
        self.poll(row).offers(units).poll(row).offers(units).poll(row).offers(units)
    }
}

// Rounded down first, 22.5 kg made only 8 sacks.
#[test]
fn kits_take_the_part_of_a_unit_that_the_erp_has() {
    let (mut erp, row) = (Warehouse::with_kits(), "MUG*22.5 free=22.5");
    erp.tell("erp", "moved M1 receipt MUG 2 NOW").poll(row).keeps(row, [22, 90, 9]);
}

// The lines of such a sale have whole units, so the rest is blocked until it has left.
#[test]
fn a_sale_in_the_erp_takes_its_exact_amount() {
    let mut erp = Warehouse::with_kits();
    for (n, on_hand, left, offers) in [(1, 20.0, 19.75, [19, 79, 7]), (2, 19.75, 19.5, [19, 78, 7])]
    {
        let sale = format!("sale S{n} NOW L1=MUG?MUG*0 rest:MUG*0.25");
        erp.tell("erp", &sale).keeps(&format!("MUG*{on_hand} free={left} ordered=0.25"), offers);
        erp.tell("erp", &format!("{sale} shipped")).tell("erp", &format!("rounded M{n} MUG"));
        erp.keeps(&format!("MUG*{left} free={left}"), offers).has(19, 19);
    }
}

// The shop's line and the ERP's reservation are the same 0.75 units, whichever side ships first.
#[test]
fn a_delivery_counts_once() {
    let (reserved, offers) = ("MUG*20 free=19.25 ordered=0.75", [19, 77, 7]);
    let delivery = "sale stockraft/shop/1 NOW delivery of=1 from=shop L1=MUG?MUG*0 rest:MUG*0.75";
    for is_shop_first in [true, false] {
        let mut erp = Warehouse::with_kits();
        erp.tell("erp", "delivers")
            .tell("shop", "order 1 NOW L1=BAG*3")
            .keeps("MUG*20 free=20", offers);
        assert_eq!(deliveries(erp.0.state.data()), "stockraft/shop/1: 0.75 MUG, 0 shipped;\n");
        erp.tell("erp", delivery).play("delivered erp shop 1").keeps(reserved, offers);
        assert_eq!(one_sided(erp.0.state.data()), "none\n");
        if is_shop_first {
            erp.tell("shop", "order 1 NOW L1=BAG*3+shipped:3").keeps(reserved, offers);
        }
        erp.tell("erp", &format!("{delivery} shipped")).offers(offers).has(19, 19);
        assert_eq!(one_sided(erp.0.state.data()).contains("ShippedInErp"), !is_shop_first);
        erp.tell("shop", "order 1 NOW L1=BAG*3+shipped:3").tell("erp", "rounded M1 MUG");
        erp.keeps("MUG*19.25 free=19.25", offers);
    }
}

// An ERP that only is listened to still has these parts. They must not come back from there.
#[test]
fn a_shipment_that_the_erp_lacks_stays_deducted() {
    let mut erp = Warehouse::with_kits();
    erp.poll("MUG*20.5 free=20.5").keeps("MUG*20.5 free=20.5", [20, 82, 8]);
    erp.tell("shop", "order 1 NOW L1=BAG*1+shipped:1").keeps("MUG*20.5 free=20.5", [20, 81, 8]);
}

#[test]
fn an_empty_shelf_has_no_part_of_a_unit() {
    let mut erp = Warehouse::with_kits();
    erp.tell("shop", "order 1 NOW L1=BAG*77+shipped:77").offers([0, 3, 0]);
    erp.0.apply(counted("MUG", 0));
    erp.offers([0; 3]);
}

// Each late bag counted as a whole unit, and the part that the count had dropped stayed away.
#[test]
fn the_undo_of_a_count_restores_the_parts() {
    let setup =
        ["channel shop main silent", "receipt MUG 20", "kit BAG MUG*0.25", "kit SACK MUG*2.5"];
    let mut shop = Warehouse(played(setup.into_iter().map(Into::into)));
    shop.tell("shop", "order 1 NOW L1=BAG*1+shipped:1")
        .play("wait 1h")
        .play("file count MUG 10 30m");
    shop.tell("shop", "order 2 v10m L1=BAG*1+shipped:1").offers([10, 40, 4]);
    shop.play("undo")
        .play("wait 1s")
        .offers([19, 78, 7])
        .play("file sale BAG 1")
        .offers([19, 78, 7]);
}

// Each earlier order put a whole unit back on sale.
#[test]
fn earlier_orders_of_a_connecting_shop_change_no_offer() {
    let mut erp = Warehouse::with_kits();
    erp.play("connect new").tell("new", "placed 1 v-1h v-1h L1=BAG*1").offers([19, 79, 7]);
    assert_eq!(erp.0.state.data().saleable("BAG", "shop", &["main".into()]), 80);
}

// Together, the shares must not exceed the stock, and must leave less than a bag.
#[test]
fn split_kits_share_all_of_the_stock() {
    let mut erp = Warehouse::with_kits();
    erp.play("channel store main")
        .play("policy split")
        .play("map BAG store=b")
        .play("map SACK store=s");
    erp.tell("shop", "order 1 NOW L1=BAG*1");
    let share = |sku| erp.0.state.data().allocation("store", sku).unwrap().allocated;
    assert_eq!([share("BAG"), share("SACK")], [39, 4]);
}

proptest! {
    #![proptest_config(cases(16))]

    // The model counts in quarters.
    #[test]
    fn any_orders_leave_the_exact_amount(
        steps in proptest::collection::vec((0..3usize, 1..6i64, 0..6i64, 0..6), 1..12),
    ) {
        let (mut erp, mut free, mut on_hand) = (Warehouse::with_kits(), 80, 80);
        for (n, (goods, units, some, end)) in steps.into_iter().enumerate() {
            let ((sku, each), some) = ([("MUG", 4), ("BAG", 1), ("SACK", 10)][goods], some.min(units));
            erp.tell("shop", &format!("order {n} NOW L1={sku}*{units}"));
            let (line, taken, gone) = match end {
                0 => (format!("{some}"), some, 0),
                1 | 2 => (format!("{units}+shipped:{some}"), units, some),
                3 => (format!("{units}+shipped:{units}+returned:{some}"), units - some, units - some),
                _ => (format!("{units}"), units, 0),
            };
            if end == 4 {
                erp.play(&format!("receipt J{n} 1")).play(&format!("merge MUG J{n}")).play(&format!("rename J{n} MUG"));
                (free, on_hand) = (free + 4, on_hand + 4);
            }
            erp.tell("shop", &format!("order {n} NOW L1={sku}*{line}"));
            (free, on_hand) = (free - taken * each, on_hand - gone * each);
            erp.offers([4, 1, 10].map(|each| i64::div_euclid(free, each))).has(on_hand.div_euclid(4), free.div_euclid(4));
        }
    }
}

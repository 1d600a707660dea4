//! Promise: channels offer what an ERP calls free, less the orders that it has not seen. No unit is deducted twice, and no
//! receipt is added twice.

use crate::common::{Node, START};
use crate::scripts::{continued, played};

/// Defines the ERP without pushes, so that the ledger follows it.
pub(crate) const MASTER: &str = "channel erp main kind=odoo silent";

/// A ledger that has taken the 20 mugs of an ERP.
pub(crate) struct Warehouse(pub(crate) Node);

impl Warehouse {
    pub(crate) fn new() -> Self {
        Self::with(MASTER)
    }

    /// One that compares its stock with the ERP's, instead of following it. An ERP with pushes is no master.
    pub(crate) fn compared() -> Self {
        Self::with("channel erp main kind=odoo shadow")
    }

    fn with(erp: &str) -> Self {
        let setup = ["channel shop main silent", erp, "map MUG erp=MUG", "opening erp"];
        let mut warehouse = Self(played(setup.into_iter().map(Into::into)));
        warehouse.poll("MUG*20 free=20").play("looked erp 0s").poll("MUG*20 free=20").has(20, 20);
        warehouse
    }

    pub(crate) fn play(&mut self, command: &str) -> &mut Self {
        self.0 = continued(std::mem::take(&mut self.0), [command.into()].into_iter());
        self
    }

    /// Delivers a fact a second later. `NOW` stands for its time.
    pub(crate) fn tell(&mut self, channel: &str, fact: &str) -> &mut Self {
        let fact = fact.replace("NOW", &format!("v{}s", (self.0.now - START) / 1_000 + 1));
        let command = format!("deliver {channel} d{}\n{fact}", self.0.index);
        self.play("wait 2s").play(&command)
    }

    pub(crate) fn poll(&mut self, row: &str) -> &mut Self {
        self.tell("erp", &format!("free NOW {row}"))
    }

    pub(crate) fn moved(&mut self, id: &str, kind: &str, units: i64, more: &str) -> &mut Self {
        self.tell("erp", &format!("moved {id} {kind} MUG {units} NOW {more}"))
    }

    /// Asserts the units on hand and the available ones.
    #[track_caller]
    pub(crate) fn has(&mut self, on_hand: i64, available: i64) -> &mut Self {
        let level = self.0.state.data().level("MUG", "main").unwrap();
        assert_eq!((level.on_hand, level.available()), (on_hand, available), "{level:?}");
        self
    }

    #[track_caller]
    pub(crate) fn expects(&mut self, incoming: i64) -> &mut Self {
        assert_eq!(self.0.state.data().level("MUG", "main").unwrap().incoming(), incoming);
        self
    }
}

#[test]
fn reserved_and_expired_units_are_off_sale_and_orders_count_once() {
    let mut erp = Warehouse::new();
    erp.tell("erp", "sale S1 NOW L1=MUG*3").tell("shop", "order 1 NOW L1=MUG*2");
    let row = "MUG*20 free=7 held:M1=MO1*6 expired=4";
    erp.poll(row).has(20, 5).poll(row).has(20, 5);
    let level = erp.0.state.data().level("MUG", "main").unwrap();
    assert_eq!(format!("{:?}", level.block_reasons()), r#"[(Reserved("MO1"), 6), (Expired, 4)]"#);
    erp.poll("MUG*20 free=17").has(20, 15);
    assert_eq!(erp.0.state.data().level("MUG", "main").unwrap().erp, None);
}

// The movement of reserved units and the poll that misses their reservation come in either order.
#[test]
fn reserved_units_that_leave_change_no_offer() {
    let reserved = "MUG*20 free=5 held:M1=MO1*15";
    let mut erp = Warehouse::compared();
    erp.poll(reserved).moved("M1", "adjustment", -15, "").has(5, 5).poll(reserved).has(5, 5);
    let mut erp = Warehouse::compared();
    erp.poll(reserved).poll("MUG*5 free=5").has(20, 5).moved("M1", "adjustment", -15, "");
    erp.poll("MUG*5 free=5").has(5, 5);
}

#[test]
fn a_scrapped_lot_is_no_shortfall() {
    let mut erp = Warehouse::new();
    erp.poll("MUG*20 free=8 expired=12").moved("M1", "adjustment", -12, "").has(8, 0);
    erp.poll("MUG*8 free=8").has(8, 8);
}

// One poll may find the reservation of a sale that only the next one reads.
#[test]
fn an_unknown_order_is_off_sale_after_two_polls() {
    let mut erp = Warehouse::compared();
    erp.poll("MUG*20 free=5").has(20, 20).tell("erp", "sale S1 NOW L1=MUG*15").has(20, 5);
    erp.poll("MUG*20 free=5").has(20, 5).poll("MUG*20 free=1").poll("MUG*20 free=1").has(20, 1);
    let level = erp.0.state.data().level("MUG", "main").unwrap();
    assert_eq!(level.erp.unwrap().unexplained(), 4);
}

// The ERP still has the units of an order that a shop has shipped, and has reserved them.
#[test]
fn a_shipment_that_the_erp_lacks_is_deducted_once() {
    let mut erp = Warehouse::compared();
    erp.play("sale MUG 3").play("fulfilment MUG 3");
    erp.poll("MUG*20 free=17").poll("MUG*20 free=17").has(17, 17);
    let mut erp = Warehouse::new();
    erp.tell("shop", "order 1 NOW L1=MUG*3+shipped:3")
        .tell("erp", "sale S1 NOW marked of=1 ordered:MUG*3 L1=MUG*3");
    erp.poll("MUG*20 free=17").poll("MUG*20 free=17").has(17, 17);
}

// Until the next poll, all of a receipt was on sale, although the ERP had reserved more units than the ledger had.
#[test]
fn a_receipt_first_fills_the_reservations() {
    let mut erp = Warehouse::new();
    erp.play("sale MUG 5").play("fulfilment MUG 5");
    erp.poll("MUG*20 free=0 held:M1=OUT1*20").has(15, 0).moved("M2", "receipt", 7, "").has(22, 2);
}

#[test]
fn a_surplus_of_the_ledger_is_off_sale_until_a_person_decides() {
    let mut erp = Warehouse::compared();
    erp.play("receipt MUG 5").poll("MUG*20 free=20").poll("MUG*20 free=20").has(25, 20);
    erp.play("overrule erp").poll("MUG*20 free=20").has(25, 25);
}

#[test]
fn an_archived_product_is_off_sale_without_a_shortfall() {
    let mut erp = Warehouse::new();
    erp.tell("shop", "order 1 NOW L1=MUG*2").poll("MUG*20 free=0 archived=20").has(20, 0);
}

// Blocked units must follow their SKU, and must not outlive their reason.
#[test]
fn blocked_and_incoming_units_end_with_their_product_or_channel() {
    let row = "MUG*20 free=5 held:M1=MO1*15 due:M2=PO*30";
    let mut erp = Warehouse::new();
    erp.poll(row).has(20, 5).expects(30).tell("erp", "unreported MUG").has(20, 20).expects(0);
    erp.poll(row).play("rename MUG CUP").play("receipt MUG2 1").play("merge CUP MUG2");
    erp.play("rename MUG2 MUG").has(21, 6).play("remove erp abandon").has(21, 21).expects(0);
}

// Two moves of 2.5 take 4 whole units and one more. A shipment of a shop is no rounding error.
#[test]
fn parts_of_units_add_up() {
    let mut erp = Warehouse::compared();
    erp.play("sale MUG 3").play("fulfilment MUG 3");
    for (id, left) in [("M1", 17), ("M2", 15)] {
        let row = format!("MUG*{left} free={left}");
        erp.moved(id, "adjustment", -2, "").tell("erp", &format!("rounded {id}/r MUG"));
        erp.poll(&row).poll(&row).has(left - 3, left - 3);
    }
    erp.tell("erp", "rounded M2/r MUG").poll("MUG*14 free=14").poll("MUG*14 free=14").has(12, 12);
}

#[test]
fn purchase_orders_are_incoming_until_they_arrive_or_end() {
    let ordered = "MUG*20 free=20 due:M1=PO*30";
    let mut erp = Warehouse::compared();
    erp.play("incoming MUG 7").poll(ordered).expects(37);
    erp.moved("M1", "receipt", 20, "ref=PO").has(40, 40).expects(17);
    erp.poll("MUG*40 free=40 due:M2=PO*10").expects(17).poll("MUG*40 free=40").expects(7);
    // A poll that was read before the receipt must not announce its units again.
    let mut erp = Warehouse::compared();
    erp.poll(ordered).moved("M1", "receipt", 30, "ref=PO").poll(ordered).expects(0);
    // One that was read after it must not uncover pre-orders.
    let mut erp = Warehouse::compared();
    erp.poll(ordered).poll("MUG*50 free=50").expects(30).moved("M1", "receipt", 30, "ref=PO");
    erp.has(50, 50).expects(0);
}

#[test]
fn a_receipt_of_a_file_and_of_the_erp_counts_once() {
    let mut erp = Warehouse::new();
    erp.moved("M1", "receipt", 20, "ref=PO").play("file po MUG 20").has(40, 40);
    erp.play("file po MUG 25").has(45, 45).moved("M2", "receipt", 8, "ref=PO").has(48, 48);
    erp.play("file po MUG 0").has(48, 48);
    let mut erp = Warehouse::new();
    erp.play("file po MUG 20").moved("M1", "receipt", 15, "ref=PO").has(40, 40);
    erp.play("file po MUG 10").has(35, 35).moved("M2", "receipt", 4, "ref=OTHER").has(39, 39);
}

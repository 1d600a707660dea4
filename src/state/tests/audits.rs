//! Promise: an audit checks the stored shares and holds, from which it computes targets.

use state::allocation::Mode;
use state::audit::{Defect, Deviation, Finding};
use state::command::{Command, Fact};
use state::limits::HOUR_MS;
use state::machine::identity::IdentityEvent;
use state::sync::held::{UnpaidLine, UnpaidOrder};
use state::{Millis, State};

use crate::common::{self, Node, START, delivery, image, policy, segment};
use crate::free_stock::Warehouse;

/// Two channels that sell 10 units.
fn seller() -> Node {
    let mut node = Node::started();
    for name in ["a", "b"] {
        node.put_channel(name, common::definition("main"));
    }
    node.receive("opening", "MUG", 10);
    node.apply(common::map("MUG", &["a", "b"]));
    node
}

fn figures(finding: Finding) -> (Defect, i64, i64) {
    (finding.defect, finding.found, finding.expected)
}

// Each listing would show its share, and pass as verified beside a full shelf.
#[test]
fn shares_that_miss_units_are_found_and_a_rebalance_repairs_them() {
    let (mut right, mut wrong) = (seller(), seller());
    right.apply(common::put_policies(vec![policy(Mode::Split, &[], &[])]));
    assert_eq!(right.state.data().audit_shares("MUG"), None);
    let mut data = wrong.state.data().clone();
    data.policies.clone_from(&right.state.data().policies);
    assert_eq!(data.audit_shares("MUG").map(figures), Some((Defect::SharesDiffer, 0, 10)));
    wrong.state = State::new(data);
    wrong.apply(Command::Rebalance(Some(vec!["MUG".into()])));
    assert_eq!(wrong.state.data().audit_shares("MUG"), None);
}

fn deviation(erp: &Warehouse) -> Option<(Deviation, i64)> {
    let data = erp.0.state.data();
    data.audit_erp_level("MUG", "main", &data.level("MUG", "main").unwrap())
}

// Each day has pending shipments and reservations, so they must not fail an audit.
#[test]
fn a_write_differs_from_the_master_until_it_is_replaced() {
    let row = "MUG*20 free=15 held:M1=MO1*5";
    let mut erp = Warehouse::new();
    erp.tell("shop", "order 1 NOW L1=MUG*3+shipped:3").poll(row);
    assert_eq!(deviation(&erp), None);
    assert_eq!(deviation(erp.play("receipt MUG 10")), Some((Deviation::Written, 17)));
    assert_eq!(deviation(erp.poll(row)), None);
}

// The shops show the ledger's number while nobody has decided.
#[test]
fn an_open_drift_of_an_erp_is_a_difference() {
    let mut erp = Warehouse::compared();
    assert_eq!(deviation(erp.poll("MUG*26 free=26")), None, "its receipt may be on its way");
    erp.play("wait 1h").poll("MUG*26 free=26");
    assert_eq!(deviation(&erp), Some((Deviation::Undecided, 26)));
}

// The first audit of a new cluster would be overdue since 1970.
#[test]
fn audits_are_expected_from_the_naming_of_a_cluster() {
    let mut node = Node::default();
    for now in [START, START + HOUR_MS] {
        node.now = now;
        node.apply(Command::Identity(IdentityEvent::Named([1; 16])));
        assert_eq!(node.state.data().audits.since, START);
    }
}

/// An order that has sold nothing, and holds so many units.
fn listed(version: Millis, quantity: i64) -> Vec<Fact> {
    let lines = vec![UnpaidLine { listing: None, sku: Some("MUG".into()), quantity }];
    let mut facts = vec![image("1", version, &[("1", Some("MUG"), 0)])];
    let hold = UnpaidOrder { order: "1".into(), version, for_ms: HOUR_MS, lines };
    facts.extend((quantity > 0).then_some(Fact::Held(hold)));
    facts
}

// An unpaid order changes no stock, so the comparison of its lines finds nothing.
#[test]
fn lost_changed_and_ended_holds_are_found() {
    let mut node = seller();
    let audit = |node: &Node, facts: &[Fact]| Some(figures(node.state.audit_order("a", facts)?.1));
    assert_eq!(audit(&node, &listed(START - HOUR_MS, 3)), None, "it has expired");
    for (n, held, before) in [(1, 3, 0), (2, 1, 3), (3, 0, 1)] {
        let facts = listed(START + n, held);
        assert_eq!(audit(&node, &facts), Some((Defect::HoldDiffers, held, before)));
        let deliveries = vec![delivery(&n.to_string(), "a", START, facts.clone())];
        node.apply(Command::Segment(segment(1, n, deliveries)));
        assert_eq!(audit(&node, &facts), None);
        assert_eq!(audit(&node, &listed(START, 7)), None, "the list is out of date");
    }
}

// Other shops would sell the units while the customer pays.
#[test]
fn a_hold_outlasts_a_new_listing_id() {
    let remapped =
        "channel woo main; list A woo 7; woo: whole 1 v1 L1=A*0, unpaid 1 v1 L1=A*3; list A woo 8";
    for (later, held) in [("", 3), ("wait 2h", 0)] {
        let node = crate::shipments::story(&format!("{remapped}; {later}"));
        assert_eq!(node.state.data().listing("woo", "A").unwrap().held(), held);
    }
}

//! Promise: the test of a channel ends by itself, and leaves its listing as it was, less the sales.

use memory_shop::MemoryShop;
use state::Reply;
use state::channel::Definition;
use state::channel::connections::ConnectionEvent;
use state::command::{Command, Fact};
use state::limits::{DAY_MS, SECOND_MS};
use state::listing::TestStep;

use crate::common::{self, Node, delivery, image, segment};

/// The listing `MUG` of a shop that shows 10.
struct Shop {
    node: Node,
    store: MemoryShop,
    deliveries: u64,
}

impl Shop {
    /// In shadow mode the ledger has another quantity.
    fn new(shadow: bool) -> Self {
        let (mut node, stock) = (Node::started(), if shadow { 50 } else { 10 });
        let definition = Definition { shadow, ..Definition::new("shopify", "main") };
        node.put_channel("a", definition);
        node.claim("a");
        node.receive("1", "MUG", stock);
        node.apply(common::counted("MUG", stock));
        node.apply(common::map("MUG", &["a"]));
        node.now += DAY_MS;
        let mut shop = Self { node, store: MemoryShop::new(true), deliveries: 0 };
        shop.store.set("MUG", 10);
        shop.run(5, true);
        shop
    }

    fn shown(&self) -> i64 {
        self.store.shows("MUG")
    }

    /// Makes the due calls for some seconds. Without `settles`, their outcomes are lost.
    fn run(&mut self, seconds: u64, settles: bool) {
        for _ in 0..seconds {
            self.node.now += SECOND_MS;
            let Some(step) = self.node.intend("a", "MUG") else { continue };
            let (intent, read) = (self.node.index, self.shown());
            let (revision, result) = self.store.carry_out("MUG", &step, read);
            if settles {
                self.node.settle("a", intent, "MUG", revision, result);
            }
        }
    }

    /// Delivers an order of two units.
    fn order(&mut self, at: u64) {
        self.deliveries += 1;
        let facts: Vec<Fact> = vec![image("1", at, &[("1", Some("MUG"), 2)])];
        let delivery = delivery("1", "a", self.node.now, facts);
        self.node.apply(Command::Segment(segment(1, self.deliveries, vec![delivery])));
    }

    fn lower(&mut self) -> Reply {
        let event = ConnectionEvent::Test("MUG".into(), TestStep::Lower);
        self.node.apply(Command::Connection { channel: "a".into(), event }).0
    }
}

// The node that began the test is gone, so nobody asks for the restore.
#[test]
fn a_test_ends_by_itself_after_a_lost_push_and_a_sale() {
    for shadow in [true, false] {
        for (is_lost, order_delay_s) in [(false, 0), (true, 0), (false, 20), (true, 20)] {
            let mut shop = Shop::new(shadow);
            assert_eq!(shop.lower(), Reply::Done);
            shop.run(1, !is_lost);
            assert_eq!(shop.shown(), 9);
            assert!(matches!(shop.lower(), Reply::Rejected(_)));
            let sold_at = shop.node.now;
            shop.store.add("MUG", -2);
            if is_lost {
                shop.node.now += 60 * SECOND_MS;
                shop.node.apply(Command::Claim { channel: "a".into(), node: 2 });
            }
            shop.run(order_delay_s, true);
            shop.order(sold_at);
            shop.run(900, true);
            let (data, case) = (shop.node.state.data(), (shadow, is_lost, order_delay_s));
            assert_eq!(shop.shown(), 8, "{case:?}");
            assert_eq!(data.listing("a", "MUG").unwrap().push.test_push(), None, "{case:?}");
            assert!(data.drifts.by_listing.entries().is_empty(), "{case:?}");
            assert_eq!(data.channels["a"].pushed.is_none(), shadow, "{case:?}");
        }
    }
}

// In shadow mode, the restore put the old quantity over one that the merchant had typed meanwhile.
#[test]
fn an_edit_during_a_test_in_shadow_mode_stays() {
    for typed in [3, 30] {
        let mut shop = Shop::new(true);
        assert_eq!(shop.lower(), Reply::Done);
        shop.run(5, true);
        shop.store.set("MUG", typed);
        shop.node.apply(Command::Read { channel: "a".into(), listing: "MUG".into() });
        for serial in 1..=30 {
            shop.run(30, true);
            let polled = delivery(
                &serial.to_string(),
                "a",
                shop.node.now,
                vec![Fact::Looked { began: shop.node.now }],
            );
            shop.node.apply(Command::Segment(segment(1, serial, vec![polled])));
        }
        assert_eq!(shop.shown(), typed + 1);
    }
}

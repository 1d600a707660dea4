//! Promise: a checkout gets all its units or none, and its order takes them once.

use state::limits::{DAY_MS, MINUTE_MS};
use state::sync::checkout::CheckoutVerdict::{self, Held, Passed, Refused, Released};
use state::sync::checkout::{
    Cart, CartLine, CheckoutProtection, CheckoutRequest, CheckoutStep, ShopStatus,
};
use state::sync::held::UnpaidLine;
use state::{Command, Reply};

use crate::common::words::{fact, image_line, version};
use crate::common::{Node, START};
use crate::scripts::{continued, played};

/// The shops `a` and `b`.
struct Shops(Node);

impl Shops {
    fn new(setup: &str) -> Self {
        let channels = ["a", "b"].map(|name| format!("channel {name} main kind=woocommerce"));
        let mut shops = Self(played(channels.into_iter()));
        shops.play(setup);
        shops
    }

    /// Plays commands of a script, which are separated by semicolons.
    fn play(&mut self, commands: &str) {
        self.0 = continued(std::mem::take(&mut self.0), commands.split("; ").map(Into::into));
    }

    fn send(&mut self, channel: &str, at: u64, step: CheckoutStep) -> Reply {
        let request = CheckoutRequest { at, step };
        let (reply, _) = self.0.apply(Command::Checkout { channel: channel.into(), request });
        self.0.check().unwrap();
        reply
    }

    /// `a 1 v500 MUG*2 CUP*1!` holds units of order 1 for ten minutes, the cup on backorder. `a 1 v600` releases them.
    fn ask(&mut self, request: &str) -> CheckoutVerdict {
        let words: Vec<_> = request.split(' ').collect();
        let line = |word: &&str| {
            let image = image_line(&format!("L={}", word.trim_end_matches('!')));
            let units =
                UnpaidLine { listing: image.listing, sku: image.sku, quantity: image.quantity };
            CartLine { units, is_backorder: word.ends_with('!') }
        };
        let cart = Cart { for_ms: 10 * MINUTE_MS, lines: words[3..].iter().map(line).collect() };
        let order = words[1].into();
        let step = if cart.lines.is_empty() {
            CheckoutStep::Release(order)
        } else {
            CheckoutStep::Hold(order, cart)
        };
        let Reply::Checkout(verdict) = self.send(words[0], version(words[2]), step) else {
            panic!("{request}")
        };
        verdict
    }

    fn refuses(&mut self, request: &str) -> bool {
        matches!(self.ask(request), Refused(_))
    }

    fn held(&self) -> [i64; 2] {
        ["a", "b"].map(|name| self.0.state.counts(name).held)
    }

    fn target(&self, channel: &str) -> i64 {
        self.0.state.data().allocation(channel, "MUG").unwrap().desired
    }

    fn protection(&self) -> CheckoutProtection {
        self.0.state.data().protection("a")
    }
}

fn pending(channel: &str, at: &str) -> String {
    format!("deliver {channel} {channel}{at}\nwhole 1 {at} L1=MUG*0\nunpaid 1 {at} L1=MUG*1")
}

/// All sequences of the numbers below 4.
fn sequences() -> impl Iterator<Item = [usize; 4]> {
    let all = (0..256).map(|n| [n % 4, n / 4 % 4, n / 16 % 4, n / 64]);
    all.filter(|steps| (0..4).all(|step| steps.contains(&step)))
}

// Two pending orders would refuse each other, or the refused one would keep the unit off sale.
#[test]
fn one_of_two_buyers_gets_the_last_unit_in_any_sequence() {
    for steps in sequences() {
        let (mut shops, mut granted) = (Shops::new("stocked MUG 1 a b"), [0; 2]);
        for step in steps {
            let channel = ["a", "b"][step % 2];
            if step < 2 {
                granted[step] = i64::from(!shops.refuses(&format!("{channel} 1 v500 MUG*1")));
            } else {
                shops.play(&pending(channel, "v0"));
            }
        }
        assert_eq!(granted[0] + granted[1], 1, "{steps:?}");
        assert_eq!(
            [shops.held(), [shops.target("a"), shops.target("b")]],
            [granted; 2],
            "{steps:?}"
        );
        let listed = ["whole 1 v0 L1=MUG*0", "unpaid 1 v0 L1=MUG*1"].map(fact);
        assert!(["a", "b"].iter().all(|name| shops.0.state.audit_order(name, &listed).is_none()));
    }
}

// The hold and its order would both count, or a late request would hold the units of a cancelled order.
#[test]
fn an_order_takes_its_units_once_in_any_sequence() {
    for (end, left) in [("v1 L1=MUG*1", 4), ("v2001 L1=MUG*1", 4), ("v2002 L1=MUG*0", 5)] {
        for steps in sequences() {
            let mut shops = Shops::new("stocked MUG 5 a b");
            for step in steps {
                match step {
                    0 => shops.play(&pending("a", "v0")),
                    1 => shops.play(&format!("deliver a end\nwhole 1 {end}")),
                    _ => assert!(!shops.refuses("a 1 v1500 MUG*1")),
                }
                assert!(shops.target("b") >= 4, "{end} {steps:?}");
            }
            assert_eq!((shops.held(), shops.target("b")), ([0, 0], left), "{end} {steps:?}");
        }
    }
}

// A checkout would take units that its channel may not show, or be refused units that it may.
#[test]
fn a_cart_gets_exactly_what_its_channel_may_sell() {
    for (setup, cart, most) in [
        ("policy shared a=1-2", "MUG", 4),
        ("policy split a=1 b=2", "MUG", 2),
        ("policy shared ahead:3", "MUG", 9),
        ("policy shared ahead:3; map NEW a; sync a NEW 0", "NEW", 3),
        ("limits MUG backorder=2", "MUG", 8),
        ("reserve R MUG*1", "MUG*2 MUG", 3),
        ("kit SET MUG*2; map SET a; sync a SET 0", "MUG*1 SET", 2),
        ("receipt MUG 4 @north", "MUG", 6),
        ("receipt MUG 4 @north; channel a main kind=woocommerce from=main+north", "MUG", 10),
        ("push b MUG; sync b MUG 4", "MUG", 4),
    ] {
        let mut shops = Shops::new(&format!("stocked MUG 6 a b; {setup}"));
        assert!(shops.refuses(&format!("a 1 v0 {cart}*{}", most + 1)), "{setup}");
        assert_eq!(shops.ask(&format!("a 1 v1 {cart}*{most}")), Held, "{setup}");
        assert_eq!(shops.ask(&format!("a 1 v2 {cart}*{most}")), Held, "{setup}");
        assert!(shops.refuses(&format!("a 1 v3 {cart}*99")), "{setup}");
        assert_eq!(shops.held(), [0, 0], "{setup}");
    }
}

// A shop would lose sales of goods about which the ledger has no say.
#[test]
fn only_managed_stock_is_refused() {
    let backorders = "receipt CUP 1; deliver a p\nproduct P v1 12=CUP,backorders=yes; sync a CUP 1";
    for (setup, cart, is_refused) in [
        ("wait 1s", "?77*9", false),
        ("map CUP a", "CUP*9", false),
        ("receipt CUP 1; map CUP a; sync a CUP 20", "CUP*9", false),
        ("channel a main kind=woocommerce silent; receipt CUP 1; map CUP a", "CUP*9", true),
        ("channel a main kind=woocommerce shadow", "MUG*9", false),
        ("wait 1s", "MUG*9!", false),
        (backorders, "?12*9", false),
        (&format!("{backorders}; backorders a no"), "?12*9!", true),
        ("close a", "MUG*1", true),
    ] {
        let mut shops = Shops::new(&format!("stocked MUG 1 a b; {setup}"));
        assert_eq!(shops.refuses(&format!("a 1 v1 {cart}")), is_refused, "{setup} {cart}");
    }
}

// A paid unit is held and missing until its order arrives. Counted twice, it would cost the sale of the next one.
#[test]
fn a_reading_before_the_order_refuses_nobody() {
    let mut shops = Shops::new("stocked MUG 2 a b");
    shops.ask("a 1 v1 MUG*1");
    shops.play("push a MUG; sync a MUG 1");
    assert_eq!(shops.ask("b 1 v2 MUG*1"), Held);
    assert!(shops.refuses("b 2 v3 MUG*1"));
}

// A replay would bring back an old cart, end a new hold, or count a refusal again.
#[test]
fn the_newest_request_stands() {
    let mut shops = Shops::new("stocked MUG 3 a b");
    for (request, verdict, held) in [
        ("a 1 v1 MUG*3", Held, 3),
        ("a 1 v2 MUG*1", Held, 1),
        ("a 1 v1 MUG*3", Passed, 1),
        ("a 1 v2", Released, 0),
        ("a 1 v2 MUG*1", Passed, 0),
        ("a 1 v4 MUG*3", Held, 3),
        ("a 1 v2", Passed, 3),
    ] {
        assert_eq!((shops.ask(request), shops.held()[0]), (verdict, held), "{request}");
    }
    assert!(shops.refuses("a 2 v5 MUG*1") && shops.refuses("a 2 v6 MUG*1"));
    shops.ask("a 1 v7");
    assert!(shops.refuses("a 2 v5 MUG*1") && shops.refuses("a 2 v6 MUG*1"));
    assert_eq!(shops.protection().prevented, 1);
    shops.play("deliver a paid\nwhole 2 v1001 L1=MUG*1");
    assert_eq!(shops.protection().prevented, 0, "the shop did not get the response");
}

// An invoice would lose its hold when it is saved, an abandoned cart would keep it, or a late payment would be lost.
#[test]
fn a_hold_lasts_until_its_time_is_over() {
    let mut shops = Shops::new("stocked MUG 1 a b");
    shops.ask("a 1 v500 MUG*1");
    shops.play("deliver a saved\nwhole 1 v2s L1=MUG*0; wait 9m");
    assert_eq!((shops.ask("a 1 v500 MUG*1"), shops.held()), (Held, [1, 0]));
    shops.play("wait 1m");
    assert_eq!(shops.ask("b 1 v10m MUG*1"), Held);
    assert!(shops.refuses("a 1 v10m MUG*1"));
    shops.play("deliver a paid\nwhole 1 v601001 L1=MUG*1");
    assert_eq!(shops.0.state.data().available("MUG", "main"), 0);
}

// Abandoned checkouts would fill the state, or make it refuse goods that are there.
#[test]
fn a_flood_is_bounded_and_leaves_nothing() {
    let mut shops = Shops::new("stocked MUG 50 a b");
    shops.0.state.shrink_tables(10);
    for order in 0..30 {
        assert_eq!(
            shops.ask(&format!("a {order} v1 MUG*1")),
            if order < 10 { Held } else { Passed }
        );
    }
    assert!(shops.refuses("b 1 v1 MUG*41"));
    shops.play("wait 2d");
    assert_eq!((shops.target("b"), shops.0.state.data().checkouts.entries().len()), (50, 0));
}

// An idle shop would raise an alarm, a cut-off one none, and a repeated status would count twice.
#[test]
fn sales_without_a_check_are_noticed() {
    let mut shops = Shops::new("stocked MUG 5 a b");
    let status = |is_active, unchecked| {
        CheckoutStep::Status(ShopStatus { is_active, sends_events: true, unchecked, plugin: None })
    };
    for (at, total) in [(1, 2), (2, 3), (1, 2), (3, 3), (4, 1)] {
        shops.send("a", START + at, status(true, total));
    }
    let later = shops.0.now + DAY_MS;
    assert_eq!(shops.protection().unchecked(later - 1).unwrap().0, 4);
    assert_eq!(shops.protection().unchecked(later), None);
    shops.play("wait 1h; deliver a old\nwhole 1 v1 L1=MUG*1");
    assert_eq!(shops.protection().bypassed_since(later), None);
    shops.play("deliver a new\nwhole 2 v1h L1=MUG*1");
    assert_eq!(shops.protection().bypassed_since(shops.0.now), None);
    assert_eq!(shops.protection().bypassed_since(later), Some(shops.0.now));
    shops.send("a", START + 5, status(false, 1));
    shops.play("wait 1h; deliver a off\nwhole 3 v2h L1=MUG*1");
    assert_eq!(shops.protection().bypassed_since(later), None);
}

// A shop without a status would stay "protected" for ever, and so would one that has just sold without asking.
#[test]
fn protection_needs_a_recent_request() {
    let mut protection = CheckoutProtection::default();
    protection.observe(START);
    assert!(protection.is_in_contact(START + 3 * MINUTE_MS));
    assert!(!protection.is_in_contact(START + 4 * MINUTE_MS));
    let status = ShopStatus { is_active: true, sends_events: true, unchecked: 0, plugin: None };
    protection.report(START, START, status);
    let later = START + 2 * MINUTE_MS;
    protection.record_sale(later, later);
    assert!(!protection.is_in_contact(later));
    protection.observe(later);
    assert!(protection.is_in_contact(later));
}

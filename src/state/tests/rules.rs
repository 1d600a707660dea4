//! Single rules that random commands rarely test.

use state::allocation::Mode;
use state::channel::Definition;
use state::collections::dedup::Expiring;
use state::command::origin::Lane;
use state::command::reply::RequestOutcome;
use state::command::{
    ApiRequest, Command, Fact, ListingSpec, Outcome, RequestedChange, Settled, SkuSettings,
    StockMove,
};
use state::ledger::MovementKind;
use state::limits::{
    DAY_MS, LISTING_ROWS_MAX, ORDER_KEEP_MS, ORDER_LINES_MAX, QUANTITY_MAX,
    RETURNED_PER_COMMAND_MAX, WALKED_SKUS_MAX,
};
use state::order::{LineImage, Removal};
use state::queue::request::QueueResponse;
use state::stock::escrow::events::{QuotaEvent, QuotaEventKind, QuotaReservation};
use state::stock::escrow::{Holder, QuotaGrant, Size};
use state::stock::reservation::ReservedLine;
use state::{ListingCounts, Reply};

use crate::common::{
    self, Node, START, definition, delivery, image, image_of, key, map, policy, refund, segment,
};

fn shop(pushes: bool) -> Node {
    let mut node = Node::started();
    let definition = Definition { pushes, ..definition("main") };
    node.put_channel("shop", definition);
    node.apply(common::put_policies(vec![policy(Mode::Split, &[], &[])]));
    node.receive("opening", "MUG", 9);
    node.apply(common::counted("MUG", 9));
    node.apply(map("MUG", &["shop"]));
    node
}

#[test]
fn a_failure_of_another_push_does_not_end_the_one_in_flight() {
    // The raise may still be applied. If a late answer to a former push ended it, other channels would get its units
    // too.
    let mut node = shop(true);
    let epoch = node.claim("shop");
    node.settle("shop", node.index, "MUG", 0, Settled::Observed(2));
    node.apply(common::intend("shop", epoch, "MUG"));
    node.settle("shop", node.index, "MUG", 1, Settled::Failed("gone".into()));
    let listing = node.state.data().stock.get("MUG").unwrap().listings.get("shop").unwrap();
    assert_eq!(listing.push.in_flight().map(|push| push.quantity), Some(9));
    assert_eq!(listing.exposure(), Some(9));
}

#[test]
fn a_listing_with_other_settings_keeps_its_push_in_flight() {
    // A file of listings that adds a setting must not end the push, or other channels would get its units too.
    let mut node = shop(true);
    let epoch = node.claim("shop");
    node.settle("shop", node.index, "MUG", 0, Settled::Observed(2));
    node.apply(common::intend("shop", epoch, "MUG"));
    let settings = [("location_id".to_string(), "2".to_string())].into();
    let spec = ListingSpec { id: "shop/MUG".into(), settings };
    node.apply(Command::List(vec![("MUG".into(), "shop".into(), spec)]));
    let listing = node.state.data().stock.get("MUG").unwrap().listings.get("shop").unwrap();
    assert_eq!((listing.exposure(), listing.range.must_read()), (Some(9), true));
    assert_eq!(listing.spec.settings["location_id"], "2");
}

#[test]
fn a_reading_of_a_former_listing_is_ignored() {
    // A SKU gets another listing while the former one is read. The answer is the quantity of the former one.
    let mut node = shop(true);
    let epoch = node.claim("shop");
    for (listing, shown) in [("shop/a former one", None), ("shop/MUG", Some(2))] {
        let (sku, listing) = ("MUG".into(), listing.into());
        let outcomes = vec![Outcome { sku, listing, revision: 0, result: Settled::Observed(2) }];
        let (lane, channel, intent) = (Lane::Urgent, "shop".into(), node.index);
        node.apply(Command::Settle { channel, epoch, lane, intent, calls: 1, outcomes });
        let stock = node.state.data().stock.get("MUG").unwrap();
        assert_eq!(stock.listings.get("shop").unwrap().range.shown(), shown);
    }
}

#[test]
fn a_channel_that_starts_to_push_is_told_what_it_should_show() {
    // Otherwise its listings would stay as they are until each of their SKUs moves.
    let mut node = shop(false);
    assert_eq!(node.state.due().count("shop"), 0);
    for (pushes, due) in [(true, 1), (false, 0)] {
        let definition = Definition { pushes, ..definition("main") };
        node.put_channel("shop", definition);
        assert_eq!(node.state.due().count("shop"), due, "pushes: {pushes}");
        node.check().unwrap();
    }
}

#[test]
fn a_seed_changes_no_channel_that_is_known() {
    // The location of a channel never changes. A second seed could move it.
    let mut node = shop(true);
    let channels = [("shop".to_string(), definition("outlet"))].into();
    node.apply(Command::Seed { channels, policies: Vec::new(), locations: Vec::new() });
    assert_eq!(node.state.data().channels["shop"].definition.location, "main");
}

#[test]
fn an_order_with_too_many_lines_changes_nothing_and_is_kept() {
    // Otherwise half an order would be booked as if it were whole, or its lines would crowd out the real ones.
    let mut node = shop(true);
    let names: Vec<String> = (0..=ORDER_LINES_MAX).map(|n| n.to_string()).collect();
    let lines: Vec<_> = names.iter().map(|name| (name.as_str(), Some("MUG"), 1)).collect();
    let mut hear = |sequence: u64, lines: &[_]| {
        let fact = image("1", START, lines);
        let delivery = delivery(&format!("d{sequence}"), "shop", START, vec![fact]);
        node.apply(Command::Segment(segment(1, sequence, vec![delivery]))).1
    };
    let effects = hear(1, &lines);
    assert_eq!((effects.movements.len(), effects.bodies.len()), (0, 1));
    let effects = hear(2, &[("other", Some("MUG"), 1)]);
    assert_eq!((effects.movements.len(), effects.bodies.len()), (1, 0));
}

#[test]
fn a_channel_may_say_that_it_shows_anything() {
    // An absurd number, added to others, would overflow and stop every node.
    let mut node = shop(true);
    let said = [i64::MAX, i64::MIN, -1, i64::MAX, 0, i64::MIN, i64::MIN, i64::MAX, i64::MAX];
    for (n, quantity) in said.into_iter().enumerate() {
        let epoch = node.claim("shop");
        if n % 2 == 0 {
            node.apply(common::intend("shop", epoch, "MUG"));
        }
        let stock = node.state.data().stock.get("MUG").unwrap();
        let revision =
            stock.listings.get("shop").unwrap().push.in_flight().map_or(0, |push| push.revision);
        node.settle("shop", node.index, "MUG", revision, Settled::Observed(quantity));
        node.check().unwrap();
        let listing = node.state.data().stock.get("MUG").unwrap().listings.get("shop").unwrap();
        assert!(listing.exposure().unwrap() >= 0);
    }
}

#[test]
fn removals_may_add_up_to_more_than_one_request_may_name() {
    // One after the other, these facts are booked. If they arrive before the order, they must not be stuck for good.
    let mut node = shop(true);
    let returned = |id| refund("1", START, (id, "1", Some("MUG")), QUANTITY_MAX, Removal::Returned);
    let order = image("1", START, &[("1", Some("MUG"), QUANTITY_MAX)]);
    for (n, fact) in (1..).zip([returned("R1"), returned("R2"), order]) {
        let delivery = delivery(&format!("d{n}"), "shop", START, vec![fact]);
        node.apply(Command::Segment(segment(1, n, vec![delivery])));
    }
    node.check().unwrap();
    let level = &node.state.data().stock.get("MUG").unwrap().levels.get("main").unwrap();
    assert_eq!((level.on_hand, level.committed), (9 + 2 * QUANTITY_MAX, QUANTITY_MAX));
}

#[test]
fn agreed_time_does_not_go_back() {
    // If a leader's clock is behind, expired reservations must not hold units again, and windows must not open again.
    let mut node = Node::started();
    node.apply(Command::Tick);
    node.now = START - DAY_MS;
    node.receive("r1", "MUG", 1);
    assert_eq!(node.state.data().now, START);
    assert_eq!(node.movements[0].time, START);
}

#[test]
fn what_does_not_fit_drops_what_came_first() {
    // Otherwise the newest answer would be forgotten first, whose client may still repeat its request.
    let mut kept: Expiring<u64, u64> = Expiring::default();
    let dropped: Vec<_> =
        (0..6).filter_map(|n| kept.insert(n, n, START + DAY_MS, 4)).map(|(key, _)| key).collect();
    assert_eq!(dropped, [0, 1]);
    assert_eq!(kept.evicted(), 2);
    // A node that is restored from a snapshot must forget the same answers.
    let standard = bincode::config::standard();
    let bytes = bincode::serde::encode_to_vec(&kept, standard).unwrap();
    let mut restored: Expiring<u64, u64> =
        bincode::serde::decode_from_slice(&bytes, standard).unwrap().0;
    assert_eq!(restored.insert(6, 6, START + DAY_MS, 4), Some((2, 2)));
}

#[test]
fn a_dead_letter_says_how_often_it_was_tried() {
    // Otherwise a letter that keeps failing would look like one that nobody has tried again.
    let mut node = shop(true);
    let facts = vec![image("7", START, &[("1", Some("MUG"), 1)])];
    let sent = delivery("b-1", "bazaar", START, facts.clone());
    node.apply(Command::Segment(segment(1, 1, vec![sent])));
    let letters = |node: &Node| -> Vec<_> {
        let letters = node.state.data().dead.entries().iter();
        letters.map(|(place, letter)| (*place, letter.attempts)).collect()
    };
    let place = letters(&node)[0].0;
    assert_eq!(letters(&node), [(place, 1)]);
    let request = ApiRequest::Letters(vec![(place, Some(facts))]);
    let again = Command::Request { idempotency: None, request, token: None };
    let count = |reply: Reply| match reply {
        Reply::Answered { answer: RequestOutcome::Queue(QueueResponse::Count(count)), .. } => count,
        other => panic!("{other:?}"),
    };
    assert_eq!(count(node.apply(again.clone()).0), 0);
    assert_eq!(letters(&node), [(place, 2)]);
    node.put_channel("bazaar", definition("main"));
    let (reply, effects) = node.apply(again);
    assert_eq!((count(reply), letters(&node)), (1, vec![]));
    assert_eq!(effects.dropped, [place]);
}

#[test]
fn what_waits_for_a_mapping_stays_listed_however_often_it_is_tried() {
    // Otherwise an operator who tries all letters again would find an empty list, and never learn which id has no SKU.
    let mut node = shop(true);
    let line = LineImage {
        id: "1".into(),
        listing: Some("v-1".into()),
        quantity: 2,
        ..LineImage::default()
    };
    let order = image_of("1", START, false, vec![line]);
    let moved = Fact::Moved(StockMove {
        id: "m-1".into(),
        kind: MovementKind::Receipt,
        listing: Some("v-1".into()),
        sku: None,
        quantity: 5,
        location: None,
        to_location: None,
        reference: None,
        own_order: false,
        is_count: false,
        version: START,
    });
    // The first two are sent before the channel is known: they wait only once they are tried again.
    let facts = [order.clone(), moved.clone(), order, moved];
    let sent =
        |n: usize, channel: &str| delivery(&n.to_string(), channel, START, vec![facts[n].clone()]);
    let sent = vec![sent(0, "bazaar"), sent(1, "bazaar"), sent(2, "shop"), sent(3, "shop")];
    node.apply(Command::Segment(segment(1, 1, sent)));
    node.put_channel("bazaar", definition("main"));
    let listed = |node: &Node| node.state.data().dead.entries().len();
    assert_eq!(listed(&node), 4);
    let places: Vec<_> = node.state.data().dead.entries().iter().map(|(at, _)| *at).collect();
    let nth = |at: (u64, u32)| facts[usize::try_from(at.1).unwrap()].clone();
    let letters: Vec<_> = places.iter().map(|at| (*at, Some(vec![nth(*at)]))).collect();
    for _ in 0..2 {
        let response = node.apply(common::ask(ApiRequest::Letters(letters.clone()))).0;
        let Reply::Answered { answer, .. } = response else { panic!() };
        assert_eq!((answer, listed(&node)), (RequestOutcome::Queue(QueueResponse::Count(0)), 4));
        let letters = node.state.data().dead.entries().iter();
        assert!(letters.into_iter().all(|(_, letter)| letter.reason.contains("\"v-1\"")));
    }
    for channel in ["shop", "bazaar"] {
        let spec = ListingSpec { id: "v-1".into(), ..ListingSpec::default() };
        node.apply(Command::List(vec![("CUP".into(), channel.into(), spec)]));
    }
    let level = &node.state.data().stock.get("CUP").unwrap().levels.get("main").unwrap();
    assert_eq!((level.on_hand, level.committed, listed(&node)), (10, 4, 0));
    node.check().unwrap();
}

#[test]
fn what_is_dead_no_more_leaves_nothing_behind() {
    // Otherwise bodies of letters that were booked meanwhile, or forgotten after half a year, would fill the disk.
    let mut node = shop(true);
    let bury = |node: &mut Node, n: u64, channel: &str, sku: Option<&str>| {
        let facts = vec![image(&n.to_string(), node.now, &[("1", sku, 1)])];
        let sent = delivery(&format!("d-{n}"), channel, node.now, facts);
        let (_, effects) = node.apply(Command::Segment(segment(1, n, vec![sent])));
        (node.index, effects)
    };
    let (pending, effects) = bury(&mut node, 1, "shop", None);
    assert_eq!(effects.bodies.len(), 1);
    let named = vec![image("1", START + 1, &[("1", Some("MUG"), 1)])];
    let sent = delivery("d-2", "shop", START, named);
    let (_, effects) = node.apply(Command::Segment(segment(1, 2, vec![sent])));
    assert_eq!(effects.dropped, [(pending, 0)]);
    let (unknown, _) = bury(&mut node, 3, "bazaar", Some("MUG"));
    let mut dropped = Vec::new();
    for _ in 0..4 {
        node.now += ORDER_KEEP_MS / 2;
        dropped.extend(node.apply(Command::Tick).1.dropped);
    }
    assert_eq!(dropped, [(unknown, 0)]);
}

/// A node with more listed SKUs than one command looks at.
fn many() -> Node {
    let mut node = shop(true);
    let skus: Vec<String> = (0..3 * WALKED_SKUS_MAX).map(|n| format!("S{n}")).collect();
    for some in skus.chunks(LISTING_ROWS_MAX) {
        let listed = |sku: &String| {
            let spec = ListingSpec { id: format!("shop/{sku}"), ..ListingSpec::default() };
            (sku.clone(), "shop".to_string(), spec)
        };
        node.apply(Command::List(some.iter().map(listed).collect()));
    }
    node
}

/// Ticks until nothing is due, and returns how often.
fn ticks(node: &mut Node) -> usize {
    let mut ticks = 0;
    while node.state.wakes_at().is_some_and(|at| at <= node.now) {
        node.apply(Command::Tick);
        ticks += 1;
        assert!(ticks < 10_000, "it never comes to an end");
    }
    ticks
}

#[test]
fn a_push_of_all_that_is_listed_is_no_longer_than_other_commands() {
    // Otherwise an operator's request would hold up every sale for as long as a million listings take.
    let mut node = many();
    let listed = |node: &Node| {
        let stock = node.state.data().stock.iter();
        stock.filter_map(|(_, stock)| stock.listings.get("shop")).collect::<Vec<_>>()
    };
    let to_read =
        |node: &Node| listed(node).iter().filter(|listing| listing.range.must_read()).count();
    assert_eq!(to_read(&node), 0);
    let push = || Command::PushNow { channel: "shop".into(), sku: None, release_through: None };
    assert_eq!(node.apply(push()).0, Reply::Done);
    assert!((1..2 * WALKED_SKUS_MAX).contains(&to_read(&node)), "{} at once", to_read(&node));
    node.check().unwrap();
    ticks(&mut node);
    assert_eq!(to_read(&node), 3 * WALKED_SKUS_MAX + 1);
    // Request it again while it goes on, and for a channel without listings.
    node.apply(push());
    node.apply(push());
    let name = "outlet".to_string();
    node.apply(Command::PutChannel { name: name.clone(), definition: definition("outlet") });
    let nothing =
        node.apply(Command::PushNow { channel: name, sku: None, release_through: None }).0;
    assert!(matches!(nothing, Reply::Rejected(_)), "{nothing:?}");
    assert!(ticks(&mut node) < 10);
}

#[test]
fn a_channel_that_is_removed_knows_how_many_listings_it_has() {
    // Counting the listings on request would visit all of them. If a count were wrong, the channel would never be
    // removed, or too early.
    let mut node = many();
    let counts = |node: &Node| node.state.counts("shop");
    let all = u64::try_from(3 * WALKED_SKUS_MAX + 1).unwrap();
    assert_eq!(
        counts(&node),
        ListingCounts { listed: all, open: all, unread: all, ..ListingCounts::default() }
    );
    let silent = Definition { pushes: false, ..definition("main") };
    node.put_channel("shop", silent);
    ticks(&mut node);
    let remove = |abandon| Command::RemoveChannel { channel: "shop".into(), abandon };
    let Reply::Rejected(reason) = node.apply(remove(false)).0 else { panic!() };
    assert!(reason.contains(&all.to_string()), "{reason}");
    assert_eq!(node.apply(remove(true)).0, Reply::Done);
    assert!(counts(&node).listed > 0);
    node.check().unwrap();
    ticks(&mut node);
    assert_eq!(counts(&node), ListingCounts::default());
    assert!(!node.state.data().channels.contains_key("shop"));
    node.check().unwrap();
}

#[test]
fn what_a_destroyed_node_had_comes_back_piece_by_piece() {
    // Returning many quotas and reservations in one command would take as long as a thousand others.
    let mut node = Node::started();
    let holder = Holder { node: 1, book: 7 };
    let mut serial = 0;
    let mut tell = |node: &mut Node, what: QuotaEventKind| {
        serial += 1;
        let told = QuotaEvent { holder, serial, at: START, idempotency: None, what, token: None };
        let of = format!("told {serial}");
        let deliveries = vec![delivery(&of, "", START, vec![Fact::Escrow(told)])];
        node.apply(Command::Segment(segment(1, serial, deliveries)));
    };
    tell(&mut node, QuotaEventKind::Opened);
    let skus: Vec<String> = (0..3 * RETURNED_PER_COMMAND_MAX).map(|n| format!("S{n}")).collect();
    for sku in &skus {
        node.receive(sku, sku, 9);
        let escrow = Some(Size::Units(9));
        let settings = SkuSettings { escrow, ..SkuSettings::default() };
        node.apply(Command::Map { sku: sku.clone(), settings });
    }
    let grant =
        |sku: &String| QuotaGrant { holder, sku: sku.clone(), location: "main".into(), units: 9 };
    node.apply(Command::Grant(skus.iter().map(grant).collect()));
    for (n, sku) in skus.iter().enumerate() {
        let (sku, location) = (sku.clone(), "main".to_string());
        let lines = vec![ReservedLine { sku, location, parts: Vec::new(), held: 2, confirmed: 0 }];
        let (channel, reference) = (None, None);
        let id = format!("R{n}");
        tell(
            &mut node,
            QuotaEventKind::Held(QuotaReservation {
                id,
                lines,
                channel,
                ttl_ms: DAY_MS,
                reference,
            }),
        );
    }
    node.check().unwrap();
    let before = node.movements.len();
    node.apply(Command::Destroyed { node: 1, keeping: None });
    let adopted = |node: &Node| node.state.holds().len();
    let at_once = |node: &Node| adopted(node) + node.movements.len() - before;
    assert!((1..=2 * RETURNED_PER_COMMAND_MAX).contains(&at_once(&node)), "{}", at_once(&node));
    // If a report from a destroyed disk comes late, the cluster must end the reservation.
    let late = "S0".to_string();
    let lines = vec![ReservedLine {
        sku: late,
        location: "main".into(),
        parts: Vec::new(),
        held: 1,
        confirmed: 0,
    }];
    let (channel, reference) = (None, None);
    let late = QuotaReservation { id: "late".into(), lines, channel, ttl_ms: DAY_MS, reference };
    tell(&mut node, QuotaEventKind::Held(late));
    node.check().unwrap();
    ticks(&mut node);
    node.check().unwrap();
    assert_eq!((adopted(&node), node.state.escrowed().len()), (skus.len() + 1, 0));
    let left = |sku: &String| {
        node.state.data().stock.get(sku.as_str()).unwrap().levels.get("main").unwrap().escrowed
    };
    assert_eq!(skus.iter().map(left).sum::<i64>(), 0);
}

#[test]
fn a_change_is_made_once_under_a_key() {
    // A request is repeated if its answer is lost. If the channel was resumed meanwhile, the repetition must not pause
    // it again.
    let mut node = shop(true);
    let ask = |node: &mut Node, name: &str, change: RequestedChange| {
        let idempotency = Some((key(name), key(&format!("{change:?}"))));
        node.apply(Command::Request {
            idempotency,
            request: ApiRequest::Change(change),
            token: None,
        })
        .0
    };
    let changed = |reply: Reply| match reply {
        Reply::Answered { answer: RequestOutcome::Changed(done), .. } => done,
        other => panic!("{other:?}"),
    };
    let pause = || RequestedChange::Pause { channel: "shop".into(), reason: "stock take".into() };
    assert_eq!(changed(ask(&mut node, "a", pause())), Ok(()));
    assert_eq!(changed(ask(&mut node, "b", RequestedChange::Resume("shop".into()))), Ok(()));
    assert_eq!(changed(ask(&mut node, "a", pause())), Ok(()));
    assert!(!node.state.data().channels["shop"].is_paused(node.now));
    assert_eq!(ask(&mut node, "b", pause()), Reply::KeyReused);
    // A refused request stays refused, and every change acts as the command of its name.
    let nowhere =
        || RequestedChange::Push { channel: "nowhere".into(), sku: None, release_through: None };
    let refused = changed(ask(&mut node, "c", nowhere())).unwrap_err();
    assert!(refused.contains("nowhere"), "{refused}");
    assert_eq!(changed(ask(&mut node, "c", nowhere())), Err(refused));
    let spec = ListingSpec { id: "s".into(), ..ListingSpec::default() };
    let listed = vec![("PEN".to_string(), "shop".to_string(), spec)];
    let push = RequestedChange::Push {
        channel: "shop".into(),
        sku: Some("PEN".into()),
        release_through: None,
    };
    let rebalance = RequestedChange::Rebalance(Some(vec!["PEN".into()]));
    for (n, change) in [RequestedChange::List(listed), push, rebalance, RequestedChange::Noted]
        .into_iter()
        .enumerate()
    {
        assert_eq!(changed(ask(&mut node, &format!("d{n}"), change)), Ok(()));
    }
    node.check().unwrap();
}

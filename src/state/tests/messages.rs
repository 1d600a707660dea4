//! Promise: the messages of the ledger describe every level and unfinished order, whatever changed it.

use std::collections::BTreeMap;

use proptest::prelude::*;
use state::command::origin::Lane;
use state::command::reply::StoredContent;
use state::command::{Command, Fact};
use state::ledger::MovementKind;
use state::limits::HOUR_MS;
use state::messages::{
    LedgerChange, LedgerMessage, LevelState, ORDERS_TOPIC, OrderState, STOCK_TOPIC,
};
use state::order::OrderId;
use state::queue::request::{QueueRequest, QueueRequestKind};
use state::queue::settings::TopicSettings;
use state::sync::held::{UnpaidLine, UnpaidOrder};
use state::{Data, Effects, Id, State};

use crate::common::commands::{self, Taste};
use crate::common::{Node, START, cases, image, movements, request, skus};

fn send(node: &mut Node, topic: &str, what: QueueRequestKind) {
    node.apply(Command::Queue(vec![QueueRequest { idempotency: None, topic: topic.into(), what }]));
}

fn with_topics(mut node: Node, messages_max: u64) -> Node {
    for topic in [STOCK_TOPIC, ORDERS_TOPIC] {
        let settings = TopicSettings { messages_max, ..TopicSettings::default() };
        send(&mut node, topic, QueueRequestKind::Put(settings));
    }
    node
}

fn published(effects: Effects) -> Vec<LedgerMessage> {
    let messages = effects.bodies.into_iter().filter_map(|body| {
        if let StoredContent::Ledger(message) = body.kept { Some(*message) } else { None }
    });
    messages.collect()
}

/// Adjusts the stock of `MUG`, and returns the sequence numbers of the messages.
fn adjust(node: &mut Node, units: i64) -> Vec<u64> {
    let kind = if units > 0 { MovementKind::Receipt } else { MovementKind::Adjustment };
    let command = movements(vec![request(&node.index.to_string(), kind, "MUG", units)]);
    published(node.apply(command).1).iter().map(|message| message.sequence).collect()
}

/// The numbers of urgent and of normal messages so far.
fn lanes(node: &Node, topic: &str) -> [u64; 2] {
    let topic = node.state.data().queue.topic(topic).unwrap();
    [Lane::Urgent, Lane::Normal].map(|lane| topic.lane(lane).published)
}

/// The levels that are not zero, and the unfinished orders.
#[derive(Debug, Default, PartialEq)]
struct LedgerCopy {
    levels: BTreeMap<Id, Vec<LevelState>>,
    orders: BTreeMap<OrderId, OrderState>,
}

impl LedgerCopy {
    fn of(data: &Data) -> Self {
        let mut copy = Self::default();
        for (sku, stock) in data.stock.iter() {
            let levels = stock.levels.iter().map(|(at, level)| LevelState::of(at, &level));
            copy.put_levels(sku.clone(), levels.collect());
        }
        for (id, order) in data.orders.entries().iter() {
            let is_held = data.held.get(id).is_some();
            copy.put_order(
                id.clone(),
                OrderState::of(&order.get()).map(|own| own.with_hold(is_held)),
            );
        }
        copy
    }

    fn put_levels(&mut self, sku: Id, mut levels: Vec<LevelState>) {
        levels.retain(|at| {
            [at.on_hand, at.committed, at.reserved, at.escrowed, at.incoming] != [0; 5]
        });
        self.levels.remove(&sku);
        self.levels.extend((!levels.is_empty()).then_some((sku, levels)));
    }

    fn put_order(&mut self, id: OrderId, order: Option<OrderState>) {
        self.orders.remove(&id);
        self.orders.extend(order.filter(|order| !order.is_finished()).map(|order| (id, order)));
    }
}

/// Replays the log of a node, and compares a copy from its messages with the ledger after each command.
fn check(node: Node) {
    let (mut replica, mut copy) = (State::current(), LedgerCopy::default());
    let mut sequences = [0_u64; 2];
    for (stamp, command) in node.log {
        for message in published(replica.apply(stamp, command).1) {
            let last =
                &mut sequences[usize::from(matches!(message.change, LedgerChange::Order(_)))];
            *last += 1;
            assert_eq!(message.sequence, *last);
            match message.change {
                LedgerChange::Stock(stock) => copy.put_levels(stock.sku, stock.levels),
                LedgerChange::Order(order) => copy.put_order(order.id, order.state),
            }
        }
        assert_eq!(copy, LedgerCopy::of(replica.data()), "after entry {}", stamp.index);
    }
}

proptest! {
    #![proptest_config(cases(48))]

    // A rule that changes a level or an order without a message leaves every worker's copy wrong.
    #[test]
    fn messages_rebuild_the_ledger(commands in commands::commands(Taste::Sensible, 100)) {
        let mut node = with_topics(commands::node(), 10_000);
        commands::run(&mut node, commands)?;
        check(node);
    }
}

// A worker must get the payment at once, and must not print a second label for a repeated poll.
#[test]
fn each_change_of_an_order_is_published_once() {
    let mut node = with_topics(commands::node(), 99);
    let order = |version, units| image("1", version, &[("1", Some("MUG"), units)]);
    let lines = vec![UnpaidLine { listing: None, sku: Some("MUG".into()), quantity: 2 }];
    let unpaid = UnpaidOrder { order: "1".into(), version: START, for_ms: 60_000, lines };
    node.deliver("shop", vec![order(START, 0), Fact::Held(unpaid)]);
    assert_eq!(lanes(&node, ORDERS_TOPIC), [0, 1]);
    node.now += HOUR_MS;
    node.apply(Command::Tick);
    assert_eq!(lanes(&node, ORDERS_TOPIC), [0, 2], "the hold has expired");
    for _ in 0..2 {
        node.deliver("shop", vec![order(START + HOUR_MS, 2)]);
        assert_eq!(lanes(&node, ORDERS_TOPIC), [1, 2]);
    }
    node.apply(skus::merge("MUG", "BEAKER", true));
    assert_eq!(lanes(&node, ORDERS_TOPIC), [1, 3], "its SKU is renamed");
    check(node);
}

// An unread topic must not fill the memory, and a worker must see that a full one has lost a message.
#[test]
fn a_full_topic_stays_bounded_and_leaves_a_gap() {
    let mut node = with_topics(commands::node(), 1);
    assert_eq!([9, -1, 4].map(|units| adjust(&mut node, units)), [[1], [2], [3]]);
    assert_eq!(lanes(&node, STOCK_TOPIC), [1, 2], "the decrease is urgent");
    assert_eq!(node.state.data().queue.messages, 1);
    let lease = QueueRequestKind::Lease { group: "slow".into(), max: 1, lease_ms: 60_000 };
    send(&mut node, STOCK_TOPIC, lease);
    assert!(adjust(&mut node, 1).is_empty(), "the leased message fills the topic");
    assert_eq!(adjust(&mut with_topics(node, 9), 1), [5]);
}

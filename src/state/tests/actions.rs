//! Promise: the requests of an action are one change with a plain name, and its undo keeps all later events.

use state::changes::{ActionRequest, Change, ChangeStep};
use state::command::{ApiRequest, SkuSettings};
use state::ledger::MovementKind;
use state::limits::ACTIONS_PER_TOKEN_MAX;
use state::order::{OrderId, Removal};
use state::skus::SkuEdit;
use state::stock::returns::ReturnedGoods;
use state::{Command, Reply};

use crate::common::skus::merge;
use crate::common::{
    Node, START, ask, counted, definition, image, key, map, movements, refund, request,
};

fn receipt(id: &str, sku: &str, units: i64) -> Command {
    movements(vec![request(id, MovementKind::Receipt, sku, units)])
}

/// A ledger with 50 mugs and 50 cups.
fn ledger() -> Node {
    let mut node = Node { now: START, ..Node::default() };
    node.apply(Command::PutChannel { name: "shop".into(), definition: definition("main") });
    for sku in ["MUG", "CUP"] {
        node.apply(receipt(sku, sku, 50));
    }
    node.now += 60_000;
    node
}

/// Applies a request under a change key, and returns its log index.
fn act(node: &mut Node, action: &str, command: Command) -> u64 {
    let Command::Request { request, .. } = command else { panic!("this is no request") };
    node.apply(ask(request.in_action(key(action))));
    node.index
}

fn edit(action: &str, sku: &str, settings: SkuSettings) -> ApiRequest {
    ApiRequest::Action(key(action), ActionRequest::EditSku(sku.into(), Box::new(settings)))
}

fn undo(node: &mut Node, change: u64) -> Reply {
    let (reply, _) = node.apply(Command::Change { step: ChangeStep::Undo(change), token: None });
    node.check().unwrap();
    reply
}

fn changes(node: &Node) -> Vec<&Change> {
    node.state.data().changes.by_id().values().collect()
}

fn names(node: &Node) -> Vec<&str> {
    changes(node).into_iter().map(|change| change.header.name.as_str()).collect()
}

fn on_hand(node: &Node, sku: &str, location: &str) -> i64 {
    node.state.data().level(sku, location).unwrap().on_hand
}

// An edit of quantities and settings would otherwise be undone only in part.
#[test]
fn requests_with_one_key_are_undone_together() {
    let mut node = ledger();
    let change = act(&mut node, "form", counted("MUG", 40));
    let archive = SkuEdit { is_archived: Some(true), ..SkuEdit::default() };
    let settings = SkuSettings { low_at: Some(5), edit: archive, ..SkuSettings::default() };
    node.apply(ask(edit("form", "CUP", settings.clone())));
    assert!(node.state.data().is_archived("CUP"));
    // Repeated and refused requests are no changes, and neither are those without a key.
    act(&mut node, "repeated", counted("MUG", 40));
    node.apply(ask(edit("repeated", "CUP", settings)));
    act(&mut node, "refused", counted("JUG", 1));
    node.apply(receipt("later", "MUG", 3));
    assert_eq!(names(&node), ["Edited several products"]);
    assert_eq!(
        changes(&node)[0].header.summary,
        "MUG: 50 → 40 at main; CUP: reorder point, archived"
    );

    undo(&mut node, change);
    assert_eq!(on_hand(&node, "MUG", "main"), 53);
    assert!(!node.state.data().is_archived("CUP"));
    assert_eq!(node.state.data().stock.get("CUP").unwrap().margins.get().low_at, None);
}

// A count that still stood after its undo would swallow the undo of an earlier receipt.
#[test]
fn a_receipt_and_a_later_count_are_undone_in_either_order() {
    for (first, between) in [(0, 40), (1, 60)] {
        let mut node = ledger();
        let made =
            [act(&mut node, "a", receipt("r", "MUG", 10)), act(&mut node, "b", counted("MUG", 40))];
        assert_eq!(names(&node), ["Received MUG", "Counted MUG"]);
        undo(&mut node, made[first]);
        assert_eq!(on_hand(&node, "MUG", "main"), between);
        undo(&mut node, made[1 - first]);
        assert_eq!(on_hand(&node, "MUG", "main"), 50);
    }
}

// The shop may restock the same goods before the return, after it, or after its undo.
#[test]
fn an_undone_return_keeps_the_shops_restock_and_can_be_taken_again() {
    for restocked_at in 0..3 {
        let mut node = ledger();
        let now = node.now;
        let report =
            |id, units, removal| vec![refund("1", now, (id, "L", Some("MUG")), units, removal)];
        node.deliver("shop", vec![image("1", now - 1, &[("L", Some("MUG"), 3)])]);
        node.deliver("shop", report("F", 3, Removal::Fulfilled));
        let restock = |node: &mut Node, step| {
            if step == restocked_at {
                node.deliver("shop", report("R", 1, Removal::Returned));
            }
        };
        let goods = ReturnedGoods { sku: "MUG".into(), sellable: 2, damaged: 1 };
        let take = ask(ApiRequest::Return(OrderId::new("shop", "1"), goods));
        let levels = |node: &Node| ["main", "damaged"].map(|at| on_hand(node, "MUG", at));
        restock(&mut node, 0);
        let change = act(&mut node, "a", take.clone());
        restock(&mut node, 1);
        assert_eq!(levels(&node), [49, 1]);
        undo(&mut node, change);
        restock(&mut node, 2);
        assert_eq!(levels(&node), [48, 0], "{restocked_at}");
        act(&mut node, "b", take);
        assert_eq!(levels(&node), [49, 1], "{restocked_at}");
    }
}

// Undoing the movements of a merge would leave stock under a name that is gone.
#[test]
fn a_rename_is_undone_and_a_merge_is_only_listed() {
    let mut node = ledger();
    let received = act(&mut node, "a", receipt("r", "MUG", 10));
    let renamed = act(&mut node, "a", merge("MUG", "JUG", true));
    undo(&mut node, renamed);
    assert_eq!(on_hand(&node, "MUG", "main"), 60);
    let merged = act(&mut node, "a", merge("MUG", "CUP", false));
    assert_eq!(names(&node), ["Received MUG", "Renamed MUG", "Merged MUG"]);
    assert!(matches!(undo(&mut node, merged), Reply::Rejected(_)));
    let summary = &node.state.data().changes.by_id()[&merged].header.summary;
    assert!(summary.contains("no undo, because merged stock"), "{summary}");
    undo(&mut node, received);
    assert_eq!(on_hand(&node, "CUP", "main"), 100);
}

// A script that runs a command every second would take everybody's undo away within hours.
#[test]
fn a_busy_token_displaces_only_its_own_actions() {
    let mut node = ledger();
    act(&mut node, "a", counted("MUG", 40));
    for units in (0..).take(ACTIONS_PER_TOKEN_MAX + 1) {
        let settings = SkuSettings { low_at: Some(units), ..SkuSettings::default() };
        let request = edit(&format!("run {units}"), "CUP", settings);
        node.apply(Command::Request { idempotency: None, request, token: Some("cron".into()) });
    }
    assert_eq!((names(&node)[0], names(&node).len()), ("Counted MUG", ACTIONS_PER_TOKEN_MAX + 1));
}

// One form would make two entries.
#[test]
fn a_new_product_and_its_count_are_one_change() {
    let mut node = ledger();
    node.apply(ask(edit("form", "JUG", SkuSettings::default())));
    let change = act(&mut node, "form", counted("JUG", 7));
    assert_eq!((names(&node), on_hand(&node, "JUG", "main")), (vec!["Added JUG"], 7));
    undo(&mut node, change);
    assert_eq!(on_hand(&node, "JUG", "main"), 0);
}

// Nobody could see who has stopped the updates of a listing.
#[test]
fn an_unlink_is_listed_and_undone() {
    let mut node = ledger();
    node.apply(map("MUG", &["shop"]));
    let is_linked = |node: &Node| node.state.data().listing("shop", "MUG").is_some();
    let unlink = ActionRequest::Unlink {
        channel: "shop".into(),
        ids: vec!["shop/MUG".into()],
        abandon: true,
    };
    node.apply(ask(ApiRequest::Action(key("form"), unlink)));
    let change = node.index;
    assert_eq!((names(&node), is_linked(&node)), (vec!["Unlinked MUG"], false));
    undo(&mut node, change);
    assert!(is_linked(&node));
}

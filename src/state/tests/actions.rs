//! Promise: the requests of an action are one change with a plain name, and its undo keeps all later events.

use state::changes::{ActionName, ActionRequest, Change, ChangeStep, Permanence, Setting};
use state::channel::Definition;
use state::command::{ApiRequest, SkuSettings};
use state::ledger::MovementKind;
use state::limits::ACTIONS_PER_TOKEN_MAX;
use state::links::catalogue::LinkState;
use state::locations::LocationKind;
use state::order::{OrderId, Removal};
use state::skus::SkuEdit;
use state::stock::escrow::Size;
use state::stock::returns::ReturnedGoods;
use state::{Amount, Command, Reply};

use crate::common::skus::merge;
use crate::common::{
    Node, ask, catalogue, counted, definition, image, key, map, movements, refund, request,
};
use crate::scripts::continued;
use crate::shipments::story;

fn receipt(id: &str, sku: &str, units: i64) -> Command {
    movements(vec![request(id, MovementKind::Receipt, sku, units)])
}

/// A ledger with 50 mugs and 50 cups.
fn ledger() -> Node {
    let mut node = Node::started();
    node.put_channel("shop", definition("main"));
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
    assert_eq!(node.state.data().changes.by_id()[&merged].permanence, Some(Permanence::Merged));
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

// The shop stayed sold out beside a full shelf, and nothing asked for a count.
#[test]
fn an_undone_unlink_returns_an_uncounted_quantity() {
    let lowered = "sync woo NEW 10";
    for (meanwhile, shown, expected) in [("wait 1s", 10, 10), (lowered, 0, 10), (lowered, 7, 7)] {
        let mut node = story("channel woo main; claim woo 1; map NEW woo; sync woo NEW 10");
        let listing = |node: &Node| node.state.data().listing("woo", "NEW").unwrap();
        let ids = vec![listing(&node).spec.id];
        let unlink = ActionRequest::Unlink { channel: "woo".into(), ids, abandon: false };
        node.apply(ask(ApiRequest::Action(key("form"), unlink)));
        let change = node.index;
        node = continued(node, std::iter::once(meanwhile.to_string()));
        undo(&mut node, change);
        node = continued(node, std::iter::once(format!("sync woo NEW {shown}")));
        assert_eq!(listing(&node).range.shown(), Some(expected), "{meanwhile}");
        assert_eq!(node.state.listings_to_count("woo"), 1, "{meanwhile}");
    }
}

/// Applies the setting of a command as an action, and returns its log index.
fn set(node: &mut Node, command: Command) -> u64 {
    let name = ActionName { verb: "Changed".into(), object: "shop".into() };
    let setting = ActionRequest::Set(name, Box::new(Setting::of(command).unwrap()));
    let action = key(&node.index.to_string());
    node.apply(ask(ApiRequest::Action(action, setting)));
    node.index
}

#[test]
fn a_setting_for_a_former_name_goes_to_the_renamed_sku() {
    let mut node = ledger();
    node.apply(merge("MUG", "TANKARD", true));
    for setting in
        [Setting::BackorderLimit("MUG".into(), 5), Setting::Quota("MUG".into(), Size::Units(5))]
    {
        let name = ActionName { verb: "Changed".into(), object: "MUG".into() };
        let request = ActionRequest::Set(name, Box::new(setting));
        node.apply(ask(ApiRequest::Action(key(&node.index.to_string()), request)));
        assert!(node.state.data().stock.get("MUG").is_none());
    }
    assert_eq!(node.state.data().stock.get("TANKARD").unwrap().margins.get().backorder, 5);
}

// A person would have to remember the earlier value, or an undo would end somebody else's pause.
#[test]
fn a_setting_is_restored_unless_it_was_changed_again() {
    let mut node = ledger();
    let pause = |reason: &str| Command::Pause {
        channel: "shop".into(),
        reason: reason.into(),
        for_ms: None,
    };
    let place = |location: &str| Command::PutPlaces {
        channel: "shop".into(),
        places: [("7".into(), Some(location.into()))].into(),
        sums: [].into(),
    };
    node.apply(place("north"));
    node.apply(catalogue::request(&["linking", "shop", "create"]));
    let values = |node: &Node| {
        let data = node.state.data();
        let (shop, links) = (&data.channels["shop"], &data.catalogues.channels["shop"]);
        let of_shop = (&shop.definition, &shop.paused, shop.closed, &shop.places.locations);
        let of_locations = (&data.locations, &data.location_kinds.stated);
        format!("{:?}", (of_shop, of_locations, links.mode, links.backorders_intended))
    };
    let before = values(&node);
    for command in [
        pause("holiday"),
        place("south"),
        Command::CloseChannel { channel: "shop".into(), until: None },
        Command::PutChannel {
            name: "shop".into(),
            definition: Definition { burst: 77, ..definition("main") },
        },
        Command::PutLocations(vec!["north".into(), "main".into()]),
        Command::PutLocationKind { location: "main".into(), kind: Some(LocationKind::Supplier) },
        catalogue::request(&["linking", "shop", "manual"]),
        catalogue::request(&["backorders", "shop", "yes"]),
    ] {
        let change = set(&mut node, command.clone());
        assert_ne!(values(&node), before, "{command:?}");
        undo(&mut node, change);
        assert_eq!(values(&node), before, "{command:?}");
    }
    let change = set(&mut node, pause("holiday"));
    node.apply(pause("repair"));
    undo(&mut node, change);
    assert_eq!(node.state.data().channels["shop"].paused.as_ref().unwrap().reason, "repair");
}

// The undo of last month's holiday would put a shop on sale that was stopped again today.
#[test]
fn an_undo_keeps_a_later_stop_with_the_same_value() {
    let channel = || String::from("shop");
    for (stop, start) in [
        (
            Command::CloseChannel { channel: channel(), until: None },
            Command::OpenChannel { channel: channel() },
        ),
        (
            Command::Pause { channel: channel(), reason: "holiday".into(), for_ms: None },
            Command::Resume { channel: channel(), owner: false },
        ),
    ] {
        let mut node = ledger();
        let earlier = set(&mut node, stop.clone());
        node.apply(start.clone());
        node.now += 1_000;
        let later = set(&mut node, stop);
        node.now += 1_000;
        let ended = set(&mut node, start);
        for (change, is_stopped) in [(ended, true), (earlier, true), (later, false)] {
            node.now += 1_000;
            undo(&mut node, change);
            let record = &node.state.data().channels["shop"];
            assert_eq!(record.closed.is_some() || record.paused.is_some(), is_stopped);
        }
    }
}

// A wrong listing id would have to be looked up in the shop again.
#[test]
fn listings_backorders_and_quotas_are_undone() {
    let mut node = ledger();
    node.apply(map("MUG", &["shop"]));
    let settings = SkuSettings {
        listings: Some([].into()),
        abandon: true,
        backorder: Some(5),
        escrow: Some(Size::Units(3)),
        ..SkuSettings::default()
    };
    node.apply(ask(edit("form", "MUG", settings)));
    let change = node.index;
    let values = |node: &Node| {
        let data = node.state.data();
        let backorder = data.stock.get("MUG").unwrap().margins.get().backorder;
        let has_quota = data.escrow.skus.get("MUG").is_some_and(|quotas| quotas.size.is_on());
        (data.listing("shop", "MUG").is_some(), backorder, has_quota)
    };
    assert_eq!(values(&node), (false, 5, true));
    undo(&mut node, change);
    assert_eq!(values(&node), (true, 0, false));
}

// A listing that was ignored by mistake would never link itself.
#[test]
fn ignoring_a_listing_is_undone() {
    let mut node = ledger();
    node.deliver("shop", vec![catalogue::fact("product P1 v1 11=JUG")]);
    let link = |node: &Node| node.state.entry_named("shop", "11").unwrap().link;
    let ignore =
        ActionRequest::Unlink { channel: "shop".into(), ids: vec!["11".into()], abandon: true };
    node.apply(ask(ApiRequest::Action(key("form"), ignore)));
    let change = node.index;
    assert_eq!(
        (names(&node), link(&node)),
        (vec!["Ignored listings in shop"], LinkState::Excluded)
    );
    undo(&mut node, change);
    assert!(matches!(link(&node), LinkState::Open(_)));
}

// The ledger's lines have whole units, so their opposites would lose the fractions.
#[test]
fn movements_of_a_fractional_bundle_are_undone_exactly() {
    use MovementKind::{Cancellation, Fulfilment, Return, Sale};
    let mut node = ledger();
    let components = Some(vec![("MUG".into(), Amount::from_ticks(Amount::TICKS / 4))]);
    node.apply(Command::Map {
        sku: "QUARTER".into(),
        settings: SkuSettings { components, ..SkuSettings::default() },
    });
    let exact = |node: &Node| {
        let level = node.state.data().level("MUG", "main").unwrap();
        [level.exact_on_hand(), level.exact_committed()]
    };
    let mut made = Vec::new();
    for (id, kind, units) in
        [("a", Sale, 7), ("b", Fulfilment, 5), ("c", Cancellation, 1), ("d", Return, 2)]
    {
        let before = exact(&node);
        made.push((
            act(&mut node, id, movements(vec![request(id, kind, "QUARTER", units)])),
            before,
        ));
        assert_ne!(exact(&node), before, "{id}");
    }
    for (change, before) in made.into_iter().rev() {
        undo(&mut node, change);
        assert_eq!(exact(&node), before);
    }
}

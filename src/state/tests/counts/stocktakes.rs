//! Stocktakes with mistakes and corrections, against a model that knows only the true events.

use proptest::collection::vec;
use proptest::prelude::*;
use state::changes::stocktakes::IfCounted::{Add, Reject, Replace};
use state::changes::stocktakes::{
    IfCounted, ShelfCount, Stocktake, StocktakeApproval, StocktakeRequest, StocktakeStage,
};
use state::changes::{ChangeHeader, ChangeRows, ChangeStep};
use state::command::reply::RequestOutcome;
use state::command::{ApiRequest, Command};
use state::limits::CHANGE_KEEP_MS;
use state::skus::SkuMerge;
use state::{Millis, Reply, State};

use super::warehouse::{OPENING, SKUS, Warehouse};
use crate::common::{self, Node, cases};

/// A ledger with one stocktake.
struct Team {
    ledger: Warehouse,
    id: u64,
}

pub(super) fn opening(skus: &[&str]) -> StocktakeRequest {
    StocktakeRequest::Open {
        location: "main".into(),
        skus: skus.iter().copied().map(String::from).collect(),
    }
}

impl Warehouse {
    pub(super) fn ask_stocktake(&mut self, request: StocktakeRequest) -> Result<(), String> {
        match self.apply(common::ask(ApiRequest::Stocktake(request))) {
            Reply::Answered { answer: RequestOutcome::Changed(result), .. } => result,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn count_shelves(
        &mut self,
        id: u64,
        at: Millis,
        rows: &[(&str, i64)],
        if_counted: IfCounted,
    ) -> Result<(), String> {
        let shelves = rows.iter().map(|&(sku, units)| ShelfCount {
            sku: sku.into(),
            units,
            at: Some(at),
            if_counted,
        });
        self.ask_stocktake(StocktakeRequest::Count { stocktake: id, shelves: shelves.collect() })
    }

    fn stocktake(&self, id: u64) -> &Stocktake {
        &self.node.state.data().changes.stocktakes[&id]
    }

    /// The command that begins the change of the present counts.
    fn approval(&self, id: u64) -> Command {
        let approval =
            StocktakeApproval { stocktake: id, revision: self.stocktake(id).revision, value: 0 };
        let header = ChangeHeader { rows: 1, ..ChangeHeader::default() };
        Command::Change { step: ChangeStep::ApplyStocktake(approval, header), token: None }
    }

    /// Undoes the change of a stocktake. Returns false if an open one is in the way.
    pub(super) fn reopen_stocktake(&mut self, change: u64) -> bool {
        let undo = Command::Change { step: ChangeStep::Undo(change), token: None };
        let Reply::Rejected(reason) = self.try_apply(undo) else { return true };
        assert!(reason.contains("an open stocktake"), "{reason}");
        false
    }

    /// Applies the counts as a node does, and returns the change.
    pub(super) fn apply_stocktake(&mut self, id: u64) -> u64 {
        let Reply::Begun { change } = self.apply(self.approval(id)) else { panic!("not begun") };
        let counts = self.stocktake(id).counts();
        let rows = counts.filter_map(|(sku, sum)| self.count_row(sku, sum.units, Some(sum.at)));
        let step =
            ChangeStep::Piece { change, through: 1, rows: ChangeRows::Levels(rows.collect()) };
        self.apply(Command::Change { step, token: None });
        change
    }
}

impl Team {
    fn open(skus: &[&str]) -> Self {
        let mut team = Self { ledger: Warehouse::new(Node::default()), id: 0 };
        team.ask(opening(skus)).unwrap();
        team.id = team.ledger.node.index;
        team
    }

    fn ask(&mut self, request: StocktakeRequest) -> Result<(), String> {
        self.ledger.ask_stocktake(request)
    }

    fn count(&mut self, rows: &[(&str, i64)], if_counted: IfCounted) -> Result<(), String> {
        let at = self.ledger.moment();
        self.ledger.count_shelves(self.id, at, rows, if_counted)
    }

    fn stocktake(&self) -> &Stocktake {
        self.ledger.stocktake(self.id)
    }

    fn units(&self, sku: &str) -> Option<i64> {
        self.stocktake().count_of(sku).map(|sum| sum.units)
    }

    fn stage(&self) -> StocktakeStage {
        self.ledger.node.state.data().changes.stage_of(self.stocktake())
    }

    fn approval(&self) -> Command {
        self.ledger.approval(self.id)
    }

    fn apply(&mut self) -> u64 {
        self.ledger.apply_stocktake(self.id)
    }

    fn on_hand(&self) -> [i64; 3] {
        [0, 1, 2].map(|n| self.ledger.level(SKUS[n]).on_hand)
    }
}

// A list that is saved in part would count twice when it is sent again.
#[test]
fn a_wrong_count_rejects_its_whole_list() {
    let mut team = Team::open(&["MUG", "CUP", "SET"]);
    team.count(&[("MUG", 50), ("MUG", 10)], Reject).unwrap();
    for (row, reason) in [
        (("MUG", 40), "has a count of 60"),
        (("TWIN", 1), "not part of"),
        (("SET", 1), "no stock of its own"),
        (("VASE", 1), "no SKU"),
        (("CUP", -1), "between 0 and"),
    ] {
        let error = team.count(&[("CUP", 5), row], Reject).unwrap_err();
        assert!(error.contains(reason), "{error}");
    }
    assert_eq!([team.units("MUG"), team.units("CUP")], [Some(60), None]);
}

// Two people who each open a stocktake would replace each other's counts.
#[test]
fn open_stocktakes_do_not_overlap() {
    let mut team = Team::open(&["MUG"]);
    assert!(team.ask(opening(&[])).is_err());
    assert!(team.ask(opening(&["CUP", "MUG"])).is_err());
    team.ask(opening(&["CUP"])).unwrap();
    team.ask(StocktakeRequest::Cancel { stocktake: team.id }).unwrap();
    team.ask(opening(&["MUG"])).unwrap();
    let approval = team.approval();
    assert!(matches!(team.ledger.node.apply(approval).0, Reply::Rejected(_)));
}

// A count that crosses the change would be confirmed, and never applied.
#[test]
fn a_stocktake_is_applied_once_and_as_reviewed() {
    let mut team = Team::open(&[]);
    team.count(&[("MUG", 60)], Reject).unwrap();
    let outdated = team.approval();
    team.count(&[("MUG", 40)], Add).unwrap();
    assert!(matches!(team.ledger.node.apply(outdated).0, Reply::Rejected(_)));
    let approval = team.approval();
    team.ledger.apply(approval);
    let interrupted = team.ledger.node.index;
    assert_eq!(team.stage(), StocktakeStage::Applying);
    assert!(team.count(&[("CUP", 1)], Reject).is_err());
    assert_eq!([team.apply(), team.apply()], [interrupted; 2]);
    assert_eq!((team.stage(), team.on_hand()), (StocktakeStage::Applied, [100, OPENING, OPENING]));
}

// The later of two counts would win without the question "add or replace".
#[test]
fn an_undo_reopens_no_stocktake_that_overlaps_an_open_one() {
    let mut team = Team::open(&["MUG"]);
    team.count(&[("MUG", 60)], Reject).unwrap();
    let change = team.apply();
    team.ask(opening(&[])).unwrap();
    let newer = team.ledger.node.index;
    assert!(!team.ledger.reopen_stocktake(change));
    assert_eq!((team.stage(), team.on_hand()[0]), (StocktakeStage::Applied, 60));
    team.ask(StocktakeRequest::Cancel { stocktake: newer }).unwrap();
    team.ask(opening(&["CUP"])).unwrap();
    assert!(team.ledger.reopen_stocktake(change));
    assert_eq!((team.stage(), team.on_hand()[0]), (StocktakeStage::Open, OPENING));
}

// Each team would count its own shelf of the merged SKU, and one count would replace the other.
#[test]
fn a_merged_sku_is_counted_in_only_one_stocktake() {
    let mut team = Team::open(&["MUG"]);
    team.ask(opening(&["TWIN"])).unwrap();
    let other = team.ledger.node.index;
    team.ledger.merge("TWIN", "MUG");
    team.count(&[("MUG", 60)], Reject).unwrap();
    team.id = other;
    let error = team.count(&[("MUG", 40)], Reject).unwrap_err();
    assert!(error.contains("another open stocktake"), "{error}");
}

// The team's counts would vanish, or be shown as applied.
#[test]
fn an_open_stocktake_outlasts_its_undone_change() {
    let mut team = Team::open(&[]);
    team.count(&[("MUG", 60)], Reject).unwrap();
    let change = team.apply();
    team.ledger.undo(change);
    team.ledger.node.now += CHANGE_KEEP_MS;
    team.ledger.apply(Command::Tick);
    assert!(team.ledger.node.state.data().changes.by_id().is_empty());
    assert_eq!((team.stage(), team.units("MUG")), (StocktakeStage::Open, Some(60)));
}

// The count of one side would replace the stock of both.
#[test]
fn a_count_follows_a_rename_but_not_a_merge() {
    for (from, into) in [("TWIN", "MUG"), ("MUG", "TWIN")] {
        let mut team = Team::open(&["MUG", "CUP"]);
        team.count(&[("MUG", 60), ("CUP", 7)], Reject).unwrap();
        team.ledger.merge(from, into);
        let rename = SkuMerge { from: "CUP".into(), into: "BEAKER".into(), is_rename: true };
        team.ledger.apply(common::ask(ApiRequest::MergeSku(rename)));
        assert!(team.stocktake().covers(into));
        assert_eq!([team.units(into), team.units("BEAKER")], [None, Some(7)]);
        team.apply();
        assert_eq!(team.on_hand(), [2 * OPENING, 2 * OPENING, 7]);
    }
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Shipment,
    /// A shipment that is reported after the stocktake is applied.
    LateShipment,
    Receipt,
    /// Two people count one shelf each.
    Count,
    /// A count of the wrong product, which is cleared.
    WrongCount,
    /// The stocktake is applied too early, and that is undone.
    EarlyApply,
    Restart,
}

fn event() -> impl Strategy<Value = Event> {
    use Event::{Count, EarlyApply, LateShipment, Receipt, Restart, Shipment, WrongCount};
    prop::sample::select(vec![
        Shipment,
        LateShipment,
        Receipt,
        Count,
        Count,
        WrongCount,
        EarlyApply,
        Restart,
    ])
}

fn check_story(events: Vec<(Event, usize, i64)>) {
    let (mut team, mut late) = (Team::open(&[]), Vec::new());
    // The model: the units by the movements alone, and the units by which each count differs from them.
    let (mut moved, mut differences) = ([OPENING; 3], [0; 3]);
    for (event, n, units) in events {
        let (sku, at) = (SKUS[n], team.ledger.moment());
        match event {
            Event::Shipment => {
                moved[n] -= units;
                team.ledger.order(at, &[(sku, units)], true);
            }
            Event::LateShipment => {
                moved[n] -= units;
                team.ledger.order(at, &[(sku, units)], false);
                late.push((at, sku, units));
            }
            Event::Receipt => {
                moved[n] += units;
                team.ledger.receive(&at.to_string(), sku, units);
            }
            Event::Count => {
                differences[n] = 400 + units - moved[n];
                team.count(&[(sku, 400)], Replace).unwrap();
                team.count(&[(sku, units)], Reject).unwrap_err();
                team.count(&[(sku, units)], Add).unwrap();
            }
            Event::WrongCount => {
                differences[n] = 0;
                team.count(&[(sku, units)], Add).unwrap();
                team.ask(StocktakeRequest::Clear { stocktake: team.id, sku: sku.into() }).unwrap();
            }
            Event::EarlyApply => {
                let change = team.apply();
                team.ledger.undo(change);
            }
            Event::Restart => {
                team.ledger.node.state = State::new(team.ledger.node.state.data().clone());
            }
        }
    }
    let change = team.apply();
    for (at, sku, units) in late {
        team.ledger.order(at, &[(sku, units)], true);
    }
    assert_eq!(team.on_hand(), [0, 1, 2].map(|n| moved[n] + differences[n]));
    team.ledger.undo(change);
    assert_eq!((team.stage(), team.on_hand()), (StocktakeStage::Open, moved));
    assert_eq!(team.ledger.node.check(), Ok(()));
}

proptest! {
    #![proptest_config(cases(100))]

    #[test]
    fn a_stocktake_with_corrections_gives_the_true_stock(events in vec((event(), 0..3usize, 1..9i64), 1..20)) {
        check_story(events);
    }
}

//! Commands about SKUs, and their words in scripts.

use std::fmt::Write as _;

use state::changes::{
    ChangeHeader, ChangeKind, ChangeRows, ChangeStep, CountedLevel, ReceivedLine, SkuRow,
};
use state::command::{ApiRequest, SkuSettings};
use state::ledger::MovementKind;
use state::links::catalogue::Description;
use state::skus::{SkuEdit, SkuMerge, SkuOrder, SkuSearch};
use state::{Command, Data};

use super::Node;
use super::words::{amount_of, option};

pub fn merge(from: &str, into: &str, is_rename: bool) -> Command {
    super::ask(ApiRequest::MergeSku(SkuMerge { from: from.into(), into: into.into(), is_rename }))
}

pub fn edit(sku: &str, edit: SkuEdit) -> Command {
    Command::Map { sku: sku.into(), settings: SkuSettings { edit, ..SkuSettings::default() } }
}

pub fn command(node: &mut Node, words: &[&str]) -> Command {
    let step = |step| Command::Change { step, token: None };
    match *words {
        [how @ ("rename" | "merge"), from, into] => merge(from, into, how == "rename"),
        ["sku", sku, ref options @ ..] => {
            let [name, barcode, picture] = ["name", "barcode", "picture"]
                .map(|name| option(options, name).map(|text| text.replace('_', " ")));
            let is_stockless = option(options, "stock").map(|has| has == "no");
            let is_archived = option(options, "archived").map(|is| is == "yes");
            edit(
                sku,
                SkuEdit {
                    description: Description { name, barcode, picture },
                    is_stockless,
                    is_archived,
                    ..SkuEdit::default()
                },
            )
        }
        ["file", what, sku, ref rest @ ..] => {
            let (kind, rows) = row(node, what, sku.into(), rest);
            let header = ChangeHeader {
                kind,
                rows: 1,
                digest: super::key(&words.join(" ")),
                ..ChangeHeader::default()
            };
            node.apply(step(ChangeStep::Begin(header)));
            step(ChangeStep::Piece { change: node.index, through: 1, rows })
        }
        ["undo"] => {
            let mut changes = node.state.data().changes.by_id().iter();
            step(ChangeStep::Undo(*changes.rfind(|(_, change)| change.undo.is_none()).unwrap().0))
        }
        _ => panic!("{words:?}"),
    }
}

/// The only row of a file.
fn row(node: &Node, what: &str, sku: String, rest: &[&str]) -> (ChangeKind, ChangeRows) {
    let (id, location) = (format!("file {}", node.index), "main".to_string());
    let units = || rest[0].parse::<i64>().unwrap();
    match what {
        "receipt" => {
            let request = super::request(&id, MovementKind::Receipt, &sku, units());
            (ChangeKind::Movements, ChangeRows::Movements(vec![request]))
        }
        "po" => {
            let lines =
                vec![ReceivedLine { sku, location, expected: None, arrived: Some(units()) }];
            (
                ChangeKind::Receipt,
                ChangeRows::Receipt { reference: "PO".into(), delivery: String::new(), lines },
            )
        }
        "sale" => {
            let request = super::request(&id, MovementKind::Sale, &sku, units());
            (ChangeKind::Movements, ChangeRows::Movements(vec![request]))
        }
        "count" => {
            let before = node.state.data().level(&sku, "main").unwrap();
            let (difference, seen) =
                (units() - before.on_hand, before.count.map_or(0, |count| count.index));
            let at = rest.get(1).map(|time| super::START + super::words::duration(time));
            let level = CountedLevel { id, sku, location, difference, seen, at };
            (ChangeKind::Levels, ChangeRows::Levels(vec![level]))
        }
        "cost" => {
            let row = SkuRow { sku, cost: Some(units()), ..SkuRow::default() };
            (ChangeKind::Skus, ChangeRows::Skus(vec![row]))
        }
        "name" => {
            let description = Description { name: Some(rest.join(" ")), ..Description::default() };
            (
                ChangeKind::Skus,
                ChangeRows::Skus(vec![SkuRow { sku, description, ..SkuRow::default() }]),
            )
        }
        _ => {
            let components = Some(rest.iter().map(|part| amount_of(part)).collect());
            (
                ChangeKind::Kits,
                ChangeRows::Skus(vec![SkuRow { sku, components, ..SkuRow::default() }]),
            )
        }
    }
}

/// The SKUs that a search finds, in pages of two.
pub fn found(data: &Data, words: &[&str]) -> String {
    let text =
        words.iter().filter(|word| !word.contains('=')).copied().collect::<Vec<_>>().join(" ");
    let sort = option(words, "sort").unwrap_or_default();
    let order = match sort.trim_start_matches('-') {
        "quantity" => SkuOrder::Quantity,
        "sales" => SkuOrder::Sales,
        "days" => SkuOrder::DaysLeft,
        _ => SkuOrder::Sku,
    };
    let (is_descending, with_archived) =
        (sort.starts_with('-'), option(words, "archived").is_some());
    let mut search = SkuSearch {
        text: &text,
        order,
        is_descending,
        with_archived,
        limit: 2,
        ..SkuSearch::default()
    };
    let mut told = String::new();
    loop {
        let mut page = data.search(&search, |_| true);
        for position in &page {
            let Description { name, barcode, .. } = data.description(&position.sku);
            let rank = (order != SkuOrder::Sku && position.rank < i64::MAX)
                .then(|| position.rank.abs().to_string());
            let cells = [Some(position.sku.to_string()), name, barcode, rank].into_iter().flatten();
            writeln!(told, "{}", cells.collect::<Vec<_>>().join(", ")).unwrap();
        }
        search.after = page.pop();
        if search.after.is_none() {
            return if told.is_empty() { "nothing found\n".into() } else { told };
        }
    }
}

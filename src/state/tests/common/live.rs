//! Going live in scripts.

use state::changes::{
    ChangeHeader, ChangeKind, ChangeRows, ChangeStep, PreviousQuantity, QuantityMeaning,
};
use state::channel::connections::{ConnectionEvent, NewConnection, SealedSettings};
use state::{Command, Data};

use super::Node;
use super::words::units_of;

/// Sends each quantity as a piece, twice, and returns the last row.
pub fn command(node: &mut Node, channel: &str, shown: &[&str]) -> Command {
    let step = |step| Command::Change { step, token: None };
    let chunks = u32::try_from(shown.len()).unwrap();
    let (kind, name, rows) = (ChangeKind::Live, channel.into(), u64::from(chunks) + 1);
    node.apply(step(ChangeStep::Begin(ChangeHeader {
        kind,
        name,
        rows,
        ..ChangeHeader::default()
    })));
    let change = node.index;
    for (chunk, word) in (0..).zip(shown).flat_map(|chunk| [chunk; 2]) {
        let ((sku, units), meaning) = (units_of(word), QuantityMeaning::Available);
        let row = PreviousQuantity {
            listing: sku.clone(),
            sku,
            location: "main".into(),
            shown: Some(units),
            meaning,
        };
        let rows = ChangeRows::Quantities { chunk, rows: vec![row] };
        node.apply(step(ChangeStep::Piece { change, through: u64::from(chunk) + 1, rows }));
    }
    step(ChangeStep::Piece { change, through: rows, rows: ChangeRows::Live { chunks } })
}

/// The quantities that are kept for the changes with these ids, also if a change is forgotten.
pub fn exported(data: &Data) -> String {
    let kept = (0..100).flat_map(|change| data.changes.previous_quantities(change));
    let kept: Vec<String> =
        kept.map(|quantity| format!("{}*{}", quantity.sku, quantity.shown.unwrap())).collect();
    format!("kept: [{}]\n", kept.join(" "))
}

/// `connect CHANNEL` connects a `WooCommerce` shop. `opened CHANNEL shop` makes the newest change its opening count.
pub fn connection(node: &Node, words: &[&str]) -> Command {
    let event = match words.get(2) {
        None => ConnectionEvent::Connect(Box::new(NewConnection {
            definition: state::channel::Definition::new("woocommerce", "main"),
            settings: SealedSettings::default(),
            account: words[1].into(),
            is_polled: true,
            is_secret_given: false,
            refresh_token: None,
            linking: None,
            is_moved: false,
        })),
        Some(&"shop") => {
            let changes = node.state.data().changes.by_id();
            ConnectionEvent::OpenedByShop(changes.keys().max().copied().unwrap_or(0))
        }
        Some(_) => ConnectionEvent::Opened,
    };
    Command::Connection { channel: words[1].into(), event }
}

//! Compares the orders of all channels with the movements of a ledger, line by line.

use driver::Node;
use driver::ledger::{Booked, OrderLine, by_order_line, movements};

use super::shops::DemoShops;
use super::visitor::is_by_visitor;
use super::{numbers, sku};

/// The differences between a ledger and the channels, as texts.
#[derive(Default)]
pub(super) struct Differences {
    /// Order lines of all channels.
    pub(super) lines: usize,
    /// The ledger has less than the channel.
    pub(super) lost: Vec<String>,
    /// The ledger has more than the channel.
    pub(super) doubled: Vec<String>,
}

/// Units of one order line: those that the customer waits for, and those that left the shelf.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct OwedAndGone {
    committed: i64,
    shipped: i64,
}

impl OwedAndGone {
    fn of(booked: &Booked) -> Self {
        Self { committed: booked.committed(), shipped: booked.shipped() }
    }

    /// The units that cannot be sold any more, and how many of them were shipped. The ledger must not have more of
    /// either.
    const fn taken(self) -> (i64, i64) {
        (self.committed + self.shipped, self.shipped)
    }
}

/// Compares a node's ledger with the channels. Polls find every lost webhook, so in the end no difference is left.
pub(super) async fn compare(node: &Node, shops: &DemoShops) -> Result<Differences, String> {
    let mut movements = movements(node, numbers(shops.products).map(sku)).await?;
    movements.retain(|movement| !is_by_visitor(movement));
    let mut booked = by_order_line(&movements, |channel| shops.is_by_sku(channel))?;
    let mut differences = Differences::default();
    for (channel, lines) in shops.expected() {
        differences.lines += lines.len();
        for (reference, wanted) in lines {
            let wanted = OwedAndGone { committed: wanted.open(), shipped: -wanted.on_hand() };
            let line = OrderLine { channel: channel.clone(), reference };
            let found = booked.remove(&line).unwrap_or_default();
            differences.note(&line, OwedAndGone::of(&found), wanted);
        }
    }
    for (line, found) in booked {
        differences.note(&line, OwedAndGone::of(&found), OwedAndGone::default());
    }
    Ok(differences)
}

impl Differences {
    pub(super) const fn are_none(&self) -> bool {
        self.lost.is_empty() && self.doubled.is_empty()
    }

    pub(super) const fn count(&self) -> usize {
        self.lost.len() + self.doubled.len()
    }

    fn note(&mut self, line: &OrderLine, found: OwedAndGone, wanted: OwedAndGone) {
        if found == wanted {
            return;
        }
        let which = if found.taken() < wanted.taken() { &mut self.lost } else { &mut self.doubled };
        which.push(format!(
            "{} {}: {} committed and {} shipped, {} and {} expected",
            line.channel,
            line.reference,
            found.committed,
            found.shipped,
            wanted.committed,
            wanted.shipped
        ));
    }
}

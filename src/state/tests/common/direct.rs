//! Collects the changes of committed units that no order made.
//!
//! Movements alone do not tell them: a part of a unit may have no line, and a SKU's name may pass to another SKU.

use std::collections::BTreeMap;

use state::command::{ApiRequest, Command, Fact};
use state::ledger::{Movement, MovementKind};
use state::machine::invariant::DirectChange;
use state::{Amount, Data};

/// Committed parts of units, by SKU and location.
pub type CommittedRemainders = BTreeMap<(String, String), Amount>;

#[derive(Clone, Default)]
pub struct DirectChanges {
    pub all: Vec<DirectChange>,
    /// True once a bundle has a part of a unit. Until then, no levels are read.
    has_fractions: bool,
}

impl DirectChanges {
    /// The remainders before a command that may change them without an order.
    pub fn before(&mut self, data: &Data, command: &Command) -> Option<CommittedRemainders> {
        if !is_direct(command) {
            return None;
        }
        let recipes = data.kits.recipes();
        if !self.has_fractions && !recipes.is_empty() {
            self.has_fractions =
                recipes.iter().any(|(_, parts)| parts.iter().any(|(_, each)| !each.is_whole()));
        }
        self.has_fractions.then(|| remainders(data))
    }

    /// Adds the changes of the command at `index`.
    pub fn record(
        &mut self,
        data: &Data,
        index: u64,
        movements: &[Movement],
        before: Option<CommittedRemainders>,
    ) {
        for movement in movements.iter().filter(|movement| !is_of_order(movement)) {
            let units = match movement.kind {
                MovementKind::Sale => movement.quantity,
                MovementKind::Cancellation | MovementKind::Fulfilment => -movement.quantity,
                _ => continue,
            };
            let (sku, location) = (movement.sku.clone(), movement.location.clone());
            self.all.push(DirectChange { index, sku, location, amount: Amount::from(units) });
        }
        let Some(before) = before else { return };
        let mut fractions = remainders(data);
        for (level, amount) in before {
            *fractions.entry(level).or_default() -= amount;
        }
        for ((sku, location), amount) in fractions {
            self.all.push(DirectChange { index, sku, location, amount });
        }
    }
}

fn is_direct(command: &Command) -> bool {
    match command {
        Command::Segment(segment) => {
            let mut facts = segment.deliveries.iter().flat_map(|delivery| &delivery.facts);
            facts.any(|fact| matches!(fact, Fact::Moved(_) | Fact::Escrow(_)))
        }
        Command::Request { request, .. } => !matches!(request, ApiRequest::CloseOrder(_)),
        Command::Change { .. } => true,
        _ => false,
    }
}

fn is_of_order(movement: &Movement) -> bool {
    movement.channel.is_some() && movement.reference.as_ref().is_some_and(|line| line.contains('/'))
}

fn remainders(data: &Data) -> CommittedRemainders {
    let mut found = CommittedRemainders::new();
    for (sku, stock) in data.stock.iter() {
        for (location, level) in stock.levels.iter() {
            let amount = level.exact_committed().remainder();
            if !amount.is_whole() {
                found.insert((sku.to_string(), location.to_string()), amount);
            }
        }
    }
    found
}

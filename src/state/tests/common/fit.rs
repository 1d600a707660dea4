//! Fits a random command to a state. A command with a wrong sequence, epoch or id is rejected before it reaches any rule.
//!
//! The matches of `fit` and `fit_fact` have no wildcard, so a new command or fact does not compile until it is fitted too.

use state::changes::ChangeStep;
use state::command::{ApiRequest, Command, Fact};
use state::erp::ErpFact;
use state::ledger::MovementKind;
use state::order::CloseAs;
use state::stock::escrow::events::{QuotaEvent, QuotaEventKind};

use super::Node;

/// Fills in the numbers that a command leaves at 0.
#[expect(clippy::too_many_lines, reason = "one pattern for each command")]
pub fn fit(node: &Node, mut command: Command) -> Command {
    let data = node.state.data();
    let newest_change = || data.changes.by_id().keys().next_back().copied().unwrap_or(0);
    match &mut command {
        Command::Segment(segment) => {
            fill(&mut segment.sequence, data.origins.last(segment.origin, segment.lane) + 1);
            for delivery in &mut segment.deliveries {
                for fact in &mut delivery.facts {
                    fit_fact(node, &delivery.channel, fact);
                }
            }
        }
        Command::Intend { channel, epoch, .. }
        | Command::Renew { channel, epoch, .. }
        | Command::Release { channel, epoch } => fill(epoch, node.epoch(channel)),
        Command::Settle { channel, epoch, intent, outcomes, .. } => {
            fill(epoch, node.epoch(channel));
            fill(intent, node.index);
            for outcome in outcomes.iter_mut().filter(|outcome| outcome.revision == 0) {
                let Some(listing) = data.listing(channel, &outcome.sku) else { continue };
                outcome.revision = listing.push.in_flight().map_or(0, |push| push.revision);
                outcome.listing = listing.spec.id;
            }
        }
        Command::Change { step: ChangeStep::Piece { change, through, .. }, .. } => {
            fill(change, newest_change());
            fill(through, 1 + node.index % 3);
        }
        Command::Change { step: ChangeStep::Undo(change), .. } => fill(change, newest_change()),
        Command::Change { step: ChangeStep::ApplyStocktake(approval, _), .. } => {
            if let Some((id, newest)) = data.changes.stocktakes.last_key_value() {
                (approval.stocktake, approval.revision) = (*id, newest.revision);
            }
        }
        Command::Decide { drift, .. } => fill(drift, data.drifts.last()),
        Command::DecideAll(decision) => fill(&mut decision.through, data.drifts.last()),
        Command::Report { checkpoint, .. } => {
            fill(checkpoint, data.checkpoints.keys().next_back().copied().unwrap_or(0));
        }
        Command::Change {
            step:
                ChangeStep::Begin(_)
                | ChangeStep::Feed(..)
                | ChangeStep::Document(_)
                | ChangeStep::ClassifyDocument(..),
            ..
        }
        | Command::Request { .. }
        | Command::Seed { .. }
        | Command::PutChannel { .. }
        | Command::PutPolicies { .. }
        | Command::Map { .. }
        | Command::Claim { .. }
        | Command::Tick
        | Command::List(_)
        | Command::PutLocations(_)
        | Command::Checkpoint
        | Command::Queue(_)
        | Command::Rebalance(_)
        | Command::RemoveChannel { .. }
        | Command::Measured(_)
        | Command::Lagged { .. }
        | Command::Grant(_)
        | Command::Destroyed { .. }
        | Command::Pause { .. }
        | Command::Resume { .. }
        | Command::PushNow { .. }
        | Command::Reconcile { .. }
        | Command::PutPlaces { .. }
        | Command::Read { .. }
        | Command::TakeOpening { .. }
        | Command::Overrule { .. }
        | Command::Catalogue { .. }
        | Command::CloseChannel { .. }
        | Command::OpenChannel { .. }
        | Command::Connection { .. }
        | Command::Attention(_)
        | Command::NodeIdUsed(_)
        | Command::Audit { .. }
        | Command::Checkout { .. }
        | Command::Identity(_)
        | Command::Trust(_)
        | Command::PutLocationKind { .. }
        | Command::Resync { .. } => {}
    }
    command
}

fn fit_fact(node: &Node, channel: &str, fact: &mut Fact) {
    match fact {
        Fact::Erp(ErpFact::Database { resynced, .. }) => {
            let erp = node.state.data().channels.get(channel);
            fill(resynced, erp.map_or(0, |channel| channel.erp.database.resynced));
        }
        Fact::Image { .. }
        | Fact::Removals { .. }
        | Fact::Dead { .. }
        | Fact::Listed { .. }
        | Fact::Shown { .. }
        | Fact::Moved(_)
        | Fact::Reload { .. }
        | Fact::Fetched { .. }
        | Fact::Polled { .. }
        | Fact::Escrow(_)
        | Fact::Looked { .. }
        | Fact::Places(_)
        | Fact::Assigned { .. }
        | Fact::Unplaced { .. }
        | Fact::Held(_)
        | Fact::Remaining { .. }
        | Fact::Erp(_)
        | Fact::Catalogue(_)
        | Fact::Erase(_)
        | Fact::Written(_)
        | Fact::ReasonOmitted { .. }
        | Fact::OutOfStock { .. }
        | Fact::Mirror(_) => {}
    }
}

/// Returns true if the state must take a command on trust, and a random one breaks that trust. Such a command may break invariants.
pub fn is_untrue(command: &Command) -> bool {
    match command {
        // A person claims that a movement has freed the order's units.
        Command::Request { request: ApiRequest::CloseOrder(close), .. } => {
            close.outcome == CloseAs::Booked
        }
        _ => has_impossible_fact(command),
    }
}

/// Returns true if a command has a fact that no node produces.
pub fn has_impossible_fact(command: &Command) -> bool {
    let is_impossible = |fact: &Fact| match fact {
        // No parser reports the movements of reservations and quotas.
        Fact::Moved(moved) => MovementKind::NAMES.iter().all(|(_, kind)| *kind != moved.kind),
        // Kits have no quotas.
        Fact::Escrow(QuotaEvent { what: QuotaEventKind::Held(held), .. }) => {
            held.lines.iter().any(|line| !line.parts.is_empty())
        }
        _ => false,
    };
    let Command::Segment(segment) = command else { return false };
    segment.deliveries.iter().flat_map(|delivery| &delivery.facts).any(is_impossible)
}

const fn fill(number: &mut u64, fitting: u64) {
    if *number == 0 {
        *number = fitting;
    }
}

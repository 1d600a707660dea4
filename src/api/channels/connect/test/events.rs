//! Checks the order events of an adapter against the rules in `docs/channels/generic.md`.

use parsing::ParseResult;
use parsing::poll::PolledRecord;
use state::Data;
use state::limits::CLOCKS_APART_MS;
use state::order::OrderId;
use types::fact::Fact;
use types::order::{ImagePrecision, LineImage};

use super::run::StepResult;

/// An order event in a response to `changes.list`.
struct ListedOrder<'a> {
    id: &'a str,
    version: u64,
    is_complete: bool,
    lines: &'a [LineImage],
    precision: ImagePrecision,
}

impl<'a> ListedOrder<'a> {
    fn of(fact: &'a Fact) -> Option<Self> {
        let Fact::Image { order, version, whole, lines, traits } = fact else { return None };
        let precision = traits.as_ref().map(|traits| traits.precision).unwrap_or_default();
        Some(Self { id: order, version: *version, is_complete: *whole, lines, precision })
    }

    /// The first rule that the event breaks so that a quantity becomes wrong.
    fn failure(&self, data: &Data, channel: &str) -> Option<StepResult> {
        let stored = data.recognised_order(&OrderId::new(channel, self.id), "");
        let is_conflict = stored.is_some_and(|order| {
            order.conflicts_with(self.version, self.is_complete, self.lines, self.precision)
        });
        let is_overreturned = self.lines.iter().any(|line| line.returned > line.fulfilled);
        let (cause, fix) = if self.version > runtime::clock::now_ms() + CLOCKS_APART_MS {
            ("is dated in the future", "Check the shop's clock and time zone")
        } else if is_conflict {
            ("has changed without a new timestamp", "Give each change a later timestamp")
        } else if self.precision.exact_fulfilled && is_overreturned {
            ("has more returned units than shipped ones", "Keep returned units in `fulfilled`")
        } else {
            return None;
        };
        Some(StepResult::failed(format!("the order {:?} {cause}", self.id), fix))
    }

    fn warning(&self) -> Option<StepResult> {
        let is_unnamed = |line: &LineImage| line.sku.is_none() && line.listing.is_none();
        let has_units = self.lines.iter().any(|line| line.quantity > 0);
        let (cause, fix) = if self.lines.iter().any(is_unnamed) {
            ("has a line without a product", "Send `listing` or `sku` in each line")
        } else if has_units && !self.precision.exact_fulfilled {
            ("cannot report a voided shipment", "Send `fulfilled` in each line, even if it is 0")
        } else {
            return None;
        };
        Some(StepResult::warning(format!("the order {:?} {cause}", self.id), fix))
    }
}

/// The most serious problem with the events that an adapter lists or has sent.
pub(super) fn check(data: &Data, channel: &str, records: &[PolledRecord]) -> Option<StepResult> {
    let unreadable = |reason: &str| {
        StepResult::failed(format!("an event cannot be read: {reason}"), "Correct the adapter")
    };
    let mut orders: Vec<ListedOrder<'_>> = Vec::new();
    for record in records {
        let facts = match &record.understood {
            ParseResult::Facts(facts) => facts,
            ParseResult::Dead(reason) => return Some(unreadable(reason)),
            ParseResult::Ignored(_) | ParseResult::Confirm(_) => continue,
        };
        for fact in facts {
            if let Fact::Dead { reason, .. } = fact {
                return Some(unreadable(reason));
            }
            orders.extend(ListedOrder::of(fact));
        }
    }
    let failure = orders.iter().find_map(|order| order.failure(data, channel));
    failure
        .or_else(|| dead_letter(data, channel))
        .or_else(|| orders.iter().find_map(ListedOrder::warning))
        .or_else(|| {
            let fix = "Place an order, ship it, and test again";
            orders.is_empty().then(|| StepResult::warning("there is no recent order to check", fix))
        })
}

/// A warning if one of the channel's events is a dead letter.
pub(super) fn dead_letter(data: &Data, channel: &str) -> Option<StepResult> {
    let (_, letter) = data.dead.entries().iter().find(|(_, letter)| letter.channel == channel)?;
    let cause = format!("an event could not be recorded: {}", letter.reason);
    Some(StepResult::warning(cause, "See the messages that could not be recorded"))
}

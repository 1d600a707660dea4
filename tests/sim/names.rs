//! Names for the situations that a run reached.

use state::command::origin::Lane;
use state::command::reply::{PushStep, RequestOutcome, RequestRejection};
use state::command::{ApiRequest, Settled};
use state::stock::reservation::ReservationStatus;
use state::{Command, Reply};

pub(super) const fn of_command(command: &Command) -> &'static str {
    match command {
        Command::Segment(_) => "command segment",
        Command::Request { .. } => "command request",
        Command::Seed { .. } => "command seed",
        Command::PutChannel { .. } => "command put channel",
        Command::PutPolicies { .. } => "command put policies",
        Command::Map { .. } => "command map",
        Command::Claim { .. } => "command claim",
        Command::Intend { .. } => "command intend",
        Command::Settle { .. } => "command settle",
        Command::Tick => "command tick",
        Command::List(_) => "command list",
        Command::PutLocations(_) => "command put locations",
        Command::PutLocationKind { .. } => "command put location kind",
        Command::Checkpoint => "command checkpoint",
        Command::Report { .. } => "command report",
        Command::Queue(_) => "command queue",
        Command::Rebalance(_) => "command rebalance",
        Command::Read { .. } => "command read",
        Command::TakeOpening { .. } => "command take opening",
        Command::Connection { .. } => "command connection",
        Command::Checkout { .. } => "command checkout",
        Command::Resync { .. } => "command resync",
        Command::Overrule { .. } => "command overrule",
        Command::Change { .. } => "command change",
        Command::RemoveChannel { .. } => "command remove channel",
        Command::Measured(_) => "command measured",
        Command::Lagged { .. } => "command lagged",
        Command::Grant(_) => "command grant",
        Command::Destroyed { .. } => "command destroyed",
        Command::Renew { .. } => "command renew",
        Command::Release { .. } => "command release",
        Command::Pause { .. } => "command pause",
        Command::Resume { .. } => "command resume",
        Command::PushNow { .. } => "command push now",
        Command::Reconcile { .. } => "command reconcile",
        Command::Decide { accept: true, .. } => "command accept drift",
        Command::Decide { accept: false, .. } => "command reject drift",
        Command::DecideAll(_) => "command decide drifts",
        Command::PutPlaces { .. } => "command put places",
        Command::CloseChannel { .. } => "command close channel",
        Command::Attention(_) => "command attention",
        Command::Identity(_) => "command identity",
        Command::Trust(_) => "command trust",
        Command::NodeIdUsed(_) => "command node id used",
        Command::Audit { .. } => "command audit",
        Command::OpenChannel { .. } => "command open channel",
        Command::Catalogue { .. } => "command catalogue",
    }
}

pub(super) const fn of_reply(reply: &Reply) -> &'static str {
    match reply {
        Reply::Done => "reply done",
        Reply::Applied => "reply applied",
        Reply::Gap { .. } => "reply gap",
        Reply::Answered { answer: RequestOutcome::Movements(_), .. } => "reply movements",
        Reply::Answered { answer: RequestOutcome::Reservation(..), .. } => "reply reservation",
        Reply::Answered {
            answer: RequestOutcome::Refused(RequestRejection::Insufficient(_)),
            ..
        } => "reply insufficient stock",
        Reply::Answered { answer: RequestOutcome::Refused(_), .. } => "reply refused",
        Reply::Queue(_)
        | Reply::Answered {
            answer: RequestOutcome::Queue(_) | RequestOutcome::Granted(_), ..
        } => "reply queue",
        Reply::Answered { answer: RequestOutcome::Changed(_), .. } => "reply changed",
        Reply::Begun { .. } => "reply begun",
        Reply::Checkout(_) => "reply checkout",
        Reply::KeyReused => "reply key reused",
        Reply::Claimed { .. } => "reply claimed",
        Reply::Fenced => "reply fenced",
        Reply::Intended(_) => "reply intended",
        Reply::Rejected(_) => "reply rejected",
        Reply::Checkpoint { .. } => "reply checkpoint",
        Reply::Superseded { .. } => "reply superseded",
    }
}

/// One name for each result of pushes, readings, intents and reservations.
pub(super) fn of_parts(command: &Command, reply: &Reply) -> Vec<&'static str> {
    match (command, reply) {
        (Command::Settle { outcomes, lane: Lane::Normal, .. }, Reply::Done) => {
            let names = outcomes.iter().map(|outcome| match outcome.result {
                Settled::Confirmed | Settled::Followed { .. } => "feed row confirmed",
                Settled::Observed(_) => "feed row settled by reading",
                Settled::Refused => "feed row not taken",
                Settled::Failed(_) => "feed row failed",
                Settled::Unshipped(_) | Settled::DeductsShipped(_) => "unshipped units",
                Settled::SetAside(_) | Settled::Committed(_) => "units set aside",
                Settled::Lagged => "lagging reading",
                Settled::Adapted { .. } => "adapted push without a confirmation",
                Settled::Sold(_) => "count of sales",
            });
            names.collect()
        }
        (Command::Settle { outcomes, .. }, Reply::Done) => {
            let names = outcomes.iter().map(|outcome| match outcome.result {
                Settled::Confirmed => "settled confirmed",
                Settled::Followed { .. } => "settled by following a sale",
                Settled::Observed(_) if outcome.revision > 0 => "settled by reading",
                Settled::Observed(_) => "settled observed",
                Settled::Refused => "settled refused",
                Settled::Failed(_) => "settled failed",
                Settled::Unshipped(_) | Settled::DeductsShipped(_) => "unshipped units",
                Settled::SetAside(_) | Settled::Committed(_) => "units set aside",
                Settled::Lagged => "lagging reading",
                Settled::Adapted { .. } => "adapted push without a confirmation",
                Settled::Sold(_) => "count of sales",
            });
            names.collect()
        }
        (Command::Intend { lane, .. }, Reply::Intended(intended)) => {
            let names = intended.iter().map(|next| match next.step {
                PushStep::Push { quantity, from, .. } if *lane == Lane::Normal => {
                    if quantity > from {
                        "raise intended by feed"
                    } else {
                        "lowering intended by feed"
                    }
                }
                PushStep::Push { quantity, from, .. } if quantity > from => "raise intended",
                PushStep::Push { .. } => "lowering intended",
                PushStep::Observe => "reading intended",
            });
            if intended.is_empty() { vec!["nothing intended"] } else { names.collect() }
        }
        (
            Command::Request { .. },
            Reply::Answered { answer: RequestOutcome::Reservation(_, reservation), .. },
        ) => match reservation.status {
            ReservationStatus::Held => vec!["reservation held"],
            ReservationStatus::Confirmed => vec!["reservation confirmed"],
            ReservationStatus::Released => vec!["reservation released"],
            ReservationStatus::Expired => vec!["reservation expired"],
        },
        _ => Vec::new(),
    }
}

/// A command and its reply in words, by SKU if there are several.
pub(super) fn in_words(command: &Command, reply: &Reply) -> Vec<String> {
    match command {
        Command::Segment(segment) => {
            let (node, sequence) = (segment.origin.node, segment.sequence);
            let facts = segment.deliveries.iter().flat_map(|delivery| {
                delivery.facts.iter().map(move |fact| format!("{} {fact:?}", delivery.id))
            });
            facts
                .map(|fact| {
                    format!("segment {node}/{:?}/{sequence} {reply:?}: {fact}", segment.lane)
                })
                .collect()
        }
        Command::Intend { channel, .. } => match reply {
            Reply::Intended(intended) => {
                let next = intended.iter();
                next.map(|next| format!("intend {channel} {} {:?}", next.sku, next.step)).collect()
            }
            reply => vec![format!("intend {channel}: {reply:?}")],
        },
        Command::Settle { channel, outcomes, .. } => outcomes
            .iter()
            .map(|outcome| {
                format!(
                    "settle {channel} {} {} {:?}: {reply:?}",
                    outcome.sku, outcome.revision, outcome.result
                )
            })
            .collect(),
        Command::Request { request: ApiRequest::Movements(asked), .. } => {
            let movements = asked.movements.iter();
            movements.map(|one| format!("{:?} {} {}", one.kind, one.quantity, one.sku)).collect()
        }
        Command::Request { request, .. } => vec![format!("{request:?}: {reply:?}")],
        other => vec![format!("{}: {reply:?}", of_command(other))],
    }
}

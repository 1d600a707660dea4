//! Faults of the cluster, and of mail and chat.

use cluster::{Member, NodeStatus, Role};
use state::Data;
use state::machine::tables::{TableUse, WhenFull};

use super::findings::{Findings, item, named};
use model::attention::{AttentionItem, AttentionKind, RecipientDetails};

/// Log entries that a member may lack.
pub(super) const LAG_MAX: u64 = 1_000;

/// A member for a sentence.
pub(super) fn server(member: &Member) -> String {
    format!("The server {} (node {})", named(&member.region), member.id)
}

/// Lists the reason why this node can book nothing, and returns it.
pub(super) fn alarm(found: &mut Findings, status: &NodeStatus, data: &Data) -> Option<String> {
    let (reached, voters) = status.voters_reached();
    let (cause, cure) = if status.removed {
        ("was removed from its cluster".into(), "Use another server.")
    } else if status.role == Role::Uninitialised || !data.seeded {
        let cure = "Run `stockraft cluster init`, or add it to a cluster.";
        ("is in no cluster yet".into(), cure)
    } else if !status.has_majority() {
        let cause = format!("reaches only {reached} of {voters} servers, counting itself");
        (cause, "Start the other servers, or mend the network between them.")
    } else if !status.reaches_leader() {
        let cure = "The servers choose a new one within seconds. If this lasts, check the network between them.";
        ("does not reach the server that leads".into(), cure)
    } else {
        return None;
    };
    let text = format!("This server {cause}. Its numbers may be old, and it can book nothing.");
    found.add(AttentionKind::NoMajority, item(&status.id.to_string(), None, text.clone(), cure));
    Some(text)
}

/// Lists the members that are gone or far behind.
pub(super) fn members(found: &mut Findings, status: &NodeStatus) {
    let (reached, voters) = status.voters_reached();
    for known in &status.members {
        let (id, server) = (known.member.id, server(&known.member));
        if !known.reachable {
            let rest = match reached.checked_sub(voters / 2 + 1) {
                Some(0) if known.voter => " If one more fails, nothing can be booked.",
                _ => "",
            };
            let text = format!("{server} does not answer.{rest}");
            let cure = match &known.failure {
                Some(failure) if failure.is_certificate => {
                    "Run `stockraft check` on both servers, and replace the certificate that it names."
                }
                _ => "Start it again, or remove it from the cluster.",
            };
            let reason = known.failure.as_ref().map(|failure| failure.why.clone());
            found.add(
                AttentionKind::Server,
                AttentionItem { reason, ..item(&id.to_string(), None, text, cure) },
            );
        } else if known.lag.is_some_and(|lag| lag > LAG_MAX) {
            let text = format!("{server} is far behind the others.");
            let cure = "If this lasts, check its disk and its network.";
            found.add(AttentionKind::Server, item(&format!("{id}/behind"), None, text, cure));
        }
    }
}

/// Lists the tables that are full, or soon will be.
pub(super) fn tables(found: &mut Findings, tables: &[TableUse]) {
    for table in tables.iter().filter(|table| table.is_nearly_full()) {
        let (name, most) = (table.name, table.entries_max);
        let state = match table.when_full {
            WhenFull::Forgets => format!("is nearly full. At {most} entries it forgets the oldest"),
            WhenFull::Refuses => format!("is nearly full. At {most} entries it refuses new ones"),
            WhenFull::Summarises => format!("has more than {most} entries that are still needed"),
        };
        let text = format!("The table {name} {state}. {}", table.effect);
        found.add(
            AttentionKind::Table,
            item(name, None, text, "The runbook \"A table is full\" says what fills it."),
        );
    }
}

/// Lists the recipients that did not take their last message.
pub(super) fn recipients(found: &mut Findings, recipients: &[RecipientDetails], data: &Data) {
    for RecipientDetails { name, description, .. } in recipients {
        if let Some(failure) =
            data.attention.recipients.get(name).and_then(|of| of.failure.as_ref())
        {
            let text = format!("A message to {description} could not be sent.");
            let cure = "Check the section [notify] of the config file. Then send a test message.";
            let item = item(name, Some(failure.since), text, cure);
            found.add(
                AttentionKind::Notification,
                AttentionItem { reason: Some(failure.why.clone()), ..item },
            );
        }
    }
}

//! Conditions of the cluster, of its topics, and of mail and chat.

use cluster::{NodeStatus, Role};
use state::limits::MINUTE_MS;
use state::machine::tables::{TableUse, WhenFull};
use state::queue::backlog::GroupBacklog;
use state::{Data, State};

use super::findings::Findings;
use super::items::named;
use context::AdminApi;
use context::keys::{has_unsaved_key, rotation_status};
use context::readiness::of_other_release;
use schema::attention::RecipientDetails;
use schema::conditions::Condition;

/// Log entries that a member may lack.
pub(super) const LAG_MAX: u64 = 1_000;
/// The age of an unfinished message that gives a warning. `deploy/monitoring/alerts.yml` has the same.
const STUCK_MS: u64 = 15 * MINUTE_MS;

/// A member for a sentence.
pub(super) fn server(id: u64, region: &str) -> String {
    format!("The server {} (node {id})", named(region))
}

/// Lists the reason why this node can record nothing.
pub(super) fn alarm(found: &mut Findings, status: &NodeStatus, data: &Data) {
    let (reached, voters) = status.voters_reached();
    let others = of_other_release(status).unwrap_or_default();
    let condition = if status.removed {
        Condition::node_removed()
    } else if status.role == Role::Uninitialised || !data.seeded {
        Condition::no_cluster()
    } else if !status.has_majority() {
        Condition::no_majority(reached, voters, others)
    } else if !status.reaches_leader() {
        Condition::no_leader(others)
    } else {
        return;
    };
    found.add(condition.keyed(status.id));
}

/// Lists the members that are gone, far behind, or of another release, and says if they form a copy.
pub(super) fn members(found: &mut Findings, status: &NodeStatus, data: &Data) {
    if data.identity.copy_of.is_some() {
        found.add(Condition::restored_copy());
    }
    let (reached, voters) = status.voters_reached();
    if voters == 2 && !status.removed {
        found.add(Condition::two_voters());
    }
    for member_status in &status.members {
        let (id, server) = (
            member_status.member.id,
            server(member_status.member.id, &member_status.member.region),
        );
        if !member_status.reachable {
            let is_last = member_status.voter && reached == voters / 2 + 1;
            let needed = if is_last { reached.to_string() } else { String::new() };
            let condition = match &member_status.failure {
                Some(failure) if failure.is_other_release => {
                    Condition::upgrade_pending(server, needed)
                }
                Some(failure) if failure.is_certificate => {
                    Condition::member_certificate(server, needed)
                }
                _ => Condition::member_down(server, needed),
            };
            found.add(
                condition
                    .keyed(id)
                    .reason(member_status.failure.as_ref().map(|failure| failure.reason.clone())),
            );
        } else if member_status.lag.is_some_and(|lag| lag > LAG_MAX) {
            found.add(Condition::member_behind(server).keyed(format!("{id}/behind")));
        }
    }
}

/// Lists the next step from a removal to new keys, and to a saved copy of them.
pub(super) fn keys(found: &mut Findings, admin: &AdminApi, status: &NodeStatus, state: &State) {
    if status.removed {
        return;
    }
    let data = state.data();
    let keys = rotation_status(&admin.config, status, data);
    if let Some((progress, rotation)) = keys.running.zip(data.trust.rotation.as_ref()) {
        found
            .add(Condition::rotation_unfinished().since(rotation.began).reason(progress.summary()));
    } else if !keys.exposed_to.is_empty() {
        let nodes: Vec<_> = keys.exposed_to.iter().map(|id| format!("node {id}")).collect();
        found.add(Condition::keys_exposed(nodes.join(", ")));
    }
    if keys.needs_export {
        found.add(Condition::key_not_exported());
    } else if admin.config.backup.is_some() && has_unsaved_key(admin, state) {
        found.add(Condition::recovery_key_unsaved());
    }
}

/// Lists the tables that are full, or soon will be.
pub(super) fn tables(found: &mut Findings, tables: &[TableUse]) {
    for table in tables.iter().filter(|table| table.is_nearly_full()) {
        let make = match table.when_full {
            WhenFull::Forgets => Condition::table_forgets,
            WhenFull::Refuses => Condition::table_refuses,
            WhenFull::Summarises => Condition::table_grows,
        };
        found.add(make(table.name, table.entries_max, table.effect).keyed(table.name));
    }
}

/// Lists the groups of workers that stand still, or have given messages up.
pub(super) fn topics(found: &mut Findings, state: &State) {
    for (name, topic) in &state.data().queue.topics {
        for (group, group_state) in &topic.groups {
            let GroupBacklog { dead, since, .. } =
                GroupBacklog::of(state.queue(), topic, group_state);
            let key = format!("{name}/{group}");
            if since.is_some_and(|since| since + STUCK_MS < found.now) {
                found.add(Condition::workers_stuck(name, group).keyed(&key).since(since));
            }
            if dead > 0 {
                found.add(Condition::dead_messages(name, group, dead).keyed(&key));
            }
        }
    }
}

/// Lists the recipients that did not take their last message.
pub(super) fn recipients(found: &mut Findings, recipients: &[RecipientDetails], data: &Data) {
    for RecipientDetails { name, description, .. } in recipients {
        if let Some(failure) =
            data.attention.recipients.get(name).and_then(|recipient| recipient.failure.as_ref())
        {
            let condition = Condition::message_not_sent(description).keyed(name);
            found.add(condition.since(failure.since).reason(failure.reason.clone()));
        }
    }
}

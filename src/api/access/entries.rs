//! Collects the credentials of all areas into one list.

use std::collections::BTreeSet;

use state::limits::{PERSON_INVITATION_MS, PERSON_SESSION_MS};
use state::people::{CredentialId, People, Ticket};
use state::{Data, Millis};

use super::invitations;
use crate::cluster::joining::{id_of, usable_invitations};
use context::AdminApi;
use runtime::clock::{now_ms, rfc3339};
use schema::Named as _;
use schema::credentials::{AccessEntry, AccessKind};

/// A credential, with the facts that its own area has.
struct Credential {
    id: CredentialId,
    name: Option<String>,
    created_by: Option<String>,
    created_at: Option<Millis>,
    used_at: Option<Millis>,
    expires_at: Option<Millis>,
}

impl Credential {
    fn new(id: CredentialId, name: Option<&str>) -> Self {
        let name = name.map(Into::into);
        Self { id, name, created_by: None, created_at: None, used_at: None, expires_at: None }
    }

    fn of_invitation(ticket: &Ticket, name: Option<&str>, created_by: Option<String>) -> Self {
        Self {
            created_by,
            created_at: Some(ticket.ends.saturating_sub(PERSON_INVITATION_MS)),
            expires_at: Some(ticket.ends),
            ..Self::new(CredentialId::Invitation(ticket.key()), name)
        }
    }
}

fn of_people(people: &People) -> Vec<Credential> {
    let mut all = Vec::new();
    all.extend(people.first_owner().map(|ticket| Credential::of_invitation(ticket, None, None)));
    for person in people.all() {
        let name = Some(person.name.as_str());
        for ticket in person.sessions() {
            let began = Some(ticket.ends.saturating_sub(PERSON_SESSION_MS));
            all.push(Credential {
                created_by: Some(person.name.clone()),
                created_at: began,
                used_at: began,
                expires_at: Some(ticket.ends),
                ..Credential::new(CredentialId::Session(ticket.key()), name)
            });
        }
        if let Some(ticket) = &person.invitation {
            all.push(Credential::of_invitation(ticket, name, person.invited_by.clone()));
        }
    }
    all
}

/// The pairing code of a channel, if it was shown or used since its last revocation.
fn pairing(data: &Data, channel: &str) -> Option<Credential> {
    let id = CredentialId::Pairing(channel.into());
    let revoked_at = data.pairing_revoked_at(channel);
    let used_at = data.protection(channel).last_seen_at.filter(|at| Some(*at) > revoked_at);
    let was_shown = data.credentials.get(&id).is_some_and(|record| record.created_at.is_some());
    (was_shown || used_at.is_some())
        .then(|| Credential { used_at, ..Credential::new(id, Some(channel)) })
}

fn credentials(admin: &AdminApi) -> Vec<Credential> {
    let of_nodes = usable_invitations(admin).into_iter().map(|(key, open)| Credential {
        created_by: Some(open.made_by),
        expires_at: Some(open.ends),
        ..Credential::new(CredentialId::NodeInvitation(key), None)
    });
    let replica = admin.read();
    let data = replica.state().data();
    let mut all = of_people(&data.people);
    all.extend(of_nodes);
    all.extend(data.channels.keys().filter_map(|channel| pairing(data, channel)));
    for (name, feed) in data.changes.feeds() {
        if feed.settings.source.accepts_uploads() {
            all.push(Credential::new(CredentialId::Feed(name.clone()), Some(name.as_str())));
        }
    }
    let stored = data.settings.keys().filter_map(|name| name.strip_prefix("token."));
    let of_file = admin.config.file_tokens().map(|token| token.name.as_str());
    for name in stored.chain(of_file).collect::<BTreeSet<_>>() {
        all.push(Credential::new(CredentialId::Token(name.into()), Some(name)));
    }
    all
}

/// All credentials that work now, by kind.
pub(super) fn all(admin: &AdminApi) -> Vec<(CredentialId, AccessEntry)> {
    let (recent, orphans, now) = (admin.access.uses.all(), invitations::orphans(admin), now_ms());
    let records = admin.read().state().data().credentials.clone();
    let mut all = Vec::new();
    for Credential { id, name, created_by, created_at, used_at, expires_at } in credentials(admin) {
        if orphans.contains(&id) || expires_at.is_some_and(|at| at <= now) {
            continue;
        }
        let (kind, suffix) = match &id {
            CredentialId::Session(key) => (AccessKind::Session, id_of(key)),
            CredentialId::Token(token) => (AccessKind::Token, token.clone()),
            CredentialId::Invitation(key) => (AccessKind::Invitation, id_of(key)),
            CredentialId::NodeInvitation(key) => (AccessKind::NodeInvitation, id_of(key)),
            CredentialId::Pairing(channel) => (AccessKind::Pairing, channel.clone()),
            CredentialId::Feed(feed) => (AccessKind::Feed, feed.clone()),
        };
        let record = records.get(&id).cloned().unwrap_or_default();
        // An earlier use is that of a former token with the same name.
        let reported = record.used_at.max(recent.get(&id).copied());
        let reported = reported.filter(|at| Some(*at) >= record.created_at);
        let entry = AccessEntry {
            id: format!("{}.{suffix}", kind.name()),
            kind: kind.into(),
            name,
            created_by: created_by.or(record.created_by),
            created_at: created_at.or(record.created_at).map(rfc3339),
            last_used_at: used_at.max(reported).map(rfc3339),
            expires_at: expires_at.map(rfc3339),
            in_file: kind == AccessKind::Token && admin.config.file_token(&suffix).is_some(),
        };
        all.push((id, entry));
    }
    all.sort_by_key(|(_, entry)| entry.kind.known());
    all
}

//! Records and revokes credentials: sessions, tokens, invitations, pairing codes and upload addresses.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use records::access::{AccessRequest, CredentialId, CredentialRecord};

use super::{PeopleRequest, Person, Ticket};
use crate::command::reply::RequestOutcome;
use crate::engine::{Engine, Work};
use crate::limits::DAY_MS;
use crate::machine::trust::TrustEvent;
use crate::{Data, Millis};

/// The state cannot see config files, so it keeps the last use of their tokens for this long.
const FILE_TOKEN_KEEP_MS: Millis = 400 * DAY_MS;

impl Data {
    /// The last revocation of a channel's pairing code.
    #[must_use]
    pub fn pairing_revoked_at(&self, channel: &str) -> Option<Millis> {
        self.credentials.get(&CredentialId::Pairing(channel.into()))?.revoked_at
    }

    /// The credentials that have a record, but no longer exist.
    fn ended_credentials(&self, now: Millis) -> Vec<CredentialId> {
        let sessions = self.people.all().flat_map(Person::sessions);
        let invitations = self.people.all().filter_map(|person| person.invitation.as_ref());
        let tickets: BTreeSet<_> = sessions.chain(invitations).map(Ticket::key).collect();
        let exists = |id: &CredentialId, record: &CredentialRecord| match id {
            CredentialId::Session(key) | CredentialId::Invitation(key) => tickets.contains(key),
            CredentialId::NodeInvitation(key) => self.trust.invitations.contains_key(key),
            CredentialId::Token(name) => {
                self.settings.contains_key(&format!("token.{name}"))
                    || record.used_at.is_some_and(|at| now < at + FILE_TOKEN_KEEP_MS)
            }
            CredentialId::Feed(name) => self
                .changes
                .feeds()
                .get(name.as_str())
                .is_some_and(|feed| feed.settings.source.accepts_uploads()),
            // A revoked code must not work again if its channel is removed and added.
            CredentialId::Pairing(channel) => {
                self.channels.contains_key(channel) || record.revoked_at.is_some()
            }
        };
        let ended = self.credentials.iter().filter(|(id, record)| !exists(id, record));
        ended.map(|(id, _)| id.clone()).collect()
    }
}

impl Engine {
    /// Applies a request about credentials, on behalf of the command's token.
    pub fn change_access(&mut self, work: &Work, request: AccessRequest) -> RequestOutcome {
        let now = work.stamp.now;
        match request {
            AccessRequest::Created(id, file_token) => {
                // A new upload address has the id of the one that it replaces.
                if matches!(id, CredentialId::Feed(_)) {
                    self.forget_credential(&id);
                }
                self.record_creator(work, id).file_token = file_token;
            }
            AccessRequest::Used(uses) => {
                for (id, at) in uses {
                    let record = self.credential_mut(id);
                    record.used_at = record.used_at.max(Some(at.min(now)));
                }
            }
            AccessRequest::Revoke(id) => self.revoke_credential(work, id),
        }
        for id in self.data.ended_credentials(now) {
            self.forget_credential(&id);
        }
        RequestOutcome::Changed(Ok(()))
    }

    fn revoke_credential(&mut self, work: &Work, id: CredentialId) {
        let now = work.stamp.now;
        match id {
            CredentialId::Session(key) => {
                let holder = self.data.people.of_session(&key, now);
                if let Some(name) = holder.map(|person| person.name.clone()) {
                    self.data.end_invitations_by(&name);
                }
                self.change_people(work, PeopleRequest::SignOut(key));
            }
            CredentialId::Token(name) => {
                self.put_setting(work, format!("token.{name}"), None);
            }
            CredentialId::Invitation(key) => self.data.people_mut().end_invitation(&key),
            CredentialId::NodeInvitation(key) => {
                self.trust_event(now, TrustEvent::Withdraw(key));
            }
            CredentialId::Feed(name) => self.revoke_upload_address(&name),
            CredentialId::Pairing(_) => {
                let record = self.credential_mut(id);
                let revoked_at = Some(record.revoked_at.map_or(now, |at| now.max(at + 1)));
                *record = CredentialRecord { revoked_at, ..CredentialRecord::default() };
            }
        }
    }

    /// Ends the password, the sessions and the invitations of a person who is reset.
    pub(super) fn end_login(&mut self, name: &str) {
        if let Some(name) = self.data.people_mut().end_login(name) {
            self.data.end_invitations_by(&name);
        }
    }

    /// The stored name of the person whose password a request replaces, or whose second factor it resets.
    pub(super) fn replaced_login(&self, request: &PeopleRequest) -> Option<String> {
        match request {
            PeopleRequest::SignIn(sign_in) if sign_in.new_password.is_some() => {
                self.data.people.named(&sign_in.name).map(|person| person.name.clone())
            }
            PeopleRequest::SetSecondFactor { name, session: None, .. } => {
                self.data.people.named(name).map(|person| person.name.clone())
            }
            _ => None,
        }
    }

    /// Updates the record of a stored token. Its command names a creator only if the secret is new.
    pub(super) fn record_stored_token(&mut self, work: &Work, name: &str, is_removed: bool) {
        let id = CredentialId::Token(name.into());
        if is_removed {
            self.forget_credential(&id);
        } else if work.token.is_some() {
            self.forget_credential(&id);
            self.record_creator(work, id);
        }
    }

    fn record_creator(&mut self, work: &Work, id: CredentialId) -> &mut CredentialRecord {
        let record = self.credential_mut(id);
        if record.created_at.is_none() {
            record.created_at = Some(work.stamp.now);
            record.created_by.clone_from(&work.token);
        }
        record
    }

    fn credential_mut(&mut self, id: CredentialId) -> &mut CredentialRecord {
        Arc::make_mut(self.data.credentials_mut()).entry(id).or_default()
    }

    fn forget_credential(&mut self, id: &CredentialId) {
        Arc::make_mut(self.data.credentials_mut()).remove(id);
    }
}

//! Applies requests about *people* (user accounts, with their roles, invitations and sessions), and
//! stores the settings that are made through the API.
//!
//! A setting is `Sealed`: encrypted, so that only nodes can read it. API tokens are the settings
//! whose names begin with `token.`.

mod access;
mod owned;

use alloc::string::String;

use crate::channel::connections::Sealed;
use crate::command::reply::{RequestOutcome, RequestRejection};
use crate::engine::{Engine, Work};
use crate::limits::STORED_SETTINGS_MAX;

pub use records::access::{
    AccessRequest, CredentialId, CredentialRecord, CredentialRecords, FileToken,
};
pub use records::people::{
    OneTimeCode, People, PeopleRejection, PeopleRequest, Person, PersonRole, Proof, SecondFactor,
    SignIn, Ticket, login,
};

impl Engine {
    /// Applies a request about people, on behalf of the command's token.
    pub fn change_people(&mut self, work: &Work, request: PeopleRequest) -> RequestOutcome {
        if let PeopleRequest::InviteAgain(name, _) = &request {
            self.end_login(name);
        }
        let replaced = self.replaced_login(&request);
        match self.data.change_people(work.stamp.now, work.token.clone(), request) {
            Ok(()) => {
                if let Some(name) = replaced {
                    self.data.end_invitations_by(&name);
                }
                RequestOutcome::Changed(Ok(()))
            }
            Err(reason) => RequestOutcome::Refused(RequestRejection::People(reason)),
        }
    }

    /// Stores or removes a setting. A token that is replaced or removed loses its invitations.
    pub fn put_setting(
        &mut self,
        work: &Work,
        name: String,
        value: Option<Sealed>,
    ) -> RequestOutcome {
        if self.data.settings_mut().remove(&name).is_some()
            && let Some(token) = name.strip_prefix("token.")
        {
            self.data.end_invitations_by(token);
        }
        if value.is_some() && self.data.settings.len() >= STORED_SETTINGS_MAX {
            return RequestOutcome::Refused(RequestRejection::Invalid(
                "there are too many settings".into(),
            ));
        }
        if let Some(token) = name.strip_prefix("token.") {
            self.record_stored_token(work, token, value.is_none());
        }
        self.data.settings_mut().extend(value.map(|value| (name, value)));
        RequestOutcome::Changed(Ok(()))
    }
}

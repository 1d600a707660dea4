//! The tables that `people` owns, and the changes that other areas may make to them.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Millis;
use crate::channel::connections::Sealed;
use crate::engine::ownership::{GuardedData, owns};
use crate::people::{CredentialRecords, People, PeopleRejection, PeopleRequest};

owns! {
    credentials_mut => credentials: CredentialRecords,
    people_mut => people: People,
    settings_mut => settings: BTreeMap<String, Sealed>,
}

impl GuardedData {
    /// Carries out the request of the person or token `by`.
    pub(crate) fn change_people(
        &mut self,
        now: Millis,
        by: Option<String>,
        request: PeopleRequest,
    ) -> Result<(), PeopleRejection> {
        let mut previous: Vec<String> = self.people.owners().cloned().collect();
        self.people_mut().apply(now, by, request)?;
        previous.retain(|name| self.people.owners().all(|owner| owner != name));
        for name in previous {
            self.end_invitations_by(&name);
        }
        Ok(())
    }

    /// Ends the invitations of people and nodes that a person or a token has made. With these, they could come back.
    pub(crate) fn end_invitations_by(&mut self, name: &str) {
        for invited in
            self.people_mut().all_mut().filter(|person| person.invited_by.as_deref() == Some(name))
        {
            invited.invitation = None;
        }
        self.end_node_invitations_by(name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::trust::OpenInvitation;
    use crate::people::PersonRole;
    use crate::{Data, Engine};

    // A node's invitation yields the keys of the cluster.
    #[test]
    fn a_removed_owner_keeps_no_invitation_of_a_node() {
        let mut data = Data::default();
        for (key, name) in [([1; 16], "Ann"), ([2; 16], "Bob")] {
            data.people
                .apply(0, None, PeopleRequest::Invite(name.into(), PersonRole::Owner, key))
                .unwrap();
            data.people.all_mut().for_each(|person| person.password = Some("hash".into()));
            data.trust.invitations.insert(key, OpenInvitation { ends: 9, made_by: name.into() });
        }
        let mut data = Engine::new(data, crate::order::OrderIndex::default).data;
        data.change_people(0, None, PeopleRequest::Remove("bob".into())).unwrap();
        assert!(data.trust.invitations.values().map(|open| &open.made_by).eq(["Ann"]));
    }
}

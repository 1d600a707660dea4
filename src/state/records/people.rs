//! The people who sign in, their roles, invitations and sessions. Each secret is hashed or encrypted.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::text::composed;

use crate::channel::connections::Sealed;
use crate::limits::{PEOPLE_MAX, PERSON_INVITATION_MS, PERSON_SESSION_MS, PERSON_SESSIONS_MAX};
use crate::{Key, Millis};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct People {
    /// By [`login`].
    by_login: Arc<BTreeMap<String, Person>>,
    /// The invitation that the first start has printed. It ends when an owner joins.
    first_owner: Option<Ticket>,
}

/// The permissions of a person.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PersonRole {
    /// Everything.
    Owner,
    /// Stock, products, rules and connected shops.
    Manager,
    /// Counts, receipts, transfers and returns.
    Warehouse,
    /// Only reading.
    Viewer,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Person {
    /// The name with which they sign in, and which the history shows.
    pub name: String,
    pub role: PersonRole,
    /// The hash of their password as a PHC string; `None` until they have joined.
    pub password: Option<String>,
    /// The link that sets their password.
    pub invitation: Option<Ticket>,
    /// The person or token that made that link, and so knows it.
    pub invited_by: Option<String>,
    /// Oldest first.
    sessions: Vec<Ticket>,
    /// When they last signed in.
    pub signed_in: Option<Millis>,
    #[serde(with = "formats::since_5")]
    pub second_factor: Option<SecondFactor>,
}

/// A person's authenticator app (TOTP) and recovery codes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecondFactor {
    /// The secret that the app shares.
    pub secret: Sealed,
    /// The time step of the last accepted code. Only later codes are accepted.
    pub used_step: u64,
    /// The hashes of the unused recovery codes.
    pub recovery_codes: Vec<Key>,
}

/// A code that proves a [`SecondFactor`] once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OneTimeCode {
    /// The time step of an app's code, which the node has verified.
    App(u64),
    /// The hash of a recovery code.
    Recovery(Key),
}

/// A random secret that expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ticket {
    hash: Key,
    /// When it expires.
    pub ends: Millis,
}

/// A change of [`People`]. Each [`Key`] is the hash of a secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeopleRequest {
    /// Opens an invitation for an owner who chooses their own name.
    InviteFirstOwner(Key),
    /// Adds a person with an invitation.
    Invite(String, PersonRole, Key),
    /// Replaces the invitation of a person.
    InviteAgain(String, Key),
    /// Changes the role of a person.
    SetRole(String, PersonRole),
    /// Removes a person.
    Remove(String),
    /// Begins a session.
    SignIn(SignIn),
    /// Ends a session.
    SignOut(Key),
    /// Sets or removes a person's second factor, and ends their other sessions.
    SetSecondFactor {
        /// The person.
        name: String,
        factor: Option<SecondFactor>,
        /// The person's session, if the request is their own. It must still be open.
        session: Option<Key>,
    },
}

/// The beginning of a session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignIn {
    /// The person.
    pub name: String,
    /// Their proof. It may have been replaced since the node checked it.
    pub proof: Proof,
    /// The hash of a new password, which ends their other sessions.
    pub new_password: Option<String>,
    /// The new session.
    pub session: Key,
    /// The code of a person who has a second factor.
    #[serde(with = "formats::since_5")]
    pub code: Option<OneTimeCode>,
}

/// What a person has shown to sign in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Proof {
    /// The password with this hash.
    Password(String),
    Invitation(Key),
}

/// Why a [`PeopleRequest`] is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeopleRejection {
    /// Nobody has the name.
    Unknown,
    /// Somebody has the name.
    NameTaken,
    /// There are [`PEOPLE_MAX`] people.
    TooMany,
    /// No owner would be left who can sign in.
    LastOwner,
    /// The invitation is used, expired or replaced.
    InvitationEnded,
    /// The name or the password is wrong.
    WrongLogin,
    /// The one-time code is missing, wrong or used.
    WrongCode,
}

/// A name without the differences that do not count at a sign-in.
#[must_use]
pub fn login(name: &str) -> String {
    composed(name.trim()).to_lowercase()
}

impl Person {
    /// Their sessions, including expired ones.
    #[must_use]
    pub fn sessions(&self) -> &[Ticket] {
        &self.sessions
    }
}

impl Ticket {
    /// The hash of its secret.
    #[must_use]
    pub const fn key(&self) -> Key {
        self.hash
    }

    fn admits(&self, hash: &Key, now: Millis) -> bool {
        self.hash == *hash && now < self.ends
    }
}

impl SecondFactor {
    /// Uses up a code. A refusal changes nothing.
    pub fn spend(&mut self, code: OneTimeCode) -> Result<(), PeopleRejection> {
        match code {
            OneTimeCode::App(step) if step > self.used_step => self.used_step = step,
            OneTimeCode::Recovery(hash) if self.recovery_codes.contains(&hash) => {
                self.recovery_codes.retain(|unused| *unused != hash);
            }
            _ => return Err(PeopleRejection::WrongCode),
        }
        Ok(())
    }
}

impl People {
    /// All people, by name.
    pub fn all(&self) -> impl Iterator<Item = &Person> {
        self.by_login.values()
    }

    #[must_use]
    pub fn named(&self, name: &str) -> Option<&Person> {
        self.by_login.get(&login(name))
    }

    /// The person of a session.
    #[must_use]
    pub fn of_session(&self, session: &Key, now: Millis) -> Option<&Person> {
        self.all().find(|person| person.sessions.iter().any(|ticket| ticket.admits(session, now)))
    }

    /// Checks that a proof holds for a name.
    pub fn check(&self, name: &str, proof: &Proof, now: Millis) -> Result<(), PeopleRejection> {
        let person = self.named(name);
        match proof {
            Proof::Password(hash)
                if person.and_then(|person| person.password.as_ref()) == Some(hash) =>
            {
                Ok(())
            }
            Proof::Password(_) => Err(PeopleRejection::WrongLogin),
            Proof::Invitation(hash) => {
                let open = person.map_or(self.first_owner, |person| person.invitation);
                open.filter(|ticket| ticket.admits(hash, now))
                    .map(drop)
                    .ok_or(PeopleRejection::InvitationEnded)
            }
        }
    }

    /// The invitation that the first start has printed.
    #[must_use]
    pub const fn first_owner(&self) -> Option<&Ticket> {
        self.first_owner.as_ref()
    }

    /// Ends the invitation with this hash.
    pub fn end_invitation(&mut self, hash: &Key) {
        self.first_owner.take_if(|ticket| ticket.hash == *hash);
        for person in self.all_mut() {
            person.invitation.take_if(|ticket| ticket.hash == *hash);
        }
    }

    /// Ends the password and the sessions of a person, and returns their stored name.
    pub fn end_login(&mut self, name: &str) -> Option<String> {
        let person = self.named_mut(name).ok()?;
        (person.password, person.sessions) = (None, Vec::new());
        Some(person.name.clone())
    }

    /// Ends all sessions and invitations. A backup may hold some that were revoked since.
    pub fn end_tickets(&mut self) {
        self.first_owner = None;
        for person in self.all_mut() {
            (person.invitation, person.sessions) = (None, Vec::new());
        }
    }

    /// Carries out the request of the person or token `by`.
    pub fn apply(
        &mut self,
        now: Millis,
        by: Option<String>,
        request: PeopleRequest,
    ) -> Result<(), PeopleRejection> {
        let invitation = |hash| Some(Ticket { hash, ends: now + PERSON_INVITATION_MS });
        match request {
            PeopleRequest::InviteFirstOwner(_) if self.owners().next().is_some() => {
                return Err(PeopleRejection::InvitationEnded);
            }
            PeopleRequest::InviteFirstOwner(hash) => self.first_owner = invitation(hash),
            PeopleRequest::Invite(name, role, hash) => {
                self.add(&name, role)?;
                return self.apply(now, by, PeopleRequest::InviteAgain(name, hash));
            }
            PeopleRequest::InviteAgain(name, hash) => {
                let person = self.named_mut(&name)?;
                (person.invitation, person.invited_by) = (invitation(hash), by);
            }
            PeopleRequest::SetRole(name, role) => {
                if role != PersonRole::Owner {
                    self.check_other_owner(&name)?;
                }
                self.named_mut(&name)?.role = role;
            }
            PeopleRequest::Remove(name) => {
                self.check_other_owner(&name)?;
                Arc::make_mut(&mut self.by_login).remove(&login(&name));
            }
            PeopleRequest::SetSecondFactor { name, factor, session } => {
                let person = self.named_mut(&name)?;
                let is_own = |ticket: &Ticket| Some(ticket.hash) == session;
                if session.is_some() && !person.sessions.iter().any(is_own) {
                    return Err(PeopleRejection::WrongLogin);
                }
                person.sessions.retain(is_own);
                person.second_factor = factor;
            }
            PeopleRequest::SignIn(sign_in) => self.sign_in(now, sign_in)?,
            PeopleRequest::SignOut(hash) => {
                self.all_mut()
                    .for_each(|person| person.sessions.retain(|ticket| ticket.hash != hash));
            }
        }
        if self.owners().next().is_some() {
            self.first_owner = None;
        }
        Ok(())
    }

    /// All people. Copies the table if a snapshot shares it.
    pub fn all_mut(&mut self) -> impl Iterator<Item = &mut Person> {
        Arc::make_mut(&mut self.by_login).values_mut()
    }

    fn named_mut(&mut self, name: &str) -> Result<&mut Person, PeopleRejection> {
        Arc::make_mut(&mut self.by_login).get_mut(&login(name)).ok_or(PeopleRejection::Unknown)
    }

    /// The names of the owners who have a password.
    pub fn owners(&self) -> impl Iterator<Item = &String> {
        self.all()
            .filter(|person| person.role == PersonRole::Owner && person.password.is_some())
            .map(|person| &person.name)
    }

    fn add(&mut self, name: &str, role: PersonRole) -> Result<(), PeopleRejection> {
        if self.named(name).is_some() {
            return Err(PeopleRejection::NameTaken);
        } else if self.by_login.len() >= PEOPLE_MAX {
            return Err(PeopleRejection::TooMany);
        }
        let person = Person {
            name: name.trim().into(),
            role,
            password: None,
            invitation: None,
            invited_by: None,
            sessions: Vec::new(),
            signed_in: None,
            second_factor: None,
        };
        Arc::make_mut(&mut self.by_login).insert(login(name), person);
        Ok(())
    }

    /// Checks that a person is not the last owner.
    fn check_other_owner(&self, name: &str) -> Result<(), PeopleRejection> {
        let person = self.named(name).ok_or(PeopleRejection::Unknown)?;
        // An owner who was reset has no password.
        let has_joined = person.password.is_some() || person.signed_in.is_some();
        let is_last = person.role == PersonRole::Owner
            && has_joined
            && self.owners().all(|owner| *owner == person.name);
        if is_last { Err(PeopleRejection::LastOwner) } else { Ok(()) }
    }

    fn sign_in(&mut self, now: Millis, sign_in: SignIn) -> Result<(), PeopleRejection> {
        let SignIn { name, proof, new_password, session, code } = sign_in;
        self.check(&name, &proof, now)?;
        if self.named(&name).is_none() {
            self.add(&name, PersonRole::Owner)?;
        }
        let person = self.named_mut(&name)?;
        if let Some(factor) = &mut person.second_factor {
            factor.spend(code.ok_or(PeopleRejection::WrongCode)?)?;
        }
        if new_password.is_some() {
            (person.password, person.invitation, person.sessions) =
                (new_password, None, Vec::new());
        } else if person.sessions.len() >= PERSON_SESSIONS_MAX {
            person.sessions.remove(0);
        }
        person.sessions.push(Ticket { hash: session, ends: now + PERSON_SESSION_MS });
        person.signed_in = Some(now);
        Ok(())
    }
}

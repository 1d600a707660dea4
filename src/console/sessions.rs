//! The sessions that one node has in memory. A person's session is recreated from its cookie, and that of a token is not.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};

use crate::reply::Done;

pub(crate) const SESSION_MS: u64 = 12 * 3_600_000;
/// Most sessions of one token. One more ends the oldest.
const SESSIONS_MAX: usize = 200;
/// The actions of a session whose results are kept for a repetition.
const ACTIONS_MAX: usize = 32;

/// The result of an action, once it has succeeded. A repetition waits for the lock.
type ActionResult = Arc<tokio::sync::Mutex<Option<Done>>>;

/// The sessions of a node, by the hash of their cookie. They outlast a reload of the config.
#[derive(Clone, Default)]
pub struct Sessions(Arc<Mutex<HashMap<[u8; 32], Arc<Session>>>>);

/// One browser that has signed in.
pub(crate) struct Session {
    /// The secret with which it calls the API.
    pub(crate) token: String,
    /// The browser's time zone, such as `Europe/Berlin`.
    pub(crate) zone: String,
    ends_ms: u64,
    /// The result of the last action, until a page shows it.
    pub(crate) message: Mutex<Option<Done>>,
    actions: Mutex<VecDeque<(String, ActionResult)>>,
}

fn key(cookie: &str) -> [u8; 32] {
    Sha256::digest(cookie).into()
}

impl Sessions {
    /// Begins the session of a cookie, which must be random.
    pub(crate) fn begin(
        &self,
        cookie: &str,
        token: String,
        zone: String,
        now_ms: u64,
    ) -> Arc<Session> {
        let mut all = self.0.lock();
        all.retain(|_, session| session.ends_ms > now_ms);
        let own = || all.iter().filter(|(_, session)| session.token == token);
        let oldest = own().min_by_key(|(_, session)| session.ends_ms).map(|(key, _)| *key);
        if let Some(oldest) = oldest
            && own().count() >= SESSIONS_MAX
        {
            all.remove(&oldest);
        }
        let (ends_ms, message, actions) = (now_ms + SESSION_MS, Mutex::default(), Mutex::default());
        let session = Arc::new(Session { token, zone, ends_ms, message, actions });
        all.insert(key(cookie), Arc::clone(&session));
        session
    }

    pub(crate) fn find(&self, cookie: &str, now_ms: u64) -> Option<Arc<Session>> {
        self.0.lock().get(&key(cookie)).filter(|session| session.ends_ms > now_ms).cloned()
    }

    pub(crate) fn end(&self, cookie: &str) {
        self.0.lock().remove(&key(cookie));
    }
}

impl Session {
    /// The shared slot for the result of the action with this key.
    pub(crate) fn action(&self, key: &str) -> ActionResult {
        let mut actions = self.actions.lock();
        if let Some((_, result)) = actions.iter().find(|(candidate, _)| candidate == key) {
            return Arc::clone(result);
        }
        let result = ActionResult::default();
        actions.push_front((key.into(), Arc::clone(&result)));
        actions.truncate(ACTIONS_MAX);
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A cookie that was left in a warehouse's browser would work for good.
    #[test]
    fn a_session_ends_after_twelve_hours() {
        let sessions = Sessions::default();
        sessions.begin("cookie", "token".into(), "UTC".into(), 5);
        assert!(sessions.find("cookie", 12 * 3_600_000 + 4).is_some());
        assert!(sessions.find("cookie", 12 * 3_600_000 + 5).is_none());
        assert!(sessions.find("another", 5).is_none());
    }

    // A script that signs in again and again would fill the memory, or end the sessions of other people.
    #[test]
    fn a_token_ends_only_its_own_sessions() {
        let sessions = Sessions::default();
        sessions.begin("other", "theirs".into(), "UTC".into(), 0);
        for n in 1..=201 {
            sessions.begin(&n.to_string(), "mine".into(), "UTC".into(), n);
        }
        let found = ["other", "1", "2"].map(|cookie| sessions.find(cookie, 300).is_some());
        assert_eq!(found, [true, false, true]);
    }
}

//! Records the requests of channels to erase buyers' data.
//!
//! That data is in message bodies, which are stored outside the state, so each node erases its own.
//! The state keeps the requests, because a replay of the log stores the bodies again.

use alloc::vec::Vec;

use crate::limits::{ERASURE_KEEP_MS, ERASURE_SUBJECTS_MAX, ERASURES_MAX};
use crate::{Engine, Id};

pub use records::channel::erasures::Erasures;
pub use types::fact::ErasureRequest;

use records::channel::erasures::{BodyPosition, EVERYBODY, Erasure};

impl Engine {
    /// Marks the bodies before `before` for erasure, for each *subject* (a hash that identifies a
    /// buyer or an order).
    ///
    /// A request about an account applies to all channels of the sender's kind, and any other only
    /// to the sender.
    pub(super) fn record_erasure(
        &mut self,
        sender: &str,
        request: &ErasureRequest,
        before: BodyPosition,
    ) {
        let channels = &self.data.channels;
        let everybody = [EVERYBODY.into()];
        let (subjects, kind) = match request {
            ErasureRequest::Customer(subjects) => (subjects.as_slice(), None),
            ErasureRequest::Account(subjects) => {
                (subjects.as_slice(), channels.get(sender).map(|channel| &channel.definition.kind))
            }
            ErasureRequest::Shop => (everybody.as_slice(), None),
        };
        let erasure = Erasure { before, expires: self.data.now + ERASURE_KEEP_MS };
        let affected = channels
            .iter()
            .filter(|(name, channel)| *name == sender || kind == Some(&channel.definition.kind));
        let affected: Vec<Id> = affected.map(|(name, _)| name.into()).collect();
        let erasures = self.data.erasures_mut();
        erasures.requests += 1;
        for name in affected {
            for subject in subjects.iter().take(ERASURE_SUBJECTS_MAX) {
                let key: (Id, Id) = (name.clone(), subject.as_str().into());
                if let Some(existing) = erasures.by_subject.get_mut(&key) {
                    *existing = erasure;
                } else {
                    erasures.by_subject.insert(key, erasure, erasure.expires, ERASURES_MAX);
                }
            }
        }
    }
}

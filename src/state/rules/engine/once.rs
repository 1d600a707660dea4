//! Stores the response to a request under its idempotency key, and repeats it for a retry.

use records::machine::answers::{RequestKind, StoredResponse};

use crate::command::reply::RequestOutcome;
use crate::engine::{Engine, Work};
use crate::{Key, Reply};

impl Engine {
    /// Carries out a request, once per idempotency key.
    pub fn once(
        &mut self,
        work: &mut Work,
        kind: RequestKind,
        idempotency: Option<(Key, Key)>,
        done: impl FnOnce(&mut Self, &mut Work) -> RequestOutcome,
    ) -> Reply {
        if let Some((key, body)) = idempotency
            && let Some(response) = self.data.responses.get(&key)
        {
            return if response.body == body { response.reply } else { Reply::KeyReused };
        }
        let answer = done(self, work);
        let reply = Reply::Answered { index: work.stamp.index, answer };
        if let Some((key, body)) = idempotency {
            let response = StoredResponse { body, reply: reply.clone(), time: work.stamp.now };
            self.data.keep_response(kind, key, &response);
        }
        reply
    }
}

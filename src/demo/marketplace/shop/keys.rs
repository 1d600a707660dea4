//! The answers that a shop keeps, so that a repeated call is carried out once.

use std::collections::{BTreeMap, VecDeque};

/// Most idempotency keys that are kept. The oldest are dropped first.
const KEYS_MAX: usize = 100_000;

/// Answers by idempotency key.
#[derive(Default)]
pub(crate) struct AnsweredKeys<Answer> {
    seen: BTreeMap<String, Answer>,
    age: VecDeque<String>,
}

impl<Answer> AnsweredKeys<Answer> {
    pub(crate) fn get(&self, key: &str) -> Option<&Answer> {
        self.seen.get(key)
    }

    pub(crate) fn remember(&mut self, key: String, response: Answer) {
        if self.age.len() >= KEYS_MAX
            && let Some(oldest) = self.age.pop_front()
        {
            self.seen.remove(&oldest);
        }
        self.age.push_back(key.clone());
        self.seen.insert(key, response);
    }
}

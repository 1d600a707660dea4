//! Records what workers were told about numbered messages, and checks that it is consistent.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

/// The number of keys. Messages with the same key must stay in order.
const KEYS: u64 = 20;

/// Messages whose key is their number modulo `KEYS`.
#[derive(Default)]
pub struct Told {
    /// Messages whose acknowledgement was answered with `done`.
    pub finished: BTreeSet<u64>,
    /// Messages whose acknowledgement got no answer: they may be finished or not.
    pub unsure: BTreeSet<u64>,
    newest: BTreeMap<u64, u64>,
}

impl Told {
    /// The message with this number, to be published.
    pub fn message(number: u64) -> Value {
        let key = format!("k{}", number % KEYS);
        json!({ "body": Self::body(number), "key": key, "dedup_id": number.to_string() })
    }

    /// A body of one kilobyte that is different for each number.
    fn body(number: u64) -> Value {
        json!({ "number": number, "text": format!("{number:>1000}") })
    }

    /// Checks the messages of a lease: none was finished before, and none is older than a finished one with the same
    /// key. Returns their numbers.
    pub fn leased(&self, response: &Value) -> Vec<u64> {
        let messages = response["messages"].as_array().unwrap();
        let given = messages.iter().map(|message| {
            let n =
                message["body"]["number"].as_u64().expect("a message has the body it came with");
            assert_eq!(message["body"], Self::body(n), "another body");
            assert!(!self.finished.contains(&n), "{n} was finished and came again");
            let before = self.newest.get(&(n % KEYS));
            assert!(before.is_none_or(|before| *before <= n), "{n} after {before:?} of its key");
            n
        });
        given.collect()
    }

    /// Records the answer to the acknowledgement of these messages, or `None` if there was no answer.
    pub fn acked(&mut self, numbers: &[u64], response: Option<&Value>) {
        let Some(response) = response else {
            self.unsure.extend(numbers);
            return;
        };
        let results = response["results"].as_array().unwrap();
        for (n, result) in numbers.iter().zip(results) {
            if result["outcome"] == "done" {
                self.finished.insert(*n);
                self.newest.insert(n % KEYS, *n);
            }
        }
    }

    /// Asserts that `count` messages were finished, each by a worker that knows it or that got no answer.
    pub fn check(&self, count: u64) {
        let all: BTreeSet<u64> = self.finished.union(&self.unsure).copied().collect();
        let missing: Vec<u64> = (0..count).filter(|n| !all.contains(n)).take(5).collect();
        assert!(missing.is_empty(), "the topic says finished, no worker does: {missing:?}");
    }
}

//! Finds a stored name by another Unicode spelling of it.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::text::composed;

use crate::Id;
use crate::collections::buckets::Buckets;

/// The stored names outside ASCII, by their [`composed`] form. Releases up to 0.3 could store several for one form.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Spellings(pub Buckets<Id, Vec<Id>>);

impl Spellings {
    /// The stored spelling of a name.
    pub fn find(&self, name: &str) -> Option<&str> {
        if self.0.is_empty() {
            return None;
        }
        let existing = self.0.get(&*composed(name))?;
        existing.iter().find(|candidate| *candidate == name).or(existing.first()).map(Id::as_str)
    }

    /// Indexes a stored name. An ASCII name needs no entry.
    pub fn add(&mut self, name: &str) {
        if !name.is_ascii() && self.find(name) != Some(name) {
            self.0.entry(composed(name).into()).push(name.into());
        }
    }

    /// Returns a function that gives names their stored spelling. A new name gets the first one that it is called with.
    pub fn respeller(&self) -> impl FnMut(&mut String) {
        let mut new = BTreeMap::<String, String>::new();
        move |name| match self.find(name) {
            Some(stored) => *name = stored.into(),
            None if name.is_ascii() => {}
            None => {
                let first = new.entry(composed(name).into()).or_insert_with(|| name.clone());
                name.clone_from(first);
            }
        }
    }
}

//! Conditions: the facts behind attention, the notes of a channel, `doctor`, mail and the gauges.
//!
//! To add one, add a row to the table in `codes`, and pass the result of its constructor to `Findings` in the API's module
//! `attention`. Every view then shows it. Only a new [`Action`] needs more: a command here, and buttons in the console.
//! If it is a symptom of another condition, or the node handles it at first, also name it in `folds`.

mod action;
mod codes;
pub mod folds;
pub mod template;

use std::collections::BTreeMap;
use std::fmt::Display;

pub use action::Action;
pub use codes::{Code, CodeSpec};

use crate::{Named as _, named_enum};

named_enum! {
    /// `Critical`: customers may buy units that are not there. `Error`: a node does not work. `Warning`: a person should
    /// look. `Info`: progress or an explanation, which needs nobody.
    Severity { Critical = "critical", Error = "error", Warning = "warning", Info = "info" }
}

/// One thing that is wrong, or worth knowing. Its code gives its kind, severity, action and sentences.
#[derive(Clone, PartialEq, Eq)]
#[must_use]
pub struct Condition {
    pub code: Code,
    pub subject: Subject,
    /// When it began, in milliseconds since 1970.
    pub since: Option<u64>,
    /// The values for its sentences. A change of one cancels a dismissal, so a value that keeps moving belongs in `reason`.
    pub parameters: BTreeMap<String, String>,
    /// The text of the service, the file or the system call. Only its [coded errors](crate::errors) have other words for merchants.
    pub reason: Option<String>,
    key: Option<String>,
}

/// A channel's id as its admin pages show it: the last part of an id that is a URI, and any other id unchanged.
#[must_use]
pub fn short_id(id: &str) -> &str {
    let last = id.split_once("://").and_then(|(_, path)| path.rsplit('/').next());
    last.filter(|last| !last.is_empty()).unwrap_or(id)
}

/// The things that a condition is about, by their ids.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Subject {
    pub channel: Option<String>,
    pub sku: Option<String>,
    pub location: Option<String>,
    pub order: Option<String>,
    pub feed: Option<String>,
    pub change: Option<u64>,
    pub drift: Option<String>,
}

impl Condition {
    /// Prefer the code's own constructor. The parameters `channel` and `feed` also become the subject.
    pub fn new(code: Code, mut parameters: BTreeMap<String, String>) -> Self {
        parameters.retain(|_, value| !value.is_empty());
        let [channel, feed] = ["channel", "feed"].map(|name| parameters.get(name).cloned());
        let subject = Subject { channel, feed, ..Subject::default() };
        Self { code, subject, since: None, parameters, reason: None, key: None }
    }

    /// The part of its id after the kind. The default is `CHANNEL/CODE/SKU/LOCATION/ORDER`, as far as it has these.
    #[must_use]
    pub fn key(&self) -> String {
        self.key.clone().unwrap_or_else(|| {
            let Subject { channel, sku, location, order, .. } = &self.subject;
            let rest = [sku, location, order].map(Option::as_deref);
            let parts = [channel.as_deref(), Some(self.code.name())].into_iter().chain(rest);
            parts.flatten().collect::<Vec<_>>().join("/")
        })
    }

    /// Replaces the default [key](Self::key).
    pub fn keyed(self, key: impl Display) -> Self {
        Self { key: Some(key.to_string()), ..self }
    }

    /// Sets a parameter, also one that no sentence uses.
    pub fn with(mut self, name: &str, value: impl Display) -> Self {
        self.parameters.insert(name.into(), value.to_string());
        self.parameters.retain(|_, value| !value.is_empty());
        self
    }

    pub fn since(self, since: impl Into<Option<u64>>) -> Self {
        Self { since: since.into(), ..self }
    }

    pub fn reason(self, reason: impl Into<Option<String>>) -> Self {
        Self { reason: reason.into().filter(|reason| !reason.is_empty()), ..self }
    }

    pub fn sku(mut self, sku: &str) -> Self {
        self.subject.sku = Some(sku.into());
        self
    }

    pub fn location(mut self, location: &str) -> Self {
        self.subject.location = Some(location.into());
        self
    }

    /// Names an order by its channel and the channel's id of it.
    pub fn order(mut self, channel: &str, id: &str) -> Self {
        (self.subject.channel, self.subject.order) = (Some(channel.into()), Some(id.into()));
        self
    }

    /// Its place in a bounded list. The lowest is kept, so listings never displace their channel.
    #[must_use]
    pub const fn rank(&self) -> (bool, Severity) {
        (self.subject.sku.is_some(), self.code.spec().severity)
    }
}

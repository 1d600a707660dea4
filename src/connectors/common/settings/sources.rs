//! Sources of deliveries besides webhooks: Amazon's queues and topics, and polls.

use std::path::Path;

use serde::{Deserialize, Deserializer};

use super::secret::Secret;
use super::url::check_base_url;
use super::values::Millis;

/// Amazon's notifications through SNS over HTTPS.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SnsConfig {
    /// The topics that may deliver. They are named in full, because anyone can create a topic.
    pub topics: Vec<String>,
    /// The oldest accepted message. SNS itself repeats a message for an hour at most.
    #[serde(default = "an_hour")]
    pub max_age: Millis,
    /// True if signatures with SHA-1 are accepted (version 1, which a topic uses by default).
    #[serde(default = "yes")]
    pub sha1: bool,
}

/// Amazon's notifications through an SQS queue.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sqs {
    /// The queue, `https://sqs.{region}.amazonaws.com/{account}/{name}`.
    pub queue_url: String,
    /// The region that requests are signed for.
    pub region: String,
    /// The access key of a user that may only receive and delete messages there and change their visibility.
    pub access_key_id: String,
    pub secret_access_key: Secret,
    /// The token of temporary credentials.
    pub session_token: Option<Secret>,
    /// Parallel receives, each of ten messages at most.
    #[serde(default = "one")]
    pub receivers: usize,
    /// How long a received message is hidden from others. Extended while its handling takes longer.
    #[serde(default = "half_a_minute")]
    pub visibility: Millis,
}

/// How often a channel's API is asked for changes, so that orders whose webhook was lost are found.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PollConfig {
    /// Time between two full polls, if the file sets it; see [`every`](Self::every()).
    #[serde(deserialize_with = "set_or_zero")]
    pub every: Option<Millis>,
    /// Time between two quick polls while webhooks are late; 0 turns them off. Without it, the kind decides, and there are
    /// none if `every` is set.
    #[serde(deserialize_with = "set_or_zero")]
    pub quick: Option<Millis>,
    /// How far before the newest change the next poll begins: clocks differ, long transactions end late, and some
    /// channels show a change only minutes after its time.
    #[serde(deserialize_with = "Millis::or_zero")]
    pub overlap: Millis,
    /// How long before the connection of a channel its first poll begins. It finds earlier orders that are not shipped
    /// yet.
    #[serde(deserialize_with = "Millis::or_zero")]
    pub reach: Millis,
    /// Time between two readings of the catalogue, if the file sets it; see [`catalogue`](Self::catalogue()).
    #[serde(deserialize_with = "set_or_zero")]
    pub catalogue: Option<Millis>,
    /// Least time between two audits, if the file sets it; see [`audit`](Self::audit()).
    #[serde(deserialize_with = "set_or_zero")]
    pub audit: Option<Millis>,
    /// Time between two polls of changed products; 0 turns them off. Without it, the kind decides.
    #[serde(deserialize_with = "set_or_zero")]
    pub products: Option<Millis>,
}

impl Default for PollConfig {
    fn default() -> Self {
        // Without a right that Shopify grants on request, an app can only read 60 days.
        let reach = Millis(60 * 24 * 3_600_000);
        Self {
            every: None,
            quick: None,
            overlap: Millis(10 * 60_000),
            reach,
            catalogue: None,
            audit: None,
            products: None,
        }
    }
}

impl PollConfig {
    /// Time between two full polls; 0 turns all polls off. Orders that must be read from the API are still fetched.
    #[must_use]
    pub fn every(&self) -> Millis {
        self.every.unwrap_or(Millis(5 * 60_000))
    }

    /// Time between two readings of the catalogue; 0 if it is read only on request.
    #[must_use]
    pub fn catalogue(&self) -> Millis {
        self.catalogue.unwrap_or(Millis(if self.every().0 == 0 { 0 } else { 24 * 3_600_000 }))
    }

    /// Least time between two audits; 0 if they run only on request.
    #[must_use]
    pub fn audit(&self) -> Millis {
        self.audit.unwrap_or(Millis(if self.every().0 == 0 { 0 } else { 3_600_000 }))
    }
}

pub(super) fn set_or_zero<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Millis>, D::Error> {
    Millis::or_zero(deserializer).map(Some)
}

fn an_hour() -> Millis {
    Millis(3_600_000)
}

fn half_a_minute() -> Millis {
    Millis(30_000)
}

const fn one() -> usize {
    1
}

const fn yes() -> bool {
    true
}

impl Sqs {
    pub(super) fn check(&mut self, path: &Path, private: bool) -> Vec<String> {
        let mut errors = Vec::new();
        if let Err(reason) = check_base_url(&self.queue_url) {
            errors.push(format!("sqs.queue_url: {reason}"));
        }
        for (key, secret) in [
            ("secret_access_key", Some(&mut self.secret_access_key)),
            ("session_token", self.session_token.as_mut()),
        ] {
            if let Some(Err(reason)) = secret.map(|secret| secret.resolve(path, private)) {
                errors.push(format!("sqs.{key}: {reason}"));
            }
        }
        if !(10_000..=43_200_000).contains(&self.visibility.0) {
            errors.push("sqs.visibility: between 10s and 12h".into());
        }
        if !(1..=16).contains(&self.receivers) {
            errors.push("sqs.receivers: between 1 and 16".into());
        }
        errors
    }
}

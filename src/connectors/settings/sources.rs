//! Sources of deliveries besides webhooks: Amazon's queues and topics, Odoo, and polls.

use std::collections::{BTreeMap, BTreeSet};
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
    /// Its secret.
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

/// The meaning of Odoo's records.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OdooConfig {
    /// The ledger's location by the id of Odoo's. All other locations count as outside.
    pub locations: BTreeMap<String, String>,
    /// Ids of the locations that stand for customers: units that move there are sold, and units that come back are
    /// returned.
    #[serde(default)]
    pub customers: Vec<u64>,
    /// How to recognise sales that were copied from another channel, which reports them itself: fields of `sale.order`
    /// and the beginning of their values; "" for any value.
    #[serde(default)]
    pub mirrored: BTreeMap<String, String>,
    /// The fields in `mirrored` whose channels do not report returns. Odoo's returns count for them.
    #[serde(default)]
    pub returns: BTreeSet<String>,
    /// True to make a delivery in Odoo of each order of the other channels.
    #[serde(default)]
    pub deliveries: bool,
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
}

impl Default for PollConfig {
    fn default() -> Self {
        // Without a right that Shopify grants on request, an app can only read 60 days.
        let reach = Millis(60 * 24 * 3_600_000);
        Self { every: None, quick: None, overlap: Millis(10 * 60_000), reach, catalogue: None }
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
}

fn set_or_zero<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Millis>, D::Error> {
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
        let mut faults = Vec::new();
        if let Err(why) = check_base_url(&self.queue_url) {
            faults.push(format!("sqs.queue_url: {why}"));
        }
        for (key, secret) in [
            ("secret_access_key", Some(&mut self.secret_access_key)),
            ("session_token", self.session_token.as_mut()),
        ] {
            if let Some(Err(why)) = secret.map(|secret| secret.resolve(path, private)) {
                faults.push(format!("sqs.{key}: {why}"));
            }
        }
        if !(10_000..=43_200_000).contains(&self.visibility.0) {
            faults.push("sqs.visibility: between 10s and 12h".into());
        }
        if !(1..=16).contains(&self.receivers) {
            faults.push("sqs.receivers: between 1 and 16".into());
        }
        faults
    }
}

impl OdooConfig {
    /// The settings that do not fit the rest of the channel.
    pub(crate) fn faults(&self, is_polled: bool, is_pushed: bool) -> Vec<String> {
        let faults = [
            (
                !self.mirrored.is_empty() && !is_polled,
                "odoo.mirrored needs api and polls: no webhook says whose sale a move is of",
            ),
            (
                self.deliveries && !is_polled,
                "odoo.deliveries needs api and polls: only they tell what the warehouse does with a delivery",
            ),
            (
                self.deliveries && self.customers.is_empty(),
                "odoo.deliveries needs odoo.customers: the location that deliveries go to",
            ),
            (
                self.deliveries && is_pushed,
                "odoo.deliveries and push would both take a shipment off Odoo's stock: leave push out",
            ),
        ];
        faults.into_iter().filter(|(is_fault, _)| *is_fault).map(|(_, why)| why.into()).collect()
    }

    /// The settings of the parser, without those that come from the channel's `api` and `poll`.
    pub fn settings(&self) -> Result<channels::odoo::MoveSettings, String> {
        let id = |text: &String| {
            text.parse::<u64>().map_err(|_| format!("odoo.locations: {text:?} is no id"))
        };
        let locations: Result<BTreeMap<u64, String>, String> =
            self.locations.iter().map(|(key, name)| Ok((id(key)?, name.clone()))).collect();
        let customers: BTreeSet<u64> = self.customers.iter().copied().collect();
        let is_field = |name: &&String| {
            !name.is_empty() && name.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'_')
        };
        if let Some(name) = self.mirrored.keys().find(|name| !is_field(name)) {
            return Err(format!("odoo.mirrored: {name:?} is no field of sale.order"));
        }
        if let Some(name) = self.returns.iter().find(|name| !self.mirrored.contains_key(*name)) {
            return Err(format!("odoo.returns: {name:?} is not in odoo.mirrored"));
        }
        let (mirrored, returns) = (self.mirrored.clone(), self.returns.clone());
        let known = channels::odoo::MoveSettings::default();
        Ok(channels::odoo::MoveSettings {
            locations: locations?,
            customers,
            mirrored,
            returns,
            deliveries: self.deliveries,
            ..known
        })
    }
}

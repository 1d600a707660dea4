//! Topics, their messages and their dead letters.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use utoipa::{IntoParams, ToSchema};

use crate::named_enum;

/// The topic that lists deliveries that could not be applied. Its dead letters are of the type [`DeadDelivery`].
pub const DELIVERIES_TOPIC: &str = "deliveries";

/// A topic.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct TopicDetails {
    pub name: String,
    /// Messages by status, over all groups. Without a group, all messages are ready.
    pub depth: Depth,
    /// Messages that are kept, including finished ones that can be replayed.
    pub messages: u64,
    /// Bytes of their bodies.
    pub bytes: u64,
    /// Messages published so far.
    pub published: u64,
    /// Unfinished messages that were dropped because the topic was full.
    pub dropped: u64,
    /// Messages a second during the last minute, as this node saw it.
    pub rates: Rates,
    /// Age of the oldest message that some group has not finished; null if there is none.
    pub oldest_age_s: Option<f64>,
    pub paused: bool,
    /// Number of paused keys.
    pub paused_keys: usize,
    pub groups: BTreeMap<String, GroupDetails>,
    pub schedules: BTreeMap<String, ScheduleDetails>,
    pub settings: Behaviour,
}

/// Messages by status.
#[derive(Clone, Copy, Default, Deserialize, Serialize, ToSchema)]
pub struct Depth {
    pub ready: u64,
    /// Not published yet, or waiting for a retry.
    pub delayed: u64,
    pub leased: u64,
    pub dead: u64,
}

impl Depth {
    /// Adds the messages of another group.
    pub const fn add(&mut self, other: Self) {
        self.ready += other.ready;
        self.delayed += other.delayed;
        self.leased += other.leased;
        self.dead += other.dead;
    }
}

/// Messages a second.
#[derive(Clone, Copy, Default, Deserialize, Serialize, ToSchema)]
pub struct Rates {
    pub published: f64,
    pub finished: f64,
}

/// A group of workers.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct GroupDetails {
    pub depth: Depth,
    /// Messages finished so far.
    pub finished: u64,
    pub oldest_age_s: Option<f64>,
}

/// A message that is published on a schedule.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ScheduleDetails {
    pub cron: String,
    pub next: String,
}

/// The settings of a topic. Fields that a request leaves out keep their value, or get the default in a new topic.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Behaviour {
    /// Leases after which an unfinished message becomes a dead letter: 10 by default.
    pub attempts: Option<u32>,
    /// How long a message waits after its first failed attempt: 1000 by default. Each further attempt doubles the time,
    /// less a random part.
    pub backoff_ms: Option<u64>,
    /// The longest that it waits: 600000 by default.
    pub backoff_max_ms: Option<u64>,
    /// How long a message waits for a group before it becomes a dead letter: seven days by default.
    pub retention_s: Option<u64>,
    /// How long messages that every group has reached are kept for a replay: a day by default.
    pub replay_s: Option<u64>,
    /// How long a `dedup_id` is remembered: a day by default.
    pub dedup_s: Option<u64>,
    /// Most messages that are kept: 1000000 by default.
    pub messages_max: Option<u64>,
    /// Most bytes of bodies that are kept: 1 GiB by default.
    pub bytes_max: Option<u64>,
    /// True if a full topic drops its oldest messages. Otherwise it refuses new ones.
    pub drop_oldest: Option<bool>,
    /// Messages that one group may have leased at once.
    pub concurrency: Option<u32>,
    /// Messages with the same key that one group may have leased at once: 1 by default, which keeps their order.
    pub key_concurrency: Option<u32>,
    /// Limit on the leases of one group in a time; null for none.
    #[serde(deserialize_with = "given")]
    #[schema(value_type = Option<PerTime>)]
    pub rate: Option<Option<PerTime>>,
    /// Limit on the leases of one key in a time; null for none.
    #[serde(deserialize_with = "given")]
    #[schema(value_type = Option<PerTime>)]
    pub key_rate: Option<Option<PerTime>>,
}

/// Parses a field that may be null. Without this, null would count as a missing field.
fn given<'de, D: Deserializer<'de>, T: Deserialize<'de>>(value: D) -> Result<Option<T>, D::Error> {
    T::deserialize(value).map(Some)
}

/// A count in a time.
#[derive(Clone, Copy, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PerTime {
    pub count: u32,
    pub per_ms: u64,
}

/// The number of messages that were affected.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct Concerned {
    pub messages: u64,
}

/// The messages to pause or resume.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct PauseRequest {
    /// Only messages with this key; the whole topic if not given.
    pub key: Option<String>,
}

/// Filters for messages. A message must match all that are given.
#[derive(Clone, Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct MessageFilters {
    /// Text anywhere in the body.
    pub text: Option<String>,
    /// A field `order` with this value, at any depth.
    pub order: Option<String>,
    /// A field `sku` with this value.
    pub sku: Option<String>,
    /// A field `channel` with this value.
    pub channel: Option<String>,
    /// A field `delivery` with this value.
    pub delivery: Option<String>,
    /// The message's key.
    pub key: Option<String>,
}

/// A message that is kept.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct KeptMessage {
    pub id: String,
    pub key: Option<String>,
    #[schema(value_type = Value)]
    pub body: Box<RawValue>,
    pub enqueued_at: String,
}

/// Filters for dead letters.
#[derive(Clone, Default, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(default)]
pub struct DeadLetterFilters {
    /// The group that gave the message up; `default` if not given.
    pub group: Option<String>,
    /// Text anywhere in the reason.
    pub reason: Option<String>,
    /// Given up at least this many seconds ago.
    pub older_than_s: Option<u64>,
}

/// The sequence of dead letters.
#[derive(Clone, Copy, Deserialize, Serialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct DeadLetterOrder {
    /// Begins with the newest instead of the oldest. Only the topic `deliveries` takes it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub newest_first: bool,
}

/// A dead letter.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct DeadLetterDetails {
    pub id: String,
    pub reason: String,
    pub attempts: u32,
    /// When it was given up.
    pub time: String,
    pub enqueued_at: String,
    pub key: Option<String>,
    #[schema(value_type = Value)]
    pub body: Box<RawValue>,
}

/// The dead letters to redrive: these ids, or all that match the other fields. An empty request means everything.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(default)]
pub struct Redrive {
    pub ids: Option<Vec<String>>,
    #[serde(flatten)]
    #[schema(value_type = Object)]
    pub which: DeadLetterFilters,
    #[serde(flatten)]
    #[schema(value_type = Object)]
    pub filter: MessageFilters,
}

/// A delivery that could not be applied.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct DeadDelivery {
    pub id: String,
    pub reason: String,
    /// How often it could not be applied.
    pub attempts: u32,
    pub channel: String,
    pub topic: String,
    pub delivery: String,
    pub received: String,
    pub time: String,
    /// The body as it was received, if it could not be parsed: text, or base64 if it is no text.
    pub body: Option<String>,
    /// True if `body` is base64.
    pub base64: bool,
    /// Otherwise, the parsed content.
    pub understood: Option<String>,
}

named_enum! { MessagePriority { Urgent = "urgent", Normal = "normal" } }
named_enum! { PublishOutcome { Published = "published", Duplicate = "duplicate", Delayed = "delayed" } }
named_enum! { LeaseOutcome { Done = "done", Gone = "gone" } }

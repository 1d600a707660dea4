//! The topics of a config file: their settings, what is published to them, and the endpoints that they are pushed to.

use std::collections::BTreeSet;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use connectors::settings::{Millis, Secret, check_base_url};
use queue::is_name;
use queue::settings::{self, TopicSettings};
use serde::Deserialize;

use crate::ByteSize;

/// The built-in routes.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct QueueConfig {
    /// The routes for deliveries that no route of the file matches.
    pub routes: Builtin,
}

/// Whether to use the built-in routes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Builtin {
    /// They are used.
    #[default]
    Default,
    /// Only the routes of the file are used.
    None,
}

/// Publishes some deliveries to a topic. The first route that matches applies.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Route {
    /// The channels, by name: `*` stands for any characters, `?` for one.
    #[serde(default = "all")]
    pub channel: String,
    /// The deliveries, by the sender's name for their type.
    pub topic: String,
    /// The topic that they are published to.
    pub to: String,
    /// True if a message contains the body as it was received.
    #[serde(default)]
    pub payload: bool,
}

fn all() -> String {
    "*".into()
}

/// A topic that the leader creates if it does not exist. The default values are those of [`TopicSettings::default`].
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TopicConfig {
    pub name: String,
    /// See [`TopicSettings::attempts`]. The following keys also correspond to [`TopicSettings`].
    pub attempts: Option<u32>,
    /// See [`TopicSettings::backoff_ms`].
    #[serde(default, deserialize_with = "maybe_zero")]
    pub backoff: Option<Millis>,
    /// See [`TopicSettings::backoff_max_ms`].
    pub backoff_max: Option<Millis>,
    /// See [`TopicSettings::retention_ms`].
    pub retention: Option<Millis>,
    /// See [`TopicSettings::replay_ms`].
    #[serde(default, deserialize_with = "maybe_zero")]
    pub replay: Option<Millis>,
    /// See [`TopicSettings::dedup_ms`].
    #[serde(default, deserialize_with = "maybe_zero")]
    pub dedup: Option<Millis>,
    /// See [`TopicSettings::messages_max`].
    pub messages_max: Option<u64>,
    /// See [`TopicSettings::bytes_max`].
    pub bytes_max: Option<ByteSize>,
    /// See [`TopicSettings::drop_oldest`].
    pub drop_oldest: Option<bool>,
    /// See [`TopicSettings::concurrency`].
    pub concurrency: Option<u32>,
    /// See [`TopicSettings::key_concurrency`].
    pub key_concurrency: Option<u32>,
    /// See [`TopicSettings::rate`].
    pub rate: Option<LeaseRate>,
    /// See [`TopicSettings::key_rate`].
    pub key_rate: Option<LeaseRate>,
}

fn maybe_zero<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<Millis>, D::Error> {
    Millis::or_zero(from).map(Some)
}

/// A rate limit: `count` leases in each period `per`.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LeaseRate {
    pub count: u32,
    pub per: Millis,
}

impl From<LeaseRate> for settings::LeaseLimit {
    fn from(rate: LeaseRate) -> Self {
        Self { count: rate.count, per_ms: rate.per.0 }
    }
}

impl TopicConfig {
    /// The settings for the state.
    #[must_use]
    pub fn settings(&self) -> TopicSettings {
        let defaults = TopicSettings::default();
        let ms = |written: Option<Millis>, default| written.map_or(default, |written| written.0);
        let retention_ms = ms(self.retention, defaults.retention_ms);
        TopicSettings {
            attempts: self.attempts.unwrap_or(defaults.attempts),
            backoff_ms: ms(self.backoff, defaults.backoff_ms),
            backoff_max_ms: ms(self.backoff_max, defaults.backoff_max_ms),
            retention_ms,
            // If messages are kept for only an hour, the default replay of a day would be an error.
            replay_ms: ms(self.replay, defaults.replay_ms.min(retention_ms)),
            dedup_ms: ms(self.dedup, defaults.dedup_ms),
            messages_max: self.messages_max.unwrap_or(defaults.messages_max),
            bytes_max: self.bytes_max.map_or(defaults.bytes_max, |bytes| bytes.0),
            drop_oldest: self.drop_oldest.unwrap_or(defaults.drop_oldest),
            concurrency: self.concurrency.unwrap_or(defaults.concurrency),
            key_concurrency: self.key_concurrency.unwrap_or(defaults.key_concurrency),
            rate: self.rate.map(Into::into),
            key_rate: self.key_rate.map(Into::into),
        }
    }
}

/// An HTTP endpoint that a group's messages are pushed to.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EndpointConfig {
    /// Its name, for logs and metrics.
    pub name: String,
    /// The URL that messages are posted to: https, or http on loopback.
    pub url: String,
    /// The topic of the messages.
    pub topic: String,
    /// The consumer group: the endpoint's name by default.
    #[serde(default)]
    pub group: String,
    /// The key that signs the messages: `whsec_` and base64.
    pub secret: Secret,
    /// Timeout of an answer.
    #[serde(default = "ten_seconds")]
    pub timeout: Millis,
    /// Messages that are posted at once. With 1, they arrive in the order of the group.
    #[serde(default = "one")]
    pub concurrency: u32,
    /// The node that pushes; the voter with the lowest id by default.
    pub home: Option<u64>,
}

const fn ten_seconds() -> Millis {
    Millis(10_000)
}

const fn one() -> u32 {
    1
}

/// Most messages that may be posted to one endpoint at once.
const CONCURRENCY_MAX: u32 = 100;

/// Reports an error in a named entry, as `("topic", "orders", why)`.
type At<'a> = dyn FnMut(&str, &str, String) + 'a;

/// Checks all settings of topics, routes and endpoints.
pub(super) fn check(
    config: &mut super::Config,
    path: &Path,
    private: bool,
    error: &mut impl FnMut(&str, String),
) {
    let mut at = |what: &str, name: &str, reason: String| {
        error(&format!("\"{name}\""), format!("{what} {name:?}: {reason}"));
    };
    for route in config.routes.iter().filter(|route| !is_name(&route.to)) {
        at("route to", &route.to, NAME_RULE.into());
    }
    let mut names = BTreeSet::new();
    for topic in &config.topics {
        once(&mut at, "topic", &topic.name, &mut names);
        if let Err(reason) = topic.settings().check() {
            at("topic", &topic.name, reason);
        }
    }
    names.clear();
    for endpoint in &mut config.endpoints {
        let name = endpoint.name.clone();
        once(&mut at, "endpoint", &name, &mut names);
        endpoint.check(path, private).into_iter().for_each(|reason| at("endpoint", &name, reason));
    }
}

const NAME_RULE: &str = "a name has 1 to 128 letters, digits, '.', '_', '-' and ':'";

fn once(at: &mut At<'_>, what: &str, name: &str, names: &mut BTreeSet<String>) {
    if !is_name(name) {
        at(what, name, NAME_RULE.into());
    }
    if !names.insert(name.into()) {
        at(what, name, "there are two of this name".into());
    }
}

impl EndpointConfig {
    /// The signing key in its secret. The specification of Standard Webhooks requires 24 to 64 bytes.
    #[must_use]
    pub fn key(&self) -> Option<Vec<u8>> {
        let key = STANDARD.decode(self.secret.expose().strip_prefix("whsec_")?).ok()?;
        (24..=64).contains(&key.len()).then_some(key)
    }

    pub(super) fn check(&mut self, path: &Path, private: bool) -> Vec<String> {
        let mut errors = Vec::new();
        if self.group.is_empty() {
            self.group.clone_from(&self.name);
        }
        for (key, name) in [("topic", &self.topic), ("group", &self.group)] {
            if !is_name(name) {
                errors.push(format!("{key}: {NAME_RULE}"));
            }
        }
        if let Err(reason) = check_base_url(&self.url) {
            errors.push(format!("url: {reason}"));
        }
        match self.secret.resolve(path, private) {
            Err(reason) => errors.push(format!("secret: {reason}")),
            Ok(()) if self.key().is_none() => {
                errors.push("secret: whsec_ and the base64 of 24 to 64 bytes".into());
            }
            Ok(()) => {}
        }
        if !(100..=300_000).contains(&self.timeout.0) {
            errors.push("timeout: between 100ms and 5m".into());
        }
        if !(1..=CONCURRENCY_MAX).contains(&self.concurrency) {
            errors.push(format!("concurrency: between 1 and {CONCURRENCY_MAX}"));
        }
        errors
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::Config;

    fn written(more: &str) -> Vec<String> {
        let node = "[node]\nid = 1\nregion = \"eu\"\ndata_dir = \"data\"\n";
        let faults = Config::parse(&format!("{node}{more}"), Path::new("F"));
        faults
            .err()
            .map_or_else(Vec::new, |faults| faults.to_string().lines().map(Into::into).collect())
    }

    // An error that the state would report at a start at night must be reported by `check` before, with its line.
    #[test]
    fn topics_are_checked_as_the_state_does() {
        let topic = "[[topic]]\nname = \"orders\"\n";
        assert_eq!(written(&format!("{topic}retention = \"1h\"\nreplay = \"0s\"\n")), [""; 0]);
        assert_eq!(written(&format!("{topic}retention = \"1h\"\n")), [""; 0], "replay follows");
        assert_eq!(
            written(&format!("{topic}attempts = 0\n")),
            ["F:6: topic \"orders\": attempts: 0 is not within 1 to 1000"]
        );
        let two = format!("{topic}{topic}rate = {{ count = 0, per = \"1s\" }}\n");
        assert_eq!(written(&two).len(), 2, "{:?}", written(&two));
        assert!(
            written("[[topic]]\nname = \"a b\"\n").concat().contains("F:6: topic \"a b\": a name")
        );
    }

    // Nobody can verify messages with such a secret, or they would be sent in clear text.
    #[test]
    fn an_endpoint_that_cannot_be_pushed_to_is_a_fault() {
        let dir = tempfile::tempdir().unwrap();
        let endpoint = |url: &str, secret: &str| {
            std::fs::write(dir.path().join("s"), secret).unwrap();
            let file = dir.path().join("s");
            written(&format!(
                "[[endpoint]]\nname = \"erp\"\nurl = \"{url}\"\ntopic = \"orders\"\nsecret = \"file:{}\"\n",
                file.display()
            ))
            .concat()
        };
        let good = "whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=";
        assert_eq!(endpoint("https://a.example/hook", good), "");
        assert_eq!(endpoint("http://127.0.0.1:9/hook", good), "");
        assert!(endpoint("http://a.example/hook", good).contains("F:6: endpoint \"erp\": url: "));
        for bad in
            ["MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=", "whsec_MDEyMzQ1", "whsec_???????"]
        {
            let written = endpoint("https://a.example", bad);
            assert!(written.contains("secret: whsec_ and"), "{written}");
            assert!(!written.contains(bad), "{written}");
        }
    }

    // A route to an invalid topic would silently lose every message.
    #[test]
    fn a_route_goes_to_a_topic_that_can_be() {
        let route =
            |to: &str| written(&format!("[[route]]\ntopic = \"orders/*\"\nto = \"{to}\"\n"));
        assert_eq!(route("orders"), [""; 0]);
        assert!(route("orders/new").concat().contains("F:7: route to \"orders/new\": a name"));
    }
}

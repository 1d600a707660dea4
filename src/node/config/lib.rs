//! One node's config file: its keys, their meaning, and all errors with their lines. The keys and checks of a
//! `[[channel]]` are in [`connectors::settings`].
//!
//! | modules | hold |
//! | --- | --- |
//! | `policies`, `queue`, `backup`, `notify` | allocation policies; topics, routes and endpoints; scheduled backups; mail and chat |
//! | `stored` | mail, chats, backups and tokens that the cluster keeps |
//! | `proxies` | reverse proxies, and the client behind them |
//! | `cron` | schedules |
//! | `log`, `console` | what a node logs; the console |
//! | `tls`, `invitation` | certificates of the listeners, and the trust of outgoing calls; the token of a new node |
//! | `size`, `environment` | sizes as people write them; settings that come from the environment |
//! | `written` | what the file says, key by key, so that a node that reads it again knows what changed |
//! | `faults` | errors, with their lines |
#![forbid(unsafe_code)]

mod backup;
#[cfg(test)]
mod channel_tests;
mod console;
pub mod cron;
mod environment;
mod faults;
mod invitation;
mod log;
mod notify;
mod policies;
mod proxies;
mod queue;
mod size;
pub mod stored;
mod tls;
mod written;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use connectors::settings::{
    canonical_url, check_base_url, check_channels, is_private_file, nearest, with_plain_http,
};
use serde::Deserialize;
use types::limits::{LOCATIONS_MAX, NAME_LEN_MAX};

pub use backup::{BackupConfig, BackupKey, S3};
pub use connectors::settings::{ChannelConfig, Millis, Secret};
pub use console::ConsoleConfig;
pub use environment::{aws_variable, log_filter, log_format, planted_bug, responses_dir};
pub use faults::{ConfigError, ConfigErrors};
pub use invitation::Invitation;
pub use log::LOG_FILTER;
pub use log::{LogConfig, LogFormat};
pub use notify::{ChatConfig, ChatKind, MailConfig, MailSecurity, NotifyConfig};
pub use policies::PolicyConfig;
pub use policies::{Fraction, PreordersConfig, in_percent};
pub use proxies::TrustedProxies;
pub use queue::{Builtin, EndpointConfig, QueueConfig, Route, TopicConfig};
pub use size::ByteSize;
pub use tls::{AcmeConfig, ListenerTlsConfig, OutgoingConfig, PeerTlsConfig};
pub use written::{SettingScope, WrittenSettings};

/// The largest `ingest.max_file`, and its default.
const FILE_BYTES_MAX: u64 = 512 << 20;
/// The largest `ingest.max_body`. A segment with one such body must fit into one log entry.
const BODY_BYTES_MAX: u64 = 4 << 20;
#[expect(clippy::as_conversions, reason = "a constant that fits in any integer")]
const _: () = assert!(
    BODY_BYTES_MAX <= cluster::COMMAND_BYTES_MAX as u64 / 2,
    "a segment with the largest body would not fit into a log entry"
);

/// A node's config, as written. `config.default.toml` in the repository explains every setting.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    pub node: NodeIdentity,
    /// The addresses of its listeners.
    #[serde(default)]
    pub listen: Listen,
    /// What it logs, and how.
    #[serde(default)]
    pub log: LogConfig,
    /// Certificates for the peer listener; without them peers are on loopback only.
    pub peer_tls: Option<PeerTlsConfig>,
    /// TLS for the admin listener.
    pub admin_tls: Option<ListenerTlsConfig>,
    /// TLS for the public listener.
    pub public_tls: Option<ListenerTlsConfig>,
    /// The CAs that outgoing calls trust, and the hosts that they may call without TLS.
    #[serde(default)]
    pub outgoing: OutgoingConfig,
    /// Access to the admin listener.
    #[serde(default)]
    pub admin: AdminConfig,
    #[serde(default)]
    pub console: ConsoleConfig,
    /// Mail and chat messages about the things that wait for a person.
    #[serde(default)]
    pub notify: NotifyConfig,
    /// How webhooks are accepted.
    #[serde(default)]
    pub ingest: IngestConfig,
    #[serde(default)]
    pub raft: RaftConfig,
    /// When this node reports that it is ready.
    #[serde(default)]
    pub ready: Ready,
    /// The locations of the ledger.
    #[serde(default)]
    pub ledger: Ledger,
    /// Scheduled backups.
    pub backup: Option<BackupConfig>,
    /// Sales channels.
    #[serde(default, rename = "channel")]
    pub channels: Vec<ChannelConfig>,
    /// How often shares are moved to their targets, and channels are measured and checked for drift.
    #[serde(default)]
    pub allocation: AllocationConfig,
    /// Allocation policies. The first match wins.
    #[serde(default, rename = "policy")]
    pub policies: Vec<PolicyConfig>,
    /// The messages that deliveries publish if no route matches.
    #[serde(default)]
    pub queue: QueueConfig,
    /// Rules for the messages that deliveries publish. The first match wins.
    #[serde(default, rename = "route")]
    pub routes: Vec<Route>,
    /// Topics that are created if they do not exist.
    #[serde(default, rename = "topic")]
    pub topics: Vec<TopicConfig>,
    /// HTTP endpoints that messages are pushed to.
    #[serde(default, rename = "endpoint")]
    pub endpoints: Vec<EndpointConfig>,
    /// Hashes of the file's settings, from which a reload learns what has changed.
    #[serde(skip)]
    pub written: WrittenSettings,
    /// The settings that come from the cluster, and not from the file.
    #[serde(skip)]
    pub stored: stored::StoredSettings,
}

/// How often the leader moves shares to their targets, and channels are measured and checked for drift.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct AllocationConfig {
    /// Time between two moves of all shares to their targets; 0 means never.
    #[serde(deserialize_with = "Millis::or_zero")]
    pub rebalance_every: Millis,
    /// How often the sales of listings are measured.
    pub measure_every: Millis,
    /// How often channels are checked for drift. Listings that were read or set in the last half of that time are
    /// skipped. 0 means never.
    #[serde(deserialize_with = "Millis::or_zero")]
    pub reconcile_every: Millis,
}

impl Default for AllocationConfig {
    fn default() -> Self {
        Self {
            rebalance_every: Millis(3_600_000),
            measure_every: Millis(300_000),
            reconcile_every: Millis(600_000),
        }
    }
}

/// The locations of the ledger. They only apply to a new cluster. Later they are changed through the API.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Ledger {
    /// Locations, in the order in which stock is taken from them if a request names none.
    pub locations: Vec<String>,
}

impl Ledger {
    /// Checks the locations, and returns the default one.
    fn check(&self, error: &mut impl FnMut(&str, String)) -> String {
        let long = |name: &&String| !(1..=NAME_LEN_MAX).contains(&name.len());
        if self.locations.is_empty() || self.locations.len() > LOCATIONS_MAX {
            error("locations", format!("ledger.locations: between 1 and {LOCATIONS_MAX}"));
        }
        if let Some(name) = self.locations.iter().find(long) {
            let message = format!("ledger.locations: {name:?} has not 1 to {NAME_LEN_MAX} bytes");
            error("locations", message);
        }
        self.locations.first().cloned().unwrap_or_default()
    }
}

impl Default for Ledger {
    fn default() -> Self {
        Self { locations: vec!["main".into()] }
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeIdentity {
    /// Unique in the cluster, never reused.
    pub id: u64,
    pub region: String,
    pub data_dir: PathBuf,
    /// The cluster's name. A data directory of another cluster is refused.
    #[serde(default = "default_cluster")]
    pub cluster: String,
}

fn default_cluster() -> String {
    "stockraft".into()
}

/// The addresses that a node listens on.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Listen {
    /// Webhooks, feed uploads and checkouts.
    pub public: SocketAddr,
    /// API and metrics.
    pub admin: SocketAddr,
    /// Raft and forwarded commands.
    pub peer: SocketAddr,
    /// The address that other nodes connect to; `peer` by default.
    pub peer_advertised: Option<String>,
    /// The address that people use for the API; `admin` by default.
    pub admin_advertised: Option<String>,
    /// The addresses at which shops reach `public`; see [`Config::public_urls`].
    pub public_urls: Option<Vec<String>>,
    /// True if `public` serves the console too.
    pub public_console: bool,
    /// The reverse proxies in front of the console and the API.
    pub trusted_proxies: TrustedProxies,
}

impl Default for Listen {
    fn default() -> Self {
        let on = |port| SocketAddr::from(([127, 0, 0, 1], port));
        Self {
            public: on(8080),
            admin: on(8081),
            peer: on(8082),
            peer_advertised: None,
            admin_advertised: None,
            public_urls: None,
            public_console: false,
            trusted_proxies: TrustedProxies::default(),
        }
    }
}

/// Access to the admin listener.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct AdminConfig {
    /// Tokens with their scopes.
    pub tokens: Vec<AdminToken>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdminToken {
    pub name: String,
    pub secret: Secret,
    pub scopes: Vec<Scope>,
}

/// The operations that a token allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Scope {
    /// Read everything.
    Read,
    /// Count, receive, transfer and take returns. `Write` includes it.
    Stock,
    /// Publish, lease and finish messages. `Write` includes it.
    Queue,
    /// Change stock and mappings.
    Write,
    /// Change the cluster.
    Admin,
}

/// How webhooks are accepted.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct IngestConfig {
    /// When a webhook is answered 200.
    pub ack: Ack,
    /// How long delivery keys are kept, unless a channel says otherwise.
    pub dedup_window: Millis,
    /// The largest accepted body.
    pub max_body: ByteSize,
    /// The largest file of an import or a feed.
    pub max_file: ByteSize,
    /// True if dead letters keep buyers' personal data.
    pub keep_raw: bool,
    /// Most connections at once.
    pub max_connections: usize,
    /// How long a request may take to arrive.
    pub request_timeout: Millis,
    /// How long `ack = "quorum"` waits for the commit.
    pub quorum_timeout: Millis,
    /// Bytes of deliveries that may wait for their commit. Beyond it, webhooks are answered 503.
    pub inbox_max: ByteSize,
    /// How long deliveries are kept after their commit.
    pub inbox_keep: Millis,
    /// Free disk space below which webhooks are answered 503.
    pub min_free_disk: ByteSize,
}

impl Default for IngestConfig {
    fn default() -> Self {
        const DAY: u64 = 24 * 60 * 60 * 1000;
        Self {
            ack: Ack::Local,
            dedup_window: Millis(7 * DAY),
            max_body: ByteSize(1 << 20),
            max_file: ByteSize(FILE_BYTES_MAX),
            keep_raw: false,
            max_connections: 4096,
            request_timeout: Millis(10_000),
            quorum_timeout: Millis(4_000),
            inbox_max: ByteSize(1 << 30),
            inbox_keep: Millis(DAY),
            min_free_disk: ByteSize(256 << 20),
        }
    }
}

/// When a webhook is answered 200.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Ack {
    /// Once it is on this node's disk.
    Local,
    /// Once it is committed.
    Quorum,
}

/// Settings of Raft.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct RaftConfig {
    /// Time between heartbeats. It must exceed the round trip to the farthest node.
    pub heartbeat: Millis,
    /// If it is set, a killed leader is replaced after three to four times this time. Without it, the measured round
    /// trips decide.
    pub election: Option<Millis>,
    /// Log entries between snapshots.
    pub snapshot_every: u64,
    /// Log entries that are kept behind a snapshot, for nodes that are slightly behind.
    pub keep_log: u64,
    /// Bytes that may be on their way to one follower: at least bandwidth × round trip.
    pub append_window: ByteSize,
    /// Most segments of one inbox that may wait for a commit at once. The measured round trips usually allow fewer.
    pub segments_outstanding: usize,
}

impl Default for RaftConfig {
    fn default() -> Self {
        Self {
            heartbeat: Millis(500),
            election: None,
            snapshot_every: 50_000,
            keep_log: 10_000,
            append_window: ByteSize(8 << 20),
            segments_outstanding: 4096,
        }
    }
}

/// When a node reports that it is ready.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Ready {
    /// Most log entries that its replica may be behind.
    pub max_lag: u64,
    /// How long it continues after it was told to stop, while `/readyz` answers 503.
    #[serde(deserialize_with = "Millis::or_zero")]
    pub stop_delay: Millis,
}

impl Default for Ready {
    fn default() -> Self {
        Self { max_lag: 100_000, stop_delay: Millis(0) }
    }
}

impl Config {
    /// This node as a member of the cluster.
    #[must_use]
    pub fn member(&self) -> cluster::Member {
        let listen = &self.listen;
        let or_own = |advertised: &Option<String>, own: SocketAddr| {
            advertised.clone().unwrap_or_else(|| own.to_string())
        };
        cluster::Member {
            id: self.node.id,
            region: self.node.region.clone(),
            peer: or_own(&listen.peer_advertised, listen.peer),
            admin: or_own(&listen.admin_advertised, listen.admin),
        }
    }

    /// The addresses at which shops reach this node: by default its ACME domains, or a plain listener on loopback.
    #[must_use]
    pub fn public_urls(&self) -> BTreeSet<String> {
        let public = self.listen.public;
        match (&self.listen.public_urls, &self.public_tls) {
            (Some(urls), _) => urls.iter().map(|url| canonical_url(url)).collect(),
            (None, Some(tls)) => {
                let domains = tls.acme.iter().flat_map(|acme| &acme.domains);
                domains.map(|domain| format!("https://{domain}")).collect()
            }
            (None, None) if public.ip().is_loopback() => [format!("http://{public}")].into(),
            (None, None) => BTreeSet::new(),
        }
    }

    /// The first of those addresses that hosted shops can use.
    #[must_use]
    pub fn public_https_url(&self) -> Option<String> {
        self.public_urls().into_iter().find(|url| url.starts_with("https://"))
    }

    /// The address of the console on the public listener, if it is served there.
    #[must_use]
    pub fn public_console_url(&self) -> Option<String> {
        if self.listen.public_console { self.public_https_url() } else { None }
    }

    /// Returns true if the console has the certificate that shops trust.
    #[must_use]
    pub fn console_has_public_certificate(&self) -> bool {
        let is_shared =
            self.listen.public_console || self.admin_tls.as_ref().is_some_and(|tls| tls.use_public);
        is_shared
            && self.public_tls.as_ref().is_some_and(|tls| tls.acme.is_some() || tls.cert.is_some())
    }

    /// Reads and checks a file. Returns all errors that could be found, each with its line.
    pub fn load(path: &Path) -> Result<Self, ConfigErrors> {
        let text = std::fs::read_to_string(path).map_err(|error| {
            ConfigErrors::of(
                path,
                vec![ConfigError { line: None, message: format!("cannot read it: {error}") }],
            )
        })?;
        Self::parse(&text, path)
    }

    /// Parses and checks a text. `path` names it in errors, and relative paths in it start there.
    pub fn parse(text: &str, path: &Path) -> Result<Self, ConfigErrors> {
        let mut config: Self = faults::deserialize(text).map_err(|f| ConfigErrors::of(path, f))?;
        let mut errors = Vec::new();
        let mut error = |at: &str, message: String| {
            errors.push(ConfigError { line: faults::line_of(text, at), message });
        };
        with_plain_http(config.outgoing.plain_http.clone(), || config.check(path, &mut error));
        config.written = WrittenSettings::of(text, path);
        if errors.is_empty() { Ok(config) } else { Err(ConfigErrors::of(path, errors)) }
    }

    fn check(&mut self, path: &Path, error: &mut impl FnMut(&str, String)) {
        let private = is_private_file(path);
        for token in &mut self.admin.tokens {
            if let Err(reason) = token.secret.resolve(path, private) {
                error(&format!("\"{}\"", token.name), format!("token {:?}: {reason}", token.name));
            }
        }
        if let Some(backup) = &mut self.backup {
            for (key, reason) in backup.check(path, private) {
                error(key, reason);
            }
        }
        self.console.check(error);
        self.notify.check(path, private, error);
        let main = self.ledger.check(error);
        for channel in self.channels.iter_mut().filter(|channel| channel.location.is_empty()) {
            channel.location.clone_from(channel.sells_from.first().unwrap_or(&main));
        }
        self.check_sums(&main, error);
        check_channels(&mut self.channels, path, private, error);
        queue::check(self, path, private, error);
        let names: Vec<&str> = self.channels.iter().map(|c| c.name.as_str()).collect();
        for (at, message) in policies::check(&self.policies, &names) {
            error(&at, message);
        }
        self.check_node(path, error);
    }

    /// Refuses a location in `sells_from` that the file does not name otherwise. A misspelt one would show nothing.
    fn check_sums(&self, main: &String, error: &mut impl FnMut(&str, String)) {
        let plain = self.channels.iter().filter(|channel| channel.sells_from.is_empty());
        let of_erps = self.channels.iter().flat_map(ChannelConfig::erp_locations);
        let names =
            plain.map(|channel| &channel.location).chain(of_erps).chain(&self.ledger.locations);
        let names: Vec<&str> = names.chain([main]).map(String::as_str).collect();
        for ChannelConfig { name, sells_from, .. } in &self.channels {
            for location in sells_from.iter().filter(|location| !names.contains(&location.as_str()))
            {
                let near = nearest(location, names.iter().copied());
                let fix = near.map_or("add it to ledger.locations".into(), |near| {
                    format!("did you mean {near:?}?")
                });
                error(
                    "sells_from",
                    format!(
                        "channel {name:?}: sells_from: there is no location {location:?}; {fix}"
                    ),
                );
            }
        }
    }

    fn check_node(&mut self, path: &Path, error: &mut impl FnMut(&str, String)) {
        if self.node.id == 0 {
            error("id", "node.id: 0 is no id, use 1 or more".into());
        }
        for url in self.listen.public_urls.iter().flatten() {
            if let Err(reason) = check_base_url(url) {
                error("public_urls", format!("listen.public_urls: {reason}"));
            } else if url.contains('@') {
                error("public_urls", "listen.public_urls: leave out user and password".into());
            }
        }
        if self.peer_tls.is_none() && !self.listen.peer.ip().is_loopback() {
            let message = "listen.peer: peers beyond loopback need [peer_tls]; \
                           `stockraft setup` writes a config that has it";
            error("peer", message.into());
        }
        // A body that cannot be parsed is stored as a whole, in one log entry.
        if !(1024..=BODY_BYTES_MAX).contains(&self.ingest.max_body.0) {
            error("max_body", "ingest.max_body: between 1KiB and 4MiB".into());
        }
        if !(1024..=FILE_BYTES_MAX).contains(&self.ingest.max_file.0) {
            error("max_file", "ingest.max_file: between 1KiB and 512MiB".into());
        }
        let window = types::limits::MINUTE_MS..=types::limits::DEDUP_WINDOW_MAX_MS;
        if !window.contains(&self.ingest.dedup_window.0) {
            error("dedup_window", "ingest.dedup_window: between 1m and 90d".into());
        }
        if self.raft.election.is_some_and(|election| election.0 < 2 * self.raft.heartbeat.0) {
            error("election", "raft.election: must be at least twice raft.heartbeat".into());
        }
        if let Some(message) = self.log.check() {
            error("filter", message);
        }
        self.outgoing.check(path, error);
        if let Some(tls) = &mut self.peer_tls {
            tls.check(path, error);
        }
        for (section, tls) in
            [("admin_tls", &mut self.admin_tls), ("public_tls", &mut self.public_tls)]
        {
            if let Some(tls) = tls {
                tls.check(section, self.peer_tls.is_some(), path, error);
            }
        }
    }

    /// The definitions of the channels for the cluster, without secrets.
    #[must_use]
    pub fn definitions(&self) -> BTreeMap<String, types::channel::Definition> {
        let define = |channel: &ChannelConfig| channel.definition(self.ingest.dedup_window.0);
        self.channels.iter().map(|channel| (channel.name.clone(), define(channel))).collect()
    }

    /// Hints about settings that are allowed but often a mistake, such as an API without a location.
    #[must_use]
    pub fn notes(&self) -> Vec<String> {
        let mut notes = std::collections::BTreeSet::new();
        for channel in &self.channels {
            let places = channel.kind.settings.needs_location_id;
            if places && channel.api.as_ref().is_some_and(|api| api.location_id.is_none()) {
                let name = &channel.name;
                let fix = "each listing's mapping must name one";
                notes.insert(format!("channel {name:?}: api has no location_id, so {fix}"));
            }
        }
        if self.admin_tls.is_none() && !self.listen.admin.ip().is_loopback() {
            let fix = "add [admin_tls], unless a proxy or the network protects it";
            notes.insert(format!(
                "listen.admin: tokens reach {} without TLS; {fix}",
                self.listen.admin
            ));
        }
        notes.into_iter().collect()
    }

    /// Adds the channels that are stored in the cluster. A channel of the file takes precedence over one of the same
    /// name.
    #[must_use]
    pub fn with_connected(mut self, connected: &[ChannelConfig]) -> Self {
        for channel in connected {
            if self.channel(&channel.name).is_none() {
                self.written.record_connection(&channel.name, channel.connection_version);
                self.channels.push(channel.clone());
            }
        }
        self
    }

    /// The channel with this name, with its secrets.
    #[must_use]
    pub fn channel(&self, name: &str) -> Option<&ChannelConfig> {
        self.channels.iter().find(|channel| channel.name == name)
    }
}

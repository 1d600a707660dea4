//! The parts of a node that read its config. They can switch to another config while the node runs.
//!
//! A part whose settings changed is stopped and started again, as in a restart of the node, so it cannot rely on data
//! in memory. The listeners stay open, and use the new config for their next request.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster::Clock;
use tokio::sync::{Mutex, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::{STOP, Sources, follow_outgoing, outgoing_authorities, router};
use api::{AdminApi, AdminParts};
use config::{ChannelConfig, Config, SettingScope, WrittenSettings};
use node::backup;
use node::identity;
use node::inbox::accept::Intake;
use node::leader::chores;
use node::leader::velocity;
use node::listen::Listener;
use node::place_in_file;
use node::queue::endpoint::{self, Endpoint};
use node::replica::cluster_view::ClusterView as _;
use node::replica::lull::Lull;
use node::rotation::Rotator;
use node::webhook::issuers::Issuers;
use node::webhook::{self, WebhookServer};
use runtime::task;
use state::Command;
use state::channel::connections::Connection;

/// The shortest time between two looks at the connections.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// The time between two requests for a missing key.
const KEYS_PAUSE: Duration = Duration::from_secs(1);

/// All parts of a node that depend on its config.
pub struct NodeParts {
    /// The shared state of the API, which also has everything that the parts need.
    admin: AdminApi,
    clock: Clock,
    tasks: TaskTracker,
    stop: CancellationToken,
    webhooks: watch::Sender<Arc<WebhookServer>>,
    api: watch::Sender<api::Api>,
    sessions: console::Sessions,
    running: Mutex<RunningParts>,
}

struct RunningParts {
    /// The config file, as far as it applies.
    file: Config,
    /// The channels that the cluster keeps.
    connected: Vec<ChannelConfig>,
    /// Both together, with the cluster's settings.
    config: Arc<Config>,
    /// The settings with which the node started.
    started: WrittenSettings,
    /// True if the parts wait for the end of a replay.
    is_replaying: bool,
    parts: BTreeMap<PartName, RunningPart>,
}

/// A part that can be started and stopped separately.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum PartName {
    Channel(String),
    Endpoint(String),
    Chores,
    Velocities,
    Erasure,
    Backups,
    Attention,
    Certificates,
}

struct RunningPart {
    /// The settings with which it was started.
    settings: WrittenSettings,
    stop: CancellationToken,
    tasks: TaskTracker,
}

impl PartName {
    /// The parts for a config, each with the settings that it reads.
    fn all(config: &Config) -> BTreeMap<Self, WrittenSettings> {
        let settings = |sections: &[&str]| config.written.sections(sections);
        let channels = config.channels.iter().map(|channel| {
            let own = format!("channel.{}", channel.name);
            // These sections decide how deliveries of the channel are received, stored and published, and how often it is read.
            let settings =
                settings(&[&own, "ingest", "queue", "route", "public_tls", "allocation"]);
            (Self::Channel(channel.name.clone()), settings)
        });
        let endpoints = config.endpoints.iter().map(|endpoint| {
            let own = format!("endpoint.{}", endpoint.name);
            (Self::Endpoint(endpoint.name.clone()), settings(&[&own]))
        });
        let seeds = ["allocation", "topic", "channel", "policy", "ledger", "ingest"];
        let others = [
            (Self::Chores, settings(&seeds)),
            (Self::Erasure, settings(&["ingest"])),
            (Self::Velocities, settings(&["allocation"])),
            (Self::Backups, settings(&["backup"])),
            (Self::Attention, settings(&["notify", "channel", "backup"])),
            (Self::Certificates, settings(&["peer_tls", "admin_tls", "public_tls"])),
        ];
        channels.chain(endpoints).chain(others).collect()
    }
}

impl NodeParts {
    /// Starts all parts and the listeners.
    pub(super) async fn start(
        admin: AdminApi,
        clock: Clock,
        public: Listener,
        api: Listener,
        tasks: TaskTracker,
        stop: CancellationToken,
    ) -> Arc<Self> {
        let file = Config::clone(&admin.config);
        // Stored channels and settings must apply from the first request on: requests have waited at the ports since they
        // were bound, and WooCommerce never repeats a webhook.
        let names: Vec<String> = admin
            .member()
            .read_outline(|data| data.connections.by_channel.keys().cloned().collect());
        let connected: Vec<ChannelConfig> =
            names.iter().filter_map(|name| admin.vault.channel(name).ok()).collect();
        let config = file.clone().with_connected(&connected);
        let config = Arc::new(config.with_stored(&admin.vault.settings()));
        let configured = admin.with_config(Arc::clone(&config));
        let issuers = Arc::new(Issuers::new(&config.channels, &config.node.data_dir));
        let webhooks = watch::Sender::new(Arc::new(webhooks(&configured, issuers)));
        let sessions = console::Sessions::default();
        let apis = watch::Sender::new(admin_routes(configured, &sessions));
        let feeds = api::public(apis.subscribe());
        let pages = api::public_console(apis.subscribe());
        task::spawn_in(
            &tasks,
            webhook::serve(public, webhooks.subscribe(), feeds, pages, stop.child_token()),
        );
        let fetch = Box::pin(api::fetch_feeds(apis.subscribe()));
        task::spawn_in(&tasks, stop.child_token().run_until_cancelled_owned(fetch));
        let upkeep = Box::pin(api::access::upkeep(apis.subscribe()));
        task::spawn_in(&tasks, stop.child_token().run_until_cancelled_owned(upkeep));
        task::spawn_in(&tasks, api::serve(api, apis.subscribe(), stop.child_token()));
        let started = file.written.clone();
        let (is_replaying, parts) = (false, BTreeMap::new());
        let running = RunningParts { file, connected, config, started, is_replaying, parts };
        let running = Mutex::new(running);
        let parts = Self { admin, clock, tasks, stop, webhooks, api: apis, sessions, running };
        parts.follow(&mut *parts.running.lock().await).await;
        Arc::new(parts)
    }

    /// The reasons why this node cannot take webhooks and writes now.
    #[must_use]
    pub fn unready_reasons(&self) -> Vec<String> {
        self.admin.unready_reasons()
    }

    /// How long the node continues after a signal to stop, while `/readyz` answers 503.
    pub(super) fn stop_delay(&self) -> Duration {
        self.webhooks.borrow().config.ready.stop_delay.duration()
    }

    /// Switches to a config that was read again, and logs which settings need a restart or the API. After an error, the old
    /// config stays in use.
    pub async fn reload(&self, read: Result<Config, String>) -> Result<(), String> {
        let outcome = async { self.take_over(read?).await }.await;
        self.admin
            .metrics
            .fitness
            .reloaded(outcome.as_ref().err().map(|reason| reason.replace('\n', "; ")));
        outcome
    }

    async fn take_over(&self, mut config: Config) -> Result<(), String> {
        let mut running = self.running.lock().await;
        let before = running.file.clone();
        let has_tls = before.peer_tls.is_some();
        let turns_tls = has_tls != config.peer_tls.is_some();
        (config.node, config.listen) = (before.node.clone(), before.listen.clone());
        config.raft = before.raft.clone();
        if turns_tls {
            config.peer_tls.clone_from(&before.peer_tls);
        }
        outgoing_authorities(&config)?;
        self.admin.tls.reload(&config, &self.admin.raft)?;
        follow_outgoing(&config)?;
        let keys = |changed: BTreeSet<String>, scope| {
            let keys = changed.into_iter().filter(|key| scope_of(key, turns_tls) == scope);
            keys.collect::<Vec<_>>().join(", ")
        };
        let changed = || before.written.changed(&config.written);
        let running_keys = keys(changed(), SettingScope::Running);
        tracing::info!(changed = running_keys, "the config was read again");
        let cluster_keys = keys(changed(), SettingScope::Cluster);
        if !cluster_keys.is_empty() {
            tracing::warn!(
                keys = cluster_keys,
                "these settings belong to the cluster: the API changes them, not the file"
            );
        }
        let start_keys = keys(running.started.changed(&config.written), SettingScope::Start);
        if !start_keys.is_empty() {
            tracing::warn!(keys = start_keys, "these settings need a restart of this node");
        }
        running.file = config;
        self.switch(&mut running).await;
        Ok(())
    }

    /// Follows the channels and the settings that the cluster keeps. Asks the members for a key that this node lacks.
    pub(super) async fn follow_connections(self: Arc<Self>) {
        let (vault, mut changed) = (&self.admin.vault, self.admin.read().watch());
        let mut followed = BTreeMap::new();
        // `None` if the start has used stored channels or settings, which may have changed since.
        let mut stored = {
            let running = self.running.lock().await;
            (running.connected.is_empty() && running.config.stored.used.is_empty())
                .then(BTreeMap::new)
        };
        loop {
            changed.borrow_and_update();
            let (index, is_replaying) = {
                let replica = self.admin.read();
                (replica.index(), replica.is_replaying())
            };
            let settings = vault.settings();
            let lacks_key = settings.values().any(Option::is_none);
            // The version of each connection; `None` while its key is missing.
            let versions: BTreeMap<String, Option<u64>> =
                self.admin.member().read_outline(|data| {
                    let version = |connection: &Connection| {
                        vault
                            .keys
                            .fits(&connection.settings.credentials)
                            .then_some(connection.version)
                    };
                    data.connections
                        .by_channel
                        .iter()
                        .map(|(name, connection)| (name.clone(), version(connection)))
                        .collect()
                });
            let was_replaying = self.running.lock().await.is_replaying;
            if is_replaying != was_replaying
                || versions != followed
                || stored.as_ref() != Some(&settings)
            {
                let open = |name: &String| {
                    vault
                        .channel(name)
                        .inspect_err(|reason| tracing::warn!(channel = name, "{reason}"))
                        .ok()
                };
                let mut running = self.running.lock().await;
                running.connected = versions.keys().filter_map(open).collect();
                self.switch(&mut running).await;
                (followed, stored) = (versions, Some(settings));
            }
            self.admin.settings_applied.send_replace(index);
            if lacks_key || followed.values().any(Option::is_none) {
                vault.exchange_keys().await;
                tokio::time::sleep(KEYS_PAUSE).await;
            } else if changed.changed().await.is_ok() {
                tokio::time::sleep(CHECK_INTERVAL).await;
            } else {
                return;
            }
        }
    }

    /// Makes the listeners and the parts use the file, the connected channels and the settings as they are now.
    async fn switch(&self, running: &mut RunningParts) {
        let config = running.file.clone().with_connected(&running.connected);
        let config = Arc::new(config.with_stored(&self.admin.vault.settings()));
        let before = std::mem::replace(&mut running.config, config);
        let admin = self.admin.with_config(Arc::clone(&running.config));
        let channels = |config: &Config| config.written.sections(&["channel"]);
        let issuers = if channels(&before) == channels(&running.config) {
            Arc::clone(&self.webhooks.borrow().issuers)
        } else {
            Arc::new(Issuers::new(&admin.config.channels, &admin.config.node.data_dir))
        };
        // Both are created before either is replaced, so that secrets and tokens change together.
        let (webhooks, api) = (webhooks(&admin, issuers), admin_routes(admin, &self.sessions));
        self.webhooks.send_replace(Arc::new(webhooks));
        drop(self.api.send_replace(api));
        self.follow(running).await;
    }

    /// Stops the parts whose settings changed or are gone, and starts the missing ones.
    async fn follow(&self, running: &mut RunningParts) {
        // During a replay, the parts would act on a state that may be months old.
        running.is_replaying = self.admin.read().is_replaying();
        let desired =
            if running.is_replaying { BTreeMap::new() } else { PartName::all(&running.config) };
        let is_outdated =
            |(name, part): &(&PartName, &RunningPart)| desired.get(name) != Some(&part.settings);
        let outdated: Vec<_> =
            running.parts.iter().filter(is_outdated).map(|(name, _)| name.clone()).collect();
        for name in &outdated {
            if let Some(part) = running.parts.get(name) {
                part.stop.cancel();
            }
        }
        for name in outdated {
            let Some(part) = running.parts.remove(&name) else { continue };
            if tokio::time::timeout(STOP, part.tasks.wait()).await.is_err() {
                tracing::warn!(part = ?name, "it still works by the old config");
            }
            if let (PartName::Channel(channel), false) = (name, running.is_replaying) {
                self.end_rest(channel);
            }
        }
        for (name, settings) in desired {
            if !running.parts.contains_key(&name) {
                let (stop, tasks) = (self.stop.child_token(), TaskTracker::new());
                self.start_part(&name, &running.config, &tasks, &stop);
                tasks.close();
                let ended = tasks.clone();
                task::spawn_in(&self.tasks, async move { ended.wait().await });
                running.parts.insert(name, RunningPart { settings, stop, tasks });
            }
        }
    }

    /// Ends the pause after refused credentials, because the channel's new settings may have valid ones. A pause that a
    /// person set stays.
    fn end_rest(&self, channel: String) {
        let member = self.admin.member();
        let rests = member.read_state(|state| {
            state.data().channels.get(&channel).is_some_and(|channel| channel.paused.is_some())
        });
        if rests {
            let resume = Command::Resume { channel, owner: true };
            // If this fails, the pause ends by its time.
            task::spawn_in(&self.tasks, async move { drop(member.propose(&resume, STOP).await) });
        }
    }

    fn start_part(
        &self,
        name: &PartName,
        config: &Arc<Config>,
        tasks: &TaskTracker,
        stop: &CancellationToken,
    ) {
        let AdminParts { raft, metrics, topics, .. } = &*self.admin;
        let member = self.admin.member();
        let (node, stop) = (config.node.id, || stop.child_token());
        let (clock, metrics) = (Arc::clone(&self.clock), Arc::clone(metrics));
        match name {
            PartName::Channel(name) => {
                let Some(channel) = config.channel(name) else { return };
                let intake = &self.webhooks.borrow().intake.clone();
                let (member, clock, node_metrics) = (&member, &clock, &metrics);
                let reconcile_every = config.allocation.reconcile_every.0;
                Sources { reconcile_every, node, member, clock, intake, metrics: node_metrics }
                    .start(channel, tasks, &stop);
                let (urls, metrics) = (config.public_urls(), Arc::clone(node_metrics));
                let announce =
                    webhook::announce::run(channel.clone(), urls, member.clone(), metrics);
                task::spawn_in(tasks, stop().run_until_cancelled_owned(Box::pin(announce)));
                let place = place_in_file::run(channel.clone(), node, member.clone());
                task::spawn_in(tasks, stop().run_until_cancelled_owned(Box::pin(place)));
            }
            PartName::Endpoint(name) => {
                let endpoint_config =
                    config.endpoints.iter().find(|endpoint| endpoint.name == *name);
                let Some(endpoint) = endpoint_config else { return };
                let (config, topics) = (endpoint.clone(), topics.clone());
                let endpoint = Endpoint { config, node, cluster: member, topics, clock, metrics };
                let send = Box::pin(endpoint::run(endpoint, stop()));
                task::spawn_in(tasks, identity::when_active(self.admin.member(), stop(), send));
            }
            PartName::Chores => {
                task::spawn_in(tasks, chores::run(Arc::clone(config), member, clock, stop()));
            }
            PartName::Erasure => {
                let erase = Box::pin(node::erasure::run(member, config.ingest.keep_raw));
                task::spawn_in(tasks, stop().run_until_cancelled_owned(erase));
            }
            PartName::Velocities => {
                let eyes = (clock, metrics);
                task::spawn_in(tasks, velocity::run(node, config.allocation, member, eyes, stop()));
            }
            PartName::Attention => {
                let admin = self.admin.with_config(Arc::clone(config));
                task::spawn_in(tasks, Box::pin(api::run_tasks(admin, stop())));
            }
            PartName::Certificates => {
                let (config, tls) = (Arc::clone(config), self.admin.tls.clone());
                let renew = tls.clone().run(Arc::clone(&config), raft.clone(), stop());
                task::spawn_in(tasks, Box::pin(renew));
                let rotator =
                    Rotator { config, cluster: member, vault: self.admin.vault.clone(), tls };
                task::spawn_in(tasks, stop().run_until_cancelled_owned(Box::pin(rotator.run())));
            }
            PartName::Backups => {
                task::spawn_in(
                    tasks,
                    back_up(self.admin.with_config(Arc::clone(config)), clock, stop()),
                );
            }
        }
    }
}

/// Makes the scheduled backups, but none of a copy: they would push out those of its original.
async fn back_up(admin: AdminApi, clock: Clock, stop: CancellationToken) {
    let run = || {
        let (config, metrics) = (Arc::clone(&admin.config), Arc::clone(&admin.metrics));
        let keys = Arc::clone(&admin.vault.keys);
        Box::pin(backup::run(
            config,
            admin.member(),
            keys,
            Arc::clone(&clock),
            metrics,
            stop.clone(),
        ))
    };
    let member = admin.member();
    tokio::select! {
        biased;
        () = identity::becomes_copy(&member) => admin.metrics.backup.expected_at(None),
        () = run() => return,
    }
    identity::when_active(member, stop.clone(), run()).await;
}

/// The time from which a changed key applies. A node decides only at its start whether it uses TLS between peers.
fn scope_of(key: &str, turns_tls: bool) -> SettingScope {
    if key.starts_with("peer_tls.") && turns_tls {
        return SettingScope::Start;
    }
    SettingScope::of(key)
}

/// The API and the console, with the config in `admin`.
fn admin_routes(admin: AdminApi, sessions: &console::Sessions) -> api::Api {
    let config = Arc::clone(&admin.config);
    let router = console::beside(
        api::routed(admin.clone()),
        config,
        sessions.clone(),
        api::imports::spooled,
        Arc::clone(&admin.console_visited),
    );
    api::Api::new(admin, router)
}

/// The server for webhooks, with the config in `admin`.
fn webhooks(admin: &AdminApi, issuers: Arc<Issuers>) -> WebhookServer {
    // The new config may name a site that was unknown.
    for channel in &admin.config.channels {
        admin.metrics.notes.set(&channel.name, node::metrics::notes::ChannelWork::Sender, None);
    }
    let AdminParts { config, raft, replica, inbox, metrics, .. } = &**admin;
    let intake = Intake::new(inbox.clone(), &config.ingest, raft.removed());
    let known_channels = admin.read().known_channels();
    let is_replaying = admin.read().replay_flag();
    WebhookServer {
        config: Arc::clone(config),
        intake: intake.publishing(router(config, replica)),
        lull: Lull::of(replica),
        known_channels,
        is_replaying,
        cluster: admin.member(),
        issuers,
        metrics: Arc::clone(metrics),
    }
}

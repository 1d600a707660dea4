//! `stockraft serve`: runs one node until it is told to stop.

use std::io::IsTerminal as _;
use std::num::NonZeroU16;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::{CommandError, logging};
use config::{Config, Listen};
use runtime::terminal::print_line;
use server::{FirstStart, Node, NodeParts};

/// The directory of a node that was started without a config. It also holds its config.
const NEWCOMER_DIR: &str = "stockraft-data";
/// The name of its config.
pub(super) const NEWCOMER_CONFIG: &str = "config.toml";
/// The name of that file after `setup --adopt`.
pub(super) const ADOPTED_CONFIG: &str = "config.toml.adopted";
/// Its timing, which suits no network.
pub(super) const NEWCOMER_TIMING: &str = "heartbeat = \"100ms\"\nelection = \"300ms\"\n";
/// The time between two checks of a starting node.
const READY_INTERVAL: Duration = Duration::from_millis(50);
/// The time after which a node logs why it is not ready.
const READY_PATIENCE: Duration = Duration::from_secs(10);

/// The ports of a node without `--config`. Its first start writes them into its config.
#[derive(Args, Clone, Copy, Default)]
#[group(conflicts_with = "config", multiple = true)]
pub(super) struct Ports {
    /// The port for webhooks. Defaults to that of the first start, or 8080.
    #[arg(long = "public-port", value_name = "PORT")]
    public: Option<NonZeroU16>,
    /// The port of the API and the console. Defaults to that of the first start, or 8081.
    #[arg(long = "admin-port", value_name = "PORT")]
    admin: Option<NonZeroU16>,
    /// The port for other nodes. Defaults to that of the first start, or 8082.
    #[arg(long = "peer-port", value_name = "PORT")]
    peer: Option<NonZeroU16>,
}

impl Ports {
    fn applied_to(self, mut listen: Listen) -> Listen {
        let addresses = [&mut listen.public, &mut listen.admin, &mut listen.peer];
        for (address, port) in addresses.into_iter().zip([self.public, self.admin, self.peer]) {
            address.set_port(port.map_or(address.port(), NonZeroU16::get));
        }
        listen
    }
}

pub(super) async fn run(
    path: Option<PathBuf>,
    ports: Ports,
    stop_with_stdin: bool,
) -> Result<(), CommandError> {
    logging::is_node();
    let failed = |error: &dyn std::error::Error| CommandError::Operation(error.to_string());
    let newcomer = path.is_none();
    let path = match path {
        Some(path) => path,
        None if Path::new(NEWCOMER_DIR).join(ADOPTED_CONFIG).exists() => {
            let reason = "`setup --adopt` has given this node a new config: start it with --config";
            return Err(CommandError::Usage(reason.into()));
        }
        None => newcomer_config(ports).map_err(|error| {
            CommandError::Operation(format!("cannot write {NEWCOMER_DIR}/config.toml: {error}"))
        })?,
    };
    let mut config =
        Config::load(&path).map_err(|errors| CommandError::Usage(errors.to_string()))?;
    logging::follow(&config.log);
    config.listen = ports.applied_to(config.listen);
    // A node that has lost its log must not begin an empty ledger, or a second cluster.
    let dir = &config.node.data_dir;
    let is_first_start = newcomer && FirstStart::is_due(dir);
    let greeting = is_first_start.then(|| welcome(&config, &path)).flatten();
    if is_first_start {
        let recorded =
            cluster::durable::create_dir(dir).and_then(|()| FirstStart::Found.record(dir));
        recorded.map_err(|error| CommandError::Operation(format!("{}: {error}", dir.display())))?;
    } else if newcomer && !dir.join("raft").exists() {
        tracing::error!(
            "this node has run before, and its Raft log is gone. Other members bring it up to date. A single node needs \
             `stockraft cluster restore FILE`, or `stockraft cluster init` for an empty ledger"
        );
    }
    for note in config.notes() {
        tracing::warn!("{note}");
    }
    // From here on a SIGHUP does not end the process any more.
    let hangups = signal(SignalKind::hangup()).ok();
    let member = config.member();
    let node = Box::pin(Node::start(config)).await.map_err(|error| failed(&error))?;
    tracing::info!(id = member.id, region = member.region, public = %node.public,
        admin = %node.admin, peer = member.peer, "listening");
    let running = node.parts();
    let announcement = runtime::task::spawn(announce(node.parts(), greeting));
    let stop = async {
        tokio::select! {
            () = reload_on_hangup(hangups, &path, &running) => {}
            () = stdin_closed(), if stop_with_stdin => {}
        }
    };
    let outcome = Box::pin(node.run(stop)).await;
    announcement.abort();
    outcome.map_err(CommandError::Operation)
}

/// Waits until the node takes webhooks and writes, and then says so.
async fn announce(parts: Arc<NodeParts>, greeting: Option<String>) {
    if tokio::time::timeout(READY_PATIENCE, until_ready(&parts)).await.is_err() {
        let reasons = parts.unready_reasons().join("; ");
        tracing::info!(why = reasons, "not ready yet");
        until_ready(&parts).await;
    }
    tracing::info!("ready");
    if let Some(text) = greeting {
        print_line(&text);
    }
}

async fn until_ready(parts: &NodeParts) {
    while !parts.unready_reasons().is_empty() {
        tokio::time::sleep(READY_INTERVAL).await;
    }
}

async fn stdin_closed() {
    // Any input is ignored. Only its end counts.
    let _ = tokio::io::copy(&mut tokio::io::stdin(), &mut tokio::io::sink()).await;
}

/// Reads the config again at each SIGHUP. Returns when the terminal is closed in which the node was started: then the
/// node must hand over and stop.
async fn reload_on_hangup(hangups: Option<Signal>, path: &Path, parts: &NodeParts) {
    let is_in_terminal = || std::io::stderr().is_terminal();
    let was_in_terminal = is_in_terminal();
    let Some(mut hangups) = hangups else { return std::future::pending().await };
    while hangups.recv().await.is_some() {
        if was_in_terminal && !is_in_terminal() {
            return;
        }
        let read = Config::load(path).map_err(|errors| errors.to_string());
        let log = read.as_ref().map(|config| config.log.clone()).unwrap_or_default();
        match parts.reload(read).await {
            Ok(()) => logging::follow(&log),
            Err(errors) => {
                for error in errors.lines() {
                    tracing::error!(
                        fault = error,
                        "the config has errors: the node goes on with the old one"
                    );
                }
            }
        }
    }
}

/// A new token or webhook secret.
pub(super) fn random_secret() -> std::io::Result<String> {
    let mut bytes = [0; 24];
    getrandom::fill(&mut bytes).map_err(std::io::Error::other)?;
    Ok(hex::encode(bytes))
}

/// Creates a config for a cluster of one node on loopback, with its own secrets, unless it exists.
fn newcomer_config(ports: Ports) -> std::io::Result<PathBuf> {
    let dir = Path::new(NEWCOMER_DIR);
    let path = dir.join(NEWCOMER_CONFIG);
    if path.is_file() {
        print_line(&format!("token and webhook secret are in {}", path.display()));
        return Ok(path);
    }
    let Listen { public, admin, peer, .. } = ports.applied_to(Listen::default());
    let (token, secret) = (random_secret()?, random_secret()?);
    let text = format!(
        "# A cluster of one on loopback. config.default.toml explains every setting.\n\
         [node]\nid = 1\nregion = \"local\"\ndata_dir = \"{NEWCOMER_DIR}\"\n\n\
         [listen]\npublic = \"{public}\"\nadmin = \"{admin}\"\npeer = \"{peer}\"\n\n\
         [raft]\n{NEWCOMER_TIMING}\n\
         [admin]\ntokens = [{{ name = \"me\", secret = \"{token}\", \
         scopes = [\"read\", \"write\", \"admin\"] }}]\n\n\
         [[channel]]\nname = \"demo\"\nkind = \"shopify\"\nsecrets = [\"{secret}\"]\n"
    );
    std::fs::create_dir_all(dir)?;
    cluster::durable::write_private(&path, text.as_bytes())?;
    Ok(path)
}

/// The secrets and addresses in a config that [`newcomer_config`] wrote.
fn welcome(config: &Config, path: &Path) -> Option<String> {
    let token = config.admin.tokens.first()?.secret.expose();
    let secret = config.channels.first()?.secrets.first()?.expose();
    let (public, admin) = (config.listen.public, config.listen.admin);
    let address = if admin == Listen::default().admin {
        String::new()
    } else {
        format!("export STOCKRAFT_NODE=http://{admin}\n")
    };
    Some(format!(
        "A cluster of one, on loopback. This is printed once; {} keeps it.\n\n\
         export STOCKRAFT_TOKEN={token}\n\
         export STOCKRAFT_DEMO_SECRET={secret}\n{address}\n\
         webhooks   http://{public}/webhooks/demo\n\
         console    http://{admin}/console/\n\n\
         To connect a shop: stockraft channel connect NAME\n",
        path.display()
    ))
}

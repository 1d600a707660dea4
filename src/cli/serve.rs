//! `stockraft serve`: runs one node until it is told to stop.

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};

use cluster::{InitError, Role};
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::{CommandError, logging};
use base::terminal::{say, terminated};
use config::Config;
use server::{Node, NodeParts};

/// The directory of a node that was started without a config. It also holds its config.
const NEWCOMER_DIR: &str = "stockraft-data";

pub(super) async fn run(path: Option<PathBuf>, stop_with_stdin: bool) -> Result<(), CommandError> {
    logging::is_node();
    let newcomer = path.is_none();
    let path = match path {
        Some(path) => path,
        None => newcomer_config().map_err(|error| {
            CommandError::Operation(format!("cannot write {NEWCOMER_DIR}/config.toml: {error}"))
        })?,
    };
    let config = Config::load(&path).map_err(|faults| CommandError::Usage(faults.to_string()))?;
    logging::follow(&config.log);
    for note in config.notes() {
        tracing::warn!("{note}");
    }
    // From here on a SIGHUP does not end the process any more.
    let hangups = signal(SignalKind::hangup()).ok();
    let member = config.member();
    let failed = |error: &dyn std::error::Error| CommandError::Operation(error.to_string());
    let node = Box::pin(Node::start(config)).await.map_err(|error| failed(&error))?;
    tracing::info!(id = member.id, region = member.region, public = %node.public,
        admin = %node.admin, peer = member.peer, "listening");
    if newcomer && node.raft().status().role == Role::Uninitialised {
        match node.raft().init(vec![member]).await {
            Ok(()) | Err(InitError::AlreadyInitialised) => {}
            Err(error) => return Err(failed(&error)),
        }
    }
    let parts = node.parts();
    let stop = async {
        tokio::select! {
            () = terminated() => {}
            () = reload_on_hangup(hangups, &path, &parts) => {}
            () = stdin_closed(), if stop_with_stdin => {}
        }
        tracing::info!("stopping");
    };
    Box::pin(node.run(stop)).await.map_err(CommandError::Operation)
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
        let read = Config::load(path).map_err(|faults| faults.to_string());
        let log = read.as_ref().map(|config| config.log.clone()).unwrap_or_default();
        match parts.reload(read).await {
            Ok(()) => logging::follow(&log),
            Err(faults) => {
                for fault in faults.lines() {
                    tracing::error!(
                        fault,
                        "the config has faults: the node goes on with the old one"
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
fn newcomer_config() -> std::io::Result<PathBuf> {
    let dir = Path::new(NEWCOMER_DIR);
    let path = dir.join("config.toml");
    if path.is_file() {
        say(&format!("token and webhook secret are in {}", path.display()));
        return Ok(path);
    }
    let (token, secret) = (random_secret()?, random_secret()?);
    let text = format!(
        "# A cluster of one on loopback. config.default.toml explains every setting.\n\
         [node]\nid = 1\nregion = \"local\"\ndata_dir = \"{NEWCOMER_DIR}\"\n\n\
         [raft]\nheartbeat = \"100ms\"\nelection = \"300ms\"\n\n\
         [admin]\ntokens = [{{ name = \"me\", secret = \"{token}\", \
         scopes = [\"read\", \"write\", \"admin\"] }}]\n\n\
         [[channel]]\nname = \"demo\"\nkind = \"shopify\"\nsecrets = [\"{secret}\"]\n"
    );
    std::fs::create_dir_all(dir)?;
    cluster::durable::write_private(&path, text.as_bytes())?;
    say(&format!(
        "A cluster of one, on loopback. This is printed once; {} keeps it.\n\n\
         export STOCKRAFT_TOKEN={token}\n\
         export STOCKRAFT_DEMO_SECRET={secret}\n\n\
         webhooks   http://127.0.0.1:8080/webhooks/demo\n\
         console    http://127.0.0.1:8081/console/\n\n\
         To connect a shop: stockraft channel connect NAME\n",
        path.display()
    ));
    Ok(path)
}

//! The file that says to which node a data directory belongs, and which releases may open it.

use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cluster::{StoppedNode, codec, durable};
use config::Config;
use node::credentials::ClusterKeys;
use node::replica::replay;
use serde::{Deserialize, Serialize};
use state::machine::versions::CURRENT;

use super::StartError;

pub(super) const IDENTITY: &str = "identity.json";
const IDENTITY_NEW: &str = "identity.json.new";
/// Release 0.2 knows no version in this file. It expects a number as `node`, and quotes any text that it finds there.
const FOR_RELEASE_0_2: &str =
    "this directory is of release 0.3 or later: install the release of the other nodes";

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Identity {
    /// Releases 0.1 and 0.2 wrote this.
    First { node: u64, cluster: String },
    /// The directory may hold data of this version of commands.
    Later { node: String, id: u64, cluster: String, command_version: u32 },
}

/// A data directory that belongs to this node.
pub(super) struct DataDir {
    dir: PathBuf,
    node: u64,
    cluster: String,
    /// The version of commands that the file names.
    version: u32,
}

impl DataDir {
    /// Claims the data directory for this node. Refuses one of another node or of a later release, before any store in
    /// it is opened.
    pub(super) fn claim(config: &Config) -> Result<Self, StartError> {
        let dir = &config.node.data_dir;
        let failed =
            |reason: String| StartError::DataDir { dir: dir.display().to_string(), reason };
        let io = |what: &str, error: std::io::Error| failed(format!("{what}: {error}"));
        create(dir).map_err(|error| io("cannot create it", error))?;
        let (node, cluster) = (config.node.id, config.node.cluster.clone());
        let this = Self { dir: dir.clone(), node, cluster, version: CURRENT };
        let bytes = match std::fs::read(dir.join(IDENTITY)) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                this.write().map_err(|error| io("cannot write it", error))?;
                return Ok(this);
            }
            Err(error) => return Err(io("cannot read it", error)),
        };
        let found = serde_json::from_slice(&bytes)
            .map_err(|error| failed(format!("{IDENTITY} cannot be read: {error}. If it is damaged, delete it: the node writes it again")))?;
        let (node, cluster, version) = match found {
            Identity::First { node, cluster } => (node, cluster, 1),
            Identity::Later { id, cluster, command_version, .. } => (id, cluster, command_version),
        };
        if node != this.node || cluster != this.cluster {
            return Err(failed(format!(
                "it belongs to node {node} of cluster {cluster:?}, this is node {} of cluster {:?}",
                this.node, this.cluster
            )));
        }
        if version > CURRENT {
            return Err(failed(
                "a later release wrote it: install the release of the other nodes".into(),
            ));
        }
        Ok(Self { version, ..this })
    }

    /// Closes the directory to earlier releases, unless it is too large to be upgraded. Call it before any store is written.
    pub(super) async fn upgrade(&self) -> Result<(), StartError> {
        if self.version == CURRENT {
            return Ok(());
        }
        let raft = self.dir.join("raft");
        if raft.join("log").exists() {
            let stopped = StoppedNode::open(&raft, self.node)?;
            let (snapshot, tail) = stopped.sizes().map_err(|error| self.failed(&error))?;
            stopped.close().await;
            // Each release has raised the format and the version by one.
            let format = u8::try_from(self.version + 1).unwrap_or(codec::FORMAT);
            replay::check_fits(format, snapshot, tail).map_err(|error| self.failed(&error))?;
        }
        self.write().map_err(|error| self.failed(&format!("cannot write it: {error}")))
    }

    /// The cluster's keys that this node has.
    pub(super) fn keys(&self) -> Result<Arc<ClusterKeys>, StartError> {
        ClusterKeys::open(&self.dir).map(Arc::new).map_err(|error| self.failed(&error))
    }

    fn failed(&self, reason: &dyn std::fmt::Display) -> StartError {
        StartError::DataDir { dir: self.dir.display().to_string(), reason: reason.to_string() }
    }

    /// Writes a new file and renames it, because a kill must not leave half of one behind.
    fn write(&self) -> std::io::Result<()> {
        let (node, cluster) = (FOR_RELEASE_0_2.into(), self.cluster.clone());
        let identity = Identity::Later { node, id: self.node, cluster, command_version: CURRENT };
        let new = self.dir.join(IDENTITY_NEW);
        std::fs::write(&new, serde_json::to_vec(&identity)?)?;
        std::fs::File::open(&new)?.sync_all()?;
        std::fs::rename(&new, self.dir.join(IDENTITY))?;
        durable::sync_dir(&self.dir)
    }
}

/// Creates a directory that only its owner may enter, since it holds orders and keys. An existing one that is open to
/// all users is closed. Access for a group alone is somebody's choice, and a sticky directory such as `/tmp` is shared.
fn create(dir: &Path) -> std::io::Result<()> {
    const OTHERS: u32 = 0o007;
    const STICKY: u32 = 0o1000;
    let is_new = !dir.exists();
    durable::create_dir(dir)?;
    let mode = std::fs::metadata(dir)?.permissions().mode();
    if mode & STICKY != 0 {
        tracing::warn!("the data directory is shared with other users: give the node its own");
    } else if (is_new || mode & OTHERS != 0)
        && let Err(error) = std::fs::set_permissions(dir, std::fs::Permissions::from_mode(0o700))
    {
        tracing::warn!(%error, "other users can read the data directory: run `chmod 700` on it");
    }
    Ok(())
}

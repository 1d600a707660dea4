//! The backup of a node that does not run. The log is replayed in a scratch directory beside the new file.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;

use cluster::{StoppedNode, durable};
use config::{BackupConfig, Config};
use tokio_util::sync::CancellationToken;

use super::{BackupKeys, Guard, Scratch, write};
use crate::credentials::ClusterKeys;
use crate::replica::Replica;

/// Writes a backup to a new file, and returns its last log index. `base` is an older backup that takes the place of the node's
/// snapshot and history. The log entries in `skip` are left out.
pub fn of_stopped_node(
    config: &Config,
    file: &Path,
    base: Option<&Path>,
    skip: BTreeSet<u64>,
) -> io::Result<u64> {
    let (data_dir, raft_dir) = (&config.node.data_dir, config.node.data_dir.join("raft"));
    if file.exists() {
        return Err(io::Error::other("it exists, and is not overwritten"));
    } else if fs::metadata(&raft_dir).map_err(about(&raft_dir))?.uid()
        != rustix::process::geteuid().as_raw()
    {
        // Opening a store writes files, which the node must be able to replace.
        return Err(io::Error::other(format!("run this as the owner of {}", data_dir.display())));
    }
    let node = StoppedNode::open(&raft_dir, config.node.id).map_err(io::Error::other)?;
    let scratch = Scratch::new(durable::beside(file, "replay"))?;
    let guard = Guard::new(&scratch.0, 0, CancellationToken::new());
    let open =
        |dir: &Path| Replica::open(&dir.join("state"), Arc::default()).map_err(io::Error::other);
    let [start, unfinished, snapshots] =
        ["base", "backup", "snapshots"].map(|name| scratch.0.join(name));
    if let Some(base) = base {
        write(&start, &guard, |to| unpack(config, base, to)).map_err(about(base))?;
    } else if !node.has_complete_log()? {
        let own = |to: &mut dyn Write| Ok(node.snapshot(&mut open(data_dir)?)?.write(to)?);
        write(&start, &guard, own).map_err(|error| {
            io::Error::other(format!("{error}. Name the newest good backup with --base"))
        })?;
    }
    let start = start.exists().then_some(start.as_path());
    let backup = node.replay(start, skip, &mut open(&scratch.0)?, &snapshots)?;
    write(&unfinished, &guard, |to| Ok(backup.write(to)?))?;
    fs::rename(unfinished, file)?;
    durable::sync_dir(&file.with_file_name("."))?;
    Ok(backup.index())
}

/// Copies a backup without its layers. An encrypted one needs the key in the config, or the node's cluster key.
fn unpack(config: &Config, file: &Path, to: &mut dyn Write) -> io::Result<()> {
    let own = config.backup.as_ref().map_or(Ok(None), BackupConfig::parsed_key);
    let keys = BackupKeys {
        backup: own.map_err(io::Error::other)?,
        recovery: ClusterKeys::open(&config.node.data_dir).ok().map(Arc::new),
    };
    io::copy(&mut keys.open(file)?, to).map(drop)
}

fn about(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::other(format!("{}: {error}", path.display()))
}

//! Scheduled backups of a node.
//!
//! A backup is streamed to a temporary name beside the older ones, and read back. Only then does it get its final name, and
//! older ones are removed. So there is a complete backup at any time.
//!
//! | module | job |
//! | --- | --- |
//! | `layers`, `envelope`, `seal` | compress and encrypt a backup |
//! | `verify` | checks it |
//! | `s3` | keeps it in a bucket |
//! | `guard`, `room` | keep it from filling the disk, and delete old ones from a full disk |
//! | `trial` | tries a new destination |
//! | `stopped` | backs up a node that does not run |

mod envelope;
mod guard;
mod layers;
mod room;
mod s3;
mod seal;
mod stopped;
mod trial;
mod verify;

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use cluster::{Clock, Role, durable};
use tokio_util::sync::CancellationToken;

use crate::credentials::ClusterKeys;
use crate::metrics::NodeMetrics;
use crate::replica::cluster_view::{ClusterMember, ClusterView as _};
use config::{Config, cron};
use room::Room;
use runtime::clock::rfc3339;

pub use guard::Guard;
pub use layers::{BackupKeys, BackupLayers, WRONG_RECOVERY_KEY, is_backup};
pub use s3::S3Bucket;
pub use stopped::of_stopped_node;
pub use trial::try_target;
pub use verify::{ScannedBackup, check, scan};

/// The directory in `data_dir` for files that are needed while a backup is made.
const SCRATCH: &str = "backup";
/// The file that remembers the time of the newest backup across restarts.
const DONE: &str = "backup.done";
/// The end of a backup's name.
pub const SUFFIX: &str = ".stockraft";
/// The further suffix of a file that is still being written.
const UNFINISHED: &str = ".part";
/// How often the clock is read. It may be set while a backup is awaited.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// Timeout of the read barrier before a backup, which waits until this node has applied all committed changes.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause before a failed backup is tried again.
const RETRY_MS: u64 = 10 * 60 * 1_000;

/// Makes backups until `stop`.
pub async fn run(
    config: Arc<Config>,
    member: ClusterMember,
    cluster_keys: Arc<ClusterKeys>,
    clock: Clock,
    node_metrics: Arc<NodeMetrics>,
    stop: CancellationToken,
) {
    let metrics = &node_metrics.backup;
    let Some(settings) = config.backup.clone() else {
        metrics.made_at(None);
        return metrics.expected_at(None);
    };
    let data_dir = config.node.data_dir.clone();
    let guard = Guard::new(&data_dir, config.ingest.min_free_disk.0, stop.clone());
    let maker = Maker { settings, data_dir, node: config.node.id, member, cluster_keys, guard };
    let to = &maker.settings.to;
    let work = async {
        let began = clock();
        // Ignore a time in the future, written under a wrong clock. It would postpone all backups until then.
        let mut last = maker.last_done().filter(|last| *last <= began);
        metrics.made_at(last);
        let mut is_requested = std::mem::take(&mut metrics.progress().is_requested);
        loop {
            let due = cron::next(&maker.settings.schedule, last.unwrap_or(began));
            // The schedule was parsed when the node started.
            let Ok(due) = due else { return };
            let due = if is_requested { began } else { due };
            metrics.expected_at(Some(due));
            while clock() < due || maker.member.raft.status().role == Role::Uninitialised {
                let left = Duration::from_millis(due.saturating_sub(clock()));
                tokio::time::sleep(left.clamp(Duration::from_millis(100), CHECK_INTERVAL)).await;
            }
            let now = clock();
            match maker.make(now).await {
                Ok(index) => {
                    (last, is_requested) = (Some(now), false);
                    metrics.made_at(last);
                    tracing::info!(index, to, "a backup was made and checked");
                    if let Err(reason) = maker.remove_old(now).await {
                        tracing::error!(why = reason, to, "an old backup stays");
                        metrics.failed(clock(), format!("an old backup stays: {reason}"));
                    }
                    if let Err(error) = durable::write_private(
                        &maker.data_dir.join(DONE),
                        now.to_string().as_bytes(),
                    ) {
                        tracing::warn!(%error, "{DONE} cannot be written");
                    }
                }
                Err(reason) => {
                    tracing::error!(why = reason, to, "no backup was made");
                    metrics.failed(clock(), reason);
                    metrics.progress().due_at = Some(clock() + RETRY_MS);
                    tokio::time::sleep(Duration::from_millis(RETRY_MS)).await;
                }
            }
        }
    };
    stop.run_until_cancelled(Box::pin(work)).await;
}

struct Maker {
    settings: config::BackupConfig,
    data_dir: PathBuf,
    node: u64,
    member: ClusterMember,
    cluster_keys: Arc<ClusterKeys>,
    guard: Guard,
}

/// A directory that is removed with all its files when this is dropped.
struct Scratch(PathBuf);

impl Scratch {
    fn new(path: PathBuf) -> io::Result<Self> {
        let scratch = Self(path);
        scratch.remove()?;
        durable::create_dir(&scratch.0)?;
        // Only the owner may read it, since it holds customers' orders.
        fs::set_permissions(&scratch.0, fs::Permissions::from_mode(0o700))?;
        Ok(scratch)
    }

    fn remove(&self) -> io::Result<()> {
        match fs::remove_dir_all(&self.0) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // If this fails, the next backup removes it.
        let _ = self.remove();
    }
}

impl Maker {
    /// Makes one backup. Returns the last log index in it.
    async fn make(&self, now: u64) -> Result<u64, String> {
        // Catch up first. A stale backup would get the newest name, so a restore would choose it, and retention would
        // delete a better one.
        let current = self.member.raft.barrier(BARRIER_TIMEOUT).await;
        current.map_err(|error| {
            format!("this node may lack committed changes, and makes no stale backup: {error}")
        })?;
        let made = Box::pin(self.attempt(now)).await;
        let Err(reason) = &made else { return made };
        match self.make_room(now).await {
            Ok(0) => made,
            Ok(deleted) => {
                tracing::warn!(deleted, "old backups were deleted from a full disk");
                Box::pin(self.attempt(now)).await
            }
            Err(error) => Err(format!("{reason}. No old backup can be deleted: {error}")),
        }
    }

    async fn attempt(&self, now: u64) -> Result<u64, String> {
        let keys = self.keys()?;
        // The version is read before the snapshot, so that a switch cannot put new layers around old data.
        let layers = self.member.read_state(|state| BackupLayers::new(&keys, state));
        let scratch = Scratch::new(self.data_dir.join(SCRATCH)).map_err(|e| e.to_string())?;
        self.guard
            .has_room(self.member.raft.snapshot_bytes())
            .map_err(|error| error.to_string())?;
        let backup = self.member.raft.backup().await.map_err(|error| error.to_string())?;
        let name = format!("{}{}{SUFFIX}", self.prefix(), time_in_name(now));
        let bucket = self.bucket()?;
        let dir = if bucket.is_some() { scratch.0.clone() } else { self.settings.dir() };
        let unfinished = dir.join(format!("{name}{UNFINISHED}"));
        let (part, guard) = (unfinished.clone(), self.guard.clone());
        let write = move || -> Result<u64, String> {
            let body = |to: &mut dyn Write| backup.write(to).map_err(io::Error::other);
            let index = write(&part, &guard, |to| layers.write(to, body))
                .and_then(|()| scan(&part, &layers.keys_to_verify(keys), &guard))
                .map(|scanned| scanned.index)
                .map_err(|error| format!("{}: {error}", part.display()));
            if index.is_err() {
                let _ = fs::remove_file(&part);
            }
            index
        };
        let index =
            tokio::task::spawn_blocking(write).await.map_err(|error| error.to_string())??;
        if let Some(bucket) = bucket {
            let file = File::open(&unfinished).map_err(|error| error.to_string())?;
            bucket.put(&name, &file).await?;
        } else {
            let named = fs::rename(&unfinished, dir.join(&name));
            let named = named.and_then(|()| durable::sync_dir(&dir));
            named.map_err(|error| format!("{}: {error}", dir.display()))?;
        }
        Ok(index)
    }

    fn bucket(&self) -> Result<Option<S3Bucket>, String> {
        self.settings.s3.as_ref().map(|s3| S3Bucket::new(&self.settings.to, s3)).transpose()
    }

    fn keys(&self) -> Result<BackupKeys, String> {
        Ok(BackupKeys {
            backup: self.settings.parsed_key()?,
            recovery: Some(Arc::clone(&self.cluster_keys)),
        })
    }

    /// Selects the backups that retention covers: this node's, except those dated in the future. Such a backup, made
    /// under a wrong clock, would count as the newest for years.
    fn own(&self, mut all: Vec<BackupName>, now: u64) -> Vec<BackupName> {
        all.retain(|backup| backup.node == self.node && !backup.is_later_than(now));
        all
    }

    /// Deletes old backups if the directory has no room for a new one. Returns their number.
    async fn make_room(&self, now: u64) -> io::Result<usize> {
        let dir = self.settings.dir();
        if self.settings.is_remote() || !dir.is_dir() {
            return Ok(0);
        }
        self.remove_unfinished(&dir)?;
        let own = self.own(in_directory(&dir)?, now);
        let backups: Vec<_> = own.iter().map(|backup| dir.join(&backup.name)).collect();
        let room = Room {
            free_bytes: durable::free_bytes(&dir),
            reserved_bytes: self.guard.reserved_in(&dir, self.member.raft.snapshot_bytes())?,
        };
        let keep = self.settings.keep().unwrap_or(usize::MAX);
        let (keys, guard) = (self.keys().map_err(io::Error::other)?, self.guard.clone());
        let delete = move || room.make(&backups, keep, |path| scan(path, &keys, &guard).is_ok());
        runtime::task::blocking(delete).await.map_err(io::Error::other)?
    }

    /// The start of this node's file names. Nodes may share a directory.
    fn prefix(&self) -> String {
        format!("node{}-", self.node)
    }

    /// Removes this node's oldest backups.
    async fn remove_old(&self, now: u64) -> Result<(), String> {
        let Some(keep) = self.settings.keep() else { return Ok(()) };
        let old = |all| {
            let mut all = self.own(all, now);
            all.truncate(all.len().saturating_sub(keep));
            all
        };
        let Some(bucket) = self.bucket()? else {
            let dir = self.settings.dir();
            let remove = || {
                self.remove_unfinished(&dir)?;
                old(in_directory(&dir)?)
                    .iter()
                    .try_for_each(|backup| fs::remove_file(dir.join(&backup.name)))
            };
            return remove().map_err(|error| error.to_string());
        };
        for backup in old(bucket.backups().await?) {
            bucket.delete(&backup.name).await?;
        }
        Ok(())
    }

    /// Removes the files that a killed process of this node has left.
    fn remove_unfinished(&self, dir: &Path) -> io::Result<()> {
        for entry in fs::read_dir(dir)? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            if name.starts_with(&self.prefix()) && name.ends_with(&format!("{SUFFIX}{UNFINISHED}"))
            {
                fs::remove_file(dir.join(name))?;
            }
        }
        Ok(())
    }

    fn last_done(&self) -> Option<u64> {
        fs::read_to_string(self.data_dir.join(DONE)).ok()?.trim().parse().ok()
    }
}

/// The name of a scheduled backup. Names sort by their time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BackupName {
    /// When it was made, as in `2026-12-20T030000Z`.
    pub time: String,
    /// The node that made it.
    pub node: u64,
    /// The name of its file.
    pub name: String,
}

/// A time to the second, and without colons, which some file systems refuse.
fn time_in_name(time: u64) -> String {
    rfc3339(time).chars().take(19).filter(|c| *c != ':').chain(['Z']).collect()
}

impl BackupName {
    /// Returns true if its name has a later time than this.
    #[must_use]
    pub fn is_later_than(&self, time: u64) -> bool {
        self.time > time_in_name(time)
    }

    /// Parses the name of a file; `None` if no schedule has made it.
    fn parse(name: &str) -> Option<Self> {
        let (node, time) = name.strip_prefix("node")?.strip_suffix(SUFFIX)?.split_once('-')?;
        jiff::civil::DateTime::strptime("%Y-%m-%dT%H%M%SZ", time).ok()?;
        Some(Self { time: time.into(), node: node.parse().ok()?, name: name.into() })
    }
}

/// The scheduled backups in a directory, the oldest first.
pub fn in_directory(dir: &Path) -> io::Result<Vec<BackupName>> {
    let mut all = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if let Some(backup) = BackupName::parse(&entry.file_name().to_string_lossy())
            && is_backup(&entry.path())?
        {
            all.push(backup);
        }
    }
    all.sort();
    Ok(all)
}

/// Writes a file that only its owner can read, and returns once it is durable.
fn write(
    path: &Path,
    guard: &Guard,
    body: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    if let Some(dir) = path.parent() {
        durable::create_dir(dir)?;
    }
    let file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    let mut file = BufWriter::with_capacity(layers::BUFFER_BYTES, guard.around(file));
    body(&mut file)?;
    file.into_inner()?.inner.sync_all()
}

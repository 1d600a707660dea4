//! Scheduled backups of a node.
//!
//! A backup is written beside the older ones under a temporary name, and restored into a replica of its own. Only then
//! does it get its final name, and older ones may be removed. So there is a complete backup at any time.
//!
//! `seal` encrypts a backup, and `s3` uploads it to a bucket.

mod s3;
mod seal;

use std::fs::{self, File};
use std::io::{self, BufWriter, Read as _, Write};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use cluster::{Clock, Raft, Role, durable};
use tokio_util::sync::CancellationToken;

use crate::metrics::NodeMetrics;
use crate::replica::Replica;
use base::clock::rfc3339;
use config::cron;
use config::{BackupKey, Config};
use s3::S3Bucket;
use seal::Sealer;

pub use seal::{Opener, is_sealed};

/// The directory in `data_dir` for files that are needed while a backup is made.
const SCRATCH: &str = "backup";
/// The file that remembers the time of the newest backup across restarts.
const DONE: &str = "backup.done";
/// Ends of the names of complete and of unfinished backups.
const SUFFIX: &str = ".stockraft";
const UNFINISHED: &str = ".part";
/// How often the clock is read. It may be set while a backup is awaited.
const LOOK: Duration = Duration::from_secs(30);
/// The pause before a failed backup is tried again.
const RETRY_MS: u64 = 10 * 60 * 1_000;

/// Makes backups until `stop`.
pub async fn run(
    config: Arc<Config>,
    raft: Raft,
    clock: Clock,
    measures: Arc<NodeMetrics>,
    stop: CancellationToken,
) {
    let Some(settings) = config.backup.clone() else { return };
    let data_dir = config.node.data_dir.clone();
    let maker = Maker { settings, data_dir, node: config.node.id, raft, stop: stop.clone() };
    let work = async {
        let began = clock();
        let mut last = maker.last_done();
        measures.backup.made_at(last);
        loop {
            let due = cron::next(&maker.settings.schedule, last.unwrap_or(began));
            // The schedule was parsed when the node started.
            let Ok(due) = due else { return };
            measures.backup.progress().due_at = Some(due);
            while clock() < due || maker.raft.status().role == Role::Uninitialised {
                let left = Duration::from_millis(due.saturating_sub(clock()));
                tokio::time::sleep(left.clamp(Duration::from_millis(100), LOOK)).await;
            }
            let now = clock();
            match maker.make(now).await {
                Ok(index) => {
                    last = Some(now);
                    measures.backup.made_at(last);
                    tracing::info!(index, to = maker.settings.to, "a backup was made and checked");
                }
                Err(why) => {
                    tracing::error!(why, to = maker.settings.to, "no backup was made");
                    measures.backup.failures.inc();
                    measures.backup.progress().failure = Some((clock(), why));
                    measures.backup.progress().due_at = Some(clock() + RETRY_MS);
                    tokio::time::sleep(Duration::from_millis(RETRY_MS)).await;
                }
            }
        }
    };
    tokio::select! {
        biased;
        () = stop.cancelled() => {}
        () = work => {}
    }
}

struct Maker {
    settings: config::BackupConfig,
    data_dir: PathBuf,
    node: u64,
    raft: Raft,
    stop: CancellationToken,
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
        let backup = self.raft.backup().await.map_err(|error| error.to_string())?;
        let key = self.key()?;
        let scratch = Scratch::new(self.data_dir.join(SCRATCH)).map_err(|e| e.to_string())?;
        // To the second, and without colons, which some file systems refuse.
        let time: String = rfc3339(now).chars().take(19).filter(|c| *c != ':').collect();
        let name = format!("{}{time}Z{SUFFIX}", self.prefix());
        let is_remote = self.settings.is_remote();
        let dir = if is_remote { scratch.0.clone() } else { self.settings.dir() };
        let unfinished = dir.join(format!("{name}{UNFINISHED}"));
        let stop = self.stop.clone();
        let (part, checked) = (unfinished.clone(), scratch.0.join("check"));
        let write = move || -> Result<u64, String> {
            let written =
                write(&part, key.as_ref(), &stop, |to| backup.write(to).map_err(io::Error::other));
            let index = written
                .map_err(|error| format!("{}: {error}", part.display()))
                .and_then(|()| check(&part, key.as_ref(), &checked));
            if index.is_err() {
                let _ = fs::remove_file(&part);
            }
            index
        };
        let index =
            tokio::task::spawn_blocking(write).await.map_err(|error| error.to_string())??;
        if let Some(s3) = self.settings.s3.as_ref().filter(|_| is_remote) {
            let file = File::open(&unfinished).map_err(|error| error.to_string())?;
            S3Bucket::new(&self.settings.to, s3)?.put(&name, &file).await?;
        } else {
            let named = fs::rename(&unfinished, dir.join(&name));
            let named = named.and_then(|()| durable::sync_dir(&dir));
            named.map_err(|error| format!("{}: {error}", dir.display()))?;
            self.remove_old(&dir).map_err(|error| format!("an old backup stays: {error}"))?;
        }
        self.note_done(now).map_err(|error| format!("{DONE}: {error}"))?;
        Ok(index)
    }

    fn key(&self) -> Result<Option<BackupKey>, String> {
        self.settings.key.as_ref().map(|key| BackupKey::parse(key.expose())).transpose()
    }

    /// The start of this node's file names. Nodes may share a directory.
    fn prefix(&self) -> String {
        format!("node{}-", self.node)
    }

    /// Removes this node's oldest backups, and unfinished ones.
    fn remove_old(&self, dir: &Path) -> io::Result<()> {
        let mut named = Vec::new();
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if !name.starts_with(&self.prefix()) {
                continue;
            }
            if name.ends_with(&format!("{SUFFIX}{UNFINISHED}")) {
                fs::remove_file(entry.path())?;
            } else if name.ends_with(SUFFIX) && is_backup(&entry.path())? {
                named.push(name);
            }
        }
        // The names sort by time.
        named.sort();
        let many = named.len().saturating_sub(self.settings.keep);
        named.iter().take(many).try_for_each(|name| fs::remove_file(dir.join(name)))
    }

    fn last_done(&self) -> Option<u64> {
        fs::read_to_string(self.data_dir.join(DONE)).ok()?.trim().parse().ok()
    }

    fn note_done(&self, now: u64) -> io::Result<()> {
        let (file, new) = (self.data_dir.join(DONE), self.data_dir.join(format!("{DONE}.new")));
        fs::write(&new, now.to_string())?;
        fs::rename(new, file)
    }
}

/// Returns true if a file is a backup, encrypted or not.
pub fn is_backup(path: &Path) -> io::Result<bool> {
    let mut first = Vec::new();
    File::open(path)?.take(16).read_to_end(&mut first)?;
    Ok(cluster::Backup::begins(&first) || is_sealed(&first))
}

/// Writes a file that only its owner can read, and returns once it is durable.
fn write(
    path: &Path,
    key: Option<&BackupKey>,
    stop: &CancellationToken,
    body: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    if let Some(dir) = path.parent() {
        durable::create_dir(dir)?;
    }
    let file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    let mut file = BufWriter::new(Stoppable { to: file, stop });
    if let Some(key) = key {
        let mut sealer = Sealer::new(file, key)?;
        body(&mut sealer)?;
        file = sealer.finish()?;
    } else {
        body(&mut file)?;
    }
    file.into_inner()?.to.sync_all()
}

/// A file whose writes fail once the node stops.
struct Stoppable<'a> {
    to: File,
    stop: &'a CancellationToken,
}

impl Write for Stoppable<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.stop.is_cancelled() {
            return Err(io::Error::other("the node stops"));
        }
        self.to.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

/// Restores a backup into a replica of its own below `scratch`. Returns the last log index in it. An error says why no
/// node could restore it.
pub fn check(file: &Path, key: Option<&BackupKey>, scratch: &Path) -> Result<u64, String> {
    let whole = || -> Result<u64, String> {
        let scratch = Scratch::new(scratch.into()).map_err(|error| error.to_string())?;
        let plain = scratch.0.join("plain");
        let mut file = file;
        if let Some(key) = key {
            let sealed = File::open(file).and_then(|sealed| Opener::new(sealed, key));
            let copied = sealed.and_then(|mut sealed| {
                io::copy(&mut sealed, &mut private(&plain)?)?;
                Ok(())
            });
            copied.map_err(|error| error.to_string())?;
            file = &plain;
        }
        let replica = Replica::open(&scratch.0.join("state"), Arc::new(NodeMetrics::new()));
        let mut replica = replica.map_err(|error| error.to_string())?;
        let checked = cluster::Backup::check(file, &mut replica, &scratch.0.join("snapshot"));
        checked.map_err(|error| error.to_string())
    };
    whole().map_err(|why| format!("{}: it cannot be restored: {why}", file.display()))
}

fn private(path: &Path) -> io::Result<File> {
    File::options().write(true).create_new(true).mode(0o600).open(path)
}

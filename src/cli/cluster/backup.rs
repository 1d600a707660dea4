//! The commands of `stockraft cluster` that write, find, check and restore backups.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use state::limits::HOUR_MS;
use tempfile::TempDir;
use tokio_util::sync::CancellationToken;

use crate::cli::ask::{client, fetch, fetch_all, one_node};
use crate::cli::output::{cell, progress, show, table};
use crate::cli::stock::export;
use crate::cli::{CommandError, NodeAddress, cluster};
use client::{ApiResponse, calls};
use config::{BackupConfig, BackupKey, Config, S3, aws_variable};
use node::backup::{self, BackupKeys, BackupName, Guard, S3Bucket};
use node::credentials::ClusterKeys;
use runtime::clock::now_ms;
use runtime::http::Authorities;
use runtime::terminal::{print_error, print_line};
use schema::cluster::{BackupQuery, Confirmation, NodeRole, RestoreQuery};
use schema::connect::ClusterKey;

/// How long a node may take to start a backup.
const BACKUP_MAX: Duration = Duration::from_secs(10 * 60);
/// How long a backup may take to be sent and restored.
const RESTORE_MAX: Duration = Duration::from_secs(60 * 60);

/// Where a backup is, as the command line names it.
#[derive(Args)]
pub(crate) struct BackupSource {
    /// A backup's file or URL. A directory or a bucket means the newest backup in it.
    #[arg(required_unless_present = "config")]
    file: Option<PathBuf>,
    /// The file from the console or from `cluster export-key`. It opens the backup, and the credentials and settings in it.
    #[arg(long, value_name = "FILE")]
    recovery_key: Option<PathBuf>,
    /// The `backup.key` of an encrypted backup, if no recovery key opens it.
    #[arg(long, value_name = "env:NAME|file:PATH", value_parser = key)]
    key: Option<BackupKey>,
    /// A node's config, whose `[backup]` section has the destination, the credentials and the key. Without it, the
    /// credentials come from `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`, and a private CA from `AWS_CA_BUNDLE`.
    #[arg(long)]
    config: Option<PathBuf>,
}

fn key(source: &str) -> Result<BackupKey, String> {
    BackupKey::parse(connectors::settings::named_secret(source)?.expose())
}

/// A directory or a bucket, and perhaps one backup in it.
struct BackupLocation {
    /// The directory or the bucket in words, and the start of its backups' names.
    folder: String,
    bucket: Option<S3Bucket>,
    name: Option<String>,
    keys: BackupKeys,
}

/// A backup on this machine's disk.
struct LocalBackup {
    /// Its path or URL, for messages.
    name: String,
    file: PathBuf,
    keys: BackupKeys,
    /// The directory of a download, which goes with this value.
    _download: Option<TempDir>,
}

impl BackupSource {
    fn location(self) -> Result<BackupLocation, String> {
        let config = self
            .config
            .map(|file| Config::load(&file).map_err(|errors| errors.to_string()))
            .transpose()?;
        if let Some(config) = &config {
            server::outgoing_authorities(config)?.trust_too();
            connectors::settings::allow_plain_http(&config.outgoing.plain_http);
        }
        let settings = config
            .as_ref()
            .map(|config| config.backup.as_ref().ok_or("the config has no section [backup]"))
            .transpose()?;
        let own_key = settings.map_or(Ok(None), BackupConfig::parsed_key)?;
        let recovery = self.recovery_key.map(|file| {
            ClusterKeys::of_export(&file).map_err(|error| format!("{}: {error}", file.display()))
        });
        let keys = BackupKeys {
            backup: self.key.or(own_key),
            recovery: recovery.transpose()?.map(Arc::new),
        };
        let given = self.file.map(|file| file.to_string_lossy().into_owned());
        let at = match (given, settings) {
            // A name that `list-backups` has printed.
            (Some(name), Some(settings)) if !name.contains('/') && !Path::new(&name).exists() => {
                format!("{}/{name}", settings.to.trim_end_matches('/'))
            }
            (given, settings) => {
                given.or(settings.map(|settings| settings.to.clone())).unwrap_or_default()
            }
        };
        let at = with_endpoint(at);
        let is_url = at.starts_with("https://") || at.starts_with("http://");
        let is_file = if is_url { at.ends_with(backup::SUFFIX) } else { !Path::new(&at).is_dir() };
        let (folder, name) = match at.rfind('/') {
            _ if !is_file => (format!("{}/", at.trim_end_matches('/')), None),
            slash => {
                let (folder, name) = at.split_at(slash.map_or(0, |slash| slash + 1));
                (folder.into(), Some(name.into()))
            }
        };
        let bucket = is_url
            .then(|| bucket(&folder, settings.and_then(|settings| settings.s3.clone())))
            .transpose()?;
        Ok(BackupLocation { folder, bucket, name, keys })
    }

    /// Finds the backup, and downloads it if it is in a bucket.
    async fn fetch(self) -> Result<LocalBackup, CommandError> {
        let location = self.location().map_err(CommandError::Usage)?;
        let name = if let Some(name) = location.name.clone() {
            name
        } else {
            let mut all = location.backups().await?;
            while let Some(later) = all.pop_if(|backup| backup.is_later_than(now_ms() + HOUR_MS)) {
                print_error(&format!(
                    "warning: {} is dated in the future, and is left out",
                    later.name
                ));
            }
            let newest = all.pop();
            let newest = newest.ok_or_else(|| {
                CommandError::Operation(format!("{}: there is no backup", location.folder))
            })?;
            print_error(&format!("the newest backup is {}", newest.name));
            newest.name
        };
        let whole = format!("{}{name}", location.folder);
        let Some(bucket) = location.bucket else {
            return Ok(LocalBackup {
                file: whole.clone().into(),
                name: whole,
                keys: location.keys,
                _download: None,
            });
        };
        let failed =
            |reason: &dyn std::fmt::Display| CommandError::Operation(format!("{whole}: {reason}"));
        let dir = tempfile::Builder::new()
            .permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700))
            .tempdir();
        let dir = dir.map_err(|error| failed(&error))?;
        let (file, bar) = (dir.path().join(&name), progress(1));
        let show = |done, length| {
            bar.set_length(length);
            bar.set_position(done);
        };
        let got =
            bucket.get(&name, &File::create(&file).map_err(|error| failed(&error))?, show).await;
        bar.finish_and_clear();
        got.map_err(|reason| failed(&reason))?;
        Ok(LocalBackup { name: whole, file, keys: location.keys, _download: Some(dir) })
    }
}

/// Turns `s3://BUCKET/PREFIX` into the URL that Amazon's tools would call.
fn with_endpoint(at: String) -> String {
    let Some(path) = at.strip_prefix("s3://") else { return at };
    let endpoint = aws_variable("ENDPOINT_URL_S3").or_else(|| aws_variable("ENDPOINT_URL"));
    let endpoint = endpoint.unwrap_or_else(|| format!("https://s3.{}.amazonaws.com", region("")));
    format!("{}/{path}", endpoint.trim_end_matches('/'))
}

/// The region of a host at Amazon, or else of the environment.
fn region(host: &str) -> String {
    let of_host = host
        .strip_suffix(".amazonaws.com")
        .and_then(|rest| rest.rsplit('.').next())
        .filter(|part| *part != "s3");
    let named = of_host
        .map(Into::into)
        .or_else(|| aws_variable("REGION"))
        .or_else(|| aws_variable("DEFAULT_REGION"));
    named.unwrap_or_else(|| "us-east-1".into())
}

fn bucket(url: &str, of_config: Option<S3>) -> Result<S3Bucket, String> {
    if let Some(s3) = of_config {
        return S3Bucket::new(url, &s3).map_err(|reason| format!("{url}: {reason}"));
    }
    let uri: hyper::Uri = url.parse().map_err(|_| format!("{url}: this is no URL"))?;
    let host = uri.host().unwrap_or_default();
    // A person who types `http://` has chosen plain HTTP explicitly.
    connectors::settings::allow_plain_http(&[host.into()]);
    let fix = "name a node's --config, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
    let s3 = S3::of_environment(region(host))
        .map_err(|reason| format!("a bucket needs credentials ({reason}): {fix}"))?;
    if let Some(file) = aws_variable("CA_BUNDLE") {
        Authorities::read(Path::new(&file))?.trust_too();
    }
    S3Bucket::new(url, &s3).map_err(|reason| format!("{url}: {reason}"))
}

impl BackupLocation {
    async fn backups(&self) -> Result<Vec<BackupName>, CommandError> {
        let all = match &self.bucket {
            Some(bucket) => bucket.backups().await,
            None => {
                backup::in_directory(Path::new(&self.folder)).map_err(|error| error.to_string())
            }
        };
        all.map_err(|reason| CommandError::Operation(format!("{}: {reason}", self.folder)))
    }
}

impl LocalBackup {
    fn failed(&self, error: &std::io::Error) -> CommandError {
        CommandError::Operation(format!("{}: {error}", self.name))
    }

    fn guard(&self) -> Guard {
        Guard::new(&self.file.with_file_name("."), 0, CancellationToken::new())
    }

    /// Returns an error if the recovery key opens none of the backup's secrets, and warns if it opens only some. The restore or
    /// the check reports any damage.
    async fn check_recovery_key(&self) -> Result<(), CommandError> {
        let Some(recovery) = &self.keys.recovery else { return Ok(()) };
        let (file, keys, guard) = (self.file.clone(), self.keys.clone(), self.guard());
        let result = runtime::task::blocking(move || backup::scan(&file, &keys, &guard)).await;
        let Ok(Ok(scanned)) = result else { return Ok(()) };
        if scanned.key_ids.iter().all(|id| recovery.has(*id)) {
            return Ok(());
        }
        if !scanned.key_ids.iter().any(|id| recovery.has(*id)) {
            return Err(self.failed(&std::io::Error::other(backup::WRONG_RECOVERY_KEY)));
        }
        print_error(
            "warning: the recovery key opens only some credentials and settings. After a restore, \
             add the other key with `stockraft cluster import-key`, or enter them again",
        );
        Ok(())
    }
}

pub(crate) async fn save(target: &NodeAddress, file: &Path) -> Result<(), CommandError> {
    let other = |error: &dyn std::fmt::Display| {
        CommandError::Operation(format!("{}: {error}", file.display()))
    };
    let is_there = std::fs::metadata(file).is_ok_and(|found| found.is_file() && found.len() > 0);
    if is_there && !backup::is_backup(file).map_err(|error| other(&error))? {
        return Err(other(&"it is there and is no backup, so it is not overwritten"));
    }
    let compress = file.extension().is_some_and(|extension| extension == "gz");
    let call = calls::backup().query(&BackupQuery { compress });
    // The node writes a snapshot before it answers.
    let backup = client(target)?.patient(BACKUP_MAX).download(&call).await?;
    if backup.header("x-stockraft-current") == Some("false") {
        print_error(
            "warning: this node reaches no leader, so the backup may lack committed changes",
        );
    }
    export::save(target, backup, file, "all", export::PRIVATE).await
}

pub(crate) async fn status(target: &NodeAddress) -> Result<(), CommandError> {
    let status = fetch(target, calls::backup_status()).await?;
    show(target, &status, |status| {
        if status.schedule.is_none() {
            return vec![vec![
                "this node makes no backups: add [backup] to its config file".into(),
            ]];
        }
        table!([status], [schedule, to, encrypted, made_at, due_at, failures, failed_at, failure])
    });
    Ok(())
}

pub(crate) async fn list(source: BackupSource) -> Result<(), CommandError> {
    let location = source.location().map_err(CommandError::Usage)?;
    if let Some(name) = &location.name {
        return Err(CommandError::Usage(format!(
            "{}{name} is no directory and no bucket",
            location.folder
        )));
    }
    location.backups().await?.iter().for_each(|backup| print_line(&backup.name));
    Ok(())
}

pub(crate) async fn check(source: BackupSource) -> Result<(), CommandError> {
    let found = source.fetch().await?;
    found.check_recovery_key().await?;
    // Fail early if a key is missing, so that the check does not report the backup as damaged.
    found.keys.open(&found.file).map_err(|error| found.failed(&error))?;
    let check = move || {
        let mut scratch = found.file.clone().into_os_string();
        scratch.push(".check");
        let index = backup::check(&found.file, &found.keys, Path::new(&scratch), &found.guard())
            .map_err(CommandError::Operation)?;
        print_line(&format!("{}: it can be restored, as of log index {index}", found.name));
        Ok(())
    };
    runtime::task::blocking(check)
        .await
        .map_err(|error| CommandError::Operation(error.to_string()))?
}

pub(crate) async fn restore(
    target: &NodeAddress,
    source: BackupSource,
    shadow: bool,
) -> Result<(), CommandError> {
    one_node(target)?;
    let client = client(target)?.patient(RESTORE_MAX);
    let found = source.fetch().await?;
    found.check_recovery_key().await?;
    let backup = found.keys.open(&found.file).map_err(|error| found.failed(&error))?;
    let call = calls::restore().query(&RestoreQuery { shadow });
    let response = if cluster::status(target).await?.role == NodeRole::Uninitialised {
        if let Some(recovery) = &found.keys.recovery {
            fetch(target, calls::import_key(&ClusterKey { key: recovery.export() })).await?;
        }
        client.json_response(client.upload(&call, backup).await?)?
    } else {
        // This node will refuse. Ask without the file, because a refusal during the upload would look like a broken
        // connection.
        client.send_request(&call).await?
    };
    // A token for the cluster need not be allowed to read channels.
    let channels = fetch_all(target, calls::list_channels()).await;
    let channels = channels.map(|all| all.items).unwrap_or_default();
    show(target, &response, |_: &ApiResponse<Confirmation>| {
        let in_shadow = channels.iter().filter(|channel| channel.definition.shadow).map(|channel| {
            let name = cell(&channel.name);
            format!("nothing is sent to {name}: record what happened since the backup, then `stockraft channel live {name}`")
        });
        let copy = shadow.then(|| {
            "this is a copy: it changes nothing outside until `stockraft cluster activate`".into()
        });
        std::iter::once("done".into()).chain(copy).chain(in_shadow).map(|line| vec![line]).collect()
    });
    Box::pin(crate::cli::access::warn_of_restored(target)).await;
    Ok(())
}

//! Tries the directory or the bucket of a setting before it is saved.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use cluster::durable;
use config::BackupConfig;

use super::{S3Bucket, in_directory};

/// The name of the test file.
const NAME: &str = "stockraft-write-test";
/// This covers a bucket's retries, and ends before a client's timeout.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Writes and deletes a small file where the backups would go.
pub async fn try_target(settings: &BackupConfig) -> Result<(), String> {
    let trial = async {
        if let Some(s3) = &settings.s3 {
            let bucket = S3Bucket::new(&settings.to, s3)?;
            return bucket.try_out(NAME, settings.keep().is_some()).await;
        }
        let dir = settings.dir();
        let tried = runtime::task::blocking(move || try_directory(&dir)).await;
        tried.map_err(io::Error::other).flatten().map_err(|error| {
            format!(
                "{error}. Choose a folder with free space to which the stockraft service may write"
            )
        })
    };
    let tried = tokio::time::timeout(TIMEOUT, Box::pin(trial)).await;
    tried.unwrap_or_else(|_| Err(format!("no response within {TIMEOUT:?}")))
}

fn try_directory(dir: &Path) -> io::Result<()> {
    durable::create_dir(dir)?;
    let file = dir.join(NAME);
    match durable::write_private(&file, NAME.as_bytes()) {
        // An owner must be able to lower `keep` on a disk that backups have filled.
        Err(error) if error.kind() == ErrorKind::StorageFull && in_directory(dir)?.len() > 1 => {
            Ok(())
        }
        written => written.and_then(|()| fs::remove_file(&file)),
    }
}

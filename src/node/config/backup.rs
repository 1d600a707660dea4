//! Scheduled backups.

use std::fmt;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use connectors::settings::{Secret, check_base_url, named_secret};
use serde::Deserialize;

use crate::{aws_variable, cron};

/// When this node makes backups, and where it stores them.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BackupConfig {
    /// A cron expression.
    pub schedule: String,
    /// A directory, or the URL of an S3 bucket and a prefix.
    pub to: String,
    /// Number of backups that are kept: see [`Self::keep`].
    keep: Option<usize>,
    /// The encryption key: 32 random bytes, as hex or base64.
    pub key: Option<Secret>,
    /// Credentials for the bucket.
    pub s3: Option<S3>,
}

/// Credentials for an S3 bucket.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct S3 {
    /// The region that requests are signed for.
    pub region: String,
    /// The access key of a user that may put and get objects.
    pub access_key_id: Option<String>,
    /// Its secret.
    pub secret_access_key: Option<Secret>,
    /// The token, if these are temporary.
    pub session_token: Option<Secret>,
    /// Takes the temporary credentials of the machine's role, in place of a key.
    #[serde(default)]
    pub role: bool,
}

/// Backups that stay in a directory, unless the config names a number.
const KEEP_DEFAULT: usize = 14;

impl S3 {
    /// The credentials in the variables that Amazon's tools read.
    pub fn of_environment(region: String) -> Result<Self, String> {
        let secret = |name| named_secret(&format!("env:AWS_{name}"));
        Ok(Self {
            region,
            access_key_id: Some(
                aws_variable("ACCESS_KEY_ID").ok_or("the environment has no AWS_ACCESS_KEY_ID")?,
            ),
            secret_access_key: Some(secret("SECRET_ACCESS_KEY")?),
            session_token: secret("SESSION_TOKEN").ok(),
            role: false,
        })
    }
}

impl BackupConfig {
    /// The number of backups that are kept; `None` for all. A node deletes from a bucket only if the config asks for it.
    #[must_use]
    pub fn keep(&self) -> Option<usize> {
        self.keep.or((!self.is_remote()).then_some(KEEP_DEFAULT))
    }

    /// The encryption key, if there is one.
    pub fn parsed_key(&self) -> Result<Option<BackupKey>, String> {
        self.key.as_ref().map(|key| BackupKey::parse(key.expose())).transpose()
    }

    /// Returns true if backups go to a bucket.
    #[must_use]
    pub fn is_remote(&self) -> bool {
        ["https://", "http://", "s3://"].iter().any(|scheme| self.to.starts_with(scheme))
    }

    /// The directory for backups. A relative path starts at the config file.
    #[must_use]
    pub fn dir(&self) -> PathBuf {
        PathBuf::from(&self.to)
    }

    pub(super) fn check(&mut self, path: &Path, private: bool) -> Vec<(&'static str, String)> {
        let mut errors = Vec::new();
        let mut error = |key, reason: String| errors.push((key, format!("backup.{key}: {reason}")));
        if let Err(reason) = cron::next(&self.schedule, 0) {
            error("schedule", reason);
        }
        if let Some(key) = &mut self.key {
            let read = key.resolve(path, private);
            if let Err(reason) = read.and_then(|()| BackupKey::parse(key.expose()).map(drop)) {
                error("key", reason);
            }
        }
        if let Some(s3) = &mut self.s3 {
            if [s3.access_key_id.is_some(), s3.secret_access_key.is_some()].contains(&s3.role) {
                error(
                    "s3",
                    "name either `access_key_id` and `secret_access_key`, or `role = true`".into(),
                );
            }
            for (key, secret) in [
                ("secret_access_key", &mut s3.secret_access_key),
                ("session_token", &mut s3.session_token),
            ] {
                if let Some(Err(reason)) =
                    secret.as_mut().map(|secret| secret.resolve(path, private))
                {
                    error(key, reason);
                }
            }
        }
        if self.keep == Some(0) {
            error("keep", "1 or more".into());
        }
        if !self.is_remote() {
            if self.to.is_empty() {
                error("to", "a directory, or the URL of an S3 bucket".into());
            }
            if self.s3.is_some() {
                error("s3", "it is for a bucket, and `to` names a directory".into());
            }
            let base = path.parent().unwrap_or(Path::new("."));
            self.to = base.join(&self.to).to_string_lossy().into_owned();
            return errors;
        }
        if self.to.starts_with("s3://") {
            let example = "https://BUCKET.s3.REGION.amazonaws.com/PREFIX";
            error("to", format!("write the bucket's https URL, as in {example}"));
        } else if let Err(reason) = check_base_url(&self.to) {
            error("to", reason);
        }
        if self.s3.is_none() {
            error("to", "a bucket needs `s3` with its region and credentials".into());
        }
        errors
    }
}

/// The key that encrypts backups.
#[derive(Clone, PartialEq, Eq)]
pub struct BackupKey([u8; 32]);

/// Hides the key.
impl fmt::Debug for BackupKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BackupKey")
    }
}

impl BackupKey {
    /// Parses 32 bytes, written as hex or base64.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let bytes = hex::decode(text).ok().or_else(|| STANDARD.decode(text).ok());
        let bytes = bytes.and_then(|bytes| bytes.try_into().ok());
        bytes.map(Self).ok_or_else(|| {
            "a key has 32 random bytes as hex or base64: `openssl rand -hex 32` makes one".into()
        })
    }

    /// The key itself. Never log it.
    #[must_use]
    pub const fn bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // If a key is misread, nobody can open the backups.
    #[test]
    fn a_key_is_hex_or_base64() {
        let key = BackupKey([0xa1; 32]);
        assert_eq!(BackupKey::parse(&STANDARD.encode([0xa1; 32])), Ok(key.clone()));
        assert_eq!(BackupKey::parse(&format!(" {}\n", "A1".repeat(32))), Ok(key));
        for wrong in ["", "a1", "correct horse battery staple", &"a1".repeat(31), &"a1".repeat(33)]
        {
            let reason = BackupKey::parse(wrong).unwrap_err();
            assert!(reason.contains("openssl rand -hex 32"), "{wrong:?}");
        }
    }
}

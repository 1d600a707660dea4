//! Secrets: where they come from, and how they stay hidden.

use std::fmt;
use std::path::Path;

use serde::Deserialize;

use super::hidden::{Credential, SECRET_LEN_MIN};

/// A secret as the config names it, and its value once it is resolved.
#[derive(Clone, Deserialize)]
#[serde(from = "String")]
pub struct Secret {
    source: String,
    value: Credential,
}

impl From<String> for Secret {
    fn from(source: String) -> Self {
        Self { source, value: Credential::default() }
    }
}

impl From<&Secret> for Credential {
    fn from(secret: &Secret) -> Self {
        secret.value.clone()
    }
}

/// Hides the value.
impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

impl Secret {
    /// The value. Never log it.
    #[must_use]
    pub fn expose(&self) -> &str {
        self.value.expose()
    }

    /// Returns true if it has a valid value.
    pub(crate) fn is_resolved(&self) -> bool {
        self.expose().len() >= SECRET_LEN_MIN
    }

    /// Takes the text as the value, whatever it begins with.
    pub(super) fn take_literally(&mut self) {
        self.value = self.source.as_str().into();
    }

    /// Reads the value: `env:NAME`, `file:PATH` relative to the config, or a literal in a private file.
    pub fn resolve(&mut self, config: &Path, private: bool) -> Result<(), String> {
        let value = if !self.expose().is_empty() {
            self.expose().into()
        } else if let Some(value) = read(&self.source, config) {
            value?
        } else if private {
            self.source.clone()
        } else {
            return Err("a literal secret needs a file that only its owner can read (chmod 600); \
                        or write env:NAME or file:PATH"
                .into());
        };
        if value.len() < SECRET_LEN_MIN {
            return Err("a secret has at least 8 characters".into());
        }
        self.value = value.into();
        Ok(())
    }
}

/// Reads `env:NAME`, or `file:PATH` relative to a config; `None` for any other text.
fn read(source: &str, config: &Path) -> Option<Result<String, String>> {
    if let Some(name) = source.strip_prefix("env:") {
        return Some(std::env::var(name).map_err(|_| format!("the environment has no {name}")));
    }
    let path = config.parent().unwrap_or(Path::new(".")).join(source.strip_prefix("file:")?);
    let text = std::fs::read_to_string(&path)
        .map_err(|error| format!("cannot read {}: {error}", path.display()));
    Some(text.map(|text| text.trim_end_matches(['\n', '\r']).to_string()))
}

/// Reads the value that a command line names as `env:NAME` or `file:PATH`; `None` for any other text.
#[must_use]
pub fn named_text(source: &str) -> Option<Result<String, String>> {
    read(source, Path::new(""))
}

/// Reads a secret that a command line names, as `env:NAME` or `file:PATH`. Other users can see a command line, so it
/// must not contain the secret itself.
pub fn named_secret(source: &str) -> Result<Secret, String> {
    if !source.starts_with("env:") && !source.starts_with("file:") {
        return Err(
            "write env:NAME or file:PATH, since others can see what a command line says".into()
        );
    }
    let mut secret = Secret::from(source.to_owned());
    secret.resolve(Path::new(""), false)?;
    Ok(secret)
}

/// Returns true if only its owner can read a file.
#[must_use]
pub fn is_private_file(path: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt;
    std::fs::metadata(path)
        .is_ok_and(|metadata| metadata.permissions().mode().trailing_zeros() >= 6)
}

//! The settings in a config file by key. A node compares them when it reads the file again, to learn what changed.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;

use sha2::{Digest, Sha256};

/// Hashes of the values in a file by key, such as `raft.heartbeat` and `channel.shopify-eu.secrets`. If a value names a
/// file, its hash covers the content of that file.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct WrittenSettings(BTreeMap<String, [u8; 32]>);

/// Leaves out the hashes, because some are of secrets.
impl fmt::Debug for WrittenSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WrittenSettings")
    }
}

/// The time from which a changed setting applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingScope {
    /// At once.
    Running,
    /// After the next start of the node.
    Start,
    /// Never. The cluster took the value over when it was founded, and the API changes it.
    Cluster,
}

impl SettingScope {
    #[must_use]
    pub fn of(key: &str) -> Self {
        let section = key.split('.').next().unwrap_or_default();
        let setting = key.rsplit('.').next().unwrap_or_default();
        match (section, setting) {
            ("ledger" | "policy", _)
            | ("ingest", "dedup_window")
            | (
                "channel",
                "kind" | "location" | "sells_from" | "home" | "rate" | "shadow" | "push"
                | "dedup_window" | "edits",
            ) => Self::Cluster,
            ("node" | "listen" | "raft", _)
            | ("ingest", "max_connections" | "inbox_max" | "inbox_keep" | "min_free_disk") => {
                Self::Start
            }
            _ => Self::Running,
        }
    }
}

impl WrittenSettings {
    /// The settings in a text that was parsed without an error. Relative paths in it start at the directory of `path`.
    pub(super) fn of(text: &str, path: &Path) -> Self {
        let base = path.parent().unwrap_or(Path::new("."));
        let mut written = Self::default();
        for (section, value) in text.parse::<toml::Table>().unwrap_or_default() {
            match value {
                // `[admin_tls]` has a meaning without any key.
                toml::Value::Table(settings)
                    if settings.is_empty() && section.ends_with("_tls") =>
                {
                    written.0.insert(format!("{section}.cert"), [0; 32]);
                }
                toml::Value::Table(settings) => written.record(&section, &settings, base),
                toml::Value::Array(entries) => {
                    for (index, entry) in entries.iter().enumerate() {
                        let Some(settings) = entry.as_table() else { continue };
                        let name = settings.get("name").and_then(toml::Value::as_str);
                        let name = name.map_or_else(|| index.to_string(), ToString::to_string);
                        written.record(&format!("{section}.{name}"), settings, base);
                    }
                }
                _ => {}
            }
        }
        written
    }

    fn record(&mut self, section: &str, settings: &toml::Table, base: &Path) {
        for (key, value) in settings {
            let mut hash = Sha256::new_with_prefix(value.to_string());
            // The values of these sections are paths of certificates.
            add_files(
                &mut hash,
                value,
                base,
                section.ends_with("_tls") || (section, &**key) == ("outgoing", "ca"),
            );
            self.0.insert(format!("{section}.{key}"), hash.finalize().into());
        }
    }

    pub(super) fn record_connection(&mut self, channel: &str, version: u64) {
        self.0.insert(
            format!("channel.{channel}.connection"),
            Sha256::digest(version.to_be_bytes()).into(),
        );
    }

    /// Notes a value that does not come from the file.
    pub(super) fn record_stored(&mut self, key: String, value: &impl fmt::Debug) {
        self.0.insert(key, Sha256::digest(format!("{value:?}")).into());
    }

    /// The keys whose values differ, or that only one of the two has.
    #[must_use]
    pub fn changed(&self, other: &Self) -> BTreeSet<String> {
        let keys = self.0.keys().chain(other.0.keys());
        keys.filter(|key| self.0.get(*key) != other.0.get(*key)).cloned().collect()
    }

    /// Returns true if the file sets a key of this section.
    #[must_use]
    pub fn has(&self, section: &str) -> bool {
        !self.sections(&[section]).0.is_empty()
    }

    /// The settings of these sections, for instance of `channel.shopify-eu` or `raft`.
    #[must_use]
    pub fn sections(&self, sections: &[&str]) -> Self {
        let is_in = |key: &str, section: &&str| {
            key.strip_prefix(*section).is_some_and(|rest| rest.starts_with('.'))
        };
        let entries = self.0.iter();
        let retained =
            entries.filter(|(key, _)| sections.iter().any(|section| is_in(key, section)));
        Self(retained.map(|(key, hash)| (key.clone(), *hash)).collect())
    }
}

/// Adds the content of each file that a value names.
fn add_files(hash: &mut Sha256, value: &toml::Value, base: &Path, is_path: bool) {
    match value {
        toml::Value::Array(values) => {
            for value in values {
                add_files(hash, value, base, is_path);
            }
        }
        toml::Value::Table(values) => {
            for value in values.values() {
                add_files(hash, value, base, is_path);
            }
        }
        toml::Value::String(text) => {
            let file = text.strip_prefix("file:").or_else(|| is_path.then_some(text));
            if let Some(content) = file.and_then(|file| std::fs::read(base.join(file)).ok()) {
                hash.update(Sha256::digest(content));
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // If a secret were rotated in its own file and the node did not notice, every webhook would be refused.
    #[test]
    fn a_file_that_a_setting_names_is_a_part_of_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node.toml");
        let text = "[raft]\nheartbeat = \"1s\"\n\
            [[channel]]\nname = \"a\"\nsecrets = [\"file:secret\"]\n\
            [[channel]]\nname = \"ab\"\nsecrets = [\"env:B\"]\n";
        std::fs::write(dir.path().join("secret"), "one").unwrap();
        let before = WrittenSettings::of(text, &path);
        std::fs::write(dir.path().join("secret"), "two").unwrap();
        let after = WrittenSettings::of(text, &path);
        assert_eq!(Vec::from_iter(before.changed(&after)), ["channel.a.secrets"]);
        let of = |written: &WrittenSettings, section| written.sections(&[section]);
        assert_ne!(of(&before, "channel.a"), of(&after, "channel.a"));
        assert_eq!(of(&before, "channel.ab"), of(&after, "channel.ab"));
        let slower = WrittenSettings::of(&text.replace("1s", "2s"), &path);
        assert_eq!(Vec::from_iter(after.changed(&slower)), ["raft.heartbeat"]);
    }
}

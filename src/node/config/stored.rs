//! Settings that the cluster keeps. Each becomes a part of the config by the file's own checks, unless the file has that part.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use connectors::settings::{CHANNEL_NAME_RULE, is_channel_name};
use serde::de::DeserializeOwned;
use toml::{Table, Value};

use crate::{AdminToken, BackupConfig, Config, EndpointConfig, NotifyConfig};

/// The values of one setting, by key.
pub type SettingValues = BTreeMap<String, String>;

/// The keys whose values are never shown.
pub const SECRET_KEYS: [&str; 5] = ["password", "url", "key", "s3.secret_access_key", "secret"];
const VALUE_LEN_MAX: usize = 2_000;
/// The source for all HTTPS sites in a content security policy. It is also the prefix of their addresses.
const ALL_HTTPS_SITES: &str = "https:";

/// The status of the cluster's settings on this node.
#[derive(Clone, Debug, Default)]
pub struct StoredSettings {
    /// The names of those in use.
    pub used: BTreeSet<String>,
    /// The reason for each that cannot be used.
    pub errors: BTreeMap<String, String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingName<'a> {
    /// `mail`
    Mail,
    /// `backup`
    Backup,
    /// `pictures`
    Pictures,
    /// `chat.NAME`
    Chat(&'a str),
    /// `endpoint.NAME`
    Endpoint(&'a str),
    /// `token.NAME`
    Token(&'a str),
}

impl<'a> SettingName<'a> {
    pub fn parse(name: &'a str) -> Result<Self, String> {
        match (name, name.split_once('.')) {
            ("mail", _) => Ok(Self::Mail),
            ("backup", _) => Ok(Self::Backup),
            ("pictures", _) => Ok(Self::Pictures),
            (_, Some(("chat" | "endpoint" | "token", own))) if !is_channel_name(own) => {
                Err(CHANNEL_NAME_RULE.into())
            }
            (_, Some(("chat", own))) => Ok(Self::Chat(own)),
            (_, Some(("endpoint", own))) => Ok(Self::Endpoint(own)),
            (_, Some(("token", own))) => Ok(Self::Token(own)),
            _ => Err("a setting is mail, backup, pictures, chat.NAME, endpoint.NAME or token.NAME"
                .into()),
        }
    }

    /// Its keys. Those that read the machine's files or take its role are only for the file.
    const fn keys(self) -> &'static [&'static str] {
        match self {
            Self::Mail => {
                &["server", "from", "to", "user", "password", "security", "digest", "console_url"]
            }
            Self::Backup => &[
                "schedule",
                "to",
                "keep",
                "key",
                "s3.region",
                "s3.access_key_id",
                "s3.secret_access_key",
            ],
            Self::Pictures => &["show"],
            Self::Chat(_) => &["kind", "url", "console_url"],
            Self::Endpoint(_) => {
                &["url", "topic", "group", "secret", "timeout", "concurrency", "home"]
            }
            Self::Token(_) => &["scopes", "secret"],
        }
    }

    /// Reads values as their section of a file.
    fn section<T: DeserializeOwned>(self, values: &SettingValues) -> Result<T, String> {
        let (mut table, mut s3) = (Table::new(), Table::new());
        for (key, text) in values {
            if !self.keys().contains(&key.as_str()) {
                return Err(format!("the keys are {}", self.keys().join(", ")));
            } else if text.len() > VALUE_LEN_MAX {
                return Err(format!("{key}: at most {VALUE_LEN_MAX} bytes"));
            } else if text.starts_with("env:") || text.starts_with("file:") {
                return Err(format!("{key}: only a config file can name a variable or a file"));
            }
            let value: Value = match (self, key.as_str()) {
                (_, "console_url") => continue,
                (_, "keep" | "concurrency" | "home") => {
                    text.parse::<u32>().map_err(|_| format!("{key}: a whole number"))?.into()
                }
                (Self::Mail, "to") | (_, "scopes") => text
                    .split([',', ';', ' '])
                    .filter(|item| !item.is_empty())
                    .collect::<Vec<_>>()
                    .into(),
                _ => text.as_str().into(),
            };
            match key.strip_prefix("s3.") {
                Some(key) => s3.insert(key.into(), value),
                None => table.insert(key.clone(), value),
            };
        }
        table.extend((!s3.is_empty()).then(|| ("s3".to_string(), s3.into())));
        if let Self::Chat(name) | Self::Endpoint(name) | Self::Token(name) = self {
            table.insert("name".into(), name.into());
        }
        table.try_into().map_err(|error| error.message().into())
    }
}

/// Reads the values of the setting `token.NAME`.
pub fn token(name: &str, values: &SettingValues) -> Result<AdminToken, String> {
    let mut token: AdminToken = SettingName::Token(name).section(values)?;
    token.secret.resolve(Path::new(""), true)?;
    Ok(token)
}

impl Config {
    /// The tokens of the file, without those of the cluster.
    pub fn file_tokens(&self) -> impl Iterator<Item = &AdminToken> {
        self.admin.tokens.iter().filter(move |token| {
            let mut stored = self.stored.used.iter();
            !stored.any(|name| name.strip_prefix("token.") == Some(token.name.as_str()))
        })
    }

    /// The file's token with this name.
    #[must_use]
    pub fn file_token(&self, name: &str) -> Option<&AdminToken> {
        self.file_tokens().find(|token| token.name == name)
    }

    /// The settings that the file has, with their main values.
    #[must_use]
    pub fn file_settings(&self) -> BTreeMap<String, SettingValues> {
        let word = |value: &dyn std::fmt::Debug| format!("{value:?}").to_lowercase();
        let mut all: BTreeMap<String, SettingValues> = BTreeMap::new();
        let mut add = |name: &str, key: &str, value: &str| {
            all.entry(name.into()).or_default().insert(key.into(), value.into());
        };
        if let Some(mail) = &self.notify.mail {
            add("mail", "server", &mail.server);
            add("mail", "to", &mail.to.join(", "));
        }
        if let Some(backup) = &self.backup {
            add("backup", "schedule", &backup.schedule);
            add("backup", "to", &backup.to);
        }
        if !self.console.pictures.is_empty() {
            add("pictures", "sites", &self.console.pictures.join(", "));
        }
        for chat in &self.notify.chats {
            add(&format!("chat.{}", chat.name), "kind", &word(&chat.kind));
        }
        for endpoint in &self.endpoints {
            add(&format!("endpoint.{}", endpoint.name), "topic", &endpoint.topic);
        }
        for token in &self.admin.tokens {
            let scopes: Vec<_> = token.scopes.iter().map(|scope| word(scope)).collect();
            add(&format!("token.{}", token.name), "scopes", &scopes.join(", "));
        }
        all.retain(|name, _| !self.stored.used.contains(name));
        all
    }

    /// Adds the cluster's settings. Their values are `None` if this node lacks the key.
    #[must_use]
    pub fn with_stored(mut self, all: &BTreeMap<String, Option<SettingValues>>) -> Self {
        let of_file = self.file_settings();
        for (name, values) in all.iter().filter(|(name, _)| !of_file.contains_key(*name)) {
            let values = values.as_ref().ok_or_else(|| "it lacks the cluster key".to_string());
            if let Err(reason) = values.and_then(|values| self.put_stored(name, values)) {
                self.written.record_stored(format!("notify.unusable {name}"), &reason);
                self.stored.errors.insert(name.clone(), reason);
            }
        }
        self
    }

    /// Checks one of the cluster's settings, and uses it.
    pub fn put_stored(&mut self, name: &str, values: &SettingValues) -> Result<(), String> {
        let setting = SettingName::parse(name)?;
        let section = match setting {
            SettingName::Mail | SettingName::Chat(_) => {
                self.put_recipient(setting, values)?;
                "notify"
            }
            SettingName::Backup => {
                let mut backup: BackupConfig = setting.section(values)?;
                if !backup.is_remote() && !backup.dir().is_absolute() {
                    return Err(
                        "to: a full path, such as /mnt/backups, or the URL of a bucket".into()
                    );
                } else if let Some((_, reason)) = backup.check(Path::new(""), true).pop() {
                    return Err(reason);
                }
                self.backup = Some(backup);
                "backup"
            }
            SettingName::Pictures => {
                let checked: SettingValues = setting.section(values)?;
                self.console.pictures = match checked.get("show").map(String::as_str) {
                    Some("true") => vec![ALL_HTTPS_SITES.into()],
                    Some("false") => Vec::new(),
                    _ => return Err("show: true or false".into()),
                };
                "console"
            }
            SettingName::Endpoint(own) => {
                let mut endpoint: EndpointConfig = setting.section(values)?;
                if let Some(reason) = endpoint.check(Path::new(""), true).pop() {
                    return Err(reason);
                }
                self.endpoints.retain(|endpoint| endpoint.name != own);
                self.endpoints.push(endpoint);
                // Each endpoint is a section, so that a change restarts no other.
                name
            }
            SettingName::Token(own) => {
                let new = token(own, values)?;
                self.admin.tokens.retain(|token| token.name != own);
                self.admin.tokens.push(new);
                "admin"
            }
        };
        self.written.record_stored(format!("{section}.stored {name}"), values);
        self.stored.used.insert(name.into());
        Ok(())
    }

    fn put_recipient(
        &mut self,
        setting: SettingName<'_>,
        values: &SettingValues,
    ) -> Result<(), String> {
        let mut new = NotifyConfig {
            console_url: values.get("console_url").cloned(),
            chats: self.notify.chats.clone(),
            ..NotifyConfig::default()
        };
        if let SettingName::Chat(own) = setting {
            new.chats.retain(|chat| chat.name != own);
            new.chats.push(setting.section(values)?);
        } else {
            new.mail = Some(setting.section(values)?);
        }
        let mut checked = Ok(());
        new.check(Path::new(""), true, &mut |_, reason| checked = Err(reason));
        checked?;
        let notify = &mut self.notify;
        notify.console_url = notify.console_url.take().or(new.console_url);
        (notify.mail, notify.chats) = (new.mail.or(notify.mail.take()), new.chats);
        Ok(())
    }
}

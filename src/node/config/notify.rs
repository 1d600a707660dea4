//! Mail and chat messages about the things that wait for a person.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use connectors::settings::{
    CHANNEL_NAME_RULE, Millis, Secret, check_base_url, is_channel_name, is_host,
};
use serde::Deserialize;
use types::limits::{HOUR_MS, MINUTE_MS, RECIPIENTS_MAX};

/// The recipients of notifications, and the delays before they are sent.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct NotifyConfig {
    /// The address at which people open the console. Messages link to it.
    pub console_url: Option<String>,
    /// How long new items are gathered into one message.
    pub gather: Millis,
    /// The shortest time between two messages about an item that ended and came back.
    pub repeat_after: Millis,
    /// The mail server and the addresses.
    pub mail: Option<MailConfig>,
    /// The webhooks of chats.
    #[serde(rename = "chat")]
    pub chats: Vec<ChatConfig>,
}

impl Default for NotifyConfig {
    fn default() -> Self {
        let (gather, repeat_after) = (Millis(MINUTE_MS), Millis(HOUR_MS));
        Self { console_url: None, gather, repeat_after, mail: None, chats: Vec::new() }
    }
}

/// A mail server, and the addresses that it sends to.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MailConfig {
    /// The host of the SMTP server, with or without a port.
    pub server: String,
    /// How the connection is encrypted: see [`security`](Self::security).
    security: Option<MailSecurity>,
    /// A PEM file with an authority that is trusted besides the public ones.
    pub ca: Option<PathBuf>,
    pub from: String,
    /// The addresses that get each message.
    pub to: Vec<String>,
    /// The name to sign in with.
    pub user: Option<String>,
    /// Its password.
    pub password: Option<Secret>,
    /// When the digest of low and sold-out stock is sent, as a cron expression.
    pub digest: Option<String>,
}

/// The encryption of the connection to a mail server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MailSecurity {
    /// TLS after a plain greeting. A server that does not offer it gets nothing.
    Starttls,
    /// TLS from the first byte.
    Tls,
    /// No encryption.
    Plain,
}

/// The incoming webhook of a chat.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChatConfig {
    /// The name under which the cluster remembers what it sent there.
    pub name: String,
    /// The program behind it.
    pub kind: ChatKind,
    /// The webhook's URL. Whoever knows it can write to the chat.
    pub url: Secret,
}

/// The chat programs. Each has its own JSON and markup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ChatKind {
    Slack,
    Mattermost,
    /// A workflow of Microsoft Teams.
    Teams,
    Discord,
}

impl NotifyConfig {
    /// The name of the recipient that stands for all mail addresses.
    pub const MAIL: &str = "mail";

    pub(crate) fn check(
        &mut self,
        path: &Path,
        private: bool,
        error: &mut impl FnMut(&str, String),
    ) {
        if let Some(url) = &mut self.console_url {
            *url = url.trim().trim_end_matches('/').trim_end_matches("/console").into();
            let uri =
                if url.contains(['?', '#', '@']) { None } else { url.parse::<hyper::Uri>().ok() };
            if !uri.is_some_and(|uri| matches!(uri.scheme_str(), Some("http" | "https"))) {
                let fix = "write the address that people open, as in \"https://stock.example\"";
                error("console_url", format!("notify.console_url: {fix}"));
            }
        }
        if let Some(mail) = &mut self.mail {
            mail.check(path, private, &mut |reason| error("mail", format!("notify.mail.{reason}")));
        }
        // Half of the limit is reserved for recipients that the config of another node still names.
        if self.chats.len() >= RECIPIENTS_MAX / 2 {
            error("chat", format!("notify.chat: fewer than {} chats", RECIPIENTS_MAX / 2));
        }
        let mut names = BTreeSet::from([Self::MAIL.to_string()]);
        for ChatConfig { name, url, .. } in &mut self.chats {
            let mut error = |reason: &str| error("chat", format!("notify.chat {name:?}: {reason}"));
            if !is_channel_name(name) {
                error(CHANNEL_NAME_RULE);
            } else if !names.insert(name.clone()) {
                error("each chat needs a name of its own, other than \"mail\"");
            }
            let read = url.resolve(path, private);
            // The webhooks of Teams carry their signature in the query.
            let base = url.expose().split('?').next().unwrap_or_default();
            if let Err(reason) = read.and_then(|()| check_base_url(base)) {
                error(&format!("url: {reason}"));
            }
        }
    }
}

impl MailConfig {
    /// The host without its port, and the text of the port if there is one.
    fn split(&self) -> (&str, Option<&str>) {
        let parts = if self.server.ends_with(']') { None } else { self.server.rsplit_once(':') };
        let (host, port) = parts.map_or((&*self.server, None), |(host, port)| (host, Some(port)));
        (host.trim_start_matches('[').trim_end_matches(']'), port)
    }

    /// The server's name or IP address.
    #[must_use]
    pub fn host(&self) -> &str {
        self.split().0
    }

    /// The server's port. Without one in `server`, it is the usual one of the encryption.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.split().1.and_then(|port| port.parse().ok()).unwrap_or_else(|| match self.security() {
            MailSecurity::Starttls => 587,
            MailSecurity::Tls => 465,
            MailSecurity::Plain => 25,
        })
    }

    /// The encryption. Without a setting, it is TLS on port 465, none on loopback, and STARTTLS otherwise.
    #[must_use]
    pub fn security(&self) -> MailSecurity {
        self.security.unwrap_or_else(|| match self.split().1 {
            Some("465") => MailSecurity::Tls,
            _ if self.is_loopback() => MailSecurity::Plain,
            _ => MailSecurity::Starttls,
        })
    }

    fn is_loopback(&self) -> bool {
        connectors::settings::is_loopback(self.host())
    }

    fn check(&mut self, path: &Path, private: bool, error: &mut impl FnMut(String)) {
        let (host, port) = self.split();
        if !is_host(host) || port.is_some_and(|port| !port.parse().is_ok_and(|port: u16| port > 0))
        {
            error("server: write a host and its port, as in \"smtp.example:587\"".into());
        }
        if self.to.is_empty() {
            error("to: name at least one address".into());
        }
        for (key, address) in self.to.iter().map(|to| ("to", to)).chain([("from", &self.from)]) {
            if !is_address(address) {
                error(format!("{key}: {address:?} is no address like \"ann@shop.example\""));
            }
        }
        if self.user.is_some() != self.password.is_some() {
            error("password: `user` and `password` go together".into());
        }
        if self.password.is_some() && self.security() == MailSecurity::Plain && !self.is_loopback()
        {
            error("security: a password is not sent in plain; use \"starttls\" or \"tls\"".into());
        }
        if let Some(Err(reason)) =
            self.password.as_mut().map(|secret| secret.resolve(path, private))
        {
            error(format!("password: {reason}"));
        }
        if let Some(Err(reason)) = self.digest.as_ref().map(|when| crate::cron::next(when, 0)) {
            error(format!("digest: {reason}"));
        }
        if let Some(ca) = &mut self.ca {
            *ca = path.parent().unwrap_or(Path::new(".")).join(&*ca);
            if !ca.is_file() {
                error(format!("ca: there is no file {}", ca.display()));
            }
        }
    }
}

pub(crate) fn is_address(text: &str) -> bool {
    let is_plain = |c: char| c.is_alphanumeric() || ".!#$%&'*+-/=?^_`{|}~".contains(c);
    text.split_once('@').is_some_and(|(user, domain)| {
        !user.is_empty() && user.chars().all(is_plain) && is_host(domain)
    })
}

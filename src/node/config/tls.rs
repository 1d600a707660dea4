//! The certificates of a node's listeners, and the CAs that its outgoing calls trust.

use std::path::{Path, PathBuf};

use connectors::settings::{Millis, check_base_url, is_domain, is_host};
use serde::Deserialize;
use types::limits::{DAY_MS, SECOND_MS};

use crate::notify::is_address;

/// Mutual TLS between nodes, as PEM files. A node has either `cert` and `key`, or `ca_key`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PeerTlsConfig {
    /// The certificate of the cluster's own authority.
    pub ca: PathBuf,
    /// This node's certificate.
    pub cert: Option<PathBuf>,
    /// The key of this node's certificate.
    pub key: Option<PathBuf>,
    /// The authority's key. With it the node issues its own certificate, renews it, and can invite other nodes.
    pub ca_key: Option<PathBuf>,
    /// The life of a certificate that the node issues.
    #[serde(default = "a_month")]
    pub valid_for: Millis,
}

const fn a_month() -> Millis {
    Millis(30 * DAY_MS)
}

/// TLS for the admin or the public listener. Without any key, it has the node's certificate of `[peer_tls]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListenerTlsConfig {
    /// The certificate, followed by its intermediates.
    pub cert: Option<PathBuf>,
    /// The certificate's key.
    pub key: Option<PathBuf>,
    /// Gets the certificate from an ACME server. For the public listener only.
    pub acme: Option<AcmeConfig>,
    /// Shows the public listener's certificate to clients that ask for one of its names. For the admin listener only.
    #[serde(default)]
    pub use_public: bool,
}

/// The order of a certificate at an ACME server.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AcmeConfig {
    /// DNS names that lead to this node's public listener, on port 443.
    pub domains: Vec<String>,
    /// A mail address for the account.
    pub contact: Option<String>,
    /// The URL of the server's directory.
    #[serde(default = "lets_encrypt")]
    pub directory: String,
}

fn lets_encrypt() -> String {
    "https://acme-v02.api.letsencrypt.org/directory".into()
}

/// The calls that a node makes to channels, buckets, endpoints, feeds and chats.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct OutgoingConfig {
    /// A PEM file of authorities that are trusted besides the system's.
    pub ca: Option<PathBuf>,
    /// Hosts of an inner network that may be called without TLS.
    pub plain_http: Vec<String>,
}

/// Makes the paths of a section start at the config file, and reports those that name no file.
fn find_files<'a>(
    section: &str,
    files: impl IntoIterator<Item = &'a mut PathBuf>,
    config: &Path,
    error: &mut impl FnMut(&str, String),
) {
    for file in files {
        *file = config.parent().unwrap_or(Path::new(".")).join(&*file);
        if !file.is_file() {
            let name = file.file_name().unwrap_or_default().to_string_lossy();
            error(&name, format!("{section}: there is no file {}", file.display()));
        }
    }
}

impl PeerTlsConfig {
    pub(crate) fn check(&mut self, path: &Path, error: &mut impl FnMut(&str, String)) {
        let Self { ca, cert, key, ca_key, valid_for } = self;
        if cert.is_some() != key.is_some() || (cert.is_none() && ca_key.is_none()) {
            error("peer_tls", "peer_tls: name `cert` and `key`, or `ca_key`".into());
        }
        if !(3 * SECOND_MS..=3_650 * DAY_MS).contains(&valid_for.0) {
            error("valid_for", "peer_tls.valid_for: between 3s and 3650d".into());
        }
        find_files(
            "peer_tls",
            [Some(ca), cert.as_mut(), key.as_mut(), ca_key.as_mut()].into_iter().flatten(),
            path,
            error,
        );
    }
}

impl ListenerTlsConfig {
    pub(crate) fn check(
        &mut self,
        section: &str,
        has_peer_tls: bool,
        path: &Path,
        error: &mut impl FnMut(&str, String),
    ) {
        let reason = match (self.cert.is_some(), self.key.is_some(), self.acme.is_some()) {
            (_, _, true) if section != "public_tls" => "`acme` is for [public_tls] only",
            _ if self.use_public && section != "admin_tls" => {
                "`use_public` is for [admin_tls] only"
            }
            (true, false, _) | (false, true, _) => "`cert` and `key` go together",
            (true, true, true) => "name either `cert` and `key`, or `acme`",
            (false, false, false) if !has_peer_tls => {
                "name `cert` and `key`, since there is no [peer_tls]"
            }
            _ => "",
        };
        if !reason.is_empty() {
            error(section, format!("{section}: {reason}"));
        }
        find_files(section, self.cert.iter_mut().chain(&mut self.key), path, error);
        if let Some(acme) = &mut self.acme {
            acme.check(&mut |reason| error("acme", format!("{section}.acme.{reason}")));
        }
    }
}

impl AcmeConfig {
    fn check(&mut self, error: &mut impl FnMut(String)) {
        if self.domains.is_empty() {
            error("domains: name at least one".into());
        }
        for domain in &mut self.domains {
            domain.make_ascii_lowercase();
            if !is_domain(domain) {
                error(format!("domains: {domain:?} is no DNS name like \"hooks.example.net\""));
            }
        }
        if self.contact.as_deref().is_some_and(|contact| !is_address(contact)) {
            error("contact: write an address like \"ops@example.net\"".into());
        }
        if let Err(reason) = check_base_url(&self.directory) {
            error(format!("directory: {reason}"));
        }
    }
}

impl OutgoingConfig {
    pub(crate) fn check(&mut self, path: &Path, error: &mut impl FnMut(&str, String)) {
        find_files("outgoing", &mut self.ca, path, error);
        for host in self.plain_http.iter().filter(|host| !is_host(host)) {
            let fix = "write a host alone, without scheme and port, as in \"garage.lan\"";
            error("plain_http", format!("outgoing.plain_http: {host:?}: {fix}"));
        }
    }
}

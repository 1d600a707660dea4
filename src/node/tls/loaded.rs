//! The certificates that a config names: read from their files, or issued.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;

use cluster::{PeerTls, dns_name};
use state::Millis;

use super::acme;
use super::authority::Authority;
use super::identity::{Identity, Validity, chain};
use config::{Config, ListenerTlsConfig, PeerTlsConfig};
use runtime::clock::rfc3339;
use types::errors::{self, ErrorCode};

/// The use of a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Purpose {
    /// It has signed the certificates of the nodes.
    Authority,
    /// Connections between nodes.
    Peer,
    /// The admin listener.
    Admin,
    /// The public listener.
    Public,
}

impl Purpose {
    /// Its name in metrics and in the API.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Authority => "authority",
            Self::Peer => "peer",
            Self::Admin => "admin",
            Self::Public => "public",
        }
    }
}

/// The state of one certificate.
#[derive(Clone, Debug)]
pub struct CertificateStatus {
    pub purpose: Purpose,
    /// `None` while the first one is ordered.
    pub validity: Option<Validity>,
    /// True if the node renews it.
    pub renews: bool,
    /// True if the other side of a connection refuses it.
    pub is_refused: bool,
    /// The reason why it is refused, or soon will be.
    pub error: Option<String>,
}

impl CertificateStatus {
    /// The suggested fix for the certificate's error.
    #[must_use]
    pub const fn suggested_fix(&self) -> &'static str {
        match (self.purpose, self.renews) {
            (Purpose::Authority, _) => ErrorCode::CaExpiring.text(),
            (Purpose::Public, true) => {
                "Check that this node reaches the ACME server, and that each domain leads to its port 443. It is tried again by itself."
            }
            (_, true) => ErrorCode::CertificateNotRenewed.text(),
            (_, false) => {
                "Put a new certificate and its key in place of the files. The node reads them by itself."
            }
        }
    }
}

/// One certificate, and where it comes from.
#[derive(Clone, PartialEq)]
pub(super) struct Slot {
    /// `None` while the first one is ordered.
    pub(super) identity: Option<Identity>,
    origin: Origin,
}

#[derive(Clone, PartialEq)]
enum Origin {
    Files {
        is_foreign: bool,
    },
    Issued {
        authority: Vec<u8>,
        life: Millis,
    },
    Acme,
    /// The listener shows the node's certificate for its peers.
    Shared,
}

/// All certificates of a node.
#[derive(Clone, Default, PartialEq)]
pub struct Certificates {
    /// The cluster's authorities as PEM.
    ca: Vec<u8>,
    /// True if the admin listener also shows the public listener's certificate.
    pub(super) admin_uses_public: bool,
    pub(super) slots: BTreeMap<Purpose, Slot>,
}

fn read(setting: &str, file: &Path) -> Result<Vec<u8>, String> {
    std::fs::read(file)
        .map_err(|error| format!("{setting}: cannot read {}: {error}", file.display()))
}

fn of_files(section: &str, cert: &Path, key: &Path) -> Result<Identity, String> {
    Identity::parse(read(section, cert)?, read(section, key)?)
        .map_err(|reason| format!("{section}: {}: {reason}", cert.display()))
}

/// The authority of a config, if the node has its key.
pub fn authority_of(tls: &PeerTlsConfig) -> Result<Option<Authority>, String> {
    let Some(key) = &tls.ca_key else { return Ok(None) };
    let opened = Authority::open(&read("peer_tls", &tls.ca)?, &read("peer_tls", key)?);
    opened.map(Some).map_err(|reason| format!("peer_tls: {}: {reason}", key.display()))
}

/// The names and addresses under which clients reach a node.
fn hosts(config: &Config) -> Vec<String> {
    let (listen, member) = (&config.listen, config.member());
    let named = [&member.admin, &member.peer].map(|address| {
        let host = address.rsplit_once(':').map_or(address.as_str(), |(host, _)| host);
        host.trim_matches(['[', ']']).to_owned()
    });
    let bound = [listen.admin, listen.public].map(|address| address.ip().to_string());
    let local = ["localhost", "127.0.0.1", "::1"].map(String::from);
    let mut all: BTreeSet<String> = named.into_iter().chain(bound).chain(local).collect();
    all.retain(|host| {
        connectors::settings::is_host(host)
            && host.is_ascii()
            && !host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified())
    });
    all.into_iter().collect()
}

/// The certificates of a config, as far as they can be used.
pub struct Loaded {
    /// In place of one that cannot be used, it has the former one.
    pub certificates: Certificates,
    /// The reasons why files cannot be used.
    pub errors: Vec<String>,
}

impl Loaded {
    /// The certificates, if all can be used.
    pub fn complete(self) -> Result<Certificates, String> {
        if self.errors.is_empty() { Ok(self.certificates) } else { Err(self.errors.join("; ")) }
    }
}

impl Certificates {
    /// Reads the certificates of a config, each by itself, so that one wrong file keeps no other from being renewed.
    /// `before` are those of a running node. It takes no new file that would be refused.
    #[must_use]
    pub fn load(config: &Config, before: Option<&Self>, now: Millis) -> Loaded {
        let (mut all, mut errors) = (Self::default(), Vec::new());
        all.admin_uses_public = config.admin_tls.as_ref().is_some_and(|tls| tls.use_public);
        for purpose in [Purpose::Peer, Purpose::Admin, Purpose::Public] {
            let previous = before.and_then(|before| before.slots.get(&purpose));
            let usable = |slot: Option<Slot>| {
                let is_new_file = |slot: &&Slot| {
                    before.is_some()
                        && Some(*slot) != previous
                        && matches!(slot.origin, Origin::Files { .. })
                };
                let status =
                    slot.as_ref().filter(is_new_file).map(|slot| slot.status(purpose, now));
                match status.filter(|status| status.is_refused).and_then(|status| status.error) {
                    Some(error) => Err(format!("in its new file, {error}")),
                    None => Ok(slot),
                }
            };
            let slot =
                all.slot(config, purpose, previous, now).and_then(usable).unwrap_or_else(|error| {
                    errors.push(error);
                    if purpose == Purpose::Peer {
                        all.ca = before.map(|before| before.ca.clone()).unwrap_or_default();
                    }
                    previous.cloned()
                });
            all.slots.extend(slot.map(|slot| (purpose, slot)));
        }
        Loaded { certificates: all, errors }
    }

    fn slot(
        &mut self,
        config: &Config,
        purpose: Purpose,
        previous: Option<&Slot>,
        now: Millis,
    ) -> Result<Option<Slot>, String> {
        let tls = match (purpose, &config.peer_tls) {
            (Purpose::Peer, Some(tls)) => {
                self.ca = read("peer_tls", &tls.ca)?;
                return self.peer_slot(config, tls, previous, now).map(Some);
            }
            (Purpose::Admin, _) => config.admin_tls.as_ref(),
            (Purpose::Public, _) => config.public_tls.as_ref(),
            _ => None,
        };
        let Some(ListenerTlsConfig { cert, key, acme, .. }) = tls else { return Ok(None) };
        let section = format!("{}_tls", purpose.name());
        Ok(Some(if let Some((cert, key)) = cert.as_ref().zip(key.as_ref()) {
            Slot {
                identity: Some(of_files(&section, cert, key)?),
                origin: Origin::Files { is_foreign: false },
            }
        } else if let Some(acme) = acme {
            // After a change of the domains, the former certificate serves until the new one is there.
            let identity = acme::stored_certificate(&config.node.data_dir, acme)
                .or_else(|| previous?.identity.clone());
            Slot { identity, origin: Origin::Acme }
        } else {
            let peer = self
                .identity(Purpose::Peer)
                .ok_or(format!("{section}: the node has no certificate of [peer_tls] to show"))?;
            Slot { identity: Some(peer.clone()), origin: Origin::Shared }
        }))
    }

    fn peer_slot(
        &self,
        config: &Config,
        tls: &PeerTlsConfig,
        before: Option<&Slot>,
        now: Millis,
    ) -> Result<Slot, String> {
        let authorities = chain(&self.ca)
            .map_err(|reason| format!("peer_tls: {}: {reason}", tls.ca.display()))?;
        let (authority, id) = (authority_of(tls)?, config.node.id);
        if let Some((cert, key)) = tls.cert.as_ref().zip(tls.key.as_ref()) {
            let (identity, name) = (of_files("peer_tls", cert, key)?, dns_name(id));
            if !identity.is_for(&name) {
                let reason = errors::certificate_name_wrong(&name, id);
                return Err(format!("peer_tls: {}: {reason}", cert.display()));
            }
            let origin = Origin::Files { is_foreign: !identity.is_of(authorities, &name) };
            return Ok(Slot { identity: Some(identity), origin });
        }
        let (authority, life) =
            (authority.ok_or("peer_tls: there is no certificate")?, tls.valid_for.0);
        let origin = Origin::Issued { authority: authority.der.clone(), life };
        let lasts =
            |identity: &Identity| !identity.validity.is_due(now) && identity.validity.begins <= now;
        if let Some(slot) =
            before.filter(|slot| slot.origin == origin && slot.identity.as_ref().is_some_and(lasts))
        {
            return Ok(slot.clone());
        }
        let issued = authority.issue(id, hosts(config), now, life)?;
        Ok(Slot { identity: Some(Identity::parse(issued.cert.into(), issued.key.into())?), origin })
    }

    /// Reads the certificates again. Only a fault in those for peers is an error.
    pub(super) fn with_new_peer(&self, config: &Config, now: Millis) -> Result<Self, String> {
        let mut all = self.clone();
        let peer = all.slot(config, Purpose::Peer, self.slots.get(&Purpose::Peer), now)?;
        all.slots.extend(peer.map(|slot| (Purpose::Peer, slot)));
        Ok(Self::load(config, Some(&all), now).certificates)
    }

    fn identity(&self, purpose: Purpose) -> Option<&Identity> {
        self.slots.get(&purpose)?.identity.as_ref()
    }

    /// The certificates for connections between nodes.
    #[must_use]
    pub fn peer(&self) -> Option<PeerTls> {
        let Identity { cert, key, .. } = self.identity(Purpose::Peer)?;
        Some(PeerTls { ca: self.ca.clone(), cert: cert.clone(), key: key.clone() })
    }

    /// The state of each certificate. One that several listeners show is listed once.
    #[must_use]
    pub fn statuses(&self, now: Millis) -> Vec<CertificateStatus> {
        let authorities = chain(&self.ca).unwrap_or_default();
        let latest = authorities
            .iter()
            .filter_map(|der| Validity::of(der).ok())
            .max_by_key(|validity| validity.ends);
        let authority =
            latest.map(|validity| status(Purpose::Authority, Some(validity), &Origin::Shared, now));
        let own = self.slots.iter().filter(|(_, slot)| slot.origin != Origin::Shared);
        authority.into_iter().chain(own.map(|(purpose, slot)| slot.status(*purpose, now))).collect()
    }

    /// The purpose of the certificate that a listener shows; `None` if it has no TLS.
    pub(super) fn serving(&self, listener: Purpose) -> Option<Purpose> {
        let slot = self.slots.get(&listener)?;
        Some(if slot.origin == Origin::Shared { Purpose::Peer } else { listener })
    }
}

impl Slot {
    fn status(&self, purpose: Purpose, now: Millis) -> CertificateStatus {
        status(purpose, self.identity.as_ref().map(|identity| identity.validity), &self.origin, now)
    }
}

fn status(
    purpose: Purpose,
    validity: Option<Validity>,
    origin: &Origin,
    now: Millis,
) -> CertificateStatus {
    let is_foreign = *origin == Origin::Files { is_foreign: true };
    let rejection =
        validity.map_or(Some("is not there yet".into()), |validity| validity.defect(now));
    let rejection =
        rejection.or(is_foreign.then(|| "is not signed by the authority in peer_tls.ca".into()));
    let ending = validity.filter(|validity| validity.is_ending(now));
    let error =
        rejection.clone().or(ending.map(|validity| format!("ends at {}", rfc3339(validity.ends))));
    CertificateStatus {
        purpose,
        validity,
        renews: matches!(origin, Origin::Issued { .. } | Origin::Acme),
        is_refused: rejection.is_some(),
        error: error.map(|error| format!("the {} certificate {error}", purpose.name())),
    }
}

//! The authorities whose certificates outgoing calls trust: those of browsers, those of the system, and a user's own.

use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};

/// The user's own authorities, and the settings that were made of them at the first connection.
static TRUST: Mutex<(Authorities, Option<Arc<ClientConfig>>)> =
    Mutex::new((Authorities(Vec::new()), None));

/// Certificates of authorities.
#[derive(Clone, Debug, Default)]
pub struct Authorities(Vec<CertificateDer<'static>>);

impl Authorities {
    /// Reads a PEM file with one certificate or more.
    pub fn read(file: &Path) -> Result<Self, String> {
        let pem = std::fs::read(file).map_err(|error| error.to_string());
        pem.and_then(|pem| Self::parse(&pem))
            .map_err(|reason| format!("{}: {reason}", file.display()))
    }

    /// Parses PEM text with one certificate or more.
    pub fn parse(pem: &[u8]) -> Result<Self, String> {
        let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
        let all = all.map_err(|error| format!("it is no PEM: {error}"))?;
        match RootCertStore::empty().add_parsable_certificates(all.iter().cloned()) {
            (1.., 0) => Ok(Self(all)),
            (0, 0) => Err("it has no line -----BEGIN CERTIFICATE-----".into()),
            _ => Err("a certificate in it is damaged".into()),
        }
    }

    /// Has all new connections of this process trust these, in place of the former own ones. The system's are read anew.
    pub fn trust(self) {
        *TRUST.lock() = (self, None);
    }

    /// Has all new connections of this process trust these too.
    pub fn trust_too(self) {
        let (own, config) = &mut *TRUST.lock();
        own.0.extend(self.0);
        *config = None;
    }

    /// These, and the system's. `SSL_CERT_FILE` and `SSL_CERT_DIR` say where those are.
    fn with_system(&self) -> Vec<CertificateDer<'static>> {
        let mut all = rustls_native_certs::load_native_certs().certs;
        // Systems keep some certificates that are too old for rustls.
        all.retain(|one| RootCertStore::empty().add(one.clone()).is_ok());
        all.extend_from_slice(&self.0);
        all
    }
}

/// The certificates that are trusted besides those of browsers, for clients of other protocols.
#[must_use]
pub fn trusted() -> Vec<CertificateDer<'static>> {
    TRUST.lock().0.with_system()
}

/// The settings for a new connection.
pub(super) fn client_config() -> Result<Arc<ClientConfig>, rustls::Error> {
    let (own, config) = &mut *TRUST.lock();
    if let Some(config) = config {
        return Ok(Arc::clone(config));
    }
    let mut roots = RootCertStore { roots: webpki_roots::TLS_SERVER_ROOTS.to_vec() };
    roots.add_parsable_certificates(own.with_system());
    let made = ClientConfig::builder_with_provider(rustls::crypto::ring::default_provider().into())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(Arc::clone(config.insert(Arc::new(made))))
}

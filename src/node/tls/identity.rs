//! A certificate with its key.

use std::sync::Arc;

use rustls::RootCertStore;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;
use state::Millis;
use state::limits::{DAY_MS, SECOND_MS};

use runtime::clock::rfc3339;

/// The longest time before its expiry in which a certificate counts as expiring.
const ENDING_MS_MAX: Millis = 30 * DAY_MS;

/// The time in which a certificate is valid, in milliseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    /// Its first moment.
    pub begins: Millis,
    /// Its last moment.
    pub ends: Millis,
}

impl Validity {
    pub(super) fn of(der: &[u8]) -> Result<Self, String> {
        let (_, parsed) = x509_parser::parse_x509_certificate(der)
            .map_err(|error| format!("a certificate is damaged: {error}"))?;
        let ms = |time: x509_parser::time::ASN1Time| {
            u64::try_from(time.timestamp()).unwrap_or(0) * SECOND_MS
        };
        Ok(Self { begins: ms(parsed.validity().not_before), ends: ms(parsed.validity().not_after) })
    }

    /// The validity of each certificate in a PEM text.
    ///
    /// # Errors
    /// If the text has no certificate, or a damaged one.
    pub fn of_pem(pem: &[u8]) -> Result<Vec<Self>, String> {
        chain(pem)?.iter().map(|der| Self::of(der.as_ref())).collect()
    }

    const fn life(self) -> Millis {
        self.ends.saturating_sub(self.begins)
    }

    /// Returns true in the last third of its life, when it is renewed.
    pub(super) const fn is_due(self, now: Millis) -> bool {
        now + self.life() / 3 >= self.ends
    }

    /// Returns true in the last quarter of its life, and 30 days at most. A renewal should have happened by then.
    /// `deploy/monitoring/alerts.yml` has the same rule.
    pub(super) fn is_ending(self, now: Millis) -> bool {
        now + (self.life() / 4).min(ENDING_MS_MAX) >= self.ends
    }

    /// The reason why a certificate is not valid now.
    pub(super) fn defect(self, now: Millis) -> Option<String> {
        if now > self.ends {
            Some(format!("has ended at {}", rfc3339(self.ends)))
        } else {
            (now < self.begins).then(|| format!("is not valid before {}", rfc3339(self.begins)))
        }
    }
}

pub(super) fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// The certificates in a PEM text: at least one.
pub(super) fn chain(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let chain = chain.map_err(|error| format!("it is no PEM: {error}"))?;
    if chain.is_empty() { Err("there is no certificate in it".into()) } else { Ok(chain) }
}

pub(super) fn has_name(signer: &CertifiedKey, name: &str) -> bool {
    let parsed = signer.cert.first().and_then(|own| ParsedCertificate::try_from(own).ok());
    let both = parsed.zip(ServerName::try_from(name).ok());
    both.is_some_and(|(own, name)| rustls::client::verify_server_name(&own, &name).is_ok())
}

/// A certificate with its key. They belong together.
#[derive(Clone)]
pub(super) struct Identity {
    pub(super) cert: Vec<u8>,
    pub(super) key: Vec<u8>,
    pub(super) validity: Validity,
    pub(super) signer: Arc<CertifiedKey>,
}

impl PartialEq for Identity {
    fn eq(&self, other: &Self) -> bool {
        self.cert == other.cert
    }
}

impl Identity {
    /// Parses PEM texts.
    pub(super) fn parse(cert: Vec<u8>, key: Vec<u8>) -> Result<Self, String> {
        let chain = chain(&cert)?;
        let validity = Validity::of(chain.first().map_or(&[], |own| own.as_ref()))?;
        let private = PrivateKeyDer::from_pem_slice(&key)
            .map_err(|_| "its key file has no private key without a password")?;
        let signer =
            CertifiedKey::from_der(chain, private, &provider()).map_err(|error| match error {
                rustls::Error::InconsistentKeys(_) => {
                    "its key is that of another certificate".into()
                }
                other => other.to_string(),
            })?;
        Ok(Self { cert, key, validity, signer: Arc::new(signer) })
    }

    /// Returns true if the certificate carries a name.
    pub(super) fn is_for(&self, name: &str) -> bool {
        has_name(&self.signer, name)
    }

    /// Returns true if one of these authorities has signed the certificate for a name, whatever the time is.
    pub(super) fn is_of(&self, authorities: Vec<CertificateDer<'static>>, name: &str) -> bool {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(authorities);
        let verifier =
            WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider()).build();
        let (Ok(verifier), Ok(name), Some((own, above))) =
            (verifier, ServerName::try_from(name), self.signer.cert.split_first())
        else {
            return false;
        };
        let begins =
            UnixTime::since_unix_epoch(std::time::Duration::from_millis(self.validity.begins));
        verifier.verify_server_cert(own, above, &name, &[], begins).is_ok()
    }
}

//! Mutual TLS 1.3 with the cluster's own authority.

use std::error::Error;
use std::io;
use std::sync::Arc;

use parking_lot::RwLock;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{AlertDescription, CertificateError, ClientConfig, RootCertStore, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::dns_name;
use crate::config::PeerTls;
use crate::error::NodeStartError;

/// The TLS client and server settings of one node. Clones share them, so that renewed certificates apply to all clones.
#[derive(Clone)]
pub(crate) struct Tls(Arc<RwLock<TlsEnds>>);

struct TlsEnds {
    acceptor: TlsAcceptor,
    connector: TlsConnector,
    clients: Arc<dyn ClientCertVerifier>,
}

/// The certificates that a peer has shown, its own first.
pub(crate) struct PeerChain {
    pub(crate) chain: Vec<CertificateDer<'static>>,
    pub(crate) shown_at: UnixTime,
}

impl Tls {
    pub(crate) fn new(pem: &PeerTls, id: u64) -> Result<Self, NodeStartError> {
        Ok(Self(Arc::new(RwLock::new(TlsEnds::new(pem, id)?))))
    }

    /// Takes other certificates for all connections from now on. An error changes nothing.
    pub(crate) fn renew(&self, pem: &PeerTls, id: u64) -> Result<(), NodeStartError> {
        let ends = TlsEnds::new(pem, id)?;
        *self.0.write() = ends;
        Ok(())
    }

    /// Returns true if the current CAs would have accepted a peer at the time of its handshake.
    pub(crate) fn trusts(&self, PeerChain { chain, shown_at }: &PeerChain) -> bool {
        let clients = Arc::clone(&self.0.read().clients);
        chain
            .split_first()
            .is_some_and(|(own, above)| clients.verify_client_cert(own, above, *shown_at).is_ok())
    }

    pub(crate) fn acceptor(&self) -> TlsAcceptor {
        self.0.read().acceptor.clone()
    }

    pub(crate) fn connector(&self) -> TlsConnector {
        self.0.read().connector.clone()
    }
}

impl TlsEnds {
    /// Reads the PEM files. Rejects a missing certificate, a key that does not match the certificate, and a certificate
    /// that is not for node `id`.
    fn new(pem: &PeerTls, id: u64) -> Result<Self, NodeStartError> {
        let wrong = |what: &dyn std::fmt::Display| NodeStartError::Tls(what.to_string());
        let mut roots = RootCertStore::empty();
        for ca in CertificateDer::pem_slice_iter(&pem.ca) {
            roots.add(ca.map_err(|e| wrong(&e))?).map_err(|e| wrong(&e))?;
        }
        if roots.is_empty() {
            return Err(NodeStartError::Tls("there is no authority in the CA file".to_owned()));
        }
        let chain: Vec<_> = CertificateDer::pem_slice_iter(&pem.cert)
            .collect::<Result<_, _>>()
            .map_err(|e| wrong(&e))?;
        let own = chain
            .first()
            .ok_or_else(|| NodeStartError::Tls("there is no certificate".to_owned()))?;
        if !is_of(own, id) {
            let name = dns_name(id);
            return Err(NodeStartError::Tls(format!(
                "the certificate does not carry the name {name}"
            )));
        }
        let key = PrivateKeyDer::from_pem_slice(&pem.key).map_err(|e| wrong(&e))?;
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let roots = Arc::new(roots);
        let clients =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
                .build()
                .map_err(|e| wrong(&e))?;
        let server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(|e| wrong(&e))?
            .with_client_cert_verifier(Arc::clone(&clients))
            .with_single_cert(chain.clone(), key.clone_key())
            .map_err(|e| wrong(&e))?;
        let client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(|e| wrong(&e))?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, key)
            .map_err(|e| wrong(&e))?;
        Ok(Self { acceptor: Arc::new(server).into(), connector: Arc::new(client).into(), clients })
    }
}

/// The TLS error behind an error.
fn cause<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a rustls::Error> {
    // The source of an `io::Error` skips the error that it wraps.
    error.downcast_ref().or_else(|| match error.downcast_ref::<io::Error>() {
        Some(wrapper) => cause(wrapper.get_ref()?),
        None => cause(error.source()?),
    })
}

/// Returns true if the peer does not trust this node's CA.
pub(crate) fn is_ca_refused(error: &io::Error) -> bool {
    use AlertDescription::{DecryptError, UnknownCA};
    matches!(cause(error), Some(rustls::Error::AlertReceived(UnknownCA | DecryptError)))
}

/// The reason why one side of a connection refused the other's certificate, if an error says so. "It" is the peer.
pub(crate) fn rejection(error: &(dyn Error + 'static)) -> Option<String> {
    let other_authority = "is not of this cluster's authority";
    match cause(error)? {
        rustls::Error::InvalidCertificate(failure) => Some(match failure {
            CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
                "its certificate has ended".into()
            }
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
                "its certificate is not valid yet: compare the clocks".into()
            }
            CertificateError::UnknownIssuer | CertificateError::BadSignature => {
                format!("its certificate {other_authority}")
            }
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
                "its certificate is that of another node".into()
            }
            other => format!("its certificate is refused: {other}"),
        }),
        rustls::Error::AlertReceived(alert) => {
            let reason = match alert {
                AlertDescription::CertificateExpired => "has ended, or is not valid yet",
                AlertDescription::UnknownCA | AlertDescription::DecryptError => {
                    "is not of its authority"
                }
                AlertDescription::BadCertificate | AlertDescription::UnsupportedCertificate => {
                    "is not the one that it expects"
                }
                _ => return None,
            };
            Some(format!("it refuses this node's certificate, which {reason}"))
        }
        _ => None,
    }
}

/// Returns true if a certificate belongs to node `id`. The certificate must be verified already.
pub(crate) fn is_of(certificate: &CertificateDer<'_>, id: u64) -> bool {
    has_name(certificate, &dns_name(id))
}

pub(crate) fn has_name(certificate: &CertificateDer<'_>, name: &str) -> bool {
    let Ok(name) = ServerName::try_from(name) else { return false };
    ParsedCertificate::try_from(certificate)
        .is_ok_and(|parsed| rustls::client::verify_server_name(&parsed, &name).is_ok())
}

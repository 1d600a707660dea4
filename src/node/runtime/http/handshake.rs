//! Explains why a TLS handshake failed.

use std::error::Error;
use std::{fmt, io};

use rustls::CertificateError::{BadSignature, UnknownIssuer};
use rustls::Error::{InvalidCertificate, InvalidMessage};
use rustls::InvalidMessage::InvalidContentType;

const TRUST_IT: &str = "Name its certificate in outgoing.ca of the node's config, or for a command in --ca or SSL_CERT_FILE";

/// The reason why a server's certificate is not valid.
#[derive(Debug)]
struct Untrusted(String);

impl fmt::Display for Untrusted {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(&self.0)
    }
}

impl Error for Untrusted {}

/// Returns true if a request failed because of the server's certificate.
#[must_use]
pub fn is_untrusted(error: &(dyn Error + 'static)) -> bool {
    cause::<Untrusted>(error).is_some()
}

/// The error for a certificate whose CA is unknown. The API gives this exact text the code `ca_untrusted`.
#[must_use]
pub fn untrusted_ca(reason: &str) -> String {
    format!("its certificate is of an authority that is not trusted ({reason}). {TRUST_IT}")
}

/// The error of a connection, with the fix if a setting can provide one.
pub(super) fn explained(error: &(dyn Error + 'static)) -> Box<dyn Error + Send + Sync> {
    let reason = super::root(error);
    match cause(error) {
        Some(InvalidCertificate(UnknownIssuer | BadSignature)) => {
            Box::new(Untrusted(untrusted_ca(&reason)))
        }
        Some(InvalidCertificate(_)) => Box::new(Untrusted(reason)),
        Some(InvalidMessage(InvalidContentType)) => {
            format!("it does not speak TLS on this port ({reason})").into()
        }
        _ => reason.into(),
    }
}

/// Finds a cause of one type. `io::Error::source` would skip the error that it wraps.
fn cause<'a, E: Error + 'static>(error: &'a (dyn Error + 'static)) -> Option<&'a E> {
    error.downcast_ref().or_else(|| match error.downcast_ref::<io::Error>() {
        Some(wrapper) => cause(wrapper.get_ref()?),
        None => cause(error.source()?),
    })
}

//! The cluster's own certificate authority.
//!
//! Each node has the CA's key, unless the operator supplies certificate files: a voter holds the ledger and the
//! credentials' key anyway. So no node is special, and each issues its own certificate, but only a new CA shuts out a
//! removed machine.

use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PublicKeyData as _,
};
use serde::{Deserialize, Serialize};
use state::Millis;
use state::limits::{DAY_MS, HOUR_MS};

use super::identity::chain;

/// The life of a new authority. Its certificate is copied to people's machines, and cannot renew itself there.
const AUTHORITY_MS: Millis = 30 * 365 * DAY_MS;

/// The most former CAs whose clients still accept a node. rustls follows six intermediates.
const BRIDGES_MAX: usize = 5;
/// The line before each cross-certificate in the file of the key.
const BRIDGE: &str = "Cross-certificate of a former CA:\n";

/// A certificate and its key as PEM.
#[derive(Serialize, Deserialize)]
pub struct PemPair {
    pub cert: String,
    /// Its private key. Never log it.
    pub key: String,
}

/// An authority with its key.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    /// Its certificate as DER.
    pub der: Vec<u8>,
    /// The cross-certificates that follow the key in its file, as PEM, newest first. In each, a CA has signed its successor.
    /// So a client that trusts a former CA accepts this one, and one that trusts this CA accepts no former one.
    bridges: Vec<String>,
}

/// Makes a certificate valid from a little before `now`, for a peer whose clock is behind.
fn last(params: &mut CertificateParams, now: Millis, life: Millis) {
    let at = |ms| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_millis(ms);
    params.not_before = at(now.saturating_sub((life / 10).min(HOUR_MS)));
    params.not_after = at(now + life);
}

/// All CAs have one name, so that a cross-certificate is self-issued. Such a one does not count towards the path length of 0
/// that the CAs of release 0.3 allow (RFC 5280, 4.2.1.9).
fn authority_params(now: Millis) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, "stockraft cluster authority");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    last(&mut params, now, AUTHORITY_MS);
    params
}

impl Authority {
    /// Creates an authority.
    pub fn create(now: Millis) -> Result<PemPair, String> {
        let key = KeyPair::generate().map_err(|error| error.to_string())?;
        Ok(PemPair { cert: Self::self_signed(&key, now)?, key: key.serialize_pem() })
    }

    /// A self-signed certificate for a CA's key, equivalent to the one that [`create`](Self::create) made.
    pub fn certificate_of(key: &[u8], now: Millis) -> Result<Vec<u8>, String> {
        let key =
            KeyPair::from_pem(&String::from_utf8_lossy(key)).map_err(|error| error.to_string())?;
        Self::self_signed(&key, now).map(Into::into)
    }

    fn self_signed(key: &KeyPair, now: Millis) -> Result<String, String> {
        authority_params(now)
            .self_signed(key)
            .map(|cert| cert.pem())
            .map_err(|error| error.to_string())
    }

    /// Creates the CA that replaces this one. Its key is followed by its cross-certificates.
    pub fn successor(&self, now: Millis) -> Result<PemPair, String> {
        let key = KeyPair::generate().map_err(|error| error.to_string())?;
        let mut params = authority_params(now);
        params.use_authority_key_identifier_extension = true;
        let bridge = params.signed_by(&key, &self.issuer).map_err(|error| error.to_string())?;
        let mut blocks = vec![key.serialize_pem(), bridge.pem()];
        blocks.extend(self.bridges.iter().take(BRIDGES_MAX - 1).cloned());
        Ok(PemPair { cert: Self::self_signed(&key, now)?, key: blocks.join(BRIDGE) })
    }

    /// Finds the authority of a key among some certificates. There are two while one replaces the other.
    pub fn open(certificates: &[u8], key: &[u8]) -> Result<Self, String> {
        let text = String::from_utf8_lossy(key);
        let bridges = text.split(BRIDGE).skip(1).map(Into::into).collect();
        let key = KeyPair::from_pem(&text).map_err(|_| "it is no private key in PKCS#8 form")?;
        let is_its = |der: &[u8]| {
            let parsed = x509_parser::parse_x509_certificate(der);
            parsed.is_ok_and(|(_, parsed)| {
                parsed.public_key().subject_public_key.data == key.der_bytes()
            })
        };
        let own = chain(certificates)?.into_iter().find(|der| is_its(der));
        let own = own.ok_or("it is the key of another authority")?;
        let issuer = Issuer::from_ca_cert_der(&own, key).map_err(|error| error.to_string())?;
        Ok(Self { issuer, der: own.to_vec(), bridges })
    }

    /// Issues a node's certificate. Peers check only its id. `hosts` are for the clients of its other listeners.
    pub fn issue(
        &self,
        id: u64,
        hosts: Vec<String>,
        now: Millis,
        life: Millis,
    ) -> Result<PemPair, String> {
        let issue = || {
            let rotated = (!self.bridges.is_empty()).then(|| cluster::ROTATED_NAME.into());
            let names: Vec<String> =
                std::iter::once(cluster::dns_name(id)).chain(hosts).chain(rotated).collect();
            let (mut params, key) = (CertificateParams::new(names)?, KeyPair::generate()?);
            params.distinguished_name.push(DnType::CommonName, format!("stockraft node {id}"));
            params.use_authority_key_identifier_extension = true;
            params.extended_key_usages =
                vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
            last(&mut params, now, life);
            Ok(PemPair {
                cert: params.signed_by(&key, &self.issuer)?.pem() + &self.bridges.concat(),
                key: key.serialize_pem(),
            })
        };
        issue().map_err(|error: rcgen::Error| error.to_string())
    }
}

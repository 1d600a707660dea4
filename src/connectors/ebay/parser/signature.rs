//! eBay's signature in `X-EBAY-SIGNATURE`, and the answer to the challenge that proves that an endpoint is ours.
//!
//! Source: developer.ebay.com, "getPublicKey"; eBay's event-notification-nodejs-sdk.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use p256::ecdsa::signature::hazmat::PrehashVerifier;
use p256::ecdsa::{Signature, VerifyingKey};
use p256::pkcs8::DecodePublicKey;
use parsing::signature::claim::header;
use parsing::signature::{BadSignature, Key, Scheme, SignedRequest, Verifier};
use serde::Deserialize;
use sha2::Sha256;

/// The greatest length of an answer of `getPublicKey`.
const RECORD_LEN_MAX: usize = 8192;

/// The content of the header, which is encoded in base64. eBay's own library reads only `kid` and `signature`. Here
/// `alg` and `digest` are checked against the key, so that a sender cannot choose how it is verified.
#[derive(Deserialize)]
struct Claim {
    alg: String,
    kid: String,
    signature: String,
    digest: Option<String>,
}

impl Claim {
    fn of(request: &SignedRequest<'_>) -> Result<Self, BadSignature> {
        let text = STANDARD.decode(header(request.headers, &["x-ebay-signature"])?);
        let claim: Self =
            parsing::json::read(&text.map_err(|_| BadSignature)?).map_err(|_| BadSignature)?;
        let plain = |c: u8| c.is_ascii_alphanumeric() || c == b'-';
        let named = (1..=64).contains(&claim.kid.len()) && claim.kid.bytes().all(plain);
        if named && claim.alg.eq_ignore_ascii_case("ecdsa") { Ok(claim) } else { Err(BadSignature) }
    }
}

/// eBay's scheme, which needs no secret: a request names one of eBay's public keys.
#[must_use]
pub fn scheme() -> Scheme {
    Scheme::Issued(|request| Claim::of(request).map(|claim| claim.kid))
}

impl Verifier for EbayKey {
    /// Verifies ECDSA over P-256 of the raw body. The key sets the digest. If the header names one, it must be the same.
    fn verify(&self, request: &SignedRequest<'_>) -> Result<(), BadSignature> {
        let claim = Claim::of(request)?;
        if claim.digest.is_some_and(|digest| Digest::named(&digest) != Some(self.digest)) {
            return Err(BadSignature);
        }
        let signature = STANDARD.decode(claim.signature).map_err(|_| BadSignature)?;
        let signature = Signature::from_der(&signature).map_err(|_| BadSignature)?;
        let algorithm = match self.digest {
            Digest::Sha1 => &ring::digest::SHA1_FOR_LEGACY_USE_ONLY,
            Digest::Sha256 => &ring::digest::SHA256,
        };
        let digest = ring::digest::digest(algorithm, request.body);
        self.key.verify_prehash(digest.as_ref(), &signature).map_err(|_| BadSignature)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Digest {
    Sha1,
    Sha256,
}

impl Digest {
    fn named(name: &str) -> Option<Self> {
        match name.replace('-', "").to_ascii_uppercase().as_str() {
            "SHA1" => Some(Self::Sha1),
            "SHA256" => Some(Self::Sha256),
            _ => None,
        }
    }
}

#[derive(Clone, Debug)]
pub struct EbayKey {
    key: VerifyingKey,
    digest: Digest,
}

impl EbayKey {
    /// Parses the answer of `getPublicKey`: JSON with `key`, `algorithm` and `digest`. The key is a PEM that may lack
    /// its line breaks. The error says what is wrong.
    pub fn parse(record: &[u8]) -> Result<Key, String> {
        #[derive(Deserialize)]
        struct KeyRecord {
            key: String,
            algorithm: String,
            digest: String,
        }
        if record.len() > RECORD_LEN_MAX {
            return Err(format!("a key record is longer than {RECORD_LEN_MAX} bytes"));
        }
        let KeyRecord { key, algorithm, digest } = parsing::json::read(record)?;
        if !algorithm.eq_ignore_ascii_case("ecdsa") {
            return Err(format!(
                "no algorithm of ours: {:?}",
                parsing::json::shortened(&algorithm)
            ));
        }
        let digest = Digest::named(&digest)
            .ok_or_else(|| format!("no digest of ours: {:?}", parsing::json::shortened(&digest)))?;
        let body = key.trim().strip_prefix("-----BEGIN PUBLIC KEY-----");
        let body = body.and_then(|body| body.strip_suffix("-----END PUBLIC KEY-----"));
        let mut body = body.ok_or("the key is no PEM of a public key")?.to_string();
        body.retain(|c| !c.is_ascii_whitespace());
        let der = STANDARD.decode(body).map_err(|_| "the key's PEM is not base64")?;
        let key = VerifyingKey::from_public_key_der(&der);
        let key = key.map_err(|_| "the key is no key of the curve P-256")?;
        Ok(Key::Issued(Arc::new(Self { key, digest })))
    }
}

/// The answer to eBay's challenge of an endpoint: the hex SHA-256 of code, token and endpoint. The endpoint is the
/// URL exactly as it is registered at eBay, including a trailing slash.
#[must_use]
pub fn challenge(code: &str, verification_token: &str, endpoint: &str) -> String {
    use sha2::Digest as _;
    hex::encode(
        Sha256::new()
            .chain_update(code)
            .chain_update(verification_token)
            .chain_update(endpoint)
            .finalize(),
    )
}

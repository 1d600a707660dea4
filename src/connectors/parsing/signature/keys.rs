//! Secrets in memory. They are kept only in the form that is needed to verify, and are never shown.

use std::fmt;

use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256};
use subtle::{Choice, ConstantTimeEq};

use super::BadSignature;

/// The most secrets of a channel. Each costs one computation for each request.
const SECRETS_MAX: usize = 16;

/// Checks the texts of secrets: there must be at least one, not too many, and none may be empty.
pub fn texts<S: AsRef<str>>(secrets: &[S]) -> Result<Vec<&str>, String> {
    let secrets: Vec<&str> = secrets.iter().map(AsRef::as_ref).collect();
    if secrets.is_empty() {
        return Err("a secret is missing".into());
    }
    if secrets.len() > SECRETS_MAX {
        return Err(format!("{} secrets are more than {SECRETS_MAX}", secrets.len()));
    }
    if secrets.iter().any(|secret| secret.is_empty()) {
        return Err("a secret is empty".into());
    }
    Ok(secrets)
}

/// Keys of HMAC-SHA256. Any of them may have signed a request, because there are two during a rotation.
#[derive(Clone)]
pub struct MacKeys(Vec<Hmac<Sha256>>);

impl MacKeys {
    /// Keys that consist of the bytes of their texts.
    pub fn of_texts<S: AsRef<str>>(secrets: &[S]) -> Result<Self, String> {
        Self::of_bytes(texts(secrets)?)
    }

    /// Keys of any bytes. An empty key is refused, because anyone could sign with it.
    pub fn of_bytes<K: AsRef<[u8]>>(keys: Vec<K>) -> Result<Self, String> {
        let key = |key: K| {
            let key = Some(key.as_ref()).filter(|key| !key.is_empty()).ok_or("a key is empty")?;
            Hmac::new_from_slice(key).map_err(|_| "a key has a length that cannot be used")
        };
        let keys: Result<Vec<_>, &str> = keys.into_iter().map(key).collect();
        Ok(Self(keys?))
    }

    /// Accepts if any claim is the code of the message under any key. The message is given in parts. All combinations
    /// are compared, each in constant time, so that the time reveals nothing.
    pub fn verify(&self, message: &[&[u8]], claims: &[[u8; 32]]) -> Result<(), BadSignature> {
        let mut accepted = Choice::from(0);
        for key in &self.0 {
            let mac = message.iter().fold(key.clone(), Mac::chain_update);
            let code = mac.finalize().into_bytes();
            for claim in claims {
                accepted |= code.as_slice().ct_eq(claim);
            }
        }
        if accepted.into() { Ok(()) } else { Err(BadSignature) }
    }
}

impl fmt::Debug for MacKeys {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("MacKeys(hidden)")
    }
}

/// Secrets that a request carries openly, under TLS. Only their hashes are kept. Hashes all have the same length, so
/// a comparison does not reveal the length of a secret.
#[derive(Clone)]
pub struct SecretHashes(Vec<[u8; 32]>);

impl SecretHashes {
    /// Creates tokens from the complete texts that requests carry.
    pub(super) fn of_texts<S: AsRef<str>>(secrets: &[S]) -> Result<Self, String> {
        Ok(Self(texts(secrets)?.into_iter().map(|text| Sha256::digest(text).into()).collect()))
    }

    /// Accepts if the claim is one of the tokens. All are compared, each in constant time.
    pub(super) fn verify(&self, claim: &[u8]) -> Result<(), BadSignature> {
        let claimed: [u8; 32] = Sha256::digest(claim).into();
        let accepted =
            self.0.iter().fold(Choice::from(0), |any, token| any | token.ct_eq(&claimed));
        if accepted.into() { Ok(()) } else { Err(BadSignature) }
    }
}

impl fmt::Debug for SecretHashes {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Tokens(hidden)")
    }
}

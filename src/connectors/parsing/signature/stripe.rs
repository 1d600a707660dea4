//! The signature of Stripe, and of senders that sign in the same way: `Stripe-Signature: t=…,v1=…`.

use super::claim::{ENTRIES_MAX, TOLERANCE_MS, fresh, header, hex_mac, seconds};
use super::keys::MacKeys;
use super::{BadSignature, SignedRequest};

/// Verifies `v1`: the lower-case hex of HMAC-SHA256 over `t`, a dot and the raw body. The key is the secret's whole
/// text, including `whsec_`. During a rotation there are several `v1`. `v0` and other versions are ignored, so that
/// nobody can choose the weakest. `t` must occur once and may differ from now by five minutes.
///
/// Source: stripe-python, `_webhook.py`.
pub(super) fn verify(keys: &MacKeys, request: &SignedRequest<'_>) -> Result<(), BadSignature> {
    let claim = header(request.headers, &["stripe-signature"])?;
    let entries: Vec<&[u8]> = claim.split(|c| *c == b',').take(ENTRIES_MAX + 1).collect();
    if entries.len() > ENTRIES_MAX {
        return Err(BadSignature);
    }
    let values_of =
        |key: &'static [u8]| entries.iter().filter_map(move |entry| entry.strip_prefix(key));
    let mut timestamps = values_of(b"t=");
    let (Some(timestamp), None) = (timestamps.next(), timestamps.next()) else {
        return Err(BadSignature);
    };
    fresh(request.now_ms, seconds(timestamp)?, TOLERANCE_MS)?;
    let codes: Vec<[u8; 32]> = values_of(b"v1=").filter_map(|code| hex_mac(code).ok()).collect();
    keys.verify(&[timestamp, b".", request.body], &codes)
}

//! The signature of GitHub, and of senders that sign in the same way: `X-Hub-Signature-256`.

use super::claim::{header, hex_mac};
use super::keys::MacKeys;
use super::{BadSignature, SignedRequest};

/// Verifies `sha256=` followed by the lower-case hex of HMAC-SHA256 over the raw body. The key is the text of the
/// secret. If a webhook has no secret, GitHub sends no such header, and the delivery is refused.
///
/// Source: docs.github.com, "Validating webhook deliveries".
pub(super) fn verify(keys: &MacKeys, request: &SignedRequest<'_>) -> Result<(), BadSignature> {
    let claim = header(request.headers, &["x-hub-signature-256"])?;
    let code = claim.strip_prefix(b"sha256=").ok_or(BadSignature)?;
    keys.verify(&[request.body], &[hex_mac(code)?])
}

//! Shopify's signature in `X-Shopify-Hmac-SHA256`.

use super::claim::{base64_mac, header};
use super::keys::MacKeys;
use super::{BadSignature, SignedRequest};

/// Verifies `X-Shopify-Hmac-SHA256`, or the newer `Shopify-Hmac-SHA256`: the padded base64 of HMAC-SHA256 over the
/// raw body. The key is the text of the app's client secret. After a rotation, Shopify may sign with the old secret
/// for an hour. An empty body is refused, as in Shopify's own library.
///
/// Source: shopify.dev, "Verify webhook deliveries"; Shopify's own Ruby and JavaScript libraries.
pub(super) fn verify(keys: &MacKeys, request: &SignedRequest<'_>) -> Result<(), BadSignature> {
    let claim = header(request.headers, &["shopify-hmac-sha256", "x-shopify-hmac-sha256"])?;
    if request.body.is_empty() {
        return Err(BadSignature);
    }
    keys.verify(&[request.body], &[base64_mac(claim)?])
}

//! Shopify's signature in `X-Shopify-Hmac-SHA256`.

use std::sync::Arc;

use parsing::signature::claim::{base64_mac, header};
use parsing::signature::keys::MacKeys;
use parsing::signature::{BadSignature, Scheme, SignedRequest, Verifier};

/// Takes the app's client secret, and during a rotation also the previous one.
pub fn scheme<S: AsRef<str>>(secrets: &[S]) -> Result<Scheme, String> {
    Ok(Scheme::Own(Arc::new(AppKeys(MacKeys::of_texts(secrets)?))))
}

#[derive(Debug)]
struct AppKeys(MacKeys);

impl Verifier for AppKeys {
    /// Verifies `X-Shopify-Hmac-SHA256`, or the newer `Shopify-Hmac-SHA256`: the padded base64 of HMAC-SHA256 over the
    /// raw body. The key is the text of the app's client secret. After a rotation, Shopify may sign with the old secret
    /// for an hour. An empty body is refused, as in Shopify's own library.
    ///
    /// Source: shopify.dev, "Verify webhook deliveries"; Shopify's own Ruby and JavaScript libraries.
    fn verify(&self, request: &SignedRequest<'_>) -> Result<(), BadSignature> {
        let claim = header(request.headers, &["shopify-hmac-sha256", "x-shopify-hmac-sha256"])?;
        if request.body.is_empty() {
            return Err(BadSignature);
        }
        self.0.verify(&[request.body], &[base64_mac(claim)?])
    }
}

//! The signature of Walmart's seller performance notifications in `WM_SEC.SIGNATURE`.

use std::sync::Arc;

use parsing::signature::claim::{base64_mac, fresh, header, seconds};
use parsing::signature::keys::MacKeys;
use parsing::signature::{BadSignature, Scheme, SignedRequest, Verifier};
use sha2::{Digest, Sha256};

/// Takes the webhook's secrets, and the most milliseconds that timestamps may differ from now.
pub fn scheme<S: AsRef<str>>(secrets: &[S], tolerance_ms: u64) -> Result<Scheme, String> {
    let keys = MacKeys::of_texts(secrets)?;
    Ok(Scheme::Own(Arc::new(SellerKeys { keys, tolerance_ms })))
}

#[derive(Debug)]
struct SellerKeys {
    keys: MacKeys,
    tolerance_ms: u64,
}

impl Verifier for SellerKeys {
    /// Verifies the padded base64 of HMAC-SHA256 over four lines: the method, the path with its query, `WM_SEC.TIMESTAMP`
    /// (Unix seconds) and the hex SHA-256 of the raw body. There is no line end after the last. The path is the one that
    /// reaches this process, so a proxy in front must not rewrite it. The proxy must also pass on headers with a dot in
    /// their name. `WM_SEC.KEY_ID` is not signed, so it is ignored and all keys are tried.
    ///
    /// Source: developer.walmart.com, "Security and authenticity", which describes this only for
    /// `SELLER_PERFORMANCE_NOTIFICATIONS`.
    fn verify(&self, request: &SignedRequest<'_>) -> Result<(), BadSignature> {
        let claim = base64_mac(header(request.headers, &["wm_sec.signature"])?)?;
        let timestamp = header(request.headers, &["wm_sec.timestamp"])?;
        fresh(request.now_ms, seconds(timestamp)?, self.tolerance_ms)?;
        let digest = hex::encode(Sha256::digest(request.body));
        let (method, target) = (request.method.as_str().as_bytes(), request.target.as_bytes());
        self.keys
            .verify(&[method, b"\n", target, b"\n", timestamp, b"\n", digest.as_bytes()], &[claim])
    }
}

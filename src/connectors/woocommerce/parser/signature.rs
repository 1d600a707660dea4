//! The signature of `WooCommerce` in `X-WC-Webhook-Signature`, and its ping, which has none.
//!
//! Source: `WooCommerce`'s `class-wc-webhook.php`; `WordPress`'s `formatting.php`.

use std::sync::Arc;

use parsing::signature::claim::{base64_mac, header};
use parsing::signature::keys::{self, MacKeys};
use parsing::signature::{BadSignature, Scheme, SignedRequest, Verifier};

/// Takes secrets as the store shows them. `WooCommerce` uses `wp_specialchars_decode(secret, ENT_QUOTES)`
/// as the key. So only the decoded form is accepted. The form with entities never signs anything, and would only be
/// one more way in.
pub fn scheme<S: AsRef<str>>(secrets: &[S]) -> Result<Scheme, String> {
    let keys = keys::texts(secrets)?.into_iter().map(specialchars_decoded).collect();
    Ok(Scheme::Own(Arc::new(StoreKeys(MacKeys::of_bytes(keys)?))))
}

#[derive(Debug)]
struct StoreKeys(MacKeys);

impl Verifier for StoreKeys {
    /// Verifies the padded base64 of HMAC-SHA256 over the raw body.
    fn verify(&self, request: &SignedRequest<'_>) -> Result<(), BadSignature> {
        let claim = header(request.headers, &[SIGNATURE])?;
        self.0.verify(&[request.body], &[base64_mac(claim)?])
    }

    /// Returns true for the ping that a store sends when a webhook is created or switched on. It is a form with one
    /// number, without a topic and without a signature. It proves nothing and changes nothing, but the store expects
    /// status 200.
    fn is_ping(&self, request: &SignedRequest<'_>) -> bool {
        let absent = |name: &str| !request.headers.contains_key(name);
        let form = header(request.headers, &["content-type"]).is_ok_and(|value| {
            let kind = value.split(|c| *c == b';').next().unwrap_or_default();
            kind.trim_ascii().eq_ignore_ascii_case(b"application/x-www-form-urlencoded")
        });
        let number = request.body.strip_prefix(b"webhook_id=").unwrap_or_default();
        let numbered = (1..=20).contains(&number.len()) && number.iter().all(u8::is_ascii_digit);
        form && numbered && absent("x-wc-webhook-topic") && absent(SIGNATURE)
    }
}

const SIGNATURE: &str = "x-wc-webhook-signature";

/// Decodes a text as `wp_specialchars_decode` with `ENT_QUOTES` does. It makes a single pass, so `&amp;lt;` becomes
/// `&lt;`. It knows names only in lower case, numbers with any leading zeros, and no other entities.
fn specialchars_decoded(text: &str) -> String {
    types::text::decoded_by(text, character)
}

/// The character that `WordPress` decodes from this name between `&` and `;`.
fn character(name: &str) -> Option<char> {
    let number = |digits: &str, base| match (digits.trim_start_matches('0'), base) {
        ("39", 10) | ("27", 16) => Some('\''),
        ("34", 10) | ("22", 16) => Some('"'),
        ("38", 10) | ("26", 16) => Some('&'),
        // These two are not decoded from hexadecimal. `WordPress` has that gap, so its keys depend on it.
        ("60", 10) => Some('<'),
        ("62", 10) => Some('>'),
        _ => None,
    };
    match name {
        "amp" => Some('&'),
        "quot" => Some('"'),
        "lt" => Some('<'),
        "gt" => Some('>'),
        _ => {
            let digits = name.strip_prefix('#')?;
            match digits.strip_prefix(['x', 'X']) {
                Some(digits) => number(digits, 16),
                None => number(digits, 10),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::specialchars_decoded;

    // A general HTML decoder knows more entities than the sender, and would compute other keys.
    #[test]
    fn decodes_what_wordpress_decodes_and_no_more() {
        for (shown, key) in [
            ("plain", "plain"),
            ("a&amp;b&quot;c&#039;d&lt;e&gt;", "a&b\"c'd<e>"),
            ("&#39;&#00039;&#x27;&#X0027;", "''''"),
            ("&#34;&#034;&#x22;&#60;&#062;&#38;&#x26;", "\"\"\"<>&&"),
            ("&amp;lt;&amp;#039;", "&lt;&#039;"),
            (
                "&apos;&nbsp;&AMP;&#x3c;&#x3E;&#65;&#;&#x;&;",
                "&apos;&nbsp;&AMP;&#x3c;&#x3E;&#65;&#;&#x;&;",
            ),
            ("&amp&lt;&", "&amp<&"),
        ] {
            assert_eq!(specialchars_decoded(shown), key, "{shown}");
        }
    }
}

//! Helpers for the tests of all channels: a verified body, and golden files.

use http::Method;
use http::header::{HeaderMap, HeaderName, HeaderValue};
use parsing::signature::{self, Scheme, SignatureVerdict, SignedRequest};
use parsing::{Parsed, Verified};

/// Parses a body. Only a signature scheme can make a body [`Verified`], and the parser does not depend on which one.
/// This uses a secret in the path, which accepts any body.
pub(crate) fn parsed(
    parse: impl Fn(&HeaderMap, Verified<'_>) -> Parsed,
    headers: &[(&str, &str)],
    body: &[u8],
) -> Parsed {
    const SECRET: &str = "a-secret-of-some-length";
    let mut map = HeaderMap::new();
    for (name, value) in headers {
        let name: HeaderName = name.parse().unwrap();
        map.append(name, HeaderValue::from_str(value).unwrap());
    }
    let target = format!("/webhooks/test/{SECRET}");
    let request =
        SignedRequest { method: &Method::POST, target: &target, headers: &map, body, now_ms: 0 };
    let scheme = Scheme::path_secret(&[SECRET]).unwrap();
    match signature::verify(&scheme, &request, None).unwrap() {
        SignatureVerdict::Genuine(verified) => parse(&map, verified),
        SignatureVerdict::Ping => panic!("a ping has no body to parse"),
    }
}

/// Compares a text with `<channel>/golden/<sample>.txt`. `UPDATE=1` writes the file anew. A missing file fails
/// the test.
pub(crate) fn golden(channel: &str, sample: &str, shown: &str) {
    let folder = format!("{}/{channel}/golden", env!("CARGO_MANIFEST_DIR"));
    let path = format!("{folder}/{sample}.txt");
    let shown = format!("{}\n", shown.trim_end());
    if std::env::var_os("UPDATE").is_some_and(|update| update == "1") {
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(&path, shown).unwrap();
        return;
    }
    let golden = std::fs::read_to_string(&path)
        .unwrap_or_else(|error| panic!("{path}: {error}; UPDATE=1 writes it"));
    assert_eq!(shown, golden, "{path}; UPDATE=1 writes it anew");
}

/// Parses a webhook of a `WooCommerce` shop without settings.
pub(crate) fn woo(headers: &HeaderMap, body: Verified<'_>) -> Parsed {
    crate::woocommerce::parser::parse(
        headers,
        body,
        &crate::woocommerce::parser::OrderSettings::default(),
    )
}

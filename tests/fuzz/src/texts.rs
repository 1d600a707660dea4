//! The token of a new node, forwarded addresses, foreign text that repeats a secret, and the bodies of which a reason or a recording is made.

use std::net::SocketAddr;

use config::{Invitation, TrustedProxies};
use connectors::api::HttpResponse;
use connectors::api::recording::redacted;
use connectors::settings::{Credential, without_secrets};

const SECRET: &str = "ck_4f/9a+77=e1";

/// Checks that no header hides the address that a proxy appends.
fn forwarded(input: &[u8]) {
    let Ok(sent) = http::HeaderValue::from_bytes(input) else { return };
    let proxies = TrustedProxies::try_from(vec!["10.0.0.0/8".to_owned()]).expect("it is valid");
    let (proxy, mut headers) = (SocketAddr::from(([10, 0, 0, 1], 1)), http::HeaderMap::new());
    headers.append("x-forwarded-for", sent);
    let _ = proxies.client(proxy, &headers);
    headers.append("x-forwarded-for", http::HeaderValue::from_static("192.0.2.1"));
    assert_eq!(proxies.client(proxy, &headers), SocketAddr::from(([192, 0, 2, 1], 0)));
}

pub(crate) fn any(input: &[u8]) {
    forwarded(input);
    let copy = redacted(input);
    assert!(copy.len() <= 6 * input.len() + 64, "{copy:?}");
    let (status, headers) = (http::StatusCode::BAD_REQUEST, http::HeaderMap::new());
    let complaint = HttpResponse { status, headers, body: input.to_vec().into() }.complaint();
    assert!(complaint.chars().count() < 300 && !complaint.contains('\n'), "{complaint:?}");
    let Ok(text) = str::from_utf8(input) else { return };
    if let Ok(invitation) = Invitation::parse(text) {
        assert!(Invitation::parse(&invitation.to_string()) == Ok(invitation), "{text:?}");
    }
    let _held = Credential::from(SECRET);
    let (before, after) = text.split_once('*').unwrap_or((text, ""));
    let said = [before, SECRET, after].concat();
    assert!(!without_secrets(&said).contains(SECRET), "{said:?}");
}

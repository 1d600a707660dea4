//! The token of a new node, and foreign text that repeats a secret.

use config::Invitation;
use connectors::settings::{Credential, without_secrets};

const SECRET: &str = "ck_4f/9a+77=e1";

pub(crate) fn any(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else { return };
    if let Ok(invitation) = Invitation::parse(text) {
        assert!(Invitation::parse(&invitation.to_string()) == Ok(invitation), "{text:?}");
    }
    let _held = Credential::from(SECRET);
    let (before, after) = text.split_once('*').unwrap_or((text, ""));
    let said = [before, SECRET, after].concat();
    assert!(!without_secrets(&said).contains(SECRET), "{said:?}");
}

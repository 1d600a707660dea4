//! The secrets that this process holds, so that they can be taken out of foreign text.
//!
//! A service may repeat a credential in its error, and that text goes to the log, the API and backups. The code that
//! reads such a text seldom knows the credentials of the call, so the process has one list of all of them.

use std::borrow::Cow;
use std::fmt;
use std::sync::{Arc, Weak};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;

/// The secrets that may still be in use.
static HELD: Mutex<Vec<Weak<str>>> = Mutex::new(Vec::new());

/// The fewest bytes of a secret. A shorter text would be found in ordinary words.
pub(crate) const SECRET_LEN_MIN: usize = 8;
const REMOVED: &str = "[secret]";

/// A text that nobody may see: a key, a token or a password. [`without_secrets`] knows it while a clone of it exists.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Credential(Arc<str>);

impl Credential {
    /// The text. Never log it.
    #[must_use]
    pub fn expose(&self) -> &str {
        &self.0
    }
}

/// Hides the text.
impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credential")
    }
}

impl From<&str> for Credential {
    fn from(text: &str) -> Self {
        let text: Arc<str> = text.into();
        if text.len() >= SECRET_LEN_MIN {
            let mut held = HELD.lock();
            held.retain(|secret| secret.strong_count() > 0);
            held.push(Arc::downgrade(&text));
        }
        Self(text)
    }
}

impl From<String> for Credential {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

/// Replaces each secret of this process in a text: as it is, percent-encoded, or in base64 as in `Authorization: Basic`.
/// Call it before the text is shortened.
#[must_use]
pub fn without_secrets(text: &str) -> Cow<'_, str> {
    let mut text = Cow::from(text);
    if text.len() < SECRET_LEN_MIN {
        return text;
    }
    let held = HELD.lock();
    let mut secrets: Vec<Arc<str>> = held.iter().filter_map(Weak::upgrade).collect();
    drop(held);
    // One secret may be a part of another.
    secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    let tells = |plain: &str| secrets.iter().any(|secret| plain.contains(&**secret));
    let runs = |is_part: fn(char) -> bool| {
        text.split(move |c| !is_part(c)).filter(|run| run.len() >= SECRET_LEN_MIN)
    };
    let in_base64 = runs(|c| c.is_ascii_alphanumeric() || matches!(c, '+' | '/')).filter(|run| {
        STANDARD_NO_PAD.decode(run).is_ok_and(|plain| tells(&String::from_utf8_lossy(&plain)))
    });
    let in_percent = runs(|c| c.is_ascii_alphanumeric() || "%-._~".contains(c))
        .filter(|run| run.contains('%') && tells(&percent_decode_str(run).decode_utf8_lossy()));
    let encoded: Vec<String> = in_base64.chain(in_percent).map(Into::into).collect();
    for secret in encoded.iter().map(String::as_str).chain(secrets.iter().map(|secret| &**secret)) {
        if text.contains(secret) {
            text = text.replace(secret, REMOVED).into();
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    // A shop repeats what it was sent, and that is seldom the secret as the config has it.
    #[test]
    fn a_secret_is_found_in_the_forms_in_which_it_is_sent() {
        let secret = Credential::from("v^1.1#i^1/f00d+cafe");
        for (said, kept) in [
            ("invalid token 'v^1.1#i^1/f00d+cafe'.", "invalid token '[secret]'."),
            ("got a=1&token=v%5E1.1%23i%5E1%2Ff00d%2Bcafe&b=2", "got a=1&token=[secret]&b=2"),
            ("refused: Basic YXBwOnZeMS4xI2leMS9mMDBkK2NhZmU=", "refused: Basic [secret]="),
            ("no product YXBwOm5vdGhpbmc= at 100%", "no product YXBwOm5vdGhpbmc= at 100%"),
        ] {
            assert_eq!(without_secrets(said), kept);
        }
        drop(secret);
        assert_eq!(without_secrets("v^1.1#i^1/f00d+cafe"), "v^1.1#i^1/f00d+cafe");
    }
}
